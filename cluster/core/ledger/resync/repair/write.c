#include "cluster/core/ledger/resync/repair/write.h"

#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/repair/watch.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/codec.h"
#include "proto/level.h"

/* -- checks ---------------------------------------------------------------- */
bool repair_write_is_image(const struct ledger_turn *t, struct bytes image,
			   struct change *out)
{
	return image.len && change_decode(image, out) == 0 &&
	       (out->op == CHANGE_PUT || out->op == CHANGE_DELETE) &&
	       out->table_id == t->table->table->id && out->key.len &&
	       ledger_cargo_is_there(t->w->kv, image);
}

static bool is_target_id(const struct ledger_turn *t, uint32_t id)
{
	return id <= CATALOG_CONNECTIONS &&
	       (t->table->targets & catalog_bit(id));
}

static bool is_valid_row(const struct ledger_turn *t,
			 const Synod__Command__RepairRow *in)
{
	struct change before, after;

	return is_target_id(t, in->connection_id) &&
	       repair_write_is_image(t, codec_bytes(in->before), &before) &&
	       repair_write_is_image(t, codec_bytes(in->after), &after) &&
	       bytes_compare(before.key, after.key) == 0;
}

bool repair_write_is_valid(const struct ledger_turn *t,
			   const struct repair_record *r,
			   const Synod__Command__Repair *c)
{
	for (size_t i = 0; i < c->n_rows; i++)
		if (r->undo_id ? c->rows[i]->number == 0
			       : !is_valid_row(t, c->rows[i]))
			return false;
	return true;
}

bool repair_write_is_parked(const struct ledger_turn *t, connection_set sides,
			    struct bytes key)
{
	for (; sides && t->l->figures.n_parked_keys; sides &= sides - 1)
		if (letter_parked_at(t->w->kv, connection_first(sides),
				     t->table->table->id, key))
			return true;
	return false;
}

/* REPAIR_DONE if the row may be written. A version that is newer than the watch
 * is this repair's own, which went to another side. */
static enum repair_outcome find_obstacle(struct ledger_turn *t,
					 const struct repair_row *row,
					 uint64_t watch_index)
{
	const struct bytes key = image_decode(row->after).key;

	if (!repair_watch_has(t->w->kv, row->table_id, key))
		return REPAIR_CHANGED;
	if (repair_write_is_parked(
		    t, t->table->sources | catalog_bit(row->connection_id),
		    key))
		return REPAIR_BUSY;
	if (!t->table->is_two_way)
		return REPAIR_DONE;
	const struct ledger_row *r = verdict_load(t, key);

	return r->is_known && r->index < watch_index &&
			       (r->n_sides || r->n_open)
		       ? REPAIR_BUSY
		       : REPAIR_DONE;
}

/* -- sending --------------------------------------------------------------- */
/* Marks a delete as a removal (see write.h), in the current row's arena. */
static struct bytes as_removal(struct ledger_turn *t, struct bytes image)
{
	const struct change c = image_decode(image);

	if (c.op != CHANGE_DELETE)
		return image;
	return image_encode(&(struct change_row){.op = CHANGE_DELETE,
						 .table_id = c.table_id,
						 .key = c.key,
						 .is_early = true},
			    &t->m->arena);
}

void repair_write_emit(struct ledger_turn *t, connection_set sides,
		       struct bytes image)
{
	turn_emit_aside(t, sides, as_removal(t, image));
}

/* Later changes of the row must reach a side that has it. */
static void note_holder(struct ledger_turn *t, connection_set side,
			struct bytes image)
{
	const struct bytes key = image_decode(image).key;

	if (!t->table->parts || image_is_delete(image))
		return;
	struct holding h = register_get(t, key);

	if (!h.is_known)
		return;
	h.holders |= side;
	register_put(t, key, &h);
}

void repair_write_crown(struct ledger_turn *t, struct ledger_row *r,
			connection_set sources, struct bytes image)
{
	row_crown(r, &(struct row_head){.index = t->w->index,
					.ordinal = t->ordinal,
					.maker = connection_first(sources),
					.is_read = true,
					.origin = ORIGIN_HEAL,
					.image = as_removal(t, image)});
	r->credits = (struct bytes){0};
	row_forget_olds(r);
	vvec_raise(&r->vector, r->maker, t->w->index);
}

static void expect_repaired(const struct ledger_turn *t, struct ledger_row *r,
			    const struct repair_row *row)
{
	const connection_set side = catalog_bit(row->connection_id);

	row_note(r, ROW_LACKS, side);
	row_deliver_all(r, side & t->table->sources,
			&(struct row_delivery){
				.index = t->w->index,
				.ordinal = t->ordinal,
				.is_delete = image_is_delete(row->after)});
}

