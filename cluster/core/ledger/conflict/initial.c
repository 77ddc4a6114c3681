#include "cluster/core/ledger/conflict/initial.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/ledger/conflict/attribution.h"
#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"
#include "proto/lookup.h"

/* Which rules apply. A value that somebody wrote during the load is not an
 * initial one: only its column's authority overrules it. */
enum rule_scope { SCOPE_AUTHORITY, SCOPE_AUTOMATIC, SCOPE_ALL };

#define CHANGE_WINS \
	"a row that existed before the sync was concurrently changed on another side"

struct initial {
	struct ledger_turn *t;
	struct ledger_row *r;
	const struct ledger_claim *c;
	struct policy_verdict verdict; /* starts as that of the winning row */
	enum rule_scope scope;
	const struct value *before; /* of a change; NULL: unknown */
	/* An empty value of the winning row gives way, if this row, which its
	 * side had before the sync, is empty there too. Empty: none does. */
	struct bytes own;
	struct bytes linked; /* what the head was when it met the claim */
	/* If the head is a change: the fields that it has written. */
	const struct credits *written;
	struct value *own_values, *linked_values;
	struct value *a, *b, *out; /* the head, the claim, the result */
	uint32_t n;
	struct ledger_choice *choices;
	size_t n_choices;
	bool is_overruled; /* the result is not simply the winning row */
	bool erases_value; /* an empty column of the winning row remains */
	bool has_rules;    /* a column with a rule differs */
};

static bool asks_somebody(const Synod__Definition__Policy *p)
{
	return p->rule == SYNOD__DEFINITION__POLICY__RULE__QUEUE ||
	       p->rule == SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
}

bool initial_is_ruled(const Synod__Definition__Sync *sync,
		      const Synod__Definition__Field *field)
{
	const Synod__Definition__Policy *p = field->policy;

	if (field->is_retired || !p || field->authority_id)
		return !field->is_retired && field->authority_id;
	if (asks_somebody(p))
		return !sync->initial || !sync->initial->authority_id;
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS ||
	    p->rule == SYNOD__DEFINITION__POLICY__RULE__FIRST_WRITE_WINS)
		return p->by[0] != '\0';
	return p->rule != SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
}

bool initial_has_rules(const struct catalog_table *t)
{
	for (size_t i = 0; t->is_two_way && i < t->table->n_fields; i++)
		if (initial_is_ruled(t->sync, t->table->fields[i]))
			return true;
	return false;
}

static bool initial_fills_empty(const struct catalog_table *t)
{
	return t->is_two_way && t->sync->created_level &&
	       !policy_of(t)->is_whole;
}

bool initial_fills_in_load(const struct catalog_table *t)
{
	return initial_fills_empty(t) &&
	       !(t->sync->initial && t->sync->initial->authority_id);
}

/* -- one column ------------------------------------------------------------ */
static void choose_side(struct initial *m, struct ledger_choice *choice,
			bool is_claim)
{
	choice->from = is_claim ? LEDGER_B : LEDGER_A;
	m->out[choice->field] = (is_claim ? m->b : m->a)[choice->field];
}

static bool choose_by_time(struct initial *m,
			   const Synod__Definition__Policy *p,
			   struct ledger_choice *choice)
{
	const Synod__Definition__Table *table = m->t->table->table;
	const bool wants_later =
		p->rule == SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS;
	const size_t by = lookup_rule_field(table, p->by);

	if (by >= m->n)
		return false;
	const struct value *a = &m->a[by], *b = &m->b[by];

	if (a->state != VALUE_SET || b->state != VALUE_SET ||
	    a->type != b->type || value_compare(a, b) == 0)
		return false;
	choose_side(m, choice, (value_compare(a, b) < 0) == wants_later);
	return true;
}

/* A union of two lists that both started out empty removes nothing. Of a JSON
 * member that both have, b counts: that is the winning row, whichever came
 * first. */
