#include "node/task/row_names.h"

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

/* A retired field keeps a name that no other field has, and is absent. */
static int add_field_name(struct script *s, int names,
			  const Synod__Definition__Table *t, size_t field,
			  struct err *e)
{
	const Synod__Definition__Field *f = t->fields[field];
	int rc = 0;

	for (size_t i = 0; rc == 0 && i <= f->n_aliases; i++) {
		const char *name = i < f->n_aliases ? f->aliases[i] : f->name;
		const size_t owner = lookup_rule_field(t, name);

		if (owner == field || owner == SIZE_MAX)
			rc = script_alias(s, names, name, (uint32_t)field, e);
	}
	return rc;
}

int row_names_of_table(struct script *s, const Synod__Definition__Table *t,
		       struct err *e)
{
	const int names = script_names(s, NULL, 0, e);
	int rc = 0;

	for (size_t i = 0; names >= 0 && rc == 0 && i < t->n_fields; i++)
		rc = add_field_name(s, names, t, i, e);
	return rc ? rc : names;
}

int row_names_of_side(struct script *s, const Synod__Definition__Side *side,
		      struct err *e)
{
	const int names = script_names(s, (const char *const *)side->columns,
				       (uint32_t)side->n_columns, e);
	int rc = 0;

	for (size_t i = 0; names >= 0 && i < side->n_altered; i++) {
		const Synod__Definition__Column *c = side->altered[i];

		for (size_t j = 0; rc == 0 && c->field && j < c->n_formers; j++)
			rc = script_alias(s, names, c->formers[j], c->field - 1,
					  e);
	}
	return rc ? rc : names;
}
