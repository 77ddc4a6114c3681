/* Keys: whether we would write the key of a record that somebody has written
 * with the same bytes. Kafka hashes and compacts by these: one blank more, and
 * a row's new versions stand apart from its old ones.
 *
 * Pure; any thread. */
#ifndef CONNECTORS_KAFKA_KEYS_H
#define CONNECTORS_KAFKA_KEYS_H

#include "proto/value.h"

/* Appends to out the key `ours`, which is that of any row, with the values of
 * `theirs` in the places of its own. False: theirs has no such values, by name
 * or by their form. */
bool kafka_key_rebuild(struct bytes ours, struct bytes theirs,
		       struct value_buf *out);
/* The same question for keys that StringConverter makes of a struct, such as
 * Struct{id=1}: do both start with the same field? */
bool kafka_key_is_same_struct(struct bytes ours, struct bytes theirs);

#endif
