/* Look: is a copy still what its apply task left? It reads two ends of an
 * index, in a turn of the writer, and takes no lock that anybody waits for. */
#include <inttypes.h>

#include "base/digest.h"
#include "connectors/sqlite/apply.h"
#include "connectors/sqlite/sql.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"

enum { TURN_MS = 100, COLUMNS = 4 };

/* The one row of a query: its first number, and a digest of each column. */
struct answer {
	uint64_t number;
	uint64_t digests[COLUMNS]; /* 0: NULL */
};

static int read_answer(struct db *db, const char *sql, struct answer *out,
		       struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_check(db, e);

	*out = (struct answer){0};
	if (rc == 0)
		rc = sqlite_db_prepare(db, sql, &stmt, e);
	if (rc == 0)
		rc = sqlite_db_step(db, stmt, e);
	if (rc == 1)
		out->number = (uint64_t)sqlite3_column_int64(stmt, 0);
	for (int i = 0; rc == 1 && i < sqlite3_column_count(stmt); i++) {
		const unsigned char *text = sqlite3_column_text(stmt, i);
		size_t len = (size_t)sqlite3_column_bytes(stmt, i);
		out->digests[i] = text ? digest64(text, len) | 1 : 0;
	}
	sqlite3_finalize(stmt);
	return rc < 0 ? rc : 0;
}

static int ask_in_turn(struct apply_handle *h, struct sql *sql,
		       struct answer *out, struct err *e)
{
	int rc = sqlite_writer_take(h->seat, TURN_MS, e);

	if (rc == 0)
		rc = sqlite_writer_give(h->seat,
					read_answer(h->db, sql->text, out, e));
	sql_free(sql);
	return rc;
}

int sqlite_apply_checkpoint(struct apply_handle *h, uint64_t *out,
			    struct err *e)
{
	struct sql sql = {0};
	struct answer answer;

	sqlite_sql_add(&sql,
		       "SELECT applied_index FROM \"_synod_checkpoint\" WHERE "
		       "task = %" PRIu32 " AND cluster = {'%s'}",
		       h->task_id, h->target.cluster);
	int rc = ask_in_turn(h, &sql, &answer, e);
	if (rc == 0)
		*out = answer.number;
	return rc;
}

/* The version changes when another connection commits. It means nothing to the
 * next connection, so the stamp is different for each handle. */
int sqlite_apply_count_writes(struct apply_handle *h, struct apply_writes *out,
			      struct err *e)
{
	struct sql sql = {0};
	struct answer answer;

	sql_add(&sql, "PRAGMA data_version");
	const int rc = ask_in_turn(h, &sql, &answer, e);

	if (!h->count_stamp)
		h->count_stamp = (uint64_t)connector_wall_us();
	for (size_t i = 0; rc == 0 && i < h->n_tables; i++)
		out[i] =
			(struct apply_writes){h->count_stamp, answer.number, 0};
	return rc;
}

static void put_outer_key(struct sql *s, const struct applied *t,
			  const char *order)
{
	if (t->n_key == 0) {
		sqlite_sql_add(s, ", (SELECT 1 FROM {%s} LIMIT 1)", t->name);
		return;
	}
	sql_add(s, ", (SELECT ''");
	for (uint32_t i = 0; i < t->n_key; i++)
		sqlite_sql_add(s, " || ' ' || quote(t.{%s})",
			       t->ct->side->columns[i]);
	sqlite_sql_add(s, " FROM {%s} AS t", t->name);
	sqlite_sql_slice(s, " WHERE ", t->ct->side);
	sql_add(s, " ORDER BY ");
	for (uint32_t i = 0; i < t->n_key; i++)
		sqlite_sql_add(s, "%st.{%s}%s", i ? ", " : "",
			       t->ct->side->columns[i], order);
	sql_add(s, " LIMIT 1)");
}

/* A table that is made anew stands behind all others in the schema, and mostly
 * has another root. VACUUM may change both, too. Who has written the file,
 * and which table, is not known: only that it was another connection. */
int sqlite_apply_look(struct apply_handle *h, size_t table,
		      struct apply_sight *out, struct err *e)
{
	struct applied *t = &h->tables[table];
	struct sql sql = {0};
	struct answer answer;

	sqlite_sql_add(
		&sql,
		"SELECT (SELECT rowid || ' ' || rootpage FROM sqlite_schema "
		"WHERE type = 'table' AND name = {'%s'} COLLATE NOCASE)",
		t->name);
	put_outer_key(&sql, t, "");
	put_outer_key(&sql, t, " DESC");
	sql_add(&sql, ", (SELECT * FROM temp.pragma_data_version)");
	int rc = ask_in_turn(h, &sql, &answer, e);
	if (rc == 0)
		*out = (struct apply_sight){
			answer.digests[0], answer.digests[1], answer.digests[2],
			answer.digests[3], false};
	if (rc == 0 && t->n_key == 0) {
		out->touch = t->has_missed;
		t->has_missed = false;
	}
	return rc;
}

int sqlite_apply_find(struct apply_handle *h, const struct apply_row *row,
		      uint64_t *digest, struct err *e)
{
	struct apply_reject there = {0};
	const struct value_buf *found = &there.existing;
	int rc = sqlite_writer_take(h->seat, TURN_MS, e);

	if (rc == 0)
		rc = sqlite_writer_give(
			h->seat, sqlite_applied_there(h, row, &there, e));
	if (rc == 0)
		*digest =
			found->len ? digest64(found->data, found->len) | 1 : 0;
	value_buf_free(&there.existing);
	return rc;
}

int sqlite_apply_count(struct apply_handle *h, size_t table, uint64_t *n,
		       struct err *e)
{
	const struct applied *t = &h->tables[table];
	struct sql sql = {0};
	struct answer answer;

	sqlite_sql_add(&sql, "SELECT count(*) FROM (SELECT 1 FROM {%s} AS t",
		       t->name);
	sqlite_sql_slice(&sql, " WHERE ", t->ct->side);
	sql_add(&sql, " LIMIT %d)", LIMIT_COUNT_ROWS);
	int rc = ask_in_turn(h, &sql, &answer, e);
	if (rc == 0)
		*n = answer.number;
	return rc;
}

static int run_in_txn(struct db *db, const char *sql, struct err *e)
{
	int rc = sqlite_db_begin(db, e);

	if (rc == 0)
		rc = sqlite_db_exec(db, sql, e);
	if (rc == 0)
		rc = sqlite_db_commit(db, e);
	if (rc)
		sqlite_db_rollback(db);
	return rc;
}

int sqlite_apply_run(struct apply_handle *h, const char *sql, struct err *e)
{
	int rc = sqlite_writer_take(h->seat, 0, e);

	if (rc == 0)
		rc = sqlite_writer_give(h->seat, run_in_txn(h->db, sql, e));
	return rc ? rc : sqlite_db_sync(h->db, e);
}
