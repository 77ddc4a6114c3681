/* Resolves a row that differs between two sides during a takeover, by the
 * provenance of each version (docs/internals/design/restore.md). */
#include "base/check.h"
#include "cluster/core/ledger/resync/gap/inventory.h"
#include "cluster/core/ledger/resync/gap/rewound.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row_filter/part.h"

static struct provenance_version version_of(struct ledger_turn *t,
					    const struct ledger_row *r,
					    uint32_t maker, struct bytes image)
{
	/* Copy the image, which is invalid once the winner is replaced. */
	struct provenance_version v = {
		.claim = {.maker = maker,
			  .ordinal = t->ordinal,
			  .image = {arena_copy(&t->m->arena, image.data,
					       image.len),
				    image.len}}};

	v.is_told = provenance_find(t, r, &v.claim, &v.told);
	v.claim.stamp_us = v.is_told ? v.told.last_us : 0;
	return v;
}

static bool is_absent(const struct provenance_version *v)
{
	return image_is_delete(v->claim.image);
}

/* Installs the version as a winning change that has not been delivered yet. */
static void set_head(struct ledger_turn *t, struct ledger_row *r,
		     const struct provenance_version *v)
{
	row_crown(r,
		  &(struct row_head){.index = t->w->index,
				     .ordinal = t->ordinal,
				     .maker = v->claim.maker,
				     .stamp_us = v->claim.stamp_us,
				     .is_insert = v->is_told && v->told.is_new,
				     .image = v->claim.image});
	row_forget_olds(r);
	r->vector.n = 0;
	r->credits = (struct bytes){0};
	vvec_raise(&r->vector, v->claim.maker, t->w->index);
}

/* -- one version wins unchanged -------------------------------------------- */
static const struct policy_verdict kept = {
	.rule = "kept",
	.reason =
		"after a cluster recovery, this row was unknown to the cluster and existed on only one side"};
static const struct policy_verdict deleted = {
	.rule = "deleted",
	.reason =
		"after a cluster recovery, one side was found to have deleted this row"};
static const struct policy_verdict changed = {
	.rule = "changed",
	.reason =
		"after a cluster recovery, only one side was known to have changed this row"};
static const struct policy_verdict ordered = {
	.rule = "order",
	.reason = "after a cluster recovery, the last writer is unknown; "
		  "the first side whose row differs from the backup wins"};

/* Delivers the winner and journals the loser. `why` is NULL, and nothing is
 * journaled, if the winner descends from the loser. */
static void prevail(struct ledger_turn *t, struct ledger_row *r,
		    const struct provenance_version *winner,
		    const struct provenance_version *loser,
		    const struct policy_verdict *why)
{
	const struct ledger_claim *c = &winner->claim;
	const connection_set audience = verdict_audience(t, r, c);
	struct vvec vector = {.n = 0};

	set_head(t, r, loser);
	vvec_raise(&vector, c->maker, t->w->index);
	if (why)
		journal_add(t, r, c,
			    &(struct journal_verdict){.kind = CONFLICT_GAP,
						      .verdict = why,
						      .vector = &vector});
	verdict_crown(t, r, c, audience);
}

/* Resolves a row that only one side has. If the backup knew the key, the other
 * side has deleted it, unless the row is known to be a new insert. */
static void settle_absence(struct ledger_turn *t, struct ledger_row *r,
			   const struct provenance_version *gone,
			   const struct provenance_version *there)
{
	const bool is_known = ledger_inventory_has_number(
		t->w->kv, takeover_inventory_id(t->table->table->id),
		image_decode(there->claim.image).key);

	if (gone->is_told ||
	    (is_known && !(there->is_told && there->told.is_new)))
		prevail(t, r, gone, there, &deleted);
	else
		prevail(t, r, there, gone, &kept);
}

static void follow_writer(struct ledger_turn *t, struct ledger_row *r,
			  const struct provenance_version *writer,
			  const struct provenance_version *other)
{
	const bool is_older =
		provenance_has_passed(t, &writer->told, other->claim.image);

	prevail(t, r, writer, other, is_older ? NULL : &changed);
}

/* -- both sides have written ----------------------------------------------- */
/* Returns true if a's run of changes began after b's. A delivery from the other
 * side ends a run, and only the last run is recorded. No part of the later run
 * has thus been delivered, so only it can be merged into the other row without
 * counting a change twice. */
static bool began_later(struct ledger_turn *t,
			const struct provenance_version *a,
			const struct provenance_version *b)
{
	const bool is_from_b = provenance_has_passed(t, &b->told, a->told.base);
	const bool is_from_a = provenance_has_passed(t, &a->told, b->told.base);

	return is_from_a != is_from_b ? is_from_b
				      : a->told.first_us > b->told.first_us;
}

/* Combines a side's changes into one. Returns false unless that is an insert or
 * an update with a complete base. */
