/* If a row is in flight, its winning version shows whether a rewound side's
 * change started from an outdated row. Otherwise the ledger has nothing to
 * compare with, so it offers the change: it is sent as a READ (ORIGIN_EDIT),
 * which overwrites nothing. A side that has a different row reports it, and the
 * change is then resolved. If no side has the row, the READ simply inserts
 * it. */
#include "cluster/core/ledger/resync/gap/rewound.h"

#include <stdio.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/level.h"

/* A change of the rewound side, or several in a row. */
struct edit {
	uint32_t maker;
	int64_t stamp_us;
	struct bytes image;
	struct bytes base;  /* the row that it was made from; empty: unknown */
	struct bytes first; /* the first of several that was offered */
	bool is_new;        /* its maker had no such row */
};

/* -- images ---------------------------------------------------------------- */
static struct value *values_of(struct ledger_turn *t, struct bytes image,
			       struct change *c)
{
	CHECK(!change_decode(image, c));
	struct value *values =
		arena_alloc(&t->m->arena, (c->n_values + 1) * sizeof *values);

	CHECK(!change_values(c, values));
	return values;
}

/* Encodes a change with the table and key of `like`, in the arena. */
static struct bytes encode(struct ledger_turn *t, const struct change *like,
			   struct change_row row)
{
	struct value_buf buf = {0};

	row.table_id = like->table_id;
	row.key = like->key;
	row.n_values = row.values ? like->n_values : 0;
	change_encode(&buf, &row);
	const struct bytes out = {arena_copy(&t->m->arena, buf.data, buf.len),
				  buf.len};
	value_buf_free(&buf);
	return out;
}

struct bytes rewound_base(struct ledger_turn *t, const struct ledger_claim *c)
{
	struct change now;

	if (!c->told->has_before || image_is_delete(c->image))
		return (struct bytes){0};
	struct value *values = values_of(t, c->image, &now);
	struct value *was =
		arena_alloc(&t->m->arena, (now.n_values + 1) * sizeof *was);

	CHECK(now.n_values == c->told->n_values);
	CHECK(!change_before(c->told, was));
	for (uint32_t i = 0; i < now.n_values; i++)
		if (value_is_told(&was[i]))
			values[i] = was[i];
	return encode(t, &now,
		      (struct change_row){.op = now.op, .values = values});
}

bool rewound_is_alike(struct ledger_turn *t, struct bytes a, struct bytes b)
{
	const Synod__Definition__Table *table = t->table->table;
	struct change x, y;

	if (!a.len || image_is_delete(a) || image_is_delete(b))
		return false;
	const struct value *left = values_of(t, a, &x);
	const struct value *right = values_of(t, b, &y);

	for (uint32_t i = 0; i < x.n_values && i < y.n_values; i++)
		if (!(i < table->n_fields && table->fields[i]->is_retired) &&
		    value_is_told(&left[i]) && value_is_told(&right[i]) &&
		    !value_equal(&left[i], &right[i]))
			return false;
	return true;
}

/* -- edits ----------------------------------------------------------------- */
static struct edit edit_of_claim(struct ledger_turn *t,
				 const struct ledger_claim *c)
{
	return (struct edit){.maker = c->maker,
			     .stamp_us = c->stamp_us,
			     .image = c->image,
			     .base = rewound_base(t, c),
			     .first = c->image,
			     .is_new = arbitration_is_insert(t, c)};
}

static struct edit edit_of_head(const struct ledger_row *r)
{
	struct edit e = {.maker = r->maker,
			 .stamp_us = r->stamp_us,
			 .image = r->image,
			 .is_new = r->is_insert};

	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index == ROW_BASE)
			e.base = r->olds[i].image;
		else if (r->olds[i].index == ROW_FIRST)
			e.first = r->olds[i].image;
	return e;
}

static struct ledger_claim claim_of(const struct ledger_turn *t,
				    const struct edit *e)
{
	return (struct ledger_claim){.maker = e->maker,
				     .ordinal = t->ordinal,
				     .stamp_us = e->stamp_us,
				     .image = e->image};
}

/* Returns the other unfiltered sides, which can report any row of the table. */
static connection_set witnesses(const struct ledger_turn *t, uint32_t maker)
{
	return t->table->sources & t->table->targets & ~t->table->parts &
	       ~catalog_bit(maker);
}

/* Returns the sides to ask for the row. For a rewound hub, these are the sites
 * that hold it. */
static connection_set find_asked(const struct ledger_turn *t,
				 const struct ledger_claim *c)
{
	const connection_set whole = witnesses(t, c->maker);

	if (whole || !t->table->parts)
		return whole;
	return part_holders(t, c->told->key) & t->table->sources &
	       t->table->targets & ~catalog_bit(c->maker);
}

