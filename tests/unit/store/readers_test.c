/* Who holds a view of a store, and for how long it has been an old one. */
#include "cluster/store/readers.h"

#include "fixture.h"

/* An entry that goes to LMDB at once. */
enum { SECOND = 1000 * 1000, LARGE = 70000 };

/* Behind the view that is held, something is committed. */
static void hold(const struct kv *kv, void *ctx)
{
	struct fixture *f = ctx;
	struct readers r = {0};

	readers_of_state(&r, f->state, SECOND);
	readers_of_state(&r, f->state, 9 * SECOND);
	assert_int_equal(r.n, 1);
	assert_int_equal(r.behind_us, 0);
	fixture_commit(f, 2);
	readers_of_state(&r, f->state, 10 * SECOND);
	assert_int_equal(r.behind_us, 0);
	readers_of_state(&r, f->state, 15 * SECOND);
	assert_int_equal(r.n, 1);
	assert_int_equal(r.behind_us, 5 * SECOND);
}

static void test_a_view_that_is_kept_grows_old(void **state)
{
	struct fixture *f = *state;
	struct readers r = {0};

	fixture_open_state(f);
	fixture_append(f, 1, 2, 1, 50);
	fixture_commit(f, 1);
	readers_of_state(&r, f->state, SECOND);
	assert_int_equal(r.n, 0);
	state_read(f->state, hold, f);
	readers_of_state(&r, f->state, SECOND);
	assert_int_equal(r.n, 0);
	assert_int_equal(r.behind_us, 0);
}

/* When the oldest one ends, the next one's time begins when it is met. */
static void test_the_oldest_view_of_the_log_counts(void **state)
{
	struct fixture *f = *state;
	struct log_reader first, second;
	struct readers r = {0};

	fixture_open_log(f);
	fixture_append(f, 1, 1, 1, LARGE);
	assert_int_equal(log_read_begin(f->log, &first, NULL), 0);
	fixture_append(f, 2, 2, 1, LARGE);
	assert_int_equal(log_read_begin(f->log, &second, NULL), 0);
	fixture_append(f, 3, 3, 1, LARGE);
	readers_of_log(&r, f->log, SECOND);
	readers_of_log(&r, f->log, 3 * SECOND);
	assert_int_equal(r.n, 2);
	assert_int_equal(r.behind_us, 2 * SECOND);
	log_read_end(&first);
	readers_of_log(&r, f->log, 4 * SECOND);
	readers_of_log(&r, f->log, 5 * SECOND);
	assert_int_equal(r.n, 1);
	assert_int_equal(r.behind_us, SECOND);
	log_read_end(&second);
	readers_of_log(&r, f->log, 6 * SECOND);
	assert_int_equal(r.n, 0);
	assert_int_equal(r.behind_us, 0);
}

int main(void)
{
#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_view_that_is_kept_grows_old),
		TEST(test_the_oldest_view_of_the_log_counts),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
