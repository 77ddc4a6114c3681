/* Measures how long an apply task has made no progress. The clock runs unless
 * there is evidence against a stall: a result, or work that leads to one and is
 * not being repeated in vain. The task's thread owns it, and any thread may
 * read since_us. */
#ifndef NODE_TASK_APPLY_STALL_H
#define NODE_TASK_APPLY_STALL_H

#include <stdatomic.h>
#include <stdint.h>

/* A large transaction can take several passes although nothing is wrong. */
enum { STALL_PASSES = 3 };

struct stall {
	_Atomic int64_t since_us; /* 0: the clock is stopped */
	/* Since the last result: abandoned passes, and the units of work in the
	 * current pass and in the longest of them. */
	uint64_t n_passes, n_work, n_work_max;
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
	atomic_store(&s->since_us, 0);
}

/* A part of the next transaction was read or written, and is not committed. */
static inline void stall_note_work(struct stall *s)
{
	if (++s->n_work > s->n_work_max || s->n_passes < STALL_PASSES)
		atomic_store(&s->since_us, 0);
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
