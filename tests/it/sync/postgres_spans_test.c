/* Rows of a large load go from one server to the other, and the log has only
 * which ones: all of them arrive, and where that is not possible they come
 * through the log. */
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <libpq-fe.h>

#include "base/clock.h"

enum { WAIT_US = 20 * 1000 * 1000 };

/* What the log would have had. */
static struct flow {
	struct rig source;
	uint64_t epoch;
	struct value_buf span; /* told, and not written yet */
	unsigned n_spans, n_refused;
	int wait_ms; /* of a poll */
	uint64_t n_copied, n_read;
} flow;

static int64_t now_us(void)
{
	struct clock clock = clock_system();

	return clock_mono_us(&clock);
}

static PGconn *dial(const struct rig *r)
{
	char info[256];

	snprintf(info, sizeof info, "host=%s port=%s dbname=%s user=%s",
		 pg_server_dir(r->server), r->port, r->database, r->user);
	return PQconnectdb(info);
}

static void start(void)
{
	rig_start(&flow.source, ++flow.epoch);
}

/* A table of about so many megabytes on one side, an empty one on the other. */
static void open_flow(const char *name, const char *columns, unsigned mb)
{
	char sql[256], sink_name[32];

	flow = (struct flow){.epoch = 10, .wait_ms = 20};
	rig_open(&flow.source, name);
	snprintf(sql, sizeof sql, "create table t(%s)", columns);
	rig_run(&flow.source, sql);
	snprintf(sql, sizeof sql,
		 "insert into t select i, repeat(md5(i::text), 7) from "
		 "generate_series(1, %u) i",
		 mb * 4000);
	rig_run(&flow.source, sql);
	struct connector_table *t = rig_plan(&flow.source, 1, "t", true);
	t->may_span = true;
	t->load_chunk = 10000;
	snprintf(sink_name, sizeof sink_name, "%s_to", name);
	sink_open(sink_name, "");
}

static void close_flow(void)
{
	sink_close();
	rig_close(&flow.source);
	value_buf_free(&flow.span);
}

static bool is_loading(void)
{
	struct capture_figures f;

	connector_postgres.capture.figures(flow.source.capture, &f);
	return f.n_tables_loading > 0;
}

static struct bytes position(void)
{
	return (struct bytes){flow.source.position.data,
			      flow.source.position.len};
}

static void take_span(const struct change *c)
{
	struct value v;

	assert_int_equal(flow.span.len, 0);
	assert_int_equal(change_values(c, &v), 0);
	value_buf_put(&flow.span, v.bytes.data, v.bytes.len);
	flow.n_spans++;
}

static void take_rows(struct bytes changes)
{
	struct apply_rejects rejects;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0)
			flow.n_read += c.op == CHANGE_READ;
	sink_must(sink_write_bytes(sink.apply, changes, true, &rejects));
}

/* One poll, and what is not a span is written. An error, or 0. */
static int poll_source(struct err *e)
{
	struct value_buf to = {0};
	struct change_writer w;
	struct change c;

	change_writer_init(&w);
	int error = connector_postgres.capture.poll(
		flow.source.capture, RIG_BATCH, flow.wait_ms, &w, &to, e);
	struct bytes changes = {w.buf.data, w.buf.len};
	if (!error && to.len) {
		value_buf_free(&flow.source.position);
		flow.source.position = to;
	} else {
		value_buf_free(&to);
	}
	if (!error && change_is_span(changes, &c))
		take_span(&c);
	else if (!error && changes.len)
		take_rows(changes);
	change_writer_free(&w);
	return error;
}

static struct apply_span span_at_hand(void)
{
	return (struct apply_span){.table = &sink.target.tables[0],
				   .source = flow.source.target,
				   .source_side = flow.source.tables[0].side,
				   .span = {flow.span.data, flow.span.len},
				   .from_index = sink.applied,
				   .to_index = sink.applied + 1};
}

/* As the tasks do. */
static void write_span(void)
{
	const struct apply_span s = span_at_hand();
	uint64_t n = 0;

	assert_int_equal(connector_postgres.capture.span(position(), 1, s.span),
			 SPAN_OFFERED);
	int rc = connector_postgres.apply.spans.copy(sink.apply, &s, &n,
						     &sink.why);
	flow.span.len = 0;
	if (rc < 0)
		sink_must(rc);
	if (rc > 0) {
		flow.n_refused++;
		connector_postgres.capture.withdraw(flow.source.capture, 1);
		return;
	}
	flow.n_copied += n;
	sink.applied++;
	sink_must(connector_postgres.capture.arrived(flow.source.capture,
						     position(), &sink.why));
}

static void turn(void)
{
	struct err e;
	int error = poll_source(&e);

	if (error == ERR_BUSY) /* an ALTER was noticed */
		start();
	else if (error)
		fail_msg("%s: %s", err_name(error), e.text);
	if (flow.span.len)
		write_span();
}

