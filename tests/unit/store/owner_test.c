/* Work that the owner's thread does in the place of the log's writer and of the
 * state thread, and state transactions that linger. Whether a thread is idle
 * is a matter of timing, so the tests repeat a step until it is. */
#include <sched.h>
#include <stdatomic.h>

#include "base/endian.h"
#include "cluster/store/intake.h"
#include "fixture.h"

/* -- the log --------------------------------------------------------------- */
/* True: the caller wrote it. It is durable either way. */
static bool stage(struct fixture *f, uint64_t index, size_t len)
{
	struct log_entry entry = entry_make(index, 1, len);
	const bool is_written = log_stage(f->log, &entry, 1, ++f->ticket) &&
				log_write_staged(f->log, f->ticket);

	if (!is_written)
		fixture_wait(f, f->ticket);
	entry_free(&entry);
	return is_written;
}

/* Each reading is this much later than the one before. */
static int64_t read_stepping_clock(void *step_us)
{
	static _Atomic int64_t now_us = 1;

	return atomic_fetch_add(&now_us,
				atomic_load((_Atomic int64_t *)step_us));
}

static void open_log(struct fixture *f, _Atomic int64_t *step_us)
{
	const struct log_config cfg = {
		.path = f->log_path,
		.bytes_max = f->quota_bytes,
		.owner = &f->owner,
		.clock = {step_us, read_stepping_clock, read_stepping_clock}};

	assert_int_equal(log_open(&f->log, &cfg, NULL), 0);
}

/* Returns the index of the entry that the caller wrote. */
static uint64_t stage_until_written(struct fixture *f, uint64_t index)
{
	const int64_t start_us = test_now_us();

	for (; !stage(f, index, 50); index++)
		assert_false(is_overdue(start_us));
	return index;
}

static void test_the_owner_writes_without_a_note(void **state)
{
	static _Atomic int64_t step_us = 1;
	struct fixture *f = *state;

	open_log(f, &step_us);
	const uint64_t last = stage_until_written(f, 1);
	fixture_check_log(f, 1, last, 1);
	fixture_close_log(f);
	fixture_drain(f);
	assert_int_equal(f->n_done, last - 1);
	fixture_open_log(f);
	fixture_check_log(f, 1, last, 1);
}

static void test_the_writer_takes_what_the_buffer_cannot(void **state)
{
	static _Atomic int64_t step_us = 1;
	struct fixture *f = *state;

	open_log(f, &step_us);
	uint64_t last = stage_until_written(f, 1);
	assert_false(stage(f, ++last, INTAKE_RUN_BYTES + 1));
	unsigned n_written = 0;
	enum { LEN = 60000, N = INTAKE_BYTES / LEN + 1 };
	for (int i = 0; i < N; i++)
		n_written += stage(f, ++last, LEN);
	assert_true(n_written < N);
	fixture_check_log(f, 1, last, 1);
}

static void test_a_later_request_keeps_its_order(void **state)
{
	static _Atomic int64_t step_us = 1;
	struct fixture *f = *state;

	open_log(f, &step_us);
	const uint64_t last = stage_until_written(f, 1);
	struct log_entry entry = entry_make(last + 1, 1, 50);
	assert_true(log_stage(f->log, &entry, 1, ++f->ticket));
	log_truncate(f->log, last + 1, ++f->ticket);
	assert_false(log_write_staged(f->log, f->ticket - 1));
	fixture_wait(f, f->ticket);
	entry_free(&entry);
	assert_int_equal(fixture_read_code(f, last + 1), ERR_NOTFOUND);
}

/* While the owner was delayed, the writer completed its append, and the
 * stand-in staged the next one. */
static void test_a_late_owner_leaves_a_newer_append_alone(void **state)
{
	static _Atomic int64_t step_us = 1;
	struct fixture *f = *state;

	open_log(f, &step_us);
	const uint64_t last = stage_until_written(f, 1);
	struct log_entry entry = entry_make(last + 1, 1, 50);
	assert_true(log_stage(f->log, &entry, 1, ++f->ticket));
	assert_false(log_write_staged(f->log, f->ticket - 1));
	fixture_wait(f, f->ticket);
	entry_free(&entry);
	fixture_check_log(f, 1, last + 1, 1);
}

static void test_a_slow_disk_is_left_to_the_writer(void **state)
{
	static _Atomic int64_t step_us = 1;
	struct fixture *f = *state;

	open_log(f, &step_us);
	uint64_t last = stage_until_written(f, 1);
	step_us = 100000;
	(void)stage(f, ++last, 50);
	for (int i = 0; i < 5; i++) {
		struct log_entry entry = entry_make(++last, 1, 50);

		assert_false(log_stage(f->log, &entry, 1, ++f->ticket));
		fixture_wait(f, f->ticket);
		entry_free(&entry);
	}
	step_us = 1;
	fixture_check_log(f, 1, stage_until_written(f, last + 1), 1);
}

/* -- the state ------------------------------------------------------------- */
enum { CHEAP_LEN = 50, DEAR_LEN = 51, ENTRIES = 500 };

struct probe {
	pthread_t owner;
	_Atomic uint64_t applied;
	atomic_uint n_by_owner, n_commits;
	atomic_bool may_linger;
};

