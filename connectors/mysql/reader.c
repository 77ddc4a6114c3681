#include "connectors/mysql/reader.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/digest.h"
#include "connectors/common/stream/load.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/mysql/collation.h"
#include "connectors/mysql/fetch.h"
#include "connectors/mysql/filter.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/session_pool.h"
#include "connectors/mysql/standby.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum {
	/* Rows of one answer; the first, whose rows may be large. */
	READER_ROWS_MAX = 8000,
	READER_ROWS_FIRST = 4, /* they may be large */
	/* Looked up with one statement. */
	READER_KEYS_MAX = 100,
	/* A stored scan may exceed the plan's size limit by this factor. */
	STORED_GROWTH = 4,
};

struct reader_handle {
	struct my_options options;
	struct wait_bell bell;
	struct my_session own;
	struct my_session *session; /* `own`, or a borrowed one */
	bool is_locking;            /* within my_reader_find_locked */
	/* While it is open, scans and checksums read it. */
	struct my_standby standby;
	bool wants_standby; /* it is opened by the next of those */
	struct my_schema_table schema;
	struct fetch fetch;
	struct foreign_keys
		foreign_keys;  /* without an arena until they are read */
	struct value_buf at;   /* key of the last row */
	struct value_buf key;  /* of the row at hand */
	struct value_buf last; /* of the range of my_reader_select */
	size_t limit;
	MYSQL_RES *scan; /* all rows of a table without a key; or NULL */
	struct arena arena, row_arena;
};

static struct my_session_spec reader_spec(const struct reader_handle *h)
{
	return (struct my_session_spec){.options = &h->options,
					.bell = &h->bell,
					.name = "synod:compare"};
}

/* -- the standby ----------------------------------------------------------- */
void my_reader_allow_standby(struct reader_handle *h)
{
	h->wants_standby = my_schema_is_transactional(&h->schema) &&
			   !my_schema_needs_sort(&h->schema);
}

static struct my_session *scan_session(struct reader_handle *h)
{
	return my_session_is_open(&h->standby.session) ? &h->standby.session
						       : h->session;
}

/* Call it with the result of a read. Returns true if that has failed on the
 * standby, in which case the reader goes on with the primary. */
static bool leave_failed_standby(struct reader_handle *h, int rc,
				 struct err *why)
{
	if (rc >= 0 || rc == ERR_CLOSED || scan_session(h) == h->session)
		return false;
	if (why)
		(void)err_wrap(why, "standby");
	/* Any other error is about the table, and the primary has it, too. */
	if (why && (rc == ERR_NETWORK || rc == ERR_TIMEOUT || rc == ERR_BUSY ||
		    rc == ERR_PERMISSION))
		standby_rest(&h->options.standby, why);
	my_session_abandon(&h->standby.session, h->scan);
	h->scan = NULL;
	my_standby_close(&h->standby);
	return true;
}

/* Opens the standby if it is wanted and usable. */
static int choose_scan_session(struct reader_handle *h, struct err *e)
{
	const struct my_session_spec spec = reader_spec(h);
	const bool is_wanted = h->wants_standby;
	struct my_standby *s = &h->standby;

	h->wants_standby = false;
	if (!is_wanted || !standby_is_available(&h->options.standby))
		return 0;
	struct err why = {0};

	if (my_standby_open(s, &spec, h->session, &why) ||
	    my_standby_await(s, STANDBY_LAG_MS, &why) ||
	    my_standby_check_table(s, h->fetch.table, &why))
		return my_standby_give_up(s, &why, e);
	return 0;
}

/* Runs a query of a scan, on the primary if the standby fails. */
static int query_scan(struct reader_handle *h, const char *sql, MYSQL_RES **out,
		      struct err *e)
{
	const int error = my_session_query(scan_session(h), sql, out, e);

	return leave_failed_standby(h, error, e)
		       ? my_session_query(h->session, sql, out, e)
		       : error;
}