static void await_span(void)
{
	int64_t end_us = now_us() + WAIT_US;
	struct err e;

	while (flow.span.len == 0) {
		assert_true(now_us() < end_us);
		assert_int_equal(poll_source(&e), 0);
	}
}

static void load_all(void)
{
	int64_t end_us = now_us() + WAIT_US;

	while (is_loading()) {
		assert_true(now_us() < end_us);
		turn();
	}
}

static void must_be_equal(void)
{
	static const char sum[] = "select count(*) || ' ' || sum(id * "
				  "hashtext(a)::numeric) from t";
	char there[128];

	snprintf(there, sizeof there, "%s", rig_text(&flow.source, sum));
	sink_expect(sum, there);
}

static void test_spans_bring_rows_past_the_log(void **state)
{
	int64_t end_us = now_us() + WAIT_US;

	open_flow("past", "id bigint primary key, a text", 50);
	start();
	load_all();
	assert_in_range(flow.n_spans, 2, 5);
	assert_int_equal(flow.n_refused, 0);
	assert_int_equal(flow.n_read, 0);
	assert_int_equal(flow.n_copied, 200000);
	must_be_equal();
	/* Nobody stays there. */
	connector_postgres.apply.spans.end(sink.apply);
	while (strcmp(rig_text(&flow.source,
			       "select count(*) from pg_stat_activity "
			       "where application_name = "
			       "'synod:load'"),
		      "0") != 0)
		assert_true(now_us() < end_us);
	close_flow();
}

static void test_spans_go_over_what_is_there(void **state)
{
	open_flow("over", "id bigint primary key, a text", 10);
	rig_run(&sink.target, "insert into t select i, 'old' from "
			      "generate_series(1, 50000, 7) i");
	start();
	await_span();
	/* Behind the span in the log. */
	rig_run(&flow.source, "update t set a = 'new' where id < 10");
	rig_run(&flow.source, "delete from t where id = 11");
	write_span();
	load_all();
	rig_run(&flow.source, "insert into t values (0, 'last')");
	for (int64_t end_us = now_us() + WAIT_US;
	     strcmp(rig_text(&sink.target,
			     "select count(*) from t where id = 0"),
		    "1") != 0;
	     turn())
		assert_true(now_us() < end_us);
	/* What only the target has is its own. */
	rig_run(&sink.target, "delete from t where id > 40000");
	assert_int_equal(flow.n_refused, 0);
	must_be_equal();
	close_flow();
}

static void test_spans_give_way_to_rows_where_types_differ(void **state)
{
	open_flow("types", "id int primary key, a text", 10);
	start();
	load_all();
	assert_int_equal(flow.n_refused, 1);
	assert_int_equal(flow.n_read, 40000);
	must_be_equal();
	close_flow();
}

/* The snapshot stays open for minutes. */
static void test_spans_hold_no_lock_on_the_table(void **state)
{
	open_flow("lock", "id bigint primary key, a text", 10);
	start();
	await_span();
	rig_run(&flow.source,
		"set lock_timeout = 1000; alter table t add b int");
	write_span();
	load_all();
	assert_int_equal(flow.n_refused, 0);
	must_be_equal();
	close_flow();
}

/* Older snapshots see nothing of a table whose rows were all written anew. */
static void test_spans_notice_rows_that_were_written_anew(void **state)
{
	open_flow("anew", "id bigint primary key, a text", 10);
	start();
	await_span();
	rig_run(&flow.source,
		"alter table t add b timestamptz not null default "
		"clock_timestamp()");
	write_span();
	assert_int_equal(flow.n_refused, 1);
	load_all();
	must_be_equal();
	close_flow();
}

/* One session beside the stream is enough for a capture. */
static void test_spans_are_done_without_where_no_session_is_left(void **state)
{
	open_flow("spare", "id bigint primary key, a text", 10);
	/* The session that described the table is still in the pool. */
	postgres_rig_super(
		&flow.source,
		"select pg_terminate_backend(pid, 60000) "
		"from pg_stat_activity where usename = 'role_spare'; "
		"alter role role_spare connection limit 1");
	start();
	load_all();
	assert_int_equal(flow.n_spans, 0);
	assert_int_equal(flow.n_read, 40000);
	postgres_rig_super(&flow.source,
			   "alter role role_spare connection limit -1");
	must_be_equal();
	close_flow();
}

/* A slot would wait, too. */
static void begin_without_the_table(void)
{
	struct rig *r = &flow.source;
	const struct connector_table t = r->tables[0];
	struct err e;

	rig_run(r, "create table u(id int primary key)");
	r->n_tables = 0;
	rig_plan(r, 2, "u", false);
	start();
	assert_int_equal(poll_source(&e), 0);
	r->tables[1] = r->tables[0];
	r->tables[0] = t;
	r->n_tables = 2;
}

