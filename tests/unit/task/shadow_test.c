/* Shadow mode: an apply task and a real control state, over the rig's log and
 * target. */
#include <stdlib.h>

#include "apply_rig.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/dry_run.h"
#include "cluster/core/delivery/write_gate.h"
#include "cluster/core/ledger/resync/resync.h"
#include "entries.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { NODE = 11, TASK = RIG_ONE_WAY * 64 + RIG_TARGET };

struct world {
	struct rig rig; /* first: the ports get it as their context */
	struct machine *m;
	Synod__Definition__WriteGate shadow;
	struct connector_column columns[2];
	size_t n_delivered; /* of the rig's proposals */
};

static uint64_t
read_state(void *ctx, void (*read)(const struct kv *kv, void *arg), void *arg)
{
	struct world *w = ctx;

	read(&w->m->kv, arg);
	return w->m->next_index - 1;
}

static int describe_all(const struct connector_target *t,
			struct connector_look *looks, size_t n,
			struct arena *arena, struct err *e)
{
	struct world *w = t->secrets->ctx;

	for (size_t i = 0; i < n; i++)
		looks[i].schema = (struct connector_schema){
			.table = "t", .columns = w->columns, .n = 2};
	return 0;
}

static uint64_t last_index(const struct world *w)
{
	return w->m->next_index - 1;
}

/* A new owner, with the newest catalog and no progress in the state. */
static void fail_over(struct world *w)
{
	struct rig *r = &w->rig;

	entry_assign(w->m, TASK, NODE,
		     tasks_find(&w->m->control.tasks, TASK)->epoch);
	apply_free(r->apply);
	r->apply = NULL;
	catalog_free(r->catalog);
	r->spec.catalog = r->catalog = catalog_load(&w->m->kv);
	r->spec.epoch = r->decided = last_index(w);
	r->spec.start_index =
		tasks_find(&w->m->control.tasks, TASK)->born_index;
	rig_restart(r);
}

static uint64_t set_mode(struct world *w, bool is_shadow)
{
	const struct catalog *catalog = w->m->control.catalog;

	w->rig.declare.d.syncs[0]->gate = is_shadow ? &w->shadow : NULL;
	entry_revision(w->m, catalog_revision(catalog), &w->rig.declare);
	assert_int_equal(control_refusal(&w->m->control)->code, 0);
	return last_index(w);
}

/* The state sees an entry without effect in the batch's place. */
static void log_row(struct world *w, int64_t key, struct rig_txn txn)
{
	entry_drain(w->m, NODE, false);
	txn.index = last_index(w);
	txn.keys = &key;
	txn.n = 1;
	txn.op = txn.op ? txn.op : CHANGE_PUT;
	rig_txn(&w->rig, &txn);
}

static void put(struct world *w, int64_t key)
{
	log_row(w, key, (struct rig_txn){0});
}

static void give_proposal(struct world *w, size_t i)
{
	Synod__Command__Command *c = rig_command(&w->rig, i);

	machine_command(w->m, c);
	synod__command__command__free_unpacked(c, NULL);
	rig_fate(&w->rig, i, last_index(w));
}

static void step(struct world *w)
{
	rig_step(&w->rig);
	while (w->n_delivered < w->rig.n_proposed)
		give_proposal(w, w->n_delivered++);
}

static void run(struct world *w)
{
	for (int i = 0; i < 600; i++)
		step(w);
}

static void assert_counts(struct world *w, uint64_t n_written,
			  uint64_t n_deleted, uint64_t n_refused)
{
	Synod__Command__DryRun__Table *t =
		dry_run_read(&w->m->kv, RIG_ONE_WAY, RIG_TARGET);

	assert_int_equal(t ? t->n_written : 0, n_written);
	assert_int_equal(t ? t->n_deleted : 0, n_deleted);
	assert_int_equal(t ? t->n_refused : 0, n_refused);
	dry_run_free(t);
}

static uint64_t resynchronization(struct world *w)
{
	return resync_replica_requested(
		&w->m->kv, (struct resync_replica){RIG_ONE_WAY, RIG_TARGET, 0});
}

