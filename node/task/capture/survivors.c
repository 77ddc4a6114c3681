/* A side of a mirror is captured by the new key before it has that key, so two
 * of its rows may share one. Deleting either of them, or changing its key,
 * would delete the only such row of the migrated side, which then wins
 * everywhere. So the key is looked up, and a row that still has it is sent in
 * place of the delete (docs/internals/design/tables.md). */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/digest_entry.h"
#include "connectors/common/table/mapping.h"
#include "connectors/interface/connector.h"
#include "node/task/capture/inner.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

/* A key that the polled changes take from a row. */
struct removed_key {
	struct bytes key;
	size_t n_found;  /* rows that have it now */
	int64_t n_added; /* net rows that the remaining changes give it */
	/* One of the rows, as a PUT; empty if none could be read. */
	struct value_buf row;
};

/* The work on one table. */
struct survivors {
	struct capture *c;
	const struct connector_table *table;
	struct reader_handle *reader;
	struct removed_key *keys;
	struct digest_entry *index; /* the first of equal keys counts */
	size_t n, cap;
	struct removed_key *asked; /* by a lookup of a single key, or NULL */
	bool has_other_spelling;
	size_t added_bytes;
	bool is_half_replaced; /* the second half of that key change is next */
};

static bool may_share_keys(const struct capture *c,
			   const struct connector_table *t)
{
	return t->side->has_old_key && !t->side->is_key_widened &&
	       c->spec->level >= LEVEL_DEPLOYS &&
	       c->spec->connector->read.open &&
	       catalog_table(c->spec->catalog, t->table->id)->sync->mirrored_id;
}

/* -- the keys -------------------------------------------------------------- */
static bool is_written(const struct survivors *s, const struct change_txn *txn,
		       const struct change *change)
{
	return (txn->kind == TXN_LOCAL || txn->kind == TXN_SEGMENT) &&
	       change->table_id == s->table->table->id;
}

static struct bytes key_removed_by(const struct change *change)
{
	if (change->op == CHANGE_MOVE)
		return change->old_key;
	return change->op == CHANGE_DELETE ? change->key : (struct bytes){0};
}

static struct removed_key *find_key(const struct survivors *s, struct bytes key)
{
	const uint64_t digest = task_row_digest(0, key);
	const size_t at = digest_entries_find(s->index, s->n, digest);

	return key.len && at < s->n && s->index[at].digest == digest
		       ? &s->keys[s->index[at].row]
		       : NULL;
}

static void count_change(const struct survivors *s, const struct change *change,
			 int sign)
{
	struct removed_key *from = find_key(s, key_removed_by(change));
	struct removed_key *to = find_key(s, change->key);

	if (from)
		from->n_added -= sign;
	if (to && change->op != CHANGE_DELETE &&
	    (change->is_insert || change->is_key_changed ||
	     change->op == CHANGE_MOVE))
		to->n_added += sign;
}

static void list_keys(struct survivors *s)
{
	const struct bytes polled = value_buf_view(&s->c->writer.buf);
	struct change_reader r;
	struct change_txn txn;
	struct change change;

	change_reader_init(&r, polled);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &change) > 0) {
			if (!is_written(s, &txn, &change) ||
			    !key_removed_by(&change).len)
				continue;
			s->keys = mem_room(s->keys, s->n, &s->cap,
					   sizeof *s->keys);
			s->keys[s->n++] = (struct removed_key){
				.key = key_removed_by(&change)};
		}
	if (s->n == 0)
		return;
	s->index = mem_zero(s->n, sizeof *s->index);
	for (size_t i = 0; i < s->n; i++)
		s->index[i] = (struct digest_entry){
			task_row_digest(0, s->keys[i].key), i};
	digest_entries_sort(s->index, s->n);
	change_reader_init(&r, polled);
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &change) > 0)
			if (is_written(s, &txn, &change))
				count_change(s, &change, 1);
}

