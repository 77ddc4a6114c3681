/* A foreign key's rows are journaled before the delete that reaches them, which
 * the target may still reject. Without a key, only counting identical rows
 * tells whether such a row is gone. One thread, which it blocks. */
#ifndef NODE_TASK_JOURNAL_COPIES_H
#define NODE_TASK_JOURNAL_COPIES_H

#include "node/task/journal/put_back.h"

/* Added to RepairRow.number if the identical rows were numbered from 1 among
 * all that the table had. */
#define COPIES_ARE_ALL 0x80000000U

/* Sets REPAIR_UNNEEDED for the nth copy of a deleted row if the table has n
 * identical rows, including those that the page inserts before it. */
int copies_skip_present(const struct put_back *p,
			const struct connector_table *table, struct err *e);

#endif
