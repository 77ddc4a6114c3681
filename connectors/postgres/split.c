#include "connectors/postgres/split.h"

#include <stdlib.h>

#include "base/check.h"

enum {
	DEFAULT_SESSIONS_MAX = 4,
	PART_ROWS_MIN = SPLIT_ROWS_MIN / 2,
	/* What a row costs until it was measured, and at least. */
	ROW_NS_MIN = 5000,
	/* What another transaction costs besides its round trip. */
	COMMIT_US = 1000,
	/* A split must cut the time to this share. */
	WORTHWHILE_PERCENT = 80,
};

/* -- cuts ------------------------------------------------------------------ */
static int by_index(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* The position of the first of the n sorted ends that is not below index. */
static size_t find_end(const uint64_t *ends, size_t n, uint64_t index)
{
	size_t low = 0, high = n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (ends[middle] < index)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* A part ends where the next possible cut would be farther from an even share
 * of the rows that are left. */
static void choose_cuts(struct split *s, const struct split_row *rows, size_t n,
			size_t parts_max, struct arena *arena)
{
	uint64_t *ends = arena_alloc(arena, n * sizeof *ends);
	size_t n_ends = 0, n_left = n, n_taken = 0;

	for (size_t i = 0; i < n; i++)
		if (rows[i].is_end)
			ends[n_ends++] = rows[i].index;
	qsort(ends, n_ends, sizeof *ends, by_index);
	size_t *sizes = arena_zero(arena, n_ends + 1, sizeof *sizes);

	for (size_t i = 0; i < n; i++)
		sizes[find_end(ends, n_ends, rows[i].index)]++;
	s->n_parts = 1;
	for (size_t i = 0; i < n_ends && s->n_parts < parts_max; i++) {
		const size_t share = n_left / (parts_max - s->n_parts + 1);

		n_taken += sizes[i];
		if (n_taken == 0 || n_taken == n_left ||
		    n_taken + sizes[i + 1] / 2 < share)
			continue;
		s->ends[s->n_parts++ - 1] = ends[i];
		n_left -= n_taken;
		n_taken = 0;
	}
}

/* -- conflicts ------------------------------------------------------------- */
/* The first part in which a conflicting row is late, for the shared and the
 * exclusive claims so far. */
struct holder {
	uint64_t name;
	bool is_used;
	uint8_t shared_from, exclusive_from;
};

struct holders {
	struct holder *slots;
	size_t n; /* a power of two */
};

static struct holders holders_new(const struct split_row *rows, size_t n,
				  struct arena *arena)
{
	struct holders h = {.n = 16};
	size_t n_claims = 0;

	for (size_t i = 0; i < n; i++)
		n_claims += rows[i].n_claims;
	while (h.n < n_claims + n_claims / 2)
		h.n *= 2;
	h.slots = arena_zero(arena, h.n, sizeof *h.slots);
	return h;
}

static struct holder *holder_of(const struct holders *h, uint64_t name)
{
	size_t i = name & (h->n - 1);

	while (h->slots[i].is_used && h->slots[i].name != name)
		i = (i + 1) & (h->n - 1);
	if (!h->slots[i].is_used)
		h->slots[i] = (struct holder){name, true, UINT8_MAX, UINT8_MAX};
	return &h->slots[i];
}

static bool must_be_late(const struct holders *h, const struct split_row *row)
{
	for (size_t i = 0; i < row->n_claims; i++) {
		const struct holder *holder = holder_of(h, row->claims[i].name);

		if (holder->exclusive_from <= row->part ||
		    (row->claims[i].is_exclusive &&
		     holder->shared_from <= row->part))
			return true;
	}
	return row->must_wait;
}

/* An early row holds up later parts only, because the rest of its own part
 * follows it on the same session. */
static void take_claims(const struct holders *h, const struct split_row *row)
{
	const uint8_t from = (uint8_t)(row->part + !row->is_late);

	for (size_t i = 0; i < row->n_claims; i++) {
		struct holder *holder = holder_of(h, row->claims[i].name);
		uint8_t *mode = row->claims[i].is_exclusive
					? &holder->exclusive_from
					: &holder->shared_from;

		if (from < *mode)
			*mode = from;
	}
}

struct split split_plan(struct split_row *rows, size_t n, size_t parts_max,
			struct arena *arena)
{
	CHECK(n > 0);
	CHECK(parts_max >= 1 && parts_max <= SPLIT_PARTS_MAX);
	const struct holders holders = holders_new(rows, n, arena);
	struct split s = {0};

	choose_cuts(&s, rows, n, parts_max, arena);
	for (size_t i = 0; i < n; i++)
		rows[i].part = find_end(s.ends, s.n_parts - 1, rows[i].index);
	for (size_t part = 0; part < s.n_parts; part++) {
		for (struct split_row *row = rows; row < rows + n; row++) {
			if (row->part != part)
				continue;
			row->is_late = part > 0 && must_be_late(&holders, row);
			take_claims(&holders, row);
			(row->is_late ? s.n_late : s.n_early)[part]++;
		}
		if (s.n_critical < s.n_early[part])
			s.n_critical = s.n_early[part];
		s.n_critical += s.n_late[part];
	}
	return s;
}

bool split_pays(const struct split *s, size_t n)
{
	return s->n_critical * 100 <= n * WORTHWHILE_PERCENT;
}

/* -- how many parts -------------------------------------------------------- */
/* One CPU is left for the node itself, in case it shares the machine with the
 * target. Two CPUs still get two sessions: with one, the target falls behind
 * the capture, and then finishes a backlog on a single CPU. */
size_t split_default_sessions(size_t n_cpus)
{
	if (n_cpus <= 2)
		return n_cpus == 2 ? 2 : 1;
	return n_cpus > DEFAULT_SESSIONS_MAX ? DEFAULT_SESSIONS_MAX
					     : n_cpus - 1;
}

void split_pace_note(struct split_pace *p, size_t n, int64_t took_us)
{
	CHECK(n > 0);
	p->row_ns[1] = p->row_ns[0];
	p->row_ns[0] = took_us * 1000 / (int64_t)n;
}

/* The faster of the last two groups counts, so one stall changes nothing. */
static int64_t work_us(const struct split_pace *p, size_t n)
{
	const int64_t row_ns =
		p->row_ns[0] < p->row_ns[1] ? p->row_ns[0] : p->row_ns[1];

	return (row_ns > ROW_NS_MIN ? row_ns : ROW_NS_MIN) * (int64_t)n / 1000;
}

size_t split_pace_parts(const struct split_pace *p, size_t n, size_t parts_max,
			int64_t round_trip_us)
{
	const int64_t all_us = work_us(p, n);
	int64_t best_us = all_us * WORTHWHILE_PERCENT / 100;
	size_t best = 1;

	for (size_t k = 2; k <= parts_max && k * PART_ROWS_MIN <= n; k++) {
		const int64_t us =
			all_us / (int64_t)k +
			(int64_t)(k - 1) * (round_trip_us + COMMIT_US);

		if (us < best_us) {
			best_us = us;
			best = k;
		}
	}
	return best;
}
