/* Spans: what the log has of them, the question for their rows, and what a
 * position says of them. */
#include "connectors/postgres/span.h"

#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/postgres/capture.h"
#include "connectors/postgres/position.h"
#include "proto/change.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { TABLE = 7 };

static const struct span sample = {.run = 4000000000U,
				   .number = UINT64_MAX,
				   .token = {(const uint8_t *)"00-1", 4},
				   .snapshot = {(const uint8_t *)"7:9:8", 5},
				   .upto = {(const uint8_t *)"u\0v", 3},
				   .without = {(const uint8_t *)"w", 1}};

/* On a copy of just that size. */
static int read_copy(const uint8_t *data, size_t len, struct span *out)
{
	uint8_t *copy = mem_alloc(len + 1);

	if (len)
		memcpy(copy + 1, data, len);
	int rc = pg_span_read(out, (struct bytes){copy + 1, len}, NULL);
	free(copy);
	return rc;
}

static void test_span_is_the_same_again(void **state)
{
	struct value_buf buf = {0};
	struct span s;

	pg_span_write(&sample, &buf);
	assert_int_equal(pg_span_read(&s, value_buf_view(&buf), NULL), 0);
	assert_true(s.run == sample.run && s.number == sample.number);
	assert_int_equal(bytes_compare(s.token, sample.token), 0);
	assert_int_equal(bytes_compare(s.snapshot, sample.snapshot), 0);
	assert_int_equal(s.after.len, 0);
	assert_int_equal(bytes_compare(s.upto, sample.upto), 0);
	assert_int_equal(bytes_compare(s.without, sample.without), 0);
	assert_false(s.is_on_standby);

	s = sample;
	s.is_on_standby = true;
	buf.len = 0;
	pg_span_write(&s, &buf);
	assert_int_equal(pg_span_read(&s, value_buf_view(&buf), NULL), 0);
	assert_true(s.is_on_standby);
	value_buf_free(&buf);
}

static void test_span_survives_damage(void **state)
{
	struct value_buf buf = {0};
	struct rng rng;
	struct span s;

	pg_span_write(&sample, &buf);
	for (size_t len = 0; len < buf.len; len++)
		assert_int_equal(read_copy(buf.data, len, &s), ERR_CORRUPT);
	rng_init(&rng, 6);
	for (int i = 0; i < 20000; i++) {
		size_t at = rng_below(&rng, buf.len);
		uint8_t was = buf.data[at];
		buf.data[at] = (uint8_t)rng_below(&rng, 256);
		(void)read_copy(buf.data, buf.len, &s);
		buf.data[at] = was;
	}
	value_buf_put(&buf, "", 1);
	assert_int_equal(read_copy(buf.data, buf.len, &s), ERR_CORRUPT);
	value_buf_free(&buf);
}

/* -- its rows -------------------------------------------------------------- */
static void put_key(struct value_buf *out, const char *a, int64_t n)
{
	const struct value key[2] = {
		{.state = VALUE_SET, .type = VALUE_TEXT, .bytes = bytes_of(a)},
		int_value(n)};

	change_key(out, key, 2);
}

