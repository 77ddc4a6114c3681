/* Reads the current documents of a collection, in the order of _id or by key.
 * No cursor stays open between calls. One thread. */
#ifndef CONNECTORS_MONGODB_READER_H
#define CONNECTORS_MONGODB_READER_H

#include "connectors/interface/read.h"
#include "connectors/mongodb/client.h"
#include "connectors/mongodb/document.h"

/* The functions of connector.read. */
int mongodb_reader_open(const struct connector_target *t,
			const struct connector_table *table,
			struct reader_handle **out, struct err *e);
int mongodb_reader_turn(struct reader_handle *h,
			const struct connector_table *table, struct err *e);
int mongodb_reader_next(struct reader_handle *h, size_t max,
			const struct reader_sink *sink, struct err *e);
int mongodb_reader_find(struct reader_handle *h, const struct bytes *keys,
			size_t n, const struct reader_sink *sink,
			struct err *e);
void mongodb_reader_seek(struct reader_handle *h, struct bytes after);
int mongodb_reader_select(struct reader_handle *h,
			  struct reader_selection *range,
			  const struct reader_sink *sink, struct err *e);
void mongodb_reader_normalize(struct reader_handle *h, struct bytes key,
			      struct value *values, struct arena *arena);
bool mongodb_reader_has_expired(struct reader_handle *h,
				const struct value *values, size_t n);
uint64_t mongodb_reader_estimate(struct reader_handle *h);
void mongodb_reader_interrupt(struct reader_handle *h);
void mongodb_reader_close(struct reader_handle *h);

#define MONGODB_READ                                                          \
	{                                                                     \
		.open = mongodb_reader_open, .turn = mongodb_reader_turn,     \
		.next = mongodb_reader_next, .find = mongodb_reader_find,     \
		.seek = mongodb_reader_seek, .select = mongodb_reader_select, \
		.normalize = mongodb_reader_normalize,                        \
		.has_expired = mongodb_reader_has_expired,                    \
		.estimate = mongodb_reader_estimate,                          \
		.interrupt = mongodb_reader_interrupt,                        \
		.close = mongodb_reader_close                                 \
	}

struct mongodb_lookup {
	const struct mongodb_mapping *mapping;
	const struct bytes *keys;
	size_t n;
	bool wants_unmapped; /* otherwise only the mapped fields are fetched */
	mongodb_each each;
	void *ctx;
};
/* Fetches the documents with these keys, in any order, as part of the client's
 * transaction if it has one. */
int mongodb_lookup(struct mongodb_client *c, const struct mongodb_lookup *l,
		   struct err *e);
/* The same for all documents, of which only the _id and the key are certain to
 * be fetched. */
int mongodb_scan_keys(struct mongodb_client *c, const struct mongodb_mapping *m,
		      mongodb_each each, void *ctx, struct err *e);

#endif
