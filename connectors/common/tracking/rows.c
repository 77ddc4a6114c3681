/* Translates a change into rows for the table itself and its history table. */
#include <string.h>

#include "connectors/common/tracking/layer.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum flagging { FLAG_KEEP, FLAG_LIVE, FLAG_DELETED };

/* -- the table itself ------------------------------------------------------ */
static struct value added_value(const struct layer *l,
				enum tracking_column column, enum flagging flag)
{
	if (column == TRACKING_SYNCED_AT)
		return layer_time(l->wall_us);
	if (column == TRACKING_INDEX)
		return (struct value){VALUE_SET, VALUE_INT64,
				      .i64 = (int64_t)l->row->index};
	if (flag == FLAG_KEEP)
		return (struct value){.state = VALUE_ABSENT};
	if (column == TRACKING_DELETED)
		return (struct value){VALUE_SET, VALUE_BOOL,
				      .boolean = flag == FLAG_DELETED};
	return flag == FLAG_DELETED ? layer_time(l->wall_us)
				    : (struct value){.state = VALUE_NULL};
}

static void fill_added(const struct layer *l, const struct tracking_table *t,
		       struct apply_row *row, enum flagging flag)
{
	size_t at = t->n_fields;

	for (enum tracking_column i = 0; i < TRACKING__N; i++)
		if (l->options.columns[i])
			layer_values(row)[at++] = added_value(l, i, flag);
}

struct apply_row *rows_pass(struct layer *l, const struct tracking_table *t)
{
	const struct apply_row *in = l->row;
	struct apply_row *out =
		layer_add(l, t->wide, CHANGE_DELETE, (struct bytes){0});
	struct value *values = layer_values(out);
	const uint32_t nth = out->nth;

	*out = *in;
	out->table = t->wide;
	out->nth = nth;
	/* A part of the group must not be committed without the clock. */
	out->is_end = false;
	if (keyless_is(t->plain->table))
		return out;
	out->values = values;
	out->old = out->other_half = NULL;
	out->change.has_before = false;
	if (in->change.n_values == 0)
		return out;
	memcpy(values, in->values, in->change.n_values * sizeof *values);
	out->change.n_values = (uint32_t)t->wide->table->n_fields;
	/* The values follow in a row of their own. */
	if (in->change.op == CHANGE_MOVE && in->change.is_key_changed)
		return out;
	fill_added(l, t, out, in->change.is_early ? FLAG_KEEP : FLAG_LIVE);
	/* The key may belong to a marked row. */
	if (t->has_marks && !in->change.old_key.len)
		out->is_insert = out->change.is_insert = false;
	return out;
}

static void mark_row(struct layer *l, const struct tracking_table *t,
		     struct bytes key)
{
	struct apply_row *row = layer_add(l, t->wide, CHANGE_PATCH, key);

	row->change.is_early = true; /* The target may lack the row. */
	/* A key with a collation is folded, and so not the column's value. */
	for (size_t i = 0; i < t->n_keys; i++)
		if (t->plain->table->fields[i]->collation[0])
			layer_values(row)[i].state = VALUE_UNCHANGED;
	fill_added(l, t, row, FLAG_DELETED);
}

static bool is_delete(const struct change *c)
{
	return c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT;
}

/* `whole` is the row after the change, or NULL if that is not known. */
static void write_marked(struct layer *l, const struct tracking_table *t,
			 const struct value *whole)
{
	const struct change *c = &l->row->change;

	if (is_delete(c) || c->op == CHANGE_MOVE)
		mark_row(l, t, is_delete(c) ? c->key : c->old_key);
	if (is_delete(c) || (c->op == CHANGE_MOVE && c->is_key_changed))
		return;
	struct apply_row *row = rows_pass(l, t);

	if (c->op != CHANGE_MOVE)
		return;
	row->change.op = whole ? CHANGE_PUT : CHANGE_PATCH;
	if (whole || !l->source.k->traits.wants_events)
		row->change.old_key = (struct bytes){0};
	if (!whole)
		return;
	row->change.is_early = false;
	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->plain->table->fields[i]->is_retired)
			layer_values(row)[i] =
				states_copy_value(&whole[i], &l->out_arena);
	fill_added(l, t, row, FLAG_LIVE);
}

