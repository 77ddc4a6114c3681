/* Writes a group as the planner orders it (connectors/common/planner/plan.h).
 * The server executes a multi-row statement row by row, and apply_run.c joins
 * neighboring rows of one kind, so only the order of the plan is needed. */
#include "connectors/common/planner/plan.h"
#include "connectors/mysql/apply.h"

/* A smaller group does not wait for the model to be checked. */
enum { LARGE_GROUP_ROWS = 16 };

/* Only rows that were read can be reported without a failure, and the planner
 * never merges those. */
static int run_plan(struct my_apply_writing *w, const struct plan *plan,
		    struct err *e)
{
	const struct apply_group *g = w->g;
	struct apply_row *rows =
		arena_alloc(&w->h->arena, plan->n_rows * sizeof *rows);
	struct apply_group planned = *g;

	for (size_t i = 0; i < plan->n_rows; i++)
		rows[i] = *plan->rows[i];
	planned.rows = rows;
	planned.n = plan->n_rows;
	w->g = &planned;
	const size_t n_rejects = w->rejects->n;
	int error = my_apply_lock(w, plan, e);

	if (!error)
		error = my_apply_run(w, e);
	w->g = g;
	for (size_t i = n_rejects; i < w->rejects->n; i++) {
		struct apply_reject *r = &w->rejects->list[i];

		r->row = (size_t)(plan->rows[r->row] - g->rows);
	}
	if (w->failure.code && w->failure.step == MY_STEP_ROWS) {
		const struct connector_table *failed =
			rows[w->failure.row].table;

		w->failure.row = 0;
		while (g->rows[w->failure.row].table != failed)
			w->failure.row++;
	}
	return error;
}

int my_apply_review(struct apply_handle *h, const struct apply_group *g,
		    struct err *e)
{
	return g->n >= LARGE_GROUP_ROWS ? my_apply_check_model(h, g, e) : 0;
}

int my_apply_run_planned(struct my_apply_writing *w, struct err *e)
{
	const bool is_large = w->g->n >= LARGE_GROUP_ROWS;
	const struct plan_request request = {
		.model = w->h->model,
		.rows = w->g->rows,
		.n = w->g->n,
		.mode = is_large ? DEPENDENCIES_MERGE : DEPENDENCIES_CAUTIOUS};
	const struct apply_row *only = w->g->rows;
	struct plan plan = {
		.rows = &only, .n_rows = w->g->n, .is_log_order = true};
	int error =
		w->g->n < 2 ? 0 : plan_make(&request, &w->h->arena, &plan, e);

	if (error)
		return error;
	w->has_triggers = is_large && plan.has_triggers;
	if (!plan.is_log_order)
		return run_plan(w, &plan, e);
	error = my_apply_lock(w, &plan, e);
	return error ? error : my_apply_run(w, e);
}
