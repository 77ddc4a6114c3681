/* The tasks that run on a node, and what it does for them. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/delivery/gap_decision.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/resync/verify/barrier.h"
#include "cluster/core/ledger/row/skipped.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/sim/product/api.h"
#include "tests/sim/product/breaker.h"
#include "tests/sim/product/migration/migration.h"
#include "tests/sim/product/quota.h"
#include "tests/sim/product/reconcile/scenario.h"
#include "tests/sim/product/speculation.h"

/* -- ports ----------------------------------------------------------------- */
static int port_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	breakers_proposed(ctx, command);
	return log_propose(ctx, command, ticket);
}

static bool is_revision(const struct entry *e)
{
	return e->view.kind == COMMAND_OTHER && e->view.tree &&
	       !e->is_refused &&
	       e->view.tree->body_case ==
		       SYNOD__COMMAND__COMMAND__BODY_REVISION;
}

static int port_bring(void *ctx, const struct cargo_item *item)
{
	return log_bring(ctx, item);
}

static int port_fetch(void *ctx, const struct cargo *name, uint8_t *out,
		      struct err *e)
{
	struct runner *r = ctx;

	if (depot_read(&r->m->kv, name->digest, name->len, out))
		return 0;
	world_bad(r->w, "task %u: a value is gone that it has to write",
		  r->spec.id);
	return err_set(e, ERR_NOTFOUND, "a value is gone");
}

/* Not beyond a revision that its catalog does not know. */
static uint64_t port_decided(void *ctx)
{
	struct runner *r = ctx;

	if (r->revision_at == r->m->revision_at)
		return r->m->applied;
	for (uint64_t i = r->revision_at + 1; i <= r->m->applied; i++)
		if (is_revision(&r->w->log[i]))
			return i - 1;
	return r->m->applied;
}

static bool concerns(const struct entry *e)
{
	if (e->is_refused)
		return false;
	return e->view.kind == COMMAND_BATCH || e->outcome->len > 0;
}

uint64_t runner_floor(const struct runner *r)
{
	const uint64_t floor = control_floor(&r->m->kv);
	const struct scenario *s = r->w->scenario;

	return s && s->floor > floor ? s->floor : floor;
}

static int port_next_entry(void *ctx, uint64_t after, struct task_entry *out,
			   uint64_t *upto, struct err *e)
{
	struct runner *r = ctx;

	if (after < runner_floor(r))
		return err_set(e, ERR_NOTFOUND, "entry %llu is forgotten",
			       (unsigned long long)after);
	uint64_t decided = port_decided(r);
	for (uint64_t i = after + 1; i <= decided; i++) {
		const struct entry *x = &r->w->log[i];
		bool is_batch = x->view.kind == COMMAND_BATCH;

		if (!concerns(x))
			continue;
		*out = (struct task_entry){
			.index = i, .term = x->term, .is_batch = is_batch};
		/* Only the adapter is told: the other seeds mean what they
		 * meant. */
		out->is_replay = r->spec.is_inline && x->view.tree &&
				 x->view.tree->body_case ==
					 SYNOD__COMMAND__COMMAND__BODY_LETTERS;
		out->is_automatic =
			out->is_replay && !x->view.tree->letters->author[0];
		if (is_batch) {
			out->source_id = x->view.batch.task_id;
			out->revision = x->view.batch.revision;
			out->origins =
				(struct bytes){x->view.batch.origins.data,
					       x->view.batch.origins.len};
			out->time_us = x->view.batch.time_us;
			out->changes =
				(struct bytes){x->view.batch.changes.data,
					       x->view.batch.changes.len};
			bool is_own =
				out->source_id == task_connection(r->spec.id);
			out->is_own_gap = is_own && x->view.batch.is_behind_gap;
			out->is_rewind = gap_decision_is_rewind(&x->view.batch);
			out->is_after_rewind =
				x->view.batch.n_restoring_ids > 0;
			if (is_own)
				out->writers = (struct bytes){
					x->view.batch.writers.data,
					x->view.batch.writers.len};
		}
		out->outcome = blob_bytes(x->outcome);
		if (r->w->off.give_back && is_batch &&
		    out->source_id == task_connection(r->spec.id))
			out->outcome = (struct bytes){0};
		return speculations_read(r, 1, out);
	}
	*upto = decided;
	return speculations_read(r, 0, out);
}

