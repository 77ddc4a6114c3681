/* Copies what cannot be streamed, at the cut-over of synodctl replicate. The
 * source is only read. It is safe to repeat after a crash at any point.
 *
 * The functions return an exit code, as in replicate.h. Results live in the
 * command's arena. One thread. */
#ifndef NODE_CTL_REPLICATE_TABLE_COPY_H
#define NODE_CTL_REPLICATE_TABLE_COPY_H

#include "node/ctl/replicate/replicate.h"

struct copied_table {
	const char *name; /* canonical in the source, or "large objects" */
	uint64_t n_rows;
	const char *problem; /* NULL: it was verified as equal */
};

struct copied_tables {
	struct copied_table *list;
	size_t n;
};

/* Replaces the target's rows of these tables, which are canonical names of the
 * source and paired in x. Then copies SQLite's virtual tables, and PostgreSQL's
 * large objects and extension configuration tables, each with an entry of its
 * own. The failure of one is its `problem`, and does not stop the others.
 * Returns EXIT_CHANGED if the source's rows have changed meanwhile. */
int table_copy_run(struct replicate *r, const struct schema_translation *x,
		   struct name_list tables, struct copied_tables *out);
/* As table_copy_run, but it only compares. The target may have its triggers by
 * now, and the application may be using it. */
int table_copy_compare(struct replicate *r, const struct schema_translation *x,
		       struct name_list tables, struct copied_tables *out);
/* What table_copy_run will copy besides tables, such as "virtual table diary"
 * or "12 large objects". It does not connect to the target. */
int table_copy_list_extras(struct replicate *r, struct name_list *out);
/* The source's tables that never belong to r->tables, because table_copy_run
 * finds them itself: virtual tables, and those that an extension creates in the
 * target. This does not depend on --tables. */
int table_copy_list_special(struct replicate *r, struct name_list *out);

#endif
