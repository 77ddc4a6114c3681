/* When the leader replaces a table by a new copy. The target's
 * record lists the tables for which that is possible. */
#include <stdio.h>

#include "node/evolution/controller/internal.h"
#include "proto/rebuilt.h"

enum {
	/* A migration may stop a table's capture between two statements. */
	STOPPED_US = 3 * CONTROLLER_S,
	/* A restore creates a table some time before its key. */
	RETURNED_US = 30 * CONTROLLER_S,
	/* A change in place may first need other steps, such as a view's drop.
	 */
	REFUSED_US = 6 * CONTROLLER_S,
	/* A bidirectional side's writes lose while its table is rebuilt. */
	HELD_US = 20 * CONTROLLER_S,
	RETRY_SHARE = 8,
	RETRY_MIN_US = CONTROLLER_S,
	RETRY_MAX_US = 256 * CONTROLLER_S,
};

struct rebuild_facts {
	const Synod__Definition__Side *side; /* of the target */
	const Synod__Command__MigrationRebuild *listed;
	bool is_swapped;
};

static struct rebuild_facts gather_facts(const struct schema_facts *f,
					 const struct catalog_table *t)
{
	struct rebuild_facts r = {
		.side = t->table->sides[rebuilt_place(t->sync, t->table)]};
	const Synod__Command__Migration *m = controller_find_record(
		f, task_apply_id(t->sync->id, r.side->connection_id));
	const bool may_rebuild =
		rebuilt_is_possible(t->sync) && t->table->n_sides == 2;

	for (size_t i = 0; m && may_rebuild && i < m->n_rebuilds; i++)
		if (m->rebuilds[i]->table_id == t->table->id)
			r.listed = m->rebuilds[i];
	for (size_t i = 0; m && r.side->replaces[0] && i < m->n_swapped_ids;
	     i++)
		r.is_swapped |= m->swapped_ids[i] == t->table->id;
	if (r.is_swapped)
		r.listed = NULL;
	return r;
}

bool controller_has_rebuild(const struct schema_facts *f,
			    const struct catalog_table *t)
{
	const struct rebuild_facts r = gather_facts(f, t);

	return r.listed || r.side->replaces[0] || r.side->n_kept_tables;
}

/* When a listed table counts as stuck; INT64_MAX: not so far. is_attempted:
 * another action may still end its wait. */
static int64_t find_stuck_us(const struct schema_subject *s,
			     const struct rebuild_facts *r,
			     const struct tasks_pause *pause, bool is_attempted)
{
	if (pause && !evolve_stops_capture(pause))
		return INT64_MAX;
	const int64_t wait_us =
		!pause ? (r->side->is_source ? HELD_US : REFUSED_US)
		: evolve_is_away(pause) ? RETURNED_US
					: STOPPED_US;

	if (r->listed->reason[0] && !r->side->is_source)
		return s->since_us;
	if (!is_attempted)
		return pause ? s->since_us + wait_us : INT64_MAX;
	/* A paused table that fits is about to resume. */
	if (s->n_results < 2 || s->result == RESULT_RETRY ||
	    (pause && s->result == RESULT_FITS))
		return INT64_MAX;
	return s->since_us + wait_us;
}

/* After a recorded failure, each rest is as long as all earlier attempts
 * together. Any other attempt has met a lock, an outage or another revision. */
static int64_t find_retry_us(const struct schema_subject *s,
			     const struct rebuild_facts *r)
{
	const int64_t rest_us = (s->rebuilt_us - s->since_us) /
				(r->side->rebuild_failure[0] ? 1 : RETRY_SHARE);

	if (s->rebuilt_us < s->since_us)
		return s->since_us;
	return s->rebuilt_us + (rest_us < RETRY_MIN_US   ? RETRY_MIN_US
				: rest_us < RETRY_MAX_US ? rest_us
							 : RETRY_MAX_US);
}

/* Until the revision, only a pause keeps the rows of a bidirectional side's
 * copy from the other side. Unlike a capture's pause, it must not end because
 * the swapped table fits. */
static bool needs_pause(const struct rebuild_facts *r,
			const struct tasks_pause *pause)
{
	if (!r->listed || !r->side->is_source)
		return false;
	return !pause ||
	       !(pause->blind & catalog_bit(r->side->connection_id)) ||
	       (pause->code == ERR_SCHEMA && !r->side->rebuild_failure[0] &&
		!pause->is_for_rebuild);
}

static void name_state(const struct catalog_table *t,
		       const struct rebuild_facts *r, struct schema_decision *d)
{
	if (d->state != SCHEMA_CURRENT)
		return;
	if (r->side->replaces[0]) {
		d->state = SCHEMA_REBUILDING;
		d->waits_for = "its new copy to be loaded and swapped in";
	} else if (evolve_find_kept(t->sync, t->table, NULL)) {
		d->state = SCHEMA_PENDING;
		d->waits_for = "an approval to drop the table that it replaced";
	} else if (r->side->n_kept_tables) {
		d->state = SCHEMA_REBUILDING;
		d->waits_for = "the drop of the table that it replaced";
	}
}

void controller_decide_rebuild(const struct schema_facts *f,
			       const struct schema_subject *s, bool is_resuming,
			       struct schema_decision *d)
{
	const struct catalog_table *t = catalog_current(f->catalog, s->id);
	const struct rebuild_facts r = gather_facts(f, t);
	const struct tasks_pause *pause =
		tasks_pause_of(f->tasks, t->sync->id, s->id);
	const int64_t retry_us = find_retry_us(s, &r);
	int64_t due_us = INT64_MAX;

	if (r.listed)
		due_us = find_stuck_us(s, &r, pause,
				       pause ? is_resuming
					     : d->state != SCHEMA_CURRENT);
	else if (r.is_swapped ||
		 (r.side->n_kept_tables && t->sync->allows_drops))
		due_us = s->since_us;
	due_us = due_us < retry_us ? retry_us : due_us;
	if (due_us < d->due_us) {
		d->action =
			needs_pause(&r, pause) ? ACTION_PAUSE : ACTION_REBUILD;
		d->is_poll = false;
		d->due_us = due_us;
		if (r.listed && pause)
			d->waits_for = "its rebuild to begin";
	}
	name_state(t, &r, d);
}

struct evolve_request schema_request_rebuild(const struct schema_facts *f,
					     uint32_t table_id)
{
	const struct rebuild_facts r =
		gather_facts(f, catalog_current(f->catalog, table_id));
	struct evolve_request ask = {.table_id = table_id,
				     .goal = EVOLVE_FINISH_REBUILD,
				     .is_swapped = r.is_swapped};

	if (!r.listed)
		return ask;
	ask.goal = EVOLVE_REBUILD;
	ask.digest = r.listed->digest;
	(void)snprintf(
		ask.reason, sizeof ask.reason, "%s",
		r.listed->reason[0]
			? r.listed->reason
			: "its new columns or key cannot be followed in place");
	return ask;
}
