/* Copies the virtual tables of a SQLite source, which no sync includes. Another
 * SQLite database gets the same tables and the exact contents of their shadow
 * tables. Another product gets a plain table for each one that stores its own
 * rows, and nothing for a mere index of another table.
 *
 * The functions do nothing for any other source. One thread. */
#ifndef NODE_CTL_REPLICATE_VIRTUAL_TABLES_H
#define NODE_CTL_REPLICATE_VIRTUAL_TABLES_H

#include "node/ctl/replicate/copy_job.h"

/* The end of a query for all of them, as t. */
#define VIRTUAL_TABLES_FROM                            \
	"FROM sqlite_schema t WHERE t.type = 'table' " \
	"AND t.sql LIKE 'CREATE VIRTUAL TABLE%' ORDER BY t.rowid"

/* Adds "virtual table NAME" for each one that will be copied. */
int virtual_tables_list(struct copier *c, struct name_list *labels,
			struct err *e);
/* Creates, fills and reports them. Returns an exit code. */
int virtual_tables_copy(struct copier *c);

#endif
