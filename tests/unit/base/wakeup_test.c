#include "base/wakeup.h"

#include "base/thread.h"
#include "tests/unit/unit.h"

enum { ROUNDS = 2000, DEADLINE_US = 60 * 1000 * 1000 };

static void test_signals_are_remembered_and_merged(void **state)
{
	struct wakeup w = {0};

	assert_false(wakeup_wait_for(&w, 0));
	wakeup_signal(&w);
	wakeup_signal(&w);
	wakeup_wait(&w);
	assert_false(wakeup_wait_for(&w, 0));
	wakeup_signal(&w);
	assert_true(wakeup_wait_for(&w, 0));
}

static void test_a_timeout_leaves_it_usable(void **state)
{
	struct wakeup w = {0};

	assert_false(wakeup_wait_for(&w, 100));
	wakeup_signal(&w);
	assert_true(wakeup_wait_for(&w, INT64_MAX));
}

/* Only the signals order the accesses to the counter. */
struct exchange {
	struct wakeup request, reply;
	int counter;
};

static void *answer(void *ctx)
{
	struct exchange *x = ctx;

	for (int i = 0; i < ROUNDS; i++) {
		/* Short timeouts race with the signal. */
		if (i % 2)
			wakeup_wait(&x->request);
		else
			while (!wakeup_wait_for(&x->request, 1))
				continue;
		x->counter++;
		wakeup_signal(&x->reply);
	}
	return NULL;
}

static void test_no_signal_is_lost_between_threads(void **state)
{
	struct exchange x = {0};
	struct thread t;

	assert_int_equal(thread_start(&t, "answer", answer, &x, NULL), 0);
	for (int i = 0; i < ROUNDS; i++) {
		x.counter++;
		wakeup_signal(&x.request);
		assert_true(wakeup_wait_for(&x.reply, DEADLINE_US));
		assert_int_equal(x.counter, 2 * (i + 1));
	}
	thread_join(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_signals_are_remembered_and_merged),
		cmocka_unit_test(test_a_timeout_leaves_it_usable),
		cmocka_unit_test(test_no_signal_is_lost_between_threads),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
