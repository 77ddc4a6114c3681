/* A target copies several spans at the same time, commits them in log order,
 * and gets by with the sessions that the servers allow. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/postgres/apply.h"
#include "connectors/postgres/span_plan.h"
#include "connectors/postgres/span_worker.h"

enum { WAIT_US = 60 * 1000 * 1000, SPANS_MAX = 16 };

/* Span i is log entry i + 1. */
static struct load {
	struct rig source;
	struct logged_span {
		uint32_t table_id;
		struct value_buf span, position;
	} spans[SPANS_MAX];
	size_t n;
	uint64_t n_copied;
} load;

/* 3,500 rows are about 1 MB. The key is an expression of i. */
static void fill_table(const char *table, const char *key, unsigned n_rows)
{
	char sql[256];

	(void)snprintf(sql, sizeof sql,
		       "insert into %s select %s, repeat(md5(i::text), 7) from "
		       "generate_series(1::bigint, %u) i",
		       table, key, n_rows);
	rig_run(&load.source, sql);
}

static void open_load_with(const char *name, const char *create,
			   const char *key, unsigned n_rows)
{
	char sink_name[32];

	load = (struct load){0};
	rig_open(&load.source, name);
	rig_run(&load.source, create);
	fill_table("t", key, n_rows);
	rig_plan(&load.source, 1, "t", true)->may_span = true;
	(void)snprintf(sink_name, sizeof sink_name, "%s_to", name);
	rig_open_with(&sink.target, sink_name, create)->is_two_way = false;
	sink_must(sink_open_apply(10, &sink.apply));
}

static void open_load(const char *name, const char *key, unsigned n_rows)
{
	open_load_with(name, "create table t(id bigint primary key, a text)",
		       key, n_rows);
}

static void close_load(void)
{
	sink_close();
	rig_close(&load.source);
	for (size_t i = 0; i < SPANS_MAX; i++) {
		value_buf_free(&load.spans[i].span);
		value_buf_free(&load.spans[i].position);
	}
}

static void poll_source(void)
{
	struct logged_span *s = &load.spans[load.n];
	struct change_writer w;
	struct change c;
	struct value v;

	assert_true(load.n < SPANS_MAX);
	change_writer_init(&w);
	s->position.len = 0;
	sink_must(connector_postgres.capture.poll(load.source.capture,
						  RIG_BATCH, 20, &w,
						  &s->position, &sink.why));
	if (change_is_span(value_buf_view(&w.buf), &c)) {
		assert_int_equal(change_values(&c, &v), 0);
		value_buf_set(&s->span, v.bytes);
		s->table_id = c.table_id;
		load.n++;
	}
	change_writer_free(&w);
}

/* No target has written any of them. */
static void await_spans(size_t n)
{
	const int64_t end_us = thread_now_us() + WAIT_US;

	rig_start(&load.source, 11);
	while (load.n < n) {
		assert_true(thread_now_us() < end_us);
		poll_source();
	}
}

static bool find_span(void *ctx, uint64_t after, struct apply_span *out)
{
	if (after >= load.n)
		return false;
	const struct logged_span *s = &load.spans[after];

	*out = (struct apply_span){
		.table = &sink.target.tables[s->table_id - 1],
		.source = load.source.target,
		.source_side = load.source.tables[s->table_id - 1].side,
		.span = value_buf_view(&s->span),
		.from_index = after,
		.to_index = after + 1,
		.next = find_span};
	return true;
}

static int write_span(struct apply_handle *h)
{
	struct apply_span s;
	uint64_t n = 0;

	assert_true(find_span(NULL, sink.applied, &s));
	const int rc =
		connector_postgres.apply.spans.copy(h, &s, &n, &sink.why);

	sink.applied += rc == 0;
	load.n_copied += n;
	return rc;
}

static void check_equal(const char *table)
{
	char sql[128], there[128];

	(void)snprintf(sql, sizeof sql,
		       "select count(*) || ' ' || sum(hashtext(r::text)) from "
		       "%s r",
		       table);
	(void)snprintf(there, sizeof there, "%s", rig_text(&load.source, sql));
	sink_expect(sql, there);
}

static void write_rest(void)
{
	while (sink.applied < load.n)
		sink_must(write_span(sink.apply));
	check_equal("t");
}

static const char writers_sql[] =
	"select count(*) > 0 from pg_stat_activity where datname = "
	"current_database() and backend_xid is not null";

static void await_writers(const char *answer)
{
	const int64_t end_us = thread_now_us() + WAIT_US;

	while (strcmp(rig_text(&sink.target, writers_sql), answer) != 0)
		assert_true(thread_now_us() < end_us);
}

