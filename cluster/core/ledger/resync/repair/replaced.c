#include "cluster/core/ledger/resync/repair/replaced.h"

#include <stdio.h>

#include "base/advice.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/cargo.h"
#include "cluster/core/ledger/resync/drift/replica.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/verify/verification.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "proto/resend.h"

enum {
	BASELINE_KEY_BYTES = 9,
	BASELINE_BYTES = 21,
	RECEIPT_KEY_BYTES = 5,
	RECEIPT_BYTES = 17,
	/* Inserts destroy nothing, so they must not crowd out other rows. */
	ENTRY_INSERT_BYTES = 16 << 20
};
/* After such a pause, a resynchronization starts another entry. */
#define ENTRY_IDLE_US (INT64_C(3600) * 1000 * 1000)

/* -- baselines and receipts ------------------------------------------------ */
static struct key baseline_key(uint32_t table_id, uint32_t connection_id)
{
	struct key key = key_of_u32(KEY_BASELINE, table_id);

	key_u32(&key, connection_id);
	return key;
}

struct replaced_baseline replaced_baseline(const struct kv *kv,
					   uint32_t table_id,
					   uint32_t connection_id)
{
	struct bytes v;

	if (!key_get(kv, baseline_key(table_id, connection_id), &v))
		return (struct replaced_baseline){0};
	CHECK(v.len == BASELINE_BYTES);
	return (struct replaced_baseline){
		.index = get_u64(v.data),
		.load = get_u32(v.data + 8),
		.content = (enum baseline_content)v.data[12],
		.revision_index = get_u64(v.data + 13)};
}

static void store_baseline(const struct kv *kv, struct key key,
			   const struct replaced_baseline *b)
{
	uint8_t v[BASELINE_BYTES];

	put_u64(v, b->index);
	put_u32(v + 8, b->load);
	v[12] = (uint8_t)b->content;
	put_u64(v + 13, b->revision_index);
	key_put(kv, key, (struct bytes){v, sizeof v});
}

uint32_t replaced_load_of(const Synod__Definition__Table *t)
{
	uint32_t load = 0;

	for (size_t i = 0; i < t->n_sides; i++)
		load += t->sides[i]->is_source ? resend_stamp(t->sides[i]) : 0;
	return load;
}

static void put_baseline(const struct ledger_world *w, uint32_t connection_id,
			 const Synod__Command__Repair__Baseline *in)
{
	const struct replaced_baseline old =
		replaced_baseline(w->kv, in->table_id, connection_id);
	const bool is_same_load = old.content && old.load == in->load;
	const bool ends_guard = old.content == BASELINE_FOREIGN &&
				in->content == BASELINE_WRITTEN;
	const struct replaced_baseline now = {
		.content = (enum baseline_content)in->content,
		.load = in->load,
		.index = is_same_load ? old.index : w->index,
		.revision_index = old.revision_index};

	if (in->content < BASELINE__N && (!is_same_load || ends_guard))
		store_baseline(w->kv, baseline_key(in->table_id, connection_id),
			       &now);
}

struct replaced_receipt replaced_receipt(const struct kv *kv, uint32_t task_id)
{
	struct bytes v;

	if (!key_get(kv, key_of_u32(KEY_REPAIR_RECEIPT, task_id), &v))
		return (struct replaced_receipt){0};
	CHECK(v.len == RECEIPT_BYTES);
	return (struct replaced_receipt){get_u64(v.data), get_u64(v.data + 8),
					 (enum receipt_result)v.data[16]};
}

static void put_receipt(const struct kv *kv, uint32_t task_id,
			const struct replaced_receipt *r)
{
	uint8_t v[RECEIPT_BYTES];

	put_u64(v, r->token);
	put_u64(v + 8, r->entry_id);
	v[16] = (uint8_t)r->result;
	key_put(kv, key_of_u32(KEY_REPAIR_RECEIPT, task_id),
		(struct bytes){v, sizeof v});
}

void replaced_release(const struct ledger_world *w,
		      const Synod__Command__Pause *resume)
{
	struct key at = key_table(KEY_REPAIR_RECEIPT);
	struct repair_record r;
	struct bytes v;

	while (!resume->is_paused && resume->author[0] &&
	       key_next(w->kv, &at, RECEIPT_KEY_BYTES, &v)) {
		struct replaced_receipt receipt =
			replaced_receipt(w->kv, key_id(&at));

		if (task_sync(key_id(&at)) != resume->sync_id ||
		    receipt.result != RECEIPT_HELD ||
		    !repair_journal_get(w->kv, receipt.entry_id, &r))
			continue;
		(void)snprintf(r.author, sizeof r.author, "%s", resume->author);
		r.ended_us = resume->time_us;
		repair_journal_put(w->kv, &r);
		receipt.result = RECEIPT_RELEASED;
		put_receipt(w->kv, key_id(&at), &receipt);
	}
}

