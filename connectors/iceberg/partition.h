/* Partition specs, and the partition of a row. A partition is kept as the Avro
 * encoding of its tuple, so equal partitions have equal bytes. Pure; one
 * thread. */
#ifndef CONNECTORS_ICEBERG_PARTITION_H
#define CONNECTORS_ICEBERG_PARTITION_H

#include "connectors/iceberg/schema.h"

enum ice_transform {
	ICE_IDENTITY,
	ICE_YEAR,
	ICE_MONTH,
	ICE_DAY,
	ICE_HOUR,
	ICE_BUCKET,
	ICE_TRUNCATE,
	ICE_VOID,
	ICE__TRANSFORMS
};

struct ice_partition_field {
	enum ice_transform transform;
	int64_t width; /* of a bucket or a truncation */
	size_t column; /* in the layout; unused with ICE_VOID */
	int64_t id;
	struct warehouse_column result; /* has its name and type */
};

struct ice_spec {
	int64_t id;
	const char *json; /* the list of fields */
	struct ice_partition_field *fields;
	size_t n;
};

/* The spec lives in the arena. ERR_SCHEMA: it is not supported. */
int ice_spec_parse(const json_t *json, const struct ice_layout *layout,
		   struct arena *arena, struct ice_spec *out, struct err *e);
/* Appends the partition of a row, which has a value for each column. */
void ice_spec_partition(const struct ice_spec *spec,
			const struct ice_layout *layout,
			const struct value *row, struct value_buf *out);
/* Reads the next value of a partition. It is an integer, a text or NULL. */
struct value ice_partition_next(const struct ice_partition_field *f,
				struct value_reader *in);
/* Parses a transform as Iceberg writes it: "day", "bucket[16]". */
bool ice_transform_parse(const char *text, struct ice_partition_field *out);
bool ice_transform_accepts(enum ice_transform transform, enum value_type type);

/* Returns Iceberg's hash of a value, from which its bucket follows. */
uint32_t ice_bucket_hash(const struct warehouse_column *c,
			 const struct value *v);

#endif
