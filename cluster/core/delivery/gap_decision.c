#include "cluster/core/delivery/gap_decision.h"

#include <inttypes.h>

#include "base/phrase.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/write_gate.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/value.h"

#define STEP(name) SYNOD__COMMAND__RECOVERY__STEP__##name

enum { DECISION_KEY_BYTES = 5 };
/* No other pause of a whole sync has a code. */
enum { PAUSE_UNDECIDED = ERR_GAP };

/* -- the record ------------------------------------------------------------ */
struct gap_decision gap_decision_of(const struct kv *kv, uint32_t sync_id)
{
	struct gap_decision x = {0};
	struct bytes record;

	if (!key_get(kv, key_of_u32(KEY_GAP_DECISION, sync_id), &record))
		return x;
	struct value_reader in = value_reader(record);

	x.state = (enum gap_decision_state)value_read_varint(&in);
	x.id = value_read_varint(&in);
	for (size_t i = 0; i < 2; i++) {
		x.sides[i].connection_id = (uint32_t)value_read_varint(&in);
		x.sides[i].is_rewound = value_read_varint(&in);
	}
	x.is_counted = value_read_varint(&in);
	x.winner_id = (uint32_t)value_read_varint(&in);
	CHECK(!in.is_bad);
	CHECK(x.state < GAP_DECISION__N);
	return x;
}

static void save_decision(const struct kv *kv, uint32_t sync_id,
			  const struct gap_decision *x)
{
	struct value_buf buf = {0};

	CHECK(x->state != GAP_DECISION_NONE);
	CHECK(x->state != GAP_DECISION_SENDING || x->winner_id);
	value_buf_varint(&buf, x->state);
	value_buf_varint(&buf, x->id);
	for (size_t i = 0; i < 2; i++) {
		value_buf_varint(&buf, x->sides[i].connection_id);
		value_buf_varint(&buf, x->sides[i].is_rewound);
	}
	value_buf_varint(&buf, x->is_counted);
	value_buf_varint(&buf, x->winner_id);
	key_put(kv, key_of_u32(KEY_GAP_DECISION, sync_id),
		value_buf_view(&buf));
	value_buf_free(&buf);
}

bool gap_decision_is_awaited(const struct tasks *tasks, uint32_t sync_id)
{
	for (size_t i = 0; i < tasks->n_pauses; i++) {
		const struct tasks_pause *p = &tasks->pauses[i];

		if (p->sync_id == sync_id && !p->table_id)
			return p->code == PAUSE_UNDECIDED;
	}
	return false;
}

static bool is_source_of(const Synod__Definition__Sync *sync, uint32_t id)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Side *side =
			lookup_side(sync->tables[i], id);

		if (side && side->is_source)
			return true;
	}
	return false;
}

/* -- waiting --------------------------------------------------------------- */
static void describe_counts(const Synod__Command__Recovery *in,
			    const char *name, char *buf, size_t cap)
{
	const uint64_t n = in->n_missing + in->n_extra + in->n_changed;

	phrase_add(buf, cap, "; %" PRIu64 " %s", n,
		   n == 1 ? "row differs" : "rows differ");
	if (n)
		phrase_add(buf, cap,
			   " (%" PRIu64 " missing in %.24s, %" PRIu64
			   " only there, %" PRIu64 " changed)",
			   in->n_missing, name, in->n_extra, in->n_changed);
	if (in->n_uncounted)
		phrase_add(buf, cap, " on the sides that can be read back");
}

