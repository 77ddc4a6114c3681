/* MariaDB with itself, with PostgreSQL and with SQLite, two and three at a
 * time, while all of them are written to: they end equal, and every conflict is
 * in the journal exactly once. */
#include <stdlib.h>

#include "base/rng.h"
#include "tests/e2e/audit.h"
#include "tests/e2e/load.h"
#include "tests/e2e/oracle.h"
#include "tests/e2e/rig.h"

enum {
	WRITERS_MAX = 6,
	CHURN_TXNS = 400,
	REGISTER_WRITES = 250,
	HOT = 12,
	CHURN_KEYS = 60,
	KILLS = 4,
	KILL_WRITES = 40, /* of each writer, between two */
};

static const char ALL[] = "SELECT id,uid,saw,n,note FROM item ORDER BY id";

/* Two writers a side, until each has confirmed so many transactions. */
static size_t write_all(const struct side *const *sides, size_t n,
			enum load_kind kind, struct load **list)
{
	const struct load_spec spec = {.table = "item",
				       .kind = kind,
				       .n_keys = kind == LOAD_CHURN ? 200 : HOT,
				       .per_second = 200,
				       .seed = rig_seed()};

	load_run(sides, n, spec,
		 kind == LOAD_CHURN ? CHURN_TXNS : REGISTER_WRITES, list);
	return 2 * n;
}

/* -- two ------------------------------------------------------------------- */
static void open_pair(struct rig *r, enum side_kind a, enum side_kind b)
{
	rig_open(r, a, b);
	rig_create_table(r, "item");
}

static void check_journal(struct rig *r, struct load **list, size_t n)
{
	assert_true(oracle_check(&r->stage,
				 &(struct oracle_case){.end = &r->a,
						       .table = "item",
						       .writers = list,
						       .n_writers = n}) > 0);
}

static void churn(enum side_kind a, enum side_kind b)
{
	struct load *list[WRITERS_MAX];
	struct rig r;

	open_pair(&r, a, b);
	const struct side *sides[] = {&r.a, &r.b};
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n");
	size_t n = write_all(sides, 2, LOAD_CHURN, list);
	rig_end_equal(&r, ALL);
	rig_check(&r);
	check_journal(&r, list, n);
	load_free(list, n);
	rig_close(&r);
}

static void registers(enum side_kind a, enum side_kind b)
{
	struct load *list[WRITERS_MAX];
	struct rig r;

	open_pair(&r, a, b);
	const struct side *sides[] = {&r.a, &r.b};
	load_put_rows(&r.a, HOT);
	load_put_rows(&r.b, HOT);
	rig_sync(&r, "    between: [a, b]\n    tables: [item]\n"
		     "    conflicts: { default: last-write-wins, "
		     "merge: rows }\n");
	size_t n = write_all(sides, 2, LOAD_REGISTER, list);
	rig_end_equal(&r, ALL);
	rig_check(&r);
	check_journal(&r, list, n);
	load_free(list, n);
	rig_close(&r);
}

static void test_mariadb_mariadb_end_equal(void **state)
{
	churn(SIDE_MARIADB, SIDE_MARIADB);
}

static void test_postgres_mariadb_end_equal(void **state)
{
	churn(SIDE_POSTGRES, SIDE_MARIADB);
}

static void test_mariadb_conflicts_are_exact(void **state)
{
	registers(SIDE_MARIADB, SIDE_POSTGRES);
}

/* -- three ----------------------------------------------------------------- */
struct three {
	struct rig rig;
	struct side lite;
	const struct side *sides[3];
	struct load *writers[WRITERS_MAX];
	size_t n;
};

static void open_three(struct three *t)
{
	open_pair(&t->rig, SIDE_POSTGRES, SIDE_MARIADB);
	side_sqlite(&t->lite, "c", t->rig.dir);
	load_create_table(&t->lite, "item");
	t->sides[0] = &t->rig.a;
	t->sides[1] = &t->rig.b;
	t->sides[2] = &t->lite;
	t->n = 0;
}

static void define_three(struct three *t, const char *lines)
{
	stage_definef(&t->rig.stage,
		      "synod: 1\nconnections:\n%s%s%ssyncs:\n  three:\n"
		      "    between: [a, b, c]\n    tables: [item]\n%s",
		      t->rig.a.yaml, t->rig.b.yaml, t->lite.yaml, lines);
	stage_wait_running(&t->rig.stage);
}

