#include "bench/pace.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/thread.h"

struct writer {
	const struct pace *spec;
	struct thread thread;
	int64_t begin_us;
	_Atomic int64_t *confirmed_us;
	atomic_uint_fast64_t n_confirmed;
	atomic_bool is_done;
	struct err why;
};

static int64_t due_us(const struct writer *w, uint64_t i)
{
	return w->begin_us + (int64_t)(i * 1000000 / w->spec->rate);
}

static void sleep_until(int64_t at_us)
{
	const struct timespec t = {.tv_sec = (time_t)(at_us / 1000000),
				   .tv_nsec = at_us % 1000000 * 1000};

	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL))
		;
}

static bool pace_is_over(const struct pace *p)
{
	return p->is_over && atomic_load(p->is_over);
}

static void *pace_writer(void *ctx)
{
	struct writer *w = ctx;
	const struct pace *p = w->spec;
	const struct clock clock = clock_system();
	char sql[256];

	for (uint64_t i = 0; i < p->n; i++) {
		snprintf(sql, sizeof(sql), "%s%" PRIu64 "%s", p->insert,
			 p->first_id + i, p->rest);
		sleep_until(due_us(w, i));
		if (pace_is_over(p) || side_run(p->from, sql, &w->why))
			break;
		atomic_store(&w->confirmed_us[i], clock_mono_us(&clock));
		atomic_store(&w->n_confirmed, i + 1);
	}
	atomic_store(&w->is_done, true);
	return NULL;
}

/* A row may be seen before its writer has heard of it: that is no delay. */
static void note_rows(const struct writer *w, uint64_t from, uint64_t to,
		      struct latency *out, int64_t seen_us)
{
	for (uint64_t i = from; i < to; i++) {
		int64_t confirmed = atomic_load(&w->confirmed_us[i]);
		bool is_behind = confirmed && seen_us > confirmed;
		latency_add(out,
			    is_behind ? (uint64_t)(seen_us - confirmed) * 1000
				      : 0);
	}
}

/* Their own time is the floor of what can be seen. */
static int watch_rows(const struct writer *w, struct latency *out,
		      struct err *e)
{
	const struct clock clock = clock_system();
	const struct pace *p = w->spec;
	int64_t until = due_us(w, p->n) + PACE_LATE_MS * 1000LL;
	uint64_t n_seen = 0;

	for (;;) {
		/* Asked before the look: what was confirmed by then is there to
		 * be seen. */
		bool is_done = atomic_load(&w->is_done);
		int64_t highest;
		int rc = p->look ? p->look(p->ctx, &highest, e)
				 : side_number(p->to, p->highest, &highest, e);
		int64_t now_us = clock_mono_us(&clock);
		if (rc)
			return rc;
		uint64_t n = highest < (int64_t)p->first_id
				     ? 0
				     : (uint64_t)highest - p->first_id + 1;
		if (n > n_seen) {
			note_rows(w, n_seen, n, out, now_us);
			n_seen = n;
		}
		uint64_t n_confirmed = atomic_load(&w->n_confirmed);
		if (is_done && n_seen >= n_confirmed)
			return 0;
		if (now_us > until)
			return err_set(e, ERR_TIMEOUT,
				       "%" PRIu64 " of %" PRIu64
				       " rows arrived",
				       n_seen, n_confirmed);
		if (p->look_us)
			sleep_until(now_us + p->look_us);
	}
}

int pace_run(const struct pace *p, struct latency *out, uint64_t *n_written,
	     struct err *e)
{
	const struct clock clock = clock_system();
	struct writer w = {.spec = p,
			   .begin_us = clock_mono_us(&clock) + 100000};

	latency_clear(out);
	*n_written = 0;
	w.confirmed_us = mem_zero(p->n, sizeof(*w.confirmed_us));
	int rc = thread_start(&w.thread, "pace", pace_writer, &w, e);
	if (rc == 0)
		rc = watch_rows(&w, out, e);
	thread_join(&w.thread);
	*n_written = atomic_load(&w.n_confirmed);
	free(w.confirmed_us);
	if (rc == 0 && w.why.code)
		rc = err_set(e, w.why.code, "%s", w.why.text);
	return rc;
}
