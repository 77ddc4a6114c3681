/* The verification state: results, differences, requests and barriers. */

#include <string.h>

#include "cluster/core/control/key.h"
#include "cluster/core/ledger/resync/resync.h"
#include "commands.h"
#include "entries.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { WEST = 1, EAST = 2, NORTH = 3, SYNC = 1, ITEM = 1, CALM = 2 };
enum { SECOND_US = 1000 * 1000 };

#define STEP(name) SYNOD__COMMAND__VERIFIED__STEP__##name
#define OBSTACLE(name) SYNOD__COMMAND__VERIFIED__OBSTACLE__##name
#define REPAIR(name) SYNOD__DEFINITION__RECONCILE__REPAIR__##name

struct shape {
	bool has_north, lacks_item, is_load_off, is_off;
	Synod__Definition__Reconcile__Repair repair;
};

static void revise(struct machine *m, struct shape shape)
{
	Synod__Definition__Reconcile settings =
		SYNOD__DEFINITION__RECONCILE__INIT;
	Synod__Definition__Initial initial = SYNOD__DEFINITION__INITIAL__INIT;
	const connection_set north = shape.has_north ? catalog_bit(NORTH) : 0;
	struct declare d;

	declare_init(&d);
	declare_connection(&d, WEST, "west");
	declare_connection(&d, EAST, "east");
	declare_connection(&d, NORTH, "north");
	Synod__Definition__Sync *sync = declare_sync(
		&d, SYNC, "pair", catalog_bit(WEST) | catalog_bit(EAST) | north,
		true);
	if (!shape.lacks_item)
		declare_table(&d, sync, ITEM, "item");
	declare_table(&d, sync, CALM, "calm");
	settings.repair = shape.repair;
	settings.is_off = shape.is_off;
	initial.is_off = shape.is_load_off;
	sync->reconcile = &settings;
	sync->initial = &initial;
	entry_revision(m, catalog_revision(m->control.catalog), &d);
	assert_int_equal(m->control.refusal.code, 0);
	declare_free(&d);
}

static int setup(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;

	machine_setup(state);
	level.level = LEVEL_NOW;
	machine_command(*state, COMMAND(LEVEL, level, &level));
	revise(*state, (struct shape){0});
	for (uint32_t id = WEST; id <= EAST; id++)
		entry_assign(*state, task_capture_id(id), 1, 0);
	return 0;
}

static const struct kv *view(struct machine *m)
{
	return key_hasher_over(&m->control.key_hasher, &m->kv);
}

static struct verification_table item_of(struct machine *m)
{
	struct verification_table t;

	verification_table_read(view(m), ITEM, &t);
	return t;
}

static enum verification_status status_of(struct machine *m)
{
	const struct verification_table t = item_of(m);

	return verification_status_of(&t);
}

static int64_t due_us_of(struct machine *m)
{
	const struct verification_table t = item_of(m);
	const struct verification_settings settings = verification_settings_of(
		catalog_sync(m->control.catalog, SYNC));

	return verification_due_us(&t, &settings);
}

static uint64_t epoch_of(const struct machine *m, uint32_t id)
{
	return tasks_find(&m->control.tasks, task_capture_id(id))->epoch;
}

/* The first report of a run that begins now; its time is its index. */
static Synod__Command__Verified__Table
begin(struct machine *m, Synod__Command__Verified__Step step)
{
	Synod__Command__Verified__Table r;

	synod__command__verified__table__init(&r);
	r.table_id = ITEM;
	r.base_version = item_of(m).version;
	r.step = step;
	r.is_first = true;
	r.begun_index = m->control.summary.applied_index;
	r.time_us = (int64_t)r.begun_index * SECOND_US;
	return r;
}

