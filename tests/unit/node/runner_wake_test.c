/* Which tasks a decided entry wakes. Sync 1 is bidirectional between the
 * connections 1 and 2. Sync 2 goes from 1 to 5, and sync 3 from 4 to 5. Each
 * has the table with its own ID. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/core/delivery/outcome.h"
#include "declare.h"
#include "node/node.h"
#include "node/run/runner_task.h"
#include "tests/unit/unit.h"

enum { CAPTURE_1, CAPTURE_4, PAIR_1, PAIR_2, FROM_1, FROM_4, N_TASKS };
enum { ALL = (1 << N_TASKS) - 1 };

static struct rig {
	char dir[32];
	struct declare declare;
	struct node node;
	struct runner_task tasks[N_TASKS];
	struct change_writer writer;
} rig;

static void ignore_wake(void *ctx)
{
}

static void open_log(struct ground *ground)
{
	(void)snprintf(rig.dir, sizeof rig.dir, "/tmp/synod-wake-XXXXXX");
	assert_non_null(mkdtemp(rig.dir));
	mailbox_init(&ground->mailbox, 1 << 20, ignore_wake, NULL);
	const struct log_config cfg = {.path = rig.dir,
				       .bytes_max = 64 << 20,
				       .owner = &ground->mailbox,
				       .clock = clock_system()};

	assert_int_equal(log_open(&ground->log, &cfg, NULL), 0);
}

static void declare_one_way(uint32_t id, const char *name, uint32_t from,
			    uint32_t to)
{
	declare_table(&rig.declare,
		      declare_sync(&rig.declare, id, name,
				   catalog_bit(from) | catalog_bit(to), false),
		      id, name);
}

static int setup(void **state)
{
	const uint32_t ids[N_TASKS] = {
		task_capture_id(1),  task_capture_id(4),  task_apply_id(1, 1),
		task_apply_id(1, 2), task_apply_id(2, 5), task_apply_id(3, 5)};
	struct ground *ground = &rig.node.ground;
	struct running *run = &rig.node.run;

	memset(&rig, 0, sizeof rig);
	declare_pair(&rig.declare);
	declare_connection(&rig.declare, 4, "oslo");
	declare_connection(&rig.declare, 5, "warehouse");
	declare_one_way(2, "orders", 1, 5);
	declare_one_way(3, "sales", 4, 5);
	ground->machine.control.catalog = catalog_of(&rig.declare.d);
	open_log(ground);
	run->ground = ground;
	assert_int_equal(pthread_mutex_init(&run->runner.lock, NULL), 0);
	for (int i = 0; i < N_TASKS; i++) {
		struct runner_task *t = &rig.tasks[i];

		t->id = ids[i];
		t->run = run;
		t->spec.catalog = ground->machine.control.catalog;
		t->is_idle = task_kind(t->id) == TASK_APPLY;
		t->next = run->runner.list;
		run->runner.list = t;
	}
	change_writer_init(&rig.writer);
	return 0;
}

static int remove_path(const char *path, const struct stat *s, int type,
		       struct FTW *walk)
{
	return remove(path);
}

static int teardown(void **state)
{
	struct ground *ground = &rig.node.ground;

	change_writer_free(&rig.writer);
	log_close(ground->log);
	mailbox_close(&ground->mailbox);
	mailbox_destroy(&ground->mailbox);
	catalog_free(ground->machine.control.catalog);
	declare_free(&rig.declare);
	/* The test has only this thread. */
	/* NOLINTNEXTLINE(concurrency-mt-unsafe) */
	return nftw(rig.dir, remove_path, 4, FTW_DEPTH | FTW_PHYS);
}

/* Publishes one more entry, and returns the tasks that it woke as bits. */
static int publish(unsigned changed)
{
	int woken = 0;

	atomic_fetch_add(&rig.node.ground.machine.decided.index, 1);
	runner_wake(&rig.node.run, changed);
	for (int i = 0; i < N_TASKS; i++)
		woken |= wakeup_wait_for(&rig.tasks[i].wakeup, 0) << i;
	return woken;
}

static int decide(uint32_t source_id, struct bytes outcome)
{
	runner_hear(&rig.node.run,
		    &(struct delivery_source){
			    .source_id = source_id,
			    .changes = value_buf_view(&rig.writer.buf),
			    .outcome = outcome});
	change_writer_clear(&rig.writer);
	return publish(CONTROL_CHANGED_LEDGER);
}

static struct change_row row_of(uint32_t table_id)
{
	return (struct change_row){.op = CHANGE_DELETE,
				   .table_id = table_id,
				   .key = {(const uint8_t *)"k", 1}};
}

