/* The expected schemas are what Debezium's converter registers; story.avro asks
 * it. The expected bytes follow the Avro specification. */
#include "connectors/common/avro/datum.h"

#include <string.h>

#include "connectors/common/avro/translate.h"
#include "connectors/common/event/convert.h"
#include "connectors/common/event/put.h"
#include "tests/unit/connectors/event_bed.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

#define BYTES(text)                                       \
	{                                                 \
		(const uint8_t *)(text), sizeof(text) - 1 \
	}

static struct arena arena;
static struct err e;

static int open_arena(void **state)
{
	arena_init(&arena, 4096);
	return 0;
}

static int close_arena(void **state)
{
	arena_free(&arena);
	return bed_clear(state);
}

/* JSON in this file has ' for ". */
static struct bytes json(const char *text)
{
	char *copy = arena_strdup(&arena, text);

	for (char *at = copy; (at = strchr(at, '\''));)
		*at = '"';
	return bytes_of_text(copy);
}

static const char *end_text(struct value_buf *b)
{
	put_char(b, 0);
	return (const char *)value_buf_end(b, &arena).data;
}

static struct schema parse(const char *text)
{
	struct schema s;

	assert_int_equal(schema_parse(json(text), &arena, &s, &e), 0);
	return s;
}

/* Returns the JSON, or the error. */
static const char *decode(struct bytes schema, struct bytes datum)
{
	struct type_scope scope;
	struct value_buf b = {0};
	const struct avro_type *t;

	type_scope_init(&scope);
	const bool is_good = type_parse(&scope, schema, &t, &e) == 0 &&
			     datum_decode(t, datum, &b, &e) == 0;
	const char *text = end_text(&b);

	type_scope_clear(&scope);
	return is_good ? text : e.text;
}

/* -- writing --------------------------------------------------------------- */
#define STRUCT(fields, rest) "{'type':'struct','fields':[" fields "]" rest "}"
#define N "{'type':'int32','field':'n'}"
#define PAIR STRUCT(N ",{'type':'string','optional':true,'field':'s'}", "")

static void test_schemas_are_those_of_the_converter(void **state)
{
	/* clang-format off */
	static const char *const samples[][2] = {
		{"{'type':'string','optional':true}", "['null','string']"},
		{"{'type':'double','optional':true,'default':'NaN'}",
		 "['null','double']"},
		{STRUCT("{'type':'int32','field':''}", ""), NULL},
		{"{'type':'int16','optional':true,'default':3}",
		 "[{'type':'int','connect.default':3,'connect.type':'int16'},"
		 "'null']"},
		{"{'type':'bytes','name':'" SCHEMA_DECIMAL "','version':1,"
		 "'parameters':{'scale':'2'},'default':'AJY='}",
		 "{'type':'bytes','scale':2,'precision':64,'connect.version':1,"
		 "'connect.parameters':{'scale':'2'},'connect.default':"
		 "'\\u0000\xc2\x96','connect.name':'" SCHEMA_DECIMAL "',"
		 "'logicalType':'decimal'}"},
		{STRUCT(STRUCT(N, ",'name':'b.In','field':'x'") ","
			STRUCT(N, ",'name':'b.In','optional':true,'field':'y'"),
			",'name':'a.Out'"),
		 "{'type':'record','name':'Out','namespace':'a','fields':["
		 "{'name':'x','type':{'type':'record','name':'In','namespace':"
		 "'b','fields':[{'name':'n','type':'int'}],'connect.name':"
		 "'b.In'}},{'name':'y','type':['null','b.In'],'default':null}],"
		 "'connect.name':'a.Out'}"},
		{STRUCT(STRUCT("", ",'field':'x'"), ""),
		 "{'type':'record','name':'ConnectDefault','namespace':"
		 "'io.confluent.connect.avro','fields':[{'name':'x','type':"
		 "{'type':'record','name':'ConnectDefault2','fields':[]}}]}"},
		{STRUCT(N "," N, ""), NULL},
		{STRUCT("{'type':'int32','field':'a b'}", ""), NULL},
		{STRUCT(STRUCT(N, ",'name':'A','field':'x'"), ",'name':'A'"),
		 NULL},
	};
	/* clang-format on */

	for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
		const struct schema s = parse(samples[i][0]);
		struct value_buf b = {0};
		const int rc = translate_schema(&s, &b, &e);
		const char *text = end_text(&b);

		assert_int_equal(rc, samples[i][1] ? 0 : ERR_DATA);
		if (samples[i][1])
			assert_string_equal(
				text, (const char *)json(samples[i][1]).data);
	}
}

