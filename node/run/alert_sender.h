/* On the leader, sends what waits in the outbox
 * (cluster/core/alerts/webhook_queue.h) to the webhooks. Each queue has one
 * request under way at most, and its next notice is sent only after the log has
 * recorded the delivery of the one before. A new leader may therefore repeat
 * the last notice, but never goes further back.
 *
 * Requests run on threads of their own, which start with the first request.
 * Nothing waits for them. Loop thread. */
#ifndef NODE_RUN_ALERT_SENDER_H
#define NODE_RUN_ALERT_SENDER_H

#include <stdint.h>

struct running;

void notifier_turn(struct running *run, int64_t now_us);
/* Ends the requests and their threads. */
void notifier_stop(struct running *run);
/* After the mailbox was drained, which may hold finished requests. */
void notifier_close(struct running *run);

#endif
