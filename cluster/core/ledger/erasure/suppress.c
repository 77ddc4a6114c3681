/*
 * Handles what sources and targets report about a key after its erasure. That
 * is either the erased row, which is not delivered, or a new row with its key.
 */
#include <inttypes.h>

#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "proto/codec.h"
#include "proto/level.h"

/* A change whose row has a tombstone. */
struct late_change {
	struct ledger_turn *t;
	const struct change *c;
	enum txn_kind kind;
	uint32_t source_id;
	connection_set source;
	struct tombstone x;
};

static bool find_moved(const struct kv *kv, const struct change *c,
		       struct tombstone *out)
{
	const struct change old = {.table_id = c->table_id, .key = c->old_key};

	return c->op == CHANGE_MOVE &&
	       tombstone_covers(kv, &old, UINT64_MAX, out);
}

bool erasure_is_in_batch(const struct kv *kv, struct bytes changes)
{
	uint32_t table_id = 0;
	bool is_affected = false;
	struct change_reader r;
	struct change_txn txn;
	struct tombstone x;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0) {
			if (c.table_id != table_id)
				is_affected = erasure_affects(kv, c.table_id);
			table_id = c.table_id;
			if (is_affected && (tombstone_find(kv, &c, &x) ||
					    find_moved(kv, &c, &x) ||
					    erasure_of_late_change(kv, &c)))
				return true;
		}
	return false;
}

/* -- the erased row, or a new one? ----------------------------------------- */
/* The sources that get deletes, and whose echoes show when they had them. */
static connection_set find_peers(const struct catalog_table *table)
{
	return table->is_two_way && !sync_is_shadow(table->sync)
		       ? table->sources & table->targets
		       : 0;
}

static struct tombstone_delete sent_deletes(const struct late_change *q)
{
	return tombstone_delete_of(&q->x, q->t->table->sync->id);
}

/* Had the source yet to apply this entry when it made the change? */
static bool is_before(const struct late_change *q, uint64_t index)
{
	const struct ledger_turn *t = q->t;
	const struct task *task = tasks_find(
		t->w->tasks, task_apply_id(t->table->sync->id, q->source_id));

	return (find_peers(t->table) & q->source) && task &&
	       task->born_index < index && turn_seen(t, q->source_id) < index;
}

/* Has the side rejected the delete? */
static bool has_rejected(const struct late_change *q, uint32_t connection_id)
{
	const struct kv *kv = q->t->w->kv;
	const uint64_t id =
		ledger_parked(kv, connection_id, q->c->table_id, q->c->key);
	struct ledger_letter letter;

	if (!id)
		return false;
	letter_get(kv, id, &letter);
	return image_decode(letter.change).is_erasure;
}

static bool awaits_delete(const struct late_change *q)
{
	return is_before(q, sent_deletes(q).first) ||
	       has_rejected(q, q->source_id);
}

static bool is_captured(enum txn_kind kind)
{
	return kind == TXN_LOCAL || kind == TXN_SEGMENT;
}

/*
 * May the change have been made after the erasure? An earlier insert is that of
 * the erased row, captured late. Some sources report only whole seconds.
 */
static bool may_be_later(const struct late_change *q)
{
	enum { US_PER_S = 1000 * 1000 };
	const int64_t stamp_us = q->c->stamp_us;

	return q->t->is_clock_off || stamp_us == 0 ||
	       stamp_us > q->x.time_us - (stamp_us % US_PER_S ? 0 : US_PER_S);
}

static bool is_new_row(const struct late_change *q)
{
	const struct ledger_turn *t = q->t;
	const struct change *c = q->c;
	const bool is_insert = c->is_insert || c->op == CHANGE_MOVE ||
			       (c->op == CHANGE_PUT && c->is_key_changed);
	const bool may_be_insert =
		c->op == CHANGE_UNREAD ||
		((c->op == CHANGE_PUT || c->op == CHANGE_PATCH) &&
		 !c->is_early && !c->has_before &&
		 !catalog_tells_inserts(t->w->catalog, q->source_id));

	if (!is_captured(q->kind) || !(is_insert || may_be_insert))
		return false;
	const bool is_up_to_date =
		(find_peers(t->table) & q->source) && !awaits_delete(q);

	if (is_up_to_date && sent_deletes(q).first)
		return true;
	/* A tombstone of this very entry is for the new key of an erased row.
	 */
	return may_be_later(q) &&
	       (q->x.index != t->w->index || (q->x.deleters & q->source)) &&
	       (is_insert || is_up_to_date || !(q->x.holders & q->source));
}

