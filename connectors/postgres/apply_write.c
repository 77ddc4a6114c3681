#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "base/backoff.h"
#include "base/check.h"
#include "connectors/postgres/apply_composite.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/apply_parallel.h"
#include "connectors/postgres/apply_pipe.h"
#include "connectors/postgres/apply_speculate.h"
#include "proto/definition.pb-c.h"

/* -- the end --------------------------------------------------------------- */
/* A deferred constraint does not hold at the end of several calls: its row may
 * be of any of them. */
static int refuse_end(struct writing *w, const struct err *why, struct err *e)
{
	return err_set(e, ERR_DATA,
		       "the target rejected the commit of a large transaction: "
		       "%.300s; fix the cause in the target, and the "
		       "transaction is retried",
		       why->text);
}

/* Its rule may be newer than our look at the tables. */
static void note_deferred(struct apply_handle *h)
{
	h->has_deferrable = true;
	h->row_rules = NULL;
}

static int refuse_deferred(struct writing *w, struct apply_rejects *rejects,
			   struct err *e)
{
	const int error = pg_session_run(&w->h->session, "rollback", e);

	w->code = ERR_DATA;
	return error ? error
		     : pg_apply_find_rejects(w->h, w->g, true, rejects, e);
}

/* READs and ABSENTs that met a row: equal is well, else the group does not
 * happen. */
static int compare_reads(struct writing *w, struct apply_rejects *rejects,
			 struct err *e)
{
	struct err why = {0};
	int error = pg_apply_compare_rows(w->h, w->g, w->has_met, rejects, e);

	if (error)
		return error;
	if (rejects->n) {
		error = pg_pipe_reject(w->h, w->g, rejects, e);
		return error ? error
			     : err_set(e, ERR_DATA,
				       "%zu rows already exist in the target "
				       "with other values",
				       rejects->n);
	}
	if (!pg_pipe_end(w))
		return 0;
	error = pg_session_run(&w->h->session, pg_pipe_end(w), &why);
	if (!error)
		return 0;
	if (error != ERR_DATA)
		return err_set(e, error, "%s", why.text);
	/* A deferred constraint: nothing was written. */
	note_deferred(w->h);
	return apply_is_one_call(w->g) ? refuse_deferred(w, rejects, e)
				       : refuse_end(w, &why, e);
}

/* True: the failure may be of a table that was not screened, and now is. A
 * value that could not be sent may be of any table. */
static bool watch_failed_table(const struct writing *w)
{
	const struct sent *failed = &w->failed;
	bool is_new = false;

	for (size_t i = 0; i < w->h->setup.n_tables; i++) {
		struct apply_target *t = &w->h->targets[i];

		if (failed->set ? failed->set->target != t
				: failed->row && failed->row->table != t->table)
			continue;
		is_new |= !pg_screen_is_watched(w->h, t);
		pg_screen_watch(w->h, t);
	}
	return is_new;
}

/* After the call was undone. ERR_DATA: screening has found rejected rows. */
static int screen_after_failure(const struct writing *w,
				struct apply_rejects *rejects, struct err *e)
{
	return w->is_invalid && w->way != WAY_ROWS && watch_failed_table(w)
		       ? pg_screen_group(w->h, w->g, rejects, e)
		       : 0;
}

/* Nothing of the call was written; what does that mean? */
static int explain_failure(struct writing *w, struct apply_rejects *rejects,
			   struct err *e)
{
	struct apply_handle *h = w->h;
	enum step step = w->failed.step;
	bool is_row = step == STEP_ROW || step == STEP_SET || step == STEP_END;

