/* The isolation of rejected rows against a small database that checks each row
 * at once. notation.h explains the histories; a payload violates a CHECK
 * constraint. */
#include <stdio.h>

#include "connectors/common/planner/isolate.h"
#include "connectors/common/planner/ready.h"
#include "connectors/common/sql/sql.h"
#include "tests/unit/planner/notation.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* 0 stands for NULL. */
struct record {
	bool exists;
	int64_t code, owner;
};

struct tables {
	struct record of[3][ROWS_MAX + 1];
};

static struct {
	struct tables now, savepoint;
	struct row_deps_key keys[4];
	size_t n_keys;
	bool defers_keys; /* to the end of each batch */
	bool requires_owner;
	bool releases_ahead, refuses_releases;
	size_t n_batches, n_failures, n_releases;
	int64_t false_holder; /* what every lookup of a code finds */
	int64_t now_us;
	struct apply_rejects rejects;
} db;

/* -- the database ---------------------------------------------------------- */
static int64_t number_of(const struct apply_row *row, enum world_column column)
{
	return row->values[column].state == VALUE_SET ? row->values[column].i64
						      : 0;
}

static struct record *table_of(const struct apply_row *row)
{
	return db.now.of[row->change.table_id - 1];
}

static struct record *record_of(const struct apply_row *row)
{
	struct value id;

	assert_int_equal(change_key_values(row->change.key, &id, 1), 1);
	return &table_of(row)[id.i64];
}

static const struct foreign_key *find_key(size_t table, bool is_foreign)
{
	for (size_t i = 0; i < rig.keys.n; i++)
		if (rig.keys.list[i].child == &rig.w->tables[table] &&
		    (rig.keys.list[i].parent != NULL) == is_foreign)
			return &rig.keys.list[i];
	return NULL;
}

static int64_t find_holder(const struct apply_row *row)
{
	const int64_t code = number_of(row, CODE);

	for (int64_t id = 1; code && id <= ROWS_MAX; id++)
		if (table_of(row)[id].code == code && id != number_of(row, ID))
			return id;
	return 0;
}

static bool has_parent(int64_t owner)
{
	const struct foreign_key *key = find_key(CHILD, true);

	return !key || !owner ||
	       db.now.of[key->parent - rig.w->tables][owner].exists;
}

static bool has_orphan(void)
{
	for (size_t id = 1; id <= ROWS_MAX; id++)
		if (!has_parent(db.now.of[CHILD][id].owner))
			return true;
	return false;
}

/* Returns the error code of the row. */
static int write_row(const struct apply_row *row, bool checks_keys)
{
	const struct foreign_key *key = find_key(CHILD, true);

	if (row->change.op == CHANGE_TRUNCATE) {
		memset(table_of(row), 0, sizeof db.now.of[0]);
		return 0;
	}
	if (row->change.op == CHANGE_DELETE) {
		*record_of(row) = (struct record){0};
		for (size_t id = 1; key && key->on_delete && id <= ROWS_MAX;
		     id++)
			if (!has_parent(db.now.of[CHILD][id].owner))
				db.now.of[CHILD][id] = (struct record){0};
		return checks_keys && has_orphan() ? ERR_BUSY : 0;
	}
	if (row->change.op == CHANGE_PATCH) {
		if (db.requires_owner && !number_of(row, OWNER))
			return ERR_DATA;
		record_of(row)->owner = number_of(row, OWNER);
		return 0;
	}
	if (number_of(row, PAYLOAD))
		return ERR_DATA;
	if (find_key(row->change.table_id - 1, false) && find_holder(row))
		return ERR_EXISTS;
	if (row->change.op == CHANGE_MOVE)
		record_of(row)[1] = (struct record){0};
	*record_of(row) = (struct record){true, number_of(row, CODE),
					  number_of(row, OWNER)};
	return checks_keys && !has_parent(number_of(row, OWNER)) ? ERR_NOTFOUND
								 : 0;
}

static int write_rows(struct isolate_batch *batch, bool checks_keys)
{
	static struct tables before;
	int code = 0;

	before = db.now;
	db.n_batches++;
	for (size_t i = 0; i < batch->group.n && !code; i++)
		code = write_row(&batch->group.rows[i], checks_keys);
	if (!code && !checks_keys && has_orphan())
		code = ERR_NOTFOUND;
	if (!code)
		return 0;
	db.now = before;
	db.n_failures++;
	if (batch->group.n == 1)
		batch->failure.row = 0;
	batch->failure.code = code;
	batch->may_succeed_later = code != ERR_DATA;
	return ISOLATE_FAILED;
}

