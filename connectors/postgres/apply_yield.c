/* Rows that exchange values which must be unique: each wants what another one
 * of the target still has. For a moment they hold nothing, or something that
 * nobody else has. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/apply.h"
#include "proto/definition.pb-c.h"

/* The unique columns that are not of the primary key, each with such a value;
 * for other types there is none, and the row is refused as ever. */
static const char values_sql[] =
	"select a.attnum, case "
	/* ON UPDATE CASCADE would pass a NULL on, and detach the children. */
	"when not a.attnotnull and not exists (select from pg_constraint k "
	"where k.confrelid = a.attrelid and a.attnum = any (k.confkey) "
	"and k.confupdtype = 'c') then 'null' "
	"when t.typcategory = 'S' then pg_catalog.format("
	"'left(md5(random()::text), %s)', "
	"case when a.atttypmod > 4 then a.atttypmod - 4 else 32 end) "
	"when a.atttypid = 'uuid'::regtype then 'gen_random_uuid()' "
	"when a.atttypid in ('int4'::regtype, 'int8'::regtype) "
	"then '-1 - floor(random() * 2000000000)' "
	"when t.typcategory = 'N' then '-1 - floor(random() * 30000)' "
	"when t.typcategory = 'D' then "
	"'timestamp ''1000-01-01'' + random() * interval ''90000 days''' "
	"end "
	"from pg_attribute a join pg_type t on t.oid = a.atttypid "
	"where a.attrelid = $1::oid and a.attgenerated = '' "
	"and a.attidentity <> 'a' "
	"and a.attnum in (select pg_catalog.unnest(i.indkey) from pg_index i "
	"where i.indrelid = $1::oid and i.indisunique) "
	"and a.attnum not in (select pg_catalog.unnest(i.indkey) from pg_index i "
	"where i.indrelid = $1::oid and i.indisprimary)";

/* By the key the row is found: that one it keeps. */
static void take_spare(struct apply_handle *h, struct apply_target *t,
		       const PGresult *r, int place)
{
	unsigned long number = strtoul(PQgetvalue(r, place, 0), NULL, 10);

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (t->columns[i] && t->columns[i]->number == number &&
		    !t->table->table->fields[i]->is_key &&
		    !PQgetisnull(r, place, 1))
			t->spares[i] = arena_strdup(&h->schema_arena,
						    PQgetvalue(r, place, 1));
}

static int read_spares(struct apply_handle *h, struct apply_target *t,
		       struct err *e)
{
	size_t size = (t->table->table->n_fields + 1) * sizeof *t->spares;
	char oid[16];
	PGresult *r = NULL;

	if (t->spares)
		return 0;
	snprintf(oid, sizeof oid, "%u", t->schema.oid);
	int error = pg_session_query_with(&h->session, values_sql, oid, &r, e);
	if (!error) {
		t->spares = arena_alloc(&h->schema_arena, size);
		memset(t->spares, 0, size);
		for (int i = 0; i < PQntuples(r); i++)
			take_spare(h, t, r, i);
	}
	PQclear(r);
	return error;
}

static bool row_goes(const struct apply_row *row)
{
	enum apply_op op = pg_apply_op_of(row);

	return op == APPLY_DELETE || op == APPLY_BEQUEATH;
}

/* What nothing writes anew would keep the other value for good. */
static bool does_yield(const struct apply_target *t,
		       const struct apply_row *row, size_t i)
{
	enum apply_op op = pg_apply_op_of(row);

	return t->spares[i] &&
	       (row_goes(row) ||
		(op != APPLY_READ && pg_apply_writes(row, op, t, i)));
}

/* The row as a change of this field alone: to what it gets instead, or to NULL
 * where it goes. */
static struct apply_row one_field(struct apply_handle *h,
				  const struct apply_row *row, size_t i)
{
	struct value *values = arena_alloc(&h->arena, (i + 1) * sizeof *values);
	struct apply_row out = *row;

	for (size_t j = 0; j < i; j++)
		values[j] = (struct value){.state = VALUE_ABSENT};
	values[i] = row_goes(row) ? (struct value){.state = VALUE_NULL}
				  : row->values[i];
	out.values = values;
	out.change.n_values = (uint32_t)i + 1;
	return out;
}

