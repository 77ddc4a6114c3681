/* The mock is the judge of other tests: each switch does what it says, and its
 * truth counts what happened. */
#include "bench/api/mock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/thread.h"
#include "bench/api/call.h"
#include "bench/api/exchange.h"
#include "tests/unit/unit.h"

enum { WAIT_US = 20000000, ROWS_A_THREAD = 100 };

static struct mock *m;
static struct call_answer last;
static const char *headers;

static void open_with(struct mock_config cfg)
{
	mock_close(m);
	assert_int_equal(mock_open(&m, &cfg, NULL), 0);
}

static int begin(void **state)
{
	headers = NULL;
	return mock_open(&m, &(struct mock_config){.seed = 1}, NULL);
}

static int end(void **state)
{
	mock_close(m);
	free(last.text);
	last.text = NULL;
	return 0;
}

static int ask(const char *method, const char *path, const char *body)
{
	free(last.text);
	last = call_send(
		&(struct call){mock_port(m), method, path, headers, body});
	return last.status;
}

static const char *get(const char *path)
{
	assert_int_equal(ask("GET", path, NULL), 200);
	return last.body;
}

static void fill(int n)
{
	for (int i = 0; i < n; i++)
		mock_create(m, "t", "{\"a\":\"old\",\"b\":\"old\"}", NULL);
}

static void nap_until(int64_t until_us)
{
	assert_true(thread_now_us() < until_us);
	poll(NULL, 0, 2);
}

static void test_mock_loses_answers_with_and_without_effect(void **state)
{
	mock_switch(m, (struct faults){.close_before = 100});
	assert_int_equal(ask("POST", "/api/t", "{}"), 0);
	assert_int_equal(mock_count(m, "t"), 0);

	mock_switch(m, (struct faults){.close_after = 100});
	assert_int_equal(ask("POST", "/api/t", "{}"), 0);
	mock_switch(m, (struct faults){.fail_after = 100});
	assert_int_equal(ask("POST", "/api/t", "{}"), 500);

	assert_contains(get("/api/t"), "\"id\":\"2\"");
	assert_int_equal(mock_truth(m).n_lost, 3);
	assert_int_equal(mock_truth(m).n_created, 2);
}

static void test_mock_knows_three_ways_to_create_once(void **state)
{
	assert_int_equal(ask("PUT", "/api/t/by/k/x%2Fy", "{}"), 201);
	assert_int_equal(ask("PUT", "/api/t/by/k/x%2Fy", "{}"), 200);
	assert_int_equal(ask("POST", "/api/t", "{\"id\":7}"), 201);
	assert_int_equal(ask("POST", "/api/t", "{\"id\":7}"), 409);
	headers = "Idempotency-Key: one\r\n";
	assert_int_equal(ask("POST", "/api/t", "{}"), 201);
	assert_int_equal(ask("POST", "/api/t", "{}"), 201);

	assert_int_equal(mock_count(m, "t"), 3);
	assert_contains(get("/api/t/find?field=k&value=x%2Fy"), "\"id\":\"1\"");
	assert_contains(get("/api/t/find?field=k&contains=y"), "\"id\":\"1\"");
	assert_lacks(get("/api/t/find?field=k&value=y"), "\"id\"");
}

static void test_mock_counts_only_edits_that_were_not_shown(void **state)
{
	fill(1);
	mock_edit(m, "t", "1", "{\"a\":\"seen\"}");
	get("/api/t/1");
	ask("PATCH", "/api/t/1", "{\"a\":\"ours\"}");
	mock_edit(m, "t", "1", "{\"b\":\"beside\"}");
	ask("PATCH", "/api/t/1", "{\"a\":\"again\"}");
	assert_int_equal(mock_truth(m).n_overwritten, 0);

	mock_edit(m, "t", "1", "{\"a\":\"unseen\"}");
	mock_switch(m, (struct faults){.close_after = 100, .fails_reads = 1});
	assert_int_equal(ask("GET", "/api/t/1", NULL), 0);
	mock_switch(m, (struct faults){0});
	ask("PATCH", "/api/t/1", "{\"a\":\"over\"}");

	assert_int_equal(mock_truth(m).n_overwritten, 1);
	assert_contains(get("/mock/overwritten"), "\"value\":\"unseen\"");
	assert_contains(get("/api/t/1/history"), "\"a\":\"unseen\"");
}

