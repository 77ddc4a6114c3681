/* Key indexes and skipped backlogs in the state, against a model. */
#include "cluster/core/delivery/key_index.h"

#include <stdio.h>

#include "base/rng.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/cluster_restore.h"
#include "cluster/core/control/key.h"
#include "cluster/core/delivery/backlog.h"
#include "cluster/core/delivery/delivery_key.h"
#include "cluster/core/ledger/resync/resync.h"
#include "commands.h"
#include "entries.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, BUS = 2, SYNC = 1, ITEM = 1, OTHER = 2, N_KEYS = 300 };
enum { SEED = 7, ROUNDS = 400 };
/* From here to N_KEYS the keys are plain integers, which share records. */
enum { FIRST_SHARED = 100 };
enum { NO_INDEX = 1, HOLDS = 2, NO_ITEM = 4, NEW_KEY = 8 };
enum { SUCCESSOR = 3 };

static const struct resync_replica replica = {ITEM, BUS, 0};

static const struct task *apply_task(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_apply_id(SYNC, BUS));
}

static uint64_t capture_epoch(const struct machine *m)
{
	return tasks_find(&m->control.tasks, task_capture_id(SHOP))->epoch;
}

static const struct kv *kv_of(struct machine *m)
{
	return key_hasher_over(&m->control.key_hasher, &m->kv);
}

static void revise(struct machine *m, unsigned options)
{
	Synod__Definition__Origin origin;
	uint32_t predecessor = ITEM;
	struct declare d;

	synod__definition__origin__init(&origin);
	declare_init(&d);
	declare_connection(&d, SHOP, "shop");
	declare_connection(&d, BUS, "bus");
	Synod__Definition__Sync *sync = declare_sync(
		&d, SYNC, "out", catalog_bit(SHOP) | catalog_bit(BUS), false);

	sync->has_no_key_index = (options & NO_INDEX) != 0;
	sync->skips_backlog = !(options & HOLDS);
	if (!(options & NO_ITEM))
		declare_table(&d, sync, ITEM, "item")->sides[0]->origin =
			&origin;
	declare_table(&d, sync, OTHER, "other");
	if (options & NEW_KEY) {
		Synod__Definition__Table *t =
			declare_table(&d, sync, SUCCESSOR, "item");

		t->sides[0]->origin = &origin;
		t->predecessor_ids = &predecessor;
		t->n_predecessor_ids = 1;
	}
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
	revise(*state, 0);
	entry_assign(*state, task_capture_id(SHOP), 1, 0);
	entry_assign(*state, task_apply_id(SYNC, BUS), 1, 0);
	entry_batch(*state, capture_epoch(*state), "", "p");
	return 0;
}

/* The second part makes some keys about as long as a key of the state can be.
 */
static struct bytes key_of(struct value_buf *buf, uint64_t n)
{
	static const uint8_t zeros[LIMIT_KEY_BYTES + N_KEYS];
	const struct value parts[] = {
		{.state = VALUE_SET, .type = VALUE_UINT64, .u64 = n},
		{.state = VALUE_SET,
		 .type = VALUE_BYTES,
		 .bytes = {zeros, n < 60 ? LIMIT_KEY_BYTES - 40 + n : 0}}};

	buf->len = 0;
	change_key(buf, parts, n >= FIRST_SHARED && n < N_KEYS ? 1 : 2);
	return value_buf_view(buf);
}

/* One batch for the keys from `first` on. A MOVE comes from the next key. */
static void capture(struct machine *m, enum change_op op, uint64_t first,
		    size_t n)
{
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	const struct value value = {.state = VALUE_SET, .type = VALUE_INT64};
	struct value_buf key = {0}, old = {0};
	struct change_writer w;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 1);
	for (uint64_t i = first; i < first + n; i++) {
		struct change_row row = {
			.op = op, .table_id = ITEM, .values = &value};

		row.n_values = op == CHANGE_PUT || op == CHANGE_MOVE;
		if (op != CHANGE_TRUNCATE)
			row.key = key_of(&key, i);
		if (op == CHANGE_MOVE)
			row.old_key = key_of(&old, i + 1);
		change_add(&w, &row);
	}
	change_end(&w);
	batch.task_id = task_capture_id(SHOP);
	batch.epoch = capture_epoch(m);
	batch.from = batch.to = codec_lend(bytes_of_text("p"));
	batch.changes = codec_lend(value_buf_view(&w.buf));
	machine_command(m, COMMAND(BATCH, batch, &batch));
	assert_int_equal(m->control.refusal.code, 0);
	change_writer_free(&w);
	value_buf_free(&key);
	value_buf_free(&old);
}

