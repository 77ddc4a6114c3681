/*
 * Decides a cell's value, and delivers it. The delivery is not a version of the
 * row, so it cannot conflict with a change.
 */
#include "cluster/core/ledger/backfill/inner.h"

#include <stdio.h>
#include <string.h>

#include "cluster/core/ledger/conflict/merge.h"
#include "cluster/core/ledger/conflict/migrated.h"
#include "cluster/core/ledger/row/absent.h"
#include "cluster/core/ledger/row/credits.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/counter.h"
#include "proto/level.h"
#include "proto/retype.h"

static struct value zero_if_null(const struct value *v, enum value_type type)
{
	struct value zero = {.state = VALUE_SET, .type = type, .u64 = 0};

	if (type == VALUE_DECIMAL)
		zero.bytes = bytes_of_text("0");
	return v->state == VALUE_NULL ? zero : *v;
}

bool backfill_add(struct arena *arena, const struct value *was,
		  const struct value *now, struct value *sum)
{
	if (now->state != VALUE_SET)
		return false;
	const struct value from = zero_if_null(was, now->type);
	const struct value base = zero_if_null(sum, now->type);
	struct value result;

	if (!merge_value(
		    SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS,
		    &(struct merge_values){.was = &from, .a = &base, .b = now},
		    arena, &result))
		return false;
	*sum = result;
	return true;
}

struct value cell_initial(const struct cells *x, uint32_t field,
			  uint32_t connection_id, const struct value *value)
{
	const struct catalog_table *t = x->t->table;
	const struct value own =
		backfill_initial(catalog_side(t, connection_id), field);

	for (size_t i = 0; !value_is_told(&own) && i < t->table->n_sides; i++) {
		const struct value other =
			backfill_initial(t->table->sides[i], field);

		if (value_equal(&other, value))
			return other;
	}
	return own;
}

struct value cell_head(const struct cells *x, const struct backfill_cell *c)
{
	if (!x->r->is_known)
		return (struct value){.state = VALUE_ABSENT};
	return absent_values(x->t, x->r->image)[c->field];
}

/* A later version stays in flight at least as long as the cell is pending. */
struct value cell_current(const struct cells *x, const struct backfill_cell *c)
{
	const struct value head = cell_head(x, c);

	return value_is_told(&head) ? head : c->value;
}

struct value cell_base(const struct cells *x, const struct backfill_cell *c,
		       uint32_t connection_id)
{
	for (size_t i = 0; i < x->r->n_olds; i++) {
		const struct row_old *old = &x->r->olds[i];

		if ((old->mask & catalog_bit(connection_id)) &&
		    old->image.len && image_is_row(old->image))
			return absent_values(x->t, old->image)[c->field];
	}
	return (struct value){.state = VALUE_ABSENT};
}

uint32_t cell_find_writer(const struct cells *x, const struct backfill_cell *c)
{
	struct credits credits;

	credits_read(x->t, x->r, 0, &credits);
	for (size_t i = 0; i < credits.n; i++)
		if (credits.list[i].field == c->field)
			return credits.list[i].connection_id;
	return x->r->maker ? x->r->maker : c->owner_id;
}

connection_set cell_find_conflicting(const struct cells *x,
				     const struct backfill_cell *c)
{
	const connection_set all = x->t->table->members;
	struct credits credits;

	credits_read(x->t, x->r, 0, &credits);
	for (size_t i = 0; i < credits.n; i++)
		if (credits.list[i].field == c->field)
			return all;
	if (!credits.rest.connection_id)
		return 0;
	/* A change without a base may have written any column. Only a side that
	 * had the previous value can tell, by its own before image. */
	return all & ~c->waiting & (~c->pending | c->conflicting);
}

