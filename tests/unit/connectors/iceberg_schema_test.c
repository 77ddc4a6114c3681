/* How an Iceberg table's columns and partitions follow the definition. */
#include "base/phrase.h"
#include "connectors/common/value/text.h"
#include "tests/unit/connectors/iceberg_rig.h"
#include "tests/unit/unit.h"

static struct iceberg_rig rig;

static int open_rig(void **state)
{
	iceberg_rig_open(&rig, "");
	iceberg_rig_add_field(&rig, "id", VALUE_INT64)->is_key = true;
	iceberg_rig_add_field(&rig, "a", VALUE_TEXT);
	iceberg_rig_add_field(&rig, "b", VALUE_F32);
	iceberg_rig_follow_schema(&rig, false);
	return 0;
}

static int close_rig(void **state)
{
	iceberg_rig_close(&rig);
	return 0;
}

static void assert_columns(const char *expected)
{
	const struct ice_layout *l = &rig.table.plan.layout;
	char text[256] = "", type[ICE_TYPE_NAME_BYTES];

	for (size_t i = 0; i < l->n; i++)
		phrase_add(text, sizeof text, "%s%d %s %s", i ? ", " : "",
			   l->columns[i].id, l->columns[i].name,
			   ice_type_name(&l->columns[i], type));
	assert_string_equal(text, expected);
}

static void rename_field(size_t field, const char *name)
{
	rig.fields[field].former = rig.fields[field].name;
	rig.fields[field].name = rig.columns[field] =
		arena_strdup(&rig.session.arena, name);
}

static void retire_field(size_t field)
{
	rig.fields[field].is_retired = true;
	rig.columns[field] = arena_strdup(&rig.session.arena, "");
}

static void test_swapped_names_keep_their_field_ids(void **state)
{
	rename_field(1, "b");
	rename_field(2, "a");

	iceberg_rig_follow_schema(&rig, false);

	assert_columns("1 id long, 2 b string, 3 a float");
}

static void test_a_reused_name_gets_a_new_field_id(void **state)
{
	retire_field(1);
	iceberg_rig_add_field(&rig, "a", VALUE_TEXT);

	iceberg_rig_follow_schema(&rig, false);

	assert_columns("1 id long, 3 b float, 4 a string");
}

static void test_an_earlier_schema_keeps_its_id(void **state)
{
	const int64_t id = rig.table.metadata.schema_id;

	iceberg_rig_add_field(&rig, "c", VALUE_TEXT);
	iceberg_rig_follow_schema(&rig, false);
	retire_field(3);

	iceberg_rig_follow_schema(&rig, false);

	assert_int_equal(rig.table.metadata.schema_id, id);
}

static void retype_field(size_t field, enum value_type type)
{
	retire_field(field);
	rig.fields[field].former = rig.fields[field].name;
	iceberg_rig_add_field(&rig, rig.fields[field].name, type);
}

static void test_a_promoted_type_keeps_its_field_id(void **state)
{
	retype_field(2, VALUE_F64);

	iceberg_rig_follow_schema(&rig, false);

	assert_columns("1 id long, 2 a string, 3 b double");
}

static void test_another_type_waits_for_a_conversion(void **state)
{
	retype_field(1, VALUE_INT64);

	iceberg_rig_follow_schema(&rig, false);

	assert_true(rig.table.plan.needs_conversion);
	assert_true(rig.table.plan.layout.is_reloaded[1]);
	assert_columns("1 id long, 2 a string, 3 b float");
	iceberg_rig_follow_schema(&rig, true);
	assert_false(rig.table.plan.needs_conversion);
	assert_columns("1 id long, 4 a long, 3 b float");
}

