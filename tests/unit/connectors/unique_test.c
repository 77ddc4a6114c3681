/* Which unique index is the key of a table. */
#include "connectors/common/constraint/unique.h"

#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum { COLUMNS = 3 };

static struct unique of(const char **columns, size_t n)
{
	return (struct unique){.columns = columns, .n = n, .is_whole = true};
}

static void test_unique_primary_key_comes_first(void **state)
{
	const char *id[] = {"post", "tag"}, *code[] = {"code"};
	struct unique list[] = {of(code, 1), of(id, 2)};

	list[1].is_primary = true;
	list[1].is_whole = false; /* SQLite lets a NULL in */
	assert_ptr_equal(unique_key(list, 2), &list[1]);
}

/* Whatever the order of indexes and columns is on a side. */
static void test_unique_all_sides_choose_alike(void **state)
{
	const char *here[][COLUMNS] = {
		{"a", "b", "c"}, {"tag", "post"}, {"post", "code"}};
	const char *there[][COLUMNS] = {
		{"CODE", "POST"}, {"c", "b", "a"}, {"post", "tag"}};
	struct unique x[] = {of(here[0], 3), of(here[1], 2), of(here[2], 2)};
	struct unique y[] = {of(there[0], 2), of(there[1], 3), of(there[2], 2)};

	assert_ptr_equal(unique_key(x, 3), &x[2]);
	assert_ptr_equal(unique_key(y, 3), &y[0]);
}

static void test_unique_index_that_misses_rows_is_no_key(void **state)
{
	const char *code[] = {"code"};
	struct unique list[] = {of(code, 1)};

	list[0].is_whole = false;
	assert_null(unique_key(list, 1));
	assert_null(unique_key(list, 0));
}

static void test_unique_is_what_was_planned(void **state)
{
	Synod__Definition__Field fields[COLUMNS], *f[COLUMNS];
	Synod__Definition__Table table;
	Synod__Definition__Side side;
	char post[] = "Post", tag[] = "tag", note[] = "note";
	char *columns[] = {post, tag, note};
	const struct connector_table planned = {.table = &table, .side = &side};
	const char *key[] = {"tag", "post"}, *other[] = {"tag", "note"};

	synod__definition__table__init(&table);
	synod__definition__side__init(&side);
	for (size_t i = 0; i < COLUMNS; i++) {
		synod__definition__field__init(&fields[i]);
		fields[i].is_key = i < 2;
		f[i] = &fields[i];
	}
	table.fields = f;
	side.columns = columns;
	table.n_fields = side.n_columns = COLUMNS;
	const struct unique good = of(key, 2), less = of(key, 1),
			    another = of(other, 2);
	assert_true(unique_is_planned(&good, &planned));
	assert_false(unique_is_planned(&less, &planned));
	assert_false(unique_is_planned(&another, &planned));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_unique_primary_key_comes_first),
		cmocka_unit_test(test_unique_all_sides_choose_alike),
		cmocka_unit_test(test_unique_index_that_misses_rows_is_no_key),
		cmocka_unit_test(test_unique_is_what_was_planned),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
