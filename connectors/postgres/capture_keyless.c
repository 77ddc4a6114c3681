/* The snapshot of a load names the transactions that it contains. */
#include "connectors/postgres/capture_keyless.h"

#include "connectors/postgres/reader.h"

/* So many transactions are remembered before the visible ones are forgotten. */
enum { WRITERS_PRUNED_AT = 4096 };

/* A commit is in the stream before readers see it. A snapshot that lacks a
 * transaction which the stream has already passed would lose its changes. */
static struct load_writer *note_writer(struct load *l, uint64_t xid)
{
	if (!l->n_writers || l->writers[l->n_writers - 1].xid != xid) {
		l->writers = mem_room(l->writers, l->n_writers, &l->cap_writers,
				      sizeof *l->writers);
		l->writers[l->n_writers++] = (struct load_writer){.xid = xid};
	}
	return &l->writers[l->n_writers - 1];
}

void pg_capture_begin_lookup(struct load *l)
{
	for (size_t i = 0; i < l->n_writers; i++)
		l->writers[i].waiters |= LOAD_WAITS_LOOKUP;
}

unsigned pg_capture_waiters(struct load *l, const struct history_snapshot *s)
{
	unsigned waiters = 0;
	size_t n = 0;

	for (size_t i = 0; i < l->n_writers; i++)
		if (!pg_history_sees(s, l->writers[i].xid)) {
			waiters |= l->writers[i].waiters;
			l->writers[n++] = l->writers[i];
		}
	l->n_writers = n;
	return waiters;
}

int pg_capture_prune_writers(struct capture_handle *h, struct err *e)
{
	struct history_snapshot now;
	PGresult *r;

	if (h->load.n_writers < WRITERS_PRUNED_AT)
		return 0;
	int error = pg_capture_side(h, e);

	if (!error)
		error = pg_session_query(&h->side,
					 "select pg_current_snapshot()", &r, e);
	if (error)
		return error;
	if (pg_history_snapshot_parse(PQgetvalue(r, 0, 0), &now)) {
		(void)pg_capture_waiters(&h->load, &now);
		pg_history_snapshot_free(&now);
	}
	PQclear(r);
	return 0;
}

int pg_capture_add(struct capture_handle *h, struct change_writer *w,
		   const struct change_row *row, struct err *e)
{
	struct load *l = &h->load;
	struct load_writer *writer = note_writer(l, h->txn.xid);

	if (!keyless_load_is_due(&h->at.tables, &h->setup, row->table_id)) {
		change_add(w, row);
		return 0;
	}
	writer->waiters |= LOAD_WAITS_KEYLESS;
	return keyless_load_add(&l->keyless, w, row,
				pg_history_sees(&l->point.snapshot, h->txn.xid),
				e);
}

/* 1: the load has begun; 0: not yet, try again soon. */
static int open_snapshot(struct capture_handle *h, struct err *e)
{
	struct load *l = &h->load;
	struct keyless_snapshot snapshot = {NULL, pg_reader_next,
					    pg_reader_close};

	if (h->at.cut_lsn || h->is_anchor_due ||
	    (l->read_at_ms && wait_now_ms() - l->read_at_ms < LOAD_RETRY_MS))
		return 0;
	int rc = pg_reader_open(&h->setup.target, l->fetch.table,
				&snapshot.reader, e);
	if (rc)
		return rc;
	rc = pg_reader_snapshot(snapshot.reader, &l->history, &l->point, e);
	l->read_at_ms = wait_now_ms();
	if (rc > 0 && l->point.snapshot.xmax > l->newest_xid)
		l->newest_xid = l->point.snapshot.xmax;
	if (rc <= 0 ||
	    (pg_capture_waiters(l, &l->point.snapshot) & LOAD_WAITS_KEYLESS)) {
		pg_reader_close(snapshot.reader);
		return rc < 0 && rc != ERR_BUSY ? rc : 0;
	}
	keyless_load_begin(&l->keyless, l->fetch.table, &snapshot);
	return 1;
}

int pg_capture_keyless_step(struct capture_handle *h, struct position_table *at,
			    const struct load_room *room, struct err *e)
{
	struct load *l = &h->load;
	int rc = l->keyless.table ? 1 : open_snapshot(h, e);

	if (rc <= 0)
		return rc;
	const struct keyless_step step = {
		.room = room,
		.at = at,
		.count = &l->count,
		.origin = {.txn_id = l->point.snapshot.xmax,
			   .at = l->point.ready_lsn,
			   .load = load_ends(&h->at.tables, &h->setup, at)},
		.is_passed = h->passed_lsn >= l->point.ready_lsn};

	rc = keyless_load_step(&l->keyless, &step, e);
	if (rc == 0)
		pg_capture_push(h, &l->read_at_ms);
	if (rc <= 0)
		return rc;
	h->given_lsn = 0; /* progress, though no row may have passed */
	if (at->state == POSITION_LOADED)
		l->fetch = (struct fetch){0};
	return 0;
}
