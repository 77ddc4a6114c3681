/* Some targets do not record who wrote a row. A local change that was committed
 * a moment ago is not in the log yet, and would be overwritten. So the task
 * writes the group, which locks its rows, and delays the commit until the log
 * has everything that the target had committed by then.
 *
 *   written ─▶ waiting ─the capture has caught up─▶ commit
 *               │ └─it reports one of the rows─▶ omit that, and write again
 *               └─timeout─▶ commit anyway
 *
 * The rows stay locked for the few milliseconds that capture takes. After one
 * timeout the waits are short, until the capture is on time again. */
#include <stdlib.h>

#include "base/digest.h"
#include "base/log.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/internal.h"

enum {
	BARRIER_US = 100 * 1000,      /* while the capture does not advance */
	BARRIER_US_MAX = 300 * 1000,  /* in total */
	BARRIER_RETRY_US = 20 * 1000, /* after a timeout */
};

/* An index of the group's rows by key. */
struct locked_rows {
	const struct apply *a;
	struct digest_entry *list;
	size_t n;
	bool *is_met;       /* for each of them: it was changed */
	size_t *met, n_met; /* their places in the group */
};

/* Returns true if the capture has not advanced since the last timeout. */
static bool is_capture_stalled(const struct apply *a)
{
	struct value_buf position = {0};

	if (!a->conflict->barrier.is_missed)
		return false;
	task_position(a->ports, apply_connection(a), &position);
	uint64_t digest = digest64(position.data, position.len);
	value_buf_free(&position);
	return digest == a->conflict->barrier.heard;
}

bool commit_barrier_is_stalled(const struct apply *a)
{
	return apply_now(a) - a->conflict->barrier.heard_us >= BARRIER_US &&
	       is_capture_stalled(a);
}

bool commit_barrier_is_needed(const struct apply *a)
{
	const struct target_group *g = &a->group;

	if (!a->spec->connector->apply.local_changes.is_captured ||
	    !a->ports->told || !omit_is_on(a) || is_capture_stalled(a))
		return false;
	for (size_t i = 0; i < g->n_complete; i++)
		if (!g->is_excluded[i] && omit_may(a, &g->rows[i]))
			return true;
	return false;
}

void commit_barrier_begin(struct apply *a, int64_t from_us)
{
	a->conflict->barrier.from_us = from_us;
	a->conflict->barrier.heard = 0;
	a->conflict->barrier.until_us = 0;
}

/* -- which rows ------------------------------------------------------------ */
static void index_locked_rows(struct locked_rows *l, struct apply *a)
{
	struct target_group *g = &a->group;

	*l = (struct locked_rows){.a = a};
	l->list = arena_alloc(&g->arena, g->n_complete * sizeof *l->list);
	l->is_met = arena_zero(&g->arena, g->n_complete, sizeof *l->is_met);
	l->met = arena_alloc(&g->arena, g->n_complete * sizeof *l->met);
	for (size_t i = 0; i < g->n_complete; i++)
		if (!g->is_excluded[i] && omit_may(a, &g->rows[i]))
			l->list[l->n++] = (struct digest_entry){
				apply_row_digest(&g->rows[i]), i};
	digest_entries_sort(l->list, l->n);
}

static void meet(struct locked_rows *l, size_t at)
{
	if (!l->is_met[at])
		l->met[l->n_met++] = l->list[at].row;
	l->is_met[at] = true;
}

/* Equal digests count as equal rows. A collision only delays a row. */
static void meet_row(struct locked_rows *l, uint32_t table_id, struct bytes key)
{
	uint64_t digest = task_row_digest(table_id, key);
	size_t at = digest_entries_find(l->list, l->n, digest);

	/* Omitting one change omits all changes of its row. */
	if (at < l->n && l->list[at].digest == digest)
		meet(l, at);
}

/* A TRUNCATE changes every row of its table. */
static void meet_all(struct locked_rows *l, uint32_t table_id)
{
	const struct target_group *g = &l->a->group;

	for (size_t i = 0; i < l->n; i++)
		if (g->rows[l->list[i].row].change.table_id == table_id)
			meet(l, i);
}

static void meet_batch(void *arg, struct bytes changes)
{
	struct locked_rows *l = arg;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind != TXN_LOCAL && txn.kind != TXN_SEGMENT)
			continue;
		while (change_next(&r, &c) > 0) {
			if (c.op == CHANGE_TRUNCATE) {
				meet_all(l, c.table_id);
				continue;
			}
			meet_row(l, c.table_id, c.key);
			if (c.op == CHANGE_MOVE)
				meet_row(l, c.table_id, c.old_key);
		}
	}
}

size_t commit_barrier_list_changed(struct apply *a, uint64_t after,
				   uint64_t upto, const size_t **rows)
{
	struct locked_rows l;

	if (after < a->group.complete_index)
		after = a->group.complete_index;
	if (after >= upto || !a->ports->told)
		return 0;
	index_locked_rows(&l, a);
	a->ports->told(a->ports->ctx, after, upto, meet_batch, &l);
	*rows = l.met;
	return l.n_met;
}

/* Only the entries that omit_known() did not cover are read. */
static bool has_newer(struct apply *a, uint64_t upto)
{
	const size_t *rows = NULL;
	const size_t n = commit_barrier_list_changed(
		a, a->conflict->barrier.looked, upto, &rows);

	return omit_rows(a, rows, n);
}

/* -- the wait -------------------------------------------------------------- */
/* Returns 0 while the capture is behind. *upto is the entry of its position. */
static int has_capture_caught_up(struct apply *a, uint64_t *upto, struct err *e)
{
	struct commit_barrier *l = &a->conflict->barrier;
	struct value_buf position = {0};

	*upto = task_position(a->ports, apply_connection(a), &position);
	int rc = a->spec->connector->apply.local_changes.is_captured(
		a->handle, value_buf_view(&position), e);
	uint64_t heard = digest64(position.data, position.len);
	value_buf_free(&position);
	if (heard != l->heard) {
		l->heard = heard;
		l->heard_us = apply_now(a);
		l->until_us = l->heard_us +
			      (l->is_missed ? BARRIER_RETRY_US : BARRIER_US);
		if (l->until_us > l->from_us + BARRIER_US_MAX)
			l->until_us = l->from_us + BARRIER_US_MAX;
	}
	return rc;
}

int commit_barrier_step(struct apply *a, int64_t *wait_us, struct err *e)
{
	struct commit_barrier *l = &a->conflict->barrier;
	int64_t now_us = apply_now(a);
	uint64_t upto;

	int rc = has_capture_caught_up(a, &upto, e);
	if (rc < 0)
		return rc;
	if (rc == 0 && now_us < l->until_us) {
		*wait_us = l->until_us - now_us;
		return 0;
	}
	const bool was_blind = l->is_blind;

	if (rc == 0 && !l->is_missed)
		log_event(LOG_INFO, "capture_wait_timeout", "connection=%s",
			  LOG_Q(catalog_name(a->spec->catalog,
					     apply_connection(a), "")));
	l->is_missed = rc == 0;
	l->is_blind = rc != 1;
	*wait_us = 0;
	if (has_newer(a, upto))
		return 0;
	/* The group is written again, with a mark that records a blind write.
	 */
	if (l->is_blind && !was_blind && a->conflict->echo.blind_indexes)
		return 0;
	rc = a->spec->connector->apply.commit(a->handle, e);
	return rc ? rc : 1;
}
