/* The periodic check for what the stream does not report: the slot, the
 * server's clock, the publication and altered tables. The queries for the last
 * two take longer the more tables there are, so the stream is read while they
 * run.
 *
 *   NONE ─due─▶ PUBLICATION ─result─▶ ALTERED ─result─▶ NONE
 *   NONE ─new WAL─▶ VERSION ─result─▶ NONE
 *
 * The stream has no DDL, but it shows that the server has written WAL. If a
 * target follows the schema, the catalog's version is then read, and a new one
 * makes the check due at once. An idle server gets no such query.
 *
 * Those two queries are left out while no transaction has ended on the server
 * and the stream has not advanced, for up to UNCHANGED_MS.
 *
 * A check whose query fails finds nothing, and the next one asks again. */
#include "connectors/postgres/capture.h"

#include <stdlib.h>

#include "base/digest.h"
#include "connectors/common/stream/ddl_notice.h"
#include "connectors/postgres/identity.h"
#include "connectors/postgres/objects.h"
#include "connectors/postgres/partition.h"
#include "connectors/postgres/publication.h"
#include "connectors/postgres/slot.h"

enum {
	FIRST_CHECK_MS = 200,
	UNCHANGED_MS = 60000,
	/* Between two readings of the version: at least so long, and so many
	 * times as long as the server needed for one. */
	VERSION_REST_MS = 250,
	VERSION_REST_FACTOR = 30,
};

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
	h->check_stamp = 0;
	h->looked_ms = h->started_ms - CAPTURE_LOOK_MS + FIRST_CHECK_MS;
	h->version.is_wanted = ddl_notice_is_wanted(&h->setup);
	h->version.is_due_again = true;
	h->version.next_ms = h->started_ms + FIRST_CHECK_MS;
	if (look_clock(h, NULL) == 0)
		return;
	pg_session_close(&h->side);
	h->looked_ms = 0;
}

/* Remembers the stamp, and says whether the last check had the same. */
static bool repeats_stamp(struct capture_handle *h, uint64_t stamp)
{
	const uint64_t inputs[] = {stamp, h->passed_lsn,
				   (uint64_t)h->looked_ms / UNCHANGED_MS};
	const uint64_t last = h->check_stamp;

	h->check_stamp = stamp ? digest64(inputs, sizeof inputs) : 0;
	return last && last == h->check_stamp;
}

static int begin_check(struct capture_handle *h, struct err *e)
{
	struct slot_state slot;
	uint64_t stamp = 0;

	h->check = CHECK_NONE;
	h->looked_ms = wait_now_ms();
	int error = pg_capture_side(h, e);

	if (!error)
		error = pg_slot_look(&h->side, &h->options, &slot, e);
	if (!error)
		error = look_clock(h, e);
	if (!error)
		error = pg_objects_read_stamp(&h->side, &stamp, e);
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
	if (error || (repeats_stamp(h, stamp) && !h->is_heal_due))
		return error;
	(void)pg_publication_defer(&h->side, &h->options, NULL);
	h->check = CHECK_PUBLICATION;
	return 0;
}

bool pg_capture_is_version_due(const struct capture_handle *h)
{
	const struct capture_version *v = &h->version;

	return v->is_wanted && h->check == CHECK_NONE &&
	       (v->is_due_again || h->passed_lsn != v->lsn) &&
	       wait_now_ms() >= v->next_ms;
}

/* A commit is streamed before other sessions see it, so the version is read
 * once more after the last one. */
static int ask_for_version(struct capture_handle *h, struct err *e)
{
	struct capture_version *v = &h->version;

	v->is_due_again = h->passed_lsn != v->lsn;
	v->lsn = h->passed_lsn;
	v->next_ms = wait_now_ms() + CAPTURE_LOOK_MS; /* unless it succeeds */
	int error = pg_capture_side(h, e);

	if (!error)
		error = pg_objects_defer_version(&h->side, e);
	if (error)
		pg_session_close(&h->side);
	else
		h->check = CHECK_VERSION;
	return error == ERR_CLOSED ? error : 0;
}

static void take_version(struct capture_handle *h, const PGresult *r)
{
	struct capture_version *v = &h->version;
	const uint64_t digest =
		digest64(PQgetvalue(r, 0, 0), (size_t)PQgetlength(r, 0, 0)) | 1;
	const int64_t rest_ms =
		VERSION_REST_FACTOR * strtoll(PQgetvalue(r, 0, 1), NULL, 10);

	if (rest_ms < CAPTURE_LOOK_MS)
		v->next_ms =
			wait_now_ms() +
			(rest_ms > VERSION_REST_MS ? rest_ms : VERSION_REST_MS);
	if (v->digest && v->digest != digest) {
		v->is_unannounced = true;
		if (h->looked_ms)
			h->looked_ms = wait_now_ms() - CAPTURE_LOOK_MS;
	}
	v->digest = digest;
}

/* r is NULL if the query failed. */
static int advance_check(struct capture_handle *h, const PGresult *r,
			 struct err *e)
{
	const enum capture_check finished = h->check;

	h->check = CHECK_NONE;
	if (finished == CHECK_VERSION) {
		if (r)
			take_version(h, r);
		return 0;
	}
	if (!r)
		h->check_stamp = 0;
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

static bool is_check_due(const struct capture_handle *h)
{
	return wait_now_ms() - h->looked_ms >= CAPTURE_LOOK_MS;
}

static int take_results(struct capture_handle *h, bool must_wait, struct err *e)
{
	int error = 0;

	while (!error && h->check != CHECK_NONE &&
	       (must_wait || pg_session_is_ready(&h->side))) {
		PGresult *r = pg_session_take_deferred(&h->side);

		error = advance_check(h, r, e);
		PQclear(r);
	}
	return error;
}

int pg_capture_check(struct capture_handle *h, struct err *e)
{
	if (h->looked_ms == 0) {
		/* The check discards the answer to a running query. */
		h->version.is_due_again = true;
		h->version.next_ms = 0;
		h->check_stamp = 0;
		const int error = begin_check(h, e);

		return error ? error : take_results(h, true, e);
	}
	/* Capture does not run on unchecked: when the next check is due, it
	 * waits for the last one. */
	const int error = take_results(
		h, is_check_due(h) && h->check != CHECK_VERSION, e);

	if (error || h->check != CHECK_NONE || h->looked_ms == 0)
		return error;
	/* If the definition has to follow, its revision is the notice. */
	if (h->version.is_unannounced && !is_check_due(h) &&
	    !tracker_is_waiting(&h->tracker) && !h->tracker.is_moved) {
		h->version.is_unannounced = false;
		ddl_notice_send(&h->setup);
	}
	/* The first version must be older than the first check. */
	if (is_check_due(h) &&
	    (h->version.digest || !pg_capture_is_version_due(h)))
		return begin_check(h, e);
	return pg_capture_is_version_due(h) ? ask_for_version(h, e) : 0;
}
