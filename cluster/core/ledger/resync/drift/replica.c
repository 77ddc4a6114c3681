#include "cluster/core/ledger/resync/drift/replica.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/definitions/definition.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/verify/verification.h"
#include "proto/flag.h"
#include "proto/level.h"
#include "proto/resend.h"

enum {
	KEY_BYTES = 1 + 4 + 4 + 4,
	ASKED_BYTES = 8 + 1,
	SIGHT_BYTES = 8 + 8 + 1 + 1
};

/* The last byte of a request. */
enum replica_request_kind {
	REQUEST_PLAIN,
	REQUEST_KEEP_EXTRA,
	REQUEST_CUT_OVER
};

static struct key copy_key(enum key_letter letter, struct resync_replica copy)
{
	struct key key = key_of_u32(letter, copy.table_id);

	key_u32(&key, copy.connection_id);
	key_u32(&key, copy.source_id);
	return key;
}

static struct resync_replica copy_of(const struct key *key)
{
	return (struct resync_replica){key_get_u32(key_bytes(key), 1),
				       key_get_u32(key_bytes(key), 5),
				       key_get_u32(key_bytes(key), 9)};
}

/* Returns the replica's side, or NULL if it is not in a current table or is the
 * side that the others are compared with. */
static const Synod__Definition__Side *
side_of_copy(const struct catalog *catalog, struct resync_replica copy)
{
	const struct catalog_table *t = catalog_current(catalog, copy.table_id);
	const Synod__Definition__Side *side =
		catalog_side(t, copy.connection_id);

	if (side && copy.source_id)
		return catalog_side(t, copy.source_id) ? side : NULL;
	return side && side != t->table->sides[0] ? side : NULL;
}

/* -- readers --------------------------------------------------------------- */
struct replica_observation
resync_replica_observation(const struct kv *kv, struct resync_replica copy)
{
	struct bytes v;

	if (!key_get(kv, copy_key(KEY_COPY, copy), &v))
		return (struct replica_observation){0};
	CHECK(v.len == SIGHT_BYTES);
	return (struct replica_observation){.is_known = true,
					    .stamp = get_u64(v.data),
					    .loss_index = get_u64(v.data + 8),
					    .has_rows = v.data[16],
					    .is_cleared = v.data[17]};
}

uint64_t resync_replica_requested(const struct kv *kv,
				  struct resync_replica copy)
{
	struct bytes v;

	if (!key_get(kv, copy_key(KEY_COPY_ASKED, copy), &v))
		return 0;
	CHECK(v.len == ASKED_BYTES);
	return get_u64(v.data);
}

bool resync_replica_keeps_extra(const struct kv *kv, struct resync_replica copy)
{
	struct bytes v;

	return !key_get(kv, copy_key(KEY_COPY_ASKED, copy), &v) ||
	       v.data[8] == REQUEST_KEEP_EXTRA;
}

bool resync_replica_is_cut_over(const struct kv *kv, struct resync_replica copy)
{
	struct bytes v;

	return key_get(kv, copy_key(KEY_COPY_ASKED, copy), &v) &&
	       v.data[8] == REQUEST_CUT_OVER;
}

uint64_t resync_replica_next(const struct kv *kv, struct resync_replica *copy)
{
	struct key at = copy_key(KEY_COPY_ASKED, *copy);
	struct bytes v;

	if (!key_next(kv, &at, KEY_BYTES, &v))
		return 0;
	CHECK(v.len == ASKED_BYTES);
	*copy = copy_of(&at);
	return get_u64(v.data);
}

/* -- commands -------------------------------------------------------------- */
static void store_request(const struct ledger_world *w,
			  struct resync_replica copy,
			  enum replica_request_kind kind)
{
	const struct key key = copy_key(KEY_COPY_ASKED, copy);
	uint8_t v[ASKED_BYTES];

	if (write_gate_is_closed(catalog_table(w->catalog, copy.table_id)))
		return;
	put_u64(v, w->index);
	v[8] = (uint8_t)kind;
	key_put(w->kv, key, (struct bytes){v, sizeof v});
}

/* A new request never weakens the pending one. */
static void ask_comparison(const struct ledger_world *w,
			   struct resync_replica copy, bool keeps_extra)
{
	if (resync_replica_is_cut_over(w->kv, copy))
		store_request(w, copy, REQUEST_CUT_OVER);
	else if (keeps_extra && resync_replica_keeps_extra(w->kv, copy))
		store_request(w, copy, REQUEST_KEEP_EXTRA);
	else
		store_request(w, copy, REQUEST_PLAIN);
}

void resync_replica_request(const struct ledger_world *w,
			    struct resync_replica copy)
{
	ask_comparison(w, copy, false);
}

void resync_replica_cancel(const struct ledger_world *w,
			   struct resync_replica copy)
{
	key_del(w->kv, copy_key(KEY_COPY_ASKED, copy));
}

