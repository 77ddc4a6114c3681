/* What a connection left in a database goes when nobody needs it any more: a
 * replication slot that stays holds the log of its server until the disk is
 * full. And it does not go when the connection is back. */
#include <stdio.h>

#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

static const char ALL[] = "SELECT id, n FROM item ORDER BY id";

static void define(struct rig *r)
{
	rig_sync(r, "    between: [a, b]\n    tables: [item]\n");
}

/* Only b is left, and nothing is synced. */
static void define_nothing(struct rig *r)
{
	char text[2048];

	snprintf(text, sizeof text, "synod: 1\nconnections:\n%s", r->b.yaml);
	acts_define_all(&r->stage, text);
}

/* To a node that does not lead: then the leader looks again. */
static void move_capture(struct stage *s)
{
	unsigned to = (stage_leader(s) + 1) % STAGE_NODES;
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	acts_move(s, "a/capture", to);
	for (; stage_owner(s, "a/capture") != to; stage_nap_ms(20))
		if (stage_now_ms() > until)
			stage_fail(s, "the capture does not move");
	stage_wait_running(s);
}

static void open_pair(struct rig *r)
{
	rig_open(r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_create_table(r, "item");
	define(r);
	move_capture(&r->stage);
}

static void wait_for_no_slot(struct rig *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char n[PG_SERVER_TEXT_MAX];
	struct err e = {0};

	do {
		if (pg_server_text(r->servers[0], "postgres",
				   "SELECT count(*) FROM pg_replication_slots",
				   n, &e))
			stage_fail(&r->stage, "%s", e.text);
		if (stage_now_ms() > until)
			stage_fail(&r->stage, "%s slots stay", n);
		stage_nap_ms(100);
	} while (n[0] != '0');
}

static void test_slot_goes_though_its_owner_dies(void **state)
{
	struct rig r;

	open_pair(&r);
	unsigned owner = stage_owner(&r.stage, "a/capture");
	define_nothing(&r);
	fleet_kill(r.stage.fleet, owner);
	stage_start(&r.stage, owner);
	wait_for_no_slot(&r);
	rig_close(&r);
}

static void test_slot_stays_when_the_connection_is_back(void **state)
{
	enum { LONGER_MS = 13000 }; /* than the leader waits for its look */
	struct rig r;

	open_pair(&r);
	define_nothing(&r);
	int64_t until = stage_now_ms() + LONGER_MS;
	define(&r);
	for (int i = 1; stage_now_ms() < until; i++) {
		link_oncef(&r.a,
			   "INSERT INTO item VALUES (%d, 'x', NULL, 1, NULL)",
			   i);
		rig_wait_equal(&r, ALL);
		stage_nap_ms(200);
	}
	assert_int_equal(acts_metric(&r.stage, "synod_capture_gaps_total{side="
					       "\"a\"}"),
			 0);
	rig_finish(&r);
}

/* One way, in both directions at once: "there" is a copy of b's. */
static void define_copies(struct rig *r, const char *syncs)
{
	char text[4096];

	snprintf(text, sizeof text, "synod: 1\nconnections:\n%s%s%s", r->a.yaml,
		 r->b.yaml, syncs);
	acts_define_all(&r->stage, text);
	if (syncs[0])
		stage_wait_running(&r->stage);
}

/* A load never deletes; but a copy that was one before has nothing of its own.
 */
static void test_a_copy_that_is_put_back_loses_what_was_deleted(void **state)
{
	static const char syncs[] =
		"syncs:\n  one: { from: a, to: b, tables: [here] }\n"
		"  two: { from: b, to: a, tables: [there] }\n";
	static const char here[] = "SELECT id, n FROM here ORDER BY id";
	static const char there[] = "SELECT id, n FROM there ORDER BY id";
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_MARIADB);
	rig_run_both(&r, "CREATE TABLE here (id BIGINT PRIMARY KEY, n INT); "
			 "CREATE TABLE there (id BIGINT PRIMARY KEY, n INT)");
	link_once(&r.a, "INSERT INTO here VALUES (1, 1), (2, 2), (3, 3)");
	link_once(&r.b, "INSERT INTO there VALUES (1, 1), (2, 2), (3, 3)");
	define_copies(&r, syncs);
	rig_wait_equal(&r, here);
	rig_wait_equal(&r, there);
	define_copies(&r, "");
	link_once(&r.a, "DELETE FROM here WHERE id = 2");
	link_once(&r.b, "DELETE FROM there WHERE id = 2");
	define_copies(&r, syncs);
	rig_wait_equal(&r, here);
	rig_wait_equal(&r, there);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_slot_goes_though_its_owner_dies),
		cmocka_unit_test(test_slot_stays_when_the_connection_is_back),
		cmocka_unit_test(
			test_a_copy_that_is_put_back_loses_what_was_deleted),
	};

	return cmocka_run_group_tests_name("e2e.forget", tests, NULL, NULL);
}
