/* Resolves differences. A target reports one when a row of a load or a
 * resynchronization has other values there, or exists although it was absent at
 * the source.
 *
 * The target reports before it applies the entry, so the difference may be due
 * to an ordinary change that is still in its stream. The report therefore
 * waits, under "g", task, log index and ordinal, until the target echoes that
 * entry. All of its earlier changes have arrived by then.
 *
 * A report of a row that a change is about to overwrite (uncaptured.h) waits in
 * the same way, but is resolved just before that change's echo takes effect. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "cluster/core/hold.h"
#include "cluster/core/key.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/gap/uncaptured.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/successor.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/codec.h"
#include "proto/counter.h"
#include "proto/level.h"

static struct key waiting_key(uint32_t task_id, uint64_t index,
			      uint32_t ordinal)
{
	struct key key = key_of_u32(KEY_DIFFERENCE, task_id);

	key_u64(&key, index);
	key_u32(&key, ordinal);
	return key;
}

/* In the key of an overwritten row; no ordinal reaches it. */
#define OVERWRITTEN_BIT (UINT32_C(1) << 31)
/* The ordinals at which choose_key begins to search. */
#define SPARE_ORDINAL (OVERWRITTEN_BIT | UINT32_C(1) << 30)
#define SPARE_ORDINALS (UINT32_C(1) << 29)
/* Replaces the ordinal in the digest of a row with counters. */
#define COUNTER_SEED UINT32_MAX

static uint32_t ordinal_of(const Synod__Command__Difference *c)
{
	return c->ordinal | (c->is_overwritten ? OVERWRITTEN_BIT : 0);
}

/* A decoded report. Its images are copies that settle_difference() owns. */
struct difference {
	uint64_t index, read_index;
	struct bytes came, existing;
	enum policy_origin origin;
};

/* Guesses the origin of a delivered row whose record is gone: the first source
 * in the sync's order other than the target. */
static uint32_t guess_maker(const struct ledger_turn *t, uint32_t target_id)
{
	const Synod__Definition__Sync *sync = t->table->sync;
	uint32_t maker = 0;

	for (size_t i = sync->n_connection_ids; i-- > 0;) {
		uint32_t id = sync->connection_ids[i];
		if (id != target_id && (t->table->sources & catalog_bit(id)))
			maker = id;
	}
	return maker;
}

/* Journals the target's previous row, or its absence, which was overwritten
 * without any resolution recording it. */
static void journal_replaced(struct ledger_turn *t, const struct row *r,
			     uint32_t target_id, const struct difference *d)
{
	const struct change came = image_decode(d->came);
	const bool is_head = r->is_known && r->index == d->index;
	struct value_buf buf = {0};
	struct journal_record j = {.a_ordinal = is_head ? r->ordinal : 0};

	j.c = (struct ledger_conflict){
		.ordinal = t->ordinal,
		.is_a_winner = true,
		.key = came.key,
		.a = {.connection_id =
			      is_head ? r->maker : guess_maker(t, target_id),
		      .index = d->index,
		      .change = image_of(&buf, &came)},
		.b = {.connection_id = target_id,
		      .index = t->w->index,
		      .change = d->existing},
		.kind = CONFLICT_GAP,
		.rule = "replaced",
		.time_us = t->time_us};
	snprintf(
		j.c.reason, sizeof j.c.reason,
		image_is_delete(d->existing)
			? "the row was written to %.63s during a resynchronization; "
			  "it may have been deleted there"
			: "%.63s's row was overwritten during a resynchronization; "
			  "this entry keeps its previous values",
		catalog_name(t->w->catalog, target_id, "a connection"));
	if (!image_is_same(j.c.a.change, d->existing) &&
	    !rewound_is_alike(t, j.c.a.change, d->existing))
		journal_insert(t, &j);
	value_buf_free(&buf);
}

