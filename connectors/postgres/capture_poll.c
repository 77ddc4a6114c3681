#include "connectors/postgres/capture.h"

#include <time.h>

#include "base/advice.h"
#include "connectors/common/session/heartbeat.h"
#include "connectors/common/stream/describe.h"
#include "connectors/postgres/after.h"
#include "connectors/postgres/capture_keyless.h"

enum {
	/* A position without changes is given after so long, if the server has
	 * written anything at all since the last one. */
	CAPTURE_IDLE_MS = 5000,
	/* While a chunk waits for the stream: how often we look; after so long
	 * the server is asked how far it is, and made to write. */
	CAPTURE_LOAD_LOOK_MS = 5,
	CAPTURE_NUDGE_MS = 300,
	/* While a query of the periodic check is running. */
	CAPTURE_CHECK_WAIT_MS = 20,
	/* Longest time that changes wait for others; and between two looks. */
	CAPTURE_GATHER_MS = 20,
	/* Longest wait without a look at what is due; and the same when the
	 * server has been told everything. */
	CAPTURE_TURN_MS = 200,
	CAPTURE_IDLE_TURN_MS = 1000,
	/* Messages between two of them: of a large echo nothing fills the
	 * room, and the server wants to hear of us meanwhile. */
	CAPTURE_TURN_FRAMES = 4096,
};
/* Or when so much WAL would be kept for nothing. */
#define CAPTURE_IDLE_BYTES ((uint64_t)4 << 20)

enum drained { DRAINED_FULL, DRAINED_EMPTY, DRAINED_SOME };

/* Until there is no room for more, or no more for now; or some of it. */
static int drain_stream(struct capture_handle *h, const struct load_room *room,
			struct err *e)
{
	struct pgoutput_frame frame;

	for (int i = 0; i < CAPTURE_TURN_FRAMES; i++) {
		if (!h->txn.is_open &&
		    ((room->is_continuation && !h->at.cut_lsn) ||
		     change_writer_bytes(room->w) + h->messages.batch_bytes >=
			     room->bytes_max))
			return DRAINED_FULL;
		if (pg_load_is_due(h))
			break;
		int n = pg_stream_next(&h->stream, &frame, e);
		if (n <= 0)
			return n < 0 ? n : DRAINED_EMPTY;
		h->heard_ms = wait_now_ms();
		n = pg_capture_take(h, &frame, room, e);
		if (n < 0)
			return n;
		if (n == 0) {
			pg_stream_unread(&h->stream);
			return DRAINED_FULL;
		}
	}
	return DRAINED_SOME;
}

/* -- waiting for the stream ------------------------------------------------ */
void pg_capture_push(struct capture_handle *h, int64_t *since_ms)
{
	int64_t ms = wait_now_ms();

	if (ms - h->asked_ms < CAPTURE_LOAD_LOOK_MS)
		return;
	pg_stream_ask(&h->stream);
	h->asked_ms = ms;
	if (ms - *since_ms > CAPTURE_NUDGE_MS) {
		(void)pg_load_nudge(&h->side, NULL);
		*since_ms = ms;
	}
}

int pg_capture_is_visible(struct capture_handle *h, struct err *e)
{
	struct value_reader in = value_reader(value_buf_view(&h->polled));
	struct history_snapshot now = {0};
	PGresult *r = NULL;
	int rc = pg_capture_side(h, e);

	if (rc == 0)
		rc = pg_session_query(&h->side, "select pg_current_snapshot()",
				      &r, e);
	if (rc)
		return rc;
	rc = pg_history_snapshot_parse(PQgetvalue(r, 0, 0), &now)
		     ? 1
		     : err_set(e, ERR_CORRUPT,
			       "the server returned an invalid "
			       "snapshot" ADVICE_RECURS);
	while (rc > 0 && in.at != in.end)
		rc = pg_history_sees(
			&now,
			pg_history_full_xid((uint32_t)value_read_varint(&in),
					    now.xmax));
	pg_history_snapshot_free(&now);
	PQclear(r);
	return rc;
}

int pg_capture_catch_up(struct capture_handle *h, bool is_new, struct err *e)
{
	int error = is_new ? pg_capture_side(h, e) : 0;

	if (is_new && !error) {
		h->catch_up_ms = wait_now_ms();
		error = pg_capture_read_lsn(h, &h->catch_up_lsn, e);
	}
	if (error)
		return error;
	if (h->passed_lsn >= h->catch_up_lsn ||
	    (h->at.lsn >= h->catch_up_lsn && h->at.cut_lsn == 0))
		return 1;
	pg_capture_push(h, &h->catch_up_ms);
	return 0;
}

