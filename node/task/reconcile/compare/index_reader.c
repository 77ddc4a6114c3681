#include "node/task/reconcile/compare/index_reader.h"

#include <stdlib.h>

#include "cluster/core/delivery/key_index.h"
#include "cluster/core/security/key_hasher.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/read.h"
#include "proto/definition.pb-c.h"

struct indexed_table {
	struct connector_table table; /* first: read.open is given only this */
	const struct task_ports *ports;
	uint64_t since;
};

struct reader_handle {
	const struct indexed_table *of;
	struct key_index_walk walk;
	uint64_t n_keys;
	bool is_hashed, is_reordered;

	/* These belong to the call in progress. The sink may write to disk, so
	 * it gets the keys after the state is released. */
	const struct bytes *wanted;
	size_t n;
	struct value_buf found;
	bool has_more;
};

static void collect_key(void *ctx, struct bytes key)
{
	value_buf_bytes(&((struct reader_handle *)ctx)->found, key);
}

static void give_keys(struct reader_handle *h,
		      void (*read)(const struct kv *kv, void *arg),
		      const struct reader_sink *sink)
{
	h->found.len = 0;
	h->of->ports->state(h->of->ports->ctx, read, h);
	struct value_reader in = value_reader(value_buf_view(&h->found));

	while (in.at != in.end)
		sink->row(sink->ctx,
			  &(struct reader_row){.key = value_read_bytes(&in),
					       .is_in = true});
}

static void read_count(const struct kv *kv, void *arg)
{
	struct reader_handle *h = arg;

	h->n_keys = key_index_of(kv, h->walk.table_id).n_keys;
}

static void read_page(const struct kv *kv, void *arg)
{
	struct reader_handle *h = arg;
	struct key_hasher key_hasher;

	key_hasher_load(&key_hasher, kv);
	h->is_reordered = key_hasher.is_moving ||
			  (h->walk.len && key_hasher.is_on != h->is_hashed);
	h->is_hashed = key_hasher.is_on;
	h->has_more = !h->is_reordered &&
		      key_index_walk(kv, &h->walk, h->n, collect_key, h);
}

/* Removed keys cannot be looked up, but only keys that the walk or the source
 * gave are asked for. */
static void read_wanted(const struct kv *kv, void *arg)
{
	struct reader_handle *h = arg;
	const struct key_index x = key_index_of(kv, h->walk.table_id);

	for (size_t i = 0; i < h->n; i++)
		if (h->of->since || key_index_has(kv, &x, h->wanted[i]))
			collect_key(h, h->wanted[i]);
}

static int open_index(const struct connector_target *t,
		      const struct connector_table *table,
		      struct reader_handle **out, struct err *e)
{
	struct reader_handle *h = mem_zero(1, sizeof *h);

	h->of = (const struct indexed_table *)table;
	h->walk.table_id = table->table->id;
	h->walk.since = h->of->since;
	*out = h;
	return 0;
}

static int next_keys(struct reader_handle *h, size_t max,
		     const struct reader_sink *sink, struct err *e)
{
	h->n = max;
	give_keys(h, read_page, sink);
	return h->is_reordered
		       ? err_set(e, ERR_BUSY,
				 "the key index cannot be read while the state is being encrypted; "
				 "no action is needed")
		       : h->has_more;
}

static int find_keys(struct reader_handle *h, const struct bytes *keys,
		     size_t n, const struct reader_sink *sink, struct err *e)
{
	h->wanted = keys;
	h->n = n;
	give_keys(h, read_wanted, sink);
	return 0;
}

static uint64_t count_keys(struct reader_handle *h)
{
	h->of->ports->state(h->of->ports->ctx, read_count, h);
	return h->n_keys;
}

/* No call blocks. */
static void interrupt_index(struct reader_handle *h)
{
}

static void close_index(struct reader_handle *h)
{
	if (h)
		value_buf_free(&h->found);
	free(h);
}

void index_reader_attach(struct compare_side *side,
			 const struct task_ports *ports, uint64_t since,
			 struct arena *arena)
{
	struct connector *k = arena_copy(arena, side->connector, sizeof *k);
	const struct indexed_table table = {*side->table, ports, since};

	k->read = (struct connector_read){.open = open_index,
					  .next = next_keys,
					  .find = find_keys,
					  .estimate = count_keys,
					  .interrupt = interrupt_index,
					  .close = close_index};
	side->connector = k;
	side->table = arena_copy(arena, &table, sizeof table);
}