/* Journals a row that a foreign key deletes along with its parent. */
static void journal_cascaded(struct ledger_turn *t, uint32_t target_id,
			     const struct difference *d)
{
	const struct change gone = image_decode(d->came);
	struct value_buf buf = {0};
	struct journal_record j = {0};

	image_delete(&buf, gone.table_id, gone.key);
	j.c = (struct ledger_conflict){
		.ordinal = t->ordinal,
		.is_a_winner = true,
		.key = gone.key,
		.a = {.connection_id = guess_maker(t, target_id),
		      .index = d->index,
		      .change = value_buf_view(&buf)},
		.b = {.connection_id = target_id,
		      .index = t->w->index,
		      .change = d->existing},
		.kind = CONFLICT_GAP,
		.rule = "cascade",
		.time_us = t->time_us};
	snprintf(
		j.c.reason, sizeof j.c.reason,
		"a foreign key of %.63s deleted the row along with its parent during a resynchronization",
		catalog_name(t->w->catalog, target_id, "a connection"));
	journal_insert(t, &j);
	value_buf_free(&buf);
}

/* The target changed the row before it got what a rewound side had read, and
 * that change now replaces the rewound side's version. */
static void journal_overtaken(struct ledger_turn *t, const struct row *r,
			      uint32_t target_id, const struct difference *d)
{
	const struct change came = image_decode(d->came);
	const uint32_t rewound_id = guess_maker(t, target_id);
	struct value_buf buf = {0};
	struct journal_record j = {.a_ordinal = r->ordinal};

	j.c = (struct ledger_conflict){.ordinal = t->ordinal,
				       .is_a_winner = true,
				       .key = came.key,
				       .a = {.connection_id = r->maker,
					     .index = r->index,
					     .change = r->image},
				       .b = {.connection_id = rewound_id,
					     .index = d->index,
					     .change = image_of(&buf, &came)},
				       .kind = CONFLICT_GAP,
				       .rule = "replaced",
				       .time_us = t->time_us};
	snprintf(j.c.reason, sizeof j.c.reason,
		 "%.63s changed the row while a restored side, "
		 "which had another version, was resynchronized",
		 catalog_name(t->w->catalog, r->maker, "a connection"));
	journal_insert(t, &j);
	value_buf_free(&buf);
}

static void revive_row(struct ledger_turn *t, struct row *r, uint32_t target_id,
		       const struct difference *d)
{
	const uint32_t maker = guess_maker(t, target_id);

	row_crown(r, &(struct row_head){.index = d->index,
					.maker = maker,
					.is_read = true,
					.origin = d->origin,
					.image = d->came});
	row_note(r, ROW_ONLY_SENT, t->table->targets);
	row_note(r, ROW_ONLY_GOT, t->table->targets & ~catalog_bit(target_id));
	if (maker)
		vvec_raise(&r->vector, maker, d->index);
}

static void decide_difference(struct ledger_turn *t, uint32_t target_id,
			      const struct difference *d)
{
	connection_set bit = catalog_bit(target_id);
	struct ledger_claim claim = {.maker = target_id,
				     .ordinal = t->ordinal,
				     .is_read = true,
				     .image = d->existing};
	struct row *r = verdict_load(t, image_decode(d->existing).key);

	if (!r->is_known)
		revive_row(t, r, target_id, d);
	if (provenance_answer_late(t, r, &claim)) {
		turn_save(t, r);
		return;
	}
	if (!r->is_read) {
		if (d->origin == ORIGIN_LOAD &&
		    initial_merge_late(t, r, &claim, true))
			turn_save(t, r);
		/* A change has overtaken the row that was read. */
		if (d->origin == ORIGIN_LOAD || t->takeover ||
		    t->w->level < LEVEL_RECONCILE)
			return;
		if (!image_is_same(r->image, d->existing)) {
			if (vvec_get(&r->vector, target_id) < d->index)
				journal_replaced(t, r, target_id, d);
		} else if (d->origin == ORIGIN_RESTORE && !r->is_insert &&
			   r->maker == target_id) {
			journal_overtaken(t, r, target_id, d);
		}
		return;
	}
	if (r->maker == target_id || (r->judged & bit))
		return;
	/* Only a loaded row can have found an earlier offer there. A
	 * resynchronized row or an ABSENT precedes all offers. */
	if (provenance_answer(t, r, &claim) ||
	    rewound_answer(t, r, &claim,
			   d->origin == ORIGIN_LOAD &&
				   !image_is_delete(d->came))) {
		turn_save(t, r);
		return;
	}
	if (image_is_same(r->image, d->existing))
		return;
	if (rival_refute(t, r, &claim)) {
		turn_save(t, r);
		return;
	}
	const enum initial_winner winner = verdict_initial(t, r, &claim);

	if (winner == INITIAL_HEAD) {
		row_note(r, ROW_LACKS, bit);
		verdict_resend(t, r, bit);
	} else if (winner == INITIAL_CLAIM) {
		/* Send it to its origin too, where a delivery after the READ
		 * may have overwritten it or may still do so. */
		verdict_crown(t, r, &claim, t->table->targets);
	}
	if (t->table->is_two_way)
		turn_save(t, r);
}

