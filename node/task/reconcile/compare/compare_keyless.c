#include "node/task/reconcile/compare/compare_keyless.h"

#include <string.h>

#include "base/endian.h"
#include "base/map.h"
#include "connectors/interface/connector.h"

struct keyless_scan {
	const struct compare_search *search;
	struct map *places; /* by key */
};

struct bytes compare_keyless_key(uint64_t digest,
				 uint8_t buf[COMPARE_KEYLESS_BYTES])
{
	put_u64(buf, digest);
	return (struct bytes){buf, COMPARE_KEYLESS_BYTES};
}

static void take_row(void *ctx, const struct reader_row *row)
{
	const struct keyless_scan *x = ctx;
	const struct compare_search *s = x->search;
	uint8_t buf[COMPARE_KEYLESS_BYTES];
	struct bytes value;
	size_t place;

	if (!row->is_in ||
	    !map_get(x->places,
		     compare_keyless_key(s->digest(s->ctx, row), buf), &value))
		return;
	memcpy(&place, value.data, sizeof place);
	s->found(s->ctx, place, row);
}

int compare_keyless_find(const struct connector *k, struct reader_handle *h,
			 const struct compare_search *search, struct err *e)
{
	struct keyless_scan x = {search, map_new()};
	const struct reader_sink sink = {&x, take_row};
	int rc = 1;

	for (size_t i = 0; i < search->n; i++)
		map_put(x.places, search->keys[i],
			(struct bytes){(const uint8_t *)&i, sizeof i});
	while (rc > 0)
		rc = k->read.next(h, COMPARE_ROWS, &sink, e);
	map_free(x.places);
	return rc;
}