static uint64_t port_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	struct runner *r = ctx;
	struct bytes p = ledger_position(&r->m->kv, task_id);

	value_buf_put(buf, p.data, p.len);
	return r->m->applied;
}

static enum ledger_parking port_parking(void *ctx, const struct ledger_place *p)
{
	struct runner *r = ctx;
	struct ledger_place behind = *p;

	enum ledger_parking parking = ledger_parking(&r->m->kv, p);
	if (!r->w->off.replay_place || parking == PARKING_NONE)
		return parking;
	/* Without the rule a replayed key is parked no more, and what was sent
	 * is written as it is. */
	behind.index = UINT64_MAX;
	bool is_parked = ledger_parking(&r->m->kv, &behind) == PARKING_WAITS;
	return is_parked ? parking : PARKING_NONE;
}

static void port_replay(void *ctx, const struct ledger_place *p,
			struct value_buf *changes)
{
	struct runner *r = ctx;

	ledger_replay(&r->m->kv, p, changes);
}

static uint64_t port_overtaken(void *ctx, const struct ledger_place *places,
			       size_t n, bool *out)
{
	struct runner *r = ctx;

	ledger_overtaken(&r->m->kv, places, n, out);
	return r->m->applied;
}

static bool port_is_paused(void *ctx, uint32_t sync_id, uint32_t table_id)
{
	struct runner *r = ctx;

	return tasks_is_paused(&r->m->control.tasks, sync_id, table_id);
}

static const struct tasks_pause *pause_of(const struct runner *r,
					  const struct catalog_table *t)
{
	return t ? tasks_pause_of(&r->m->control.tasks, t->sync->id,
				  t->table->id)
		 : NULL;
}

static bool port_is_blind(void *ctx, uint32_t table_id)
{
	struct runner *r = ctx;
	const struct catalog_table *t = catalog_table(r->catalog, table_id);
	const struct tasks_pause *p = pause_of(r, t);

	return p && ((!t->is_two_way && r->spec.level < LEVEL_COMPLETE_LOG) ||
		     (p->blind & catalog_bit(task_connection(r->spec.id))));
}

static bool port_may_load(void *ctx, uint32_t table_id)
{
	struct runner *r = ctx;
	const struct catalog_table *t = catalog_table(r->catalog, table_id);

	if (pause_of(r, t))
		return false;
	if (r->w->is_graph) /* no table replaces another */
		return true;
	for (uint32_t id = 1; t && table_id > WORLD_TABLES && id <= WORLD_DBS;
	     id++) {
		const struct task *a = tasks_find(
			&r->m->control.tasks, task_apply_id(t->sync->id, id));

		if (!a || (a->applied < t->order_at && a->upto < t->order_at))
			return false;
	}
	return !t || !holds_delay_load(&r->m->control.tasks, r->catalog, t);
}

static void port_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	struct runner *r = ctx;

	r->reported = state;
	r->problem = e ? *e : (struct err){0};
	if (world_is_api(r->w, r->spec.id) && r->problem.code == ERR_CHANGED)
		api_allow_deletes(r->w->api);
	world_trace(r->w, "node %llu task %u %s %s",
		    (unsigned long long)r->m->id, r->spec.id,
		    task_state_name(state), e ? e->text : "");
}

static void port_event(void *ctx, const char *type, const char *text,
		       const struct err_subject *about)
{
	world_trace(((struct runner *)ctx)->w, "event %s: %s", type, text);
}

static uint64_t port_beside(void *ctx, uint32_t task_id)
{
	const struct member *m = ((struct runner *)ctx)->m;
	uint64_t applied = 0, upto = 0;

	for (size_t i = 0; i < WORLD_RUNNERS; i++)
		if (m->runners[i].apply && m->runners[i].spec.id == task_id)
			apply_progress(m->runners[i].apply, &applied, &upto);
	return upto;
}

static void port_count(void *ctx, const struct task_count *c)
{
	struct runner *r = ctx;

	speculations_counted(r, c);
	if (c->kind == TASK_COUNT_LETTER)
		r->w->counts.letters++;
	if (c->kind == TASK_COUNT_NETTED)
		r->w->counts.netted += c->n;
}

