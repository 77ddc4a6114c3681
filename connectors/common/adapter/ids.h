/* The items of a reference field, and keys that consist of several fields.
 *
 * A reference holds one item, or a JSON array of them. An item is the text of a
 * remote ID, of a row's key or of a natural key.
 *
 * Pure; any thread. Results live in the arena, or borrow from the input. */
#ifndef CONNECTORS_COMMON_ADAPTER_IDS_H
#define CONNECTORS_COMMON_ADAPTER_IDS_H

#include "connectors/common/adapter/service.h"

struct id_list {
	struct bytes *items; /* An empty item is dropped by adapter_ids_join. */
	size_t n;
	bool is_invalid; /* The value is not an array of texts and numbers. */
};

struct id_list adapter_ids_split(const struct service_reference *reference,
				 const struct value *v, struct arena *arena);
/*
 * Builds a field's value from the items. A single reference without an item
 * becomes NULL. An array is sorted and has no duplicates.
 */
struct value adapter_ids_join(const struct service_reference *reference,
			      struct id_list list, enum value_type item_type,
			      struct arena *arena);
/*
 * For a reference with `member`, returns v with its IDs replaced by the list's
 * items, as strings. The list must have been split from v. An empty item
 * becomes null.
 */
struct value adapter_ids_replace(const struct service_reference *reference,
				 const struct value *v, struct id_list list,
				 struct arena *arena);
/* The form in which the adapter reads this value of an array field back. Other
 * fields and invalid values are returned unchanged. */
struct value adapter_ids_normalize(const struct service_field *f,
				   const struct value *v, struct arena *arena);
/* Returns the item's key in the ID map, or nothing if it is not valid. */
struct bytes adapter_ids_key(const struct service_table *parent,
			     struct bytes item, struct arena *arena);

/* -- keys ------------------------------------------------------------------ */
/* The number of key columns of a row. */
size_t adapter_key_width(const struct service_table *t);
bool adapter_key_has_field(const struct service_table *t, size_t field);
/*
 * Builds a SERVICE_KEY_PARTS key from one value per field. The result is NULL
 * if a part is not set.
 */
struct value adapter_key_compose(const struct service_table *t,
				 const struct value *values,
				 struct arena *arena);
/*
 * Converts a key from the log's form to the ID map's. `fields` has the field of
 * each column. The result is empty if the key is not valid.
 */
struct bytes adapter_key_from_row(const struct service_table *t,
				  const size_t *fields, struct bytes row_key,
				  struct arena *arena);
/* The value of one field of a key in the ID map. */
struct value adapter_key_field(const struct service_table *t, struct bytes key,
			       size_t field, enum value_type type,
			       struct arena *arena);

/* -- IDs of child records -------------------------------------------------- */
/* Where a child is reached only through its parent, its ID is PARENT/CHILD. */
struct child_id {
	struct bytes parent, own; /* Both are empty if the ID is not valid. */
};
struct child_id adapter_child_id_split(struct bytes id);
struct bytes adapter_child_id_join(struct child_id id, struct arena *arena);

#endif
