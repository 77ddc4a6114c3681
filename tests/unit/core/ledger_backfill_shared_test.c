/* WEST and EAST share the columns and have no before images. NORTH joins them,
 * and must be read because it may have values of its own. */
#include "backfill_model.h"
#include "cluster/core/alerts/loss.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static void share(bool keeps_base, int field, int64_t shared)
{
	begin_model(false);
	m.rig.pair->keeps_base = keeps_base;
	migrate(WEST);
	migrate(EAST);
	settle();
	update(WEST, 0, field, shared);
	settle();
}

static void join_north(int field, int64_t own)
{
	m.sides[NORTH].has_columns = true;
	m.sides[NORTH].rows[0].values[field] = own;
	migrate(NORTH);
}

/* The sharing sides have `shared` in row 0, and NORTH has `own`. */
static void join(bool keeps_base, int field, int64_t shared, int64_t own)
{
	share(keeps_base, field, shared);
	join_north(field, own);
}

/* All changes arrive, but no reader makes progress. */
static void deliver_all(void)
{
	for (int round = 0; round < 3; round++)
		for (uint32_t id = 1; id <= N_SIDES; id++)
			while (capture(id) || apply(id, false))
				continue;
}

static void update_and_deliver(uint32_t id, int field, int64_t n)
{
	update(id, 0, field, n);
	deliver_all();
}

static void test_a_write_reaches_the_other_sharing_side(void **state)
{
	for (int i = 0; i < 4; i++) {
		join(i / 2, LABEL, 5, 0);
		update_and_deliver(WEST, LABEL, 7);
		if (i % 2)
			update_and_deliver(EAST, VISITS, 1);
		settle();
		expect(0, LABEL, 7);
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end_model();
	}
}

static void test_the_joining_side_keeps_its_values(void **state)
{
	for (int i = 0; i < 8; i++) {
		const int field = LABEL + i % 2;

		join(i / 4, field, 0, 9);
		update(WEST, 0, VISITS, 1);
		if (i / 2 % 2)
			deliver_all();
		update_and_deliver(EAST, VISITS, 1);
		assert_int_equal(m.sides[NORTH].rows[0].values[field], 9);
		settle();
		expect(0, field, 9);
		end_model();
	}
}

static void test_a_write_and_an_own_value_conflict(void **state)
{
	join(false, LABEL, 5, 9);
	update_and_deliver(WEST, LABEL, 7);
	update_and_deliver(EAST, VISITS, 1);
	settle();
	expect(0, LABEL, 7);
	assert_int_equal(count_journaled(0, LABEL, 9), 1);
	end_model();
}

/* WEST sets or clears the label, and EAST updates another column. */
static void test_the_later_of_two_concurrent_updates_wins(void **state)
{
	for (int i = 0; i < 8; i++) {
		const int64_t label = i % 2 ? 7 : 0;
		const bool is_west_later = i / 2 % 2;

		join(false, LABEL, 5, 0);
		if (is_west_later)
			update(EAST, 0, VISITS, 1);
		update(WEST, 0, LABEL, label);
		if (!is_west_later)
			update(EAST, 0, VISITS, 1);
		capture_all(i / 4 ? EAST : WEST);
		settle();
		expect(0, LABEL, is_west_later ? label : 5);
		assert_int_equal(
			count_journaled(0, LABEL, is_west_later ? 5 : label),
			1);
		end_model();
	}
}

/* NORTH is not read before the winning write reaches it. */
static void test_the_winner_of_a_conflict_hides_no_own_value(void **state)
{
	join(false, LABEL, 5, 9);
	m.sides[NORTH].is_in_doubt = true;
	update(EAST, 0, VISITS, 1);
	update_and_deliver(WEST, LABEL, 7);
	settle();
	expect(0, LABEL, 7);
	assert_int_equal(count_journaled(0, LABEL, 9), 1);
	end_model();
}

/* WEST's later update of another column wins, but takes EAST's label. WEST
 * updates the row again before it has that label. */
static void test_a_losing_version_keeps_its_write(void **state)
{
	join(false, LABEL, 5, 0);
	update_and_deliver(WEST, VISITS, 1);
	update(EAST, 0, LABEL, 7);
	update(WEST, 0, VISITS, 1);
	capture_all(WEST);
	capture_all(EAST);
	update(WEST, 0, VISITS, 1);
	settle();
	expect(0, LABEL, 7);
	end_model();
}

