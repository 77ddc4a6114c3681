/* Every type of column: what the binlog tells of a row is what SELECT tells of
 * it, value for value, byte for byte. */
#include "tests/it/connector/mysql_rig.h"

#include <stdlib.h>
#include <string.h>

#include "base/map.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/unit/applicable.h"

static struct rig rig;

/* Key -> values, of all rows that came as op. */
static void collect(struct map *rows, enum change_op op, size_t n)
{
	struct change_writer w;
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	struct err e;

	change_writer_init(&w);
	for (int i = 0; map_count(rows) < n; i++) {
		struct value_buf position = {0};
		assert_true(i < 500);
		if (connector_mariadb.capture.poll(rig.capture, 1 << 20, 20, &w,
						   &position, &e))
			fail_msg("%s", e.text);
		value_buf_free(&position);
		change_reader_init(&reader,
				   (struct bytes){w.buf.data, w.buf.len});
		while (change_next_txn(&reader, &txn) == 1)
			while (change_next(&reader, &c) == 1)
				if (c.op == op)
					map_put(rows, c.key, c.values);
		assert_int_equal(
			change_check((struct bytes){w.buf.data, w.buf.len}), 0);
		change_writer_clear(&w);
	}
	change_writer_free(&w);
}

static void explain(struct bytes key, struct bytes a, struct bytes b)
{
	struct value_reader ra = value_reader(a), rb = value_reader(b);
	char ta[200], tb[200];
	struct value va, vb;

	for (int i = 0; value_read(&ra, &va) && value_read(&rb, &vb); i++) {
		if (va.state == vb.state &&
		    (va.state != VALUE_SET || value_equal(&va, &vb)))
			continue;
		print_error(
			"row %02x field %d: binlog %s, select %s\n",
			key.data[key.len - 1], i,
			va.state == VALUE_SET ? value_print(&va, ta, sizeof ta)
					      : "none",
			vb.state == VALUE_SET ? value_print(&vb, tb, sizeof tb)
					      : "none");
	}
}

static unsigned differing(const struct map *a, const struct map *b)
{
	struct bytes at = {0}, key, value, other;
	unsigned n = 0;

	for (bool after = false; map_seek(a, at, after, &key, &value);
	     after = true) {
		at = key;
		if (map_get(b, key, &other) && bytes_compare(value, other) == 0)
			continue;
		n++;
		if (map_get(b, key, &other))
			explain(key, value, other);
	}
	return n;
}

/* Both ways of a table whose rows `inserts` makes; how many rows there are. */
static void compare_ways(const char *database, const char *create,
			 const char *const *inserts, size_t n_rows)
{
	struct map *told = map_new(), *read = map_new();

	rig_open(&rig, database);
	rig_run(&rig, create);
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	for (size_t i = 0; inserts[i]; i++)
		rig_run(&rig, inserts[i]);
	collect(told, CHANGE_PUT, n_rows);
	rig_stop(&rig);
	value_buf_free(&rig.position);
	rig.position = (struct value_buf){0};
	t->wants_load = true;
	rig_start(&rig, 11);
	collect(read, CHANGE_READ, n_rows);
	assert_int_equal(differing(told, read), 0);
	assert_int_equal(map_count(told), map_count(read));
	map_free(told);
	map_free(read);
	rig_close(&rig);
}

static void test_values_numbers(void **state)
{
	static const char *const inserts[] = {
		"insert into t(id) values (0)",
		"insert into t values (1, -128, 0, -32768, 0, -8388608, 0, "
		"-2147483648, 0, -9223372036854775808, 0, -1.5, -2.25e-300, "
		"'-99999.99999', -1, 0, 0, 0, b'0', b'0', 0)",
		"insert into t values (18446744073709551615, 127, 255, 32767, "
		"65535, 8388607, 16777215, 2147483647, 4294967295, "
		"9223372036854775807, 18446744073709551615, 3.4e38, 1.7e308, "
		"'99999.99999', 12345678901234567890123456789012345, "
		"0.123456789012345678901234567890, 1, 2155, b'1111111', "
		"b'1111111111111111111111111111111111111111111111111111111111"
		"111111', 1)",
		"insert into t values (9, 1, 128, 1, 32768, 1, 8388608, 1, "
		"2147483648, 1, 9223372036854775808, 0.1, 0.1, '-0.00001', "
		"'-12345678901234567890123456789012345', "
		"'-0.000000000000000000000000000001', 0, 1901, b'1000000', "
		"b'1', 0)",
		NULL};

	compare_ways(
		"numbers",
		"create table t(id bigint unsigned primary key, a tinyint, "
		"b tinyint unsigned, c smallint, d smallint unsigned, e "
		"mediumint, f mediumint unsigned, g int, h int unsigned, "
		"i bigint, j bigint unsigned, k float, l double, m "
		"decimal(10,5), n decimal(35,0), o decimal(30,30), p "
		"boolean, q year, r bit(7), s bit(64), u bool)",
		inserts, 4);
}