static bool combine_side_changes(struct ledger_turn *t,
				 const struct provenance_version *v,
				 struct change *out)
{
	if (is_absent(v))
		return false;
	const struct change now = image_decode(v->claim.image);
	struct value *values = arena_alloc(
		&t->m->arena, 2 * (now.n_values + 1) * sizeof *values);
	struct change_row row = {.op = CHANGE_PUT,
				 .table_id = now.table_id,
				 .key = now.key,
				 .values = values,
				 .n_values = now.n_values,
				 .is_insert = v->told.is_new};

	CHECK(!change_values(&now, values));
	if (!row.is_insert) {
		if (!v->told.base.len || !image_is_whole(v->told.base))
			return false;
		const struct change was = image_decode(v->told.base);

		if (was.n_values != now.n_values)
			return false;
		CHECK(!change_values(&was, values + now.n_values));
		row.before = values + now.n_values;
	}
	return image_is_whole(v->claim.image) &&
	       !change_decode(image_encode(&row, &t->m->arena), out);
}

static void arbitration(struct ledger_turn *t, struct ledger_row *r,
			const struct provenance_version *early,
			const struct provenance_version *late)
{
	struct ledger_claim c = late->claim;
	struct change told;

	c.told = combine_side_changes(t, late, &told) ? &told : NULL;
	if (rewound_is_alike(t, late->told.base, early->claim.image)) {
		prevail(t, r, late, early, NULL);
		return;
	}
	set_head(t, r, early);
	if (image_is_same(r->image, c.image) && !arbitration_is_sum(t, r, &c)) {
		verdict_crown(t, r, &c, verdict_audience(t, r, &c));
		return;
	}
	/* A pending READ may re-create the row on the side that deleted it. */
	if (is_absent(early))
		row_note(r, ROW_OWED, r->sent);
	arbitration_head(t, r, &c);
}

/* Registers a site as a holder again, because sending it an ABSENT removed
 * it. */
static void note_holder(struct ledger_turn *t,
			const struct provenance_version *v)
{
	const struct bytes key = image_decode(v->claim.image).key;

	if ((t->table->parts & catalog_bit(v->claim.maker)) && !is_absent(v) &&
	    register_get(t, key).is_known)
		part_find_old(t, v->claim.maker, key);
}

static bool has_third_side(const struct ledger_turn *t)
{
	connection_set sides = t->table->sources;

	sides &= sides - 1;
	return (sides & (sides - 1)) != 0;
}

/* Discards the resolved provenance. If a third side may still answer, the
 * result's provenance is kept for comparison with that answer. */
static void discard_provenance(struct ledger_turn *t, struct ledger_row *r,
			       const struct provenance_version *first,
			       const struct provenance_version *second)
{
	if (!has_third_side(t)) {
		provenance_forget(t, r);
		return;
	}
	provenance_forget_side(t, r, first->claim.maker);
	provenance_forget_side(t, r, second->claim.maker);
	if (first->is_told &&
	    (second->is_told || r->maker == first->claim.maker))
		provenance_join(t, r, first, second);
}

/* Resolves the winner against another side's row. Returns false if they are
 * equal and nothing needs merging. */
static bool decide(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *there)
{
	const struct provenance_version head =
		version_of(t, r, r->maker, r->image);
	const struct provenance_version other =
		version_of(t, r, there->maker, there->image);
	const bool are_both_told = head.is_told && other.is_told;

	if (image_is_same(head.claim.image, other.claim.image) &&
	    (!are_both_told || is_absent(&head)))
		return false;
	/* `first` is the side that began writing first, or the only writer. */
	const bool is_other_first =
		are_both_told ? began_later(t, &head, &other) : other.is_told;
	const struct provenance_version *first =
		is_other_first ? &other : &head;
	const struct provenance_version *second =
		is_other_first ? &head : &other;

	note_holder(t, &head);
	note_holder(t, &other);
	if (there->is_own)
		turn_emit(t, 0, (struct bytes){0});
	if (are_both_told)
		arbitration(t, r, first, second);
	else if (is_absent(&head))
		settle_absence(t, r, &head, &other);
	else if (is_absent(&other))
		settle_absence(t, r, &other, &head);
	else if (first->is_told)
		follow_writer(t, r, first, second);
	else
		prevail(t, r, &head, &other, &ordered);
	discard_provenance(t, r, first, second);
	return true;
}

/* -- candidates ------------------------------------------------------------ */
static bool is_taken_over(const struct ledger_turn *t,
			  struct takeover_table *out)
{
	return t->takeover && t->table->is_two_way && !t->is_emptied &&
	       takeover_table(t->w->kv, t->table->table->id, out);
}

static bool awaits_answer(const struct ledger_row *r)
{
	return r->is_known && r->is_read && r->origin == ORIGIN_HEAL &&
	       !r->judged;
}

bool provenance_answer(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *there)
{
	struct takeover_table table;

	return awaits_answer(r) && is_taken_over(t, &table) &&
	       decide(t, r, there);
}

/* Journals a late version without merging it. The winner has no provenance, so
 * it is unknown which of the late changes it already includes. */
