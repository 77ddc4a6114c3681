/* Logical decoding messages are not replicated. With `logical_messages: warn`,
 * the capture reports that an application writes them. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "connectors/postgres/capture.h"
#include "connectors/session/heartbeat.h"

enum { PREFIX_BYTES = 64 };

void pg_capture_skip_message(struct capture_handle *h, const char *prefix)
{
	const struct capture_desk *desk = &h->setup.desk;
	char shown[PREFIX_BYTES];

	h->txn.has_message = true;
	if (h->skipped_message.text[0] || strcmp(prefix, "synod") == 0)
		return;
	(void)snprintf(shown, sizeof shown, "%s", prefix);
	for (char *at = shown; *at; at++)
		if (!isprint((unsigned char)*at))
			*at = '?';
	(void)snprintf(h->skipped_message.text, sizeof h->skipped_message.text,
		       "logical decoding messages are not replicated; the "
		       "first had the prefix '%s'",
		       shown);
	if (desk->event)
		desk->event(desk->ctx, "logical_message_skipped",
			    &h->skipped_message);
}

void pg_capture_warn(struct capture_handle *h)
{
	const struct capture_desk *desk = &h->setup.desk;

	if (!h->skipped_message.text[0])
		heartbeat_query_report(h->heartbeat, desk);
	else if (desk->report)
		desk->report(desk->ctx, &h->skipped_message,
			     "write them to an outbox table, or set "
			     "logical_messages: ignore on the connection");
}
