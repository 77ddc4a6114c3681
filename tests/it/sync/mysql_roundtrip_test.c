/* Every type of column, from one database into another and back: what was
 * applied is what the source has, byte for byte as the server shows it; a
 * second reading finds every row equal; and a row is found again by a key of
 * any type.
 */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/mysql/flavour.h"
#include "tests/unit/applicable.h"

static struct rig source, target;
static struct apply_handle *apply;
static uint64_t applied;
static struct err why;

static void must(int error)
{
	if (error)
		fail_msg("%s: %s", err_name(error), why.text);
}

/* The same table on both sides, and an apply task. */
static void open_pair(const char *name, const char *create)
{
	char text[32];

	snprintf(text, sizeof text, "%s_from", name);
	rig_open(&source, text);
	snprintf(text, sizeof text, "%s_into", name);
	rig_open(&target, text);
	rig_run(&source, create);
	rig_run(&target, create);
	rig_plan(&source, 1, "t", true);
	rig_plan(&target, 1, "t", false);
	const struct apply_setup setup = {.target = target.target,
					  .tables = target.tables,
					  .n_tables = 1,
					  .task_id = 65,
					  .epoch = 1};
	must(connector_mariadb.apply.open(&setup, &apply, &applied, &why));
}

static void close_pair(void)
{
	connector_mariadb.apply.close(apply);
	rig_close(&source);
	rig_close(&target);
}

static int write_changes(struct bytes changes, bool is_authority,
			 struct apply_rejects *rejects)
{
	struct rig_group g;

	rig_group(&target, changes, is_authority, &g);
	g.group.from_index = applied;
	g.group.to_index = applied + 1;
	int error =
		connector_mariadb.apply.submit(apply, &g.group, rejects, &why);
	if (!error)
		applied++;
	free(g.rows);
	return error;
}

/* Poll until n changes came, and apply each batch; loads a second time as what
 * must be there already. */
static void carry(unsigned n)
{
	struct apply_rejects rejects;
	struct change_writer w;

	change_writer_init(&w);
	for (int i = 0; n; i++) {
		struct value_buf position = {0};
		assert_true(i < 500);
		must(connector_mariadb.capture.poll(source.capture, 1 << 20, 20,
						    &w, &position, &why));
		if (position.len) {
			value_buf_free(&source.position);
			source.position = position;
		}
		const struct bytes changes = {w.buf.data, w.buf.len};
		if (w.n_changes) {
			must(write_changes(changes, true, &rejects));
			must(write_changes(changes, false, &rejects));
			assert_true(n >= w.n_changes);
			n -= w.n_changes;
		}
		change_writer_clear(&w);
	}
	change_writer_free(&w);
}

/* As the server shows it, whatever it is. */
static void digest(struct rig *r, const char *columns, char *buf)
{
	char sql[2048];

	snprintf(sql, sizeof sql,
		 "set session group_concat_max_len = 1 << 28; select "
		 "sha2(group_concat(concat_ws('|', %s) order by id), 256) "
		 "from t",
		 columns);
	snprintf(buf, MY_SERVER_TEXT_MAX, "%s", rig_text(r, sql));
}

static void assert_same(const char *columns)
{
	char from[MY_SERVER_TEXT_MAX], into[MY_SERVER_TEXT_MAX];

	digest(&source, columns, from);
	digest(&target, columns, into);
	assert_int_equal(strlen(from), 64);
	assert_string_equal(from, into);
}

