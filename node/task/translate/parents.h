/* Parents: the rows that translated columns refer to (Side.references), looked
 * up in batches through readers of the connector.
 *
 * A caller translates its rows once, which only notes what is unknown, calls
 * parents_fetch, and translates them again. Answers are kept until
 * parents_forget, and translated values borrow from them. One thread. */
#ifndef NODE_TASK_TRANSLATE_PARENTS_H
#define NODE_TASK_TRANSLATE_PARENTS_H

#include "base/map.h"
#include "connectors/interface/read.h"
#include "connectors/interface/row_deps.h"

enum parents_way { PARENTS_TO_SIDE, PARENTS_TO_LOG, PARENTS__N };
/* In ascending order of severity. */
enum parents_state { PARENT_FOUND, PARENT_MISSING, PARENT_UNKNOWN };

/* One direction of one referenced table. The maps are keyed by the text of a
 * value, which is the same whichever type carries it. */
struct parent_index {
	struct connector_table table;
	struct reader_handle *reader;
	struct map *found;            /* the encoded other value */
	struct map *missing, *wanted; /* the encoded value itself */
};
struct parent {
	const Synod__Definition__Reference *reference;
	struct parent_index index[PARENTS__N];
};

/* A translated column. */
struct parent_link {
	const Synod__Definition__Reference *reference;
	struct parent *parent;
	struct row_deps_key key; /* only its address is used */
};
/* A table that has some. */
struct parent_child {
	const struct connector_table *raw; /* as its connector has it */
	struct parent_link *links;
	size_t n_links;
	uint32_t n_key;
	bool is_key_translated;
	struct reader_handle *reader; /* for its owner; closed with the rest */
};

/* Opens a reader that sees what the owner of the parents must see. */
typedef int (*parents_opener)(void *ctx, const struct connector_table *table,
			      struct reader_handle **out, struct err *e);

struct parents {
	const struct connector_read *read;
	parents_opener open;
	void *ctx;
	struct connector_table *raw; /* all tables, in the given order */
	struct parent_child *children;
	size_t n_children;
	struct parent *list;
	size_t n;
	struct value_buf text, encoded;
	struct arena arena;
};

bool parents_are_needed(const struct connector_table *tables, size_t n);
/* The caller has set read, open and ctx and zeroed the rest. Borrows the
 * tables. */
void parents_init(struct parents *p, const struct connector_table *tables,
		  size_t n);
/* Closes the readers, before the session that they use is closed. */
void parents_close(struct parents *p);
void parents_clear(struct parents *p); /* after parents_close */
/* NULL: the table has no translated column. */
struct parent_child *parents_child(const struct parents *p, uint32_t table_id);

/* The translation of one row. Zero all but child, way and arena. */
struct parents_row {
	const struct parent_child *child;
	enum parents_way way;
	struct arena *arena;
	/* The worst outcome so far, and the first column and value with it. */
	enum parents_state state;
	const struct parent_link *link;
	struct value value;
};
/* In place, and only if it is found. NULL and untold values count as found. */
enum parents_state parents_value(struct parents *p, struct parents_row *row,
				 const struct parent_link *link,
				 struct value *v);
/* A copy of n values in the row's arena. Those that were not found are
 * VALUE_UNREAD. */
struct value *parents_values(struct parents *p, struct parents_row *row,
			     const struct value *values, uint32_t n);
/* An encoded key, or an empty one if a part of it was not found. */
struct bytes parents_key(struct parents *p, struct parents_row *row,
			 struct bytes key);

enum parents_mode {
	PARENTS_PLAIN,
	PARENTS_LOCKED, /* with read.find_locked, if there is one */
	/* One at a time; a value that the database rejects is missing. */
	PARENTS_SINGLY
};
/* Looks up all that is unknown. */
int parents_fetch(struct parents *p, enum parents_mode mode, struct err *e);
/* Makes all that is missing unknown again. False: nothing was missing. */
bool parents_forget_missing(struct parents *p);
/* Likewise one key or natural key, whose row has just been written. */
void parents_expect(struct parents *p, struct parent *parent,
		    const struct value *by);
void parents_forget(struct parents *p);
/* Identifies a row of a parent for connectors/interface/row_deps.h. */
uint64_t parents_name(struct parents *p, const struct parent *parent,
		      const struct value *by);
/* "table account has no row with id = 7", after a row failed. */
void parents_explain(const struct parents_row *row, char *out, size_t cap);

#endif
