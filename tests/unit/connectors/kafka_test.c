/* What of the kind "kafka" needs no broker. */
#include <stdlib.h>

#include "connectors/kafka/checkpoint.h"
#include "connectors/kafka/keys.h"
#include "connectors/kafka/merge.h"
#include "connectors/kafka/position.h"
#include "tests/unit/unit.h"

/* The numbers are those of Java's client, Utils.murmur2. */
static void test_hash_is_that_of_java(void **state)
{
	static const struct {
		const char *key;
		int32_t hash;
	} known[] = {{"21", -973932308},
		     {"foobar", -790332482},
		     {"a-little-bit-long-string", -985981536},
		     {"a-little-bit-longer-string", -1486304829},
		     {"abc", 479470107}};

	for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
		assert_int_equal(kafka_murmur2(bytes_of_text(known[i].key)),
				 (uint32_t)known[i].hash);
}

static void test_partition_is_that_of_the_library_for_java(void **state)
{
	uint8_t key[40];

	for (size_t len = 0; len < sizeof key; len++) {
		key[len] = (uint8_t)(len * 89 + 200);
		assert_int_equal(
			kafka_partition_of((struct bytes){key, len}, 1009),
			rd_kafka_msg_partitioner_murmur2(NULL, key, len, 1009,
							 NULL, NULL));
	}
}

/* On the heap, and no longer than it is: a sanitizer sees a read behind it. It
 * stays until the next call. */
static struct bytes cut(const void *data, size_t len)
{
	static void *last;

	free(last);
	last = mem_alloc(len + !len);
	return (struct bytes){memcpy(last, data, len), len};
}

static bool is_ours(const char *ours, struct bytes theirs)
{
	struct value_buf b = {0};
	bool is_equal = kafka_key_rebuild(bytes_of_text(ours), theirs, &b) &&
			bytes_compare(value_buf_view(&b), theirs) == 0;

	value_buf_free(&b);
	return is_equal;
}

static void test_key_is_ours_with_other_values_only(void **state)
{
	static const char plain[] = "{\"a\":1,\"b\":\"1\"}";
	static const char wrapped[] =
		"{\"schema\":{\"name\":\"k\"},\"payload\":{\"a\":1}}";
	static const char *const others[] = {
		"{\"b\":\"x\",\"a\":2}",
		"{\"a\":2, \"b\":\"x\"}",
		"{\"a\":2,\"b\":3}",
		"{\"a\":2}",
		"{\"a\":2,\"b\":\"x\",\"c\":1}",
		"[2]",
		"2",
		"{\"schema\":{\"name\":\"K\"},\"payload\":{\"a\":1}}",
		"{\"schema\":null,\"payload\":null}"};

	assert_true(is_ours("1", bytes_of_text("-22")));
	assert_false(is_ours("1", bytes_of_text("\"22\"")));
	assert_false(is_ours("1", bytes_of_text(plain)));
	assert_true(is_ours(plain, bytes_of_text("{\"a\":-22,\"b\":\"}\"}")));
	assert_true(
		is_ours(wrapped, bytes_of_text("{\"schema\":{\"name\":\"k\"},"
					       "\"payload\":{\"a\":77}}")));
	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
		assert_false(is_ours(plain, bytes_of_text(others[i])));
		assert_false(is_ours(wrapped, bytes_of_text(others[i])));
	}
	for (size_t len = 0; len < strlen(wrapped); len++) {
		struct bytes part = cut(wrapped, len);

		assert_false(is_ours(wrapped, part));
	}
}

static void test_checkpoint_is_read_whole_or_not_at_all(void **state)
{
	static const char whole[] = "{\"index\":5,\"sent\":6,\"ordinal\":7,"
				    "\"piece\":8,\"loose_ms\":9,\"layout\":1,"
				    "\"table\":2,\"naming\":3}";
	struct kafka_checkpoint c;

	for (size_t len = 0; len < strlen(whole); len++) {
		struct bytes part = cut(whole, len);

		assert_false(kafka_checkpoint_parse(part, &c));
	}
	assert_false(
		kafka_checkpoint_parse(bytes_of_text("{\"index\":5}"), &c));
	assert_true(kafka_checkpoint_parse(bytes_of_text(whole), &c));
	assert_true(c.index == 5 && c.sent.piece == 8 && c.loose_ms == 9);
	assert_true(c.table_id == 2 && c.naming == 3);

	assert_true(kafka_checkpoint_parse(
		bytes_of_text("{\"index\":5,\"sent\":0,\"ordinal\":0,"
			      "\"piece\":0,\"loose_ms\":0,\"layout\":0}"),
		&c));
	assert_true(c.index == 5 && c.table_id == 0);
}

