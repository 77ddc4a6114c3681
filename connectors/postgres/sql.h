/* SQL text: the only functions that put a name or a text into one. One
 * thread. */
#ifndef CONNECTORS_POSTGRES_SQL_H
#define CONNECTORS_POSTGRES_SQL_H

#include "connectors/common/sql/sql.h"

extern const struct sql_dialect pg_sql_dialect;

/* As sql_format: {%s} is a name, {%s.%s} a table, {'%s'} a text. */
__attribute__((format(printf, 2, 3))) void pg_sql_add(struct sql *s,
						      const char *fmt, ...);
/* Likewise, a whole text in the arena. */
__attribute__((format(printf, 2, 3))) const char *
pg_sql_print(struct arena *arena, const char *fmt, ...);

/* An identifier in double quotes. */
void pg_sql_name(struct sql *s, const char *name);
/* A literal in single quotes, for standard_conforming_strings. */
void pg_sql_text(struct sql *s, const char *text);
/* "schema"."name"; schema may be NULL. */
void pg_sql_table(struct sql *s, const char *schema, const char *name);
/* As sql_slice. */
void pg_sql_slice(struct sql *s, const char *begin,
		  const Synod__Definition__Side *side);

/* Most sessions have an empty search path. Where one is needed, it never lists
 * pg_catalog, which is therefore searched first. A user's function or operator
 * still wins if its argument types match better, so statements that run under a
 * path qualify polymorphic functions and use schema_column.equals.
 *
 * This is the end of every path: the schemas in which extensions have their
 * types and operators, public, and the temporary schema, which would otherwise
 * come before pg_catalog. */
#define PG_SQL_EXTENSIONS                                           \
	"(select pg_catalog.concat_ws(', ', pg_catalog.string_agg(" \
	"distinct quote_ident(nspname), ', '), "                    \
	"'public, pg_temp') from pg_catalog.pg_namespace n "        \
	"join pg_catalog.pg_extension x on x.extnamespace = n.oid " \
	"where nspname <> 'pg_catalog')"

/* -- names as people write them -------------------------------------------- */
/* "public.customer", "customer", "\"Sales\".\"Order\"". */
bool pg_sql_parse_path(const char *text, struct arena *arena,
		       struct sql_path *out);
/* The canonical form: quoted only where PostgreSQL would need it. */
const char *pg_sql_path(struct arena *arena, const char *schema,
			const char *name);
/* The same of a path as the server prints it. Any other text is returned. */
const char *pg_sql_canonical_path(const char *text, struct arena *arena);

#endif
