/* The source never waits for a target: while a target database is down, what
 * the source does goes into the log, and the source keeps little for us; so
 * does a captured database in which nothing happens. Afterwards the target gets
 * everything.
 *
 * SYNOD_STOPPED_S=120 makes the outage as long as that; it is short otherwise.
 */
#include <stdlib.h>

#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/load.h"
#include "tests/e2e/rig.h"

/* The server moves what it must keep forward about every 15 seconds, so some
 * seconds of the load's WAL are always there; how long the outage is makes no
 * difference to it. */
enum {
	OUTAGE_S = 20,
	STILL_MAX_S = 8,
	RETAINED_MAX = 32 << 20,
	CATCH_UP_S = 60
};

static int64_t server_number(struct pg_server *s, const char *sql)
{
	char text[PG_SERVER_TEXT_MAX];
	struct err e = {0};

	if (pg_server_text(s, "app", sql, text, &e))
		fail_msg("%s: %s", sql, e.text);
	return strtoll(text, NULL, 10);
}

/* WAL that the server must keep because of replication slots: that is from
 * restart_lsn on, which follows what we confirm. */
static int64_t retained(struct pg_server *s)
{
	return server_number(s, "SELECT coalesce(max(pg_current_wal_lsn() - "
				"restart_lsn), 0)::bigint FROM "
				"pg_replication_slots");
}

static int64_t confirmed_lsn(struct pg_server *s)
{
	return server_number(s, "SELECT (confirmed_flush_lsn - "
				"'0/0'::pg_lsn)::bigint FROM "
				"pg_replication_slots LIMIT 1");
}

/* Since when something stands. */
struct still {
	int64_t value, since_ms;
};

static void watch_still(struct rig *r, struct still *s, int64_t value,
			const char *what)
{
	int64_t now = stage_now_ms();

	if (value != s->value || s->since_ms == 0)
		*s = (struct still){value, now};
	if (now - s->since_ms > STILL_MAX_S * 1000)
		stage_fail(&r->stage, "%s stands for %lld ms", what,
			   (long long)(now - s->since_ms));
}

/* The writer and the captured position get on, and little is kept, all the
 * time. */
static void watch_outage(struct rig *r, struct load *writer, int seconds)
{
	int64_t until = stage_now_ms() + seconds * 1000LL, most = 0;
	uint64_t before = load_confirmed(writer);
	struct still position = {0}, writes = {0};

	while (stage_now_ms() < until) {
		stage_nap_ms(500);
		watch_still(r, &position, confirmed_lsn(r->servers[0]),
			    "the captured position");
		watch_still(r, &writes, (int64_t)load_confirmed(writer),
			    "the application");
		int64_t now = retained(r->servers[0]);
		if (now > most)
			most = now;
		if (now > RETAINED_MAX)
			stage_fail(&r->stage, "the source keeps %lld bytes",
				   (long long)now);
	}
	print_message("%d s without the target: %llu rows written, the source "
		      "kept at most %lld KiB of WAL\n",
		      seconds,
		      (unsigned long long)(load_confirmed(writer) - before),
		      (long long)most >> 10);
}

static void wait_rows(struct rig *r, int64_t wanted)
{
	struct side_link *b = link_dial(&r->b);
	int64_t until = stage_now_ms() + CATCH_UP_S * 1000;

	while (link_number(b, "SELECT count(*) FROM item") < wanted) {
		if (stage_now_ms() > until)
			stage_fail(&r->stage, "the target does not catch up");
		stage_nap_ms(50);
	}
	side_hang_up(b);
}

static void test_the_source_never_waits(void **state)
{
	int seconds = (int)stage_setting("SYNOD_STOPPED_S", OUTAGE_S);
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_create_table(&r, "item");
	rig_sync(&r, "    from: a\n    to: b\n    tables: [item]\n");
	struct load_spec plan = {.side = &r.a,
				 .table = "item",
				 .kind = LOAD_APPEND,
				 .prefix = "a-",
				 .seed = rig_seed()};
	struct load *writer = load_start(&plan);
	wait_rows(&r, 10);
	rig_stop_postgres(&r, 1);
	watch_outage(&r, writer, seconds);
	rig_start_postgres(&r, 1);
	load_stop(&writer, 1);
	int64_t begin = stage_now_ms();
	wait_rows(&r, (int64_t)load_confirmed(writer));
	print_message("%llu rows, all there %lld ms after the last write\n",
		      (unsigned long long)load_confirmed(writer),
		      (long long)(stage_now_ms() - begin));
	rig_wait_equal(&r, "SELECT id,uid FROM item ORDER BY id");
	rig_check(&r);
	load_free(&writer, 1);
	rig_close(&r);
}

