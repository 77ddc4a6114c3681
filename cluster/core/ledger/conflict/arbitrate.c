/* Resolves a conflict between a row's winning version (the head) and a
 * concurrent candidate version (the claim). merge.h decides whether the winner
 * stays, is replaced, or is merged with the candidate.
 *
 * A merged row is a new version that no side has yet, so it is sent to all
 * sides. A change that a side makes before the merged row arrives is merged in
 * the same way. It is journaled only if a field was contested, or if that side
 * had not seen all versions that went into the merge. row/credits.h tracks the
 * last writer of each field. */
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/change_view.h"
#include "proto/counter.h"
#include "proto/level.h"
#include "proto/value_scan.h"

static bool is_merging(const struct ledger_turn *t)
{
	return t->table->is_two_way && !policy_of(t->table)->is_whole;
}

/* Are some of the table's updates merged against the rows of `base: keep`? */
static bool merges_by_kept_base(const struct ledger_turn *t)
{
	return t->w->level >= LEVEL_DEPLOYS && t->table->sync->keeps_base &&
	       t->table->silent && is_merging(t);
}

/* -- what a claim was made from -------------------------------------------- */
/* Returns the row that the candidate was derived from, or empty if unknown. */
static struct bytes base_of(struct ledger_turn *t, const struct ledger_row *r,
			    const struct ledger_claim *c)
{
	connection_set bit = maker_bit(c->maker);

	if (!c->told || c->is_read || c->told->is_insert ||
	    image_is_delete(c->image))
		return (struct bytes){0};
	if (c->told->has_before)
		return change_base(c->told, &t->m->arena);
	if (r->is_known && (r->has & bit))
		return image_is_row(r->image) ? r->image : (struct bytes){0};
	/* Other sides have versions on record for gap/uncaptured.h alone. */
	if (t->w->level >= LEVEL_UNCAPTURED && !(t->table->silent & bit))
		return (struct bytes){0};
	for (size_t i = 0; i < r->n_olds; i++)
		if (r->olds[i].mask & bit)
			return t->w->level < LEVEL_UNCAPTURED ||
					       image_is_row(r->olds[i].image)
				       ? r->olds[i].image
				       : (struct bytes){0};
	return (struct bytes){0};
}

/* A whole row may have absent values, whose base must not be forgotten. */
static struct bytes base_to_complete(struct ledger_turn *t,
				     const struct ledger_row *r,
				     const struct ledger_claim *c)
{
	if (c->told->op == CHANGE_PATCH && !c->told->has_before)
		return base_of(t, r, c);
	if (c->told->op == CHANGE_PUT && r->n_olds &&
	    absent_gainers(t, r->olds[0].image, c->image))
		return r->olds[0].image;
	return (struct bytes){0};
}

void arbitration_complete(struct ledger_turn *t, struct ledger_row *r,
			  struct ledger_claim *c)
{
	if (t->w->level < LEVEL_PATCH_MERGE || r->is_known ||
	    !t->table->sync->keeps_base || !is_merging(t))
		return;
	const struct bytes base = base_to_complete(t, r, c);
	struct value_buf buf = {0};

	if (base.len == 0 || !image_is_row(base))
		return;
	const struct bytes whole = absent_overlay(
		t, &buf, backfill_hide_undecided(t, r, base), c->image);

	c->image = (struct bytes){
		arena_copy(&t->m->arena, whole.data, whole.len), whole.len};
	value_buf_free(&buf);
}

bool arbitration_may_be_completed(const struct ledger_turn *t,
				  const struct ledger_row *r)
{
	if (t->w->level < LEVEL_COMPLETE_LOG || !t->table->sync->keeps_base ||
	    !is_merging(t) || !r->maker || r->is_read ||
	    !image_is_row(r->image))
		return false;
	const Synod__Definition__Side *side = catalog_side(t->table, r->maker);

	for (size_t i = 0; i < t->table->table->n_fields; i++)
		if (!(absent_sides_with(t->table->table, i) &
		      catalog_bit(r->maker)))
			return true;
	/* It may have gained a column since. */
	return !side || side->n_altered;
}

