#include "node/task/reconcile/gap/swap.h"

#include <stdlib.h>

#include "base/endian.h"
#include "cluster/core/definitions/key_change.h"
#include "cluster/core/ledger/row/image.h"
#include "connectors/interface/connector.h"
#include "node/task/history/event.h"
#include "node/task/reconcile/gap/swap_inner.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"

enum {
	/* Beyond these limits, writes are not tracked. */
	SWAP_ENTRIES_MAX = 1000000,
	SWAP_BYTES_MAX = 64 << 20,
	SWAP_ITEM_BYTES = 96, /* what a map takes for one, about */
};

struct value *swap_values(struct swap *s, const struct change *c)
{
	struct value *values = arena_zero(
		&s->arena, s->table->table->n_fields + (c ? c->n_values : 0),
		sizeof *values);

	if (c)
		(void)change_values(c, values);
	return values;
}

/* -- replaced values ------------------------------------------------------- */
static uint64_t digest_replaced(struct bytes key, uint32_t field,
				const struct value *v)
{
	struct value_buf buf = {0};

	value_buf_bytes(&buf, key);
	value_buf_varint(&buf, field);
	if (v)
		value_write(&buf, v);
	const uint64_t digest = digest64(buf.data, buf.len);

	value_buf_free(&buf);
	return digest;
}

bool swap_is_replaced(const struct swap *s, struct bytes key, uint32_t field,
		      const struct value *v)
{
	struct bytes unused;
	uint8_t name[8];

	put_u64(name, digest_replaced(key, field, v));
	return map_get(s->replaced, (struct bytes){name, sizeof name}, &unused);
}

static void add_replaced(struct swap *s, struct bytes key, uint32_t field,
			 const struct value *v)
{
	uint8_t name[16];

	put_u64_be(name, s->index);
	put_u64(name + 8, digest_replaced(key, field, v));
	map_put(s->pending, (struct bytes){name, sizeof name},
		(struct bytes){0});
	s->bytes += SWAP_ITEM_BYTES;
}

static enum copy_order order_batch(const struct swap *s, struct bytes writers)
{
	const Synod__Definition__Table *t = s->table->table;
	const struct connector_capture *source = &s->spec->connector->capture;
	struct capture_healing table = *s->healing;
	enum copy_order order = writers.len
					? source->place_batch(&table, writers)
					: COPY_MAY_LACK;

	for (size_t i = 0; order == COPY_HAS && i < t->n_predecessor_ids; i++) {
		table.table_id = t->predecessor_ids[i];
		order = source->place_batch(&table, writers);
	}
	return order;
}

void swap_take_echo(struct swap *s, const struct change_txn *echo,
		    struct bytes writers)
{
	struct bytes name, value;

	if (echo->kind != TXN_ECHO || echo->task_id != s->apply_id)
		return;
	const bool may_lack = order_batch(s, writers) == COPY_MAY_LACK;

	while (map_seek(s->pending, (struct bytes){0}, false, &name, &value) &&
	       get_u64_be(name.data) <= echo->applied_index) {
		if (may_lack)
			map_put(s->replaced, (struct bytes){name.data + 8, 8},
				value);
		map_delete(s->pending, name);
	}
	while (map_seek(s->reports, (struct bytes){0}, false, &name, &value) &&
	       get_u64_be(name.data) <= echo->applied_index)
		map_delete(s->reports, name);
}

/* -- versions -------------------------------------------------------------- */
bool swap_latest(const struct swap *s, struct bytes key, struct change *out)
{
	struct bytes record;

	if (!map_get(s->latest, key, &record))
		return false;
	struct value_reader in = value_reader(record);
	const int64_t time_us = value_read_zigzag(&in);

	*out = image_decode(value_read_bytes(&in));
	out->stamp_us = time_us;
	return true;
}

static void set_latest(struct swap *s, const struct change *was,
		       const struct change *c, int64_t time_us)
{
	struct value_buf plain = {0}, whole = {0}, record = {0};
	struct bytes image = image_of(&plain, c);

	if (was)
		image = image_complete(&whole, was->whole, image);
	else
		s->bytes += SWAP_ITEM_BYTES + image.len;
	value_buf_zigzag(&record, time_us);
	value_buf_bytes(&record, image);
	map_put(s->latest, c->key, value_buf_view(&record));
	value_buf_free(&plain);
	value_buf_free(&whole);
	value_buf_free(&record);
}

