#include "connectors/mysql/load.h"

#include <stdlib.h>

#include "base/advice.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/catalog_cache.h"
#include "connectors/mysql/foreign.h"
#include "connectors/mysql/load_ahead.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

enum { LOOKUP_KEYS_MAX = 100, RESULT_ARENA_BYTES = 1024 };

/* -- tables ---------------------------------------------------------------- */
/* A trigger can depend on another table, for example by rejecting the rows of a
 * closed month. The order is only a hint, so errors are ignored. */
static void read_trigger_references(struct capture_handle *h, size_t table,
				    struct foreign_keys *found)
{
	const struct my_schema_table *t = &h->schemas[table];
	MYSQL_RES *rows;

	const int error = my_session_queryf(
		&h->side, &rows, NULL,
		"SELECT action_statement FROM information_schema.triggers "
		"WHERE event_object_schema = {'%s'} "
		"AND event_object_table = {'%s'}",
		t->database, t->name);
	if (error)
		return;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows));)
		if (row[0]) /* NULL without the TRIGGER privilege */
			foreign_keys_add_trigger(
				found, h->setup.tables, h->setup.n_tables,
				&h->setup.tables[table], row[0]);
	mysql_free_result(rows);
}

static bool may_have_triggers(struct capture_handle *h)
{
	uint64_t n = 1;

	for (size_t i = 0; i < h->setup.n_tables; i++)
		if (strcmp(h->schemas[i].database, h->options.database) != 0)
			return true;
	(void)my_session_number(
		&h->side,
		"SELECT count(*) FROM information_schema.triggers WHERE event_object_schema = DATABASE()",
		&n, NULL);
	return n > 0;
}

static void order_loads(struct capture_handle *h, size_t *out)
{
	struct foreign_keys found = {.arena = &h->schema_arena};
	const size_t n = h->setup.n_tables;
	const struct my_foreign_spec spec = {.session = &h->side,
					     .home = h->options.database,
					     .tables = h->setup.tables,
					     .n = n};
	int error = my_catalog_begin_task(&h->side, h->setup.tables, n, NULL);

	for (size_t i = 0; i < n && !error; i++)
		error = my_foreign_read(&spec, &h->schemas[i], &found, NULL);
	my_catalog_end(&h->side);
	const bool has_triggers = may_have_triggers(h);

	for (size_t i = 0; has_triggers && i < n; i++)
		read_trigger_references(h, i, &found);
	foreign_keys_order(&found, h->setup.tables, n, out);
}

static uint64_t estimate_rows(struct capture_handle *h, size_t place)
{
	const struct fetch f = {.table = &h->setup.tables[place],
				.schema = &h->schemas[place]};

	return my_fetch_count(&f, &h->side);
}

static int begin_table_load(struct capture_handle *h,
			    const struct connector_table *t, struct err *e)
{
	h->load.held_ms = 0;
	my_load_forget_marks(&h->load.standby);
	return 0;
}

/* A cascade soon after this may change rows that were read (capture_cascade.c).
 */
static void note_rows_read(struct capture_handle *h,
			   const struct connector_table *t)
{
	h->columns[t - h->setup.tables].read_ms = h->read_ms = wait_now_ms();
}

/* -- reading --------------------------------------------------------------- */
static const struct fetch *begin_select(struct capture_handle *h,
					const struct load_read *r,
					struct sql *sql)
{
	struct my_load_result *result = &h->load.results[r->purpose];

	arena_clear(&result->arena);
	my_fetch_init(&result->fetch, r->table,
		      &h->schemas[r->table - h->setup.tables], &result->arena);
	my_fetch_select(&result->fetch, sql);
	return &result->fetch;
}

/* Keeps the changes that an open result has not seen. */
static void prune_load_history(struct load *l, uint64_t place)
{
	for (size_t i = 0; i < LOAD_PURPOSE__N; i++)
		if (l->results[i].rows && l->results[i].from < place)
			place = l->results[i].from;
	my_history_prune(&l->history, my_load_keep_marks(&l->standby, place));
}

/* The stream has gone on since such a chunk was read. Returns 1 with *out, 0 if
 * there is none that the history can judge, or an error. */
static int take_ahead_result(struct capture_handle *h, struct load_read *r,
			     struct fetch_rows *out, struct err *e)
{
	const size_t limit = r->limit;
	void *result = NULL;
	const int rc = read_ahead_take(&h->loader.ahead, r, &result, e);

	if (rc <= 0)
		return rc;
	*out = *(struct fetch_rows *)result;
	free(result);
	if (my_load_can_judge(&h->load, out->from))
		return 1;
	my_fetch_free(out);
	read_ahead_reject(&h->loader.ahead);
	r->limit = limit;
	return 0;
}

