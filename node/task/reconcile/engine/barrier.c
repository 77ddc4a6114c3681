#include "node/task/reconcile/engine/barrier.h"

#include "cluster/core/control/key.h"
#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/connector.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/rules.h"
#include "proto/level.h"

enum {
	BARRIER_LOOK_US = 50 * 1000,
	/* A command that the state does not show by then was lost. */
	BARRIER_REPEAT_US = 3 * 1000 * 1000,
	/* Without capture.catch_up: a source may look this seldom. */
	BARRIER_MARGIN_US = 600 * 1000
};

static void propose_barrier(struct reconcile_context *c,
			    Synod__Command__Barrier *body)
{
	body->task_id = c->spec->id;
	body->epoch = c->spec->epoch;
	(void)context_propose(c, &body->base);
}

/* -- waiting --------------------------------------------------------------- */
void barrier_init(struct barrier *b, const struct catalog_table *table,
		  connection_set sides)
{
	b->table = table;
	b->sides = sides;
	b->goal = 0;
	atomic_store(&b->wanted, 0);
	atomic_store(&b->passed, 0);
}

bool barrier_has_passed(struct barrier *b, uint64_t index)
{
	atomic_store(&b->wanted, index);
	return atomic_load(&b->passed) >= index;
}

struct barrier_view {
	const struct barrier *barrier;
	connection_set unasked, unpassed; /* sources */
	uint64_t index;                   /* of the last answer */
	bool is_releasing;                /* rows that a pause held back */
	bool has_deliveries;              /* whose echo has not come yet */
};

static void read_barrier_view(const struct kv *kv, void *arg)
{
	struct barrier_view *v = arg;
	const struct barrier *b = v->barrier;
	const struct catalog_table *t = b->table;
	struct bytes value;

	for (connection_set rest = b->sides & t->sources; rest;
	     rest &= rest - 1) {
		const uint32_t id = connection_first(rest);
		const struct ledger_barrier x = ledger_barrier_of(kv, id);

		if (x.asked < b->token)
			v->unasked |= catalog_bit(id);
		if (x.passed < b->token)
			v->unpassed |= catalog_bit(id);
		if (x.index > v->index)
			v->index = x.index;
	}
	v->is_releasing =
		key_get(kv, key_of_u32(KEY_PAUSED_HEADS, t->table->id), &value);
	v->has_deliveries =
		t->is_two_way &&
		(ledger_lagging(kv, t->sync, UINT64_MAX) & b->sides);
}

static void ask_sources(struct barrier *b, struct reconcile_context *c,
			connection_set sources)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t ids[CATALOG_CONNECTIONS + 1];

	sources &= ~catalog_bit(context_connection(c));
	if (!sources || context_now(c) < b->ask_us)
		return;
	for (; sources; sources &= sources - 1)
		ids[body.n_asked_ids++] = connection_first(sources);
	body.asked_ids = ids;
	body.token = b->token;
	propose_barrier(c, &body);
	b->ask_us = context_now(c) + BARRIER_REPEAT_US;
}

static void begin_pass(struct barrier *b, struct reconcile_context *c)
{
	b->token = context_decided(c);
	b->ask_us = 0;
	b->behind = b->sides & b->table->sources;
	if (c->answer.wanted < b->token)
		c->answer.wanted = b->token;
}

static connection_set find_late_targets(const struct barrier *b,
					const struct reconcile_context *c,
					uint64_t index)
{
	const struct task_ports *p = c->ports;
	connection_set late = b->sides & peers_holding(p, b->table->table->id);

	for (connection_set rest = b->sides & b->table->targets; rest;
	     rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (p->reached(p->ctx, task_apply_id(b->table->sync->id, id)) <
		    index)
			late |= catalog_bit(id);
	}
	return late;
}

/* An echo can make the ledger send a row again: one that its target had just
 * changed, or had with other values. So where echoes were outstanding, the
 * barrier is passed twice. */
static void advance_barrier(struct barrier *b, struct reconcile_context *c)
{
	struct barrier_view v = {.barrier = b};

	c->ports->state(c->ports->ctx, read_barrier_view, &v);
	ask_sources(b, c, v.unasked);
	b->behind = reconcile_obeys(c->spec, RECONCILE_BARRIER_SOURCES)
			    ? v.unpassed
			    : 0;
	if (!b->behind && reconcile_obeys(c->spec, RECONCILE_BARRIER_TARGETS))
		b->behind = find_late_targets(b, c, v.index);
	if (v.is_releasing) {
		b->behind = b->sides;
		b->is_second = false;
	}
	if (b->behind)
		return;
	if (v.has_deliveries && !b->is_second) {
		b->is_second = true;
		begin_pass(b, c);
		return;
	}
	atomic_store(&b->passed, b->goal);
	b->goal = 0;
}

