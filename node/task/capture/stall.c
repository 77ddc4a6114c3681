/* Stalls of a capture, for every kind of source. A capture is well when the
 * ledger takes one of its batches, and when it has nothing under way and a poll
 * shows that the source has nothing either. One that has not been well for
 * LIMIT_STUCK_MS is stuck, whatever the cause. */
#include "base/metrics.h"
#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"

enum {
	US_PER_MS = 1000,
	/* No ordinary transaction holds a row so long. */
	LOAD_HELD_MS = 2000,
	/* Longer than any source takes between two heartbeats. */
	SILENT_MS = 3000,
	/* After a failure the first polls are empty, whatever follows them. */
	CALM_US = 1000 * US_PER_MS,
};

static const struct {
	const char *name, *doing; /* as `sync show` prints them */
} phases[STALL__N] = {
	[STALL_OPEN] =
		{"open",
		 "it is connecting to the source and looking up its replication position"},
	[STALL_READ] = {"read", "it is waiting for the source to respond"},
	[STALL_SILENT] =
		{"read", "the source is sending nothing, not even a heartbeat"},
	[STALL_BACKLOG] =
		{"read",
		 "the source has messages after the current position but is not delivering them"},
	[STALL_LOAD] = {"load", "the initial load is waiting for a locked row"},
	[STALL_SCHEMA] =
		{"schema",
		 "it is waiting for the other sides to get a schema change"},
	[STALL_COMMIT] =
		{"commit",
		 "the change log is not accepting the captured changes"},
};

static void note_well(struct capture_stall *s, int64_t at_us)
{
	s->has_failed = false;
	if (at_us > atomic_load(&s->well_us))
		atomic_store(&s->well_us, at_us);
}

void capture_stall_begin(struct capture *c, int wait_ms)
{
	struct capture_stall *s = &c->stall;
	const size_t bytes = c->window.n ? window_at(&c->window, 0)->bytes : 0;

	/* Not before its first step: it may have queued for a turn to open. */
	if (!atomic_load(&s->well_us))
		note_well(s, capture_now(c) - (int64_t)c->spec->stuck_us);
	atomic_store(&s->grace_us,
		     (int64_t)wait_ms * US_PER_MS + task_cargo_us(bytes));
}

void capture_stall_end(struct capture *c)
{
	struct capture_stall *s = &c->stall;

	if (c->halt.is_on)
		atomic_store(&s->phase, STALL_SCHEMA);
	else if (c->state != TASK_RUNNING)
		atomic_store(&s->phase, STALL_OPEN);
	else if (c->is_torn || c->window.n)
		atomic_store(&s->phase, STALL_COMMIT);
	else
		return;
	s->has_failed |= c->is_torn || c->state == TASK_RETRYING ||
			 c->state == TASK_BLOCKED;
	s->idle_us = 0;
}

void capture_stall_taken(struct capture *c)
{
	atomic_store(&c->stall.phase,
		     c->stall.is_load_held ? STALL_LOAD : STALL_READ);
	if (!c->stall.is_load_held)
		note_well(&c->stall, capture_now(c));
}

/* A paused table may hold up all that share its position. */
static bool has_backlog(const struct capture *c)
{
	const struct meter_board *board = c->spec->target.meters;

	return board && board->of[METER_WAITING] && !c->tables.n_paused &&
	       metric_get(board->of[METER_WAITING]) > 0;
}

static struct capture_figures read_figures(const struct capture *c)
{
	struct capture_figures figures = {0};

	if (c->spec->connector->capture.figures)
		c->spec->connector->capture.figures(c->handle, &figures);
	return figures;
}

void capture_stall_idle(struct capture *c)
{
	struct capture_stall *s = &c->stall;
	const int64_t now_us = capture_now(c);

	if (s->is_load_held || has_backlog(c)) {
		atomic_store(&s->phase,
			     s->is_load_held ? STALL_LOAD : STALL_BACKLOG);
		return;
	}
	if (!s->idle_us)
		s->idle_us = now_us;
	if (s->has_failed && now_us - s->idle_us < CALM_US)
		return;
	const int64_t silent_ms = read_figures(c).silent_ms;

	atomic_store(&s->phase,
		     silent_ms > SILENT_MS ? STALL_SILENT : STALL_READ);
	note_well(s, now_us - silent_ms * US_PER_MS);
}

/* Changes flow meanwhile, so the load has to say it by itself. */
void capture_stall_step(struct capture *c)
{
	struct capture_stall *s = &c->stall;
	struct err e = {0};

	if (reconcile_has_gap(c->reconcile) || capture_now(c) < s->look_us)
		return;
	s->look_us = capture_now(c) + CAPTURE_LOOK_US;
	const struct capture_figures figures = read_figures(c);
	const struct connector_table *t =
		figures.load_held_ms > LOAD_HELD_MS
			? task_tables_find(&c->tables, figures.table_loading)
			: NULL;
	if ((t != NULL) == s->is_load_held)
		return;
	s->is_load_held = t != NULL;
	if (t)
		err_set(&e, ERR_LOCKED,
			"table %s: "
			"the initial load is waiting for a row that is locked by an uncommitted transaction; "
			"it continues when that ends",
			t->side->table);
	capture_report(c, t ? &e : NULL, t ? figures.load_held_hint : NULL);
}

bool capture_is_stuck(struct capture *c, struct task_stuck *out)
{
	struct capture_stall *s = &c->stall;
	const int64_t well_us = atomic_load(&s->well_us);
	const int64_t for_us =
		well_us ? capture_now(c) - well_us : (int64_t)c->spec->stuck_us;
	const enum stall_phase phase = atomic_load(&s->phase);

	if (for_us <
	    (int64_t)LIMIT_STUCK_MS * US_PER_MS + atomic_load(&s->grace_us))
		return false;
	*out = (struct task_stuck){phases[phase].name, phases[phase].doing,
				   (uint64_t)for_us};
	return true;
}
