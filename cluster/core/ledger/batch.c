/* Processes a captured batch. The whole batch is validated first, so that a
 * rejected one has no effect, and is then processed change by change. Plain
 * one-way changes need only the validation, because the log entry already holds
 * their data and position. */
#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/ancestor.h"
#include "cluster/core/ledger/conflict/forwarded.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/foreign_echo.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/position.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/successor.h"
#include "cluster/core/ledger/row_filter/join.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "cluster/core/storage/depot.h"
#include "proto/codec.h"
#include "proto/connector_state.h"
#include "proto/delta.h"
#include "proto/level.h"
#include "proto/omitted.h"

enum { RECENT_TABLES = 64 };

/* What the first walk found. */
struct survey {
	uint64_t n_changes, n_reads;
	bool has_more; /* something to decide: the second walk */
	bool has_moves;
	bool ends_in_segment;
	/* The one-way tables. `recent` keeps most duplicates out of the list.
	 */
	uint32_t *table_ids, recent[RECENT_TABLES];
	size_t n_tables, cap;
};

static void survey_table(struct survey *s, const struct catalog_table *table)
{
	const uint32_t id = table->table->id;

	if (table->is_two_way || s->recent[id % RECENT_TABLES] == id)
		return;
	s->recent[id % RECENT_TABLES] = id;
	s->table_ids = mem_room(s->table_ids, s->n_tables, &s->cap,
				sizeof *s->table_ids);
	s->table_ids[s->n_tables++] = id;
}

/* The table of a change; changes of one table mostly come together. */
static const struct catalog_table *
table_of_change(const struct catalog *catalog, const struct catalog_table *last,
		uint32_t table_id)
{
	if (last && last->table->id == table_id)
		return last;
	return catalog_table(catalog, table_id);
}

static bool needs_no_verdict(const struct catalog_table *table,
			     connection_set source)
{
	return !table || (!table->is_two_way && !table->parts &&
			  (table->sources & source));
}

static bool is_read(const struct change *c)
{
	return c->op == CHANGE_READ || c->op == CHANGE_ABSENT;
}

static int survey_txn(const struct catalog *catalog, connection_set source,
		      enum txn_kind kind, struct change_reader *r,
		      struct survey *s)
{
	const struct catalog_table *table = NULL;
	struct change c;
	int rc;

	while ((rc = change_next(r, &c)) > 0) {
		table = table_of_change(catalog, table, c.table_id);
		/* The capture has to read it again, by the table's new key. */
		if (table && table->successor_id)
			return ERR_CHANGED;
		if (table)
			survey_table(s, table);
		s->n_changes++;
		s->n_reads += is_read(&c);
		s->has_more |= !needs_no_verdict(table, source) ||
			       c.op == CHANGE_TRUNCATE || c.op == CHANGE_UNREAD;
		s->has_moves |= c.op == CHANGE_MOVE;
		/* A load may be for some targets alone. */
		s->has_more |= table && (kind == TXN_LOAD || c.is_early) &&
			       ledger_join_is_on(table);
	}
	return rc;
}

/* False: not whole. */
static bool survey_batch(const struct catalog *catalog, connection_set source,
			 struct bytes changes, struct survey *s)
{
	struct change_reader r;
	struct change_txn txn;
	int rc;

	change_reader_init(&r, changes);
	while ((rc = change_next_txn(&r, &txn)) > 0) {
		s->has_more |= txn.kind == TXN_ECHO ||
			       txn.kind == TXN_OVERWRITTEN ||
			       txn.kind == TXN_BACKFILL;
		if (survey_txn(catalog, source, txn.kind, &r, s) < 0)
			return false;
		if (txn.kind == TXN_SEGMENT && r.in.at != r.in.end)
			return false;
		s->ends_in_segment = txn.kind == TXN_SEGMENT;
	}
	return rc == 0;
}

/* -- taking ---------------------------------------------------------------- */
static enum policy_origin origin_of(enum txn_kind kind)
{
	return kind == TXN_HEAL      ? ORIGIN_HEAL
	       : kind == TXN_RESTORE ? ORIGIN_RESTORE
				     : ORIGIN_LOAD;
}