/* -- tables and rows ------------------------------------------------------- */
int my_reader_turn(struct reader_handle *h, const struct connector_table *t,
		   struct err *e)
{
	if (h->scan)
		return err_set(e, ERR_BUSY,
			       "a table is still being read, so the next one "
			       "cannot start" ADVICE_RECURS);
	my_standby_close(&h->standby);
	h->wants_standby = false;
	h->foreign_keys = (struct foreign_keys){0};
	arena_clear(&h->arena);
	h->limit = READER_ROWS_FIRST;
	h->at.len = 0;
	int error = my_schema_read(h->session, t->side->table, &h->arena,
				   &h->schema, e);
	if (error == ERR_NOTFOUND)
		return connector_table_gone(t, e);
	if (!error)
		error = my_schema_match(&h->schema, t, e);
	if (!error)
		error = my_collation_read(h->session, t, e);
	if (!error)
		error = my_fetch_allow_sort(h->session, &h->schema, e);
	if (!error)
		my_fetch_init(&h->fetch, t, &h->schema, &h->arena);
	return error;
}

static struct reader_handle *new_reader(struct my_session *session)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	h->session = session ? session : &h->own;
	arena_init(&h->arena, 4096);
	arena_init(&h->row_arena, 65536);
	return h;
}

int my_reader_open_on(struct my_session *session,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(session);
	const int error = my_reader_turn(h, table, e);

	if (error)
		my_reader_close(h);
	else
		*out = h;
	return error;
}

int my_reader_open_beside(struct reader_handle *h,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e)
{
	const int error = my_reader_open_on(h->session, table, out, e);

	/* The names of parents are relative to it. */
	if (!error)
		memcpy((*out)->options.database, h->options.database,
		       sizeof h->options.database);
	return error;
}

int my_reader_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(NULL);
	const struct my_session_spec spec = reader_spec(h);

	int error = my_options_read(&h->options, t, e);
	if (!error)
		error = wait_bell_open(&h->bell, e);
	if (!error)
		error = my_session_acquire(h->session, &spec, e);
	if (!error)
		error = my_reader_turn(h, table, e);
	if (error) {
		my_session_close(&h->own); /* It may lack a new privilege. */
		my_reader_close(h);
		return error;
	}
	*out = h;
	return 0;
}

void my_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	my_session_abandon(my_session_is_open(&h->standby.session)
				   ? &h->standby.session
				   : &h->own,
			   h->scan);
	my_standby_close(&h->standby);
	my_session_release(&h->own);
	wait_bell_close(&h->bell);
	value_buf_free(&h->at);
	value_buf_free(&h->key);
	value_buf_free(&h->last);
	arena_free(&h->arena);
	arena_free(&h->row_arena);
	my_options_clear(&h->options);
	free(h);
}

void my_reader_interrupt(struct reader_handle *h)
{
	wait_bell_ring(&h->bell);
}

/* The row into the sink, its key into h->at. Its bytes, or an error. */
static int64_t pour_row(struct reader_handle *h, MYSQL_RES *r, MYSQL_ROW from,
			const struct reader_sink *sink, struct err *e)
{
	const struct connector_table *t = h->fetch.table;
	uint32_t n = (uint32_t)t->table->n_fields;

	arena_clear(&h->row_arena);
	struct value *values =
		arena_alloc(&h->row_arena, (n + 1) * sizeof *values);
	if (!my_fetch_values(&h->fetch, r, from, &h->row_arena, values))
		return err_set(e, ERR_SYSTEM,
			       "the server returned a row without column "
			       "lengths" ADVICE_BUG);
	h->key.len = 0;
	fold_key(t->table, values, &h->key);
	/* Nobody else can have a row without one. */
	if (h->key.len == 0)
		return 0;
	h->at.len = 0;
	value_buf_put(&h->at, h->key.data, h->key.len);
	int where = where_is_met(t, values, n, e);
	if (where < 0)
		return where;
	const struct reader_row row = {.key = {h->at.data, h->at.len},
				       .values = values,
				       .n_values = n,
				       .is_in = where == WHERE_TRUE};
	sink->row(sink->ctx, &row);
	return (int64_t)change_size(values, n);
}

