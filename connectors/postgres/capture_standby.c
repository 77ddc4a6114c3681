#include "connectors/postgres/capture_standby.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/gap.h"

/* -- the slot -------------------------------------------------------------- */
static int open_slot_standby(struct capture_handle *h, struct standby *s,
			     struct err *e)
{
	char name[SLOT_NAME_BYTES];

	pg_slot_reader_name(name, &h->options, h->setup.epoch);
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .name = name,
					  .is_local = true};
	const int error = pg_capture_side(h, e);

	return error ? error : pg_standby_open_for_slot(s, &spec, &h->side, e);
}

int pg_capture_slot_session(struct capture_handle *h, struct session **out,
			    struct err *e)
{
	struct standby *s = &h->standby.standby;

	*out = h->options.captures_standby ? &s->session : &h->side;
	if (!h->options.captures_standby ||
	    PQtransactionStatus(s->session.conn) == PQTRANS_IDLE)
		return 0;
	/* It is closed, broken, or was interrupted in the middle of a call. */
	pg_standby_close(s);
	return open_slot_standby(h, s, e);
}

int pg_capture_look_slot(struct capture_handle *h, struct slot_state *out,
			 struct err *e)
{
	struct session *s = NULL;
	const int error = pg_capture_slot_session(h, &s, e);

	return error ? error : pg_slot_look(s, &h->options, out, e);
}

int pg_capture_free_slot(struct capture_handle *h, struct err *e)
{
	struct session *s = NULL;
	const int error = pg_capture_slot_session(h, &s, e);

	return error ? error : pg_slot_free(s, &h->options, h->setup.epoch, e);
}

/* A standby that is only read may be down, so only an interrupt is an error. */
static int drop_slot_on_standby(struct capture_handle *h, struct err *e)
{
	struct standby s = {0};
	struct err why = {0};

	if (!h->options.standby.text[0] ||
	    PQserverVersion(h->side.conn) < STANDBY_DECODING_VERSION)
		return 0;
	int error = open_slot_standby(h, &s, &why);

	if (!error)
		error = pg_gap_drop_slot(&s.session, &h->options, &why);
	pg_standby_close(&s);
	return error == ERR_CLOSED ? err_copy(e, &why) : 0;
}

/* The slot must begin after the publication was created. */
static int create_slot_on_standby(struct capture_handle *h, uint64_t *lsn,
				  struct err *e)
{
	struct session *s = NULL;
	uint64_t mark = 0;
	int error = pg_capture_slot_session(h, &s, e);

	if (!error)
		error = pg_standby_mark(&h->side, &mark, e);
	if (!error)
		error = pg_standby_await(&h->standby.standby, mark,
					 STANDBY_LAG_MS, e);
	if (!error)
		error = pg_gap_drop_slot(s, &h->options, e);
	return error ? error
		     : pg_slot_create_on_standby(s, &h->side, &h->options, lsn,
						 e);
}

int pg_capture_create_slot(struct capture_handle *h, uint64_t *lsn,
			   struct err *e)
{
	/* A slot of ours without a position is of no use to anybody. */
	int error = pg_gap_drop_slot(&h->side, &h->options, e);

	if (!error && h->options.captures_standby)
		return create_slot_on_standby(h, lsn, e);
	if (!error)
		error = drop_slot_on_standby(h, e);
	return error ? error : pg_slot_create(&h->side, &h->options, lsn, e);
}

/* -- timelines ------------------------------------------------------------- */
int pg_capture_identify_standby(struct capture_handle *h,
				struct stream_identity *now, struct err *e)
{
	struct capture_standby *c = &h->standby;
	struct slot_state slot = {0};
	uint64_t timeline = 0;
	int error = pg_capture_look_slot(h, &slot, e);