static void decide_link(struct ledger_turn *t, uint32_t target_id,
			struct difference d)
{
	const connection_set bit = catalog_bit(target_id);
	struct row *r = verdict_load(t, image_decode(d.existing).key);

	d.origin = ORIGIN_LOAD;
	if (!r->is_known)
		revive_row(t, r, target_id, &d);
	/* The same link can be reported with several changes of its row. */
	if ((r->judged & bit) && row_last(r, target_id) == t->w->index)
		return;
	/* If an edit of the record has replaced the row, they swap roles. */
	const bool is_edited = r->maker == target_id && r->index > d.index;
	const struct ledger_claim other = {
		.maker = is_edited ? guess_maker(t, target_id) : target_id,
		.ordinal = t->ordinal,
		.is_read = true,
		.image = is_edited ? d.came : d.existing};

	if (image_is_row(r->image) && other.maker)
		initial_link(t, r, &other, is_edited ? d.existing : d.came);
	else
		journal_replaced(t, r, target_id, &d);
	turn_save(t, r);
}

/* The row was missing because of a change that was captured after the report.
 * That change is resolved like any other. A rewound target that applies the
 * entry again may have lost such a change. */
static bool is_explained(struct ledger_turn *t, const struct row *r,
			 uint32_t target_id, const struct difference *d)
{
	if (t->w->level >= LEVEL_JOURNAL && d->index <= turn_seen(t, target_id))
		return false;
	return t->w->level >= LEVEL_RECONCILE && image_is_delete(d->existing) &&
	       r->is_known && vvec_get(&r->vector, target_id) > d->index;
}

/* Whether a captured change of the target, or of a third side, may have removed
 * the row there. An apply task cannot decide this: its view of the state lags.
 */
static bool has_other_writer(struct ledger_turn *t, uint32_t target_id,
			     const struct difference *d)
{
	const struct row *r = verdict_load(t, image_decode(d->came).key);

	return r->is_known && !r->is_read &&
	       (vvec_get(&r->vector, target_id) || r->vector.n > 1);
}

/* The apply task reports an overwritten row whenever in doubt, because only the
 * capture knows whether writes were missed. ORIGIN_RESTORE means that the
 * target or the change's source lost its position. ORIGIN_EDIT means that the
 * target has also lost it since the report. */
static void decide_overwritten(struct ledger_turn *t, uint32_t target_id,
			       const struct difference *d)
{
	const struct change came = image_decode(d->came);
	struct uncaptured_row found = {.connection_id = target_id,
				       .image = d->existing,
				       .change = &came,
				       .read_index = d->read_index,
				       .index = d->index};
	const struct ledger_claim initial = {.maker = target_id,
					     .ordinal = t->ordinal,
					     .is_read = true,
					     .image = d->existing};
	const bool is_offer = came.op == CHANGE_READ;
	const bool is_possible = !is_offer &&
				 uncaptured_is_possible(t, target_id) &&
				 d->index > turn_seen(t, target_id);
	const bool is_backfill = t->w->level >= LEVEL_COMPLETE_LOG &&
				 came.op == CHANGE_PATCH && came.is_early;

	if (!is_offer && !is_backfill)
		backfill_take_overwritten(t, target_id, d->existing, d->came);
	if (!is_possible && d->origin == ORIGIN_HEAL)
		return;
	if (is_backfill) {
		backfill_take_replaced(t, target_id, d->existing, d->came);
		return;
	}
	struct row *r = verdict_load(t, came.key);
	const bool is_change = r->is_known && !r->is_read;
	const bool is_new_row = is_offer && r->is_known && r->is_insert &&
				image_is_delete(d->existing);
	const bool is_superseded =
		d->origin == ORIGIN_EDIT && r->index != d->index;

	if (!is_possible && !is_offer && is_explained(t, r, target_id, d))
		return;
	if (is_possible)
		found.image =
			backfill_hide_unfilled(t, r, target_id, found.image);
	if (came.op == CHANGE_ABSENT)
		journal_cascaded(t, target_id, d);
	else if (is_possible && is_change && !is_superseded)
		uncaptured_take(t, r, &found);
	else if (is_possible && uncaptured_take(t, r, &found))
		return;
	else if (d->origin != ORIGIN_LOAD && !is_new_row)
		journal_replaced(t, r, target_id, d);
	else if (d->origin == ORIGIN_LOAD && is_change && !is_offer &&
		 initial_merge_late(t, r, &initial, came.has_before))
		turn_save(t, r);
}