static void write_rows(enum txn_kind kind, uint32_t table_id, int n)
{
	const struct change_row row = row_of(table_id);

	change_begin(&rig.writer, kind, 1);
	for (int i = 0; i < n; i++)
		change_add(&rig.writer, &row);
	change_end(&rig.writer);
}

static int commit(uint32_t source_id, uint32_t table_id)
{
	write_rows(TXN_LOCAL, table_id, 1);
	return decide(source_id, (struct bytes){0});
}

static void test_a_commit_wakes_its_capture_and_its_targets(void **state)
{
	assert_int_equal(commit(1, 1), 1 << CAPTURE_1 | 1 << PAIR_2);
	assert_int_equal(commit(1, 2), 1 << CAPTURE_1 | 1 << FROM_1);
	assert_int_equal(commit(4, 3), 1 << CAPTURE_4 | 1 << FROM_4);
	change_echo(&rig.writer, task_apply_id(1, 2), 1);
	assert_int_equal(decide(2, (struct bytes){0}), 0);
}

/* It may wait for the end of a transaction, or for a position. */
static void test_a_waiting_task_hears_all_batches_of_its_sources(void **state)
{
	rig.tasks[FROM_1].is_idle = false;
	assert_true(commit(1, 1) & 1 << FROM_1);
	assert_false(commit(4, 3) & 1 << FROM_1);
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), 0);
	assert_true(publish(CONTROL_CHANGED_PROGRESS | CONTROL_CHANGED_LEDGER) &
		    1 << FROM_1);
}

static void test_a_resolved_conflict_wakes_the_side_that_lost(void **state)
{
	const struct change_row winner = row_of(1);
	struct outcome_writer outcome = {0};
	struct value_buf change = {0};

	change_encode(&change, &winner);
	outcome_add(&outcome, 0, catalog_bit(1), value_buf_view(&change));
	write_rows(TXN_LOCAL, 1, 1);
	assert_int_equal(decide(1, outcome_bytes(&outcome)),
			 1 << CAPTURE_1 | 1 << PAIR_1);
	outcome_writer_free(&outcome);
	value_buf_free(&change);
}

static void test_unusual_batches_wake_all_tasks_of_the_source(void **state)
{
	const int of_1 = ALL & ~(1 << CAPTURE_4 | 1 << FROM_4);

	write_rows(TXN_LOAD, 1, 1);
	assert_int_equal(decide(1, (struct bytes){0}), of_1);
	write_rows(TXN_LOCAL, 1, 5000);
	assert_int_equal(decide(1, (struct bytes){0}), of_1);
	assert_int_equal(decide(1, (struct bytes){0}),
			 1 << CAPTURE_1 | 1 << PAIR_1);
}

static void test_other_commands_wake_all_tasks(void **state)
{
	runner_hear(&rig.node.run, NULL);
	assert_int_equal(publish(0), ALL);
	assert_int_equal(publish(0), 0);
}

static void test_a_task_is_woken_when_its_proposal_is_decided(void **state)
{
	runner_await(&rig.tasks[FROM_1], 2);
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), 0);
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), 1 << FROM_1);
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), 0);
}

static void test_a_resynchronization_wakes_all_tasks(void **state)
{
	struct task capture = {.id = task_capture_id(1), .code = ERR_GAP};

	rig.node.ground.machine.control.tasks.list = &capture;
	rig.node.ground.machine.control.tasks.n = 1;
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), ALL);
	assert_int_equal(publish(CONTROL_CHANGED_PROGRESS), 0);
	assert_int_equal(commit(4, 3), ALL);
}

static void test_progress_includes_only_entries_without_rows(void **state)
{
	struct runner_task *t = &rig.tasks[FROM_1];

	commit(4, 3);
	assert_int_equal(runner_progress(t), 0); /* it may have begun later */
	t->upto = 1;
	commit(4, 3);
	commit(1, 1);
	assert_int_equal(runner_progress(t), 3);
	commit(1, 2);
	commit(4, 3);
	assert_int_equal(runner_progress(t), 1);
	t->upto = 4;
	assert_int_equal(runner_progress(t), 5);
	t->is_idle = false;
	assert_int_equal(runner_progress(t), 4);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_commit_wakes_its_capture_and_its_targets),
		TEST(test_a_waiting_task_hears_all_batches_of_its_sources),
		TEST(test_a_resolved_conflict_wakes_the_side_that_lost),
		TEST(test_unusual_batches_wake_all_tasks_of_the_source),
		TEST(test_other_commands_wake_all_tasks),
		TEST(test_a_task_is_woken_when_its_proposal_is_decided),
		TEST(test_a_resynchronization_wakes_all_tasks),
		TEST(test_progress_includes_only_entries_without_rows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
