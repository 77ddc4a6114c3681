/* Our decoder of pgoutput against test_decoding, the plugin that PostgreSQL
 * ships to look at its log: two slots over one workload of every type, and the
 * same lines from both. Tables with each replica identity, changes of keys,
 * values that are stored apart, ALTER in between, savepoints that are rolled
 * back.
 *
 * SYNOD_SEED=N repeats a workload. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <libpq-fe.h>

#include "base/rng.h"
#include "bench/pg_server.h"
#include "connectors/postgres/pgoutput_decode.h"
#include "proto/value.h"

enum { TXNS = 250, STATEMENTS_MAX = 12, RELATIONS_MAX = 32, LATE_TXN = 125 };

static struct pg_server *server;
static PGconn *db;
static struct rng rng;

/* -- the workload ---------------------------------------------------------- */
/* A column of each type, and its value made of the number n. */
static const struct column {
	const char *type, *value;
} columns[] = {
	{"smallint", "n % 32768"},
	{"integer", "n % 2147483648"},
	{"bigint", "n"},
	{"oid", "abs(n % 4294967296)::oid"},
	{"real", "n::real / 7"},
	{"double precision",
	 "case n % 9 when 0 then 'NaN' when 1 then '-Infinity' else "
	 "n::float8 / 7 end"},
	{"numeric", "case n % 9 when 0 then 'NaN' else n / 7.0 end"},
	{"numeric(30,10)", "n / 1000.0"},
	{"boolean", "n % 2 = 0"},
	{"text", "chr(1 + abs(n % 55000)::int) || E'\\\\ \\n''\"' || n"},
	{"varchar(40)", "case n % 5 when 0 then '' else 'it''s ' || n end"},
	{"character(12)", "left(n::text, 12)"},
	{"\"char\"", "'x'"},
	{"bytea", "int8send(n)"},
	{"date", "date '2000-01-01' + (n % 1000000)::int"},
	{"time", "time '00:00' + n % 86400 * interval '1.000001 s'"},
	{"timetz", "timetz '12:34:56.5+05:30' + n % 86400 * interval '1 s'"},
	{"timestamp",
	 "case n % 9 when 0 then 'infinity' else timestamp '2000-01-01' + "
	 "n % 50000000000 * interval '1.000001 s' end"},
	{"timestamptz", "timestamptz '2000-01-01 00:00+03' + n % 50000000000 * "
			"interval '1.000001 s'"},
	{"interval", "make_interval(months => (n % 1000)::int, days => "
		     "(n % 77)::int, secs => n % 100000 / 7.0)"},
	{"uuid", "md5(n::text)::uuid"},
	{"json", "json_build_object('n', n, 'it''s', E'\\\\\"')"},
	{"jsonb", "jsonb_build_object('n', n, 'it''s', E'\\\\\"')"},
	{"xml", "xmlelement(name a, n)"},
	{"inet", "inet '10.0.0.0' + abs(n % 16777216)"},
	{"cidr", "cidr '10.1.0.0/16'"},
	{"macaddr", "left(md5(n::text), 12)::macaddr"},
	{"macaddr8", "left(md5(n::text), 16)::macaddr8"},
	{"money", "(n % 1000000)::money"},
	{"bit(9)", "n::bit(64)::bit(9)"},
	{"bit varying(64)", "n::bit(64)"},
	{"point", "point(n % 100, n % 7)"},
	{"line", "line '{1,2,3}'"},
	{"lseg", "lseg(point(0, 0), point(n % 9, 1))"},
	{"box", "box(point(0, 0), point(n % 9, 1))"},
	{"path", "path '((0,0),(1,1.5))'"},
	{"polygon", "polygon '((0,0),(1,1),(2,0))'"},
	{"circle", "circle(point(1, 2), abs(n % 9))"},
	{"int4range", "int4range((n % 100)::int, 200)"},
	{"int8multirange", "int8multirange(int8range(n % 100, 200), "
			   "int8range(300, 400))"},
	{"tsvector", "to_tsvector('simple', 'b it''s a ' || n)"},
	{"tsquery", "to_tsquery('simple', 'a & b')"},
	{"pg_lsn", "pg_lsn '0/0' + abs(n % 1000000000000)"},
	{"int[]", "array[n % 100, null, 3]"},
	{"text[]", "array['a b', '\"', null, '', n::text]"},
	{"mood", "(enum_range(null::mood))[1 + abs(n % 3)]"},
	{"posint", "abs(n % 1000)"},
	/* Does not fit into its page: stored apart. */
	{"text", "repeat(md5(n::text), 70 + abs(n % 200)::int)"},
};
enum { N_COLUMNS = sizeof columns / sizeof columns[0] };

