/* Every type in every column that takes it: written through a real file and
 * read back, bit for bit; and what a column of the wrong kind would have made
 * of it, which is why it is refused. */
#include "sqlite_fixture.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/value/native_type.h"
#include "connectors/common/value/raw_value.h"
#include "connectors/common/value/text.h"
#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/describe.h"
#include "connectors/kinds.h"
#include "connectors/sqlite/types.h"

struct sample {
	enum value_type type;
	const char *native;
	const char *texts[12]; /* as connectors/common/value/text reads them */
};

static const struct sample samples[] = {
	{VALUE_BOOL, "boolean", {"true", "false"}},
	{VALUE_INT64,
	 "bigint",
	 {"0", "-1", "9223372036854775807", "-9223372036854775808",
	  "9007199254740993"}},
	{VALUE_UINT64,
	 "bigint unsigned",
	 {"0", "18446744073709551615", "9223372036854775808"}},
	{VALUE_DECIMAL,
	 "numeric",
	 {"0", "1.10", "0.00", "-0.5", "12345678901234567890.1234567890",
	  "9007199254740993.5", "NaN", "Infinity", "-Infinity", "100"}},
	{VALUE_F64,
	 "double precision",
	 {"0", "1.5", "-2.2250738585072014e-308", "1.7976931348623157e308",
	  "5e-324", "inf", "-inf", "4503599627370497", "9007199254740993",
	  "3"}},
	{VALUE_F32, "real", {"0", "3.4028235e38", "1e-45", "0.1", "inf"}},
	{VALUE_TEXT,
	 "text",
	 {"", "123", "1.10", "0x1F", "1e5", " 7 ", "it's \"so\"", "NULL",
	  "\xf0\x9f\x8c\x8d", "\xc3\xa4\xcc\x88", "infinity"}},
	{VALUE_BYTES, "bytea", {"\\x", "\\x00ff00", "\\x31"}},
	{VALUE_DATE,
	 "date",
	 {"1970-01-01", "2024-02-29", "0001-01-01", "0044-03-15 BC", "infinity",
	  "-infinity", "9999-12-31", "12024-01-01"}},
	{VALUE_TIME,
	 "time",
	 {"00:00:00", "12:34:56", "23:59:59.999999", "24:00:00"}},
	{VALUE_DATETIME,
	 "timestamp",
	 {"1970-01-01 00:00:00", "2024-02-29 23:59:59.999999",
	  "1999-12-31 00:00:00.1", "0044-03-15 12:00:00 BC", "infinity"}},
	{VALUE_TIMESTAMP,
	 "timestamptz",
	 {"1970-01-01 00:00:00+00", "2024-02-29 23:59:59.999999+00",
	  "0044-03-15 12:00:00+00 BC", "infinity", "-infinity"}},
	{VALUE_INTERVAL,
	 "interval",
	 {"00:00:00", "1 year 2 mons -3 days 04:05:06.7", "-5 days"}},
	{VALUE_UUID,
	 "uuid",
	 {"00000000-0000-0000-0000-000000000000",
	  "12345678-1234-1234-1234-123456789012",
	  "ffffffff-ffff-4fff-bfff-ffffffffffff"}},
	{VALUE_JSON, "json", {"{\"a\": 1.10}", "1.10", "\"x\"", "123"}},
	{VALUE_ENUM, "mood", {"happy", "123", ""}},
	{VALUE_BIT, "bit(12)", {"", "0", "000000000001", "101"}},
	{VALUE_NATIVE, "inet", {"10.0.0.1", "::1", "5"}},
};

static const char *const declared[] = {
	"INTEGER",        "TEXT",     "BLOB",    "REAL",        "NUMERIC",
	"DECIMAL(30,10)", "DATETIME", "BOOLEAN", "VARCHAR(20)", ""};

enum {
	N_SAMPLES = sizeof(samples) / sizeof(samples[0]),
	N_DECLARED = sizeof(declared) / sizeof(declared[0])
};

/* The table with the one column that is tried. */
static struct connector_table *one_column(struct fixture *f, const char *type)
{
	char sql[128];

	(void)snprintf(sql, sizeof(sql),
		       "CREATE TABLE v(id INTEGER PRIMARY KEY, c %s)", type);
	fixture_open(f, sql);
	return fixture_table(f, 1, "v");
}

