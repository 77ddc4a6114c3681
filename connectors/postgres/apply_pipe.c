#include "connectors/postgres/apply_pipe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/check.h"
#include "connectors/postgres/apply_count.h"
#include "connectors/postgres/apply_guard.h"
#include "connectors/postgres/checkpoint.h"
#include "proto/definition.pb-c.h"

/* Rows handed to libpq between two looks at the socket. */
enum { APPLY_FLUSH_ROWS = 128 };

/* -- sending --------------------------------------------------------------- */
static void note_sent(struct writing *w, struct sent what, unsigned n_results)
{
	for (; n_results; n_results--)
		w->sent[w->n_sent++] = what;
}

static int send_text(struct writing *w, enum step step, const char *sql,
		     struct err *e)
{
	PGconn *conn = w->h->session.conn;

	if (!PQsendQueryParams(conn, sql, 0, NULL, NULL, NULL, NULL, 0))
		return err_set(
			e, ERR_NETWORK,
			"could not send statements to the server: %.300s",
			PQerrorMessage(conn));
	note_sent(w, (struct sent){.step = step}, 1);
	return 0;
}

static int send_checkpoint(struct writing *w, struct err *e)
{
	unsigned n = 0;

	int error = pg_checkpoint_send_move(w->h, w->g, &n, e);
	note_sent(w, (struct sent){.step = STEP_CHECKPOINT}, n);
	return error;
}

int pg_pipe_send_prepared(struct writing *w, struct sent what, const char *sql,
			  const struct apply_params *params, struct err *e)
{
	unsigned n = 0;
	const int error = pg_apply_send_text(w->h, sql, params, &n, e);

	note_sent(w, what, n);
	return error;
}

static int send_fixed(struct writing *w, enum step step, const char *sql,
		      struct err *e)
{
	return pg_pipe_send_prepared(w, (struct sent){.step = step}, sql,
				     &(struct apply_params){0}, e);
}

static int send_long_timeouts(struct writing *w, struct err *e)
{
	char sql[160];

	snprintf(sql, sizeof sql,
		 "select set_config('idle_in_transaction_session_timeout', "
		 "'%d', true), set_config('lock_timeout', '%d', true)",
		 APPLY_PAUSE_MS,
		 w->h->setup.is_application ? APPLY_LOCK_MS
					    : APPLY_LOCK_LONG_MS);
	return send_text(w, STEP_BEGIN, sql, e);
}

static int send_begin(struct writing *w, struct err *e)
{
	int error;

	/* What a call writes can be undone without the calls before it: to find
	 * out which of its rows stand in the way. */
	if (w->g->has_begun)
		return send_text(w, STEP_BEGIN, "savepoint synod_call", e);
	if (w->share == SHARE_LAST)
		return send_checkpoint(w, e);
	error = send_text(w, STEP_BEGIN, "begin", e);
	if (!error && w->h->has_deferrable)
		error = send_text(w, STEP_BEGIN, "set constraints all deferred",
				  e);
	if (!error && w->g->goes_on)
		error = send_long_timeouts(w, e);
	if (!error && w->send_guards)
		error = w->send_guards(w, e);
	if (error || w->h->setup.is_application)
		return error;
	return w->share == SHARE_FIRST
		       ? send_fixed(w, STEP_BEGIN, w->h->uncaptured_sql.text, e)
		       : send_checkpoint(w, e);
}

const char *pg_pipe_end(const struct writing *w)
{
	if (w->share == SHARE_OPEN || w->share == SHARE_FIRST ||
	    apply_awaits_commit(w->g))
		return NULL;
	if (!w->g->goes_on)
		return "commit";
	return w->g->has_begun ? "release savepoint synod_call" : NULL;
}

/* Each later piece of a large transaction is a subtransaction, which holds a
 * lock on its own ID until it is released. See writers.h. */
static int send_subtxn_query(struct writing *w, struct err *e)
{
	if (!w->h->has_marks || !w->g->has_begun || !pg_pipe_end(w))
		return 0;
	return send_text(
		w, STEP_SUBTXN,
		"select transactionid from pg_catalog.pg_locks where "
		"pid = pg_backend_pid() and locktype = 'transactionid'",
		e);
}

