#include "cluster/core/ledger/backfill/reread.h"

#include <stdlib.h>

#include "base/check.h"
#include "cluster/core/ledger/row_filter/part.h"

/* These limit one pass over a table's requests. */
enum { LIST_ROWS = 4096, LIST_BYTES = 256 << 10 };

struct reread {
	struct bytes key;
	connection_set receivers, answered;
};

static struct reread decode_reread(struct bytes record)
{
	struct value_reader in = value_reader(record);
	struct reread x;

	x.key = value_read_bytes(&in);
	x.receivers = connection_set_read(&in);
	x.answered = connection_set_read(&in);
	CHECK(!in.is_bad);
	return x;
}

static void save_reread(const struct kv *kv, const struct row_key *name,
			const struct reread *x)
{
	struct value_buf out = {0};

	value_buf_bytes(&out, x->key);
	connection_set_write(&out, x->receivers);
	connection_set_write(&out, x->answered);
	kv->put(kv->ctx, row_key_bytes(name), value_buf_view(&out));
	value_buf_free(&out);
}

void reread_request(const struct ledger_world *w, uint32_t table_id,
		    struct bytes key, connection_set receivers)
{
	const struct row_key name = backfill_key(KEY_REREAD, table_id, key);
	struct bytes record;

	if (w->kv->get(w->kv->ctx, row_key_bytes(&name), &record))
		receivers |= decode_reread(record).receivers;
	save_reread(w->kv, &name, &(struct reread){key, receivers, 0});
}

bool reread_is_requested(const struct kv *kv, uint32_t table_id,
			 struct bytes key)
{
	const struct row_key name = backfill_key(KEY_REREAD, table_id, key);
	struct bytes record;

	return kv->get(kv->ctx, row_key_bytes(&name), &record);
}

static connection_set find_readers(const struct kv *kv, uint32_t table_id)
{
	struct column_backfill b = {0};
	connection_set readers = 0;
	struct arena arena;

	arena_init(&arena, 4096);
	(void)backfill_find(kv, table_id, &arena, &b);
	for (size_t i = 0; i < b.n_readers; i++)
		readers |= catalog_bit(b.readers[i].connection_id);
	arena_free(&arena);
	return readers;
}

/* Has the source yet to apply a change of the row? */
static bool is_behind(const struct kv *kv, const struct backfill_lookup *q,
		      struct bytes key)
{
	const uint32_t id = q->table->table->id;
	const struct row_key name = backfill_key(KEY_ROW, id, key);
	struct ledger_row *r = mem_alloc(sizeof *r);

	row_init(r);
	row_load(r, kv, &name);
	const uint64_t last = row_last(r, q->connection_id);

	row_free(r);
	free(r);
	return last > q->applied_index ||
	       letter_parked_at(kv, q->connection_id, id, key);
}

size_t reread_list(const struct kv *kv, const struct backfill_lookup *q)
{
	const uint32_t id = q->table->table->id;
	const connection_set readers = find_readers(kv, id);
	struct row_key at = backfill_key(KEY_REREAD, id, (struct bytes){0});
	struct value_buf key = {0};
	struct bytes record;
	size_t n = 0;

	for (size_t i = 0; i < LIST_ROWS && q->keys->len < LIST_BYTES &&
			   backfill_next_row(kv, &at, &record);
	     i++) {
		const struct reread x = decode_reread(record);
		const connection_set awaited = readers & ~x.answered;

		value_buf_set(&key, x.key);
		/* Any source may answer if no reader is awaited. */
		if ((awaited && !(awaited & catalog_bit(q->connection_id))) ||
		    is_behind(kv, q, value_buf_view(&key)))
			continue;
		value_buf_bytes(q->keys, value_buf_view(&key));
		n++;
	}
	value_buf_free(&key);
	return n;
}

bool reread_take(struct ledger_turn *t, uint32_t source_id,
		 const struct change *answer)
{
	const struct row_key name =
		backfill_key(KEY_REREAD, answer->table_id, answer->key);
	const struct kv *kv = t->w->kv;
	struct bytes record;

	if (!kv->get(kv->ctx, row_key_bytes(&name), &record))
		return true;
	struct reread x = decode_reread(record);

	x.key = answer->key;
	if (row_last(verdict_load(t, x.key), source_id))
		return false;
	x.answered |= catalog_bit(source_id);
	if (find_readers(kv, answer->table_id) & ~x.answered)
		save_reread(kv, &name, &x);
	else
		kv->del(kv->ctx, row_key_bytes(&name));
	x.receivers &= t->others & part_holders(t, x.key);
	if (x.receivers && answer->op == CHANGE_READ) {
		t->m->image.len = 0;
		turn_emit(t, x.receivers, image_of(&t->m->image, answer));
	}
	return true;
}
