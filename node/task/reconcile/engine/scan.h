/* Scan: the comparison of one request of the engine, on a worker. It opens the
 * job's sides, and hands the differences over batch by batch. The capture's
 * thread calls everything. */
#ifndef NODE_TASK_RECONCILE_ENGINE_SCAN_H
#define NODE_TASK_RECONCILE_ENGINE_SCAN_H

#include "node/task/reconcile/engine/engine.h"

struct scan;

/* Starts comparing j->request. Returns ERR_INVALID if there is no other
 * side. */
int scan_start(struct reconcile_job *j, struct scan **out, struct err *e);
/* Updates the job's progress, and returns the result of background_poll. With
 * BACKGROUND_PAUSED the batch is valid until the next call, which resumes the
 * comparison. */
int scan_poll(struct scan *s, struct reconcile_batch *out, struct err *e);
/* Asks the worker to end, and returns true once it has. NULL is allowed. */
bool scan_cancel(struct scan *s);
/* Ends the worker. j->compare stays readable. NULL is allowed in both. */
void scan_stop(struct scan *s);
void scan_free(struct scan *s);

#endif
