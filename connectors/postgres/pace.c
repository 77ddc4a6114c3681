#include "connectors/postgres/pace.h"

#include "base/check.h"

enum {
	DEFAULT_SESSIONS_MAX = 4,
	PART_ROWS_MIN = PACE_ROWS_MIN / 2,
	/* What a row costs until it was measured, and at least. */
	ROW_NS_MIN = 5000,
	/* What another transaction costs besides its round trip. */
	COMMIT_US = 1000,
	/* The task's time for a row before the first part can be sent. Only a
	 * pipelined group overlaps it with the target's work. */
	TASK_ROW_NS = 2500,
	/* Less work cannot make up for a second commit. */
	LARGE_US = 3000,
	/* A split must cut the time to this share. */
	WORTHWHILE_PERCENT = 80,
};

bool pace_is_faster(const struct plan_parts *parts)
{
	return parts->n_critical * 100 <=
	       parts->ends[parts->n - 1] * WORTHWHILE_PERCENT;
}

/* One CPU is left for the node itself, in case it shares the machine with the
 * target. Two CPUs still get two sessions: with one, the target falls behind
 * the capture, and then finishes a backlog on a single CPU. */
size_t pace_default_sessions(size_t n_cpus)
{
	if (n_cpus <= 2)
		return n_cpus == 2 ? 2 : 1;
	return n_cpus > DEFAULT_SESSIONS_MAX ? DEFAULT_SESSIONS_MAX
					     : n_cpus - 1;
}

void pace_note(struct pg_pace *p, size_t n, int64_t took_us)
{
	CHECK(n > 0);
	p->row_ns[1] = p->row_ns[0];
	p->row_ns[0] = took_us * 1000 / (int64_t)n;
}

/* The faster of the last two groups counts, so one stall changes nothing. */
static int64_t work_us(const struct pg_pace *p, size_t n)
{
	const int64_t row_ns =
		p->row_ns[0] < p->row_ns[1] ? p->row_ns[0] : p->row_ns[1];

	return (row_ns > ROW_NS_MIN ? row_ns : ROW_NS_MIN) * (int64_t)n / 1000;
}

bool pace_is_large(const struct pg_pace *p, size_t n)
{
	return work_us(p, n) > LARGE_US;
}

size_t pace_count_parts(const struct pg_pace *p, size_t n, size_t parts_max,
			int64_t round_trip_us)
{
	const int64_t all_us = work_us(p, n);
	const int64_t exposed_us =
		(int64_t)n * TASK_ROW_NS / 1000 + round_trip_us;
	int64_t best_us = all_us * WORTHWHILE_PERCENT / 100;
	size_t best = 1;

	for (size_t k = 2; k <= parts_max && k * PART_ROWS_MIN <= n; k++) {
		const int64_t us =
			exposed_us + all_us / (int64_t)k +
			(int64_t)(k - 1) * (round_trip_us + COMMIT_US);

		if (us < best_us) {
			best_us = us;
			best = k;
		}
	}
	return best;
}
