/* One POST to the webhook of a circuit breaker or of alerts, with the headers
 * of Standard Webhooks. It goes through the HTTP client, so the node's
 * `outbound` rules apply, and secrets do not appear in errors. One thread
 * sends; any other may interrupt. */
#ifndef CONNECTORS_HTTP_ALERT_WEBHOOK_H
#define CONNECTORS_HTTP_ALERT_WEBHOOK_H

#include "connectors/http/signature.h"
#include "connectors/interface/target.h"

struct webhook_call;

struct webhook_call *webhook_call_new(void);
void webhook_call_free(struct webhook_call *call);
/* Blocks for up to LIMIT_WEBHOOK_MS. 0: the response was a 2xx. After an error
 * the message may have arrived all the same. t needs no connection. */
int webhook_call_send(struct webhook_call *call,
		      const struct connector_target *t,
		      const Synod__Definition__Webhook *webhook,
		      const struct signature_message *message, struct err *e);
/* Ends the send that is under way or still to come with ERR_CLOSED. */
void webhook_call_interrupt(struct webhook_call *call);

#endif
