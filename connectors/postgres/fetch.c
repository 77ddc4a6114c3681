#include "connectors/postgres/fetch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "base/digest.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/text.h"
#include "connectors/postgres/filter.h"
#include "connectors/postgres/rows.h"
#include "connectors/postgres/slot.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/types.h"
#include "proto/definition.pb-c.h"

/* Columns in front of the fields: the snapshot, and whether there is a row. */
enum { FETCH_SNAPSHOT, FETCH_IS_ROW, FETCH_FIELDS };
enum { FETCH_RANGE_PAGES = 512 }; /* of all partitions together */

/* -- statements ------------------------------------------------------------ */
/* Names are those of the table, r: a name alone may also be that of a column of
 * the answer. */
void pg_fetch_add_from(const struct fetch *f, struct sql *sql)
{
	sql_add(sql, " from ");
	pg_schema_rows(f->schema, sql);
	sql_add(sql, " as r");
	/* As a join it holds whatever condition follows. */
	pg_sql_slice(sql, " join (select) as part on ", f->table->side);
}

static void add_fields(const struct fetch *f, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;

	for (size_t i = 0; i < t->n_fields; i++) {
		sql_add(sql, t->fields[i]->is_retired ? ", null" : ", r.");
		if (!t->fields[i]->is_retired)
			pg_sql_name(sql, f->table->side->columns[i]);
	}
	pg_fetch_add_from(f, sql);
}

/* An answer without a row names its snapshot, too. */
static void add_select(const struct fetch *f, bool wants_writer,
		       struct sql *sql)
{
	sql_add(sql,
		"select s.x, t.* from (select pg_current_snapshot()::text "
		"as x) s left join lateral (select %s",
		wants_writer ? "r.xmin" : "true");
	add_fields(f, sql);
}

/* A row of a copy that has a NULL for its key is none of ours. */
static const char *add_keyed(const struct fetch *f, struct sql *sql)
{
	const char *begin = " where";

	for (size_t i = 0; i < f->table->table->n_fields; i++) {
		const char *name = f->table->side->columns[i];
		const struct schema_column *c =
			f->table->table->fields[i]->is_key
				? pg_schema_find(f->schema, name)
				: NULL;
		if (!c || !c->is_nullable)
			continue;
		pg_sql_add(sql, "%s r.{%s} is not null", begin, name);
		begin = " and";
	}
	return begin;
}

/* Another side can have a key that is out of the column's range. As a bigint it
 * matches no row instead of failing the statement, and the index still applies.
 */
static bool is_narrow_integer(const struct schema_column *c)
{
	return c && (strcmp(c->type_name, "integer") == 0 ||
		     strcmp(c->type_name, "smallint") == 0);
}

static void add_key_params(const struct fetch *f, int n_keys, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	int n = 0;

	for (size_t i = 0; i < t->n_fields && n < n_keys; i++) {
		if (!t->fields[i]->is_key)
			continue;
		const struct schema_column *c =
			pg_schema_find(f->schema, f->table->side->columns[i]);
		sql_add(sql, "%s$%d%s", n ? ", " : "", n + 1,
			is_narrow_integer(c) ? "::bigint" : "");
		n++;
	}
}

static void add_order(const struct fetch *f, int n_keys, struct sql *sql)
{
	const char *begin = add_keyed(f, sql);

	if (n_keys) {
		sql_add(sql, "%s (", begin);
		pg_fetch_add_key_columns(f, sql);
		sql_add(sql, ") > (");
		add_key_params(f, n_keys, sql);
		sql_add(sql, ")");
	}
	sql_add(sql, " order by ");
	pg_fetch_add_key_columns(f, sql);
}

static void add_behind(const struct fetch *f, int n_keys, uint32_t limit,
		       struct sql *sql)
{
	add_order(f, n_keys, sql);
	sql_add(sql, " limit %u", limit);
}