/* Likewise every row of the answer. */
static int64_t pour_rows(struct reader_handle *h, MYSQL_RES *r,
			 const struct reader_sink *sink, struct err *e)
{
	int64_t bytes = 0;

	for (MYSQL_ROW row; (row = mysql_fetch_row(r));) {
		const int64_t n = pour_row(h, r, row, sink, e);

		if (n < 0)
			return n;
		bytes += n;
	}
	return bytes;
}

int my_reader_snapshot(struct reader_handle *h, struct fetch_place *out,
		       struct err *e)
{
	return out ? my_fetch_begin(h->session, out, e)
		   : my_session_run(
			     h->session,
			     "SET TRANSACTION ISOLATION LEVEL REPEATABLE "
			     "READ; START TRANSACTION WITH CONSISTENT "
			     "SNAPSHOT",
			     e);
}

/* A scan of a nontransactional table blocks its writers, so all rows are
 * fetched at once. Returns 1, 0 if there are too many, or an error. The table
 * may have grown since the plan accepted it. */
static int store_scan(struct reader_handle *h, struct err *e)
{
	struct sql sql = {0};
	int rc = my_fetch_is_small(h->session, &h->schema, STORED_GROWTH, e);

	if (rc <= 0)
		return rc;
	my_fetch_select(&h->fetch, &sql);
	rc = my_session_query(h->session, sql.text, &h->scan, e);
	sql_free(&sql);
	return rc ? rc : 1;
}

bool my_reader_has_snapshots(const struct reader_handle *h)
{
	return my_schema_is_transactional(&h->schema);
}

int my_reader_copy(struct reader_handle *h, const char *lock,
		   struct fetch_place *out, struct err *e)
{
	const char *name = h->fetch.table->side->table;
	int rc = my_session_runf(
		h->session, e,
		"SET SESSION lock_wait_timeout = 1; LOCK TABLES {%s.%s} %s",
		h->schema.database, h->schema.name, lock);

	if (rc == 0)
		rc = my_fetch_place(h->session, out, e);
	if (rc == 0)
		rc = store_scan(h, e);
	const int unlocked = my_session_run(
		h->session, "UNLOCK TABLES; SET SESSION lock_wait_timeout = 5",
		rc < 0 ? NULL : e);

	if (rc == 0)
		return err_set_about(
			e, ERR_SCHEMA, name, NULL,
			"table %s has neither a key nor transactions, and is too large to be read under a lock; "
			"add a primary key, or convert it to InnoDB",
			name);
	if (rc == ERR_PERMISSION)
		return err_about(e, rc, name, NULL);
	return rc < 0 ? rc : unlocked;
}

/* The server waits while the change log takes the rows. */
static int begin_scan(struct reader_handle *h, struct err *e)
{
	struct my_session *session = scan_session(h);
	struct sql sql = {0};
	const int stored = my_reader_has_snapshots(h) ? 0 : store_scan(h, e);

	if (stored)
		return stored < 0 ? stored : 0;
	int error = my_session_run(session,
				   "SET SESSION net_write_timeout = 600", e);

	my_fetch_select(&h->fetch, &sql);
	if (!error)
		error = my_session_send(session, sql.text, sql.len, e);
	sql_free(&sql);
	return error ? error : my_session_use(session, &h->scan, e);
}

static int scan_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	int rc = h->scan ? 0 : begin_scan(h, e);
	size_t bytes = 0;
	MYSQL_ROW row;

	for (size_t n = 0; rc >= 0 && n < max && bytes < LOAD_CHUNK_BYTES;
	     n++) {
		rc = my_session_fetch(scan_session(h), h->scan, &row, e);
		if (rc <= 0)
			break;
		const int64_t len = pour_row(h, h->scan, row, sink, e);
		if (len < 0)
			return (int)len;
		bytes += (size_t)len;
	}
	if (rc == 0) {
		mysql_free_result(h->scan);
		h->scan = NULL;
	}
	return rc;
}

