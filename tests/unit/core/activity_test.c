/* Which tables a skipped target compares when it returns. */
#include "cluster/core/delivery/activity.h"

#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/ledger/resync/resync.h"
#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, REPLICA = 2, SYNC = 1, N_TABLES = 3 };
enum { A = 1, B = 2, C = 3 };
enum { ONLY_A = 1 << A, ONLY_B = 1 << B, ONLY_C = 1 << C };
enum { ALL = ONLY_A | ONLY_B | ONLY_C };

static const struct task *apply_task(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_apply_id(SYNC, REPLICA));
}

static uint64_t capture_epoch(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_capture_id(SHOP))->epoch;
}

static void take(struct machine *m, Synod__Command__Command *command)
{
	machine_command(m, command);
	assert_int_equal(m->control.refusal.code, 0);
}

static void raise_level(struct machine *m, uint32_t level)
{
	Synod__Command__Level in = SYNOD__COMMAND__LEVEL__INIT;

	in.level = level;
	take(m, COMMAND(LEVEL, level, &in));
}

/* Table `changed` gets another setting. */
static void revise(struct machine *m, uint32_t changed)
{
	static const char *const names[] = {NULL, "a", "b", "c"};
	struct declare d;

	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, REPLICA, "replica");
	Synod__Definition__Sync *sync =
		declare_sync(&d, SYNC, "out",
			     catalog_bit(SHOP) | catalog_bit(REPLICA), false);

	sync->skips_backlog = true;
	for (uint32_t id = 1; id <= N_TABLES; id++)
		declare_table(&d, sync, id, names[id])->keeps_deleted =
			id == changed;
	entry_revision(m, catalog_revision(m->control.catalog), &d);
	assert_int_equal(m->control.refusal.code, 0);
	declare_free(&d);
}

static void pass_entries(struct machine *m, size_t n)
{
	for (size_t i = 0; i < n; i++)
		entry_batch(m, capture_epoch(m), "p", "p");
}

static void catch_up(struct machine *m)
{
	Synod__Command__Checkpoint in = SYNOD__COMMAND__CHECKPOINT__INIT;

	in.task_id = apply_task(m)->id;
	in.epoch = apply_task(m)->epoch;
	in.applied = in.upto = m->next_index - 1;
	take(m, COMMAND(CHECKPOINT, checkpoint, &in));
}

static void start(void **state, uint32_t level)
{
	machine_setup(state);
	raise_level(*state, level);
	revise(*state, 0);
	entry_assign(*state, task_capture_id(SHOP), 1, 0);
	entry_assign(*state, task_apply_id(SYNC, REPLICA), 1, 0);
	entry_batch(*state, capture_epoch(*state), "", "p");
	catch_up(*state);
}

static int setup(void **state)
{
	start(state, LEVEL_NOW);
	return 0;
}

static int setup_before_upgrade(void **state)
{
	start(state, LEVEL_ACTIVITY - 1);
	return 0;
}

static struct bytes row_key(struct value_buf *buf)
{
	const struct value id = {.state = VALUE_SET, .type = VALUE_INT64};

	change_key(buf, &id, 1);
	return value_buf_view(buf);
}

/* One batch that deletes a row in each of the tables. */
static void capture(struct machine *m, unsigned tables, bool is_after_gap)
{
	Synod__Command__Batch in = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf key = {0};
	struct change_row row = {.op = CHANGE_DELETE, .key = row_key(&key)};
	struct change_writer w;

	change_writer_init(&w);
	if (tables) {
		change_begin(&w, TXN_LOCAL, 1);
		for (row.table_id = 1; row.table_id <= N_TABLES; row.table_id++)
			if (tables & 1U << row.table_id)
				change_add(&w, &row);
		change_end(&w);
	}
	in.task_id = task_capture_id(SHOP);
	in.epoch = capture_epoch(m);
	in.from = in.to = codec_lend(bytes_of_text("p"));
	in.changes = codec_lend(value_buf_view(&w.buf));
	in.is_behind_gap = is_after_gap;
	take(m, COMMAND(BATCH, batch, &in));
	change_writer_free(&w);
	value_buf_free(&key);
}

static void skip_target(struct machine *m)
{
	Synod__Command__Backlog in = SYNOD__COMMAND__BACKLOG__INIT;

	in.step = SYNOD__COMMAND__BACKLOG__STEP__SKIP;
	in.task_id = apply_task(m)->id;
	in.low_index = task_low_index(apply_task(m));
	take(m, COMMAND(BACKLOG, backlog, &in));
}

/* That of a target which is as it was, and has no foreign keys. */
static Synod__Command__Checkpoint announcement(const struct machine *m)
{
	Synod__Command__Checkpoint in = SYNOD__COMMAND__CHECKPOINT__INIT;

	in.task_id = apply_task(m)->id;
	in.epoch = apply_task(m)->epoch;
	in.applied = apply_task(m)->applied;
	in.upto = apply_task(m)->upto;
	in.is_begin = in.has_cascades = true;
	return in;
}

