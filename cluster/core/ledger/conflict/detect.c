/* Detects conflicts and maintains each row's winning version (the head). See
 * docs/internals/design/versions.md for the rules.
 *
 * verdict_claim() classifies a candidate version (a claim). The main cases are:
 *
 * - The row is not in flight, so the candidate wins.
 * - The candidate was read by a load or a resynchronization; see claim_read().
 * - Its origin has the winner, so it is a descendant and wins.
 * - It equals the winner, so the two count as one version.
 * - The winner was only read; see replace_read().
 * - Otherwise the two changes are concurrent, and arbitrate.c resolves them.
 *
 * For example, A's update wins at log index 10 and is sent to B. An update that
 * follows the echo of index 10 in B's stream descends from it. An update that
 * precedes the echo is concurrent with it. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/ancestor.h"
#include "cluster/core/ledger/conflict/attribution.h"
#include "cluster/core/ledger/conflict/forwarded.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

/* Returns the sides that are both source and target, and so produce echoes. */
static connection_set peers_of_table(const struct ledger_turn *t)
{
	return t->table->sources & t->table->targets;
}

static bool is_target(const struct ledger_turn *t, uint32_t id)
{
	return (t->table->targets & maker_bit(id)) != 0;
}

/* -- loading --------------------------------------------------------------- */
/* If a TRUNCATE of the table is still in flight, initializes the row as deleted
 * by that entry. */
static void become_emptied(struct ledger_turn *t, struct ledger_row *r,
			   struct bytes key)
{
	struct ledger_row *from = &t->m->table_row;
	struct row_key name;

	row_key_of(&name, t->table->table->id, (struct bytes){0});
	row_load(from, t->w->kv, &name);
	if (!from->is_known)
		return;
	r->buf.len = 0;
	row_crown(r, &(struct row_head){
			     .index = from->index,
			     .ordinal = from->ordinal,
			     .maker = from->maker,
			     .stamp_us = from->stamp_us,
			     .origin = ORIGIN_LOAD,
			     .image = image_delete(&r->buf, t->table->table->id,
						   key)});
	row_note(r, ROW_ONLY_GOT, from->has);
	row_note(r, ROW_ONLY_SENT, from->sent);
	vvec_copy(&r->vector, &from->vector);
	row_copy_sides(r, from);
}

struct ledger_row *verdict_load(struct ledger_turn *t, struct bytes key)
{
	struct ledger_row *r = &t->m->row;
	struct row_key name;

	arena_clear(&t->m->arena);
	row_key_of(&name, t->table->table->id, key);
	row_load(r, t->w->kv, &name);
	emptied_catch_up(t, r);
	if (!r->is_known && t->m->counts.n_emptied && key.len)
		become_emptied(t, r, key);
	base_load(t, r);
	turn_consume(t, r, key);
	return r;
}

/* -- what happens to the head ---------------------------------------------- */
static void note_delivery(struct ledger_turn *t, struct ledger_row *r,
			  connection_set mask, bool is_read)
{
	struct row_delivery d = {t->w->index, t->ordinal, is_read,
				 image_is_delete(r->image) && !t->is_emptied};

	row_deliver_all(r, mask & peers_of_table(t), &d);
	cascade_note_delivery(t, r, mask & peers_of_table(t), is_read);
	row_note(r, ROW_SENT, mask);
}

/* Emits the candidate. During a TRUNCATE, only sides that do not receive the
 * TRUNCATE itself need a delete for the row. */
static void emit_claim(struct ledger_turn *t, const struct ledger_claim *c,
		       struct bytes image, connection_set mask)
{
	bool is_own = c->is_own && image.data == c->image.data;

	if (t->is_emptied)
		mask &= ~t->others;
	if (t->is_emptied && mask == 0)
		return;
	if (is_own && mask == t->others)
		turn_emit_own(t);
	else
		turn_emit(t, mask, is_own ? (struct bytes){0} : image);
}

/* Raises a new winner's timestamp above that of the version that it replaces,
 * so that a slow clock cannot reverse their order. */
int64_t verdict_stamp(const struct ledger_turn *t, const struct ledger_row *r,
		      const struct ledger_claim *c)
{
	if (!r->is_known || c->stamp_us == POLICY_NO_STAMP ||
	    c->stamp_us > r->stamp_us)
		return c->stamp_us;
	/* A forwarded change can be older than the load that it follows. */
	if (r->is_read && forwarded_is_possible(t, c->maker))
		return c->stamp_us;
	return r->stamp_us + 1;
}

static bool may_be_absent(const struct ledger_turn *t, struct bytes image)
{
	return t->w->level >= LEVEL_COMPLETE_LOG && image_is_row(image);
}

