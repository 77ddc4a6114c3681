/* Decides about rows that were read for a restore: a plan pairs each with its
 * past version, and afterwards a row is written only if it is as planned. */
#include "base/thread.h"
#include "node/task/reconcile/compare/compare_part.h"
#include "node/task/reconcile/repair/repair_rows_inner.h"

/* -- rows as they are ------------------------------------------------------ */
static bool is_any_unreadable(const struct repair_rows *r,
			      const struct side_row *row)
{
	for (size_t i = 0; i < r->sides.n; i++)
		if (row[i].is_unreadable)
			return true;
	return false;
}

/* The journal has one version of the row, so no side may have another. A
 * comparison would allow that for a row outside of the side's filter. */
static bool do_sides_agree(const struct repair_rows *r,
			   const struct side_row *row)
{
	struct compare_cell cells[LIMIT_CONNECTIONS] = {0};

	for (size_t i = 0; i < r->sides.n; i++) {
		cells[i] = row[i].cell;
		cells[i].is_in = true;
	}
	compare_parts(cells, r->sides.list, r->sides.n);
	return !compare_differs(cells, r->sides.n, &r->sides.tables[0]);
}

static struct row_values values_of_image(struct repair_rows *r,
					 struct bytes image)
{
	const struct side_row row = {.cell.is_there = !image_is_delete(image),
				     .image = image};

	return repair_rows_decode(r, &row);
}

/* If the sides agree, a match on one is enough. The others may round a value or
 * filter the row out. */
static bool has_image(struct repair_rows *r, const struct side_row *row,
		      struct bytes image, bool is_exact)
{
	const struct row_values like = values_of_image(r, image);
	bool is_anywhere = false;

	for (size_t i = 0; i < r->sides.n; i++) {
		const struct row_values own = repair_rows_decode(r, &row[i]);
		const struct reader_row read = {.values = own.list,
						.n_values = own.n};

		is_anywhere |= own.list != NULL;
		if (own.list && repair_rows_unmap(r, i, own, like) &&
		    restore_source_matches(r->table->table, &read, image,
					   is_exact))
			return true;
	}
	return !is_anywhere && !like.list;
}

/* In the form of the log. False: a mapping cannot give that. */
static bool read_current(struct repair_rows *r, const struct side_row *row,
			 struct row_values *out)
{
	size_t side = repair_rows_winner(r, row);

	for (size_t i = 0; i < r->sides.n && side == r->sides.n; i++)
		if (row[i].cell.is_there)
			side = i;
	*out = (struct row_values){0};
	if (side == r->sides.n)
		return true;
	*out = repair_rows_decode(r, &row[side]);
	return repair_rows_unmap(r, side, *out, (struct row_values){0});
}

/* -- a plan ---------------------------------------------------------------- */
static bool has_source_filter(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->is_source &&
		    (t->sides[i]->n_where || t->sides[i]->condition[0]))
			return true;
	return false;
}

/* Columns that have not changed, or were added since, keep their values; a row
 * that comes back ends before the added ones. Returns why it cannot. */
static const char *complete_past(const struct repair_rows *r,
				 struct row_values *past,
				 struct row_values current)
{
	const Synod__Definition__Table *t = r->table->table;
	uint32_t n = past->n;

	if (!past->list)
		return current.list && has_source_filter(t)
			       ? "the sync's filter may have hidden the row then"
			       : NULL;
	for (uint32_t i = 0; i < past->n; i++) {
		struct value *v = &past->list[i];

		if (t->fields[i]->is_retired)
			*v = (struct value){.state = VALUE_NULL};
		else if (value_is_told(v) && i < n)
			continue;
		else if (v->state == VALUE_ABSENT &&
			 connector_forerunner(t, i, i) < i)
			return "a column has changed its type since";
		else if (i < current.n)
			*v = current.list[i];
		else if (v->state == VALUE_ABSENT)
			n = i < n ? i : n;
		else
			return "the change log lacks some of its values";
	}
	past->n = n;
	return NULL;
}

static bool is_as_it_was(struct repair_rows *r, const struct side_row *row,
			 struct bytes key, struct row_values past)
{
	const struct change_row image = {.op = past.list ? CHANGE_PUT
							 : CHANGE_DELETE,
					 .table_id = r->table->table->id,
					 .key = key,
					 .values = past.list,
					 .n_values = past.n};

