#include <stdlib.h>

#include "connectors/http/signature.h"
#include "tests/unit/http/write_rig.h"

static const char *const names[] = {"id", "a.b"};
static struct value values[2], before[2];
static struct service_message messages[RIG_WRITES];

static void given_messages(void)
{
	rig.service.n_fields = 0;
	rig.table.push = (struct api_request){.method = "POST", .path = "/h"};
	values[0] = rig_value(VALUE_INT64, "7");
	values[1] = rig_value(VALUE_DECIMAL, "1.10");
	before[0] = rig_value(VALUE_INT64, "6");
	for (size_t i = 0; i < RIG_WRITES; i++) {
		messages[i] = (struct service_message){.op = CHANGE_PUT,
						       .is_insert = true,
						       .commit_us = 1500000,
						       .names = names,
						       .values = values,
						       .n = 2,
						       .n_keys = 1};
		rig.writes[i].message = &messages[i];
	}
}

static void test_push_tells_the_change(void **state)
{
	given_messages();
	rig_answer(204, "");

	assert_string_equal(rig_write(SERVICE_PUSH, 1), "D");
	assert_string_equal(
		rig_last(),
		"POST /h "
		"{'type':'people.created','timestamp':'1970-01-01T00:00:01.5Z',"
		"'data':{'id':7,'a.b':1.10},'key':{'id':7}}");
	assert_string_equal(rig_header(0, "webhook-signature"), "");

	messages[0].is_insert = false;
	messages[0].before = messages[0].old_key = before;
	assert_string_equal(rig_write(SERVICE_PUSH, 1), "D");
	assert_contains(rig_last(), "people.updated");
	assert_contains(rig_last(), "'before':{'id':6},'old_key':{'id':6}}");

	rig.table.push.path = "/h/{key}";
	rig.table.push.body = rig_json("{'row':'{values}'}");
	assert_string_equal(rig_write(SERVICE_PUSH, 1), "D");
	assert_string_equal(rig_last(),
			    "POST /h/7 {'row':{'id':7,'a.b':1.10}}");
}

static void test_push_of_a_new_key_blanks_no_row(void **state)
{
	given_messages();
	rig_answer(204, "");
	messages[0].op = CHANGE_MOVE;
	messages[0].is_insert = false;
	messages[0].is_key_changed = true;
	messages[0].old_key = before;

	assert_string_equal(rig_write(SERVICE_PUSH, 1), "D");
	assert_string_equal(
		rig_last(),
		"POST /h "
		"{'type':'people.moved','timestamp':'1970-01-01T00:00:01.5Z',"
		"'key':{'id':7},'old_key':{'id':6}}");

	size_t n_sent = rig.n_sent;
	rig.table.push.body = rig_json("{'row':'{values}'}");
	assert_string_equal(rig_write(SERVICE_PUSH, 1), "D");
	assert_int_equal(rig.n_sent, n_sent);
}

static void test_push_tells_a_failure_from_silence(void **state)
{
	given_messages();
	rig_answer(503, "");
	rig_answer(0, "");

	assert_string_equal(rig_write(SERVICE_PUSH, 2), "LL");
	assert_true(rig.writes[0].is_answered);
	assert_false(rig.writes[1].is_answered);
}

static void test_push_is_signed_under_one_id(void **state)
{
	char expected[SIGNATURE_TEXT_MAX];

	given_messages();
	rig.table.push_secret = "whsec_c2VjcmV0";
	rig_answer(0, "");
	rig_answer(200, "");

	assert_string_equal(rig_write(SERVICE_PUSH, 1), "L");
	assert_string_equal(rig_write(SERVICE_PUSH, 2), "DD");

	struct signature_message m = {
		rig_header(0, "webhook-id"),
		strtoll(rig_header(1, "webhook-timestamp"), NULL, 10),
		rig.sent[1].body};
	assert_in_range(connector_wall_us() / 1000000 - m.time_s, 0, 60);
	assert_int_equal(
		signature_standard(bytes_of_text("secret"), &m, expected, NULL),
		0);
	assert_string_equal(rig_header(1, "webhook-signature"), expected);
	assert_string_equal(rig_header(1, "webhook-id"), m.id);
	assert_string_not_equal(rig_header(2, "webhook-id"), m.id);
}

static void test_push_to_a_wrong_address_loses_nothing(void **state)
{
	given_messages();
	rig_answer(200, "");
	rig_answer(409, "no");
	rig_answer(404, "");
	rig_answer(405, "");

	assert_string_equal(rig_write(SERVICE_PUSH, 6), "DRUUUU");
	assert_true(rig.e.code && err_is_about(&rig.e, "people"));
	assert_int_equal(rig.n_sent, CLIENT_AT_ONCE);
}

static void test_push_nothing_passes_an_emptying(void **state)
{
	given_messages();
	messages[1] =
		(struct service_message){.op = CHANGE_TRUNCATE, .commit_us = 1};
	rig_answer(0, "");
	rig_answer(200, "");
	rig_answer(0, "");

	assert_string_equal(rig_write(SERVICE_PUSH, 3), "LUU");
	assert_string_equal(rig_write(SERVICE_PUSH, 3), "DLU");
	assert_contains(rig_last(), "people.emptied");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		RIG_TEST(test_push_tells_the_change),
		RIG_TEST(test_push_of_a_new_key_blanks_no_row),
		RIG_TEST(test_push_tells_a_failure_from_silence),
		RIG_TEST(test_push_is_signed_under_one_id),
		RIG_TEST(test_push_to_a_wrong_address_loses_nothing),
		RIG_TEST(test_push_nothing_passes_an_emptying),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
