#include "connectors/common/sql/filter.h"

#include "proto/definition.pb-c.h"

#define OP(name) SYNOD__DEFINITION__COMPARISON__OP__##name

/* NULL: it is none that compares with a value. */
static const char *operator_of(Synod__Definition__Comparison__Op op)
{
	static const char *const texts[] = {
		[OP(EQ)] = "=",  [OP(NE)] = "<>", [OP(LT)] = "<",
		[OP(LE)] = "<=", [OP(GT)] = ">",  [OP(GE)] = ">=",
		[OP(IN)] = "IN"};

	return (size_t)op < sizeof texts / sizeof *texts ? texts[op] : NULL;
}

/* False: what it has appended is of no use. */
static bool add_comparison(const struct sql_filter *f,
			   const Synod__Definition__Comparison *c,
			   struct sql *sql)
{
	struct value_reader in =
		value_reader((struct bytes){c->value.data, c->value.len});
	struct value v;
	const struct sql_operand o = {.field = c->field,
				      .value = &v,
				      .is_equality = c->op == OP(EQ) ||
						     c->op == OP(IN)};

	if (c->op == OP(IS_NULL) || c->op == OP(NOT_NULL)) {
		f->is_null(f->ctx, c->field, c->op == OP(NOT_NULL), sql);
		return true;
	}
	if (!operator_of(c->op))
		return false;
	for (size_t i = 0; i == 0 || in.at != in.end; i++) {
		if (!value_read(&in, &v) || v.state != VALUE_SET ||
		    (i == 0 && !f->column(f->ctx, &o, sql)))
			return false;
		if (i == 0)
			sql_add(sql, " %s (", operator_of(c->op));
		sql_comma(sql, i);
		if (!f->literal(f->ctx, &o, sql))
			return false;
	}
	sql_add(sql, ")");
	return true;
}

void sql_filter_add(const struct sql_filter *f, bool is_key_only,
		    struct sql *sql)
{
	sql_add(sql, "(%s", f->side->n_where ? "" : "TRUE");
	for (size_t i = 0; i < f->side->n_where; i++) {
		const Synod__Definition__Comparison *c = f->side->where[i];

		if (i)
			sql_add(sql, c->is_or ? " OR " : " AND ");
		const size_t len = sql->len;

		if ((!is_key_only || c->field == 0) &&
		    add_comparison(f, c, sql))
			continue;
		sql_cut(sql, len);
		sql_add(sql, "TRUE");
	}
	sql_add(sql, ")");
}