static bool combine_values(struct initial *m,
			   const Synod__Definition__Field *field,
			   struct ledger_choice *choice)
{
	const uint32_t i = choice->field;
	const struct value empty = {.state = VALUE_NULL};
	const struct merge_values v = {
		.was = &empty,
		.a = m->verdict.is_a_winner ? &m->b[i] : &m->a[i],
		.b = m->verdict.is_a_winner ? &m->a[i] : &m->b[i],
		.has_objects = true,
		.is_tagged = strcmp(field->native, MERGE_TAGGED) == 0};
	struct value both;

	if (!merge_value(field->policy->rule, &v, &m->t->m->arena, &both))
		return false;
	m->out[i] = both;
	choice->from = value_equal(&both, &m->b[i]) ? LEDGER_B : LEDGER_BOTH;
	if (value_equal(&both, &m->a[i]))
		choice->from = LEDGER_A;
	return true;
}

/* A side that has the row exactly as it was first read reports nothing. So the
 * head keeps that value until the named side reports another one, which makes
 * the result independent of the order of the loads. */
static bool apply_rule(struct initial *m, const Synod__Definition__Field *field,
		       struct ledger_choice *choice)
{
	const Synod__Definition__Policy *p = field->policy;

	snprintf(choice->rule, sizeof choice->rule, "%s",
		 field->authority_id ? "authority" : policy_rule_name(p->rule));
	if (field->authority_id) {
		choose_side(m, choice, field->authority_id == m->c->maker);
		return true;
	}
	if (m->scope == SCOPE_AUTHORITY ||
	    (m->before && value_is_told(&m->before[choice->field])))
		return false;
	if (p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER) {
		choose_side(m, choice, p->prefer_id == m->c->maker);
		return true;
	}
	if (!asks_somebody(p))
		return p->by[0] ? choose_by_time(m, p, choice)
				: combine_values(m, field, choice);
	if (m->scope != SCOPE_ALL)
		return false;
	choose_side(m, choice, false);
	choice->is_open = m->verdict.is_open = true;
	m->verdict.is_script |=
		p->rule == SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
	return true;
}

bool initial_is_empty(const struct value *v)
{
	if (v->state != VALUE_SET || v->type != VALUE_TEXT)
		return v->state == VALUE_NULL;
	return merge_trim(v->bytes).len == 0;
}

static bool is_written_since_link(const struct initial *m, uint32_t i)
{
	return m->linked_values && value_is_told(&m->linked_values[i]) &&
	       !value_equal(&m->linked_values[i], &m->a[i]);
}

static bool has_credit(const struct credits *m, uint32_t field)
{
	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].field == field)
			return true;
	return false;
}

/* Columns that share a constraint come from one row. */
static bool is_fillable(const struct initial *m,
			const Synod__Definition__Field *field, uint32_t i)
{
	if (!m->own_values || field->is_retired || field->tie[0] ||
	    initial_is_empty(&m->a[i]) == initial_is_empty(&m->b[i]) ||
	    (m->before && value_is_told(&m->before[i])))
		return false;
	if (m->written)
		return initial_is_empty(&m->a[i]) && !has_credit(m->written, i);
	return m->c->is_read || (initial_is_empty(&m->b[i]) &&
				 initial_is_empty(&m->own_values[i]));
}

/* These two precede a column's rule, except its authority. */
static bool decide_by_content(struct initial *m, struct ledger_choice *choice)
{
	const Synod__Definition__Table *t = m->t->table->table;
	const uint32_t i = choice->field;
	const bool is_written = is_written_since_link(m, i);

	if (i >= t->n_fields || t->fields[i]->authority_id ||
	    !(is_written || is_fillable(m, t->fields[i], i)))
		return false;
	choose_side(m, choice, !is_written && initial_is_empty(&m->a[i]));
	(void)snprintf(choice->rule, sizeof choice->rule, "%s",
		       is_written ? "change" : "values");
	return true;
}

