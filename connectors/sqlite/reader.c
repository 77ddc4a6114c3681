#include "connectors/sqlite/reader.h"

#include <stdlib.h>

#include "connectors/fold.h"
#include "connectors/sqlite/captured.h"
#include "connectors/sqlite/keyless.h"
#include "proto/keyless.h"

struct reader_handle {
	struct db db;
	struct captured t;
	struct arena arena; /* the table */
	struct arena row;   /* one row at a time */
	struct value *values;
	/* The rows of a call are read by one statement: what is committed
	 * between two calls is seen, and no writer waits for a reader. */
	sqlite3_stmt *first, *behind;
	struct value_buf last; /* key; empty: none yet */
	struct value_buf key;
};

int sqlite_reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof(*h));
	struct table found;

	arena_init(&h->arena, 4096);
	arena_init(&h->row, 4096);
	h->t.ct = *table;
	h->values = mem_zero(table->table->n_fields + 1, sizeof(*h->values));
	h->db.wake_fd = -1;
	int rc = sqlite_db_open(&h->db, t, DB_LOOK, e);
	if (rc == 0)
		rc = sqlite_captured_read(&h->t, &h->db, &h->arena, &found, e);
	if (rc == 0 && h->t.n_key)
		rc = sqlite_captured_prepare(&h->t, &h->db, CAPTURED_FIRST,
					     &h->first, e);
	if (rc == 0 && h->t.n_key)
		rc = sqlite_captured_prepare(&h->t, &h->db, CAPTURED_BEHIND,
					     &h->behind, e);
	if (rc) {
		sqlite_reader_close(h);
		return rc;
	}
	*out = h;
	return 0;
}

void sqlite_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	sqlite3_finalize(h->first);
	sqlite3_finalize(h->behind);
	sqlite3_finalize(h->t.find);
	sqlite_db_close(&h->db);
	arena_free(&h->arena);
	arena_free(&h->row);
	value_buf_free(&h->last);
	value_buf_free(&h->key);
	free(h->values);
	free(h);
}

void sqlite_reader_interrupt(struct reader_handle *h)
{
	sqlite_db_interrupt(&h->db);
}

uint64_t sqlite_reader_estimate(struct reader_handle *h)
{
	sqlite_db_call(&h->db, 0);
	return (uint64_t)sqlite_captured_count(&h->t, &h->db, true);
}

/* The row that the statement stands on: its key into h->key, and to the sink;
 * only: none but the one with this key. 1; 0: it is none to anybody else, for
 * it has no key that can be read. */
static int pour_row(struct reader_handle *h, sqlite3_stmt *stmt,
		    const struct bytes *only, const struct reader_sink *sink,
		    struct err *e)
{
	const struct captured_image image = {0, true, h->t.n};
	const struct captured_room room = {&h->row, h->values};

	arena_clear(&h->row);
	sqlite_captured_values(&h->t, stmt, &image, &room);
	h->key.len = 0;
	if (keyless_is(h->t.ct.table))
		fold_key(h->t.ct.table, h->values, &h->key);
	else
		change_key_read(&h->key, h->values, h->t.n_key);
	if (h->key.len == 0)
		return 0;
	struct reader_row row = {.key = {h->key.data, h->key.len},
				 .values = h->values,
				 .n_values = h->t.n};
	if (only && bytes_compare(row.key, *only) != 0)
		return 1;
	int holds = sqlite_captured_is_in(&h->t, h->values, e);
	if (holds < 0)
		return holds;
	row.is_in = holds > 0;
	sink->row(sink->ctx, &row);
	return 1;
}

static int begin_reading(struct reader_handle *h, sqlite3_stmt **out,
			 struct err *e)
{
	bool is_first = h->last.len == 0;
	struct bytes last = {h->last.data, h->last.len};

	if (sqlite_db_take_interrupt(&h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(&h->db, 0);
	*out = is_first ? h->first : h->behind;
	(void)sqlite3_bind_int64(*out, 1, -1);
	return is_first ? 0 : sqlite_captured_bind(&h->t, *out, last, e);
}

static int scan_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	const struct keyless_copy copy = {&h->db, &h->t.ct, NULL};

	if (sqlite_db_take_interrupt(&h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(&h->db, 0);
	int rc = h->first ? 0 : sqlite_keyless_copy(&copy, NULL, &h->first, e);
	for (size_t n = 0; rc >= 0 && n < max; n++) {
		rc = sqlite_db_step(&h->db, h->first, e);
		if (rc <= 0)
			return rc;
		rc = pour_row(h, h->first, NULL, sink, e);
	}
	return rc < 0 ? rc : 1;
}

int sqlite_reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	struct value_buf next = {0}; /* the last key that was given */
	size_t n = 0;

	if (keyless_is(h->t.ct.table))
		return scan_next(h, max, sink, e);
	int rc = begin_reading(h, &stmt, e);
	if (rc)
		return rc;
	while (n < max && (rc = sqlite_db_step(&h->db, stmt, e)) == 1) {
		rc = pour_row(h, stmt, NULL, sink, e);
		if (rc < 0)
			break;
		n += (size_t)rc;
		if (rc == 0)
			continue;
		next.len = 0;
		value_buf_put(&next, h->key.data, h->key.len);
	}
	(void)sqlite3_reset(stmt);
	/* The statement lends the last one until here. */
	if (rc >= 0 && next.len) {
		h->last.len = 0;
		value_buf_put(&h->last, next.data, next.len);
	}
	value_buf_free(&next);
	return rc < 0 ? rc : n >= max;
}

int sqlite_reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e)
{
	if (sqlite_db_take_interrupt(&h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(&h->db, 0);
	for (size_t i = 0; i < n; i++) {
		int rc = sqlite_captured_find(&h->t, &h->db, keys[i], e);

		if (rc > 0)
			rc = pour_row(h, h->t.find, &keys[i], sink, e);
		if (h->t.find)
			(void)sqlite3_reset(h->t.find);
		if (rc < 0)
			return rc;
	}
	return 0;
}
