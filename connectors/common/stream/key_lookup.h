/* A key look-up is a request to re-send the current rows of given keys through
 * the log (capture.probe). Resyncs and repairs use it for the rows that differ.
 * This file validates and stores the request, and loader.h serves it. The
 * functions do no I/O, and belong to the capture's thread. */
#ifndef CONNECTORS_COMMON_STREAM_KEY_LOOKUP_H
#define CONNECTORS_COMMON_STREAM_KEY_LOOKUP_H

#include "connectors/common/stream/align.h"
#include "connectors/interface/capture.h"
#include "proto/change.h"

struct key_lookup {
	const struct connector_table *table; /* NULL if there is no request */
	struct bytes *keys;                  /* freed by key_lookup_clear */
	size_t n;
	bool is_last;    /* it ends the table's resync */
	bool is_rewound; /* the other sides win over these rows */
	uint64_t writer; /* as in capture_probe */

	/* The first n_done keys are processed. n_again of them need another
	 * read, and have been moved to the front. */
	size_t n_done, n_again;
	size_t limit; /* keys in the next read; 0 before the first */
};

/* Returns 0 and sets *is_rewound if the rows can be looked up now. Otherwise
 * returns ERR_BUSY or ERR_INVALID. */
int key_lookup_check(const struct position_tables *p,
		     const struct capture_setup *setup,
		     const struct capture_probe *probe, bool *is_rewound,
		     struct err *e);
/* Copies the request to *out without duplicate keys, and returns 1. Returns 0
 * for a table without a key, which is loaded again instead. Fails like
 * key_lookup_check, and with ERR_BUSY if *out still holds a request. */
int key_lookup_accept(struct position_tables *p,
		      const struct capture_setup *setup,
		      const struct capture_probe *probe, struct key_lookup *out,
		      struct err *e);
void key_lookup_clear(struct key_lookup *probe);
/* Returns the ERR_BUSY of a request that must wait for earlier ones. */
int key_lookup_busy(struct err *e);
/* Builds the answer for a key. `values` is NULL if no row has it. Returns 1 if
 * *out, which borrows both, is to be emitted; 0 if the row has left the filter
 * and the other sides keep it; or the filter's error. */
int key_lookup_answer(const struct connector_table *t, struct bytes key,
		      const struct value *values, struct change_row *out,
		      struct err *e);

#endif
