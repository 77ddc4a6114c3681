
#include "base/log.h"
#include "connectors/common/table/before_image.h"
#include "connectors/common/table/row_filter.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/sqlite/capture.h"
#include "proto/codec.h"
#include "proto/counter.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/lookup.h"
#include "proto/omitted.h"

enum {
	COLUMN_SEQ,
	COLUMN_OP,
	COLUMN_TAB,
	COLUMN_AT,
	COLUMN_TOTAL,
	COLUMN_FIELDS,
};

/* No clock of a source may run ahead of ours by more. */
enum { STAMP_AHEAD_US = 500000 };

/* One record of the change table. */
struct record {
	int64_t seq, at, total;
	enum triggers_op op;
	uint32_t n; /* fields that it knows; 0: all */
	int64_t tab;
};

/* An image before a change, until we know what follows it. */
struct held {
	bool is_there, holds;
	struct captured *table;
	struct value_buf key;
};

struct reading {
	struct capture_handle *h;
	struct change_writer *w;
	struct position *p; /* behind the last record that is done with */
	size_t bytes_max;
	struct record last; /* the one before */
	struct held held;
	struct value_buf key;
	uint32_t n_told; /* values of the row that was put last */
	int64_t stamp_max_us;
	/* Where the open transaction began, to go back to. */
	int64_t txn_seq, txn_at;
	uint64_t txn_segment_bytes;
	bool is_full;
};

/* -- transactions ---------------------------------------------------------- */
/* Another connection has written r than the one before, for sure:
 * total_changes() of one connection never falls, and each record adds to it. */
static bool is_boundary(const struct record *last, const struct record *r)
{
	if (r->op == TRIGGERS_ECHO || last->op == TRIGGERS_ECHO)
		return true;
	if (r->total < 0) /* 32 bits of an older SQLite, wrapped around */
		return false;
	return r->total < last->total ||
	       (r->total == last->total && r->at != last->at);
}

static void end_txn(struct reading *x)
{
	if (x->w->is_open)
		change_end(x->w);
	x->p->part_bytes = 0;
}

/* No room for one more change: close the open transaction so that it can go on
 * behind it. */
static void cut_txn(struct reading *x, const struct record *next)
{
	/* A statement has one time. */
	bool is_one_statement = next->at == x->last.at;

	x->is_full = true;
	if (!x->w->is_open || x->w->n_txn_changes == 0)
		return;
	if (x->w->buf.len > 0) { /* not split for the sake of its neighbours */
		change_abort(x->w);
		x->p->seq = x->txn_seq;
		x->p->at = x->txn_at;
		x->p->part_bytes = x->txn_segment_bytes;
		return;
	}
	x->p->part_bytes += change_writer_bytes(x->w);
	if (x->p->part_bytes < CAPTURE_GROUP_BYTES || is_one_statement) {
		change_segment(x->w);
		return;
	}
	log_event(LOG_WARN, "sqlite_group_cut", "seq=%lld bytes=%llu",
		  (long long)x->p->seq, (unsigned long long)x->p->part_bytes);
	end_txn(x);
}

/* Room for a change of this record, whose values take so much? */
static bool has_room(struct reading *x, const struct record *r, size_t size)
{
	if (change_writer_bytes(x->w) < x->bytes_max &&
	    change_has_room(x->w, size))
		return true;
	cut_txn(x, r);
	return false;
}

/* When the record was written. A clock that ran ahead must not win for long. */
static int64_t stamp_of(const struct reading *x, const struct record *r)
{
	int64_t stamp_us = r->at * 1000;

	return stamp_us < x->stamp_max_us ? stamp_us : x->stamp_max_us;
}

/* A group may hold transactions of hours, so each change has its own time. It
 * decides conflicts, and places the change in a row's history. */
static int64_t own_stamp(const struct reading *x, const struct record *r)
{
	return x->h->setup.level >= LEVEL_CHANGE_TIMES ? stamp_of(x, r) : 0;
}

static void open_txn(struct reading *x, const struct record *r)
{
	int64_t stamp_us = stamp_of(x, r);

	if (!x->w->is_open) {
		change_begin(x->w, TXN_LOCAL, stamp_us);
		x->txn_seq = x->p->seq;
		x->txn_at = x->p->at;
		x->txn_segment_bytes = x->p->part_bytes;
	}
	if (x->w->stamp_us < stamp_us)
		x->w->stamp_us = stamp_us; /* that of the last: the commit */
}

