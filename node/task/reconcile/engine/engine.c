/* The life of a job. The state table is at the end of this file.
 *
 *   IDLE ─▶ RELATE ─▶ CHOOSE ─▶ COMPARE ─▶ FLUSH ─▶ COMMIT ─▶ ARRIVE ─┐
 *    ▲                 │  ▲      │   ▲                                │
 *    └─────────────────┘  │      ▼   └── REPAIR                       │
 *                         │    DECIDE ─────▲                          │
 *                         └───────────────────────────────────────────┘
 *
 * PREPARE lies between RELATE and CHOOSE, for a cause that needs the foreign
 * keys to complete its list. A request that fails or is cancelled goes to
 * CHOOSE from any state. */
#include "node/task/reconcile/engine/engine.h"

#include <stdlib.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "node/task/background.h"
#include "node/task/peer_progress.h"
#include "node/task/reconcile/engine/context.h"
#include "node/task/reconcile/engine/fk_graph.h"
#include "node/task/reconcile/engine/order.h"
#include "node/task/reconcile/engine/scan.h"
#include "node/task/reconcile/rules.h"
#include "node/task/translate/translate.h"
#include "proto/keyless.h"

enum {
	FOREIGN_KEYS_CACHE_US = 60 * 1000 * 1000,
	FOREIGN_KEYS_ATTEMPTS = 3, /* in one round, after transient errors */
	/* After this long a request no longer shortens the capture's polls. */
	URGENT_US = 10 * 1000 * 1000,
	/* A cause that wants its next round this soon shortens them, too. */
	HURRIED_US = 50 * 1000,
};

/* During a gap, all but the first GAP_CAUSES are suspended. */
enum { GAP_CAUSES = 2 };
static const struct reconcile_cause *const causes[] = {
	&cause_gap,      &cause_decision,  &cause_stranded, &cause_cascade,
	&cause_replica,  &cause_repair,    &cause_export,   &cause_verify,
	&cause_snapshot, &cause_key_index, &cause_backfill, &cause_first_export,
	&cause_orphans};
enum { N_CAUSES = sizeof causes / sizeof causes[0] };

enum job_state {
	JOB_IDLE,
	JOB_RELATE,
	JOB_PREPARE,
	JOB_CHOOSE,
	JOB_COMPARE,
	JOB_DECIDE,
	JOB_REPAIR,
	JOB_FLUSH,
	JOB_COMMIT,
	JOB_ARRIVE,
	JOB__N
};

/* What a state's step returns, besides an error of the source. */
enum { STEP_WAIT, STEP_YES, STEP_NO, STEP_FAILED };

struct engine_job {
	struct reconcile_job shared; /* first: causes only know this part */
	enum job_state state;
	int64_t active_us; /* of the last transition */
	bool is_hurried;
	struct order order;
	struct task_retry retry;

	struct background *relating;
	bool wants_keys[2]; /* as shared.foreign_keys */
	int64_t keys_us;    /* when they were read */
	unsigned n_key_failures;

	struct scan *scan;
	struct err look_up_error; /* of reconcile_look_up */
	struct reconcile_batch batch;
	struct bytes whole_table; /* the key of a table without one */
	bool has_deferred, has_probed;
	bool is_cancelled;          /* and its worker has not ended yet */
	uint64_t ticket, watermark; /* of the last batch with its rows */
};

struct engine {
	struct reconcile_context *context;
	struct engine_job jobs[N_CAUSES];
	const struct engine_job
		*exclusive;   /* whose keys the source has; or NULL */
	bool has_shared_keys; /* those of other jobs may still wait */
};

static bool job_obeys(const struct engine_job *j, enum reconcile_rule rule)
{
	return reconcile_obeys(j->shared.context->spec, rule);
}

bool reconcile_has_arrived(const struct reconcile_job *j, uint64_t index)
{
	const struct task_ports *p = j->context->ports;

	if (j->cause->has_arrived)
		return j->cause->has_arrived(j, index);
	return peers_have_table(p,
				catalog_table(j->context->spec->catalog,
					      j->request.item.table->table->id),
				0, index);
}

