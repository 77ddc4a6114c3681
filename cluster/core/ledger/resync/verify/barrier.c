#include "cluster/core/ledger/resync/verify/barrier.h"

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "proto/definition.pb-c.h"
#include "proto/lookup.h"

enum { BARRIER_KEY_BYTES = 1 + 4, BARRIER_BYTES = 3 * 8 };

/* id: that of a capture task, or of a sync's apply task for connection 0. */
static struct ledger_barrier read_barrier(const struct kv *kv, uint32_t id)
{
	struct bytes value;

	if (!key_get(kv, key_of_u32(KEY_BARRIER, id), &value))
		return (struct ledger_barrier){0};
	CHECK(value.len == BARRIER_BYTES);
	return (struct ledger_barrier){get_u64(value.data),
				       get_u64(value.data + 8),
				       get_u64(value.data + 16)};
}

static void write_barrier(const struct kv *kv, uint32_t id,
			  struct ledger_barrier b)
{
	uint8_t value[BARRIER_BYTES];

	put_u64(value, b.asked);
	put_u64(value + 8, b.passed);
	put_u64(value + 16, b.index);
	key_put(kv, key_of_u32(KEY_BARRIER, id),
		(struct bytes){value, sizeof value});
}

struct ledger_barrier ledger_barrier_of(const struct kv *kv,
					uint32_t connection_id)
{
	return read_barrier(kv, task_capture_id(connection_id));
}

uint64_t ledger_barrier_awaited(const struct kv *kv, uint32_t sync_id)
{
	return read_barrier(kv, task_apply_id(sync_id, 0)).index;
}

void ledger_barrier_await(const struct ledger_world *w, uint32_t sync_id)
{
	write_barrier(w->kv, task_apply_id(sync_id, 0),
		      (struct ledger_barrier){.index = w->index});
}

static void ask_source(const struct ledger_world *w, uint32_t connection_id,
		       uint64_t token)
{
	struct ledger_barrier b = ledger_barrier_of(w->kv, connection_id);

	if (b.asked >= token)
		return;
	b.asked = token;
	write_barrier(w->kv, task_capture_id(connection_id), b);
}

static void pass_barrier(const struct ledger_world *w, uint32_t connection_id,
			 uint64_t token)
{
	const Synod__Definition__Definition *d = catalog_definition(w->catalog);
	struct ledger_barrier b = ledger_barrier_of(w->kv, connection_id);

	if (b.passed >= token)
		return;
	b.passed = token;
	b.index = w->index;
	write_barrier(w->kv, task_capture_id(connection_id), b);
	for (size_t i = 0; i < d->n_syncs; i++)
		if (lookup_takes_part(d->syncs[i], connection_id))
			ledger_barrier_await(w, d->syncs[i]->id);
}

static bool is_from_owner(const struct ledger_world *w,
			  const Synod__Command__Barrier *in)
{
	return task_kind(in->task_id) == TASK_CAPTURE &&
	       tasks_is_owner(w->tasks, in->task_id, in->epoch) &&
	       in->token < w->index;
}

bool ledger_barrier_take(const struct ledger_world *w,
			 const Synod__Command__Barrier *in)
{
	const uint64_t token = in->task_id ? in->token : w->index;

	if (in->task_id ? !is_from_owner(w, in) : in->is_passed)
		return false;
	for (size_t i = 0; i < in->n_asked_ids; i++)
		if (catalog_connection(w->catalog, in->asked_ids[i]))
			ask_source(w, in->asked_ids[i], token);
	if (in->is_passed)
		pass_barrier(w, task_connection(in->task_id), in->token);
	return true;
}

void ledger_barrier_follow(const struct ledger_world *w)
{
	struct key at = key_table(KEY_BARRIER);
	struct bytes value;

	while (key_next(w->kv, &at, BARRIER_KEY_BYTES, &value)) {
		const uint32_t id = key_id(&at);

		if (task_kind(id) == TASK_CAPTURE
			    ? !tasks_find(w->tasks, id)
			    : !catalog_sync(w->catalog, task_sync(id)))
			key_del(w->kv, at);
	}
}
