/* Error messages without row data. */
#include "cluster/core/security/scrub.h"

#include "declare.h"
#include "tests/unit/unit.h"

#define GONE "(details withheld)"

static const struct {
	int code;
	const char *text, *expected;
} CASES[] = {
	{ERR_DATA,
	 "new row for relation \"stock\" violates check constraint \"short\"; "
	 "Failing row contains (1, Ann). (23514)",
	 GONE ": check violation, table stock, constraint \"short\""},
	{ERR_DATA,
	 "duplicate key value violates unique constraint \"one\"; Key "
	 "(name)=(Ann) already exists. (23505)",
	 GONE ": unique violation, column name, constraint \"one\""},
	{ERR_DATA, "Duplicate entry 'x' for key 'Ann' for key 'one' (1062)",
	 GONE ": unique violation"},
	{ERR_DATA,
	 "Incorrect integer value: 'Ann' for column `d`.`stock`.`id` at row 1",
	 GONE ": invalid value, column id"},
	{ERR_DATA, "Ann plays table tennis and writes a column daily", GONE},
	{ERR_LIMIT,
	 "id: \"4111\"1...\" is out of range for int64; correct it in the "
	 "source",
	 "id: " GONE ": value out of range; correct it in the source"},
	{ERR_NETWORK, "crm: PATCH /users/ann: status 503: {\"name\":\"Ann\"}",
	 "crm: PATCH /" GONE ": status 503"},
	{ERR_PERMISSION,
	 "hr: cn=Ann Lee,ou=people,dc=example: Insufficient access (50)",
	 "hr: " GONE ": Insufficient access"},
	{0, "table stock is held: unfit: Ann",
	 "table stock is held: unfit: " GONE},
	{ERR_SCHEMA, "relation \"x\" does not exist",
	 "relation \"x\" does not exist"},
	{ERR_PERMISSION,
	 "GET /users/ann: status 403: no; ask Ann; check `auth` and the user's "
	 "permissions",
	 "GET /" GONE ": status 403; check `auth` and the user's permissions"},
	{ERR_DATA,
	 "the `get` request of table stock was rejected; check the request: "
	 "GET /users/ann: status 400: Ann",
	 GONE ": status 400, table stock; check the request"},
	{0,
	 "only the ID map has it: Ann is locked; check that the field is "
	 "writable",
	 "only the ID map has it: " GONE "; check that the field is writable"},
	{ERR_DATA, "CHECK constraint failed: id > 0",
	 GONE ": check violation, column id"},
	{ERR_DATA, "CHECK constraint failed: short",
	 GONE ": check violation, constraint \"short\""},
	{ERR_PERMISSION,
	 "POST /token: status 400: {}; log in: synodctl connection login Ann",
	 "POST /" GONE ": status 400; log in: synodctl connection login NAME"},
	{ERR_DATA, "", ""},
};

static void test_only_known_words_remain(void **state)
{
	struct declare a;

	declare_pair(&a);
	struct catalog *c = catalog_of(&a.d);

	for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
		const char *once = SCRUB(c, &CASES[i]);

		assert_string_equal(once, CASES[i].expected);
		assert_string_equal(SCRUB_TEXT(c, CASES[i].code, once), once);
	}
	catalog_free(c);
	declare_free(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_only_known_words_remain),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
