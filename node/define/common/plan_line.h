/* The lines of a plan, each with a kind, a subject and a text. Strings are
 * copied into the plan's arena. A plan belongs to one thread. */
#ifndef NODE_DEFINE_COMMON_PLAN_LINE_H
#define NODE_DEFINE_COMMON_PLAN_LINE_H

#include "node/define/define.h"

enum { LINE_MAX_BYTES = 1024 };

/* A string buffer that truncates what does not fit. */
struct plan_text {
	char text[LINE_MAX_BYTES];
	size_t len;
};

__attribute__((format(printf, 2, 3))) void line_put(struct plan_text *l,
						    const char *fmt, ...);
/* Appends a list item, after ", " unless it is the first. */
__attribute__((format(printf, 2, 3))) void line_put_item(struct plan_text *l,
							 const char *fmt, ...);
/* Formats a text in the plan's arena, truncated to the length of a line. */
__attribute__((format(printf, 2, 3))) const char *
line_format(struct define_plan *p, const char *fmt, ...);

/* The sign and the class that a line is shown with. */
enum line_kind {
	LINE_NEW,          /* something that was not there */
	LINE_CREATE,       /* created on a side that lacks it */
	LINE_LIVE,         /* applies from the next change */
	LINE_UNUSED,       /* removed without stopping anything */
	LINE_RESTART,      /* tasks start again where they were */
	LINE_LOAD,         /* keeps its ID; the additions are loaded */
	LINE_RELOAD,       /* gets a new ID and is reloaded */
	LINE_GONE,         /* with its positions, conflicts and dead letters */
	LINE_REPLACED,     /* likewise, and another one has its name */
	LINE_KEPT,         /* it stays without being named */
	LINE_LONE,         /* not all sides have it */
	LINE_LEFT_OUT,     /* matched, but cannot be replicated */
	LINE_NOTE,         /* a guarantee or a limit */
	LINE_ESTIMATE,     /* how many requests it will send */
	LINE_FIRST_LOAD,   /* whose rows win where two sides have some */
	LINE_OVERWRITE,    /* existing rows are overwritten or deleted */
	LINE_IRREVERSIBLE, /* and the repair journal cannot hold them */
	LINE_UNWRITTEN,    /* captured changes are written first */
	LINE_DISCARDED,    /* changes will never be written */
	LINE_WARNING,
	LINE_FAILED, /* blocks the plan; counted in n_failed */
	LINE__N
};

/* What a line is about, for example {"sync", "stock"}. */
struct line_subject {
	const char *kind, *name;
};

static inline struct line_subject of_connection(const char *name)
{
	return (struct line_subject){"connection", name};
}

static inline struct line_subject of_sync(const char *name)
{
	return (struct line_subject){"sync", name};
}

struct line_subject of_table(struct define_plan *p, const char *sync,
			     const char *table);

/* Adds a line. The result is valid until the next line is added. */
__attribute__((format(printf, 4, 5))) struct define_change *
line_add(struct define_plan *p, enum line_kind kind, struct line_subject what,
	 const char *fmt, ...);
/* Adds "TABLE: text", which is grouped with the same warning for other tables.
 * Both strings must live as long as the plan. */
void line_warn(struct define_plan *p, struct line_subject what,
	       const char *table, const char *text);

/* -- lines that count rows or changes -------------------------------------- */
enum line_accuracy { LINE_EXACT, LINE_AT_MOST, LINE_AT_LEAST, LINE_UNKNOWN };

struct line_counts {
	const char *sync, *table, *target;
	uint64_t n_overwritten, n_deleted, n_unwritten;
	enum line_accuracy accuracy;
};

/* What precedes such a number in a text: "up to ", for example. */
const char *line_bound(enum line_accuracy accuracy);
/* Returns the name that DefineChange.accuracy uses. */
const char *line_accuracy_name(enum line_accuracy accuracy);
/* Copies the counts and their names. A plan that is very long already sums them
 * up in one line of that kind, so that it still fits into a frame. */
void line_add_counts(struct define_plan *p, enum line_kind kind,
		     const struct line_counts *counts, const char *text);

#endif
