#include "connectors/common/table/row_filter.h"

#include "base/err.h"
#include "proto/definition.pb-c.h"

/* Nobody knows whether the row takes part: it is said that it cannot be read.
 */
static bool is_unread(const struct value *values, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (values[i].state == VALUE_UNREAD)
			return true;
	return false;
}

int where_is_met(const struct connector_table *t, const struct value *values,
		 uint32_t n, struct err *e)
{
	const Synod__Definition__Side *side = t->side;

	if (side->n_where == 0 && !side->condition[0])
		return WHERE_TRUE;
	struct err why = {.text = "the values cannot be compared"};
	int rc = comparison_all(side->where, side->n_where,
				&(struct comparison_row){values, n});

	if (rc > 0 && is_unread(values, n))
		return WHERE_TRUE;
	if (rc == WHERE_TRUE && side->condition[0])
		rc = t->condition
			     ? t->condition->holds(t->condition, values, &why)
			     : ERR_INVALID;
	if (rc >= 0)
		return rc;
	rc = err_set_about(
		e, ERR_SCHEMA, side->table, NULL,
		"table %.128s: could not evaluate `where` for a row: %.300s",
		side->table, why.text);
	if (e && t->table)
		e->about.table_id = t->table->id;
	return rc;
}

bool where_needs(const struct connector_table *t, size_t field)
{
	for (size_t i = 0; i < t->side->n_where; i++)
		if (t->side->where[i]->field == field)
			return !t->table->fields[field]->is_retired;
	return t->table->fields[field]->is_key;
}
