#include "cluster/core/delivery/key_index.h"

#include <stdlib.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/delivery/key_set.h"
#include "cluster/core/ledger/erasure/erasure.h"
#include "proto/codec.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"
#include "proto/level.h"
#include "proto/resend.h"

/* The generation before the entry, and the one after it. */
enum { REMOVAL_HEAD_BYTES = 16 };

/* -- records --------------------------------------------------------------- */
static struct key_index decode_index(uint32_t table_id, struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct key_index x = {.table_id = table_id};

	x.state = (enum key_index_state)value_read_varint(&in);
	x.version = value_read_varint(&in);
	x.generation = value_read_varint(&in);
	x.covered = value_read_varint(&in);
	x.n_keys = value_read_varint(&in);
	x.bytes = value_read_varint(&in);
	x.node_id = value_read_varint(&in);
	x.quota = value_read_varint(&in);
	x.cursor = value_read_bytes(&in);
	CHECK(!in.is_bad && x.state < KEY_INDEX__N);
	return x;
}

static void store_index(const struct kv *kv, const struct key_index *x)
{
	const uint64_t numbers[] = {x->state,   x->version, x->generation,
				    x->covered, x->n_keys,  x->bytes,
				    x->node_id, x->quota};
	struct value_buf buf = {0};

	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		value_buf_varint(&buf, numbers[i]);
	value_buf_bytes(&buf, x->state == KEY_INDEX_BUILDING
				      ? x->cursor
				      : (struct bytes){0});
	key_put(kv, delivery_key(DELIVERY_INDEX, x->table_id, 0),
		value_buf_view(&buf));
	value_buf_free(&buf);
}

struct key_index key_index_of(const struct kv *kv, uint32_t table_id)
{
	struct bytes v;

	return key_get(kv, delivery_key(DELIVERY_INDEX, table_id, 0), &v)
		       ? decode_index(table_id, v)
		       : (struct key_index){.table_id = table_id};
}

bool key_index_next(const struct kv *kv, struct key_index *x)
{
	struct delivery_key at = {DELIVERY_INDEX, x->table_id, 0};
	struct bytes v;

	if (!delivery_key_next(kv, &at, &v))
		return false;
	*x = decode_index(at.id, v);
	return true;
}

static bool is_maintained(const struct key_index *x)
{
	return x->state == KEY_INDEX_BUILDING || x->state == KEY_INDEX_COMPLETE;
}

bool key_index_has(const struct kv *kv, const struct key_index *x,
		   struct bytes key)
{
	return is_maintained(x) && key_set_has(kv, x, key);
}

/* -- walks ----------------------------------------------------------------- */
static bool next_removal(const struct kv *kv, uint32_t table_id,
			 uint64_t *index, struct bytes *record)
{
	struct delivery_key at = {DELIVERY_REMOVAL, table_id, *index};

	if (!delivery_key_next(kv, &at, record) || at.id != table_id)
		return false;
	CHECK(record->len >= REMOVAL_HEAD_BYTES);
	*index = at.number;
	return true;
}

/* The keys that a TRUNCATE has removed are those of the earlier generations. */
static void begin_walk(const struct kv *kv, const struct key_index *x,
		       struct key_index_walk *w)
{
	uint64_t index = w->since;
	struct bytes v;

	key_set_seek(w, index && next_removal(kv, w->table_id, &index, &v)
				? get_u64(v.data)
				: x->generation);
}

bool key_index_walk(const struct kv *kv, struct key_index_walk *w, size_t max,
		    void (*take)(void *ctx, struct bytes key), void *ctx)
{
	const struct key_index x = key_index_of(kv, w->table_id);
	struct bytes v;
	size_t n = 0;

	if (!is_maintained(&x))
		return false;
	if (w->len == 0)
		begin_walk(kv, &x, w);
	while (n < max && !w->is_in_removals) {
		const size_t n_taken = key_set_next(kv, w, take, ctx);

		w->is_in_removals = n_taken == 0;
		n += n_taken;
	}
	for (; n < max; n++) {
		if (!w->since || !next_removal(kv, w->table_id, &w->since, &v))
			return false;
		struct value_reader in = value_reader(v);

		for (in.at += REMOVAL_HEAD_BYTES; in.at != in.end; n++) {
			take(ctx, value_read_bytes(&in));
			CHECK(!in.is_bad);
		}
	}
	return true;
}

