/* Gaps of PostgreSQL: a slot that is dropped, made anew or loses its WAL, a
 * server that becomes an older one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/gap.h"
#include "tests/unit/applicable.h"

/* Whoever reads the slot is ended until it can be dropped. */
static const char drop_slot[] =
	"DO $$ BEGIN LOOP BEGIN "
	"PERFORM pg_terminate_backend(active_pid) FROM pg_replication_slots "
	"WHERE active; "
	"PERFORM pg_drop_replication_slot(slot_name) FROM "
	"pg_replication_slots; EXIT; "
	"EXCEPTION WHEN object_in_use THEN PERFORM pg_sleep(0.01); "
	"END; END LOOP; END $$";

/* Under our eyes. Another slot waits for this transaction, and so begins behind
 * what it changes. */
static void postgres_drops_slot(struct gap_round *r)
{
	char sql[16384];

	(void)snprintf(sql, sizeof(sql), "%s%s", gap_changes("gap"), drop_slot);
	rig_run_as_admin(&r->rig, 0, sql);
}

/* While nobody looks, and another of its name is there when we come back. */
static void postgres_makes_slot_anew(struct gap_round *r)
{
	char name[PG_SERVER_TEXT_MAX], sql[512];
	struct err e = {0};

	gap_nodes_down(r);
	if (pg_server_text(r->rig.servers[0], "app",
			   "SELECT slot_name FROM pg_replication_slots", name,
			   &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	rig_run_as_admin(&r->rig, 0, drop_slot);
	gap_change(r);
	(void)snprintf(sql, sizeof(sql),
		       "SELECT pg_create_logical_replication_slot('%s', "
		       "'pgoutput')",
		       name);
	rig_run_as_admin(&r->rig, 0, sql);
	gap_nodes_up(r);
}

/* While nobody reads it, the server keeps less than it needs. */
static void postgres_loses_wal(struct gap_round *r)
{
	char lost[PG_SERVER_TEXT_MAX] = "";
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct err e = {0};

	gap_nodes_down(r);
	gap_change(r);
	rig_run_as_admin(&r->rig, 0,
			 "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'");
	rig_run_as_admin(&r->rig, 0, "SELECT pg_reload_conf()");
	while (strcmp(lost, "t") != 0) {
		if (stage_now_ms() > until)
			stage_fail(&r->rig.stage, "the slot is never lost");
		rig_run_as_admin(&r->rig, 0, "SELECT pg_switch_wal()");
		rig_run_as_admin(&r->rig, 0, "CHECKPOINT");
		if (pg_server_text(r->rig.servers[0], "app",
				   "SELECT wal_status = 'lost' FROM "
				   "pg_replication_slots",
				   lost, &e))
			stage_fail(&r->rig.stage, "%s", e.text);
	}
	rig_run_as_admin(&r->rig, 0,
			 "ALTER SYSTEM RESET max_slot_wal_keep_size");
	rig_run_as_admin(&r->rig, 0, "SELECT pg_reload_conf()");
	gap_nodes_up(r);
}

static void postgres_backs_up(struct gap_round *r)
{
	struct err e = {0};

	if (pg_server_backup(r->rig.servers[0], &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
}

static void postgres_restores(struct gap_round *r)
{
	struct err e = {0};

	if (pg_server_restore(r->rig.servers[0], &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
}

/* A standby that had not got everything takes the primary's place. */
static void postgres_promotes(struct gap_round *r)
{
	struct err e = {0};

	if (pg_server_restore(r->rig.servers[0], &e) ||
	    pg_server_promote(r->rig.servers[0], &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
}

/* Its application is back before we are. */
static void postgres_upgrades(struct gap_round *r)
{
	struct err e = {0};

	gap_nodes_down(r);
	if (pg_server_upgrade(r->rig.servers[0], getenv("SYNOD_UPGRADE"), &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
	gap_change(r);
	gap_nodes_up(r);
}

static void postgres_upgrades_backup(struct gap_round *r)
{
	struct err e = {0};

	gap_nodes_down(r);
	if (pg_server_restore(r->rig.servers[0], &e) ||
	    pg_server_upgrade(r->rig.servers[0], getenv("SYNOD_UPGRADE"), &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
	gap_nodes_up(r);
}

/* -- which ----------------------------------------------------------------- */
static const struct gap slot_dropped = {
	.name = "PostgreSQL, slot dropped",
	.a = SIDE_POSTGRES,
	.b = SIDE_SQLITE,
	.happen = postgres_drops_slot,
};

static const struct gap slot_made_anew = {
	.name = "PostgreSQL, slot made anew",
	.a = SIDE_POSTGRES,
	.b = SIDE_POSTGRES,
	.happen = postgres_makes_slot_anew,
};

static const struct gap wal_lost = {
	.name = "PostgreSQL, WAL lost",
	.a = SIDE_POSTGRES,
	.b = SIDE_SQLITE,
	.happen = postgres_loses_wal,
};

static const struct gap older_state = {
	.name = "PostgreSQL, an older state",
	.a = SIDE_POSTGRES,
	.b = SIDE_SQLITE,
	.is_restore = true,
	.before = postgres_backs_up,
	.happen = postgres_restores,
};

static const struct gap standby_promoted = {
	.name = "PostgreSQL, a standby promoted",
	.a = SIDE_POSTGRES,
	.b = SIDE_POSTGRES,
	.before = postgres_backs_up,
	.happen = postgres_promotes,
};

static const struct gap upgraded = {
	.name = "PostgreSQL, upgraded",
	.a = SIDE_POSTGRES,
	.b = SIDE_SQLITE,
	.happen = postgres_upgrades,
};

static const struct gap backup_upgraded = {
	.name = "PostgreSQL, an older state upgraded",
	.a = SIDE_POSTGRES,
	.b = SIDE_SQLITE,
	.is_restore = true,
	.before = postgres_backs_up,
	.happen = postgres_upgrades_backup,
};

/* SYNOD_UPGRADE names the programs of the next version. */
static void test_upgrade_keeps_what_was_written_behind_it(void **state)
{
	if (!getenv("SYNOD_UPGRADE"))
		not_applicable("SYNOD_UPGRADE is not set");
	gap_heals(&upgraded);
}

static void test_upgrade_of_an_older_state_is_one(void **state)
{
	if (!getenv("SYNOD_UPGRADE"))
		not_applicable("SYNOD_UPGRADE is not set");
	gap_heals(&backup_upgraded);
}

static void test_postgres_heals_behind_a_dropped_slot(void **state)
{
	gap_heals(&slot_dropped);
}

static void test_postgres_heals_behind_an_older_state(void **state)
{
	gap_heals(&older_state);
}

static void test_nightly_postgres_heals_behind_a_slot_made_anew(void **state)
{
	gap_heals(&slot_made_anew);
}

static void test_nightly_postgres_heals_behind_lost_wal(void **state)
{
	gap_heals(&wal_lost);
}

static void test_nightly_postgres_heals_behind_a_promotion(void **state)
{
	gap_heals_behind_a_tail(&standby_promoted);
}

static void test_nightly_postgres_heals_when_its_owner_dies(void **state)
{
	gap_heals_without_its_owner(&slot_dropped);
}

/* Both have a gap then; and the partition comes later on one of them. */
static void test_postgres_keeps_rows_of_an_attached_partition(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_POSTGRES);
	rig_run_both(
		&r,
		"CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id);"
		"CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)");
	link_once(&r.a, "INSERT INTO t VALUES (1); CREATE TABLE t2 (id int "
			"PRIMARY KEY); INSERT INTO t2 VALUES (2)");
	rig_define(&r, "    between: [a, b]\n    tables: [t]\n");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t", 1);
	stage_wait_running(&r.stage);
	link_once(&r.b, "DROP TABLE t1");
	link_once(&r.a, "DROP TABLE t1; ALTER TABLE t ATTACH PARTITION t2 FOR "
			"VALUES IN (2)");
	acts_wait_letters(&r.stage, 1);
	link_once(&r.b, "CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2)");
	acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t", 1);
	rig_wait_equal(&r, "SELECT * FROM t");
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_heals_behind_a_dropped_slot),
		cmocka_unit_test(test_postgres_heals_behind_an_older_state),
		cmocka_unit_test(
			test_nightly_postgres_heals_behind_a_slot_made_anew),
		cmocka_unit_test(test_nightly_postgres_heals_behind_lost_wal),
		cmocka_unit_test(
			test_nightly_postgres_heals_behind_a_promotion),
		cmocka_unit_test(
			test_nightly_postgres_heals_when_its_owner_dies),
		cmocka_unit_test(test_upgrade_keeps_what_was_written_behind_it),
		cmocka_unit_test(test_upgrade_of_an_older_state_is_one),
		cmocka_unit_test(
			test_postgres_keeps_rows_of_an_attached_partition),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.gap_postgres", tests, NULL,
					   NULL);
}
