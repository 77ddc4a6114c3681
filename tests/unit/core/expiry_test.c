/* Retention by age and the purge of removed syncs, in the state machine. */
#include "cluster/core/expiry/expiry.h"

#include <stdio.h>

#include "base/rng.h"
#include "cluster/core/control/command.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "cluster/core/expiry/removal.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/storage/connector_state.h"
#include "cluster/core/storage/purge.h"
#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, API = 2 };
enum { KEPT = 1, GONE = 2 }; /* the IDs of two syncs and of their tables */
enum { WITHOUT_GONE = 1, PURGES = 2, HISTORY = 4 };
enum { SECOND = 1000000, AGE_S = 8, THEN = 100 * SECOND, MANY = 5000 };

static const struct kv *kv_of(struct machine *m)
{
	return key_hasher_over(&m->control.key_hasher, &m->kv);
}

static void take(struct machine *m, const Synod__Command__Command *c)
{
	machine_command(m, c);
	assert_int_equal(m->control.refusal.code, 0);
}

static void revise(struct machine *m, unsigned options)
{
	Synod__Command__Revision r;
	struct declare d;

	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, API, "api")->has_book = true;
	for (uint32_t id = KEPT; id <= GONE; id++) {
		const char *name = id == KEPT ? "kept" : "gone";
		Synod__Definition__Sync *sync = declare_sync(
			&d, id, name, catalog_bit(SHOP) | catalog_bit(API),
			false);

		declare_table(&d, sync, id, name)->sides[1]->wants_history =
			(options & HISTORY) != 0;
	}
	d.d.n_syncs -= (options & WITHOUT_GONE) != 0;
	struct blob *packed = declare_pack(&d);

	synod__command__revision__init(&r);
	r.base_revision = catalog_revision(m->control.catalog);
	r.definition = codec_lend(blob_bytes(packed));
	r.purges = (options & PURGES) != 0;
	take(m, COMMAND(REVISION, revision, &r));
	blob_unref(packed);
	declare_free(&d);
}

static void set_age(struct machine *m, uint64_t age_s)
{
	Synod__Command__Expiry x;

	synod__command__expiry__init(&x);
	x.limit = command_text("age");
	x.age_s = age_s;
	take(m, COMMAND(EXPIRY, expiry, &x));
}

/* With hashed keys, as under encryption at rest. */
static int setup(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;

	machine_setup(state);
	level.level = LEVEL_NOW;
	take(*state, COMMAND(LEVEL, level, &level));
	key_hasher.key = codec_lend(bytes_of_text("0123456789abcdef"));
	take(*state, COMMAND(VEIL, veil, &key_hasher));
	revise(*state, 0);
	entry_assign(*state, task_apply_id(KEPT, API), 1, 0);
	set_age(*state, AGE_S);
	return 0;
}

/* Restarts the node before each step. Returns their number. */
static int finish_pass(struct machine *m)
{
	Synod__Command__Expiry x;
	int n = 0;

	synod__command__expiry__init(&x);
	x.step = SYNOD__COMMAND__EXPIRY__STEP__CONTINUE;
	for (; expiry_unfinished_step(&m->kv); n++) {
		machine_restart(m);
		take(m, COMMAND(EXPIRY, expiry, &x));
	}
	return n;
}

static Synod__Command__Expiry pass_after(struct machine *m, int64_t seconds)
{
	Synod__Command__Expiry x;

	synod__command__expiry__init(&x);
	x.step = SYNOD__COMMAND__EXPIRY__STEP__BEGIN;
	x.time_us = THEN + seconds * SECOND;
	x.set_index = expiry_read(&m->kv).set_index;
	return x;
}

static int run_pass(struct machine *m, int64_t seconds)
{
	Synod__Command__Expiry x = pass_after(m, seconds);

	take(m, COMMAND(EXPIRY, expiry, &x));
	return finish_pass(m);
}

static bool is_requested(struct machine *m, uint64_t entry)
{
	int64_t due_us;

	return purge_due_time(&m->kv, entry, &due_us);
}

