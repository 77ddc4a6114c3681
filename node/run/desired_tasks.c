#include "node/run/desired_tasks.h"

#include <stdlib.h>

#include "base/digest.h"
#include "cluster/core/definitions/topology.h"
#include "cluster/core/delivery/write_gate.h"
#include "proto/definition.pb-c.h"
#include "proto/limits.h"
#include "proto/lookup.h"
#include "proto/resend.h"

static void add_message(struct digest *d, const ProtobufCMessage *m)
{
	size_t len = protobuf_c_message_get_packed_size(m);
	uint8_t *buf = mem_alloc(len + 1);

	protobuf_c_message_pack(m, buf);
	digest_add(d, &len, sizeof(len));
	digest_add(d, buf, len);
	free(buf);
}

/* Single tables only: a paused sync goes on being captured. */
static void add_pauses(struct digest *d, const struct view *view,
		       uint32_t sync_id)
{
	for (size_t i = 0; i < view->tasks.n_pauses; i++) {
		const struct tasks_pause *p = &view->tasks.pauses[i];
		if (p->sync_id == sync_id && p->table_id)
			digest_add(d, &p->table_id, sizeof(p->table_id));
	}
}

/* A sync that was switched and switched back is declared as before, but its
 * tasks must learn of the entries in between. */
static void add_period(struct digest *d, const struct view *view,
		       uint32_t sync_id)
{
	const uint64_t from =
		write_gate_at(view->catalog, sync_id, UINT64_MAX).from;

	digest_add(d, &from, sizeof from);
}

/* A table that has to wait before it is loaded, and then need not any more. */
static void add_loads(struct digest *d, const struct view *view,
		      const Synod__Definition__Sync *sync)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		bool may_load = view_may_load(view, sync->tables[i]->id);
		digest_add(d, &may_load, sizeof(may_load));
	}
}

/* A capture reads the other sides when it compares tables, so it must follow
 * their addresses and logins. Sites come and go without restarting each other.
 */
static void add_peers(struct digest *d, const struct view *view,
		      const Synod__Definition__Sync *sync, bool is_site)
{
	for (size_t i = 0; i < sync->n_connection_ids; i++) {
		const Synod__Definition__Connection *k = catalog_connection(
			view->catalog, sync->connection_ids[i]);

		if (k && !(is_site && k->list[0]))
			add_message(d, &k->base);
	}
}

/* What all sites of a table have in common. */
static void add_common(struct digest *d, const Synod__Definition__Table *t)
{
	Synod__Definition__Table bare = *t;

	bare.n_sides = 0;
	add_message(d, &bare.base);
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side side = *t->sides[i];
		resend_clear(&side);
		if (!side.is_site)
			add_message(d, &side.base);
	}
}

/* A side's shape digest concerns only its own capture. */
static void add_table(struct digest *d, const Synod__Definition__Table *t)
{
	Synod__Definition__Table bare = *t;

	bare.n_sides = 0;
	add_message(d, &bare.base);
	for (size_t i = 0; i < t->n_sides; i++) {
		Synod__Definition__Side side = *t->sides[i];

		side.shape_digest = 0;
		add_message(d, &side.base);
	}
}

/* Of a sync, made once for all of its tasks. */
struct summary {
	bool is_made;
	uint64_t whole, common;
};

static struct summary summarize_sync(const Synod__Definition__Sync *sync)
{
	struct summary out = {.is_made = true};
	Synod__Definition__Sync bare = *sync;
	struct digest *d = digest_new();

	/* No task depends on the tables that are not replicated. */
	bare.n_excluded = bare.n_left_out = bare.n_tables = 0;
	const Synod__Definition__Sync whole = bare;

	bare.n_connection_ids = 0;
	add_message(d, &bare.base);
	for (size_t i = 0; sync->has_sites && i < sync->n_tables; i++)
		add_common(d, sync->tables[i]);
	out.common = digest_value(d);
	digest_free(d);
	d = digest_new();
	add_message(d, &whole.base);
	for (size_t i = 0; i < sync->n_tables; i++)
		add_table(d, sync->tables[i]);
	out.whole = digest_value(d);
	digest_free(d);
	return out;
}

static void add_own(struct digest *d, const Synod__Definition__Sync *sync,
		    uint32_t connection_id)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const Synod__Definition__Table *t = sync->tables[i];
		for (size_t j = 0; j < t->n_sides; j++)
			if (t->sides[j]->connection_id == connection_id)
				add_message(d, &t->sides[j]->base);
	}
}

