/* The load: rows that were there before come once, exact under writers, whoever
 * goes on with it. */
#include "tests/it/connector/suite.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "base/thread.h"

enum { LOAD_IDS = 8000, LOAD_WRITERS = 3 };

struct writer {
	struct thread thread;
	void *session;
	uint64_t seed;
	atomic_uint n_done;
};
static atomic_bool is_over;

/* Inserts, updates, deletes and new keys, at random; a key that is taken
 * refuses some. */
static void *writer_run(void *ctx)
{
	struct writer *w = ctx;
	struct rig_answer answer = {0};
	struct rng rng;
	char sql[256];

	rng_init(&rng, w->seed);
	while (!atomic_load(&is_over)) {
		unsigned id = (unsigned)rng_below(&rng, LOAD_IDS) + 1;
		unsigned to = (unsigned)rng_below(&rng, LOAD_IDS) + 1;
		switch (rng_below(&rng, 4)) {
		case 0:
			snprintf(sql, sizeof sql,
				 "insert into t values (%u, %u, 'n')", id, to);
			break;
		case 1:
			snprintf(sql, sizeof sql, "delete from t where id = %u",
				 id);
			break;
		case 2:
			snprintf(sql, sizeof sql,
				 "update t set id = %u where id = %u", to, id);
			break;
		default:
			snprintf(sql, sizeof sql,
				 "update t set n = %u where id between %u and "
				 "%u",
				 to, id, id + 5);
		}
		w->n_done += rig_kind.ask(w->session, sql, &answer);
	}
	return NULL;
}

/* What the changes make of an empty table: n by id; 0: there is no row. */
static int64_t mirror[LOAD_IDS + 1];

static void mirror_change(const struct change *c)
{
	struct value key[1], values[3];

	assert_int_equal(change_key_values(c->key, key, 1), 1);
	assert_in_range(key[0].i64, 1, LOAD_IDS);
	int64_t *n = &mirror[key[0].i64];
	if (c->op == CHANGE_DELETE) {
		*n = 0;
		return;
	}
	assert_int_equal(change_values(c, values), 0);
	/* What a READ says is never older than what the stream said. */
	if (c->op == CHANGE_READ && *n)
		assert_int_equal(values[1].i64, *n);
	*n = values[1].i64;
}

static void mirror_poll(void)
{
	struct change_writer w;
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	struct err e;

	change_writer_init(&w);
	rig_must(rig_poll_into(rig, 1 << 16, 20, &w, &e), &e);
	change_reader_init(&reader, (struct bytes){w.buf.data, w.buf.len});
	while (change_next_txn(&reader, &txn) == 1)
		while (change_next(&reader, &c) == 1)
			mirror_change(&c);
	change_writer_free(&w);
}

/* As rig_rows has them. */
static const char *mirror_rows(void)
{
	static char text[LOAD_IDS * 16];
	size_t len = 0;

	text[0] = '\0';
	for (int id = 1; id <= LOAD_IDS; id++)
		if (mirror[id])
			len += (size_t)snprintf(text + len, sizeof text - len,
						"%s%d=%d", len ? "," : "", id,
						(int)mirror[id]);
	return text;
}

static void load_under_writers(void)
{
	static struct writer writers[LOAD_WRITERS];
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;

	for (size_t i = 0; i < LOAD_WRITERS; i++) {
		writers[i].seed = i + 1;
		writers[i].session = rig_kind.dial(rig);
		assert_int_equal(thread_start(&writers[i].thread, "writer",
					      writer_run, &writers[i], NULL),
				 0);
		while (writers[i].n_done == 0) {
			assert_true(rig_now_ms() < end_ms);
			(void)poll(NULL, 0, 1);
		}
	}
	while (rig_figures(rig).n_tables_loading > 0) {
		assert_true(rig_now_ms() < end_ms);
		mirror_poll();
		if (rig_figures(rig).n_loaded >= 500)
			suite_start(); /* another node goes on */
	}
	atomic_store(&is_over, true);
	for (size_t i = 0; i < LOAD_WRITERS; i++) {
		thread_join(&writers[i].thread);
		rig_kind.hang_up(writers[i].session);
	}
}

