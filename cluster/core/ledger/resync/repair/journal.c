#include "cluster/core/ledger/resync/repair/journal.h"

#include <stdio.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/cargo.h"

enum {
	RECORD_KEY_BYTES = 9,
	LAYOUT_KEY_BYTES = 13,
	ROW_KEY_BYTES = 17,
	/*
	 * A load or a resynchronization counts as running for this long after
	 * its last row.
	 */
	RUNNING_US = 60 * 1000 * 1000,
	ROW_OVERHEAD_BYTES = 64, /* counted for each row besides its images */
	EVICT_ROWS_MAX = 10000,  /* for one new repair */
	/*
	 * This share may be used beyond the limit, so that a journal full of
	 * protected entries does not stop every small automatic action.
	 */
	RESERVE_DIVISOR = 16
};
/* An entry is protected from automatic actions for this long after its end. */
#define PROTECTED_US (INT64_C(7) * 24 * 3600 * 1000 * 1000)

/* -- repairs --------------------------------------------------------------- */
static void read_journal_text(struct value_reader *in, char *out, size_t cap)
{
	const struct bytes text = value_read_bytes(in);

	snprintf(out, cap, "%.*s", (int)text.len,
		 text.len ? (const char *)text.data : "");
}

static void read_restore_part(struct value_reader *in, struct repair_record *r)
{
	r->earliest_us = value_read_zigzag(in);
	read_journal_text(in, r->where, sizeof r->where);
	r->is_plan = value_read_varint(in) != 0;
	r->plan_bytes = value_read_varint(in);
	r->n_altered = value_read_varint(in);
	r->round = (uint32_t)value_read_varint(in);
	r->is_deleting = value_read_varint(in) != 0;
	r->has_written = value_read_varint(in) != 0;
	r->has_failed = value_read_varint(in) != 0;
}

static void read_repair(uint64_t id, struct bytes value,
			struct repair_record *r)
{
	struct value_reader in = value_reader(value);

	*r = (struct repair_record){.id = id};
	r->sync_id = (uint32_t)value_read_varint(&in);
	r->winner_id = (uint32_t)value_read_varint(&in);
	r->plan_index = value_read_varint(&in);
	r->undo_id = value_read_varint(&in);
	r->undone_by = value_read_varint(&in);
	r->started_us = value_read_zigzag(&in);
	r->ended_us = value_read_zigzag(&in);
	r->n_pending = (uint32_t)value_read_varint(&in);
	r->n_rows = (uint32_t)value_read_varint(&in);
	for (size_t i = 0; i < REPAIR__ACTIONS; i++)
		r->n_actions[i] = value_read_varint(&in);
	r->is_truncated = value_read_varint(&in) != 0;
	read_journal_text(&in, r->author, sizeof r->author);
	read_journal_text(&in, r->problem, sizeof r->problem);
	r->at_us = value_read_zigzag(&in);
	if (r->at_us)
		read_restore_part(&in, r);
	if (in.at != in.end) {
		r->cause = (enum repair_cause)value_read_varint(&in);
		r->task_id = (uint32_t)value_read_varint(&in);
		r->is_direct = value_read_varint(&in) != 0;
		r->insert_bytes = value_read_varint(&in);
	}
	CHECK(!in.is_bad);
}

static void write_restore_part(struct value_buf *buf,
			       const struct repair_record *r)
{
	value_buf_zigzag(buf, r->earliest_us);
	value_buf_bytes(buf, bytes_of_text(r->where));
	value_buf_varint(buf, r->is_plan);
	value_buf_varint(buf, r->plan_bytes);
	value_buf_varint(buf, r->n_altered);
	value_buf_varint(buf, r->round);
	value_buf_varint(buf, r->is_deleting);
	value_buf_varint(buf, r->has_written);
	value_buf_varint(buf, r->has_failed);
}