static void test_next_span_is_in_progress_but_not_visible(void **state)
{
	open_load("ahead", "i", 70000);
	await_spans(4);
	sink_must(write_span(sink.apply));
	await_writers("t");
	sink_expect_checkpoint("1");
	sink_expect("select count(*) = max(id) and max(id) < 25000 from t",
		    "t");
	connector_postgres.apply.spans.end(sink.apply);
	await_writers("f");
	write_rest();
	assert_int_equal(load.n_copied, 70000);
	close_load();
}

static void test_former_owner_cannot_commit_its_spans(void **state)
{
	struct apply_handle *former = NULL;

	open_load("fenced", "i", 70000);
	await_spans(4);
	sink_must(write_span(sink.apply));
	await_writers("t");
	former = sink.apply;
	sink_must(sink_open_apply(11, &sink.apply));
	assert_int_equal(sink.applied, 1);
	assert_int_equal(write_span(former), ERR_FENCED);
	sink_close_apply(former);
	write_rest();
	assert_int_equal(load.n_copied, 70000);
	close_load();
}

/* The second span has the value before the first one comes to it. */
static void test_spans_do_not_wait_for_each_other(void **state)
{
	open_load("clash", "i", 70000);
	rig_run(&sink.target,
		"create unique index on t ((1)) where id in (16000, 20000)");
	await_spans(4);
	sink_must(write_span(sink.apply));
	assert_int_equal(write_span(sink.apply), 1);
	sink_expect_checkpoint("1");
	close_load();
}

static void limit_sessions(struct rig *r, int n)
{
	char sql[128];

	(void)snprintf(sql, sizeof sql, "alter role %s connection limit %d",
		       r->user, n);
	postgres_rig_super(r, sql);
}

static void test_target_without_a_spare_session(void **state)
{
	open_load("full_target", "i", 35000);
	await_spans(2);
	limit_sessions(&sink.target, 1);
	while (sink.applied < load.n)
		sink_must(write_span(sink.apply));
	limit_sessions(&sink.target, -1);
	check_equal("t");
	close_load();
}

static void test_source_with_one_spare_session(void **state)
{
	open_load("full_source", "i", 70000);
	await_spans(4);
	limit_sessions(&load.source,
		       (int)strtol(rig_text(&load.source,
					    "select count(*) + 1 from "
					    "pg_stat_activity where usename = "
					    "current_user"),
				   NULL, 10));
	write_rest();
	close_load();
}

static void test_captured_target_copies_one_span_at_a_time(void **state)
{
	open_load("cascade", "i", 35000);
	postgres_rig_super(&sink.target,
			   "create publication p for table synod.checkpoint");
	await_spans(2);
	sink_must(write_span(sink.apply));
	sink_expect("select count(*) from pg_stat_activity where datname = "
		    "current_database() and application_name like 'synod:%'",
		    "1");
	write_rest();
	close_load();
}

static void load_keys(const char *name, const char *key)
{
	open_load(name, key, 35000);
	await_spans(2);
	write_rest();
	assert_int_equal(load.n_copied, 35000);
	close_load();
}

static void test_keys_at_the_ends_of_their_type(void **state)
{
	load_keys("highest", "9223372036854775807 - (i - 1)");
	load_keys("lowest", "-9223372036854775807 - 1 + (i - 1)");
	load_keys("sparse", "(i - 17500) * 500000000000000");
}

/* As text, all keys with a capital letter would come first. */
static void test_citext_keys_are_divided_in_their_own_order(void **state)
{
	open_load_with("folded",
		       "create extension citext; create table t(id citext "
		       "collate \"C\" primary key, a text)",
		       "(array['k', 'K'])[i % 2 + 1] || lpad(i::text, 6, '0')",
		       35000);
	await_spans(2);
	sink_must(write_span(sink.apply));
	sink_expect("select count(*) = max(substr(id, 2)::int) and count(*) < "
		    "35000 from t",
		    "t");
	write_rest();
	assert_int_equal(load.n_copied, 35000);
	close_load();
}

static void test_new_trigger_stops_the_workers(void **state)
{
	open_load("triggered", "i", 35000);
	await_spans(2);
	rig_run(&sink.target,
		"create function f() returns trigger language plpgsql as "
		"'begin return new; end'; create trigger f before insert on t "
		"for each row execute function f()");
	assert_int_equal(write_span(sink.apply), ERR_CLOSED);
	sink_reopen(10);
	assert_int_equal(write_span(sink.apply), 1);
	sink_expect("select count(*) from t", "0");
	close_load();
}

