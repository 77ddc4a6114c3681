/* Handles rows that an apply transaction skipped because an application had
 * just changed them (proto/omitted.h). The list arrives through the target's
 * own stream, so everything that committed there earlier is already resolved.
 *
 * The row's pending deliveries up to that entry count as not applied, and do
 * not affect whether the target has the winning version. If it lacks the winner
 * and nothing else is pending, the winner is sent again. */
#include <stdlib.h>

#include "cluster/core/alerts/loss.h"
#include "cluster/core/delivery/hold.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/row/successor.h"
#include "proto/echo_history.h"
#include "proto/level.h"
#include "proto/omitted.h"

static void take_omitted_row(struct ledger_turn *t, uint32_t id, uint64_t index,
			     struct bytes key)
{
	connection_set bit = catalog_bit(id);
	struct ledger_row *r = verdict_load(t, key);

	/* Deliveries from this entry on wait in the dead-letter queue. */
	uint64_t parked =
		letter_parked_at(t->w->kv, id, t->table->table->id, key);
	uint64_t upto = parked && parked <= index ? parked - 1 : index;
	uint64_t last = r->is_known ? row_forgo(r, id, upto) : 0;
	if (last == 0)
		return;
	/*
	 * The winner's origin may have only a part of it, if the rest was in
	 * the skipped delivery (see verdict_crown()).
	 */
	bool is_lacking = !(r->has & bit) || last >= r->index;
	if (is_lacking && (t->table->targets & bit) && !row_last(r, id)) {
		/* While the table is paused, only record who lacks the row. */
		if (paused_is_on(t))
			row_note(r, ROW_OWED, bit);
		else
			verdict_resend(t, r, bit);
	}
	turn_save_until(t, r, id, index);
}

static void take_under_new_key(struct ledger_turn *t, uint32_t id,
			       uint64_t index, struct bytes key)
{
	struct value_buf keys = {0};

	if (index > t->table->dropped_at)
		index = t->table->dropped_at;
	successor_list_skipped(t, id, key, &keys);
	for (struct value_reader in = value_reader(value_buf_view(&keys));
	     in.at != in.end;)
		take_omitted_row(t, id, index, value_read_bytes(&in));
	value_buf_free(&keys);
}

void omitted_take(struct ledger_turn *t, uint32_t task_id, uint64_t index)
{
	struct bytes rows = omitted_list_rows(t->omitted, task_id, index), key;
	uint32_t id = task_connection(task_id), table_id;

	while (omitted_next(&rows, &table_id, &key)) {
		t->table = catalog_table(t->w->catalog, table_id);
		if (!t->table || !t->table->is_two_way ||
		    !(t->table->is_current || t->table->successor_id) ||
		    t->table->sync->id != task_sync(task_id))
			continue;
		t->others = t->table->targets & ~catalog_bit(id);
		const uint64_t upto =
			holds_position(t->w->tasks, task_id, table_id, index);

		if (t->table->is_current)
			take_omitted_row(t, id, upto, key);
		else
			take_under_new_key(t, id, upto, key);
	}
}

void omitted_raise_loss(struct ledger_turn *t, uint32_t table_id,
			uint32_t connection_id)
{
	const struct loss loss = {.table_id = table_id,
				  .connection_id = connection_id,
				  .time_us = t->time_us};

	(void)loss_raise(
		t->w, &loss,
		"writes may be missing after a gap in capture, "
		"because Synod applied changes there before capture had caught up");
}

static void report_blind_writes(struct ledger_turn *t,
				const struct change_txn *echo)
{
	struct bytes rows = omitted_list_rows(t->omitted, echo->task_id,
					      echo->applied_index);
	struct blind_write write;

	while (blind_write_next(&rows, &write))
		if (write.index > memory_seen(t->m, echo->task_id))
			omitted_raise_loss(t, write.table_id,
					   task_connection(echo->task_id));
}

void omitted_report_blind_writes(struct ledger_turn *t, struct bytes changes)
{
	struct change_reader r;
	struct change_txn txn;

	change_reader_init(&r, changes);
	while (change_next_txn(&r, &txn) > 0)
		if (txn.kind == TXN_ECHO)
			report_blind_writes(t, &txn);
}

/* A row that was written at a release is taken to have all of that release. */
static void find_held_place(const struct ledger_turn *t, uint32_t source_id,
			    struct row_echo *e)
{
	const uint64_t index = holds_position(
		t->w->tasks, task_apply_id(t->table->sync->id, source_id),
		e->table_id, e->index);

	if (index < e->index)
		e->ordinal = UINT32_MAX;
	e->index = index;
}

void omitted_take_row_echoes(struct ledger_turn *t, uint32_t source_id)
{
	struct bytes list = t->omitted;
	struct row_echo e;

	while (t->w->level >= LEVEL_ROW_ECHO && row_echo_next(&list, &e)) {
		t->table = catalog_table(t->w->catalog, e.table_id);
		if (!t->table || !t->table->is_two_way ||
		    !t->table->is_current || e.index >= t->w->index ||
		    letter_parked_at(t->w->kv, source_id, e.table_id, e.key))
			continue;
		struct ledger_row *r = verdict_load(t, e.key);

		if (!r->is_known || !row_last(r, source_id))
			continue;
		find_held_place(t, source_id, &e);
		row_consume_through(r, source_id, e.index, e.ordinal);
		turn_save_until(t, r, source_id, e.index);
	}
}

/* Does the winner include a change that the side made after this entry? */
static bool is_overtaken(const struct ledger_row *r,
			 const struct ledger_place *p)
{
	return r->is_known && !r->is_read && r->index > p->index &&
	       vvec_get(&r->vector, p->connection_id) > p->index;
}

void ledger_overtaken(const struct kv *kv, const struct ledger_place *places,
		      size_t n, bool *out)
{
	struct ledger_row *r = mem_alloc(sizeof(*r));
	struct row_key name;

	row_init(r);
	for (size_t i = 0; i < n; i++) {
		row_key_of(&name, places[i].table_id, places[i].key);
		row_load(r, kv, &name);
		out[i] |= is_overtaken(r, &places[i]);
	}
	row_free(r);
	free(r);
}

uint64_t ledger_winner_index(const struct kv *kv, uint32_t table_id,
			     struct bytes key)
{
	struct ledger_row *r = mem_alloc(sizeof(*r));
	struct row_key name;

	row_init(r);
	row_key_of(&name, table_id, key);
	row_load(r, kv, &name);
	const uint64_t index = r->is_known ? r->index : 0;

	row_free(r);
	free(r);
	return index;
}