static void journal_rewound(struct ledger_turn *t, struct ledger_row *r,
			    const struct ledger_claim *c,
			    struct journal_verdict j)
{
	struct vvec vector = {.n = 0};

	vvec_raise(&vector, c->maker, t->w->index);
	j.vector = &vector;
	r->n_open += j.verdict->is_open;
	journal_add(t, r, c, &j);
}

/* Ensures that this entry sends the winner to the origin. An earlier delivery
 * may have been reapplied over its change without the ledger learning of it. */
static void send_back(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	const connection_set bit = catalog_bit(c->maker) & t->table->targets;

	if (!bit || row_last(r, c->maker) == t->w->index)
		return;
	/* Emit the candidate first, or the resend would replace its
	 * delivery. */
	if (c->is_own)
		turn_speak_own(t);
	verdict_resend(t, r, bit);
}

/* -- resolving against a winner that the origin may have lost -------------- */
void rewound_note_rival(struct ledger_row *r, uint32_t maker,
			struct bytes image)
{
	row_remember(r,
		     &(struct row_old){ROW_RIVAL, catalog_bit(maker), image});
}

static bool has_rival(const struct ledger_row *r, uint32_t maker)
{
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].index == ROW_RIVAL &&
		    (r->olds[i].mask & catalog_bit(maker)))
			return true;
	return false;
}

static void dismiss_rival(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c)
{
	verdict_dismiss(t, r, c);
	rewound_note_rival(r, c->maker, c->image);
}

static void lose_key(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *c, bool is_asked)
{
	struct policy_verdict v = {.is_a_winner = true,
				   .is_open = is_asked,
				   .rule = is_asked ? "queue" : "restore"};

	snprintf(
		v.reason, sizeof v.reason,
		"a restored side inserted a row with the key of a row that it had lost; "
		"the existing row stays%s",
		is_asked ? " until manually resolved" AMEND_ADVICE : "");
	if (!image_is_delete(c->image))
		journal_rewound(
			t, r, c,
			(struct journal_verdict){.kind = CONFLICT_INSERT_INSERT,
						 .verdict = &v});
	dismiss_rival(t, r, c);
}

/* Handles a further change to a losing row without asking the operator
 * again. */
static void lose_again(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c)
{
	const bool is_new = arbitration_is_insert(t, c);

	if (!is_new && amend_rival(t, c))
		dismiss_rival(t, r, c);
	else
		lose_key(t, r, c, is_new);
}

/* Lets a delete, or an update without a before image, win without consulting
 * the rules. It probably started from the winner, but that is not certain, so
 * the replaced version is journaled. */
static void prevail(struct ledger_turn *t, struct ledger_row *r,
		    const struct ledger_claim *c)
{
	const struct policy_verdict v = {
		.rule = "edit",
		.reason =
			"the change was written after a restore, "
			"and it is unknown whether that side had the other version"};

	journal_rewound(
		t, r, c,
		(struct journal_verdict){.kind = CONFLICT_GAP, .verdict = &v});
	verdict_crown(t, r, c, verdict_audience(t, r, c));
	send_back(t, r, c);
}

static void arbitration(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	row_confirm(r);
	row_note(r, ROW_LACKS, catalog_bit(c->maker));
	arbitration_head(t, r, c);
	send_back(t, r, c);
}

/* Encodes the edit as one change with a before image. Returns false if it has
 * no usable base. */
static bool encode_edit(struct ledger_turn *t, const struct edit *e,
			struct change *out)
{
	struct change now, was;

	if (!e->base.len || image_is_delete(e->image))
		return false;
	const struct change_row row = {.op = CHANGE_PUT,
				       .values = values_of(t, e->image, &now),
				       .before = values_of(t, e->base, &was)};

	return was.n_values == now.n_values &&
	       !change_decode(encode(t, &now, row), out);
}

/* Installs a side's reported row as a winner that has not been delivered
 * yet. */
static void set_head(struct ledger_turn *t, struct ledger_row *r,
		     const struct ledger_claim *there)
{
	struct bytes image =
		image_overlay(&t->m->image, r->image, there->image);

	row_crown(r, &(struct row_head){.index = t->w->index,
					.ordinal = there->ordinal,
					.maker = there->maker,
					.stamp_us = there->stamp_us,
					.origin = r->origin,
					.image = image});
	row_note(r, ROW_OWED, r->sent);
	row_forget_olds(r);
	r->vector.n = 0;
	r->credits = (struct bytes){0};
	vvec_raise(&r->vector, there->maker, t->w->index);
}

