/* The values of generated columns that are fields of a table, although the
 * stream omits them. They are asked for many rows at once. See
 * docs/internals/design/generated-columns.md. One thread. */
#ifndef CONNECTORS_POSTGRES_GENERATED_H
#define CONNECTORS_POSTGRES_GENERATED_H

#include "connectors/postgres/relation.h"

struct capture_handle;

/* Returns NULL unless the matched use has such fields. */
struct generated *pg_generated_open(const struct relation_use *use,
				    const struct layout *l);
void pg_generated_close(struct generated *g); /* g may be NULL */

/* Gets the values for the insert or update at hand. 1: done; 0: other sessions
 * do not see its transaction yet. */
int pg_generated_fetch(struct capture_handle *h, const struct relation *r,
		       const struct relation_use *use, struct err *e);
/* After that, gives a field's value, which lasts until the next fetch. Returns
 * false if the field is another one, or if its value is unknown. */
bool pg_generated_value(const struct generated *g, size_t field,
			struct pgoutput_value *out);

#endif