static const char *refusal(struct fixture *f, const struct sample *s)
{
	struct connector_schema schema;
	struct err e = {0};

	assert_int_equal(connector_sqlite.describe(&f->target, "v", &f->arena,
						   &schema, &e),
			 0);
	return connector_sqlite.refuses(&schema.columns[1], s->type, s->native);
}

/* Write by apply, read by the load of a capture. */
static void round_trip(struct fixture *f, struct connector_table *t,
		       const struct sample *s)
{
	struct apply_row rows[12];
	struct apply_group g = {.rows = rows, .to_index = 1};
	struct apply_rejects rejects = {0};
	struct value v[12][2];
	struct err e = {0};

	for (; g.n < 12 && s->texts[g.n]; g.n++) {
		struct bytes text = bytes_of(s->texts[g.n]);

		v[g.n][0] = int_value((int64_t)g.n);
		if (text_to_value(s->type, text, &f->arena, &v[g.n][1], &e))
			fail_msg("%s: %s", s->texts[g.n], e.text);
		rows[g.n] = fixture_row(f, t, CHANGE_PUT, v[g.n]);
	}
	struct apply_handle *a = fixture_apply(f, 1, NULL);
	if (connector_sqlite.apply.submit(a, &g, &rejects, &e))
		fail_msg("%s into %s: %s", s->native,
			 fixture_def(t)->fields[1]->native, e.text);
	connector_sqlite.apply.close(a);
	t->wants_load = true;
	struct capture_handle *h = fixture_capture(f, 1, NULL);
	(void)fixture_poll(f, h, 0);
	connector_sqlite.capture.close(h);

	struct change_reader r;
	struct change_txn txn;
	struct change c;
	struct value got[2];
	size_t n = 0;
	change_reader_init(&r, value_buf_view(&f->writer.buf));
	assert_int_equal(change_next_txn(&r, &txn), 1);
	for (; change_next(&r, &c) == 1; n++) {
		assert_int_equal(change_values(&c, got), 0);
		if (!value_equal(&got[1], &v[n][1]))
			fail_msg("%s '%s' came back as another one", s->native,
				 s->texts[n]);
	}
	assert_int_equal(n, g.n);
}

/* Digits that become a binary number have a test of their own. */
static bool is_binary(enum value_type type, const char *column)
{
	const char *affinity = native_affinity(column);

	return (type == VALUE_DECIMAL || type == VALUE_JSON) &&
	       (strcmp(affinity, "numeric") == 0 ||
		strcmp(affinity, "real") == 0);
}

static void test_types_what_is_taken_comes_back(void **state)
{
	int n_taken = 0;

	for (size_t d = 0; d < N_DECLARED; d++) {
		for (size_t i = 0; i < N_SAMPLES; i++) {
			struct fixture f;
			struct connector_table *t = one_column(&f, declared[d]);

			if (!refusal(&f, &samples[i]) &&
			    !is_binary(samples[i].type, declared[d])) {
				fixture_def(t)->fields[1]->type =
					samples[i].type;
				fixture_def(t)->fields[1]->native =
					arena_strdup(&f.arena,
						     samples[i].native);
				round_trip(&f, t, &samples[i]);
				n_taken++;
			}
			fixture_close(&f);
		}
	}
	/* Each type has a column that takes it, and many pairs are refused. */
	assert_in_range(n_taken, N_SAMPLES, N_SAMPLES * N_DECLARED * 3 / 5);
}

static const char *refused(enum value_type type, const char *column)
{
	struct fixture f;
	struct sample s = {.type = type, .native = "x"};

	(void)one_column(&f, column);
	const char *why = refusal(&f, &s);
	fixture_close(&f);
	return why;
}

static void test_types_lossy_columns_are_refused(void **state)
{
	assert_non_null(refused(VALUE_DECIMAL, "INTEGER"));
	assert_non_null(refused(VALUE_TEXT, "NUMERIC"));
	assert_non_null(refused(VALUE_TEXT, "INTEGER"));
	assert_non_null(refused(VALUE_JSON, "INTEGER"));
	assert_non_null(refused(VALUE_INT64, "REAL"));
	assert_non_null(refused(VALUE_INT64, "TEXT"));
	assert_non_null(refused(VALUE_UINT64, "INTEGER"));
	assert_non_null(refused(VALUE_F64, "INTEGER"));
	assert_non_null(refused(VALUE_BYTES, "TEXT"));
	assert_non_null(refused(VALUE_BOOL, "TEXT"));
	assert_null(refused(VALUE_DECIMAL, "TEXT"));
	assert_null(refused(VALUE_DECIMAL, "VARCHAR(40)"));
	assert_null(refused(VALUE_TIMESTAMP, "DATETIME"));
}

