/* Apply: where a target may commit within a group, and how many such places it
 * gets. */
#include "apply_rig.h"

#include "tests/unit/unit.h"

enum { ENTRY_ROWS = 600, ENTRIES = 6 };

static void add_change(struct rig *r, uint64_t index, enum change_op op,
		       int64_t key)
{
	rig_txn(r, &(struct rig_txn){.index = index,
				     .keys = &key,
				     .n = 1,
				     .op = op,
				     .is_insert = op == CHANGE_PUT});
}

/* The delete is left out, so row 7 is wrong until the insert is written. */
static void test_no_commit_between_a_delete_and_its_insert(void **state)
{
	struct rig *r = *state;

	add_change(r, 3, CHANGE_PUT, 1);
	add_change(r, 4, CHANGE_DELETE, 7);
	add_change(r, 5, CHANGE_PUT, 2);
	add_change(r, 6, CHANGE_PUT, 7);
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1, 2, 7);
	assert_true(r->last.rows[0].is_end);
	assert_false(r->last.rows[1].is_end);
	assert_true(r->last.rows[2].is_end);
}

static size_t n_target_sessions;

static size_t count_sessions(const struct apply_handle *h)
{
	return n_target_sessions;
}

/* Each entry is larger than the task's first group. */
static uint64_t end_of_first_group(struct rig *r, size_t n_sessions)
{
	int64_t keys[ENTRY_ROWS];

	n_target_sessions = n_sessions;
	r->connector.apply.pacing.count_sessions = count_sessions;
	for (int64_t i = 0; i < ENTRIES; i++) {
		for (int64_t j = 0; j < ENTRY_ROWS; j++)
			keys[j] = 1 + i * ENTRY_ROWS + j;
		rig_txn(r, &(struct rig_txn){.index = 3 + (uint64_t)i,
					     .keys = keys,
					     .n = ENTRY_ROWS,
					     .op = CHANGE_PUT});
	}
	rig_steps(r, 5);
	assert_true(r->n_writes > 0);
	return r->writes[0].to;
}

static void test_one_session_gets_one_full_entry(void **state)
{
	assert_int_equal(end_of_first_group(*state, 1), 3);
}

static void test_each_session_gets_an_entry(void **state)
{
	assert_int_equal(end_of_first_group(*state, 4), 6);
}

static struct {
	struct rig *rig;
	struct connector_apply whole;
	uint64_t n_counted; /* before the second write */
} partial;

/* The first write commits only two rows. */
static int write_partially(struct apply_handle *h, const struct apply_group *g,
			   struct apply_rejects *rejects, struct err *e)
{
	struct apply_group part = *g;

	partial.n_counted = partial.rig->counted.n;
	if (partial.rig->n_writes)
		return partial.whole.submit(h, g, rejects, e);
	assert_int_equal(g->n, 3);
	part.n = 2;
	part.to_index = g->rows[1].index;
	assert_int_equal(partial.whole.submit(h, &part, rejects, e), 0);
	return err_set(e, ERR_CLOSED, "only a part was committed");
}

static void test_a_committed_part_is_counted(void **state)
{
	struct rig *r = partial.rig = *state;

	partial.whole = r->connector.apply;
	r->connector.apply.submit = write_partially;
	for (int64_t key = 1; key <= 3; key++)
		add_change(r, 2 + (uint64_t)key, CHANGE_PUT, key);
	rig_steps(r, 10);
	assert_int_equal(r->n_writes, 2);
	assert_int_equal(partial.n_counted, 2);
	assert_int_equal(r->counted.n, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_no_commit_between_a_delete_and_its_insert),
		TEST(test_one_session_gets_one_full_entry),
		TEST(test_each_session_gets_an_entry),
		TEST(test_a_committed_part_is_counted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
