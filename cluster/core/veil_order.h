/* The order of the keys of books behind the veil. The clerk walks a book over
 * many reads, beside its own edits, so it needs the order of the true keys.
 * They are kept once more, as a sorted set that stands in values only.
 *
 * Its digest gives each key a height: one in 32 is higher than 0, and so on. A
 * page lists, in their order, the keys of one height that lie between two
 * higher ones, and is found by that height and the lower of the two. So the
 * pages follow from the set alone, and nothing has to be balanced.
 *
 * Pure; inside the veil. */
#ifndef CLUSTER_CORE_VEIL_ORDER_H
#define CLUSTER_CORE_VEIL_ORDER_H

#include "cluster/core/veil.h"

/* The key is not in the set; it is. Neither may be lent by the kv. */
void veil_order_add(const struct veil *v, struct bytes key);
void veil_order_remove(const struct veil *v, struct bytes key);
/* As seek of a kv, which lends what is found. */
bool veil_order_seek(const struct veil *v, struct bytes from, bool after,
		     struct bytes *found);

#endif
