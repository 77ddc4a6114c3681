/* The DDL that gives a SQL target its added columns, its history tables and the
 * table of their clocks. A history table follows the target's own table, so it
 * gets whatever the schema mode or a person has done there. Other connectors
 * create and alter all their tables themselves.
 *
 * One thread; the results live in the arena. */
#ifndef CONNECTORS_COMMON_TRACKING_DDL_H
#define CONNECTORS_COMMON_TRACKING_DDL_H

#include "connectors/common/tracking/tracking.h"
#include "connectors/interface/alter.h"

struct tracking_step {
	const char *table; /* the replicated table that needs it, or NULL */
	const char *what;  /* completes the sentence "Synod will ..." */
	const char *sql;   /* may be NULL if `column` names a column */
	const char
		*grant; /* that must follow if somebody else runs it; or NULL */
	struct connector_alter column; /* is used instead of the SQL if set */
	bool is_obstacle; /* `what` is then the reason why nothing can be done
			   */
};

struct tracking_ddl {
	const struct connector *k; /* the wrapped one */
	const struct connector_target *target;
	struct arena *arena;
	struct tracking_step *steps;
	size_t n;
};

/* Reads the catalog, and adds the steps that the tables need. */
int tracking_ddl_plan(struct tracking_ddl *d,
		      const struct connector_table *tables, size_t n,
		      struct err *e);
/* Runs the steps. An error names the table, and includes the statement. */
int tracking_ddl_run(const struct tracking_ddl *d, struct err *e);

#endif
