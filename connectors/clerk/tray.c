#include <stdlib.h>

#include "base/thread.h"
#include "connectors/clerk/job.h"

struct clerk_tray {
	/* Under the lock of the list. */
	struct clerk_tray *next;
	const struct connector_node *node;
	uint32_t connection_id;
	unsigned n_users;

	pthread_mutex_t lock;
	pthread_cond_t stir;
	struct job *first; /* that nobody has taken yet */
	int n_clerks;
	bool has_news; /* one has come since the clerk last waited */
};

static pthread_mutex_t trays_lock = PTHREAD_MUTEX_INITIALIZER;
static struct clerk_tray *trays;

struct clerk_tray *clerk_tray_open(const struct connector_target *t)
{
	thread_lock(&trays_lock);
	struct clerk_tray *tray = trays;

	while (tray && (tray->node != t->node ||
			tray->connection_id != t->connection->id))
		tray = tray->next;
	if (!tray) {
		tray = mem_alloc(sizeof *tray);
		*tray = (struct clerk_tray){.next = trays,
					    .node = t->node,
					    .connection_id = t->connection->id};
		CHECK(pthread_mutex_init(&tray->lock, NULL) == 0);
		thread_cond_init(&tray->stir);
		trays = tray;
	}
	tray->n_users++;
	thread_unlock(&trays_lock);
	return tray;
}

void clerk_tray_close(struct clerk_tray *tray)
{
	struct clerk_tray **at = &trays;

	thread_lock(&trays_lock);
	if (--tray->n_users == 0) {
		while (*at != tray)
			at = &(*at)->next;
		*at = tray->next;
		pthread_cond_destroy(&tray->stir);
		pthread_mutex_destroy(&tray->lock);
		free(tray);
	}
	thread_unlock(&trays_lock);
}

static void stir_and_unlock(struct clerk_tray *tray)
{
	pthread_cond_broadcast(&tray->stir);
	thread_unlock(&tray->lock);
}

void clerk_tray_wake(struct clerk_tray *tray, bool *flag)
{
	thread_lock(&tray->lock);
	*flag = true;
	stir_and_unlock(tray);
}

static void unref_job(struct job *job)
{
	if (--job->n_refs == 0)
		clerk_job_free(job);
}

/* -- an apply task --------------------------------------------------------- */
void clerk_tray_put(struct clerk_tray *tray, struct job *job)
{
	struct job **at = &tray->first;

	thread_lock(&tray->lock);
	while (*at)
		at = &(*at)->next;
	*at = job;
	job->n_refs = 1;
	tray->has_news = true;
	stir_and_unlock(tray);
}

int clerk_tray_await(struct clerk_tray *tray, struct job *job, int wait_ms,
		     bool *is_woken, struct err *e)
{
	const int64_t until_us = thread_now_us() + (int64_t)wait_ms * 1000;
	bool has_time = wait_ms > 0;

	thread_lock(&tray->lock);
	if (job->n_journaled < job->n_taken) {
		job->n_journaled = job->n_taken;
		tray->has_news = true;
		pthread_cond_broadcast(&tray->stir);
	}
	while (has_time && !job->is_answered && !job->offers.n && !*is_woken)
		has_time =
			thread_wait_until(&tray->stir, &tray->lock, until_us);
	int rc = job->is_progressing ? APPLY_PROGRESSING : APPLY_PENDING;

	job->is_progressing = false;
	err_copy(e, &job->trouble);
	if (job->is_answered)
		rc = job->trouble.code;
	else if (*is_woken)
		rc = err_set(e, ERR_CLOSED,
			     "the task was stopped; no action is needed");
	*is_woken = false;
	thread_unlock(&tray->lock);
	return rc;
}

void clerk_tray_take_offers(struct clerk_tray *tray, struct job *job,
			    struct apply_rejects *out)
{
	thread_lock(&tray->lock);
	*out = job->offers;
	job->offers = (struct apply_rejects){0};
	job->n_taken += out->n;
	thread_unlock(&tray->lock);
}

void clerk_tray_withdraw(struct clerk_tray *tray, struct job *job)
{
	struct job **at = &tray->first;

	thread_lock(&tray->lock);
	while (*at && *at != job)
		at = &(*at)->next;
	if (*at)
		*at = job->next;
	unref_job(job);
	thread_unlock(&tray->lock);
}

/* -- a reader -------------------------------------------------------------- */
bool clerk_tray_is_served(struct clerk_tray *tray)
{
	thread_lock(&tray->lock);
	const bool is_served = tray->n_clerks > 0;

	thread_unlock(&tray->lock);
	return is_served;
}

void clerk_tray_rest(struct clerk_tray *tray, int64_t wait_us,
		     const bool *is_woken)
{
	const int64_t until_us = thread_now_us() + wait_us;
	bool has_time = true;

	thread_lock(&tray->lock);
	while (has_time && !*is_woken)
		has_time =
			thread_wait_until(&tray->stir, &tray->lock, until_us);
	thread_unlock(&tray->lock);
}

/* -- the clerk ------------------------------------------------------------- */
void clerk_tray_serve(struct clerk_tray *tray, int n)
{
	thread_lock(&tray->lock);
	tray->n_clerks += n;
	thread_unlock(&tray->lock);
}

struct job *clerk_tray_take(struct clerk_tray *tray)
{
	thread_lock(&tray->lock);
	struct job *job = tray->first;

	if (job) {
		tray->first = job->next;
		job->n_refs++;
	}
	thread_unlock(&tray->lock);
	return job;
}

bool clerk_tray_wait(struct clerk_tray *tray, int64_t wait_us, bool *is_woken)
{
	const int64_t until_us = thread_now_us() + wait_us;
	bool has_time = wait_us > 0;

	thread_lock(&tray->lock);
	while (has_time && !tray->has_news && !*is_woken)
		has_time =
			thread_wait_until(&tray->stir, &tray->lock, until_us);
	const bool was_woken = *is_woken;

	*is_woken = tray->has_news = false;
	thread_unlock(&tray->lock);
	return !was_woken;
}

void clerk_tray_offer(struct clerk_tray *tray, struct job *job,
		      const struct apply_reject *offer)
{
	thread_lock(&tray->lock);
	apply_rejects_add(&job->offers, offer);
	stir_and_unlock(tray);
}

bool clerk_tray_tell(struct clerk_tray *tray, struct job *job,
		     const struct err *trouble)
{
	thread_lock(&tray->lock);
	job->trouble.code = 0;
	if (trouble)
		job->trouble = *trouble;
	job->is_progressing |= job->has_advanced;
	job->has_advanced = false;
	job->n_released = job->n_journaled;
	const bool is_wanted = job->n_refs > 1;

	thread_unlock(&tray->lock);
	return is_wanted;
}

void clerk_tray_answer(struct clerk_tray *tray, struct job *job,
		       const struct err *failure)
{
	thread_lock(&tray->lock);
	job->trouble.code = 0;
	if (failure)
		job->trouble = *failure;
	job->is_answered = true;
	unref_job(job);
	stir_and_unlock(tray);
}