/* Only EAST has before images, and it writes the label or another column. */
static void test_a_before_image_shows_the_other_sides_write(void **state)
{
	for (int i = 0; i < 4; i++) {
		const int64_t label = i % 2 ? 7 : 0;
		const bool is_written = i / 2;

		join(false, LABEL, 5, 0);
		update(WEST, 0, LABEL, label);
		m.has_before = true;
		update(EAST, 0, is_written ? LABEL : VISITS, 8);
		settle();
		expect(0, LABEL, is_written ? 8 : label);
		if (is_written)
			assert_int_equal(count_journaled(0, LABEL, label), 1);
		end_model();
	}
}

static void test_no_side_undoes_an_increment(void **state)
{
	for (int keeps_base = 0; keeps_base < 2; keeps_base++) {
		join(keeps_base, POINTS, 5, 100);
		update_and_deliver(WEST, POINTS, 1);
		update_and_deliver(EAST, VISITS, 1);
		update_and_deliver(EAST, POINTS, 2);
		update_and_deliver(WEST, VISITS, 1);
		update_and_deliver(WEST, POINTS, 4);
		settle();
		expect(0, POINTS, 112);
		end_model();
	}
}

static void test_a_kept_base_counts_equal_increments(void **state)
{
	join(true, POINTS, 5, 100);
	update(WEST, 0, POINTS, 1);
	update(EAST, 0, POINTS, 1);
	deliver_all();
	settle();
	expect(0, POINTS, 107);
	end_model();
}

/* WEST's update wins against EAST's delete, and so restores the row there. */
static void test_a_restored_row_gets_the_write(void **state)
{
	join(false, LABEL, 5, 0);
	delete_or_insert(EAST, 0);
	update_and_deliver(WEST, LABEL, 7);
	update_and_deliver(EAST, VISITS, 1);
	settle();
	expect(0, LABEL, 7);
	end_model();
}

/* WEST's write decides the cell, and NORTH is read before that arrives. */
static void test_the_joining_side_writes_after_it_was_read(void **state)
{
	join(false, LABEL, 5, 9);
	assert_false(apply(NORTH, false));
	update(WEST, 0, VISITS, 1);
	update(WEST, 0, LABEL, 7);
	capture_all(WEST);
	read_next(NORTH);
	update(NORTH, 0, LABEL, 8);
	capture_all(NORTH);
	settle();
	expect(0, LABEL, 8);
	end_model();
}

static void read_all(uint32_t id)
{
	for (int i = 0; i <= N_ROWS; i++)
		read_next(id);
	capture_all(id);
}

/* EAST increments before it has WEST's value, and applies that value after
 * NORTH was read. */
static void test_a_late_shared_value_is_no_decrement(void **state)
{
	for (int i = 0; i < 4; i++) {
		join(false, POINTS, 5, 100);
		assert_false(apply(NORTH, false));
		assert_false(apply(WEST, false));
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		update(EAST, 0, POINTS, 1);
		if (i % 2)
			capture_all(EAST);
		read_all(NORTH);
		if (i / 2)
			read_all(WEST);
		assert_true(apply(EAST, false));
		assert_int_equal(m.sides[EAST].rows[0].values[POINTS], 5);
		update(EAST, 0, VISITS, 1);
		settle();
		expect(0, POINTS, 106);
		end_model();
	}
}

/* NORTH is read first, so WEST's increment decides the cell. EAST's older value
 * cannot be told from a decrement. */
static void test_a_contradicted_counter_is_journaled(void **state)
{
	join(false, POINTS, 5, 100);
	assert_false(apply(NORTH, false));
	read_all(NORTH);
	update(WEST, 0, POINTS, 1);
	capture_all(WEST);
	update(EAST, 0, VISITS, 1);
	settle();
	expect(0, POINTS, 105);
	assert_int_equal(count_journaled(0, POINTS, 6), 1);
	end_model();
}

