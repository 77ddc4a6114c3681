/* The event loop: the thread that owns everything but the disks. Each iteration
 * polls the sockets and then runs a turn if there are notes in the mailbox, a
 * signal has arrived, or the last turn asked to be called again. All notes of
 * one poll are therefore handled by one turn. The loop measures its own lag. */
#ifndef NODE_LOOP_LOOP_H
#define NODE_LOOP_LOOP_H

#include <stdatomic.h>
#include <uv.h>

#include "base/err.h"
#include "base/histogram.h"
#include "base/mailbox.h"
#include "base/thread.h"

enum {
	/* The turn of a busy node runs at least this often, because not every
	 * deadline has a timer. */
	LOOP_TURN_MS_MAX = 10,
	/* No turn can ask for a longer sleep. */
	LOOP_SLEEP_MS_MAX = 100,
};

enum { LOOP_SIGNALS = 4 };

struct loop_hooks {
	void *ctx;
	/* Everything that waits. Returns microseconds until the next call is
	 * needed at the latest. */
	int64_t (*turn)(void *ctx);
	void (*signal)(void *ctx, int signum);
	/* After each iteration of loop_run, outside libuv. May be NULL. */
	void (*between)(void *ctx);
};

struct loop {
	uv_loop_t uv;
	uv_prepare_t prepare;
	uv_check_t check;
	uv_poll_t wake;
	int wake_fd;
	uv_timer_t timer;
	uv_signal_t signals[LOOP_SIGNALS];
	struct loop_hooks hooks;
	struct thread_owner owner;
	/* How late the timer fired, how long a turn took; microseconds. */
	struct histogram *lag_us, *turn_us;
	struct mailbox *mailbox; /* the turn empties it */
	uint64_t due_ns, due_ms; /* of the next turn; due_ms: libuv's clock */
	uint64_t sleep_ms;       /* that the last turn asked for */
	uint64_t asked_ns;       /* the last call of loop_was_stalled */
	atomic_bool is_wanted;   /* a turn, even if there are no notes */
	atomic_bool is_polling;  /* only wake_fd can end the wait early */
	bool is_open, is_stopped;
};

/* signals: LOOP_SIGNALS numbers. The caller has set the histograms and the
 * mailbox, which stay its own. */
int loop_open(struct loop *l, const struct loop_hooks *hooks,
	      const int *signals, struct err *e);
/* Ask for a turn soon. Any thread; a system call only if the loop is asleep. */
void loop_wake(void *loop);
/* The mailbox's wake function: as loop_wake, but there is no further turn if
 * the current one takes the note. */
void loop_notify(void *loop);
/* True if much more than the planned sleep has passed since the last call: the
 * process was frozen or a call blocked, so the last poll is out of date. */
bool loop_was_stalled(struct loop *l);
/* Until loop_stop. */
void loop_run(struct loop *l);
/* For stand_in.h: one iteration without `between`, or false if the loop has
 * been stopped. loop_interrupt ends its wait, from any thread. */
bool loop_run_once(struct loop *l);
void loop_interrupt(struct loop *l);
void loop_stop(struct loop *l);
/* Nobody may wake it any more. */
void loop_close(struct loop *l);

#endif
