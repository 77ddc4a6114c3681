#include "cluster/core/ledger/resync/drift/cascade.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/verify/verification.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* -- records --------------------------------------------------------------- */
/* Each slot holds a log index that only increases. A table's record ("T") uses
 * the first three, as does a sync's ("S" with the apply task of connection 0).
 *
 * In the "S" record of a real apply task, GONE and SENT describe deliveries to
 * its connection, MOVED is that connection's last key change without a logged
 * cascade, and the last two slots give the extent of its last review. */
enum slot { CROSSED, GONE, MOVED, SENT, DONE_CROSSED, DONE_GONE, SLOT__N };
/* In the record of a real apply task, the first slot has the entry with which
 * its connection last left a gap. */
static const enum slot GAP_LEFT = CROSSED;
/* In the record of a table, the fourth slot has the last replay. */
static const enum slot REPLAYED = SENT;
/* In that of a sync, the fifth has the last delivery to a mirror's migrated
 * side whose triggers' effects have been reviewed. */
static const enum slot DONE_SENT = DONE_CROSSED;

static struct key table_key(uint32_t table_id)
{
	return key_of_u32(KEY_CASCADE_OF_TABLE, table_id);
}

static struct key side_key(uint32_t sync_id, uint32_t connection_id)
{
	return key_of_u32(KEY_CASCADE_OF_TASK,
			  task_apply_id(sync_id, connection_id));
}

static struct key progress_key(uint32_t sync_id, uint32_t connection_id)
{
	struct key key = side_key(sync_id, connection_id);

	key.data[key.len++] = 0;
	return key;
}

static uint64_t read_slot(const struct kv *kv, struct key key, enum slot slot)
{
	struct bytes v;

	if (!key_get(kv, key, &v))
		return 0;
	CHECK(v.len == 8 * SLOT__N);
	return get_u64(v.data + 8 * slot);
}

static void raise_slot(const struct kv *kv, struct key key, enum slot slot,
		       uint64_t index)
{
	uint8_t record[8 * SLOT__N] = {0};
	struct bytes v;

	if (key_get(kv, key, &v)) {
		CHECK(v.len == sizeof record);
		memcpy(record, v.data, v.len);
	}
	if (get_u64(record + 8 * slot) >= index)
		return;
	put_u64(record + 8 * slot, index);
	key_put(kv, key, (struct bytes){record, sizeof record});
}

/* -- what an entry does ---------------------------------------------------- */
/* Returns the turn's cached notes, or NULL if its table is not tracked. */
static struct cascade_notes *notes_of(struct ledger_turn *t)
{
	struct cascade_notes *n = &t->notes;

	if (t->w->level < LEVEL_REVIEW || !t->table || !t->table->is_two_way)
		return NULL;
	if (n->sync_id != t->table->sync->id)
		*n = (struct cascade_notes){.sync_id = t->table->sync->id};
	if (n->table_id != t->table->table->id)
		n->slots = 0;
	n->table_id = t->table->table->id;
	return n;
}

static void note_table(struct ledger_turn *t, enum slot slot)
{
	struct cascade_notes *n = notes_of(t);

	if (!n || n->slots & 1U << slot)
		return;
	n->slots |= 1U << slot;
	raise_slot(t->w->kv, table_key(n->table_id), slot, t->w->index);
	raise_slot(t->w->kv, side_key(n->sync_id, 0), slot, t->w->index);
}

static void note_sides(struct ledger_turn *t, enum slot slot,
		       connection_set mask, connection_set *noted)
{
	for (connection_set rest = mask & ~*noted; rest; rest &= rest - 1) {
		uint32_t id = connection_first(rest);
		raise_slot(t->w->kv, side_key(t->notes.sync_id, id), slot,
			   t->w->index);
	}
	*noted |= mask;
}

void cascade_note_reorder(struct ledger_turn *t)
{
	note_table(t, CROSSED);
}

void cascade_note_replay(struct ledger_turn *t)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || !notes_of(t))
		return;
	note_table(t, REPLAYED);
	/* The delete that it may have crossed counts as unchecked again. */
	raise_slot(t->w->kv, side_key(t->notes.sync_id, 0), GONE, t->w->index);
}

void cascade_note_delivery(struct ledger_turn *t, const struct ledger_row *r,
			   connection_set mask, bool is_read)
{
	struct cascade_notes *n = notes_of(t);

	if (!n || mask == 0)
		return;
	note_sides(t, SENT, mask, &n->sent_to);
	if (is_read || !image_is_delete(r->image))
		return;
	note_sides(t, GONE, mask, &n->gone_to);
	note_table(t, GONE);
	if (r->is_key_changed)
		note_table(t, MOVED);
	/* The delete overtakes parked changes, and a TRUNCATE deletes rows
	 * without a candidate version for each. */
	if (t->l->figures.n_parked_keys || t->is_emptied)
		note_table(t, CROSSED);
}

