/* Clause: the parts of an ALTER TABLE that concern columns or the primary key.
 * The server has accepted the statement, so this validates nothing, and skips
 * what it does not know. Pure; any thread; results live in the arena. */
#ifndef CONNECTORS_MYSQL_CLAUSE_H
#define CONNECTORS_MYSQL_CLAUSE_H

#include "base/arena.h"
#include "connectors/mysql/statement.h"

enum clause_kind {
	CLAUSE_ADD,
	CLAUSE_DROP,
	CLAUSE_CHANGE, /* and MODIFY */
	CLAUSE_RENAME,
	CLAUSE_DEFAULT, /* SET DEFAULT, DROP DEFAULT */
	CLAUSE_KEY,     /* one column of a new primary key */
	CLAUSE_CONVERT  /* CONVERT TO CHARACTER SET */
};

/* Texts that the statement does not have are NULL. */
struct clause {
	enum clause_kind kind;
	const char *name;
	const char *new_name; /* equal to `name` unless it is renamed */
	bool is_optional;     /* IF [NOT] EXISTS */
	bool is_first;
	const char *after;

	/* The column's definition, spelled as information_schema does. */
	const char *type;      /* "varchar" */
	const char *arguments; /* "(20)", "('a','b')" or "" */
	const char *charset, *collation;
	const char *preset;  /* its default as SQL, unless that is NULL */
	const char *literal; /* its value, if it is a plain string or number */
	bool is_unsigned, is_zerofill, is_not_null;
	bool is_generated, is_auto, is_auto_updated;

	struct clause *next;
};

/* Returns the clauses of a STATEMENT_ALTER in their order; NULL: none. */
struct clause *my_clause_read(const struct statement *s, struct arena *arena);

#endif