/*
 * Records which revision started a target's load. If the table is reloaded only
 * for another target or for its history, none is recorded, because no plan
 * counted the rows that this replaces here
 * (node/admin/definition/overwrites.c).
 */
static void follow_target(const struct ledger_world *w,
			  const struct catalog *before,
			  const struct catalog_table *t,
			  const Synod__Definition__Side *target)
{
	const uint32_t id = t->table->id, target_id = target->connection_id;
	const uint32_t authority_id =
		t->sync->initial ? t->sync->initial->authority_id : 0;
	const struct catalog_table *old = catalog_current(before, id);
	const bool is_new = !old || !catalog_side(old, target_id) ||
			    (catalog_side(t, authority_id) &&
			     !catalog_side(old, authority_id)) ||
			    resync_replica_is_resynchronized(before, t, target);

	if ((t->is_two_way && !authority_id) ||
	    (!is_new &&
	     replaced_load_of(old->table) == replaced_load_of(t->table)))
		return;
	struct replaced_baseline b = replaced_baseline(w->kv, id, target_id);

	b.revision_index = is_new || t->table->n_fields > old->table->n_fields
				   ? w->index
				   : 0;
	store_baseline(w->kv, baseline_key(id, target_id), &b);
}

static void follow_targets(const struct ledger_world *w,
			   const struct catalog *before)
{
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		for (size_t j = 0; t->is_current && j < t->table->n_sides; j++)
			if (t->table->sides[j]->is_target)
				follow_target(w, before, t, t->table->sides[j]);
}

void replaced_follow(const struct ledger_world *w, const struct catalog *before)
{
	struct key at = key_table(KEY_BASELINE);
	struct bytes v;

	if (w->level >= LEVEL_JOURNAL)
		follow_targets(w, before);
	while (key_next(w->kv, &at, BASELINE_KEY_BYTES, &v))
		if (!catalog_side(catalog_current(w->catalog, key_id(&at)),
				  key_get_u32(key_bytes(&at), 5)))
			key_del(w->kv, at);
	at = key_table(KEY_REPAIR_RECEIPT);
	while (key_next(w->kv, &at, RECEIPT_KEY_BYTES, &v))
		if (!catalog_sync(w->catalog, task_sync(key_id(&at))))
			key_del(w->kv, at);
}

/* -- RECORD ---------------------------------------------------------------- */
static bool is_image(const struct kv *kv, ProtobufCBinaryData image)
{
	struct change c;

	return image.len && change_decode(codec_bytes(image), &c) == 0 &&
	       (c.op == CHANGE_PUT || c.op == CHANGE_DELETE) &&
	       ledger_cargo_is_there(kv, c.whole);
}

static bool is_valid_record(const struct kv *kv,
			    const Synod__Command__Repair *c)
{
	for (size_t i = 0; i < c->n_rows; i++)
		if (!is_image(kv, c->rows[i]->before) ||
		    !is_image(kv, c->rows[i]->after))
			return false;
	return c->cause && c->cause < REPAIR_CAUSE__N;
}

static bool has_same_layouts(const struct kv *kv, uint64_t id,
			     const Synod__Command__Repair *c)
{
	for (size_t i = 0; i < c->n_layouts; i++) {
		const Synod__Command__Repair__Layout *in = c->layouts[i];
		const struct bytes old =
			repair_journal_layout(kv, id, in->table_id);

		if (old.len && bytes_compare(old, codec_bytes(in->definition)))
			return false;
	}
	return true;
}

/* An entry that is full continues even after an undo or a long wait, because a
 * new one would evict it. */
static bool is_continued_by(const struct kv *kv, const struct repair_record *r,
			    const Synod__Command__Repair *c)
{
	const struct replaced_receipt last = replaced_receipt(kv, c->task_id);
	const bool is_waiting =
		last.entry_id == r->id && last.result >= RECEIPT_HELD;

	if (r->task_id != c->task_id || r->is_direct != (c->is_direct != 0) ||
	    !has_same_layouts(kv, r->id, c))
		return false;
	return is_waiting ||
	       (r->plan_index == c->plan_index &&
		(!r->undone_by || r->problem[0]) &&
		(c->is_confirmed || c->time_us - r->ended_us < ENTRY_IDLE_US));
}

static void open_entry(const struct ledger_world *w,
		       const Synod__Command__Repair *c,
		       struct repair_record *out)
{
	struct repair_record r = {0};

