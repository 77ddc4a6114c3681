/* The built-in `discover` blocks, against responses in their vendors' formats.
 * Each file in discover/ is a script with one directive on each line:
 *
 *   with  an option of the connection    ask  a table, or nothing for objects
 *   >     the next request; * is any     <    its response, after any status
 *   +     more of that response          =    a line that the result must have
 *   !     text that it must not have
 *
 * The result has a line for each note and item, and the YAML. That YAML is then
 * added to the definition, which must be valid and declare those fields. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/http/client.h"
#include "connectors/http/discover_inner.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { TURNS_MAX = 8, CHECKS_MAX = 40 };

static struct arena arena;
static struct {
	const char *options, *table;
	const char *requests[TURNS_MAX], *responses[TURNS_MAX];
	const char *checks[CHECKS_MAX];
	size_t n_turns, n_sent, n_checks;
} step;

static const char *join(const char *a, const char *b, const char *c)
{
	const size_t size = strlen(a) + strlen(b) + strlen(c) + 1;
	char *text = arena_alloc(&arena, size);

	(void)snprintf(text, size, "%s%s%s", a, b, c);
	return text;
}

/* -- in place of the library's client -------------------------------------- */
int client_open(const struct connector_target *t, const struct api *api,
		struct client **out, struct err *e)
{
	return 0;
}

void client_close(struct client *c)
{
}

int64_t client_now_us(void)
{
	return 0;
}

const char *client_quote(struct client *c, struct bytes text, struct arena *a)
{
	return arena_text(a, text.data, text.len);
}

int client_send(struct client *c, struct client_request *requests, size_t n,
		const struct service_call *call, struct err *e)
{
	struct client_request *q = requests;
	const char *line = join(q->method, " ", q->path);

	if (q->headers[0].name)
		line = join(line, " ", q->headers[0].value);
	if (q->body.len)
		line = join(line, " ",
			    arena_text(&arena, q->body.data, q->body.len));
	if (step.n_sent == step.n_turns ||
	    fnmatch(step.requests[step.n_sent], line, 0) != 0)
		fail_msg("unexpected request: %s", line);
	const char *response = step.responses[step.n_sent++];
	char *body = NULL;
	const long status = strtol(response, &body, 10);

	q->fate = CLIENT_ANSWERED;
	q->status = status ? (int)status : 200;
	q->answer = bytes_of_text(body);
	q->why = response;
	return 0;
}

/* -- one step -------------------------------------------------------------- */
static int reach(const struct connector_target *t, char *text, size_t cap,
		 struct err *e)
{
	(void)snprintf(text, cap, "not asked");
	return 0;
}

static const struct connector *kinds(size_t i)
{
	static const struct connector http = {
		.type = "http", API_MEMBERS, .test = reach};

	return i == 0 ? &http : NULL;
}

static int secret_of(void *ctx, const char *reference, char *buf, size_t cap,
		     struct err *e)
{
	(void)snprintf(buf, cap, "secret");
	return 0;
}

static struct discovery discover_with(const char *yaml, uint32_t level)
{
	static const struct connector_secrets secrets = {.get = secret_of};
	const struct define_env env = {
		.connector = kinds, .secrets = &secrets, .level = level};
	const char *text =
		join("synod: 1\nconnections:\n  a:\n    type: http\n",
		     step.options, yaml);
	struct discovery out = {.arena = &arena};
	struct config_problems problems;
	struct define_plan plan = {0};
	struct err e = {0};

	config_problems_init(&problems);
	struct define_text *d =
		define_read(bytes_of_text(text), "t", kinds, &problems);

	if (!d)
		fail_msg("%s%s", text, problems.items[0].text);
	assert_int_equal(define_plan(d, &env, &plan, &problems, &e), 0);
	assert_non_null(plan.definition);
	step.n_sent = 0;
	discover_run(
		&(struct connector_target){
			.connection = plan.definition->connections[0]},
		step.table, &out);
	define_plan_clear(&plan);
	define_text_free(d);
	config_problems_clear(&problems);
	return out;
}

static const char *add(const char *line, const char *lead, const char *text)
{
	return text ? join(line, lead, text) : line;
}

