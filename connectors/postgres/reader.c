#include "connectors/postgres/reader.h"

#include <stdlib.h>

#include "connectors/common/stream/load.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/postgres/collation.h"
#include "connectors/postgres/fetch.h"
#include "connectors/postgres/foreign.h"
#include "connectors/postgres/orphans.h"
#include "connectors/postgres/rows.h"
#include "connectors/postgres/session_pool.h"
#include "connectors/postgres/sql.h"
#include "connectors/postgres/standby.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* The first rows of a table: how large they are is not known. */
	READER_ROWS_FIRST = 4, /* they may be large */
};

struct reader_handle {
	struct options options;
	struct wait_bell bell;
	struct session own;
	struct session *session; /* `own`, or a borrowed one */
	/* While it is open, scans and checksums read it. */
	struct standby standby;
	bool wants_standby; /* it is opened by the next of those */
	struct schema_table schema;
	struct fetch fetch;
	struct value_buf behind; /* key of the last row that was given */
	struct value_buf key;    /* of the row at hand */
	struct value_buf last;   /* of the range of pg_reader_select */
	size_t limit;
	size_t checksum_rows; /* of the checksum that was started */
	bool is_scanning;     /* a table without a key, in a transaction */
	bool must_split;      /* its scan is to be split into ranges */
	struct fetch_pages pages;
	struct orphan_keys orphan_keys;
	struct arena schema_arena, arena;
};

/* If a table has grown since it was analyzed, the server expects few rows after
 * a key, and would read and sort all of them for each page. */
static const char plan_settings[] =
	"set enable_bitmapscan = off; set enable_seqscan = off";

static struct session_spec reader_spec(const struct reader_handle *h)
{
	return (struct session_spec){.options = &h->options,
				     .bell = &h->bell,
				     .kind = SESSION_PLAIN,
				     .name = "synod:compare",
				     .is_local = true,
				     .is_reader = true};
}

static int log_in(struct reader_handle *h, struct err *e)
{
	const struct session_spec spec = reader_spec(h);
	int error = wait_bell_open(&h->bell, e);

	if (!error)
		error = pg_session_acquire(h->session, &spec, e);
	return error ? error : pg_session_run(h->session, plan_settings, e);
}

/* -- the standby ----------------------------------------------------------- */
void pg_reader_allow_standby(struct reader_handle *h)
{
	h->wants_standby = true;
}

static struct session *scan_session(struct reader_handle *h)
{
	return pg_session_is_open(&h->standby.session) ? &h->standby.session
						       : h->session;
}

/* Call it with the result of a read. Returns true if that has failed on the
 * standby, in which case the reader goes on with the primary. */
static bool leave_failed_standby(struct reader_handle *h, int rc,
				 const struct err *why)
{
	if (rc >= 0 || rc == ERR_CLOSED || scan_session(h) == h->session)
		return false;
	/* Any other error is about the table, and the primary has it, too. */
	if (why && (rc == ERR_NETWORK || rc == ERR_TIMEOUT || rc == ERR_BUSY))
		standby_rest(&h->options.standby, why);
	pg_standby_close(&h->standby);
	h->is_scanning = false;
	return true;
}

/* Opens the standby if it is wanted and usable. */
static int choose_scan_session(struct reader_handle *h, struct err *e)
{
	const struct session_spec spec = reader_spec(h);
	const bool is_wanted = h->wants_standby;
	struct err why = {0};
	uint64_t mark = 0;

	h->wants_standby = false;
	if (!is_wanted || !standby_is_available(&h->options.standby))
		return 0;
	int error = pg_standby_mark(h->session, &mark, e);

	if (error)
		return error;
	error = pg_standby_open(&h->standby, &spec, h->session, &why);
	if (!error)
		error = pg_standby_await(&h->standby, mark, STANDBY_LAG_MS,
					 &why);
	if (!error)
		error = pg_session_run(&h->standby.session, plan_settings,
				       &why);
	if (!error)
		return 0;
	pg_standby_close(&h->standby);
	if (error == ERR_CLOSED)
		return err_copy(e, &why);
	standby_rest(&h->options.standby, &why);
	return 0;
}

/* -- tables ---------------------------------------------------------------- */
static int end_scan(struct reader_handle *h, struct err *e)
{
	const bool was_scanning = h->is_scanning;

	h->is_scanning = false;
	return was_scanning ? pg_session_run(scan_session(h), "rollback", e)
			    : 0;
}

int pg_reader_turn(struct reader_handle *h, const struct connector_table *t,
		   struct err *e)
{
	const int ended = end_scan(h, e);

