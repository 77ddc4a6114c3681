/* Merging two revisions of one definition. */
#include "node/evolution/rebase.h"

#include "cluster/core/control/command.h"
#include "tests/unit/core/declare.h"
#include "tests/unit/unit.h"

enum { SOURCE = 1, TARGET = 2, NEW_ID = 4 };

/* Three equal definitions, each with a sync of three tables. */
struct versions {
	struct declare base, ours, theirs;
};

static void declare_shop(struct declare *a)
{
	declare_init(a);
	declare_connection(a, SOURCE, "berlin");
	declare_connection(a, TARGET, "paris");
	Synod__Definition__Sync *s = declare_sync(
		a, 1, "shop", catalog_bit(SOURCE) | catalog_bit(TARGET), false);

	declare_table(a, s, 1, "item");
	declare_table(a, s, 2, "price");
	declare_table(a, s, 3, "stock");
}

static int setup(void **state)
{
	static struct versions v;

	declare_shop(&v.base);
	declare_shop(&v.ours);
	declare_shop(&v.theirs);
	*state = &v;
	return 0;
}

static int teardown(void **state)
{
	struct versions *v = *state;

	arena_free(&v->base.arena);
	arena_free(&v->ours.arena);
	arena_free(&v->theirs.arena);
	return 0;
}

static const Synod__Definition__Definition *merge(struct versions *v)
{
	return rebase_definition(&(struct rebase){
		&v->base.d, &v->ours.d, &v->theirs.d, &v->ours.arena});
}

static void add_table(struct declare *a, const char *name)
{
	declare_table(a, a->d.syncs[0], NEW_ID, name);
	a->d.next_table_id = NEW_ID + 1;
}

static void rename_column(struct declare *a, size_t table)
{
	a->d.syncs[0]->tables[table]->sides[0]->columns[1] =
		command_text("label");
}

static void test_changes_of_different_tables_are_merged(void **state)
{
	struct versions *v = *state;

	v->ours.d.syncs[0]->n_tables--;
	add_table(&v->ours, "stock");
	rename_column(&v->theirs, 1);
	const Synod__Definition__Definition *d = merge(v);

	assert_non_null(d);
	assert_int_equal(d->next_table_id, NEW_ID + 1);
	assert_int_equal(d->syncs[0]->n_tables, 3);
	assert_int_equal(d->syncs[0]->tables[0]->id, 1);
	assert_string_equal(d->syncs[0]->tables[1]->sides[0]->columns[1],
			    "label");
	assert_int_equal(d->syncs[0]->tables[2]->id, NEW_ID);
}

static void test_a_changed_table_is_not_removed(void **state)
{
	struct versions *v = *state;

	v->ours.d.syncs[0]->n_tables--;
	rename_column(&v->theirs, 2);
	assert_null(merge(v));
}

static void test_an_id_is_given_once(void **state)
{
	struct versions *v = *state;

	add_table(&v->ours, "order");
	add_table(&v->theirs, "refund");
	assert_null(merge(v));
}

static void test_a_sync_has_one_change_of_its_own(void **state)
{
	struct versions *v = *state;

	v->ours.d.syncs[0]->allows_drops = true;
	rename_column(&v->theirs, 0);
	assert_true(merge(v)->syncs[0]->allows_drops);
	v->theirs.d.syncs[0]->takes_tables = true;
	assert_null(merge(v));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_changes_of_different_tables_are_merged),
		TEST(test_a_changed_table_is_not_removed),
		TEST(test_an_id_is_given_once),
		TEST(test_a_sync_has_one_change_of_its_own),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
