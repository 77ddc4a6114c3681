#include "connectors/mysql/client.h"

#include <mysqld_error.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/mysql/codec.h"
#include "connectors/mysql/primary.h"

enum {
	STATEMENT_DAYS_MAX = 7,
	/* MySQL's numbers, which MariaDB's headers lack. */
	MYSQL_DUPLICATE_CHECK = 3822,
};

struct my_client {
	struct my_options options;
	struct my_session session;
};

static void close_client(void *session)
{
	struct my_client *c = session;

	my_session_close(&c->session);
	my_options_clear(&c->options);
	free(c);
}

static int open_client(const struct connector_target *t, void **session,
		       struct err *e)
{
	/* The caller may be waiting for another database for a long time. */
	static const char settings[] = "SET SESSION net_write_timeout = 86400";
	struct my_client *c = mem_zero(1, sizeof *c);
	const struct my_session_spec spec = {.options = &c->options,
					     .name = "synod"};
	int rc = my_options_read(&c->options, t, e);

	rc = rc ? rc : my_primary_open(&c->session, &spec, e);
	rc = rc ? rc : my_primary_settle(&c->session, &c->options, e);
	rc = rc ? rc : my_session_run(&c->session, settings, e);
	if (rc) {
		close_client(c);
		return rc;
	}
	c->session.silent_ms = (int64_t)STATEMENT_DAYS_MAX * 24 * 3600 * 1000;
	*session = c;
	return 0;
}

static int visit_rows(struct my_session *s, const struct sql_visitor *visitor,
		      struct err *e)
{
	MYSQL_RES *result = NULL;
	MYSQL_ROW row = NULL;
	int rc = my_session_use(s, &result, e);

	if (rc)
		return rc;
	const size_t n = mysql_num_fields(result);
	size_t *lengths = mem_zero(n + 1, sizeof *lengths);

	while (rc == 0 && (rc = my_session_fetch(s, result, &row, e)) > 0) {
		const struct sql_row values = {(const char *const *)row,
					       lengths, n};
		const unsigned long *given = mysql_fetch_lengths(result);

		for (size_t i = 0; i < n; i++)
			lengths[i] = given[i];
		rc = visitor ? visitor->visit(visitor->ctx, &values, e) : 0;
	}
	free(lengths);
	my_session_abandon(s, result);
	return rc;
}

static bool is_duplicate(MYSQL *conn)
{
	switch (mysql_errno(conn)) {
	case ER_TABLE_EXISTS_ERROR:
	case ER_DUP_KEYNAME:
	case ER_SP_ALREADY_EXISTS:
	case ER_TRG_ALREADY_EXISTS:
	case ER_EVENT_ALREADY_EXISTS:
	case ER_DUP_CONSTRAINT_NAME:
	case MYSQL_DUPLICATE_CHECK:
		return true;
	default:
		/* InnoDB reports a foreign key's name as a duplicate key. */
		return mysql_errno(conn) == ER_CANT_CREATE_TABLE &&
		       strstr(mysql_error(conn), "errno: 121 ");
	}
}

static int run_client(void *session, const char *sql,
		      const struct sql_visitor *visitor, struct err *e)
{
	struct my_session *s = &((struct my_client *)session)->session;
	struct err why = {0};
	int rc = my_session_send(s, sql, strlen(sql), &why);

	for (bool has_result = rc == 0; has_result; has_result = rc > 0) {
		rc = mysql_field_count(s->conn) ? visit_rows(s, visitor, &why)
						: 0;
		rc = rc ? rc : my_session_next(s, &why);
	}
	if (rc && s->conn && is_duplicate(s->conn))
		rc = ERR_EXISTS;
	return rc ? err_set(e, rc, "%s", why.text) : 0;
}

const struct connector_sql my_client = {open_client, run_client, close_client,
					&my_codec};
