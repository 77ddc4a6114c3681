/*
 * A cascade graph has the tables that Synod writes in one database, the other
 * tables that a write can reach, and the foreign key actions between them. It
 * is built in four steps, and may be used without edges after the first:
 *
 *  1. cascade_graph_init() takes the replicated tables.
 *  2. The caller lists the database's foreign keys in `names`
 *     (node/task/table_keys.h), on whichever session it has.
 *  3. cascade_graph_describe() adds the referencing tables. The caller may then
 *     replace `read` and set `has_no_parents` for any table.
 *  4. cascade_graph_link() adds the edges.
 *
 * It belongs to one thread, and must not be moved.
 */
#ifndef NODE_TASK_CASCADE_CASCADE_GRAPH_H
#define NODE_TASK_CASCADE_CASCADE_GRAPH_H

#include "connectors/common/constraint/foreign_key.h"
#include "connectors/interface/describe.h"

struct cascade_table {
	/* The columns that are read. By default these are the replicated ones,
	 * or all columns of a table that is not replicated. It is all zero if
	 * such a table could not be described. */
	struct connector_table read;
	bool has_no_parents; /* its foreign keys are ignored */
};

/* One action of a foreign key. */
struct cascade_edge {
	size_t parent, child; /* places in the graph */
	struct row_deps_key key;
	enum foreign_key_action action;
	bool is_on_update; /* otherwise it is the ON DELETE action */
};

struct cascade_edges {
	struct cascade_edge *list;
	size_t n, cap;
};

struct cascade_graph {
	/* The first n_synced tables are the replicated ones, in their order. */
	struct cascade_table *tables;
	struct connector_look *looks; /* their names and descriptions */
	size_t n_tables, n_synced;
	struct cascade_edges edges;
	/* The actions that a walk does not follow. ON UPDATE CASCADE loses no
	 * data, because restoring the parent cascades too. For the others, a
	 * table or a column is not read, and key.parent_id is 0. */
	struct cascade_edges unfollowed;
	struct foreign_keys names;
	struct arena arena;
};

/* The graph borrows what the tables point to. */
void cascade_graph_init(struct cascade_graph *g,
			const struct connector_table *synced, size_t n);
/* Accepts a graph that is all zero, and leaves it so. */
void cascade_graph_clear(struct cascade_graph *g);
/* Blocks on a connection of its own. A table that cannot be described has a
 * code in its look. It does nothing if the connector cannot search by foreign
 * key. */
int cascade_graph_describe(struct cascade_graph *g, const struct connector *k,
			   const struct connector_target *target,
			   struct err *e);
void cascade_graph_link(struct cascade_graph *g);

/* Both take a flag for each table. The first adds the tables from which a write
 * can reach a flagged one. The second adds those to which a delete in a flagged
 * one can cascade. */
void cascade_graph_add_ancestors(const struct cascade_graph *g, bool *tables);
void cascade_graph_add_deleted(const struct cascade_graph *g, bool *tables);

static inline bool cascade_edge_deletes(const struct cascade_edge *edge)
{
	return edge->action == FOREIGN_KEY_CASCADE && !edge->is_on_update;
}

#endif
