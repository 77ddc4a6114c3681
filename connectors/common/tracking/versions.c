/* Writes the history tables. A version is closed by a change of its key, since
 * that ends with valid_to. A period is never empty: a version that began at the
 * current instant is replaced or deleted instead. */
#include <string.h>

#include "connectors/common/tracking/layer.h"
#include "connectors/common/value/canonical.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { ERASE_PAGE_ROWS = 10000 };

struct bytes versions_key(struct bytes key, int64_t valid_to_us,
			  struct arena *arena)
{
	const struct value end = layer_time(valid_to_us);
	struct value_buf buf = {0};

	value_buf_put(&buf, key.data, key.len);
	value_write(&buf, &end);
	return value_buf_end(&buf, arena);
}

bool versions_is_current(const struct tracking_table *t,
			 const struct reader_row *version)
{
	return version->values[t->n_keys].i64 == LAYOUT_FOREVER_US;
}

/* Gives a row of the history table its first n fields and its start. What is
 * not known becomes NULL. */
static void fill_version(const struct tracking_table *t, struct apply_row *row,
			 const struct row_state *state, size_t n)
{
	struct value *values = layer_values(row);

	for (size_t i = 0; i < n; i++) {
		const size_t at = layout_history_field(t->n_keys, i);

		if (t->history->table->fields[at]->is_retired)
			continue;
		if (value_is_told(&state->values[i]))
			values[at] = state->values[i];
		else if (i >= t->n_keys)
			values[at].state = VALUE_NULL;
	}
	values[t->n_keys + 1] = layer_time(state->valid_from_us);
}

void versions_close(struct layer *l, const struct tracking_table *t,
		    struct bytes key, struct row_state *state)
{
	const int64_t now_us = l->clock.time.now_us;

	if (!state->has_version)
		return;
	state->has_version = false;
	const struct bytes current =
		versions_key(key, LAYOUT_FOREVER_US, &l->out_arena);

	if (state->valid_from_us >= now_us) {
		(void)layer_add(l, t->history, CHANGE_DELETE, current);
		return;
	}
	struct closed_version *closed =
		arena_alloc(&l->state_arena, sizeof *closed);

	*closed = (struct closed_version){
		state->closed, versions_key(key, now_us, &l->state_arena)};
	state->closed = closed;
	struct apply_row *row =
		layer_add(l, t->history, CHANGE_MOVE, closed->key);

	row->change.old_key = current;
	/* SQL changes the key in place. The others would look the values up. */
	fill_version(t, row, state,
		     l->source.k->kind == NATIVE_NONE ? t->n_fields
						      : t->n_keys);
}

static bool differs(const struct tracking_table *t, const struct value *was,
		    const struct value *now)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (value_is_told(&now[i]) &&
		    !canonical_equal(&was[i], &now[i]))
			return true;
	return false;
}

void versions_write(struct layer *l, const struct tracking_table *t,
		    struct bytes key, struct row_state *state,
		    const struct value *values)
{
	if (state->has_version && !differs(t, state->values, values))
		return;
	/* A backfill brings values that the row has had for some time. */
	if (state->valid_from_us < l->clock.time.now_us &&
	    l->row->kind != TXN_BACKFILL)
		versions_close(l, t, key, state);
	if (!state->has_version)
		state->valid_from_us = l->clock.time.now_us;
	state->has_version = true;
	state->values = values;
	fill_version(
		t,
		layer_add(l, t->history, CHANGE_PUT,
			  versions_key(key, LAYOUT_FOREVER_US, &l->out_arena)),
		state, t->n_fields);
}

void versions_close_scanned(void *scan, const struct reader_row *version)
{
	struct layer *l = ((struct table_scan *)scan)->l;
	struct tracking_table *t = ((struct table_scan *)scan)->t;
	const struct bytes key = states_key_of(t, version->key);

	if (!versions_is_current(t, version) || states_find(t, key))
		return;
	struct row_state *state = states_add(l, t, key);

	/* The state may outlive the page, and does not need the values. */
	states_take_version(t, version, state, &l->out_arena);
	versions_close(l, t, key, state);
	state->values = NULL;
}