/* Tracks a repaired row as in flight. `common` is the other sides' row. */
static void track_repaired(struct ledger_turn *t, const struct repair_row *row,
			   struct bytes common, uint64_t watch_index)
{
	const connection_set side = catalog_bit(row->connection_id);
	struct ledger_row *r = verdict_load(t, image_decode(common).key);

	if (!r->is_known || r->index < watch_index) {
		repair_write_crown(t, r, t->table->sources & ~side, common);
		row_note(r, ROW_AGREES, t->table->members);
	}
	expect_repaired(t, r, row);
	turn_save(t, r);
}

static bool send_repaired(struct ledger_turn *t, struct repair_record *r,
			  struct repair_row *row, uint64_t watch_index)
{
	const connection_set side = catalog_bit(row->connection_id);

	arena_clear(&t->m->arena);
	row->index = t->w->index;
	if (r->undo_id && t->w->level >= LEVEL_JOURNAL)
		row->name = replaced_row_name(row->table_id,
					      image_decode(row->after).key,
					      row->connection_id);
	if (!repair_journal_add_row(t->w->kv, r, row))
		return false;
	repair_write_emit(t, side, row->after);
	note_holder(t, side, row->after);
	if (t->table->is_two_way)
		track_repaired(t, row, r->undo_id ? row->before : row->after,
			       watch_index);
	t->ordinal++;
	return true;
}

/* -- undo ------------------------------------------------------------------ */
static bool is_undoable(const struct ledger_turn *t,
			const struct repair_row *row)
{
	return row->after.len && !row->is_irreversible &&
	       is_target_id(t, row->connection_id) &&
	       !(t->table->table->keeps_deleted &&
		 image_is_delete(row->before));
}

static void undo_row(struct ledger_turn *t, struct repair_record *r,
		     const Synod__Command__RepairRow *in, uint64_t watch_index)
{
	struct repair_row old = {.repair_id = r->undo_id,
				 .table_id = t->table->table->id,
				 .number = in->number - 1};
	struct value_buf before = {0}, after = {0};

	if (!repair_journal_next_row(t->w->kv, &old) ||
	    old.table_id != t->table->table->id || old.number != in->number ||
	    old.undo == REPAIR_DONE)
		return;
	value_buf_set(&before, old.before);
	value_buf_set(&after, old.after);
	old.before = value_buf_view(&before);
	old.after = value_buf_view(&after);
	old.undone_by = r->id;
	old.undo = !is_undoable(t, &old) ? REPAIR_IMPOSSIBLE
		   : in->is_changed      ? REPAIR_CHANGED
					 : find_obstacle(t, &old, watch_index);
	repair_journal_put_row(t->w->kv, &old);
	if (old.undo == REPAIR_DONE)
		(void)send_repaired(
			t, r,
			&(struct repair_row){.table_id = old.table_id,
					     .connection_id = old.connection_id,
					     .before = old.after,
					     .after = old.before},
			watch_index);
	value_buf_free(&before);
	value_buf_free(&after);
}

bool repair_write_replay(struct ledger_turn *t, struct ledger_row *r,
			 const struct ledger_letter *letter)
{
	struct repair_row row;

	if (!r->is_read || !repair_undone_find_parked(t->w->kv, letter, &row) ||
	    r->index > row.index)
		return false;
	repair_write_emit(t, catalog_bit(row.connection_id), row.after);
	expect_repaired(t, r, &row);
	t->l->figures.n_resent++;
	return true;
}

bool repair_write(struct ledger_turn *t, struct repair_record *r,
		  const Synod__Command__Repair *c)
{
	struct value_reader reader = value_reader(codec_bytes(c->sides));
	const connection_set sides = connection_set_read(&reader);

	for (size_t i = 0; i < c->n_rows; i++) {
		const Synod__Command__RepairRow *in = c->rows[i];
		struct repair_row row = {.table_id = t->table->table->id,
					 .connection_id = in->connection_id,
					 .before = codec_bytes(in->before),
					 .after = codec_bytes(in->after),
					 .digest = in->digest,
					 .sides = sides,
					 .is_irreversible =
						 in->is_irreversible};

		if (r->undo_id)
			undo_row(t, r, in, c->watch_index);
		else if (find_obstacle(t, &row, c->watch_index) ==
				 REPAIR_DONE &&
			 !send_repaired(t, r, &row, c->watch_index))
			return false;
	}
	return true;
}
