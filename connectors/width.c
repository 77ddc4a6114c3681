#include "connectors/width.h"

#include "connectors/slice.h"

static size_t count_values(struct bytes encoded)
{
	struct value_reader in = value_reader(encoded);
	struct value v;
	size_t n = 0;

	while (in.at != in.end && value_read(&in, &v))
		n++;
	return n;
}

/* The log has no values for the constants of a widened table. */
static size_t count_constants(const Synod__Definition__Side *side)
{
	size_t n = 0;

	for (size_t i = 0; side->n_constants && i < side->n_columns; i++)
		n += slice_constant(side, side->columns[i]) != NULL;
	return n;
}

size_t width_of(const struct apply_row *row)
{
	const Synod__Definition__Table *t = row->table->table;
	size_t n = row->change.n_values;

	if (n == 0 && row->told_old.len)
		n = count_values(row->told_old) +
		    count_constants(row->table->side);
	if (n == 0 || n >= t->n_fields)
		return t->n_fields;
	/* A column with a new type is a new field, and inherits the value. */
	for (size_t i = t->n_fields; i-- > n;) {
		const size_t j = connector_forerunner(t, i, n);

		if (j < n && !t->fields[i]->is_retired &&
		    t->fields[j]->type != t->fields[i]->type)
			return i + 1;
	}
	return n;
}
