/* The phases of a job, and the hand-over of its commands to the owner. */
#include <stdlib.h>

#include "cluster/core/control/control.h"
#include "node/erase/inner.h"
#include "node/task/background.h"
#include "node/task/spool.h"
#include "proto/codec.h"

enum {
	AWAIT_US = 50 * 1000,
	/* Between commands, so that other changes do not queue behind all
	   deletes. */
	PAGE_US = 200 * 1000,
	/* However short the wait, the journals should be clean at the end. */
	SWEEP_US = 30 * 1000 * 1000,
	/* A command is repeated for long enough to outlast an election. */
	RESUBMIT_US = 250 * 1000,
	RESUBMITS = 40,
	/* Kept rows are verified in rounds, after pauses that double. The first
	 * few rounds take place however short the wait is. */
	ROUND_US = 50 * 1000,
	ROUND_DOUBLINGS = 6,
	ROUNDS_MIN = 5,
	/* How long `erasure show` waits if it has started a sweep. */
	SHOW_US = 5 * 1000 * 1000
};

struct erase_job {
	struct erase_work w;
	struct background *worker;
	int (*phase)(struct erase_job *j, int64_t *wait_us, struct err *e);
	Synod__Command__Erasure **commands, *command;
	size_t n_commands, n_committed;
	unsigned n_failures, n_rounds;
	struct err result; /* of the last command */
	uint64_t index;
	int64_t deadline_us;
	bool has_closed, has_idled;
	_Atomic uint64_t committed_id;
	bool is_proposing, has_proposed, has_settled; /* the owner's */
};

static int hand_over(struct erase_job *j, Synod__Command__Erasure *command)
{
	command->id = j->w.id;
	command->time_us = j->w.ports.wall_us(j->w.ports.ctx);
	j->command = command;
	return BACKGROUND_PAUSED;
}

static int await_phase(struct erase_job *j, int64_t *wait_us, struct err *e);

static int pause_phase(struct erase_job *j, int64_t *wait_us, struct err *e)
{
	*wait_us = (int64_t)ROUND_US
		   << (j->n_rounds < ROUND_DOUBLINGS ? j->n_rounds
						     : ROUND_DOUBLINGS);
	j->n_rounds++;
	j->phase = await_phase;
	return BACKGROUND_RUNNING;
}

/* `erasure show` does not wait for a side to change. */
static bool needs_another_round(const struct erase_job *j)
{
	const struct erase_work *w = &j->w;
	const struct erase_findings *f = &w->findings;
	const bool is_shown = w->request->action == ERASE_ACTION(SHOW);

	if (!f->settles && (is_shown || !f->may_change))
		return false;
	return j->n_rounds < ROUNDS_MIN ||
	       (!f->is_stuck && w->ports.now_us(w->ports.ctx) < j->deadline_us);
}

/* Findings that fail to be stored are checked again next time. */
static int verify_phase(struct erase_job *j, int64_t *wait_us, struct err *e)
{
	Synod__Command__Erasure *c = arena_alloc(&j->w.arena, sizeof *c);
	const struct erase_findings *f = &j->w.findings;
	struct bytes update = {0};

	j->w.progress = "verifying";
	j->phase = NULL;
	if (erase_make_receipt(&j->w, &update, e))
		return e->code;
	synod__command__erasure__init(c);
	c->receipt = codec_lend(update);
	/* A row that keeps changing ends each idle period at once. */
	const bool is_due =
		f->is_new && !(f->closes ? j->has_closed : j->has_idled);

	if (needs_another_round(j) || is_due) {
		c->settles = f->settles || is_due;
		c->closes = f->closes;
		c->idles = f->idles;
		j->has_closed |= c->closes;
		j->has_idled |= c->idles;
		j->phase = pause_phase;
	} else if (f->closes) {
		update.len = 0;
	}
	if (update.len || c->settles)
		return hand_over(j, c);
	return j->phase ? BACKGROUND_RUNNING : 0;
}

static void read_summary(const struct kv *kv, void *summary)
{
	control_summary(kv, summary);
}

static int await_phase(struct erase_job *j, int64_t *wait_us, struct err *e)
{
	struct control_summary state;
	const int64_t late_us =
		j->w.ports.now_us(j->w.ports.ctx) - j->deadline_us;

	j->w.progress = "waiting for the targets and nodes";
	erase_read_state(&j->w, read_summary, &state);
	if (late_us < SWEEP_US && (state.applied_index < j->index ||
				   erase_is_under_way(&j->w, late_us < 0)))
		*wait_us = AWAIT_US;
	else
		j->phase = verify_phase;
	return BACKGROUND_RUNNING;
}

/* A first command with an unknown result may have been committed. */
static void find_own_erasure(const struct kv *kv, void *arg)
{
	struct erase_job *j = arg;
	const Synod__Command__ErasureRecord *r;

	arena_clear(&j->w.scratch);
	for (uint64_t id = 0; (r = erasure_next(kv, id, &j->w.scratch));
	     id = r->id)
		if (!bytes_compare(codec_bytes(r->salt),
				   codec_bytes(j->commands[0]->salt))) {
			j->w.id = r->id;
			j->n_committed = 1;
		}
}

