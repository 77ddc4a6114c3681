#include "tests/it/types/end.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <libpq-fe.h>
#include <mysql.h>
#include <sqlite3.h>

#include "bench/my_server.h"
#include "bench/pg_server.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"

static const char cluster[] = "0123456789abcdef0123456789abcdef";
static struct pg_server *postgres;
static struct my_server *mariadb;

static void must(int error, const struct err *e)
{
	if (error)
		fail_msg("%s: %s", err_name(error), e->text);
}

static void option(struct end *end, const char *name, const char *value)
{
	size_t n = end->connection.n_options++;

	synod__definition__option__init(&end->options[n]);
	end->options[n].name = arena_strdup(&end->arena, name);
	end->options[n].value = arena_strdup(&end->arena, value);
	end->option_list[n] = &end->options[n];
}

/* -- PostgreSQL ------------------------------------------------------------ */
static int open_postgres(struct end *end)
{
	char text[256];
	struct err e = {0};

	int rc = postgres ? 0 : pg_server_open(&postgres, "fsync = off\n", &e);
	if (rc == ERR_NOTFOUND)
		return rc;
	must(rc, &e);
	snprintf(text, sizeof text, "create role %s login replication",
		 end->user);
	must(pg_server_run(postgres, "postgres", text, &e), &e);
	snprintf(text, sizeof text, "create database %s owner %s", end->name,
		 end->user);
	must(pg_server_run(postgres, "postgres", text, &e), &e);
	snprintf(text, sizeof text, "grant all on schema public to %s",
		 end->user);
	must(pg_server_run(postgres, end->name, text, &e), &e);
	snprintf(end->port, sizeof end->port, "%u", pg_server_port(postgres));
	option(end, "host", pg_server_host(postgres));
	option(end, "port", end->port);
	option(end, "database", end->name);
	option(end, "user", end->user);
	snprintf(text, sizeof text,
		 "host=%s port=%s dbname=%s user=%s options='-c timezone=UTC'",
		 pg_server_dir(postgres), end->port, end->name, end->user);
	end->client = PQconnectdb(text);
	assert_int_equal(PQstatus(end->client), CONNECTION_OK);
	return 0;
}

static bool run_postgres(struct end *end, const char *sql)
{
	PGresult *r = PQexec(end->client, sql);
	ExecStatusType status = PQresultStatus(r);

	PQclear(r);
	return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
}

static void read_postgres(struct end *end, const char *sql,
			  struct end_cell *out, size_t n)
{
	PGresult *r = PQexec(end->client, sql);

	if (PQresultStatus(r) != PGRES_TUPLES_OK)
		fail_msg("%s: %s", sql, PQerrorMessage(end->client));
	for (int i = 0; i < PQntuples(r); i++) {
		size_t id = strtoul(PQgetvalue(r, i, 0), NULL, 10);
		size_t len = (size_t)PQgetlength(r, i, 1);
		assert_true(id < n);
		out[id] = (struct end_cell){
			.is_there = true,
			.is_null = PQgetisnull(r, i, 1),
			.text = {arena_copy(&end->arena, PQgetvalue(r, i, 1),
					    len + 1),
				 len}};
	}
	PQclear(r);
}

/* -- MariaDB --------------------------------------------------------------- */
static int open_mariadb(struct end *end)
{
	char text[512];
	struct err e = {0};

	int rc = mariadb ? 0
			 : my_server_open(&mariadb,
					  "sync_binlog=0\ninnodb_flush_log_at_"
					  "trx_commit=0\n",
					  &e);
	if (rc == ERR_NOTFOUND)
		return rc;
	must(rc, &e);
	snprintf(
		text, sizeof text,
		"create database %s character set utf8mb4; create user "
		"%s@'%%' identified by 'x'; grant all on %s.* to %s@'%%'; "
		"grant replication slave, replication client on *.* to %s@'%%'",
		end->name, end->user, end->name, end->user, end->user);
	must(my_server_run(mariadb, NULL, text, &e), &e);
	snprintf(end->port, sizeof end->port, "%u", my_server_port(mariadb));
	option(end, "host", my_server_host(mariadb));
	option(end, "port", end->port);
	option(end, "database", end->name);
	option(end, "user", end->user);
	option(end, "password", "x");
	MYSQL *client = mysql_init(NULL);
	mysql_options(client, MYSQL_SET_CHARSET_NAME, "utf8mb4");
	if (!mysql_real_connect(client, my_server_host(mariadb), end->user, "x",
				end->name, my_server_port(mariadb), NULL, 0))
		fail_msg("%s", mysql_error(client));
	end->client = client;
	end_run(end, "set time_zone = '+00:00', sql_mode = "
		     "'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES'");
	return 0;
}

