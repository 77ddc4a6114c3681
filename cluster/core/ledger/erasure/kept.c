/*
 * Rows that stay, and lose their earlier versions. Nothing here drops a
 * change. While their erasure is open, every version counts as an earlier
 * one, because a side may still have the old values and report them. The job
 * closes the erasure when it has verified the sides.
 */
#include "base/siphash.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/storage/purge.h"
#include "proto/unpack.h"

bool erasure_keep_row(const struct ledger_turn *t, uint32_t table_id,
		      struct bytes key, uint64_t id)
{
	const struct ledger_world *w = t->w;
	const struct erasure_binding b = erasure_open_scope(w, table_id, id);
	struct tombstone x = {.scope = b.scope, .is_kept = true};

	siphash(b.salt, key.data, key.len, x.digest);
	if (!tombstone_load(w->kv, &x) || x.id != id)
		x.n_deletes = 0;
	/* Syncs with the same source share the record, which lists them. */
	const bool is_new =
		t->table && !tombstone_delete_of(&x, t->table->sync->id).first;

	if (is_new)
		tombstone_note_delete(&x, t);
	x.id = id;
	x.index = w->index;
	tombstone_save(w->kv, &x);
	return is_new;
}

/* -- versions -------------------------------------------------------------- */
struct kept_past {
	uint64_t id;    /* of the erasure; 0: the row is not kept */
	uint64_t index; /* of its last erased version */
	int64_t closed_us;
	bool is_idle;
};

static struct kept_past find_kept_past(const struct kv *kv,
				       const struct change *c)
{
	const struct change other = {.table_id = c->table_id,
				     .key = change_other_key(c)};
	struct tombstone x;
	struct arena arena;

	if (!tombstone_find_kept(kv, c, &x) &&
	    !tombstone_find_kept(kv, &other, &x))
		return (struct kept_past){0};
	arena_init(&arena, ERASURE_ARENA_BYTES);
	const Synod__Command__ErasureRecord *r = erasure_get(kv, x.id, &arena);
	const struct kept_past past = {
		x.id, r->kept_index ? r->kept_index : UINT64_MAX, r->closed_us,
		r->is_idle};

	arena_free(&arena);
	return past;
}

uint64_t erasure_of_version(const struct kv *kv, const struct change *c,
			    uint64_t index)
{
	const struct kept_past past = find_kept_past(kv, c);

	return index <= past.index ? past.id : 0;
}

bool erasure_is_open_for(const struct kv *kv, uint32_t table_id,
			 struct bytes key)
{
	const struct change c = {.table_id = table_id, .key = key};

	return find_kept_past(kv, &c).index == UINT64_MAX;
}

uint64_t erasure_of_unpurged(const struct kv *kv, const struct change *c)
{
	return erasure_of_version(kv, c, purge_round(kv).upto + 1);
}

/* -- references ------------------------------------------------------------ */
/* The distance is that of its entry from the erasure's first, plus 1. */
static struct key name_reference(uint64_t id, uint32_t distance)
{
	struct key key = erasure_key(ERASURE_REFERENCE, id);

	key_u32(&key, distance);
	return key;
}

static bool seek_reference(const struct kv *kv, uint64_t id, uint32_t *distance,
			   struct bytes *value)
{
	const struct key at = name_reference(id, *distance);
	struct bytes found;

	if (!kv->seek(kv->ctx, key_bytes(&at), true, &found, value) ||
	    found.len != at.len ||
	    memcmp(found.data, at.data, ERASURE_KEY_BYTES) != 0)
		return false;
	*distance = key_get_u32(found, ERASURE_KEY_BYTES);
	return true;
}

void erasure_put_reference(const struct ledger_world *w, uint64_t id,
			   const Synod__Command__ErasureReference *reference)
{
	erasure_put_message(w->kv,
			    name_reference(id, (uint32_t)(w->index - id + 1)),
			    &reference->base);
}

Synod__Command__ErasureReference *erasure_next_reference(const struct kv *kv,
							 uint64_t id,
							 uint32_t *cursor,
							 struct arena *arena)
{
	struct bytes v;

	if (!seek_reference(kv, id, cursor, &v))
		return NULL;
	return unpack_into(arena,
			   &synod__command__erasure_reference__descriptor, v);
}

