/* The read stage presents the log as this target is meant to get it. The log
 * ends where the write gate changes its mode, the changes of a held table
 * appear at their release, and erased rows and switched-off columns do not
 * appear.
 *
 *   flowing ─table error or pause─▶ held ─resumed─▶ releasing ─▶ flowing
 *
 * Invariants between two steps of a running task:
 *  1. The stage has at most one record for each held table, in the order of
 *     their IDs.
 *  2. A transaction that the write gate cuts has begun within the period.
 *  3. If flags are used, they cover the tables that the target was opened with.
 *
 * For example, entry 41 fails because a privilege on `orders` is missing.
 * holding_take_error() has the target reopened without that table, and
 * holding_step() commits a hold from entry 40 on. Entries 41 to 90 are then
 * read without their orders. After the GRANT, holding_release() commits a
 * release as entry 91, and the skipped changes are read as a part of that
 * entry. See docs/internals/design/holds.md.
 *
 * Only the task's thread may call these functions. */
#ifndef NODE_TASK_APPLY_READ_READ_H
#define NODE_TASK_APPLY_READ_READ_H

#include "cluster/core/delivery/write_gate.h"
#include "connectors/interface/apply.h"
#include "node/task/apply/context/context.h"

void read_stage_new(struct apply *a);
void read_stage_open(struct apply *a);
void read_stage_close(struct apply *a);
void read_stage_fate(struct apply *a, const struct task_fate *fate);
void read_stage_free(struct apply *a);
/* Aborts if an invariant does not hold. */
void read_stage_assert(const struct apply *a);

/* -- gate.c ---------------------------------------------------------------- */
/* Returns the entry's period, joined with its neighbors of the same mode. */
struct write_gate_period gate_period_around(const struct apply *a,
					    uint64_t index);
/* Makes that the current period, and moves apply.upto into it. */
void gate_enter_period(struct apply *a, uint64_t index);
const struct write_gate_period *gate_period(const struct apply *a);
bool gate_is_shadow(const struct apply *a);
/* Reads like holding_next_entry(), up to the end of the period. */
int gate_next_entry(struct apply *a, uint64_t after, struct task_entry *out,
		    uint64_t *upto, struct err *e);
/* Records that an unfinished source transaction began in this entry. */
void gate_note_transaction(struct apply *a, uint64_t index);
/* The log was read up to `upto`. Returns true if the period ends within a
 * source transaction. The group has then begun again without it. */
bool gate_cut_transaction(struct apply *a, uint64_t upto);
/* These return true for the entries and the changes of that transaction. */
bool gate_is_cut(const struct apply *a, uint64_t index);
bool gate_skips(const struct apply *a, uint64_t index,
		const struct delivery *d);

/* -- hold.c ---------------------------------------------------------------- */
/* Call it before the target is opened. ERR_SCHEMA names a table whose changes
 * the target must not get (proto/withheld.h). */
int holding_check_withheld(const struct apply *a, struct err *e);
/* Call it before the target is opened. ERR_SCHEMA names a table with a column
 * that is only assumed to be a renamed counter, and must not be written. */
int holding_check_assumed(const struct apply *a, struct err *e);
/* Call it before the target is closed. Returns true if the error concerns one
 * table, and the task continues without it. */
bool holding_take_error(struct apply *a, const struct err *e);
/* Commits the holds of failed tables. `floor` is the entry after which deletes
 * wait for a refill, or NULL. Returns 1 if the log must not be read yet, or an
 * error of the log. */
int holding_step(struct apply *a, const uint64_t *floor, struct err *e);
bool holding_is_retry_due(const struct apply *a);
/* Leaves the other tables their time between two retries, if the task could not
 * write for so long. */
void holding_delay_retry(struct apply *a, int64_t by_us);
/* Takes all failed tables back, and returns ERR_CLOSED. */
int holding_retry(struct apply *a, struct err *e);
/* Returns true if the target was closed a moment ago because of a hold. */
bool holding_has_reopened(const struct apply *a);
/* Fails if the target was opened without the table of a change that no hold
 * keeps. */
int holding_check_writable(struct apply *a, const struct change *c,
			   struct err *e);
