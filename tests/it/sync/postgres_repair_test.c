/* Each misconfiguration of a PostgreSQL that we know of is named, and what is
 * printed as its repair repairs it: it is run, and the finding is gone. */
#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static struct rig rig;
static struct arena arena;
static struct connector_findings findings;
static struct err why;

static void must(int rc)
{
	if (rc)
		fail_msg("%s", why.text);
}

static void check(void)
{
	findings = (struct connector_findings){.arena = &arena};
	must(connector_postgres.check(&rig.target, rig.tables, rig.n_tables,
				      &findings, &why));
}

static const struct connector_finding *find(const char *part)
{
	for (size_t i = 0; i < findings.n; i++)
		if (strstr(findings.list[i].text, part))
			return &findings.list[i];
	return NULL;
}

/* A line is a statement, as a person would type them. */
static void run_repair(const char *part)
{
	const struct connector_finding *f = find(part);

	if (!f || !f->repair)
		fail_msg("nobody says, or repairs: %s", part);
	char *text = arena_strdup(&arena, f ? f->repair : "");
	for (char *line = text, *end; *line; line = end) {
		end = line + strcspn(line, "\n");
		if (*end)
			*end++ = '\0';
		postgres_rig_super(&rig, line);
	}
}

static void assert_gone(const char *part)
{
	struct timespec pause = {.tv_nsec = 20000000};

	/* A setting that is loaded anew is so a moment later. */
	for (int i = 0; i < RIG_WAIT_MS / 20; i++) {
		check();
		if (!find(part))
			return;
		nanosleep(&pause, NULL);
	}
	fail_msg("it is still said: %s", part);
}

static void assert_repairs(const char *part, bool is_fatal)
{
	check();
	const struct connector_finding *f = find(part);
	assert_non_null(f);
	assert_true(f && f->is_fatal == is_fatal);
	run_repair(part);
	assert_gone(part);
}

static void restart(void)
{
	must(pg_server_stop(rig.server, &why));
	must(pg_server_start(rig.server, &why));
}

/* -- the server ------------------------------------------------------------
 */
/* First of all: the server begins like this. */
static void test_repairs_of_settings_that_need_a_restart(void **state)
{
	static const char *const parts[] = {"wal_level is not logical",
					    "no replication slot is free",
					    "no WAL sender is free"};

	postgres_rig_server("wal_level = replica\nmax_wal_senders = 0\n"
			    "max_replication_slots = 0\n");
	rig_open(&rig, "bare");
	rig_run(&rig, "create table t(id int primary key, a int)");
	/* It is said before a table is named, too. */
	check();
	assert_non_null(find("wal_level is not logical"));
	rig_plan(&rig, 1, "t", false);
	check();
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		run_repair(parts[i]);
	restart();
	check();
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		assert_null(find(parts[i]));
	for (size_t i = 0; i < findings.n; i++)
		assert_false(findings.list[i].is_fatal);
	rig_close(&rig);
}

static void test_repairs_of_settings_that_will_hurt(void **state)
{
	rig_open(&rig, "hurt");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 1, "t", false);
	check();
	assert_null(find("max_slot_wal_keep_size"));
	assert_null(find("synchronous_standby_names"));
	postgres_rig_super(&rig,
			   "alter system set max_slot_wal_keep_size = '64MB'");
	restart();
	assert_repairs("max_slot_wal_keep_size is 64MB", false);
	postgres_rig_super(&rig,
			   "alter system set synchronous_standby_names = '*'");
	postgres_rig_super(&rig, "select pg_reload_conf()");
	for (int i = 0; i < 100 && !find("synchronous_standby_names"); i++)
		check();
	assert_repairs("synchronous_standby_names has a *", false);
	rig_run(&rig, "insert into t values (1, 1)");
	rig_close(&rig);
}

/* -- tables ----------------------------------------------------------------
 */
