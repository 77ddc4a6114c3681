/* Reads documents as they were at one cluster time. A capture reads at a time
 * of its change stream, so a document fits exactly between the events before
 * and after it, and no write has to wait. The server keeps old versions for
 * minSnapshotHistoryWindowInSeconds, by default 5 minutes. One thread. */
#ifndef CONNECTORS_MONGODB_SNAPSHOT_H
#define CONNECTORS_MONGODB_SNAPSHOT_H

#include "connectors/mongodb/client.h"
#include "connectors/mongodb/document.h"

struct mongodb_snapshot {
	struct mongodb_client *client;
	uint64_t time;
	/* If the server no longer has that time, read the latest committed
	 * versions. Otherwise the read fails with ERR_BUSY. */
	bool may_be_later;
	struct arena *arena; /* receives the documents */

	/* The result, which each read replaces. */
	struct bytes *documents;
	size_t n, cap, bytes;
	/* It was stopped at its limit of bytes; there is at least one document.
	 */
	bool is_cut;
};

/* The documents with these `ids` (mongodb_ids_filter), in any order. */
int mongodb_snapshot_find(struct mongodb_snapshot *s, const char *collection,
			  const struct mongodb_mapping *m, bson_t *ids,
			  struct err *e);
/* Up to `limit` documents in the order of the _id index. `from` is {_id: ...},
 * the inclusive start, or empty. */
int mongodb_snapshot_scan(struct mongodb_snapshot *s, const char *collection,
			  struct bytes from, size_t limit, struct err *e);
void mongodb_snapshot_free(struct mongodb_snapshot *s);

/* The document {_id: ...} of an encoded document; empty if it has no _id. */
struct bytes mongodb_snapshot_id(struct bytes document, struct arena *arena);

#endif
