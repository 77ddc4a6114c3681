/* Holds in the state machine. tests/stories/holds_test.py has the tasks. */
#include "cluster/core/delivery/hold.h"

#include <stdlib.h>

#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { BERLIN = 1, PARIS = 2, STOCK = 1, ITEMS = 1, NODE = 11 };
#define TASK task_apply_id(STOCK, PARIS)
#define STEP(name) SYNOD__COMMAND__HOLD__STEP__##name

struct world {
	struct machine *m;
	const struct tasks *tasks;
	struct declare declare;
	uint64_t epoch;
	uint32_t table_id;
};

static uint64_t last_index(const struct world *w)
{
	return w->m->next_index - 1;
}

static bool commit(struct world *w, ProtobufCMessage *body)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	codec_wrap(&c.base, body);
	machine_command(w->m, &c);
	return control_refusal(&w->m->control)->code == 0;
}

static void raise_level(struct world *w)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;

	level.level = LEVEL_COMPLETE_LOG;
	commit(w, &level.base);
}

static int setup(void **state)
{
	struct world *w = calloc(1, sizeof *w);
	struct declare *d = &w->declare;

	machine_setup((void **)&w->m);
	declare_init(d);
	declare_connection(d, BERLIN, "berlin");
	declare_connection(d, PARIS, "paris");
	declare_table(d, declare_sync(d, STOCK, "stock", 6, false), ITEMS,
		      "items");
	entry_member(w->m, NODE, "n1");
	entry_revision(w->m, 0, d);
	entry_assign(w->m, TASK, NODE, 0);
	w->epoch = last_index(w);
	w->tasks = &w->m->control.tasks;
	w->table_id = ITEMS;
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	machine_teardown((void **)&w->m);
	declare_free(&w->declare);
	free(w);
	return 0;
}

static Synod__Command__Hold
request_of(struct world *w, Synod__Command__Hold__Step step, uint64_t position)
{
	Synod__Command__Hold h;

	synod__command__hold__init(&h);
	h.step = step;
	h.task_id = TASK;
	h.epoch = w->epoch;
	h.base_version = holds_version(w->tasks, TASK);
	h.table_ids = &w->table_id;
	h.n_table_ids = 1;
	h.position = position;
	return h;
}

static bool request(struct world *w, Synod__Command__Hold__Step step,
		    uint64_t position)
{
	Synod__Command__Hold h = request_of(w, step, position);

	return commit(w, &h.base);
}

/* Returns how far the log is pinned then, also after a restart. */
static uint64_t catch_up(struct world *w)
{
	struct tasks loaded;

	entry_checkpoint(w->m, TASK, w->epoch, last_index(w));
	tasks_load(&loaded, &w->m->kv);
	assert_int_equal(tasks_low_index(&loaded), tasks_low_index(w->tasks));
	tasks_clear(&loaded);
	return tasks_low_index(w->tasks);
}

static uint64_t pause_table(struct world *w)
{
	raise_level(w);
	entry_pause(w->m, STOCK, ITEMS, true);
	return last_index(w);
}

static void test_the_log_is_pinned_until_a_release_is_written(void **state)
{
	struct world *w = *state;
	const uint64_t paused = pause_table(w);

	entry_pause(w->m, STOCK, ITEMS, false);
	assert_int_equal(catch_up(w), paused);
	assert_true(request(w, STEP(RELEASE), paused + 1));
	assert_int_equal(tasks_low_index(w->tasks), paused);
	assert_int_equal(catch_up(w), paused + 1);
	assert_true(request(w, STEP(RELEASE_ALL), last_index(w)));
	const uint64_t end = last_index(w);

	assert_true(holds_targets(w->tasks, ITEMS));
	assert_int_equal(catch_up(w), end);
	assert_false(holds_targets(w->tasks, ITEMS));
	/* An echo that comes late. */
	assert_int_equal(holds_position(w->tasks, TASK, ITEMS, end - 1),
			 paused + 1);
	for (int i = 0; i <= CONTROL_SLACK; i++)
		catch_up(w);
	assert_int_equal(w->tasks->n_holds, 0);
}

static void test_a_failure_cancels_unwritten_releases(void **state)
{
	struct world *w = *state;

	raise_level(w);
	assert_true(request(w, STEP(BEGIN), w->epoch));
	const uint64_t position = last_index(w);

	assert_true(request(w, STEP(RELEASE_ALL), position));
	assert_true(request(w, STEP(BEGIN), position));
	assert_int_equal(catch_up(w), w->epoch);

	/* A written release is repeated if its deletes were put off. */
	assert_true(request(w, STEP(RELEASE), position));
	Synod__Command__Hold h = request_of(w, STEP(BEGIN), last_index(w));

	h.cursor = w->epoch;
	assert_true(commit(w, &h.base));
	assert_int_equal(catch_up(w), w->epoch);
}

static void test_late_requests_are_refused(void **state)
{
	struct world *w = *state;

	raise_level(w);
	catch_up(w);
	assert_false(request(w, STEP(BEGIN), w->epoch));
	assert_false(request(w, STEP(RELEASE), w->epoch));
	Synod__Command__Hold h = request_of(w, STEP(BEGIN), last_index(w));

	h.begun_index++;
	assert_false(commit(w, &h.base));
	h.begun_index--;
	assert_true(commit(w, &h.base));
	assert_false(commit(w, &h.base));
	h = request_of(w, STEP(RELEASE_ALL), last_index(w));
	entry_pause(w->m, STOCK, ITEMS, true);
	assert_false(commit(w, &h.base));
}

static void test_a_paused_table_only_completes_its_transaction(void **state)
{
	struct world *w = *state;
	const uint64_t paused = pause_table(w);

	assert_false(request(w, STEP(RELEASE_ALL), last_index(w)));
	assert_int_equal(catch_up(w), paused);

	entry_pause(w->m, STOCK, ITEMS, false);
	assert_true(request(w, STEP(RELEASE_PART), paused + 1));
	entry_pause(w->m, STOCK, ITEMS, true);
	assert_true(request(w, STEP(RELEASE), paused + 2));
	assert_false(request(w, STEP(RELEASE), paused + 3));
}

static void test_a_long_release_keeps_few_steps(void **state)
{
	struct world *w = *state;
	const uint64_t paused = pause_table(w);

	entry_pause(w->m, STOCK, ITEMS, false);
	for (uint64_t i = 1; i <= 500; i++) {
		assert_true(request(w, STEP(RELEASE), paused + i));
		assert_int_equal(catch_up(w), paused + i);
	}
	assert_in_range(w->tasks->holds->n_steps, 1, 100);
}

static void test_a_pause_from_before_the_upgrade_stays_uncaptured(void **state)
{
	struct world *w = *state;

	entry_pause(w->m, STOCK, ITEMS, true);
	assert_int_equal(w->tasks->n_holds, 0);
	raise_level(w);
	assert_true(w->tasks->pauses->blind == catalog_bit(BERLIN));
	assert_true(holds_targets(w->tasks, ITEMS));
	entry_pause(w->m, STOCK, ITEMS, false);
	entry_pause(w->m, STOCK, ITEMS, true);
	assert_false(w->tasks->pauses->blind);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_the_log_is_pinned_until_a_release_is_written),
		TEST(test_a_failure_cancels_unwritten_releases),
		TEST(test_late_requests_are_refused),
		TEST(test_a_paused_table_only_completes_its_transaction),
		TEST(test_a_long_release_keeps_few_steps),
		TEST(test_a_pause_from_before_the_upgrade_stays_uncaptured),
	};

	return cmocka_run_group_tests_name("core.hold", tests, NULL, NULL);
}
