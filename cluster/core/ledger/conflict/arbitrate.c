/* Resolves a conflict between a row's winning version (the head) and a
 * concurrent candidate version (the claim). merge.h decides whether the winner
 * stays, is replaced, or is merged with the candidate.
 *
 * A merged row is a new version that no side has yet, so it is sent to all
 * sides. A change that a side makes before the merged row arrives is merged in
 * the same way. It is journaled only if a field was contested, or if that side
 * had not seen all versions that went into the merge. attribution.h tracks the
 * last writer of each field, and ancestor.h the base of a merge. */
#include "cluster/core/alerts/loss.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/backfill/inner.h"
#include "cluster/core/ledger/conflict/ancestor.h"
#include "cluster/core/ledger/conflict/attribution.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/counter.h"
#include "proto/level.h"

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
		stranger_carry(t, r, &both, attribution_of_merge(t, r, c, out));
	struct vvec vector;

	vvec_copy(&vector, &r->vector);
	verdict_crown(t, r, &both, t->table->targets);
	vvec_copy(&r->vector, &vector);
	r->maker = maker;
	r->credits = credits;
}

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

	if (!ancestor_is_needed(t))
		return d;
	d.base = ancestor_of(t, r, c);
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
	if (!ancestor_is_kept(t) || !c->told || c->told->has_before ||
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
		ancestor_remember_loser(t, r, c, base);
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