static const char *const tables[] = {"by_key", "by_index", "whole",
				     "\"Odd One\""};
enum { N_TABLES = sizeof tables / sizeof tables[0] };

static PGresult *ask(const char *sql)
{
	PGresult *r = PQexec(db, sql);
	ExecStatusType status = PQresultStatus(r);

	if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK)
		fail_msg("%s: %s", sql, PQerrorMessage(db));
	return r;
}

__attribute__((format(printf, 1, 2))) static void run(const char *fmt, ...)
{
	char sql[1024];
	va_list args;

	va_start(args, fmt);
	int n = vsnprintf(sql, sizeof sql, fmt, args);
	va_end(args);
	assert_in_range(n, 1, sizeof sql - 1);
	PQclear(ask(sql));
}

static void put(struct value_buf *buf, const char *text)
{
	value_buf_put(buf, text, strlen(text));
}

static void create_table(const char *table)
{
	struct value_buf sql = {0};
	char line[128];

	put(&sql, "create table ");
	put(&sql, table);
	put(&sql, " (id bigint primary key, \"the Key\" text not null unique, "
		  "gone int default 5");
	for (int i = 0; i < N_COLUMNS; i++) {
		snprintf(line, sizeof line, ", c%d %s", i, columns[i].type);
		put(&sql, line);
	}
	snprintf(line, sizeof line,
		 "); alter table %s alter c%d set storage "
		 "external",
		 table, N_COLUMNS - 1);
	put(&sql, line);
	value_buf_put(&sql, "", 1);
	PQclear(ask((const char *)sql.data));
	value_buf_free(&sql);
}

/* Small numbers are as likely as large ones. */
static long long draw_number(void)
{
	return (long long)((int64_t)rng_u64(&rng) >> rng_below(&rng, 63));
}

/* NULL in some places; which, the number says. */
static void insert_row(const char *table, int id)
{
	struct value_buf sql = {0};
	char text[256];

	snprintf(text, sizeof text, "insert into %s (id, \"the Key\"", table);
	put(&sql, text);
	for (int i = 0; i < N_COLUMNS; i++) {
		snprintf(text, sizeof text, ", c%d", i);
		put(&sql, text);
	}
	snprintf(text, sizeof text, ") select %d, 'key %d'", id, id);
	put(&sql, text);
	for (int i = 0; i < N_COLUMNS; i++) {
		put(&sql, rng_chance(&rng, 0.2) ? ", null -- " : ", ");
		put(&sql, columns[i].value);
		put(&sql, "\n");
	}
	snprintf(text, sizeof text, " from (select %lld::bigint) v (n)",
		 draw_number());
	put(&sql, text);
	value_buf_put(&sql, "", 1);
	PQclear(ask((const char *)sql.data));
	value_buf_free(&sql);
}

static void write_one(int *id)
{
	const char *table = tables[rng_below(&rng, N_TABLES)];
	unsigned dice = (unsigned)rng_below(&rng, 100);
	int c = (int)rng_below(&rng, N_COLUMNS);
	int some = (int)rng_below(&rng, 11);

	if (dice < 40)
		insert_row(table, ++*id);
	else if (dice < 70)
		run("update %s set c%d = %s from (select %lld::bigint) v (n) "
		    "where id %% 11 = %d",
		    table, c, columns[c].value, draw_number(), some);
	else if (dice < 78)
		run("update %s set id = id + 1000000 where id %% 11 = %d "
		    "and id < 1000000",
		    table, some);
	else if (dice < 84)
		run("update %s set \"the Key\" = \"the Key\" || '''' "
		    "where id %% 11 = %d",
		    table, some);
	else if (dice < 98)
		run("delete from %s where id %% 11 = %d and id %% 3 = 0", table,
		    some);
	else
		run("truncate %s, by_index%s%s", table,
		    some & 1 ? " restart identity" : "",
		    some & 2 ? " cascade" : "");
}

