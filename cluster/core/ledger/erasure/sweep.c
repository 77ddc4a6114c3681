/* A sweep passes the state's records to their scrubbers, a bounded number in
 * each entry. One sweep serves all erasures that wait for it. */
#include "cluster/core/ledger/erasure/inner.h"

/*
 * A step reads about this many bytes. Each record counts as its size and a
 * lookup.
 */
enum { STEP_BYTES = 1 << 20, RECORD_BYTES = 128, HEAD_BYTES = 2 };

struct erasure_sweep {
	uint8_t stage;
	bool is_full;
	struct value_buf cursor; /* the last key; empty: the stage begins */
};

bool erasure_is_sweeping(const struct kv *kv)
{
	struct bytes v;

	return key_get(kv, erasure_key(ERASURE_SWEEP, 0), &v);
}

static bool load_sweep(const struct kv *kv, struct erasure_sweep *s)
{
	struct bytes v;

	*s = (struct erasure_sweep){0};
	if (!key_get(kv, erasure_key(ERASURE_SWEEP, 0), &v))
		return false;
	CHECK(v.len >= HEAD_BYTES);
	s->stage = v.data[0];
	s->is_full = v.data[1];
	value_buf_put(&s->cursor, v.data + HEAD_BYTES, v.len - HEAD_BYTES);
	return true;
}

static void save_sweep(const struct kv *kv, const struct erasure_sweep *s)
{
	const uint8_t head[HEAD_BYTES] = {s->stage, s->is_full};
	struct value_buf buf = {0};

	value_buf_put(&buf, head, sizeof head);
	value_buf_put(&buf, s->cursor.data, s->cursor.len);
	key_put(kv, erasure_key(ERASURE_SWEEP, 0), value_buf_view(&buf));
	value_buf_free(&buf);
}

static void restart_sweep(const struct kv *kv, bool is_full)
{
	struct erasure_sweep old;

	(void)load_sweep(kv, &old);
	save_sweep(kv,
		   &(struct erasure_sweep){.is_full = is_full || old.is_full});
	value_buf_free(&old.cursor);
}

void erasure_sweep_begin(struct ledger_turn *t, uint64_t id, bool is_full)
{
	restart_sweep(t->w->kv, is_full);
	key_put(t->w->kv, erasure_key(ERASURE_UNSWEPT, id), bytes_of_text("1"));
	t->m->is_behind = true;
}

void erasure_sweep_rewind(const struct kv *kv)
{
	if (erasure_is_sweeping(kv))
		restart_sweep(kv, false);
}

/* The purge must follow the last deletion. A repeated sweep that has left
 * something is not the last. It must neither delete more history each time, nor
 * postpone a deadline that the erasure has missed. */
static void finish_sweep(const struct ledger_world *w)
{
	struct arena arena;
	uint64_t id = 0;
	struct bytes v;

	arena_init(&arena, ERASURE_ARENA_BYTES);
	while (erasure_seek(w->kv, ERASURE_UNSWEPT, &id, &v)) {
		Synod__Command__ErasureRecord *r =
			erasure_get(w->kv, id, &arena);

		r->swept_index = w->index;
		if (!r->is_delivered)
			erasure_extend_purge(w, r);
		else if (!r->obstacles)
			erasure_purge_again(w, r, r->sweep_us);
		erasure_save(w->kv, r);
		key_del(w->kv, erasure_key(ERASURE_UNSWEPT, id));
	}
	key_del(w->kv, erasure_key(ERASURE_SWEEP, 0));
	arena_free(&arena);
}

/*
 * Sweeps the next record, using *copy for its value. Returns false at the end
 * of the stage.
 */
static bool sweep_record(struct ledger_turn *t, const struct scrubber *how,
			 struct value_buf *cursor, struct value_buf *copy)
{
	const size_t len = how->prefix[1] ? 2 : 1;
	const struct kv *kv = t->w->kv;
	struct bytes name, value;

	if (cursor->len == 0)
		value_buf_put(cursor, how->prefix, len);
	if (!kv->seek(kv->ctx, value_buf_view(cursor), true, &name, &value) ||
	    name.len < len || memcmp(name.data, how->prefix, len) != 0)
		return false;
	value_buf_set(cursor, name);
	value_buf_set(copy, value);
	name = value_buf_view(cursor);
	if (name.len < how->name_min)
		return true;
	const uint32_t id = how->is_by_table ? key_get_u32(name, len) : 0;

	if (how->is_by_table && !erasure_affects(kv, id)) {
		put_u32_be(cursor->data + len, id + 1);
		cursor->len = len + sizeof id;
		return id != UINT32_MAX;
	}
	t->table = catalog_table(t->w->catalog, id);
	arena_clear(&t->m->arena);
	how->scrub(t, &(struct swept){name, value_buf_view(copy)});
	return true;
}

void erasure_sweep_step(struct ledger_turn *t)
{
	struct value_buf copy = {0};
	const struct scrubber *how;
	size_t n_bytes = 0;
	struct erasure_sweep s;

	if (!load_sweep(t->w->kv, &s))
		return;
	while ((how = erasure_scrubber(s.stage)) && n_bytes < STEP_BYTES) {
		if ((s.is_full || !how->is_for_full) &&
		    sweep_record(t, how, &s.cursor, &copy)) {
			n_bytes += RECORD_BYTES + copy.len;
			continue;
		}
		s.stage++;
		s.cursor.len = 0;
	}
	if (how)
		save_sweep(t->w->kv, &s);
	else
		finish_sweep(t->w);
	t->m->is_behind |= how != NULL;
	value_buf_free(&s.cursor);
	value_buf_free(&copy);
}
