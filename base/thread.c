#include "base/thread.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>

#include "base/clock.h"
#include "base/thread_proxy.h"

enum { THREAD_NAME_MAX = 15 };

int thread_start(struct thread *t, const char *name, void *(*fn)(void *),
		 void *ctx, struct err *e)
{
	sigset_t all, before;

	CHECK(strlen(name) <= THREAD_NAME_MAX);
	/* The new thread inherits the mask: set here, there is no moment in
	 * which a signal could reach it. */
	sigfillset(&all);
	sigdelset(&all, SIGBUS); /* blocked, it would kill without a word */
	CHECK(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
	int rc = pthread_create(&t->id, NULL, fn, ctx);
	CHECK(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);

	t->is_running = rc == 0;
	if (rc)
		return err_set(
			e, ERR_SYSTEM,
			"could not start thread %s: %s; check the limits on "
			"memory and threads (TasksMax, ulimit -u)",
			name, strerror(rc));
	/* Only for people; it may fail when the thread has ended already. */
	(void)pthread_setname_np(t->id, name);
	return 0;
}

enum { THREAD_NICE = -10 };

void thread_be_first(void)
{
	(void)setpriority(PRIO_PROCESS, 0, THREAD_NICE);
}

/* On Linux each thread has a priority of its own. */
void thread_be_patient(void)
{
	if (getpriority(PRIO_PROCESS, 0) < 0)
		(void)setpriority(PRIO_PROCESS, 0, 0);
}

void thread_join(struct thread *t)
{
	if (!t->is_running)
		return;
	CHECK(pthread_join(t->id, NULL) == 0);
	t->is_running = false;
}

void thread_leave(struct thread *t)
{
	CHECK(t->is_running);
	CHECK(pthread_detach(t->id) == 0);
	t->is_running = false;
}

static _Thread_local struct thread_owner acting_for;

void thread_act_for(pthread_t thread)
{
	acting_for = (struct thread_owner){thread, true};
}

static pthread_t identity(void)
{
	return acting_for.is_bound ? acting_for.id : pthread_self();
}

void thread_own(struct thread_owner *o)
{
	o->id = identity();
	o->is_bound = true;
}

bool thread_is_owner(const struct thread_owner *o)
{
	return !o->is_bound || pthread_equal(o->id, identity());
}

int64_t thread_now_us(void)
{
	const struct clock system = clock_system();

	return clock_mono_us(&system);
}

int64_t thread_cpu_us(void)
{
	struct timespec t;

	CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t) == 0);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

void thread_cond_init(pthread_cond_t *cond)
{
	pthread_condattr_t attr;

	CHECK(pthread_condattr_init(&attr) == 0);
	CHECK(pthread_condattr_setclock(&attr, CLOCK_MONOTONIC) == 0);
	CHECK(pthread_cond_init(cond, &attr) == 0);
	CHECK(pthread_condattr_destroy(&attr) == 0);
}

bool thread_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock,
		       int64_t at_us)
{
	const struct timespec at = {.tv_sec = at_us / 1000000,
				    .tv_nsec = at_us % 1000000 * 1000};
	int rc = pthread_cond_timedwait(cond, lock, &at);

	CHECK(rc == 0 || rc == ETIMEDOUT);
	return rc == 0;
}
