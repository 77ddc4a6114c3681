/* One source and two copies, which have its name in forms without a way back.
 */
#include "node/task/reconcile/compare/canonical.h"

#include "connectors/interface/connector.h"
#include "declare.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const struct connector any_kind;

enum { SIDES = 3 };

static void map_name(struct declare *d, Synod__Definition__Side *side,
		     const char *to)
{
	Synod__Definition__Mapping *m = arena_alloc(&d->arena, sizeof *m);

	synod__definition__mapping__init(m);
	m->field = 1;
	m->to = arena_strdup(&d->arena, to);
	m->type = VALUE_TEXT;
	side->mappings = arena_copy(&d->arena, &m, sizeof m);
	side->n_mappings = to[0] != '\0';
}

static uint64_t digest(struct canonical_form *a,
		       const struct compare_side *sides, size_t side,
		       const char *name)
{
	const struct value values[] = {int_value(1), text_value(name)};
	struct reader_row row = {.values = values, .n_values = 2};
	struct value_buf buf = {0};

	canonical_row(a, side, &row);
	uint64_t out = compare_digest(sides[side].table->table, &row, &buf);
	value_buf_free(&buf);
	return out;
}

/* How many copies differ from a source that has "Ann". */
static int count_differing(const char *const to[2], const char *const has[2])
{
	static const char *const names[] = {"crm", "one", "two"};
	struct connector_table tables[SIDES];
	struct compare_side sides[SIDES];
	struct canonical_form *a = NULL;
	struct declare d;
	int n = 0;

	declare_init(&d);
	for (uint32_t i = 0; i < SIDES; i++)
		declare_connection(&d, i + 1, names[i]);
	Synod__Definition__Sync *sync = declare_sync(
		&d, 1, "s", catalog_bit(1) | catalog_bit(2) | catalog_bit(3),
		false);
	Synod__Definition__Table *t = declare_table(&d, sync, 7, "customer");
	map_name(&d, t->sides[1], to[0]);
	map_name(&d, t->sides[2], to[1]);
	struct catalog *catalog = catalog_of(&d.d);
	assert_non_null(catalog);
	const struct task_spec spec = {.catalog = catalog};
	for (uint32_t i = 0; i < SIDES; i++) {
		tables[i] = (struct connector_table){.table = t,
						     .side = t->sides[i]};
		sides[i] = (struct compare_side){
			.connector = &any_kind,
			.table = &tables[i],
			.target.connection =
				catalog_connection(catalog, i + 1)};
	}
	assert_int_equal(canonical_new(&spec, sides, SIDES, &a, NULL), 0);
	for (size_t i = 1; i < SIDES; i++)
		n += digest(a, sides, i, has[i - 1]) !=
		     digest(a, sides, 0, "Ann");
	canonical_free(a);
	catalog_free(catalog);
	declare_free(&d);
	return n;
}
#define TWO(a, b) ((const char *const[]){a, b})

/* Of a row that is "Ann" at the source, and "Ann!" in the copy. */
static uint64_t digest_field(struct canonical_form *a,
			     const Synod__Definition__Table *t, size_t side,
			     size_t field)
{
	const struct value values[] = {
		int_value(1),
		{.state = VALUE_SET,
		 .type = VALUE_TEXT,
		 .bytes = {(const uint8_t *)"Ann!", side ? 4 : 3}}};
	struct reader_row row = {.values = values, .n_values = 2};
	struct value_buf buf = {0};

	canonical_row(a, side, &row);
	uint64_t out = compare_digest_value(t->fields[field],
					    &row.values[field], &buf);
	value_buf_free(&buf);
	return out;
}

static void test_a_copy_is_taken_as_it_is(void **state)
{
	const char *const *both = TWO("v .. '!'", "v .. '!'");
	const char *const *one = TWO("v .. '!'", "");

	assert_int_equal(count_differing(both, TWO("Ann!", "Ann!")), 0);
	assert_int_equal(count_differing(both, TWO("Ann!", "Ann")), 1);
	assert_int_equal(count_differing(one, TWO("Ann!", "Ann")), 0);
	assert_int_equal(count_differing(one, TWO("Bob!", "Ann!")), 2);
	assert_int_equal(
		count_differing(TWO("lower(v)", ""), TWO("Ann", "Ann")), 1);
}

static void test_different_forms_are_no_difference(void **state)
{
	assert_int_equal(
		count_differing(TWO("v .. '!'", "mask(v)"), TWO("Ann!", "***")),
		0);
}

static void test_a_field_that_fails_leaves_the_others_alike(void **state)
{
	struct connector_table tables[2];
	struct compare_side sides[2];
	struct canonical_form *a = NULL;
	struct declare d;

	declare_init(&d);
	declare_connection(&d, 1, "crm");
	declare_connection(&d, 2, "one");
	Synod__Definition__Sync *sync = declare_sync(
		&d, 1, "s", catalog_bit(1) | catalog_bit(2), false);
	Synod__Definition__Table *t = declare_table(&d, sync, 7, "customer");
	map_name(&d, t->sides[1], "error('no')");
	Synod__Definition__Mapping *both[] = {t->sides[1]->mappings[0], NULL};
	both[0]->field = 0;
	map_name(&d, t->sides[1], "v .. '!'");
	both[1] = t->sides[1]->mappings[0];
	struct catalog *catalog = catalog_of(&d.d);
	t->sides[1]->mappings = both;
	t->sides[1]->n_mappings = 2;
	const struct task_spec spec = {.catalog = catalog};
	for (uint32_t i = 0; i < 2; i++) {
		tables[i] = (struct connector_table){.table = t,
						     .side = t->sides[i]};
		sides[i] = (struct compare_side){
			.connector = &any_kind,
			.table = &tables[i],
			.target.connection =
				catalog_connection(catalog, i + 1)};
	}
	assert_int_equal(canonical_new(&spec, sides, 2, &a, NULL), 0);

	assert_int_not_equal(digest_field(a, t, 0, 0),
			     digest_field(a, t, 1, 0));
	assert_int_equal(digest_field(a, t, 0, 1), digest_field(a, t, 1, 1));

	canonical_free(a);
	catalog_free(catalog);
	declare_free(&d);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_copy_is_taken_as_it_is),
		cmocka_unit_test(test_different_forms_are_no_difference),
		cmocka_unit_test(
			test_a_field_that_fails_leaves_the_others_alike),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