static int write_batch(void *ctx, struct isolate_batch *batch, struct err *e)
{
	return write_rows(batch, !db.defers_keys);
}

static int write_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	memset(batch->group.is_written, true, batch->group.n);
	return write_rows(batch, false);
}

static int delete_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	return write_rows(batch, false);
}

static int release_code(void *ctx, const struct apply_row *row, struct err *e)
{
	db.n_releases++;
	record_of(row)[row->change.op == CHANGE_MOVE].code = 0;
	return 0;
}

static int release_codes(void *ctx, const struct apply_row *rows, size_t n,
			 struct err *e)
{
	db.n_batches++;
	for (size_t i = 0; i < n && !db.refuses_releases; i++)
		record_of(&rows[i])->code = 0;
	return db.refuses_releases ? ISOLATE_FAILED : 0;
}

static int run_savepoint(void *ctx, const char *sql, struct err *e)
{
	if (sql[0] == 'S')
		db.savepoint = db.now;
	else
		db.now = db.savepoint;
	return 0;
}

static void encode_record(const struct apply_row *row, const struct record *r,
			  struct value_buf *out)
{
	struct value values[WORLD_COLUMNS] = {
		int_value(r - table_of(row)), int_value(r->code),
		int_value(r->owner), int_value(0), int_value(0)};

	if (r->exists)
		row_deps_append_row(row->table->table, values, out);
}

static int read_record(void *ctx, const struct apply_row *row,
		       struct value_buf *out, struct err *e)
{
	encode_record(row, record_of(row), out);
	return 0;
}

static int read_holder(void *ctx, const struct row_deps_key *key,
		       const struct apply_row *row, struct value_buf *out,
		       struct err *e)
{
	encode_record(row,
		      &table_of(row)[db.false_holder ? db.false_holder
						     : find_holder(row)],
		      out);
	return 0;
}

static int find_parents(void *ctx, const struct row_deps_key *key,
			struct row_deps_parent *list, size_t n, struct err *e)
{
	for (size_t i = 0; i < n; i++)
		list[i].is_there = has_parent(number_of(list[i].row, OWNER));
	return 0;
}

static int64_t read_clock(void)
{
	return db.now_us * (int64_t)db.n_batches;
}

/* -- running a history ----------------------------------------------------- */
static void fill(const char *history)
{
	apply_rejects_clear(&db.rejects);
	memset(&db, 0, sizeof db);
	(void)read_history(history);
	for (size_t i = 0; i < rig.n; i++)
		assert_int_equal(write_row(&rig.rows[i], false), 0);
	for (size_t i = 0; i < rig.keys.n; i++)
		assert_true(
			foreign_key_to_deps(&rig.keys.list[i], &db.keys[i]));
	db.n_keys = rig.keys.n;
}

static void isolate_rows(const struct model *model, bool may_lack_parents)
{
	const struct isolate_target target = {
		.lookups = {.keys = db.keys,
			    .n_keys = db.n_keys,
			    .find = find_parents,
			    .rival = read_holder},
		.write = write_batch,
		.write_cycle = db.defers_keys ? NULL : write_cycle,
		.delete_cycle = delete_cycle,
		.release = release_code,
		.release_all = db.releases_ahead ? release_codes : NULL,
		.execute = run_savepoint,
		.read = read_record,
		.now_us = read_clock};
	const struct apply_group g = {.rows = rig.rows, .n = rig.n};
	const struct isolate_request request = {&target, model, &g,
						may_lack_parents};

	assert_int_equal(isolate_rejects(&request, &db.rejects, NULL), 0);
}

static void isolate(const char *history)
{
	isolate_rows(read_history(history), false);
}

static void expect_text(struct sql *text, const char *expected)
{
	assert_string_equal(text->len ? text->text : "", expected);
	sql_free(text);
}

/* The places of the rejected rows. */
static void expect_rejects(const char *expected)
{
	struct sql text = {0};

	for (size_t i = 0; i < db.rejects.n; i++)
		sql_add(&text, "%s%zu", i ? " " : "", db.rejects.list[i].row);
	expect_text(&text, expected);
}

