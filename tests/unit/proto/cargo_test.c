#include "proto/cargo.h"

#include <stdlib.h>
#include <string.h>

#include "proto/change.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { MOST = 64 };

static struct value text(const char *s, size_t len)
{
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = {(const uint8_t *)s, len}};
}

static void begin(struct change_writer *w)
{
	change_writer_init(w);
	w->apart_min = MOST;
	change_begin(w, TXN_LOCAL, 0);
}

static void add(struct change_writer *w, const struct value *values, uint32_t n,
		const struct value *before)
{
	uint8_t key[] = {18, 2};

	change_add(w, &(struct change_row){.op = CHANGE_PUT,
					   .table_id = 1,
					   .key = {key, sizeof key},
					   .values = values,
					   .n_values = n,
					   .before = before});
}

/* The only change of a writer that is done. */
static void read_one(const struct change_writer *w, struct change *c,
		     struct value *values)
{
	struct change_reader r;
	struct change_txn txn;

	change_reader_init(&r, value_buf_view(&w->buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	assert_int_equal(change_next(&r, c), 1);
	assert_int_equal(change_values(c, values), 0);
}

static void test_large_values_stand_apart(void **state)
{
	static char large[1000];
	const struct value row[] = {text("a", 1), text(large, sizeof large)};
	struct change_writer w;
	struct change c;
	struct value got[2];
	struct cargo name;

	begin(&w);
	add(&w, row, 2, NULL);
	assert_true(change_writer_bytes(&w) > sizeof large);
	change_end(&w);

	read_one(&w, &c, got);
	assert_true(value_equal(&got[0], &row[0]));
	assert_true(cargo_open(&got[1], &name));
	assert_int_equal(name.type, VALUE_TEXT);
	assert_int_equal(name.len, sizeof large);
	assert_int_equal(w.cargo.n, 1);
	assert_memory_equal(w.cargo.items[0].digest, name.digest,
			    FINGERPRINT_BYTES);
	assert_memory_equal(w.cargo.items[0].content->data, large,
			    sizeof large);
	assert_true(w.buf.len < MOST + VALUE_CARGO_BYTES);
	change_writer_free(&w);
}

static void test_a_name_equals_what_it_stands_for(void **state)
{
	char large[100], other[100];

	memset(large, 'a', sizeof large);
	memset(other, 'b', sizeof other);
	const struct value row[] = {text(large, sizeof large),
				    text(other, sizeof other)};
	struct value *names = cargo_take(NULL, row, 2, 10);

	assert_true(value_equal(&names[0], &row[0]));
	assert_true(value_equal(&row[0], &names[0]));
	assert_true(value_equal(&names[0], &names[0]));
	assert_false(value_equal(&names[0], &row[1]));
	assert_false(value_equal(&names[0], &names[1]));
	free(names);
}

/* None of them is large alone. */
static void test_many_values_stand_apart_together(void **state)
{
	enum { N = 100 };
	struct value row[N], got[N];
	struct change_writer w;
	struct change c;
	struct cargo name;

	for (size_t i = 0; i < N; i++)
		row[i] = text("xyz", 3);
	begin(&w);
	add(&w, row, N, NULL);
	change_end(&w);
	read_one(&w, &c, got);
	for (size_t i = 0; i < N; i++)
		assert_true(cargo_open(&got[i], &name));
	assert_int_equal(w.cargo.n, 1); /* they are all the same */
	change_writer_free(&w);
}

/* Of what a row was nobody needs more than to compare it. */
static void test_old_values_are_only_named(void **state)
{
	static char large[1000];
	const struct value was[] = {text(large, sizeof large)};
	const struct value now[] = {text("b", 1)};
	struct change_writer w;
	struct change c;
	struct value got[1];

	begin(&w);
	add(&w, now, 1, was);
	change_end(&w);
	read_one(&w, &c, got);
	assert_int_equal(change_before(&c, got), 0);
	assert_int_equal(got[0].type, VALUE_CARGO);
	assert_true(value_equal(&got[0], &was[0]));
	assert_int_equal(w.cargo.n, 0);
	change_writer_free(&w);
}

static void test_what_is_given_up_takes_nothing_along(void **state)
{
	char large[100], other[100];

	memset(large, 'a', sizeof large);
	memset(other, 'b', sizeof other);
	const struct value a = text(large, sizeof large);
	const struct value b = text(other, sizeof other);
	struct change_writer w;

	begin(&w);
	add(&w, &a, 1, NULL);
	change_end(&w);
	change_begin(&w, TXN_LOCAL, 0);
	add(&w, &b, 1, NULL);
	assert_true(change_txn_bytes(&w) < 2 * sizeof large);
	change_abort(&w);
	assert_int_equal(w.cargo.n, 1);
	assert_int_equal(w.cargo.bytes, sizeof large);
	change_writer_clear(&w);
	assert_int_equal(w.cargo.n, 0);
	assert_int_equal(w.apart_min, MOST);
	change_writer_free(&w);
}

static void test_a_bad_name_is_no_value(void **state)
{
	uint8_t name[1 + VALUE_CARGO_BYTES] = {16 + VALUE_CARGO, VALUE_TEXT, 1};
	struct value v;
	struct bytes all = {name, sizeof name};
	struct value_reader r = value_reader(all);

	assert_true(value_read(&r, &v));
	assert_int_equal(v.type, VALUE_CARGO);
	name[2] = 0; /* nothing is not large */
	r = value_reader(all);
	assert_false(value_read(&r, &v));
	name[2] = 1;
	name[1] = VALUE_INT64;
	r = value_reader(all);
	assert_false(value_read(&r, &v));
	name[1] = VALUE_TEXT;
	r = value_reader((struct bytes){name, sizeof name - 1});
	assert_false(value_read(&r, &v));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_large_values_stand_apart),
		cmocka_unit_test(test_a_name_equals_what_it_stands_for),
		cmocka_unit_test(test_many_values_stand_apart_together),
		cmocka_unit_test(test_old_values_are_only_named),
		cmocka_unit_test(test_what_is_given_up_takes_nothing_along),
		cmocka_unit_test(test_a_bad_name_is_no_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
