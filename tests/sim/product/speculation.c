#include "tests/sim/product/speculation.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "node/task/apply/rules.h"
#include "proto/codec.h"

/* After this time the target ends the session. */
enum { TARGET_IDLE_US = 250 * 1000 };

static int64_t clock_of(const struct runner *r)
{
	return r->w->now_us + r->breaker.ahead_us;
}

/* -- the node -------------------------------------------------------------- */
static struct task_entry entry_of(const Synod__Command__Batch *batch)
{
	return (struct task_entry){.is_batch = true,
				   .source_id = task_connection(batch->task_id),
				   .changes = codec_bytes(batch->changes),
				   .time_us = batch->time_us};
}

static void wake_waiting(struct world *w)
{
	for (size_t id = 1; id <= WORLD_NODES; id++) {
		for (size_t i = 0; i < WORLD_RUNNERS; i++) {
			struct runner *r = &w->members[id].runners[i];

			if (r->speculation.is_waiting)
				r->due_us = w->now_us;
			r->speculation.is_waiting = false;
		}
	}
}

void speculations_proposed(struct runner *r, struct proposal *p)
{
	struct world *w = r->w;
	const size_t len = COMMAND_ID_BYTES + p->command->len;
	struct command_view v;

	if (!w->speculates || !r->capture)
		return;
	uint8_t *payload = arena_zero(&w->arena, len, 1);

	memcpy(payload + COMMAND_ID_BYTES, p->command->data, p->command->len);
	CHECK(!command_view_open(&v, (struct bytes){payload, len}, NULL));
	if (v.kind == COMMAND_BATCH) {
		struct bytes *changes = &p->batch.changes;

		p->batch = entry_of(&v.batch);
		changes->data =
			arena_copy(&w->arena, changes->data, changes->len);
		wake_waiting(w);
	}
	command_view_clear(&v);
}

/* Usually the batch that is committed next; sometimes any that is under way. */
static const struct proposal *guess_next(struct world *w)
{
	const struct proposal *found = NULL;

	for (size_t i = 0; i < w->n_proposals; i++) {
		const struct proposal *p = &w->proposals[i];

		if (p->batch.is_batch &&
		    (!found || p->commit_us < found->commit_us ||
		     world_chance(w, 0.2)))
			found = p;
	}
	return found;
}

static bool find_pending(struct world *w, uint64_t after,
			 struct task_entry *out)
{
	for (uint64_t index = after + 1; index <= w->n_log; index++) {
		if (w->log[index].view.kind != COMMAND_BATCH)
			continue;
		*out = entry_of(&w->log[index].view.batch);
		out->index = index;
		out->term = w->log[index].term;
		return true;
	}
	const struct proposal *p = guess_next(w);

	if (!p)
		return false;
	*out = p->batch;
	out->index = w->n_log + 1;
	out->term = p->term;
	return true;
}

bool speculations_pending(void *ctx, uint64_t after, struct task_entry *out)
{
	struct runner *r = ctx;

	r->speculation.is_waiting = !find_pending(r->w, after, out);
	if (r->speculation.is_waiting)
		return false;
	r->speculation.entry = *out;
	if (r->w->off.speculation_term)
		out->term = 0;
	return true;
}

int speculations_read(struct runner *r, int rc, struct task_entry *out)
{
	const struct rules_off *off = &r->w->off;

	if (!r->speculation.is_open)
		return rc;
	if (rc == 0 && off->speculation_waits) {
		*out = r->speculation.entry;
		return 1;
	}
	if (rc > 0 && off->speculation_term)
		out->term = 0;
	if (rc > 0 && off->speculation_outcome)
		out->outcome = (struct bytes){0};
	return rc;
}

static void count_mismatch(struct runner *r)
{
	struct world *w = r->w;
	const struct task_entry *entry = &r->speculation.entry;

	if (entry->index > r->m->applied)
		return;
	const struct entry *decided = &w->log[entry->index];

	if (decided->term != entry->term)
		w->counts.speculation_replaced++;
	else if (decided->is_refused)
		w->counts.speculation_refused++;
	else if (decided->outcome->len)
		w->counts.speculation_outcomes++;
}

void speculations_counted(struct runner *r, const struct task_count *c)
{
	struct counts *counts = &r->w->counts;

	if (r->speculation.is_open)
		world_bad(r->w, "task %u counts during a speculation",
			  r->spec.id);
	if (c->kind != TASK_COUNT_SPECULATED)
		return;
	counts->speculation_commits +=
		c->speculation == TASK_SPECULATION_COMMITTED;
	counts->speculation_timeouts +=
		c->speculation == TASK_SPECULATION_TIMEOUT;
	counts->speculation_failures +=
		c->speculation == TASK_SPECULATION_FAILED;
	if (c->speculation == TASK_SPECULATION_MISMATCH)
		count_mismatch(r);
}

void speculations_stepped(struct runner *r, int64_t wait_us)
{
	const int64_t end_us = r->speculation.begun_us + SPECULATION_WAIT_US;

	if (r->speculation.is_open &&
	    (clock_of(r) >= end_us || clock_of(r) + wait_us > end_us))
		world_bad(r->w, "task %u holds speculative locks for too long",
			  r->spec.id);
}

/* -- the target ------------------------------------------------------------ */
int speculations_begin(struct runner *r, const struct apply_group *g)
{
	struct speculation_watch *s = &r->speculation;

	speculations_writing(r);
	if (world_chance(r->w, 0.02))
		return APPLY_DECLINED;
	s->is_open = true;
	s->begun_us = clock_of(r);
	s->group = *g;
	s->group.mode = SUBMIT_COMMIT;
	world_trace(r->w, "task %u speculates on entry %" PRIu64, r->spec.id,
		    g->to_index);
	return APPLY_PENDING;
}

/* NULL: the transaction may be committed. */
static const char *find_obstacle(const struct runner *r)
{
	const struct task_entry *entry = &r->speculation.entry;

	if (entry->index > r->m->applied)
		return "is not decided";
	const struct entry *decided = &r->w->log[entry->index];

	if (decided->term != entry->term)
		return "was replaced";
	if (decided->is_refused)
		return "was refused";
	return decided->outcome->len ? "has an outcome" : NULL;
}

int speculations_commit(struct runner *r, struct apply_handle *h, struct err *e)
{
	struct speculation_watch *s = &r->speculation;
	struct apply_rejects rejects = {0};
	const char *obstacle = find_obstacle(r);

	CHECK(s->is_open && s->group.to_index == s->entry.index);
	s->is_open = false;
	if (obstacle)
		world_bad(r->w, "task %u commits entry %" PRIu64 ", which %s",
			  r->spec.id, s->entry.index, obstacle);
	if (clock_of(r) - s->begun_us > TARGET_IDLE_US)
		return err_set(e, ERR_CLOSED, "the target ended the session");
	const int rc =
		r->spec.connector->apply.submit(h, &s->group, &rejects, e);

	apply_rejects_clear(&rejects);
	return rc == ERR_DATA || rc == ERR_FENCED ? APPLY_DECLINED : rc;
}

void speculations_roll_back(struct runner *r)
{
	r->speculation.is_open = false;
}

void speculations_writing(struct runner *r)
{
	if (r->speculation.is_open)
		world_bad(r->w, "task %u writes during a speculation",
			  r->spec.id);
}
