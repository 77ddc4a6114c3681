/* The file in front of LMDB: what it gives back after a crash, and what it
 * refuses. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cluster/store/intake.h"
#include "fixture.h"

static struct intake open_new(struct fixture *f, uint64_t generation)
{
	struct intake in;
	struct err e = {0};

	assert_int_equal(intake_ensure(f->dir, &e), 0);
	assert_int_equal(intake_open(&in, f->dir, generation, &e), 0);
	return in;
}

static void add(struct intake *in, uint64_t first, size_t len)
{
	memset(intake_begin(in, first, len), (int)first, len);
	assert_int_equal(intake_commit(in), 0);
	in->runs->n++;
}

static void check_run(const struct intake *in, size_t i, uint64_t first,
		      size_t len)
{
	struct bytes run = intake_run_bytes(in->runs, i);

	assert_true(i < in->runs->n);
	assert_int_equal(in->runs->run[i].first, first);
	assert_int_equal(run.len, len);
	for (size_t k = 0; k < len; k++)
		assert_int_equal(run.data[k], (uint8_t)first);
}

static void damage(struct fixture *f, off_t at)
{
	char path[FIXTURE_PATH_MAX + 64];
	uint8_t byte;

	snprintf(path, sizeof(path), "%s/intake", f->dir);
	int fd = open(path, O_RDWR | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(pread(fd, &byte, 1, at), 1);
	byte ^= 1;
	assert_int_equal(pwrite(fd, &byte, 1, at), 1);
	close(fd);
}

static void test_runs_are_there_again(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 3);

	add(&in, 1, 10);
	add(&in, 2, INTAKE_RUN_BYTES);
	add(&in, 9, INTAKE_PAGE_BYTES - INTAKE_HEADER_BYTES);
	intake_close(&in);
	assert_int_equal(intake_open(&in, f->dir, 3, NULL), 0);
	assert_int_equal(in.runs->n, 3);
	check_run(&in, 0, 1, 10);
	check_run(&in, 1, 2, INTAKE_RUN_BYTES);
	check_run(&in, 2, 9, INTAKE_PAGE_BYTES - INTAKE_HEADER_BYTES);
	add(&in, 10, 7);
	check_run(&in, 3, 10, 7);
	intake_close(&in);
}

/* Each record is built behind the runs, and its run is moved up to them. */
static void test_runs_stay_whole_while_others_come(void **state)
{
	static const size_t lens[] = {1, INTAKE_PAGE_BYTES, 33,
				      INTAKE_PAGE_BYTES - INTAKE_HEADER_BYTES,
				      INTAKE_RUN_BYTES};
	enum { N_LENS = sizeof(lens) / sizeof(lens[0]) };
	struct intake in = open_new(*state, 3);
	size_t n = 0;

	for (; intake_has_room(&in, lens[n % N_LENS]); n++)
		add(&in, n + 1, lens[n % N_LENS]);

	assert_true(n > 100);
	for (size_t i = 0; i < n; i++)
		check_run(&in, i, i + 1, lens[i % N_LENS]);
	intake_close(&in);
}

/* LMDB has them: they must not come a second time. */
static void test_another_generation_is_over(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 3);

	add(&in, 1, 10);
	add(&in, 2, 10);
	intake_restart(&in, 4);
	assert_int_equal(in.runs->n, 0);
	add(&in, 3, 10);
	intake_close(&in);
	assert_int_equal(intake_open(&in, f->dir, 4, NULL), 0);
	assert_int_equal(in.runs->n, 1);
	check_run(&in, 0, 3, 10);
	intake_close(&in);
	assert_int_equal(intake_open(&in, f->dir, 5, NULL), 0);
	assert_int_equal(in.runs->n, 0);
	intake_close(&in);
}

static void test_a_reader_keeps_what_it_holds(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 1);

	add(&in, 1, 10);
	struct intake held = in;
	held.runs->refs++;
	intake_restart(&in, 2);
	add(&in, 2, 10);
	check_run(&held, 0, 1, 10);
	check_run(&in, 0, 2, 10);
	intake_unref(held.runs);
	intake_close(&in);
}

static void test_it_says_when_it_is_full(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 1);

	assert_false(intake_has_room(&in, INTAKE_RUN_BYTES + 1));
	for (uint64_t i = 1; i <= INTAKE_PAGES; i++) {
		assert_true(intake_has_room(&in, 1));
		add(&in, i, 1);
	}
	assert_false(intake_has_room(&in, 1));
	intake_close(&in);
	assert_int_equal(intake_open(&in, f->dir, 1, NULL), 0);
	assert_int_equal(in.runs->n, INTAKE_PAGES);
	assert_false(intake_has_room(&in, 1));
	intake_close(&in);
}

/* Nobody was told of it: the power went in the middle of its write. */
static void test_a_torn_end_is_left_out(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 1);

	add(&in, 1, 10);
	add(&in, 2, 3 * INTAKE_PAGE_BYTES);
	intake_close(&in);
	damage(f, 3 * INTAKE_PAGE_BYTES);
	assert_int_equal(intake_open(&in, f->dir, 1, NULL), 0);
	assert_int_equal(in.runs->n, 1);
	check_run(&in, 0, 1, 10);
	intake_close(&in);
}

static void test_damage_is_no_end(void **state)
{
	struct fixture *f = *state;
	struct intake in = open_new(f, 1);
	struct err e = {0};

	add(&in, 1, 10);
	add(&in, 2, 2 * INTAKE_PAGE_BYTES);
	add(&in, 3, 10);
	intake_close(&in);
	for (off_t at = INTAKE_PAGE_BYTES; at < 3 * INTAKE_PAGE_BYTES;
	     at += 1000) {
		damage(f, at);
		assert_int_equal(intake_open(&in, f->dir, 1, &e), ERR_CORRUPT);
		assert_contains(e.text, "at byte 4096");
		damage(f, at);
	}
	assert_int_equal(intake_open(&in, f->dir, 1, NULL), 0);
	intake_close(&in);
}

static void test_a_missing_or_short_file_is_refused(void **state)
{
	struct fixture *f = *state;
	struct intake in;
	struct err e = {0};
	char path[FIXTURE_PATH_MAX + 64];

	assert_int_equal(intake_open(&in, f->dir, 1, &e), ERR_CORRUPT);
	assert_contains(e.text, "/intake");
	in = open_new(f, 1);
	intake_close(&in);
	snprintf(path, sizeof(path), "%s/intake", f->dir);
	assert_int_equal(truncate(path, INTAKE_BYTES - 1), 0);
	assert_int_equal(intake_open(&in, f->dir, 1, &e), ERR_CORRUPT);
}

#define T(name) \
	cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_runs_are_there_again),
		T(test_runs_stay_whole_while_others_come),
		T(test_another_generation_is_over),
		T(test_a_reader_keeps_what_it_holds),
		T(test_it_says_when_it_is_full),
		T(test_a_torn_end_is_left_out),
		T(test_damage_is_no_end),
		T(test_a_missing_or_short_file_is_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
