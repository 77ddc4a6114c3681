/* Columns that the user has excluded from a one-way sync (Side.cleared) must be
 * empty in the target. The log has no field for them, so connectors get a table
 * that is widened by these columns: a resynchronization writes NULL to them,
 * and a comparison treats a remaining value as a difference. The values may be
 * confidential, so they are removed from every row that a connector returns.
 * One thread at a time. */
#ifndef NODE_TASK_CLEARED_COLUMNS_H
#define NODE_TASK_CLEARED_COLUMNS_H

#include "connectors/interface/apply_row.h"
#include "connectors/interface/read.h"

/* Appends a field for each cleared column that the target still has. It may
 * query the target, and changes nothing that *t points to. */
int cleared_widen(const struct connector *k,
		  const struct connector_target *target,
		  struct connector_table *t, struct arena *arena,
		  struct err *e);
/* Adds NULLs to a row of a widened table, unless it is an ordinary change.
 * n_fields is that of the original table. */
void cleared_widen_row(struct apply_row *row, size_t n_fields,
		       struct arena *arena);
/* Removes the added values from an encoded change. */
void cleared_narrow_change(struct value_buf *change, size_t n_fields,
			   struct arena *arena);

/* A table as a comparison reads it. */
struct cleared_view {
	struct connector_table wide; /* set by the first cleared_view_open */
	size_t n_fields;
	struct arena arena;
};
struct compare_side;

/* Opens a reader of the side, through its view if it has one. */
int cleared_view_open(const struct compare_side *s, struct reader_handle **out,
		      struct err *e);
/* Removes the added values from a row of that reader. Returns the first cleared
 * column that has a value, or NULL. v may be NULL. */
const char *cleared_view_narrow(const struct cleared_view *v,
				struct reader_row *row);

/* A row's digest, given the result of cleared_view_narrow. */
static inline uint64_t cleared_digest(uint64_t digest, const char *uncleared)
{
	return uncleared ? ~digest : digest;
}

#endif
