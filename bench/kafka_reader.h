/* Reads the committed records of Kafka's topics from their beginning, as an
 * application would, for the bench and the tests. One thread at a time. */
#ifndef BENCH_KAFKA_READER_H
#define BENCH_KAFKA_READER_H

#include "base/bytes.h"
#include "base/err.h"

enum { KAFKA_READER_HEADERS_MAX = 16 };

struct kafka_reader;

/* All of it is lent until the next call of its reader. */
struct kafka_record {
	const char *topic;
	int32_t partition;
	int64_t offset;
	struct bytes key, value; /* data NULL: it has none */
	struct {
		const char *name;
		struct bytes value;
	} headers[KAFKA_READER_HEADERS_MAX];
	size_t n_headers;
};

struct kafka_reader *kafka_reader_open(const char *brokers);
void kafka_reader_close(struct kafka_reader *r); /* NULL is allowed */

/* Makes a topic; ERR_EXISTS. */
int kafka_reader_make_topic(struct kafka_reader *r, const char *topic,
			    int n_partitions, struct err *e);
/* From now on it reads this topic, too: the partitions that it has. It waits
 * for one that is not there yet; ERR_NOTFOUND. */
int kafka_reader_add(struct kafka_reader *r, const char *topic, int wait_ms,
		     struct err *e);
/* 1: a record; 0: none came in that time. */
int kafka_reader_next(struct kafka_reader *r, int wait_ms,
		      struct kafka_record *out, struct err *e);

/* data NULL: it has no such header. */
struct bytes kafka_reader_header(const struct kafka_record *record,
				 const char *name);

#endif
