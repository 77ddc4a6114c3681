/* Statement: what the text of a QUERY event means for tables that are captured.
 * Rows do not come as text; what does is how transactions end, what happens to
 * whole tables, and changes of sessions that write statements instead of rows.
 * A text may hold passwords: only DDL of captured tables is ever passed on, and
 * only for a target that publishes schema changes.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_MYSQL_STATEMENT_H
#define CONNECTORS_MYSQL_STATEMENT_H

#include <stdbool.h>

#include "base/bytes.h"

enum statement_kind {
	STATEMENT_OTHER,    /* it changes no row of any table */
	STATEMENT_BEGIN,    /* rows follow, and a commit */
	STATEMENT_XA_BEGIN, /* likewise, and then its fate is open */
	/* names: its xid, as the server writes it in each of them. */
	STATEMENT_XA_END,
	STATEMENT_XA_COMMIT,
	STATEMENT_XA_ROLLBACK,
	STATEMENT_COMMIT,
	STATEMENT_ROLLBACK,
	STATEMENT_ROLLBACK_TO, /* a savepoint */
	STATEMENT_TRUNCATE,
	STATEMENT_DROP,    /* of tables */
	STATEMENT_RENAME,  /* of tables */
	STATEMENT_REPLACE, /* CREATE OR REPLACE TABLE */
	STATEMENT_ALTER,
	STATEMENT_DROP_DATABASE,
	/* Rows, told as the statement that changes them; and whatever is not
	 * known to change none. */
	STATEMENT_CHANGE,
};

struct statement {
	enum statement_kind kind;
	bool is_temporary; /* the tables that it names */
	/* ALTER: rows come or go with it, and none is told: a partition is
	 * dropped, emptied or exchanged, a table space imported. */
	bool is_moving;
	/* ALTER: rows of this table will change by themselves when those that
	 * they refer to do (ON DELETE CASCADE and its like). */
	bool is_cascading;
	/* ALTER, and DROP INDEX, which counts as one: some index goes. */
	bool drops_index;
	/* ALTER: it may remove rows, or cut values that do not fit. */
	bool is_ignoring;
	/* It ends with MY_STATEMENT_WIDENS: one of ours. */
	bool is_widening;
	struct bytes names; /* what is behind the words, see
			       my_statement_next_name */
};
/* Behind an ALTER of ours that makes a column wider: all values stay. */
#define MY_STATEMENT_WIDENS " /* synod: wider */"
struct statement my_statement_read(struct bytes text);

/* Of a STATEMENT_OTHER: for CREATE TABLE and CREATE INDEX, a STATEMENT_REPLACE
 * that names the table. */
struct statement my_statement_read_created(struct bytes text, bool *is_index);

/* A table or a database that a statement names: TRUNCATE, DROP, RENAME (each
 * in turn), REPLACE, ALTER and DROP_DATABASE. The bytes of a name as they
 * stand, without backticks; a doubled one within stays doubled. */
struct statement_name {
	struct bytes database, name; /* database empty: not given */
};
bool my_statement_next_name(const struct statement *s, struct bytes *at,
			    struct statement_name *out);
/* Names that tables get, one after the other: by RENAME, or by an ALTER that
 * does it, too. */
struct statement_renamed {
	struct statement_name from, to;
};
bool my_statement_next_renamed(const struct statement *s, struct bytes *at,
			       struct statement_renamed *out);

/* A statement that changes rows: only of a table of the server's own (mysql,
 * sys)? Amazon RDS beats its heart in one, as a statement whatever the format.
 * database: of the session. */
bool my_statement_is_of_server(struct bytes text, struct bytes database);

/* Does a word or a quoted name of the text read so, in any case? */
bool my_statement_mentions(struct bytes text, const char *name);

#endif
