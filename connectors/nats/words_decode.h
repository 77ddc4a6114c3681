/* Words: what JetStream says in JSON, in headers and in subjects.
 *
 * Pure; any thread. What is given back is lent from the text. */
#ifndef CONNECTORS_NATS_WORDS_DECODE_H
#define CONNECTORS_NATS_WORDS_DECODE_H

#include <stdbool.h>

#include "base/bytes.h"

/* The member at a path such as "state.last_seq", a text without its quotes;
 * empty where there is none. */
struct bytes words_member(struct bytes json, const char *path);
/* 0 where the text is not the digits of a number of 64 bits. */
uint64_t words_number(struct bytes text);
/* The value of a header in a block of them; empty where there is none. */
struct bytes words_header(struct bytes block, const char *name);
/* Takes from the front what stands before the next `between`, and that. */
struct bytes words_cut(struct bytes *rest, char between);

/* May it be published to, and stand in JSON as it is? */
bool words_is_subject(const char *text);
/* Does a pattern with * and > cover the subject? */
bool words_covers(struct bytes pattern, struct bytes subject);

/* What the reply subject of a message from a consumer says. */
struct words_delivery {
	uint64_t sequence; /* in the stream */
	uint64_t nth;      /* of this consumer, from 1 */
	uint64_t time_ns;
};
bool words_delivery(struct bytes reply, struct words_delivery *out);

#endif