int64_t barrier_step(struct barrier *b, struct reconcile_context *c)
{
	const uint64_t wanted = atomic_load(&b->wanted);
	const int64_t now_us = context_now(c);

	if (!b->goal && wanted > atomic_load(&b->passed)) {
		b->goal = wanted;
		b->is_second = false;
		b->begun_us = b->look_us = now_us;
		begin_pass(b, c);
	}
	if (b->goal && now_us >= b->look_us) {
		b->look_us = now_us + BARRIER_LOOK_US;
		advance_barrier(b, c);
	}
	return b->goal ? now_us - b->begun_us + 1 : 0;
}

/* -- answering ------------------------------------------------------------- */
struct own_barrier {
	uint32_t connection_id;
	struct ledger_barrier barrier;
};

static void read_own_barrier(const struct kv *kv, void *arg)
{
	struct own_barrier *own = arg;

	own->barrier = ledger_barrier_of(kv, own->connection_id);
}

static bool is_answer_due(struct reconcile_context *c)
{
	struct barrier_answer *a = &c->answer;
	struct own_barrier own = {.connection_id = context_connection(c)};
	const int64_t now_us = context_now(c);

	if (now_us < a->look_us ||
	    (!a->wanted && a->looked_index >= context_decided(c)))
		return false;
	/* Reading the state makes the node commit it, and batches alone ask for
	 * no barrier. */
	if (!a->wanted && a->looked_index >= c->command_index &&
	    now_us < a->look_us + RECONCILE_CHECK_US)
		return false;
	a->look_us = now_us + BARRIER_LOOK_US;
	a->looked_index =
		c->ports->state(c->ports->ctx, read_own_barrier, &own);
	if (own.barrier.asked > a->wanted)
		a->wanted = own.barrier.asked;
	if (own.barrier.passed >= a->wanted)
		a->wanted = 0;
	return a->wanted && (a->wanted > a->token || now_us >= a->repeat_us);
}

/* A source without capture.catch_up has caught up when a poll brings nothing,
 * or a later commit. */
static bool seems_caught_up(const struct reconcile_context *c)
{
	const struct barrier_answer *a = &c->answer;
	struct capture_figures figures = {0};

	if (context_now(c) < a->begun_us + BARRIER_MARGIN_US)
		return false;
	if (c->spec->connector->capture.figures)
		c->spec->connector->capture.figures(c->handle, &figures);
	return c->host.polled->len == 0 ||
	       figures.position_us - figures.clock_ahead_us > a->begun_wall_us;
}

/* 1: the source has given everything; 0: not yet. */
static int catch_up(struct reconcile_context *c, bool is_new, struct err *e)
{
	const struct connector_capture *k = &c->spec->connector->capture;

	return k->catch_up ? k->catch_up(c->handle, is_new, e)
			   : seems_caught_up(c);
}

static void send_answer(struct reconcile_context *c)
{
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;

	body.token = c->answer.token;
	body.is_passed = true;
	propose_barrier(c, &body);
	c->answer.repeat_us = context_now(c) + BARRIER_REPEAT_US;
	c->answer.phase = BARRIER_IDLE;
}

int barrier_answer_step(struct reconcile_context *c, struct err *e)
{
	struct barrier_answer *a = &c->answer;

	if (c->spec->level < LEVEL_RECONCILE || !c->ports->state)
		return 0;
	const bool is_new = a->phase == BARRIER_IDLE && is_answer_due(c);

	if (is_new) {
		a->phase = BARRIER_READS;
		a->token = a->wanted;
		a->begun_us = context_now(c);
		a->begun_wall_us = c->ports->wall_us(c->ports->ctx);
	}
	const int rc = a->phase == BARRIER_READS ? catch_up(c, is_new, e) : 0;

	if (rc < 0)
		return rc;
	if (rc > 0) {
		a->phase = BARRIER_COMMITS;
		a->ticket = *c->host.last_ticket;
	}
	if (a->phase == BARRIER_COMMITS && context_is_accepted(c, a->ticket))
		send_answer(c);
	return 0;
}
