/* Records out of answers, and the calls that ask for them by id or by key. */
#include "tests/unit/unit.h"

#include <stdio.h>

#include "tests/unit/http/scripted.h"

static struct scripted *const s = &scripted;
static struct service_record got[8];

static struct service_record listed(const char *row)
{
	struct client_request q = {.date_us = s->date_us};
	struct remote_source from = {
		.remote = &s->remote, .shape = &s->table.shape, .request = &q};
	struct service_record r;

	assert_true(remote_record(&from, bytes_of_text(row), &s->arena, &r,
				  &s->e) >= 0);
	return r;
}

/* Each letter is an id. */
static int get(const char *ids)
{
	size_t n = strlen(ids);

	for (size_t i = 0; i < n; i++)
		got[i] = (struct service_record){
			.id = {(const uint8_t *)ids + i, 1}};
	return remote_get(&s->remote, &s->call, got, n, &s->e);
}

static struct api_request request(const char *path, size_t max)
{
	return (struct api_request){.method = "GET",
				    .path = path,
				    .shape = s->table.shape,
				    .max = max};
}

static void test_record_is_whole_only_with_all_fields(void **state)
{
	(void)state;
	s->service.can_get = true;
	s->paths[1].path = "owner.name";

	assert_int_equal(listed("{\"id\":1}").state, RECORD_NAMED);
	assert_int_equal(listed("\"1\"").state, RECORD_NAMED);
	struct service_record r = listed("{\"id\":1,\"owner\":null}");
	assert_int_equal(r.state, RECORD_WHOLE);
	assert_string_equal(scripted_text(r.values[0].bytes), "1");
	assert_int_equal(r.values[1].state, VALUE_NULL);
	s->service.can_get = false;
	assert_int_equal(listed("{\"id\":1}").state, RECORD_WHOLE);
}

static void test_record_is_not_deleted_by_what_a_row_lacks(void **state)
{
	(void)state;
	s->table.deleted_where = (struct api_condition){
		.path = "is", .value = "\"on\"", .is_negated = true};
	s->table.skip.path = "pull";

	assert_int_equal(listed("{\"id\":1}").state, RECORD_WHOLE);
	assert_int_equal(listed("{\"id\":1,\"is\":\"on\",\"pull\":null}").state,
			 RECORD_WHOLE);
	assert_int_equal(listed("{\"id\":1,\"is\":0}").state, RECORD_DELETED);
	assert_int_equal(listed("{\"id\":1,\"pull\":{}}").state,
			 RECORD_MISSING);
}

static void test_record_is_ripe_behind_its_second(void **state)
{
	const char *row = "{\"id\":1,\"at\":\"2024-02-29T12:00:00Z\"}";

	(void)state;
	s->date_us = 1709208001000000;
	assert_false(listed(row).is_ripe);
	s->date_us += 1000000;
	assert_true(listed(row).is_ripe);
	assert_true(listed(row).sign ==
		    listed("{\"id\":1,\"at\":1709208000}").sign);
	assert_true(listed(row).sign ==
		    listed("{\"id\":1,\"at\":\"2024-02-29.12:00:00\"}").sign);
	s->table.step_us = 60000000;
	assert_false(listed(row).is_ripe);
	assert_true(listed("{\"id\":1,\"at\":7}").is_ripe);
	assert_true(listed("{\"id\":1,\"at\":null}").sign == 0);
}

static void test_record_loses_its_mark_and_nothing_else(void **state)
{
	static const struct {
		const char *json, *text;
		int64_t key;
	} cases[] = {
		{"a \\n\\n\\n<!-- synod:7 -->", "a \n", 7},
		{"a\\r\\n\\n<!-- synod:7 -->", "a\r", 7},
		{"a\\r\\n\\r\\n<!-- synod:7 -->\\r\\n", "a", 7},
		{"<!-- synod:7 -->", "", 7},
		{"a\\n\\n<!-- synod:7 -->\\nb", "a\nb", 7},
		{"a\\n\\n<!-- synod:7 -->b", "a\n\nb", 7},
		{"<!-- synod:6 -->\\n\\n<!-- synod:7 -->", "<!-- synod:6 -->",
		 7},
		{"a\\r\\n\\r\\n\\n<!-- synod:7 -->\\n~~~\\r\\nb",
		 "a\r\n\r\n~~~\r\nb", 7},
		{"```c<!-- synod:7 -->\\nb", "```c\nb", 7},
		{"a <!-- synod:x -->", "a <!-- synod:x -->", 0},
	};
	char row[200];

	(void)state;
	s->service.key = SERVICE_KEY_MARK;
	s->fields[0].type = VALUE_INT64;
	s->table.mark_field = 1;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		snprintf(row, sizeof row, "{\"id\":1,\"name\":\"%s\"}",
			 cases[i].json);
		struct service_record r = listed(row);
		assert_string_equal(scripted_text(r.values[1].bytes),
				    cases[i].text);
		assert_int_equal(r.values[0].state,
				 cases[i].key ? VALUE_SET : VALUE_NULL);
		assert_int_equal(r.values[0].i64, cases[i].key);
	}
}

static void test_record_has_the_key_of_its_field(void **state)
{
	(void)state;
	s->service.key = SERVICE_KEY_FIELD;
	s->paths[0].path = "k";

	assert_int_equal(listed("{\"id\":1,\"k\":\"\"}").values[0].state,
			 VALUE_NULL);
	s->fields[0].type = VALUE_UUID;
	assert_int_equal(listed("{\"id\":1,\"k\":\"x\"}").values[0].state,
			 VALUE_UNREAD);
}

