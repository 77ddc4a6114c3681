#include "connectors/sqlite/checkpoint.h"

#include "base/advice.h"

static int bind_task(struct apply_handle *h, sqlite3_stmt *stmt)
{
	(void)sqlite3_bind_text(stmt, 1, h->target.cluster, -1, SQLITE_STATIC);
	(void)sqlite3_bind_int64(stmt, 2, h->task_id);
	(void)sqlite3_bind_int64(stmt, 3, (int64_t)h->epoch);
	return 0;
}

static int refuse_fenced(const struct apply_handle *h, struct err *e)
{
	return err_set(
		e, ERR_FENCED,
		"%s: the checkpoint of this task does not belong to epoch %llu" ADVICE_FENCED,
		h->db->options.path, (unsigned long long)h->epoch);
}

int sqlite_checkpoint_take(struct apply_handle *h, uint64_t *applied_index,
			   struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_db_prepare(
		h->db,
		"INSERT INTO \"_synod_checkpoint\" VALUES (?1, ?2,"
		" ?3, 0) ON CONFLICT(cluster, task) DO UPDATE"
		" SET epoch = ?3 WHERE epoch <= ?3"
		" RETURNING applied_index",
		&stmt, e);

	if (rc)
		return rc;
	(void)bind_task(h, stmt);
	rc = sqlite_db_step(h->db, stmt, e);
	if (rc == 1)
		*applied_index = (uint64_t)sqlite3_column_int64(stmt, 0);
	sqlite3_finalize(stmt);
	if (rc == 0)
		return refuse_fenced(h, e);
	return rc < 0 ? rc : 0;
}

/* The checkpoint is not what we left. Further on, or of a newer epoch: somebody
 * else is at it. Older: it was put back together with the whole file, and says
 * where to go on when it is read anew. */
static int explain_unmoved(struct apply_handle *h, const struct apply_group *g,
			   struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	bool is_older = true;
	int rc = sqlite_db_prepare_with(
		h->db,
		"SELECT epoch, applied_index FROM \"_synod_checkpoint\" "
		"WHERE cluster = ?1 AND task = ?2",
		h->target.cluster, &stmt, e);

	if (rc)
		return rc;
	(void)sqlite3_bind_int64(stmt, 2, h->task_id);
	rc = sqlite_db_step(h->db, stmt, e);
	if (rc == 1) {
		uint64_t epoch = (uint64_t)sqlite3_column_int64(stmt, 0);
		uint64_t index = (uint64_t)sqlite3_column_int64(stmt, 1);

		is_older = epoch < h->epoch ||
			   (epoch == h->epoch && index < g->from_index);
	}
	sqlite3_finalize(stmt);
	if (rc < 0)
		return rc;
	return is_older
		       ? err_set(e, ERR_NETWORK,
				 "%s: the file was replaced by an older copy, such as a backup; "
				 "Synod reopens it and writes the missing changes again, "
				 "so act only if the replacement was unintended",
				 h->db->options.path)
		       : refuse_fenced(h, e);
}

/* The condition is the fence. A task that never wrote stands at 0 and may begin
 * anywhere: where it is born is the log's business. */
int sqlite_checkpoint_move(struct apply_handle *h, const struct apply_group *g,
			   struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc = sqlite_statement_of(
		h,
		"UPDATE \"_synod_checkpoint\" SET applied_index = ?5"
		" WHERE cluster = ?1 AND task = ?2 AND epoch = ?3"
		" AND applied_index IN (0, ?4)",
		&stmt, e);

	if (rc)
		return rc;
	(void)bind_task(h, stmt);
	(void)sqlite3_bind_int64(stmt, 4, (int64_t)g->from_index);
	(void)sqlite3_bind_int64(stmt, 5, (int64_t)g->to_index);
	rc = sqlite_db_step(h->db, stmt, e);
	if (rc)
		return rc;
	return sqlite3_changes(h->db->conn) == 1 ? 0 : explain_unmoved(h, g, e);
}