bool reconcile_owns_answers(const struct reconcile_job *j)
{
	return j->context->engine->exclusive == (const struct engine_job *)j;
}

void reconcile_add(struct reconcile_job *j, struct reconcile_item item)
{
	order_add(&((struct engine_job *)j)->order, item);
	((struct engine_job *)j)->wants_keys[item.table->is_two_way] = true;
	j->n_listed++;
}

/* -- rounds ---------------------------------------------------------------- */
static void forget_foreign_keys(struct engine_job *j)
{
	for (size_t i = 0; i < 2; i++) {
		fk_graph_close(j->shared.foreign_keys[i]);
		j->shared.foreign_keys[i] = NULL;
	}
}

static int end_round(struct engine_job *j)
{
	struct reconcile_job *s = &j->shared;
	const int64_t now_us = context_now(s->context);

	s->n_left = order_count_unfinished(&j->order);
	s->due_us = now_us + s->cause->rest_us;
	if (!s->error.code) {
		task_retry_succeeded(&j->retry);
	} else {
		(void)task_retry_failed(&j->retry, s->error.code, now_us);
		if (j->retry.circuit.due_us > s->due_us)
			s->due_us = j->retry.circuit.due_us;
	}
	if (s->cause->end_round)
		s->cause->end_round(s);
	j->is_hurried = s->cause->rest_us > HURRIED_US &&
			s->due_us - context_now(s->context) <= HURRIED_US;
	return STEP_NO;
}

static int step_idle(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;

	if (context_now(s->context) < s->due_us)
		return STEP_WAIT;
	order_begin_round(&j->order);
	j->wants_keys[0] = j->wants_keys[1] = false;
	s->n_listed = 0;
	s->error = (struct err){0};
	s->cause->list(s);
	if (context_now(s->context) - j->keys_us > FOREIGN_KEYS_CACHE_US)
		forget_foreign_keys(j);
	if (s->n_listed)
		return STEP_YES;
	end_round(j);
	return STEP_WAIT;
}

static bool lacks_foreign_keys(const struct engine_job *j, size_t kind)
{
	return j->wants_keys[kind] && !j->shared.foreign_keys[kind];
}

static int read_foreign_keys(void *ctx, int64_t *wait_us, struct err *e)
{
	struct engine_job *j = ctx;
	const struct reconcile_context *c = j->shared.context;
	int rc = 0;

	*wait_us = 0;
	for (size_t i = 0; i < 2 && rc == 0; i++)
		if (lacks_foreign_keys(j, i))
			rc = fk_graph_open(c->spec, c->host.tables, i == 1,
					   &j->shared.foreign_keys[i], e);
	return rc;
}

/* Without the foreign keys, one-way rows wait for each other as dead letters.
 * A two-way delete that is refused would bring its row back. */
static int step_relate(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;
	const struct reconcile_context *c = s->context;
	const struct background_spec spec = {.ports = c->ports,
					     .is_inline = c->spec->is_inline,
					     .ctx = j,
					     .step = read_foreign_keys};
	const bool is_wanted = s->cause->uses_foreign_keys
				       ? s->n_listed > 1
				       : s->cause->needs_foreign_keys;
	struct err why = {0};

	if (!j->relating &&
	    (!is_wanted || !c->spec->connector->describe_all ||
	     (!lacks_foreign_keys(j, 0) && !lacks_foreign_keys(j, 1))))
		return STEP_YES;
	int rc = j->relating ? 0 : background_start(&spec, &j->relating, &why);
	if (rc == 0)
		rc = background_poll(j->relating, &why);
	if (rc > 0)
		return STEP_WAIT;
	background_stop(j->relating);
	j->relating = NULL;
	if (rc && task_state_hindered(rc) == TASK_RETRYING &&
	    ++j->n_key_failures < FOREIGN_KEYS_ATTEMPTS)
		return STEP_WAIT;
	j->n_key_failures = 0;
	j->keys_us = context_now(c);
	if (!s->cause->needs_foreign_keys || !lacks_foreign_keys(j, true))
		return STEP_YES;
	s->error = why;
	return end_round(j);
}