static void test_values_times(void **state)
{
	static const char *const inserts[] = {
		"insert into t(id) values (0)",
		"insert into t values (1, '0001-01-01', '0001-01-01 00:00:00', "
		"'0001-01-01 00:00:00.000001', '1970-01-01 00:00:01', "
		"'1970-01-01 00:00:01.000001', '-838:59:59', "
		"'-838:59:58.999999', '-00:00:00.01', '-00:00:00.0001', "
		"'-00:00:01.5', '2020-02-29 23:59:59.99', '1999-12-31 "
		"23:59:59.1')",
		"insert into t values (2, '9999-12-31', '9999-12-31 23:59:59', "
		"'9999-12-31 23:59:59.999999', '2038-01-19 03:14:07', "
		"'2038-01-19 03:14:07.999999', '838:59:59', "
		"'838:59:58.999999', '00:00:00.99', '12:34:56.7891', "
		"'00:00:00', '2020-02-29 23:59:59.9', '2001-01-01 "
		"00:00:00.12345')",
		NULL};

	compare_ways("times",
		     "create table t(id int primary key, a date, b datetime, c "
		     "datetime(6), d timestamp null, e timestamp(6) null, f "
		     "time, g time(6), h time(2), i time(4), j time(1), k "
		     "datetime(2), l datetime(5))",
		     inserts, 3);
}

static void test_values_texts(void **state)
{
	static const char *const inserts[] = {
		"insert into t(id) values (0)",
		"insert into t values (1, '', '', '', '', '', '', '', '', '', "
		"'', '', '', '{}', 'a', '')",
		"insert into t values (2, 'blank  ', 'caf\u00e9 \u20ac', "
		"'\u0436\u0451', '\u4e2d\u6587', '\U0001f600', "
		"'\U0001f601', 'x\u00df', repeat('\u00e4', 300), "
		"repeat('ab\u00fc', 5000), '\u0159\u010d', '\u039b\u03cc', "
		"'\u3042\u30a2', '{\"a\": [1, 2.50, \"\u00e9\"]}', 'b\u00e9', "
		"'a,b\u00e9')",
		NULL};

	compare_ways("texts",
		     "create table t(id int primary key, a char(10), b "
		     "varchar(20) character set latin1, c varchar(20) "
		     "character set cp1251, d varchar(20) character set ucs2, "
		     "e text character set utf16, f char(4) character set "
		     "utf8mb4, g tinytext character set latin2, h varchar(300) "
		     "character set utf8mb3, i mediumtext compressed, j text "
		     "character set cp1250, k varchar(9) character set greek, "
		     "l varchar(9) character set ujis, m json, n enum('a', "
		     "'b\u00e9') character set latin1, o set('a', 'b\u00e9', "
		     "'c') character set latin1) character set utf8mb4",
		     inserts, 3);
}

static void test_values_bytes(void **state)
{
	static const char *const inserts[] = {
		"insert into t(id) values (0)",
		"insert into t values (1, x'00', x'00', x'00', x'00', "
		"'00000000-0000-0000-0000-000000000000', '0.0.0.0', '::', "
		"repeat('a', 200), repeat(x'00ff', 200), point(1, 2), "
		"linestring(point(0,0), point(1,-1)), x'')",
		"insert into t values (2, x'0102030400', x'0100', x'ff00', "
		"x'80ff00', '123e4567-e89b-12d3-a456-426655440000', "
		"'255.255.255.0', '2001:db8::ff00:42:8300', '', x'', "
		"ST_GeomFromText('POINT(1.5 -2)', 4326), NULL, "
		"repeat('long ', 60000))",
		"insert into t values (3, x'00000000000000000000', '', '', '', "
		"'ffffffff-ffff-ffff-ffff-ffffffffff00', '10.0.0.0', "
		"'::ffff:192.168.0.0', 'short', x'01', NULL, NULL, NULL)",
		"insert into t values (4, x'ff', x'ff', x'ff', x'ff', "
		"'00112233-4455-1677-8899-aabbccddee00', '0.0.0.1', "
		"'1::8:0:0:0', 'z', x'02', NULL, NULL, NULL), (5, 'a', 'b', "
		"'c', 'd', '00112233-4455-6677-8899-aabbccddee00', "
		"'127.0.0.1', '::1.2.3.4', 'z', x'03', NULL, NULL, NULL)",
		NULL};

	compare_ways("bytes",
		     "create table t(id int primary key, a binary(10), b "
		     "varbinary(10), c blob, d tinyblob, e uuid, f inet4, g "
		     "inet6, h varchar(500) compressed, i blob compressed, j "
		     "point, k geometry, l longblob)",
		     inserts, 6);
}

