/* Until a backfill has read a row, a side of a bidirectional table may have a
 * value in it that the log does not know. So may a side whose capture has a
 * gap, even one that nobody has noticed yet. The ledger journals such a value
 * if the task reports the row before a change or the backfill overwrites it. */
#include "base/digest.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/conflict/overwrite.h"
#include "proto/definition.pb-c.h"

enum { BACKFILL_READ_US = 1000 * 1000 };

/* Columns that share a bit only cause unnecessary reads. */
static uint64_t column_bit(uint32_t table_id, size_t field)
{
	return UINT64_C(1) << ((size_t)table_id * 7 + field) % 64;
}

static void read_backfilled_columns(const struct kv *kv, void *arg)
{
	uint64_t *columns = arg;
	struct arena arena;

	arena_init(&arena, 4096);
	for (uint32_t id = 0; (id = backfill_next_table(kv, id));) {
		struct column_backfill b = {0};

		(void)backfill_find(kv, id, &arena, &b);
		for (size_t i = 0; i < b.n_requests; i++)
			*columns |= column_bit(id, b.requests[i].field);
	}
	arena_free(&arena);
}

/* A backfill begins with a revision, which restarts the task. The state may be
 * older than that at first. */
static bool is_backfill_over(struct apply *a, uint64_t bit)
{
	struct overwrite *o = &a->conflict->overwrite;
	const struct task_ports *p = a->ports;
	uint64_t running = 0;

	if (!(o->filled_columns & bit) && p->state &&
	    apply_now(a) >= o->backfill_us) {
		o->backfill_us = apply_now(a) + BACKFILL_READ_US;
		if (p->state(p->ctx, read_backfilled_columns, &running) >=
			    a->announcement.index &&
		    a->announcement.index)
			o->filled_columns = ~running;
	}
	return o->filled_columns & bit;
}

/* Does the row write a field that any side is gaining? Unless `there` is NULL,
 * it must also replace a value other than the initial one. */
static bool writes_backfilled(struct apply *a, const struct apply_row *row,
			      const Synod__Definition__Column *gained,
			      const struct value *there)
{
	const uint32_t field = gained->field - 1;

	if (!gained->backfill || field >= row->change.n_values ||
	    !value_is_told(&row->values[field]) ||
	    is_backfill_over(a, column_bit(row->change.table_id, field)))
		return false;
	const struct value initial = backfill_initial(row->table->side, field);

	return !there || (!value_equal(&there[field], &row->values[field]) &&
			  backfill_is_own_value(&there[field], &initial));
}

static bool writes_any_backfilled(struct apply *a, const struct apply_row *row,
				  const struct value *there)
{
	const Synod__Definition__Table *t = row->table->table;

	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			if (writes_backfilled(a, row, t->sides[i]->altered[j],
					      there))
				return true;
	return false;
}

bool overwrite_meets_backfill(struct apply *a, const struct apply_row *row,
			      struct bytes existing)
{
	const Synod__Definition__Table *t = row->table->table;
	struct value *there = NULL;
	struct change found;

	if (a->conflict->overwrite.filled_columns == UINT64_MAX ||
	    !row->table->is_two_way || !row->table->side->is_source)
		return false;
	if (existing.len && !change_decode(existing, &found)) {
		there = arena_zero(&a->group.arena,
				   t->n_fields + found.n_values, sizeof *there);
		(void)change_values(&found, there);
	}
	return writes_any_backfilled(a, row, there);
}

bool overwrite_has_backfill(struct apply *a)
{
	for (size_t i = 0; i < a->group.n_complete; i++)
		if (overwrite_meets_backfill(a, &a->group.rows[i],
					     (struct bytes){0}))
			return true;
	return false;
}

/* -- APIs ------------------------------------------------------------------ */
/* The ledger journals what a backfill or a repair replaces. */
bool overwrite_may_replace_unread(struct apply *a, const struct apply_row *row)
{
	return (row->change.op == CHANGE_PUT ||
		row->change.op == CHANGE_PATCH) &&
	       !overwrite_is_backfill(row) &&
	       (row->kind || !row->is_authority) &&
	       overwrite_meets_backfill(a, row, (struct bytes){0});
}

/* Returns the change's old values, which are absent where it has none. */
static struct value *old_values_of(struct apply *a, const struct change *c,
				   size_t n_fields)
{
	struct value *old = arena_zero(&a->group.arena, n_fields + c->n_values,
				       sizeof *old);

	if (c->has_before)
		(void)change_before(c, old);
	return old;
}

bool overwrite_replaces_unread(struct apply *a, const struct apply_row *row,
			       struct bytes offer)
{
	const size_t n = row->table->table->n_fields;
	struct change offered;

