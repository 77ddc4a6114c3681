/* Very many rows in flight: what one entry costs does not depend on them. */
#include <string.h>

#include "cluster/core/ledger/row/row.h"
#include "ledger_pair.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { ROWS = 20000, IN_BATCH = 1000, WRITES_MAX = 16, TIDIES_MAX = 64 };

/* -- a kv that counts ------------------------------------------------------ */
static struct kv inner;
static size_t n_writes;

static void count_put(void *ctx, struct bytes key, struct bytes value)
{
	n_writes++;
	inner.put(ctx, key, value);
}

static void count_del(void *ctx, struct bytes key)
{
	n_writes++;
	inner.del(ctx, key);
}

static void count_writes(struct rig *r)
{
	inner = r->kv;
	r->kv.put = count_put;
	r->kv.del = count_del;
	n_writes = 0;
}

/* -- what happens ---------------------------------------------------------- */
static void put_many(struct rig *r)
{
	struct change_writer w;

	change_writer_init(&w);
	for (int64_t i = 0; i < ROWS; i++) {
		struct rig_row it = {
			.is_there = true, .key = i, .uid = i + 1, .note = 1};
		if (i % IN_BATCH == 0)
			change_begin(&w, TXN_LOCAL, 100);
		rig_change(&w, CHANGE_PUT, 1, &it);
		if (i % IN_BATCH != IN_BATCH - 1)
			continue;
		change_end(&w);
		assert_true(rig_batch(r, WEST, &w));
		change_writer_clear(&w);
	}
	change_writer_free(&w);
	assert_int_equal(figures(r).n_rows, ROWS);
}

static void truncate_table(struct rig *r, uint32_t id, int64_t stamp_us)
{
	struct rig_row none = {0};

	assert_true(rig_write(r, id, CHANGE_TRUNCATE, &none, stamp_us));
}

/* Until nothing is due, each with little work. */
static void tidy_all(struct rig *r, size_t writes_max)
{
	unsigned n = 0;

	for (; ledger_is_behind(&r->ledger); n++) {
		assert_in_range(n, 0, TIDIES_MAX);
		n_writes = 0;
		rig_tidy(r);
		assert_in_range(n_writes, 0, writes_max);
	}
	assert_in_range(n, 1, TIDIES_MAX);
}

/* -- tests ----------------------------------------------------------------- */
static void test_an_idle_ledger_gets_rid_of_what_was_seen(void **state)
{
	struct rig *r = *state;

	put_many(r);
	count_writes(r);
	echo(r, EAST, r->index);
	assert_in_range(figures(r).n_rows, 1, ROWS);
	tidy_all(r, 2 * (2048 + IN_BATCH));
	assert_int_equal(figures(r).n_rows, 0);
	rig_tidy(r);
	assert_false(ledger_is_behind(&r->ledger));
}

static void test_a_started_ledger_looks_whether_it_is_behind(void **state)
{
	struct rig *r = *state;

	put_many(r);
	echo(r, EAST, r->index);
	rig_reload(r);
	rig_tidy(r); /* the first entry behind a start */
	assert_true(ledger_is_behind(&r->ledger));
	tidy_all(r, SIZE_MAX);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_a_truncate_leaves_plain_rows_as_they_are(void **state)
{
	struct rig *r = *state;

	put_many(r);
	count_writes(r);
	truncate_table(r, WEST, 200);
	assert_in_range(n_writes, 1, WRITES_MAX);
	n_writes = 0;
	truncate_table(r, WEST, 300);
	assert_in_range(n_writes, 1, WRITES_MAX);
	echo(r, EAST, r->index);
	tidy_all(r, SIZE_MAX);
	assert_int_equal(figures(r).n_rows, 0);
	assert_int_equal(figures(r).n_conflicts, 0);
}

/* East has seen the row and not yet the TRUNCATE. */
static void test_a_row_in_front_of_a_truncate_is_a_delete(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;
	struct rig_row mine = {.is_there = true, .key = 7, .uid = 5, .note = 5};

	put_many(r);
	uint64_t before = r->index;
	truncate_table(r, WEST, 200);
	uint64_t emptied = r->index;
	rig_reload(r);
	echo(r, EAST, before);
	assert_true(rig_write(r, EAST, CHANGE_PUT, &mine, 150));
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_string_equal(conflict_kind_name(c.kind), "delete_update");
	assert_int_equal(c.a.index, emptied);
	assert_int_equal(c.a.connection_id, WEST);
	assert_false(ledger_next_conflict(&r->kv, c.id + 1, &c));
}

static void test_a_row_of_a_later_clock_is_judged_at_once(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 500);
	truncate_table(r, WEST, 100); /* its clock went back */
	put(r, EAST, 8, 400);
	struct ledger_conflict c = first_conflict(r);
	assert_true(c.a.stamp_us > 500); /* it descends from the row */
}

/* -- the order of the keys ------------------------------------------------- */
static void name_of(struct row_key *out, int64_t n)
{
	struct value v = int_value(n);
	struct value_buf key = {0};

	change_key(&key, &v, 1);
	row_key_of(out, 1, value_buf_view(&key));
	out->whole = (struct bytes){0};
	value_buf_free(&key);
}

static void test_rows_numbered_one_by_one_are_neighbours(void **state)
{
	struct row_key last, next;

	name_of(&last, 0);
	for (int64_t n = 1; n < 100000; n++, last = next) {
		name_of(&next, n);
		assert_true(bytes_compare(row_key_bytes(&last),
					  row_key_bytes(&next)) < 0);
	}
	for (unsigned bits = 17; bits < 63; bits++, last = next) {
		name_of(&next, (int64_t)1 << bits);
		assert_true(bytes_compare(row_key_bytes(&last),
					  row_key_bytes(&next)) < 0);
	}
	name_of(&next, -5);
	name_of(&last, 5);
	assert_true(bytes_compare(row_key_bytes(&last), row_key_bytes(&next)));
}

static void test_keys_of_other_types_and_lengths_have_names(void **state)
{
	uint8_t text[LIMIT_KEY_BYTES] = {0};
	struct value v[2] = {
		int_value(1 << 20),
		{.state = VALUE_SET, .type = VALUE_TEXT},
	};
	struct row_key name, last = {0};

	memset(text, 'x', sizeof text);
	for (size_t len = 0; len <= sizeof text; len++, last = name) {
		struct value_buf key = {0};
		v[1].bytes = (struct bytes){text, len};
		change_key(&key, v, 2);
		row_key_of(&name, 1, value_buf_view(&key));
		assert_in_range(name.len, ROW_KEY_HEAD + 1, LIMIT_KEY_BYTES);
		assert_true(bytes_compare(row_key_bytes(&last),
					  row_key_bytes(&name)));
		value_buf_free(&key);
	}
	assert_int_equal(name.len, ROW_KEY_HEAD + 16); /* its digest */
}

#define MANY_TEST(test) \
	cmocka_unit_test_setup_teardown(test, pair_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		MANY_TEST(test_an_idle_ledger_gets_rid_of_what_was_seen),
		MANY_TEST(test_a_started_ledger_looks_whether_it_is_behind),
		MANY_TEST(test_a_truncate_leaves_plain_rows_as_they_are),
		MANY_TEST(test_a_row_in_front_of_a_truncate_is_a_delete),
		MANY_TEST(test_a_row_of_a_later_clock_is_judged_at_once),
		cmocka_unit_test(test_rows_numbered_one_by_one_are_neighbours),
		cmocka_unit_test(
			test_keys_of_other_types_and_lengths_have_names),
	};
	return cmocka_run_group_tests_name("core.ledger_many", tests, NULL,
					   NULL);
}