/* With changed rows of the keys from to to - 1. */
static void send(struct machine *m, Synod__Command__Verified__Table r,
		 uint32_t from, uint32_t to)
{
	Synod__Command__Verified body = SYNOD__COMMAND__VERIFIED__INIT;
	Synod__Command__Verified__Table *list[] = {&r};
	struct value_buf items = {0};
	uint8_t key[4];

	for (uint32_t i = from; i < to; i++) {
		put_u32(key, i);
		verification_difference_write(
			&items, &(struct verification_difference){
					.key = {key, sizeof key},
					.present = catalog_bit(WEST) |
						   catalog_bit(EAST),
					.differing = catalog_bit(EAST),
					.digest = i});
	}
	r.n_changed += to - from;
	if (items.len)
		r.differences = (ProtobufCBinaryData){items.len, items.data};
	body.task_id = task_capture_id(WEST);
	body.epoch = epoch_of(m, WEST);
	body.tables = list;
	body.n_tables = 1;
	machine_command(m, COMMAND(VERIFIED, verified, &body));
	value_buf_free(&items);
}

static void verify(struct machine *m, uint32_t from, uint32_t to)
{
	send(m, begin(m, STEP(COMPLETE)), from, to);
}

static void request(struct machine *m)
{
	Synod__Command__Verify body = SYNOD__COMMAND__VERIFY__INIT;

	body.sync_id = SYNC;
	machine_command(m, COMMAND(VERIFY, verify, &body));
}

static size_t count_listed(struct machine *m)
{
	struct verification_walk walk = {0};
	struct verification_difference d;
	size_t n = 0;

	while (verification_difference_next(view(m), ITEM, &walk, &d))
		n++;
	return n;
}

/* 0: it is not listed. */
static int64_t first_seen_us(struct machine *m, uint32_t id)
{
	struct verification_difference d = {0};
	uint8_t key[4];

	put_u32(key, id);
	(void)verification_difference_find(view(m), ITEM,
					   (struct bytes){key, sizeof key}, &d);
	return d.first_seen_us;
}

static bool has_key_of(const struct kv *kv, uint8_t letter)
{
	struct bytes found, value;

	return kv->seek(kv->ctx, (struct bytes){&letter, 1}, false, &found,
			&value) &&
	       found.data[0] == letter;
}

/* The type of the event that the last entry left; "": none. */
static void assert_event(struct machine *m, const char *type)
{
	struct bytes value;

	if (!key_get(&m->kv,
		     key_of_u64(KEY_EVENT, m->control.summary.applied_index),
		     &value)) {
		assert_string_equal("", type);
		return;
	}
	Synod__Command__Event *event =
		synod__command__event__unpack(NULL, value.len, value.data);

	assert_string_equal(event->type, type);
	synod__command__event__free_unpacked(event, NULL);
}

static void test_result_stays_until_the_next_is_complete(void **state)
{
	struct machine *m = *state;

	assert_int_equal(status_of(m), VERIFICATION_NEVER);
	verify(m, 1, 4);
	const int64_t seen_us = first_seen_us(m, 3);
	Synod__Command__Verified__Table r = begin(m, STEP(PROGRESS));

	r.cursor = (ProtobufCBinaryData){2, (uint8_t *)command_text("at")};
	send(m, r, 3, 5);
	assert_int_equal(count_listed(m), 3);
	assert_int_equal(first_seen_us(m, 4), 0);
	assert_int_equal(item_of(m).cursor.len, 2);
	assert_int_equal(due_us_of(m), 0);

	r.step = STEP(COMPLETE);
	r.is_first = false;
	r.base_version = item_of(m).version;
	r.n_changed = 2;
	send(m, r, 9, 11);
	assert_int_equal(status_of(m), VERIFICATION_DIFFERS);
	assert_int_equal(count_listed(m), 4);
	assert_int_equal(first_seen_us(m, 1), 0);
	assert_int_equal(first_seen_us(m, 3), seen_us);
	assert_int_equal(item_of(m).cursor.len, 0);
}

static void test_events_report_only_news(void **state)
{
	struct machine *m = *state;

	verify(m, 0, 0);
	assert_event(m, "");
	verify(m, 1, 3);
	assert_event(m, "differences_found");
	verify(m, 1, 3);
	assert_event(m, "");
	verify(m, 0, 0);
	assert_event(m, "differences_gone");

	assert_int_equal(status_of(m), VERIFICATION_EQUAL);
	assert_false(has_key_of(view(m), KEY_VERIFIED_ROW));
}

