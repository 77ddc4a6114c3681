/* Until a backfill has read a row, a side of a bidirectional table may have a
 * value in it that the log does not know. So may a side whose capture has a
 * gap, even one that nobody has noticed yet. The ledger journals such a value
 * if the task reports the row before a change or the backfill overwrites it. */
#include <stdlib.h>

#include "base/check.h"
#include "base/digest.h"
#include "base/map.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "node/task/apply/conflict/conflict.h"
#include "node/task/apply/conflict/overwrite.h"
#include "node/task/apply/dlq/dlq.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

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
/* These stand in place of a field's position. */
enum { ANY_FIELD = -1, ROW_CHANGED = -2, ROW_DELETED = -3, ROW_MOVED = -4 };

static bool is_backfilling(struct apply *a, const Synod__Definition__Table *t,
			   int field)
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

static bool may_have_unread(struct apply *a, const struct connector_table *t)
{
	return a->conflict->overwrite.filled_columns != UINT64_MAX &&
	       t->is_two_way && t->side->is_source &&
	       is_backfilling(a, t->table, ANY_FIELD);
}

bool overwrite_is_any_backfilling(struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++)
		if (may_have_unread(a, &a->tables.list[i]))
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
	if (!(c->has_backfill || is_backfilling(a, t, ANY_FIELD)) ||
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
		const bool is_new = is_sent && has_values &&
				    field < (int)row->change.n_values &&
				    value_is_told(&row->values[field]) &&
				    (is_fill || is_backfilling(a, t, field));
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

/* -- key changes ----------------------------------------------------------- */
static uint64_t move_digest(uint32_t table_id, struct bytes key)
{
	const int field = ROW_MOVED;

	return digest64_seed(&field, sizeof field,
			     task_row_digest(table_id, key));
}

/* Finds the key that the row had before the transaction, or an empty one if it
 * did not exist. Returns false if no row has left or taken the key. */
static bool find_old_key(struct apply *a, const struct change *c,
			 struct bytes *out)
{
	const struct map *written = a->conflict->overwrite.written;
	const uint64_t digest = move_digest(c->table_id, c->key);
	const struct bytes name = {(const uint8_t *)&digest, sizeof digest};

	if (!written || !map_get(written, name, out))
		return false;
	if (out->len)
		out->data = arena_copy(&a->group.arena, out->data, out->len);
	return true;
}

static void set_old_key(struct overwrite *o, uint32_t table_id,
			struct bytes key, struct bytes old_key)
{
	const uint64_t digest = move_digest(table_id, key);

	if (!o->written)
		o->written = map_new();
	map_put(o->written,
		(struct bytes){(const uint8_t *)&digest, sizeof digest},
		old_key);
}

/* Row i is a delete, and may be the first half of a key change. */
static void note_departure(struct apply *a, size_t i)
{
	struct overwrite *o = &a->conflict->overwrite;
	const struct apply_row *row = &a->group.rows[i];
	const struct change *c = &row->change;
	const struct bytes heir =
		apply_is_first_half(row) && i + 1 < a->group.n_complete &&
				apply_is_key_change(row, row + 1)
			? row[1].change.key
			: c->heir;
	struct bytes old_key;

	if (!find_old_key(a, c, &old_key))
		old_key = c->key;
	set_old_key(o, c->table_id, c->key, (struct bytes){0});
	if (heir.len)
		set_old_key(o, c->table_id, heir, old_key);
}

static void choose_moved(struct overwrite_check *c)
{
	struct apply *a = c->a;
	const struct target_group *g = &a->group;

	for (size_t i = c->first; i < g->n_complete; i++) {
		const struct apply_row *row = &g->rows[i];
		const enum change_op op = row->change.op;
		struct bytes old_key;

		if (g->is_excluded[i] || !row->change.key.len ||
		    !may_have_unread(a, row->table))
			continue;
		if (op == CHANGE_DELETE)
			note_departure(a, i);
		if ((op != CHANGE_PUT && op != CHANGE_PATCH) ||
		    !find_old_key(a, &row->change, &old_key) || !old_key.len ||
		    !overwrite_meets_backfill(a, row, (struct bytes){0}))
			continue;
		if (!c->rows) {
			c->rows = mem_zero(g->n_complete, sizeof *c->rows);
			c->found = mem_zero(g->n_complete, sizeof *c->found);
			c->old_keys =
				mem_zero(g->n_complete, sizeof *c->old_keys);
		}
		c->old_keys[c->n] = old_key;
		c->rows[c->n++] = i;
	}
}

/* The target has no such row under the new key, so the report is a PATCH of the
 * columns under backfill. The ledger takes that for no version of the row. */
static struct bytes encode_moved(struct apply *a, const struct apply_row *row,
				 struct bytes existing)
{
	const Synod__Definition__Table *t = row->table->table;
	struct arena *arena = &a->group.arena;
	struct value_buf out = {0};
	struct change found;
	struct value *values;

	CHECK(!change_decode(existing, &found));
	struct value *there =
		arena_zero(arena, t->n_fields + found.n_values, sizeof *there);
	const struct change_row patch =
		backfill_patch(t, row->change.key, arena, &values);

	(void)change_values(&found, there);
	for (int field = 0; field < (int)t->n_fields; field++)
		if (is_backfilling(a, t, field))
			values[field] = there[field];
	change_encode(&out, &patch);
	return value_buf_end(&out, arena);
}

static void report_moved(const struct overwrite_check *c)
{
	struct apply *a = c->a;
	size_t first = 0;

	for (size_t i = 0; i < c->n; i++) {
		const struct apply_row *row = &a->group.rows[c->rows[i]];
		const struct bytes there =
			value_buf_view(&c->found[i].existing);

		while (a->group.rows[first].index != row->index)
			first++;
		if (!there.len || !overwrite_meets_backfill(a, row, there))
			continue;
		const struct overwritten report = {
			.existing = encode_moved(a, row, there),
			.origin = SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL};

		if (overwrite_note_report(a, row, &report))
			dlq_report_overwrite(
				a, c->rows[i], (uint32_t)(c->rows[i] - first),
				&report, a->conflict->overwrite.read_index);
	}
}

/* Rows are read before the transaction writes anything, when one that it moves
 * still has its old key. */
int overwrite_report_moved(const struct overwrite_check *c, struct err *e)
{
	struct overwrite_check moved = {.a = c->a, .first = c->first};
	int rc = 0;

	if (c->a->spec->level >= LEVEL_DEPLOYS)
		choose_moved(&moved);
	if (moved.n)
		rc = overwrite_read_rows(&moved, e);
	if (rc == 0)
		report_moved(&moved);
	for (size_t i = 0; i < moved.n; i++)
		value_buf_free(&moved.found[i].existing);
	free(moved.rows);
	free(moved.found);
	free(moved.old_keys);
	return rc;
}
