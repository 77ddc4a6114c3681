#include "cluster/core/ledger/resync/gap/difference.h"

#include <stdio.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/conflict/ranking.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/gap/uncaptured.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row/successor.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/codec.h"
#include "proto/level.h"

/* A decoded report. Its images are copies that difference_resolve() owns. */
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
static void journal_replaced(struct ledger_turn *t, const struct ledger_row *r,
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
static void journal_overtaken(struct ledger_turn *t, const struct ledger_row *r,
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
		 d->origin == ORIGIN_RESTORE
			 ? "%.63s changed the row while a restored side, "
			   "which had another version, was resynchronized"
			 : "%.63s changed the row while another side, "
			   "which may have deleted it, was resynchronized",
		 catalog_name(t->w->catalog, r->maker, "a connection"));
	journal_insert(t, &j);
	value_buf_free(&buf);
}

/* May what a side has read be a write that it never reported? A missing row may
 * have been deleted during the gap, also on a side that was not restored. That
 * needs a target whose updates prove that the row is not new. */
static bool may_be_own_write(const struct ledger_turn *t, uint32_t target_id,
			     const struct difference *d)
{
	return d->origin == ORIGIN_RESTORE ||
	       (t->w->level >= LEVEL_GUARDED_WRITES &&
		image_is_delete(d->came) &&
		catalog_tells_inserts(t->w->catalog, target_id));
}

static void revive_row(struct ledger_turn *t, struct ledger_row *r,
		       uint32_t target_id, const struct difference *d)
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
	struct ledger_row *r = verdict_load(t, image_decode(d->existing).key);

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
		} else if (may_be_own_write(t, target_id, d) && !r->is_insert &&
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
	const enum initial_winner winner = ranking_choose(t, r, &claim);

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
	struct ledger_row *r = verdict_load(t, image_decode(d.existing).key);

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
static bool is_explained(struct ledger_turn *t, const struct ledger_row *r,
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
	const struct ledger_row *r = verdict_load(t, image_decode(d->came).key);

	return r->is_known && !r->is_read &&
	       (vvec_get(&r->vector, target_id) || r->vector.n > 1);
}

/* Has the target's capture had a gap before the echo of the reported write? */
static bool is_written_in_gap(struct ledger_turn *t, uint32_t target_id,
			      const struct difference *d)
{
	return uncaptured_is_possible(t, target_id) &&
	       d->index > turn_seen(t, target_id);
}

/* A row that SET NULL changes is reported with its new values as a READ. The
 * gap can have been logged between the task's check and its report. */
static bool is_cleared_in_gap(struct ledger_turn *t, uint32_t target_id,
			      const struct difference *d)
{
	return t->w->level >= LEVEL_GUARDED_WRITES &&
	       image_op(d->came) == CHANGE_READ &&
	       !image_is_delete(d->existing) &&
	       is_written_in_gap(t, target_id, d);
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
	const bool is_possible =
		!is_offer && is_written_in_gap(t, target_id, d);
	const bool is_backfill = t->w->level >= LEVEL_COMPLETE_LOG &&
				 came.op == CHANGE_PATCH && came.is_early;

	if (!is_offer && !is_backfill)
		backfill_take_overwritten(t, target_id, d->existing, d->came);
	if (!is_possible && d->origin == ORIGIN_HEAL &&
	    !is_cleared_in_gap(t, target_id, d))
		return;
	if (is_backfill) {
		backfill_take_replaced(t, target_id, d->existing, d->came);
		return;
	}
	struct ledger_row *r = verdict_load(t, came.key);

	if (!is_possible && d->origin == ORIGIN_UNEXPECTED) {
		uncaptured_take_untraced(t, r, &found);
		return;
	}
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

/* An ABSENT that replaces an ABSENT stands for the rows of a table that the
 * apply task could not report. They are a loss only if the target had a gap.
 * Returns false for any other report. */
static bool decide_unreported(struct ledger_turn *t, uint32_t target_id,
			      const struct difference *d)
{
	const struct loss loss = {.table_id = t->table->table->id,
				  .connection_id = target_id,
				  .time_us = t->time_us};

	if (t->w->level < LEVEL_GUARDED_WRITES ||
	    image_op(d->came) != CHANGE_ABSENT || !image_is_delete(d->existing))
		return false;
	if (d->origin != ORIGIN_HEAL || is_written_in_gap(t, target_id, d))
		(void)loss_raise(
			t->w, &loss,
			"a delete or TRUNCATE was applied before a gap in capture was noticed, "
			"and the conflict journal may lack some of the rows that it removed or changed; "
			"keep your latest backup");
	return true;
}

/* Copies a change into buf in the form of a version's image. */
static struct bytes copy_image(struct value_buf *buf, struct bytes whole)
{
	const struct change c = image_decode(whole);

	buf->len = 0;
	return image_of(buf, &c);
}

void difference_resolve(struct ledger_turn *t,
			const Synod__Command__Difference *report)
{
	const uint32_t target_id = task_connection(report->task_id);
	const bool is_overwritten = report->is_overwritten;
	struct value_buf came = {0}, existing = {0};
	struct change c;

	t->time_us = report->time_us;
	struct difference d = {.index = report->index,
			       .read_index = report->read_index,
			       .origin = (enum policy_origin)report->origin};
	const struct bytes delivered = codec_bytes(report->change);

	/* The old values of a change say what the target should have had. */
	d.existing = copy_image(&existing, codec_bytes(report->existing));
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
	    !(t->m->has_erasures && erasure_follows(t->w->kv, &c, d.index))) {
		t->others = t->table->targets & ~catalog_bit(target_id);
		if (d.origin == ORIGIN_MISSING)
			d.origin = has_other_writer(t, target_id, &d)
					   ? ORIGIN_HEAL
					   : ORIGIN_RESTORE;
		if (!is_overwritten && d.origin == ORIGIN_LINK)
			decide_link(t, target_id, d);
		else if (!is_overwritten)
			decide_difference(t, target_id, &d);
		else if (image_op(d.existing) == CHANGE_PATCH)
			backfill_take_overwritten(t, target_id, d.existing,
						  d.came);
		else if (!decide_unreported(t, target_id, &d))
			decide_overwritten(t, target_id, &d);
	} else if (!is_overwritten) {
		successor_report(t->w, c.table_id, t->time_us);
	}
	value_buf_free(&came);
	value_buf_free(&existing);
}