static void decide_column(struct initial *m, uint32_t i)
{
	const struct catalog_table *t = m->t->table;
	const struct value *won = m->verdict.is_a_winner ? &m->a[i] : &m->b[i];
	const struct value *lost = m->verdict.is_a_winner ? &m->b[i] : &m->a[i];

	m->out[i] = value_is_told(won) ? *won : *lost;
	if (!value_is_told(won) || !value_is_told(lost) ||
	    value_equal(won, lost))
		return;
	struct ledger_choice *choice = &m->choices[m->n_choices++];
	const bool is_ruled = i < t->table->n_fields &&
			      initial_is_ruled(t->sync, t->table->fields[i]);

	*choice = (struct ledger_choice){.field = i};
	m->has_rules |= is_ruled;
	if (decide_by_content(m, choice) ||
	    (is_ruled && apply_rule(m, t->table->fields[i], choice))) {
		m->is_overruled |=
			choice->is_open || !value_equal(&m->out[i], won);
		return;
	}
	m->erases_value |= initial_is_empty(won) && !initial_is_empty(lost);
	choose_side(m, choice, !m->verdict.is_a_winner);
	snprintf(choice->rule, sizeof choice->rule, "%s", m->verdict.rule);
}

/* -- the row --------------------------------------------------------------- */
/* n values; those that the version does not have are absent. */
static struct value *values_padded(struct initial *m, struct bytes image)
{
	const struct change c = image_decode(image);
	struct value *values = arena_alloc(
		&m->t->m->arena, (m->n + c.n_values + 1) * sizeof *values);

	CHECK(!change_values(&c, values));
	for (uint32_t i = c.n_values; i < m->n; i++)
		values[i] = (struct value){.state = VALUE_ABSENT};
	return values;
}

static bool rules_apply(const struct ledger_turn *t, const struct ledger_row *r,
			const struct ledger_claim *c)
{
	return t->w->level >= LEVEL_INITIAL_RULES &&
	       (!r->is_read || r->origin == ORIGIN_LOAD) &&
	       c->origin == ORIGIN_LOAD && image_is_row(r->image) &&
	       image_is_row(c->image) &&
	       (initial_has_rules(t->table) || initial_fills_in_load(t->table));
}

static void decide_columns(struct initial *m)
{
	const uint32_t n_head = image_decode(m->r->image).n_values;
	const uint32_t n_claim = image_decode(m->c->image).n_values;
	struct arena *arena = &m->t->m->arena;

	m->n = n_head > n_claim ? n_head : n_claim;
	m->a = values_padded(m, m->r->image);
	m->b = values_padded(m, m->c->image);
	m->own_values = m->own.len ? values_padded(m, m->own) : NULL;
	m->linked_values = m->linked.len ? values_padded(m, m->linked) : NULL;
	m->out = arena_alloc(arena, (m->n + 1) * sizeof *m->out);
	m->choices = arena_alloc(arena, (m->n + 1) * sizeof *m->choices);
	for (uint32_t i = 0; i < m->n; i++)
		decide_column(m, i);
}

static void record_conflict(struct initial *m, struct bytes result)
{
	const struct merge_outcome outcome = {.is_of_both = m->is_overruled,
					      .result = result,
					      .choices = m->choices,
					      .n_choices = m->n_choices};
	struct vvec vector = {.n = 0};

	if (m->is_overruled) {
		m->verdict.rule = "merge";
		snprintf(
			m->verdict.reason, sizeof m->verdict.reason,
			m->own.len
				? "the row existed before the sync: "
				  "empty columns and those with a rule are merged, the others are from %.50s"
				: "the row existed before the sync: "
				  "columns with a rule follow that rule, the others are from %.63s",
			catalog_name(m->t->w->catalog,
				     m->verdict.is_a_winner ? m->r->maker
							    : m->c->maker,
				     "an earlier resolution"));
	}
	vvec_raise(&vector, m->c->maker, m->t->w->index);
	m->r->n_open += m->verdict.is_open;
	journal_add(m->t, m->r, m->c,
		    &(struct journal_verdict){.kind = CONFLICT_INITIAL,
					      .verdict = &m->verdict,
					      .vector = &vector,
					      .merge = &outcome});
}

/* No side has the result, so it goes to all of them. It keeps the name of the
 * winning row, against which the rows of further sides are ranked. */
