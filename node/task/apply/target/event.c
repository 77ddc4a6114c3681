/* Adds the old values and the source position to the rows for an event target,
 * and splits each key change into two events. */
#include "connectors/interface/connector.h"
#include "node/task/apply/target/internal.h"
#include "proto/definition.pb-c.h"

static struct bytes keep_text(struct arena *arena, struct bytes text,
			      struct bytes last)
{
	if (text.len == 0)
		return (struct bytes){0};
	if (bytes_compare(text, last) == 0)
		return last;
	return (struct bytes){arena_copy(arena, text.data, text.len), text.len};
}

static const struct origin_place *keep_place(struct target_group *g,
					     const struct origin_place *place)
{
	static const struct origin_place none;
	const struct origin_place *last = g->n && g->rows[g->n - 1].origin
						  ? g->rows[g->n - 1].origin
						  : &none;
	struct origin_place *out = arena_copy(&g->arena, place, sizeof *out);

	out->file = keep_text(&g->arena, place->file, last->file);
	out->gtid = keep_text(&g->arena, place->gtid, last->gtid);
	return out;
}

/* -- the row as it was ----------------------------------------------------- */
/* This function and the next return the number of fields set, or an error. */
static int read_told(struct bytes told, size_t n_fields, struct value *old)
{
	struct value_reader in = value_reader(told);
	size_t n = 0;

	while (in.at != in.end)
		if (n == n_fields || !value_read(&in, &old[n++]))
			return ERR_CORRUPT;
	return (int)n;
}

/* The old content of a large value is not in the log, so it becomes absent. */
static int read_differences(const struct apply_row *row, struct value *old)
{
	if (change_before(&row->change, old))
		return ERR_CORRUPT;
	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (old[i].state == VALUE_ABSENT &&
		    value_is_told(&row->values[i]))
			old[i] = row->values[i];
		else if (old[i].state == VALUE_SET &&
			 old[i].type == VALUE_CARGO)
			old[i] = (struct value){.state = VALUE_ABSENT};
	return (int)row->change.n_values;
}

static int take_old(struct apply *a, struct apply_row *row, struct err *e)
{
	const Synod__Definition__Table *t = row->table->table;
	const struct change *c = &row->change;
	const struct bytes told = apply_row_notes(row).old;

	if (!told.len && !c->has_before && c->op != CHANGE_DELETE)
		return 0;
	struct value *old =
		arena_zero(&a->group.arena, t->n_fields + 1, sizeof *old);
	int n = told.len ? read_told(told, t->n_fields, old)
		: c->has_before
			? read_differences(row, old)
			: change_key_values(c->key, old, (uint32_t)t->n_fields);

	if (n < 0)
		return ERR_CORRUPT;
	t = apply_row_version(row)->table;
	uint32_t n_old = (uint32_t)n;

	for (; n_old > t->n_fields; n_old--)
		old[n_old - 1] = (struct value){.state = VALUE_ABSENT};
	const int rc = apply_row_resolve(a, t, old, &n_old, e);

	row->old = old;
	if (told.len && c->n_values == 0)
		version_narrow(a, row, n_old);
	return rc;
}

/* Sets old and origin of the row. origin may be NULL. */
static int event_fill(struct apply *a, const struct change_origin *origin,
		      struct apply_row *row, struct err *e)
{
	if (origin) {
		struct row_notes notes = apply_row_notes(row);

		row->origin = keep_place(&a->group, &origin->place);
		notes.old = keep_text(&a->group.arena, origin->old,
				      (struct bytes){0});
		apply_row_set_notes(a, row, &notes);
	}
	return take_old(a, row, e);
}

/* -- dead letters ---------------------------------------------------------- */
void event_save_origin(const struct apply_row *row, struct value_buf *out)
{
	const bool is_heal = row->kind == TXN_HEAL || row->kind == TXN_RESTORE;
	struct change_origin origin = {.old = apply_row_notes(row).old};

	if (row->origin)
		origin.place = *row->origin;
	if (is_heal)
		origin.place.load |= ORIGIN_LOOKED_UP;
	origin_keep(out, &(struct origin_kept){row->commit_us,
					       row->origin || is_heal ? &origin
								      : NULL});
}

int event_load_origin(struct apply *a, struct bytes origin,
		      struct apply_row *row, struct err *e)
{
	struct origin_reader reader;
	struct origin_kept kept;

	if (!origin_read_kept(&reader, origin, &kept))
		return ERR_CORRUPT;
	row->commit_us = kept.commit_us;
	return event_fill(a, kept.origin, row, e);
}

/* -- changes of a key ------------------------------------------------------ */
/* Encodes half of a MOVE as a separate change, because it may become a dead
 * letter. */
static int make_half(struct apply *a, const struct change_row *half,
		     struct apply_row *row, struct err *e)
{
	struct value_buf buf = {0};
	struct change c;

	change_encode(&buf, half);
	int rc = change_decode(value_buf_view(&buf), &c);
	if (rc == 0)
		rc = version_row(a, &c, row, e);
	value_buf_free(&buf);
	return rc;
}

static int push_halves(struct apply *a, const struct change_origin *origin,
		       const struct apply_row *row, struct err *e)
{
	struct apply_row gone = *row, come = *row;
	struct change c;

	if (change_decode(row->change.whole, &c))
		return ERR_CORRUPT;
	struct value *values =
		arena_alloc(&a->group.arena, (c.n_values + 1) * sizeof *values);
	const struct change_row first = {.op = CHANGE_DELETE,
					 .table_id = c.table_id,
					 .key = c.old_key,
					 .heir = c.key,
					 .is_key_changed = true};
	/* A target that keeps rows may not have been sent this one yet. */
	const bool is_early = c.is_early && a->spec->connector->read.open;
	const struct change_row second = {.op = CHANGE_PATCH,
					  .is_early = is_early,
					  .table_id = c.table_id,
					  .key = c.key,
					  .values = values,
					  .n_values = c.n_values};
	int rc = change_values(&c, values);

	if (rc || (rc = make_half(a, &first, &gone, e)) ||
	    (rc = make_half(a, &second, &come, e)) ||
	    (rc = event_fill(a, origin, &gone, e)))
		return rc;
	come.origin = gone.origin;
	come.nth++;
	*group_push(&a->group) = gone;
	*group_push(&a->group) = come;
	return 0;
}

int event_push(struct apply *a, const struct change_origin *origin,
	       struct apply_row *row, struct err *e)
{
	const struct target_group *g = &a->group;
	const struct apply_row *last = g->n ? &g->rows[g->n - 1] : NULL;

	if (last && last->index == row->index && last->ordinal == row->ordinal)
		row->nth = last->nth + 1;
	if (row->change.op == CHANGE_MOVE && !row->is_replay)
		return push_halves(a, origin, row, e);
	int rc = event_fill(a, origin, row, e);
	if (rc == 0)
		*group_push(&a->group) = *row;
	return rc;
}