static const struct bytes count_key = {(const uint8_t *)"count", 5};

static void read_count(const struct kv *kv, void *out)
{
	struct bytes v;

	*(uint64_t *)out =
		kv->get(kv->ctx, count_key, &v) ? get_u64(v.data) : 0;
}

static void on_apply(void *ctx, const struct kv *kv,
		     const struct log_entry *entry)
{
	struct probe *p = ctx;
	uint64_t count;
	uint8_t buf[8];

	read_count(kv, &count);
	put_u64(buf, count + 1);
	kv->put(kv->ctx, count_key, (struct bytes){buf, sizeof(buf)});
	p->n_by_owner += pthread_equal(p->owner, pthread_self()) != 0;
}

static void on_applied(void *ctx, uint64_t index)
{
	((struct probe *)ctx)->applied = index;
}

static void on_committed(void *ctx, uint64_t index)
{
	((struct probe *)ctx)->n_commits++;
}

static bool may_linger(void *ctx)
{
	return ((struct probe *)ctx)->may_linger;
}

static bool is_cheap(const struct log_entry *entry)
{
	return entry->len == CHEAP_LEN;
}

static void open_state(struct fixture *f, struct probe *p, size_t len)
{
	p->owner = pthread_self();
	f->machine = (struct state_machine){.ctx = p,
					    .apply = on_apply,
					    .applied = on_applied,
					    .committed = on_committed,
					    .may_linger = may_linger,
					    .is_cheap = is_cheap};
	fixture_open_state(f);
	fixture_append(f, 1, ENTRIES, 1, len);
}

static void decide(struct fixture *f, struct probe *p, uint64_t index)
{
	const int64_t start_us = test_now_us();

	state_decide(f->state, index);
	while (p->applied < index) {
		assert_false(is_overdue(start_us));
		sched_yield();
	}
}

static unsigned decide_all(struct fixture *f, size_t len)
{
	struct probe p = {0};
	uint64_t count;

	open_state(f, &p, len);
	for (uint64_t i = 1; i <= ENTRIES; i++)
		decide(f, &p, i);
	fixture_wait_applied(f, ENTRIES);
	state_read(f->state, read_count, &count);
	assert_int_equal(count, ENTRIES);
	fixture_close_state(f);
	return p.n_by_owner;
}

static void test_the_owner_applies_cheap_entries(void **state)
{
	assert_in_range(decide_all(*state, CHEAP_LEN), 1, ENTRIES - 1);
}

static void test_the_thread_applies_all_others(void **state)
{
	assert_int_equal(decide_all(*state, DEAR_LEN), 0);
}

/* An entry every 2 ms until the first commit. Returns how long that took; 0 if
 * the test was held up for so long that the entries seemed to have stopped. */
static int64_t time_to_commit(struct fixture *f, struct probe *p, bool hurries)
{
	const struct timespec pause = {.tv_nsec = 2 * 1000 * 1000};
	const unsigned n_commits = p->n_commits;
	const int64_t start_us = test_now_us();
	int64_t last_us = start_us, before_us = start_us;
	bool was_held_up = false;

	while (p->n_commits == n_commits && p->applied < ENTRIES) {
		decide(f, p, p->applied + 1);
		if (hurries)
			state_hurry(f->state);
		nanosleep(&pause, NULL);
		last_us = test_now_us();
		was_held_up |= last_us - before_us >= STATE_GATHER_US / 2;
		before_us = last_us;
	}
	fixture_wait_applied(f, p->applied);
	return was_held_up ? 0 : last_us - start_us;
}

static void test_a_transaction_lingers_while_entries_come(void **state)
{
	struct fixture *f = *state;
	struct probe p = {.may_linger = true};

	open_state(f, &p, CHEAP_LEN);
	const int64_t took_us = time_to_commit(f, &p, false);
	assert_true(took_us == 0 || took_us >= STATE_LAZY_US);
	assert_true(p.applied < ENTRIES); /* but not forever */
	fixture_close_state(f);
}

/* A busy machine may delay any one commit. */
static void assert_is_prompt(struct fixture *f, struct probe *p, bool hurries)
{
	open_state(f, p, CHEAP_LEN);
	while (time_to_commit(f, p, hurries) >= STATE_LAZY_US)
		assert_true(p->applied < ENTRIES);
	assert_true(p->applied < ENTRIES);
	fixture_close_state(f);
}

static void test_it_does_not_linger_if_somebody_waits(void **state)
{
	assert_is_prompt(*state, &(struct probe){.may_linger = true}, true);
}

static void test_it_does_not_linger_unless_the_machine_agrees(void **state)
{
	assert_is_prompt(*state, &(struct probe){0}, false);
}

#define T(name) \
	cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_the_owner_writes_without_a_note),
		T(test_the_writer_takes_what_the_buffer_cannot),
		T(test_a_later_request_keeps_its_order),
		T(test_a_late_owner_leaves_a_newer_append_alone),
		T(test_a_slow_disk_is_left_to_the_writer),
		T(test_the_owner_applies_cheap_entries),
		T(test_the_thread_applies_all_others),
		T(test_a_transaction_lingers_while_entries_come),
		T(test_it_does_not_linger_if_somebody_waits),
		T(test_it_does_not_linger_unless_the_machine_agrees),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
