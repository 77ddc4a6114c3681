/* Detects conflicts and maintains each row's winning version (the head). See
 * docs/internals/design/versions.md for the rules.
 *
 * verdict_claim() classifies a candidate version (a claim). The main cases are:
 *
 * - The row is not in flight, so the candidate wins.
 * - The candidate was read by a load or a resynchronization; see ranking.h.
 * - Its origin has the winner, so it is a descendant and wins.
 * - It equals the winner, so the two count as one version.
 * - The winner was only read; see ranking.h.
 * - Otherwise the two changes are concurrent, and arbitrate.c resolves them.
 *
 * For example, A's update wins at log index 10 and is sent to B. An update that
 * follows the echo of index 10 in B's stream descends from it. An update that
 * precedes the echo is concurrent with it. */
#include "cluster/core/ledger/conflict/detect.h"

#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/ancestor.h"
#include "cluster/core/ledger/conflict/attribution.h"
#include "cluster/core/ledger/conflict/forwarded.h"
#include "cluster/core/ledger/conflict/initial.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/conflict/ranking.h"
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

bool verdict_is_target(const struct ledger_turn *t, uint32_t id)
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

bool verdict_may_be_absent(const struct ledger_turn *t, struct bytes image)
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
		 (!verdict_may_be_absent(t, c->image) ||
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

void verdict_withhold(struct ledger_turn *t, const struct ledger_claim *c)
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

	if (verdict_is_target(t, c->maker) && is_overwritten(t, r, c))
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

connection_set verdict_who_lacks_head(const struct ledger_turn *t,
				      const struct ledger_row *r,
				      const struct ledger_claim *c)
{
	connection_set mask = t->table->targets & ~r->sent;

	if (verdict_is_target(t, c->maker) && !(r->has & maker_bit(c->maker)) &&
	    (may_outlive(r, c) || !row_last(r, c->maker) ||
	     ancestor_may_have_completed(t, r)))
		mask |= maker_bit(c->maker);
	return mask;
}

bool verdict_complete_head(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c)
{
	struct bytes image =
		absent_overlay(t, &t->m->merged, c->image, r->image);

	if (image.data == r->image.data)
		return false;
	r->image = image;
	return true;
}

connection_set verdict_fill_head(struct ledger_turn *t, struct ledger_row *r,
				 const struct ledger_claim *c)
{
	const connection_set gainers = absent_gainers(t, c->image, r->image);

	if (!verdict_may_be_absent(t, r->image) ||
	    !verdict_complete_head(t, r, c))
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
	if (t->is_emptied || (!verdict_may_be_absent(t, r->image) &&
			      verdict_complete_head(t, r, c))) {
		mask = t->table->targets;
		row_note(r, ROW_ONLY_SENT,
			 mask); /* nobody, while the table is paused */
	} else
		mask = verdict_who_lacks_head(t, r, c) |
		       verdict_fill_head(t, r, c);
	/* Delivery is held. Record the doubt, so that the side gets the winner
	 * when delivery resumes. */
	if (!verdict_is_target(t, c->maker) && may_outlive(r, c))
		row_mark_last_uncertain(r, c->maker);
	if (mask)
		verdict_resend(t, r, mask);
	else
		verdict_withhold(t, c);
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
	const connection_set gainers = verdict_fill_head(t, r, c);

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
		verdict_withhold(t, c);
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

/* -- a claim --------------------------------------------------------------- */
void verdict_claim(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c)
{
	cascade_note_change(t, c);
	difference_note_change(t, r, c);
	migrated_watch_keys(t, r, c);
	if (ranking_take_parked(t, r, c) || migrated_keep_delete(t, r, c))
		return;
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
		ranking_take_read(t, r, c);
	else if (r->has & maker_bit(c->maker))
		verdict_crown(t, r, c, verdict_audience(t, r, c));
	else if (absent_is_same(t, r->image, c->image) &&
		 !arbitration_is_sum(t, r, c) &&
		 !arbitration_lacks_counter_base(t, r, c) &&
		 !backfill_misses_value(t, r, c))
		join_head(t, r, c);
	else if (r->is_read)
		ranking_take_change(t, r, c);
	else
		arbitration_head(t, r, c);
	turn_save(t, r);
}
