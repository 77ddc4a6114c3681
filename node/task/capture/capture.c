#include "node/task/capture/capture.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/advice.h"
#include "base/backoff.h"
#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "node/task/uncast.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* -- what reconciliation needs of the capture ------------------------------ */
static bool are_batches_accepted(void *capture, uint64_t ticket)
{
	struct window *w = &((struct capture *)capture)->window;

	return w->n == 0 || window_at(w, 0)->ticket > ticket;
}

static void report_reconciliation(void *capture, const struct err *e,
				  const char *hint)
{
	capture_report(capture, e, hint);
}

static struct reconcile_context *new_reconciliation(struct capture *c)
{
	const struct reconcile_host host = {
		.state = &c->state,
		.tables = &c->tables,
		.polled = &c->position,
		.proposed = &c->proposed,
		.writer = &c->writer,
		.last_ticket = &c->last_ticket,
		.ctx = c,
		.is_accepted = are_batches_accepted,
		.reposition = capture_batch_reposition,
		.report = report_reconciliation,
		.pace = capture_flow_pace,
	};

	return reconcile_new(c->spec, c->ports, &host);
}

/* -- its life -------------------------------------------------------------- */
struct capture *capture_new(const struct task_spec *spec,
			    const struct task_ports *ports)
{
	struct capture *c = mem_zero(1, sizeof *c);

	CHECK(task_kind(spec->id) == TASK_CAPTURE);
	c->spec = spec;
	c->ports = ports;
	CHECK(pthread_mutex_init(&c->lock, NULL) == 0);
	task_retry_init(&c->retry, spec->seed);
	task_retry_expect_failover(&c->retry, spec);
	change_writer_init(&c->writer);
	c->writer.apart_min = task_apart_min(spec);
	c->batch_bytes = LIMIT_BATCH_BYTES;
	c->reconcile = new_reconciliation(c);
	return c;
}

/* No other thread sees the handle any more when it is closed. */
static void close_handle(struct capture *c)
{
	struct capture_handle *h = c->handle;

	reconcile_detach(c->reconcile);
	capture_sift_end(c);
	pthread_mutex_lock(&c->lock);
	c->handle = NULL;
	pthread_mutex_unlock(&c->lock);
	if (h)
		c->spec->connector->capture.close(h);
	capture_status_end(c);
	translate_capture_free(c->translate);
	c->translate = NULL;
	convert_free(c->convert);
	c->convert = NULL;
	c->n_spans = 0;
}

void capture_free(struct capture *c)
{
	if (!c)
		return;
	close_handle(c);
	reconcile_free(c->reconcile);
	blob_unref(c->unsent);
	cargo_list_free(&c->cargo);
	window_free(&c->window);
	capture_flow_free(&c->flow);
	task_tables_free(&c->tables);
	value_buf_free(&c->proposed);
	value_buf_free(&c->position);
	value_buf_free(&c->ledger);
	value_buf_free(&c->ddl);
	for (size_t i = 0; i < CAPTURE_SPANS; i++)
		value_buf_free(&c->spans[i].to);
	change_writer_free(&c->writer);
	free(c->pauses);
	free(c->losses.list);
	free(c->connector_status.loaded);
	capture_altered_end(c);
	pthread_mutex_destroy(&c->lock);
	free(c);
}

void capture_wake(struct capture *c)
{
	pthread_mutex_lock(&c->lock);
	if (c->handle)
		c->spec->connector->capture.interrupt(c->handle);
	pthread_mutex_unlock(&c->lock);
}

void capture_note_command(struct capture *c, uint64_t index)
{
	reconcile_note_command(c->reconcile, index);
}

enum task_state capture_state(const struct capture *c)
{
	return c->state;
}

void capture_figures_of(const struct capture *c, struct capture_figures *out)
{
	*out = (struct capture_figures){0};
	if (c->handle)
		c->spec->connector->capture.figures(c->handle, out);
	reconcile_figures(c->reconcile, out);
	out->is_clock_off = c->is_clock_off;
}

/* -- what goes wrong ------------------------------------------------------- */
static int64_t wait_left_us(const struct capture *c, int64_t due_us)
{
	int64_t left = due_us - capture_now(c);

	return left > 0 ? left : 0;
}

