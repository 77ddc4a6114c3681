/* A side's `where` as the filter of a find command, for read.select. It may
 * match more documents than `where` does, and never fewer: a comparison that
 * the server would make differently is left out. Pure. */
#ifndef CONNECTORS_MONGODB_FILTER_H
#define CONNECTORS_MONGODB_FILTER_H

#include "connectors/mongodb/document.h"

void mongodb_filter_append(const struct mongodb_mapping *m, bson_t *command);

/* Appends the filter and the order for a scan by a natural key. `after` is
 * NULL, or has the exclusive lower bound as _id (mongodb_id_append). */
void mongodb_filter_after(const struct mongodb_mapping *m, const bson_t *after,
			  bson_t *command);

#endif
