/* Commands of the ledger: it decides; what people should know of it is said
 * here. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/control_erasure.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/definitions/table_version.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/delivery/snapshot.h"
#include "cluster/core/delivery/sync_hold.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/expiry/removal.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "cluster/core/ledger/conflict/expire.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/storage/connector_state.h"
#include "proto/codec.h"
#include "proto/level.h"

struct ledger_world control_world(const struct control_turn *t)
{
	return (struct ledger_world){.kv = t->kv,
				     .catalog = t->c->catalog,
				     .tasks = &t->c->tasks,
				     .index = t->index,
				     .level = t->c->level,
				     .has_cargo = t->c->depot.n > 0};
}

/* As they are before this entry, whether the ledger has read them already or
 * not: a node that has just started must say the same as the others. */
static struct ledger_figures figures_before(const struct control_turn *t)
{
	struct ledger_figures f = t->c->ledger.figures;

	if (!t->c->ledger.is_loaded)
		ledger_figures(t->kv, &f);
	return f;
}

/* Events are bounded, so a flood of conflicts must not wash the others away:
 * the first one is told, the tenth, the hundredth. */
static bool is_milestone(uint64_t before, uint64_t now)
{
	uint64_t step = 1;

	while (step <= before / 10)
		step *= 10;
	if (before >= step)
		step *= 10;
	return before < step && now >= step;
}

static bool note_decision(struct control_turn *t, bool is_accepted,
			  const char *why)
{
	if (!is_accepted) {
		control_refuse(t, ERR_CHANGED, "%s", why);
		return false;
	}
	t->c->has_outcome = true;
	t->changed |= CONTROL_CHANGED_LEDGER;
	return true;
}

static void say_conflicts(struct control_turn *t, uint64_t before,
			  int64_t time_us)
{
	uint64_t now = t->c->ledger.figures.n_conflicts_open;
	struct control_note note = {.type = "conflict_opened",
				    .time_us = time_us,
				    .about.n_rows = now};

	if (is_milestone(before, now))
		control_say(t, &note,
			    "%" PRIu64 " conflict%s manual resolution", now,
			    now == 1 ? " needs" : "s need");
}

void control_forget(struct control_turn *t)
{
	struct control *c = t->c;

	ledger_forget(&c->ledger, t->kv, c->floor);
	depot_forget(&c->depot, t->kv, c->floor);
	if (c->depot.bytes > LIMIT_DEPOT_BYTES)
		ledger_forget_large(&c->ledger, t->kv);
}

static struct control_subject subject_of(const struct control_turn *t,
					 uint32_t connection_id,
					 uint32_t table_id)
{
	const struct catalog_table *table =
		catalog_table(t->c->catalog, table_id);

	return (struct control_subject){
		.connection = catalog_name(t->c->catalog, connection_id, NULL),
		.sync = table ? table->sync->name : NULL,
		.table = table ? table->table->name : NULL};
}

/* What the row has stays in the letter. */
static void say_unread(struct control_turn *t, uint64_t before,
		       const Synod__Command__Batch *in)
{
	const struct ledger_unread *last = &t->c->ledger.unread;
	uint64_t now = t->c->ledger.figures.n_letters;
	uint32_t source_id = task_connection(in->task_id);
	const struct catalog_table *table =
		catalog_table(t->c->catalog, last->table_id);
	const Synod__Definition__Side *side = catalog_side(table, source_id);
	struct control_note note = {
		.type = "row_unread",
		.time_us = in->time_us,
		.about = subject_of(t, source_id, last->table_id)};

	if (now <= before || !side || !is_milestone(before, now))
		return;
	if (last->field >= 0 && (size_t)last->field < side->n_columns)
		note.about.column = side->columns[last->field];
	note.about.n_rows = now;
	control_say(t, &note,
		    "%s: a row of table %s could not be captured and became a "
		    "dead letter; replication continues without it; see "
		    "synodctl dlq list %s",
		    note.about.connection, note.about.table, note.about.sync);
}

void control_take_batch(struct control_turn *t, const Synod__Command__Batch *in)
{
	struct ledger_world world = control_world(t);
	const struct ledger_figures was = figures_before(t);
	struct depot *depot = &t->c->depot;

	/* A refused batch has an outcome as well: nothing of it counts. */
	t->c->has_outcome = true;
	if (note_decision(t, ledger_batch(&t->c->ledger, &world, in),
			  "the batch has an outdated epoch or an unexpected "
			  "position; it was ignored, which is normal after a "
			  "failover")) {
		connector_state_take_batch(t->kv, in);
		table_versions_take_batch(t->kv, world.catalog, t->index, in);
		snapshot_take_batch(t, in);
		key_index_take_batch(t, in);
		if (in->is_behind_gap)
			verification_outdate_source(
				&world, task_connection(in->task_id));
		depot_pin(depot, t->kv, t->index, codec_bytes(in->cargo));
		depot_release(depot, t->kv, in->task_id);
		say_conflicts(t, was.n_conflicts_open, in->time_us);
		say_unread(t, was.n_letters, in);
		gap_decision_take_batch(t, in);
		sync_hold_take_batch(t, in);
	}
	if (t->c->has_erasures)
		control_screen_batch(t, in);
	removal_take_batch(t, in);
	control_forget(t);
}

