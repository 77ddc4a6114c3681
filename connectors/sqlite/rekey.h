/* Carries the unread records of a bidirectional table over to the ID that a
 * change of its key has given it. Within the caller's write transaction, while
 * the former ID still has its spare table (triggers.h). */
#ifndef CONNECTORS_SQLITE_REKEY_H
#define CONNECTORS_SQLITE_REKEY_H

#include "connectors/sqlite/capture.h"

int sqlite_rekey_records(struct capture_handle *h, struct err *e);

#endif
