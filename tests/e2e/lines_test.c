/* Real syncs through connectors/lines, a kind that nothing else knows: it has
 * no checkpoint, no transactions and no schema, and cannot be compared. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/connector.h"
#include "tests/e2e/acts.h"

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

static FILE *open_file(const char *name, const char *mode)
{
	char path[2 * FLEET_PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", fleet_dir(stage.fleet), name);
	FILE *f = fopen(path, mode);
	assert_non_null(f);
	return f;
}

static void append(const char *name, const char *text)
{
	FILE *f = open_file(name, "a");

	fputs(text, f);
	fclose(f);
}

/* The lines that have a text; index and commit time are of the last one. */
struct found {
	int n;
	uint64_t index;
	int64_t commit_us;
};

static struct found find_lines(const char *name, const char *text)
{
	FILE *f = open_file(name, "r");
	struct found found = {0};

	for (char line[1024]; fgets(line, sizeof line, f);) {
		const char *time = strchr(line, ' ');

		if (time && strstr(line, text))
			found = (struct found){found.n + 1,
					       strtoull(line, NULL, 10),
					       strtoll(time, NULL, 10)};
	}
	fclose(f);
	return found;
}

static struct found wait_line(const char *name, const char *text)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (; find_lines(name, text).n == 0; stage_nap_ms(20))
		if (stage_now_ms() > until)
			stage_fail(&stage, "%s has no line with %s", name,
				   text);
	return find_lines(name, text);
}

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
	append("in", "insert early one\n");
	append("out", "");
	append("news", "");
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
	append("in", "insert a red\ninsert b blue\nupdate a green red\n"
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

	append("in", "insert c red\nupdate c green red\ndelete c\n");

	wait_line("out", " lines delete key=\"c\"\n");
	wait_line("out", " lines insert name=\"c\" word=\"red\"\n");
	struct found update = wait_line(
		"out",
		" lines put name=\"c\" word=\"green\" was word=\"red\"\n");
	assert_in_range(update.commit_us, from_us, connector_wall_us());
}

static void test_refused_row_costs_no_other(void **state)
{
	link_once(&db, "INSERT INTO item VALUES (10, 'before'), (11, "
		       "hex(zeroblob(200))), (12, 'behind')");

	acts_wait_letters(&stage, 1);
	link_once(&db, "INSERT INTO item VALUES (13, 'later')");
	wait_line("news", " id=13 ");
	assert_int_equal(find_lines("news", " id=10 ").n, 1);
	assert_int_equal(find_lines("news", " id=11 ").n, 0);
	assert_int_equal(find_lines("news", " id=12 ").n, 1);
}

static void test_target_takes_the_columns_that_come(void **state)
{
	wait_line("news", " item read id=1 note=\"first\"\n");

	link_once(&db, "ALTER TABLE item ADD COLUMN size INTEGER;"
		       "INSERT INTO item VALUES (20, 'wide', 7)");

	wait_line("news", " id=20 note=\"wide\" size=7\n");
}

static void test_new_owner_goes_on_where_the_log_says(void **state)
{
	append("in", "insert before kill\n");
	wait_checkpoint("out", wait_line("out", "\"before\"").index);

	fleet_kill(stage.fleet, stage_owner(&stage, "take/out/apply"));
	append("in", "insert behind kill\n");

	wait_line("out", "\"behind\"");
	assert_int_equal(find_lines("out", "\"early\"").n, 1);
	assert_int_equal(find_lines("out", "\"before\"").n, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_lines_become_rows),
		cmocka_unit_test(
			test_who_asks_gets_time_operation_and_old_values),
		cmocka_unit_test(test_refused_row_costs_no_other),
		cmocka_unit_test(test_target_takes_the_columns_that_come),
		cmocka_unit_test(test_new_owner_goes_on_where_the_log_says),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
