/* Incremental snapshots in the state: requests, reports and their rows. */
#include "cluster/core/delivery/snapshot.h"

#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, EVENTS = 2, COPY = 3, ITEM = 1, CART = 2, STOCK = 3 };

#define STEP(name) SYNOD__COMMAND__SNAPSHOT__STEP__##name

static void revise(struct machine *m, bool has_cart)
{
	struct declare d;

	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, EVENTS, "events");
	declare_connection(&d, COPY, "copy");
	Synod__Definition__Sync *sync = declare_sync(
		&d, 1, "out", catalog_bit(SHOP) | catalog_bit(EVENTS), false);

	declare_table(&d, sync, ITEM, "item");
	if (has_cart)
		declare_table(&d, sync, CART, "cart");
	declare_table(&d,
		      declare_sync(&d, 2, "pair",
				   catalog_bit(SHOP) | catalog_bit(COPY), true),
		      STOCK, "stock");
	entry_revision(m, catalog_revision(m->control.catalog), &d);
	assert_int_equal(m->control.refusal.code, 0);
	declare_free(&d);
}

static int setup(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;

	machine_setup(state);
	level.level = LEVEL_NOW;
	machine_command(*state, COMMAND(LEVEL, level, &level));
	revise(*state, true);
	entry_assign(*state, task_capture_id(SHOP), 1, 0);
	entry_assign(*state, task_capture_id(COPY), 1, 0);
	return 0;
}

static uint64_t epoch_of(const struct machine *m, uint32_t id)
{
	return tasks_find(&m->control.tasks, task_capture_id(id))->epoch;
}

static int submit(struct machine *m, Synod__Command__Snapshot *body)
{
	machine_command(m, COMMAND(SNAPSHOT, snapshot, body));
	return m->control.refusal.code;
}

/* Of one table, or two. Returns the ID; 0: it was refused. */
static uint64_t start(struct machine *m, uint32_t target_id, uint32_t first,
		      uint32_t second)
{
	Synod__Command__Snapshot body;
	Synod__Command__Snapshot__Table a, b, *tables[] = {&a, &b};

	synod__command__snapshot__init(&body);
	synod__command__snapshot__table__init(&a);
	b = a;
	a.table_id = first;
	a.filter = codec_lend(bytes_of_text("filter"));
	b.table_id = second;
	body.tables = tables;
	body.n_tables = second ? 2 : 1;
	body.target_id = target_id;
	return submit(m, &body) ? 0 : m->next_index - 1;
}

static int cancel(struct machine *m, uint64_t id)
{
	Synod__Command__Snapshot body;

	synod__command__snapshot__init(&body);
	body.step = STEP(CANCEL);
	body.id = id;
	return submit(m, &body);
}

static Synod__Command__SnapshotProgress progress(uint64_t id, uint64_t n_rows,
						 const char *cursor)
{
	Synod__Command__SnapshotProgress p =
		SYNOD__COMMAND__SNAPSHOT_PROGRESS__INIT;

	p.id = id;
	p.n_rows = n_rows;
	p.cursor = codec_lend(bytes_of_text(cursor));
	return p;
}

static int report(struct machine *m, Synod__Command__Snapshot__Step step,
		  Synod__Command__SnapshotProgress p, const char *problem)
{
	Synod__Command__Snapshot body;

	synod__command__snapshot__init(&body);
	body.step = step;
	body.task_id = task_capture_id(SHOP);
	body.epoch = epoch_of(m, SHOP);
	body.progress = &p;
	body.problem = command_text(problem);
	return submit(m, &body);
}

static void give_batch(struct machine *m, const char *from, const char *to,
		       Synod__Command__SnapshotProgress p)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;

	batch.task_id = task_capture_id(SHOP);
	batch.epoch = epoch_of(m, SHOP);
	batch.from = codec_lend(bytes_of_text(from));
	batch.to = codec_lend(bytes_of_text(to));
	batch.snapshot = &p;
	machine_command(m, COMMAND(BATCH, batch, &batch));
}

static struct snapshot stored(struct machine *m, uint64_t id, uint32_t place)
{
	struct snapshot s;

	assert_true(snapshot_find(&m->kv, id, place, &s));
	return s;
}

static void assert_text(struct bytes text, const char *expected)
{
	assert_int_equal(bytes_compare(text, bytes_of_text(expected)), 0);
}

static void a_request_counts_whole_or_not_at_all(void **state)
{
	struct machine *m = *state;
	struct snapshot s = {0};

	assert_int_equal(start(m, EVENTS, ITEM, 99), 0);
	assert_int_equal(start(m, COPY, STOCK, 0), 0);
	assert_int_equal(start(m, COPY, ITEM, 0), 0);
	assert_int_equal(start(m, SHOP, ITEM, 0), 0);
	assert_int_equal(start(m, UINT32_MAX, ITEM, 0), 0);
	assert_false(snapshot_next(&m->kv, &s));

	const uint64_t id = start(m, EVENTS, CART, ITEM);

	machine_restart(m);
	assert_true(snapshot_next(&m->kv, &s));
	assert_int_equal(s.id, id);
	assert_int_equal(s.table_id, CART);
	assert_int_equal(s.target_id, EVENTS);
	assert_text(s.filter, "filter");
	assert_true(snapshot_next(&m->kv, &s));
	assert_int_equal(s.table_id, ITEM);
	assert_false(snapshot_next(&m->kv, &s));
}