void batch_claim(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c)
{
	const struct catalog_table *table = t->table;

	if (!c->is_read && paused_is_on(t)) {
		t->m->paused_table = *table;
		t->m->paused_table.targets = 0;
		t->table = &t->m->paused_table;
	}
	verdict_claim(t, r, c);
	t->table = table;
}

/* The old cluster may have delivered it (takeover/takeover.h). What a pause
 * would hold back is found by the same comparison, as long as that has not
 * begun. */
static bool is_past(const struct ledger_turn *t, uint32_t source_id,
		    const struct change_txn *txn)
{
	struct takeover_table table;

	if (!t->takeover ||
	    (txn->kind != TXN_LOCAL && txn->kind != TXN_SEGMENT))
		return false;
	return (takeover_replaying_sources(t->w->kv, t->takeover, t->table) &
		catalog_bit(source_id)) ||
	       (paused_is_on(t) &&
		takeover_table(t->w->kv, t->table->table->id, &table) &&
		table.owing == t->table->sources);
}

static void take_past(struct ledger_turn *t, struct ledger_claim *c)
{
	struct takeover_table table;

	turn_emit(t, 0, (struct bytes){0});
	if (!takeover_table(t->w->kv, t->table->table->id, &table))
		return;
	if (c->told->op == CHANGE_TRUNCATE) {
		provenance_take_emptied(t, c);
		return;
	}
	t->m->image.len = 0;
	c->image = image_of(&t->m->image, c->told);
	provenance_take(t, verdict_load(t, c->told->key), c);
}

/* The source may hold writes that were not captured. True: the claim was such a
 * write, and is resolved. */
static bool take_uncaptured(struct ledger_turn *t, struct ledger_row *r,
			    struct ledger_claim *c, struct change *widened)
{
	const struct uncaptured_row found = {.connection_id = c->maker,
					     .image = c->image};

	if (!c->is_read && uncaptured_widen(t, r, c, widened))
		c->told = widened;
	c->is_uncaptured = c->is_read && c->origin == ORIGIN_HEAL;
	/* A change in flight would win over a row that was only read. */
	return c->is_uncaptured && r->is_known && !r->is_read &&
	       !(r->has & catalog_bit(c->maker)) &&
	       !letter_parked_at(t->w->kv, c->maker, c->told->table_id,
				 c->told->key) &&
	       uncaptured_take(t, r, &found);
}

static void take_overwritten(struct ledger_turn *t, uint32_t source_id,
			     const struct change *c)
{
	turn_emit(t, 0, (struct bytes){0});
	if (!t->table->is_two_way || c->key.len == 0 ||
	    !(is_read(c) || c->op == CHANGE_PATCH))
		return;
	t->m->image.len = 0;
	struct uncaptured_row found = {.connection_id = source_id,
				       .image = image_of(&t->m->image, c),
				       .is_logged = true};
	struct ledger_row *r = verdict_load(t, c->key);

	if (t->has_backfills)
		found.image = backfill_hide(t, found.image);
	/* Otherwise a trigger wrote it, and no change of ours. */
	if (row_last(r, source_id))
		uncaptured_take(t, r, &found);
}

