/* Plan: the statements that write a group of rows to an SQL target. Executed in
 * order, they leave the tables as the rows in log order would. If one of them
 * fails, the target differs from the source or the model is out of date, and
 * only log order can say which row is to blame.
 *
 * The planner has these stages (docs/internals/design/write-planner.md):
 *
 *   model.h          the target's constraints
 *   dependencies.h   which changes merge, and which must precede which
 *   order.h          an order with few statements
 *   plan.h           the merged rows of each statement, and the locking order
 *   parts.h          which rows other sessions can write meanwhile
 *
 * Pure; one thread. A plan lives in the caller's arena, and borrows the group's
 * rows. */
#ifndef CONNECTORS_COMMON_PLANNER_PLAN_H
#define CONNECTORS_COMMON_PLANNER_PLAN_H

#include "connectors/common/planner/dependencies.h"
#include "connectors/interface/apply_row.h"

/* Rows of one table with the same operation and the same fields, each key at
 * most once. */
struct plan_statement {
	const struct model_table *table;
	const struct apply_row **rows;
	size_t n;
	bool is_ordered; /* its rows must be written in this order */
	/* Its rows may reference each other, so foreign keys hold only at its
	 * end. */
	bool is_atomic;
};

struct plan {
	struct plan_statement *statements;
	size_t n_statements;
	/* The rows of all statements. One that was not merged points into the
	 * group. */
	const struct apply_row **rows;
	size_t n_rows;
	/* Rows to lock before the first statement, sorted by key. Applications
	 * that lock in key order then cannot deadlock with the statements. */
	struct plan_statement *locks;
	size_t n_locks;
	bool is_log_order; /* `rows` are the group's rows, as they came */
	bool has_triggers; /* they have kept some rows in log order */
};

/* ERR_SCHEMA: the model lacks the table of a row. */
int plan_find_table(const struct model *m, const struct apply_row *row,
		    const struct model_table **out, struct err *e);
/* Describes a row of that table for dependencies_add, and borrows from it. */
struct dependencies_change plan_describe(const struct model_table *table,
					 const struct apply_row *row);

struct plan_request {
	const struct model *model;
	const struct apply_row *rows;
	size_t n;
	enum dependencies_mode mode;
};

/* Errors as of plan_find_table. */
int plan_make(const struct plan_request *request, struct arena *arena,
	      struct plan *out, struct err *e);
/* Is this row of the plan among its locks? */
bool plan_is_locked(const struct plan *plan, const struct apply_row *row);

#endif
