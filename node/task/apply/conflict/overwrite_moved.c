/* A key change can replace a value that a backfill has yet to read. The target
 * has that value under the row's old key, so it is read there and reported for
 * the new one. */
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
		    !overwrite_may_have_unread(a, row->table))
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
		if (overwrite_is_backfilling(a, t, field))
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
