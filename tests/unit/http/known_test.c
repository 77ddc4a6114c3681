/* Each known API, read as a definition reads it, against a server that answers
 * as its vendor documents. known/NAME.txt is the script, one word a line:
 *
 *   with  an option of the connection      on   the table of the steps below
 *   has   what each request's head has     do   a step: its verb and words
 *   >     a request, decoded; * is any     <    its answer; | ends a line
 *   sent  what the last request's head has =    what comes of the step
 *
 * Requests in front of the first step begin each one. URL is the server's.
 *
 * Every API must also pass the checks under "rules for all APIs". */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#include "connectors/http/remote.h"
#include "connectors/http/signature.h"
#include "connectors/http/webhook_receive.h"
#include "connectors/interface/connector.h"
#include "node/define/define.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/http/peer.h"
#include "tests/unit/unit.h"

#define SECRET "word"
#define KEY "00000000-0000-4000-8000-000000000001"
#define ADD(buf, ...) \
	(void)snprintf(buf + strlen(buf), sizeof buf - strlen(buf), __VA_ARGS__)

enum { TEXT_MAX = 2048, TURNS_MAX = 8, WORDS_MAX = 6, WAIT_US = 20000000 };

struct step {
	char options[TEXT_MAX];
	const char *table, *has, *sent, *words[WORDS_MAX];
	const char *requests[TURNS_MAX], *answers[TURNS_MAX];
	size_t n;
	bool may_repeat; /* The last answer is given to further requests. */
};

static const uint8_t key_bytes[16] = {[6] = 0x40, [8] = 0x80, [15] = 1};
static struct arena arena;
static struct remote remote;
static struct service_call call;
static struct err e;
static char came[TEXT_MAX];

/* The plan is made only for the connection that it stores. */
static int reach(const struct connector_target *t, char *text, size_t cap,
		 struct err *why)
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
		     struct err *why)
{
	(void)snprintf(buf, cap, SECRET);
	return 0;
}

static const struct connector_secrets secrets = {.get = secret_of};

static void expand(const char *text, const char *url, char out[TEXT_MAX])
{
	size_t n = 0;

	for (; *text; text++) {
		bool is_url = strncmp(text, "URL", 3) == 0;
		assert_true(n + strlen(url) + 1 < TEXT_MAX);
		if (is_url || *text == '|')
			n += (size_t)snprintf(out + n, TEXT_MAX - n, "%s",
					      is_url ? url : "\r\n");
		else
			out[n++] = *text;
		text += is_url ? 2 : 0;
	}
	out[n] = 0;
}

static void open_remote(const char *options, struct define_plan *plan)
{
	static const char *const allowed[] = {"127.0.0.1"};
	static const struct connector_node node = {.allowed = allowed,
						   .n_allowed = 1};
	static char cluster[16];
	static int n_steps;
	struct config_problems problems;
	char text[2 * TEXT_MAX] = "";

	/* Another cluster has another budget. */
	(void)snprintf(cluster, sizeof cluster, "%d", n_steps++);
	struct define_env env = {kinds,   &secrets, &node,
				 cluster, "/",      .level = LEVEL_NOW};
	ADD(text, "synod: 1\nconnections:\n  a:\n    type: http\n%s", options);
	config_problems_init(&problems);
	struct define_text *d =
		define_read(bytes_of_text(text), "t", kinds, &problems);
	if (!d)
		fail_msg("%s: %s", text, problems.items[0].text);
	assert_int_equal(define_plan(d, &env, plan, &problems, &e), 0);
	assert_non_null(plan->definition);
	/* These belong to the previous API. */
	remote.snags = NULL;
	remote.batches = NULL;
	remote.batching = NULL;
	remote.target = (struct connector_target){
		.connection = plan->definition->connections[0],
		.cluster = cluster,
		.secrets = &secrets,
		.node = &node};
	if (api_read(remote.target.connection, &arena, &remote.api, &e) ||
	    client_open(&remote.target, &remote.api, &remote.client, &e))
		fail_msg("%s", e.text);
	define_text_free(d);
	config_problems_clear(&problems);
}

static void tell(const struct service_record *r)
{
	static const char *const states[] = {"unasked", "named", "whole",
					     "missing", "deleted"};

	ADD(came, " %s:%.*s", states[r->state], (int)r->id.len,
	    r->id.len ? (const char *)r->id.data : "");
}

static int list(void)
{
	struct service_page page = {0};

	for (size_t turn = 0; !page.is_last && turn < TURNS_MAX; turn++) {
		int rc = remote_list(&remote, &call, page.cursor, &page, &e);
		if (rc < 0)
			return rc;
		for (size_t i = 0; i < page.n; i++)
			tell(&page.records[i]);
	}
	return 0;
}

static int get(const char *id)
{
	struct service_record r = {.id = bytes_of_text(id)};
	int rc = remote_get(&remote, &call, &r, 1, &e);
	size_t n = remote.api.services[call.table].n_fields;
	char text[TEXT_MAX];

	tell(&r);
	for (size_t i = 0; r.state == RECORD_WHOLE && i < n; i++) {
		assert_int_not_equal(r.values[i].state, VALUE_UNREAD);
		if (r.values[i].state == VALUE_SET)
			ADD(came, " %s",
			    value_print(&r.values[i], text, sizeof text));
	}
	return rc;
}