void cascade_note_departure(struct ledger_turn *t, connection_set mask)
{
	struct cascade_notes *n = notes_of(t);

	if (!n || mask == 0)
		return;
	note_sides(t, GONE, mask, &n->gone_to);
	note_table(t, GONE);
	note_table(t, CROSSED);
}

void cascade_note_change(struct ledger_turn *t, const struct ledger_claim *c)
{
	struct cascade_notes *n = notes_of(t);

	if (!n)
		return;
	if (n->maker != c->maker) {
		struct key key = side_key(n->sync_id, c->maker);
		n->maker = c->maker;
		n->sent_index = read_slot(t->w->kv, key, SENT);
		n->gone_index = read_slot(t->w->kv, key, GONE);
		n->is_silent = !catalog_tells_cascades(t->w->catalog, c->maker);
	}
	const uint32_t task_id = task_apply_id(n->sync_id, c->maker);
	uint64_t seen = holds_position(t->w->tasks, task_id, 0,
				       memory_seen(t->m, task_id));
	bool is_gone = !c->is_read && image_is_delete(c->image);

	/* Even a delete that loses has taken effect on its origin. */
	if (is_gone)
		note_table(t, GONE);
	if (is_gone && c->told && c->told->is_key_changed) {
		note_table(t, MOVED);
		if (n->is_silent)
			raise_slot(t->w->kv, side_key(n->sync_id, c->maker),
				   MOVED, t->w->index);
	}
	/* A load does not learn what became of the rows that it is reading. */
	if (seen < (is_gone ? n->sent_index : n->gone_index) ||
	    (is_gone && t->is_unchecked) ||
	    (c->is_read && c->origin == ORIGIN_LOAD && n->is_silent))
		note_table(t, CROSSED);
}

bool cascade_may_have_deleted(const struct ledger_turn *t,
			      uint32_t connection_id, uint64_t index)
{
	const uint32_t sync_id = t->table->sync->id;
	const struct key side = side_key(sync_id, connection_id);

	return t->w->level >= LEVEL_JOURNAL &&
	       read_slot(t->w->kv, side_key(sync_id, 0), CROSSED) >= index &&
	       read_slot(t->w->kv, side, GONE) >
		       read_slot(t->w->kv, side, DONE_GONE);
}

void cascade_note_gap(const struct ledger_world *w, uint32_t connection_id)
{
	const struct catalog_table *t;

	if (w->level < LEVEL_JOURNAL)
		return;
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->is_two_way && t->is_current &&
		    (t->sources & catalog_bit(connection_id)))
			raise_slot(w->kv, side_key(t->sync->id, connection_id),
				   GAP_LEFT, w->index);
}

/* The source of a one-way sync has no apply task, but stores the progress of
 * its orphan check (docs/internals/design/orphans.md). */
static bool is_one_way_source(const struct ledger_world *w, uint32_t task_id)
{
	const Synod__Definition__Sync *sync =
		catalog_sync(w->catalog, task_sync(task_id));

	return w->level >= LEVEL_WAREHOUSE && sync && !sync->is_two_way &&
	       lookup_takes_part(sync, task_connection(task_id));
}

void cascade_forget(const struct ledger_world *w)
{
	struct key at = key_table(KEY_CASCADE_OF_TASK);
	struct bytes v;

	ledger_forget_tables(w, KEY_CASCADE_OF_TABLE);
	while (key_next(w->kv, &at, 5, &v) || key_next(w->kv, &at, 6, &v)) {
		uint32_t id = key_id(&at);
		if (task_connection(id)
			    ? !tasks_find(w->tasks, id) &&
				      !is_one_way_source(w, id)
			    : !catalog_sync(w->catalog, task_sync(id)))
			key_del(w->kv, at);
	}
}

bool ledger_review(const struct ledger_world *w,
		   const Synod__Command__Review *c)
{
	uint32_t id = task_connection(c->task_id);

	if (task_kind(c->task_id) != TASK_CAPTURE ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch) ||
	    !catalog_sync(w->catalog, c->sync_id) || c->crossed >= w->index ||
	    c->gone >= w->index || c->sent >= w->index)
		return false;
	raise_slot(w->kv, side_key(c->sync_id, 0), DONE_SENT, c->sent);
	raise_slot(w->kv, side_key(c->sync_id, id), DONE_CROSSED, c->crossed);
	raise_slot(w->kv, side_key(c->sync_id, id), DONE_GONE, c->gone);
	if (c->progress.len)
		key_put(w->kv, progress_key(c->sync_id, id),
			(struct bytes){c->progress.data, c->progress.len});
	return true;
}

