#include "tests/it/connector/guard.h"

#include <stdio.h>
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "tests/it/connector/sink.h"

/* The table has the rows 1 to ROWS. The planner merges a group of MANY rows. */
enum { ROWS = 60, MANY = 40 };

/* Writes n rows downward from `last`, and then the first one again with
 * `second_op`. Each row's first change expects what the table began with. */
static int write_guarded(int64_t last, int n, enum change_op second_op,
			 struct apply_rejects *rejects)
{
	const struct value old[] = {{.state = VALUE_ABSENT}, sink_text("old")};
	struct apply_expected expected[MANY];
	struct change_writer w;
	struct rig_group g;

	sink_begin(&w);
	for (int i = 0; i < n; i++)
		sink_add(&w, CHANGE_PUT, last - i, "new");
	sink_add(&w, second_op, last, "newer");
	change_end(&w);
	rig_group(&sink.target, value_buf_view(&w.buf), false, &g);
	for (int i = 0; i < n; i++) {
		expected[i].values = last - i <= ROWS ? old : NULL;
		g.rows[i].expected = &expected[i];
		g.rows[i].is_update = last - i <= ROWS;
	}
	g.group.from_index = sink.applied;
	g.group.to_index = sink.applied + 1;
	g.group.writes_over = true;
	*rejects = (struct apply_rejects){0};
	const int rc = rig_kind.connector->apply.submit(sink.apply, &g.group,
							rejects, &sink.why);

	sink.applied += rc == 0;
	free(g.rows);
	change_writer_free(&w);
	return rc;
}

static void expect_unexpected(int64_t last, int n, size_t row)
{
	static const enum change_op ops[] = {CHANGE_PUT, CHANGE_DELETE};
	struct apply_rejects rejects;

	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(write_guarded(last, n, ops[i], &rejects),
				 ERR_DATA);
		assert_int_equal(rejects.n, 1);
		assert_int_equal(rejects.list[0].verdict, APPLY_UNEXPECTED);
		assert_int_equal(rejects.list[0].row, row);
		apply_rejects_clear(&rejects);
	}
	sink_expect("select count(*) from t where a like 'new%'", "0");
}

void test_guarded_writes_find_unexpected_rows(void **state)
{
	struct apply_rejects rejects;
	char sql[64];

	sink.may_mark = true;
	sink_open("guarded", "");
	sink.may_mark = false;
	for (int id = 1; id <= ROWS; id++) {
		(void)snprintf(sql, sizeof sql,
			       "insert into t values (%d, 'old')", id);
		rig_run(&sink.target, sql);
	}
	/* A collation may take these two values for equal. */
	rig_run(&sink.target, "update t set a = 'OLD' where id = 50");
	expect_unexpected(50, 1, 0);
	expect_unexpected(50, MANY, 0);
	expect_unexpected(55, MANY, 5);
	rig_run(&sink.target, "delete from t where id = 50");
	expect_unexpected(50, 1, 0);
	expect_unexpected(65, MANY, 15);
	rig_run(&sink.target, "insert into t values (50, 'old'), (63, 'old')");
	expect_unexpected(63, 1, 0);
	expect_unexpected(65, MANY, 2);

	rig_run(&sink.target, "delete from t where id = 63");
	sink_must(write_guarded(65, MANY, CHANGE_PUT, &rejects));
	sink_must(write_guarded(1, 1, CHANGE_DELETE, &rejects));
	sink_expect("select count(*) from t where a like 'new%'", "40");
	sink_expect("select count(*) from t", "64");
	sink_close();
}
