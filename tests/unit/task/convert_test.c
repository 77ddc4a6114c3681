#include "node/task/convert.h"

#include <stdlib.h>

#include "connectors/common/table/mapping.h"
#include "connectors/interface/connector.h"
#include "declare.h"
#include "node/task/reconcile/compare/canonical.h"
#include "node/task/reconcile/compare/compare_row.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static const struct connector any_kind;

/* crm has status 'A' or 'I', shop a boolean. */
struct fixture {
	struct declare declare;
	struct catalog *catalog;
	struct task_spec spec;
	struct connector_table tables[2]; /* crm, shop */
	struct convert *convert;          /* of shop */
	struct arena arena;
	struct err e;
};

static const struct value one = {
	.state = VALUE_SET, .type = VALUE_INT64, .i64 = 1};
static const struct value yes = {
	.state = VALUE_SET, .type = VALUE_BOOL, .boolean = true};

static void map_status(struct fixture *f, Synod__Definition__Side *side)
{
	static char to[] = "assert(v ~= 'X', 'no such status') and v == 'A'";
	static char from[] = "v and 'A' or error('it is false')";
	struct arena *arena = &f->declare.arena;
	Synod__Definition__Mapping *m = arena_alloc(arena, sizeof *m);

	synod__definition__mapping__init(m);
	m->field = 1;
	m->to = to;
	m->from = from;
	m->type = VALUE_BOOL;
	side->mappings = arena_copy(arena, &m, sizeof m);
	side->n_mappings = 1;
}

static int setup(void **state)
{
	struct fixture *f = mem_zero(1, sizeof *f);

	declare_init(&f->declare);
	arena_init(&f->arena, 4096);
	declare_connection(&f->declare, 1, "crm");
	declare_connection(&f->declare, 2, "shop");
	Synod__Definition__Sync *sync =
		declare_sync(&f->declare, 1, "customers",
			     catalog_bit(1) | catalog_bit(2), true);
	Synod__Definition__Table *t =
		declare_table(&f->declare, sync, 7, "customer");
	map_status(f, t->sides[1]);
	f->catalog = catalog_of(&f->declare.d);
	assert_non_null(f->catalog);
	const struct catalog_table *found = catalog_table(f->catalog, 7);
	for (uint32_t i = 0; i < 2; i++) {
		const Synod__Definition__Side *s = catalog_side(found, i + 1);
		f->tables[i] = (struct connector_table){
			.table = mapping_table(found->table, s, &f->arena),
			.side = s};
	}
	f->spec.catalog = f->catalog;
	f->spec.target.connection = catalog_connection(f->catalog, 2);
	assert_int_equal(
		convert_new(&f->spec, &f->tables[1], 1, &f->convert, &f->e), 0);
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	convert_free(f->convert);
	catalog_free(f->catalog);
	declare_free(&f->declare);
	arena_free(&f->arena);
	free(f);
	return 0;
}

static int convert(struct fixture *f, enum convert_way way,
		   const struct value *status, struct value *out)
{
	const struct value values[] = {one, *status}, *got = NULL;
	const struct convert_row row = {
		.table_id = 7, .values = values, .n = 2, .arena = &f->arena};
	int rc = convert_values(f->convert, way, &row, &got, &f->e);

	if (rc)
		return rc;
	assert_true(value_equal(&got[0], &one));
	*out = got[1];
	return 0;
}

static void test_convert_goes_both_ways(void **state)
{
	struct fixture *f = *state;
	struct value a = text_value("A"), out;
	struct value untold = {.state = VALUE_UNCHANGED};

	assert_int_equal(f->tables[0].table->fields[1]->type, VALUE_TEXT);
	assert_int_equal(f->tables[1].table->fields[1]->type, VALUE_BOOL);
	assert_int_equal(convert(f, CONVERT_TO_SIDE, &a, &out), 0);
	assert_true(value_equal(&out, &yes));
	assert_int_equal(convert(f, CONVERT_TO_LOG, &yes, &out), 0);
	assert_true(value_equal(&out, &a));
	assert_int_equal(convert(f, CONVERT_TO_SIDE, &untold, &out), 0);
	assert_int_equal(out.state, VALUE_UNCHANGED);
}

static void test_convert_names_what_failed(void **state)
{
	struct fixture *f = *state;
	struct value x = text_value("X"), out;

	assert_int_equal(convert(f, CONVERT_TO_SIDE, &x, &out), ERR_DATA);
	assert_string_equal(f->e.text, "to_shop of name: no such status");
}

static void write_rows(struct change_writer *w, const struct value *second)
{
	struct value_buf key = {0};
	const struct value first[] = {one, yes}, then[] = {one, *second};
	struct change_row row = {
		.op = CHANGE_PUT, .table_id = 7, .n_values = 2};

	change_key(&key, &one, 1);
	row.key = value_buf_view(&key);
	change_writer_init(w);
	change_echo(w, 5, 9);
	change_begin(w, TXN_LOCAL, 11);
	row.values = first;
	row.is_insert = true;
	change_add(w, &row);
	row.values = then;
	row.is_insert = false;
	row.before = first;
	change_add(w, &row);
	change_end(w);
	value_buf_free(&key);
}

