/* Linking rows to records that existed before the sync and lack their keys
 * (docs/internals/design/links.md). */
#ifndef CONNECTORS_SEAM_LINK_H
#define CONNECTORS_SEAM_LINK_H

#include "connectors/seam/read.h"

/* A row that is about to be linked, as the connector has received it. */
struct link_row {
	uint32_t table_id;
	const struct value *values; /* one for each field of the table */
	const bool *is_matched;     /* likewise: `match` names it */
	size_t n;
	bool is_loaded; /* It comes from a load, and is no new row. */
};

enum link_answer { LINK_UNIQUE, LINK_DUPLICATE, LINK_PENDING };

/* A connector sees rows one by one, so the task tells it whether another side
 * has several that match the same record. On the task's thread. */
struct link_duplicates {
	void *ctx;
	/* Returns an enum link_answer or an error. LINK_PENDING: it has read
	 * one more page, and must be asked again. */
	int (*check)(void *ctx, const struct link_row *row, struct err *e);
};

#endif