connection_set cell_sides_of(const struct cells *x,
			     const struct backfill_cell *c,
			     const struct cell_value *v)
{
	if (!value_is_told(&v->first))
		return 0;
	if (v->connection_id != BACKFILL_SHARED)
		return catalog_bit(v->connection_id);
	return absent_sides_with(x->t->table->table, c->field) & ~c->waiting;
}

connection_set cell_find_unread(const struct cells *x,
				const struct backfill_cell *c)
{
	const struct catalog_table *t = x->t->table;
	connection_set missing = absent_sides_with(t->table, c->field) &
				 t->sources & part_holders(x->t, x->key);

	for (size_t i = 0; i < c->n_values; i++)
		missing &= ~cell_sides_of(x, c, &c->values[i]);
	return missing;
}

/* -- choosing -------------------------------------------------------------- */
/*
 * The strongest value wins. Among initial values, that of a side which had the
 * column earlier is stronger, because it is already in use. In a mirror, the
 * migrated side's is stronger still: Synod may have added the column elsewhere
 * without its default.
 */
enum strength {
	STRENGTH_NONE,
	STRENGTH_NEW,
	STRENGTH_OLDER,
	STRENGTH_SHARED,
	STRENGTH_MIGRATED,
	/* It may be a copy of another side's value, so counters do not add it
	 * to that: it was found after a gap, or may have come with its row. */
	STRENGTH_FOUND,
	STRENGTH_OWN
};

struct candidate {
	enum strength strength;
	uint32_t connection_id;
	struct value value, initial;
};

/*
 * Ranks two sides. Their values have no timestamps, so only the definition
 * decides, and the order of the migrations does not matter.
 */
static struct policy_verdict rank_sides(const struct cells *x, uint32_t field,
					uint32_t a, uint32_t b)
{
	const struct catalog_table *t = x->t->table;
	const Synod__Definition__Field *f = t->table->fields[field];
	const Synod__Definition__Policy *p =
		f->policy ? f->policy : policy_of(t);
	struct policy_verdict v = {.rule = "authority"};
	uint32_t first = f->authority_id;

	if (!first && p->rule == SYNOD__DEFINITION__POLICY__RULE__PREFER) {
		first = p->prefer_id;
		v.rule = "prefer";
	}
	v.is_a_winner = a == first;
	if (a != first && b != first)
		policy_initial(x->t->w->catalog, t->sync,
			       &(struct policy_read){.connection_id = a},
			       &(struct policy_read){.connection_id = b}, &v);
	return v;
}

bool backfill_is_own_value(const struct value *value,
			   const struct value *initial)
{
	return value_is_told(initial) ? !value_equal(initial, value)
				      : value->state != VALUE_NULL;
}

static struct candidate make_candidate(const struct cells *x,
				       const struct backfill_cell *c,
				       const struct cell_value *v)
{
	const struct backfill_request *q =
		backfill_request_of(&x->backfill, c->field, v->connection_id);
	const connection_set bit = maker_bit(v->connection_id);
	struct candidate k = {.value = v->first};

	for (connection_set rest =
		     cell_sides_of(x, c, v) & x->t->table->sources;
	     rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct value initial =
			cell_initial(x, c->field, id, &k.value);

		if (!k.connection_id ||
		    rank_sides(x, c->field, id, k.connection_id).is_a_winner)
			k.connection_id = id;
		if (!value_is_told(&k.initial) ||
		    value_equal(&initial, &k.value))
			k.initial = initial;
	}
	/* What the side reports may be an outdated value of the other sides. */
	if (!k.connection_id ||
	    ((c->copied & bit) && cell_find(c, BACKFILL_SHARED)))
		return k;
	if (migrated_has_converted(x->t, k.connection_id, c->field))
		k.strength = STRENGTH_OWN;
	else if (backfill_is_own_value(&k.value, &k.initial))
		k.strength = (q && q->is_pristine) || (c->inserted & bit)
				     ? STRENGTH_FOUND
				     : STRENGTH_OWN;
	else if (x->t->w->level >= LEVEL_DEPLOYS &&
		 migrated_is_side(x->t->table, k.connection_id))
		k.strength = STRENGTH_MIGRATED;
	else if (q)
		k.strength = q->is_pristine ? STRENGTH_NEW : STRENGTH_OLDER;
	else
		k.strength = STRENGTH_SHARED;
	return k;
}

