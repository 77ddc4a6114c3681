/* The group "read" of a connector: a table as it stands. A kind without it
 * cannot be compared with others. */
#ifndef CONNECTORS_SEAM_READ_H
#define CONNECTORS_SEAM_READ_H

#include "connectors/seam/target.h"

struct reader_handle;
/* One row, lent for the call: its key (change_key) and the values in the order
 * of the fields; is_in: it takes part (`where`). */
struct reader_row {
	struct bytes key;
	const struct value *values;
	uint32_t n_values;
	bool is_in;
};
struct reader_sink {
	void *ctx;
	void (*row)(void *ctx, const struct reader_row *row);
};

struct connector_read {
	/* A session of its own that reads a table, in the order of its key. */
	int (*open)(const struct connector_target *t,
		    const struct connector_table *table,
		    struct reader_handle **out, struct err *e);
	/* Its session goes on with another table of the connection, from the
	 * first row. Behind an error it can only be closed. NULL: each table
	 * has a session of its own. */
	int (*turn)(struct reader_handle *h,
		    const struct connector_table *table, struct err *e);
	/* The next rows, about max; 1: there may be more; 0: that was the end.
	 * What is committed before the call is seen. */
	int (*next)(struct reader_handle *h, size_t max,
		    const struct reader_sink *sink, struct err *e);
	/* These rows; those that are not there are passed over. */
	int (*find)(struct reader_handle *h, const struct bytes *keys, size_t n,
		    const struct reader_sink *sink, struct err *e);
	/* Rows of the table, an estimate. */
	uint64_t (*estimate)(struct reader_handle *h);
	void (*interrupt)(struct reader_handle *h);
	void (*close)(struct reader_handle *h); /* NULL is allowed */
};

#endif