/* The key has a new row, but this source may still have the erased one. */
static bool is_straggler(const struct late_change *q)
{
	if (!q->t->table->is_two_way || (q->x.reusers & q->source))
		return false;
	return find_peers(q->t->table) & q->source
		       ? awaits_delete(q)
		       : (q->x.holders & q->source) != 0;
}

static void note_sighting(const struct late_change *q,
			  enum erasure_sighting kind)
{
	erasure_note(q->t->w,
		     &(struct erasure_news){kind, q->x.id, q->c->table_id,
					    q->source_id, q->t->time_us});
}

/* -- a new row ------------------------------------------------------------- */
static void reuse_key(struct late_change *q)
{
	if (!q->x.reused_index) {
		q->x.reused_index = q->t->w->index;
		note_sighting(q, ERASURE_REUSED);
	}
	q->x.reusers |= q->source;
	tombstone_save(q->t->w->kv, &q->x);
}

/* A delete that is on its way will remove the new row at its own source. With a
 * record of that delivery, the usual rules send the row there again. */
static void track_delete(const struct late_change *q)
{
	const struct row_delivery d = {.index = sent_deletes(q).last,
				       .is_delete = true};
	struct ledger_turn *t = q->t;
	struct value_buf image = {0};

	if (!is_before(q, d.index))
		return;
	struct ledger_row *r = verdict_load(t, q->c->key);

	if (row_last(r, q->source_id))
		return;
	if (!r->is_known) {
		image_delete(&image, q->c->table_id, q->c->key);
		row_crown(r,
			  &(struct row_head){.index = d.index,
					     .image = value_buf_view(&image)});
		row_note(r, ROW_AGREES, t->table->members);
	}
	row_deliver_all(r, q->source, &d);
	turn_save(t, r);
	value_buf_free(&image);
}

/* -- the erased row -------------------------------------------------------- */
static bool is_read_now(enum txn_kind kind)
{
	return kind == TXN_LOAD || kind == TXN_HEAL || kind == TXN_RESTORE;
}

/* A row that was read may also be on a target that was restored or is new. A
 * target of events gets its key only if a comparison has found it there. */
static connection_set find_receivers(const struct late_change *q)
{
	const struct ledger_turn *t = q->t;
	const Synod__Definition__Table *table = t->table->table;
	connection_set mask = find_peers(t->table);

	if (q->x.reused_index)
		return 0;
	if (is_captured(q->kind) && !sent_deletes(q).first)
		return t->table->targets;
	if (q->c->op == CHANGE_DELETE)
		return 0;
	for (size_t i = 0; i < table->n_sides; i++) {
		const Synod__Definition__Side *s = table->sides[i];
		const connection_set bit = catalog_bit(s->connection_id);

		if (q->c->op == CHANGE_ABSENT ||
		    (q->c->op == CHANGE_READ && !s->keeps_no_rows &&
		     !s->wants_history))
			mask |= bit & t->others & ~t->served;
		if (has_rejected(q, s->connection_id))
			mask &= ~bit;
	}
	return mask;
}

/* Erases another key that the erased row has. */
static void erase_alias(const struct late_change *q, struct bytes key)
{
	struct tombstone how = q->x;

	how.holders |= q->source;
	if (q->c->stamp_us > how.time_us)
		how.time_us = q->c->stamp_us;
	(void)erasure_erase_row(q->t, key, &how);
}

/* Had the erased row left this source before the change? */
static bool was_gone(const struct late_change *q)
{
	const bool gets_delete =
		(find_peers(q->t->table) & q->source) && sent_deletes(q).first;

	return !awaits_delete(q) &&
	       (gets_delete || !(q->x.holders & q->source));
}

