/* The DLQ stage turns rows that cannot be written into dead letters, keeps
 * later changes of the same keys behind them, and replays them. A row leaves
 * the group only after the ledger has its dead letter, because the checkpoint
 * will pass it.
 *
 *   in the group ─rejected, or its key is queued─▶ proposed ─decided─▶ excluded
 *
 * Invariants between two steps of a running task:
 *  1. The stage is pending exactly while a proposal is undecided.
 *  2. The row of such a proposal is still in the group.
 *
 * For example, the target rejects order 7 because its customer is missing.
 * dlq_take_rejects() notes that, dlq_commit() commits the dead letter, and the
 * group is written without the row. When order 7 changes again,
 * dlq_check_group() queues that change too. Once the customer has arrived,
 * auto_replay_step() proposes a replay, and dlq_expand_replays() puts the
 * queued changes into the group of that entry.
 *
 * Only the task's thread may call these functions. */
#ifndef NODE_TASK_APPLY_DLQ_DLQ_H
#define NODE_TASK_APPLY_DLQ_DLQ_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void dlq_stage_new(struct apply *a);
void dlq_stage_open(struct apply *a);
void dlq_stage_fate(struct apply *a, const struct task_fate *fate);
void dlq_stage_free(struct apply *a);
/* Aborts if an invariant does not hold. */
void dlq_stage_assert(const struct apply *a);
/* Forgets the proposals for the current group. */
void dlq_clear(struct apply *a);
/* Returns true if there are proposals that the ledger has not decided. */
bool dlq_is_pending(const struct apply *a);
/* Returns true if there have been any since dlq_clear(). */
bool dlq_has_proposals(const struct apply *a);
/* Returns ERR_LIMIT, with a message that begins with `why`, if the ledger has
 * ignored several attempts in a row. The count then starts again, and the
 * dead letters that later entries correct are replayed to make room. */
int dlq_check_capacity(struct apply *a, const char *why, struct err *e);
/* Records that a transaction with n rows was committed. */
void dlq_written(struct apply *a, uint64_t n);

/* -- dead_letter.c, commit.c ----------------------------------------------- */
/* Finds the rows of a new group whose keys have dead letters. */
void dlq_check_group(struct apply *a);
/* Makes dead letters or differences of the rejected rows of apply.sent. */
void dlq_take_rejects(struct apply *a, const struct apply_rejects *rejects);
/* Proposes a notice of possible loss for each rejected TRUNCATE event. Returns
 * true when all are stored. */
bool dlq_commit_notices(struct apply *a);
/* Returns true if this key has a dead letter that is not being replayed. */
bool dlq_has_key(const struct apply *a, const struct apply_row *row,
		 struct bytes key);

struct overwritten {
	struct bytes existing; /* the target's row as a READ, or empty */
	/* If not empty, the ledger gets this in place of the group's change. */
	struct bytes result;
	Synod__Command__Difference__Origin origin;
};

/* Reports to the ledger what this row of the group, the nth of its entry, will
 * overwrite. The target was read after entry read_index was decided. */
void dlq_report_overwrite(struct apply *a, size_t row, uint32_t nth,
			  const struct overwritten *report,
			  uint64_t read_index);
/* Sends the proposals, and excludes the rows that the ledger has accepted.
 * Returns true when none is pending. */
bool dlq_commit(struct apply *a);

/* -- replay.c, auto_replay.c ----------------------------------------------- */
/* Replaces the placeholders of replays by the queued changes, which may need
 * new dead letters. No proposal may be pending, because it could belong to one
 * of the replayed keys. Errors are those of the log. */
int dlq_expand_replays(struct apply *a, struct err *e);
/* Between two groups, proposes to replay the dead letters whose obstacle is
 * gone. Errors are the target's. */
int auto_replay_step(struct apply *a, struct err *e);
/* Shortens a wait so that the next such step is on time. */
int64_t auto_replay_wait_us(const struct apply *a, int64_t wait_us);
/* Stops these steps until the target is opened again. */
void auto_replay_stop(struct apply *a);

/* -- move.c ---------------------------------------------------------------- */
/* Returns true for the first half of a bidirectional key change that must not
 * be written without the second. This reads the state. */
bool move_is_linked(const struct apply *a, const struct apply_row *row);
/* Returns the first row after the first half `at`, within the same entry, that
 * has the new key. Returns 0 if there is none. */
size_t move_find_arrival(const struct apply *a, size_t at);

/* -- truncate.c ------------------------------------------------------------ */
/* Replaces a rejected TRUNCATE by a delete of each row. Returns 1 if the group
 * is to be written again, and 0 if there is no TRUNCATE that can be
 * replaced. */
int truncate_expand(struct apply *a, const struct apply_rejects *rejects,
		    struct err *e);

#endif