static void write_txn(int *id)
{
	run("begin");
	for (uint64_t n = rng_below(&rng, STATEMENTS_MAX) + 1; n > 0; n--) {
		bool is_undone = rng_chance(&rng, 0.1);
		if (is_undone)
			run("savepoint s");
		write_one(id);
		if (is_undone)
			run("rollback to s");
	}
	run(rng_chance(&rng, 0.05) ? "rollback" : "commit");
}

/* Columns go, come and become others while the log is written. */
static void alter_tables(void)
{
	for (int i = 0; i < N_TABLES; i++)
		run("alter table %s drop gone, add late text default 'new', "
		    "alter c0 type bigint",
		    tables[i]);
}

static void write_all(void)
{
	int id = 0;

	run("create type mood as enum ('sad', 'it''s ok', 'glad')");
	run("create domain posint as int check (value >= 0)");
	for (int i = 0; i < N_TABLES; i++)
		create_table(tables[i]);
	run("alter table by_index replica identity using index "
	    "\"by_index_the Key_key\"");
	run("alter table whole replica identity full");
	run("create publication everything for all tables");
	run("select pg_create_logical_replication_slot('ours', 'pgoutput')");
	run("select pg_create_logical_replication_slot('theirs', "
	    "'test_decoding')");
	for (int i = 0; i < TXNS; i++) {
		if (i == LATE_TXN)
			alter_tables();
		write_txn(&id);
	}
}

/* -- as test_decoding prints it -------------------------------------------- */
enum type_oid {
	OID_BOOL = 16,
	OID_INT8 = 20,
	OID_INT2 = 21,
	OID_INT4 = 23,
	OID_OID = 26,
	OID_FLOAT4 = 700,
	OID_FLOAT8 = 701,
	OID_BIT = 1560,
	OID_VARBIT = 1562,
	OID_NUMERIC = 1700,
};

struct relation {
	uint32_t id;
	char *name;
	char **labels; /* name[type] of each column */
	uint32_t *types;
	uint16_t n;
};
static struct relation relations[RELATIONS_MAX];

/* Names as SQL writes them: the server knows how. */
static char *ask_text(const char *sql, const char *a, const char *b)
{
	const char *const values[] = {a, b};
	PGresult *r = PQexecParams(db, sql, 2, NULL, values, NULL, NULL, 0);

	if (PQresultStatus(r) != PGRES_TUPLES_OK)
		fail_msg("%s: %s", sql, PQerrorMessage(db));
	char *text = mem_strdup(PQgetvalue(r, 0, 0));
	PQclear(r);
	return text;
}

static void relation_clear(struct relation *r)
{
	for (uint16_t i = 0; i < r->n; i++)
		free(r->labels[i]);
	free(r->labels);
	free(r->types);
	free(r->name);
	*r = (struct relation){0};
}

static struct relation *relation_of(uint32_t id)
{
	for (int i = 0; i < RELATIONS_MAX; i++)
		if (relations[i].id == id)
			return &relations[i];
	fail_msg("no relation %u", id);
	abort(); /* fail() does not return, but does not say so */
}

/* Told anew whenever it changed. */
static void take_relation(const struct pgoutput_message *m)
{
	struct pgoutput_column c;
	struct bytes at = m->columns;
	struct relation *r = relations;

	while (r->id != 0 && r->id != m->relation)
		assert_true(++r < relations + RELATIONS_MAX);
	relation_clear(r);
	r->id = m->relation;
	r->name = ask_text("select format('%I.%I', $1::text, $2::text)",
			   m->schema, m->name);
	r->labels = mem_zero(m->n_columns, sizeof *r->labels);
	r->types = mem_zero(m->n_columns, sizeof *r->types);
	for (; pgoutput_next_column(&at, &c); r->n++) {
		char oid[16];
		assert_true(r->n < m->n_columns);
		snprintf(oid, sizeof oid, "%u", c.type_oid);
		r->types[r->n] = c.type_oid;
		r->labels[r->n] = ask_text("select format('%I[%s]', $1::text, "
					   "format_type($2::oid, null))",
					   c.name, oid);
	}
	assert_int_equal(r->n, m->n_columns);
}

