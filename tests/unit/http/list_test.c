/* Listings of each kind: against answers in turn, and against a model of a
 * system whose records change and go while it is listed. */
#include "tests/unit/unit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "tests/unit/http/scripted.h"

enum { N_MAX = 200, CALLS_MAX = 2000, SECOND_US = 1000000 };
enum order { BY_ID, OLDEST_FIRST, NEWEST_FIRST };

static struct scripted *const s = &scripted;
static struct bytes cursor;
static struct model {
	int64_t at_s[N_MAX], seen_s[N_MAX]; /* 0: there is none */
	int64_t now_s;
	enum order order;
	size_t size, cap, n_changes;
	uint64_t dice;
} m;

static void describe(const char *path, enum api_next next)
{
	struct clock clock = clock_system();

	s->table.changes =
		(struct api_listing){.request = {.method = "GET",
						 .path = path,
						 .shape.rows = "rows"},
				     .next = next,
				     .next_path = "next",
				     .overlap_us = 2LL * SECOND_US};
	cursor = (struct bytes){0};
	m = (struct model){.now_s = clock_wall_us(&clock) / SECOND_US,
			   .size = 7};
}

/* To the end of one listing; returns how many records it had. */
static int list(void)
{
	struct service_page page = {0};
	int n = 0;

	for (int i = 0; !page.is_last; i++) {
		assert_true(i < CALLS_MAX);
		int rc =
			remote_list(&s->remote, &s->call, cursor, &page, &s->e);
		if (rc < 0)
			return rc;
		assert_int_equal(rc, 1);
		cursor = page.cursor;
		for (size_t k = 0; k < page.n; k++, n++) {
			const struct service_record *r = &page.records[k];
			m.seen_s[strtol(scripted_text(r->id), NULL, 10)] =
				r->changed_us / SECOND_US;
		}
	}
	return n;
}

/* -- the model ------------------------------------------------------------- */
static size_t roll(size_t n)
{
	m.dice = m.dice * 6364136223846793005U + 1442695040888963407U;
	return (size_t)(m.dice >> 33) % n;
}

static int64_t parameter(const char *path, const char *name, int64_t other)
{
	const char *at = strstr(path, name);

	return at ? strtoll(at + strlen(name), NULL, 10) : other;
}

static int compare(const void *a, const void *b)
{
	size_t x = *(const size_t *)a, y = *(const size_t *)b;

	if (m.order == BY_ID || m.at_s[x] == m.at_s[y])
		return x < y ? -1 : 1;
	return (m.at_s[x] < m.at_s[y]) == (m.order == OLDEST_FIRST) ? -1 : 1;
}

/* A run of records is changed or deleted, now and then more than a page. */
static void disturb(void)
{
	size_t n = roll(4) ? 1 : 12, first = roll(N_MAX - n);
	bool is_delete = roll(2);

	m.n_changes--;
	m.now_s++;
	for (size_t i = first; i < first + n; i++)
		if (m.at_s[i])
			m.at_s[i] = is_delete ? 0 : m.now_s;
}

static void serve(struct client_request *q)
{
	size_t ids[N_MAX], n = 0;
	char text[2000], link[200];

	if (m.n_changes && roll(2))
		disturb();
	int64_t since = parameter(q->path, "since=", 0);
	for (size_t i = 0; i < N_MAX; i++)
		if (m.at_s[i] && m.at_s[i] >= since &&
		    m.at_s[i] <= parameter(q->path, "until=", INT64_MAX))
			ids[n++] = i;
	qsort(ids, n, sizeof *ids, compare);
	n = m.cap && n > m.cap ? m.cap : n;
	int64_t page = parameter(q->path, "page=", 1);
	size_t from = (size_t)parameter(
		q->path, "offset=", (page - 1) * (int64_t)m.size);
	int len = snprintf(text, sizeof text, "{\"rows\":[");
	for (size_t i = from; i < n && i < from + m.size; i++)
		len += snprintf(text + len, sizeof text - (size_t)len,
				"%s{\"id\":%zu,\"at\":%" PRId64 "}",
				i > from ? "," : "", ids[i], m.at_s[ids[i]]);
	bool has_more = from + m.size < n;
	snprintf(text + len, sizeof text - (size_t)len, "],\"%s\":%zu}",
		 has_more ? "next" : "end", from + m.size);
	snprintf(link, sizeof link, "/t?since=%" PRId64 "&page=%" PRId64, since,
		 page + 1);
	q->answer = bytes_of_text(arena_strdup(&s->arena, text));
	q->next_link = has_more ? arena_strdup(&s->arena, link) : NULL;
	q->date_us = m.now_s * SECOND_US;
}

static void fill(size_t n)
{
	s->serve = serve;
	for (size_t i = 0; i < n; i++)
		m.at_s[i] = m.now_s - 9000 + (int64_t)(i * 37 % N_MAX) / 2 * 10;
}

static void assert_all_seen(void)
{
	for (size_t i = 0; i < N_MAX; i++)
		if (m.at_s[i])
			assert_int_equal(m.seen_s[i], m.at_s[i]);
}

