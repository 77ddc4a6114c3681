#include "tests/it/connector/postgres_rig.h"

#include <stdio.h>
#include <string.h>

#include <libpq-fe.h>

#include "base/clock.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"

static struct pg_server *shared;

struct pg_server *postgres_rig_server(const char *conf)
{
	struct err e;

	if (!shared)
		rig_must(pg_server_open(&shared, conf, &e), &e);
	return shared;
}

void postgres_rig_end(void)
{
	pg_server_close(shared);
	shared = NULL;
}

void postgres_rig_super(struct rig *r, const char *sql)
{
	struct err e;

	rig_must(pg_server_run(r->server, r->database, sql, &e), &e);
}

static void create_database(struct rig *r)
{
	char sql[256];
	struct err e;

	snprintf(sql, sizeof sql, "create role %s login replication", r->user);
	rig_must(pg_server_run(r->server, "postgres", sql, &e), &e);
	snprintf(sql, sizeof sql, "create database %s owner %s", r->database,
		 r->user);
	rig_must(pg_server_run(r->server, "postgres", sql, &e), &e);
}

/* To make a database takes longer than most cases do. */
static void open_database(struct rig *r)
{
	static bool has_unnamed;
	char sql[256];

	if (r->is_unnamed)
		snprintf(r->database, sizeof r->database, "unnamed");
	r->server = postgres_rig_server(NULL);
	snprintf(r->user, sizeof r->user, "role_%.26s", r->database);
	snprintf(r->port, sizeof r->port, "%u", pg_server_port(r->server));
	if (r->is_unnamed && has_unnamed)
		postgres_rig_super(
			r,
			"set client_min_messages = warning; drop schema if "
			"exists synod, public cascade; create schema public");
	else
		create_database(r);
	has_unnamed |= r->is_unnamed;
	snprintf(sql, sizeof sql, "grant all on schema public to %s", r->user);
	postgres_rig_super(r, sql);
	r->connection.type = arena_strdup(&r->arena, "postgresql");
	rig_option(r, "host", pg_server_host(r->server));
	rig_option(r, "port", r->port);
	rig_option(r, "database", r->database);
	rig_option(r, "user", r->user);
}

/* A server has only so many slots; databases go with it. */
static void close_database(struct rig *r)
{
	rig_kind.connector->forget(&r->target, 1, NULL);
}

static void *dial(const struct rig *r)
{
	char info[256];

	snprintf(info, sizeof info,
		 "host=%s port=%s dbname=%s user=%s connect_timeout=10",
		 pg_server_dir(r->server), r->port, r->database, r->user);
	return PQconnectdb(info);
}

static bool ask(void *session, const char *sql, struct rig_answer *out)
{
	PGresult *a = PQexec(session, sql);
	ExecStatusType status = PQresultStatus(a);

	for (int row = 0; row < PQntuples(a); row++)
		for (int i = 0; i < PQnfields(a); i++)
			rig_answer_add(out, i, PQgetvalue(a, row, i));
	snprintf(out->why, sizeof out->why, "%s", PQerrorMessage(session));
	PQclear(a);
	return status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK;
}

static void hang_up(void *session)
{
	PQfinish(session);
}

static const struct rig_word *words(const struct rig *r)
{
	static const struct rig_word list[] = {{"analyze table ", "analyze "},
					       {" modify a ", " alter a type "},
					       {" modify n ", " alter n type "},
					       {" modify v ", " alter v type "},

					       {0}};

	return list;
}

static const char *numbers(void)
{
	return "generate_series(FIRST, LAST) seq";
}

/* Calls the function with its name, and with more. */
static void change_slot(struct rig *r, const char *function, const char *more)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	char sql[256];

	snprintf(sql, sizeof sql,
		 "select count(*) from pg_replication_slots where "
		 "slot_name = 'synod_01234567_%s' and active",
		 r->database);
	while (strcmp(rig_text(r, sql), "0") != 0)
		assert_true(rig_now_ms() < end_ms);
	snprintf(sql, sizeof sql, "select %s('synod_01234567_%s'%s)", function,
		 r->database, more);
	postgres_rig_super(r, sql);
}

void postgres_rig_drop_slot(struct rig *r)
{
	change_slot(r, "pg_drop_replication_slot", "");
}

