#include "connectors/sqlite/reader.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/sqlite/captured.h"
#include "connectors/sqlite/foreign.h"
#include "connectors/sqlite/keyless.h"
#include "connectors/sqlite/writer.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

struct reader_handle {
	struct db own;
	struct db *db;            /* `own`, or a borrowed one */
	struct writer_seat *seat; /* if that is the writer's; or NULL */
	struct captured t;
	struct arena arena; /* the table */
	struct arena row;   /* one row at a time */
	struct value *values;
	/* The rows of a call are read by one statement: what is committed
	 * between two calls is seen, and no writer waits for a reader. */
	sqlite3_stmt *first, *behind;
	struct value_buf last; /* key; empty: none yet */
	struct value_buf key;
	struct reader_checksum checksum;
	/* Of a table without a key. */
	bool has_rowid, reads_by_rowid;
	int64_t next_rowid;
};

/* Unless it is declared NOT NULL, a primary key of SQLite can be NULL. */
static int check_null_keys(struct reader_handle *h, struct err *e)
{
	const struct captured_image image = {0, true, h->t.n};
	const struct captured_room room = {&h->row, h->values};
	const Synod__Definition__Side *side = h->t.ct.side;
	sqlite3_stmt *stmt = NULL;
	struct sql s = {0};

	sqlite_sql_select(&s, &h->t.ct);
	sqlite_sql_slice(&s, " WHERE ", side);
	sql_add(&s, " %s (", side->n_constants ? "AND" : "WHERE");
	for (uint32_t i = 0; i < h->t.n_key; i++)
		sqlite_sql_add(&s, "%s{%s} IS NULL", i ? " OR " : "",
			       side->columns[i]);
	sql_add(&s, ")");
	int rc = sqlite_db_prepare(h->db, s.text, &stmt, e);

	sql_free(&s);
	while (rc == 0 && (rc = sqlite_db_step(h->db, stmt, e)) == 1) {
		arena_clear(&h->row);
		sqlite_captured_values(&h->t, stmt, &image, &room);
		rc = sqlite_captured_is_in(&h->t, h->values, e);
		if (rc > 0)
			rc = connector_null_key(&h->t.ct, e);
	}
	sqlite3_finalize(stmt);
	return rc;
}

static void set_table(struct reader_handle *h,
		      const struct connector_table *table)
{
	arena_clear(&h->arena);
	h->t = (struct captured){.ct = *table};
	h->values = arena_zero(&h->arena, table->table->n_fields + 1,
			       sizeof *h->values);
	h->last.len = 0;
	h->reads_by_rowid = false;
}

static struct reader_handle *new_reader(struct db *db,
					const struct connector_table *table)
{
	struct reader_handle *h = mem_zero(1, sizeof(*h));

	h->db = db ? db : &h->own;
	h->own.wake_fd = -1;
	arena_init(&h->arena, 4096);
	arena_init(&h->row, 4096);
	set_table(h, table);
	return h;
}

