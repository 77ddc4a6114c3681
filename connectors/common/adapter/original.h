/* Originals: the rich text that the other sides have, where the API keeps only
 * a converted copy of it. A change can omit such a field, but a row that is
 * read for a load or a resynchronization must be whole. It then gets the
 * original, which would otherwise be replaced by the copy. */
#ifndef CONNECTORS_COMMON_ADAPTER_ORIGINAL_H
#define CONNECTORS_COMMON_ADAPTER_ORIGINAL_H

#include "connectors/common/adapter/inner.h"

/* Stores the originals of a mutation that has been written to the record. */
void adapter_original_keep(struct adapter *c, const struct mutation *o,
			   const struct id_map_entry *entry);
/* Replaces the copies in a row, which has one value per column. */
void adapter_original_restore(struct adapter *c,
			      const struct adapter_source *to,
			      const struct emission *t, struct value *row);

#endif
