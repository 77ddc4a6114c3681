/* Rows as documents, and back. Every value that is written is read back
 * exactly, because the server returns _source as it was sent. Pure; any thread.
 */
#ifndef CONNECTORS_SEARCH_DOCUMENT_H
#define CONNECTORS_SEARCH_DOCUMENT_H

#include "connectors/interface/apply_row.h"
#include "connectors/search/table.h"

/* A hash follows it, so no key has this prefix alone as its ID. */
#define SEARCH_HASHED_ID_PREFIX "blake2b:"

struct search_document {
	struct bytes id;     /* as a JSON string */
	struct bytes source; /* empty: the document does not exist */
	uint64_t version;
};

/* Appends the ID for a key, as a JSON string. Different keys have different
 * IDs. False: the key has a value that no document can hold. */
bool search_document_put_id(struct bytes key, struct value_buf *out);

/* Does the row leave a column as it is, without giving its value? */
bool search_document_is_partial(const struct search_table *t,
				const struct apply_row *row);
/* Appends the row's document, on one line. Unmapped fields, and values that a
 * partial row lacks, are copied from `previous`. ERR_DATA names a value that
 * cannot be written. */
int search_document_put(const struct search_table *t,
			const struct apply_row *row, struct bytes previous,
			struct value_buf *out, struct err *e);

/* Sets one value for each field of the table, and returns the key. Both point
 * into the document or the arena. The key is empty if the ID belongs to no key.
 */
struct bytes search_document_read(const struct search_table *t,
				  const struct search_document *document,
				  struct arena *arena, struct value *values);

#endif