/* Begins a call, for which the writer's connection needs the turn. */
static int begin_call(struct reader_handle *h, struct err *e)
{
	if (h->seat)
		return sqlite_writer_take(h->seat, 0, e);
	if (sqlite_db_take_interrupt(h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(h->db, 0);
	return 0;
}

static int end_call(struct reader_handle *h, int rc)
{
	return h->seat ? sqlite_writer_give(h->seat, rc) : rc;
}

int sqlite_reader_open_on(struct db *db, struct writer_seat *seat,
			  const struct connector_table *table,
			  struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(db, table);
	struct table found = {0};

	h->seat = seat;
	int rc = begin_call(h, e);

	if (rc == 0)
		rc = end_call(h, sqlite_captured_read(&h->t, db, &h->arena,
						      &found, e));
	if (rc)
		sqlite_reader_close(h);
	else
		*out = h;
	return rc;
}

int sqlite_reader_open_beside(struct reader_handle *h,
			      const struct connector_table *table,
			      struct reader_handle **out, struct err *e)
{
	return sqlite_reader_open_on(h->db, h->seat, table, out, e);
}

static int prepare_scan(struct reader_handle *h, struct err *e)
{
	struct table found = {0};
	int rc = sqlite_captured_read(&h->t, h->db, &h->arena, &found, e);

	if (rc)
		return rc;
	h->has_rowid =
		found.has_rowid && !sqlite_table_column(&found, "_rowid_");
	if (h->t.n_key == 0)
		return 0;
	rc = sqlite_captured_prepare(&h->t, h->db, CAPTURED_FIRST, &h->first,
				     e);
	if (rc == 0)
		rc = sqlite_captured_prepare(&h->t, h->db, CAPTURED_BEHIND,
					     &h->behind, e);
	return rc == 0 && h->t.ct.refuses_null_keys ? check_null_keys(h, e)
						    : rc;
}

int sqlite_reader_open(const struct connector_target *t,
		       const struct connector_table *table,
		       struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = new_reader(NULL, table);
	int rc = sqlite_db_open(h->db, t, DB_LOOK, e);

	if (rc == 0)
		rc = prepare_scan(h, e);
	if (rc)
		sqlite_reader_close(h);
	else
		*out = h;
	return rc;
}

static void finalize_statements(struct reader_handle *h)
{
	sqlite3_stmt *const all[] = {h->first, h->behind, h->t.find};

	for (size_t i = 0; i < sizeof all / sizeof(void *); i++)
		if (h->seat)
			sqlite_writer_discard(h->seat, all[i]);
		else
			sqlite3_finalize(all[i]);
	h->first = h->behind = h->t.find = NULL;
}

/* A new connection parses the whole schema, so one for each table would take
 * quadratic time. */
int sqlite_reader_turn(struct reader_handle *h,
		       const struct connector_table *table, struct err *e)
{
	finalize_statements(h);
	set_table(h, table);
	sqlite_db_call(h->db, 0);
	const int rc = sqlite_keyless_drop_copy(h->db, e);

	return rc ? rc : prepare_scan(h, e);
}

void sqlite_reader_close(struct reader_handle *h)
{
	if (!h)
		return;
	finalize_statements(h);
	sqlite_db_close(&h->own);
	arena_free(&h->arena);
	arena_free(&h->row);
	value_buf_free(&h->last);
	value_buf_free(&h->key);
	free(h);
}

void sqlite_reader_interrupt(struct reader_handle *h)
{
	sqlite_db_interrupt(h->db);
}

uint64_t sqlite_reader_estimate(struct reader_handle *h)
{
	sqlite_db_call(h->db, 0);
	return (uint64_t)sqlite_captured_count(&h->t, h->db, true);
}

/* Into h->values and h->key, which is empty if the key cannot be read. */
static void read_row(struct reader_handle *h, sqlite3_stmt *stmt)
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
}

/* The row that the statement stands on: its key into h->key, and to the sink;
 * only: none but the one with this key. 1; 0: it is none to anybody else, for
 * it has no key that can be read. */
static int pour_row(struct reader_handle *h, sqlite3_stmt *stmt,
		    const struct bytes *only, const struct reader_sink *sink,
		    struct err *e)
{
	read_row(h, stmt);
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

static int begin_reading(struct reader_handle *h, struct bytes last,
			 sqlite3_stmt **out, struct err *e)
{
	bool is_first = last.len == 0;

	if (sqlite_db_take_interrupt(h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(h->db, 0);
	*out = is_first ? h->first : h->behind;
	(void)sqlite3_bind_int64(*out, 1, -1);
	return is_first ? 0 : sqlite_captured_bind(&h->t, *out, last, e);
}

static int scan_next(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	const struct keyless_copy copy = {h->db, &h->t.ct, NULL};

	if (sqlite_db_take_interrupt(h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(h->db, 0);
	int rc = h->first ? 0 : sqlite_keyless_copy(&copy, NULL, &h->first, e);
	for (size_t n = 0; rc >= 0 && n < max; n++) {
		rc = sqlite_db_step(h->db, h->first, e);
		if (rc <= 0)
			return rc;
		rc = pour_row(h, h->first, NULL, sink, e);
	}
	return rc < 0 ? rc : 1;
}

/* Selects the fields, and after them the rowid. */
static int prepare_by_rowid(struct reader_handle *h, struct err *e)
{
	const struct connector_table *t = &h->t.ct;
	struct sql s = {0};

	sql_add(&s, "SELECT ");
	for (size_t i = 0; i < t->table->n_fields; i++)
		if (t->table->fields[i]->is_retired)
			sql_add(&s, "NULL, ");
		else
			sqlite_sql_add(&s, "{%s}, ", t->side->columns[i]);
	sqlite_sql_add(&s,
		       "_rowid_ FROM {%s} WHERE _rowid_ >= ? ORDER BY _rowid_",
		       t->side->table);
	const int rc = sqlite_db_prepare(h->db, s.text, &h->behind, e);

	sql_free(&s);
	return rc;
}

static int next_by_rowid(struct reader_handle *h, size_t max,
			 const struct reader_sink *sink, struct err *e)
{
	if (sqlite_db_take_interrupt(h->db))
		return err_set(e, ERR_CLOSED, "interrupted");
	sqlite_db_call(h->db, 0);
	int rc = h->behind ? 0 : prepare_by_rowid(h, e);

	if (rc)
		return rc;
	(void)sqlite3_bind_int64(h->behind, 1, h->next_rowid);
	for (size_t n = 0; (rc = sqlite_db_step(h->db, h->behind, e)) == 1;
	     n++) {
		h->next_rowid = sqlite3_column_int64(h->behind, (int)h->t.n);
		if (n == max ||
		    (rc = pour_row(h, h->behind, NULL, sink, e)) < 0)
			break;
	}
	(void)sqlite3_reset(h->behind);
	return rc;
}

static int next_by_key(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e)
{
	sqlite3_stmt *stmt = NULL;
	struct value_buf next = {0}; /* the last key that was given */
	size_t n = 0;

	/* A reader on a borrowed connection has not prepared a scan. */
	int rc = h->first ? 0 : prepare_scan(h, e);

	if (rc == 0)
		rc = begin_reading(h, value_buf_view(&h->last), &stmt, e);
	if (rc)
		return rc;
	while (n < max && (rc = sqlite_db_step(h->db, stmt, e)) == 1) {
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

int sqlite_reader_next(struct reader_handle *h, size_t max,
		       const struct reader_sink *sink, struct err *e)
{
	if (h->reads_by_rowid)
		return next_by_rowid(h, max, sink, e);
	if (keyless_is(h->t.ct.table))
		return scan_next(h, max, sink, e);
	const int rc = h->seat ? begin_call(h, e) : 0;

	return rc ? rc : end_call(h, next_by_key(h, max, sink, e));
}

static int find_keys(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		int rc = sqlite_captured_find(&h->t, h->db, keys[i], e);

		if (rc > 0)
			rc = pour_row(h, h->t.find, &keys[i], sink, e);
		if (h->t.find)
			(void)sqlite3_reset(h->t.find);
		if (rc < 0)
			return rc;
	}
	return 0;
}

int sqlite_reader_find(struct reader_handle *h, const struct bytes *keys,
		       size_t n, const struct reader_sink *sink, struct err *e)
{
	const int rc = begin_call(h, e);

	return rc ? rc : end_call(h, find_keys(h, keys, n, sink, e));
}

static int prepare_match(struct reader_handle *h,
			 const struct reader_match *match, sqlite3_stmt **out,
			 struct err *e)
{
	const Synod__Definition__Side *side = h->t.ct.side;
	struct sql s = {0};

	sqlite_sql_select(&s, &h->t.ct);
	sqlite_sql_slice(&s, " WHERE ", side);
	sql_add(&s, " %s (", side->n_constants ? "AND" : "WHERE");
	for (size_t i = 0; i < match->n * match->n_tuples; i++)
		sqlite_sql_add(&s, "%s {%s} = ?",
			       i == 0         ? ""
			       : i % match->n ? " AND"
					      : " OR",
			       side->columns[match->fields[i % match->n]]);
	sql_add(&s, ") LIMIT %zu", match->max_rows);
	int rc = sqlite_db_prepare(h->db, s.text, out, e);

	sql_free(&s);
	for (size_t i = 0; i < match->n * match->n_tuples && rc == 0; i++)
		rc = sqlite_types_bind(
			*out, (int)i + 1,
			&h->t.fields[match->fields[i % match->n]],
			&match->values[i], e);
	return rc;
}

int sqlite_reader_find_by(struct reader_handle *h,
			  const struct reader_match *match,
			  const struct reader_sink *sink, struct err *e)
{
	sqlite3_stmt *stmt = NULL;

	sqlite_db_call(h->db, 0);
	int rc = prepare_match(h, match, &stmt, e);

	while (rc >= 0 && (rc = sqlite_db_step(h->db, stmt, e)) == 1)
		rc = pour_row(h, stmt, NULL, sink, e);
	sqlite3_finalize(stmt);
	return rc;
}

int sqlite_reader_referrers(struct reader_handle *h,
			    const struct apply_referrers *to, struct err *e)
{
	sqlite_db_call(h->db, 0);
	return sqlite_foreign_referrers(h->db, to, e);
}

void sqlite_reader_seek(struct reader_handle *h, struct bytes after)
{
	value_buf_set(&h->last, after);
	h->reads_by_rowid = keyless_is(h->t.ct.table) && h->has_rowid;
	h->next_rowid = INT64_MIN;
}

/* Of the values as they are stored, each with its storage class. */
static uint64_t hash_row(sqlite3_stmt *stmt, int n_columns, uint64_t hash)
{
	for (int i = 0; i < n_columns; i++) {
		const int type = sqlite3_column_type(stmt, i);
		union {
			int64_t integer;
			double real;
		} number = {0};
		const void *data = &number;
		size_t len = sizeof number;

		if (type == SQLITE_INTEGER) {
			number.integer = sqlite3_column_int64(stmt, i);
		} else if (type == SQLITE_FLOAT) {
			number.real = sqlite3_column_double(stmt, i);
		} else if (type != SQLITE_NULL) {
			data = type == SQLITE_TEXT
				       ? sqlite3_column_text(stmt, i)
				       : sqlite3_column_blob(stmt, i);
			len = (size_t)sqlite3_column_bytes(stmt, i);
		}
		hash = digest64_seed(&type, sizeof type, hash);
		hash = digest64_seed(len ? data : "", len, hash);
	}
	return hash;
}

/* SQLite runs in this process, so all of the work is done here. */
int sqlite_reader_checksum_start(struct reader_handle *h,
				 const struct reader_range *range,
				 struct err *e)
{
	struct reader_checksum *sum = &h->checksum;
	uint64_t seed = range->seed;
	sqlite3_stmt *stmt = NULL;
	int rc = begin_reading(h, range->after, &stmt, e);

	if (rc)
		return rc;
	/* The declared type decides what a stored value means. */
	for (uint32_t i = 0; i < h->t.n; i++)
		seed = digest64_seed(h->t.declared[i], strlen(h->t.declared[i]),
				     seed);
	*sum = (struct reader_checksum){0};
	while (sum->n_rows < range->max_rows &&
	       (rc = sqlite_db_step(h->db, stmt, e)) == 1) {
		sum->sum += hash_row(stmt, (int)h->t.n, seed);
		sum->n_rows++;
	}
	if (rc == 1) {
		read_row(h, stmt);
		sum->last = value_buf_view(&h->key);
		rc = h->key.len ? 0
				: err_set(e, ERR_DATA,
					  "table %s: could not read a key, so "
					  "the table cannot be compared; "
					  "correct the key values that do not "
					  "match their column's type",
					  h->t.ct.side->table);
	}
	(void)sqlite3_reset(stmt);
	return rc;
}

int sqlite_reader_checksum_finish(struct reader_handle *h,
				  struct reader_checksum *out, struct err *e)
{
	*out = h->checksum;
	return 0;
}
