/* The state of a cascade walk. cascade_walk.c decides what is read next and
 * what the rows mean, and cascade_read.c makes the queries. */
#ifndef NODE_TASK_CASCADE_INTERNAL_H
#define NODE_TASK_CASCADE_INTERNAL_H

#include "base/digest_set.h"
#include "base/map.h"
#include "node/task/cascade/cascade_walk.h"

/* The referenced values of one parent row. */
struct walk_tuple {
	size_t offset; /* in walk_edge.values */
	size_t write;
};

struct walk_edge {
	const struct cascade_edge *edge;
	struct walk_edge *next_of_parent, *next_of_child;
	bool is_abandoned;
	/* A stack of the tuples that have yet to be searched. */
	struct walk_tuple *tuples;
	size_t n, cap;
	struct value_buf values;
	uint64_t pushed_at;  /* cascade_walk.n_pushed at the last push */
	size_t n_tuples_max; /* of the next search */
	/* The tuples with more children than fit in a page, or NULL. It maps
	 * their digests to their writes. */
	struct map *heavy;
};

struct walk_table {
	/* The followed edges from this table, and to it. */
	struct walk_edge *children, *parents;
	bool is_truncated;
	/* What has been read so far, which sizes the next page. */
	uint64_t n_reads, n_rows, bytes;
};

/* A whole table is being read, for a TRUNCATE or for heavy tuples. */
struct walk_scan {
	bool is_on;
	size_t table, write;
	struct walk_edge *edge; /* NULL for a TRUNCATE */
	struct map *tuples;     /* taken from walk_edge.heavy */
	/* It has its own session, because lookups go on during the scan. */
	struct reader_handle *reader;
};

struct walk_row {
	struct reader_row row;
	size_t write;
};

/* The result of the last read. */
struct walk_page {
	size_t table;
	struct walk_edge *edge; /* NULL: the writes name these rows */
	struct walk_row *rows;
	size_t n, cap, n_returned;
	size_t n_asked; /* keys or tuples; 0 for a scan */
	int error;
	struct arena arena;
};

/* A write, in the order of reading. */
struct walk_write {
	size_t table, place;
};

struct cascade_walk {
	struct cascade_setup setup;
	struct walk_table *tables;
	struct walk_edge *edges; /* the followed ones */
	size_t n_edges;
	uint64_t n_pushed;

	struct walk_write *writes;
	size_t n_writes, n_read;
	size_t n_keys_max; /* of the next lookup */

	struct walk_scan scan;
	struct walk_page page;
	/* Named rows, searched tuples, and rows with the edges that reached
	 * them. */
	struct digest_set seen;
	struct value_buf buf;
};

enum { WALK_KEYS_MAX = 500 };

/* Each of these fills the page with one query, or leaves it empty and arranges
 * for another attempt. They return 0 or an error. */

/* Looks up the next writes, which are of one table. */
int cascade_read_keys(struct cascade_walk *w, struct err *e);
/* Searches for the children of the newest tuples of the edge. */
int cascade_read_children(struct cascade_walk *w, struct walk_edge *edge,
			  struct err *e);
int cascade_read_scan(struct cascade_walk *w, struct err *e);

void cascade_end_scan(struct cascade_walk *w);
void cascade_pop_tuples(struct walk_edge *edge, size_t n);
/* Equivalent values have equal digests. `fields` selects the edge's columns
 * from the values. Without it, they are the first ones. */
uint64_t cascade_digest_tuple(struct cascade_walk *w,
			      const struct walk_edge *edge,
			      const uint32_t *fields,
			      const struct value *values);

#endif
