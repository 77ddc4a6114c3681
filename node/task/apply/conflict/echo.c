/* Keeps a bidirectional target's rows explicable when its capture loses its
 * position. The ledger finds an uncaptured write by comparing a row with the
 * version that the side should have, so it must learn exactly what this task
 * has written (docs/internals/design/gap.md). For the task's thread. */
#include <stdlib.h>

#include "base/log.h"
#include "connectors/interface/connector.h"
#include "node/task/apply/conflict/internal.h"
#include "node/task/apply/read/read.h"
#include "node/task/apply/target/target.h"
#include "proto/codec.h"
#include "proto/counter.h"
#include "proto/echo_history.h"
#include "proto/level.h"
#include "proto/omitted.h"

enum {
	HISTORY_BYTES = 8 << 10,
	/* A capture that stays down must not stop the other direction. */
	CAPTURE_WAIT_US = 15 * 1000 * 1000,
	WRITE_INTERVAL_US = 200 * 1000,
	CLOCK_SKEW_US = 500 * 1000,
};

void echo_free(struct apply_echo *echo)
{
	value_buf_free(&echo->history);
	value_buf_free(&echo->mark);
	free(echo->blind_indexes);
	echo->blind_indexes = NULL;
}

/* -- blind writes ---------------------------------------------------------- */
static void note_blind_write(struct apply *a, struct blind_write write)
{
	const struct connector_table *t =
		task_tables_find(&a->tables, write.table_id);

	if (!t || !t->is_two_way || !t->side->is_source)
		return;
	a->conflict->echo.blind_indexes[t - a->tables.list] = write.index;
	if (a->conflict->echo.blind_index < write.index)
		a->conflict->echo.blind_index = write.index;
}

/* True if the rows were read first, the target checks who wrote them, or the
 * commit waits for the capture. */
static bool detects_local_changes(const struct apply *a)
{
	return (a->conflict->overwrite.has_read_rows &&
		!guard_has_given_up(a)) ||
	       (a->spec->connector->apply.local_changes.learn &&
		omit_is_on(a)) ||
	       (!a->conflict->barrier.is_blind && commit_barrier_is_needed(a));
}

/* A missing row cannot be locked, so an insert can come between its check and
 * its write. */
static bool is_locked_and_checked(const struct apply_row *row)
{
	return row->expected && row->expected->values;
}

static void note_blind_writes(struct apply *a)
{
	const struct target_group *g = &a->group;
	struct blind_write write = {.index = g->complete_index};

	if (detects_local_changes(a))
		return;
	/* The mark is stored before the later pieces are known. */
	for (size_t i = 0; a->large.is_on && i < a->tables.n; i++) {
		write.table_id = a->tables.list[i].table->id;
		note_blind_write(a, write);
	}
	for (size_t i = 0; i < g->n_complete; i++) {
		const struct change *c = &g->rows[i].change;

		if (g->is_excluded[i] || c->table_id == write.table_id ||
		    c->op == CHANGE_READ || c->op == CHANGE_ABSENT ||
		    is_locked_and_checked(&g->rows[i]))
			continue;
		write.table_id = c->table_id;
		note_blind_write(a, write);
	}
}

static void mark_blind_writes(struct apply *a, uint64_t seen)
{
	struct apply_echo *echo = &a->conflict->echo;
	const size_t len_max = echo->mark.len + HISTORY_BYTES;

	for (size_t i = 0; i < a->tables.n && echo->mark.len < len_max; i++) {
		const struct blind_write write = {a->tables.list[i].table->id,
						  echo->blind_indexes[i]};

		if (write.index > seen)
			blind_write_add(&echo->mark, write);
	}
}

/* -- the history ----------------------------------------------------------- */
int echo_open(struct apply *a, uint64_t applied, struct err *e)
{
	const struct connector_apply *target = &a->spec->connector->apply;
	struct value_buf list = {0};
	struct blind_write write;

	echo_free(&a->conflict->echo);
	a->conflict->echo.blind_index = 0;
	if (a->spec->level < LEVEL_COMPLETE_LOG || !a->ports->seen ||
	    !target->local_changes.list_checkpoints ||
	    !target->local_changes.has_marks(a->handle))
		return 0;
	const int rc =
		target->local_changes.list_checkpoints(a->handle, &list, e);
	struct bytes rows =
		omitted_list_rows(value_buf_view(&list), a->spec->id, applied);

	a->conflict->echo.blind_indexes =
		mem_zero(a->tables.n + 1, sizeof(uint64_t));
	echo_history_load(&a->conflict->echo.history, rows);
	while (blind_write_next(&rows, &write))
		note_blind_write(a, write);
	value_buf_free(&list);
	return rc;
}

