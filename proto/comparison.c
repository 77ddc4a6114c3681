#include "proto/comparison.h"

#include "base/err.h"
#include "proto/definition.pb-c.h"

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
	       op <= SYNOD__DEFINITION__COMPARISON__OP__IN;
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

static int is_among(const Synod__Definition__Comparison *c,
		    const struct value *v)
{
	struct value_reader r =
		value_reader((struct bytes){c->value.data, c->value.len});
	struct value one;

	if (v->state != VALUE_SET)
		return value_is_told(v) ? WHERE_FALSE : WHERE_UNKNOWN;
	while (r.at != r.end) {
		if (!value_read(&r, &one) || one.state != VALUE_SET ||
		    one.type != v->type)
			return ERR_INVALID;
		if (value_compare(v, &one) == 0)
			return WHERE_TRUE;
	}
	return WHERE_FALSE;
}

static int compare_value(const Synod__Definition__Comparison *c,
			 const struct value *v)
{
	struct value operand;

	if (!is_known_op(c->op))
		return ERR_INVALID;
	if (c->op == SYNOD__DEFINITION__COMPARISON__OP__ASKED)
		return value_is_told(v) ? WHERE_TRUE : WHERE_UNKNOWN;
	if (c->op == SYNOD__DEFINITION__COMPARISON__OP__IN)
		return is_among(c, v);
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
	if (v->state == VALUE_RAW)
		return c->op == SYNOD__DEFINITION__COMPARISON__OP__NE;
	if (v->state != VALUE_SET)
		return WHERE_UNKNOWN;
	if (v->type != operand.type)
		return ERR_INVALID;
	return is_met(c->op, value_compare(v, &operand));
}

static int both(int a, int b)
{
	return a == WHERE_FALSE || b == WHERE_TRUE ? a : b;
}

static int either(int a, int b)
{
	return a == WHERE_TRUE || b == WHERE_FALSE ? a : b;
}

int comparison_all(Synod__Definition__Comparison *const *list, size_t n,
		   const struct comparison_row *row)
{
	int before = WHERE_FALSE, run = WHERE_TRUE;

	/* All are looked at, so that a wrong one never depends on the row. */
	for (size_t i = 0; i < n; i++) {
		const Synod__Definition__Comparison *c = list[i];
		int rc = c->field < row->n
				 ? compare_value(c, &row->values[c->field])
				 : ERR_INVALID;

		if (rc < 0)
			return rc;
		if (c->is_or)
			before = either(before, run);
		run = c->is_or ? rc : both(run, rc);
	}
	return either(before, run);
}

struct comparison_homes comparison_homes(const Synod__Definition__Table *t,
					 const struct comparison_row *row)
{
	struct comparison_homes homes = {0};

	for (size_t i = 0; i < t->n_sides; i++) {
		const Synod__Definition__Side *s = t->sides[i];
		int verdict = comparison_all(s->holds, s->n_holds, row);

		if (verdict == WHERE_TRUE)
			homes.in |= (connection_set)1 << s->connection_id;
		else if (verdict != WHERE_FALSE)
			homes.unknown |= (connection_set)1 << s->connection_id;
	}
	return homes;
}

connection_set comparison_parts(const Synod__Definition__Table *t)
{
	connection_set parts = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_holds)
			parts |= (connection_set)1
				 << t->sides[i]->connection_id;
	return parts;
}
