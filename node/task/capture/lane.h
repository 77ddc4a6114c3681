/* A lane counts the bytes that one capture has logged for one sync, and knows
 * how many of them lie after a given entry. It also sizes the window by which
 * bulk work may be ahead of the targets. Pure; owned by the task. */
#ifndef NODE_TASK_CAPTURE_LANE_H
#define NODE_TASK_CAPTURE_LANE_H

#include <stddef.h>
#include <stdint.h>

/* The lane had `total` bytes after the batch with this ticket. */
struct lane_mark {
	uint64_t ticket, total;
	uint64_t index; /* of that batch; UINT64_MAX while it is in flight */
};

struct window_bounds {
	uint64_t min, max;
};

struct lane {
	uint64_t total, forgotten;
	struct lane_mark *marks; /* oldest first */
	size_t n, cap;

	uint64_t window;
	uint64_t taken; /* the total that the targets have reached */
	uint64_t period_taken;
	int64_t period_us; /* when `taken` was period_taken */
	/* When the targets last advanced or were idle, or the window grew. */
	int64_t widened_us;
};

void lane_free(struct lane *l);
/* Counts a batch that was proposed. Batches share a mark until it has `grain`
 * bytes, or a fixed share of the lane's backlog. */
void lane_add(struct lane *l, uint64_t ticket, uint64_t bytes, uint64_t grain);
/* The batches up to this ticket are in the log, by this index. */
void lane_accept(struct lane *l, uint64_t ticket, uint64_t index);
/* Takes back the batches in flight, whose rows will be read again. */
void lane_withdraw(struct lane *l);
/* Rounds up to a whole mark. */
uint64_t lane_bytes_after(const struct lane *l, uint64_t index);
/* Nobody will ask about an earlier index than this. */
void lane_forget(struct lane *l, uint64_t index);

/* Sizes the window, given that the targets are at this index now. It holds
 * about two seconds of their work. */
void lane_pace(struct lane *l, uint64_t index, struct window_bounds bounds,
	       int64_t now_us);
/* Doubles a full window if the targets have stood still for a while. A target
 * may be waiting for more rows before it commits, so no bound applies. */
void lane_widen(struct lane *l, int64_t now_us);

#endif