static void assert_event(struct world *w, uint64_t after, const char *type)
{
	struct control_event events[16];
	const size_t n = control_events(&w->m->kv, after, events, 16);
	size_t n_found = 0;

	for (size_t i = 0; i < n; i++)
		n_found += strcmp(events[i].type, type) == 0;
	assert_int_equal(n_found, 1);
}

static int setup(void **state)
{
	struct world *w = mem_zero(1, sizeof *w);
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	rig_open(&w->rig, RIG_ONE_WAY);
	w->rig.ports.state = read_state;
	w->rig.connector.describe_all = describe_all;
	w->rig.connector.kind = NATIVE_POSTGRES;
	w->columns[0] = (struct connector_column){
		.name = "id", .type = VALUE_INT64, .native = "smallint"};
	w->columns[1] =
		(struct connector_column){.name = "name",
					  .type = VALUE_TEXT,
					  .native = "character varying(3)"};
	synod__definition__write_gate__init(&w->shadow);
	w->shadow.is_shadow = true;
	machine_setup((void **)&w->m);
	entry_member(w->m, NODE, "n1");
	level.level = LEVEL_NOW;
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_LEVEL;
	c.level = &level;
	machine_command(w->m, &c);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	rig_close(&w->rig);
	machine_teardown((void **)&w->m);
	free(w);
	return 0;
}

static void test_shadow_counts_and_never_opens_the_target(void **state)
{
	struct world *w = *state;
	uint64_t applied, upto;

	const uint64_t from = set_mode(w, true);
	fail_over(w);
	put(w, 1);
	put(w, 100000);
	log_row(w, 1, (struct rig_txn){.op = CHANGE_DELETE});
	w->rig.text_bytes = 4;
	put(w, 2);
	put(w, 2);
	run(w);
	assert_counts(w, 1, 1, 3);
	assert_int_equal(w->rig.n_opened, 0);
	assert_event(w, from, "sync_shadow");
	apply_progress(w->rig.apply, &applied, &upto);
	assert_int_equal(upto, last_index(w));

	Synod__Command__DryRun__Table *t =
		dry_run_read(&w->m->kv, RIG_ONE_WAY, RIG_TARGET);

	assert_int_equal(t->n_refusals, 2);
	assert_non_null(
		strstr(t->refusals[0]->reason, "column id: the number"));
	assert_non_null(strstr(t->refusals[1]->reason, "too long"));
	dry_run_free(t);
}

static void test_sample_is_bounded_and_has_the_newest(void **state)
{
	struct world *w = *state;

	set_mode(w, true);
	fail_over(w);
	for (int64_t i = 0; i < 30; i++) {
		put(w, 100000 + i);
		if (i % 10 == 9)
			run(w);
	}
	Synod__Command__DryRun__Table *t =
		dry_run_read(&w->m->kv, RIG_ONE_WAY, RIG_TARGET);
	const ProtobufCBinaryData key = t->refusals[t->n_refusals - 1]->key;
	struct value v;

	assert_int_equal(t->n_refused, 30);
	assert_int_equal(t->n_refusals, LIMIT_DRY_RUN_REFUSALS);
	change_key_values((struct bytes){key.data, key.len}, &v, 1);
	assert_int_equal(v.i64, 100029);
	dry_run_free(t);
}

static void test_nothing_is_counted_twice(void **state)
{
	struct world *w = *state;

	set_mode(w, true);
	fail_over(w);
	put(w, 1);
	run(w);
	give_proposal(w, w->n_delivered - 1);
	put(w, 2);
	fail_over(w);
	run(w);
	assert_counts(w, 2, 0, 0);
}

static void test_a_lagging_task_writes_only_the_live_periods(void **state)
{
	struct world *w = *state;

	set_mode(w, false);
	put(w, 1);
	set_mode(w, true);
	put(w, 2);
	set_mode(w, false);
	put(w, 3);
	const uint64_t back = set_mode(w, true);
	put(w, 4);
	fail_over(w);
	run(w);
	ASSERT_KEYS(&w->rig, 1, 3);
	assert_counts(w, 1, 0, 0);
	assert_true(dry_run_position(&w->m->kv, TASK) > back);

	const size_t n_opened = w->rig.n_opened;

	fail_over(w);
	run(w);
	assert_int_equal(w->rig.n_opened, n_opened);
}

