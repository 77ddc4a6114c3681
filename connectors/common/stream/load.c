#include "connectors/common/stream/load.h"

#include <inttypes.h>

#include "connectors/interface/capture.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"

size_t load_next_table(const struct position_tables *p,
		       const struct capture_setup *setup, const size_t *order)
{
	if (position_is_settled(p))
		return setup->n_tables;
	for (size_t i = 0; i < setup->n_tables; i++) {
		size_t place = order ? order[i] : i;
		const struct connector_table *t = &setup->tables[place];
		const struct position_table *at =
			position_find(p, t->table->id);
		if (at && at->state == POSITION_LOADING && !t->is_load_put_off)
			return place;
	}
	return setup->n_tables;
}

size_t load_next_limit(size_t limit, size_t most, size_t n_rows, size_t bytes)
{
	size_t next = LOAD_CHUNK_BYTES / (n_rows ? bytes / n_rows + 1 : 1);

	if (next > limit * 4)
		next = limit * 4;
	if (next > most)
		next = most;
	return next ? next : 1;
}

uint32_t load_limit_max(const struct connector_table *t)
{
	const uint32_t n = t->load_chunk ? t->load_chunk : LOAD_CHUNK_DEFAULT;

	return t->load_rate && t->load_rate < n ? t->load_rate : n;
}

bool load_has_room(const struct load_room *room, size_t size)
{
	const struct change_writer *w = room->w;

	if (w->buf.len == 0 && w->n_txn_changes == 0)
		return true;
	/* A small transaction is not split because of earlier ones, since no
	 * target could apply those before its rest arrives. */
	return (change_writer_bytes(w) < room->bytes_max ||
		change_txn_bytes(w) < room->bytes_max) &&
	       change_has_room(w, size);
}

bool load_cut(struct change_writer *w)
{
	bool has_any = w->is_open && w->n_txn_changes;

	if (has_any)
		change_segment(w);
	else if (w->is_open)
		change_abort(w);
	return has_any;
}

enum {
	ENDS_FIRST = ORIGIN_FIRST | ORIGIN_FIRST_OF_TABLE,
	ENDS_LAST = ORIGIN_LAST | ORIGIN_LAST_OF_TABLE
};

unsigned load_ends(const struct position_tables *p,
		   const struct capture_setup *setup,
		   const struct position_table *at)
{
	unsigned ends = ENDS_LAST | (at->key_len ? 0U : ENDS_FIRST);

	for (size_t i = 0; i < setup->n_tables; i++) {
		const struct connector_table *t = &setup->tables[i];
		const struct position_table *other =
			t->wants_events ? position_find(p, t->table->id) : NULL;

		if (other && other != at)
			ends &= other->state == POSITION_LOADING
					? ~(unsigned)ORIGIN_LAST
					: ~(unsigned)ORIGIN_FIRST;
	}
	return ends;
}

void load_place(struct change_writer *w, const struct origin_place *place,
		bool is_first, bool is_last)
{
	w->place = *place;
	w->place.load &=
		(is_first ? ENDS_FIRST : 0U) | (is_last ? ENDS_LAST : 0U);
}

int load_refuse_keyless(const struct connector_table *t, uint64_t n_rows,
			struct err *e)
{
	return err_set_about(
		e, ERR_SCHEMA, t->side->table, NULL,
		"table %s: %" PRIu64 " consecutive rows have no readable key; "
		"correct those keys in the source, then resume the table",
		t->side->table, n_rows);
}

int load_refuse_key(const struct connector_table *t, struct err *e)
{
	return err_set(e, ERR_DATA,
		       "table %s: could not read a key; "
		       "check for key values that are invalid for their type",
		       t->side->table);
}

void load_estimate_waiting(struct load_count *count,
			   const struct position_tables *p,
			   const struct capture_setup *setup,
			   uint64_t (*estimate)(struct capture_handle *h,
						size_t place),
			   struct capture_handle *h)
{
	/* Each table costs a round trip, during which nothing is captured. */
	enum { BUDGET_US = 500000 };
	const int64_t end_us = connector_now_us() + BUDGET_US;

	if (count->is_estimated)
		return;
	count->is_estimated = true;
	for (size_t i = 0; i < setup->n_tables && connector_now_us() < end_us;
	     i++) {
		const struct connector_table *t = &setup->tables[i];
		const struct position_table *at =
			position_find(p, t->table->id);

		if (at && at->state == POSITION_LOADING && !t->is_load_put_off)
			count->n_waiting += estimate(h, i);
	}
}

void load_count_table(struct load_count *count, uint64_t n_rows)
{
	count->n_to_load = count->n_loaded + n_rows;
	count->n_waiting -=
		n_rows < count->n_waiting ? n_rows : count->n_waiting;
}

void load_figures(const struct load_count *count,
		  const struct connector_table *current,
		  const struct position_tables *p,
		  const struct capture_setup *setup,
		  struct capture_figures *out)
{
	out->n_loaded = count->n_loaded;
	out->n_to_load = count->n_to_load;
	out->table_loading = current ? current->table->id : 0;
	out->n_tables_loading = 0;
	out->more_loading = (struct capture_tables){0};
	if (position_is_settled(p))
		return;
	for (size_t i = 0; i < p->n; i++) {
		struct capture_loading l = {.table_id = p->list[i].id};
		if (p->list[i].state != POSITION_LOADING ||
		    align_place(setup, l.table_id) == setup->n_tables)
			continue;
		if (current && current->table->id == l.table_id) {
			l.n_loaded = count->n_loaded - count->n_begun;
			if (count->n_to_load > count->n_begun)
				l.n_to_load = count->n_to_load - count->n_begun;
		}
		capture_figures_loading(out, &l);
	}
	if (out->n_tables_loading > (current ? 1U : 0U))
		out->n_to_load += count->n_waiting;
}
