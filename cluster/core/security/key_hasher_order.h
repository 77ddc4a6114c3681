/* Preserves the key order of connector state when keys are hashed. The API
 * adapter iterates over its state across many reads while also editing it, so
 * it needs the order of the original keys. They are therefore stored a second
 * time, as a sorted set that occupies only record values.
 *
 * As in a skip list, each key has a height, which is derived from its digest:
 * one key in 32 is higher than 0, and so on. A page lists, in order, the keys
 * of one height that lie between two higher keys. It is addressed by that
 * height and the smaller of those two keys. The pages thus depend only on the
 * set, and never need rebalancing. The code is pure and internal to the key
 * hasher. */
#ifndef CLUSTER_CORE_SECURITY_KEY_HASHER_ORDER_H
#define CLUSTER_CORE_SECURITY_KEY_HASHER_ORDER_H

#include "cluster/core/security/key_hasher.h"

/* The key is not in the set; it is. Neither may be lent by the kv. */
void key_hasher_order_add(const struct key_hasher *v, struct bytes key);
void key_hasher_order_remove(const struct key_hasher *v, struct bytes key);
/* As seek of a kv, which lends what is found. */
bool key_hasher_order_seek(const struct key_hasher *v, struct bytes from,
			   bool after, struct bytes *found);

#endif
