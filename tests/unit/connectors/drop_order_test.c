/* A folder source never lets an old file overwrite what a newer one has set. */
#include <fcntl.h>
#include <unistd.h>

#include "tests/unit/applicable.h"
#include "tests/unit/connectors/drop_rig.h"

#define FIELDS "*id int64|name text|price decimal"
#define HEADER "id,name,price\n"
#define OLD HEADER "1,a,10\n"
#define NEW HEADER "1,a,20\n"
#define TOO_OLD "were added or modified; they are skipped"

static void move(const char *from, const char *to)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof path, "%s", path_of(from));
	assert_int_equal(rename(path, path_of(to)), 0);
}

static void touch(const char *name)
{
	assert_int_equal(utimensat(AT_FDCWD, path_of(name), NULL, 0), 0);
}

/* As cp -p. */
static void copy(const char *from, const char *to, const char *text)
{
	struct stat s;

	assert_int_equal(stat(path_of(from), &s), 0);
	put_file(".copy", text);
	const struct timespec times[] = {s.st_atim, s.st_mtim};

	assert_int_equal(utimensat(AT_FDCWD, the.path, times, 0), 0);
	move(".copy", to);
}

static void set_decimal_mark(void)
{
	char options[PATH_BYTES];

	snprintf(options, sizeof options,
		 "path=%s settle=1ms decimal_mark=point", the.dir);
	rig_clear(&the.rig);
	rig_init(&the.rig, "*.csv", FIELDS, options);
	the.rig.setup.level = LEVEL_FILES;
}

static void read_old_and_new(uint32_t level)
{
	begin_table(FIELDS, "");
	the.rig.setup.level = level;
	put_file("old.csv", OLD);
	pass_time();
	put_file("new.csv", NEW);
	assert_string_equal(take(SIZE_MAX), "put 1,a,10;put 1,a,20;");
}

/* Equal files with long names, each of which must be read. */
static void read_many(int from, int n)
{
	size_t n_read = 0;
	char name[256];

	pass_time();
	for (int i = from; i < from + n; i++) {
		snprintf(name, sizeof name, "%0200d.csv", i);
		put_file(name, HEADER "2,b,1\n");
	}
	for (const char *told; *(told = take(SIZE_MAX));) {
		assert_lacks(told, "letter");
		n_read += strlen(told) / strlen("put 2,b,1;");
	}
	assert_int_equal(n_read, n);
}