/* All sides update the row concurrently, before or after the sum arrives. */
static void test_a_kept_base_does_not_repeat_the_sum(void **state)
{
	for (int i = 0; i < 8; i++) {
		const int field = i % 2 ? POINTS : VISITS;

		join(true, POINTS, 5, 100);
		assert_false(apply(NORTH, false));
		update(WEST, 0, POINTS, 3);
		capture_all(WEST);
		read_all(NORTH);
		for (int round = 0; round < 2; round++) {
			for (uint32_t id = 1; id <= N_SIDES; id++) {
				if (i & (2 << round))
					(void)apply(id, false);
				update(id, 0, field, 1);
				capture_all(id);
			}
		}
		settle();
		expect(0, POINTS, field == POINTS ? 114 : 108);
		expect(0, VISITS, field == POINTS ? 0 : 6);
		end_model();
	}
}

/* WEST's increment is withheld before the feature version rises. Then one side
 * increments with a before image, or updates another column without one. */
static void test_an_upgrade_counts_an_increment_once(void **state)
{
	for (int i = 0; i < 4; i++) {
		const bool is_counted = i / 2;

		join(false, POINTS, 5, 100);
		m.rig.level = LEVEL_DEPLOYS - 1;
		update_and_deliver(WEST, VISITS, 1);
		update_and_deliver(WEST, POINTS, 1);
		m.rig.level = LEVEL_DEPLOYS;
		m.has_before = is_counted;
		update_and_deliver(i % 2 ? WEST : EAST,
				   is_counted ? POINTS : VISITS, 2);
		m.has_before = false;
		update_and_deliver(WEST, VISITS, 1);
		update_and_deliver(EAST, VISITS, 1);
		settle();
		expect(0, POINTS, is_counted ? 108 : 106);
		end_model();
	}
}

