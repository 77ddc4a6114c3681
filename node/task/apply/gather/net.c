/* Net batches: a stretch of the log is reduced to the last version of each row
 * (net_batch.h) and written as one large transaction (piece.c), by the same
 * calls as any other rows. See docs/internals/design/net-batches.md.
 *
 *   off ─net_begin─▶ reading ─its end, or LIMIT_NET_BYTES─▶ writing ─▶ off
 *
 * What cannot be netted ends the batch before it, and is written in order. So
 * is the whole stretch if the target rejects anything of its net form. Nothing
 * is stored: another owner starts again at the target's checkpoint. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/budget.h"
#include "cluster/core/delivery/write_gate.h"
#include "connectors/interface/features.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/gather/internal.h"
#include "node/task/apply/journal/recorder.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/refill/refill.h"
#include "proto/definition.pb-c.h"

enum {
	/* A target that cannot get through a long transaction may still get
	 * through short ones. */
	FAILURES_MAX = 3,
	/* A step reads about this many bytes of the log. */
	STEP_BYTES = 8 << 20
};

enum net_phase net_current_phase(const struct apply *a)
{
	return a->gather->net.phase;
}

static void clear(struct net *n)
{
	net_batch_free(n->batch);
	free(n->n_deletes);
	*n = (struct net){.constraints = n->constraints,
			  .ordered_upto = n->ordered_upto,
			  .n_failures = n->n_failures};
}

static void start_reading(struct apply *a, uint64_t goal)
{
	struct net *n = &a->gather->net;

	clear(n);
	n->phase = NET_READING;
	n->batch = net_batch_new(n->constraints.tables, a->tables.n);
	n->n_deletes = mem_zero(a->tables.n + 1, sizeof *n->n_deletes);
	n->goal = goal;
	n->at = n->whole = a->upto;
}

static void write_in_order(struct apply *a, uint64_t upto, const char *why)
{
	a->gather->net.ordered_upto = upto;
	a->gather->net.n_failures = 0;
	clear(&a->gather->net);
	task_event(a->ports, "net_batch_abandoned", NULL,
		   "log entries up to %" PRIu64
		   " are written in order instead of as a net batch: %s",
		   upto, why);
}

bool net_begin(struct apply *a, uint64_t first, uint64_t goal)
{
	struct err e = {0};

	if (first <= a->gather->net.ordered_upto ||
	    feature_obstacle(a->spec->connector, FEATURE_NET_BATCHES))
		return false;
	/* The changes that are merged into one must have the same gate. */
	const struct write_gate_period gate =
		write_gate_at(a->spec->catalog, task_sync(a->spec->id), first);

	if (constraints_read(&a->gather->net.constraints, a, &e)) {
		err_wrap(&e, "could not read the target's constraints");
		write_in_order(a, goal, e.text);
		return false;
	}
	start_reading(a, goal < gate.end ? goal : gate.end);
	return true;
}

/* -- reading --------------------------------------------------------------- */
static bool is_parked(const struct apply *a, const struct task_entry *entry,
		      const struct delivery *d, struct bytes key)
{
	const struct ledger_place place = {.connection_id = apply_connection(a),
					   .table_id = d->change.table_id,
					   .key = key,
					   .index = entry->index,
					   .ordinal = d->ordinal};

	return key.len &&
	       a->ports->parking(a->ports->ctx, &place) != PARKING_NONE;
}

static bool is_row_change(const struct task_entry *entry,
			  const struct delivery *d)
{
	const enum change_op op = d->change.op;

	return entry->is_batch && d->table->is_current &&
	       (d->kind == TXN_LOCAL || d->kind == TXN_SEGMENT) &&
	       (op == CHANGE_PUT || op == CHANGE_PATCH || op == CHANGE_DELETE ||
		op == CHANGE_MOVE) &&
	       d->change.n_values <= d->table->table->n_fields;
}

/* Many deletes in a row may empty the table for a refill, in which case the
 * ordered path defers them (refill.h). */