/* -- waiting --------------------------------------------------------------- */
/* Encodes a report: the time, the delivered row, the existing row, an optional
 * read index, and the origin. */
static void write_record(struct value_buf *buf,
			 const Synod__Command__Difference *c)
{
	buf->len = 0;
	value_buf_zigzag(buf, c->time_us);
	value_buf_bytes(buf, codec_bytes(c->change));
	value_buf_bytes(buf, codec_bytes(c->existing));
	if (c->read_index)
		value_buf_varint(buf, c->read_index);
	value_buf_varint(buf, (uint64_t)c->origin);
}

/* Decodes those fields. The rows are borrowed from the record. */
static void read_record(struct bytes record, Synod__Command__Difference *out)
{
	struct value_reader in = value_reader(record);

	out->time_us = value_read_zigzag(&in);
	out->change = codec_lend(value_read_bytes(&in));
	out->existing = codec_lend(value_read_bytes(&in));
	out->read_index = in.end - in.at > 1 ? value_read_varint(&in) : 0;
	out->origin =
		(Synod__Command__Difference__Origin)value_read_varint(&in);
	CHECK(!in.is_bad);
}

void difference_images(struct bytes record, image_visit visit, void *ctx)
{
	struct value_reader in = value_reader(record);

	value_read_zigzag(&in);
	visit(ctx, value_read_bytes(&in));
	visit(ctx, value_read_bytes(&in));
}

static void wait_for_echo(struct ledger *l, const struct ledger_world *w,
			  const struct key *key,
			  const Synod__Command__Difference *c)
{
	struct value_buf *buf = &l->memory->record;

	write_record(buf, c);
	key_put(w->kv, *key, value_buf_view(buf));
}

/* Copies a change into buf in the form of a version's image. */
static struct bytes copy_image(struct value_buf *buf, struct bytes whole)
{
	const struct change c = image_decode(whole);

	buf->len = 0;
	return image_of(buf, &c);
}

static void settle_difference(struct ledger_turn *t, uint32_t target_id,
			      struct bytes value, uint64_t index,
			      bool is_overwritten)
{
	struct value_buf came = {0}, existing = {0};
	Synod__Command__Difference report;
	struct change c;

	read_record(value, &report);
	t->time_us = report.time_us;
	struct difference d = {.index = index,
			       .read_index = report.read_index,
			       .origin = (enum policy_origin)report.origin};
	const struct bytes delivered = codec_bytes(report.change);

	/* The old values of a change say what the target should have had. */
	d.existing = copy_image(&existing, codec_bytes(report.existing));
	c = image_decode(d.existing);
	if (image_op(delivered) == CHANGE_TRUNCATE)
		image_delete(&came, c.table_id, c.key);
	else if (is_overwritten)
		value_buf_set(&came, delivered);
	d.came = is_overwritten ? value_buf_view(&came)
				: copy_image(&came, delivered);
	CHECK(!change_decode(d.came, &c));
	t->table = catalog_table(t->w->catalog, c.table_id);
	/* Ignore a replaced table, whose successor has been loaded since. */
	if (t->table && t->table->is_current &&
	    !(t->m->has_erasures && erasure_follows(t->w->kv, &c, index))) {
		t->others = t->table->targets & ~catalog_bit(target_id);
		if (d.origin == ORIGIN_MISSING)
			d.origin = has_other_writer(t, target_id, &d)
					   ? ORIGIN_HEAL
					   : ORIGIN_RESTORE;
		if (is_overwritten)
			decide_overwritten(t, target_id, &d);
		else if (d.origin == ORIGIN_LINK)
			decide_link(t, target_id, d);
		else
			decide_difference(t, target_id, &d);
	} else if (!is_overwritten) {
		successor_report(t->w, c.table_id, t->time_us);
	}
	value_buf_free(&came);
	value_buf_free(&existing);
}

