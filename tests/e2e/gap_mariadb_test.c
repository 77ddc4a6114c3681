/* Gaps of MariaDB: binlogs that are purged or hold statements, a server that
 * becomes an older one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/my_server.h"
#include "tests/e2e/gap.h"

static const char *first_binlog(struct gap_round *r)
{
	static char name[MY_SERVER_TEXT_MAX];
	struct err e = {0};

	if (my_server_text(r->rig.my_servers[0], NULL, "SHOW BINARY LOGS", name,
			   &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	return name;
}

/* The server keeps binlogs that somebody reads or that it needs itself, and
 * learns late that it is so no more. */
static void mariadb_purges(struct gap_round *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char was[MY_SERVER_TEXT_MAX];

	gap_nodes_down(r);
	gap_change(r);
	(void)snprintf(was, sizeof(was), "%s", first_binlog(r));
	rig_run_as_admin(&r->rig, 0, "FLUSH BINARY LOGS");
	while (strcmp(first_binlog(r), was) == 0) {
		if (stage_now_ms() > until)
			stage_fail(&r->rig.stage, "%s stays", was);
		rig_run_as_admin(
			&r->rig, 0,
			"PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY");
	}
	gap_nodes_up(r);
}

static void mariadb_resets(struct gap_round *r)
{
	gap_nodes_down(r);
	gap_change(r);
	rig_run_as_admin(&r->rig, 0, "RESET MASTER");
	gap_nodes_up(r);
}

/* Through a view that the text names instead of the table. */
static void mariadb_writes_statements(struct gap_round *r)
{
	static char sql[9000];
	size_t n = 0;

	n += (size_t)snprintf(sql, sizeof(sql),
			      "CREATE VIEW seen AS SELECT * FROM item; SET "
			      "binlog_format = STATEMENT; ");
	for (const char *at = gap_changes("gap"); *at;) {
		bool is_named = strncmp(at, " item ", 6) == 0;
		n += (size_t)snprintf(sql + n, sizeof(sql) - n, "%.*s",
				      is_named ? 6 : 1,
				      is_named ? " seen " : at);
		at += is_named ? 6 : 1;
	}
	rig_run_as_admin(&r->rig, 0, sql);
}

static void mariadb_backs_up(struct gap_round *r)
{
	struct err e = {0};

	if (my_server_backup(r->rig.my_servers[0], &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
}

/* Servers are told apart by the second of their start: one that began in the
 * same second as the one before it would be taken for that. */
static void wait_another_second(struct gap_round *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char up_s[MY_SERVER_TEXT_MAX], sql[128];
	struct err e = {0};

	snprintf(sql, sizeof(sql),
		 "SELECT variable_value FROM %s_schema.global_status "
		 "WHERE variable_name = 'UPTIME'",
		 my_server_is_mysql() ? "performance" : "information");
	do {
		if (my_server_text(r->rig.my_servers[0], NULL, sql, up_s, &e))
			stage_fail(&r->rig.stage, "%s", e.text);
		if (stage_now_ms() > until)
			stage_fail(&r->rig.stage, "its clock stands still");
		stage_nap_ms(50);
	} while (strtol(up_s, NULL, 10) < 2);
}

static void mariadb_restores(struct gap_round *r)
{
	struct err e = {0};

	wait_another_second(r);
	if (my_server_restore(r->rig.my_servers[0], &e))
		stage_fail(&r->rig.stage, "%s", e.text);
	gap_dial_again(r);
}

/* -- which ----------------------------------------------------------------- */
static const struct gap purged = {
	.name = "MariaDB, purged",
	.a = SIDE_MARIADB,
	.b = SIDE_SQLITE,
	.happen = mariadb_purges,
};

static const struct gap reset_master = {
	.name = "MariaDB, RESET MASTER",
	.a = SIDE_MARIADB,
	.b = SIDE_SQLITE,
	.happen = mariadb_resets,
};

static const struct gap older_state = {
	.name = "MariaDB, an older state",
	.a = SIDE_MARIADB,
	.b = SIDE_SQLITE,
	.is_restore = true,
	.before = mariadb_backs_up,
	.happen = mariadb_restores,
};

static const struct gap statements = {
	.name = "MariaDB, statements",
	.a = SIDE_MARIADB,
	.b = SIDE_SQLITE,
	.happen = mariadb_writes_statements,
};

static void test_mariadb_heals_behind_a_purge(void **state)
{
	gap_heals(&purged);
}

static void test_mariadb_heals_behind_an_older_state(void **state)
{
	gap_heals(&older_state);
}

static void test_mariadb_heals_behind_statements(void **state)
{
	gap_heals(&statements);
}

static void test_nightly_mariadb_heals_behind_a_reset(void **state)
{
	gap_heals(&reset_master);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_mariadb_heals_behind_a_purge),
		cmocka_unit_test(test_mariadb_heals_behind_an_older_state),
		cmocka_unit_test(test_mariadb_heals_behind_statements),
		cmocka_unit_test(test_nightly_mariadb_heals_behind_a_reset),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.gap_mariadb", tests, NULL,
					   NULL);
}