/* Close, and come back when it is due. */
static int64_t fail_and_retry(struct capture *c, const struct err *e,
			      const char *hint)
{
	close_handle(c);
	c->state = task_retry_failed(&c->retry, e->code, capture_now(c));
	task_count(c->ports, TASK_COUNT_RETRY, 1);
	c->ports->report(c->ports->ctx, c->state, e,
			 hint ? hint : task_hint(e));
	return c->state == TASK_ENDED
		       ? (int64_t)TASK_IDLE_MS * 1000
		       : wait_left_us(c, c->retry.circuit.due_us);
}

/* The ledger's position is given up. Where the source cannot heal its tables
 * are paused first: a person says which go on. */
static int64_t fail_gap(struct capture *c, const struct err *e)
{
	char hint[TASK_TEXT_MAX];
	bool can_resync = reconcile_can_resync(c->reconcile);

	reconcile_note_gap(c->reconcile, e);
	if (!can_resync)
		capture_pause_all(c, e);
	c->is_gap = true;
	c->n_gap_tables = c->tables.n;
	int64_t wait_us = fail_and_retry(
		c, e,
		can_resync
			? "synodctl gap list  # no action is needed; capture "
			  "resumes at the current position, and its tables are "
			  "resynchronized with the other sides automatically"
			: capture_pause_hint(c, hint, sizeof hint));
	capture_pause_step(c);
	/* None of it needs a person: go on with it. */
	c->retry.circuit.due_us = 0;
	return wait_us < CAPTURE_POLL_MS * 1000 ? wait_us
						: CAPTURE_POLL_MS * 1000;
}

static int64_t handle_error(struct capture *c, const struct err *e)
{
	/* Told to stop blocking: whoever told it decides what comes now. */
	if (e->code == ERR_CLOSED)
		return 0;
	if (e->code == ERR_SCHEMA && capture_halt_begin(c, e))
		return 0;
	if (task_is_of_table(e->code) && capture_pause_named(c, e)) {
		close_handle(c);
		c->state = TASK_STARTING;
		return 0;
	}
	if (e->code == ERR_GAP && c->proposed.len)
		return fail_gap(c, e);
	return fail_and_retry(c, e, NULL);
}

/* -- fates ----------------------------------------------------------------- */
void capture_fate(struct capture *c, const struct task_fate *fate)
{
	if (window_fate(&c->window, fate))
		capture_full_note(c, fate->code);
}

static void count_taken(struct capture *c, const struct flight *f)
{
	int64_t wall_us = c->ports->wall_us(c->ports->ctx);
	struct task_count count = {
		.kind = TASK_COUNT_CAPTURED,
		.n = f->n_changes,
		.bytes = f->bytes,
		.stamp_us = f->stamp_us,
		.took_us = capture_now(c) - f->from_us,
		.index = f->index,
	};

	if (f->stamp_us && wall_us > f->stamp_us)
		count.lag_us = wall_us - f->stamp_us;
	if (f->n_changes)
		c->ports->count(c->ports->ctx, &count);
	capture_stall_taken(c);
	capture_flow_accepted(c, f);
	window_note_trip(&c->window, count.took_us);
}

static uint64_t read_ledger(struct capture *c)
{
	c->ledger.len = 0;
	return c->ports->position(c->ports->ctx, c->spec->id, &c->ledger);
}

static bool is_flight_decided(const struct flight *f, uint64_t decided)
{
	return f->is_known && f->code == 0 && f->index <= decided;
}

/* The first n batches were taken. A kind with connector state hears of each one
 * and of its entry, which the fate tells: that may be a moment behind the
 * ledger. */
static int confirm_each(struct capture *c, size_t n, struct err *e)
{
	struct window *w = &c->window;
	int rc = 0;

	for (; rc == 0 && n > 0; n--) {
		const struct flight *f = window_at(w, 0);

		if (!f->is_known || f->code)
			break;
		count_taken(c, f);
		c->n_torn = 0;
		c->connector_status.confirmed_index = f->index;
		if (c->handle && f->to.len)
			rc = c->spec->connector->capture.confirm(
				c->handle, value_buf_view(&f->to), e);
		window_pop(w, 1);
	}
	return rc;
}

