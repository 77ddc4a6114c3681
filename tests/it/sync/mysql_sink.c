#include "tests/it/sync/mysql_sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct sink sink;

static struct value_buf one, two;

void sink_must(int error)
{
	if (error)
		fail_msg("%s: %s", err_name(error), sink.why.text);
}

int sink_open_apply(uint64_t epoch, struct apply_handle **out)
{
	const struct apply_setup setup = {.target = sink.target.target,
					  .tables = sink.target.tables,
					  .n_tables = sink.target.n_tables,
					  .task_id = SINK_TASK,
					  .epoch = epoch};

	return connector_mariadb.apply.open(&setup, out, &sink.applied,
					    &sink.why);
}

void sink_open(const char *name, const char *more)
{
	char sql[512];

	mysql_rig_open(&sink.target, name);
	snprintf(sql, sizeof sql,
		 "create table t(id bigint primary key, a varchar(100)%s)",
		 more);
	mysql_rig_run(&sink.target, sql);
	mysql_rig_plan(&sink.target, 1, "t", false);
	sink_must(sink_open_apply(10, &sink.apply));
	assert_int_equal(sink.applied, 0);
}

void sink_close(void)
{
	connector_mariadb.apply.close(sink.apply);
	sink.apply = NULL;
	mysql_rig_close(&sink.target);
}

void sink_begin(struct change_writer *w)
{
	change_writer_init(w);
	change_begin(w, TXN_LOCAL, 1);
}

static struct bytes key_of(struct value_buf *buf, int64_t id)
{
	const struct value key = {
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = id};

	buf->len = 0;
	change_key(buf, &key, 1);
	return (struct bytes){buf->data, buf->len};
}

void sink_add_text(struct change_writer *w, enum change_op op, int64_t id,
		   struct bytes a)
{
	struct value values[2] = {
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = id},
		{.state = a.data ? VALUE_SET : VALUE_NULL,
		 .type = VALUE_TEXT,
		 .bytes = a}};
	struct change_row row = {
		.op = op, .table_id = 1, .key = key_of(&one, id)};

	if (op != CHANGE_DELETE && op != CHANGE_ABSENT) {
		row.values = values;
		row.n_values = 2;
	}
	change_add(w, &row);
}

void sink_add(struct change_writer *w, enum change_op op, int64_t id,
	      const char *a)
{
	sink_add_text(w, op, id,
		      (struct bytes){(const uint8_t *)a, a ? strlen(a) : 0});
}

void sink_add_move(struct change_writer *w, int64_t from, int64_t to)
{
	struct value values[2] = {
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = to},
		{.state = VALUE_UNCHANGED}};
	const struct change_row row = {.op = CHANGE_MOVE,
				       .table_id = 1,
				       .key = key_of(&one, to),
				       .old_key = key_of(&two, from),
				       .values = values,
				       .n_values = 2};

	change_add(w, &row);
}

/* The place moves when the group ends with this call. */
static int write_group(struct apply_handle *h, struct change_writer *w,
		       struct mysql_rig_group *g, struct apply_rejects *rejects)
{
	g->group.from_index = sink.applied;
	g->group.to_index = sink.applied + 1;
	for (size_t i = 0; i < g->group.n; i++)
		g->rows[i].is_update = sink.are_updates;
	int error =
		connector_mariadb.apply.write(h, &g->group, rejects, &sink.why);
	if (!error && !g->group.goes_on && !g->group.waits)
		sink.applied++;
	free(g->rows);
	change_writer_free(w);
	return error;
}

int sink_write(struct apply_handle *h, struct change_writer *w,
	       bool is_authority, struct apply_rejects *rejects)
{
	struct mysql_rig_group g;

	change_end(w);
	mysql_rig_group(&sink.target, (struct bytes){w->buf.data, w->buf.len},
			is_authority, &g);
	return write_group(h, w, &g, rejects);
}

int sink_write_piece(struct apply_handle *h, struct change_writer *w,
		     enum sink_piece piece, struct apply_rejects *rejects)
{
	struct mysql_rig_group g;

	change_end(w);
	mysql_rig_group(&sink.target, (struct bytes){w->buf.data, w->buf.len},
			true, &g);
	g.group.has_begun = piece == SINK_LAST;
	g.group.goes_on = piece == SINK_FIRST;
	g.group.waits = piece == SINK_WAITING;
	return write_group(h, w, &g, rejects);
}

void sink_expect(const char *rows)
{
	assert_string_equal(
		mysql_rig_text(&sink.target,
			       "select coalesce(group_concat(concat(id, '=', "
			       "coalesce(a, 'null')) order by id), '') from t"),
		rows);
}

int sink_tear_down(void **state)
{
	value_buf_free(&one);
	value_buf_free(&two);
	mysql_rig_end();
	return 0;
}
