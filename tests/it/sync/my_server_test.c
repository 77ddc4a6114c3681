/* The throw-away server does what its header says: without it, no other test of
 * MariaDB means anything. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "bench/my_server.h"

static void test_my_server_survives_a_crash(void **state)
{
	struct my_server *s = NULL;
	char text[MY_SERVER_TEXT_MAX];
	struct err e;

	if (my_server_open(&s, NULL, &e))
		fail_msg("%s", e.text);
	assert_int_equal(my_server_run(s, NULL,
				       "create database d; create table d.t "
				       "(id int primary key); insert into d.t "
				       "values (7)",
				       &e),
			 0);
	assert_int_equal(my_server_text(s, "d",
					"select concat_ws(',', @@log_bin, "
					"@@binlog_format, @@binlog_row_image, "
					"@@binlog_row_metadata)",
					text, &e),
			 0);
	assert_string_equal(text, "ON,ROW,FULL,FULL");
	assert_int_equal(my_server_crash(s, &e), 0);
	assert_int_equal(my_server_text(s, "d", "select 1", text, &e),
			 ERR_NETWORK);
	if (my_server_start(s, NULL, &e))
		fail_msg("%s", e.text);
	assert_int_equal(my_server_text(s, "d", "select id from t", text, &e),
			 0);
	assert_string_equal(text, "7");
	assert_int_equal(my_server_stop(s, &e), 0);
	if (my_server_start(s, "binlog-row-image=MINIMAL", &e))
		fail_msg("%s", e.text);
	assert_int_equal(
		my_server_text(s, "d", "select @@binlog_row_image", text, &e),
		0);
	assert_string_equal(text, "MINIMAL");
	assert_int_equal(my_server_run(s, "d", "insert into t values (7)", &e),
			 ERR_DATA);
	my_server_close(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_my_server_survives_a_crash),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
