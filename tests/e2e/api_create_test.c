/* Rows become records while a tenth of the answers is lost and the owner is
 * killed: as many records as rows, in each of the ways to create. SYNOD_ROWS
 * and SYNOD_KILLS say how many. */
#include <stdlib.h>

#include "tests/e2e/api_rig.h"

static const struct faults losing = {
	.close_before = 2, .close_after = 6, .fail_after = 2, .answer_ms = 2};

/* The owner dies while its write has arrived, and that has its effect then. */
static void kill_at_write(struct api_rig *r, int first, int n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct faults holding = losing;

	api_rig_wait_records(r, (size_t)first);
	unsigned owner = stage_owner(r->stage, API_TASK);
	holding.holds_writes = 1;
	mock_switch(r->mock, holding);
	api_rig_insert(r, first, n);
	while (!mock_truth(r->mock).n_held)
		stage_nap_until(r->stage, until, "no write arrives");
	fleet_kill(r->stage->fleet, owner);
	mock_switch(r->mock, losing);
	stage_start(r->stage, owner);
}

static void kill_anywhere(struct api_rig *r, int first, int n)
{
	api_rig_insert(r, first, n);
	api_rig_wait_records(r, (size_t)first + (size_t)n / 3);
	stage_restart_owner(r->stage, API_TASK);
}

static void create(enum side_kind kind, enum api_way way)
{
	const int n_rows = (int)stage_setting("SYNOD_ROWS", 200);
	const int n_kills = (int)stage_setting("SYNOD_KILLS", 3);
	struct api_rig r;

	api_rig_open(&r, kind, way);
	api_rig_sync(&r, (struct api_words){0});
	mock_switch(r.mock, losing);

	for (int i = 0; i < n_kills; i++) {
		int first = i * n_rows / n_kills;
		(i % 2 ? kill_anywhere : kill_at_write)(
			&r, first, (i + 1) * n_rows / n_kills - first);
	}
	api_rig_wait_rest(&r);

	/* A twin that came back as a row would leave both sides equal. */
	struct mock_truth truth = mock_truth(r.mock);
	assert_int_equal(api_rig_rows(&r), n_rows);
	assert_int_equal(truth.n_created, n_rows);
	assert_int_equal(truth.n_deleted, 0);
	assert_true(truth.n_lost > 0);
	api_rig_finish(&r);
}

static void test_upsert_makes_no_twin(void **state)
{
	create(SIDE_POSTGRES, API_BY_UPSERT);
}

static void test_once_makes_no_twin(void **state)
{
	create(SIDE_SQLITE, API_BY_ONCE);
}

static void test_find_makes_no_twin(void **state)
{
	create(SIDE_SQLITE, API_BY_FIND);
}

static void test_id_makes_no_twin(void **state)
{
	create(SIDE_SQLITE, API_BY_ID);
}

static void test_mark_makes_no_twin(void **state)
{
	create(SIDE_SQLITE, API_BY_MARK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_upsert_makes_no_twin),
		cmocka_unit_test(test_once_makes_no_twin),
		cmocka_unit_test(test_find_makes_no_twin),
		cmocka_unit_test(test_id_makes_no_twin),
		cmocka_unit_test(test_mark_makes_no_twin),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.api_create", tests, NULL, NULL);
}
