#include "cluster/core/ledger/conflict/merge.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/ledger/row/image.h"
#include "proto/level.h"
#include "proto/lookup.h"

static const struct value absent = {.state = VALUE_ABSENT};

/* -- rows as values -------------------------------------------------------- */
struct merge {
	const struct merge_input *in;
	struct arena *arena;
	struct change a, b;
	const struct value *a_values, *b_values, *was; /* n of them */
	struct value *out;
	uint32_t n;
	bool is_based; /* b's base is known */
	/* If b's base is unknown, this resolution applies to all fields that
	 * have no rule of their own. */
	struct policy_verdict row;
	struct ledger_choice *choices;
	size_t n_choices;
	struct policy_verdict first; /* of the first contested field */
	bool is_contested, is_open, is_script;
	bool has_own; /* rules of fields took part */
	/* Whether the result equals a's row, and whether it equals b's. */
	bool is_a_all, is_b_all;
};

/* n values; those that the change does not have are absent. */
static struct value *values_of_version(struct merge *m, const struct change *c)
{
	struct value *list = arena_alloc(m->arena, (m->n + 1) * sizeof *list);

	CHECK(!change_values(c, list));
	for (uint32_t i = c->n_values; i < m->n; i++)
		list[i] = absent;
	return list;
}

static void open_rows(struct merge *m)
{
	struct change base = {0};

	m->a = image_decode(m->in->a.image);
	m->b = image_decode(m->in->b.image);
	m->n = m->a.n_values > m->b.n_values ? m->a.n_values : m->b.n_values;
	m->is_based = m->in->base.len > 0 &&
		      !change_decode(m->in->base, &base) &&
		      base.n_values <= m->n;
	m->a_values = values_of_version(m, &m->a);
	m->b_values = values_of_version(m, &m->b);
	m->was = m->is_based ? values_of_version(m, &base) : NULL;
	m->out = arena_alloc(m->arena, (m->n + 1) * sizeof m->out[0]);
	m->choices = arena_alloc(m->arena, (m->n + 1) * sizeof m->choices[0]);
	m->is_a_all = m->is_b_all = true;
}

/* -- rules ----------------------------------------------------------------- */
static const Synod__Definition__Policy *field_policy(const struct merge *m,
						     uint32_t i)
{
	const Synod__Definition__Table *t = m->in->table->table;

	return i < t->n_fields ? t->fields[i]->policy : NULL;
}

/* Returns the value of the rule's timestamp field, or NULL if it has none. */
static const struct value *timed_by(const struct merge *m,
				    const Synod__Definition__Policy *p,
				    const struct value *values)
{
	const Synod__Definition__Table *t = m->in->table->table;
	const size_t by = p->by[0] ? lookup_rule_field(t, p->by) : SIZE_MAX;

	return by < m->n ? &values[by] : NULL;
}

/* Returns the last writer of a's field, or NULL if that of the row applies. */
static const struct credit *credit_of(const struct merge *m, uint32_t field)
{
	if (field == UINT32_MAX)
		return NULL;
	for (size_t i = 0; i < m->in->n_credits; i++)
		if (m->in->credits[i].field == field)
			return &m->in->credits[i];
	return m->in->rest;
}

/* Applies the policy to one field, or to the whole row if field is
 * UINT32_MAX. */
static void choose_by_policy(const struct merge *m,
			     const Synod__Definition__Policy *p, uint32_t field,
			     struct policy_verdict *out)
{
	const struct merge_input *in = m->in;
	const struct policy_case k = {in->catalog, in->table->sync, p};
	struct policy_side a = {.connection_id = in->a.connection_id,
				.stamp_us = in->a.stamp_us,
				.by = timed_by(m, p, m->a_values)};
	struct policy_side b = {.connection_id = in->b.connection_id,
				.stamp_us = in->b.stamp_us,
				.by = timed_by(m, p, m->b_values)};
	const struct credit *credit = credit_of(m, field);

	if (credit) {
		a.connection_id = credit->connection_id;
		a.stamp_us = credit->stamp_us;
	}
	policy_choose(&k, &a, &b, out);
}

/* -- one field ------------------------------------------------------------- */
static void note_choice(struct merge *m, uint32_t i, enum ledger_side from,
			const struct policy_verdict *v)
{
	struct ledger_choice *c = &m->choices[m->n_choices++];

	*c = (struct ledger_choice){
		.field = i, .from = from, .is_open = v && v->is_open};
	snprintf(c->rule, sizeof(c->rule), "%s", v ? v->rule : "alone");
	if (!v)
		return;
	if (!m->is_contested)
		m->first = *v;
	m->is_contested = true;
	m->is_open |= v->is_open;
	m->is_script |= v->is_script;
}

