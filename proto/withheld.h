/* From level 5, a one-way table is still captured after a migration has made
 * its row filter unusable, or given it a key that defeats an exclusion, a mask
 * or a flag. It gets a new ID whose changes are withheld: no target may get
 * them until the definition file allows what they contain. Pure; any thread. */
#ifndef PROTO_WITHHELD_H
#define PROTO_WITHHELD_H

#include <string.h>

#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/retype.h"
#include "proto/value.h"

/* The column that is the cause. NULL: t is not withheld, or is NULL. */
static inline const char *withheld_column(const Synod__Definition__Table *t)
{
	if (t && t->excluded_key[0])
		return t->excluded_key;
	return t && t->dropped_filter[0] ? t->dropped_filter : NULL;
}

/* Continues a sentence about that column. */
static inline const char *withheld_cause(const Synod__Definition__Table *t)
{
	if (t->excluded_key[0])
		return "is now part of the key, but is excluded, transformed or affects a flag";
	for (size_t i = 0; i < t->n_fields; i++)
		if (retype_is_marked(t->fields[i]) &&
		    strcmp(t->sides[0]->columns[retype_follow(t, i)],
			   t->dropped_filter) == 0)
			return "has another type, but the row filter uses it";
	const Synod__Definition__Field *f = lookup_field(t, t->dropped_filter);

	return f && f->type == VALUE_ENUM &&
			       lookup_is_synced(t->sides[0], t->dropped_filter)
		       ? "lost an enum label, but the row filter uses it"
		       : "was dropped, but the row filter uses it";
}

static inline const char *withheld_expression(const Synod__Definition__Side *s,
					      size_t field)
{
	for (size_t i = 0; s && i < s->n_mappings; i++)
		if (s->mappings[i]->field == field)
			return s->mappings[i]->to;
	return "";
}

/* Whether `now` excludes a column of t, or masks it differently for this
 * target. */
static inline bool withheld_is_hidden(const Synod__Definition__Table *t,
				      const Synod__Definition__Table *now,
				      uint32_t connection_id)
{
	const Synod__Definition__Side *was = lookup_side(t, connection_id);
	const Synod__Definition__Side *target = lookup_side(now, connection_id);

	for (size_t i = 0; i < t->n_fields; i++) {
		const char *column = t->sides[0]->columns[i];
		bool is_same = !column[0];

		for (size_t j = 0; !is_same && j < now->n_fields; j++)
			is_same = strcmp(now->sides[0]->columns[j], column) ==
					  0 &&
				  strcmp(withheld_expression(was, i),
					 withheld_expression(target, j)) == 0;
		if (!is_same)
			return true;
	}
	return false;
}

/* Whether this target must not get the changes of t, which need not be current.
 * sync is the one in force, or NULL. */
static inline bool withheld_from(const Synod__Definition__Table *t,
				 const Synod__Definition__Sync *sync,
				 uint32_t connection_id)
{
	if (!withheld_column(t))
		return false;
	const Synod__Definition__Table *now = lookup_table_named(sync, t->name);
	const Synod__Definition__Side *target = lookup_side(now, connection_id);

	return t->excluded_key[0] || !target || withheld_column(now) ||
	       target->n_holds || now->sides[0]->n_where ||
	       now->sides[0]->condition[0] ||
	       withheld_is_hidden(t, now, connection_id);
}

#endif
