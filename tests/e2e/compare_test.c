/* synodctl sync compare over real databases: equal, then a row that one side
 * has otherwise while the sync is paused, then equal again. */
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include <jansson.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROWS = 2500, EQUAL = 0, DIFFERENT = 6 };

static const char ITEMS[] = "SELECT id,uid,n FROM item ORDER BY id";

/* What it says, as JSON, when it ends with that code. */
static json_t *compare(struct rig *r, int wanted)
{
	struct acts_said said = acts_synodctl(&r->stage, SYNODCTL_PATH,
					      "sync compare pair -o json");
	json_t *json = json_loads(said.text, 0, NULL);

	if (!json || said.code != wanted)
		stage_fail(&r->stage, "sync compare ended with %d: %s",
			   said.code, said.text);
	free(said.text);
	return json;
}

static void must_be_equal(struct rig *r, const char *rows)
{
	json_t *said = compare(r, EQUAL);
	const json_t *tables =
		json_object_get(json_object_get(said, "summary"), "tables");
	const json_t *list = json_object_get(json_array_get(tables, 0), "rows");

	assert_int_equal(json_array_size(json_object_get(said, "result")), 0);
	assert_int_equal(json_array_size(list), 2);
	for (size_t i = 0; i < 2; i++)
		assert_non_null(strstr(
			json_string_value(json_array_get(list, i)), rows));
	json_decref(said);
}

static void must_hold(const json_t *row, const char *key, const char *wanted)
{
	char *text = json_dumps(json_object_get(row, key), JSON_ENCODE_ANY);

	if (!text || !strstr(text, wanted))
		fail_msg("%s is %s and not %s", key, text, wanted);
	free(text);
}

/* A row that a side refused names its dead letter, until it was replayed. */
static void refuse_one(struct rig *r)
{
	link_once(&r->a,
		  "ALTER TABLE item ADD CONSTRAINT small CHECK (n < 100)");
	link_once(&r->b,
		  "INSERT INTO item (id,uid,n) VALUES (5000,'large',1000)");
	acts_wait_letters(&r->stage, 1);
	json_t *said = compare(r, DIFFERENT);
	const json_t *row = json_array_get(json_object_get(said, "result"), 0);
	must_hold(row, "lacking", "\"a\"");
	must_hold(row, "reason", "dead letter 1: ");
	json_decref(said);
	link_once(&r->a, "ALTER TABLE item DROP CONSTRAINT small");
	acts_on_letters(&r->stage, "pair", true);
	acts_wait_letters(&r->stage, 0);
	rig_wait_equal(r, ITEMS);
}

static void test_a_row_is_named_while_its_sides_differ(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_POSTGRES, SIDE_SQLITE);
	rig_create_table(&r, "item");
	struct side_link *link = link_dial(&r.a);
	link_must(link, "BEGIN");
	for (int i = 1; i <= ROWS; i++)
		link_mustf(link,
			   "INSERT INTO item (id,uid,n) VALUES (%d,'base',0)",
			   i);
	link_must(link, "COMMIT");
	side_hang_up(link);
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n");
	rig_wait_equal(&r, ITEMS);
	must_be_equal(&r, ": 2500");

	acts_pause(&r.stage, "pair", "", true);
	link_once(&r.a, "UPDATE item SET uid = 'new' WHERE id = 7");
	link_once(&r.b, "DELETE FROM item WHERE id = 9");
	json_t *said = compare(&r, DIFFERENT);
	const json_t *rows = json_object_get(said, "result");
	assert_int_equal(json_array_size(rows), 2);
	size_t at = strstr(json_string_value(json_object_get(
				   json_array_get(rows, 0), "key")),
			   "=7")
			    ? 0
			    : 1;
	const json_t *changed = json_array_get(rows, at);
	must_hold(changed, "field", "uid");
	must_hold(changed, "values", "a: \\\"new\\\"");
	must_hold(changed, "values", "b: \\\"base\\\"");
	must_hold(changed, "reason", "paused");
	must_hold(json_array_get(rows, 1 - at), "lacking", "\"b\"");
	json_decref(said);

	acts_pause(&r.stage, "pair", "", false);
	rig_wait_equal(&r, ITEMS);
	must_be_equal(&r, ": 2499");
	refuse_one(&r);
	rig_finish(&r);
}

/* The server compares no text with a column that has no place for it. */
static void test_a_key_that_a_column_cannot_hold_is_lacking(void **state)
{
	struct rig r;

	rig_open(&r, SIDE_MARIADB, SIDE_POSTGRES);
	link_once(&r.a, "CREATE TABLE word (k VARCHAR(20) PRIMARY KEY, n INT) "
			"CHARACTER SET utf8mb3");
	link_once(&r.b, "CREATE TABLE word (k VARCHAR(20) PRIMARY KEY, n INT)");
	rig_sync(&r, "    between: [a, b]\n    tables: [word]\n");
	link_once(&r.b, "INSERT INTO word VALUES ('\U0001F600', 1)");
	acts_wait_letters(&r.stage, 1);
	json_t *said = compare(&r, DIFFERENT);
	const json_t *rows = json_object_get(said, "result");
	assert_int_equal(json_array_size(rows), 1);
	must_hold(json_array_get(rows, 0), "lacking", "\"a\"");
	must_hold(json_array_get(rows, 0), "reason", "dead letter 1: ");
	json_decref(said);
	rig_close(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_row_is_named_while_its_sides_differ),
		cmocka_unit_test(
			test_a_key_that_a_column_cannot_hold_is_lacking),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