/* What a field of that type is in a column, by the column's own conversions;
 * "": it is refused. */
struct stored {
	enum value_type type;
	const char *column;
	bool is_key;
	const char *text, *sql, *back;
};
static const struct stored stores[] = {
	{VALUE_DECIMAL, "DECIMAL(10,2)", false, "20.50", "20.5", "20.50"},
	{VALUE_DECIMAL, "DECIMAL(10,2)", false, "7", "7", "7.00"},
	{VALUE_DECIMAL, "NUMERIC", false, "1234567890123.45",
	 "1234567890123.45", "1234567890123.45"},
	{VALUE_DECIMAL, "NUMERIC", false, "9007199254740993",
	 "9007199254740993", "9007199254740993"},
	{VALUE_DECIMAL, "NUMERIC", false, "12345678901234.567", "", ""},
	{VALUE_DECIMAL, "NUMERIC", false, "NaN", "", ""},
	{VALUE_DECIMAL, "REAL", false, "0.1", "0.1", "0.1"},
	{VALUE_JSON, "JSON", false, "{\"a\": [1.10]}", "{\"a\": [1.10]}",
	 "{\"a\": [1.10]}"},
	{VALUE_JSON, "JSON", false, "5", "5", "5"},
	{VALUE_JSON, "JSON", false, "-394431e-13", "-3.94431e-08",
	 "-3.94431e-08"},
	{VALUE_JSON, "JSON", false, " 5\n", "5", "5"},
	{VALUE_JSON, "JSON", false, "\"5\"", "\"5\"", "\"5\""},
	{VALUE_JSON, "JSON", false, "null", "null", "null"},
	{VALUE_JSON, "JSON", false, " 12345678901234567890123", "", ""},
	{VALUE_UUID, "CHAR(32)", true, "01234567-89ab-cdef-0123-456789abcd01",
	 "0123456789abcdef0123456789abcd01",
	 "01234567-89ab-cdef-0123-456789abcd01"},
	{VALUE_UUID, "CHAR(36)", true, "01234567-89ab-cdef-0123-456789abcd01",
	 "01234567-89ab-cdef-0123-456789abcd01",
	 "01234567-89ab-cdef-0123-456789abcd01"},
	{VALUE_TIMESTAMP, "TIMESTAMP", false, "2024-05-21 10:11:12+00",
	 "2024-05-21 10:11:12", "2024-05-21 10:11:12+00"},
	{VALUE_TIMESTAMP, "TIMESTAMP", true, "2024-05-21 10:11:12+00",
	 "2024-05-21 10:11:12+00:00", "2024-05-21 10:11:12+00"},
};

static struct types_field field_of(const struct stored *s)
{
	const struct table_column column = {
		.name = "c",
		.declared = s->column,
		.affinity = sqlite_affinity_of(s->column, false)};

	return sqlite_types_field(&column, s->type, "", s->is_key);
}

/* One row of one column. */
static sqlite3 *make_column(const char *type)
{
	sqlite3 *db;
	char sql[128];

	assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
	(void)snprintf(sql, sizeof sql, "CREATE TABLE v(c %s)", type);
	assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
	return db;
}

static sqlite3_stmt *prepare(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt;

	assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL),
			 SQLITE_OK);
	return stmt;
}

static void store(const struct stored *s, struct arena *arena)
{
	sqlite3 *db = make_column(s->column);
	sqlite3_stmt *put = prepare(db, "INSERT INTO v VALUES (?1)");
	struct types_field f = field_of(s);
	struct value_buf back = {0};
	struct value v, got;
	struct err e = {0};

	assert_int_equal(
		text_to_value(s->type, bytes_of(s->text), arena, &v, &e), 0);
	int rc = sqlite_types_bind(put, 1, &f, &v, &e);
	if ((rc != 0) != (s->sql[0] == '\0'))
		fail_msg("%s into %s: %d, %s", s->text, s->column, rc, e.text);
	if (rc == 0) {
		assert_int_equal(sqlite3_step(put), SQLITE_DONE);
		sqlite3_stmt *row = prepare(db, "SELECT c, CAST(c AS TEXT) "
						"FROM v");
		assert_int_equal(sqlite3_step(row), SQLITE_ROW);
		const struct types_cell cell = {row, 0, &f};
		assert_int_equal(sqlite_types_read(&cell, arena, &got, &e), 0);
		assert_string_equal((const char *)sqlite3_column_text(row, 1),
				    s->sql);
		assert_int_equal(value_to_text(&got, &back, &e), 0);
		value_buf_put(&back, "", 1);
		assert_string_equal((const char *)back.data, s->back);
		value_buf_free(&back);
		sqlite3_finalize(row);
	}
	sqlite3_finalize(put);
	sqlite3_close(db);
}