static bool state_has(struct machine *m, const char *marker)
{
	struct bytes key = bytes_of_text(""), value;

	while (map_seek(m->map, key, true, &key, &value))
		if (value.len &&
		    memmem(value.data, value.len, marker, strlen(marker)))
			return true;
	return false;
}

/* Without a name, that value is absent. The caller frees the result. */
static struct value_buf change_of(uint32_t table_id, enum change_op op,
				  int64_t id, const char *name)
{
	const struct value values[] = {
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = id},
		{.state = name ? VALUE_SET : VALUE_ABSENT,
		 .type = VALUE_TEXT,
		 .bytes = bytes_of_text(name ? name : "")}};
	struct value_buf key = {0}, out = {0};

	change_key(&key, values, 1);
	change_encode(
		&out,
		&(struct change_row){
			.op = op,
			.table_id = table_id,
			.key = value_buf_view(&key),
			.old_key = {key.data, op == CHANGE_MOVE ? key.len : 0},
			.values = values,
			.n_values = op == CHANGE_DELETE ? 0 : 2});
	value_buf_free(&key);
	return out;
}

static uint64_t apply_epoch(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_apply_id(KEPT, API))->epoch;
}

static void reject(struct machine *m, enum change_op op, int64_t id,
		   const char *name)
{
	struct value_buf change = change_of(KEPT, op, id, name);
	Synod__Command__DeadLetter l;

	synod__command__dead_letter__init(&l);
	l.task_id = task_apply_id(KEPT, API);
	l.epoch = apply_epoch(m);
	l.index = m->next_index - 1;
	l.code = ERR_DATA;
	l.text = command_text(name ? name : "rejected");
	l.time_us = THEN;
	l.change = codec_lend(value_buf_view(&change));
	take(m, COMMAND(DEAD_LETTER, dead_letter, &l));
	value_buf_free(&change);
}

static void journal(struct machine *m, struct repair_record r, int n_rows,
		    const char *name)
{
	struct value_buf change = change_of(r.sync_id, CHANGE_PUT, 1, name);

	r.started_us = r.ended_us = THEN;
	repair_journal_add(kv_of(m), &r);
	for (int i = 0; i < n_rows; i++)
		assert_true(repair_journal_add_row(
			kv_of(m), &r,
			&(struct repair_row){.table_id = r.sync_id,
					     .before = value_buf_view(&change),
					     .after =
						     value_buf_view(&change)}));
	value_buf_free(&change);
}

static void a_journal_expires_in_steps_after_its_age(void **state)
{
	struct machine *m = *state;

	journal(m, (struct repair_record){.id = 1, .sync_id = KEPT}, MANY,
		"Ann");
	run_pass(m, AGE_S);
	assert_true(state_has(m, "Ann"));
	assert_false(is_requested(m, 0));
	assert_true(run_pass(m, AGE_S + 1) >= 2);
	assert_false(state_has(m, "Ann"));
	assert_int_equal(repair_journal_bytes(kv_of(m)), 0);
	assert_true(is_requested(m, 0));
	assert_false(is_requested(m, 1));
}

static void a_running_repair_and_an_undo_in_effect_stay(void **state)
{
	struct machine *m = *state;

	journal(m,
		(struct repair_record){.id = 2, .sync_id = KEPT, .undo_id = 1},
		1, "Ann");
	journal(m,
		(struct repair_record){
			.id = 3, .sync_id = KEPT, .n_pending = 1},
		1, "Bob");
	repair_journal_put_table(kv_of(m), KEPT,
				 &(struct repair_table){.suspended_by = 2});
	run_pass(m, AGE_S + 1);
	assert_true(state_has(m, "Ann"));
	repair_journal_put_table(kv_of(m), KEPT, &(struct repair_table){0});
	run_pass(m, AGE_S + 2);
	assert_false(state_has(m, "Ann"));
	assert_true(state_has(m, "Bob"));
}

