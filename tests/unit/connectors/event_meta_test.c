/* Messages about transactions, schema changes and heartbeats. */
#include <stdio.h>
#include <string.h>

#include "connectors/common/event/meta.h"
#include "connectors/common/stream/describe.h"
#include "connectors/common/value/json_walk.h"
#include "tests/unit/connectors/event_bed.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { TRACE_BYTES = 1024 };

static struct {
	struct event_meta *meta;
	struct apply_group group;
	/* One word for each message: B, E and its count, D, H, or the row's
	 * total_order (- if it has none). */
	char trace[TRACE_BYTES];
	struct event_place last;
	const char *topic, *key, *value, *id; /* of the last one of the sink */
	struct value_buf reported;
} run;

static int clear(void **state)
{
	event_meta_close(run.meta);
	value_buf_free(&run.reported);
	memset(&run, 0, sizeof run);
	return bed_clear(state);
}

static void trace(const char *word, const char *number)
{
	const size_t len = strlen(run.trace);

	(void)snprintf(run.trace + len, sizeof run.trace - len, "%s%s%.*s",
		       len ? " " : "", word, (int)strspn(number, "0123456789"),
		       number);
}

static const char *after(const char *text, const char *label)
{
	const char *at = strstr(text, label);

	return at ? at + strlen(label) : "";
}

static void expect_rising(const struct event_place *place)
{
	assert_true(event_place_compare(place, &run.last) > 0);
	run.last = *place;
}

static int receive(void *ctx, enum meta_topic topic,
		   const struct event_message *m, struct err *e)
{
	struct bytes whole;

	assert_true(json_walk_whole(m->value, &whole));
	run.topic = m->topic;
	run.key = bed_text_of(m->key);
	run.value = bed_text_of(m->value);
	run.id = m->id ? arena_strdup(&bed.arena, m->id) : NULL;
	if (topic != META_HEARTBEAT)
		expect_rising(&m->place);
	if (topic == META_MESSAGE)
		trace("M", after(run.value, "\"total_order\":"));
	else if (topic != META_TRANSACTION)
		trace(topic == META_SCHEMA ? "D" : "H", "");
	else if (strstr(run.value, "\"BEGIN\""))
		trace("B", "");
	else
		trace("E", after(run.value, "\"event_count\":"));
	return 0;
}

static int open_meta(enum native_kind kind, const char *options)
{
	static const struct connector_option list[] = {META_OPTIONS, {0}};

	clear(NULL);
	bed_lay_table(kind, VALUE_TEXT, "text");
	bed.values[1] = text_value("x");
	assert_int_equal(bed_open_maker(options), 0);
	return event_meta_open(bed.maker,
			       &(struct option_source){&bed.setup.target, list},
			       &run.meta, &bed.e);
}

static void start_attempt(void)
{
	run.trace[0] = 0;
	run.last = (struct event_place){0};
	event_meta_rewind(run.meta, (struct meta_sink){.send = receive});
}

static void start_call(struct apply_group group)
{
	run.group = group;
	event_meta_begin(run.meta, &run.group);
	start_attempt();
}

/* `row` has what differs between the rows of a test. */
static void offer(struct apply_row row, uint64_t txn_id)
{
	row.table = bed.row.table;
	row.change = bed.row.change;
	row.values = bed.values;
	row.origin = &bed.place;
	row.commit_us = 5000;
	bed.row = row;
	bed.place.txn_id = txn_id;
	bed.place.order += 3; /* The source had rows that were filtered out. */
	assert_int_equal(event_meta_before(run.meta, &bed.row, &bed.e), 0);
	assert_int_equal(bed_make(), 0);
}

static void send_row(struct apply_row row, uint64_t txn_id)
{
	offer(row, txn_id);
	assert_int_equal(
		event_meta_accept(run.meta, &bed.row, &bed.made, &bed.e), 0);
	for (size_t i = 0; i < bed.made.n; i++)
		expect_rising(&bed.made.list[i].place);
	if (bed.made.n == 0)
		return;
	const char *order =
		after(bed_text_of(bed.made.list[0].value), "\"total_order\":");

	trace(order[0] ? "" : "-", order);
}

static struct apply_row whole(uint64_t index, uint32_t ordinal, uint32_t txn)
{
	return (struct apply_row){.index = index,
				  .ordinal = ordinal,
				  .txn = txn,
				  .kind = TXN_LOCAL};
}

