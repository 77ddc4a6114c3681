/* Connections to an API, from the text to the plan. No request is sent: the
 * kind is one of the test, with the words and the checks of the real one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/http/api.h"
#include "connectors/interface/connector.h"
#include "define_fake.h"
#include "node/config/combine.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"db", "items", "id", "uuid", VALUE_UUID, .is_key = true},
	{"db", "items", "name", "text", VALUE_TEXT, .is_nullable = true},
	{"db", "items", "state", "text", VALUE_TEXT, .is_nullable = true},
	{"db", "counted", "id", "int", VALUE_INT64, .is_key = true},
	{"db", "child", "id", "uuid", VALUE_UUID, .is_key = true},
	{"db", "child", "owner", "int", VALUE_INT64, .is_nullable = true},
	{.table = NULL},
};

static const struct connector_known known[] = {
	{"desk",
	 "# A help desk\n"
	 "url: https://{site}.desk.test\n"
	 "auth: { user: bot, password: secret://desk }\n"
	 "vars: { site: ~, queue: 7 }\n"
	 "transitions: { items: { field: state, to: name, list: 'GET "
	 "/t/{id}/w', call: 'POST /t/{id}/w' } }\n"
	 "tables:\n"
	 "  items:\n"
	 "    key: { field: ref }\n"
	 "    version: at\n"
	 "    fields: { name: text, state: { write: never } }\n"
	 "    changes: { call: 'GET /t?since={since}', every: 9s }\n"
	 "    get: GET /t/{id}\n"
	 "    create: { call: POST /t, with: { q: '{queue:number}' } }\n"
	 "    webhook: { header: X-Sign }\n"
	 "    update: PUT /t/{id}\n"
	 "    delete: DELETE /t/{id}\n"},
	{0},
};

static struct connector http;
static struct arena arena;

static int describe(const struct connector_target *t, const char *name,
		    struct arena *a, struct connector_schema *out,
		    struct err *e)
{
	struct api api;
	int rc = api_read(t->connection, a, &api, e);
	return rc ? rc : api_describe(&api, name, a, out, e);
}

static int describe_all(const struct connector_target *t,
			struct connector_look *looks, size_t n, struct arena *a,
			struct err *e)
{
	for (size_t i = 0; i < n; i++) {
		struct err why = {0};
		describe(t, looks[i].name, a, &looks[i].schema, &why);
		assert_int_equal(connector_looked(&looks[i], a, &why), 0);
	}
	return 0;
}

static int check(const struct connector_target *t,
		 const struct connector_table *tables, size_t n,
		 struct connector_findings *out, struct err *e)
{
	struct api api;
	assert_int_equal(api_read(t->connection, out->arena, &api, e), 0);
	api_check(&api, tables, n, out);
	return 0;
}

static int setup(void **state)
{
	const struct connector words = {API_MEMBERS};

	fake_world = (struct fake_world){.columns = columns,
					 .level = LEVEL_CONNECTOR_STATE,
					 .kind = &http};
	http = *fake_connector(0);
	http.type = "http";
	http.options = words.options;
	http.trees = words.trees;
	http.trees.known = known;
	http.describe = describe;
	http.describe_all = describe_all;
	http.check = check;
	http.kind = NATIVE_NONE;
	http.alter = (struct connector_altering){0};
	http.traits = (struct connector_traits){.stores_checkpoint = true,
						.uses_adapter = true};
	arena_init(&arena, 4096);
	return 0;
}

static int teardown(void **state)
{
	arena_free(&arena);
	return 0;
}

/* The options of the connection begin on line 5. */
static const char *text_of(const char *options, const char *sync)
{
	enum { CAP = 4096 };
	char *text = arena_alloc(&arena, CAP);

	snprintf(text, CAP,
		 "synod: 1\nconnections:\n  a:\n    type: http\n    %s\n"
		 "  db: { type: sqlite, path: /a }\n%s%s%s",
		 options, sync ? "syncs:\n  s: { " : "", sync ? sync : "",
		 sync ? " }\n" : "");
	return text;
}

static void assert_has(const char *text, const char *part)
{
	if (!strstr(text, part))
		fail_msg("wanted \"%s\" in:\n%s", part, text);
}

/* What every node will read. */
static struct api api_of(const char *text)
{
	struct fake_plan p;
	struct err e = {0};
	struct api api;
	const Synod__Definition__Definition *d =
		fake_next(&p, text, NULL, false);
	/* Sites come last. */
	size_t at = d->n_connections > 2;