static void test_roundtrip_numbers(void **state)
{
	open_pair("numbers",
		  "create table t(id bigint unsigned primary key, a tinyint, b "
		  "smallint unsigned, c int, d bigint, e bigint unsigned, f "
		  "float, g double, h decimal(20,6), i decimal(65,0), j year, "
		  "k bit(13), l bool, m mediumint, n bit(64))");
	rig_run(&source,
		"set sql_mode = 'NO_UNSIGNED_SUBTRACTION'; "
		"insert into t select seq, rand(seq) * 255 - 128, "
		"rand(seq + 1) * 65535, rand(seq + 2) * 4e9 - 2e9, "
		"(rand(seq + 3) - 0.5) * 1.8e19, rand(seq + 4) * 1.8e19, "
		"(rand(seq + 5) - 0.5) * pow(10, seq % 70 - 35), "
		"(rand(seq + 6) - 0.5) * pow(10, seq % 600 - 300), "
		"(rand(seq + 7) - 0.5) * 1e13, concat(seq, "
		"repeat('9', seq % 60)), 1901 + seq % 255, seq * 7 % 8192, "
		"seq % 2, seq, rand(seq + 8) * 1.8e19 from seq_1_to_1000");
	rig_run(&source,
		"insert into t(id) values (0), (18446744073709551615); insert "
		"into t values (5000, -128, 65535, -2147483648, "
		"-9223372036854775808, 18446744073709551615, -3.4028234e38, "
		"2.2250738585072014e-308, '-99999999999999.999999', "
		"concat('-', repeat('9', 65)), 1901, b'0', 1, -8388608, b'0'), "
		"(5001, 127, 0, 2147483647, 9223372036854775807, 0, 1.1754944e-"
		"38, -0e0, 0.000001, 0, 2155, b'1111111111111', 0, 8388607, "
		"b'1')");
	rig_start(&source, 1);
	carry(1004);
	assert_same("id, coalesce(a,'-'), coalesce(b,'-'), coalesce(c,'-'), "
		    "coalesce(d,'-'), coalesce(e,'-'), coalesce(f + 0e0,'-'), "
		    "coalesce(g + 0e0,'-'), coalesce(h,'-'), coalesce(i,'-'), "
		    "coalesce(j,'-'), coalesce(k + 0,'-'), coalesce(l,'-'), "
		    "coalesce(m,'-'), coalesce(n + 0,'-')");
	close_pair();
}

static void test_roundtrip_times(void **state)
{
	open_pair("times",
		  "create table t(id int primary key, a date, b datetime, c "
		  "datetime(6), d timestamp null, e timestamp(6) null, f time, "
		  "g time(6), h datetime(3), i time(2))");
	rig_run(&source,
		"set time_zone = '+05:30', sql_mode = "
		"'NO_UNSIGNED_SUBTRACTION'; insert into t select seq, "
		"adddate('0001-01-01', seq * 3650), adddate('1000-01-01 "
		"00:00:00', interval seq * 123456789 second), "
		"adddate('1969-12-31 23:59:59.999999', interval seq * "
		"7777777.123456 second), adddate('1971-01-01 00:00:00', "
		"interval seq * 2000000 second), adddate('1970-01-02 "
		"00:00:01.000001', interval seq * 2100000.654321 second), "
		"sec_to_time((seq - 500) * 6000), sec_to_time((seq - 500) * "
		"6000.123457), adddate('2020-02-28 23:59:59.123', interval "
		"seq day), sec_to_time((seq - 500) * 0.01) from "
		"seq_1_to_1000; insert into t(id) values (0); insert into t "
		"values (2000, '9999-12-31', '9999-12-31 23:59:59', "
		"'9999-12-31 23:59:59.999999', '2038-01-19 08:44:07', "
		"'2038-01-19 08:44:07.999999', '-838:59:59', "
		"'838:59:58.999999', '0001-01-01', '-00:00:00.01')");
	rig_start(&source, 1);
	carry(1002);
	assert_same("id, coalesce(a,'-'), coalesce(b,'-'), coalesce(c,'-'), "
		    "coalesce(d,'-'), coalesce(e,'-'), coalesce(f,'-'), "
		    "coalesce(g,'-'), coalesce(h,'-'), coalesce(i,'-')");
	close_pair();
}

