/* Rows that the log has for a SQLite file. */
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "sqlite_fixture.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

static const char people[] = "CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT,"
			     " code TEXT NOT NULL UNIQUE)";

struct rows {
	struct apply_row list[16];
	size_t n;
};

static void person(struct fixture *f, struct rows *r, enum change_op op,
		   int64_t id, const char *code)
{
	struct value v[] = {int_value(id), text_value("x"), text_value(code)};

	v[2].bytes.data = arena_copy(&f->arena, code, strlen(code));
	r->list[r->n++] = fixture_row(f, &f->tables[0], op, v);
}

static int write_rows(struct apply_handle *h, const struct rows *r,
		      uint64_t from, uint64_t to, struct apply_rejects *out)
{
	struct apply_group g = {
		.rows = r->list, .n = r->n, .from_index = from, .to_index = to};
	struct err e = {0};
	int rc = connector_sqlite.apply.submit(h, &g, out, &e);

	if (rc && rc != ERR_DATA && rc != ERR_FENCED && rc != ERR_BUSY)
		fail_msg("%s", e.text);
	return rc;
}

static void expect_written(struct apply_handle *h, const struct rows *r,
			   uint64_t from, uint64_t to)
{
	struct apply_rejects rejects = {0};
	int rc = write_rows(h, r, from, to, &rejects);

	if (rc)
		fail_msg("%d: %s", rc,
			 rejects.n ? rejects.list[0].text : "no reject");
	assert_int_equal(rejects.n, 0);
}

static struct apply_handle *begin(struct fixture *f, const char *sql,
				  const char *table)
{
	uint64_t applied = 99;

	fixture_open(f, sql);
	fixture_table(f, 1, table);
	struct apply_handle *h = fixture_apply(f, 1, &applied);
	assert_int_equal(applied, 0);
	return h;
}

static void end(struct fixture *f, struct apply_handle *h)
{
	connector_sqlite.apply.close(h);
	fixture_close(f);
}

static const char pairs[] =
	"CREATE TABLE p(id INTEGER PRIMARY KEY, a TEXT NOT NULL UNIQUE,"
	" b TEXT NOT NULL UNIQUE); INSERT INTO p VALUES (1, 'a1', 'b1'),"
	" (2, 'a2', 'b2'), (3, 'a3', 'b3')";

