/* What a MySQL session does without a server. */
#include "connectors/mysql/session.h"

#include "tests/unit/unit.h"

/* A failed rollback closes the session of an apply task, which may still look
 * up rows before it reconnects. */
static void test_closed_session_reports_a_lost_connection(void **state)
{
	struct my_session session = {.is_broken = true};
	struct err e = {0};

	my_session_close(&session);
	assert_int_equal(my_session_run(&session, "SELECT 1", &e), ERR_NETWORK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_closed_session_reports_a_lost_connection),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
