/* The primitive types of Kafka's wire protocol, in the encoding of the request
 * versions that have no tagged fields. Pure; any thread. */
#ifndef CONNECTORS_KAFKA_PROTOCOL_H
#define CONNECTORS_KAFKA_PROTOCOL_H

#include "proto/value.h"

enum kafka_width {
	KAFKA_INT8 = 1,
	KAFKA_INT16 = 2,
	KAFKA_INT32 = 4,
	KAFKA_INT64 = 8
};

void kafka_put_int(struct value_buf *buf, enum kafka_width width, int64_t n);
/* Overwrites a number that was appended earlier. */
void kafka_set_int(uint8_t *at, enum kafka_width width, int64_t n);
void kafka_put_string(struct value_buf *buf, const char *text); /* or NULL */
void kafka_put_bytes(struct value_buf *buf, struct bytes data);

/* A read past the end sets r->is_bad and returns zero or no bytes. Strings and
 * bytes point into the input, and are empty if they are null. */
int64_t kafka_get_int(struct value_reader *r, enum kafka_width width);
struct bytes kafka_get_raw(struct value_reader *r, int64_t len);
struct bytes kafka_get_string(struct value_reader *r);
struct bytes kafka_get_bytes(struct value_reader *r);
/* The length of an array, which never exceeds the remaining input. */
size_t kafka_get_count(struct value_reader *r);

/* Copies a server's text for use in a message: printable ASCII, cut to cap. */
const char *kafka_printable(struct bytes text, char *dst, size_t cap);

#endif
