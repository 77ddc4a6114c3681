/* From one PostgreSQL into another, through capture and apply: every type, and
 * every kind of change. */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <libpq-fe.h>

#include "connectors/postgres/apply.h"

static struct rig source;

/* What the source did, into the target, until it did no more. */
static void carry(bool is_authority)
{
	struct apply_rejects rejects;

	for (int n_quiet = 0; n_quiet < 5;) {
		struct change_writer w;
		struct value_buf position = {0};
		change_writer_init(&w);
		sink_must(connector_postgres.capture.poll(
			source.capture, 3 << 20, 20, &w, &position, &sink.why));
		value_buf_free(&position);
		struct capture_figures f;
		connector_postgres.capture.figures(source.capture, &f);
		n_quiet = w.buf.len || f.n_tables_loading ? 0 : n_quiet + 1;
		if (w.buf.len)
			sink_must(sink_write_bytes(
				sink.apply,
				(struct bytes){w.buf.data, w.buf.len},
				is_authority, &rejects));
		change_writer_free(&w);
	}
}

static void both(const char *sql)
{
	rig_run(&source, sql);
	rig_run(&sink.target, sql);
}

static void assert_same(const char *sql)
{
	char there[4096];

	snprintf(there, sizeof there, "%s", rig_text(&sink.target, sql));
	assert_string_equal(rig_text(&source, sql), there);
}

static void open_pair(const char *name)
{
	char a[32], b[32];

	snprintf(a, sizeof a, "%s_a", name);
	snprintf(b, sizeof b, "%s_b", name);
	rig_open(&source, a);
	rig_open(&sink.target, b);
}

static void plan_both(uint32_t id, const char *table, bool wants_load)
{
	rig_plan(&source, id, table, wants_load);
	rig_plan(&sink.target, id, table, false);
}

static void close_pair(void)
{
	connector_postgres.apply.close(sink.apply);
	sink.apply = NULL;
	rig_close(&source);
	rig_close(&sink.target);
}

static const char all_types[] =
	"create type mood as enum ('sad', 'ok''ay'); "
	"create type pair as (x int, y text); "
	"create domain small as smallint check (value < 100); "
	"create domain many as int[]; "
	"create table t(id uuid primary key, b bool, i2 int2, i4 int4, i8 int8,"
	" n numeric, np numeric(12,3), f4 float4, f8 float8, tx text, vc "
	"varchar(9), ch char(5), by bytea, d date, tm time(3), ts timestamp, "
	"tz timestamptz, iv interval, js json, jb jsonb, en mood, bt bit(5), "
	"vb varbit, ar int[], co pair, ip inet, rg int4range, mo money, pt "
	"point, tv tsvector, xm xml, dm small, tt timetz, mac macaddr, "
	"\"Odd \"\" Name\" text, bx box default '(3,4),(1,2)', ma many "
	"default '{{1,2},{3,4}}', ea mood[] default '{sad,NULL,ok''ay}')";

/* So many that some of the load goes by COPY, and some by sets. */
static const char more_rows[] =
	"create table x as select * from t; update x set tx = left(tx, 999), "
	"by = substr(by, 1, 999); do $$ begin for i in 1..120 loop "
	"update x set id = gen_random_uuid(); insert into t select * from x; "
	"end loop; end $$";

static const char edge_rows[] =
	"insert into t values "
	"('00000000-0000-0000-0000-000000000000', null, null, null, null, null,"
	" null, null, null, null, null, null, null, null, null, null, null, "
	"null, null, null, null, null, null, null, null, null, null, null, "
	"null, null, null, null, null, null, null), "
	"('ffffffff-ffff-4fff-bfff-ffffffffffff', true, -32768, -2147483648, "
	"-9223372036854775808, 'NaN', -999999999.999, '-Infinity', 'NaN', '', "
	"'', '', '', '4713-01-01 BC', '00:00', '4713-01-01 00:00 BC', "
	"'-infinity', '-178000000 years', '{\"a\": 1,  \"a\":1.10}', "
	"'{\"b\":1.10,\"a\":null}', 'sad', '10101', '', '{}', '(1,)', "
	"'::1/128', 'empty', '-92233720368547758.08', '(1e-300,-0)', '', "
	"'<a/>', -5, '00:00+15:59', '08:00:2b:01:02:03', 'q'), "
	"('11111111-1111-4111-8111-111111111111', false, 32767, 2147483647, "
	"9223372036854775807, '12345678901234567890123456789.0123456789000', "
	"999999999.999, 3.4028235e38, 2.2250738585072014e-308, "
	"E'a\\n\\t\\\\''\"\\u00e9\\U0001F600', E'\\u20ac\\u20ac', 'ab', "
	"'\\x00ff5c27', '5874897-12-31', '24:00', '294246-12-31 "
	"23:59:59.999999', '2024-02-29 23:59:59.999999+14', '1 year -2 mons 3 "
	"days -04:05:06.789', '[]', '[1e400]', 'ok''ay', '00000', '1', "
	"'{1,NULL,-3}', '(,\"a,b\")', '10.0.0.0/8', '[1,5)', '$1.00', "
	"'(0.1,0.2)', '''a'':1 b', 'x', 99, '23:59:59.5-03', "
	"'ff:ff:ff:ff:ff:ff', ''), "
	"('22222222-2222-4222-8222-222222222222', true, 0, 0, 0, 'Infinity', "
	"0, '-0', '-0', repeat('long ', 3000), 'x', 'x', "
	"decode(repeat('00ff', 5000), 'hex'), 'infinity', '12:34:56.789', "
	"'infinity', '1901-01-01 00:00:00.000001+00', '0', 'null', '{}', null,"
	" '11111', '', '{{1,2},{3,4}}', null, 'fe80::1', '(,)', '$0.01', null,"
	" null, null, 0, null, null, null)";

