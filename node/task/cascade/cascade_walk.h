/*
 * A cascade walk answers the question "which rows will these writes replace or
 * remove?" for the conflict journal, the repair journal and the plan. It reads
 * the rows that the writes name, the rows of truncated tables, and the rows
 * that foreign key actions then delete or change. It writes nothing.
 * docs/internals/design/cascades.md explains the order of its queries.
 *
 * The caller pulls one row at a time, and may pause or stop at any point:
 *
 *   writes ─lookup or scan─▶ page ─▶ caller
 *                            ▲  │ referenced values
 *            search by key ──┴─ queue of each edge
 *
 * Invariants:
 *  1. A call reads at most one page. One search covers up to READER_TUPLES_MAX
 *     parents.
 *  2. Each referenced value is searched once for each edge, so cycles end.
 *  3. A foreign key never returns a row that a write names, or a row of a
 *     truncated table. It never returns a row that it has returned as deleted.
 *  4. One page of rows is in memory. Beyond that, the walk keeps the referenced
 *     values that it has yet to search, which it drains depth first, and 8-byte
 *     digests for invariants 2 and 3.
 *
 * For example, a write deletes customer 7. The walk looks that row up, finds
 * its 500 orders with one search, and their lines with three more.
 *
 * The pages are not one snapshot. The walk belongs to one thread, and blocks
 * it.
 */
#ifndef NODE_TASK_CASCADE_CASCADE_WALK_H
#define NODE_TASK_CASCADE_CASCADE_WALK_H

#include "connectors/interface/read.h"
#include "node/task/cascade/cascade_graph.h"
#include "node/task/cascade/reader_cache.h"

enum cascade_write_kind {
	/* The row is returned, without values if it is missing. The caller
	 * calls cascade_walk_follow() if the write changes it. The row is not
	 * returned if the database rejects its key or cannot read it. */
	CASCADE_EXAMINE,
	/* The row is deleted. It is not returned, and is read only if other
	 * rows can reference it. */
	CASCADE_DELETE,
	/* All rows are deleted. One without values is returned first, before
	 * the scan begins. */
	CASCADE_TRUNCATE,
};

struct cascade_write {
	enum cascade_write_kind kind;
	size_t table;     /* its place in the graph */
	struct bytes key; /* if it is empty, the row counts as missing */
};

/* The walk borrows everything that this points to. */
struct cascade_setup {
	const struct cascade_graph *graph;
	struct reader_cache *readers;
	/* They are read table by table, and otherwise in this order. */
	const struct cascade_write *writes;
	size_t n_writes;
	/* A flag for each table, or NULL for all. Only the foreign keys that
	 * lead to these tables are followed. It is read only at the start. */
	const bool *is_wanted;
	/* cascade_row.write must be exact for rows that a foreign key reaches.
	 * That costs more queries if a collation matches different texts. */
	bool wants_causes;
	size_t page_bytes; /* the approximate size of a page; 0: the default */
};

/* It is valid until the next call of cascade_walk_next(). */
struct cascade_row {
	size_t table;
	size_t write; /* the place of the write that causes this */
	/* The action that reaches the row, or NULL if the write itself does. */
	const struct cascade_edge *edge;
	struct reader_row before;
	/* The values after all actions that have reached the row so far, or
	 * NULL if one deletes it. A default value is given as NULL. */
	struct value *after;
	bool is_repeated; /* another action has returned it as changed */
};

enum cascade_result {
	CASCADE_END,   /* all rows have been returned */
	CASCADE_ROW,   /* *out is the next one */
	CASCADE_AGAIN, /* the call had no row to return */
};

struct cascade_walk;

struct cascade_walk *cascade_walk_new(const struct cascade_setup *setup);
void cascade_walk_free(struct cascade_walk *w); /* NULL is allowed */
/* Returns a cascade_result or the error of a read. Then only out->table and
 * out->edge are set, the readers are closed, and the next call repeats the
 * read. The caller may first remove trailing columns from the table. A scan
 * starts over. */
int cascade_walk_next(struct cascade_walk *w, struct cascade_row *out,
		      struct err *e);
/* Gives up the read that has just failed. Unless the error was ERR_DATA, which
 * concerns single values, its foreign key is no longer followed. */
void cascade_walk_skip(struct cascade_walk *w);
/* Says that the write changes the row that was just returned. `after` has its
 * first n new values, or is NULL if the row is deleted. */
void cascade_walk_follow(struct cascade_walk *w, const struct cascade_row *row,
			 const struct value *after, size_t n);

#endif