/* For hours, perhaps: who wrote before the capture began, and goes on. */
static void test_spans_wait_in_one_session(void **state)
{
	static const char count[] = "select sessions from pg_stat_database "
				    "where datname = 'waits'";
	struct err e;

	open_flow("waits", "id bigint primary key, a text", 10);
	begin_without_the_table();
	PGconn *c = dial(&flow.source);
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "update t set a = 'late' where id = 1"));
	start();
	int64_t end_us = now_us() + 2 * 1000 * 1000;
	long n = strtol(rig_text(&flow.source, count), NULL, 10);
	while (now_us() < end_us)
		assert_int_equal(poll_source(&e), 0);
	assert_int_equal(flow.n_spans, 0);
	long more = strtol(rig_text(&flow.source, count), NULL, 10);
	assert_in_range(more - n, 0, 5);
	PQclear(PQexec(c, "commit"));
	PQfinish(c);
	load_all();
	assert_int_equal(flow.n_refused, 0);
	must_be_equal();
	close_flow();
}

/* -- a target that is busy ------------------------------------------------- */
static void test_spans_are_tried_again_behind_a_lock(void **state)
{
	uint64_t n = 0;

	open_flow("busy", "id bigint primary key, a text", 10);
	start();
	await_span();
	PGconn *c = dial(&sink.target);
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "lock table t"));
	const struct apply_span s = span_at_hand();
	assert_int_equal(connector_postgres.apply.spans.copy(sink.apply, &s, &n,
							     &sink.why),
			 ERR_BUSY);
	PQfinish(c);
	sink_reopen(11);
	write_span();
	load_all();
	assert_int_equal(flow.n_refused, 0);
	must_be_equal();
	close_flow();
}

/* -- interrupts ------------------------------------------------------------ */
static void *ring(void *must_stop)
{
	const struct timespec nap = {.tv_nsec = 100 * 1000 * 1000};

	while (!atomic_load((atomic_bool *)must_stop)) {
		nanosleep(&nap, NULL);
		connector_postgres.capture.interrupt(flow.source.capture);
	}
	return NULL;
}

/* The snapshot is there, and nothing is told by it yet. */
static PGconn *lock_in_front_of_a_span(void)
{
	int64_t end_us = now_us() + WAIT_US;
	struct err e;

	PGconn *c = dial(&flow.source);
	do {
		assert_true(now_us() < end_us);
		assert_int_equal(poll_source(&e), 0);
	} while (strcmp(rig_text(&flow.source,
				 "select count(*) from "
				 "pg_stat_activity where "
				 "application_name = 'synod:load'"),
			"0") == 0);
	assert_int_equal(flow.span.len, 0);
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "lock table t"));
	assert_int_equal(PQtransactionStatus(c), PQTRANS_INTRANS);
	return c;
}

/* Until it was when the capture stood in the middle of a span. */
static void interrupt_a_span(void)
{
	int64_t end_us = now_us() + WAIT_US, from_us;
	atomic_bool must_stop = false;
	pthread_t thread;
	struct err e;
	int error;

	assert_int_equal(pthread_create(&thread, NULL, ring, &must_stop), 0);
	do {
		from_us = now_us();
		assert_true(from_us < end_us);
		error = poll_source(&e);
		if (error && error != ERR_CLOSED)
			fail_msg("%s: %s", err_name(error), e.text);
	} while (error == 0 || now_us() - from_us < 50 * 1000);
	atomic_store(&must_stop, true);
	pthread_join(thread, NULL);
	(void)poll_source(&e); /* the last ring */
}

static void test_spans_go_on_when_they_were_interrupted(void **state)
{
	open_flow("halted", "id bigint primary key, a text", 10);
	start();
	flow.wait_ms = 0;
	PGconn *c = lock_in_front_of_a_span();
	interrupt_a_span();
	PQfinish(c);
	flow.wait_ms = 20;
	load_all();
	assert_int_equal(flow.n_spans, 2);
	must_be_equal();
	close_flow();
}

int main(void)
{
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_spans_bring_rows_past_the_log),
		cmocka_unit_test(test_spans_go_over_what_is_there),
		cmocka_unit_test(
			test_spans_give_way_to_rows_where_types_differ),
		cmocka_unit_test(test_spans_hold_no_lock_on_the_table),
		cmocka_unit_test(test_spans_notice_rows_that_were_written_anew),
		cmocka_unit_test(
			test_spans_are_done_without_where_no_session_is_left),
		cmocka_unit_test(test_spans_wait_in_one_session),
		cmocka_unit_test(test_spans_are_tried_again_behind_a_lock),
		cmocka_unit_test(test_spans_go_on_when_they_were_interrupted),
	};

	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