static void test_span_asks_for_keys_of_any_text(void **state)
{
	static const enum value_type types[] = {VALUE_TEXT, VALUE_INT64,
						VALUE_TEXT, VALUE_TEXT};
	static char k[] = "k", n[] = "s\"n", old[] = "old", a[] = "a",
		    path[] = "app.t";
	static char *columns[] = {k, n, old, a};
	static const char *const names[] = {"text", "bigint", NULL, "text"};
	Synod__Definition__Field fields[4], *list[4];
	Synod__Definition__Table table;
	Synod__Definition__Side side;
	struct value_buf after = {0}, without = {0}, key = {0};
	struct arena arena;
	struct sql sql;

	for (int i = 0; i < 4; i++) {
		synod__definition__field__init(&fields[i]);
		fields[i].type = types[i];
		fields[i].is_key = i < 2;
		fields[i].is_retired = i == 2;
		list[i] = &fields[i];
	}
	synod__definition__table__init(&table);
	synod__definition__side__init(&side);
	table.fields = list;
	table.n_fields = 4;
	side.table = path;
	side.columns = columns;
	side.n_columns = 4;
	put_key(&after, "it's \\", 5);
	put_key(&key, "a\"'\\", -1);
	value_buf_bytes(&without, value_buf_view(&key));
	const struct span span = {.after = value_buf_view(&after),
				  .without = value_buf_view(&without)};
	arena_init(&arena, 1024);
	sql_init(&sql);
	const struct span_query q = {&table, &side, names, &arena};
	assert_int_equal(pg_span_sql(&q, &span, &sql, NULL), 0);
	assert_string_equal(
		sql.text,
		"select r.\"k\", r.\"s\"\"n\", r.\"a\" from \"app\".\"t\" as r "
		"where true and (r.\"k\", r.\"s\"\"n\") > ('it''s \\', '5') "
		"and "
		"not exists (select from rows from ("
		"pg_catalog.unnest('{\"a\\\"''\\\\\"}'::text[]), "
		"pg_catalog.unnest('{\"-1\"}'::text[])) as k(k0, k1) where (r.\"k\", "
		"r.\"s\"\"n\") "
		"= (k.k0::text, k.k1::bigint))");
	sql_free(&sql);
	arena_free(&arena);
	value_buf_free(&after);
	value_buf_free(&without);
	value_buf_free(&key);
}

/* -- what a position says -------------------------------------------------- */
static enum span_state state_at(const struct position *p, uint32_t run,
				uint64_t number)
{
	const struct span span = {.run = run, .number = number};
	struct value_buf position = {0}, buf = {0};

	pg_position_write(p, &position);
	pg_span_write(&span, &buf);
	enum span_state state = connector_postgres.capture.span(
		value_buf_view(&position), TABLE, value_buf_view(&buf));
	value_buf_free(&position);
	value_buf_free(&buf);
	return state;
}

/* Spans 1 and 2 were told by run 10; all have written the first one. */
static struct position_table *begin(struct position *p)
{
	*p = (struct position){.lsn = 1};
	struct position_table *t =
		position_put(&p->tables, TABLE, POSITION_LOADING);
	t->run = 10;
	t->n_steps = 2;
	t->n_written = 1;
	position_reach(t, bytes_of("k"));
	return t;
}

static void test_span_is_void_when_it_is_told_again(void **state)
{
	struct position p;
	struct position_table *t = begin(&p);

	assert_int_equal(state_at(&p, 10, 2), SPAN_OFFERED);
	pg_spans_void(t); /* the next owner */
	assert_int_equal(state_at(&p, 10, 2), SPAN_VOID);
	t->state = POSITION_LOADED; /* its rows came through the log */
	assert_int_equal(state_at(&p, 10, 2), SPAN_VOID);
	pg_position_free(&p);
	assert_int_equal(state_at(&(struct position){.lsn = 1}, 10, 2),
			 SPAN_VOID);
}

/* Only a target that became an older state of itself comes to it. */
static void test_span_that_all_have_written_is_gone(void **state)
{
	struct position p;
	struct position_table *t = begin(&p);

	assert_int_equal(state_at(&p, 10, 1), SPAN_GONE);
	pg_spans_void(t);
	assert_int_equal(state_at(&p, 10, 1), SPAN_GONE);
	t->state = POSITION_LOADED;
	assert_int_equal(state_at(&p, 10, 1), SPAN_GONE);
	/* A person had the table compared, or loaded once more. */
	position_renew(t);
	assert_int_equal(state_at(&p, 10, 1), SPAN_VOID);
	pg_position_free(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_span_is_the_same_again),
		cmocka_unit_test(test_span_survives_damage),
		cmocka_unit_test(test_span_asks_for_keys_of_any_text),
		cmocka_unit_test(test_span_is_void_when_it_is_told_again),
		cmocka_unit_test(test_span_that_all_have_written_is_gone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
