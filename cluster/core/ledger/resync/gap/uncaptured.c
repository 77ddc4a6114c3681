#include "cluster/core/ledger/resync/gap/uncaptured.h"

#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/resync/drift/replica.h"
#include "cluster/core/ledger/resync/gap/inventory.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/takeover/takeover.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/counter.h"
#include "proto/level.h"

/* The time of an uncaptured write is unknown. It counts as the earlier one. */
enum { UNCAPTURED_STAMP_US = 0 };

/* A side that returns to a sync, or to a restored cluster, has outdated rows
 * that nobody wrote there. Those comparisons have rules of their own. */
static bool is_outdated(const struct ledger_turn *t, uint32_t id)
{
	const uint32_t table_id = t->table->table->id;
	const struct resync_replica copy = {.table_id = table_id,
					    .connection_id = id};
	struct takeover_table inherited;

	return (t->takeover &&
		takeover_table(t->w->kv, table_id, &inherited)) ||
	       ledger_put_back_of(t->w->kv, table_id).owing ||
	       resync_replica_requested(t->w->kv, copy);
}

static bool is_listed(const struct ledger_turn *t)
{
	for (size_t i = 0; i < t->n_resyncing; i++)
		if (t->resyncing_ids[i] == t->table->table->id)
			return true;
	return false;
}

bool uncaptured_is_possible(const struct ledger_turn *t, uint32_t source_id)
{
	return t->w->level >= LEVEL_UNCAPTURED && t->table->is_two_way &&
	       is_listed(t) && !is_outdated(t, source_id);
}

/* -- the version that each side has ---------------------------------------- */
connection_set uncaptured_tracked(const struct ledger_turn *t)
{
	if (t->w->level >= LEVEL_COMPLETE_LOG)
		return t->table->sources;
	return t->w->level >= LEVEL_UNCAPTURED ? t->table->log_overwrites : 0;
}

static struct bytes no_row(struct ledger_turn *t, const struct change *c)
{
	struct value_buf buf = {0};

	image_delete(&buf, c->table_id, c->key);
	return value_buf_end(&buf, &t->m->arena);
}

/* Returns the row that all sides had before this change, or empty if unknown.
 * The row must not be in flight. */
static struct bytes row_before(struct ledger_turn *t,
			       const struct ledger_claim *c, struct bytes base)
{
	/* Its old values may be uncaptured writes, which no other side has. */
	if (!c->told || c->is_read || image_is_delete(c->image) || is_listed(t))
		return (struct bytes){0};
	if (c->told->has_before)
		return rewound_base(t, c);
	return arbitration_is_insert(t, c) ? no_row(t, c->told) : base;
}

void uncaptured_track(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c, struct bytes base)
{
	const bool is_paused = t->table->targets == 0;
	connection_set sides = uncaptured_tracked(t);

	/* After a pause, the winner is sent without its old values. */
	if (is_paused && t->w->level >= LEVEL_UNCAPTURED)
		sides = t->table->sources;
	if (r->is_known || !(sides & ~maker_bit(c->maker)))
		return;
	const struct bytes before = row_before(t, c, base);
	if (before.len)
		row_remember(r, &(struct row_old){ROW_OWN,
						  sides & ~maker_bit(c->maker),
						  before});
}

const struct row_side *uncaptured_deliveries(const struct ledger_row *r,
					     uint32_t id)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].connection_id == id)
			return &r->sides[i];
	return NULL;
}

struct bytes uncaptured_recorded(const struct ledger_turn *t,
				 const struct ledger_row *r, uint32_t id)
{
	const connection_set bit = catalog_bit(id);
	const struct row_side *s = uncaptured_deliveries(r, id);

	/*
	 * An untracked side may have skipped the winner, and the report of that
	 * may have been lost with its position.
	 */
	if (r->has & bit)
		return uncaptured_tracked(t) & bit ? r->image
						   : (struct bytes){0};
	if (s && s->gap_from)
		return (struct bytes){0};
	for (size_t i = 0; i < r->n_olds; i++) {
		const struct row_old *old = &r->olds[i];
		const bool is_exact = old->index == ROW_OWN ||
				      (old->index < ROW_BASE &&
				       (uncaptured_tracked(t) & bit));
		if ((old->mask & bit) && is_exact)
			return old->image;
	}
	return (struct bytes){0};
}

static bool has_later_change(const struct ledger_row *r,
			     const struct uncaptured_row *found)
{
	return found->change &&
	       vvec_get(&r->vector, found->connection_id) > found->index;
}

