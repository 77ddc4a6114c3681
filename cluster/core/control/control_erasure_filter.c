/* Keeps erased rows in later commands from reaching the state. The entries
 * themselves still have them, so each extends its erasure's purge. */
#include <inttypes.h>

#include "cluster/core/control/control_erasure.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/codec.h"
#include "proto/connector_state.h"
#include "proto/omitted.h"

struct screen {
	struct control_turn *t;
	struct arena arena;
	int64_t time_us;
	uint64_t index;     /* as of which the command has its rows */
	uint32_t holder_id; /* a side that has the row at hand; or 0 */
};

static bool is_erased(const struct screen *s, const struct change *c)
{
	const struct ledger_world w = control_world(s->t);
	struct tombstone x;

	if (!catalog_table(w.catalog, c->table_id) ||
	    !tombstone_covers(w.kv, c, s->index, &x))
		return false;
	erasure_note(&w,
		     &(struct erasure_news){
			     s->holder_id ? ERASURE_PRESENT : ERASURE_MENTIONED,
			     x.id, c->table_id, s->holder_id, s->time_us});
	return true;
}

static bool is_erased_key(const struct screen *s, uint32_t table_id,
			  struct bytes key)
{
	return is_erased(s, &(struct change){.table_id = table_id, .key = key});
}

static bool is_erased_image(const struct screen *s, struct bytes image)
{
	struct change c;

	return image.len && !change_decode(image, &c) && is_erased(s, &c);
}

static void *new_list(struct screen *s, size_t n)
{
	return arena_zero(&s->arena, n, sizeof(void *));
}

/* -- commands with rows ---------------------------------------------------- */
/* Without `existing`, a rejected delete cannot bring its row back. */
static void screen_letter(struct screen *s, Synod__Command__DeadLetter in)
{
	s->time_us = in.time_us;
	s->index = in.index;
	if (is_erased_image(s, codec_bytes(in.change))) {
		in.existing.len = in.origin.len = 0;
		if (in.text[0])
			in.text = command_text(
				"the target rejected the delete of an erased row; "
				"remove the rows that reference it or allow the delete, then replay");
	} else if (is_erased_image(s, codec_bytes(in.existing))) {
		in.existing.len = 0;
		in.text = arena_strdup(&s->arena, in.text);
		erasure_omit_rival(in.text);
	}
	control_take_letter(s->t, &in);
}

static void screen_letters(struct screen *s, const Synod__Command__Letters *in)
{
	struct ledger_letter l;

	s->time_us = in->time_us;
	for (size_t i = 0; i < in->n_ids; i++)
		if (ledger_next_letter(s->t->kv, in->ids[i], &l) &&
		    l.id == in->ids[i])
			(void)is_erased_image(s, l.change);
	control_take_letters(s->t, in);
}

static void screen_difference(struct screen *s,
			      const Synod__Command__Difference *in)
{
	s->time_us = in->time_us;
	s->index = in->index;
	if (!is_erased_image(s, codec_bytes(in->existing)))
		control_take_difference(s->t, in);
	else if (tasks_is_owner(&s->t->c->tasks, in->task_id, in->epoch))
		depot_release(&s->t->c->depot, s->t->kv, in->task_id);
}

/* The sweep may not have reached the conflict yet. */
static void screen_resolve(struct screen *s, const Synod__Command__Resolve *in)
{
	struct journal_record j;

	s->time_us = in->time_us;
	bool is_refused = is_erased_image(s, codec_bytes(in->change));

	if (!is_refused && journal_read(s->t->kv, in->conflict_id, &j)) {
		s->index = j.c.index;
		is_refused = is_erased_image(s, j.c.a.change) ||
			     is_erased_image(s, j.c.b.change);
	}
	if (is_refused)
		control_refuse(s->t, ERR_CHANGED,
			       "the row of conflict %" PRIu64
			       " was erased; no action is needed",
			       in->conflict_id);
	else
		control_take_resolve(s->t, in);
}

