/* Splits the plain output of pg_dump into statements, and reads the names in
 * them. Pure; any thread. */
#ifndef NODE_CTL_REPLICATE_PG_SCRIPT_H
#define NODE_CTL_REPLICATE_PG_SCRIPT_H

#include "connectors/common/sql/sql.h"

struct pg_statement {
	const char *sql; /* without its semicolon */
	/* From the comment above its entry: "FUNCTION", and "f(integer)". Both
	 * are "" before the first entry. */
	const char *type, *tag;
};

/* Advances *text to the next statement, past comments and psql's commands, and
 * fills `statement`, which must be zeroed before the first call. False: there
 * is none. */
bool pg_script_next(const char **text, struct pg_statement *statement,
		    struct arena *arena);
/* Takes a name, which may have a schema, from the beginning of *text. */
struct sql_path pg_script_take_path(const char **text, struct arena *arena);

#endif