static bool may_be_emptied(struct apply *a, size_t table,
			   const struct change *c)
{
	uint32_t *n = &a->gather->net.n_deletes[table];

	if (c->op == CHANGE_PUT)
		*n = 0;
	return c->op == CHANGE_DELETE && !c->is_key_changed &&
	       ++*n >= LIMIT_REFILL_ROWS_MIN && refill_is_enabled(a) &&
	       refill_may_wait(a, table);
}

/* Adds a change to the batch. Returns 1 if it must be written in order. */
static int take_change(struct apply *a, const struct task_entry *entry,
		       const struct delivery *d)
{
	const struct catalog *catalog = a->spec->catalog;
	const struct change *c = &d->change;
	const struct connector_table *t =
		task_tables_find(&a->tables, c->table_id);

	if (!t)
		return task_tables_behind(&a->tables, c->table_id) != NULL;
	if (apply_keeps_row(t->table, c))
		return clearing_is_kept_row(a, t, c);
	/* After an unlogged cascade, a PUT may bring a deleted row back. */
	const bool tells_cascades =
		catalog_tells_cascades(catalog, entry->source_id);
	const struct net_change in = {
		.change = *c,
		.table = (size_t)(t - a->tables.list),
		.index = entry->index,
		.ordinal = d->ordinal,
		.source_id = entry->source_id,
		.stamp_us = d->stamp_us,
		.is_decided = d->is_decided,
		.is_parked = is_parked(a, entry, d, c->key),
		.is_update =
			c->op == CHANGE_PUT
				? tells_cascades && !d->is_decided &&
					  gather_is_update(a, entry, d)
				: c->op == CHANGE_PATCH &&
					  !apply_row_may_insert(t->table, c),
		.tells_cascades = tells_cascades};

	/*
	 * Moving a key that has dead letters would block the new key in
	 * mid-batch.
	 */
	if (!is_row_change(entry, d) ||
	    !a->gather->net.constraints.tables[in.table].model ||
	    may_be_emptied(a, in.table, c) ||
	    is_parked(a, entry, d, c->old_key))
		return 1;
	a->gather->net.n_changes++;
	return net_batch_add(a->gather->net.batch, &in);
}

/* Adds an entry to the batch. Returns 1 if it must be written in order. */
static int take_entry(struct apply *a, const struct task_entry *entry,
		      struct err *e)
{
	struct net *n = &a->gather->net;
	const uint64_t n_before = n->n_changes;
	struct delivery_reader r;
	struct delivery d;
	int rc = entry->is_own_gap || entry->is_release
			 ? 1
			 : group_deliveries(a, entry, &r);

	recorder_see_entry(a, entry);
	while (rc == 0 && (rc = holding_next_delivery(a, entry, &r, &d)) > 0)
		rc = take_change(a, entry, &d);
	if (rc < 0)
		return group_fail_entry(entry, rc, e);
	if (rc)
		return rc;
	if (entry->is_batch && !r.is_void && r.at.kind != TXN_SEGMENT)
		n->open &= ~catalog_bit(entry->source_id);
	else if (n->n_changes > n_before)
		n->open |= catalog_bit(entry->source_id);
	n->at = entry->index;
	if (n->open)
		return net_batch_bytes(n->batch) >
		       2 * budget_bytes(LIMIT_NET_BYTES);
	n->whole = n->at;
	net_batch_commit(n->batch);
	if (net_batch_bytes(n->batch) > budget_bytes(LIMIT_NET_BYTES))
		n->goal = n->at;
	return 0;
}

/* Merging cannot be undone, so what precedes the obstacle is read again. */
static void stop_before(struct apply *a, uint64_t obstacle)
{
	start_reading(a, a->gather->net.whole);
	a->gather->net.obstacle = obstacle;
}