void repair_journal_put(const struct kv *kv, const struct repair_record *r)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, r->sync_id);
	value_buf_varint(&buf, r->winner_id);
	value_buf_varint(&buf, r->plan_index);
	value_buf_varint(&buf, r->undo_id);
	value_buf_varint(&buf, r->undone_by);
	value_buf_zigzag(&buf, r->started_us);
	value_buf_zigzag(&buf, r->ended_us);
	value_buf_varint(&buf, r->n_pending);
	value_buf_varint(&buf, r->n_rows);
	for (size_t i = 0; i < REPAIR__ACTIONS; i++)
		value_buf_varint(&buf, r->n_actions[i]);
	value_buf_varint(&buf, r->is_truncated);
	value_buf_bytes(&buf, bytes_of_text(r->author));
	value_buf_bytes(&buf, bytes_of_text(r->problem));
	value_buf_zigzag(&buf, r->at_us);
	if (r->at_us)
		write_restore_part(&buf, r);
	if (r->cause) {
		value_buf_varint(&buf, r->cause);
		value_buf_varint(&buf, r->task_id);
		value_buf_varint(&buf, r->is_direct);
		value_buf_varint(&buf, r->insert_bytes);
	}
	key_put(kv, key_of_u64(KEY_REPAIR, r->id), value_buf_view(&buf));
	value_buf_free(&buf);
}

bool repair_journal_next(const struct kv *kv, uint64_t after,
			 struct repair_record *out)
{
	struct key key = key_of_u64(KEY_REPAIR, after);
	struct bytes value;

	if (!key_seek(kv, &key, true, RECORD_KEY_BYTES, &value))
		return false;
	read_repair(get_u64_be(key.data + 1), value, out);
	return true;
}

bool repair_journal_get(const struct kv *kv, uint64_t id,
			struct repair_record *out)
{
	struct bytes value;

	if (!key_get(kv, key_of_u64(KEY_REPAIR, id), &value))
		return false;
	read_repair(id, value, out);
	return true;
}

/* -- rows ------------------------------------------------------------------ */
static struct key key_of_repair_row(const struct repair_row *row)
{
	struct key key = key_of_u64(KEY_REPAIR_ROW, row->repair_id);

	key_u32(&key, row->table_id);
	key_u32(&key, row->number);
	return key;
}

static void read_repair_row(struct bytes value, struct repair_row *row)
{
	struct value_reader in = value_reader(value);

	row->connection_id = (uint32_t)value_read_varint(&in);
	row->index = value_read_varint(&in);
	row->digest = value_read_varint(&in);
	row->sides = connection_set_read(&in);
	row->is_irreversible = value_read_varint(&in) != 0;
	row->undo = (enum repair_outcome)value_read_varint(&in);
	row->undone_by = value_read_varint(&in);
	row->before = value_read_bytes(&in);
	row->after = value_read_bytes(&in);
	row->bytes = value_read_varint(&in);
	row->restored = (enum repair_outcome)value_read_varint(&in);
	row->note = value_read_bytes(&in);
	row->name = in.at != in.end ? value_read_varint(&in) : 0;
	CHECK(!in.is_bad);
}

void repair_journal_put_row(const struct kv *kv, const struct repair_row *row)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, row->connection_id);
	value_buf_varint(&buf, row->index);
	value_buf_varint(&buf, row->digest);
	connection_set_write(&buf, row->sides);
	value_buf_varint(&buf, row->is_irreversible);
	value_buf_varint(&buf, (uint64_t)row->undo);
	value_buf_varint(&buf, row->undone_by);
	value_buf_bytes(&buf, row->before);
	value_buf_bytes(&buf, row->after);
	value_buf_varint(&buf, row->bytes);
	value_buf_varint(&buf, (uint64_t)row->restored);
	value_buf_bytes(&buf, row->note);
	if (row->name)
		value_buf_varint(&buf, row->name);
	key_put(kv, key_of_repair_row(row), value_buf_view(&buf));
	value_buf_free(&buf);
}

bool repair_journal_next_row(const struct kv *kv, struct repair_row *row)
{
	struct key key = key_of_repair_row(row);
	struct bytes value;

	if (!key_seek(kv, &key, true, ROW_KEY_BYTES, &value) ||
	    get_u64_be(key.data + 1) != row->repair_id)
		return false;
	row->table_id = key_get_u32(key_bytes(&key), RECORD_KEY_BYTES);
	row->number = key_get_u32(key_bytes(&key), RECORD_KEY_BYTES + 4);
	read_repair_row(value, row);
	return true;
}

static struct key key_of_row_name(const struct repair_row *row)
{
	struct key key = key_of_u64(KEY_REPAIR_INDEX, row->repair_id);

	key_u64(&key, row->name);
	return key;
}

static void index_row(const struct kv *kv, const struct repair_row *row)
{
	uint8_t number[4];

	put_u32(number, row->number);
	key_put(kv, key_of_row_name(row),
		(struct bytes){number, sizeof number});
}