static void note_accepted(void *is_accepted, const Synod__Command__Batch *b)
{
	*(bool *)is_accepted = true;
}

/* A position does not say which rows were looked up. A late batch from before a
 * restart can reach the same one with other rows, and ours is then refused. */
static size_t count_accepted(struct capture *c, uint64_t decided)
{
	const struct task_ports *p = c->ports;
	const size_t n = window_taken(&c->window, value_buf_view(&c->ledger));

	for (size_t i = 0; p->batch && i < n; i++) {
		const struct flight *f = window_at(&c->window, i);
		bool is_accepted = !f->has_lookups;

		if (!is_accepted && is_flight_decided(f, decided))
			(void)p->batch(p->ctx, f->index, note_accepted,
				       &is_accepted);
		if (!is_accepted)
			return i;
	}
	return n;
}

/* What the ledger has taken is confirmed; a batch that it has decided about and
 * not taken tears the chain, and so does one that did not get into the log. */
static int settle_window(struct capture *c, struct err *e)
{
	struct window *w = &c->window;
	int rc;

	window_expire(w, capture_now(c));
	c->is_torn |= window_is_torn(w);
	if (w->n == 0 ||
	    !is_flight_decided(window_at(w, 0), capture_decided(c)))
		return 0;
	const uint64_t published = capture_decided(c), read = read_ledger(c);
	const uint64_t decided = read < published ? read : published;
	size_t n = count_accepted(c, decided);
	if (n)
		capture_refused_end(c);
	if (capture_uses_adapter(c)) {
		rc = confirm_each(c, n, e);
		if (rc)
			return rc;
	} else if (n) {
		for (size_t i = 0; i < n; i++) {
			count_taken(c, window_at(w, i));
			capture_spans_taken(c, window_at(w, i));
		}
		c->n_torn = 0;
		window_pop(w, n);
		rc = c->handle && c->ledger.len
			     ? c->spec->connector->capture.confirm(
				       c->handle, value_buf_view(&c->ledger), e)
			     : 0;
		if (rc)
			return rc;
	}
	if (w->n && is_flight_decided(window_at(w, 0), decided)) {
		c->refused.n_rejected += !c->is_torn;
		c->is_torn = true;
	}
	return 0;
}

/* -- starting -------------------------------------------------------------- */
/* Is what the ledger says beyond all that we ever proposed, and our own
 * assignment? Then c->ledger is where to begin. */
static bool is_ledger_ready(struct capture *c)
{
	window_expire(&c->window, capture_now(c));
	capture_batch_drop_unsent(c);
	if (!window_is_known(&c->window))
		return false;
	uint64_t last = window_last_index(&c->window);
	uint64_t decided = read_ledger(c);
	if (decided < last || decided < c->spec->epoch)
		return false;
	capture_flow_restart(c);
	window_clear(&c->window);
	/* A gap belongs to the position at which it was found, which may name
	 * its tables. If the ledger's has one too, the source reports it. */
	if (c->is_gap && reconcile_can_resync(c->reconcile) &&
	    bytes_compare(value_buf_view(&c->proposed),
			  value_buf_view(&c->ledger)) != 0)
		c->is_gap = false;
	value_buf_set(&c->proposed, value_buf_view(&c->ledger));
	return true;
}

static int open_handle(struct capture *c, struct err *e)
{
	struct capture_handle *h = NULL;
	struct capture_setup setup;

	task_tables_read(&c->tables, c->spec, c->ports);
	setup = (struct capture_setup){
		.target = c->spec->target,
		.tables = c->tables.list,
		.n_tables = c->tables.n,
		.paused = c->tables.paused,
		.paused_names = c->tables.paused_names,
		.definition = catalog_definition(c->spec->catalog),
		.n_paused = c->tables.n_paused,
		.task_id = c->spec->id,
		.epoch = c->spec->epoch,
		.level = c->spec->level,
		.callbacks = capture_callbacks(c),
	};
	if (c->tables.n == 0 && c->proposed.len == 0 &&
	    !capture_uses_adapter(c))
		return err_set(e, ERR_INVALID,
			       "there is no table to capture: all tables are "
			       "paused; resume one with synodctl sync resume");
	CHECK(!c->convert);
	c->translate = translate_capture_new(c->spec->connector, &setup);
	int rc = convert_new(c->spec, c->tables.list, c->tables.n, &c->convert,
			     e);
	if (rc == 0)
		rc = c->spec->connector->capture.open(&setup, &h, e);
	if (rc) {
		translate_capture_free(c->translate);
		c->translate = NULL;
		convert_free(c->convert);
		c->convert = NULL;
		return rc;
	}
	pthread_mutex_lock(&c->lock);
	c->handle = h;
	pthread_mutex_unlock(&c->lock);
	reconcile_attach(c->reconcile, h, c->translate);
	return 0;
}

