/* The initial load of the MariaDB connector: exact under writers, resumable,
 * and the reader's type of every value. */
#include "tests/it/connector/mysql_rig.h"

#include <stdatomic.h>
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
#include "base/rng.h"
#include "base/thread.h"

static struct rig rig;

enum { LOAD_ROWS = 4000, LOAD_WRITERS = 3 };

struct writer {
	struct thread thread;
	uint64_t seed;
	atomic_bool *is_over;
	unsigned n_done, n_failed;
};

static MYSQL *dial(void)
{
	MYSQL *c = mysql_init(NULL);

	assert_non_null(mysql_real_connect(c, NULL, MY_SERVER_USER, "",
					   rig.database, 0,
					   my_server_socket(rig.server), 0));
	return c;
}

/* Inserts, updates, deletes and new keys, at random. */
static void *writer_run(void *ctx)
{
	struct writer *w = ctx;
	struct rng rng;
	char sql[256];

	rng_init(&rng, w->seed);
	MYSQL *c = dial();
	while (!atomic_load(w->is_over)) {
		unsigned id = (unsigned)(rng_u64(&rng) % (LOAD_ROWS * 2)) + 1;
		unsigned to = (unsigned)(rng_u64(&rng) % (LOAD_ROWS * 2)) + 1;
		switch (rng_u64(&rng) % 4) {
		case 0:
			snprintf(sql, sizeof sql,
				 "insert into t values (%u, %u, 'n') on "
				 "duplicate key update n = n + 1",
				 id, to);
			break;
		case 1:
			snprintf(sql, sizeof sql, "delete from t where id = %u",
				 id);
			break;
		case 2:
			snprintf(sql, sizeof sql,
				 "update ignore t set id = %u where id = %u",
				 to, id);
			break;
		default:
			snprintf(sql, sizeof sql,
				 "update t set n = %u where id between %u and "
				 "%u",
				 to, id, id + 5);
		}
		if (mysql_query(c, sql) == 0)
			w->n_done++;
		else
			w->n_failed++;
	}
	mysql_close(c);
	return NULL;
}

/* What the changes make of an empty table: id -> n, by a plain array. A READ
 * does not write over a row that is there. */
struct mirror {
	int64_t n[LOAD_ROWS * 2 + 2];
	bool is_there[LOAD_ROWS * 2 + 2];
	unsigned n_odd; /* READs of a row that was there with another value */
};

static void mirror_change(struct mirror *m, const struct change *c)
{
	struct value key[1], values[8];

	assert_int_equal(change_key_values(c->key, key, 1), 1);
	size_t id = (size_t)key[0].i64;
	assert_true(id > 0 && id <= LOAD_ROWS * 2 + 1);
	if (c->op == CHANGE_DELETE) {
		m->is_there[id] = false;
		return;
	}
	assert_int_equal(change_values(c, values), 0);
	if (c->op == CHANGE_READ && m->is_there[id]) {
		m->n_odd += m->n[id] != values[1].i64;
		return;
	}
	m->is_there[id] = true;
	m->n[id] = values[1].i64;
}

static void mirror_poll(struct mirror *m)
{
	struct change_writer w;
	struct change_reader reader;
	struct change_txn txn;
	struct change c;
	struct value_buf position = {0};
	struct err e;

	change_writer_init(&w);
	if (connector_mariadb.capture.poll(rig.capture, 1 << 16, 20, &w,
					   &position, &e))
		fail_msg("%s", e.text);
	change_reader_init(&reader, (struct bytes){w.buf.data, w.buf.len});
	while (change_next_txn(&reader, &txn) == 1)
		while (change_next(&reader, &c) == 1)
			mirror_change(m, &c);
	if (position.len) {
		value_buf_free(&rig.position);
		rig.position = position;
	} else {
		value_buf_free(&position);
	}
	change_writer_free(&w);
}

static unsigned mirror_differs(const struct mirror *m)
{
	unsigned n = 0, n_rows = 0;
	MYSQL *c = dial();
	MYSQL_ROW row;

	assert_int_equal(mysql_query(c, "select id, n from t"), 0);
	MYSQL_RES *r = mysql_store_result(c);
	while ((row = mysql_fetch_row(r))) {
		size_t id = strtoul(row[0], NULL, 10);
		int64_t value = strtoll(row[1], NULL, 10);
		n += !m->is_there[id] || m->n[id] != value;
	}
	for (size_t i = 0; i <= LOAD_ROWS * 2 + 1; i++)
		n_rows += m->is_there[i];
	n += n_rows != (unsigned)mysql_num_rows(r);
	mysql_free_result(r);
	mysql_close(c);
	return n;
}

static struct capture_figures figures(void)
{
	struct capture_figures f;

	connector_mariadb.capture.figures(rig.capture, &f);
	return f;
}

