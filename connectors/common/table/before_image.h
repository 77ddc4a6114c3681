/* The before image of a row (change_row.before), which lets concurrent changes
 * be merged. It is captured only for bidirectional tables, and for targets that
 * ask for it.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_COMMON_TABLE_BEFORE_IMAGE_H
#define CONNECTORS_COMMON_TABLE_BEFORE_IMAGE_H

#include "connectors/interface/apply_row.h"

/* The row was this: row->n_values of them, borrowed as long as row->values. It
 * stays untold where a value of the change is not known there, and where an
 * entry of the log would have to hold both, and cannot. */
void before_tell(struct change_row *row, const struct value *was,
		 const struct connector_table *t);
/* At most what the old values take in the log. */
size_t before_size(const struct change_row *row);

/* Does such a one-way target keep its own edits of the fields that an update
 * does not change? It reads each document before it writes it, so it can write
 * the whole row if there is none. Accepts NULL. */
bool before_keeps_edits(const struct connector *target);
/* Returns a copy of the row's values, one for each field, in which those that a
 * stored document keeps are VALUE_UNCHANGED. NULL: all are written. */
struct value *before_omit_unchanged(const struct apply_row *row,
				    struct arena *arena);

/* For the plan, after the reason why old values are not known. */
#define BEFORE_EDITS_LOST \
	"an update overwrites the target's own edits of all replicated fields"

#endif