	if (ended)
		return ended;
	pg_standby_close(&h->standby);
	h->wants_standby = false;
	arena_clear(&h->schema_arena);
	h->fetch = (struct fetch){t, &h->schema};
	h->limit = READER_ROWS_FIRST;
	h->behind.len = 0;
	h->must_split = false;
	h->pages = (struct fetch_pages){0};
	h->orphan_keys = (struct orphan_keys){0};
	int error = pg_schema_read(h->session, t->side->table, &h->schema_arena,
				   &h->schema, e);
	if (error == ERR_NOTFOUND)
		return connector_table_gone(t, e);
	if (!error)
		error = pg_schema_match(&h->schema, t, e);
	if (!error)
		error = pg_collation_read(h->session, t, e);
	return error;
}

static struct reader_handle *new_reader(struct session *session)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	h->session = session ? session : &h->own;
	arena_init(&h->schema_arena, (size_t)16 << 10);
	arena_init(&h->arena, (size_t)64 << 10);
	return h;
}

int pg_reader_open_on(struct session *session,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(session);
	const int error = pg_reader_turn(h, table, e);

	if (error)
		pg_reader_close(h);
	else
		*out = h;
	return error;
}

int pg_reader_open_beside(struct reader_handle *h,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e)
{
	return pg_reader_open_on(h->session, table, out, e);
}

int pg_reader_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(NULL);
	int error = pg_options_read(&h->options, t, e);
	if (!error)
		error = log_in(h, e);
	if (!error)
		error = pg_reader_turn(h, table, e);
	if (error)
		pg_reader_close(h);
	else
		*out = h;
	return error;
}

void pg_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	pg_session_release(&h->own);
	pg_standby_close(&h->standby);
	wait_bell_close(&h->bell);
	value_buf_free(&h->behind);
	value_buf_free(&h->key);
	value_buf_free(&h->last);
	arena_free(&h->arena);
	arena_free(&h->schema_arena);
	pg_options_clear(&h->options);
	free(h);
}

/* -- rows ------------------------------------------------------------------ */
/* Each with its key in `behind`, which holds the last one afterwards. */
static int pour_rows(struct reader_handle *h, const PGresult *r,
		     const struct reader_sink *sink, struct err *e)
{
	const struct connector_table *t = h->fetch.table;
	uint32_t n = (uint32_t)t->table->n_fields;
	int n_rows = pg_fetch_count(r);

	for (int i = 0; i < n_rows; i++) {
		const struct fetch_row from = {r, i, &h->arena};
		struct value *values;
		arena_clear(&h->arena);
		pg_fetch_row(&h->fetch, &from, &values);
		int where = where_is_met(t, values, n, e);
		if (where < 0)
			return where;
		h->key.len = 0;
		fold_key(t->table, values, &h->key);
		/* Nobody else can have a row without one. */
		if (h->key.len == 0)
			continue;
		h->behind.len = 0;
		value_buf_put(&h->behind, h->key.data, h->key.len);
		const struct reader_row row = {
			.key = {h->behind.data, h->behind.len},
			.values = values,
			.n_values = n,
			.is_in = where == WHERE_TRUE};
		sink->row(sink->ctx, &row);
	}
	h->limit = load_next_limit(h->limit, SIZE_MAX, (size_t)n_rows,
				   pg_fetch_bytes(r));
	return n_rows;
}

int pg_reader_snapshot(struct reader_handle *h, const struct history *history,
		       struct fetch_point *out, struct err *e)
{
	PGresult *r = NULL;
	int rc = pg_fetch_scan_begin(&h->fetch, scan_session(h), &h->pages, &r,
				     e);

	h->is_scanning = true;
	if (rc == 0 && out)
		rc = pg_fetch_judge(pg_fetch_snapshot(r), h->session, history,
				    out, e);
	PQclear(r);
	return rc;
}

static int begin_range(struct reader_handle *h, struct err *e)
{
	const int rc =
		h->must_split ? pg_fetch_first_pages(&h->fetch, scan_session(h),
						     &h->pages, e)
			      : 0;

	h->must_split = false;
	return rc ? rc : pg_reader_snapshot(h, NULL, NULL, e);
}

/* 1: another one follows. */
static int end_range(struct reader_handle *h, struct err *e)
{
	const int rc = end_scan(h, e);

	h->pages.first += h->pages.n;
	return rc ? rc : h->pages.n && h->pages.first < h->pages.n_total;
}

