/* Calls through the door, from both sides. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/check.h"
#include "door_host.h"
#include "rig.h"
#include "tests/unit/unit.h"

static void test_call_is_answered(void **state)
{
	struct host h;
	struct stat st;

	host_start(&h);
	assert_int_equal(stat(h.path, &st), 0);
	assert_true(S_ISSOCK(st.st_mode));
	assert_int_equal(st.st_mode & 0777, 0660);
	struct door_client *c = host_dial(h.url, 1);
	for (int i = 0; i < 100; i++)
		host_expect_echo(c, "hello");
	assert_int_equal(atomic_load(&h.n_local), 100);
	door_hang_up(c);
	host_stop(&h);
}

/* -- many at once ---------------------------------------------------------- */

struct load {
	struct door_client *client;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	unsigned n_done, n_wanted, n_failed;
};

struct load_call {
	struct load *load;
	char text[32];
	unsigned n_left;
};

static void load_done(void *ctx, int code, struct blob *response);

static void load_start(struct load_call *c)
{
	snprintf(c->text, sizeof c->text, "call %p %u", (void *)c, c->n_left);
	int rc = door_start(
		c->load->client,
		(struct bytes){(const uint8_t *)c->text, strlen(c->text)},
		RIG_WAIT_MS, load_done, c);
	CHECK(rc == 0);
}

static void load_done(void *ctx, int code, struct blob *response)
{
	struct load_call *c = ctx;
	struct load *l = c->load;
	bool is_good = code == 0 && response->len == strlen(c->text) &&
		       memcmp(response->data, c->text, response->len) == 0;

	blob_unref(response);
	CHECK(pthread_mutex_lock(&l->lock) == 0);
	l->n_done++;
	l->n_failed += !is_good;
	CHECK(pthread_cond_signal(&l->changed) == 0);
	CHECK(pthread_mutex_unlock(&l->lock) == 0);
	if (--c->n_left > 0)
		load_start(c);
}

static void wait_load(struct load *l, unsigned n)
{
	struct timespec until;

	CHECK(clock_gettime(CLOCK_REALTIME, &until) == 0);
	until.tv_sec += 3 * RIG_WAIT_MS / 1000;
	CHECK(pthread_mutex_lock(&l->lock) == 0);
	while (l->n_done < n)
		assert_int_equal(
			pthread_cond_timedwait(&l->changed, &l->lock, &until),
			0);
	CHECK(pthread_mutex_unlock(&l->lock) == 0);
}

static void load_init(struct load *l, struct door_client *client)
{
	*l = (struct load){.client = client};
	CHECK(pthread_mutex_init(&l->lock, NULL) == 0);
	CHECK(pthread_cond_init(&l->changed, NULL) == 0);
}

static void load_clear(struct load *l)
{
	CHECK(pthread_cond_destroy(&l->changed) == 0);
	CHECK(pthread_mutex_destroy(&l->lock) == 0);
}

static void test_many_calls_at_once(void **state)
{
	enum { PARALLEL = 64, ROUNDS = 50 };
	struct load_call calls[PARALLEL];
	struct host h;
	struct load load;

	host_start(&h);
	struct door_client *c = host_dial(h.url, PARALLEL);
	load_init(&load, c);
	for (int i = 0; i < PARALLEL; i++) {
		calls[i] = (struct load_call){.load = &load, .n_left = ROUNDS};
		load_start(&calls[i]);
	}
	wait_load(&load, PARALLEL * ROUNDS);
	assert_int_equal(load.n_failed, 0);
	door_hang_up(c);
	load_clear(&load);
	host_stop(&h);
}

static void test_more_calls_than_slots_wait_their_turn(void **state)
{
	enum { PARALLEL = LIMIT_DOOR_REQUESTS + 20 };
	struct load_call calls[PARALLEL];
	struct host h;
	struct load load;
	struct bytes hold = {(const uint8_t *)"hold", 4};

	host_start(&h);
	struct door_client *c = host_dial(h.url, PARALLEL);
	load_init(&load, c);
	for (int i = 0; i < PARALLEL; i++) {
		calls[i] = (struct load_call){
			.load = &load, .text = "hold", .n_left = 1};
		assert_int_equal(
			door_start(c, hold, RIG_WAIT_MS, load_done, &calls[i]),
			0);
	}
	/* No place is left on our side, and none on the node's. */
	assert_int_equal(door_start(c, hold, 100, load_done, NULL), ERR_BUSY);
	host_wait_seen(&h, LIMIT_DOOR_REQUESTS);
	assert_int_equal(atomic_load(&h.n_seen), LIMIT_DOOR_REQUESTS);
	host_go_on(&h);
	host_wait_seen(&h, PARALLEL);
	host_go_on(&h);
	wait_load(&load, PARALLEL);
	assert_int_equal(load.n_failed, 0);
	door_hang_up(c);
	load_clear(&load);
	host_stop(&h);
}