/* -- records --------------------------------------------------------------- */
static bool is_put(const struct record *r)
{
	return r->op == TRIGGERS_PUT || r->op == TRIGGERS_UPDATE;
}

/* Fields that the record tells of. */
static uint32_t count_told(const struct captured *t, const struct record *r)
{
	return r->n && r->n < t->n ? r->n : t->n;
}

static bool is_whole(const struct captured *t, const struct value *values,
		     uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (values[i].state == VALUE_ABSENT)
			return false;
	return n == t->n;
}

/* A row that was recorded before the triggers knew its last columns, or while
 * one had another name: what stands in them now. It may be newer than the
 * record, and is then told again by the records behind it; were it left out, a
 * value that was written before the triggers were replaced would never be told.
 * Is the row gone by now, the last columns stay untold. */
static int complete_row(struct reading *x, struct captured *t,
			const struct value_buf *key, struct err *e)
{
	struct capture_handle *h = x->h;
	const struct captured_room room = {&h->row, h->values};
	int rc = t->is_dropped
			 ? 0
			 : sqlite_captured_find(
				   t, &h->db,
				   (struct bytes){key->data, key->len}, e);

	if (rc < 0)
		return rc;
	for (uint32_t i = 0; i < t->n; i++) {
		if (i < x->n_told && h->values[i].state != VALUE_ABSENT)
			continue;
		if (t->ct.table->fields[i]->is_retired &&
		    t->ct.side->columns[i][0])
			continue;
		if (rc)
			sqlite_captured_value(t, t->find, (int)i, i, &room);
		else if (i < x->n_told && h->setup.level < LEVEL_COMPLETE_LOG)
			h->values[i].state = VALUE_NULL;
	}
	if (rc)
		x->n_told = t->n;
	return 0;
}

static int read_record_row(struct reading *x, struct captured *t,
			   const struct record *r, struct value_buf *key,
			   struct err *e)
{
	struct capture_handle *h = x->h;
	const struct captured_image image = {COLUMN_FIELDS, is_put(r),
					     count_told(t, r)};
	int rc = 0;

	sqlite_capture_values(h, t, h->changes, &image);
	key->len = 0;
	change_key_read(key, h->values, t->n_key);
	x->n_told = image.n;
	if (!image.is_whole && t->ct.is_two_way) {
		/* It may be older than `where`: in doubt the row took part. */
		rc = where_is_met(&t->ct, h->values, t->n, e);
		return rc < 0 ? rc : rc != WHERE_FALSE;
	}
	if (image.is_whole && !is_whole(t, h->values, image.n))
		rc = complete_row(x, t, key, e);
	return rc ? rc : sqlite_captured_is_in(t, h->values, e);
}

static struct bytes bytes_in(const struct value_buf *buf)
{
	return (struct bytes){buf->data, buf->len};
}

/* heir: the key that the row has now; empty: none. */
static void add_delete(struct reading *x, const struct captured *t,
		       const struct value_buf *key, const struct record *r,
		       struct bytes heir)
{
	bool tells_heirs = x->h->setup.level >= LEVEL_HEIRS;
	struct change_row row = {
		.op = CHANGE_DELETE,
		.table_id = t->ct.table->id,
		.key = bytes_in(key),
		.is_key_changed = heir.len && (t->ct.is_two_way || tells_heirs),
		.stamp_us = own_stamp(x, r)};

	/* What had no key was none to the others. */
	if (key->len == 0)
		return;
	if (tells_heirs)
		row.heir = heir;
	open_txn(x, r);
	change_add(x->w, &row);
}

/* What was held is no more than a deleted row. */
static bool flush_held(struct reading *x, const struct record *r)
{
	if (x->held.is_there && x->held.holds) {
		if (!has_room(x, r, 0))
			return false;
		add_delete(x, x->held.table, &x->held.key, &x->last,
			   (struct bytes){0});
	}
	if (x->held.is_there) {
		x->p->seq = x->last.seq;
		x->p->at = x->last.at;
	}
	x->held.is_there = false;
	return true;
}

