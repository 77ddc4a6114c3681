#include "base/wakeup.h"

#include <errno.h>
#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/thread.h"

/*   CLEAR ─wait─▶ SLEEPING ─timeout─▶ CLEAR
 *   any ─signal─▶ SIGNALED ─wait─▶ CLEAR */
enum { WAKEUP_CLEAR, WAKEUP_SIGNALED, WAKEUP_SLEEPING };

void wakeup_signal(struct wakeup *w)
{
	if (atomic_exchange(&w->state, WAKEUP_SIGNALED) == WAKEUP_SLEEPING)
		(void)syscall(SYS_futex, &w->state, FUTEX_WAKE_PRIVATE, 1, NULL,
			      NULL, 0);
}

/* Returns false if a signal is pending. */
static bool announce_sleep(struct wakeup *w)
{
	uint32_t state = WAKEUP_CLEAR;

	if (atomic_compare_exchange_strong(&w->state, &state, WAKEUP_SLEEPING))
		return true;
	CHECK(state == WAKEUP_SIGNALED); /* or there is a second waiter */
	return false;
}

/* Returns true if the sleep ended with neither a signal nor the timeout. */
static bool is_interrupted(struct wakeup *w, const struct timespec *timeout)
{
	const long rc = syscall(SYS_futex, &w->state, FUTEX_WAIT_PRIVATE,
				WAKEUP_SLEEPING, timeout, NULL, 0);

	if (rc && errno == ETIMEDOUT)
		return false;
	CHECK(rc == 0 || errno == EAGAIN || errno == EINTR);
	return atomic_load(&w->state) == WAKEUP_SLEEPING;
}

static bool consume_signal(struct wakeup *w)
{
	return atomic_exchange(&w->state, WAKEUP_CLEAR) == WAKEUP_SIGNALED;
}

void wakeup_wait(struct wakeup *w)
{
	if (announce_sleep(w))
		while (is_interrupted(w, NULL))
			continue;
	CHECK(consume_signal(w));
}

bool wakeup_wait_for(struct wakeup *w, int64_t timeout_us)
{
	if (timeout_us <= 0 || !announce_sleep(w))
		return consume_signal(w);
	const int64_t start_us = thread_now_us();

	for (int64_t left_us = timeout_us; left_us > 0;
	     left_us = timeout_us - (thread_now_us() - start_us)) {
		const struct timespec left = {.tv_sec = left_us / 1000000,
					      .tv_nsec =
						      left_us % 1000000 * 1000};
		if (!is_interrupted(w, &left))
			break;
	}
	return consume_signal(w);
}
