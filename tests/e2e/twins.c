#include "tests/e2e/twins.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/my_server.h"
#include "bench/pg_server.h"

static void must(struct twins *t, int error, const struct err *e)
{
	if (error)
		stage_fail(&t->rig->stage, "%s", e->text);
}

static void pg_must(struct twins *t, struct pg_server *s, const char *sql)
{
	struct err e = {0};

	must(t, pg_server_run(s, "postgres", sql, &e), &e);
}

static bool pg_holds(struct twins *t, struct pg_server *s, const char *sql)
{
	char text[PG_SERVER_TEXT_MAX];
	struct err e = {0};

	must(t, pg_server_text(s, "postgres", sql, text, &e), &e);
	return text[0] == 't';
}

static void my_must(struct twins *t, struct my_server *s, const char *sql)
{
	struct err e = {0};

	must(t, my_server_run(s, NULL, sql, &e), &e);
}

/* -- PostgreSQL ------------------------------------------------------------ */
/* From 17 on the standby keeps our slot, too. */
static void pg_rejoin(struct twins *t)
{
	struct pg_server *primary = t->rig->servers[0];
	const bool keeps_slots = pg_holds(
		t, primary,
		"SELECT current_setting('server_version_num')::int >= 170000");
	struct err e = {0};

	must(t,
	     pg_server_follow(t->pg, primary,
			      keeps_slots ? "hot_standby_feedback = on\n"
					    "sync_replication_slots = on"
					  : NULL,
			      &e),
	     &e);
}

static void pg_cut(struct twins *t)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	pg_must(t, t->pg, "ALTER SYSTEM SET primary_conninfo = ''");
	pg_must(t, t->pg, "SELECT pg_reload_conf()");
	while (pg_holds(t, t->pg,
			"SELECT count(*) > 0 FROM pg_stat_wal_receiver"))
		if (stage_now_ms() > until)
			stage_fail(&t->rig->stage, "the standby goes on");
}

static void pg_open(struct twins *t)
{
	struct err e = {0};

	must(t, pg_server_open(&t->pg, NULL, &e), &e);
	pg_rejoin(t);
	struct side_server server = {.host = pg_server_host(t->pg),
				     .port = pg_server_port(t->pg),
				     .user = "synod"};
	side_postgres(&t->standby, "a", "app", &server);
	server.host = "\"127.0.0.1,127.0.0.2\"";
	side_postgres(&t->both, "a", "app", &server);
}

/* -- MariaDB and MySQL ----------------------------------------------------- */
static const char *my_word(const char *of_mariadb, const char *of_mysql)
{
	return my_server_is_mysql() ? of_mysql : of_mariadb;
}

/* Each is read only when it starts, as fail-over managers want it. */
static const char *my_conf(int server_id)
{
	static char conf[256];

	(void)snprintf(conf, sizeof conf, "server-id=%d\nread-only\n%s",
		       server_id,
		       my_word("log-slave-updates\n",
			       "gtid-mode=ON\nenforce-gtid-consistency=ON\n"));
	return conf;
}

static void my_rejoin(struct twins *t)
{
	struct my_server *primary = t->rig->my_servers[0];
	struct err e = {0};
	char sql[512];

	must(t, my_server_clone(t->my, primary, &e), &e);
	(void)snprintf(
		sql, sizeof sql, "%s = %u; %s",
		my_word("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos; CHANGE "
			"MASTER TO master_host = '127.0.0.1', master_user = "
			"'synod', master_use_gtid = slave_pos, master_port",
			"CHANGE REPLICATION SOURCE TO source_host = "
			"'127.0.0.1', source_user = 'synod', source_ssl = 1, "
			"source_auto_position = 1, source_port"),
		my_server_port(primary),
		my_word("START SLAVE", "START REPLICA"));
	my_must(t, t->my, sql);
}

/* Until the replica has applied what the query names, of this server. */
static void my_await(struct twins *t, struct my_server *of, const char *gtids)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char text[2][MY_SERVER_TEXT_MAX] = {"", "?"};
	struct err e = {0};

	while (strcmp(text[0], text[1]) != 0) {
		if (stage_now_ms() > until)
			stage_fail(&t->rig->stage, "the replica stays behind");
		stage_nap_ms(10);
		must(t, my_server_text(of, NULL, gtids, text[0], &e), &e);
		must(t, my_server_text(t->my, NULL, gtids, text[1], &e), &e);
	}
}