static bool is_read_by_authority(const struct ledger_turn *t,
				 const struct ledger_row *r)
{
	const Synod__Definition__Initial *initial = t->table->sync->initial;

	return r->is_read && initial && initial->authority_id == r->maker;
}

/* The authority's loaded rows overwrite what a side has. Once the head is
 * another version, only the deliveries can show that. */
static void note_overwriting_load(const struct ledger_turn *t,
				  struct ledger_row *r)
{
	if (t->w->level >= LEVEL_COMPLETE_LOG && r->origin == ORIGIN_LOAD &&
	    is_read_by_authority(t, r) && !initial_has_rules(t->table))
		row_forget_reads(r);
}

/* Updates credits and earlier versions for a winning candidate. Call it before
 * the row changes, because it reads the previous winner. */
static void note_descent(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c)
{
	struct bytes base = {0};

	if (ancestor_is_needed(t)) {
		base = ancestor_of(t, r, c);
		attribution_follow(t, r, c, base);
	}
	ancestor_follow(t, r, c, base);
}

void verdict_crown(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c, connection_set mask)
{
	struct bytes image = c->image;
	connection_set bit = maker_bit(c->maker);

	note_overwriting_load(t, r);
	note_descent(t, r, c);
	if (r->is_known)
		image = absent_overlay(t, &t->m->merged, r->image, image);
	/* The origin lacks the new winner if that was completed from a version
	 * it does not have, or if this same entry sends it an older version. */
	bool is_lacking =
		(image.data != c->image.data && !(r->has & r->sent & bit) &&
		 (!may_be_absent(t, c->image) ||
		  (absent_gainers(t, image, c->image) & bit))) ||
		row_last(r, c->maker) == t->w->index;
	const struct part_ways ways =
		part_send(t, image, mask, part_way_of(t, c));
	/* If the row is not in flight, sides that completed an earlier load
	 * already have it. */
	const connection_set having =
		!r->is_known && c->is_read ? ways.in & t->served : 0;
	emit_claim(t, c, image, ways.in & ~having);
	row_crown(r,
		  &(struct row_head){.index = t->w->index,
				     .ordinal = c->ordinal,
				     .maker = c->maker,
				     .stamp_us = verdict_stamp(t, r, c),
				     .is_read = c->is_read,
				     .origin = c->origin,
				     .is_insert = c->told && c->told->is_insert,
				     .is_key_changed =
					     c->told && c->told->is_key_changed,
				     .is_uncaptured = c->is_uncaptured,
				     .image = image});
	if (is_lacking)
		row_note(r, ROW_OWED, bit);
	row_note(r, ROW_AGREES, having);
	vvec_raise(&r->vector, c->maker, t->w->index);
	if (t->table->targets == 0)
		row_withhold(r);
	note_delivery(t, r, ways.in & ~having, c->is_read && c->is_own);
	part_deliver(t, r, &ways);
}

/* Suppresses the candidate's default delivery to the other sides. */
static void withhold_claim(struct ledger_turn *t, const struct ledger_claim *c)
{
	if (c->is_own && !t->is_emptied)
		turn_emit(t, 0, (struct bytes){0});
}

void verdict_send(struct ledger_turn *t, struct ledger_row *r,
		  connection_set mask)
{
	const struct part_ways ways =
		part_send(t, r->image, rival_offer(t, r, mask), PART_CHANGE);

	turn_emit(t, ways.in, r->image);
	note_delivery(t, r, ways.in, false);
	part_deliver(t, r, &ways);
}

void verdict_resend(struct ledger_turn *t, struct ledger_row *r,
		    connection_set mask)
{
	verdict_send(t, r, mask);
	t->l->figures.n_resent++;
}

/* Returns true if a pending delivery will overwrite the candidate on its
 * origin. A READ does so only if it comes from the authority or re-creates a
 * deleted row. Sending a side its own row needlessly is harmful, because it may
 * have changed the row again by then. */
static bool is_overwritten(const struct ledger_turn *t,
			   const struct ledger_row *r,
			   const struct ledger_claim *c)
{
	if (!row_last(r, c->maker))
		return false;
	return is_read_by_authority(t, r) || image_is_delete(c->image) ||
	       !row_is_only_read(r, c->maker);
}

/* Returns the sides that must receive a winning candidate: all other targets,
 * and its origin if an older pending delivery would overwrite it there. */
connection_set verdict_audience(const struct ledger_turn *t,
				const struct ledger_row *r,
				const struct ledger_claim *c)
{
	connection_set mask = t->table->targets & ~maker_bit(c->maker);

	if (is_target(t, c->maker) && is_overwritten(t, r, c))
		mask |= maker_bit(c->maker);
	return mask;
}

