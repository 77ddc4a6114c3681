/* The private state of the write stage. */
#ifndef NODE_TASK_APPLY_WRITE_INTERNAL_H
#define NODE_TASK_APPLY_WRITE_INTERNAL_H

#include <pthread.h>

#include "connectors/interface/apply.h"
#include "node/task/apply/write/write.h"

/* One attempt to write a group. */
struct write_attempt {
	struct apply_group group; /* as it was sent */
	int64_t from_us;
};

struct speculation {
	uint64_t index, term; /* of the last entry that was considered */
	uint64_t n_deletes;   /* refill_delete_count() without the group */
	int64_t until_us;     /* the deadline for the decision */
	int64_t pause_us;     /* after the last rollback */
	int64_t resume_us;    /* the end of that pause */
	unsigned n_declined;  /* consecutive entries that did not qualify */
};

struct pipeline {
	int64_t until_us;          /* when it must drain */
	struct target_group other; /* the group after the unconfirmed one */
};

struct span_progress {
	uint64_t refused; /* the entry that the target could not copy */
	uint64_t ahead;   /* the newest span that may be in progress */
	bool is_open;     /* the connector may have sessions for spans */
	int64_t used_us;
};

enum { LOAD_SESSIONS_MAX = 16 };

/* A measurement of the rate of a load. */
struct load_trial {
	int64_t from_us; /* 0: it has not begun */
	uint64_t n_rows;
	bool is_parallel;
};

struct parallel_load {
	pthread_mutex_t lock; /* protects n_sessions from an interrupt */
	struct load_session *sessions[LOAD_SESSIONS_MAX];
	size_t n_sessions;
	uint64_t last_count; /* write_count_index() when they were opened */
	uint64_t n_rows;     /* that the task has got from loads */
	int64_t used_us;
	struct load_trial trial;
	double serial_rate; /* in rows for each microsecond */
	bool was_parallel;  /* the previous group */
	/* Groups that are still to be written on one session, and how many that
	 * were when the sessions last failed or gained nothing. */
	size_t n_serial_left, n_serial_last;
};

/* What the earlier pieces of a large transaction have shown. */
struct cascade_watch {
	bool has_parent;         /* one had a change that may cascade */
	bool is_sending_parent;  /* so has the current one */
	struct table_keys *keys; /* of the keyless tables; NULL until needed */
	bool is_unknown;         /* they could not be read */
	struct arena arena;      /* exists while there are keys */
};

enum { REMEDY_MISSING_MAX = 256, REMEDY_REQUIRED_MAX = 64 };

/* What rejections have shown about the current transaction, large or small. */
struct remedies {
	uint64_t serial;         /* large.serial */
	bool has_awaited_schema; /* the target had time for migrations */
	/* Deletes of rows that are inserted again were written, and one was
	 * rejected (key_change.c). */
	bool has_optional_deletes, omits_optional_deletes;
	/* An absent value was rejected (absent.c). The target lacks the
	 * `missing` rows, and nothing can fill the `required` columns. */
	bool avoids_absent;
	uint64_t missing[REMEDY_MISSING_MAX];
	size_t n_missing;
	uint64_t required[REMEDY_REQUIRED_MAX];
	size_t n_required;
};

struct write_stage {
	struct remedies remedies; /* use write_remedies() */
	enum write_flight flight;
	struct write_attempt attempt; /* the latest, which may be in flight */
	struct err obstacle;          /* reported for an asynchronous write */
	struct speculation speculation;
	struct pipeline pipeline;
	struct span_progress spans;
	struct parallel_load load;
	struct cascade_watch cascades;
	bool is_fresh; /* the target was reopened for the current group */
	uint64_t schema_generation; /* for task_ports.await_schema */
	int64_t large_us;           /* the last write since a large one, or 0 */
};

/* Returns those of the current transaction. */
static inline struct remedies *write_remedies(const struct apply *a)
{
	struct remedies *r = &a->write->remedies;

	if (r->serial != a->large.serial)
		*r = (struct remedies){.serial = a->large.serial};
	return r;
}

