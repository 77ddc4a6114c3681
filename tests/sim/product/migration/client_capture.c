/* The capture of a site. It builds changes with the code that the real
 * connectors share. Rows are loaded and looked up when the stream is at its
 * end, so they belong to exactly that position. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/stream/ddl_notice.h"
#include "connectors/common/stream/load.h"
#include "connectors/common/stream/resync.h"
#include "connectors/common/stream/rows.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"
#include "proto/omitted.h"
#include "tests/sim/product/migration/client.h"
#include "tests/sim/product/reconcile/place.h"

enum { POLL_TRANSACTIONS_MAX = 6 };

struct stream {
	struct client client;
	struct capture_setup setup;
	struct place at;
	size_t goal; /* of capture.catch_up */
	uint32_t catalog_version;
	bool is_new; /* its position was never returned */
	struct key_lookup probe;
};

static int check_slot(const struct stream *h, struct err *e)
{
	if (h->setup.epoch < h->client.site->slot_epoch)
		return err_set(e, ERR_FENCED, "the slot has a newer owner");
	return client_check(&h->client, e);
}

static int open_stream(const struct capture_setup *setup,
		       struct capture_handle **out, struct err *e)
{
	struct stream h = {.setup = *setup};

	if (client_open(&h.client, &setup->target, e) || check_slot(&h, e))
		return e->code;
	h.client.site->slot_epoch = setup->epoch;
	h.catalog_version = site_catalog_version(h.client.site);
	*out = memcpy(mem_alloc(sizeof h), &h, sizeof h);
	return 0;
}

static int start_stream(struct capture_handle *handle, struct bytes position,
			struct err *e)
{
	struct stream *h = (struct stream *)handle;
	const struct site *s = h->client.site;

	key_lookup_clear(&h->probe);
	h->is_new = position.len == 0;
	place_read(&h->at, position);
	if (h->is_new)
		h->at = (struct place){.seq = s->n};
	if (h->at.seq < s->first)
		return err_set(e, ERR_GAP, "the stream was purged");
	const bool is_joining = migration_has(s->w->migration, WITH_JOINS) &&
				!s->w->migration->is_loaded;
	const bool was_settled =
		!h->is_new && !is_joining && position_is_settled(&h->at.tables);

	align_tables(&h->at.tables, &h->setup);
	if (was_settled && !position_is_settled(&h->at.tables))
		verdict_resynchronized(s->w, "a capture reads a table again");
	return check_slot(h, e);
}

/* -- the stream ------------------------------------------------------------ */
static struct rows_image make_image(const struct stream *h,
				    const struct connector_table *t,
				    const struct site_row *row,
				    struct value *values)
{
	return (struct rows_image){
		.values = values,
		.n_told = (uint32_t)t->table->n_fields,
		.is_there = true,
		.is_whole = true,
		.key = database_key(h->client.site->w, site_key(row)),
		.where = WHERE_TRUE};
}

static void omit_unchanged(struct rows_image *old, struct rows_image *now)
{
	old->is_key_only = true;
	for (uint32_t i = 1; i < now->n_told; i++) {
		if (value_is_told(&now->values[i]) &&
		    value_equal(&old->values[i], &now->values[i])) {
			now->values[i] =
				(struct value){.state = VALUE_UNCHANGED};
			now->is_whole = false;
		}
		old->values[i] = (struct value){.state = VALUE_ABSENT};
	}
}

static void add_write(const struct stream *h, const struct connector_table *t,
		      const struct site_write *write, struct change_writer *w)
{
	const struct rows_table table = {.table = t,
					 .name = t->side->table,
					 .arena = &h->client.site->w->arena,
					 .tells_heirs = true};
	struct value before[SITE_FIELDS_MAX], after[SITE_FIELDS_MAX];
	struct rows_out out;

	site_values(t, write->layout, &write->before, before);
	site_values(t, write->layout, &write->after, after);
	struct rows_image old = make_image(h, t, &write->before, before);
	struct rows_image now = make_image(h, t, &write->after, after);

	if (write->is_partial)
		omit_unchanged(&old, &now);
	if (!site_key(&write->before))
		rows_insert(&table, &now, &out);
	else if (!site_key(&write->after))
		rows_delete(&table, &old, &out);
	else
		rows_update(&table, &old, &now, &out);
	out.list[0].is_early =
		!now.is_whole &&
		position_in_resync(position_find(&h->at.tables, t->table->id));
	for (size_t i = 0; i < out.n; i++)
		change_add(w, &out.list[i]);
}