/* Combines the two values. Returns false if the rule cannot do that. */
static bool is_combined(struct merge *m, uint32_t i,
			const Synod__Definition__Policy *p)
{
	const Synod__Definition__Table *t = m->in->table->table;
	const struct merge_values v = {
		m->was ? &m->was[i] : &absent, &m->a_values[i], &m->b_values[i],
		m->in->level >= LEVEL_OBJECTS,
		i < t->n_fields &&
			strcmp(t->fields[i]->native, MERGE_TAGGED) == 0};
	struct policy_verdict verdict = {.rule = policy_rule_name(p->rule)};

	if (!merge_value(p->rule, &v, m->arena, &m->out[i]))
		return false;
	snprintf(verdict.reason, sizeof(verdict.reason),
		 "merged from both versions: %s", verdict.rule);
	bool is_a = value_equal(&m->out[i], v.a),
	     is_b = value_equal(&m->out[i], v.b);
	verdict.is_a_winner = is_a;
	note_choice(m, i,
		    is_a   ? LEDGER_A
		    : is_b ? LEDGER_B
			   : LEDGER_BOTH,
		    &verdict);
	return true;
}

/* No change in flight wrote a's value, and b's side gained the column later.
 * The value has no time to compare, and may be that of a dropped column. */
static bool is_only_carried(const struct merge *m, uint32_t i)
{
	const struct credit *credit = credit_of(m, i);

	if (m->in->level < LEVEL_COMPLETE_LOG || !m->is_based || !credit ||
	    credit->connection_id || credit->stamp_us != POLICY_NO_STAMP)
		return false;
	const Synod__Definition__Side *side =
		lookup_side(m->in->table->table, m->in->b.connection_id);
	const Synod__Definition__Column *column = lookup_altered(side, i);

	/* b's document lacked the field, so a's value is a computed default. */
	if (side && i < side->n_declared && side->declared[i]->may_lack &&
	    m->was[i].state == VALUE_NULL)
		return true;
	return column && column->backfill && value_is_told(&m->was[i]);
}

static void contest_field(struct merge *m, uint32_t i)
{
	const Synod__Definition__Policy *own = field_policy(m, i);
	const Synod__Definition__Policy *p =
		own ? own : policy_of(m->in->table);
	struct policy_verdict v = m->row;

	m->has_own |= own != NULL;
	if (is_combined(m, i, p))
		return;
	if (m->is_based || own)
		choose_by_policy(m, p, i, &v);
	if (!v.is_open && is_only_carried(m, i))
		v = (struct policy_verdict){
			.rule = "replaced",
			.reason =
				"the other version did not write this column"};
	m->out[i] = v.is_a_winner ? m->a_values[i] : m->b_values[i];
	note_choice(m, i, v.is_a_winner ? LEDGER_A : LEDGER_B, &v);
}

/* Returns true for a counter, where even two equal increments must both
 * count. */
static bool is_sum(const struct merge *m, uint32_t i)
{
	const Synod__Definition__Policy *own = field_policy(m, i);

	return own && own->rule == SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
}

/* Returns true if a script may still change a's value. The field then conflicts
 * even if b currently has the same value. */
static bool is_pending(const struct merge *m, uint32_t i)
{
	const Synod__Definition__Policy *own = field_policy(m, i);

	return m->in->is_provisional &&
	       (own ? own : policy_of(m->in->table))->rule ==
		       SYNOD__DEFINITION__POLICY__RULE__SCRIPT;
}

/* Resolves a field without knowing whether b changed it. */
static void decide_bare(struct merge *m, uint32_t i)
{
	const struct value *a = &m->a_values[i], *b = &m->b_values[i];

	if (!value_is_told(a) || !value_is_told(b)) {
		m->out[i] = value_is_told(a) ? *a : *b;
		return;
	}
	if (value_equal(a, b))
		m->out[i] = *a;
	else
		contest_field(m, i);
	m->is_a_all &= value_equal(&m->out[i], a);
	m->is_b_all &= value_equal(&m->out[i], b);
}

/* Its side lacks the column, so the version needs no value to be complete. */
static bool is_lacked(const struct merge *m, struct bytes image,
		      const struct value *v)
{
	return m->in->level >= LEVEL_COMPLETE_LOG && !value_is_told(v) &&
	       image_is_row(image);
}

/* Resolves a field against b's base. If b did not change it, a's value stays.
 * An image that predates the field has no value for it. */
