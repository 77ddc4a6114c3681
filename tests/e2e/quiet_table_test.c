/* An ALTER that no row shows: a table that nobody writes to reaches its copy
 * all the same, and events follow a default and NOT NULL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/altered.h"
#include "tests/e2e/peer.h"

/* -- schema: evolve -------------------------------------------------------- */
static void check_evolve(enum side_kind source)
{
	struct rig r;

	rig_open(&r, source,
		 source == SIDE_SQLITE ? SIDE_SQLITE : SIDE_POSTGRES);
	rig_run_both(
		&r,
		"CREATE TABLE item (id BIGINT PRIMARY KEY, code VARCHAR(5))");
	link_once(&r.a, "INSERT INTO item VALUES (1, 'a'), (2, 'b')");
	rig_sync(&r, "    from: a\n    to: b\n    schema: evolve\n    tables: "
		     "[item]\n");
	rig_wait_equal(&r, "SELECT id, code FROM item ORDER BY id");

	link_once(&r.a,
		  "ALTER TABLE item ADD COLUMN tax BIGINT NOT NULL DEFAULT 19");

	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	while (!altered_has_column(&r.b, "tax"))
		stage_nap_until(&r.stage, until_ms,
				"the copy lacks the column");
	rig_wait_equal(&r, "SELECT id, code, tax FROM item ORDER BY id");
	if (source != SIDE_SQLITE) {
		acts_wait_event(&r.stage, "schema_evolved");
		link_once(&r.a, "INSERT INTO item VALUES (3, 'c', 7)");
		rig_wait_equal(&r,
			       "SELECT id, code, tax FROM item ORDER BY id");
		link_oncef(&r.a, "ALTER TABLE item %s VARCHAR(50)",
			   source == SIDE_POSTGRES ? "ALTER code TYPE"
						   : "MODIFY code");
		acts_wait_number(
			&r.stage, &r.b,
			"SELECT character_maximum_length FROM "
			"information_schema.columns WHERE table_name = "
			"'item' AND column_name = 'code'",
			50);
	}
	assert_int_equal(acts_pending(&r.stage, NULL), 0);
	rig_finish(&r);
}

static void test_postgres_quiet_table_evolves(void **state)
{
	check_evolve(SIDE_POSTGRES);
}

static void test_mariadb_quiet_table_evolves(void **state)
{
	check_evolve(SIDE_MARIADB);
}

static void test_sqlite_quiet_table_evolves(void **state)
{
	check_evolve(SIDE_SQLITE);
}

static void wait_width(struct rig *r, const char *column, int width)
{
	char sql[200];

	snprintf(sql, sizeof sql,
		 "SELECT character_maximum_length FROM "
		 "information_schema.columns WHERE table_name = 'item' AND "
		 "column_name = '%s'",
		 column);
	acts_wait_number(&r->stage, &r->b, sql, width);
}

/* No capture sees these columns become wider: first the nodes are down, then
 * the capture restarts for a new column. */
static void check_unseen_widening(enum side_kind source)
{
	const char *type = source == SIDE_POSTGRES ? "TYPE" : "";
	const char *verb = source == SIDE_POSTGRES ? "ALTER" : "MODIFY";
	struct rig r;

	rig_open(&r, source, SIDE_POSTGRES);
	rig_run_both(&r, "CREATE TABLE item (id BIGINT PRIMARY KEY, code "
			 "VARCHAR(5), name VARCHAR(5), note VARCHAR(5))");
	link_once(&r.a, "ALTER TABLE item DROP COLUMN note");
	link_once(&r.a, "ALTER TABLE item ADD COLUMN note VARCHAR(9)");
	link_once(&r.a, "INSERT INTO item VALUES (1, 'a', 'b', 'c')");
	rig_sync(&r, "    from: a\n    to: b\n    schema: evolve\n    tables: "
		     "[item]\n");
	rig_wait_equal(&r, "SELECT id, code, name FROM item ORDER BY id");

	stage_kill_all(&r.stage);
	link_oncef(&r.a, "ALTER TABLE item %s code %s VARCHAR(40)", verb, type);
	link_once(&r.a, "UPDATE item SET code = 'longer than five'");
	stage_start_all(&r.stage);
	stage_wait_ready(&r.stage);
	wait_width(&r, "code", 40);
	rig_wait_equal(&r, "SELECT id, code, name FROM item ORDER BY id");

	link_once(&r.a, "ALTER TABLE item ADD COLUMN tax BIGINT");
	link_oncef(&r.a, "ALTER TABLE item %s name %s VARCHAR(30)", verb, type);
	link_oncef(&r.a, "ALTER TABLE item %s code %s VARCHAR(60)", verb, type);
	wait_width(&r, "name", 30);
	wait_width(&r, "code", 60);
	/* It was narrower in the copy from the start, and stays so. */
	wait_width(&r, "note", 5);
	assert_int_equal(acts_pending(&r.stage, NULL), 0);
	rig_finish(&r);
}

