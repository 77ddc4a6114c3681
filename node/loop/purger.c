#include "node/loop/purger.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/endian.h"
#include "base/log.h"
#include "cluster/core/control/command.h"
#include "cluster/core/storage/purge.h"
#include "cluster/store/file.h"
#include "node/node.h"

enum {
	/* A proposal may be lost with a leader. */
	PROPOSE_AGAIN_US = 1000 * 1000,
	RETRY_US = 2 * 1000 * 1000,
	/* After a rewrite the disk rests this many times as long. */
	REST_TIMES = 9,
	MARKER_BYTES = 16,
};

/* In the log's directory: u64 index and upto of the last round finished here.
 * The node's report cannot tell, because the directory may have been rebuilt or
 * rolled back since. */
static const char MARKER[] = "purged";

enum phase {
	PHASE_IDLE,
	PHASE_LOG,    /* the log deletes its entries */
	PHASE_IMAGES, /* the job waits for the imager's earlier jobs */
	PHASE_FILES,  /* the job rewrites the files */
};

/* What the durable state says. */
struct facts {
	uint64_t index; /* ground.state_done when they were read */
	struct purge_round round;
	struct purge_report report;
	bool is_member, has_requests, can_advance;
};

struct purger {
	struct job job; /* first */
	struct node *node;
	struct worker worker;
	char log_path[FILE_PATH_MAX];
	struct facts facts;
	enum phase phase;
	uint64_t finished_index, finished_upto;  /* of a round */
	struct err problem;                      /* of the last attempt */
	int64_t start_us, report_us, advance_us; /* not before */
	uint64_t advance_index; /* the end of the log at the last ADVANCE */
	atomic_bool is_canceled;
	/* The worker's in PHASE_FILES. */
	struct purge_round round;
	bool is_log_done, is_state_done;
	int64_t took_us;
	struct err result;
};

struct purger *purger_new(struct node *n)
{
	struct purger *p = mem_zero(1, sizeof *p);
	char path[FILE_PATH_MAX];
	uint8_t buf[MARKER_BYTES];
	size_t len = 0;

	p->node = n;
	if (!file_path(p->log_path, n->ground.config.data, "log", NULL) &&
	    !file_path(path, p->log_path, MARKER, NULL) &&
	    !file_read(path, buf, sizeof buf, &len, NULL) &&
	    len == sizeof buf) {
		p->finished_index = get_u64(buf);
		p->finished_upto = get_u64(buf + 8);
	}
	p->facts.index = UINT64_MAX;
	return p;
}

void purger_stop(struct purger *p)
{
	if (!p)
		return;
	atomic_store(&p->is_canceled, true);
	worker_close(&p->worker);
}

void purger_free(struct purger *p)
{
	free(p);
}

bool purger_yield(struct purger *p)
{
	if (p->phase == PHASE_FILES)
		atomic_store(&p->is_canceled, true);
	return p->phase != PHASE_FILES;
}

/* -- the state ------------------------------------------------------------- */
static void read_facts(const struct kv *kv, void *ctx)
{
	struct purger *p = ctx;
	struct ground *g = &p->node->ground;
	struct facts *f = &p->facts;
	struct control_member self;
	int64_t due_us;

	*f = (struct facts){.index = g->state_done,
			    .round = purge_round(kv),
			    .has_requests = purge_due_time(kv, 0, &due_us)};
	if (f->round.index) {
		purge_last_report(kv, g->config.id, &f->report);
		f->is_member = control_member(kv, g->config.id, &self);
	}
	if (!f->has_requests || g->view.state != REPLICA_LEADER)
		return;
	struct view *view = decided_view(&g->machine.decided);

	f->can_advance = purge_can_advance(kv, clock_wall_us(&g->clock),
					   view->low_index);
	view_unref(view);
}

uint64_t purger_floor(struct purger *p)
{
	if (p->facts.index != p->node->ground.state_done)
		state_read(p->node->ground.state, read_facts, p);
	return p->facts.round.upto;
}

/* -- the files ------------------------------------------------------------- */
/* Either rewrite may free the space that the other one lacks. */
static void rewrite_files(struct job *job)
{
	struct purger *p = (struct purger *)job;
	const struct ground *g = &p->node->ground;
	const int64_t began_us = thread_now_us();
	uint8_t buf[MARKER_BYTES];

	p->result = (struct err){0};
	if (!p->is_log_done)
		p->is_log_done =
			!log_compact(g->log, &p->is_canceled, &p->result);
	if (!p->is_state_done)
		p->is_state_done =
			!state_compact(g->state, &p->is_canceled, &p->result);
	put_u64(buf, p->round.index);
	put_u64(buf + 8, p->round.upto);
	if (p->is_log_done && p->is_state_done)
		(void)file_replace(p->log_path, MARKER,
				   (struct bytes){buf, sizeof buf}, &p->result);
	p->took_us = thread_now_us() - began_us;
}

