#include "cluster/core/ledger/conflict/ranking.h"

#include "cluster/core/ledger/conflict/detect.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

static bool is_head(const struct ledger_turn *t, const struct ledger_row *r,
		    const struct ledger_claim *read)
{
	return absent_is_same(t, r->image, read->image) ||
	       (t->w->level >= LEVEL_GROWN &&
		image_is_grown(r->image, read->image)) ||
	       (t->w->level >= LEVEL_SHED &&
		image_is_shed(t->table->table, r->image, read->image));
}

static bool is_head_short(const struct ledger_turn *t,
			  const struct ledger_row *r,
			  const struct ledger_claim *read)
{
	struct change head, there;

	return t->w->level >= LEVEL_FILLED && r->is_known && !r->is_read &&
	       !image_is_delete(r->image) && !image_is_delete(read->image) &&
	       !change_decode(r->image, &head) &&
	       !change_decode(read->image, &there) &&
	       head.n_values < there.n_values;
}

/* Returns true if the winner, itself a READ, has already beaten the row of the
 * candidate's origin. It is then pending there as an ordinary change, so that
 * side will report no difference for it. */
static bool has_lost_to_head(const struct ledger_turn *t,
			     const struct ledger_row *r,
			     const struct ledger_claim *c)
{
	return t->w->level >= LEVEL_REREAD &&
	       (r->judged & ~r->has & maker_bit(c->maker)) &&
	       row_last(r, c->maker) && !row_is_only_read(r, c->maker);
}

/* Drops a READ in favor of the winning version. If the side read a different
 * row, it is sent the winner again: a pending delivery may already have been
 * applied and overwritten, and its echo lost with the replication position. */
static void drop_read(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	connection_set mask = verdict_who_lacks_head(t, r, c);

	if ((!r->is_read || has_lost_to_head(t, r, c)) &&
	    verdict_is_target(t, c->maker) && !is_head(t, r, c))
		mask |= maker_bit(c->maker);
	/* The table may have gained columns whose values no change has carried.
	 * Complete the winner before any side receives it. */
	if (verdict_may_be_absent(t, r->image)) {
		if (c->origin != ORIGIN_RESTORE)
			mask |= verdict_fill_head(t, r, c);
	} else if (mask && is_head_short(t, r, c) &&
		   verdict_complete_head(t, r, c)) {
		mask = t->table->targets;
		row_note(r, ROW_ONLY_SENT, mask);
	}
	t->l->figures.n_reads_dropped++;
	if (mask)
		verdict_resend(t, r, mask);
	else
		verdict_withhold(t, c);
}

/* Returns true if one loaded row (the winner if is_head, otherwise the
 * candidate) has values in newly added columns where the other has none. */
static bool is_fuller(const struct ledger_turn *t, const struct ledger_row *r,
		      const struct ledger_claim *c, bool is_head)
{
	return t->w->level >= LEVEL_FILLED && r->origin == ORIGIN_LOAD &&
	       c->origin == ORIGIN_LOAD &&
	       (is_head ? image_is_filled(c->image, r->image)
			: image_is_filled(r->image, c->image));
}

/* Returns true if both sides generated this key for new rows while the table
 * was not being replicated. */
static bool is_one_number(const struct ledger_turn *t,
			  const struct ledger_row *r,
			  const struct ledger_claim *c)
{
	struct change there;

	return !image_is_delete(r->image) && !image_is_delete(c->image) &&
	       !change_decode(c->image, &there) &&
	       ledger_inventory_is_new_number(t->w->kv, t->table->table,
					      there.key);
}

/* Returns true if a side reports as absent a row that its filter excludes. */
static bool is_rightly_lacking(struct ledger_turn *t,
			       const struct ledger_row *r,
			       const struct ledger_claim *c)
{
	if (!(t->table->parts & maker_bit(c->maker)) ||
	    !image_is_delete(c->image) || image_is_delete(r->image))
		return false;
	const struct change head = image_decode(r->image);
	const struct comparison_homes homes = part_homes(t, &head);

	return !((homes.in | homes.unknown) & maker_bit(c->maker));
}