static inline struct write_result write_waits(int64_t wait_us)
{
	return (struct write_result){.action = WRITE_WAIT, .wait_us = wait_us};
}

static inline struct write_result write_reopens(void)
{
	return (struct write_result){.action = WRITE_REOPEN};
}

static inline struct write_result write_fails(void)
{
	return (struct write_result){.action = WRITE_FAIL};
}

/* -- write.c, answer.c ----------------------------------------------------- */
/* Prepares a group that needs no lookup, rule or expression. Returns false if
 * the target would not accept one of its rows. */
bool write_prepare_plain(struct apply *a, struct apply_group *out);
/* Handles the result of the latest attempt, and clears the rejects. */
struct write_result write_take_answer(struct apply *a, int code,
				      struct apply_rejects *rejects,
				      struct err *e);
/* Returns true if the rejected group belongs to a net batch, which is given up.
 * The target must then be reopened. */
bool write_abandon_net_batch(struct apply *a,
			     const struct apply_rejects *rejects,
			     const struct err *e);
/* Records that the target has committed n rows, which were sent at from_us. */
void write_end_group(struct apply *a, size_t n, int64_t from_us);

/* -- steps on the first n rows of apply.sent ------------------------------- */
/* Puts the deletes of keyless tables before the changes of their transaction
 * that may cascade to them. Returns the new count. */
size_t keyless_cascade_reorder(struct apply *a, size_t n);
/* Has a keyless table reloaded if such a change was in an earlier piece.
 * Returns false until the ledger has that request. */
bool keyless_cascade_check(struct apply *a, size_t n);
/* Records that the piece which was checked last is now an earlier one. */
void keyless_cascade_written(struct cascade_watch *w);
void keyless_cascade_clear(struct cascade_watch *w);
/* In each run of changes to a keyless table, cancels an insert against a delete
 * of the same row, and puts the other deletes first. Returns the new count. */
size_t keyless_net(struct apply *a, size_t n);
/* Joins the halves of key changes for a database. Returns the new count. */
size_t key_changes_join(struct apply *a, size_t n);
/* Gives the second halves their old key for an event target. */
void key_events_link(struct apply *a, size_t n);
/* A database checks NOT NULL before it finds that an upsert's row exists.
 * Returns true if such rows were rejected, and the group is to be written
 * again. */
bool absent_retry(struct apply *a, const struct apply_rejects *rejects);
/* After that, turns such updates into partial ones, and gives new rows the
 * initial values. A row that still lacks a required value is tried as an
 * update, even if it is new to its source. */
void absent_avoid(struct apply *a, size_t n);

/* -- groups in flight ------------------------------------------------------ */
struct write_result async_step(struct apply *a, struct err *e);
/* Sends the latest attempt without waiting. Returns like target_send(). */
int pipeline_begin(struct apply *a, struct err *e);
/* Confirms one group, after it has sent the next one if it can. */
struct write_result pipeline_step(struct apply *a, struct err *e);
/* Returns like commit_barrier_step(). */
int speculation_step(struct apply *a, int64_t *wait_us, struct err *e);

/* -- parallel_load.c ------------------------------------------------------- */
void parallel_load_init(struct parallel_load *p);
void parallel_load_free(struct parallel_load *p);
/* Returns like target_write(), or APPLY_DECLINED if the group is still to be
 * written. Some of its loaded rows may then be in the target already. */
int parallel_load_write(struct apply *a, const struct apply_group *g,
			struct apply_rejects *rejects, struct err *e);

/* -- plain.c --------------------------------------------------------------- */
/* Returns true if no mode changes how the task reads or writes a group. */
bool plain_is_task(const struct apply *a);
/* Returns true if the entry has only whole transactions, and at most n_max rows
 * for the task, all of them plain. */
bool plain_is_entry(const struct apply *a, const struct task_entry *entry,
		    size_t n_max);
/* Returns true if no row of the group has a dead letter, is paused or needs a
 * lookup. Unlike the others, this depends on the state. */
bool plain_is_group(struct apply *a);

#endif
