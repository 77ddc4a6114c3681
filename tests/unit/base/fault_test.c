#include "base/fault.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/thread.h"
#include "death.h"
#include "tests/unit/unit.h"

enum { MAP_BYTES = 1 << 20, BEHIND_THE_END = 500000 };

/* A map of a file that has one byte. */
static int setup(void **state)
{
	int fd = memfd_create("cut short", MFD_CLOEXEC);

	assert_int_equal(write(fd, "x", 1), 1);
	*state = mmap(NULL, MAP_BYTES, PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	return *state == MAP_FAILED;
}

static int teardown(void **state)
{
	return munmap(*state, MAP_BYTES);
}

static void touch(void *ctx)
{
	(void)*(volatile char *)ctx;
}

static void *touch_main(void *ctx)
{
	touch(ctx);
	return NULL;
}

static void touch_in_a_thread(void *ctx)
{
	struct thread t;

	fault_watch();
	if (thread_start(&t, "touch", touch_main, ctx, NULL) == 0)
		thread_join(&t);
}

static void test_fault_names_file_and_place_and_ends(void **state)
{
	char text[4096], *map = *state;

	int status = death_run(touch_in_a_thread, map + BEHIND_THE_END, text,
			       sizeof text);

	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), SIGBUS);
	assert_contains(text, "event=page_failed file=\"/memfd:cut s");
	assert_contains(text, " offset=500000 ");
}

static void test_fault_ends_only_what_was_tried(void **state)
{
	char *map = *state;

	assert_false(fault_try(touch, map + BEHIND_THE_END));
	assert_true(fault_try(touch, map));
	assert_false(fault_try(touch, map + BEHIND_THE_END));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fault_names_file_and_place_and_ends),
		cmocka_unit_test(test_fault_ends_only_what_was_tried),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