/* -- batches --------------------------------------------------------------- */
/* What one batch does to one index. */
struct edit {
	struct key_index index;
	struct key_set_cursor keys;
	bool is_changed;
	bool ignores_absent;
	struct value_buf removal; /* its record; empty: there is none */
};

struct edits {
	struct edit *list;
	size_t n, cap;
};

static struct edit *find_edit(struct edits *all, const struct control_turn *t,
			      const Synod__Command__Batch *in,
			      uint32_t table_id)
{
	for (size_t i = all->n; i > 0; i--)
		if (all->list[i - 1].index.table_id == table_id)
			return &all->list[i - 1];
	const struct catalog_table *table =
		catalog_current(t->c->catalog, table_id);

	all->list = mem_room(all->list, all->n, &all->cap, sizeof *all->list);
	struct edit *x = &all->list[all->n++];

	*x = (struct edit){.index.table_id = table_id};
	if (!table ||
	    !(table->sources & catalog_bit(task_connection(in->task_id))))
		return x;
	x->index = key_index_of(t->kv, table_id);
	if (!t->c->key_cache)
		t->c->key_cache = key_set_cache_new();
	x->keys.cache = t->c->key_cache;
	/* The other targets are not told, so they may still have the row. */
	x->ignores_absent = in->mend_id && in->mend_table_id == table_id &&
			    table->table->n_sides > 2;
	return x;
}

static void begin_removal(struct edit *x)
{
	uint8_t head[REMOVAL_HEAD_BYTES] = {0};

	x->is_changed = true;
	if (x->removal.len)
		return;
	put_u64(head, x->index.generation);
	value_buf_put(&x->removal, head, sizeof head);
}

static void take_delete(const struct kv *kv, struct edit *x, struct bytes key)
{
	begin_removal(x);
	value_buf_bytes(&x->removal, key);
	(void)key_set_change(kv, &x->index, &x->keys, key, false);
}

/* Keys that were added between two TRUNCATEs of one entry stay listed. */
static void take_truncate(const struct kv *kv, struct edit *x, uint64_t index)
{
	if (x->index.generation == index)
		return;
	begin_removal(x);
	key_set_flush(kv, &x->index, &x->keys);
	x->index.generation = index;
	x->index.n_keys = 0;
	if (x->index.state == KEY_INDEX_BUILDING) {
		x->index.state = KEY_INDEX_COMPLETE;
		x->index.version = x->index.covered = index;
	}
}

/* True: the row is erased, and the index does not list it any more. */
static bool drop_erased(const struct control_turn *t, struct edit *x,
			struct bytes key)
{
	if (!t->c->has_erasures ||
	    !erasure_id_of(t->kv, x->index.table_id, key))
		return false;
	x->is_changed |= key_set_change(t->kv, &x->index, &x->keys, key, false);
	return true;
}

/* An update can bring a row into a filter, so the insert mark is not enough to
 * go by. */
static void take_change(const struct control_turn *t, struct edit *x,
			const struct change *c)
{
	if (!is_maintained(&x->index) ||
	    (c->op == CHANGE_ABSENT && x->ignores_absent))
		return;
	if (c->op == CHANGE_MOVE && !drop_erased(t, x, c->old_key))
		take_delete(t->kv, x, c->old_key);
	if (drop_erased(t, x, c->key))
		return;
	if (c->op == CHANGE_TRUNCATE)
		take_truncate(t->kv, x, t->index);
	else if (c->op == CHANGE_DELETE || c->op == CHANGE_ABSENT)
		take_delete(t->kv, x, c->key);
	else
		x->is_changed |= key_set_change(t->kv, &x->index, &x->keys,
						c->key, true);
}

