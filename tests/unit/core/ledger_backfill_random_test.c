/* Random interleavings of migrations, writes and backfills in the model of
 * backfill_model.h. SYNOD_SEEDS sets the number of runs. */
#include <stdlib.h>
#include <string.h>

#include "backfill_model.h"
#include "tests/unit/unit.h"

static unsigned draw(unsigned n)
{
	m.random = m.random * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(m.random >> 33) % n;
}

/* Each label has one writer, so that its last value is known. */
static void write_at_random(uint32_t id, struct record *expected, bool deletes)
{
	const int key = (int)draw(N_ROWS);
	const int field = m.sides[id].has_columns ? 1 + (int)draw(3) : VISITS;

	if (deletes && (!m.sides[id].rows[key].is_there || !draw(4))) {
		delete_or_insert(id, key);
	} else if (field != LABEL) {
		update(id, key, field, 1);
		expected[key].values[field]++;
	} else if (deletes || key == (int)id) {
		expected[key].values[LABEL] = m.now_us + 1;
		update(id, key, LABEL, m.now_us + 1);
	}
}

static void run_at_random(struct record *expected, bool deletes)
{
	const uint32_t never_id = NORTH + draw(2); /* may be no side */

	m.rig.pair->keeps_base = !draw(2);
	m.rig.pair->policy = new_policy(
		&m.rig, SYNOD__DEFINITION__POLICY__RULE__LAST_WRITE_WINS);
	m.rig.pair->policy->is_whole = deletes && !draw(4);
	revise();
	for (uint32_t id = 1; id <= N_SIDES; id++) {
		m.sides[id].has_columns = id != never_id && !draw(3);
		m.sides[id].default_label = id;
	}
	for (unsigned steps = 20 + draw(200); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const unsigned step = draw(24);

		if (step < 4)
			write_at_random(id, expected, deletes);
		else if (step < 13)
			capture(id);
		else if (step < 19)
			apply(id, !draw(5));
		else if (step < 22)
			read_next(id);
		else if (step == 22 && !draw(4))
			m.sides[id].n_read = 0; /* as after a failover */
		else if (id != never_id && !m.sides[id].is_declared)
			migrate_with_earlier(id);
	}
	for (uint32_t id = 1; id <= N_SIDES; id++)
		if (id != never_id && !m.sides[id].is_declared)
			migrate_with_earlier(id);
	settle();
}

static uint64_t failing_seed;

static uint64_t count_seeds(void)
{
	const char *n_seeds = getenv("SYNOD_SEEDS");

	return n_seeds ? strtoull(n_seeds, NULL, 10) : SEEDS;
}

static void run_seeds(bool has_before, bool deletes)
{
	for (failing_seed = count_seeds(); failing_seed > 0; failing_seed--) {
		struct record expected[N_ROWS] = {0};

		begin_model(has_before);
		m.random = failing_seed;
		run_at_random(expected, deletes);
		if (deletes || !has_before)
			memcpy(expected, m.sides[WEST].rows, sizeof expected);
		for (int key = 0; key < N_ROWS; key++)
			for (int field = VISITS; field < N_FIELDS; field++)
				expect(key, field, expected[key].values[field]);
		end_model();
	}
}

static bool differs_on_west(int key)
{
	for (uint32_t id = EAST; id <= N_SIDES; id++)
		if (memcmp(m.sides[WEST].rows[key].values,
			   m.sides[id].rows[key].values,
			   sizeof m.sides[id].rows[key].values) != 0)
			return true;
	return false;
}

/* WEST's capture resumes at a random step, while another column is updated. */
static void run_with_gap(void)
{
	bool is_resynced[N_ROWS] = {0};

	m.sides[WEST].is_in_doubt = true;
	for (unsigned steps = draw(120); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const int key = (int)draw(N_ROWS);
		const unsigned step = draw(16);

		if (step < 4) {
			apply(id, false);
		} else if (id == WEST && !m.sides[WEST].is_resyncing) {
			if (step < 7)
				leave_gap(WEST);
		} else if (step < 9) {
			capture(id);
		} else if (step < 12) {
			read_next(id);
		} else if (step < 13) {
			update(id, key, VISITS, 1);
		} else if (id == WEST && !is_resynced[key]) {
			resync_row(WEST, key);
			is_resynced[key] = true;
		}
	}
	if (!m.sides[WEST].is_resyncing)
		leave_gap(WEST);
	settle();
	for (int key = 0; key < N_ROWS; key++)
		if (differs_on_west(key))
			resync_row(WEST, key);
	settle();
}

/* One other side has `written`, and a gap hides WEST's `hidden`. */
static void expect_kept(int key, int field, int64_t written, int64_t hidden)
{
	const int64_t value = m.sides[WEST].rows[key].values[field];

	expect(key, field, value);
	assert_true(value == written || (hidden && value == hidden));
	if (written && value != written)
		assert_true(count_journaled(key, field, written));
	if (hidden && value != hidden)
		assert_true(count_journaled(key, field, hidden));
}

