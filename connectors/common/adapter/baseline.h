/* The baseline of a record in a one-way target: digests of the values that the
 * source last sent. An update omits the fields that the source has not changed
 * since, so the target's own edits of them stay. Syncs that were created before
 * feature version 5 have no baselines, and a repair ignores them. A cut-over
 * resets the fields that it switches on, except those with `edits: keep`. */
#ifndef CONNECTORS_COMMON_ADAPTER_BASELINE_H
#define CONNECTORS_COMMON_ADAPTER_BASELINE_H

#include "connectors/common/adapter/inner.h"

/* Is it a repair that also writes the fields which equal their baseline? */
bool adapter_baseline_is_overridden(const struct mutation *o);
/* May the mutation make its record active? Not if the record was deactivated in
 * the API, unless an operator has decided so. */
bool adapter_baseline_may_activate(const struct mutation *o);
/* Call before the write-ahead record of a planned mutation. Sets
 * o->is_unchanged, or rejects a mutation that would undo a delete or a
 * deactivation. entry is NULL for a create. */
void adapter_baseline_plan(struct adapter_job *job, struct mutation *o,
			   const struct id_map_entry *entry);
/* Stores the values of an applied mutation as the new baseline. */
void adapter_baseline_save(const struct mutation *o);
/* Removes the entry of a record that was deleted in the API. */
void adapter_baseline_delete_entry(struct resource *s,
				   const struct id_map_entry *entry);
/* Deletes the baseline, for example because the source deleted the row. */
void adapter_baseline_forget(const struct mutation *o);

#endif