static void store_edit(const struct control_turn *t, struct edit *x)
{
	const uint32_t table_id = x->index.table_id;
	const struct key k = delivery_key(DELIVERY_REMOVAL, table_id, t->index);

	key_set_flush(t->kv, &x->index, &x->keys);
	if (x->removal.len) {
		put_u64(x->removal.data + 8, x->index.generation);
		key_put(t->kv, k, value_buf_view(&x->removal));
		x->index.bytes += key_set_record_bytes(
			key_bytes(&k), value_buf_view(&x->removal));
	}
	value_buf_free(&x->removal);
	if (!x->is_changed)
		return;
	/* The writes have invalidated the cursor that the kv lent. */
	if (x->index.state == KEY_INDEX_BUILDING)
		x->index.cursor = key_index_of(t->kv, table_id).cursor;
	store_index(t->kv, &x->index);
}

void key_index_take_batch(struct control_turn *t,
			  const Synod__Command__Batch *in)
{
	struct edits all = {0};
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	if (!in->changes.len || !key_index_next(t->kv, &(struct key_index){0}))
		return;
	change_reader_init(&r, codec_bytes(in->changes));
	while (change_next_txn(&r, &txn) > 0)
		while (txn.kind != TXN_LOST && txn.kind != TXN_OVERWRITTEN &&
		       change_next(&r, &c) > 0)
			take_change(t, find_edit(&all, t, in, c.table_id), &c);
	for (size_t i = 0; i < all.n; i++)
		store_edit(t, &all.list[i]);
	free(all.list);
}

/* -- erasures -------------------------------------------------------------- */
void key_index_erase(struct control_turn *t, uint32_t table_id,
		     struct bytes key)
{
	struct edit x = {.index = key_index_of(t->kv, table_id),
			 .keys.cache = t->c->key_cache};

	if (is_maintained(&x.index) && drop_erased(t, &x, key))
		store_edit(t, &x);
}

/* -- garbage --------------------------------------------------------------- */
bool key_index_has_garbage(const struct kv *kv)
{
	struct delivery_key at = {.record = DELIVERY_GARBAGE};
	struct bytes v;

	return delivery_key_next(kv, &at, &v);
}

/* Nobody needs the table's generations and removals before this entry. */
static void mark_garbage(struct control_turn *t, uint32_t table_id,
			 uint64_t bound)
{
	const struct key k = delivery_key(DELIVERY_GARBAGE, table_id, 0);

	if (bound > delivery_key_get(t->kv, k))
		delivery_key_put(t->kv, k, bound);
	t->c->has_left_keys = true;
}

static void release_bytes(const struct kv *kv, uint32_t table_id,
			  uint64_t bytes)
{
	struct key_index x = key_index_of(kv, table_id);

	if (!bytes || !is_maintained(&x))
		return;
	CHECK(x.bytes >= bytes);
	x.bytes -= bytes;
	store_index(kv, &x);
}

void key_index_erase_removals(const struct kv *kv, uint32_t table_id,
			      uint64_t index)
{
	const struct key k = delivery_key(DELIVERY_REMOVAL, table_id, index);
	struct value_buf kept = {0};
	struct bytes v;

	CHECK(key_get(kv, k, &v));
	struct value_reader in = value_reader(v);

	value_buf_put(&kept, v.data, REMOVAL_HEAD_BYTES);
	for (in.at += REMOVAL_HEAD_BYTES; in.at != in.end;) {
		const struct bytes key = value_read_bytes(&in);

		if (!erasure_id_of(kv, table_id, key))
			value_buf_bytes(&kept, key);
	}
	if (kept.len < v.len) {
		key_put(kv, k, value_buf_view(&kept));
		release_bytes(kv, table_id, v.len - kept.len);
	}
	value_buf_free(&kept);
}