static int send_rewrite_guard(struct writing *w, struct err *e)
{
	const struct apply_params *params =
		pg_guard_rewrites_params(w->h, w->g, &w->h->arena);

	return params ? pg_pipe_send_prepared(w,
					      (struct sent){.step = STEP_GUARD},
					      pg_guard_rewrites_sql, params, e)
		      : 0;
}

/* -- results --------------------------------------------------------------- */
static void take_reads(struct writing *w, const struct sent *s, PGresult *r)
{
	if (s->step == STEP_ROW) {
		const enum apply_op op = pg_apply_op_of(s->row);

		if ((op == APPLY_SELECT && PQntuples(r) > 0) ||
		    (op == APPLY_READ && strcmp(PQcmdTuples(r), "0") == 0))
			w->has_met[s->row - w->g->rows] = true;
	}
	if (s->step != STEP_SET || s->set->op != APPLY_READ ||
	    PQresultStatus(r) != PGRES_TUPLES_OK)
		return;
	/* The places, from 1, of those that met a row. */
	for (int i = 0; i < PQntuples(r); i++) {
		const size_t at = strtoul(PQgetvalue(r, i, 0), NULL, 10);

		CHECK(at >= 1 && at <= s->set->n);
		w->has_met[s->set->rows[at - 1] - w->g->rows] = true;
	}
}

/* A value that cannot be read is left to the write. */
static void take_check(struct writing *w, const struct apply_row *row,
		       const PGresult *r)
{
	struct apply_target *t = NULL;
	struct value *found = NULL;
	struct err why = {0};

	if (PQntuples(r)) {
		found = arena_zero(&w->h->arena, row->table->table->n_fields,
				   sizeof *found);
		if (pg_apply_target_of(w->h, row, &t, &why) ||
		    pg_apply_read_row(w->h, t, r, found, &why))
			return;
	}
	expected_check(w->misses, row, found);
}

static void take_own(struct apply_handle *h, const PGresult *r)
{
	if (!h->has_marks || PQntuples(r) != 1)
		return;
	h->own.id = strtoull(PQgetvalue(r, 0, 1), NULL, 10);
	h->own.horizon = strtoull(PQgetvalue(r, 0, 2), NULL, 10);
}

static void take_subtxns(struct apply_handle *h, const PGresult *r)
{
	for (int i = 0; i < PQntuples(r); i++)
		pg_writers_add_subtxn(
			&h->writers, h->own.id,
			(uint32_t)strtoul(PQgetvalue(r, i, 0), NULL, 10));
}

/* Was a row that should be there part of it? */
static bool has_expected(const struct sent *s)
{
	if (s->step == STEP_ROW)
		return s->row->is_there;
	if (s->step != STEP_SET)
		return false;
	for (size_t i = 0; i < s->set->n; i++)
		if (s->set->rows[i]->is_there)
			return true;
	return false;
}

/* Only the first one counts: the others come of it. */
static void note_failure(struct writing *w, const struct sent *s,
			 const PGresult *r)
{
	if (PQresultStatus(r) != PGRES_FATAL_ERROR || w->code)
		return;
	w->code = pg_session_fail(r, "apply", &w->why);
	w->failed = *s;
	w->is_missing = pg_session_has_state(r, "22012");
	w->is_invalid = pg_apply_is_invalid(r);
	w->is_reference = pg_session_has_state(r, "23503");
	w->is_newer = w->h->has_marks && !w->g->writes_over &&
		      (pg_session_has_state(r, "2201F") ||
		       (w->is_missing && has_expected(s)));
	if (w->on_failure)
		w->on_failure(w, r);
}

static const char *table_of_sent(const struct sent *s)
{
	if (s->row)
		return s->row->table->side->table;
	return s->set ? s->set->target->table->side->table : NULL;
}

