/* Every node tells the others what time it has. One whose clock is far from
 * that of most is wrong, not they: sources are judged by the middle one, and an
 * operator is told. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/run/running.h"

/* A delay makes the sender's clock look late. So our reading of a peer is only
 * a lower bound of its offset, and its reading of us gives the upper bound. The
 * estimate starts at zero and moves only when a bound forces it to, which no
 * delay does. Without an upper bound, a peer is never taken to be late. */
void figures_clock_take(struct running *run, struct figures_peer *p)
{
	const Synod__Peer__Figures *said = p->said;
	size_t i = 0;

	p->clock_reading_us =
		said->wall_us - clock_wall_us(&run->ground->clock);
	while (i < said->n_clock_peers &&
	       said->clock_peers[i] != run->ground->config.id)
		i++;
	if (i == said->n_clock_peers || i >= said->n_clock_readings_us)
		p->clock_ahead_us = 0;
	else if (-p->clock_ahead_us < said->clock_readings_us[i])
		p->clock_ahead_us = -said->clock_readings_us[i];
	if (p->clock_ahead_us < p->clock_reading_us)
		p->clock_ahead_us = p->clock_reading_us;
}

static int by_time(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return (x > y) - (x < y);
}

/* The middle one of all clocks, ours (0) included, minus ours. Of an even
 * number the one that is nearer to us. */
static int64_t middle_clock(const struct figures *f, int64_t now_us)
{
	int64_t list[LIMIT_NODES + 1];
	size_t n = 0;

	list[n++] = 0;
	for (size_t i = 0; i < LIMIT_NODES; i++)
		if (f->list[i].peer && f->list[i].said->wall_us &&
		    now_us - f->list[i].heard_us < FIGURES_OLD_US)
			list[n++] = f->list[i].clock_ahead_us;
	qsort(list, n, sizeof list[0], by_time);
	int64_t low = list[(n - 1) / 2], high = list[n / 2];
	return llabs(low) < llabs(high) ? low : high;
}

/* Returns a lower bound of the member's time, or INT64_MIN. It advances with
 * the monotonic clock, so a step of our own wall clock does not affect it. */
static int64_t time_of_peer(const struct figures *f, uint64_t id,
			    int64_t now_us)
{
	for (size_t i = 0; i < LIMIT_NODES; i++) {
		const struct figures_peer *p = &f->list[i];

		if (p->peer == id && p->said->wall_us &&
		    now_us - p->heard_us < FIGURES_OLD_US)
			return p->said->wall_us + (now_us - p->heard_us);
	}
	return INT64_MIN;
}

bool figures_majority_time(struct running *run, int64_t *out)
{
	const struct members *m = &run->ground->members;
	const int64_t now_us = ground_now_us(run->ground);
	const int64_t own_us = clock_wall_us(&run->ground->clock);
	int64_t list[LIMIT_NODES];
	size_t n = 0;

	for (size_t i = 0; i < m->n; i++)
		if (m->list[i].role == MEMBERSHIP_VOTER)
			list[n++] = i == m->self
					    ? own_us
					    : time_of_peer(&run->figures,
							   m->list[i].facts.id,
							   now_us);
	qsort(list, n, sizeof list[0], by_time);
	if (n == 0 || list[(n - 1) / 2] == INT64_MIN)
		return false;
	const int64_t reached_us = list[(n - 1) / 2];

	/* The estimate jitters, so a clock that agrees with it is better. */
	*out = llabs(own_us - reached_us) <= (int64_t)LIMIT_CLOCK_MS * 1000
		       ? own_us
		       : reached_us;
	return true;
}

static void say_clock(struct running *run, int64_t ahead_us)
{
	int64_t ms = llabs(ahead_us) / 1000;
	char text[160];

	if (!run->figures.is_clock_off) {
		runner_say(run, "clock_right",
			   "the clock of this node is correct again");
		return;
	}
	snprintf(text, sizeof text,
		 "the clock of this node is %" PRId64 ".%03" PRId64
		 " s %s the other nodes; check its time synchronization (NTP)",
		 ms / 1000, ms % 1000, ahead_us < 0 ? "behind" : "ahead of");
	runner_say(run, "clock_off", text);
}

void figures_clock_turn(struct running *run, int64_t now_us)
{
	struct figures *f = &run->figures;
	int64_t ahead_us = -middle_clock(f, now_us);
	int64_t limit_us = LIMIT_CLOCK_MS * 1000;

	atomic_store(&f->clock_ahead_us, ahead_us);
	if (f->is_clock_off)
		limit_us /= 2;
	bool is_off = llabs(ahead_us) > limit_us;
	if (is_off == f->is_clock_off)
		return;
	f->is_clock_off = is_off;
	say_clock(run, ahead_us);
}
