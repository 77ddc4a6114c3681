/* Transactions of a binlog, cut into batches, without a server. */
#include "mysql_events.h"

#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { ROWS = 12, ROW_BYTES = 3000, BATCH_BYTES = 7000 };

/* A transaction whose events hold a row each, behind a short one. */
static void write_large(struct events *s)
{
	events_gtid(s, 1);
	events_map(s);
	events_insert(s, 100, 10);
	events_xid(s);
	events_gtid(s, 2);
	events_map(s);
	for (int i = 0; i < ROWS; i++)
		events_insert(s, i, ROW_BYTES);
	events_xid(s);
}

struct batches {
	struct value_buf position; /* of the last one */
	unsigned seen[ROWS];       /* how often each row came */
	size_t n;
};

static void count(struct batches *b, const struct change_writer *w)
{
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	struct value key;

	change_reader_init(&r, value_buf_view(&w->buf));
	while (change_next_txn(&r, &txn) == 1)
		while (change_next(&r, &c) == 1) {
			assert_int_equal(change_key_values(c.key, &key, 1), 1);
			if (key.i64 < ROWS)
				b->seen[key.i64]++;
		}
}

/* Each batch needs a position of its own: the ledger takes no two of one. */
static void note(struct batches *b, const struct capture_handle *h,
		 const struct change_writer *w)
{
	struct value_buf now = {0};

	my_position_write(&h->at, &now);
	if (w->buf.len) {
		assert_int_not_equal(
			bytes_compare(value_buf_view(&now),
				      (struct bytes){b->position.data,
						     b->position.len}),
			0);
		b->n++;
	}
	count(b, w);
	value_buf_free(&b->position);
	b->position = now;
}

static void expect_each_once(const struct batches *b)
{
	assert_true(b->n > 3);
	for (int i = 0; i < ROWS; i++)
		assert_int_equal(b->seen[i], 1);
}

static void take_all(bool tells_places)
{
	struct events s = {.tells_places = tells_places};
	struct batches b = {0};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = BATCH_BYTES};
	size_t next = 0;

	write_large(&s);
	change_writer_init(&w);
	struct capture_handle *h = events_capture(&s, (struct bytes){0});
	do {
		events_poll(h, &s, &next, &room);
		note(&b, h, &w);
	} while (next < s.n || h->in.is_waiting);
	expect_each_once(&b);
	assert_int_equal(h->at.pos, s.pos);
	events_capture_free(h);
	change_writer_free(&w);
	value_buf_free(&b.position);
	events_free(&s);
}

static void test_each_part_of_a_transaction_has_its_place(void **state)
{
	take_all(true);
	take_all(false);
}

/* The server sends a transaction from its beginning; what is behind the
 * position comes once, whoever goes on. */
static void take_anew(bool tells_places)
{
	struct events s = {.tells_places = tells_places};
	struct batches b = {0};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = BATCH_BYTES};
	bool is_behind = false;

	write_large(&s);
	change_writer_init(&w);
	while (!is_behind) {
		struct capture_handle *h = events_capture(
			&s, (struct bytes){b.position.data, b.position.len});
		size_t next = 0;
		while (next < s.n && h->at.pos > 4 &&
		       s.at[next] + 4 < h->at.pos)
			next++;
		events_poll(h, &s, &next, &room);
		note(&b, h, &w);
		is_behind = h->at.pos == s.pos;
		events_capture_free(h);
	}
	expect_each_once(&b);
	change_writer_free(&w);
	value_buf_free(&b.position);
	events_free(&s);
}

static void test_a_transaction_goes_on_where_it_was_cut(void **state)
{
	take_anew(true);
	take_anew(false);
}

/* The first release took such a transaction to stand where it begins, and had
 * lost rows of it: all come once more. */
static void test_a_place_of_the_release_brings_all_of_it(void **state)
{
	struct events s = {0};
	struct batches b = {0};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = (size_t)1 << 20};
	size_t next = 0;

	events_gtid(&s, 1);
	uint32_t begins = s.pos;
	events_map(&s);
	for (int i = 0; i < ROWS; i++)
		events_insert(&s, i, ROW_BYTES);
	events_xid(&s);
	change_writer_init(&w);
	struct capture_handle *h = events_capture(&s, (struct bytes){0});
	h->at.cut = (struct binlog_gtid){.server = 7, .seq = 1};
	h->at.cut_pos = begins;
	h->at.n_cut = 1;
	events_poll(h, &s, &next, &room);
	count(&b, &w);
	for (int i = 0; i < ROWS; i++)
		assert_int_equal(b.seen[i], 1);
	events_capture_free(h);
	change_writer_free(&w);
	events_free(&s);
}