static void decide_based(struct merge *m, uint32_t i)
{
	const struct value *a = &m->a_values[i], *b = &m->b_values[i];
	const struct value *was = &m->was[i];

	if (is_lacked(m, m->in->b.image, b) || is_lacked(m, m->in->base, was)) {
		decide_bare(m, i);
		return;
	}
	if (!value_is_told(b) || !value_is_told(was) || value_equal(was, b)) {
		m->out[i] = value_is_told(a) ? *a : *b;
		m->is_b_all &= !value_is_told(a) || value_equal(a, b);
		return;
	}
	if (!value_is_told(a) || (value_equal(a, was) && !is_sum(m, i))) {
		m->out[i] = *b;
		note_choice(m, i, LEDGER_B, NULL);
	} else if (value_equal(a, b) && !is_sum(m, i) && !is_pending(m, i)) {
		m->out[i] = *a;
	} else {
		contest_field(m, i);
	}
	m->is_a_all &= value_equal(&m->out[i], a);
	m->is_b_all &= value_equal(&m->out[i], b);
}

static const char *tie_of(const struct merge *m, uint32_t i)
{
	const Synod__Definition__Table *t = m->in->table->table;

	return i < t->n_fields && !t->fields[i]->is_retired &&
			       value_is_told(&m->a_values[i]) &&
			       value_is_told(&m->b_values[i])
		       ? t->fields[i]->tie
		       : "";
}

/* Returns true if both versions changed fields of this field's tie group. Sets
 * *of_a to one that a changed. */
static bool is_torn(const struct merge *m, uint32_t field, uint32_t *of_a)
{
	const char *tie = tie_of(m, field);
	bool by_a = false, by_b = false;

	for (uint32_t i = 0; tie[0] && i < m->n; i++) {
		const struct value *a = &m->a_values[i], *b = &m->b_values[i];
		const struct value *was =
			value_is_told(&m->was[i]) ? &m->was[i] : b;
		if (strcmp(tie_of(m, i), tie) != 0 || value_equal(a, b))
			continue;
		by_b |= !value_equal(b, was);
		if (!value_equal(a, was)) {
			by_a = true;
			*of_a = i;
		}
	}
	return by_a && by_b;
}

/* Resolves a field together with its tie group. Returns false if the field must
 * be resolved individually. */
static bool decide_tied(struct merge *m, uint32_t i)
{
	const struct value *a = &m->a_values[i], *b = &m->b_values[i];
	struct policy_verdict v = m->row;
	uint32_t of_a = i;

	if (!is_torn(m, i, &of_a) || value_equal(a, b))
		return false;
	choose_by_policy(m, policy_of(m->in->table), of_a, &v);
	m->out[i] = v.is_a_winner ? *a : *b;
	note_choice(m, i, v.is_a_winner ? LEDGER_A : LEDGER_B, &v);
	m->is_a_all &= v.is_a_winner;
	m->is_b_all &= !v.is_a_winner;
	return true;
}

/* -- the row --------------------------------------------------------------- */
static struct bytes encode_merged(struct merge *m)
{
	struct change_row row = {.op = CHANGE_PUT,
				 .table_id = m->b.table_id,
				 .key = m->b.key,
				 .values = m->out,
				 .n_values = m->n};

	for (uint32_t i = 0; i < m->n; i++)
		if (is_lacked(m, m->in->a.image, &m->out[i]))
			m->out[i] = absent;
		else if (!value_is_told(&m->out[i]))
			row.op = CHANGE_PATCH;
	return image_encode(&row, m->arena);
}

static void tell_outcome(struct merge *m, struct merge_outcome *out)
{
	struct policy_verdict *v = &out->verdict;

	*v = m->first;
	if (out->is_of_both || !m->is_contested) {
		v->rule = "merge";
		snprintf(v->reason, sizeof(v->reason), "%s",
			 m->is_contested
				 ? "merged field by field; "
				   "both sides changed some of the same fields"
				 : "the sides changed different fields");
	}
	v->is_open = m->is_open;
	v->is_script = m->is_script;
	out->choices = m->choices;
	out->n_choices = m->n_choices;
}

static void decide_fields(struct merge *m, struct merge_outcome *out)
{
	open_rows(m);
	choose_by_policy(m, policy_of(m->in->table), UINT32_MAX, &m->row);
	for (uint32_t i = 0; i < m->n; i++) {
		if (!m->is_based)
			decide_bare(m, i);
		else if (!decide_tied(m, i))
			decide_based(m, i);
	}
	out->is_contested = m->is_contested;
	out->is_of_both = !m->is_a_all && !m->is_b_all;
	if (m->is_based || m->has_own)
		tell_outcome(m, out);
	else
		out->verdict = m->row;
	if (m->is_a_all != m->is_b_all)
		out->verdict.is_a_winner = m->is_a_all;
	out->result = out->is_of_both            ? encode_merged(m)
		      : out->verdict.is_a_winner ? m->in->a.image
						 : m->in->b.image;
}

