/* Alerter: on the leader, measures each sync that has `alerts` once a second,
 * with the figures that `status` shows, and proposes each change of severity
 * (cluster/core/alerts/alert.h). A new leader only starts the timers of
 * `fire_after` and `recover_after` again. Loop thread. */
#ifndef NODE_ADMIN_ALERTER_H
#define NODE_ADMIN_ALERTER_H

#include <stdint.h>

struct admin;

void alerter_turn(struct admin *admin, int64_t now_us);
void alerter_close(struct admin *admin);

#endif