static void test_a_hidden_write_is_kept_or_journaled(void **state)
{
	for (failing_seed = count_seeds(); failing_seed > 0; failing_seed--) {
		begin_model(true);
		m.random = failing_seed;
		m.sides[EAST].has_columns = draw(2);
		if (!m.sides[EAST].has_columns) {
			migrate(EAST);
			migrate(NORTH);
		}
		for (int field = LABEL; field <= POINTS; field++) {
			for (int key = 0; key < N_ROWS; key += 2) {
				if (m.sides[EAST].is_declared)
					update(EAST, key, field, 7);
				m.sides[EAST].rows[key].values[field] = 7;
			}
		}
		settle();
		if (!m.sides[NORTH].is_declared)
			declare_columns(NORTH);
		migrate_with_earlier(WEST);
		for (int field = LABEL; field <= POINTS; field++)
			for (int key = 0; key < 2; key++)
				m.sides[WEST].rows[key].values[field] = 9;
		run_with_gap();
		for (int field = LABEL; field <= POINTS; field++)
			for (int key = 0; key < N_ROWS; key++)
				expect_kept(key, field, key % 2 ? 0 : 7,
					    key < 2 ? 9 : 0);
		end_model();
	}
}

enum { UNCAPTURED = 1000 }; /* more than all captured increments of a row */

/* WEST has its own counters, and gains the column at a random step. */
static void run_with_late_side(int64_t *captured)
{
	struct database *west = &m.sides[WEST];

	m.rig.pair->keeps_base = !draw(2);
	migrate(EAST);
	migrate(NORTH);
	west->has_columns = true;
	for (int key = 1; key < N_ROWS; key += 2)
		west->rows[key].values[POINTS] = UNCAPTURED;
	for (unsigned steps = 20 + draw(200); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const int key = (int)draw(N_ROWS);
		const unsigned step = draw(24);

		if (step < 2 && m.sides[id].is_declared) {
			update(id, key, POINTS, 1);
			captured[key]++;
		} else if (step < 3) {
			update(id, key, VISITS, 1);
		} else if (step < 12) {
			capture(id);
		} else if (step < 20) {
			apply(id, !draw(5));
		} else if (step < 23) {
			read_next(id);
		} else if (!west->is_declared) {
			migrate(WEST);
		}
	}
	if (!west->is_declared)
		migrate(WEST);
	settle();
}

static bool is_uncaptured_journaled(int key, int64_t captured)
{
	size_t n = 0;

	for (int64_t i = 0; i <= captured; i++)
		n += count_journaled(key, POINTS, UNCAPTURED + i);
	return n > 0;
}

static void test_a_late_side_adds_only_its_own_counters(void **state)
{
	for (failing_seed = count_seeds(); failing_seed > 0; failing_seed--) {
		int64_t captured[N_ROWS] = {0};

		begin_model(true);
		m.random = failing_seed;
		m.sides[WEST].is_in_doubt = true;
		run_with_late_side(captured);
		for (int key = 0; key < N_ROWS; key++) {
			const bool is_added =
				m.sides[WEST].rows[key].values[POINTS] >=
				UNCAPTURED;

			expect(key, POINTS,
			       captured[key] +
				       (key % 2 && is_added ? UNCAPTURED : 0));
			if (key % 2 && !is_added)
				assert_true(is_uncaptured_journaled(
					key, captured[key]));
		}
		end_model();
	}
}

/* Each side writes each label at most once. NORTH migrates at a random step. */
static void run_with_concurrent_writes(int64_t *last)
{
	bool is_written[N_SIDES + 1][N_ROWS] = {0};

	for (unsigned steps = 20 + draw(200); steps > 0; steps--) {
		const uint32_t id = 1 + draw(N_SIDES);
		const int key = (int)draw(N_ROWS);
		const unsigned step = draw(16);

		if (step < 4 && m.sides[id].is_declared &&
		    !is_written[id][key]) {
			is_written[id][key] = true;
			last[key] = id;
			update(id, key, LABEL, id);
		} else if (step < 7) {
			if (id != EAST || !draw(4))
				capture(id);
		} else if (step < 12) {
			apply(id, !draw(5));
		} else if (step < 15) {
			read_next(id);
		} else if (!m.sides[NORTH].is_declared) {
			migrate(NORTH);
		}
	}
	settle();
}

static void test_the_last_write_wins_during_a_backfill(void **state)
{
	for (failing_seed = count_seeds(); failing_seed > 0; failing_seed--) {
		int64_t last[N_ROWS] = {0};

		begin_model(true);
		m.random = failing_seed;
		migrate(WEST);
		migrate(EAST);
		if (draw(2))
			settle();
		run_with_concurrent_writes(last);
		for (int key = 0; key < N_ROWS; key++)
			expect(key, LABEL, last[key]);
		end_model();
	}
}

static int print_seed(void **state)
{
	if (failing_seed)
		print_message("failed with SYNOD_SEEDS=%llu\n",
			      (unsigned long long)failing_seed);
	return 0;
}

static void test_no_value_and_no_increment_is_lost(void **state)
{
	run_seeds(true, false);
}

static void test_sides_converge_under_deletes_and_inserts(void **state)
{
	run_seeds(true, true);
}

static void test_sides_converge_without_before_images(void **state)
{
	run_seeds(false, true);
}

#define RANDOM_TEST(f) cmocka_unit_test_teardown(f, print_seed)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RANDOM_TEST(test_no_value_and_no_increment_is_lost),
		RANDOM_TEST(test_sides_converge_under_deletes_and_inserts),
		RANDOM_TEST(test_sides_converge_without_before_images),
		RANDOM_TEST(test_a_hidden_write_is_kept_or_journaled),
		RANDOM_TEST(test_a_late_side_adds_only_its_own_counters),
		RANDOM_TEST(test_the_last_write_wins_during_a_backfill),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
