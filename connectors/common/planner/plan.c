#include "connectors/common/planner/plan.h"

#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/planner/order.h"
#include "connectors/common/planner/transition.h"
#include "proto/definition.pb-c.h"

struct planning {
	const struct plan_request *request;
	struct arena *arena;
	struct dependencies dependencies;
	const struct apply_row **rows; /* one for each item */
	uint32_t *kinds;               /* likewise */
	size_t n_kinds;
};

int plan_find_table(const struct model *m, const struct apply_row *row,
		    const struct model_table **out, struct err *e)
{
	const struct model_table *t = model_find(m, row->table->table->id);

	if (!t)
		return err_set_about(
			e, ERR_SCHEMA, row->table->side->table, NULL,
			"table %s is not part of this task" ADVICE_BUG,
			row->table->table->name);
	*out = t;
	return 0;
}

struct dependencies_change plan_describe(const struct model_table *table,
					 const struct apply_row *row)
{
	return (struct dependencies_change){.table = table,
					    .change = &row->change,
					    .values = row->values,
					    .is_insert = row->is_insert ||
							 row->change.is_insert,
					    .is_update = row->is_update,
					    .must_exist = row->is_there};
}

/* -- merged rows ----------------------------------------------------------- */
static bool has_value(const struct apply_row *row, size_t field)
{
	return field < row->change.n_values &&
	       value_is_told(&row->values[field]);
}

/* The values of the second row, and those of the first that it lacks. */
static void merge_values(struct arena *arena, const struct apply_row *first,
			 struct apply_row *second)
{
	const uint32_t n = first->change.n_values > second->change.n_values
				   ? first->change.n_values
				   : second->change.n_values;
	bool lacks_any = false;

	for (uint32_t i = 0; i < n && !lacks_any; i++)
		lacks_any = has_value(first, i) && !has_value(second, i);
	if (!lacks_any)
		return;
	struct value *values = arena_alloc(arena, (n + 1) * sizeof *values);

	for (uint32_t i = 0; i < n; i++)
		if (has_value(second, i))
			values[i] = second->values[i];
		else if (has_value(first, i))
			values[i] = first->values[i];
		else
			values[i] = (struct value){.state = VALUE_ABSENT};
	second->values = values;
	second->change.n_values = n;
}

static const struct apply_row *merge_rows(struct arena *arena,
					  const struct dependencies_item *item,
					  const struct apply_row *first,
					  const struct apply_row *second)
{
	const bool has_delete = first->change.op == CHANGE_DELETE ||
				second->change.op == CHANGE_DELETE;

	if (has_delete && !first->expected)
		return second;
	struct apply_row *row = arena_copy(arena, second, sizeof *second);

	row->expected = first->expected;
	if (has_delete)
		return row;
	merge_values(arena, first, row);
	row->change.op = (enum change_op)item->op;
	row->change.is_early &= first->change.is_early;
	row->change.is_insert = first->change.is_insert;
	row->is_insert = first->is_insert;
	row->is_update = first->is_update;
	row->is_there &= first->is_there;
	return row;
}

/* A key change orders its whole table, and has a statement of its own. Where
 * nothing can tell the difference, the old row is deleted instead, and the PUT
 * that follows inserts the new one. */
static const struct apply_row *simplify_key_change(const struct planning *p,
						   const struct model_table *t,
						   size_t at)
{
	const struct apply_row *row = &p->request->rows[at];
	const struct change *c = &row->change;

	if (!change_other_key(c).len || t->may_be_referenced ||
	    t->has_opaque_writes || !t->facts.has_only_fields ||
	    p->request->mode != DEPENDENCIES_MERGE)
		return row;
	if (c->op == CHANGE_MOVE) {
		if (!c->is_key_changed || at + 1 == p->request->n)
			return row;
		const struct dependencies_change next =
			plan_describe(t, row + 1);

		if (row[1].table != row->table ||
		    next.change->op != CHANGE_PUT ||
		    bytes_compare(next.change->key, c->key) != 0 ||
		    next.must_exist || !transition_is_whole(&next))
			return row;
	}
	struct apply_row *delete = arena_copy(p->arena, row, sizeof *row);

	delete->change = (struct change){
		.op = CHANGE_DELETE,
		.table_id = c->table_id,
		.key = c->op == CHANGE_MOVE ? c->old_key : c->key,
		.is_early = change_is_removal(c),
		.whole = c->whole};
	return delete;
}

