#include "node/admin/wait_progress.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/phrase.h"
#include "base/shell.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/control.h"
#include "cluster/core/definitions/migration.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/held_export.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/tasks/task_reached.h"
#include "connectors/common/tracking/unlogged_cascade.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "node/evolution/controller/controller.h"
#include "node/evolution/evolution.h"
#include "node/task/reconcile/orphan_progress.h"
#include "proto/lookup.h"
#include "proto/resend.h"
#include "proto/virtual_table.h"

#define STATE(name) SYNOD__ADMIN__WAIT_RESPONSE__STATE__##name

enum {
	/* During a schema change, a table is held or a row is rejected until
	 * the target has been altered. That needs no operator. */
	GRACE_US = 5 * 1000 * 1000,
	TEXT_BYTES = 600,
	LEFT_OUT_NAMED = 5,
};

/* Each check returns true if it has found something, and has set `out`. */
struct wait_check {
	const struct kv *kv;
	const struct wait_query *q;
	struct tasks tasks;
	connection_set sources;
	struct arena *arena;
	Synod__Admin__WaitResponse *out;
};

__attribute__((format(printf, 2, 3))) static char *
wait_text(const struct wait_check *w, const char *fmt, ...)
{
	char text[TEXT_BYTES];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof text, fmt, args);
	va_end(args);
	return arena_strdup(w->arena, text);
}

static bool conclude_wait(const struct wait_check *w,
			  Synod__Admin__WaitResponse__State state, char *text)
{
	w->out->state = state;
	w->out->text = text;
	return true;
}

/* `command` takes the name of the sync. */
static bool block_wait(const struct wait_check *w, const char *command,
		       char *text)
{
	w->out->hint = wait_text(w, "synodctl %s %s", command,
				 SHELL_Q(w->q->sync->name));
	return conclude_wait(w, STATE(BLOCKED), text);
}

static const char *name_of_side(const struct wait_check *w, uint32_t id)
{
	return catalog_name(w->q->catalog, id, "?");
}

static bool is_recent(const struct wait_check *w, int64_t time_us)
{
	return w->q->now_us - time_us < GRACE_US;
}

static bool writes_sync(const struct wait_check *w, const struct task *t)
{
	return task_kind(t->id) == TASK_APPLY &&
	       task_sync(t->id) == w->q->sync->id;
}

/* -- what an operator must resolve ----------------------------------------- */
static bool is_switched_off(const Synod__Definition__Table *t)
{
	bool is_off = t->off_percent != 0;

	for (size_t i = 0; i < t->n_fields; i++)
		is_off |= t->fields[i]->off_percent != 0;
	return is_off;
}

static bool check_table_obstacles(const struct wait_check *w,
				  const Synod__Definition__Table *t)
{
	const struct tasks_pause *pause =
		tasks_pause_of(&w->tasks, w->q->sync->id, t->id);
	const struct held_export export = held_export_of(w->kv, t->id);

	if (pause && !(pause->code && is_recent(w, pause->time_us)))
		return block_wait(
			w, "sync show",
			wait_text(w, "table %s is paused%s%s", t->name,
				  pause->reason[0] ? ": " : "", pause->reason));
	if (is_switched_off(t))
		return block_wait(w, "flag list",
				  wait_text(w,
					    "table %s is not fully switched on",
					    t->name));
	if (export.id && export.step == SYNOD__COMMAND__HELD_EXPORT__STEP__HOLD)
		return block_wait(
			w, "sync show",
			wait_text(
				w,
				"the deletes of table %s are held for approval",
				t->name));
	return false;
}

/* Returns the table of a hold that its target has yet to catch up with. */
static const struct catalog_table *find_held_table(const struct wait_check *w,
						   const struct hold *h)
{
	const struct task *task = tasks_find(&w->tasks, h->task_id);

	return task && writes_sync(w, task) && hold_is_pending(h, task->upto)
		       ? catalog_table(w->q->catalog, h->table_id)
		       : NULL;
}

static bool check_obstacles(const struct wait_check *w)
{
	const Synod__Definition__Sync *sync = w->q->sync;

	if (tasks_is_paused(&w->tasks, sync->id, 0))
		return block_wait(w, "sync show", wait_text(w, "it is paused"));
	if (sync_is_shadow(sync))
		return block_wait(
			w, "shadow report",
			wait_text(w,
				  "it is in shadow mode, and writes nothing"));
	for (size_t i = 0; i < sync->n_tables; i++)
		if (check_table_obstacles(w, sync->tables[i]))
			return true;
	for (size_t i = 0; i < w->tasks.n_holds; i++) {
		const struct hold *h = &w->tasks.holds[i];
		const struct catalog_table *t = find_held_table(w, h);

		if (t && h->code && !is_recent(w, h->since_us))
			return block_wait(
				w, "sync show",
				wait_text(w, "table %s is held for %s: %s",
					  t->table->name,
					  name_of_side(w, task_connection(
								  h->task_id)),
					  h->reason));
	}
	return false;
}

