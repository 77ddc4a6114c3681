#include "cluster/core/control/control_erasure.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/advice.h"
#include "base/phrase.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/activity.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/ledger/erasure/inner.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/codec.h"
#include "proto/level.h"

/* So that the sum of two times cannot overflow. */
#define TIME_MAX_US (INT64_MAX / 4)

/* -- checks ---------------------------------------------------------------- */
static bool is_encoded_key(struct bytes key)
{
	struct value_reader in = value_reader(key);
	struct value v;

	while (in.at != in.end)
		if (!value_read(&in, &v) || !value_is_told(&v))
			return false;
	return key.len > 0 && key.len <= LIMIT_BATCH_BYTES;
}

static bool are_valid_rows(Synod__Command__Erasure__Row *const *rows, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (!rows[i]->table_id ||
		    !is_encoded_key(codec_bytes(rows[i]->key)))
			return false;
	return true;
}

static bool is_valid_erasure(const Synod__Command__Erasure *in)
{
	size_t n = in->n_rows + in->n_kept;

	for (size_t i = 0; i < in->n_imports; i++) {
		const Synod__Command__ErasureScope *s = in->imports[i];

		if (s->salt.len != ERASURE_SALT_BYTES || !s->n_names ||
		    !s->n_key_fields || s->digests.len % ERASURE_DIGEST_BYTES)
			return false;
		n += s->digests.len / ERASURE_DIGEST_BYTES;
	}
	if (in->reference)
		n += in->reference->digests.len / ERASURE_DIGEST_BYTES;
	return n <= ERASURE_PAGE_ROWS && are_valid_rows(in->rows, in->n_rows) &&
	       are_valid_rows(in->kept, in->n_kept) &&
	       in->receipt.len <= ERASURE_RECEIPT_BYTES &&
	       (in->id || in->salt.len == ERASURE_SALT_BYTES) &&
	       in->time_us >= 0 && in->time_us <= TIME_MAX_US &&
	       in->within_us >= 0 && in->within_us <= TIME_MAX_US;
}

/* -- the command ----------------------------------------------------------- */
static void start_erasure(const struct control_turn *t,
			  const Synod__Command__Erasure *in)
{
	Synod__Command__ErasureRecord r;

	synod__command__erasure_record__init(&r);
	r.id = t->index;
	r.time_us = in->time_us;
	r.author = in->author;
	r.salt = in->salt;
	r.within_us = in->within_us;
	r.due_us = in->time_us + in->within_us;
	erasure_save(t->kv, &r);
}

/* NULL: the erasure has no rows of it. */
static Synod__Command__ErasureRecord__Table *
find_count(const Synod__Command__ErasureRecord *r, uint32_t table_id,
	   bool is_kept)
{
	for (size_t i = 0; i < r->n_tables; i++)
		if (r->tables[i]->table_id == table_id &&
		    r->tables[i]->is_kept == is_kept)
			return r->tables[i];
	return NULL;
}

static void count_row(Synod__Command__ErasureRecord *r,
		      const struct catalog_table *table, bool is_kept,
		      struct arena *arena)
{
	Synod__Command__ErasureRecord__Table *count =
		find_count(r, table->table->id, is_kept);

	if (!count) {
		count = arena_alloc(arena, sizeof *count);
		synod__command__erasure_record__table__init(count);
		count->table_id = table->table->id;
		count->sync = table->sync->name;
		count->name = table->table->name;
		count->is_kept = is_kept;
		r->tables = arena_widen(arena, r->tables, r->n_tables, 1,
					sizeof(void *));
		r->tables[r->n_tables++] = count;
	}
	count->n_rows++;
}

static enum erased erase_listed(struct ledger_turn *turn,
				const Synod__Command__ErasureRecord *r,
				const Synod__Command__Erasure__Row *row)
{
	turn->table = catalog_current(turn->w->catalog, row->table_id);
	struct tombstone how = {.id = r->id, .time_us = r->time_us};

	if (!turn->table) {
		erasure_erase_former(turn->w, row->table_id,
				     codec_bytes(row->key), &how);
		turn_emit_aside(turn, 0, outcome_erasure());
		return ERASED_NOT;
	}
	how.holders = turn->table->sources;

	for (size_t i = 0; i < row->n_absent_ids; i++)
		if (row->absent_ids[i] <= CATALOG_CONNECTIONS)
			how.holders &= ~catalog_bit(row->absent_ids[i]);
	const enum erased result =
		erasure_erase_row(turn, codec_bytes(row->key), &how);

	turn_emit_aside(turn, result == ERASED_NOT ? 0 : turn->table->targets,
			outcome_erasure());
	return result;
}

