/* Apply: rows are sent before their entry is decided, and committed only if it
 * is decided as assumed. */
#include "apply_rig.h"

#include "connectors/interface/apply.h"
#include "node/task/apply/rules.h"
#include "tests/unit/unit.h"

static struct {
	uint64_t index, term; /* of the pending entry */
	size_t n_begun, n_checks, n_retries;
	size_t results[TASK_SPECULATION__N];
	bool has_failed;
	int rollback_code;
	struct rig *rig;
	struct task_ports ports; /* the rig's own */
	struct connector_apply target;
} fake;

static bool pending_batch(void *ctx, uint64_t after, struct task_entry *out)
{
	const struct rig *r = ctx;

	*out = (struct task_entry){
		.index = fake.index,
		.term = fake.term,
		.is_batch = true,
		.source_id = RIG_SOURCE,
		.changes = value_buf_view(&r->log[fake.index].changes)};
	return fake.index > after;
}

static void count(void *ctx, const struct task_count *c)
{
	if (c->kind == TASK_COUNT_SPECULATED)
		fake.results[c->speculation]++;
	fake.n_retries += c->kind == TASK_COUNT_RETRY;
	fake.ports.count(ctx, c);
}

static int submit(struct apply_handle *h, const struct apply_group *g,
		  struct apply_rejects *rejects, struct err *e)
{
	const int rc = fake.target.submit(h, g, rejects, e);

	if (g->mode != SUBMIT_SPECULATE)
		return rc;
	fake.n_begun++;
	fake.has_failed = rc != APPLY_DONE;
	apply_rejects_clear(rejects);
	return APPLY_PENDING;
}

static int commit(struct apply_handle *h, struct err *e)
{
	return fake.has_failed ? APPLY_DECLINED : fake.target.commit(h, e);
}

static int rollback(struct apply_handle *h, struct err *e)
{
	fake.rig->is_open = fake.rig->is_waiting = false;
	fake.rig->n_staged = 0;
	return fake.rollback_code ? err_set(e, fake.rollback_code, "gone") : 0;
}

static int check_numbers(struct apply_handle *h, struct err *e)
{
	fake.n_checks++;
	return 0;
}

static int setup(void **state)
{
	rig_setup(state);
	struct rig *r = *state;

	rig_latch(r);
	memset(&fake, 0, sizeof fake);
	fake.rig = r;
	fake.ports = r->ports;
	fake.target = r->connector.apply;
	r->connector.apply.local_changes.is_captured = NULL;
	r->connector.apply.submit = submit;
	r->connector.apply.can_speculate = true;
	r->connector.apply.commit = commit;
	r->connector.apply.abort = rollback;
	r->connector.apply.sql.check_key_ranges = check_numbers;
	r->ports.pending_batch = pending_batch;
	r->ports.count = count;
	rig_steps(r, 3);
	return 0;
}

/* The node has received the last entry, and has not decided it. */
static void hold_back(struct rig *r)
{
	fake.index = r->decided--;
	rig_step(r);
}

static void receive(struct rig *r, int64_t key)
{
	RIG_TXN(r, r->decided + 1, key);
	hold_back(r);
}

static void decide(struct rig *r)
{
	r->decided = fake.index;
	rig_steps(r, 3);
}

static void test_rows_are_committed_when_their_entry_is_decided(void **state)
{
	struct rig *r = *state;
	uint64_t applied, upto;

	receive(r, 7);
	rig_steps(r, 5);
	assert_true(r->is_open && apply_is_speculating(r->apply));
	apply_progress(r->apply, &applied, &upto);
	assert_int_equal(applied + upto + r->n_writes + r->counted.n, 0);
	decide(r);
	ASSERT_KEYS(r, 7);
	assert_int_equal(r->n_asked, 1);
	assert_int_equal(r->counted.n, 1);
	assert_int_equal(fake.results[TASK_SPECULATION_COMMITTED], 1);
}

static void test_a_replaced_entry_is_rolled_back(void **state)
{
	struct rig *r = *state;

	fake.term = 3;
	receive(r, 7);
	value_buf_free(&r->log[1].changes);
	r->log[1].is_there = false;
	RIG_TXN(r, 1, 8);
	decide(r);
	ASSERT_KEYS(r, 8);
	assert_int_equal(fake.results[TASK_SPECULATION_MISMATCH], 1);
}