static void catch_up(struct machine *m, bool is_begin)
{
	Synod__Command__Checkpoint c = SYNOD__COMMAND__CHECKPOINT__INIT;

	c.task_id = apply_task(m)->id;
	c.epoch = apply_task(m)->epoch;
	c.upto = is_begin ? apply_task(m)->upto : m->next_index - 1;
	c.is_begin = is_begin;
	machine_command(m, COMMAND(CHECKPOINT, checkpoint, &c));
	assert_int_equal(m->control.refusal.code, 0);
}

static int skip_at(struct machine *m, uint64_t low_index)
{
	Synod__Command__Backlog b = SYNOD__COMMAND__BACKLOG__INIT;

	b.step = SYNOD__COMMAND__BACKLOG__STEP__SKIP;
	b.task_id = apply_task(m)->id;
	b.low_index = low_index;
	machine_command(m, COMMAND(BACKLOG, backlog, &b));
	return m->control.refusal.code;
}

static void mend(struct machine *m)
{
	Synod__Command__Mended c = SYNOD__COMMAND__MENDED__INIT;

	c.task_id = task_capture_id(SHOP);
	c.epoch = capture_epoch(m);
	c.table_id = ITEM;
	c.connection_id = BUS;
	c.index = resync_replica_requested(kv_of(m), replica);
	machine_command(m, COMMAND(MENDED, mended, &c));
	assert_int_equal(m->control.refusal.code, 0);
}

static void tidy(struct machine *m)
{
	Synod__Command__Tidy t = SYNOD__COMMAND__TIDY__INIT;

	machine_command(m, COMMAND(TIDY, tidy, &t));
}

static size_t count_records(struct machine *m)
{
	const struct kv *kv = kv_of(m);
	struct bytes at = bytes_of_text("<"), v;
	size_t n = 0;

	while (kv->seek(kv->ctx, at, true, &at, &v) &&
	       at.data[0] == KEY_INDEXED_ROW)
		n++;
	return n;
}

static void mark_key(void *ctx, struct bytes key)
{
	struct value parts[2];

	assert_true(change_key_values(key, parts, 2) > 0);
	((bool *)ctx)[parts[0].u64] = true;
}

static void assert_keys(struct machine *m, uint64_t since, const bool *expected)
{
	struct key_index_walk w = {.table_id = ITEM, .since = since};
	bool found[N_KEYS] = {0};

	while (key_index_walk(kv_of(m), &w, 7, mark_key, found))
		continue;
	assert_memory_equal(found, expected, sizeof found);
}

/* `had`: the keys that were live or deleted since the target was skipped. */
static void change_at_random(struct machine *m, struct rng *rng, bool *live,
			     bool *had)
{
	const uint64_t at = rng_below(rng, N_KEYS - 10),
		       dice = rng_below(rng, 30);

	if (dice == 0) {
		capture(m, CHANGE_TRUNCATE, 0, 1);
		memset(live, 0, N_KEYS);
	} else if (dice < 5) {
		capture(m, CHANGE_MOVE, at, 1);
		live[at] = had[at] = had[at + 1] = true;
		live[at + 1] = false;
	} else {
		capture(m, dice < 15 ? CHANGE_DELETE : CHANGE_PUT, at, 10);
		memset(live + at, dice >= 15, 10);
		memset(had + at, true, 10);
	}
}

static void hash_keys(struct machine *m)
{
	Synod__Command__Veil key_hasher = SYNOD__COMMAND__VEIL__INIT;

	key_hasher.key = codec_lend(bytes_of_text("0123456789abcdef"));
	machine_command(m, COMMAND(VEIL, veil, &key_hasher));
	assert_true(m->control.key_hasher.is_on &&
		    !m->control.key_hasher.is_moving);
}

