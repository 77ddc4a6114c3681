#include "connectors/mysql/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/mysql/failure.h"
#include "connectors/settle.h"
#include "proto/limits.h"

/* -- what the server says -------------------------------------------------- */
/* Was a value changed? Then what says so is in text. */
static int read_warnings(struct apply_handle *h, char *text, size_t cap,
			 struct err *e)
{
	MYSQL_RES *rows;

	int error = my_session_query(&h->session, "SHOW WARNINGS", &rows, e);
	if (error)
		return error;
	bool is_data = false;
	for (MYSQL_ROW row; !is_data && (row = mysql_fetch_row(rows));) {
		unsigned number = (unsigned)strtoul(row[1], NULL, 10);
		is_data = my_failure_code(number, NULL) == ERR_DATA;
		if (is_data)
			snprintf(text, cap, "%s (%u)", row[2], number);
	}
	mysql_free_result(rows);
	return is_data;
}

/* Behind the server's words, which may have others of a value in them. */
static unsigned number_of(const char *text)
{
	const char *at = strrchr(text, '(');

	return at ? (unsigned)strtoul(at + 1, NULL, 10) : 0;
}

/* A row with another key was met: the guard sets the key to what it never takes
 * (my_apply_sql_over). A value that is refused for itself says the same. */
static bool is_guard(const char *text)
{
	unsigned number = number_of(text);

	return number == 1048 || number == 1366 || number == 1292;
}

/* The guard spoke. A plain INSERT says in which index. */
static int name_index(struct my_apply_writing *w, const struct apply_row *row,
		      char *text, size_t cap, struct err *e)
{
	struct apply_handle *h = w->h;
	struct my_apply_target *t;
	struct sql sql = {0};
	struct err why = {0};

	int error = my_apply_target_of(h, row, &t, e);
	if (error)
		return error;
	my_apply_sql_insert(t, row, &sql);
	error = my_apply_sql_row(t, row, &sql, &why);
	if (!error)
		error = my_session_send(&h->session, sql.text, sql.len, &why);
	sql_free(&sql);
	if (h->session.is_broken)
		return err_set(e, error, "%s", why.text);
	if (error == ERR_DATA)
		snprintf(text, cap, "%s", why.text);
	return 0;
}

/* -- one row, and back ----------------------------------------------------- */
/* 0: it is written; 1: it is refused, and text says why. */
static int judge_refusal(struct my_apply_writing *one, int error, char *text,
			 size_t cap, struct err *e)
{
	const struct apply_row *row = one->g->rows;
	const struct my_apply_failure *f = &one->failure;

	if (error != ERR_DATA || f->code != ERR_DATA)
		return error;
	snprintf(text, cap, "%s", f->why.text);
	if (f->is_warning)
		return read_warnings(one->h, text, cap, e);
	if (my_apply_op_of(row) == MY_APPLY_PUT && is_guard(text)) {
		int failed = name_index(one, row, text, cap, e);
		return failed ? failed : 1;
	}
	return 1;
}

/* Another row may let it pass: something that it refers to is not there,
 * something refers to it, or has the value that it wants. enum settle_stop; 0:
 * no. */
static int stop_of(const char *text)
{
	switch (number_of(text)) {
	case 1062:
		return SETTLE_WANTS_VALUE;
	case 1216:
	case 1217:
	case 1451:
	case 1452:
		return SETTLE_WAITS;
	default:
		return 0;
	}
}

/* Another row has a value that it wants: which one? Or others refer to it. */
static int find_rival(struct my_apply_writing *w, struct apply_reject *reject,
		      struct err *e)
{
	const struct apply_row *row = &w->g->rows[reject->row];
	unsigned number = number_of(reject->text);
	bool is_referred = (number == 1451 || number == 1217) &&
			   my_apply_op_of(row) == MY_APPLY_DELETE;
	int error = 0;

	if (number == 1062)
		error = my_apply_rival(w->h, row, &reject->existing, e);
	else if (is_referred)
		error = my_apply_there(w->h, row, &reject->existing, e);
	if (number == 1452 || number == 1216)
		reject->code = ERR_NOTFOUND;
	else if (number == 1526 || number == 1364) /* no partition or default */
		reject->code = ERR_UNFIT;
	else if (reject->existing.len)
		reject->code = is_referred ? ERR_BUSY : ERR_EXISTS;
	return error;
}

static int run_undoable(struct my_apply_writing *w, struct err *e)
{
	int error = my_session_run(&w->h->session, "SAVEPOINT synod_row", e);

	if (!error)
		error = my_apply_run(w, e);
	sql_clear(&w->h->packet);
	w->h->n_sent = 0;
	return error;
}

static int undo_row(struct apply_handle *h, struct err *e)
{
	return my_session_run(&h->session, "ROLLBACK TO SAVEPOINT synod_row",
			      e);
}

