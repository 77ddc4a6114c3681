/* What the isolation of rejected rows (connectors/common/planner/isolate.h)
 * needs from PostgreSQL: batches in savepoints, and the meaning of its errors.
 */
#include <stdio.h>

#include "connectors/common/planner/isolate.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_pipe.h"

/* -- errors ---------------------------------------------------------------- */
/* Our statements divide by zero if they do not find the row that they need. */
static bool is_missed(const PGresult *r)
{
	return pg_session_has_state(r, "22012");
}

static bool violates_unique(const PGresult *r)
{
	return pg_session_has_state(r, "23505");
}

/* It has the SQLSTATE of a CHECK constraint, but names none. */
static bool lacks_partition(const PGresult *r)
{
	return pg_session_has_state(r, "23514") &&
	       PQresultErrorField(r, PG_DIAG_TABLE_NAME) &&
	       !PQresultErrorField(r, PG_DIAG_CONSTRAINT_NAME);
}

/* A domain's NOT NULL has the same SQLSTATE, but names no column. */
static bool lacks_required(const PGresult *r)
{
	return pg_session_has_state(r, "23502") &&
	       PQresultErrorField(r, PG_DIAG_COLUMN_NAME);
}

/* ON DELETE SET NULL blocks a delete too, if the child's column is required. */
static bool violates_reference(const struct apply_row *row, const PGresult *r)
{
	return pg_session_has_state(r, "23503") ||
	       (lacks_required(r) && pg_apply_op_of(row) == APPLY_DELETE) ||
	       (is_missed(r) && change_is_removal(&row->change));
}

static const char *text_of_refusal(const struct err *why, const PGresult *r,
				   enum apply_op op)
{
	if (pg_apply_has_heir(op) && is_missed(r))
		return "the row's new key already exists in the target, "
		       "and rows that reference it would be deleted; "
		       "grant Synod's role UPDATE on the referencing tables, "
		       "or point those rows to the other row";
	if ((op == APPLY_PATCH || op == APPLY_MOVE) && is_missed(r))
		return "the row to update does not exist in the target; "
		       "insert it there first";
	return op == APPLY_DELETE && is_missed(r) ? APPLY_REMOVAL_WAITS
						  : why->text;
}

void pg_apply_explain(const struct apply_sending *s, const struct err *why,
		      const PGresult *r, struct apply_reject *out)
{
	bool is_gone = s->row->is_there && is_missed(r);

	out->verdict = is_gone ? APPLY_NEWER : APPLY_REFUSED;
	out->is_remembered = !r;
	if (violates_unique(r))
		out->code = ERR_EXISTS;
	else if (violates_reference(s->row, r))
		out->code = s->op == APPLY_DELETE ? ERR_BUSY : ERR_NOTFOUND;
	else
		out->code = lacks_partition(r) || lacks_required(r) ? ERR_UNFIT
								    : ERR_DATA;
	(void)snprintf(out->text, sizeof out->text, "%s",
		       text_of_refusal(why, r, s->op));
}

/* -- batches --------------------------------------------------------------- */
/* Only log order can name a row. One that could not be sent has no result, and
 * is known only if it is alone. */
static void explain_batch(struct writing *w, const PGresult *r)
{
	struct isolate_batch *batch = w->ctx;
	const struct apply_row *row = w->g->n == 1 ? w->g->rows : w->failed.row;
	struct err why = w->why;

	if (!row || w->way != WAY_ROWS)
		return;
	if (r)
		(void)pg_session_fail_row(r, "", &why);
	pg_apply_explain(
		&(struct apply_sending){w->h, row, pg_apply_op_of(row)}, &why,
		r, &batch->failure);
	batch->failure.row = (size_t)(row - w->g->rows);
	batch->may_succeed_later =
		violates_unique(r) || violates_reference(row, r);
}

/* Unlike pg_pipe_undo, this keeps the statements that earlier batches have
 * prepared, which would cost more to prepare again than a batch to write. */
