/* Rate: how fast a count grows, over the last few seconds, and when it will be
 * where it shall be. Pure. */
#ifndef NODE_RUN_RATE_H
#define NODE_RUN_RATE_H

#include <stddef.h>
#include <stdint.h>

enum {
	RATE_SAMPLES = 8,
	/* Less than that tells nothing of what is to come. */
	RATE_SPAN_US = 2 * 1000 * 1000
};

struct rate {
	uint64_t of; /* what is counted; another one begins anew */
	struct {
		uint64_t value;
		int64_t us;
	} samples[RATE_SAMPLES];
	size_t n; /* ever taken of it */
};

/* A count that went back begins anew, too. About one a second. */
void rate_take(struct rate *r, uint64_t of, uint64_t value, int64_t now_us);
/* 0 before RATE_SPAN_US have passed. */
double rate_per_second(const struct rate *r);

/* 0: nobody knows: no speed, no estimate, or more done than it says. */
uint64_t rate_left_us(uint64_t n_done, uint64_t n_estimate, double per_second);

#endif
