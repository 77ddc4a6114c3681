#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"

struct sink sink;

static struct value_buf key;

void sink_must(int error)
{
	rig_must(error, &sink.why);
}

int sink_open_apply(uint64_t epoch, struct apply_handle **out)
{
	const struct apply_setup setup = {.target = sink.target.target,
					  .tables = sink.target.tables,
					  .n_tables = sink.target.n_tables,
					  .task_id = SINK_TASK,
					  .epoch = epoch,
					  .may_mark = sink.may_mark};

	return rig_kind.connector->apply.open(&setup, out, &sink.applied,
					      &sink.why);
}

void sink_close_apply(struct apply_handle *h)
{
	rig_kind.connector->apply.close(h);
}

void sink_reopen(uint64_t epoch)
{
	sink_close_apply(sink.apply);
	sink.apply = NULL;
	sink_must(sink_open_apply(epoch, &sink.apply));
}

static void make_move(struct change *c)
{
	c->op = CHANGE_MOVE;
	c->old_key = c->key;
	c->key = c->heir;
	c->heir = (struct bytes){0};
}

static int write_group(struct apply_handle *h, struct rig_group *g,
		       struct apply_rejects *rejects)
{
	g->group.from_index = sink.applied;
	g->group.to_index = sink.applied + 1;
	for (size_t i = 0; i < g->group.n; i++) {
		g->rows[i].index = sink.applied + 1;
		g->rows[i].is_update = sink.are_updates;
		if (sink.are_moves && g->rows[i].change.heir.len)
			make_move(&g->rows[i].change);
		if (sink.per_txn)
			g->rows[i].txn =
				1 + (uint32_t)i / (uint32_t)sink.per_txn;
	}
	g->group.mark = sink.mark;
	g->group.writes_over = sink.writes_over;
	for (size_t i = 0; i < g->group.n; i++)
		g->rows[i].is_there =
			sink.are_there && g->rows[i].change.op == CHANGE_PUT;
	int error = rig_kind.connector->apply.submit(h, &g->group, rejects,
						     &sink.why);
	if (!error && !g->group.goes_on && !apply_awaits_commit(&g->group))
		sink.applied++;
	free(g->rows);
	return error;
}

int sink_write_bytes(struct apply_handle *h, struct bytes changes,
		     bool is_authority, struct apply_rejects *rejects)
{
	struct rig_group g;

	rig_group(&sink.target, changes, is_authority, &g);
	return write_group(h, &g, rejects);
}

void sink_open(const char *name, const char *more)
{
	char sql[1024];

	rig_open(&sink.target, name);
	snprintf(sql, sizeof sql,
		 "create table t(id bigint primary key, a %s%s)",
		 rig_kind.sql.text_type, more);
	rig_run(&sink.target, sql);
	rig_plan(&sink.target, 1, "t", false)->is_two_way = sink.may_mark;
	sink_must(sink_open_apply(10, &sink.apply));
	assert_int_equal(sink.applied, 0);
}

void sink_close(void)
{
	sink_close_apply(sink.apply);
	sink.apply = NULL;
	apply_rejects_clear(&sink.rejects);
	rig_close(&sink.target);
}

struct value sink_int(int64_t n)
{
	return (struct value){
		.state = VALUE_SET, .type = VALUE_INT64, .i64 = n};
}

struct value sink_text(const char *text)
{
	return (struct value){.state = VALUE_SET,
			      .type = VALUE_TEXT,
			      .bytes = {(const uint8_t *)text, strlen(text)}};
}

void sink_begin(struct change_writer *w)
{
	change_writer_init(w);
	change_begin(w, TXN_LOCAL, 1);
}

void sink_add_values(struct change_writer *w, uint32_t table_id,
		     enum change_op op, const struct value *values, uint32_t n)
{
	struct change_row row = {.op = op, .table_id = table_id};

	key.len = 0;
	change_key(&key, values, 1);
	row.key = (struct bytes){key.data, key.len};
	if (op != CHANGE_DELETE && op != CHANGE_ABSENT) {
		row.values = values;
		row.n_values = n;
	}
	change_add(w, &row);
}

void sink_add_text(struct change_writer *w, enum change_op op, int64_t id,
		   struct bytes a)
{
	const struct value values[2] = {
		{.state = VALUE_SET, .type = VALUE_INT64, .i64 = id},
		{.state = a.data ? VALUE_SET : VALUE_NULL,
		 .type = VALUE_TEXT,
		 .bytes = a}};

	sink_add_values(w, 1, op, values, 2);
}

void sink_add(struct change_writer *w, enum change_op op, int64_t id,
	      const char *a)
{
	sink_add_text(w, op, id,
		      (struct bytes){(const uint8_t *)a, a ? strlen(a) : 0});
}

int sink_write(struct apply_handle *h, struct change_writer *w,
	       bool is_authority, struct apply_rejects *rejects)
{
	change_end(w);
	int error = sink_write_bytes(h, (struct bytes){w->buf.data, w->buf.len},
				     is_authority, rejects);
	change_writer_free(w);
	return error;
}

void sink_accept(struct change_writer *w, bool is_authority)
{
	struct apply_rejects rejects;

	sink_must(sink_write(sink.apply, w, is_authority, &rejects));
}

void sink_refuse(struct change_writer *w, bool is_authority, size_t n)
{
	apply_rejects_clear(&sink.rejects);
	assert_int_equal(sink_write(sink.apply, w, is_authority, &sink.rejects),
			 ERR_DATA);
	assert_int_equal(sink.rejects.n, n);
}

int sink_write_piece(struct apply_handle *h, struct change_writer *w,
		     enum sink_piece piece, struct apply_rejects *rejects)
{
	struct rig_group g;

	change_end(w);
	rig_group(&sink.target, (struct bytes){w->buf.data, w->buf.len}, true,
		  &g);
	g.group.has_begun = piece == SINK_NEXT || piece == SINK_LAST;
	g.group.goes_on = piece == SINK_FIRST || piece == SINK_NEXT;
	g.group.mode = piece == SINK_WAITING ? SUBMIT_PREPARE : SUBMIT_COMMIT;
	int error = write_group(h, &g, rejects);
	change_writer_free(w);
	return error;
}

void sink_expect(const char *sql, const char *text)
{
	assert_string_equal(rig_text(&sink.target, sql), text);
}

void sink_expect_checkpoint(const char *index)
{
	char sql[96];

	snprintf(sql, sizeof sql, "select applied_index from %s",
		 rig_kind.sql.checkpoint);
	sink_expect(sql, index);
}

void sink_expect_rows(const char *rows)
{
	assert_string_equal(
		rig_rows(&sink.target,
			 "select id, coalesce(a, 'null') from t order by id"),
		rows);
}

int sink_tear_down(void **state)
{
	value_buf_free(&key);
	rig_kind.end();
	return 0;
}