/* -- readers --------------------------------------------------------------- */
struct cascade_risk cascade_risk_of(const struct kv *kv, uint32_t table_id)
{
	struct key key = table_key(table_id);

	return (struct cascade_risk){.crossed = read_slot(kv, key, CROSSED),
				     .gone = read_slot(kv, key, GONE),
				     .moved = read_slot(kv, key, MOVED),
				     .replayed = read_slot(kv, key, REPLAYED)};
}

struct ledger_review ledger_reviewed(const struct kv *kv, uint32_t sync_id,
				     uint32_t connection_id)
{
	struct key key = side_key(sync_id, connection_id);

	return (struct ledger_review){.crossed =
					      read_slot(kv, key, DONE_CROSSED),
				      .gone = read_slot(kv, key, DONE_GONE)};
}

struct bytes ledger_review_progress(const struct kv *kv, uint32_t sync_id,
				    uint32_t connection_id)
{
	struct bytes v;

	return key_get(kv, progress_key(sync_id, connection_id), &v)
		       ? v
		       : (struct bytes){0};
}

bool ledger_has_moved_silently(const struct kv *kv, uint32_t sync_id,
			       uint32_t connection_id)
{
	struct key key = side_key(sync_id, connection_id);

	return read_slot(kv, key, MOVED) > read_slot(kv, key, DONE_GONE);
}

bool ledger_do_gaps_overlap(const struct kv *kv, const struct catalog_table *t,
			    uint32_t connection_id, uint64_t takeover_index)
{
	const connection_set own = catalog_bit(connection_id);
	struct verification_table v;

	verification_table_read(kv, t->table->id, &v);
	const bool is_equal = !verification_n_differing(&v.result) &&
			      !(t->sources & ~v.result.sides);
	const uint64_t equal_index = is_equal ? v.result.begun_index : 0;
	connection_set with_gap = 0;

	for (connection_set rest = t->sources; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (read_slot(kv, side_key(t->sync->id, id), GAP_LEFT) >
		    equal_index)
			with_gap |= catalog_bit(id);
	}
	if (takeover_index > equal_index)
		return with_gap != 0;
	return (with_gap & own) && (with_gap & ~own);
}

bool ledger_review_is_due(const struct kv *kv,
			  const Synod__Definition__Sync *sync,
			  const struct ledger_review *last,
			  struct ledger_review *out)
{
	struct key all = side_key(sync->id, 0);
	struct ledger_review now = {.crossed = read_slot(kv, all, CROSSED),
				    .gone = read_slot(kv, all, GONE)};

	if (now.crossed <= last->crossed || now.gone <= last->gone)
		return false;
	/* A side's next change can still cross a delete that it has not echoed,
	 * so the review must not cover that delete. */
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		uint32_t id = sync->connection_ids[i];
		uint64_t seen = ledger_seen(kv, task_apply_id(sync->id, id));
		if (seen < now.gone &&
		    seen < read_slot(kv, side_key(sync->id, id), GONE))
			now.gone = seen;
	}
	*out = now;
	return true;
}

uint64_t ledger_unreviewed_delivery(const struct kv *kv,
				    const Synod__Definition__Sync *sync,
				    uint64_t index)
{
	const uint64_t last =
		read_slot(kv, side_key(sync->id, sync->mirrored_id), SENT);
	const uint64_t sent = last < index ? last : index;

	return sent > read_slot(kv, side_key(sync->id, 0), DONE_SENT) ? sent
								      : 0;
}

connection_set ledger_lagging(const struct kv *kv,
			      const Synod__Definition__Sync *sync,
			      uint64_t index)
{
	connection_set lagging = 0;

	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		uint32_t id = sync->connection_ids[i];
		uint64_t seen = ledger_seen(kv, task_apply_id(sync->id, id));
		if (seen < index &&
		    seen < read_slot(kv, side_key(sync->id, id), SENT))
			lagging |= catalog_bit(id);
	}
	return lagging;
}

uint64_t ledger_settled(const struct kv *kv,
			const Synod__Definition__Sync *sync,
			connection_set sides, uint64_t index)
{
	for (connection_set rest = sides & ledger_lagging(kv, sync, index);
	     rest; rest &= rest - 1) {
		const uint64_t seen = ledger_seen(
			kv, task_apply_id(sync->id, connection_first(rest)));

		if (seen < index)
			index = seen;
	}
	return index;
}

uint64_t ledger_last_delivery(const struct kv *kv,
			      const Synod__Definition__Sync *sync)
{
	uint64_t last = 0;

	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const uint64_t sent = read_slot(
			kv, side_key(sync->id, sync->connection_ids[i]), SENT);

		if (sent > last)
			last = sent;
	}
	return last;
}