/* -- rows that arrive outside the order of transactions -------------------- */
static bool await_copy(const struct wait_check *w, const char *what,
		       const char *name)
{
	return conclude_wait(w, STATE(COPYING),
			     wait_text(w, "%s %s", what, name));
}

/* Returns NULL if this node lacks it. */
static const struct connector *
connector_of_side(const struct wait_check *w,
		  const Synod__Definition__Side *side)
{
	return connectors_find(
		catalog_connection(w->q->catalog, side->connection_id)->type);
}

static bool check_source_side(const struct wait_check *w,
			      const struct catalog_table *t,
			      const Synod__Definition__Side *side)
{
	const struct connector *k = connector_of_side(w, side);
	const struct bytes position =
		ledger_position(w->kv, task_capture_id(side->connection_id));

	if (k && k->capture.has_loaded && !catalog_skips_load(t) &&
	    !k->capture.has_loaded(position, t->table->id)) {
		if (w->q->n_to_load)
			w->out->detail = wait_text(
				w, "%" PRIu64 " of about %" PRIu64 " rows",
				w->q->n_loaded, w->q->n_to_load);
		return await_copy(w, "the initial load of table",
				  t->table->name);
	}
	return k && k->capture.owes &&
	       k->capture.owes(position, t->table->id, resend_stamp(side)) &&
	       await_copy(w, "the resynchronization of table", t->table->name);
}

/* The definition shows this before the target's migration record does. */
static bool lacks_alteration(const struct wait_check *w,
			     const struct catalog_table *t)
{
	const Synod__Definition__Table *table = t->table;

	if (t->sync->schema != SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE)
		return false;
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *side = table->sides[i];
		const Synod__Definition__Side *origin = lookup_side(
			table, schema_source_of(t->sync, side->connection_id));
		const struct connector *k = connector_of_side(w, side);

		if (!origin || !k || !k->alter.read)
			continue;
		for (size_t j = 0; j < table->n_fields; j++)
			if (origin->columns[j][0] && !side->columns[j][0] &&
			    !lookup_altered(side, j))
				return true;
		if (reshaping_has_migration(t->sync, table))
			return true;
	}
	return false;
}

static bool check_table_copies(const struct wait_check *w,
			       const struct catalog_table *t)
{
	const Synod__Definition__Table *table = t->table;
	struct takeover_table takeover;

	for (size_t i = 0; i < table->n_sides; i++)
		if (table->sides[i]->is_source &&
		    check_source_side(w, t, table->sides[i]))
			return true;
	if (backlog_skipped_since(w->kv, table->id, 0) ||
	    takeover_table(w->kv, table->id, &takeover))
		return await_copy(w, "the resynchronization of table",
				  table->name);
	if (backfill_is_running(w->kv, table->id))
		return await_copy(w, "the backfill of table", table->name);
	return (tasks_pause_of(&w->tasks, t->sync->id, table->id) ||
		lacks_alteration(w, t)) &&
	       await_copy(w, "the schema change of table", table->name);
}

/* Returns NULL if the table belongs to another sync. */
static const char *name_of_own_table(const struct wait_check *w, uint32_t id)
{
	const struct catalog_table *t = catalog_table(w->q->catalog, id);

	return t && t->sync->id == w->q->sync->id ? t->table->name : NULL;
}

/* A table that is rebuilt replaces the old one only in such a step. */
static bool check_migrations(const struct wait_check *w)
{
	for (size_t i = 0; i < w->tasks.n; i++) {
		const struct task *task = &w->tasks.list[i];
		Synod__Command__Migration *m =
			writes_sync(w, task) ? migration_read(w->kv, task->id)
					     : NULL;
		const bool has_steps = m && m->n_waiting;

		migration_record_free(m);
		if (has_steps)
			return await_copy(
				w, "the schema changes and indexes of",
				name_of_side(w, task_connection(task->id)));
	}
	return false;
}

