/* The private state of the DLQ stage. */
#ifndef NODE_TASK_APPLY_DLQ_INTERNAL_H
#define NODE_TASK_APPLY_DLQ_INTERNAL_H

#include "node/task/apply/dlq/dlq.h"
#include "node/task/apply/dlq/retry_sample.h"

enum dlq_entry_kind {
	DLQ_REJECTED,  /* the target rejected the row */
	DLQ_FOLLOWS,   /* its key already has a dead letter */
	DLQ_DIFFERS,   /* a Difference: the target has another row */
	DLQ_OVERWRITES /* a Difference, after which the row is written */
};

/* A proposal about one row of the group. */
struct dlq_entry {
	enum dlq_entry_kind kind;
	struct apply_proposal proposal;
	size_t row;
	int code;
	char text[CONNECTOR_TEXT_MAX];
	struct value_buf existing;
	struct cargo_list cargo; /* the large values of `existing` */
	uint64_t begun_index;    /* the announcement that it named */
	/* It is a delete that follows a rejected version, and is written now as
	 * well. By the time of a replay, a cascading key change could have
	 * given the target's row another key. */
	bool is_written;
	/* These are the arguments of dlq_report_overwrite(). */
	uint32_t nth;
	struct value_buf result;
	Synod__Command__Difference__Origin origin;
	uint64_t read_index;
};

struct dlq_entries {
	struct dlq_entry *list;
	size_t n, cap, n_done;
	unsigned n_ignored; /* consecutive attempts that the ledger ignored */
	size_t *replays;    /* the placeholders in the group, in order */
	size_t n_replays, cap_replays;
};

struct auto_replay {
	bool is_on; /* there may be dead letters to replay */
	int64_t due_us, interval_us;
	int64_t busy_due_us; /* the latest due_us after a write; 0: no limit */
	uint64_t applied;    /* the checkpoint at the last scan */
	struct apply_proposal replay; /* the replay in flight */
	/* For ERR_UNFIT and ERR_REFERRED: the number of dead letters at their
	 * last replay, and the delay until the next one. */
	size_t n_unfit;
	int64_t unfit_rest_us, unfit_due_us;
	size_t n_referred;
	int64_t referred_at_us, referred_rest_us;
	bool has_written;            /* since referred_at_us */
	struct retry_sample backoff; /* for all other codes */
};

/* Tables with a skipped TRUNCATE whose notice is not stored yet. */
struct dlq_notices {
	uint32_t *table_ids;
	size_t n, cap;
	int64_t due_us; /* the last one is proposed again then */
};

struct dlq_stage {
	struct dlq_entries letters;
	struct dlq_notices notices;
	struct auto_replay auto_replay;
	/* No entry up to this one corrects a row of the full queue. */
	uint64_t looked_ahead;
};

/* -- dead_letter.c --------------------------------------------------------- */
enum ledger_parking dlq_key_state(const struct apply *a,
				  const struct apply_row *row,
				  struct bytes key);
/* Returns true if the row changes a key that has a dead letter. */
bool dlq_has_old_key(const struct apply *a, const struct apply_row *row);
/* Records that this row of the group is the placeholder of a replay. */
void dlq_note_replay(struct dlq_entries *l, size_t row);
/* Repeats dlq_check_group() for n rows that have replaced one. */
void dlq_check_inserted(struct apply *a, size_t first, size_t n);
/* Repeats it if the group has key changes, after dead letters were
 * committed. */
void dlq_recheck_moves(struct apply *a);
/* Queues the later changes of rejected rows. */
void dlq_queue_followers(struct apply *a);

/* -- auto_replay.c --------------------------------------------------------- */
void auto_replay_begin(struct auto_replay *w);
/* Schedules a scan, because there is a new dead letter. */
void auto_replay_schedule(struct apply *a);
/* Records a write, which may have removed a reference that blocked a delete. */
void auto_replay_note_write(struct apply *a);
/* Proposes to replay the dead letters whose rows are corrected later in the
 * log. A full queue then has room for the changes before that replay. */
void auto_replay_look_ahead(struct apply *a);
/* Caches the answer for one pass over many rows. Set only `a`. */
struct resync_check {
	const struct apply *a;
	bool is_known, is_pending;
};
/* Returns true if the target may have stale rows that a resynchronization, or
 * the re-sending of a skipped backlog, has yet to replace. */
bool auto_replay_awaits_resync(struct resync_check *c);
/* Caches the queued deletes for one pass over rejected rows. Set only `a`, and
 * first_index to the first entry that the pass itself queues, or UINT64_MAX. */
struct queued_deletes {
	const struct apply *a;
	bool is_known;
	uint64_t first_index;
	uint64_t first_resting_index; /* of those with ERR_REFERRED */
};
/* Returns true if the rows that block this replayed delete may have deletes of
 * their own, which are still queued. */
bool auto_replay_awaits_deletes(struct queued_deletes *q,
				const struct apply_row *row);

/* -- move.c: one-way tables ------------------------------------------------ */
/* Returns true for a MOVE whose source can read the row again. Its dead letter
 * is a placeholder for the whole row, and the old key is released at once. */
bool move_can_split(const struct apply *a, const struct apply_row *row);
/* DuckDB and search indexes get such a MOVE as a delete and a partial update.
 * Returns true for the update. The row before it is then the delete. */
bool move_is_second_half(const struct apply *a, const struct apply_row *row);
/* Returns the change to store as the dead letter of any row of the group. A
 * placeholder is a MOVE from the new key to itself, in the group's arena. */
struct bytes move_dead_letter(struct apply *a, const struct apply_row *row);
/* Turns the MOVE into a delete of its old key that names the new one. */
void move_release_key(struct apply *a, struct apply_row *row);

#endif
