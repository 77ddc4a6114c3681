/* What a simulated database did, as a capture of it gives it. */
#include <stdlib.h>

#include "base/check.h"
#include "base/endian.h"
#include "proto/definition.pb-c.h"
#include "proto/omitted.h"
#include "tests/sim/product/link.h"

struct capture_handle {
	struct link link;
	const struct connector_table *tables;
	size_t n_tables;
	struct capture_callbacks task;
	uint64_t seq, offset;
	uint64_t loaded; /* mask of table ids */
	bool is_new;
};
enum { POSITION_BYTES = 24 };

int sim_capture_open(const struct capture_setup *s, struct capture_handle **out,
		     struct err *e)
{
	struct link l = {.epoch = s->epoch, .task_id = s->task_id};
	int rc = link_open(&l, &s->target, e);

	if (rc)
		return rc;
	if (s->epoch < l.d->slot_epoch && !l.w->off.target_fence)
		return err_set(e, ERR_FENCED, "a newer owner has the slot");
	if (s->epoch > l.d->slot_epoch)
		l.d->slot_epoch = s->epoch;
	struct capture_handle *h = mem_zero(1, sizeof *h);
	h->link = l;
	h->tables = s->tables;
	h->n_tables = s->n_tables;
	h->task = s->callbacks;
	*out = h;
	return 0;
}

static bool is_due(const struct connector_table *t)
{
	return t->wants_load && !t->is_load_put_off;
}

static uint64_t table_mask(const struct capture_handle *h, bool is_load)
{
	uint64_t mask = 0;

	for (size_t i = 0; i < h->n_tables; i++)
		if (!is_load || is_due(&h->tables[i]))
			mask |= (uint64_t)1 << h->tables[i].table->id;
	return mask;
}

/* As real ones: what does not want to be loaded at first never is. */
static uint64_t never_loaded(const struct capture_handle *h)
{
	uint64_t mask = 0;

	for (size_t i = 0; i < h->n_tables; i++)
		if (!h->tables[i].wants_load)
			mask |= (uint64_t)1 << h->tables[i].table->id;
	return mask;
}

int sim_capture_start(struct capture_handle *h, struct bytes position,
		      struct err *e)
{
	int rc = link_check(&h->link, e);

	if (rc)
		return rc;
	h->is_new = position.len == 0;
	h->seq = h->link.d->n;
	h->offset = 0;
	h->loaded = never_loaded(h);
	if (position.len == 0)
		return 0;
	CHECK(position.len == POSITION_BYTES);
	h->seq = get_u64(position.data);
	if (h->seq < h->link.d->lost) {
		h->link.w->counts.gaps++;
		return err_set(e, ERR_GAP, "the stream begins behind it");
	}
	h->offset = get_u64(position.data + 8);
	/* A table that was left out is loaded again. */
	h->loaded |= get_u64(position.data + 16) & table_mask(h, false);
	return 0;
}

/* For each sync that captures it. */
static void add_captured(const struct capture_handle *h,
			 struct change_writer *w, const struct op *op,
			 uint32_t echo_task)
{
	for (size_t i = 0; i < h->n_tables; i++) {
		struct op x = *op;

		x.table_id = h->tables[i].table->id;
		if (world_physical(x.table_id) != op->table_id ||
		    (echo_task &&
		     !echo_is_forwarded(&h->tables[i].echoes, echo_task)))
			continue;
		h->link.w->counts.forwarded += echo_task != 0;
		link_add(w, &x, x.op);
	}
}

