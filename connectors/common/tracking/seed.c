/* Seeds a history table from the target's own table. That is necessary if the
 * table had rows before it got a history, or if its rows have changed without
 * passing the layer. A row that equals its current version gets no new one, so
 * this can be repeated at any time.
 *
 * No page shares a key with an earlier one, so the states are forgotten after
 * each, even if the readers do not see the open transaction. */
#include <stdlib.h>

#include "connectors/common/tracking/layer.h"
#include "proto/definition.pb-c.h"

struct history_seed {
	struct table_scan scan; /* comes first, for the callbacks */
	struct apply_row *rows; /* of the page, in the layer's out_arena */
	size_t n, cap;
	struct finder finder; /* of the table itself */
};

static struct apply_row *add_to_page(struct history_seed *s, struct bytes key)
{
	s->rows = mem_room(s->rows, s->n, &s->cap, sizeof *s->rows);
	key.data = arena_copy(&s->scan.l->out_arena, key.data, key.len);
	s->rows[s->n] = (struct apply_row){.table = s->scan.t->plain,
					   .change.key = key};
	return &s->rows[s->n++];
}

static int end_page(struct history_seed *s, int rc, struct err *e)
{
	if (rc == 0)
		rc = layer_flush(s->scan.l, e);
	states_forget(s->scan.l);
	s->n = 0;
	return rc;
}

/* -- rows without an equal version ----------------------------------------- */
static void take_table_row(void *ctx, const struct reader_row *row)
{
	struct history_seed *s = ctx;
	const struct tracking_table *t = s->scan.t;
	struct arena *arena = &s->scan.l->out_arena;
	struct value *values = arena_zero(arena, t->n_fields, sizeof *values);

	for (size_t i = 0; i < t->n_fields; i++)
		if (!t->plain->table->fields[i]->is_retired)
			values[i] = states_copy_value(&row->values[i], arena);
	add_to_page(s, row->key)->values = values;
}

static int write_page(struct table_scan *scan, struct err *e)
{
	struct history_seed *s = (struct history_seed *)(void *)scan;
	const int rc = states_fetch(scan->l, s->rows, s->n, e);

	for (size_t i = 0; rc == 0 && i < s->n; i++) {
		const struct bytes key = s->rows[i].change.key;

		versions_write(scan->l, scan->t, key, states_find(scan->t, key),
			       s->rows[i].values);
	}
	return end_page(s, rc, e);
}

/* -- versions without a row ------------------------------------------------ */
static void take_version(void *ctx, const struct reader_row *version)
{
	struct history_seed *s = ctx;
	struct table_scan *scan = &s->scan;
	const struct bytes key = states_key_of(scan->t, version->key);

	if (!versions_is_current(scan->t, version))
		return;
	states_take_version(scan->t, version, states_add(scan->l, scan->t, key),
			    &scan->l->out_arena);
	(void)add_to_page(s, key);
}

static void keep_version(void *ctx, const struct reader_row *row)
{
	struct row_state *state = states_find(ctx, row->key);

	if (state)
		state->has_version = false; /* There is none to close. */
}

static int close_page(struct table_scan *scan, struct err *e)
{
	struct history_seed *s = (struct history_seed *)(void *)scan;
	const struct reader_sink sink = {scan->t, keep_version};
	const int rc = s->n ? states_read(scan->l, &s->finder, scan->t->states,
					  &sink, e)
			    : 0;

	for (size_t i = 0; rc == 0 && i < s->n; i++) {
		const struct bytes key = s->rows[i].change.key;

		versions_close(scan->l, scan->t, key,
			       states_find(scan->t, key));
	}
	return end_page(s, rc, e);
}

int seed_table(struct layer *l, struct tracking_table *t, struct err *e)
{
	struct history_seed s = {.scan = {.l = l,
					  .t = t,
					  .row = take_version,
					  .page = close_page},
				 .finder.table = t->plain};
	int rc = states_scan(&s.scan, t->history, e);

	states_close_reader(l, s.finder.reader);
	s.scan.row = take_table_row;
	s.scan.page = write_page;
	if (rc == 0)
		rc = states_scan(&s.scan, t->plain, e);
	free(s.rows);
	return rc;
}
