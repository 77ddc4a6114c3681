/* The shapes that are reported for a layout with pending changes. */
#include "connectors/common/stream/layout.h"

#include <stdio.h>
#include <string.h>

#include "connectors/common/table/reshape.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum { NAMES_MAX = 8, REPORT_BYTES = 200 };

static struct arena arena;

static bool carries(const struct connector_column *c,
		    const Synod__Definition__Field *field)
{
	return true;
}

static const struct layout_dialect dialect = {strcmp, carries};

static char **split_names(const char *text, size_t *n)
{
	char **names = arena_zero(&arena, NAMES_MAX, sizeof *names);

	for (*n = 0; *text; text += strspn(text, " ")) {
		const size_t len = strcspn(text, " ");

		names[(*n)++] = arena_text(&arena, text, len);
		text += len;
	}
	return names;
}

struct defined {
	Synod__Definition__Table table;
	Synod__Definition__Side side;
	struct connector_table both;
};

/* The first column is the key, and the column `secret` is excluded. */
static struct defined *define_table(const char *columns,
				    struct defined *predecessor)
{
	struct defined *d = arena_zero(&arena, 1, sizeof *d);
	Synod__Definition__Field *fields =
		arena_zero(&arena, NAMES_MAX, sizeof *fields);

	synod__definition__table__init(&d->table);
	synod__definition__side__init(&d->side);
	d->side.columns = split_names(columns, &d->side.n_columns);
	d->side.ignored = split_names("secret", &d->side.n_ignored);
	d->table.n_fields = d->side.n_columns;
	d->table.fields = arena_zero(&arena, NAMES_MAX, sizeof(void *));
	for (size_t i = 0; i < d->table.n_fields; i++) {
		synod__definition__field__init(&fields[i]);
		fields[i].is_key = i == 0;
		d->table.fields[i] = &fields[i];
	}
	if (predecessor) {
		d->table.id = predecessor->table.id + 1;
		d->table.predecessor_ids = &predecessor->table.id;
		d->table.n_predecessor_ids = 1;
	}
	d->both =
		(struct connector_table){.table = &d->table, .side = &d->side};
	return d;
}

/* A column is written as NAME if it is new, and otherwise as NAME=FORMER. */
static struct layout alter_layout(const struct layout *was, const char *columns)
{
	struct layout next = layout_begin(was, NAMES_MAX, &arena);
	char **names = split_names(columns, &next.n);

	for (size_t i = 0; i < next.n; i++) {
		char *former = strchr(names[i], '=');

		if (former)
			*former++ = 0;
		next.columns[i] = (struct layout_column){
			.column = {.name = names[i], .native = "int"},
			.link.identity = SHAPE_NEW,
			.previous = former ? layout_find(was, former) : NULL};
	}
	layout_succeed(was, &next, &arena);
	return next;
}

static struct layout make_pending(const struct defined *d, const char *columns)
{
	const struct layout empty = {.table = &d->both, .dialect = &dialect};
	struct layout l = alter_layout(&empty, "a b c secret");

	layout_accept(&l);
	return alter_layout(&l, columns);
}

static void restore_layout(struct layout *l, const struct defined *d)
{
	struct value_buf buf = {0};

	layout_write(l, &buf);
	l->table = &d->both;
	assert_true(layout_read(l, value_buf_end(&buf, &arena), &arena));
}

static void print_shape(void *ctx, const struct capture_shape *shape)
{
	char *text = ctx;

	for (size_t i = 0; i < shape->schema.n; i++) {
		const char *former = shape->links[i].known_as;
		const size_t len = strlen(text);

		(void)snprintf(text + len, REPORT_BYTES - len, "%s%s%s%s",
			       i ? " " : "", shape->schema.columns[i].name,
			       former ? "=" : "", former ? former : "");
	}
}

static void expect_lagging_report(struct layout *l,
				  const struct layout *catalog,
				  const char *columns)
{
	char text[REPORT_BYTES] = "";
	const struct capture_setup setup = {
		.callbacks = {.ctx = text, .reshaped = print_shape}};

	assert_true(layout_review(l));
	assert_int_equal(layout_report(l, catalog, &setup, NULL), ERR_SCHEMA);
	assert_string_equal(text, columns);
}

