/* RESP: the answers of Redis, in version 2 of its protocol.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_REDIS_RESP_DECODE_H
#define CONNECTORS_REDIS_RESP_DECODE_H

#include <stdbool.h>

#include "base/bytes.h"

enum resp_kind { RESP_NIL, RESP_TEXT, RESP_ERROR, RESP_LIST, RESP__N };

struct resp_item {
	enum resp_kind kind;
	struct bytes text; /* lent; a number is its digits */
	uint64_t n;        /* of a list: so many items follow */
};

/* Takes one item from the front. 1: done; 0: more has to come, and rest stays;
 * -1: that is no RESP. */
int resp_decode(struct bytes *rest, struct resp_item *out);
/* Likewise a whole answer, with all that its lists have. */
int resp_decode_whole(struct bytes *rest);
/* False: the text is not the digits of a number of 64 bits. */
bool resp_decode_number(struct bytes text, uint64_t *out);

#endif