/* Row 0 is to get the key 1, which is free on all sides. */
static void free_key(void)
{
	m.rig.pair->policy = new_policy(
		&m.rig, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	m.rig.pair->policy->key_vs_update =
		SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_WINS;
	revise();
	for (uint32_t id = 1; id <= N_SIDES; id++) {
		m.sides[id].rows[1] = (struct record){0};
		assert_false(apply(id, false));
	}
}

static void join_before_key_change(int field)
{
	join(false, field, 5, 100);
	free_key();
}

static bool has_notice(void)
{
	return loss_next(&m.rig.kv, RIG_PAIR, &(struct loss){0});
}

/* Any side moves the row. NORTH may have been read, and a shared value may be
 * on its way to EAST. */
static void test_a_key_change_keeps_each_sides_value(void **state)
{
	for (int i = 0; i < 8 * N_SIDES; i++) {
		const int field = LABEL + i % 2;

		join_before_key_change(field);
		if (i / 2 % 2) {
			update(WEST, 0, VISITS, 1);
			capture_all(WEST);
		}
		if (i / 4 % 2) {
			read_next(NORTH);
			capture_all(NORTH);
		}
		change_key_of(1 + (uint32_t)i / 8, 0, 1);
		capture_all(1 + (uint32_t)i / 8);
		settle();
		expect(1, field, field == LABEL ? 5 : 105);
		if (field == LABEL)
			assert_true(count_journaled(0, LABEL, 100) ||
				    count_journaled(1, LABEL, 100));
		assert_false(has_notice());
		end_model();
	}
}

/* EAST moves the row before WEST's value arrives, which then misses it. */
static void test_a_key_change_keeps_withheld_increments(void **state)
{
	join_before_key_change(POINTS);
	update(WEST, 0, VISITS, 1);
	update(WEST, 0, POINTS, 1);
	capture_all(WEST);
	update(EAST, 0, POINTS, 2);
	change_key_of(EAST, 0, 1);
	capture_all(EAST);
	deliver_all();
	update(EAST, 1, VISITS, 1);
	settle();
	expect(1, POINTS, 108);
	end_model();
}

/* Reports row 0, and nothing else. */
static void read_first(uint32_t id)
{
	read_next(id);
	capture_all(id);
}

/* One statement gives row 0 the key 1 and this label. */
static void move_and_write(uint32_t id, int64_t label)
{
	m.sides[id].rows[0].values[LABEL] = label;
	change_key_of(id, 0, 1);
	capture_all(id);
}

static void test_a_key_change_that_writes_hides_no_own_value(void **state)
{
	for (int i = 0; i < 6; i++) {
		join_before_key_change(LABEL);
		if (i / 2 == 1)
			read_first(WEST);
		if (i / 2 == 2)
			update(WEST, 0, VISITS, 1);
		deliver_all();
		move_and_write(i % 2 ? EAST : WEST, 7);
		settle();
		expect(1, LABEL, 7);
		assert_int_equal(count_journaled(1, LABEL, 100), 1);
		assert_false(has_notice());
		end_model();
	}
}

/* NORTH has added the column, in which the others have a value or none. */
static void test_a_key_change_that_writes_hides_no_shared_value(void **state)
{
	for (int64_t shared = 0; shared <= 5; shared += 5) {
		share(false, LABEL, shared);
		migrate(NORTH);
		free_key();
		move_and_write(NORTH, 7);
		settle();
		expect(1, LABEL, shared ? shared : 7);
		assert_int_equal(count_journaled(1, LABEL, 7), shared != 0);
		assert_false(has_notice());
		end_model();
	}
}

/* NORTH applies WEST's update before it joins, and EAST does so later. */
static void update_before_join(void)
{
	share(false, LABEL, 5);
	free_key();
	update(WEST, 0, VISITS, 1);
	capture_all(WEST);
	assert_true(apply(NORTH, false));
}

static void test_a_key_change_of_a_row_in_flight_is_not_silent(void **state)
{
	for (int i = 0; i < 4; i++) {
		const bool is_read = i % 2;

		update_before_join();
		join_north(LABEL, 100);
		assert_false(apply(NORTH, false));
		if (is_read)
			log_row(NORTH, 0, TXN_BACKFILL,
				(struct change_row){.op = CHANGE_PATCH,
						    .is_early = true});
		capture_all(NORTH);
		m.rig.level = i / 2 ? LEVEL_DEPLOYS - 1 : LEVEL_DEPLOYS;
		move_and_write(WEST, 5);
		settle();
		expect(1, LABEL, 5);
		assert_int_equal(count_journaled(1, LABEL, 100), i < 2);
		assert_false(has_notice());
		end_model();
	}
}

/* Row 2 gets the key of row 0, whose value is still on its way to WEST. */
static void test_a_key_change_to_a_reused_key_is_not_silent(void **state)
{
	for (int is_read = 0; is_read < 2; is_read++) {
		join(false, LABEL, 0, 9);
		m.sides[NORTH].rows[2].values[LABEL] = 100;
		free_key();
		read_first(WEST);
		for (int key = 0; key <= 2 * is_read; key++)
			read_first(NORTH);
		delete_or_insert(WEST, 0);
		change_key_of(WEST, 2, 0);
		capture_all(WEST);
		settle();
		assert_int_equal(count_journaled(0, LABEL, 100), is_read);
		assert_int_equal(has_notice(), !is_read);
		end_model();
	}
}

/* EAST inserts the key to which WEST or NORTH moves the row. */
static void test_a_key_change_to_a_taken_key_is_not_silent(void **state)
{
	for (int i = 0; i < 3; i++) {
		const bool is_read = i > 0;

		join_before_key_change(LABEL);
		if (is_read)
			read_first(NORTH);
		delete_or_insert(EAST, 1);
		capture_all(EAST);
		move_and_write(i < 2 ? WEST : NORTH, i < 2 ? 5 : 100);
		settle();
		assert_int_equal(count_journaled(1, LABEL, 100), is_read);
		assert_int_equal(has_notice(), !is_read);
		end_model();
	}
}

/* Any side moves the row, which may be in flight or meet an insert. A sharing
 * side also writes the column. */
static void test_an_added_column_raises_no_notice(void **state)
{
	for (int i = 0; i < 3 * N_SIDES; i++) {
		const uint32_t id = 1 + (uint32_t)i % N_SIDES;

		update_before_join();
		if (i / N_SIDES)
			settle();
		migrate(NORTH);
		if (i / N_SIDES == 2) {
			delete_or_insert(1 + id % N_SIDES, 1);
			capture_all(1 + id % N_SIDES);
		}
		move_and_write(id, id == NORTH ? 0 : 7);
		if (id != NORTH)
			update(id, 1, LABEL, 8);
		settle();
		assert_false(has_notice());
		end_model();
	}
}

/* WEST has added the column earlier, and so must be read although it is empty.
 */
static void test_an_empty_column_raises_no_notice(void **state)
{
	for (uint32_t id = 1; id <= N_SIDES; id++) {
		begin_model(false);
		m.sides[WEST].has_columns = true;
		migrate_with_earlier(EAST);
		free_key();
		update(id, 0, VISITS, 1);
		move_and_write(id, 0);
		update(id, 1, VISITS, 1);
		settle();
		assert_false(has_notice());
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end_model();
	}
}

static unsigned draw(unsigned n)
{
	m.random = m.random * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(m.random >> 33) % n;
}

enum { OWN_LABEL = 2, STEPS_MAX = 120, LABELS_MAX = STEPS_MAX + 3 };

/* Sets is_due for each label of row 0, unless a later write follows it on the
 * side that wrote it, or replaces it on a side that has it. */
static void write_at_random(bool *is_due)
{
	int64_t last[N_SIDES + 1] = {[NORTH] = OWN_LABEL};
	int64_t next = OWN_LABEL + 1;

	for (unsigned steps = draw(STEPS_MAX); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const unsigned step = draw(24);

		if (step < 1) {
			is_due[m.sides[id].rows[0].values[LABEL]] = false;
			is_due[last[id]] = false;
			is_due[next] = true;
			last[id] = next;
			update(id, 0, LABEL, next++);
		} else if (step < 4) {
			update(id, 0, VISITS, 1);
		} else if (step < 14) {
			capture(id);
		} else if (step < 23) {
			apply(id, !draw(5));
		} else {
			read_next(id);
		}
	}
}

/* Returns -1 if the version has no label. */
static int64_t label_of(struct bytes version)
{
	struct value values[N_FIELDS] = {0};
	struct change c;

	assert_int_equal(change_decode(version, &c), 0);
	assert_int_equal(change_values(&c, values), 0);
	return value_is_told(&values[LABEL]) ? values[LABEL].i64 : -1;
}

/* In a merge by column, either version's label can lose. */
static bool has_lost_conflict(int64_t label)
{
	struct ledger_conflict c = {0};

	while (ledger_next_conflict(&m.rig.kv, c.id + 1, &c)) {
		const struct bytes winner =
			c.is_a_winner ? c.a.change : c.b.change;
		const int64_t kept = label_of(c.result.len ? c.result : winner);

		if (kept >= 0 && kept != label &&
		    (label_of(c.a.change) == label ||
		     label_of(c.b.change) == label))
			return true;
	}
	return false;
}

static void test_each_label_is_kept_or_journaled(void **state)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		bool is_due[LABELS_MAX] = {false, true, seed / 2 % 2};

		join(seed % 2, LABEL, 1, is_due[OWN_LABEL] ? OWN_LABEL : 0);
		for (uint32_t id = 1; id <= N_SIDES; id++)
			m.sides[id].is_in_doubt = true;
		m.random = seed;
		write_at_random(is_due);
		settle();
		const int64_t kept = m.sides[WEST].rows[0].values[LABEL];

		expect(0, LABEL, kept);
		for (int64_t label = 1; label < LABELS_MAX; label++)
			if (is_due[label] && label != kept &&
			    !has_lost_conflict(label))
				fail_msg("seed %d loses the label %d",
					 (int)seed, (int)label);
		end_model();
	}
}

