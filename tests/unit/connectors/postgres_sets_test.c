/* Rows of a group as sets: which stay apart, and in order. */
#include "connectors/postgres/sets.h"

#include <stdlib.h>

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { ROWS_MAX = 64, FILLERS = 20 };

/* A table (id, a); on the server it may have a column more. */
static struct rig {
	Synod__Definition__Field fields[2], *field_list[2];
	Synod__Definition__Table table;
	Synod__Definition__Side side;
	struct connector_table planned;
	struct schema_column columns[3];
	const struct schema_column *used[2];
	struct apply_target target;
	struct apply_handle h;
	struct apply_row rows[ROWS_MAX];
	struct value values[ROWS_MAX][2];
	struct value_buf keys[ROWS_MAX];
	size_t n;
	struct sets sets;
} rig;

static void open_rig(enum value_type key, size_t n_columns)
{
	rig = (struct rig){0};
	for (int i = 0; i < 2; i++) {
		synod__definition__field__init(&rig.fields[i]);
		rig.field_list[i] = &rig.fields[i];
		rig.fields[i].type = (uint32_t)(i ? VALUE_TEXT : key);
		rig.fields[i].is_key = i == 0;
		rig.used[i] = &rig.columns[i];
	}
	synod__definition__table__init(&rig.table);
	synod__definition__side__init(&rig.side);
	rig.table.id = 1;
	rig.table.fields = rig.field_list;
	rig.table.n_fields = 2;
	rig.planned = (struct connector_table){.table = &rig.table,
					       .side = &rig.side};
	for (size_t i = 0; i < 3; i++)
		rig.columns[i] =
			(struct schema_column){.name = i ? "a" : "id",
					       .type = i ? VALUE_TEXT : key,
					       .is_key = i == 0,
					       .is_exact = true,
					       .has_array = true};
	rig.target = (struct apply_target){
		.table = &rig.planned,
		.schema = {.columns = rig.columns, .n = n_columns},
		.columns = rig.used};
	pg_apply_sets_target(&rig.target);
	rig.h.targets = &rig.target;
	rig.h.setup.n_tables = 1;
	arena_init(&rig.h.arena, 4096);
}

static void close_rig(void)
{
	for (size_t i = 0; i < rig.n; i++)
		value_buf_free(&rig.keys[i]);
	arena_free(&rig.h.arena);
}

static void add(enum change_op op, struct value key, uint32_t n_values)
{
	size_t i = rig.n++;

	rig.values[i][0] = key;
	rig.values[i][1] = (struct value){.state = VALUE_SET,
					  .type = VALUE_TEXT,
					  .bytes = {(const uint8_t *)"x", 1}};
	change_key(&rig.keys[i], &key, 1);
	rig.rows[i] = (struct apply_row){
		.table = &rig.planned,
		.ordinal = (uint32_t)i,
		.values = rig.values[i],
		.change = {.op = op,
			   .table_id = 1,
			   .key = {rig.keys[i].data, rig.keys[i].len},
			   .n_values = n_values}};
}

static struct value decimal(const char *text)
{
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_DECIMAL,
			      .bytes = bytes_of(text)};
}

static void make_sets(void)
{
	const struct apply_group group = {.rows = rig.rows, .n = rig.n};

	assert_int_equal(pg_sets_make(&rig.h, &group, &rig.sets, NULL), 0);
}

/* The set where row i of the group stands, or -1: another one does for it. */
static int set_of(size_t i)
{
	for (size_t k = 0; k < rig.sets.n; k++)
		for (const struct sets_row *p = rig.sets.sets[k].first; p;
		     p = p->next)
			if (!p->is_gone &&
			    p->row->ordinal == rig.rows[i].ordinal)
				return (int)k;
	return -1;
}

static void add_fillers(void)
{
	for (int64_t i = 0; i < FILLERS; i++)
		add(CHANGE_PUT, int_value(100 + i), 2);
}

