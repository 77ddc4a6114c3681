/* The private state of the conflict stage. */
#ifndef NODE_TASK_APPLY_CONFLICT_INTERNAL_H
#define NODE_TASK_APPLY_CONFLICT_INTERNAL_H

#include "node/task/apply/conflict/conflict.h"

enum {
	OMIT_ROWS = 256,
	OVERWRITE_ROUNDS = 3, /* of reports; then a busy row is written */
};

/* A row that was omitted lately. */
struct omit {
	uint64_t digest; /* of its table and key */
	uint64_t upto;   /* the end of the log at that time */
	int64_t last_us;
	unsigned n; /* consecutive changes that were omitted */
	/* The last entry of which the target called an update newer, or 0; and
	 * the entry that delivered the row next, or 0. */
	uint64_t newer_index, next_index;
};

struct overwrite {
	uint64_t announced; /* the entry at which the target was opened */
	uint64_t opened_at; /* an echo beyond it shows that the capture works */
	uint64_t seen;      /* the last echo, as of looked_us */
	uint64_t gap_index; /* no echo is missing because of this gap */
	uint64_t read_index; /* it was decided before the last check */
	int64_t looked_us, echoed_us, repeated_us;
	/* Transactions since the last echo, when the first of them was noticed,
	 * and the checkpoint after the last. */
	unsigned n_unechoed;
	int64_t unechoed_us;
	uint64_t counted_index;
	bool is_stalled; /* the capture has stopped without reporting it */
	/* These sets cover the current transaction, and may be NULL. `written`
	 * has its rows so far, and their columns under backfill. `suspects` has
	 * the rows that the target has called newer. `reported` has the row
	 * versions that were already reported. */
	struct map *written;
	struct map *suspects;
	struct map *reported;
	unsigned n_rounds; /* checks of the group that led to reports */
	uint32_t n_taken;  /* numbers reports of a TRUNCATE or a cascade */
	uint64_t truncate_index; /* the last TRUNCATE that waited for an echo */
	int64_t truncate_us;     /* the end of that wait */
	bool has_read_rows;      /* the last check covered all tables */
	struct row_readers *readers; /* overwrite_read.c; may be NULL */
	struct indirect *indirect;   /* overwrite_indirect.c; may be NULL */
	/* The rows and bytes that it has reported for the transaction. */
	size_t n_indirect, indirect_bytes;
	/* Rows that a replay has written, with their next change; or NULL. */
	struct map *replayed;
	/* Hash buckets of columns in which no backfill is running. */
	uint64_t filled_columns;
	int64_t backfill_us; /* when to read them from the state again */
};

/* This covers the current transaction. */
struct guard {
	struct arena arena; /* holds the expectations of one attempt */
	/* What the last check found under each row digest, or NULL. */
	struct map *read;
	unsigned n_failures; /* attempts that met an unexpected row */
};

struct commit_barrier {
	int64_t from_us, until_us;
	int64_t heard_us; /* the position has been the same since then */
	uint64_t heard;   /* the digest of the capture's position */
	uint64_t looked;  /* newer changes up to this entry are omitted */
	bool is_missed;   /* the last wait timed out */
	/* The last wait timed out, or the target could not compare
	 * positions. */
	bool is_blind;
};

struct apply_echo {
	struct value_buf history; /* proto/echo_history.h */
	struct value_buf mark;    /* of the current transaction */
	/* The checkpoint of the last blind write to each of apply.tables, and
	 * to any of them. NULL: the target keeps no history. */
	uint64_t *blind_indexes;
	uint64_t blind_index;
	/* The wait for the target's capture. */
	int64_t deadline_us; /* 0: it is over */
	int64_t begun_us, opened_wall_us, next_write_us;
	uint64_t scanned_index;
	unsigned n_awaited; /* batches with an echo that end it */
	bool has_timed_out;
};

struct conflict_stage {
	struct omit *omits;   /* a cache of OMIT_ROWS by digest, or NULL */
	uint64_t known_index; /* see omit_note_known() */
	struct overwrite overwrite;
	struct guard guard;
	struct commit_barrier barrier;
	struct apply_echo echo;
};

void echo_free(struct apply_echo *echo);
/* Makes echo_await_capture() wait until the log has everything that the target
 * has committed by now. Returns false if that cannot be known. */
bool echo_catch_up(struct apply *a);
/* Forgets what was checked and reported for the current transaction. */
void overwrite_free(struct overwrite *o);
/* Ends the search for rows that a TRUNCATE or a cascade removes, and forgets
 * the foreign keys. */
void overwrite_close_indirect(struct apply *a);
void overwrite_close_readers(struct apply *a);

/* Returns true if a wait has timed out, and the capture has not moved since. */
bool commit_barrier_is_stalled(const struct apply *a);
/* Lists the group's rows that the target changed in the entries (after, upto].
 * Returns their number. The list lives in the group's arena. */
size_t commit_barrier_list_changed(struct apply *a, uint64_t after,
				   uint64_t upto, const size_t **rows);

/* Forgets what was read for the current transaction, and its failures. */
void guard_reset(struct guard *guard);
/* Makes the next attempt expect this row, which is empty if it is missing. */
void guard_note_read(struct apply *a, const struct apply_row *row,
		     struct bytes existing);
/* Returns true if the group's rows have changed too often to be guarded. */
bool guard_has_given_up(const struct apply *a);
/* May the row make a foreign key change other rows? */
bool guard_may_cascade(const struct apply_row *row);
/* Returns true if the target should have the row that this change was made
 * from, but has `existing`. follows_delete: an earlier row may cascade. */
bool guard_is_unexpected(struct apply *a, const struct apply_row *row,
			 struct bytes existing, bool follows_delete);

/* Notes that the target may no longer report the local changes up to this entry
 * as newer. The log is asked instead for every group that ends before it. */
void omit_note_known(struct apply *a, uint64_t index);

/* These are the parts of conflict_omit_known() and conflict_retry(). */
void stale_read_exclude(struct apply *a);
void omit_known(struct apply *a);
bool stale_read_retry(struct apply *a, const struct apply_rejects *rejects);
bool guard_retry(struct apply *a, const struct apply_rejects *rejects);
bool omit_retry(struct apply *a, const struct apply_rejects *rejects);
bool omit_retry_adapter(struct apply *a, struct apply_rejects *rejects);

/* Omits these rows of the group. If one of them cannot be omitted, the next
 * attempt overwrites whatever remains. Returns true if n is not 0. */
bool omit_rows(struct apply *a, const size_t *rows, size_t n);
/* These return true if any row of the group, or this row, may be omitted. */
bool omit_is_on(const struct apply *a);
bool omit_may(const struct apply *a, const struct apply_row *row);
/* Returns true if the row is sent again after the target called it newer. */
bool omit_is_resent(struct apply *a, const struct apply_row *row);

#endif
