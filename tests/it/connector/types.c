/* Every type: the column that a kind offers for one of another system takes its
 * values, and gives them back in the load and in the stream. Values at the
 * edges, and all pairs of columns, are in tests/it/types. */
#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "tests/it/connector/suite.h"

#include <stdio.h>

#define TYPES_BYTES(text) .bytes = {(const uint8_t *)(text), sizeof(text) - 1}

/* As PostgreSQL has them. */
static const struct {
	const char *native;
	struct value value;
} columns[] = {
	{"boolean", {.type = VALUE_BOOL, .boolean = true}},
	{"bigint", {.type = VALUE_INT64, .i64 = INT64_MIN}},
	{"numeric(12,3)",
	 {.type = VALUE_DECIMAL, TYPES_BYTES("-123456789.050")}},
	{"real", {.type = VALUE_F32, .f32 = 0.1F}},
	{"double precision", {.type = VALUE_F64, .f64 = -1.0 / 3}},
	{"text",
	 {.type = VALUE_TEXT, TYPES_BYTES("it's \\ \xf0\x9f\x98\x80 ")}},
	{"bytea", {.type = VALUE_BYTES, TYPES_BYTES("\0\xff'")}},
	{"date", {.type = VALUE_DATE, .i64 = -365}},
	{"time(6) without time zone", {.type = VALUE_TIME, .i64 = 86399999999}},
	{"timestamp(6) without time zone",
	 {.type = VALUE_DATETIME, .i64 = 1700000000123456}},
	{"timestamp(6) with time zone",
	 {.type = VALUE_TIMESTAMP, .i64 = 1700000000654321}},
	{"uuid", {.type = VALUE_UUID, .uuid = {0xab, 1, 2, [15] = 0xff}}},
	{"json", {.type = VALUE_JSON, TYPES_BYTES("{\"a\": [1, null]}")}},
};
enum { TYPES_N = sizeof columns / sizeof *columns };

static void add_column(size_t i)
{
	const struct connector_column other = {.name = "c",
					       .type = columns[i].value.type,
					       .native = columns[i].native,
					       .is_nullable = true};
	char name[8], native[128];
	const struct connector_alter alter = {
		.table = "t", .column = name, .native = native, .is_new = true};

	snprintf(name, sizeof name, "c%zu", i);
	sink_must(rig_kind.connector->alter.column_type(
		&other, native_kind_of("postgresql"), native, sizeof native,
		&sink.why));
	sink_must(rig_kind.connector->alter.column(&rig->target, &alter,
						   &sink.why));
}

/* The line of one change of the row. */
static void expect_row(const char *head, const struct value *values)
{
	char row[1024] = "", line[1100];

	rig_print(row, sizeof row, values, 1 + TYPES_N);
	snprintf(line, sizeof line, "%s%s\n", head, row);
	rig_expect(rig, line);
}

static void test_types_come_back_as_they_were_written(void **state)
{
	struct value values[1 + TYPES_N] = {sink_int(1)};
	struct change_writer w;

	rig_open(rig, NULL);
	rig_run(rig, "create table t(id bigint primary key)");
	for (size_t i = 0; i < TYPES_N; i++)
		add_column(i);
	const struct connector_table *t = rig_plan(rig, 1, "t", true);
	for (size_t i = 0; i < TYPES_N; i++) {
		values[1 + i] = columns[i].value;
		values[1 + i].state = VALUE_SET;
		t->table->fields[1 + i]->type = (uint32_t)columns[i].value.type;
		t->table->fields[1 + i]->native =
			arena_strdup(&rig->arena, columns[i].native);
	}

	sink_reopen(10);
	sink_begin(&w);
	sink_add_values(&w, 1, CHANGE_PUT, values, 1 + TYPES_N);
	sink_must(sink_write(sink.apply, &w, true, &suite_rejects));

	rig->level = 0;
	suite_start();
	expect_row("load read 1 ", values);
	rig_run(rig, "update t set id = 2");
	values[0].i64 = 2;
	expect_row("local delete 1 1 put 1 ", values);
}

const struct CMUnitTest suite_types[] = {
	cmocka_unit_test(test_types_come_back_as_they_were_written),
	{0},
};
