#include "connectors/postgres/apply_pipe.h"

#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "connectors/postgres/rows.h"
#include "connectors/postgres/types.h"
#include "connectors/settle.h"
#include "connectors/worth.h"
#include "proto/limits.h"

/* -- what is there --------------------------------------------------------- */
int pg_apply_read_row(struct apply_handle *h, const struct apply_target *t,
		      const PGresult *r, struct value *values, struct err *e)
{
	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		const struct types_from as = {t->table, i, &h->arena};
		const char *raw = PQgetvalue(r, 0, (int)i);
		size_t len = (size_t)PQgetlength(r, 0, (int)i);
		struct bytes text = {arena_copy(&h->arena, raw, len + 1), len};
		values[i] = (struct value){.state = VALUE_NULL};
		if (PQgetisnull(r, 0, (int)i))
			continue;
		if (pg_types_read(&as, text, &values[i], e))
			return err_set_about(
				e, ERR_SCHEMA, t->schema.path,
				t->columns[i]->name,
				"table %s, column %s: the value in the target "
				"does not match the field's type; correct that "
				"value or the column's type",
				t->schema.path, t->columns[i]->name);
	}
	return 0;
}

static bool is_same_as_there(const struct apply_row *row,
			     const struct value *values)
{
	if (row->change.op == CHANGE_ABSENT || row->change.op == CHANGE_DELETE)
		return false;
	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (row->values[i].state >= VALUE_NULL &&
		    !worth_equal(&row->values[i], &values[i]))
			return false;
	return true;
}

int pg_apply_compare(struct apply_handle *h, const struct apply_row *row,
		     struct value_buf *existing, struct err *e)
{
	const struct apply_sending s = {h, row, APPLY_SELECT};
	struct apply_target *t;
	PGresult *r = NULL;

	int error = pg_apply_target_of(h, row, &t, e);
	if (!error)
		error = pg_apply_run(&s, &r, e);
	if (error || PQntuples(r) == 0) {
		PQclear(r);
		return error;
	}
	uint32_t n = (uint32_t)t->table->table->n_fields;
	struct value *values = arena_alloc(&h->arena, (n + 1) * sizeof *values);
	error = pg_apply_read_row(h, t, r, values, e);
	PQclear(r);
	if (error)
		return error;
	if (is_same_as_there(row, values))
		return 0;
	const struct change_row there = {.op = CHANGE_READ,
					 .table_id = row->change.table_id,
					 .key = row->change.key,
					 .values = values,
					 .n_values = n};
	change_encode(existing, &there);
	return 1;
}

const char *pg_apply_differs(const struct apply_row *row)
{
	return row->change.op == CHANGE_ABSENT
		       ? "the row already exists"
		       : "the row already exists with different values";
}

bool pg_apply_met(const struct apply_sending *s, PGresult *r)
{
	if (s->op == APPLY_SELECT)
		return PQntuples(r) > 0;
	return s->op == APPLY_READ && strcmp(PQcmdTuples(r), "0") == 0;
}

/* What a statement of ours does when it does not meet what it has to. */
static bool is_missed(const PGresult *r)
{
	return pg_session_has_state(r, "22012");
}

/* Another row has a value that it wants. */
static bool is_unique(const PGresult *r)
{
	return pg_session_has_state(r, "23505");
}

/* It has the state of a CHECK, and names none. */
static bool lacks_partition(const PGresult *r)
{
	return pg_session_has_state(r, "23514") &&
	       PQresultErrorField(r, PG_DIAG_TABLE_NAME) &&
	       !PQresultErrorField(r, PG_DIAG_CONSTRAINT_NAME);
}

/* A domain's NOT NULL has the same state, but names no column. */
static bool lacks_required(const struct apply_sending *s, const PGresult *r)
{
	return s->op != APPLY_DELETE && pg_session_has_state(r, "23502") &&
	       PQresultErrorField(r, PG_DIAG_COLUMN_NAME);
}

/* It lacks what it refers to, or others refer to it. */
static bool is_reference(const struct apply_row *row, const PGresult *r)
{
	return pg_session_has_state(r, "23503") ||
	       (is_missed(r) && change_is_removal(&row->change));
}

/* Another row may let it pass: that one, or something that it refers to is not
 * there, or something refers to it. enum settle_stop; 0: no. */
static int stop_of(const struct apply_row *row, const PGresult *r)
{
	if (is_unique(r))
		return SETTLE_WANTS_VALUE;
	return is_reference(row, r) ? SETTLE_WAITS : 0;
}

static const char *text_of_refusal(const struct err *why, const PGresult *r,
				   enum apply_op op)
{
	if (pg_apply_has_heir(op) && is_missed(r))
		return "the row's new key already exists in the target, and "
		       "rows that reference it would be deleted; grant Synod's "
		       "role UPDATE on the referencing tables, or point those "
		       "rows to the other row";
	if ((op == APPLY_PATCH || op == APPLY_MOVE) && is_missed(r))
		return "the row to update does not exist in the target; insert "
		       "it there first";
	return op == APPLY_DELETE && is_missed(r) ? APPLY_REMOVAL_WAITS
						  : why->text;
}