/* -- closing --------------------------------------------------------------- */
static int64_t read_last_closed(const struct kv *kv)
{
	struct bytes v;

	return key_get(kv, erasure_key(ERASURE_LAST_CLOSED, 0), &v)
		       ? (int64_t)get_u64(v.data)
		       : 0;
}

void erasure_close(const struct ledger_world *w,
		   Synod__Command__ErasureRecord *r, int64_t time_us)
{
	uint8_t time[8];
	struct bytes v;

	r->kept_index = w->index;
	r->closed_us = time_us;
	for (uint32_t at = 0; seek_reference(w->kv, r->id, &at, &v);)
		key_del(w->kv, name_reference(r->id, at));
	put_u64(time, (uint64_t)time_us);
	if (time_us > read_last_closed(w->kv))
		key_put(w->kv, erasure_key(ERASURE_LAST_CLOSED, 0),
			(struct bytes){time, sizeof time});
}

void erasure_set_idle(const struct kv *kv, Synod__Command__ErasureRecord *r,
		      bool is_idle)
{
	const struct key key = erasure_key(ERASURE_IDLE, r->id);

	if (is_idle)
		key_put(kv, key, bytes_of_text("1"));
	else if (r->is_idle)
		key_del(kv, key);
	r->is_idle = is_idle;
}

static bool has_idle_erasure(const struct kv *kv)
{
	uint64_t id = 0;
	struct bytes v;

	return erasure_seek(kv, ERASURE_IDLE, &id, &v);
}

uint64_t erasure_of_late_change(const struct kv *kv, const struct change *c)
{
	const bool may_be_late =
		c->stamp_us > 0 && c->stamp_us <= read_last_closed(kv);

	if (!may_be_late && !has_idle_erasure(kv))
		return 0;
	const struct kept_past past = find_kept_past(kv, c);

	return past.is_idle || (may_be_late && c->stamp_us <= past.closed_us)
		       ? past.id
		       : 0;
}

static void extend_closed(struct ledger_turn *t,
			  Synod__Command__ErasureRecord *r)
{
	r->kept_index = t->w->index;
	r->swept_index = 0;
	r->obstacles = 0;
	r->sweep_us = t->time_us;
	erasure_purge_again(t->w, r, t->time_us);
	erasure_sweep_begin(t, r->id, true);
}

void erasure_take_late_change(struct ledger_turn *t, const struct change *c)
{
	const uint64_t id = erasure_of_late_change(t->w->kv, c);
	struct arena arena;

	if (!id)
		return;
	arena_init(&arena, ERASURE_ARENA_BYTES);
	Synod__Command__ErasureRecord *r = erasure_get(t->w->kv, id, &arena);

	if (r->is_idle)
		erasure_set_idle(t->w->kv, r, false);
	else if (!t->is_clock_off)
		extend_closed(t, r);
	erasure_save(t->w->kv, r);
	arena_free(&arena);
}

/* -- what a sweep finds ---------------------------------------------------- */
/* An erasure takes over the rows of earlier ones, so they are affected too. */
void erasure_note_obstacle(const struct kv *kv, uint64_t id,
			   enum erasure_obstacle obstacle,
			   uint64_t outcome_index)
{
	uint64_t waiting = 0;
	struct arena arena;
	struct bytes v;

	arena_init(&arena, ERASURE_ARENA_BYTES);
	while (erasure_seek(kv, ERASURE_UNSWEPT, &waiting, &v) &&
	       waiting <= id) {
		Synod__Command__ErasureRecord *r =
			erasure_get(kv, waiting, &arena);

		if (!r->has_kept)
			continue;
		r->obstacles |= (uint32_t)obstacle;
		if (outcome_index > r->outcome_index)
			r->outcome_index = outcome_index;
		erasure_save(kv, r);
	}
	arena_free(&arena);
}

void erasure_count_conflict(const struct kv *kv, uint64_t id)
{
	struct arena arena;

	arena_init(&arena, ERASURE_ARENA_BYTES);
	Synod__Command__ErasureRecord *r = erasure_get(kv, id, &arena);

	r->n_conflicts++;
	erasure_save(kv, r);
	arena_free(&arena);
}