/* -- credits -------------------------------------------------------------- */
static struct credit *find_credit(struct credits *m, uint32_t field)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field == field)
			return &m->list[i];
	return NULL;
}

/* Records that the candidate wrote the field. A descendant's timestamp is
 * raised above its ancestor's, so that a slow clock cannot reverse their
 * order. */
static void set_credit(struct credits *m, uint32_t field,
		       const struct ledger_claim *c, bool is_descendant)
{
	struct credit *credit = find_credit(m, field);
	int64_t was = credit ? credit->stamp_us : m->rest.stamp_us;
	int64_t now = c->stamp_us;

	if (is_descendant && now != POLICY_NO_STAMP && now <= was)
		now = was + 1;
	if (!credit)
		credit = &m->list[m->n++];
	*credit = (struct credit){field, c->maker, now};
}

/* Forgets the contributors to a merged row, which the candidate supersedes. */
static void drop_shares(struct credits *m)
{
	size_t n = 0;

	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field != CREDIT_SHARE)
			m->list[n++] = m->list[i];
	m->n = n;
}

/* Credits the candidate with each field in which it differs from its base. */
static struct bytes credit_claim(struct ledger_turn *t,
				 const struct ledger_row *r,
				 const struct ledger_claim *c,
				 struct bytes base)
{
	bool is_descendant = r->is_known && (r->has & maker_bit(c->maker));
	const struct change was = image_decode(base),
			    now = image_decode(c->image);
	struct credits m;

	uint32_t n = now.n_values < was.n_values ? now.n_values : was.n_values;
	struct value_reader a = value_reader(was.values);
	struct value_reader b = value_reader(now.values);
	credits_read(t, r, n, &m);
	drop_shares(&m);
	for (uint32_t i = 0; i < n; i++) {
		const struct bytes x = value_take_encoded(&a);
		const struct bytes y = value_take_encoded(&b);

		CHECK(x.len && y.len);
		if (!value_encoded_is_told(x) || !value_encoded_is_told(y) ||
		    (x.len == y.len && memcmp(x.data, y.data, x.len) == 0))
			continue;
		set_credit(&m, i, c, is_descendant);
	}
	return credits_write(t, &m);
}

static struct value *values_of_image(struct ledger_turn *t, struct bytes image,
				     uint32_t n)
{
	const struct change c = image_decode(image);
	struct value *values = arena_alloc(
		&t->m->arena, (c.n_values + n + 1) * sizeof *values);

	CHECK(!change_values(&c, values));
	for (uint32_t i = c.n_values; i < n; i++)
		values[i] = (struct value){.state = VALUE_ABSENT};
	return values;
}

struct bytes arbitration_credit_answer(struct ledger_turn *t,
				       const struct ledger_row *r,
				       const struct ledger_version *b,
				       struct bytes answer)
{
	const uint32_t n = image_decode(answer).n_values;
	const struct value *said = values_of_image(t, answer, n);
	const struct value *head = values_of_image(t, r->image, n);
	const struct value *came = values_of_image(t, b->change, n);
	const struct ledger_claim of_b = {.maker = b->connection_id,
					  .stamp_us = b->stamp_us};
	const struct ledger_claim of_none = {.stamp_us = t->time_us};
	struct credits m;

	credits_read(t, r, n, &m);
	drop_shares(&m);
	for (uint32_t i = 0; i < n; i++)
		if (value_is_told(&said[i]) && !value_equal(&said[i], &head[i]))
			set_credit(&m, i,
				   value_equal(&said[i], &came[i]) ? &of_b
								   : &of_none,
				   false);
	return credits_write(t, &m);
}

/* -- the head changes ------------------------------------------------------ */
/* Saves the winning version as an earlier one. This must precede its
 * replacement, which also resets the set of sides that have it. */
