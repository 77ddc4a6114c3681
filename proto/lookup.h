/* Lookup: what a definition has, by id or by name. Each call walks a list: who
 * asks for every row has a catalog (cluster/core/definitions/catalog.h).
 *
 * What is looked in may be NULL, and has nothing then. What is found is lent by
 * it; NULL: there is none. Pure; any thread. */
#ifndef PROTO_LOOKUP_H
#define PROTO_LOOKUP_H

#include <stdbool.h>

#include "proto/definition_types.h"

/* -- in a definition ------------------------------------------------------- */
const Synod__Definition__Connection *
lookup_connection(const Synod__Definition__Definition *d, uint32_t id);
const Synod__Definition__Connection *
lookup_connection_named(const Synod__Definition__Definition *d,
			const char *name);
/* "?" of one that is not there. */
const char *lookup_connection_name(const Synod__Definition__Definition *d,
				   uint32_t id);
const Synod__Definition__Sync *
lookup_sync_named(const Synod__Definition__Definition *d, const char *name);
/* The sync that has the table; the table, in whichever sync. */
const Synod__Definition__Sync *
lookup_sync_of(const Synod__Definition__Definition *d, uint32_t table_id);
const Synod__Definition__Table *
lookup_any_table(const Synod__Definition__Definition *d, uint32_t id);
/* Whether a sync other than `except` (may be NULL) has that side's table. */
bool lookup_is_table_used(const Synod__Definition__Definition *d,
			  const Synod__Definition__Sync *except,
			  uint32_t connection_id, const char *table);
const Synod__Definition__Script *
lookup_script(const Synod__Definition__Definition *d, const char *name);

/* -- in a sync ------------------------------------------------------------- */
bool lookup_takes_part(const Synod__Definition__Sync *s,
		       uint32_t connection_id);
const Synod__Definition__Table *lookup_table(const Synod__Definition__Sync *s,
					     uint32_t id);
const Synod__Definition__Table *
lookup_table_named(const Synod__Definition__Sync *s, const char *name);

/* -- in a table ------------------------------------------------------------ */
const Synod__Definition__Side *lookup_side(const Synod__Definition__Table *t,
					   uint32_t connection_id);
/* Its first target that keeps no rows. */
const Synod__Definition__Side *
lookup_rowless(const Synod__Definition__Table *t);
/* One that is not retired. */
Synod__Definition__Field *lookup_field(const Synod__Definition__Table *t,
				       const char *name);
/* The place of the field that a rule or an expression means by this name, which
 * may be an earlier one. SIZE_MAX: there is none, or it is retired. */
size_t lookup_rule_field(const Synod__Definition__Table *t, const char *name);
/* Has some side the field in a form of its own? */
bool lookup_is_mapped(const Synod__Definition__Table *t, size_t field);

/* -- in a side: is the column that of a field, is it known and not synced? - */
bool lookup_is_synced(const Synod__Definition__Side *s, const char *column);
bool lookup_is_ignored(const Synod__Definition__Side *s, const char *column);
/* Its record in Side.altered for the field at this place. */
Synod__Definition__Column *lookup_altered(const Synod__Definition__Side *s,
					  size_t field);

#endif
