#include "node/run/referee.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "cluster/core/command.h"
#include "node/node.h"

/* SCAN: conflicts that are looked at while the state waits. CALLS: of these as
 * many are decided at once. */
enum { LOOK_US = 200 * 1000, RETRY_US = 1000 * 1000, SCAN = 1000, CALLS = 16 };

struct referee_item {
	struct ledger_conflict *conflict;
	struct referee_verdict verdict;
};

struct referee_job {
	struct job job; /* first */
	struct node *node;
	struct view *view;
	struct arena arena;
	uint64_t from_id;
	bool is_more; /* not all was looked at */
	struct referee_item items[CALLS];
	size_t n;
};

static void free_job(struct referee_job *j)
{
	j->node->referee.is_busy = false;
	view_unref(j->view);
	arena_free(&j->arena);
	free(j);
}

/* -- on its own thread ----------------------------------------------------- */
static void own(struct arena *arena, struct bytes *b)
{
	b->data = b->len > 0 ? arena_copy(arena, b->data, b->len) : NULL;
}

static void keep(struct referee_job *j, const struct ledger_conflict *c)
{
	struct ledger_conflict *copy = arena_copy(&j->arena, c, sizeof(*c));

	own(&j->arena, &copy->key);
	own(&j->arena, &copy->a.change);
	own(&j->arena, &copy->b.change);
	own(&j->arena, &copy->base);
	own(&j->arena, &copy->result);
	own(&j->arena, &copy->choices);
	j->items[j->n++].conflict = copy;
}

static void find(const struct kv *kv, void *ctx)
{
	struct referee_job *j = ctx;
	struct ledger_conflict *c = arena_alloc(&j->arena, sizeof(*c));

	for (int i = 0; i < SCAN && j->n < CALLS; i++) {
		if (!ledger_next_conflict(kv, j->from_id, c))
			return;
		j->from_id = c->id + 1;
		if (c->state == CONFLICT_SCRIPT)
			keep(j, c);
	}
	j->is_more = true;
}

static void run(struct job *job)
{
	struct referee_job *j = (struct referee_job *)job;

	state_read(j->node->state, find, j);
	for (size_t i = 0; i < j->n; i++)
		referee_call(j->view->catalog, j->items[i].conflict, &j->arena,
			     &j->node->stats.scripts, &j->items[i].verdict);
}

/* -- what it says goes into the log ---------------------------------------- */
/* One that did not get there is looked for again. */
static void again(struct node *n, uint64_t id)
{
	struct referee *r = &n->referee;

	if (id < r->from_id)
		r->from_id = id;
	r->due_us = node_now_us(n) + RETRY_US;
}

/* A proposal on its way. */
struct referee_call_fate {
	uint64_t id;
	bool is_given_up;
};

static int propose(struct node *n, uint64_t id,
		   const struct referee_verdict *verdict);

static void decided(struct node *n, void *ctx, int code, uint64_t index)
{
	struct referee_call_fate fate = *(struct referee_call_fate *)ctx;
	struct referee_verdict verdict = {0};

	free(ctx);
	if (code == 0)
		return;
	/* The state refused it: the row has moved on, or somebody was faster.
	 * Then it is for a person, unless it is closed already. */
	if (index == 0) {
		again(n, fate.id);
	} else if (!fate.is_given_up) {
		snprintf(verdict.text, sizeof(verdict.text),
			 "the row was changed before its script was heard");
		if (propose(n, fate.id, &verdict))
			again(n, fate.id);
	}
}

static int propose(struct node *n, uint64_t id,
		   const struct referee_verdict *verdict)
{
	struct referee_call_fate *fate = mem_zero(1, sizeof(*fate));
	Synod__Command__Resolve body;
	Synod__Command__Command command;

	synod__command__resolve__init(&body);
	synod__command__command__init(&command);
	fate->id = id;
	fate->is_given_up = verdict->change.len == 0;
	body.conflict_id = id;
	body.author = command_text("script");
	body.time_us = clock_wall_us(&n->clock);
	body.reason = command_text(verdict->text);
	body.is_given_up = fate->is_given_up;
	body.change.data = (uint8_t *)(uintptr_t)verdict->change.data;
	body.change.len = verdict->change.len;
	command.body_case = SYNOD__COMMAND__COMMAND__BODY_RESOLVE;
	command.resolve = &body;
	int rc = admin_propose(n, &command, decided, fate, NULL);
	if (rc)
		free(fate);
	return rc;
}

static void called(struct job *job)
{
	struct referee_job *j = (struct referee_job *)job;
	struct node *n = j->node;
	struct referee *r = &n->referee;

	r->from_id = j->from_id;
	r->due_us = node_now_us(n) + (j->is_more ? 0 : LOOK_US);
	for (size_t i = 0; i < j->n; i++) {
		const struct referee_item *item = &j->items[i];
		uint64_t id = item->conflict->id;
		if (item->verdict.change.len == 0)
			log_event(LOG_WARN, "script_gave_up",
				  "conflict=%llu why=%s",
				  (unsigned long long)id,
				  LOG_Q(item->verdict.text));
		if (propose(n, id, &item->verdict))
			again(n, id);
	}
	free_job(j);
}

static void dropped(struct job *job)
{
	free_job((struct referee_job *)job);
}

/* -- when ------------------------------------------------------------------ */
int referee_open(struct node *n, struct err *e)
{
	int rc = worker_open(&n->referee.worker, "referee", &n->mailbox, e);

	n->referee.is_open = rc == 0;
	return rc;
}

void referee_close(struct node *n)
{
	if (n->referee.is_open)
		worker_close(&n->referee.worker);
	n->referee.is_open = false;
}

void referee_turn(struct node *n)
{
	struct referee *r = &n->referee;
	const Synod__Definition__Definition *d;

	if (n->phase != NODE_RUNNING || n->view.state != REPLICA_LEADER ||
	    !n->view.is_settled) {
		r->from_id = 1; /* who leads next begins with the first one */
		return;
	}
	d = catalog_definition(node_catalog(n));
	if (!d || d->n_scripts == 0 || r->is_busy || node_now_us(n) < r->due_us)
		return;
	struct referee_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){.run = run, .done = called, .drop = dropped};
	j->node = n;
	j->view = decided_view(&n->machine.decided);
	j->from_id = r->from_id;
	arena_init(&j->arena, 65536);
	r->is_busy = true;
	worker_give(&r->worker, &j->job);
}