void postgres_rig_create_slot(struct rig *r)
{
	change_slot(r, "pg_create_logical_replication_slot", ", 'pgoutput'");
}

static void lose(struct rig *r, const char *sql)
{
	postgres_rig_drop_slot(r);
	rig_run(r, sql);
}

static void crash(struct rig *r)
{
	struct err e;

	rig_must(pg_server_crash(r->server, &e), &e);
}

static void revive(struct rig *r)
{
	struct err e;

	rig_must(pg_server_start(r->server, &e), &e);
}

static const struct rig_alteration alterations[] = {
	{"alter table t alter a type int using a * 100", RIG_HEALS},
	{"alter table t alter a type bigint", RIG_HEALS}, /* or was computed */
	{"alter table t alter v set default 'z'", RIG_CALM},
	{"alter table t add check (id > 0)", RIG_CALM},
	{"analyze t", RIG_CALM},
	{0},
};

const struct rig_kind rig_kind = {
	.connector = &connector_postgres,
	.traits = RIG_SERVER | RIG_TRUNCATE | RIG_INSERTS | RIG_TXNS |
		  RIG_IDLE_UPDATES | RIG_CAPTURE_FENCE | RIG_ROWS_AS_THEY_WERE |
		  RIG_WIDTHS | RIG_REJECTS_IN_ORDER | RIG_SELF_DELETE |
		  RIG_HEALS_IN_LOAD,
	.open = open_database,
	.close = close_database,
	.end = postgres_rig_end,
	.dial = dial,
	.ask = ask,
	.hang_up = hang_up,
	.words = words,
	.numbers = numbers,
	.sql = {.text_type = "text",
		.checkpoint = "synod.checkpoint",
		.drop_ours = "drop schema synod cascade",
		.whole_rows = "alter table t replica identity full",
		.audit = "create function note() returns trigger language "
			 "plpgsql as $$ begin insert into public.audit values "
			 "(new.id); return null; end $$; create trigger note "
			 "after insert or update on item for each row execute "
			 "function note()"},
	.alterations = alterations,
	.altered_columns = "",
	.says = {.table = "public.t",
		 .check = "check constraint",
		 .duplicate = "duplicate key",
		 .gap = "no longer exists",
		 .new_column = "table public.t: column b was added",
		 .wider_column = "column a was widened"},
	.ousted = {ERR_NETWORK},
	.takeover_ms = 1000,
	.lose = lose,
	.crash = crash,
	.revive = revive,
	.commit_unseen = postgres_rig_commit_unseen,
	.let_go = postgres_rig_let_go,
};

PGconn *postgres_rig_commit_unseen(struct rig *r, const char *sql)
{
	struct clock clock = clock_system();

	rig_run(r, "create table d(n int)");
	postgres_rig_super(r, "alter system set synchronous_standby_names "
			      "= 'nobody'");
	postgres_rig_super(r, "select pg_reload_conf()");
	PGconn *c = rig_kind.dial(r);
	PQclear(PQexec(c, "set statement_timeout = 200"));
	/* The servers' processes learn of the standby one by one. */
	for (int64_t start_us = 0, i = 0;
	     clock_mono_us(&clock) - start_us < 200000; i++) {
		assert_true(i < 10000);
		start_us = clock_mono_us(&clock);
		PQclear(PQexec(c, "insert into d values (1)"));
		if (clock_mono_us(&clock) - start_us >= 200000)
			break;
	}
	PQclear(PQexec(c, "set statement_timeout = 0"));
	assert_int_equal(PQsendQuery(c, sql), 1);
	int64_t end_us = clock_mono_us(&clock) + 5000000;
	while (strcmp(rig_text(r, "select count(*) from pg_stat_activity "
				  "where wait_event = 'SyncRep'"),
		      "1") != 0)
		assert_true(clock_mono_us(&clock) < end_us);
	return c;
}

void postgres_rig_let_go(struct rig *r, PGconn *c)
{
	postgres_rig_super(r, "alter system reset "
			      "synchronous_standby_names");
	postgres_rig_super(r, "select pg_reload_conf()");
	PQclear(PQgetResult(c));
	PQfinish(c);
}