static void take_versioned(struct ledger_turn *t, uint32_t source_id,
			   const struct change *c, const struct change_txn *txn)
{
	struct ledger_claim claim = {
		.maker = source_id,
		.ordinal = t->ordinal,
		.stamp_us = t->is_clock_off ? POLICY_NO_STAMP : c->stamp_us,
		.is_read = is_read(c),
		.origin = origin_of(txn->kind),
		.is_own = true,
		.image = c->whole,
		.told = c,
	};

	if (is_past(t, source_id, txn)) {
		take_past(t, &claim);
		return;
	}
	if (c->op == CHANGE_TRUNCATE &&
	    (t->table->parts & catalog_bit(source_id))) {
		rival_empty(t, &claim);
		return;
	}
	if (c->op == CHANGE_TRUNCATE) {
		register_clear(t);
		emptied_take(t, &claim);
		return;
	}
	if (claim.is_read || c->has_before || c->is_insert ||
	    c->is_key_changed) {
		t->m->image.len = 0;
		claim.image = image_of(&t->m->image, c);
	}
	struct ledger_row *r = successor_load(t, source_id, c);
	if (!claim.is_read)
		replay_overtake(t, r, source_id, c->key);
	/* A part of the row may leave out what cannot be told. */
	bool is_told = c->op != CHANGE_PATCH &&
		       unread_end(t, source_id, c->table_id, c->key);
	if (is_told) {
		t->served = 0;
		replay_withdraw(t, r, source_id, c->key);
	}
	if (t->has_backfills ||
	    (c->is_key_changed && t->w->level >= LEVEL_COMPLETE_LOG))
		backfill_prepare(t, r, &claim);
	const uint32_t creator_id = backfill_find_creator(t, r, &claim);

	ancestor_complete(t, r, &claim);
	struct change widened;
	if (uncaptured_is_possible(t, source_id) &&
	    take_uncaptured(t, r, &claim, &widened))
		turn_emit(t, 0, (struct bytes){0});
	else if (t->table->parts)
		rival_claim(t, r, &claim);
	else
		batch_claim(t, r, &claim);
	if (is_told)
		replay_end(t, source_id, c->key);
	if (t->has_backfills && !is_read(c))
		backfill_finish(t, source_id, c->key);
	if (creator_id)
		backfill_request_row(t, c->key, creator_id);
}

/* Of a row that its source cannot tell as a whole: who lacks the row passes it
 * over. */
static void emit_early(struct ledger_turn *t, const struct change *c)
{
	struct value *values =
		arena_alloc(&t->m->arena, (c->n_values + 1) * sizeof(*values));
	const struct change_row row = {.op = c->op,
				       .table_id = c->table_id,
				       .key = c->key,
				       .values = values,
				       .n_values = c->n_values,
				       .is_early = true};

	CHECK(!change_values(c, values));
	t->m->image.len = 0;
	change_encode(&t->m->image, &row);
	turn_emit(t, part_holders(t, c->key) & t->others,
		  value_buf_view(&t->m->image));
}

/* In shadow mode, the old job's copy of a change would look like a conflict. */
static bool is_bidirectional_shadow(const struct catalog_table *table)
{
	return table->is_two_way && sync_is_shadow(table->sync);
}

static void take_plain(struct ledger_turn *t, uint32_t source_id,
		       const struct change *c, const struct change_txn *txn)
{
	if (is_past(t, source_id, txn)) {
		turn_emit(t, 0, (struct bytes){0});
		return;
	}
	if (c->op == CHANGE_TRUNCATE)
		replay_emptied(t);
	if (c->op == CHANGE_PATCH && t->l->figures.n_unread &&
	    ledger_untold(t->w->kv, source_id, c->table_id, c->key)) {
		emit_early(t, c);
		return;
	}
	/* Nobody has a row that could not be told until now. */
	if (c->op != CHANGE_PATCH && c->op != CHANGE_TRUNCATE &&
	    unread_end(t, source_id, c->table_id, c->key))
		t->served = 0;
	if (c->op == CHANGE_MOVE)
		unread_end(t, source_id, c->table_id, c->old_key);
	if (c->op == CHANGE_MOVE && t->has_backfills)
		backfill_take_move(t, c);
	if (t->table->parts && !is_bidirectional_shadow(t->table))
		part_pass(t, c, txn->kind);
	else if (t->served)
		turn_emit(t, t->others & ~t->served, (struct bytes){0});
	else
		turn_emit_own(t);
}

/* Its load would bring back what the others have deleted: the heal behind it
 * tells what this side did. Behind a refounding it only fills the register. */
static bool is_loaded_in_vain(const struct ledger_turn *t, uint32_t source_id,
			      const struct change *c,
			      const struct change_txn *txn)
{
	struct takeover_table table = {0};

	if (txn->kind != TXN_LOAD || c->op != CHANGE_READ ||
	    !t->table->is_two_way)
		return false;
	if (t->takeover && t->table->parts)
		takeover_table(t->w->kv, c->table_id, &table);
	return (table.owing | ledger_put_back_of(t->w->kv, c->table_id).owing) &
	       catalog_bit(source_id);
}