static const char *describe(const struct discovery_item *item)
{
	const char *line = add(item->name, " as ", item->declared_as);

	line = add(line, " ", item->type);
	line = add(line, " ", item->write);
	line = add(line, " ", item->is_required ? "required" : NULL);
	line = add(line, " ", item->is_custom ? "custom" : NULL);
	line = add(line, " -> ", item->references);
	for (size_t i = 0; i < item->n_values; i++)
		line = add(line, i ? "|" : " of ", item->values[i]);
	return line;
}

/* Without indentation, so that each line follows a line end. */
static const char *unindent(const char *text)
{
	while (strstr(text, "\n "))
		text = discover_replace(text, "\n ", "\n", &arena);
	return text;
}

static void assert_pasted(const struct discovery *before, const char *yaml)
{
	const struct discovery after = discover_with(yaml, LEVEL_NOW);

	assert_false(after.is_new);
	assert_int_equal(after.n_items, before->n_items);
	for (size_t i = 0; i < after.n_items; i++) {
		const char *line = before->items[i].yaml;

		if (line && line[strspn(line, " ")] == '#')
			continue;
		if (!after.items[i].declared_as)
			fail_msg("%s is not declared by\n%s",
				 after.items[i].name, yaml);
		assert_string_equal(after.items[i].declared_as,
				    before->items[i].column);
	}
}

static void run_step(void)
{
	const struct discovery d = discover_with("", LEVEL_NOW);
	const char *result = "\n", *yaml = d.yaml ? d.yaml : "";

	assert_int_equal(step.n_sent, step.n_turns);
	for (size_t i = 0; i < d.n_notes; i++)
		result = join(result, d.notes[i], "\n");
	for (size_t i = 0; i < d.n_items; i++) {
		result = join(result, describe(&d.items[i]), "\n");
		yaml = add(yaml, "", d.yaml ? d.items[i].yaml : NULL);
	}
	result = unindent(join(result, yaml, ""));
	for (size_t i = 0; i < step.n_checks; i++) {
		const char *text = step.checks[i] + 2;

		if (step.checks[i][0] == '='
			    ? !strstr(result, join("\n", text, "\n"))
			    : strstr(result, text) != NULL)
			fail_msg("%s\nfails in%s", step.checks[i], result);
	}
	/* Options that have `tables` end with the table's `fields`. */
	if (d.yaml && strstr(step.options, "    tables:"))
		yaml += strlen(d.yaml);
	if (d.yaml)
		assert_pasted(&d, yaml);
}

/* -- scripts --------------------------------------------------------------- */
static void take_line(const char *line)
{
	assert_true(step.n_turns < TURNS_MAX && step.n_checks < CHECKS_MAX);
	if (strncmp(line, "with ", 5) == 0)
		step.options =
			join(step.options, join("    ", line + 5, ""), "\n");
	else if (line[0] == '>')
		step.requests[step.n_turns] = line + 2;
	else if (line[0] == '<')
		step.responses[step.n_turns++] = line + 2;
	else if (line[0] == '+')
		step.responses[step.n_turns - 1] =
			join(step.responses[step.n_turns - 1], line + 2, "");
	else if (line[0] == '=' || line[0] == '!')
		step.checks[step.n_checks++] = line;
	else if (strncmp(line, "ask", 3) == 0)
		step.table = line[3] ? line + 4 : NULL;
	else if (line[0] && line[0] != '#')
		fail_msg("unknown directive: %s", line);
}

static void test_script(void **state)
{
	FILE *file = fopen(join(SYNOD_SCRIPTS "/", *state, ".txt"), "re");
	char *line = NULL;
	size_t cap = 0;

	assert_non_null(file);
	memset(&step, 0, sizeof step);
	step.options = "";
	while (getline(&line, &cap, file) > 0) {
		if (strncmp(line, "ask", 3) == 0 && step.n_checks > 0) {
			run_step();
			step.n_turns = step.n_checks = 0;
		}
		take_line(arena_text(&arena, line, strcspn(line, "\n")));
	}
	run_step();
	free(line);
	(void)fclose(file);
}