static void test_locked_table_is_left_out_of_the_total_size(void **state)
{
	uint32_t oids[2];

	sink_open("sizes", "");
	rig_run(&sink.target,
		"create table u(a text); insert into u values ('u')");
	oids[0] = sink.apply->targets[0].schema.oid;
	oids[1] = (uint32_t)strtoul(
		rig_text(&sink.target, "select 'u'::regclass::oid"), NULL, 10);
	const uint64_t bytes = strtoull(
		rig_text(&sink.target, "select pg_table_size('u')"), NULL, 10);
	void *application = rig_kind.dial(&sink.target);

	assert_true(pg_span_plan_total(&sink.apply->session, oids, 2, 0) >
		    bytes);
	rig_run_in(&sink.target, application, "begin; lock table t");
	assert_int_equal(pg_span_plan_total(&sink.apply->session, oids, 2, 0),
			 bytes);
	rig_kind.hang_up(application);
	sink_close();
}

/* The child's span is in the log, but its rows need the parents' commit. */
static void test_child_table_follows_its_parent(void **state)
{
	static const char child[] =
		"create table u(id bigint primary key references t, a text)";

	open_load("family", "i", 35000);
	rig_run(&load.source, child);
	rig_run(&sink.target, child);
	fill_table("u", "35001 - i", 100);
	rig_plan(&load.source, 2, "u", true)->may_span = true;
	rig_plan(&sink.target, 2, "u", false);
	sink_reopen(11);
	await_spans(3);
	assert_int_equal(load.spans[2].table_id, 2);
	write_rest();
	check_equal("u");
	/* After a failure, the span would be written without a worker. */
	sink_expect("select count(*) > 1 from pg_stat_activity where datname = "
		    "current_database() and application_name like 'synod:%'",
		    "t");
	sink_must(connector_postgres.capture.arrived(
		load.source.capture, value_buf_view(&load.spans[2].position),
		&sink.why));
	poll_source();
	for (uint32_t id = 1; id <= 2; id++)
		assert_true(connector_postgres.capture.has_loaded(
			value_buf_view(&load.spans[3].position), id));
	close_load();
}

static void await_load_sessions(const char *condition, const char *count)
{
	const int64_t end_us = thread_now_us() + WAIT_US;
	const struct timespec nap = {.tv_nsec = 50000000};
	char sql[256];

	(void)snprintf(sql, sizeof sql,
		       "select count(*) from pg_stat_activity where datname = "
		       "current_database() and query ~ '^(copy|table) ' and %s",
		       condition);
	while (strcmp(rig_text(&load.source, sql), count) != 0) {
		assert_true(thread_now_us() < end_us);
		nanosleep(&nap, NULL);
	}
}

/* Chunks of a load, lookups and comparisons read in this way. */
static void test_source_ends_a_query_that_nobody_reads(void **state)
{
	struct span_worker w = {0};
	struct apply_span s;

	open_load("unread", "i", 70000);
	await_spans(1);
	assert_true(find_span(NULL, 0, &s));
	sink_must(pg_span_worker_assign(&w, &s, &sink.apply->targets[0],
					&sink.why));
	sink_must(pg_span_worker_connect(&w, NULL, &sink.why));
	assert_true(PQsendQuery(w.from.conn, "table public.t"));
	await_load_sessions("wait_event = 'ClientWrite'", "1");
	await_load_sessions("true", "0");
	rig_run(&load.source, "alter table t add b int");
	pg_span_worker_close(&w);
	close_load();
}

/* To the source, a worker that stops reading looks like a frozen node. */
static void test_source_ends_a_copy_that_nobody_reads(void **state)
{
	struct span_worker w = {0};
	struct apply_span s;

	open_load("frozen", "i", 70000);
	await_spans(1);
	assert_true(find_span(NULL, 0, &s));
	sink_must(pg_span_worker_assign(&w, &s, &sink.apply->targets[0],
					&sink.why));
	w.copy.to = sink.apply;
	sink_must(pg_span_worker_connect(&w, NULL, &sink.why));
	sink_must(pg_span_copy_begin(&w.copy, &sink.why));
	assert_true(PQsendQuery(w.from.conn, "copy public.t to stdout"));
	await_load_sessions("wait_event = 'ClientWrite'", "1");
	await_load_sessions("true", "0");
	rig_run(&load.source, "alter table t add b int");
	pg_span_worker_close(&w);
	close_load();
}

