/* A table is loaded while its rows change: what is written meanwhile wins over
 * what was read, also where the stream tells a part of the row; whoever dies
 * meanwhile, and whatever the targets have. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/rng.h"
#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROWS = 20000, WRITERS = 2 };

static const char DOCS[] = "SELECT id,n,md5(body) FROM doc ORDER BY id";

/* Large texts that cannot be compressed: PostgreSQL keeps them beside the row,
 * and an update of another column does not tell them. */
static const char CREATE[] =
	"CREATE TABLE doc (id BIGINT PRIMARY KEY, n INT NOT NULL, body TEXT)";
static const char FILL[] =
	"INSERT INTO doc SELECT i, 0, (SELECT string_agg(md5(i || '.' || j), "
	"'') FROM generate_series(1, 90) j) FROM generate_series(1, 20000) i";

struct writer {
	pthread_t thread;
	const struct side *side;
	atomic_bool must_stop;
	uint64_t seed, n;
};

static void *write_docs(void *arg)
{
	struct writer *w = arg;
	struct side_link *link = link_dial(w->side);
	const struct timespec nap = {.tv_nsec = 500000};
	struct rng rng;
	char sql[256];

	rng_init(&rng, w->seed);
	link_must(link, "SET synchronous_commit = off");
	while (!atomic_load(&w->must_stop)) {
		unsigned id = (unsigned)rng_below(&rng, ROWS) + 1;
		unsigned kind = (unsigned)rng_below(&rng, 10);
		if (kind == 0)
			snprintf(sql, sizeof(sql),
				 "DELETE FROM doc WHERE id = %u", id);
		else if (kind == 1)
			snprintf(sql, sizeof(sql),
				 "INSERT INTO doc VALUES (%u, -1, 'new') ON "
				 "CONFLICT (id) DO UPDATE SET body = 'short'",
				 id);
		else if (kind == 2)
			snprintf(
				sql, sizeof(sql),
				"UPDATE doc SET id = id + %d WHERE id = %u AND "
				"NOT EXISTS (SELECT FROM doc WHERE id = %u)",
				ROWS, id, id + ROWS);
		else
			snprintf(sql, sizeof(sql),
				 "UPDATE doc SET n = n + 1 WHERE id = %u", id);
		link_must(link, sql);
		w->n++;
		nanosleep(&nap, NULL);
	}
	side_hang_up(link);
	return NULL;
}

/* -- past the log ---------------------------------------------------------- */
static const char PARTS[] = "SELECT kind,name,id,body FROM part ORDER BY id";

/* 16 MB; keys of which no character is what it seems. */
static const char CREATE_PARTS[] =
	"CREATE TABLE part (kind TEXT, name TEXT, id INT NOT NULL, body TEXT, "
	"PRIMARY KEY (kind, name))";
static const char FILL_PARTS[] =
	"INSERT INTO part SELECT (ARRAY['it''s', 'a\"b', 'c\\d', 'é', ',{}', "
	"'NULL', ''])[i % 7 + 1], 'n' || i, i, repeat(md5(i::text), 7) FROM "
	"generate_series(1, 60000) i";
static const char CHANGE_PARTS[] =
	"UPDATE part SET body = 'new' WHERE id % 500 = 0; "
	"DELETE FROM part WHERE id % 500 = 1; "
	"UPDATE part SET name = 'moved' || id WHERE id % 500 = 2";

/* A span is in progress. With a locked target, it stops before its COPY. */
static void wait_copying(struct rig *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct side_link *link = link_dial(&r->a);

	while (link_number(link, "SELECT count(*) FROM pg_stat_activity WHERE "
				 "query LIKE 'copy (select%' OR query LIKE "
				 "'begin%set transaction snapshot%'") == 0) {
		if (stage_now_ms() > until)
			stage_fail(&r->stage, "no target reads the table");
		stage_nap_ms(5);
	}
	side_hang_up(link);
}

static void lose_owner(const char *task)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, CREATE_PARTS);
	link_once(&r.a, FILL_PARTS);
	struct side_link *lock = link_dial(&r.b);
	link_must(lock, "BEGIN; LOCK TABLE part IN SHARE MODE");
	rig_define(&r, "    from: a\n    to: b\n    tables: [part]\n");
	wait_copying(&r);
	link_once(&r.a, CHANGE_PARTS);
	unsigned i = stage_owner(&r.stage, task);
	fleet_kill(r.stage.fleet, i);
	link_must(lock, "COMMIT");
	side_hang_up(lock);
	link_once(&r.a, "UPDATE part SET body = 'newer' WHERE id % 1000 = 0");
	stage_start(&r.stage, i);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, PARTS);
	rig_finish(&r);
}

static void test_load_goes_on_without_who_read_the_source(void **state)
{
	lose_owner("a/capture");
}

static void test_load_goes_on_without_who_wrote_the_target(void **state)
{
	lose_owner("pair/b/apply");
}

