#include "connectors/postgres/load.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/postgres/capture_keyless.h"
#include "connectors/postgres/catalog_cache.h"
#include "connectors/postgres/foreign.h"
#include "connectors/postgres/load_ahead.h"
#include "proto/definition.pb-c.h"

/* The first look-up is small, because the size of the rows is not known. */
enum { LOOKUP_KEYS_FIRST = 4, LOOKUP_KEYS_MAX = 500 };

/* -- tables ---------------------------------------------------------------- */
struct fetch pg_load_table(const struct capture_handle *h,
			   const struct connector_table *t)
{
	return (struct fetch){t, t ? &h->schemas[t - h->setup.tables] : NULL};
}

/* A trigger can depend on another table, for example by rejecting the rows of a
 * closed month. The order is only a hint, so errors are ignored. */
static void read_trigger_references(struct capture_handle *h, size_t table,
				    struct foreign_keys *found)
{
	static const char query[] =
		"select prosrc from pg_trigger t "
		"join pg_proc p on p.oid = tgfoid "
		"where tgrelid = $1::oid and not tgisinternal "
		"and tgenabled in ('O', 'A') order by tgname";
	char oid[16];
	PGresult *r = NULL;

	snprintf(oid, sizeof oid, "%u", h->schemas[table].oid);
	if (pg_session_query_with(&h->side, query, oid, &r, NULL))
		return;
	for (int i = 0; i < PQntuples(r); i++)
		foreign_keys_add_trigger(
			found, h->setup.tables, h->setup.n_tables,
			&h->setup.tables[table], PQgetvalue(r, i, 0));
	PQclear(r);
}

static void order_loads(struct capture_handle *h, size_t *out)
{
	struct foreign_keys found = {.arena = &h->schema_arena};
	const size_t n = h->setup.n_tables;
	int error = pg_catalog_begin_task(&h->side, h->setup.tables, n, NULL);

	for (size_t i = 0; i < n && !error; i++) {
		const struct foreign_spec spec = {
			.session = &h->side,
			.tables = h->setup.tables,
			.n = n,
			.name = h->setup.tables[i].side->table};
		if (h->schemas[i].refers)
			error = pg_foreign_read(&spec, h->schemas[i].oid,
						&found, NULL);
	}
	pg_catalog_end(&h->side);
	for (size_t i = 0; i < n; i++)
		if (h->schemas[i].is_watched)
			read_trigger_references(h, i, &found);
	foreign_keys_order(&found, h->setup.tables, n, out);
}

static uint64_t estimate_rows(struct capture_handle *h, size_t place)
{
	const struct fetch f = pg_load_table(h, &h->setup.tables[place]);

	return pg_fetch_estimate(&f, &h->side);
}

static int may_read_table(struct capture_handle *h,
			  const struct connector_table *t, struct err *e)
{
	return pg_capture_may_read(h, (size_t)(t - h->setup.tables), e);
}

static int begin_table_load(struct capture_handle *h,
			    const struct connector_table *t, struct err *e)
{
	pg_load_forget_marks(&h->load.standby);
	pg_spans_choose(h, position_find(&h->at.tables, t->table->id));
	return 0;
}

/* -- reading --------------------------------------------------------------- */
static const char nudge_sql[] =
	"select pg_logical_emit_message(true, 'synod', '')";

static bool is_session_broken(int error)
{
	return error == ERR_NETWORK || error == ERR_TIMEOUT ||
	       error == ERR_CLOSED;
}

int pg_load_flush(struct load *l, struct session *s,
		  const struct fetch_point *point, struct err *e)
{
	struct err why = {0};

	if (!point->is_unflushed || l->is_flush_denied)
		return 0;
	const int error = pg_session_run(s, nudge_sql, &why);

	if (is_session_broken(error))
		return err_set(e, error, "%s", why.text);
	l->is_flush_denied = error != 0;
	return 0;
}

