/* The load of a table without a key (connectors/common/stream/keyless.h). It
 * needs the exact position of its snapshot in the binlog. MariaDB reports that.
 * MySQL does not, so the table is locked for the moment in which the snapshot
 * is taken. A nontransactional table has no snapshot, and stays locked while
 * its rows are read into memory. */
#include "connectors/mysql/capture.h"
#include "connectors/mysql/reader.h"
#include "proto/definition.pb-c.h"

enum {
	/* A READ lock makes nobody wait while it is asked for, but writers that
	 * overlap never let it in. After so many tries it is a WRITE lock. */
	READ_LOCK_TRIES = 2,
	/* Writers have waited a second for a WRITE lock that was not given. */
	WRITE_LOCK_RETRY_MS = 15000,
	/* A transaction that an earlier capture read is visible by then. */
	VISIBLE_MS = 15000,
};

int my_capture_add(struct capture_handle *h, struct change_writer *w,
		   const struct change_row *row, struct err *e)
{
	struct load *l = &h->load;
	const bool is_before = h->txn.place < l->results[LOAD_INITIAL].from;
	struct keyless_load *keyless = &h->loader.keyless;

	if (!keyless_load_is_due(&h->at.tables, &h->setup, row->table_id)) {
		change_add(w, row);
		return 0;
	}
	l->written_place = h->txn.place;
	/* MariaDB logs an XA COMMIT before a snapshot sees it. */
	if (h->txn.is_xa && is_before && keyless->table &&
	    keyless->table->table->id == row->table_id &&
	    my_flavour_has_places(&h->stream.session.flavour))
		keyless_load_clear(keyless);
	return keyless_load_add(keyless, w, row, is_before, e);
}

static const char *next_lock(struct load *l)
{
	return l->n_lock_tries++ < READ_LOCK_TRIES ? "READ" : "WRITE";
}

static int snapshot_under_lock(struct capture_handle *h,
			       struct reader_handle *reader,
			       struct fetch_place *out, struct err *e)
{
	const struct my_schema_table *t =
		&h->schemas[h->loader.table - h->setup.tables];
	int rc = my_session_runf(
		&h->side, e,
		"SET SESSION lock_wait_timeout = 1; LOCK TABLES {%s.%s} %s",
		t->database, t->name, next_lock(&h->load));

	if (rc == 0)
		rc = my_reader_snapshot(reader, NULL, e);
	if (rc == 0)
		rc = my_fetch_place(&h->side, out, e);
	const int unlocked = my_session_run(
		&h->side, "UNLOCK TABLES; SET SESSION lock_wait_timeout = 5",
		rc ? NULL : e);
	if (rc == ERR_PERMISSION)
		return err_about(e, rc, h->loader.table->side->table, NULL);
	return rc ? rc : unlocked;
}

/* Has the snapshot every change of the table that the stream has passed? */
static bool has_caught_up(const struct capture_handle *h, uint64_t place)
{
	uint64_t at = 0;

	return (my_position_order(h->at.file, h->at.pos, &at) && place >= at) ||
	       (place > h->load.written_place &&
		wait_now_ms() - h->begun_ms > VISIBLE_MS);
}

int my_capture_open_snapshot(struct capture_handle *h, struct load_read *r,
			     struct keyless_snapshot *out, struct err *e)
{
	struct load *l = &h->load;
	struct my_load_result *result = &l->results[LOAD_INITIAL];
	struct keyless_snapshot snapshot = {NULL, my_reader_next,
					    my_reader_close};
	struct fetch_place place = {0};
	const int64_t rest_ms = l->n_lock_tries > READ_LOCK_TRIES
					? WRITE_LOCK_RETRY_MS
					: LOAD_RETRY_MS;

	if (h->txn.is_open || h->at.cut_pos || !h->at.file[0] ||
	    (r->tried_ms && wait_now_ms() - r->tried_ms < rest_ms))
		return 0;
	int rc =
		my_reader_open(&h->setup.target, r->table, &snapshot.reader, e);
	if (rc)
		return rc;
	if (!my_reader_has_snapshots(snapshot.reader))
		rc = my_reader_copy(snapshot.reader, next_lock(l), &place, e);
	else if (my_flavour_has_places(&h->side.flavour))
		rc = my_reader_snapshot(snapshot.reader, &place, e);
	else
		rc = snapshot_under_lock(h, snapshot.reader, &place, e);
	r->tried_ms = wait_now_ms();
	if (rc == ERR_BUSY && !l->held_ms)
		l->held_ms = r->tried_ms;
	if (rc || !my_position_order(place.file, place.pos, &result->from) ||
	    !has_caught_up(h, result->from)) {
		my_reader_close(snapshot.reader);
		return rc == ERR_BUSY ? 0 : rc;
	}
	l->held_ms = 0;
	l->n_lock_tries = 0;
	result->to = result->from;
	*out = snapshot;
	return 1;
}