/* -- erasure --------------------------------------------------------------- */
static void erase_version(struct layer *l, const struct tracking_table *t,
			  struct bytes key)
{
	layer_add(l, t->history, CHANGE_DELETE, key)->change.is_erasure = true;
}

static void erase_scanned(void *ctx, const struct reader_row *version)
{
	const struct table_scan *scan = ctx;
	struct bytes none;

	if (map_get(scan->keys, states_key_of(scan->t, version->key), &none))
		erase_version(scan->l, scan->t, version->key);
}

/* Finds the versions of at most READER_TUPLES_MAX rows by the primary key. */
static int erase_by_key(struct table_scan *scan, const struct apply_row *rows,
			size_t n, struct err *e)
{
	struct layer *l = scan->l;
	const size_t n_keys = scan->t->n_keys;
	const struct reader_sink sink = {scan, erase_scanned};
	int rc = layer_flush(l, e);

	for (size_t n_found = 1; rc == 0 && n_found;) {
		struct value *values =
			arena_zero(&l->out_arena, n * n_keys, sizeof *values);
		uint32_t *fields =
			arena_zero(&l->out_arena, n_keys, sizeof *fields);
		const struct reader_match match = {fields, values, n_keys,
						   ERASE_PAGE_ROWS, n};
		struct reader_handle *h = NULL;

		for (uint32_t i = 0; i < n_keys; i++)
			fields[i] = i;
		for (size_t i = 0; i < n; i++)
			(void)change_key_values(rows[i].change.key,
						values + i * n_keys,
						(uint32_t)n_keys);
		rc = states_open_reader(l, scan->t->history, &h, e);
		if (rc == 0)
			rc = tracking_reader_functions(l->source.k)
				     .find_by(h, &match, &sink, e);
		states_close_reader(l, h);
		n_found = l->n_out;
		if (rc == 0)
			rc = layer_flush(l, e);
	}
	return rc;
}

static int erase_stored(struct table_scan *scan, const struct apply_row *rows,
			size_t n, struct err *e)
{
	const struct reader_source *source = &scan->l->source;
	int rc = 0;

	if (!source->session || !source->k->read.find_by)
		return states_scan(scan, scan->t->history, e);
	for (size_t at = 0; rc == 0 && at < n; at += READER_TUPLES_MAX)
		rc = erase_by_key(
			scan, rows + at,
			n - at < READER_TUPLES_MAX ? n - at : READER_TUPLES_MAX,
			e);
	return rc;
}

/* Removes the versions that the open transaction has written. The current one
 * is erased even if it was closed long ago, because a target that never
 * overwrites its files still has it under that key. */
static void erase_written(struct layer *l, struct tracking_table *t,
			  struct bytes key)
{
	struct row_state *state = states_add(l, t, key);

	if (t->history)
		erase_version(
			l, t,
			versions_key(key, LAYOUT_FOREVER_US, &l->out_arena));
	for (const struct closed_version *c = state->closed; c; c = c->earlier)
		erase_version(l, t, c->key);
	*state = (struct row_state){0};
}

int versions_erase(struct layer *l, const struct apply_row *rows, size_t n,
		   struct err *e)
{
	struct tracking_table *t = layer_table(l, rows->table);
	struct table_scan scan = {
		.l = l, .t = t, .row = erase_scanned, .keys = map_new()};

	for (size_t i = 0; i < n; i++) {
		l->row = &rows[i];
		(void)rows_pass(l, t);
		erase_written(l, t, rows[i].change.key);
		map_put(scan.keys, rows[i].change.key, (struct bytes){0});
	}
	const int rc = t->history ? erase_stored(&scan, rows, n, e) : 0;

	map_free(scan.keys);
	return rc;
}