static struct bytes encode_cell(const struct cells *x, uint32_t field,
				struct value value)
{
	struct arena *arena = &x->t->m->arena;
	struct value *values;
	struct change_row row =
		backfill_patch(x->t->table->table, x->key, arena, &values);

	row.is_early = false;
	values[field] = value;
	return image_encode(&row, arena);
}

static struct ledger_version version_of(const struct cells *x, uint32_t field,
					const struct candidate *k)
{
	return (struct ledger_version){.connection_id = k->connection_id,
				       .index = x->t->w->index,
				       .stamp_us = x->t->time_us,
				       .change =
					       encode_cell(x, field, k->value)};
}

static struct journal_record describe_conflict(const struct cells *x,
					       uint32_t field,
					       const struct candidate *winner,
					       const struct candidate *loser)
{
	const struct ledger_turn *t = x->t;
	struct journal_record j = {.a_ordinal = t->ordinal,
				   .b_ordinal = t->ordinal,
				   .c = {.ordinal = t->ordinal,
					 .state = CONFLICT_DECIDED,
					 .kind = CONFLICT_INITIAL,
					 .rule = "replaced",
					 .is_a_winner = true,
					 .key = x->key,
					 .time_us = t->time_us,
					 .a = version_of(x, field, winner),
					 .b = version_of(x, field, loser)}};

	(void)snprintf(j.c.reason, sizeof j.c.reason,
		       "both sides wrote column %.63s before it was replicated",
		       t->table->table->fields[field]->name);
	return j;
}

void cell_journal_always(const struct cells *x, const struct backfill_cell *c,
			 uint32_t loser_id, struct value lost)
{
	struct journal_record j = describe_conflict(
		x, c->field,
		&(struct candidate){.connection_id = c->owner_id,
				    .value = c->value},
		&(struct candidate){.connection_id = loser_id, .value = lost});

	journal_insert(x->t, &j);
}

bool cell_journal(const struct cells *x, struct backfill_cell *c,
		  uint32_t loser_id, struct value lost)
{
	const struct value initial = cell_initial(x, c->field, loser_id, &lost);

	if (!value_is_told(&lost) || !value_is_told(&c->value) ||
	    !backfill_is_own_value(&lost, &initial) ||
	    value_equal(&lost, &c->value) || value_equal(&lost, &c->replaced))
		return false;
	cell_journal_always(x, c, loser_id, lost);
	c->replaced = lost;
	return true;
}

/*
 * Resolves and journals two sides' own values. The result is stored in
 * winner->value, and may be a merge of both.
 */
static void resolve_conflict(const struct cells *x, uint32_t field,
			     struct candidate *winner,
			     const struct candidate *loser, const char *rule)
{
	struct ledger_turn *t = x->t;
	const Synod__Definition__Field *f = t->table->table->fields[field];
	const struct value empty = {.state = VALUE_NULL};
	const struct merge_values both = {
		.was = &empty,
		.a = &loser->value,
		.b = &winner->value,
		.has_objects = true,
		.is_tagged = strcmp(f->native, MERGE_TAGGED) == 0};
	struct journal_record j = describe_conflict(x, field, winner, loser);
	struct value merged;

	if (f->policy && !f->authority_id &&
	    merge_value(f->policy->rule, &both, &t->m->arena, &merged)) {
		rule = policy_rule_name(f->policy->rule);
		winner->value = merged;
		j.c.result = encode_cell(x, field, merged);
	}
	(void)snprintf(j.c.rule, sizeof j.c.rule, "%s", rule);
	journal_insert(t, &j);
}

