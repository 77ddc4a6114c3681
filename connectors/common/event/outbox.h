/* Outbox: the message that a row of an outbox table describes, as Debezium's
 * EventRouter makes it. Belongs to the maker, and lives in its arena. */
#ifndef CONNECTORS_COMMON_EVENT_OUTBOX_H
#define CONNECTORS_COMMON_EVENT_OUTBOX_H

#include "connectors/common/event/outbox_payload.h"
#include "connectors/common/event/route.h"

/* Debezium's defaults. */
#define OUTBOX_ID "id"
#define OUTBOX_KEY "aggregateid"
#define OUTBOX_PAYLOAD "payload"
#define OUTBOX_ROUTE_BY "aggregatetype"
#define OUTBOX_ROUTE_MATCH "(?<routedByValue>.*)"
#define OUTBOX_TOPIC "outbox.event.${routedByValue}"

struct outbox_field {
	const struct event_form *form;
	const char *alias;
};

struct outbox_table {
	const struct event_form *key, *payload, *route_by;
	const struct event_form *timestamp, *version, *partition; /* or NULL */
	const struct pattern *route_match;
	const char *topic;
	/* The first header is the id. */
	struct outbox_field headers[STYLE_ITEMS_MAX + 1];
	struct outbox_field envelope[STYLE_ITEMS_MAX];
	size_t n_headers, n_envelope;
	bool expands, has_tombstones, rejects_updates;
	struct payload_style expansion;
	/* NULL unless a converter needs them. */
	const struct event_schema *key_schema, *payload_schema;
	/* When each warning was last logged. */
	int64_t update_logged_us, payload_logged_us;
};

/* Sets l->route.outbox. ERR_INVALID: the option. ERR_SCHEMA: it does not fit
 * this table. */
int outbox_init(struct envelope_layout *l, struct event_maker *m,
		struct err *e);

/* 1: `out` is the event's message in the pen's arena, without its place, its id
 * and the connection's headers. 0: the event has none. ERR_DATA. */
int outbox_make(const struct route_work *w, const struct route_event *event,
		struct event_message *out);

#endif
