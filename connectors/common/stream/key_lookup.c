#include "connectors/common/stream/key_lookup.h"

#include <stdlib.h>
#include <string.h>

#include "base/advice.h"
#include "base/map.h"
#include "connectors/common/stream/keyless.h"
#include "connectors/common/table/row_filter.h"
#include "proto/definition.pb-c.h"
#include "proto/keyless.h"

int key_lookup_busy(struct err *e)
{
	return err_set(
		e, ERR_BUSY,
		"an earlier request to re-read rows for a comparison or repair is still running" ADVICE_WAIT);
}

int key_lookup_check(const struct position_tables *p,
		     const struct capture_setup *setup,
		     const struct capture_probe *probe, bool *is_rewound,
		     struct err *e)
{
	const struct position_table *at = position_find(p, probe->table_id);

	if (at && at->state == POSITION_LOADING)
		return err_set(
			e, ERR_BUSY,
			"the table's initial load is still running" ADVICE_WAIT);
	if (at && at->is_missed && probe->are_lost)
		return err_set(
			e, ERR_BUSY,
			"the table is about to be resynchronized" ADVICE_WAIT);
	if (!at || align_place(setup, at->id) == setup->n_tables ||
	    (probe->is_last && !position_in_resync(at)))
		return err_set(
			e, ERR_INVALID,
			"the table is not being resynchronized, so its rows cannot be re-read" ADVICE_RECURS);
	*is_rewound = probe->are_lost ||
		      (at->resync == POSITION_RESTORING && !probe->are_newest);
	return 0;
}

static void copy_distinct_keys(const struct capture_probe *probe,
			       struct key_lookup *out)
{
	struct map *seen = map_new();
	size_t bytes = 0;

	for (size_t i = 0; i < probe->n; i++)
		bytes += probe->keys[i].len;
	out->keys = mem_alloc((probe->n + 1) * sizeof *out->keys + bytes);
	out->n = 0;
	uint8_t *at = (uint8_t *)(out->keys + probe->n);

	for (size_t i = 0; i < probe->n; i++) {
		const struct bytes key = probe->keys[i];

		map_put(seen, key, (struct bytes){0});
		if (map_count(seen) == out->n)
			continue;
		out->keys[out->n++] = (struct bytes){at, key.len};
		if (key.len)
			memcpy(at, key.data, key.len);
		at += key.len;
	}
	map_free(seen);
}

int key_lookup_accept(struct position_tables *p,
		      const struct capture_setup *setup,
		      const struct capture_probe *probe, struct key_lookup *out,
		      struct err *e)
{
	const size_t place = align_place(setup, probe->table_id);

	if (place < setup->n_tables && keyless_is(setup->tables[place].table))
		return keyless_load_probe(p, probe, e);
	if (out->table)
		return key_lookup_busy(e);
	const int rc = key_lookup_check(p, setup, probe, &out->is_rewound, e);
	if (rc)
		return rc;
	out->table = &setup->tables[place];
	out->is_last = probe->is_last;
	out->writer = probe->writer;
	copy_distinct_keys(probe, out);
	return 1;
}

void key_lookup_clear(struct key_lookup *probe)
{
	free(probe->keys);
	*probe = (struct key_lookup){0};
}

int key_lookup_answer(const struct connector_table *t, struct bytes key,
		      const struct value *values, struct change_row *out,
		      struct err *e)
{
	uint32_t n = (uint32_t)t->table->n_fields;
	int where = values ? where_is_met(t, values, n, e) : WHERE_FALSE;
	bool is_in = where == WHERE_TRUE;

	if (where < 0)
		return where;
	if (values && !is_in && t->side->keeps_left)
		return 0;
	*out = (struct change_row){.op = is_in ? CHANGE_READ : CHANGE_ABSENT,
				   .table_id = t->table->id,
				   .key = key,
				   .is_event = t->wants_events,
				   .values = is_in ? values : NULL,
				   .n_values = is_in ? n : 0};
	return 1;
}