static int64_t port_now(void *ctx)
{
	const struct runner *r = ctx;

	return r->w->now_us + r->breaker.ahead_us;
}

static int64_t port_wall(void *ctx)
{
	return world_wall(((struct runner *)ctx)->w);
}

static uint64_t
port_state(void *ctx, void (*read)(const struct kv *kv, void *arg), void *arg)
{
	const struct runner *r = ctx;

	read(&r->m->kv, arg);
	return r->m->applied;
}

static void port_tasks(void *ctx,
		       void (*read)(const struct tasks *tasks, void *arg),
		       void *arg)
{
	const struct runner *r = ctx;

	read(&r->m->control.tasks, arg);
}

static struct task_ports *ports_of(struct runner *r)
{
	struct task_ports *p = arena_alloc(&r->w->arena, sizeof *p);

	*p = (struct task_ports){
		.ctx = r,
		.propose = port_propose,
		.bring = port_bring,
		.fetch = port_fetch,
		.decided = port_decided,
		.next_entry = port_next_entry,
		.pending_batch = r->w->speculates ? speculations_pending : NULL,
		.position = port_position,
		.parking = port_parking,
		.replay = port_replay,
		.overtaken = port_overtaken,
		.breaker = breakers_port,
		.tasks = port_tasks,
		.is_paused = port_is_paused,
		.is_blind = port_is_blind,
		.may_load = port_may_load,
		.report = port_report,
		.count = port_count,
		.now_us = port_now,
		.wall_us = port_wall,
	};
	if (world_is_api(r->w, r->spec.id) || world_skips_time(r->w)) {
		p->event = port_event;
		p->beside = port_beside;
	}
	if (world_skips_time(r->w) ||
	    (r->w->skips && task_kind(r->spec.id) == TASK_APPLY) ||
	    (world_is_api(r->w, task_connection(r->spec.id)) &&
	     task_kind(r->spec.id) == TASK_APPLY))
		p->state = port_state;
	if (world_skips_time(r->w))
		ports_equip(r, p);
	if (r->w->has_quotas)
		quota_equip(p);
	return p;
}

/* -- coming and going ------------------------------------------------------ */
void runner_stop(struct runner *r)
{
	if (!r->is_used)
		return;
	capture_free(r->capture);
	apply_free(r->apply);
	catalog_free(r->catalog);
	*r = (struct runner){0};
}

static uint64_t paused_tables(const struct member *m)
{
	const struct tasks *tasks = &m->control.tasks;
	uint64_t mask = 0;

	for (uint32_t id = 1; id <= WORLD_IDS; id++) {
		uint32_t sync = world_sync(id);

		if (tasks_is_paused(tasks, sync, id) &&
		    !tasks_is_paused(tasks, sync, 0))
			mask |= (uint64_t)1 << id;
	}
	return mask;
}

static void runner_start(struct runner *r, struct member *m,
			 const struct task *t)
{
	const bool is_api = world_is_api(m->w, task_connection(t->id));

	*r = (struct runner){
		.w = m->w,
		.m = m,
		.is_used = true,
		.instance = ++m->w->next_instance,
		.paused = paused_tables(m),
		.revision_at = m->revision_at,
		.catalog = catalog_load(&m->kv),
		.due_us = m->w->now_us,
	};
	r->secrets.ctx = r;
	r->spec = (struct task_spec){
		.id = t->id,
		.epoch = t->epoch,
		.catalog = r->catalog,
		.connector = is_api ? &connector_api : &connector_sim,
		.target = {.connection = catalog_connection(
				   r->catalog, task_connection(t->id)),
			   .cluster = "00000000000000000000000000000001",
			   .secrets = &r->secrets,
			   .node = &m->node},
		.is_inline = is_api,
		.start_index = t->born_index,
		.hint_applied = t->applied,
		.hint_upto = t->upto,
		.seed = rng_u64(&m->w->rng),
		.level = LEVEL_NOW,
		.apart_min = m->w->has_cargo ? 20 : 0,
	};
	CHECK(r->spec.target.connection);
	if (task_kind(t->id) == TASK_CAPTURE)
		r->capture = capture_new(&r->spec, ports_of(r));
	else
		r->apply = apply_new(&r->spec, ports_of(r));
}