static void take_in_vain(struct ledger_turn *t, uint32_t source_id,
			 const struct change *c)
{
	part_find(t, source_id, c);
	turn_emit(t, 0, (struct bytes){0});
}

/* So a site that has returned names a row that it had when it left. */
static bool is_old(const struct ledger_turn *t, uint32_t source_id,
		   const struct change *c, const struct change_txn *txn)
{
	return txn->kind == TXN_LOAD && c->op == CHANGE_ABSENT &&
	       catalog_side(t->table, source_id)->inventory_id;
}

static void take_old(struct ledger_turn *t, uint32_t source_id,
		     const struct change *c)
{
	part_find_old(t, source_id, c->key);
	turn_emit(t, 0, (struct bytes){0});
}

/* The row was looked up for a dead letter. A broker has had it from the stream,
 * unless it waits there too, or a cascade has deleted it unseen. */
static connection_set find_served_brokers(const struct ledger_turn *t,
					  const struct change *c)
{
	const Synod__Definition__Table *table = t->table->table;
	connection_set served = 0;

	if (c->op != CHANGE_READ &&
	    !catalog_tells_cascades(t->w->catalog, t->lookup_target_id))
		return 0;
	for (size_t i = 0; i < table->n_sides; i++) {
		const uint32_t id = table->sides[i]->connection_id;

		if (table->sides[i]->keeps_no_rows &&
		    !ledger_parked(t->w->kv, id, table->id, c->key))
			served |= catalog_bit(id);
	}
	return served;
}

static void take_batch_change(struct ledger_turn *t, uint32_t source_id,
			      const struct change *c,
			      const struct change_txn *txn)
{
	if (!t->table)
		return;
	t->others = t->table->targets & ~catalog_bit(source_id);
	t->served = txn->kind == TXN_LOAD
			    ? ledger_join_served(t->w->kv, t->table, source_id)
			    : 0;
	if (txn->kind == TXN_HEAL && t->lookup_target_id)
		t->served =
			t->lookup_target_id == source_id &&
					t->w->level >= LEVEL_COMPLETE_LOG
				? find_served_brokers(t, c)
				: t->others & ~catalog_bit(t->lookup_target_id);
	if (ledger_join_is_ended_by(t->table, c))
		ledger_join_forget(t->w, c->table_id, source_id);
	if (t->m->has_erasures &&
	    erasure_take_change(t, source_id, c, txn->kind)) {
		t->served = 0;
		return;
	}
	if (!(t->table->sources & catalog_bit(source_id)) ||
	    !t->table->is_current)
		/* It is no source of it; or the table in its place is loaded
		 * behind this, and an older row would be written over that. */
		turn_emit(t, 0, (struct bytes){0});
	else if (is_loaded_in_vain(t, source_id, c, txn))
		take_in_vain(t, source_id, c);
	else if (is_old(t, source_id, c, txn))
		take_old(t, source_id, c);
	else if (txn->kind == TXN_LOST)
		failover_take_lost(t, source_id, c);
	else if (txn->kind == TXN_STALE)
		stale_take(t, source_id, c);
	else if (txn->kind == TXN_OVERWRITTEN)
		take_overwritten(t, source_id, c);
	else if (txn->kind == TXN_BACKFILL)
		backfill_take(t, source_id, c);
	else if (c->op == CHANGE_UNREAD)
		unread_take(t, source_id, c);
	else if (!t->table->is_two_way || is_bidirectional_shadow(t->table) ||
		 c->op == CHANGE_MOVE ||
		 (c->key.len == 0 && c->op != CHANGE_TRUNCATE))
		take_plain(t, source_id, c, txn);
	else
		take_versioned(t, source_id, c, txn);
	if (c->op == CHANGE_TRUNCATE)
		unread_emptied(t, source_id);
	t->served = 0;
}

