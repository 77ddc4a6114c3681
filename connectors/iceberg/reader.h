/* Reads a table back for verification, repair and shadow mode. The functions
 * are those of connectors/interface/read.h. */
#ifndef CONNECTORS_ICEBERG_READER_H
#define CONNECTORS_ICEBERG_READER_H

#include "connectors/interface/read.h"

int ice_reader_open(const struct connector_target *t,
		    const struct connector_table *table,
		    struct reader_handle **out, struct err *e);
int ice_reader_next(struct reader_handle *h, size_t max,
		    const struct reader_sink *sink, struct err *e);
int ice_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		    const struct reader_sink *sink, struct err *e);
void ice_reader_normalize(struct reader_handle *h, struct bytes key,
			  struct value *values, struct arena *arena);
uint64_t ice_reader_estimate(struct reader_handle *h);
void ice_reader_interrupt(struct reader_handle *h);
void ice_reader_close(struct reader_handle *h);

/* ERR_SCHEMA: a key would not be read back as it was written. */
int ice_reader_check_key(const struct connector_table *t, struct err *e);

#endif
