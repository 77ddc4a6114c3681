#include "connectors/where.h"

#include "base/err.h"

/* What both sides have a value for. */
static bool is_met(Synod__Definition__Comparison__Op op, int order)
{
	switch (op) {
	case SYNOD__DEFINITION__COMPARISON__OP__EQ:
		return order == 0;
	case SYNOD__DEFINITION__COMPARISON__OP__NE:
		return order != 0;
	case SYNOD__DEFINITION__COMPARISON__OP__LT:
		return order < 0;
	case SYNOD__DEFINITION__COMPARISON__OP__LE:
		return order <= 0;
	case SYNOD__DEFINITION__COMPARISON__OP__GT:
		return order > 0;
	case SYNOD__DEFINITION__COMPARISON__OP__GE:
		return order >= 0;
	default:
		return false;
	}
}

static bool is_known_op(Synod__Definition__Comparison__Op op)
{
	return op >= SYNOD__DEFINITION__COMPARISON__OP__EQ &&
	       op <= SYNOD__DEFINITION__COMPARISON__OP__ASKED;
}

static bool asks_null(Synod__Definition__Comparison__Op op)
{
	return op == SYNOD__DEFINITION__COMPARISON__OP__IS_NULL ||
	       op == SYNOD__DEFINITION__COMPARISON__OP__NOT_NULL;
}

/* The value that a comparison compares with: NULL or set. */
static int read_operand(const Synod__Definition__Comparison *c,
			struct value *out)
{
	struct bytes b = {c->value.data, c->value.len};
	struct value_reader r = value_reader(b);

	if (!value_read(&r, out) || r.at != r.end)
		return ERR_INVALID;
	return value_is_told(out) ? 0 : ERR_INVALID;
}

static int compare(const Synod__Definition__Comparison *c,
		   const struct value *v)
{
	struct value operand;

	if (!is_known_op(c->op))
		return ERR_INVALID;
	if (c->op == SYNOD__DEFINITION__COMPARISON__OP__ASKED)
		return value_is_told(v) ? WHERE_TRUE : WHERE_UNKNOWN;
	if (asks_null(c->op)) {
		bool wants_null =
			c->op == SYNOD__DEFINITION__COMPARISON__OP__IS_NULL;
		if (!value_is_told(v))
			return WHERE_UNKNOWN;
		return (v->state == VALUE_NULL) == wants_null;
	}
	if (read_operand(c, &operand))
		return ERR_INVALID;
	if (operand.state == VALUE_NULL || v->state == VALUE_NULL)
		return WHERE_FALSE;
	/* It is none of the values that the type has. */
	if (v->state == VALUE_ODD)
		return c->op == SYNOD__DEFINITION__COMPARISON__OP__NE;
	if (v->state != VALUE_SET)
		return WHERE_UNKNOWN;
	if (v->type != operand.type)
		return ERR_INVALID;
	return is_met(c->op, value_compare(v, &operand));
}

/* Nobody knows whether the row takes part: it is said that it cannot be read.
 */
static bool is_unread(const struct value *values, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (values[i].state == VALUE_UNREAD)
			return true;
	return false;
}

static int compare_all(const Synod__Definition__Side *side,
		       const struct value *values, uint32_t n)
{
	int verdict = WHERE_TRUE;

	/* One that is false decides, whatever the unknown ones would say; all
	 * are looked at, so that a wrong one never depends on the row. */
	for (size_t i = 0; i < side->n_where; i++) {
		const Synod__Definition__Comparison *c = side->where[i];
		if (c->field >= n)
			return ERR_INVALID;
		int rc = compare(c, &values[c->field]);
		if (rc < 0)
			return rc;
		if (rc == WHERE_FALSE)
			verdict = WHERE_FALSE;
		else if (rc == WHERE_UNKNOWN && verdict == WHERE_TRUE)
			verdict = WHERE_UNKNOWN;
	}
	return verdict;
}

int where_holds(const struct connector_table *t, const struct value *values,
		uint32_t n, struct err *e)
{
	const Synod__Definition__Side *side = t->side;

	if (side->n_where == 0 && !side->condition[0])
		return WHERE_TRUE;
	struct err why = {.text = "it cannot be compared"};
	int rc = compare_all(side, values, n);

	if (rc > 0 && is_unread(values, n))
		return WHERE_TRUE;
	if (rc == WHERE_TRUE && side->condition[0])
		rc = t->condition
			     ? t->condition->holds(t->condition, values, &why)
			     : ERR_INVALID;
	if (rc >= 0)
		return rc;
	rc = err_about(e,
		       err_set(e, ERR_SCHEMA, "table %.128s: `where`: %.300s",
			       side->table, why.text),
		       side->table, NULL);
	if (e && t->table)
		e->about.table_id = t->table->id;
	return rc;
}
