#include "tests/sim/product/breaker.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/alerts/webhook_queue.h"
#include "node/task/apply/apply.h"
#include "proto/definition.pb-c.h"
#include "tests/sim/product/api.h"

enum {
	RETRY_FIRST_MS = 20,
	RETRY_MAX_MS = 600,
	PROBE_MS = 150,
	SLOW_MS = 40,
	OPEN_AFTER_MAX = 4,
};

static uint32_t open_after(const struct world *w)
{
	return 1 + (uint32_t)(w->seed / 4 % OPEN_AFTER_MAX);
}

void breakers_declare(struct world *w, struct arena *arena,
		      Synod__Definition__Sync *sync)
{
	if (!w->has_breaker)
		return;
	sync->retry = arena_alloc(arena, sizeof *sync->retry);
	synod__definition__retry__init(sync->retry);
	sync->retry->first_ms = RETRY_FIRST_MS;
	sync->retry->max_ms = RETRY_MAX_MS;
	Synod__Definition__Breaker *b = arena_alloc(arena, sizeof *b);

	synod__definition__breaker__init(b);
	b->open_after = open_after(w);
	b->probe_ms = PROBE_MS;
	b->slow_ms = SLOW_MS;
	b->webhook = arena_alloc(arena, sizeof *b->webhook);
	synod__definition__webhook__init(b->webhook);
	b->webhook->url = command_text("secret://hook");
	sync->breaker = b;
}

static struct task_breaker known_to(const struct runner *r)
{
	const struct task *t = tasks_find(&r->m->control.tasks, r->spec.id);

	return t ? t->breaker : (struct task_breaker){0};
}

/* The first call comes from apply_new. */
struct task_breaker breakers_port(void *runner)
{
	struct runner *r = runner;
	struct task_breaker known = known_to(r);

	if (!r->apply && known.is_open) {
		r->breaker.n_failed = open_after(r->w);
		r->w->counts.breaker_takeovers++;
	}
	if (r->w->off.breaker_state && !r->breaker.is_connected)
		known = (struct task_breaker){.version = known.version};
	return known;
}

/* -- attempts are bounded -------------------------------------------------- */
static int64_t clock_of(const struct runner *r)
{
	return r->w->now_us + r->breaker.ahead_us;
}

static void check_pause(struct runner *r)
{
	if (clock_of(r) < r->breaker.not_before_us)
		world_bad(r->w,
			  "task %u tried %" PRId64
			  " ms early while its breaker was open",
			  r->spec.id,
			  (r->breaker.not_before_us - clock_of(r)) / 1000);
}

/* Only failed connections are counted here, so the task may wait longer. */
void breakers_opened(struct runner *r, int code)
{
	struct breaker_watch *b = &r->breaker;

	if (!r->w->has_breaker)
		return;
	check_pause(r);
	b->is_connected = code == 0;
	b->n_failed = code ? b->n_failed + 1 : 0;
	if (b->n_failed < open_after(r->w))
		return;
	const uint32_t n_probes = b->n_failed - open_after(r->w);
	const int64_t ms = n_probes < 2 ? PROBE_MS << n_probes : RETRY_MAX_MS;

	b->not_before_us = clock_of(r) + ms * 1000;
	r->w->counts.breaker_probes += n_probes > 0;
}

/* The task's own clock jumps, and the node looks at it during the write. */
void breakers_writing(struct runner *r)
{
	struct world *w = r->w;
	Synod__Command__Circuit body;

	if (!w->has_breaker)
		return;
	check_pause(r);
	r->breaker.n_slow = 0;
	if (w->is_calm || !world_chance(w, 0.02))
		return;
	const struct task_breaker known = known_to(r);

	r->breaker.n_slow = 1 + (uint32_t)rng_below(&w->rng, OPEN_AFTER_MAX);
	r->breaker.ahead_us += (int64_t)r->breaker.n_slow * SLOW_MS * 1000;
	w->counts.breaker_slow_writes++;
	if (!apply_is_overdue(r->apply, &known, &body))
		return;
	log_body(w, &body.base);
	w->counts.breaker_overdue++;
}

void breakers_written(struct runner *r)
{
	if (r->w->has_breaker && r->breaker.n_slow >= open_after(r->w))
		r->breaker.not_before_us =
			clock_of(r) + (int64_t)PROBE_MS * 1000;
}

