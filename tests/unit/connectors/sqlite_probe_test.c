/* What a look at rows behind a gap gives, and when. */
#include "sqlite_heal.h"

#include <string.h>

#include "connectors/interface/connector.h"
#include "proto/limits.h"

/* A gap of p that was left. */
static struct capture_handle *begin_healing(struct fixture *f)
{
	struct capture_handle *h = heal_begin(f);
	bool is_rewound = false;

	heal_drop_triggers(f);
	connector_sqlite.capture.close(h);
	h = fixture_capture_open(f, 2);
	assert_string_equal(heal_leave(f, h, &is_rewound), "1");
	(void)fixture_poll(f, h, 0);
	return h;
}

static void test_heal_last_one_ends_it(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin_healing(&f);
	struct capture_healing list[2];
	struct value_buf before = {0};

	assert_int_equal(heal_ask(h, 1, 0, true), 0);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 1);
	value_buf_put(&before, f.position.data, f.position.len);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	assert_int_not_equal(bytes_compare(value_buf_view(&before),
					   value_buf_view(&f.position)),
			     0);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 0);
	assert_int_equal(heal_ask(h, 1, 0, true), ERR_INVALID);
	connector_sqlite.capture.close(h);
	h = fixture_capture(&f, 3, &f.position);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 0);
	connector_sqlite.capture.close(h);
	/* The position before it says the contrary. */
	h = fixture_capture(&f, 4, &before);
	assert_int_equal(connector_sqlite.capture.healing(h, list, 2), 1);
	value_buf_free(&before);
	fixture_end(&f, h);
}

/* What was recorded before the look comes before it, also when it has to be
 * read in several polls. */
static void test_heal_look_comes_behind_its_records(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin_healing(&f);
	int n_polls = 0;

	fixture_exec(&f, "UPDATE p SET name = 'x' WHERE id = 1");
	fixture_exec(&f, "UPDATE p SET name = 'y' WHERE id = 1");
	assert_int_equal(heal_ask(h, 1, 1, true), 0);
	for (; n_polls < 10; n_polls++) {
		const char *text = fixture_poll_bytes(&f, h, 0, 20);

		if (strchr(text, '+')) {
			assert_string_equal(text, "+read 1 (1, \"y\")+");
			break;
		}
	}
	assert_in_range(n_polls, 1, 9);
	fixture_end(&f, h);
}

static void test_heal_takes_only_so_many_keys(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin_healing(&f);
	int64_t n = 0, n_given = 0;

	while (heal_ask(h, 1, n + 100, false) == 0)
		n++;
	assert_true(n > 1000 && (size_t)n * 4 < LIMIT_PROBE_BYTES);
	assert_int_equal(heal_ask(h, 1, 0, true), ERR_BUSY);
	for (int i = 0; i < 1000 && n_given < n; i++) {
		struct change_reader r;
		struct change_txn t;

		(void)fixture_poll_bytes(&f, h, 0, 64 << 10);
		change_reader_init(&r, value_buf_view(&f.writer.buf));
		while (change_next_txn(&r, &t) == 1)
			n_given += t.n_changes;
	}
	assert_int_equal(n_given, n);
	assert_int_equal(heal_ask(h, 1, 0, true), 0);
	fixture_end(&f, h);
}

/* The log did not take it: from the position before, it is asked anew. */
static void test_heal_start_forgets_what_was_asked(void **state)
{
	struct fixture f;
	struct capture_handle *h = begin_healing(&f);
	struct err e = {0};

	assert_int_equal(heal_ask(h, 1, 1, true), 0);
	assert_int_equal(fixture_start(&f, h, &e), 0);
	assert_string_equal(fixture_poll(&f, h, 0), "");
	fixture_end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_heal_last_one_ends_it),
		cmocka_unit_test(test_heal_look_comes_behind_its_records),
		cmocka_unit_test(test_heal_takes_only_so_many_keys),
		cmocka_unit_test(test_heal_start_forgets_what_was_asked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