/* Returns true if the candidate is an insert that may survive a pending delete.
 * The delete may have run before the insert but committed after it; see
 * proves_row(). */
static bool may_outlive(const struct ledger_row *r,
			const struct ledger_claim *c)
{
	return c->told && c->told->is_insert && row_ends_deleted(r, c->maker);
}

/* Returns the sides that need the winner after the candidate has lost. The
 * origin usually needs no new delivery, because its last pending one always
 * carries the winner. */
static connection_set who_lacks_head(const struct ledger_turn *t,
				     const struct ledger_row *r,
				     const struct ledger_claim *c)
{
	connection_set mask = t->table->targets & ~r->sent;

	if (is_target(t, c->maker) && !(r->has & maker_bit(c->maker)) &&
	    (may_outlive(r, c) || !row_last(r, c->maker) ||
	     ancestor_may_have_completed(t, r)))
		mask |= maker_bit(c->maker);
	return mask;
}

/* Fills the winner's missing values from the loser, whose side already has
 * them. Otherwise the sides could not converge. Returns true if any was
 * added. */
static bool complete_head(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c)
{
	struct bytes image =
		absent_overlay(t, &t->m->merged, c->image, r->image);

	if (image.data == r->image.data)
		return false;
	r->image = image;
	return true;
}

/* Fills the head's absent values from the claim. Returns the sides that need
 * the head again: none if only the claim's maker has these columns. */
static connection_set fill_head(struct ledger_turn *t, struct ledger_row *r,
				const struct ledger_claim *c)
{
	const connection_set gainers = absent_gainers(t, c->image, r->image);

	if (!may_be_absent(t, r->image) || !complete_head(t, r, c))
		return 0;
	return gainers & ~maker_bit(c->maker) ? gainers : 0;
}

void verdict_dismiss(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c)
{
	connection_set mask;

	/* Picking this side's version later would undo its delete. */
	if (r->n_open && !c->is_read && image_is_delete(c->image) &&
	    t->w->level >= LEVEL_COMPLETE_LOG)
		credits_add(t, r,
			    &(struct credit){CREDIT_DELETED_AGAIN, c->maker,
					     (int64_t)t->w->index});
	row_note(r, ROW_LACKS, maker_bit(c->maker));
	if (t->is_emptied ||
	    (!may_be_absent(t, r->image) && complete_head(t, r, c))) {
		mask = t->table->targets;
		row_note(r, ROW_ONLY_SENT,
			 mask); /* nobody, while the table is paused */
	} else
		mask = who_lacks_head(t, r, c) | fill_head(t, r, c);
	/* Delivery is held. Record the doubt, so that the side gets the winner
	 * when delivery resumes. */
	if (!is_target(t, c->maker) && may_outlive(r, c))
		row_mark_last_uncertain(r, c->maker);
	if (mask)
		verdict_resend(t, r, mask);
	else
		withhold_claim(t, c);
}

/* -- real changes ---------------------------------------------------------- */
/* Treats two identical concurrent changes as one version. */
static void join_head(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	if (r->n_open && image_is_delete(c->image) &&
	    t->w->level >= LEVEL_RECONCILE)
		credits_add(t, r,
			    &(struct credit){CREDIT_DELETED_AGAIN, 0,
					     (int64_t)t->w->index});
	const connection_set gainers = fill_head(t, r, c);

	row_note(r, ROW_LACKS, gainers);
	row_note(r, ROW_AGREES, maker_bit(c->maker));
	row_confirm(r);
	if (c->stamp_us > r->stamp_us)
		r->stamp_us = c->stamp_us;
	vvec_raise(&r->vector, c->maker, t->w->index);
	if (t->is_emptied)
		note_delivery(t, r, t->others, false); /* by the TRUNCATE */
	else if (gainers)
		verdict_resend(t, r, gainers);
	else
		withhold_claim(t, c);
}

/* -- rows of an initial load ----------------------------------------------- */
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
	connection_set mask = who_lacks_head(t, r, c);

	if ((!r->is_read || has_lost_to_head(t, r, c)) &&
	    is_target(t, c->maker) && !is_head(t, r, c))
		mask |= maker_bit(c->maker);
	/* The table may have gained columns whose values no change has carried.
	 * Complete the winner before any side receives it. */
	if (may_be_absent(t, r->image)) {
		if (c->origin != ORIGIN_RESTORE)
			mask |= fill_head(t, r, c);
	} else if (mask && is_head_short(t, r, c) && complete_head(t, r, c)) {
		mask = t->table->targets;
		row_note(r, ROW_ONLY_SENT, mask);
	}
	t->l->figures.n_reads_dropped++;
	if (mask)
		verdict_resend(t, r, mask);
	else
		withhold_claim(t, c);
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