	if (w->code == ERR_DATA && step == STEP_END)
		note_deferred(h);
	if (w->code == ERR_DATA && step == STEP_END &&
	    !apply_is_one_call(w->g)) {
		pg_apply_forget_statements(h);
		pg_session_forget_cached(&h->session);
		int error = pg_session_run(&h->session,
					   "rollback; deallocate all", e);
		return error ? error : refuse_end(w, &w->why, e);
	}
	int error = pg_pipe_undo(w, e);
	if (!error)
		error = screen_after_failure(w, rejects, e);
	if (error)
		return error;
	if (w->code == ERR_DATA && is_row)
		return pg_apply_find_rejects(h, w->g, w->is_reference, rejects,
					     e);
	if (w->g->has_begun)
		error = pg_session_run(&h->session, "rollback", e);
	if (error)
		return error;
	if (step == STEP_GUARD && w->is_missing)
		return pg_guard_reconnect(e);
	if (step == STEP_CHECKPOINT && w->is_missing)
		return fence_refuse_move(&h->owner, w->g->from_index, e);
	const struct apply_row *row = step == STEP_ROW ? w->failed.row : NULL;
	if (w->code == ERR_BUSY && step == STEP_SET)
		row = w->failed.set->rows[0];
	if (row && (w->code == ERR_SCHEMA || w->code == ERR_BUSY))
		return err_set_about(e, w->code, row->table->side->table, NULL,
				     "table %s: %s", row->table->side->table,
				     w->why.text);
	return err_set(e, w->code, "%s", w->why.text);
}

/* -- a call ---------------------------------------------------------------- */
/* Somebody holds a row that we want, and may want one that we hold. The server
 * ends whoever has waited for a second when it looks, which must not be him. So
 * we wait for less (APPLY_LOCK_MS), let go of everything, and come again. What
 * is written in several calls would have too much to do again. */
static int run_patiently(struct writing *w, struct err *e)
{
	enum { PAUSE_MS_MIN = 25, PAUSE_MS_MAX = 800, RETRIES = 6 };

	int error = pg_pipe_run(w, e);
	for (unsigned n = 0; !error && w->code == ERR_BUSY &&
			     apply_is_one_call(w->g) && n < RETRIES;
	     n++) {
		const int ms =
			(int)backoff_delay(PAUSE_MS_MIN, PAUSE_MS_MAX, n);

		error = pg_pipe_undo(w, e);
		if (!error)
			error = pg_session_runf(&w->h->session, e,
						"select pg_sleep(%d / 1e3)",
						ms);
		if (!error)
			error = pg_pipe_run(w, e);
	}
	return error;
}

/* Isolation neither defers constraints nor notices concurrent updates, so only
 * then is one attempt in log order worth more than it. */
static bool may_isolate(const struct writing *w)
{
	return w->code == ERR_DATA &&
	       (w->is_reference || (w->way == WAY_SETS && !w->h->has_marks &&
				    !w->h->has_deferrable));
}

/* A set was refused: the rows in order are what counts, and whether they are
 * refused, and which. What would stop them, too, needs no second attempt; nor
 * can there be one when the calls before are undone. */
static bool is_worth_another(const struct writing *w)
{
	return w->way != WAY_ROWS && w->code != ERR_BUSY &&
	       !pg_apply_is_broken(w->code) && !may_isolate(w) &&
	       (w->failed.step == STEP_ROW || w->failed.step == STEP_SET ||
		w->failed.step == STEP_TYPES);
}

/* Which rows it is; none any more: all are written, as they are. */
static int look_for_newer(struct writing *w, struct apply_group *over,
			  struct apply_rejects *rejects, struct err *e)
{
	int error = pg_pipe_undo(w, e);

	/* An ALTER makes every row newer. An omitted one would be sent again
	 * without the old values that show which columns it has written. */
	if (!error)
		error = pg_guard_check_rewrites(w->h, w->g, e);
	if (!error)
		error = pg_apply_find_newer(w->h, w->g, rejects, e);
	if (!error && rejects->n && w->g->has_begun)
		error = pg_session_run(&w->h->session, "rollback", e);
	if (error)
		return error;
	if (rejects->n)
		return err_set(e, ERR_DATA,
			       "%zu rows were concurrently modified in the "
			       "target" ADVICE_RETRY,
			       rejects->n);
	if (w->g != over)
		*over = *w->g;
	over->writes_over = true;
	w->g = over;
	return run_patiently(w, e);
}

