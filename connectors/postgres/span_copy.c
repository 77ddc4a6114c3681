#include "connectors/postgres/span_copy.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/postgres/binary.h"
#include "connectors/postgres/fetch.h"
#include "proto/definition.pb-c.h"

#define SPAN_TEMP "pg_temp.synod_span"
enum {
	FIRST_USER_OID = 16384,
	/* The size to which libpq's input buffer is grown. */
	READ_BYTES = 128 << 10,
	SLICE_BYTES = 1 << 20,
};
/* Which rows of the span a COPY reads, by whether the target has their key. */
enum span_part { PART_ALL, PART_MISSING, PART_EXISTING };
/* The columns of the query that checks the source table. */
enum { CHECK_SNAPSHOT, CHECK_SAME_FILE, CHECK_FIELDS };

bool pg_span_copy_is_possible(const struct apply_target *t, struct err *e)
{
	if (!t->has_sets)
		err_set(e, ERR_SCHEMA,
			"the table has triggers, rules or foreign keys that run for each row");
	else if (t->schema.key == SCHEMA_KEY_WIDER)
		err_set(e, ERR_SCHEMA,
			"the table has no unique index that rejects an existing row");
	else
		return true;
	return false;
}

/* -- checking the source --------------------------------------------------- */
/* Besides the types that Synod can encode itself, these have a binary form that
 * is the same in every database. Types that users create do not: their OIDs
 * differ, and are part of an array or a composite value. */
static bool is_portable(const struct schema_column *c, enum value_type type)
{
	/* macaddr, inet, cidr, interval, bit, varbit; arrays of bool, bytea,
	 * int2, int4, text, varchar, int8, float4, float8, timestamp, date,
	 * timestamptz, numeric, uuid, jsonb; the range types. */
	static const uint32_t oids[] = {
		829,  869,  650,  1186, 1560, 1562, 1000, 1001, 1005,
		1007, 1009, 1015, 1016, 1021, 1022, 1115, 1182, 1185,
		1231, 2951, 3807, 3904, 3906, 3908, 3910, 3912, 3926};

	for (size_t i = 0; i < sizeof oids / sizeof *oids; i++)
		if (c->oid == oids[i])
			return true;
	return c->oid < FIRST_USER_OID && pg_binary_has(c, type);
}

static void choose_format(struct span_copy *x)
{
	const Synod__Definition__Table *t = x->target->table->table;

	x->fields = arena_alloc(&x->to->arena, t->n_fields + 1);
	x->is_binary = true;
	for (size_t i = 0; i < t->n_fields; i++) {
		const struct schema_column *c = x->target->columns[i];

		x->fields[i] = c != NULL;
		x->is_binary &=
			!c ||
			is_portable(c, (enum value_type)t->fields[i]->type);
	}
}

/* Selecting from the table locks it, so the answer stays true until the end of
 * the transaction. pg_class shows the file as of the snapshot. */
static int query_source(struct span_copy *x, PGresult **out, struct err *e)
{
	const Synod__Definition__Side *side = x->source_side;
	struct arena *arena = &x->to->arena;
	struct sql_path path;
	struct sql sql = {0};

	if (!pg_sql_parse_path(side->table, arena, &path))
		return err_set(e, ERR_INVALID,
			       "%s is not a valid table name; use schema.name",
			       side->table);
	const char *name =
		pg_sql_print(arena, "{%s.%s}", path.schema, path.name);

	pg_sql_add(&sql,
		   "begin isolation level repeatable read read only; "
		   "set transaction snapshot {'%s'}; "
		   "set local max_parallel_workers_per_gather = 0; "
		   "select pg_current_snapshot(), "
		   "(select relfilenode = pg_relation_filenode(oid) "
		   "from pg_class where oid = {'%s'}::regclass)",
		   pg_sql_print(arena, "%.*s", (int)x->span.token.len,
				(const char *)x->span.token.data),
		   name);
	for (size_t i = 0; i < x->target->table->table->n_fields; i++)
		if (x->fields[i])
			pg_sql_add(&sql, ", r.{%s}", side->columns[i]);
	sql_add(&sql, " from (select) s left join %s r on false", name);
	const int is_sent = PQsendQuery(x->from->conn, sql.text);

	sql_free(&sql);
	if (!is_sent)
		return err_set(e, ERR_NETWORK, "%.300s",
			       PQerrorMessage(x->from->conn));
	return pg_session_finish(x->from, "could not read the source", out, e);
}

