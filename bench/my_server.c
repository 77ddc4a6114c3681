#include "bench/my_server.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <mysql.h>

#include "base/bytes.h"
#include "base/check.h"
#include "bench/service.h"

struct my_server {
	struct service service;
	bool is_mysql;
	/* Not installed: it may be hidden from other users. */
	bool is_unpacked;
	char program[300];
	char cnf[SCRATCH_PATH_MAX + 8];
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

/* Debian puts it where only root's PATH looks. */
static int find_program(struct my_server *s, struct err *e)
{
	s->is_mysql = my_server_is_mysql();
	const char *program =
		named(s->is_mysql ? MY_SERVER_MYSQLD : MY_SERVER_MARIADBD);
	s->is_unpacked = program != NULL;
	if (program) {
		if (process_find(program, s->program, sizeof s->program))
			return 0;
		return err_set(e, ERR_NOTFOUND, "no program %s", program);
	}
	if (process_find("/usr/sbin/mariadbd", s->program, sizeof s->program) ||
	    process_find("mariadbd", s->program, sizeof s->program))
		return 0;
	return err_set(e, ERR_NOTFOUND,
		       "no mariadbd; apt-get install mariadb-server");
}

/* Settings that only one of them has. */
static const char of_mariadb[] =
	"[mariadbd]\nkey-buffer-size=1M\naria-pagecache-buffer-size=1M\n"
	"innodb-log-file-size=16M\nloose-plugin-maturity=unknown\n";
static const char of_mysql[] =
	"[mysqld]\nmysqlx=0\ninnodb-redo-log-capacity=16M\n"
	"cte-max-recursion-depth=100000\n";

static int write_conf(struct my_server *s, struct err *e)
{
	FILE *f = fopen(s->cnf, "we");
	if (!f)
		return err_set(e, ERR_IO, "open %s: %s", s->cnf,
			       strerror(errno));
	fprintf(f,
		"%s%sdatadir=%s\ntmpdir=%s\nsocket=%s\npid-file=%s/pid\n"
		"port=%u\nbind-address=127.0.0.1\nskip-name-resolve\n"
		"server-id=1\nlog-bin=binlog\nbinlog-format=ROW\n"
		"binlog-row-image=FULL\nbinlog-row-metadata=FULL\n"
		"sync-binlog=1\nlog-bin-trust-function-creators=1\n"
		"max-connections=80\nperformance-schema=OFF\n"
		"character-set-server=utf8mb4\n"
		"innodb-buffer-pool-size=32M\n%s\n",
		s->is_mysql ? of_mysql : of_mariadb,
		s->is_unpacked ? "user=root\n" : "", s->service.data,
		s->service.scratch.path, s->socket, s->service.scratch.path,
		s->service.port, s->conf ? s->conf : "");
	if (fclose(f) != 0)
		return err_set(e, ERR_IO, "write %s: %s", s->cnf,
			       strerror(errno));
	return 0;
}

/* Making one takes seconds, so tests/servers.sh leaves an empty one: that of
 * MySQL beside its program. */
static bool find_blank(const struct my_server *s, char *path, size_t size)
{
	const int folder_len = (int)(strrchr(s->program, '/') - s->program);

	if (s->is_mysql)
		(void)snprintf(path, size, "%.*s/../data", folder_len,
			       s->program);
	else
		(void)snprintf(path, size, "%s", MARIADB_BLANK);
	return access(path, R_OK) == 0;
}

/* As ourselves, for it may be hidden from the server's user. auto.cnf has the
 * number of a MySQL, and each needs its own. */
static int copy_blank(struct my_server *s, const char *blank, struct err *e)
{
	static const char script[] = "cp -a \"$0\" \"$1\" && "
				     "rm -f \"$1/auto.cnf\" && "
				     "chown -R --reference=\"$1/..\" \"$1\"";
	const char *const argv[] = {"sh", "-c", script, blank, s->service.data,
				    NULL};

	return service_prepare(&s->service, argv, "cp failed", e);
}

static int make_data(struct my_server *s, struct err *e)
{
	char data[sizeof s->service.data + 16],
		tmp[sizeof s->service.data + 16], blank[PATH_MAX];

	if (find_blank(s, blank, sizeof blank))
		return copy_blank(s, blank, e);
	snprintf(data, sizeof data, "--datadir=%s", s->service.data);
	/* Ours may be one that the other user cannot write to. */
	snprintf(tmp, sizeof tmp, "--tmpdir=%s", s->service.scratch.path);
	const char *const mysql[] = {s->program,
				     "--no-defaults",
				     "--initialize-insecure",
				     "--user=root",
				     data,
				     tmp,
				     "--innodb-redo-log-capacity=16M",
				     NULL};
	if (s->is_mysql)
		return service_finish(&s->service, mysql,
				      "mysqld --initialize failed", e);
	const char *no_socket_auth = "--auth-root-authentication-method=normal";
	const char *const mariadb[] = {"mariadb-install-db",
				       "--no-defaults",
				       data,
				       tmp,
				       no_socket_auth,
				       "--skip-test-db",
				       "--skip-name-resolve",
				       "--innodb-log-file-size=16M",
				       s->is_unpacked ? "--user=root" : NULL,
				       NULL};
	return service_finish(&s->service, mariadb, "mariadb-install-db failed",
			      e);
}

int my_server_open(struct my_server **out, const char *conf, struct err *e)
{
	struct my_server *s = mem_zero(1, sizeof *s);
	struct err mine = {0};

	if (!e)
		e = &mine;
	if (find_program(s, e) ||
	    service_open(&s->service, s->is_unpacked ? "root" : "mysql", "KILL",
			 e))
		goto fail;
	snprintf(s->cnf, sizeof s->cnf, "%s/my.cnf", s->service.scratch.path);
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

const char *my_server_dir(const struct my_server *s)
{
	return s->service.data;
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
	char defaults[sizeof s->cnf + 24];

	if (conf) {
		free(s->conf);
		s->conf = mem_strdup(conf);
	}
	int error = write_conf(s, e);
	if (error)
		return error;
	snprintf(defaults, sizeof defaults, "--defaults-file=%s", s->cnf);
	const char *const argv[] = {s->program, defaults, NULL};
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