/* After a gap, the ledger takes a skipped row that the history lacks for
 * written, and computes the side's increments from the wrong version. Such a
 * row counts as a blind write, so that the ledger raises a notice. */
static void note_lost_counters(struct apply *a, struct bytes lost)
{
	const uint64_t *indexes = a->conflict->echo.blind_indexes;
	struct blind_write write;

	while (blind_write_next(&lost, &write)) {
		const struct connector_table *t =
			task_tables_find(&a->tables, write.table_id);

		if (t && indexes[t - a->tables.list] < write.index &&
		    counter_is_in(t->table))
			note_blind_write(a, write);
	}
}

static void update_history(struct apply *a, struct bytes mark, uint64_t seen)
{
	struct value_buf *history = &a->conflict->echo.history;
	struct value_buf lost = {0};

	/* This also drops the record of an attempt that was not committed. */
	echo_history_trim(history, seen, a->applied, HISTORY_BYTES, &lost);
	if (mark.len > HISTORY_BYTES)
		blind_write_add_skipped(&lost, mark);
	else if (mark.len)
		echo_history_add(history, a->applied, mark);
	note_lost_counters(a, value_buf_view(&lost));
	value_buf_free(&lost);
}

struct bytes echo_mark(struct apply *a)
{
	const struct bytes own = value_buf_view(&a->group.mark);
	struct apply_echo *echo = &a->conflict->echo;

	if (!echo->blind_indexes)
		return own;
	note_blind_writes(a);
	if (!own.len && !echo->history.len && !echo->blind_index)
		return own;
	const uint64_t seen = a->ports->seen(a->ports->ctx);

	if (echo->blind_index <= seen)
		echo->blind_index = 0;
	update_history(a, own, seen);
	if (own.len)
		value_buf_set(&echo->mark, own);
	else
		mark_begin(&echo->mark, a->group.complete_index);
	value_buf_put(&echo->mark, echo->history.data, echo->history.len);
	mark_blind_writes(a, seen);
	return value_buf_view(&echo->mark);
}

/* -- the wait for the capture ---------------------------------------------- */
static bool has_captured_tables(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *t = &a->tables.list[i];

		if (t->is_two_way && t->side->is_source)
			return true;
	}
	return false;
}

/* In a document store, an empty transaction has no echo. */
static bool can_await_capture(const struct apply *a)
{
	const struct task_ports *p = a->ports;

	return a->spec->connector->capture.leave_gap &&
	       !apply_uses_adapter(a) &&
	       !a->spec->connector->traits.has_documents && p->batch &&
	       p->is_captured &&
	       (!a->conflict->echo.has_timed_out || p->is_captured(p->ctx));
}

static void begin_wait(struct apply *a, unsigned n_echoes)
{
	struct apply_echo *echo = &a->conflict->echo;

	echo->opened_wall_us = a->ports->wall_us(a->ports->ctx);
	echo->scanned_index = apply_decided(a);
	echo->begun_us = apply_now(a);
	echo->deadline_us = echo->begun_us + CAPTURE_WAIT_US;
	echo->next_write_us = 0;
	echo->n_awaited = n_echoes;
}

/* Retrying a held table begins another wait. If that were due at the end of
 * this one, the task would write nothing for as long as the capture lags. */
static void end_wait(struct apply *a, bool has_timed_out)
{
	struct apply_echo *echo = &a->conflict->echo;

	echo->deadline_us = 0;
	echo->has_timed_out = has_timed_out;
	holding_delay_retry(a, apply_now(a) - echo->begun_us);
}

void echo_expect_capture(struct apply *a)
{
	/* The first echo may be that of the previous session's last write. */
	if (can_await_capture(a) && has_captured_tables(a))
		begin_wait(a, 2);
}