static int on_before(struct reading *x, struct captured *t,
		     const struct record *r, struct err *e)
{
	int holds = read_record_row(x, t, r, &x->held.key, e);

	if (holds < 0)
		return holds;
	x->held.is_there = true;
	x->held.holds = holds > 0;
	x->held.table = t;
	return 0;
}

static int on_delete(struct reading *x, struct captured *t,
		     const struct record *r, struct err *e)
{
	int holds = read_record_row(x, t, r, &x->key, e);

	x->w->n_left_out += holds == 0;
	if (holds <= 0)
		return holds;
	if (has_room(x, r, 0))
		add_delete(x, t, &x->key, r, (struct bytes){0});
	return 0;
}

/* The old value of a column that was added after the triggers were made, so
 * that the update keeps its before image. Several records of a row may show
 * the same total of a counter, so that has no increment: its old value is NULL.
 */
static struct value guess_old_value(const struct connector_table *t,
				    uint32_t field, const struct value *now)
{
	const Synod__Definition__Column *column =
		lookup_altered(t->side, field);
	struct value initial;

	if (!column || !column->backfill)
		return (struct value){.state = VALUE_ABSENT};
	struct value_reader in = value_reader(codec_bytes(column->initial));

	if (column->has_uncaptured || lookup_is_mapped(t->table, field) ||
	    !value_read(&in, &initial) || value_equal(&initial, now))
		return *now;
	return counter_is(t->table->fields[field])
		       ? (struct value){.state = VALUE_NULL}
		       : initial;
}

/* Reads the old row of an update into h->before, as far as the record has it.
 */
static void read_old_image(struct capture_handle *h, const struct captured *t,
			   const struct record *r)
{
	const struct captured_image image = {
		COLUMN_FIELDS + (int)h->n_fields_max, true, count_told(t, r)};
	const struct captured_room room = {&h->row, h->before};

	sqlite_captured_values(t, h->changes, &image, &room);
}

/* What the row was. */
static const struct value *
read_before(struct reading *x, const struct captured *t, const struct record *r)
{
	struct capture_handle *h = x->h;

	read_old_image(h, t, r);
	for (uint32_t i = 0; i < x->n_told; i++)
		if (h->before[i].state == VALUE_ABSENT)
			h->before[i] = t->ct.table->fields[i]->is_retired
					       ? h->values[i]
					       : guess_old_value(&t->ct, i,
								 &h->values[i]);
	return h->before;
}

/* Besides the row, what was done to it. A row that came into `where` is new to
 * the others, unless they kept it when it left. Of an insert nothing is told:
 * it may have replaced a row of its key, and to look would cost every writer.
 */
static void tell_history(struct reading *x, const struct captured *t,
			 const struct record *r, struct change_row *row)
{
	const struct held *old = &x->held;
	bool is_moved = old->is_there &&
			bytes_compare(bytes_in(&old->key), row->key) != 0;

	if (!t->ct.is_two_way && !t->ct.wants_events)
		return;
	is_moved &= old->key.len > 0;
	if (old->is_there && !old->holds) {
		row->is_insert = is_moved || !t->ct.side->keeps_left;
	} else if (is_moved) {
		row->is_insert = true;
		row->is_key_changed = t->ct.is_two_way;
	} else if (r->op == TRIGGERS_UPDATE && sqlite_triggers_tell(&t->ct)) {
		before_tell(row, read_before(x, t, r), &t->ct);
	} else if (r->op == TRIGGERS_PUT && t->ct.wants_events) {
		/* An event has to be one of the two. */
		row->is_insert = sqlite_triggers_tell(&t->ct);
	}
}

static void add_put(struct reading *x, const struct captured *t,
		    const struct record *r)
{
	struct change_row row = {.op = CHANGE_PUT,
				 .table_id = t->ct.table->id,
				 .key = bytes_in(&x->key),
				 .values = x->h->values,
				 .n_values = x->n_told,
				 .stamp_us = own_stamp(x, r)};

	tell_history(x, t, r, &row);
	open_txn(x, r);
	change_add(x->w, &row);
}

/* The row as it is now; what it was before decides what becomes of the old key,
 * or of a row that has left `where`. */
