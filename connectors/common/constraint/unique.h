/* Unique: columns of which no two rows of a table are alike, and which of them
 * are its key. That is the primary key; a table that was made without one, a
 * join table mostly, has a unique index that will do.
 *
 * Each side has to choose the same one, whatever it is called there, and in
 * whatever order its columns are: the one with fewer columns, then the one
 * whose names come first. (PostgreSQL is asked for it in SQL: schema.c there.)
 *
 * Pure; any thread. Names of columns differ in more than case. */
#ifndef CONNECTORS_COMMON_CONSTRAINT_UNIQUE_H
#define CONNECTORS_COMMON_CONSTRAINT_UNIQUE_H

#include "connectors/interface/describe.h"

struct unique {
	const char *name; /* of the index; or NULL */
	const char **columns;
	size_t n;
	bool is_primary;
	bool is_whole;   /* of all rows: none has a NULL there, none is left out
			  */
	bool has_prefix; /* it takes only the beginning of a column */
};

/* The key; NULL: there is none. Sorts the columns of each. */
const struct unique *unique_key(struct unique *list, size_t n);
/* Are these the columns that were planned as the key? */
bool unique_is_planned(const struct unique *u,
		       const struct connector_table *planned);
/* None of the table is: ERR_SCHEMA, until one is there again. */
int unique_is_gone(const char *table, struct err *e);

/* -- a one-way copy: any of them that holds the planned key will do -------- */
bool unique_is_of_copy(const struct connector_table *planned);
/* ERR_SCHEMA: a target has no unique index on the replicated key. */
int unique_is_missing(const struct connector_table *planned, struct err *e);
/* Was the column planned as one of the key? */
bool unique_is_key(const struct connector_table *planned, const char *column);
/* Are these the planned key and other columns that are synced? A partitioned
 * table has nothing better. With a column that nobody writes, it may hold rows
 * of others under our keys. */
bool unique_is_wider(const struct unique *u,
		     const struct connector_table *planned);
/* The copy has none. repair: NULL for a partitioned one. */
void unique_tell_none(struct connector_findings *f, const char *table,
		      const char *repair);
/* It has a wider one, and no index that begins with the key. */
void unique_tell_slow(struct connector_findings *f, const char *table,
		      const char *repair);

/* -- a table without any key (proto/keyless.h) ----------------------------- */
/* A target that is to be loaded has rows. empty_sql removes them. */
void unique_tell_filled(struct connector_findings *f, const char *table,
			const char *empty_sql);
/* A foreign key of the target refers to the table. */
void unique_tell_referred(struct connector_findings *f, const char *table);
/* A foreign key of the source does. That only matters if the schema is
 * mirrored, because the target then gets the same foreign key. */
void unique_tell_mirrored(struct connector_findings *f, const char *table,
			  const struct connector_table *planned);

#endif