static void note_overtaken(struct ledger_turn *t, struct ledger_row *r,
			   const struct provenance_version *late)
{
	static const struct policy_verdict overtaken = {
		.is_a_winner = true,
		.rule = "changed",
		.reason =
			"after a cluster recovery, the row was changed again before this side's version was captured"};
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, late->claim.maker, t->w->index);
	if (!late->told.is_verdict &&
	    !image_is_same(r->image, late->claim.image) &&
	    !provenance_is_outdated(t, r, &late->claim))
		journal_add(t, r, &late->claim,
			    &(struct journal_verdict){.kind = CONFLICT_GAP,
						      .verdict = &overtaken,
						      .vector = &vector});
	provenance_forget_side(t, r, late->claim.maker);
}

/* Sends the winner to all sides, because the previous resolution may have
 * overwritten any side's row, including the one that has now won. */
static void send_to_all(struct ledger_turn *t, struct ledger_row *r)
{
	connection_set mask = 0;

	for (connection_set rest = t->table->targets; rest; rest &= rest - 1)
		if (row_last(r, connection_first(rest)) != t->w->index)
			mask |= catalog_bit(connection_first(rest));
	if (!mask)
		return;
	row_note(r, ROW_LACKS, mask);
	verdict_resend(t, r, mask);
}

/* Returns true if the winner may derive from a resolution without this side. */
static bool may_be_late(const struct ledger_turn *t, const struct ledger_row *r,
			uint32_t id)
{
	struct takeover_table table;

	return r->is_known && !r->is_read && r->maker != id &&
	       has_third_side(t) && is_taken_over(t, &table);
}

static bool is_head_told(struct ledger_turn *t, const struct ledger_row *r,
			 uint32_t late_id)
{
	if (!version_of(t, r, r->maker, r->image).is_told)
		provenance_follow_head(t, r, late_id);
	return version_of(t, r, r->maker, r->image).is_told;
}

static bool decide_late(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *there)
{
	if (!decide(t, r, there))
		return false;
	send_to_all(t, r);
	return true;
}

bool provenance_answer_late(struct ledger_turn *t, struct ledger_row *r,
			    const struct ledger_claim *there)
{
	if (!may_be_late(t, r, there->maker))
		return false;
	const struct provenance_version late =
		version_of(t, r, there->maker, there->image);

	if (late.is_told && !is_head_told(t, r, there->maker)) {
		note_overtaken(t, r, &late);
		return true;
	}
	const struct provenance_version head =
		version_of(t, r, r->maker, r->image);

	/* Usually this is the same old row again, which is already handled. */
	if (!late.is_told &&
	    (!head.is_told ||
	     provenance_has_passed(t, &head.told, late.claim.image)))
		return false;
	return decide_late(t, r, there);
}

/* Returns true if the side has not echoed the READ, so that no later delivery
 * is known to have been applied there. */
static bool owes_answer(const struct ledger_row *r, uint32_t id)
{
	for (size_t i = 0; i < r->n_sides; i++)
		if (r->sides[i].connection_id == id)
			return r->sides[i].list[0].index <=
			       r->sides[i].read_upto;
	return false;
}

/* Treats a new change from a side that has not answered yet as its answer. The
 * real answer would be a row without provenance. */
static bool take_late_change(struct ledger_turn *t, struct ledger_row *r,
			     const struct ledger_claim *c)
{
	if (!c->told || c->is_read || !may_be_late(t, r, c->maker) ||
	    !owes_answer(r, c->maker) || !image_is_whole(c->image) ||
	    c->told->is_key_changed || !provenance_is_there(t, r, c->maker) ||
	    !is_head_told(t, r, c->maker))
		return false;
	provenance_take(t, r, c);
	return decide_late(t, r, c);
}

/* Resolves or offers a change instead of delivering it, because it could
 * overwrite changes on other sides that its origin has not seen. */
static bool take_change(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	provenance_take(t, r, c);
	if (r->is_known && r->maker != c->maker && image_is_whole(c->image))
		return decide(t, r, c);
	if (!rewound_may_offer(t, c))
		return false;
	rewound_offer(t, r, c);
	r->origin = ORIGIN_HEAL;
	row_forget_olds(r);
	return true;
}

bool provenance_claim(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	struct takeover_table table;

	if (take_late_change(t, r, c))
		return true;
	if (!c->told || (r->is_known && !awaits_answer(r)) ||
	    !is_taken_over(t, &table) || (!r->is_known && !table.owing))
		return false;
	if (!c->is_read)
		return take_change(t, r, c);
	if (c->origin != ORIGIN_HEAL)
		return false;
	if (r->is_known)
		return r->maker != c->maker && decide(t, r, c);
	/* A side does not answer a READ that equals its row. Ask explicitly,
	 * because equal increments of a counter must both count. */
	if (!image_is_delete(c->image) &&
	    provenance_is_contested(t, r, c->maker))
		rewound_ask(t, r, c);
	return false;
}