/* The sequence counts attempts to insert, also those that are rolled back. */
static void count_inserts(void)
{
	rig_run(&sink.target, "create sequence attempts; alter table t add "
			      "check (nextval('attempts') > 0) not valid");
}

static void test_existing_rows_do_not_restart_the_copy(void **state)
{
	open_load_with("existing",
		       "create table t(id text, a text, n int default 7, "
		       "primary key (n, id))",
		       "lpad(i::text, 6, '0') || ' \"\\,''{}'", 35000);
	rig_run(&sink.target,
		"insert into t select lpad(i::text, 6, '0') || ' \"\\,''{}', "
		"'old' from generate_series(1000, 35000, 1000) i");
	count_inserts();
	await_spans(2);
	write_rest();
	assert_int_equal(load.n_copied, 35000);
	/* An existing row is checked for the insert and for the update. */
	sink_expect("select last_value from attempts", "35035");
	close_load();
}

static void test_full_target_is_overwritten_in_one_attempt(void **state)
{
	open_load("overwritten", "i", 35000);
	rig_run(&sink.target, "insert into t select i, 'old' from "
			      "generate_series(1, 35000) i");
	count_inserts();
	await_spans(2);
	write_rest();
	assert_int_equal(load.n_copied, 35000);
	sink_expect("select last_value from attempts", "70000");
	close_load();
}

static void count_slow(void *ctx)
{
	++*(unsigned *)ctx;
}

/* One row keeps the target busy for longer than a call may take. */
static void test_busy_target_is_not_reported_as_slow(void **state)
{
	unsigned n_slow = 0;

	open_load("working", "i", 35000);
	rig_run(&sink.target,
		"create function work() returns boolean language plpgsql as "
		"'begin while clock_timestamp() < statement_timestamp() + "
		"interval ''13 s'' loop end loop; return true; end'; alter "
		"table t add check (case when id = 35000 then work() else true "
		"end)");
	await_spans(2);
	sink.apply->session.on_slow = count_slow;
	sink.apply->session.ctx = &n_slow;
	write_rest();
	assert_int_equal(n_slow, 0);
	close_load();
}

static void test_estimate_includes_all_outstanding_tables(void **state)
{
	open_load("estimate", "i", 35000);
	rig_run(&load.source, "create table u(id bigint primary key references "
			      "t, a text)");
	fill_table("u", "i", 20);
	rig_run(&load.source, "analyze t, u");
	rig_plan(&load.source, 2, "u", true)->may_span = true;
	await_spans(3);
	struct capture_figures f = rig_figures(&load.source);

	assert_in_range(f.n_to_load, 30000, 40000);
	assert_int_equal(f.table_loading, 1);
	assert_int_equal(f.loading[0].n_loaded, 0);
	assert_int_equal(f.loading[0].n_to_load, f.n_to_load - 20);
	const uint64_t n_total = f.n_to_load;

	sink_must(connector_postgres.capture.arrived(
		load.source.capture, value_buf_view(&load.spans[0].position),
		&sink.why));
	poll_source();
	f = rig_figures(&load.source);
	assert_int_equal(f.n_to_load, n_total);
	assert_in_range(f.n_loaded, 10000, 25000);
	assert_int_equal(f.loading[0].n_loaded, f.n_loaded);
	assert_int_equal(f.loading[0].n_to_load, n_total - 20);
	close_load();
}

int main(void)
{
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_next_span_is_in_progress_but_not_visible),
		cmocka_unit_test(test_former_owner_cannot_commit_its_spans),
		cmocka_unit_test(test_spans_do_not_wait_for_each_other),
		cmocka_unit_test(test_target_without_a_spare_session),
		cmocka_unit_test(test_source_with_one_spare_session),
		cmocka_unit_test(
			test_captured_target_copies_one_span_at_a_time),
		cmocka_unit_test(test_keys_at_the_ends_of_their_type),
		cmocka_unit_test(
			test_citext_keys_are_divided_in_their_own_order),
		cmocka_unit_test(test_new_trigger_stops_the_workers),
		cmocka_unit_test(
			test_locked_table_is_left_out_of_the_total_size),
		cmocka_unit_test(test_child_table_follows_its_parent),
		cmocka_unit_test(test_source_ends_a_copy_that_nobody_reads),
		cmocka_unit_test(test_source_ends_a_query_that_nobody_reads),
		cmocka_unit_test(test_existing_rows_do_not_restart_the_copy),
		cmocka_unit_test(
			test_full_target_is_overwritten_in_one_attempt),
		cmocka_unit_test(test_busy_target_is_not_reported_as_slow),
		cmocka_unit_test(test_estimate_includes_all_outstanding_tables),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