bool echo_catch_up(struct apply *a)
{
	const struct task_ports *p = a->ports;

	if (!can_await_capture(a) || !p->seen || a->applied == 0)
		return false;
	/* The echo of the last write, if it is outstanding, looks the same. */
	begin_wait(a, p->seen(p->ctx) >= a->applied ? 1 : 2);
	return true;
}

static bool has_latest_echo(const struct apply *a, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind == TXN_ECHO && txn.task_id == a->spec->id &&
		    txn.applied_index >= a->applied)
			return true;
		while (change_next(&r, &c) > 0)
			continue;
	}
	return false;
}

static bool has_backlog(const struct apply *a, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		if ((txn.kind == TXN_LOCAL || txn.kind == TXN_SEGMENT) &&
		    txn.stamp_us < a->conflict->echo.opened_wall_us)
			return true;
	return false;
}

/* Echoes are only counted if the target cannot recognize this session's. */
static bool ends_wait(struct apply *a, const Synod__Command__Batch *batch)
{
	const struct connector_apply *target = &a->spec->connector->apply;

	if (!has_latest_echo(a, codec_bytes(batch->changes)))
		return false;
	if (target->local_changes.has_own_writer &&
	    target->local_changes.has_marks(a->handle))
		return target->local_changes.has_own_writer(
			a->handle, codec_bytes(batch->writers));
	return --a->conflict->echo.n_awaited == 0;
}

/* Opening the target updates the checkpoint, and that echo can precede the
 * announcement. So can the batches that a restarted node is still replaying. */
static void check_batch(void *arg, const Synod__Command__Batch *batch)
{
	struct apply *a = arg;
	struct apply_echo *echo = &a->conflict->echo;

	if (batch->task_id != task_capture_id(apply_connection(a)) ||
	    batch->is_behind_gap ||
	    (echo->scanned_index < a->announcement.index &&
	     batch->time_us < echo->opened_wall_us - CLOCK_SKEW_US))
		return;
	if (ends_wait(a, batch))
		end_wait(a, false);
	else if (has_backlog(a, codec_bytes(batch->changes)))
		echo->deadline_us = apply_now(a) + CAPTURE_WAIT_US;
}

/* Gives the capture of an idle database something to report. */
static int write_empty_transaction(struct apply *a, struct err *e)
{
	const struct apply_group empty = {.from_index = a->applied,
					  .to_index = a->applied};
	struct apply_rejects rejects = {0};
	const int rc = target_write(a, &empty, &rejects, e);

	apply_rejects_clear(&rejects);
	a->conflict->echo.next_write_us = apply_now(a) + WRITE_INTERVAL_US;
	return rc;
}

int echo_await_capture(struct apply *a, struct err *e)
{
	struct apply_echo *echo = &a->conflict->echo;

	/* A checkpoint that has never moved has no echo. */
	if (a->applied == 0)
		echo->deadline_us = 0;
	while (echo->deadline_us && echo->scanned_index < apply_decided(a)) {
		(void)a->ports->batch(a->ports->ctx, ++echo->scanned_index,
				      check_batch, a);
		omit_note_known(a, echo->scanned_index);
	}
	if (!echo->deadline_us)
		return 0;
	if (apply_now(a) >= echo->deadline_us) {
		end_wait(a, true);
		log_event(LOG_INFO, "capture_not_confirmed", "connection=%s",
			  LOG_Q(catalog_name(a->spec->catalog,
					     apply_connection(a), "")));
		return 0;
	}
	/* The capture reports its own problem. */
	stall_excuse(&a->stall);
	if (apply_now(a) >= echo->next_write_us &&
	    write_empty_transaction(a, e))
		return e->code;
	return 1;
}

/* Without a replication position, a local change to a row that this task has
 * written would not be captured, nor would the echo that precedes it. An API
 * needs no wait, because its capture task does the writing. */
bool echo_can_be_captured(struct apply *a)
{
	struct value_buf position = {0};
	const Synod__Definition__Sync *sync = apply_sync(a);
	bool is_source = false;

	if (sync && !sync->is_two_way)
		return true;
	for (size_t i = 0; i < a->tables.n && !is_source; i++)
		is_source = a->tables.list[i].is_two_way &&
			    a->tables.list[i].side->is_source;
	if (!is_source || apply_uses_adapter(a))
		return true;
	task_position(a->ports, apply_connection(a), &position);
	bool is_there = position.len > 0;
	value_buf_free(&position);
	return is_there;
}