/* The texts are cast as the table has its columns: then its index serves. */
static int these_sql(const struct fetch *f, bool wants_writer, struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	int n = 0;

	add_select(f, wants_writer, sql);
	sql_add(sql, " where (");
	pg_fetch_add_key_columns(f, sql);
	sql_add(sql, ") in (select ");
	for (size_t i = 0; i < t->n_fields; i++) {
		if (!t->fields[i]->is_key)
			continue;
		const struct schema_column *c =
			pg_schema_find(f->schema, f->table->side->columns[i]);
		const char *type = c ? c->type_name : "text";

		sql_add(sql, "%sk.k%d::%s", n ? ", " : "", n,
			is_narrow_integer(c) ? "bigint" : type);
		n++;
	}
	sql_add(sql, " from rows from (");
	for (int i = 0; i < n; i++)
		sql_add(sql, "%spg_catalog.unnest($%d::text[])", i ? ", " : "",
			i + 1);
	sql_add(sql, ") as k(");
	for (int i = 0; i < n; i++)
		sql_add(sql, "%sk%d", i ? ", " : "", i);
	sql_add(sql, "))) t on true");
	return n;
}

bool pg_fetch_needs_path(const struct schema_column *c)
{
	return !c->is_exact && c->type != VALUE_TEXT;
}

/* The operators of a type that an extension made stand in its schema. Texts of
 * the catalog depend on the path, so it is there for the one statement. */
static bool needs_path(const struct fetch *f)
{
	const Synod__Definition__Table *t = f->table->table;

	for (size_t i = 0; i < t->n_fields; i++) {
		const struct schema_column *c =
			t->fields[i]->is_key
				? pg_schema_find(f->schema,
						 f->table->side->columns[i])
				: NULL;
		if (c && pg_fetch_needs_path(c))
			return true;
	}
	return false;
}

static int set_path(struct session *s, struct err *e)
{
	return pg_session_run(s,
			      "select set_config('search_path', "
			      "" PG_SQL_EXTENSIONS ", false)",
			      e);
}

/* Sets *out only on success, as every call of a session does. */
static int call_in_path(struct session *s, const struct session_call *call,
			PGresult **out, struct err *e)
{
	PGresult *r = NULL;
	int error = set_path(s, e);

	if (!error)
		error = pg_session_call(s, call, &r, e);
	/* A transaction that failed has taken the path back. */
	const int undone =
		pg_session_run(s, "set search_path = ''", error ? NULL : e);

	if (error || undone) {
		PQclear(r);
		return error ? error : undone;
	}
	*out = r;
	return 0;
}

int pg_fetch_run(const struct fetch *f, struct session *s,
		 const struct session_call *call, PGresult **out, struct err *e)
{
	int error = needs_path(f) ? call_in_path(s, call, out, e)
				  : pg_session_call(s, call, out, e);

	if (error == ERR_SCHEMA)
		err_set_about(
			e, ERR_SCHEMA, f->schema->path, NULL,
			"table %s: its schema changed while it was being read",
			f->schema->path);
	return error;
}

/* -- keys as texts --------------------------------------------------------- */
static void take_params(const struct fetch_texts *texts,
			struct session_call *call)
{
	call->n = (int)texts->n;
	for (size_t i = 0; i < texts->n; i++)
		call->params[i] = texts->list[i];
}

static int key_params(const struct fetch_from *from, struct session_call *call,
		      struct err *e)
{
	struct fetch_texts texts;

	if (!from->key.len)
		return 0;
	int error = pg_fetch_key_texts(from->key, from->arena, &texts, e);
	take_params(&texts, call);
	return error;
}

/* -- reading --------------------------------------------------------------- */
/* The join costs the server nearly as much as the rows. So it is asked for only
 * where there is none. */
int pg_fetch_behind(const struct fetch *f, struct session *s,
		    const struct fetch_from *from, PGresult **out,
		    struct err *e)
{
	struct session_call call = {.sql = ""};
	PGresult *r = NULL;
	struct sql sql = {0};

	int error = key_params(from, &call, e);
	if (error)
		return error;
	sql_add(&sql, "select (select pg_current_snapshot()::text), true");
	add_fields(f, &sql);
	add_behind(f, call.n, from->limit, &sql);
	call.sql = sql.text;
	error = pg_fetch_run(f, s, &call, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	if (PQntuples(r) > 0) {
		*out = r;
		return 0;
	}
	PQclear(r);
	add_select(f, false, &sql);
	add_behind(f, call.n, from->limit, &sql);
	sql_add(&sql, ") t on true");
	call.sql = sql.text;
	error = pg_fetch_run(f, s, &call, out, e);
	sql_free(&sql);
	return error;
}

/* A row takes at least 28 bytes of a page. Access method 2 is heap. */
int pg_fetch_first_pages(const struct fetch *f, struct session *s,
			 struct fetch_pages *out, struct err *e)
{
	struct sql sql = {0};
	PGresult *r = NULL;

