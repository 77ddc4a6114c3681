#include "node/run/conflict_script.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "cluster/core/control/command.h"
#include "node/run/running.h"
#include "proto/codec.h"
#include "proto/level.h"

/* SCAN: conflicts that are looked at while the state waits. CALLS: of these as
 * many are decided at once. */
enum { LOOK_US = 200 * 1000, RETRY_US = 1000 * 1000, SCAN = 1000, CALLS = 16 };

struct referee_item {
	struct referee_case asked;
	struct referee_verdict verdict;
};

struct referee_job {
	struct job job; /* first */
	struct running *run;
	struct view *view;
	struct arena arena;
	uint64_t from_id;
	uint64_t behind_id; /* the first that waits for an older one; 0: none */
	uint32_t level;     /* the cluster's */
	bool is_more;       /* not all was looked at */
	struct referee_item items[CALLS];
	size_t n;
};

static void free_calls(struct job *job)
{
	struct referee_job *j = (struct referee_job *)job;

	j->run->referee.is_busy = false;
	view_unref(j->view);
	arena_free(&j->arena);
	free(j);
}

/* -- on its own thread ----------------------------------------------------- */
static void own_bytes(struct arena *arena, struct bytes *b)
{
	b->data = b->len > 0 ? arena_copy(arena, b->data, b->len) : NULL;
}

static void retain_conflict(struct referee_job *j, const struct kv *kv,
			    const struct ledger_conflict *c)
{
	struct ledger_conflict *copy = arena_copy(&j->arena, c, sizeof(*c));

	own_bytes(&j->arena, &copy->key);
	own_bytes(&j->arena, &copy->a.change);
	own_bytes(&j->arena, &copy->b.change);
	own_bytes(&j->arena, &copy->base);
	own_bytes(&j->arena, &copy->result);
	own_bytes(&j->arena, &copy->choices);
	struct referee_case asked = {.conflict = copy};
	if (j->level >= LEVEL_STILL) {
		if (question_is_behind(kv, copy)) {
			j->behind_id = j->behind_id ? j->behind_id : copy->id;
			return;
		}
		asked.now = question_now(kv, copy, &j->arena);
	}
	j->items[j->n++].asked = asked;
}

static void find_conflicts(const struct kv *kv, void *ctx)
{
	struct referee_job *j = ctx;
	struct ledger_conflict *c = arena_alloc(&j->arena, sizeof(*c));

	for (int i = 0; i < SCAN && j->n < CALLS; i++) {
		if (!ledger_next_conflict(kv, j->from_id, c))
			return;
		j->from_id = c->id + 1;
		if (c->state == CONFLICT_SCRIPT)
			retain_conflict(j, kv, c);
	}
	j->is_more = true;
}

static void call_scripts(struct job *job)
{
	struct referee_job *j = (struct referee_job *)job;

	state_read(j->run->ground->state, find_conflicts, j);
	for (size_t i = 0; i < j->n; i++)
		referee_call(j->view->catalog, &j->items[i].asked, &j->arena,
			     &j->run->ground->stats.scripts,
			     &j->items[i].verdict);
}

/* -- what it says goes into the log ---------------------------------------- */
/* When all behind it have had their turn. */
static void come_back(struct referee *r, uint64_t id)
{
	if (r->again_id == 0 || id < r->again_id)
		r->again_id = id;
}

/* One that did not get there is looked for again. */
static void look_again(struct running *run, uint64_t id)
{
	struct referee *r = &run->referee;

	come_back(r, id);
	r->due_us = ground_now_us(run->ground) + RETRY_US;
}

/* A proposal on its way. */
struct referee_call_fate {
	uint64_t id;
	bool is_given_up;
};

static int propose_verdict(struct running *run, uint64_t id,
			   const struct referee_verdict *verdict);

static void on_verdict_fate(void *room, void *ctx, int code, uint64_t index)
{
	struct running *run = room;
	struct referee_call_fate fate = *(struct referee_call_fate *)ctx;
	struct referee_verdict verdict = {0};

	free(ctx);
	run->referee.n_proposed--;
	if (code == 0)
		return;
	/* Where the state refuses it and does not ask again, it is for a
	 * person, unless somebody was faster. */
	if (index == 0 || code == ERR_UNKNOWN_FATE) {
		look_again(run, fate.id);
	} else if (strcmp(submissions_refusal(run->ground), QUESTION_STALE) ==
		   0) {
		come_back(&run->referee, fate.id);
	} else if (!fate.is_given_up) {
		snprintf(
			verdict.text, sizeof(verdict.text),
			"the row changed before the conflict script's result could be applied");
		if (propose_verdict(run, fate.id, &verdict))
			look_again(run, fate.id);
	}
}

static int propose_verdict(struct running *run, uint64_t id,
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
	body.time_us = clock_wall_us(&run->ground->clock);
	body.reason = command_text(verdict->text);
	body.is_given_up = fate->is_given_up;
	body.change = codec_lend(verdict->change);
	codec_wrap(&command.base, &body.base);
	int rc = submissions_propose(
		run->ground, &command,
		(struct submission){on_verdict_fate, run, fate}, NULL);
	if (rc)
		free(fate);
	else
		run->referee.n_proposed++;
	return rc;
}

static void on_scripts_called(struct job *job)
{
	struct referee_job *j = (struct referee_job *)job;
	struct running *run = j->run;
	struct referee *r = &run->referee;

	r->from_id = j->from_id;
	r->is_at_end = !j->is_more;
	r->due_us =
		ground_now_us(run->ground) + (j->is_more || j->n ? 0 : LOOK_US);
	if (j->behind_id)
		come_back(r, j->behind_id);
	for (size_t i = 0; i < j->n; i++) {
		const struct referee_item *item = &j->items[i];
		uint64_t id = item->asked.conflict->id;
		if (item->verdict.change.len == 0)
			log_event(
				LOG_WARN, "script_gave_up",
				"conflict=%llu next=\"the script did not resolve the conflict; "
				"review it with synodctl conflict show %llu\"",
				(unsigned long long)id,

				(unsigned long long)id);
		if (propose_verdict(run, id, &item->verdict))
			look_again(run, id);
	}
	free_calls(job);
}

/* -- when ------------------------------------------------------------------ */
int referee_open(struct running *run, struct err *e)
{
	return worker_open(&run->referee.worker, "referee",
			   &run->ground->mailbox, e);
}

void referee_close(struct running *run)
{
	worker_close(&run->referee.worker);
}

void referee_turn(struct running *run)
{
	struct referee *r = &run->referee;
	const Synod__Definition__Definition *d;

	if (!ground_leads(run->ground)) {
		r->again_id = 1; /* who leads next begins with the first one */
		return;
	}
	d = catalog_definition(runner_catalog(run));
	if (!d || d->n_scripts == 0 || r->is_busy || r->n_proposed ||
	    ground_now_us(run->ground) < r->due_us)
		return;
	if (r->again_id && r->is_at_end) {
		r->from_id = r->again_id;
		r->again_id = 0;
	}
	struct referee_job *j = mem_zero(1, sizeof(*j));
	j->job = (struct job){.run = call_scripts,
			      .done = on_scripts_called,
			      .drop = free_calls};
	j->run = run;
	j->view = decided_view(&run->ground->machine.decided);
	j->from_id = r->from_id;
	j->level = run->ground->members.level;
	arena_init(&j->arena, 65536);
	r->is_busy = true;
	worker_give(&r->worker, &j->job);
}
