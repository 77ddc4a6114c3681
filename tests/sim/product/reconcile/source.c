/* The capture of a simulated server: its stream, the initial load, and rows
 * that are looked up. The last two are read when the stream is at its end, so
 * they belong to exactly that point of it. */
#include <stdlib.h>

#include "base/check.h"
#include "connectors/common/stream/load.h"
#include "connectors/common/stream/resync.h"
#include "proto/definition.pb-c.h"
#include "proto/omitted.h"
#include "tests/sim/product/reconcile/session.h"

enum { POLL_TRANSACTIONS_MAX = 6 };

static int check_slot(struct source *h, struct err *e)
{
	const struct server *s = h->session.server;
	const int rc = session_check(&h->session, e);

	if (rc)
		return rc;
	if (s->stream_down_until_us)
		return err_set(e, ERR_NETWORK, "the stream is not available");
	if (h->setup.epoch < s->slot_epoch)
		return err_set(e, ERR_FENCED, "the slot has a newer owner");
	return 0;
}

static int open_source(const struct capture_setup *setup,
		       struct capture_handle **out, struct err *e)
{
	struct source h = {.setup = *setup};

	if (session_open(&h.session, &setup->target, e) || check_slot(&h, e))
		return e->code;
	h.session.server->slot_epoch = setup->epoch;
	struct source *copy = mem_alloc(sizeof h);
	*copy = h;
	*out = (struct capture_handle *)copy;
	return 0;
}

static int start_source(struct capture_handle *handle, struct bytes position,
			struct err *e)
{
	struct source *h = (struct source *)handle;
	struct server *s = h->session.server;

	h->is_probing = false;
	h->is_new = position.len == 0;
	place_read(&h->at, position);
	if (h->is_new)
		h->at = (struct place){.timeline = s->timeline, .seq = s->n};
	if (check_slot(h, e) || source_gap_check(h, &h->at, e))
		return e->code;
	h->at.timeline = s->timeline;
	align_tables(&h->at.tables, &h->setup);
	for (size_t i = 0; i < h->at.tables.n; i++) {
		struct position_table *t = &h->at.tables.list[i];

		if (t->member == 0) {
			t->member = s->identities[t->id];
			s->is_unpublished[t->id] = false;
		}
	}
	return 0;
}

/* -- the stream ------------------------------------------------------------ */
static const struct connector_table *find_table(const struct source *h,
						uint32_t table_id)
{
	const size_t place = align_place(&h->setup, table_id);

	return place < h->setup.n_tables ? &h->setup.tables[place] : NULL;
}

static void add_write(const struct source *h, struct change_writer *w,
		      const struct write *write)
{
	const struct connector_table *t = find_table(h, write->table_id);
	struct value before[SERVER_FIELDS], after[SERVER_FIELDS];
	struct change_row row = {.op = CHANGE_TRUNCATE,
				 .table_id = write->table_id};
	struct value_buf key = {0};

	if (!t)
		return;
	if (write->key) {
		row.op = CHANGE_DELETE;
		row.key = server_key(write->key, &key);
	}
	if (write->after.uid) {
		server_values(write->key, &write->before, before);
		server_values(write->key, &write->after, after);
		row.op = CHANGE_PUT;
		row.values = after;
		row.n_values = SERVER_FIELDS;
		row.is_insert = t->is_two_way && !write->before.uid;
		if (t->is_two_way && write->before.uid &&
		    h->session.server->logs_before)
			row.before = before;
	}
	change_add(w, &row);
	value_buf_free(&key);
}

/* Some transactions come in two segments. False: the batch ends here. */
static bool read_transaction(struct source *h, struct change_writer *w)
{
	const struct transaction *t = h->session.server->stream[h->at.seq];
	const bool is_cut = h->at.offset == 0 && t->xid % 7 == 0;

	if (t->echo_index) {
		change_echo(w, t->echo_task, t->echo_index);
		omitted_list_add(&w->omitted, t->echo_task, t->echo_index,
				 t->mark);
	} else if (!t->echo_task) {
		change_begin(w, TXN_LOCAL, t->stamp_us);
		for (size_t i = h->at.offset; i < t->n; i++) {
			if (is_cut && w->n_txn_changes &&
			    find_table(h, t->writes[i].table_id)) {
				change_segment(w);
				h->at.offset = i;
				return false;
			}
			add_write(h, w, &t->writes[i]);
		}
		change_end(w);
	}
	if (t->echo_task || t->n)
		value_buf_varint(&w->writers, t->xid);
	h->at.offset = 0;
	h->at.seq++;
	return true;
}

/* -- rows that are read ---------------------------------------------------- */
static void add_row(const struct source *h, struct change_writer *w,
		    uint32_t table_id, uint32_t key)
{
	const struct tuple *r = &h->session.server->now.rows[table_id][key];
	struct value values[SERVER_FIELDS];
	struct value_buf buf = {0};
	struct change_row row;

	server_values(key, r, values);
	CHECK(key_lookup_answer(find_table(h, table_id), server_key(key, &buf),
				r->uid ? values : NULL, &row, NULL) == 1);
	change_add(w, &row);
	value_buf_free(&buf);
}