/* False: the batch ends with a segment. */
static bool add_writes(struct stream *h, const struct site_transaction *t,
		       struct change_writer *w)
{
	change_begin(w, TXN_LOCAL, t->stamp_us);
	for (; h->at.offset < t->n; h->at.offset++) {
		const struct site_write *write = &t->writes[h->at.offset];

		if (t->segment && w->n_txn_changes >= t->segment) {
			change_segment(w);
			h->client.site->w->counts.segments++;
			return false;
		}
		for (size_t i = 0; i < h->setup.n_tables; i++)
			if (site_table_of(h->setup.tables[i].table->id) ==
			    write->table)
				add_write(h, &h->setup.tables[i], write, w);
	}
	change_end(w);
	return true;
}

/* A table whose definition lacks the ALTER at the position, or NULL. */
static const struct connector_table *find_outdated(const struct stream *h)
{
	const struct site *s = h->client.site;

	if (h->at.seq == s->n || !s->stream[h->at.seq].altered)
		return NULL;
	const struct site_transaction *alter = &s->stream[h->at.seq];

	for (size_t i = 0; i < h->setup.n_tables; i++) {
		const struct connector_table *t = &h->setup.tables[i];

		if (site_table_of(t->table->id) == alter->altered_table &&
		    t->side->shape_digest != alter->altered->version)
			return t;
	}
	return NULL;
}

/* Returns a live column under the definition's name for it, or NULL. */
static const struct site_column *find_defined(const struct connector_table *t,
					      const struct site_layout *live,
					      uint32_t column)
{
	for (; live && live->columns[column].id; live = live->previous)
		if (lookup_is_synced(t->side, live->columns[column].name))
			return &live->columns[column];
	return NULL;
}

/* The definition has a column that Synod adds before the stream does. Like the
 * real captures, this one reports it as known, even if it was renamed since. */
static const struct site_layout *add_evolved(const struct site *s,
					     const struct connector_table *t,
					     const struct site_layout *layout)
{
	const struct site_layout *live =
		s->tables[site_table_of(t->table->id)].layout;
	struct site_layout *out = arena_copy(&s->w->arena, layout, sizeof *out);

	if (!migration_has(s->w->migration, WITH_EVOLVE) ||
	    (migration_has(s->w->migration, WITH_MIRROR) && s->id == 1))
		return layout;
	for (uint32_t c = 0; c < SITE_COLUMNS; c++) {
		const struct site_column *defined = find_defined(t, live, c);

		if (defined && !out->columns[c].id)
			out->columns[c] = *defined;
	}
	return out;
}

static int report_shape(const struct stream *h, const struct connector_table *t,
			struct err *e)
{
	const struct site *s = h->client.site;
	const struct site_layout *now = s->stream[h->at.seq].altered;
	const struct capture_callbacks *callbacks = &h->setup.callbacks;

	if (callbacks->reshaped)
		callbacks->reshaped(callbacks->ctx,
				    site_shape(s->w, t->table->id,
					       add_evolved(s, t, now->previous),
					       add_evolved(s, t, now)));
	err_set_about(e, ERR_SCHEMA, t->side->table, NULL,
		      "table %s was altered", t->side->table);
	e->about.table_id = t->table->id;
	return ERR_SCHEMA;
}

/* False: the batch ends here. */
static bool read_transaction(struct stream *h, struct change_writer *w)
{
	const struct site_transaction *t = &h->client.site->stream[h->at.seq];

	if (find_outdated(h) || (t->n && !add_writes(h, t, w)))
		return false;
	if (t->echo_index) {
		change_echo(w, t->echo_task, t->echo_index);
		omitted_list_add(&w->omitted, t->echo_task, t->echo_index,
				 t->mark);
	}
	h->at.offset = 0;
	value_buf_varint(&w->writers, ++h->at.seq);
	return true;
}

/* -- rows that are read ---------------------------------------------------- */
static const struct site_table *table_of(const struct stream *h,
					 const struct connector_table *t)
{
	return &h->client.site->tables[site_table_of(t->table->id)];
}

static void add_row(const struct stream *h, const struct connector_table *t,
		    uint32_t key, struct change_writer *w)
{
	const struct site_row *r = &table_of(h, t)->rows[key];
	struct value values[SITE_FIELDS_MAX];
	struct change_row row;

	site_values(t, table_of(h, t)->layout, r, values);
	CHECK(key_lookup_answer(t, database_key(h->client.site->w, key),
				site_key(r) ? values : NULL, &row, NULL) == 1);
	change_add(w, &row);
}

static bool load_table(struct stream *h, struct change_writer *w)
{
	const size_t place = load_next_table(&h->at.tables, &h->setup, NULL);

	if (place == h->setup.n_tables)
		return false;
	const struct connector_table *t = &h->setup.tables[place];

	change_begin(w, TXN_LOAD, world_wall(h->client.site->w));
	for (uint32_t key = 1; key <= SITE_KEYS; key++)
		if (site_key(&table_of(h, t)->rows[key]))
			add_row(h, t, key, w);
	change_end(w);
	position_put(&h->at.tables, t->table->id, POSITION_LOADED);
	return true;
}

