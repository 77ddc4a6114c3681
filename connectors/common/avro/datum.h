/* Datum: one value in Avro's binary encoding, from and to JSON. Pure; any
 * thread. */
#ifndef CONNECTORS_COMMON_AVRO_DATUM_H
#define CONNECTORS_COMMON_AVRO_DATUM_H

#include "connectors/common/avro/type.h"
#include "connectors/common/event/schema.h"

/* In Confluent's wire format, a zero byte and the big-endian ID of the schema
 * precede the datum. If the schema is "bytes", the datum has no length. */
enum { DATUM_HEADER_BYTES = 5 };

/* The schema ID of a key or a value, or -1 if it is not in that format. */
int64_t datum_schema_id(struct bytes data);

/* Appends the datum for a value in Kafka Connect's JSON form. It conforms to
 * the schema that translate_schema writes. ERR_DATA: the value does not match
 * the schema, and `out` has a part of it. */
int datum_encode(const struct schema *s, struct bytes json,
		 struct value_buf *out, struct err *e);

/* Appends the datum as JSON. A union becomes the value of its branch, binary
 * values base64, a decimal an exact number, and the other logical types strings
 * in ISO 8601, except that times with a connect.name stay numbers. ERR_DATA:
 * the datum is malformed or exceeds a limit, and `out` has a part of it. */
int datum_decode(const struct avro_type *t, struct bytes datum,
		 struct value_buf *out, struct err *e);

#endif
