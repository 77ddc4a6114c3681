/* Random changes, rollbacks, failovers and rewrites of an Iceberg table,
 * against an array. SYNOD_SEED repeats a run. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "connectors/iceberg/changes.h"
#include "connectors/iceberg/compact.h"
#include "connectors/iceberg/deletes.h"
#include "connectors/iceberg/scan.h"
#include "tests/unit/connectors/iceberg_rig.h"
#include "tests/unit/unit.h"

enum { KEYS = 60, ROUNDS = 60, CALL_ROWS = 40, COLUMNS = 3 };

/* With a key, each key has `n` of 0 or 1 rows. Without, it has any number of
 * identical ones. */
struct model_row {
	int64_t n, small, large;
};

struct model {
	struct model_row rows[KEYS];
};

struct trial {
	struct iceberg_rig rig;
	struct ice_changes changes;
	struct rng rng;
	struct arena arena;
	struct model committed, now;
	struct apply_row rows[2 * CALL_ROWS];
	size_t n;
	bool has_key;
};

static struct value integer(int64_t n)
{
	return (struct value){VALUE_SET, VALUE_INT64, .i64 = n};
}

/* Half of the keys are negative, to test their order. */
static struct value key_value(size_t key)
{
	return integer((int64_t)key - KEYS / 2);
}

static struct bytes encode_key(struct trial *t, size_t key)
{
	const struct value v = key_value(key);
	struct value_buf buf = {0};

	change_key(&buf, &v, 1);
	return value_buf_end(&buf, &t->arena);
}

static struct apply_row *add_row(struct trial *t, enum change_op op, size_t key)
{
	const struct model_row *m = &t->now.rows[key];
	struct value *values = arena_zero(&t->arena, COLUMNS, sizeof *values);
	struct apply_row *row = &t->rows[t->n++];

	values[0] = key_value(key);
	values[1] = integer(m->small);
	values[2] = op == CHANGE_PATCH || op == CHANGE_MOVE
			    ? (struct value){.state = VALUE_UNCHANGED}
			    : integer(m->large);
	*row = (struct apply_row){
		&t->rig.of,
		{.op = op, .key = encode_key(t, key), .n_values = COLUMNS},
		.values = values};
	return row;
}

static void change_key_of(struct trial *t, size_t from, size_t to)
{
	const bool is_move = rng_chance(&t->rng, 0.5);

	t->now.rows[to] = t->now.rows[from];
	t->now.rows[from].n = 0;
	if (!is_move)
		add_row(t, CHANGE_DELETE, from)->change.is_key_changed = true;
	add_row(t, is_move ? CHANGE_MOVE : CHANGE_PATCH, to)->change.old_key =
		encode_key(t, from);
}

static void draw_keyed_change(struct trial *t, size_t key)
{
	const size_t other = rng_below(&t->rng, KEYS);
	const uint64_t kind = rng_below(&t->rng, 5);
	struct model_row *m = &t->now.rows[key];

	m->small = rng_range(&t->rng, 0, 1000);
	if (kind == 0) {
		m->n = 0;
		add_row(t, CHANGE_DELETE, key);
	} else if (kind == 1) {
		add_row(t, CHANGE_PATCH, key)->change.is_early = !m->n;
	} else if (kind == 2 && m->n && !t->now.rows[other].n) {
		change_key_of(t, key, other);
	} else {
		m->n = 1;
		m->large = rng_range(&t->rng, 0, 1000);
		add_row(t, CHANGE_PUT, key);
	}
}

static void draw_change(struct trial *t)
{
	const size_t key = rng_below(&t->rng, KEYS);
	struct model_row *m = &t->now.rows[key];

	if (rng_chance(&t->rng, 0.002)) {
		t->now = (struct model){0};
		add_row(t, CHANGE_TRUNCATE, key);
	} else if (t->has_key) {
		draw_keyed_change(t, key);
	} else {
		const bool deletes = m->n && rng_chance(&t->rng, 0.5);

		m->n += deletes ? -1 : 1;
		add_row(t, deletes ? CHANGE_DELETE : CHANGE_PUT, key);
	}
}

static size_t submit(struct trial *t)
{
	size_t places[2 * CALL_ROWS];
	struct apply_rejects rejects = {0};
	struct err e = {0};

	for (size_t i = 0; i < t->n; i++)
		places[i] = i;
	assert_int_equal(
		ice_changes_add(&t->changes,
				&(struct ice_run){&t->rig.table.plan.binding,
						  t->rows, places, t->n},
				&rejects, &e),
		0);
	const size_t n_rejected = rejects.n;

	apply_rejects_clear(&rejects);
	arena_clear(&t->arena);
	t->n = 0;
	return n_rejected;
}