static void test_types_are_stored_as_applications_write_them(void **state)
{
	struct arena arena;

	arena_init(&arena, 4096);
	for (size_t i = 0; i < sizeof stores / sizeof stores[0]; i++)
		store(&stores[i], &arena);
	arena_free(&arena);
}

/* What applications leave in columns of other types, as SQL, and whether a
 * column of MariaDB for whole numbers would take it. */
static void test_types_odd_values_go_to_their_like(void **state)
{
	static const struct {
		enum value_type type;
		const char *column, *sql;
		bool is_number;
	} odds[] = {
		{VALUE_DATE, "DATE", "''", false},
		{VALUE_DATE, "DATE", "'24.12.2026'", false},
		{VALUE_DATETIME, "DATETIME", "1716286272", true},
		{VALUE_BOOL, "BOOLEAN", "2", true},
		{VALUE_BOOL, "BOOLEAN", "'t'", false},
		{VALUE_INT64, "INTEGER", "'none'", false},
		{VALUE_INT64, "INTEGER", "1.5", false},
		{VALUE_TEXT, "TEXT", "CAST(x'636166e9' AS TEXT)", false},
		{VALUE_TEXT, "TEXT", "x'00ff'", false},
	};
	struct arena arena;
	struct err e = {0};
	char sql[128];

	arena_init(&arena, 4096);
	for (size_t i = 0; i < sizeof odds / sizeof odds[0]; i++) {
		const struct stored s = {.type = odds[i].type,
					 .column = odds[i].column};
		struct types_field f = field_of(&s);
		sqlite3 *db = make_column(odds[i].column);
		struct value v, again;

		(void)snprintf(sql, sizeof sql, "INSERT INTO v VALUES (%s)",
			       odds[i].sql);
		assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL),
				 SQLITE_OK);
		sqlite3_stmt *row =
			prepare(db, "SELECT c FROM v ORDER BY rowid DESC");
		assert_int_equal(sqlite3_step(row), SQLITE_ROW);
		const struct types_cell cell = {row, 0, &f};
		/* An older cluster has no word for it. */
		assert_int_equal(sqlite_types_read(&cell, &arena, &v, &e),
				 ERR_DATA);
		f.may_odd = true;
		assert_int_equal(sqlite_types_read(&cell, &arena, &v, &e), 0);
		assert_int_equal(v.state, VALUE_RAW);
		assert_int_equal(
			raw_value_check(&v, NATIVE_MARIADB, true, NULL) == 0,
			odds[i].is_number);
		sqlite3_reset(row);
		sqlite3_stmt *put = prepare(db, "INSERT INTO v VALUES (?1)");
		assert_int_equal(sqlite_types_bind(put, 1, &f, &v, &e), 0);
		assert_int_equal(sqlite3_step(put), SQLITE_DONE);
		assert_int_equal(sqlite3_step(row), SQLITE_ROW);
		assert_int_equal(sqlite_types_read(&cell, &arena, &again, &e),
				 0);
		assert_true(value_equal(&v, &again));
		sqlite3_finalize(put);
		sqlite3_finalize(row);
		sqlite3_close(db);
	}
	arena_free(&arena);
}

/* A column of no certain type keeps whatever it holds, between two of a kind.
 */
