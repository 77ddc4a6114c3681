/* The names and statements with which a new copy replaces a table of a target
 * (docs/internals/design/migrations.md). Only for PostgreSQL, MariaDB and
 * MySQL.
 *
 * Pure; one thread. Results live in the arena. All names are canonical. */
#ifndef CONNECTORS_COMMON_SCHEMA_REBUILD_H
#define CONNECTORS_COMMON_SCHEMA_REBUILD_H

#include "connectors/common/schema/writer.h"

/* The copy is in the table's schema, and is named after the table's ID. */
const char *rebuild_copy_name(const struct ddl_writer *w, const char *table,
			      uint32_t table_id);
/* The name that the old table gets when this copy replaces it. */
const char *rebuild_kept_name(const char *copy, struct arena *arena);
bool rebuild_is_copy(const char *table);
/* Is it a copy, or a table that one has replaced? */
bool rebuild_is_working_table(const char *table);
/* Has the setup script added it, or an earlier attempt released its name? */
bool rebuild_is_synod_index(const char *name);

/* SQL that prepares w->table for its replacement. The table gives up the names
 * that its copy needs, and its foreign keys, which its outdated rows would
 * violate. It fails first if an object that cannot move to the copy depends on
 * the table. The foreign keys of the tables in `synced` can move.
 * ignores_code: the mirror moves the objects of code.h before the swap. */
const char *rebuild_retire(const struct ddl_writer *w, struct name_list synced,
			   bool ignores_code);
/* Revokes what default privileges have granted on a new copy. */
struct ddl_change rebuild_hide(const struct ddl_writer *w, const char *copy);
/* Gives the copy the table's name, views, owner, grants and row security,
 * atomically. It repeats the checks of rebuild_retire. */
struct ddl_change rebuild_swap(const struct ddl_writer *w, const char *table,
			       const char *copy);

/* -- a bidirectional side -------------------------------------------------- */
/* Fails if the table could not be copied in this way. */
struct ddl_change rebuild_check_fill(const struct ddl_writer *w,
				     const char *table);
/* As rebuild_swap, but the copy first gets the table's rows and counters. A
 * value that cannot be converted is left out, or in the key made up. If rows
 * then violate the copy's constraints, it loses all but its primary key. The
 * foreign keys that refer to the table are dropped. */
struct ddl_change rebuild_fill_postgres(const struct ddl_writer *w,
					const char *table, const char *copy);

/* Each form accepts more rows than the previous one, and keeps less. */
enum rebuild_fill {
	FILL_PLAIN,
	FILL_DISTINCT, /* a key that is NULL or a duplicate is made up */
	FILL_NEW_KEYS, /* every key is */
	FILL__N
};
/* The same for MariaDB and MySQL, where a value becomes the nearest one that
 * fits. The model has both tables, and those that refer to the old one. */
struct ddl_change rebuild_fill_mysql(const struct schema_model *target,
				     const char *table, const char *copy,
				     enum rebuild_fill form);

#endif