/* -- the lookup ------------------------------------------------------------ */
static void take_row(void *ctx, const struct reader_row *row)
{
	struct survivors *s = ctx;
	struct removed_key *k = s->asked ? s->asked : find_key(s, row->key);

	s->has_other_spelling |= !k;
	if (!k || !row->is_in || k->n_found++)
		return;
	for (uint32_t i = 0; i < row->n_values; i++)
		if (row->values[i].state == VALUE_UNREAD)
			return;
	const size_t size = change_size(row->values, row->n_values);

	if (!change_has_room(&s->c->writer, s->added_bytes + size))
		return;
	s->added_bytes += size;
	change_encode(&k->row,
		      &(struct change_row){.op = CHANGE_PUT,
					   .table_id = s->table->table->id,
					   .key = row->key,
					   .values = row->values,
					   .n_values = row->n_values});
}

static int find_again(struct survivors *s, struct removed_key *k, struct err *e)
{
	const struct connector_read *read = &s->c->spec->connector->read;

	s->asked = k;
	k->n_found = k->row.len = 0;
	return (read->find_locked ? read->find_locked : read->find)(
		s->reader, &k->key, 1, &(struct reader_sink){s, take_row}, e);
}

/* Without is_visible, a plain read may still see the row that was deleted. */
static int find_rows(struct survivors *s, const struct connector_table *table,
		     struct err *e)
{
	const struct connector *k = s->c->spec->connector;
	struct bytes *keys = mem_zero(s->n, sizeof *keys);
	size_t n = 0;

	for (size_t i = 0; i < s->n; i++) {
		s->keys[i].n_found = s->keys[i].row.len = 0;
		if (find_key(s, s->keys[i].key) == &s->keys[i])
			keys[n++] = s->keys[i].key;
	}
	s->reader = NULL;
	s->asked = NULL;
	int rc = k->read.open(&s->c->spec->target, table, &s->reader, e);

	if (rc == 0)
		rc = k->read.find(s->reader, keys, n,
				  &(struct reader_sink){s, take_row}, e);
	for (size_t i = 0; rc == 0 && i < n; i++) {
		struct removed_key *key = find_key(s, keys[i]);

		if (s->has_other_spelling ||
		    (k->read.find_locked && key->n_found))
			rc = find_again(s, key, e);
	}
	if (s->reader)
		k->read.close(s->reader);
	free(keys);
	return rc;
}

static bool has_column(const struct connector_schema *schema, const char *name)
{
	for (size_t i = 0; i < schema->n; i++)
		if (strcmp(schema->columns[i].name, name) == 0)
			return true;
	return false;
}

/* The old key's column may be dropped at a later place in the stream. */
static int find_in_remaining_columns(struct survivors *s, struct err *e)
{
	const struct task_spec *spec = s->c->spec;
	Synod__Definition__Side side = *s->table->side;
	struct connector_table table = *s->table;
	struct connector_schema schema;
	struct arena arena;

	arena_init(&arena, 4096);
	int rc = spec->connector->describe(&spec->target, side.table, &arena,
					   &schema, e);

	side.columns = arena_copy(&arena, side.columns,
				  side.n_columns * sizeof *side.columns);
	table.side = &side;
	for (size_t i = 0; rc == 0 && i < side.n_columns; i++)
		if (!table.table->fields[i]->is_key &&
		    !has_column(&schema, side.columns[i]))
			side.columns[i] = arena_strdup(&arena, "");
	/* This retires their fields. The table has its mapped types already. */
	Synod__Definition__Side unmapped = side;

	unmapped.n_mappings = 0;
	table.table = mapping_table(table.table, &unmapped, &arena);
	if (rc == 0)
		rc = find_rows(s, &table, e);
	arena_free(&arena);
	return rc;
}

/* A table that cannot be read must not stop the others. Each of its keys then
 * counts as that of an unreadable row. */
static int look_up(struct survivors *s, struct err *e)
{
	if (translate_await_visible(s->c->spec->connector, s->c->handle, e))
		return e->code;
	int rc = find_rows(s, s->table, e);

	if (rc == ERR_SCHEMA && s->c->spec->connector->describe)
		rc = find_in_remaining_columns(s, e);
	if (rc != ERR_DATA && rc != ERR_NOTFOUND && !task_is_of_table(rc))
		return rc;
	for (size_t i = 0; i < s->n; i++) {
		s->keys[i].n_found = INT32_MAX;
		s->keys[i].row.len = 0;
	}
	*e = (struct err){0};
	return 0;
}