	*out = (struct repair_record){.id = w->index,
				      .sync_id = task_sync(c->task_id),
				      .started_us = c->time_us,
				      .cause = (enum repair_cause)c->cause,
				      .task_id = c->task_id,
				      .is_direct = c->is_direct != 0};
	while (repair_journal_next(w->kv, r.id, &r))
		if (is_continued_by(w->kv, &r, c))
			*out = r;
	out->plan_index = c->plan_index;
	out->is_confirmed = c->is_confirmed != 0;
	out->ended_us = c->time_us;
	if (out->id == w->index)
		repair_journal_add(w->kv, out);
	for (size_t i = 0; i < c->n_layouts; i++)
		repair_journal_put_layout(
			w->kv, out->id, c->layouts[i]->table_id,
			codec_bytes(c->layouts[i]->definition));
}

/* True if the row is a retry of `old`, or replaces only what `old` wrote. A
 * deleted row may have more columns than the sync writes. */
static bool follows_row(const struct repair_row *old,
			const Synod__Command__RepairRow *in)
{
	const struct bytes before = codec_bytes(in->before);

	return old->undo != REPAIR_DONE && old->undo != REPAIR_UNEQUAL &&
	       (bytes_compare(old->before, before) == 0 ||
		(old->digest == in->before_digest &&
		 (image_is_delete(old->before) ||
		  image_decode(before).n_values ==
			  image_decode(old->before).n_values)));
}

uint64_t replaced_row_name(uint32_t table_id, struct bytes key, uint32_t copy)
{
	return (digest64(key.data, key.len) + ((uint64_t)table_id << 32U) +
		2 * (uint64_t)copy) |
	       1U;
}

uint32_t replaced_row_copy(const struct repair_row *row)
{
	const uint64_t first = replaced_row_name(
		row->table_id, image_decode(row->after).key, 0);

	return (uint32_t)((row->name - first) / 2);
}

/* Journals one replaced row. Returns false if the journal is full. */
static bool record_row(const struct ledger_world *w, struct repair_record *r,
		       const Synod__Command__RepairRow *in)
{
	const struct change after = image_decode(codec_bytes(in->after));
	const struct catalog_table *t =
		catalog_table(w->catalog, after.table_id);
	const uint32_t target_id = task_connection(r->task_id);
	struct repair_row old,
		row = {.repair_id = r->id,
		       .table_id = after.table_id,
		       .connection_id = target_id,
		       .index = w->index,
		       .before = codec_bytes(in->before),
		       .after = after.whole,
		       .digest = in->digest,
		       .sides = catalog_bit(target_id) | (t ? t->sources : 0),
		       .is_irreversible = in->is_irreversible != 0,
		       .name = replaced_row_name(after.table_id, after.key,
						 in->number)};
	const bool is_insert = image_is_delete(row.before);

	old = row;
	if (repair_journal_find_row(w->kv, &old) && follows_row(&old, in)) {
		old.digest = row.digest;
		repair_journal_amend_row(w->kv, r, &old, row.after);
		return true;
	}
	if (is_insert && r->insert_bytes >= ENTRY_INSERT_BYTES)
		return true;
	if (!repair_journal_add_row(w->kv, r, &row))
		return is_insert;
	r->insert_bytes += is_insert ? row.bytes : 0;
	return true;
}

static void take_record(const struct ledger_world *w,
			const Synod__Command__Repair *c,
			struct replaced_receipt *out)
{
	struct repair_record r;
	const char *problem = "";
	bool has_room = true;

	open_entry(w, c, &r);
	for (size_t i = 0; i < c->n_rows && has_room; i++)
		has_room = record_row(w, &r, c->rows[i]);
	out->entry_id = r.id;
	if (has_room) {
		out->result = r.insert_bytes < ENTRY_INSERT_BYTES
				      ? RECEIPT_STORED
				      : RECEIPT_NO_INSERTS;
	} else if (c->is_confirmed || r.author[0]) {
		out->result = RECEIPT_OVERFLOW;
		r.is_truncated = true;
		problem =
			"the journal was full, so further rows were replaced without being journaled";
	} else {
		out->result = RECEIPT_HELD;
		problem = "the journal is full; see synodctl status";
	}
	if (problem[0] || !r.is_truncated)
		(void)snprintf(r.problem, sizeof r.problem, "%s", problem);
	repair_journal_put(w->kv, &r);
}

/* -- PUT_BACK -------------------------------------------------------------- */
/* A row that a trigger changed (REPAIR_UNEQUAL) remains to be undone. Its
 * digest lets the next undo tell that change from a later one. */