/* Advances *at to the task's first waiting report up to log index `seen`. */
static bool next_waiting(const struct kv *kv, struct key *at, uint64_t seen,
			 struct bytes *value)
{
	struct bytes found;

	if (!kv->seek(kv->ctx, key_bytes(at), false, &found, value) ||
	    found.len != 17 || memcmp(found.data, at->data, 5) != 0 ||
	    get_u64_be(found.data + 5) > seen)
		return false;
	memcpy(at->data, found.data, found.len);
	at->len = found.len;
	return true;
}

static uint32_t table_of_record(struct bytes record)
{
	struct value_reader in = value_reader(record);

	value_read_zigzag(&in);
	return image_decode(value_read_bytes(&in)).table_id;
}

static void settle_waiting(struct ledger_turn *t, uint32_t task_id,
			   uint64_t seen, bool is_overwritten)
{
	const struct kv *kv = t->w->kv;
	int64_t time_us = t->time_us;
	struct bytes value;

	if (t->m->counts.n_waiting == 0)
		return;
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	while (next_waiting(kv, &at, seen, &value)) {
		const uint64_t index = get_u64_be(at.data + 5);

		if (is_overwritten &&
		    !(key_get_u32(key_bytes(&at), 13) & OVERWRITTEN_BIT)) {
			at = waiting_key(task_id, index, OVERWRITTEN_BIT);
			continue;
		}
		if (t->w->tasks->n_holds &&
		    index > holds_position(t->w->tasks, task_id,
					   table_of_record(value), seen)) {
			at = waiting_key(task_id, index,
					 key_get_u32(key_bytes(&at), 13) + 1);
			continue;
		}
		settle_difference(t, task_connection(task_id), value, index,
				  is_overwritten);
		key_del(kv, at);
		t->m->counts.n_waiting--;
	}
	t->time_us = time_us;
}

void difference_settle_overwritten(struct ledger_turn *t, uint32_t task_id,
				   uint64_t applied)
{
	if (t->w->level >= LEVEL_UNCAPTURED)
		settle_waiting(t, task_id, applied, true);
}

void difference_settle(struct ledger_turn *t, uint32_t task_id, uint64_t seen)
{
	settle_waiting(t, task_id, seen, false);
}

/* The origin is the last byte of a record. */
static void note_task_gap(struct ledger_turn *t, uint32_t task_id)
{
	struct value_buf *buf = &t->m->record;
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	struct bytes value;

	while (next_waiting(t->w->kv, &at, UINT64_MAX, &value)) {
		const uint32_t ordinal = key_get_u32(key_bytes(&at), 13);
		const uint8_t origin = value.data[value.len - 1];

		if ((ordinal & OVERWRITTEN_BIT) && origin != ORIGIN_LOAD &&
		    origin != ORIGIN_EDIT) {
			value_buf_set(buf, value);
			buf->data[buf->len - 1] = origin == ORIGIN_HEAL
							  ? ORIGIN_RESTORE
							  : ORIGIN_EDIT;
			key_put(t->w->kv, at, value_buf_view(buf));
		}
		at = waiting_key(task_id, get_u64_be(at.data + 5), ordinal + 1);
	}
}

void difference_note_gap(struct ledger_turn *t, uint32_t connection_id)
{
	const Synod__Definition__Definition *d =
		catalog_definition(t->w->catalog);

	for (size_t i = 0; t->w->level >= LEVEL_UNCAPTURED && i < d->n_syncs;
	     i++)
		note_task_gap(t, task_apply_id(d->syncs[i]->id, connection_id));
}

