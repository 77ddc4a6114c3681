/* Writes the rows of one call, and gives the isolation of rejected rows
 * (connectors/common/planner/isolate.h) what it needs from SQLite. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/planner/isolate.h"
#include "connectors/sqlite/apply.h"

bool sqlite_group_is_clean(const struct apply_handle *h)
{
	int is_open = 0, unused = 0;

	(void)sqlite3_db_status(h->db->conn, SQLITE_DBSTATUS_DEFERRED_FKS,
				&is_open, &unused, 0);
	return !is_open;
}

/* -- batches --------------------------------------------------------------- */
static int execute(void *ctx, const char *sql, struct err *e)
{
	const struct apply_handle *h = ctx;

	return sqlite_db_exec(h->db, sql, e);
}

static int write_row(struct apply_handle *h, struct isolate_batch *batch,
		     size_t at, struct err *e)
{
	static const char unique[] = "UNIQUE constraint failed: ";
	struct apply_reject why = {.row = at};
	enum applied_fate fate = APPLIED_DONE;
	const int rc =
		sqlite_applied_row(h, &batch->group.rows[at], &fate, &why, e);

	/* A trigger may end the whole transaction. */
	const bool is_over = sqlite3_get_autocommit(h->db->conn);

	if (rc == 0 && fate != APPLIED_DONE &&
	    (fate == APPLIED_DIFFERS || is_over)) {
		apply_rejects_add(&batch->differing, &why);
		return is_over ? err_set(e, ERR_DATA, "%.400s", why.text) : 0;
	}
	value_buf_free(&why.existing);
	if (rc || fate == APPLIED_DONE)
		return rc;
	if (strncmp(why.text, unique, sizeof unique - 1) == 0)
		why.code = ERR_EXISTS;
	batch->failure = why;
	batch->may_succeed_later = fate == APPLIED_REFUSED;
	return ISOLATE_FAILED;
}

static int fail_foreign_key(struct isolate_batch *batch)
{
	const struct change *c = &batch->group.rows->change;

	if (batch->group.n == 1)
		batch->failure.row = 0;
	batch->failure.code = c->op != CHANGE_DELETE ? ERR_NOTFOUND
			      : c->heir.len          ? ERR_DATA
						     : ERR_BUSY;
	(void)snprintf(
		batch->failure.text, sizeof batch->failure.text,
		"FOREIGN KEY constraint failed: the referenced row does not exist, "
		"or other rows still reference this row");
	batch->may_succeed_later = true;
	return ISOLATE_FAILED;
}

static int write_rows(struct apply_handle *h, struct isolate_batch *batch,
		      bool checks_foreign_keys, struct err *e)
{
	int rc = execute(h, "SAVEPOINT batch", e);

	for (size_t i = 0; i < batch->group.n && rc == 0; i++)
		rc = write_row(h, batch, i, e);
	if (rc == 0 && checks_foreign_keys && !sqlite_group_is_clean(h))
		rc = fail_foreign_key(batch);
	if (rc < 0)
		return rc;
	const int error = execute(
		h, rc ? "ROLLBACK TO batch; RELEASE batch" : "RELEASE batch",
		e);

	return error ? error : rc;
}

static int write_deferred(void *ctx, struct isolate_batch *batch, struct err *e)
{
	return write_rows(ctx, batch, false, e);
}

static int write_checked(void *ctx, struct isolate_batch *batch, struct err *e)
{
	return write_rows(ctx, batch, true, e);
}

static int release_values(void *ctx, const struct apply_row *row, struct err *e)
{
	return sqlite_applied_yield(ctx, row, e);
}

static int read_row(void *ctx, const struct apply_row *row,
		    struct value_buf *out, struct err *e)
{
	struct apply_reject found = {0};
	const int rc = sqlite_applied_there(ctx, row, &found, e);

	*out = found.existing;
	return rc;
}

/* -- a call ---------------------------------------------------------------- */
static int isolate(struct apply_handle *h, const struct apply_group *g,
		   bool checks_foreign_keys, struct apply_rejects *rejects,
		   struct err *e)
{
	struct isolate_target target = {
		.write = checks_foreign_keys ? write_checked : write_deferred,
		.delete_cycle = checks_foreign_keys ? write_checked : NULL,
		.release = release_values,
		.execute = execute,
		.read = read_row};
	int rc = sqlite_plan_refresh_model(h, e);

