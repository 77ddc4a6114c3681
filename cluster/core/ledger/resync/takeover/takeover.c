/*
 * Key "2p" holds struct takeover_state, and "2t" with a table ID holds struct
 * takeover_table. Both are stored as sequences of varints.
 */
#include "cluster/core/ledger/resync/takeover/takeover.h"

#include <string.h>

#include "base/check.h"
#include "cluster/core/control/key.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/drift/cascade.h"
#include "cluster/core/ledger/resync/gap/inventory.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "cluster/core/ledger/resync/takeover/provenance.h"

enum { TABLE_KEY = 2 + 4 };

/* -- records --------------------------------------------------------------- */
static struct key takeover_key(enum takeover_key_kind letter)
{
	return (struct key){.data = {KEY_TAKEOVER, (uint8_t)letter}, .len = 2};
}

static struct key table_key(uint32_t table_id)
{
	struct key key = takeover_key(TAKEOVER_KEY_TABLE);

	key_u32(&key, table_id);
	return key;
}

struct takeover_state takeover_state_of(const struct kv *kv)
{
	struct takeover_state x = {0};
	struct bytes v;

	if (!key_get(kv, takeover_key(TAKEOVER_KEY_STATE), &v))
		return x;
	struct value_reader in = value_reader(v);

	x.index = value_read_varint(&in);
	x.unstarted = connection_set_read(&in);
	x.awaiting_echo = connection_set_read(&in);
	x.replaying = connection_set_read(&in);
	x.provenance_bytes = value_read_varint(&in);
	x.n_ending = value_read_varint(&in);
	CHECK(!in.is_bad);
	return x;
}

static void write_takeover(const struct kv *kv, const struct takeover_state *x)
{
	struct value_buf buf = {0};

	value_buf_varint(&buf, x->index);
	connection_set_write(&buf, x->unstarted);
	connection_set_write(&buf, x->awaiting_echo);
	connection_set_write(&buf, x->replaying);
	value_buf_varint(&buf, x->provenance_bytes);
	value_buf_varint(&buf, x->n_ending);
	key_put(kv, takeover_key(TAKEOVER_KEY_STATE), value_buf_view(&buf));
	value_buf_free(&buf);
}

bool takeover_table(const struct kv *kv, uint32_t table_id,
		    struct takeover_table *out)
{
	struct bytes v;

	if (!key_get(kv, table_key(table_id), &v))
		return false;
	struct value_reader in = value_reader(v);

	out->owing = connection_set_read(&in);
	out->ended_index = value_read_varint(&in);
	CHECK(!in.is_bad);
	return true;
}

static void write_table(const struct kv *kv, uint32_t table_id,
			const struct takeover_table *x)
{
	struct value_buf buf = {0};

	connection_set_write(&buf, x->owing);
	value_buf_varint(&buf, x->ended_index);
	key_put(kv, table_key(table_id), value_buf_view(&buf));
	value_buf_free(&buf);
}

/* Returns the ID of the next table that is being taken over, or 0. */
static uint32_t next_table(const struct kv *kv, uint32_t after_id)
{
	struct key at = table_key(after_id);
	struct bytes v;

	if (!key_seek(kv, &at, true, TABLE_KEY, &v) ||
	    at.data[1] != TAKEOVER_KEY_TABLE)
		return 0;
	return key_get_u32(key_bytes(&at), 2);
}

connection_set takeover_replaying_sources(const struct kv *kv,
					  const struct takeover_state *x,
					  const struct catalog_table *t)
{
	connection_set past = x->awaiting_echo & t->sources;
	struct takeover_table table;

	if (!takeover_table(kv, t->table->id, &table))
		return past;
	for (connection_set rest =
		     x->replaying & t->sources & t->targets & table.owing;
	     rest; rest &= rest - 1) {
		const uint32_t id = connection_first(rest);

		if (ledger_seen(kv, task_apply_id(t->sync->id, id)) < x->index)
			past |= catalog_bit(id);
	}
	return past;
}

/* -- ending a takeover ----------------------------------------------------- */
/* A side reports a difference before it applies the entry, so no report can
 * follow once all sides have echoed ended_index. */
static bool is_over(const struct ledger_world *w, uint32_t table_id,
		    const struct takeover_table *x)
{
	const struct catalog_table *t = catalog_current(w->catalog, table_id);

	return !t || !t->is_two_way ||
	       (!x->owing && !ledger_lagging(w->kv, t->sync, x->ended_index));
}

static void sweep_tables(const struct ledger_world *w, struct takeover_state *x)
{
	struct takeover_table table;

	x->n_ending = 0;
	for (uint32_t id = 0; (id = next_table(w->kv, id));) {
		CHECK(takeover_table(w->kv, id, &table));
		if (is_over(w, id, &table)) {
			provenance_forget_table(w->kv, id, x);
			key_del(w->kv, table_key(id));
		} else if (!table.owing) {
			x->n_ending++;
		}
	}
}

void takeover_save(const struct ledger_world *w, struct takeover_state *x)
{
	if (x->n_ending)
		sweep_tables(w, x);
	if (x->unstarted || x->awaiting_echo || next_table(w->kv, 0))
		write_takeover(w->kv, x);
	else
		key_del(w->kv, takeover_key(TAKEOVER_KEY_STATE));
}

