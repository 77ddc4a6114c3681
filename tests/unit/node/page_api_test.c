/* The tables of the HTTP API, and the command lines that requests become. */
#include <stdlib.h>

#include "base/phrase.h"
#include "node/console/api/operation.h"
#include "node/console/http_filter.h"
#include "tests/unit/unit.h"

enum { TEXT_MAX = 1024 };

static void test_each_command_has_a_route_or_a_reason(void **state)
{
	for (size_t i = 0; commands[i]; i++) {
		char name[COMMAND_NAME_MAX];
		const struct ctl_command *c = commands[i];

		command_name(c, ' ', name);
		assert_ptr_equal(command_find(c->noun, c->verb), c);
		if (!c->route.path == !c->without_route)
			fail_msg("`%s` needs .route or .without_route", name);
		if (!c->role == !c->is_offline)
			fail_msg("`%s` needs .role or .is_offline", name);
	}
}

static void test_an_omitted_role_is_admin(void **state)
{
	struct ctl_command c = {0};

	assert_int_equal(routes_role(&c), ROLE_ADMIN);
	c.is_offline = true;
	assert_int_equal(routes_role(&c), ROLE_VIEWER);
}

static void check_params(const struct ctl_command *c)
{
	struct params all;
	size_t n_in_path = 0;

	params_list(c, &all);
	for (size_t i = 0; i < all.n; i++) {
		const struct params_entry *p = &all.list[i];

		n_in_path += p->is_in_path;
		assert_true(p->is_required || !p->is_in_path);
		assert_true(p->use != PARAMS_INPUT || routes_has_body(c));
		for (size_t j = 0; j < i; j++)
			assert_string_not_equal(p->name, all.list[j].name);
		assert_true(!p->flag || p->flag->offset != OPTION_AT(file));
	}
	for (const char *at = c->route.path; (at = strchr(at, '{')); at++)
		n_in_path--;
	assert_int_equal(n_in_path, 0);
}

static void test_each_route_is_reachable_and_typed(void **state)
{
	char allowed[ROUTES_METHODS_MAX];

	for (size_t i = 0; commands[i]; i++) {
		const struct ctl_command *c = commands[i];

		if (!c->route.path)
			continue;
		assert_ptr_equal(
			routes_find(c->route.method, c->route.path, allowed),
			c);
		if (!c->route.media_type && !c->result.rows[0])
			fail_msg("%s needs .result", c->route.path);
		if (strcmp(c->route.method, "GET") == 0)
			assert_int_equal(c->risk, RISK_READ);
		check_params(c);
	}
	assert_null(routes_find("PUT", "/log", allowed));
	assert_string_equal(allowed, "POST, GET");
	assert_null(routes_find("GET", "/syncs//stats", allowed));
	assert_string_equal(allowed, "");
}

/* The words of the command line with | between, or the problem's detail. The
 * body has ' for ". */
static const char *line_of(const char *method, const char *path,
			   const char *body)
{
	static char text[TEXT_MAX];
	char *json = mem_strdup(body);
	json_t *query = json_array(), *problem = NULL;
	struct operation op;

	for (char *at = json; (at = strchr(at, '\''));)
		*at = '"';
	text[0] = '\0';
	if (operation_begin(
		    &op,
		    &(struct operation_request){.method = method,
						.path = path,
						.query = query,
						.body = bytes_of_text(json),
						.who = "ada",
						.role = ROLE_ADMIN},
		    &problem))
		phrase_add(
			text, sizeof text, "%s",
			json_string_value(json_object_get(problem, "detail")));
	for (int i = 1; i < op.line.argc; i++)
		phrase_add(text, sizeof text, "%s%s", i > 1 ? "|" : "",
			   op.line.argv[i]);
	operation_clear(&op);
	json_decref(problem);
	json_decref(query);
	free(json);
	return text;
}

static void test_a_value_is_never_a_flag_or_a_file(void **state)
{
	static const char *const cases[][4] = {
		{"POST", "/syncs/--yes/pause",
		 "{'reason': '--yes', 'yes': false}",
		 "sync|pause|--reason=--yes|--|--yes"},
		{"POST", "/conflicts/resolve",
		 "{'ids': [1, '2'], 'set': ['a=1', '-y'], 'pick': null}",
		 "conflict|resolve|--set=a=1|--set=-y|--|1|2"},
		{"POST", "/config/apply", "{'definition': 'a.yaml', 'plan': 7}",
		 "config|apply|--file=-|--plan=7|--"},
		{"POST", "/backup", "", "backup|create|--output=jsonl|--|-"},
		{"DELETE", "/secrets/a", "{'confirm': 'a'}",
		 "secret|remove|--|a"},
		{"GET", "/audit", "{'cursor': '8', 'count': 5}",
		 "audit|list|--from=3|--count=5|--"},
		{"POST", "/config/plan", "{'file': 'a.yaml'}",
		 "unknown parameter 'file'"},
		{"POST", "/log", "{'values': ['a'], 'file': 'a'}",
		 "unknown parameter 'file'"},
		{"POST", "/diff", "{'definition': 'x', 'local': true}",
		 "unknown parameter 'local'"},
		{"POST", "/dead-letters/discard", "{'all': true, 'sync': ''}",
		 "parameter 'sync' must not be empty"},
		{"GET", "/connections/a/schema", "{'columns': ['b']}",
		 "parameter 'columns' requires 'table'"},
		{"POST", "/nodes", "{'address': 'a'}",
		 "parameter 'name' is required"}};

	for (size_t i = 0; i < N_OF(cases); i++)
		assert_string_equal(
			line_of(cases[i][0], cases[i][1], cases[i][2]),
			cases[i][3]);
}

static void test_only_the_console_is_a_guest_of_the_api(void **state)
{
	const struct http_filter_policy local = {.takes_guests = true};
	struct http_filter_headers head = {
		.method = "GET", .path = "/api/v1/status", .host = "localhost"};

	assert_int_equal(http_filter_check(&local, &head).refusal, 401);
	head.ours = "1";
	assert_int_equal(http_filter_check(&local, &head).refusal, 0);
	head.site = "cross-site";
	assert_int_equal(http_filter_check(&local, &head).refusal, 403);
	head.path = "/api/v1/openapi.json";
	assert_int_equal(http_filter_check(&local, &head).refusal, 0);
}

static void test_a_proxy_may_use_plain_http(void **state)
{
	const struct http_filter_policy proxied = {.is_proxied = true};
	struct http_filter_headers head = {.method = "POST",
					   .path = "/api/v1/log",
					   .host = "n1:7430",
					   .authorization = "Bearer abc",
					   .origin = "https://synod.test"};

	assert_int_equal(http_filter_check(&proxied, &head).refusal, 403);
	head.forwarded_host = "synod.test";
	assert_int_equal(http_filter_check(&proxied, &head).refusal, 0);
	assert_int_equal(
		http_filter_check(&(struct http_filter_policy){0}, &head)
			.refusal,
		403);
	head.host = "localhost:7430";
	head.origin = "http://localhost:7430";
	assert_int_equal(http_filter_check(&proxied, &head).refusal, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_command_has_a_route_or_a_reason),
		cmocka_unit_test(test_an_omitted_role_is_admin),
		cmocka_unit_test(test_each_route_is_reachable_and_typed),
		cmocka_unit_test(test_a_value_is_never_a_flag_or_a_file),
		cmocka_unit_test(test_only_the_console_is_a_guest_of_the_api),
		cmocka_unit_test(test_a_proxy_may_use_plain_http),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