int pg_load_nudge(struct session *s, struct err *e)
{
	struct err why = {0};
	const int error = pg_session_run(s, nudge_sql, &why);

	/* If the source is read-only, the stream moves when others write. */
	return is_session_broken(error) ? err_copy(e, &why) : 0;
}

/* Unless a table is being resynchronized, its history begins with the look-up,
 * and lacks an earlier commit that still waits for a standby. */
static bool lacks_earlier_commit(struct capture_handle *h,
				 const struct load_read *r,
				 const struct history_snapshot *snapshot)
{
	return (pg_capture_waiters(&h->load, snapshot) & LOAD_WAITS_LOOKUP) &&
	       !position_in_resync(
		       position_find(&h->at.tables, r->table->table->id));
}

/* Relates a new result to the stream. Returns 0 if the history cannot decide
 * which of its rows are outdated. `mark` replaces the result's own snapshot,
 * unless it is NULL. */
static int accept_result(struct capture_handle *h, struct load_read *r,
			 const char *mark, struct err *e)
{
	struct load *l = &h->load;
	struct pg_load_result *result = &l->results[r->purpose];
	const struct history_snapshot *snapshot = &result->point.snapshot;
	int rc = pg_fetch_judge(mark ? mark : pg_fetch_snapshot(result->rows),
				&h->side, &l->history, &result->point, e);

	if (snapshot->xmax > l->newest_xid)
		l->newest_xid = snapshot->xmax;
	if (rc <= 0)
		return rc;
	if (r->purpose == LOAD_LOOKUP && lacks_earlier_commit(h, r, snapshot))
		return 0;
	rc = pg_load_flush(l, &h->side, &result->point, e);
	if (rc)
		return rc;
	uint64_t xmin = pg_load_keep_marks(&l->standby, snapshot->xmin);

	if (h->loader.is_external && l->retained_xmin < xmin)
		xmin = l->retained_xmin;
	/* A look-up must not prune, because an older chunk may be waiting. */
	if (r->purpose == LOAD_INITIAL)
		history_prune(&l->history, xmin);
	r->n_rows = (size_t)pg_fetch_count(result->rows);
	r->bytes = pg_fetch_bytes(result->rows);
	result->pushed_ms = wait_now_ms();
	h->asked_ms = 0;
	return 1;
}

/* Returns 1, or 0 if the caller must read the chunk, or an error. */
static int take_ahead_result(struct capture_handle *h, struct load_read *r,
			     struct err *e)
{
	PGresult **rows = &h->load.results[r->purpose].rows;
	const size_t limit = r->limit;
	void *result = NULL;
	int rc = read_ahead_take(&h->loader.ahead, r, &result, e);

	if (rc <= 0)
		return rc;
	*rows = result;
	rc = accept_result(h, r, NULL, e);
	if (rc)
		return rc;
	PQclear(*rows);
	*rows = NULL;
	read_ahead_reject(&h->loader.ahead);
	r->limit = limit;
	return 0;
}

static int select_chunk(struct capture_handle *h, struct load_read *r,
			struct err *e)
{
	const struct fetch f = pg_load_table(h, r->table);
	const struct fetch_from from = {.key = r->after,
					.limit = (uint32_t)r->limit,
					.arena = &r->arena};
	struct pg_load_standby *s = &h->load.standby;
	PGresult **rows = &h->load.results[r->purpose].rows;
	struct err why = {0};
	int rc = pg_load_choose_server(h, e);

	if (rc == LOAD_ON_STANDBY) {
		rc = pg_fetch_behind(&f, &s->standby.session, &from, rows,
				     &why);
		rc = pg_load_check_standby(h, rc, &why, e);
		if (rc > 0)
			rc = accept_result(h, r, s->passed.snapshot, e);
	} else if (rc == LOAD_ON_PRIMARY &&
		   (rc = take_ahead_result(h, r, e)) == 0) {
		rc = pg_fetch_behind(&f, &h->side, &from, rows, e);
		if (rc == 0)
			rc = accept_result(h, r, NULL, e);
	}
	r->is_last = r->n_rows < r->limit;
	return rc;
}

