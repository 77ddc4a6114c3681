/* An application's link to MariaDB says when its transaction is gone: what a
 * writer of a test notes as confirmed is judged as truth. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "bench/my_server.h"
#include "bench/side.h"

static void must(struct side_link *l, const char *sql)
{
	struct err e = {0};

	if (side_run(l, sql, &e))
		fail_msg("%s: %s", sql, e.text);
}

/* The server has sent the names of the columns when it meets the lock. */
static void check_refused(struct side_link *l, const char *sql)
{
	struct side_rows rows;
	int64_t number;
	struct err e = {0};

	must(l, "BEGIN");
	must(l, "INSERT INTO t VALUES (2)");
	assert_int_equal(side_query(l, sql, &rows, &e), ERR_BUSY);
	assert_non_null(strstr(e.text, "(1205)"));
	must(l, "COMMIT");
	assert_int_equal(side_number(l, "SELECT count(*) FROM t", &number, &e),
			 0);
	assert_int_equal(number, 1);
}

static void test_an_answer_that_breaks_off_is_a_failure(void **state)
{
	struct my_server *s = NULL;
	struct side_link *holder = NULL, *other = NULL;
	struct side side;
	struct err e = {0};

	if (my_server_open(&s, "innodb-lock-wait-timeout=0", &e) ||
	    my_server_run(s, NULL,
			  "CREATE DATABASE app; CREATE TABLE app.t (id INT "
			  "PRIMARY KEY); INSERT INTO app.t VALUES (1); CREATE "
			  "USER app@'%'; GRANT ALL ON app.* TO app@'%'",
			  &e))
		fail_msg("%s", e.text);
	side_mariadb(&side, "a", "app",
		     &(struct side_server){my_server_host(s), my_server_port(s),
					   "app", false});
	if (side_open(&side, &holder, &e) || side_open(&side, &other, &e))
		fail_msg("%s", e.text);
	must(holder, "BEGIN");
	must(holder, "SELECT id FROM t WHERE id = 1 FOR UPDATE");
	check_refused(other, "DELETE FROM t WHERE id = 1 RETURNING id");
	check_refused(other, "INSERT IGNORE INTO t VALUES (1) RETURNING id");
	side_hang_up(holder);
	side_hang_up(other);
	my_server_close(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_answer_that_breaks_off_is_a_failure),
	};

	return cmocka_run_group_tests_name("sync.my_side", tests, NULL, NULL);
}
