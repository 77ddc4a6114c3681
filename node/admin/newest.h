/* Where the newest of a list begin: conflicts, dead letters. Their ids rise,
 * with gaps, and the state can only be walked forwards. Pure. */
#ifndef NODE_ADMIN_NEWEST_H
#define NODE_ADMIN_NEWEST_H

#include <stdbool.h>
#include <stdint.h>

struct admin_list {
	void *ctx;
	/* The id of the first item that is not before from, and whether it was
	 * asked for. 0: there is none. */
	uint64_t (*next)(void *ctx, uint64_t from, bool *is_wanted);
};

/* The last id; 0: the list is empty. */
uint64_t admin_newest_id(const struct admin_list *list);
/* An id from which on the newest `count` wanted ones are, and few more. 0, the
 * beginning, when they are not among the newest looks_max of all. */
uint64_t admin_newest_from(const struct admin_list *list, uint64_t count,
			   uint64_t looks_max);

#endif