static int step_prepare(struct engine_job *j, struct err *e)
{
	const struct reconcile_cause *cause = j->shared.cause;
	const int rc = cause->prepare ? cause->prepare(&j->shared) : 0;

	return rc > 0 ? STEP_WAIT : rc ? end_round(j) : STEP_YES;
}

/* -- requests -------------------------------------------------------------- */
static void end_exclusion(const struct engine_job *j)
{
	if (reconcile_owns_answers(&j->shared))
		j->shared.context->engine->exclusive = NULL;
}

static void end_request(struct engine_job *j, enum reconcile_outcome outcome)
{
	struct reconcile_job *s = &j->shared;

	end_exclusion(j);
	scan_stop(j->scan);
	order_end(&j->order, outcome);
	if (s->cause->end)
		s->cause->end(s, outcome);
	scan_free(j->scan);
	j->scan = NULL;
	s->request = (struct reconcile_request){0};
	s->figures = (struct compare_figures){0};
	s->cursor.len = s->n_repaired = 0;
}

/* A table without a key is repaired as a whole: any key makes its capture load
 * it again (capture.probe). */
static void complete_request(struct engine_job *j)
{
	struct reconcile_request *q = &j->shared.request;

	if (q->winner != RECONCILE_NOBODY && !q->is_skipped &&
	    keyless_is(q->item.table->table)) {
		j->whole_table = bytes_of_text("all");
		q->keys = &j->whole_table;
		q->n_keys = 1;
	}
	j->shared.has_children &= q->winner == RECONCILE_THIS &&
				  job_obeys(j, RECONCILE_DEFER_DELETES);
	q->rules.is_parted |=
		j->shared.has_children || q->winner == RECONCILE_EXISTING;
	q->rules.is_settled |= !job_obeys(j, RECONCILE_SETTLE);
	if (q->rules.still_us && !job_obeys(j, RECONCILE_STILL))
		q->rules.still_us = 1;
	j->has_deferred = j->has_probed = false;
}

static int step_choose(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;
	struct reconcile_item item;

	/* No worker may still use the foreign keys or the last request. */
	CHECK(!j->relating);
	CHECK(!j->scan);
	while (order_next(&j->order, s, &item, &j->shared.has_children)) {
		s->request = (struct reconcile_request){.item = item};
		if (!s->cause->begin(s)) {
			order_end(&j->order, RECONCILE_FINISHED);
			continue;
		}
		complete_request(j);
		if (!s->request.n_keys && !s->request.is_skipped &&
		    scan_start(s, &j->scan, &s->error))
			return STEP_FAILED;
		if (s->cause->started)
			s->cause->started(s);
		return STEP_YES;
	}
	s->request = (struct reconcile_request){0};
	return end_round(j);
}

static int step_compare(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;

	if (!j->scan) {
		j->batch = (struct reconcile_batch){.keys = s->request.keys,
						    .n = s->request.n_keys};
		s->request.n_keys = 0;
		return j->batch.n ? STEP_YES : STEP_NO;
	}
	const int rc = scan_poll(j->scan, &j->batch, &s->error);

	if (rc == BACKGROUND_RUNNING)
		return STEP_WAIT;
	return rc == BACKGROUND_PAUSED ? STEP_YES : rc ? STEP_FAILED : STEP_NO;
}

/* A stranded row is looked up to end a dead letter, which frees space. */
static bool must_wait_for_targets(const struct reconcile_job *s)
{
	const struct reconcile_host *host = &s->context->host;

	return host->pace && s->cause != &cause_stranded &&
	       s->cause != &cause_verify && s->cause != &cause_key_index &&
	       host->pace(host->ctx, s->request.item.table->table->id) !=
		       BULK_GO;
}

