#include "cluster/core/delivery/sync_hold.h"

#include <string.h>

#include "base/check.h"
#include "base/phrase.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/level.h"

#define STEP(name) SYNOD__COMMAND__SYNC_WAIT__STEP__##name

/* A record has these numbers, and then the author. */
enum { AT_HOLDER = 0, AT_INDEX = 8, AT_RENEWED = 16, AT_AUTHOR = 24 };

/* -- the records ----------------------------------------------------------- */
static struct sync_hold *find_sync_hold(const struct tasks *t, uint32_t sync_id)
{
	for (size_t i = 0; i < t->n_sync_holds; i++)
		if (t->sync_holds[i].sync_id == sync_id)
			return &t->sync_holds[i];
	return NULL;
}

const struct sync_hold *sync_hold_find(const struct tasks *t, uint32_t sync_id)
{
	return find_sync_hold(t, sync_id);
}

uint64_t sync_hold_limit(const struct tasks *t, uint32_t sync_id)
{
	const struct sync_hold *h = find_sync_hold(t, sync_id);

	return h && h->index ? h->index : UINT64_MAX;
}

connection_set sync_hold_sources(const struct catalog *catalog,
				 const Synod__Definition__Sync *sync)
{
	connection_set sources = 0;

	for (size_t i = 0; i < sync->n_tables; i++)
		sources |= catalog_table(catalog, sync->tables[i]->id)->sources;
	return sources;
}

static struct sync_hold *add_sync_hold(struct tasks *t, uint32_t sync_id)
{
	t->sync_holds = mem_grow(t->sync_holds,
				 (t->n_sync_holds + 1) * sizeof *t->sync_holds);
	t->sync_holds[t->n_sync_holds] = (struct sync_hold){.sync_id = sync_id};
	return &t->sync_holds[t->n_sync_holds++];
}

static void save_sync_hold(const struct kv *kv, const struct sync_hold *h)
{
	uint8_t record[AT_AUTHOR + sizeof(uint16_t) + LIMIT_NAME_BYTES];

	put_u64(record + AT_HOLDER, h->holder);
	put_u64(record + AT_INDEX, h->index);
	put_u64(record + AT_RENEWED, (uint64_t)h->renewed_us);
	const size_t len = key_text_write(record, AT_AUTHOR, h->author);

	key_put(kv, delivery_key(DELIVERY_SYNC_HOLD, h->sync_id, 0),
		(struct bytes){record, len});
}

/* The last hold takes the place of the removed one. */
static void remove_sync_hold(struct tasks *t, const struct kv *kv,
			     struct sync_hold *h)
{
	key_del(kv, delivery_key(DELIVERY_SYNC_HOLD, h->sync_id, 0));
	*h = t->sync_holds[--t->n_sync_holds];
}

static void set_open_source(struct tasks *t, const struct kv *kv, uint32_t id,
			    bool is_open)
{
	const struct key key = delivery_key(DELIVERY_OPEN_SOURCE, id, 0);

	if (is_open == ((t->open_sources & catalog_bit(id)) != 0))
		return;
	t->open_sources ^= catalog_bit(id);
	if (is_open)
		delivery_key_put(kv, key, 1);
	else
		key_del(kv, key);
}

void sync_holds_load(struct tasks *t, const struct kv *kv)
{
	struct delivery_key at = {.record = DELIVERY_SYNC_HOLD};
	struct bytes record;

	while (delivery_key_next(kv, &at, &record)) {
		struct sync_hold *h = add_sync_hold(t, at.id);

		(void)key_text_read(record, AT_AUTHOR, h->author,
				    LIMIT_NAME_BYTES);
		h->holder = get_u64(record.data + AT_HOLDER);
		h->index = get_u64(record.data + AT_INDEX);
		h->renewed_us = (int64_t)get_u64(record.data + AT_RENEWED);
	}
	at = (struct delivery_key){.record = DELIVERY_OPEN_SOURCE};
	while (delivery_key_next(kv, &at, &record))
		t->open_sources |= catalog_bit(at.id);
}

void sync_holds_follow(struct tasks *t, const struct kv *kv,
		       const struct catalog *catalog)
{
	for (size_t i = t->n_sync_holds; i-- > 0;)
		if (!catalog ||
		    !catalog_sync(catalog, t->sync_holds[i].sync_id))
			remove_sync_hold(t, kv, &t->sync_holds[i]);
	for (connection_set rest = t->open_sources; rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (!catalog || !tasks_find(t, task_capture_id(id)))
			set_open_source(t, kv, id, false);
	}
}

/* -- the state machine ----------------------------------------------------- */
static void await_targets(const struct control_turn *t, uint32_t sync_id)
{
	const struct ledger_world world = control_world(t);

	ledger_barrier_await(&world, sync_id);
}