static void read_mariadb(struct end *end, const char *sql, struct end_cell *out,
			 size_t n)
{
	MYSQL_ROW row;

	if (mysql_query(end->client, sql))
		fail_msg("%s: %s", sql, mysql_error(end->client));
	MYSQL_RES *r = mysql_store_result(end->client);
	while ((row = mysql_fetch_row(r))) {
		const unsigned long *lens = mysql_fetch_lengths(r);
		size_t id = strtoul(row[0], NULL, 10);
		assert_true(id < n);
		out[id] = (struct end_cell){
			.is_there = true,
			.is_null = row[1] == NULL,
			.text = {arena_copy(&end->arena, row[1] ? row[1] : "",
					    lens[1]),
				 lens[1]}};
	}
	mysql_free_result(r);
}

/* -- SQLite ---------------------------------------------------------------- */
static int open_sqlite(struct end *end)
{
	const char *tmp = getenv("TMPDIR");

	snprintf(end->dir, sizeof end->dir, "%s/synod-types-XXXXXX",
		 tmp && strlen(tmp) < 40 ? tmp : "/tmp");
	assert_non_null(mkdtemp(end->dir));
	snprintf(end->path, sizeof end->path, "%s/a.db", end->dir);
	sqlite3 *db = NULL;
	assert_int_equal(sqlite3_open(end->path, &db), SQLITE_OK);
	sqlite3_busy_timeout(db, 10000);
	end->client = db;
	option(end, "path", end->path);
	end_run(end, "PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF");
	return 0;
}

static void put_cell(sqlite3_stmt *row, struct value_buf *buf)
{
	char line[32];

	switch (sqlite3_column_type(row, 1)) {
	case SQLITE_INTEGER:
		snprintf(line, sizeof line, "%lld",
			 (long long)sqlite3_column_int64(row, 1));
		value_buf_put(buf, line, strlen(line));
		break;
	case SQLITE_FLOAT:
		text_write_f64(buf, sqlite3_column_double(row, 1));
		break;
	case SQLITE_BLOB:
		text_write_bytes(
			buf,
			(struct bytes){sqlite3_column_blob(row, 1),
				       (size_t)sqlite3_column_bytes(row, 1)});
		break;
	default:
		if (sqlite3_column_text(row, 1))
			value_buf_put(buf, sqlite3_column_text(row, 1),
				      (size_t)sqlite3_column_bytes(row, 1));
		break;
	}
}

static void read_sqlite(struct end *end, const char *sql, struct end_cell *out,
			size_t n)
{
	sqlite3_stmt *row = NULL;

	if (sqlite3_prepare_v2(end->client, sql, -1, &row, NULL))
		fail_msg("%s: %s", sql, sqlite3_errmsg(end->client));
	while (sqlite3_step(row) == SQLITE_ROW) {
		size_t id = (size_t)sqlite3_column_int64(row, 0);
		struct value_buf buf = {0};
		assert_true(id < n);
		put_cell(row, &buf);
		out[id] = (struct end_cell){
			.is_there = true,
			.is_null = sqlite3_column_type(row, 1) == SQLITE_NULL,
			.text = {arena_copy(&end->arena,
					    buf.len ? (const char *)buf.data
						    : "",
					    buf.len),
				 buf.len}};
		value_buf_free(&buf);
	}
	sqlite3_finalize(row);
}