	if (!error)
		error = pg_standby_look(&c->standby, e);
	if (!error)
		error = pg_session_timeline(&h->side, &timeline, e);
	/* A restarted standby replays again what it has already sent, which
	 * must not be taken for a restored backup. */
	if (!error)
		error = pg_capture_read_lsn(h, &now->lsn, e);
	if (error)
		return error;
	if (timeline != now->timeline)
		return err_set(
			e, ERR_BUSY,
			"standby %.200s is on timeline %" PRIu32
			", but the primary is on timeline %" PRIu64
			"; check that it follows the primary in option host",
			h->options.standby.text, now->timeline, timeline);
	c->was_in_recovery = c->standby.is_in_recovery;
	c->retained_bytes = slot.retained_bytes;
	/* The stream follows a standby onto a new timeline, so a position may
	 * be past the end of its own. Nothing is lost then: a standby decodes
	 * only what it has replayed, and loses its slots when it is rewound. */
	if (now->branch_lsn && !now->is_recovered && slot.is_there &&
	    !slot.is_synced && !slot.is_foreign)
		now->branch_lsn = now->lsn;
	return 0;
}

int pg_capture_check_promotion(struct capture_handle *h, struct err *e)
{
	struct session *s = NULL;
	uint64_t is_in_recovery = 0;

	if (!h->options.captures_standby || !h->standby.was_in_recovery)
		return 0;
	int error = pg_capture_slot_session(h, &s, e);

	if (!error)
		error = pg_session_number(s, "select pg_is_in_recovery()::int",
					  &is_in_recovery, e);
	if (error || is_in_recovery)
		return error;
	return err_set(e, ERR_NETWORK,
		       "standby %.200s was promoted" ADVICE_RETRY,
		       h->options.standby.text);
}

/* -- watching -------------------------------------------------------------- */
/* Returns the primary's timeline in *timeline. */
static int measure_standby(struct capture_handle *h, uint64_t *timeline,
			   struct err *e)
{
	struct capture_standby *c = &h->standby;
	struct slot_state slot = {0};
	int error = pg_capture_look_slot(h, &slot, e);

	if (!error)
		error = pg_standby_look(&c->standby, e);
	if (error)
		return error;
	const bool has_passed = !c->standby.is_in_recovery ||
				c->standby.replayed_lsn >= c->mark_lsn;

	c->retained_bytes = slot.retained_bytes;
	c->is_behind =
		!has_passed && wait_now_ms() - c->mark_ms >= STANDBY_LAG_MS;
	error = pg_capture_side(h, e);
	if (!error && has_passed) {
		c->mark_ms = wait_now_ms();
		error = pg_session_number(
			&h->side, "select pg_current_wal_flush_lsn() - '0/0'",
			&c->mark_lsn, e);
	}
	return error ? error : pg_session_timeline(&h->side, timeline, e);
}

/* Without the primary, nothing shows whether the standby still gets its WAL. So
 * the capture fails then, as it would if it read the primary. */
static int check_standby(struct capture_handle *h, struct err *e)
{
	uint64_t timeline = 0;
	int error = pg_capture_check_promotion(h, e);

	h->standby.looked_ms = wait_now_ms();
	if (!error)
		error = measure_standby(h, &timeline, e);
	if (error || timeline == h->at.timeline)
		return error;
	return err_set(e, ERR_NETWORK,
		       "the primary is on timeline %" PRIu64
		       " now" ADVICE_RETRY,
		       timeline);
}

static void report_standby(struct capture_handle *h)
{
	const struct capture_callbacks *task = &h->setup.callbacks;
	struct err why = {0};

	if (!h->standby.is_behind) {
		standby_report_rest(&h->options.standby, task,
				    &h->standby.has_warned);
		return;
	}
	(void)pg_standby_fail_behind(&h->options, STANDBY_LAG_MS, &why);
	standby_warn(task, "changes are captured late", &why);
	h->standby.has_warned = true;
}

int pg_capture_watch_standby(struct capture_handle *h, struct err *e)
{
	if (!h->options.standby.text[0])
		return 0;
	/* A query on h->side would wait for the periodic check. */
	const bool is_due =
		h->options.captures_standby && !h->side.is_deferring &&
		wait_now_ms() - h->standby.looked_ms >= CAPTURE_LOOK_MS;
	const int error = is_due ? check_standby(h, e) : 0;

	report_standby(h);
	return error;
}
