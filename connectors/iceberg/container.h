/* Avro's object container files, in which Iceberg stores its manifests. A file
 * is read by the schema in its header. Pure; any thread. */
#ifndef CONNECTORS_ICEBERG_CONTAINER_H
#define CONNECTORS_ICEBERG_CONTAINER_H

#include "connectors/common/avro/type.h"

/* A decoded value. A union is replaced by the value of its branch. */
struct ice_datum {
	const struct avro_type *type;
	int64_t number; /* of a boolean, an int, a long or an enum */
	struct bytes
		bytes; /* of a string, bytes, a fixed, a float or a double */
	struct bytes encoded;    /* the whole value as the file has it */
	struct ice_datum *items; /* of a record, an array or a map */
	size_t n;
};

struct ice_record_sink {
	void *ctx;
	/* The record is valid during the call. An error ends the reading. */
	int (*take)(void *ctx, const struct ice_datum *record, struct err *e);
};

/* ERR_CORRUPT: the file is malformed, or has an unsupported codec. */
int ice_container_read(struct bytes file, const struct ice_record_sink *sink,
		       struct err *e);
/* A record's field. It is a null value if the record has no such field. */
const struct ice_datum *ice_datum_field(const struct ice_datum *record,
					const char *name);
static inline bool ice_datum_is_null(const struct ice_datum *d)
{
	return d->type->base == TYPE_NULL;
}

/* Appends a file with these encoded records. `metadata` has names and values in
 * turn, up to NULL, and must include "avro.schema". */
void ice_container_write(const char *const *metadata, struct bytes records,
			 size_t n_records, struct value_buf *out);
/* Appends a string or bytes in Avro's encoding. A long is value_buf_zigzag. */
void ice_avro_put_bytes(struct value_buf *out, struct bytes data);

#endif
