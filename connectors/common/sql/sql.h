/* SQL text: a growing string, whatever the dialect. Names and literals go into
 * it through the sql.h of a kind, which knows how they are quoted; nothing else
 * may write them. Owned by one thread. */
#ifndef CONNECTORS_COMMON_SQL_SQL_H
#define CONNECTORS_COMMON_SQL_SQL_H

#include <stdarg.h>

#include "base/arena.h"
#include "connectors/interface/target.h"

/* A zeroed one may be written to, and has no text until then. */
struct sql {
	char *text; /* ends with a NUL; "" from sql_init on */
	size_t len, cap;
};

void sql_init(struct sql *s);
void sql_free(struct sql *s);
void sql_clear(struct sql *s); /* keeps memory */
/* Gives its text in the arena, and frees it. */
const char *sql_finish(struct sql *s, struct arena *arena);
/* Keywords, numbers and names of our own making. */
__attribute__((format(printf, 2, 3))) void sql_add(struct sql *s,
						   const char *fmt, ...);
void sql_put(struct sql *s, const char *text, size_t len);
/* ", " between the members of a list; i is the place of the next one. */
void sql_comma(struct sql *s, size_t i);
/* In front of what stands there. */
void sql_insert(struct sql *s, size_t at, const char *text);
/* Back to an earlier length. */
void sql_cut(struct sql *s, size_t len);

/* -- for the sql.c of a kind ----------------------------------------------- */
/* So many bytes and a NUL may be written at text + len afterwards. */
void sql_reserve(struct sql *s, size_t more);
/* The text between two quotes; each quote in it stands twice. */
void sql_quote(struct sql *s, const char *text, char quote);

/* A table's name as people write it. A part without quotes is taken as it
 * stands; schema is NULL when there is only one part. Both are in the arena. */
struct sql_path {
	char *schema, *name;
};
bool sql_parse_path(const char *text, char quote, struct arena *arena,
		    struct sql_path *out);

struct sql_dialect {
	char name_quote;
	const char *and_word;
	void (*text)(struct sql *s, const char *text);
	uint32_t bare_types; /* a bit for each value_type that has no quotes */
};
/* The schema may be NULL. */
void sql_table(struct sql *s, const struct sql_dialect *d, const char *schema,
	       const char *name);

/* " (a, b)", and likewise the columns of a table's key. */
void sql_names(struct sql *s, const struct sql_dialect *d,
	       const char *const *names, size_t n);
void sql_key(struct sql *s, const struct sql_dialect *d,
	     const struct connector_table *t);

/* As sql_add, and what stands in braces is quoted as the dialect does it:
 *
 *   {%s}     a name
 *   {%s.%s}  the name of a table behind that of its schema, which may be NULL
 *   {'%s'}   a text
 *
 * Beside these it knows %s, %.*s, %%, %d, %u, %zu, %lld and PRIu64. */
void sql_format(struct sql *s, const struct sql_dialect *d, const char *fmt,
		va_list args);

/* Appends `begin` and the condition that the rows of a side with constants meet
 * (connectors/common/constraint/slice.h); nothing where the side has no
 * constant. */
void sql_slice(struct sql *s, const struct sql_dialect *d, const char *begin,
	       const Synod__Definition__Side *side);

#endif