static void expect_written(const char *expected)
{
	struct sql text = {0};

	expect_rejects("");
	for (size_t t = 0; t < 3; t++)
		for (int id = 1; id <= ROWS_MAX; id++) {
			const struct record *r = &db.now.of[t][id];

			if (r->exists)
				sql_add(&text, "%s%c%d", text.len ? " " : "",
					table_letters[t], id);
			if (r->code)
				sql_add(&text, ":%d", (int)r->code);
			if (r->owner)
				sql_add(&text, ">%d", (int)r->owner);
		}
	expect_text(&text, expected);
}

/* Inserts children 1 to n, each with what `suffix` appends. */
static void isolate_many(int n, void (*suffix)(struct sql *text, int id))
{
	struct sql text = {0};

	for (int id = 1; id <= n; id++) {
		sql_add(&text, "+c%d", id);
		suffix(&text, id);
		sql_add(&text, " ");
	}
	isolate(text.text);
	sql_free(&text);
}

/* -- costs ----------------------------------------------------------------- */
static void spoil_few(struct sql *text, int id)
{
	sql_add(text, "%s", id % 1000 == 700 ? "!1" : "");
}

static void test_batches_depend_on_the_rejects_and_not_the_rows(void **state)
{
	fill("");
	isolate_many(4000, spoil_few);
	expect_rejects("699 1699 2699 3699");
	assert_in_range(db.n_batches, 4, 64);
}

static void spoil_all(struct sql *text, int id)
{
	sql_add(text, "!1");
}

static void test_many_rejects_are_not_bisected(void **state)
{
	fill("");
	isolate_many(1000, spoil_all);
	assert_int_equal(db.rejects.n, 1000);
	assert_in_range(db.n_batches, 1000, 1200);
}

static void test_a_slow_target_is_released_after_a_reject(void **state)
{
	rig.facts[CHILD].needs_lock_order = true;
	fill("");
	db.now_us = 100000;
	isolate_many(4000, spoil_few);
	expect_rejects("699");
}

static void test_a_slow_target_rejects_all_rows_that_waited(void **state)
{
	struct sql parents = {0}, deletes = {0};

	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	rig.facts[PARENT].needs_lock_order = true;
	for (int id = 1; id <= 100; id++) {
		sql_add(&parents, "+p%d +c%d>%d ", id, id, id);
		sql_add(&deletes, "-p%d ", id);
	}
	fill(parents.text);
	db.now_us = 100000;
	isolate(deletes.text);
	assert_int_equal(db.rejects.n, 100);
	assert_in_range(db.n_failures, 100, 150);
	sql_free(&parents);
	sql_free(&deletes);
}

static void reference_next(struct sql *text, int id)
{
	sql_add(text, ">%d", id < 200 ? id + 1 : 0);
}

static void test_a_backward_chain_costs_linear_time(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("");
	isolate_many(200, reference_next);
	expect_rejects("");
	assert_in_range(db.n_failures, 1, 3 * 200);
}

static void reference_cycle(struct sql *text, int id)
{
	sql_add(text, ">%d", id == 1 ? 2 : 1);
}

static void test_rows_that_reference_a_cycle_do_not_all_fail(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("");
	isolate_many(4000, reference_cycle);
	expect_rejects("");
	assert_in_range(db.n_failures, 2, 128);
}

static void test_a_cycle_in_each_transaction_costs_linear_time(void **state)
{
	struct sql text = {0};

	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("");
	for (int id = 1; id <= 400; id++)
		sql_add(&text, "+c%d>%d ", id, id % 2 ? id + 1 : id - 1);
	const struct model *model = read_history(text.text);

	for (uint32_t i = 0; i < rig.n; i++)
		rig.rows[i].txn = 1 + i / 2;
	isolate_rows(model, false);
	expect_rejects("");
	assert_in_range(db.n_failures, 1, 3 * 400);
	sql_free(&text);
}

static void test_missing_parents_are_found_without_writing(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	fill("+p1");
	isolate_rows(read_history("+c1>1 +c2>9 +c3>2 +p2"), true);
	expect_rejects("1");
	assert_int_equal(db.rejects.list[0].code, ERR_NOTFOUND);
	assert_int_equal(db.n_batches, 0);
	fill("");
	isolate_rows(read_history("+c1>1 +c2>2 +p1 +p2"), true);
	expect_written("p1 p2 c1>1 c2>2");
	assert_int_equal(db.n_batches, 1);
}

