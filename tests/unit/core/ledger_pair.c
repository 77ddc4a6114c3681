#include "ledger_pair.h"

#include <stdlib.h>

#include "commands.h"
#include "proto/definition_types.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

int pair_setup(void **state)
{
	struct rig *r = calloc(1, sizeof(*r));

	rig_init(r, 2);
	r->pair->policy =
		arena_alloc(&r->declare.arena, sizeof(*r->pair->policy));
	synod__definition__policy__init(r->pair->policy);
	rig_start(r);
	*state = r;
	return 0;
}

int pair_teardown(void **state)
{
	struct rig *r = *state;

	rig_free(r);
	free(r);
	return 0;
}

void pair_declare(struct rig *r)
{
	catalog_free(r->catalog);
	r->catalog = catalog_of(&r->declare.d);
	tasks_follow(&r->tasks, &r->kv, r->catalog, ++r->index);
	struct ledger_world world = rig_world(r);
	ledger_follow(&r->ledger, &world);
	ledger_flush(&r->ledger, &r->kv);
}

Synod__Definition__Policy *new_policy(struct rig *r,
				      Synod__Definition__Policy__Rule rule)
{
	Synod__Definition__Policy *p =
		arena_alloc(&r->declare.arena, sizeof *p);

	synod__definition__policy__init(p);
	p->rule = rule;
	return p;
}

struct rig_row row(int64_t uid)
{
	return (struct rig_row){
		.is_there = true, .key = 1, .uid = uid, .note = uid};
}

uint64_t put(struct rig *r, uint32_t id, int64_t uid, int64_t stamp_us)
{
	struct rig_row w = row(uid);

	assert_true(rig_write(r, id, CHANGE_PUT, &w, stamp_us));
	return r->index;
}

uint64_t erase(struct rig *r, uint32_t id, int64_t stamp_us)
{
	struct rig_row w = row(0);

	assert_true(rig_write(r, id, CHANGE_DELETE, &w, stamp_us));
	return r->index;
}

void echo(struct rig *r, uint32_t id, uint64_t index)
{
	assert_true(rig_echo(r, RIG_PAIR, id, index));
}

int64_t sent(struct rig *r, uint64_t index, uint32_t id)
{
	struct change c;
	struct rig_row got;
	bool has_note;

	if (rig_delivered(r, index, id, 1, &c) == 0)
		return -1;
	rig_decode(&c, &got, &has_note);
	return got.is_there ? got.uid : 0;
}

struct ledger_figures figures(struct rig *r)
{
	struct ledger_figures f;

	ledger_figures(&r->kv, &f);
	return f;
}

struct ledger_conflict first_conflict(struct rig *r)
{
	struct ledger_conflict c;

	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	return c;
}

bool release(struct rig *r, uint64_t id, bool is_replay)
{
	Synod__Command__Letters c;

	synod__command__letters__init(&c);
	c.ids = &id;
	c.n_ids = 1;
	c.is_replay = is_replay;
	return rig_take(r, COMMAND(LETTERS, letters, &c));
}

struct value_buf key_of_row(void)
{
	const struct value v = int_value(row(0).key);
	struct value_buf key = {0};

	change_key(&key, &v, 1);
	return key;
}

void echo_omitted(struct rig *r, uint64_t index)
{
	struct value_buf mark = {0}, key = key_of_row();

	mark_begin(&mark, index);
	mark_add(&mark, 1, (struct bytes){key.data, key.len});
	omitted_list_add(&r->omitted, task_apply_id(RIG_PAIR, EAST), index,
			 (struct bytes){mark.data, mark.len});
	value_buf_free(&mark);
	value_buf_free(&key);
	echo(r, EAST, index);
}

void echo_all(struct rig *r)
{
	const uint64_t index = r->index;

	for (uint32_t id = 1; id <= r->n_connections; id++)
		echo(r, id, index);
}

void add_update(struct change_writer *w, const struct two *was, struct two now)
{
	const struct value before[] = {
		int_value(1), int_value(was ? was->uid : 0),
		was && was->note == RIG_NULL
			? (struct value){.state = VALUE_NULL}
			: int_value(was ? was->note : 0)};
	const struct value values[] = {
		int_value(1), int_value(now.uid),
		now.note == RIG_NULL ? (struct value){.state = VALUE_NULL}
				     : int_value(now.note)};
	struct value_buf key = {0};

	change_key(&key, values, 1);
	change_add(w, &(struct change_row){.op = CHANGE_PUT,
					   .table_id = 1,
					   .key = value_buf_view(&key),
					   .values = values,
					   .before = was ? before : NULL,
					   .n_values = 3});
	value_buf_free(&key);
}

uint64_t put_update(struct rig *r, uint32_t id, const struct two *was,
		    struct two now, int64_t stamp_us)
{
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, stamp_us);
	add_update(&w, was, now);
	change_end(&w);
	assert_true(rig_batch(r, id, &w));
	change_writer_free(&w);
	return r->index;
}
