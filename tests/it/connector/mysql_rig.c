#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mysql.h>

#include "connectors/kinds.h"
#include "connectors/mysql/flavour.h"

static struct my_server *shared;

struct my_server *mysql_rig_server(const char *conf)
{
	struct err e;

	if (!conf && my_server_is_mysql() && getenv("SYNOD_GTIDS"))
		conf = MYSQL_RIG_GTIDS;
	if (!shared)
		rig_must(my_server_open(&shared, conf, &e), &e);
	return shared;
}

void mysql_rig_end(void)
{
	my_server_close(shared);
	shared = NULL;
}

unsigned mysql_rig_mysql(struct my_server *server)
{
	static char version[MY_SERVER_TEXT_MAX];
	struct err e;

	if (!my_server_is_mysql())
		return 0;
	if (!version[0])
		rig_must(my_server_text(server, NULL, "select version()",
					version, &e),
			 &e);
	return my_flavour_of(version).version;
}

static void open_database(struct rig *r)
{
	char sql[512];
	struct err e;

	r->server = mysql_rig_server(NULL);
	snprintf(r->user, sizeof r->user, "u_%.29s", r->database);
	snprintf(r->port, sizeof r->port, "%u", my_server_port(r->server));
	snprintf(
		sql, sizeof sql,
		"create database %s character set utf8mb4; create user "
		"%s@'%%' identified by 'secret'; grant all on %s.* to %s@'%%'; "
		"grant replication slave, %s on *.* to %s@'%%'",
		r->database, r->user, r->database, r->user,
		my_server_is_mysql() ? "replication client" : "binlog monitor",
		r->user);
	rig_must(my_server_run(r->server, NULL, sql, &e), &e);
	r->connection.type = arena_strdup(
		&r->arena, my_server_is_mysql() ? "mysql" : "mariadb");
	rig_option(r, "host", my_server_host(r->server));
	rig_option(r, "port", r->port);
	rig_option(r, "database", r->database);
	rig_option(r, "user", r->user);
	rig_option(r, "password", "secret");
}

static void *dial(const struct rig *r)
{
	MYSQL *c = mysql_init(NULL);

	mysql_optionsv(c, MYSQL_SET_CHARSET_NAME, "utf8mb4");
	if (!mysql_real_connect(c, NULL, MY_SERVER_USER, "", r->database, 0,
				my_server_socket(r->server),
				CLIENT_MULTI_STATEMENTS))
		fail_msg("%s", mysql_error(c));
	return c;
}

static bool ask(void *session, const char *sql, struct rig_answer *out)
{
	int next = mysql_query(session, sql);

	for (; next == 0; next = mysql_next_result(session)) {
		MYSQL_RES *rows = mysql_store_result(session);
		if (!rows && mysql_errno(session))
			break;
		if (!rows)
			continue;
		out->text.len = out->n_rows = 0;
		for (MYSQL_ROW row; (row = mysql_fetch_row(rows));)
			for (int i = 0; i < (int)mysql_num_fields(rows); i++)
				rig_answer_add(out, i,
					       row[i] ? row[i] : "NULL");
		mysql_free_result(rows);
	}
	snprintf(out->why, sizeof out->why, "%s", mysql_error(session));
	return mysql_errno(session) == 0;
}

static void hang_up(void *session)
{
	mysql_close(session);
}

/* What MySQL calls otherwise; the first two from 8.1 on. */
static const struct rig_word *words(const struct rig *r)
{
	static const struct rig_word list[] = {
		{"show master status", "show binary log status"},
		{"reset master", "reset binary logs and gtids"},
		{"set skip_replication = 1", "set @synod_applies = 1"},
		{" compressed", ""},
		{"k uuid ", "k char(36) character set ascii "},
		{"k inet6 ", "k varchar(45) character set ascii "},
		{" uuid,", " char(36) character set ascii,"},
		{" inet4,", " varchar(15),"},
		{" inet6,", " varchar(45),"},
		{"utf8mb4_nopad_bin", "utf8mb4_0900_bin"},
		{"latin1_nopad_bin", "latin1_bin"},
		{0}};
	unsigned version = mysql_rig_mysql(r->server);

	return version ? list + (version < 80100 ? 2 : 0) : NULL;
}

