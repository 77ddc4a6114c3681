/* Until a backfill has read a row, a side of a bidirectional table may have a
 * value in it that the log does not know. So may a side whose capture has a
 * gap, even one that nobody has noticed yet. The ledger journals such a value
 * if the task reports the row before a change or the backfill overwrites it. */
#include "cluster/core/ledger/backfill/backfill.h"
#include "node/task/apply/conflict/overwrite.h"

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
		struct backfill b = {0};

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
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++)
			if (writes_backfilled(a, row, t->sides[i]->altered[j],
					      there))
				return true;
	return false;
}

bool overwrite_has_backfill(struct apply *a)
{
	for (size_t i = 0; i < a->group.n_complete; i++)
		if (overwrite_meets_backfill(a, &a->group.rows[i],
					     (struct bytes){0}))
			return true;
	return false;
}

bool overwrite_writes_new_column(struct apply *a, const struct apply_row *row,
				 uint32_t field)
{
	const Synod__Definition__Table *t = row->table->table;

	if (overwrite_is_backfill(row))
		return field < row->change.n_values &&
		       value_is_told(&row->values[field]);
	for (size_t i = 0; i < t->n_sides; i++)
		for (size_t j = 0; j < t->sides[i]->n_altered; j++) {
			const Synod__Definition__Column *gained =
				t->sides[i]->altered[j];

			if (gained->field == field + 1 &&
			    writes_backfilled(a, row, gained, NULL))
				return true;
		}
	return false;
}

struct bytes overwrite_hide_columns(struct apply *a,
				    const struct apply_row *row,
				    struct bytes existing,
				    const bool *is_hidden)
{
	struct group *g = &a->group;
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
