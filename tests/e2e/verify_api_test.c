/* Verification of a table whose first source is an HTTP API. */
#include <stdlib.h>

#include "tests/e2e/api_rig.h"

enum { N_RECORDS = 20, EQUAL = 0, DIFFERENT = 6 };

/* The API is listed so seldom that only a verification makes it happen. */
static void begin(struct api_rig *r)
{
	api_rig_open(r, SIDE_SQLITE, API_BY_ID);
	api_rig_create(r, 1, N_RECORDS);
	stage_definef(
		r->stage,
		"synod: 1\nconnections:\n%s"
		"  api:\n"
		"    type: http\n"
		"    url: http://127.0.0.1:%u\n"
		"    auth: { bearer: secret://token }\n"
		"    tables:\n"
		"      item:\n"
		"        key: id\n"
		"        changed: updated_at\n"
		"        rows: rows\n"
		"        settle: 200ms\n"
		"        fields: { id: text, title: text, note: text, "
		"qty: int64, body: text }\n"
		"        changes:\n"
		"          call: GET /api/item?since={since}&after={page}\n"
		"          next: next\n"
		"          every: 1h\n"
		"        get: GET /api/item/{id}\n"
		"syncs:\n  pair: { from: api, to: a, tables: [item] }\n",
		r->rig.a.yaml, mock_port(r->mock));
	api_rig_wait_equal(r);
	stage_wait_running(r->stage);
}

static void verify(struct api_rig *r, int wanted)
{
	const struct acts_said said = acts_synodctl(r->stage, SYNODCTL_PATH,
						    "reconcile run pair 2>&1");

	if (said.code != wanted)
		stage_fail(r->stage, "exit code %d: %s", said.code, said.text);
	free(said.text);
}

static void test_changes_that_are_not_listed_yet_are_in_flight(void **state)
{
	struct api_rig r;

	begin(&r);
	verify(&r, EQUAL);

	assert_true(mock_edit(r.mock, "item", "5", "{\"note\":\"newer\"}"));
	assert_true(mock_delete(r.mock, "item", "6"));
	verify(&r, EQUAL);
	assert_int_equal(api_rig_rows(&r), N_RECORDS - 1);

	link_must(r.link, "UPDATE item SET note = 'by hand' WHERE id = '15'");
	verify(&r, DIFFERENT);
	api_rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_changes_that_are_not_listed_yet_are_in_flight),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