static int scan_next(struct reader_handle *h, uint32_t limit,
		     const struct reader_sink *sink, struct err *e)
{
	PGresult *r = NULL;
	int n = h->is_scanning ? 0 : begin_range(h, e);

	if (n == 0)
		n = pg_fetch_scan(scan_session(h), limit, &r, e);
	if (n == 0)
		n = pour_rows(h, r, sink, e);
	PQclear(r);
	if (n < 0)
		return n;
	return (uint32_t)n < limit ? end_range(h, e) : 1;
}

int pg_reader_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e)
{
	uint32_t limit = (uint32_t)(max < h->limit ? max : h->limit);
	const struct fetch_from from = {.key = {h->behind.data, h->behind.len},
					.limit = limit ? limit : 1,
					.arena = &h->arena};
	PGresult *r;
	int n = choose_scan_session(h, e);

	if (n)
		return n;
	/* Without a key, the scan cannot continue on another server. */
	if (keyless_is(h->fetch.table->table)) {
		n = scan_next(h, from.limit, sink, e);
		(void)leave_failed_standby(h, n, e);
		return n;
	}
	arena_clear(&h->arena);
	n = pg_fetch_behind(&h->fetch, scan_session(h), &from, &r, e);
	if (leave_failed_standby(h, n, e))
		n = pg_fetch_behind(&h->fetch, h->session, &from, &r, e);
	if (n)
		return n;
	n = pour_rows(h, r, sink, e);
	PQclear(r);
	return n < 0 ? n : (uint32_t)n >= from.limit;
}

int pg_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e)
{
	size_t done = 0, limit = READER_ROWS_FIRST;

	/* A search moves no scan that is under way. */
	struct value_buf behind = h->behind;
	h->behind = (struct value_buf){0};
	int error = 0;
	while (done < n && error >= 0) {
		size_t some = n - done < limit ? n - done : limit;
		const struct fetch_keys these = {
			.list = keys + done, .n = some, .arena = &h->arena};
		PGresult *r;
		arena_clear(&h->arena);
		error = pg_fetch_these(&h->fetch, h->session, &these, &r, e);
		if (error)
			break;
		error = pour_rows(h, r, sink, e);
		PQclear(r);
		done += some;
		limit = h->limit;
	}
	value_buf_free(&h->behind);
	h->behind = behind;
	return error < 0 ? error : 0;
}

int pg_reader_find_by(struct reader_handle *h, const struct reader_match *match,
		      const struct reader_sink *sink, struct err *e)
{
	PGresult *r = NULL;
	/* Before version 18, only a bitmap scan uses an index for an OR. */
	const bool has_or = match->n_tuples > 1;
	int rc = has_or ? pg_session_run(h->session,
					 "set enable_bitmapscan = on", e)
			: 0;

	if (rc == 0)
		rc = pg_fetch_matching(&h->fetch, h->session, match, &r, e);
	if (rc == 0 && has_or)
		rc = pg_session_run(h->session, plan_settings, e);
	if (rc == 0)
		rc = pour_rows(h, r, sink, e);
	PQclear(r);
	return rc < 0 ? rc : 0;
}

int pg_reader_referrers(struct reader_handle *h,
			const struct apply_referrers *to, struct err *e)
{
	return pg_foreign_referrers(h->session, to, e);
}

void pg_reader_seek(struct reader_handle *h, struct bytes after)
{
	value_buf_set(&h->behind, after);
	h->must_split = keyless_is(h->fetch.table->table);
}

/* Into h->last; empty if the table ends before. */
static int find_range_end(struct reader_handle *h, size_t n_rows, struct err *e)
{
	const struct fetch_range range = {
		.from = {.key = value_buf_view(&h->behind),
			 .limit = (uint32_t)n_rows,
			 .arena = &h->arena},
		.wants_end = true};
	PGresult *r = NULL;
	struct value *values;

	arena_clear(&h->arena);
	h->last.len = 0;
	int error = pg_fetch_range(&h->fetch, h->session, &range, &r, e);

	if (!error && pg_fetch_count(r) > 0) {
		pg_fetch_row(&h->fetch, &(struct fetch_row){r, 0, &h->arena},
			     &values);
		fold_key(h->fetch.table->table, values, &h->last);
		if (h->last.len == 0)
			error = load_refuse_key(h->fetch.table, e);
	}
	PQclear(r);
	return error;
}

