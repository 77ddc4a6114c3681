/* Shared by the files that report the rows which a group is about to replace.
 */
#ifndef NODE_TASK_APPLY_CONFLICT_OVERWRITE_H
#define NODE_TASK_APPLY_CONFLICT_OVERWRITE_H

#include "node/task/apply/conflict/internal.h"
#include "node/task/apply/dlq/dlq.h"

/* Why the target may hold writes that the log does not know. */
enum overwrite_risk {
	RISK_UNKNOWN,
	RISK_NONE,
	RISK_LOADING,
	RISK_UNPROVEN, /* the capture may turn out to have a gap */
	RISK_SOURCE,   /* the source of the row has a gap */
	RISK_GAP       /* the capture has one */
};

/* These stand in place of a field's position. */
enum {
	ANY_FIELD = -1,
	ROW_CHANGED = -2,
	ROW_DELETED = -3,
	ROW_MOVED = -4,
	ROW_REMOVED = -5,
	ROW_KEYED = -6
};

/* What the target has under the key of a row of the group. */
struct overwrite_found {
	bool is_read; /* false: that is unknown */
	/* A READ in the form of the log, or empty if there is no row. */
	struct value_buf existing;
};

/* One check of the rows of a group. */
struct overwrite_check {
	struct apply *a;
	size_t first; /* row of the group that is checked */
	bool is_capture_unproven, has_truncate, has_backfill;
	/* The first row that may cascade, or NULL. */
	const struct apply_row *first_delete;
	struct value_buf position; /* of the target's capture */
	/* One for each table, then one each for overwrite_may_erase. */
	enum overwrite_risk *risks;
	size_t *rows; /* the places in the group of the rows to read */
	/* The keys under which to read them; NULL: their own. */
	struct bytes *old_keys;
	struct overwrite_found *found; /* one for each of them */
	size_t n;
	/* This is set for such a row if an earlier TRUNCATE reports it,
	 * provided that it exists. */
	bool *is_truncated;
	/* This is set for such a row if only a backfill puts it at risk. */
	bool *is_for_backfill;
	/* For each such row, the fields that its report leaves out, or NULL. */
	bool **is_hidden;
	/* The last answer of ledger_do_gaps_overlap(), and its table. */
	uint32_t overlap_table_id;
	bool do_gaps_overlap;
	/* These cache the last answer of overwrite_has_source_gap() for all
	 * sides, and its table. */
	uint32_t gap_table_id;
	bool has_other_gap;
};

/* -- overwrite.c ----------------------------------------------------------- */
/* A set of digests is NULL while it is empty. */
bool overwrite_has_digest(const struct map *set, uint64_t digest);
/* Returns false if the set already has the digest. */
bool overwrite_add_digest(struct map **set, uint64_t digest);
bool overwrite_is_supported(const struct apply *a);
enum overwrite_risk overwrite_risk_of(struct overwrite_check *c,
				      uint32_t table_id);
enum overwrite_risk overwrite_risk_of_row(struct overwrite_check *c,
					  const struct apply_row *row);
bool overwrite_has_any_risk(struct overwrite_check *c);
/* Is another one of these sources still resynchronizing the table? */
bool overwrite_has_source_gap(const struct apply *a, uint32_t table_id,
			      connection_set sources);
Synod__Command__Difference__Origin
overwrite_origin_of_risk(enum overwrite_risk risk);
/* Returns false if an earlier check of the group made the same report. */
bool overwrite_note_report(struct apply *a, const struct apply_row *row,
			   const struct overwritten *report);

/* -- overwrite_echo.c ------------------------------------------------------ */
/* Returns true unless the capture has shown in this session that it works. */
bool overwrite_is_capture_unproven(struct apply *a);

/* -- overwrite_backfill.c -------------------------------------------------- */
/* An early PATCH is a backfill, and no version of the row. */
static inline bool overwrite_is_backfill(const struct apply_row *row)
{
	return row->change.op == CHANGE_PATCH && row->change.is_early;
}
/* May the row replace a value that a backfill has yet to read? `existing` is
 * the target's row, or empty before that is read. */
bool overwrite_meets_backfill(struct apply *a, const struct apply_row *row,
			      struct bytes existing);
/* Returns true if that applies to any row of the group. */
bool overwrite_has_backfill(struct apply *a);
/* Call this for each row of the group, in order. Returns true if row i must be
 * read for a backfill. It may point *is_hidden at a flag for each field that a
 * report of the row must leave out. */
bool overwrite_choose_columns(struct overwrite_check *c, size_t i,
			      bool **is_hidden);
/* The target's row without the flagged fields, in the group's arena. */
struct bytes overwrite_hide_columns(struct apply *a,
				    const struct apply_row *row,
				    struct bytes existing,
				    const bool *is_hidden);
/* Is a backfill running in any bidirectional table that the target captures? */
bool overwrite_is_any_backfilling(struct apply *a);
/* Likewise, in this table? */
bool overwrite_may_have_unread(struct apply *a,
			       const struct connector_table *t);
/* Is the field at this position, or ANY_FIELD, being backfilled on any side? */
bool overwrite_is_backfilling(struct apply *a,
			      const Synod__Definition__Table *t, int field);

/* -- overwrite_moved.c ----------------------------------------------------- */
/* Reports the values that the group replaces in rows whose keys it changes. */
int overwrite_report_moved(const struct overwrite_check *c, struct err *e);

/* -- overwrite_collision.c ------------------------------------------------- */
/* May another side give two rows of the table the same key, or of any table? */
bool overwrite_may_collide(const struct apply *a,
			   const struct connector_table *t);
bool overwrite_may_collide_any(const struct apply *a);
/* Returns ERR_EXISTS, which names the table, if a row of such a side may
 * replace another one of the target's. Other errors are the target's. */
int overwrite_check_collisions(const struct overwrite_check *c, struct err *e);

/* -- overwrite_initial.c --------------------------------------------------- */
/* May the row empty a column that the target's initial load has yet to read? */
bool overwrite_may_erase(struct overwrite_check *c,
			 const struct apply_row *row);
/* Returns true if that may apply to any piece of a large transaction. */
bool overwrite_may_erase_any(const struct overwrite_check *c);

/* -- overwrite_read.c ------------------------------------------------------ */
/* Fills c->found. Errors are the target's. */
int overwrite_read_rows(struct overwrite_check *c, struct err *e);

static inline bool overwrite_is_transient(int code)
{
	return code == ERR_NETWORK || code == ERR_TIMEOUT || code == ERR_CLOSED;
}

/* -- overwrite_indirect.c -------------------------------------------------- */
/* A TRUNCATE of a captured table whose own log will not list the rows. */
bool overwrite_is_unlogged_truncate(const struct apply *a,
				    const struct apply_row *row);
/* Starts the search for the rows that the checked ones remove by a TRUNCATE or
 * a cascade, if any of them may be at risk. It fails only on a transient error.
 * If rows cannot be read for another reason, an event reports that. */
int overwrite_begin_indirect(struct overwrite_check *c, struct err *e);
/* Returns true while that search is unfinished for the current group. */
bool overwrite_has_indirect(struct apply *a);
/* Continues it, and reports a limited number of rows. It fails likewise. */
int overwrite_report_indirect(struct apply *a, struct err *e);

#endif