/* -- foreign keys ---------------------------------------------------------- */
static void test_a_child_may_precede_its_parent_despite_triggers(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	rig.facts[PARENT].has_triggers = rig.facts[CHILD].has_triggers = true;
	fill("");
	isolate("+c1:1>1 ~c1:2>1 +p1 ~c1:3>1");
	expect_written("p1 c1:3>1");
}

static void test_a_parent_may_be_deleted_before_its_children(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	fill("+p1 +c1>1 +c2>1");
	isolate("-p1 -c1 -c2 +p1:5 +c3>1");
	expect_written("p1:5 c3>1");
}

static void test_a_cascade_does_not_pass_a_waiting_child(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_CASCADE);
	fill("");
	isolate("+c1>1 +p1 -p1 +p1");
	expect_written("p1");
}

static void test_a_blocked_delete_reports_the_row(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	fill("+p1 +p2 +c1>1");
	isolate("-p2 -p1 +o1");
	expect_rejects("1");
	assert_int_equal(db.rejects.list[0].code, ERR_BUSY);
	assert_true(db.rejects.list[0].existing.len > 0);
}

static void test_a_cycle_is_written_together(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("");
	isolate("+c1>2 +c2>1 +c3>2 +o1");
	expect_written("c1>2 c2>1 c3>2 o1");
}

static void test_a_cycle_is_deleted(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("+c1>2 +c2>1 +c3");
	isolate("-c1 -c2");
	expect_written("c3");
}

static void test_only_a_referenced_cycle_is_kept(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("+c1>2 +c2>3 +c3>1 +c4>5 +c5>4 +c6>4 +c7>8 +c8>7");
	db.requires_owner = true;
	isolate("-c1 -c4 -c7 -c3 -c5 -c8 -c2");
	expect_rejects("1 4");
}

static void test_a_transaction_is_valid_beside_a_rejected_row(void **state)
{
	add_foreign_key(CHILD, FOREIGN_KEY_NO_ACTION);
	fill("+c1>2 +c2>1");
	db.defers_keys = true;
	const struct model *model = read_history("-c1 -c2 +c5>9");

	rig.rows[0].txn = rig.rows[1].txn = 1;
	rig.rows[2].txn = 2;
	isolate_rows(model, false);
	expect_rejects("2");
}

/* -- unique values --------------------------------------------------------- */
static void test_a_value_that_is_released_later_needs_no_help(void **state)
{
	add_unique(PARENT);
	fill("+p1:1 +p2:2 +p3:3");
	isolate("~p1:2 ~p2:3 ~p3:4");
	expect_written("p1:2 p2:3 p3:4");
	assert_int_equal(db.n_releases, 0);
}

static void test_rows_swap_their_values_twice(void **state)
{
	add_unique(PARENT);
	fill("+p1:1 +p2:2 +p3:3");
	isolate("~p1:2 ~p2:1 ~p2:3 ~p3:1");
	expect_written("p1:2 p2:3 p3:1");
}

/* Each pair of 400 rows swaps its codes in a transaction of its own. */
static void swap_pairs(bool refuses_releases)
{
	enum { N = 400 };
	struct sql rows = {0}, swaps = {0};

	for (int id = 2; id < N + 2; id++) {
		sql_add(&rows, "+p%d:%d ", id, id);
		sql_add(&swaps, "~p%d:%d ", id, id ^ 1);
	}
	add_unique(PARENT);
	fill(rows.text);
	db.releases_ahead = true;
	db.refuses_releases = refuses_releases;
	const struct model *model = read_history(swaps.text);

	for (uint32_t i = 0; i < N; i++)
		rig.rows[i].txn = 1 + i / 2;
	isolate_rows(model, false);
	expect_rejects("");
	for (int id = 2; id < N + 2; id++)
		assert_int_equal(db.now.of[PARENT][id].code, id ^ 1);
	sql_free(&rows);
	sql_free(&swaps);
}

static void test_many_swaps_release_their_values_ahead(void **state)
{
	swap_pairs(false);
	assert_in_range(db.n_batches, 1, 100);
}

static void test_swaps_succeed_if_that_is_refused(void **state)
{
	swap_pairs(true);
}

static void test_rows_swap_although_the_lookup_finds_another(void **state)
{
	add_unique(PARENT);
	fill("+p1:1 +p2:2 +p3");
	db.false_holder = 3;
	db.keys[0].is_partial = true;
	isolate("~p1:2 ~p2:1");
	expect_written("p1:2 p2:1 p3");
}

