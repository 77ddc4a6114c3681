#include "node/admin/history/entry_rows.h"

#include "cluster/core/control/command.h"
#include "cluster/core/definitions/table_version.h"
#include "cluster/core/delivery/outcome.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "node/admin/cells.h"
#include "proto/definition.pb-c.h"
#include "proto/ids.h"
#include "proto/keyless.h"

struct void_read {
	uint64_t index;
	bool is_void;
};

static void read_void(const struct kv *kv, void *ctx)
{
	struct void_read *v = ctx;

	v->is_void = outcome_is_void(outcome_archive_read(kv, v->index));
}

bool entry_rows_is_void(struct state_store *state, uint64_t index)
{
	struct void_read v = {.index = index};

	state_read(state, read_void, &v);
	return v.is_void;
}

bool entry_rows_shows_insert(const struct catalog_table *t,
			     const struct change *c)
{
	if (!c->is_insert || !t)
		return c->is_insert;
	for (size_t i = 0; i < t->table->n_sides; i++)
		if (t->table->sides[i]->wants_history)
			return true;
	return t->is_two_way || t->sync->keeps_history || keyless_is(t->table);
}

struct table_read {
	struct entry_rows_tables *tables;
	const struct change *change;
	bool is_hidden;
};

static void read_table(const struct kv *kv, void *ctx)
{
	struct table_read *r = ctx;
	struct entry_rows_tables *t = r->tables;

	r->is_hidden = viewer_hides(kv, r->change, t->index);
	if (t->last && t->last->table->id == r->change->table_id)
		return;
	t->last = table_version_describe(kv, t->viewer->catalog,
					 r->change->table_id, t->revision,
					 t->arena);
	t->shown = viewer_table(t->viewer, kv, t->last);
}

bool entry_rows_look_up(struct entry_rows_tables *t, const struct change *c)
{
	struct table_read r = {.tables = t, .change = c};

	state_read(t->state, read_table, &r);
	return !r.is_hidden;
}

static Synod__Admin__LogRow *describe_row(struct entry_rows_tables *t,
					  const struct change *c)
{
	const struct catalog_table *table = t->last;
	struct arena *arena = t->arena;
	Synod__Admin__LogRow *row = arena_alloc(arena, sizeof(*row));

	synod__admin__log_row__init(row);
	row->sync = command_text(table ? table->sync->name : "?");
	row->table = command_text(table ? table->table->name : "?");
	row->op = command_text(entry_rows_shows_insert(table, c)
				       ? "insert"
				       : change_op_name(c->op));
	row->key = admin_key(arena, &t->shown, c->key);
	if (c->n_values > 0 && c->op != CHANGE_SPAN && c->op != CHANGE_UNREAD)
		row->n_cells = admin_cells(arena, &t->shown, c->whole,
					   CELLS_SHORT, &row->cells);
	return row;
}

void entry_rows_fill(struct entry_rows_tables *t,
		     const Synod__Command__Batch *batch,
		     Synod__Admin__LogEntry *out)
{
	const Synod__Definition__Connection *source = catalog_connection(
		t->viewer->catalog, task_connection(batch->task_id));
	struct change_reader reader;
	struct change_txn txn;
	struct change c;

	out->connection = command_text(source ? source->name : "?");
	out->rows = arena_alloc(t->arena, ENTRY_ROWS_MAX * sizeof(*out->rows));
	change_reader_init(&reader, (struct bytes){batch->changes.data,
						   batch->changes.len});
	while (change_next_txn(&reader, &txn) == 1) {
		while (txn.kind != TXN_ECHO && change_next(&reader, &c) == 1) {
			out->n_changes++;
			if (out->n_rows < ENTRY_ROWS_MAX &&
			    entry_rows_look_up(t, &c))
				out->rows[out->n_rows++] = describe_row(t, &c);
		}
	}
}
