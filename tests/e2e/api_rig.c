#include "tests/e2e/api_rig.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <jansson.h>

#define SIGNING_KEY "a2V5LW9mLXRoZS1hcGktcmlnLTAxMjM0"
#define FIND "find: { call: 'GET /api/item/find?"

enum { QUIET_POLLS = 8, REST_POLLS = 5, ROW_MAX = 400 };

static const struct {
	const char *key, *lines[3];
} ways[API_BY__N] = {
	[API_BY_UPSERT] = {"ref",
			   {"key: { field: ref, new: uuid }",
			    "upsert: PUT /api/item/by/ref/{key}"}},
	[API_BY_ONCE] = {"ref",
			 {"key: { field: ref, new: uuid }",
			  "create: { call: POST /api/item, "
			  "once: Idempotency-Key }"}},
	[API_BY_FIND] = {"ref",
			 {"key: { field: ref, new: uuid }",
			  "create: POST /api/item",
			  FIND "field=ref&value={key}', settle: 500ms }"}},
	[API_BY_ID] = {"id", {"key: id", "create: PUT /api/item/{key}"}},
	[API_BY_MARK] = {"synod_key",
			 {"key: { mark: body, new: uuid }",
			  "create: POST /api/item",
			  FIND "field=body&contains={key}', settle: 500ms }"}},
};

static const char *or_empty(const char *text)
{
	return text ? text : "";
}

void api_rig_give_secret(struct stage *s, const char *name, const char *text)
{
	for (unsigned i = 0; i < STAGE_NODES; i++) {
		char path[2 * FLEET_PATH_MAX];
		const char *data = fleet_data(s->fleet, i);
		(void)snprintf(path, sizeof path, "%s/secrets", data);
		mkdir(path, 0700);
		(void)snprintf(path, sizeof path, "%s/secrets/%s", data, name);
		int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		assert_true(fd >= 0);
		assert_int_equal(write(fd, text, strlen(text)), strlen(text));
		close(fd);
	}
}

void api_rig_open(struct api_rig *r, enum side_kind kind, enum api_way way)
{
	const struct mock_config cfg = {.seed = rig_seed(),
					.token = API_RIG_TOKEN,
					.receiver_secret =
						"whsec_" SIGNING_KEY};
	struct err e = {0};

	*r = (struct api_rig){
		.stage = &r->rig.stage, .way = way, .key = ways[way].key};
	rig_open_with(&r->rig, kind, SIDE_SQLITE,
		      "outbound: { allow: [127.0.0.1] }\n");
	stage_wait_ready(r->stage);
	if (mock_open(&r->mock, &cfg, &e))
		stage_fail(r->stage, "%s", e.text);
	api_rig_give_secret(r->stage, "token", cfg.token);
	api_rig_give_secret(r->stage, "signing", cfg.receiver_secret);
	r->link = link_dial(&r->rig.a);
	link_mustf(r->link,
		   "CREATE TABLE item (%s text NOT NULL PRIMARY KEY, "
		   "title text, note text, qty bigint, body text)",
		   r->key);
	link_want_whole_rows(&r->rig.a, "item");
}

void api_rig_sync(struct api_rig *r, struct api_words words)
{
	const char *const *way = ways[r->way].lines;

	stage_definef(
		r->stage,
		"synod: 1\nconnections:\n%s"
		"  api:\n"
		"    type: http\n"
		"    url: http://127.0.0.1:%u\n"
		"    auth: { bearer: secret://token }\n"
		"    timeout: 2s\n"
		"    %s\n"
		"    tables:\n"
		"      item:\n"
		"        version: version\n"
		"        changed: updated_at\n"
		"        rows: rows\n"
		"        settle: 200ms\n"
		"        fields: { %s: text, %s }\n"
		"        changes:\n"
		"          call: GET /api/item?since={since}&after={page}\n"
		"          next: next\n"
		"          every: %dms\n"
		"          overlap: 2s\n"
		"        get: GET /api/item/{id}\n"
		"        delete: DELETE /api/item/{id}\n"
		"        %s\n        %s\n        %s\n"
		"        %s\n        %s\n        %s\n"
		"syncs:\n  pair: { %s, tables: [item] }\n",
		r->rig.a.yaml, mock_port(r->mock), or_empty(words.connection),
		r->key,
		words.fields
			? words.fields
			: "title: text, note: text, qty: int64, body: text",
		API_EVERY_MS, words.key ? words.key : way[0], way[1],
		or_empty(way[2]),
		words.update ? words.update : "update: PATCH /api/item/{id}",
		or_empty(words.table[0]), or_empty(words.table[1]),
		words.is_one_way ? "from: a, to: api" : "between: [a, api]");
	stage_wait_running(r->stage);
}

void api_rig_push(struct api_rig *r)
{
	stage_definef(r->stage,
		      "synod: 1\nconnections:\n%s"
		      "  api:\n"
		      "    type: http\n"
		      "    url: http://127.0.0.1:%u\n"
		      "    timeout: 2s\n"
		      "    tables:\n"
		      "      item:\n"
		      "        settle: 200ms\n"
		      "        push: { call: POST /receive/item, "
		      "sign: secret://signing }\n"
		      "syncs:\n  pair: { from: a, to: api, tables: [item] }\n",
		      r->rig.a.yaml, mock_port(r->mock));
	stage_wait_running(r->stage);
}

