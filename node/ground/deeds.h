/* Deeds: commands whose proposer waits to hear what came of them. He hears it
 * when the command is committed, applied and durable in the state of this node,
 * so that whoever asks next sees what was done. Loop thread. */
#ifndef NODE_GROUND_DEEDS_H
#define NODE_GROUND_DEEDS_H

#include <stdint.h>

#include "base/err.h"
#include "proto/command.pb-c.h"

struct ground;

struct deeds {
	struct pending_deed *pending;
	uint64_t last_serial;
	char refusal[256]; /* within a done */
};

/* Who is told. index: of the entry; code 0: it counts, else why not. */
struct deed {
	void (*done)(void *room, void *ctx, int code, uint64_t index);
	void *room, *ctx;
};

/* 0: done is called exactly once, when the command counts or is refused, by the
 * cluster or by the state; with ERR_UNKNOWN_FATE when the node stops before. */
int deeds_propose(struct ground *ground, const Synod__Command__Command *c,
		  struct deed deed, struct err *e);
/* Within done: why the state refused it; "" when it says nothing. */
const char *deeds_refusal(const struct ground *ground);
void deeds_fate(struct ground *ground, uint64_t tag, int code, uint64_t index);
void deeds_turn(struct ground *ground);
void deeds_close(struct ground *ground);

#endif