static void crown_merged(struct initial *m)
{
	struct ledger_row *r = m->r;
	const struct ledger_claim *c = m->c;
	const struct change claimed = image_decode(c->image);
	const struct change_row row = {.op = CHANGE_PUT,
				       .table_id = claimed.table_id,
				       .key = claimed.key,
				       .values = m->out,
				       .n_values = m->n};
	const bool is_head = m->verdict.is_a_winner;
	const uint32_t maker = is_head ? r->maker : c->maker;
	const struct ledger_claim both = {
		.ordinal = c->ordinal,
		.stamp_us = is_head ? r->stamp_us : c->stamp_us,
		.is_read = r->is_read && c->is_read,
		.image = image_encode(&row, &m->t->m->arena)};
	struct vvec vector;

	record_conflict(m, both.image);
	vvec_copy(&vector, &r->vector);
	verdict_crown(m->t, r, &both, m->t->table->targets);
	vvec_copy(&r->vector, &vector);
	vvec_raise(&r->vector, c->maker, m->t->w->index);
	r->maker = maker;
	row_remember_exactly(
		r, &(struct row_old){ROW_OWN, catalog_bit(c->maker), c->image});
}

static bool merge_columns(struct initial *m)
{
	decide_columns(m);
	if (m->is_overruled)
		crown_merged(m);
	return m->is_overruled;
}

bool initial_merge(struct ledger_turn *t, struct ledger_row *r,
		   const struct ledger_claim *c,
		   const struct policy_verdict *winner)
{
	struct initial m = {
		.t = t, .r = r, .c = c, .verdict = *winner, .scope = SCOPE_ALL};

	if (initial_fills_in_load(t->table))
		m.own = c->image;
	return rules_apply(t, r, c) && merge_columns(&m);
}

/* A row that the claim's side has asked for is that of all others, whichever of
 * them answered first. */
static void rank_link(struct initial *m)
{
	const struct ledger_row *r = m->r;
	const Synod__Definition__Sync *sync = m->t->table->sync;
	const struct policy_read record = {
		.connection_id = m->c->maker,
		.is_fuller = image_is_filled(r->image, m->c->image)};
	struct policy_read row = {
		.connection_id = r->maker,
		.is_fuller = image_is_filled(m->c->image, r->image)};

	policy_initial(m->t->w->catalog, sync, &row, &record, &m->verdict);
	for (size_t i = 0;
	     vvec_get(&r->vector, record.connection_id) &&
	     !m->verdict.is_a_winner && i < sync->n_connection_ids;
	     i++) {
		row.connection_id = sync->connection_ids[i];
		if (row.connection_id != record.connection_id)
			policy_initial(m->t->w->catalog, sync, &row, &record,
				       &m->verdict);
	}
}

void initial_link(struct ledger_turn *t, struct ledger_row *r,
		  const struct ledger_claim *c, struct bytes linked)
{
	const connection_set bit = catalog_bit(c->maker);
	struct initial m = {
		.t = t, .r = r, .c = c, .scope = SCOPE_ALL, .linked = linked};

	if (initial_fills_empty(t->table))
		m.own = c->image;
	rank_link(&m);
	m.verdict.is_silent = false;
	row_note(r, ROW_JUDGED, bit | maker_bit(r->maker));
	decide_columns(&m);
	if (m.is_overruled || !m.verdict.is_a_winner) {
		crown_merged(&m);
		return;
	}
	record_conflict(&m, r->image);
	row_note(r, ROW_LACKS, bit);
	verdict_resend(t, r, bit);
	row_remember_exactly(r, &(struct row_old){ROW_OWN, bit, c->image});
}

/* The row of a further side needs to know which fields were written. */
static bool merge_keeping_credits(struct initial *m, struct bytes credits)
{
	if (!merge_columns(m))
		return false;
	if (credits.len)
		m->r->credits = credits;
	return true;
}

/* What the maker of a change had before it, in the columns that it has not
 * written. Empty: that is unknown. */