static int yield_field(struct apply_handle *h, const struct apply_row *row,
		       size_t i, struct err *e)
{
	const struct apply_row of = one_field(h, row, i);
	const struct apply_sending s = {h, &of, APPLY_YIELD};
	struct err why = {0};
	PGresult *r = NULL;

	int error = pg_session_run(&h->session, "savepoint yield", e);
	if (error)
		return error;
	error = pg_apply_run(&s, &r, &why);
	PQclear(r);
	if (pg_apply_is_broken(error))
		return err_set(e, error, "%s", why.text);
	/* Who cannot let go is refused as ever. */
	return pg_session_run(&h->session,
			      error ? "rollback to yield; release yield"
				    : "release yield",
			      e);
}

int pg_apply_yield(struct apply_handle *h, const struct apply_row *row,
		   struct err *e)
{
	struct apply_target *t;

	int error = pg_apply_target_of(h, row, &t, e);
	if (!error)
		error = read_spares(h, t, e);
	if (row->change.key.len == 0)
		return error;
	for (size_t i = 0; !error && i < t->table->table->n_fields; i++)
		if (does_yield(t, row, i))
			error = yield_field(h, row, i, e);
	return error;
}

static int fail_pipeline(const struct apply_handle *h, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send statements to the server: %.300s",
		       PQerrorMessage(h->session.conn));
}

static int send_yields(struct apply_handle *h, const struct apply_target *t,
		       const struct apply_row *row, struct err *e)
{
	unsigned n_results = 0;

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		if (!does_yield(t, row, i))
			continue;
		const struct apply_row of = one_field(h, row, i);
		const int error = pg_apply_send(
			&(struct apply_sending){h, &of, APPLY_YIELD},
			&n_results, e);

		/* An invalid value is reported when its row is written. */
		if (error && error != ERR_DATA)
			return error;
	}
	return 0;
}

/* 1: a statement has failed. */
static int finish_pipeline(struct apply_handle *h, struct err *e)
{
	PGconn *conn = h->session.conn;
	bool has_failed = false;
	int error = PQpipelineSync(conn) ? pg_session_flush(&h->session, e)
					 : fail_pipeline(h, e);

	for (bool is_done = false; !is_done && !error;) {
		PGresult *r = NULL;

		error = pg_session_result(&h->session, &r, e);
		if (!error && PQstatus(conn) != CONNECTION_OK)
			error = fail_pipeline(h, e);
		has_failed |= r && PQresultStatus(r) == PGRES_FATAL_ERROR;
		is_done = r && PQresultStatus(r) == PGRES_PIPELINE_SYNC;
		PQclear(r);
	}
	if (!error && !PQexitPipelineMode(conn))
		error = fail_pipeline(h, e);
	return error ? error : has_failed;
}

int pg_apply_yield_all(struct apply_handle *h, const struct apply_row *rows,
		       size_t n, struct err *e)
{
	const uint32_t first_statement = h->n_statements;
	struct apply_target *t;
	int rc = pg_apply_target_of(h, rows, &t, e);

	if (rc == 0)
		rc = read_spares(h, t, e);
	if (rc == 0)
		rc = pg_session_run(&h->session, "savepoint yield", e);
	if (rc == 0 && !PQenterPipelineMode(h->session.conn))
		rc = fail_pipeline(h, e);
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = send_yields(h, t, &rows[i], e);
	if (rc == 0)
		rc = finish_pipeline(h, e);
	if (rc <= 0)
		return rc ? rc
			  : pg_session_run(&h->session, "release yield", e);
	pg_apply_forget_statements_from(h, first_statement);
	rc = pg_session_run(&h->session, "rollback to yield; release yield", e);
	return rc ? rc : 1;
}