static void release_table(const struct ledger_world *w, uint32_t table_id,
			  connection_set sides)
{
	struct takeover_table table;

	if (!takeover_table(w->kv, table_id, &table) || !(table.owing & sides))
		return;
	table.owing &= ~sides;
	table.ended_index = w->index;
	write_table(w->kv, table_id, &table);
}

void takeover_end_side(const struct ledger_world *w, uint32_t table_id,
		       uint32_t connection_id)
{
	struct takeover_state x = takeover_state_of(w->kv);

	if (!x.index || (x.unstarted & catalog_bit(connection_id)))
		return;
	release_table(w, table_id, catalog_bit(connection_id));
	sweep_tables(w, &x);
	takeover_save(w, &x);
}

/* -- who takes part -------------------------------------------------------- */
/* Returns the sources that will produce an echo, because a running apply task
 * advances its checkpoint there. */
static connection_set find_echoing(const struct ledger_world *w)
{
	const struct catalog_table *t;
	connection_set mask = 0;

	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++)
		if (t->is_current && t->is_two_way &&
		    !tasks_is_paused(w->tasks, t->sync->id, 0))
			mask |= t->sources & t->targets;
	return mask;
}

/* Returns the sources that resume from a position of the old cluster. API
 * adapters are excluded: their tables are paused instead of compared. */
static connection_set find_captured(const struct ledger_world *w)
{
	connection_set mask = 0;

	for (uint32_t id = 1; id <= CATALOG_CONNECTIONS; id++)
		if (ledger_position(w->kv, task_capture_id(id)).len &&
		    !catalog_uses_adapter(w->catalog, id))
			mask |= catalog_bit(id);
	return mask;
}

void takeover_follow(const struct ledger_world *w)
{
	struct takeover_state x = takeover_state_of(w->kv);

	if (!x.index)
		return;
	const connection_set captured = find_captured(w);

	x.unstarted &= captured;
	x.replaying &= captured;
	/* A source that has begun to re-read its old changes must finish, so it
	 * keeps waiting for its echo even if the sync has now been paused. */
	x.awaiting_echo &= captured & (find_echoing(w) | ~x.unstarted);
	for (uint32_t id = 0; (id = next_table(w->kv, id));) {
		const struct catalog_table *t = catalog_current(w->catalog, id);

		release_table(w, id, ~(t ? t->sources : 0));
	}
	sweep_tables(w, &x);
	takeover_save(w, &x);
}

/* -- starting a takeover --------------------------------------------------- */
static void forget_all(const struct kv *kv, enum key_letter letter)
{
	const struct key at = key_table(letter);
	/* Skip the bare KEY_BASE key, which stores the cluster feature
	 * version. */
	const bool is_behind = letter == KEY_BASE;
	struct bytes found, v;

	while (kv->seek(kv->ctx, key_bytes(&at), is_behind, &found, &v) &&
	       found.data[0] == letter)
		ledger_delete_found(kv, found);
}

/* Deletes all records of which side has or will receive which row, because the
 * backup's are outdated. Save the winners as provenance before calling this. */
static void forget_flight(struct ledger *l, const struct ledger_world *w)
{
	static const enum key_letter letters[] = {
		KEY_ROW,
		KEY_BASE,
		KEY_REGISTER,
		KEY_OUTCOME,
		KEY_EMPTIED,
		KEY_WAITERS,
		KEY_HELD_WAITERS,
		KEY_DIFFERENCE,
		KEY_CASCADE_OF_TASK,
		KEY_PRECEDENCE,
		KEY_CASCADE_OF_TABLE,
		KEY_SERVED,
		KEY_CHAIN_PASSED,
	};
	struct ledger_counts *counts = &l->memory->counts;

	for (size_t i = 0; i < sizeof letters / sizeof letters[0]; i++)
		forget_all(w->kv, letters[i]);
	while (l->memory->n_seen)
		memory_forget_task(l, w->kv, l->memory->seen[0].task_id);
	l->figures.n_rows = l->figures.n_replays = 0;
	counts->n_waiting = counts->n_emptied = 0;
}

void takeover_begin(struct ledger *l, const struct ledger_world *w)
{
	const connection_set captured = find_captured(w);
	struct takeover_state x = {
		.index = w->index,
		.unstarted = captured,
		.awaiting_echo = captured & find_echoing(w),
		.provenance_bytes = takeover_state_of(w->kv).provenance_bytes};
	struct ledger_turn turn = {.l = l, .w = w, .takeover = &x};
	const struct catalog_table *t;

	turn_begin(l, w);
	turn.m = l->memory;
	for (size_t i = 0; (t = catalog_at(w->catalog, i)); i++) {
		/* Skip tables that are being put back, which have their own
		 * order, and tables that have yet to be loaded. */
		if (!t->is_current || !t->is_two_way ||
		    (t->sources & ~captured) ||
		    ledger_put_back_of(w->kv, t->table->id).owing)
			continue;
		write_table(w->kv, t->table->id,
			    &(struct takeover_table){.owing = t->sources});
		x.replaying |= t->sources & t->targets;
		turn.table = t;
		provenance_take_heads(&turn);
	}
	forget_flight(l, w);
	takeover_save(w, &x);
	turn_end(l, w);
}
