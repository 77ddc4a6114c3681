/* The round-trip time from this node to one connection, and when to measure it
 * again. A busy host only ever adds to a sample, so the estimate is the
 * shortest of the last few: one slow sample moves no task.
 *
 * Pure. Times are monotonic microseconds. A zeroed struct is due at once. */
#ifndef NODE_RUN_ROUND_TRIP_H
#define NODE_RUN_ROUND_TRIP_H

#include <stdbool.h>
#include <stdint.h>

enum {
	ROUND_TRIP_SAMPLES = 3,
	ROUND_TRIP_EVERY_US = 30 * 1000 * 1000,
	/* Until there is an estimate, and while samples contradict it. */
	ROUND_TRIP_SOON_US = 1000 * 1000,
};

struct round_trip_probe {
	uint64_t digest; /* of the connection's definition; the caller's */
	uint32_t samples_us[ROUND_TRIP_SAMPLES]; /* newest first; 0: none */
	unsigned n_failed;                       /* in a row */
	unsigned n_doublings; /* of ROUND_TRIP_EVERY_US, for the next wait */
	int64_t due_us;
};

/* A node without a zone measures less often while its estimate holds, because
 * each measurement is a login that the server may log and audit. */
void round_trip_note(struct round_trip_probe *r, int64_t sample_us,
		     bool has_zone, int64_t now_us);
/* Retries back off, and are rare after ERR_PERMISSION, because rejected logins
 * can lock the account. The estimate stays: a failure says nothing of distance.
 */
void round_trip_note_failure(struct round_trip_probe *r, int code,
			     int64_t now_us);
/* 0 until there are ROUND_TRIP_SAMPLES samples. */
uint32_t round_trip_estimate_us(const struct round_trip_probe *r);

#endif
