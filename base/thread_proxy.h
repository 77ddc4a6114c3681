/* A thread that does another one's work while that one is blocked. */
#ifndef BASE_THREAD_PROXY_H
#define BASE_THREAD_PROXY_H

#include <pthread.h>

/* From now on thread_own(), thread_is_owner() and ON_THREAD take the caller for
 * that thread. The two must make sure that only one at a time uses what the
 * thread owns. */
void thread_act_for(pthread_t thread);

#endif
