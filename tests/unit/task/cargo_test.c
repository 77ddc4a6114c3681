/* An apply task and rows whose large values stand apart (proto/cargo.h). */
#include <string.h>

#include "apply_rig.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { LARGE = 5000, APART = 100 };

static void begin(struct rig *r, uint32_t sync_id)
{
	rig_open(r, sync_id);
	r->spec.level = LEVEL_CARGO;
	r->spec.apart_min = APART;
	r->text_bytes = LARGE;
	rig_restart(r);
}

static void test_a_large_value_is_written_whole(void **state)
{
	static struct rig r;

	begin(&r, RIG_ONE_WAY);
	RIG_TXN(&r, 3, 7);
	assert_true(r.log[3].changes.len < LARGE);
	rig_steps(&r, 3);
	assert_int_equal(r.n_keys, 1);
	assert_int_equal(r.written_bytes, LARGE);
	assert_int_equal(r.n_fetched, 1);
	rig_close(&r);
}

/* The log has it already. */
static void test_a_letter_only_names_a_large_value(void **state)
{
	static struct rig r;

	begin(&r, RIG_ONE_WAY);
	RIG_TXN(&r, 3, 7);
	r.refused_key = 7;
	rig_steps(&r, 3);
	assert_int_equal(r.n_proposed, 1);
	Synod__Command__Command *x = rig_command(&r, 0);
	assert_int_equal(x->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DEAD_LETTER);
	assert_true(x->dead_letter->change.len < APART);
	assert_int_equal(r.n_brought, 0);
	synod__command__command__free_unpacked(x, NULL);
	rig_close(&r);
}

/* What the target has instead nobody else may have. */
static void test_a_difference_brings_what_is_there(void **state)
{
	static struct rig r;

	begin(&r, RIG_TWO_WAY);
	rig_txn(&r, &(struct rig_txn){.index = 3,
				      .keys = (const int64_t[]){7},
				      .n = 1,
				      .op = CHANGE_READ});
	r.differing_key = 7;
	r.there_bytes = LARGE - 1;
	rig_steps(&r, 3);
	assert_int_equal(r.n_proposed, 1);
	Synod__Command__Command *x = rig_command(&r, 0);
	assert_int_equal(x->body_case,
			 SYNOD__COMMAND__COMMAND__BODY_DIFFERENCE);
	assert_true(x->difference->change.len < APART);
	assert_true(x->difference->existing.len < APART);
	assert_int_equal(r.n_brought, 1);
	synod__command__command__free_unpacked(x, NULL);
	rig_close(&r);
}

/* What a client library keeps of a large row goes with its connection. */
static void test_the_room_of_a_large_row_is_given_back(void **state)
{
	static struct rig r;

	begin(&r, RIG_ONE_WAY);
	r.text_bytes = 150000;
	RIG_TXN(&r, 3, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16,
		17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32,
		33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48,
		49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60);
	rig_steps(&r, 3);
	assert_int_equal(r.n_keys, 60);
	size_t n_opened = r.n_opened;
	r.now_us += (int64_t)TASK_LARGE_MS * 1000;
	rig_steps(&r, 3);
	assert_int_equal(r.n_opened, n_opened + 1);
	RIG_TXN(&r, 4, 70);
	rig_steps(&r, 3);
	assert_int_equal(r.n_keys, 61);
	rig_close(&r);
}

/* The target lost its last transactions, and nobody keeps so much. */
static void test_a_forgotten_value_is_an_error_that_says_so(void **state)
{
	static struct rig r;

	begin(&r, RIG_ONE_WAY);
	RIG_TXN(&r, 3, 7);
	cargo_list_cut(&r.cargo, 0);
	rig_steps(&r, 3);
	assert_int_equal(r.n_keys, 0);
	assert_int_equal(r.problem.code, ERR_NOTFOUND);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_large_value_is_written_whole),
		cmocka_unit_test(test_a_letter_only_names_a_large_value),
		cmocka_unit_test(test_a_difference_brings_what_is_there),
		cmocka_unit_test(test_the_room_of_a_large_row_is_given_back),
		cmocka_unit_test(
			test_a_forgotten_value_is_an_error_that_says_so),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
