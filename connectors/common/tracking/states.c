/* Reads from the target what the layer must know about rows. */
#include <string.h>

#include "base/progress.h"
#include "connectors/common/tracking/layer.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { FIND_KEYS_MAX = 1000 };

/* -- known states ---------------------------------------------------------- */
static struct row_state *state_in(struct bytes stored)
{
	struct row_state *state;

	memcpy((void *)&state, stored.data, sizeof(void *));
	return state;
}

struct row_state *states_find(const struct tracking_table *t, struct bytes key)
{
	struct bytes stored;

	return t->states && map_get(t->states, key, &stored) ? state_in(stored)
							     : NULL;
}

struct row_state *states_add(struct layer *l, struct tracking_table *t,
			     struct bytes key)
{
	struct row_state *state = states_find(t, key);

	if (state)
		return state;
	if (!t->states)
		t->states = map_new();
	state = arena_zero(&l->state_arena, 1, sizeof *state);
	map_put(t->states, key,
		(struct bytes){(const uint8_t *)&state, sizeof(void *)});
	return state;
}

struct row_state *states_next(const struct tracking_table *t, struct bytes *key)
{
	struct bytes stored;

	return t->states && map_seek(t->states, *key, true, key, &stored)
		       ? state_in(stored)
		       : NULL;
}

void states_forget(struct layer *l)
{
	for (size_t i = 0; i < l->n_tables; i++) {
		if (l->tables[i].states)
			map_free(l->tables[i].states);
		l->tables[i].states = NULL;
	}
	arena_clear(&l->state_arena);
}

struct value states_copy_value(const struct value *v, struct arena *arena)
{
	struct value out = *v;

	if (!value_is_told(v))
		return (struct value){.state = VALUE_ABSENT};
	if (v->state == VALUE_RAW ||
	    (v->state == VALUE_SET &&
	     (value_may_be_cargo(v->type) || v->type == VALUE_DECIMAL ||
	      v->type == VALUE_ENUM || v->type == VALUE_BIT ||
	      v->type == VALUE_CARGO)))
		out.bytes.data = (const uint8_t *)arena_text(
			arena, v->bytes.len ? (const void *)v->bytes.data : "",
			v->bytes.len);
	return out;
}

struct bytes states_key_of(const struct tracking_table *t, struct bytes key)
{
	struct value_reader in = value_reader(key);
	struct value v;

	for (size_t i = 0; i < t->n_keys; i++)
		(void)value_read(&in, &v);
	return (struct bytes){key.data, (size_t)(in.at - key.data)};
}

void states_take_version(const struct tracking_table *t,
			 const struct reader_row *version,
			 struct row_state *state, struct arena *arena)
{
	const struct value *from = &version->values[t->n_keys + 1];
	struct value *values = arena_zero(arena, t->n_fields, sizeof *values);

	for (size_t i = 0; i < t->n_fields; i++)
		values[i] = states_copy_value(
			&version->values[layout_history_field(t->n_keys, i)],
			arena);
	state->is_live = state->has_version = true;
	state->valid_from_us = from->state == VALUE_SET ? from->i64 : 0;
	state->values = values;
}

/* -- readers --------------------------------------------------------------- */
static void set_blocking(struct layer *l, struct reader_handle *h)
{
	pthread_mutex_lock(&l->lock);
	l->blocking = l->source.session ? NULL : h;
	pthread_mutex_unlock(&l->lock);
}

/* The task takes ERR_DATA for the rejection of a row of its group. */
static int check_read(int rc, const struct connector_table *t, struct err *e)
{
	if (rc != ERR_DATA && rc != ERR_SCHEMA)
		return rc;
	e->code = ERR_SCHEMA;
	return err_about(e, ERR_SCHEMA, t->side->table, NULL);
}

int states_open_reader(struct layer *l, const struct connector_table *t,
		       struct reader_handle **out, struct err *e)
{
	const int rc = tracking_reader_open(&l->source, t, out, e);

	if (rc == 0)
		set_blocking(l, *out);
	return check_read(rc, t, e);
}

void states_close_reader(struct layer *l, struct reader_handle *h)
{
	set_blocking(l, NULL);
	tracking_reader_functions(l->source.k).close(h);
}

/* A target without SQL may scan the table for each call, so it gets one. */
static int find_keys(struct layer *l, struct reader_handle *h,
		     const struct map *keys, const struct reader_sink *sink,
		     struct err *e)
{
	const struct connector_read read =
		tracking_reader_functions(l->source.k);
	const size_t n = map_count(keys);
	const size_t step =
		l->source.k->kind == NATIVE_NONE ? n : FIND_KEYS_MAX;
	struct bytes *list = arena_zero(&l->out_arena, n, sizeof *list);
	struct bytes key = {0}, none;
	int rc = 0;