static int try_simpler(struct writing *w, struct apply_rejects *rejects,
		       struct err *e)
{
	if (w->failed.step == STEP_TYPES)
		w->failed.set->target->has_binary = false;
	int error = pg_pipe_undo(w, e);

	if (!error)
		error = screen_after_failure(w, rejects, e);
	w->h->n_again++;
	w->way--;
	w->has_plan_failed = w->way == WAY_ROWS;
	if (!error)
		error = pg_pipe_plan(w, e);
	return error ? error : run_patiently(w, e);
}

/* A transaction that broke a deferred constraint at its end is written once
 * more, and each call says which of its rows would. */
static int check_call(struct writing *w, struct apply_rejects *rejects,
		      struct err *e)
{
	struct row_deps_target ask;

	if (!w->g->is_checked)
		return 0;
	int error = pg_apply_lookups(w->h, &ask, e);

	if (!error)
		error = row_deps_reject_orphans(&ask, w->g, NULL, rejects, e);
	if (!error && rejects->n && w->g->may_undo_call)
		rejects->is_still_open = true; /* Nothing was written. */
	else if (!error && rejects->n && w->g->has_begun)
		error = pg_session_run(&w->h->session, "rollback", e);
	return error || !rejects->n ? error : apply_rejects_fail(rejects, e);
}

static void count_slow_path(const struct writing *w, int error)
{
	const struct meter_board *meters = w->h->setup.target.meters;

	if (error == ERR_DATA && !w->is_newer && (w->code || !w->sent)) {
		meter_add(meters, METER_SLOW_REJECTED_ROW, 1);
	} else if (!error && (w->has_plan_failed || w->code)) {
		meter_add(meters, METER_SLOW_PLAN_FAILED, 1);
		w->h->is_model_suspect = true;
	} else if (!error && w->plan.has_triggers) {
		meter_add(meters, METER_SLOW_TRIGGERS, 1);
	}
}

/* The rows' locks were held from the check to here, or to a failure. */
static int reject_unexpected(struct writing *w, struct apply_rejects *rejects,
			     struct err *e)
{
	const int error = w->code ? pg_pipe_undo(w, e)
				  : pg_pipe_reject(w->h, w->g, rejects, e);

	return error ? error : expected_reject(w->misses, w->g, rejects, e);
}

static int write_call(struct writing *w, struct apply_rejects *rejects,
		      struct err *e)
{
	struct apply_group over;

	w->way = WAY_COPY;
	int error = check_call(w, rejects, e);
	if (!error)
		error = pg_screen_group(w->h, w->g, rejects, e);
	if (!error)
		error = pg_pipe_plan(w, e);
	if (!error)
		error = run_patiently(w, e);
	while (!error && w->code && (w->is_newer || is_worth_another(w)))
		error = w->is_newer ? look_for_newer(w, &over, rejects, e)
				    : try_simpler(w, rejects, e);
	if (!error && expected_has_misses(w->misses))
		return reject_unexpected(w, rejects, e);
	if (!error && w->code)
		error = explain_failure(w, rejects, e);
	else if (!error && w->has_read)
		error = compare_reads(w, rejects, e);
	count_slow_path(w, error);
	return error;
}

int pg_apply_write_serial(struct apply_handle *h, const struct apply_group *g,
			  struct apply_rejects *rejects, struct err *e)
{
	struct expected_misses misses = {0};
	const int error =
		write_call(&(struct writing){.h = h, .g = g, .misses = &misses},
			   rejects, e);

	expected_clear(&misses);
	return error;
}

int pg_apply_rollback(struct apply_handle *h, struct err *e)
{
	const bool was_open = h->is_open;

	h->is_open = false;
	if (!pg_session_is_open(&h->session))
		return err_set(e, ERR_NETWORK,
			       "the connection to the server was lost");
	return was_open ? pg_session_run(&h->session, "rollback", e) : 0;
}

/* Nothing of ours is open unless the group says so. */
static int find_place(struct apply_handle *h, const struct apply_group *g,
		      struct err *e)
{
	int error = 0;

	CHECK(h->is_open || !g->has_begun);
	if (h->is_open && !g->has_begun) /* given up by the caller */
		error = pg_session_run(&h->session, "rollback", e);
	h->is_open = false;
	return error ? error : pg_apply_limit_statements(h, e);
}