/* was: the previous version, or NULL. */
static void note_write(struct swap *s, const struct change *was,
		       const struct change *c)
{
	if (image_is_delete(c->whole)) {
		add_replaced(s, c->key, SWAP_ANY_ROW, NULL);
		return;
	}
	if (c->op == CHANGE_READ || (was ? image_is_delete(was->whole)
					 : c->is_insert || c->is_key_changed)) {
		add_replaced(s, c->key, SWAP_NO_ROW, NULL);
		return;
	}
	const struct value *now = swap_values(s, c);
	struct value *old = swap_values(s, was);

	if (c->has_before)
		(void)change_before(c, old);
	else if (!was)
		add_replaced(s, c->key, SWAP_ANY_ROW, NULL);
	for (uint32_t i = 0; i < c->n_values; i++)
		if (value_is_told(&old[i]) && value_is_told(&now[i]) &&
		    !value_equal(&old[i], &now[i]))
			add_replaced(s, c->key, i, &old[i]);
}

/* False: the change names no row of the table as it is now. */
static bool read_change(struct swap *s, const struct history_event *event,
			struct bytes whole, struct change *out)
{
	const struct key_change k = {event->table->table, s->table->table,
				     &s->arena};

	*out = image_decode(whole);
	if (k.from != k.to && change_decode(key_change_convert(&k, out), out))
		return false;
	return out->key.len && out->n_values <= k.to->n_fields;
}

/* SQLite marks no inserts, but its updates have old values. */
static bool is_unmarked_insert(const struct swap *s,
			       const struct history_event *event)
{
	const uint32_t id = event->connection_id;

	return event->cause == HISTORY_CHANGE &&
	       event->change.op == CHANGE_PUT && !event->change.has_before &&
	       catalog_side(event->table, id)->tells_before &&
	       !catalog_tells_inserts(s->spec->catalog, id);
}

static int take_swap_event(void *ctx, const struct history_event *event,
			   struct err *e)
{
	struct swap *s = ctx;
	const uint32_t id = task_connection(s->apply_id);
	const bool is_delivered =
		s->index <= s->end_index && (event->targets & catalog_bit(id));
	struct change c, result, latest;

	arena_clear(&s->arena);
	if (event->effect > HISTORY_OFFERS ||
	    event->change.op == CHANGE_UNREAD ||
	    (event->effect == HISTORY_OFFERS &&
	     (!is_delivered || event->change.op != CHANGE_READ)))
		return 0;
	if (!read_change(s, event, event->change.whole, &c)) {
		if (is_delivered)
			add_replaced(s, (struct bytes){0}, SWAP_ANY_ROW, NULL);
		return 0;
	}
	const struct change *was =
		swap_latest(s, c.key, &latest) ? &latest : NULL;
	const bool has_room = s->bytes < SWAP_BYTES_MAX;

	c.is_insert |= is_unmarked_insert(s, event);
	if (!event->result.len ||
	    !read_change(s, event, event->result, &result))
		result = c;
	s->has_untracked |= is_delivered && !has_room;
	if (is_delivered && has_room && !event->is_backfill) {
		if (event->connection_id != id)
			note_write(s, was, &c);
		if (was && event->result.len)
			note_write(s, was, &result);
	}
	if (was ? event->effect == HISTORY_SETS : is_delivered && has_room)
		set_latest(s, was, &result, event->time_us);
	return 0;
}

/* -- the log --------------------------------------------------------------- */
static const struct catalog_table *find_swap_table(void *ctx, uint32_t id)
{
	const struct swap *s = ctx;
	const struct catalog_table *t = catalog_table(s->spec->catalog, id);

	return t && (t == s->table || t->successor_id == s->table->table->id)
		       ? t
		       : NULL;
}

static void take_swap_report(struct swap *s,
			     const Synod__Command__Difference *d)
{
	struct value_buf name = {0};
	struct change row, latest;
	uint8_t index[8];

	if (d->task_id != s->apply_id || !d->is_overwritten ||
	    change_decode(codec_bytes(d->existing), &row) ||
	    row.table_id != s->table->table->id ||
	    !swap_latest(s, row.key, &latest))
		return;
	put_u64_be(index, d->index);
	value_buf_put(&name, index, sizeof index);
	value_buf_put(&name, row.key.data, row.key.len);
	map_put(s->reports, value_buf_view(&name), row.whole);
	value_buf_free(&name);
}

static void take_own_batch(struct swap *s, const Synod__Command__Batch *b)
{
	struct change_txn txn = {0};
	struct change_reader r;

	change_reader_init(&r, codec_bytes(b->changes));
	while (change_next_txn(&r, &txn) > 0)
		swap_take_echo(s, &txn, codec_bytes(b->writers));
	if (s->index <= s->end_index)
		s->is_cut = txn.kind == TXN_SEGMENT;
}