	for (size_t i = 0; map_seek(keys, key, true, &key, &none); i++)
		list[i] = key;
	for (size_t at = 0; rc == 0 && at < n; at += step)
		rc = read.find(h, list + at, n - at < step ? n - at : step,
			       sink, e);
	return rc;
}

int states_read(struct layer *l, struct finder *finder, const struct map *keys,
		const struct reader_sink *sink, struct err *e)
{
	int rc = finder->reader ? 0
				: states_open_reader(l, finder->table,
						     &finder->reader, e);

	if (rc)
		return rc;
	set_blocking(l, finder->reader);
	rc = find_keys(l, finder->reader, keys, sink, e);
	return check_read(rc, finder->table, e);
}

int states_scan(struct table_scan *scan, const struct connector_table *t,
		struct err *e)
{
	struct layer *l = scan->l;
	const struct connector_read read =
		tracking_reader_functions(l->source.k);
	const struct reader_sink sink = {scan, scan->row};
	struct reader_handle *h = NULL;
	int rc = layer_flush(l, e), more = 1;

	if (rc == 0)
		rc = states_open_reader(l, t, &h, e);
	while (rc == 0 && more) {
		set_blocking(l, h);
		more = read.next(h, LAYER_PAGE_ROWS, &sink, e);
		rc = more < 0 ? check_read(more, t, e) : 0;
		if (rc == 0 && scan->page)
			rc = scan->page(scan, e);
		if (rc == 0)
			rc = layer_flush(l, e);
		progress_note();
	}
	states_close_reader(l, h);
	return rc;
}

/* -- fetching -------------------------------------------------------------- */
struct state_fetch {
	struct layer *l;
	struct tracking_table *t;
	struct map *keys; /* in the table that is read, or NULL */
	bool has_stranger;
};

static void want(struct state_fetch *f, struct bytes key)
{
	if (key.len == 0 || states_find(f->t, key))
		return;
	(void)states_add(f->l, f->t, key);
	if (!f->keys)
		f->keys = map_new();
	map_put(f->keys,
		f->t->history
			? versions_key(key, LAYOUT_FOREVER_US, &f->l->out_arena)
			: key,
		(struct bytes){0});
}

static void take_row(void *ctx, const struct reader_row *row)
{
	struct state_fetch *f = ctx;
	struct arena *arena = &f->l->state_arena;
	struct bytes none;

	if (!map_get(f->keys, row->key, &none)) {
		f->has_stranger = true;
		return;
	}
	struct row_state *state =
		states_find(f->t, states_key_of(f->t, row->key));

	if (f->t->history) {
		states_take_version(f->t, row, state, arena);
		return;
	}
	struct value *values =
		arena_zero(arena, f->t->n_fields, sizeof *values);

	for (size_t i = 0; i < f->t->n_fields; i++)
		values[i] = states_copy_value(&row->values[i], arena);
	*state = (struct row_state){.is_live = true, .values = values};
}

static int fetch_table(struct state_fetch *f, struct err *e)
{
	struct tracking_table *t = f->t;
	const struct connector_table *from = t->finder.table;
	const struct reader_sink sink = {f, take_row};
	int rc = states_read(f->l, &t->finder, f->keys, &sink, e);

	if (rc == 0 && f->has_stranger)
		rc = err_set(
			e, ERR_SCHEMA,
			"table %s treats two keys as equal that differ in the source; "
			"give its key the source's type and collation",
			from->side->table);
	return check_read(rc, from, e);
}

/* The marked row keeps its key, so the new one is a copy of it. A target of
 * events makes that copy itself. */
static bool needs_old_row(const struct layer *l, const struct tracking_table *t,
			  const struct change *c)
{
	return t->has_marks && c->op == CHANGE_MOVE && !c->is_key_changed &&
	       !l->source.k->traits.wants_events;
}

int states_fetch(struct layer *l, const struct apply_row *rows, size_t n,
		 struct err *e)
{
	struct state_fetch *all =
		arena_zero(&l->out_arena, l->n_tables, sizeof *all);
	int rc = 0;

	for (size_t i = 0; i < n; i++) {
		const struct change *c = &rows[i].change;
		struct state_fetch *f = &all[rows[i].table - l->first];

		f->l = l;
		f->t = layer_table(l, rows[i].table);
		if (f->t->history)
			want(f, c->key);
		if (f->t->history || needs_old_row(l, f->t, c))
			want(f, c->old_key);
	}
	for (size_t i = 0; i < l->n_tables; i++) {
		if (!all[i].keys)
			continue;
		if (rc == 0)
			rc = fetch_table(&all[i], e);
		map_free(all[i].keys);
	}
	return rc;
}