static void test_an_older_cluster_stores_no_discovery(void **state)
{
	memset(&step, 0, sizeof step);
	step.options = "    api: directus\n    url: https://cms.example.org\n"
		       "    vars: { collection: articles }\n";
	const struct discovery d = discover_with("", 3);

	assert_int_equal(d.n_items, 0);
	assert_int_equal(d.n_notes, 1);
	assert_non_null(strstr(d.notes[0], "upgrade all nodes"));
}

static void test_discovery_makes_no_variable_required(void **state)
{
	memset(&step, 0, sizeof step);
	step.options =
		"    api: jira\n    url: https://a.example.org\n"
		"    vars: { email: a@example.org }\n"
		"    tables: { issues: ~, t: { fields: { a: text } } }\n";
	const struct discovery d = discover_with("", LEVEL_NOW);

	assert_int_equal(d.n_notes, 1);
	assert_non_null(strstr(d.notes[0], "has no `discover`"));
}

static void test_a_long_listing_is_cut_off_with_a_note(void **state)
{
	struct value_buf json = {0};

	memset(&step, 0, sizeof step);
	step.options = "    url: https://a.example.org\n"
		       "    tables: { t: { fields: { a: text } } }\n"
		       "    discover: { objects: { call: GET /types } }\n";
	for (int i = 0; i <= DISCOVER_OBJECTS_MAX; i++)
		discover_put(&json, "%s\"o%d\"", i ? "," : "[", i);
	value_buf_put(&json, "]", 2);
	step.requests[0] = "GET /types";
	step.responses[step.n_turns++] = (const char *)json.data;
	const struct discovery d = discover_with("", LEVEL_NOW);

	assert_int_equal(d.n_items, DISCOVER_OBJECTS_MAX);
	assert_int_equal(d.n_notes, 1);
	assert_non_null(strstr(d.notes[0], "more than can be shown"));
	value_buf_free(&json);
}

static void test_mistakes_in_discover_are_reported(void **state)
{
	static const char *const cases[][2] = {
		{"{ object: /items }", "does not contain {object}"},
		{"{ objects: { rows: data } }", "is missing 'call'"},
		{"{ objects: { call: GET /t, skip: a and b > 1 } }",
		 "is not a valid condition"},
		{"{ fields: { f: { call: GET /f } } }", "is missing 'type'"},
		{"{ types: { money: decimol } }", "is not a valid type"},
		{"{ table: { gett: GET /t } }", "unknown key 'gett'"},
		{"[]", "must be a mapping"},
	};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		const char *text =
			join("synod: 1\nconnections:\n  a:\n    type: http\n"
			     "    tables: { t: { fields: { a: text } } }\n"
			     "    discover: ",
			     cases[i][0], "\n");
		struct config_problems problems;

		config_problems_init(&problems);
		assert_null(define_read(bytes_of_text(text), "t", kinds,
					&problems));
		if (!strstr(problems.items[0].text, cases[i][1]))
			fail_msg("%s: %s", cases[i][0], problems.items[0].text);
		config_problems_clear(&problems);
	}
}

#define SCRIPT(api)                                      \
	{                                                \
		.name = (api), .test_func = test_script, \
		.initial_state = (char[])                \
		{                                        \
			api                              \
		}                                        \
	}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SCRIPT("own"),
		SCRIPT("directus"),
		SCRIPT("erpnext"),
		SCRIPT("hubspot"),
		SCRIPT("jira"),
		SCRIPT("jira-v3"),
		SCRIPT("netsuite"),
		SCRIPT("odoo"),
		SCRIPT("salesforce"),
		SCRIPT("servicenow"),
		SCRIPT("zendesk"),
		cmocka_unit_test(test_an_older_cluster_stores_no_discovery),
		cmocka_unit_test(test_discovery_makes_no_variable_required),
		cmocka_unit_test(test_a_long_listing_is_cut_off_with_a_note),
		cmocka_unit_test(test_mistakes_in_discover_are_reported),
	};

	arena_init(&arena, 65536);
	const int rc = cmocka_run_group_tests(tests, NULL, NULL);

	arena_free(&arena);
	return rc;
}