/* Returns true if an entry after apply.upto is held or is a release. */
bool holding_is_active(const struct apply *a);
/* Returns true if the table has unreleased changes at this entry. */
bool holding_is_pending(const struct apply *a, uint32_t table_id,
			uint64_t index);
/* Returns the entry up to which the table is written at this checkpoint. */
uint64_t holding_position(const struct apply *a, uint32_t table_id,
			  uint64_t index);
/* Returns the last entry up to `upto` that is a hold's last step, or 0. */
uint64_t holding_last_step(const struct apply *a, uint64_t upto);

/* -- hold_read.c ----------------------------------------------------------- */
/* Reads like task_ports.next_entry, and also returns releases. */
int holding_next_entry(struct apply *a, uint64_t after, struct task_entry *out,
		       uint64_t *upto, struct err *e);
/* Reads like delivery_next(), without held and erased changes. */
int holding_next_delivery(struct apply *a, const struct task_entry *entry,
			  struct delivery_reader *r, struct delivery *out);

/* Reads the entries in (at, end]. */
struct held_reader {
	uint64_t at, end;
	uint64_t release;      /* not 0: as parts of this release */
	uint32_t next_ordinal; /* within it */
	bool is_last;          /* it ends a hold */
};

struct held_reader holding_open_release(const struct apply *a, uint64_t index);
/* Returns 1 with a borrowed entry, 0 at the end, or an error of the log. */
int holding_read(struct apply *a, struct held_reader *r, struct task_entry *out,
		 struct err *e);
/* Returns true if a released source transaction is incomplete at this entry. */
bool holding_is_cut(const struct apply *a, uint64_t index);

/* -- hold_release.c, hold_order.c ------------------------------------------ */
/* Proposes the next release, if one is due. Errors are those of the log. */
int holding_release(struct apply *a, struct err *e);
/* Returns UINT64_MAX if there is none. */
uint64_t holding_next_release(const struct apply *a, uint64_t after);
/* Looks for changes that must not overtake held ones: in the group if `rejects`
 * is NULL, and otherwise among the rejects. After ERR_CLOSED, their tables are
 * held once the target has been reopened. Other errors are the target's. */
int holding_check_order(struct apply *a, const struct apply_rejects *rejects,
			struct err *e);

/* -- pause.c: replaces holds before LEVEL_COMPLETE_LOG --------------------- */
/* Returns true if the group is to be retried up to the table's ALTER. */
bool pause_shorten_group(struct apply *a, const struct err *e);
/* Returns true if it has proposed to pause the table that the error names. */
bool pause_propose(struct apply *a, const struct err *e);
/* Returns true if the table's changes are skipped. */
bool pause_skips(const struct apply *a, uint32_t table_id);

/* -- erased.c -------------------------------------------------------------- */
/* Returns false if the change precedes the erasure of its row. Otherwise it may
 * have become a delete, which is valid until the next call. */
bool erased_admit(struct apply *a, const struct task_entry *entry,
		  struct delivery *d);
bool erased_has_rows(const struct apply *a, uint32_t table_id);

/* -- flags.c --------------------------------------------------------------- */
/* Requests a resynchronization of a table after this entry. Returns false until
 * the ledger has the request. */
typedef bool flags_resync_fn(struct apply *a, size_t place, uint64_t index,
			     const char *why);

/* Returns true if the sync has ever had a flag or a mode. */
bool flags_are_used(const struct apply *a);
/* Reduces the *n rows of apply.sent to what is switched on. Returns false if
 * `resync` did, in which case nothing may be written yet. */
bool flags_filter(struct apply *a, size_t *n, flags_resync_fn *resync);
/* Removes the fields that are off again, after quality rules have set some of
 * them to NULL. */
void flags_mask(struct apply *a, size_t n);
/* These return true if the whole table, the row's key, or any part of the row's
 * table is off at that point of the log. */
bool flags_is_table_off(struct apply *a, size_t place, uint64_t index);
bool flags_is_key_off(struct apply *a, const struct apply_row *row);
bool flags_restrict(struct apply *a, const struct apply_row *row);
/* Implements apply_setup.find_cut_overs; ctx is the task. */
void flags_find_cut_overs(void *ctx, const struct apply_row *row,
			  uint64_t *indexes);

#endif
