/* What a change costs in the log does not depend on the number of tables. */
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { TABLES = 100, INSERTS = 5, ENTRY_BYTES_MAX = 300 };

static const char BYTES[] = "synod_capture_bytes_total{side=\"a\"}";
static const char CHANGES[] = "synod_capture_events_total{side=\"a\"}";

static void create_tables(const struct side *side)
{
	struct side_link *link = link_dial(side);

	for (int i = 0; i < TABLES; i++)
		link_mustf(link, "CREATE TABLE t%d (id BIGINT PRIMARY KEY)", i);
	side_hang_up(link);
}

static void check_entry_size(enum side_kind source)
{
	struct rig r;

	rig_open(&r, source, SIDE_SQLITE);
	create_tables(&r.a);
	create_tables(&r.b);
	rig_sync(&r, "    from: a\n    to: b\n    tables: all\n");

	for (int i = 1; i <= INSERTS; i++) {
		link_oncef(&r.a, "INSERT INTO t50 VALUES (%d)", i);
		acts_wait_number(&r.stage, &r.b, "SELECT count(*) FROM t50", i);
	}

	acts_wait_metric_from(&r.stage, CHANGES, INSERTS);
	assert_in_range(acts_metric(&r.stage, BYTES), 1,
			INSERTS * ENTRY_BYTES_MAX);
	rig_finish(&r);
}

static void test_postgres_entries_stay_small(void **state)
{
	check_entry_size(SIDE_POSTGRES);
}

static void test_mariadb_entries_stay_small(void **state)
{
	check_entry_size(SIDE_MARIADB);
}

static void test_sqlite_entries_stay_small(void **state)
{
	check_entry_size(SIDE_SQLITE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_postgres_entries_stay_small),
		cmocka_unit_test(test_mariadb_entries_stay_small),
		cmocka_unit_test(test_sqlite_entries_stay_small),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
