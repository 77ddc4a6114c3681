/* Deferred constraints that can be checked row by row. */
#include "connectors/postgres/apply.h"

/* Foreign keys, and what is unique. */
static const char row_rules_sql[] =
	"select coalesce('set constraints ' || string_agg(distinct "
	"pg_catalog.format('%I.%I', n.nspname, k.conname), ', ') || ' immediate', '') "
	"from pg_constraint k join pg_namespace n on n.oid = k.connamespace "
	"where k.condeferrable and k.contype <> 't' and k.conparentid = 0 and "
	"(k.conrelid = any($1::oid[]) or k.confrelid = any($1::oid[]))";

static int read_row_rules(struct apply_handle *h, struct err *e)
{
	PGresult *r = NULL;
	struct sql oids;

	sql_init(&oids);
	for (size_t i = 0; i < h->setup.n_tables; i++)
		sql_add(&oids, "%s%u", i ? "," : "{", h->targets[i].schema.oid);
	sql_add(&oids, "}");
	int error = pg_session_query_with(&h->session, row_rules_sql, oids.text,
					  &r, e);
	if (!error)
		h->row_rules =
			arena_strdup(&h->schema_arena, PQgetvalue(r, 0, 0));
	PQclear(r);
	sql_free(&oids);
	return error;
}

int pg_apply_ask_by_row(struct apply_handle *h, struct err *e)
{
	int error = 0;

	if (!h->has_deferrable)
		return 0;
	if (!h->row_rules)
		error = read_row_rules(h, e);
	return error || !h->row_rules[0]
		       ? error
		       : pg_session_run(&h->session, h->row_rules, e);
}
