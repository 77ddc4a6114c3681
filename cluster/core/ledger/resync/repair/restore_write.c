#include "cluster/core/ledger/resync/repair/restore_write.h"

#include "cluster/core/ledger/resync/repair/restore.h"
#include "cluster/core/ledger/resync/repair/watch.h"
#include "cluster/core/ledger/row_filter/part.h"
#include "proto/codec.h"
#include "proto/level.h"

/* -- checks ---------------------------------------------------------------- */
static bool is_valid_planned(const struct ledger_turn *t,
			     const Synod__Command__RepairRow *in)
{
	struct change before, after;

	return (in->result == REPAIR_PENDING ||
		in->result == REPAIR_IMPOSSIBLE) &&
	       repair_write_is_image(t, codec_bytes(in->before), &before) &&
	       repair_write_is_image(t, codec_bytes(in->after), &after) &&
	       bytes_compare(before.key, after.key) == 0;
}

static bool is_valid_reported(const struct ledger_turn *t,
			      const Synod__Command__RepairRow *in)
{
	const uint32_t foreign =
		t->table->is_two_way ? REPAIR_DONE : REPAIR_PENDING;
	struct change after;

	return in->number && in->result < REPAIR__OUTCOMES &&
	       in->result != foreign &&
	       (!in->after.len ||
		repair_write_is_image(t, codec_bytes(in->after), &after));
}

bool restore_write_is_valid(const struct ledger_turn *t,
			    const struct repair_record *r,
			    const Synod__Command__Repair *c)
{
	for (size_t i = 0; i < c->n_rows; i++)
		if (!(r->is_plan ? is_valid_planned
				 : is_valid_reported)(t, c->rows[i]))
			return false;
	return true;
}

/* -- rows of the plan ------------------------------------------------------ */
/*
 * Loads a row of the plan, and copies its images so that they survive writes to
 * the kv. Returns false if the row does not exist or is no longer pending.
 */
static bool load_pending(struct ledger_turn *t, const struct repair_record *r,
			 uint32_t number, struct value_buf *copy,
			 struct repair_row *row)
{
	*row = (struct repair_row){.repair_id = r->undo_id ? r->undo_id : r->id,
				   .table_id = t->table->table->id,
				   .number = number - 1};
	if (!number || !repair_journal_next_row(t->w->kv, row) ||
	    row->table_id != t->table->table->id || row->number != number ||
	    !restore_move_of(row, r->undo_id != 0).is_pending)
		return false;
	value_buf_set(copy, row->before);
	value_buf_put(copy, row->after.data, row->after.len);
	row->before.data = copy->data;
	row->after.data = copy->data + row->before.len;
	row->note = (struct bytes){0};
	return true;
}

static void store_outcome(struct ledger_turn *t, const struct repair_record *r,
			  struct repair_row *row, enum repair_outcome outcome)
{
	if (r->undo_id) {
		row->undo = outcome;
		row->undone_by = r->id;
	} else {
		row->restored = outcome;
		row->index = t->w->index;
	}
	repair_journal_put_row(t->w->kv, row);
}

void restore_write_watched(struct ledger_turn *t, struct repair_record *r,
			   const Synod__Command__Repair *c)
{
	struct value_buf copy = {0};
	struct repair_row row;

	if (r->is_plan) {
		repair_journal_unplan_table(t->w->kv, r, c->table_id);
		repair_journal_put(t->w->kv, r);
		return;
	}
	for (size_t i = 0; i < c->n_rows; i++)
		if (load_pending(t, r, c->rows[i]->number, &copy, &row))
			store_outcome(t, r, &row, REPAIR_STARTED);
	value_buf_free(&copy);
}

/* -- sending --------------------------------------------------------------- */
/* An open conflict is no obstacle: the restore itself opens one when it writes
 * a unique value before another row has given that up. */
