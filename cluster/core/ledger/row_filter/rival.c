/* Processes the changes of a bidirectional table with row filters. A filtered
 * side cannot see all keys, so it may insert a row whose key is in use
 * elsewhere. Such a "rival" is not a version of the existing row and must not
 * overwrite it.
 *
 * If the existing row is in flight, the rival loses at once. Otherwise it is
 * offered as a READ, the hub reports the existing row, and rival_refute() makes
 * that the winner. Either way the conflict is left open for an operator. */
#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row_filter/part.h"

/* A candidate version, with its row's record and register entry. */
struct hearing {
	struct ledger_turn *t;
	struct ledger_row *r;
	struct ledger_claim claim;
	connection_set bit; /* of its maker */
	struct holding holding;
	bool is_foreign; /* the winner is outside that side's filter */
};

static struct comparison_homes homes_of(struct ledger_turn *t,
					struct bytes image)
{
	struct change c;

	CHECK(!change_decode(image, &c));
	return part_homes(t, &c);
}

static bool is_new(const struct hearing *h)
{
	const struct change *told = h->claim.told;

	return !h->claim.is_read && told->op == CHANGE_PUT &&
	       (told->is_key_changed || arbitration_is_insert(h->t, &h->claim));
}

/* -- two rows of one key --------------------------------------------------- */
static void write_down(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c, struct policy_verdict *v)
{
	struct vvec vector = {.n = 0};

	v->rule = v->is_open ? "queue" : "holds";
	snprintf(
		v->reason, sizeof v->reason,
		"a side inserted a row with the key of a row outside its `holds` filter; "
		"the existing row stays%s",
		v->is_open ? " until manually resolved" AMEND_ADVICE : "");
	vvec_raise(&vector, c->maker, t->w->index);
	r->n_open += v->is_open;
	journal_add(t, r, c,
		    &(struct journal_verdict){.kind = CONFLICT_INSERT_INSERT,
					      .verdict = v,
					      .vector = &vector});
}

static bool is_offered(const struct ledger_row *r)
{
	return r->is_known && r->is_read && r->is_insert && !row_is_edit(r);
}

static connection_set rivals_of(const struct ledger_turn *t,
				const struct ledger_row *r)
{
	struct change head;

	CHECK(!change_decode(r->image, &head));
	return register_get(t, head.key).rivals;
}

connection_set rival_offer(struct ledger_turn *t, struct ledger_row *r,
			   connection_set mask)
{
	if (!t->table->parts || !is_offered(r))
		return mask;
	const connection_set others = mask & ~rivals_of(t, r);

	part_offer(t, r, others);
	return mask & ~others;
}

/* The ledger has no values for a row that is not in flight. Send the rival as a
 * READ, which overwrites nothing and makes the hub report its row. */
static void offer(struct hearing *h)
{
	const connection_set audience = verdict_audience(h->t, h->r, &h->claim);

	h->claim.is_read = true;
	h->claim.origin = ORIGIN_LOAD;
	verdict_crown(h->t, h->r, &h->claim, 0);
	h->r->is_insert = true;
	verdict_send(h->t, h->r, audience);
}

bool rival_refute(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c)
{
	const uint32_t rival = r->maker;
	const struct bytes offered = r->image;
	struct ledger_claim there = *c;

	if (!t->table->parts || !is_offered(r))
		return false;
	/* Another rival's row is not the original, so ignore it. */
	if (c->is_read && (rivals_of(t, r) & catalog_bit(c->maker)))
		return true;
	if (!image_is_delete(r->image))
		write_down(t, r, c, &(struct policy_verdict){.is_open = true});
	else if (!image_is_delete(c->image))
		leftover_write_down(t, r, c);
	there.is_read = there.is_own = false;
	verdict_crown(t, r, &there, t->table->targets);
	if (homes_of(t, r->image).in & catalog_bit(rival))
		rewound_note_rival(r, rival, offered);
	return true;
}

/* Returns true if the winner was only read (by a resynchronization, by a load,
 * or in answer to a stale row), so that any change would replace it. Changes of
 * a rewound side are resolved separately (gap/rewound.c). */
