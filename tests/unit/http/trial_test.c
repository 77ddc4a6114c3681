#include <stdio.h>

#include "connectors/http/remote.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/http/peer.h"
#include "tests/unit/unit.h"

#define LISTED                                                             \
	"{\"t\":{\"fields\":{\"a\":\"text\"},\"changes\":{\"call\":\"GET " \
	"/t?p={page}\",\"next\":\"count\"}}}"
#define PUSHED(secret)                                                       \
	"{\"t\":{\"push\":{\"call\":\"POST /t\",\"sign\":\"secret://" secret \
	"\"}}}"

static struct peer *peer;
static struct err e;
static char text[CONNECTOR_TEXT_MAX];

static int secret_of(void *ctx, const char *reference, char *buf, size_t cap,
		     struct err *why)
{
	if (strcmp(reference, "secret://there") != 0)
		return err_set(why, ERR_NOTFOUND, "no such secret");
	(void)snprintf(buf, cap, "word");
	return 0;
}

static int stop_peer(void **state)
{
	if (peer)
		peer_stop(peer);
	peer = NULL;
	return 0;
}

static int trial(const char *tables, const char *answer)
{
	static const char *const allowed[] = {"127.0.0.1"};
	static const struct connector_secrets secrets = {.get = secret_of};
	static const struct connector_node node = {.allowed = allowed,
						   .n_allowed = 1};
	struct remote r = {0};

	(void)stop_peer(NULL);
	peer = peer_start(&(struct peer_setup){.script = {answer}});
	arena_init(&r.arena, 4096);
	Synod__Definition__Option url = {
		.name = arena_strdup(&r.arena, "url"),
		.value = arena_strdup(&r.arena, peer_url(peer))};
	Synod__Definition__Option list = {
		.name = arena_strdup(&r.arena, "tables"),
		.value = arena_strdup(&r.arena, tables)};
	Synod__Definition__Option *options[] = {&url, &list};
	Synod__Definition__Connection connection = {
		.name = arena_strdup(&r.arena, "api"),
		.n_options = 2,
		.options = options};
	r.target = (struct connector_target){.connection = &connection,
					     .cluster = "c",
					     .secrets = &secrets,
					     .node = &node};
	if (api_read(&connection, &r.arena, &r.api, &e) ||
	    client_open(&r.target, &r.api, &r.client, &e))
		fail_msg("%s", e.text);

	int rc = remote_test(&r, text, sizeof text, &e);
	client_close(r.client);
	arena_free(&r.arena);
	return rc;
}

static void test_trial_reads_the_first_page(void **state)
{
	assert_int_equal(trial(LISTED, "200\r\n\r\n[]"), 0);

	assert_contains(text, "listed t: status 200 in ");
	assert_int_equal(peer_count(peer), 1);
	assert_contains(peer_request(peer, 0), "GET /t?p=1 ");
}

static void test_trial_says_what_to_mend(void **state)
{
	assert_int_equal(trial(LISTED, "401"), ERR_PERMISSION);
	assert_contains(e.text, "`auth`");
	assert_int_equal(trial(LISTED, "404"), ERR_INVALID);
	assert_contains(e.text, "`url`");
}

static void test_trial_of_a_push_sends_nothing(void **state)
{
	assert_int_equal(trial(PUSHED("there"), "200"), 0);
	assert_contains(text, "no request was sent");
	assert_int_equal(peer_count(peer), 0);
	assert_int_equal(trial(PUSHED("away"), "200"), ERR_NOTFOUND);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_trial_reads_the_first_page),
		cmocka_unit_test(test_trial_says_what_to_mend),
		cmocka_unit_test(test_trial_of_a_push_sends_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, stop_peer);
}
