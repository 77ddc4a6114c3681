/* Random schemas and valid histories on a real database: the planned statements
 * raise no error, and the tables end as in the source. SYNOD_SEED repeats a
 * run, and SYNOD_SEEDS sets the number of schemas. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/metrics.h"
#include "connectors/common/sql/sql.h"
#include "connectors/interface/connector.h"
#include "tests/it/connector/suite.h"
#include "tests/unit/planner/world.h"

enum { SCHEMAS = 12, GROUPS = 6, BLOCKED_DELETE_SEED = 77439066 };

static void put_foreign_key(struct sql *sql, const struct world_key *k)
{
	sql_add(sql,
		"foreign key (%s) references %s (%s) on delete %s on update %s",
		world_column_names[k->column], world_table_names[k->parent],
		world_column_names[k->parent_column],
		foreign_key_action_name(k->on_delete),
		foreign_key_action_name(k->on_update));
}

/* Only SQLite can reference a table that does not exist yet, and only SQLite
 * cannot add a foreign key later. */
static void create_tables(const struct world *w)
{
	static const char *const uniques[] = {"", ", unique (code)",
					      ", unique (code, owner)"};
	const bool is_sqlite = rig_kind.connector->kind == NATIVE_SQLITE;
	struct sql sql = {0};

	for (size_t i = 0; i < WORLD_TABLES; i++) {
		sql_add(&sql,
			"create table %s(id bigint primary key, code bigint, "
			"owner "
			"bigint, other bigint, payload bigint%s",
			world_table_names[i], uniques[w->uniques[i]]);
		for (size_t k = 0; k < w->n_keys && is_sqlite; k++) {
			if (w->keys[k].child != i)
				continue;
			sql_add(&sql, ", ");
			put_foreign_key(&sql, &w->keys[k]);
		}
		sql_add(&sql, "); ");
	}
	for (size_t k = 0; k < w->n_keys && !is_sqlite; k++) {
		sql_add(&sql, "alter table %s add ",
			world_table_names[w->keys[k].child]);
		put_foreign_key(&sql, &w->keys[k]);
		sql_add(&sql, "; ");
	}
	sql_add(&sql, "select 1");
	rig_run(rig, sql.text);
	sql_free(&sql);
}

static void write_history(struct world *w, size_t n_rows)
{
	struct apply_group g = world_run(w, n_rows);
	struct apply_row *rows =
		arena_copy(&w->arena, g.rows, g.n * sizeof *rows);

	for (size_t i = 0; i < g.n; i++) {
		rows[i].table = &rig->tables[rows[i].change.table_id - 1];
		rows[i].index += sink.applied;
	}
	g.rows = rows;
	g.from_index = sink.applied;
	g.to_index += sink.applied;
	sink_must(rig_kind.connector->apply.submit(sink.apply, &g,
						   &sink.rejects, &sink.why));
	sink.applied = g.to_index;
}

static void expect_table(const struct world *w, size_t table)
{
	struct sql expected = {0};
	char query[256];

	sql_add(&expected, "%s", "");
	for (size_t id = 1; id <= WORLD_IDS; id++) {
		const int64_t *row = w->source.rows[table][id];

		if (row[ID])
			sql_add(&expected, "%s%zu=%" PRId64,
				expected.len ? "," : "", id,
				((row[PAYLOAD] * 100 + row[OTHER]) * 100 +
				 row[OWNER]) * 100 +
					row[CODE]);
	}
	(void)snprintf(query, sizeof query,
		       "select id, coalesce(payload, 0) * 1000000 + "
		       "coalesce(other, 0) "
		       "* 10000 + coalesce(owner, 0) * 100 + coalesce(code, 0) "
		       "from %s "
		       "order by id",
		       world_table_names[table]);
	assert_string_equal(rig_rows(rig, query), expected.text);
	sql_free(&expected);
}

static const struct {
	enum meter meter;
	const char *text;
} failures[] = {{METER_SLOW_PLAN_FAILED, "a plan failed"},
		{METER_SLOW_REJECTED_ROW, "a row was rejected"},
		{METER_SLOW_TRIGGERS, "the model has triggers"},
		{METER_GROUPS_ROLLED_BACK, "a parallel group was rolled back"}};
enum { FAILURES = sizeof failures / sizeof *failures };

/* PostgreSQL's connector treats such an action as a trigger. */
static bool has_update_action(const struct world *w)
{
	for (size_t i = 0; i < w->n_keys; i++)
		if (w->keys[i].parent_column != ID &&
		    w->keys[i].on_update != FOREIGN_KEY_NO_ACTION)
			return true;
	return false;
}

/* If SET NULL changes a row that the transaction has written, PostgreSQL checks
 * the row's other foreign keys in the middle of the cascade. With such a schema
 * it can reject a history even in log order. */
static bool may_check_during_cascade(const struct world *w)
{
	bool has_cascade = false, has_pair = false;

	for (size_t i = 0; i < w->n_keys; i++) {
		const struct world_key *k = &w->keys[i];

		has_cascade |= k->on_delete == FOREIGN_KEY_CASCADE;
		for (size_t j = 0; j < w->n_keys; j++)
			has_pair |=
				j != i && w->keys[j].child == k->child &&
				k->on_delete == FOREIGN_KEY_SET_NULL &&
				w->keys[j].on_delete != FOREIGN_KEY_NO_ACTION;
	}
	return has_cascade && has_pair;
}

/* The next schema closes the database, and the suite closes the last one. */
static void check_schema(uint64_t seed, bool *is_open)
{
	static struct metric counters[FAILURES];
	static struct meter_board board;
	struct world *w = world_new(seed);

	if (rig_kind.connector->kind == NATIVE_POSTGRES &&
	    may_check_during_cascade(w)) {
		world_free(w);
		return;
	}
	for (size_t i = 0; i < FAILURES; i++) {
		counters[i].kind = METRIC_COUNTER;
		board.of[failures[i].meter] = &counters[i];
	}
	if (has_update_action(w))
		board.of[METER_SLOW_TRIGGERS] = NULL;
	if (*is_open)
		sink_close();
	*is_open = true;
	rig_open(rig, NULL);
	create_tables(w);
	for (uint32_t i = 0; i < WORLD_TABLES; i++)
		rig_plan(rig, i + 1, world_table_names[i], false);
	rig->target.meters = &board;
	sink_must(sink_open_apply(10, &sink.apply));
	for (size_t i = 0; i < GROUPS; i++) {
		write_history(w, i % 3 == 2 ? 10 : 300);
		for (size_t j = 0; j < FAILURES; j++)
			if (metric_get(&counters[j]))
				fail_msg("SYNOD_SEED=%" PRIu64 ": %s", seed,
					 failures[j].text);
		for (size_t table = 0; table < WORLD_TABLES; table++)
			expect_table(w, table);
	}
	world_free(w);
}

static void test_planned_writes_of_random_histories_raise_no_error(void **state)
{
	const uint64_t first = world_choose_seed();
	const char *text = getenv("SYNOD_SEEDS");
	const uint64_t n = text ? strtoull(text, NULL, 10) : SCHEMAS;
	bool is_open = false;

	/* In this history, a delete cascades to a row that blocks a later
	 * delete with a lower key. */
	check_schema(BLOCKED_DELETE_SEED, &is_open);
	for (uint64_t i = 0; i < n; i++)
		check_schema(first + i, &is_open);
}

const struct CMUnitTest suite_planner[] = {
	cmocka_unit_test(
		test_planned_writes_of_random_histories_raise_no_error),
	{0}};