static void end_attempt(struct job *job)
{
	struct purger *p = (struct purger *)job;

	p->phase = PHASE_IDLE;
	p->start_us = ground_now_us(&p->node->ground) +
		      REST_TIMES * p->took_us + (p->result.code ? RETRY_US : 0);
	p->report_us = 0;
	if (!p->result.code) {
		p->finished_index = p->round.index;
		p->finished_upto = p->round.upto;
		p->problem = p->result;
		log_event(LOG_INFO, "purged", "upto=%" PRIu64 " ms=%" PRId64,
			  p->round.upto, p->took_us / 1000);
	} else if (p->result.code != p->problem.code &&
		   !atomic_load(&p->is_canceled)) {
		p->problem = p->result;
		log_event(
			LOG_WARN, "purge_waiting",
			"why=%s next=\"deleted data stays on this node's disk meanwhile; "
			"fix the cause, and the purge continues by itself\"",
			LOG_Q(p->problem.text));
	}
	images_try_install(p->node);
}

static void do_nothing(struct job *job)
{
}

static void start_rewrite(struct job *job)
{
	struct purger *p = (struct purger *)job;

	if (!p->worker.is_open &&
	    worker_open(&p->worker, "purger", &p->node->ground.mailbox,
			&p->result)) {
		worker_close(&p->worker);
		end_attempt(job);
		return;
	}
	p->phase = PHASE_FILES;
	p->job = (struct job){
		.run = rewrite_files, .done = end_attempt, .drop = do_nothing};
	worker_give(&p->worker, &p->job);
}

static void work_on_round(struct purger *p, int64_t now_us)
{
	const struct purge_round *round = &p->facts.round;
	struct ground *g = &p->node->ground;

	if (p->phase == PHASE_IDLE && round->index != p->finished_index &&
	    now_us >= p->start_us) {
		if (p->round.index != round->index) {
			p->round = *round;
			p->is_log_done = round->upto == p->finished_upto;
			p->is_state_done = false;
			log_purge(g->log, round->upto);
		}
		atomic_store(&p->is_canceled, false);
		p->phase = PHASE_LOG;
	}
	if (p->phase != PHASE_LOG || !log_is_purged(g->log) ||
	    !images_discard(p->node, p->round.index))
		return;
	p->phase = PHASE_IMAGES;
	p->job = (struct job){
		.run = do_nothing, .done = start_rewrite, .drop = do_nothing};
	worker_give(&g->imager, &p->job);
}

/* -- proposals ------------------------------------------------------------- */
static void report(struct purger *p, int64_t now_us)
{
	const struct facts *f = &p->facts;
	const struct purge_round round =
		p->finished_index == f->round.index ? f->round : p->round;
	const bool is_finished = round.index == p->finished_index;
	Synod__Command__Purge body;

	if (now_us < p->report_us || !f->is_member ||
	    f->report.round >= round.index ||
	    (!is_finished &&
	     (!p->problem.code || strncmp(p->problem.text, f->report.problem,
					  PURGE_TEXT_MAX - 1) == 0)))
		return;
	synod__command__purge__init(&body);
	body.step = SYNOD__COMMAND__PURGE__STEP__REPORT;
	body.time_us = clock_wall_us(&p->node->ground.clock);
	body.node_id = p->node->ground.config.id;
	body.round = round.index;
	body.upto = round.upto;
	body.problem = command_text(is_finished ? "" : p->problem.text);
	p->report_us = now_us + PROPOSE_AGAIN_US;
	(void)runner_tell(&p->node->run, &body.base);
}

static void advance(struct purger *p, int64_t now_us)
{
	const struct ground *g = &p->node->ground;
	Synod__Command__Purge body;

	if (!p->facts.can_advance || !g->view.is_settled ||
	    (g->state_done <= p->advance_index && now_us < p->advance_us))
		return;
	synod__command__purge__init(&body);
	body.time_us = clock_wall_us(&g->clock);
	p->advance_index = g->view.last_index;
	p->advance_us = now_us + PROPOSE_AGAIN_US;
	(void)runner_tell(&p->node->run, &body.base);
}

void purger_turn(struct purger *p, int64_t now_us)
{
	struct ground *g = &p->node->ground;

	if (p->facts.index != g->state_done || p->facts.has_requests)
		state_read(g->state, read_facts, p);
	advance(p, now_us);
	if (!p->facts.round.index)
		return;
	report(p, now_us);
	work_on_round(p, now_us);
}
