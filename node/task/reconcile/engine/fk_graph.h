/* The foreign keys among a capture's bidirectional tables, or among its one-way
 * tables, as its own database declares them. They order the tables of a round,
 * and show where a cascade may have deleted rows on one side only
 * (cluster/core/ledger/resync/drift/cascade.h).
 *
 * The graph borrows the tables. One thread may use it at a time. */
#ifndef NODE_TASK_RECONCILE_ENGINE_FK_GRAPH_H
#define NODE_TASK_RECONCILE_ENGINE_FK_GRAPH_H

#include "cluster/core/ledger/resync/resync.h"
#include "connectors/common/constraint/foreign_key.h"
#include "node/task/task.h"

struct table_graph;

/* A foreign key, with the indexes of its tables among the capture's. */
struct fk_tie {
	size_t child, parent;
	enum foreign_key_action on_delete;
	bool is_in_key; /* it is part of the child's primary key */
	/* An index finds the children from the parent's key as the log has it:
	 * fields[i] of the child equals value key_parts[i] of that key. */
	bool is_traceable;
	size_t n;
	uint32_t fields[ROW_DEPS_COLUMNS], key_parts[ROW_DEPS_COLUMNS];
};

/* Can its cascade delete a child or change its key, and so cascade further? */
static inline bool fk_tie_removes(const struct fk_tie *tie)
{
	return tie->on_delete == FOREIGN_KEY_CASCADE || tie->is_in_key;
}

/* Reads the database's catalog, and may block. */
int fk_graph_open(const struct task_spec *spec,
		  const struct task_tables *tables, bool is_two_way,
		  struct table_graph **out, struct err *e);
void fk_graph_close(struct table_graph *f); /* NULL is allowed */

size_t fk_graph_count(const struct table_graph *f); /* of its ties */
const struct fk_tie *fk_graph_tie(const struct table_graph *f, size_t i);
/* Returns a flag for each field of the table: whether it references a row. */
const bool *fk_graph_refers(const struct table_graph *f, size_t table);
/* Must rows of the child be deleted before those of the parent? Never true for
 * tables that would then wait for each other. */
bool fk_graph_refers_to(const struct table_graph *f,
			const struct connector_table *child_table,
			const struct connector_table *parent_table);
enum fk_risk {
	FK_SAFE,
	FK_AT_RISK,
	FK_REKEYED /* and its rows may have got other keys that way */
};
struct fk_assessment {
	enum fk_risk *tables; /* one for each table */
	bool *may_cascade;    /* one for each tie */
};
/* Assesses each table; `risks` has one element per table. A table is at risk
 * if, since the last review, a delete may have cascaded to it, and changes
 * crossed in it or in a table on the path of that cascade. The caller clears
 * the result. */
struct fk_assessment fk_graph_assess(const struct table_graph *f,
				     const struct cascade_risk *risks,
				     const struct ledger_review *last);
void fk_assessment_clear(struct fk_assessment *a);

#endif