static int step_decide(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;

	if (must_wait_for_targets(s))
		return STEP_WAIT;
	j->batch.is_deferred = j->batch.are_missing && j->shared.has_children;
	if (s->cause->decide && !s->cause->decide(s, &j->batch))
		return STEP_WAIT;
	if (j->batch.n == 0 || s->request.winner == RECONCILE_NOBODY)
		return STEP_NO;
	j->has_deferred |= j->batch.is_deferred;
	return j->batch.is_deferred ? STEP_NO : STEP_YES;
}

static int probe_source(struct engine_job *j, const struct capture_probe *probe,
			struct err *e)
{
	const struct reconcile_context *c = j->shared.context;
	const int rc =
		c->translate
			? translate_probe(c->translate, c->handle, probe, e)
			: c->spec->connector->capture.probe(c->handle, probe,
							    e);

	if (rc != ERR_INVALID)
		return rc == ERR_BUSY ? STEP_WAIT : rc ? rc : STEP_YES;
	j->shared.error = *e;
	return STEP_FAILED;
}

static void count_repaired(struct engine_job *j, uint64_t n)
{
	j->shared.n_repaired += n;
	if (n && !j->shared.request.is_uncounted)
		task_count(j->shared.context->ports, TASK_COUNT_HEALED, n);
}

/* Hands keys to the source. Those of an exclusive request never wait there
 * together with others. */
static int probe_keys(struct engine_job *j, const struct capture_probe *probe,
		      struct err *e)
{
	struct engine *r = j->shared.context->engine;
	const struct capture_probe flush = {.table_id = probe->table_id};
	const bool is_exclusive = j->shared.request.is_exclusive;
	int rc = r->exclusive && r->exclusive != j ? STEP_WAIT : STEP_YES;

	if (rc == STEP_YES && is_exclusive && r->has_shared_keys) {
		rc = probe_source(j, &flush, e);
		r->has_shared_keys = rc != STEP_YES;
	}
	if (rc == STEP_YES)
		rc = probe_source(j, probe, e);
	if (rc == STEP_YES && is_exclusive)
		r->exclusive = j;
	else if (rc == STEP_YES)
		r->has_shared_keys = true;
	return rc;
}

static int step_repair(struct engine_job *j, struct err *e)
{
	/* The source would take a probe without keys for a flush. */
	CHECK(j->batch.n > 0);
	CHECK(!j->batch.is_deferred);
	const struct reconcile_request *q = &j->shared.request;
	const bool do_others_win =
		q->winner == RECONCILE_OTHERS ||
		(q->winner == RECONCILE_EXISTING && j->batch.are_missing);
	const struct capture_probe probe = {
		.table_id = q->item.table->table->id,
		.keys = j->batch.keys,
		.n = j->batch.n,
		.are_lost = do_others_win && job_obeys(j, RECONCILE_WINNER),
		.are_newest = q->ignores_rewind,
		.writer = q->writer};
	const int rc = probe_keys(j, &probe, e);

	j->has_probed |= rc == STEP_YES;
	if (rc == STEP_YES && !keyless_is(q->item.table->table))
		count_repaired(j, j->batch.n);
	return rc;
}

bool reconcile_look_up(struct reconcile_job *j, const struct bytes *keys,
		       size_t n)
{
	/* Only step_flush reports look_up_error. */
	CHECK(((struct engine_job *)j)->state == JOB_FLUSH);
	const struct capture_probe probe = {
		.table_id = j->request.item.table->table->id,
		.keys = keys,
		.n = n};
	struct err e = {0};
	const int rc = probe_keys((struct engine_job *)j, &probe, &e);

	((struct engine_job *)j)->has_probed |= rc == STEP_YES;
	if (rc != STEP_YES && rc != STEP_WAIT)
		((struct engine_job *)j)->look_up_error = e;
	return rc == STEP_YES;
}