static struct value value_of(enum value_type type, const char *text)
{
	struct value v = {.state = VALUE_SET, .type = type};

	if (type == VALUE_UUID)
		memcpy(v.uuid, key_bytes, sizeof v.uuid);
	else
		v.bytes = bytes_of_text(text);
	return v;
}

static int find(void)
{
	struct value key = value_of(VALUE_UUID, KEY);
	struct service_page page = {0};
	int rc = remote_find(&remote, &call, &key, &page, &e);

	for (size_t i = 0; i < page.n; i++)
		tell(&page.records[i]);
	return rc;
}

/* The words: verb, id, a field that is set to "new", the version. */
static int put(const char *const *words)
{
	static const char *const outcomes[] = {
		"unsent",  "done", "refused",   "stale",
		"missing", "lost", "forbidden", "locked"};
	const struct service_table *t = &remote.api.services[call.table];
	struct value *values = arena_zero(&arena, t->n_fields, sizeof *values);
	struct service_write w = {
		.op = words[0][0] == 'c'   ? SERVICE_CREATE
		      : words[0][0] == 'u' ? SERVICE_UPDATE
					   : SERVICE_DELETE,
		.key = value_of(t->fields[0].type, KEY),
		.values = values,
		.version = bytes_of_text(words[3] ? words[3] : "")};

	for (size_t i = 0; i < t->n_fields; i++) {
		values[i].state = VALUE_ABSENT;
		if (words[2] && strcmp(t->fields[i].name, words[2]) == 0)
			values[i] = value_of(VALUE_TEXT, "new");
	}
	if (w.op == SERVICE_CREATE)
		values[0] = w.key;
	else
		w.id = bytes_of_text(words[1]);
	int rc = remote_write(&remote, &call, &w, 1, &e);
	ADD(came, " %s", outcomes[w.outcome]);
	if (w.outcome == SERVICE_DONE && w.op == SERVICE_CREATE)
		tell(&w.record);
	else if (w.outcome == SERVICE_REFUSED)
		ADD(came, " %s", w.why);
	return rc;
}

static const char *header_of(void *ctx, const char *name)
{
	const char *const *words = ctx;

	if (strcmp(name, words[1]) == 0)
		return words[2];
	return words[4] && strcmp(name, words[4]) == 0 ? words[5] : NULL;
}

/* The words: verb, header, signature, body, and a header with the time. */
static int hook(struct step *s)
{
	const struct api_table *t = &remote.api.tables[call.table];
	struct hook_request r = {.method = "POST",
				 .path = "/",
				 .body = bytes_of_text(s->words[3]),
				 .wall_us = INT64_C(1767225600000000),
				 .header = header_of,
				 .ctx = s->words};
	struct hook_news news;

	if (hook_verify(&t->webhook, &secrets, &r, &e) ||
	    hook_read(t, &r, &arena, &news, &e))
		return ERR_DATA;
	assert_int_equal(news.n, 1);
	tell(&(struct service_record){.state = RECORD_NAMED,
				      .id = news.events[0].content});
	r.body.len--;
	assert_int_equal(hook_verify(&t->webhook, &secrets, &r, &e),
			 ERR_IDENTITY);
	return 0;
}

static void match(const char *pattern, const char *text)
{
	char escaped[TEXT_MAX] = "";

	for (const char *p = pattern; *p; p++)
		ADD(escaped, "%s%c", strchr("[?\\", *p) ? "\\" : "", *p);
	if (fnmatch(escaped, text, 0) != 0)
		fail_msg("\nwanted %s\ngot    %s", pattern, text);
}

static void match_request(const char *pattern, const char *request)
{
	const char *end = strstr(request, " HTTP/1.1\r\n");
	const char *body = strstr(request, "\r\n\r\n");
	char text[TEXT_MAX] = "";

	assert_true(end && body);
	for (const char *p = request; p < end; p += *p == '%' ? 3 : 1)
		ADD(text, "%c",
		    *p == '%' ? (char)strtol((char[]){p[1], p[2], 0}, NULL, 16)
			      : *p);
	if (body && body[4])
		ADD(text, " %s", body + 4);
	match(pattern, text);
}

/* -- rules for all APIs ---------------------------------------------------- */
static void check_description(const struct api *api)
{
	for (size_t i = 0; i < api->n_tables; i++) {
		const struct api_listing *changes = &api->tables[i].changes;
		const struct service_table *t = &api->services[i];

		if (changes->cap && !changes->by_id.method)
			fail_msg("%s stops if `cap` records have one time",
				 t->name);
		for (size_t k = 0; k < t->n_fields; k++) {
			const struct service_reference *r =
				t->fields[k].reference;

			if (r && r->is_lookup &&
			    !api->services[r->table].gets_many &&
			    !api->services[r->table].can_list)
				fail_msg("%s.%s is looked up one by one",
					 t->name, t->fields[k].name);
		}
	}
}