/* The chain of the gap is cut: from where the ledger stands to where the tables
 * heal, or to nowhere. Then the pauses come first: whoever begins from nowhere
 * loads what is not paused. */
static int64_t leave_gap(struct capture *c)
{
	struct value_buf nowhere = {0};
	struct err e = {0};

	if (!capture_pause_step(c))
		return CAPTURE_POLL_MS * 1000;
	if (c->proposed.len == 0) {
		c->is_gap = false;
		return 0;
	}
	if (!reconcile_can_resync(c->reconcile)) {
		change_writer_clear(&c->writer);
		capture_batch_reposition(c, &nowhere, &(struct bytes){0});
	} else {
		if (!c->handle && open_handle(c, &e))
			return handle_error(c, &e);
		/* It may have been the gap of a table that has paused since:
		 * the next start finds what is left of it. */
		if (c->tables.n == c->n_gap_tables &&
		    reconcile_leave_gap(c->reconcile, &e))
			return handle_error(c, &e);
	}
	c->is_gap = false;
	return CAPTURE_POLL_MS * 1000;
}

/* Behind a gap within its past, a source must not go on with that: the ledger
 * would take the rest for news. */
static int64_t take_over(struct capture *c, bool wants_past)
{
	struct err e = {0};

	if ((!c->handle && open_handle(c, &e)) ||
	    reconcile_take_over(c->reconcile, wants_past, &e))
		return handle_error(c, &e);
	c->is_gap = false;
	return CAPTURE_POLL_MS * 1000;
}

static int64_t start_source(struct capture *c)
{
	struct err e = {0};
	char hint[TASK_TEXT_MAX];

	if (!is_ledger_ready(c))
		return CAPTURE_POLL_MS * 1000;
	const enum takeover_phase takeover =
		reconcile_takeover_phase(c->reconcile);

	if (takeover == TAKEOVER_UNKNOWN)
		return CAPTURE_POLL_MS * 1000;
	if (takeover != TAKEOVER_DONE &&
	    (takeover != TAKEOVER_REPLAYING || c->is_gap))
		return take_over(c,
				 takeover == TAKEOVER_WITH_PAST && !c->is_gap);
	if (c->is_gap)
		return leave_gap(c);
	if (!c->handle && open_handle(c, &e)) {
		if (e.code == ERR_INVALID && c->tables.n == 0 &&
		    !capture_uses_adapter(c))
			return fail_and_retry(
				c, &e,
				capture_pause_hint(c, hint, sizeof hint));
		return handle_error(c, &e);
	}
	reconcile_stop(c->reconcile);
	capture_altered_end(c);
	c->ddl.len = 0;
	c->n_spans = 0;
	if (c->spec->connector->capture.start(c->handle,
					      value_buf_view(&c->proposed), &e))
		return handle_error(c, &e);
	capture_pause_note_start(c);
	reconcile_start(c->reconcile);
	capture_sift_begin(c);
	c->is_torn = false;
	c->is_full = false;
	c->look_us = capture_now(c) + CAPTURE_LOOK_US;
	/* The batch that ended a gap may have been taken after all, and then no
	 * job is left to withdraw the report. */
	const bool is_gap_over = c->connector_status.own.e.code &&
				 !reconcile_owns_report(c->reconcile);

	if ((c->state != TASK_RUNNING || c->stall.is_load_held ||
	     is_gap_over) &&
	    !c->refused.is_reported)
		capture_report(c, NULL, NULL);
	c->stall.is_load_held = false;
	c->state = TASK_RUNNING;
	capture_check_past_writers(c);
	return 0;
}