/* A probe without keys is accepted when no earlier key waits. */
static int step_flush(struct engine_job *j, struct err *e)
{
	const struct reconcile_request *q = &j->shared.request;
	const struct capture_probe probe = {
		.table_id = q->item.table->table->id,
		.is_last = q->ends_gap && !j->has_deferred};
	const bool is_needed =
		probe.is_last ||
		(j->has_probed &&
		 (q->is_exclusive || job_obeys(j, RECONCILE_AWAIT_COMMIT)));

	j->look_up_error.code = 0;
	if (j->shared.cause->may_finish &&
	    !j->shared.cause->may_finish(&j->shared))
		return j->look_up_error.code ? err_copy(e, &j->look_up_error)
					     : STEP_WAIT;
	const int rc = is_needed ? probe_source(j, &probe, e) : STEP_YES;

	j->ticket = is_needed ? *j->shared.context->host.last_ticket : 0;
	if (rc == STEP_YES)
		end_exclusion(j);
	return rc;
}

/* A batch that the log refuses restarts the source, and the engine with it. */
static int step_commit(struct engine_job *j, struct err *e)
{
	struct reconcile_context *c = j->shared.context;

	/* Waiting for the log must not block the look-ups of other jobs. */
	CHECK(!reconcile_owns_answers(&j->shared));
	if (!context_is_accepted(c, j->ticket))
		return STEP_WAIT;
	j->watermark = context_decided(c);
	return STEP_YES;
}

static int step_arrive(struct engine_job *j, struct err *e)
{
	if (j->shared.request.awaits_arrival && j->has_probed &&
	    !reconcile_has_arrived(&j->shared, j->watermark))
		return STEP_WAIT;
	end_request(j,
		    j->has_deferred ? RECONCILE_DEFERRED : RECONCILE_FINISHED);
	return STEP_YES;
}

/* -- the state table ------------------------------------------------------- */
/* clang-format off */
static const struct {
	int (*step)(struct engine_job *j, struct err *e);
	enum job_state yes, no; /* JOB__N: there is no such edge */
} job_states[JOB__N] = {
	/* Is a table due? */
	[JOB_IDLE]    = {step_idle,    JOB_RELATE,  JOB__N},
	/* Are the foreign keys known, or dispensable? */
	[JOB_RELATE]  = {step_relate,  JOB_PREPARE, JOB_IDLE},
	/* Has the cause completed its list? */
	[JOB_PREPARE] = {step_prepare, JOB_CHOOSE,  JOB_IDLE},
	/* Can a table begin? */
	[JOB_CHOOSE]  = {step_choose,  JOB_COMPARE, JOB_IDLE},
	/* Are there more confirmed differences? */
	[JOB_COMPARE] = {step_compare, JOB_DECIDE,  JOB_FLUSH},
	/* Are they to be repaired now? */
	[JOB_DECIDE]  = {step_decide,  JOB_REPAIR,  JOB_COMPARE},
	/* Has the source accepted their keys? */
	[JOB_REPAIR]  = {step_repair,  JOB_COMPARE, JOB__N},
	/* Has it looked all of them up? */
	[JOB_FLUSH]   = {step_flush,   JOB_COMMIT,  JOB__N},
	/* Are the rows in the log? */
	[JOB_COMMIT]  = {step_commit,  JOB_ARRIVE,  JOB__N},
	/* Have the targets applied them? */
	[JOB_ARRIVE]  = {step_arrive,  JOB_CHOOSE,  JOB__N},
};
/* clang-format on */