/* Row 1 lets go of its a, in vain, and has the b that row 4 wants. */
static void test_apply_tells_a_rival_as_it_was(void **state)
{
	struct fixture f;
	struct rows r = {.n = 2};
	struct apply_rejects rejects = {0};
	struct apply_handle *h = begin(&f, pairs, "p");
	struct value v[] = {
		int_value(1), text_value("a3"), {.state = VALUE_UNCHANGED}};
	struct change there;

	r.list[0] = fixture_row(&f, &f.tables[0], CHANGE_PATCH, v);
	const struct value new[] = {int_value(4), text_value("a4"),
				    text_value("b1")};
	r.list[1] = fixture_row(&f, &f.tables[0], CHANGE_PUT, new);
	assert_int_equal(write_rows(h, &r, 1, 2, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 2);
	assert_int_equal(rejects.list[1].row, 1);
	assert_int_equal(rejects.list[1].code, ERR_EXISTS);
	const struct value_buf *buf = &rejects.list[1].existing;
	assert_int_equal(
		change_decode((struct bytes){buf->data, buf->len}, &there), 0);
	assert_int_equal(change_values(&there, v), 0);
	assert_int_equal(v[0].i64, 1);
	assert_int_equal(v[1].bytes.len, 2);
	assert_memory_equal(v[1].bytes.data, "a1", 2);
	apply_rejects_clear(&rejects);
	end(&f, h);
}

static struct apply_row child(struct fixture *f, int64_t id, int64_t parent)
{
	struct value v[] = {int_value(id), int_value(parent)};

	return fixture_row(f, &f->tables[0], CHANGE_PUT, v);
}

static void test_apply_foreign_keys_hold_at_the_commit(void **state)
{
	struct fixture f;
	struct apply_rejects rejects = {0};
	struct apply_handle *h = begin(&f,
				       "CREATE TABLE p(id INTEGER PRIMARY KEY,"
				       " parent INTEGER REFERENCES p); "
				       "INSERT INTO p VALUES (1, NULL), (2, 1)",
				       "p");

	struct rows r = {.n = 3};
	r.list[0] = child(&f, 11, 10); /* its parent comes later */
	r.list[1] = child(&f, 10, 1);
	r.list[2] = child(&f, 12, 12);
	expect_written(h, &r, 1, 2);
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM p"), 5);
	struct value gone[] = {int_value(1), fixture_null()};
	struct rows bad = {.n = 5};
	bad.list[0] = child(&f, 20, 21);
	bad.list[1] = child(&f, 30, 999); /* nobody */
	bad.list[2] = child(&f, 21, 1);
	bad.list[3] = fixture_row(&f, &f.tables[0], CHANGE_DELETE, gone);
	bad.list[4] = child(&f, 40, 998);
	assert_int_equal(write_rows(h, &bad, 2, 3, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 2);
	assert_int_equal(rejects.list[0].row, 1);
	assert_int_equal(rejects.list[1].row, 4);
	assert_int_equal(rejects.list[1].code, ERR_NOTFOUND);
	assert_contains(rejects.list[1].text, "id = 998 in table p");
	apply_rejects_clear(&rejects);
	bad.list[1] = child(&f, 30, 1);
	bad.n = 4;
	assert_int_equal(write_rows(h, &bad, 2, 3, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].row, 3);
	/* Others refer to it: what is there is told. */
	assert_int_equal(rejects.list[0].code, ERR_BUSY);
	assert_true(rejects.list[0].existing.len > 0);
	apply_rejects_clear(&rejects);
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM p"), 5);
	end(&f, h);
}

/* One call of several; false: it was refused, and all of it is undone. */
struct call {
	bool has_begun, goes_on;
};

static int write_call(struct apply_handle *h, const struct rows *r,
		      const struct call *call, struct apply_rejects *out,
		      struct err *e)
{
	struct apply_group g = {.rows = r->list,
				.n = r->n,
				.from_index = 10,
				.to_index = 20,
				.has_begun = call->has_begun,
				.goes_on = call->goes_on};

	return connector_sqlite.apply.submit(h, &g, out, e);
}

static const struct call FIRST = {false, true}, LAST = {true, false};

static void expect_call(struct apply_handle *h, const struct rows *r,
			const struct call *call)
{
	struct apply_rejects rejects = {0};
	struct err e = {0};

	if (write_call(h, r, call, &rejects, &e))
		fail_msg("%s", e.text);
}

/* A parent may come with a later piece; without one the last call says who
 * misses it. */
static void test_apply_pieces_keep_foreign_keys(void **state)
{
	struct fixture f;
	struct rows one = {.n = 1}, two = {.n = 1}, none = {0};
	struct apply_rejects rejects = {0};
	struct err e = {0};
	struct apply_handle *h = begin(&f,
				       "CREATE TABLE p(id INTEGER PRIMARY KEY,"
				       " parent INTEGER REFERENCES p); "
				       "INSERT INTO p VALUES (1, NULL)",
				       "p");

	one.list[0] = child(&f, 11, 10);
	two.list[0] = child(&f, 10, 1);
	expect_call(h, &one, &FIRST);
	assert_int_equal(write_call(h, &none, &LAST, &rejects, &e), ERR_DATA);
	assert_int_equal(rejects.n, 0);
	assert_contains(e.text, "row 11 of table \"p\"");
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM p"), 1);
	expect_call(h, &one, &FIRST);
	expect_call(h, &two, &LAST);
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM p"), 3);
	end(&f, h);
}

static void test_apply_refuses_what_sqlite_would_change(void **state)
{
	struct fixture f;
	struct apply_rejects rejects = {0};
	struct apply_handle *h = begin(
		&f, "CREATE TABLE n(id INTEGER PRIMARY KEY, r REAL)", "n");
	struct value nan_row[] = {int_value(1), fixture_real(NAN)};
	struct value zero_row[] = {int_value(2), fixture_real(-0.0)};
	struct rows r = {.n = 2};

	r.list[0] = fixture_row(&f, &f.tables[0], CHANGE_PUT, nan_row);
	r.list[1] = fixture_row(&f, &f.tables[0], CHANGE_PUT, zero_row);
	assert_int_equal(write_rows(h, &r, 1, 2, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 2);
	apply_rejects_clear(&rejects);
	end(&f, h);
}

/* A trigger of the application may end our transaction. */
static void test_apply_survives_a_rollback_of_the_target(void **state)
{
	struct fixture f;
	struct rows r = {0};
	struct apply_rejects rejects = {0};
	struct apply_handle *h = begin(&f, people, "p");

	fixture_exec(&f, "CREATE TRIGGER no BEFORE INSERT ON p"
			 " WHEN NEW.code = 'no' BEGIN"
			 " SELECT RAISE(ROLLBACK, 'not this one'); END");
	person(&f, &r, CHANGE_PUT, 1, "a");
	person(&f, &r, CHANGE_PUT, 2, "no");
	person(&f, &r, CHANGE_PUT, 3, "c");
	assert_int_equal(write_rows(h, &r, 1, 2, &rejects), ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].row, 1);
	apply_rejects_clear(&rejects);
	assert_int_equal(fixture_number(&f, "SELECT count(*) FROM p"), 0);
	r.list[1] = r.list[2];
	r.n = 2;
	expect_written(h, &r, 1, 2);
	end(&f, h);
}

static void test_apply_waits_for_a_writer_only_so_long(void **state)
{
	struct fixture f;
	struct rows r = {0};
	struct apply_rejects rejects = {0};

	struct apply_handle *h = begin(&f, people, "p");
	connector_sqlite.apply.close(h);
	f.busy_option.value = arena_strdup(&f.arena, "50");
	h = fixture_apply(&f, 1, NULL);
	person(&f, &r, CHANGE_PUT, 1, "a");
	fixture_exec(&f, "BEGIN IMMEDIATE");
	int64_t start_ms = fixture_now_ms();
	assert_int_equal(write_rows(h, &r, 1, 2, &rejects), ERR_BUSY);
	assert_in_range(fixture_now_ms() - start_ms, 45, 1500);
	fixture_exec(&f, "COMMIT");
	expect_written(h, &r, 1, 2);
	end(&f, h);
}

static void test_apply_interrupt_ends_the_wait(void **state)
{
	struct fixture f;
	struct rows r = {0};
	struct apply_handle *h = begin(&f, people, "p");
	struct apply_group g = {.rows = r.list, .from_index = 1, .to_index = 2};
	struct apply_rejects rejects = {0};
	struct err e = {0};

	fixture_exec(&f, "BEGIN IMMEDIATE");
	connector_sqlite.apply.interrupt(h);
	assert_int_equal(connector_sqlite.apply.submit(h, &g, &rejects, &e),
			 ERR_CLOSED);
	fixture_exec(&f, "COMMIT");
	assert_int_equal(connector_sqlite.apply.submit(h, &g, &rejects, &e), 0);
	end(&f, h);
}

/* Rows of another side take AUTOINCREMENT along to where that side goes on
 * itself. */
static void test_apply_keeps_to_numbers_of_its_own(void **state)
{
	struct fixture f;
	struct rows r = {0};
	struct err e = {0};
	uint64_t applied;

	fixture_open(&f, "CREATE TABLE p(id INTEGER PRIMARY KEY AUTOINCREMENT, "
			 "name TEXT, code TEXT NOT NULL UNIQUE)");
	fixture_table(&f, 1, "p")->is_two_way = true;
	struct apply_handle *h = fixture_apply(&f, 1, &applied);
	person(&f, &r, CHANGE_PUT, 7, "before anybody parted them");
	expect_written(h, &r, 0, 1);
	fixture_exec(&f, "INSERT INTO p(code) VALUES ('a')");
	assert_int_equal(fixture_number(&f, "SELECT max(id) FROM p"), 8);
	assert_int_equal(connector_sqlite.apply.sql.check_key_ranges(h, &e), 1);
	r.n = 0;
	person(&f, &r, CHANGE_PUT, 1050000001, "of a side that counts so, too");
	expect_written(h, &r, 1, 2);
	fixture_exec(&f, "INSERT INTO p(code) VALUES ('b')");
	assert_true(fixture_number(&f, "SELECT max(id) FROM p") > 1050000011);
	assert_int_equal(connector_sqlite.apply.sql.check_key_ranges(h, &e), 0);
	/* A row that is here moves nothing; one that is new does, also when it
	 * was changed before its load has come. */
	int64_t last = fixture_number(&f, "SELECT max(id) FROM p");
	r.n = 0;
	person(&f, &r, CHANGE_PUT, last, "changed there");
	r.list[0].is_update = true;
	expect_written(h, &r, 2, 3);
	fixture_exec(&f, "INSERT INTO p(code) VALUES ('c')");
	assert_int_equal(fixture_number(&f, "SELECT max(id) FROM p"), last + 1);
	r.n = 0;
	person(&f, &r, CHANGE_PUT, last + 100, "changed before it was here");
	r.list[0].is_update = true;
	expect_written(h, &r, 3, 4);
	fixture_exec(&f, "INSERT INTO p(code) VALUES ('d')");
	assert_true(fixture_number(&f, "SELECT max(id) FROM p") > last + 110);
	end(&f, h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_apply_keeps_to_numbers_of_its_own),
		cmocka_unit_test(test_apply_tells_a_rival_as_it_was),
		cmocka_unit_test(test_apply_foreign_keys_hold_at_the_commit),
		cmocka_unit_test(test_apply_pieces_keep_foreign_keys),
		cmocka_unit_test(test_apply_refuses_what_sqlite_would_change),
		cmocka_unit_test(test_apply_survives_a_rollback_of_the_target),
		cmocka_unit_test(test_apply_waits_for_a_writer_only_so_long),
		cmocka_unit_test(test_apply_interrupt_ends_the_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
