#include "node/task/apply/gather/net_batch.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "connectors/common/planner/order.h"

enum {
	BLOCK_BYTES = 256 * 1024,
	/* About what order_items needs for each change. */
	ORDER_BYTES = 96,
};

/* A change that will be written: one for each item of the planner. */
struct slot {
	uint8_t *data; /* the encoded change */
	uint64_t index;
	int64_t stamp_us;
	uint32_t len, cap;
	uint32_t table, ordinal, source_id;
	uint32_t n_commits; /* before its last change */
	bool is_decided;
	bool is_plain_delete; /* it neither has a dead letter nor moves a row */
	bool is_dropped;      /* it is not written after all */
};

struct net_batch {
	const struct net_table *tables;
	size_t n_tables;
	struct dependencies dependencies;
	struct arena arena;
	struct slot *slots;
	size_t n_slots, cap_slots;
	uint32_t n_commits;
	uint32_t *order; /* of the slots; NULL until the input has ended */
	struct value_buf buf;
	/* During a merge, these hold the values of the slot and the change. */
	struct value old[CHANGE_VALUES_MAX], new[CHANGE_VALUES_MAX];
};

struct net_batch *net_batch_new(const struct net_table *tables, size_t n)
{
	struct net_batch *b = mem_zero(1, sizeof *b);

	b->tables = tables;
	b->n_tables = n;
	dependencies_init(&b->dependencies, DEPENDENCIES_MERGE);
	arena_init(&b->arena, BLOCK_BYTES);
	return b;
}

void net_batch_free(struct net_batch *b)
{
	if (!b)
		return;
	dependencies_clear(&b->dependencies);
	arena_free(&b->arena);
	value_buf_free(&b->buf);
	free(b->slots);
	free(b->order);
	free(b);
}

size_t net_batch_bytes(const struct net_batch *b)
{
	return b->arena.used_bytes + dependencies_bytes(&b->dependencies) +
	       b->n_slots * (sizeof *b->slots + ORDER_BYTES);
}

void net_batch_commit(struct net_batch *b)
{
	b->n_commits++;
}

/* -- storing and merging --------------------------------------------------- */
static void store(struct net_batch *b, struct slot *s, struct bytes encoded)
{
	/* Leave room for values that get a little longer. */
	if (encoded.len > s->cap) {
		s->cap = (uint32_t)(encoded.len + encoded.len / 8);
		s->data = arena_alloc(&b->arena, s->cap);
	}
	memcpy(s->data, encoded.data, encoded.len);
	s->len = (uint32_t)encoded.len;
}

static bool is_complete(const struct change *c, const struct value *values)
{
	for (uint32_t i = 0; i < c->n_values; i++)
		if (values[i].state == VALUE_UNCHANGED)
			return false;
	return c->op == CHANGE_PUT;
}

/* The values of the change are in b->new. */
static int merge(struct net_batch *b, struct slot *s, const struct change *c,
		 enum change_op op)
{
	struct change old;

	if (change_decode((struct bytes){s->data, s->len}, &old) ||
	    change_values(&old, b->old))
		return ERR_CORRUPT;
	if (old.op == CHANGE_DELETE || c->op == CHANGE_DELETE) {
		store(b, s, c->whole);
		return 0;
	}
	for (uint32_t i = 0; i < c->n_values; i++)
		if (i >= old.n_values || value_is_told(&b->new[i]) ||
		    b->old[i].state == VALUE_UNCHANGED)
			b->old[i] = b->new[i];
	b->buf.len = 0;
	change_encode(
		&b->buf,
		&(struct change_row){.op = op,
				     .table_id = c->table_id,
				     .key = c->key,
				     .values = b->old,
				     .n_values = c->n_values > old.n_values
							 ? c->n_values
							 : old.n_values,
				     .is_insert = old.is_insert,
				     .is_early = old.is_early && c->is_early});
	store(b, s, value_buf_view(&b->buf));
	return 0;
}

