/* SQLite: a row gets another key, or another one has taken its place. What
 * refers to it goes along, whatever its foreign key says. */
#include "sqlite_fixture.h"

#include <string.h>

static const char shop[] =
	"CREATE TABLE customer(id INTEGER PRIMARY KEY, boss INTEGER REFERENCES "
	"customer, mail TEXT UNIQUE);"
	"CREATE TABLE invoice(id INTEGER PRIMARY KEY, customer INTEGER "
	"REFERENCES customer(id) ON DELETE CASCADE ON UPDATE RESTRICT);"
	"CREATE TABLE note(id INTEGER PRIMARY KEY, customer INTEGER REFERENCES "
	"customer ON DELETE CASCADE ON UPDATE SET NULL);"
	"INSERT INTO customer VALUES (1, 1, 'a'), (2, 1, 'b');"
	"INSERT INTO invoice VALUES (1, 1), (2, 2);"
	"INSERT INTO note VALUES (1, 1), (2, 2)";

static struct bytes key_of(struct fixture *f, int64_t id)
{
	const struct value v = fixture_int(id);
	struct value_buf buf = {0};

	change_key(&buf, &v, 1);
	struct bytes key = {arena_copy(&f->arena, buf.data, buf.len), buf.len};
	value_buf_free(&buf);
	return key;
}

static void write_rows(struct apply_handle *h, const struct apply_row *rows,
		       size_t n)
{
	const struct apply_group g = {.rows = rows, .n = n, .to_index = 9};
	struct apply_rejects rejects = {0};
	struct err e = {0};

	if (connector_sqlite.apply.write(h, &g, &rejects, &e))
		fail_msg("%s", rejects.n ? rejects.list[0].text : e.text);
}

static struct apply_handle *begin(struct fixture *f)
{
	fixture_open(f, shop);
	fixture_table(f, 1, "customer");
	return fixture_apply(f, 1, NULL);
}

/* Customers with what refers to them: "id boss mail: invoices, notes". */
static void expect(struct fixture *f, const char *text)
{
	assert_string_equal(
		fixture_query(
			f, "SELECT group_concat(id || ' ' || boss || ' ' || "
			   "mail || ': ' || (SELECT count(*) FROM invoice "
			   "WHERE customer = c.id) || ', ' || (SELECT "
			   "count(*) FROM note WHERE customer = c.id), '; ') "
			   "FROM (SELECT * FROM customer ORDER BY id) c"),
		text);
}

static void end(struct fixture *f, struct apply_handle *h)
{
	assert_int_equal(fixture_number(f, "SELECT count(*) FROM "
					   "pragma_foreign_key_check"),
			 0);
	connector_sqlite.apply.close(h);
	fixture_close(f);
}

/* The row from 1 to this key, and what it is then. */
static void move(struct fixture *f, struct apply_handle *h, int64_t to)
{
	const struct value now[] = {fixture_int(to), fixture_int(to),
				    fixture_str("a")};
	struct apply_row rows[2] = {
		fixture_row(f, &f->tables[0], CHANGE_DELETE, now),
		fixture_row(f, &f->tables[0], CHANGE_PUT, now)};

	rows[0].change.op = CHANGE_MOVE;
	rows[0].change.is_key_changed = true;
	rows[0].change.old_key = key_of(f, 1);
	write_rows(h, rows, 2);
}

static void test_heir_gets_the_key_and_what_refers_to_it(void **state)
{
	struct fixture f;
	struct apply_handle *h = begin(&f);

	move(&f, h, 9);
	expect(&f, "2 9 b: 1, 1; 9 9 a: 1, 1");
	end(&f, h);
}

static void test_heir_that_is_there_takes_over(void **state)
{
	struct fixture f;
	struct apply_handle *h = begin(&f);

	move(&f, h, 2);
	expect(&f, "2 2 a: 2, 2");
	end(&f, h);
}

/* Without an heir it is a DELETE like any other. */
static void test_heir_is_looked_for_when_a_row_goes(void **state)
{
	const struct value one[] = {fixture_int(1), fixture_null(),
				    fixture_null()};

	for (int64_t heir = 2; heir <= 7; heir += 5) {
		struct fixture f;
		struct apply_handle *h = begin(&f);
		struct apply_row row;

		fixture_exec(&f, "UPDATE customer SET boss = id");
		row = fixture_row(&f, &f.tables[0], CHANGE_DELETE, one);
		row.change.is_key_changed = true;
		row.change.heir = key_of(&f, heir);
		write_rows(h, &row, 1);
		expect(&f, heir == 2 ? "2 2 b: 2, 2" : "2 2 b: 1, 1");
		end(&f, h);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_heir_gets_the_key_and_what_refers_to_it),
		cmocka_unit_test(test_heir_that_is_there_takes_over),
		cmocka_unit_test(test_heir_is_looked_for_when_a_row_goes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
