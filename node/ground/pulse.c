#include "node/ground/pulse.h"

#include "proto/limits.h"

/* A node that is alone is told to stop its tasks while the others still wait
 * for it, and has some time to do it. */
_Static_assert(LIMIT_LEASE_MS + 500 <= LIMIT_SILENT_MS,
	       "who is cut off stops before its tasks are given away");

static int64_t later(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

int64_t pulse_due_us(const struct pulse *p, int64_t since_us)
{
	const int64_t lost_us = (int64_t)LIMIT_LOST_MS * 1000;
	const int64_t silent_us = (int64_t)LIMIT_SILENT_MS * 1000;

	if (!p->is_connected && p->down_us)
		return later(p->down_us, since_us) + lost_us;
	return later(p->heard_us, since_us) + silent_us;
}

bool pulse_is_lost(const struct pulse *p, int64_t since_us, int64_t now_us)
{
	if (p->lost_us && !p->is_connected && p->heard_us < p->lost_us)
		return true;
	return now_us >= pulse_due_us(p, since_us);
}

void pulse_stall(struct pulse *p, int64_t since_us, int64_t from_us)
{
	if (pulse_is_lost(p, since_us, from_us))
		p->lost_us = from_us;
}

int64_t pulse_detect_us(const struct pulse *p, int64_t now_us)
{
	int64_t from = p->heard_us;

	if (!p->is_connected && p->down_us)
		from = p->down_us;
	return from && now_us > from ? now_us - from : 0;
}

int64_t pulse_quorum_us(const int64_t *heard_us, size_t n_others)
{
	const size_t needed = (n_others + 1) / 2; /* this node is one, too */
	int64_t best = 0;

	/* The latest moment since which so many were heard. */
	for (size_t i = 0; i < n_others; i++) {
		size_t n = 0;
		for (size_t j = 0; j < n_others; j++)
			n += heard_us[j] >= heard_us[i];
		if (n >= needed)
			best = later(best, heard_us[i]);
	}
	return best;
}