/* This and the next return how many records they have removed. */
static size_t purge_removals(struct control_turn *t, uint32_t table_id,
			     uint64_t upto, size_t max)
{
	uint64_t index = 0, bytes = 0;
	struct bytes v;
	size_t n = 0;

	for (; n < max && next_removal(t->kv, table_id, &index, &v) &&
	       index <= upto;
	     n++) {
		const struct key k =
			delivery_key(DELIVERY_REMOVAL, table_id, index);
		const bool is_truncate = get_u64(v.data + 8) == index;

		bytes += key_set_record_bytes(key_bytes(&k), v);
		key_del(t->kv, k);
		if (is_truncate)
			mark_garbage(t, table_id, index);
	}
	release_bytes(t->kv, table_id, bytes);
	return n;
}

static size_t purge_generations(const struct kv *kv, uint32_t table_id,
				uint64_t bound, size_t max)
{
	uint64_t bytes = 0;
	size_t n = 0;

	for (; n < max; n++) {
		const uint64_t freed = key_set_purge(kv, table_id, bound);

		if (freed == 0)
			break;
		bytes += freed;
	}
	release_bytes(kv, table_id, bytes);
	return n;
}

void key_index_tidy(struct control_turn *t)
{
	struct delivery_key at = {.record = DELIVERY_REMOVAL};
	size_t left = KEY_INDEX_STEP_RECORDS;
	const uint64_t low = tasks_low_index(&t->c->tasks);
	struct bytes v;

	for (; left && delivery_key_next(t->kv, &at, &v);
	     at.number = UINT64_MAX) {
		const uint64_t skipped = backlog_skipped_since(t->kv, at.id, 0);

		left -= purge_removals(t, at.id,
				       skipped && skipped < low ? skipped : low,
				       left);
	}
	at = (struct delivery_key){.record = DELIVERY_GARBAGE};
	while (left && delivery_key_next(t->kv, &at, &v)) {
		const uint64_t bound = get_u64(v.data);

		left -= purge_removals(t, at.id, bound - 1, left);
		left -= purge_generations(t->kv, at.id, bound, left);
		if (left)
			delivery_key_del(t->kv, at);
	}
	t->c->has_left_keys = left == 0;
}

/* -- commands -------------------------------------------------------------- */
/* Only the capture task knows whether the connectors have a use for it. */
static bool may_have_index(const struct catalog_table *t)
{
	return t && t->is_current && !t->sync->is_two_way &&
	       !t->sync->has_no_key_index && t->table->sides[0]->origin &&
	       !t->table->keeps_deleted && !keyless_is(t->table);
}

static struct key_index new_index(uint32_t table_id, uint64_t index)
{
	return (struct key_index){.table_id = table_id,
				  .state = KEY_INDEX_BUILDING,
				  .version = index,
				  .generation = index,
				  .covered = index};
}

static void remove_index(struct control_turn *t, uint32_t table_id)
{
	key_del(t->kv, delivery_key(DELIVERY_INDEX, table_id, 0));
	mark_garbage(t, table_id, t->index);
}

static void drop_index(struct control_turn *t,
		       const Synod__Command__KeyIndex *in)
{
	const struct catalog_table *table =
		catalog_table(t->c->catalog, in->table_id);
	const struct control_note note = {
		.type = "key_index_dropped",
		.node_id = in->node_id,
		.time_us = in->time_us,
		.about = {.sync = table->sync->name,
			  .table = table->table->name}};

	mark_garbage(t, in->table_id, t->index);
	store_index(t->kv, &(struct key_index){.table_id = in->table_id,
					       .state = KEY_INDEX_DROPPED,
					       .version = t->index,
					       .node_id = in->node_id,
					       .quota = in->quota});
	control_say(
		t, &note,
		"%s: the key index of table %s was dropped because the state is running out of room; "
		"raise the state's quota to rebuild it",
		note.about.sync, note.about.table);
}