/* -- whole rows ------------------------------------------------------------ */
static void decide_whole(const struct merge_input *in,
			 struct merge_outcome *out)
{
	struct policy_side a = {.connection_id = in->a.connection_id,
				.stamp_us = in->a.stamp_us,
				.is_delete = image_is_delete(in->a.image),
				.is_whole = image_is_whole(in->a.image),
				.is_key_changed = in->a.is_key_changed};
	struct policy_side b = {.connection_id = in->b.connection_id,
				.stamp_us = in->b.stamp_us,
				.is_delete = image_is_delete(in->b.image),
				.is_whole = image_is_whole(in->b.image),
				.is_key_changed = in->b.is_key_changed};

	policy_decide(in->catalog, in->table, &a, &b, &out->verdict);
	out->is_contested = true;
	out->result = out->verdict.is_a_winner ? in->a.image : in->b.image;
}

/* Resolves two unrelated rows as a whole. If exactly one side is the authority
 * of a differing field, its row wins. Otherwise a differing field with the
 * queue rule leaves the conflict open. Failing that, the table's rule
 * decides. */
static void decide_unmet(struct merge *m, struct merge_outcome *out)
{
	const struct merge_input *in = m->in;
	const Synod__Definition__Table *t = in->table->table;
	bool for_a = false, for_b = false, is_asked = false;

	open_rows(m);
	for (uint32_t i = 0; i < m->n && i < t->n_fields; i++) {
		const Synod__Definition__Policy *p = field_policy(m, i);
		uint32_t id = t->fields[i]->authority_id;
		if (value_equal(&m->a_values[i], &m->b_values[i]) ||
		    is_lacked(m, in->a.image, &m->a_values[i]) ||
		    is_lacked(m, in->b.image, &m->b_values[i]))
			continue;
		for_a |= id && id == in->a.connection_id;
		for_b |= id && id == in->b.connection_id;
		is_asked |=
			p && p->rule == SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	}
	choose_by_policy(m, policy_of(in->table), UINT32_MAX, &out->verdict);
	if (for_a != for_b)
		out->verdict = (struct policy_verdict){
			.is_a_winner = for_a,
			.a_stamp_us = in->a.stamp_us,
			.rule = "authority",
			.reason = "both sides inserted the row; "
				  "the version from a field's authority wins"};
	else if (is_asked)
		policy_queue(&out->verdict, "both sides inserted the row");
	out->is_contested = true;
	out->result = out->verdict.is_a_winner ? in->a.image : in->b.image;
}

/* Returns true if two inserts received the same generated key. They are
 * different entities, so any automatic rule would lose one. This also happens
 * when a promoted standby reuses the keys of transactions that it never got. */
static bool is_one_number(const struct merge_input *in)
{
	return in->is_insert && !in->b.is_key_changed &&
	       (in->is_lost || definition_is_numbered(in->table->table)) &&
	       !image_is_delete(in->a.image) && !image_is_delete(in->b.image);
}

static void leave_open(const struct merge_input *in, struct merge_outcome *out)
{
	policy_queue(&out->verdict, policy_one_number);
	out->verdict.a_stamp_us = in->a.stamp_us;
	out->is_contested = true;
	out->result = in->a.image;
}

void merge_decide(const struct merge_input *in, struct arena *arena,
		  struct merge_outcome *out)
{
	struct merge m = {.in = in, .arena = arena};

	*out = (struct merge_outcome){0};
	if (is_one_number(in))
		leave_open(in, out);
	else if (policy_of(in->table)->is_whole || !image_is_row(in->a.image) ||
		 !(image_is_row(in->b.image) ||
		   (in->merges_patch && image_op(in->b.image) == CHANGE_PATCH)))
		decide_whole(in, out);
	else if (in->is_unmet)
		decide_unmet(&m, out);
	else
		decide_fields(&m, out);
}

/* If a side reports before images, its update lacks a base only when the two
 * rows were unrelated. */
bool merge_was_unmet(const struct catalog_table *t,
		     const struct ledger_conflict *c)
{
	const Synod__Definition__Side *side =
		catalog_side(t, c->b.connection_id);

	if (c->kind == CONFLICT_INSERT_INSERT)
		return true;
	return c->kind == CONFLICT_UPDATE_UPDATE && c->base.len == 0 && side &&
	       side->tells_before && !policy_of(t)->is_whole;
}

void merge_again(const struct catalog *catalog, const struct catalog_table *t,
		 const struct ledger_conflict *c, struct arena *arena,
		 struct merge_outcome *out)
{
	struct merge_input in = {
		.catalog = catalog,
		.table = t,
		.a = {c->a.connection_id, c->a.stamp_us, c->a.change,
		      c->kind == CONFLICT_KEY_UPDATE},
		.b = {c->b.connection_id, c->b.stamp_us, c->b.change,
		      c->kind == CONFLICT_UPDATE_KEY},
		.base = c->base,
		.level = LEVEL_NOW,
		.is_insert = c->kind == CONFLICT_INSERT_INSERT,
		.is_unmet = merge_was_unmet(t, c),
	};

	merge_decide(&in, arena, out);
}