int my_apply_try_row(struct my_apply_writing *w, size_t i, bool is_last,
		     struct err *e)
{
	const struct apply_group g = {.rows = &w->g->rows[i], .n = 1};
	struct apply_rejects differs = {0};
	struct my_apply_writing one = {.h = w->h, .g = &g, .rejects = &differs};
	struct apply_reject reject = {
		.row = i, .verdict = APPLY_REFUSED, .code = ERR_DATA};

	int error = run_undoable(&one, e);
	error = judge_refusal(&one, error, reject.text, sizeof reject.text, e);
	if (error < 0) {
		apply_rejects_clear(&differs);
		return error;
	}
	int stop = error && !is_last ? stop_of(reject.text) : 0;
	bool is_refused = error && !stop;
	reject.is_remembered = one.failure.is_unsent;
	for (size_t j = 0; j < differs.n && !error; j++) {
		differs.list[j].row = i;
		apply_rejects_add(w->rejects, &differs.list[j]);
		differs.list[j].existing = (struct value_buf){0};
	}
	bool is_written = !error && differs.n == 0;
	apply_rejects_clear(&differs);
	if (is_written)
		return 0;
	error = undo_row(w->h, e);
	if (!error && is_refused)
		error = find_rival(w, &reject, e);
	if (is_refused)
		apply_rejects_add(w->rejects, &reject);
	return error ? error : stop;
}

static int try_one_row(void *ctx, size_t i, bool is_last, struct err *e)
{
	return my_apply_try_row(ctx, i, is_last, e);
}

/* As settle.run. One by one, thousands of rows would be locked for seconds.
 * Where many are refused, few are tried at once. */
static int try_many_rows(void *ctx, size_t first, size_t *n, struct err *e)
{
	enum { RUN_LEAST = 4 };
	struct my_apply_writing *w = ctx;
	size_t most = w->n_run > RUN_LEAST ? w->n_run : RUN_LEAST;
	const struct apply_group g = {.rows = &w->g->rows[first],
				      .n = *n < most ? *n : most};
	struct apply_rejects differs = {0};
	struct my_apply_writing some = {
		.h = w->h, .g = &g, .rejects = &differs};

	int error = run_undoable(&some, e);
	bool is_written = !error && differs.n == 0;
	apply_rejects_clear(&differs);
	if (error && some.failure.code != ERR_DATA)
		return error;
	*n = is_written ? g.n : 0;
	w->n_run = is_written ? 2 * g.n : g.n / 4;
	return is_written ? 0 : undo_row(w->h, e);
}

static bool has_tried_enough(void *ctx)
{
	const struct my_apply_writing *w = ctx;

	return w->rejects->n > 0 &&
	       connector_now_us() - w->tried_us >
		       (int64_t)LIMIT_APPLY_GROUP_MS * 1000;
}

static int join_rows(void *ctx, const size_t *rows, size_t n, struct err *e)
{
	return my_apply_join(ctx, rows, n, e);
}

static int yield_row(void *ctx, size_t i, struct err *e)
{
	return my_apply_yield(ctx, i, e);
}

static int tell_row_there(void *ctx, const struct apply_row *row,
			  struct value_buf *out, struct err *e)
{
	return my_apply_there(ctx, row, out, e);
}

/* Nothing of the group is written then. */
static int retell_rejects(struct my_apply_writing *w, struct err *e)
{
	int error = my_session_run(&w->h->session,
				   "ROLLBACK TO SAVEPOINT synod_whole", e);

	return error ? error
		     : settle_tell_again(w->g, w->rejects, tell_row_there, w->h,
					 e);
}

int my_apply_try(struct my_apply_writing *w, struct err *e)
{
	apply_rejects_clear(w->rejects);
	w->has_yielded = false;
	w->tried_us = connector_now_us();
	w->failure = (struct my_apply_failure){0};
	int error = my_apply_run_begin(w, e);
	if (!error)
		error = my_session_run(&w->h->session,
				       "ROLLBACK TO SAVEPOINT synod_call", e);
	if (!error)
		error = my_apply_find_orphans(w, e);
	const struct settle settle = {.ctx = w,
				      .g = w->g,
				      .keys = w->h->refs,
				      .n_keys = w->h->n_refs,
				      .write = try_one_row,
				      .run = try_many_rows,
				      .is_enough = has_tried_enough,
				      .join = join_rows,
				      .yield = yield_row};
	if (!error && w->rejects->n == 0)
		error = settle_rows(&settle, e);
	if (!error && w->rejects->n && w->has_yielded)
		error = retell_rejects(w, e);
	if (error)
		return error;
	return w->rejects->n ? apply_rejects_fail(w->rejects, e) : 0;
}
