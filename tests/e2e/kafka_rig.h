/* The kind "kafka", called as a task would call it, with one table: item (id,
 * note). Whatever goes wrong unasked fails the test. One thread. */
#ifndef TESTS_E2E_KAFKA_RIG_H
#define TESTS_E2E_KAFKA_RIG_H

#include "bench/kafka_reader.h"
#include "connectors/interface/apply.h"
#include "proto/definition.pb-c.h"

enum { KAFKA_RIG_OPTIONS_MAX = 12, KAFKA_RIG_TEXT_BYTES = 4096 };

/* It stays where it was made. */
struct kafka_rig {
	Synod__Definition__Connection connection;
	Synod__Definition__Option options[KAFKA_RIG_OPTIONS_MAX];
	Synod__Definition__Option *option_list[KAFKA_RIG_OPTIONS_MAX];
	struct apply_setup setup;
	struct apply_handle *handle;
	uint64_t applied;
	struct apply_rejects rejects; /* of the last write */
	struct err e;
	char text[KAFKA_RIG_TEXT_BYTES];
};

/* The topic also chooses the task. Texts are borrowed, here and below. */
void kafka_rig_init(struct kafka_rig *r, const char *brokers,
		    const char *topic);
void kafka_rig_set(struct kafka_rig *r, const char *name, const char *value);
/* Closes what was open. */
int kafka_rig_open(struct kafka_rig *r, uint64_t epoch);
void kafka_rig_close(struct kafka_rig *r);

/* Inserts of the ids from `first` to `last`, all of the next index. */
struct kafka_rows {
	int first, last;
	int large, large_bytes; /* the id whose note is so long; 0: none */
	int left_out;           /* an id; 0: none */
	bool goes_on;
};
int kafka_rig_write(struct kafka_rig *r, struct kafka_rows rows);
/* The texts of the findings of a plan that are fatal, or of the others. */
const char *kafka_rig_check(struct kafka_rig *r, bool is_fatal);
/* Committed readers find each id from 1 to `last` once, save left_out, in order
 * within the partition of its key. That nothing more is there shows by further
 * rows, which are written to all partitions. */
void kafka_rig_expect(struct kafka_rig *r, int last, int left_out);

#endif