	if (api_read(d->connections[at], &arena, &api, &e))
		fail_msg("%s", e.text);
	fake_plan_clear(&p);
	return api;
}

#define URL "url: https://x.test\n    "
#define TABLE(words) \
	URL "tables: { items: { fields: { name: text }, " words " } }"
#define AND_TABLE "\n    tables: { items: { fields: { name: text } } }"
#define DESK "api: desk\n    vars: { site: acme }"
#define HOOK "take: payload, secret: secret://h, header: X-Sign"

/* -- reading --------------------------------------------------------------- */
static void test_settings_become_the_service_tables(void **state)
{
	struct api api = api_of(text_of(
		"url: https://x.test/v1/\n"
		"    auth: { header: X-Key, value: secret://k, prefix: 'a ' }\n"
		"    limit: { all: 100/10s, search: 4/s }\n"
		"    tables:\n"
		"      items:\n"
		"        key: { field: ref, new: number }\n"
		"        match: [mail]\n"
		"        version: at\n"
		"        rows: results\n"
		"        zone: -01:30\n"
		"        skip: kind != 'it''s'\n"
		"        fields: { mail: text, n: { type: decimal, to: m } }\n"
		"        changes: { call: POST /s, next: paging.after, rows: "
		"'',\n"
		"          body: { a: '{page}', b: 1.10, c: '2', d: true, e: "
		"~, f: 010 } }\n"
		"        upsert: { call: POST /u, max: 50, reply: id }\n"
		"        find: GET /f?k={key}",
		NULL));
	const struct service_table *s = &api.services[api_find(&api, "items")];
	const struct api_table *t = api.tables;

	assert_string_equal(api.url, "https://x.test/v1");
	assert_int_equal(api.auth.kind, API_AUTH_HEADER);
	assert_int_equal(api.timeout_us, 30000000);
	assert_true(api.n_limits == 2 && !api.limits[0].part);
	assert_true(api.limits[1].n == 4 && api.limits[1].span_us == 1000000);
	assert_string_equal(s->fields[0].name, "ref");
	assert_true(s->fields[0].type == VALUE_INT64 && s->gives_numbers);
	assert_true(s->fields[1].is_matched && !s->fields[2].is_matched);
	assert_true(s->can_create && s->can_update && s->is_create_safe);
	assert_false(s->can_delete || s->is_guarded || s->can_get);
	assert_int_equal(s->n_at_once, 50);
	assert_int_equal(s->every_us, 5000000);
	assert_int_equal(s->settle_us, 10000000);
	assert_int_equal(s->compare_us, 24 * 3600 * (int64_t)1000000);
	assert_int_equal(s->max_deletes, -1);
	assert_int_equal(t->zone_s, -5400);
	assert_string_equal(t->skip.value, "\"it's\"");
	assert_true(t->skip.is_negated);
	assert_string_equal(t->fields[2].to, "m");
	assert_null(t->changes.request.shape.rows);
	assert_string_equal(t->upsert.shape.rows, "results");
	assert_string_equal(t->changes.next_path, "paging.after");
	assert_string_equal(
		t->changes.request.body,
		"{\"a\":\"{page}\",\"b\":1.10,\"c\":\"2\",\"d\":true,"
		"\"e\":null,\"f\":\"010\"}");
}

static void test_key_is_the_first_field_of_every_kind(void **state)
{
	struct api api = api_of(text_of(
		URL
		"tables:\n"
		"      a: { id: data.no, at: f, fields: { n: text } }\n"
		"      b: { key: { mark: t }, fields: { n: text, t: text } }\n"
		"      c: { key: { name: k }, fields: { n: text, k: text } }\n"
		"      d: { push: POST /d }",
		NULL));
	const struct service_table *s = api.services;

	assert_string_equal(s[0].fields[0].name, "no");
	assert_string_equal(api.tables[0].fields[0].path, "/data.no");
	assert_string_equal(s[1].fields[0].name, "synod_key");
	assert_int_equal(api.tables[1].mark_field, 2);
	assert_true(s[2].key == SERVICE_KEY_OURS && s[2].n_fields == 2);
	assert_int_equal(s[2].fields[0].type, VALUE_TEXT);
	assert_true(s[3].is_push && s[3].n_fields == 0);
}

