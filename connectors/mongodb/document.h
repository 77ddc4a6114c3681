/* The mapping between the documents of a collection and the rows of a table.
 *
 * A natural key consists of ordinary fields. Any other key is _id: a single key
 * column is the _id itself, and several are the fields of an embedded _id, in
 * their order. Any other column is the field with its name as a dotted path, or
 * the whole document. A missing field is NULL, and so is null, except in a JSON
 * column. NULL is written as a missing field.
 *
 * A mapping belongs to one thread, and does no I/O. */
#ifndef CONNECTORS_MONGODB_DOCUMENT_H
#define CONNECTORS_MONGODB_DOCUMENT_H

#include "connectors/interface/describe.h"
#include "connectors/mongodb/field.h"

struct mongodb_mapping {
	const struct connector_table *table;
	struct mongodb_field *fields; /* one for each field of the table */
	size_t n_fields, n_keys;      /* the key comes first */
	/* The column with the whole document, or NULL. Such a table is written
	 * by replacing documents. */
	const struct mongodb_field *whole;
	/* The column for updateDescription, or NULL. Only capture sets it. */
	const struct mongodb_field *update;
	bool has_natural_key;
	struct arena arena;
	struct value_buf scratch;
};

/* Borrows the table. */
struct mongodb_mapping *mongodb_mapping_new(const struct connector_table *t);
void mongodb_mapping_free(struct mongodb_mapping *m); /* NULL is allowed */
/* The field with this path, or n_fields. */
size_t mongodb_mapping_find(const struct mongodb_mapping *m, const char *path);
/* Adds a fatal finding for each column that cannot be mapped. */
void mongodb_mapping_check(const struct connector_table *t,
			   struct connector_findings *out);

/* -- reading: values borrow from the document and the arena ---------------- */
/* Sets n_fields values. One that does not fit its column is VALUE_UNREAD. */
void mongodb_document_read(struct mongodb_mapping *m, const bson_t *document,
			   struct arena *arena, struct value *values);
/* Sets only the first n_keys values. */
void mongodb_document_read_id(const struct mongodb_mapping *m,
			      const bson_t *document, struct arena *arena,
			      struct value *values);
/* The encoded key of these values. It is empty if the _id does not fit the key
 * columns, and one of the values is then VALUE_UNREAD. */
struct bytes mongodb_document_key(struct mongodb_mapping *m,
				  struct value *values, struct arena *arena);

/* -- writing: ERR_DATA names a column that BSON cannot store --------------- */
/* The filter for an array of the results of mongodb_id_append. The mapping may
 * be NULL if they are _ids. */
void mongodb_ids_filter(const struct mongodb_mapping *m, bson_t *ids,
			bson_t *out);
/* Appends the _id of an encoded key under this name. For a natural key, it is a
 * document with the value of each key path. */
int mongodb_id_append(const struct mongodb_mapping *m, struct bytes key,
		      const char *name, bson_t *out, struct err *e);
/* Appends all fields of a new document to an empty one.
 * Values that are NULL, absent or unchanged are omitted. After a failure, `out`
 * can only be destroyed. */
int mongodb_document_build(struct mongodb_mapping *m, struct bytes key,
			   const struct value *values, bson_t *out,
			   struct err *e);
/* Changes the values to what they would be after being written and read back,
 * which differs only with lossy: allow. New ones live in the arena. */
void mongodb_document_normalize(struct mongodb_mapping *m, struct value *values,
				struct arena *arena);

#endif