static int run_job(struct engine_job *j, struct err *e)
{
	struct reconcile_job *s = &j->shared;

	/* After the last probe, the position no longer lists the table, and the
	 * request could not be repeated. */
	const bool is_final = s->request.ends_gap && j->state > JOB_FLUSH;

	if (!j->is_cancelled && !is_final && s->request.item.table &&
	    s->cause->is_valid)
		j->is_cancelled = !s->cause->is_valid(s);
	if (j->is_cancelled) {
		/* A worker that is still connecting cannot be interrupted. */
		if (!scan_cancel(j->scan))
			return STEP_WAIT;
		j->is_cancelled = false;
		end_request(j, RECONCILE_CANCELLED);
		j->state = JOB_CHOOSE;
	}
	for (;;) {
		/* Exactly the states after CHOOSE have a request. */
		CHECK((s->request.item.table != NULL) ==
		      (j->state > JOB_CHOOSE));
		const int rc = job_states[j->state].step(j, e);

		if (rc <= STEP_WAIT)
			return rc;
		if (rc == STEP_FAILED)
			end_request(j, RECONCILE_FAILED);
		j->state = rc == STEP_FAILED ? JOB_CHOOSE
			   : rc == STEP_YES  ? job_states[j->state].yes
					     : job_states[j->state].no;
		CHECK(j->state != JOB__N);
		j->active_us = context_now(s->context);
	}
}

/* -- the engine ------------------------------------------------------------ */
struct engine *engine_new(struct reconcile_context *c)
{
	struct engine *r = mem_zero(1, sizeof *r);

	r->context = c;
	for (size_t i = 0; i < N_CAUSES; i++) {
		r->jobs[i].shared = (struct reconcile_job){
			.context = c,
			.cause = causes[i],
			.data = mem_zero(1, causes[i]->data_bytes)};
		task_retry_init(&r->jobs[i].retry, c->spec->seed);
	}
	return r;
}

void engine_free(struct engine *r)
{
	for (size_t i = 0; r && i < N_CAUSES; i++) {
		struct engine_job *j = &r->jobs[i];

		background_stop(j->relating);
		scan_free(j->scan);
		if (causes[i]->clear)
			causes[i]->clear(&j->shared);
		forget_foreign_keys(j);
		order_clear(&j->order);
		value_buf_free(&j->shared.cursor);
		free(j->shared.data);
	}
	free(r);
}

int engine_step(struct engine *r, struct err *e)
{
	const struct reconcile_context *c = r->context;
	int rc = 0;

	for (size_t i = 0; i < N_CAUSES && rc == 0; i++)
		if (c->spec->level >= causes[i]->level &&
		    (i < GAP_CAUSES || !c->gap))
			rc = run_job(&r->jobs[i], e);
	return rc;
}

static uint64_t count_loaded(const struct reconcile_context *c,
			     const struct connector_table *t)
{
	struct change_reader r;
	struct change_txn txn;
	struct change change;
	uint64_t n = 0;

	change_reader_init(&r, value_buf_view(&c->host.writer->buf));
	while (change_next_txn(&r, &txn) > 0)
		while (txn.kind != TXN_ECHO && change_next(&r, &change) > 0)
			n += change.op == CHANGE_READ &&
			     change.table_id == t->table->id;
	return n;
}

void engine_polled(struct engine *r)
{
	for (size_t i = 0; i < N_CAUSES; i++) {
		struct engine_job *j = &r->jobs[i];
		const struct connector_table *t = j->shared.request.item.table;

		if (t && j->has_probed && keyless_is(t->table))
			count_repaired(j, count_loaded(r->context, t));
		if (causes[i]->polled)
			causes[i]->polled(&j->shared);
	}
}

bool engine_is_busy(const struct engine *r)
{
	for (size_t i = 0; i < N_CAUSES; i++)
		if (r->jobs[i].state == JOB_IDLE
			    ? r->jobs[i].is_hurried
			    : context_now(r->context) - r->jobs[i].active_us <
				      URGENT_US)
			return true;
	return false;
}

bool engine_is_repairing(const struct engine *r,
			 const struct reconcile_cause *except)
{
	for (size_t i = 0; i < N_CAUSES; i++)
		if (causes[i] != except &&
		    r->jobs[i].shared.request.winner != RECONCILE_NOBODY)
			return true;
	return false;
}

const struct reconcile_job *engine_job(const struct engine *r,
				       const struct reconcile_cause *cause)
{
	for (size_t i = 0; r && i < N_CAUSES; i++)
		if (causes[i] == cause)
			return &r->jobs[i].shared;
	return NULL;
}
