/* Diff: compares the tables of a definition file that is never applied
 * (`verify diff`). It compiles the file and reads the tables on a worker,
 * and writes nothing. A node and synodctl run the same code.
 *
 * One owner thread, which never blocks here, except in diff_free. */
#ifndef NODE_DIFF_DIFF_H
#define NODE_DIFF_DIFF_H

#include "node/task/task.h"
#include "proto/admin.pb-c.h"

struct diff_run;

/* Copies the request. Of env it borrows the target, scratch, scripts (may be
 * NULL), and the catalog whose connections the file may name (likewise).
 * ERR_SYSTEM: no thread could be started. */
int diff_start(const Synod__Admin__DiffRequest *request,
	       const struct task_spec *env, struct diff_run **out,
	       struct err *e);
/* The progress, the next differences, and at the end the tables. Each page is
 * given once, and lent until the next call. An error ends the comparison. */
int diff_poll(struct diff_run *d, Synod__Admin__DiffResponse *out,
	      struct err *e);
/* Asks it to stop. True: diff_free will not block. */
bool diff_cancel(struct diff_run *d);
void diff_free(struct diff_run *d); /* NULL is allowed */

#endif
