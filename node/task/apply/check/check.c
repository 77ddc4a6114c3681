#include "node/task/apply/check/check.h"

#include <stdlib.h>

#include "base/check.h"
#include "node/task/apply/check/internal.h"

void check_stage_new(struct apply *a)
{
	a->check = mem_zero(1, sizeof *a->check);
}

bool check_stage_open(struct apply *a, uint64_t applied)
{
	/* The monitor comes first, so that a re-created replica is not also
	 * reported as restored. */
	const bool skips = monitor_open(a, applied);

	restored_open(a, applied);
	sequences_reset(a);
	write_count_open(a);
	return skips;
}

void check_stage_free(struct apply *a)
{
	monitor_hand_over(a);
	monitor_free(&a->check->monitor);
	write_count_free(&a->check->write_count);
	free(a->check);
}