static void begin_at_boundary(struct control_turn *t, struct sync_hold *h)
{
	const struct catalog *catalog = t->c->catalog;

	if (h->index ||
	    (t->c->tasks.open_sources &
	     sync_hold_sources(catalog, catalog_sync(catalog, h->sync_id))))
		return;
	h->index = t->index;
	save_sync_hold(t->kv, h);
	await_targets(t, h->sync_id);
	t->changed |= CONTROL_CHANGED_TASKS;
}

void sync_hold_take_batch(struct control_turn *t,
			  const Synod__Command__Batch *in)
{
	struct tasks *tasks = &t->c->tasks;

	if (t->c->level < LEVEL_WAREHOUSE)
		return;
	set_open_source(tasks, t->kv, task_connection(in->task_id),
			t->c->ledger.ends_in_segment);
	for (size_t i = 0; i < tasks->n_sync_holds; i++)
		begin_at_boundary(t, &tasks->sync_holds[i]);
}

static struct control_note note_of_hold(const struct control_turn *t,
					const struct sync_hold *h,
					const char *type, int64_t time_us)
{
	return (struct control_note){
		.type = type,
		.time_us = time_us,
		.about.sync = catalog_sync(t->c->catalog, h->sync_id)->name};
}

static void request_hold(struct control_turn *t,
			 const Synod__Command__SyncWait *in)
{
	struct sync_hold *h = add_sync_hold(&t->c->tasks, in->sync_id);
	const struct control_note note =
		note_of_hold(t, h, "sync_held", in->time_us);

	h->holder = in->holder;
	h->renewed_us = in->time_us;
	phrase_add(h->author, sizeof h->author, "%s", in->author);
	save_sync_hold(t->kv, h);
	begin_at_boundary(t, h);
	t->changed |= CONTROL_CHANGED_TASKS;
	control_say(t, &note, "%s is held for a job of %s", note.about.sync,
		    h->author);
}

/* `loss` is the reason why the holder did not end it, or NULL. */
static void end_sync_hold(struct control_turn *t, struct sync_hold *h,
			  const char *loss, int64_t time_us)
{
	const struct control_note note = note_of_hold(
		t, h, loss ? "sync_hold_lost" : "sync_released", time_us);

	control_say(t, &note, "%s is no longer held for a job of %s%s%s",
		    note.about.sync, h->author, loss ? ", because " : "",
		    loss ? loss : "");
	remove_sync_hold(&t->c->tasks, t->kv, h);
	t->changed |= CONTROL_CHANGED_TASKS;
}

static void renew_hold(struct control_turn *t, struct sync_hold *h,
		       int64_t time_us)
{
	h->renewed_us = time_us;
	save_sync_hold(t->kv, h);
	t->changed |= CONTROL_CHANGED_PROGRESS;
}

/* Each step may be repeated, because its client may have lost the answer. */
void sync_hold_take(struct control_turn *t, const Synod__Command__SyncWait *in)
{
	struct sync_hold *h = find_sync_hold(&t->c->tasks, in->sync_id);
	const bool is_own = h && h->holder == in->holder;

	if (!catalog_sync(t->c->catalog, in->sync_id))
		control_refuse(
			t, ERR_NOTFOUND,
			"the sync does not exist; see synodctl sync list");
	else if (in->step == STEP(FLUSH))
		await_targets(t, in->sync_id);
	else if (in->step == STEP(HOLD) && !h)
		request_hold(t, in);
	else if (in->step == STEP(HOLD) && !is_own)
		control_refuse(t, ERR_CHANGED,
			       "the sync is already held for a job of %s",
			       h->author);
	else if (in->step == STEP(RENEW) && !is_own)
		control_refuse(t, ERR_CHANGED,
			       "the hold has expired, or the sync was resumed");
	else if (in->step == STEP(HOLD) || in->step == STEP(RENEW))
		renew_hold(t, h, in->time_us);
	else if (in->step == STEP(RELEASE) && is_own)
		end_sync_hold(t, h, NULL, in->time_us);
	else if (in->step == STEP(EXPIRE) && is_own &&
		 h->renewed_us == in->time_us)
		end_sync_hold(t, h, "its synodctl has stopped responding",
			      in->time_us + (int64_t)SYNC_HOLD_LEASE_MS * 1000);
}

void sync_hold_take_resume(struct control_turn *t,
			   const Synod__Command__Pause *in)
{
	struct sync_hold *h = find_sync_hold(&t->c->tasks, in->sync_id);

	if (h && !in->is_paused && !in->table_id)
		end_sync_hold(t, h, "the sync was resumed", in->time_us);
}
