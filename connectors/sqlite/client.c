#include "connectors/sqlite/client.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/sqlite/codec.h"
#include "connectors/sqlite/db.h"

struct sqlite_session {
	struct db db;
	sqlite3_stmt *echo; /* of the codec */
};

static int open_client(const struct connector_target *t, void **session,
		       struct err *e)
{
	struct sqlite_session *s = mem_zero(1, sizeof *s);
	int rc = sqlite_db_open(&s->db, t, DB_LOOK, e);

	if (rc == 0 && (rc = sqlite_codec_install(&s->db, &s->echo, e)))
		sqlite_db_close(&s->db);
	if (rc)
		free(s);
	else
		*session = s;
	return rc;
}

static void close_client(void *session)
{
	struct sqlite_session *s = session;

	sqlite3_finalize(s->echo);
	sqlite_db_close(&s->db);
	free(s);
}

static int visit_rows(struct db *db, sqlite3_stmt *statement,
		      const struct sql_visitor *visitor, struct err *e)
{
	const size_t n = (size_t)sqlite3_column_count(statement);
	const char **values = mem_zero(n + 1, sizeof *values);
	size_t *lengths = mem_zero(n + 1, sizeof *lengths);
	const struct sql_row row = {values, lengths, n};
	int rc = 0;

	while (rc == 0 && (rc = sqlite_db_step(db, statement, e)) > 0) {
		for (int i = 0; i < (int)n; i++) {
			values[i] =
				(const char *)sqlite3_column_text(statement, i);
			lengths[i] = (size_t)sqlite3_column_bytes(statement, i);
		}
		rc = visitor ? visitor->visit(visitor->ctx, &row, e) : 0;
	}
	free(values);
	free(lengths);
	return rc;
}

static int run_client(void *session, const char *sql,
		      const struct sql_visitor *visitor, struct err *e)
{
	struct db *db = &((struct sqlite_session *)session)->db;
	struct err why = {0};
	int rc = 0;

	while (rc == 0 && *sql) {
		sqlite3_stmt *statement = NULL;

		sqlite_db_call(db, 0);
		rc = sqlite3_prepare_v2(db->conn, sql, -1, &statement, &sql);
		if (rc != SQLITE_OK)
			rc = sqlite_db_error(db, rc, &why);
		else if (statement)
			rc = visit_rows(db, statement, visitor, &why);
		sqlite3_finalize(statement);
	}
	if (rc == ERR_SCHEMA && strstr(why.text, " already exists"))
		rc = ERR_EXISTS;
	return rc ? err_set(e, rc, "%s", why.text) : 0;
}

const struct connector_sql sqlite_client = {open_client, run_client,
					    close_client, &sqlite_codec};