static void test_operator_writes_over_a_known_text(void **state)
{
	struct api api = api_of(text_of(
		DESK
		"\n    auth: { bearer: secret://t }\n"
		"    tables: { items: { delete: ~, fields: { more: bool },\n"
		"      changes: { every: 1s }, update: { guard: If-Match } } }",
		NULL));

	assert_string_equal(api.url, "https://acme.desk.test");
	assert_int_equal(api.auth.kind, API_AUTH_BEARER);
	assert_string_equal(api.tables->create.with, "{\"q\":7}");
	assert_string_equal(api.tables->update.path, "/t/{id}");
	assert_true(api.services->is_guarded && !api.services->can_delete);
	assert_int_equal(api.services->every_us, 1000000);
	assert_int_equal(api.services->n_fields, 4);
}

static void test_known_webhook_is_off_without_a_secret(void **state)
{
	struct api off = api_of(text_of(DESK, NULL));
	struct api on = api_of(text_of(
		DESK
		"\n    tables: { items: { webhook: { secret: secret://h } } }",
		NULL));

	assert_null(off.tables->webhook.header);
	assert_string_equal(on.tables->webhook.header, "X-Sign");
}

static void test_trees_stay_what_they_are_when_texts_are_combined(void **state)
{
	const char *text = text_of(
		TABLE("changes: { call: POST /s, body: { a: '1', b: 1, c: ~, "
		      "d: '', e: [], f: [{ g: '{since}' }], h: \"x\\ny\" } }"),
		NULL);
	struct config_combine *m = config_combine_new();
	char *again = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&again, &len);

	config_combine_add(m, text);
	assert_true(config_combine_take(m, "connections", "a"));
	config_combine_print(m, out);
	fclose(out);

	assert_string_equal(api_of(again).tables->changes.request.body,
			    api_of(text).tables->changes.request.body);
	config_combine_free(m);
	free(again);
}

static void test_each_site_has_its_own_tree(void **state)
{
	struct api api = api_of(text_of(
		"sites: [n, s]\n    api: desk\n    vars: { site: $site }",
		NULL));

	assert_string_equal(api.url, "https://n.desk.test");
}

static void test_definition_to_begin_with_is_one(void **state)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	define_sample(&http, known, out);
	fclose(out);

	define_text_free(fake_read(text));
	assert_has(text, "{ items: { key: { new: number } } }");
	free(text);
}

