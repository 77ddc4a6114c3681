/* Uses the echoes of the task's own writes to judge whether the target's
 * capture is working. */
#include "node/task/apply/check/check.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/target/target.h"

enum {
	/*
	 * A capture that reports a problem counts as working while its echoes
	 * arrive at least this often. A TRUNCATE waits this long for one.
	 */
	OVERWRITE_ECHO_US = 1000 * 1000,
	OVERWRITE_REPEAT_US = 100 * 1000, /* between two empty transactions */
	/* A target remembers a limited number of uncaptured transactions. So a
	 * capture counts as stalled after this many without an echo, unless
	 * they were written so quickly that the state may not show it yet. */
	OVERWRITE_UNECHOED = 200,
	OVERWRITE_UNECHOED_US = 200 * 1000,
};

/* Call this before `seen` is stored. */
static bool are_echoes_overdue(struct apply *a, uint64_t seen)
{
	struct overwrite *o = &a->conflict->overwrite;

	if (seen != o->seen || seen >= a->applied)
		o->n_unechoed = 0;
	else if (a->applied != o->counted_index && o->n_unechoed++ == 0)
		o->unechoed_us = apply_now(a);
	o->counted_index = a->applied;
	return o->n_unechoed >= OVERWRITE_UNECHOED &&
	       apply_now(a) - o->unechoed_us >= OVERWRITE_UNECHOED_US;
}

bool overwrite_is_capture_unproven(struct apply *a)
{
	const struct task_ports *p = a->ports;
	struct overwrite *o = &a->conflict->overwrite;
	const uint64_t seen = p->seen(p->ctx);
	const int64_t now_us = apply_now(a);

	if (o->announced != a->announcement.index) {
		o->announced = a->announcement.index;
		o->opened_at = a->applied > seen ? a->applied : seen;
	}
	if (seen != o->seen && now_us - o->looked_us < OVERWRITE_ECHO_US)
		o->echoed_us = now_us;
	o->is_stalled =
		are_echoes_overdue(a, seen) || commit_barrier_is_stalled(a);
	o->seen = seen;
	o->looked_us = now_us;
	/* With writes_over the target reports no row as newer, so a problem of
	 * its capture counts at once. */
	return seen <= o->opened_at || o->is_stalled ||
	       ((a->group.writes_over ||
		 now_us - o->echoed_us >= OVERWRITE_ECHO_US) &&
		!p->is_captured(p->ctx));
}

/* The failure of a capture reaches the log late. A missing echo shows it
 * earlier. */
bool overwrite_awaits_echo(struct apply *a)
{
	const struct task_ports *p = a->ports;
	const struct target_group *g = &a->group;
	struct overwrite *o = &a->conflict->overwrite;
	size_t i = 0;

	if (g->n_checked || a->large.has_begun || !overwrite_is_supported(a))
		return false;
	while (i < g->n_complete &&
	       !overwrite_is_unlogged_truncate(a, &g->rows[i]))
		i++;
	if (i == g->n_complete || p->seen(p->ctx) >= a->applied ||
	    !p->is_captured(p->ctx))
		return false;
	if (o->truncate_index != g->rows[i].index) {
		o->truncate_index = g->rows[i].index;
		o->truncate_us = apply_now(a) + OVERWRITE_ECHO_US;
	}
	return apply_now(a) < o->truncate_us;
}

/* This is repeated, because the new stream may begin some time after the
 * gap. */
int overwrite_repeat_echo(struct apply *a, struct err *e)
{
	const struct apply_group empty = {.from_index = a->applied,
					  .to_index = a->applied};
	struct overwrite *o = &a->conflict->overwrite;
	struct apply_rejects rejects = {0};

	if (o->gap_index == restored_gap_index(a) || a->large.is_on ||
	    !overwrite_is_supported(a) ||
	    apply_now(a) - o->repeated_us < OVERWRITE_REPEAT_US)
		return 0;
	const uint64_t seen = a->ports->seen(a->ports->ctx);

	if (seen >= a->applied || seen > restored_gap_index(a)) {
		o->gap_index = restored_gap_index(a);
		return 0;
	}
	o->repeated_us = apply_now(a);
	int rc = target_write(a, &empty, &rejects, e);
	apply_rejects_clear(&rejects);
	return rc;
}