void control_take_inbox(struct control_turn *t, const Synod__Command__Inbox *in)
{
	struct err e = {0};

	if (!catalog_uses_adapter(t->c->catalog, in->connection_id) ||
	    !tasks_find(&t->c->tasks, task_capture_id(in->connection_id)))
		control_refuse(
			t, ERR_NOTFOUND,
			"no sync uses the connection, or it does not accept "
			"webhooks; the webhook event was not stored");
	else if (connector_state_take_inbox(t->kv, t->index, in, &e))
		control_refuse(t, e.code, "%s", e.text);
}

void control_take_cargo(struct control_turn *t, const Synod__Command__Cargo *in)
{
	if (!tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) ||
	    !depot_take(&t->c->depot, t->kv, in))
		control_refuse(t, ERR_CHANGED,
			       "the request came from a former owner of the "
			       "task, or the chunk belongs to no large value; "
			       "it was ignored, and no action is needed");
}

void control_take_resolve(struct control_turn *t,
			  const Synod__Command__Resolve *in)
{
	struct ledger_world world = control_world(t);
	const char *picked =
		catalog_name(t->c->catalog, in->connection_id, "?");
	const char *what = in->is_given_up  ? "its script returned no result"
			   : in->is_undo    ? "resolution undone"
			   : in->is_kept    ? "current row kept"
			   : in->change.len ? "custom values"
					    : picked;
	struct control_note note = {.type = in->is_given_up
						    ? "conflict_opened"
						    : "conflict_resolved",
				    .time_us = in->time_us};
	struct err e = {0};

	if (note_decision(t, ledger_resolve(&t->c->ledger, &world, in, &e),
			  e.text))
		control_say(t, &note, "conflict %" PRIu64 "%s%s: %s",
			    in->conflict_id, in->author[0] ? " by " : "",
			    in->author, what);
}

void control_take_letter(struct control_turn *t,
			 const Synod__Command__DeadLetter *in)
{
	struct ledger_world world = control_world(t);
	uint64_t before = figures_before(t).n_letters;
	char name[CONTROL_TASK_NAME_MAX];
	struct control_note note = {.type = "dead_letter",
				    .time_us = in->time_us};
	struct change change;

	if (!note_decision(t, ledger_dead_letter(&t->c->ledger, &world, in),
			   "the request came from a former owner of the task, "
			   "or the change belongs to no known table; it was "
			   "ignored, and no action is needed"))
		return;
	depot_release(&t->c->depot, t->kv, in->task_id);
	uint64_t now = t->c->ledger.figures.n_letters;
	task_name(t->c->catalog, in->task_id, name, sizeof(name));
	note.about = subject_of(t, task_connection(in->task_id), 0);
	if (!change_decode(codec_bytes(in->change), &change))
		note.about = subject_of(t, task_connection(in->task_id),
					change.table_id);
	note.about.n_rows = now;
	/* What the target said may name values of the row: that stays in the
	 * letter, which has the row anyway. */
	bool is_quiet =
		(in->code == ERR_NOTFOUND || in->code == ERR_REFERRED) &&
		world.level >= LEVEL_WAITS;
	if (is_milestone(before, now) && !is_quiet)
		control_say(t, &note, "%s: %" PRIu64 " dead letter%s (%s)",
			    name, now, now == 1 ? "" : "s",
			    in->code ? err_name(in->code)
				     : "a later change of a rejected row");
}

void control_take_difference(struct control_turn *t,
			     const Synod__Command__Difference *in)
{
	struct ledger_world world = control_world(t);
	uint64_t before = figures_before(t).n_conflicts_open;

	if (!note_decision(t, ledger_difference(&t->c->ledger, &world, in),
			   "the request came from a former owner of the task, "
			   "or the difference is already recorded; it was "
			   "ignored, and no action is needed"))
		return;
	depot_release(&t->c->depot, t->kv, in->task_id);
	say_conflicts(t, before, in->time_us);
}

/* The replay would count as done, although nothing was written. */
static bool refuse_closed_replay(struct control_turn *t,
				 const Synod__Command__Letters *in)
{
	struct ledger_letter l;

	for (size_t i = 0; in->is_replay && i < in->n_ids; i++) {
		const struct catalog_table *table =
			ledger_next_letter(t->kv, in->ids[i], &l) &&
					l.id == in->ids[i]
				? catalog_current(t->c->catalog, l.table_id)
				: NULL;

		if (!table || !sync_is_shadow(table->sync))
			continue;
		control_refuse(t, ERR_REFUSED,
			       "dead letter %" PRIu64
			       " cannot be replayed while sync %s is in shadow "
			       "mode; apply `mode: live`, which resynchronizes "
			       "its row",
			       l.id, table->sync->name);
		return true;
	}
	return false;
}