/* -- opened and closed alternate ------------------------------------------- */
void breakers_proposed(struct runner *r, struct blob *command)
{
	if (!r->w->has_breaker || !r->apply ||
	    world_is_api(r->w, task_connection(r->spec.id)))
		return;
	struct blob *payload = blob_new(COMMAND_ID_BYTES + command->len);
	struct command_view v;

	memset(payload->data, 0, COMMAND_ID_BYTES);
	memcpy(payload->data + COMMAND_ID_BYTES, command->data, command->len);
	CHECK(command_view_open(&v, blob_bytes(payload), NULL) == 0);
	if (v.tree &&
	    v.tree->body_case == SYNOD__COMMAND__COMMAND__BODY_CIRCUIT &&
	    !v.tree->circuit->is_open && known_to(r).is_open &&
	    !r->breaker.is_connected)
		world_bad(r->w, "task %u closes its breaker without a success",
			  r->spec.id);
	command_view_clear(&v);
	blob_unref(payload);
}

void breakers_decided(struct member *m, uint64_t index)
{
	struct world *w = m->w;
	const Synod__Command__Command *c = w->log[index].view.tree;
	struct control_event event;

	if (!w->has_breaker || !c ||
	    c->body_case != SYNOD__COMMAND__COMMAND__BODY_CIRCUIT)
		return;
	w->counts.breaker_outdated += w->log[index].is_refused;
	if (!control_events(&m->kv, index - 1, &event, 1) ||
	    strncmp(event.type, "breaker_", strlen("breaker_")) != 0)
		return;
	struct breaker_events *e = &w->breakers[task_sync(c->circuit->task_id)];
	bool *is_open = &e->is_open[task_connection(c->circuit->task_id)];
	const bool opens = strcmp(event.type, "breaker_opened") == 0;

	world_trace(w, "entry %" PRIu64 ": %s", index, event.text);
	if (opens == *is_open)
		world_bad(w, "%s twice: %s", event.type, event.text);
	*is_open = opens;
	e->n_events++;
	w->counts.breaker_opens += opens;
	w->counts.breaker_closes += !opens;
}

/* -- each event is delivered, in order ------------------------------------- */
static void receive(struct world *w, struct breaker_events *e,
		    const struct outbox_notice *notice)
{
	if (notice->index < e->received_index)
		world_bad(w, "notice %" PRIu64 " follows %" PRIu64,
			  notice->index, e->received_index);
	if (notice->index == e->received_index)
		w->counts.notice_repeats++;
	else
		e->n_received++;
	e->received_index = notice->index;
}

/* As node/run/alert_sender.c, on a leader whose state is current. */
static void deliver(struct world *w, uint32_t sync_id)
{
	const struct member *m = &w->members[w->leader];
	Synod__Command__Notified result;
	struct outbox_notice notice;

	synod__command__notified__init(&result);
	if (!w->leader || m->applied != w->n_log ||
	    !outbox_first(&m->kv, (struct outbox_id){sync_id, OUTBOX_BREAKER},
			  &notice))
		return;
	result.sync_id = sync_id;
	result.index = notice.index;
	if (!w->is_calm && world_chance(w, 0.3))
		result.problem = command_text("no response");
	if (!result.problem[0] || world_chance(w, 0.5))
		receive(w, &w->breakers[sync_id], &notice);
	log_body(w, &result.base);
}

void breakers_turn(struct world *w)
{
	if (!w->has_breaker)
		return;
	if (!w->is_calm && world_chance(w, 0.0005)) {
		struct database *d = &w->dbs[1 + rng_below(&w->rng, WORLD_DBS)];

		d->boot++;
		d->down_until_us =
			w->now_us + rng_range(&w->rng, 1000, 4000) * 1000;
	}
	if (world_chance(w, 0.05))
		deliver(w, world_chance(w, 0.5) ? SYNC_PAIR : SYNC_BANK);
}

const char *breakers_open(struct world *w)
{
	for (uint32_t sync = SYNC_PAIR; sync <= SYNC_BANK; sync++) {
		const struct breaker_events *e = &w->breakers[sync];

		for (uint32_t id = 1; id <= WORLD_DBS; id++)
			if (e->is_open[id])
				return "a breaker is open";
		if (e->n_received != e->n_events)
			return "an event was not delivered to the webhook";
	}
	return NULL;
}
