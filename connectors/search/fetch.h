/* Reads documents: by ID, which sees every acknowledged write, and all IDs of
 * an index, from a snapshot. One thread. */
#ifndef CONNECTORS_SEARCH_FETCH_H
#define CONNECTORS_SEARCH_FETCH_H

#include "connectors/search/client.h"
#include "connectors/search/document.h"

/* Is called for each ID, in order, with a document that is valid during the
 * call. It must not use the client. Any result other than 0 ends the fetch,
 * which returns it. */
struct search_visitor {
	void *ctx;
	int (*visit)(void *ctx, size_t i,
		     const struct search_document *document, struct err *e);
};

/* IDs as JSON strings. */
struct search_ids {
	struct bytes *list;
	size_t n;
};

int search_fetch(struct search_client *c, const char *index,
		 struct search_ids ids, const struct search_visitor *visitor,
		 struct err *e);

/* Zero it, then set client and index. */
struct search_scan {
	struct search_client *client;
	const char *index;
	struct value_buf scroll_id; /* as a JSON string */
	uint64_t n_total, n_seen;
	/* A document was stored with a routing value, so its ID alone may not
	 * lead to its shard. */
	bool has_routing;
};

/* Gives the next IDs, in the arena; none at the end. The first call sees every
 * write that was acknowledged before it. After an error, only clear may follow.
 */
int search_scan_next(struct search_scan *s, struct arena *arena,
		     struct search_ids *out, struct err *e);
/* Releases the snapshot on the server, if it can be reached. */
void search_scan_clear(struct search_scan *s);

#endif
