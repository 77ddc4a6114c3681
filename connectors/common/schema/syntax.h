/* The parts of SQL definitions that the schema model has to understand: names,
 * lists and casts. A backslash does not escape a quote. Pure; any thread. */
#ifndef CONNECTORS_COMMON_SCHEMA_SYNTAX_H
#define CONNECTORS_COMMON_SCHEMA_SYNTAX_H

#include "connectors/common/schema/model.h"

/* What follows these keywords, which are separated by blanks.
 * NULL: the text does not begin with them. */
const char *syntax_skip(const char *text, const char *words);
/* Where they first begin outside of parentheses; or NULL. */
const char *syntax_find(const char *text, const char *words);
/* What follows them there; or NULL. */
const char *syntax_after(const char *text, const char *words);
/* These three take something from the beginning of *text, and advance it. A
 * name without its quotes: */
const char *syntax_take_name(const char **text, struct arena *arena);
/* A pair of parentheses with its contents, or "": */
const char *syntax_take_group(const char **text, struct arena *arena);
/* The items of a list in parentheses: */
struct name_list syntax_take_list(const char **text, struct arena *arena);
/* Those of the columns that an expression mentions. */
struct name_list syntax_find_columns(const char *expression,
				     struct name_list columns,
				     struct arena *arena);

/* Sets on_delete and on_update of a foreign key from its definition. */
void syntax_read_actions(struct schema_object *key);

/* Are they the same but for parentheses and casts? A server does not always
 * print an expression as it was given, even if it had printed that itself. */
bool syntax_is_alike(const char *a, const char *b);

/* What follows PostgreSQL's "::type" at the beginning of the text, if any. */
const char *syntax_skip_cast(const char *text);
/* What follows all casts and parentheses there. */
const char *syntax_skip_decoration(const char *text);
/* Is there a # outside of quotes? It is an operator of PostgreSQL, but the
 * functions here take it for the beginning of a comment. */
bool syntax_has_hash(const char *text);

enum type_class {
	CLASS_OTHER,
	CLASS_EXACT,
	CLASS_FLOAT,
	CLASS_BOOLEAN,
	CLASS_TEXT,
	CLASS_DATE,
	CLASS_TIMESTAMP
};
/* Of a column, which may be NULL. */
enum type_class syntax_class_of(const struct schema_object *column);

#endif
