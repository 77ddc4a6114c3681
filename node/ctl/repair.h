/* What `reconcile repair`, `reconcile undo` and `reconcile journal` share. */
#ifndef NODE_CTL_REPAIR_H
#define NODE_CTL_REPAIR_H

#include "node/ctl/reconcile.h"

/* -- reconcile_journal.c --------------------------------------------------- */
/* 0: c->response->repair is the answer; otherwise the exit code. */
int repair_ask(struct ctl *c, const Synod__Admin__RepairRequest *body);
/* A list aside with that one repair. */
void repair_put_info(struct output *o, const char *key,
		     const Synod__Admin__RepairInfo *info);
/* Writes rows of a repair, after repair_begin_rows, and counts them in *n. body
 * has the id and the filter. 0, or the exit code. */
void repair_begin_rows(struct output *o);
int repair_put_rows(struct ctl *c, Synod__Admin__RepairRequest body,
		    uint64_t limit, uint64_t *n);

#endif
