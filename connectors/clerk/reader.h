/* Shared by reader.c and reader_links.c. */
#ifndef CONNECTORS_CLERK_READER_H
#define CONNECTORS_CLERK_READER_H

#include "connectors/clerk/inner.h"

struct reader_handle {
	const struct connector_node *node;
	struct clerk_tray *tray;
	bool is_woken;    /* under the lock of the tray */
	int64_t knock_us; /* the last one; 0: none */
	struct service service;
	struct clerk_book book;
	struct translator translator;
	struct clerk_register entries;
	struct source source;
	size_t place; /* of the table */
	struct arena life, turn;
	struct clerk_name at;
	struct value_buf cursor;
	unsigned n_pauses;

	/* Of a verification or a cut-over. */
	bool must_list, includes_foreign;
	struct map *given; /* keys that the listing has given */
	struct map *hints; /* ids that the owner was told of */

	bool lists_links;
	size_t n_link_reads; /* see link_sink.reads_max */
};

/* As service.list, from h->cursor. It waits if the API asks for a pause. */
int clerk_reader_list(struct reader_handle *h, struct service_page *page,
		      struct err *e);
/* Reads all records that are RECORD_UNASKED. */
int clerk_reader_get(struct reader_handle *h, struct record *records, size_t n,
		     struct err *e);

#endif
