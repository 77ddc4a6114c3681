/* Two databases kept equal both ways while both are written to: they end equal,
 * every conflict is in the journal exactly once, and nothing else is. */
#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "tests/e2e/load.h"
#include "tests/e2e/oracle.h"
#include "tests/e2e/rig.h"

enum { WRITERS = 2, CHURN_TXNS = 400, REGISTER_WRITES = 250, HOT = 12 };

static const char ALL[] = "SELECT id,uid,saw,n,note FROM item ORDER BY id";

/* Writers on both sides until each has confirmed so many transactions. */
static void write_both(struct rig *r, enum load_kind kind, struct load **list,
		       uint64_t wanted)
{
	const struct side *const sides[] = {&r->a, &r->b};
	const struct load_spec spec = {.table = "item",
				       .kind = kind,
				       .n_keys = kind == LOAD_CHURN ? 200 : HOT,
				       .per_second = 300,
				       .seed = rig_seed()};

	load_run(sides, 2, spec, wanted, list);
}

static void check_journal(struct rig *r, struct load **list, const char *prefer)
{
	/* What a node tells is what is durable in its state: let all of them
	 * have everything. */
	rig_check(r);
	size_t n = oracle_check(&r->stage,
				&(struct oracle_case){.end = &r->a,
						      .table = "item",
						      .writers = list,
						      .n_writers = 2 * WRITERS,
						      .prefer = prefer});
	assert_true(n > 0);
}

/* prefer: a side; NULL: the last write wins. */
static void define(struct rig *r, const char *prefer)
{
	char lines[256], rule[64] = "last-write-wins";

	if (prefer)
		snprintf(rule, sizeof(rule), "{ prefer: %s }", prefer);
	snprintf(lines, sizeof(lines),
		 "    between: [a, b]\n    tables: [item]\n"
		 "    conflicts: { default: %s, merge: rows }\n",
		 rule);
	rig_sync(r, lines);
}

static void churn(enum side_kind a, enum side_kind b, const char *prefer)
{
	struct load *list[2 * WRITERS];
	struct rig r;

	rig_open(&r, a, b);
	rig_create_table(&r, "item");
	define(&r, prefer);
	write_both(&r, LOAD_CHURN, list, CHURN_TXNS);
	rig_end_equal(&r, ALL);
	check_journal(&r, list, prefer);
	load_free(list, 2 * WRITERS);
	rig_close(&r);
}

/* Rows that are there before, the same on both sides: the load takes them for
 * equal. Then every write says what it saw. */
static void registers(enum side_kind a, enum side_kind b, const char *prefer)
{
	struct load *list[2 * WRITERS];
	struct rig r;

	rig_open(&r, a, b);
	rig_create_table(&r, "item");
	load_put_rows(&r.a, HOT);
	load_put_rows(&r.b, HOT);
	define(&r, prefer);
	write_both(&r, LOAD_REGISTER, list, REGISTER_WRITES);
	rig_end_equal(&r, ALL);
	check_journal(&r, list, prefer);
	load_free(list, 2 * WRITERS);
	rig_close(&r);
}

static void test_sqlite_sqlite_end_equal(void **state)
{
	churn(SIDE_SQLITE, SIDE_SQLITE, NULL);
}

static void test_postgres_postgres_end_equal(void **state)
{
	churn(SIDE_POSTGRES, SIDE_POSTGRES, NULL);
}

static void test_postgres_sqlite_end_equal(void **state)
{
	churn(SIDE_POSTGRES, SIDE_SQLITE, "a");
}

static void test_sqlite_conflicts_are_exact(void **state)
{
	registers(SIDE_SQLITE, SIDE_SQLITE, NULL);
}

static void test_postgres_conflicts_are_exact(void **state)
{
	registers(SIDE_POSTGRES, SIDE_POSTGRES, NULL);
}

static void test_mixed_conflicts_prefer_a_side(void **state)
{
	registers(SIDE_POSTGRES, SIDE_SQLITE, "b");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sqlite_sqlite_end_equal),
		cmocka_unit_test(test_sqlite_conflicts_are_exact),
		cmocka_unit_test(test_postgres_postgres_end_equal),
		cmocka_unit_test(test_postgres_conflicts_are_exact),
		cmocka_unit_test(test_postgres_sqlite_end_equal),
		cmocka_unit_test(test_mixed_conflicts_prefer_a_side),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests_name("e2e.pair", tests, NULL, NULL);
}
