#include "node/task/apply/echo.h"

#include "base/log.h"
#include "node/task/apply/inner.h"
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
}

struct bytes echo_mark(struct apply *a)
{
	const struct bytes own = value_buf_view(&a->group.mark);
	struct apply_echo *echo = &a->echo;

	if ((!own.len && !echo->history.len) || !a->ports->seen ||
	    !a->spec->connector->capture.skipped_checkpoints ||
	    a->spec->level < LEVEL_COMPLETE_LOG)
		return own;
	/* This also drops the record of an attempt that was not committed. */
	echo_history_trim(&echo->history, a->ports->seen(a->ports->ctx),
			  a->applied, HISTORY_BYTES);
	if (own.len && own.len <= HISTORY_BYTES)
		echo_history_add(&echo->history, a->applied, own);
	if (!echo->history.len)
		return own;
	if (own.len)
		value_buf_set(&echo->mark, own);
	else
		mark_begin(&echo->mark, a->group.whole_index);
	value_buf_put(&echo->mark, echo->history.data, echo->history.len);
	return value_buf_view(&echo->mark);
}

static bool has_captured_counters(const struct apply *a)
{
	for (size_t i = 0; i < a->tables.n; i++) {
		const struct connector_table *t = &a->tables.list[i];

		if (t->is_two_way && t->side->is_source &&
		    counter_is_in(t->table))
			return true;
	}
	return false;
}

void echo_expect_capture(struct apply *a)
{
	const struct task_ports *p = a->ports;
	struct apply_echo *echo = &a->echo;

	/* In a document store, an empty transaction has no echo. */
	if (!a->spec->connector->capture.leave_gap || apply_has_book(a) ||
	    a->spec->connector->traits.has_documents || !p->batch ||
	    !p->is_captured || !has_captured_counters(a) ||
	    (echo->has_timed_out && !p->is_captured(p->ctx)))
		return;
	echo->opened_wall_us = p->wall_us(p->ctx);
	echo->scanned_index = apply_decided(a);
	echo->deadline_us = apply_now(a) + CAPTURE_WAIT_US;
	echo->next_write_us = 0;
}

/* Opening the target updates the checkpoint, and that echo can precede the
 * announcement. So can the batches that a restarted node is still replaying. */
static void check_batch(void *arg, const Synod__Command__Batch *batch)
{
	struct apply *a = arg;
	struct apply_echo *echo = &a->echo;

	if (batch->task_id != task_capture_id(apply_connection(a)) ||
	    batch->is_behind_gap ||
	    (echo->scanned_index < a->announcement.index &&
	     batch->time_us < echo->opened_wall_us - CLOCK_SKEW_US))
		return;
	echo->deadline_us = 0;
	echo->has_timed_out = false;
}

/* Gives the capture of an idle database something to report. */
static int write_empty_transaction(struct apply *a, struct err *e)
{
	const struct apply_group empty = {.from_index = a->applied,
					  .to_index = a->applied};
	struct apply_rejects rejects = {0};
	const int rc = slices_write(a, &empty, &rejects, e);

	apply_rejects_clear(&rejects);
	a->echo.next_write_us = apply_now(a) + WRITE_INTERVAL_US;
	return rc;
}

int echo_await_capture(struct apply *a, struct err *e)
{
	struct apply_echo *echo = &a->echo;

	/* A checkpoint that has never moved has no echo. */
	if (a->applied == 0)
		echo->deadline_us = 0;
	while (echo->deadline_us && echo->scanned_index < apply_decided(a))
		(void)a->ports->batch(a->ports->ctx, ++echo->scanned_index,
				      check_batch, a);
	if (!echo->deadline_us)
		return 0;
	if (apply_now(a) >= echo->deadline_us) {
		echo->deadline_us = 0;
		echo->has_timed_out = true;
		log_event(LOG_INFO, "capture_not_confirmed", "connection=%s",
			  LOG_Q(catalog_name(a->spec->catalog,
					     apply_connection(a), "")));
		return 0;
	}
	/* The capture reports its own problem. */
	apply_got_on(a);
	if (apply_now(a) >= echo->next_write_us &&
	    write_empty_transaction(a, e))
		return e->code;
	return 1;
}