/* Returns the tables that are to be compared. */
static unsigned resume_with(struct machine *m, Synod__Command__Checkpoint in)
{
	unsigned tables = 0;

	machine_restart(m);
	take(m, COMMAND(CHECKPOINT, checkpoint, &in));
	for (uint32_t id = 1; id <= N_TABLES; id++) {
		const struct resync_replica copy = {id, REPLICA, 0};
		const bool is_due = resync_replica_requested(&m->kv, copy);

		assert_int_equal(backlog_skipped_since(&m->kv, id, REPLICA) !=
					 0,
				 is_due);
		tables |= (unsigned)is_due << id;
	}
	return tables;
}

static unsigned resume(struct machine *m)
{
	return resume_with(m, announcement(m));
}

static void request_comparison(struct machine *m, uint32_t table_id)
{
	Synod__Command__Mended in = SYNOD__COMMAND__MENDED__INIT;

	in.task_id = task_capture_id(SHOP);
	in.epoch = capture_epoch(m);
	in.table_id = table_id;
	in.connection_id = REPLICA;
	take(m, COMMAND(MENDED, mended, &in));
}

/* -- what is compared ------------------------------------------------------ */
static void changes_before_and_after_the_skip_count(void **state)
{
	struct machine *m = *state;

	capture(m, ALL, false);
	pass_entries(m, 1);
	catch_up(m);
	capture(m, ONLY_A, false);
	skip_target(m);
	capture(m, ONLY_C, false);
	assert_int_equal(resume(m), ONLY_A | ONLY_C);
}

static void a_table_that_was_busy_before_the_position_is_spared(void **state)
{
	struct machine *m = *state;

	for (int i = 0; i < 100; i++)
		capture(m, ALL, false);
	catch_up(m);
	capture(m, ONLY_B, false);
	skip_target(m);
	assert_int_equal(resume(m), ONLY_B);
}

static void a_second_skip_keeps_what_the_first_has_missed(void **state)
{
	struct machine *m = *state;

	capture(m, ONLY_A, false);
	skip_target(m);
	assert_int_equal(resume(m), ONLY_A);
	pass_entries(m, 8);
	catch_up(m);
	skip_target(m);
	assert_int_equal(resume(m), ONLY_A);
}

static void requested_comparisons_remain_due(void **state)
{
	struct machine *m = *state;

	request_comparison(m, A);
	catch_up(m);
	skip_target(m);
	request_comparison(m, B);
	assert_int_equal(resume(m), ONLY_A | ONLY_B);
}

static void a_held_table_counts_from_its_own_position(void **state)
{
	struct machine *m = *state;

	entry_pause(m, SYNC, B, true);
	capture(m, ALL, false);
	pass_entries(m, 8);
	catch_up(m);
	skip_target(m);
	assert_int_equal(resume(m), ONLY_B);
}

static void a_gap_counts_for_all_tables(void **state)
{
	skip_target(*state);
	capture(*state, 0, true);
	assert_int_equal(resume(*state), ALL);
}

static void a_redefinition_counts_for_its_table(void **state)
{
	skip_target(*state);
	revise(*state, B);
	assert_int_equal(resume(*state), ONLY_B);
}

static void an_erasure_counts(void **state)
{
	Synod__Command__Erasure in;
	Synod__Command__Erasure__Row row = SYNOD__COMMAND__ERASURE__ROW__INIT;
	Synod__Command__Erasure__Row *rows[] = {&row};
	struct machine *m = *state;
	struct value_buf key = {0};

	skip_target(m);
	synod__command__erasure__init(&in);
	row.table_id = C;
	row.key = codec_lend(row_key(&key));
	in.rows = rows;
	in.n_rows = 1;
	in.salt = codec_lend(bytes_of_text("0123456789abcdef"));
	in.is_last = true;
	take(m, COMMAND(ERASURE, erasure, &in));
	assert_int_equal(resume(m), ONLY_C);
	value_buf_free(&key);
}

static void a_replay_counts(void **state)
{
	Synod__Command__DeadLetter letter;
	Synod__Command__Letters replay;
	struct machine *m = *state;
	struct value_buf key = {0}, change = {0};
	struct ledger_letter stored;

	synod__command__dead_letter__init(&letter);
	synod__command__letters__init(&replay);
	change_encode(&change, &(struct change_row){.op = CHANGE_DELETE,
						    .table_id = B,
						    .key = row_key(&key)});
	letter.task_id = apply_task(m)->id;
	letter.epoch = apply_task(m)->epoch;
	letter.index = m->next_index - 1;
	letter.code = ERR_DATA;
	letter.change = codec_lend(value_buf_view(&change));
	take(m, COMMAND(DEAD_LETTER, dead_letter, &letter));
	assert_true(ledger_next_letter(&m->kv, 1, &stored));
	pass_entries(m, 8);
	catch_up(m);
	replay.is_replay = true;
	replay.ids = &stored.id;
	replay.n_ids = 1;
	take(m, COMMAND(LETTERS, letters, &replay));
	skip_target(m);
	assert_int_equal(resume(m), ONLY_B);
	value_buf_free(&key);
	value_buf_free(&change);
}