static struct bytes find_own_row(const struct ledger_row *r,
				 const struct ledger_claim *c)
{
	if (c->told->has_before)
		return c->image;
	for (size_t i = 0; !c->told->is_insert && i < r->n_olds; i++)
		if ((r->olds[i].mask & catalog_bit(c->maker)) &&
		    image_is_row(r->olds[i].image))
			return r->olds[i].image;
	return (struct bytes){0};
}

bool initial_merge_change(struct ledger_turn *t, struct ledger_row *r,
			  const struct ledger_claim *c)
{
	struct initial m = {
		.t = t,
		.r = r,
		.c = c,
		.verdict = {.rule = "change", .reason = CHANGE_WINS},
		.scope = SCOPE_AUTHORITY};

	if (!c->told || (r->maker == c->maker && r->vector.n < 2) ||
	    !rules_apply(t, r, c))
		return false;
	if (c->told->has_before &&
	    c->told->n_values >= image_decode(r->image).n_values) {
		struct value *before = arena_alloc(
			&t->m->arena, (c->told->n_values + 1) * sizeof *before);

		CHECK(!change_before(c->told, before));
		m.before = before;
		m.scope = SCOPE_AUTOMATIC;
	}
	if (!initial_fills_in_load(t->table))
		return merge_columns(&m);
	if (m.before || !c->told->has_before)
		m.own = find_own_row(r, c);
	if (merge_keeping_credits(&m, attribution_of_change(t, r, c)))
		return true;
	if (m.erases_value && !m.own.len)
		record_conflict(&m, c->image);
	return false;
}

/* Would the claim have won as a row against each side that the head is made of?
 */
static bool outranks_head(const struct ledger_turn *t,
			  const struct ledger_row *r,
			  const struct ledger_claim *c)
{
	const struct policy_read late = {.connection_id = c->maker};
	bool has_any = false;

	for (size_t i = 0; i < r->vector.n; i++) {
		const struct policy_read earlier = {
			.connection_id = r->vector.items[i].connection_id};
		struct policy_verdict v;

		if (earlier.connection_id == 0)
			continue;
		policy_initial(t->w->catalog, t->table->sync, &earlier, &late,
			       &v);
		if (v.is_a_winner)
			return false;
		has_any = true;
	}
	return has_any;
}

bool initial_merge_late(struct ledger_turn *t, struct ledger_row *r,
			const struct ledger_claim *c, bool is_certain)
{
	struct initial m = {.t = t,
			    .r = r,
			    .c = c,
			    .verdict = {.is_a_winner = true,
					.rule = "change",
					.reason = CHANGE_WINS},
			    .scope = SCOPE_AUTHORITY};
	/* A script or an operator has resolved the other sides' rows. */
	const bool is_decision = r->maker == 0;
	const bool fills = initial_fills_in_load(t->table) && !is_decision;
	struct credits written;

	/* A side that has a share in the head has left its initial row behind.
	 */
	if (!(fills || initial_has_rules(t->table)) || !rules_apply(t, r, c) ||
	    vvec_get(&r->vector, c->maker) || (is_decision && !is_certain))
		return false;
	if (is_decision) {
		m.scope = SCOPE_ALL;
		m.is_overruled = outranks_head(t, r, c);
		m.verdict.is_a_winner = !m.is_overruled;
		m.verdict.rule = "order";
	}
	credits_read(t, r, 0, &written);
	if (fills && !written.rest.connection_id &&
	    written.rest.stamp_us == POLICY_NO_STAMP) {
		m.own = c->image;
		m.written = &written;
	}
	if (merge_keeping_credits(&m, fills ? r->credits : (struct bytes){0})) {
		/* The row of a further side is treated in the same way. */
		if (is_decision)
			r->maker = 0;
		return true;
	}
	const bool may_erase = fills && m.erases_value && !m.written &&
			       !(r->judged & catalog_bit(c->maker));

	if (may_erase)
		row_note(r, ROW_JUDGED, catalog_bit(c->maker));
	if (may_erase || (is_certain && m.has_rules))
		record_conflict(&m, r->image);
	return false;
}
