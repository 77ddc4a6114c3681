/* What the isolation of rejected rows (connectors/common/planner/isolate.h)
 * needs from MariaDB and MySQL: batches in savepoints, and the meaning of their
 * errors. */
#include <mysqld_error.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/planner/isolate.h"
#include "connectors/mysql/apply.h"
#include "connectors/mysql/failure.h"
#include "proto/definition.pb-c.h"

enum { PLANNED_ROWS_MIN = 16 }; /* of a batch */

/* -- errors ---------------------------------------------------------------- */
/* 1: the server has changed a value, and the reject has its warning. */
static int read_warnings(struct apply_handle *h, struct apply_reject *reject,
			 struct err *e)
{
	MYSQL_RES *rows = NULL;
	bool is_data = false;
	const int error =
		my_session_query(&h->session, "SHOW WARNINGS", &rows, e);

	if (error)
		return error;
	for (MYSQL_ROW row; !is_data && (row = mysql_fetch_row(rows));) {
		const unsigned number = (unsigned)strtoul(row[1], NULL, 10);

		is_data = my_failure_code(number, NULL) == ERR_DATA;
		if (is_data)
			(void)snprintf(reject->text, sizeof reject->text,
				       "%s (%u)", row[2], number);
	}
	mysql_free_result(rows);
	return is_data;
}

/* It follows the server's message, which may quote a value with parentheses. */
static unsigned error_number(const char *text)
{
	const char *at = strrchr(text, '(');

	return at ? (unsigned)strtoul(at + 1, NULL, 10) : 0;
}

static bool violates_reference(unsigned number)
{
	return number == ER_NO_REFERENCED_ROW ||
	       number == ER_NO_REFERENCED_ROW_2 ||
	       number == ER_ROW_IS_REFERENCED ||
	       number == ER_ROW_IS_REFERENCED_2;
}

static int classify(const struct apply_row *row, unsigned number)
{
	switch (number) {
	case ER_DUP_ENTRY:
		return ERR_EXISTS;
	case ER_NO_REFERENCED_ROW:
	case ER_NO_REFERENCED_ROW_2:
		return ERR_NOTFOUND;
	case ER_ROW_IS_REFERENCED:
	case ER_ROW_IS_REFERENCED_2:
		return my_apply_op_of(row) == MY_APPLY_DELETE ? ERR_BUSY
							      : ERR_DATA;
	case ER_NO_PARTITION_FOR_GIVEN_VALUE:
	case ER_NO_DEFAULT_FOR_FIELD:
		return ERR_UNFIT;
	default:
		return ERR_DATA;
	}
}

/* An upsert that finds a row with another key sets the key to an invalid value
 * (my_apply_sql_over). A row with an invalid value gets the same errors. */
static bool may_be_guard(unsigned number)
{
	return number == ER_BAD_NULL_ERROR ||
	       number == ER_TRUNCATED_WRONG_VALUE_FOR_FIELD ||
	       number == ER_TRUNCATED_WRONG_VALUE;
}

/* A plain INSERT tells the two apart, and names the index. */
static int try_plain_insert(struct apply_handle *h, const struct apply_row *row,
			    struct apply_reject *reject, struct err *e)
{
	struct my_apply_target *t = NULL;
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
		(void)snprintf(reject->text, sizeof reject->text, "%s",
			       why.text);
	return 0;
}

/* The rows before it are still written. 0: it had only a harmless warning. */
static int explain_row(const struct my_apply_writing *w,
		       struct isolate_batch *batch, struct err *e)
{
	const struct apply_row *row = &batch->group.rows[w->failure.row];
	struct apply_reject *reject = &batch->failure;
	int rc = 0;

	(void)snprintf(reject->text, sizeof reject->text, "%s",
		       w->failure.why.text);
	if (w->failure.is_warning) {
		rc = read_warnings(w->h, reject, e);
		if (rc <= 0)
			return rc;
	} else if (my_apply_op_of(row) == MY_APPLY_PUT &&
		   may_be_guard(error_number(reject->text))) {
		rc = try_plain_insert(w->h, row, reject, e);
	}
	const unsigned number = error_number(reject->text);

	reject->row = w->failure.row;
	reject->code = classify(row, number);
	reject->is_remembered = w->failure.is_unsent;
	batch->may_succeed_later =
		number == ER_DUP_ENTRY || violates_reference(number);
	return rc < 0 ? rc : ISOLATE_FAILED;
}

/* -- batches --------------------------------------------------------------- */
static int execute(void *ctx, const char *sql, struct err *e)
{
	struct apply_handle *h = ctx;

	return my_session_run(&h->session, sql, e);
}

/* These are looked up first, which would be a round trip for each. */
static bool has_lookups(const struct apply_group *g)
{
	for (size_t i = 0; i < g->n; i++) {
		const struct change *c = &g->rows[i].change;

		if (c->op == CHANGE_READ || c->op == CHANGE_ABSENT ||
		    change_is_removal(c))
			return true;
	}
	return false;
}

/* The savepoint travels in the first packet of the rows. It is sent even if
 * none of them can be, as the statements that begin a call are. */
