/* Sites come and go, also while one is away: the others go on as they are. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { TILLS = 4 };

static const char SALES[] = "SELECT id,n FROM sale ORDER BY id";
static const char PRICES[] = "SELECT id,n FROM price ORDER BY id";
static const char HUB[] =
	"CREATE TABLE sale (id BIGSERIAL PRIMARY KEY, n BIGINT); "
	"CREATE TABLE price (id BIGINT PRIMARY KEY, n BIGINT)";
static const char TILL[] =
	"CREATE TABLE sale (id INTEGER PRIMARY KEY AUTOINCREMENT, n BIGINT); "
	"CREATE TABLE price (id BIGINT PRIMARY KEY, n BIGINT)";

static struct rig rig;
static struct side tills[TILLS + 1]; /* from 1 */

static void folder_of(unsigned till, const char *end, char *buf, size_t cap)
{
	snprintf(buf, cap, "%s/%u%s", rig.dir, till, end);
}

static void open_shops(void)
{
	char folder[FLEET_PATH_MAX + 32];

	rig_open(&rig, SIDE_POSTGRES, SIDE_SQLITE);
	link_once(&rig.a, HUB);
	link_once(&rig.a, "ALTER TABLE sale REPLICA IDENTITY FULL; "
			  "INSERT INTO price VALUES (1, 10), (2, 20); "
			  "INSERT INTO sale VALUES (1, 0); "
			  "ALTER SEQUENCE sale_id_seq RESTART 1000000001");
	for (unsigned i = 1; i <= TILLS; i++) {
		folder_of(i, "", folder, sizeof folder);
		assert_int_equal(mkdir(folder, 0700), 0);
		side_sqlite(&tills[i], "till", folder);
		link_once(&tills[i], TILL);
	}
}

static void define(const char *sites)
{
	stage_definef(
		&rig.stage,
		"synod: 1\nconnections:\n%s"
		"  tills: { type: sqlite, path: %s/$site/till.db, sites: %s }\n"
		"syncs:\n"
		"  sales: { between: [a, tills], tables: [sale] }\n"
		"  prices: { from: a, to: tills, tables: [price] }\n",
		rig.a.yaml, rig.dir, sites);
}

static void wait_equal(unsigned till)
{
	stage_wait_equal(&rig.stage, &rig.a, &tills[till], SALES);
	stage_wait_equal(&rig.stage, &rig.a, &tills[till], PRICES);
}

/* Of the logs of all nodes. */
static unsigned count_lines(const char *one, const char *other)
{
	char line[2000];
	unsigned n = 0;

	for (unsigned i = 0; i < STAGE_NODES; i++) {
		FILE *in = fopen(fleet_log(rig.stage.fleet, i), "re");
		assert_non_null(in);
		while (fgets(line, sizeof line, in))
			n += strstr(line, one) && strstr(line, other);
		fclose(in);
	}
	return n;
}

/* Of the first till's tasks; the placement may move one for balance. */
static unsigned count_starts(void)
{
	return count_lines("takeover=no", "tills-1/");
}

static int64_t captured(unsigned till)
{
	char series[96];

	snprintf(series, sizeof series,
		 "synod_capture_events_total{side=\"tills-%u\"}", till);
	return acts_metric(&rig.stage, series);
}

static void take_away(unsigned till)
{
	char from[FLEET_PATH_MAX + 32], to[FLEET_PATH_MAX + 32];

	folder_of(till, "", from, sizeof from);
	folder_of(till, ".away", to, sizeof to);
	assert_int_equal(rename(from, to), 0);
	stage_wait_logged(&rig.stage, "task=tills-3/capture state=retrying");
}

/* Nothing is written to the hub any more. */
static void pause_sales(void)
{
	const unsigned ends = count_lines("task_ended", "sales/a/apply");
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	acts_pause(&rig.stage, "sales", "", true);
	while (count_lines("task_ended", "sales/a/apply") == ends)
		stage_nap_until(&rig.stage, until, "the sync goes on");
}

static void test_a_site_comes_while_another_is_away(void **state)
{
	const unsigned starts = count_starts();
	const int64_t told = captured(1);

	take_away(3);
	link_once(&tills[4], "INSERT INTO sale VALUES (40, 4)");
	define("1..4");
	wait_equal(4);
	link_once(&tills[4], "INSERT INTO sale VALUES (41, 4)");

	acts_wait_number(&rig.stage, &tills[1],
			 "SELECT count(*) FROM sale WHERE n = 4", 2);
	assert_int_equal(count_starts(), starts);
	assert_int_equal(captured(1), told);
}

