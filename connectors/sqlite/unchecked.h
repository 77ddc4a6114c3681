/* Writes that were not checked against the application's uncaptured ones. Each
 * function runs on the thread of its handle. */
#ifndef CONNECTORS_SQLITE_UNCHECKED_H
#define CONNECTORS_SQLITE_UNCHECKED_H

#include "base/err.h"

struct apply_group;
struct apply_handle;
struct capture_handle;
struct position;

/* Call this within the transaction that writes the group without the check. */
int sqlite_unchecked_note(struct apply_handle *h, const struct apply_group *g,
			  struct err *e);
/* The records after this position are gone. Reports a possible loss for each
 * table that had an unchecked write while one of them existed. */
int sqlite_unchecked_report(struct capture_handle *h,
			    const struct position *lost, struct err *e);

#endif