	sql_add(&sql,
		"select max(pg_relation_size(c.oid)) / b, count(*), b / 28, "
		"current_setting('server_version_num')::int >= 140000 from "
		"pg_class c, (values (%" PRIu32 "::oid, "
		"current_setting('block_size')::int)) v(t, b) where c.relkind "
		"<> 'p' and c.oid = any (t || array(select relid::oid from "
		"pg_partition_tree(t))) and has_table_privilege(t, 'select') "
		"group by b having bool_and(c.relam = 2)",
		f->schema->oid);
	const int error = pg_session_query(s, sql.text, &r, e);

	sql_free(&sql);
	if (error)
		return error;
	*out = (struct fetch_pages){0};
	if (PQntuples(r) > 0) {
		const uint64_t n_heaps =
			strtoull(PQgetvalue(r, 0, 1), NULL, 10);
		const uint64_t n = (FETCH_RANGE_PAGES + n_heaps - 1) / n_heaps;

		out->n_total = strtoull(PQgetvalue(r, 0, 0), NULL, 10);
		out->n = out->n_total > n ? n : 0;
		out->rows_max =
			(unsigned)strtoul(PQgetvalue(r, 0, 2), NULL, 10);
		out->has_tid_range_scan = PQgetvalue(r, 0, 3)[0] == 't';
	}
	PQclear(r);
	return 0;
}

/* Before version 14 only a list of ctids avoids a scan of the whole table. */
void pg_fetch_add_pages(const struct fetch_pages *p, struct sql *sql)
{
	if (p->has_tid_range_scan)
		sql_add(sql,
			" where r.ctid >= '(%" PRIu64
			",0)' and r.ctid < '(%" PRIu64 ",0)'",
			p->first, p->first + p->n);
	else
		sql_add(sql,
			" where r.ctid = any (array(select ('(' || p || ',' || "
			"i || ')')::tid from generate_series(%" PRIu64
			", %" PRIu64 ") p, generate_series(1, %u) i))",
			p->first, p->first + p->n - 1, p->rows_max);
}

/* The lock comes before the snapshot: an older one sees a table as empty once
 * it was truncated or rewritten. */
int pg_fetch_scan_begin(const struct fetch *f, struct session *s,
			const struct fetch_pages *pages, PGresult **out,
			struct err *e)
{
	struct sql sql = {0};

	sql_add(&sql, "begin isolation level repeatable read read only; set "
		      "local lock_timeout = '1s'; set local "
		      "idle_in_transaction_session_timeout = '10min'; lock "
		      "table ");
	pg_schema_rows(f->schema, &sql);
	sql_add(&sql,
		" in access share mode; %sdeclare synod_rows no scroll "
		"cursor for select null, true",
		pages->n ? "set local enable_seqscan = off; " : "");
	add_fields(f, &sql);
	if (pages->n)
		pg_fetch_add_pages(pages, &sql);
	const int error = pg_session_run(s, sql.text, e);
	sql_free(&sql);
	return error ? error
		     : pg_session_query(s, "select pg_current_snapshot()", out,
					e);
}

int pg_fetch_scan(struct session *s, uint32_t limit, PGresult **out,
		  struct err *e)
{
	struct sql sql = {0};

	sql_add(&sql, "fetch %u from synod_rows", limit);
	const int error = pg_session_query(s, sql.text, out, e);
	sql_free(&sql);
	return error;
}

int pg_fetch_these(const struct fetch *f, struct session *s,
		   const struct fetch_keys *keys, PGresult **out, struct err *e)
{
	struct session_call call = {.sql = ""};
	struct sql sql;

	CHECK(keys->n > 0);
	sql_init(&sql);
	struct fetch_texts texts = {.n = 0};
	int n = these_sql(f, keys->wants_writer, &sql);
	int error = pg_fetch_key_arrays(keys, (size_t)n, &texts, e);
	call.sql = sql.text;
	take_params(&texts, &call);
	if (!error)
		error = pg_fetch_run(f, s, &call, out, e);
	sql_free(&sql);
	return error;
}

int pg_fetch_matching(const struct fetch *f, struct session *s,
		      const struct reader_match *match, PGresult **out,
		      struct err *e)
{
	struct value_buf text = {0};
	struct sql sql = {0};
	int error = 0;