static int add_rows(struct planning *p, struct err *e)
{
	const struct plan_request *r = p->request;
	struct dependencies *d = &p->dependencies;
	const struct model_table *t = NULL;

	for (size_t i = 0; i < r->n; i++) {
		if (!t || r->rows[i].table != r->rows[i - 1].table) {
			const int error =
				plan_find_table(r->model, &r->rows[i], &t, e);

			if (error)
				return error;
		}
		const struct apply_row *row = simplify_key_change(p, t, i);
		const struct dependencies_change c = plan_describe(t, row);
		const size_t n_before = d->n_items;
		const uint32_t item = dependencies_add(d, &c);

		p->rows[item] = item == n_before
					? row
					: merge_rows(p->arena, &d->items[item],
						     p->rows[item], row);
	}
	return 0;
}

/* -- kinds ----------------------------------------------------------------- */
/* All that decides which statement a connector writes the row with. */
static uint32_t operation_of(const struct apply_row *row)
{
	const struct change *c = &row->change;
	const bool is_read = c->op == CHANGE_READ || c->op == CHANGE_ABSENT;

	return (uint32_t)c->op << 5 |
	       (uint32_t)(c->op == CHANGE_PUT && row->is_there) << 4 |
	       (uint32_t)(is_read && row->is_authority) << 3 |
	       (uint32_t)(c->op == CHANGE_MOVE && c->is_key_changed) << 2 |
	       (uint32_t)(c->heir.len > 0) << 1 | (uint32_t)c->is_early;
}

static bool is_same_kind(const struct apply_row *a, const struct apply_row *b)
{
	if (a->table->table != b->table->table ||
	    operation_of(a) != operation_of(b))
		return false;
	for (size_t i = 0; i < a->table->table->n_fields; i++)
		if (has_value(a, i) != has_value(b, i))
			return false;
	return true;
}

static uint64_t hash_kind(const struct apply_row *row)
{
	const uint64_t factor = UINT64_C(0x9e3779b97f4a7c15);
	uint64_t hash =
		(uint64_t)row->table->table->id << 16 | operation_of(row);

	for (uint32_t i = 0; i < row->change.n_values; i++)
		if (has_value(row, i))
			hash = hash * factor + i + 1;
	return hash * factor >> 32;
}

static void assign_kinds(struct planning *p)
{
	const size_t n = p->dependencies.n_items;
	size_t n_buckets = 16;

	while (n_buckets < 2 * n)
		n_buckets *= 2;
	/* The first item of each kind, from 1. */
	uint32_t *buckets = arena_zero(p->arena, n_buckets, sizeof *buckets);

	for (uint32_t i = 0; i < n; i++) {
		size_t at = hash_kind(p->rows[i]) & (n_buckets - 1);

		while (buckets[at] &&
		       !is_same_kind(p->rows[buckets[at] - 1], p->rows[i]))
			at = (at + 1) & (n_buckets - 1);
		if (!buckets[at]) {
			buckets[at] = i + 1;
			p->kinds[i] = (uint32_t)p->n_kinds++;
		}
		p->kinds[i] = p->kinds[buckets[at] - 1];
	}
}

/* -- statements ------------------------------------------------------------ */
/* A statement runs its AFTER triggers at its end, so they must not see the rows
 * of a later transaction. */
static bool begins_statement(const struct planning *p,
			     const struct order_step *step)
{
	const struct model_table *t = p->dependencies.items[step->item].table;

	return step->begins_statement ||
	       (t->facts.has_triggers && t->is_self_referencing &&
		p->rows[step->item]->txn != p->rows[step[-1].item]->txn);
}

static void fill_statements(const struct planning *p,
			    const struct order_step *steps, struct plan *out)
{
	for (size_t i = 0; i < out->n_rows; i++) {
		const struct order_step *step = &steps[i];
		const struct model_table *t =
			p->dependencies.items[step->item].table;
		const struct apply_row *row = p->rows[step->item];

		if (begins_statement(p, step))
			out->statements[out->n_statements++] =
				(struct plan_statement){.table = t,
							.rows = &out->rows[i]};
		struct plan_statement *s =
			&out->statements[out->n_statements - 1];

		out->rows[i] = row;
		s->is_ordered |= s->n > 0 && step->is_dependent;
		s->is_atomic |= t->is_self_referencing &&
				(step->is_ahead ||
				 (s->n > 0 && row->change.op == CHANGE_DELETE));
		s->n++;
		out->is_log_order &= row == &p->request->rows[i];
		out->has_triggers |= t->facts.has_triggers;
	}
}