static struct apply_row cut(uint64_t index, uint32_t txn, enum txn_kind kind)
{
	return (struct apply_row){
		.index = index, .txn = txn, .kind = kind, .is_cut = true};
}

static void expect_end(const char *expected)
{
	assert_int_equal(event_meta_end(run.meta, &bed.e), 0);
	assert_string_equal(run.trace, expected);
}

static void expect_in(const char *text, const char *part)
{
	if (!strstr(text, part))
		fail_msg("%s is not in %s", part, text);
}

static void test_all_is_off_by_default(void **state)
{
	assert_int_equal(open_meta(PG, "transaction_metadata=true"), 0);
	assert_null(run.meta);
	assert_null(event_meta_topic(run.meta, META_TRANSACTION));
	assert_int_equal(event_meta_heartbeat_us(run.meta), 0);
}

static void test_bad_options_are_refused(void **state)
{
	assert_int_equal(open_meta(PG, "heartbeat=10"), ERR_INVALID);
	assert_int_equal(open_meta(PG, "heartbeat=0s"), ERR_INVALID);
	assert_int_equal(open_meta(PG, "heartbeat=1s heartbeat_topic={table}"),
			 ERR_INVALID);
	expect_in(bed.e.text, "option heartbeat_topic");
	assert_int_equal(open_meta(PG, "schema_changes=true schema_topic="),
			 ERR_INVALID);
}

static void test_heartbeat_has_no_id(void **state)
{
	assert_int_equal(open_meta(PG, "heartbeat=2s prefix=a/b"), 0);
	assert_int_equal(event_meta_heartbeat_us(run.meta), 2000000);
	assert_int_equal(
		event_meta_heartbeat(
			run.meta, (struct meta_sink){.send = receive}, &bed.e),
		0);
	assert_string_equal(run.topic, "__debezium-heartbeat.a_b");
	assert_string_equal(run.key, "{\"serverName\":\"a/b\"}");
	assert_null(run.id);
}

static void test_last_transaction_ends_with_its_group(void **state)
{
	assert_int_equal(open_meta(PG, "transaction_events=true"), 0);
	start_call((struct apply_group){0});
	send_row(whole(40, 0, 1), 8);
	send_row(whole(40, 1, 2), 9);
	send_row(whole(40, 2, 2), 9);
	expect_end("B 1 E1 B 1 2 E2");
	assert_string_equal(run.topic, "shop.transaction");
	assert_string_equal(run.key, "{\"id\":\"9:200\"}");
	assert_string_equal(
		run.value,
		"{\"status\":\"END\",\"id\":\"9:200\",\"event_count\":2,"
		"\"data_collections\":[{\"data_collection\":\"public.item\","
		"\"event_count\":2}],\"ts_ms\":5}");
	assert_string_equal(run.id, "01234567-7-40-2-1");
}

static void test_rows_without_messages_are_not_counted(void **state)
{
	assert_int_equal(
		open_meta(PG,
			  "transaction_events=true format=row deletes=drop"),
		0);
	start_call((struct apply_group){0});
	send_row(whole(40, 0, 1), 8);
	bed.row.change.op = CHANGE_DELETE;
	send_row(whole(40, 1, 1), 8);
	send_row(whole(40, 2, 2), 9);
	expect_end("B - E1");
}

static void test_counts_survive_calls_and_attempts(void **state)
{
	assert_int_equal(open_meta(PG, "transaction_events=true"), 0);
	for (int owner = 0; owner < 2; owner++) {
		start_call((struct apply_group){.goes_on = true});
		send_row(cut(40, 1, TXN_SEGMENT), 8);
		expect_end("B 1");
	}
	start_call((struct apply_group){.has_begun = true});
	send_row(cut(41, 0, TXN_LOCAL), 8);
	send_row(whole(41, 1, 1), 9);
	offer(whole(41, 2, 1), 9); /* The broker rejects it. */
	start_attempt();
	send_row(cut(41, 0, TXN_LOCAL), 8);
	send_row(whole(41, 1, 1), 9);
	expect_end("2 E2 B 1 E1");
}