/* Once by itself; then slower and slower: somebody else may be at it. */
static int64_t start_again(struct capture *c)
{
	int64_t now_us = capture_now(c);

	if (c->torn_due_us == 0) {
		c->torn_due_us = now_us;
		if (c->n_torn)
			c->torn_due_us += backoff_delay(
				(int64_t)TASK_RETRY_MS_MIN * 1000,
				CAPTURE_RESTART_US_MAX, c->n_torn - 1);
		c->n_torn++;
	}
	if (now_us < c->torn_due_us)
		return wait_left_us(c, c->torn_due_us);
	int64_t wait_us = start_source(c);
	if (!c->is_torn || c->state != TASK_RUNNING)
		c->torn_due_us = 0;
	return wait_us;
}

/* -- running --------------------------------------------------------------- */
static void report_cast_values(struct capture *c)
{
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	char text[TASK_TEXT_MAX];

	change_reader_init(&r, value_buf_view(&c->writer.buf));
	while (change_next_txn(&r, &txn) > 0) {
		if (txn.kind != TXN_LOCAL && txn.kind != TXN_SEGMENT)
			continue;
		while (change_next(&r, &change) > 0) {
			const char *column = uncast_find_captured(
				c->spec, c->ports, &change);

			if (!column)
				continue;
			(void)snprintf(text, sizeof text, UNCAST_NOTICE,
				       column);
			capture_losses_note(c, change.table_id, text);
		}
	}
}

/* Into the form of the log. A table whose expression fails for a row stops
 * there; the others go on from the same place without it. */
static bool convert_polled(struct capture *c)
{
	struct err e = {0};
	uint32_t table_id = 0;
	int rc = convert_changes(c->convert, &c->writer, &table_id, &e);

	/* Before all nodes know how to say it, a row that cannot be told stops
	 * its table likewise. */
	if (rc == 0 && c->writer.refused_table) {
		table_id = c->writer.refused_table;
		rc = err_set(&e, ERR_DATA, "%.*s", (int)c->writer.refused.len,
			     (const char *)c->writer.refused.data);
	}
	if (rc == 0 && c->convert)
		report_cast_values(c);
	if (rc == 0)
		return true;
	const struct connector_table *t =
		task_tables_find(&c->tables, table_id);
	CHECK(t);
	err_wrap(&e, t->side->table);
	e.about.table_id = table_id;
	capture_pause_table(c, t, &e);
	close_handle(c);
	c->state = TASK_STARTING;
	return false;
}

static int64_t poll_source(struct capture *c, int wait_ms)
{
	struct err e = {0};

	if ((c->window.n || c->n_spans) && wait_ms > CAPTURE_POLL_MS)
		wait_ms = CAPTURE_POLL_MS;
	if (c->window.n && capture_uses_adapter(c) &&
	    wait_ms > CAPTURE_ADAPTER_POLL_MS)
		wait_ms = CAPTURE_ADAPTER_POLL_MS;
	if (wait_ms > CAPTURE_RECONCILE_POLL_MS &&
	    (reconcile_is_busy(c->reconcile) || capture_flow_is_waiting(c)))
		wait_ms = CAPTURE_RECONCILE_POLL_MS;
	change_writer_clear(&c->writer);
	c->writer.is_apart_later = c->convert || c->translate;
	c->writer.tells_unread = c->spec->level >= LEVEL_UNREAD;
	c->position.len = 0;
	if (c->spec->connector->capture.poll(c->handle, c->batch_bytes, wait_ms,
					     &c->writer, &c->position, &e))
		return handle_error(c, &e);
	if (c->translate &&
	    translate_polled(c->translate, c->handle, &c->writer,
			     c->convert != NULL, &e))
		return handle_error(c, &e);
	if (capture_keep_survivors(c, &e))
		return fail_and_retry(c, &e, NULL);
	capture_altered_references(c);
	if (c->writer.n_left_out)
		task_count(c->ports, TASK_COUNT_LEFT_OUT, c->writer.n_left_out);
	/* A source that is opened only to find the log full is no success. */
	if (!c->full_since_us)
		task_retry_succeeded(&c->retry);
	bool has_moved = c->position.len &&
			 bytes_compare(value_buf_view(&c->position),
				       value_buf_view(&c->proposed)) != 0;
	/* The ledger could not tell them from those that it has. */
	if ((c->writer.buf.len || c->writer.state_edits.len) && !has_moved) {
		err_set(&e, ERR_SYSTEM,
			"the source returned changes without a new "
			"position" ADVICE_BUG);
		return handle_error(c, &e);
	}
	if (!has_moved && c->window.n == 0)
		capture_stall_idle(c);
	if (has_moved && convert_polled(c)) {
		capture_halt_forget(c);
		reconcile_polled(c->reconcile);
		capture_sift(c);
		capture_batch_propose(c);
	}
	return 0;
}

