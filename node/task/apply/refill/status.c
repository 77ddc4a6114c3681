/* Answers the other stages' questions about refills. */
#include <string.h>

#include "cluster/core/definitions/definition.h"
#include "node/task/apply/refill/internal.h"
#include "proto/definition.pb-c.h"

bool refill_is_enabled(const struct apply *a)
{
	return a->refill->tables != NULL;
}

bool refill_has_open_table(const struct apply *a)
{
	return a->refill->n_open > 0;
}

bool refill_is_scanning(const struct apply *a)
{
	return a->refill->phase != REFILL_READY;
}

uint64_t refill_scan_index(const struct apply *a)
{
	return a->refill->ahead.is_scanning ? a->refill->ahead.at
					    : a->refill->at;
}

bool refill_has_sweep(const struct apply *a)
{
	return a->refill->n_order > 0;
}

bool refill_is_idle(const struct apply *a)
{
	return !a->refill->n_open && !a->refill->has_emptying &&
	       !refill_is_scanning(a);
}

bool refill_allows_pipeline(const struct apply *a)
{
	return !a->refill->n_order && !a->refill->is_recovering &&
	       !a->refill->is_separate;
}

bool refill_allows_speculation(const struct apply *a)
{
	return !a->refill->is_decided;
}

bool refill_is_resync(const struct apply *a, size_t place)
{
	return a->refill->tables && a->refill->tables[place].summary.n_absents;
}

const uint64_t *refill_floor(const struct apply *a)
{
	return a->refill->has_floor ? &a->refill->floor : NULL;
}

void refill_progress(const struct apply *a, uint64_t *applied, uint64_t *upto)
{
	const struct refill_stage *r = a->refill;

	*applied = r->has_floor ? r->floor_applied : a->applied;
	*upto = r->has_floor ? r->floor : a->upto;
}

/* -- tables that replace each other ---------------------------------------- */
static size_t count_key_fields(const Synod__Definition__Table *t)
{
	size_t n = 0;

	while (n < t->n_fields && t->fields[n]->is_key)
		n++;
	return n;
}

static bool has_same_keys(const struct connector_table *a,
			  const struct connector_table *b)
{
	const size_t n = count_key_fields(a->table);

	if (n != count_key_fields(b->table))
		return false;
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Field *f = a->table->fields[i],
					       *g = b->table->fields[i];

		if (f->type != g->type || strcmp(f->native, g->native) != 0 ||
		    strcmp(f->collation, g->collation) != 0 ||
		    strcmp(a->side->columns[i], b->side->columns[i]) != 0)
			return false;
	}
	return true;
}

static bool has_same_rows(const Synod__Definition__Side *a,
			  const Synod__Definition__Side *b)
{
	if (strcmp(a->table, b->table) != 0 || a->n_constants != b->n_constants)
		return false;
	for (size_t i = 0; i < a->n_constants; i++)
		if (!definition_same(&a->constants[i]->base,
				     &b->constants[i]->base))
			return false;
	return true;
}

size_t refill_successor(const struct apply *a, size_t place)
{
	const struct connector_table *list = a->tables.list, *t = &list[place];

	if (catalog_table(a->spec->catalog, t->table->id)->is_current)
		return place;
	for (size_t i = a->tables.n - 1; i > place; i--)
		if (has_same_rows(t->side, list[i].side) &&
		    has_same_keys(t, &list[i]))
			return i;
	return place;
}