	CHECK(match->n > 0 && match->n_tuples > 0);
	add_select(f, false, &sql);
	for (size_t i = 0; i < match->n * match->n_tuples && !error; i++) {
		text.len = 0;
		error = value_to_text(&match->values[i], &text, e);
		value_buf_put(&text, "", 1);
		const char *name =
			f->table->side->columns[match->fields[i % match->n]];
		const struct schema_column *c = pg_schema_find(f->schema, name);

		pg_sql_add(&sql, " %s r.{%s} %s ",
			   i == 0         ? "where"
			   : i % match->n ? "and"
					  : "or",
			   name, c ? c->equals : "=");
		pg_sql_text(&sql, (const char *)text.data);
	}
	sql_add(&sql, " limit %zu) t on true", match->max_rows);
	if (!error)
		error = call_in_path(s, &(struct session_call){.sql = sql.text},
				     out, e);
	sql_free(&sql);
	value_buf_free(&text);
	return error;
}

int pg_fetch_range(const struct fetch *f, struct session *s,
		   const struct fetch_range *range, PGresult **out,
		   struct err *e)
{
	const struct fetch_from *from = &range->from;
	const struct fetch_from last = {range->last, .arena = from->arena};
	const struct connector_table *t = f->table;
	struct sql sql = {0};

	sql_add(&sql, "select null, true");
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (range->wants_end ? t->table->fields[i]->is_key
				     : where_needs(t, i))
			pg_sql_add(&sql, ", r.{%s}", t->side->columns[i]);
		else
			sql_add(&sql, ", null");
	pg_fetch_add_from(f, &sql);
	const char *begin = add_keyed(f, &sql);

	sql_add(&sql, "%s ", begin);
	pg_filter_add(f, range->wants_end, &sql);
	int error = pg_fetch_add_key_bound(f, ">", from, &sql, e);

	if (!error)
		error = pg_fetch_add_key_bound(f, "<=", &last, &sql, e);
	sql_add(&sql, " order by ");
	pg_fetch_add_key_columns(f, &sql);
	sql_add(&sql, " offset %u limit %u",
		range->wants_end ? from->limit - 1 : 0,
		range->wants_end ? 1 : from->limit);
	if (!error)
		error = pg_fetch_run(
			f, s, &(struct session_call){.sql = sql.text}, out, e);
	sql_free(&sql);
	return error;
}

static struct bytes bytes_at(const PGresult *r, int row, int place)
{
	return (struct bytes){(const uint8_t *)PQgetvalue(r, row, place),
			      (size_t)PQgetlength(r, row, place)};
}

/* e says what is wrong with its text. */
static int wrong_field(const struct fetch *f, size_t field, struct err *e)
{
	return err_set_about(
		e, ERR_SCHEMA, f->schema->path, f->table->side->columns[field],
		"table %s, column %s: a key value cannot be read: %s",
		f->schema->path, f->table->side->columns[field],
		e ? e->text : "");
}

/* The values of its key from the first columns of a row. */
static int take_bound_key(const struct fetch *f, const PGresult *r,
			  struct arena *arena, struct value_buf *out,
			  struct err *e)
{
	const Synod__Definition__Table *t = f->table->table;
	int at = 0;

	for (size_t i = 0; i < t->n_fields; i++) {
		struct value v;
		if (!t->fields[i]->is_key)
			continue;
		const struct types_from as = {f->table, i, arena};
		if (pg_types_read(&as, bytes_at(r, 0, at++), &v, e))
			return wrong_field(f, i, e);
		value_write(out, &v);
	}
	return 0;
}

/* An interval of n integers holds at most n rows. The sum is a numeric, because
 * it may overflow the key's type. */
static void add_dense_bound(const struct fetch *f, bool has_key, uint32_t limit,
			    struct sql *sql)
{
	sql_add(sql, " where ");
	pg_fetch_add_key_columns(f, sql);
	sql_add(sql, " > (select least(%" PRIu32 " + ", limit - 1);
	if (has_key) {
		sql_add(sql, "$1::numeric, %" PRId64 ")::bigint", INT64_MAX);
	} else {
		sql_add(sql, "min(");
		pg_fetch_add_key_columns(f, sql);
		sql_add(sql, ")::numeric, %" PRId64 ")::bigint from ",
			INT64_MAX);
		pg_schema_rows(f->schema, sql);
		sql_add(sql, " as r");
	}
	sql_add(sql, ") order by 1 limit 1");
}

int pg_fetch_bound(const struct fetch *f, struct session *s,
		   const struct fetch_from *from, struct value_buf *out,
		   struct err *e)
{
	struct session_call call = {.sql = ""};
	PGresult *r = NULL;
	struct sql sql = {0};

