/* Pulse: does the leader think that a node lives? A connection that broke and
 * did not come back within LIMIT_LOST_MS says no at once; so does silence of
 * LIMIT_SILENT_MS on one that is there. Wrong is harmless (epochs), only not
 * for free. Pure. */
#ifndef NODE_GROUND_PULSE_H
#define NODE_GROUND_PULSE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What was seen of a member; monotonic microseconds. */
struct pulse {
	bool is_connected;
	int64_t down_us;  /* when the connection broke; 0: never */
	int64_t heard_us; /* the last frame */
	int64_t lost_us;  /* see pulse_stall; 0: never */
};

/* since_us: when this node began to listen, or woke up again: what it missed
 * before is nobody's silence. A member that was never connected gets
 * LIMIT_SILENT_MS from then. */
bool pulse_is_lost(const struct pulse *p, int64_t since_us, int64_t now_us);
/* This node stood still from then until now. What it missed meanwhile is no
 * silence, but a member that was lost before, and did not come back, stays
 * lost: else it would be given tasks for a moment. */
void pulse_stall(struct pulse *p, int64_t since_us, int64_t from_us);
/* How long it took to say so, from the last sign of life; for a lost one. */
int64_t pulse_detect_us(const struct pulse *p, int64_t now_us);
/* When a node last heard so many others that they are a quorum with it;
 * heard_us: of each of them, in any order, at least one. */
int64_t pulse_quorum_us(const int64_t *heard_us, size_t n_others);
/* When pulse_is_lost may turn true if nothing is heard. */
int64_t pulse_due_us(const struct pulse *p, int64_t since_us);

#endif