static void print_quoted(struct value_buf *out, struct bytes text)
{
	value_buf_put(out, "'", 1);
	for (size_t i = 0; i < text.len; i++) {
		if (text.data[i] == '\'')
			value_buf_put(out, "'", 1);
		value_buf_put(out, text.data + i, 1);
	}
	value_buf_put(out, "'", 1);
}

static void print_text(struct value_buf *out, uint32_t type, struct bytes text)
{
	switch (type) {
	case OID_INT2:
	case OID_INT4:
	case OID_INT8:
	case OID_OID:
	case OID_FLOAT4:
	case OID_FLOAT8:
	case OID_NUMERIC:
		value_buf_put(out, text.data, text.len);
		return;
	case OID_BOOL:
		put(out, text.data[0] == 't' ? "true" : "false");
		return;
	case OID_BIT:
	case OID_VARBIT:
		put(out, "B");
		print_quoted(out, text);
		return;
	default:
		print_quoted(out, text);
	}
}

/* Of an old row nothing is told of what is NULL. */
static void print_row(struct value_buf *out, const struct relation *r,
		      const struct pgoutput_tuple *row, bool is_old)
{
	struct pgoutput_value v;
	struct bytes at = row->data;
	uint16_t i = 0;

	for (; pgoutput_next_value(&at, &v); i++) {
		assert_true(i < r->n);
		if (v.kind == PGOUTPUT_NULL && is_old)
			continue;
		put(out, " ");
		put(out, r->labels[i]);
		put(out, ":");
		if (v.kind == PGOUTPUT_NULL)
			put(out, "null");
		else if (v.kind == PGOUTPUT_UNCHANGED)
			put(out, "unchanged-toast-datum");
		else
			print_text(out, r->types[i], v.text);
	}
	assert_int_equal(i, r->n);
}

static void print_change(struct value_buf *out,
			 const struct pgoutput_message *m)
{
	const struct relation *r = relation_of(m->relation);

	put(out, "table ");
	put(out, r->name);
	put(out, m->kind == PGOUTPUT_INSERT   ? ": INSERT:"
		 : m->kind == PGOUTPUT_UPDATE ? ": UPDATE:"
					      : ": DELETE:");
	if (m->old_row.n) {
		put(out, m->kind == PGOUTPUT_UPDATE ? " old-key:" : "");
		print_row(out, r, &m->old_row, true);
		put(out, m->kind == PGOUTPUT_UPDATE ? " new-tuple:" : "");
	}
	if (m->kind != PGOUTPUT_DELETE)
		print_row(out, r, &m->new_row, false);
}

/* What it was told to do besides stands in no field of ours: we do not need
 * it. */
static void print_truncate(struct value_buf *out,
			   const struct pgoutput_message *m)
{
	struct bytes at = m->relations;
	const char *before = "table ";
	uint32_t id;

	for (; pgoutput_next_relation(&at, &id); before = ", ") {
		put(out, before);
		put(out, relation_of(id)->name);
	}
	put(out, ": TRUNCATE:");
}

/* False: a message that the other plugin has not. */
static bool print_one(struct value_buf *out, struct bytes message)
{
	static uint32_t xid;
	struct pgoutput_message m;
	char line[96];

	assert_int_equal(pgoutput_decode(message, &m), 0);
	switch (m.kind) {
	case PGOUTPUT_RELATION:
		take_relation(&m);
		return false;
	case PGOUTPUT_TYPE:
		return false;
	case PGOUTPUT_BEGIN:
		xid = m.xid;
		snprintf(line, sizeof line, "BEGIN %u", xid);
		put(out, line);
		return true;
	case PGOUTPUT_COMMIT:
		snprintf(line, sizeof line, "COMMIT %u at %X/%X, %lld us", xid,
			 (unsigned)(m.end_lsn >> 32), (unsigned)m.end_lsn,
			 (long long)m.commit_us);
		put(out, line);
		return true;
	case PGOUTPUT_TRUNCATE:
		print_truncate(out, &m);
		return true;
	default:
		print_change(out, &m);
		return true;
	}
}

