/* Tracking adds what the users of a warehouse expect to any target that stores
 * rows: deletes as marks, the time of the last write, and history tables
 * (docs/internals/design/tracking.md).
 *
 * It is a connector that wraps another one. The node sees the tables as the
 * source has them. The wrapped connector sees ordinary tables and rows: wider
 * tables, updates in place of deletes, and some more tables.
 *
 * Any thread may call these functions. */
#ifndef CONNECTORS_COMMON_TRACKING_TRACKING_H
#define CONNECTORS_COMMON_TRACKING_TRACKING_H

#include "connectors/common/tracking/options.h"

/* The tables that the layer adds have IDs from here on. */
enum { TRACKING_FIRST_ID = 1 << 30 };

/* Returns the connector to use for the connection. That is k itself unless the
 * connection has tracking options. Either argument may be NULL, and the result
 * lives forever. */
const struct connector *
tracking_connector(const struct connector *k,
		   const Synod__Definition__Connection *connection);
/* Returns true if k wraps another connector. It may be NULL. */
bool tracking_wraps(const struct connector *k);
/* Returns the connector that k wraps, or else k. Its readers also return marked
 * rows. */
const struct connector *tracking_plain(const struct connector *k);
/* Does the side have a history table? */
bool tracking_has_history(const struct tracking_options *o,
			  const Synod__Definition__Table *table,
			  const Synod__Definition__Side *side);

#endif