static void test_postgres_unseen_widening(void **state)
{
	check_unseen_widening(SIDE_POSTGRES);
}

static void test_mariadb_unseen_widening(void **state)
{
	check_unseen_widening(SIDE_MARIADB);
}

/* -- events ---------------------------------------------------------------- */
/* Waits until the newest message has this text. The caller frees it. */
static char *wait_message(struct rig *r, struct peer *redis, const char *text)
{
	const int64_t until_ms = stage_now_ms() + STAGE_WAIT_MS;
	char path[SCRATCH_PATH_MAX + 16];

	snprintf(path, sizeof path, "%s/newest", redis->dir.path);
	for (;;) {
		peer_run(redis,
			 "redis-cli -p %u XREVRANGE items + - COUNT 1 >newest",
			 redis->port);
		char *message = acts_read_file(path);

		if (strstr(message, text))
			return message;
		free(message);
		stage_nap_until(&r->stage, until_ms, "no message has %s", text);
	}
}

/* Column "made" has a default that the server spells in its own way: it must
 * not pass for a changed one. */
static void check_events(enum side_kind source, const char *alter)
{
	struct peer redis;
	struct rig r;

	peer_open(&redis, "redis-server");
	peer_start(&redis, "%u", redis.port);
	rig_open(&r, source, SIDE_SQLITE);
	link_oncef(
		&r.a,
		"CREATE TABLE item (id %s PRIMARY KEY, name VARCHAR(9) NOT "
		"NULL, state VARCHAR(9) DEFAULT 'gr\u00fcn', made %s DEFAULT "
		"'2020-02-03 04:05:06')",
		source == SIDE_POSTGRES ? "BIGSERIAL" : "BIGINT",
		source == SIDE_POSTGRES ? "TIMESTAMPTZ" : "TIMESTAMP NULL");
	link_once(&r.a, "INSERT INTO item (id, name) VALUES (1, 'one')");
	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s  b: {type: redis, host: "
		      "127.0.0.1, port: %u, stream: items, schemas: true}\n"
		      "syncs:\n  pair: {from: a, to: b, tables: [item]}\n",
		      r.a.yaml, redis.port);
	char *message = wait_message(&r, &redis, "\"name\":\"one\"");
	assert_non_null(
		strstr(message, "\"optional\":false,\"field\":\"name\""));
	free(message);

	link_once(&r.a, alter);
	link_once(&r.a,
		  "INSERT INTO item (id, name, state) VALUES (2, NULL, NULL)");

	message = wait_message(&r, &redis, "\"after\":{\"id\":2,");
	assert_non_null(strstr(message, "\"name\":null,\"state\":null"));
	assert_non_null(
		strstr(message, "\"optional\":true,\"field\":\"name\""));
	free(message);
	assert_int_equal(acts_pending(&r.stage, NULL), 0);
	rig_finish(&r);
	peer_close(&redis);
}

static void test_postgres_events_follow_default_and_not_null(void **state)
{
	check_events(SIDE_POSTGRES,
		     "ALTER TABLE item ALTER name DROP NOT NULL, "
		     "ALTER state DROP DEFAULT");
}

static void test_mariadb_events_follow_default_and_not_null(void **state)
{
	check_events(SIDE_MARIADB, "ALTER TABLE item MODIFY name VARCHAR(9), "
				   "ALTER state DROP DEFAULT");
}

/* SQLite has no such ALTER; its manual describes this way instead. */
static void test_sqlite_events_follow_default_and_not_null(void **state)
{
	check_events(
		SIDE_SQLITE,
		"BEGIN IMMEDIATE; PRAGMA writable_schema = ON; UPDATE "
		"sqlite_master SET sql = replace(replace(sql, ' NOT NULL', "
		"''), ' DEFAULT ''gr\u00fcn''', '') WHERE name = 'item'; "
		"CREATE TABLE new_schema_version (id); COMMIT");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_quiet_table_evolves),
		cmocka_unit_test(test_mariadb_quiet_table_evolves),
		cmocka_unit_test(test_sqlite_quiet_table_evolves),
		cmocka_unit_test(test_postgres_unseen_widening),
		cmocka_unit_test(test_mariadb_unseen_widening),
		cmocka_unit_test(
			test_postgres_events_follow_default_and_not_null),
		cmocka_unit_test(
			test_mariadb_events_follow_default_and_not_null),
		cmocka_unit_test(
			test_sqlite_events_follow_default_and_not_null),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
