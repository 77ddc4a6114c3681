/* Apply: does the target give new rows numbers of its own? */
#include "apply_rig.h"

#include "connectors/common/constraint/key_ranges.h"
#include "tests/unit/unit.h"

enum { SECOND = 1000 * 1000 };

static struct {
	int n, n_asked;
	const char *table;
} unparted;

static int look(struct apply_handle *h, struct err *e)
{
	unparted.n_asked++;
	return unparted.n ? numbers_tell(unparted.table, "each side numbers id",
					 unparted.n, e)
			  : 0;
}

/* Some seconds later. */
static void wait_a_moment(struct rig *r)
{
	r->now_us += 6 * SECOND;
	rig_steps(r, 5);
}

static void test_numbers_are_looked_after(void **state)
{
	static struct rig r;

	rig_open(&r, RIG_TWO_WAY);
	r.connector.apply.sql.check_key_ranges = look;
	unparted.n = 2;
	unparted.table = "item";
	wait_a_moment(&r);
	assert_int_equal(r.problem.code, ERR_EXISTS);
	assert_string_equal(r.problem.text,
			    "table item and 1 more: each side numbers id");
	assert_contains(r.hint, "connection setup NAME --sql");
	assert_int_equal(apply_state(r.apply), TASK_RUNNING);
	/* Not with each step. */
	int n = unparted.n_asked;
	rig_steps(&r, 100);
	assert_int_equal(unparted.n_asked, n);
	unparted.table = "other";
	wait_a_moment(&r);
	assert_contains(r.problem.text, "other");
	unparted.n = 0;
	wait_a_moment(&r);
	assert_int_equal(r.problem.code, 0);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_numbers_are_looked_after),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
