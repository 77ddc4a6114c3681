/* What a copy job needs for special kinds of tables: PostgreSQL's inheritance
 * and partitions, MariaDB's system versioning and engines without storage, and
 * SQLite's rowids. One thread. */
#ifndef NODE_CTL_REPLICATE_TABLE_KINDS_H
#define NODE_CTL_REPLICATE_TABLE_KINDS_H

#include "node/ctl/replicate/copy_job.h"

/* The job has its ordinary columns, and reads the plain tables of the pair. */
int table_kinds_adapt(struct copier *c, const struct table_pair *pair,
		      struct copy_job *job, struct err *e);
/* Finds a name for the rowid of a SQLite table. It is NULL if the table has no
 * rowid, or if a column is its alias. */
int table_kinds_find_rowid(struct copier *c, size_t side, const char *table,
			   const char **out, struct err *e);

#endif
