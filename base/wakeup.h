/* Wakeup: an auto-reset event on a futex. Any thread may signal it, and one
 * thread at a time waits for it. A signal is remembered until the next wait,
 * and several signals count as one. Everything written before a signal is
 * visible after the wait that consumes it.
 *
 * A signal makes a system call only if the waiter is asleep, and the waiter
 * takes no lock when it resumes. To hand work over, publish it, release any
 * lock, and then signal. The waiter checks for work after every wait.
 *
 * A zeroed struct is ready for use and needs no cleanup. It must outlive every
 * call of wakeup_signal(). */
#ifndef BASE_WAKEUP_H
#define BASE_WAKEUP_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct wakeup {
	_Atomic uint32_t state;
};

void wakeup_signal(struct wakeup *w);
/* Blocks until there is a signal, and consumes it. */
void wakeup_wait(struct wakeup *w);
/* Like wakeup_wait(), but returns false after timeout_us on the monotonic
 * clock. A timeout of 0 or less consumes a pending signal without blocking. */
bool wakeup_wait_for(struct wakeup *w, int64_t timeout_us);

#endif
