/* Event: the messages that tell a change to a broker or a file, in the format
 * that a connection's options choose. docs/reference/change-events.md is the
 * manual.
 *
 * The messages of a row follow from the row and the options, save the times at
 * which they were made: each owner of a task makes the same number of them,
 * with the same topics, keys and ids.
 *
 * A maker belongs to one thread, and does no I/O. */
#ifndef CONNECTORS_COMMON_EVENT_EVENT_H
#define CONNECTORS_COMMON_EVENT_EVENT_H

#include "connectors/common/event/options.h"
#include "connectors/common/session/option.h"
#include "connectors/interface/connector.h"

#define EVENT_ID_HEADER "synod-id"
/* A JSON list of the columns that a message does not have, where their values
 * do not show that. */
#define EVENT_UNCHANGED_HEADER "synod-unchanged"
/* On the delete of a changed key, the new key: the row lives on under it, and
 * its next message lacks values. */
#define EVENT_MOVED_HEADER "synod-moved-to"

enum {
	/* Of one row. */
	EVENT_MESSAGES_MAX = 8,
	EVENT_ID_BYTES = 80
};

/* Where a message stands among all of its task. Places only rise. */
struct event_place {
	uint64_t index;
	uint32_t ordinal;
	uint32_t piece; /* among the messages of that ordinal; with gaps */
};
/* No row has this ordinal; messages between two entries do (meta.h). */
#define EVENT_ORDINAL_LAST UINT32_MAX
int event_place_compare(const struct event_place *a,
			const struct event_place *b);

struct event_header {
	const char *name;
	struct bytes value;
};

struct event_schema;

struct event_message {
	const char *topic;
	struct bytes key;                   /* data NULL: it has none */
	struct bytes value;                 /* data NULL: a tombstone */
	const struct event_header *headers; /* the id is one of them */
	size_t n_headers;
	struct event_place place;
	const char *id; /* CLUSTER8-TASK-INDEX-ORDINAL-PIECE */
	/* -- only with event_manner.takes_any_topic -- */
	bool is_routed; /* the topic depends on the row's values */
	bool has_partition;
	int64_t partition;
	int64_t time_ms; /* its timestamp; 0: the time at which it is sent */
	/* For event_convert; see convert.h. */
	const struct event_schema *key_schema, *value_schema;
	bool is_inferred; /* the value's schema comes from the row's data */
};

struct event_messages {
	struct event_message list[EVENT_MESSAGES_MAX];
	size_t n;
};

/* What a kind of system does otherwise. */
struct event_manner {
	/* The option that holds the pattern of a topic's name, in place of
	 * "topic": "subject", "stream". NULL: that one. */
	const char *topic_option;
	/* It has no headers: the id stands in the value, too, and there are no
	 * tombstones. */
	bool lacks_headers;
	bool lacks_keys; /* its messages have none */
	/* A message may name any topic, and a partition. */
	bool takes_any_topic;
};

struct event_maker;

/* Borrows all until it is closed. ERR_INVALID: an option. */
int event_open(const struct apply_setup *setup,
	       const struct option_source *options,
	       const struct event_manner *manner, struct event_maker **out,
	       struct err *e);
void event_close(struct event_maker *m); /* NULL is allowed */

/* The messages of a row, perhaps none; they live in the arena, or as long as
 * the maker. ERR_DATA: it cannot be told, and is to be a reject. Any other
 * error is that of the serializer (convert.h), or of truncate.h. */
int event_make(struct event_maker *m, const struct apply_row *row,
	       struct arena *arena, struct event_messages *out, struct err *e);
/* For the meters: these were sent; so many were not, as the broker has them. */
void event_count(const struct event_maker *m, const struct event_message *list,
		 size_t n);
void event_count_repeats(const struct event_maker *m, size_t n);
/* The topic of the table at this place of the setup. */
const char *event_topic(const struct event_maker *m, size_t table);
/* True: the table's messages may go to other topics than that one. */
bool event_is_routed(const struct event_maker *m, size_t table);
/* True: routes choose the partition of the table's messages. */
bool event_is_partitioned(const struct event_maker *m, size_t table);
/* Is this field of the table part of its message key? */
bool event_is_key(const struct event_maker *m, size_t table, size_t field);
/* True: some message may go to a topic that event_topic does not name. */
bool event_has_other_topics(const struct event_maker *m);

/* For connector.addressing. */
enum connector_addressing event_addressing(const struct option_source *options,
					   const struct event_manner *manner,
					   const struct connector_table *table);

/* For connector.check: what is wrong with the options, and what the format
 * loses of these tables. */
void event_check(const struct option_source *options,
		 const struct event_manner *manner,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out);

/* False: that is no id of this cluster and task. */
bool event_id_read(const struct event_maker *m, struct bytes id,
		   struct event_place *out);

/* Appends a value as JSON that needs no schema: numbers, true and false as
 * these; decimals, JSON, NaN and all else as texts, dates and times of ISO
 * 8601, bytes in base64; null for what is not told. False: a text is no UTF-8,
 * and has U+FFFD where it is none. Any thread. */
bool event_value_json(struct value_buf *b, const struct value *v);

#endif