enum initial_winner ranking_choose(struct ledger_turn *t, struct ledger_row *r,
				   const struct ledger_claim *c)
{
	struct policy_read head = {r->maker, r->origin,
				   image_is_delete(r->image),
				   is_fuller(t, r, c, true)};
	struct policy_read read = {c->maker, c->origin,
				   image_is_delete(c->image),
				   is_fuller(t, r, c, false)};
	struct policy_verdict v;
	struct vvec vector = {.n = 0};

	policy_initial(t->w->catalog, t->table->sync, &head, &read, &v);
	if (r->origin == ORIGIN_HEAL && is_one_number(t, r, c))
		policy_queue(&v, policy_one_number);
	if (v.is_a_winner && is_rightly_lacking(t, r, c))
		v.is_silent = true;
	row_note(r, ROW_JUDGED, maker_bit(c->maker) | maker_bit(r->maker));
	if (initial_merge(t, r, c, &v))
		return INITIAL_MERGED;
	r->n_open += v.is_open;
	vvec_raise(&vector, c->maker, t->w->index);
	if (!v.is_silent)
		journal_add(t, r, c,
			    &(struct journal_verdict){.verdict = &v,
						      .vector = &vector});
	if (v.is_a_winner && (uncaptured_tracked(t) & maker_bit(c->maker)))
		row_remember_exactly(r, &(struct row_old){ROW_OWN,
							  maker_bit(c->maker),
							  c->image});
	return v.is_a_winner ? INITIAL_HEAD : INITIAL_CLAIM;
}

/* Returns true if a side that has the winner reads a different row. The row was
 * then overwritten without being captured, either before capture began or while
 * the replication position was lost. */
static bool is_unwatched_change(const struct ledger_turn *t,
				const struct ledger_row *r,
				const struct ledger_claim *c)
{
	return (r->has & maker_bit(c->maker)) && image_is_whole(r->image) &&
	       !is_head(t, r, c) && !clash_spares(t, r, c);
}

/* A standby that never had the head may have deleted the row. No other side has
 * that version either, so none can report it when the delete replaces it. */
static bool is_only_in_log(const struct ledger_row *r,
			   const struct ledger_claim *c)
{
	return c->origin == ORIGIN_HEAL && image_is_delete(c->image) &&
	       !r->is_read && r->has == maker_bit(c->maker);
}

static void rank_reads(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c)
{
	const enum initial_winner winner = ranking_choose(t, r, c);
	struct ledger_claim put = *c;

	if (winner == INITIAL_CLAIM) {
		put.is_own = false; /* as a PUT: it writes over the loser */
		verdict_crown(t, r, &put, verdict_audience(t, r, c));
	} else if (winner == INITIAL_HEAD) {
		/* The pending READ overwrites nothing, so resend it as a
		 * change. */
		row_note(r, ROW_LACKS, maker_bit(c->maker));
		t->l->figures.n_reads_dropped++;
		if (verdict_is_target(t, c->maker))
			verdict_resend(t, r, maker_bit(c->maker));
		else
			verdict_withhold(t, c);
	}
}

void ranking_take_read(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c)
{
	connection_set bit = maker_bit(c->maker);
	struct ledger_claim winner = *c;
	const bool had_head = r->has & bit;

	if (c->origin == ORIGIN_RESTORE)
		row_note(r, ROW_LACKS, bit); /* it was restored */
	if (is_unwatched_change(t, r, c)) {
		/* Its maker has seen the head, unless a cascade took that. */
		if (r->maker != c->maker || t->l->figures.n_parked_keys ||
		    is_only_in_log(r, c))
			uncaptured_journal(t, r, c, false);
		winner.is_read = winner.is_own = false;
		verdict_crown(t, r, &winner, verdict_audience(t, r, c));
	} else if (!r->is_read) {
		/* A new row that has not arrived there was not deleted. */
		if (c->origin == ORIGIN_RESTORE &&
		    !(image_is_delete(c->image) && r->is_insert &&
		      (!had_head || r->maker == c->maker)))
			uncaptured_journal(t, r, c, true);
		if (!initial_merge_late(t, r, c, false))
			drop_read(t, r, c);
	} else if (r->maker == c->maker || ((r->has | r->judged) & bit)) {
		/* A restored side has read or offered the row before, and an
		 * uncaptured write followed. It is sent the first version. */
		if (r->maker == c->maker && c->origin == ORIGIN_RESTORE &&
		    (r->origin == ORIGIN_RESTORE ||
		     (row_is_edit(r) && !image_is_delete(c->image))))
			uncaptured_journal(t, r, c, true);
		drop_read(t, r, c);
	} else if (is_head(t, r, c)) {
		row_note(r, ROW_JUDGED, bit);
		row_note(r, ROW_GOT, bit);
		drop_read(t, r, c);
	} else {
		rank_reads(t, r, c);
	}
}

