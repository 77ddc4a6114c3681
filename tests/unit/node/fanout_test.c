/* Fan-out: which connections are asked at the same time, and who owns the
 * answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sched.h>
#include <stdatomic.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "node/define/resolve/resolve.h"

enum { CONNECTIONS = 6, AT_ONCE = 4, WAIT_US = 30 * 1000 * 1000 };

struct asking {
	struct thread_owner caller;
	atomic_int n_threads;
	struct answer {
		bool fails_on_thread, has_met_others, is_from_caller;
		int n_calls;
		const size_t *place; /* in the arena */
	} answers[CONNECTIONS];
};

static int ask(struct compile *c, size_t i, void *ctx)
{
	struct asking *asking = ctx;
	struct answer *a = &asking->answers[i];
	const int64_t until_us = thread_now_us() + WAIT_US;

	a->n_calls++;
	a->is_from_caller = thread_is_owner(&asking->caller);
	if (!a->is_from_caller) {
		atomic_fetch_add(&asking->n_threads, 1);
		while (atomic_load(&asking->n_threads) < AT_ONCE &&
		       thread_now_us() < until_us)
			(void)sched_yield();
		a->has_met_others = atomic_load(&asking->n_threads) >= AT_ONCE;
	}
	a->place = arena_copy(c->arena, &i, sizeof i);
	return a->fails_on_thread && !a->is_from_caller ? ERR_BUSY : 0;
}

/* Connection 1 fails on its thread, and the last one is another node's. */
static void test_all_answer_into_the_callers_arena(void **state)
{
	static const struct connector postgres = {.kind = NATIVE_POSTGRES};
	static const struct connector_node node;
	const struct define_env env = {.node = &node};
	Synod__Definition__Definition out = {.n_connections = CONNECTIONS};
	struct compile_connection connections[CONNECTIONS];
	struct asking asking = {.answers[1].fails_on_thread = true};
	struct arena arena;
	struct compile c = {.env = &env,
			    .arena = &arena,
			    .out = &out,
			    .connections = connections};

	for (size_t i = 0; i < CONNECTIONS; i++)
		connections[i] = (struct compile_connection){
			.connector = &postgres, .is_used = true};
	connections[CONNECTIONS - 1].node = 2;
	arena_init(&arena, 4096);
	thread_own(&asking.caller);
	fanout_run(&c, ask, &asking);
	for (size_t i = 0; i < CONNECTIONS; i++) {
		const struct answer *a = &asking.answers[i];
		const bool is_remote = i == CONNECTIONS - 1;

		assert_int_equal(*a->place, i);
		assert_int_equal(a->n_calls, i == 1 ? 2 : 1);
		assert_int_equal(a->is_from_caller, i == 1 || is_remote);
		assert_int_equal(a->has_met_others, !is_remote);
	}
	assert_true(arena.used_bytes >= CONNECTIONS * sizeof(size_t));
	arena_free(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_all_answer_into_the_callers_arena),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
