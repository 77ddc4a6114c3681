/* Decides when an open table is swept, and reports that in status.
 *
 * A table that is emptied and reloaded in one transaction is swept at once.
 * Otherwise, if it has local children, it stays open until half of its rows
 * have returned and the inserts pause, or until refill.wait has passed. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/refill/internal.h"
#include "node/task/apply/target/target.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* Counting takes at most this fraction of the task's time. */
enum { COUNT_SHARE = 10 };

int64_t refill_wait_us(const struct apply *a)
{
	const Synod__Definition__Refill *f = apply_sync(a)->refill;

	return (int64_t)(f ? f->wait_ms : LIMIT_REFILL_WAIT_MS) * 1000;
}

int64_t refill_pause_us(const struct apply *a)
{
	const Synod__Definition__Refill *f = apply_sync(a)->refill;

	return (int64_t)(f ? f->pause_ms : LIMIT_REFILL_PAUSE_MS) * 1000;
}

/* A node of an older version could not recover the open tables after a
 * failover. */
bool refill_may_wait(const struct apply *a, size_t place)
{
	const Synod__Definition__Refill *f = apply_sync(a)->refill;

	return a->spec->level >= LEVEL_SITES && refill_wait_us(a) > 0 &&
	       (fk_graph_cached(a)->has_local_children[place] ||
		(f && f->is_for_all));
}

bool refill_is_ruled_out(const struct apply *a, size_t place)
{
	const struct refill_stage *r = a->refill;

	return place < r->n && r->tables[place].successor == place &&
	       fk_graph_is_fresh(a) && !refill_may_wait(a, place);
}

/* -- which are due --------------------------------------------------------- */
static int count_sweep(const struct apply *a, struct refill_table *t,
		       struct err *e)
{
	const int64_t from_us = apply_now(a);

	if (t->is_counted)
		return 0;
	if (sweep_count(t->sweep, &t->counts, e))
		return e->code;
	t->is_counted = true;
	t->counted_us = 0;
	t->count_rest_us = (apply_now(a) - from_us) * COUNT_SHARE;
	return 0;
}

/* Returns true while a resynchronization may report more rows as absent. */
static bool is_compared(const struct apply *a, size_t place)
{
	const struct refill_summary *s = &a->refill->tables[place].summary;
	const uint32_t id = a->tables.list[place].table->id;
	const struct catalog_table *t = catalog_table(a->spec->catalog, id);
	const Synod__Definition__Side *side = catalog_side(t, s->source_id);

	return s->n_absents && side && a->ports->connector &&
	       task_owes(a->spec, a->ports, id, side);
}

static bool joins_txns(const struct apply *a, uint32_t source_id)
{
	const struct connector *c =
		task_connector(a->spec, a->ports, source_id);

	return c && c->traits.joins_txns;
}

/* Time counts only up to when the log was last read to its end, because the
 * reload may be in the backlog. Repeated truncation at most doubles the
 * wait. */
static bool is_wait_over(const struct apply *a, const struct refill_table *t)
{
	return t->opened_us &&
	       (a->caught_up_us - t->opened_us > 2 * refill_wait_us(a) ||
		(!t->summary.is_emptied &&
		 a->caught_up_us - t->emptied_us > refill_wait_us(a)));
}

static bool is_quiet(const struct apply *a, const struct refill_table *t)
{
	return t->opened_us && !t->summary.is_emptied &&
	       !t->summary.is_filled &&
	       a->caught_up_us - t->filled_us >= refill_pause_us(a);
}

/* A source does not say which rows are new. If it keeps updating them, only
 * another count shows that the inserts have ended. */
static bool may_count_again(const struct apply *a, const struct refill_table *t)
{
	const int64_t since_us = a->caught_up_us - t->counted_us;

	return t->counted_us && !t->is_counted && !t->summary.is_emptied &&
	       since_us >= refill_pause_us(a) && since_us >= t->count_rest_us;
}

/* Once half of the rows have returned, the sweep does not wait for a
 * resynchronization, which may itself be waiting for the sweep. */
static bool is_refilled(const struct apply *a, size_t place)
{
	const struct refill_table *t = &a->refill->tables[place];

	return 2 * t->counts.n_written >= t->n_before ||
	       ((t->summary.is_whole || t->counts.n_staying) &&
		!is_compared(a, place));
}

/* The table must just have been opened and counted. */
static bool was_emptied(const struct refill_table *t)
{
	return t->summary.has_truncate || t->summary.n_absents ||
	       (t->counts.n_staying == 0 &&
		t->n_before >= LIMIT_REFILL_ROWS_MIN);
}

/* Returns 1 if the table stays open. Counting takes time in proportion to the
 * table's size, so it is done only when it can change the answer. */
static int awaits_refill(struct apply *a, size_t place, struct err *e)
{
	struct refill_table *t = &a->refill->tables[place];
	const struct refill_summary *s = &t->summary;
	const bool is_new = t->opened_us == 0;
	const bool is_again = may_count_again(a, t);
	const struct sweep_counts was = t->counts;
	bool is_still = is_again && t->counted_us >= t->emptied_us;

	if (!t->is_read || !refill_may_wait(a, place) ||
	    (s->is_whole && !joins_txns(a, s->source_id)))
		return 0;
	if (!is_new && !is_again && !is_quiet(a, t) && !is_wait_over(a, t))
		return 1;
	if (count_sweep(a, t, e))
		return e->code;
	is_still &= was.n_written == t->counts.n_written &&
		    was.n_going == t->counts.n_going;
	if (t->counts.n_going == 0 || (is_new && !was_emptied(t)) ||
	    ((is_still || is_quiet(a, t)) && is_refilled(a, place)))
		return 0;
	t->is_missed = is_wait_over(a, t);
	return !t->is_missed;
}