static void test_convert_writes_changes_anew(void **state)
{
	struct fixture *f = *state;
	struct change_writer w;
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	struct value values[2], a = text_value("A");
	uint32_t table_id = 0;

	write_rows(&w, &yes);
	assert_int_equal(convert_changes(f->convert, &w, &table_id, &f->e), 0);
	change_reader_init(&r, value_buf_view(&w.buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(txn.applied_index, 9);
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(txn.stamp_us, 11);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(change_next(&r, &c), 1);
		assert_int_equal(c.is_insert, i == 0);
		assert_int_equal(c.has_before, i == 1);
		assert_int_equal(change_values(&c, values), 0);
		assert_true(value_equal(&values[1], &a));
	}
	assert_int_equal(change_next_txn(&r, &txn), 0);
	change_writer_free(&w);
}

static void test_old_row_is_converted_or_withheld(void **state)
{
	struct fixture *f = *state;
	struct value old[] = {one, text_value("A")};
	const struct convert_row row = {
		.table_id = 7, .values = old, .n = 2, .arena = &f->arena};

	assert_true(value_equal(&convert_old(f->convert, &row)[1], &yes));
	old[1] = text_value("X");
	assert_int_equal(convert_old(f->convert, &row)[1].state, VALUE_ABSENT);
	assert_true(value_equal(&convert_old(f->convert, &row)[0], &one));
}

static struct value converted_before(struct fixture *f, const char *was)
{
	const struct value now[] = {one, text_value("I")};
	struct value before[] = {one, text_value(was)};
	struct value_buf key = {0}, buf = {0};
	struct change c;

	change_key(&key, &one, 1);
	change_encode(&buf, &(struct change_row){
				    .op = CHANGE_PUT,
				    .table_id = 7,
				    .key = value_buf_end(&key, &f->arena),
				    .values = now,
				    .n_values = 2,
				    .before = before});
	assert_int_equal(change_decode(value_buf_end(&buf, &f->arena), &c), 0);
	convert_before(f->convert, &c, &f->arena);
	assert_int_equal(change_before(&c, before), 0);
	return before[1];
}

static void test_changed_values_are_converted_or_withheld(void **state)
{
	const struct value was = converted_before(*state, "A");

	assert_true(value_equal(&was, &yes));
	assert_int_equal(converted_before(*state, "X").state, VALUE_ABSENT);
}

static void test_old_row_enters_the_log_converted(void **state)
{
	struct fixture *f = *state;
	const struct value old[] = {one, yes}, a = text_value("A");
	struct value_buf key = {0};
	struct origin_reader origins;
	struct change_writer w;
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	struct value v;
	uint32_t table_id = 0;

	change_key(&key, &one, 1);
	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 11);
	change_add(&w,
		   &(struct change_row){.op = CHANGE_DELETE,
					.table_id = 7,
					.key = value_buf_end(&key, &f->arena),
					.is_event = true,
					.old = old,
					.n_old = 2});
	change_end(&w);

	assert_int_equal(convert_changes(f->convert, &w, &table_id, &f->e), 0);

	change_reader_again(&r, &origins, &w);
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(change_next(&r, &c), 1);
	struct value_reader in = value_reader(c.origin->old);
	assert_true(value_read(&in, &v) && value_read(&in, &v));
	assert_true(value_equal(&v, &a));
	change_writer_free(&w);
}

static void test_convert_leaves_changes_when_one_fails(void **state)
{
	struct fixture *f = *state;
	struct value no = yes;
	struct change_writer w;
	uint32_t table_id = 0;

	no.boolean = false;
	write_rows(&w, &no);
	size_t len = w.buf.len;
	assert_int_equal(convert_changes(f->convert, &w, &table_id, &f->e),
			 ERR_DATA);
	assert_int_equal(table_id, 7);
	assert_contains(f->e.text, "from_shop of name: ");
	assert_int_equal(w.buf.len, len);
	change_writer_free(&w);
}

static uint64_t digest(struct fixture *f, struct canonical_form *a, size_t side,
		       struct value status)
{
	const struct value values[] = {one, status};
	struct reader_row row = {.values = values, .n_values = 2};
	struct value_buf buf = {0};

	canonical_row(a, side, &row);
	uint64_t found = compare_digest(f->tables[side].table, &row, &buf);
	value_buf_free(&buf);
	return found;
}

static void test_rows_are_alike_when_no_side_can_tell(void **state)
{
	struct fixture *f = *state;
	const struct compare_side sides[] = {
		{.connector = &any_kind,
		 .table = &f->tables[0],
		 .target.connection = catalog_connection(f->catalog, 1)},
		{.connector = &any_kind,
		 .table = &f->tables[1],
		 .target.connection = catalog_connection(f->catalog, 2)}};
	struct canonical_form *a = NULL;

	assert_int_equal(canonical_new(&f->spec, sides, 2, &a, &f->e), 0);
	uint64_t shop = digest(f, a, 1, yes);
	assert_true(digest(f, a, 0, text_value("A")) == shop);
	assert_true(digest(f, a, 0, text_value("I")) != shop);
	assert_true(digest(f, a, 0, text_value("I")) ==
		    digest(f, a, 0, text_value("J")));
	canonical_free(a);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_convert_goes_both_ways),
		TEST(test_convert_names_what_failed),
		TEST(test_convert_writes_changes_anew),
		TEST(test_old_row_is_converted_or_withheld),
		TEST(test_changed_values_are_converted_or_withheld),
		TEST(test_old_row_enters_the_log_converted),
		TEST(test_convert_leaves_changes_when_one_fails),
		TEST(test_rows_are_alike_when_no_side_can_tell),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