static void remember_head(const struct ledger_turn *t, struct ledger_row *r,
			  connection_set successor)
{
	const connection_set tracked = uncaptured_tracked(t);
	const struct row_old old = {
		r->index, r->has & (t->table->silent | tracked) & ~successor,
		r->image};

	r->has_archive |= r->is_known && merges_by_kept_base(t);
	if (r->is_known && tracked)
		row_remember_exactly(r, &old);
	else if (r->is_known && is_merging(t) && t->table->silent &&
		 image_is_row(r->image))
		row_remember(r, &old);
}

struct bytes arbitration_credit_change(struct ledger_turn *t,
				       const struct ledger_row *r,
				       const struct ledger_claim *c)
{
	const struct bytes base = base_of(t, r, c);

	return base.len ? credit_claim(t, r, c, base) : base;
}

void arbitration_follow(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c)
{
	const connection_set bit = maker_bit(c->maker);
	struct bytes base = {0}, credits = {0};

	if (is_merging(t)) {
		base = base_of(t, r, c);
		if (base.len && !stranger_is(t, r, c, base))
			credits = credit_claim(t, r, c, base);
		r->credits = stranger_carry(t, r, c, credits);
	}
	uncaptured_track(t, r, c, base);
	remember_head(t, r, bit);
	if (is_merging(t) || t->w->level >= LEVEL_UNCAPTURED)
		row_remember(r, &(struct row_old){.mask = bit});
}

/* Remembers the row that the candidate's origin has instead of the winner. */
static void remember_claim(struct ledger_turn *t, struct ledger_row *r,
			   const struct ledger_claim *c, struct bytes base)
{
	const bool is_of_all = t->w->level >= LEVEL_UNCAPTURED;
	struct row_old own = {ROW_OWN, maker_bit(c->maker), c->image};
	struct value_buf buf = {0};

	if (!is_of_all && !(is_merging(t) && (t->table->silent & own.mask)))
		return;
	if (!image_is_whole(own.image) && base.len) {
		const struct bytes whole =
			absent_overlay(t, &buf, base, own.image);

		own.image = (struct bytes){
			arena_copy(&t->m->arena, whole.data, whole.len),
			whole.len};
	}
	value_buf_free(&buf);
	if (is_of_all ? !image_is_whole(own.image) : !image_is_row(own.image))
		own.image = (struct bytes){0};
	if (uncaptured_tracked(t))
		row_remember_exactly(r, &own);
	else
		row_remember(r, &own);
}

/* Credits each field of a merged row to the version that supplied it. */
static struct bytes credit_both(struct ledger_turn *t,
				const struct ledger_row *r,
				const struct ledger_claim *c,
				const struct merge_outcome *out)
{
	struct credits m;

	credits_read(t, r, out->n_choices + 2, &m);
	for (size_t i = 0; i < out->n_choices; i++) {
		const struct ledger_choice *choice = &out->choices[i];
		if (choice->from != LEDGER_A)
			set_credit(&m, choice->field, c, false);
	}
	if (t->w->level >= LEVEL_SHARES) {
		if (!find_credit(&m, CREDIT_SHARE))
			credits_set(&m, &(struct credit){CREDIT_SHARE, r->maker,
							 r->stamp_us});
		credits_set(&m, &(struct credit){CREDIT_SHARE, c->maker,
						 c->stamp_us});
	}
	return credits_write(t, &m);
}

/* Makes the merged row the winner. No side has it yet, so all receive it. */
static void crown_both(struct ledger_turn *t, struct ledger_row *r,
		       const struct ledger_claim *c,
		       const struct merge_outcome *out)
{
	struct ledger_claim both = {.ordinal = c->ordinal,
				    .stamp_us = c->stamp_us,
				    .image = out->result};
	uint32_t maker = out->verdict.is_a_winner ? r->maker : c->maker;
	struct bytes credits =
		stranger_carry(t, r, &both, credit_both(t, r, c, out));
	struct vvec vector;

	vvec_copy(&vector, &r->vector);
	verdict_crown(t, r, &both, t->table->targets);
	vvec_copy(&r->vector, &vector);
	r->maker = maker;
	r->credits = credits;
}