static struct candidate choose_between(const struct cells *x, uint32_t field,
				       struct candidate a, struct candidate b)
{
	struct arena *arena = &x->t->m->arena;

	if (a.strength != b.strength || a.strength == STRENGTH_NONE)
		return a.strength > b.strength ? a : b;
	const struct policy_verdict v =
		rank_sides(x, field, a.connection_id, b.connection_id);
	struct candidate winner = v.is_a_winner ? a : b;
	const struct candidate loser = v.is_a_winner ? b : a;

	if (a.strength != STRENGTH_OWN ||
	    (counter_is(x->t->table->table->fields[field]) &&
	     value_is_told(&winner.initial) &&
	     backfill_add(arena, &loser.initial, &loser.value, &winner.value)))
		return winner;
	if (!value_equal(&a.value, &b.value))
		resolve_conflict(x, field, &winner, &loser, v.rule);
	return winner;
}

connection_set cell_find_reusing(const struct cells *x,
				 const struct backfill_cell *c)
{
	const Synod__Definition__Table *t = x->t->table->table;

	for (uint32_t i = 0; x->t->w->level >= LEVEL_DEPLOYS && i < c->field;
	     i++)
		if (t->fields[i]->is_retired &&
		    !retype_is_marked(t->fields[i]) &&
		    strcmp(t->fields[i]->name, t->fields[c->field]->name) == 0)
			return absent_sides_with(t, c->field);
	return 0;
}

/* The sides that may have another value than this one. */
static connection_set find_receivers(const struct cells *x,
				     const struct backfill_cell *c,
				     const struct value *value)
{
	const struct value head = cell_head(x, c);
	const connection_set all =
		absent_sides_with(x->t->table->table, c->field);
	connection_set sides = all;

	/* A version with the column may have overwritten a reported value, or
	 * have yet to reach a side that is taken to have that version. */
	if (c->is_uncertain || c->copied ||
	    (value_is_told(&head) && !value_equal(&head, value)))
		return sides;
	for (size_t i = 0; i < c->n_values; i++) {
		const struct cell_value *v = &c->values[i];
		const struct backfill_request *q = backfill_request_of(
			&x->backfill, c->field, v->connection_id);

		if (value_equal(&v->first, value) &&
		    value_equal(&v->now, value) &&
		    !(q && q->is_pristine && q->is_reused))
			sides &= ~cell_sides_of(x, c, v);
	}
	/* The winning version gets the value, which its deliveries lack.
	 * Without it, a write that a gap hides would not differ from that
	 * version. */
	if (x->r->is_known && !value_is_told(&head))
		return all;
	return sides | cell_find_reusing(x, c);
}

void cell_decide(struct cells *x, struct backfill_cell *c)
{
	struct candidate best = {0};

	for (size_t i = 0; i < c->n_values; i++)
		best = choose_between(x, c->field, best,
				      make_candidate(x, c, &c->values[i]));
	const struct value chosen = best.value;

	for (size_t i = 0; i < c->n_values; i++) {
		const struct cell_value *v = &c->values[i];

		if (!value_equal(&v->first, &v->now) &&
		    backfill_add(&x->t->m->arena, &v->first, &v->now,
				 &best.value))
			best.strength = STRENGTH_OWN;
	}
	/* An initial value must not replace one that was never read. */
	if (best.strength < STRENGTH_FOUND && !cell_is_complete(x, c))
		best.value = (struct value){.state = VALUE_ABSENT};
	const struct value head = cell_head(x, c);

	/* A write in flight remains one although a reader has reported it. */
	c->conflicting = value_equal(&head, &best.value)
				 ? cell_find_conflicting(x, c)
				 : 0;
	c->owner_id = best.connection_id;
	c->value = best.value;
	for (size_t i = 0; i < c->n_values; i++) {
		const struct candidate k = make_candidate(x, c, &c->values[i]);

		if (k.connection_id &&
		    (k.strength == STRENGTH_NONE ||
		     k.strength == STRENGTH_FOUND) &&
		    !value_equal(&k.value, &chosen))
			cell_journal(x, c, k.connection_id, k.value);
	}
	if (migrated_has_converted(x->t, c->owner_id, c->field))
		migrated_note_converted(
			x->t, x->r,
			&(struct ledger_claim){
				.maker = c->owner_id,
				.ordinal = x->t->ordinal,
				.stamp_us = x->t->time_us,
				.image = encode_cell(x, c->field, c->value)});
	cell_set(x, c, best.value, find_receivers(x, c, &best.value));
	kept_base_update_all(x, c);
}