static bool is_mine(const struct member *m, const struct task *t)
{
	if (!t || t->node_id != m->id)
		return false;
	return task_kind(t->id) == TASK_CAPTURE ||
	       !tasks_is_paused(&m->control.tasks, task_sync(t->id), 0);
}

static bool is_running(const struct member *m, const struct task *t)
{
	for (size_t i = 0; i < WORLD_RUNNERS; i++)
		if (m->runners[i].is_used && m->runners[i].spec.id == t->id)
			return true;
	return false;
}

/* Goal state: what is assigned here runs, nothing else does. */
void runner_follow(struct member *m)
{
	const struct tasks *tasks = &m->control.tasks;

	for (size_t i = 0; i < WORLD_RUNNERS; i++) {
		struct runner *r = &m->runners[i];
		const struct task *t =
			r->is_used ? tasks_find(tasks, r->spec.id) : NULL;

		if (r->is_used &&
		    (!is_mine(m, t) || t->epoch != r->spec.epoch ||
		     r->revision_at != m->revision_at ||
		     (r->capture && r->paused != paused_tables(m))))
			runner_stop(r);
	}
	for (size_t i = 0; i < tasks->n; i++) {
		if (!is_mine(m, &tasks->list[i]) ||
		    is_running(m, &tasks->list[i]))
			continue;
		for (size_t j = 0; j < WORLD_RUNNERS; j++) {
			if (m->runners[j].is_used)
				continue;
			runner_start(&m->runners[j], m, &tasks->list[i]);
			break;
		}
	}
}

/* -- steps ----------------------------------------------------------------- */
static void propose_hint(struct runner *r)
{
	Synod__Command__Checkpoint cp = SYNOD__COMMAND__CHECKPOINT__INIT;
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	apply_progress(r->apply, &cp.applied, &cp.upto);
	const struct task *t = tasks_find(&r->m->control.tasks, r->spec.id);
	/* A load may wait for that: again until it is known. */
	bool is_past = t && t->applied < r->revision_at &&
		       t->upto < r->revision_at && cp.upto >= r->revision_at;
	is_past |= t && t->upto < apply_awaited(r->apply);
	is_past |= r->w->has_quotas && quota_awaits_checkpoint(r);
	is_past |= skipped_is_resending(&r->m->kv, r->spec.id);
	is_past |= t && r->w->migration &&
		   migration_has(r->w->migration, WITH_CONSTRAINTS) &&
		   t->upto < ledger_barrier_awaited(&r->m->kv,
						    task_sync(r->spec.id));
	/* What the state does not know by now was lost. */
	bool is_known = !t || t->applied >= cp.applied;
	if (r->w->now_us < r->hint_us ||
	    (cp.applied <= r->hinted && is_known && !is_past))
		return;
	r->hint_us = r->w->now_us + 300 * 1000;
	r->hinted = cp.applied;
	cp.task_id = r->spec.id;
	cp.epoch = r->spec.epoch;
	cp.time_us = world_wall(r->w);
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_CHECKPOINT;
	c.checkpoint = &cp;
	struct blob *b = command_seal(&c);
	log_propose(r, b, UINT64_MAX);
	blob_unref(b);
}

void runner_step(struct runner *r)
{
	struct world *w = r->w;
	int64_t wait_us, busy_us = rng_range(&w->rng, 200, 3000);

	if (r->capture) {
		/* The adapter would wait by the clock of the host. */
		wait_us = capture_step(r->capture, r->spec.is_inline ? 0 : 10);
		r->state = capture_state(r->capture);
	} else {
		wait_us = apply_step(r->apply, 0);
		speculations_stepped(r, wait_us);
		r->state = apply_state(r->apply);
		if (r->state == TASK_RUNNING)
			propose_hint(r);
	}
	/* Now and then the system on the other side is slow. */
	if (!w->is_calm && world_chance(w, 0.01))
		busy_us = rng_range(&w->rng, 20000, 300000);
	r->due_us = w->now_us + (wait_us > busy_us ? wait_us : busy_us);
}
