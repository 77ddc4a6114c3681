/* Requests to start, list and cancel incremental snapshots. */
#ifndef NODE_ADMIN_SNAPSHOT_H
#define NODE_ADMIN_SNAPSHOT_H

#include "node/admin/admin.h"

admin_handler admin_snapshot;

#endif
