/* A script decides about the uid while the sides go on changing it: the ledger
 * and real scripts, with the question and the answer at each place. */
#include <stdlib.h>

#include "cluster/core/control/command.h"
#include "commands.h"
#include "ledger_pair.h"
#include "node/run/conflict_script.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { NORTH = 3, SOUTH = 4, SIDES = 3, WRITES = 3, UID = 1, ASKED_MAX = 8 };
enum { NEW = 1, PAID, SHIPPED, DONE };

static const char furthest[] = "return math.max(a.value, b.value)";
static const char sum[] = "return a.value + b.value - base.value";
static const char latest[] = "return a.time > b.time and a.value or b.value";

struct world {
	struct rig rig;
	struct arena arena;
	Synod__Definition__Script script, *scripts[1];
	int64_t has[SIDES + 1]; /* the uid, on each side that writes */
	uint64_t applied[SOUTH + 1];
	struct {
		uint64_t id;
		struct referee_verdict verdict;
	} asked[ASKED_MAX];
	size_t n_asked;
};

static struct world *open_world(const char *script)
{
	struct world *w = calloc(1, sizeof *w);
	struct rig *r = &w->rig;

	arena_init(&w->arena, 4096);
	rig_init(r, 4);
	synod__definition__script__init(&w->script);
	w->script.name = command_text("rule");
	w->script.text = command_text(script);
	w->scripts[0] = &w->script;
	r->declare.d.scripts = w->scripts;
	r->declare.d.n_scripts = 1;
	Synod__Definition__Table *t = r->pair->tables[0];
	t->fields[UID]->type = VALUE_INT64;
	t->fields[UID]->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__SCRIPT);
	t->fields[UID]->policy->script = w->script.name;
	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i]->tells_before = true;
	rig_start(r);
	for (uint32_t id = 1; id <= SIDES; id++)
		w->has[id] = NEW;
	return w;
}

static void close_world(struct world *w)
{
	rig_free(&w->rig);
	arena_free(&w->arena);
	free(w);
}

/* -- the sides ------------------------------------------------------------- */
static void set(struct world *w, uint32_t id, int64_t uid)
{
	put_update(&w->rig, id, &TWO(w->has[id], 0), TWO(uid, 0),
		   1000 * (int64_t)w->rig.index);
	w->has[id] = uid;
}

/* The last that is under way to it, or what it has. 0: a delete. */
static int64_t last_sent(struct world *w, uint32_t id, int64_t has)
{
	for (uint64_t i = w->rig.index;
	     i >= w->rig.first_index && i > w->applied[id]; i--)
		if (sent(&w->rig, i, id) >= 0)
			return sent(&w->rig, i, id);
	return has;
}

static void catch_up(struct world *w, uint32_t id)
{
	w->has[id] = last_sent(w, id, w->has[id]);
	w->applied[id] = w->rig.index;
	echo(&w->rig, id, w->applied[id]);
}

/* -- the referee ----------------------------------------------------------- */
/* All that wait, also out of their turn. */
static void ask(struct world *w)
{
	struct rig *r = &w->rig;
	struct ledger_conflict c = {0};

	w->n_asked = 0;
	while (ledger_next_conflict(&r->kv, c.id + 1, &c)) {
		struct referee_case asked = {.conflict = &c};
		if (c.state != CONFLICT_SCRIPT)
			continue;
		if (r->level >= LEVEL_STILL)
			asked.now = question_now(&r->kv, &c, &w->arena);
		assert_true(w->n_asked < ASKED_MAX);
		w->asked[w->n_asked].id = c.id;
		referee_call(r->catalog, &asked, &w->arena, NULL,
			     &w->asked[w->n_asked++].verdict);
	}
}

static bool tell(struct world *w, size_t i)
{
	Synod__Command__Resolve c;

	synod__command__resolve__init(&c);
	c.conflict_id = w->asked[i].id;
	c.change = codec_lend(w->asked[i].verdict.change);
	c.is_given_up = c.change.len == 0;
	c.reason = w->asked[i].verdict.text;
	c.time_us = 1000 * (int64_t)w->rig.index;
	return rig_take(&w->rig, COMMAND(RESOLVE, resolve, &c));
}

/* The newest first, and each twice, as two leaders might. */
static void answer(struct world *w)
{
	for (size_t i = 2 * w->n_asked; i > 0; i--)
		tell(w, (i - 1) % w->n_asked);
}

/* Gives the uid that all end with. */
static int64_t finish(struct world *w, uint64_t n_open)
{
	ask(w);
	for (int i = 0; w->n_asked; i++) {
		assert_true(i < ASKED_MAX);
		answer(w);
		ask(w);
	}
	assert_int_equal(figures(&w->rig).n_conflicts_open, n_open);
	const int64_t uid = last_sent(w, SOUTH, -1);
	close_world(w);
	return uid;
}

/* -- all orders ------------------------------------------------------------ */
struct order {
	const char *script;
	uint32_t sides[WRITES];
	const int64_t *values; /* of a sum: what is added */
	int asked, answered;   /* behind so many writes */
};

static int64_t play(const struct order *o)
{
	struct world *w = open_world(o->script);

	for (int i = 0; i < WRITES; i++) {
		const uint32_t id = o->sides[i];
		set(w, id, o->values[i] + (o->script == sum ? w->has[id] : 0));
		if (o->asked == i + 1)
			ask(w);
		if (o->answered == i + 1)
			answer(w);
	}
	return finish(w, 0);
}

/* The highest of what each side wrote last. But who has won, and changes the
 * value then, is in no conflict any more. */