static int write_batch(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	struct my_apply_writing w = {
		.h = h,
		.g = &batch->group,
		.rejects = &batch->differing,
		.is_row_by_row = (batch->is_suspect ||
				  batch->group.n < PLANNED_ROWS_MIN) &&
				 !has_lookups(&batch->group)};

	my_apply_run_step(h, &(struct my_apply_sent){.step = MY_STEP_BEGIN});
	sql_add(&h->packet, "SAVEPOINT synod_batch");
	h->n_head = h->n_sent;
	h->head_bytes = h->packet.len;
	int rc = w.is_row_by_row ? my_apply_run(&w, e)
				 : my_apply_run_planned(&w, e);

	if (rc != ERR_DATA || w.failure.code != ERR_DATA)
		return rc;
	rc = my_apply_run_begin(&(struct my_apply_writing){.h = h}, e);
	/* Only the last statement's warnings can be read. */
	if (rc == 0)
		rc = w.g->n == 1 || (w.is_row_by_row && !w.failure.is_warning)
			     ? explain_row(&w, batch, e)
			     : ISOLATE_FAILED;
	if (rc != ISOLATE_FAILED)
		return rc;
	rc = execute(h, "ROLLBACK TO SAVEPOINT synod_batch", e);
	return rc ? rc : ISOLATE_FAILED;
}

/* InnoDB checks each row by itself, so a cycle can only be written without
 * checks, after its parents were found and locked. A row that needs none of
 * the others is left out: it violates a key that no lookup sees, such as that
 * of a table which its trigger writes. */
static int write_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct apply_handle *h = ctx;
	const struct apply_group *g = &batch->group;
	struct apply_row *rows = arena_alloc(&h->arena, g->n * sizeof *rows);
	size_t *places = arena_alloc(&h->arena, g->n * sizeof *places);
	struct isolate_batch cycle = {.group = {.rows = rows}};
	int rc = my_apply_lock_parents(h, g, g->is_written, e);

	for (size_t i = 0; i < g->n && rc > 0; i++)
		if (g->is_written[i]) {
			places[cycle.group.n] = i;
			rows[cycle.group.n++] = g->rows[i];
		}
	if (cycle.group.n == 0)
		return rc < 0 ? rc : ISOLATE_FAILED;
	rc = execute(h, "SET SESSION foreign_key_checks = 0", e);
	if (rc == 0)
		rc = write_batch(h, &cycle, e);
	batch->differing = cycle.differing;
	for (size_t i = 0; i < batch->differing.n; i++)
		batch->differing.list[i].row =
			places[batch->differing.list[i].row];
	const int error =
		execute(h, my_apply_reset_checks(h), rc < 0 ? NULL : e);

	return rc >= 0 && error ? error : rc;
}

static int release_values(void *ctx, const struct apply_row *row, struct err *e)
{
	return my_apply_yield(ctx, row, e);
}

static int add_releases(struct my_apply_writing *w,
			const struct my_apply_target *t, size_t at,
			struct err *e)
{
	const struct my_apply_sent step = {
		.step = MY_STEP_ROWS, .row = at, .may_warn = true};
	const struct apply_row *row = &w->g->rows[at];
	struct sql sql = {0};

	for (size_t i = 0; i < t->table->table->n_fields; i++) {
		sql_clear(&sql);
		/* An invalid value is reported when its row is written. */
		if (!my_apply_sql_yields(t, row, i) ||
		    my_apply_sql_yield(t, row, i, &sql, NULL))
			continue;
		my_apply_run_step(w->h, &step);
		sql_put(&w->h->packet, sql.text, sql.len);
	}
	sql_free(&sql);
	return my_apply_run_flush_if_full(w, e);
}

static int release_all(void *ctx, const struct apply_row *rows, size_t n,
		       struct err *e)
{
	const struct apply_group g = {.rows = rows, .n = n};
	struct my_apply_writing w = {.h = ctx, .g = &g};
	struct my_apply_target *t = NULL;
	int rc = my_apply_target_of(w.h, rows, &t, e);

	if (rc == 0)
		rc = my_apply_read_spares(w.h, t, e);
	if (rc == 0)
		rc = execute(ctx, "SAVEPOINT synod_batch", e);
	if (rc)
		return rc;
	/* A table that the model lacks may follow the column with ON UPDATE
	 * CASCADE, and would not come back from a NULL. */
	struct my_apply_target random = *t;

	random.spares = t->random_spares;
	for (size_t i = 0; i < n && rc == 0; i++)
		rc = add_releases(&w, &random, i, e);
	if (rc == 0)
		rc = my_apply_run_flush(&w, e);
	if (rc != ERR_DATA)
		return rc;
	rc = execute(ctx, "ROLLBACK TO SAVEPOINT synod_batch", e);
	return rc ? rc : ISOLATE_FAILED;
}

static int read_row(void *ctx, const struct apply_row *row,
		    struct value_buf *out, struct err *e)
{
	return my_apply_there(ctx, row, out, e);
}

int my_apply_find_rejects(struct my_apply_writing *w, struct err *e)
{
	struct isolate_target target = {.write = write_batch,
					.write_cycle = write_cycle,
					.release = release_values,
					.release_all = release_all,
					.execute = execute,
					.read = read_row,
					.now_us = connector_now_us};
	const struct isolate_request request = {
		&target, w->h->model, w->g,
		violates_reference(error_number(w->failure.why.text))};

	apply_rejects_clear(w->rejects);
	w->failure = (struct my_apply_failure){0};
	int error = my_apply_run_begin(w, e);

	if (!error)
		error = execute(w->h, "ROLLBACK TO SAVEPOINT synod_call", e);
	if (!error)
		error = my_apply_lookups(w->h, &target.lookups, e);
	if (!error)
		error = isolate_rejects(&request, w->rejects, e);
	return error || !w->rejects->n ? error
				       : apply_rejects_fail(w->rejects, e);
}
