/* Apply tasks of one file write through one connection, each in its turn. */
#include "connectors/sqlite/writer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/thread.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "sqlite_fixture.h"

static const char stock[] =
	"CREATE TABLE s(id INTEGER PRIMARY KEY "
	"AUTOINCREMENT, n INT);"
	"CREATE TABLE own(n INT); INSERT INTO own VALUES (0)";

static atomic_int n_opened;

static int on_open(sqlite3 *conn, char **text, const void *api)
{
	n_opened++;
	return SQLITE_OK;
}

static struct apply_handle *open_task(struct fixture *f, uint32_t sync)
{
	const struct apply_setup setup = {.target = f->target,
					  .tables = f->tables,
					  .n_tables = f->n_tables,
					  .task_id = 64 * sync + FIXTURE_TASK,
					  .epoch = 1};
	struct apply_handle *h = NULL;
	struct err e = {0};
	uint64_t applied;

	if (connector_sqlite.apply.open(&setup, &h, &applied, &e))
		fail_msg("%s", e.text);
	return h;
}

static struct apply_row row_of(struct fixture *f, int64_t id)
{
	const struct value v[] = {int_value(id), int_value(1)};

	return fixture_row(f, &f->tables[0], CHANGE_PUT, v);
}

static int write_group(struct apply_handle *h, const struct apply_group *g)
{
	struct apply_rejects rejects = {0};
	struct err e = {0};
	int rc = connector_sqlite.apply.submit(h, g, &rejects, &e);

	apply_rejects_clear(&rejects);
	return rc;
}

/* The first group of a task: one row. */
static int write_first(struct fixture *f, struct apply_handle *h, int64_t id,
		       bool goes_on)
{
	const struct apply_row row = row_of(f, id);
	const struct apply_group g = {
		.rows = &row, .n = 1, .to_index = 1, .goes_on = goes_on};

	return write_group(h, &g);
}

static const char *ids(struct fixture *f)
{
	return fixture_query(f, "SELECT group_concat(id) FROM s");
}

static void begin(struct fixture *f)
{
	fixture_open(f, stock);
	fixture_table(f, 1, "s");
}

/* -- many at once ---------------------------------------------------------- */
enum { TASKS = 24, GROUPS = 10 };

struct task {
	struct thread thread;
	struct apply_handle *handle;
	struct apply_row rows[GROUPS];
	int n_failed;
};

static void *run_task(void *ctx)
{
	struct task *t = ctx;

	for (uint64_t i = 0; i < GROUPS; i++) {
		const struct apply_group g = {.rows = &t->rows[i],
					      .n = 1,
					      .from_index = i,
					      .to_index = i + 1};
		t->n_failed += write_group(t->handle, &g) != 0;
	}
	connector_sqlite.apply.close(t->handle);
	return NULL;
}

static void test_tasks_share_a_connection_and_let_others_in(void **state)
{
	static struct task tasks[TASKS];
	struct fixture f;

	begin(&f);
	n_opened = 0;
	assert_int_equal(sqlite3_auto_extension((void (*)(void))on_open),
			 SQLITE_OK);
	for (uint32_t i = 0; i < TASKS; i++) {
		tasks[i].handle = open_task(&f, i + 1);
		for (uint32_t k = 0; k < GROUPS; k++)
			tasks[i].rows[k] = row_of(&f, i * GROUPS + k);
	}

	for (size_t i = 0; i < TASKS; i++)
		assert_int_equal(thread_start(&tasks[i].thread, "task",
					      run_task, &tasks[i], NULL),
				 0);
	for (int i = 0; i < 100; i++)
		fixture_exec(&f, "BEGIN; SELECT n FROM own;"
				 "UPDATE own SET n = n + 1; COMMIT");
	for (size_t i = 0; i < TASKS; i++) {
		thread_join(&tasks[i].thread);
		assert_int_equal(tasks[i].n_failed, 0);
	}

	assert_int_equal(n_opened, 1);
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM s"),
			 TASKS * GROUPS);
	assert_int_equal(fixture_number(&f, "SELECT sum(applied_index) FROM "
					    "_synod_checkpoint"),
			 TASKS * GROUPS);
	sqlite3_reset_auto_extension();
	fixture_close(&f);
}

