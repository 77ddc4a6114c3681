#include <stdlib.h>

#include "base/advice.h"
#include "connectors/common/session/heartbeat.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/primary.h"

enum {
	/* A position without changes is given after so long, if the server has
	 * written anything at all since the last one. */
	CAPTURE_IDLE_MS = 5000,
	/* So soon, where an apply task of ours wrote there within the last
	 * second: it waits for it (my_apply_is_told). */
	CAPTURE_WAITED_MS = 3,
	CAPTURE_WAITER_MS = 1000,
	/* While a chunk waits for the stream: how often we look. */
	CAPTURE_LOAD_LOOK_MS = 5,
	/* What the source keeps for us. */
	CAPTURE_LOOK_MS = 5000,
	/* Longest wait without a look at what is due. */
	CAPTURE_TURN_MS = 100,
	/* Within a transaction: events between two looks at the bell. */
	CAPTURE_BELL_EVENTS = 256,
};

/* -- stream ---------------------------------------------------------------- */
/* 1: there is an event; 0: none now. Within a transaction the rest is sure to
 * come, and is waited for. is_readable: a wait has just said so. */
static int next_event(struct capture_handle *h, bool is_readable,
		      struct bytes *out, struct err *e)
{
	bool must_look =
		!h->txn.is_open || ++h->n_events % CAPTURE_BELL_EVENTS == 0;

	if (must_look && !is_readable && !my_stream_has_more(&h->stream)) {
		int n = my_stream_wait(&h->stream, 0, e);
		if (n < 0 || (n == 0 && !h->txn.is_open))
			return n;
	}
	int error = my_stream_next(&h->stream, out, e);
	if (error)
		return error;
	h->heard_ms = wait_now_ms();
	return 1;
}

/* A table is no longer as it was planned: what is before that is given first,
 * so that whoever goes on behind it needs nothing of before. What of the
 * transaction at hand was not given comes again. */
static int stop_at_schema(struct capture_handle *h, struct change_writer *w,
			  const struct err *e)
{
	if (w->is_open)
		change_abort(w);
	if (w->buf.len == 0 && !h->is_news && !h->tracker.is_moved)
		return ERR_SCHEMA;
	h->stop = e ? *e : (struct err){.code = ERR_SCHEMA};
	return 0;
}

/* The last that the server said, and not long ago, is that it has no more. */
static bool is_at_end(const struct capture_handle *h)
{
	return h->in.event.kind == BINLOG_HEARTBEAT &&
	       wait_now_ms() - h->heard_ms <= STREAM_HEARTBEAT_MS;
}

/* 1: no more for now; 0: there is no room for more. */
static int drain_binlog(struct capture_handle *h, const struct load_room *room,
			bool is_readable, struct err *e)
{
	struct bytes event;
	int n;

	if (h->stop.code)
		return err_copy(e, &h->stop);
	for (;;) {
		if (!h->txn.is_open)
			my_capture_follow_catalog(h);
		/* The ledger has to know that writes were missed before it
		 * hears what came after them, and the definition has to follow
		 * an ALTER. */
		if (!h->txn.is_open &&
		    (h->has_new_miss || h->stop.code || h->ddl.ends_batch ||
		     (room->is_continuation && !h->at.cut_pos) ||
		     change_writer_bytes(room->w) >= room->bytes_max))
			return 0;
		if (my_load_is_due(h))
			return 1;
		if (h->in.is_waiting) {
			n = my_capture_go_on(h, room, e);
		} else if (h->xa.committed) {
			n = my_capture_xa_step(h, room, e);
		} else {
			n = next_event(h, is_readable, &event, e);
			is_readable = false;
			if (n == 0 && is_at_end(h))
				h->live_us = connector_wall_us();
			if (n <= 0)
				return n < 0 ? n : 1;
			n = my_capture_take(h, event, room, e);
		}
		if (n == ERR_SCHEMA)
			return stop_at_schema(h, room->w, e);
		if (n <= 0)
			return n;
	}
}

/* -- the loop -------------------------------------------------------------- */
/* Binlogs from where we stand on: what must not be purged yet. */
static int sum_binlogs(struct capture_handle *h, uint64_t *out)
{
	MYSQL_RES *r;
	MYSQL_ROW row;
	uint64_t ours = 0, order, sum = 0;

	my_position_order(h->at.file, 0, &ours);
	if (my_session_query(&h->side, "SHOW BINARY LOGS", &r, NULL))
		return ERR_PERMISSION;
	while ((row = mysql_fetch_row(r)))
		if (row[0] && row[1] && my_position_order(row[0], 0, &order) &&
		    order >= ours)
			sum += strtoull(row[1], NULL, 10);
	mysql_free_result(r);
	*out = sum > h->at.pos ? sum - h->at.pos : 0;
	return 0;
}

/* Its commits are stamped by this clock. */
static int look_clock(struct capture_handle *h)
{
	char text[32];
	int64_t asked_us = connector_wall_us();
	int rc = my_session_text(&h->side,
				 "SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 "
				 "AS SIGNED)",
				 text, sizeof text, NULL);

	if (rc == 0)
		capture_figures_clock(&h->figures, asked_us,
				      strtoll(text, NULL, 10),
				      connector_wall_us());
	return rc;
}