/* A case: what makes the trap, what is said, and whether it is fatal. */
static const struct trap {
	const char *name, *sql, *part;
	bool is_fatal, is_target;
	const char *later; /* behind the plan */
} traps[] = {
	{"key", "create table t(id int not null, a int)", "no primary key",
	 true, false, NULL},
	{"nothing",
	 "create table t(id int primary key, a int); "
	 "alter table t replica identity nothing",
	 "replica identity", true, false, NULL},
	{"unlogged", "create unlogged table t(id int primary key, a int)",
	 "unlogged", true, false, NULL},
	{"computed", "create table t(id int primary key, a int)",
	 "column a is generated", true, true,
	 "alter table t drop a, add a int generated always as (id) stored"},
	{"numbers", "create table t(id int primary key, a int)",
	 "column a is GENERATED ALWAYS AS IDENTITY", false, true,
	 "alter table t drop a, add a int generated always as identity"},
	{"late",
	 "create table t(id int, a int, constraint \"odd \"\"key\" primary key "
	 "(id) deferrable)",
	 "DEFERRABLE", true, true, NULL},
	{"rls",
	 "create table t(id int primary key, a int); alter table t enable row "
	 "level security, force row level security",
	 "row security hides rows", true, false, NULL},
	{"front",
	 "create table t(id int primary key, a int); create schema "
	 "role_front; create table t(id int primary key, a int)",
	 "role_front.t stands before it", false, false, NULL},
	{"act",
	 "create table t(id int primary key, a int); create function f() "
	 "returns trigger language plpgsql as 'begin new.a := 1; return new; "
	 "end'; create trigger \"my \"\"trigger\" before insert on t for each "
	 "row when (new.a > 0 or new.id = 1) execute function f()",
	 "has it pass over rows that arrive", false, true, NULL},
	{"rest",
	 "create table t(id int primary key, a int, \"the \"\"rest\" int not "
	 "null, kept int not null default 1, n int generated by default as "
	 "identity)",
	 "is not synced, NOT NULL", true, true, NULL},
};

/* Side and table as planned, without the columns that the test does not want.
 */
static void plan(const struct trap *t)
{
	struct connector_table *planned = rig_plan(&rig, 1, "t", false);
	Synod__Definition__Side *side =
		(Synod__Definition__Side *)(uintptr_t)planned->side;
	Synod__Definition__Table *table =
		(Synod__Definition__Table *)(uintptr_t)planned->table;

	side->is_source = !t->is_target;
	side->is_target = t->is_target;
	if (side->n_columns > 2)
		side->n_columns = table->n_fields = 2;
	/* A person names the key where the table has none. */
	table->fields[0]->is_key = true;
}

static void test_repairs_of_tables(void **state)
{
	for (size_t i = 0; i < sizeof traps / sizeof *traps; i++) {
		rig_open(&rig, traps[i].name);
		rig_run(&rig, traps[i].sql);
		plan(&traps[i]);
		if (traps[i].later)
			rig_run(&rig, traps[i].later);
		assert_repairs(traps[i].part, traps[i].is_fatal);
		for (size_t k = 0; k < findings.n; k++)
			if (findings.list[k].is_fatal)
				fail_msg("%s: %s", traps[i].name,
					 findings.list[k].text);
		rig_close(&rig);
	}
}

static void test_a_view_is_called_one(void **state)
{
	rig_open(&rig, "view");
	rig_run(&rig, "create table t(id int primary key, a int)");
	rig_plan(&rig, 1, "t", false);
	rig_run(&rig, "alter table t rename to u; create view t as "
		      "select * from u");
	check();
	assert_non_null(find("it is a view"));
	rig_close(&rig);
}

static int set_up(void **state)
{
	arena_init(&arena, 4096);
	return 0;
}

static int tear_down(void **state)
{
	arena_free(&arena);
	postgres_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_repairs_of_settings_that_need_a_restart),
		cmocka_unit_test(test_repairs_of_settings_that_will_hurt),
		cmocka_unit_test(test_repairs_of_tables),
		cmocka_unit_test(test_a_view_is_called_one),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
