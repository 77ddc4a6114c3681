/* Bulk: continues a long full listing by ID with an asynchronous query job.
 *
 * The job selects the records after the last ID that was listed, in any order.
 * The listing keeps that ID, so it can abandon the job at any time and continue
 * from there. It also keeps the time at which it began, so the next listing has
 * whatever changed while the job ran. The job's state is part of the cursor.
 *
 * Belongs to the thread of the remote. */
#ifndef CONNECTORS_HTTP_BULK_H
#define CONNECTORS_HTTP_BULK_H

#include "connectors/http/listing.h"
#include "connectors/http/remote.h"

enum {
	/* A job takes at least three requests and some time, so a listing first
	 * reads this many pages by ID. */
	BULK_AFTER_PAGES = 10,
	BULK_PAGE_BYTES = 8 << 20, /* of memory, for the records of a page */
	BULK_PAGE_MAX = 50000      /* records */
};

struct bulk_call {
	const struct remote *remote;
	const struct batch *batch; /* NULL: all fields exist */
	const struct service_call *call;
	struct http_listing *listing;
	const struct listing_rules *rules;
};

/* -- bulk.c ---------------------------------------------------------------- */
bool bulk_can_list(const struct api *api, size_t table);
/* Returns the records in a page of a job, if the n records of a page by ID took
 * n_bytes of memory; 0: a job would save too little. */
size_t bulk_page_size(const struct service_table *t, size_t n, size_t n_bytes);
/* Decides after a page with all fields whether a job should read the rest. The
 * page's n records took n_bytes of memory. */
void bulk_consider(const struct bulk_call *b, size_t n, size_t n_bytes);
bool bulk_is_under_way(const struct http_listing *l);
/* Sends the job's next request if it is due. Returns as service.list, but
 * leaves the cursors to the caller. */
int bulk_continue(const struct bulk_call *b, struct service_page *out,
		  struct err *e);

/* -- bulk_csv.c ------------------------------------------------------------ */
/* Can a cell of CSV express each field of the table? */
bool bulk_csv_fits(const struct api *api, size_t table);
/* Reads the records in the response of from->request. A record is only NAMED if
 * JSON might have given it another value. Returns NULL, or why the page cannot
 * be used. */
const char *bulk_csv_read(const struct remote_source *from, struct arena *arena,
			  struct service_page *out);

#endif
