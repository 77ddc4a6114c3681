/* Real syncs through connectors/lines, a kind that nothing else knows: it has
 * no checkpoint, no transactions and no schema, and cannot be compared. */
#include <string.h>

#include "connectors/interface/target.h"
#include "tests/e2e/acts.h"
#include "tests/e2e/lines_file.h"

static const char CONNECTIONS[] =
	"synod: 1\nconnections:\n%s"
	"  in: { type: lines, path: %s/in }\n"
	"  out: { type: lines, path: %s/out }\n"
	"  news: { type: lines, path: %s/news }\n"
	"syncs:\n"
	"  take: { from: in, to: [db, out], tables: [lines] }\n"
	"  tell: { from: db, to: news, tables: [item], schema: evolve }\n";

static struct stage stage;
static struct side db;

/* Until the log says that each apply task of the connection got so far. */
static void wait_checkpoint(const char *connection, uint64_t index)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (bool is_there = false; !is_there; stage_nap_ms(50)) {
		Synod__Admin__Response *answer = acts_overview(&stage, "");

		for (size_t i = 0; i < answer->overview->n_tasks; i++) {
			const Synod__Admin__TaskInfo *t =
				answer->overview->tasks[i];

			is_there |= strcmp(t->connection, connection) == 0 &&
				    t->applied_index >= index;
		}
		answer_free(answer);
		if (stage_now_ms() > until)
			stage_fail(&stage, "the log gets no checkpoint");
	}
}

static int setup(void **state)
{
	stage_open_program(&stage, SYNODD_TESTING);
	const char *dir = fleet_dir(stage.fleet);
	side_sqlite(&db, "db", dir);
	link_once(&db, "CREATE TABLE lines (name TEXT PRIMARY KEY, word TEXT);"
		       "CREATE TABLE item (id INTEGER PRIMARY KEY, note TEXT);"
		       "INSERT INTO item VALUES (1, 'first')");
	lines_append(&stage, "in", "insert early one\n");
	lines_append(&stage, "out", "");
	lines_append(&stage, "news", "");
	stage_definef(&stage, CONNECTIONS, db.yaml, dir, dir, dir);
	stage_wait_running(&stage);
	return 0;
}

static int teardown(void **state)
{
	stage_close(&stage);
	return 0;
}

static void test_lines_become_rows(void **state)
{
	lines_append(&stage, "in",
		     "insert a red\ninsert b blue\nupdate a green red\n"
		     "delete b\ninsert last one\n");

	acts_wait_number(
		&stage, &db,
		"SELECT group_concat(name || word) = 'agreen,earlyone,lastone' "
		"FROM (SELECT * FROM lines ORDER BY name)",
		1);
}

static void test_who_asks_gets_time_operation_and_old_values(void **state)
{
	int64_t from_us = connector_wall_us();

	lines_append(&stage, "in",
		     "insert c red\nupdate c green red\ndelete c\n");

	lines_wait(&stage, "out", " lines delete key=\"c\" was name=\"c\"\n");
	lines_wait(&stage, "out", " lines insert name=\"c\" word=\"red\"\n");
	struct lines_found update =
		lines_wait(&stage, "out",
			   " lines put name=\"c\" word=\"green\" was "
			   "name=\"c\" word=\"red\"\n");
	assert_in_range(update.commit_us, from_us, connector_wall_us());
}

static void test_refused_row_costs_no_other(void **state)
{
	link_once(&db, "INSERT INTO item VALUES (10, 'before'), (11, "
		       "hex(zeroblob(200))), (12, 'behind')");

	acts_wait_letters(&stage, 1);
	link_once(&db, "INSERT INTO item VALUES (13, 'later')");
	lines_wait(&stage, "news", " id=13 ");
	assert_int_equal(lines_find(&stage, "news", " id=10 ").n, 1);
	assert_int_equal(lines_find(&stage, "news", " id=11 ").n, 0);
	assert_int_equal(lines_find(&stage, "news", " id=12 ").n, 1);
}

static void test_target_takes_the_columns_that_come(void **state)
{
	lines_wait(&stage, "news", " item read id=1 note=\"first\"\n");

	link_once(&db, "ALTER TABLE item ADD COLUMN size INTEGER;"
		       "INSERT INTO item VALUES (20, 'wide', 7)");

	lines_wait(&stage, "news", " id=20 note=\"wide\" size=7\n");
}

static void test_sqlite_tells_inserts_and_old_rows(void **state)
{
	link_once(&db, "INSERT INTO item (id, note) VALUES (30, 'a');"
		       "UPDATE item SET note = 'b' WHERE id = 30;"
		       "UPDATE item SET id = 31 WHERE id = 30");

	lines_wait(&stage, "news", " item insert id=30 note=\"a\"");
	lines_wait(&stage, "news", " was id=30 note=\"a\"");
	lines_wait(&stage, "news", " item delete key=30 heir=31 was id=30\n");
	lines_wait(&stage, "news", " item insert id=31 note=\"b\"");
}

static void test_new_owner_goes_on_where_the_log_says(void **state)
{
	lines_append(&stage, "in", "insert before kill\n");
	wait_checkpoint("out", lines_wait(&stage, "out", "\"before\"").index);

	fleet_kill(stage.fleet, stage_owner(&stage, "take/out/apply"));
	lines_append(&stage, "in", "insert behind kill\n");

	lines_wait(&stage, "out", "\"behind\"");
	assert_int_equal(lines_find(&stage, "out", "\"early\"").n, 1);
	assert_int_equal(lines_find(&stage, "out", "\"before\"").n, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lines_become_rows),
		cmocka_unit_test(
			test_who_asks_gets_time_operation_and_old_values),
		cmocka_unit_test(test_refused_row_costs_no_other),
		cmocka_unit_test(test_target_takes_the_columns_that_come),
		cmocka_unit_test(test_sqlite_tells_inserts_and_old_rows),
		cmocka_unit_test(test_new_owner_goes_on_where_the_log_says),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
