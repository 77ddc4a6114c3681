/* The foreign keys whose effects a source does not log, as they concern one
 * target of one sync (docs/internals/design/orphans.md). Tables are named by
 * their index among the capture's. One thread may use a graph at a time. */
#ifndef NODE_TASK_RECONCILE_DRIFT_ORPHAN_GRAPH_H
#define NODE_TASK_RECONCILE_DRIFT_ORPHAN_GRAPH_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/common/value/fold_key.h"
#include "connectors/interface/read.h"
#include "node/task/reconcile/engine/context.h"

struct orphan_tie {
	size_t child, parent;
	size_t n; /* columns */
	uint32_t fields[ROW_DEPS_COLUMNS], parent_fields[ROW_DEPS_COLUMNS];
	const struct fold *folds[ROW_DEPS_COLUMNS]; /* of texts; or NULL */
	enum foreign_key_action on_delete, on_update;
	/* The log and the target have the values that the source compares. */
	bool is_traceable;
	bool references_key; /* only columns of the parent's key */
	/* Its update can change the key of a child or of a descendant, or bring
	 * one into its table's filter. The target does not know those rows, so
	 * the source is asked. */
	bool moves_rows;
	bool is_dropped; /* the source no longer has it */
};

struct orphan_graph {
	struct orphan_tie *ties;
	size_t n;
	bool *is_written; /* for each table: the sync writes it to the target */
	/* The capture accepts a new cascade in some table without a restart. */
	bool may_grow;
	uint64_t digest; /* of the ties */
	bool is_used;    /* a check has passed with it; set by the caller */
};

/* Reads the source's catalog, and may block. A foreign key may have cascaded
 * just before it was dropped, so the ties of `former` are kept until a check
 * has passed after that. `former` may be NULL. */
int orphan_graph_open(const struct reconcile_context *c, uint32_t task_id,
		      const struct orphan_graph *former,
		      struct orphan_graph **out, struct err *e);
void orphan_graph_close(struct orphan_graph *g); /* NULL is allowed */

/* Does `above` change a column of its child that `below` references? */
bool orphan_tie_changes(const struct orphan_tie *above,
			const struct orphan_tie *below);
/* Can the action of `above` fire that of `below`? */
bool orphan_tie_fires(const struct orphan_tie *above,
		      const struct orphan_tie *below);

enum {
	ORPHAN_NO_REFERENCE, /* one of the values is NULL */
	ORPHAN_UNKNOWN_REFERENCE,
};
/* Returns a digest of a row's values in `fields`, which are the tie's fields or
 * its parent_fields, or one of the two constants. A child has the digest of its
 * parent. */
uint64_t orphan_tie_digest(const struct orphan_tie *tie, const uint32_t *fields,
			   const struct reader_row *row,
			   struct value_buf *scratch);

#endif
