/* Reading one table of a position agrees with reading all of them. */
#include "connectors/postgres/position.h"

#include <stdio.h>

#include "proto/delta.h"
#include "proto/limits.h"
#include "tests/unit/unit.h"

enum { TABLES = 5, ID_STEP = 100 };

static void write_position(bool has_leaves, struct value_buf *out)
{
	static const uint8_t key[] = {0x80, 0x00, 0xff};
	struct position p = {.has_leaves = has_leaves, .lsn = 77};

	for (uint32_t i = 1; i <= TABLES; i++) {
		struct position_table *t =
			position_add(&p.tables, i * ID_STEP, POSITION_LOADING);

		t->load = i;
		t->described = UINT32_MAX - i;
		t->shape.files = UINT64_MAX - i;
		t->shape.leaves = UINT64_MAX;
		if (i % 2)
			position_reach(t, (struct bytes){key, sizeof key});
	}
	pg_position_write(&p, out);
	pg_position_free(&p);
}

static void test_each_table_is_found_in_both_formats(void **state)
{
	(void)state;
	for (int has_leaves = 0; has_leaves < 2; has_leaves++) {
		struct value_buf buf = {0};

		write_position(has_leaves, &buf);
		for (uint32_t i = 1; i <= TABLES + 1; i++) {
			struct position p;

			assert_int_equal(
				pg_position_read_one(&p, value_buf_view(&buf),
						     i * ID_STEP),
				0);
			assert_int_equal(p.lsn, 77);
			assert_int_equal(p.tables.n, i <= TABLES);
			if (i <= TABLES) {
				assert_int_equal(p.tables.list->load, i);
				assert_int_equal(p.tables.list->described,
						 UINT32_MAX - i);
				assert_int_equal(p.tables.list->shape.files,
						 UINT64_MAX - i);
			}
			pg_position_free(&p);
		}
		value_buf_free(&buf);
	}
}

static void test_a_truncated_position_is_refused(void **state)
{
	struct value_buf buf = {0};
	struct position p;

	(void)state;
	write_position(true, &buf);
	for (size_t len = 1; len < buf.len; len++)
		assert_int_equal(
			pg_position_read_one(&p, (struct bytes){buf.data, len},
					     TABLES * ID_STEP),
			ERR_CORRUPT);
	value_buf_free(&buf);
}

/* -- many tables ----------------------------------------------------------- */
static size_t n_encoded, n_decoded;

static void write_counted(const struct position_table *t, struct value_buf *buf)
{
	n_encoded++;
	value_buf_varint(buf, t->id);
	value_buf_varint(buf, t->n_steps);
}

static int read_counted(struct value_reader *r, struct position_tables *p)
{
	const uint32_t id = (uint32_t)value_read_varint(r);

	n_decoded++;
	position_add(p, id, POSITION_LOADED)->n_steps = value_read_varint(r);
	return r->is_bad ? ERR_CORRUPT : 0;
}

static void test_a_commit_encodes_and_decodes_few_tables(void **state)
{
	static const struct position_codec codec = {write_counted,
						    read_counted};
	struct position_tables p = {.is_indexed = true};
	struct value_buf buf = {0};

	(void)state;
	for (uint32_t id = 1; id <= 1600; id++)
		position_add(&p, id, POSITION_LOADED);
	position_write_tables(&p, &codec, &buf);
	for (uint32_t id = 1; id <= 1600; id += 13) {
		struct position_tables found = {0};

		n_encoded = n_decoded = buf.len = 0;
		p.list[id - 1].n_steps = id;
		position_write_tables(&p, &codec, &buf);
		struct value_reader r = value_reader(value_buf_view(&buf));

		assert_int_equal(position_read_tables(&found, &codec, &r, id),
				 0);
		assert_int_equal(found.n, 1);
		assert_int_equal(found.list->n_steps, id);
		assert_in_range(n_encoded, 1, 32);
		assert_in_range(n_decoded, 1, 32);
		position_free(&found);
	}
	assert_true(position_is_settled(&p));
	position_put(&p, 777, POSITION_LOADING);
	assert_false(position_is_settled(&p));
	position_write_tables(&p, &codec, &buf);
	assert_false(position_is_settled(&p));
	position_free(&p);
	value_buf_free(&buf);
}