static void test_a_site_heals_while_another_is_away(void **state)
{
	char now[FLEET_PATH_MAX + 32], old[FLEET_PATH_MAX + 32];
	char gone[FLEET_PATH_MAX + 32];

	folder_of(2, "", now, sizeof now);
	folder_of(2, ".old", old, sizeof old);
	folder_of(2, ".gone", gone, sizeof gone);
	wait_equal(2);
	assert_int_equal(mkdir(old, 0700), 0);
	link_oncef(&tills[2], "VACUUM INTO '%s/till.db'", old);
	link_once(&tills[2], "INSERT INTO sale VALUES (20, 2)");
	link_once(&rig.a, "INSERT INTO sale VALUES (2, 0)");
	acts_wait_number(&rig.stage, &rig.a,
			 "SELECT count(*) FROM sale WHERE id = 20", 1);
	wait_equal(2);

	assert_int_equal(rename(now, gone), 0);
	assert_int_equal(rename(old, now), 0);

	acts_wait_number(&rig.stage, &tills[2],
			 "SELECT count(*) FROM sale WHERE id IN (2, 20)", 2);
	wait_equal(2);
}

static void test_nothing_waits_for_a_site_that_is_gone(void **state)
{
	const unsigned starts = count_starts();
	const int64_t told = captured(1);

	link_once(&rig.a, "UPDATE sale SET n = 7 WHERE id = 1");
	wait_equal(1);
	acts_wait_in_flight(&rig.stage, true);
	define("[1, 2, 4]");

	acts_wait_in_flight(&rig.stage, false);
	link_once(&rig.a, "UPDATE price SET n = n + 1; "
			  "UPDATE sale SET n = 8 WHERE id = 1");
	wait_equal(1);
	assert_int_equal(count_starts(), starts);
	/* A delete may make a cascade check due, for which the capture restarts
	 * with the new list of sites. */
	link_once(&rig.a, "DELETE FROM sale WHERE id = 1");
	wait_equal(1);
	assert_int_equal(captured(1), told);
}

static void test_sites_have_numbers_of_their_own_unasked(void **state)
{
	static const unsigned all[] = {1, 2, 4};

	for (size_t i = 0; i < 3; i++)
		acts_wait_number(
			&rig.stage, &tills[all[i]],
			"SELECT count(*) FROM sqlite_sequence WHERE seq > 1000",
			1);
	pause_sales();
	for (size_t i = 0; i < 3; i++)
		link_once(&tills[all[i]], "INSERT INTO sale (n) VALUES (9)");
	acts_pause(&rig.stage, "sales", "", false);

	for (size_t i = 0; i < 3; i++)
		acts_wait_number(&rig.stage, &tills[all[i]],
				 "SELECT count(*) FROM sale WHERE n = 9", 3);
}

static void test_what_a_site_has_told_arrives_when_it_is_gone(void **state)
{
	acts_wait_in_flight(&rig.stage, false);
	pause_sales();
	link_once(&tills[2], "INSERT INTO sale VALUES (21, 2)");
	acts_wait_in_flight(&rig.stage, true);

	define("[1, 4]");
	acts_pause(&rig.stage, "sales", "", false);

	acts_wait_number(&rig.stage, &rig.a,
			 "SELECT count(*) FROM sale WHERE id = 21", 1);
	wait_equal(1);
	wait_equal(4);
	acts_wait_in_flight(&rig.stage, false);
	acts_wait_number(
		&rig.stage, &tills[2],
		"SELECT count(*) FROM sqlite_schema WHERE type = 'trigger'", 0);
	rig_check(&rig);
}

static int begin(void **state)
{
	open_shops();
	link_once(&tills[1], "INSERT INTO sale VALUES (10, 1)");
	define("1..3");
	stage_wait_running(&rig.stage);
	acts_wait_number(&rig.stage, &rig.a, "SELECT count(*) FROM sale", 2);
	for (unsigned i = 1; i <= 3; i++)
		wait_equal(i);
	acts_wait_in_flight(&rig.stage, false);
	return 0;
}

static int end(void **state)
{
	rig_close(&rig);
	return 0;
}

/* Each goes on with what the one before has left. */
int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_site_comes_while_another_is_away),
		cmocka_unit_test(test_a_site_heals_while_another_is_away),
		cmocka_unit_test(test_nothing_waits_for_a_site_that_is_gone),
		cmocka_unit_test(test_sites_have_numbers_of_their_own_unasked),
		cmocka_unit_test(
			test_what_a_site_has_told_arrives_when_it_is_gone),
	};

	return cmocka_run_group_tests(tests, begin, end);
}
