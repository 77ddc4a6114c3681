/* What a plan says of columns that do not hold the same: refused with both
 * types, the reason and the way out, all at once; warned of; allowed by
 * lossy: allow. */

#include "define_fake.h"
#include "proto/definition.pb-c.h"
#include "proto/definition_types.h"
#include "tests/unit/unit.h"

static const struct fake_column columns[] = {
	{"p", "public.t", "id", "integer", VALUE_INT64, .is_key = true},
	{"p", "public.t", "seen", "timestamp without time zone", VALUE_DATETIME,
	 .is_key = false},
	{"p", "public.t", "mood", "mood('ok','it''s')", VALUE_ENUM,
	 .is_key = false},
	{"p", "public.t", "price", "numeric(10,2)", VALUE_DECIMAL,
	 .is_key = false},
	{"p", "public.t", "n", "numeric(20,0)", VALUE_DECIMAL, .is_key = false},
	{"q", "public.t", "id", "integer", VALUE_INT64, .is_key = true},
	{"q", "public.t", "seen", "timestamp(0) without time zone",
	 VALUE_DATETIME, .is_key = false},
	{"q", "public.t", "mood", "other('ok')", VALUE_ENUM, .is_key = false},
	{"q", "public.t", "price", "numeric(10,2)", VALUE_DECIMAL,
	 .is_key = false},
	{"q", "public.t", "n", "bigint", VALUE_INT64, .is_key = false},
	{"a", "t", "id", "INTEGER", VALUE_INT64, .is_key = true},
	{"a", "t", "seen", "REAL", VALUE_F64, .is_key = false},
	{"a", "t", "price", "TEXT", VALUE_TEXT, .is_key = false},
	{"p", "public.k", "id", "numeric", VALUE_DECIMAL, .is_key = true},
	{"a", "k", "id", "TEXT", VALUE_TEXT, .is_key = true},
	{"p", "public.name", "id", "integer", VALUE_INT64, .is_key = true},
	{"p", "public.name", "first", "varchar(9)", VALUE_TEXT,
	 .is_key = false},
	{"p", "public.name", "seen", "timestamp(0) without time zone",
	 VALUE_DATETIME, .is_key = false},
	{"m", "name", "id", "int(11)", VALUE_INT64, .is_key = true},
	{"m", "name", "first", "varchar(9) character set utf8mb3", VALUE_TEXT,
	 .is_nullable = true},
	{"m", "name", "seen", "timestamp", VALUE_TIMESTAMP, .is_key = false},
	{.table = NULL},
};

#define HEAD                                         \
	"synod: 1\n"                                 \
	"connections:\n"                             \
	"  p: { type: postgresql, database: crm }\n" \
	"  q: { type: postgresql, database: erp }\n" \
	"  a: { type: sqlite, path: /a.db }\n"       \
	"  m: { type: mariadb, database: shop }\n"   \
	"syncs:\n"                                   \
	"  s:\n"

static int setup(void **state)
{
	fake_world = (struct fake_world){.columns = columns, .has_types = true};
	return 0;
}

static void test_types_what_would_lose_is_refused_at_once(void **state)
{
	struct fake_plan p;

	fake_first(&p, HEAD "    between: [p, q]\n"
			    "    tables: [{ table: t, fields: [seen, n] }]\n");

	assert_int_equal(p.problems.n, 2);
	assert_contains(p.shown, "t.yaml:10:35: error: column 'seen' cannot be "
				 "synced without loss [config.types]\n");
	assert_contains(p.shown,
			"= timestamp(0) without time zone on 'q' cannot store "
			"timestamp without time zone from 'p': it rounds to 0 "
			"fractional-second digits; change it to timestamp "
			"there, or declare it as timestamp(0) on 'p', or allow "
			"the loss with lossy: allow\n");
	assert_contains(p.shown,
			"bigint on 'q' cannot store numeric(20,0) from 'p'");
	fake_plan_clear(&p);
}

static bool allows(const char *text)
{
	struct fake_plan p;

	fake_first(&p, text);
	bool is_allowed = p.problems.n == 0;
	if (is_allowed) {
		const Synod__Definition__Table *t =
			p.plan.definition->syncs[0]->tables[0];
		assert_string_equal(t->fields[1]->name, "seen");
		assert_true(t->fields[1]->is_lossy);
		assert_false(t->fields[0]->is_lossy);
		assert_contains(p.lines, "are altered to fit (lossy: allow)");
	}
	fake_plan_clear(&p);
	return is_allowed;
}

