/* Which rows of a group have to keep their order. */
#include "connectors/bonds.h"

#include "base/arena.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* customer (id, mark) with a unique mark, and line (id, customer). */
enum { CUSTOMER = 1, LINE = 2, ROWS_MAX = 4 };

static const struct refs_key keys[] = {
	{.child_id = LINE,
	 .parent_id = CUSTOMER,
	 .parent = "customer",
	 .n = 1,
	 .columns = {"id"},
	 .fields = {1},
	 .parent_fields = {0}},
	{.child_id = CUSTOMER, .n = 1, .columns = {"mark"}, .fields = {1}},
};

struct made {
	struct arena arena;
	Synod__Definition__Field fields[2], *list[2];
	Synod__Definition__Table tables[3];
	struct connector_table of[3];
	struct apply_row rows[ROWS_MAX];
	struct apply_group g;
	struct bonds *bonds;
};

static void open_made(struct made *m)
{
	*m = (struct made){.g.rows = m->rows};
	arena_init(&m->arena, 1024);
	for (size_t i = 0; i < 2; i++) {
		synod__definition__field__init(&m->fields[i]);
		m->fields[i].is_key = i == 0;
		m->list[i] = &m->fields[i];
	}
	for (uint32_t i = 0; i < 3; i++) {
		synod__definition__table__init(&m->tables[i]);
		m->tables[i].id = i;
		m->tables[i].n_fields = 2;
		m->tables[i].fields = m->list;
		m->of[i].table = &m->tables[i];
	}
}

static struct bytes key_of_two(struct made *m, int64_t id, int64_t other)
{
	const struct value v[] = {int_value(id), int_value(other)};
	struct value_buf buf = {0};

	change_key(&buf, v, other ? 2 : 1);
	const struct bytes key = {arena_copy(&m->arena, buf.data, buf.len),
				  buf.len};
	value_buf_free(&buf);
	return key;
}

static struct bytes key_of(struct made *m, int64_t id)
{
	return key_of_two(m, id, 0);
}

static struct change *add(struct made *m, uint32_t table, enum change_op op,
			  int64_t id, int64_t other)
{
	struct apply_row *r = &m->rows[m->g.n++];
	struct value *v = arena_alloc(&m->arena, 2 * sizeof *v);

	v[0] = (struct value){.state = VALUE_SET, .type = VALUE_INT64};
	v[0].i64 = id;
	v[1] = v[0];
	v[1].i64 = other;
	r->table = &m->of[table];
	r->values = v;
	r->change = (struct change){.op = op,
				    .table_id = table,
				    .key = key_of(m, id),
				    .n_values = op == CHANGE_PUT ? 2 : 0};
	return &r->change;
}

/* Is the last row blocked by the first one? */
static void expect(struct made *m, bool is_blocked)
{
	struct bonds *b = bonds_new(&m->g, keys, 2);

	for (size_t i = 1; i + 1 < m->g.n; i++)
		bonds_done(b, i);
	assert_false(bonds_block(b, 0));
	assert_int_equal(bonds_block(b, m->g.n - 1), is_blocked);
	bonds_done(b, 0);
	assert_false(bonds_block(b, m->g.n - 1));
	bonds_free(b);
	arena_free(&m->arena);
}

static void test_a_parent_stays_until_it_was_referred_to(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, LINE, CHANGE_PUT, 1, 7);
	add(&m, CUSTOMER, CHANGE_DELETE, 7, 0);
	expect(&m, true);
	open_made(&m);
	add(&m, LINE, CHANGE_PUT, 1, 7);
	add(&m, CUSTOMER, CHANGE_MOVE, 8, 0)->old_key = key_of(&m, 7);
	expect(&m, true);
}

/* Another one may take the parent along: it waits as long as anything goes on
 * without it. */
static void test_what_is_taken_away_waits_for_all_that_refer(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, LINE, CHANGE_PUT, 1, 7);
	add(&m, CUSTOMER, CHANGE_DELETE, 8, 0);
	struct bonds *b = bonds_new(&m.g, keys, 2);
	assert_true(bonds_block(b, 1));
	bonds_loosen(b);
	assert_true(bonds_block(b, 1));
	bonds_loosen(b);
	assert_false(bonds_block(b, 1));
	bonds_free(b);
	arena_free(&m.arena);
}

/* Else the delete would take the new child along. */
static void test_a_child_of_the_next_parent_waits_for_the_delete(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, CUSTOMER, CHANGE_DELETE, 7, 0);
	add(&m, LINE, CHANGE_PUT, 1, 7);
	expect(&m, true);
}

