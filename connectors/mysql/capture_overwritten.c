/* While a table may hold writes that the binlog did not show as rows, one of
 * our own transactions can overwrite them. That transaction is in row format,
 * so its before images show what it replaced. They go to the ledger ahead of
 * its echo (TXN_OVERWRITTEN), which turns a row that it did not expect into a
 * conflict. The binlog orders both writes, so no timing can hide one. */
#include "base/digest.h"
#include "connectors/mysql/capture.h"
#include "connectors/mysql/rows.h"
#include "proto/level.h"

/* A restored server or a standby has old rows, not uncaptured ones. */
static bool may_hold_uncaptured(const struct capture_handle *h,
				const struct connector_table *t)
{
	const struct position_table *at =
		t->is_two_way && h->setup.level >= LEVEL_UNCAPTURED
			? position_find(&h->at.tables, t->table->id)
			: NULL;

	return at && (at->heal == POSITION_HEALING ||
		      (at->heal == POSITION_WHOLE && at->is_missed));
}

/* Only the first write of a row in a transaction replaces the side's own. */
static bool was_written(const struct capture_handle *h, uint32_t table_id,
			struct bytes key)
{
	const uint64_t digest = digest64_seed(key.data, key.len, table_id);
	struct bytes unused;

	return h->written &&
	       map_get(h->written,
		       (struct bytes){(const uint8_t *)&digest, sizeof digest},
		       &unused);
}

static void note_written(struct capture_handle *h, uint32_t table_id,
			 struct bytes key)
{
	const uint64_t digest = digest64_seed(key.data, key.len, table_id);
	const struct bytes name = {(const uint8_t *)&digest, sizeof digest};

	if (!h->written)
		h->written = map_new();
	map_put(h->written, name, name);
}

/* False: they wait for the next poll. Each report stands for itself, so a large
 * transaction is cut without segments. */
static bool report_rows(struct capture_handle *h, const struct change_row *list,
			size_t n, const struct load_room *room)
{
	struct change_writer *w = room->w;

	if (!load_has_room(room, rows_size(list, n))) {
		if (w->is_open) {
			change_end(w);
			my_capture_cut(h);
		}
		return false;
	}
	change_turn(w, TXN_OVERWRITTEN, h->txn.stamp_us);
	for (size_t i = 0; i < n; i++)
		change_add(w, &list[i]);
	return true;
}

int my_capture_overwritten(struct capture_handle *h,
			   const struct load_room *room, bool is_given,
			   struct err *e)
{
	const struct table *table = h->in.table;
	const struct rows_cells cells = {.op = h->in.event.rows.op,
					 .before = h->in.before,
					 .after = h->in.after};

	for (size_t i = 0; i < table->n_uses; i++) {
		const struct connector_table *t =
			&h->setup.tables[table->uses[i].table];
		const struct rows_source source = {
			.use = &table->uses[i],
			.of = {.table = t,
			       .name = t->side->table,
			       .arena = &h->arena}};
		struct rows_out out;
		size_t n = 0;

		if (!may_hold_uncaptured(h, t))
			continue;
		int error = my_rows_decode_before(&source, &cells, &out, e);
		if (error)
			return error;
		for (size_t j = 0; j < out.n; j++)
			if (!was_written(h, t->table->id, out.list[j].key))
				out.list[n++] = out.list[j];
		if (n && !is_given && !report_rows(h, out.list, n, room))
			return 0;
		note_written(h, t->table->id, out.old_key);
		note_written(h, t->table->id, out.new_key);
	}
	return 1;
}
