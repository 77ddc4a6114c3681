#include "node/task/reconcile/compare_part.h"

#include "cluster/core/catalog.h"
#include "proto/comparison.h"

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
		else if (is_foreign)
			cells[i] = *first;
	}
}