bool repair_journal_find_row(const struct kv *kv, struct repair_row *row)
{
	struct bytes value;

	if (!key_get(kv, key_of_row_name(row), &value))
		return false;
	row->number = get_u32(value.data);
	if (!key_get(kv, key_of_repair_row(row), &value))
		return false;
	read_repair_row(value, row);
	return true;
}

bool repair_journal_next_undone(const struct kv *kv, struct repair_row *row)
{
	struct repair_record r = {.id = row->repair_id};
	struct repair_row next = *row;

	while (!repair_journal_next_row(kv, &next) ||
	       next.table_id != row->table_id) {
		do {
			if (!repair_journal_next(kv, r.id, &r))
				return false;
		} while (!r.undo_id);
		next = (struct repair_row){.repair_id = r.id,
					   .table_id = row->table_id};
	}
	*row = next;
	return true;
}

void repair_journal_images(struct bytes record, image_visit visit, void *ctx)
{
	struct repair_row row;

	read_repair_row(record, &row);
	visit(ctx, row.before);
	visit(ctx, row.after);
}

enum repair_action repair_row_action(const struct repair_row *row)
{
	if (row->after.len == 0)
		return REPAIR_RELOAD;
	if (image_is_delete(row->after))
		return REPAIR_DELETE;
	return image_is_delete(row->before) ? REPAIR_INSERT : REPAIR_UPDATE;
}

/* -- tables ---------------------------------------------------------------- */
static struct key key_of_layout(uint64_t id, uint32_t table_id)
{
	struct key key = key_of_u64(KEY_REPAIR_LAYOUT, id);

	key_u32(&key, table_id);
	return key;
}

struct bytes repair_journal_layout(const struct kv *kv, uint64_t id,
				   uint32_t table_id)
{
	struct bytes value;

	return key_get(kv, key_of_layout(id, table_id), &value)
		       ? value
		       : (struct bytes){0};
}

void repair_journal_put_layout(const struct kv *kv, uint64_t id,
			       uint32_t table_id, struct bytes layout)
{
	if (layout.len)
		key_put(kv, key_of_layout(id, table_id), layout);
}

static void remove_layouts(const struct kv *kv, uint64_t id)
{
	struct key at = key_of_u64(KEY_REPAIR_LAYOUT, id);
	struct bytes value;

	while (key_next(kv, &at, LAYOUT_KEY_BYTES, &value) &&
	       get_u64_be(at.data + 1) == id)
		key_del(kv, at);
}

struct repair_table repair_journal_table(const struct kv *kv, uint32_t table_id)
{
	struct repair_table t = {0};
	struct bytes value;

	if (!key_get(kv, key_of_u32(KEY_REPAIR_TABLE, table_id), &value))
		return t;
	struct value_reader in = value_reader(value);

	t.repair_id = value_read_varint(&in);
	t.ended_index = value_read_varint(&in);
	t.n_rows = value_read_varint(&in);
	t.suspended_by = value_read_varint(&in);
	CHECK(!in.is_bad);
	return t;
}

void repair_journal_put_table(const struct kv *kv, uint32_t table_id,
			      const struct repair_table *t)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, t->repair_id);
	value_buf_varint(&buf, t->ended_index);
	value_buf_varint(&buf, t->n_rows);
	value_buf_varint(&buf, t->suspended_by);
	key_put(kv, key_of_u32(KEY_REPAIR_TABLE, table_id),
		value_buf_view(&buf));
	value_buf_free(&buf);
}

/* -- retention ------------------------------------------------------------- */
struct journal_usage {
	uint64_t n_repairs, bytes;
	uint64_t limit; /* of the bytes */
};

static struct journal_usage read_usage(const struct kv *kv)
{
	struct bytes value;

	if (!key_get(kv, key_table(KEY_REPAIR), &value))
		return (struct journal_usage){
			.limit = LIMIT_REPAIR_JOURNAL_BYTES};
	CHECK(value.len == 16 || value.len == 24);
	return (struct journal_usage){
		get_u64(value.data), get_u64(value.data + 8),
		value.len == 24 ? get_u64(value.data + 16)
				: LIMIT_REPAIR_JOURNAL_BYTES};
}

uint64_t repair_journal_limit(const struct kv *kv)
{
	return read_usage(kv).limit;
}

uint64_t repair_journal_bytes(const struct kv *kv)
{
	return read_usage(kv).bytes;
}