static const struct {
	const char *path;
	enum api_next next;
} kinds[] = {
	{"/t?since={since:s}&limit=7&page={page}", API_NEXT_COUNT},
	{"/t?since={since:s}&limit=7&offset={page}", API_NEXT_OFFSET},
	{"/t?since={since:s}&offset={page}", API_NEXT_PATH},
	{"/t?since={since:s}", API_NEXT_LINK},
};
enum { N_KINDS = sizeof kinds / sizeof *kinds };

static void test_list_loses_nothing_while_pages_shift(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 15 * 3 * N_KINDS; seed++) {
		describe(kinds[seed % N_KINDS].path,
			 kinds[seed % N_KINDS].next);
		m.order = (enum order)(seed / N_KINDS % 3);
		m.dice = seed;
		m.n_changes = 20;
		fill(N_MAX);

		assert_true(list() > 0);
		for (size_t i = 0; i < N_MAX; i++)
			assert_true(!m.at_s[i] || m.seen_s[i] ||
				    m.at_s[i] > m.now_s - 100);
		m.n_changes = 0;
		assert_true(list() >= 0);

		assert_all_seen();
		arena_clear(&s->arena);
	}
}

static void test_list_at_rest_costs_one_request(void **state)
{
	(void)state;
	for (size_t i = 0; i < N_KINDS; i++) {
		describe(kinds[i].path, kinds[i].next);
		fill(21);
		assert_int_equal(list(), 21);
		s->n_requests = 0;

		assert_int_equal(list(), 0);
		m.at_s[3] = m.now_s;
		assert_int_equal(list(), 1);

		assert_int_equal(s->n_requests, 2);
	}
}

static void test_list_notices_pages_shorter_than_asked(void **state)
{
	(void)state;
	describe("/t?since={since:s}&limit=500&page={page}", API_NEXT_COUNT);
	m.size = 20;
	fill(3);
	assert_int_equal(list(), 3);

	for (size_t i = 0; i < 50; i++)
		m.at_s[i] = m.now_s;

	assert_int_equal(list(), 50);
}

static void test_list_goes_on_behind_its_cap(void **state)
{
	(void)state;
	for (int i = 0; i < 4; i++) {
		describe(
			i < 3 ? "/t?since={since:s}&until={now:s}&offset={page}"
			      : kinds[2].path,
			API_NEXT_PATH);
		m.order = i < 3 ? (enum order)i : OLDEST_FIRST;
		s->table.changes.cap = m.cap = 21;
		fill(N_MAX);
		assert_true(list() >= N_MAX);
		assert_all_seen();

		for (size_t k = 0; k < 30; k++)
			m.at_s[k] = m.now_s;
		assert_int_equal(list(), ERR_LIMIT);
		assert_contains(s->e.text, "the same modification time");
	}
}

static void test_list_goes_by_their_clock(void **state)
{
	(void)state;
	for (int64_t skew_s = -3600; skew_s <= 3600; skew_s += 7200) {
		describe("/t?since={since:s}&until={now:s}&offset={page}",
			 API_NEXT_PATH);
		m.now_s += skew_s;
		fill(3);
		m.at_s[4] = m.now_s - 10;
		assert_int_equal(list(), 4);

		m.at_s[5] = m.now_s;

		assert_int_equal(list(), 1);
	}
}

/* -- answers in turn ------------------------------------------------------- */
static void test_list_follows_a_feed_until_its_gap(void **state)
{
	const char *answers[] = {
		"{\"rows\":[{\"id\":1}],\"c\":\"a\",\"end\":false}",
		"{\"rows\":[{\"id\":2}],\"c\":\"b\",\"end\":true}",
		"{\"rows\":[],\"c\":null,\"end\":true}",
		"{\"rows\":[{\"id\":3}],\"c\":\"c\"}",
		"{\"rows\":[],\"c\":\"d\"}",
		"410"};

	(void)state;
	describe("/t?c={cursor}", API_NEXT_NONE);
	s->table.changes.first =
		(struct api_request){.method = "GET", .path = "/t?s={since:s}"};
	s->table.changes.cursor = "c";
	s->table.changes.last = "end";
	memcpy(s->answers, answers, sizeof answers);

	assert_int_equal(list(), 2);
	assert_int_equal(list(), 0);
	assert_int_equal(list(), 1);
	assert_int_equal(list(), ERR_GAP);

	assert_string_equal(s->asked[0], "/t?s=86400");
	assert_string_equal(s->asked[3], "/t?c=b");
	assert_string_equal(s->asked[5], "/t?c=d");
}

static void test_list_begins_again_behind_a_refused_token(void **state)
{
	const char *answers[] = {"{\"rows\":[],\"next\":\"x\"}", "400",
				 "{\"rows\":[],\"next\":\"y\"}",
				 "{\"rows\":[{\"id\":1}]}"};

	(void)state;
	describe("/t?p={page}", API_NEXT_PATH);
	memcpy(s->answers, answers, sizeof answers);

	assert_int_equal(list(), 1);

	assert_string_equal(s->asked[2], "/t");
	assert_string_equal(s->asked[3], "/t?p=y");
}

