#include "bench/my_server.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <mysql.h>

#include "base/bytes.h"
#include "base/check.h"
#include "bench/servers/launchers.h"
#include "bench/service.h"

struct my_server {
	struct service service;
	char socket[SCRATCH_PATH_MAX + 8];
	char *conf;
};

/* NULL: what is installed. */
static const char *named(const char *variable)
{
	const char *program = getenv(variable);

	return program && *program ? program : NULL;
}

bool my_server_is_mysql(void)
{
	return named(MY_SERVER_MYSQLD) != NULL;
}

static const char common_settings[] =
	"skip-name-resolve\nserver-id=1\nsync-binlog=1\n"
	"log-bin-trust-function-creators=1\nmax-connections=80\n"
	"performance-schema=OFF\ninnodb-buffer-pool-size=32M";
static const char mariadb_settings[] =
	"key-buffer-size=1M\naria-pagecache-buffer-size=1M\n"
	"innodb-log-file-size=16M\nloose-plugin-maturity=unknown";
static const char mysql_settings[] =
	"innodb-redo-log-capacity=16M\ncte-max-recursion-depth=100000";

/* The server's user may not be allowed to read the template. */
static int make_data(struct my_server *s, struct err *e)
{
	const char *const argv[] = {LAUNCHER(mysql), "init",
				    s->service.scratch.path, MARIADB_BLANK,
				    NULL};

	return service_prepare(&s->service, argv,
			       "could not create the data directory", e);
}

int my_server_open(struct my_server **out, const char *conf, struct err *e)
{
	struct my_server *s = mem_zero(1, sizeof *s);
	struct err mine = {0};

	if (!e)
		e = &mine;
	/* A server that is not installed may be hidden from other users. */
	const bool is_unpacked =
		my_server_is_mysql() || named(MY_SERVER_MARIADBD);
	if (service_open(&s->service, is_unpacked ? "root" : "mysql", "KILL",
			 e))
		goto fail;
	snprintf(s->socket, sizeof s->socket, "%s/socket",
		 s->service.scratch.path);
	if (make_data(s, e) || my_server_start(s, conf, e))
		goto fail;
	*out = s;
	return 0;
fail:
	my_server_close(s);
	return err_wrap(e, "mariadb");
}

void my_server_close(struct my_server *s)
{
	if (!s)
		return;
	service_close(&s->service);
	free(s->conf);
	free(s);
}

const char *my_server_host(const struct my_server *s)
{
	return "127.0.0.1";
}

uint16_t my_server_port(const struct my_server *s)
{
	return s->service.port;
}

const char *my_server_socket(const struct my_server *s)
{
	return s->socket;
}

double my_server_cpu_s(const struct my_server *s)
{
	return (double)process_family_cpu_us(s->service.process.pid) / 1e6;
}

int my_server_stop(struct my_server *s, struct err *e)
{
	return service_end(&s->service, SIGTERM, e);
}

int my_server_crash(struct my_server *s, struct err *e)
{
	return service_end(&s->service, SIGKILL, e);
}

/* -- as the administrator -------------------------------------------------- */
static MYSQL *dial(struct my_server *s, const char *database, struct err *e)
{
	unsigned wait_s = 10;
	MYSQL *c = mysql_init(NULL);

	CHECK(c);
	mysql_optionsv(c, MYSQL_SET_CHARSET_NAME, "utf8mb4");
	mysql_optionsv(c, MYSQL_OPT_CONNECT_TIMEOUT, &wait_s);
	if (mysql_real_connect(c, NULL, MY_SERVER_USER, "", database, 0,
			       s->socket, CLIENT_MULTI_STATEMENTS))
		return c;
	err_set(e, ERR_NETWORK, "%s", mysql_error(c));
	mysql_close(c);
	return NULL;
}

static bool answers(void *ctx)
{
	MYSQL *c = dial(ctx, NULL, NULL);

	if (c)
		mysql_close(c);
	return c != NULL;
}

int my_server_start(struct my_server *s, const char *conf, struct err *e)
{
	char port[8];

	if (conf) {
		free(s->conf);
		s->conf = mem_strdup(conf);
	}
	snprintf(port, sizeof port, "%u", s->service.port);
	const char *const argv[] = {
		LAUNCHER(mysql),
		"run",
		s->service.scratch.path,
		port,
		common_settings,
		my_server_is_mysql() ? mysql_settings : mariadb_settings,
		s->conf ? s->conf : "",
		NULL,
	};
	return service_start(&s->service, argv, answers, s, e);
}

/* All statements; the rows of the last one that gives some. */
static int query(struct my_server *s, const char *database, const char *sql,
		 MYSQL_RES **out, struct err *e)
{
	MYSQL_RES *kept = NULL;
	MYSQL *c = dial(s, database, e);

	if (!c)
		return ERR_NETWORK;
	int n = mysql_real_query(c, sql, strlen(sql));
	while (n == 0) {
		MYSQL_RES *rows = mysql_store_result(c);
		if (rows) {
			mysql_free_result(kept);
			kept = rows;
		}
		/* It may also fail when it has begun to answer. */
		n = !rows && mysql_errno(c) ? 1 : mysql_next_result(c);
	}
	int error =
		n > 0 ? err_set(e, ERR_DATA, "%s: %.200s", mysql_error(c), sql)
		      : 0;
	mysql_close(c);
	if (error)
		mysql_free_result(kept);
	else
		*out = kept;
	return error;
}

int my_server_run(struct my_server *s, const char *database, const char *sql,
		  struct err *e)
{
	MYSQL_RES *rows;

	int error = query(s, database, sql, &rows, e);
	if (!error)
		mysql_free_result(rows);
	return error;
}

int my_server_text(struct my_server *s, const char *database, const char *sql,
		   char buf[MY_SERVER_TEXT_MAX], struct err *e)
{
	MYSQL_RES *rows;

	int error = query(s, database, sql, &rows, e);
	if (error)
		return error;
	MYSQL_ROW row = rows ? mysql_fetch_row(rows) : NULL;
	if (row)
		snprintf(buf, MY_SERVER_TEXT_MAX, "%s",
			 row[0] ? row[0] : "NULL");
	else
		error = err_set(e, ERR_NOTFOUND, "no row: %.200s", sql);
	mysql_free_result(rows);
	return error;
}

/* -- backups --------------------------------------------------------------- */
static int copy(struct my_server *s, bool is_back, struct err *e)
{
	int error = my_server_stop(s, e);

	if (!error)
		error = service_copy(&s->service, is_back, e);
	return error ? error : my_server_start(s, NULL, e);
}

int my_server_backup(struct my_server *s, struct err *e)
{
	return copy(s, false, e);
}

int my_server_restore(struct my_server *s, struct err *e)
{
	return copy(s, true, e);
}

/* The other one stands still meanwhile: the copy is what a crash would leave.
 */
int my_server_clone(struct my_server *s, struct my_server *of, struct err *e)
{
	static const char script[] =
		"rm -rf \"$1\" && kill -STOP \"$3\" && { cp -a \"$2\" \"$1\"; "
		"rc=$?; kill -CONT \"$3\"; rm -f \"$1/auto.cnf\"; exit $rc; }";
	char pid[16];

	(void)snprintf(pid, sizeof pid, "%d", (int)of->service.process.pid);
	const char *const argv[] = {
		"sh", "-c", script, "sh", s->service.data, of->service.data,
		pid,  NULL};
	int error = my_server_crash(s, e);
	if (!error)
		error = service_finish(&s->service, argv, "cp failed", e);
	return error ? error : my_server_start(s, NULL, e);
}