static void expect_report(struct layout *l, const char *columns)
{
	expect_lagging_report(l, l, columns);
}

/* Synod has added the column d, but the stream is at an earlier change. */
static void test_added_column_is_kept_until_the_stream_has_it(void **state)
{
	static const char *const cases[][2] = {
		{"a=a b=b d", "a=a b=b d=d"},
		{"a=a b=b renamed", "a=a b=b d=d"},
		{"a=a b=b", "a=a b=b"}};
	struct defined *d = define_table("a b c d", NULL);
	struct layout l = make_pending(d, "a=a b=b");

	reshape_record(&d->side, 3, &arena)->type = VALUE_INT64;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct layout catalog = alter_layout(&l, cases[i][0]);

		expect_lagging_report(&l, &catalog, cases[i][1]);
	}
}

/* Synod has added d and dropped it again. Only its ID shows in the catalog. */
static void test_column_that_came_and_went_is_reported(void **state)
{
	struct layout l = make_pending(define_table("a b c d", NULL),
				       "a=a b=b c=c secret=secret");
	struct layout next = layout_begin(&l, l.n, &arena);

	assert_false(layout_review(&l));
	for (; next.n < l.n; next.n++) {
		next.columns[next.n] = l.columns[next.n];
		next.columns[next.n].previous = &l.columns[next.n];
	}
	next.last_id++;
	layout_succeed(&l, &next, &arena);
	expect_report(&next, "a=a b=b c=c secret=secret");
}

static void test_pending_change_survives_a_new_key(void **state)
{
	static const char *const changes[] = {"a=a b=b c=c secret=secret added",
					      "a=a renamed=b c=c secret=secret",
					      "a=a b=b renamed=c hidden=secret",
					      "b=a a=b c=c secret=secret",
					      "a=a c=c secret=secret",
					      "a=a c=c secret=secret b",
					      "a=a c=c b=secret",
					      "a=a old=b c=c secret=secret b"};
	struct defined *first = define_table("a b c", NULL);

	for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
		struct layout l = make_pending(first, changes[i]);

		restore_layout(&l, define_table("c a b", first));
		expect_report(&l, changes[i]);
	}
}

static void test_new_key_column_is_not_taken_for_dropped(void **state)
{
	struct defined *first = define_table("a b c", NULL);
	struct layout l = make_pending(first, "a=a c=c secret=secret zone");

	restore_layout(&l, define_table("zone a b c", first));
	expect_report(&l, "a=a c=c secret=secret zone=zone");
}

static void test_followed_change_is_not_reported_again(void **state)
{
	struct defined *first = define_table("a b c", NULL);
	struct defined *next = define_table("c b a", first);
	struct layout l = make_pending(first, "b=a a=b c=c secret=secret");

	next->side.shape_digest = layout_digest(&l);
	restore_layout(&l, next);
	assert_false(layout_review(&l));
	assert_ptr_equal(layout_find_field(&l, 1), layout_find(&l, "b"));
}

static void test_exclusion_stays_with_a_renamed_column(void **state)
{
	static const char change[] = "a=a secret b=b c=c old=secret";
	struct layout l = make_pending(define_table("a b c", NULL), change);

	expect_report(&l, change);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_added_column_is_kept_until_the_stream_has_it),
		cmocka_unit_test(test_column_that_came_and_went_is_reported),
		cmocka_unit_test(test_pending_change_survives_a_new_key),
		cmocka_unit_test(test_new_key_column_is_not_taken_for_dropped),
		cmocka_unit_test(test_followed_change_is_not_reported_again),
		cmocka_unit_test(test_exclusion_stays_with_a_renamed_column),
	};

	arena_init(&arena, 4096);
	const int n_failed = cmocka_run_group_tests(tests, NULL, NULL);

	arena_free(&arena);
	return n_failed;
}