/* Without a snapshot, the rows may have any change up to now. */
static int extend_result(struct capture_handle *h, struct fetch_rows *rows,
			 struct err *e)
{
	struct fetch_place now;
	const int error = my_fetch_place(&h->side, &now, e);

	if (error)
		my_fetch_free(rows);
	else
		(void)my_position_order(now.file, now.pos, &rows->to);
	return error ? error : 1;
}

/* Returns 1 with *out, 0 to be called again soon, or an error. */
static int fetch_result(struct capture_handle *h, struct load_read *r,
			const char *sql, struct fetch_rows *out, struct err *e)
{
	const struct my_schema_table *t =
		&h->schemas[r->table - h->setup.tables];
	const bool has_snapshot = my_schema_is_transactional(t);
	int rc = r->n_keys || !has_snapshot || my_schema_needs_sort(t)
			 ? LOAD_ON_PRIMARY
			 : my_load_choose_server(h, e);

	h->load.results[r->purpose].is_from_standby = rc == LOAD_ON_STANDBY;
	if (rc == LOAD_ON_STANDBY)
		return my_load_fetch_standby(h, sql, out, e);
	if (rc != LOAD_ON_PRIMARY)
		return rc;
	rc = r->n_keys ? 0 : take_ahead_result(h, r, out, e);
	if (rc == 0)
		rc = my_fetch_at(&h->side, sql, out, e);
	if (rc >= 0 && !has_snapshot)
		return extend_result(h, out, e);
	return rc ? rc : 1;
}

/* Returns 0 if the history cannot decide which of the rows are outdated. */
static int run_select(struct capture_handle *h, struct load_read *r,
		      const char *sql, struct err *e)
{
	struct load *l = &h->load;
	struct my_load_result *result = &l->results[r->purpose];
	struct fetch_rows rows;
	const int rc = fetch_result(h, r, sql, &rows, e);

	if (rc <= 0)
		return rc;
	my_doubt_find(&result->doubt, &result->fetch, &rows);
	result->from = rows.from;
	result->to = rows.to;
	result->rows = rows.rows;
	rows.rows = NULL;
	my_fetch_free(&rows);
	/* A row in doubt that the stream has already brought must be marked as
	 * outdated before pruning forgets that change. */
	(void)my_doubt_settle(&result->doubt, &l->history, r->table->table->id);
	if (!my_history_reaches(&l->history, result->from))
		return 0;
	prune_load_history(l, result->from);
	r->n_rows = mysql_num_rows(result->rows);
	return 1;
}

static size_t measure_result(MYSQL_RES *rows)
{
	const unsigned n = mysql_num_fields(rows);
	size_t bytes = 0;

	while (mysql_fetch_row(rows)) {
		const unsigned long *lengths = mysql_fetch_lengths(rows);

		for (unsigned i = 0; lengths && i < n; i++)
			bytes += lengths[i];
	}
	mysql_data_seek(rows, 0);
	return bytes;
}

static int select_chunk(struct capture_handle *h, struct load_read *r,
			struct err *e)
{
	const char *name = r->table->side->table;
	struct sql sql = {0};
	const struct fetch *f = begin_select(h, r, &sql);
	int rc = my_fetch_chunk(f, r->after, r->limit, &sql, e);

	if (rc == 0)
		rc = my_fetch_allow_sort(&h->side, f->schema, e);
	if (rc == 0)
		rc = run_select(h, r, sql.text, e);
	sql_free(&sql);
	if (rc == ERR_SCHEMA)
		return err_set_about(
			e, rc, name, NULL,
			"table %s: its schema changed during the initial load",
			name);
	if (rc <= 0)
		return rc;
	r->bytes = measure_result(h->load.results[r->purpose].rows);
	r->is_last = r->n_rows < r->limit;
	if (r->n_rows)
		note_rows_read(h, r->table);
	return 1;
}

static int select_by_keys(struct capture_handle *h, struct load_read *r,
			  struct err *e)
{
	struct sql sql = {0};
	int rc = my_capture_side(h, e);

	if (rc)
		return rc;
	const struct fetch *f = begin_select(h, r, &sql);

	rc = my_fetch_these(f, r->keys, r->n_keys, &sql, e);
	if (rc == 0)
		rc = run_select(h, r, sql.text, e);
	sql_free(&sql);
	return my_capture_excuse_read(h, r->table, rc);
}

static int decode_result_row(struct capture_handle *h, struct load_read *r,
			     struct load_row *row, struct err *e)
{
	const struct my_load_result *result = &h->load.results[r->purpose];
	const size_t n = r->table->table->n_fields;

	if (r->next_row == r->n_rows)
		return 0;
	row->values = arena_alloc(&r->arena, (n + 1) * sizeof *row->values);
	if (my_fetch_row(&result->fetch, result->rows, &r->arena, row->values))
		return 1;
	return err_set(e, ERR_SYSTEM,
		       "a result has fewer rows than expected" ADVICE_RETRY);
}