static bool is_urgent(const struct apply *a, const struct refill_table *t)
{
	return t->remedy.is_forced || t->is_late ||
	       (!a->refill->is_recovering && a->upto < t->remedy.first_upto);
}

/* A table that waits keeps its parents open, and an urgent one is swept with
 * its children. During recovery, only urgent tables are swept. */
int refill_find_due(struct apply *a, struct err *e)
{
	struct refill_stage *r = a->refill;
	bool *waiting = mem_zero(2 * r->n + 1, sizeof *waiting),
	     *urgent = waiting + r->n;
	int rc = 0;

	for (size_t i = 0; i < r->n && rc >= 0; i++) {
		if (!r->tables[i].sweep)
			continue;
		urgent[i] = is_urgent(a, &r->tables[i]);
		rc = r->is_recovering ? 1 : awaits_refill(a, i, e);
		waiting[i] = rc > 0;
	}
	fk_graph_mark_ancestors(fk_graph_cached(a), waiting);
	fk_graph_mark_descendants(fk_graph_cached(a), urgent);
	for (size_t i = 0; i < r->n && rc >= 0; i++) {
		struct refill_table *t = &r->tables[i];

		t->is_due = t->sweep && (urgent[i] || !waiting[i]);
		if (t->is_due || (t->sweep && r->is_recovering))
			rc = count_sweep(a, t, e);
		t->is_due |=
			t->sweep && r->is_recovering && t->counts.n_going == 0;
	}
	free(waiting);
	return rc < 0 ? rc : 0;
}

void refill_wait(struct apply *a, struct refill_table *t)
{
	const int64_t now_us = apply_now(a);

	if (t->summary.is_emptied || !t->opened_us)
		t->emptied_us = t->filled_us = now_us;
	if (t->summary.is_filled)
		t->filled_us = now_us;
	if (!t->opened_us)
		t->opened_us = now_us;
	if (!t->counted_us)
		t->counted_us = now_us;
	t->summary.is_emptied = t->summary.is_filled = false;
	sweep_watermark(t->sweep);
}

/* -- what status says ------------------------------------------------------ */
static const char held_hint[] =
	"no action is needed; "
	"other tables keep replicating, "
	"and rows that are not inserted again are deleted when the reload ends or times out (refill.wait in the sync)";

static bool is_only_compared(const struct refill_table *t)
{
	return t->summary.n_absents && !t->summary.has_truncate;
}

void refill_report(struct apply *a, bool was_status_cleared)
{
	struct refill_stage *r = a->refill;
	char more[48] = "";
	struct err e = {0};
	size_t i = 0;

	if (r->n_open == 0) {
		if (r->reported)
			task_report(a->ports, NULL, NULL);
		r->reported = 0;
		return;
	}
	/* Prefer a table that was emptied to a parent that waits for it. */
	for (size_t j = r->n; j-- > 0;)
		if (r->tables[j].sweep &&
		    (r->tables[j].is_read || !r->tables[i].is_read))
			i = j;
	const char *name = a->tables.list[i].side->table;
	if (r->n_open > 1)
		snprintf(more, sizeof more, " (and %zu more)", r->n_open - 1);
	if (is_only_compared(&r->tables[i]))
		err_set(&e, ERR_BUSY,
			"table %.100s%s is being resynchronized; "
			"rows that the source lacks are kept until that ends, for at most %" PRId64
			" s",
			name, more, refill_wait_us(a) / 1000000);
	else
		err_set(&e, ERR_BUSY,
			"table %.100s%s was truncated at the source; "
			"its old rows are kept until it is reloaded, "
			"for at most %" PRId64 " s",
			name, more, refill_wait_us(a) / 1000000);
	err_about(&e, ERR_BUSY, name, NULL);
	const uint64_t digest = digest64(e.text, strlen(e.text));
	if (was_status_cleared || r->reported != digest)
		task_report(a->ports, &e, held_hint);
	r->reported = digest;
}

void refill_report_timeout(const struct apply *a, size_t place)
{
	const struct refill_table *t = &a->refill->tables[place];
	struct err_subject about = {.n_rows = t->counts.n_going};

	snprintf(about.table, sizeof about.table, "%s",
		 a->tables.list[place].side->table);
	task_event(
		a->ports, "refill_missed", &about,
		"table %.100s %s at the source, and %" PRIu64
		" %s not inserted again within %" PRId64
		" s; deleting %s (raise refill.wait in the sync to allow more time)",
		about.table,
		is_only_compared(t) ? "lacks rows" : "was truncated",
		about.n_rows, about.n_rows == 1 ? "row was" : "rows were",
		refill_wait_us(a) / 1000000, about.n_rows == 1 ? "it" : "them");
}

/* The rest of the refill is not written, so a sweep would delete rows that the
 * source has again, together with the rows that refer to them. */
void refill_abandon(struct apply *a)
{
	for (size_t i = 0; i < a->refill->n; i++) {
		struct err_subject about = {0};

		if (!a->refill->tables[i].sweep)
			continue;
		(void)snprintf(about.table, sizeof about.table, "%s",
			       a->tables.list[i].side->table);
		task_event(
			a->ports, "refill_missed", &about,
			"table %.100s was truncated at the source and not reloaded before the switch to shadow mode; "
			"its old rows were not deleted",
			about.table);
	}
	a->refill->has_floor = false;
}
