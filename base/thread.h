/* Threads: started with a name, joined once, and a way to say which thread a
 * function belongs to. Every struct names its owner; ON_THREAD at the top of a
 * function stops the process when another thread calls it. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/check.h"
#include "base/err.h"

struct thread {
	pthread_t id;
	bool is_running;
};

/* Start fn(ctx) under a name of at most 15 characters. Signals are blocked in
 * the new thread: they belong to the loop, except for that of fault.h. */
int thread_start(struct thread *t, const char *name, void *(*fn)(void *),
		 void *ctx, struct err *e);
/* What keeps nodes together needs little time, but soon: a loop that waits a
 * second for its turn loses its leader. So a process may ask to come first
 * (where it may not, nothing happens), and those of its threads that do the
 * work step back to where everybody is. */
void thread_be_first(void);
void thread_be_patient(void);
/* Wait for its end; nothing to do for one that never started. */
void thread_join(struct thread *t);
/* Instead, for one that runs: nobody will wait for it. */
void thread_leave(struct thread *t);

static inline void thread_lock(pthread_mutex_t *lock)
{
	CHECK(pthread_mutex_lock(lock) == 0);
}

static inline void thread_unlock(pthread_mutex_t *lock)
{
	CHECK(pthread_mutex_unlock(lock) == 0);
}

/* Waits go by the system's monotonic clock, so that a step of the wall clock
 * neither cuts one short nor makes it endless. A clock that was handed in may
 * be virtual. */
int64_t thread_now_us(void);
int64_t thread_cpu_us(void); /* processor time of the caller */
void thread_cond_init(pthread_cond_t *cond);
/* With the lock held, on a cond of thread_cond_init. False: that time has come.
 */
bool thread_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock,
		       int64_t at_us);

struct thread_owner {
	pthread_t id;
	bool is_bound;
};

void thread_own(struct thread_owner *o); /* the caller becomes the owner */
bool thread_is_owner(const struct thread_owner *o); /* true while unbound */

#define ON_THREAD(owner) CHECK(thread_is_owner(owner))

#endif
