#include "cluster/core/delivery/dry_run.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "cluster/core/control/control_internal.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "proto/codec.h"

enum { DRY_RUN_KEY_BYTES = 1 + 4 + 4, DRY_RUN_TASK_BYTES = 8 + 1 };

static struct key result_key(uint32_t table_id, uint32_t id)
{
	struct key key = key_of_u32(KEY_DRY_RUN, table_id);

	key_u32(&key, id);
	return key;
}

/* -- readers --------------------------------------------------------------- */
Synod__Command__DryRun__Table *
dry_run_read(const struct kv *kv, uint32_t table_id, uint32_t connection_id)
{
	struct bytes v;

	if (!table_id || !key_get(kv, result_key(table_id, connection_id), &v))
		return NULL;
	Synod__Command__DryRun__Table *t =
		(Synod__Command__DryRun__Table *)protobuf_c_message_unpack(
			&synod__command__dry_run__table__descriptor, NULL,
			v.len, v.data);

	CHECK(t);
	return t;
}

void dry_run_free(Synod__Command__DryRun__Table *t)
{
	if (t)
		protobuf_c_message_free_unpacked(&t->base, NULL);
}

struct task_record {
	uint64_t position;
	unsigned shortfalls;
};

static struct task_record read_record(const struct kv *kv, uint32_t task_id)
{
	struct bytes v;

	if (!key_get(kv, result_key(0, task_id), &v))
		return (struct task_record){0};
	CHECK(v.len == DRY_RUN_TASK_BYTES);
	return (struct task_record){get_u64(v.data), v.data[8]};
}

uint64_t dry_run_position(const struct kv *kv, uint32_t task_id)
{
	return read_record(kv, task_id).position;
}

unsigned dry_run_shortfalls(const struct kv *kv, uint32_t task_id)
{
	return read_record(kv, task_id).shortfalls;
}

bool dry_run_awaits_resync(const struct kv *kv,
			   const Synod__Definition__Sync *sync,
			   uint32_t connection_id)
{
	for (size_t i = 0; i < sync->n_tables; i++) {
		const struct resync_replica copy = {sync->tables[i]->id,
						    connection_id, 0};

		if (resync_replica_requested(kv, copy))
			return true;
	}
	return false;
}

/* -- the record of a task -------------------------------------------------- */
static void store_record(const struct kv *kv, uint32_t task_id,
			 struct task_record r)
{
	uint8_t v[DRY_RUN_TASK_BYTES];

	put_u64(v, r.position);
	v[8] = (uint8_t)r.shortfalls;
	key_put(kv, result_key(0, task_id), (struct bytes){v, sizeof v});
}

static void set_shortfall(const struct kv *kv, uint32_t task_id,
			  unsigned shortfall, bool is_set)
{
	struct task_record r = read_record(kv, task_id);

	if (is_set == ((r.shortfalls & shortfall) != 0))
		return;
	r.shortfalls ^= shortfall;
	store_record(kv, task_id, r);
}

void dry_run_note_discard(const struct kv *kv, uint32_t task_id)
{
	set_shortfall(kv, task_id, DRY_RUN_LETTERS, true);
}

/* -- counts ---------------------------------------------------------------- */
/* The refusal replaces one of the same key, or else the oldest if the sample is
 * full. */
static void add_refusal(Synod__Command__DryRun__Table *sum,
			Synod__Command__DryRun__Refusal *r)
{
	size_t at = 0;

	while (at < sum->n_refusals &&
	       (!r->key.len ||
		bytes_compare(codec_bytes(sum->refusals[at]->key),
			      codec_bytes(r->key)) != 0))
		at++;
	if (at == LIMIT_DRY_RUN_REFUSALS)
		at = 0;
	if (at == sum->n_refusals)
		sum->n_refusals++;
	for (; at + 1 < sum->n_refusals; at++)
		sum->refusals[at] = sum->refusals[at + 1];
	sum->refusals[at] = r;
}

static void add_table(Synod__Command__DryRun__Table *sum,
		      const Synod__Command__DryRun__Table *t)
{
	sum->n_written += t->n_written;
	sum->n_deleted += t->n_deleted;
	sum->n_truncated += t->n_truncated;
	sum->n_refused += t->n_refused;
	for (size_t i = 0; i < t->n_refusals; i++)
		if (t->refusals[i]->key.len <= LIMIT_DRY_RUN_KEY_BYTES &&
		    strlen(t->refusals[i]->reason) < TASK_TEXT_MAX)
			add_refusal(sum, t->refusals[i]);
}

