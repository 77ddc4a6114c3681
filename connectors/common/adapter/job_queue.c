#include <stdlib.h>

#include "base/thread.h"
#include "connectors/common/adapter/job.h"
#include "proto/definition.pb-c.h"

struct job_queue {
	/* These four fields are protected by queues_lock. */
	struct job_queue *next;
	const struct connector_node *node;
	uint32_t connection_id;
	unsigned n_users;

	pthread_mutex_t lock;
	pthread_cond_t stir;
	struct adapter_job *first; /* jobs that have not been taken yet */
	int n_adapters;
	bool has_news; /* There is new work since the adapter last waited. */
};

static pthread_mutex_t queues_lock = PTHREAD_MUTEX_INITIALIZER;
static struct job_queue *queues;

struct job_queue *job_queue_open(const struct connector_target *t)
{
	thread_lock(&queues_lock);
	struct job_queue *queue = queues;

	while (queue && (queue->node != t->node ||
			 queue->connection_id != t->connection->id))
		queue = queue->next;
	if (!queue) {
		queue = mem_alloc(sizeof *queue);
		*queue = (struct job_queue){.next = queues,
					    .node = t->node,
					    .connection_id = t->connection->id};
		CHECK(pthread_mutex_init(&queue->lock, NULL) == 0);
		thread_cond_init(&queue->stir);
		queues = queue;
	}
	queue->n_users++;
	thread_unlock(&queues_lock);
	return queue;
}

void job_queue_close(struct job_queue *queue)
{
	struct job_queue **at = &queues;

	thread_lock(&queues_lock);
	if (--queue->n_users == 0) {
		while (*at != queue)
			at = &(*at)->next;
		*at = queue->next;
		pthread_cond_destroy(&queue->stir);
		pthread_mutex_destroy(&queue->lock);
		free(queue);
	}
	thread_unlock(&queues_lock);
}

static void broadcast_and_unlock(struct job_queue *queue)
{
	pthread_cond_broadcast(&queue->stir);
	thread_unlock(&queue->lock);
}

void job_queue_wake(struct job_queue *queue, bool *flag)
{
	thread_lock(&queue->lock);
	*flag = true;
	broadcast_and_unlock(queue);
}

void job_queue_notify(struct job_queue *queue)
{
	job_queue_wake(queue, &queue->has_news);
}

static void unref_job(struct adapter_job *job)
{
	if (--job->n_refs == 0)
		adapter_job_free(job);
}

/* -- an apply task --------------------------------------------------------- */
void job_queue_put(struct job_queue *queue, struct adapter_job *job)
{
	struct adapter_job **at = &queue->first;

	thread_lock(&queue->lock);
	while (*at)
		at = &(*at)->next;
	*at = job;
	job->n_refs = 1;
	queue->has_news = true;
	broadcast_and_unlock(queue);
}

int job_queue_await(struct job_queue *queue, struct adapter_job *job,
		    int wait_ms, bool *is_woken, struct err *e)
{
	const int64_t until_us = thread_now_us() + (int64_t)wait_ms * 1000;
	bool has_time = wait_ms > 0;

	thread_lock(&queue->lock);
	if (job->n_journaled < job->n_taken) {
		job->n_journaled = job->n_taken;
		queue->has_news = true;
		pthread_cond_broadcast(&queue->stir);
	}
	while (has_time && !job->is_answered && !job->offers.n && !*is_woken)
		has_time =
			thread_wait_until(&queue->stir, &queue->lock, until_us);
	int rc = job->is_progressing ? APPLY_PROGRESSING : APPLY_PENDING;

	job->is_progressing = false;
	err_copy(e, &job->problem);
	if (job->is_answered)
		rc = job->problem.code;
	else if (*is_woken)
		rc = err_set(e, ERR_CLOSED,
			     "the task was stopped; no action is needed");
	*is_woken = false;
	thread_unlock(&queue->lock);
	return rc;
}

void job_queue_take_offers(struct job_queue *queue, struct adapter_job *job,
			   struct apply_rejects *out)
{
	thread_lock(&queue->lock);
	*out = job->offers;
	job->offers = (struct apply_rejects){0};
	job->n_taken += out->n;
	thread_unlock(&queue->lock);
}

void job_queue_withdraw(struct job_queue *queue, struct adapter_job *job)
{
	struct adapter_job **at = &queue->first;

	thread_lock(&queue->lock);
	while (*at && *at != job)
		at = &(*at)->next;
	if (*at)
		*at = job->next;
	unref_job(job);
	thread_unlock(&queue->lock);
}

/* -- a reader -------------------------------------------------------------- */
bool job_queue_is_served(struct job_queue *queue)
{
	thread_lock(&queue->lock);
	const bool is_served = queue->n_adapters > 0;

	thread_unlock(&queue->lock);
	return is_served;
}

void job_queue_sleep(struct job_queue *queue, int64_t wait_us,
		     const bool *is_woken)
{
	const int64_t until_us = thread_now_us() + wait_us;
	bool has_time = true;

	thread_lock(&queue->lock);
	while (has_time && !*is_woken)
		has_time =
			thread_wait_until(&queue->stir, &queue->lock, until_us);
	thread_unlock(&queue->lock);
}

/* -- the adapter ----------------------------------------------------------- */
void job_queue_serve(struct job_queue *queue, int n)
{
	thread_lock(&queue->lock);
	queue->n_adapters += n;
	thread_unlock(&queue->lock);
}

struct adapter_job *job_queue_take(struct job_queue *queue)
{
	thread_lock(&queue->lock);
	struct adapter_job *job = queue->first;

	if (job) {
		queue->first = job->next;
		job->n_refs++;
	}
	thread_unlock(&queue->lock);
	return job;
}

bool job_queue_wait(struct job_queue *queue, int64_t wait_us, bool *is_woken)
{
	const int64_t until_us = thread_now_us() + wait_us;
	bool has_time = wait_us > 0;

	thread_lock(&queue->lock);
	while (has_time && !queue->has_news && !*is_woken)
		has_time =
			thread_wait_until(&queue->stir, &queue->lock, until_us);
	const bool was_woken = *is_woken;

	*is_woken = queue->has_news = false;
	thread_unlock(&queue->lock);
	return !was_woken;
}

void job_queue_offer(struct job_queue *queue, struct adapter_job *job,
		     const struct apply_reject *offer)
{
	thread_lock(&queue->lock);
	apply_rejects_add(&job->offers, offer);
	broadcast_and_unlock(queue);
}

bool job_queue_report(struct job_queue *queue, struct adapter_job *job,
		      const struct err *problem)
{
	thread_lock(&queue->lock);
	job->problem.code = 0;
	if (problem)
		job->problem = *problem;
	job->is_progressing |= job->has_advanced;
	job->has_advanced = false;
	job->n_released = job->n_journaled;
	const bool is_wanted = job->n_refs > 1;

	thread_unlock(&queue->lock);
	return is_wanted;
}

void job_queue_answer(struct job_queue *queue, struct adapter_job *job,
		      const struct err *failure)
{
	thread_lock(&queue->lock);
	job->problem.code = 0;
	if (failure)
		job->problem = *failure;
	job->is_answered = true;
	unref_job(job);
	broadcast_and_unlock(queue);
}