static void write_usage(const struct kv *kv, const struct journal_usage *u)
{
	uint8_t value[24];
	/* Earlier levels know only the default limit, and do not store it. */
	const size_t len = u->limit == LIMIT_REPAIR_JOURNAL_BYTES ? 16 : 24;

	put_u64(value, u->n_repairs);
	put_u64(value + 8, u->bytes);
	put_u64(value + 16, u->limit);
	key_put(kv, key_table(KEY_REPAIR), (struct bytes){value, len});
}

static uint64_t size_of_repair_row(const struct repair_row *row)
{
	return ROW_OVERHEAD_BYTES + row->before.len + row->after.len +
	       ledger_cargo_bytes(row->before) + ledger_cargo_bytes(row->after);
}

/*
 * Removes one row of the repair. If it has none, removes the repair itself and
 * returns false.
 */
static bool shrink_repair(const struct kv *kv, const struct repair_record *r,
			  struct journal_usage *u)
{
	struct repair_row row = {.repair_id = r->id};

	if (repair_journal_next_row(kv, &row)) {
		u->bytes -= r->is_plan ? 0 : row.bytes;
		key_del(kv, key_of_repair_row(&row));
		if (row.name)
			key_del(kv, key_of_row_name(&row));
		return true;
	}
	remove_layouts(kv, r->id);
	key_del(kv, key_of_u64(KEY_REPAIR, r->id));
	u->n_repairs--;
	return false;
}

static bool is_in_use(const struct kv *kv, const struct repair_record *r)
{
	struct repair_record undo;

	return r->n_pending || r->is_plan ||
	       (repair_journal_get(kv, r->undone_by, &undo) && undo.n_pending);
}

/* Two targets that are written at the same time must not evict each other. */
static bool is_needed_by(const struct repair_record *r,
			 const struct repair_record *writer)
{
	return writer && writer->cause &&
	       (r->id == writer->id || r->id == writer->undo_id ||
		(r->task_id && r->ended_us > writer->ended_us - RUNNING_US));
}

/* True if the writer must not evict the next row of r. Repairs and their undos
 * evict each other as they did before LEVEL_JOURNAL. */
static bool is_protected_from(const struct kv *kv,
			      const struct repair_record *r,
			      const struct repair_record *writer)
{
	struct repair_row next = {.repair_id = r->id};

	if ((!r->cause && !writer->cause) || writer->is_confirmed ||
	    (writer->author[0] && !writer->undo_id))
		return false;
	if (repair_journal_next_row(kv, &next) && next.undo == REPAIR_DONE)
		return false;
	return writer->undo_id ||
	       r->ended_us > writer->started_us - PROTECTED_US;
}

void repair_journal_set_limit(const struct kv *kv, uint64_t bytes)
{
	struct journal_usage u = read_usage(kv);

	u.limit = bytes < LIMIT_REPAIR_JOURNAL_BYTES
			  ? bytes
			  : LIMIT_REPAIR_JOURNAL_BYTES;
	write_usage(kv, &u);
}

struct eviction {
	const struct repair_record *writer; /* that needs the room; or NULL */
	bool spares_protected, has_spared;
};

/*
 * Evicts one row of the oldest eligible repair. Returns false if there is none.
 */
static bool shrink_oldest(const struct kv *kv, struct journal_usage *u,
			  struct eviction *x)
{
	struct repair_record r = {0};

	while (repair_journal_next(kv, r.id, &r)) {
		if (x->spares_protected && r.id != x->writer->id &&
		    is_protected_from(kv, &r, x->writer)) {
			x->has_spared = true;
			continue;
		}
		if (is_in_use(kv, &r) || is_needed_by(&r, x->writer))
			continue;
		if (!r.is_truncated) {
			r.is_truncated = true;
			repair_journal_put(kv, &r);
		}
		(void)shrink_repair(kv, &r, u);
		return true;
	}
	return false;
}

void repair_journal_add(const struct kv *kv, const struct repair_record *r)
{
	struct journal_usage u = read_usage(kv);
	struct eviction sparing = {.writer = r, .spares_protected = true};

	repair_journal_put(kv, r);
	u.n_repairs++;
	for (int i = 0; i < EVICT_ROWS_MAX && u.n_repairs > LIMIT_REPAIRS; i++)
		if (!shrink_oldest(kv, &u, &sparing) &&
		    !shrink_oldest(kv, &u, &(struct eviction){.writer = r}))
			break;
	write_usage(kv, &u);
}

