/* From level 5, a column that gets another type continues in a new field. The
 * retired field is marked by having its own name as `former`. Its successor is
 * the next field that has or had that name. Pure; any thread. */
#ifndef PROTO_RETYPE_H
#define PROTO_RETYPE_H

#include <stdbool.h>
#include <string.h>

#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"

static inline void retype_mark(Synod__Definition__Field *retired)
{
	retired->former = retired->name;
}

static inline bool retype_is_marked(const Synod__Definition__Field *f)
{
	return f->is_retired && strcmp(f->former, f->name) == 0;
}

/* The place of the field that has this one's column now, or had it last. That
 * is `field` itself unless the column was retyped. */
static inline size_t retype_follow(const Synod__Definition__Table *t,
				   size_t field)
{
	for (size_t i = field + 1;
	     i < t->n_fields && retype_is_marked(t->fields[field]); i++) {
		const Synod__Definition__Field *f = t->fields[i];
		const char *name = t->fields[field]->name;
		bool is_next = strcmp(f->name, name) == 0;

		for (size_t j = 0; j < f->n_aliases; j++)
			is_next |= strcmp(f->aliases[j], name) == 0;
		field = is_next ? i : field;
	}
	return field;
}

#endif
