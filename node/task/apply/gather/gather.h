/* The gather stage decides what goes into the next target transaction, and
 * when. It fills the group with whole source transactions. Changes that are not
 * due wait in the log and nowhere else.
 *
 *   empty ─▶ filling ─full, or the log ends─▶ ready ─committed─▶ empty
 *     │         └─too large─▶ scanning for the end ─▶ one piece at a time
 *     └─a batch is scheduled─▶ waiting ─due─▶ merging ───────▲
 *
 * Invariants between two steps of a running task:
 *  1. The complete transactions are a prefix of the group's rows.
 *  2. Only a large transaction has an end, or pieces in the target. It has no
 *     pieces there once it is rolled back.
 *  3. A net batch exists exactly while one is read or written.
 *
 * For example, entries 41 and 42 have complete transactions, and 43 has the
 * first segment of another. gather_group() reads all three and reaches the end
 * of the log. It returns the rows of 41 and 42, and reads 43 again for the next
 * group, so that complete transactions never wait for an incomplete one.
 *
 * Only the task's thread may call these functions. */
#ifndef NODE_TASK_APPLY_GATHER_GATHER_H
#define NODE_TASK_APPLY_GATHER_GATHER_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void gather_stage_new(struct apply *a);
void gather_stage_open(struct apply *a);
void gather_stage_close(struct apply *a);
void gather_stage_free(struct apply *a);
/* Aborts if an invariant does not hold. */
void gather_stage_assert(const struct apply *a);

/* Reads the log into the group. Returns 1 if group.n_complete rows, possibly
 * none, are ready to be written, and 0 if nothing is due or complete. *has_more
 * says that the log was not read to its end. ERR_NOTFOUND means that the log no
 * longer has the next entry. */
int gather_group(struct apply *a, bool *has_more, struct err *e);
/* Returns how long changes are delayed on purpose, or 0. */
int64_t gather_delay_us(const struct apply *a);
/* Returns true if the waiting changes are not due yet. */
bool gather_is_deferred(const struct apply *a);
/* Returns a number that changes whenever something was read that the next write
 * needs. */
uint64_t gather_work_done(const struct apply *a);
/* Returns true if changes are neither delayed nor merged. */
bool gather_is_streaming(const struct apply *a);
/* Returns true if a rejected row lacks its parent, and the group first takes
 * more of the log, where the parent may be. */
bool gather_extend(struct apply *a, const struct apply_rejects *rejects,
		   int64_t took_us);
/* Records that the transaction is committed. */
void gather_written(struct apply *a);

/* -- entry.c, ddl.c -------------------------------------------------------- */
/* Adds an entry to the group. Returns the number of its rows, or an error. */
int gather_add_entry(struct apply *a, const struct task_entry *entry,
		     struct err *e);
/* Lists the group's schema changes in *out, for an event target. */
void ddl_fill(struct apply *a, struct apply_group *out);

/* -- piece.c: ERR_LIMIT means too many dead letters in one transaction ----- */
/* Returns true if another piece follows the current group. */
bool piece_has_next(const struct apply *a);
/* Moves on to that piece, after n rows of this one were written. */
int piece_written(struct apply *a, size_t n, struct err *e);
/* Returns to the first piece, without the rows that have dead letters. */
int piece_restart(struct apply *a, struct err *e);

/* -- load_txn.c, interval.c: true means that the group begins again -------- */
/* Makes the rest of a load one transaction if it violates a multi-row rule. */
bool load_txn_begin(struct apply *a, const struct apply_rejects *rejects);
/* Returns to small transactions after the commit of such a load has failed. */
bool load_txn_give_up(struct apply *a);
/* Does the same for an interval whose rows were rejected once too often. */
bool interval_give_up(struct apply *a);

/* -- schedule.c, net.c ----------------------------------------------------- */
/* Returns true if the task switches to net batches when it is far behind. */
bool schedule_has_fallback(const struct apply *a);
/* Returns the time from which a change with this commit time counts as late.
 * Waiting by choice is not lag. */
int64_t schedule_late_us(const struct apply *a, int64_t stamp_us);

enum net_phase { NET_OFF, NET_READING, NET_WRITING };

enum net_phase net_current_phase(const struct apply *a);
/* Call it if a row was rejected. Returns true if the row was part of a net
 * batch. The target must then be reopened, and the entries are written in
 * order. */
bool net_give_up(struct apply *a, const char *why);

/* -- constraints.c --------------------------------------------------------- */
struct table_constraints {
	bool is_known;       /* otherwise all of the following are false */
	bool has_unique;     /* besides the key */
	bool has_references; /* it has a foreign key */
	bool needs_deletes;  /* even of a row that is inserted again */
};

/* Returns what was last read about the table at this place. */
struct table_constraints constraints_of_table(const struct apply *a,
					      size_t place);
/* Reads the constraints, but only so often that this takes a small share of the
 * task's time, also if it fails. No net batch may be using them. */
void constraints_refresh(struct apply *a);

#endif