/* The apply task may have read the row before a later change of its side. */
static bool is_superseded(const struct ledger_row *r,
			  const struct uncaptured_row *found)
{
	return has_later_change(r, found) &&
	       vvec_get(&r->vector, found->connection_id) > found->read_index;
}

/* The row that a change was made from, as far as the change says. */
static struct bytes row_told_by(struct ledger_turn *t,
				const struct ledger_row *r,
				const struct change *c)
{
	const struct ledger_claim claim = {
		.maker = r->maker, .image = c->whole, .told = c};

	return arbitration_is_insert(t, &claim) ? no_row(t, c)
						: rewound_base(t, &claim);
}

static struct bytes expected_row(struct ledger_turn *t,
				 const struct ledger_row *r,
				 const struct uncaptured_row *found)
{
	const struct row_side *s =
		uncaptured_deliveries(r, found->connection_id);
	struct bytes row = {0};

	if (is_superseded(r, found))
		return row;
	/*
	 * The recorded version is unreliable if earlier deliveries were written
	 * but their echo was lost.
	 */
	if (!found->change || !s || s->list[0].index >= found->index)
		row = uncaptured_recorded(t, r, found->connection_id);
	if (!row.len && found->change && !has_later_change(r, found))
		row = row_told_by(t, r, found->change);
	return row.len && image_is_whole(row) ? row : (struct bytes){0};
}

/* -- comparing ------------------------------------------------------------- */
static bool are_equal(struct ledger_turn *t, struct bytes a, struct bytes b)
{
	if (image_is_delete(a) || image_is_delete(b))
		return image_is_delete(a) == image_is_delete(b);
	return rewound_is_alike(t, a, b);
}

static bool is_known_version(struct ledger_turn *t, const struct ledger_row *r,
			     struct bytes image)
{
	for (size_t i = 0; i < r->n_olds; i++)
		if (are_equal(t, r->olds[i].image, image))
			return true;
	return are_equal(t, r->image, image);
}

/* A side that holds only some rows rightly lacks the others. */
static bool is_held_elsewhere(struct ledger_turn *t, uint32_t id,
			      struct bytes row)
{
	if (!(t->table->parts & catalog_bit(id)) || image_is_delete(row))
		return false;
	const struct change c = image_decode(row);

	return !(part_homes(t, &c).in & catalog_bit(id));
}

static struct value *values_in(struct ledger_turn *t, const struct change *c)
{
	struct value *values =
		arena_alloc(&t->m->arena, (c->n_values + 1) * sizeof *values);

	CHECK(!change_values(c, values));
	return values;
}

static bool do_counters_differ(struct ledger_turn *t, struct bytes a,
			       struct bytes b)
{
	const Synod__Definition__Table *table = t->table->table;
	const struct change x = image_decode(a), y = image_decode(b);
	const struct value *left = values_in(t, &x), *right = values_in(t, &y);

	for (uint32_t i = 0;
	     i < x.n_values && i < y.n_values && i < table->n_fields; i++)
		if (counter_is(table->fields[i]) &&
		    !table->fields[i]->is_lossy && value_is_told(&left[i]) &&
		    value_is_told(&right[i]) &&
		    !value_equal(&left[i], &right[i]))
			return true;
	return false;
}

bool uncaptured_precedes_read(struct ledger_turn *t, const struct ledger_row *r,
			      const struct ledger_claim *c, struct bytes read)
{
	/* Reports are resolved in the order of their reads. */
	if (c->is_reported)
		return true;
	/* An uncaptured write could lie between the read and the change. */
	if (c->is_uncaptured || is_listed(t) || t->is_source_rewound ||
	    backfill_is_running(t->w->kv, t->table->table->id))
		return false;
	if (!c->told || c->told->is_insert || image_is_delete(c->image) ||
	    !image_is_row(read))
		return false;
	const struct bytes base = c->told->has_before
					  ? rewound_base(t, c)
					  : uncaptured_recorded(t, r, c->maker);

	return base.len && image_is_row(base) && !are_equal(t, base, read) &&
	       do_counters_differ(t, base, read);
}

/* The row with the reported values. A PATCH has only counters. Any other report
 * may lack columns during a backfill, which a deleted winner cannot supply. */
static struct bytes complete_row(struct ledger_turn *t,
				 const struct ledger_row *r, struct bytes row,
				 struct bytes report)
{
	const bool may_restore = t->w->level >= LEVEL_COMPLETE_LOG &&
				 image_is_delete(r->image) &&
				 image_is_row(row) && image_is_row(report);
	struct value_buf buf = {0};