/* Resolves an offered change against the row that another side has. may_be_own
 * means that an earlier offer may have inserted that row. */
static void decide(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *there, bool may_be_own)
{
	const bool has_own = r->has & catalog_bit(r->maker);
	struct edit e = edit_of_head(r);
	struct ledger_claim c = claim_of(t, &e);
	struct change told;

	/* The other side has got the new row, and changed that. */
	if (e.is_new && there->told &&
	    rewound_is_alike(t, rewound_base(t, there), e.first)) {
		e.base = e.first;
		e.is_new = false;
	}
	if (rewound_is_alike(t, e.base.len ? e.base : e.image, there->image) ||
	    ((may_be_own || !e.base.len) &&
	     rewound_is_alike(t, e.first, there->image)) ||
	    (image_is_delete(there->image) &&
	     (e.is_new || image_is_delete(e.image)))) {
		verdict_crown(t, r, &c, verdict_audience(t, r, &c));
		if (!has_own)
			send_back(t, r, &c);
		return;
	}
	set_head(t, r, there);
	c.told = encode_edit(t, &e, &told) ? &told : NULL;
	if (e.is_new)
		lose_key(t, r, &c, !image_is_delete(e.image));
	else if (leftover_is_deleted(t, r, &c))
		leftover_dismiss(t, r, &c);
	else if (c.told || !there->is_read ||
		 leftover_returns(t, r, &c, (struct bytes){0}, c.image))
		arbitration(t, r, &c);
	else
		prevail(t, r, &c);
}

/* -- offers ---------------------------------------------------------------- */
/* Sends an ABSENT, which writes nothing and makes each side report its row. */
static void ask(struct ledger_turn *t, struct ledger_row *r,
		const struct ledger_claim *c, connection_set mask)
{
	const struct row_delivery d = {
		.index = t->w->index, .ordinal = t->ordinal, .is_read = true};

	if (!mask)
		return;
	turn_emit_aside(
		t, mask,
		encode(t, c->told, (struct change_row){.op = CHANGE_ABSENT}));
	row_deliver_all(r, mask, &d);
}

/* Returns the sites that hold the row but whose filters exclude the offer. They
 * must be asked separately. */
static connection_set find_unoffered(struct ledger_turn *t,
				     const struct ledger_claim *c,
				     struct bytes image)
{
	struct change offered;

	if (!t->table->parts || image_is_delete(image))
		return 0;
	CHECK(!change_decode(image, &offered));
	return find_asked(t, c) & t->table->parts & ~part_homes(t, &offered).in;
}

static void offer(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c, const struct edit *e)
{
	const connection_set others =
		t->table->targets & ~catalog_bit(e->maker);
	struct ledger_claim read = *c;

	read.image = e->image;
	read.is_read = true;
	read.origin = ORIGIN_EDIT;
	verdict_crown(t, r, &read, 0);
	r->is_insert = e->is_new;
	row_note(r, ROW_UNJUDGED, r->judged);
	row_forget_olds(r);
	row_remember(r, &(struct row_old){ROW_BASE, 0, e->base});
	row_remember(r, &(struct row_old){ROW_FIRST, 0, e->first});
	ask(t, r, c, find_unoffered(t, c, e->image));
	part_offer(t, r, others);
}

/* Merges the candidate with the offer. This is needed if an older delivery
 * overwrote the offered row and the candidate started from that. */
static struct bytes combine(struct ledger_turn *t, struct ledger_row *r,
			    const struct ledger_claim *c, struct bytes base)
{
	const struct merge_input in = {
		.catalog = t->w->catalog,
		.table = t->table,
		.a = {r->maker, r->stamp_us, r->image, false},
		.b = {c->maker, c->stamp_us, c->image, false},
		.base = base,
		.level = t->w->level};
	struct merge_outcome out;

	merge_decide(&in, &t->m->arena, &out);
	if (out.is_contested)
		journal_rewound(
			t, r, c,
			(struct journal_verdict){.verdict = &out.verdict,
						 .base = base,
						 .merge = &out});
	return out.result;
}

/* Extends an offer whose row was changed again before any side answered. */
static void offer_again(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	const connection_set bit = catalog_bit(c->maker);
	const struct bytes base = rewound_base(t, c);
	const bool is_torn = base.len && !rewound_is_alike(t, base, r->image);
	const bool has_own = (r->has & bit) && !is_torn;
	struct edit e = edit_of_head(r);

	e.maker = c->maker;
	e.image = is_torn ? combine(t, r, c, base) : c->image;
	/* Drop the heir: the key may belong to another row on the other sides,
	 * whose references must not move. */
	if (image_is_delete(e.image))
		e.image = encode(t, c->told,
				 (struct change_row){.op = CHANGE_DELETE});
	offer(t, r, c, &e);
	if (!has_own)
		row_note(r, ROW_LACKS, bit);
}

