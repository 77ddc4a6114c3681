/* The group "alter" of a connector: it gives a system the tables and columns
 * that another one has. In a kind without it a person makes them. */
#ifndef CONNECTORS_INTERFACE_ALTER_H
#define CONNECTORS_INTERFACE_ALTER_H

#include "connectors/common/value/native_type.h"
#include "connectors/interface/target.h"

struct connector_column;   /* interface/describe.h */
struct connector_findings; /* interface/describe.h */
struct schema_model;       /* connectors/common/schema/model.h */
struct schema_query;

/* What happens to the values of a column that gets another type. */
enum alter_values {
	ALTER_WIDEN, /* nothing: the new type holds them as they are */
	ALTER_CAST,  /* ERR_LIMIT if the table is too large to rewrite */
	ALTER_CLEAR, /* they become NULL; likewise, and only PostgreSQL */
};

struct connector_alter {
	const char *table;
	const char *column;
	const char *native; /* of this system, as column_type gave it */
	const char *preset; /* a literal of this system, or NULL */
	bool is_new;        /* else the column gets this type */
	enum alter_values values;
};

enum statement_mode {
	STATEMENT_BRIEF,  /* it may block writers, and is canceled if that lasts
			   */
	STATEMENT_ONLINE, /* it may take long, and must not block writers */
	STATEMENT_COPYING, /* it blocks writers, and is refused for a large
			      table */
};

/* A statement of ours, and what became of it. */
struct connector_statement {
	const char *sql;
	int code;        /* 0, or why the system refused this one */
	const char *why; /* in the arena; NULL with 0 */
	enum statement_mode mode;
	const char *table; /* that it alters, unless it is STATEMENT_BRIEF */
	/* A partition of `table` that it adds or drops on a bidirectional side,
	 * whose capture must not take that for a change of rows; or NULL. */
	const char *partition;
	/* In MariaDB and MySQL, SQL that runs first; or NULL. No other session
	 * writes to `table` from then until `sql` has taken effect. */
	const char *locked_sql;
	/* It is skipped, and gets the same result, if the previous one failed.
	 */
	bool needs_previous;
};

/* As connector_looked, of one of several statements. */
int connector_ran(struct connector_statement *s, struct arena *arena,
		  const struct err *e);

/* True: list[i] is skipped because of needs_previous, and has its result. */
bool connector_skips(struct connector_statement *list, size_t i);

struct connector_altering {
	/* Reads the catalog into an empty model. 1: it has not changed since
	 * q->version, and nothing was read. NULL: it is not an SQL database. */
	int (*read)(const struct connector_target *t,
		    const struct schema_query *q, struct schema_model *out,
		    struct err *e);
	/* The native type of this system for a column that a system of that
	 * kind has: it holds every value of it. ERR_INVALID: there is none. */
	int (*column_type)(const struct connector_column *other,
			   enum native_kind kind, char *buf, size_t cap,
			   struct err *e);
	/* Add or widen a column. Safe to repeat. */
	int (*column)(const struct connector_target *t,
		      const struct connector_alter *a, struct err *e);
	/* Run these, one after the other, each for itself, in one session. An
	 * error is that of the session. None waits long for a lock. */
	int (*run)(const struct connector_target *t,
		   struct connector_statement *list, size_t n,
		   struct arena *arena, struct err *e);
	/* As connector.check, of tables that are yet to be made: of each only
	 * is_two_way and the side's name and roles are known. A repair may rely
	 * on their being there. NULL: who reaches it may make them. */
	int (*check)(const struct connector_target *t,
		     const struct connector_table *tables, size_t n,
		     struct connector_findings *out, struct err *e);
};

#endif