static void test_position_is_read_whole_or_not_at_all(void **state)
{
	static const uint8_t whole[] = {1, 7, 0, 9, 3, 2, 0x80, 1,
					4, 6, 8, 5, 0, 0, 0};
	struct kafka_position p = {0};
	struct value_buf again = {0};

	for (size_t len = 2; len < sizeof whole; len++) {
		struct bytes part = cut(whole, len);

		assert_int_equal(kafka_position_read(&p, part, NULL),
				 ERR_FORMAT);
		kafka_position_clear(&p);
	}
	assert_int_equal(kafka_position_read(
				 &p, (struct bytes){whole, sizeof whole}, NULL),
			 0);
	assert_int_equal(p.marks[0].partitions[0].next, 128);
	kafka_position_write(&p, &again);
	assert_int_equal(again.len, sizeof whole);
	assert_memory_equal(again.data, whole, sizeof whole);
	value_buf_free(&again);
	kafka_position_clear(&p);
}

static void test_position_has_version_2_only_with_an_idle_time(void **state)
{
	static const uint8_t idle[] = {2, 7, 0, 9, 3, 42, 1, 5, 4, 4, 8};
	struct kafka_position p = {0};
	struct value_buf again = {0};

	assert_int_equal(kafka_position_read(
				 &p, (struct bytes){idle, sizeof idle}, NULL),
			 0);
	assert_int_equal(p.marks[0].idle_ms, 42);
	kafka_position_write(&p, &again);
	assert_int_equal(again.len, sizeof idle);
	assert_memory_equal(again.data, idle, sizeof idle);
	p.marks[0].idle_ms = 0;
	again.len = 0;
	kafka_position_write(&p, &again);
	assert_int_equal(again.data[0], 1);
	value_buf_free(&again);
	kafka_position_clear(&p);
}

static void push(struct partition_merge *m, int partition, int64_t offset,
		 const char *id)
{
	/* Later ids have earlier times, as after a move to a slow clock. */
	const struct merge_item item = {
		.partition = partition,
		.next = offset + 1,
		.rank = kafka_merge_rank_of(bytes_of_text(id),
					    (struct bytes){0},
					    1000 - id[strlen(id) - 3])};

	kafka_merge_push(m, &item);
}

static void expect_ordinal(struct partition_merge *m, uint32_t ordinal)
{
	struct merge_item item;

	assert_int_equal(kafka_merge_pop(m, &item), MERGE_READY);
	assert_int_equal(item.rank.place.ordinal, ordinal);
}

static void test_record_waits_for_older_ones_of_other_partitions(void **state)
{
	struct partition_merge m = {0};
	struct merge_item item;

	for (int p = 0; p < 3; p++)
		kafka_merge_add_lane(&m, 0);
	push(&m, 0, 0, "c-7-40-2-0");
	push(&m, 1, 0, "c-7-40-3-0");
	assert_int_equal(kafka_merge_pop(&m, &item), MERGE_NEEDS_ENDS);
	kafka_merge_set_ends(&m, (const int64_t[]){1, 1, 2});
	assert_int_equal(kafka_merge_pop(&m, &item), MERGE_WAITS);

	push(&m, 2, 0, "c-7-40-1-0");

	expect_ordinal(&m, 1);
	assert_int_equal(kafka_merge_pop(&m, &item), MERGE_WAITS);
	kafka_merge_reach(&m, 2, 2); /* the marker of a transaction */
	expect_ordinal(&m, 2);
	expect_ordinal(&m, 3);
	assert_int_equal(kafka_merge_pop(&m, &item), MERGE_EMPTY);
	push(&m, 0, 1, "c-7-41-0-0");
	assert_int_equal(kafka_merge_pop(&m, &item), MERGE_NEEDS_ENDS);
	kafka_merge_clear(&m, free);
}

static void test_records_without_an_id_are_merged_by_time(void **state)
{
	static const struct {
		int64_t time_ms;
		const char *value;
	} records[] = {{6, "{}"},
		       {5, "{\"source\":{\"ts_us\":1},\"ts_us\":5002}"},
		       {5, "{\"payload\":{\"ts_us\":5001}}"}};
	struct partition_merge m = {0};
	struct merge_item item;

	for (int p = 0; p < 3; p++) {
		item = (struct merge_item){
			.partition = p,
			.next = 1,
			.rank = kafka_merge_rank_of(
				(struct bytes){0},
				bytes_of_text(records[p].value),
				records[p].time_ms)};
		kafka_merge_add_lane(&m, 0);
		kafka_merge_push(&m, &item);
	}
	kafka_merge_set_ends(&m, (const int64_t[]){1, 1, 1});

	for (int p = 2; p >= 0; p--) {
		assert_int_equal(kafka_merge_pop(&m, &item), MERGE_READY);
		assert_int_equal(item.partition, p);
	}
	kafka_merge_clear(&m, free);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_hash_is_that_of_java),
		cmocka_unit_test(
			test_partition_is_that_of_the_library_for_java),
		cmocka_unit_test(
			test_record_waits_for_older_ones_of_other_partitions),
		cmocka_unit_test(test_records_without_an_id_are_merged_by_time),
		cmocka_unit_test(test_key_is_ours_with_other_values_only),
		cmocka_unit_test(test_checkpoint_is_read_whole_or_not_at_all),
		cmocka_unit_test(test_position_is_read_whole_or_not_at_all),
		cmocka_unit_test(
			test_position_has_version_2_only_with_an_idle_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