static void take_swap_entry(struct swap *s, const struct history_entry *entry)
{
	const struct log_walk walk = {
		.ctx = s, .table = find_swap_table, .visit = take_swap_event};
	struct command_view v;

	s->index = entry->index;
	if (!history_open_entry(entry, &v))
		return;
	s->has_untracked |= history_walk(&walk, entry, &v, NULL) != 0;
	if (v.kind == COMMAND_BATCH && v.batch.task_id == s->spec->id)
		take_own_batch(s, &v.batch);
	if (v.kind == COMMAND_OTHER &&
	    v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE)
		take_swap_report(s, v.tree->difference);
	command_view_clear(&v);
}

void swap_read_log(struct swap *s)
{
	const struct history_log *log = s->ports->history;
	struct history_page page = {0};
	struct history_bounds bounds;

	log->bounds(log->ctx, &bounds);
	while (s->index < bounds.last) {
		const struct history_range range = {s->index + 1, bounds.last,
						    true};

		/* The versions so far may no longer be the latest. */
		if (history_read(log, range, &page, NULL)) {
			map_free(s->latest);
			s->latest = map_new();
			s->has_untracked = true;
			s->index = bounds.last;
		}
		for (size_t i = 0; i < page.n; i++)
			take_swap_entry(s, &page.list[i]);
	}
	history_page_free(&page);
}

struct swap_search {
	const struct swap *swap;
	bool is_before_copy;
	uint64_t applied; /* the last echo before the copy */
};

static void search_batch(void *arg, const Synod__Command__Batch *b)
{
	struct swap_search *x = arg;
	struct change_reader r;
	struct change_txn txn;

	if (b->task_id != x->swap->spec->id)
		return;
	x->is_before_copy |=
		order_batch(x->swap, codec_bytes(b->writers)) == COPY_IS_LATER;
	change_reader_init(&r, codec_bytes(b->changes));
	while (x->is_before_copy && change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_ECHO && txn.task_id == x->swap->apply_id)
			x->applied = txn.applied_index;
}

/* Sets s->index to the last entry that the copy is known to have. */
static void find_swap_start(struct swap *s)
{
	const struct task_ports *p = s->ports;
	struct swap_search x = {.swap = s};
	struct history_bounds bounds;

	p->history->bounds(p->history->ctx, &bounds);
	s->index = s->end_index = bounds.last;
	for (; s->index >= bounds.first && s->index > x.applied &&
	       s->end_index - s->index < SWAP_ENTRIES_MAX;
	     s->index--)
		if (!x.applied)
			(void)p->batch(p->ctx, s->index, search_batch, &x);
	s->has_untracked = !x.is_before_copy && s->index > s->table->order_at;
}

struct swap *swap_open(const struct task_spec *spec,
		       const struct task_ports *ports,
		       const struct capture_healing *tables, size_t n)
{
	struct swap *first = NULL;

	for (size_t i = 0; ports->history && i < n; i++) {
		const struct catalog_table *t =
			catalog_table(spec->catalog, tables[i].table_id);

		if (!tables[i].copied_at || tables[i].is_rewound ||
		    tables[i].lacks_tail || !t->is_two_way)
			continue;
		struct swap *s = mem_alloc(sizeof *s);

		*s = (struct swap){
			.next = first,
			.spec = spec,
			.ports = ports,
			.healing = &tables[i],
			.table = t,
			.apply_id = task_apply_id(t->sync->id,
						  task_connection(spec->id)),
			.pending = map_new(),
			.replaced = map_new(),
			.latest = map_new(),
			.reports = map_new(),
			.met = map_new()};
		arena_init(&s->arena, 4096);
		find_swap_start(s);
		swap_read_log(s);
		first = s;
	}
	return first;
}

void swap_close(struct swap *s)
{
	for (struct swap *next; s; s = next) {
		next = s->next;
		map_free(s->pending);
		map_free(s->replaced);
		map_free(s->latest);
		map_free(s->reports);
		map_free(s->met);
		arena_free(&s->arena);
		free(s);
	}
}

bool swap_has_untracked(const struct swap *s, uint32_t table_id)
{
	while (s && s->table->table->id != table_id)
		s = s->next;
	return s && (s->has_untracked || swap_is_replaced(s, (struct bytes){0},
							  SWAP_ANY_ROW, NULL));
}

bool swap_has_undone(const struct swap *s, uint32_t table_id)
{
	while (s && s->table->table->id != table_id)
		s = s->next;
	return s && s->has_undone;
}
