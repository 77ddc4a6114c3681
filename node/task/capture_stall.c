/* A load that stands still says why. Changes flow meanwhile. */
#include "node/task/capture_inner.h"

enum { STALL_MS = 2000 }; /* no ordinary transaction holds a row so long */

void capture_stall_step(struct capture *c)
{
	struct capture_figures figures = {0};
	struct err e = {0};

	if (c->gap || !c->spec->connector->capture.figures ||
	    capture_now(c) < c->stall_look_us)
		return;
	c->stall_look_us = capture_now(c) + CAPTURE_LOOK_US;
	c->spec->connector->capture.figures(c->handle, &figures);
	const struct connector_table *t =
		figures.load_held_ms > STALL_MS
			? task_tables_find(&c->tables, figures.table_loading)
			: NULL;
	if ((t != NULL) == c->is_stalled)
		return;
	c->is_stalled = t != NULL;
	if (t)
		err_set(&e, ERR_LOCKED,
			"table %s: its load waits for a row that a transaction "
			"has changed and not committed",
			t->side->table);
	capture_report(c, t ? &e : NULL, t ? figures.load_held_hint : NULL);
}