	int error = key_params(from, &call, e);
	if (error)
		return error;
	sql_add(&sql, "select ");
	pg_fetch_add_key_columns(f, &sql);
	sql_add(&sql, " from ");
	pg_schema_rows(f->schema, &sql);
	sql_add(&sql, " as r");
	if (from->is_dense) {
		add_dense_bound(f, call.n > 0, from->limit, &sql);
	} else {
		add_order(f, call.n, &sql);
		sql_add(&sql, " offset %u limit 1", from->limit - 1);
	}
	call.sql = sql.text;
	error = pg_fetch_run(f, s, &call, &r, e);
	sql_free(&sql);
	if (!error && PQntuples(r) > 0)
		error = take_bound_key(f, r, from->arena, out, e);
	PQclear(r);
	return error;
}

/* The binary form of the common types takes half the time of their text. It
 * includes the OID, so narrower types are widened. Other types have OIDs that
 * differ between servers, and go as text, which is marked by being a varchar.
 */
static void add_hashed_column(const struct fetch *f, size_t field,
			      struct sql *sql)
{
	static const struct {
		uint32_t oid;
		const char *type;
	} binary[] = {
		{16, "bool"},        {17, "bytea"},         {20, "int8"},
		{21, "int8"},        {23, "int8"},          {25, "text"},
		{700, "float4"},     {701, "float8"},       {1042, "bpchar"},
		{1043, "text"},      {1082, "date"},        {1083, "time"},
		{1114, "timestamp"}, {1184, "timestamptz"}, {1700, "numeric"},
		{2950, "uuid"},      {3802, "jsonb"}};
	const struct schema_column *c =
		pg_schema_find(f->schema, f->table->side->columns[field]);

	for (size_t i = 0; c && i < sizeof binary / sizeof *binary; i++)
		if (binary[i].oid == c->oid) {
			sql_add(sql, "t.c%zu::%s", field, binary[i].type);
			return;
		}
	sql_add(sql, "row(t.c%zu)::varchar", field);
}

/* record_send delimits each value, and tells NULL from an empty one; the array
 * is the only way to hash a bytea before version 18. The hash functions of the
 * types themselves would not do: they ignore the sign of a numeric, and fold a
 * bigint into 32 bits. */
static void add_checksum(const struct fetch *f,
			 const struct reader_range *range, int n_keys,
			 struct sql *sql)
{
	const Synod__Definition__Table *t = f->table->table;
	size_t n = 0;

	sql_add(sql, "select ");
	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->is_key)
			sql_add(sql, "(pg_catalog.array_agg(t.c%zu))[%zu], ", i,
				range->max_rows);
	sql_add(sql, "count(*), sum(pg_catalog.hash_array_extended("
		     "array[pg_catalog.record_send(row(");
	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->fields[i]->is_retired) {
			sql_comma(sql, n++);
			add_hashed_column(f, i, sql);
		}
	sql_add(sql, "))], %" PRIu64 ")) from (select true", range->seed >> 1);
	add_fields(f, sql);
	add_behind(f, n_keys, (uint32_t)range->max_rows, sql);
	sql_add(sql, ") as t(is_row");
	for (size_t i = 0; i < t->n_fields; i++)
		sql_add(sql, ", c%zu", i);
	sql_add(sql, ")");
}

int pg_fetch_checksum_start(const struct fetch *f, struct session *s,
			    const struct reader_range *range, struct err *e)
{
	struct session_call call = {.sql = ""};
	struct sql sql = {0};
	struct arena arena;

	arena_init(&arena, 1024);
	int error = key_params(
		&(struct fetch_from){.key = range->after, .arena = &arena},
		&call, e);

	add_checksum(f, range, call.n, &sql);
	call.sql = sql.text;
	if (!error && needs_path(f))
		error = set_path(s, e);
	if (!error)
		error = pg_session_start(s, &call, e);
	sql_free(&sql);
	arena_free(&arena);
	return error;
}

static int take_checksum(const struct fetch *f, const PGresult *r,
			 struct fetch_checksum *sum, struct err *e)
{
	const int n_keys = PQnfields(r) - 2;
	const struct bytes text = bytes_at(r, 0, n_keys + 1);

