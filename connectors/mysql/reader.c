#include "connectors/mysql/reader.h"

#include <stdlib.h>

#include "connectors/fold.h"
#include "connectors/mysql/collation.h"
#include "connectors/mysql/fetch.h"
#include "connectors/mysql/primary.h"
#include "connectors/stream/load.h"
#include "connectors/where.h"

enum {
	/* Rows of one answer; the first, whose rows may be large. */
	READER_ROWS_MAX = 1000,
	READER_ROWS_FIRST = 4, /* they may be large */
	/* Looked up with one statement. */
	READER_KEYS_MAX = 100,
};

struct reader_handle {
	struct my_options options;
	struct wait_bell bell;
	struct my_session session;
	struct my_schema_table schema;
	struct fetch fetch;
	struct value_buf at;  /* key of the last row */
	struct value_buf key; /* of the row at hand */
	size_t limit;
	struct arena arena, row_arena;
};

int my_reader_turn(struct reader_handle *h, const struct connector_table *t,
		   struct err *e)
{
	arena_clear(&h->arena);
	h->limit = READER_ROWS_FIRST;
	h->at.len = 0;
	int error = my_schema_read(&h->session, t->side->table, &h->arena,
				   &h->schema, e);
	if (error == ERR_NOTFOUND)
		return connector_table_gone(t, e);
	if (!error)
		error = my_schema_match(&h->schema, t, e);
	if (!error)
		error = my_collation_read(&h->session, t, e);
	if (!error)
		my_fetch_init(&h->fetch, t, &h->schema, &h->arena);
	return error;
}

int my_reader_open(const struct connector_target *t,
		   const struct connector_table *table,
		   struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);
	const struct my_session_spec spec = {.options = &h->options,
					     .bell = &h->bell,
					     .name = "synod:compare"};

	arena_init(&h->arena, 4096);
	arena_init(&h->row_arena, 65536);
	int error = my_options_read(&h->options, t, e);
	if (!error)
		error = wait_bell_open(&h->bell, e);
	if (!error)
		error = my_primary_open(&h->session, &spec, e);
	if (!error)
		error = my_reader_turn(h, table, e);
	if (error) {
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
	my_session_close(&h->session);
	wait_bell_close(&h->bell);
	value_buf_free(&h->at);
	value_buf_free(&h->key);
	arena_free(&h->arena);
	arena_free(&h->row_arena);
	my_options_clear(&h->options);
	free(h);
}

void my_reader_interrupt(struct reader_handle *h)
{
	wait_bell_ring(&h->bell);
}

/* Every row of the answer into the sink, its key into h->at. Bytes of them, or
 * an error. */
static int64_t pour_rows(struct reader_handle *h, MYSQL_RES *r,
			 const struct reader_sink *sink, struct err *e)
{
	const struct connector_table *t = h->fetch.table;
	uint32_t n = (uint32_t)t->table->n_fields;
	int64_t bytes = 0;

	for (;;) {
		arena_clear(&h->row_arena);
		struct value *values =
			arena_alloc(&h->row_arena, (n + 1) * sizeof *values);
		if (!my_fetch_row(&h->fetch, r, &h->row_arena, values))
			return bytes;
		h->key.len = 0;
		fold_key(t->table, values, &h->key);
		/* Nobody else can have a row without one. */
		if (h->key.len == 0)
			continue;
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
		bytes += (int64_t)change_size(values, n);
	}
}

int my_reader_next(struct reader_handle *h, size_t max,
		   const struct reader_sink *sink, struct err *e)
{
	size_t limit = max && max < h->limit ? max : h->limit;
	struct sql sql = {0};
	MYSQL_RES *r;

	my_fetch_select(&h->fetch, &sql);
	int error = my_fetch_behind(
		&h->fetch, (struct bytes){h->at.data, h->at.len}, &sql, e);
	my_fetch_order(&h->fetch, &sql);
	sql_add(&sql, " LIMIT %zu", limit);
	if (!error)
		error = my_session_query(&h->session, sql.text, &r, e);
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
	if (!error)
		error = my_session_query(&h->session, sql.text, &r, e);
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

uint64_t my_reader_estimate(struct reader_handle *h)
{
	return my_fetch_count(&h->fetch, &h->session);
}
