/* A plain SQL session, for work that an operator runs in the foreground:
 * `synodctl replicate` creates a schema, surveys values and copies tables with
 * it. Statements have no time limit, and results are streamed.
 *
 * The session uses UTF-8, UTC and ISO dates. In PostgreSQL its search path is
 * empty, and in MariaDB and MySQL its sql_mode is strict. One thread. */
#ifndef CONNECTORS_INTERFACE_SQL_CLIENT_H
#define CONNECTORS_INTERFACE_SQL_CLIENT_H

#include "connectors/interface/sql_codec.h"

/* Values are in the server's text form and end with a NUL, which `lengths` does
 * not count. An SQL NULL is a null pointer. */
struct sql_row {
	const char *const *values;
	const size_t *lengths;
	size_t n;
};

/* The row is valid during the call, which must not use the same session. An
 * error ends the query, and the session must then be closed. */
struct sql_visitor {
	int (*visit)(void *ctx, const struct sql_row *row, struct err *e);
	void *ctx;
};

struct dead_letter_driver; /* common/sql/dead_letter_table.h */

/* What a connector implements. */
struct connector_sql {
	int (*open)(const struct connector_target *t, void **session,
		    struct err *e);
	/* The visitor may be NULL. */
	int (*run)(void *session, const char *sql,
		   const struct sql_visitor *visitor, struct err *e);
	void (*close)(void *session);
	const struct sql_codec *codec;
	const struct dead_letter_driver *dead_letters;
};

struct sql_client {
	const struct connector_sql *driver; /* NULL: it is closed */
	void *session;
};

/* A whole result. rows[i][j] is NULL for an SQL NULL. */
struct sql_result {
	const char ***rows;
	size_t n;
};

/* The connector must be that of an SQL database. */
int sql_client_open(struct sql_client *c, const struct connector *k,
		    const struct connector_target *t, struct err *e);
void sql_client_close(struct sql_client *c); /* also a zeroed one */

/* These run one or more statements, and stop at the first that fails. The error
 * has the server's message. It is ERR_EXISTS if the object to be created exists
 * already, and ERR_NETWORK if the session is lost. */
int sql_client_run(struct sql_client *c, const char *sql, struct err *e);
int sql_client_visit(struct sql_client *c, const char *sql,
		     struct sql_visitor visitor, struct err *e);
int sql_client_query(struct sql_client *c, const char *sql, struct arena *arena,
		     struct sql_result *out, struct err *e);

#endif