static void write_while_loading(struct mirror *m)
{
	static struct writer writers[LOAD_WRITERS];
	atomic_bool is_over = false;
	uint64_t epoch = 20;

	for (size_t i = 0; i < LOAD_WRITERS; i++) {
		writers[i] =
			(struct writer){.seed = i + 1, .is_over = &is_over};
		assert_int_equal(thread_start(&writers[i].thread, "writer",
					      writer_run, &writers[i], NULL),
				 0);
	}
	while (figures().n_tables_loading > 0) {
		mirror_poll(m);
		if (figures().n_loaded < 500)
			continue;
		rig_start(&rig, epoch++); /* another node goes on */
		assert_true(epoch < 100);
	}
	atomic_store(&is_over, true);
	for (size_t i = 0; i < LOAD_WRITERS; i++) {
		thread_join(&writers[i].thread);
		assert_true(writers[i].n_done > 0);
	}
}

static void test_load_is_exact_while_others_write(void **state)
{
	static struct mirror mirror;
	struct clock clock = clock_system();

	rig_open(&rig, "loading");
	rig_run(&rig, "create table t(id int primary key, n bigint, a "
		      "text)");
	rig_run(&rig, "insert into t select seq, seq, 'old' from "
		      "seq_1_to_4000");
	struct connector_table *t = rig_plan(&rig, 7, "t", true);
	t->load_chunk = 100;
	rig_start(&rig, 10);
	write_while_loading(&mirror);
	int64_t end_us = clock_mono_us(&clock) + 10000000;
	while (mirror_differs(&mirror) && clock_mono_us(&clock) < end_us)
		mirror_poll(&mirror);
	assert_int_equal(mirror_differs(&mirror), 0);
	/* What a READ says is never older than what the stream said. */
	assert_int_equal(mirror.n_odd, 0);
	rig_close(&rig);
}

static void test_load_resumes_at_the_chunk(void **state)
{
	unsigned n = 0;

	rig_open(&rig, "again");
	rig_run(&rig, "create table t(a varchar(9), b int, primary key (a, "
		      "b))");
	rig_run(&rig, "insert into t select concat('k', seq % 7), seq from "
		      "seq_1_to_1000");
	struct connector_table *t = rig_plan(&rig, 7, "t", true);
	t->load_chunk = 90;
	for (uint64_t epoch = 10; n < 1000; epoch++) {
		assert_true(epoch < 100);
		rig_start(&rig, epoch);
		do
			assert_true(rig_poll(&rig, 1000, 100, NULL) >= 0);
		while (rig.n_lines == 0);
		for (const char *at = rig.lines; (at = strstr(at, " read "));)
			at++, n++;
		rig_clear(&rig);
	}
	assert_int_equal(n, 1000);
	rig_start(&rig, 200);
	rig_run(&rig, "insert into t values ('a', 0)");
	rig_expect(&rig, "local put 7 \"a\",0\n");
	rig_close(&rig);
}

static void test_load_obeys_where(void **state)
{
	static Synod__Definition__Comparison where;
	static Synod__Definition__Comparison *list[] = {&where};
	struct value_buf value = {0};

	rig_open(&rig, "filter");
	rig_run(&rig, "create table t(id int primary key, a text); "
		      "insert into t values (1, 'de'), (2, 'fr')");
	struct connector_table *t = rig_plan(&rig, 7, "t", true);
	Synod__Definition__Side *side =
		(Synod__Definition__Side *)(uintptr_t)t->side;
	synod__definition__comparison__init(&where);
	where.field = 1;
	value_write(&value,
		    &(struct value){.state = VALUE_SET,
				    .type = VALUE_TEXT,
				    .bytes = {(const uint8_t *)"de", 2}});
	where.value.data = value.data;
	where.value.len = value.len;
	side->where = list;
	side->n_where = 1;
	rig_start(&rig, 10);
	rig_expect(&rig, "load read 7 1,\"de\"\n");

	rig_run(&rig, "insert into t values (3, 'fr')");
	rig_run(&rig, "update t set a = 'de' where id = 2");
	rig_run(&rig, "update t set a = 'fr' where id = 1");
	rig_run(&rig, "delete from t where id = 3");
	rig_run(&rig, "delete from t where id = 2");
	rig_expect(&rig, "local put 7 2,\"de\"\n"
			 "local delete 7 1\n"
			 "local delete 7 2\n");
	value_buf_free(&value);
	rig_close(&rig);
}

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

/* A MySQL tells its replicas of a transaction before others see it: here for a
 * time that is much longer than a read takes. */
static int begin_slow(void **state)
{
	struct err e;

	if (my_server_is_mysql() &&
	    my_server_run(mysql_rig_server(NULL), NULL,
			  "set global sync_binlog = 0, "
			  "binlog_group_commit_sync_delay = 20000",
			  &e))
		fail_msg("%s", e.text);
	return 0;
}

static int tear_down(void **state)
{
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_load_resumes_at_the_chunk),
		cmocka_unit_test(test_load_obeys_where),
		cmocka_unit_test(test_reader_gives_the_table_in_order),
		cmocka_unit_test(
			test_reader_ends_with_a_call_that_was_interrupted),
		cmocka_unit_test_setup(test_load_is_exact_while_others_write,
				       begin_slow),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, tear_down);
}
