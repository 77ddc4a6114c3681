/* The refill stage delivers a table that its source empties and reloads as only
 * the rows that changed (docs/internals/design/refill.md). While a table is
 * *open*, its deletes are deferred, and all keys that are written are recorded.
 * Its *sweep* deletes the rows that did not return, and closes it.
 *
 * A *window* is the range of the log that becomes one target transaction. It is
 * scanned before it is written:
 *
 *   ready ─▶ count changes ─▶ read the target's keys ─▶ record keys ─▶ ready
 *
 * Invariants between two steps of a running task:
 *  1. While a table is open, there is a floor, and it is not later than the
 *     progress from before that table was opened.
 *  2. Only a window that is completely scanned is written or has a sweep.
 *  3. The target is read only in the phase for that.
 *
 * For example, a replica has rows 1, 2 and 3, to which a local table refers.
 * Entry 50 truncates the table: it is opened, and nothing is deleted. Entry 51
 * inserts 1 and 2, which overwrite only what differs. After a pause, the sweep
 * deletes 3. None of this is stored. Until the sweep, the task reports no
 * progress beyond the *floor*, entry 49, so a new owner scans 50 and 51 again
 * and reaches the same state.
 *
 * Only the task's thread may call these functions. */
#ifndef NODE_TASK_APPLY_REFILL_REFILL_H
#define NODE_TASK_APPLY_REFILL_REFILL_H

#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void refill_stage_new(struct apply *a);
/* Call it after apply.upto has been set from the target's checkpoint. */
void refill_stage_open(struct apply *a);
/* Forgets everything except the floor. */
void refill_stage_close(struct apply *a);
void refill_stage_free(struct apply *a);
/* Aborts if an invariant does not hold. */
void refill_stage_assert(const struct apply *a);

/* -- status.c -------------------------------------------------------------- */
/* Returns false for a target that gets every delete at once. */
bool refill_is_enabled(const struct apply *a);
bool refill_has_open_table(const struct apply *a);
/* Returns true while a window is scanned. It must not grow meanwhile. */
bool refill_is_scanning(const struct apply *a);
/* Returns the last entry that was scanned. */
uint64_t refill_scan_index(const struct apply *a);
/* Returns true if the current window includes a sweep. */
bool refill_has_sweep(const struct apply *a);
/* Returns true if no table is open, being scanned, or about to be truncated. */
bool refill_is_idle(const struct apply *a);
/* These add the conditions for sending a group ahead of its turn. */
bool refill_allows_pipeline(const struct apply *a);
bool refill_allows_speculation(const struct apply *a);
/* Returns true if the table's sweep is part of a resynchronization. */
bool refill_is_resync(const struct apply *a, size_t place);
/* Returns the floor, or NULL if no delete is deferred. */
const uint64_t *refill_floor(const struct apply *a);
/* Implements apply_progress(). */
void refill_progress(const struct apply *a, uint64_t *applied, uint64_t *upto);
/* Returns the place of the newest table that has the same rows and keys in the
 * target as this one. A change of the definition gives a table a new ID. */
size_t refill_successor(const struct apply *a, size_t place);

/* -- refill.c -------------------------------------------------------------- */
/* Moves the floor into the period of the write gate that was just entered. */
void refill_enter_period(struct apply *a);
/* Counts a change of the window that is being gathered. */
void refill_count_change(struct apply *a, const struct change *c);
/* These save and restore the count of deletes, for a group that is dropped. */
uint64_t refill_delete_count(const struct apply *a);
void refill_set_delete_count(struct apply *a, uint64_t n);
/* Scans the window that ends with this entry, which may be empty. Returns 0 to
 * be called again, or 1 when the window may be written. If it has a sweep, it
 * has then become a large transaction. */
int refill_step(struct apply *a, uint64_t end, struct err *e);
/* Returns true if the row is left to a sweep, or is a delete that is spared. */
bool refill_defers(const struct apply *a, const struct apply_row *row);
/* Returns true for a MOVE whose new key may belong to a row that is not swept
 * yet. A DELETE of that key must precede it, with its index and ordinal. */
bool refill_frees_key(const struct apply *a, const struct apply_row *row);
/* Turns the PUTs of open tables among n rows of apply.sent into READs, which
 * the target writes only if they differ. */
void refill_skip_unchanged(struct apply *a, size_t n);
/* Returns true if deferred deletes caused the rejects, and the window is
 * written again in another order. */
bool refill_reorder(struct apply *a, const struct apply_rejects *rejects);
/* Returns true if the sweep may have caused them. It then follows the window in
 * transactions of its own. */
bool refill_separate_sweep(struct apply *a,
			   const struct apply_rejects *rejects);
/* Records that the window is committed. */
void refill_written(struct apply *a, bool was_status_cleared);

/* -- lookahead.c: for targets that may commit a refill in parts ------------ */
/* Call it before refill_step(). Returns 1 when it is known which of the rows
 * that the window removes are written again, and 0 to be called again: at once
 * if *has_more, and otherwise when the log has grown. */
int refill_look_ahead(struct apply *a, uint64_t end, bool *has_more,
		      struct err *e);
/* Returns false if refill_rewrites() is false for every row. */
bool refill_has_rewrites(const struct apply *a);
/* Implements apply_group.is_refilled. */
bool refill_rewrites(const void *apply, const struct apply_row *removal,
		     struct bytes key);

/* -- group_deletes.c ------------------------------------------------------- */
/* Returns true if the group neither inserts a row that it has deleted, nor
 * might empty a table whose deletes would wait for a refill. */
bool refill_has_ordinary_deletes(const struct apply *a);

/* -- deadline.c ------------------------------------------------------------ */
/* Returns true if the table's deletes may wait for a later transaction. The
 * foreign keys must have been read. */
bool refill_may_wait(const struct apply *a, size_t place);
/* Returns the time without inserts after which a reload counts as finished. */
int64_t refill_pause_us(const struct apply *a);
/* Gives up the open tables and the floor at a switch of the mode. */
void refill_abandon(struct apply *a);

/* -- deletes.c: the sweep as pieces of a large transaction ----------------- */
/* Starts again after the last deletes that were committed. */
void deletes_rewind(struct apply *a);
/* These add as many deletes to the group as fit: those that precede the
 * window's own rows, and those that follow them. */
int deletes_add_leading(struct apply *a, struct err *e);
int deletes_add_trailing(struct apply *a, struct err *e);
/* These return true while more of each kind are left. */
bool deletes_have_leading(const struct apply *a);
bool deletes_have_trailing(const struct apply *a);
/* Returns true if each piece is committed separately. */
bool deletes_are_separate(const struct apply *a);
/* Records such a commit. */
void deletes_committed(struct apply *a);

#endif
