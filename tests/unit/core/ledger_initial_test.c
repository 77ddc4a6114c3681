/* Three sides have a row of one key before the sync. West stands first, so its
 * row wins; the note has a rule of its own. */
#include <stdlib.h>

#include "commands.h"
#include "ledger_pair.h"
#include "proto/codec.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { NORTH = 3, SIDES = 3 };

#define RULE(name) SYNOD__DEFINITION__POLICY__RULE__##name

/* By connection. */
static const struct two initial[] = {{0, 0}, {1, 20}, {2, 30}, {3, 10}};

/* The field has the rule, or the authority if that is not 0. */
static struct rig *open_rig(Synod__Definition__Policy__Rule rule,
			    uint32_t authority_id)
{
	struct rig *r = calloc(1, sizeof *r);

	assert_non_null(r);
	rig_init(r, SIDES);
	Synod__Definition__Field *note =
		declare_field(&r->declare, r->pair->tables[0], "note");
	note->authority_id = authority_id;
	if (!authority_id) {
		note->policy = new_policy(r, rule);
		note->policy->prefer_id = rule == RULE(PREFER) ? NORTH : 0;
	}
	rig_start(r);
	return r;
}

static void close_rig(struct rig *r)
{
	rig_free(r);
	free(r);
}

static struct rig_row row_of(uint32_t id)
{
	return (struct rig_row){.is_there = true,
				.key = 1,
				.uid = initial[id].uid,
				.note = initial[id].note};
}

static uint64_t load(struct rig *r, uint32_t id)
{
	const struct rig_row found = row_of(id);

	assert_true(rig_read(r, id, TXN_LOAD, &found));
	return r->index;
}

/* The apply task of the side meets its own row, and its echo follows. */
static void report(struct rig *r, uint32_t id, uint64_t index)
{
	Synod__Command__Difference d = SYNOD__COMMAND__DIFFERENCE__INIT;
	const struct rig_row found = row_of(id);
	struct value_buf existing = {0};
	struct change came;

	assert_int_equal(rig_delivered(r, index, id, 1, &came), 1);
	rig_encode(&existing, CHANGE_READ, 1, &found);
	d.task_id = task_apply_id(RIG_PAIR, id);
	d.epoch = rig_epoch(r, d.task_id);
	d.index = index;
	d.change = codec_lend(came.whole);
	d.existing = codec_lend(value_buf_view(&existing));
	assert_true(rig_take(r, COMMAND(DIFFERENCE, difference, &d)));
	value_buf_free(&existing);
	echo(r, id, index);
}

/* What each side has after all that was sent to it; a READ replaces nothing. */
static void assert_all_have(struct rig *r, struct two values)
{
	for (uint32_t id = 1; id <= SIDES; id++) {
		struct rig_row has = row_of(id);
		struct change c;
		bool has_note;

		for (uint64_t i = r->first_index; i <= r->index; i++)
			if (rig_delivered(r, i, id, 1, &c) &&
			    c.op != CHANGE_READ)
				rig_decode(&c, &has, &has_note);
		assert_int_equal(has.uid, values.uid);
		assert_int_equal(has.note, values.note);
	}
}

/* Each later side is met by its own load or by the first one's. */
static void assert_in_any_order(Synod__Definition__Policy__Rule rule,
				uint32_t authority_id, int64_t note)
{
	static const uint32_t orders[][SIDES] = {{1, 2, 3}, {1, 3, 2},
						 {2, 1, 3}, {2, 3, 1},
						 {3, 1, 2}, {3, 2, 1}};

	for (unsigned n = 0; n < 6 * 4; n++) {
		const uint32_t *order = orders[n / 4];
		struct rig *r = open_rig(rule, authority_id);
		const uint64_t first = load(r, order[0]);

		for (unsigned i = 1; i < SIDES; i++)
			if (n & i)
				load(r, order[i]);
			else
				report(r, order[i], first);
		assert_all_have(r, TWO(1, note));
		assert_int_equal(figures(r).n_conflicts, SIDES - 1);
		assert_int_equal(first_conflict(r).kind, CONFLICT_INITIAL);
		close_rig(r);
	}
}

static void test_the_authority_keeps_its_column(void **state)
{
	for (uint32_t id = 1; id <= SIDES; id++)
		assert_in_any_order(RULE(LAST_WRITE_WINS), id,
				    initial[id].note);
}

static void test_rules_choose_among_all_values(void **state)
{
	assert_in_any_order(RULE(MAX), 0, 30);
	assert_in_any_order(RULE(MIN), 0, 10);
	assert_in_any_order(RULE(PREFER), 0, 10);
}

static void test_a_counter_goes_with_the_winning_row(void **state)
{
	assert_in_any_order(RULE(ADD_DELTAS), 0, 20);
}

static void test_a_queued_column_is_an_open_conflict(void **state)
{
	struct rig *r = open_rig(RULE(QUEUE), 0);

	report(r, WEST, load(r, EAST));
	assert_int_equal(figures(r).n_conflicts_open, 1);
	assert_all_have(r, TWO(1, 30));
	close_rig(r);
}

static void test_a_late_row_keeps_its_rank_after_a_decision(void **state)
{
	Synod__Command__Resolve pick;
	struct rig *r = open_rig(RULE(QUEUE), 0);
	const uint64_t first = load(r, EAST);

	report(r, NORTH, first);
	synod__command__resolve__init(&pick);
	pick.conflict_id = 1;
	pick.connection_id = NORTH;
	assert_true(rig_take(r, COMMAND(RESOLVE, resolve, &pick)));
	report(r, WEST, first);
	assert_all_have(r, TWO(1, 10));
	assert_int_equal(figures(r).n_conflicts_open, 1);
	close_rig(r);
}