static struct connector_table *open_loaded(const char *sql, uint32_t chunk)
{
	struct connector_table *t = suite_open(sql);

	t->wants_load = true;
	t->load_chunk = chunk;
	return t;
}

static void test_load_is_exact_while_others_write(void **state)
{
	open_loaded("create table t(id bigint primary key, n bigint, a text); "
		    "insert into t select seq, seq, 'old' from seq_1_to_4000; "
		    "analyze table t",
		    100);
	if (rig_kind.delay_commits)
		rig_kind.delay_commits(rig, true);
	suite_start();
	load_under_writers();
	if (rig_kind.delay_commits)
		rig_kind.delay_commits(rig, false);

	const char *rows = rig_rows(rig, "select id, n from t order by id");
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	while (strcmp(mirror_rows(), rows) != 0) {
		assert_true(rig_now_ms() < end_ms);
		mirror_poll();
	}
}

static void test_load_resumes_at_the_chunk(void **state)
{
	unsigned n = 0;

	open_loaded("create table t(a varchar(9) not null, b bigint not null, "
		    "primary key (a, b)); insert into t select concat('k', "
		    "(seq % 7)), seq from seq_1_to_1000",
		    90);
	for (int i = 0; n < 1000; i++) {
		assert_true(i < 90);
		suite_start();
		do
			assert_true(rig_poll(rig, 1000, 100, NULL) >= 0);
		while (rig->n_lines == 0);
		for (const char *at = rig->lines; (at = strstr(at, " read "));
		     at++)
			n++;
		rig_clear(rig);
	}
	assert_int_equal(n, 1000);
	suite_start();
	rig_run(rig, "insert into t values ('a', 0)");
	rig_expect(rig, "local put 1 \"a\",0\n");
}

static void test_load_and_stream_obey_where(void **state)
{
	suite_where(
		open_loaded("create table t(id bigint primary key, a text); "
			    "insert into t values (1, 'de'), (2, 'fr')",
			    0),
		"de");
	suite_whole_rows();
	suite_start();
	rig_expect(rig, "load read 1 1,\"de\"\n");

	rig_run(rig, "insert into t values (3, 'fr')");
	rig_run(rig, "update t set a = 'de' where id = 2");
	rig_run(rig, "update t set a = 'fr' where id = 1");
	rig_run(rig, "delete from t where id = 3");
	rig_run(rig, "delete from t where id = 2");
	rig_expect(rig, "local put 1 2,\"de\"\n"
			"local delete 1 1\n"
			"local delete 1 2\n");
}

/* Names that our own statement might use for something else. */
static void test_load_reads_columns_of_any_name(void **state)
{
	char row[64];

	open_loaded("create table t(c1 bigint primary key, c2 bigint, c0 "
		    "bigint, r bigint, t bigint, x bigint); insert into t(c1, "
		    "c2, c0) select seq, -seq, -seq from seq_1_to_200",
		    0);
	suite_start();
	rig_await_loaded(rig);
	for (int i = 1; i <= 200; i++) {
		snprintf(row, sizeof row, "read 1 %d,%d,%d,", i, -i, -i);
		suite_expect_in(rig->lines, row);
	}
}

/* A table that joins later is loaded then, and only it. */
static void test_load_of_a_table_that_joins(void **state)
{
	suite_open("create table t(id bigint primary key); insert into t "
		   "values (1); create table u(id bigint primary key); insert "
		   "into u values (5)");
	suite_start();
	assert_int_equal(rig_poll(rig, RIG_BATCH, 0, NULL), 0);
	rig_stop(rig);
	rig_plan(rig, 2, "u", true);
	suite_start();
	rig_await_loaded(rig);
	assert_string_equal(rig->lines, "load read 2 5\n");
}

const struct CMUnitTest suite_load[] = {
	cmocka_unit_test(test_load_is_exact_while_others_write),
	cmocka_unit_test(test_load_resumes_at_the_chunk),
	cmocka_unit_test(test_load_and_stream_obey_where),
	cmocka_unit_test(test_load_reads_columns_of_any_name),
	cmocka_unit_test(test_load_of_a_table_that_joins),
	{0},
};
