/* A transaction that is too large for one call: several calls, one transaction
 * of the target. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <string.h>

#include "connectors/postgres/apply.h"

static const char all_rows[] =
	"select count(*) || ',' || coalesce(sum(id), 0) from t";

/* Rows first .. first + n - 1. */
static void add_rows(struct change_writer *w, int64_t first, int n)
{
	char text[32];

	sink_begin(w);
	for (int i = 0; i < n; i++) {
		snprintf(text, sizeof text, "row %d", (int)first + i);
		sink_add(w, CHANGE_PUT, first + i, text);
	}
}

static int write_piece(int64_t first, int n, enum sink_piece piece)
{
	struct apply_rejects rejects;
	struct change_writer w;

	add_rows(&w, first, n);
	int error = sink_write_piece(sink.apply, &w, piece, &rejects);
	if (error == 0)
		assert_int_equal(rejects.n, 0);
	apply_rejects_clear(&rejects);
	return error;
}

/* What cannot be sent is refused without the rows of the calls before being
 * lost in the search. */
static void test_pieces_refuse_a_text_with_a_nul(void **state)
{
	const struct value values[2] = {
		sink_int(5),
		{.state = VALUE_SET,
		 .type = VALUE_TEXT,
		 .bytes = {(const uint8_t *)"a\0b", 3}}};

	sink_open("nul_piece", "");
	for (int n = 2; n < 60; n += 50) {
		struct apply_rejects rejects;
		struct change_writer w;
		sink_must(write_piece(1, 3, SINK_FIRST));
		add_rows(&w, 100, n);
		sink_add_values(&w, 1, CHANGE_PUT, values, 2);
		sink_add(&w, CHANGE_PATCH, 1, "of the first call");
		assert_int_equal(
			sink_write_piece(sink.apply, &w, SINK_LAST, &rejects),
			ERR_DATA);
		assert_int_equal(rejects.n, 1);
		assert_int_equal(rejects.list[0].row, n);
		assert_non_null(strstr(rejects.list[0].text, "NUL"));
		apply_rejects_clear(&rejects);
		sink_expect(all_rows, "0,0");
	}
	sink_close();
}

/* Which row of a constraint that is checked at the end is not known; a row of
 * the last call may mend what the first broke. */
static void test_pieces_leave_deferred_constraints_to_the_end(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("deferred_piece", ", up bigint references t deferrable");
	for (int round = 0; round < 2; round++) {
		const struct value child[3] = {
			sink_int(1), {.state = VALUE_NULL}, sink_int(77)};
		sink_begin(&w);
		sink_add_values(&w, 1, CHANGE_PUT, child, 3);
		sink_must(
			sink_write_piece(sink.apply, &w, SINK_FIRST, &rejects));
		sink_must(write_piece(10, 20, SINK_NEXT));
		if (round == 0) {
			assert_int_equal(write_piece(40, 20, SINK_LAST),
					 ERR_DATA);
			assert_non_null(strstr(sink.why.text, "foreign key"));
			sink_expect(all_rows, "0,0");
			sink_expect_checkpoint("0");
		} else {
			sink_must(write_piece(70, 20, SINK_LAST));
			sink_expect("select count(*) from t", "41");
			sink_expect_checkpoint("1");
		}
	}
	sink_close();
}

/* Settings of the customer that would end a session between two calls. */
static void test_pieces_outlast_the_settings_of_the_role(void **state)
{
	rig_open(&sink.target, "settings");
	rig_run(&sink.target, "create table t(id bigint primary key, a text)");
	postgres_rig_super(
		&sink.target,
		"alter role role_settings set "
		"idle_in_transaction_session_timeout = 100; alter database "
		"settings set statement_timeout = 100; alter role "
		"role_settings set idle_session_timeout = 100");
	rig_plan(&sink.target, 1, "t", false);
	sink_must(sink_open_apply(10, &sink.apply));
	sink_must(write_piece(1, 10, SINK_FIRST));
	/* Three times as long as each of them: by the server's clock. */
	sink_must(pg_server_run(sink.target.server, "postgres",
				"select pg_sleep(0.3)", &sink.why));
	sink_expect("select count(*) from pg_stat_activity where state = "
		    "'idle in transaction' and datname = 'settings'",
		    "1");
	sink_must(write_piece(11, 10, SINK_LAST));
	sink_expect(all_rows, "20,210");
	sink_close();
}

static void test_pieces_are_gone_when_the_connection_breaks(void **state)
{
	sink_open("broken", "");
	sink_must(write_piece(1, 100, SINK_FIRST));
	sink_must(write_piece(101, 100, SINK_NEXT));
	postgres_rig_super(&sink.target,
			   "select pg_terminate_backend(pid) from "
			   "pg_stat_activity where application_name like "
			   "'synod:%' and datname = 'broken'");
	assert_int_equal(write_piece(201, 100, SINK_NEXT), ERR_NETWORK);
	assert_int_equal(write_piece(301, 100, SINK_LAST), ERR_NETWORK);
	sink_expect(all_rows, "0,0");
	sink_reopen(10);
	assert_int_equal(sink.applied, 0);
	sink_must(write_piece(1, 100, SINK_FIRST));
	sink_must(write_piece(101, 100, SINK_LAST));
	sink_expect(all_rows, "200,20100");
	sink_close();
}

/* Nothing is kept of a call once it is over. */
static void test_pieces_need_no_memory_of_those_before(void **state)
{
	enum { PIECES = 40, ROWS = 1000 };
	size_t after_two = 0;

	sink_open("memory", "");
	for (int i = 0; i < PIECES; i++) {
		enum sink_piece piece = i == 0           ? SINK_FIRST
					: i < PIECES - 1 ? SINK_NEXT
							 : SINK_LAST;
		sink_must(write_piece(1 + i * ROWS, ROWS, piece));
		if (i == 2)
			after_two = sink.apply->arena.used_bytes;
		if (i > 2)
			assert_true(sink.apply->arena.used_bytes <=
				    after_two + 4096);
		assert_true(map_count(sink.apply->statements) < 4);
	}
	sink_expect("select count(*) from t", "40000");
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_pieces_refuse_a_text_with_a_nul),
		cmocka_unit_test(
			test_pieces_leave_deferred_constraints_to_the_end),
		cmocka_unit_test(test_pieces_outlast_the_settings_of_the_role),
		cmocka_unit_test(
			test_pieces_are_gone_when_the_connection_breaks),
		cmocka_unit_test(test_pieces_need_no_memory_of_those_before),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
