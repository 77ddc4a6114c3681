/* A speculative transaction shows nothing before its commit, leaves nothing
 * after a rollback, and is not begun where a rollback could leave something. */
#include "connectors/interface/connector.h"
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdlib.h>

#include "connectors/postgres/apply.h"

static const char TRIGGER[] =
	"create sequence s; create function f() returns trigger language "
	"plpgsql as 'begin perform nextval(''s''); return new; end'; create "
	"trigger g before insert on t for each row execute function f()";

static const struct connector_apply *target(void)
{
	return &rig_kind.connector->apply;
}

static int speculate(struct change_writer *w)
{
	struct rig_group g;

	change_end(w);
	rig_group(&sink.target, value_buf_view(&w->buf), true, &g);
	g.group.from_index = sink.applied;
	g.group.to_index = sink.applied + 1;
	g.group.mode = SUBMIT_SPECULATE;
	const int rc = target()->submit(sink.apply, &g.group,
					&(struct apply_rejects){0}, &sink.why);

	free(g.rows);
	change_writer_free(w);
	return rc;
}

static int speculate_row(enum change_op op, int64_t id, const char *a)
{
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, op, id, a);
	return speculate(&w);
}

static int commit(void)
{
	const int rc = target()->commit(sink.apply, &sink.why);

	sink.applied += rc == 0;
	return rc;
}

static void roll_back(void)
{
	sink_must(target()->abort(sink.apply, &sink.why));
}

static void write_row(int64_t id, const char *a)
{
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, id, a);
	sink_accept(&w, true);
}

static void test_rows_appear_with_the_commit(void **state)
{
	for (int two_way = 0; two_way < 2; two_way++) {
		sink.may_mark = two_way;
		sink_open(two_way ? "appear_two" : "appear_one",
			  " check (a <> 'bad')");
		rig_run(&sink.target,
			"alter table t add b timestamptz default now()");
		sink_reopen(10);
		assert_int_equal(speculate_row(CHANGE_PUT, 1, "first"),
				 APPLY_PENDING);
		sink_expect_rows("");
		sink_must(commit());
		/* Its own row is not taken for an application's. */
		assert_int_equal(speculate_row(CHANGE_PUT, 1, "second"),
				 APPLY_PENDING);
		sink_must(commit());
		assert_int_equal(speculate_row(CHANGE_DELETE, 1, NULL),
				 APPLY_PENDING);
		roll_back();
		sink_expect_rows("1=second");
		sink_expect_checkpoint("2");
		write_row(2, "ordinary");
		sink_close();
	}
	sink.may_mark = false;
}

static void test_a_row_that_fails_takes_the_others_along(void **state)
{
	static const struct bytes bad[] = {{(const uint8_t *)"bad", 3},
					   {(const uint8_t *)"a\0b", 3}};
	struct change_writer w;

	sink_open("fails", " check (a <> 'bad')");
	for (size_t i = 0; i < 2; i++) {
		sink_begin(&w);
		sink_add(&w, CHANGE_PUT, 1, "good");
		sink_add_text(&w, CHANGE_PUT, 2, bad[i]);
		assert_int_equal(speculate(&w), APPLY_PENDING);
		assert_int_equal(commit(), APPLY_DECLINED);
		sink_expect_rows("");
		sink_expect_checkpoint("0");
	}
	assert_int_equal(speculate_row(CHANGE_PUT, 3, "good"), APPLY_PENDING);
	sink_must(commit());
	sink_expect_rows("3=good");
	sink_close();
}

static void test_a_former_owner_commits_nothing(void **state)
{
	sink_open("fenced", "");
	rig_run(&sink.target, "update synod.checkpoint set epoch = 11");
	assert_int_equal(speculate_row(CHANGE_PUT, 1, "stale"), APPLY_PENDING);
	assert_int_equal(commit(), APPLY_DECLINED);
	sink_expect_rows("");
	sink_close();
}

/* If it waited for the server, it would get the lock timeout. */
static void test_the_replies_are_not_awaited(void **state)
{
	sink_open("unawaited", "");
	write_row(1, "old");
	void *application = rig_kind.dial(&sink.target);

	rig_run_in(&sink.target, application,
		   "begin; select from t for update");
	assert_int_equal(speculate_row(CHANGE_PUT, 1, "new"), APPLY_PENDING);
	rig_run_in(&sink.target, application, "commit");
	rig_kind.hang_up(application);
	sink_must(commit());
	sink_expect_rows("1=new");
	sink_close();
}