static int select_by_keys(struct capture_handle *h, struct load_read *r,
			  struct err *e)
{
	const struct fetch f = pg_load_table(h, r->table);
	const struct fetch_keys keys = {.list = r->keys,
					.n = r->n_keys,
					.arena = &r->arena,
					.wants_writer = r->writer != 0};
	int rc = pg_fetch_these(&f, &h->side, &keys,
				&h->load.results[r->purpose].rows, e);

	if (rc == 0)
		rc = accept_result(h, r, NULL, e);
	/* pg_load_step does the same for all errors of the load. */
	return r->purpose == LOAD_LOOKUP ? pg_capture_excuse_read(h, &f, rc)
					 : rc;
}

/* An ID that seems to be in the future is from before a wraparound. */
static enum load_age age_of_row(const struct pg_load_result *result,
				const struct load_read *r)
{
	const uint64_t next = result->point.snapshot.xmax;
	const uint64_t since = pg_history_full_xid((uint32_t)r->writer, next);
	const uint64_t xid = pg_history_full_xid(
		pg_fetch_writer(result->rows, (int)r->next_row), next);

	return xid > since && xid < next ? LOAD_AGE_NEWER : LOAD_AGE_OLDER;
}

static int decode_result_row(struct capture_handle *h, struct load_read *r,
			     struct load_row *row, struct err *e)
{
	const struct pg_load_result *result = &h->load.results[r->purpose];
	const struct fetch f = pg_load_table(h, r->table);
	const struct fetch_row from = {result->rows, (int)r->next_row,
				       &r->arena};

	if (r->next_row == r->n_rows)
		return 0;
	pg_fetch_row(&f, &from, &row->values);
	if (r->writer)
		row->age = age_of_row(result, r);
	return 1;
}

static void release_result(struct capture_handle *h, const struct load_read *r)
{
	struct pg_load_result *result = &h->load.results[r->purpose];

	PQclear(result->rows);
	result->rows = NULL;
	pg_fetch_point_free(&result->point);
}

/* -- the stream ------------------------------------------------------------ */
static bool has_passed_result(const struct capture_handle *h,
			      const struct load_read *r)
{
	return h->passed_lsn >= h->load.results[r->purpose].point.ready_lsn;
}

static enum load_progress await_stream(struct capture_handle *h,
				       const struct load_read *r)
{
	if (has_passed_result(h, r))
		return LOAD_READY;
	pg_capture_push(h, &h->load.results[r->purpose].pushed_ms);
	return LOAD_WAIT;
}

static enum history_verdict check_result_row(struct capture_handle *h,
					     const struct load_read *r,
					     struct bytes key)
{
	struct load *l = &h->load;
	const uint32_t id = r->table->table->id;
	const enum history_verdict verdict = pg_history_judge(
		&l->history, id, key, &l->results[r->purpose].point.snapshot);

	/* The whole row is emitted now, so later spans need not re-read it. */
	if (verdict == HISTORY_NEWEST && r->purpose == LOAD_INITIAL &&
	    h->loader.is_external)
		pg_history_settle(&l->history, id, key);
	return verdict;
}

static void locate_result(struct capture_handle *h, const struct load_read *r,
			  struct origin_place *out)
{
	const struct fetch_point *point = &h->load.results[r->purpose].point;

	out->at = point->ready_lsn;
	if (r->purpose == LOAD_INITIAL)
		out->txn_id = point->snapshot.xmax;
	else
		out->commit_before = h->at.anchor.lsn;
}

/* -- the driver ------------------------------------------------------------ */
static const struct load_source pg_load_source = {
	.read_chunk = select_chunk,
	.read_keys = select_by_keys,
	.next = decode_result_row,
	.release = release_result,
	.n_keys_first = LOOKUP_KEYS_FIRST,
	.n_keys_max = LOOKUP_KEYS_MAX,
	.await = await_stream,
	.check = check_result_row,
	.open_snapshot = pg_capture_open_snapshot,
	.origin = locate_result,
	.may_read = may_read_table,
	.order = order_loads,
	.estimate = estimate_rows,
	.begin_table = begin_table_load,
};