static void play(struct step *s, const char *wanted, size_t n_logins);

/* A retired version or a lost permission is no empty table, and a denied read
 * is no deleted record. */
static void play_refusals(const struct step *script, size_t n_logins)
{
	struct step s = *script;

	s.n = n_logins + 1;
	s.sent = NULL;
	s.may_repeat = true;
	s.answers[n_logins] = "403||{}";
	if (strcmp(s.words[0], "get") == 0)
		play(&s, "unasked:*", n_logins);
	if (strcmp(s.words[0], "list") != 0)
		return;
	play(&s, "*403*", n_logins);
	s.answers[n_logins] = "410||{}";
	play(&s, "*410*", n_logins);
}

/* -- the scripts ----------------------------------------------------------- */
static void play(struct step *s, const char *wanted, size_t n_logins)
{
	static char answers[TURNS_MAX][TEXT_MAX];
	struct peer_setup setup = {.script = {"500"}};
	struct define_plan plan = {0};
	char options[TEXT_MAX];
	const char *verb = s->words[0];

	for (size_t i = 0; i < s->n; i++)
		setup.script[i] = answers[i];
	struct peer *peer = peer_start(&setup);
	for (size_t i = 0; i < s->n; i++)
		expand(s->answers[i], peer_url(peer), answers[i]);
	expand(s->options, peer_url(peer), options);
	open_remote(options, &plan);
	check_description(&remote.api);
	call = (struct service_call){.table = api_find(&remote.api, s->table),
				     .until_us = client_now_us() + WAIT_US,
				     .arena = &arena};
	assert_true(call.table < remote.api.n_tables);

	came[0] = 0;
	int rc = strcmp(verb, "list") == 0   ? list()
		 : strcmp(verb, "get") == 0  ? get(s->words[1])
		 : strcmp(verb, "find") == 0 ? find()
		 : strcmp(verb, "hook") == 0 ? hook(s)
					     : put(s->words);
	if (rc < 0)
		ADD(came, " %s", rc == ERR_BUSY ? "busy" : e.text);

	for (size_t i = 0; i < s->n && i < peer_count(peer); i++) {
		match_request(s->requests[i], peer_request(peer, i));
		if (i >= n_logins)
			assert_contains(peer_request(peer, i), s->has);
	}
	match(wanted, came + 1);
	if (!s->may_repeat)
		assert_int_equal(peer_count(peer), s->n);
	if (s->sent)
		assert_contains(peer_request(peer, s->n - 1), s->sent);
	client_close(remote.client);
	peer_stop(peer);
	define_plan_clear(&plan);
}

static void test_known_api(void **state)
{
	const char *name = *state;
	char line[TEXT_MAX] = "";
	struct step s = {0};
	size_t n_logins = 0, n_steps = 0;

	arena_init(&arena, 4096);
	/* The budget of a vendor would leave seconds between two pages. */
	ADD(s.options, "    api: %s\n    url: URL\n    limit: 1000/s\n", name);
	ADD(line, SYNOD_SCRIPTS "/%s.txt", name);
	FILE *f = fopen(line, "re");
	assert_non_null(f);
	while (f && fgets(line, sizeof line, f)) {
		char *rest = arena_strdup(&arena, line);
		rest[strcspn(rest, "\n")] = 0;
		const char *word = strsep(&rest, " ");
		assert_true(s.n < TURNS_MAX);
		if (!rest)
			continue;
		if (strcmp(word, "with") == 0) {
			ADD(s.options, "    %s\n", rest);
		} else if (strcmp(word, "on") == 0) {
			s.table = rest;
		} else if (strcmp(word, "has") == 0) {
			s.has = rest;
		} else if (strcmp(word, "sent") == 0) {
			s.sent = rest;
		} else if (*word == '>') {
			s.requests[s.n] = rest;
		} else if (*word == '<') {
			s.answers[s.n++] = rest;
		} else if (*word == '=') {
			play(&s, rest, n_logins);
			play_refusals(&s, n_logins);
		} else {
			assert_string_equal(word, "do");
			n_logins = n_steps++ ? n_logins : s.n;
			s.n = n_logins;
			s.sent = NULL;
			for (size_t i = 0; i < WORDS_MAX; i++)
				s.words[i] = strsep(&rest, "\t");
		}
	}
	assert_true(f && fclose(f) == 0 && n_steps > 0);
	arena_free(&arena);
}

int main(void)
{
	enum { N_KNOWN = 19 };
	static char names[N_KNOWN][32];
	struct CMUnitTest tests[N_KNOWN];

	for (size_t i = 0; i < N_KNOWN; i++) {
		ADD(names[i], "%s", api_known[i].name);
		tests[i] = (struct CMUnitTest){.name = names[i],
					       .test_func = test_known_api,
					       .initial_state = names[i]};
	}
	if (api_known[N_KNOWN].name)
		fail_msg("a new API needs a script, and N_KNOWN one more");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