/* WAL of a server belongs to all its databases: a busy one beside ours that has
 * nothing to do must not make the server keep it for us. */
static void test_an_idle_database_keeps_nothing(void **state)
{
	static const char busy[] =
		"INSERT INTO noise SELECT repeat('x', 1000) FROM "
		"generate_series(1, 8000)";
	struct err e = {0};
	struct rig r;
	int64_t until = 0;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_create_table(&r, "item");
	rig_sync(&r, "    from: a\n    to: b\n    tables: [item]\n");
	if (pg_server_run(r.servers[0], "postgres",
			  "CREATE TABLE noise (t text)", &e))
		fail_msg("%s", e.text);
	for (int i = 0; i < 8; i++)
		if (pg_server_run(r.servers[0], "postgres", busy, &e))
			fail_msg("%s", e.text);
	until = stage_now_ms() + STAGE_WAIT_MS;
	while (retained(r.servers[0]) > (16 << 20)) {
		/* Says what is open; the server says it by itself only every
		 * 15 seconds, and has to twice. */
		if (pg_server_run(r.servers[0], "postgres", "CHECKPOINT", &e))
			fail_msg("%s", e.text);
		if (stage_now_ms() > until)
			stage_fail(&r.stage, "the server keeps %lld bytes",
				   (long long)retained(r.servers[0]));
		stage_nap_ms(500);
	}
	rig_finish(&r);
}

/* -- a source that wants to stop ------------------------------------------- */
enum { BALLAST_ROWS = 600, STOP_MS_MAX = 5000 };

/* More than the smallest log has room for. */
static void fill(struct rig *r)
{
	struct side_link *a = link_dial(&r->a);

	for (int i = 0; i < BALLAST_ROWS; i += 60) {
		link_mustf(a,
			   "INSERT INTO item SELECT g, 'u' || g, NULL, 0, "
			   "(SELECT string_agg(md5(g || '.' || k), '') "
			   "FROM generate_series(1, 3000) k) "
			   "FROM generate_series(%d, %d) g",
			   i + 1, i + 60);
	}
	side_hang_up(a);
}

/* A PostgreSQL that stops politely waits for those who read its log. While our
 * log is full we read nothing: it must not wait for us, and what it wrote since
 * then is captured afterwards. */
static void test_a_full_log_does_not_keep_the_source_up(void **state)
{
	struct err e = {0};
	struct rig r;

	rig_open_with(&r, SIDE_POSTGRES, SIDE_POSTGRES,
		      "limits: { log: 16MiB }");
	rig_create_table(&r, "item");
	rig_sync(&r, "    from: a\n    to: b\n    tables: [item]\n"
		     "    backlog: { at_limit: hold }\n");
	rig_stop_postgres(&r, 1);
	fill(&r);
	acts_wait_view(&r.stage,
		       &(struct acts_view){.sync = "pair",
					   .state = "degraded",
					   .problem = "the change log is full",
					   .hint = "synodctl"});
	int64_t begin = stage_now_ms();
	if (pg_server_stop(r.servers[0], &e))
		stage_fail(&r.stage, "the source: %s", e.text);
	int64_t took_ms = stage_now_ms() - begin;
	print_message("the source stopped in %lld ms\n", (long long)took_ms);
	if (took_ms > STOP_MS_MAX)
		stage_fail(&r.stage, "the source waits for us");
	for (int i = 0; i < 2; i++)
		rig_start_postgres(&r, i);
	wait_rows(&r, BALLAST_ROWS);
	rig_wait_equal(&r, "SELECT id,uid,md5(note) FROM item ORDER BY id");
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_source_never_waits),
		cmocka_unit_test(test_an_idle_database_keeps_nothing),
		cmocka_unit_test(test_a_full_log_does_not_keep_the_source_up),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.stopped", tests, NULL, NULL);
}