/* -- the changes ----------------------------------------------------------- */
/* The row becomes a dead letter, and nothing is deleted. */
static void add_unread(struct change_writer *out, const struct change *change,
		       struct bytes key)
{
	change_add_unread(
		out,
		&(struct change_row){.op = CHANGE_PUT,
				     .table_id = change->table_id,
				     .key = key,
				     .stamp_us = change->stamp_us},
		&(struct change_unread){
			.code = ERR_DATA,
			.field = -1,
			.why = bytes_of_text(
				"another row may have the same new key, and could not be sent")});
}

static void add_put(struct change_writer *out, const struct change *put,
		    int64_t stamp_us, bool is_insert)
{
	struct value *values = mem_zero(put->n_values + 1, sizeof *values);

	CHECK(!change_values(put, values));
	change_add(out, &(struct change_row){.op = put->op,
					     .table_id = put->table_id,
					     .key = put->key,
					     .values = values,
					     .n_values = put->n_values,
					     .is_insert = is_insert,
					     .stamp_us = stamp_us,
					     .origin = put->origin});
	free(values);
}

/* The rest of the entry is for the changes that follow. */
static bool has_room(const struct change_writer *out, size_t size)
{
	return out->buf.len + out->txn.len + size <= LIMIT_ENTRY_BYTES / 2;
}

/* A row that a later change inserts is no survivor. */
static void add_change(struct survivors *s, const struct change *change,
		       struct change_writer *out)
{
	const struct removed_key *k = find_key(s, key_removed_by(change));
	const bool is_second_half = s->is_half_replaced &&
				    change->is_key_changed &&
				    change->op == CHANGE_PUT;
	struct change put;

	count_change(s, change, -1);
	s->is_half_replaced = false;
	if (is_second_half) {
		add_put(out, change, change->stamp_us, true);
		return;
	}
	if (!k || !k->n_found || (int64_t)k->n_found <= k->n_added) {
		change_add_again(out, change);
		return;
	}
	s->is_half_replaced = change->is_key_changed;
	if (k->row.len && has_room(out, k->row.len) &&
	    change_decode(value_buf_view(&k->row), &put) == 0)
		add_put(out, &put, change->stamp_us, false);
	else
		add_unread(out, change, k->key);
	/* Its unchanged values are in no row of the other sides. */
	if (change->op == CHANGE_MOVE)
		add_unread(out, change, change->key);
}

static void rewrite_polled(struct survivors *s)
{
	struct change_writer *w = &s->c->writer, out;
	struct origin_reader origins;
	struct change_reader r;
	struct change_txn txn;
	struct change change;

	change_writer_init(&out);
	out.apart_min = w->apart_min;
	out.is_apart_later = w->is_apart_later;
	out.tells_unread = w->tells_unread;
	change_reader_again(&r, &origins, w);
	while (change_next_txn(&r, &txn) > 0) {
		const bool is_segment = txn.kind == TXN_SEGMENT;

		if (txn.kind == TXN_ECHO) {
			change_echo(&out, txn.task_id, txn.applied_index);
			continue;
		}
		change_begin(&out, is_segment ? TXN_LOCAL : txn.kind,
			     txn.stamp_us);
		while (change_next(&r, &change) > 0)
			if (is_written(s, &txn, &change))
				add_change(s, &change, &out);
			else
				change_add_again(&out, &change);
		if (is_segment)
			change_segment(&out);
		else
			change_end(&out);
	}
	change_writer_replace(w, &out);
}

int capture_keep_survivors(struct capture *c, struct err *e)
{
	int rc = 0;

	for (size_t i = 0; rc == 0 && c->writer.buf.len && i < c->tables.n;
	     i++) {
		struct survivors s = {.c = c, .table = &c->tables.list[i]};

		if (!may_share_keys(c, s.table))
			continue;
		list_keys(&s);
		rc = s.n ? look_up(&s, e) : 0;
		if (rc == 0 && s.n)
			rewrite_polled(&s);
		for (size_t j = 0; j < s.n; j++)
			value_buf_free(&s.keys[j].row);
		free(s.keys);
		free(s.index);
	}
	return rc;
}