/* -- conflicts ------------------------------------------------------------- */
/* Builds the candidate's version vector from the versions that its origin is
 * known to have seen, and the candidate itself. */
static void claim_vector(const struct ledger_turn *t,
			 const struct ledger_row *r,
			 const struct ledger_claim *c, struct vvec *out)
{
	uint64_t seen = turn_seen(t, c->maker);

	out->n = 0;
	for (size_t i = 0; i < r->vector.n; i++) {
		const struct vvec_item *item = &r->vector.items[i];
		if (item->connection_id != c->maker && item->index <= seen)
			vvec_raise(out, item->connection_id, item->index);
	}
	vvec_raise(out, c->maker, t->w->index);
}

/* Caps the timestamp of an earlier write by the candidate's own origin. Stream
 * order must prevail even if a timestamp was raised or a clock was set back. */
static void age_own(struct credit *m, const struct ledger_claim *c)
{
	if (m->connection_id == c->maker && m->stamp_us > c->stamp_us)
		m->stamp_us = c->stamp_us;
}

/* Returns true if contribution a wins over b under the table's rule. */
static bool is_stronger(const struct ledger_turn *t, const struct credit *a,
			const struct credit *b)
{
	const struct policy_case k = {t->w->catalog, t->table->sync,
				      policy_of(t->table)};
	struct policy_side x = {.connection_id = a->connection_id,
				.stamp_us = a->stamp_us};
	struct policy_side y = {.connection_id = b->connection_id,
				.stamp_us = b->stamp_us};
	struct policy_verdict v;

	policy_choose(&k, &x, &y, &v);
	return v.is_a_winner;
}

/* Returns the write that the candidate competes with if the row is resolved as
 * a whole. That is normally the winning version. For a merged row it is the
 * strongest contribution of another side, because the origin's own contribution
 * preceded the candidate, possibly in the same transaction. */
static struct credit rival_of(const struct ledger_turn *t,
			      const struct ledger_row *r,
			      const struct credits *m,
			      const struct ledger_claim *c)
{
	struct credit head = {CREDIT_SHARE, r->maker, r->stamp_us};
	const struct credit *rival = NULL;

	for (size_t i = 0; i < m->n; i++) {
		const struct credit *part = &m->list[i];
		if (part->field != CREDIT_SHARE ||
		    part->connection_id == c->maker)
			continue;
		if (!rival || is_stronger(t, part, rival))
			rival = part;
	}
	if (rival)
		return *rival;
	age_own(&head, c);
	return head;
}

/* SQLite does not distinguish inserts from other writes. But if its updates
 * carry a before image, a write without one is an insert or a REPLACE. */
bool arbitration_is_insert(const struct ledger_turn *t,
			   const struct ledger_claim *c)
{
	const struct change *told = c->told;

	if (!told || told->is_insert)
		return told != NULL;
	const Synod__Definition__Side *side = catalog_side(t->table, c->maker);
	return told->op == CHANGE_PUT && !told->has_before && side &&
	       side->tells_before &&
	       !catalog_tells_inserts(t->w->catalog, c->maker);
}

/* Describes the row that the candidate was derived from. */
struct descent {
	struct bytes base; /* empty if unknown or unrelated */
	bool is_insert;    /* it had no base, or an unrelated one */
	bool is_unmet;     /* resolve the row as a whole */
};

static struct descent descent_of(struct ledger_turn *t,
				 const struct ledger_row *r,
				 const struct ledger_claim *c)
{
	struct descent d = {.is_insert = arbitration_is_insert(t, c)};

	if (!is_merging(t))
		return d;
	d.base = base_of(t, r, c);
	if (d.base.len && stranger_is(t, r, c, d.base))
		d = (struct descent){.is_insert = true};
	d.is_unmet = d.is_insert && t->w->level >= LEVEL_SITES;
	return d;
}