static void test_a_change_during_the_load_spares_the_authority(void **state)
{
	for (int is_change_first = 0; is_change_first < 2; is_change_first++) {
		struct rig *r = open_rig(RULE(LAST_WRITE_WINS), EAST);

		if (!is_change_first)
			load(r, EAST);
		put_update(r, WEST, &TWO(1, 20), TWO(5, 20), 100);
		if (is_change_first)
			load(r, EAST);
		assert_all_have(r, TWO(5, 30));
		close_rig(r);
	}
}

static void test_an_older_level_takes_the_whole_row(void **state)
{
	struct rig *r = open_rig(RULE(LAST_WRITE_WINS), EAST);

	r->level = LEVEL_INITIAL_RULES - 1;
	const uint64_t first = load(r, WEST);
	report(r, EAST, first);
	report(r, NORTH, first);
	assert_all_have(r, TWO(1, 20));
	close_rig(r);
}

/* West's row wins, and has no note. Returns the note that East ends with. */
static int64_t merge_empty_note(uint32_t created_level, bool is_cleared)
{
	struct rig *r = mem_zero(1, sizeof *r);
	struct rig_row row = row_of(WEST);
	struct change c;
	bool has_note;

	rig_init(r, 2);
	declare_field(&r->declare, r->pair->tables[0], "note");
	r->pair->created_level = created_level;
	rig_start(r);
	load(r, EAST);
	row.note = RIG_NULL;
	if (is_cleared)
		put_update(r, WEST, &TWO(1, 20), TWO(1, RIG_NULL), 100);
	else
		assert_true(rig_read(r, WEST, TXN_LOAD, &row));
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &c), 1);
	rig_decode(&c, &row, &has_note);
	assert_int_equal(row.uid, 1);
	close_rig(r);
	return row.note;
}

static void test_only_a_new_sync_fills_an_empty_column(void **state)
{
	assert_int_equal(merge_empty_note(LEVEL_COMPLETE_LOG, false), 30);
	assert_int_equal(merge_empty_note(0, false), RIG_NULL);
}

static void test_a_column_cleared_during_the_load_stays_empty(void **state)
{
	assert_int_equal(merge_empty_note(LEVEL_COMPLETE_LOG, true), RIG_NULL);
}

static struct rig *open_without_rules(uint32_t created_level)
{
	struct rig *r = mem_zero(1, sizeof *r);

	rig_init(r, SIDES);
	declare_field(&r->declare, r->pair->tables[0], "note");
	r->pair->created_level = created_level;
	rig_start(r);
	return r;
}

/* Frees the rig. */
static void assert_east_gets(struct rig *r, int64_t note, uint64_t n_conflicts)
{
	struct rig_row row = {0};
	struct change c;
	bool has_note;

	for (uint64_t i = r->first_index; i <= r->index; i++)
		if (rig_delivered(r, i, EAST, 1, &c))
			rig_decode(&c, &row, &has_note);
	assert_int_equal(row.uid, 5);
	assert_int_equal(row.note, note);
	assert_int_equal(figures(r).n_conflicts, n_conflicts);
	close_rig(r);
}

static void test_a_late_row_fills_what_a_change_left_empty(void **state)
{
	const struct rig_row empty = {
		.is_there = true, .key = 1, .uid = 1, .note = RIG_NULL};

	for (unsigned n = 0; n < 4; n++) {
		const bool is_new = n & 1U, is_reported = n & 2U;
		struct rig *r =
			open_without_rules(is_new ? LEVEL_COMPLETE_LOG : 0);

		if (is_reported)
			assert_true(rig_read(r, WEST, TXN_LOAD, &empty));
		const uint64_t first = r->index;

		put_update(r, WEST, &TWO(1, RIG_NULL), TWO(5, RIG_NULL), 100);
		if (is_reported)
			report(r, EAST, first);
		else
			load(r, EAST);
		assert_east_gets(r, is_new ? 30 : RIG_NULL, is_new);
	}
}

static void test_a_late_row_does_not_undo_a_clearing(void **state)
{
	struct rig *r = open_without_rules(LEVEL_COMPLETE_LOG);

	put_update(r, WEST, &TWO(1, 30), TWO(1, RIG_NULL), 100);
	put_update(r, WEST, &TWO(1, RIG_NULL), TWO(5, RIG_NULL), 200);
	load(r, EAST);
	assert_east_gets(r, RIG_NULL, 0);
}

static void test_a_possible_clearing_is_journaled(void **state)
{
	for (int is_change_first = 0; is_change_first < 2; is_change_first++) {
		struct rig *r = open_without_rules(LEVEL_COMPLETE_LOG);

		if (!is_change_first)
			load(r, EAST);
		put_update(r, WEST, NULL, TWO(5, RIG_NULL), 100);
		if (is_change_first)
			load(r, EAST);
		assert_east_gets(r, RIG_NULL, 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_authority_keeps_its_column),
		cmocka_unit_test(test_rules_choose_among_all_values),
		cmocka_unit_test(test_a_counter_goes_with_the_winning_row),
		cmocka_unit_test(test_a_queued_column_is_an_open_conflict),
		cmocka_unit_test(
			test_a_change_during_the_load_spares_the_authority),
		cmocka_unit_test(
			test_a_late_row_keeps_its_rank_after_a_decision),
		cmocka_unit_test(test_an_older_level_takes_the_whole_row),
		cmocka_unit_test(test_only_a_new_sync_fills_an_empty_column),
		cmocka_unit_test(
			test_a_column_cleared_during_the_load_stays_empty),
		cmocka_unit_test(
			test_a_late_row_fills_what_a_change_left_empty),
		cmocka_unit_test(test_a_late_row_does_not_undo_a_clearing),
		cmocka_unit_test(test_a_possible_clearing_is_journaled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