/* -- one that stays in its transaction ------------------------------------- */
static void test_an_open_transaction_is_its_tasks_alone(void **state)
{
	struct fixture f;

	begin(&f);
	f.busy_option.value = arena_strdup(&f.arena, "100");
	struct apply_handle *large = open_task(&f, 1),
			    *other = open_task(&f, 2);
	assert_int_equal(write_first(&f, large, 1, true), 0);

	assert_int_equal(write_first(&f, other, 2, false), ERR_BUSY);
	connector_sqlite.apply.interrupt(other);
	assert_int_equal(write_first(&f, other, 2, false), ERR_CLOSED);
	connector_sqlite.apply.close(other);

	assert_string_equal(ids(&f), "NULL");
	const struct apply_row row = row_of(&f, 3);
	const struct apply_group rest = {
		.rows = &row, .n = 1, .to_index = 1, .has_begun = true};
	assert_int_equal(write_group(large, &rest), 0);
	assert_string_equal(ids(&f), "1,3");
	connector_sqlite.apply.close(large);
	fixture_close(&f);
}

static void test_who_leaves_takes_his_transaction_along(void **state)
{
	struct fixture f;

	begin(&f);
	struct apply_handle *large = open_task(&f, 1),
			    *other = open_task(&f, 2);
	assert_int_equal(write_first(&f, large, 1, true), 0);

	connector_sqlite.apply.interrupt(large);
	connector_sqlite.apply.close(large);

	assert_int_equal(write_first(&f, other, 2, false), 0);
	assert_string_equal(ids(&f), "2");
	connector_sqlite.apply.close(other);
	fixture_close(&f);
}

static void test_an_idle_task_does_not_fail_for_a_long_one(void **state)
{
	struct fixture f;
	struct err e = {0};

	begin(&f);
	f.tables[0].is_two_way = true;
	fixture_def(&f.tables[0])->fields[0]->is_counted = true;
	struct apply_handle *large = open_task(&f, 1), *idle = open_task(&f, 2);
	assert_int_equal(connector_sqlite.apply.sql.check_key_ranges(idle, &e),
			 1);

	assert_int_equal(write_first(&f, large, 1, true), 0);

	assert_int_equal(connector_sqlite.apply.sql.check_key_ranges(idle, &e),
			 1);
	connector_sqlite.apply.close(idle);
	connector_sqlite.apply.close(large);
	fixture_close(&f);
}

/* -- another file ---------------------------------------------------------- */
static void test_who_joins_gets_the_file_that_has_the_name(void **state)
{
	struct fixture f, next;
	char from[128], to[128];

	begin(&f);
	begin(&next);
	struct apply_handle *old = open_task(&f, 1);
	for (const char *const *end =
		     (const char *const[]){"", "-wal", "-shm", NULL};
	     *end; end++) {
		(void)snprintf(from, sizeof from, "%s%s", next.path, *end);
		(void)snprintf(to, sizeof to, "%s%s", f.path, *end);
		assert_int_equal(rename(from, to), 0);
	}

	struct apply_handle *new = open_task(&f, 2);

	assert_int_equal(write_first(&f, new, 2, false), 0);
	assert_int_equal(write_first(&f, old, 1, false), ERR_NETWORK);
	assert_string_equal(ids(&next), "2");
	connector_sqlite.apply.close(old);
	connector_sqlite.apply.close(new);
	fixture_close(&next);
	fixture_close(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_tasks_share_a_connection_and_let_others_in),
		cmocka_unit_test(test_an_open_transaction_is_its_tasks_alone),
		cmocka_unit_test(test_who_leaves_takes_his_transaction_along),
		cmocka_unit_test(
			test_an_idle_task_does_not_fail_for_a_long_one),
		cmocka_unit_test(
			test_who_joins_gets_the_file_that_has_the_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
