/* Origin: what a target of events (connector_traits.wants_events) learns of
 * where a change comes from. */
#ifndef CONNECTORS_SEAM_ORIGIN_H
#define CONNECTORS_SEAM_ORIGIN_H

#include "connectors/native.h"

/* A field as its source declares it. */
struct origin_column {
	const char *native; /* the type as the source writes it */
	const char *preset; /* its default, likewise; NULL: none */
	bool is_nullable;
	uint32_t place; /* among the columns of its table; ascending */
};

struct origin_table {
	const char *type; /* of the source's connection: "postgresql" */
	enum native_kind kind;
	/* Schema is "" where the source knows none. */
	const char *database, *schema, *table;
	const struct origin_column *columns; /* one a field */
};

/* Where a row of a load stands in it. */
enum origin_load {
	ORIGIN_FIRST = 1,
	ORIGIN_FIRST_OF_TABLE = 2,
	ORIGIN_LAST_OF_TABLE = 4,
	ORIGIN_LAST = 8
};

/* The place of a change in its source's own log. 0 and empty: not known. */
struct origin_place {
	uint64_t txn_id;
	/* LSN, or offset in `file`; of a row of a load: where the stream stood.
	 */
	uint64_t at;
	uint64_t commit_before; /* LSN: the end of the transaction before */
	struct bytes file, gtid;
	uint32_t server_id, thread_id;
	uint32_t row;   /* within the event at that offset */
	uint64_t order; /* within its transaction, from 1 */
	unsigned load;  /* bits of enum origin_load */
};

#endif
