/* What frameworks and administrators have made a habit of, each on a small
 * table: both sides end as the application expects them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

#define ALL "    between: [a, b]\n    tables: all\n"

static void load(struct rig *r, const char *lines)
{
	stage_define_pair(&r->stage, &r->a, &r->b, lines);
	stage_wait_equal(&r->stage, &r->a, &r->b,
			 "SELECT id FROM t ORDER BY id");
	stage_wait_running(&r->stage);
}

static void test_moments_keep_the_form_of_their_column(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_SQLITE, SIDE_POSTGRES);
	link_once(&r.a,
		  "CREATE TABLE t (id INT PRIMARY KEY, sequelize DATETIME, "
		  "django DATETIME, iso DATETIME, prisma DATETIME);"
		  "INSERT INTO t VALUES (1, '2026-12-24 04:28:24.738 +00:00', "
		  "'2026-12-24 04:28:24.738120', '2026-12-24T04:28:24.738Z', "
		  "1798086504738)");
	link_once(&r.b,
		  "CREATE TABLE t (id int PRIMARY KEY, sequelize timestamptz, "
		  "django timestamptz, iso timestamp, prisma timestamp)");
	load(&r, ALL);
	link_once(&r.b, "UPDATE t SET sequelize = sequelize + '262 ms', iso = "
			"prisma + '2 ms', prisma = iso + '1 ms'");
	acts_wait_number(
		&r.stage, &r.a,
		"SELECT count(*) FROM t WHERE sequelize = '2026-12-24 "
		"04:28:25.000 +00:00' AND django = '2026-12-24 "
		"04:28:24.738120' AND iso = '2026-12-24T04:28:24.740Z' AND "
		"prisma = 1798086504739",
		1);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_moments_keep_the_form_of_their_column),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