static bool load_table(struct source *h, struct change_writer *w)
{
	const size_t place = load_next_table(&h->at.tables, &h->setup, NULL);

	if (place == h->setup.n_tables)
		return false;
	const uint32_t id = h->setup.tables[place].table->id;

	change_begin(w, TXN_LOAD, world_wall(h->session.w));
	for (uint32_t key = 1; key <= SERVER_KEYS; key++)
		if (h->session.server->now.rows[id][key].uid)
			add_row(h, w, id, key);
	change_end(w);
	position_put(&h->at.tables, id, POSITION_LOADED);
	return true;
}

static bool answer_probe(struct source *h, struct change_writer *w)
{
	const struct capture_probe *p = &h->probe;

	if (!h->is_probing ||
	    h->session.w->now_us < h->session.server->lookups_from_us)
		return false;
	h->is_probing = false;
	for (size_t i = 0; i < p->n; i++) {
		const struct tuple *r =
			&h->session.server->now.rows[p->table_id][h->keys[i]];
		const bool is_rewound = p->writer && r->uid
						? r->xid <= p->writer
						: h->is_rewound;

		change_turn(w, is_rewound ? TXN_RESTORE : TXN_HEAL,
			    world_wall(h->session.w));
		add_row(h, w, p->table_id, h->keys[i]);
	}
	if (p->n)
		change_end(w);
	struct position_table *t = position_find(&h->at.tables, p->table_id);

	t->n_steps += p->n > 0;
	if (p->is_last)
		t->resync = POSITION_IN_SYNC;
	h->session.w->counts.probes += p->n;
	return p->n || p->is_last;
}

static int probe_rows(struct capture_handle *handle,
		      const struct capture_probe *probe, struct err *e)
{
	struct source *h = (struct source *)handle;

	if (h->is_probing)
		return err_set(e, ERR_BUSY, "rows are being looked up");
	const int rc = key_lookup_check(&h->at.tables, &h->setup, probe,
					&h->is_rewound, e);
	if (rc)
		return rc;
	h->is_probing = true;
	h->probe = *probe;
	h->probe.keys = NULL;
	h->probe.n = 0;
	for (size_t i = 0; i < probe->n && h->probe.n < SERVER_KEYS; i++) {
		h->keys[h->probe.n] = server_key_number(probe->keys[i]);
		CHECK(h->keys[h->probe.n] != 0);
		h->probe.n++;
	}
	return 0;
}

/* -- polling --------------------------------------------------------------- */
static int poll_source(struct capture_handle *handle, size_t bytes_max,
		       int wait_ms, struct change_writer *w,
		       struct value_buf *position, struct err *e)
{
	struct source *h = (struct source *)handle;
	const struct server *s = h->session.server;
	struct world *world = h->session.w;

	if (check_slot(h, e) || source_gap_check(h, &h->at, e))
		return e->code;
	/* Too rare otherwise: rows were asked for, and never come. */
	if (h->is_probing && h->probe.n && world_chance(world, 0.05))
		return err_set(e, ERR_NETWORK, "the connection broke");
	bool has_moved = h->is_new || h->at.seq < s->n;
	uint64_t n_left =
		has_moved ? 1 + rng_below(&world->rng, POLL_TRANSACTIONS_MAX)
			  : 0;

	while (h->at.seq < s->n && n_left > 0 && read_transaction(h, w))
		n_left--;
	if (h->at.seq == s->n)
		has_moved |= answer_probe(h, w) || load_table(h, w);
	h->is_new = false;
	if (has_moved)
		place_write(&h->at, position);
	else
		h->session.runner->blocked_us = (int64_t)wait_ms * 1000;
	return 0;
}

static int confirm_position(struct capture_handle *handle,
			    struct bytes position, struct err *e)
{
	struct source *h = (struct source *)handle;
	struct server *s = h->session.server;
	struct place p = {0};

	if (check_slot(h, e))
		return e->code;
	place_read(&p, position);
	if (place_is_shared(&p, s) && p.seq > s->confirmed)
		s->confirmed = p.seq;
	position_free(&p.tables);
	return 0;
}

static int catch_up(struct capture_handle *handle, bool is_new, struct err *e)
{
	struct source *h = (struct source *)handle;

	if (is_new)
		h->goal = h->session.server->n;
	return check_slot(h, e) ? e->code : h->at.seq >= h->goal;
}

static size_t list_healing(struct capture_handle *handle,
			   struct capture_healing *out, size_t max)
{
	const struct source *h = (struct source *)handle;

	return resync_list_marked(&h->at.tables, &h->setup, out, max);
}

static void give_figures(struct capture_handle *handle,
			 struct capture_figures *out)
{
	const struct source *h = (struct source *)handle;

	*out = (struct capture_figures){.is_connected = true};
	load_figures(&(struct load_count){0}, NULL, &h->at.tables, &h->setup,
		     out);
}

static void interrupt_source(struct capture_handle *handle)
{
}

static void close_source(struct capture_handle *handle)
{
	struct source *h = (struct source *)handle;

	if (h)
		position_free(&h->at.tables);
	free(h);
}

void source_equip(struct connector_capture *c)
{
	c->open = open_source;
	c->start = start_source;
	c->poll = poll_source;
	c->confirm = confirm_position;
	c->catch_up = catch_up;
	c->healing = list_healing;
	c->probe = probe_rows;
	c->has_loaded = place_has_loaded;
	c->owes = place_owes;
	c->figures = give_figures;
	c->interrupt = interrupt_source;
	c->close = close_source;
}