static void test_unordered_tables_survive_with_and_without_index(void **state)
{
	(void)state;
	for (int is_indexed = 0; is_indexed < 2; is_indexed++) {
		struct position p = {.tables.is_indexed = is_indexed}, q;
		struct value_buf buf = {0};

		for (uint32_t i = 1; i <= 100; i++)
			position_add(&p.tables, i * 37 % 101, POSITION_LOADED);
		pg_position_write(&p, &buf);
		position_drop(&p.tables, 0);
		buf.len = 0;
		pg_position_write(&p, &buf);
		const struct bytes b = value_buf_view(&buf);

		assert_int_equal(pg_position_read(&q, b, NULL), 0);
		assert_int_equal(q.tables.n, 99);
		assert_int_equal(q.tables.is_indexed, is_indexed);
		pg_position_free(&q);
		for (uint32_t id = 1; id <= 100; id++) {
			assert_int_equal(pg_position_read_one(&q, b, id), 0);
			assert_int_equal(q.tables.n, id != 37);
			pg_position_free(&q);
		}
		for (size_t len = 1; len < b.len; len++)
			assert_int_equal(
				pg_position_read(
					&q, (struct bytes){b.data, len}, NULL),
				ERR_CORRUPT);
		pg_position_free(&p);
		value_buf_free(&buf);
	}
}

/* Like a stored layout: 11 numbers, and then 40 columns. */
static void set_layout(struct position_table *t, uint64_t horizon)
{
	struct value_buf buf = {0};
	char name[32];

	for (int i = 0; i < 11; i++)
		value_buf_varint(&buf, i == 8 ? horizon : t->id);
	for (uint32_t i = 0; i < 40; i++) {
		(void)snprintf(name, sizeof name, "attribute_number_%u_%u", i,
			       t->id % 7);
		value_buf_bytes(&buf, bytes_of_text(name));
	}
	position_set_layout(t, value_buf_view(&buf));
	value_buf_free(&buf);
}

static struct position make_large_position(uint32_t n)
{
	struct position p = {.tables = {.is_indexed = true,
					.has_layouts = true,
					.is_compressed = true}};

	for (uint32_t id = 1; id <= n; id++) {
		struct position_table *t =
			position_add(&p.tables, id, POSITION_LOADED);

		if (id % 100) /* the others have no layout yet */
			set_layout(t, 1);
	}
	return p;
}

/* Writes p over `stored`, reads it back, and returns the size of the delta. */
static size_t store_position(const struct position *p, struct value_buf *stored)
{
	struct value_buf next = {0}, delta = {0};
	struct position q;

	pg_position_write(p, &next);
	delta_make(value_buf_view(stored), value_buf_view(&next), &delta);
	value_buf_free(stored);
	*stored = next;
	assert_int_equal(pg_position_read(&q, value_buf_view(stored), NULL), 0);
	assert_int_equal(q.tables.n, p->tables.n);
	for (size_t i = 0; i < q.tables.n; i++)
		assert_int_equal(
			bytes_compare(position_layout(&q.tables.list[i]),
				      position_layout(&p->tables.list[i])),
			0);
	pg_position_free(&q);
	const size_t len = delta.len;

	value_buf_free(&delta);
	return len;
}

static void test_the_layouts_of_many_tables_are_compressed(void **state)
{
	struct position p = make_large_position(LIMIT_TABLES), q;
	struct value_buf stored = {0};

	(void)state;
	store_position(&p, &stored);
	assert_in_range(stored.len, 1, LIMIT_ENTRY_BYTES / 8);
	assert_int_equal(pg_position_read_one(&q, value_buf_view(&stored), 77),
			 0);
	assert_int_equal(q.tables.list->id, 77);
	pg_position_free(&q);

	set_layout(&p.tables.list[1000], 2);
	assert_in_range(store_position(&p, &stored), 1, 32);
	set_layout(&p.tables.list[99], 1);
	assert_in_range(store_position(&p, &stored), 1, 4096);
	position_drop(&p.tables, 0);
	assert_in_range(store_position(&p, &stored), 1, stored.len / 8);

	p.tables.is_compressed = false;
	store_position(&p, &stored);
	assert_true(stored.len > LIMIT_ENTRY_BYTES / 2);
	pg_position_free(&p);
	value_buf_free(&stored);
}

static void test_truncated_groups_are_refused(void **state)
{
	struct position p = make_large_position(257), q;
	struct value_buf stored = {0};

	(void)state;
	store_position(&p, &stored);
	for (size_t len = 1; len < stored.len; len += 7)
		assert_int_equal(
			pg_position_read(&q, (struct bytes){stored.data, len},
					 NULL),
			ERR_CORRUPT);
	pg_position_free(&p);
	value_buf_free(&stored);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_table_is_found_in_both_formats),
		cmocka_unit_test(test_a_truncated_position_is_refused),
		cmocka_unit_test(test_a_commit_encodes_and_decodes_few_tables),
		cmocka_unit_test(
			test_unordered_tables_survive_with_and_without_index),
		cmocka_unit_test(
			test_the_layouts_of_many_tables_are_compressed),
		cmocka_unit_test(test_truncated_groups_are_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
