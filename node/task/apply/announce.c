#include "base/endian.h"
#include "base/map.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/backlog.h"
#include "node/task/apply/driver.h"
#include "node/task/table_keys.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"

struct skip_query {
	uint32_t task_id;
	bool is_skipped;
};

static void read_skip(const struct kv *kv, void *arg)
{
	struct skip_query *q = arg;

	q->is_skipped = backlog_state_of(kv, q->task_id) == BACKLOG_SKIPPED;
}

static bool is_skipped(const struct apply *a)
{
	struct skip_query q = {.task_id = a->spec->id};

	if (a->ports->state)
		a->ports->state(a->ports->ctx, read_skip, &q);
	return q.is_skipped;
}

/* Returns the ID of the current table with this name in the target, or 0. */
static uint32_t find_table(const struct map *ids, const char *name)
{
	struct bytes id;

	return map_get(ids, bytes_of_text(name), &id) ? get_u32(id.data) : 0;
}

/* The ledger decides which tables of a skipped target are compared, and does
 * not know their foreign keys. Without them it compares all, so an error is not
 * reported. The list lives in the arena. */
static void list_cascades(struct apply *a, struct arena *arena,
			  Synod__Command__Checkpoint *body)
{
	const Synod__Definition__Sync *sync = apply_sync(a);
	struct foreign_keys keys = {.arena = arena};
	struct err e = {0};

	if (a->spec->level < LEVEL_ACTIVITY || !sync || sync->is_two_way ||
	    !is_skipped(a) || table_keys_list(a->spec, a->handle, &keys, &e))
		return;
	struct map *ids = map_new();

	for (size_t i = 0; i < a->tables.n + a->tables.n_behind; i++) {
		const struct connector_table *t = &a->tables.list[i];
		uint8_t id[sizeof t->table->id];

		put_u32(id, t->table->id);
		if (catalog_current(a->spec->catalog, t->table->id))
			map_put(ids, bytes_of_text(t->side->table),
				(struct bytes){id, sizeof id});
	}
	body->has_cascades = true;
	body->cascades = arena_zero(arena, 2 * keys.n + 1, sizeof(uint32_t));
	for (size_t i = 0; i < keys.n; i++) {
		const struct foreign_key *key = &keys.list[i];
		const uint32_t child = find_table(ids, key->child_name);

		if (!child || key->on_delete == FOREIGN_KEY_NO_ACTION)
			continue;
		body->cascades[body->n_cascades++] =
			find_table(ids, key->parent_name);
		body->cascades[body->n_cascades++] = child;
	}
	map_free(ids);
}

static void send_announcement(struct apply *a)
{
	Synod__Command__Checkpoint body = SYNOD__COMMAND__CHECKPOINT__INIT;
	struct arena arena;

	arena_init(&arena, 4096);
	list_cascades(a, &arena, &body);
	body.task_id = a->spec->id;
	body.epoch = a->spec->epoch;
	/*
	 * The progress must not pass an unfinished refill, or the next owner
	 * would not find that refill.
	 */
	apply_progress(a, &body.applied, &body.upto);
	apply_safe(a, &body.safe_applied, &body.safe_upto);
	body.is_begin = true;
	body.time_us = a->ports->wall_us(a->ports->ctx);
	proposal_send(a, &a->announcement, &body.base);
	arena_free(&arena);
}

struct owner_query {
	const struct task_spec *spec;
	bool is_replaced;
};

static void read_owner(const struct tasks *tasks, void *arg)
{
	struct owner_query *q = arg;
	const struct task *task = tasks_find(tasks, q->spec->id);

	q->is_replaced = task && task->epoch > q->spec->epoch;
}

/* The announcement of a skipped task restarts it, and the ledger relies on its
 * having written nothing after the announced checkpoint. */
static bool is_replaced(const struct apply *a)
{
	struct owner_query q = {.spec = a->spec};

	if (a->ports->tasks)
		a->ports->tasks(a->ports->ctx, read_owner, &q);
	return q.is_replaced;
}

bool announce_step(struct apply *a)
{
	struct apply_proposal *x = &a->announcement;

	if (x->state == PROPOSAL_DONE)
		return true;
	if (x->state == PROPOSAL_SENT && x->due_us <= apply_now(a))
		x->state = PROPOSAL_WANTED;
	if (x->state == PROPOSAL_WANTED)
		send_announcement(a);
	if (x->state != PROPOSAL_COMMITTED || x->index > apply_decided(a) ||
	    is_replaced(a))
		return false;
	x->state = PROPOSAL_DONE;
	x->n_sent = 0;
	return true;
}