static void store_table(const struct kv *kv, uint32_t connection_id,
			const Synod__Command__DryRun__Table *in)
{
	Synod__Command__DryRun__Refusal *refusals[LIMIT_DRY_RUN_REFUSALS];
	Synod__Command__DryRun__Table sum =
		SYNOD__COMMAND__DRY_RUN__TABLE__INIT;
	Synod__Command__DryRun__Table *was =
		dry_run_read(kv, in->table_id, connection_id);

	sum.table_id = in->table_id;
	sum.refusals = refusals;
	if (was)
		add_table(&sum, was);
	add_table(&sum, in);
	const size_t len = protobuf_c_message_get_packed_size(&sum.base);
	uint8_t *buf = mem_alloc(len);

	protobuf_c_message_pack(&sum.base, buf);
	key_put(kv, result_key(in->table_id, connection_id),
		(struct bytes){buf, len});
	free(buf);
	dry_run_free(was);
}

bool dry_run_expire(const struct kv *kv, uint32_t table_id,
		    uint32_t connection_id, int64_t before_us)
{
	Synod__Command__DryRun__Refusal *recent[LIMIT_DRY_RUN_REFUSALS];
	Synod__Command__DryRun__Table *was =
		dry_run_read(kv, table_id, connection_id);

	if (!was)
		return false;
	Synod__Command__DryRun__Table kept = *was;

	kept.refusals = recent;
	kept.n_refusals = 0;
	for (size_t i = 0; i < was->n_refusals; i++)
		if (was->refusals[i]->time_us >= before_us)
			recent[kept.n_refusals++] = was->refusals[i];
	const bool has_expired = kept.n_refusals < was->n_refusals;

	if (has_expired) {
		key_del(kv, result_key(table_id, connection_id));
		store_table(kv, connection_id, &kept);
	}
	dry_run_free(was);
	return has_expired;
}

/* A task that lags may still report on a shadow period before the last one,
 * whose results were reset. */
static void store_counts(const struct control_turn *t,
			 const Synod__Command__DryRun *in)
{
	const struct catalog *catalog = t->c->catalog;
	const uint32_t sync_id = task_sync(in->task_id);
	struct write_gate_period last = write_gate_mode(catalog, sync_id);

	if (!write_gate_is_shadow(last.gate) && last.from)
		last = write_gate_at(catalog, sync_id, last.from);
	if (in->upto <= last.from)
		return;
	for (size_t i = 0; i < in->n_tables; i++) {
		const struct catalog_table *table =
			catalog_current(catalog, in->tables[i]->table_id);

		if (table && table->sync->id == sync_id)
			store_table(t->kv, task_connection(in->task_id),
				    in->tables[i]);
	}
}

/* -- the ends of a shadow period ------------------------------------------- */
/* Dead letters from before a shadow period lack the changes made during it, so
 * a replay would write outdated rows. The resynchronization that follows sends
 * these rows again. Returns how many there were. */
static size_t discard_letters(struct control_turn *t,
			      const Synod__Command__DryRun *in)
{
	Synod__Command__Letters discard;
	const struct ledger_world world = control_world(t);
	struct ledger_letter l = {0};
	size_t cap = 0;

	synod__command__letters__init(&discard);
	/* This ends the replays that were written before the period. */
	ledger_checkpoint(&t->c->ledger, &world, in->task_id, in->upto);
	while (ledger_next_letter(t->kv, l.id + 1, &l)) {
		const struct catalog_table *table =
			catalog_table(world.catalog, l.table_id);

		if (!table || catalog_is_load_off(table->sync) ||
		    task_apply_id(table->sync->id, l.connection_id) !=
			    in->task_id)
			continue;
		discard.ids = mem_room(discard.ids, discard.n_ids, &cap,
				       sizeof *discard.ids);
		discard.ids[discard.n_ids++] = l.id;
	}
	discard.time_us = in->time_us;
	(void)ledger_letters(&t->c->ledger, &world, &discard);
	if (!catalog_is_load_off(
		    catalog_sync(world.catalog, task_sync(in->task_id))))
		set_shortfall(t->kv, in->task_id, DRY_RUN_LETTERS, false);
	t->c->has_outcome = true;
	t->changed |= CONTROL_CHANGED_LEDGER;
	free(discard.ids);
	return discard.n_ids;
}

/* A dead letter of the source is a row that no target has received. */
static void note_remaining_letters(struct control_turn *t,
				   const Synod__Command__DryRun *in)
{
	const struct ledger_world world = control_world(t);
	struct ledger_letter l = {0};

	/* This ends the replays that the target has taken. */
	ledger_checkpoint(&t->c->ledger, &world, in->task_id, in->upto);
	while (ledger_next_letter(t->kv, l.id + 1, &l)) {
		const struct catalog_table *table =
			catalog_current(world.catalog, l.table_id);

		if (table && table->sync->id == task_sync(in->task_id) &&
		    (l.connection_id == task_connection(in->task_id) ||
		     l.connection_id == table->sync->connection_ids[0])) {
			set_shortfall(t->kv, in->task_id, DRY_RUN_LETTERS,
				      true);
			return;
		}
	}
}

