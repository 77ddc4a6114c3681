#include "cluster/core/ledger/resync/repair/repair.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/advice.h"
#include "base/shell.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/repair/replaced.h"
#include "cluster/core/ledger/resync/repair/restore.h"
#include "cluster/core/ledger/resync/repair/restore_write.h"
#include "cluster/core/ledger/resync/repair/watch.h"
#include "cluster/core/ledger/resync/repair/write.h"
#include "cluster/core/ledger/resync/verify/verification.h"
#include "proto/keyless.h"

enum { TABLE_ID_BYTES = 4 };

/* -- what `repair: auto` leaves alone -------------------------------------- */
/* A bidirectional repair deletes nothing, because an existing row wins. */
static bool deletes_too_much(const struct catalog_table *t,
			     const struct verification_run *result)
{
	const uint64_t n = result->n_differing[VERIFICATION_EXTRA];

	if (t->is_two_way || n == 0)
		return false;
	return result->n_rows == 0 ||
	       (n > LIMIT_REPAIR_DELETES &&
		n * 100 > (result->n_rows + n) * LIMIT_REPAIR_DELETES_PERCENT);
}

/* May a row that this undo or a later one wrote be among the differences? */
static bool has_undone_row(const struct kv *kv, uint32_t table_id,
			   uint64_t undo_id)
{
	struct repair_row row = {.repair_id = undo_id, .table_id = table_id};
	struct verification_difference d;
	struct repair_record undo;

	if (!repair_journal_get(kv, undo_id, &undo) || undo.is_truncated)
		return true;
	while (repair_journal_next_undone(kv, &row))
		if (verification_difference_find(
			    kv, table_id, image_decode(row.after).key, &d))
			return true;
	return false;
}

enum repair_hold repair_hold(const struct kv *kv, const struct catalog_table *t)
{
	const uint32_t id = t->table->id;
	const uint64_t undo_id = repair_journal_table(kv, id).suspended_by;
	struct verification_table v;

	verification_table_read(kv, id, &v);
	if (!verification_settings_of(t->sync).is_repair_automatic ||
	    verification_n_differing(&v.result) == 0)
		return REPAIR_NOT_HELD;
	if (keyless_is(t->table))
		return REPAIR_HELD_KEYLESS;
	if (undo_id && (verification_has_unlisted(&v.result) ||
			has_undone_row(kv, id, undo_id)))
		return REPAIR_HELD_UNDONE;
	return deletes_too_much(t, &v.result) ? REPAIR_HELD_DELETES
					      : REPAIR_NOT_HELD;
}

const char *repair_hold_text(enum repair_hold hold)
{
	static const char *const texts[] = {
		[REPAIR_NOT_HELD] = "",
		[REPAIR_HELD_DELETES] =
			"it would delete a large part of the table",
		[REPAIR_HELD_UNDONE] =
			"it would redo a repair that an operator has undone",
		[REPAIR_HELD_KEYLESS] =
			("the table has no key, so the repair could not be undone")};

	return texts[hold];
}

const char *repair_kind_name(const struct repair_record *r)
{
	if (r->cause && !r->undo_id)
		return r->cause == REPAIR_CAUSE_LOAD ? "load" : "resync";
	return r->undo_id ? "undo" : r->at_us ? "restore" : "repair";
}

/* -- ending ---------------------------------------------------------------- */
struct repair_end {
	int64_t time_us;
	const char *problem; /* "": none */
};

/* Ends the repair that is running on the table, if one is. */
static void end_repaired_table(const struct ledger_world *w, uint32_t table_id,
			       struct repair_end end)
{
	const struct catalog_table *t = catalog_current(w->catalog, table_id);
	struct repair_table state = repair_journal_table(w->kv, table_id);
	struct repair_record r;

	if (!repair_table_is_running(&state) ||
	    !repair_journal_get(w->kv, state.repair_id, &r))
		return;
	const uint64_t n_rows = r.undo_id || r.at_us ? 0 : state.n_rows;
	const bool needs_name = t && strncmp(end.problem, "table ", 6) != 0;

	r.n_pending--;
	if (end.time_us > r.ended_us)
		r.ended_us = end.time_us;
	if (end.problem[0] && !r.problem[0])
		snprintf(r.problem, sizeof r.problem, "%s%.63s%s%.400s",
			 needs_name ? "table " : "",
			 needs_name ? t->table->name : "",
			 needs_name ? ": " : "", end.problem);
	repair_journal_put(w->kv, &r);
	state.ended_index = w->index;
	repair_journal_put_table(w->kv, table_id, &state);
	repair_watch_close(w->kv, table_id);
	if (r.is_plan)
		restore_forget_filter(w->kv, table_id);
	else if (t && (!r.is_deleting || r.problem[0]))
		verification_note_repair(w, table_id, n_rows, !r.author[0]);
}

