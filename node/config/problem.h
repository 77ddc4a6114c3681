/* Problems of a definition: where, what, and what to do about it. All of them
 * are collected in one pass and shown like a compiler shows them:
 *
 *   node.yaml:4:10: error: 'maybe' is not a boolean [config.bad_value]
 *       4 | insecure: maybe
 *         |           ^
 *         = allowed: true|false
 *   node.yaml: 1 problem
 *
 * At most LIMIT_CONFIG_PROBLEMS are kept; the rest is counted. One thread. */
#ifndef NODE_CONFIG_PROBLEM_H
#define NODE_CONFIG_PROBLEM_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "base/arena.h"
#include "base/bytes.h"

/* name, printable code, one sentence that says what it means. */
#define PROBLEM_LIST(X)                                                                   \
	X(PROBLEM_UNREADABLE, "config.unreadable",                                        \
	  "The file cannot be read; nothing was checked.")                                \
	X(PROBLEM_EMPTY, "config.empty", "The file contains no settings.")                \
	X(PROBLEM_SYNTAX, "config.syntax",                                                \
	  "The file is not valid YAML; nothing after this position was read.")            \
	X(PROBLEM_DIALECT, "config.dialect",                                              \
	  "YAML anchors, aliases, tags and multiple documents are not supported.")        \
	X(PROBLEM_LIMIT, "config.limit",                                                  \
	  "The file, a value or the nesting depth exceeds a limit.")                      \
	X(PROBLEM_DUPLICATE_KEY, "config.duplicate_key",                                  \
	  "A key appears twice in one mapping.")                                          \
	X(PROBLEM_UNKNOWN_KEY, "config.unknown_key",                                      \
	  "No setting has this name.")                                                    \
	X(PROBLEM_MISSING_KEY, "config.missing_key",                                      \
	  "A required setting is missing.")                                               \
	X(PROBLEM_BAD_TYPE, "config.bad_type",                                            \
	  "A single value was given where a mapping is expected, or the reverse.")        \
	X(PROBLEM_BAD_VALUE, "config.bad_value",                                          \
	  "The value is not valid for this setting.")                                     \
	X(PROBLEM_RANGE, "config.range",                                                  \
	  "The value is outside the allowed range.")                                      \
	X(PROBLEM_CONFLICT, "config.conflict",                                            \
	  "Two settings are incompatible.")                                               \
	X(PROBLEM_LATER, "config.not_built",                                              \
	  "The setting is reserved, but this version does not implement it.")             \
	X(PROBLEM_REFERENCE, "config.reference",                                          \
	  "The referenced object does not exist. "                                        \
	  "A file that has `connections` must list every connection that its syncs use.") \
	X(PROBLEM_SECRET, "config.secret",                                                \
	  "The file contains a secret in plain text; "                                    \
	  "use secret://NAME instead.")                                                   \
	X(PROBLEM_TYPES, "config.types",                                                  \
	  "The columns of a field have incompatible types.")                              \
	X(PROBLEM_KEY, "config.key",                                                      \
	  "The tables have no primary key in common.")

enum problem_code {
#define PROBLEM_ENUM(name, text, sentence) name,
	PROBLEM_LIST(PROBLEM_ENUM)
#undef PROBLEM_ENUM
		PROBLEM__N
};

/* Lines and columns count from 1; line 0: the file as a whole. Environment
 * variables have lines too (config_problems_add_variable). */
struct config_place {
	unsigned line, column;
};

static inline bool config_place_is_before(struct config_place a,
					  struct config_place b)
{
	return a.line != b.line ? a.line < b.line : a.column < b.column;
}

struct config_problem {
	struct config_place place;
	enum problem_code code;
	const char *text;
	const char *note; /* NULL: none */
	size_t n_alike;   /* that it stands for, beside itself */
};

struct config_problems {
	const char *path; /* as the operator wrote it */
	struct bytes source;
	struct config_problem *items; /* in the order they were found */
	size_t n;                     /* kept in items */
	size_t n_hidden;              /* found beyond the limit */
	/* A place stands for many: of one kind of problem the first is kept. */
	bool folds;
	bool was_folded;        /* the last one */
	const char **variables; /* the names of those that were read */
	size_t n_variables;
	struct arena arena;
};

void config_problems_init(struct config_problems *p);
void config_problems_clear(struct config_problems *p);
/* What the problems are about. Copies both. */
void config_problems_about(struct config_problems *p, const char *path,
			   struct bytes source);
/* Returns a place that stands for this environment variable. Copies name. */
struct config_place config_problems_add_variable(struct config_problems *p,
						 const char *name);
/* The variable that a place stands for; NULL if it is in the file. */
const char *config_problems_variable(const struct config_problems *p,
				     struct config_place place);
/* No more will be kept: do not work hard for another note. */
bool config_problems_full(const struct config_problems *p);
/* Control characters in the text become '?': it is shown on a terminal. */
__attribute__((format(printf, 4, 5))) void
config_problem_add(struct config_problems *p, struct config_place place,
		   enum problem_code code, const char *fmt, ...);
__attribute__((format(printf, 4, 0))) void
config_problem_vadd(struct config_problems *p, struct config_place place,
		    enum problem_code code, const char *fmt, va_list args);
/* The note of the problem that was added last. */
__attribute__((format(printf, 2, 3))) void
config_problem_note(struct config_problems *p, const char *fmt, ...);
/* The same: "did you mean 'best'?"; only where best is NULL, the text. */
__attribute__((format(printf, 3, 4))) void
config_problem_guess(struct config_problems *p, const char *best,
		     const char *fmt, ...);
/* Show stars instead of what stands there: it may end up in somebody's log. */
void config_problems_hide(struct config_problems *p, struct config_place from,
			  struct config_place to);
/* All of them in the order of the file, and the line with their number. */
void config_problems_print(struct config_problems *p, FILE *out);
/* The same into the log, which waits for no reader. */
void config_problems_log(struct config_problems *p);

/* "config.bad_value", and the sentence of the list. */
const char *config_problem_name(enum problem_code code);
const char *config_problem_sentence(enum problem_code code);

#endif