static void a_pass_for_an_earlier_age_is_ignored(void **state)
{
	struct machine *m = *state;
	Synod__Command__Expiry x = pass_after(m, 0);

	x.log_upto = m->next_index - 1;
	set_age(m, AGE_S + 1);
	take(m, COMMAND(EXPIRY, expiry, &x));
	assert_false(is_requested(m, 0));
	x.set_index = expiry_read(&m->kv).set_index;
	take(m, COMMAND(EXPIRY, expiry, &x));
	assert_true(is_requested(m, x.log_upto));
	assert_int_equal(expiry_entry_before(&m->kv, AGE_LOG, THEN), 0);
	assert_int_equal(expiry_entry_before(&m->kv, AGE_LOG, THEN + 1),
			 m->next_index - 1);
}

static void refusals_and_events_about_rows_expire(void **state)
{
	Synod__Command__DryRun run = SYNOD__COMMAND__DRY_RUN__INIT;
	Synod__Command__DryRun__Table table =
		SYNOD__COMMAND__DRY_RUN__TABLE__INIT;
	Synod__Command__DryRun__Refusal refusal;
	Synod__Command__Event event;
	struct machine *m = *state;

	synod__command__dry_run__refusal__init(&refusal);
	refusal.reason = command_text("Ann");
	table.table_id = KEPT;
	table.n_refused = table.n_refusals = run.n_tables = 1;
	table.refusals = (Synod__Command__DryRun__Refusal *[]){&refusal};
	run.tables = (Synod__Command__DryRun__Table *[]){&table};
	run.task_id = task_apply_id(KEPT, API);
	run.upto = run.epoch = apply_epoch(m);
	take(m, COMMAND(DRY_RUN, dry_run, &run));
	synod__command__event__init(&event);
	event.type = event.key = command_text("Bob");
	take(m, COMMAND(EVENT, event, &event));
	assert_true(state_has(m, "Ann") && state_has(m, "Bob"));
	run_pass(m, 0);
	assert_false(state_has(m, "Ann") || state_has(m, "Bob"));
	assert_true(state_has(m, "limit_changed"));
	Synod__Command__DryRun__Table *left = dry_run_read(kv_of(m), KEPT, API);

	assert_int_equal(left->n_refused, 1);
	dry_run_free(left);
}

static void only_a_superseded_dead_letter_loses_its_values(void **state)
{
	struct machine *m = *state;

	reject(m, CHANGE_PUT, 1, "Ann");
	reject(m, CHANGE_DELETE, 1, NULL);
	reject(m, CHANGE_PUT, 2, "Bob");
	reject(m, CHANGE_PUT, 2, NULL);
	revise(m, HISTORY);
	run_pass(m, AGE_S + 1);
	assert_true(state_has(m, "Ann"));
	revise(m, 0);
	run_pass(m, AGE_S + 2);
	assert_false(state_has(m, "Ann"));
	assert_true(state_has(m, "Bob"));
	assert_int_equal(m->control.ledger.figures.n_letters, 4);
}

static void replay_all(struct machine *m, struct value_buf *out)
{
	struct ledger_letter l = {0};

	while (ledger_next_letter(kv_of(m), l.id + 1, &l))
		ledger_replay(kv_of(m),
			      &(struct ledger_place){.connection_id = API,
						     .table_id = KEPT,
						     .key = l.key,
						     .index = UINT64_MAX},
			      out);
}

static void expiry_changes_no_replay(void **state)
{
	static const enum change_op ops[] = {CHANGE_PUT, CHANGE_READ,
					     CHANGE_PATCH, CHANGE_DELETE,
					     CHANGE_MOVE};
	struct value_buf before = {0}, after = {0};
	struct machine *m = *state;
	struct rng rng;
	char name[16];

	rng_init(&rng, 7);
	for (int i = 0; i < MANY; i++) {
		const enum change_op op =
			ops[rng_below(&rng, sizeof ops / sizeof *ops)];

		snprintf(name, sizeof name, "%d", i);
		reject(m, op, i / 5, rng_below(&rng, 3) ? name : NULL);
	}
	replay_all(m, &before);
	run_pass(m, AGE_S + 1);
	replay_all(m, &after);
	assert_true(state_has(m, "values have expired"));
	assert_int_equal(
		bytes_compare(value_buf_view(&before), value_buf_view(&after)),
		0);
	value_buf_free(&before);
	value_buf_free(&after);
}