static void test_values_are_encoded_or_rejected(void **state)
{
	/* clang-format off */
	static const struct {
		const char *schema, *json;
		struct bytes datum; /* none: it is rejected */
	} samples[] = {
		{"{'type':'int64'}", "-9223372036854775808",
		 BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\1")},
		{"{'type':'int64'}", "9223372036854775808", {0}},
		{"{'type':'int64'}", "18446744073709551617", {0}},
		{"{'type':'int32'}", "2147483648", {0}},
		{"{'type':'int32'}", "1.5", {0}},
		{"{'type':'int32'}", "null", {0}},
		{"{'type':'int32','default':1}", "null", BYTES("\2")},
		{"{'type':'int32','optional':true}", "null", BYTES("\0")},
		{"{'type':'int32','optional':true,'default':1}", "null",
		 BYTES("\2")},
		{"{'type':'float'}", "0.1", BYTES("\xcd\xcc\xcc\x3d")},
		{"{'type':'double'}", "-0.0", BYTES("\0\0\0\0\0\0\0\x80")},
		{"{'type':'float'}", "'-Infinity'", BYTES("\0\0\x80\xff")},
		{"{'type':'string'}", "'\\\\\\uD83E\\uDD89'",
		 BYTES("\x0a\\\xf0\x9f\xa6\x89")},
		{"{'type':'string'}", "'open\\", {0}},
		{"{'type':'bytes'}", "'AP8='", BYTES("\0\xff")},
		{"{'type':'bytes','optional':true}", "'AP8='",
		 BYTES("\2\4\0\xff")},
		{"{'type':'array','items':{'type':'boolean'}}", "[true, false]",
		 BYTES("\4\1\0\0")},
		{"{'type':'map','keys':{'type':'string'},'values':"
		 "{'type':'int8'}}", "{'k':-1}", BYTES("\2\2k\1\0")},
		{PAIR, "{'n':1,'s':'x'}", BYTES("\2\2\2x")},
		{PAIR, "{ 's': 'x', 'n': 1 }", BYTES("\2\2\2x")},
		{PAIR, "{'n':1}", BYTES("\2\0")},
		{PAIR, "{'n':1,'other':2}", {0}},
		{PAIR, "{'n':1,'s':'x','other':2}", {0}},
	};
	/* clang-format on */

	for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
		const struct schema s = parse(samples[i].schema);
		struct value_buf b = {0};
		const int rc = datum_encode(&s, json(samples[i].json), &b, &e);
		const struct bytes datum = value_buf_end(&b, &arena);

		if (samples[i].datum.data
			    ? rc || bytes_compare(datum, samples[i].datum)
			    : rc != ERR_DATA)
			fail_msg("%s as %s", samples[i].json,
				 samples[i].schema);
	}
}

/* -- reading --------------------------------------------------------------- */
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define LINK                                                                   \
	"{'type':'record','name':'a.L','fields':[{'name':'n','type':['null','" \
	"L']}]}"