	sum->n_rows = strtoull(PQgetvalue(r, 0, n_keys), NULL, 10);
	sum->sum = digest64(text.data, text.len);
	if (sum->n_rows < sum->max_rows)
		return 0;
	for (int i = 0; i < n_keys; i++)
		if (PQgetisnull(r, 0, i))
			return err_set(
				e, ERR_INVALID,
				"table %s: cannot compute a checksum because "
				"the key is an array; to compare the table, "
				"set `key` in its definition to other columns",
				f->schema->path);
	return take_bound_key(f, r, sum->arena, sum->last, e);
}

int pg_fetch_checksum_finish(const struct fetch *f, struct session *s,
			     struct fetch_checksum *sum, struct err *e)
{
	PGresult *r = NULL;
	int error = pg_session_finish(s, "could not compute a checksum", &r, e);

	if (!error)
		error = take_checksum(f, r, sum, e);
	PQclear(r);
	return !error && needs_path(f)
		       ? pg_session_run(s, "set search_path = ''", e)
		       : error;
}

int pg_fetch_count(const PGresult *r)
{
	return PQntuples(r) == 0 || PQgetisnull(r, 0, FETCH_IS_ROW)
		       ? 0
		       : PQntuples(r);
}

uint32_t pg_fetch_writer(const PGresult *r, int row)
{
	return (uint32_t)strtoul(PQgetvalue(r, row, FETCH_IS_ROW), NULL, 10);
}

size_t pg_fetch_bytes(const PGresult *r)
{
	size_t bytes = 0;

	for (int i = 0; i < PQntuples(r); i++)
		for (int j = FETCH_FIELDS; j < PQnfields(r); j++)
			bytes += (size_t)PQgetlength(r, i, j);
	return bytes;
}

void pg_fetch_row(const struct fetch *f, const struct fetch_row *from,
		  struct value **values)
{
	const Synod__Definition__Table *t = f->table->table;
	struct value *out =
		arena_alloc(from->arena, (t->n_fields + 1) * sizeof *out);

	for (size_t i = 0; i < t->n_fields; i++) {
		int place = FETCH_FIELDS + (int)i;
		out[i] = (struct value){.state = VALUE_NULL};
		if (PQgetisnull(from->rows, from->row, place))
			continue;
		const struct types_from as = {f->table, i, from->arena};
		pg_types_take(&as, bytes_at(from->rows, from->row, place),
			      &out[i]);
	}
	*values = out;
}

/* -- where the stream has to be -------------------------------------------- */
void pg_fetch_point_free(struct fetch_point *p)
{
	pg_history_snapshot_free(&p->snapshot);
	*p = (struct fetch_point){0};
}

const char *pg_fetch_snapshot(const PGresult *r)
{
	return PQgetvalue(r, 0, FETCH_SNAPSHOT);
}

int pg_fetch_judge(const char *snapshot, struct session *s,
		   const struct history *h, struct fetch_point *out,
		   struct err *e)
{
	struct fetch_point p = {0};
	PGresult *lsn;

	if (!pg_history_snapshot_parse(snapshot, &p.snapshot))
		return err_set(e, ERR_CORRUPT,
			       "the server returned an invalid "
			       "snapshot" ADVICE_RECURS);
	int error = pg_session_query(s,
				     "select pg_current_wal_insert_lsn(), "
				     "pg_current_wal_flush_lsn()",
				     &lsn, e);
	if (error) {
		pg_fetch_point_free(&p);
		return error;
	}
	p.ready_lsn = pg_slot_lsn(PQgetvalue(lsn, 0, 0));
	p.is_unflushed = pg_slot_lsn(PQgetvalue(lsn, 0, 1)) < p.ready_lsn;
	PQclear(lsn);
	pg_fetch_point_free(out);
	*out = p;
	return pg_history_reaches(h, &out->snapshot) ? 1 : 0;
}

uint64_t pg_fetch_estimate(const struct fetch *f, struct session *s)
{
	struct session_call call = {
		"select greatest(reltuples, 0)::bigint from pg_class c join "
		"pg_namespace n on n.oid = c.relnamespace where n.nspname = $1 "
		"and c.relname = $2",
		2,
		{f->schema->schema, f->schema->name}};
	uint64_t n = 0;
	PGresult *r;

	if (f->table->side->n_constants || pg_session_call(s, &call, &r, NULL))
		return 0;
	if (PQntuples(r) > 0)
		n = (uint64_t)strtoull(PQgetvalue(r, 0, 0), NULL, 10);
	PQclear(r);
	return n;
}