static void test_end_follows_a_call_without_rows(void **state)
{
	assert_int_equal(open_meta(PG, "transaction_events=true"), 0);
	start_call((struct apply_group){.goes_on = true});
	send_row(cut(40, 1, TXN_SEGMENT), 8);
	expect_end("B 1");
	start_call((struct apply_group){.has_begun = true});
	expect_end("E1");
	assert_string_equal(run.id, "01234567-7-40-0-1");
}

static void test_replayed_rows_are_in_no_transaction(void **state)
{
	assert_int_equal(open_meta(PG, "transaction_events=true"), 0);
	start_call((struct apply_group){0});
	send_row(cut(40, 1, TXN_SEGMENT), 8);
	send_row((struct apply_row){.index = 41,
				    .is_replay = true,
				    .is_interposed = true},
		 3);
	send_row(cut(42, 1, TXN_LOCAL), 8);
	send_row((struct apply_row){.index = 43, .is_replay = true}, 8);
	expect_end("B 1 - 2 E2 -");
}

static void test_binlog_without_gtids_has_one_id(void **state)
{
	assert_int_equal(open_meta(MY, "transaction_events=true"), 0);
	start_call((struct apply_group){0});
	bed.place.file = bytes_of_text("bin.1");
	send_row(whole(40, 0, 1), 0);
	bed.place.at = 300;
	send_row(whole(40, 1, 1), 0);
	expect_in(bed_text_of(bed.made.list[0].value),
		  "{\"id\":\"file=bin.1,pos=200\",\"total_order\":2");
	send_row(whole(40, 2, 2), 0);
	expect_end("B 1 2 E2 B 1 E1");
	assert_string_equal(run.key, "{\"id\":\"file=bin.1,pos=300\"}");
}

/* -- schema changes -------------------------------------------------------- */
static void collect(void *ctx, uint32_t table_id, struct bytes packed)
{
	value_buf_put(&run.reported, packed.data, packed.len);
}

static struct apply_ddl ddl_of(uint64_t index, bool is_leading)
{
	return (struct apply_ddl){.table = &bed.table,
				  .packed = value_buf_view(&run.reported),
				  .index = index,
				  .is_leading = is_leading};
}

static void report_column(const char *native, const char *preset)
{
	const struct capture_setup setup = {.callbacks.schema_change = collect};
	Synod__Ddl__Change change;
	Synod__Ddl__Column column, *list = &column;

	synod__ddl__change__init(&change);
	synod__ddl__column__init(&column);
	column.native = arena_strdup(&bed.arena, native);
	column.preset = arena_strdup(&bed.arena, preset);
	change.type = SYNOD__DDL__CHANGE__TYPE__ALTER;
	change.database = arena_strdup(&bed.arena, "app");
	change.table = arena_strdup(&bed.arena, "a\"b");
	change.columns = &list;
	change.n_columns = 1;
	describe_report(&setup, &change);
}

static void test_schema_changes_keep_their_order(void **state)
{
	assert_int_equal(
		open_meta(MY, "transaction_events=true schema_changes=true"),
		0);
	report_column("set('a,b','it''s') character set utf8mb4 collate x",
		      "'a,b'");
	const struct apply_ddl list[] = {ddl_of(40, true), ddl_of(40, false),
					 ddl_of(41, true), ddl_of(42, false)};

	start_call((struct apply_group){.ddl = list, .n_ddl = 4});
	send_row(whole(40, 0, 1), 0);
	send_row(whole(41, 0, 2), 0);
	expect_end("D B 1 E1 D D B 1 E1 D");
	assert_string_equal(run.topic, "shop");
	assert_string_equal(run.key, "{\"databaseName\":\"app\"}");
	expect_in(run.value, "\"id\":\"\\\"app\\\".\\\"a\\\"\\\"b\\\"\"");
	expect_in(run.value, "\"charsetName\":\"utf8mb4\",\"length\":3,");
	expect_in(run.value, "\"defaultValueExpression\":\"a,b\","
			     "\"enumValues\":[\"'a,b'\",\"'it''s'\"]");
}

static void report_message(const char *prefix, uint32_t xid, uint32_t ordinal)
{
	Synod__Ddl__Changes list = SYNOD__DDL__CHANGES__INIT;
	Synod__Ddl__Message m, *only = &m;
	uint8_t packed[64];

	synod__ddl__message__init(&m);
	m.prefix.data = (uint8_t *)arena_strdup(&bed.arena, prefix);
	m.prefix.len = strlen(prefix);
	m.xid = xid;
	m.ordinal = ordinal;
	list.messages = &only;
	list.n_messages = 1;
	value_buf_put(&run.reported, packed,
		      synod__ddl__changes__pack(&list, packed));
}