void difference_forget(struct ledger *l, const struct kv *kv, uint32_t task_id)
{
	struct key at = key_of_u32(KEY_DIFFERENCE, task_id);
	struct bytes value;

	while (next_waiting(kv, &at, UINT64_MAX, &value)) {
		key_del(kv, at);
		l->memory->counts.n_waiting--;
	}
}

/* -- the command ----------------------------------------------------------- */
/* Validates a change. `of` has one bit for each permitted operation. */
static bool is_row(struct bytes whole, unsigned of,
		   const struct catalog_table **table,
		   const struct ledger_world *w)
{
	struct change c;

	if (change_decode(whole, &c) || !(of >> c.op & 1) ||
	    (c.key.len == 0) != (c.op == CHANGE_TRUNCATE))
		return false;
	*table = catalog_table(w->catalog, c.table_id);
	return *table != NULL;
}

static bool are_of_one_row(struct bytes a, struct bytes b)
{
	struct change x, y;

	return !change_decode(a, &x) && !change_decode(b, &y) &&
	       x.table_id == y.table_id &&
	       (x.op == CHANGE_TRUNCATE || bytes_compare(x.key, y.key) == 0);
}

enum slot { SLOT_FREE, SLOT_SAME_ROW, SLOT_OTHER_ROW };

static enum slot find_slot(const struct kv *kv, struct key key,
			   struct bytes existing)
{
	struct bytes record;

	if (!key_get(kv, key, &record))
		return SLOT_FREE;
	struct value_reader in = value_reader(record);

	(void)value_read_zigzag(&in);
	(void)value_read_bytes(&in);
	return are_of_one_row(value_read_bytes(&in), existing) ? SLOT_SAME_ROW
							       : SLOT_OTHER_ROW;
}

/* Finds the spare key that has a report of the row, or else a free one. */
static enum slot find_spare_key(const struct kv *kv,
				const Synod__Command__Difference *c,
				uint32_t seed, struct key *out)
{
	const struct bytes existing = codec_bytes(c->existing);
	const struct change row = image_decode(existing);
	const uint64_t digest = digest64_seed(
		row.key.data, row.key.len, (uint64_t)row.table_id << 32 | seed);
	uint32_t ordinal = SPARE_ORDINAL + digest % SPARE_ORDINALS;
	enum slot slot;

	do {
		*out = waiting_key(c->task_id, c->index, ordinal++);
		slot = find_slot(kv, *out, existing);
	} while (slot == SLOT_OTHER_ROW);
	return slot;
}

/* A task numbers the overwritten rows of an entry within one transaction. The
 * rows of a held table come in another one, and get the same numbers. A report
 * must only replace one of its own row, so the later one gets a spare key.
 * So does every write to a row with counters, because difference_note_change()
 * must find its report without knowing the number. */
static struct key choose_key(const struct ledger_world *w,
			     const struct catalog_table *table,
			     const Synod__Command__Difference *c)
{
	const struct key key = waiting_key(c->task_id, c->index, ordinal_of(c));
	const struct change came = image_decode(codec_bytes(c->change));
	const bool is_write = came.op == CHANGE_PUT ||
			      (came.op == CHANGE_PATCH && !came.is_early);
	struct key spare;

	if (!c->is_overwritten || w->level < LEVEL_COMPLETE_LOG)
		return key;
	if (is_write && counter_is_in(table->table)) {
		(void)find_spare_key(w->kv, c, COUNTER_SEED, &spare);
		return spare;
	}
	if (find_spare_key(w->kv, c, c->ordinal, &spare) == SLOT_SAME_ROW ||
	    find_slot(w->kv, key, codec_bytes(c->existing)) == SLOT_OTHER_ROW)
		return spare;
	return key;
}