/* One result and the NULL behind it. */
static int take_result(struct writing *w, const struct sent *s, struct err *e)
{
	PGresult *r = NULL, *end = NULL;

	/* Behind a failure nothing is. */
	if (!w->code)
		w->h->at_work = table_of_sent(s);

	int error = pg_session_result(&w->h->session, &r, e);
	if (error)
		return error;
	ExecStatusType status = PQresultStatus(r);
	if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
		take_reads(w, s, r);
		pg_count_result(w->h, s, r);
	}
	if (status == PGRES_TUPLES_OK && s->is_check)
		take_check(w, s->row, r);
	if (status == PGRES_TUPLES_OK && s->step == STEP_CHECKPOINT)
		take_own(w->h, r);
	if (status == PGRES_TUPLES_OK && s->step == STEP_SUBTXN)
		take_subtxns(w->h, r);
	note_failure(w, s, r);
	PQclear(r);
	error = pg_session_result(&w->h->session, &end, e);
	if (!error && end) { /* a second result: none of ours has one */
		PQclear(end);
		return err_set(e, ERR_NETWORK,
			       "the server's results do not match the "
			       "statements sent" ADVICE_RETRY
			       ", but if this recurs, connect without a pooler "
			       "or proxy");
	}
	return error;
}

/* The results of the first n_sent statements, and of the sync after them. */
static int take_results(struct writing *w, size_t n_sent, struct err *e)
{
	PGresult *r = NULL;
	int error = 0;

	while (w->n_taken < n_sent && !error)
		error = take_result(w, &w->sent[w->n_taken++], e);
	if (!error)
		error = pg_session_result(&w->h->session, &r, e);
	if (!error && PQresultStatus(r) != PGRES_PIPELINE_SYNC)
		error = err_set(e, ERR_NETWORK,
				"the server's results do not match the "
				"statements sent" ADVICE_RETRY
				", but if this recurs, connect without a "
				"pooler or proxy");
	PQclear(r);
	return error;
}

/* -- the pipeline ---------------------------------------------------------- */
static int refuse_pipeline(struct writing *w, struct err *e)
{
	return err_set(e, ERR_NETWORK,
		       "could not send statements to the server: %.300s",
		       PQerrorMessage(w->h->session.conn));
}

static int begin_pipeline(struct writing *w, struct err *e)
{
	return PQenterPipelineMode(w->h->session.conn) ? 0
						       : refuse_pipeline(w, e);
}

static int close_pipeline(struct writing *w, struct err *e)
{
	struct session *s = &w->h->session;

	return PQpipelineSync(s->conn) ? pg_session_flush(s, e)
				       : refuse_pipeline(w, e);
}

static int leave_pipeline(struct writing *w, struct err *e)
{
	int error = take_results(w, w->n_sent, e);

	if (!error && !w->is_followed &&
	    !PQexitPipelineMode(w->h->session.conn))
		return refuse_pipeline(w, e);
	return error;
}

/* All that was sent is done. */
static int end_pipeline(struct writing *w, struct err *e)
{
	int error = close_pipeline(w, e);

	return error ? error : leave_pipeline(w, e);
}

/* -- rows ------------------------------------------------------------------ */
/* Eight bytes are a number to one type and a time to the other, and the server
 * takes them. So what went in binary is looked at again: the table is locked by
 * now, and keeps the types that it has until the commit. */
static int send_types(struct writing *w, const struct apply_set *s,
		      struct err *e)
{
	struct sql sql = {0};

	pg_apply_types_sql(s->target, s->fields, &sql);
	int error = send_text(w, STEP_TYPES, sql.text, e);
	sql_free(&sql);
	if (!error)
		w->sent[w->n_sent - 1].set = s;
	return error;
}