void ranking_take_change(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c)
{
	if (!r->is_uncaptured && r->origin != ORIGIN_LOAD &&
	    !image_is_delete(r->image))
		uncaptured_journal(t, r, c, false);
	if (r->is_uncaptured)
		uncaptured_resolve(t, r, c);
	else if (!initial_merge_change(t, r, c))
		verdict_crown(t, r, c, verdict_audience(t, r, c));
}

/* -- rows whose key is parked ---------------------------------------------- */
/* Returns true for a resynchronized row whose key is parked on its own side.
 * That side rejected the others' changes, so its row is not evidence of a
 * write. */
static bool is_parked_here(const struct ledger_turn *t,
			   const struct ledger_claim *c)
{
	if (!c->is_read || c->origin == ORIGIN_LOAD ||
	    t->l->figures.n_parked_keys == 0)
		return false;
	return letter_parked_at(t->w->kv, c->maker, t->table->table->id,
				image_decode(c->image).key) != 0;
}

/* Returns true if the key is parked on every side. With for_parent, at least
 * one side must lack the parent row, and any other must be blocked by the
 * delete of a row that is still referenced. */
static bool is_refused_by_all(const struct ledger_turn *t,
			      const struct ledger_row *r, bool for_parent)
{
	const struct change head = image_decode(r->image);
	struct ledger_letter letter;
	bool lacks_parent = false;

	for (connection_set rest = t->table->targets | t->table->sources; rest;
	     rest &= rest - 1) {
		uint64_t id = ledger_parked(t->w->kv, connection_first(rest),
					    head.table_id, head.key);
		if (id == 0)
			return false;
		letter_get(t->w->kv, id, &letter);
		if (for_parent && letter.code != ERR_NOTFOUND &&
		    letter.code != ERR_BUSY)
			return false;
		lacks_parent |= letter.code == ERR_NOTFOUND;
	}
	return lacks_parent || !for_parent;
}

/* Returns true if the winner exists on no side, because all of them rejected
 * it, typically for a missing parent. A row that a side has instead replaces it
 * at once. An absence does so only after all sides have been judged, which this
 * function records. */
static bool is_nowhere(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_WAITS || !r->is_known || r->is_read ||
	    image_is_delete(r->image))
		return false;
	if (!image_is_delete(c->image))
		return is_refused_by_all(t, r, true);
	row_note(r, ROW_JUDGED, maker_bit(c->maker));
	turn_save(t, r);
	return !((t->table->targets | t->table->sources) & ~r->judged) &&
	       is_refused_by_all(t, r, false);
}

/* A row that was read can lose its parent before it is delivered. If the side
 * that read it has lost it too, every side must report whether it has a row, as
 * for a captured change. No side has read or lost the row of a restore, so that
 * keeps waiting for its parent. */
static void note_lost_read(const struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_READ_BUDGET || !r->is_known || !r->is_read ||
	    r->is_past || r->maker != c->maker || image_is_delete(r->image) ||
	    !image_is_delete(c->image) || !is_refused_by_all(t, r, true))
		return;
	row_confirm(r);
	row_note(r, ROW_UNJUDGED, r->judged);
}

static void claim_parked(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c)
{
	struct ledger_claim there = *c;

	t->l->figures.n_reads_dropped++;
	note_lost_read(t, r, c);
	if (!is_nowhere(t, r, c)) {
		if (migrated_take(t, r, c))
			return;
		if (r->is_known && (t->is_source_rewound ||
				    uncaptured_is_possible(t, c->maker)))
			uncaptured_journal(t, r, c, true);
		verdict_withhold(t, c);
		return;
	}
	there.is_read = there.is_own = false;
	refuge_write_down(
		t, r, &there,
		"the row that the other version references no longer exists");
	verdict_crown(t, r, &there, t->table->targets);
	turn_save(t, r);
}

bool ranking_take_parked(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c)
{
	/* Even a parked row supplies the columns that the winner lacks. */
	if (!is_parked_here(t, c) || (c->is_read && is_head_short(t, r, c)))
		return false;
	claim_parked(t, r, c);
	return true;
}