static bool check_copies(const struct wait_check *w)
{
	const Synod__Definition__Sync *sync = w->q->sync;
	struct resync_replica copy = {0};
	struct snapshot s = {0};

	for (size_t i = 0; i < sync->n_tables; i++)
		if (check_table_copies(w, catalog_table(w->q->catalog,
							sync->tables[i]->id)))
			return true;
	while (resync_replica_next(w->kv, &copy))
		if (name_of_own_table(w, copy.table_id))
			return await_copy(w, "the resynchronization of table",
					  name_of_own_table(w, copy.table_id));
	while (snapshot_next(w->kv, &s))
		if (s.state == SNAPSHOT_RUNNING &&
		    name_of_own_table(w, s.table_id))
			return await_copy(w, "the snapshot of table",
					  name_of_own_table(w, s.table_id));
	for (size_t i = 0; i < w->tasks.n_holds; i++) {
		const struct catalog_table *t =
			find_held_table(w, &w->tasks.holds[i]);

		if (t)
			return await_copy(w, "the held changes of table",
					  t->table->name);
	}
	return check_migrations(w);
}

/* -- the stream ------------------------------------------------------------ */
static bool check_captures(const struct wait_check *w)
{
	for (connection_set rest = w->sources; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (ledger_barrier_of(w->kv, id).passed < w->q->token)
			return conclude_wait(w, STATE(WAITING),
					     wait_text(w, "the capture of %s",
						       name_of_side(w, id)));
	}
	return false;
}

/* Sets out->index to the entry that the targets must reach. */
static bool check_sync_hold(const struct wait_check *w)
{
	const struct wait_query *q = w->q;
	const struct sync_hold *h = sync_hold_find(&w->tasks, q->sync->id);
	const bool is_own = h && h->holder == q->holder;

	w->out->index = is_own ? h->index : q->index;
	if (q->holder && q->index && !is_own)
		return conclude_wait(w, STATE(COPYING),
				     wait_text(w, "a new hold"));
	if (is_own && !h->index)
		return conclude_wait(
			w, STATE(WAITING),
			wait_text(w, "the end of a large source transaction"));
	if (!h || is_own || (q->index && (!h->index || h->index >= q->index)))
		return false;
	return conclude_wait(
		w, STATE(WAITING),
		wait_text(w, "a job of %s, which holds the sync", h->author));
}

static bool check_orphans_of(const struct wait_check *w, uint32_t source_id,
			     uint32_t target_id)
{
	const struct wait_query *q = w->q;
	const Synod__Definition__Connection *source = catalog_connection(
						    q->catalog, source_id),
					    *target = catalog_connection(
						    q->catalog, target_id);

	if (!unlogged_cascade_is_checked(connectors_find(source->type),
					 connectors_find(target->type), target))
		return false;
	const struct orphan_progress p =
		orphan_progress_read(w->kv, q->sync->id, source_id, target_id);
	const char *table = name_of_own_table(w, p.failed_table_id);

	if (p.token < q->token)
		return conclude_wait(
			w, STATE(WAITING),
			wait_text(w,
				  "the foreign key cascades of %s to reach %s",
				  source->name, target->name));
	return p.failed_table_id &&
	       block_wait(
		       w, "sync show",
		       wait_text(
			       w,
			       "table %s in %s may have rows that a foreign key has deleted or changed, "
			       "and cannot be checked",
			       table ? table : "?", target->name));
}

/* The effects of unlogged cascades must be in the log before the entry that the
 * targets are to reach (docs/internals/design/orphans.md). */
static bool check_orphans(const struct wait_check *w)
{
	if (!w->q->token || w->q->index || w->q->sync->is_two_way)
		return false;
	for (size_t i = 0; i < w->tasks.n; i++) {
		const struct task *t = &w->tasks.list[i];

		for (connection_set rest = writes_sync(w, t) ? w->sources : 0;
		     rest; rest &= rest - 1)
			if (check_orphans_of(w, connection_first(rest),
					     task_connection(t->id)))
				return true;
	}
	return false;
}

static bool check_targets(const struct wait_check *w)
{
	for (size_t i = 0; i < w->tasks.n; i++) {
		const struct task *t = &w->tasks.list[i];
		const uint64_t goal = w->out->index;

		if (!writes_sync(w, t) ||
		    task_reached(&w->tasks, t->id) >= goal)
			continue;
		if (t->upto && t->upto < goal)
			w->out->detail =
				wait_text(w, "%" PRIu64 " log entries left",
					  goal - t->upto);
		return conclude_wait(
			w, STATE(WAITING),
			wait_text(w, "the backlog of %s",
				  name_of_side(w, task_connection(t->id))));
	}
	return false;
}