static void settle_and_compare(struct three *t, const char *sql)
{
	rig_settle_sides(&t->rig, t->sides, 3);
	rig_wait_equal(&t->rig, sql);
	stage_wait_equal(&t->rig.stage, &t->rig.a, &t->lite, sql);
	rig_check(&t->rig);
}

static void close_three(struct three *t)
{
	load_free(t->writers, t->n);
	rig_close(&t->rig);
}

static void test_three_systems_end_equal(void **state)
{
	struct three t;

	open_three(&t);
	define_three(&t, "");
	t.n = write_all(t.sides, 3, LOAD_CHURN, t.writers);
	settle_and_compare(&t, ALL);
	check_journal(&t.rig, t.writers, t.n);
	close_three(&t);
}

/* -- and nodes die --------------------------------------------------------- */
/* A writer a side; each has written more behind each kill. */
static void write_and_kill(struct three *t, enum load_kind kind)
{
	static const char *const prefixes[] = {"a-", "b-", "c-"};
	struct stage *stage = &t->rig.stage;
	struct rng rng;

	rng_init(&rng, rig_seed());
	for (size_t i = 0; i < 3; i++) {
		const struct load_spec plan = {
			.side = t->sides[i],
			.table = "item",
			.kind = kind,
			.prefix = prefixes[i],
			.n_keys = kind == LOAD_CHURN ? CHURN_KEYS : HOT,
			.is_typed = kind == LOAD_CHURN,
			.first_key = 1 + (int64_t)i * 100000000,
			.per_second = 50,
			.seed = rig_seed() + i,
		};
		t->writers[t->n++] = load_start(&plan);
	}
	for (unsigned i = 1; i <= stage_setting("SYNOD_KILLS", KILLS); i++) {
		unsigned node = (unsigned)rng_below(&rng, STAGE_NODES);
		load_await(t->writers, t->n, (uint64_t)i * KILL_WRITES);
		fleet_kill(stage->fleet, node);
		load_await(t->writers, t->n,
			   (uint64_t)i * KILL_WRITES + KILL_WRITES / 2);
		stage_start(stage, node);
		stage_wait_ready(stage);
	}
	load_stop(t->writers, t->n);
}

static void test_three_systems_take_each_row_once(void **state)
{
	struct three t;
	size_t n;

	open_three(&t);
	for (int i = 0; i < 3; i++)
		audit_create(t.sides[i], "item");
	define_three(&t, "");
	write_and_kill(&t, LOAD_APPEND);
	rig_wait_equal(&t.rig, ALL);
	stage_wait_equal(&t.rig.stage, &t.rig.a, &t.lite, ALL);
	n = audit_check(&t.rig.stage, t.sides[0], t.writers, t.n);
	for (int i = 1; i < 3; i++)
		assert_int_equal(
			audit_check(&t.rig.stage, t.sides[i], t.writers, t.n),
			n);
	print_message("%zu rows, each written once on each side\n", n);
	rig_check(&t.rig);
	close_three(&t);
}

/* Deletes, changes of keys and large transactions, over columns of types that
 * each system has in its own way. */
static void test_three_systems_end_equal_when_nodes_die(void **state)
{
	struct three t;

	open_three(&t);
	for (int i = 0; i < 3; i++)
		load_add_types(t.sides[i], "item");
	define_three(&t, "");
	write_and_kill(&t, LOAD_CHURN);
	settle_and_compare(&t, "SELECT " LOAD_TYPED " FROM item ORDER BY id");
	assert_true(link_number_once(t.sides[0],
				     "SELECT count(token) FROM item") > 0);
	close_three(&t);
}

static void test_three_systems_have_an_exact_journal(void **state)
{
	struct three t;

	open_three(&t);
	for (int i = 0; i < 3; i++)
		load_put_rows(t.sides[i], HOT);
	define_three(&t, "    conflicts: { default: last-write-wins, "
			 "merge: rows }\n");
	write_and_kill(&t, LOAD_REGISTER);
	settle_and_compare(&t, ALL);
	check_journal(&t.rig, t.writers, t.n);
	close_three(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_mariadb_mariadb_end_equal),
		cmocka_unit_test(test_postgres_mariadb_end_equal),
		cmocka_unit_test(test_mariadb_conflicts_are_exact),
		cmocka_unit_test(test_three_systems_end_equal),
		cmocka_unit_test(test_three_systems_take_each_row_once),
		cmocka_unit_test(test_three_systems_have_an_exact_journal),
		cmocka_unit_test(test_three_systems_end_equal_when_nodes_die),
	};
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.mariadb", tests, NULL, NULL);
}
