/* Reads a large transaction (context/large.h) one piece at a time, and excludes
 * the rows that have become dead letters in earlier passes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/check.h"
#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "proto/definition.pb-c.h"

enum {
	PROGRESS_REPORT_US = 1000 * 1000,
	EXCLUSIONS_MAX = LIMIT_LETTERS * LIMIT_LETTERS_RESERVE_FACTOR,
};

/* Empties the group, but remembers its unfinished source transactions. */
static void next_piece(struct target_group *g)
{
	const connection_set open = g->open, silent = g->silent;
	const uint64_t heard_index = g->heard_index, last = g->last;

	group_begin(g, g->at);
	g->last = last;
	g->open = open;
	g->silent = silent;
	g->heard_index = heard_index;
}

void piece_begin_scan(struct apply *a)
{
	a->large.is_on = true;
	next_piece(&a->group);
}

void piece_end_scan(struct apply *a, uint64_t end)
{
	CHECK(a->large.is_on && end > a->upto);
	deletes_rewind(a);
	large_start(a, end);
}

/* -- rows that are left out ------------------------------------------------ */
static struct exclusions *exclusions_of(struct apply *a)
{
	struct exclusions *l = &a->gather->exclusions;

	if (l->serial != a->large.serial) {
		l->serial = a->large.serial;
		l->n = 0;
		l->is_sorted = true;
	}
	return l;
}

static int by_place(const void *a, const void *b)
{
	const struct exclusion *x = a, *y = b;

	if (x->index != y->index)
		return x->index < y->index ? -1 : 1;
	return x->nth < y->nth ? -1 : x->nth > y->nth;
}

static bool is_excluded(struct exclusions *l, const struct exclusion *row)
{
	if (l->n == 0)
		return false;
	if (!l->is_sorted)
		qsort(l->list, l->n, sizeof *l->list, by_place);
	l->is_sorted = true;
	return bsearch(row, l->list, l->n, sizeof *row, by_place);
}

static bool add_exclusion(struct exclusions *l, const struct exclusion *row)
{
	if (l->n == EXCLUSIONS_MAX)
		return false;
	l->list = mem_room(l->list, l->n, &l->cap, sizeof *l->list);
	if (l->n && by_place(&l->list[l->n - 1], row) > 0)
		l->is_sorted = false;
	l->list[l->n++] = *row;
	return true;
}

/* A piece holds whole entries, so a row has the same place in every pass. */
static struct exclusion place_in_piece(const struct target_group *g, size_t row,
				       const struct exclusion *before)
{
	const struct apply_row *r = &g->rows[row];
	uint64_t index = r->ordinal == SWEPT_ORDINAL ? 0 : r->index;
	bool is_next = row > 0 && before->index == index;

	return (struct exclusion){index, is_next ? before->nth + 1 : 0};
}

static void exclude_dead_letters(struct apply *a)
{
	struct target_group *g = &a->group;
	struct exclusion at = {0};

	for (size_t i = 0; i < g->n; i++) {
		at = place_in_piece(g, i, &at);
		if (g->rows[i].kind)
			g->is_excluded[i] = is_excluded(exclusions_of(a), &at);
	}
}

/* Records the dead letters of this piece. Rows that the ledger has sent have no
 * stable place, because replays are expanded, and are looked up again
 * instead. */
static int record_exclusions(struct apply *a, struct err *e)
{
	struct target_group *g = &a->group;
	struct exclusions *l = exclusions_of(a);
	struct exclusion at = {0};
	size_t n = l->n;

	for (size_t i = 0; i < g->n; i++) {
		at = place_in_piece(g, i, &at);
		if (!g->is_excluded[i] || !g->rows[i].kind ||
		    (n && bsearch(&at, l->list, n, sizeof at, by_place)))
			continue;
		if (!add_exclusion(l, &at))
			return err_set(
				e, ERR_LIMIT,
				"more than %d rows of one transaction were rejected, including rows of table %.60s; "
				"fix the cause (see the target's error log and the quality rules), "
				"and the transaction is retried",
				EXCLUSIONS_MAX, g->rows[i].table->side->table);
	}
	return 0;
}