/* The id of a removed connection is given to the next new one, which an undo
 * must not mistake for it. */
static void forget_connections(const struct ledger_world *w,
			       const struct catalog *before)
{
	struct repair_record r = {0};
	connection_set removed = 0;

	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if (catalog_connection(before, id) &&
		    !catalog_connection(w->catalog, id))
			removed |= catalog_bit(id);
	while (removed && repair_journal_next(w->kv, r.id, &r)) {
		struct repair_row row = {.repair_id = r.id};

		while (repair_journal_next_row(w->kv, &row)) {
			if (!row.connection_id ||
			    !(removed & catalog_bit(row.connection_id)))
				continue;
			row.connection_id = 0;
			row.is_irreversible |= !r.is_direct;
			repair_journal_put_row(w->kv, &row);
		}
	}
}

void repair_take_over(const struct ledger_world *w, int64_t time_us)
{
	const struct repair_end end = {
		time_us, "the cluster was restored or recovered; run it again"};
	struct key at = key_table(KEY_REPAIR_TABLE);
	struct bytes value;

	while (key_next(w->kv, &at, 1 + TABLE_ID_BYTES, &value))
		end_repaired_table(w, key_id(&at), end);
}

void repair_follow(const struct ledger_world *w, const struct catalog *before)
{
	const struct repair_end gone = {0, "a table was removed from the sync"};
	const struct repair_end closed = {0, "the table is no longer written"};
	struct key at = key_table(KEY_REPAIR_TABLE);
	struct repair_record r = {0};
	struct bytes value;

	while (key_next(w->kv, &at, 1 + TABLE_ID_BYTES, &value)) {
		const struct catalog_table *t =
			catalog_current(w->catalog, key_id(&at));

		if (t && write_gate_is_closed(t))
			end_repaired_table(w, key_id(&at), closed);
		if (t)
			continue;
		end_repaired_table(w, key_id(&at), gone);
		key_del(w->kv, at);
	}
	while (repair_journal_next(w->kv, r.id, &r))
		if (!r.cause && !catalog_sync(w->catalog, r.sync_id))
			repair_journal_remove(w->kv, r.id);
	forget_connections(w, before);
	replaced_follow(w, before);
}

/* -- starting -------------------------------------------------------------- */
static bool is_due_automatically(const struct ledger_world *w,
				 const struct catalog_table *t)
{
	const struct repair_table state =
		repair_journal_table(w->kv, t->table->id);
	struct verification_table v;

	verification_table_read(w->kv, t->table->id, &v);
	return verification_settings_of(t->sync).is_repair_automatic &&
	       v.auto_repair_index && !repair_table_is_running(&state) &&
	       repair_hold(w->kv, t) == REPAIR_NOT_HELD;
}

static int check_started_table(const struct ledger_world *w,
			       const Synod__Command__Repair *c, size_t i,
			       struct err *e)
{
	const struct catalog_table *t =
		catalog_current(w->catalog, c->table_ids[i]);

	if (!t || t->sync->id != c->sync_id ||
	    (i && c->table_ids[i] <= c->table_ids[i - 1]))
		return err_set(
			e, ERR_CHANGED,
			"a table is no longer part of the sync; "
			"get a new plan with synodctl repair run --dry-run");
	if (flag_is_table_off(t->table))
		return err_set(
			e, ERR_REFUSED,
			"table %s is switched off; "
			"switch it on with synodctl flag set, which also resynchronizes it",
			t->table->name);
	if (write_gate_is_closed(t))
		return err_set(
			e, ERR_REFUSED,
			"table %s is not written while sync %s is in shadow mode; "
			"apply `mode: live`, which also resynchronizes it",
			t->table->name, t->sync->name);
	if (tasks_is_paused(w->tasks, c->sync_id, t->table->id))
		return err_set(
			e, ERR_BUSY,
			"table %s is paused; "
			"resume it before you repair it: synodctl sync resume %s --table %s",
			t->table->name, SHELL_Q(t->sync->name),
			SHELL_Q(t->table->name));
	if (c->winner_id && (c->winner_id > CATALOG_CONNECTIONS ||
			     !(t->sources & catalog_bit(c->winner_id))))
		return err_set(e, ERR_INVALID,
			       "the winning side is not a source of table %s; "
			       "choose a side that is",
			       t->table->name);
	if (!c->author[0] && (c->undo_id || !is_due_automatically(w, t)))
		return err_set(
			e, ERR_CHANGED,
			"no automatic repair of table %s is due any longer; "
			"no action is needed",
			t->table->name);
	return 0;
}

