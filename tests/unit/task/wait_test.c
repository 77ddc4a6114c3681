/* Apply: rows that wait for rows that they refer to come by themselves. */
#include "apply_rig.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/row_deps.h"
#include "node/task/apply/context/context.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { LETTERS = 4 };

/* Letters with the keys 1 to n, by id, and what each still needs: another key,
 * 0 for nothing. */
static struct {
	size_t n, n_asked;
	int64_t needs[LETTERS];
	bool are_early, are_referred;
	/* They broke a rule together, as these entries of the log tell. */
	uint64_t entries[LETTERS];
} waiting;

static const struct row_deps_key key = {
	.parent = "t", .n = 1, .columns = {"id"}};

static uint64_t
rig_waiting(void *ctx, uint64_t from_id,
	    void (*take)(void *arg, const struct task_waiting *w), void *arg)
{
	for (uint64_t id = from_id; id <= waiting.n; id++) {
		const struct value v[2] = {int_value((int64_t)id),
					   {.state = VALUE_NULL}};
		struct value_buf keys = {0}, change = {0}, list = {0};
		change_key(&keys, v, 1);
		change_encode(&change,
			      &(struct change_row){.op = CHANGE_PUT,
						   .table_id = RIG_ONE_WAY,
						   .key = {keys.data, keys.len},
						   .values = v,
						   .n_values = 2});
		value_buf_bytes(&list, value_buf_view(&change));
		take(arg,
		     &(struct task_waiting){.id = id,
					    .is_early = waiting.are_early,
					    .is_referred = waiting.are_referred,
					    .rule = waiting.entries[id - 1] > 0,
					    .index = waiting.entries[id - 1],
					    .changes = {list.data, list.len}});
		value_buf_free(&keys);
		value_buf_free(&change);
		value_buf_free(&list);
	}
	return 0;
}

static int refer(struct apply_handle *h, const struct apply_row *rows, size_t n,
		 struct row_deps *r, struct err *e)
{
	waiting.n_asked++;
	for (size_t i = 0; i < n; i++) {
		int64_t id = rows[i].values[0].i64;
		size_t row = row_deps_add_row(r);

		row_deps_provide(r, row, (uint64_t)id);
		if (waiting.needs[id - 1])
			row_deps_require(r, row,
					 (uint64_t)waiting.needs[id - 1], &key);
	}
	return 0;
}

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	memset(&waiting, 0, sizeof waiting);
	rig_open(r, RIG_ONE_WAY);
	r->spec.level = LEVEL_NOW;
	r->ports.waiting = rig_waiting;
	r->connector.apply.references.list_dependencies = refer;
	rig_restart(r);
	*state = r;
	return 0;
}

static void assert_replayed(struct rig *r, size_t i, size_t n,
			    const uint64_t *ids)
{
	Synod__Command__Command *c = rig_command(r, i);

	assert_int_equal(c->body_case, SYNOD__COMMAND__COMMAND__BODY_LETTERS);
	assert_true(c->letters->is_replay);
	assert_int_equal(c->letters->n_ids, n);
	for (size_t j = 0; j < n; j++)
		assert_int_equal(c->letters->ids[j], ids[j]);
	synod__command__command__free_unpacked(c, NULL);
}

static void test_waiting_row_is_replayed_when_its_parent_is_there(void **state)
{
	struct rig *r = *state;

	waiting.n = 2;
	waiting.needs[0] = waiting.needs[1] = 99;
	rig_steps(r, 300);
	assert_int_equal(r->n_proposed, 0);
	waiting.needs[1] = 0;
	rig_steps(r, 2000);
	assert_int_equal(r->n_proposed, 1);
	assert_replayed(r, 0, 1, (const uint64_t[]){2});
}

static void
test_rows_that_refer_to_each_other_are_replayed_at_once(void **state)
{
	struct rig *r = *state;

	waiting.n = 3;
	waiting.needs[0] = 3;
	waiting.needs[1] = 99;
	waiting.needs[2] = 1;
	rig_steps(r, 10);
	assert_int_equal(r->n_proposed, 1);
	assert_replayed(r, 0, 2, (const uint64_t[]){3, 1});
}

/* A row that waits for long costs next to nothing. */
static void test_target_is_asked_ever_more_seldom(void **state)
{
	struct rig *r = *state;

	waiting.n = 1;
	waiting.needs[0] = 99;
	rig_steps(r, 20000);
	size_t first = waiting.n_asked;
	assert_true(first > 4 && first < 20);
	rig_steps(r, 60000);
	assert_true(waiting.n_asked - first <= 4);
	assert_int_equal(r->n_proposed, 0);
}

/* What refers to the row may be on its way to another one. */
static void test_a_row_that_cannot_go_is_tried_again_later(void **state)
{
	struct rig *r = *state;

	waiting.n = 1;
	waiting.are_early = true;
	rig_steps(r, 3000);
	assert_int_equal(r->n_proposed, 0);
	waiting.are_early = false;
	rig_steps(r, 30000);
	assert_true(r->n_proposed > 0);
	assert_replayed(r, 0, 1, (const uint64_t[]){1});
}