static void close_sqlite(struct end *end)
{
	static const char *const tails[] = {"", "-wal", "-shm"};
	char path[128];

	sqlite3_close(end->client);
	for (size_t i = 0; i < 3; i++) {
		snprintf(path, sizeof path, "%s%s", end->path, tails[i]);
		unlink(path);
	}
	rmdir(end->dir);
}

/* -- either ---------------------------------------------------------------- */
int end_open(struct end *end, enum native_kind kind, const char *name)
{
	*end = (struct end){.kind = kind};
	arena_init(&end->arena, 65536);
	snprintf(end->name, sizeof end->name, "%s", name);
	snprintf(end->user, sizeof end->user, "role_%s", name);
	synod__definition__connection__init(&end->connection);
	end->connection.id = 1;
	end->connection.name = end->name;
	end->connection.type =
		arena_strdup(&end->arena, native_kind_name(kind));
	end->connection.options = end->option_list;
	end->target = (struct connector_target){.connection = &end->connection,
						.cluster = cluster};
	if (kind == NATIVE_POSTGRES) {
		end->connector = &connector_postgres;
		return open_postgres(end);
	}
	if (kind == NATIVE_MARIADB) {
		end->connector = &connector_mariadb;
		return open_mariadb(end);
	}
	end->connector = &connector_sqlite;
	return open_sqlite(end);
}

void end_close(struct end *end)
{
	if (end->kind == NATIVE_POSTGRES) {
		PQfinish(end->client);
		end->connector->forget(&end->target, 1, NULL);
	} else if (end->kind == NATIVE_MARIADB) {
		mysql_close(end->client);
	} else {
		close_sqlite(end);
	}
	arena_free(&end->arena);
}

void end_stop_servers(void)
{
	pg_server_close(postgres);
	postgres = NULL;
	my_server_close(mariadb);
	mariadb = NULL;
}

bool end_try(struct end *end, const char *sql)
{
	if (end->kind == NATIVE_POSTGRES)
		return run_postgres(end, sql);
	if (end->kind == NATIVE_MARIADB)
		return mysql_query(end->client, sql) == 0;
	return sqlite3_exec(end->client, sql, NULL, NULL, NULL) == SQLITE_OK;
}

void end_run(struct end *end, const char *sql)
{
	if (end_try(end, sql))
		return;
	fail_msg("%s: %s", sql,
		 end->kind == NATIVE_POSTGRES  ? PQerrorMessage(end->client)
		 : end->kind == NATIVE_MARIADB ? mysql_error(end->client)
					       : sqlite3_errmsg(end->client));
}

void end_read(struct end *end, const char *sql, struct end_cell *out, size_t n)
{
	if (end->kind == NATIVE_POSTGRES)
		read_postgres(end, sql, out, n);
	else if (end->kind == NATIVE_MARIADB)
		read_mariadb(end, sql, out, n);
	else
		read_sqlite(end, sql, out, n);
}

void end_expression(const struct end *end, const char *native, char *buf,
		    size_t cap)
{
	struct native n = native_parse(end->kind, native);
	const char *fmt = "v";

	if (end->kind == NATIVE_MARIADB && native_is(&n, "float"))
		fmt = "v * 1e0"; /* its own text has six digits */
	else if (end->kind == NATIVE_MARIADB && native_is(&n, "bit"))
		fmt = "lpad(bin(v), %d, '0')";
	else if (end->kind == NATIVE_MARIADB &&
		 native_is(&n, "binary|varbinary|tinyblob|blob|mediumblob|"
			       "longblob"))
		fmt = "concat('\\x', hex(v))";
	if (strchr(fmt, '%'))
		snprintf(buf, cap, "lpad(bin(v), %d, '0')", n.first);
	else
		snprintf(buf, cap, "%s", fmt);
}

struct connector_column end_column(struct end *end, const char *table)
{
	struct connector_schema schema;
	struct err e = {0};

	must(end->connector->describe(&end->target, table, &end->arena, &schema,
				      &e),
	     &e);
	for (size_t i = 0; i < schema.n; i++)
		if (strcmp(schema.columns[i].name, "v") == 0)
			return schema.columns[i];
	fail_msg("%s has no column v", table);
	return (struct connector_column){0};
}