static void test_types_dynamic_columns_keep_everything(void **state)
{
	static const char *const columns[] = {"NUMERIC", ""};

	for (size_t i = 0; i < 2; i++) {
		struct fixture f, g;
		struct apply_rejects rejects = {0};
		struct err e = {0};

		struct connector_table *t = one_column(&f, columns[i]);
		t->wants_load = true;
		fixture_exec(&f, "INSERT INTO v(c) VALUES (1), (1.5), ('1.10'),"
				 " ('abc'), (x'00ff'), (NULL), (''), (x''),"
				 " ('2024-01-01T10:00:00Z'), (9e999), (-7),"
				 " ('NULL')");
		struct capture_handle *h = fixture_capture(&f, 1, NULL);
		(void)fixture_poll(&f, h, 0);
		connector_sqlite.capture.close(h);
		t = one_column(&g, columns[i]);
		struct apply_handle *a = fixture_apply(&g, 1, NULL);
		struct change_reader r;
		struct change_txn txn;
		struct apply_row row = {.table = t};
		struct value v[2];
		uint64_t at = 0;
		change_reader_init(&r, value_buf_view(&f.writer.buf));
		assert_int_equal(change_next_txn(&r, &txn), 1);
		while (change_next(&r, &row.change) == 1) {
			assert_int_equal(change_values(&row.change, v), 0);
			row.values = v;
			struct apply_group group = {.rows = &row,
						    .n = 1,
						    .from_index = at,
						    .to_index = at + 1};
			if (connector_sqlite.apply.submit(a, &group, &rejects,
							  &e))
				fail_msg("%s", e.text);
			at++;
		}
		connector_sqlite.apply.close(a);
		static const char all[] =
			"SELECT group_concat(typeof(c) || quote(c), ' ')"
			" FROM (SELECT c FROM v ORDER BY id)";
		char *want = strdup(fixture_query(&f, all));
		assert_string_equal(fixture_query(&g, all), want);
		assert_int_equal(at, 12);
		free(want);
		fixture_close(&f);
		fixture_close(&g);
	}
}

/* SQL of a value that its column keeps and its type does not have. */
static void expect_misfit(const char *column, enum value_type type,
			  const char *value)
{
	struct fixture f;
	struct connector_table *t = one_column(&f, column);
	struct value_buf position = {0};
	struct err e = {0};
	char sql[128];

	fixture_def(t)->fields[1]->type = type;
	fixture_def(t)->fields[1]->native = arena_strdup(&f.arena, "x");
	(void)snprintf(sql, sizeof(sql), "INSERT INTO v VALUES (42, %s)",
		       value);
	struct capture_handle *h = fixture_capture(&f, 1, NULL);
	(void)fixture_poll(&f, h, 0);
	fixture_exec(&f, sql);
	assert_int_equal(connector_sqlite.capture.poll(h, 1000, 1000, &f.writer,
						       &position, &e),
			 0);
	if (f.writer.n_unread != 1)
		fail_msg("%s in a %s column was taken as %s", value, column,
			 value_type_name(type));
	value_buf_free(&position);
	fixture_end(&f, h);
}

static void test_types_misfits_are_not_changed(void **state)
{
	expect_misfit("INTEGER", VALUE_INT64, "1.5");
	expect_misfit("INTEGER", VALUE_INT64, "'x'");
	expect_misfit("INTEGER", VALUE_INT64, "9223372036854775808");
	expect_misfit("BOOLEAN", VALUE_BOOL, "2");
	expect_misfit("BOOLEAN", VALUE_BOOL, "'yes'");
	expect_misfit("REAL", VALUE_F64, "'x'");
	expect_misfit("REAL", VALUE_F32, "0.1");
	expect_misfit("TEXT", VALUE_TEXT, "x'31'");
	expect_misfit("TEXT", VALUE_TEXT, "CAST(x'ff' AS TEXT)");
	expect_misfit("TEXT", VALUE_TEXT, "CAST(x'eda080' AS TEXT)");
	expect_misfit("TEXT", VALUE_TEXT, "CAST(x'c080' AS TEXT)");
	expect_misfit("TEXT", VALUE_DECIMAL, "'1,5'");
	expect_misfit("TEXT", VALUE_DATE, "'2024-02-30'");
	expect_misfit("DATETIME", VALUE_TIMESTAMP, "1700000000");
	expect_misfit("BLOB", VALUE_BYTES, "'text'");
	expect_misfit("TEXT", VALUE_UUID, "'no'");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_types_what_is_taken_comes_back),
		cmocka_unit_test(
			test_types_are_stored_as_applications_write_them),
		cmocka_unit_test(test_types_odd_values_go_to_their_like),
		cmocka_unit_test(test_types_lossy_columns_are_refused),
		cmocka_unit_test(test_types_dynamic_columns_keep_everything),
		cmocka_unit_test(test_types_misfits_are_not_changed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