	if (image_op(report) != CHANGE_PATCH && !may_restore)
		return report;
	const struct bytes whole = may_restore
					   ? image_complete(&buf, row, report)
					   : image_overlay(&buf, row, report);
	const struct bytes kept = {
		arena_copy(&t->m->arena, whole.data, whole.len), whole.len};

	value_buf_free(&buf);
	return kept;
}

/* The change that leads from one row to the other. A value that a side may have
 * rounded does not count as changed. */
static struct change change_between(struct ledger_turn *t, struct bytes from,
				    struct bytes to)
{
	const Synod__Definition__Table *table = t->table->table;
	const struct change now = image_decode(to), was = image_decode(from);

	if (image_is_delete(to))
		return now;
	struct change_row row = {.op = CHANGE_PUT,
				 .table_id = now.table_id,
				 .key = now.key,
				 .values = values_in(t, &now),
				 .n_values = now.n_values,
				 .is_insert = image_is_delete(from)};
	if (!row.is_insert) {
		const struct value *old = values_in(t, &was);
		struct value *before = values_in(t, &now);

		for (uint32_t i = 0; i < now.n_values && i < was.n_values; i++)
			if (i < table->n_fields &&
			    !table->fields[i]->is_lossy &&
			    !table->fields[i]->is_retired)
				before[i] = old[i];
		row.before = before;
	}
	return image_decode(image_encode(&row, &t->m->arena));
}