/* Only an apply task of this very connection can have left it. */
static void take_echo(struct ledger_turn *t, uint32_t source_id,
		      const struct change_txn *txn)
{
	foreign_echo_record(t->w, source_id, txn->task_id);
	if (task_kind(txn->task_id) != TASK_APPLY ||
	    task_connection(txn->task_id) != source_id ||
	    !tasks_find(t->w->tasks, txn->task_id) ||
	    txn->applied_index >= t->w->index)
		return;
	if (t->takeover && txn->applied_index < t->takeover->index)
		return;
	if (t->takeover)
		t->takeover->awaiting_echo &= ~catalog_bit(source_id);
	t->l->figures.n_echoes++;
	if (txn->applied_index > memory_seen(t->m, txn->task_id)) {
		difference_settle_overwritten(t, txn->task_id,
					      txn->applied_index);
		omitted_take(t, txn->task_id, txn->applied_index);
	}
	if (!memory_see(t->l, t->w->kv, txn->task_id, txn->applied_index))
		return;
	difference_settle(t, txn->task_id, txn->applied_index);
}

static bool is_source_rewound(const Synod__Command__Batch *b, uint32_t table_id)
{
	for (size_t i = 0; i < b->n_restoring_ids; i++)
		if (b->restoring_ids[i] == table_id)
			return true;
	return false;
}

static bool may_be_forwarded(const struct ledger_turn *t, uint32_t source_id,
			     const struct change *c,
			     const struct change_txn *txn)
{
	return c->key.len && forwarded_is_possible(t, source_id) &&
	       (txn->kind == TXN_LOCAL || txn->kind == TXN_SEGMENT);
}

static void take_all(struct ledger_turn *t, const Synod__Command__Batch *b)
{
	const uint32_t source_id = task_connection(b->task_id);
	const struct bytes changes = codec_bytes(b->changes);
	const struct catalog_table *table = NULL;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	t->has_backfills = backfill_next_table(t->w->kv, 0) != 0;
	omitted_take_row_echoes(t, source_id);
	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0) {
		struct forwarded_txn forwarded = {.source_id = source_id,
						  .in = r};

		t->ordinal = r.ordinal;
		t->bulk.n_rows = 0;
		if (txn.kind == TXN_ECHO)
			take_echo(t, source_id, &txn);
		while (t->ordinal = r.ordinal, change_next(&r, &c) > 0) {
			table = table_of_change(t->w->catalog, table,
						c.table_id);
			t->table = table;
			t->is_source_rewound = is_source_rewound(b, c.table_id);
			t->lookup_target_id =
				c.table_id == b->mend_table_id &&
						catalog_side(table, b->mend_id)
					? b->mend_id
					: 0;
			if (may_be_forwarded(t, source_id, &c, &txn))
				c.stamp_us = forwarded_stamp(t, &forwarded, &c);
			take_batch_change(t, source_id, &c, &txn);
		}
	}
}

/* Rows of every sync that this connection may have brought forward: more than
 * an entry can touch on the average, so that the lists get shorter, and few
 * enough for one entry. */
enum { DRAIN_MIN = 1024, DRAIN_PER_SAVE = 4 };

static void drain_syncs(struct ledger_turn *t, uint32_t source_id)
{
	const Synod__Definition__Definition *d =
		catalog_definition(t->w->catalog);
	uint64_t n_max = DRAIN_MIN + DRAIN_PER_SAVE * t->m->n_saved;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (d->syncs[i]->is_two_way)
			turn_drain(t, d->syncs[i]->id, source_id, n_max);
}

/* -- the batch ------------------------------------------------------------- */
/* Does it continue from the task's position? Then *to is where it leads, lent
 * by the batch or by l->scratch. */
static bool is_next_batch(struct ledger *l, const struct ledger_world *w,
			  const Synod__Command__Batch *c, struct bytes *to)
{
	if (task_kind(c->task_id) != TASK_CAPTURE ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch))
		return false;
	const struct bytes at = ledger_position_now(l, w->kv, c->task_id);

	*to = codec_bytes(c->to);
	if (c->delta.len == 0)
		return bytes_compare(at, codec_bytes(c->from)) == 0;
	if (w->level < LEVEL_DELTA || at.len == 0 ||
	    !delta_apply(codec_bytes(c->delta), at, &l->scratch))
		return false;
	*to = value_buf_view(&l->scratch);
	return true;
}

