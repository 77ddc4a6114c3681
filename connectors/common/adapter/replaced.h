/* Records that a write is about to overwrite or delete. The adapter has just
 * read them, so it offers them to the apply task for the repair journal, and
 * the write waits until the journal has them. Capture thread. */
#ifndef CONNECTORS_COMMON_ADAPTER_REPLACED_H
#define CONNECTORS_COMMON_ADAPTER_REPLACED_H

#include "connectors/common/adapter/state.h"

/* Must the mutation offer the entry's record before it changes it? */
bool adapter_replaced_is_wanted(const struct adapter *c,
				const struct mutation *o,
				const struct id_map_entry *entry);
/* Makes the mutation wait, unless it changes no column or has offered the same
 * values before. is_sent has one element for each field, and is NULL for a
 * delete.
 *
 * The offer is a PATCH. For an update it has the resulting row with the old
 * values of what changes, and for a delete only the old row. A value that could
 * not be read is absent. */
void adapter_replaced_offer(struct adapter *c, struct mutation *o,
			    const struct service_record *there,
			    const bool *is_sent);

#endif
