/*
 * The rows that a target is given (apply.h). A simple target needs only the
 * first block of struct apply_row. It acts on change.op:
 *
 *   CHANGE_PUT       Inserts the row, or overwrites the one with its key.
 *                    Values that are absent are left to the target.
 *   CHANGE_PATCH     Updates the values that are present. If the row is
 *                    missing, it is rejected, or ignored if change.is_early.
 *   CHANGE_DELETE    Deletes the row, if it exists. A removal
 *                    (change_is_removal) is rejected while other rows reference
 *                    it, whatever their foreign key says.
 *   CHANGE_TRUNCATE  Deletes all rows of the table.
 *   CHANGE_READ      Inserts a loaded row if its key is missing. If the target
 *                    has other values, they are overwritten with is_authority,
 *                    and otherwise reported as APPLY_DIFFERS.
 *   CHANGE_ABSENT    The source has no such row. If the target has, it is
 *                    deleted with is_authority, and otherwise reported.
 *   CHANGE_MOVE      Changes the key from change.old_key, like a PATCH. With
 *                    change.is_key_changed it has no values, and a PUT follows.
 *
 * When a key changes, the rows that reference it follow. If a row with the new
 * key exists by then, it takes them over, and the old row is deleted. The same
 * holds for a DELETE that names a new key in change.heir.
 */
#ifndef CONNECTORS_INTERFACE_APPLY_ROW_H
#define CONNECTORS_INTERFACE_APPLY_ROW_H

#include "connectors/interface/target.h"
#include "proto/change.h"

/* What a guarded write expects the target to have under its key. */
struct apply_expected {
	/* One for each field, of which only those that value_is_told() are
	 * compared. NULL means that there is no row. */
	const struct value *values;
};

struct row_notes;

struct apply_row {
	const struct connector_table *table;
	struct change change;
	/* One for each field. Those from change.n_values on are absent. */
	const struct value *values;
	bool is_authority;
	/* The row's place in the log, which is the same on every attempt. nth
	 * counts the rows of one ordinal from 0. */
	uint64_t index;
	uint32_t ordinal, nth;
	int64_t commit_us; /* by the source's clock; 0 if unknown */

	/* -- the source transaction -- */
	enum txn_kind kind;
	uint32_t txn; /* is equal for rows committed together; 0 if unknown */
	/* All source transactions are complete after this row, as is its log
	 * entry, so a target may commit here. */
	bool is_end;
	bool is_cut;        /* the transaction spans several log entries */
	bool is_interposed; /* the row lies between such entries of another */

	/* -- what is known about the change -- */
	/* The source of a PUT inserted or replaced the row, or updated it. If
	 * neither is set, it may have done either. */
	bool is_insert, is_update;
	/* A dead letter is tried again. Unless that is automatic, an operator
	 * has approved it. */
	bool is_replay, is_automatic;
	/* With traits.wants_versions, the table as it was when the change was
	 * captured, or NULL if it is unchanged. Its fields are the first ones
	 * of `table`. It is valid until the handle is closed. */
	const struct connector_table *version;
	uint32_t revision; /* of the definition at capture; 0 if unknown */

	/* -- for a target of events; the pointers may be NULL -- */
	/* The row before the change. Unknown values are absent. */
	const struct value *old;
	const struct origin_place *origin; /* the place in the source's log */
	/* If both halves of a key change are in the group, the DELETE has the
	 * new row here, and the insert has the old one. */
	const struct value *other_half;
	/* The row after this DELETE lacks values, and takes them from it. */
	bool is_inherited;

	/* -- for a target with apply_local_changes.learn -- */
	/* According to the log, the target has the row of this PUT. If it is
	 * missing, an application has just deleted it, which is APPLY_NEWER. */
	bool is_there;
	/* This key change may be rejected as APPLY_NEWER if an application has
	 * just changed the old row. */
	bool may_stay;

	/* -- for a target with apply_local_changes.side_effects -- */
	/* If this is not NULL, the target locks the row before it writes any of
	 * the group, and rejects it as APPLY_UNEXPECTED if it differs. Only the
	 * first change of a row in a group of one call has it. */
	const struct apply_expected *expected;

	/* -- for apply_references.list_dependencies -- */
	bool lacks_value; /* another row had one of its unique values */
	bool is_unfit;    /* a value did not fit its column */

	/* -- for a target that writes in the background -- */
	/* The repair journal wants the record that this row replaces, even if
	 * Synod has written it. */
	bool wants_replaced;

	const struct row_notes *notes; /* is private to the task */
};

/* Returns the table that describes the row's values. */
static inline const struct connector_table *
apply_row_version(const struct apply_row *row)
{
	return row->version ? row->version : row->table;
}

/* Could an application on the target have deleted this loaded row since it was
 * read? A target that detects such a delete rejects the row as APPLY_NEWER,
 * even in a group with writes_over. */
bool apply_row_may_be_past(const struct apply_row *row);

/* The schema changes of one log entry, for a target of events. */
struct apply_ddl {
	const struct connector_table *table; /* any one of the same source */
	struct bytes packed;                 /* synod.ddl.Changes */
	uint64_t index;
	bool is_leading;    /* they precede the entry's rows, or else follow */
	bool is_interposed; /* as for a row */
};

#endif