static void take_sight(const struct ledger_world *w, struct resync_replica copy,
		       const Synod__Command__Sight *in)
{
	const struct replica_observation was =
		resync_replica_observation(w->kv, copy);
	uint8_t v[SIGHT_BYTES];

	put_u64(v, in->stamp);
	put_u64(v + 8, in->loss[0] ? w->index : was.loss_index);
	v[16] = in->has_rows != 0;
	v[17] = in->is_cleared || was.is_cleared;
	key_put(w->kv, copy_key(KEY_COPY, copy), (struct bytes){v, sizeof v});
	if (in->loss[0])
		ask_comparison(w, copy, in->is_doubt);
}

bool resync_replica_take_observations(const struct ledger_world *w,
				      const Synod__Command__Sights *in)
{
	if (task_kind(in->task_id) != TASK_APPLY ||
	    !tasks_is_owner(w->tasks, in->task_id, in->epoch))
		return false;
	for (size_t i = 0; i < in->n_list; i++) {
		const struct resync_replica copy = {
			.table_id = in->list[i]->table_id,
			.connection_id = task_connection(in->task_id)};
		if (!side_of_copy(w->catalog, copy))
			continue;
		take_sight(w, copy, in->list[i]);
		if (in->list[i]->is_doubt && !in->list[i]->loss[0])
			verification_suspect(w, copy.table_id, in->time_us);
	}
	return true;
}

bool resync_replica_keeps_own_rows(const struct catalog_table *t,
				   uint32_t connection_id)
{
	return catalog_skips_load(t) &&
	       !catalog_side(t, connection_id)->keeps_no_rows;
}

static bool defer_comparison(const struct ledger_world *w,
			     struct resync_replica copy)
{
	const struct catalog_table *t =
		catalog_current(w->catalog, copy.table_id);

	if (w->level < LEVEL_COMPLETE_LOG || copy.source_id ||
	    !side_of_copy(w->catalog, copy) || t->is_two_way)
		return false;
	ask_comparison(w, copy,
		       resync_replica_keeps_own_rows(t, copy.connection_id));
	return true;
}

/* A request that was made after the comparison began remains pending. */
bool resync_replica_take_done(const struct ledger_world *w,
			      const Synod__Command__Mended *in)
{
	const struct resync_replica copy = {in->table_id, in->connection_id,
					    in->source_id};

	if (task_kind(in->task_id) != TASK_CAPTURE ||
	    !tasks_is_owner(w->tasks, in->task_id, in->epoch))
		return false;
	if (in->index == 0)
		return defer_comparison(w, copy);
	if (resync_replica_requested(w->kv, copy) != in->index)
		return false;
	key_del(w->kv, copy_key(KEY_COPY_ASKED, copy));
	return true;
}

static bool has_references(const Synod__Definition__Table *t)
{
	for (size_t i = 0; i < t->n_sides; i++)
		if (t->sides[i]->n_references)
			return true;
	return false;
}

void resync_replica_take_altered(const struct ledger_world *w,
				 const Synod__Command__Batch *in)
{
	for (size_t i = 0; i < in->n_altered_ids; i++) {
		const struct catalog_table *t =
			catalog_current(w->catalog, in->altered_ids[i]);

		if (!t || catalog_is_load_off(t->sync))
			continue;
		if (t->is_two_way && has_references(t->table))
			verification_suspect(w, t->table->id, in->time_us);
		for (size_t j = 1; !t->is_two_way && j < t->table->n_sides;
		     j++) {
			const Synod__Definition__Side *s = t->table->sides[j];
			const struct resync_replica copy = {
				.table_id = t->table->id,
				.connection_id = s->connection_id};

			if (!s->keeps_no_rows)
				ask_comparison(w, copy, false);
		}
	}
}

/* -- revisions ------------------------------------------------------------- */
static void forget_copies(const struct ledger_world *w, enum key_letter letter)
{
	struct key at = key_table(letter);
	struct bytes v;

	while (key_next(w->kv, &at, KEY_BYTES, &v))
		if (!side_of_copy(w->catalog, copy_of(&at)))
			key_del(w->kv, at);
}

/* A table is not loaded after a key change, so its requests remain due. */
static void inherit_requests(const struct ledger_world *w)
{
	struct resync_replica old = {0};

	while (resync_replica_next(w->kv, &old)) {
		const struct catalog_table *t =
			catalog_table(w->catalog, old.table_id);
		struct resync_replica copy = old;

		copy.table_id = t ? t->successor_id : 0;
		if (!side_of_copy(w->catalog, copy))
			continue;
		if (resync_replica_is_cut_over(w->kv, old))
			store_request(w, copy, REQUEST_CUT_OVER);
		else
			ask_comparison(w, copy,
				       resync_replica_keeps_extra(w->kv, old));
	}
}