/* -- resolving ------------------------------------------------------------- */
static void record_overwritten(struct ledger_turn *t,
			       const struct ledger_row *r,
			       const struct ledger_claim *c)
{
	const struct policy_verdict verdict = {
		.is_a_winner = true,
		.rule = "captured",
		.reason =
			"a change overwrote a row that may have had uncaptured writes; "
			"the change was kept"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(t, r, c,
		    &(struct journal_verdict){.kind = CONFLICT_GAP,
					      .verdict = &verdict,
					      .vector = &vector});
}

void uncaptured_journal(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c, bool is_head_winner)
{
	struct policy_verdict verdict = {.is_a_winner = is_head_winner,
					 .rule = "replaced"};
	struct vvec vector = {.n = 0};

	if (t->w->level < LEVEL_UNCAPTURED ||
	    (c->is_read && c->origin == ORIGIN_LOAD) ||
	    (is_head_winner && is_known_version(t, r, c->image)))
		return;
	snprintf(verdict.reason, sizeof verdict.reason,
		 "%.63s did not have the expected row; "
		 "a cascade, a restore or an uncaptured write changed it",
		 catalog_name(t->w->catalog, c->maker, "a connection"));
	vvec_raise(&vector, c->maker, t->w->index);
	journal_add(t, r, c,
		    &(struct journal_verdict){.kind = CONFLICT_GAP,
					      .verdict = &verdict,
					      .vector = &vector});
}

/*
 * Resends the winner. The apply task may have skipped the row, and the report
 * of that may be lost in the same gap that hid the write. The side would then
 * keep the losing version.
 */
static void send_winner(struct ledger_turn *t, struct ledger_row *r,
			const struct uncaptured_row *found)
{
	const connection_set bit = catalog_bit(found->connection_id);

	if (found->change && !(r->has & bit) && !paused_is_on(t) &&
	    row_last(r, found->connection_id) != t->w->index)
		verdict_resend(t, r, bit & t->table->targets);
	turn_save(t, r);
}

/*
 * The side changed the row after the change that it is about to get, and lacks
 * the row now. A delete among the versions in flight does not explain that,
 * unless it is the side's own.
 */
static bool may_be_deleted_since(const struct ledger_turn *t,
				 const struct ledger_row *r,
				 const struct uncaptured_row *found)
{
	if (t->w->level < LEVEL_RECONCILE || !has_later_change(r, found) ||
	    !image_is_delete(found->image) || image_is_delete(r->image))
		return false;
	const struct bytes own =
		uncaptured_recorded(t, r, found->connection_id);

	return !own.len || !image_is_delete(own);
}

/*
 * Journals the overwritten row and keeps the winner. The row is remembered, so
 * that a second report of it is not journaled again.
 */
static void keep_in_journal(struct ledger_turn *t, struct ledger_row *r,
			    const struct ledger_claim *c,
			    const struct uncaptured_row *found)
{
	const bool has_counters = counter_is_in(t->table->table) &&
				  image_is_row(r->image) &&
				  image_is_row(c->image);
	/* Increments can make a counter equal to any version in flight. */
	const bool is_ambiguous = (found->is_logged && has_counters) ||
				  may_be_deleted_since(t, r, found);

	if (t->is_leaving_gap && has_counters)
		omitted_raise_loss(t, t->table->table->id, c->maker);
	if (r->is_read || (!is_ambiguous && is_known_version(t, r, c->image)))
		return;
	record_overwritten(t, r, c);
	if (has_later_change(r, found))
		return;
	row_remember_exactly(
		r, &(struct row_old){ROW_OWN, catalog_bit(c->maker), c->image});
	send_winner(t, r, found);
}

bool uncaptured_take(struct ledger_turn *t, struct ledger_row *r,
		     const struct uncaptured_row *found)
{
	const uint32_t id = found->connection_id;
	struct ledger_claim claim = {.maker = id,
				     .ordinal = t->ordinal,
				     .stamp_us = UNCAPTURED_STAMP_US,
				     .is_uncaptured = true,
				     .is_reported = found->change != NULL,
				     .image = found->image};

	if (!r->is_known || row_is_edit(r) || is_outdated(t, id))
		return false;
	const struct bytes expected = expected_row(t, r, found);
	if (image_is_delete(found->image) &&
	    is_held_elsewhere(t, id, expected.len ? expected : r->image))
		return false;
	/* Two equal new rows are one row. */
	if (image_op(found->image) == CHANGE_PATCH && expected.len &&
	    image_is_delete(expected))
		return false;
	claim.image = complete_row(t, r, expected.len ? expected : r->image,
				   found->image);
	if (expected.len && are_equal(t, expected, claim.image))
		return false;
	/* What looks like an insert of SQLite may have replaced the row. */
	if (!expected.len ||
	    (image_is_delete(expected) &&
	     !catalog_tells_inserts(t->w->catalog, r->maker))) {
		keep_in_journal(t, r, &claim, found);
		return false;
	}
	const struct change told = change_between(t, expected, claim.image);

	/* Remember the winner, so that a later report that the result overwrote
	 * it is not taken for an uncaptured write. */
	if (!uncaptured_tracked(t))
		row_remember(r, &(struct row_old){r->index, 0, r->image});
	claim.told = &told;
	if (t->table->parts)
		rival_claim(t, r, &claim);
	else
		batch_claim(t, r, &claim);
	send_winner(t, r, found);
	return true;
}

void uncaptured_take_untraced(struct ledger_turn *t, const struct ledger_row *r,
			      const struct uncaptured_row *found)
{
	const uint32_t id = found->connection_id;
	const struct ledger_claim claim = {.maker = id,
					   .ordinal = t->ordinal,
					   .stamp_us = UNCAPTURED_STAMP_US,
					   .is_uncaptured = true,
					   .is_reported = true,
					   .image = found->image};

	/* A load, a backfill or a captured change of the side may explain the
	 * row. So may changes of two other sides, of which a lagging side is
	 * not sent all. If the row is missing, the write replaces no data. */
	if (!r->is_known || r->is_read || row_is_edit(r) || r->vector.n > 1 ||
	    vvec_get(&r->vector, id) || !image_is_row(found->image) ||
	    is_outdated(t, id) ||
	    backfill_is_running(t->w->kv, t->table->table->id))
		return;
	const struct bytes expected = expected_row(t, r, found);

	if (!expected.len || are_equal(t, expected, found->image))
		return;
	/* An increment can make a counter equal to a version in flight. */
	if (!is_known_version(t, r, found->image) ||
	    (image_is_row(expected) &&
	     do_counters_differ(t, expected, found->image)))
		record_overwritten(t, r, &claim);
}

bool uncaptured_widen(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c, struct change *out)
{
	if (!r->is_known ||
	    !(uncaptured_tracked(t) & ~r->has & catalog_bit(c->maker)) ||
	    !c->told->has_before || !image_is_row(c->image))
		return false;
	struct bytes expected = uncaptured_recorded(t, r, c->maker);
	const struct bytes base = rewound_base(t, c);

	if (!expected.len || !image_is_row(expected))
		return false;
	expected = backfill_keep_restated(t, r, c->maker, base, expected);
	if (is_known_version(t, r, base) &&
	    !do_counters_differ(t, expected, base))
		return false;
	*out = change_between(t, expected, c->image);
	return true;
}

void uncaptured_resolve(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	/* The pending delivery is a READ, which overwrites nothing. */
	row_note(r, ROW_OWED, t->table->sources & ~r->has);
	row_confirm(r);
	r->stamp_us = UNCAPTURED_STAMP_US;
	arbitration_head(t, r, c);
}
