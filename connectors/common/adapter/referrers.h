/* Holds the delete of a record while other replicated records refer to it. Many
 * APIs delete such records along with it, and no response says so.
 *
 * The delete is deferred while its job still has to write those records. If
 * they remain, it becomes a dead letter that is retried automatically
 * (ERR_REFERRED).
 *
 * The capture's thread. The state belongs to the job. */
#ifndef CONNECTORS_COMMON_ADAPTER_REFERRERS_H
#define CONNECTORS_COMMON_ADAPTER_REFERRERS_H

#include "connectors/common/adapter/job.h"

struct adapter;

/*
 * Checks any mutation of a mapped record. Returns false if it must wait, or has
 * been deferred or rejected.
 */
bool adapter_referrers_allow(struct adapter *c, struct adapter_job *job,
			     struct mutation *o);
/* Continues the job's scan of the ID map. Returns false if none is running. */
bool adapter_referrers_scan(struct adapter *c, struct adapter_job *job);
/* Called for each rejected mutation when its job ends. */
void adapter_referrers_note_reject(const struct mutation *o);
/* Any thread; NULL is allowed. */
void adapter_referrers_free(struct referrers *r);

#endif
