/* Circuit: spares an API that does not answer, and those who wait for it.
 *
 *   closed --CIRCUIT_FAILURES in a row--> open --its time is over--> probing
 *   probing --a failure--> open, twice as long      any --an answer--> closed
 *
 * Zeros are a closed one. Pure; its owner locks it. */
#ifndef CONNECTORS_HTTP_CIRCUIT_H
#define CONNECTORS_HTTP_CIRCUIT_H

#include <stdbool.h>
#include <stdint.h>

enum {
	/* More than are under way at once; and where a tenth of the answers is
	 * lost, so many in a row are once in a million. */
	CIRCUIT_FAILURES = 6,
	CIRCUIT_FIRST_US = 500 * 1000,
	CIRCUIT_LONGEST_US = 15 * 1000 * 1000,
};

enum circuit_news { CIRCUIT_NOTHING, CIRCUIT_ANSWER, CIRCUIT_FAILURE };

struct circuit {
	bool is_open, is_probing;
	uint32_t n_failures;
	int64_t pause_us, probe_us; /* how long it is open, and until when */
};

/* 0: a request may begin. */
int64_t circuit_wait_us(const struct circuit *c, int64_t now_us);
/* Behind a wait of 0. True: that request is the probe. */
bool circuit_begin(struct circuit *c);
void circuit_end(struct circuit *c, bool is_probe, enum circuit_news news,
		 int64_t now_us);

#endif