void api_rig_finish(struct api_rig *r)
{
	for (unsigned i = 0; i < STAGE_NODES; i++)
		if (stage_log_says(r->stage, i, API_RIG_TOKEN) ||
		    stage_log_says(r->stage, i, SIGNING_KEY))
			stage_fail(r->stage, "a log has a secret");
	side_hang_up(r->link);
	rig_finish(&r->rig);
	mock_close(r->mock);
}

void api_rig_insert(struct api_rig *r, int first, int n)
{
	link_mustf(r->link,
		   "WITH RECURSIVE s(i) AS (SELECT %d UNION ALL SELECT i + 1 "
		   "FROM s WHERE i < %d) INSERT INTO item SELECT 'k' || i, "
		   "'row ' || i, 'new', i, 'text' FROM s",
		   first, first + n - 1);
}

void api_rig_create(struct api_rig *r, int first, int n)
{
	for (int i = first; i < first + n; i++) {
		char fields[ROW_MAX];
		(void)snprintf(fields, sizeof fields,
			       "{\"title\":\"record %d\",\"note\":\"new\","
			       "\"qty\":%d,\"body\":\"text\"}",
			       i, i);
		mock_create(r->mock, "item", fields, NULL);
	}
}

int64_t api_rig_rows(struct api_rig *r)
{
	return link_number(r->link, "SELECT count(*) FROM item");
}

/* -- both sides ------------------------------------------------------------ */
static const char *compared_key(const struct api_rig *r)
{
	return r->way == API_BY_MARK ? "title" : r->key;
}

static const char *text_of(const json_t *record, const char *field)
{
	const char *text = json_string_value(json_object_get(record, field));
	return text ? text : "NULL";
}

/* Each as side_query gives a row. */
static struct side_rows read_records(struct api_rig *r)
{
	char *text = mock_records(r->mock, "item");
	json_t *records = json_loads(text, 0, NULL);
	size_t n = json_array_size(records);
	struct side_rows out = {calloc(n + 1, sizeof(char *)), 0};

	for (; out.rows && out.n < n; out.n++) {
		const json_t *record = json_array_get(records, out.n);
		assert_true(asprintf(&out.rows[out.n], "%s|%s|%s|%lld",
				     text_of(record, compared_key(r)),
				     text_of(record, "title"),
				     text_of(record, "note"),
				     json_integer_value(json_object_get(
					     record, "qty"))) > 0);
	}
	json_decref(records);
	free(text);
	return out;
}

static int by_text(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool is_equal(struct api_rig *r, char why[ROW_MAX])
{
	struct side_rows rows = {0}, records = read_records(r);
	char sql[ROW_MAX];
	size_t i = 0;

	(void)snprintf(sql, sizeof sql, "SELECT %s, title, note, qty FROM item",
		       compared_key(r));
	bool is_read = !side_query(r->link, sql, &rows, NULL);
	if (rows.n && records.n) {
		qsort(rows.rows, rows.n, sizeof(char *), by_text);
		qsort(records.rows, records.n, sizeof(char *), by_text);
	}
	while (i < rows.n && i < records.n &&
	       !strcmp(rows.rows[i], records.rows[i]))
		i++;
	(void)snprintf(why, ROW_MAX, "%zu rows and %zu records: '%s' and '%s'",
		       rows.n, records.n, i < rows.n ? rows.rows[i] : "",
		       i < records.n ? records.rows[i] : "");
	bool is_same = is_read && i == rows.n && i == records.n;
	side_rows_free(&rows);
	side_rows_free(&records);
	return is_same;
}

void api_rig_wait_equal(struct api_rig *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char why[ROW_MAX];

	while (!is_equal(r, why))
		stage_nap_until(r->stage, until, "not equal: %s", why);
}

void api_rig_wait_records(struct api_rig *r, size_t n_min)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;

	for (size_t n; (n = mock_count(r->mock, "item")) < n_min;)
		stage_nap_until(r->stage, until, "%zu records, not %zu", n,
				n_min);
}

struct mock_truth api_rig_wait_polls(struct api_rig *r, int n)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	struct mock_truth now = mock_truth(r->mock);

	for (int64_t wanted = now.n_lists + n; now.n_lists < wanted;
	     now = mock_truth(r->mock))
		stage_nap_until(r->stage, until, "the API is not polled");
	return now;
}

void api_rig_wait_rest(struct api_rig *r)
{
	int64_t until = stage_now_ms() + STAGE_WAIT_MS;
	char why[ROW_MAX] = "";

	for (;;) {
		api_rig_wait_equal(r);
		int64_t n_writes = mock_truth(r->mock).n_writes;
		if (api_rig_wait_polls(r, REST_POLLS).n_writes == n_writes &&
		    is_equal(r, why))
			return;
		stage_nap_until(r->stage, until, "no rest: %s", why);
	}
}

void api_rig_check_silent(struct api_rig *r)
{
	/* The second poll is over when the third is asked for. */
	struct mock_truth before = api_rig_wait_polls(r, 3);
	int64_t begin = stage_now_ms();
	struct mock_truth after = api_rig_wait_polls(r, QUIET_POLLS);
	int64_t took_ms = stage_now_ms() - begin;
	int64_t n_polls = after.n_lists - before.n_lists;
	int64_t n_requests = after.n_requests - before.n_requests;

	if (n_requests != n_polls || n_polls > took_ms / API_EVERY_MS + 2)
		stage_fail(r->stage,
			   "not silent: %d requests, %d polls in %d ms",
			   (int)n_requests, (int)n_polls, (int)took_ms);
}
