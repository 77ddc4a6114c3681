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
	const struct fetch_point *point = &l->results[LOAD_INITIAL].point;
	struct load_writer *writer = note_writer(l, h->txn.xid);

	if (!keyless_load_is_due(&h->at.tables, &h->setup, row->table_id)) {
		change_add(w, row);
		return 0;
	}
	writer->waiters |= LOAD_WAITS_KEYLESS;
	return keyless_load_add(&h->loader.keyless, w, row,
				pg_history_sees(&point->snapshot, h->txn.xid),
				e);
}

int pg_capture_open_snapshot(struct capture_handle *h, struct load_read *r,
			     struct keyless_snapshot *out, struct err *e)
{
	struct load *l = &h->load;
	struct pg_load_result *result = &l->results[LOAD_INITIAL];
	const struct history_snapshot *snapshot = &result->point.snapshot;
	struct reader_handle *reader = NULL;

	if (h->at.cut_lsn || h->is_anchor_due ||
	    (r->tried_ms && wait_now_ms() - r->tried_ms < LOAD_RETRY_MS))
		return 0;
	int rc = pg_reader_open(&h->setup.target, r->table, &reader, e);
	if (rc)
		return rc;
	rc = pg_reader_snapshot(reader, &l->history, &result->point, e);
	r->tried_ms = result->pushed_ms = wait_now_ms();
	if (rc > 0 && snapshot->xmax > l->newest_xid)
		l->newest_xid = snapshot->xmax;
	if (rc <= 0 || (pg_capture_waiters(l, snapshot) & LOAD_WAITS_KEYLESS)) {
		pg_reader_close(reader);
		return rc < 0 && rc != ERR_BUSY ? rc : 0;
	}
	*out = (struct keyless_snapshot){reader, pg_reader_next,
					 pg_reader_close};
	return 1;
}
