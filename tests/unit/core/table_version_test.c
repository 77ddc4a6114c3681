/* Earlier versions of tables, and how long they are kept. */
#include "cluster/core/definitions/table_version.h"

#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "cluster/core/control/key.h"
#include "declare.h"
#include "proto/change.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

enum { ITEMS = 1, ORDERS = 2, SOURCE = 1 };

struct world {
	struct map *map;
	struct kv kv;
	struct declare a;
	struct catalog *catalog;
};

/* Revision N is the entry 10 * N. */
static void revise(struct world *w)
{
	const uint32_t number = catalog_revision(w->catalog) + 1;
	const struct revision r = {.number = number, .index = 10ULL * number};
	struct blob *packed = declare_pack(&w->a);
	struct catalog *before = w->catalog;
	Synod__Command__Revision c;

	synod__command__revision__init(&c);
	c.base_revision = number - 1;
	c.definition = codec_lend(blob_bytes(packed));
	assert_int_equal(revision_take(&w->kv, before, r.index, &c, NULL), 0);
	w->catalog = catalog_load(&w->kv);
	table_versions_follow(&w->kv, before, w->catalog, &r);
	catalog_free(before);
	blob_unref(packed);
}

/* The items have 2 fields in revisions 1 and 2, 3 in revision 3, and 4 now. */
static int setup(void **state)
{
	struct world *w = calloc(1, sizeof *w);

	w->map = map_new();
	w->kv = kv_mem(w->map);
	w->catalog = catalog_load(&w->kv);
	declare_pair(&w->a);
	revise(w);
	declare_table(&w->a, w->a.d.syncs[0], ORDERS, "orders");
	revise(w);
	declare_field(&w->a, w->a.d.syncs[0]->tables[0], "color");
	revise(w);
	declare_field(&w->a, w->a.d.syncs[0]->tables[0], "size");
	revise(w);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	catalog_free(w->catalog);
	declare_free(&w->a);
	map_free(w->map);
	free(w);
	return 0;
}

/* 0: no version is stored. */
static size_t count_fields(struct world *w, uint32_t table_id,
			   uint32_t revision)
{
	struct table_version v;

	return table_version_find(&w->kv, table_id, revision, &w->a.arena, &v)
		       ? v.table->n_fields
		       : 0;
}

static void test_only_an_altered_table_gets_a_version(void **state)
{
	static const size_t expected[] = {2, 2, 2, 3, 0};
	struct world *w = *state;

	for (uint32_t r = 0; r < sizeof expected / sizeof expected[0]; r++) {
		assert_int_equal(count_fields(w, ITEMS, r), expected[r]);
		assert_int_equal(count_fields(w, ORDERS, r), 0);
	}
}

static void test_a_removed_table_can_still_be_shown(void **state)
{
	struct world *w = *state;

	w->a.d.syncs[0]->n_tables = 1;
	revise(w);
	assert_true(revision_purge(&w->kv, w->catalog, 50));
	revise(w);
	assert_null(catalog_table(w->catalog, ORDERS));
	assert_string_equal(table_version_describe(&w->kv, w->catalog, ORDERS,
						   2, &w->a.arena)
				    ->table->name,
			    "orders");
}

static void test_a_version_goes_with_its_last_entry(void **state)
{
	Synod__Command__Batch late = SYNOD__COMMAND__BATCH__INIT;
	struct world *w = *state;

	assert_false(table_versions_are_obsolete(&w->kv, 30));
	assert_true(table_versions_are_obsolete(&w->kv, 31));
	late.task_id = task_capture_id(SOURCE);
	late.revision = 3;
	table_versions_take_batch(&w->kv, w->catalog, 45, &late);
	table_versions_prune(&w->kv, 45);
	assert_int_equal(count_fields(w, ITEMS, 0), 3);
	table_versions_prune(&w->kv, 46);
	assert_int_equal(count_fields(w, ITEMS, 0), 0);
}

static void test_a_dead_letter_keeps_its_version(void **state)
{
	/* The record is laid out as docs/internals/format-state.md says. */
	const struct value id = {VALUE_SET, VALUE_INT64, .i64 = 7};
	const uint8_t head[] = {1, 35, 0, 2, ITEMS, 0, 0, 0, 0};
	struct value_buf key = {0}, change = {0}, letter = {0};
	struct world *w = *state;

	change_key(&key, &id, 1);
	change_encode(
		&change,
		&(struct change_row){.op = CHANGE_DELETE,
				     .table_id = ITEMS,
				     .key = value_buf_end(&key, &w->a.arena)});
	value_buf_put(&letter, head, sizeof head);
	value_buf_bytes(&letter, value_buf_end(&change, &w->a.arena));
	value_buf_bytes(&letter, (struct bytes){0}); /* origin */
	value_buf_varint(&letter, 3);                /* revision */
	key_put(&w->kv, key_of_u64(KEY_LETTER, 1),
		value_buf_end(&letter, &w->a.arena));
	table_versions_prune(&w->kv, 1000);
	assert_int_equal(count_fields(w, ITEMS, 0), 3);
	assert_false(table_versions_are_obsolete(&w->kv, 1000));
	key_del(&w->kv, key_of_u64(KEY_LETTER, 1));
	assert_true(table_versions_are_obsolete(&w->kv, 1000));
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(test_only_an_altered_table_gets_a_version),
		CASE(test_a_removed_table_can_still_be_shown),
		CASE(test_a_version_goes_with_its_last_entry),
		CASE(test_a_dead_letter_keeps_its_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
