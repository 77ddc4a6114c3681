#include "node/task/capture/lane.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"

enum {
	MARKS_PER_BACKLOG = 128,
	PERIOD_US = 1000 * 1000,
	STANDSTILL_US = 3 * 1000 * 1000,
};

void lane_free(struct lane *l)
{
	free(l->marks);
	*l = (struct lane){0};
}

/* The total before the mark at this place. */
static uint64_t total_before(const struct lane *l, size_t place)
{
	return place ? l->marks[place - 1].total : l->forgotten;
}

void lane_add(struct lane *l, uint64_t ticket, uint64_t bytes, uint64_t grain)
{
	const uint64_t share = (l->total - l->forgotten) / MARKS_PER_BACKLOG;
	const uint64_t last = l->n ? l->total - total_before(l, l->n - 1) : 0;

	if (l->n == 0 || (last >= grain && last >= share)) {
		l->marks = mem_room(l->marks, l->n, &l->cap, sizeof *l->marks);
		l->n++;
	}
	l->total += bytes;
	l->marks[l->n - 1] = (struct lane_mark){
		.ticket = ticket, .total = l->total, .index = UINT64_MAX};
}

void lane_accept(struct lane *l, uint64_t ticket, uint64_t index)
{
	for (size_t i = l->n; i-- > 0 && l->marks[i].index == UINT64_MAX;)
		if (l->marks[i].ticket <= ticket)
			l->marks[i].index = index;
}

void lane_withdraw(struct lane *l)
{
	while (l->n && l->marks[l->n - 1].index == UINT64_MAX)
		l->n--;
	l->total = total_before(l, l->n);
	if (l->taken > l->total)
		l->taken = l->period_taken = l->total;
}

static size_t count_marks_upto(const struct lane *l, uint64_t index)
{
	size_t n = 0;

	while (n < l->n && l->marks[n].index <= index &&
	       l->marks[n].index != UINT64_MAX)
		n++;
	return n;
}

uint64_t lane_bytes_after(const struct lane *l, uint64_t index)
{
	return l->total - total_before(l, count_marks_upto(l, index));
}

void lane_forget(struct lane *l, uint64_t index)
{
	const size_t n = count_marks_upto(l, index);

	if (n == 0)
		return;
	l->forgotten = total_before(l, n);
	l->n -= n;
	memmove(l->marks, l->marks + n, l->n * sizeof *l->marks);
}

void lane_pace(struct lane *l, uint64_t index, struct window_bounds bounds,
	       int64_t now_us)
{
	const uint64_t taken = l->total - lane_bytes_after(l, index);

	if (l->window < bounds.min)
		l->window = bounds.min;
	if (taken > l->taken || taken == l->total || !l->widened_us)
		l->widened_us = now_us;
	if (taken <= l->taken)
		return;
	const uint64_t wanted = bounds.min + 2 * (taken - l->period_taken);
	const uint64_t window = wanted < bounds.max ? wanted : bounds.max;

	l->taken = taken;
	/* Only a whole period shows that the targets have become slower. */
	if (now_us - l->period_us >= PERIOD_US) {
		l->period_us = now_us;
		l->period_taken = taken;
		l->window = window;
	} else if (window > l->window) {
		l->window = window;
	}
}

void lane_widen(struct lane *l, int64_t now_us)
{
	if (now_us - l->widened_us < STANDSTILL_US || l->window > l->total)
		return;
	l->widened_us = now_us;
	l->window *= 2;
}
