/* Random valid histories on a model database: in every order that the planner
 * allows, no change is rejected and the tables end as in the source.
 * SYNOD_SEED repeats a run, and SYNOD_SEEDS sets the number of histories. */
#include <inttypes.h>
#include <stdlib.h>

#include "connectors/common/planner/isolate.h"
#include "connectors/common/planner/parts.h"
#include "connectors/common/planner/plan.h"
#include "node/task/apply/gather/net_batch.h"
#include "tests/unit/planner/world.h"
#include "tests/unit/unit.h"

enum { HISTORIES = 300, ROWS = 150 };

struct trial {
	struct world *w;
	const struct model *model;
	struct apply_group group;
	struct world_database target;
	size_t n_written; /* by the way under test */
};

/* False: a row was rejected. */
typedef bool way_fn(struct trial *t);

static bool write_row(struct trial *t, const struct apply_row *row)
{
	t->n_written++;
	return world_write(t->w, &t->target, &row->change, row->values);
}

static struct trial check_history(way_fn *way, bool has_key_changes,
				  uint64_t seed)
{
	struct trial t = {.w = world_new(seed)};

	t.w->has_key_changes = has_key_changes;
	t.model = world_model(t.w);
	(void)world_run(t.w, ROWS);
	t.target = t.w->source;
	t.group = world_run(t.w, ROWS);
	if (!way(&t))
		fail_msg("SYNOD_SEED=%" PRIu64 ": a row is rejected", seed);
	if (memcmp(&t.target, &t.w->source, sizeof t.target) != 0)
		fail_msg("SYNOD_SEED=%" PRIu64 ": the tables differ", seed);
	world_free(t.w);
	return (struct trial){.group.n = t.group.n, .n_written = t.n_written};
}

/* Returns the rows written as a percentage of the rows logged. */
static size_t check_histories(way_fn *way, bool has_key_changes)
{
	const uint64_t first = world_choose_seed();
	const char *text = getenv("SYNOD_SEEDS");
	const uint64_t n = text ? strtoull(text, NULL, 10) : HISTORIES;
	size_t n_logged = 1, n_written = 0;

	for (uint64_t seed = first; seed < first + n; seed++) {
		const struct trial t =
			check_history(way, has_key_changes, seed);

		n_logged += t.group.n;
		n_written += t.n_written;
	}
	return n_written * 100 / n_logged;
}

/* -- plans ----------------------------------------------------------------- */
static void expect_distinct_keys(const struct plan_statement *s)
{
	for (size_t i = 0; i < s->n; i++)
		for (size_t j = 0; j < i; j++)
			assert_int_not_equal(
				bytes_compare(s->rows[i]->change.key,
					      s->rows[j]->change.key),
				0);
}

/* A statement that claims no order is written backward. */
static bool write_rows(struct trial *t, const struct apply_row *rows, size_t n,
		       enum dependencies_mode mode)
{
	const struct plan_request request = {t->model, rows, n, mode};
	struct plan plan;

	assert_int_equal(plan_make(&request, &t->w->arena, &plan, NULL), 0);
	for (size_t i = 0; i < plan.n_statements; i++) {
		const struct plan_statement *s = &plan.statements[i];

		expect_distinct_keys(s);
		for (size_t j = 0; j < s->n; j++)
			if (!write_row(
				    t,
				    s->rows[s->is_ordered ? j : s->n - 1 - j]))
				return false;
	}
	return true;
}

static bool write_merged(struct trial *t)
{
	return write_rows(t, t->group.rows, t->group.n, DEPENDENCIES_MERGE);
}

static bool write_cautiously(struct trial *t)
{
	return write_rows(t, t->group.rows, t->group.n, DEPENDENCIES_CAUTIOUS);
}

static void test_a_plan_ends_as_log_order(void **state)
{
	assert_in_range(check_histories(write_merged, true), 50, 95);
}

static void test_a_cautious_plan_merges_nothing(void **state)
{
	assert_in_range(check_histories(write_cautiously, true), 99, 100);
}

/* -- parts ----------------------------------------------------------------- */
static bool write_part(struct trial *t, const struct plan_parts *parts,
		       size_t k, bool is_late)
{
	struct apply_row *rows =
		arena_alloc(&t->w->arena, t->group.n * sizeof *rows);
	size_t n = 0;

	for (size_t i = k ? parts->ends[k - 1] : 0; i < parts->ends[k]; i++)
		if (parts->is_late[i] == is_late)
			rows[n++] = t->group.rows[i];
	return write_rows(t, rows, n, DEPENDENCIES_MERGE);
}

/* The early rows of each part overtake as much as they can: all earlier parts.
 */
static bool write_in_parts(struct trial *t)
{
	struct dependencies d;
	bool is_written = true;

	assert_int_equal(parts_prepare(t->model, &t->group, &d, NULL), 1);
	const struct plan_parts parts =
		parts_cut(&d, t->group.rows, 4, &t->w->arena);

	dependencies_clear(&d);
	assert_in_range(parts.n, 2, 4);
	for (size_t k = parts.n; k-- > 0 && is_written;) {
		assert_true(t->group.rows[parts.ends[k] - 1].is_end);
		is_written = write_part(t, &parts, k, false);
	}
	for (size_t k = 0; k < parts.n && is_written; k++)
		is_written = write_part(t, &parts, k, true);
	return is_written;
}

static void test_early_rows_may_overtake_earlier_parts(void **state)
{
	(void)check_histories(write_in_parts, false);
}

