/* Rows that a target refuses cost little while they wait, and arrive by
 * themselves when their obstacle is gone. */
#include <stdlib.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/rig.h"

enum { ROWS = 40, LOOKED_UP_MS = 7000 };

static const char ONE_WAY[] = "    from: a\n    to: b\n    tables: [book]\n";
static const char BOOKS[] = "SELECT id, isbn FROM book ORDER BY id";
static const char REFUSED[] = "synod_dlq_replayed_total{sync=\"pair\","
			      "side=\"b\",result=\"refused\"}";

static void open_books(struct rig *r, enum side_kind target)
{
	rig_open(r, SIDE_SQLITE, target);
	rig_run_both(r,
		     "CREATE TABLE book (id BIGINT PRIMARY KEY, isbn BIGINT)");
}

/* -- an obstacle that no look-up sees -------------------------------------- */
/* A trigger of the target files each book on a shelf that does not exist. */
static void add_trigger(const struct side *b)
{
#define FILE_BOOK "INSERT INTO place VALUES (NEW.id, 9)"
	link_once(b, "CREATE TABLE shelf (id BIGINT PRIMARY KEY)");
	link_once(b,
		  "CREATE TABLE place (book BIGINT PRIMARY KEY, shelf BIGINT, "
		  "FOREIGN KEY (shelf) REFERENCES shelf (id))");
	if (b->kind == SIDE_POSTGRES)
		link_once(b, "CREATE FUNCTION file_book() RETURNS trigger AS "
			     "'BEGIN " FILE_BOOK
			     "; RETURN NEW; END' LANGUAGE plpgsql");
	link_oncef(b,
		   "CREATE TRIGGER filed AFTER INSERT ON book FOR EACH ROW %s",
		   b->kind == SIDE_POSTGRES ? "EXECUTE FUNCTION file_book()"
		   : b->kind == SIDE_SQLITE ? "BEGIN " FILE_BOOK "; END"
					    : FILE_BOOK);
#undef FILE_BOOK
}

static void check_trigger(enum side_kind target)
{
	struct rig r;

	open_books(&r, target);
	add_trigger(&r.b);
	rig_sync(&r, ONE_WAY);

	link_oncef(&r.a,
		   "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		   "FROM n WHERE i < %d) INSERT INTO book SELECT i, i FROM n",
		   ROWS);

	/* All of them are tried once more, and after that only a few. */
	acts_wait_metric_from(&r.stage, REFUSED, ROWS + 1);
	assert_true(acts_metric(&r.stage, REFUSED) < 2 * ROWS);
	link_once(&r.b, "INSERT INTO shelf VALUES (9)");
	rig_wait_equal(&r, BOOKS);
	acts_wait_letters(&r.stage, 0);
	rig_finish(&r);
}

static void test_postgres_trigger_is_retried_with_few_rows(void **state)
{
	check_trigger(SIDE_POSTGRES);
}

static void test_mariadb_trigger_is_retried_with_few_rows(void **state)
{
	check_trigger(SIDE_MARIADB);
}

static void test_sqlite_trigger_is_retried_with_few_rows(void **state)
{
	check_trigger(SIDE_SQLITE);
}

/* -- a unique value -------------------------------------------------------- */
static void make_row_wait(struct rig *r, enum side_kind target)
{
	open_books(r, target);
	link_once(&r->b, "CREATE UNIQUE INDEX one_isbn ON book (isbn)");
	rig_sync(r, ONE_WAY);
	link_once(&r->a, "INSERT INTO book VALUES (1, 7)");
	rig_wait_equal(r, BOOKS);
	link_once(&r->a, "INSERT INTO book VALUES (2, 7)");
	acts_wait_letters(&r->stage, 1);
}

static void drop_index(struct rig *r)
{
	link_oncef(&r->b, "DROP INDEX one_isbn%s",
		   r->b.kind == SIDE_MARIADB ? " ON book" : "");
	rig_wait_equal(r, BOOKS);
	acts_wait_letters(&r->stage, 0);
	rig_finish(r);
}

static void test_postgres_dropped_index_frees_the_row(void **state)
{
	struct rig r;

	make_row_wait(&r, SIDE_POSTGRES);
	drop_index(&r);
}

static void test_mariadb_dropped_index_frees_the_row(void **state)
{
	struct rig r;

	make_row_wait(&r, SIDE_MARIADB);
	drop_index(&r);
}

/* The source reads a row again once it has waited for 3 s, and looks for such
 * rows every 3 s at first. What enters the log would go to all targets. */
static void test_sqlite_waiting_row_is_not_sent_again(void **state)
{
	struct rig r;

	make_row_wait(&r, SIDE_SQLITE);
	const int64_t until_ms = stage_now_ms() + LOOKED_UP_MS;

	while (stage_now_ms() < until_ms) {
		assert_in_range(
			acts_metric(&r.stage,
				    "synod_capture_events_total{side=\"a\"}"),
			1, 2);
		stage_nap_ms(200);
	}
	assert_int_equal(
		acts_metric(&r.stage,
			    "synod_dlq_total{sync=\"pair\",side=\"b\"}"),
		1);
	drop_index(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_postgres_trigger_is_retried_with_few_rows),
		cmocka_unit_test(test_mariadb_trigger_is_retried_with_few_rows),
		cmocka_unit_test(test_sqlite_trigger_is_retried_with_few_rows),
		cmocka_unit_test(test_postgres_dropped_index_frees_the_row),
		cmocka_unit_test(test_mariadb_dropped_index_frees_the_row),
		cmocka_unit_test(test_sqlite_waiting_row_is_not_sent_again),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