static bool is_only_found(const struct hearing *h)
{
	const struct ledger_row *r = h->r;

	return r->is_read && (r->origin == ORIGIN_HEAL ||
			      (r->origin == ORIGIN_LOAD && !r->is_insert &&
			       !h->t->is_source_rewound));
}

/* Returns true for a change that meets such a winner while no conflict is
 * open. */
static bool is_first_word(const struct hearing *h)
{
	return is_only_found(h) && !h->claim.is_read && h->r->n_open == 0;
}

/* Rejects a rival. Its later changes amend the open conflict, so that the
 * operator is asked only once. */
static void lose(struct hearing *h)
{
	const bool is_amended =
		!h->claim.is_read && !is_new(h) && amend_rival(h->t, &h->claim);

	if (!is_amended && !image_is_delete(h->claim.image))
		write_down(h->t, h->r, &h->claim,
			   &(struct policy_verdict){
				   .is_a_winner = true,
				   .is_open = is_new(h) || is_first_word(h)});
	verdict_dismiss(h->t, h->r, &h->claim);
	if (!h->is_foreign && !h->claim.is_read)
		rewound_note_rival(h->r, h->claim.maker, h->claim.image);
}

/* Returns true if nothing is in flight except a restored side's ABSENT. */
static bool is_at_rest(const struct ledger_row *r)
{
	return !r->is_known || (r->is_read && r->origin == ORIGIN_RESTORE &&
				image_is_delete(r->image));
}

/* Returns true if the origin inserted or resynchronized a row that it did not
 * hold, or wrote to a leftover whose removal was discarded. */
static bool is_unheld(const struct hearing *h)
{
	const struct ledger_claim *c = &h->claim;
	const bool is_holder = h->holding.holders & h->bit;

	if (!c->is_read && !is_new(h))
		return !is_holder && !(h->holding.leavers & h->bit) &&
		       c->told->op != CHANGE_PATCH;
	if (!c->is_read)
		return !is_holder || h->t->is_source_rewound;
	return !is_holder && c->origin == ORIGIN_HEAL &&
	       !image_is_delete(c->image) &&
	       (homes_of(h->t, c->image).in & h->bit);
}

/* An update with a before image is not a new row, and can be merged once the
 * hub has answered. Its origin may have deleted the leftover earlier and then
 * received it from the log again. */
static bool is_leftover_edit(const struct hearing *h)
{
	const struct ledger_claim *c = &h->claim;
	const struct ledger_row *r = h->r;

	if (c->is_read || !c->told->has_before || is_new(h) ||
	    image_is_delete(c->image) || !image_is_whole(c->image))
		return false;
	return is_at_rest(r) || (is_offered(r) && r->maker == c->maker &&
				 image_is_delete(r->image));
}

/* Returns true if the candidate is a different row than the key's owner. */
static bool is_rival(const struct hearing *h)
{
	const struct ledger_claim *c = &h->claim;
	const struct ledger_row *r = h->r;
	const bool is_holder = h->holding.holders & h->bit;

	if (!(h->t->table->parts & h->bit))
		return false;
	if (is_at_rest(r))
		return h->holding.is_known && is_unheld(h);
	if (is_offered(r))
		return !c->is_read &&
		       ((h->holding.rivals & h->bit) || is_new(h));
	if (image_is_same(r->image, c->image))
		return false;
	/* The original row is still being resent to the rewound side. */
	if (h->t->is_source_rewound && is_new(h) &&
	    !image_is_delete(r->image) && row_last(r, c->maker) >= r->index)
		return true;
	if (!h->is_foreign)
		return false;
	/* The change would otherwise silently replace the row that was read. */
	if (is_only_found(h) &&
	    leftover_returns(h->t, r, c, (struct bytes){0}, c->image))
		return true;
	if (c->is_read)
		return c->origin == ORIGIN_LOAD && !r->is_read &&
		       (homes_of(h->t, c->image).in & h->bit);
	/* While a delete is under way to it, it still has the row. */
	return (h->holding.rivals & h->bit) ||
	       (is_new(h) && !is_holder && !row_last(r, c->maker));
}

