/* SQL for a target table without a key (proto/keyless.h). Pure. */
#ifndef CONNECTORS_POSTGRES_KEYLESS_H
#define CONNECTORS_POSTGRES_KEYLESS_H

#include "connectors/postgres/apply.h"

/* Deletes one row that has exactly the parameters' values in these fields. */
void pg_keyless_delete_sql(const struct apply_target *t, const uint8_t *fields,
			   struct sql *out);
/* Likewise one for each of many rows, in one scan of the table. rows: SQL for a
 * relation u with a column cN for field N. */
void pg_keyless_delete_set_sql(const struct apply_target *t,
			       const uint8_t *fields, const char *rows,
			       struct sql *out);
/* The last three columns of a look, as apply_sight describes them. */
void pg_keyless_look_sql(const struct apply_target *t, struct sql *out);

#endif