static bool is_comparison_due(const struct catalog *before,
			      const struct catalog_table *t,
			      const Synod__Definition__Side *s)
{
	const struct catalog_table *old = catalog_current(before, t->table->id);
	const Synod__Definition__Side *was =
		catalog_side(old, s->connection_id);

	if (was && definition_holds_otherwise(old->table, s) &&
	    !catalog_is_load_off(t->sync))
		return true;
	if (was && flag_gains(old->table, t->table) && !s->is_source)
		return true;
	if (!was && s->inventory_id)
		return true;
	return !s->is_source && resend_stamp(s) &&
	       (!was || resend_between(was, s));
}

/* Requests comparisons to find the rows that a bidirectional side's changed
 * `where` now selects. The first side is compared with each other side, and any
 * other side with the first, which receives all rows. Nothing is deleted,
 * because an application may have written the extra rows elsewhere. */
static void follow_where(const struct ledger_world *w,
			 const struct catalog *before,
			 const struct catalog_table *t,
			 const Synod__Definition__Side *s)
{
	const struct catalog_table *old = catalog_current(before, t->table->id);
	Synod__Definition__Side *const *sides = t->table->sides;
	struct resync_replica copy = {t->table->id, sides[0]->connection_id,
				      s->connection_id};

	if (!old || !definition_tells_otherwise(old->table, s) ||
	    catalog_is_load_off(t->sync))
		return;
	if (s != sides[0])
		ask_comparison(w, copy, true);
	copy.source_id = 0;
	for (size_t i = 1; s == sides[0] && i < t->table->n_sides; i++) {
		copy.connection_id = sides[i]->connection_id;
		ask_comparison(w, copy, true);
	}
}

static bool was_gate_closed(const struct catalog *before,
			    const struct catalog_table *t)
{
	const struct catalog_table *old = catalog_current(before, t->table->id);
	const Synod__Definition__Sync *was = catalog_sync(before, t->sync->id);

	if (old)
		return write_gate_is_closed(old);
	/* Bidirectional sides are merged by their load, not resynchronized. */
	return sync_is_shadow(was) && !(was->is_two_way && t->is_two_way);
}

bool resync_replica_cuts_over(const struct catalog *before,
			      const struct catalog_table *t)
{
	const struct catalog_table *old = catalog_current(before, t->table->id);

	return !t->is_two_way && !write_gate_is_closed(t) &&
	       !catalog_is_load_off(t->sync) &&
	       (was_gate_closed(before, t) ||
		(old && flag_gains(old->table, t->table)));
}

bool resync_replica_is_resynchronized(const struct catalog *before,
				      const struct catalog_table *t,
				      const Synod__Definition__Side *s)
{
	return !write_gate_is_closed(t) && s != t->table->sides[0] &&
	       (is_comparison_due(before, t, s) ||
		(was_gate_closed(before, t) && !catalog_is_load_off(t->sync)));
}

/*
 * Follows a change of the write gate. While it is closed, another job writes
 * the table, so earlier observations become invalid. The table is compared once
 * the gate opens.
 */
static void follow_gate(const struct ledger_world *w,
			const struct catalog *before,
			const struct catalog_table *t,
			struct resync_replica copy)
{
	const bool was_closed = was_gate_closed(before, t);
	Synod__Command__Sight unseen;

	if (!side_of_copy(w->catalog, copy) ||
	    was_closed == write_gate_is_closed(t))
		return;
	if (!was_closed) {
		key_del(w->kv, copy_key(KEY_COPY_ASKED, copy));
		return;
	}
	synod__command__sight__init(&unseen);
	if (resync_replica_observation(w->kv, copy).is_known)
		take_sight(w, copy, &unseen);
	if (!catalog_is_load_off(t->sync))
		ask_comparison(w, copy, false);
}

void resync_replica_follow(const struct ledger_world *w,
			   const struct catalog *before)
{
	const struct catalog_table *t;

	if (w->level < LEVEL_SITES)
		return;
	if (w->level >= LEVEL_COMPLETE_LOG)
		inherit_requests(w);
	forget_copies(w, KEY_COPY_ASKED);
	forget_copies(w, KEY_COPY);
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		for (size_t j = 0; t->is_current && j < t->table->n_sides;
		     j++) {
			const Synod__Definition__Side *s = t->table->sides[j];
			const struct resync_replica copy = {
				.table_id = t->table->id,
				.connection_id = s->connection_id};
			if (is_comparison_due(before, t, s))
				ask_comparison(w, copy, false);
			follow_where(w, before, t, s);
			follow_gate(w, before, t, copy);
			if (w->level >= LEVEL_COMPLETE_LOG &&
			    resync_replica_requested(w->kv, copy) == w->index &&
			    resync_replica_cuts_over(before, t))
				store_request(w, copy, REQUEST_CUT_OVER);
		}
}