/* Returns 1 once the whole batch has been read, and 0 before that. */
static int read_entries(struct apply *a, struct err *e)
{
	struct net *n = &a->gather->net;
	struct task_entry entry;
	size_t n_bytes = 0;

	for (size_t i = 0; i < APPLY_LOOK_ENTRIES && n_bytes < STEP_BYTES;
	     i++) {
		uint64_t upto = n->at;
		int rc = n->at < n->goal ? holding_next_entry(a, n->at, &entry,
							      &upto, e)
					 : 0;

		if (rc < 0)
			return rc;
		if (rc > 0 && entry.index <= n->goal) {
			n_bytes += entry.changes.len;
			rc = take_entry(a, &entry, e);
			if (rc < 0)
				return rc;
			if (rc > 0)
				stop_before(a, entry.index);
		} else if (rc == 0 && upto > n->at && upto < n->goal) {
			n->at = upto;
		} else if (n->open) {
			stop_before(a, n->goal);
		} else {
			return 1;
		}
	}
	return 0;
}

/* -- writing --------------------------------------------------------------- */
/* A piece ends between two entries if it can, so that a connector may reorder
 * the rows of one source transaction. The halves of a key change stay together.
 */
static bool ends_piece(const struct target_group *g,
		       const struct net_change *next)
{
	if (g->n == 0 || !group_is_full(g) ||
	    apply_is_first_half(&g->rows[g->n - 1]))
		return false;
	return g->rows[g->n - 1].index != next->index ||
	       g->arena.used_bytes >= 2 * LIMIT_APPLY_GROUP_BYTES;
}

static int next_piece(struct apply *a, struct err *e)
{
	struct net *n = &a->gather->net;
	struct target_group *g = &a->group;
	struct net_change c;

	for (; n->next < n->n_rows; n->next++) {
		net_batch_get(n->batch, n->next, &c);
		if (ends_piece(g, &c))
			break;
		const struct task_entry entry = {.index = c.index,
						 .is_batch = true,
						 .source_id = c.source_id};
		const struct delivery d = {
			.ordinal = c.ordinal,
			.stamp_us = c.stamp_us,
			.kind = TXN_LOCAL,
			.is_decided = c.is_decided,
			.change = c.change,
			.table = catalog_table(a->spec->catalog,
					       c.change.table_id)};
		const int rc = gather_add_delivery(a, &entry, &d, e);

		if (rc)
			return rc;
	}
	g->n_complete = g->n;
	g->complete_index = a->large.end;
	if (n->next == n->n_rows)
		g->at = a->large.end;
	return 1;
}

int net_gather(struct apply *a, bool *has_more, struct err *e)
{
	struct net *n = &a->gather->net;

	*has_more = true;
	if (n->phase == NET_WRITING)
		return next_piece(a, e);
	const int rc = read_entries(a, e);

	if (rc <= 0)
		return rc;
	if (n->n_changes == 0) {
		n->ordered_upto = n->obstacle ? n->obstacle : n->goal;
		clear(n);
		return 0;
	}
	n->n_rows = net_batch_finish(n->batch);
	n->phase = NET_WRITING;
	deletes_rewind(a);
	large_start(a, n->whole);
	return next_piece(a, e);
}

void net_written(struct apply *a)
{
	struct net *n = &a->gather->net;

	if (n->phase != NET_WRITING)
		return;
	task_count(a->ports, TASK_COUNT_NETTED, n->n_changes - n->n_rows);
	if (n->obstacle)
		n->ordered_upto = n->obstacle;
	n->n_failures = 0;
	clear(n);
}

bool net_give_up(struct apply *a, const char *why)
{
	if (a->gather->net.phase != NET_WRITING)
		return false;
	write_in_order(a, a->large.end, why);
	return true;
}

void net_close(struct apply *a)
{
	struct net *n = &a->gather->net;

	if (n->phase == NET_WRITING && ++n->n_failures == FAILURES_MAX)
		write_in_order(a, a->large.end,
			       "errors interrupted it several times");
	clear(n);
	constraints_clear(&n->constraints);
}
