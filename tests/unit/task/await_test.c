/* Apply to a target with connector state: it takes a group, and writes it row
 * by row. */
#include <stdlib.h>

#include "apply_rig.h"
#include "node/task/apply/context/stall.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { ROWS = 16 };

/* Beside the rig, which keeps what is written. */
static struct adapter {
	struct rig *rig;
	int64_t keys[ROWS];
	enum change_op ops[ROWS];
	struct apply_group group;
	bool is_pending, is_progressing;
	int obstacle, refusal;
	size_t newer_from; /* the first place at which newer_key is so */
	size_t n_deletes;
	int wait_ms;
	enum task_state reported;
	void (*report)(void *, enum task_state, const struct err *,
		       const char *);
} adapter;

static int take_group(struct apply_handle *h, const struct apply_group *g,
		      struct apply_rejects *rejects, struct err *e)
{
	struct value v;

	assert_true(g->n <= ROWS && apply_is_one_call(g));
	for (size_t i = 0; i < g->n; i++) {
		assert_int_equal(
			change_key_values(g->rows[i].change.key, &v, 1), 1);
		adapter.keys[i] = v.i64;
		adapter.ops[i] = g->rows[i].change.op;
	}
	adapter.group = *g;
	adapter.rig->n_asked++;
	value_buf_set(&adapter.rig->mark, g->mark);
	return APPLY_PENDING;
}

static int await_group(struct apply_handle *h, int wait_ms, bool *is_written,
		       struct apply_rejects *rejects, struct err *e)
{
	struct rig *r = adapter.rig;

	adapter.wait_ms = wait_ms;
	if (adapter.obstacle)
		err_set(e, adapter.obstacle, "a person has to agree");
	if (adapter.is_pending)
		return adapter.is_progressing ? APPLY_PROGRESSING
					      : APPLY_PENDING;
	for (size_t i = 0; i < adapter.group.n; i++) {
		struct apply_reject x = {.row = i, .code = adapter.refusal};
		const bool is_newer = adapter.keys[i] == r->newer_key &&
				      i >= adapter.newer_from &&
				      !adapter.group.writes_over;

		x.verdict = is_newer ? APPLY_NEWER : APPLY_REFUSED;
		if (is_newer || adapter.keys[i] == r->refused_key) {
			apply_rejects_add(rejects, &x);
			continue;
		}
		is_written[i] = true;
		r->keys[r->n_keys++] = adapter.keys[i];
		adapter.n_deletes += adapter.ops[i] == CHANGE_DELETE;
	}
	if (rejects->n)
		return err_set(e, ERR_DATA, "rows are refused");
	r->applied = adapter.group.to_index;
	return 0;
}

static void note_state(void *ctx, enum task_state state, const struct err *e,
		       const char *hint)
{
	adapter.reported = state;
	adapter.report(ctx, state, e, hint);
}

static int use_adapter(struct rig *r)
{
	adapter = (struct adapter){
		.rig = r, .refusal = ERR_DATA, .report = r->ports.report};
	r->ports.report = note_state;
	r->spec.level = LEVEL_NOW;
	r->connector.traits = (struct connector_traits){
		.uses_adapter = true, .stores_checkpoint = true};
	r->connector.apply.submit = take_group;
	r->connector.apply.poll = await_group;
	rig_restart(r);
	return 0;
}

static int setup(void **state)
{
	return rig_setup(state) || use_adapter(*state);
}

static int setup_two_way(void **state)
{
	return rig_setup_two_way(state) || use_adapter(*state);
}

static uint64_t progress(const struct rig *r)
{
	uint64_t applied, upto;

	apply_progress(r->apply, &applied, &upto);
	return applied;
}

/* The ledger takes the first letter. */
static void take_letter(struct rig *r, uint64_t index)
{
	assert_int_equal(r->n_proposed, 1);
	rig_park(r, r->refused_key);
	rig_fate(r, 0, index);
	rig_steps(r, 5);
}

static void test_a_group_counts_when_it_is_written(void **state)
{
	struct rig *r = *state;
	struct task_stuck stuck;

	adapter.is_pending = true;
	RIG_TXN(r, 3, 1, 2);
	rig_steps(r, 5);
	RIG_TXN(r, 4, 3);
	r->now_us += (int64_t)LIMIT_STUCK_MS * 2000;
	rig_steps(r, 5);
	assert_int_equal(r->n_asked, 1);
	assert_int_equal(progress(r), 0);
	assert_true(apply_is_awaiting(r->apply));
	assert_false(apply_is_stuck(r->apply, &stuck));
	assert_int_equal(adapter.wait_ms, 100);

	r->spec.is_inline = true;
	adapter.is_pending = false;
	rig_steps(r, 5);
	assert_int_equal(adapter.wait_ms, 0);
	assert_int_equal(progress(r), 4);
	ASSERT_KEYS(r, 1, 2, 3);
	assert_true(apply_step(r->apply, 0) >= (int64_t)TASK_IDLE_MS * 1000);
}

static bool is_stuck_after(struct rig *r, int64_t wait_us,
			   struct task_stuck *stuck)
{
	r->now_us += wait_us;
	rig_steps(r, 2);
	return apply_is_stuck(r->apply, stuck);
}