/* Returns the sum of the increments. Only the sharing sides make any, and only
 * before the readers start. */
static int64_t count_at_random(bool is_reading)
{
	int64_t sum = 0;

	for (unsigned steps = draw(STEPS_MAX / 2); steps > 0; steps--) {
		const uint32_t id = 1 + draw(is_reading ? N_SIDES : EAST);
		const unsigned step = draw(16);

		if (step < 2 && !is_reading) {
			update(id, 0, POINTS, 1);
			sum++;
		} else if (step < 4) {
			update(id, 0, VISITS, 1);
		} else if (step < 10) {
			capture(id);
		} else if (step < 13 && (is_reading || !draw(4))) {
			apply(id, !draw(5));
		} else if (is_reading) {
			read_next(id);
		}
	}
	return sum;
}

static void test_each_withheld_increment_counts_once(void **state)
{
	for (uint64_t seed = 1; seed <= 2 * (uint64_t)SEEDS; seed++) {
		join(seed > SEEDS, POINTS, 5, 100);
		m.random = seed;
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		const int64_t sum = 105 + count_at_random(false);

		capture_all(WEST);
		capture_all(EAST);
		(void)count_at_random(true);
		settle();
		if (m.sides[WEST].rows[0].values[POINTS] != sum)
			fail_msg("seed %d ends with %d instead of %d",
				 (int)seed,
				 (int)m.sides[WEST].rows[0].values[POINTS],
				 (int)sum);
		expect(0, POINTS, sum);
		end_model();
	}
}