static void test_largest_request_and_answer_pass(void **state)
{
	struct host h;
	struct blob *answer, *request = blob_new(LIMIT_FRAME_BYTES + 1);
	struct err e;

	host_start(&h);
	memset(request->data, 7, request->len);
	struct door_client *c = host_dial(h.url, 1);
	struct bytes bytes = {request->data, LIMIT_FRAME_BYTES};
	assert_int_equal(door_call(c, bytes, RIG_WAIT_MS, &answer, &e), 0);
	assert_int_equal(answer->len, LIMIT_FRAME_BYTES);
	assert_memory_equal(answer->data, request->data, answer->len);
	blob_unref(answer);
	bytes.len++;
	assert_int_equal(door_call(c, bytes, RIG_WAIT_MS, &answer, &e),
			 ERR_LIMIT);
	blob_unref(request);
	door_hang_up(c);
	host_stop(&h);
}

/* -- when something is missing --------------------------------------------- */

static void test_late_answer_is_a_timeout(void **state)
{
	struct host h;
	struct blob *answer;
	struct err e;
	struct bytes hold = {(const uint8_t *)"hold", 4};

	host_start(&h);
	struct door_client *c = host_dial(h.url, 1);
	assert_int_equal(door_call(c, hold, 50, &answer, &e), ERR_TIMEOUT);
	assert_contains(e.text, "may or may not have been executed");
	/* The late answer is nobody's, and the next call gets its own. */
	host_go_on(&h);
	host_expect_echo(c, "next");
	door_hang_up(c);
	host_stop(&h);
}

static void test_lost_node_ends_the_call(void **state)
{
	struct host h;
	struct load load;
	struct load_call call = {.load = &load, .text = "hold", .n_left = 1};
	struct bytes hold = {(const uint8_t *)"hold", 4};
	struct blob *answer;
	struct err e;

	host_start(&h);
	struct door_client *c = host_dial(h.url, 1);
	load_init(&load, c);
	assert_int_equal(door_start(c, hold, RIG_WAIT_MS, load_done, &call), 0);
	host_wait_seen(&h, 1);
	/* The door closes before the answer: at once, not after the deadline.
	 * The host answers later: nobody hears it. */
	struct timespec t0, t1;
	clock_gettime(CLOCK_MONOTONIC, &t0);
	host_close(&h);
	wait_load(&load, 1);
	clock_gettime(CLOCK_MONOTONIC, &t1);
	assert_true(t1.tv_sec - t0.tv_sec < RIG_WAIT_MS / 2000);
	assert_int_equal(load.n_failed, 1);
	assert_int_equal(h.n_held, 1);
	/* Nobody is there: certainly not sent. */
	assert_int_equal(door_call(c, hold, 50, &answer, &e), ERR_NETWORK);
	door_hang_up(c);
	load_clear(&load);
	host_stop(&h);
}

static void test_node_that_comes_back_is_found_again(void **state)
{
	struct host h;
	struct blob *answer;
	struct err e;
	struct bytes ping = {(const uint8_t *)"ping", 4};
	int rc = -1;

	host_start(&h);
	struct door_client *c = host_dial(h.url, 1);
	for (int round = 0; round < 20; round++) {
		host_expect_echo(c, "before");
		host_close(&h);
		host_open(&h, (struct door_config){.ipc_path = h.path});
		/* The first one may still go into the old connection. */
		for (int i = 0; i < 2; i++) {
			rc = door_call(c, ping, RIG_WAIT_MS, &answer, &e);
			if (rc == 0)
				break;
			assert_int_equal(rc, ERR_UNKNOWN_FATE);
		}
		assert_int_equal(rc, 0);
		blob_unref(answer);
	}
	door_hang_up(c);
	host_stop(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_call_is_answered),
		cmocka_unit_test(test_many_calls_at_once),
		cmocka_unit_test(test_more_calls_than_slots_wait_their_turn),
		cmocka_unit_test(test_largest_request_and_answer_pass),
		cmocka_unit_test(test_late_answer_is_a_timeout),
		cmocka_unit_test(test_lost_node_ends_the_call),
		cmocka_unit_test(test_node_that_comes_back_is_found_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