enum initial_winner verdict_initial(struct ledger_turn *t, struct ledger_row *r,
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
	const enum initial_winner winner = verdict_initial(t, r, c);
	struct ledger_claim put = *c;

	if (winner == INITIAL_CLAIM) {
		put.is_own = false; /* as a PUT: it writes over the loser */
		verdict_crown(t, r, &put, verdict_audience(t, r, c));
	} else if (winner == INITIAL_HEAD) {
		/* The pending READ overwrites nothing, so resend it as a
		 * change. */
		row_note(r, ROW_LACKS, maker_bit(c->maker));
		t->l->figures.n_reads_dropped++;
		if (is_target(t, c->maker))
			verdict_resend(t, r, maker_bit(c->maker));
		else
			withhold_claim(t, c);
	}
}

/* Resolves a row of a load or a resynchronization against the winner in
 * flight. */
static void claim_read(struct ledger_turn *t, struct ledger_row *r,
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
 * for a captured change. */
static void note_lost_read(const struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c)
{
	if (t->w->level < LEVEL_READ_BUDGET || !r->is_known || !r->is_read ||
	    r->maker != c->maker || image_is_delete(r->image) ||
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
		withhold_claim(t, c);
		return;
	}
	there.is_read = there.is_own = false;
	refuge_write_down(
		t, r, &there,
		"the row that the other version references no longer exists");
	verdict_crown(t, r, &there, t->table->targets);
	turn_save(t, r);
}

/* -- a delete that found no row -------------------------------------------- */
/* Returns true if the change proves that its side had the row.
 *
 * With row-level locking, a delete that finds no row locks nothing. An
 * application can insert the row and commit before our delete commits. The
 * stream then shows the delete last, yet the row exists, and only a later
 * update or delete reveals that. SQLite's updates prove nothing because they
 * look like inserts, but its single writer rules out the race. */
static bool proves_row(const struct ledger_turn *t,
		       const struct ledger_claim *c)
{
	if (!c->told || c->is_read || t->is_emptied)
		return false;
	if (c->told->op == CHANGE_PUT && !c->told->is_insert)
		return catalog_tells_inserts(t->w->catalog, c->maker);
	return c->told->op == CHANGE_DELETE;
}

/* Its maker had the head, has reported no delete, and yet inserts the row: a
 * cascade of a delete that we applied took the head along. */
static bool has_vanished(const struct ledger_turn *t,
			 const struct ledger_row *r,
			 const struct ledger_claim *c)
{
	if (!r->is_known || !(r->has & maker_bit(c->maker)) || c->is_read ||
	    !c->told || !c->told->is_insert || image_is_delete(r->image) ||
	    !catalog_tells_inserts(t->w->catalog, c->maker))
		return false;
	return t->l->figures.n_parked_keys ||
	       (!r->is_read && cascade_may_have_deleted(t, c->maker, r->index));
}

/* Handles a change that is concurrent with a winner that was only read. */
static void replace_read(struct ledger_turn *t, struct ledger_row *r,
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

/* -- a claim --------------------------------------------------------------- */
void verdict_claim(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c)
{
	cascade_note_change(t, c);
	difference_note_change(t, r, c);
	migrated_watch_keys(t, r, c);
	/* Even a parked row supplies the columns that the winner lacks. */
	if (is_parked_here(t, c) && !(c->is_read && is_head_short(t, r, c))) {
		claim_parked(t, r, c);
		return;
	}
	migrated_note_converted(t, r, c);
	if (r->is_known && proves_row(t, c))
		row_outlived(r, c->maker);
	row_note(r, ROW_UNSPARED, maker_bit(c->maker));
	if (authority_take(t, r, c))
		return;
	if (provenance_claim(t, r, c) || rewound_take(t, r, c)) {
		turn_save(t, r);
		return;
	}
	if (has_vanished(t, r, c))
		uncaptured_journal(t, r, c, false);
	if (!r->is_known)
		verdict_crown(t, r, c, verdict_audience(t, r, c));
	else if (c->is_read)
		claim_read(t, r, c);
	else if (r->has & maker_bit(c->maker))
		verdict_crown(t, r, c, verdict_audience(t, r, c));
	else if (absent_is_same(t, r->image, c->image) &&
		 !arbitration_is_sum(t, r, c) &&
		 !arbitration_lacks_counter_base(t, r, c) &&
		 !backfill_misses_value(t, r, c))
		join_head(t, r, c);
	else if (r->is_read)
		replace_read(t, r, c);
	else
		arbitration_head(t, r, c);
	turn_save(t, r);
}