static int check_start(const struct ledger_world *w,
		       const Synod__Command__Repair *c, struct err *e)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(w->catalog, c->sync_id);
	struct repair_record undone;
	int rc = 0;

	if (!sync || c->n_table_ids == 0)
		return err_set(
			e, ERR_NOTFOUND,
			"there is no table to repair: %s; see synodctl sync list",
			sync ? "the request names no table"
			     : "the sync no longer exists");
	if (!c->undo_id && verification_settings_of(sync).is_repair_refused)
		return err_set(e, ERR_REFUSED,
			       "sync %s is declared with `repair: never`; "
			       "change that setting to repair its tables",
			       sync->name);
	if (c->undo_id && (!repair_journal_get(w->kv, c->undo_id, &undone) ||
			   undone.undo_id || undone.is_plan ||
			   undone.is_direct || undone.sync_id != c->sync_id))
		return err_set(
			e, ERR_NOTFOUND,
			"repair %" PRIu64 " is not in the repair journal; "
			"newer repairs may have evicted it (see synodctl repair journal)",
			c->undo_id);
	for (size_t i = 0; i < c->n_table_ids && rc == 0; i++)
		rc = check_started_table(w, c, i, e);
	return rc || !c->at_us ? rc : restore_check_plan(w, c, e);
}

/* The rows of an undo may still differ on a side that was not compared. */
static bool keeps_suspension(const struct kv *kv, const struct repair_record *r,
			     uint32_t table_id)
{
	struct verification_table v;

	verification_table_read(kv, table_id, &v);
	return r->undo_id || r->at_us ||
	       (!r->author[0] && v.problem.obstacle > VERIFICATION_UNREADABLE);
}

static void start_table(const struct ledger_world *w, struct repair_record *r,
			uint32_t table_id)
{
	struct repair_table state = {.repair_id = r->id};
	char problem[64];

	snprintf(problem, sizeof problem, "superseded by %s %" PRIu64,
		 repair_kind_name(r), r->id);
	end_repaired_table(w, table_id,
			   (struct repair_end){r->started_us, problem});
	if (keeps_suspension(w->kv, r, table_id))
		state.suspended_by =
			repair_journal_table(w->kv, table_id).suspended_by;
	repair_journal_put_table(w->kv, table_id, &state);
	if (!r->undo_id &&
	    keyless_is(catalog_table(w->catalog, table_id)->table))
		(void)repair_journal_add_row(
			w->kv, r,
			&(struct repair_row){.table_id = table_id,
					     .index = w->index});
}

static int start_repair(const struct ledger_world *w,
			const Synod__Command__Repair *c, struct err *e)
{
	struct repair_record undone,
		r = {.id = w->index,
		     .sync_id = c->sync_id,
		     .winner_id = c->winner_id,
		     .plan_index = c->plan_index,
		     .undo_id = c->undo_id,
		     .started_us = c->time_us,
		     .n_pending = (uint32_t)c->n_table_ids};
	const int rc = check_start(w, c, e);

	if (rc)
		return rc;
	snprintf(r.author, sizeof r.author, "%s", c->author);
	if (repair_journal_get(w->kv, c->undo_id, &undone)) {
		undone.undone_by = r.id;
		repair_journal_put(w->kv, &undone);
		r.at_us = undone.at_us;
		r.is_deleting = undone.at_us != 0;
	}
	if (c->at_us)
		restore_begin_plan(w->kv, c, &r);
	repair_journal_add(w->kv, &r);
	for (size_t i = 0; i < c->n_table_ids; i++)
		start_table(w, &r, c->table_ids[i]);
	restore_keep_filters(w->kv, c);
	repair_journal_put(w->kv, &r);
	return 0;
}

static int confirm_restore(const struct ledger_world *w,
			   const Synod__Command__Repair *c, struct err *e)
{
	struct repair_record r;

	int rc = restore_check_confirm(w->kv, c->id, &r, e);

	if (rc == 0 && (c->undo_id || c->at_us || c->sync_id != r.sync_id))
		rc = err_set(
			e, ERR_INVALID,
			"the confirmation of a restore is malformed" ADVICE_BUG);
	if (rc || (rc = check_start(w, c, e)))
		return rc;
	repair_journal_confirm(w->kv, &r);
	snprintf(r.author, sizeof r.author, "%s", c->author);
	r.started_us = c->time_us;
	r.problem[0] = '\0';
	r.n_pending = (uint32_t)c->n_table_ids;
	restore_begin_round(&r, true);
	for (size_t i = 0; i < c->n_table_ids; i++)
		start_table(w, &r, c->table_ids[i]);
	repair_journal_put(w->kv, &r);
	return 0;
}

