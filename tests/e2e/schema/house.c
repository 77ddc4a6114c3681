#include "tests/e2e/schema/house.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bench/my_server.h"
#include "bench/pg_server.h"
#include "tests/e2e/stage.h"

void house_open(struct house *h, const char *dir)
{
	*h = (struct house){.dir = dir};
}

void house_close(struct house *h)
{
	for (int i = 0; i < 2; i++) {
		pg_server_close(h->postgres[i]);
		my_server_close(h->mariadb[i]);
	}
}

/* -- databases ------------------------------------------------------------- */
static void run_postgres(struct pg_server *server, const char *database,
			 const char *sql)
{
	struct err e = {0};

	if (pg_server_run(server, database, sql, &e))
		fail_msg("%s: %s", sql, e.text);
}

static void run_mariadb(struct my_server *server, const char *sql)
{
	struct err e = {0};

	if (my_server_run(server, NULL, sql, &e))
		fail_msg("%s: %s", sql, e.text);
}

static void add_postgres(struct house *h, int i, const char *name,
			 struct side *out)
{
	struct pg_server **server = &h->postgres[i];
	struct err e = {0};
	char sql[96];

	if (!*server) {
		if (pg_server_open(server, "deadlock_timeout = 50ms", &e))
			fail_msg("%s", e.text);
		run_postgres(*server, "postgres",
			     "CREATE ROLE synod LOGIN REPLICATION");
	}
	snprintf(sql, sizeof sql, "CREATE DATABASE %s OWNER synod", name);
	run_postgres(*server, "postgres", sql);
	run_postgres(*server, name, "ALTER SCHEMA public OWNER TO synod");
	const struct side_server at = {.host = pg_server_host(*server),
				       .port = pg_server_port(*server),
				       .user = "synod"};
	side_postgres(out, name, name, &at);
}

static void add_mariadb(struct house *h, int i, const char *name,
			struct side *out)
{
	struct my_server **server = &h->mariadb[i];
	struct err e = {0};
	char sql[256];

	if (!*server) {
		if (my_server_open(server,
				   "log_bin_trust_function_creators = 1", &e))
			fail_msg("%s", e.text);
		run_mariadb(*server, "CREATE USER synod@'%'; GRANT REPLICATION "
				     "SLAVE, REPLICATION CLIENT ON *.* TO "
				     "synod@'%'");
	}
	snprintf(sql, sizeof sql,
		 "CREATE DATABASE %s CHARACTER SET utf8mb4; GRANT ALL ON %s.* "
		 "TO synod@'%%'",
		 name, name);
	run_mariadb(*server, sql);
	const struct side_server at = {.host = my_server_host(*server),
				       .port = my_server_port(*server),
				       .user = "synod",
				       .is_mysql = my_server_is_mysql()};
	side_mariadb(out, name, name, &at);
}

void house_add(struct house *h, int i, enum side_kind kind, uint64_t seed,
	       struct side *out)
{
	char name[24];

	snprintf(name, sizeof name, "%c%" PRIu64, "ab"[i], seed);
	if (kind == SIDE_POSTGRES)
		add_postgres(h, i, name, out);
	else if (kind == SIDE_MARIADB)
		add_mariadb(h, i, name, out);
	else
		side_sqlite(out, name, h->dir);
	h->old[i] = h->sides[i];
	h->sides[i] = *out;
}

/* -- what is left ---------------------------------------------------------- */
/* Its slot goes with the connection; a database that has one cannot be dropped.
 */
static void drop_postgres(struct house *h, int i, const char *name)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char sql[160], n[PG_SERVER_TEXT_MAX];
	struct err e = {0};

	snprintf(sql, sizeof sql,
		 "SELECT count(*) FROM pg_replication_slots WHERE database = "
		 "'%s'",
		 name);
	for (;;) {
		if (pg_server_text(h->postgres[i], "postgres", sql, n, &e))
			fail_msg("%s", e.text);
		if (strcmp(n, "0") == 0)
			break;
		if (stage_now_ms() > until)
			fail_msg("the slot of %s stays", name);
		stage_nap_ms(50);
	}
	snprintf(sql, sizeof sql, "DROP DATABASE %s WITH (FORCE)", name);
	run_postgres(h->postgres[i], "postgres", sql);
}

static void drop_sqlite(const struct side *s)
{
	static const char *const ends[] = {"", "-wal", "-shm"};
	char path[sizeof s->where + 8];

	for (int i = 0; i < 3; i++) {
		snprintf(path, sizeof path, "%s%s", s->where, ends[i]);
		unlink(path);
	}
}

void house_sweep(struct house *h)
{
	char sql[64];

	for (int i = 0; i < 2; i++) {
		const struct side *s = &h->old[i];
		snprintf(sql, sizeof sql, "DROP DATABASE %s", s->name);
		if (!s->name[0])
			continue;
		if (s->kind == SIDE_POSTGRES)
			drop_postgres(h, i, s->name);
		else if (s->kind == SIDE_MARIADB)
			run_mariadb(h->mariadb[i], sql);
		else
			drop_sqlite(s);
		h->old[i] = (struct side){0};
	}
}
