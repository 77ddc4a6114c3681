/* Decides whether a row is replicated from its side. It must satisfy both the
 * comparisons of Side.where (proto/comparison.h) and Side.condition.
 *
 * Any thread. */
#ifndef CONNECTORS_COMMON_TABLE_ROW_FILTER_H
#define CONNECTORS_COMMON_TABLE_ROW_FILTER_H

#include "connectors/interface/target.h"
#include "proto/comparison.h"

/* values: n of them, in the order of the table's fields. A where_verdict, or
 * ERR_SCHEMA, with the table's name: a comparison names no field, is none, or
 * has another type than the value; or the expression takes too much. */
int where_is_met(const struct connector_table *t, const struct value *values,
		 uint32_t n, struct err *e);
/* Is the field in the key or in `where`, so that read.select needs its values?
 */
bool where_needs(const struct connector_table *t, size_t field);

#endif
