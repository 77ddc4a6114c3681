/* Measures how long an apply task has made no progress. The clock runs unless
 * there is evidence against a stall: a result, or work that leads to one and is
 * not being repeated in vain. A retry continues the time of the attempts that
 * failed before it. The task's thread owns it, and any thread may read
 * since_us. */
#ifndef NODE_TASK_APPLY_CONTEXT_STALL_H
#define NODE_TASK_APPLY_CONTEXT_STALL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A large transaction can take several passes although nothing is wrong. */
enum { STALL_PASSES = 3 };
/* An API may take this long for one row, because of its rate limit, a slow
 * request or a listing that lags. */
enum { STALL_AWAIT_US = 60 * 1000 * 1000 };

struct stall {
	_Atomic int64_t since_us; /* 0: the clock is stopped */
	/* Since the last result: abandoned passes, and the units of work in the
	 * current pass and in the longest of them. */
	uint64_t n_passes, n_work, n_work_max;
	int64_t awaited_us; /* since when the target has said "not yet"; or 0 */
	/* When the first attempt that failed since the last result stopped
	 * making progress; or 0. */
	int64_t failed_us;
	bool is_retrying; /* it has not yet got further than those attempts */
};

static inline void stall_start(struct stall *s, int64_t now_us)
{
	if (!atomic_load(&s->since_us))
		atomic_store(&s->since_us, now_us);
}

/* Changes were delivered, or none are due. */
static inline void stall_reset(struct stall *s)
{
	s->n_passes = s->n_work = s->n_work_max = 0;
	s->awaited_us = s->failed_us = 0;
	s->is_retrying = false;
	atomic_store(&s->since_us, 0);
}

/* An attempt has failed, and another one will follow. */
static inline void stall_note_failure(struct stall *s, int64_t now_us)
{
	stall_start(s, now_us);
	if (!s->failed_us)
		s->failed_us = atomic_load(&s->since_us);
	s->is_retrying = true;
	atomic_store(&s->since_us, s->failed_us);
}

/* The task is in an expected wait, which delivers nothing. */
static inline void stall_excuse(struct stall *s)
{
	if (!s->is_retrying)
		atomic_store(&s->since_us, 0);
}

/* The target has the group, and reports neither progress nor an error. */
static inline void stall_note_wait(struct stall *s, int64_t now_us)
{
	if (!s->awaited_us)
		s->awaited_us = now_us;
	if (now_us - s->awaited_us < STALL_AWAIT_US)
		stall_excuse(s);
	else if (!s->is_retrying)
		atomic_store(&s->since_us, s->awaited_us);
}

/* A part of the next transaction was read or written, and is not committed. */
static inline void stall_note_work(struct stall *s)
{
	const bool is_new = ++s->n_work > s->n_work_max;

	if (is_new)
		s->is_retrying = false;
	if (is_new || s->n_passes < STALL_PASSES)
		stall_excuse(s);
}

/* That work was discarded. */
static inline void stall_note_restart(struct stall *s)
{
	s->n_passes += s->n_work > 0;
	if (s->n_work > s->n_work_max)
		s->n_work_max = s->n_work;
	s->n_work = 0;
}

#endif