/* Its key followed that of the parent, and nobody told. */
static void test_a_child_has_its_name_from_the_parent(void **state)
{
	struct made m;

	open_made(&m);
	m.fields[1].is_key = true;
	add(&m, CUSTOMER, CHANGE_MOVE, 8, 0)->old_key = key_of(&m, 7);
	add(&m, LINE, CHANGE_DELETE, 1, 8)->key = key_of_two(&m, 1, 8);
	expect(&m, true);
}

/* SQLite tells the child that went along before its parent. */
static void test_a_parent_passes_the_child_that_went_along(void **state)
{
	struct made m;

	open_made(&m);
	m.fields[1].is_key = true;
	add(&m, LINE, CHANGE_MOVE, 1, 8)->old_key = key_of_two(&m, 1, 7);
	m.rows[0].change.key = key_of_two(&m, 1, 8);
	add(&m, CUSTOMER, CHANGE_MOVE, 8, 0)->old_key = key_of(&m, 7);
	struct bonds *b = bonds_new(&m.g, keys, 2);
	assert_true(bonds_block(b, 1));
	bonds_loosen(b);
	assert_false(bonds_block(b, 1));
	bonds_free(b);
	arena_free(&m.arena);
}

/* It is to be found by the name that it has from the parent, whatever else the
 * parent waits for. */
static void test_a_child_goes_only_behind_its_parents_new_key(void **state)
{
	struct made m;

	open_made(&m);
	m.fields[1].is_key = true;
	add(&m, CUSTOMER, CHANGE_DELETE, 5, 0);
	add(&m, CUSTOMER, CHANGE_MOVE, 8, 0)->old_key = key_of(&m, 7);
	add(&m, LINE, CHANGE_DELETE, 1, 8)->key = key_of_two(&m, 1, 8);
	struct bonds *b = bonds_new(&m.g, keys, 2);
	for (int i = 0; i + 1 < BONDS_LOOSE; i++) {
		bonds_loosen(b);
		assert_true(bonds_block(b, 2));
	}
	assert_false(bonds_block(b, 1));
	bonds_free(b);
	arena_free(&m.arena);
}

static void test_a_parent_keeps_its_key_for_a_child_that_leaves(void **state)
{
	struct made m;

	open_made(&m);
	m.fields[1].is_key = true;
	add(&m, LINE, CHANGE_MOVE, 1, 9)->old_key = key_of_two(&m, 1, 7);
	m.rows[0].change.key = key_of_two(&m, 1, 9);
	add(&m, CUSTOMER, CHANGE_MOVE, 8, 0)->old_key = key_of(&m, 7);
	struct bonds *b = bonds_new(&m.g, keys, 2);
	for (int i = 0; i < BONDS_LOOSE; i++)
		bonds_loosen(b);
	assert_true(bonds_block(b, 1));
	bonds_free(b);
	arena_free(&m.arena);
}

static void test_children_of_one_parent_need_no_order(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, LINE, CHANGE_PUT, 1, 7);
	add(&m, LINE, CHANGE_PUT, 2, 7);
	expect(&m, false);
}

static void test_a_value_goes_from_row_to_row_in_order(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, CUSTOMER, CHANGE_PUT, 1, 5);
	add(&m, CUSTOMER, CHANGE_PUT, 2, 5);
	expect(&m, true);
	open_made(&m);
	add(&m, CUSTOMER, CHANGE_PUT, 1, 5);
	add(&m, CUSTOMER, CHANGE_PUT, 2, 6);
	expect(&m, false);
}

static void test_no_row_passes_the_end_of_a_table(void **state)
{
	struct made m;

	open_made(&m);
	add(&m, CUSTOMER, CHANGE_TRUNCATE, 0, 0)->key = (struct bytes){0};
	add(&m, CUSTOMER, CHANGE_PUT, 1, 1);
	expect(&m, true);
	open_made(&m);
	add(&m, LINE, CHANGE_PUT, 1, 1);
	add(&m, CUSTOMER, CHANGE_TRUNCATE, 0, 0)->key = (struct bytes){0};
	expect(&m, true);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_parent_stays_until_it_was_referred_to),
		cmocka_unit_test(
			test_what_is_taken_away_waits_for_all_that_refer),
		cmocka_unit_test(
			test_a_child_of_the_next_parent_waits_for_the_delete),
		cmocka_unit_test(test_a_child_has_its_name_from_the_parent),
		cmocka_unit_test(
			test_a_parent_passes_the_child_that_went_along),
		cmocka_unit_test(
			test_a_child_goes_only_behind_its_parents_new_key),
		cmocka_unit_test(
			test_a_parent_keeps_its_key_for_a_child_that_leaves),
		cmocka_unit_test(test_children_of_one_parent_need_no_order),
		cmocka_unit_test(test_a_value_goes_from_row_to_row_in_order),
		cmocka_unit_test(test_no_row_passes_the_end_of_a_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