/* -- problems -------------------------------------------------------------- */
static const struct {
	const char *options, *problem, *note;
} bad_texts[] = {
	{TABLE("chagnes: GET /x"), "6:48: error: unknown key 'chagnes'",
	 "did you mean 'changes'?"},
	{TABLE("get: /x/id"), "is not a valid request", "a method and a path"},
	{TABLE("get: 'GTE /x/{id}'"), "is not a supported HTTP method",
	 "did you mean 'GET'?"},
	{TABLE("get: 'GET x/{id}'"), "is not a valid request",
	 "start the path with /"},
	{TABLE("get: { max: 3 }"), "'get' is missing 'call'",
	 "HTTP method and path"},
	{TABLE("changes: 'GET /x?a={sinse}'"),
	 "6:67: error: placeholder {sinse} has no value", "'since'"},
	{TABLE("changes: 'GET /{repo}/x'"), "{repo}", "vars: { repo:"},
	{TABLE("changes: 'GET /x?a={since:mms}'"), "no format 'mms'", "ms"},
	{TABLE("changes: { call: POST /x, body: { a: {since} } }"),
	 "reads {since} as a mapping", "quote it"},
	{TABLE("changes: { call: GET /x?s={since} }"), "did not find", "quote"},
	{TABLE("changes: 'GET /x?p={page}'"), "has no 'next'", "count"},
	{TABLE("changes: { call: GET /x, next: count }"), "{page}", "?page="},
	{TABLE("changes: { call: GET /x, every: 5 }"), "not a valid duration",
	 "5s"},
	{TABLE("rows: a..b"), "is not a valid path", "fields.status.name"},
	{TABLE("skip: a = b"), "is not a valid condition", "PATH = 'text'"},
	{TABLE("zone: CET"), "is not a valid time zone", "+01:00"},
	{TABLE("update: PUT /x"), "does not contain {id}",
	 "identify the record"},
	{TABLE("match: [nmae]"), "no field 'nmae'", "did you mean 'name'?"},
	{TABLE("key: { mark: body }"), "no field 'body'", "`fields`"},
	{TABLE("key: name"), "not a valid key type", "{ field: NAME }"},
	{TABLE("update: { call: 'PUT /{id}', guard: If-Match }"),
	 "requires the table's 'version'", "ETag"},
	{TABLE("upsert: POST /x"), "stores the key", "key: { field"},
	{TABLE("webhook: { " HOOK ", sign: '{time}{body}' }"), "{time}",
	 "`time`"},
	{TABLE("push: POST /x, changes: GET /x"), "no records",
	 "separate table"},
	{URL "tables: { t: { fields: { a: txet } } }", "is not a valid type",
	 "'text'"},
	{URL "tables: { t71219: { push: POST /a }, t82029: { push: POST /b } }",
	 "cannot distinguish table 't82029' from 't71219'", "rename one"},
	{"limit: 100" AND_TABLE, "is not a valid rate limit", "100/10s"},
	{"headers: { A: \"x\\r\\nB: y\" }" AND_TABLE, "control", "one line"},
	{"auth: { user: me }" AND_TABLE, "missing 'password'",
	 "{user, password}"},
	{"url: ftp://x.test" AND_TABLE, "not a valid API URL", "https://"},
	{"url: https://x.test", "has no tables", "connection types"},
	{"tables: { t: { push: POST /x } }", "has no 'url'",
	 "all request paths"},
	{"api: dsek", "unknown API 'dsek'", "did you mean 'desk'?"},
	{"api: desk", "5:5: error: variable 'site' has no value",
	 "vars: { site"},
	{"api: desk\n    vars: { site: a, queu: 1 }", "{queu}", "'queue'"},
	{DESK "\n    tables: { itmes: ~ }", "no 'itmes' here", "'items'"},
	{DESK "\n    tables: { items: { key: { field: ~, mark: x } } }",
	 "no field 'x'", "`fields`"},
	{"api: desk\n    vars: { site: 'a b' }",
	 "5:5: error: in the API description 'desk', at 'url'", "%20"},
	/* No message shows these. */
	{"auth: { bearer: hunter2 }" AND_TABLE, "in plain", "secret://NAME"},
	{"auth: hunter2" AND_TABLE, "must be a mapping", "{bearer}"},
	{"headers: { authorization: hunter2 }" AND_TABLE, "secret", "auth:"},
	{"url: https://me:hunter2@x.test" AND_TABLE, "password", "auth:"},
	{"url: https://x.test?key=hunter2" AND_TABLE, "a query", "`auth`"},
	{TABLE("webhook: { take: payload, header: H, secret: [secret://a, "
	       "hunter2] }"),
	 "in plain", "secret://NAME"},
};

static void test_each_mistake_is_one_problem_with_a_way_out(void **state)
{
	for (size_t i = 0; i < sizeof bad_texts / sizeof bad_texts[0]; i++) {
		struct fake_plan p;

		fake_first(&p, text_of(bad_texts[i].options, NULL));

		assert_has(p.shown, bad_texts[i].problem);
		assert_has(p.shown, "1 problem");
		assert_has(p.problems.items[0].note, bad_texts[i].note);
		assert_null(strstr(p.shown, "hunter2"));
		fake_plan_clear(&p);
	}
}

static void test_all_problems_are_told_at_once(void **state)
{
	assert_shows(text_of("limit: x\n    " TABLE(
				     "update: PUT /x, step: 1, mach: [a]"),
			     NULL),
		     "4 problems");
}

static int get_secret(void *ctx, const char *reference, char *buf, size_t cap,
		      struct err *e)
{
	return strcmp(reference, ctx) ? 0 : err_set(e, ERR_NOTFOUND, "none");
}

static void test_secret_deep_in_a_tree_has_to_be_there(void **state)
{
	char lacking[] = "secret://old", line[CONNECTOR_TEXT_MAX];
	const struct connector_secrets secrets = {.ctx = lacking,
						  .get = get_secret};
	struct fake_plan p;
	struct err e = {0};

	fake_next(&p,
		  text_of(TABLE("webhook: { take: payload, header: H, secret: "
				"[secret://new, secret://old] }"),
			  NULL),
		  NULL, false);
	const struct connector_target t = {p.plan.definition->connections[0],
					   .secrets = &secrets};

	assert_int_equal(secrets_test(&http, &t, line, sizeof line, &e),
			 ERR_NOTFOUND);
	lacking[0] = '\0';
	assert_int_equal(secrets_test(&http, &t, line, sizeof line, &e), 0);
	fake_plan_clear(&p);
}