/* The pause's reason is what `status` shows. `counts` may be NULL. */
static void pause_sync(struct control_turn *t, uint32_t sync_id,
		       const struct gap_decision *x,
		       const Synod__Command__Recovery *counts, int64_t time_us)
{
	const struct catalog *catalog = t->c->catalog;
	Synod__Command__Pause pause;
	char reason[TASK_TEXT_MAX] = "recovery needs a decision, because ";

	for (size_t i = 0; i < 2 && x->sides[i].connection_id; i++)
		phrase_add(
			reason, sizeof reason, "%s%.32s %s", i ? " and " : "",
			catalog_name(catalog, x->sides[i].connection_id, "?"),
			x->sides[i].is_rewound ? "may have gone back in time"
					       : "has uncaptured writes");
	if (counts)
		describe_counts(
			counts,
			catalog_name(catalog, x->sides[0].connection_id, "?"),
			reason, sizeof reason);
	save_decision(t->kv, sync_id, x);
	synod__command__pause__init(&pause);
	pause.sync_id = sync_id;
	pause.is_paused = true;
	pause.code = PAUSE_UNDECIDED;
	pause.reason = reason;
	pause.time_us = time_us;
	control_take_pause(t, &pause);
	CHECK(gap_decision_is_awaited(&t->c->tasks, sync_id));
}

static bool is_unfinished(const struct gap_decision *x)
{
	return x->state == GAP_DECISION_WAITING ||
	       x->state == GAP_DECISION_SENDING;
}

/* A further gap voids the counts, and a decision that is not carried out. */
static void add_gap(struct gap_decision *x, uint64_t index,
		    uint32_t connection_id, bool is_rewound)
{
	if (!is_unfinished(x))
		*x = (struct gap_decision){0};
	const size_t at = x->sides[0].connection_id &&
			  x->sides[0].connection_id != connection_id;

	is_rewound |= x->sides[at].connection_id == connection_id &&
		      x->sides[at].is_rewound;
	x->sides[at].connection_id = connection_id;
	x->sides[at].is_rewound = is_rewound;
	x->state = GAP_DECISION_WAITING;
	x->id = index;
	x->is_counted = false;
	x->winner_id = 0;
}

static bool asks_operator(const Synod__Definition__Sync *sync)
{
	return sync->asks_recovery && !sync_is_shadow(sync);
}

bool gap_decision_is_rewind(const Synod__Command__Batch *batch)
{
	return batch->is_behind_gap &&
	       (batch->is_rewound || batch->n_restoring_ids || batch->tail.len);
}

/* A bidirectional standby gets exactly the changes back that it lacks, so only
 * a one-way one is ambiguous. */
void gap_decision_take_batch(struct control_turn *t,
			     const Synod__Command__Batch *in)
{
	const Synod__Definition__Definition *d =
		catalog_definition(t->c->catalog);
	const uint32_t id = task_connection(in->task_id);

	for (size_t i = 0; in->is_behind_gap && i < d->n_syncs; i++) {
		const Synod__Definition__Sync *sync = d->syncs[i];
		const bool is_rewound =
			in->is_rewound || (!sync->is_two_way && in->tail.len);

		if (!is_source_of(sync, id))
			continue;
		struct gap_decision x = gap_decision_of(t->kv, sync->id);

		if (is_unfinished(&x) || (is_rewound && asks_operator(sync))) {
			add_gap(&x, t->index, id, is_rewound);
			pause_sync(t, sync->id, &x, NULL, in->time_us);
		} else if (!sync->is_two_way && gap_decision_is_rewind(in) &&
			   t->c->level >= LEVEL_RECOVERY) {
			add_gap(&x, t->index, id, true);
			x.state = GAP_DECISION_DECIDED;
			x.winner_id = id;
			save_decision(t->kv, sync->id, &x);
		} else if (x.state == GAP_DECISION_DECIDED) {
			key_del(t->kv, key_of_u32(KEY_GAP_DECISION, sync->id));
		}
	}
}

/* -- the decision ---------------------------------------------------------- */
/* Returns why a waiting sync cannot be resumed like this, or NULL. */
static const char *find_objection(const Synod__Definition__Sync *sync,
				  const Synod__Command__Pause *in)
{
	if (!sync->is_two_way && in->winner_id &&
	    !is_source_of(sync, in->winner_id))
		return "is one-way, so only its source can win, and a target cannot; "
		       "copy the rows that you need back to the source, and then name the source with --winner";
	if (!sync->is_two_way && (in->merges || !in->winner_id))
		return "is one-way, and resuming it makes the targets equal to the source, "
		       "which may have gone back in time; "
		       "copy the rows that you need back to the source, and then name it with --winner";
	if (!in->winner_id == !in->merges)
		return "is waiting for a decision on its recovery; "
		       "specify either --winner CONNECTION or --merge";
	if (in->winner_id && !is_source_of(sync, in->winner_id))
		return "does not capture that connection; "
		       "name one of its sides with --winner";
	return NULL;
}