/* -- pieces ---------------------------------------------------------------- */
int piece_read(struct apply *a, struct err *e)
{
	struct target_group *g = &a->group;
	struct task_entry entry;
	uint64_t upto;
	/* The target ends a transaction that is idle for 10 s. Where few rows
	 * of a long stretch of the log are ours, a short piece keeps it open.
	 */
	enum { PIECE_US = 2000000 };

	if (deletes_add_leading(a, e))
		return e->code;
	const int64_t end_us = apply_now(a) + PIECE_US;
	while (g->at < a->large.end && !group_is_full(g) &&
	       apply_now(a) < end_us && !deletes_have_leading(a)) {
		int rc = holding_next_entry(a, g->at, &entry, &upto, e);

		if (rc == 0 && upto > g->at && upto < a->large.end) {
			g->at = upto;
			continue;
		}
		if (rc == 0 || (rc > 0 && entry.index > a->large.end))
			return err_set(
				e, ERR_CORRUPT,
				"log entry %llu is no longer available" ADVICE_BUG,
				(unsigned long long)a->large.end);
		if (rc < 0 || (rc = gather_add_entry(a, &entry, e)) < 0)
			return rc;
	}
	if (g->at >= a->large.end && !deletes_have_leading(a) &&
	    deletes_add_trailing(a, e))
		return e->code;
	g->n_complete = g->n;
	/* A sweep without new entries leaves the checkpoint where it is. Entry
	 * `upto` may have no rows, and a checkpoint at such an entry is
	 * evidence of a rollback (docs/internals/design/rollback.md). */
	g->complete_index = a->large.end > a->upto ? a->large.end : a->applied;
	exclude_dead_letters(a);
	return 1;
}

bool piece_has_next(const struct apply *a)
{
	return a->large.end &&
	       (a->group.at < a->large.end || deletes_have_trailing(a));
}

/* Shows in status that the transaction is advancing. */
static void report_progress(struct apply *a)
{
	struct large *l = &a->large;
	int64_t now_us = apply_now(a);
	char text[128];

	if (now_us - l->reported_us < PROGRESS_REPORT_US)
		return;
	l->reported_us = now_us;
	snprintf(text, sizeof text, "writing a %s: %llu rows so far",
		 a->gather->net.phase == NET_OFF ? "large transaction"
						 : "net batch",
		 (unsigned long long)l->n_rows);
	task_report(a->ports, NULL, text);
}

int piece_written(struct apply *a, size_t n, struct err *e)
{
	struct target_group *g = &a->group;
	struct large *l = &a->large;
	/* A net batch never starts again as a large transaction. */
	int rc = a->gather->net.phase == NET_OFF ? record_exclusions(a, e) : 0;

	if (rc)
		return rc;
	l->has_begun = !deletes_are_separate(a);
	if (!l->has_begun) {
		a->applied = g->complete_index;
		deletes_committed(a);
	}
	l->n_rows += n;
	l->n_replayed += g->n_replayed;
	l->n_bytes += g->arena.used_bytes;
	if (g->stamp_us > l->stamp_us)
		l->stamp_us = g->stamp_us;
	if (g->at > l->looked)
		l->looked = g->at;
	report_progress(a);
	next_piece(g);
	return 0;
}

int piece_restart(struct apply *a, struct err *e)
{
	struct large *l = &a->large;
	int rc = record_exclusions(a, e);

	if (rc)
		return rc;
	stall_note_restart(&a->stall);
	l->is_rolled_back = false;
	l->n_rows = l->n_replayed = l->n_bytes = 0;
	dlq_clear(a);
	deletes_rewind(a);
	group_begin(&a->group, a->upto);
	return 0;
}
