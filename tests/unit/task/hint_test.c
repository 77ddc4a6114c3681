/* What a task advises can be typed: it has the names of the task's own. */
#include "node/task/task.h"

#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "base/shell.h"
#include "declare.h"
#include "tests/unit/unit.h"

struct rig {
	struct declare declare;
	struct catalog *catalog;
};

static struct rig rig;

static int setup(void **state)
{
	struct declare *d = &rig.declare;

	declare_init(d);
	declare_connection(d, 1, "paris");
	declare_connection(d, 2, "rome");
	Synod__Definition__Sync *pair = declare_sync(d, 1, "pair", 6, true);
	declare_table(d, pair, 1, "item");
	declare_table(d, pair, 2, "items");
	declare_table(d, declare_sync(d, 2, "other", 6, true), 3, "stock");
	declare_table(d, declare_sync(d, 3, "odd", 6, true), 4, "a; b");
	rig.catalog = catalog_of(&d->d);
	return 0;
}

static int teardown(void **state)
{
	catalog_free(rig.catalog);
	declare_free(&rig.declare);
	return 0;
}

static void check(uint32_t task_id, const char *hint, const char *table,
		  const char *wanted)
{
	char buf[TASK_TEXT_MAX];

	snprintf(buf, sizeof buf, "%s", hint);
	task_hint_name(buf, rig.catalog, task_id, table);
	assert_string_equal(buf, wanted);
}

static void test_hint_names_connection_and_sync(void **state)
{
	uint32_t apply = task_apply_id(1, 2);

	check(1, "synodctl connection test NAME says it", "",
	      "synodctl connection test paris says it");
	check(apply, "connection test NAME or sync resume NAME", "",
	      "connection test rome or sync resume pair");
	check(apply, "nothing to name", "", "nothing to name");
}

static void test_hint_names_the_table_of_the_problem(void **state)
{
	static const char hint[] = "synodctl sync resume NAME --table TABLE";

	check(1, hint, "stock", "synodctl sync resume other --table stock");
	check(1, hint, "items", "synodctl sync resume pair --table items");
	check(task_apply_id(2, 1), hint, "items",
	      "synodctl sync resume other --table stock");
	/* All of them are meant. */
	check(task_apply_id(1, 1), hint, "",
	      "synodctl sync resume pair --table item");
}

static void test_hint_of_each_error_is_a_command(void **state)
{
	char buf[TASK_TEXT_MAX];

	check(1, "sync resume NAME --table TABLE", "a; b",
	      "sync resume odd --table 'a; b'");
	for (int code = ERR__BASE + 1; code < ERR__END; code++) {
		const struct err e = {.code = code};

		if (!task_hint(&e))
			continue;
		(void)snprintf(buf, sizeof buf, "%s", task_hint(&e));
		task_hint_name(buf, rig.catalog, 1, "a; b");
		assert_memory_equal(buf, "synodctl ", 9);
		assert_true(shell_command_len(buf) < strlen(buf));
		assert_true(shell_command_len(buf) > 0);
	}
}

static void test_message_with_a_step_gets_no_hint(void **state)
{
	struct err e;

	for (int code = ERR__BASE + 1; code < ERR__END; code++) {
		err_set(&e, code, "capture has not started" ADVICE_BUG);
		assert_null(task_hint(&e));
		err_set(&e, code, "the topic does not exist; create it");
		err_wrap(&e, "table item");
		assert_null(task_hint(&e));
	}
	err_set(&e, ERR_INVALID, "option path is missing");
	assert_non_null(strstr(task_hint(&e), "config plan"));
	err_set(&e, ERR_NETWORK, "the connection was lost" ADVICE_RETRY);
	assert_non_null(strstr(task_hint(&e), "connection test"));
}

static void test_long_message_keeps_its_step(void **state)
{
	char cause[ERR_TEXT_MAX + 100] = "", out[32];
	struct err e;

	memset(cause, 'x', sizeof cause - 1);
	err_set(&e, ERR_INVALID, "%s; create it", cause);
	assert_int_equal(strlen(e.text), ERR_TEXT_MAX - 1);
	err_wrap(&e, "table item");
	advice_copy(out, sizeof out, e.text);
	assert_string_equal(out, "table item: xxxxx...; create it");
	/* The cut does not split a character. */
	advice_copy(out, sizeof out,
		    "sixteen bytes, a\xc3\xa4 and much more; create it");
	assert_string_equal(out, "sixteen bytes, a...; create it");
	advice_copy(out, sizeof out, cause);
	assert_int_equal(strspn(out, "x"), sizeof out - 1);
	advice_copy(out, sizeof out, "short; create it");
	assert_string_equal(out, "short; create it");

	/* The longest step is shortened, and keeps its conditions. */
	char report[TASK_TEXT_MAX];

	advice_copy(report, sizeof report,
		    "log entry 88214 has an invalid length" ADVICE_REBUILD);
	assert_non_null(strstr(report, "length; if the other nodes are"));
	assert_non_null(strstr(report, "see docs/operations/recovery.md"));
	err_set(&e, ERR_CORRUPT, "%.150s" ADVICE_REBUILD, cause);
	advice_copy(report, sizeof report, e.text);
	assert_non_null(strstr(report, "x...; if the other nodes are"));
	assert_non_null(strstr(report, "see docs/operations/recovery.md"));
}

static void test_hint_that_is_full_is_cut(void **state)
{
	char buf[TASK_TEXT_MAX];

	memset(buf, 'x', sizeof buf);
	memcpy(buf, "--table TABLE", 13);
	buf[TASK_TEXT_MAX - 1] = 0;
	task_hint_name(buf, rig.catalog, 1, "items");
	assert_memory_equal(buf, "--table itemsxxx", 16);
	assert_true(strlen(buf) < TASK_TEXT_MAX);
}

static void test_a_command_is_kept_whole_or_left_out(void **state)
{
	static const char text[] =
		"table t: this cause is so long that it has to be shortened; "
		"add a key, or run: BEGIN; ALTER TABLE t ADD n int; COMMIT;";
	char out[sizeof text];

	for (size_t cap = 1; cap <= sizeof text; cap++) {
		advice_copy(out, cap, text);
		if (cap > 95 || strchr(out, ';'))
			assert_string_equal(strchr(out, ';'),
					    strchr(text, ';'));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_command_is_kept_whole_or_left_out),
		cmocka_unit_test(test_hint_names_connection_and_sync),
		cmocka_unit_test(test_hint_names_the_table_of_the_problem),
		cmocka_unit_test(test_hint_of_each_error_is_a_command),
		cmocka_unit_test(test_message_with_a_step_gets_no_hint),
		cmocka_unit_test(test_long_message_keeps_its_step),
		cmocka_unit_test(test_hint_that_is_full_is_cut),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