/* 1: the range may have more rows. */
static int select_some(struct reader_handle *h, size_t limit,
		       const struct reader_sink *sink, struct err *e)
{
	const struct fetch_range range = {
		.from = {.key = value_buf_view(&h->behind),
			 .limit = (uint32_t)limit,
			 .arena = &h->arena},
		.last = value_buf_view(&h->last)};
	PGresult *r = NULL;

	arena_clear(&h->arena);
	int n = pg_fetch_range(&h->fetch, h->session, &range, &r, e);

	if (n == 0)
		n = pour_rows(h, r, sink, e);
	PQclear(r);
	if (n < 0 || (size_t)n < limit)
		return n < 0 ? n : 0;
	return h->key.len ? 1 : load_refuse_key(h->fetch.table, e);
}

int pg_reader_select(struct reader_handle *h, struct reader_selection *range,
		     const struct reader_sink *sink, struct err *e)
{
	value_buf_set(&h->behind, range->after);
	const int error = find_range_end(h, range->max_rows, e);
	int rc = error ? error : 1;

	for (size_t left = range->max_matches; rc > 0 && left > 0;) {
		const size_t limit = left < h->limit ? left : h->limit;

		rc = select_some(h, limit, sink, e);
		left -= limit;
	}
	range->last = value_buf_view(rc > 0 ? &h->behind : &h->last);
	return rc < 0 ? rc : 0;
}

/* Both write the condition for the rows after h->behind, and set h->last. */
static int choose_key_range(struct reader_handle *h, size_t n_rows,
			    struct sql *where, struct err *e)
{
	int error = find_range_end(h, n_rows, e);
	const struct fetch_from after = {value_buf_view(&h->behind),
					 .arena = &h->arena};
	const struct fetch_from last = {value_buf_view(&h->last),
					.arena = &h->arena};

	sql_add(where, " where true");
	if (!error)
		error = pg_fetch_add_key_bound(&h->fetch, ">", &after, where,
					       e);
	return error ? error
		     : pg_fetch_add_key_bound(&h->fetch, "<=", &last, where, e);
}

static int choose_page_range(struct reader_handle *h, struct sql *where,
			     struct err *e)
{
	struct value_reader after = value_reader(value_buf_view(&h->behind));
	struct fetch_pages pages = {0};
	const int error =
		pg_fetch_first_pages(&h->fetch, h->session, &pages, e);

	h->last.len = 0;
	if (error || pages.n == 0) {
		sql_add(where, " where true");
		return error;
	}
	pages.first = h->behind.len ? value_read_varint(&after) : 0;
	pg_fetch_add_pages(&pages, where);
	if (pages.first + pages.n < pages.n_total)
		value_buf_varint(&h->last, pages.first + pages.n);
	return 0;
}

int pg_reader_check_keys(struct reader_handle *h,
			 struct reader_key_check *check, struct err *e)
{
	struct orphan_keys *keys = &h->orphan_keys;
	struct sql where = {0};
	int error = keys->list
			    ? 0
			    : pg_orphans_read_keys(&h->fetch, h->session,
						   &h->schema_arena, keys, e);

	pg_orphans_choose_keys(keys, check->only_parent);
	if (error || keys->n == 0)
		return error;
	value_buf_set(&h->behind, check->after);
	error = keyless_is(h->fetch.table->table)
			? choose_page_range(h, &where, e)
			: choose_key_range(h, check->max_rows, &where, e);
	if (!error)
		error = pg_orphans_find(keys, where.text, check, e);
	sql_free(&where);
	check->last = value_buf_view(&h->last);
	return error;
}

int pg_reader_checksum_start(struct reader_handle *h,
			     const struct reader_range *range, struct err *e)
{
	int error = choose_scan_session(h, e);

	h->checksum_rows = range->max_rows;
	if (!error)
		error = pg_fetch_checksum_start(&h->fetch, scan_session(h),
						range, e);
	(void)leave_failed_standby(h, error, e);
	return error;
}

int pg_reader_checksum_finish(struct reader_handle *h,
			      struct reader_checksum *out, struct err *e)
{
	struct fetch_checksum sum = {.max_rows = h->checksum_rows,
				     .arena = &h->arena,
				     .last = &h->key};

	arena_clear(&h->arena);
	h->key.len = 0;
	const int error =
		pg_fetch_checksum_finish(&h->fetch, scan_session(h), &sum, e);

	(void)leave_failed_standby(h, error, e);
	if (!error)
		*out = (struct reader_checksum){sum.n_rows, sum.sum,
						value_buf_view(&h->key)};
	return error;
}

uint64_t pg_reader_estimate(struct reader_handle *h)
{
	return pg_fetch_estimate(&h->fetch, h->session);
}

void pg_reader_interrupt(struct reader_handle *h)
{
	wait_bell_ring(&h->bell);
}
