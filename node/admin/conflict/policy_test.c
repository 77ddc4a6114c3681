#include "node/admin/conflict/policy_test.h"

#include <stdlib.h>

#include "cluster/store/state.h"
#include "node/admin/admin.h"
#include "node/admin/cells.h"
#include "node/admin/conflict/reevaluate.h"
#include "node/admin/conflict/resolve.h"

/* PIECE: conflicts that are read at once, while the state waits. */
enum { PIECE = 200, LIST_MAX = 1000 };

/* One that would come out otherwise, with all that it says. */
struct retained_conflict {
	struct arena arena;
	Synod__Admin__ConflictTest *test; /* NULL: none yet */
};

struct admin_test {
	struct catalog *other;
	struct viewer *viewer;                      /* during the run */
	struct retained_conflict ring[LIST_MAX];    /* the newest ones */
	Synod__Admin__ConflictTest *list[LIST_MAX]; /* the same, oldest first */
	size_t n_tested, n_otherwise, n_passed_over;
	int64_t since_us;
	uint64_t next_id; /* 0: that was all */
};

static void retain_test(struct admin_test *t, const struct kv *kv,
			const struct ledger_conflict *c,
			const struct reevaluate_verdict *v)
{
	const struct catalog_table *table =
		catalog_table(t->other, c->table_id);
	const struct shown_table shown =
		viewer_row(t->viewer, kv, table, c->key, c->index);
	struct retained_conflict *place = &t->ring[t->n_otherwise % LIST_MAX];
	struct arena *arena = &place->arena;

	if (place->test)
		arena_free(arena);
	arena_init(arena, 1024);
	Synod__Admin__ConflictTest *out = arena_alloc(arena, sizeof(*out));
	synod__admin__conflict_test__init(out);
	out->id = c->id;
	out->sync = table->sync->name;
	out->table = table->table->name;
	out->key = admin_key(arena, &shown, c->key);
	out->was = arena_strdup(arena, v->was);
	out->becomes = arena_strdup(arena, v->becomes);
	out->n_effects = v->n_effects;
	out->effects = admin_effects(arena, &shown, v->effects, v->n_effects);
	place->test = out;
	t->n_otherwise++;
}

static void read_piece(const struct kv *kv, void *ctx)
{
	struct admin_test *t = ctx;
	struct arena arena;

	for (int i = 0; i < PIECE; i++) {
		struct reevaluate_verdict v;
		arena_init(&arena, 65536);
		struct ledger_conflict *c = arena_alloc(&arena, sizeof(*c));
		bool is_there = ledger_next_conflict(kv, t->next_id, c);
		t->next_id = is_there ? c->id + 1 : 0;
		const bool is_tested = is_there && c->time_us >= t->since_us;
		if (is_tested) {
			reevaluate_decide(t->other, c, &arena, &v);
			t->n_tested += !v.is_passed_over;
			t->n_passed_over += v.is_passed_over;
		}
		if (is_tested && v.is_otherwise)
			retain_test(t, kv, c, &v);
		arena_free(&arena);
		if (!is_there)
			return;
	}
}

struct admin_test *admin_test_run(struct state_store *state,
				  struct viewer *viewer,
				  const Synod__Definition__Definition *d,
				  int64_t since_us)
{
	struct admin_test *t = mem_zero(1, sizeof(*t));

	t->other = catalog_of(d);
	t->viewer = viewer;
	t->next_id = 1;
	t->since_us = since_us;
	while (t->next_id)
		state_read(state, read_piece, t);
	size_t first = t->n_otherwise > LIST_MAX ? t->n_otherwise : 0;
	for (size_t i = 0; i < LIST_MAX; i++)
		t->list[i] = t->ring[(first + i) % LIST_MAX].test;
	return t;
}

void admin_test_free(struct admin_test *t)
{
	if (!t)
		return;
	catalog_free(t->other);
	for (size_t i = 0; i < LIST_MAX && t->ring[i].test; i++)
		arena_free(&t->ring[i].arena);
	free(t);
}

void admin_test_tell(const struct admin_test *t,
		     Synod__Admin__DefineResponse *out)
{
	out->tests = (Synod__Admin__ConflictTest **)(uintptr_t)t->list;
	out->n_tests = t->n_otherwise < LIST_MAX ? t->n_otherwise : LIST_MAX;
	out->n_tested = (uint32_t)t->n_tested;
	out->n_otherwise = (uint32_t)t->n_otherwise;
	out->n_passed_over = (uint32_t)t->n_passed_over;
}