static void test_sets_delete_and_put_of_a_whole_row_are_a_put(void **state)
{
	open_rig(VALUE_INT64, 2);
	add_fillers();
	add(CHANGE_DELETE, int_value(1), 0);
	add(CHANGE_PUT, int_value(1), 2);
	make_sets();
	assert_int_equal(set_of(FILLERS), -1);
	assert_int_equal(set_of(FILLERS + 1), set_of(0));
	close_rig();
}

/* A column that is no field has its default again only when the row was
 * deleted: both are written, one behind the other. */
static void test_sets_delete_and_put_stay_two_where_columns_hide(void **state)
{
	open_rig(VALUE_INT64, 3);
	add_fillers();
	add(CHANGE_DELETE, int_value(1), 0);
	add(CHANGE_PUT, int_value(1), 2);
	make_sets();
	assert_true(set_of(FILLERS) >= 0);
	assert_true(set_of(FILLERS + 1) > set_of(FILLERS));
	close_rig();
}

static void test_sets_delete_and_put_stay_two_where_less_is_told(void **state)
{
	open_rig(VALUE_INT64, 2);
	add_fillers();
	add(CHANGE_DELETE, int_value(1), 0);
	add(CHANGE_PUT, int_value(1), 1);
	make_sets();
	assert_true(set_of(FILLERS) >= 0);
	assert_true(set_of(FILLERS + 1) > set_of(FILLERS));
	close_rig();
}

/* 1.0 and 1.00 are one row to the server and two to us: nothing passes. */
static void test_sets_rows_keep_their_order_of_keys_not_exact(void **state)
{
	static const char *const fillers[] = {
		"10", "11", "12", "13", "14", "15", "16", "17",
		"18", "19", "20", "21", "22", "23", "24", "25"};

	open_rig(VALUE_DECIMAL, 2);
	assert_false(rig.target.has_exact_key || rig.target.has_net);
	for (size_t i = 0; i < 16; i++)
		add(CHANGE_PUT, decimal(fillers[i]), 2);
	add(CHANGE_PUT, decimal("1.0"), 2);
	add(CHANGE_DELETE, decimal("1.00"), 0);
	add(CHANGE_PUT, decimal("1.000"), 2);
	make_sets();
	assert_int_equal(set_of(16), set_of(0));
	assert_true(set_of(17) > set_of(16));
	assert_true(set_of(18) > set_of(17));
	close_rig();
}

static void test_sets_rows_of_exact_keys_find_their_set(void **state)
{
	open_rig(VALUE_INT64, 2);
	assert_true(rig.target.has_exact_key && rig.target.has_net);
	add_fillers();
	add(CHANGE_DELETE, int_value(1), 0);
	add(CHANGE_PUT, int_value(2), 2);
	make_sets();
	assert_int_equal(set_of(FILLERS + 1), set_of(0));
	close_rig();
}

static void test_sets_follow_the_index(void **state)
{
	static const int64_t keys[] = {INT64_MAX, -3, 200, 0, INT64_MIN, 99};
	size_t n = sizeof keys / sizeof *keys;

	open_rig(VALUE_INT64, 2);
	add_fillers();
	for (size_t i = 0; i < n; i++)
		add(CHANGE_PUT, int_value(keys[i]), 2);
	add(CHANGE_PUT, int_value(100), 2); /* for the first of them */
	make_sets();
	assert_int_equal(rig.sets.n, 1);
	assert_int_equal(rig.sets.sets[0].n, FILLERS + n);
	size_t n_rows = 0;
	for (const struct sets_row *p = rig.sets.sets[0].first; p;
	     p = p->next, n_rows++)
		assert_true(!p->next || p->row->values[0].i64 <
						p->next->row->values[0].i64);
	assert_int_equal(n_rows, FILLERS + n);
	close_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_sets_delete_and_put_of_a_whole_row_are_a_put),
		cmocka_unit_test(
			test_sets_delete_and_put_stay_two_where_columns_hide),
		cmocka_unit_test(
			test_sets_delete_and_put_stay_two_where_less_is_told),
		cmocka_unit_test(
			test_sets_rows_keep_their_order_of_keys_not_exact),
		cmocka_unit_test(test_sets_rows_of_exact_keys_find_their_set),
		cmocka_unit_test(test_sets_follow_the_index),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
