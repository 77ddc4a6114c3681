/* Rows of a group that somebody changed in the target, and the log does not
 * have it yet: a statement met one, and nothing was written. Now each row says
 * who wrote it. */
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "connectors/postgres/apply.h"

static bool is_writer_asked(const struct apply_row *row,
			    const struct apply_target *t)
{
	enum apply_op op = pg_apply_op_of(row);

	return t->tells_writers &&
	       (op == APPLY_PUT || op == APPLY_PATCH || op == APPLY_DELETE ||
		(pg_apply_has_heir(op) && row->may_stay));
}

static bool leaves_row(const struct apply_row *row,
		       const struct apply_target *t)
{
	const enum change_op op = row->change.op;

	return t->tells_writers &&
	       (op == CHANGE_PUT || op == CHANGE_PATCH || op == CHANGE_READ);
}

struct asking {
	struct apply_handle *h;
	const struct apply_group *g;
	bool (*wants)(const struct apply_row *row,
		      const struct apply_target *t);
	unsigned *n_results; /* of each row, 0 where it is not asked */
	uint32_t *writers;   /* likewise; 0: there is no row */
};

static int send_writer_questions(const struct asking *a, struct err *e)
{
	struct apply_handle *h = a->h;
	const struct apply_group *g = a->g;
	unsigned *n_results = a->n_results;

	for (size_t i = 0; i < g->n; i++) {
		const struct apply_sending s = {h, &g->rows[i], APPLY_WRITER};
		struct apply_target *t;
		int error = pg_apply_target_of(h, &g->rows[i], &t, e);

		n_results[i] = 0;
		if (!error && a->wants(&g->rows[i], t))
			error = pg_apply_send(&s, &n_results[i], e);
		/* Its key is none there: it is refused when it is written. */
		if (error == ERR_DATA) {
			n_results[i] = 0;
			error = 0;
		}
		if (!error && i % 128 == 127)
			error = pg_session_flush(&h->session, e);
		if (error)
			return error;
	}
	if (!PQpipelineSync(h->session.conn))
		return err_set(
			e, ERR_NETWORK,
			"could not send statements to the server: %.300s",
			PQerrorMessage(h->session.conn));
	return pg_session_flush(&h->session, e);
}

/* Who wrote the row that is there; 0: there is none. Of the results of one row
 * the last one has it. */
static int take_writer(struct apply_handle *h, unsigned n_results,
		       uint32_t *writer, struct err *e)
{
	PGresult *r = NULL;
	int error = 0;

	*writer = 0;
	for (; n_results && !error; n_results--) {
		error = pg_session_result(&h->session, &r, e);
		if (!error && r && PQresultStatus(r) == PGRES_TUPLES_OK &&
		    PQntuples(r))
			*writer = (uint32_t)strtoul(PQgetvalue(r, 0, 0), NULL,
						    10);
		PQclear(r);
		r = NULL;
		if (!error) /* the end of the statement */
			error = pg_session_result(&h->session, &r, e);
		PQclear(r);
		r = NULL;
	}
	return error;
}

static int ask_writers(struct asking *a, struct err *e)
{
	struct apply_handle *h = a->h;
	size_t n = a->g->n;
	PGresult *end = NULL;

	a->n_results = arena_alloc(&h->arena, (n + 1) * sizeof *a->n_results);
	a->writers = arena_alloc(&h->arena, (n + 1) * sizeof *a->writers);
	if (!PQenterPipelineMode(h->session.conn))
		return err_set(
			e, ERR_NETWORK,
			"could not send statements to the server: %.300s",
			PQerrorMessage(h->session.conn));
	int error = send_writer_questions(a, e);
	for (size_t i = 0; i < n && !error; i++)
		error = take_writer(h, a->n_results[i], &a->writers[i], e);
	if (!error)
		error = pg_session_result(&h->session, &end, e);
	PQclear(end);
	if (!error && !PQexitPipelineMode(h->session.conn))
		error = err_set(e, ERR_NETWORK,
				"the server's results do not match the "
				"statements sent" ADVICE_RETRY);
	return error;
}

int pg_apply_find_newer(struct apply_handle *h, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e)
{
	struct asking a = {.h = h, .g = g, .wants = is_writer_asked};

	int error = ask_writers(&a, e);
	for (size_t i = 0; i < g->n && !error; i++) {
		struct apply_reject reject = {
			.row = i, .verdict = APPLY_NEWER, .code = ERR_DATA};
		/* None, where one is expected: it was deleted. */
		bool is_newer = a.writers[i] ? !pg_writers_know(&h->writers,
								a.writers[i])
					     : g->rows[i].is_there;
		snprintf(reject.text, sizeof reject.text,
			 "the row was just modified in the target");
		if (a.n_results[i] && is_newer)
			apply_rejects_add(rejects, &reject);
	}
	return error;
}

int pg_apply_note_writers(struct apply_handle *h, const struct apply_group *g,
			  struct err *e)
{
	if (!h->has_marks)
		return 0;
	struct apply_row *rows =
		arena_alloc(&h->arena, (g->n + 1) * sizeof *rows);
	const struct apply_group written = {.rows = rows, .n = g->n};
	struct asking a = {.h = h, .g = &written, .wants = leaves_row};

	for (size_t i = 0; i < g->n; i++) {
		rows[i] = g->rows[i];
		/* A moved row is found by its new key now. */
		if (rows[i].change.op == CHANGE_MOVE)
			rows[i].change.op = CHANGE_PUT;
	}
	const int error = ask_writers(&a, e);

	for (size_t i = 0; i < g->n && !error; i++)
		pg_writers_add_subtxn(&h->writers, h->own.id, a.writers[i]);
	return error;
}
