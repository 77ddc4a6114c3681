#include "node/admin/newest.h"

uint64_t admin_newest_id(const struct admin_list *list)
{
	uint64_t low = 0, high = UINT64_MAX; /* none is beyond high */
	bool is_wanted;

	while (low < high) {
		uint64_t middle = low + (high - low) / 2 + 1;
		uint64_t id = list->next(list->ctx, middle, &is_wanted);
		if (id)
			low = id;
		else
			high = middle - 1;
	}
	return low;
}

/* Backwards in stretches that double, each walked forwards. */
uint64_t admin_newest_from(const struct admin_list *list, uint64_t count,
			   uint64_t looks_max)
{
	uint64_t last = admin_newest_id(list), n_found = 0, n_looks = 0;

	for (uint64_t span = count; span && span < last; span *= 2) {
		uint64_t first = last - span + 1;
		bool is_wanted = false;
		uint64_t id = list->next(list->ctx, first, &is_wanted);
		for (; id && id <= last;
		     id = list->next(list->ctx, id + 1, &is_wanted)) {
			n_found += is_wanted;
			if (n_found == count)
				return first;
			if (++n_looks >= looks_max)
				return 0;
		}
		last = first - 1;
	}
	return 0;
}
