/* Comparison: does a row meet the comparisons of a side (Side.where,
 * Side.holds)? A NULL makes one false, as in SQL, except IS_NULL and NOT_NULL.
 * Texts are compared by their bytes, numbers by size, NaN is the largest number
 * and equal to itself.
 *
 * Pure; any thread. */
#ifndef PROTO_COMPARISON_H
#define PROTO_COMPARISON_H

#include "proto/ids.h"

enum where_verdict {
	WHERE_FALSE = 0,
	WHERE_TRUE = 1,
	/* It depends on a value that is absent or unchanged. */
	WHERE_UNKNOWN = 2,
};

/* A row: n values, in the order of the table's fields. */
struct comparison_row {
	const struct value *values;
	uint32_t n;
};

/* All of them, or all from one is_or to the next; of none it is true. A
 * where_verdict, or ERR_INVALID: one names no field, is none, or has another
 * type than the value. */
int comparison_all(Synod__Definition__Comparison *const *list, size_t n,
		   const struct comparison_row *row);

/* The sides of a table by what `holds` says of a row in the form of the log. */
struct comparison_homes {
	connection_set in;      /* it belongs there; or they hold all */
	connection_set unknown; /* the row does not tell */
};
struct comparison_homes comparison_homes(const Synod__Definition__Table *t,
					 const struct comparison_row *row);
/* Those of its sides that hold a part. */
connection_set comparison_parts(const Synod__Definition__Table *t);

#endif