static void test_a_group_without_progress_is_a_stall(void **state)
{
	struct rig *r = *state;
	struct task_stuck stuck;

	adapter.is_pending = adapter.is_progressing = true;
	RIG_TXN(r, 3, 1, 2);
	rig_steps(r, 5);
	assert_false(is_stuck_after(r, 10LL * STALL_AWAIT_US, &stuck));

	adapter.is_progressing = false;
	assert_false(is_stuck_after(r, STALL_AWAIT_US / 2, &stuck));
	assert_true(is_stuck_after(r, STALL_AWAIT_US / 2, &stuck));
	assert_string_equal(stuck.phase, "await");
	assert_true(stuck.for_us >= STALL_AWAIT_US);

	adapter.is_progressing = true;
	assert_false(is_stuck_after(r, 0, &stuck));
}

static void test_what_stands_in_the_way_is_told(void **state)
{
	struct rig *r = *state;

	adapter.is_pending = true;
	adapter.obstacle = ERR_LIMIT;
	RIG_TXN(r, 3, 1);
	rig_steps(r, 5);
	assert_int_equal(adapter.reported, TASK_BLOCKED);
	assert_string_equal(r->problem.text, "a person has to agree");

	adapter.is_pending = false;
	adapter.obstacle = 0;
	rig_steps(r, 2);
	assert_int_equal(adapter.reported, TASK_RUNNING);
	assert_int_equal(r->problem.code, 0);
	assert_int_equal(r->n_opened, 1);
}

static void test_a_refusal_repeats_nothing_and_does_not_wait(void **state)
{
	struct rig *r = *state;

	r->refused_key = 2;
	adapter.refusal = ERR_NOTFOUND;
	RIG_TXN(r, 3, 1, 2, 3);
	r->decided = 4;
	rig_steps(r, 5);
	take_letter(r, 5);

	assert_int_equal(progress(r), 3);
	ASSERT_KEYS(r, 1, 3);
	Synod__Command__Command *c = rig_command(r, 0);
	assert_int_equal(c->dead_letter->code, ERR_DATA);
	synod__command__command__free_unpacked(c, NULL);
}

static void test_a_delete_stays_out_behind_its_new_row(void **state)
{
	struct rig *r = *state;

	r->refused_key = 2;
	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = (const int64_t[]){1},
				     .n = 1,
				     .op = CHANGE_DELETE});
	RIG_TXN(r, 4, 1, 2);
	rig_steps(r, 5);
	take_letter(r, 5);

	assert_int_equal(progress(r), 4);
	assert_int_equal(adapter.n_deletes, 0);
	ASSERT_KEYS(r, 1);
}

static void test_a_refusal_does_not_write_over_what_is_newer(void **state)
{
	struct rig *r = *state;

	r->newer_key = 1;
	r->refused_key = 2;
	RIG_TXN(r, 3, 1, 2, 3);
	rig_steps(r, 5);
	take_letter(r, 5);

	assert_int_equal(progress(r), 3);
	ASSERT_KEYS(r, 3);
	assert_true(r->mark.len > 0);
}

static void test_a_row_is_newer_behind_our_own_change(void **state)
{
	struct rig *r = *state;

	r->newer_key = 1;
	adapter.newer_from = 1;
	RIG_TXN(r, 3, 1, 1);
	rig_steps(r, 5);

	assert_int_equal(progress(r), 3);
	ASSERT_KEYS(r, 1);
	assert_false(adapter.group.writes_over);
	assert_true(r->mark.len > 0);
}

static void test_what_may_be_written_is_not_said_to_be_left(void **state)
{
	struct rig *r = *state;

	r->overtaken_key = 2;
	RIG_TXN(r, 3, 1, 2);
	r->decided = 9;
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1, 2);

	RIG_TXN(r, 10, 3, 2);
	r->decided = 12;
	rig_steps(r, 5);
	ASSERT_KEYS(r, 1, 2, 3);
}

static void test_a_cut_transaction_goes_piece_by_piece(void **state)
{
	struct rig *r = *state;

	rig_txn(r, &(struct rig_txn){.index = 3,
				     .keys = (const int64_t[]){1},
				     .n = 1,
				     .op = CHANGE_PUT,
				     .is_segment = true});
	rig_steps(r, 5);

	assert_int_equal(progress(r), 3);
	ASSERT_KEYS(r, 1);
}

static void test_a_lagging_state_is_no_older_target(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 3, 1);
	RIG_TXN(r, 5, 2);
	RIG_TXN(r, 7, 3);
	r->applied = 3;
	r->spec.hint_applied = r->spec.hint_upto = 5;
	rig_restart(r);
	rig_steps(r, 5);

	ASSERT_KEYS(r, 3);
	assert_string_equal(r->event, "");
}

#define ONE_WAY(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)
#define TWO_WAY(name) \
	cmocka_unit_test_setup_teardown(name, setup_two_way, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		ONE_WAY(test_a_group_counts_when_it_is_written),
		ONE_WAY(test_a_group_without_progress_is_a_stall),
		ONE_WAY(test_what_stands_in_the_way_is_told),
		ONE_WAY(test_a_refusal_repeats_nothing_and_does_not_wait),
		ONE_WAY(test_a_delete_stays_out_behind_its_new_row),
		TWO_WAY(test_a_refusal_does_not_write_over_what_is_newer),
		TWO_WAY(test_a_row_is_newer_behind_our_own_change),
		TWO_WAY(test_what_may_be_written_is_not_said_to_be_left),
		ONE_WAY(test_a_cut_transaction_goes_piece_by_piece),
		ONE_WAY(test_a_lagging_state_is_no_older_target),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
