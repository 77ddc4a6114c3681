/* Makes the targets refuse a worker's DDL once their apply tasks have other
 * owners than in the view that it was planned from. */
#ifndef NODE_RUN_SCHEMA_FENCED_JOB_H
#define NODE_RUN_SCHEMA_FENCED_JOB_H

#include "node/ground/view.h"
#include "node/ground/worker.h"

/* Calls run(job) under that fence, for the targets of one sync. */
void fenced_job_run(const struct view *view, uint32_t sync_id,
		    void (*run)(struct job *job), struct job *job);

#endif
