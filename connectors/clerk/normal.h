/* Normalized values. Where an API has trimmed, rounded or cut what we sent, the
 * id map has the digest of the result with CLERK_BENT, and the other sides keep
 * the original. To compare them without a request, the usual normalizations are
 * tried on the original until one has that digest.
 *
 * Pure; what comes out lives in the register's arena. */
#ifndef CONNECTORS_CLERK_NORMAL_H
#define CONNECTORS_CLERK_NORMAL_H

#include "connectors/clerk/register.h"

/* Has the API normalized any field of the record? */
bool clerk_normal_has_any(const struct clerk_entry *entry);
/* v has the field's type. True: the API has it in another form, which v now is.
 */
bool clerk_normal_find(const struct clerk_register *r,
		       const struct clerk_entry *entry, size_t field,
		       struct value *v);

#endif