/* A row that is read in such a source was inserted without being captured,
 * unless the database was restored. Synod cannot tell which, so it drops the
 * row and raises a notice. */
static void report_dropped_row(const struct late_change *q)
{
	const struct ledger_turn *t = q->t;
	const struct loss loss = {.table_id = q->c->table_id,
				  .time_us = t->time_us};

	if (t->w->level < LEVEL_KEPT_ROWS || q->c->op != CHANGE_READ ||
	    q->kind == TXN_RESTORE || !was_gone(q))
		return;
	char text[TASK_TEXT_MAX] = "";

	phrase_add(
		text, sizeof text,
		"a row with a key of erasure %" PRIu64
		" has appeared in %.63s without a captured insert; %s",
		q->x.id, catalog_name(t->w->catalog, q->source_id, "?"),
		find_peers(t->table) & q->source
			? "it was deleted, so insert it again if it was a new row"
			: "it is not replicated, so delete it there, "
			  "and insert it again if it is a new row");
	(void)loss_raise(t->w, &loss, text);
}

static void suppress_change(struct late_change *q)
{
	const struct change *c = q->c;
	const bool is_gone = c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
	const connection_set receivers = find_receivers(q);

	report_dropped_row(q);
	if (!is_gone) {
		q->x.holders |= q->source;
		q->x.deleters &= ~q->source;
	} else {
		q->x.holders &= ~q->source;
		q->x.deleters |= q->source;
		if (!q->x.reused_index)
			replay_end(q->t, q->source_id, c->key);
	}
	if (receivers)
		tombstone_note_delete(&q->x, q->t);
	turn_emit_aside(q->t, receivers, outcome_erasure());
	note_sighting(q, is_gone ? ERASURE_MENTIONED : ERASURE_PRESENT);
	if (c->heir.len)
		erase_alias(q, c->heir);
	else if (q->x.is_by_other_key && !is_gone)
		erase_alias(q, c->key);
}

/* The targets have the row under its former key. */
static void delete_old_key(struct ledger_turn *t, const struct change *move)
{
	t->m->image.len = 0;
	turn_emit_aside(
		t, t->others,
		image_delete(&t->m->image, move->table_id, move->old_key));
}

bool erasure_take_change(struct ledger_turn *t, uint32_t source_id,
			 const struct change *c, enum txn_kind kind)
{
	struct late_change q = {t,  c, kind, source_id, catalog_bit(source_id),
				{0}};
	const bool is_current = t->table->is_current &&
				(t->table->sources & q.source) &&
				(is_captured(kind) || is_read_now(kind));
	const struct kv *kv = t->w->kv;
	const bool is_moved = is_current && find_moved(kv, c, &q.x);

	erasure_take_late_change(t, c);
	if (is_moved)
		erase_alias(&q, c->key);
	if (!tombstone_find(kv, c, &q.x))
		return false;
	if (is_current && !(q.x.reusers & q.source) && is_new_row(&q))
		reuse_key(&q);
	if (q.x.reused_index && !is_straggler(&q)) {
		if (is_current)
			track_delete(&q);
		return false;
	}
	if (is_current) {
		suppress_change(&q);
	} else {
		turn_emit_aside(t, 0, (struct bytes){0});
		note_sighting(&q, ERASURE_MENTIONED);
	}
	if (is_current && c->op == CHANGE_MOVE && !is_moved)
		delete_old_key(t, c);
	q.x.last_index = t->w->index;
	tombstone_save(kv, &q.x);
	return true;
}

/* The task had read the change before the erasure. The stub that remains tells
 * it to go on without the row. */
bool erasure_take_letter(struct ledger *l, const struct ledger_world *w,
			 const Synod__Command__DeadLetter *c)
{
	const struct change change = image_decode(codec_bytes(c->change));
	struct ledger_turn t = {.l = l, .m = l->memory, .w = w};

	if (change.is_erasure || !erasure_follows(w->kv, &change, c->index))
		return false;
	t.table = catalog_table(w->catalog, change.table_id);
	replay_end(&t, task_connection(c->task_id), change.key);
	return true;
}
