/* Look: is a copy still what its apply task left? Plain statements between two
 * groups, which read two ends of an index. */
#include <inttypes.h>

#include "base/digest.h"
#include "connectors/postgres/apply.h"
#include "connectors/postgres/checkpoint.h"
#include "connectors/postgres/keyless.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/limits.h"

int pg_apply_checkpoint(struct apply_handle *h, uint64_t *out, struct err *e)
{
	return pg_session_numberf(
		&h->session, out, e,
		"select applied_index from {%s.%s} where task = %" PRIu32
		" and cluster = {'%s'}",
		h->options.schema, CHECKPOINT_TABLE, h->setup.task_id,
		h->setup.target.cluster);
}

static void put_keys(struct sql *s, const struct connector_table *t,
		     const char *order)
{
	for (size_t i = 0; i < t->table->n_fields; i++) {
		if (!t->table->fields[i]->is_key)
			break;
		sql_comma(s, i);
		pg_sql_add(s, "{%s}%s", t->side->columns[i], order);
	}
}

static void put_outer_key(struct sql *s, const struct apply_target *t,
			  const char *order)
{
	sql_add(s, ", (select row(");
	put_keys(s, t->table, "");
	sql_add(s, ")::text from ");
	pg_schema_rows(&t->schema, s);
	pg_sql_slice(s, " where ", t->table->side);
	sql_add(s, " order by ");
	put_keys(s, t->table, order);
	sql_add(s, " limit 1)");
}

static uint64_t digest_of_cell(const PGresult *r, int column)
{
	if (PQgetisnull(r, 0, column))
		return 0;
	return digest64(PQgetvalue(r, 0, column),
			(size_t)PQgetlength(r, 0, column)) |
	       1;
}

/* A session hands in what it has counted within ten seconds. */
static void put_touch(struct sql *s, const struct apply_target *t)
{
	sql_add(s,
		", (select sum(pg_stat_get_tuples_inserted(r) + "
		"pg_stat_get_tuples_updated(r) + "
		"pg_stat_get_tuples_deleted(r)) from %s p(r))",
		t->schema.kind == 'p' ? "pg_partition_tree($1::regclass)"
				      : "(select $1::regclass)");
}

/* TRUNCATE gives a table another file; so does VACUUM FULL. A partition that is
 * still in its first file says nothing: new ones come every day. */
int pg_apply_look(struct apply_handle *h, size_t table, struct apply_sight *out,
		  struct err *e)
{
	const struct apply_target *t = &h->targets[table];
	struct sql sql, name;
	PGresult *r;

	sql_init(&name);
	pg_sql_table(&name, t->schema.schema, t->schema.name);
	sql_init(&sql);
	sql_add(&sql, "select concat($1::regclass::oid, ' ', "
		      "pg_relation_filenode($1::regclass)");
	if (t->schema.kind == 'p')
		sql_add(&sql,
			", (select sum(f::bigint) from "
			"pg_partition_tree($1::regclass), "
			"pg_relation_filenode(relid) f where f <> relid)");
	sql_add(&sql, ")");
	if (keyless_is(t->table->table)) {
		pg_keyless_look_sql(t, &sql);
	} else {
		put_outer_key(&sql, t, "");
		put_outer_key(&sql, t, " desc");
		put_touch(&sql, t);
	}
	int error =
		pg_session_query_with(&h->session, sql.text, name.text, &r, e);
	sql_free(&sql);
	sql_free(&name);
	if (error)
		return error;
	*out = (struct apply_sight){digest_of_cell(r, 0), digest_of_cell(r, 1),
				    digest_of_cell(r, 2), digest_of_cell(r, 3),
				    false};
	PQclear(r);
	return 0;
}

int pg_apply_find(struct apply_handle *h, const struct apply_row *row,
		  uint64_t *digest, struct err *e)
{
	PGresult *r = NULL;

	arena_clear(&h->arena);
	const int error = pg_apply_run(
		&(struct apply_sending){h, row, APPLY_DIGEST}, &r, e);

	h->at_work = NULL;
	if (!error && PQntuples(r) == 0)
		*digest = 0;
	else if (!error)
		*digest = digest64(PQgetvalue(r, 0, 0),
				   (size_t)PQgetlength(r, 0, 0)) |
			  1;
	PQclear(r);
	return error;
}

int pg_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
		   struct err *e)
{
	const struct apply_target *t = &h->targets[table];
	struct sql sql = {0};

	sql_add(&sql, "select count(*) from (select from ");
	pg_schema_rows(&t->schema, &sql);
	pg_sql_slice(&sql, " where ", t->table->side);
	sql_add(&sql, " limit %d) counted", LIMIT_COUNT_ROWS);
	int error = pg_session_number(&h->session, sql.text, n, e);
	sql_free(&sql);
	return error;
}

int pg_apply_statement(struct apply_handle *h, const char *sql, struct err *e)
{
	h->session.silent_ms = CONNECTOR_LONG_CALL_MS;
	int error = pg_session_run(&h->session, sql, e);
	h->session.silent_ms = CONNECTOR_CALL_MS;
	return error ? error : pg_apply_flush(h, e);
}