/* COPY stands in no pipeline: it comes between two of them. */
static int copy_set(struct writing *w, const struct apply_set *s, struct err *e)
{
	const struct sent sent = {.step = STEP_SET, .set = s};
	PGresult *r = NULL;

	int error = end_pipeline(w, e);
	if (error || w->code)
		return error ? error : begin_pipeline(w, e);
	int unsent = pg_apply_copy(w->h, s, &r, e);
	if (!unsent)
		note_failure(w, &sent, r);
	PQclear(r);
	if (pg_apply_is_broken(unsent))
		return unsent;
	/* A table that has some of the rows has more of them, as a rule. And
	 * what is undone leaves dead rows behind. */
	if (unsent || w->code)
		pg_apply_rest(w->h, &s->target->no_copy);
	else
		s->target->no_copy.wait = 0;
	const size_t n_copied = w->code || unsent ? 0 : s->n;

	w->h->n_copied += n_copied;
	s->target->n_own_writes += n_copied;
	error = begin_pipeline(w, e);
	if (!error && !unsent && !w->code && s->target->has_binary)
		error = send_types(w, s, e);
	return error ? error : unsent;
}

static int send_row(struct writing *w, const struct apply_row *row,
		    struct err *e)
{
	const struct apply_sending s = {w->h, row, pg_apply_op_of(row)};
	unsigned n = 0;

	w->has_read |= s.op == APPLY_READ || s.op == APPLY_SELECT;
	int error = pg_apply_send(&s, &n, e);
	note_sent(w, (struct sent){.step = STEP_ROW, .row = row}, n);
	if (!error && w->n_sent % APPLY_FLUSH_ROWS < n)
		error = pg_session_flush(&w->h->session, e);
	return error;
}

static int send_set(struct writing *w, const struct apply_set *s, struct err *e)
{
	unsigned n = 0;
	int error = 0;

	if (s->form == FORM_COPY)
		return copy_set(w, s, e);
	if (s->form == FORM_ROWS) {
		for (size_t i = 0; i < s->n && !error; i++)
			error = send_row(w, s->rows[i], e);
		return error;
	}
	w->has_read |= s->op == APPLY_READ;
	error = pg_apply_send_set(w->h, s, &n, e);
	note_sent(w, (struct sent){.step = STEP_SET, .set = s}, n);
	return error ? error : pg_session_flush(&w->h->session, e);
}

/* Locks and reads a guarded row. The commit then waits for the result. */
static int send_check(struct writing *w, const struct apply_row *row,
		      struct err *e)
{
	const struct apply_sending s = {w->h, row, APPLY_EXPECT};
	unsigned n = 0;

	if (!w->misses || !row->expected)
		return 0;
	w->has_read = true;
	int error = pg_apply_send(&s, &n, e);
	note_sent(w,
		  (struct sent){.step = STEP_ROW, .row = row, .is_check = true},
		  n);
	if (!error && w->n_sent % APPLY_FLUSH_ROWS < n)
		error = pg_session_flush(&w->h->session, e);
	return error;
}

/* The checks take their locks in the order in which the writes would. */
static int send_sets(struct writing *w, struct err *e)
{
	const struct apply_set *sets = w->plan.sets;
	size_t first = 0;
	int error = 0;

	while (!error && first < w->plan.n && sets[first].op == APPLY_LOCK)
		error = send_set(w, &sets[first++], e);
	for (size_t i = first; i < w->plan.n; i++)
		for (size_t j = 0; j < sets[i].n && !error; j++)
			error = send_check(w, sets[i].rows[j], e);
	for (size_t i = first; i < w->plan.n && !error && !w->code; i++)
		error = send_set(w, &sets[i], e);
	return error;
}

static int send_rows(struct writing *w, struct err *e)
{
	int error = 0;

	if (w->way != WAY_ROWS)
		return send_sets(w, e);
	for (size_t i = 0; i < w->g->n && !error; i++)
		error = send_check(w, &w->g->rows[i], e);
	for (size_t i = 0; i < w->g->n && !error; i++)
		error = send_row(w, &w->g->rows[i], e);
	return error;
}

