/* Sides that have the same key before the sync: each column follows its rule,
 * also for a side that joins later and a table that is added later. */
#include <stdio.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

/* The label of the winning row, and what the rules make of the others. */
#define DECIDED(table)                                                   \
	"SELECT count(*) FROM " table " WHERE label = '%s' AND price = " \
	"2 AND best = %d AND sold = %d AND step = '%s' AND length(tags) = %d"

static void fill(const struct side *s, const char *values)
{
	static const char *const tables[] = {"offer", "later"};

	for (size_t i = 0; i < 2; i++)
		link_oncef(s,
			   "CREATE TABLE %s (sku TEXT PRIMARY KEY, label TEXT, "
			   "price BIGINT, best BIGINT, sold BIGINT, step TEXT, "
			   "tags TEXT); INSERT INTO %s VALUES ('A', %s)",
			   tables[i], tables[i], values);
}

static void define(struct rig *r, const struct side *c, const char *lines)
{
	stage_definef(&r->stage,
		      "synod: 1\nconnections:\n%s%s%s"
		      "scripts:\n  last: |\n"
		      "    return a.value > b.value and a.value or b.value\n"
		      "syncs:\n  pair:\n%s"
		      "    conflicts:\n      fields:\n"
		      "        price: { authority: b }\n"
		      "        best: { merge: max }\n"
		      "        sold: { merge: add-deltas }\n"
		      "        step: { script: last }\n"
		      "        tags: { merge: union }\n",
		      r->a.yaml, r->b.yaml, c ? c->yaml : "", lines);
	stage_wait_running(&r->stage);
}

static void begin(struct rig *r)
{
	rig_open(r, SIDE_SQLITE, SIDE_SQLITE);
	fill(&r->a, "'of a', 1, 5, 10, 's1', 'x,y'");
	fill(&r->b, "'of b', 2, 8, 20, 's2', 'y,z'");
}

static void test_rules_decide_whenever_the_rows_meet(void **state)
{
	char sql[256];
	struct rig r;
	struct side c;

	begin(&r);
	side_sqlite(&c, "c", r.dir);
	fill(&c, "'of c', 3, 9, 30, 's3', 'w'");
	const struct side *const sides[] = {&r.a, &r.b, &c};

	define(&r, NULL, "    between: [a, b]\n    tables: [offer]\n");
	snprintf(sql, sizeof sql, DECIDED("offer"), "of a", 8, 10, "s2", 5);
	for (size_t i = 0; i < 2; i++)
		acts_wait_number(&r.stage, sides[i], sql, 1);
	acts_wait_in_flight(&r.stage, false);

	define(&r, &c, "    between: [a, b, c]\n    tables: [offer]\n");
	snprintf(sql, sizeof sql, DECIDED("offer"), "of a", 9, 10, "s3", 7);
	for (size_t i = 0; i < 3; i++)
		acts_wait_number(&r.stage, sides[i], sql, 1);

	define(&r, &c, "    between: [a, b, c]\n    tables: [offer, later]\n");
	snprintf(sql, sizeof sql, DECIDED("later"), "of a", 9, 10, "s3", 7);
	for (size_t i = 0; i < 3; i++)
		acts_wait_number(&r.stage, sides[i], sql, 1);
	rig_finish(&r);
}

/* It decides in place of the script, and not in place of a column's owner. */
static void test_the_authority_of_the_load_spares_ruled_columns(void **state)
{
	char sql[256];
	struct rig r;

	begin(&r);
	define(&r, NULL,
	       "    between: [b, a]\n    tables: [offer]\n"
	       "    initial: { authority: a }\n");
	snprintf(sql, sizeof sql, DECIDED("offer"), "of a", 8, 10, "s1", 5);
	acts_wait_number(&r.stage, &r.a, sql, 1);
	acts_wait_number(&r.stage, &r.b, sql, 1);
	rig_finish(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rules_decide_whenever_the_rows_meet),
		cmocka_unit_test(
			test_the_authority_of_the_load_spares_ruled_columns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