static void test_logical_messages_are_merged_with_rows(void **state)
{
	assert_int_equal(open_meta(PG, "message_topic=m message_include=("),
			 ERR_INVALID);
	assert_int_equal(open_meta(PG, "transaction_events=true "
				       "message_topic=m message_exclude=b"),
			 0);
	report_message("", 7, 0);
	report_message("B", 7, 1);
	report_message("bb", 7, 1);
	report_message("a", 8, 2);
	report_message("a", 0, 2);
	const struct apply_ddl ddl = ddl_of(40, true);

	start_call((struct apply_group){.ddl = &ddl, .n_ddl = 1});
	send_row(whole(40, 0, 1), 7);
	send_row(whole(40, 1, 1), 7);
	send_row(whole(40, 2, 2), 9);
	expect_end("B M1 2 M3 4 E4 B M1 E1 M B 1 E1");
	start_attempt();
	expect_end("B M1 M2 E2 B M1 E1 M");
}

static void test_corrupt_schema_change_is_an_error(void **state)
{
	assert_int_equal(open_meta(MY, "schema_changes=true"), 0);
	value_buf_put(&run.reported, "\x0a\x7f", 2);
	const struct apply_ddl ddl = ddl_of(40, true);

	start_call((struct apply_group){.ddl = &ddl, .n_ddl = 1});
	assert_int_equal(event_meta_end(run.meta, &bed.e), ERR_CORRUPT);
}

static void expect_described(const struct capture_setup *setup,
			     struct position_tables *tables, const char *type)
{
	size_t next = 0;

	run.reported.len = 0;
	assert_int_equal(describe_declared(setup, tables, 77, &next),
			 type ? DESCRIBE_DONE : DESCRIBE_NOTHING);
	const struct apply_ddl ddl = ddl_of(40, true);

	start_call((struct apply_group){.ddl = &ddl, .n_ddl = 1});
	expect_end(type ? "D" : "");
	if (type)
		expect_in(run.value, type);
}

static void test_declared_table_is_described_once(void **state)
{
	static char integer[] = "integer", text[] = "text";
	Synod__Definition__Origin origin;
	Synod__Definition__Declared id, v, *declared[] = {&id, &v};
	const struct capture_setup setup = {.tables = &bed.table,
					    .n_tables = 1,
					    .callbacks.schema_change = collect};
	struct position_tables tables = {0};

	assert_int_equal(open_meta(PG, "schema_changes=true"), 0);
	synod__definition__origin__init(&origin);
	synod__definition__declared__init(&id);
	v = id;
	id.native = v.native = integer;
	id.key_place = id.place = 1;
	origin.table = text;
	bed.sides[1].origin = &origin;
	bed.sides[1].declared = declared;
	bed.sides[1].n_declared = 2;
	position_put(&tables, 0, POSITION_FOLLOWED);
	expect_described(&setup, &tables, NULL);
	origin.wants_ddl = true;
	expect_described(&setup, &tables, "\"type\":\"CREATE\"");
	expect_in(run.value, "[\"id\"],\"columns\":[{\"name\":\"v\"");
	expect_described(&setup, &tables, NULL);
	v.native = text;
	expect_described(&setup, &tables, "\"type\":\"ALTER\"");
	position_free(&tables);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, clear)
	const struct CMUnitTest tests[] = {
		TEST(test_all_is_off_by_default),
		TEST(test_bad_options_are_refused),
		TEST(test_heartbeat_has_no_id),
		TEST(test_last_transaction_ends_with_its_group),
		TEST(test_rows_without_messages_are_not_counted),
		TEST(test_counts_survive_calls_and_attempts),
		TEST(test_end_follows_a_call_without_rows),
		TEST(test_replayed_rows_are_in_no_transaction),
		TEST(test_binlog_without_gtids_has_one_id),
		TEST(test_schema_changes_keep_their_order),
		TEST(test_corrupt_schema_change_is_an_error),
		TEST(test_logical_messages_are_merged_with_rows),
		TEST(test_declared_table_is_described_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
