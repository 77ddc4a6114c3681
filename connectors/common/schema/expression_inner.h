/* What the parser (expression.c) needs of the rules (expression_rules.c). Each
 * rule takes translated operands, and returns a term without a text if it has
 * no translation or if an operand has none. */
#ifndef CONNECTORS_COMMON_SCHEMA_EXPRESSION_INNER_H
#define CONNECTORS_COMMON_SCHEMA_EXPRESSION_INNER_H

#include "connectors/common/schema/expression.h"
#include "connectors/common/schema/literal.h"

struct sql_term {
	const char *text; /* in the target's dialect; or NULL */
	enum type_family
		family; /* FAMILY_OTHER: it can only be tested for NULL */
	/* If it is nothing else, apart from parentheses and casts; or NULL. */
	const struct expression_column *column;
	const struct literal *literal;
	/* The column of which it is lower() or upper(); or NULL. */
	const struct expression_column *folded;
	bool is_loose;        /* the source ignores its case */
	bool is_loose_there;  /* the target does */
	bool is_ascii_folded; /* only one side changes the case of all letters
			       */
	bool is_lenient;      /* it may be true where the source's is false */
};

struct sql_terms {
	struct sql_term *list;
	size_t n;
};

struct porter {
	const struct expression_scope *scope;
	enum expression_use use;
	const char *at; /* what is yet to be read */
	int depth;
};

struct sql_term term_of_column(const struct porter *p,
			       const struct expression_column *c);
struct sql_term term_of_literal(const struct porter *p, struct literal l);
/* PostgreSQL's "::type". */
struct sql_term term_cast(const struct porter *p, struct sql_term t,
			  const char *type);
struct sql_term term_condition(const struct porter *p, struct sql_term t);
struct sql_term term_calculate(const struct porter *p, struct sql_term a,
			       const char *sign, struct sql_term b);
/* The sign may also be [NOT] IN or [NOT] BETWEEN. The first term is its left
 * operand. */
struct sql_term term_compare(const struct porter *p, const char *sign,
			     struct sql_terms terms);
struct sql_term term_like(const struct porter *p, struct sql_term t,
			  bool is_negated, struct sql_term pattern);
struct sql_term term_call(const struct porter *p, const char *function,
			  struct sql_terms arguments);

#endif