static struct summary *summaries_new(const struct view *view)
{
	const Synod__Definition__Definition *all =
		catalog_definition(view->catalog);

	return mem_zero(all ? all->n_syncs + 1 : 1, sizeof(struct summary));
}

static struct goal goal_of(const struct view *view, uint32_t task_id,
			   struct summary *summaries)
{
	const Synod__Definition__Definition *all =
		catalog_definition(view->catalog);
	uint32_t connection_id = task_connection(task_id);
	const Synod__Definition__Connection *connection =
		catalog_connection(view->catalog, connection_id);
	bool is_site = connection && connection->list[0];
	struct goal goal = {.task_id = task_id};
	struct digest *d = digest_new();

	if (connection)
		add_message(d, &connection->base);
	for (size_t i = 0; all && i < all->n_syncs; i++) {
		const Synod__Definition__Sync *sync = all->syncs[i];
		struct summary *s = &summaries[i];
		if (task_kind(task_id) == TASK_APPLY
			    ? sync->id != task_sync(task_id)
			    : !lookup_takes_part(sync, connection_id))
			continue;
		if (!s->is_made)
			*s = summarize_sync(sync);
		goal.company ^= s->whole;
		if (is_site && sync->has_sites) {
			digest_add(d, &s->common, sizeof s->common);
			add_own(d, sync, connection_id);
		} else {
			digest_add(d, &s->whole, sizeof s->whole);
		}
		add_pauses(d, view, sync->id);
		add_period(d, view, sync->id);
		if (task_kind(task_id) == TASK_CAPTURE) {
			add_own(d, sync, connection_id);
			add_loads(d, view, sync);
			add_peers(d, view, sync, is_site);
		}
	}
	goal.concern = digest_value(d);
	if (all)
		goal.concern += topology_digest(catalog_topology(view->catalog),
						task_id);
	digest_free(d);
	return goal;
}

uint64_t goal_concern(const struct view *view, uint32_t task_id)
{
	struct summary *summaries = summaries_new(view);
	struct goal goal = goal_of(view, task_id, summaries);

	free(summaries);
	return goal.concern;
}

static bool shall_run(const struct view *view, const struct task *t)
{
	uint32_t sync_id = task_sync(t->id);

	if (!catalog_connection(view->catalog, task_connection(t->id)))
		return false;
	if (task_kind(t->id) == TASK_CAPTURE)
		return true;
	return catalog_sync(view->catalog, sync_id) &&
	       !tasks_is_paused(&view->tasks, sync_id, 0);
}

size_t goal_list(const struct view *view, uint64_t node_id, struct goal *out)
{
	struct summary *summaries = summaries_new(view);
	size_t n = 0;

	for (size_t i = 0; i < view->tasks.n; i++) {
		const struct task *t = &view->tasks.list[i];
		if (t->node_id != node_id || !shall_run(view, t))
			continue;
		out[n] = goal_of(view, t->id, summaries);
		out[n++].epoch = t->epoch;
	}
	free(summaries);
	return n;
}

static int by_id(const void *key, const void *item)
{
	uint32_t id = *(const uint32_t *)key;
	const struct goal *g = item;

	return (id > g->task_id) - (id < g->task_id);
}

const struct goal *goal_find(const struct goal *list, size_t n,
			     uint32_t task_id)
{
	return n ? bsearch(&task_id, list, n, sizeof(*list), by_id) : NULL;
}

enum goal_step goal_judge(const struct goal_running *is,
			  const struct goal *wanted, int64_t now_us)
{
	bool is_same = wanted && wanted->epoch == is->epoch &&
		       wanted->concern == is->concern;

	switch (is->state) {
	case GOAL_RUNNING:
		return is_same ? GOAL_STAY : GOAL_STOP;
	case GOAL_STOPPING:
		/* Under the same epoch nothing would tell the two apart. */
		if (wanted && wanted->epoch != is->epoch &&
		    now_us - is->told_us > (int64_t)LIMIT_TASK_STOP_MS * 1000)
			return GOAL_ABANDON;
		return GOAL_WAIT;
	case GOAL_ENDED:
		/* Fenced: whoever has taken over is on record soon. */
		if (!is->was_told && wanted && wanted->epoch == is->epoch &&
		    now_us - is->ended_us < GOAL_FENCED_US)
			return GOAL_STAY;
		return GOAL_REMOVE;
	}
	return GOAL_STAY;
}