/* -- both ------------------------------------------------------------------ */
/* With the end of a commit and its time to the microsecond. */
static PGresult *theirs(void)
{
	return ask(
		"select case when data like 'COMMIT%' then "
		"split_part(data, ' (at ', 1) || ' at ' || lsn || ', ' || "
		"(extract(epoch from rtrim(split_part(data, ' (at ', 2), "
		"')')::timestamptz) * 1000000)::bigint || ' us' else "
		"regexp_replace(data, '^(table .*: TRUNCATE:).*$', '\\1') end "
		"from pg_logical_slot_peek_changes('theirs', null, null, "
		"'include-timestamp', 'on', 'skip-empty-xacts', 'on')");
}

static PGresult *ours(void)
{
	return PQexecParams(db,
			    "select data from pg_logical_slot_peek_binary_"
			    "changes('ours', null, null, 'proto_version', '1', "
			    "'publication_names', 'everything')",
			    0, NULL, NULL, NULL, NULL, 1);
}

static void compare(int line, const char *a, const char *b)
{
	size_t at = 0;

	while (a[at] && a[at] == b[at])
		at++;
	if (a[at] || b[at])
		fail_msg("line %d, byte %zu: ours %.200s\ntheirs %.200s", line,
			 at, a + at, b + at);
}

/* All that the workload is about has happened. */
static void check_coverage(const PGresult *lines)
{
	static const char *const wanted[] = {
		"INSERT",
		"UPDATE: id",
		"UPDATE: old-key:",
		"DELETE: id",
		"TRUNCATE",
		"unchanged-toast-datum",
		"late[text]:'new'",
		"gone[integer]",
		"public.\"Odd One\": UPDATE",
	};

	for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) {
		int k = 0;
		while (k < PQntuples(lines) &&
		       !strstr(PQgetvalue(lines, k, 0), wanted[i]))
			k++;
		if (k == PQntuples(lines))
			fail_msg("no line has %s", wanted[i]);
	}
}

static void test_pgoutput_says_what_test_decoding_says(void **state)
{
	struct value_buf line = {0};
	int n = 0;

	write_all();
	PGresult *b = theirs(), *a = ours();
	if (PQresultStatus(a) != PGRES_TUPLES_OK)
		fail_msg("%s", PQerrorMessage(db));
	for (int i = 0; i < PQntuples(a); i++) {
		struct bytes message = {(const uint8_t *)PQgetvalue(a, i, 0),
					(size_t)PQgetlength(a, i, 0)};
		line.len = 0;
		if (!print_one(&line, message))
			continue;
		value_buf_put(&line, "", 1);
		assert_true(n < PQntuples(b));
		compare(n, (const char *)line.data, PQgetvalue(b, n, 0));
		n++;
	}
	assert_int_equal(n, PQntuples(b));
	print_message("%d lines\n", n);
	check_coverage(b);
	PQclear(a);
	PQclear(b);
	value_buf_free(&line);
}

static int begin(void **state)
{
	const char *text = getenv("SYNOD_SEED");
	uint64_t seed = text ? strtoull(text, NULL, 10) : 0;
	struct err e = {0};

	if (!text) {
		rng_entropy(&seed, sizeof seed);
		seed = seed % 1000000 + 1;
	}
	print_message("SYNOD_SEED=%llu\n", (unsigned long long)seed);
	rng_init(&rng, seed);
	if (pg_server_open(&server, NULL, &e))
		fail_msg("%s", e.text);
	db = PQconnectdb(pg_server_conninfo(server, "postgres"));
	assert_int_equal(PQstatus(db), CONNECTION_OK);
	return 0;
}

static int end(void **state)
{
	for (int i = 0; i < RELATIONS_MAX; i++)
		relation_clear(&relations[i]);
	PQfinish(db);
	pg_server_close(server);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_pgoutput_says_what_test_decoding_says),
	};

	return cmocka_run_group_tests_name("sync.postgres_differential", tests,
					   begin, end);
}