static void take_page(const struct control_turn *t, struct key_index *x,
		      const Synod__Command__KeyIndex *in)
{
	struct value_reader keys = value_reader(codec_bytes(in->keys));
	struct key_set_cursor cursor = {0};

	while (keys.at != keys.end && !keys.is_bad)
		(void)key_set_change(t->kv, x, &cursor, value_read_bytes(&keys),
				     true);
	key_set_flush(t->kv, x, &cursor);
	if (in->step == SYNOD__COMMAND__KEY_INDEX__STEP__COMPLETE)
		x->state = KEY_INDEX_COMPLETE;
	x->cursor = codec_bytes(in->cursor);
	x->version = t->index;
	store_index(t->kv, x);
}

static bool is_step_allowed(const struct kv *kv, const struct key_index *x,
			    const Synod__Command__KeyIndex *in)
{
	switch (in->step) {
	case SYNOD__COMMAND__KEY_INDEX__STEP__DISABLE:
		return x->state != KEY_INDEX_NONE;
	case SYNOD__COMMAND__KEY_INDEX__STEP__DROP:
		return is_maintained(x);
	case SYNOD__COMMAND__KEY_INDEX__STEP__REBUILD:
		/* The records of the former index must be gone first. */
		return !is_maintained(x) &&
		       !delivery_key_get(kv, delivery_key(DELIVERY_GARBAGE,
							  x->table_id, 0));
	default:
		return x->state == KEY_INDEX_BUILDING;
	}
}

void key_index_take(struct control_turn *t, const Synod__Command__KeyIndex *in)
{
	struct key_index x = key_index_of(t->kv, in->table_id);
	/* A key scan changes the version faster than a node could follow. */
	const bool is_drop = in->step == SYNOD__COMMAND__KEY_INDEX__STEP__DROP;

	if (t->c->level < LEVEL_COMPLETE_LOG ||
	    !may_have_index(catalog_table(t->c->catalog, in->table_id)) ||
	    (x.version != in->version && !is_drop) ||
	    !is_step_allowed(t->kv, &x, in)) {
		control_refuse(
			t, ERR_CHANGED,
			"the key index has changed; "
			"the request was ignored, and no action is needed");
	} else if (is_drop) {
		drop_index(t, in);
	} else if (in->step == SYNOD__COMMAND__KEY_INDEX__STEP__DISABLE) {
		remove_index(t, in->table_id);
	} else if (in->step == SYNOD__COMMAND__KEY_INDEX__STEP__REBUILD) {
		x = new_index(in->table_id, t->index);
		store_index(t->kv, &x);
	} else {
		take_page(t, &x, in);
	}
}

/* Will all rows of this new table pass through the log? */
static bool is_loaded(const struct catalog_table *t)
{
	return !catalog_skips_load(t) && !t->table->n_predecessor_ids &&
	       resend_since(0, t->table->sides[0]) != RESEND_COMPARISON;
}

void key_index_follow(struct control_turn *t)
{
	const struct catalog_table *table;
	struct key_index x = {0};

	if (t->c->level < LEVEL_COMPLETE_LOG)
		return;
	while (key_index_next(t->kv, &x))
		if (!may_have_index(catalog_table(t->c->catalog, x.table_id)))
			remove_index(t, x.table_id);
	for (size_t i = 0; (table = catalog_at(t->c->catalog, i)); i++) {
		if (table->order_at != t->index || !may_have_index(table))
			continue;
		x = new_index(table->table->id, t->index);
		/* It has not seen the deletes under an earlier key. */
		if (!table->table->n_predecessor_ids)
			x.covered = 0;
		if (is_loaded(table))
			x.state = KEY_INDEX_COMPLETE;
		store_index(t->kv, &x);
	}
}

void key_index_take_over(struct control_turn *t)
{
	struct key_index x = {0};

	while (key_index_next(t->kv, &x)) {
		if (!is_maintained(&x))
			continue;
		x.state = KEY_INDEX_BUILDING;
		x.version = x.covered = t->index;
		x.cursor = (struct bytes){0};
		store_index(t->kv, &x);
	}
}
