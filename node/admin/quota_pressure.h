/* Keeps backlogs and key indexes from filling this node's log or
 * state. It compares them with the node's own quotas, and proposes the steps of
 * cluster/core/delivery/backlog.h and cluster/core/delivery/key_index.h. Loop
 * thread. */
#ifndef NODE_ADMIN_QUOTA_PRESSURE_H
#define NODE_ADMIN_QUOTA_PRESSURE_H

#include "node/admin/admin.h"

void pressure_turn(struct admin *admin, int64_t now_us);
void pressure_close(struct admin *admin);

#endif
