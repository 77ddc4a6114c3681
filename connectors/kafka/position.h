/* Position: for each table and each partition of its topic, the next offset to
 * be read. It stands in our log:
 *
 *   version 1, then for each table: id, load, digest of the topic's name,
 *   number of partitions, their offsets; all as varints
 *
 * Pure; any thread. */
#ifndef CONNECTORS_KAFKA_POSITION_H
#define CONNECTORS_KAFKA_POSITION_H

#include "proto/value.h"

struct kafka_mark {
	uint32_t table_id, load, topic;
	int n_partitions;
	int64_t *offsets; /* on the heap */
};

struct kafka_position {
	struct kafka_mark *marks;
	size_t n, cap;
};

/* Of no bytes: no marks. ERR_FORMAT; it has to be cleared then, too. */
int kafka_position_read(struct kafka_position *p, struct bytes bytes,
			struct err *e);
void kafka_position_write(const struct kafka_position *p,
			  struct value_buf *out);
void kafka_position_clear(struct kafka_position *p);
/* The place of the table's mark; a new one has no partitions. */
size_t kafka_position_mark(struct kafka_position *p, uint32_t table_id);

#endif
