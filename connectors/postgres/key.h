/* Key: a one-way copy whose table has another key than the planned one. Its
 * rows are found by a unique index over the planned columns; or, where it is
 * partitioned and can have none, by these columns alone, which one has beside
 * others. One thread. */
#ifndef CONNECTORS_POSTGRES_KEY_H
#define CONNECTORS_POSTGRES_KEY_H

#include "connectors/postgres/preflight.h"

/* Makes the planned key that of t, and says in t->key how it is kept. Any other
 * table stays as it is. */
int pg_key_adopt(struct session *s, const struct connector_table *planned,
		 struct schema_table *t, struct err *e);
/* Likewise for a target. ERR_SCHEMA: it cannot be written by that key. */
int pg_key_require(struct session *s, const struct connector_table *planned,
		   struct schema_table *t, struct err *e);
/* What a table lacks whose key is not SCHEMA_KEY_OWN. */
int pg_key_check(const struct preflight *p, const struct schema_table *t,
		 const struct connector_table *planned, struct err *e);

#endif