/* See TASK_LARGE_BYTES. */
static bool wants_to_shrink(const struct capture *c)
{
	return c->large_us && c->window.n == 0 &&
	       capture_now(c) - c->large_us > (int64_t)TASK_LARGE_MS * 1000;
}

/* A table was paused or resumed, or one that had to wait may be loaded now: the
 * source is told. */
static bool wants_reopen(struct capture *c)
{
	if (capture_now(c) < c->look_us)
		return false;
	c->look_us = capture_now(c) + CAPTURE_LOOK_US;
	return task_tables_is_stale(&c->tables, c->spec, c->ports) ||
	       (c->tables.is_load_put_off &&
		task_tables_may_load_more(&c->tables, c->ports));
}

/* A connector with connector state writes within its polls, so those are never
 * delayed. */
static int64_t group_delay_us(struct capture *c)
{
	return capture_uses_adapter(c)
		       ? 0
		       : window_delay_us(&c->window, c->batch_bytes / 2,
					 capture_now(c));
}

static int64_t run_capture(struct capture *c, int wait_ms)
{
	struct err e = {0};

	if (settle_window(c, &e))
		return handle_error(c, &e);
	if (capture_full_is_long(c, &e))
		return fail_and_retry(c, &e, capture_full_hint(c->full_store));
	if (c->is_torn && capture_refused_find(c, &e))
		return fail_and_retry(c, &e, capture_refused_hint);
	if (c->is_torn || !reconcile_is_started(c->reconcile))
		return start_again(c);
	if (wants_to_shrink(c) || wants_reopen(c)) {
		c->large_us = 0;
		close_handle(c);
		c->state = TASK_STARTING;
		return 0;
	}
	if (!capture_batch_send(c))
		return CAPTURE_BUSY_US;
	const int64_t delay_us = group_delay_us(c);

	if (delay_us && delay_us < CAPTURE_POLL_MS * 1000)
		return delay_us;
	if (delay_us || !window_has_room(&c->window) ||
	    !capture_sift_is_ready(c))
		return CAPTURE_POLL_MS * 1000;
	capture_stall_step(c);
	capture_refused_step(c);
	capture_flow_step(c);
	if (reconcile_step(c->reconcile, &e) || capture_spans_step(c, &e))
		return handle_error(c, &e);
	return poll_source(c, wait_ms);
}

static int64_t step_by_state(struct capture *c, int wait_ms)
{
	int64_t wait_us;

	capture_pause_step(c);
	if (c->halt.is_on) {
		if (capture_halt_waits(c))
			return CAPTURE_POLL_MS * 1000;
		close_handle(c);
		c->state = TASK_STARTING;
	}
	switch (c->state) {
	case TASK_STARTING:
		return start_source(c);
	case TASK_RUNNING:
		return run_capture(c, wait_ms);
	case TASK_RETRYING:
	case TASK_BLOCKED:
		if (capture_now(c) < c->retry.circuit.due_us)
			return wait_left_us(c, c->retry.circuit.due_us);
		return capture_full_is_over(c, &wait_us) ? start_source(c)
							 : wait_us;
	default:
		return (int64_t)TASK_IDLE_MS * 1000;
	}
}

int64_t capture_step(struct capture *c, int wait_ms)
{
	capture_stall_begin(c, wait_ms);
	int64_t wait_us = step_by_state(c, wait_ms);

	capture_status_step(c);
	(void)capture_losses_step(c);
	const int64_t look_us = reconcile_schedule(c->reconcile);

	capture_stall_end(c);
	return wait_us < look_us ? wait_us : look_us;
}
