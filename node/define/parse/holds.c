/* Validates `holds` as far as that is possible without the tables. */
#include <string.h>

#include "node/define/parse/internal.h"

static void check_one(struct config_problems *problems,
		      const struct define_sync *s,
		      const struct define_condition *k)
{
	const bool is_first =
		s->n_members && strcmp(k->connection, s->members[0].text) == 0;

	if (k->is_script) {
		config_problem_add(
			problems, k->node->place, PROBLEM_BAD_VALUE,
			"`holds` accepts only comparisons, not expressions");
		config_problem_note(
			problems,
			"write it like store = 7 or region in ('north', 'east')");
	} else if (is_first && s->is_two_way) {
		config_problem_add(
			problems, k->node->place, PROBLEM_CONFLICT,
			"'%.64s' is the first connection of the sync and must have all rows, "
			"so it cannot have a `holds` filter",
			k->connection);
		config_problem_note(
			problems,
			"list the connection without `holds` first in `between`; "
			"otherwise a row that matches no side would be lost");
	} else if (is_first) {
		config_problem_add(problems, k->node->place, PROBLEM_CONFLICT,
				   "'%.64s' is the source and receives no rows",
				   k->connection);
		config_problem_note(
			problems,
			"list only targets here; "
			"use `where` to filter the rows that the source sends");
	}
}

void parse_holds(struct config_problems *problems, const struct define_sync *s,
		 const struct define_where *holds)
{
	for (size_t i = 0; i < holds->n_conditions; i++)
		check_one(problems, s, &holds->conditions[i]);
}
