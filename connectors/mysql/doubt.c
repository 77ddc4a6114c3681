#include "connectors/mysql/doubt.h"

#include "connectors/common/value/fold_key.h"
#include "proto/definition.pb-c.h"

void my_doubt_clear(struct doubt *d)
{
	if (d->keys)
		map_free(d->keys);
	*d = (struct doubt){0};
}

/* -- finding --------------------------------------------------------------- */
/* The rows behind those that are the same in both: each by its key, with what
 * the server said. */
static void take_rest(const struct fetch *f, MYSQL_RES *r, struct arena *arena,
		      struct map *out)
{
	size_t n = f->table->table->n_fields;
	struct value *values = arena_alloc(arena, (n + 1) * sizeof *values);
	struct value_buf key = {0}, raw = {0};

	for (;;) {
		MYSQL_ROW_OFFSET before = mysql_row_tell(r);
		if (!my_fetch_row(f, r, arena, values))
			break;
		mysql_row_seek(r, before);
		MYSQL_ROW row = mysql_fetch_row(r);
		unsigned long *lengths = mysql_fetch_lengths(r);
		key.len = raw.len = 0;
		fold_key(f->table->table, values, &key);
		for (size_t i = 0; i < n; i++) {
			value_buf_varint(&raw, row[i] ? lengths[i] + 1 : 0);
			if (row[i] && lengths[i])
				value_buf_put(&raw, row[i], lengths[i]);
		}
		if (key.len)
			map_put(out, (struct bytes){key.data, key.len},
				(struct bytes){raw.data, raw.len});
	}
	value_buf_free(&key);
	value_buf_free(&raw);
}

/* What is not the same in both, into `open`. */
static void drop_equal_rows(struct map *open, const struct map *seen)
{
	struct bytes at = {0}, key, value, other;

	for (bool is_behind = false;
	     map_seek(seen, at, is_behind, &key, &value); is_behind = true) {
		if (map_get(open, key, &other) &&
		    bytes_compare(value, other) == 0)
			map_delete(open, key);
		else
			map_put(open, key, (struct bytes){0});
		at = key;
	}
}

void my_doubt_find(struct doubt *d, const struct fetch *f,
		   const struct fetch_rows *rows)
{
	struct arena arena;
	struct map *seen;

	my_doubt_clear(d);
	d->place = rows->from;
	d->since_ms = wait_now_ms();
	if (my_fetch_is_settled(rows))
		return;
	arena_init(&arena, 65536);
	seen = map_new();
	d->keys = map_new();
	take_rest(f, rows->open, &arena, d->keys);
	take_rest(f, rows->rows, &arena, seen);
	drop_equal_rows(d->keys, seen);
	map_free(seen);
	arena_free(&arena);
	mysql_data_seek(rows->rows, 0);
}

/* -- settling -------------------------------------------------------------- */
int my_doubt_settle(struct doubt *d, struct history *h, uint32_t table_id)
{
	struct bytes at = {0}, key, value;

	if (!d->keys)
		return 1;
	while (map_seek(d->keys, at, false, &key, &value)) {
		/* Whenever that was: the log has the row since, and will get
		 * what comes. */
		if (!my_history_is_stale(h, table_id, key, 0))
			return wait_now_ms() - d->since_ms < DOUBT_WAIT_MS
				       ? 0
				       : ERR_BUSY;
		if (!my_history_is_stale(h, table_id, key, d->place))
			my_history_note(h, table_id, key, d->place + 1);
		map_delete(d->keys, key);
	}
	my_doubt_clear(d);
	return 1;
}
