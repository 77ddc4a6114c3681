/* Position: for each table and each partition of its topic, the next offset to
 * be read. It stands in our log:
 *
 *   version 1, then for each table: id, load, digest of the topic's name, time
 *   of the landmark, number of partitions, and of each the four numbers of
 *   kafka_partition; all as varints
 *
 * Version 2 has idle_ms after the time of the landmark. It is written only if
 * some table has one, which needs cluster feature version 6.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_KAFKA_POSITION_H
#define CONNECTORS_KAFKA_POSITION_H

#include "proto/value.h"

struct kafka_partition {
	int64_t next;
	int64_t landmark; /* landmark.h */
	/* The last record that was read; a digest of 0: none. */
	int64_t last;
	uint32_t digest;
	int64_t last_ms; /* its timestamp; 0 until it is read again */
};

struct kafka_mark {
	uint32_t table_id, load, topic;
	int64_t landmark_ms; /* 0: there is none yet */
	/* A time at which all its records had been read (tombstones.h); or 0.
	 */
	int64_t idle_ms;
	int n_partitions;
	struct kafka_partition *partitions; /* on the heap */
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