/* -- plans ----------------------------------------------------------------- */
#define PAIRED "tables: [{ table: items, key: { db: id, a: ref } }]"
#define BOTH "between: [db, a], " PAIRED
#define TO "from: db, to: a, " PAIRED
#define OVER(words) DESK "\n    tables: { items: { " words " } }"

static void test_plan_says_what_holds_and_what_is_in_the_way(void **state)
{
	static const char *const cases[][3] = {
		{DESK, BOTH, "promise | items: window"},
		{OVER("update: { guard: If-Match }"), BOTH, "items: guarded"},
		{OVER("changes: ~"), TO, "may need a manual decision"},
		{OVER("changes: ~"), TO, "may be created twice"},
		{DESK, "from: a, to: db, " PAIRED, "items: read-only"},
		{OVER("changes: ~"), BOTH,
		 "failed | items: the table's changes cannot be captured"},
		{OVER("get: ~"), BOTH,
		 "failed | items: the table has no `get`"},
		{OVER("delete: ~"), TO, "warning | items: rows cannot be del"},
		{OVER("update: ~, upsert: 'PUT /k/{key}'"), BOTH,
		 "warning | items: records created in the API cannot"},
		{OVER("fields: { other: uuid }"),
		 "from: db, to: a, tables: [{ table: items, key: { db: id, a: "
		 "other } }]",
		 "is not the table's key 'ref'"},
		{DESK,
		 "between: [db, a], tables: [{ table: items, key: { db: id, a: "
		 "ref }, holds: { a: name = 'x' } }]",
		 "remove `holds`"},
	};
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct fake_plan p;

		fake_first(&p, text_of(cases[i][0], cases[i][1]));

		assert_string_equal(p.shown, "");
		assert_has(p.lines, cases[i][2]);
		fake_plan_clear(&p);
	}
}

#define REFERRED(items, field)                                         \
	DESK "\n    tables: { items: { " items " }, notes: { fields: " \
	     "{ item: { references: items" field " } } } }"

static void test_plan_notes_children_outside_the_sync(void **state)
{
	static const struct {
		const char *options, *sync;
		bool is_noted;
	} cases[] = {
		{REFERRED("", ""), TO, true},
		{REFERRED("", ", by: name"), BOTH, true},
		{REFERRED("", ", translate: false"), TO, true},
		{REFERRED("", ", many: true"), TO, false},
		{REFERRED("delete: ~", ""), TO, false},
		{REFERRED("", ""), TO ", deletes: keep", false},
		{REFERRED("", ""), "from: a, to: db, " PAIRED, false},
	};

	fake_world.level = LEVEL_COMPLETE_LOG;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct fake_plan p;

		fake_first(&p, text_of(cases[i].options, cases[i].sync));

		assert_string_equal(p.shown, "");
		if (cases[i].is_noted)
			assert_has(p.lines, "that are in no sync (notes)");
		else
			assert_null(strstr(p.lines, "cascade"));
		fake_plan_clear(&p);
	}
}

static void test_api_is_the_authority_of_what_is_never_written(void **state)
{
	struct fake_plan p;
	const Synod__Definition__Definition *d =
		fake_next(&p, text_of(DESK, BOTH), NULL, false);
	Synod__Definition__Field **fields = d->syncs[0]->tables[0]->fields;

	assert_null(strchr(p.lines, '!'));
	assert_has(p.lines, "the API's value overwrites the other sides");
	assert_true(d->syncs[0]->keeps_base);
	assert_false(api_is_unreadable(d->connections[0], "items"));
	assert_int_equal(fields[1]->authority_id, 0);
	assert_int_equal(fields[2]->authority_id, d->connections[0]->id);
	fake_plan_clear(&p);
	d = fake_next(&p, text_of(DESK, BOTH ", base: in-flight"), NULL, false);
	assert_false(d->syncs[0]->keeps_base);
	fake_plan_clear(&p);
	d = fake_next(&p, text_of(DESK, TO), NULL, false);
	assert_int_equal(d->syncs[0]->tables[0]->n_fields, 2);
	fake_plan_clear(&p);
}

