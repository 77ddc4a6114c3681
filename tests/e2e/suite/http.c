/* The adapter of HTTP APIs: the mock of bench/api, in this process. It keeps
 * its records in memory, so to be down is to close every connection unanswered.
 */
#include <stdio.h>
#include <stdlib.h>

#include "tests/e2e/api_rig.h"
#include "tests/e2e/suite/suite.h"

#include <jansson.h>

static struct mock *mock;

static void open_api(struct suite *s)
{
	const struct mock_config cfg = {.seed = rig_seed(),
					.token = API_RIG_TOKEN};
	struct err e = {0};

	if (mock_open(&mock, &cfg, &e))
		stage_fail(&s->rig.stage, "%s", e.text);
	if (s->is_tight)
		mock_switch(mock, (struct faults){.page = 7,
						  .limit = 50,
						  .limit_ms = 1000,
						  .retry_after_s = 1});
	api_rig_give_secret(&s->rig.stage, "token", cfg.token);
	suite_connect(s,
		      "{ type: http, url: 'http://127.0.0.1:%u', "
		      "auth: { bearer: secret://token }, tables: { item: { "
		      "version: version, changed: updated_at, rows: rows, "
		      "settle: 200ms, fields: { ref: int64, n: int64 }, "
		      "key: { field: ref, new: number }, "
		      "changes: { next: next, every: 200ms, "
		      "call: 'GET /api/item?since={since}&after={page}', "
		      "overlap: 2s }, get: 'GET /api/item/{id}', "
		      "upsert: 'PUT /api/item/by/ref/{key}', "
		      "update: 'PATCH /api/item/{id}', "
		      "delete: 'DELETE /api/item/{id}' } } }",
		      mock_port(mock));
}

static void release_api(struct suite *s)
{
	mock_close(mock);
	mock = NULL;
}

static void create_records(struct suite *s, int first, int last)
{
	char fields[SUITE_TEXT_BYTES];

	for (int ref = first; ref <= last; ref++) {
		(void)snprintf(fields, sizeof fields, SUITE_RECORD, ref,
			       SUITE_FACTOR * ref);
		mock_create(mock, "item", fields, NULL);
	}
}

/* An upsert stores the key as the text that its path has. */
static int64_t number_of(const json_t *record, const char *field)
{
	const json_t *value = json_object_get(record, field);

	return json_is_string(value)
		       ? strtoll(json_string_value(value), NULL, 10)
		       : json_integer_value(value);
}

static void read_records(struct suite *s)
{
	char *text = mock_records(mock, "item");
	json_t *records = json_loads(text, 0, NULL);

	free(text);
	for (size_t i = 0; i < json_array_size(records); i++) {
		const json_t *record = json_array_get(records, i);

		suite_see(s, number_of(record, "ref"), number_of(record, "n"));
	}
	json_decref(records);
}

static void set_api_down(struct suite *s, bool is_down)
{
	mock_switch(mock, (struct faults){.close_before = is_down ? 100 : 0,
					  .fails_reads = is_down});
}

static bool set_api_frozen(struct suite *s, bool is_frozen)
{
	enum { SLOW_MS = 12000 };

	mock_switch(mock, (struct faults){.holds_writes = is_frozen,
					  .effect_ms = is_frozen && s->is_source
							       ? SLOW_MS
							       : 0});
	return true;
}

const struct suite_adapter suite_http = {
	.name = "http",
	.type = "http",
	.n_usual = 200,
	.open = open_api,
	.release = release_api,
	.put = create_records,
	.read = read_records,
	.set_down = set_api_down,
	.set_frozen = set_api_frozen,
};
