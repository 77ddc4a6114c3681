#include "node/task/background.h"

#include <stdlib.h>

#include "base/thread.h"

/* One blocking call may follow another, so the interrupt is repeated. */
enum { BACKGROUND_INTERRUPT_US = 50 * 1000 };

struct background {
	struct background_spec spec;
	struct thread thread;
	int64_t due_us; /* of the next inline step */

	pthread_mutex_t lock; /* of the rest */
	pthread_cond_t wake;
	int result;
	struct err error;
	bool is_stopping, has_exited;
};

static int64_t background_now(const struct background *w)
{
	return w->spec.ports->now_us(w->spec.ports->ctx);
}

/* The lock is held, except during the step. Returns the time to wait. */
static int64_t run_background_step(struct background *w)
{
	struct err e = {0};
	int64_t wait_us = 0;

	thread_unlock(&w->lock);
	const int result = w->spec.step(w->spec.ctx, &wait_us, &e);
	thread_lock(&w->lock);
	w->result = result;
	w->error = e;
	return wait_us;
}

static void *background_main(void *ctx)
{
	struct background *w = ctx;
	int64_t due_us = 0;

	thread_be_patient();
	thread_lock(&w->lock);
	while (!w->is_stopping && w->result > 0) {
		if (w->result == BACKGROUND_PAUSED) {
			pthread_cond_wait(&w->wake, &w->lock);
		} else if (thread_now_us() < due_us) {
			(void)thread_wait_until(&w->wake, &w->lock, due_us);
		} else {
			due_us = run_background_step(w);
			due_us += thread_now_us();
		}
	}
	w->has_exited = true;
	pthread_cond_broadcast(&w->wake);
	thread_unlock(&w->lock);
	return NULL;
}

int background_start(const struct background_spec *spec,
		     struct background **out, struct err *e)
{
	struct background *w = mem_zero(1, sizeof *w);

	w->spec = *spec;
	w->result = BACKGROUND_RUNNING;
	w->has_exited = spec->is_inline;
	CHECK(pthread_mutex_init(&w->lock, NULL) == 0);
	thread_cond_init(&w->wake);
	const int rc = spec->is_inline ? 0
				       : thread_start(&w->thread, "reconcile",
						      background_main, w, e);
	if (rc) {
		w->has_exited = true;
		background_stop(w);
		return rc;
	}
	*out = w;
	return 0;
}

int background_poll(struct background *w, struct err *e)
{
	thread_lock(&w->lock);
	if (w->spec.is_inline && w->result == BACKGROUND_RUNNING &&
	    background_now(w) >= w->due_us) {
		w->due_us = run_background_step(w);
		w->due_us += background_now(w);
	}
	const int result = w->result;

	if (result < 0)
		*e = w->error;
	thread_unlock(&w->lock);
	return result;
}

void background_resume(struct background *w)
{
	thread_lock(&w->lock);
	CHECK(w->result == BACKGROUND_PAUSED);
	w->result = BACKGROUND_RUNNING;
	pthread_cond_broadcast(&w->wake);
	thread_unlock(&w->lock);
}

bool background_cancel(struct background *w)
{
	thread_lock(&w->lock);
	const bool has_exited = w->has_exited;

	w->is_stopping = true;
	pthread_cond_broadcast(&w->wake);
	thread_unlock(&w->lock);
	if (!has_exited && w->spec.interrupt)
		w->spec.interrupt(w->spec.ctx);
	return has_exited;
}

void background_stop(struct background *w)
{
	if (!w)
		return;
	while (!background_cancel(w)) {
		thread_lock(&w->lock);
		if (!w->has_exited)
			(void)thread_wait_until(
				&w->wake, &w->lock,
				thread_now_us() + BACKGROUND_INTERRUPT_US);
		thread_unlock(&w->lock);
	}
	thread_join(&w->thread);
	pthread_cond_destroy(&w->wake);
	pthread_mutex_destroy(&w->lock);
	free(w);
}