static void the_index_follows_a_model(void **state)
{
	struct machine *m = *state;
	bool live[N_KEYS] = {0}, had[N_KEYS];
	struct rng rng;

	printf("seed %d\n", SEED);
	rng_init(&rng, SEED);
	for (int round = 0; round < ROUNDS; round++) {
		memcpy(had, live, sizeof had);
		change_at_random(m, &rng, live, had);
		assert_int_equal(skip_at(m, task_low_index(apply_task(m))), 0);
		if (round == ROUNDS / 2)
			hash_keys(m);
		machine_restart(m);
		tidy(m);
		change_at_random(m, &rng, live, had);
		catch_up(m, true);
		catch_up(m, false);
		assert_keys(m, 0, live);
		assert_keys(m, backlog_skipped_since(kv_of(m), ITEM, BUS), had);
		mend(m);
		catch_up(m, false);
		assert_true(count_records(m) <= FIRST_SHARED + 3);
	}
	capture(m, CHANGE_DELETE, 0, N_KEYS);
	catch_up(m, false);
	assert_int_equal(key_index_of(kv_of(m), ITEM).bytes, 0);
	assert_int_equal(key_index_of(kv_of(m), ITEM).n_keys, 0);
	assert_int_equal(count_records(m), 0);
}

static void put_outside_index(void *ctx, struct bytes key, struct bytes value)
{
	assert_true(key.data[0] != KEY_INDEXED_ROW &&
		    (key.data[0] != KEY_DELIVERY ||
		     key.data[1] == DELIVERY_ACTIVITY));
	map_put(ctx, key, value);
}

static void an_update_writes_nothing(void **state)
{
	struct machine *m = *state;

	capture(m, CHANGE_PUT, 0, N_KEYS);
	m->kv.put = put_outside_index;
	capture(m, CHANGE_PUT, 0, N_KEYS);
}

static void an_index_is_removed_in_steps(void **state)
{
	struct machine *m = *state;

	capture(m, CHANGE_PUT, N_KEYS, KEY_INDEX_STEP_RECORDS + 5);
	revise(m, NO_INDEX);
	assert_int_equal(key_index_of(&m->kv, ITEM).state, KEY_INDEX_NONE);
	tidy(m);
	assert_int_equal(count_records(m), 5);
	machine_restart(m);
	entry_drain(m, 1, false);
	assert_true(m->control.has_left_keys);
	tidy(m);
	assert_int_equal(count_records(m), 0);
	assert_false(m->control.has_left_keys);
}

static void a_restored_index_is_incomplete(void **state)
{
	const struct refounding r = {
		.cluster_id = {2}, .index = 1000, .how = "restored"};
	Synod__Command__Cluster cluster;
	struct refounding_report report;
	struct machine *m = *state;
	char name[] = "old";

	synod__command__cluster__init(&cluster);
	cluster.cluster_id = codec_lend(bytes_of_text("0123456789abcdef"));
	cluster.name = name;
	machine_command(m, COMMAND(CLUSTER, cluster, &cluster));
	capture(m, CHANGE_PUT, 0, N_KEYS);
	assert_int_equal(key_index_of(&m->kv, ITEM).state, KEY_INDEX_COMPLETE);
	refounding_apply(&m->control, &m->kv, &r, &report);
	assert_int_equal(key_index_of(&m->kv, ITEM).state, KEY_INDEX_BUILDING);
	assert_int_equal(key_index_of(&m->kv, ITEM).n_keys, N_KEYS);
}

static void a_skipped_target_does_not_pin_the_log(void **state)
{
	struct machine *m = *state;
	const uint64_t stale = task_low_index(apply_task(m));

	catch_up(m, false);
	assert_int_equal(skip_at(m, stale), ERR_CHANGED);
	const uint64_t low = task_low_index(apply_task(m));

	for (int i = 0; i < 40; i++)
		capture(m, CHANGE_PUT, 0, N_KEYS);
	assert_true(backlog_bytes_after(&m->kv, low) > 1 << 20);
	revise(m, HOLDS);
	assert_int_equal(skip_at(m, low), ERR_CHANGED);
	revise(m, 0);
	assert_int_equal(skip_at(m, low), 0);
	for (int i = 0; i < 40; i++)
		capture(m, CHANGE_PUT, 0, N_KEYS);
	assert_true(backlog_bytes_after(&m->kv,
					tasks_low_index(&m->control.tasks)) <
		    2 * (uint64_t)BACKLOG_GRAIN_BYTES);
	assert_int_equal(resync_replica_requested(&m->kv, replica), 0);
}