	if (rc == 0)
		rc = sqlite_orphans_lookups(h, &target.lookups, e);
	const struct isolate_request request = {&target, h->model, g,
						checks_foreign_keys};

	return rc ? rc : isolate_rejects(&request, rejects, e);
}

static int write_with_deferred_keys(struct apply_handle *h,
				    const struct apply_group *g,
				    struct apply_rejects *rejects,
				    struct err *e)
{
	struct isolate_batch all = {.group = *g};
	const int rc = write_deferred(h, &all, e);

	*rejects = all.differing;
	if (rc != ISOLATE_FAILED)
		return rc;
	apply_rejects_clear(rejects);
	return isolate(h, g, false, rejects, e);
}

/* The row may be of any call, so only the tables can name it. */
static int name_orphan(struct apply_handle *h, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	int rc =
		sqlite_db_prepare(h->db,
				  "SELECT \"table\", rowid, parent"
				  " FROM temp.pragma_foreign_key_check LIMIT 1",
				  &stmt, e);

	if (rc)
		return rc;
	rc = sqlite_db_step(h->db, stmt, e);
	if (rc > 0)
		rc = err_set(
			e, ERR_DATA,
			"a large transaction violates a foreign key: "
			"row %lld of table \"%.128s\" references a missing row of table \"%.128s\"; "
			"add that row to the target",
			(long long)sqlite3_column_int64(stmt, 1),
			(const char *)sqlite3_column_text(stmt, 0),
			(const char *)sqlite3_column_text(stmt, 2));
	else if (rc == 0)
		rc = err_set(e, ERR_DATA,
			     "a large transaction violates a foreign key; "
			     "add the missing referenced rows to the target");
	(void)sqlite3_finalize(stmt);
	return rc;
}

/* The next call of a large transaction may still bring the parents. */
static int write_piece(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	struct row_deps_target lookups;
	int rc = 0;

	if (g->is_checked && h->db->options.has_foreign_keys) {
		rc = sqlite_orphans_lookups(h, &lookups, e);
		if (rc == 0)
			rc = row_deps_reject_orphans(&lookups, g, NULL, rejects,
						     e);
	}
	if (rc == 0 && rejects->n == 0)
		rc = write_with_deferred_keys(h, g, rejects, e);
	if (rc == 0 && rejects->n == 0 && !g->goes_on &&
	    !sqlite_group_is_clean(h))
		rc = name_orphan(h, e);
	return rc;
}

/* SQLite only counts the violations of deferred foreign keys. To find their
 * rows, the group is written again with a check after each batch. */
static int write_whole(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	int rc = execute(h, "SAVEPOINT whole", e);

	if (rc == 0)
		rc = write_with_deferred_keys(h, g, rejects, e);
	if (rc == 0 && rejects->n == 0 && !sqlite_group_is_clean(h)) {
		rc = execute(h, "ROLLBACK TO whole", e);
		if (rc == 0)
			rc = isolate(h, g, true, rejects, e);
	}
	return rc ? rc : execute(h, "RELEASE whole", e);
}

int sqlite_group_write(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	const int outcome = sqlite_plan_write(h, g, e);
	int rc = outcome < 0 ? outcome : 0;

	if (outcome == PLAN_UNUSED || outcome == PLAN_FAILED)
		rc = apply_is_one_call(g) ? write_whole(h, g, rejects, e)
					  : write_piece(h, g, rejects, e);
	if (rejects->n && rejects->list[0].verdict == APPLY_REFUSED)
		meter_add(h->target.meters, METER_SLOW_REJECTED_ROW, 1);
	else if (rc == 0 && outcome == PLAN_FAILED)
		meter_add(h->target.meters, METER_SLOW_PLAN_FAILED, 1);
	for (size_t i = 0; i < h->n_tables; i++)
		sql_free(&h->tables[i].bound);
	if (rc == 0 && rejects->n)
		rc = err_set(e, ERR_DATA, "%.400s", rejects->list[0].text);
	return rc;
}
