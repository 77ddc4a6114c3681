#include "connectors/postgres/span_plan.h"

#include <inttypes.h>
#include <stdlib.h>

#include "connectors/common/stream/load.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

enum {
	SAMPLE_ROWS = 100,
	ROW_OVERHEAD_BYTES = 8, /* the line pointer and padding */
	SPAN_BYTES_MIN = 4 << 20,
	SPAN_BYTES_MAX = 16 << 20,
	/* With a multiple of this, the sessions of a target finish together. */
	SPANS_AT_ONCE = 4,
};
enum { OID_INT8 = 20, OID_INT2 = 21, OID_INT4 = 23 };
enum {
	PLAN_BYTES,
	PLAN_ROW_BYTES,
	PLAN_N_SAMPLED,
	PLAN_N_ROWS,
	PLAN_KEY_RANGE
};

/* NULL unless the key is one integer column. */
static const char *find_integer_key(const struct fetch *f)
{
	const Synod__Definition__Table *t = f->table->table;
	const struct schema_column *key = NULL;

	for (size_t i = 0; i < t->n_fields; i++) {
		if (!t->fields[i]->is_key)
			continue;
		if (key)
			return NULL;
		key = pg_schema_find(f->schema, f->table->side->columns[i]);
		if (!key || (key->oid != OID_INT8 && key->oid != OID_INT4 &&
			     key->oid != OID_INT2))
			return NULL;
	}
	return key ? key->name : NULL;
}

static int query_plan(const struct fetch *f, struct session *s, PGresult **out)
{
	const char *key = find_integer_key(f);
	struct sql sql = {0};

	sql_add(&sql,
		"select pg_table_size(%u), sample.*, "
		"(select greatest(reltuples, 0)::bigint from pg_class where oid = %u), ",
		f->schema->oid, f->schema->oid);
	if (key) {
		pg_sql_add(&sql, "(select max({%s})::numeric - min({%s}) from ",
			   key, key);
		pg_schema_rows(f->schema, &sql);
	}
	sql_add(&sql,
		"%s from (select coalesce(avg(pg_column_size(r.*)), 0)::bigint, count(*) "
		"from (select * from ",
		key ? ")" : "null");
	pg_schema_rows(f->schema, &sql);
	sql_add(&sql, " limit %d) as r) as sample", SAMPLE_ROWS);
	const int error = pg_session_query(s, sql.text, out, NULL);

	sql_free(&sql);
	return error;
}

static uint64_t count_spans(uint64_t bytes)
{
	const uint64_t round_bytes = (uint64_t)SPAN_BYTES_MAX * SPANS_AT_ONCE;

	if (bytes < (uint64_t)SPAN_BYTES_MIN * 2)
		return 1;
	if (bytes < (uint64_t)SPAN_BYTES_MIN * SPANS_AT_ONCE)
		return 2;
	return (bytes + round_bytes - 1) / round_bytes * SPANS_AT_ONCE;
}

/* A span has at most a second's rows. */
static uint64_t limit_to_rate(uint64_t n_spans, uint64_t n_rows, uint32_t rate)
{
	return rate && n_rows / rate >= n_spans ? n_rows / rate + 1 : n_spans;
}

static uint64_t number_at(const PGresult *r, int column)
{
	return strtoull(PQgetvalue(r, 0, column), NULL, 10);
}

/* Later rows may be larger than those of the sample. */
static uint32_t count_chunk_rows(const struct fetch *f, uint64_t row_bytes)
{
	const uint64_t n = LOAD_CHUNK_BYTES / 8 / row_bytes;
	const uint32_t n_max = load_limit_max(f->table);

	return n > n_max ? n_max : (uint32_t)n + (n == 0);
}

bool pg_span_plan(const struct fetch *f, struct session *s,
		  struct span_plan *out)
{
	PGresult *r = NULL;

	if (query_plan(f, s, &r))
		return false;
	const uint64_t bytes = number_at(r, PLAN_BYTES);
	const uint64_t row_bytes =
		number_at(r, PLAN_ROW_BYTES) + ROW_OVERHEAD_BYTES;
	const uint64_t n_sampled = number_at(r, PLAN_N_SAMPLED);
	const uint64_t n_rows = bytes / row_bytes;
	const uint64_t n_analyzed = number_at(r, PLAN_N_ROWS);
	/* A sample that is not full is the whole table. */
	const uint64_t n_expected = n_sampled < SAMPLE_ROWS ? n_sampled
				    : n_analyzed            ? n_analyzed
							    : n_rows;
	const uint64_t n_spans =
		limit_to_rate(count_spans(bytes), n_rows, f->table->load_rate);

	*out = (struct span_plan){
		.at_ms = wait_now_ms(),
		.bytes = bytes,
		.n_rows_left = n_expected,
		.n_span_rows = (uint32_t)(n_rows / n_spans + 1),
		.n_chunk_rows = count_chunk_rows(f, row_bytes),
		.is_one_span = n_spans == 1,
		.is_dense = !PQgetisnull(r, 0, PLAN_KEY_RANGE) &&
			    number_at(r, PLAN_KEY_RANGE) / 2 < n_rows,
	};
	PQclear(r);
	return true;
}

uint32_t pg_span_plan_take(struct span_plan *p)
{
	const uint32_t n = p->n_rows_left < p->n_span_rows
				   ? (uint32_t)p->n_rows_left
				   : p->n_span_rows;

	p->n_rows_left -= n;
	p->n_rows_taken += n;
	return n;
}

/* pg_table_size waits for an exclusive lock, and the capture would wait too.
 * The timeout is for a lock that is requested during the statement. */
uint64_t pg_span_plan_total(struct session *s, const uint32_t *oids, size_t n,
			    uint64_t bytes_min)
{
	struct sql sql = {0};
	PGresult *r = NULL;
	uint64_t total = 0;

	sql_add(&sql, "set local lock_timeout = 50; select sum(bytes) from "
		      "(select unnest('{");
	for (size_t i = 0; i < n; i++)
		sql_add(&sql, "%s%u", i ? "," : "", oids[i]);
	sql_add(&sql,
		"}'::oid[]) "
		"except select relation from pg_locks "
		"where mode = 'AccessExclusiveLock' "
		"and database = (select oid from pg_database "
		"where datname = current_database())) t(id), "
		"pg_table_size(id) bytes "
		"where bytes >= %" PRIu64,
		bytes_min);
	if (pg_session_settle(s, NULL) == 0 && PQsendQuery(s->conn, sql.text) &&
	    pg_session_finish(s, "could not measure the tables", &r, NULL) == 0)
		total = number_at(r, 0);
	PQclear(r);
	sql_free(&sql);
	return total;
}
