/* Meta: the messages that are not about a row, in Debezium's format: BEGIN and
 * END of transactions, schema changes, logical messages, and heartbeats.
 * docs/reference/metadata-topics.md is the manual.
 *
 * The first three have places between those of the rows, which follow from the
 * log alone. So a target that skips the places it already has gets each of them
 * exactly once. It must be given whole source transactions, in one call of
 * apply.submit or in a series (traits.has_transactions).
 *
 * For each call of apply.submit:
 *
 *   event_meta_begin
 *   each attempt:  event_meta_rewind
 *                  each row, until one is rejected:
 *                    event_meta_before, event_make, event_meta_accept
 *                  event_meta_end, if none was rejected
 *
 * Belongs to the thread of the maker. */
#ifndef CONNECTORS_COMMON_EVENT_META_H
#define CONNECTORS_COMMON_EVENT_META_H

#include "connectors/common/event/event.h"

/* clang-format off */
#define META_OPTIONS \
	{.name = "transaction_events", \
	 .doc = "Whether a BEGIN and an END message are written for each " \
		"source transaction. Implies transaction_metadata.", \
	 .preset = "false", .words = event_words_switch, .level = 4}, \
	{.name = "transaction_topic", \
	 .doc = "Topic for BEGIN and END messages. It can use {prefix}.", \
	 .preset = "{prefix}.transaction", .level = 4}, \
	{.name = "heartbeat", \
	 .doc = "Interval of heartbeat messages, as in 10s. They are " \
		"written only while the source is being captured. By " \
		"default there are none.", \
	 .level = 4}, \
	{.name = "heartbeat_topic", \
	 .doc = "Topic for heartbeats. It can use {prefix}.", \
	 .preset = "__debezium-heartbeat.{prefix}", .level = 4}, \
	{.name = "schema_changes", \
	 .doc = "Whether the schemas of the tables and their changes are " \
		"published, like Debezium's include.schema.changes.", \
	 .preset = "false", .words = event_words_switch, .level = 4}, \
	{.name = "schema_topic", \
	 .doc = "Topic for schema changes. It can use {prefix}.", \
	 .preset = "{prefix}", .level = 4}, \
	{.name = "message_topic", \
	 .doc = "Topic for the logical decoding messages of a PostgreSQL " \
		"source with logical_messages: capture. It can use " \
		"{prefix}. By default they are not written.", \
	 .level = 5}, \
	{.name = "message_include", \
	 .doc = "Regular expression for the prefixes of the logical decoding " \
		"messages to write. By default all are written.", \
	 .level = 5}, \
	{.name = "message_exclude", \
	 .doc = "Regular expression for the prefixes of those to skip.", \
	 .level = 5}
/* clang-format on */

enum meta_topic {
	META_TRANSACTION,
	META_SCHEMA,
	META_HEARTBEAT,
	META_MESSAGE,
	META__N
};

struct meta_sink {
	void *ctx;
	/* The message is borrowed. A heartbeat has no place and no ID. */
	int (*send)(void *ctx, enum meta_topic topic,
		    const struct event_message *m, struct err *e);
};

struct event_meta;

/* Borrows the maker. *out is NULL if all topics are off; the functions
 * below accept that and do nothing. ERR_INVALID: an option. */
int event_meta_open(struct event_maker *m, const struct option_source *options,
		    struct event_meta **out, struct err *e);
void event_meta_close(struct event_meta *x);
/* NULL: it is off. */
const char *event_meta_topic(const struct event_meta *x, enum meta_topic topic);
/* The name of the option that sets it. */
const char *event_meta_option(enum meta_topic topic);
/* 0: there are no heartbeats. */
int64_t event_meta_heartbeat_us(const struct event_meta *x);

/* Borrows the group until the next call. */
void event_meta_begin(struct event_meta *x, const struct apply_group *g);
/* Borrows the sink's context until the next call. */
void event_meta_rewind(struct event_meta *x, struct meta_sink sink);

/* The following return the errors of the sink and of event_convert, except that
 * a message which cannot be serialized is ERR_INVALID: no row is to blame. */
/* Sends what precedes the row, and numbers it for event_make. */
int event_meta_before(struct event_meta *x, const struct apply_row *row,
		      struct err *e);
/* The row's messages are about to be sent. Counts it, unless it has none. */
int event_meta_accept(struct event_meta *x, const struct apply_row *row,
		      const struct event_messages *made, struct err *e);
/* Sends what follows the last row. */
int event_meta_end(struct event_meta *x, struct err *e);
/* Between two calls of apply.submit. */
int event_meta_heartbeat(struct event_meta *x, struct meta_sink sink,
			 struct err *e);

#endif