/* -- locks ----------------------------------------------------------------- */
struct locked {
	const struct model_table *table;
	const struct apply_row *row;
	size_t place; /* in the plan */
};

static int by_table_and_place(const void *a, const void *b)
{
	const struct locked *x = a, *y = b;

	if (x->table != y->table)
		return x->table->rank < y->table->rank ? -1 : 1;
	return (x->place > y->place) - (x->place < y->place);
}

static int by_row_key(const void *a, const void *b)
{
	return order_compare_keys(
		(*(const struct apply_row *const *)a)->change.key,
		(*(const struct apply_row *const *)b)->change.key);
}

/* `updates` are those of one table, in the order of the plan. */
static void add_lock(struct arena *arena, const struct locked *updates,
		     size_t n, struct plan *out)
{
	const struct apply_row **rows = arena_alloc(arena, n * sizeof(void *));
	bool is_sorted = true;

	for (size_t i = 0; i < n; i++) {
		rows[i] = updates[i].row;
		is_sorted = is_sorted &&
			    (i == 0 || by_row_key(&rows[i - 1], &rows[i]) <= 0);
	}
	if (is_sorted)
		return;
	qsort(rows, n, sizeof(void *), by_row_key);
	out->locks[out->n_locks++] = (struct plan_statement){
		.table = updates->table, .rows = rows, .n = n};
}

static bool is_update(const struct apply_row *row)
{
	return row->is_update || row->change.op == CHANGE_PATCH;
}

bool plan_is_locked(const struct plan *plan, const struct apply_row *row)
{
	for (size_t i = 0; i < plan->n_locks && is_update(row); i++)
		if (plan->locks[i].rows[0]->table == row->table)
			return true;
	return false;
}

static void fill_locks(struct arena *arena, struct plan *out)
{
	struct locked *updates =
		arena_alloc(arena, (out->n_rows + 1) * sizeof *updates);
	size_t n = 0;

	for (size_t i = 0; i < out->n_statements; i++) {
		const struct plan_statement *s = &out->statements[i];

		for (size_t j = 0; j < s->n; j++) {
			const struct apply_row *row = s->rows[j];

			if (!s->table->facts.needs_lock_order ||
			    s->table->is_keyless || !is_update(row))
				continue;
			updates[n] = (struct locked){s->table, row, n};
			n++;
		}
	}
	if (n < 2)
		return;
	qsort(updates, n, sizeof *updates, by_table_and_place);
	out->locks = arena_alloc(arena, out->n_statements * sizeof *out->locks);
	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && updates[end].table == updates[first].table)
			end++;
		add_lock(arena, &updates[first], end - first, out);
	}
}

static bool has_only_lookups(const struct plan_request *r)
{
	for (size_t i = 0; i < r->n; i++)
		if (r->rows[i].change.op != CHANGE_ABSENT ||
		    r->rows[i].is_authority)
			return false;
	return true;
}

int plan_make(const struct plan_request *request, struct arena *arena,
	      struct plan *out, struct err *e)
{
	const size_t n = request->n;
	struct planning p = {
		.request = request,
		.arena = arena,
		.rows = arena_alloc(arena, (n + 1) * sizeof(void *)),
		.kinds = arena_alloc(arena, (n + 1) * sizeof *p.kinds)};

	dependencies_init(&p.dependencies, has_only_lookups(request)
						   ? DEPENDENCIES_NONE
						   : request->mode);
	const int error = add_rows(&p, e);

	if (!error) {
		const size_t n_items = p.dependencies.n_items;

		assign_kinds(&p);
		*out = (struct plan){
			.statements = arena_alloc(
				arena, (n_items + 1) * sizeof *out->statements),
			.rows = arena_alloc(arena,
					    (n_items + 1) * sizeof(void *)),
			.n_rows = n_items,
			.is_log_order = n_items == n};
		const struct order_request order = {&p.dependencies, p.kinds,
						    p.n_kinds, true};

		fill_statements(&p, order_items(&order, arena), out);
		fill_locks(arena, out);
	}
	dependencies_clear(&p.dependencies);
	return error;
}
