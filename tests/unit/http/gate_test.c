/* The pure parts of the client: time and addresses are data here. */
#include "connectors/http/rate_limit.h"

#include <stdio.h>

#include "base/rng.h"
#include "connectors/common/session/reach.h"
#include "connectors/http/budget.h"
#include "connectors/http/redact.h"
#include "connectors/http/retry_after.h"
#include "tests/unit/unit.h"

enum { MS = 1000, SECOND = 1000 * MS, N_SENT = 6000 };

/* A caller that pauses behind each call of 20 requests. With is_rough it also
 * idles, is replaced and has slow handshakes. Notes when the server counts. */
static void drive(struct api_limit l, bool is_rough, int64_t *counted)
{
	struct budget b;
	struct rng rng;
	int64_t now = 0;

	rng_init(&rng, l.n);
	budget_init(&b, l.n, l.span_us, now);
	for (size_t i = 0; i < N_SENT;) {
		if (i % 20 == 0)
			now += rng_range(&rng, 10, 30) * MS;
		if (is_rough && rng_chance(&rng, 0.002))
			now += 2 * l.span_us;
		if (is_rough && rng_chance(&rng, 0.01))
			budget_init(&b, l.n, l.span_us, now);
		now += budget_wait_us(&b, now);
		do
			budget_hold(&b);
		while (is_rough && b.n_held < 4 && !budget_wait_us(&b, now));
		if (is_rough && rng_chance(&rng, 0.02))
			now += l.span_us / 3;
		for (; b.n_held && i < N_SENT; i++) {
			budget_spend(&b, now);
			counted[i] = now + rng_range(&rng, 0, 20 * MS);
		}
	}
}

static void test_a_budget_is_kept_and_used(void **state)
{
	static const struct api_limit limits[] = {
		{NULL, 1, SECOND},       {NULL, 4, SECOND},
		{NULL, 200, SECOND},     {NULL, 100, 10 * SECOND},
		{NULL, 10, 60 * SECOND}, {NULL, 5000, 3600LL * SECOND}};
	static int64_t counted[N_SENT];

	for (size_t k = 0; k < 2 * sizeof limits / sizeof *limits; k++) {
		struct api_limit l = limits[k / 2];

		drive(l, k % 2, counted);
		for (size_t i = l.n; i < N_SENT; i++)
			assert_true(counted[i] - counted[i - l.n] > l.span_us);
		if (k % 2 == 0)
			assert_in_range(100 * l.span_us * N_SENT / l.n /
						counted[N_SENT - 1],
					94, 100);
	}
}

static void test_a_budget_is_shared_and_begins_empty(void **state)
{
	struct api api = {.url = "https://api.example",
			  .limits = &(struct api_limit){"search", 1, SECOND},
			  .n_limits = 1};
	struct connector_target t = {.cluster = "one"};
	struct rate_gate *a = gate_open(&t, &api, 0),
			 *b = gate_open(&t, &api, 0);
	struct gate_pass search = {.path = "/search"}, other = {.path = "/x"};

	assert_true(gate_begin(a, &search, 0, NULL) > SECOND);
	assert_int_equal(gate_begin(a, &other, 0, NULL), 0);
	gate_end(a, &other, &(struct gate_news){0}, 0);
	assert_int_equal(gate_begin(a, &search, 2 * SECOND, NULL), 0);
	gate_leave(a, &search, 2 * SECOND);
	gate_end(a, &search, &(struct gate_news){0}, 2 * SECOND);
	assert_true(gate_begin(b, &search, 2 * SECOND, NULL) > SECOND);
	gate_close(a);
	gate_close(b);

	a = gate_open(&t, &api, 60 * SECOND);
	assert_true(gate_begin(a, &search, 60 * SECOND, NULL) > SECOND);
	gate_close(a);
}

static bool sends(struct rate_gate *g, enum request_rank rank, int64_t now_us)
{
	struct gate_pass p = {.path = "/x", .rank = rank};

	if (gate_begin(g, &p, now_us, NULL))
		return false;
	gate_leave(g, &p, now_us);
	gate_end(g, &p, &(struct gate_news){0}, now_us);
	return true;
}