static void a_skipped_table_that_is_removed_leaves_a_notice(void **state)
{
	struct machine *m = *state;
	Synod__Command__Loss ack;
	struct loss loss = {0};

	assert_int_equal(skip_at(m, task_low_index(apply_task(m))), 0);
	revise(m, NO_ITEM);
	assert_true(loss_next(&m->kv, SYNC, &loss));
	assert_string_equal(loss.table, "item");
	synod__command__loss__init(&ack);
	ack.sync_id = SYNC;
	ack.acknowledged_index = loss.index - 1;
	machine_command(m, COMMAND(LOSS, loss, &ack));
	assert_true(loss_next(&m->kv, SYNC, &(struct loss){0}));
	ack.acknowledged_index++;
	machine_command(m, COMMAND(LOSS, loss, &ack));
	assert_false(loss_next(&m->kv, SYNC, &(struct loss){0}));
}

static void assert_successor_is_due(struct machine *m, bool is_due)
{
	const struct resync_replica copy = {SUCCESSOR, BUS, 0};

	assert_int_equal(resync_replica_requested(&m->kv, copy) != 0, is_due);
	assert_int_equal(resync_replica_keeps_extra(&m->kv, copy), !is_due);
}

static void a_new_key_keeps_a_pending_comparison(void **state)
{
	struct machine *m = *state;
	const uint64_t low = task_low_index(apply_task(m));

	assert_int_equal(skip_at(m, low), 0);
	catch_up(m, true);
	revise(m, NO_ITEM | NEW_KEY);
	assert_successor_is_due(m, true);
	assert_int_equal(backlog_skipped_since(&m->kv, SUCCESSOR, BUS), low);
	assert_true(key_index_of(&m->kv, SUCCESSOR).covered > low);
}

static void a_skip_under_the_old_key_compares_the_successor(void **state)
{
	struct machine *m = *state;
	const uint64_t paused = m->next_index;

	entry_pause(m, SYNC, ITEM, true);
	capture(m, CHANGE_PUT, 0, 1);
	revise(m, NO_ITEM | NEW_KEY);
	catch_up(m, false);
	assert_successor_is_due(m, false);
	assert_int_equal(skip_at(m, paused), 0);
	assert_successor_is_due(m, true);
}

static void expire_dead_letter(struct machine *m, unsigned options)
{
	Synod__Command__DeadLetter letter;
	struct value_buf key = {0};
	const struct change_row row = {.op = CHANGE_DELETE,
				       .table_id = ITEM,
				       .key = key_of(&key, N_KEYS)};
	struct change_writer w;
	struct change_reader r;
	struct change_txn txn;
	struct change change;

	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 1);
	change_add(&w, &row);
	change_end(&w);
	change_reader_init(&r, value_buf_view(&w.buf));
	assert_true(change_next_txn(&r, &txn) > 0);
	assert_true(change_next(&r, &change) > 0);
	synod__command__dead_letter__init(&letter);
	letter.task_id = apply_task(m)->id;
	letter.epoch = apply_task(m)->epoch;
	letter.index = m->next_index - 1;
	letter.code = ERR_REFUSED;
	letter.change = codec_lend(change.whole);
	machine_command(m, COMMAND(DEAD_LETTER, dead_letter, &letter));
	revise(m, NO_ITEM | NEW_KEY | options);
	assert_int_equal(m->control.ledger.figures.n_letters, 1);
	for (int i = 0; i < CONTROL_SLACK + 2; i++)
		catch_up(m, false);
	assert_int_equal(m->control.ledger.figures.n_letters, 0);
	change_writer_free(&w);
	value_buf_free(&key);
}

static void a_dead_letter_of_an_old_key_leads_to_a_comparison(void **state)
{
	expire_dead_letter(*state, 0);
	assert_successor_is_due(*state, true);
	assert_false(loss_next(kv_of(*state), SYNC, &(struct loss){0}));
}

static void a_dead_letter_of_an_old_key_leaves_a_notice(void **state)
{
	expire_dead_letter(*state, HOLDS);
	assert_successor_is_due(*state, false);
	assert_true(loss_next(kv_of(*state), SYNC, &(struct loss){0}));
}

#define CASE(name) \
	cmocka_unit_test_setup_teardown(name, setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(the_index_follows_a_model),
		CASE(an_update_writes_nothing),
		CASE(an_index_is_removed_in_steps),
		CASE(a_restored_index_is_incomplete),
		CASE(a_skipped_target_does_not_pin_the_log),
		CASE(a_skipped_table_that_is_removed_leaves_a_notice),
		CASE(a_new_key_keeps_a_pending_comparison),
		CASE(a_skip_under_the_old_key_compares_the_successor),
		CASE(a_dead_letter_of_an_old_key_leads_to_a_comparison),
		CASE(a_dead_letter_of_an_old_key_leaves_a_notice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