/* -- running --------------------------------------------------------------- */
static int write_repair(struct ledger_turn *t, const Synod__Command__Repair *c,
			struct repair_table *state, struct err *e)
{
	const struct ledger_world *w = t->w;
	struct repair_record r;

	CHECK(repair_journal_get(w->kv, c->id, &r));
	if (tasks_is_paused(w->tasks, r.sync_id, c->table_id) ||
	    !(r.at_us ? restore_write_is_valid : repair_write_is_valid)(t, &r,
									c) ||
	    !repair_watch_enter(w, c))
		return err_set(
			e, ERR_CHANGED,
			"the table is paused, or its rows were not tracked for concurrent changes; "
			"resume it if it is paused (synodctl sync resume), then repair again");
	const uint32_t n_before = r.n_rows;
	const bool is_whole =
		(r.at_us ? restore_write : repair_write)(t, &r, c);

	repair_journal_put(w->kv, &r);
	state->n_rows += r.at_us ? c->n_rows : r.n_rows - n_before;
	if (r.undo_id && !r.at_us && state->n_rows && !state->suspended_by)
		state->suspended_by = r.id;
	repair_journal_put_table(w->kv, c->table_id, state);
	if (!is_whole)
		end_repaired_table(
			w, c->table_id,
			(struct repair_end){
				c->time_us,
				r.is_plan
					? "the rows to restore do not fit into the repair journal; "
					  "restore them in parts with --where"
					: "the repair journal is full; "
					  "another repair would overwrite it"});
	return 0;
}

static int watch_repair(struct ledger_turn *t, const Synod__Command__Repair *c,
			struct repair_record *r, struct err *e)
{
	if (!repair_watch_open(t->w, c))
		return err_set(e, ERR_INVALID,
			       "a repair has malformed row digests" ADVICE_BUG);
	if (r->at_us)
		restore_write_watched(t, r, c);
	return 0;
}

/* After the last table of a restore, all of them may have another round. */
static void finish_repair(const struct ledger_world *w,
			  const Synod__Command__Repair *c,
			  struct repair_record *r)
{
	struct key at = key_table(KEY_REPAIR_TABLE);
	struct bytes value;

	if (c->earliest_us > r->earliest_us)
		r->earliest_us = c->earliest_us;
	repair_journal_put(w->kv, r);
	end_repaired_table(w, c->table_id,
			   (struct repair_end){c->time_us, c->problem});
	CHECK(repair_journal_get(w->kv, c->id, r));
	if (r->n_pending || !restore_needs_round(r))
		return;
	restore_begin_round(r, false);
	while (key_next(w->kv, &at, 1 + TABLE_ID_BYTES, &value)) {
		if (repair_journal_table(w->kv, key_id(&at)).repair_id != r->id)
			continue;
		start_table(w, r, key_id(&at));
		r->n_pending++;
	}
	repair_journal_put(w->kv, r);
}

static int continue_repair(struct ledger_turn *t,
			   const Synod__Command__Repair *c, struct err *e)
{
	const struct ledger_world *w = t->w;
	struct repair_table state = repair_journal_table(w->kv, c->table_id);
	struct repair_record r;

	t->table = catalog_current(w->catalog, c->table_id);
	if (!t->table || !repair_table_is_running(&state) ||
	    state.repair_id != c->id || !repair_journal_get(w->kv, c->id, &r) ||
	    r.round != c->round ||
	    c->task_id != task_capture_id(verification_owner(t->table)) ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch))
		return err_set(
			e, ERR_CHANGED,
			"the repair has ended, or its task has moved to another node; "
			"see synodctl verify status");
	switch (c->step) {
	case SYNOD__COMMAND__REPAIR__STEP__WATCH:
		return watch_repair(t, c, &r, e);
	case SYNOD__COMMAND__REPAIR__STEP__WRITE:
		return write_repair(t, c, &state, e);
	default:
		finish_repair(w, c, &r);
		return 0;
	}
}

int repair_take(struct ledger *l, const struct ledger_world *w,
		const Synod__Command__Repair *c, struct err *e)
{
	turn_begin(l, w);
	struct ledger_turn t = {
		.l = l, .m = l->memory, .w = w, .time_us = c->time_us};
	const int rc = c->step == SYNOD__COMMAND__REPAIR__STEP__START
			       ? start_repair(w, c, e)
		       : c->step == SYNOD__COMMAND__REPAIR__STEP__CONFIRM
			       ? confirm_restore(w, c, e)
			       : continue_repair(&t, c, e);

	turn_end(l, w);
	return rc;
}
