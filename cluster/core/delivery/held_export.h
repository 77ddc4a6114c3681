/* Held exports: the deletes of a full export that wait for an operator, and the
 * decision. The capture task reads it
 * (node/task/reconcile/export/cause_export.c).
 *
 *   "#" u32 table   u64 id, u64 digest, u64 n_missing, u8 step, the reason
 *
 * Pure; any thread; holds no state. */
#ifndef CLUSTER_CORE_DELIVERY_HELD_EXPORT_H
#define CLUSTER_CORE_DELIVERY_HELD_EXPORT_H

#include "base/kv.h"
#include "proto/command.pb-c.h"

enum { HELD_EXPORT_REASON_BYTES = 240 };

struct held_export {
	uint64_t id;     /* the index of the entry that held it; 0: none */
	uint64_t digest; /* identifies the export */
	uint64_t n_missing;
	Synod__Command__HeldExport__Step step;
	char reason[HELD_EXPORT_REASON_BYTES];
};

struct control_turn;

struct held_export held_export_of(const struct kv *kv, uint32_t table_id);
void held_export_take(struct control_turn *t,
		      const Synod__Command__HeldExport *in);

#endif