static int put_record(struct reading *x, struct captured *t,
		      const struct record *r, struct err *e)
{
	int holds = read_record_row(x, t, r, &x->key, e);
	bool is_same =
		x->held.is_there &&
		bytes_compare(bytes_in(&x->held.key), bytes_in(&x->key)) == 0;
	bool is_gone = x->held.is_there && x->held.holds &&
		       (holds ? !is_same : !t->ct.side->keeps_left);

	if (holds < 0)
		return holds;
	if (!holds && !is_gone) {
		x->w->n_left_out++;
		x->held.is_there = false;
		return 0;
	}
	if (!has_room(x, r, change_size(x->h->values, t->n)))
		return 0;
	if (is_gone)
		add_delete(x, t, &x->held.key, r,
			   holds ? bytes_in(&x->key) : (struct bytes){0});
	if (holds)
		add_put(x, t, r);
	x->held.is_there = false;
	return 0;
}

static int on_put(struct reading *x, struct captured *t, const struct record *r,
		  struct err *e)
{
	int rc = put_record(x, t, r, e);

	if (t->find) /* it lends values to the row */
		(void)sqlite3_reset(t->find);
	return rc;
}

/* -- tables without a key -------------------------------------------------- */
/* row has its operation and values. */
static void add_keyless(struct reading *x, const struct captured *t,
			const struct record *r, struct change_row *row)
{
	row->table_id = t->ct.table->id;
	row->key = bytes_in(&x->key);
	row->n_values = row->n_old = t->n;
	row->is_event = t->ct.wants_events;
	open_txn(x, r);
	change_add(x->w, row);
}

/* old, now: the row before and after; NULL: none that takes part. */
static void put_keyless(struct reading *x, const struct captured *t,
			const struct record *r, struct value *old,
			struct value *now)
{
	const size_t size = (old ? change_size(old, t->n) : 0) +
			    (now ? change_size(now, t->n) : 0);

	x->w->n_left_out += !old && !now;
	if ((!old && !now) || !has_room(x, r, size))
		return;
	if (old) {
		x->key.len = 0;
		fold_key(t->ct.table, old, &x->key);
		add_keyless(
			x, t, r,
			&(struct change_row){.op = CHANGE_DELETE,
					     .values = old,
					     .old = old,
					     .is_key_changed = now != NULL});
	}
	if (!now)
		return;
	x->key.len = 0;
	fold_key(t->ct.table, now, &x->key);
	add_keyless(x, t, r,
		    &(struct change_row){.op = CHANGE_PUT,
					 .values = now,
					 .old = old,
					 .is_insert = !old});
}

/* What a record lacks of a row cannot be looked up, so the table is loaded
 * again. Without a load such columns are NULL. */
static void fill_keyless(const struct captured *t, struct value *values,
			 struct position_table *p)
{
	for (uint32_t i = 0; i < t->n; i++) {
		if (values[i].state != VALUE_ABSENT)
			continue;
		values[i].state = VALUE_NULL;
		if (t->ct.wants_load && !t->ct.table->fields[i]->is_retired)
			sqlite_keyless_reload(p);
	}
}

static int on_keyless(struct reading *x, const struct captured *t,
		      const struct record *r, struct err *e)
{
	struct capture_handle *h = x->h;
	struct position_table *p =
		position_find(&x->p->tables, t->ct.table->id);
	const struct captured_image image = {COLUMN_FIELDS, true,
					     count_told(t, r)};
	struct value *now = is_put(r) ? h->values : NULL;
	struct value *old = is_put(r) ? NULL : h->values;

	if (!position_has_loaded(p))
		return 0;
	sqlite_capture_values(h, t, h->changes, &image);
	fill_keyless(t, h->values, p);
	if (r->op == TRIGGERS_UPDATE) {
		read_old_image(h, t, r);
		old = h->before;
		fill_keyless(t, old, p);
	}
	const int was_in = old ? sqlite_captured_is_in(t, old, e) : 0;
	const int is_in =
		now && was_in >= 0 ? sqlite_captured_is_in(t, now, e) : 0;
	if (was_in < 0 || is_in < 0)
		return was_in < 0 ? was_in : is_in;
	if (position_has_loaded(p))
		put_keyless(x, t, r, was_in ? old : NULL, is_in ? now : NULL);
	return 0;
}

