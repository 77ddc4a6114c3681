/* Nothing gets in front of a log but what stood there. */
#include "cluster/replica/backfill_chunk.h"

#include <stdlib.h>

#include "cluster/store/log_record.h"
#include "tests/unit/unit.h"

enum { N = 3, LEN = 5, SIZE = LOG_HEADER_BYTES + LEN, FIRST = 40 };

static const uint8_t PAYLOAD[LEN] = "abcd";

struct sent {
	uint8_t records[N * SIZE];
	Synod__Peer__BackfillChunk chunk;
	struct backfill_join join;
	size_t n_records;
};

/* Entries 40 to 42 of term 7; ours begins with 43 of term 8. */
static void make(struct sent *s)
{
	struct log_entry e = {
		.term = 7, .type = LOG_COMMAND, .data = PAYLOAD, .len = LEN};

	synod__peer__backfill_chunk__init(&s->chunk);
	s->n_records = N;
	for (uint64_t i = 0; i < N; i++) {
		e.index = FIRST + i;
		log_record_write(s->records + i * SIZE, &e);
	}
	s->join = (struct backfill_join){
		.index = FIRST + N,
		.term = 8,
		.digest = backfill_digest(&e),
	};
	s->chunk.join = s->join.index;
	s->chunk.term = s->join.term;
	s->chunk.digest = s->join.digest;
	s->chunk.first = FIRST;
}

static size_t take(struct sent *s)
{
	size_t n = 0;
	struct bytes records = {s->records, s->n_records * SIZE};
	struct log_entry *list =
		backfill_open(&s->join, &s->chunk, records, &n);

	for (size_t i = 0; i < n; i++) {
		assert_int_equal(list[i].index, FIRST + i);
		assert_int_equal(list[i].term, 7);
		assert_memory_equal(list[i].data, PAYLOAD, LEN);
	}
	free(list);
	return n;
}

static void rewrite(struct sent *s, uint64_t at, uint64_t term)
{
	struct log_entry e = {.index = FIRST + at,
			      .term = term,
			      .type = LOG_COMMAND,
			      .data = PAYLOAD,
			      .len = LEN};

	log_record_write(s->records + at * SIZE, &e);
}

static void test_backfill_takes_what_joins(void **state)
{
	struct sent s;

	make(&s);
	assert_int_equal(take(&s), N);
}

static void test_backfill_takes_the_end_of_an_image(void **state)
{
	struct sent s;

	make(&s);
	s.join = (struct backfill_join){
		.index = FIRST + N - 1, .term = 7, .is_wanted = true};
	s.chunk.join = s.join.index;
	s.chunk.term = 7;
	assert_int_equal(take(&s), N);
	s.join.term = s.chunk.term = 6; /* the record itself says 7 */
	assert_int_equal(take(&s), 0);
}

static void test_backfill_refuses_another_log(void **state)
{
	struct sent s;

	make(&s);
	s.chunk.term = 9;
	assert_int_equal(take(&s), 0);
	make(&s);
	s.chunk.digest++;
	assert_int_equal(take(&s), 0);
	make(&s);
	s.chunk.join++;
	assert_int_equal(take(&s), 0);
}

static void test_backfill_refuses_a_gap(void **state)
{
	struct sent s;

	make(&s);
	s.n_records--; /* it ends too early */
	assert_int_equal(take(&s), 0);
	make(&s);
	s.chunk.first--; /* each stands elsewhere than it says */
	assert_int_equal(take(&s), 0);
	make(&s);
	s.chunk.first = 0;
	assert_int_equal(take(&s), 0);
	make(&s);
	s.n_records = 0;
	assert_int_equal(take(&s), 0);
}

static void test_backfill_refuses_every_flipped_bit(void **state)
{
	struct sent s;

	for (size_t bit = 0; bit < 8 * sizeof(s.records); bit++) {
		make(&s);
		s.records[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_int_equal(take(&s), 0);
	}
}

static void test_backfill_refuses_terms_that_sink(void **state)
{
	struct sent s;

	make(&s);
	rewrite(&s, 0, 8);
	assert_int_equal(take(&s), 0);
	make(&s);
	rewrite(&s, 2, 9); /* above the one that it leads to */
	assert_int_equal(take(&s), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_backfill_takes_what_joins),
		cmocka_unit_test(test_backfill_takes_the_end_of_an_image),
		cmocka_unit_test(test_backfill_refuses_another_log),
		cmocka_unit_test(test_backfill_refuses_a_gap),
		cmocka_unit_test(test_backfill_refuses_every_flipped_bit),
		cmocka_unit_test(test_backfill_refuses_terms_that_sink),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