static void test_a_reused_key_releases_nothing_of_its_former_row(void **state)
{
	add_unique(PARENT);
	fill("+p1:1 +p3:3");
	isolate("~p1:3 #p2:1 +p3:7");
	expect_written("p1:3 p2:1 p3:7");
	assert_int_equal(db.n_releases, 2);
}

static void test_no_value_is_released_for_a_lasting_conflict(void **state)
{
	add_unique(PARENT);
	fill("+p1:1 +p2:2");
	isolate("+p3:1 ~p2:5 +p4:6 +p5:6");
	expect_rejects("0 3");
	assert_int_equal(db.rejects.list[0].code, ERR_EXISTS);
	assert_int_equal(db.n_releases, 0);
}

static void test_a_reject_reports_no_temporary_value(void **state)
{
	struct change holder;
	struct value values[WORLD_COLUMNS];

	add_unique(PARENT);
	fill("+p1:1 +p2:2");
	isolate("~p1:2 ~p2:1 +p3:2");
	expect_rejects("2");
	assert_int_equal(
		change_decode(value_buf_view(&db.rejects.list[0].existing),
			      &holder),
		0);
	change_values(&holder, values);
	assert_int_equal(values[ID].i64, 1);
	assert_int_equal(values[CODE].i64, 1);
}

/* -- constraints on several rows ------------------------------------------- */
/* The codes of a parent's children must add up to 0. With a foreign key, they
 * must also be written together with it. */
static int write_balanced(void *ctx, struct isolate_batch *batch, struct err *e)
{
	int64_t sums[10] = {0};
	bool has_parents[10] = {true}, has_children[10] = {true};

	for (size_t i = 0; i < batch->group.n; i++) {
		const struct apply_row *row = &batch->group.rows[i];

		if (row->table == &rig.w->tables[PARENT])
			has_parents[number_of(row, ID)] = true;
		has_children[number_of(row, OWNER)] = true;
		sums[number_of(row, OWNER)] += number_of(row, CODE);
	}
	for (size_t i = 0; i < 10; i++)
		if (sums[i] || (db.n_keys && has_parents[i] != has_children[i]))
			return ISOLATE_FAILED;
	return 0;
}

static void isolate_unbalanced(void)
{
	const struct isolate_target target = {
		.lookups = {.keys = db.keys, .n_keys = db.n_keys},
		.write_checked = write_balanced,
		.execute = run_savepoint};
	const struct apply_group g = {.rows = rig.rows, .n = rig.n};

	assert_int_equal(
		isolate_deferred(
			&(struct isolate_request){&target, NULL, &g, false},
			&db.rejects, NULL),
		0);
}

static void test_a_transaction_is_rejected_as_a_whole(void **state)
{
	fill("");
	(void)read_history("+c1:5>1 +c2:7>1 +c3:-5>1 +c4:-6>1 +o1");
	for (uint32_t i = 0; i < rig.n; i++)
		rig.rows[i].txn = 1 + i % 2;
	isolate_unbalanced();
	expect_rejects("1 3");
	assert_int_equal(db.rejects.list[0].code, ERR_RULE);
}

static void test_loaded_rows_are_grouped_by_the_best_column(void **state)
{
	fill("");
	(void)read_history(
		"+c1:5>1 +c2:5>2 +c3:-5>1 +c4:-4>2 +c5:3>3 +c6:-3>3");
	isolate_unbalanced();
	expect_rejects("1 3");
}

static void test_loaded_rows_are_grouped_with_their_parent(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	fill("");
	(void)read_history("+p1 +p2 +c1:5>1 +c2:-5>1 +c3:6>2 +c4:-7>2");
	isolate_unbalanced();
	expect_rejects("1 4 5");
}

/* -- dependencies that never give way -------------------------------------- */
static bool holds_back(const struct model *model, enum dependencies_mode mode)
{
	const struct plan_request request = {model, rig.rows, rig.n, mode};
	struct ready ready;
	bool is_ready = false;

	assert_int_equal(ready_init(&ready, &request, NULL), 0);
	for (size_t i = 0; i < rig.n; i++) {
		is_ready = ready_visit(&ready, i);
		if (is_ready && i > 0)
			ready_settle(&ready, i);
	}
	ready_clear(&ready);
	return !is_ready;
}

/* Does the first row hold back the last one? */
static bool is_certain(const char *history)
{
	return holds_back(read_history(history), DEPENDENCIES_CERTAIN);
}