static int undo_batch(struct writing *w, uint32_t first_statement,
		      struct err *e)
{
	if (w->failed.step == STEP_GUARD && w->is_missing)
		return pg_guard_reconnect(e);
	/* Only the statements of a plan may have caused another error. */
	if (w->code != ERR_DATA && (w->way == WAY_ROWS || w->code == ERR_BUSY ||
				    pg_apply_is_broken(w->code)))
		return err_set(e, w->code, "%s", w->why.text);
	if (w->on_failure && w->failed.step == STEP_ROW && !w->failed.row)
		w->on_failure(w, NULL);
	pg_apply_forget_statements_from(w->h, first_statement);
	const int error =
		pg_session_run(&w->h->session,
			       "rollback to synod_call; release synod_call", e);

	return error ? error : ISOLATE_FAILED;
}

static int write_batch(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	const uint32_t first_statement = h->n_statements;
	struct writing w = {.h = h,
			    .g = &batch->group,
			    .way = batch->is_suspect ? WAY_ROWS : WAY_SETS,
			    .on_failure = explain_batch,
			    .ctx = batch};
	int error = pg_pipe_plan(&w, e);

	if (!error)
		error = pg_pipe_run(&w, e);
	if (!error && w.code)
		return undo_batch(&w, first_statement, e);
	if (error || !w.has_read)
		return error;
	error = pg_apply_compare_rows(h, w.g, w.has_met, &batch->differing, e);
	return error ? error : pg_session_run(&h->session, pg_pipe_end(&w), e);
}

/* The statement does not say which rows of a load it has found. */
static int write_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct apply_group *g = &batch->group;
	const int rc = pg_apply_join(h, g, e);

	if (rc <= 0)
		return rc ? rc : ISOLATE_FAILED;
	bool *is_read = arena_alloc(&h->arena, g->n * sizeof *is_read);

	for (size_t i = 0; i < g->n; i++) {
		g->is_written[i] = true;
		is_read[i] = pg_apply_op_of(&g->rows[i]) == APPLY_READ;
	}
	return pg_apply_compare_rows(h, g, is_read, &batch->differing, e);
}

static int delete_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	const int rc = pg_apply_join(ctx, &batch->group, e);

	if (rc < 0)
		return rc;
	return rc ? 0 : ISOLATE_FAILED;
}

static int release_values(void *ctx, const struct apply_row *row, struct err *e)
{
	return pg_apply_yield(ctx, row, e);
}

static int release_all(void *ctx, const struct apply_row *rows, size_t n,
		       struct err *e)
{
	const int rc = pg_apply_yield_all(ctx, rows, n, e);

	return rc > 0 ? ISOLATE_FAILED : rc;
}

static int execute(void *ctx, const char *sql, struct err *e)
{
	struct apply_handle *h = ctx;

	return pg_session_run(&h->session, sql, e);
}

static int read_row(void *ctx, const struct apply_row *row,
		    struct value_buf *out, struct err *e)
{
	return pg_apply_compare(ctx, row, out, e);
}

/* Suspends pg_apply_ask_by_row for one batch. A rollback also restores which
 * constraints are immediate. */
static int write_deferred(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	struct err why = {0};

	if (!h->row_rules || !h->row_rules[0])
		return ISOLATE_FAILED;
	int rc = execute(
		h, "savepoint synod_deferred; set constraints all deferred", e);

	batch->is_suspect = true; /* keeps log order */
	if (rc == 0)
		rc = write_batch(h, batch, e);
	if (rc < 0)
		return rc;
	if (rc == 0)
		rc = execute(h, h->row_rules, &why);
	if (rc == 0)
		return execute(h, "release synod_deferred", e);
	if (rc != ISOLATE_FAILED && rc != ERR_DATA)
		return err_set(e, rc, "%s", why.text);
	rc = execute(h, "rollback to synod_deferred; release synod_deferred",
		     e);
	return rc ? rc : ISOLATE_FAILED;
}

static int check_deferred(struct writing *w, struct err *e)
{
	struct isolate_batch *batch = w->ctx;
	PGresult *r = NULL;

	w->code = pg_apply_run_text(w->h, "set constraints all immediate",
				    &(struct apply_params){0}, &r, &w->why);
	batch->may_succeed_later = pg_session_has_state(r, "23503");
	PQclear(r);
	return w->code ? 0
		       : execute(w->h,
				 "set constraints all deferred; release savepoint synod_call",
				 e);
}