static void test_repeated_and_fenced_reports_change_nothing(void **state)
{
	struct machine *m = *state;
	const Synod__Command__Verified__Table old = begin(m, STEP(COMPLETE));
	Synod__Command__Verified__Table r = begin(m, STEP(COMPLETE));
	Synod__Command__Verified__Table *list[] = {&r};
	Synod__Command__Verified body = SYNOD__COMMAND__VERIFIED__INIT;

	send(m, old, 1, 3);
	verify(m, 1, 2);
	send(m, old, 1, 3);
	assert_int_equal(count_listed(m), 1);

	r = begin(m, STEP(COMPLETE));
	body.tables = list;
	body.n_tables = 1;
	body.task_id = task_capture_id(WEST);
	body.epoch = epoch_of(m, WEST) - 1;
	machine_command(m, COMMAND(VERIFIED, verified, &body));
	assert_int_equal(m->control.refusal.code, ERR_CHANGED);
	body.task_id = task_capture_id(EAST);
	body.epoch = epoch_of(m, EAST);
	machine_command(m, COMMAND(VERIFIED, verified, &body));
	r.differences = (ProtobufCBinaryData){1, (uint8_t *)command_text("x")};
	send(m, r, 0, 0);
	assert_int_equal(m->control.refusal.code, ERR_INVALID);
	assert_int_equal(count_listed(m), 1);
}

static void test_list_is_bounded_and_the_count_exact(void **state)
{
	struct machine *m = *state;

	verify(m, 0, LIMIT_DIFFERENCES + 7);

	const struct verification_table t = item_of(m);

	assert_int_equal(count_listed(m), LIMIT_DIFFERENCES);
	assert_int_equal(verification_n_differing(&t.result),
			 LIMIT_DIFFERENCES + 7);
	assert_true(verification_has_unlisted(&t.result));
}

static void test_request_needs_a_run_that_began_after_it(void **state)
{
	struct machine *m = *state;
	const Synod__Command__Verified__Table early = begin(m, STEP(COMPLETE));

	revise(m, (struct shape){.is_off = true});
	assert_int_equal(due_us_of(m), INT64_MAX);
	request(m);
	send(m, early, 0, 0);
	assert_int_equal(due_us_of(m), 0);
	verify(m, 0, 0);
	assert_int_equal(due_us_of(m), INT64_MAX);
}

static void test_the_default_interval_grows_with_the_reading(void **state)
{
	const int64_t hour_us = INT64_C(3600) * SECOND_US;
	Synod__Definition__Sync sync;
	struct verification_table t = {.result.read_us = SECOND_US};

	synod__definition__sync__init(&sync);
	sync.created_level = LEVEL_READ_BUDGET;
	struct verification_settings s = verification_settings_of(&sync);

	assert_int_equal(verification_interval_us(&t, &s), 6 * hour_us);
	t.result.read_us = UINT64_C(60) * SECOND_US;
	assert_int_equal(verification_interval_us(&t, &s), hour_us * 7 * 24);
	t.result.read_us = UINT64_MAX;
	assert_int_equal(verification_interval_us(&t, &s), hour_us * 30 * 24);
	sync.created_level = LEVEL_READ_BUDGET - 1;
	s = verification_settings_of(&sync);
	assert_int_equal(verification_interval_us(&t, &s), 6 * hour_us);
}

static void test_problems_are_never_equal_and_back_off(void **state)
{
	struct machine *m = *state;
	uint32_t east = EAST;
	int64_t last_wait_us = 0;

	verify(m, 0, 0);
	assert_int_equal(due_us_of(m),
			 item_of(m).result.updated_us +
				 (int64_t)LIMIT_RECONCILE_EVERY_S * SECOND_US);
	for (int i = 0; i < 3; i++) {
		Synod__Command__Verified__Table r = begin(m, STEP(ABANDONED));

		r.obstacle = OBSTACLE(FAILED);
		r.left_out_ids = &east;
		r.n_left_out_ids = 1;
		r.reason = command_text("east: connection refused");
		send(m, r, 0, 0);
		assert_int_equal(status_of(m), VERIFICATION_UNVERIFIABLE);
		assert_true(due_us_of(m) - r.time_us > last_wait_us);
		last_wait_us = due_us_of(m) - r.time_us;
	}
	assert_true(item_of(m).problem.left_out == catalog_bit(EAST));
	verify(m, 0, 0);
	assert_int_equal(status_of(m), VERIFICATION_EQUAL);
}