static void assert_stored_rows(struct trial *t)
{
	struct ice_table *table = &t->rig.table;
	struct ice_scan scan = ice_scan_of_rows(table);
	int64_t counts[KEYS] = {0};
	struct err e = {0};

	for (size_t i = 0; i < table->files.n; i++) {
		if (table->files.list[i]->content != ICE_DATA)
			continue;
		assert_int_equal(ice_scan_open(&scan, table->files.list[i], &e),
				 0);
		while (ice_scan_next_live(&scan, &e) > 0) {
			const int64_t key = scan.row[0].i64 + KEYS / 2;

			counts[key]++;
			assert_int_equal(scan.row[1].i64,
					 t->now.rows[key].small);
			assert_int_equal(scan.row[2].i64,
					 t->now.rows[key].large);
		}
	}
	ice_scan_close(&scan);
	assert_int_equal(e.code, 0);
	for (size_t key = 0; key < KEYS; key++)
		assert_int_equal(counts[key], t->now.rows[key].n);
}

static void run_group(struct trial *t)
{
	struct ice_table *table = &t->rig.table;
	struct err e = {0};

	do {
		for (uint64_t n = rng_below(&t->rng, CALL_ROWS); n; n--)
			draw_change(t);
		assert_int_equal(submit(t), 0);
		if (rng_chance(&t->rng, 0.5))
			assert_int_equal(ice_changes_flush(&t->changes, &e), 0);
	} while (rng_chance(&t->rng, 0.5));
	if (rng_chance(&t->rng, 0.2)) {
		ice_changes_discard(&t->changes);
		ice_files_roll_back(table);
		assert_int_equal(ice_deletes_load(table, &e), 0);
		t->now = t->committed;
		return;
	}
	assert_int_equal(ice_changes_flush(&t->changes, &e), 0);
	if (rng_chance(&t->rng, 0.2))
		assert_int_equal(
			ice_compact_rewrite(table, ICE_REWRITE_DELETED, &e), 0);
	iceberg_rig_commit(&t->rig);
	t->committed = t->now;
}

static void open_trial(struct trial *t, bool has_key, const char *partition_by)
{
	const char *text = getenv("SYNOD_SEED");
	uint64_t seed = text ? strtoull(text, NULL, 10) : 0;

	if (!text)
		rng_entropy(&seed, sizeof seed);
	printf("SYNOD_SEED=%" PRIu64 "\n", seed);
	*t = (struct trial){.has_key = has_key, .changes.table = &t->rig.table};
	rng_init(&t->rng, seed);
	arena_init(&t->arena, 4096);
	iceberg_rig_open(&t->rig, partition_by);
	iceberg_rig_add_field(&t->rig, "id", VALUE_INT64)->is_key = has_key;
	iceberg_rig_add_field(&t->rig, "small", VALUE_INT64);
	iceberg_rig_add_field(&t->rig, "large", VALUE_INT64);
	iceberg_rig_follow_schema(&t->rig, false);
}

static void close_trial(struct trial *t)
{
	ice_changes_discard(&t->changes);
	iceberg_rig_close(&t->rig);
	arena_free(&t->arena);
}

static void run_trial(bool has_key, const char *partition_by)
{
	struct trial t;

	open_trial(&t, has_key, partition_by);
	for (int round = 0; round < ROUNDS; round++) {
		run_group(&t);
		if (rng_chance(&t.rng, 0.3))
			iceberg_rig_reopen(&t.rig);
		assert_stored_rows(&t);
	}
	close_trial(&t);
}

static void test_a_table_has_the_last_state_of_each_key(void **state)
{
	run_trial(true, "");
}

static void test_rows_move_between_partitions(void **state)
{
	run_trial(true, "item: bucket(3, small)");
}

static void test_a_table_without_a_key_counts_its_rows(void **state)
{
	run_trial(false, "item: truncate(25, id)");
}

static void test_an_update_that_lacks_values_needs_its_row(void **state)
{
	struct trial t;

	open_trial(&t, true, "");
	add_row(&t, CHANGE_PATCH, 7);

	assert_int_equal(submit(&t), 1);
	close_trial(&t);
}

static void test_rows_in_key_order_build_no_index(void **state)
{
	struct trial t;
	struct err e = {0};

	open_trial(&t, true, "");
	for (size_t key = 0; key < KEYS; key++) {
		add_row(&t, CHANGE_READ, key);
		assert_int_equal(submit(&t), 0);
		if (key % 10 == 9)
			assert_int_equal(ice_changes_flush(&t.changes, &e), 0);
	}

	assert_int_equal(t.rig.table.files.n, KEYS / 10);
	assert_int_equal(t.rig.session.index_bytes, 0);
	close_trial(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_table_has_the_last_state_of_each_key),
		cmocka_unit_test(test_rows_move_between_partitions),
		cmocka_unit_test(test_a_table_without_a_key_counts_its_rows),
		cmocka_unit_test(
			test_an_update_that_lacks_values_needs_its_row),
		cmocka_unit_test(test_rows_in_key_order_build_no_index),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
