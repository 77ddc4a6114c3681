/* When a target's catalog is compared with its source's, and when the late
 * steps of that comparison run (connectors/common/schema/diff.h):
 *
 *   PLAN_NONE --COMPARE--> NEW --REQUEST_BARRIER--> AWAITS_ROWS --> HAS_ROWS
 *       ^                                                              |
 *       +------------BUILD------------ CONFIRMED <------COMPARE--------+
 *
 * A comparison that no longer plans the steps ends the plan in any phase.
 *
 * A capture passes a barrier by itself when it notices DDL, so any barrier at
 * the source makes a comparison due. */
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/tasks/task_reached.h"
#include "node/evolution/controller/internal.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum {
	/* Between comparisons. One migration is often followed by another. */
	AWAITED_REST_US = 100 * CONTROLLER_MS,
	ACTIVE_REST_US = 500 * CONTROLLER_MS,
	IDLE_REST_US = 5 * CONTROLLER_S,
	/* Only for DDL that a running capture cannot announce. */
	WATCHED_REST_US = 30 * CONTROLLER_S,
	START_US = 5 * CONTROLLER_S, /* the longest wait for the tasks */
	ACTIVE_US = 60 * CONTROLLER_S,
	/* The rest after a fruitless one is so many times its duration. */
	REST_FACTOR = 10,
	/* One may be slow only because of a lock or a busy moment, and the rest
	 * after it must not delay the next migration by more than this. */
	PROMPT_US = 2 * CONTROLLER_S,
};

uint32_t schema_source_of(const Synod__Definition__Sync *sync,
			  uint32_t target_id)
{
	bool is_needed =
		sync->schema == SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE;
	uint32_t source_id =
		sync->mirrored_id ? sync->mirrored_id : sync->connection_ids[0];

	for (size_t i = 0; !is_needed && i < sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(sync->tables[i], target_id);

		is_needed = side && side->is_created && !side->is_site &&
			    !side->n_constants;
	}
	/* If any side may be migrated, each follows the previous one in
	 * a ring. */
	for (size_t i = 0; sync->is_two_way && !sync->mirrored_id &&
			   !sync->has_sites && i < sync->n_connection_ids;
	     i++)
		if (sync->connection_ids[(i + 1) % sync->n_connection_ids] ==
		    target_id)
			source_id = sync->connection_ids[i];
	return is_needed && !sync_is_shadow(sync) && !sync->share_of[0] &&
			       source_id != target_id
		       ? source_id
		       : 0;
}

/* A resynchronization may be the first sign of a migration, and a new owner
 * does not announce the DDL from before its start. */
static uint64_t digest_capture(const Synod__Definition__Sync *sync,
			       const struct task *capture)
{
	return capture ? controller_mix(capture->epoch,
					sync->mirrored_id &&
						capture->code == ERR_GAP)
		       : 0;
}

/* The shortest rest after a comparison. */
static int64_t choose_rest_us(const struct schema_subject *s,
			      const struct task *capture)
{
	const int64_t changed_us =
		s->changed_us > s->since_us ? s->changed_us : s->since_us;
	const bool is_watched =
		capture && capture->node_id && !capture->code &&
		capture->state == SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING;

	if (s->result == RESULT_FAILED)
		return IDLE_REST_US;
	/* A waiting plan has asked for a barrier itself. */
	if (s->is_announced && s->plan != PLAN_AWAITS_ROWS)
		return 0;
	if (s->ended_us - changed_us < ACTIVE_US)
		return ACTIVE_REST_US;
	return is_watched && s->can_rest ? WATCHED_REST_US : IDLE_REST_US;
}

/* The rest that limits the comparisons' share of the databases' time. */
static int64_t find_share_us(const struct schema_subject *s, int64_t rest_us)
{
	const int64_t long_us = s->took_us * REST_FACTOR;

	if (s->result != RESULT_UNCHANGED && s->result != RESULT_FAILED)
		return s->took_us;
	return rest_us <= ACTIVE_REST_US && long_us > PROMPT_US ? PROMPT_US
								: long_us;
}

static int64_t find_comparison_due_us(const struct schema_subject *s,
				      const struct task *capture,
				      int64_t now_us)
{
	const int64_t rest_us = choose_rest_us(s, capture);
	const int64_t share_us = find_share_us(s, rest_us);

	if (s->plan == PLAN_HAS_ROWS || s->result == RESULT_CONTINUE)
		return now_us;
	if (s->is_awaited)
		return s->ended_us + AWAITED_REST_US;
	/* A comparison would slow down the restart of the tasks after a
	 * revision, and could plan no late step yet. */
	if (s->result == RESULT_NONE)
		return s->since_us + (s->is_starting ? START_US : 0);
	return s->ended_us + (share_us < rest_us     ? rest_us
			      : share_us < ACTIVE_US ? share_us
						     : ACTIVE_US);
}

struct schema_decision controller_decide_target(const struct schema_facts *f,
						const struct schema_subject *of)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(f->catalog, task_sync(of->id));
	const uint32_t source_id =
		sync ? schema_source_of(sync, task_connection(of->id)) : 0;
	struct schema_decision d = {.due_us = INT64_MAX};

	if (!source_id)
		return d;
	const struct task *capture =
		tasks_find(f->tasks, task_capture_id(source_id));

	d.facts = controller_mix(catalog_revision(f->catalog),
				 digest_capture(sync, capture));
	const struct schema_subject s =
		controller_recall(of, d.facts, f->now_us);

	if (s.plan != PLAN_NONE) {
		d.state = SCHEMA_ALTERING;
		d.waits_for = "the rows that precede the change";
	}
	if (s.plan == PLAN_NEW || s.plan == PLAN_CONFIRMED) {
		d.action = s.plan == PLAN_NEW ? ACTION_REQUEST_BARRIER
					      : ACTION_BUILD;
		d.due_us = f->now_us;
	} else if (s.is_awaited || s.plan == PLAN_HAS_ROWS ||
		   task_reached(f->tasks, s.id)) {
		d.action = ACTION_COMPARE;
		d.due_us = find_comparison_due_us(&s, capture, f->now_us);
	}
	return d;
}
