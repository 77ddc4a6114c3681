#include "node/task/apply/write/load_session.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/thread.h"
#include "connectors/interface/connector.h"

enum session_state { SESSION_BUSY, SESSION_IDLE, SESSION_FAILED };

struct load_session {
	const struct connector *connector;
	struct apply_setup setup;
	struct thread thread;

	pthread_mutex_t lock; /* protects the remaining fields */
	pthread_cond_t changed;
	struct apply_handle *handle;
	enum session_state state;
	struct apply_group call;
	struct apply_writes *counts; /* if set, the call is a count instead */
	bool is_closing;
};

/* -- the session's thread -------------------------------------------------- */
/* Reports the result of a call. Returns false unless there is another one. */
static bool await_next_call(struct load_session *s, int result)
{
	thread_lock(&s->lock);
	s->state = result ? SESSION_FAILED : SESSION_IDLE;
	pthread_cond_broadcast(&s->changed);
	while (s->state == SESSION_IDLE && !s->is_closing)
		pthread_cond_wait(&s->changed, &s->lock);
	const bool has_call = s->state == SESSION_BUSY;

	thread_unlock(&s->lock);
	return has_call;
}

static void publish_handle(struct load_session *s, struct apply_handle *h)
{
	thread_lock(&s->lock);
	s->handle = h;
	thread_unlock(&s->lock);
}

static int run_call(struct load_session *s, struct apply_handle *h,
		    struct err *e)
{
	const struct connector_apply *target = &s->connector->apply;
	struct apply_rejects rejects = {0};

	if (s->counts)
		return target->monitor.count_writes(h, s->counts, e) < 0;
	const int rc = target->submit(h, &s->call, &rejects, e);

	apply_rejects_clear(&rejects);
	return rc;
}

/* The task's own session repeats a failed write, and reports the cause. */
static void *run_load_session(void *ctx)
{
	struct load_session *s = ctx;
	const struct connector_apply *target = &s->connector->apply;
	struct apply_handle *h = NULL;
	struct err e = {0};
	uint64_t index = 0;
	int rc = target->open(&s->setup, &h, &index, &e);

	publish_handle(s, h);
	while (await_next_call(s, rc))
		rc = run_call(s, h, &e);
	publish_handle(s, NULL);
	target->close(h);
	return NULL;
}

/* -- the task's thread ----------------------------------------------------- */
struct load_session *load_session_open(const struct connector *k,
				       const struct apply_setup *setup)
{
	struct load_session *s = mem_zero(1, sizeof *s);

	s->connector = k;
	s->setup = (struct apply_setup){
		.target = setup->target,
		.tables = setup->tables,
		.n_tables = setup->n_tables,
		.task_id = setup->task_id,
		.epoch = setup->epoch,
		.is_application = true,
		.is_replica_mode = setup->is_replica_mode,
	};
	s->setup.target.meters = NULL;
	CHECK(pthread_mutex_init(&s->lock, NULL) == 0);
	thread_cond_init(&s->changed);
	if (thread_start(&s->thread, "load", run_load_session, s,
			 &(struct err){0}))
		s->state = SESSION_FAILED;
	return s;
}

void load_session_close(struct load_session *s)
{
	thread_lock(&s->lock);
	s->is_closing = true;
	pthread_cond_broadcast(&s->changed);
	thread_unlock(&s->lock);
	thread_join(&s->thread);
	pthread_cond_destroy(&s->changed);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

void load_session_interrupt(struct load_session *s)
{
	thread_lock(&s->lock);
	if (s->handle)
		s->connector->apply.interrupt(s->handle);
	thread_unlock(&s->lock);
}

bool load_session_is_idle(struct load_session *s)
{
	thread_lock(&s->lock);
	const bool is_idle = s->state == SESSION_IDLE;

	thread_unlock(&s->lock);
	return is_idle;
}

static void start_call(struct load_session *s, struct apply_group call,
		       struct apply_writes *counts)
{
	thread_lock(&s->lock);
	CHECK(s->state == SESSION_IDLE);
	s->call = call;
	s->counts = counts;
	s->state = SESSION_BUSY;
	pthread_cond_broadcast(&s->changed);
	thread_unlock(&s->lock);
}

void load_session_write(struct load_session *s, const struct apply_row *rows,
			size_t n)
{
	start_call(s,
		   (struct apply_group){.rows = rows, .n = n, .goes_on = true},
		   NULL);
}

void load_session_commit(struct load_session *s)
{
	start_call(s, (struct apply_group){.has_begun = true}, NULL);
}

void load_session_count(struct load_session *s, struct apply_writes *out)
{
	start_call(s, (struct apply_group){0}, out);
}

bool load_session_await(struct load_session *s)
{
	thread_lock(&s->lock);
	while (s->state == SESSION_BUSY)
		pthread_cond_wait(&s->changed, &s->lock);
	const bool is_idle = s->state == SESSION_IDLE;

	thread_unlock(&s->lock);
	return is_idle;
}
