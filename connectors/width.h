/* The width of a change: how many fields its table had when it was captured.
 * Fields are only appended, so these are the first ones of the current table.
 * Pure; any thread. */
#ifndef CONNECTORS_WIDTH_H
#define CONNECTORS_WIDTH_H

#include "connectors/connector.h"

/* For a target of events. Returns the current number of fields if the log does
 * not show the width, as for a delete without an old row. */
size_t width_of(const struct apply_row *row);

#endif