void pg_apply_explain(const struct apply_sending *s, const struct err *why,
		      const PGresult *r, struct apply_reject *out)
{
	bool is_gone = s->row->is_there && is_missed(r);

	out->verdict = is_gone ? APPLY_NEWER : APPLY_REFUSED;
	out->is_remembered = !r;
	if (is_unique(r))
		out->code = ERR_EXISTS;
	else if (is_reference(s->row, r))
		out->code = s->op == APPLY_DELETE ? ERR_BUSY : ERR_NOTFOUND;
	else
		out->code = lacks_partition(r) || lacks_required(s, r)
				    ? ERR_UNFIT
				    : ERR_DATA;
	snprintf(out->text, sizeof out->text, "%s",
		 text_of_refusal(why, r, s->op));
}

struct trying {
	struct apply_handle *h;
	const struct apply_group *g;
	struct apply_rejects *rejects;
	size_t *order, n_order; /* rows that are written */
	bool is_done;           /* that is how they are written */
	size_t n_run;           /* rows that are tried at once */
	bool has_yielded;       /* some row; "whole" is in front of that */
	int64_t from_us;
};

/* Behind a savepoint. As settle.write. */
static int try_row(void *ctx, size_t i, bool is_last, struct err *e)
{
	struct trying *t = ctx;
	struct apply_handle *h = t->h;
	const struct apply_row *row = &t->g->rows[i];
	const struct apply_sending s = {h, row, pg_apply_op_of(row)};
	struct apply_reject reject = {.row = i, .code = ERR_DATA};
	struct err why = {0};
	PGresult *r = NULL;

	int error = pg_session_run(&h->session, "savepoint synod", e);
	if (error)
		return error;
	error = pg_apply_run(&s, &r, &why);
	int stop = !is_last && error == ERR_DATA ? stop_of(row, r) : 0;
	if (error == 0 && pg_apply_met(&s, r))
		error = pg_apply_compare(h, row, &reject.existing, &why);
	if (error == 1) {
		reject.verdict = APPLY_DIFFERS;
		snprintf(reject.text, sizeof reject.text, "%s",
			 pg_apply_differs(row));
	} else if (error == ERR_DATA) {
		pg_apply_explain(&s, &why, r, &reject);
	}
	PQclear(r);
	if (error && error != 1 && error != ERR_DATA) {
		err_set(e, why.code, "%s", why.text);
		return error;
	}
	int undone = pg_session_run(&h->session,
				    error ? "rollback to synod; release synod"
					  : "release synod",
				    e);
	if (!undone && reject.code == ERR_EXISTS && !stop)
		undone = pg_apply_rival(h, row, &reject.existing, e);
	if (!undone && reject.code == ERR_BUSY && !stop)
		undone = pg_apply_compare(h, row, &reject.existing, e);
	undone = undone > 0 ? 0 : undone;
	if (!undone && reject.existing.len == 0 &&
	    (reject.code == ERR_EXISTS || reject.code == ERR_BUSY))
		reject.code = ERR_DATA;
	if (error && !stop)
		apply_rejects_add(t->rejects, &reject);
	if (!error)
		t->order[t->n_order++] = i;
	return undone ? undone : stop;
}

/* The first row that a READ or ABSENT met: it has to be compared. */
static size_t first_met(const struct writing *w)
{
	size_t i = 0;

	while (i < w->g->n && !w->has_met[i])
		i++;
	return i;
}

/* So many of them went well; the rest was never sent, or undone. */
static size_t count_good(const struct writing *w)
{
	if (!w->code)
		return first_met(w);
	return w->failed.row ? (size_t)(w->failed.row - w->g->rows) : 0;
}

/* As settle.run. One row after the other would keep what they lock for as long
 * as it takes to ask thousands of times. Where many are refused, few are tried
 * at once. */
static int try_many_rows(void *ctx, size_t first, size_t *n, struct err *e)
{
	enum { RUN_LEAST = 4 };
	struct trying *t = ctx;
	struct apply_group part = *t->g;
	struct writing w = {.h = t->h, .g = &part, .share = SHARE_OPEN};
	size_t most = *n < t->n_run ? *n : t->n_run, good = 0;
	int error = 0;

	part.rows += first;
	part.has_begun = part.writes_over = true;
	for (part.n = most; part.n && good < part.n && !error;) {
		error = pg_pipe_run(&w, e);
		good = error ? 0 : count_good(&w);
		if (!error && w.code && w.code != ERR_DATA)
			return err_set(e, w.code, "%s", w.why.text);
		if (error || good == part.n)
			break;
		error = pg_pipe_undo(&w, e);
		part.n = good;
		good = 0;
	}
	if (!error && part.n)
		error = pg_session_run(&t->h->session,
				       "release savepoint synod_call", e);
	for (size_t i = 0; i < part.n && !error; i++)
		t->order[t->n_order++] = first + i;
	if (part.n == most)
		t->n_run *= 2;
	else if (t->n_run > RUN_LEAST)
		t->n_run /= 4;
	*n = part.n;
	return error;
}