bool repair_journal_add_row(const struct kv *kv, struct repair_record *r,
			    struct repair_row *row)
{
	struct journal_usage u = read_usage(kv);
	const uint64_t size = size_of_repair_row(row);
	struct eviction x = {.writer = r, .spares_protected = true};

	while (!r->has_reserve && u.bytes + size > u.limit)
		if (!shrink_oldest(kv, &u, &x)) {
			r->has_reserve = x.has_spared;
			break;
		}
	bool has_room =
		u.bytes + size <=
		u.limit + (r->has_reserve ? u.limit / RESERVE_DIVISOR : 0);

	/* An undo ignores the limit, so that it is always possible. */
	has_room |= r->undo_id != 0;
	if (has_room) {
		u.bytes += size;
		row->bytes = size;
		row->repair_id = r->id;
		row->number = ++r->n_rows;
		r->n_actions[repair_row_action(row)]++;
		repair_journal_put_row(kv, row);
		if (row->name)
			index_row(kv, row);
	}
	write_usage(kv, &u);
	return has_room;
}

void repair_journal_amend_row(const struct kv *kv, struct repair_record *r,
			      struct repair_row *row, struct bytes after)
{
	const uint64_t old_bytes = row->bytes;

	r->n_actions[repair_row_action(row)]--;
	row->after = after;
	row->bytes = size_of_repair_row(row);
	r->n_actions[repair_row_action(row)]++;
	repair_journal_put_row(kv, row);
	struct journal_usage u = read_usage(kv);

	u.bytes = u.bytes - old_bytes + row->bytes;
	write_usage(kv, &u);
}

void repair_journal_erase_row(const struct kv *kv, const struct repair_row *row)
{
	struct journal_usage u = read_usage(kv);
	struct repair_record r;

	CHECK(repair_journal_get(kv, row->repair_id, &r));
	if (r.is_plan)
		r.plan_bytes -= row->bytes;
	else
		u.bytes -= row->bytes;
	key_del(kv, key_of_repair_row(row));
	if (row->name)
		key_del(kv, key_of_row_name(row));
	repair_journal_put(kv, &r);
	write_usage(kv, &u);
}

uint64_t repair_journal_shrink(const struct kv *kv, struct repair_record *r)
{
	struct journal_usage u = read_usage(kv);
	const uint64_t before = u.bytes;

	if (!r->is_truncated) {
		r->is_truncated = true;
		repair_journal_put(kv, r);
	}
	(void)shrink_repair(kv, r, &u);
	write_usage(kv, &u);
	return before - u.bytes;
}

void repair_journal_remove(const struct kv *kv, uint64_t id)
{
	struct journal_usage u = read_usage(kv);
	struct repair_record r;

	CHECK(repair_journal_get(kv, id, &r));
	while (shrink_repair(kv, &r, &u))
		continue;
	write_usage(kv, &u);
}

/* -- plans of restores ----------------------------------------------------- */
bool repair_journal_plan_row(const struct kv *kv, struct repair_record *r,
			     struct repair_row *row)
{
	row->bytes = size_of_repair_row(row) + row->note.len;
	if (r->plan_bytes + row->bytes > LIMIT_REPAIR_JOURNAL_BYTES)
		return false;
	r->plan_bytes += row->bytes;
	row->repair_id = r->id;
	row->number = ++r->n_rows;
	repair_journal_put_row(kv, row);
	return true;
}

void repair_journal_unplan_table(const struct kv *kv, struct repair_record *r,
				 uint32_t table_id)
{
	struct repair_row row = {.repair_id = r->id, .table_id = table_id};

	while (repair_journal_next_row(kv, &row) && row.table_id == table_id) {
		r->plan_bytes -= row.bytes;
		key_del(kv, key_of_repair_row(&row));
	}
}

void repair_journal_confirm(const struct kv *kv, struct repair_record *r)
{
	struct journal_usage u = read_usage(kv);

	u.bytes += r->is_plan ? r->plan_bytes : 0;
	r->is_plan = false;
	write_usage(kv, &u);
}

void repair_journal_trim(const struct kv *kv)
{
	struct journal_usage u = read_usage(kv);

	for (int i = 0; i < EVICT_ROWS_MAX && u.bytes > u.limit; i++)
		if (!shrink_oldest(kv, &u, &(struct eviction){0}))
			break;
	write_usage(kv, &u);
}
