/* Which rows of a group belong together. */
#include "connectors/bundles.h"

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { ROWS = 6, FIELDS = 3 };

/* line(id, entry, amount) */
struct fixture {
	Synod__Definition__Table table;
	struct connector_table side;
	struct value values[ROWS][FIELDS];
	struct apply_row rows[ROWS];
	struct apply_group g;
};

static void begin(struct fixture *f, const int64_t entries[ROWS])
{
	synod__definition__table__init(&f->table);
	f->table.id = 1;
	f->side = (struct connector_table){.table = &f->table};
	for (size_t i = 0; i < ROWS; i++) {
		const int64_t row[FIELDS] = {(int64_t)i, entries[i], 7};
		for (size_t j = 0; j < FIELDS; j++)
			f->values[i][j] = int_value(row[j]);
		f->rows[i] = (struct apply_row){
			.table = &f->side,
			.change = {.op = CHANGE_READ, .n_values = FIELDS},
			.values = f->values[i]};
	}
	f->g = (struct apply_group){.rows = f->rows, .n = ROWS};
}

static void expect(const struct bundles *b, const size_t of[ROWS])
{
	for (size_t i = 0; i < ROWS; i++)
		assert_int_equal(b->of[i], of[i]);
}

static void test_rows_of_a_transaction_are_one(void **state)
{
	struct fixture f;
	struct bundles b;

	begin(&f, (const int64_t[]){1, 2, 3, 4, 5, 6});
	for (uint32_t i = 0; i < ROWS; i++)
		f.rows[i].txn = 1 + i % 2;
	bundles_init(&b, &f.g, NULL, 0);
	assert_true(b.is_sure);
	assert_true(bundles_next(&b));
	assert_int_equal(b.n, 2);
	expect(&b, (const size_t[]){0, 1, 0, 1, 0, 1});
	assert_false(bundles_next(&b));
	bundles_clear(&b);
}

/* The column that ties fewer rows comes first; one that ties none, never. */
static void test_rows_that_were_read_share_a_value(void **state)
{
	struct fixture f;
	struct bundles b;

	begin(&f, (const int64_t[]){9, 9, 8, 8, 9, 5});
	bundles_init(&b, &f.g, NULL, 0);
	assert_false(b.is_sure);
	assert_true(bundles_next(&b));
	assert_int_equal(b.n, 3);
	expect(&b, (const size_t[]){0, 0, 1, 1, 0, 2});
	assert_true(bundles_next(&b));
	assert_int_equal(b.n, 1);
	assert_false(bundles_next(&b));
	bundles_clear(&b);
}

/* A row and what refers to it, in whatever columns. */
static void test_rows_that_refer_to_one_are_tied_to_it(void **state)
{
	const struct refs_key key = {.child_id = 1,
				     .parent_id = 2,
				     .parent = "entry",
				     .n = 1,
				     .columns = {"id"},
				     .fields = {1},
				     .parent_fields = {0}};
	Synod__Definition__Table entry;
	const struct connector_table entries = {.table = &entry};
	struct fixture f;
	struct bundles b;

	begin(&f, (const int64_t[]){4, 4, 5, 5, 0, 0});
	synod__definition__table__init(&entry);
	entry.id = 2;
	for (size_t i = 4; i < ROWS; i++) {
		f.rows[i].table = &entries;
		f.values[i][2].i64 = (int64_t)i; /* ties nothing */
	}
	bundles_init(&b, &f.g, &key, 1);
	bool is_found = false;
	while (bundles_next(&b))
		is_found |= b.n == 2 && b.of[0] == b.of[4] &&
			    b.of[2] == b.of[5] && b.of[0] != b.of[2];
	assert_true(is_found);
	bundles_clear(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_of_a_transaction_are_one),
		cmocka_unit_test(test_rows_that_were_read_share_a_value),
		cmocka_unit_test(test_rows_that_refer_to_one_are_tied_to_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