void rewound_ask(struct ledger_turn *t, struct ledger_row *r,
		 const struct ledger_claim *c)
{
	ask(t, r, c, find_asked(t, c));
}

void rewound_offer(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c)
{
	const struct edit e = edit_of_claim(t, c);

	/* A side does not answer a READ that equals its row. Ask explicitly,
	 * because equal increments of a counter must both count. */
	if (arbitration_is_sum(t, r, c))
		ask(t, r, c,
		    find_asked(t, c) & ~find_unoffered(t, c, c->image));
	offer(t, r, c, &e);
}

bool rewound_answer(struct ledger_turn *t, struct ledger_row *r,
		    const struct ledger_claim *there, bool may_be_own)
{
	if (!row_is_edit(r))
		return false;
	decide(t, r, there, may_be_own);
	return true;
}

/* -- processing a candidate ------------------------------------------------ */
/* A READ can carry neither a partial row nor a key change. A site's insert
 * needs no offer here, because it has been checked against the register. */
bool rewound_may_offer(const struct ledger_turn *t,
		       const struct ledger_claim *c)
{
	return find_asked(t, c) && image_is_whole(c->image) &&
	       !c->told->is_key_changed &&
	       !(arbitration_is_insert(t, c) &&
		 (t->table->parts & catalog_bit(c->maker)));
}

static bool take_at_rest(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c)
{
	if (!rewound_may_offer(t, c))
		return false;
	rewound_offer(t, r, c);
	return true;
}

/*
 * Does only its origin have the winner? If the rewind has undone it there, no
 * side is left that could report it.
 */
static bool is_undelivered(const struct ledger_turn *t,
			   const struct ledger_row *r)
{
	return t->w->level >= LEVEL_JOURNAL && !r->is_read &&
	       r->has == maker_bit(r->maker);
}

/* Compares the change's base with the winner, because the recorded fact that a
 * rewound side has the winner cannot be trusted. */
static bool take_in_flight(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c)
{
	const struct edit e = edit_of_claim(t, c);
	const bool has_head = r->has & catalog_bit(c->maker);

	if (image_is_delete(r->image) || row_is_only_read(r, c->maker) ||
	    rewound_is_alike(t, e.base, r->image) ||
	    (!e.base.len && image_is_same(r->image, c->image)))
		return false;
	if (e.is_new)
		lose_key(t, r, c, true);
	else if (has_head ? e.base.len > 0 : r->is_read)
		arbitration(t, r, c);
	else if (has_head &&
		 (r->maker != c->maker || image_is_delete(c->image) ||
		  is_undelivered(t, r)))
		prevail(t, r, c);
	else
		return false;
	return true;
}

/* Returns true if nothing is in flight except the origin's own resynchronized
 * row. */
static bool is_at_rest(const struct ledger_row *r, uint32_t maker)
{
	return !r->is_known ||
	       (r->is_read && r->origin == ORIGIN_RESTORE && r->maker == maker);
}

/* Returns true if the candidate continues an offer that no unfiltered side has
 * yet. It comes from the offer's origin, or from a site that received the
 * offer. */
static bool continues_offer(const struct ledger_turn *t,
			    const struct ledger_row *r,
			    const struct ledger_claim *c)
{
	const connection_set whole = witnesses(t, r->maker);

	return !(r->has & whole) && (whole || r->maker == c->maker);
}

/* Returns true if the candidate's origin began the offer that another site has
 * continued. Its row is then not an answer. */
static bool has_offered(const struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c)
{
	return continues_offer(t, r, c) && vvec_get(&r->vector, c->maker) != 0;
}

bool rewound_take(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c)
{
	if (c->is_read || !c->told || t->is_emptied)
		return false;
	const bool has_head = r->has & catalog_bit(c->maker);

	if (row_is_edit(r) && r->maker != c->maker && !has_head &&
	    !has_offered(t, r, c))
		decide(t, r, c, false);
	else if (row_is_edit(r) && continues_offer(t, r, c))
		offer_again(t, r, c);
	else if (!has_head && has_rival(r, c->maker) &&
		 !image_is_delete(r->image))
		lose_again(t, r, c);
	else if (!t->is_source_rewound)
		return false;
	else if (is_at_rest(r, c->maker))
		return take_at_rest(t, r, c);
	else
		return take_in_flight(t, r, c);
	return true;
}
