/* Readers that skip marked rows. The functions are those of read.h. */
#ifndef CONNECTORS_COMMON_TRACKING_READER_H
#define CONNECTORS_COMMON_TRACKING_READER_H

#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/read.h"

/* Where the readers of the wrapped connector are opened. */
struct reader_source {
	const struct connector *k;
	const struct connector_target *target;
	/* If this is not NULL, they see the open transaction of the handle. */
	struct apply_handle *session;
};

/* A table of the layer's own is read as it is. */
int tracking_reader_open(const struct reader_source *source,
			 const struct connector_table *table,
			 struct reader_handle **out, struct err *e);
/* Returns the functions for such readers, except `open`. */
struct connector_read tracking_reader_functions(const struct connector *k);

#endif