/* An undo or a restore names a row by its number in the journal. */
static bool is_erased_number(const struct screen *s,
			     const Synod__Command__Repair *in, uint32_t number)
{
	struct repair_record r;

	if (in->step != SYNOD__COMMAND__REPAIR__STEP__WRITE || !number ||
	    !repair_journal_get(s->t->kv, in->id, &r) || r.is_plan)
		return false;
	struct repair_row row = {.repair_id = r.undo_id ? r.undo_id : r.id,
				 .table_id = in->table_id,
				 .number = number - 1};

	return repair_journal_next_row(s->t->kv, &row) &&
	       row.table_id == in->table_id && row.number == number &&
	       is_erased_image(s, row.after);
}

/* The plan of a restore gets the row as one whose past is unknown. */
static Synod__Command__RepairRow *
screen_restored(struct screen *s, Synod__Command__RepairRow *row)
{
	const struct ledger_world w = control_world(s->t);
	struct change c;

	if (!row->after.len || change_decode(codec_bytes(row->after), &c))
		return row;
	const uint64_t id = erasure_of_unpurged(w.kv, &c);

	if (!id)
		return row;
	erasure_note(&w, &(struct erasure_news){ERASURE_MENTIONED, id,
						c.table_id, 0, s->time_us});
	row = arena_copy(&s->arena, row, sizeof *row);
	row->after = row->before;
	row->result = REPAIR_IMPOSSIBLE;
	row->note = command_text("its earlier versions were erased");
	return row;
}

static void screen_repair(struct screen *s, const Synod__Command__Repair *in)
{
	Synod__Command__Repair kept = *in;
	struct repair_record r;
	const bool is_plan = repair_journal_get(s->t->kv, in->id, &r) &&
			     r.is_plan && !r.undo_id;

	s->time_us = in->time_us;
	kept.rows = new_list(s, in->n_rows);
	kept.n_rows = 0;
	for (size_t i = 0; i < in->n_rows; i++) {
		Synod__Command__RepairRow *row = in->rows[i];

		if (!is_erased_image(s, codec_bytes(row->before)) &&
		    !is_erased_image(s, codec_bytes(row->after)) &&
		    !is_erased_number(s, in, row->number))
			kept.rows[kept.n_rows++] =
				is_plan ? screen_restored(s, row) : row;
	}
	control_take_repair(s->t, &kept);
}

/* -- commands with keys ---------------------------------------------------- */
/* The row still counts as a difference, but is not listed. */
static void unlist_erased(struct screen *s, Synod__Command__Verified__Table *in)
{
	struct value_reader items = value_reader(codec_bytes(in->differences));
	const struct ledger_world w = control_world(s->t);
	struct verification_difference d;
	struct value_buf kept = {0};

	if (!verification_are_differences(codec_bytes(in->differences)))
		return;
	while (items.at != items.end) {
		verification_difference_read(&items, &d);
		s->holder_id = d.present ? connection_first(d.present) : 0;
		if (is_erased_key(s, in->table_id, d.key))
			erasure_note_unlisted(
				&w, in->table_id,
				erasure_id_of(w.kv, in->table_id, d.key));
		else
			verification_difference_write(&kept, &d);
	}
	in->differences = codec_lend(value_buf_end(&kept, &s->arena));
}

static void screen_verified(struct screen *s,
			    const Synod__Command__Verified *in)
{
	Synod__Command__Verified kept = *in;

	s->time_us = in->time_us;
	kept.tables = new_list(s, in->n_tables);
	for (size_t i = 0; i < in->n_tables; i++) {
		kept.tables[i] = arena_copy(&s->arena, in->tables[i],
					    sizeof *in->tables[i]);
		unlist_erased(s, kept.tables[i]);
	}
	control_take_verified(s->t, &kept);
}