/* MySQL's binary form, with what only its functions put there. */
static void test_values_json(void **state)
{
	static const char *const inserts[] = {
		"insert into t(id) values (0)",
		"insert into t values (1, 'null'), (2, 'true'), (3, '[]'), "
		"(4, '{}'), (5, '\"\"'), (6, '0'), (7, '-1'), (8, '65536'), "
		"(9, "
		"'[-32768, 32767, 65535, -32769, -2147483648, 4294967295, "
		"-2147483649, 9223372036854775807, 18446744073709551615]'), "
		"(10, '[1.0, -0.0, 0.1, 1e300, -1.5e-20, 1e14, 1e15, 1e16, "
		"123456789012345678e3, 1.7976931348623157e308, 5e-324]'), (11, "
		"'{\"b\": 1, \"a\": {\"\": [null, false, {\"x\": \"\\\\u00e9 "
		"\\\\\"q\\\\\" "
		"\\\\\\\\ \\\\n\"}]}, \"longer key\": -7}')",
		"insert into t select seq + 100, json_array(char(seq), "
		"concat('a', char(seq), 'b')) from seq_1_to_127",
		"insert into t values (12, json_object('d', cast(1.50 as "
		"decimal(10,2)), 'n', cast(-0.01 as decimal(65,30)), 't', "
		"cast('2020-01-02 03:04:05.678' as datetime(3)), 'c', "
		"cast('-12:34:56' as time), 'h', cast('838:00:00.5' as "
		"time(1)), 'y', cast('1999-12-31' as date), 's', "
		"timestamp('0001-01-01 00:00:00')))",
		"insert into t select 300 + seq, json_array(left(repeat(x'00ff"
		"10', 70), seq), b'101') from seq_0_to_130",
		"insert into t select 13, json_arrayagg(seq) from "
		"seq_1_to_30000",
		"insert into t select 14, json_objectagg(concat('k', seq), "
		"json_array(seq * 100000, repeat('x', seq % 300))) from "
		"seq_1_to_3000",
		"insert into t select 1000 + seq div 100, json_arrayagg((rand("
		"seq) - 0.5) * pow(10, seq % 600 - 300)) from seq_0_to_9999 "
		"group by 1000 + seq div 100",
		"insert into t select 2000 + seq div 100, json_arrayagg("
		"round(rand(seq) * pow(10, seq % 20), seq % 5) + 0e0) from "
		"seq_0_to_9999 group by 2000 + seq div 100",
		"insert into t values (15, concat(repeat('[', 100), "
		"repeat(']', 100)))",
		NULL};

	if (!my_server_is_mysql())
		not_applicable("the server is not MySQL");
	compare_ways("jsons", "create table t(id int primary key, a json)",
		     inserts, 1 + 11 + 127 + 1 + 131 + 2 + 200 + 1);
}

/* What has no value of ours costs its row alone, whichever way it comes. */
static void test_values_tells_what_is_no_value(void **state)
{
	rig_open(&rig, "zero");
	rig_run(&rig, "create table t(id int primary key, d date)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "set sql_mode = ''; insert into t values (1, "
		      "'0000-00-00'), (2, '2024-01-01')");
	rig_wait(&rig, 1);
	assert_non_null(strstr(rig.lines, "unread"));
	assert_non_null(strstr(rig.lines, "put"));
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_values_numbers),
		cmocka_unit_test(test_values_times),
		cmocka_unit_test(test_values_texts),
		cmocka_unit_test(test_values_bytes),
		cmocka_unit_test(test_values_json),
		cmocka_unit_test(test_values_tells_what_is_no_value),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
