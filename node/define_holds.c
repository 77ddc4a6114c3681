/* `holds`: what cannot be, whatever the tables look like. */
#include <string.h>

#include "node/define_text.h"

static void check_one(struct config_problems *problems,
		      const struct define_sync *s,
		      const struct define_condition *k)
{
	if (k->is_script) {
		config_problem_add(
			problems, k->node->place, PROBLEM_BAD_VALUE,
			"`holds` takes comparisons, and no expression");
		config_problem_note(
			problems,
			"write it as till = 7 or region in ('north', 'east')");
	} else if (!s->is_two_way && s->n_members &&
		   strcmp(k->connection, s->members[0].text) == 0) {
		config_problem_add(
			problems, k->node->place, PROBLEM_CONFLICT,
			"'%.64s' is the source, and receives nothing",
			k->connection);
		config_problem_note(problems,
				    "name the copies here; `where` says which "
				    "rows leave the source");
	}
}

void define_check_holds(struct config_problems *problems,
			const struct define_sync *s,
			const struct define_where *holds)
{
	for (size_t i = 0; i < holds->n_conditions; i++)
		check_one(problems, s, &holds->conditions[i]);
	if (!s->is_two_way || holds->n_conditions == 0 ||
	    holds->n_conditions < s->n_members)
		return;
	config_problem_add(problems, holds->key->place, PROBLEM_CONFLICT,
			   "every side holds a part: a row that belongs to "
			   "none would be lost");
	config_problem_note(
		problems,
		"leave out the connection that has all rows, such as '%.64s'",
		s->members[0].text);
}