static bool are_state_edits_valid(const struct ledger_world *w,
				  const Synod__Command__Batch *c)
{
	return c->state_edits.len == 0 ||
	       (catalog_uses_adapter(w->catalog, task_connection(c->task_id)) &&
		state_edits_check(codec_bytes(c->state_edits)));
}

/* An empty position means that the source has a gap and begins anew. */
static void move_position(struct ledger *l, const struct ledger_world *w,
			  const Synod__Command__Batch *c, struct bytes to)
{
	if (c->delta.len && to.len)
		ledger_position_hold(l, c->task_id);
	else
		ledger_position_put(l, w->kv, c->task_id, to);
}

static void note_activity(const struct ledger_world *w,
			  const Synod__Command__Batch *c,
			  const struct survey *s)
{
	for (size_t i = 0; i < s->n_tables; i++)
		activity_note(w, s->table_ids[i]);
	if (c->is_behind_gap)
		activity_note_sources(w,
				      catalog_bit(task_connection(c->task_id)));
}

static bool take_checked_batch(struct ledger *l, const struct ledger_world *w,
			       const Synod__Command__Batch *c, struct survey *s)
{
	struct bytes changes = codec_bytes(c->changes);
	uint32_t source_id = task_connection(c->task_id);
	struct ledger_turn turn = {.l = l,
				   .m = l->memory,
				   .w = w,
				   .time_us = c->time_us,
				   .is_clock_off = c->is_clock_off,
				   .is_unchecked = c->is_unchecked,
				   .is_leaving_gap = c->is_behind_gap,
				   .resyncing_ids = c->resyncing_ids,
				   .n_resyncing = c->n_resyncing_ids,
				   .omitted = codec_bytes(c->kept)};
	struct bytes to = {0};

	if (!is_next_batch(l, w, c, &to) || !omitted_list_check(turn.omitted) ||
	    !are_state_edits_valid(w, c) ||
	    !depot_has(w->kv, codec_bytes(c->cargo)) ||
	    !survey_batch(w->catalog, catalog_bit(source_id), changes, s))
		return false;
	move_position(l, w, c, to);
	note_activity(w, c, s);
	/* A load that begins anew behind a gap tells what was missed, too. */
	if (c->is_behind_gap || to.len == 0)
		ledger_join_forget(w, 0, source_id);
	if (c->is_behind_gap) {
		difference_note_gap(&turn, source_id);
		cascade_note_gap(w, source_id);
		undelivered_journal(&turn, c);
		omitted_report_blind_writes(&turn, changes);
	}
	resync_replica_take_altered(w, c);
	if (s->n_changes)
		repair_watch_batch(w, changes);
	l->figures.n_batches++;
	l->figures.n_changes += s->n_changes;
	l->figures.n_reads += s->n_reads;
	struct takeover_state takeover = takeover_state_of(w->kv);

	turn.takeover = takeover.index ? &takeover : NULL;
	takeover.unstarted &= ~catalog_bit(source_id);
	if (c->is_behind_gap || to.len == 0) {
		takeover.awaiting_echo &= ~catalog_bit(source_id);
		takeover.replaying &= ~catalog_bit(source_id);
	}
	/* A row of a letter may be told now. */
	if (s->has_more || takeover.awaiting_echo ||
	    (c->mend_id && s->n_reads) ||
	    (s->has_moves && backfill_next_table(w->kv, 0)) ||
	    (s->n_changes && l->figures.n_unread) ||
	    (l->memory->has_erasures && erasure_is_in_batch(w->kv, changes))) {
		take_all(&turn, c);
		drain_syncs(&turn, source_id);
	}
	if (turn.takeover)
		takeover_save(w, &takeover);
	return true;
}

bool ledger_batch(struct ledger *l, const struct ledger_world *w,
		  const Synod__Command__Batch *c)
{
	struct survey survey = {0};

	turn_begin(l, w);
	bool is_taken = take_checked_batch(l, w, c, &survey);
	free(survey.table_ids);
	l->ends_in_segment = survey.ends_in_segment;
	if (!is_taken) {
		l->figures.n_refused++;
		outcome_void(&l->outcome);
	}
	turn_end(l, w);
	return is_taken;
}