/* A migration may have made a foreign key since the last removal. */
static int read_bounds(struct apply_handle *h, const struct apply_group *g,
		       struct err *e)
{
	for (size_t i = 0; i < g->n; i++) {
		if (!change_is_removal(&g->rows[i].change))
			continue;
		struct apply_target *t;
		int rc = pg_apply_target_of(h, &g->rows[i], &t, e);

		if (rc)
			return rc;
		if (t->bound_call == h->n_calls)
			continue;
		const struct heir_place place = {&t->schema, t->table,
						 &h->schema_arena};
		rc = pg_heir_read_bound(&h->session, &place, &t->heirs, e);
		if (rc < 0)
			return rc;
		if (rc)
			pg_apply_forget_statements(h);
		t->bound_call = h->n_calls;
	}
	return 0;
}

static int review_model(struct apply_handle *h, struct err *e)
{
	if (!h->is_model_suspect || h->n_calls < h->no_model.from)
		return 0;
	h->is_model_suspect = false;
	pg_apply_rest(h, &h->no_model);
	return pg_apply_read_model(h, e);
}

/* A few short rows go to the server in one send, and then it has all. One large
 * value shows no progress while it travels: it gets the time of a slow link. */
void pg_apply_arm_for(struct apply_handle *h, const struct apply_group *g)
{
	enum { ONE_SEND_BYTES = 8 << 10, SLOW_BYTES_PER_S = 64 << 10 };
	size_t bytes = 0;

	for (size_t i = 0; i < g->n; i++)
		for (uint32_t j = 0;
		     g->rows[i].values && j < g->rows[i].change.n_values; j++)
			bytes += value_size(&g->rows[i].values[j]);
	if (g->n >= APPLY_SET_ROWS_MIN || bytes > ONE_SEND_BYTES)
		pg_apply_arm(h, APPLY_PAUSE_MS / 1000 +
					(int)(bytes / SLOW_BYTES_PER_S));
}

static int write_group(struct apply_handle *h, const struct apply_group *g,
		       struct apply_rejects *rejects, struct err *e)
{
	*rejects = (struct apply_rejects){0};
	if (!pg_session_is_open(&h->session))
		return err_set(
			e, ERR_NETWORK,
			"the connection to the server was lost" ADVICE_RETRY);
	h->n_calls++;
	pg_apply_arm_for(h, g);
	int error = find_place(h, g, e);
	if (!error)
		error = read_bounds(h, g, e);
	if (!error)
		error = review_model(h, e);
	if (error) {
		pg_session_close(&h->session);
		return error;
	}
	arena_clear(&h->arena);
	h->session.silent_ms = apply_group_silent_ms(g);
	struct arena padded;

	arena_init(&padded, 4096);
	error = pg_parallel_write(h, pg_composite_pad(h, g, &padded), rejects,
				  e);
	arena_free(&padded);
	h->session.silent_ms = CONNECTOR_CALL_MS;
	if (error == ERR_PERMISSION)
		error = pg_apply_denied(h, e);
	h->is_open = error ? rejects->is_still_open : g->goes_on;
	if (!error && !g->goes_on && h->has_marks)
		pg_writers_add_own(&h->writers, &h->own);
	/* Whatever is half done there ends with the connection. */
	if (pg_apply_is_broken(error) ||
	    PQpipelineStatus(h->session.conn) != PQ_PIPELINE_OFF ||
	    (!h->is_open &&
	     PQtransactionStatus(h->session.conn) > PQTRANS_IDLE))
		pg_session_close(&h->session);
	return error;
}

int pg_apply_submit(struct apply_handle *h, const struct apply_group *g,
		    struct apply_rejects *rejects, struct err *e)
{
	if (g->mode == SUBMIT_PIPELINE)
		return pg_ahead_send(h, g, e);
	if (g->mode == SUBMIT_SPECULATE)
		return pg_speculate_begin(h, g, e);
	return write_group(h, g, rejects, e);
}