static void test_roundtrip_texts_and_bytes(void **state)
{
	open_pair(
		"texts",
		"create table t(id int primary key, a varchar(40) character "
		"set latin1, b text character set utf8mb4, c longblob, d "
		"binary(4), e varbinary(300), f char(9) character set utf8mb4, "
		"g json, h enum('a', 'b c', 'd''e', ''), i set('x', 'y', 'z'), "
		"j uuid, k inet4, l inet6, m point, n geometry, o varchar(50) "
		"character set ucs2, p mediumtext compressed)");
	rig_run(&source,
		"insert into t select seq, concat('caf', char(233 using "
		"latin1), '\\\\', seq, '''\"\\n\\0\\Z%_'), "
		"concat(char(0x1f600 + seq % 60 using utf32), seq, "
		"repeat('\\\\', seq % 9), '\\t'), unhex(repeat(sha2(seq, 256), "
		"seq % 50)), unhex(left(sha2(seq, 256), seq % 5 * 2)), "
		"unhex(sha2(seq, 512)), concat('f', seq), "
		"json_object('k', seq, 'v', concat('\\\"', seq, char(233 using "
		"latin1))), elt(1 + seq % 4, 'a', 'b c', 'd''e', ''), seq % 8, "
		"uuid(), inet_ntoa(seq * 16777619 % 4294967296), "
		"inet6_ntoa(unhex(left(sha2(seq, 256), 32))), point(seq, -seq "
		"/ 3), "
		"ST_GeomFromText(concat('LINESTRING(0 0, ', seq, ' 1)'), "
		"if(seq % 2, 0, 3857)), "
		"concat('u', seq), repeat(concat('long', seq), seq) from "
		"seq_1_to_500; insert into t(id) values (0)");
	/* Each byte that there is, alone and among others. */
	rig_run(&source, "insert into t(id, c, e) select 1000 + seq, "
			 "unhex(lpad(hex(seq), 2, '0')), concat(unhex('c3'), "
			 "unhex(lpad(hex(seq), 2, '0')), unhex('5c27')) from "
			 "seq_0_to_255");
	rig_start(&source, 1);
	carry(757);
	assert_same("id, coalesce(hex(a),'-'), coalesce(hex(b),'-'), "
		    "coalesce(hex(c),'-'), coalesce(hex(d),'-'), "
		    "coalesce(hex(e),'-'), coalesce(hex(f),'-'), "
		    "coalesce(hex(g),'-'), coalesce(hex(h),'-'), "
		    "coalesce(hex(i),'-'), coalesce(j,'-'), coalesce(k,'-'), "
		    "coalesce(l,'-'), coalesce(hex(m),'-'), "
		    "coalesce(hex(n),'-'), coalesce(hex(o),'-'), "
		    "coalesce(hex(p),'-')");
	close_pair();
}

/* MySQL reads many numbers of a JSON text as their neighbours. */
static void test_roundtrip_json(void **state)
{
	open_pair("jsons", "create table t(id int primary key, g json)");
	rig_run(&source,
		"insert into t select seq, json_array(rand(seq), "
		"-rand(seq + 1) * 180, (rand(seq + 2) - 0.5) * pow(10, "
		"cast(seq % 600 as signed) - 300), seq, concat('\\\"1.', "
		"seq)) from "
		"seq_1_to_1000");
	rig_start(&source, 1);
	carry(1000);
	assert_same("id, hex(g)");
	close_pair();
}

static bool is_as_new_as(unsigned mariadb, unsigned mysql)
{
	char text[MY_SERVER_TEXT_MAX];

	must(my_server_text(mysql_rig_server(NULL), NULL, "select version()",
			    text, &why));
	struct my_flavour f = my_flavour_of(text);
	return f.version >= (f.is_mariadb ? mariadb : mysql);
}

/* The first row by the load, the second one by the stream. */
static void carry_two(const char *first, const char *second)
{
	rig_run(&source, first);
	rig_start(&source, 1);
	carry(1);
	rig_run(&source, second);
	carry(1);
}