static void test_the_server_releases_the_locks_of_a_frozen_node(void **state)
{
	const int64_t until_ms = rig_now_ms() + RIG_WAIT_MS;

	sink_open("frozen", "");
	rig_run(&sink.target, "insert into t values (1, 'old')");
	assert_int_equal(speculate_row(CHANGE_PUT, 1, "new"), APPLY_PENDING);
	while (rig_text(&sink.target, "select xmax <> 0 from t")[0] != 't')
		assert_true(rig_now_ms() < until_ms);
	/* Less than the timeout that the session has otherwise. */
	rig_run(&sink.target,
		"set lock_timeout = 8000; update t set a = a || ', mine'");
	assert_int_equal(commit(), ERR_CLOSED);
	sink_reopen(10);
	assert_int_equal(sink.applied, 0);
	sink_expect_rows("1=old, mine");
	sink_close();
}

/* The commit begins in time, and the session ends after the idle timeout. */
static void test_a_session_that_ends_during_the_commit_is_no_error(void **state)
{
	sink_open("delayed", "");
	rig_run(&sink.target,
		"create function quit(text) returns bool stable language "
		"plpgsql as 'begin perform pg_sleep(0.3); return "
		"pg_terminate_backend(pg_backend_pid()); end'; alter table t "
		"add check (quit(a))");
	assert_int_equal(speculate_row(CHANGE_PUT, 1, "late"), APPLY_PENDING);
	assert_int_equal(commit(), ERR_CLOSED);
	sink_expect_rows("");
	sink_close();
}

static void test_known_side_effects_are_declined(void **state)
{
	sink_open("known", "");
	rig_run(&sink.target, "create table child(id bigint references t on "
			      "delete cascade)");
	sink_reopen(10);
	assert_int_equal(speculate_row(CHANGE_DELETE, 1, NULL), APPLY_DECLINED);
	assert_int_equal(speculate_row(CHANGE_PUT, 1, "parent"), APPLY_PENDING);
	sink_must(commit());
	rig_run(&sink.target, "alter table t add n serial");
	sink_reopen(10);
	assert_int_equal(speculate_row(CHANGE_PUT, 2, "numbered"),
			 APPLY_DECLINED);
	rig_run(&sink.target, "alter table t drop n");
	rig_run(&sink.target, TRIGGER);
	sink_reopen(10);
	assert_int_equal(speculate_row(CHANGE_PUT, 2, "watched"),
			 APPLY_DECLINED);
	sink_close();
}

static void test_later_side_effects_stop_the_rows(void **state)
{
	static const char *const changes[][2] = {
		{"trigger", TRIGGER},
		{"preset", "create sequence s; alter table t add n bigint; "
			   "alter table t alter n set default nextval('s')"},
		{"domain",
		 "create sequence s; create domain d bigint default "
		 "nextval('s'); delete from t; alter table t add n d"},
		{"checked", "create sequence s; alter table t add check "
			    "(nextval('s') > 0) not valid"},
		{"ruled", "create sequence s; create rule r as on delete to t "
			  "do also select nextval('s')"},
		{"cascade", "create sequence s; create table child(id bigint "
			    "references t on delete cascade)"},
	};

	for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
		sink_open(changes[i][0], "");
		assert_int_equal(speculate_row(CHANGE_PUT, 1, "before"),
				 APPLY_PENDING);
		sink_must(commit());
		rig_run(&sink.target, changes[i][1]);
		sink.apply->targets[0].guard_due_us = connector_now_us();
		assert_int_equal(speculate_row(CHANGE_PUT, 2, "after"),
				 APPLY_PENDING);
		roll_back();
		sink_expect("select is_called from s", "f");
		assert_int_equal(speculate_row(CHANGE_PUT, 2, "after"),
				 APPLY_DECLINED);
		sink_reopen(10);
		write_row(2, "ordinary");
		sink_close();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_appear_with_the_commit),
		cmocka_unit_test(test_a_row_that_fails_takes_the_others_along),
		cmocka_unit_test(test_a_former_owner_commits_nothing),
		cmocka_unit_test(test_the_replies_are_not_awaited),
		cmocka_unit_test(
			test_the_server_releases_the_locks_of_a_frozen_node),
		cmocka_unit_test(
			test_a_session_that_ends_during_the_commit_is_no_error),
		cmocka_unit_test(test_known_side_effects_are_declined),
		cmocka_unit_test(test_later_side_effects_stop_the_rows),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