	return do_sides_agree(r, row) &&
	       has_image(r, row, image_encode(&image, &r->arena), true);
}

static bool is_row_selected(const struct repair_rows *r, struct row_values row)
{
	return row.list && restore_past_selects(r->past, row.list, row.n);
}

/* If the past version is unknown, the filter can exclude the row only by its
 * key. */
static bool may_be_selected(struct repair_rows *r, struct bytes key)
{
	const uint32_t n = (uint32_t)r->table->table->n_fields;
	struct value *values = arena_zero(&r->arena, n + 1, sizeof *values);

	return change_key_values(key, values, n) < 0 ||
	       restore_past_selects(r->past, values, n);
}

static void plan_restored(struct repair_rows *r, const struct repair_key *key,
			  const struct side_row *row)
{
	const char *why = key->why_unknown;
	struct row_values past = {0}, current = {0};

	if (is_any_unreadable(r, row) || !read_current(r, row, &current)) {
		why = "its current values cannot be journaled";
		current = (struct row_values){0};
	}
	if (!why) {
		past = values_of_image(r, key->to);
		why = complete_past(r, &past, current);
	}
	if (!why && is_as_it_was(r, row, key->key, past))
		return;
	if (!is_row_selected(r, current) &&
	    !(why ? may_be_selected(r, key->key) : is_row_selected(r, past)))
		return;
	struct repair_write *w = repair_rows_add(r, false);

	repair_rows_encode(r, key->key, current, &w->before, &w->cargo);
	repair_rows_encode(r, key->key, why ? current : past, &w->after,
			   &w->cargo);
	w->outcome = why ? REPAIR_IMPOSSIBLE : REPAIR_PENDING;
	w->note = why ? mem_strdup(why) : restore_related_take(r->related);
}

/* -- writing --------------------------------------------------------------- */
static enum repair_outcome judge_planned(struct repair_rows *r,
					 const struct repair_key *key,
					 const struct side_row *row)
{
	const enum repair_outcome reached =
		key->was_started ? REPAIR_DONE : REPAIR_UNNEEDED;

	if (is_any_unreadable(r, row))
		return REPAIR_CHANGED;
	if (!do_sides_agree(r, row))
		return REPAIR_UNEQUAL;
	if (has_image(r, row, key->to, true))
		return reached;
	if (has_image(r, row, key->from, false))
		return REPAIR_PENDING;
	return has_image(r, row, key->to, false) ? reached : REPAIR_CHANGED;
}

/* A plan opens the source too, so that a missing privilege refuses it. */
static int open_restored_source(struct repair_rows *r, struct err *e)
{
	struct restore_source *source = NULL;

	if (r->source || r->table->is_two_way)
		return 0;
	if (restore_source_open(&r->spec, &r->sides.list[0], &source, e))
		return e->code;
	thread_lock(&r->lock);
	r->source = source;
	thread_unlock(&r->lock);
	return 0;
}

int restore_rows_prepare(struct repair_rows *r, struct err *e)
{
	if (open_restored_source(r, e))
		return e->code;
	if (!r->spec.restore->is_plan)
		return 0;
	if (r->at < r->spec.n_keys)
		return !r->related && restore_related_open(&r->spec,
							   &r->related, e)
			       ? e->code
			       : restore_related_step(r->related, e);
	if (!r->past && restore_past_open(&r->spec, &r->past, e))
		return e->code;
	r->at = 0;
	const int rc =
		restore_past_next(r->past, &r->spec.keys, &r->spec.n_keys, e);

	r->result.earliest_us = restore_past_earliest_us(r->past);
	return rc;
}

int restore_rows_decide(struct repair_rows *r, struct err *e)
{
	const struct repair_key *keys = r->spec.keys + r->at;

	for (size_t i = 0; i < r->n; i++) {
		const struct side_row *row = &r->rows[i * r->sides.n];

		if (r->spec.restore->is_plan) {
			plan_restored(r, &keys[i], row);
			continue;
		}
		struct repair_write *w = repair_rows_add(r, false);

		w->number = keys[i].number;
		w->outcome = judge_planned(r, &keys[i], row);
		w->journal_bytes = keys[i].to.len;
	}
	return r->source && !r->spec.restore->is_plan
		       ? restore_source_write(r->source, r->readers[0], keys,
					      &r->result, e)
		       : 0;
}
