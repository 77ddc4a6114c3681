/* SQLite's side of the load driver (connectors/common/stream/loader.h). Rows
 * are read in the same transaction as the change records before them, and are
 * decoded as the statement steps. The driver works on h->next, so a poll that
 * fails leaves the position unchanged. */
#include "connectors/common/table/row_filter.h"
#include "connectors/sqlite/capture.h"
#include "connectors/sqlite/foreign.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

static struct captured *captured_of(const struct capture_handle *h,
				    const struct connector_table *t)
{
	return &h->tables[t - h->setup.tables];
}

static void order_loads(struct capture_handle *h, size_t *out)
{
	struct foreign_keys found = {.arena = &h->arena};
	const struct foreign_spec spec = {&h->db, h->setup.tables, h->n_tables};

	for (size_t i = 0; i < h->n_tables; i++)
		if (sqlite_foreign_read(&spec, &h->setup.tables[i], &found,
					NULL))
			break;
	foreign_keys_order(&found, h->setup.tables, h->n_tables, out);
}

/* The row is valid until the statement steps again. */
static struct load_row decode_current_row(struct capture_handle *h,
					  const struct captured *t,
					  sqlite3_stmt *stmt)
{
	const struct captured_image image = {0, true, t->n};

	arena_clear(&h->row);
	sqlite_capture_values(h, t, stmt, &image);
	h->key.len = 0;
	change_key_read(&h->key, h->values, t->n_key);
	return (struct load_row){.values = h->values,
				 .key = value_buf_view(&h->key),
				 .has_key = true};
}

static int prepare_chunk(struct capture_handle *h, struct load_read *r,
			 struct err *e)
{
	const struct captured *t = captured_of(h, r->table);
	int rc = sqlite_captured_prepare(
		t, &h->db, r->after.len ? CAPTURED_BEHIND : CAPTURED_FIRST,
		&h->chunk, e);

	if (rc)
		return rc;
	h->bad_key_row = 0;
	/* There is no LIMIT, because any number of rows can lack a key. */
	(void)sqlite3_bind_int64(h->chunk, 1, -1);
	if (r->after.len)
		rc = sqlite_captured_bind(t, h->chunk, r->after, e);
	return rc ? rc : 1;
}

/* Only one row is in memory at a time, so even the first chunk has the full
 * size. Of its rows with an unreadable key, the first stands for all. */
static int step_chunk(struct capture_handle *h, struct load_read *r,
		      struct load_row *row, struct err *e)
{
	if (r->next_row - (h->bad_key_row > 0) == load_limit_max(r->table))
		return 0;
	do {
		const int rc = sqlite_db_step(&h->db, h->chunk, e);

		r->is_last = rc == 0;
		if (rc <= 0)
			return rc;
		*row = decode_current_row(h, captured_of(h, r->table),
					  h->chunk);
	} while (row->key.len == 0 && h->bad_key_row);
	if (row->key.len == 0)
		h->bad_key_row = r->next_row + 1;
	return 1;
}

/* A row that stands for others becomes a dead letter whatever its values. */
static int selects_chunk_row(const struct connector_table *t,
			     const struct load_row *row, struct err *e)
{
	if (row->key.len == 0)
		return 1;
	const int rc =
		where_is_met(t, row->values, (uint32_t)t->table->n_fields, e);

	return rc < 0 ? rc : rc == WHERE_TRUE;
}

static int find_by_key(struct capture_handle *h, struct load_read *r,
		       struct load_row *row, struct err *e)
{
	struct captured *t = captured_of(h, r->table);
	const int rc = sqlite_captured_find(t, &h->db, row->key, e);

	if (rc <= 0)
		return rc < 0 ? rc : 1;
	const struct load_row found = decode_current_row(h, t, t->find);

	/* A case-insensitive column also finds other keys. Such a row counts as
	 * one that has left the filter. */
	if (bytes_compare(found.key, row->key) != 0)
		return !t->ct.side->keeps_left;
	row->values = found.values;
	return 1;
}

static void release_statements(struct capture_handle *h,
			       const struct load_read *r)
{
	(void)sqlite3_reset(captured_of(h, r->table)->find);
	sqlite3_finalize(h->chunk);
	h->chunk = NULL;
}

const struct load_source sqlite_load_source = {
	.read_chunk = prepare_chunk,
	.next = step_chunk,
	.release = release_statements,
	/* Keys are read one by one, so only the queue limits their number. */
	.n_keys_first = LIMIT_PROBE_BYTES,
	.n_keys_max = LIMIT_PROBE_BYTES,
	.find = find_by_key,
	.selects = selects_chunk_row,
	.order = order_loads,
};

int sqlite_load_read(struct capture_handle *h, size_t bytes_max,
		     struct change_writer *w, struct err *e)
{
	const struct load_room room = {
		.w = w, .bytes_max = bytes_max - change_writer_bytes(w)};
	struct loader *l = &h->loader;
	int rc = loader_choose(l, e);

	if (rc <= 0)
		return rc;
	/* The other tables' changes wait for such a load, so it does not wait
	 * for a target that has stopped. */
	if (keyless_is(l->table->table)) {
		if (loader_pace(l) == BULK_WAIT)
			return 0;
		l->rest_us = 0;
		return sqlite_keyless_step(h, captured_of(h, l->table),
					   bytes_max, w, e);
	}
	struct position_table *at =
		position_find(&h->next.tables, l->table->table->id);

	/* The position has the count, so that it survives a restart. */
	l->count.n_loaded = 0;
	rc = loader_step(l, &room, e);
	at->n_loaded += l->count.n_loaded;
	if (h->bad_key_row && h->bad_key_row <= l->count.n_loaded)
		at->n_loaded--;
	return rc < 0 ? rc : 0;
}