	if (change_decode(offer, &offered))
		return true;
	struct value *there = old_values_of(a, &offered, n);
	const struct value *seen = old_values_of(a, &row->change, n);

	/* A value that stays, or that the row's writer has seen, is not lost.
	 */
	for (size_t i = 0; i < n && i < row->change.n_values; i++)
		if (!value_is_told(&there[i]) ||
		    value_equal(&there[i], &seen[i]))
			there[i] = row->values[i];
	return writes_any_backfilled(a, row, there);
}

/* -- which columns --------------------------------------------------------- */
bool overwrite_is_backfilling(struct apply *a,
			      const Synod__Definition__Table *t, int field)
{
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *gained =
				t->sides[i]->altered[j];
			const uint32_t at = gained->field - 1;

			if (gained->backfill &&
			    (field == ANY_FIELD || field == (int)at) &&
			    !is_backfill_over(a, column_bit(t->id, at)))
				return true;
		}
	return false;
}

bool overwrite_may_have_unread(struct apply *a, const struct connector_table *t)
{
	return a->conflict->overwrite.filled_columns != UINT64_MAX &&
	       t->is_two_way && t->side->is_source &&
	       overwrite_is_backfilling(a, t->table, ANY_FIELD);
}

bool overwrite_is_any_backfilling(struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++)
		if (overwrite_may_have_unread(a, &a->tables.list[i]))
			return true;
	return false;
}

/* Has an earlier change written the field? Also notes whether this one does. */
static bool was_written(struct apply *a, const struct apply_row *row, int field,
			bool is_written)
{
	struct overwrite *o = &a->conflict->overwrite;
	const uint64_t digest =
		digest64_seed(&field, sizeof field, apply_row_digest(row));

	return is_written ? !overwrite_add_digest(&o->written, digest)
			  : overwrite_has_digest(o->written, digest);
}

/* Rows are read before the transaction writes anything. A value that an earlier
 * change replaces would look like an uncaptured write, and be restored on all
 * sides. So each column is reported only with its first change. */
bool overwrite_choose_columns(struct overwrite_check *c, size_t i,
			      bool **is_hidden)
{
	struct apply *a = c->a;
	const struct apply_row *row = &a->group.rows[i];
	const Synod__Definition__Table *t = row->table->table;
	const enum change_op op = row->change.op;
	const bool is_fill = overwrite_is_backfill(row);
	const bool has_values = op == CHANGE_PUT || op == CHANGE_PATCH;
	bool has_first = false;

	c->has_backfill |= is_fill;
	if (!(c->has_backfill || overwrite_is_backfilling(a, t, ANY_FIELD)) ||
	    !row->change.key.len)
		return false;
	const bool is_sent = !a->group.is_excluded[i];

	if (was_written(a, row, ROW_DELETED, is_sent && op == CHANGE_DELETE))
		return false;
	const bool was_changed = was_written(a, row, ROW_CHANGED,
					     is_sent && has_values && !is_fill);

	*is_hidden =
		arena_zero(&a->group.arena, t->n_fields, sizeof **is_hidden);
	for (int field = 0; field < (int)t->n_fields; field++) {
		if (t->fields[field]->is_key)
			continue;
		const bool is_new =
			is_sent && has_values &&
			field < (int)row->change.n_values &&
			value_is_told(&row->values[field]) &&
			(is_fill || overwrite_is_backfilling(a, t, field));
		const bool is_stale = was_written(a, row, field, is_new);

		has_first |= is_new && !is_stale;
		(*is_hidden)[field] = is_stale || (was_changed && !is_new);
	}
	return has_first && overwrite_meets_backfill(a, row, (struct bytes){0});
}

struct bytes overwrite_hide_columns(struct apply *a,
				    const struct apply_row *row,
				    struct bytes existing,
				    const bool *is_hidden)
{
	struct target_group *g = &a->group;
	struct value_buf out = {0};
	struct change found;

	if (change_decode(existing, &found))
		return existing;
	struct value *there =
		arena_zero(&g->arena, found.n_values + 1, sizeof *there);

	(void)change_values(&found, there);
	for (uint32_t i = 0;
	     i < found.n_values && i < row->table->table->n_fields; i++)
		if (is_hidden[i])
			there[i] = (struct value){.state = VALUE_ABSENT};
	change_encode(&out, &(struct change_row){.op = found.op,
						 .table_id = found.table_id,
						 .key = found.key,
						 .values = there,
						 .n_values = found.n_values});
	return value_buf_end(&out, &g->arena);
}
