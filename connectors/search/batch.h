/* Turns consecutive rows of a group into writes of whole documents (bulk.h).
 * The update API has no external versions, so unmapped fields and omitted
 * values are copied from the stored document. One thread. */
#ifndef CONNECTORS_SEARCH_BATCH_H
#define CONNECTORS_SEARCH_BATCH_H

#include "connectors/interface/apply.h"
#include "connectors/search/bulk.h"

/* One target for each table of the apply task, in the same order. */
struct search_targets {
	const struct connector_table *tables;
	struct search_target *list;
	size_t n;
};

struct search_batch_spec {
	struct search_bulk *bulk;
	const struct search_targets *targets; /* ready, for the group's rows */
	const struct apply_group *group;
};

struct search_target *search_target_of(const struct search_targets *targets,
				       const struct apply_row *row);
/* Writes the rows from *at up to the next TRUNCATE, or fewer if they are large,
 * and advances *at. It sets the group's is_written, and adds to `rejects`. A
 * rejected row is not an error. */
int search_batch_write(const struct search_batch_spec *spec, size_t *at,
		       struct apply_rejects *rejects, struct err *e);

#endif
