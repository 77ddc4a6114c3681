/* Gives a new value the BSON types and the field order of the stored one, which
 * a SQL column does not keep. The column's value stays the same. Pure. */
#ifndef CONNECTORS_MONGODB_MERGE_H
#define CONNECTORS_MONGODB_MERGE_H

#include "connectors/mongodb/field.h"

/* Sets the field in the document, or removes it for NULL. ERR_DATA. */
int mongodb_merge_field(const struct mongodb_field *f, const struct value *v,
			bson_t *document, struct err *e);
/* Appends the fields of `now` to an empty document. */
void mongodb_merge_document(const bson_t *stored, const bson_t *now,
			    bson_t *out);

#endif