static void test_transitions_wait_for_the_upgrade(void **state)
{
	assert_false(api_of(text_of(DESK, NULL))
			     .services[0]
			     .fields[2]
			     .is_transition);
	assert_refused(
		text_of(DESK "\n    transitions: { items: { id: n } }", NULL),
		"all nodes to be upgraded");

	fake_world.level = LEVEL_TRANSITIONS;

	assert_true(api_of(text_of(DESK, NULL))
			    .services[0]
			    .fields[2]
			    .is_transition);
}

#define SECOND_API "\n  b: { type: http, api: desk, vars: { site: b } }"

static void test_two_apis_cannot_both_be_the_authority(void **state)
{
	struct fake_plan p;

	assert_refused(
		text_of(DESK SECOND_API, "between: [a, b], tables: [items]"),
		"except: [state]");
	fake_next(&p,
		  text_of(DESK SECOND_API, "between: [a, b], tables: [{ table: "
					   "items, except: [state] }]"),
		  NULL, false);
	assert_null(strchr(p.lines, '!'));
	fake_plan_clear(&p);
}

static void test_only_keys_of_ours_never_meet_those_of_a_database(void **state)
{
	static const char *const keys[] = {
		URL "tables: { counted: { key: { new: number, name: id }, "
		    "fields: { id: int64 } } }",
		URL "tables: { counted: { key: id, fields: { id: int64 } } }"};

	for (size_t i = 0; i < 2; i++) {
		struct fake_plan p;

		fake_first(&p, text_of(keys[i],
				       "between: [db, a], tables: [counted]"));

		assert_int_equal(p.plan.definition->syncs[0]
					 ->tables[0]
					 ->fields[0]
					 ->is_apart,
				 i == 0);
		fake_plan_clear(&p);
	}
}

static void test_push_takes_what_comes(void **state)
{
	static const char push[] = URL "tables: { items: { push: POST /x } }";
	struct fake_plan p;
	const Synod__Definition__Definition *d = fake_next(
		&p,
		text_of(push,
			"from: db, to: a, schema: evolve, tables: [items]"),
		NULL, false);

	assert_int_equal(d->syncs[0]->tables[0]->n_fields, 3);
	assert_true(d->syncs[0]->tables[0]->sides[1]->wants_history);
	assert_has(p.lines, "at least once: a message can be delivered again, "
			    "with the same");
	assert_true(api_is_unreadable(d->connections[0], "items"));
	assert_refused(text_of(push, "from: a, to: db, tables: [items]"),
		       "has no rows to read");
	assert_refused(text_of(DESK, TO ", schema: evolve"),
		       "cannot add columns");
	fake_plan_clear(&p);
}

static void test_plan_names_the_word_that_changed(void **state)
{
	struct fake_plan first, p;

	fake_next(&first, text_of(DESK, BOTH), NULL, false);
	fake_next(&p, text_of(OVER("changes: { every: 1s }"), BOTH), &first,
		  false);

	assert_has(first.lines, " tables={items}");
	assert_has(p.lines, "tables.items.changes.every 9s -> 1s");
	fake_plan_clear(&p);
	fake_plan_clear(&first);
}

#define GET(path) OVER("get: 'GET " path "'")

static void test_register_goes_to_no_other_records(void **state)
{
	static const struct {
		const char *options;
		size_t n_failed;
	} cases[] = {
		{"api: desk\n    vars: { site: other }", 1},
		{GET("/other/{id}"), 1},
		{OVER("id: number"), 1},
		{OVER("key: { field: ~, name: ref }"), 1},
		{GET("/t/{id}?full=1"), 0},
		{OVER("changes: { call: 'GET /u?since={since}' }"), 0},
	};
	struct fake_plan first, p;

	fake_next(&first, text_of(DESK, BOTH), NULL, false);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		fake_plan(&p, text_of(cases[i].options, BOTH),
			  first.plan.definition, false);

		assert_string_equal(p.shown, "");
		assert_int_equal(p.plan.n_failed, cases[i].n_failed);
		if (cases[i].n_failed)
			assert_has(p.lines, "rename the connection");
		fake_plan_clear(&p);
	}
	fake_plan_clear(&first);
}

