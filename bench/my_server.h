/* A throw-away MariaDB, or MySQL, for the bench, the tests and the demo: a data
 * directory of its own in a temporary one, on a free port of loopback and a
 * unix socket, with a row binlog that has full images and metadata, and fsync
 * as in real life. Run as root, MariaDB runs as the user mysql (or nobody): it
 * refuses root.
 *
 * It dies with the thread that started it; ended by its pid, never by name. One
 * thread, the main one: see bench/process.h. */
#ifndef BENCH_MY_SERVER_H
#define BENCH_MY_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct my_server;

enum {
	MY_SERVER_TEXT_MAX = 256,
};

/* The administrator; through the socket only, without a password. */
#define MY_SERVER_USER "root"

/* Set in the environment, it names the mysqld of a MySQL, and every server is
 * one: so the same tests run against both. */
#define MY_SERVER_MYSQLD "SYNOD_MYSQLD"
/* And this one another MariaDB than the one that is installed. */
#define MY_SERVER_MARIADBD "SYNOD_MARIADBD"
bool my_server_is_mysql(void);

/* Make a data directory, start the server and wait until it answers. conf: more
 * lines of its group of my.cnf (they win), or NULL. ERR_NOTFOUND when it is
 * not installed; ERR_TIMEOUT and ERR_CLOSED with the end of its log. */
int my_server_open(struct my_server **out, const char *conf, struct err *e);
/* End it at once and delete it. NULL is allowed. */
void my_server_close(struct my_server *s);

const char *my_server_host(const struct my_server *s); /* "127.0.0.1" */
uint16_t my_server_port(const struct my_server *s);
const char *my_server_socket(const struct my_server *s); /* its path */

/* CPU seconds that it has used until now. */
double my_server_cpu_s(const struct my_server *s);

/* Stop politely. */
int my_server_stop(struct my_server *s, struct err *e);
/* SIGKILL: recovery at the next start. */
int my_server_crash(struct my_server *s, struct err *e);
/* Start one that is stopped, on the same port, and wait until it answers. conf
 * replaces that of open, unless it is NULL. */
int my_server_start(struct my_server *s, const char *conf, struct err *e);

/* A copy of its data as they are now (it is stopped meanwhile); and back to
 * it, on the same port: what came since is lost, and nothing tells. */
int my_server_backup(struct my_server *s, struct err *e);
int my_server_restore(struct my_server *s, struct err *e);
/* It loses what it had, and starts with the data of another one that runs. */
int my_server_clone(struct my_server *s, struct my_server *of, struct err *e);

/* One or several statements of the administrator. */
int my_server_run(struct my_server *s, const char *database, const char *sql,
		  struct err *e);
/* The first column of the first row, cut to MY_SERVER_TEXT_MAX; "NULL" for
 * NULL. ERR_NOTFOUND when there is none. */
int my_server_text(struct my_server *s, const char *database, const char *sql,
		   char buf[MY_SERVER_TEXT_MAX], struct err *e);

#endif