static bool has_counter_value(struct ledger_turn *t, struct bytes image)
{
	const Synod__Definition__Table *table = t->table->table;
	const struct value *values = absent_values(t, image);

	for (size_t i = 0; i < table->n_fields; i++)
		if (counter_is(table->fields[i]) && value_is_told(&values[i]))
			return true;
	return false;
}

bool arbitration_lacks_counter_base(struct ledger_turn *t,
				    const struct ledger_row *r,
				    const struct ledger_claim *c)
{
	if (!merges_by_kept_base(t) || !c->told || c->told->has_before ||
	    !r->is_known || (r->has & maker_bit(c->maker)) || r->is_read ||
	    image_is_delete(r->image) || image_is_delete(c->image) ||
	    arbitration_is_insert(t, c))
		return false;
	for (size_t i = 0; i < r->n_olds; i++)
		if ((r->olds[i].mask & maker_bit(c->maker)) &&
		    image_is_whole(r->olds[i].image))
			return false;
	return has_counter_value(t, c->image);
}

static void report_unknown_base(const struct ledger_turn *t)
{
	const struct loss loss = {.table_id = t->table->table->id,
				  .time_us = t->time_us};

	(void)loss_raise(
		t->w, &loss,
		"a counter may lack increments, "
		"because a side updated a row in a version that was no longer known; "
		"the conflict journal has both rows");
}

/* Lets the delete win if an operator removed the row to resolve a unique
 * conflict before the candidate was captured. Returns true in that case. */
static bool is_dismissed(struct ledger_turn *t, const struct ledger_row *r,
			 const struct ledger_claim *c,
			 struct merge_outcome *out)
{
	struct credits m;

	if (!r->credits.len || !image_is_delete(r->image))
		return false;
	credits_read(t, r, 0, &m);
	const struct credit *credit =
		credits_find(&m, CREDIT_DISMISSED, c->maker);
	if (!credit || turn_seen(t, c->maker) >= (uint64_t)credit->stamp_us)
		return false;
	*out = (struct merge_outcome){
		.verdict =
			{.is_a_winner = true,
			 .a_stamp_us = r->stamp_us,
			 .rule = "delete-wins",
			 .reason =
				 "an operator gave its unique value to another row"},
		.is_contested = true,
		.result = r->image};
	return true;
}

static bool is_provisional(const struct ledger_turn *t,
			   const struct ledger_row *r)
{
	return r->n_open && t->w->level >= LEVEL_STILL;
}

/* A mirror's migrated side has inserted a row without deleting the one that
 * another side has just updated, so it has created the table again. Its counter
 * then repeats the old keys, and that needs no operator. Returns true in that
 * case. */
static bool replaces_old_row(const struct ledger_turn *t,
			     const struct ledger_row *r,
			     const struct ledger_claim *c,
			     const struct descent *d, struct merge_outcome *out)
{
	if (t->w->level < LEVEL_DEPLOYS ||
	    !migrated_is_side(t->table, c->maker) ||
	    !definition_is_numbered(t->table->table) || !d->is_insert ||
	    !(vvec_get(&r->vector, c->maker) ||
	      uncaptured_is_possible(t, c->maker)) ||
	    r->is_insert || image_is_delete(r->image) ||
	    image_is_delete(c->image) || is_provisional(t, r))
		return false;
	*out = (struct merge_outcome){
		.verdict =
			{.a_stamp_us = r->stamp_us,
			 .rule = "migration",
			 .reason =
				 "the migrated side has given the key to a new row"},
		.is_contested = true,
		.result = c->image};
	return true;
}

static void decide_fight(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_claim *c, const struct descent *d,
			 struct merge_outcome *out)
{
	struct merge_input in = {
		.catalog = t->w->catalog,
		.table = t->table,
		.a = {r->maker, r->stamp_us, r->image, r->is_key_changed},
		.b = {c->maker, c->stamp_us, c->image,
		      c->told && c->told->is_key_changed},
		.base = d->base,
		.level = t->w->level,
		.is_insert = d->is_insert,
		.is_unmet = d->is_unmet,
		.merges_patch = t->w->level >= LEVEL_PATCH_MERGE &&
				t->table->sync->keeps_base && d->base.len,
		.is_provisional = is_provisional(t, r),
		.is_lost = t->has_lost && r->is_insert &&
			   row_last(r, c->maker) == t->w->index,
	};
	struct credits credits;