static void release_result(struct capture_handle *h, const struct load_read *r)
{
	struct my_load_result *result = &h->load.results[r->purpose];

	mysql_free_result(result->rows);
	result->rows = NULL;
	result->is_from_standby = false;
	my_doubt_clear(&result->doubt);
}

/* -- the stream ------------------------------------------------------------ */
static bool has_passed_result(const struct capture_handle *h,
			      const struct my_load_result *result)
{
	uint64_t order;

	return my_position_order(h->at.file, h->at.pos, &order) &&
	       order >= result->to;
}

static enum load_progress await_stream(struct capture_handle *h,
				       const struct load_read *r)
{
	struct load *l = &h->load;
	struct my_load_result *result = &l->results[r->purpose];

	if (!has_passed_result(h, result))
		return LOAD_WAIT;
	if (result->is_from_standby && !my_load_accept_standby(h, result->from))
		return LOAD_RETRY;
	const int rc = my_doubt_settle(&result->doubt, &l->history,
				       r->table->table->id);

	if (r->purpose == LOAD_INITIAL && (rc == 1 || !l->held_ms))
		l->held_ms = rc == 1 ? 0 : wait_now_ms();
	if (rc == ERR_BUSY)
		return LOAD_RETRY;
	return rc == 1 ? LOAD_READY : LOAD_WAIT;
}

static enum history_verdict check_result_row(struct capture_handle *h,
					     const struct load_read *r,
					     struct bytes key)
{
	return my_history_is_stale(&h->load.history, r->table->table->id, key,
				   h->load.results[r->purpose].from)
		       ? HISTORY_OVERTAKEN
		       : HISTORY_NEWEST;
}

static void locate_result(struct capture_handle *h, const struct load_read *r,
			  struct origin_place *out)
{
	out->at = h->at.pos;
	out->file = bytes_of_text(h->at.file);
	if (r->purpose == LOAD_LOOKUP) {
		out->gtid = my_capture_origin(h).gtid;
		out->server_id = h->at.server_id;
	}
}

/* -- the driver ------------------------------------------------------------ */
static const struct load_source my_load_source = {
	.read_chunk = select_chunk,
	.read_keys = select_by_keys,
	.next = decode_result_row,
	.release = release_result,
	.n_keys_first = LOOKUP_KEYS_MAX,
	.n_keys_max = LOOKUP_KEYS_MAX,
	.await = await_stream,
	.check = check_result_row,
	.open_snapshot = my_capture_open_snapshot,
	.emits_equal_keys = true,
	.origin = locate_result,
	.may_read = my_capture_may_read,
	.order = order_loads,
	.estimate = estimate_rows,
	.begin_table = begin_table_load,
};

void my_load_init(struct capture_handle *h)
{
	loader_init(&h->loader, &my_load_source, h, &h->setup, &h->at.tables);
	h->loader.ahead = (struct read_ahead){
		.source = &my_ahead_source, .handle = h, .bell = &h->bell};
	for (size_t i = 0; i < LOAD_PURPOSE__N; i++)
		arena_init(&h->load.results[i].arena, RESULT_ARENA_BYTES);
	history_init(&h->load.history, 0);
}

void my_load_free(struct capture_handle *h)
{
	loader_free(&h->loader);
	my_load_leave_standby(&h->load.standby);
	for (size_t i = 0; i < LOAD_PURPOSE__N; i++)
		arena_free(&h->load.results[i].arena);
	history_free(&h->load.history);
}

void my_load_start(struct capture_handle *h)
{
	loader_reset(&h->loader);
	my_load_leave_standby(&h->load.standby);
	h->load.written_place = h->load.standby.outdated_place = 0;
	history_free(&h->load.history);
	history_init(&h->load.history, 0);
}

bool my_load_is_due(const struct capture_handle *h)
{
	for (size_t i = 0; i < LOAD_PURPOSE__N && !h->txn.is_open; i++) {
		const struct my_load_result *result = &h->load.results[i];

		if (result->rows && !result->doubt.keys &&
		    has_passed_result(h, result))
			return true;
	}
	return false;
}

int my_load_step(struct capture_handle *h, const struct load_room *room,
		 struct err *e)
{
	struct loader *l = &h->loader;
	int rc = my_capture_side(h, e);

	if (rc == 0 && !h->txn.is_open)
		rc = loader_choose(l, e);
	/* The last step of a table clears l->table. */
	const struct connector_table *t = l->table;

	if (!t)
		my_load_leave_standby(&h->load.standby);
	if (rc > 0)
		rc = loader_step(l, room, e);
	if (rc <= 0)
		return my_capture_excuse_read(h, t, rc);
	if (keyless_is(t->table) && l->count.n_loaded > l->count.n_begun)
		note_rows_read(h, t);
	h->is_news = true;
	h->given_ms = 0; /* report the position at once */
	return 0;
}
