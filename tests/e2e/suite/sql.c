/* The adapters of the SQL databases: the system is rig.b. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "bench/my_server.h"
#include "bench/pg_server.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/suite/suite.h"

static struct side_link *lock_holder;
static pid_t frozen_pid; /* a process of the rig's own server; 0: none */

static void create_table(struct suite *s)
{
	link_once(&s->rig.b,
		  "CREATE TABLE item (ref INTEGER PRIMARY KEY, n INTEGER)");
	suite_connect(s, "%s", strchr(s->rig.b.yaml, ':') + 1);
}

static void put_rows(struct suite *s, int first, int last)
{
	suite_insert(&s->rig.b, first, last);
}

static void read_rows(struct suite *s)
{
	suite_select(s, &s->rig.b);
}

static bool hold_lock(struct suite *s, const char *sql)
{
	lock_holder = link_dial(&s->rig.b);
	link_must(lock_holder, sql);
	return true;
}

static bool freeze_process(int64_t pid)
{
	assert_true(pid > 1);
	frozen_pid = (pid_t)pid;
	assert_int_equal(kill(frozen_pid, SIGSTOP), 0);
	return true;
}

static void release_all(struct suite *s)
{
	side_hang_up(lock_holder);
	lock_holder = NULL;
	if (frozen_pid)
		(void)kill(frozen_pid, SIGCONT);
	frozen_pid = 0;
}

/* -- PostgreSQL ------------------------------------------------------------ */
static void open_postgres(struct suite *s)
{
	static const char *const limits[] = {
		"ALTER ROLE synod CONNECTION LIMIT 6",
		"ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'",
		"ALTER SYSTEM SET logical_decoding_work_mem = '64kB'",
		"ALTER SYSTEM SET work_mem = '64kB'",
		"ALTER SYSTEM SET temp_file_limit = '1MB'",
		"ALTER SYSTEM SET statement_timeout = '3s'",
		"ALTER SYSTEM SET idle_in_transaction_session_timeout = '1s'",
		"ALTER SYSTEM SET wal_sender_timeout = '2s'",
		"SELECT pg_reload_conf()",
		NULL};

	create_table(s);
	for (size_t i = 0; s->is_tight && limits[i]; i++)
		rig_run_as_admin(&s->rig, 1, limits[i]);
}

static void set_postgres_down(struct suite *s, bool is_down)
{
	if (is_down)
		rig_stop_postgres(&s->rig, 1);
	else
		rig_start_postgres(&s->rig, 1);
}

/* Of a source only the WAL sender stands still: queries are answered. */
static bool set_postgres_frozen(struct suite *s, bool is_frozen)
{
	if (!is_frozen) {
		release_all(s);
		return true;
	}
	if (!s->is_source)
		return hold_lock(s, "BEGIN; LOCK TABLE item");
	return freeze_process(link_number_once(
		&s->rig.b, "SELECT max(active_pid) FROM pg_replication_slots"));
}

const struct suite_adapter suite_postgres = {
	.name = "postgres",
	.type = "postgresql",
	.side = SIDE_POSTGRES,
	.open = open_postgres,
	.release = release_all,
	.put = put_rows,
	.read = read_rows,
	.set_down = set_postgres_down,
	.set_frozen = set_postgres_frozen,
};

/* -- MariaDB and MySQL ----------------------------------------------------- */
static void prepare_mysql(struct suite *s)
{
	if (my_server_is_mysql())
		return;
	print_message("skipped: " MY_SERVER_MYSQLD " is not set\n");
	skip();
}

static void open_mariadb(struct suite *s)
{
	create_table(s);
	if (s->is_tight)
		rig_run_as_admin(
			&s->rig, 1,
			"SET GLOBAL max_allowed_packet = 16384, "
			"GLOBAL max_binlog_size = 4096, "
			"GLOBAL max_prepared_stmt_count = 16, "
			"GLOBAL wait_timeout = 2; ALTER USER synod@'%' "
			"WITH MAX_USER_CONNECTIONS 6");
}

static void set_mariadb_down(struct suite *s, bool is_down)
{
	struct my_server *server = s->rig.my_servers[1];
	struct err e = {0};

	if (is_down ? my_server_stop(server, &e)
		    : my_server_start(server, NULL, &e))
		stage_fail(&s->rig.stage, "%s", e.text);
}

static bool set_mariadb_frozen(struct suite *s, bool is_frozen)
{
	char path[MY_SERVER_TEXT_MAX];

	if (!is_frozen) {
		release_all(s);
		return true;
	}
	assert_int_equal(my_server_text(s->rig.my_servers[1], NULL,
					"SELECT @@pid_file", path, NULL),
			 0);
	char *text = acts_read_file(path);
	const int64_t pid = strtoll(text, NULL, 10);

	free(text);
	return freeze_process(pid);
}

#define MARIADB_ADAPTER                                                     \
	.side = SIDE_MARIADB, .open = open_mariadb, .release = release_all, \
	.put = put_rows, .read = read_rows, .set_down = set_mariadb_down,   \
	.set_frozen = set_mariadb_frozen

const struct suite_adapter suite_mariadb = {
	.name = "mariadb", .type = "mariadb", MARIADB_ADAPTER};
const struct suite_adapter suite_mysql = {.name = "mysql",
					  .type = "mysql",
					  .prepare = prepare_mysql,
					  MARIADB_ADAPTER};

/* -- SQLite ---------------------------------------------------------------- */
/* A writer keeps other writers out, and no reader. */
static bool set_sqlite_frozen(struct suite *s, bool is_frozen)
{
	release_all(s);
	return !is_frozen || (!s->is_source && hold_lock(s, "BEGIN IMMEDIATE"));
}

const struct suite_adapter suite_sqlite = {
	.name = "sqlite",
	.type = "sqlite",
	.has_no_limits = true,
	.open = create_table,
	.release = release_all,
	.put = put_rows,
	.read = read_rows,
	.set_frozen = set_sqlite_frozen,
};