static int write_checked(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	const uint32_t first_statement = h->n_statements;
	struct writing w = {
		.h = h, .g = &batch->group, .share = SHARE_OPEN, .ctx = batch};
	int error = pg_pipe_run(&w, e);

	batch->may_succeed_later = w.code != 0;
	if (!error && !w.code)
		error = check_deferred(&w, e);
	if (error || !w.code)
		return error;
	(void)snprintf(batch->failure.text, sizeof batch->failure.text, "%s",
		       w.why.text);
	return undo_batch(&w, first_statement, e);
}

/* -- the transaction ------------------------------------------------------- */
/* If another owner has moved the checkpoint, the next attempt reports that. */
static int begin_again(struct apply_handle *h, const struct apply_group *g,
		       struct err *e)
{
	struct apply_group none = *g;
	struct writing w = {.h = h, .g = &none, .share = SHARE_OPEN};

	none.n = 0;
	none.writes_over = true;
	int error = pg_pipe_run(&w, e);
	if (!error && w.code)
		error = pg_session_run(&h->session, "rollback", e);
	if (!error && w.code)
		error = err_set(e, ERR_BUSY, "%s", w.why.text);
	return error;
}

/* All rows are written. 1: a deferred constraint has rolled them back. */
static int finish_call(struct apply_handle *h, const struct apply_group *g,
		       struct err *e)
{
	struct err why = {0};
	int error = pg_apply_note_writers(h, g, e);

	if (error || (g->goes_on && !g->has_begun))
		return error;
	if (g->goes_on)
		return execute(h, "release savepoint synod_call", e);
	if (h->has_deferrable)
		error = execute(h, "set constraints all immediate", &why);
	if (error == 0)
		return execute(h, "commit", e);
	/* In a large transaction, the row may be of an earlier call. */
	if (error != ERR_DATA || !apply_is_one_call(g))
		return err_set(e, error, "%s", why.text);
	error = execute(h, "rollback", e);
	return error ? error : 1;
}

/* Returns as finish_call. After rejects, the call is undone. */
static int write_isolating(struct apply_handle *h,
			   const struct isolate_request *request,
			   struct apply_rejects *rejects, struct err *e)
{
	const struct apply_group *g = request->group;
	int error = begin_again(h, g, e);

	if (!error && apply_is_one_call(g))
		error = pg_apply_ask_by_row(h, e);
	if (!error)
		error = isolate_rejects(request, rejects, e);
	if (error)
		return error;
	return rejects->n ? pg_pipe_reject(h, g, rejects, e)
			  : finish_call(h, g, e);
}

static int find_deferred(struct apply_handle *h,
			 const struct isolate_request *request,
			 struct apply_rejects *rejects, struct err *e)
{
	int error = begin_again(h, request->group, e);

	if (!error)
		error = isolate_deferred(request, rejects, e);
	return error ? error : execute(h, "rollback", e);
}

int pg_apply_find_rejects(struct apply_handle *h, const struct apply_group *g,
			  bool may_lack_parents, struct apply_rejects *rejects,
			  struct err *e)
{
	struct isolate_target target = {
		.write = write_batch,
		.write_cycle = write_cycle,
		.delete_cycle = delete_cycle,
		.write_deferred = apply_is_one_call(g) ? write_deferred : NULL,
		.write_checked = write_checked,
		.release = release_values,
		.release_all = release_all,
		.execute = execute,
		.read = read_row,
		.now_us = connector_now_us};
	const struct isolate_request request = {&target, h->model, g,
						may_lack_parents};
	int rc = pg_apply_lookups(h, &target.lookups, e);

	if (rc == 0)
		rc = write_isolating(h, &request, rejects, e);
	if (rc == 0 && rejects->n == 0)
		return 0;
	if (rc > 0)
		rc = find_deferred(h, &request, rejects, e);
	if (rc) {
		if (PQpipelineStatus(h->session.conn) == PQ_PIPELINE_OFF)
			(void)execute(h, "rollback", NULL);
		return rc;
	}
	return rejects->n
		       ? apply_rejects_fail(rejects, e)
		       : err_set(e, ERR_BUSY,
				 "the target rejected a row but accepted it on a second attempt; "
				 "Synod retries automatically");
}