/* -- while others write ---------------------------------------------------- */
static void load_while_others_write(bool must_lose)
{
	struct rig r;
	struct writer writers[WRITERS];

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(&r, CREATE);
	link_once(&r.a, FILL);
	for (unsigned i = 0; i < WRITERS; i++) {
		writers[i] =
			(struct writer){.side = &r.a, .seed = rig_seed() + i};
		assert_int_equal(pthread_create(&writers[i].thread, NULL,
						write_docs, &writers[i]),
				 0);
	}
	rig_define(&r, "    from: a\n    to: b\n    tables: [doc]\n");
	if (must_lose) {
		wait_copying(&r);
		stage_restart_owner(&r.stage, "a/capture");
		wait_copying(&r);
		stage_restart_owner(&r.stage, "pair/b/apply");
	}
	stage_wait_running(&r.stage);
	for (unsigned i = 0; i < WRITERS; i++) {
		atomic_store(&writers[i].must_stop, true);
		pthread_join(writers[i].thread, NULL);
		print_message("%llu writes\n",
			      (unsigned long long)writers[i].n);
	}
	rig_wait_equal(&r, DOCS);
	rig_finish(&r);
}

static void test_rows_that_change_while_they_are_loaded(void **state)
{
	load_while_others_write(false);
}

static void test_rows_that_change_while_owners_die(void **state)
{
	load_while_others_write(true);
}

/* -- what a person does meanwhile ------------------------------------------ */
static void open_parts(struct rig *r, const char *lines)
{
	char text[512];

	rig_open(r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(r, CREATE_PARTS);
	link_once(&r->a, FILL_PARTS);
	snprintf(text, sizeof(text),
		 "    from: a\n    to: b\n    tables: [part]\n%s", lines);
	rig_define(r, text);
}

static void test_load_is_paused_in_the_middle(void **state)
{
	struct rig r;

	open_parts(&r, "");
	wait_copying(&r);
	acts_pause(&r.stage, "pair", "public.part", true);
	link_once(&r.a, CHANGE_PARTS);
	acts_pause(&r.stage, "pair", "public.part", false);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, PARTS);
	rig_finish(&r);
}

static void test_load_of_a_table_that_grows(void **state)
{
	struct rig r;

	open_parts(&r, "    schema: evolve\n");
	wait_copying(&r);
	link_once(&r.a, "ALTER TABLE part ADD more INT DEFAULT 7");
	link_once(&r.a, "UPDATE part SET more = id WHERE id % 100 = 3");
	acts_wait_number(&r.stage, &r.b,
			 "SELECT count(*) FROM information_schema.columns "
			 "WHERE table_name = 'part' AND column_name = 'more'",
			 1);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r,
		       "SELECT kind,name,id,body,more FROM part ORDER BY id");
	rig_finish(&r);
}

/* It comes to a span that nobody tells again, and is compared instead. */
static void test_load_of_a_target_that_came_back_from_a_backup(void **state)
{
	struct rig r;

	open_parts(&r, "");
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, PARTS);
	link_once(&r.b,
		  "DELETE FROM part WHERE id % 20 = 0; UPDATE "
		  "synod.checkpoint SET "
		  "applied_index = 1; SELECT pg_terminate_backend(pid) FROM "
		  "pg_stat_activity WHERE pid <> pg_backend_pid() AND "
		  "usename = current_user");
	link_once(&r.a, CHANGE_PARTS);
	stage_wait_logged(&r.stage, "copy_mended");
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, PARTS);
	rig_finish(&r);
}

/* -- several targets ------------------------------------------------------- */
static void open_third(struct rig *r, struct side *c)
{
	struct err e = {0};

	if (pg_server_run(r->servers[1], "postgres",
			  "CREATE DATABASE third OWNER synod", &e) ||
	    pg_server_run(r->servers[1], "third",
			  "ALTER SCHEMA public OWNER TO synod", &e))
		fail_msg("%s", e.text);
	const struct side_server server = {
		.host = pg_server_host(r->servers[1]),
		.port = pg_server_port(r->servers[1]),
		.user = "synod",
	};
	side_postgres(c, "c", "third", &server);
}

/* One has rows already, the other a type of its own: it cannot take them as
 * they are. */
static void test_load_reaches_targets_that_differ(void **state)
{
	struct side c;
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	open_third(&r, &c);
	rig_run_both(&r, CREATE_PARTS);
	link_once(&c, "CREATE TABLE part (kind TEXT, name TEXT, id BIGINT NOT "
		      "NULL, body TEXT, PRIMARY KEY (kind, name))");
	link_once(&r.a, FILL_PARTS);
	link_once(&r.b,
		  "INSERT INTO part SELECT 'it''s', 'n' || i, 0, 'old' FROM "
		  "generate_series(7, 700, 7) i");
	stage_definef(
		&r.stage,
		"synod: 1\nconnections:\n%s%s%ssyncs:\n  pair:\n    from: a\n"
		"    to: [b, c]\n    tables: [part]\n",
		r.a.yaml, r.b.yaml, c.yaml);
	link_once(&r.a, CHANGE_PARTS);
	stage_wait_running(&r.stage);
	rig_wait_equal(&r, PARTS);
	stage_wait_equal(&r.stage, &r.a, &c, PARTS);
	rig_finish(&r);
}

int main(void)
{
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_that_change_while_they_are_loaded),
		cmocka_unit_test(test_rows_that_change_while_owners_die),
		cmocka_unit_test(test_load_goes_on_without_who_read_the_source),
		cmocka_unit_test(
			test_load_goes_on_without_who_wrote_the_target),
		cmocka_unit_test(test_load_reaches_targets_that_differ),
		cmocka_unit_test(test_load_is_paused_in_the_middle),
		cmocka_unit_test(test_load_of_a_table_that_grows),
		cmocka_unit_test(
			test_load_of_a_target_that_came_back_from_a_backup),
	};

	return cmocka_run_group_tests_name("e2e.copying", tests, NULL, NULL);
}