static void my_open(struct twins *t)
{
	struct my_server *primary = t->rig->my_servers[0];
	struct err e = {0};
	char hosts[64];

	must(t,
	     my_server_stop(primary, &e) ||
		     my_server_start(primary, my_conf(1), &e) ||
		     my_server_open(&t->my, my_conf(2), &e),
	     &e);
	my_must(t, primary, "SET GLOBAL read_only = 0");
	my_rejoin(t);
	struct side_server server = {.host = my_server_host(t->my),
				     .port = my_server_port(t->my),
				     .user = "synod",
				     .is_mysql = my_server_is_mysql()};
	side_mariadb(&t->standby, "a", "app", &server);
	(void)snprintf(hosts, sizeof hosts, "\"127.0.0.1:%u,127.0.0.1\"",
		       my_server_port(primary));
	server.host = hosts;
	side_mariadb(&t->both, "a", "app", &server);
}

/* -- either ---------------------------------------------------------------- */
void twins_open(struct twins *t, struct rig *r)
{
	*t = (struct twins){.rig = r};
	if (r->a.kind == SIDE_POSTGRES)
		pg_open(t);
	else
		my_open(t);
}

void twins_close(struct twins *t)
{
	pg_server_close(t->pg);
	my_server_close(t->my);
	*t = (struct twins){0};
}

void twins_cut(struct twins *t)
{
	if (t->pg)
		pg_cut(t);
	else
		my_must(t, t->my, my_word("STOP SLAVE", "STOP REPLICA"));
}

void twins_stop_at_point(struct twins *t)
{
	const int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct err e = {0};

	pg_must(t, t->pg, "ALTER SYSTEM SET recovery_target_name = 'now'");
	must(t, pg_server_stop(t->pg, &e) || pg_server_start(t->pg, &e), &e);
	pg_must(t, t->rig->servers[0], "SELECT pg_create_restore_point('now')");
	pg_must(t, t->rig->servers[0], "CHECKPOINT");
	while (!pg_holds(t, t->pg, "SELECT pg_is_wal_replay_paused()"))
		if (stage_now_ms() > until)
			stage_fail(&t->rig->stage, "the standby goes on");
}

void twins_kill(struct twins *t)
{
	struct err e = {0};

	must(t,
	     t->pg ? pg_server_crash(t->rig->servers[0], &e)
		   : my_server_crash(t->rig->my_servers[0], &e),
	     &e);
}

void twins_retire(struct twins *t)
{
	struct my_server *primary = t->rig->my_servers[0];
	struct err e = {0};

	if (t->pg) {
		must(t, pg_server_stop(t->rig->servers[0], &e), &e);
		return;
	}
	my_must(t, primary, "SET GLOBAL read_only = 1");
	my_await(t, primary,
		 my_word("SELECT @@gtid_binlog_pos",
			 "SELECT SHA2(@@gtid_executed, 256)"));
}

void twins_promote(struct twins *t)
{
	struct rig *r = t->rig;
	const struct twins was = *t;

	if (t->pg)
		pg_must(t, t->pg, "SELECT pg_promote()");
	else
		my_must(t, t->my,
			my_word("STOP SLAVE; RESET SLAVE ALL; SET GLOBAL "
				"read_only = 0",
				"STOP REPLICA; RESET REPLICA ALL; SET GLOBAL "
				"read_only = 0"));
	t->pg = r->servers[0];
	t->my = r->my_servers[0];
	t->standby = r->a;
	r->servers[0] = was.pg;
	r->my_servers[0] = was.my;
	r->a = was.standby;
}

void twins_revive(struct twins *t)
{
	struct err e = {0};

	must(t,
	     t->pg ? pg_server_start(t->pg, &e)
		   : my_server_start(t->my, NULL, &e),
	     &e);
	if (t->my)
		my_must(t, t->my, "SET GLOBAL read_only = 0");
}

void twins_rejoin(struct twins *t)
{
	if (t->pg)
		pg_rejoin(t);
	else
		my_rejoin(t);
}