static void put_back_row(const struct ledger_world *w,
			 struct repair_record *undo, uint32_t table_id,
			 const Synod__Command__RepairRow *in)
{
	struct repair_row old = {.repair_id = undo->undo_id,
				 .table_id = table_id,
				 .number = in->number - 1};
	struct value_buf before = {0}, after = {0};

	if (!repair_journal_next_row(w->kv, &old) || old.table_id != table_id ||
	    old.number != in->number || old.undo == REPAIR_DONE ||
	    in->result >= REPAIR__OUTCOMES)
		return;
	value_buf_set(&before, is_image(w->kv, in->before)
				       ? codec_bytes(in->before)
				       : old.after);
	value_buf_set(&after, old.before);
	old.undo = in->result == REPAIR_UNNEEDED
			   ? REPAIR_DONE
			   : (enum repair_outcome)in->result;
	if (old.undo == REPAIR_UNEQUAL)
		old.digest = in->digest;
	old.undone_by = undo->id;
	old.note = bytes_of_text(in->note);
	repair_journal_put_row(w->kv, &old);
	if (in->result == REPAIR_DONE || in->result == REPAIR_UNEQUAL)
		(void)repair_journal_add_row(
			w->kv, undo,
			&(struct repair_row){.table_id = table_id,
					     .connection_id = old.connection_id,
					     .index = w->index,
					     .before = value_buf_view(&before),
					     .after = value_buf_view(&after)});
	value_buf_free(&before);
	value_buf_free(&after);
}

/* A replica differs again, and `repair: auto` must not redo the overwrite. */
static void suspend_repairs(const struct ledger_world *w, uint32_t table_id,
			    uint64_t undo_id)
{
	const struct catalog_table *t = catalog_current(w->catalog, table_id);
	struct repair_table state = repair_journal_table(w->kv, table_id);

	if (!t || t->is_two_way)
		return;
	if (!state.suspended_by)
		state.suspended_by = undo_id;
	repair_journal_put_table(w->kv, table_id, &state);
	verification_outdate(w, table_id);
}

static int take_put_back(const struct ledger_world *w,
			 const Synod__Command__Repair *c, struct err *e)
{
	struct repair_record entry, undo;
	struct value_buf layout = {0};

	if (!repair_journal_get(w->kv, c->undo_id, &entry) ||
	    !entry.is_direct || entry.undo_id)
		return err_set(e, ERR_NOTFOUND,
			       "the entry is no longer in the repair journal; "
			       "see synodctl repair journal");
	if (!repair_journal_get(w->kv, c->id, &undo) ||
	    undo.undo_id != entry.id) {
		undo = (struct repair_record){.id = w->index,
					      .sync_id = entry.sync_id,
					      .undo_id = entry.id,
					      .started_us = c->time_us,
					      .cause = entry.cause,
					      .is_direct = true};
		(void)snprintf(undo.author, sizeof undo.author, "%s",
			       c->author);
		repair_journal_add(w->kv, &undo);
	}
	entry.undone_by = undo.id;
	repair_journal_put(w->kv, &entry);
	value_buf_set(&layout,
		      repair_journal_layout(w->kv, entry.id, c->table_id));
	repair_journal_put_layout(w->kv, undo.id, c->table_id,
				  value_buf_view(&layout));
	value_buf_free(&layout);
	undo.ended_us = c->time_us;
	for (size_t i = 0; i < c->n_rows; i++)
		put_back_row(w, &undo, c->table_id, c->rows[i]);
	repair_journal_put(w->kv, &undo);
	suspend_repairs(w, c->table_id, undo.id);
	return 0;
}

int replaced_take(const struct ledger_world *w, const Synod__Command__Repair *c,
		  struct err *e)
{
	const bool is_record = c->step == SYNOD__COMMAND__REPAIR__STEP__RECORD;
	struct replaced_receipt receipt = replaced_receipt(w->kv, c->task_id);

	if (c->step == SYNOD__COMMAND__REPAIR__STEP__PUT_BACK)
		return take_put_back(w, c, e);
	if (task_kind(c->task_id) != TASK_APPLY ||
	    !tasks_is_owner(w->tasks, c->task_id, c->epoch))
		return err_set(
			e, ERR_FENCED,
			"the task has moved to another node; no action is needed");
	if (is_record && !is_valid_record(w->kv, c))
		return err_set(
			e, ERR_INVALID,
			"rows for the repair journal are incomplete" ADVICE_RECURS);
	for (size_t i = 0; i < c->n_baselines; i++)
		put_baseline(w, task_connection(c->task_id), c->baselines[i]);
	if (is_record)
		take_record(w, c, &receipt);
	receipt.token = c->token;
	put_receipt(w->kv, c->task_id, &receipt);
	return 0;
}
