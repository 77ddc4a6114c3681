#include "connectors/postgres/load_standby.h"

#include <stdlib.h>

#include "connectors/postgres/capture.h"

static void clear_mark(struct load_mark *m)
{
	free(m->snapshot);
	*m = (struct load_mark){0};
}

void pg_load_forget_marks(struct pg_load_standby *s)
{
	clear_mark(&s->passed);
	clear_mark(&s->pending);
	s->waiting_ms = 0;
}

void pg_load_leave_standby(struct pg_load_standby *s)
{
	pg_load_forget_marks(s);
	pg_standby_close(&s->standby);
}

uint64_t pg_load_keep_marks(const struct pg_load_standby *s, uint64_t xmin)
{
	const struct load_mark *oldest =
		s->passed.snapshot ? &s->passed : &s->pending;

	return oldest->snapshot && oldest->xmin < xmin ? oldest->xmin : xmin;
}

static int take_mark(struct session *primary, struct load_mark *out,
		     struct err *e)
{
	PGresult *r = NULL;
	uint64_t lsn = 0;
	int error = pg_session_query(primary, "select pg_current_snapshot()",
				     &r, e);

	if (!error)
		error = pg_standby_mark(primary, &lsn, e);
	if (!error)
		*out = (struct load_mark){
			.snapshot = mem_strdup(PQgetvalue(r, 0, 0)),
			.xmin = strtoull(PQgetvalue(r, 0, 0), NULL, 10),
			.lsn = lsn,
			.at_ms = wait_now_ms()};
	PQclear(r);
	return error;
}

static bool is_in_history(const struct capture_handle *h,
			  const struct load_mark *m)
{
	return m->snapshot &&
	       pg_history_reaches(&h->load.history,
				  &(struct history_snapshot){.xmin = m->xmin});
}

/* Looks at the standby, and promotes the pending mark if it has passed that. A
 * mark can also leave the history before the standby gets there, every time. */
static int follow_replay(struct capture_handle *h, struct err *e)
{
	struct pg_load_standby *s = &h->load.standby;
	const struct session_spec spec = {.options = &h->options,
					  .bell = &h->bell,
					  .name = "synod:load",
					  .is_local = true};
	const int error =
		pg_session_is_open(&s->standby.session)
			? pg_standby_look(&s->standby, e)
			: pg_standby_open(&s->standby, &spec, &h->side, e);
	const int64_t now_ms = wait_now_ms();

	if (error)
		return error;
	if (s->standby.replayed_lsn >= s->pending.lsn) {
		clear_mark(&s->passed);
		s->passed = s->pending;
		s->pending = (struct load_mark){0};
	}
	if (is_in_history(h, &s->passed))
		s->waiting_ms = 0;
	else if (!s->waiting_ms)
		s->waiting_ms = now_ms;
	if ((s->waiting_ms && now_ms - s->waiting_ms > STANDBY_LAG_MS) ||
	    (s->pending.snapshot && now_ms - s->pending.at_ms > STANDBY_LAG_MS))
		return pg_standby_fail_behind(&h->options, STANDBY_LAG_MS, e);
	return 0;
}

/* Returns 0, or ERR_CLOSED. */
static int give_up_standby(struct capture_handle *h, int error,
			   const struct err *why, struct err *e)
{
	pg_load_leave_standby(&h->load.standby);
	if (error == ERR_CLOSED)
		return err_set(e, error, "%s", why->text);
	standby_rest(&h->options.standby, why);
	return 0;
}

int pg_load_choose_server(struct capture_handle *h, struct err *e)
{
	struct pg_load_standby *s = &h->load.standby;
	struct err why = {0};

	if (!standby_is_available(&h->options.standby)) {
		pg_load_leave_standby(s);
		return LOAD_ON_PRIMARY;
	}
	if (!s->pending.snapshot) {
		const int error = take_mark(&h->side, &s->pending, e);

		if (error)
			return error;
		/* An old transaction is open, which is not the standby's fault.
		 * The primary could not be read either. */
		if (!is_in_history(h, &s->pending)) {
			pg_load_forget_marks(s);
			return LOAD_ON_NEITHER;
		}
	}
	int error = follow_replay(h, &why);

	if (!error)
		return s->waiting_ms ? LOAD_ON_NEITHER : LOAD_ON_STANDBY;
	error = give_up_standby(h, error, &why, e);
	return error ? error : LOAD_ON_PRIMARY;
}

/* The standby may have been promoted during the read. */
int pg_load_check_standby(struct capture_handle *h, int rc, struct err *why,
			  struct err *e)
{
	if (rc == 0)
		rc = pg_standby_look(&h->load.standby.standby, why);
	return rc ? give_up_standby(h, rc, why, e) : 1;
}
