#include "node/task/reconcile/compare/compare_part.h"

#include "cluster/core/definitions/catalog.h"
#include "node/script/bucket.h"
#include "proto/comparison.h"
#include "proto/definition.pb-c.h"
#include "proto/flag.h"

connection_set compare_foreign(const struct compare_side *side,
			       const struct reader_row *row)
{
	const Synod__Definition__Table *t = side->table->table;
	const connection_set parts = comparison_parts(t);

	if (!parts)
		return 0;
	const struct comparison_homes homes = comparison_homes(
		t, &(struct comparison_row){row->values, row->n_values});
	return parts & ~(homes.in | homes.unknown);
}

bool compare_is_stray(const struct compare_cell *cell,
		      const struct compare_side *side)
{
	return cell->is_there &&
	       (cell->foreign & catalog_bit(side->table->side->connection_id));
}

void compare_parts(struct compare_cell *cells, const struct compare_side *sides,
		   size_t n)
{
	struct compare_cell *first = &cells[0];

	if (compare_is_stray(first, &sides[0]))
		first->digest = ~first->digest;
	for (size_t i = 1; i < n; i++) {
		const bool is_foreign = compare_is_stray(first, &sides[i]);

		if (!first->is_there && compare_is_stray(&cells[i], &sides[0]))
			cells[i] = *first;
		else if (is_foreign && cells[i].is_there &&
			 !sides[i].table->table->keeps_deleted)
			cells[i].digest = ~cells[i].digest;
		else if (is_foreign ||
			 (!cells[i].is_there &&
			  (first->expired &
			   catalog_bit(sides[i].table->side->connection_id))))
			cells[i] = *first;
	}
}

/* -- flags ----------------------------------------------------------------- */
static uint32_t bucket_in_table(const Synod__Definition__Table *t,
				struct bytes key)
{
	return flag_has_share(t) ? bucket_of_key(key) : 0;
}

bool compare_scope_has_key(const struct compare_side *first, struct bytes key)
{
	const Synod__Definition__Table *t = first->table->table;

	if (first->scope == COMPARE_ALL ||
	    (first->scope == COMPARE_ON && t->off_percent == 0))
		return true;
	const uint32_t bucket = bucket_in_table(t, key);

	if (first->scope == COMPARE_ON)
		return flag_is_on(t->off_percent, bucket);
	for (size_t i = 0; i < t->n_fields; i++)
		if (!flag_is_on(flag_off_percent(t, i), bucket))
			return true;
	return false;
}

bool compare_scope_has_fields(const struct compare_side *first)
{
	const Synod__Definition__Table *t = first->table->table;

	for (size_t i = 0; i < t->n_fields; i++)
		if (t->fields[i]->off_percent > t->off_percent)
			return true;
	return false;
}

void compare_scope_mask(const struct compare_side *first, struct bytes key,
			struct value *values, size_t n)
{
	const Synod__Definition__Table *t = first->table->table;

	if (first->scope == COMPARE_ALL)
		return;
	const uint32_t bucket = bucket_in_table(t, key);

	for (size_t i = 0; i < n && i < t->n_fields; i++)
		if (!t->fields[i]->is_key &&
		    flag_is_on(flag_off_percent(t, i), bucket) !=
			    (first->scope == COMPARE_ON))
			values[i] = (struct value){.state = VALUE_NULL};
}