static int submit_phase(struct erase_job *j, int64_t *wait_us, struct err *e)
{
	struct erase_work *w = &j->w;
	const int code = j->result.code;

	if (j->command && code) {
		j->command = NULL;
		*wait_us = RESUBMIT_US;
		return code == ERR_INVALID || ++j->n_failures > RESUBMITS
			       ? err_copy(e, &j->result)
			       : BACKGROUND_RUNNING;
	}
	if (j->command && j->n_committed++ == 0)
		w->id = j->index;
	if (j->n_failures && !w->id)
		erase_read_state(w, find_own_erasure, j);
	if (j->n_committed < j->n_commands && j->command) {
		j->command = NULL;
		*wait_us = PAGE_US;
		return BACKGROUND_RUNNING;
	}
	if (j->n_committed < j->n_commands)
		return hand_over(j, j->commands[j->n_committed]);
	j->committed_id = w->id;
	j->deadline_us = w->ports.now_us(w->ports.ctx) +
			 (int64_t)w->request->wait_ms * 1000;
	j->phase = await_phase;
	return BACKGROUND_RUNNING;
}

static int plan_phase(struct erase_job *j, int64_t *wait_us, struct err *e)
{
	struct erase_work *w = &j->w;

	if (erase_list_tables(w, e))
		return e->code;
	if (w->request->action == ERASE_ACTION(SHOW)) {
		j->committed_id = w->id = w->request->id;
		j->deadline_us = w->ports.now_us(w->ports.ctx) + SHOW_US;
		return verify_phase(j, wait_us, e);
	}
	const int rc = erase_plan(w, e);

	spool_close(w->past);
	if (rc || w->request->action != ERASE_ACTION(ERASE))
		return rc;
	w->progress = "erasing";
	j->n_commands = erase_make_commands(w, &j->commands);
	j->phase = submit_phase;
	return BACKGROUND_RUNNING;
}

static int step_erase_job(void *ctx, int64_t *wait_us, struct err *e)
{
	struct erase_job *j = ctx;

	return j->phase ? j->phase(j, wait_us, e) : 0;
}

/* -- on the owner's thread ------------------------------------------------- */
static void interrupt_erase_job(void *ctx)
{
	link_readers_stop(&((struct erase_job *)ctx)->w.readers);
}

int erase_job_start(Synod__Admin__EraseRequest *request,
		    const struct task_spec *spec,
		    const struct task_ports *ports, struct erase_job **out,
		    struct err *e)
{
	struct erase_job *j = mem_zero(1, sizeof *j);
	struct erase_work *w = &j->w;
	const struct background_spec worker = {.ports = &w->ports,
					       .ctx = j,
					       .step = step_erase_job,
					       .interrupt =
						       interrupt_erase_job};

	j->phase = plan_phase;
	w->request = request;
	w->spec = *spec;
	w->ports = *ports;
	w->progress = "reading foreign keys";
	link_readers_init(&w->readers, &w->spec, &w->ports);
	arena_init(&w->arena, 65536);
	arena_init(&w->scratch, 65536);
	synod__admin__erase_response__init(&w->result);
	const int rc = background_start(&worker, &j->worker, e);

	if (rc)
		erase_job_free(j);
	else
		*out = j;
	return rc;
}

int erase_job_poll(struct erase_job *j, Synod__Admin__EraseResponse *out,
		   struct err *e)
{
	const int rc = background_poll(j->worker, e);

	synod__admin__erase_response__init(out);
	if (rc == 0)
		*out = j->w.result;
	out->is_done = rc == 0;
	out->id = j->committed_id;
	out->progress = command_text(j->w.progress);
	return rc < 0 ? rc : 0;
}

const ProtobufCMessage *erase_job_command(struct erase_job *j)
{
	struct err e = {0};

	if (j->is_proposing || j->w.readers.is_stopped ||
	    background_poll(j->worker, &e) != BACKGROUND_PAUSED)
		return NULL;
	j->is_proposing = j->has_proposed = true;
	return &j->command->base;
}

uint64_t erase_job_take_settled(struct erase_job *j)
{
	if (j->has_settled || !j->command->settles ||
	    j->w.request->action != ERASE_ACTION(SHOW))
		return 0;
	j->has_settled = true;
	return j->command->id;
}

void erase_job_decided(struct erase_job *j, const struct err *result,
		       uint64_t index)
{
	j->result = *result;
	j->index = index;
	j->is_proposing = false;
	background_resume(j->worker);
}

bool erase_job_is_submitting(struct erase_job *j)
{
	struct err e = {0};

	return j->has_proposed && !j->committed_id &&
	       background_poll(j->worker, &e) > 0;
}

bool erase_job_cancel(struct erase_job *j)
{
	return background_cancel(j->worker);
}

void erase_job_free(struct erase_job *j)
{
	if (!j)
		return;
	background_stop(j->worker);
	link_readers_clear(&j->w.readers);
	erase_free_tables(&j->w);
	synod__admin__erase_request__free_unpacked(j->w.request, NULL);
	arena_free(&j->w.scratch);
	arena_free(&j->w.arena);
	free(j);
}
