/* The private state of the check stage. */
#ifndef NODE_TASK_APPLY_CHECK_INTERNAL_H
#define NODE_TASK_APPLY_CHECK_INTERNAL_H

#include "cluster/core/ledger/resync/resync.h"
#include "node/task/apply/check/check.h"
#include "node/task/apply/check/sample.h"
#include "node/task/apply/check/suspicion.h"

struct restored {
	uint64_t reported;  /* an event has said that this entry was lost */
	uint64_t gap_index; /* the last gap of the target's capture */
	int64_t gap_us;     /* when that was read */
	uint64_t writer;    /* apply_setup.writer for the next session */
	/* The deadline for the capture to report the restore, or 0. */
	int64_t until_us;
	uint64_t looked;  /* the log was searched for that report up to here */
	uint64_t sought;  /* the same for restored_skip_log() */
	int64_t asked_us; /* when a broker was last flushed */
	/* The last write that check_unconfirmed() saw, and its next check. */
	uint64_t unconfirmed;
	int64_t check_us;
	bool may_be_winner; /* the sync's decision has yet to be read */
};

enum {
	MONITOR_RESEND_US = 1000 * 1000, /* a report may have been lost */
	/*
	 * If a table stays empty after this many refills, its triggers are
	 * taken to redirect the rows.
	 */
	MONITOR_REFILLS_MAX = 3,
	/* A new session inspects all tables before it writes, unless there are
	 * more than this and the last session was in use so recently. */
	MONITOR_FEW_TABLES = 64,
	MONITOR_BREAK_US = 10 * 1000 * 1000,
	/* By then apply_sight.touch has stopped moving for our own write. */
	MONITOR_QUIET_US = LIMIT_SIGHT_MS * 1000,
	/* The stored stamp while a suspicion is open. It matches no table, so
	 * the next owner of the task suspects the table, too. */
	MONITOR_SUSPECT_STAMP = INT32_MAX - 1,
	/* Likewise, for a sign that no compaction or manual edit explains. */
	MONITOR_DAMAGED_STAMP = INT32_MAX - 2,
};

struct monitor_table {
	uint32_t id;
	bool is_watched;
	/*
	 * A flag leaves part of it to another job, so foreign writes are
	 * normal.
	 */
	bool is_shared;
	struct replica_observation reported; /* what the ledger has */
	struct apply_sight seen;             /* stamp 0: nothing yet */
	struct apply_sight last; /* even if its ends were not verified */
	bool has_rows, is_cleared, must_clear_again;
	struct replica_sample sample;
	uint64_t revision; /* under which the sample was read */
	uint64_t digest;   /* of its definition, during a handover */
	struct suspicion suspicion;
	bool expects_rows;
	bool is_written, is_emptied; /* by us, since the last look */
	const char *loss;            /* not in the ledger yet; or NULL */
	bool keeps_extra;            /* the resynchronization deletes nothing */
	uint64_t loss_at;  /* last decided entry when it was noticed */
	uint64_t asked_at; /* likewise, of the last monitor_resynchronize */
	unsigned n_futile_refills;
	int64_t resume_us, rest_us; /* the sample is not checked before */
	bool is_sent;               /* rows of it are being written */
	int64_t quiet_us;        /* MONITOR_QUIET_US after the last of them */
	bool was_quiet;          /* at the last look, and ever since */
	uint64_t suspected_at;   /* last decided entry at the suspicion, or 0 */
	bool wants_verification; /* for that, and none is due already */
	/* A dead letter of the table is being written; one was written since
	 * the last replayed_step(). */
	bool is_replay_sent, is_replayed;
};

struct monitor {
	bool is_on;                   /* the target is a replica */
	bool is_compared;             /* it may be resynchronized */
	struct monitor_table *tables; /* one for each table of the task */
	size_t n, next;
	bool is_fresh;  /* it has not been inspected in this session */
	bool continues; /* that inspection skips the tables that are known */
	uint64_t answered_index; /* the last request for an inspection */
	int64_t stepped_us;      /* the last monitor_step() */
	bool has_loss;           /* a loss is not in the ledger yet */
	/* Unless skip_to is 0, the task resumes after that entry, from this
	 * checkpoint, once the loss is committed. */
	uint64_t skip_to, applied;
	int64_t due_us, report_us;    /* the next inspection and proposal */
	bool has_unread;              /* a sample has rows to read back */
	int64_t read_back_us;         /* when that is due */
	struct err problem, reported; /* of this and the last round */
};

struct sequence_check {
	int64_t due_us;
	int n_reported;            /* tables that were reported as wrong */
	char table[ERR_TABLE_MAX]; /* the first of them */
};

struct table_write_count {
	Synod__Command__Continuity__Count report; /* of the last count */
	bool is_new;        /* the ledger had another one */
	uint64_t n_foreign; /* the writes that are not of this session */
};

struct write_count {
	bool is_on;
	struct table_write_count *tables; /* one for each table of the task */
	size_t n;
	uint64_t counted_index; /* 0: this session has not counted yet */
	uint64_t count_id;      /* of a report that the ledger lacks; or 0 */
	int64_t begun_us;       /* the first attempt at this count; or 0 */
	int64_t due_us, resend_us;
};

struct check_stage {
	struct restored restored;
	struct monitor monitor;
	struct sequence_check sequences;
	struct write_count write_count;
};

/* These are the parts of check_stage_open(). */
bool monitor_open(struct apply *a, uint64_t applied);
void restored_open(struct apply *a, uint64_t applied);
void write_count_open(struct apply *a);
void write_count_free(struct write_count *x);
bool monitor_is_session_error(int code);
/* Returns ERR_CLOSED if the database was replaced or restored, or an error of
 * the session. */
int monitor_check_checkpoint(struct apply *a, struct err *e);
void monitor_free(struct monitor *x);
/* May another session go on with these observations? */
bool monitor_may_continue(const struct apply *a, const struct monitor *x);
/* When the task ends. It may empty the monitor. */
void monitor_hand_over(struct apply *a);
/* True: the empty monitor now has what the task's last run knew of the tables
 * whose definition is the same. `applied` is the target's checkpoint. */
bool monitor_take_over(struct apply *a, uint64_t applied);
/* Has the table verified early, unless the sync has no schedule. */
void monitor_suspect_table(struct apply *a, struct monitor_table *t);
/* Does that for the tables in which a cascade may have met a replayed dead
 * letter. Call it between transactions. Only errors of the session are
 * returned; after any error, the next call tries again. */
int replayed_step(struct apply *a, struct err *e);
/* Turns confirmed suspicions into losses. */
void monitor_settle_suspicions(struct apply *a);
/* Reads what the ledger has of each table. `arg` is the task. */
void monitor_read_reported(const struct kv *kv, void *arg);
/* Proposes whatever differs from that, so a lost proposal is repeated. */
void monitor_report(struct apply *a);

/* Clears the table at this place if that is due, and then sets *is_done and
 * resets *must_repeat. Call it between transactions. It may be repeated after
 * an error. */
int clearing_step(struct apply *a, size_t place, bool *is_done,
		  bool *must_repeat, struct err *e);
/* Returns true if the row repairs a SQL replica, which must then be cleared
 * again. */
bool clearing_is_repeated(const struct apply *a, const struct apply_row *row);

#endif
