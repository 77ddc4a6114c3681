/* Fields that belong to one connection: west's name, anybody's note. */

#include "ledger_pair.h"
#include "tests/unit/unit.h"

static int setup(void **state)
{
	struct rig *r;
	int rc = pair_setup(state);

	r = *state;
	r->pair->tables[0]->fields[1]->authority_id = WEST;
	return rc;
}

/* The row 1 from one name and note to others. */
static uint64_t update(struct rig *r, uint32_t id, struct two from,
		       struct two to)
{
	return put_update(r, id, &from, to, 100);
}

/* What the entry sends there, as name * 100 + note; -1: nothing. */
static int64_t got(struct rig *r, uint64_t index, uint32_t id)
{
	struct change c;
	struct rig_row row;
	bool has_note;

	if (rig_delivered(r, index, id, 1, &c) == 0)
		return -1;
	rig_decode(&c, &row, &has_note);
	return row.uid * 100 + row.note;
}

static void test_a_strangers_write_is_put_back(void **state)
{
	struct rig *r = *state;
	uint64_t i = update(r, EAST, TWO(5, 6), TWO(7, 6));

	assert_int_equal(got(r, i, WEST), -1);
	assert_int_equal(got(r, i, EAST), 506);
	struct ledger_conflict c = first_conflict(r);
	assert_string_equal(conflict_kind_name(c.kind), "authority");
	echo(r, EAST, i);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_the_rest_of_the_change_travels(void **state)
{
	struct rig *r = *state;
	uint64_t i = update(r, EAST, TWO(5, 6), TWO(7, 8));

	assert_int_equal(got(r, i, WEST), 508);
	assert_int_equal(got(r, i, EAST), 508);
	/* It is no head of east's: what east does next is laid over it. */
	uint64_t k = update(r, EAST, TWO(7, 8), TWO(7, 9));
	assert_int_equal(got(r, k, WEST), 509);
	assert_int_equal(got(r, k, EAST), 509);
}

static void test_the_authority_writes_as_ever(void **state)
{
	struct rig *r = *state;
	uint64_t i = update(r, WEST, TWO(5, 6), TWO(7, 6));

	assert_int_equal(got(r, i, EAST), 706);
	assert_int_equal(got(r, i, WEST), -1);
	assert_int_equal(figures(r).n_conflicts, 0);
}

#define PAIR(test) cmocka_unit_test_setup_teardown(test, setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PAIR(test_a_strangers_write_is_put_back),
		PAIR(test_the_rest_of_the_change_travels),
		PAIR(test_the_authority_writes_as_ever),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
