/* The initial load of the MariaDB connector: exact under writers, resumable,
 * and the reader's type of every value. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <mysql.h>

#include "base/clock.h"

static struct rig rig;

/* -- a reader --------------------------------------------------------------
 */
struct seen {
	char text[512];
	size_t n;
};

static void see(void *ctx, const struct reader_row *row)
{
	struct seen *s = ctx;
	size_t len = strlen(s->text);
	char a[64], b[64];

	s->n++;
	snprintf(s->text + len, sizeof s->text - len, "%s,%s%s ",
		 value_print(&row->values[0], a, sizeof a),
		 value_print(&row->values[1], b, sizeof b),
		 row->is_in ? "" : "!");
}

static void test_reader_gives_the_table_in_order(void **state)
{
	struct reader_handle *r = NULL;
	struct seen seen = {{0}, 0};
	const struct reader_sink sink = {.ctx = &seen, .row = see};
	struct value_buf key = {0};
	struct err e;
	int n;

	rig_open(&rig, "reader");
	rig_run(&rig, "create table t(a varchar(5), b int, primary key "
		      "(a, b)); insert into t select concat('k', seq % "
		      "3), seq from seq_1_to_200");
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	if (connector_mariadb.read.open(&rig.target, t, &r, &e))
		fail_msg("%s", e.text);
	assert_true(connector_mariadb.read.estimate(r) > 100);
	size_t rounds = 0;
	do {
		n = connector_mariadb.read.next(r, 30, &sink, &e);
		assert_true(n >= 0 && rounds++ < 20);
	} while (n == 1);
	assert_int_equal(seen.n, 200);
	assert_true(strncmp(seen.text, "\"k0\",3 \"k0\",6 ", 14) == 0);

	const struct value values[] = {
		{.state = VALUE_SET,
		 .type = VALUE_TEXT,
		 .bytes = {(const uint8_t *)"k1", 2}},
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = 4}};
	change_key(&key, values, 2);
	const struct bytes keys[] = {{key.data, key.len}};
	seen = (struct seen){{0}, 0};
	assert_int_equal(connector_mariadb.read.find(r, keys, 1, &sink, &e), 0);
	assert_string_equal(seen.text, "\"k1\",4 ");
	connector_mariadb.read.close(r);
	value_buf_free(&key);
	rig_close(&rig);
}

/* The rest of an answer that nobody waited for is not that of the next call. */
static void test_reader_ends_with_a_call_that_was_interrupted(void **state)
{
	struct reader_handle *r = NULL;
	struct seen seen = {{0}, 0};
	const struct reader_sink sink = {.ctx = &seen, .row = see};
	struct err e;

	rig_open(&rig, "interrupt");
	rig_run(&rig, "create table t(a int primary key, b varchar(9), "
		      "c int); insert into t values (1, 'x', 2)");
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	if (connector_mariadb.read.open(&rig.target, t, &r, &e))
		fail_msg("%s", e.text);

	connector_mariadb.read.interrupt(r);
	assert_int_equal(connector_mariadb.read.estimate(r), 0);
	assert_int_equal(connector_mariadb.read.next(r, 30, &sink, &e),
			 ERR_NETWORK);
	assert_int_equal(seen.n, 0);
	connector_mariadb.read.close(r);
	rig_close(&rig);
}

static int tear_down(void **state)
{
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_reader_gives_the_table_in_order),
		cmocka_unit_test(
			test_reader_ends_with_a_call_that_was_interrupted),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, tear_down);
}
