/* A stray is a document in a replica whose ID fits no key of the table.
 * Verification reports it as an extra row, under a key that holds the ID as an
 * odd value of no SQL database. Pure; any thread. */
#ifndef CONNECTORS_STRAY_H
#define CONNECTORS_STRAY_H

#include "connectors/odd.h"
#include "proto/change.h"

enum { STRAY_ID_BYTES_MAX = 512 };

/* Sets the first n_keys values, and returns their key. */
static inline struct bytes stray_key(struct bytes id, struct value *values,
				     size_t n_keys, struct arena *arena)
{
	struct value_buf key = {0};

	for (size_t i = 0; i < n_keys; i++)
		odd_make(&(struct odd){NATIVE_NONE, ODD_TEXT,
				       i ? (struct bytes){0} : id},
			 arena, &values[i]);
	change_key(&key, values, (uint32_t)n_keys);
	return value_buf_end(&key, arena);
}

/* Empty unless the key is that of a stray. Borrows from the key. */
static inline struct bytes stray_id(struct bytes key)
{
	struct value_reader in = value_reader(key);
	struct value v;

	if (!value_read(&in, &v) || v.state != VALUE_ODD)
		return (struct bytes){0};
	const struct odd odd = odd_of(&v);

	return odd.kind == NATIVE_NONE && odd.form == ODD_TEXT
		       ? odd.body
		       : (struct bytes){0};
}

#endif