static enum repair_outcome judge_restored(struct ledger_turn *t,
					  struct bytes key,
					  enum repair_outcome reported)
{
	if (repair_write_is_parked(t, t->table->members, key))
		return REPAIR_BUSY;
	if (reported != REPAIR_PENDING)
		return reported;
	if (!repair_watch_has(t->w->kv, t->table->table->id, key))
		return REPAIR_CHANGED;
	const struct ledger_row *r = verdict_load(t, key);

	return r->is_known && r->n_sides ? REPAIR_BUSY : REPAIR_DONE;
}

static void send_restored(struct ledger_turn *t, struct bytes image)
{
	struct ledger_row *r = verdict_load(t, image_decode(image).key);
	const struct part_ways ways =
		part_send(t, image, t->table->targets, PART_CHANGE);

	repair_write_emit(t, ways.in, image);
	repair_write_crown(t, r, t->table->sources, image);
	r->is_past = t->w->level >= LEVEL_DEPLOYS;
	row_note(r, ROW_LACKS, t->table->members);
	row_note(r, ROW_SENT, ways.in);
	row_deliver_all(
		r, ways.in & t->table->sources,
		&(struct row_delivery){.index = t->w->index,
				       .ordinal = t->ordinal,
				       .is_delete = image_is_delete(image)});
	part_deliver(t, r, &ways);
	turn_save(t, r);
	t->ordinal++;
}

/* An undo has rows of its own in the journal, like that of a repair. */
static void count_restored(struct ledger_turn *t, struct repair_record *r,
			   const struct restore_move *move)
{
	struct repair_row written = {.table_id = t->table->table->id,
				     .index = t->w->index,
				     .before = move->from,
				     .after = move->to};

	r->has_written = true;
	if (r->undo_id)
		(void)repair_journal_add_row(t->w->kv, r, &written);
	else
		r->n_actions[repair_row_action(&written)]++;
}

static void take_reported(struct ledger_turn *t, struct repair_record *r,
			  const Synod__Command__RepairRow *in,
			  struct repair_row *row)
{
	struct restore_move move = restore_move_of(row, r->undo_id != 0);
	const struct bytes key = image_decode(move.to).key;
	const struct bytes stored = codec_bytes(in->after);
	enum repair_outcome outcome = (enum repair_outcome)in->result;

	if (t->table->is_two_way)
		outcome = judge_restored(t, key, outcome);
	if (outcome == REPAIR_DONE && t->table->is_two_way) {
		send_restored(t, move.to);
	} else if (outcome == REPAIR_DONE && stored.len &&
		   bytes_compare(image_decode(stored).key, key) == 0) {
		r->n_altered++;
		move.to = stored;
		if (!r->undo_id)
			row->after = stored;
	}
	if (outcome == REPAIR_DONE)
		count_restored(t, r, &move);
	/* A row also drops out of the watch if it is only read or resent. */
	r->has_failed |=
		outcome == REPAIR_REJECTED || outcome == REPAIR_BUSY ||
		(outcome == REPAIR_CHANGED && in->result == REPAIR_PENDING);
	row->note = bytes_of_text(in->note);
	store_outcome(t, r, row, outcome);
}

static bool take_planned(struct ledger_turn *t, struct repair_record *r,
			 const Synod__Command__RepairRow *in)
{
	struct repair_row row = {.table_id = t->table->table->id,
				 .before = codec_bytes(in->before),
				 .after = codec_bytes(in->after),
				 .restored = (enum repair_outcome)in->result,
				 .note = bytes_of_text(in->note)};

	return repair_journal_plan_row(t->w->kv, r, &row);
}

bool restore_write(struct ledger_turn *t, struct repair_record *r,
		   const Synod__Command__Repair *c)
{
	struct value_buf copy = {0};
	struct repair_row row;
	bool has_room = true;

	for (size_t i = 0; i < c->n_rows && has_room; i++)
		if (r->is_plan)
			has_room = take_planned(t, r, c->rows[i]);
		else if (load_pending(t, r, c->rows[i]->number, &copy, &row))
			take_reported(t, r, c->rows[i], &row);
	value_buf_free(&copy);
	if (!r->is_plan)
		repair_journal_trim(t->w->kv);
	return has_room;
}
