/* Quota: what a person has set for the stores of all nodes. It decides nothing
 * about later entries; each node reads it and tells its stores.
 *
 *   "Z"   u64 bytes of the log, u64 bytes of the state; 0, or no record: as
 *         the node file says
 *
 * Pure; any thread; holds no state. */
#ifndef CLUSTER_CORE_STORAGE_QUOTA_H
#define CLUSTER_CORE_STORAGE_QUOTA_H

#include "base/kv.h"
#include "proto/command.pb-c.h"

enum quota_store { QUOTA_LOG, QUOTA_STATE, QUOTA__N };

/* As of limits.log and limits.state in the node file. */
#define QUOTA_BYTES_MIN ((uint64_t)16 << 20)
#define QUOTA_BYTES_MAX ((uint64_t)16 << 40)

struct control_turn;

/* "log", "state". */
const char *quota_name(enum quota_store store);
void quota_read(const struct kv *kv, uint64_t bytes[QUOTA__N]);
void quota_take(struct control_turn *t, const Synod__Command__Quota *in);

#endif