static void test_get_tells_each_fate(void **state)
{
	const char *answers[] = {"{\"id\":\"a\",\"items\":[]}", "404",
				 "{\"id\":\"z\"}", "410", "{\"id\":\"e\"}"};

	(void)state;
	s->table.shape.rows = "items";
	s->table.get = request("/t/{id}", 1);
	memcpy(s->answers, answers, sizeof answers);
	s->n_allowed = 5;

	assert_int_equal(get("abcdef"), 0);

	assert_int_equal(got[0].state, RECORD_WHOLE);
	assert_int_equal(got[1].state, RECORD_MISSING);
	assert_int_equal(got[2].state, RECORD_DELETED);
	assert_string_equal(scripted_text(got[2].id), "c");
	assert_int_equal(got[3].state, RECORD_MISSING);
	assert_int_equal(got[4].state, RECORD_WHOLE);
	assert_int_equal(got[5].state, RECORD_UNASKED);
}

static void test_get_takes_no_odd_id_for_a_missing_record(void **state)
{
	(void)state;
	s->table.get = request("/t/{id}", 1);
	s->answers[0] = "{\"id\":\"a\"}";

	assert_int_equal(get(".a"), 0);

	assert_int_equal(got[0].state, RECORD_NAMED);
	assert_int_equal(got[1].state, RECORD_WHOLE);
	assert_int_equal(s->n_requests, 1);
}

static void test_get_asks_in_batches(void **state)
{
	(void)state;
	s->table.shape.rows = "items";
	s->table.get = request("/t?ids={id}&f={name}", 2);
	s->answers[0] = "{\"items\":[{\"id\":\"b\"}]}";
	s->answers[1] = "{\"items\":[{\"id\":\"z\"}]}";

	assert_int_equal(get("abc"), 0);

	assert_string_equal(s->asked[0], "/t?ids=a,b&f=name,id,at");
	assert_int_equal(got[0].state, RECORD_MISSING);
	assert_int_equal(got[1].state, RECORD_WHOLE);
	assert_int_equal(got[2].state, RECORD_DELETED);
	assert_int_equal(got[2].n_returned, 1);
	assert_string_equal(scripted_text(got[2].returned[0].id), "z");
}

static void test_get_takes_no_bad_answer_for_a_missing_record(void **state)
{
	const char *bad[] = {"<html>", "{\"error\":1}",
			     "400",    "403",
			     "204",    "[{\"id\":\"x\"},{\"id\":\"y\"}]"};

	(void)state;
	s->table.get = request("/t?id={id}", 1);
	memcpy(s->answers, bad, sizeof bad);
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
		s->e = (struct err){0};
		assert_true(get("a") < 0);
		assert_true(err_is_about(&s->e, "things"));
		assert_int_equal(got[0].state, RECORD_UNASKED);
	}
	s->answers[s->n_requests] = "[]";
	s->answers[s->n_requests + 1] = "[{\"id\":\"b\"}]";
	assert_int_equal(get("ab"), 0);
	assert_int_equal(got[0].state, RECORD_MISSING);
	assert_int_equal(got[1].state, RECORD_WHOLE);
}

static void test_find_takes_no_lost_search_for_none(void **state)
{
	struct value key = {.state = VALUE_SET, .type = VALUE_INT64, .i64 = 7};
	struct service_page page;

	(void)state;
	s->table.find = request("/t?k={key}", 1);
	s->answers[0] = "[{\"id\":1}]";
	s->answers[1] = s->answers[2] = "404";

	assert_int_equal(remote_find(&s->remote, &s->call, &key, &page, NULL),
			 1);
	assert_int_equal(page.n, 1);
	assert_string_equal(s->asked[0], "/t?k=7");
	assert_int_equal(remote_find(&s->remote, &s->call, &key, &page, NULL),
			 ERR_PERMISSION);
	s->table.find.path = "/t/key/{key}";
	assert_int_equal(remote_find(&s->remote, &s->call, &key, &page, NULL),
			 1);
	assert_int_equal(page.n, 0);
}

static void test_history_and_unpack_give_values(void **state)
{
	struct value before[2];

	(void)state;
	s->table.history = request("/t/{id}/past", 1);
	s->table.history_before = "past[field={name}].from";
	s->answers[0] = "{\"past\":[{\"field\":\"name\",\"from\":\"old\"}]}";

	assert_int_equal(remote_history(&s->remote, &s->call,
					bytes_of_text("a"), before, NULL),
			 1);
	assert_int_equal(before[0].state, VALUE_ABSENT);
	assert_string_equal(scripted_text(before[1].bytes), "old");
	assert_int_equal(remote_unpack(&s->remote, &s->call,
				       bytes_of_text("{\"id\":4,\"name\":5}"),
				       got, NULL),
			 0);
	assert_string_equal(scripted_text(got->values[1].bytes), "5");
	assert_int_equal(remote_unpack(&s->remote, &s->call,
				       bytes_of_text("{}"), got, NULL),
			 ERR_DATA);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, scripted_setup, scripted_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_record_is_whole_only_with_all_fields),
		TEST(test_record_is_not_deleted_by_what_a_row_lacks),
		TEST(test_record_is_ripe_behind_its_second),
		TEST(test_record_loses_its_mark_and_nothing_else),
		TEST(test_record_has_the_key_of_its_field),
		TEST(test_get_tells_each_fate),
		TEST(test_get_takes_no_odd_id_for_a_missing_record),
		TEST(test_get_asks_in_batches),
		TEST(test_get_takes_no_bad_answer_for_a_missing_record),
		TEST(test_find_takes_no_lost_search_for_none),
		TEST(test_history_and_unpack_give_values),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