static void test_mock_guards_against_its_own_intruder(void **state)
{
	fill(1);
	get("/api/t/1");
	assert_contains(last.text, "ETag: \"1\"");
	mock_switch(m, (struct faults){.intrusions = 1, .intruded = "a"});

	headers = "If-Match: \"1\"\r\n";
	assert_int_equal(ask("PATCH", "/api/t/1", "{\"a\":\"x\"}"), 412);
	assert_int_equal(ask("DELETE", "/api/t/1", NULL), 412);
	headers = "If-Match: \"2\"\r\n";
	assert_int_equal(ask("DELETE", "/api/t/1", NULL), 204);

	assert_int_equal(mock_truth(m).n_deleted_unseen, 1);
	assert_contains(get("/api/t/deleted"), "\"id\":\"1\"");
	assert_contains(get("/api/t/feed?cursor=2"), "\"deleted\":true");
	assert_lacks(get("/api/t/feed?cursor=3"), "\"id\"");
}

static void test_mock_lists_late_capped_and_shifting(void **state)
{
	mock_switch(m, (struct faults){.step_ms = 60000, .late_ms = 60000});
	fill(5);
	assert_lacks(get("/api/t"), "\"id\"");
	assert_contains(get("/api/t/5"), ":00.000Z");

	mock_switch(m, (struct faults){.page = 2, .cap = 3});
	assert_lacks(get("/api/t?since=2999-01-01T00:00:00.5Z"), "\"id\"");
	get("/api/t?since=1970-01-01T00:00:00Z");
	char link[200] = "";
	assert_int_equal(sscanf(strstr(last.text, "/api/t?"), "%199[^>]", link),
			 1);
	assert_contains(get(link), "\"id\":\"3\"");
	assert_lacks(last.body, "\"id\":\"4\"");
	assert_contains(last.body, "\"next\":null");

	mock_switch(m, (struct faults){.page = 2, .shifts = 1, .skew_ms = 9});
	assert_contains(get("/api/t"), "\"next\":\"2\"");
	assert_lacks(get("/api/t?after=2"), "\"id\":\"3\"");
}

static void test_mock_bends_and_refuses_values(void **state)
{
	const char *batch = "{\"rows\":[{\"a\":\"bad\"},{\"a\":\"good\"}]}";
	fill(1);
	assert_int_equal(ask("PUT", "/mock/switches", "{\"no\":1}"), 400);
	assert_int_equal(ask("PUT", "/mock/switches",
			     "{\"ignored\":\"a\",\"rounded\":\"n\","
			     "\"ignores_null\":true,\"refused\":\"bad\"}"),
			 200);

	ask("PATCH", "/api/t/1", "{\"a\":\"new\",\"b\":null,\"n\":1.6}");
	assert_contains(last.body, "\"a\":\"old\",\"b\":\"old\",\"n\":2,");
	assert_int_equal(ask("POST", "/api/t/batch/create", batch), 207);
	ask("PATCH", "/mock/switches", "{\"refuses_batch\":1}");
	assert_int_equal(ask("POST", "/api/t/batch/create", batch), 422);

	assert_int_equal(mock_count(m, "t"), 2);
	ask("POST", "/api/t/batch/get", "{\"ids\":[2,\"9\"]}");
	assert_contains(last.body, "\"id\":\"2\"");
}

static void test_mock_turns_away(void **state)
{
	fill(1);
	mock_switch(m, (struct faults){.limit = 1,
				       .limit_ms = 60000,
				       .retry_after_s = 3});
	get("/api/t");
	assert_int_equal(ask("GET", "/api/t", NULL), 429);
	assert_contains(last.text, "Retry-After: 3\r");
	mock_switch(m, (struct faults){.busy = 100,
				       .retry_after_s = 3,
				       .retry_as_date = 1});
	assert_int_equal(ask("GET", "/api/t", NULL), 429);
	assert_true(strcspn(strstr(last.text, "Retry-After"), "\r") > 40);
	mock_switch(m, (struct faults){.forbids = 1});
	assert_int_equal(ask("GET", "/api/t", NULL), 403);
	mock_switch(m, (struct faults){.hides = 1});
	assert_lacks(get("/api/t"), "\"id\"");
	assert_int_equal(ask("GET", "/api/t/1", NULL), 404);
	get("/people/t/1");

	assert_int_equal(mock_busiest(m, WAIT_US), 6);
	assert_int_equal(mock_busiest(m, 1), 1);
	assert_int_equal(mock_requests_between(m, 0, INT64_MAX), 6);
}