static void map_ids(struct machine *m, const char *table, const char *id)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf edits = {0};

	for (uint32_t i = 0; i < MANY; i++) {
		struct key key = {{'k'}, 1};

		key_u32(&key, (uint32_t)digest64(table, strlen(table)));
		key_u32(&key, i);
		state_edit_add(&edits, key_bytes(&key), bytes_of_text(id));
	}
	batch.task_id = task_capture_id(API);
	batch.state_edits = codec_lend(value_buf_view(&edits));
	connector_state_take_batch(kv_of(m), &batch);
	value_buf_free(&edits);
}

static void add_outcomes(struct machine *m)
{
	struct outcome_writer w = {0};

	for (uint32_t id = KEPT; id <= GONE; id++) {
		struct value_buf c = change_of(id, CHANGE_PUT, 1,
					       id == KEPT ? "Eve" : "Ann");

		outcome_add(&w, id, catalog_bit(API), value_buf_view(&c));
		value_buf_free(&c);
	}
	const struct bytes outcome = outcome_bytes(&w);

	outcome_archive_add(&m->kv, 2, outcome);
	key_put(&m->kv, key_of_u64(KEY_OUTCOME, 3), outcome);
	outcome_writer_free(&w);
}

static void a_purge_deletes_only_the_removed_sync(void **state)
{
	struct machine *m = *state;
	struct outcome_archive archive;

	map_ids(m, "kept", "Bob");
	map_ids(m, "gone", "Joe");
	add_outcomes(m);
	revise(m, WITHOUT_GONE);
	assert_true(state_has(m, "Ann"));
	revise(m, WITHOUT_GONE | PURGES);
	assert_true(removal_is_unfinished(&m->kv) && state_has(m, "Joe"));
	assert_false(is_requested(m, 0));
	revise(m, WITHOUT_GONE);
	assert_false(state_has(m, "Joe"));
	finish_pass(m);
	assert_false(state_has(m, "Ann"));
	assert_true(state_has(m, "Bob") && state_has(m, "Eve"));
	assert_true(is_requested(m, m->next_index - 1));
	outcome_archive_trim(&m->kv, 0);
	assert_true(outcome_archive_get(&m->kv, &archive));
	assert_int_equal(archive.bytes, 0);
}

/* It is in the log even if the ledger rejects it. */
static void a_late_batch_extends_the_purge(void **state)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct machine *m = *state;
	struct change_writer w;

	revise(m, WITHOUT_GONE | PURGES);
	batch.task_id = task_capture_id(SHOP);
	batch.revision = 1;
	for (uint32_t id = KEPT; id <= GONE; id++) {
		change_writer_init(&w);
		change_begin(&w, TXN_LOCAL, 1);
		change_add(&w, &(struct change_row){.op = CHANGE_TRUNCATE,
						    .table_id = id});
		change_end(&w);
		batch.changes = codec_lend(value_buf_view(&w.buf));
		machine_command(m, COMMAND(BATCH, batch, &batch));
		assert_int_equal(is_requested(m, m->next_index - 1),
				 id == GONE);
		change_writer_free(&w);
	}
}

#define CASE(name) \
	cmocka_unit_test_setup_teardown(name, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_journal_expires_in_steps_after_its_age),
		CASE(a_running_repair_and_an_undo_in_effect_stay),
		CASE(a_pass_for_an_earlier_age_is_ignored),
		CASE(refusals_and_events_about_rows_expire),
		CASE(only_a_superseded_dead_letter_loses_its_values),
		CASE(expiry_changes_no_replay),
		CASE(a_purge_deletes_only_the_removed_sync),
		CASE(a_late_batch_extends_the_purge),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