/* -- delivering ------------------------------------------------------------ */
struct bytes cell_overlay(const struct cells *x, const struct backfill_cell *c,
			  struct bytes image)
{
	struct value_buf buf = {0};

	(void)image_complete(&buf, image, encode_cell(x, c->field, c->value));
	return value_buf_end(&buf, &x->t->m->arena);
}

/*
 * Puts the decided value into the winning version or the kept base, because the
 * former may be sent again and the latter may be used in a merge.
 */
static void update_row(struct cells *x, const struct backfill_cell *c)
{
	struct ledger_row *r = x->r;

	if (r->is_known && c->receivers && !image_is_delete(r->image)) {
		r->image = cell_overlay(x, c, r->image);
		x->is_head_changed = true;
	} else if (!r->is_known && r->n_olds) {
		r->olds[0].image = cell_overlay(x, c, r->olds[0].image);
		base_put(x->t, r, &r->olds[0]);
	}
}

/* Until its echo, a side's own value shows whether an update changes it. */
static void keep_pending_values(const struct cells *x, struct backfill_cell *c)
{
	const struct cell_value *shared = cell_find(c, BACKFILL_SHARED);
	size_t n = 0;

	for (connection_set rest = c->pending & ~c->waiting; shared && rest;
	     rest &= rest - 1) {
		struct cell_value *v = cell_open(c, connection_first(rest));

		if (!value_is_told(&v->now))
			v->now = c->counted ? shared->first : shared->now;
	}
	for (size_t i = 0; i < c->n_values; i++) {
		const struct cell_value v = c->values[i];

		if (c->pending & maker_bit(v.connection_id))
			c->values[n++] = (struct cell_value){
				.connection_id = v.connection_id,
				.index = x->t->w->index,
				.now = v.now};
	}
	c->n_values = n;
}

void cell_set(struct cells *x, struct backfill_cell *c, struct value value,
	      connection_set receivers)
{
	const struct catalog_table *t = x->t->table;

	c->value = value;
	if (value_is_told(&value)) {
		c->receivers = (receivers | c->pending) & t->targets &
			       absent_sides_with(t->table, c->field) &
			       part_holders(x->t, x->key);
		update_row(x, c);
	}
	c->pending = c->receivers & t->sources;
	c->assumed &= c->pending;
	keep_pending_values(x, c);
	c->index = x->t->w->index;
	c->waiting = c->copied = c->inserted = c->counted = 0;
	c->is_uncertain = false;
}

/* Columns for the same sides are written together: a CHECK may tie them. */
void cells_send(struct cells *x)
{
	struct arena *arena = &x->t->m->arena;

	for (size_t i = 0; i < x->n; i++) {
		const connection_set receivers = x->list[i].receivers;
		struct value *values;

		if (!receivers)
			continue;
		const struct change_row patch = backfill_patch(
			x->t->table->table, x->key, arena, &values);

		for (struct backfill_cell *c = &x->list[i]; c < x->list + x->n;
		     c++) {
			if (c->receivers != receivers)
				continue;
			values[c->field] = c->value;
			c->receivers = 0;
		}
		turn_emit_aside(x->t, receivers, image_encode(&patch, arena));
	}
}