static void test_lost_position_outdates_result_and_run(void **state)
{
	struct machine *m = *state;
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;

	verify(m, 0, 0);
	send(m, begin(m, STEP(PROGRESS)), 1, 3);
	const Synod__Command__Verified__Table late = begin(m, STEP(COMPLETE));

	batch.task_id = task_capture_id(EAST);
	batch.epoch = epoch_of(m, EAST);
	batch.to = (ProtobufCBinaryData){1, (uint8_t *)command_text("p")};
	batch.is_behind_gap = true;
	machine_command(m, COMMAND(BATCH, batch, &batch));
	send(m, late, 3, 4);

	assert_int_equal(due_us_of(m), 0);
	assert_false(has_key_of(view(m), KEY_VERIFIED_ROW));
}

static void note_repair(struct machine *m)
{
	machine_give(m, CONTROL_BARRIER, (struct bytes){0});
	const struct ledger_world w = {.kv = view(m),
				       .catalog = m->control.catalog,
				       .tasks = &m->control.tasks,
				       .index =
					       m->control.summary.applied_index,
				       .level = LEVEL_NOW};

	verification_note_repair(&w, ITEM, 1, true);
}

static void test_automatic_repair_does_not_loop(void **state)
{
	struct machine *m = *state;

	verify(m, 1, 3);
	assert_int_equal(item_of(m).auto_repair_index, 0);
	revise(m, (struct shape){.repair = REPAIR(AUTO)});
	verify(m, 1, 3);
	assert_int_not_equal(item_of(m).auto_repair_index, 0);

	note_repair(m);
	assert_int_equal(due_us_of(m), 0);
	verify(m, 1, 2);
	assert_int_equal(item_of(m).auto_repair_index, 0);
	verify(m, 1, 2);
	assert_int_not_equal(item_of(m).auto_repair_index, 0);

	revise(m, (struct shape){.repair = REPAIR(AUTO), .is_load_off = true});
	assert_int_equal(item_of(m).auto_repair_index, 0);
	verify(m, 1, 2);
	assert_int_equal(item_of(m).auto_repair_index, 0);
}

static void test_records_follow_the_definition(void **state)
{
	struct machine *m = *state;

	verify(m, 0, 0);
	revise(m, (struct shape){.repair = REPAIR(NEVER)});
	assert_int_equal(status_of(m), VERIFICATION_EQUAL);
	assert_int_not_equal(due_us_of(m), 0);

	revise(m, (struct shape){.has_north = true});
	assert_int_equal(status_of(m), VERIFICATION_PARTIAL);
	assert_int_equal(due_us_of(m), 0);

	verify(m, 1, 3);
	send(m, begin(m, STEP(PROGRESS)), 1, 5);
	revise(m, (struct shape){.has_north = true, .lacks_item = true});
	assert_false(has_key_of(view(m), KEY_VERIFICATION));
	assert_false(has_key_of(view(m), KEY_VERIFIED_ROW));
}

static void test_keys_are_hashed_with_encryption(void **state)
{
	struct machine *m = *state;
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;
	uint8_t key[SIPHASH_KEY_BYTES] = {1, 2, 3};

	verify(m, 0, 50);
	key_hasher.key = (ProtobufCBinaryData){sizeof key, key};
	machine_command(m, COMMAND(VEIL, veil, &key_hasher));
	assert_false(has_key_of(&m->kv, KEY_VERIFIED_ROW));
	assert_int_equal(count_listed(m), 50);

	verify(m, 40, 60);
	assert_false(has_key_of(&m->kv, KEY_VERIFIED_ROW));
	assert_int_equal(count_listed(m), 20);
	assert_true(first_seen_us(m, 45) < first_seen_us(m, 55));
}