void pg_load_init(struct capture_handle *h)
{
	loader_init(&h->loader, &pg_load_source, h, &h->setup, &h->at.tables);
	h->loader.ahead = (struct read_ahead){
		.source = &pg_ahead_source, .handle = h, .bell = &h->bell};
	history_init(&h->load.history, 0);
}

void pg_load_free(struct capture_handle *h)
{
	loader_free(&h->loader);
	pg_fetch_point_free(&h->load.results[LOAD_INITIAL].point);
	pg_load_leave_standby(&h->load.standby);
	history_free(&h->load.history);
	free(h->load.writers);
}

int pg_load_start(struct load *l, struct session *s, struct err *e)
{
	l->n_writers = 0;
	l->retained_xmin = 0;
	const int error = pg_session_number(
		s, "select pg_snapshot_xmax(pg_current_snapshot())",
		&l->newest_xid, e);
	if (error)
		return error;
	history_free(&l->history);
	/* An earlier capture may have read the changes of older transactions,
	 * so a snapshot must see all of them as ended. */
	history_init(&l->history, l->newest_xid - 1);
	return 0;
}

int pg_capture_probe(struct capture_handle *h,
		     const struct capture_probe *probe, struct err *e)
{
	const int rc = loader_lookup_begin(&h->loader, probe, e);

	if (rc <= 0)
		return rc;
	pg_capture_begin_lookup(&h->load);
	/* The rows of a partition that was just dropped are not lost, so the
	 * catalog is checked first. */
	if (probe->are_lost)
		h->looked_ms = 0;
	return 0;
}

bool pg_load_is_due(const struct capture_handle *h)
{
	const struct loader *l = &h->loader;

	if (h->txn.is_open)
		return false;
	if (l->answer.is_open)
		return has_passed_result(h, &l->answer);
	if (l->table && tracker_is_behind(&h->tracker,
					  (size_t)(l->table - h->setup.tables)))
		return false;
	return (l->chunk.is_open && has_passed_result(h, &l->chunk)) ||
	       pg_spans_are_due(h);
}

static int step_lookup(struct capture_handle *h, const struct load_room *room,
		       struct err *e)
{
	int rc = pg_capture_side(h, e);

	if (rc == 0)
		rc = loader_lookup_step(&h->loader, room, e);
	if (rc < 0)
		return rc;
	if (loader_lookup_is_answered(&h->loader)) {
		loader_lookup_end(&h->loader);
		h->given_lsn = 0; /* report the position at once */
	}
	return 0;
}

static int step_initial_load(struct capture_handle *h,
			     const struct load_room *room, struct err *e)
{
	struct loader *l = &h->loader;
	/* An open chunk also waits for a pending schema change. */
	int rc = l->chunk.is_open ? may_read_table(h, l->table, e)
				  : loader_choose(l, e);

	if (!l->table)
		pg_load_leave_standby(&h->load.standby);
	if (rc <= 0)
		return rc;
	rc = pg_capture_side(h, e);
	if (rc)
		return rc;
	if (h->spans.is_on && loader_is_idle(l))
		return pg_spans_step(
			h, position_find(&h->at.tables, l->table->table->id),
			room->w, e);
	rc = loader_step(l, room, e);
	if (rc > 0)
		h->given_lsn = 0; /* report the position at once */
	return rc < 0 ? rc : 0;
}

int pg_load_step(struct capture_handle *h, const struct load_room *room,
		 struct err *e)
{
	int rc = h->loader.lookup.table ? step_lookup(h, room, e) : 0;

	/* Reading a chunk would prune history that an open answer needs. */
	if (rc || h->loader.answer.is_open)
		return rc;
	rc = step_initial_load(h, room, e);
	const struct fetch f = pg_load_table(h, h->loader.table);

	return pg_capture_excuse_read(h, &f, rc);
}