/* -- one change ------------------------------------------------------------ */
/* Returns the row after the change. `base` may be NULL. */
static const struct value *
merge(struct layer *l, const struct tracking_table *t, const struct value *base)
{
	const struct apply_row *row = l->row;
	struct value *values =
		arena_zero(&l->state_arena, t->n_fields, sizeof *values);

	for (size_t i = 0; i < t->n_fields; i++) {
		const bool is_told = i < row->change.n_values &&
				     value_is_told(&row->values[i]);

		/* The group's rows outlive the states that a call forgets. */
		if (is_told && l->source.session)
			values[i] = row->values[i];
		else if (is_told)
			values[i] = states_copy_value(&row->values[i],
						      &l->state_arena);
		else if (base && !t->plain->table->fields[i]->is_retired)
			values[i] = base[i];
	}
	return values;
}

static void end_row(struct layer *l, const struct tracking_table *t,
		    struct bytes key, struct row_state *state)
{
	if (!state)
		return;
	versions_close(l, t, key, state);
	state->is_live = false;
}

/* A TRUNCATE must find the rows that the readers cannot see yet. */
static struct row_state *state_of(struct layer *l, struct tracking_table *t,
				  struct bytes key)
{
	if (key.len == 0)
		return NULL;
	return t->has_marks && !l->source.session ? states_add(l, t, key)
						  : states_find(t, key);
}

/* Returns the values that the change builds on, or NULL. */
static const struct value *find_base(const struct row_state *state,
				     const struct row_state *old)
{
	if (old && old->values)
		return old->values;
	return state && state->is_live ? state->values : NULL;
}

void rows_translate(struct layer *l, struct tracking_table *t)
{
	const struct change *c = &l->row->change;
	const bool is_partial = c->op == CHANGE_PATCH || c->op == CHANGE_MOVE;
	/* Without a history table, only a key change needs the values. */
	const bool needs_values = t->history || l->source.session;
	/* An early change of a missing row has no effect. */
	struct row_state *state = c->is_early && is_partial && !t->history
					  ? states_find(t, c->key)
					  : state_of(l, t, c->key);
	struct row_state *old = state_of(l, t, c->old_key);
	const struct value *base = find_base(state, old);
	const struct value *after =
		needs_values && (state || old) && !is_delete(c)
			? merge(l, t, base)
			: NULL;

	if (t->has_marks)
		write_marked(l, t, base ? after : NULL);
	else
		(void)rows_pass(l, t);
	if (is_delete(c))
		end_row(l, t, c->key, state);
	if (c->op == CHANGE_MOVE)
		end_row(l, t, c->old_key, old);
	if (!state || is_delete(c) || (is_partial && c->is_early && !base))
		return;
	/* The first half of a key change leaves the version to the second. */
	if (c->op == CHANGE_MOVE && c->is_key_changed && state->is_live)
		return;
	if (t->history && !(c->op == CHANGE_MOVE && c->is_key_changed))
		versions_write(l, t, c->key, state, after);
	else
		state->values = after;
	state->is_live = true;
}

/* -- TRUNCATE -------------------------------------------------------------- */
static void mark_scanned(void *ctx, const struct reader_row *row)
{
	const struct table_scan *scan = ctx;

	if (states_find(scan->t, row->key))
		return;
	mark_row(scan->l, scan->t, row->key);
	if (!scan->l->source.session)
		(void)states_add(scan->l, scan->t, row->key);
}

int rows_truncate(struct layer *l, struct tracking_table *t, struct err *e)
{
	struct table_scan scan = {
		.l = l, .t = t, .row = versions_close_scanned};
	struct bytes key = {0};
	int rc = t->history ? states_scan(&scan, t->history, e) : 0;

	for (struct row_state *s; rc == 0 && (s = states_next(t, &key));) {
		if (t->has_marks && s->is_live)
			mark_row(l, t, key);
		end_row(l, t, key, s);
		if (!l->source.session && l->n_out >= LAYER_PAGE_ROWS)
			rc = layer_flush(l, e);
	}
	if (!t->has_marks) {
		(void)rows_pass(l, t);
		return rc;
	}
	scan.row = mark_scanned;
	return rc ? rc : states_scan(&scan, t->plain, e);
}