static void test_types_loss_is_allowed_by_name(void **state)
{
	assert_true(allows(HEAD "    between: [p, q]\n"
				"    tables: [{ table: t, fields: [{ column: "
				"seen, lossy: allow }] }]\n"));
	assert_true(allows(HEAD
			   "    between: [p, q]\n"
			   "    tables: [{ table: t, lossy: allow, fields: "
			   "[seen] }]\n"));
	assert_true(allows(HEAD
			   "    between: [p, q]\n"
			   "    lossy: allow\n"
			   "    tables: [{ table: t, fields: [seen] }]\n"));
	assert_false(allows(HEAD
			    "    between: [p, q]\n"
			    "    lossy: refuse\n"
			    "    tables: [{ table: t, fields: [seen] }]\n"));
	/* No column carries it at all. */
	assert_false(allows(HEAD
			    "    between: [p, a]\n"
			    "    lossy: allow\n"
			    "    tables: [{ table: t, fields: [seen] }]\n"));
	/* What goes from the coarse one to the fine one loses nothing. */
	assert_false(allows(HEAD
			    "    from: p\n    to: q\n"
			    "    tables: [{ table: t, fields: [seen] }]\n"));
}

/* A label that the other side lacks is refused when it comes, and not changed.
 */
static void test_types_a_label_may_be_missing(void **state)
{
	struct fake_plan p;

	fake_first(&p, HEAD "    between: [p, q]\n"
			    "    tables: [{ table: t, fields: [mood] }]\n");
	assert_int_equal(p.problems.n, 0);
	assert_contains(p.lines, "it has no label 'it's'");
	fake_plan_clear(&p);
}

static void test_types_one_way_is_judged_one_way(void **state)
{
	struct fake_plan p;

	fake_first(&p,
		   HEAD "    from: q\n    to: p\n"
			"    tables: [{ table: t, fields: [seen, mood] }]\n");
	assert_int_equal(p.problems.n, 0);
	assert_lacks(p.lines, "warning");
	fake_plan_clear(&p);
}

static void test_types_what_is_refused_by_value_is_warned_of(void **state)
{
	struct fake_plan p;

	fake_first(&p, HEAD "    between: [p, a]\n"
			    "    tables: [{ table: t, fields: [price] }]\n");
	assert_int_equal(p.problems.n, 0);
	assert_contains(
		p.lines,
		"! connection p | warning | column price of public.t: "
		"numeric(10,2) on 'p' cannot store all values of TEXT from "
		"'a': it holds 8 digits before the decimal point and 2 after "
		"it; declare it as numeric; other values become dead letters");
	fake_plan_clear(&p);
}

static void test_types_keys_must_be_equal_on_both_sides(void **state)
{
	struct fake_plan p;

	fake_first(&p, HEAD "    between: [p, a]\n    tables: [k]\n");
	assert_int_equal(p.problems.n, 2); /* each way */
	assert_contains(p.shown, "1.0 and 1.00 are the same key");
	fake_plan_clear(&p);
}

/* Each way out does what it says, to the letter. */
static void test_types_say_what_to_do(void **state)
{
	struct fake_plan p;

	fake_first(&p, HEAD "    between: [p, m]\n    tables: [name]\n");
	assert_int_equal(p.problems.n, 0);
	assert_contains(p.lines,
			"declare it as varchar(9) character set utf8mb4");
	assert_contains(
		p.lines,
		"column first of public.name is NOT NULL but is nullable on "
		"another side; rows with NULL become dead letters | BEGIN; SET "
		"LOCAL lock_timeout = '500ms'; ALTER TABLE \"public\".\"name\" "
		"ALTER \"first\" DROP NOT NULL; COMMIT;");
	/* A time without a zone may be a moment elsewhere. */
	const Synod__Definition__Table *t =
		p.plan.definition->syncs[0]->tables[0];
	assert_string_equal(t->fields[2]->name, "seen");
	assert_int_equal(t->fields[2]->type, VALUE_TIMESTAMP);
	fake_plan_clear(&p);
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_types_what_would_lose_is_refused_at_once),
		TEST(test_types_loss_is_allowed_by_name),
		TEST(test_types_a_label_may_be_missing),
		TEST(test_types_one_way_is_judged_one_way),
		TEST(test_types_what_is_refused_by_value_is_warned_of),
		TEST(test_types_say_what_to_do),
		TEST(test_types_keys_must_be_equal_on_both_sides),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
