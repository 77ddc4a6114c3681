/* A SQLite file keeps what somebody has just written, and its capture tells. */
#include "sqlite_fixture.h"

#include <string.h>

#include "connectors/interface/apply.h"
#include "connectors/interface/connector.h"
#include "proto/omitted.h"

static const char people[] =
	"CREATE TABLE p(id INTEGER PRIMARY KEY, name TEXT)";

struct pair {
	struct fixture f;
	struct capture_handle *capture;
	struct apply_handle *apply;
	uint64_t applied;
};

/* As the log tells it the apply task. */
static void learn(struct pair *p)
{
	const struct value_buf *w = &p->f.writer.writers;

	connector_sqlite.apply.local_changes.learn(
		p->apply, (struct bytes){w->data, w->len});
}

static void begin(struct pair *p)
{
	struct err e = {0};

	*p = (struct pair){0};
	fixture_open(&p->f, people);
	fixture_table(&p->f, 1, "p")->is_two_way = true;
	p->capture = fixture_capture(&p->f, 1, NULL);
	const struct apply_setup setup = {.target = p->f.target,
					  .tables = p->f.tables,
					  .n_tables = 1,
					  .task_id = FIXTURE_APPLY,
					  .epoch = 1,
					  .may_mark = true};
	if (connector_sqlite.apply.open(&setup, &p->apply, &p->applied, &e))
		fail_msg("%s", e.text);
	fixture_exec(&p->f, "INSERT INTO p VALUES (1, 'a'), (2, 'b')");
	(void)fixture_poll(&p->f, p->capture, 1000);
	learn(p);
}

static void end(struct pair *p)
{
	connector_sqlite.apply.close(p->apply);
	connector_sqlite.capture.close(p->capture);
	fixture_close(&p->f);
}

/* Rows 1 and 2 in one group; what became of it. */
static int write_both(struct pair *p, struct apply_group *g,
		      struct apply_rejects *rejects)
{
	struct apply_row rows[2];
	struct err e = {0};

	for (int i = 0; i < 2; i++) {
		struct value v[] = {int_value(i + 1), text_value("new")};
		rows[i] = fixture_row(&p->f, &p->f.tables[0], CHANGE_PUT, v);
	}
	g->rows = rows;
	g->n = 2;
	g->from_index = p->applied;
	g->to_index = p->applied + 1;
	int rc = connector_sqlite.apply.submit(p->apply, g, rejects, &e);
	if (rc && rc != ERR_DATA)
		fail_msg("%s", e.text);
	p->applied += rc == 0;
	return rc;
}

static void test_rows_changed_just_now_are_told(void **state)
{
	struct pair p;
	struct apply_rejects rejects;

	begin(&p);
	assert_int_equal(write_both(&p, &(struct apply_group){0}, &rejects), 0);
	fixture_exec(&p.f, "UPDATE p SET name = 'mine' WHERE id = 2");
	fixture_exec(&p.f, "UPDATE p SET name = 'mine too' WHERE id = 2");
	assert_int_equal(write_both(&p, &(struct apply_group){0}, &rejects),
			 ERR_DATA);
	assert_int_equal(rejects.n, 1);
	assert_int_equal(rejects.list[0].row, 1);
	assert_int_equal(rejects.list[0].verdict, APPLY_NEWER);
	apply_rejects_clear(&rejects);
	assert_string_equal(
		fixture_query(&p.f, "SELECT group_concat(name) FROM p"),
		"new,mine too");

	(void)fixture_poll(&p.f, p.capture, 1000);
	learn(&p);
	assert_int_equal(write_both(&p, &(struct apply_group){0}, &rejects), 0);
	fixture_exec(&p.f, "UPDATE p SET name = 'mine' WHERE id = 2");
	assert_int_equal(write_both(&p,
				    &(struct apply_group){.writes_over = true},
				    &rejects),
			 0);
	end(&p);
}

static void test_marks_come_with_the_echo(void **state)
{
	struct pair p;
	struct apply_rejects rejects;
	struct value_buf mark = {0};
	struct bytes key;
	uint32_t table_id;

	begin(&p);
	assert_int_equal(write_both(&p, &(struct apply_group){0}, &rejects), 0);
	assert_true(connector_sqlite.apply.local_changes.has_marks(p.apply));
	mark_begin(&mark, p.applied + 1);
	mark_add(&mark, 1, (struct bytes){(const uint8_t *)"k\0", 2});
	struct apply_group g = {.mark = {mark.data, mark.len}};
	assert_int_equal(write_both(&p, &g, &rejects), 0);
	value_buf_free(&mark);
	assert_int_equal(write_both(&p, &(struct apply_group){0}, &rejects), 0);
	assert_string_equal(fixture_poll(&p.f, p.capture, 1000),
			    "@69:1 @69:2 @69:3");
	const struct value_buf *kept = &p.f.writer.omitted;
	struct bytes rows = omitted_list_rows(
		(struct bytes){kept->data, kept->len}, FIXTURE_APPLY, 2);
	assert_true(omitted_next(&rows, &table_id, &key));
	assert_int_equal(table_id, 1);
	assert_int_equal(key.len, 2);
	assert_false(omitted_next(&rows, &table_id, &key));
	end(&p);
}

static void note_loss(void *ctx, uint32_t table_id, const char *text)
{
	*(uint32_t *)ctx = table_id;
}

/* Deletes all records. Returns the table that is then reported, or 0. */
static uint32_t lose_records(struct pair *p)
{
	struct capture_setup setup = fixture_capture_setup(&p->f, 2);
	struct value_buf to = {0};
	struct err e = {0};
	uint32_t table_id = 0;
	bool is_rewound = false;

	connector_sqlite.capture.close(p->capture);
	fixture_exec(&p->f, "DELETE FROM _synod_1_change");
	setup.callbacks.ctx = &table_id;
	setup.callbacks.report_loss = note_loss;
	if (connector_sqlite.capture.open(&setup, &p->capture, &e) ||
	    connector_sqlite.capture.leave_gap(p->capture,
					       value_buf_view(&p->f.position),
					       &to, &is_rewound, &e))
		fail_msg("%s", e.text);
	value_buf_free(&to);
	end(p);
	return table_id;
}

static void test_unchecked_writes_are_reported_after_a_gap(void **state)
{
	static const char one[] = "UPDATE p SET name = 'mine' WHERE id = 2";
	static const char many[] =
		"WITH n(i) AS (VALUES (3) UNION SELECT i + 1 FROM n WHERE i < 600) "
		"REPLACE INTO p SELECT i, 'mine' FROM n UNION VALUES (2, 'mine')";
	static const struct {
		const char *sql;
		bool writes_over, is_captured;
		uint32_t reported;
	} cases[] = {{one, true, false, 1},
		     {many, false, false, 1},
		     {one, true, true, 0},
		     {"SELECT 1", true, false, 0},
		     {"INSERT INTO p VALUES (3, 'mine')", false, false, 0}};

	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct apply_group g = {.writes_over = cases[i].writes_over};
		struct apply_rejects rejects;
		struct pair p;

		begin(&p);
		fixture_exec(&p.f, cases[i].sql);
		assert_int_equal(write_both(&p, &g, &rejects), 0);
		if (cases[i].is_captured)
			(void)fixture_poll(&p.f, p.capture, 1000);
		assert_int_equal(lose_records(&p), cases[i].reported);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_changed_just_now_are_told),
		cmocka_unit_test(test_marks_come_with_the_echo),
		cmocka_unit_test(
			test_unchecked_writes_are_reported_after_a_gap),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
