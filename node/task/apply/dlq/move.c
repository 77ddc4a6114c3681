/*
 * Handles key changes that omit values when they become dead letters
 * (docs/internals/design/versions.md). This runs on the task's thread.
 */
#include "base/check.h"
#include "cluster/core/ledger/dead_letter/linked.h"
#include "cluster/core/ledger/row/image.h"
#include "node/task/apply/dlq/internal.h"
#include "node/task/reconcile/reconcile.h"

/* Only a batch of LEVEL_COMPLETE_LOG has a revision, so every owner of the task
 * decides alike. */
static bool can_reread(const struct apply *a, const struct apply_row *row)
{
	if (row->is_replay || !row->revision)
		return false;
	const struct catalog_table *t =
		catalog_table(a->spec->catalog, row->change.table_id);

	return t && !t->is_two_way &&
	       !apply_replays_history(a->spec->connector, row->table->side) &&
	       snapshot_can_read(task_connector(a->spec, a->ports,
						connection_first(t->sources)));
}

bool move_can_split(const struct apply *a, const struct apply_row *row)
{
	return row->change.op == CHANGE_MOVE && can_reread(a, row);
}

/* Were this row and the one before it made of one change in the log? */
static bool shares_change(const struct target_group *g,
			  const struct apply_row *row)
{
	return row > g->rows && row < g->rows + g->n &&
	       apply_row_log_index(row - 1) == apply_row_log_index(row) &&
	       apply_row_log_ordinal(row - 1) == apply_row_log_ordinal(row);
}

bool move_is_second_half(const struct apply *a, const struct apply_row *row)
{
	return row->change.op == CHANGE_PATCH &&
	       shares_change(&a->group, row) && apply_is_first_half(row - 1) &&
	       can_reread(a, row);
}

struct bytes move_dead_letter(struct apply *a, const struct apply_row *row)
{
	/* The ledger takes one dead letter for a MOVE and the delete that frees
	 * its key during a refill (refill_frees_key). */
	if (row->change.op == CHANGE_DELETE &&
	    shares_change(&a->group, row + 1) &&
	    row[1].change.op == CHANGE_MOVE && apply_is_same_row(row, row + 1))
		row++;
	if (!move_can_split(a, row) && !move_is_second_half(a, row))
		return row->change.whole;
	const struct change c = image_decode(row->change.whole);
	struct value *values =
		arena_zero(&a->group.arena, c.n_values + 1, sizeof *values);

	CHECK(!change_values(&c, values));
	return image_encode(&(struct change_row){.op = CHANGE_MOVE,
						 .table_id = c.table_id,
						 .key = c.key,
						 .old_key = c.key,
						 .values = values,
						 .n_values = c.n_values},
			    &a->group.arena);
}

void move_release_key(struct apply *a, struct apply_row *row)
{
	const struct change_row half = {.op = CHANGE_DELETE,
					.table_id = row->change.table_id,
					.key = row->change.old_key,
					.heir = row->change.key,
					.is_key_changed = true};
	const struct change c =
		image_decode(image_encode(&half, &a->group.arena));
	struct apply_row made;
	struct err e = {0};

	CHECK(!apply_row_decode(a, row->table, &c, &made, &e));
	row->change = made.change;
	row->values = made.values;
}

struct link_read {
	const struct apply *a;
	uint32_t table_id;
	bool applies;
};

static void read_link(const struct kv *kv, void *arg)
{
	struct link_read *r = arg;

	r->applies = linked_applies(
		kv, catalog_table(r->a->spec->catalog, r->table_id),
		apply_connection(r->a));
}

bool move_is_linked(const struct apply *a, const struct apply_row *row)
{
	struct link_read r = {a, row->change.table_id, false};

	if (row->change.heir.len && row->table->is_two_way && row->revision &&
	    a->ports->state)
		a->ports->state(a->ports->ctx, read_link, &r);
	return r.applies;
}

size_t move_find_arrival(const struct apply *a, size_t at)
{
	const struct target_group *g = &a->group;
	const struct apply_row *half = &g->rows[at];

	for (size_t i = at + 1;
	     i < g->n_complete &&
	     apply_row_log_index(&g->rows[i]) == apply_row_log_index(half);
	     i++)
		if (g->rows[i].change.table_id == half->change.table_id &&
		    bytes_compare(g->rows[i].change.key, half->change.heir) ==
			    0)
			return i;
	return 0;
}
