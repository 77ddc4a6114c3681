/* Create: a table that one system has, as the statements that make it in
 * another one: its columns by column_type, its key, NOT NULL, literals as
 * defaults, unique values, foreign keys. Pure; everything lives in the caller's
 * arena. */
#ifndef CONNECTORS_COMMON_SQL_CREATE_H
#define CONNECTORS_COMMON_SQL_CREATE_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/schema/model.h"
#include "connectors/interface/describe.h"

/* A table of a system of the kind `from`, as `into` shall have it:
 * types and defaults become those of `into`. NULL: e names the column for which
 * it has none. Keys stay as they are, but none is_counted: who sets that, of
 * the only column of a key, has SQLite number it. */
struct connector_schema *create_schema(const struct connector *into,
				       enum native_kind from,
				       const struct connector_schema *of,
				       struct arena *arena, struct err *e);

/* A text column of MariaDB takes the character set and collation of another. */
void create_collate_as(struct connector_column *c,
		       const struct connector_column *other,
		       struct arena *arena);

/* For a schema model: the type of a column from create_schema, a foreign key or
 * a unique constraint, and the primary key if there is one. */
const char *create_type(const struct connector *into,
			const struct connector_column *c, struct arena *arena);
void create_add_key(struct schema_model *m, const char *table,
		    const struct foreign_key *r);
void create_add_primary_key(struct schema_model *m,
			    const struct connector_schema *s);

/* The statement. s->table: as a person writes it there. Safe to repeat. */
const char *create_table(const struct connector *into,
			 const struct connector_schema *s, struct arena *arena);
/* The schema of a table, where it is not there. NULL: it is. */
const char *create_home(const struct connector *into, const char *table,
			struct arena *arena);
/* A foreign key of a table that is there. */
const char *create_reference(const struct connector *into, const char *table,
			     const struct foreign_key *r, struct arena *arena);
/* What a two-way sync needs of it beside that; NULL: nothing. */
const char *create_whole_rows(const struct connector *into, const char *table,
			      bool may_have_partitions, struct arena *arena);

/* Lets a column of a table that is there be NULL. NULL: no statement does that
 * and leaves all else as it is. */
const char *create_nullable(const struct connector *into, const char *table,
			    const struct connector_column *c,
			    struct arena *arena);

/* Sets a column of a table that is there to NULL in all rows; takes it away. */
const char *create_emptying(const struct connector *into, const char *table,
			    const char *column, struct arena *arena);
const char *create_dropping(const struct connector *into, const char *table,
			    const char *column, struct arena *arena);

#endif
