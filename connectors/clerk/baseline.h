/* The baseline of a record in a one-way target: digests of the values that the
 * source last sent. An update omits the fields that the source has not changed
 * since, so the target's own edits of them stay. Syncs that were created before
 * feature version 5 have no baselines, and a repair ignores them. */
#ifndef CONNECTORS_CLERK_BASELINE_H
#define CONNECTORS_CLERK_BASELINE_H

#include "connectors/clerk/inner.h"

/* May the order make its record active? Not if the record was deactivated in
 * the API, unless an operator has decided so. */
bool clerk_baseline_may_activate(const struct order *o);
/* Call before the write-ahead record of a planned order. Sets o->is_unchanged,
 * or rejects an order that would undo a delete or a deactivation. entry is NULL
 * for a create. */
void clerk_baseline_plan(struct job *job, struct order *o,
			 const struct clerk_entry *entry);
/* The order has been applied. */
void clerk_baseline_save(const struct order *o);
/* Removes the entry of a record that was deleted in the API. */
void clerk_baseline_delete_entry(struct shelf *s,
				 const struct clerk_entry *entry);
/* The source has deleted the row. */
void clerk_baseline_forget(const struct order *o);

#endif
