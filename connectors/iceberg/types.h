/* Maps Synod's types and values to Iceberg's, and back. Pure; any thread. */
#ifndef CONNECTORS_ICEBERG_TYPES_H
#define CONNECTORS_ICEBERG_TYPES_H

#include "connectors/common/warehouse/warehouse.h"

enum { ICE_TYPE_NAME_BYTES = 32 };

/* The table's columns, with the types that Synod would create. */
struct warehouse_table ice_types_choose(const struct connector_table *t,
					const struct warehouse_options *o,
					struct arena *arena);
/* Iceberg's name of a column's type. It may be written into `buf`. */
const char *ice_type_name(const struct warehouse_column *c,
			  char buf[ICE_TYPE_NAME_BYTES]);
/* Sets the type of a column from such a name. False: it is not supported. */
bool ice_type_parse(const char *name, struct warehouse_column *c);
/* Gives `to` the type of `from`, and keeps its name and ID. */
void ice_type_copy(struct warehouse_column *to,
		   const struct warehouse_column *from);
/* Does the column store every value of the other one? */
bool ice_type_holds(const struct warehouse_column *c,
		    const struct warehouse_column *other);
/* Can Iceberg change the first type into the second without a rewrite? */
bool ice_type_promotes(const struct warehouse_column *from,
		       const struct warehouse_column *to);
/* Can a column that someone else has created take at least some values of the
 * other one? */
bool ice_type_may_take(const struct warehouse_column *c,
		       const struct warehouse_column *other);

/* Like warehouse_fit. MySQL's zero date becomes NULL. */
int ice_value_fit(const struct warehouse_column *c, struct value *v,
		  struct arena *arena, struct err *e);
/* Does NULL in this field of a key stand for the zero date? */
bool ice_null_is_zero_date(const struct connector_table *t, size_t field);
/* Gives a stored value the type of a table's field. */
struct value ice_value_restore(const struct connector_table *t, size_t field,
			       const struct value *stored, struct arena *arena);

#endif
