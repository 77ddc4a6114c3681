/* The periodic check for what the stream does not report: the slot, the
 * server's clock, the publication and altered tables. The queries for the last
 * two take longer the more tables there are, so the stream is read while they
 * run.
 *
 *   NONE ─due─▶ PUBLICATION ─result─▶ ALTERED ─result─▶ NONE
 *
 * A check whose query fails finds nothing, and the next one asks again. */
#include "connectors/postgres/capture.h"

#include "connectors/postgres/identity.h"
#include "connectors/postgres/partition.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/slot.h"

enum { FIRST_CHECK_MS = 200 };

/* Its commits are stamped by this clock. */
static int look_clock(struct capture_handle *h, struct err *e)
{
	int64_t asked_us = connector_wall_us();
	uint64_t us;

	int error = pg_session_number(
		&h->side,
		"SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint",
		&us, e);
	if (!error)
		capture_figures_clock(&h->figures, asked_us, (int64_t)us,
				      connector_wall_us());
	return error;
}

void pg_capture_begin_checks(struct capture_handle *h)
{
	h->check = CHECK_NONE;
	h->looked_ms = h->started_ms - CAPTURE_LOOK_MS + FIRST_CHECK_MS;
	if (look_clock(h, NULL) == 0)
		return;
	pg_session_close(&h->side);
	h->looked_ms = 0;
}

static int begin_check(struct capture_handle *h, struct err *e)
{
	struct slot_state slot;

	h->check = CHECK_NONE;
	h->looked_ms = wait_now_ms();
	int error = pg_capture_side(h, e);

	if (!error)
		error = pg_slot_look(&h->side, &h->options, &slot, e);
	if (!error)
		error = look_clock(h, e);
	if (error) {
		pg_session_close(&h->side); /* The next check reopens it. */
		/* An interrupt is delivered once, and must reach the task. */
		return error == ERR_CLOSED ? error : 0;
	}
	h->figures.retained_bytes = slot.retained_bytes;
	pg_identity_give(&h->side, h->setup.tables, h->schemas,
			 h->setup.n_tables);
	pg_partition_follow(&h->side, h->schemas, h->setup.n_tables);
	error = pg_identity_look(&h->side, h->schemas, h->setup.n_tables, e);
	if (error)
		return error;
	(void)pg_publication_defer(&h->side, &h->options, NULL);
	h->check = CHECK_PUBLICATION;
	return 0;
}

/* r is NULL if the query failed. */
static int advance_check(struct capture_handle *h, const PGresult *r,
			 struct err *e)
{
	const enum capture_check finished = h->check;

	h->check = CHECK_NONE;
	if (finished == CHECK_ALTERED)
		return pg_capture_look_altered(h, r, e);
	const int error = pg_capture_look_published(h, r, e);

	if (error)
		return error;
	if (pg_session_is_open(&h->side))
		(void)pg_capture_defer_altered(h, NULL);
	h->check = CHECK_ALTERED;
	return 0;
}

int pg_capture_check(struct capture_handle *h, struct err *e)
{
	const bool is_forced = h->looked_ms == 0;
	const bool is_due = wait_now_ms() - h->looked_ms >= CAPTURE_LOOK_MS;
	/* Capture does not run on unchecked: when the next check is due, it
	 * waits for the last one. */
	const bool must_wait = is_forced || (is_due && h->check != CHECK_NONE);
	int error = 0;

	if (is_forced || (is_due && h->check == CHECK_NONE))
		error = begin_check(h, e);
	while (!error && h->check != CHECK_NONE &&
	       (must_wait || pg_session_is_ready(&h->side))) {
		PGresult *r = pg_session_take_deferred(&h->side);

		error = advance_check(h, r, e);
		PQclear(r);
	}
	return error;
}
