/* A hub and three sites, of which the last one joins: whom a load is sent to.
 */
#include <stdlib.h>

#include "cluster/core/ledger/row_filter/join.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum { HUB = WEST, NORTH = 3, SOUTH = 4, NOTHING = -1 };

/* What r->declare says by now is in force; was: the catalog of before. */
static void follow(struct rig *r, struct catalog *was)
{
	pair_declare(r);
	r->first_index++; /* the rig keeps no entry for a revision */
	const struct ledger_world world = rig_world(r);

	ledger_join_follow(&world, was);
	catalog_free(was);
}

/* A definition of its own, for r->declare is changed in place. */
static Synod__Definition__Definition *before;

static struct catalog *freeze(struct rig *r)
{
	struct blob *packed = declare_pack(&r->declare);

	if (before)
		synod__definition__definition__free_unpacked(before, NULL);
	before = synod__definition__definition__unpack(NULL, packed->len,
						       packed->data);
	blob_unref(packed);
	return catalog_of(before);
}

static void set_sides(struct rig *r, size_t n, uint32_t more_loads)
{
	struct catalog *was = freeze(r);
	Synod__Definition__Sync *syncs[] = {r->pair, r->copy};

	for (size_t i = 0; i < 2; i++) {
		syncs[i]->tables[0]->n_sides = n;
		syncs[i]->tables[0]->sides[0]->load += more_loads;
	}
	follow(r, was);
}

static void serve(struct rig *r)
{
	const struct ledger_world world = rig_world(r);

	ledger_join_serve(&world, RIG_PAIR, HUB);
	ledger_join_serve(&world, RIG_COPY, HUB);
}

static int setup(void **state)
{
	struct rig *r = calloc(1, sizeof(*r));

	rig_init(r, 4);
	r->pair->has_sites = r->copy->has_sites = true;
	for (size_t i = 1; i < 4; i++) {
		r->pair->tables[0]->sides[i]->is_site = true;
		r->copy->tables[0]->sides[i]->is_site = true;
	}
	rig_start(r);
	set_sides(r, 2, 0);
	*state = r;
	return 0;
}

static int teardown(void **state)
{
	synod__definition__definition__free_unpacked(before, NULL);
	before = NULL;
	return pair_teardown(state);
}

/* The hub reads a row that nobody has heard of, in each table: who gets it. */
static void expect_load(struct rig *r, connection_set wanted)
{
	const struct rig_row w = {.is_there = true, .key = (int64_t)r->index};
	struct change_writer out;
	struct change c;

	for (uint32_t table = RIG_PAIR; table <= RIG_COPY; table++) {
		rig_writer(&out);
		change_begin(&out, TXN_LOAD, 0);
		rig_change(&out, CHANGE_READ, table, &w);
		change_end(&out);
		assert_true(rig_batch(r, HUB, &out));
		change_writer_free(&out);
		for (uint32_t id = HUB; id <= SOUTH; id++)
			assert_int_equal(
				rig_delivered(r, r->index, id, w.key, &c),
				(wanted & catalog_bit(id)) != 0);
	}
}

static void test_a_load_is_for_those_that_have_had_none(void **state)
{
	struct rig *r = *state;

	serve(r);
	set_sides(r, 3, 1);
	expect_load(r, catalog_bit(NORTH));
	set_sides(r, 4, 1);
	expect_load(r, catalog_bit(NORTH) | catalog_bit(SOUTH));
}

static void test_a_load_that_is_not_over_goes_on_for_all(void **state)
{
	struct rig *r = *state;

	set_sides(r, 3, 1);
	expect_load(r, catalog_bit(EAST) | catalog_bit(NORTH));
}

static void test_rows_that_all_want_again_go_to_all(void **state)
{
	struct rig *r = *state;

	serve(r);
	expect_load(r, catalog_bit(EAST));
	set_sides(r, 3, 1);
	set_sides(r, 3, 1);
	expect_load(r, catalog_bit(EAST) | catalog_bit(NORTH));
}

static void test_who_has_the_id_of_a_former_site_is_not_served(void **state)
{
	struct rig *r = *state;

	set_sides(r, 3, 1);
	serve(r);
	set_sides(r, 2, 0);
	set_sides(r, 3, 1);
	expect_load(r, catalog_bit(NORTH));
}

static void test_a_load_behind_a_gap_is_for_all(void **state)
{
	struct rig *r = *state;
	Synod__Command__Batch gap;
	uint8_t to[8] = {1};

	serve(r);
	set_sides(r, 3, 1);
	synod__command__batch__init(&gap);
	gap.task_id = HUB;
	gap.epoch = rig_epoch(r, HUB);
	gap.to = (ProtobufCBinaryData){sizeof to, to};
	gap.is_behind_gap = true;
	assert_true(rig_take(r, COMMAND(BATCH, batch, &gap)));
	expect_load(r, catalog_bit(EAST) | catalog_bit(NORTH));
}

static void test_a_served_site_writes_on_without_a_conflict(void **state)
{
	struct rig *r = *state;
	const struct rig_row old = row(10);

	serve(r);
	set_sides(r, 3, 1);
	assert_true(rig_read(r, HUB, TXN_LOAD, &old));
	const uint64_t index = put(r, EAST, 11, 100);

	assert_int_equal(sent(r, index, HUB), 11);
	assert_int_equal(sent(r, index, EAST), NOTHING);
	assert_int_equal(sent(r, index, NORTH), 11);
	assert_int_equal(figures(r).n_conflicts, 0);
}

static void count_key(void *ctx, struct bytes key)
{
	++*(unsigned *)ctx;
}

static void test_rows_under_way_are_walked_in_steps(void **state)
{
	enum { ROWS = 20000 };
	struct rig *r = *state;
	struct ledger_join_walk walk = {.table_id = RIG_PAIR,
					.mask = catalog_bit(EAST)};
	unsigned n_rows = 0, n_steps = 1;

	for (int64_t i = 1; i <= ROWS; i++)
		assert_true(rig_write(
			r, HUB, CHANGE_PUT,
			&(struct rig_row){.is_there = true, .key = i, .uid = i},
			i));

	while (ledger_join_under_way(&r->kv, &walk, count_key, &n_rows))
		n_steps++;
	assert_int_equal(n_rows, ROWS);
	assert_true(n_steps > 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_load_is_for_those_that_have_had_none),
		TEST(test_a_load_that_is_not_over_goes_on_for_all),
		TEST(test_rows_that_all_want_again_go_to_all),
		TEST(test_who_has_the_id_of_a_former_site_is_not_served),
		TEST(test_a_load_behind_a_gap_is_for_all),
		TEST(test_a_served_site_writes_on_without_a_conflict),
		TEST(test_rows_under_way_are_walked_in_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