/* Some transactions of three rows and more come in two parts. True: stop. */
static bool read_commit(struct capture_handle *h, struct change_writer *w)
{
	struct world *sim = h->link.w;
	const struct commit *c = &h->link.d->stream[h->seq];
	const uint32_t echo_task = sim->off.echo ? 0 : c->echo_task;
	size_t last = c->n;

	if (h->offset == 0 && c->n >= 3 && c->stamp_us % 3 == 0)
		last = 2;
	change_begin(w, TXN_LOCAL, c->stamp_us);
	for (size_t i = h->offset; i < last; i++)
		add_captured(h, w, &c->ops[i], echo_task);
	h->offset = 0;
	if (last < c->n && w->n_txn_changes) {
		change_segment(w);
		h->offset = last;
		sim->counts.parts++;
		return true;
	}
	for (size_t i = last; i < c->n; i++)
		add_captured(h, w, &c->ops[i], echo_task);
	change_end(w);
	if (echo_task)
		change_echo(w, echo_task, c->echo_index);
	if (echo_task && !sim->off.mark)
		omitted_list_add(&w->omitted, echo_task, c->echo_index,
				 c->mark);
	h->seq++;
	return false;
}

/* One table at once, at the end of the stream: nothing is in between. */
static void read_table(struct capture_handle *h, struct change_writer *w)
{
	const struct connector_table *t = h->tables;

	while (!is_due(t) || h->loaded >> t->table->id & 1)
		t++;
	if (h->task.pace(h->task.ctx, t->table->id) != BULK_GO) {
		h->link.w->counts.paced_loads++;
		return;
	}
	h->loaded |= (uint64_t)1 << t->table->id;
	struct map *rows = h->link.d->tables[world_physical(t->table->id)];
	struct bytes key = {0}, values;
	bool after = false;

	change_begin(w, TXN_LOAD, world_wall(h->link.w));
	while (map_seek(rows, key, after, &key, &values)) {
		link_add(w,
			 &(struct op){.table_id = t->table->id,
				      .key = key,
				      .values = values},
			 CHANGE_READ);
		after = true;
		h->link.w->counts.reads++;
	}
	change_end(w);
}

/* Somebody altered a table; the bank must stay whole. */
static int change_table(struct capture_handle *h, struct err *e)
{
	struct world *w = h->link.w;
	const struct connector_table *t =
		&h->tables[rng_below(&w->rng, h->n_tables)];

	if (t->table->id == TABLE_BANK)
		return 0;
	judge_note_gap(w);
	w->counts.table_pauses++;
	return err_set(e, ERR_SCHEMA, "table %s is another one",
		       t->side->table);
}

int sim_capture_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		     struct change_writer *w, struct value_buf *position,
		     struct err *e)
{
	struct world *sim = h->link.w;
	uint8_t raw[POSITION_BYTES];
	uint64_t seq = h->seq, loaded = h->loaded;
	int rc = link_check(&h->link, e);

	if (rc)
		return rc;
	if (h->link.epoch < h->link.d->slot_epoch && !sim->off.target_fence) {
		sim->counts.fenced++;
		return err_set(e, ERR_FENCED, "the slot has a newer owner");
	}
	if (sim->is_lossy && !sim->is_calm && h->n_tables &&
	    world_chance(sim, 0.0005))
		return change_table(h, e);
	uint64_t most = 1 + rng_below(&sim->rng, 4);
	bool is_cut = false;
	while (h->seq < h->link.d->n && most-- && !is_cut)
		is_cut = read_commit(h, w);
	if (h->seq == h->link.d->n && !is_cut &&
	    table_mask(h, true) & ~h->loaded)
		read_table(h, w);
	if (seq == h->seq && !is_cut && loaded == h->loaded && !h->is_new)
		return 0;
	h->is_new = false;
	put_u64(raw, h->seq);
	put_u64(raw + 8, h->offset);
	put_u64(raw + 16, h->loaded);
	value_buf_put(position, raw, sizeof raw);
	value_buf_varint(&w->writers, h->seq);
	return 0;
}

int sim_capture_confirm(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	return link_check(&h->link, e);
}

void sim_capture_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){.is_connected = true};
}

void sim_capture_interrupt(struct capture_handle *h)
{
}

void sim_capture_close(struct capture_handle *h)
{
	free(h);
}