/* All sides increment both counters throughout the backfill. They catch up
 * after every few updates, because a row remembers only eight earlier versions.
 */
static void count_on_all_sides(int64_t *sums)
{
	enum { UPDATES_IN_FLIGHT = 5 };
	int n_updates = 1;

	for (unsigned steps = draw(STEPS_MAX); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const unsigned step = draw(20);

		if (step < 3) {
			const int field = step ? POINTS : VISITS;

			if (n_updates++ % UPDATES_IN_FLIGHT == 0)
				deliver_all();
			update(id, 0, field, 1);
			sums[field]++;
		} else if (step < 11) {
			capture(id);
		} else if (step < 18) {
			apply(id, !draw(5));
		} else {
			read_next(id);
		}
	}
}

static void test_a_kept_base_counts_each_increment_once(void **state)
{
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		int64_t sums[N_FIELDS] = {[VISITS] = 1, [POINTS] = 105};

		join(true, POINTS, 5, 100);
		m.random = seed;
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		count_on_all_sides(sums);
		settle();
		const int64_t *found = m.sides[WEST].rows[0].values;

		if (found[POINTS] != sums[POINTS] ||
		    found[VISITS] != sums[VISITS])
			fail_msg("seed %d is off by %d points and %d visits",
				 (int)seed, (int)(found[POINTS] - sums[POINTS]),
				 (int)(found[VISITS] - sums[VISITS]));
		expect(0, POINTS, sums[POINTS]);
		expect(0, VISITS, sums[VISITS]);
		end_model();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_write_reaches_the_other_sharing_side),
		cmocka_unit_test(test_the_joining_side_keeps_its_values),
		cmocka_unit_test(test_a_write_and_an_own_value_conflict),
		cmocka_unit_test(test_the_later_of_two_concurrent_updates_wins),
		cmocka_unit_test(
			test_a_before_image_shows_the_other_sides_write),
		cmocka_unit_test(
			test_the_winner_of_a_conflict_hides_no_own_value),
		cmocka_unit_test(test_a_losing_version_keeps_its_write),
		cmocka_unit_test(test_no_side_undoes_an_increment),
		cmocka_unit_test(test_a_kept_base_counts_equal_increments),
		cmocka_unit_test(test_a_restored_row_gets_the_write),
		cmocka_unit_test(
			test_the_joining_side_writes_after_it_was_read),
		cmocka_unit_test(test_each_label_is_kept_or_journaled),
		cmocka_unit_test(test_a_late_shared_value_is_no_decrement),
		cmocka_unit_test(test_each_withheld_increment_counts_once),
		cmocka_unit_test(test_a_contradicted_counter_is_journaled),
		cmocka_unit_test(test_a_kept_base_does_not_repeat_the_sum),
		cmocka_unit_test(test_a_kept_base_counts_each_increment_once),
		cmocka_unit_test(test_an_upgrade_counts_an_increment_once),
		cmocka_unit_test(test_a_key_change_keeps_each_sides_value),
		cmocka_unit_test(test_a_key_change_keeps_withheld_increments),
		cmocka_unit_test(
			test_a_key_change_that_writes_hides_no_own_value),
		cmocka_unit_test(
			test_a_key_change_that_writes_hides_no_shared_value),
		cmocka_unit_test(
			test_a_key_change_of_a_row_in_flight_is_not_silent),
		cmocka_unit_test(
			test_a_key_change_to_a_reused_key_is_not_silent),
		cmocka_unit_test(
			test_a_key_change_to_a_taken_key_is_not_silent),
		cmocka_unit_test(test_an_added_column_raises_no_notice),
		cmocka_unit_test(test_an_empty_column_raises_no_notice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