/* Its token "old" fails for good; while it is down, so does all else. */
static bool is_down;
static const char *token;

static void serve_tokens(struct client_request *q)
{
	char text[80];

	snprintf(text, sizeof text, "{\"rows\":[],\"next\":\"%s\"}", token);
	q->answer = bytes_of_text(strchr(q->path, '=')
					  ? "{\"rows\":[{\"id\":1}],\"next\":"
					    "\"new\",\"end\":true}"
					  : arena_strdup(&s->arena, text));
	if (is_down || strstr(q->path, "=old"))
		q->status = 500;
}

/* Goes on behind errors, for so many calls; gives what the last one gave. */
static int insist(int n_calls)
{
	struct service_page page = {0};
	int rc = 0;

	while (n_calls-- && !page.is_last && rc != ERR_GAP) {
		rc = remote_list(&s->remote, &s->call, cursor, &page, &s->e);
		cursor = rc == 1 ? page.cursor : cursor;
	}
	return rc == 1 ? page.is_last : rc;
}

static void given_a_token(const char *first, bool is_feed)
{
	describe(is_feed ? "/t?c={cursor}" : "/t?p={page}",
		 is_feed ? API_NEXT_NONE : API_NEXT_PATH);
	s->table.changes.cursor = is_feed ? "next" : NULL;
	s->table.changes.last = "end";
	s->serve = serve_tokens;
	is_down = false;
	token = first;
	assert_in_range(insist(1), 0, 1);
}

static void test_list_leaves_a_token_that_keeps_failing(void **state)
{
	(void)state;
	given_a_token("old", false);
	token = "new";
	assert_int_equal(insist(8), ERR_DATA);
	assert_int_equal(insist(4), 1);

	given_a_token("old", true);
	assert_int_equal(insist(12), ERR_GAP);
}

static void test_list_keeps_its_place_while_the_server_is_down(void **state)
{
	(void)state;
	for (int n_calls = 20; n_calls < 22; n_calls++) {
		given_a_token("new", false);
		token = "old";
		is_down = true;
		assert_int_equal(insist(n_calls), ERR_DATA);
		is_down = false;
		assert_int_equal(insist(2), 1);
	}
}

static void serve_the_same(struct client_request *q)
{
	q->answer = bytes_of_text("{\"rows\":[{\"id\":1}],\"next\":\"x\"}");
	if (strstr(q->path, "refused=x"))
		q->status = 400;
}

static void test_list_never_loops(void **state)
{
	(void)state;
	s->serve = serve_the_same;
	for (int next = API_NEXT_PATH; next <= API_NEXT_OFFSET; next++) {
		describe(next == API_NEXT_LINK ? "/t?refused={page}"
					       : "/t?p={page}",
			 next == API_NEXT_LINK ? API_NEXT_PATH
					       : (enum api_next)next);
		assert_int_equal(list(), ERR_DATA);
		assert_contains(s->e.text, "`next`");
	}
}

static void test_list_takes_no_bad_answer_for_an_empty_page(void **state)
{
	const char *bad[] = {
		"<html>",          "{\"error\":1}", "{\"rows\":[{\"id\":1}",
		"{\"rows\":[{}]}", "404",           "403"};
	struct service_page page;

	(void)state;
	describe("/t", API_NEXT_NONE);
	memcpy(s->answers, bad, sizeof bad);
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
		s->e = (struct err){0};
		assert_int_equal(list(), i < 4 ? ERR_DATA : ERR_PERMISSION);
		assert_true(err_is_about(&s->e, "things"));
	}
	s->n_allowed = 0;
	assert_int_equal(remote_list(&s->remote, &s->call, cursor, &page, NULL),
			 0);
	cursor = bytes_of_text("\x01\x01");
	assert_int_equal(list(), ERR_GAP);
}

static void test_list_of_deleted_goes_two_weeks_back(void **state)
{
	struct service_page page;

	(void)state;
	describe("/t?since={since:s}", API_NEXT_NONE);
	s->table.deleted = s->table.changes;
	s->answers[0] = "{\"rows\":[{\"id\":1}]}";

	assert_int_equal(
		remote_list_deleted(&s->remote, &s->call, cursor, &page, NULL),
		1);

	assert_true(page.is_last);
	assert_int_equal(page.records[0].state, RECORD_DELETED);
	assert_in_range(parameter(s->asked[0], "since=", 0) + 14LL * 86400,
			m.now_s, m.now_s + 600);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, scripted_setup, scripted_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_list_loses_nothing_while_pages_shift),
		TEST(test_list_at_rest_costs_one_request),
		TEST(test_list_notices_pages_shorter_than_asked),
		TEST(test_list_goes_on_behind_its_cap),
		TEST(test_list_goes_by_their_clock),
		TEST(test_list_follows_a_feed_until_its_gap),
		TEST(test_list_begins_again_behind_a_refused_token),
		TEST(test_list_leaves_a_token_that_keeps_failing),
		TEST(test_list_keeps_its_place_while_the_server_is_down),
		TEST(test_list_never_loops),
		TEST(test_list_takes_no_bad_answer_for_an_empty_page),
		TEST(test_list_of_deleted_goes_two_weeks_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