static void test_live_changes_go_first_and_no_rank_starves(void **state)
{
	struct api api = {.url = "https://api.example",
			  .limits = &(struct api_limit){NULL, 600, 60 * SECOND},
			  .n_limits = 1};
	struct connector_target t = {.cluster = "ranks"};
	struct rate_gate *g = gate_open(&t, &api, 1);
	size_t n[RANK__N] = {0};

	for (int64_t now = 1; now < 600 * SECOND; now += 10 * MS)
		for (int rank = RANK__N; rank--;)
			n[rank] += sends(g, (enum request_rank)rank, now);
	assert_in_range(n[RANK_LIVE] + n[RANK_LOAD] + n[RANK_VERIFICATION],
			5400, 6000);
	assert_true(n[RANK_LIVE] > n[RANK_LOAD] + n[RANK_VERIFICATION]);
	assert_true(n[RANK_LOAD] >= n[RANK_VERIFICATION]);
	assert_true(n[RANK_VERIFICATION] > 100);
	gate_close(g);
}

static void test_the_quota_of_a_vendor(void **state)
{
	static const struct {
		struct quota_headers headers;
		struct request_quota quota;
		int n_waiting; /* ranks, from the last one */
	} cases[] = {
		{{.limit_info = "api-usage=79/100"}, {79, 100}, 0},
		{{.limit_info = "api-usage=80/100"}, {80, 100}, 1},
		{{.limit_info =
			  "api-usage=1/100; per-app-api-usage=9/10(appName=x)"},
		 {9, 10},
		 2},
		{{.limit_info = "api-usage=120/100"}, {120, 100}, 3},
		{{.limit_info = "api-usage=x"}, {0, 0}, 0},
		{{NULL, "1000", "50"}, {950, 1000}, 3},
		{{NULL, "1000", ""}, {0, 0}, 0},
		{{.daily = "1000"}, {0, 0}, 0},
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct request_quota q =
			vendor_quota_read(&cases[i].headers);

		assert_int_equal(q.used, cases[i].quota.used);
		assert_int_equal(q.limit, cases[i].quota.limit);
		for (int rank = 0; rank < RANK__N; rank++)
			assert_int_equal(vendor_quota_wait_us(
						 q, (enum request_rank)rank) >
						 0,
					 rank >= RANK__N - cases[i].n_waiting);
	}
}

static void test_a_circuit_probes_ever_more_rarely(void **state)
{
	static const int64_t pauses_ms[] = {500,  1000,  2000, 4000,
					    8000, 15000, 15000};
	struct circuit c = {0};
	int64_t now = 0;

	for (int i = 1; i <= 2 * GATE_FAILURES; i++) {
		assert_false(circuit_begin(&c));
		circuit_end(&c, &gate_policy, false,
			    i == GATE_FAILURES ? CIRCUIT_SUCCESS
					       : CIRCUIT_FAILURE,
			    now);
	}
	for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
		assert_int_equal(circuit_wait_us(&c, &gate_policy, now),
				 pauses_ms[i] * MS);
		now += pauses_ms[i] * MS;
		assert_true(circuit_begin(&c));
		assert_true(circuit_wait_us(&c, &gate_policy, now) > 0);
		circuit_end(&c, &gate_policy, true, CIRCUIT_FAILURE, now);
	}
	circuit_end(&c, &gate_policy, false, CIRCUIT_SUCCESS, now);
	assert_int_equal(circuit_wait_us(&c, &gate_policy, now), 0);
}

static void test_a_rest_in_every_form(void **state)
{
	static const struct {
		const char *retry_after, *reset, *remaining;
		int64_t ms;
	} cases[] = {
		{"7", "9", NULL, 7000},
		{"1.5", NULL, NULL, 1500},
		{"Sun, 09 Sep 2001 01:47:00 GMT", NULL, NULL, 20000},
		{"Sunday, 09-Sep-01 01:47:00 GMT", NULL, NULL, 20000},
		{"Sun, 09 Sep 2001 01:00:00 GMT", NULL, NULL, 0},
		{"86400", NULL, NULL, 3600000},
		{"99999999999999999999", NULL, NULL, 3600000},
		{"-5", NULL, NULL, 0},
		{"soon", "9", NULL, 9000},
		{NULL, "1000000030", "0", 30000},
		{NULL, "1000000030500", "0", 30500},
		{NULL, "2001-09-09T01:47Z", "0", 20000},
		{NULL, "2001-09-09T03:47:05.1+02:00", "0", 25000},
		{NULL, "1000000030", "12", 0},
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct rest_signs s = {cases[i].retry_after, cases[i].reset,
				       cases[i].remaining, 1000000000000000};

		assert_int_equal(rest_told_us(&s), cases[i].ms * MS);
	}
	assert_int_equal(rest_guess_us(0, 7), 500 * MS + 7);
	assert_int_equal(rest_guess_us(3, 0), 4 * SECOND);
	assert_in_range(rest_guess_us(99, UINT64_MAX), 32 * SECOND,
			64 * SECOND);
}