/* A row that is deleted and inserted again is only overwritten, as in a group
 * (write/key_change.c), so that the target's own columns and rows survive. The
 * row then holds its unique values for longer, so this is not done without
 * need. */
static void spare_previous_delete(struct net_batch *b,
				  const struct net_change *c,
				  const struct dependencies_item *item)
{
	const struct net_table *t = &b->tables[c->table];

	if (!item->previous || !is_complete(&c->change, b->new))
		return;
	struct slot *s =
		&b->slots[graph_item(&b->dependencies.graph, item->previous)];

	s->is_dropped = s->is_plain_delete &&
			(c->tells_cascades || !t->cascades_deletes) &&
			(s->n_commits == b->n_commits || t->has_local_children);
}

int net_batch_add(struct net_batch *b, const struct net_change *c)
{
	CHECK(!b->order);
	CHECK(c->table < b->n_tables);
	const struct model_table *table = b->tables[c->table].model;

	CHECK(table);
	const struct dependencies_change in = {
		.table = table,
		.change = &c->change,
		.values = b->new,
		.is_insert = c->change.is_insert,
		.is_update = c->is_update,
		.is_key_change = c->change.is_key_changed,
		.is_separate = c->is_parked || c->is_decided};
	const bool is_plain = !in.is_separate && !in.is_key_change &&
			      !table->facts.forbids_merging &&
			      !change_is_removal(&c->change);

	if (change_values(&c->change, b->new))
		return ERR_CORRUPT;
	const uint32_t at = dependencies_add(&b->dependencies, &in);
	const struct dependencies_item *item = &b->dependencies.items[at];

	if (at == b->n_slots) {
		b->slots = mem_room(b->slots, b->n_slots, &b->cap_slots,
				    sizeof *b->slots);
		b->slots[b->n_slots++] =
			(struct slot){.index = c->index,
				      .table = (uint32_t)c->table,
				      .ordinal = c->ordinal,
				      .source_id = c->source_id,
				      .is_decided = c->is_decided};
		store(b, &b->slots[at], c->change.whole);
		if (is_plain)
			spare_previous_delete(b, c, item);
	} else if (merge(b, &b->slots[at], &c->change,
			 (enum change_op)item->op)) {
		return ERR_CORRUPT;
	}
	b->slots[at].stamp_us = c->stamp_us;
	b->slots[at].n_commits = b->n_commits;
	b->slots[at].is_plain_delete = is_plain && item->op == CHANGE_DELETE;
	return 0;
}

/* -- the result ------------------------------------------------------------ */
/* The connector plans each piece again. It may know more indexes than the model
 * here, so the rows of a table keep their order as far as possible. */
size_t net_batch_finish(struct net_batch *b)
{
	CHECK(!b->order);
	struct arena scratch;
	size_t n_left = 0;

	arena_init(&scratch, BLOCK_BYTES);
	uint32_t *kinds = arena_zero(&scratch, b->n_slots, sizeof *kinds);
	const struct order_request request = {.dependencies = &b->dependencies,
					      .kinds = kinds,
					      .n_kinds = b->n_tables};

	for (size_t i = 0; i < b->n_slots; i++)
		kinds[i] = b->slots[i].table;
	const struct order_step *steps = order_items(&request, &scratch);

	b->order = mem_zero(b->n_slots + 1, sizeof *b->order);
	for (size_t i = 0; i < b->n_slots; i++)
		if (!b->slots[steps[i].item].is_dropped)
			b->order[n_left++] = steps[i].item;
	arena_free(&scratch);
	return n_left;
}

void net_batch_get(const struct net_batch *b, size_t i, struct net_change *out)
{
	const struct slot *s = &b->slots[b->order[i]];

	*out = (struct net_change){.table = s->table,
				   .index = s->index,
				   .ordinal = s->ordinal,
				   .source_id = s->source_id,
				   .stamp_us = s->stamp_us,
				   .is_decided = s->is_decided};
	CHECK(change_decode((struct bytes){s->data, s->len}, &out->change) ==
	      0);
}