static void test_roundtrip_vectors(void **state)
{
	if (!is_as_new_as(110700, 90000))
		not_applicable("the server is too old");
	open_pair("vectors", "create table t(id int primary key, v vector(2))");

	carry_two("insert into t values (1, x'0000803f000020c1')",
		  "insert into t values (2, x'5c27803f00000000')");

	assert_same("id, hex(v)");
	close_pair();
}

static void test_roundtrip_moments_behind_2038(void **state)
{
	if (!is_as_new_as(110500, UINT32_MAX))
		not_applicable("the server is too old");
	open_pair("late", "create table t(id int primary key, a timestamp(6))");

	carry_two("insert into t values (1, '2040-01-01 00:00:00.5')",
		  "insert into t values (2, from_unixtime(4294967295))");

	assert_same("id, a");
	close_pair();
}

/* Rows are changed and deleted by keys of each type. */
static void test_roundtrip_keys(void **state)
{
	static const struct {
		const char *type, *first, *second;
	} keys[] = {
		{"tinyint(1)", "0", "1"},
		{"bigint", "-9223372036854775808", "9007199254740993"},
		{"bigint unsigned", "18446744073709551615",
		 "18446744073709551614"},
		{"decimal(30,10)", "12345678901234567890.1234567891",
		 "12345678901234567890.1234567892"},
		{"double", "0.1", "1e300"},
		{"float", "0.1", "3.4e38"},
		{"varchar(20) character set utf8mb4 collate utf8mb4_nopad_bin",
		 "'a'", "'A'"},
		{"varchar(20) character set latin1 collate latin1_nopad_bin",
		 "'\u00e9'", "'e'"},
		{"varbinary(20)", "x'00ff5c27'", "x'00ff5c'"},
		{"binary(3)", "x'01'", "x'0100ff'"},
		{"date", "'2024-02-29'", "'0001-01-01'"},
		{"time(6)", "'-838:59:58.000001'", "'838:59:59'"},
		{"datetime(6)", "'2024-02-29 01:02:03.000004'",
		 "'2024-02-29 01:02:03'"},
		{"timestamp(6) default '1971-01-01'",
		 "'2024-02-29 01:02:03.000004'", "'2024-02-29 01:02:03'"},
		{"uuid", "'123e4567-e89b-12d3-a456-426655440000'",
		 "'123e4567-e89b-12d3-a456-426655440001'"},
		{"inet6", "'::1'", "'::2'"},
		{"enum('a','b')", "'a'", "'b'"},
		{"bit(9)", "b'100000001'", "b'1'"},
		{"year", "2024", "1901"},
	};
	char sql[512];

	for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
		char name[32];
		snprintf(name, sizeof name, "keys%zu", i);
		snprintf(sql, sizeof sql,
			 "create table t(k %s, id int, a int, primary key (k, "
			 "id))",
			 keys[i].type);
		if (i % 2)
			snprintf(sql, sizeof sql,
				 "create table t(k %s primary key, id int, a "
				 "int)",
				 keys[i].type);
		open_pair(name, sql);
		snprintf(sql, sizeof sql,
			 "insert into t values (%s, 1, 1), (%s, 2, 2)",
			 keys[i].first, keys[i].second);
		rig_run(&source, sql);
		rig_start(&source, 1);
		carry(2);
		snprintf(sql, sizeof sql,
			 "update t set a = 9 where id = 1; delete from t where "
			 "id = 2");
		rig_run(&source, sql);
		carry(2);
		assert_string_equal(rig_text(&target,
					     "select concat(count(*), ' ', "
					     "sum(a)) from t"),
				    "1 9");
		assert_same("coalesce(hex(k), ''), id, a");
		close_pair();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_roundtrip_numbers),
		cmocka_unit_test(test_roundtrip_times),
		cmocka_unit_test(test_roundtrip_texts_and_bytes),
		cmocka_unit_test(test_roundtrip_json),
		cmocka_unit_test(test_roundtrip_vectors),
		cmocka_unit_test(test_roundtrip_moments_behind_2038),
		cmocka_unit_test(test_roundtrip_keys),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