static bool has_same_builtin_types(const struct span_copy *x, const PGresult *r)
{
	int at = CHECK_FIELDS;

	for (size_t i = 0; i < x->target->table->table->n_fields; i++) {
		const struct schema_column *c = x->target->columns[i];

		if (!c)
			continue;
		if (c->oid >= FIRST_USER_OID || PQftype(r, at) != c->oid ||
		    PQfmod(r, at) != c->mod)
			return false;
		at++;
	}
	return true;
}

/* Compares domains, enums and the types of extensions by their definitions. In
 * a new session this costs as much as thousands of rows. */
static int compare_types(struct span_copy *x, struct err *e)
{
	const Synod__Definition__Side *side = x->source_side;
	struct schema_table there;
	const int error =
		pg_schema_read(x->from, side->table, &x->to->arena, &there, e);

	for (size_t i = 0; !error && i < x->target->table->table->n_fields;
	     i++) {
		if (!x->fields[i])
			continue;
		const struct schema_column *a =
			pg_schema_find(&there, side->columns[i]);
		const struct schema_column *b = x->target->columns[i];

		if (!a || a->type != b->type ||
		    strcmp(a->native, b->native) != 0)
			return err_set(
				e, ERR_SCHEMA,
				"column %s is %s in the source and %s in the target",
				side->columns[i], a ? a->native : "missing",
				b->native);
		x->is_binary &= a->oid == b->oid;
	}
	return error;
}

/* The bounds were found with the operators of the key's type. Without its
 * schema in the path, a citext key would be compared as text. */
static int find_key_operators(struct span_copy *x, struct err *e)
{
	const Synod__Definition__Table *t = x->target->table->table;

	for (size_t i = 0; i < t->n_fields; i++) {
		const struct schema_column *c = x->target->columns[i];

		if (c && t->fields[i]->is_key && pg_fetch_needs_path(c))
			return pg_session_run(
				x->from,
				"select set_config('search_path', "
				"" PG_SQL_EXTENSIONS ", true)",
				e);
	}
	return 0;
}

int pg_span_copy_begin(struct span_copy *x, struct err *e)
{
	PGresult *r = NULL;

	choose_format(x);
	int error = query_source(x, &r, e);

	if (error)
		return error;
	/* Another server may have a snapshot with the same token. */
	if (bytes_compare(bytes_of_text(PQgetvalue(r, 0, CHECK_SNAPSHOT)),
			  x->span.snapshot) != 0)
		error = err_set(
			e, ERR_GAP,
			"the imported snapshot is not the expected one");
	/* After TRUNCATE or a rewrite, an older snapshot sees no rows. */
	else if (PQgetvalue(r, 0, CHECK_SAME_FILE)[0] != 't')
		error = err_set(e, ERR_SCHEMA,
				"the table was rewritten in the meantime");
	else if (!has_same_builtin_types(x, r))
		error = compare_types(x, e);
	PQclear(r);
	return error ? error : find_key_operators(x, e);
}

void pg_span_copy_end(struct span_copy *x)
{
	if (!pg_session_is_open(x->from))
		return;
	const PGTransactionStatusType status =
		PQtransactionStatus(x->from->conn);

	if (status == PQTRANS_IDLE)
		return;
	if ((status != PQTRANS_INTRANS && status != PQTRANS_INERROR) ||
	    pg_session_run(x->from, "rollback", NULL))
		pg_session_close(x->from);
}

/* -- from one COPY to the other -------------------------------------------- */
static struct span_query query_of(struct span_copy *x,
				  const Synod__Definition__Side *side)
{
	size_t n_fields = x->target->table->table->n_fields;
	const char **types =
		arena_alloc(&x->to->arena, (n_fields + 1) * sizeof *types);

	for (size_t i = 0; i < n_fields; i++)
		types[i] = x->target->columns[i]
				   ? x->target->columns[i]->type_name
				   : NULL;
	return (struct span_query){.table = x->target->table->table,
				   .side = side,
				   .types = types,
				   .arena = &x->to->arena};
}

static int begin_copy(struct span_copy *x, enum span_part part, struct err *e)
{
	const struct span_query query = query_of(x, x->source_side);
	struct session *from = x->from;
	struct sql sql = {0};
	PGresult *r = NULL;

	sql_add(&sql, "copy (");
	int error = pg_span_sql(&query, &x->span, &sql, e);
	if (part != PART_ALL)
		pg_span_filter_sql(&query, x->existing, part == PART_EXISTING,
				   &sql);
	sql_add(&sql, ") to stdout%s", x->is_binary ? " (format binary)" : "");
	if (!error && !PQsendQuery(from->conn, sql.text))
		error = err_set(e, ERR_NETWORK, "%.300s",
				PQerrorMessage(from->conn));
	sql_free(&sql);
	if (!error)
		error = pg_session_flush(from, e);
	if (!error)
		error = pg_session_result(from, &r, e);
	if (!error && PQresultStatus(r) != PGRES_COPY_OUT)
		error = pg_session_fail(r, "copy", e);
	PQclear(r);
	return error;
}

