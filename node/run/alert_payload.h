/* A notice of the outbox as a webhook receives it. Its ID and body are the same
 * at each attempt and on each node. Pure. */
#ifndef NODE_RUN_ALERT_PAYLOAD_H
#define NODE_RUN_ALERT_PAYLOAD_H

#include "cluster/core/alerts/webhook_queue.h"
#include "proto/value.h"

enum { NOTICE_ID_MAX = 48 };

void notice_id(const struct outbox_notice *notice, char out[NOTICE_ID_MAX]);
/* Appends the JSON object. */
void notice_body(const struct outbox_notice *notice, const char *cluster,
		 const char *sync, struct value_buf *out);

#endif
