/* Where NAME-finish.sql goes, and which files it leaves alone. */
#include "node/ctl/finish_file.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/unit.h"

static const char *write_one(const char *sql, const char *fallback_dir,
			     struct arena *arena)
{
	struct missing_object o = {"view v", "the target lacks it", sql, "",
				   false};

	return finish_file_write("../a b.db", (struct missing_list){&o, 1},
				 fallback_dir, arena, NULL);
}

static void test_a_different_file_is_never_replaced(void **state)
{
	char dir[] = "/tmp/synod-finish-XXXXXX",
	     fallback[] = "/tmp/synod-finish-XXXXXX";
	struct arena arena;
	struct stat status;

	(void)state;
	arena_init(&arena, 4096);
	assert_true(mkdtemp(dir) && mkdtemp(fallback) && chdir(dir) == 0);
	const char *first = write_one("SELECT 1;", NULL, &arena);
	const char *second = write_one("SELECT 2;", NULL, &arena);

	assert_string_equal(first, "_._a_b.db-finish.sql");
	assert_string_equal(second, "_._a_b.db-finish-2.sql");
	assert_string_equal(write_one("SELECT 1;", NULL, &arena), first);
	assert_int_equal(stat(first, &status), 0);
	assert_int_equal(status.st_mode & 0777, 0600);

	/* Not even root can write to a directory that has been removed. */
	assert_int_equal(unlink(first) | unlink(second) | rmdir(dir), 0);
	assert_null(write_one("", NULL, &arena));
	const char *third = write_one("", fallback, &arena);

	assert_contains(third, fallback);
	assert_int_equal(unlink(third) | rmdir(fallback), 0);
	arena_free(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_different_file_is_never_replaced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
