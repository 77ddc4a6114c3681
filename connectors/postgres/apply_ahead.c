/* Pipelined groups (SUBMIT_PIPELINE), which are sent before the previous one is
 * confirmed. Both are in one pipeline. An error leaves the first one's
 * transaction aborted or its checkpoint unmoved, and either stops the second.
 */
#include "base/check.h"
#include "connectors/postgres/apply_parallel.h"
#include "connectors/postgres/apply_pipe.h"

static bool is_row_simple(const struct apply_row *row)
{
	const enum apply_op op = pg_apply_op_of(row);

	return row->change.op != CHANGE_ABSENT &&
	       !change_is_removal(&row->change) &&
	       (op == APPLY_PUT || op == APPLY_PATCH || op == APPLY_DELETE ||
		op == APPLY_DELETE_ONE);
}

/* pg_apply_submit would ask the server nothing before it sends these rows. */
static bool may_send(const struct apply_handle *h, const struct apply_group *g)
{
	/* Any group may move a checkpoint of 0, even after a failed commit. */
	if (g->from_index == 0)
		return false;
	/* A group that was cut short has left its transaction open. */
	if (h->n_ahead && h->ahead[0]->unsent.code)
		return false;
	if (!pg_session_is_open(&h->session) || h->is_open || h->has_marks ||
	    h->setup.is_application || h->is_model_suspect || g->is_checked ||
	    h->n_calls < h->no_ahead.from || pg_apply_has_many_statements(h) ||
	    pg_parallel_may_split(h))
		return false;
	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (pg_screen_is_watched(h, &h->targets[i]))
			return false;
	for (size_t i = 0; i < g->n; i++)
		if (!is_row_simple(&g->rows[i]))
			return false;
	return true;
}

/* The unconfirmed group keeps the previous arena. */
static struct writing *begin_writing(struct apply_handle *h,
				     const struct apply_group *g)
{
	const struct arena previous = h->arena;

	h->arena = h->ahead_arena;
	h->ahead_arena = previous;
	arena_clear(&h->arena);
	struct apply_group *own = arena_copy(&h->arena, g, sizeof *g);
	struct writing *w = arena_zero(&h->arena, 1, sizeof *w);

	own->rows = arena_copy(&h->arena, g->rows, g->n * sizeof *g->rows);
	*w = (struct writing){.h = h, .g = own, .way = WAY_SETS};
	return w;
}

int pg_ahead_send(struct apply_handle *h, const struct apply_group *g,
		  struct err *e)
{
	CHECK(h->n_ahead < 2 && apply_is_one_call(g));
	if (!may_send(h, g))
		return APPLY_DECLINED;
	h->n_calls++;
	pg_apply_arm_for(h, g);
	h->session.silent_ms = apply_group_silent_ms(g);
	struct writing *w = begin_writing(h, g);
	int error = pg_pipe_plan(w, e);

	if (!error)
		error = pg_pipe_send(w, e);
	if (error) {
		pg_session_close(&h->session);
		return error;
	}
	if (h->n_ahead)
		h->ahead[0]->is_followed = true;
	h->ahead[h->n_ahead++] = w;
	return APPLY_PENDING;
}

static int give_up(struct apply_handle *h, struct writing *w, struct err *e)
{
	int error = pg_apply_is_broken(w->code) ? err_copy(e, &w->why) : 0;

	if (!error && h->n_ahead) {
		error = pg_pipe_take(h->ahead[0], e);
		CHECK(error || h->ahead[0]->code);
	}
	h->n_ahead = 0;
	pg_apply_back_off(h, &h->no_ahead);
	return error ? error : pg_pipe_undo(w, e);
}

int pg_ahead_poll(struct apply_handle *h, int wait_ms, bool *is_written,
		  struct apply_rejects *rejects, struct err *e)
{
	CHECK(h->n_ahead > 0);
	struct writing *w = h->ahead[0];

	h->ahead[0] = h->ahead[1];
	h->n_ahead--;
	int error = pg_pipe_take(w, e);

	if (!error && w->code)
		error = give_up(h, w, e);
	if (h->n_ahead == 0)
		h->session.silent_ms = CONNECTOR_CALL_MS;
	if (error) {
		pg_session_close(&h->session);
		return error;
	}
	if (w->code)
		return APPLY_DECLINED;
	pg_parallel_count_serial(h);
	if (w->plan.has_triggers)
		meter_add(h->setup.target.meters, METER_SLOW_TRIGGERS, 1);
	return APPLY_DONE;
}