/* -- the loop -------------------------------------------------------------- */
static bool is_idle_due(const struct capture_handle *h)
{
	if (h->at.lsn <= h->given_lsn || h->at.cut_lsn)
		return false;
	return h->at.lsn - h->given_lsn >= CAPTURE_IDLE_BYTES ||
	       wait_now_ms() - h->given_ms >= CAPTURE_IDLE_MS;
}

static void give_position(struct capture_handle *h, struct value_buf *position)
{
	pg_position_write(&h->at, position);
	h->messages.batch_bytes = 0;
	h->tracker.is_moved = false;
	h->given_lsn = h->at.lsn;
	h->given_ms = wait_now_ms();
}

/* A transaction that stands in the writer has to end (or to fill it). */
static bool must_go_on(const struct capture_handle *h,
		       const struct change_writer *w)
{
	return h->txn.is_open && w->is_open && w->n_txn_changes > 0;
}

static int wait_for_more(struct capture_handle *h, int64_t left_ms,
			 const struct change_writer *w, struct err *e)
{
	enum { PING_MS = 2000 };
	const int64_t silent_ms = wait_now_ms() - h->heard_ms;
	int64_t wait_ms = left_ms;

	/* A server that hears from us sends nothing unasked, so an idle one
	 * could not be told from a frozen one. */
	if (silent_ms > PING_MS &&
	    wait_now_ms() - h->stream.told_at_ms > PING_MS / 2) {
		pg_stream_ask(&h->stream);
		wait_ms = 0;
	}
	if (must_go_on(h, w)) {
		if (silent_ms > STREAM_SILENT_MS)
			return err_set(e, ERR_TIMEOUT,
				       "the replication stream stalled in the "
				       "middle of a transaction; Synod "
				       "reconnects automatically");
		wait_ms = CAPTURE_TURN_MS;
	}
	if (((h->loader.table && !loader_is_resting(&h->loader)) ||
	     h->loader.lookup.table || tracker_is_waiting(&h->tracker)) &&
	    wait_ms > CAPTURE_LOAD_LOOK_MS)
		wait_ms = CAPTURE_LOAD_LOOK_MS;
	const int64_t turn_ms = h->stream.confirmed > h->stream.told
					? CAPTURE_TURN_MS
					: CAPTURE_IDLE_TURN_MS;

	if (wait_ms > turn_ms)
		wait_ms = turn_ms;
	return pg_stream_wait(&h->stream, wait_ms > 0 ? wait_ms : 0, e);
}

/* A server that is behind sends row by row, and each would wake us for itself
 * and stand in an entry with few others. What is late already may come an
 * eighth later: so much time it has to become more. Changes that waited for a
 * failover are late for another reason, so the wait starts small. */
static int64_t gather_until(const struct capture_handle *h)
{
	const int64_t now_ms = wait_now_ms();
	const int64_t ramp_ms = 2 + now_ms - h->started_ms;
	int64_t ms = h->late_us / 8000;

	if (ms > ramp_ms)
		ms = ramp_ms;
	return now_ms + (ms < CAPTURE_GATHER_MS ? ms : CAPTURE_GATHER_MS);
}

/* True: there may be more than a moment ago. In one nap: whoever looks in
 * between keeps the server's packets small (stream.c). */
static bool nap_to_gather(int64_t until_ms)
{
	int64_t left_ms = until_ms - wait_now_ms();
	const struct timespec nap = {.tv_nsec = (long)left_ms * 1000000};

	if (left_ms <= 0)
		return false;
	nanosleep(&nap, NULL);
	return true;
}

/* Between transactions. Returns true if the position is to be given now. */
static bool follow_catalog(struct capture_handle *h, bool is_drained)
{
	size_t table = 0;

	if (h->txn.is_open || h->at.cut_lsn || h->is_anchor_due)
		return false;
	pg_capture_pass(h, h->at.lsn);
	if (is_drained && tracker_is_waiting(&h->tracker) &&
	    !pg_capture_side(h, NULL))
		pg_capture_push(h, &h->observed_ms);
	return h->tracker.is_moved || tracker_find_stop(&h->tracker, &table);
}