static void test_data_is_decoded_or_rejected(void **state)
{
	/* clang-format off */
	static const struct {
		const char *schema;
		struct bytes datum;
		const char *result; /* or a part of the error */
	} samples[] = {
		{"{'type':'array','items':'int'}", BYTES("\3\4\2\4\2\6\0"),
		 "[1,2,3]"},
		{LINK, BYTES("\2\0"), "{'n':{'n':null}}"},
		{LOGICAL("long", "timestamp-nanos"), BYTES("\1"),
		 "'1969-12-31T23:59:59.999999Z'"},
		{LOGICAL("long", "date"), BYTES("\2"), "1"},
		{"[" LOGICAL("bytes", "big-decimal") "]", BYTES("\0\6\2\xfb\6"),
		 "-0.005"},
		{"{'type':'bytes','logicalType':'decimal','scale':-2}",
		 BYTES("\1\0"), "256E+2"},
		{"{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}",
		 BYTES("0123456789abcdef"),
		 "'30313233-3435-3637-3839-616263646566'"},
		{LINK, BYTES("\4"), "field 'n': the index"},
		{"'string'", BYTES("\1"), "ends too early"},
		{"'string'", BYTES("\2\xff"), "UTF-8"},
		{"'int'", BYTES("\xff\xff\xff\xff\x7f"), "32 bits"},
		{"{'type':'array','items':'null'}",
		 BYTES("\xfe\xff\xff\xff\xff\x7f\0"), "too large"},
		{"{'type':'record','name':'R',"
		 "'fields':[{'name':'r','type':'R'}]}",
		 BYTES(""), "too deeply"},
		{"'Missing'", BYTES(""), "unknown type"},
	};
	/* clang-format on */

	for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
		const char *got =
			decode(json(samples[i].schema), samples[i].datum);
		const char *wanted = (const char *)json(samples[i].result).data;

		if (got == e.text ? !strstr(got, wanted)
				  : strcmp(got, wanted) != 0)
			fail_msg("%s: %s", samples[i].schema, got);
	}
}

/* -- converters ------------------------------------------------------------ */
static void test_names_are_adjusted_as_in_debezium(void **state)
{
	assert_string_equal(
		schema_adjust_field("1 a.é_", SCHEMA_ADJUST_AVRO, &arena),
		"_1_a___");
	assert_string_equal(
		schema_adjust_field("1_ж🦉", SCHEMA_ADJUST_UNICODE, &arena),
		"_u0031_u005f_u436_ud83e_udd89");
	assert_string_equal(
		schema_adjust_name("a-b.2024", SCHEMA_ADJUST_AVRO, &arena),
		"a_b._2024");
}

static void test_keys_and_values_have_their_own_converters(void **state)
{
	bed_lay_table(PG, VALUE_TEXT, "text");
	bed.values[1] = text_value("x");
	assert_non_null(strstr(bed_told("schemas=true key_schemas=false"),
			       "\"payload\":{\"before\""));
	assert_string_equal(bed_text_of(bed.made.list[0].key), "{\"id\":1}");
	assert_string_equal(
		bed_told("format=row encoding=string key_encoding=string"),
		"Struct{id=1,v=x}");
	assert_string_equal(bed_text_of(bed.made.list[0].key), "Struct{id=1}");
	assert_int_equal(bed_open_maker("format=cloudevents encoding=avro"),
			 ERR_INVALID);
	assert_int_equal(bed_open_maker("encoding=bytes"), 0);
	assert_int_equal(bed_make(), ERR_DATA);

	struct event_message m = {.value = json("'YWI='"),
				  .value_schema = event_schema(
					  bed.maker, json("{'type':'bytes'}"))};

	assert_int_equal(event_convert(bed.maker, &m, &arena, &e), 0);
	assert_string_equal(bed_text_of(m.value), "ab");
	m.value = json("null");
	assert_int_equal(event_convert(bed.maker, &m, &arena, &e), 0);
	assert_null(m.value.data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_schemas_are_those_of_the_converter),
		cmocka_unit_test(test_values_are_encoded_or_rejected),
		cmocka_unit_test(test_data_is_decoded_or_rejected),
		cmocka_unit_test(test_names_are_adjusted_as_in_debezium),
		cmocka_unit_test(
			test_keys_and_values_have_their_own_converters),
	};

	return cmocka_run_group_tests(tests, open_arena, close_arena);
}