static int end_copy(struct span_copy *x, struct err *e)
{
	struct session *from = x->from;
	PGresult *r = NULL, *end = NULL;

	int error = pg_session_result(from, &r, e);
	if (!error && PQresultStatus(r) != PGRES_COMMAND_OK)
		error = pg_session_fail(r, "copy", e);
	if (!error)
		x->n_rows += strtoull(PQcmdTuples(r), NULL, 10);
	PQclear(r);
	if (!error)
		error = pg_session_result(from, &end, e);
	PQclear(end);
	return error;
}

/* libpq starts with an input buffer of 16 kB, and doubles it only when a read
 * finds it full. A second read does that, and saves most system calls. */
static int read_rows(struct span_copy *x, struct err *e)
{
	struct session *from = x->from;
	const int n = pg_session_wait(from, false, from->silent_ms, e);
	const bool is_small = x->buffered_bytes < READ_BYTES / 2;

	if (n < 0)
		return n;
	if (n == 0)
		return err_set(e, ERR_TIMEOUT,
			       "the source is not sending any rows");
	x->buffered_bytes = 0;
	if (!PQconsumeInput(from->conn) ||
	    (is_small && !PQconsumeInput(from->conn)))
		return err_set(e, ERR_NETWORK, "%.300s",
			       PQerrorMessage(from->conn));
	return 0;
}

/* COPY needs no message for each row, so a large one is sent in slices. It
 * would otherwise be copied whole into two more buffers. */
static int relay_row(struct span_copy *x, struct bytes row, struct err *e)
{
	int error = 0;

	for (size_t at = 0; at < row.len && !error; at += SLICE_BYTES) {
		const size_t left = row.len - at;

		value_buf_put(&x->to->copy, row.data + at,
			      left < SLICE_BYTES ? left : SLICE_BYTES);
		error = pg_apply_copy_put(x->to, false, e);
	}
	return error;
}

static int relay_rows(struct span_copy *x, struct err *e)
{
	struct session *from = x->from;
	char *row = NULL;
	int error = 0, n;

	while (!error && (n = PQgetCopyData(from->conn, &row, 1)) != -1) {
		if (n == -2)
			error = err_set(e, ERR_DATA, "%.300s",
					PQerrorMessage(from->conn));
		else if (n == 0)
			error = read_rows(x, e);
		if (n <= 0)
			continue;
		x->buffered_bytes += (size_t)n;
		error = relay_row(
			x, (struct bytes){(const uint8_t *)row, (size_t)n}, e);
		PQfreemem(row);
		x->has_target_failed = error != 0;
	}
	return error ? error : end_copy(x, e);
}

/* A failure of the source must not look like one of the target. */
static int feed_rows(void *ctx, struct err *e)
{
	struct span_copy *x = ctx;
	int error = relay_rows(x, e);

	if (!error || x->has_target_failed || error == ERR_CLOSED)
		return error;
	return e->code = ERR_GAP;
}

/* -- the target ------------------------------------------------------------ */
static bool is_transient(int error)
{
	return error == ERR_BUSY || pg_apply_is_broken(error);
}

/* Returns as pg_span_copy_run. *is_there: a row violated a unique index. */
static int copy_span(struct span_copy *x, const char *sql, bool *is_there,
		     struct err *e)
{
	const struct apply_copy c = {sql, feed_rows, x};
	PGresult *r = NULL;

	*is_there = false;
	int error = pg_apply_copy_run(x->to, &c, &r, e);
	if (!error && PQresultStatus(r) != PGRES_COMMAND_OK) {
		*is_there = pg_session_has_state(r, "23505");
		error = pg_session_fail(r, "copy", e);
		PQclear(r);
		return is_transient(error) ? error : 0;
	}
	PQclear(r);
	if (error && !pg_apply_is_broken(error))
		return 0;
	return error ? error : 1;
}

static int copy_in(struct span_copy *x, enum span_part part, bool *is_there,
		   struct err *e)
{
	struct sql sql = {0};
	const int error = begin_copy(x, part, e);

	if (error)
		return error == ERR_CLOSED ? error : 0;
	pg_apply_copy_sql(x->target, x->fields, &sql);
	sql_add(&sql, "%s", x->is_binary ? " (format binary)" : "");
	int n = copy_span(x, sql.text, is_there, e);
	sql_free(&sql);
	return n;
}