static void test_a_slow_quorum_releases_the_locks_and_pauses(void **state)
{
	struct rig *r = *state;

	for (int64_t key = 1; key <= 12; key++) {
		receive(r, key);
		rig_steps(r, SPECULATION_WAIT_US / 1000);
		assert_false(r->is_open);
		assert_int_equal(r->n_keys, key - 1);
		decide(r);
		assert_int_equal(r->n_keys, key);
	}
	assert_int_equal(fake.n_begun, 2);
	assert_int_equal(fake.results[TASK_SPECULATION_TIMEOUT], 2);
	r->now_us += 1000000;
	receive(r, 13);
	decide(r);
	assert_int_equal(fake.results[TASK_SPECULATION_COMMITTED], 1);
}

static void test_a_pause_in_the_window_rolls_back(void **state)
{
	struct rig *r = *state;

	receive(r, 7);
	r->is_paused = true;
	r->decided = fake.index;
	rig_step(r);
	assert_false(r->is_open);
	assert_int_equal(r->n_writes, 0);
}

static void test_a_key_parked_in_the_window_is_not_written(void **state)
{
	struct rig *r = *state;

	receive(r, 7);
	rig_park(r, 7);
	decide(r);
	assert_int_equal(r->n_keys, 0);
	assert_int_equal(r->n_proposed, 1);
}

static void test_a_rejected_row_is_a_letter_only_once_decided(void **state)
{
	struct rig *r = *state;

	r->refused_key = 7;
	receive(r, 7);
	rig_steps(r, 5);
	assert_int_equal(r->n_proposed, 0);
	decide(r);
	assert_int_equal(fake.results[TASK_SPECULATION_FAILED], 1);
	assert_int_equal(r->n_proposed, 1);
}

static void test_a_failed_rollback_is_no_failure_of_the_task(void **state)
{
	struct rig *r = *state;

	fake.rollback_code = ERR_NETWORK;
	receive(r, 7);
	rig_steps(r, 5 + SPECULATION_WAIT_US / 1000);
	assert_int_equal(r->n_opened, 2);
	assert_int_equal(fake.n_retries + r->n_keys, 0);
	assert_int_equal(r->problem.code, 0);
	decide(r);
	ASSERT_KEYS(r, 7);
}

static void test_only_whole_ordinary_transactions_qualify(void **state)
{
	static const int64_t key = 7;
	static const struct rig_txn others[] = {
		{.op = CHANGE_READ},
		{.op = CHANGE_PUT, .is_segment = true},
		{.op = CHANGE_PUT}, /* the end of that one */
	};
	struct rig *r = *state;

	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
		struct rig_txn txn = others[i];

		txn.index = r->decided + 1;
		txn.keys = &key;
		txn.n = 1;
		rig_txn(r, &txn);
		hold_back(r);
		decide(r);
	}
	assert_int_equal(r->applied, 3);
	assert_int_equal(fake.n_begun, 0);
}

static void test_committed_entries_come_first(void **state)
{
	struct rig *r = *state;

	RIG_TXN(r, 1, 6);
	receive(r, 7);
	ASSERT_KEYS(r, 6);
	assert_int_equal(fake.n_begun, 0);
}

static void test_a_busy_task_checks_its_target_after_a_write(void **state)
{
	struct rig *r = *state;
	const size_t n_checks = fake.n_checks;

	for (int64_t key = 1; key < RIG_WRITES; key++) {
		const size_t before = fake.n_checks;

		r->now_us += 100000;
		receive(r, key);
		assert_int_equal(fake.n_checks, before);
		decide(r);
	}
	assert_int_equal(fake.n_checks, n_checks + 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_rows_are_committed_when_their_entry_is_decided),
		TEST(test_a_replaced_entry_is_rolled_back),
		TEST(test_a_slow_quorum_releases_the_locks_and_pauses),
		TEST(test_a_pause_in_the_window_rolls_back),
		TEST(test_a_key_parked_in_the_window_is_not_written),
		TEST(test_a_rejected_row_is_a_letter_only_once_decided),
		TEST(test_a_failed_rollback_is_no_failure_of_the_task),
		TEST(test_only_whole_ordinary_transactions_qualify),
		TEST(test_committed_entries_come_first),
		TEST(test_a_busy_task_checks_its_target_after_a_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
