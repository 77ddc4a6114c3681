#include "proto/sensitive.h"

#include "base/phrase.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

const char *sensitive_name_at(const Synod__Definition__Table *t,
			      const Synod__Definition__Side *side, size_t field,
			      size_t i)
{
	const Synod__Definition__Field *f = t->fields[field];
	const Synod__Definition__Column *c = lookup_altered(side, field);
	const bool has_column =
		field < side->n_columns && side->columns[field][0];
	const char *const names[] = {has_column ? side->columns[field]
						: f->name,
				     f->former, c ? c->name : ""};
	const size_t n = sizeof names / sizeof names[0];

	if (i < n)
		return names[i];
	i -= n;
	if (i < f->n_aliases)
		return f->aliases[i];
	i -= f->n_aliases;
	return c && i < c->n_formers ? c->formers[i] : NULL;
}

static bool is_listed(const Synod__Definition__Table *t, const char *name)
{
	for (size_t i = 0; i < t->n_sensitive; i++)
		if (phrase_matches(t->sensitive[i], name))
			return true;
	return false;
}

bool sensitive_is_declared(const Synod__Definition__Table *t, size_t field)
{
	const char *name;

	for (size_t i = 0; t->n_sensitive && i < t->n_sides; i++)
		for (size_t j = 0;
		     (name = sensitive_name_at(t, t->sides[i], field, j)); j++)
			if (is_listed(t, name))
				return true;
	return is_listed(t, t->fields[field]->name);
}