/* -- a claim --------------------------------------------------------------- */
static void note_maker(struct hearing *h, bool is_a_rival)
{
	const struct ledger_claim *c = &h->claim;

	if (!h->holding.is_known &&
	    (is_new(h) || (c->is_read && c->origin == ORIGIN_LOAD)))
		h->holding.holders = 0;
	if (!image_is_delete(c->image))
		h->holding.holders |= h->bit;
	if (is_a_rival)
		h->holding.rivals |= h->bit;
	else if (!c->is_read)
		h->holding.rivals &= ~h->bit;
	register_put(h->t, c->told->key, &h->holding);
}

/* Gives the lowest rank to a side's ABSENT for a row that it should not
 * hold. */
static void discount_read(struct hearing *h)
{
	if (h->is_foreign)
		row_note(h->r, ROW_LACKS, h->bit);
	if (image_is_delete(h->claim.image) && (h->t->table->parts & h->bit) &&
	    (h->is_foreign || !(h->holding.holders & h->bit)))
		h->claim.origin = ORIGIN_RESTORE;
}

/* Returns the sides that wrongly have or lack the row: the origin if it moved
 * the row out of its filter, or any side after `holds` has changed. A winner
 * that was only read may be stale, so it removes nothing from other sides. */
static connection_set find_astray(const struct hearing *h)
{
	const struct ledger_row *r = h->r;

	if (!r->is_known || image_is_delete(r->image))
		return 0;
	const struct comparison_homes homes = homes_of(h->t, r->image);
	const connection_set astray =
		(register_get(h->t, h->claim.told->key).holders ^ homes.in) &
		h->t->table->parts & ~homes.unknown;

	return r->is_read ? astray & h->bit & ~homes.in : astray;
}

/* Corrects the sides that wrongly have or lack the row. Returns false if none
 * do. */
static bool settle(struct hearing *h)
{
	struct ledger_turn *t = h->t;
	const connection_set astray = find_astray(h);

	if (astray && paused_is_on(t) && !h->r->is_read) {
		row_note(h->r, ROW_OWED, astray);
	} else if (astray) {
		turn_speak_own(t);
		verdict_send(t, h->r, astray);
	}
	return astray != 0;
}

void rival_claim(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c)
{
	struct hearing h = {.t = t,
			    .r = r,
			    .claim = *c,
			    .bit = catalog_bit(c->maker),
			    .holding = register_get(t, c->told->key)};

	if (r->is_known && !image_is_delete(r->image)) {
		const struct comparison_homes homes = homes_of(t, r->image);
		h.is_foreign = !((homes.in | homes.unknown) & h.bit);
	}
	const bool is_a_rival = is_rival(&h);
	const bool is_edit = is_a_rival && is_leftover_edit(&h);
	const bool may_refute = r->maker != c->maker && !c->is_read;
	bool is_saved = false;

	if (!is_a_rival && leftover_delete(t, r, c))
		return;
	if (c->is_read)
		discount_read(&h);
	else if (!is_a_rival && !is_new(&h))
		leftover_distrust(t, r, c);
	note_maker(&h, is_a_rival && !is_edit);
	if (is_edit) {
		rewound_offer(t, r, c);
	} else if (is_a_rival &&
		   (is_at_rest(r) || (is_offered(r) && !may_refute))) {
		offer(&h);
	} else if (is_a_rival) {
		lose(&h);
	} else if (!may_refute || !rival_refute(t, r, c)) {
		batch_claim(t, r, &h.claim);
		is_saved = true;
	}
	if (settle(&h) || !is_saved)
		turn_save(t, r);
}

void rival_empty(struct ledger_turn *t, const struct ledger_claim *c)
{
	struct ledger_claim gone = *c;
	struct value_buf key = {0};

	turn_emit(t, 0, (struct bytes){0});
	gone.is_own = false;
	gone.told = NULL;
	while (register_next(t, c->maker, &key)) {
		const struct bytes name = {key.data, key.len};
		struct ledger_row *r = verdict_load(t, name);

		t->m->image.len = 0;
		gone.image =
			image_delete(&t->m->image, t->table->table->id, name);
		if (!is_offered(r))
			batch_claim(t, r, &gone);
	}
	value_buf_free(&key);
}