static void screen_dry_run(struct screen *s, const Synod__Command__DryRun *in)
{
	Synod__Command__DryRun kept = *in;

	s->time_us = in->time_us;
	kept.tables = new_list(s, in->n_tables);
	for (size_t i = 0; i < in->n_tables; i++) {
		const Synod__Command__DryRun__Table *all = in->tables[i];
		Synod__Command__DryRun__Table *t =
			arena_copy(&s->arena, all, sizeof *all);

		t->refusals = new_list(s, all->n_refusals);
		t->n_refusals = 0;
		for (size_t j = 0; j < all->n_refusals; j++)
			if (!is_erased_key(s, t->table_id,
					   codec_bytes(all->refusals[j]->key)))
				t->refusals[t->n_refusals++] = all->refusals[j];
		kept.tables[i] = t;
	}
	dry_run_take(s->t, &kept);
}

static void screen_key_index(struct screen *s, Synod__Command__KeyIndex in)
{
	struct value_reader keys = value_reader(codec_bytes(in.keys));
	struct value_buf kept = {0};

	s->time_us = in.time_us;
	while (keys.at != keys.end && !keys.is_bad) {
		const struct bytes key = value_read_bytes(&keys);

		if (!is_erased_key(s, in.table_id, key))
			value_buf_bytes(&kept, key);
	}
	in.keys = codec_lend(value_buf_end(&kept, &s->arena));
	key_index_take(s->t, &in);
}

bool control_screen_command(struct control_turn *t,
			    const Synod__Command__Command *in)
{
	struct screen s = {.t = t, .index = t->index};
	bool is_taken = true;

	arena_init(&s.arena, ERASURE_ARENA_BYTES);
	switch (in->body_case) {
	case SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER:
		screen_letter(&s, *in->dead_letter);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_LETTERS:
		screen_letters(&s, in->letters);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE:
		screen_difference(&s, in->difference);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_RESOLVE:
		screen_resolve(&s, in->resolve);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_REPAIR:
		screen_repair(&s, in->repair);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_VERIFIED:
		screen_verified(&s, in->verified);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_DRY_RUN:
		screen_dry_run(&s, in->dry_run);
		break;
	case SYNOD__COMMAND__COMMAND__BODY_KEY_INDEX:
		screen_key_index(&s, *in->key_index);
		break;
	default:
		is_taken = false;
		break;
	}
	arena_free(&s.arena);
	return is_taken;
}

/* -- batches --------------------------------------------------------------- */
/* An API's connector needs its records of a row until it has deleted the row.
 * Their keys are a letter, a table's number and the row's key. */
static void screen_state_edits(const struct screen *s,
			       const Synod__Command__Batch *in)
{
	enum { HEAD_BYTES = 5 };
	const struct catalog_table *t;

	for (size_t i = 0; (t = catalog_at(s->t->c->catalog, i)); i++) {
		struct bytes edits = codec_bytes(in->state_edits), key, value;

		if (!catalog_side(t, task_connection(in->task_id)) ||
		    !erasure_affects(s->t->kv, t->table->id))
			continue;
		while (state_edit_next(&edits, &key, &value))
			if (value.len == 0 && key.len > HEAD_BYTES)
				(void)is_erased_key(
					s, t->table->id,
					(struct bytes){key.data + HEAD_BYTES,
						       key.len - HEAD_BYTES});
	}
}

static void screen_omitted(const struct screen *s, struct bytes rows)
{
	uint32_t table_id;
	struct bytes key;

	while (omitted_next(&rows, &table_id, &key))
		(void)is_erased_key(s, table_id, key);
}

void control_screen_batch(struct control_turn *t,
			  const Synod__Command__Batch *in)
{
	const struct screen s = {
		.t = t, .time_us = in->time_us, .index = t->index};
	const bool is_refused = t->c->refusal.code != 0;
	struct change_reader r;
	struct change_txn txn;
	struct change c;

	if (in->state_edits.len)
		screen_state_edits(&s, in);
	change_reader_init(&r, codec_bytes(in->changes));
	while ((is_refused || in->kept.len) && change_next_txn(&r, &txn) > 0) {
		if (txn.kind == TXN_ECHO)
			screen_omitted(&s,
				       omitted_list_rows(codec_bytes(in->kept),
							 txn.task_id,
							 txn.applied_index));
		while (is_refused && change_next(&r, &c) > 0)
			(void)is_erased(&s, &c);
	}
}