static void test_same_file_is_not_read_again(void **state)
{
	read_old_and_new(LEVEL_FILES);

	touch("old.csv");
	assert_string_equal(take(SIZE_MAX), "");
	move("old.csv", "renamed.csv");
	assert_string_equal(take(SIZE_MAX), "");
	assert_int_equal(chmod(path_of("renamed.csv"), 0600), 0);
	assert_string_equal(take(SIZE_MAX), "");
	copy("renamed.csv", "backup.csv", OLD);
	assert_string_equal(take(SIZE_MAX), "");
	move("renamed.csv", "away.txt");
	assert_string_equal(take(SIZE_MAX), "");
	move("away.txt", "back.csv");
	assert_string_equal(take(SIZE_MAX), "");
	put_file("back.csv", OLD);
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_new_file_may_repeat_an_old_one(void **state)
{
	read_old_and_new(LEVEL_FILES);

	put_file("third.csv", OLD);
	assert_string_equal(take(SIZE_MAX), "put 1,a,10;");
	put_file("third.csv", NEW);
	assert_string_equal(take(SIZE_MAX), "put 1,a,20;");
	move("third.csv", "third.1.csv");
	put_file("third.csv", OLD);
	assert_string_equal(take(SIZE_MAX), "put 1,a,10;");
	end();
}

static void test_waiting_files_keep_their_order(void **state)
{
	begin_table(FIELDS, "");
	put_file("old.csv", OLD);
	pass_time();
	put_file("new.csv", NEW);
	pass_time();

	move("old.csv", "z.csv");

	assert_string_equal(take(SIZE_MAX), "put 1,a,10;put 1,a,20;");
	end();
}

static void test_file_that_grows_gives_its_new_rows(void **state)
{
	read_old_and_new(LEVEL_FILES);

	put_file("old.csv", OLD "2,b,3");
	assert_string_equal(take(SIZE_MAX), "put 2,b,3;");
	put_file("old.csv", OLD "2,b,35\n");
	assert_string_equal(take(SIZE_MAX), "put 2,b,35;");
	end();
}

static void test_retried_file_leaves_newer_values(void **state)
{
	begin_table(FIELDS, "");
	put_file("a.csv",
		 HEADER "1,a,1.500\n2,b,2.500\n3,c,3.500\n4,d,4.500\n");
	assert_contains(take(SIZE_MAX), "set decimal_mark");
	put_file("b.csv", NEW);
	put_file("c.csv", "{\"id\":2,\"price\":7}\n"
			  "{\"id\":3,\"__deleted\":true}\n");
	assert_string_equal(take(SIZE_MAX), "put 1,a,20;patch 2,-,7;delete 3;");

	set_decimal_mark();

	assert_string_equal(take(1), "patch 2,b,-;");
	assert_string_equal(take(SIZE_MAX), "put 4,d,4.500;");
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_retried_delete_of_a_patched_row_is_reported(void **state)
{
	static const char fields[] = "*id int64|name text|day date";
	char options[PATH_BYTES];

	begin_table(fields, "");
	put_file("a.csv", "{\"id\":2,\"__deleted\":true}\n"
			  "{\"id\":4,\"name\":\"d\",\"day\":\"01/02/2024\"}\n");
	assert_contains(take(SIZE_MAX), "date_order");
	put_file("b.csv", "{\"id\":2,\"name\":\"b\"}\n");
	assert_string_equal(take(SIZE_MAX), "patch 2,b,-;");

	snprintf(options, sizeof options, "path=%s settle=1ms date_order=dmy",
		 the.dir);
	rig_clear(&the.rig);
	rig_init(&the.rig, "*.csv", fields, options);
	the.rig.setup.level = LEVEL_FILES;

	assert_contains(take(SIZE_MAX),
			"one of the file's changes was not applied");
	end();
}

static void test_file_is_not_retried_without_the_newer_ones(void **state)
{
	begin_table(FIELDS, "");
	put_file("a.csv", HEADER "1,a,1.500\n");
	assert_contains(take(SIZE_MAX), "set decimal_mark");
	put_file("b.csv", NEW);
	assert_string_equal(take(SIZE_MAX), "put 1,a,20;");
	assert_int_equal(unlink(path_of("b.csv")), 0);

	set_decimal_mark();
	const char *told = take(SIZE_MAX);

	assert_contains(told, "letter a.csv: the file is not retried");
	assert_lacks(told, "put");
	put_file("again.csv", HEADER "1,a,1.500\n");
	assert_string_equal(take(SIZE_MAX), "put 1,a,1.500;");
	end();
}

static bool has_birth_times(void)
{
	struct statx s;

	return statx(AT_FDCWD, the.dir, 0, STATX_BTIME, &s) == 0 &&
	       (s.stx_mask & STATX_BTIME);
}

static void append(const char *name, const char *text)
{
	FILE *f = fopen(path_of(name), "a");

	assert_non_null(f);
	assert_true(fputs(text, f) >= 0);
	assert_int_equal(fclose(f), 0);
}

static void test_copied_or_renamed_file_may_grow(void **state)
{
	read_old_and_new(LEVEL_FILES);
	if (!has_birth_times()) {
		end();
		not_applicable("the file system has no birth times");
	}

	copy("old.csv", "backup.csv", OLD);
	pass_time();
	append("old.csv", "2,b,1\n");
	assert_string_equal(take(SIZE_MAX), "put 2,b,1;");

	move("old.csv", "rotated.csv");
	append("rotated.csv", "3,c,1\n");
	pass_time();
	put_file("old.csv", HEADER "4,d,1\n");
	assert_string_equal(take(SIZE_MAX), "put 3,c,1;put 4,d,1;");
	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_file_without_a_record_is_not_read_again(void **state)
{
	read_old_and_new(LEVEL_FILES);
	read_many(0, 1100);
	assert_in_range(the.position.len, 1, 48 << 10);

	assert_int_equal(chmod(path_of("old.csv"), 0600), 0);
	assert_string_equal(take(SIZE_MAX), "");
	move("old.csv", "renamed.csv");
	assert_string_equal(take(SIZE_MAX), "");
	if (has_birth_times()) {
		touch("renamed.csv");
		assert_contains(take(SIZE_MAX), TOO_OLD);
		assert_string_equal(take(SIZE_MAX), "");
	}
	put_file("again.csv", OLD);
	assert_string_equal(take(SIZE_MAX), "put 1,a,10;");
	end();
}

static void test_restored_folder_is_not_read_again(void **state)
{
	char name[256];

	read_old_and_new(LEVEL_FILES);
	read_many(0, 1030);

	for (int i = 0; i < 1030; i++) {
		snprintf(name, sizeof name, "%0200d.csv", i);
		copy(name, name, HEADER "2,b,1\n");
	}
	copy("new.csv", "new.csv", NEW);
	copy("old.csv", "old.csv", OLD);

	assert_string_equal(take(SIZE_MAX), "");
	end();
}

static void test_position_of_level_3_is_kept_and_upgraded(void **state)
{
	read_old_and_new(LEVEL_FILES - 1);
	read_many(0, 127);
	assert_int_equal(the.position.data[0], 1);

	the.rig.setup.level = LEVEL_FILES;
	assert_string_equal(take(SIZE_MAX), "");
	assert_int_equal(the.position.data[0], 2);

	assert_int_equal(chmod(path_of("old.csv"), 0600), 0);
	touch("new.csv");
	assert_string_equal(take(SIZE_MAX), "");
	read_many(127, 1);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_same_file_is_not_read_again),
		cmocka_unit_test(test_new_file_may_repeat_an_old_one),
		cmocka_unit_test(test_waiting_files_keep_their_order),
		cmocka_unit_test(test_file_that_grows_gives_its_new_rows),
		cmocka_unit_test(test_retried_file_leaves_newer_values),
		cmocka_unit_test(
			test_retried_delete_of_a_patched_row_is_reported),
		cmocka_unit_test(
			test_file_is_not_retried_without_the_newer_ones),
		cmocka_unit_test(test_copied_or_renamed_file_may_grow),
		cmocka_unit_test(test_file_without_a_record_is_not_read_again),
		cmocka_unit_test(test_restored_folder_is_not_read_again),
		cmocka_unit_test(test_position_of_level_3_is_kept_and_upgraded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