static void the_cursor_moves_only_with_its_batch(void **state)
{
	struct machine *m = *state;
	const uint64_t id = start(m, EVENTS, ITEM, 0);

	give_batch(m, "", "a", progress(id, 10, "ten"));
	const uint64_t index = m->next_index - 1;

	give_batch(m, "elsewhere", "b", progress(id, 20, "twenty"));
	assert_int_equal(report(m, STEP(PROGRESS), progress(id, 0, "late"), ""),
			 ERR_CHANGED);
	assert_int_equal(report(m, STEP(FINISH), progress(id, 20, ""), ""),
			 ERR_CHANGED);
	assert_text(stored(m, id, 0).cursor, "ten");
	assert_int_equal(stored(m, id, 0).n_rows, 10);
	assert_int_equal(stored(m, id, 0).rows_index, index);

	assert_int_equal(report(m, STEP(FINISH), progress(id, 10, ""), ""), 0);
	assert_int_equal(stored(m, id, 0).state, SNAPSHOT_FINISHED);
}

static void a_problem_lasts_until_there_is_progress(void **state)
{
	struct machine *m = *state;
	const uint64_t id = start(m, EVENTS, ITEM, 0);

	report(m, STEP(PROGRESS), progress(id, 0, "here"), "");
	report(m, STEP(PROGRESS), progress(id, 0, ""), "locked");
	assert_text(stored(m, id, 0).problem, "locked");
	assert_text(stored(m, id, 0).cursor, "here");
	report(m, STEP(PROGRESS), progress(id, 0, "there"), "");
	assert_text(stored(m, id, 0).problem, "");

	report(m, STEP(FAIL), progress(id, 0, ""), "broken");
	assert_int_equal(stored(m, id, 0).state, SNAPSHOT_FAILED);
	assert_text(stored(m, id, 0).problem, "broken");
}

static void only_the_owner_of_its_source_reports(void **state)
{
	struct machine *m = *state;
	Synod__Command__SnapshotProgress p =
		progress(start(m, EVENTS, ITEM, 0), 0, "");
	Synod__Command__Snapshot body;

	synod__command__snapshot__init(&body);
	body.step = STEP(FINISH);
	assert_int_equal(submit(m, &body), ERR_CHANGED);
	body.progress = &p;
	body.task_id = task_capture_id(COPY);
	body.epoch = epoch_of(m, COPY);
	assert_int_equal(submit(m, &body), ERR_CHANGED);
	body.task_id = task_capture_id(SHOP);
	body.epoch = epoch_of(m, SHOP);
	entry_assign(m, body.task_id, 2, body.epoch);
	assert_int_equal(submit(m, &body), ERR_CHANGED);
	assert_int_equal(stored(m, p.id, 0).state, SNAPSHOT_RUNNING);
}

static void cancelling_ends_the_unfinished_tables(void **state)
{
	struct machine *m = *state;
	const uint64_t id = start(m, EVENTS, ITEM, CART);
	const uint64_t other = start(m, EVENTS, ITEM, 0);

	report(m, STEP(FINISH), progress(id, 0, ""), "");
	assert_int_equal(cancel(m, id), 0);
	assert_int_equal(stored(m, id, 0).state, SNAPSHOT_FINISHED);
	assert_int_equal(stored(m, id, 1).state, SNAPSHOT_CANCELLED);
	assert_int_equal(stored(m, other, 0).state, SNAPSHOT_RUNNING);
	assert_int_equal(cancel(m, id), ERR_NOTFOUND);

	/* Rows that were under way still count. */
	cancel(m, other);
	give_batch(m, "", "a", progress(other, 7, "seven"));
	assert_int_equal(stored(m, other, 0).state, SNAPSHOT_CANCELLED);
	assert_int_equal(stored(m, other, 0).n_rows, 7);
}

static void it_fails_when_its_table_is_removed(void **state)
{
	struct machine *m = *state;
	const uint64_t id = start(m, EVENTS, CART, ITEM);

	revise(m, false);
	assert_int_equal(stored(m, id, 0).state, SNAPSHOT_FAILED);
	assert_true(stored(m, id, 0).problem.len > 0);
	assert_int_equal(stored(m, id, 1).state, SNAPSHOT_RUNNING);
	assert_int_equal(report(m, STEP(FINISH), progress(id, 0, ""), ""),
			 ERR_CHANGED);
}

static void the_oldest_ended_ones_are_removed(void **state)
{
	struct machine *m = *state;
	const uint64_t running = start(m, EVENTS, ITEM, 0);
	const uint64_t oldest = start(m, EVENTS, ITEM, 0);
	struct snapshot s;

	cancel(m, oldest);
	for (int i = 0; i < SNAPSHOT_ENDED_MAX / 2; i++)
		cancel(m, start(m, EVENTS, ITEM, CART));
	assert_true(snapshot_find(&m->kv, oldest, 0, &s));
	start(m, EVENTS, ITEM, 0);
	assert_false(snapshot_find(&m->kv, oldest, 0, &s));
	assert_true(snapshot_find(&m->kv, oldest + 2, 0, &s));
	assert_true(snapshot_find(&m->kv, running, 0, &s));
}

#define CASE(name) \
	cmocka_unit_test_setup_teardown(name, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_request_counts_whole_or_not_at_all),
		CASE(the_cursor_moves_only_with_its_batch),
		CASE(a_problem_lasts_until_there_is_progress),
		CASE(only_the_owner_of_its_source_reports),
		CASE(cancelling_ends_the_unfinished_tables),
		CASE(it_fails_when_its_table_is_removed),
		CASE(the_oldest_ended_ones_are_removed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