static bool take_difference(struct ledger *l, const struct ledger_world *w,
			    const Synod__Command__Difference *c)
{
	const unsigned row = 1U << CHANGE_READ | 1U << CHANGE_PUT;
	const unsigned read = row | 1U << CHANGE_ABSENT;
	const unsigned change = row | 1U << CHANGE_PATCH | 1U << CHANGE_DELETE |
				1U << CHANGE_TRUNCATE |
				(w->level >= LEVEL_RECONCILE ? read : 0);
	struct bytes came = codec_bytes(c->change);
	struct bytes existing = codec_bytes(c->existing);
	const struct catalog_table *table;
	uint32_t target_id = task_connection(c->task_id);
	struct bytes old;

	if (task_kind(c->task_id) != TASK_APPLY ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch) ||
	    !is_row(existing, c->is_overwritten ? read : row, &table, w) ||
	    !is_row(came, c->is_overwritten ? change : read, &table, w) ||
	    ((unsigned)c->origin > ORIGIN_RESTORE &&
	     (unsigned)c->origin !=
		     (c->is_overwritten ? ORIGIN_MISSING : ORIGIN_LINK)) ||
	    !are_of_one_row(came, existing) || c->index > w->index ||
	    !ledger_cargo_is_there(w->kv, existing) ||
	    table->sync->id != task_sync(c->task_id) ||
	    !(table->targets & catalog_bit(target_id)))
		return false;
	const struct key key = choose_key(w, table, c);
	/* A row that is read again before it is overwritten may have changed.
	 */
	const bool is_again = key_get(w->kv, key, &old);

	if (c->is_overwritten ? !(table->sources & catalog_bit(target_id))
			      : is_again)
		return false;
	const bool is_seen =
		holds_position(w->tasks, c->task_id, table->table->id,
			       memory_seen(l->memory, c->task_id)) >= c->index;
	/* A rewound target gets entries again whose echoes are long past. */
	const bool is_replayed =
		is_seen && c->is_overwritten &&
		c->origin == SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE &&
		ledger_cargo_is_there(w->kv, came);

	/* Resolve at once if no echo will come, as from a pure target. */
	if (!(table->sources & catalog_bit(target_id)) || is_replayed) {
		struct ledger_turn t = {.l = l, .m = l->memory, .w = w};
		write_record(&l->memory->merged, c);
		settle_difference(&t, target_id,
				  value_buf_view(&l->memory->merged), c->index,
				  c->is_overwritten);
		return true;
	}
	if (is_seen)
		return false; /* a duplicate of a resolved report */
	wait_for_echo(l, w, &key, c);
	l->memory->counts.n_waiting += !is_again;
	return true;
}

bool ledger_difference(struct ledger *l, const struct ledger_world *w,
		       const Synod__Command__Difference *c)
{
	turn_begin(l, w);
	bool is_taken = take_difference(l, w, c);
	turn_end(l, w);
	return is_taken;
}

/* -- changes that are captured after a report ------------------------------ */
static void update_read_index(struct ledger_turn *t, const struct row *r,
			      const struct ledger_claim *c, uint64_t index)
{
	Synod__Command__Difference report = {
		.task_id = task_apply_id(t->table->sync->id, c->maker),
		.index = index,
		.existing = codec_lend(c->image)};
	struct value_buf buf = {0};
	struct bytes record;
	struct key key;

	if (find_spare_key(t->w->kv, &report, COUNTER_SEED, &key) == SLOT_FREE)
		return;
	CHECK(key_get(t->w->kv, key, &record));
	read_record(record, &report);
	/* An earlier change may already have followed the read. */
	if (!report.read_index ||
	    vvec_get(&r->vector, c->maker) > report.read_index)
		return;
	const bool is_before_read = uncaptured_precedes_read(
		t, r, c, copy_image(&buf, codec_bytes(report.existing)));

	report.read_index = is_before_read ? t->w->index : 0;
	write_record(&buf, &report);
	key_put(t->w->kv, key, value_buf_view(&buf));
	value_buf_free(&buf);
}

void difference_note_change(struct ledger_turn *t, const struct row *r,
			    const struct ledger_claim *c)
{
	if (t->m->counts.n_waiting == 0 || t->w->level < LEVEL_COMPLETE_LOG ||
	    c->is_read || !counter_is_in(t->table->table))
		return;
	const struct row_side *s = uncaptured_deliveries(r, c->maker);
	/* Bound the cost of an ordinary change to a busy row. */
	const uint32_t limit = c->is_reported ? LIMIT_ROW_DELIVERIES : ROW_OLDS;

	for (uint32_t i = 0; s && i < s->n && i < limit; i++)
		update_read_index(t, r, c, s->list[i].index);
}