static void import_digests(const struct ledger_world *w,
			   Synod__Command__ErasureRecord *r,
			   const Synod__Command__ErasureScope *in)
{
	const uint64_t scope = erasure_add_scope(w, in);

	for (size_t at = 0; at < in->digests.len; at += ERASURE_DIGEST_BYTES) {
		struct tombstone x = {.scope = scope,
				      .id = r->id,
				      .index = w->index,
				      .time_us = r->time_us};

		memcpy(x.digest, in->digests.data + at, sizeof x.digest);
		if (tombstone_load(w->kv, &x))
			continue;
		tombstone_save(w->kv, &x);
		r->n_imported++;
	}
}

static void keep_rows(struct ledger_turn *turn,
		      Synod__Command__ErasureRecord *r,
		      const Synod__Command__Erasure *in, struct arena *arena)
{
	for (size_t i = 0; i < in->n_kept; i++) {
		const Synod__Command__Erasure__Row *row = in->kept[i];

		turn->table = catalog_current(turn->w->catalog, row->table_id);
		if (erasure_keep_row(turn, row->table_id, codec_bytes(row->key),
				     r->id))
			count_row(r, turn->table, true, arena);
		r->has_kept = true;
		r->rows_index = turn->w->index;
	}
}

/* A target gets nothing for a kept row, and an idle one reports no progress
 * unless it is asked. That also delivers a scheduled batch, so unrelated syncs
 * with a schedule are not asked. */
static void await_targets(const struct ledger_world *w,
			  const Synod__Command__ErasureRecord *r)
{
	const Synod__Definition__Definition *d = catalog_definition(w->catalog);

	for (size_t i = 0; d && i < d->n_syncs; i++) {
		bool is_asked = !d->syncs[i]->batching;

		for (size_t k = 0; k < r->n_tables; k++)
			is_asked |=
				!strcmp(r->tables[k]->sync, d->syncs[i]->name);
		if (is_asked)
			ledger_barrier_await(w, d->syncs[i]->id);
	}
}

static void erase_page(struct control_turn *t, Synod__Command__ErasureRecord *r,
		       const Synod__Command__Erasure *in, struct arena *arena)
{
	const struct ledger_world w = control_world(t);
	struct ledger_turn turn = {
		.l = &t->c->ledger, .w = &w, .time_us = in->time_us};
	uint8_t index[8];

	turn_begin(turn.l, &w);
	turn.m = turn.l->memory;
	turn.m->has_erasures = t->c->has_erasures = true;
	put_u64(index, t->index);
	key_put(t->kv, erasure_key(ERASURE_LAST, 0),
		(struct bytes){index, sizeof index});
	for (size_t i = 0; i < in->n_imports; i++)
		import_digests(&w, r, in->imports[i]);
	for (size_t i = 0; i < in->n_rows; i++) {
		if (erase_listed(&turn, r, in->rows[i]) == ERASED_NOW)
			count_row(r, turn.table, false, arena);
		key_index_erase(t, in->rows[i]->table_id,
				codec_bytes(in->rows[i]->key));
		activity_note(&w, in->rows[i]->table_id);
		turn.ordinal++;
		r->rows_index = t->index;
	}
	keep_rows(&turn, r, in, arena);
	if (r->has_kept)
		await_targets(&w, r);
	r->swept_index = 0;
	r->obstacles = 0;
	erasure_extend_purge(&w, r);
	erasure_save(t->kv, r);
	erasure_sweep_begin(&turn, r->id, in->n_imports || r->has_kept);
	turn_end(turn.l, &w);
	t->c->has_outcome = true;
	t->changed |= CONTROL_CHANGED_LEDGER;
}

/* Sweeps again for the versions that deliveries needed before. Raising the
 * floor keeps a target that loses transactions from reading their outcomes. */
static void settle_erasure(struct control_turn *t,
			   Synod__Command__ErasureRecord *r,
			   const Synod__Command__Erasure *in)
{
	control_shorten_slack(t, r->outcome_index);
	const struct ledger_world w = control_world(t);
	struct ledger_turn turn = {.l = &t->c->ledger, .w = &w};

	turn_begin(turn.l, &w);
	turn.m = turn.l->memory;
	if (in->closes && !r->kept_index)
		erasure_close(&w, r, in->time_us);
	await_targets(&w, r);
	r->is_delivered = true;
	erasure_set_idle(t->kv, r, in->idles && !r->kept_index);
	r->sweep_us = in->time_us;
	r->swept_index = 0;
	r->obstacles = 0;
	erasure_save(t->kv, r);
	erasure_sweep_begin(&turn, r->id, true);
	turn_end(turn.l, &w);
	t->changed |= CONTROL_CHANGED_LEDGER;
}