static void test_the_way_back_is_not_complete_before_its_rows(void **state)
{
	struct world *w = *state;

	set_mode(w, false);
	put(w, 1);
	const uint64_t back = set_mode(w, true);
	fail_over(w);
	for (int i = 0; i < 600; i++) {
		w->rig.write_code = ERR_PERMISSION;
		step(w);
	}
	assert_int_equal(dry_run_position(&w->m->kv, TASK), 0);
	w->rig.write_code = 0;
	w->rig.now_us += (int64_t)60 * 1000 * 1000;
	run(w);
	ASSERT_KEYS(&w->rig, 1);
	assert_int_equal(dry_run_position(&w->m->kv, TASK), back);
}

static void test_a_transaction_across_the_switch_is_not_split(void **state)
{
	struct world *w = *state;

	set_mode(w, false);
	log_row(w, 1, (struct rig_txn){.is_segment = true});
	put(w, 2);
	log_row(w, 3, (struct rig_txn){.is_segment = true});
	log_row(w, 4, (struct rig_txn){.is_segment = true});
	const uint64_t back = set_mode(w, true);
	put(w, 5);
	fail_over(w);
	run(w);
	ASSERT_KEYS(&w->rig, 1, 2);
	assert_true(dry_run_position(&w->m->kv, TASK) > back);
}

static void test_the_cut_over_asks_for_a_resynchronization(void **state)
{
	struct world *w = *state;

	set_mode(w, true);
	put(w, 1);
	assert_int_equal(resynchronization(w), 0);
	const uint64_t live = set_mode(w, false);
	assert_int_equal(resynchronization(w), live);
	put(w, 2);
	fail_over(w);
	run(w);
	ASSERT_KEYS(&w->rig, 2);
	assert_event(w, live, "sync_live");
	set_mode(w, true);
	assert_int_equal(resynchronization(w), 0);
	assert_counts(w, 0, 0, 0);
}

/* A replay would write the row as it was before shadow mode. */
static void test_old_dead_letters_end_at_the_cut_over(void **state)
{
	struct world *w = *state;
	Synod__Command__Letters replay;
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;
	struct ledger_letter letter;

	synod__command__letters__init(&replay);
	set_mode(w, false);
	fail_over(w);
	w->rig.refused_key = 1;
	put(w, 1);
	rig_steps(&w->rig, 5);
	Synod__Command__Command *refused = rig_command(&w->rig, 0);

	refused->dead_letter->begun_index = 0; /* the rig logs no checkpoint */
	machine_command(w->m, refused);
	synod__command__command__free_unpacked(refused, NULL);
	w->n_delivered = w->rig.n_proposed;
	w->rig.applied = last_index(w);
	assert_true(ledger_next_letter(&w->m->kv, 0, &letter));

	set_mode(w, true);
	replay.ids = &letter.id;
	replay.n_ids = 1;
	replay.is_replay = true;
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_LETTERS;
	c.letters = &replay;
	machine_command(w->m, &c);
	assert_int_equal(control_refusal(&w->m->control)->code, ERR_REFUSED);

	set_mode(w, false);
	fail_over(w);
	run(w);
	assert_false(ledger_next_letter(&w->m->kv, 0, &letter));
	assert_int_equal(w->rig.n_keys, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_shadow_counts_and_never_opens_the_target),
		TEST(test_sample_is_bounded_and_has_the_newest),
		TEST(test_nothing_is_counted_twice),
		TEST(test_a_lagging_task_writes_only_the_live_periods),
		TEST(test_the_way_back_is_not_complete_before_its_rows),
		TEST(test_a_transaction_across_the_switch_is_not_split),
		TEST(test_the_cut_over_asks_for_a_resynchronization),
		TEST(test_old_dead_letters_end_at_the_cut_over),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
