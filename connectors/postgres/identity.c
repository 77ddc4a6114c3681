#include "connectors/postgres/identity.h"

#include <stdlib.h>

#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

int pg_identity_has_column_list(struct session *s, const struct schema_table *t,
				struct err *e)
{
	PGresult *r = NULL;
	const int error = pg_catalog_ask(
		s,
		"select from pg_publication_rel r "
		"where prrelid in (select $1::oid "
		"union select relid from pg_partition_tree($1::oid) "
		"union select relid from pg_partition_ancestors($1::oid)) "
		"and to_jsonb(r) ->> 'prattrs' is not null",
		t->oid, &r, e);

	if (error)
		return error;
	const bool is_listed = PQntuples(r) > 0;

	PQclear(r);
	return is_listed;
}

/* The server refuses each UPDATE of a table whose identity has a column that
 * some publication lacks: one with a list of columns (15), a generated one
 * (18).
 */
int pg_identity_is_harmless(struct session *s, const struct schema_table *t,
			    struct err *e)
{
	for (size_t i = 0; i < t->n; i++)
		if (t->columns[i].is_generated)
			return 0;
	if (t->kind != 'r')
		return 0;
	const int is_listed = pg_identity_has_column_list(s, t, e);

	return is_listed < 0 ? is_listed : !is_listed;
}

int pg_identity_is_ours(struct session *s, const struct schema_table *t,
			struct err *e)
{
	bool is_wanted = false;

	for (size_t i = 0; i < t->n; i++)
		is_wanted |= t->columns[i].is_extended ||
			     connector_is_lock_name(t->columns[i].name);
	if (!is_wanted || !t->is_owned || t->identity != 'd' ||
	    !t->identity_has_key)
		return 0;
	return pg_identity_is_harmless(s, t, e);
}

void pg_identity_give(struct session *s, const struct connector_table *tables,
		      struct schema_table *schemas, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct schema_table *t = &schemas[i];

		if (!tables[i].side->tells_before ||
		    pg_identity_is_ours(s, t, NULL) != 1)
			continue;
		if (pg_session_runf(s, NULL,
				    "set local lock_timeout = 100; alter table "
				    "{%s.%s} replica identity full",
				    t->schema, t->name) == 0)
			t->identity = 'f';
	}
}

int pg_identity_look(struct session *s, const struct schema_table *schemas,
		     size_t n, struct err *e)
{
	enum { VIRTUAL_FROM = 180000 };
	static const char query[] =
		"select c.oid, a.attname from pg_class c join "
		"pg_attribute a on a.attrelid = c.oid where "
		"c.relreplident = 'f' and a.attgenerated = 'v' and not "
		"a.attisdropped";
	PGresult *r;
	int error = 0;

	if (PQserverVersion(s->conn) < VIRTUAL_FROM ||
	    pg_session_query(s, query, &r, NULL))
		return 0;
	for (int i = 0; i < PQntuples(r) && !error; i++)
		for (size_t j = 0; j < n && !error; j++) {
			const char *column = PQgetvalue(r, i, 1);
			if (schemas[j].oid !=
			    strtoul(PQgetvalue(r, i, 0), NULL, 10))
				continue;
			error = err_set_about(
				e, ERR_SCHEMA, schemas[j].path, NULL,
				"table %s: make the virtual generated column "
				"%s STORED; otherwise UPDATE fails while the "
				"table is replicated",
				schemas[j].path, column);
		}
	PQclear(r);
	return error;
}