/* -- the whole ------------------------------------------------------------- */
int pg_pipe_plan(struct writing *w, struct err *e)
{
	w->guard = NULL;
	if (w->way == WAY_ROWS)
		return 0;
	const int error =
		pg_apply_plan(w->h, w->g, w->way == WAY_COPY, &w->plan, e);

	if (error)
		return error;
	if (!w->plan.has_copy)
		w->way = w->plan.is_plain ? WAY_ROWS : WAY_SETS;
	if (w->plan.needs_guard)
		w->guard = pg_guard_params(w->h, w->g, &w->h->arena);
	return 0;
}

static void begin_sending(struct writing *w)
{
	struct arena *arena = &w->h->arena;
	size_t n = w->g->n;

	/* Each step of a row and its guard may have to be prepared, and so may
	 * the statements around them. */
	w->sent = arena_alloc(arena, (2 * (APPLY_STEPS_MAX + 1) * n + 14) *
					     sizeof *w->sent);
	w->has_met = arena_alloc(arena, (n + 1) * sizeof *w->has_met);
	memset(w->has_met, 0, (n + 1) * sizeof *w->has_met);
	w->n_sent = w->n_taken = 0;
	w->has_read = w->is_missing = w->is_newer = w->is_reference = false;
	w->is_invalid = false;
	if (w->misses)
		expected_clear(w->misses);
	w->code = 0;
	w->unsent = (struct err){0};
}

/* What a row that cannot be sent leaves undone is the rest: what stands before
 * it is taken to its end, so that the session is whole and an earlier error is
 * heard. */
int pg_pipe_send(struct writing *w, struct err *e)
{
	begin_sending(w);
	int error = begin_pipeline(w, e);
	if (!error)
		error = send_begin(w, e);
	if (error)
		return error;
	int unsent = send_rows(w, &w->unsent);
	if (pg_apply_is_broken(unsent))
		return err_set(e, unsent, "%s", w->unsent.text);
	w->unsent.code = unsent;
	if (!unsent && !w->code && w->guard)
		error = pg_pipe_send_prepared(w,
					      (struct sent){.step = STEP_GUARD},
					      pg_guard_sql, w->guard, e);
	if (!error && !unsent && !w->code)
		error = send_rewrite_guard(w, e);
	if (!error && !unsent && !w->code)
		error = send_subtxn_query(w, e);
	if (!error && !unsent && !w->code && !w->has_read && pg_pipe_end(w))
		error = send_text(w, STEP_END, pg_pipe_end(w), e);
	return error ? error : close_pipeline(w, e);
}

int pg_pipe_take(struct writing *w, struct err *e)
{
	int error = leave_pipeline(w, e);

	if (!error && w->unsent.code && !w->code) {
		w->code = w->unsent.code;
		w->why = w->unsent;
		w->is_invalid = w->code == ERR_DATA;
		w->failed = (struct sent){.step = STEP_ROW};
	}
	return error;
}

int pg_pipe_finish(struct writing *w, bool commits, struct err *e)
{
	const size_t n_before = w->n_sent;
	int error = send_fixed(
		w, STEP_END, commits && !w->unsent.code ? "commit" : "rollback",
		e);

	if (!error)
		error = close_pipeline(w, e);
	if (!error)
		error = take_results(w, n_before, e);
	return error ? error : pg_pipe_take(w, e);
}

int pg_pipe_run(struct writing *w, struct err *e)
{
	int error = pg_pipe_send(w, e);

	return error ? error : pg_pipe_take(w, e);
}

/* Statements behind the error were never prepared. */
int pg_pipe_undo(struct writing *w, struct err *e)
{
	pg_apply_forget_statements(w->h);
	pg_session_forget_cached(&w->h->session);
	return pg_session_run(&w->h->session,
			      w->g->has_begun
				      ? "rollback to synod_call; release "
					"synod_call; deallocate all"
				      : "rollback; deallocate all",
			      e);
}

int pg_pipe_reject(struct apply_handle *h, const struct apply_group *g,
		   struct apply_rejects *rejects, struct err *e)
{
	const int error = pg_session_run(
		&h->session,
		g->may_undo_call ? "rollback to synod_call; release synod_call"
				 : "rollback",
		e);

	rejects->is_still_open = !error && g->may_undo_call;
	return error;
}