static void test_barrier_is_asked_and_passed(void **state)
{
	struct machine *m = *state;
	Synod__Command__Barrier body = SYNOD__COMMAND__BARRIER__INIT;
	uint32_t east = EAST;

	body.task_id = task_capture_id(WEST);
	body.epoch = epoch_of(m, WEST);
	body.token = m->control.summary.applied_index;
	body.asked_ids = &east;
	body.n_asked_ids = 1;
	machine_command(m, COMMAND(BARRIER, barrier, &body));
	assert_int_equal(ledger_barrier_of(&m->kv, EAST).asked, body.token);

	body.task_id = task_capture_id(EAST);
	body.n_asked_ids = 0;
	body.is_passed = true;
	machine_command(m, COMMAND(BARRIER, barrier, &body));
	assert_int_equal(ledger_barrier_of(&m->kv, EAST).passed, 0);

	body.epoch = epoch_of(m, EAST);
	machine_command(m, COMMAND(BARRIER, barrier, &body));
	assert_int_equal(ledger_barrier_of(&m->kv, EAST).passed, body.token);
	assert_int_equal(ledger_barrier_awaited(&m->kv, SYNC),
			 m->control.summary.applied_index);
}

static void suspect(struct machine *m, int64_t time_us)
{
	const struct ledger_world world = {
		.kv = view(m),
		.catalog = m->control.catalog,
		.level = LEVEL_NOW,
		.index = m->control.summary.applied_index};

	verification_suspect(&world, ITEM, time_us);
}

/* A run of one second. Returns the time at which it ended. */
static int64_t complete_run(struct machine *m)
{
	Synod__Command__Verified__Table r = begin(m, STEP(COMPLETE));

	r.begun_us = r.time_us - SECOND_US;
	send(m, r, 0, 0);
	return r.time_us;
}

static void test_suspicions_bring_a_run_forward_and_back_off(void **state)
{
	enum { HOUR_S = 3600 };
	struct machine *m = *state;

	suspect(m, SECOND_US);
	assert_int_equal(item_of(m).suspected_us, (int64_t)16 * SECOND_US);
	int64_t ended_us = complete_run(m);

	for (int64_t rest_s = 10; rest_s <= 40; rest_s *= 2) {
		suspect(m, ended_us);
		suspect(m, ended_us);
		assert_int_equal(status_of(m), VERIFICATION_EQUAL);
		assert_int_equal(due_us_of(m), ended_us + rest_s * SECOND_US);
		ended_us = complete_run(m);
		assert_true(due_us_of(m) >
			    ended_us + (int64_t)HOUR_S * SECOND_US);
	}
	suspect(m, ended_us + (int64_t)HOUR_S * SECOND_US);
	assert_int_equal(due_us_of(m), ended_us + (int64_t)5 * SECOND_US);
}

static void test_a_replay_during_a_run_outdates_its_differences(void **state)
{
	struct machine *m = *state;
	const Synod__Command__Verified__Table r = begin(m, STEP(COMPLETE));
	const struct ledger_world world = {.kv = view(m),
					   .catalog = m->control.catalog,
					   .level = LEVEL_NOW,
					   .index = r.begun_index + 1};

	verification_note_replay(&world, ITEM, false, r.time_us);
	assert_true(item_of(m).stale_index < world.index);
	send(m, r, 0, 2);
	assert_true(item_of(m).stale_index > item_of(m).answered_index);
	send(m, begin(m, STEP(COMPLETE)), 0, 2);
	assert_true(item_of(m).stale_index <= item_of(m).answered_index);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_result_stays_until_the_next_is_complete),
		TEST(test_the_default_interval_grows_with_the_reading),
		TEST(test_events_report_only_news),
		TEST(test_repeated_and_fenced_reports_change_nothing),
		TEST(test_list_is_bounded_and_the_count_exact),
		TEST(test_request_needs_a_run_that_began_after_it),
		TEST(test_problems_are_never_equal_and_back_off),
		TEST(test_lost_position_outdates_result_and_run),
		TEST(test_suspicions_bring_a_run_forward_and_back_off),
		TEST(test_a_replay_during_a_run_outdates_its_differences),
		TEST(test_automatic_repair_does_not_loop),
		TEST(test_records_follow_the_definition),
		TEST(test_keys_are_hashed_with_encryption),
		TEST(test_barrier_is_asked_and_passed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