static int look_around(struct capture_handle *h, struct err *e)
{
	int64_t ms = wait_now_ms();

	if (ms - h->looked_ms < CAPTURE_LOOK_MS)
		return 0;
	h->looked_ms = ms;
	if (my_capture_side(h, NULL) || look_clock(h) ||
	    sum_binlogs(h, &h->figures.retained_bytes)) {
		/* Without the privilege nobody knows. */
		if (h->side.is_broken)
			my_session_close(&h->side);
	}
	/* One that was set aside may go on answering, and tell nothing more. */
	return h->options.is_chosen && my_session_is_open(&h->side)
		       ? my_primary_check(&h->side, h->options.host, e)
		       : 0;
}

static bool is_waited_for(const struct capture_handle *h)
{
	return h->echoed_ms && wait_now_ms() - h->echoed_ms < CAPTURE_WAITER_MS;
}

static bool is_idle_due(const struct capture_handle *h)
{
	return h->is_news && !h->at.cut_pos &&
	       wait_now_ms() - h->given_ms >=
		       (is_waited_for(h) ? CAPTURE_WAITED_MS : CAPTURE_IDLE_MS);
}

static void give_position(struct capture_handle *h, struct value_buf *position)
{
	my_capture_xa_note(h);
	my_position_write(&h->at, position);
	h->is_news = h->ddl.ends_batch = h->tracker.is_moved = false;
	h->has_new_miss &= h->txn.is_open;
	h->given_ms = wait_now_ms();
}

static int wait_for_more(struct capture_handle *h, int64_t wait_ms,
			 struct err *e)
{
	if (wait_now_ms() - h->heard_ms > CONNECTOR_CALL_MS)
		return err_set(
			e, ERR_TIMEOUT,
			"the server has not responded for %d s" ADVICE_RETRY,
			CONNECTOR_CALL_MS / 1000);
	if (((h->loader.table && !loader_is_resting(&h->loader)) ||
	     h->loader.lookup.table) &&
	    wait_ms > CAPTURE_LOAD_LOOK_MS)
		wait_ms = CAPTURE_LOAD_LOOK_MS;
	if (wait_ms > CAPTURE_TURN_MS)
		wait_ms = CAPTURE_TURN_MS;
	if (wait_ms > CAPTURE_WAITED_MS && h->is_news && is_waited_for(h))
		wait_ms = CAPTURE_WAITED_MS;
	return my_stream_wait(&h->stream, wait_ms > 0 ? wait_ms : 0, e);
}

/* 1: there is something to give; 0: time is up. */
static int run_poll(struct capture_handle *h, const struct load_room *room,
		    int64_t end_ms, struct err *e)
{
	struct change_writer *w = room->w;

	for (bool is_readable = false;;) {
		int n = drain_binlog(h, room, is_readable, e);
		if (n < 0)
			return n;
		if (n == 0)
			return 1;
		if (change_writer_bytes(w) < room->bytes_max) {
			n = my_load_step(h, room, e);
			if (n >= 0)
				n = my_capture_echo_step(h, w, e);
			if (n >= 0)
				n = my_capture_lookup_step(h, room, e);
			if (n < 0)
				return n;
		}
		if (w->buf.len > 0 || is_idle_due(h))
			return 1;
		if (wait_now_ms() >= end_ms)
			return 0;
		n = wait_for_more(h, end_ms - wait_now_ms(), e);
		if (n < 0)
			return n;
		is_readable = n > 0;
	}
}

int my_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		    struct change_writer *w, struct value_buf *position,
		    struct err *e)
{
	const struct load_room room = {.w = w,
				       .bytes_max = bytes_max,
				       .is_continuation = h->at.cut_pos != 0};

	if (!h->is_streaming)
		return err_set(
			e, ERR_NETWORK,
			"the binlog stream was interrupted" ADVICE_RETRY);
	heartbeat_query_report(h->heartbeat, &h->setup.callbacks);
	standby_report_rest(&h->options.standby, &h->setup.callbacks,
			    &h->load.standby.has_warned);
	/* The position remembers what was missed, and not why it stopped. */
	int n = h->stop.code ? 0 : my_capture_missed(h, e);
	if (n < 0)
		return n;
	n = look_around(h, e);
	if (!n)
		n = my_capture_ddl_step(h, e);
	if (!n)
		n = run_poll(h, &room, wait_now_ms() + wait_ms, e);
	if (n == ERR_SCHEMA && h->reshaped)
		n = tracker_stop(&h->tracker,
				 (size_t)(h->reshaped - h->setup.tables), e);
	/* It may have been left in the middle of an answer. */
	if (n < 0)
		my_session_close(&h->side);
	/* Nothing is lost if it was only interrupted between transactions; what
	 * is in the writer already goes with the error, and must come again. */
	if (n == ERR_CLOSED && !h->txn.is_open && w->buf.len == 0)
		return n;
	if (n < 0) {
		h->is_streaming = false;
		h->figures.is_connected = false;
		return n;
	}
	h->figures.is_connected = true;
	if (n > 0)
		give_position(h, position);
	return 0;
}