static void test_changes_of_one_row_or_value_keep_their_order(void **state)
{
	add_unique(PARENT);
	add_foreign_key(PARENT, FOREIGN_KEY_CASCADE);
	assert_true(is_certain("~o1 ~o1"));
	assert_true(is_certain("~o2 #o1"));
	assert_true(is_certain("#o1 -o1"));
	assert_true(is_certain("#o1 +o2"));
	assert_false(is_certain("~o1 ~p1"));
	assert_true(is_certain("+p1:5 +p2:5"));
	assert_false(is_certain("~p1:5 ~p2:6"));
	assert_true(is_certain("+c1>7 -p7"));
	assert_true(is_certain("+c1>8 #p7"));
	assert_true(is_certain("-p7 +c1>7"));
	assert_false(is_certain("+c1>7 +c2>7"));
	assert_true(is_certain("+o1 *o0"));
	assert_true(is_certain("*o0 +o1"));
	assert_false(is_certain("+o1 *o0 +p1"));
}

/* The delete that releases the value may come after both changes. */
static void test_a_waiting_row_keeps_its_turn_at_a_value(void **state)
{
	add_unique(PARENT);
	assert_true(
		holds_back(read_history("+p1:5 ~p2:5"), DEPENDENCIES_CAUTIOUS));
	assert_false(
		holds_back(read_history("+p1:5 ~p2:6"), DEPENDENCIES_CAUTIOUS));
}

static void test_a_possible_cascade_gives_way_last(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_CASCADE);
	assert_false(is_certain("+c1>7 -p8"));
	assert_true(holds_back(read_history("+c1>7 -p8"),
			       DEPENDENCIES_CERTAIN_OR_CASCADE));
	assert_true(holds_back(read_history("-p8 +c1>7"),
			       DEPENDENCIES_CERTAIN_OR_CASCADE));
}

/* The child's ID is its parent's here, and "#" changes 8 to 7. */
static void test_a_child_is_found_by_its_parents_key(void **state)
{
	add_foreign_key(PARENT, FOREIGN_KEY_NO_ACTION);
	rig.keys.list[0].columns[0] = "id";
	assert_true(is_certain("#p7 -c7"));
	assert_true(is_certain("-c8 #p7"));
	assert_false(is_certain("#c7 #p7"));
	assert_false(is_certain("-p7 -c7"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_batches_depend_on_the_rejects_and_not_the_rows),
		TEST(test_many_rejects_are_not_bisected),
		TEST(test_a_slow_target_is_released_after_a_reject),
		TEST(test_a_slow_target_rejects_all_rows_that_waited),
		TEST(test_a_backward_chain_costs_linear_time),
		TEST(test_rows_that_reference_a_cycle_do_not_all_fail),
		TEST(test_a_cycle_in_each_transaction_costs_linear_time),
		TEST(test_missing_parents_are_found_without_writing),
		TEST(test_a_child_may_precede_its_parent_despite_triggers),
		TEST(test_a_parent_may_be_deleted_before_its_children),
		TEST(test_a_cascade_does_not_pass_a_waiting_child),
		TEST(test_a_blocked_delete_reports_the_row),
		TEST(test_a_cycle_is_written_together),
		TEST(test_a_cycle_is_deleted),
		TEST(test_only_a_referenced_cycle_is_kept),
		TEST(test_a_transaction_is_valid_beside_a_rejected_row),
		TEST(test_a_value_that_is_released_later_needs_no_help),
		TEST(test_rows_swap_their_values_twice),
		TEST(test_many_swaps_release_their_values_ahead),
		TEST(test_swaps_succeed_if_that_is_refused),
		TEST(test_rows_swap_although_the_lookup_finds_another),
		TEST(test_a_reused_key_releases_nothing_of_its_former_row),
		TEST(test_no_value_is_released_for_a_lasting_conflict),
		TEST(test_a_reject_reports_no_temporary_value),
		TEST(test_a_transaction_is_rejected_as_a_whole),
		TEST(test_loaded_rows_are_grouped_by_the_best_column),
		TEST(test_loaded_rows_are_grouped_with_their_parent),
		TEST(test_changes_of_one_row_or_value_keep_their_order),
		TEST(test_a_waiting_row_keeps_its_turn_at_a_value),
		TEST(test_a_possible_cascade_gives_way_last),
		TEST(test_a_child_is_found_by_its_parents_key),
	};
	const int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

	apply_rejects_clear(&db.rejects);
	return n_failed;
}