static void test_mock_ends_tokens(void **state)
{
	open_with((struct mock_config){.client = "c", .client_secret = "s"});
	const char *form = "grant_type=client_credentials";
	assert_int_equal(ask("POST", "/oauth/token", form), 401);
	headers = "Authorization: Basic Yzpz\r\n";
	assert_int_equal(ask("POST", "/oauth/token", form), 200);
	headers = "Authorization: Bearer mock-token-1\r\n";
	get("/api/t");

	mock_end_tokens(m);

	assert_int_equal(ask("GET", "/api/t", NULL), 401);
}

static void test_mock_sends_hooks(void **state)
{
	mock_send_hooks(m, mock_port(m), "/receive", "secret");
	mock_switch(m, (struct faults){.hooks_lost = 100});
	fill(1);
	mock_switch(
		m, (struct faults){.hooks_twice = 100, .hooks_shuffle_ms = 20});
	mock_delete(m, "t", "1");

	int64_t until_us = thread_now_us() + WAIT_US;
	while (mock_truth(m).n_hooks_waiting)
		nap_until(until_us);

	assert_int_equal(mock_truth(m).n_hooks_taken, 2);
	assert_contains(get("/mock/received"), "\"action\":\"deleted\"");
	assert_lacks(last.body, "created");
}

static void test_mock_checks_what_it_receives(void **state)
{
	open_with((struct mock_config){.receiver_secret = "whsec_a2V5cw=="});
	struct faults faults = {.skew_ms = 1700000000000};
	faults.skew_ms -= (int64_t)time(NULL) * 1000;
	mock_switch(m, faults);
	headers = "webhook-id: one\r\nwebhook-timestamp: 1700000000\r\n"
		  "webhook-signature: "
		  "v1,JRNJq4/HCD7SzEUNLVKKtdeIsoETmQM0eVYsAJENBrg=\r\n";

	assert_int_equal(ask("POST", "/receive/t", "{}"), 204);
	assert_int_equal(ask("POST", "/receive/t", "[]"), 401);

	assert_int_equal(mock_truth(m).n_badly_signed, 1);
	assert_contains(get("/mock/received"), "\"id\":\"one\"");
}

static void *create_rows(void *ctx)
{
	struct call call = {mock_port(m), "POST", "/api/t", NULL, "{}"};
	for (int i = 0; i < ROWS_A_THREAD; i++)
		free(call_send(&call).text);
	return NULL;
}

static void on_arrival(void *ctx, const struct exchange *x)
{
	mock_create(ctx, x->method, "{}", NULL);
}

static void test_mock_holds_writes_of_many_threads(void **state)
{
	struct thread threads[4] = {0};
	mock_on_arrival(m, on_arrival, m);
	mock_switch(m, (struct faults){.holds_writes = 1});
	for (int i = 0; i < 4; i++)
		assert_false(thread_start(&threads[i], "writer", create_rows,
					  NULL, NULL));

	int64_t until_us = thread_now_us() + WAIT_US;
	while (mock_truth(m).n_held < 4)
		nap_until(until_us);
	assert_int_equal(mock_count(m, "t"), 0);
	mock_switch(m, (struct faults){0});
	for (int i = 0; i < 4; i++)
		thread_join(&threads[i]);

	assert_int_equal(mock_count(m, "t"), 4 * ROWS_A_THREAD);
	assert_int_equal(mock_count(m, "POST"), 4 * ROWS_A_THREAD);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_mock_loses_answers_with_and_without_effect),
		CASE(test_mock_knows_three_ways_to_create_once),
		CASE(test_mock_counts_only_edits_that_were_not_shown),
		CASE(test_mock_guards_against_its_own_intruder),
		CASE(test_mock_lists_late_capped_and_shifting),
		CASE(test_mock_bends_and_refuses_values),
		CASE(test_mock_turns_away),
		CASE(test_mock_ends_tokens),
		CASE(test_mock_sends_hooks),
		CASE(test_mock_checks_what_it_receives),
		CASE(test_mock_holds_writes_of_many_threads),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