int my_reader_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e)
{
	size_t limit = max && max < h->limit ? max : h->limit;
	struct sql sql = {0};
	MYSQL_RES *r;
	int rc = choose_scan_session(h, e);

	if (rc)
		return rc;
	/* Without a key, the scan cannot continue on another server. */
	if (keyless_is(h->fetch.table->table)) {
		rc = scan_next(h, max ? max : READER_ROWS_MAX, sink, e);
		(void)leave_failed_standby(h, rc, e);
		return rc;
	}
	my_fetch_select(&h->fetch, &sql);
	int error = my_fetch_behind(
		&h->fetch, (struct bytes){h->at.data, h->at.len}, &sql, e);
	my_fetch_order(&h->fetch, &sql);
	sql_add(&sql, " LIMIT %zu", limit);
	if (!error)
		error = query_scan(h, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	uint64_t n_rows = mysql_num_rows(r);
	int64_t bytes = pour_rows(h, r, sink, e);
	mysql_free_result(r);
	if (bytes < 0)
		return (int)bytes;
	h->limit = load_next_limit(h->limit, READER_ROWS_MAX, n_rows,
				   (size_t)bytes);
	return n_rows == limit;
}

static int find_some(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r;

	my_fetch_select(&h->fetch, &sql);
	int error = my_fetch_these(&h->fetch, keys, n, &sql, e);
	if (h->is_locking)
		sql_add(&sql, " LOCK IN SHARE MODE");
	if (!error)
		error = my_session_query(h->session, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	int64_t bytes = pour_rows(h, r, sink, e);
	mysql_free_result(r);
	return bytes < 0 ? (int)bytes : 0;
}

int my_reader_find(struct reader_handle *h, const struct bytes *keys, size_t n,
		   const struct reader_sink *sink, struct err *e)
{
	struct value_buf at = h->at; /* next goes on where it was */
	int error = 0;

	h->at = (struct value_buf){0};
	for (size_t i = 0; i < n && !error; i += READER_KEYS_MAX) {
		size_t some = n - i < READER_KEYS_MAX ? n - i : READER_KEYS_MAX;
		error = find_some(h, &keys[i], some, sink, e);
	}
	value_buf_free(&h->at);
	h->at = at;
	return error;
}

/* A transaction holds its locks until it is visible. Ours end with the
 * statement. */
int my_reader_find_locked(struct reader_handle *h, const struct bytes *keys,
			  size_t n, const struct reader_sink *sink,
			  struct err *e)
{
	int error = 0;

	/* One row at a time, so that it cannot deadlock an application. */
	h->is_locking = true;
	for (size_t i = 0; i < n && !error; i++)
		error = my_reader_find(h, &keys[i], 1, sink, e);
	h->is_locking = false;
	return error;
}

int my_reader_find_by(struct reader_handle *h, const struct reader_match *match,
		      const struct reader_sink *sink, struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r;

	my_fetch_select(&h->fetch, &sql);
	int error = my_fetch_matching(&h->fetch, match, &sql, e);

	if (!error)
		error = my_session_query(h->session, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	const int64_t bytes = pour_rows(h, r, sink, e);

	mysql_free_result(r);
	return bytes < 0 ? (int)bytes : 0;
}

int my_reader_referrers(struct reader_handle *h,
			const struct apply_referrers *to, struct err *e)
{
	return my_foreign_referrers(h->session, h->options.database, to, e);
}

void my_reader_seek(struct reader_handle *h, struct bytes after)
{
	value_buf_set(&h->at, after);
}

/* After my_fetch_between, which has appended from this length on. */
static void add_filter(const struct reader_handle *h, size_t len,
		       bool is_key_only, struct sql *sql)
{
	sql_add(sql, sql->len > len ? " AND " : " WHERE ");
	my_filter_add(&h->fetch, is_key_only, sql);
}

/* Into h->key; empty if the table has fewer rows. With is_filtered, only rows
 * count whose key may meet the side's `where`. */
static int find_last_key(struct reader_handle *h,
			 const struct reader_range *range, bool is_filtered,
			 struct err *e)
{
	const Synod__Definition__Table *t = h->fetch.table->table;
	struct sql sql = {0};
	MYSQL_RES *r = NULL;

	my_fetch_select_key(&h->fetch, &sql);
	const size_t len = sql.len;
	int error = my_fetch_behind(&h->fetch, range->after, &sql, e);

	if (is_filtered)
		add_filter(h, len, true, &sql);
	my_fetch_order(&h->fetch, &sql);
	sql_add(&sql, " LIMIT %zu, 1", range->max_rows - 1);
	if (!error)
		error = is_filtered
				? my_session_query(h->session, sql.text, &r, e)
				: query_scan(h, sql.text, &r, e);
	sql_free(&sql);
	arena_clear(&h->row_arena);
	struct value *values =
		arena_alloc(&h->row_arena, (t->n_fields + 1) * sizeof *values);

	h->key.len = 0;
	if (!error && my_fetch_row(&h->fetch, r, &h->row_arena, values)) {
		fold_key(t, values, &h->key);
		if (h->key.len == 0)
			error = load_refuse_key(h->fetch.table, e);
	}
	mysql_free_result(r);
	return error;
}

/* 1: the range may have more rows. */
static int select_some(struct reader_handle *h, size_t limit,
		       const struct reader_sink *sink, struct err *e)
{
	struct sql sql = {0};
	MYSQL_RES *r;

	my_fetch_select_filtered(&h->fetch, &sql);
	const size_t len = sql.len;
	int error = my_fetch_between(&h->fetch, value_buf_view(&h->at),
				     value_buf_view(&h->last), &sql, e);

	add_filter(h, len, false, &sql);
	my_fetch_order(&h->fetch, &sql);
	sql_add(&sql, " LIMIT %zu", limit);
	if (!error)
		error = my_session_query(h->session, sql.text, &r, e);
	sql_free(&sql);
	if (error)
		return error;
	const uint64_t n_rows = mysql_num_rows(r);
	const int64_t bytes = pour_rows(h, r, sink, e);

	mysql_free_result(r);
	if (bytes < 0)
		return (int)bytes;
	h->limit = load_next_limit(h->limit, READER_ROWS_MAX, n_rows,
				   (size_t)bytes);
	if (n_rows < limit)
		return 0;
	return h->key.len ? 1 : load_refuse_key(h->fetch.table, e);
}

int my_reader_select(struct reader_handle *h, struct reader_selection *range,
		     const struct reader_sink *sink, struct err *e)
{
	const struct reader_range whole = {.after = range->after,
					   .max_rows = range->max_rows};
	int rc = find_last_key(h, &whole, true, e);

	if (rc)
		return rc;
	value_buf_set(&h->at, range->after);
	value_buf_set(&h->last, value_buf_view(&h->key));
	rc = 1;
	for (size_t left = range->max_matches; rc > 0 && left > 0;) {
		const size_t limit = left < h->limit ? left : h->limit;

		rc = select_some(h, limit, sink, e);
		left -= limit;
	}
	range->last = value_buf_view(rc > 0 ? &h->at : &h->last);
	return rc < 0 ? rc : 0;
}

static const char *join_columns(struct reader_handle *h,
				const char *const *names, size_t n)
{
	struct sql sql = {0};

	for (size_t i = 0; i < n; i++)
		sql_add(&sql, "%s%s", i ? ", " : "", names[i]);
	return sql_finish(&sql, &h->row_arena);
}

/* Searches the rows after check->after, up to h->key. */
static int find_violation(struct reader_handle *h,
			  const struct foreign_key *key,
			  struct reader_key_check *check, struct err *e)
{
	struct sql sql = {0};
	struct err why = {0};
	MYSQL_RES *r = NULL;

	my_fetch_select_key(&h->fetch, &sql);
	const size_t len = sql.len;
	int error =
		keyless_is(h->fetch.table->table)
			? 0
			: my_fetch_between(&h->fetch, check->after,
					   value_buf_view(&h->key), &sql, &why);

	sql_add(&sql, sql.len > len ? " AND" : " WHERE");
	if (!error &&
	    my_foreign_add_violation(&h->schema, key, &h->row_arena, &sql)) {
		sql_add(&sql, " LIMIT 1");
		error = my_session_query(h->session, sql.text, &r, &why);
	}
	if (r && mysql_num_rows(r) > 0) {
		check->name = key->name;
		check->parent = key->parent_name;
		check->columns = join_columns(h, key->columns, key->n);
		check->parent_columns =
			join_columns(h, key->parent_columns, key->n);
	}
	mysql_free_result(r);
	sql_free(&sql);
	return error && (error != ERR_PERMISSION || check->only_parent)
		       ? err_copy(e, &why)
		       : 0;
}

/* A table without a key is checked in one statement for each foreign key. */
int my_reader_check_keys(struct reader_handle *h,
			 struct reader_key_check *check, struct err *e)
{
	const struct my_foreign_spec spec = {.session = h->session,
					     .home = h->options.database};
	const struct reader_range range = {.after = check->after,
					   .max_rows = check->max_rows};
	const int64_t silent_ms = h->session->silent_ms;
	struct foreign_keys *keys = &h->foreign_keys;
	int error = 0;

	if (!keys->arena) {
		keys->arena = &h->arena;
		error = my_foreign_read(&spec, &h->schema, keys, e);
	}
	if (error || keys->n == 0)
		return error;
	h->key.len = 0;
	if (keyless_is(h->fetch.table->table))
		h->session->silent_ms = CONNECTOR_LONG_CALL_MS;
	else
		error = find_last_key(h, &range, false, e);
	for (size_t i = 0; !error && !check->name && i < keys->n; i++)
		if (!check->only_parent ||
		    strcmp(keys->list[i].parent_name, check->only_parent) == 0)
			error = find_violation(h, &keys->list[i], check, e);
	h->session->silent_ms = silent_ms;
	check->last = value_buf_view(&h->key);
	return error;
}

/* The server answers DO at once, and goes on with the checksum. */
int my_reader_checksum_start(struct reader_handle *h,
			     const struct reader_range *range, struct err *e)
{
	struct sql sql = {0};
	int error = choose_scan_session(h, e);

	if (!error)
		error = find_last_key(h, range, false, e);
	sql_add(&sql, "DO 0; ");
	my_fetch_select_checksum(&h->fetch, range->seed, &sql);
	if (!error)
		error = my_fetch_between(&h->fetch, range->after,
					 value_buf_view(&h->key), &sql, e);
	if (!error)
		error = my_session_send(scan_session(h), sql.text, sql.len, e);
	sql_free(&sql);
	(void)leave_failed_standby(h, error, e);
	return error;
}

int my_reader_checksum_finish(struct reader_handle *h,
			      struct reader_checksum *out, struct err *e)
{
	MYSQL_RES *r = NULL;
	int rc = my_session_next(scan_session(h), e);

	if (rc > 0)
		rc = my_session_store(scan_session(h), &r, e);
	(void)leave_failed_standby(h, rc, e);
	MYSQL_ROW row = r ? mysql_fetch_row(r) : NULL;
	const char *sum = row && row[1] ? row[1] : "";

	if (row && row[0] && sum[0] != '-')
		*out = (struct reader_checksum){strtoull(row[0], NULL, 10),
						digest64(sum, strlen(sum)),
						value_buf_view(&h->key)};
	else if (rc == 0)
		rc = err_set(e, ERR_LIMIT,
			     "table %s: a row is too large for a checksum; "
			     "Synod compares the rows individually instead",
			     h->schema.path);
	mysql_free_result(r);
	return rc;
}

uint64_t my_reader_estimate(struct reader_handle *h)
{
	return my_fetch_count(&h->fetch, h->session);
}