/* -- all records ----------------------------------------------------------- */
static void on_echo(struct reading *x, const struct record *r)
{
	sqlite3_stmt *row = x->h->changes;
	uint64_t index = (uint64_t)sqlite3_column_int64(row, COLUMN_FIELDS);
	struct bytes mark = {0};

	/* In its place stands a mark, which begins with it: newer.c. */
	if (sqlite3_column_type(row, COLUMN_FIELDS) == SQLITE_BLOB) {
		mark.data = sqlite3_column_blob(row, COLUMN_FIELDS);
		mark.len = (size_t)sqlite3_column_bytes(row, COLUMN_FIELDS);
		struct value_reader in = value_reader(mark);
		index = value_read_varint(&in);
	}
	if (!has_room(x, r, 0))
		return;
	change_echo(x->w, (uint32_t)r->tab, index);
	omitted_list_add(&x->w->omitted, (uint32_t)r->tab, index, mark);
}

/* Does the record belong to what is held? */
static bool goes_on(const struct reading *x, const struct record *r)
{
	return x->held.is_there && is_put(r) && r->seq == x->last.seq + 1 &&
	       r->tab == x->held.table->ct.table->id;
}

static int on_record(struct reading *x, const struct record *r, struct err *e)
{
	struct captured *t =
		r->op == TRIGGERS_ECHO
			? NULL
			: sqlite_capture_table(x->h, (uint32_t)r->tab);
	int rc = 0;

	if (!goes_on(x, r) && !flush_held(x, r))
		return 0;
	if (r->seq > x->p->until) {
		end_txn(x);
		x->p->until = x->h->last_seq;
	} else if (is_boundary(&x->last, r)) {
		end_txn(x);
	}
	if (r->op == TRIGGERS_ECHO)
		on_echo(x, r);
	else if (t && keyless_is(t->ct.table))
		rc = on_keyless(x, t, r, e);
	else if (t && is_put(r))
		rc = on_put(x, t, r, e);
	else if (t && r->op == TRIGGERS_DELETE)
		rc = on_delete(x, t, r, e);
	else if (t && r->op == TRIGGERS_BEFORE)
		rc = on_before(x, t, r, e);
	if (rc || x->is_full)
		return rc;
	x->last = *r;
	if (!x->held.is_there) {
		x->p->seq = r->seq;
		x->p->at = r->at;
	}
	return 0;
}

static struct record record_of(sqlite3_stmt *row)
{
	int op = sqlite3_column_int(row, COLUMN_OP);

	return (struct record){.seq = sqlite3_column_int64(row, COLUMN_SEQ),
			       .at = sqlite3_column_int64(row, COLUMN_AT),
			       .total = sqlite3_column_int64(row, COLUMN_TOTAL),
			       .op = (enum triggers_op)(op % TRIGGERS_OPS),
			       .n = (uint32_t)(op / TRIGGERS_OPS),
			       .tab = sqlite3_column_int64(row, COLUMN_TAB)};
}

static int read_records(struct reading *x, struct err *e)
{
	sqlite3_stmt *stmt = x->h->changes;
	int rc = 0;

	(void)sqlite3_bind_int64(stmt, 1, x->p->seq);
	(void)sqlite3_bind_int64(stmt, 2, x->h->last_seq);
	while (!x->is_full && (rc = sqlite_db_step(&x->h->db, stmt, e)) == 1) {
		struct record r = record_of(stmt);

		/* The last one that is done with: what follows may belong to
		 * its transaction, or not. */
		if (r.seq == x->p->seq) {
			x->last = r;
			continue;
		}
		arena_clear(&x->h->row);
		rc = on_record(x, &r, e);
		if (rc)
			break;
	}
	(void)sqlite3_reset(stmt);
	return rc;
}

int sqlite_changes_read(struct capture_handle *h, size_t bytes_max,
			struct change_writer *w, struct err *e)
{
	struct reading x = {.h = h,
			    .w = w,
			    .p = &h->next,
			    .bytes_max = bytes_max,
			    .stamp_max_us =
				    connector_wall_us() + STAMP_AHEAD_US};

	int rc = read_records(&x, e);
	if (rc == 0 && !x.is_full && flush_held(&x, &x.last)) {
		end_txn(&x);
		x.p->until = x.p->seq;
	}
	if (rc && w->is_open)
		change_abort(w);
	value_buf_free(&x.key);
	value_buf_free(&x.held.key);
	return rc ? rc : x.is_full;
}