static int judge(const char *entry, struct reach_place place,
		 const char *address)
{
	struct connector_node node = {.allowed = &entry,
				      .n_allowed = entry != NULL};

	return reach_judge(&node, &place, address, NULL);
}

static void test_addresses_out_of_reach(void **state)
{
	static const char *const closed[] = {"127.0.0.1",
					     "127.9.9.9",
					     "::1",
					     "0.0.0.0",
					     "::",
					     "169.254.169.254",
					     "169.254.0.9",
					     "fe80::1",
					     "febf::1",
					     "fd00:ec2::254",
					     "100.100.100.200",
					     "224.0.0.1",
					     "ff02::1",
					     "::ffff:127.0.0.1",
					     "::ffff:10.0.0.1",
					     "::127.0.0.1",
					     "64:ff9b::a9fe:a9fe",
					     "2002:7f00:1::1"};
	static const char *const open[] = {"10.1.2.3",    "192.168.0.1",
					   "203.0.113.5", "2001:db8::1",
					   "fd12::1",     "64:ff9b::cb00:7105"};
	static const char *const names[] = {
		"localhost", "A.LocalHost.", "[::1]",
		"0x7f.1",    "2130706433",   "metadata.google.internal"};
	struct reach_place api = {"api.example", 443, false};

	for (size_t i = 0; i < sizeof closed / sizeof *closed; i++) {
		assert_int_equal(judge(NULL, api, closed[i]), ERR_PERMISSION);
		assert_int_equal(judge(closed[i], api, closed[i]), 0);
	}
	for (size_t i = 0; i < sizeof open / sizeof *open; i++)
		assert_int_equal(judge(NULL, api, open[i]), 0);
	assert_int_equal(judge(NULL, api, NULL), 0);
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		api.host = names[i];
		assert_int_equal(judge(NULL, api, NULL), ERR_PERMISSION);
	}
}

static void test_the_node_file_opens_what_it_names(void **state)
{
	static const char *const yes[] = {"ERP",         "erp:8080",
					  "10.1.2.3",    "10.1.2.3:8080",
					  "10.1.0.0/16", "10.0.0.0/15"};
	static const char *const no[] = {
		NULL,          "er",        "erp:80",      "10.1.2.3:80",
		"10.0.0.0/16", "10.0.0.0/", "10.1.2.3/33", "::/0"};
	struct reach_place erp = {"erp", 8080, true};
	struct reach_place six = {"[::1]", 81, true};

	for (size_t i = 0; i < sizeof yes / sizeof *yes; i++)
		assert_int_equal(judge(yes[i], erp, "10.1.2.3"), 0);
	for (size_t i = 0; i < sizeof no / sizeof *no; i++)
		assert_int_equal(judge(no[i], erp, "10.1.2.3"), ERR_PERMISSION);
	assert_int_equal(judge("[::1]:81", six, "::1"), 0);
	assert_int_equal(judge("[::1]:82", six, "::1"), ERR_PERMISSION);
}

static void test_a_cut_shows_no_part_of_a_secret(void **state)
{
	struct hush h = {0};
	char out[64];

	hush_keep(&h, "");
	hush_keep(&h, "ZZZZ-ZZZZ-ZZZZ");
	for (size_t cap = 16; cap < sizeof out; cap++) {
		hush_quote(&h, bytes_of_text("äöü äöü ZZZZ-ZZZZ-ZZZZ ü"), out,
			   cap);
		assert_lacks(out, "Z");
		assert_true(strlen(out) < cap);
	}
	assert_string_equal(out, "äöü äöü *** ü");
	hush_clear(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_budget_is_kept_and_used),
		cmocka_unit_test(test_a_budget_is_shared_and_begins_empty),
		cmocka_unit_test(
			test_live_changes_go_first_and_no_rank_starves),
		cmocka_unit_test(test_the_quota_of_a_vendor),
		cmocka_unit_test(test_a_circuit_probes_ever_more_rarely),
		cmocka_unit_test(test_a_rest_in_every_form),
		cmocka_unit_test(test_addresses_out_of_reach),
		cmocka_unit_test(test_the_node_file_opens_what_it_names),
		cmocka_unit_test(test_a_cut_shows_no_part_of_a_secret),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