/* How many replays there are in so many seconds; each is refused again. */
static size_t count_tries(struct rig *r, unsigned seconds)
{
	const size_t before = r->n_proposed;

	rig_steps(r, 1000 * seconds);
	return r->n_proposed - before;
}

static void test_a_row_that_never_goes_is_tried_ever_more_seldom(void **state)
{
	struct rig *r = *state;

	waiting.n = 1;
	waiting.are_referred = true;
	assert_in_range(count_tries(r, 400), 4, 9);
	assert_in_range(count_tries(r, 600), 1, 2);
}

static void test_a_row_is_tried_sooner_when_others_were_written(void **state)
{
	struct rig *r = *state;

	waiting.n = 1;
	waiting.are_referred = true;
	count_tries(r, 400);
	for (unsigned i = 0; count_tries(r, 1) == 0; i++)
		assert_true(i < 300);
	assert_int_equal(count_tries(r, 40), 0);
	RIG_TXN(r, 50, 2);
	assert_int_equal(count_tries(r, 1), 1);
}

/* Nothing has changed as long as one entry tells of all of them. */
static void test_rows_that_broke_a_rule_are_tried_with_the_next(void **state)
{
	struct rig *r = *state;

	waiting.n = 2;
	waiting.entries[0] = waiting.entries[1] = 7;
	rig_steps(r, 3000);
	assert_int_equal(r->n_proposed, 0);
	waiting.n = 3;
	waiting.entries[2] = 9;
	rig_steps(r, 30000);
	assert_true(r->n_proposed > 0);
	assert_replayed(r, 0, 3, (const uint64_t[]){1, 2, 3});
}

static void test_nobody_is_asked_where_nothing_waits(void **state)
{
	struct rig *r = *state;

	rig_steps(r, 20000);
	assert_int_equal(waiting.n_asked, 0);
}

static void test_a_task_rests_until_its_announcement_is_committed(void **state)
{
	struct rig *r = *state;

	r->is_announcement_lost = true;
	rig_restart(r);
	rig_steps(r, 3);

	assert_true(apply_step(r->apply, 0) > 0);
}

static struct {
	uint32_t healing_id; /* 0: no table */
	size_t n_asked;
} source;

/* The position knows of no reload. */
static bool source_owes(struct bytes position, uint32_t table_id, uint32_t load)
{
	source.n_asked++;
	if (table_id == 0)
		return source.healing_id != 0;
	return table_id == source.healing_id || load != 0;
}

static uint64_t no_position(void *ctx, uint32_t task_id, struct value_buf *buf)
{
	return 0;
}

static const struct connector *source_connector(void *ctx, const char *type)
{
	static const struct connector counting = {.capture.owes = source_owes};

	return &counting;
}

static void test_a_source_is_asked_once_for_many_tables(void **state)
{
	enum { TABLES = 1000 };
	static Synod__Definition__Table tables[TABLES];
	static struct connector_table list[TABLES];
	const struct rig *r = *state;
	Synod__Definition__Side side = {.connection_id = RIG_SOURCE,
					.is_source = true};
	Synod__Definition__Side *sides[] = {&side};
	struct task_ports ports = r->ports;
	const struct apply a = {.spec = &r->spec,
				.ports = &ports,
				.tables = {.list = list, .n = TABLES}};

	ports.connector = source_connector;
	ports.position = no_position;
	for (uint32_t i = 0; i < TABLES; i++) {
		tables[i] = (Synod__Definition__Table){
			.id = i + 1, .sides = sides, .n_sides = 1};
		list[i].table = &tables[i];
	}

	assert_false(apply_is_source_resyncing(&a));
	assert_int_equal(source.n_asked, 1);
	source.healing_id = TABLES;
	assert_true(apply_is_source_resyncing(&a));
	source.healing_id = TABLES + 1; /* of another sync */
	assert_false(apply_is_source_resyncing(&a));
	source.healing_id = 0;
	side.load = 1;
	assert_true(apply_is_source_resyncing(&a));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
		TEST(test_a_task_rests_until_its_announcement_is_committed),
		TEST(test_waiting_row_is_replayed_when_its_parent_is_there),
		TEST(test_rows_that_refer_to_each_other_are_replayed_at_once),
		TEST(test_target_is_asked_ever_more_seldom),
		TEST(test_a_row_that_cannot_go_is_tried_again_later),
		TEST(test_a_row_that_never_goes_is_tried_ever_more_seldom),
		TEST(test_a_row_is_tried_sooner_when_others_were_written),
		TEST(test_rows_that_broke_a_rule_are_tried_with_the_next),
		TEST(test_nobody_is_asked_where_nothing_waits),
		TEST(test_a_source_is_asked_once_for_many_tables),
#undef TEST
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
