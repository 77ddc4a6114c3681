/*   PRESENT ──begin──▶ ABSENT ──unchanged for LOOK_US──▶ COVERED
 *      ▲                 │ end                              │ end
 *      ├─────────────────┘                                  ▼
 *      └───────────── the iteration has ended ────────── RECALLED */
#include "node/loop/stand_in.h"

#include <signal.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/thread_proxy.h"
#include "base/wakeup.h"

enum { LOOK_US = 100 * 1000 };
enum phase { PRESENT, ABSENT, COVERED, RECALLED, PHASE__N };

struct stand_in {
	struct loop *loop;
	pthread_t loop_thread;
	sigset_t loop_mask;
	struct thread thread;
	uint64_t absence; /* the loop thread's: a multiple of PHASE__N */
	/* The latest absence plus its phase. Changing it passes the loop on. */
	_Atomic uint64_t state;
	atomic_bool is_dormant, is_closing;
	struct wakeup wake, returned;
};

/* The kernel directs signals at the loop's thread, which cannot handle them
 * during a disk write. They stay pending until another thread unblocks them. */
static void deliver_signals(const struct stand_in *s)
{
	sigset_t own;

	CHECK(pthread_sigmask(SIG_SETMASK, &s->loop_mask, &own) == 0);
	CHECK(pthread_sigmask(SIG_SETMASK, &own, NULL) == 0);
}

static void cover(struct stand_in *s, uint64_t absence)
{
	while (atomic_load(&s->state) == absence + COVERED) {
		deliver_signals(s);
		if (!loop_run_once(s->loop))
			(void)wakeup_wait_for(&s->wake, LOOK_US);
	}
	atomic_store(&s->state, absence + PRESENT);
	wakeup_signal(&s->returned);
}

/* The flag is set before the last check, and stand_in_begin reads it after it
 * has changed the state. At least one of the two sees the other. */
static void wait_for_absence(struct stand_in *s, uint64_t seen)
{
	atomic_store(&s->is_dormant, true);
	if (atomic_load(&s->state) == seen)
		wakeup_wait(&s->wake);
	atomic_store(&s->is_dormant, false);
}

static void *stand_in_main(void *ctx)
{
	struct stand_in *s = ctx;
	uint64_t seen = 0;

	thread_act_for(s->loop_thread);
	while (!atomic_load(&s->is_closing)) {
		uint64_t state = atomic_load(&s->state);
		const uint64_t absence = state - state % PHASE__N;

		if (state != seen) {
			seen = state;
			(void)wakeup_wait_for(&s->wake, LOOK_US);
		} else if (state == absence + PRESENT) {
			wait_for_absence(s, seen);
		} else if (atomic_compare_exchange_strong(&s->state, &state,
							  absence + COVERED)) {
			cover(s, absence);
		}
	}
	return NULL;
}

int stand_in_open(struct stand_in **out, struct loop *loop, struct err *e)
{
	struct stand_in *s = mem_zero(1, sizeof(*s));

	s->loop = loop;
	s->loop_thread = pthread_self();
	CHECK(pthread_sigmask(SIG_SETMASK, NULL, &s->loop_mask) == 0);
	const int rc =
		thread_start(&s->thread, "stand-in", stand_in_main, s, e);
	if (rc) {
		free(s);
		return rc;
	}
	*out = s;
	return 0;
}

void stand_in_close(struct stand_in *s)
{
	if (!s)
		return;
	atomic_store(&s->is_closing, true);
	wakeup_signal(&s->wake);
	thread_join(&s->thread);
	free(s);
}

void stand_in_begin(struct stand_in *s)
{
	s->absence += PHASE__N;
	atomic_store(&s->state, s->absence + ABSENT);
	if (atomic_exchange(&s->is_dormant, false))
		wakeup_signal(&s->wake);
}

bool stand_in_end(struct stand_in *s)
{
	uint64_t state = s->absence + ABSENT;

	if (atomic_compare_exchange_strong(&s->state, &state,
					   s->absence + PRESENT))
		return false;
	atomic_store(&s->state, s->absence + RECALLED);
	loop_interrupt(s->loop);
	wakeup_signal(&s->wake);
	wakeup_wait(&s->returned);
	return true;
}
