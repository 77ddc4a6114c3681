/* Progress: lets code deep inside a long call tell whoever watches its thread
 * that data still moves, so that a slow call is not taken for one that hangs.
 * Each thread has its own watcher, or none. */
#ifndef BASE_PROGRESS_H
#define BASE_PROGRESS_H

#include <stdatomic.h>
#include <stdint.h>

/* From now on this thread's notes store thread_now_us there. The variable must
 * outlive the thread's last note; NULL ends it. */
void progress_watch(_Atomic int64_t *noted_us);
/* Data was sent or received. Does nothing on a thread that nobody watches. */
void progress_note(void);

#endif