/* A shape is reported after the position that has it. 1: give that first. */
static int stop_at_shape(struct capture_handle *h, struct err *e)
{
	size_t table = 0;

	if (!tracker_find_stop(&h->tracker, &table))
		return 0;
	return h->tracker.is_moved ? 1 : tracker_stop(&h->tracker, table, e);
}

/* 1: there is something to give; 0: time is up. */
static int run_poll(struct capture_handle *h, const struct load_room *room,
		    int64_t end_ms, struct err *e)
{
	struct change_writer *w = room->w;
	int64_t gather_ms = 0;

	for (;;) {
		int n = drain_stream(h, room, e);
		bool is_more = n == DRAINED_SOME;
		if (n < 0)
			return n;
		if (n == DRAINED_FULL || follow_catalog(h, !is_more))
			return 1;
		if (!h->txn.is_open &&
		    change_writer_bytes(w) < room->bytes_max) {
			n = pg_load_step(h, room, e);
			if (n)
				return n;
		}
		n = pg_stream_tell(&h->stream, e);
		if (n < 0)
			return n;
		bool is_within = must_go_on(h, w);
		if (w->is_open && !is_within) /* begun, and nothing in it */
			change_abort(w);
		if (w->buf.len > 0 || is_within) {
			if (!gather_ms)
				gather_ms = gather_until(h);
			/* A large echo may go on for minutes and fill nothing:
			 * what is there does not wait for its end. */
			if (!is_more && nap_to_gather(gather_ms))
				continue;
			if (is_more && wait_now_ms() < gather_ms)
				continue;
		}
		if (!is_within) {
			if (w->buf.len > 0 || is_idle_due(h))
				return 1;
			if (wait_now_ms() >= end_ms ||
			    pg_capture_is_version_due(h))
				return 0;
		}
		n = is_more ? pg_stream_wait(&h->stream, 0, e)
			    : wait_for_more(h, end_ms - wait_now_ms(), w, e);
		if (n < 0)
			return n;
	}
}

/* 1: give the position at once. The rest of a cut transaction must come with
 * the next one, though. */
static int describe_tables(struct capture_handle *h)
{
	const enum describe_result result = describe_declared(
		&h->setup, &h->at.tables, h->at.lsn, &h->n_described);

	if (result != DESCRIBE_NOTHING)
		h->given_lsn = 0;
	return result == DESCRIBE_MORE && !h->at.cut_lsn;
}

int pg_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		    struct change_writer *w, struct value_buf *position,
		    struct err *e)
{
	const struct load_room room = {.w = w,
				       .bytes_max = bytes_max,
				       .is_continuation = h->at.cut_lsn != 0};

	if (!h->is_streaming)
		return err_set(e, ERR_NETWORK,
			       "the replication stream was interrupted; Synod "
			       "reconnects automatically");
	heartbeat_query_report(h->heartbeat, &h->setup.callbacks);
	h->polled.len = 0;
	if (h->needs_visibility && h->txn.is_open)
		value_buf_varint(&h->polled, h->txn.own_xid);
	/* The task acts on a notice when this poll has returned. */
	bool is_checking = h->version.is_unannounced;
	int n = stop_at_shape(h, e);
	if (n == 0)
		n = pg_capture_check(h, e);
	if (n == 0)
		n = pg_capture_watch_standby(h, e);
	if (n == 0)
		n = pg_capture_report_drained(h, e);
	if (n == 0)
		n = pg_capture_prune_writers(h, e);
	is_checking |= h->check != CHECK_NONE;
	if (is_checking && wait_ms > CAPTURE_CHECK_WAIT_MS)
		wait_ms = CAPTURE_CHECK_WAIT_MS;
	if (!n)
		n = pg_after_cross(h, e);
	if (!n)
		n = describe_tables(h);
	if (!n)
		n = run_poll(h, &room, wait_now_ms() + wait_ms, e);
	const int promoted = n > 0 ? pg_capture_check_promotion(h, e) : 0;

	if (promoted)
		n = promoted;
	/* It may have been left in the middle of an answer. */
	if (n < 0)
		pg_session_close(&h->side);
	if (n < 0 && h->check != CHECK_NONE)
		h->looked_ms = 0;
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
	if (n > 0) {
		give_position(h, position);
		value_buf_put(&w->writers, h->writers.data, h->writers.len);
		h->writers.len = 0;
	}
	return 0;
}