static bool has_tried_enough(void *ctx)
{
	const struct trying *t = ctx;

	return t->rejects->n > 0 &&
	       connector_now_us() - t->from_us >
		       (int64_t)LIMIT_APPLY_GROUP_MS * 1000;
}

/* What such a statement wrote over, or left, is looked at afterwards. */
static int join_rows(void *ctx, const size_t *rows, size_t n, struct err *e)
{
	struct trying *t = ctx;
	int rc = pg_apply_join(t->h, t->g, rows, n, e);

	for (size_t i = 0; i < n && rc == 1; i++)
		t->order[t->n_order++] = rows[i];

	for (size_t i = 0; i < n && rc == 1; i++) {
		const struct apply_row *row = &t->g->rows[rows[i]];
		struct apply_reject r = {.row = rows[i],
					 .verdict = APPLY_DIFFERS,
					 .code = ERR_DATA};
		if (pg_apply_op_of(row) != APPLY_READ)
			continue;
		int error = pg_apply_compare(t->h, row, &r.existing, e);
		if (error < 0)
			return error;
		if (error == 0)
			continue;
		snprintf(r.text, sizeof r.text, "%s", pg_apply_differs(row));
		apply_rejects_add(t->rejects, &r);
	}
	return rc;
}

static int yield_row(void *ctx, size_t i, struct err *e)
{
	struct trying *t = ctx;
	int error = t->has_yielded ? 0
				   : pg_session_run(&t->h->session,
						    "savepoint whole", e);

	t->has_yielded = true;
	return error ? error : pg_apply_yield(t->h, &t->g->rows[i], e);
}

static int tell_row_there(void *ctx, const struct apply_row *row,
			  struct value_buf *out, struct err *e)
{
	return pg_apply_compare(ctx, row, out, e);
}

/* Nothing of the group is written then. */
static int retell_rejects(struct trying *t, struct err *e)
{
	int error = pg_session_run(&t->h->session, "rollback to whole", e);

	return error ? error
		     : settle_tell_again(t->g, t->rejects, tell_row_there, t->h,
					 e);
}

/* The checkpoint may be somebody else's by now: the next attempt says so. */
int pg_apply_begin_again(struct apply_handle *h, const struct apply_group *g,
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

/* They are written one by one, and nothing stood in the way: then that is how
 * the group is written. */
static int finish_trying(struct trying *t, struct err *e)
{
	struct apply_handle *h = t->h;
	const struct apply_group *g = t->g;
	struct err why = {0};
	int error = pg_apply_note_writers(h, g, e);

	if (error)
		return error;
	t->is_done = true;
	if (g->goes_on)
		return g->has_begun
			       ? pg_session_run(&h->session,
						"release savepoint synod_call",
						e)
			       : 0;
	if (h->has_deferrable)
		error = pg_session_run(&h->session,
				       "set constraints all immediate", &why);
	if (error == 0)
		return pg_session_run(&h->session, "commit", e);
	/* Of several calls only the end says whether they hold. */
	if (error != ERR_DATA || !apply_is_one_call(g))
		return err_set(e, error, "%s", why.text);
	t->is_done = false;
	error = pg_session_run(&h->session, "rollback", e);
	return error ? error : pg_apply_find_broken(h, g, t->rejects, e);
}

int pg_apply_find_rejects(struct apply_handle *h, const struct apply_group *g,
			  size_t n_good, struct apply_rejects *rejects,
			  struct err *e)
{
	struct trying trying = {
		.h = h,
		.g = g,
		.rejects = rejects,
		.n_run = n_good ? n_good : 1,
		.from_us = connector_now_us(),
		.order = arena_alloc(&h->arena,
				     (g->n + 1) * sizeof *trying.order)};
	int error = pg_apply_begin_again(h, g, e);

	if (!error)
		error = pg_apply_read_keys(h, e);
	if (!error && apply_is_one_call(g))
		error = pg_apply_ask_by_row(h, e);
	const struct settle settle = {.ctx = &trying,
				      .g = g,
				      .keys = h->refs,
				      .n_keys = h->n_refs,
				      .write = try_row,
				      .run = try_many_rows,
				      .is_enough = has_tried_enough,
				      .join = join_rows,
				      .yield = yield_row};
	if (!error)
		error = settle_rows(&settle, e);
	if (!error && rejects->n && trying.has_yielded)
		error = retell_rejects(&trying, e);
	if (!error && rejects->n == 0)
		error = finish_trying(&trying, e);
	if (!error && trying.is_done)
		return 0;
	/* What went wrong is what the caller has to hear of. */
	int undone = pg_session_run(&h->session, "rollback", error ? NULL : e);
	if (error || undone)
		return error ? error : undone;
	if (rejects->n)
		return apply_rejects_fail(rejects, e);
	return err_set(e, ERR_BUSY,
		       "the target rejected a row but accepted it on a second "
		       "attempt; Synod retries automatically");
}
