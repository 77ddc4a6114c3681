#include "node/task/apply/dlq/retry_sample.h"

#include <stdlib.h>
#include <string.h>

enum {
	REST_US_MIN = 1000 * 1000,
	REST_US_MAX = 30 * 1000 * 1000,
	REST_GROWTH = 4, /* each rest is longer by this fraction */
	/* A sample is this fraction of the resting rows, within bounds. */
	SAMPLE_SHARE = 16,
	SAMPLE_ROWS_MIN = 4,
	SAMPLE_ROWS_MAX = 32,
	SAMPLE_PER_SUCCESS = 8,
	/* A row has no waiting dead letter while its replay is in progress. */
	REPLAY_US = 10 * 1000 * 1000,
};

/* The last replay of a row. */
struct retry_attempt {
	uint64_t letter_id, values;
	uint64_t number; /* the order of the attempts */
	uint64_t look;   /* the last one that saw the row */
	int64_t at_us;
	bool is_sample;
	bool is_refused; /* the row has a newer letter with the same values */
};

struct candidate {
	uint64_t cause, number;
	size_t rank; /* among those of its cause */
	size_t at;
};

static struct bytes key_of(const uint64_t *row)
{
	return (struct bytes){(const uint8_t *)row, sizeof *row};
}

static bool get_attempt(const struct retry_sample *b, uint64_t row,
			struct retry_attempt *out)
{
	struct bytes value;

	if (!b->attempts || !map_get(b->attempts, key_of(&row), &value))
		return false;
	memcpy(out, value.data, sizeof *out);
	return true;
}

static void put_attempt(struct retry_sample *b, uint64_t row,
			const struct retry_attempt *a)
{
	if (!b->attempts)
		b->attempts = map_new();
	map_put(b->attempts, key_of(&row),
		(struct bytes){(const uint8_t *)a, sizeof *a});
}

void retry_sample_note(struct retry_sample *b,
		       const struct retry_sample_row *row, int64_t now_us)
{
	struct retry_attempt a = {0};

	get_attempt(b, row->row, &a);
	a.is_sample |= a.is_refused;
	a.is_refused = false;
	if (row->letter_id > a.letter_id)
		a.letter_id = row->letter_id;
	a.values = row->values;
	a.number = ++b->n_attempts;
	a.at_us = now_us;
	put_attempt(b, row->row, &a);
}

void retry_sample_free(struct retry_sample *b)
{
	if (b->attempts)
		map_free(b->attempts);
	*b = (struct retry_sample){0};
}

/* -- what became of the attempts ------------------------------------------- */
/* A row with a visible obstacle, or with new values, starts afresh. */
static void see_row(struct retry_sample *b, const struct retry_sample_row *row)
{
	struct retry_attempt a;

	if (!get_attempt(b, row->row, &a))
		return;
	if (!row->is_ready || row->values != a.values) {
		map_delete(b->attempts, key_of(&row->row));
		return;
	}
	a.look = b->n_looks;
	a.is_refused |= row->letter_id > a.letter_id;
	put_attempt(b, row->row, &a);
}

/*
 * Forgets the rows that no longer wait, and counts those that had backed off.
 */
static size_t forget_written(struct retry_sample *b,
			     const struct retry_sample_scan *look)
{
	struct bytes from = {0}, key, value;
	size_t n_successes = 0;
	uint64_t row = 0;

	while (b->attempts && map_seek(b->attempts, from, true, &key, &value)) {
		struct retry_attempt a;

		memcpy(&row, key.data, sizeof row);
		memcpy(&a, value.data, sizeof a);
		from = key_of(&row);
		if (a.look == b->n_looks ||
		    (!look->is_settled && look->now_us - a.at_us < REPLAY_US))
			continue;
		n_successes += a.is_sample || a.is_refused;
		map_delete(b->attempts, from);
	}
	return n_successes;
}

/* -- the sample ------------------------------------------------------------ */
static int compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int by_cause(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	return x->cause != y->cause ? compare(x->cause, y->cause)
				    : compare(x->number, y->number);
}

static int by_rank(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	return x->rank != y->rank ? compare(x->rank, y->rank)
				  : compare(x->number, y->number);
}

/* The dead letters of one row share a number, and are sampled together. */
static void take_sample(struct candidate *list, size_t n, size_t n_wanted,
			bool *is_wanted)
{
	qsort(list, n, sizeof *list, by_cause);
	for (size_t i = 1; i < n; i++)
		if (list[i].cause == list[i - 1].cause)
			list[i].rank = list[i - 1].rank +
				       (list[i].number != list[i - 1].number);
	qsort(list, n, sizeof *list, by_rank);
	for (size_t i = 0; i < n; i++) {
		const bool is_next_row =
			i == 0 || list[i].number != list[i - 1].number;

		if (is_next_row && n_wanted-- == 0)
			return;
		is_wanted[list[i].at] = true;
	}
}

/* Returns how many resting rows to retry now, and schedules the next sample. */
static size_t plan_sample(struct retry_sample *b, size_t n_resting,
			  size_t n_successes, int64_t now_us)
{
	const bool is_first = b->due_us == 0;
	size_t n = n_resting / SAMPLE_SHARE;

	if (!n_successes && now_us < b->due_us)
		return 0;
	b->rest_us += b->rest_us / REST_GROWTH;
	if (b->rest_us > REST_US_MAX)
		b->rest_us = REST_US_MAX;
	if (n_successes || b->rest_us == 0)
		b->rest_us = REST_US_MIN;
	b->due_us = now_us + b->rest_us;
	if (n_successes)
		return n_successes * SAMPLE_PER_SUCCESS;
	if (is_first)
		return 0;
	return n < SAMPLE_ROWS_MIN   ? SAMPLE_ROWS_MIN
	       : n > SAMPLE_ROWS_MAX ? SAMPLE_ROWS_MAX
				     : n;
}

void retry_sample_choose(struct retry_sample *b,
			 const struct retry_sample_scan *look, bool *is_wanted)
{
	struct candidate *resting = mem_zero(look->n + 1, sizeof *resting);
	size_t n = 0;

	b->n_looks++;
	for (size_t i = 0; i < look->n; i++)
		see_row(b, &look->rows[i]);
	const size_t n_successes = forget_written(b, look);

	for (size_t i = 0; i < look->n; i++) {
		const struct retry_sample_row *row = &look->rows[i];
		struct retry_attempt a;

		is_wanted[i] = row->is_ready;
		if (!get_attempt(b, row->row, &a) || !a.is_refused)
			continue;
		is_wanted[i] = false;
		resting[n++] = (struct candidate){
			.cause = row->cause, .number = a.number, .at = i};
	}
	if (n)
		take_sample(resting, n,
			    plan_sample(b, n, n_successes, look->now_us),
			    is_wanted);
	else
		b->due_us = 0;
	if (b->attempts && map_count(b->attempts) == 0)
		retry_sample_free(b);
	free(resting);
}