static bool answer_probe(struct stream *h, struct change_writer *w)
{
	struct key_lookup *p = &h->probe;

	if (!p->table)
		return false;
	change_begin(w, p->is_rewound ? TXN_RESTORE : TXN_HEAL,
		     world_wall(h->client.site->w));
	for (size_t i = 0; i < p->n; i++)
		add_row(h, p->table, site_decode_key(p->keys[i]), w);
	change_end(w);
	struct position_table *at =
		position_find(&h->at.tables, p->table->table->id);

	at->n_steps += p->n > 0;
	if (p->is_last)
		at->resync = POSITION_IN_SYNC;
	key_lookup_clear(p);
	return true;
}

static int probe_rows(struct capture_handle *handle,
		      const struct capture_probe *probe, struct err *e)
{
	struct stream *h = (struct stream *)handle;
	const int rc = key_lookup_accept(&h->at.tables, &h->setup, probe,
					 &h->probe, e);

	return rc < 0 ? rc : 0;
}

/* -- polling --------------------------------------------------------------- */
static int poll_stream(struct capture_handle *handle, size_t bytes_max,
		       int wait_ms, struct change_writer *w,
		       struct value_buf *position, struct err *e)
{
	struct stream *h = (struct stream *)handle;
	const struct site *s = h->client.site;
	const struct connector_table *outdated = find_outdated(h);

	if (check_slot(h, e))
		return e->code;
	if (outdated)
		return report_shape(h, outdated, e);
	if (h->catalog_version != site_catalog_version(s))
		ddl_notice_send(&h->setup);
	h->catalog_version = site_catalog_version(s);
	bool has_moved = h->is_new || h->at.seq < s->n;
	uint64_t n_left = 1 + rng_below(&s->w->rng, POLL_TRANSACTIONS_MAX);

	while (h->at.seq < s->n && n_left > 0 && read_transaction(h, w))
		n_left--;
	if (h->at.seq == s->n)
		has_moved |= answer_probe(h, w) || load_table(h, w);
	h->is_new = false;
	if (has_moved)
		place_write(&h->at, position);
	else
		h->client.runner->blocked_us = (int64_t)wait_ms * 1000;
	return 0;
}

static int confirm_position(struct capture_handle *handle,
			    struct bytes position, struct err *e)
{
	return check_slot((struct stream *)handle, e);
}

static int catch_up(struct capture_handle *handle, bool is_new, struct err *e)
{
	struct stream *h = (struct stream *)handle;

	if (is_new)
		h->goal = h->client.site->n;
	return check_slot(h, e) ? e->code : h->at.seq >= h->goal;
}

static int leave_gap(struct capture_handle *handle, struct bytes position,
		     struct value_buf *out, bool *is_rewound, struct err *e)
{
	struct stream *h = (struct stream *)handle;
	const struct site *s = h->client.site;

	verdict_resynchronized(s->w, "a capture gives up its position");
	s->w->counts.gaps++;
	place_read(&h->at, position);
	if (h->at.seq < s->first) {
		h->at.seq = s->first;
		h->at.offset = 0;
	}
	*is_rewound = false;
	const int rc = resync_mark_all(&h->at.tables, &h->setup,
				       POSITION_RESYNCING, e);

	place_write(&h->at, out);
	return rc;
}

static size_t list_healing(struct capture_handle *handle,
			   struct capture_healing *out, size_t max)
{
	const struct stream *h = (struct stream *)handle;

	return resync_list_marked(&h->at.tables, &h->setup, out, max);
}

static void give_figures(struct capture_handle *handle,
			 struct capture_figures *out)
{
	const struct stream *h = (struct stream *)handle;

	*out = (struct capture_figures){.is_connected = true};
	load_figures(&(struct load_count){0}, NULL, &h->at.tables, &h->setup,
		     out);
}

static void interrupt_stream(struct capture_handle *handle)
{
}

static void close_stream(struct capture_handle *handle)
{
	struct stream *h = (struct stream *)handle;

	if (!h)
		return;
	key_lookup_clear(&h->probe);
	position_free(&h->at.tables);
	free(h);
}

void client_equip_capture(struct connector_capture *c)
{
	c->open = open_stream;
	c->start = start_stream;
	c->poll = poll_stream;
	c->confirm = confirm_position;
	c->catch_up = catch_up;
	c->leave_gap = leave_gap;
	c->healing = list_healing;
	c->probe = probe_rows;
	c->has_loaded = place_has_loaded;
	c->owes = place_owes;
	c->figures = give_figures;
	c->interrupt = interrupt_stream;
	c->close = close_stream;
}