/* Frees the statement, and returns as pg_span_copy_run. */
static int run_on_target(struct span_copy *x, struct sql *sql, struct err *e)
{
	const int error = pg_session_run(&x->to->session, sql->text, e);

	sql_free(sql);
	return is_transient(error) ? error : !error;
}

static int create_temporary(struct span_copy *x, struct err *e)
{
	struct sql sql = {0};

	sql_add(&sql, "create temporary table synod_span on commit drop as ");
	pg_apply_none_sql(x->target, x->fields, &sql);
	return run_on_target(x, &sql, e);
}

static int fill_temporary(struct span_copy *x, enum span_part part,
			  struct err *e)
{
	bool is_there;
	const int error = begin_copy(x, part, e);

	if (error)
		return error == ERR_CLOSED ? error : 0;
	return copy_span(x,
			 x->is_binary ? "copy " SPAN_TEMP
					" from stdin (format binary)"
				      : "copy " SPAN_TEMP " from stdin",
			 &is_there, e);
}

static int merge_temporary(struct span_copy *x, struct err *e)
{
	struct sql sql = {0};

	pg_apply_over_sql(x->target, x->fields, SPAN_TEMP, &sql);
	return run_on_target(x, &sql, e);
}

static int undo_span(struct span_copy *x, struct err *e)
{
	x->n_rows = 0;
	return pg_session_run(&x->to->session, "rollback to synod_span", e);
}

/* Returns the number of keys, or an error. */
static int find_existing(struct span_copy *x, struct err *e)
{
	const struct span_query query = query_of(x, x->target->table->side);
	struct sql sql = {0};
	PGresult *r = NULL;
	int error = pg_span_keys_sql(&query, &x->span, &sql, e);

	if (!error)
		error = pg_session_query(&x->to->session, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	const int n = (int)strtol(PQgetvalue(r, 0, 0), NULL, 10);

	x->existing = arena_alloc(query.arena,
				  (size_t)PQnfields(r) * sizeof *x->existing);
	for (int i = 1; i < PQnfields(r); i++)
		x->existing[i - 1] =
			arena_strdup(query.arena, PQgetvalue(r, 0, i));
	PQclear(r);
	return n;
}

/* Rows that the target already has, usually from the stream, go through the
 * temporary table, and the others straight into the table. The source divides
 * the rows, so a wrong list of keys can cause a collision but cannot lose one.
 *
 * All rows are read before the target checks foreign keys, which may take
 * longer than the source lets a transaction idle. */
static int write_rows(struct span_copy *x, bool *is_there, struct err *e)
{
	const int n_existing = find_existing(x, e);
	const bool is_split = n_existing <= SPAN_KEYS_MAX;

	if (n_existing == 0)
		return copy_in(x, PART_ALL, is_there, e);
	int rc = n_existing < 0 ? n_existing : create_temporary(x, e);

	if (is_transient(rc))
		return rc;
	if (rc <= 0) { /* a plain COPY needs fewer privileges */
		rc = undo_span(x, e);
		return rc ? rc : copy_in(x, PART_ALL, is_there, e);
	}
	rc = fill_temporary(x, is_split ? PART_EXISTING : PART_ALL, e);
	if (rc > 0 && is_split)
		rc = copy_in(x, PART_MISSING, is_there, e);
	return rc > 0 ? merge_temporary(x, e) : rc;
}

/* After a collision, for example if the target sorts keys differently. */
static int rewrite_rows(struct span_copy *x, struct err *e)
{
	int rc = undo_span(x, e);

	if (rc == 0)
		rc = create_temporary(x, e);
	if (rc > 0)
		rc = fill_temporary(x, PART_ALL, e);
	return rc > 0 ? merge_temporary(x, e) : rc;
}

static int check_target_types(struct span_copy *x, struct err *e)
{
	struct sql sql = {0};

	pg_apply_types_sql(x->target, x->fields, &sql);
	const int error = pg_session_run(&x->to->session, sql.text, e);

	sql_free(&sql);
	if (error == ERR_DATA || error == ERR_SCHEMA)
		return 0;
	return error ? error : 1;
}

int pg_span_copy_run(struct span_copy *x, struct err *e)
{
	bool is_there = false;
	int error = pg_session_run(&x->to->session, "savepoint synod_span", e);

	if (error)
		return error;
	int n = write_rows(x, &is_there, e);

	if (n == 0 && is_there)
		n = rewrite_rows(x, e);
	return n > 0 ? check_target_types(x, e) : n;
}