static void test_word_of_a_move_holds_for_that_one(void **state)
{
	struct fake_plan first, refused, moved, again;
	char options[256];

	fake_next(&first, text_of(DESK, BOTH), NULL, false);
	fake_plan(&refused, text_of(GET("/u/{id}"), BOTH),
		  first.plan.definition, false);
	const char *word = strstr(refused.lines, "moved: ");
	assert_non_null(word);
	snprintf(options, sizeof options, GET("/u/{id}") "\n    %.16s", word);
	fake_next(&moved, text_of(options, BOTH), &first, false);
	snprintf(options, sizeof options, GET("/v/{id}") "\n    %.16s", word);
	fake_plan(&again, text_of(options, BOTH), moved.plan.definition, false);

	assert_has(refused.lines, "/t/{id} -> https://acme.desk.test/u/{id}");
	assert_int_equal(moved.plan.n_failed, 0);
	assert_int_equal(again.plan.n_failed, 1);
	fake_plan_clear(&again);
	fake_plan_clear(&moved);
	fake_plan_clear(&refused);
	fake_plan_clear(&first);
}

#define KEYLESS "key: { field: ~, name: ref }"

static void test_first_plan_warns_of_doubles(void **state)
{
	struct fake_plan first, next, matched;

	fake_next(&first, text_of(OVER(KEYLESS), BOTH), NULL, false);
	fake_next(&next, text_of(OVER(KEYLESS), BOTH), &first, false);
	fake_next(&matched, text_of(OVER(KEYLESS ", match: [name]"), BOTH),
		  NULL, false);

	assert_has(first.lines, "will be duplicated");
	assert_null(strstr(next.lines, "duplicated"));
	assert_null(strstr(matched.lines, "duplicated"));
	fake_plan_clear(&matched);
	fake_plan_clear(&next);
	fake_plan_clear(&first);
}

#define COUNTED \
	URL "tables: { counted: { key: { new: uuid }, fields: { n: text } } }"

static void test_key_of_whole_numbers_is_shown_its_way(void **state)
{
	assert_shows(text_of(COUNTED, "between: [db, a], tables: [counted]"),
		     "key: { new: number }");
	assert_shows(text_of(COUNTED,
			     "between: [db, a], tables: [{ table: counted, "
			     "key: { db: id, a: synod_key } }]"),
		     "add key: { new: number }");
	fake_world.level = LEVEL_NOW;
	assert_shows(text_of(URL "tables: { counted: { key: { new: uuid }, "
				 "fields: { n: text } }, child: { key: { new: "
				 "uuid, name: id }, fields: { owner: { "
				 "references: counted } } } }",
			     "between: [db, a], tables: [child]"),
		     "add key: { new: number } to table counted");
}

static void test_explain_knows_the_words_below(void **state)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);

	assert_true(define_explain("connections.http.tables.changes.next",
				   fake_connector, out));
	assert_true(define_explain("connections.http.tables.items.fields",
				   fake_connector, out));
	assert_false(define_explain("connections.http.tables.changes.x",
				    fake_connector, out));
	assert_false(
		define_explain("connections.http.url.x", fake_connector, out));
	fclose(out);

	assert_has(text, "Link | count");
	assert_has(text, "  quoted ");
	free(text);
}

#define TEST(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_settings_become_the_service_tables),
		TEST(test_key_is_the_first_field_of_every_kind),
		TEST(test_operator_writes_over_a_known_text),
		TEST(test_known_webhook_is_off_without_a_secret),
		TEST(test_trees_stay_what_they_are_when_texts_are_combined),
		TEST(test_each_site_has_its_own_tree),
		TEST(test_definition_to_begin_with_is_one),
		TEST(test_each_mistake_is_one_problem_with_a_way_out),
		TEST(test_all_problems_are_told_at_once),
		TEST(test_secret_deep_in_a_tree_has_to_be_there),
		TEST(test_plan_says_what_holds_and_what_is_in_the_way),
		TEST(test_plan_notes_children_outside_the_sync),
		TEST(test_api_is_the_authority_of_what_is_never_written),
		TEST(test_transitions_wait_for_the_upgrade),
		TEST(test_two_apis_cannot_both_be_the_authority),
		TEST(test_only_keys_of_ours_never_meet_those_of_a_database),
		TEST(test_push_takes_what_comes),
		TEST(test_plan_names_the_word_that_changed),
		TEST(test_register_goes_to_no_other_records),
		TEST(test_word_of_a_move_holds_for_that_one),
		TEST(test_first_plan_warns_of_doubles),
		TEST(test_key_of_whole_numbers_is_shown_its_way),
		TEST(test_explain_knows_the_words_below),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