static void complete_erasure(struct control_turn *t,
			     Synod__Command__ErasureRecord *r, int64_t time_us)
{
	struct control_note note = {.type = "rows_erased", .time_us = time_us};
	char kept[64] = "";
	uint64_t n_kept = 0;

	for (size_t i = 0; i < r->n_tables; i++)
		*(r->tables[i]->is_kept ? &n_kept : &note.about.n_rows) +=
			r->tables[i]->n_rows;
	if (n_kept)
		phrase_add(kept, sizeof kept,
			   ", and the earlier versions of %" PRIu64, n_kept);
	r->is_complete = true;
	erasure_save(t->kv, r);
	control_say(t, &note, "erasure %" PRIu64 " by %s: %" PRIu64 " row%s%s",
		    r->id, r->author, note.about.n_rows,
		    phrase_s(note.about.n_rows), kept);
}

void control_take_erasure(struct control_turn *t,
			  const Synod__Command__Erasure *in)
{
	const uint64_t id = in->id ? in->id : t->index;
	struct arena arena;
	struct bytes v;

	if (t->c->level < LEVEL_COMPLETE_LOG || !is_valid_erasure(in) ||
	    (in->id && !key_get(t->kv, erasure_key(ERASURE_RECORD, id), &v))) {
		control_refuse(t, ERR_INVALID,
			       "the erasure is malformed" ADVICE_BUG);
		return;
	}
	if (!in->id)
		start_erasure(t, in);
	arena_init(&arena, ERASURE_ARENA_BYTES);
	Synod__Command__ErasureRecord *r = erasure_get(t->kv, id, &arena);

	if (!in->id || in->n_rows || in->n_imports || in->n_kept)
		erase_page(t, r, in, &arena);
	else if (in->settles && r->has_kept && r->is_complete)
		settle_erasure(t, r, in);
	if (in->reference && !r->kept_index) {
		const struct ledger_world w = control_world(t);

		erasure_put_reference(&w, id, in->reference);
	}
	if (in->is_last && !r->is_complete)
		complete_erasure(t, r, in->time_us);
	if (in->receipt.len)
		key_put(t->kv, erasure_key(ERASURE_RECEIPT, id),
			codec_bytes(in->receipt));
	arena_free(&arena);
}

/* -- reports --------------------------------------------------------------- */
void control_report_erasures(struct control_turn *t)
{
	struct erasure_news n;

	/* An entry leaves at most one event. */
	if ((t->changed & CONTROL_CHANGED_EVENTS) ||
	    !erasure_pop_news(t->kv, &n))
		return;
	const struct catalog_table *table =
		catalog_table(t->c->catalog, n.table_id);

	if (!table)
		return;
	const bool is_reused = n.kind == ERASURE_REUSED;
	const struct control_note note = {
		.type = is_reused ? "erased_key_reused" : "erased_row_present",
		.time_us = n.time_us,
		.about = {.connection = catalog_name(t->c->catalog,
						     n.connection_id, "?"),
			  .sync = table->sync->name,
			  .table = table->table->name}};
	const char *result =
		is_reused ? "; it is a new row, and is replicated"
		: table->targets & catalog_bit(n.connection_id)
			? "; it is not replicated; "
			  "if it is still there, run synodctl erase again"
			: "; it is not replicated; "
			  "delete it there, and if it is a new row, insert it again";

	control_say(
		t, &note,
		"%s: table %s on %s has a row with a key of erasure %" PRIu64
		"%s",
		note.about.sync, note.about.table, note.about.connection, n.id,
		result);
}

void control_skip_erasures(struct control_turn *t,
			   const Synod__Command__Backlog *in, uint32_t table_id,
			   uint64_t since)
{
	const struct ledger_world w = control_world(t);
	const struct loss loss = {.table_id = table_id,
				  .connection_id = task_connection(in->task_id),
				  .time_us = in->time_us};
	const Synod__Command__ErasureRecord *r;
	struct arena arena;
	uint64_t id = 0;

	if (erasure_last_index(t->kv) <= since ||
	    !erasure_affects(t->kv, table_id))
		return;
	arena_init(&arena, ERASURE_ARENA_BYTES);
	while ((r = erasure_next(t->kv, id, &arena)) &&
	       !(r->rows_index > since && find_count(r, table_id, false))) {
		id = r->id;
		arena_clear(&arena);
	}
	if (r)
		(void)loss_raise(
			&w, &loss,
			"the deletes of an erasure were skipped with the backlog; "
			"run synodctl erase again");
	arena_free(&arena);
}