bool gap_decision_take_pause(struct control_turn *t,
			     const Synod__Command__Pause *in)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, in->sync_id);
	struct gap_decision x = gap_decision_of(t->kv, in->sync_id);
	const bool is_waiting = x.state == GAP_DECISION_WAITING;

	if (!sync)
		return true;
	/* An operator's pause must not replace the one that waits. */
	if (in->is_paused)
		return is_waiting == (in->code == PAUSE_UNDECIDED);
	if (!is_waiting && !in->winner_id && !in->merges)
		return true;
	const char *objection =
		is_waiting ? find_objection(sync, in)
			   : "is not waiting for a decision on a recovery; "
			     "omit --winner and --merge";

	if (objection) {
		control_refuse(t, ERR_REFUSED, "sync %s %s", sync->name,
			       objection);
		return false;
	}
	x.winner_id = in->winner_id;
	x.state = sync->is_two_way && x.winner_id ? GAP_DECISION_SENDING
						  : GAP_DECISION_DECIDED;
	save_decision(t->kv, sync->id, &x);
	return true;
}

/* -- reports of the captures ----------------------------------------------- */
/* Returns false if the report is outdated. */
static bool take_report(struct control_turn *t,
			const Synod__Definition__Sync *sync,
			const Synod__Command__Recovery *in)
{
	const uint32_t id = task_connection(in->task_id);
	struct gap_decision x = gap_decision_of(t->kv, sync->id);

	if (in->step == STEP(ASK) && x.state == GAP_DECISION_NONE &&
	    asks_operator(sync) && is_source_of(sync, in->other_id)) {
		add_gap(&x, t->index, id, false);
		add_gap(&x, t->index, in->other_id, false);
		pause_sync(t, sync->id, &x, NULL, in->time_us);
		return true;
	}
	if (in->step == STEP(COUNT) && x.state == GAP_DECISION_WAITING &&
	    x.id == in->id && x.sides[0].connection_id == id) {
		x.is_counted = true;
		pause_sync(t, sync->id, &x, in, in->time_us);
		return true;
	}
	if (in->step == STEP(FINISH) && x.state == GAP_DECISION_SENDING &&
	    x.id == in->id && x.winner_id == id) {
		x.state = GAP_DECISION_DECIDED;
		save_decision(t->kv, sync->id, &x);
		return true;
	}
	return false;
}

void gap_decision_take(struct control_turn *t,
		       const Synod__Command__Recovery *in)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(t->c->catalog, in->sync_id);

	if (!sync || task_kind(in->task_id) != TASK_CAPTURE ||
	    !tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) ||
	    !take_report(t, sync, in))
		control_refuse(
			t, ERR_CHANGED,
			"the request came from a former owner of the task, or the recovery has moved on; "
			"it was ignored, and no action is needed");
}

void gap_decision_follow(struct control_turn *t)
{
	struct key at = key_table(KEY_GAP_DECISION);
	struct bytes record;

	while (key_next(t->kv, &at, DECISION_KEY_BYTES, &record)) {
		const Synod__Definition__Sync *sync =
			catalog_sync(t->c->catalog, key_id(&at));
		struct gap_decision x = gap_decision_of(t->kv, key_id(&at));

		if (!sync) {
			key_del(t->kv, at);
		} else if (x.state == GAP_DECISION_SENDING &&
			   !is_source_of(sync, x.winner_id)) {
			x.state = GAP_DECISION_DECIDED;
			save_decision(t->kv, sync->id, &x);
		}
	}
}
