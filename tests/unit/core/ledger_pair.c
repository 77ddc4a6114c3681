#include "ledger_pair.h"

#include <stdlib.h>

#include "tests/unit/unit.h"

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
