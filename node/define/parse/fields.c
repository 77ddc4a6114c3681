/* Constant fields, such as { office: shop, value: berlin }, and the keys
 * `references` and `by` of a field. */
#include <string.h>

#include "node/define/parse/internal.h"

const struct yaml_node *define_constant(const struct define_sync *s,
					const struct define_field *f)
{
	/* A connection named "value" takes precedence. */
	return define_is_member(s, "value") ? NULL
					    : define_key(&f->sides, "value");
}

bool define_next_constant(const struct define_sync *s,
			  const struct define_table *t, size_t side,
			  struct define_constant *c)
{
	while (side > 0 && !s->is_two_way &&
	       c->next < t->n_keys + t->n_fields) {
		size_t i = c->next++;
		const struct define_field *f =
			i < t->n_keys ? &t->keys[i] : &t->fields[i - t->n_keys];
		const struct yaml_node *key = define_constant(s, f);

		c->node = f->node;
		c->column = define_column(f, s->members[side].text, &c->node);
		c->value = key ? key->value : NULL;
		c->is_key = i < t->n_keys;
		if (c->column && c->value && c->value->kind == TREE_TEXT)
			return true;
	}
	return false;
}

void parse_constant_field(struct config_problems *problems,
			  const struct define_sync *s,
			  const struct define_field *f)
{
	const struct yaml_node *value = define_constant(s, f);

	if (s->is_two_way) {
		define_report_conflict(
			problems, value,
			"a constant is only allowed on the target of a one-way sync",
			"use 'from' and 'to'; "
			"or add the column to every side and use 'holds' to select each side's rows");
		return;
	}
	for (size_t i = 0; i < f->sides.n; i++) {
		const struct yaml_node *key = f->sides.keys[i];

		(void)parse_key_value(problems, key);
		if (key != value)
			parse_member(problems, s, key->text, key->place);
		if (!s->from || strcmp(key->text, s->from) != 0)
			continue;
		config_problem_add(
			problems, key->place, PROBLEM_CONFLICT,
			"'%.64s' is the source, but a constant is written to a target",
			key->text);
		config_problem_note(problems,
				    "specify the column of the target");
	}
	if (f->column || f->sides.n > 1)
		return;
	config_problem_add(problems, value->place, PROBLEM_MISSING_KEY,
			   "the constant has no column");
	config_problem_note(problems, "write { column: NAME, value: ... }");
}

void parse_references(struct config_problems *problems,
		      const struct define_sync *s, const struct define_field *f)
{
	const struct config_others *lists[] = {&f->references.sides,
					       &f->by.sides};

	for (size_t i = 0; i < 2; i++)
		for (size_t j = 0; j < lists[i]->n; j++) {
			const struct yaml_node *key = lists[i]->keys[j];

			parse_member(problems, s, key->text, key->place);
			(void)parse_key_value(problems, key);
		}
}