static void take_step(struct control_turn *t, const Synod__Command__DryRun *in)
{
	const struct catalog *catalog = t->c->catalog;
	const struct task *task = tasks_find(&t->c->tasks, in->task_id);
	const char *sync = catalog_sync(catalog, task_sync(task->id))->name;
	const char *target =
		catalog_name(catalog, task_connection(task->id), "?");
	struct control_note note = {
		.type = "sync_shadow",
		.time_us = in->time_us,
		.about = {.sync = sync, .connection = target}};

	if (in->step == SYNOD__COMMAND__DRY_RUN__STEP__END) {
		note.type = "sync_live";
		note.about.n_rows = discard_letters(t, in);
		control_say(
			t, &note,
			"%s: changes after log entry %" PRIu64
			" are written to %s%s",
			sync, in->upto, target,
			note.about.n_rows
				? "; its older dead letters were discarded, "
				  "and their rows are resynchronized"
				: "");
	} else if (in->upto <= task->born_index) {
		control_say(t, &note, "%s: nothing is written to %s", sync,
			    target);
	} else {
		note_remaining_letters(t, in);
		control_say(t, &note,
			    "%s: %s %s changes up to log entry %" PRIu64
			    ", and nothing more is written to it",
			    sync, target,
			    dry_run_shortfalls(t->kv, task->id)
				    ? "may lack some"
				    : "has all",
			    in->upto);
	}
}

void dry_run_take(struct control_turn *t, const Synod__Command__DryRun *in)
{
	struct task_record record = read_record(t->kv, in->task_id);

	if (task_kind(in->task_id) != TASK_APPLY ||
	    !tasks_is_owner(&t->c->tasks, in->task_id, in->epoch) ||
	    in->previous != record.position || in->upto <= in->previous ||
	    in->upto >= t->index) {
		control_refuse(
			t, ERR_CHANGED,
			"the dry-run result came from a former owner of the task or is already recorded; "
			"it was ignored, and no action is needed");
		return;
	}
	record.position = in->upto;
	store_record(t->kv, in->task_id, record);
	store_counts(t, in);
	if (in->step != SYNOD__COMMAND__DRY_RUN__STEP__COUNT)
		take_step(t, in);
	t->changed |= CONTROL_CHANGED_PROGRESS;
}

/* -- revisions ------------------------------------------------------------- */
static bool is_retained(const struct control_turn *t,
			const struct catalog *before, const struct key *key)
{
	const uint32_t table_id = key_id(key);
	const uint32_t id = key_get_u32(key_bytes(key), 5);

	if (table_id == 0)
		return tasks_find(&t->c->tasks, id) != NULL;
	const struct catalog_table *table =
		catalog_current(t->c->catalog, table_id);

	return table && catalog_side(table, id) &&
	       (!sync_is_shadow(table->sync) ||
		sync_is_shadow(catalog_sync(before, table->sync->id)));
}

/* The sync has just changed its mode. */
static void follow_switch(const struct control_turn *t,
			  const Synod__Definition__Sync *sync)
{
	if (!sync_is_shadow(sync) && catalog_is_load_off(sync))
		return;
	for (size_t i = 1; i < sync->n_connection_ids; i++) {
		const uint32_t target = sync->connection_ids[i];
		const uint32_t task_id = task_apply_id(sync->id, target);

		if (!sync_is_shadow(sync))
			set_shortfall(t->kv, task_id, DRY_RUN_RESYNC, false);
		else if (dry_run_awaits_resync(t->kv, sync, target))
			set_shortfall(t->kv, task_id, DRY_RUN_RESYNC, true);
	}
}

void dry_run_follow(const struct control_turn *t, const struct catalog *before)
{
	const Synod__Definition__Definition *d =
		catalog_definition(t->c->catalog);
	struct key at = key_table(KEY_DRY_RUN);
	struct bytes v;

	for (size_t i = 0; d && i < d->n_syncs; i++)
		if (sync_is_shadow(d->syncs[i]) !=
		    sync_is_shadow(catalog_sync(before, d->syncs[i]->id)))
			follow_switch(t, d->syncs[i]);
	while (key_next(t->kv, &at, DRY_RUN_KEY_BYTES, &v))
		if (!is_retained(t, before, &at))
			key_del(t->kv, at);
}
