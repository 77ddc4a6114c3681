/* Where a sync hold takes effect, and who can end it. */
#include "cluster/core/delivery/sync_hold.h"

#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

#define STEP(name) SYNOD__COMMAND__SYNC_WAIT__STEP__##name

enum { SHOP = 1, REPLICA = 2, SYNC = 1, TABLE = 1, ANN = 7, BOB = 8 };

static uint64_t limit(const struct machine *m)
{
	return sync_hold_limit(&m->control.tasks, SYNC);
}

static int setup(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	struct declare d;

	machine_setup(state);
	struct machine *m = *state;

	level.level = LEVEL_NOW;
	machine_command(m, COMMAND(LEVEL, level, &level));
	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, REPLICA, "replica");
	declare_table(&d,
		      declare_sync(&d, SYNC, "out",
				   catalog_bit(SHOP) | catalog_bit(REPLICA),
				   false),
		      TABLE, "item");
	entry_revision(m, 0, &d);
	declare_free(&d);
	entry_assign(m, task_capture_id(SHOP), 1, 0);
	entry_batch(m, m->next_index - 1, "", "p");
	return 0;
}

/* Returns the code of the refusal. */
static int take_step(struct machine *m, Synod__Command__SyncWait__Step step,
		     uint64_t holder, int64_t time_us)
{
	Synod__Command__SyncWait in;

	synod__command__sync_wait__init(&in);
	in.step = step;
	in.sync_id = SYNC;
	in.holder = holder;
	in.time_us = time_us;
	machine_command(m, COMMAND(SYNC_WAIT, sync_wait, &in));
	return m->control.refusal.code;
}

/* The ledger accepts the batch only if `from` is "p". */
static void capture(struct machine *m, const char *from, bool is_segment)
{
	const struct value id = {.state = VALUE_SET, .type = VALUE_INT64};
	Synod__Command__Batch in = SYNOD__COMMAND__BATCH__INIT;
	struct value_buf key = {0};
	struct change_writer w;

	change_key(&key, &id, 1);
	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 1);
	change_add(&w, &(struct change_row){.op = CHANGE_DELETE,
					    .table_id = TABLE,
					    .key = value_buf_view(&key)});
	if (is_segment)
		change_segment(&w);
	else
		change_end(&w);
	in.task_id = task_capture_id(SHOP);
	in.epoch = tasks_find(&m->control.tasks, in.task_id)->epoch;
	in.from = in.to = codec_lend(bytes_of_text(from));
	in.changes = codec_lend(value_buf_view(&w.buf));
	machine_command(m, COMMAND(BATCH, batch, &in));
	change_writer_free(&w);
	value_buf_free(&key);
}

/* The next entry loads the state again. */
static void restart(struct machine *m)
{
	control_reset(&m->control);
	assert_int_equal(take_step(m, STEP(FLUSH), 0, 0), 0);
}

static void a_hold_waits_for_the_end_of_a_transaction(void **state)
{
	struct machine *m = *state;

	capture(m, "p", true);
	restart(m);
	assert_int_equal(take_step(m, STEP(HOLD), ANN, 1), 0);
	capture(m, "p", true);
	capture(m, "stale", false);
	assert_int_equal(limit(m), UINT64_MAX);
	restart(m);
	capture(m, "p", false);
	const uint64_t end = m->next_index - 1;

	assert_int_equal(limit(m), end);
	restart(m);
	capture(m, "p", false);
	assert_int_equal(take_step(m, STEP(HOLD), ANN, 2), 0);
	assert_int_equal(limit(m), end);
}

static void only_its_holder_releases_a_hold(void **state)
{
	struct machine *m = *state;
	const uint64_t index = m->next_index;

	assert_int_equal(take_step(m, STEP(HOLD), ANN, 1), 0);
	assert_int_equal(take_step(m, STEP(HOLD), BOB, 2), ERR_CHANGED);
	assert_int_equal(take_step(m, STEP(RENEW), BOB, 2), ERR_CHANGED);
	assert_int_equal(take_step(m, STEP(RELEASE), BOB, 2), 0);
	assert_int_equal(limit(m), index);
	assert_int_equal(take_step(m, STEP(RELEASE), ANN, 3), 0);
	assert_int_equal(limit(m), UINT64_MAX);
}

static void a_renewal_cancels_an_expiry_in_flight(void **state)
{
	struct machine *m = *state;

	assert_int_equal(take_step(m, STEP(HOLD), ANN, 1), 0);
	assert_int_equal(take_step(m, STEP(RENEW), ANN, 2), 0);
	assert_int_equal(take_step(m, STEP(EXPIRE), ANN, 1), 0);
	assert_int_not_equal(limit(m), UINT64_MAX);
	assert_int_equal(take_step(m, STEP(EXPIRE), ANN, 2), 0);
	assert_int_equal(take_step(m, STEP(RENEW), ANN, 3), ERR_CHANGED);
	assert_int_equal(limit(m), UINT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_hold_waits_for_the_end_of_a_transaction, setup,
			machine_teardown),
		cmocka_unit_test_setup_teardown(only_its_holder_releases_a_hold,
						setup, machine_teardown),
		cmocka_unit_test_setup_teardown(
			a_renewal_cancels_an_expiry_in_flight, setup,
			machine_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