static int64_t furthest_of(const struct order *o)
{
	const int64_t *v = o->values;
	const bool is_west = o->sides[2] == WEST;

	if (o->sides[2] == NORTH)
		return DONE;
	if (is_west ? v[0] > v[1] && o->answered == 2 : v[1] > v[0])
		return v[2];
	return v[2] > v[is_west] ? v[2] : v[is_west];
}

static void test_three_changes_in_all_orders(void **state)
{
	static const int64_t values[][WRITES] = {
		{PAID, SHIPPED, DONE}, {PAID, DONE, SHIPPED},
		{SHIPPED, PAID, DONE}, {SHIPPED, DONE, PAID},
		{DONE, PAID, SHIPPED}, {DONE, SHIPPED, PAID}};
	static const int places[][2] = {{2, 2}, {2, 3}, {3, 3}};

	for (size_t n = 0; n < 6 * 3 * SIDES; n++) {
		struct order o = {furthest,
				  {WEST, EAST, 1 + (uint32_t)n % SIDES},
				  values[n / 9],
				  places[n / 3 % 3][0],
				  places[n / 3 % 3][1]};
		assert_int_equal(play(&o), furthest_of(&o));
		o.script = latest;
		assert_int_equal(play(&o), o.values[2]);
		o.script = sum;
		o.values = (const int64_t[]){1 << 2 * o.values[0],
					     1 << 2 * o.values[1],
					     1 << 2 * o.values[2]};
		assert_int_equal(play(&o), NEW + 16 + 64 + 256);
	}
}

/* Each digit is a step: a side adds, east catches up, the referee asks, or he
 * answers. Nothing counts twice, and nothing is lost. */
static void test_a_sum_is_exact_in_all_orders(void **state)
{
	enum { KINDS = SIDES + 3, STEPS = 4 };

	for (int n = 0; n < KINDS * KINDS * KINDS * KINDS; n++) {
		struct world *w = open_world(sum);
		int64_t total = NEW + 1 + 2;
		set(w, WEST, NEW + 1);
		set(w, EAST, NEW + 2);
		for (int i = 0, rest = n; i < STEPS; i++, rest /= KINDS) {
			const uint32_t id = 1 + (uint32_t)(rest % KINDS);
			if (id <= SIDES) {
				set(w, id, w->has[id] + (4 << i));
				total += 4 << i;
			} else if (id == SIDES + 1) {
				catch_up(w, EAST);
			} else {
				(id == KINDS ? answer : ask)(w);
			}
		}
		assert_int_equal(finish(w, 0), total);
	}
}

/* -- single cases ---------------------------------------------------------- */
/* The answer is under way. */
static struct world *meet(const char *script, int64_t west, int64_t east)
{
	struct world *w = open_world(script);

	set(w, WEST, west);
	set(w, EAST, east);
	ask(w);
	return w;
}

static void test_the_journal_has_the_later_value_that_lost(void **state)
{
	struct world *w = meet(furthest, PAID, DONE);
	struct rig_row judged;
	struct change a;
	bool has_note;

	set(w, WEST, SHIPPED);
	assert_false(tell(w, 0));
	assert_string_equal(w->rig.refusal.text, QUESTION_STALE);
	ask(w);
	assert_true(tell(w, 0));
	assert_int_equal(change_decode(first_conflict(&w->rig).a.change, &a),
			 0);
	rig_decode(&a, &judged, &has_note);
	assert_int_equal(judged.uid, SHIPPED);
	assert_int_equal(finish(w, 0), DONE);
}

static void test_who_has_seen_both_may_go_back(void **state)
{
	for (int64_t uid = NEW; uid <= PAID; uid++) {
		struct world *w = meet(furthest, DONE, SHIPPED);
		catch_up(w, EAST);
		set(w, EAST, uid);
		answer(w);
		assert_int_equal(finish(w, 0), uid);
	}
}

static void test_a_side_comes_to_the_value_that_stands(void **state)
{
	struct world *w = meet(furthest, PAID, DONE);

	set(w, EAST, PAID);
	answer(w);
	assert_int_equal(finish(w, 0), PAID);
	w = meet(sum, NEW + 1, NEW + 10);
	set(w, EAST, NEW + 1);
	answer(w);
	assert_int_equal(finish(w, 0), NEW + 2);
}

static void test_a_delete_is_for_a_person(void **state)
{
	struct world *w = meet(furthest, PAID, DONE);

	erase(&w->rig, WEST, 1000 * (int64_t)w->rig.index);
	assert_false(tell(w, 0));
	assert_string_equal(w->rig.refusal.text, QUESTION_DELETED);
	assert_int_equal(finish(w, 1), 0);
}

static void test_a_later_value_that_it_fails_on_is_for_a_person(void **state)
{
	struct world *w =
		meet("assert(a.value < 4) return b.value", PAID, SHIPPED);

	set(w, WEST, DONE);
	answer(w);
	assert_int_equal(finish(w, 1), DONE);
}

static void test_entries_of_an_older_level_are_decided_as_ever(void **state)
{
	struct world *w = open_world(furthest);

	w->rig.level = LEVEL_STILL - 1;
	set(w, WEST, PAID);
	set(w, EAST, SHIPPED);
	set(w, WEST, DONE);
	assert_int_equal(finish(w, 0), SHIPPED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_three_changes_in_all_orders),
		cmocka_unit_test(test_a_sum_is_exact_in_all_orders),
		cmocka_unit_test(
			test_the_journal_has_the_later_value_that_lost),
		cmocka_unit_test(test_who_has_seen_both_may_go_back),
		cmocka_unit_test(test_a_side_comes_to_the_value_that_stands),
		cmocka_unit_test(test_a_delete_is_for_a_person),
		cmocka_unit_test(
			test_a_later_value_that_it_fails_on_is_for_a_person),
		cmocka_unit_test(
			test_entries_of_an_older_level_are_decided_as_ever),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