/*
 * A row that lacks its parent is retried at a later entry, which a hold would
 * keep from the target. So a holder waits for such rows before it begins. Other
 * dead letters count only at the end, when any replay has been written.
 */
static bool check_dead_letters(const struct wait_check *w)
{
	const struct wait_query *q = w->q;
	const uint64_t last = q->index ? w->out->index : q->token;
	struct ledger_letter l = {0};

	while (ledger_next_letter(w->kv, l.id + 1, &l)) {
		const char *table = name_of_own_table(w, l.table_id);

		if (!table || l.index > last)
			continue;
		if (is_recent(w, l.time_us) ||
		    ledger_letter_waits(w->kv, &l, q->now_us))
			return conclude_wait(
				w, q->holder ? STATE(COPYING) : STATE(WAITING),
				wait_text(
					w,
					"a rejected row of table %s, which may be retried",
					table));
		if (q->index)
			return block_wait(
				w, "dlq list",
				wait_text(
					w,
					"changes of table %s are in the dead-letter queue",
					table));
	}
	return false;
}

/* A task's problem is the likely reason for a long wait. */
static void explain_delay(const struct wait_check *w)
{
	for (size_t i = 0; i < w->tasks.n; i++) {
		const struct task *t = &w->tasks.list[i];
		const bool is_capture =
			task_kind(t->id) == TASK_CAPTURE &&
			(w->sources & catalog_bit(task_connection(t->id)));

		if (!t->code || !(is_capture || writes_sync(w, t)))
			continue;
		w->out->detail = wait_text(
			w, "%s: %s", name_of_side(w, task_connection(t->id)),
			t->text);
		return;
	}
}

static void list_targets(const struct wait_check *w)
{
	Synod__Admin__WaitResponse *out = w->out;

	out->targets = arena_zero(w->arena, w->tasks.n + 1, sizeof(char *));
	for (size_t i = 0; i < w->tasks.n; i++)
		if (writes_sync(w, &w->tasks.list[i]))
			out->targets[out->n_targets++] = command_text(
				name_of_side(w, task_connection(
							w->tasks.list[i].id)));
}

/* A job would otherwise take a missing table for a current one. */
static void name_left_out(const struct wait_check *w)
{
	const Synod__Definition__Sync *sync = w->q->sync;
	char names[TEXT_BYTES] = "";
	size_t n = 0;

	for (size_t i = 0; i < sync->n_left_out; i++)
		if ((sync->left_out[i]->cause !=
			     SYNOD__DEFINITION__LEFT_OUT__CAUSE__SINGLE ||
		     virtual_table_is_reason(sync->left_out[i]->why)) &&
		    n++ < LEFT_OUT_NAMED)
			phrase_add(names, sizeof names, "%s%.64s",
				   n > 1 ? ", " : "", sync->left_out[i]->table);
	if (n > LEFT_OUT_NAMED)
		phrase_add(names, sizeof names, " and %zu more",
			   n - LEFT_OUT_NAMED);
	if (n)
		w->out->detail = wait_text(
			w,
			"sync %s does not replicate table%s %s; see synodctl sync show %s",
			sync->name, phrase_s(n), names, SHELL_Q(sync->name));
}

static bool check_all(const struct wait_check *w)
{
	const struct wait_query *q = w->q;
	struct control_summary summary;

	control_summary(w->kv, &summary);
	if (summary.applied_index < q->token ||
	    summary.applied_index < q->index)
		return conclude_wait(w, STATE(WAITING),
				     wait_text(w, "the node to catch up"));
	return check_obstacles(w) || check_copies(w) || check_captures(w) ||
	       check_sync_hold(w) || check_orphans(w) ||
	       (q->index && check_targets(w)) ||
	       ((q->index || q->holder) && check_dead_letters(w));
}

void wait_progress_read(const struct kv *kv, const struct wait_query *q,
			struct arena *arena, Synod__Admin__WaitResponse *out)
{
	struct wait_check w = {
		.kv = kv,
		.q = q,
		.sources = sync_hold_sources(q->catalog, q->sync),
		.arena = arena,
		.out = out,
	};

	synod__admin__wait_response__init(out);
	tasks_load(&w.tasks, kv);
	if (check_all(&w)) {
		explain_delay(&w);
	} else {
		list_targets(&w);
		name_left_out(&w);
	}
	tasks_clear(&w.tasks);
}
