/* The budget of a connection, by the times at which requests arrive: never
 * exceeded, also across a fail-over, and used while work waits. */
#include <stdio.h>
#include <stdlib.h>

#include "base/thread.h"
#include "tests/e2e/api_rig.h"

enum { LIMIT = 50, SPAN_US = 1000000, ROWS = 250, SPANS = 3 };

static void test_limit_is_kept_and_used(void **state)
{
	struct api_rig r;

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_sync(&r, (struct api_words){.connection = "limit: 50/1s"});

	api_rig_insert(&r, 0, ROWS);
	api_rig_wait_records(&r, 10);
	int64_t begin_us = thread_now_us();
	api_rig_wait_records(&r, 10 + SPANS * LIMIT);
	int64_t end_us = thread_now_us();
	stage_restart_owner(r.stage, API_TASK);
	api_rig_wait_equal(&r);

	size_t n_sent = mock_requests_between(r.mock, begin_us, end_us);
	size_t n_allowed = (size_t)((end_us - begin_us) * LIMIT / SPAN_US);
	assert_in_range(mock_busiest(r.mock, SPAN_US), 1, LIMIT);
	assert_in_range(n_sent, n_allowed * 9 / 10, SIZE_MAX);
	assert_int_equal(mock_truth(r.mock).n_created, ROWS);
	api_rig_finish(&r);
}

/* Comparisons of all ids keep the owner busy, while each node reads the table.
 */
static void test_readers_on_other_nodes_share_the_limit(void **state)
{
	struct api_rig r;
	char words[FLEET_PATH_MAX + 64];

	api_rig_open(&r, SIDE_SQLITE, API_BY_ONCE);
	api_rig_insert(&r, 0, 20);
	api_rig_sync(
		&r, (struct api_words){.connection = "limit: 50/1s",
				       .table = {"deleted: { compare: 1ms }"}});
	api_rig_wait_equal(&r);

	for (unsigned i = 0; i < 3; i++) {
		(void)snprintf(words, sizeof words,
			       "sync compare pair --endpoint %s #",
			       fleet_url(r.stage->fleet, i));
		struct acts_said said =
			acts_synodctl(r.stage, SYNODCTL_PATH, words);

		assert_int_equal(said.code, 0);
		free(said.text);
	}

	assert_in_range(mock_busiest(r.mock, SPAN_US), LIMIT / 2, LIMIT);
	api_rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_limit_is_kept_and_used),
		cmocka_unit_test(test_readers_on_other_nodes_share_the_limit),
	};

	return cmocka_run_group_tests_name("e2e.api_limit", tests, NULL, NULL);
}
