/* Fields that belong to one connection: west's name, anybody's note. */

#include "ledger_pair.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static int setup(void **state)
{
	struct rig *r;
	int rc = pair_setup(state);

	r = *state;
	r->pair->tables[0]->fields[1]->authority_id = WEST;
	return rc;
}

/* The row 1 from one name and note to others. */
static uint64_t update(struct rig *r, uint32_t id, const int64_t from[2],
		       const int64_t to[2])
{
	const struct value was[] = {int_value(1), int_value(from[0]),
				    int_value(from[1])};
	const struct value now[] = {int_value(1), int_value(to[0]),
				    int_value(to[1])};
	struct value_buf key = {0};
	struct change_writer w;

	change_writer_init(&w);
	change_key(&key, now, 1);
	change_begin(&w, TXN_LOCAL, 100);
	change_add(&w, &(struct change_row){.op = CHANGE_PUT,
					    .table_id = 1,
					    .key = {key.data, key.len},
					    .values = now,
					    .n_values = 3,
					    .before = was});
	change_end(&w);
	assert_true(rig_batch(r, id, &w));
	change_writer_free(&w);
	value_buf_free(&key);
	return r->index;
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

#define FROM(...) ((const int64_t[2]){__VA_ARGS__})

static void test_a_strangers_write_is_put_back(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;
	uint64_t i = update(r, EAST, FROM(5, 6), FROM(7, 6));

	assert_int_equal(got(r, i, WEST), -1);
	assert_int_equal(got(r, i, EAST), 506);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_string_equal(conflict_kind_name(c.kind), "authority");
	echo(r, EAST, i);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_the_rest_of_the_change_travels(void **state)
{
	struct rig *r = *state;
	uint64_t i = update(r, EAST, FROM(5, 6), FROM(7, 8));

	assert_int_equal(got(r, i, WEST), 508);
	assert_int_equal(got(r, i, EAST), 508);
	/* It is no head of east's: what east does next is laid over it. */
	uint64_t k = update(r, EAST, FROM(7, 8), FROM(7, 9));
	assert_int_equal(got(r, k, WEST), 509);
	assert_int_equal(got(r, k, EAST), 509);
}

static void test_the_authority_writes_as_ever(void **state)
{
	struct rig *r = *state;
	uint64_t i = update(r, WEST, FROM(5, 6), FROM(7, 6));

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