static const char *numbers(void)
{
	return my_server_is_mysql() ? RIG_NUMBERS : NULL;
}

/* The server keeps a binlog that somebody reads, or that a recovery needs, and
 * learns late that it is so no more. */
void mysql_rig_purge(struct rig *r)
{
	int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	char last[64];

	rig_run(r, "flush binary logs; flush binary logs");
	snprintf(last, sizeof last, "%s", rig_text(r, "show master status"));
	while (strcmp(rig_text(r, "show binary logs"), last) != 0) {
		assert_true(rig_now_ms() < end_ms);
		rig_run(r, "purge binary logs before now() + interval 1 day");
	}
}

static void lose(struct rig *r, const char *sql)
{
	rig_run(r, sql);
	mysql_rig_purge(r);
}

static void crash(struct rig *r)
{
	struct err e;

	rig_must(my_server_crash(r->server, &e), &e);
}

static void revive(struct rig *r)
{
	struct err e;

	rig_must(my_server_start(r->server, NULL, &e), &e);
}

/* A MySQL tells its replicas of a transaction before others see it: here for a
 * time that is much longer than a read takes. */
static void delay_commits(struct rig *r, bool is_delayed)
{
	if (my_server_is_mysql())
		rig_run(r, is_delayed ? "set global sync_binlog = 0, "
					"binlog_group_commit_sync_delay = 20000"
				      : "set global sync_binlog = 1, "
					"binlog_group_commit_sync_delay = 0");
}

static const struct rig_alteration alterations[] = {
	{"alter table t rename column a to b, rename column b to a", RIG_HEALS},
	{"alter table t change a b int, change b a int", RIG_HEALS},
	{"set sql_mode = ''; alter table t modify e enum('x')", RIG_HEALS},
	{"alter table t modify n decimal(12,0); alter table t modify n "
	 "decimal(12,1)",
	 RIG_HEALS},
	{"alter table t add index (a)", RIG_CALM},
	{"alter table t modify a int comment 'change a b'", RIG_CALM_IF_READ},
	{"alter table t change column a a int default 3", RIG_CALM_IF_READ},
	{"alter table t modify e enum('x','z')", RIG_CALM_IF_READ},
	{0},
};

const struct rig_kind rig_kind = {
	.connector = &connector_mariadb,
	.traits = RIG_SERVER | RIG_TRUNCATE | RIG_INSERTS | RIG_TXNS |
		  RIG_ROWS_AS_THEY_WERE | RIG_WIDTHS | RIG_REJECTS_IN_ORDER |
		  RIG_ALTER_IS_GAP,
	.open = open_database,
	.end = mysql_rig_end,
	.dial = dial,
	.ask = ask,
	.hang_up = hang_up,
	.words = words,
	.numbers = numbers,
	.sql = {.text_type = "varchar(100)",
		.checkpoint = "_synod_checkpoint",
		.drop_ours = "drop table _synod_checkpoint",
		.turn_log = "flush binary logs",
		.audit = "create trigger i after insert on item for each row "
			 "insert into audit values (new.id); create trigger u "
			 "after update on item for each row insert into audit "
			 "values (new.id)"},
	.alterations = alterations,
	.altered_columns = ", e enum('x','y') default 'y'",
	.says = {.table = "table t",
		 .check = "constraint",
		 .duplicate = "Duplicate entry",
		 .gap = "was purged",
		 .new_column = "table t: column b was added",
		 .wider_column = "table t: column a was widened"},
	.ousted = {ERR_BUSY, ERR_NETWORK},
	.takeover_ms = 4000,
	.lose = lose,
	.crash = crash,
	.revive = revive,
	.delay_commits = delay_commits,
	.waits_for_writers = my_server_is_mysql,
};