static unsigned resume_with_cascades(struct machine *m, unsigned changed,
				     uint32_t *pairs, size_t n)
{
	skip_target(m);
	capture(m, changed, false);
	Synod__Command__Checkpoint in = announcement(m);

	in.cascades = pairs;
	in.n_cascades = n;
	return resume_with(m, in);
}

static void cascades_reach_all_descendants(void **state)
{
	uint32_t pairs[] = {B, C, A, B, C, A};

	assert_int_equal(resume_with_cascades(*state, ONLY_A, pairs, 6), ALL);
}

static void cascades_reach_no_ancestor(void **state)
{
	uint32_t pairs[] = {B, C, A, B};

	assert_int_equal(resume_with_cascades(*state, ONLY_B, pairs, 4),
			 ONLY_B | ONLY_C);
}

static void an_unknown_parent_may_have_changed(void **state)
{
	uint32_t pairs[] = {0, C, A, N_TABLES + 1, 0};

	assert_int_equal(resume_with_cascades(*state, 0, pairs, 5), ONLY_C);
}

/* -- doubts ---------------------------------------------------------------- */
static void unknown_foreign_keys_compare_all(void **state)
{
	skip_target(*state);
	Synod__Command__Checkpoint in = announcement(*state);

	in.has_cascades = false;
	assert_int_equal(resume_with(*state, in), ALL);
}

static void a_restored_target_compares_all(void **state)
{
	skip_target(*state);
	Synod__Command__Checkpoint in = announcement(*state);

	in.applied--;
	assert_int_equal(resume_with(*state, in), ALL);
}

static void a_restore_counts_before_the_announcement_too(void **state)
{
	struct machine *m = *state;

	skip_target(m);
	Synod__Command__Checkpoint in = announcement(m);

	in.applied--;
	in.is_begin = in.has_cascades = false;
	take(m, COMMAND(CHECKPOINT, checkpoint, &in));
	assert_int_equal(resume(m), ALL);
}

static void entries_from_before_the_upgrade_compare_all(void **state)
{
	struct delivery_key at = {.record = DELIVERY_ACTIVITY};
	struct machine *m = *state;
	struct bytes v;

	capture(m, ONLY_A, false);
	assert_false(delivery_key_next(&m->kv, &at, &v));
	raise_level(m, LEVEL_ACTIVITY);
	skip_target(m);
	assert_int_equal(resume(m), ALL);
}

static void a_table_that_is_quiet_since_the_upgrade_is_spared(void **state)
{
	struct machine *m = *state;

	raise_level(m, LEVEL_ACTIVITY);
	catch_up(m);
	capture(m, ONLY_A, false);
	skip_target(m);
	assert_int_equal(resume(m), ONLY_A);
}

/* -- the cost -------------------------------------------------------------- */
static size_t n_writes;

static void count_write(void *ctx, struct bytes key, struct bytes value)
{
	n_writes +=
		key.data[0] == KEY_DELIVERY && key.data[1] == DELIVERY_ACTIVITY;
	map_put(ctx, key, value);
}

static void a_batch_writes_once_for_each_of_its_tables(void **state)
{
	struct machine *m = *state;

	m->kv.put = count_write;
	capture(m, ONLY_A | ONLY_C, false);
	capture(m, 0, false);
	assert_int_equal(n_writes, 2);
}

#define CASE(name) \
	cmocka_unit_test_setup_teardown(name, setup, machine_teardown)
#define UPGRADE_CASE(name)                                          \
	cmocka_unit_test_setup_teardown(name, setup_before_upgrade, \
					machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(changes_before_and_after_the_skip_count),
		CASE(a_table_that_was_busy_before_the_position_is_spared),
		CASE(a_second_skip_keeps_what_the_first_has_missed),
		CASE(requested_comparisons_remain_due),
		CASE(a_held_table_counts_from_its_own_position),
		CASE(a_gap_counts_for_all_tables),
		CASE(a_redefinition_counts_for_its_table),
		CASE(an_erasure_counts),
		CASE(a_replay_counts),
		CASE(cascades_reach_all_descendants),
		CASE(cascades_reach_no_ancestor),
		CASE(an_unknown_parent_may_have_changed),
		CASE(unknown_foreign_keys_compare_all),
		CASE(a_restored_target_compares_all),
		CASE(a_restore_counts_before_the_announcement_too),
		UPGRADE_CASE(entries_from_before_the_upgrade_compare_all),
		UPGRADE_CASE(a_table_that_is_quiet_since_the_upgrade_is_spared),
		CASE(a_batch_writes_once_for_each_of_its_tables),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