static void test_a_superseded_table_changes_nothing(void **state)
{
	rig.definition.id = 2;
	iceberg_rig_add_field(&rig, "c", VALUE_DATE);
	iceberg_rig_follow_schema(&rig, false);
	rig.definition.id = 1;
	rig.definition.n_fields--;

	iceberg_rig_follow_schema(&rig, false);

	assert_columns("1 id long, 2 a string, 3 b float, 4 c date");
	assert_int_equal(rig.table.plan.binding.fields[3], ICE_NO_FIELD);
}

static void test_locations_outside_of_the_path_are_refused(void **state)
{
	char parent[128] = "";
	struct err e = {0};

	phrase_add(parent, sizeof parent, "%s/../x", rig.directory);
	const char *const locations[] = {"file:/srv/x", parent, "gs://b/x"};

	for (size_t i = 0; i < sizeof locations / sizeof *locations; i++)
		assert_int_equal(ice_storage_check(rig.session.storage,
						   locations[i], &e),
				 ERR_SCHEMA);
}

static void test_the_option_partition_by_is_parsed(void **state)
{
	static const char *const invalid[] = {
		"day(x)",          "t:",           "t: day(x",     "t: week(x)",
		"t: bucket(0, x)", "t: bucket(x)", "t: day(3, x)", "t: a,, b"};
	struct ice_partition_option o;
	struct arena *arena = &rig.session.arena;

	assert_int_equal(
		ice_partition_option_parse(
			" public.t : DAYS( at ), b ;\n u:bucket(16,Order ID);\n",
			arena, &o, NULL),
		0);

	assert_int_equal(o.n, 3);
	assert_string_equal(o.terms[0].table, "public.t");
	assert_string_equal(o.terms[0].transform, "day");
	assert_string_equal(o.terms[1].transform, "identity");
	assert_string_equal(o.terms[2].transform, "bucket[16]");
	assert_string_equal(o.terms[2].column, "Order ID");
	for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
		assert_int_equal(
			ice_partition_option_parse(invalid[i], arena, &o, NULL),
			ERR_INVALID);
}

/* The examples in appendix B of the Iceberg table specification. */
static void test_buckets_have_the_specified_hashes(void **state)
{
	static const struct {
		const char *text;
		enum value_type type;
		int32_t hash;
	} cases[] = {{"34", VALUE_INT64, 2017239379},
		     {"14.20", VALUE_DECIMAL, -500754589},
		     {"2017-11-16", VALUE_DATE, -653330422},
		     {"22:31:08", VALUE_TIME, -662762989},
		     {"2017-11-16 22:31:08", VALUE_DATETIME, -2047944441},
		     {"iceberg", VALUE_TEXT, 1210000089},
		     {"f79c3e09-677c-4bbd-a479-3f349cb785e7", VALUE_UUID,
		      1488055340},
		     {"\\x00010203", VALUE_BYTES, -188683207}};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct warehouse_column c = {
			.type = cases[i].type, .precision = 9, .scale = 2};
		struct value v;

		assert_int_equal(text_to_value(c.type,
					       bytes_of_text(cases[i].text),
					       &rig.session.arena, &v, NULL),
				 0);
		assert_int_equal((int32_t)ice_bucket_hash(&c, &v),
				 cases[i].hash);
	}
}

#define RIG_TEST(test) \
	cmocka_unit_test_setup_teardown(test, open_rig, close_rig)

int main(void)
{
	const struct CMUnitTest tests[] = {
		RIG_TEST(test_swapped_names_keep_their_field_ids),
		RIG_TEST(test_a_reused_name_gets_a_new_field_id),
		RIG_TEST(test_an_earlier_schema_keeps_its_id),
		RIG_TEST(test_a_promoted_type_keeps_its_field_id),
		RIG_TEST(test_another_type_waits_for_a_conversion),
		RIG_TEST(test_a_superseded_table_changes_nothing),
		RIG_TEST(test_locations_outside_of_the_path_are_refused),
		RIG_TEST(test_the_option_partition_by_is_parsed),
		RIG_TEST(test_buckets_have_the_specified_hashes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