static int64_t stamp_of(int64_t commit_us, int64_t origin_us)
{
	struct events s = {.is_mysql = true, .tells_places = true};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = BATCH_BYTES};
	struct change_reader r;
	struct change_txn txn;
	size_t next = 0;

	events_anonymous(&s, commit_us, origin_us);
	events_query(&s, "app", "BEGIN");
	events_map(&s);
	events_insert(&s, 1, 10);
	events_xid(&s);
	change_writer_init(&w);
	struct capture_handle *h = events_capture(&s, (struct bytes){0});
	events_poll(h, &s, &next, &room);
	change_reader_init(&r, value_buf_view(&w.buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	events_capture_free(h);
	change_writer_free(&w);
	events_free(&s);
	return txn.stamp_us;
}

/* The events have the time at which its first statement began. */
static void test_a_transaction_of_mysql_is_of_its_commit(void **state)
{
	assert_int_equal(stamp_of(1700000005123456, 0), 1700000005123456);
	assert_int_equal(stamp_of(1700000005123456, 1700000003000001),
			 1700000003000001);
}

/* One row a transaction, behind what `odd` puts there. Is the table missed? */
static bool misses(void (*odd)(struct events *s))
{
	struct events s = {0};
	struct batches b = {0};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = BATCH_BYTES};
	size_t next = 0;

	events_gtid(&s, 1);
	odd(&s);
	events_map(&s);
	events_insert(&s, 1, 10);
	events_xid(&s);
	change_writer_init(&w);
	struct capture_handle *h = events_capture(&s, (struct bytes){0});
	events_poll(h, &s, &next, &room);
	count(&b, &w);
	assert_int_equal(b.seen[1], 1);
	bool is = h->at.tables.list[0].is_missed;
	events_capture_free(h);
	change_writer_free(&w);
	events_free(&s);
	return is;
}

/* A piece of a large event of rows, as MariaDB 12.3 has them. */
static void put_unknown(struct events *s)
{
	const struct value_buf body = {.data = (uint8_t[]){1, 2, 3}, .len = 3};

	events_put(s, 172, true, &body);
}

static void put_annotation(struct events *s)
{
	const struct value_buf body = {.data = (uint8_t[]){'x'}, .len = 1};

	events_put(s, 160, true, &body);
}

static void test_a_table_of_others_may_have_any_type(void **state)
{
	assert_false(misses(events_odd_map));
}

static void test_an_event_that_is_not_known_may_carry_rows(void **state)
{
	assert_true(misses(put_unknown));
	assert_false(misses(put_annotation));
}

/* A server that dies may leave one without an end; what it kept of it is not
 * told. */
static void test_a_binlog_that_ends_within_a_transaction_is_a_gap(void **state)
{
	struct events s = {0};
	struct change_writer w;
	const struct load_room room = {.w = &w, .bytes_max = BATCH_BYTES};
	size_t next = 0;
	struct err e = {0};

	events_gtid(&s, 1);
	events_map(&s);
	events_insert(&s, 1, 10);
	change_writer_init(&w);
	struct capture_handle *h = events_capture(&s, (struct bytes){0});
	events_poll(h, &s, &next, &room);
	events_format(&s);
	assert_int_equal(my_capture_take(h, events_at(&s, next), &room, &e),
			 ERR_GAP);
	assert_int_equal(w.buf.len, 0);
	events_capture_free(h);
	change_writer_free(&w);
	events_free(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_part_of_a_transaction_has_its_place),
		cmocka_unit_test(test_a_transaction_goes_on_where_it_was_cut),
		cmocka_unit_test(test_a_place_of_the_release_brings_all_of_it),
		cmocka_unit_test(test_a_transaction_of_mysql_is_of_its_commit),
		cmocka_unit_test(test_a_table_of_others_may_have_any_type),
		cmocka_unit_test(
			test_an_event_that_is_not_known_may_carry_rows),
		cmocka_unit_test(
			test_a_binlog_that_ends_within_a_transaction_is_a_gap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
