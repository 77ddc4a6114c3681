/* A layout describes a table as its target has it: the replicated columns in
 * their own types, followed by the other columns. The repair journal stores it
 * with the rows, so that they can be listed and written back without the sync.
 *
 * Pure; any thread. */
#ifndef NODE_TASK_JOURNAL_LAYOUT_H
#define NODE_TASK_JOURNAL_LAYOUT_H

#include "cluster/core/ledger/resync/resync.h"
#include "connectors/interface/describe.h"
#include "connectors/interface/read.h"
#include "node/task/viewer/shown.h"

/* The layout of a replicated table. Its Side.ignored names the columns that the
 * schema adds; schema may be NULL. It borrows from both, and from the arena. An
 * update of the replicated columns can change the first *n_updated. */
struct connector_table layout_of_synced(const struct connector_table *t,
					const struct connector_schema *schema,
					struct arena *arena,
					uint32_t *n_updated);
/* Likewise of any other table, under an ID that no definition uses. */
struct connector_table layout_of_other(const struct connector_schema *schema,
				       uint32_t connection_id,
				       struct arena *arena);
/* Gives the schema a copy of its columns without the side's cleared ones. */
void layout_omit_cleared(struct connector_schema *schema,
			 const Synod__Definition__Side *side,
			 struct arena *arena);
/* Lists the withheld columns of the replicated table in the layout's
 * Side.cleared, because the definition may be gone when the rows are shown. */
void layout_keep_masks(const struct connector_table *layout,
		       const struct shown_table *defined, struct arena *arena);
/* The form that the journal stores, in the arena. */
struct bytes layout_pack(const struct connector_table *layout,
			 const Synod__Definition__Connection *connection,
			 const char *sync, struct arena *arena);

/* A layout that was read from the journal. Zero it before the first use. */
struct layout_stored {
	uint64_t entry_id;
	Synod__Definition__Definition *definition; /* owns the rest */
	const Synod__Definition__Connection *connection;
	struct catalog_table table;
};
/* Makes it the layout of this row, unless it already is. False: the row has
 * none, because a repair or a restore wrote it. */
bool layout_load(struct layout_stored *s, const struct kv *kv,
		 const struct repair_row *row);
void layout_unload(struct layout_stored *s);

/* A row of a layout. */
struct layout_row {
	struct bytes key;
	struct value *values; /* NULL: the row does not exist */
	uint32_t n_values;
	bool is_partial; /* NULL stands for values that could not be read */
};
struct layout_row layout_row_copy(const struct reader_row *row,
				  struct arena *arena);
/* Appends a PUT or a DELETE. */
void layout_row_encode(const Synod__Definition__Table *t,
		       const struct layout_row *row, struct value_buf *out);
/* As a comparison computes it; 0 if the row does not exist. */
uint64_t layout_row_digest(const Synod__Definition__Table *t,
			   const struct layout_row *row);

#endif
