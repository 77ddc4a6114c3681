/* Shared by reader.c, reader_links.c and reader_plan.c. */
#ifndef CONNECTORS_COMMON_ADAPTER_READER_H
#define CONNECTORS_COMMON_ADAPTER_READER_H

#include "connectors/common/adapter/id_set.h"
#include "connectors/common/adapter/inner.h"
#include "connectors/interface/read.h"

struct reader_handle {
	const struct connector_node *node;
	struct job_queue *queue;
	bool is_woken;    /* under the lock of the job queue */
	int64_t knock_us; /* time of the last announcement, or 0 */
	struct service service;
	struct state_view view;
	struct translator translator;
	struct id_map entries;
	struct adapter_source source;
	size_t place; /* of the table */
	struct arena life, turn;
	struct state_key at;
	struct value_buf cursor;
	unsigned n_pauses;

	/* These fields are used by a verification or a cut-over. */
	bool must_list, includes_foreign;
	struct id_set given; /* keys that the listing has given */
	struct map *hints;   /* IDs that were passed to the owner */
	size_t n_uncaptured; /* mapped records that were passed to it */

	bool lists_links;
	size_t n_link_reads; /* see link_sink.reads_max */
};

/* As service.list, from h->cursor. It waits if the API asks for a pause. */
int adapter_reader_list(struct reader_handle *h, struct service_page *page,
			struct err *e);
/* Reads all records that are RECORD_UNASKED. */
int adapter_reader_get(struct reader_handle *h, struct service_record *records,
		       size_t n, struct err *e);
/* Passes a WHOLE record to the sink as a row. */
int adapter_reader_give(struct reader_handle *h, struct bytes key,
			const struct service_record *r,
			const struct reader_sink *sink, struct err *e);
/* As adapter_reader_next, for a table that wants_adoptable. */
int adapter_reader_list_adoptable(struct reader_handle *h,
				  const struct reader_sink *sink,
				  struct err *e);

#endif