/* -- net batches ----------------------------------------------------------- */
static bool write_net_batch(struct trial *t)
{
	struct net_table tables[WORLD_TABLES];
	bool is_written = true;

	for (size_t i = 0; i < WORLD_TABLES; i++)
		tables[i] = (struct net_table){.model = &t->model->tables[i],
					       .cascades_deletes = true};
	struct net_batch *batch = net_batch_new(tables, WORLD_TABLES);

	for (size_t i = 0; i < t->group.n; i++) {
		const struct apply_row *row = &t->group.rows[i];
		const struct net_change c = {
			.change = row->change,
			.table = row->change.table_id - 1,
			.is_update = row->is_update && t->w->logs_cascades,
			.tells_cascades = t->w->logs_cascades};

		assert_int_equal(net_batch_add(batch, &c), 0);
		if (row->is_end)
			net_batch_commit(batch);
	}
	const size_t n = net_batch_finish(batch);

	for (size_t i = 0; i < n && is_written; i++) {
		struct value values[WORLD_COLUMNS];
		struct net_change c;

		net_batch_get(batch, i, &c);
		assert_int_equal(change_values(&c.change, values), 0);
		is_written =
			write_row(t, &(struct apply_row){.change = c.change,
							 .values = values});
	}
	net_batch_free(batch);
	return is_written;
}

static void test_a_net_batch_ends_as_log_order(void **state)
{
	assert_in_range(check_histories(write_net_batch, true), 50, 95);
}

/* -- isolation ------------------------------------------------------------- */
static bool share_a_key(const struct change *a, const struct change *b)
{
	const struct bytes x[] = {a->key, change_other_key(a)};
	const struct bytes y[] = {b->key, change_other_key(b)};

	for (size_t i = 0; i < 4; i++)
		if (a->table_id == b->table_id && x[i / 2].len &&
		    bytes_compare(x[i / 2], y[i % 2]) == 0)
			return true;
	return false;
}

/* A source with deferred constraints can log a change before the one that makes
 * it valid. It cannot if the change cascades to the other's row: in that order,
 * the row would end the transaction with a reference to a missing parent. */
static bool may_swap(const struct world *w, struct world_database d,
		     const struct apply_row *pair)
{
	const struct change *first = &pair[0].change, *second = &pair[1].change;
	int64_t written[WORLD_COLUMNS];
	struct value id;

	if (share_a_key(first, second) ||
	    world_write(w, &d, second, pair[1].values))
		return false;
	assert_int_equal(change_key_values(first->key, &id, 1), 1);
	const int64_t *row = d.rows[first->table_id - 1][id.i64];

	assert_true(world_write(w, &d, first, pair[0].values));
	memcpy(written, row, sizeof written);
	assert_true(world_write(w, &d, second, pair[1].values));
	return memcmp(written, row, sizeof written) == 0;
}

/* Each swapped pair becomes one transaction. */
static struct apply_row *swap_dependent_rows(const struct trial *t)
{
	const size_t n = t->group.n;
	struct apply_row *rows =
		arena_copy(&t->w->arena, t->group.rows, n * sizeof *rows);
	struct world_database d = t->target;

	for (uint32_t i = 0; i < n; i++) {
		const struct apply_row *row = &t->group.rows[i];

		if (!rows[i].txn && i + 1 < n && may_swap(t->w, d, row)) {
			rows[i] = row[1];
			rows[i + 1] = row[0];
			rows[i + 1].txn = i + 1;
		}
		if (!rows[i].txn)
			rows[i].txn = i + 1;
		assert_true(world_write(t->w, &d, &row->change, row->values));
	}
	return rows;
}

static int write_batch(void *ctx, struct isolate_batch *batch, struct err *e)
{
	struct trial *t = ctx;
	const struct world_database before = t->target;

	for (size_t i = 0; i < batch->group.n; i++) {
		if (write_row(t, &batch->group.rows[i]))
			continue;
		t->target = before;
		batch->failure.row = i;
		batch->may_succeed_later = true;
		return ISOLATE_FAILED;
	}
	return 0;
}

static int fail_cycle(void *ctx, struct isolate_batch *batch, struct err *e)
{
	return ISOLATE_FAILED;
}

static bool write_isolating(struct trial *t)
{
	const struct isolate_target target = {.lookups.ctx = t,
					      .write = write_batch,
					      .write_cycle = fail_cycle};
	const struct apply_group g = {.rows = swap_dependent_rows(t),
				      .n = t->group.n};
	const struct isolate_request request = {&target, t->model, &g, false};
	struct apply_rejects rejects = {0};

	assert_int_equal(isolate_rejects(&request, &rejects, NULL), 0);
	const bool is_written = rejects.n == 0;

	apply_rejects_clear(&rejects);
	return is_written;
}

/* Some rows fail, and are written more than once. */
static void test_isolation_undoes_an_order_that_needs_deferral(void **state)
{
	assert_in_range(check_histories(write_isolating, true), 101, 400);
}

/* A child references a unique column whose value passes to another parent. */
static void test_a_child_does_not_attach_to_a_former_parent(void **state)
{
	(void)check_history(write_isolating, true, 681340744);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_plan_ends_as_log_order),
		cmocka_unit_test(test_a_cautious_plan_merges_nothing),
		cmocka_unit_test(test_early_rows_may_overtake_earlier_parts),
		cmocka_unit_test(test_a_net_batch_ends_as_log_order),
		cmocka_unit_test(
			test_isolation_undoes_an_order_that_needs_deferral),
		cmocka_unit_test(
			test_a_child_does_not_attach_to_a_former_parent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