static const char digest[] =
	"select md5(string_agg(t::text, '|' order by id)) || count(*) from t";

static void test_apply_carries_every_type_there_and_back(void **state)
{
	open_pair("types");
	/* The customer's settings must not reach our texts. */
	postgres_rig_super(&source,
			   "alter database types_a set datestyle = 'German'; "
			   "alter database types_a set bytea_output = escape; "
			   "alter database types_a set intervalstyle = "
			   "sql_standard; alter database types_a set timezone "
			   "= 'Asia/Tokyo'; alter database types_a set "
			   "extra_float_digits = -3; alter role role_types_b "
			   "set datestyle = 'SQL, DMY'; alter role "
			   "role_types_b set standard_conforming_strings = "
			   "off");
	both(all_types);
	rig_run(&source, edge_rows);
	rig_run(&source, more_rows);
	plan_both(1, "t", true);
	rig_start(&source, 10);
	sink_must(sink_open_apply(10, &sink.apply));
	carry(true);
	const char *fixed = "set datestyle = ISO; set timezone = 'UTC'; set "
			    "bytea_output = hex; set extra_float_digits = 3; "
			    "set intervalstyle = postgres; "
			    "select md5(string_agg(t::text, '|' order by id)) "
			    "|| count(*) from t";
	assert_same(fixed); /* by the load */
	assert_int_equal(sink.apply->n_copied, 232);

	rig_run(&sink.target, "truncate t");
	rig_run(&source, "update t set b = not b");
	carry(true);
	assert_same(fixed); /* by the stream */
	assert_int_equal(sink.apply->n_again, 0);
	close_pair();
}

/* Types whose values a COPY brings in binary. The rows are as many as the first
 * four chunks have, and those at the edges are in the last one: only that is
 * large enough. */
static void test_apply_copies_every_binary_type(void **state)
{
	open_pair("binary");
	both(all_types);
	rig_run(&source, edge_rows);
	both("create table p as select id, b, i2, i4, i8, n, np, f4, f8, tx, "
	     "vc, ch, \"by\", d, tm, ts, tz, iv, js, jb, en from t; alter "
	     "table "
	     "p add primary key (id); drop table t");
	rig_run(&source,
		"insert into p(id, n, f8, tz, d) select overlay(md5(i::text) "
		"placing case when i <= 251 then '01' else '3' end from 1)"
		"::uuid, (1 - i % 2 * 2) * round(i * 7919.987654321 * "
		"10::numeric ^ (i % 50 - 25), i % 31), i / 7.0, '1999-12-31 "
		"23:59:59.9+00'::timestamptz + i * interval '1 ms', "
		"'1999-12-01'::date + i from generate_series(1, 448) i");
	plan_both(1, "p", true);
	rig_start(&source, 10);
	sink_must(sink_open_apply(10, &sink.apply));
	assert_true(sink.apply->targets[0].has_binary);
	carry(true);
	assert_int_equal(sink.apply->n_copied, 200);
	assert_int_equal(sink.apply->n_again, 0);
	assert_same("set timezone = 'UTC'; select md5(string_agg(p::text, '|' "
		    "order by id)) || count(*) from p");
	close_pair();
}

static void test_apply_does_what_the_source_did(void **state)
{
	open_pair("follow");
	both("create table t(id int primary key, a text, n int generated always"
	     " as identity, g int generated always as (id * 2) stored); "
	     "create table k(a int, b text, primary key (a, b)); create table "
	     "w(id int primary key, n int, big text); alter table w alter big "
	     "set storage external");
	plan_both(1, "t", false);
	plan_both(2, "k", false);
	plan_both(3, "w", false);
	both("create table i(id int generated always as identity primary key, "
	     "a text)");
	plan_both(4, "i", false);
	rig_start(&source, 10);
	sink_must(sink_open_apply(10, &sink.apply));
	rig_run(&source, "insert into t(id, a) select i, 'a' || i from "
			 "generate_series(1, 500) i");
	rig_run(&source, "update t set a = null where id % 3 = 0");
	rig_run(&source, "update t set id = id + 1000 where id < 9");
	rig_run(&source, "delete from t where id % 5 = 0");
	rig_run(&source, "insert into k values (1, 'x'), (2, 'y')");
	rig_run(&source, "update k set b = 'z' where a = 1");
	rig_run(&source, "insert into w values (1, 1, repeat('w', 9000))");
	rig_run(&source, "update w set n = 2");
	rig_run(&source, "update w set id = 5");
	rig_run(&source, "insert into i(a) values ('x'), ('y')");
	rig_run(&source, "update i set a = 'z' where id = 2");
	carry(true);
	assert_same(digest);
	assert_same("select string_agg(k::text, ',' order by k) from k");
	assert_same("select w::text from w");
	assert_same("select string_agg(i::text, ',' order by id) from i");
	rig_run(&source, "truncate k");
	carry(true);
	assert_same("select count(*) from k");
	close_pair();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_apply_does_what_the_source_did),
		cmocka_unit_test(test_apply_carries_every_type_there_and_back),
		cmocka_unit_test(test_apply_copies_every_binary_type),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