	credits_read(t, r, 0, &credits);
	if (t->w->level >= LEVEL_SHARES) {
		struct credit rival = rival_of(t, r, &credits, c);
		in.a.connection_id = rival.connection_id;
		in.a.stamp_us = rival.stamp_us;
		age_own(&credits.rest, c);
		for (size_t i = 0; i < credits.n; i++)
			age_own(&credits.list[i], c);
	}
	if (r->credits.len) {
		in.credits = credits.list;
		in.n_credits = credits.n;
		in.rest = &credits.rest;
	}
	merge_decide(&in, &t->m->arena, out);
}

/* Overrides a resolution that would move a row back into the row filter of a
 * side that merely has not removed it yet. The conflict is left open. */
static void stay_handed_over(struct ledger_turn *t, const struct ledger_row *r,
			     const struct ledger_claim *c, struct bytes base,
			     struct merge_outcome *out)
{
	if (!out->is_of_both && out->verdict.is_a_winner)
		return;
	if (!leftover_returns(t, r, c, base,
			      out->is_of_both ? out->result : c->image))
		return;
	*out = (struct merge_outcome){
		.verdict =
			{.is_a_winner = true,
			 .is_open = true,
			 .a_stamp_us = r->stamp_us,
			 .rule = "queue",
			 .reason =
				 "a side changed a row that is no longer in its `holds` filter; "
				 "the row stays where it is until manually resolved"},
		.is_contested = true,
		.result = r->image};
}

void arbitration_head(struct ledger_turn *t, struct ledger_row *r,
		      const struct ledger_claim *c)
{
	const struct descent d = descent_of(t, r, c);
	const struct bytes base = d.base;
	const bool lacks_base = arbitration_lacks_counter_base(t, r, c);
	struct merge_outcome out;
	struct vvec vector;

	if (lacks_base)
		report_unknown_base(t);
	if (!is_dismissed(t, r, c, &out) &&
	    !replaces_old_row(t, r, c, &d, &out))
		decide_fight(t, r, c, &d, &out);
	stay_handed_over(t, r, c, base, &out);
	claim_vector(t, r, c, &vector);
	if (out.is_contested || lacks_base ||
	    vvec_compare(&r->vector, &vector) == VVEC_CONCURRENT)
		journal_add(t, r, c,
			    &(struct journal_verdict){.verdict = &out.verdict,
						      .vector = &vector,
						      .base = base,
						      .merge = &out});
	vvec_join(&r->vector, &vector);
	r->n_open += out.verdict.is_open;
	if (d.is_unmet && out.verdict.is_a_winner)
		stranger_lose(t, r, c);
	else if (d.is_unmet)
		stranger_depose(t, r);
	/* A winner that takes such a value from the loser is a merged row. */
	if (out.is_of_both || (!out.verdict.is_a_winner && base.len &&
			       backfill_misses_value(t, r, c)))
		crown_both(t, r, c, &out);
	else if (out.verdict.is_a_winner)
		verdict_dismiss(t, r, c);
	else
		verdict_crown(t, r, c, verdict_audience(t, r, c));
	if (!(r->has & maker_bit(c->maker)))
		remember_claim(t, r, c, base);
}

bool arbitration_is_sum(struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c)
{
	const Synod__Definition__Table *table = t->table->table;
	bool has_sums = false, has_scripts = false;

	for (size_t i = 0; i < table->n_fields; i++) {
		const Synod__Definition__Policy *p = table->fields[i]->policy;
		has_sums |=
			p &&
			p->rule == SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
		has_scripts |= (p ? p : policy_of(t->table))->rule ==
			       SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
	}
	return (has_sums || (has_scripts && is_provisional(t, r))) &&
	       descent_of(t, r, c).base.len > 0;
}