/* The one-way apply task whose target lacks this letter's change, or 0. */
static uint32_t task_of_letter(const struct control_turn *t, uint64_t id)
{
	struct ledger_letter l;

	if (!ledger_next_letter(t->kv, id, &l) || l.id != id)
		return 0;
	const struct catalog_table *table =
		catalog_current(t->c->catalog, l.table_id);

	if (!table || table->is_two_way)
		return 0;
	const uint32_t task = task_apply_id(table->sync->id, l.connection_id);

	return tasks_find(&t->c->tasks, task) ? task : 0;
}

/* As ledger_letters, and records the targets that lose a change. */
static bool take_letters(struct control_turn *t, const struct ledger_world *w,
			 const Synod__Command__Letters *in)
{
	const bool is_loss =
		!in->is_replay && in->author[0] && w->level >= LEVEL_SHADOW;
	const size_t n = is_loss ? in->n_ids : 0;
	uint32_t *tasks = mem_zero(n + 1, sizeof *tasks);

	for (size_t i = 0; i < n; i++)
		tasks[i] = task_of_letter(t, in->ids[i]);
	const bool is_taken = ledger_letters(&t->c->ledger, w, in);

	for (size_t i = 0; is_taken && i < n; i++)
		if (tasks[i])
			dry_run_note_discard(t->kv, tasks[i]);
	free(tasks);
	return is_taken;
}

void control_take_letters(struct control_turn *t,
			  const Synod__Command__Letters *in)
{
	struct ledger_world world = control_world(t);
	struct control_note note = {.type = in->is_replay ? "letters_replayed"
							  : "letters_discarded",
				    .time_us = in->time_us,
				    .about.n_rows = in->n_ids};

	/* Those that waited for another row go by themselves. */
	bool is_quiet = !in->author[0] && world.level >= LEVEL_WAITS;
	const char *why =
		in->n_ids == 1 ? "no dead letter has this ID, or it is already "
				 "being replayed, awaits a later change, or "
				 "must be fixed at its "
				 "source; to check, run: synodctl dlq list"
			       : "these dead letters do not exist, are already "
				 "being replayed, await later changes, or must "
				 "be fixed at their "
				 "source; to check, run: synodctl dlq list";

	if (refuse_closed_replay(t, in))
		return;
	if (note_decision(t, take_letters(t, &world, in), why) && !is_quiet)
		control_say(t, &note, "%zu%s%s", in->n_ids,
			    in->author[0] ? " by " : "", in->author);
}

void control_take_review(struct control_turn *t,
			 const Synod__Command__Review *in)
{
	struct ledger_world world = control_world(t);

	if (!ledger_review(&world, in))
		control_refuse(t, ERR_CHANGED,
			       "the request came from a former owner of the "
			       "task, or the sync does not exist; it was "
			       "ignored, and no action is needed");
}

void control_take_inventory(struct control_turn *t,
			    const Synod__Command__Inventory *in)
{
	struct ledger_world world = control_world(t);

	if (!ledger_inventory_take(&world, in))
		control_refuse(t, ERR_CHANGED,
			       "the table does not exist, or the row inventory "
			       "is malformed; the inventory was not stored");
}

void control_take_healed(struct control_turn *t,
			 const Synod__Command__Healed *in)
{
	struct ledger_world world = control_world(t);

	if (!resync_finish_side(&world, in))
		control_refuse(t, ERR_CHANGED,
			       "the request came from a former owner of the "
			       "task, or the state of the table has changed; "
			       "it was ignored, and no action is needed");
}

void control_take_backfill(struct control_turn *t,
			   const Synod__Command__Backfill *in)
{
	struct ledger_world world = control_world(t);

	(void)note_decision(t, ledger_backfill(&t->c->ledger, &world, in),
			    "the request came from a former owner of the task, "
			    "or the backfill has ended or restarted; it was "
			    "ignored, and no action is needed");
}

void control_take_tidy(struct control_turn *t, const Synod__Command__Tidy *in)
{
	struct ledger_world world = control_world(t);

	ledger_tidy(&t->c->ledger, &world);
	connector_state_collect(t->kv);
	key_index_tidy(t);
	if (in->trims_archive)
		outcome_archive_trim(t->kv, 0);
	if (in->letter_bytes)
		ledger_set_letter_limit(t->kv, in->letter_bytes);
	if (in->journal_bytes)
		repair_journal_set_limit(t->kv, in->journal_bytes);
	if (in->conflicts_kept)
		journal_trim(&t->c->ledger, t->kv, in->conflicts_kept);
	if (in->floor)
		control_shorten_slack(t, in->floor);
	if (in->log_from)
		table_versions_prune(t->kv, in->log_from < t->c->floor
						    ? in->log_from
						    : t->c->floor);
	for (size_t i = 0; i < in->n_obsolete_texts; i++)
		revision_forget(t->kv, in->obsolete_texts[i]);
	t->c->has_state_garbage = connector_state_has_garbage(t->kv);
	t->c->has_outcome = true; /* of tables that were paused */
	control_forget(t);
	if (t->c->key_hasher.is_moving)
		control_move_key_hasher(t);
}
