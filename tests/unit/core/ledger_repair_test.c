/* Repairs in the ledger: what is journaled and sent, what is never overwritten,
 * the undo, retention, and what `repair: auto` leaves to an operator. */
#include <stdlib.h>
#include <string.h>

#include "cluster/core/control/command.h"
#include "cluster/core/ledger/resync/hooks.h"
#include "cluster/core/ledger/resync/lifecycle.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

/* Tables have the ids of their syncs. Rows are named by their uid; 0 is none.
 */
enum { NORTH = 3, NOTHING = -1 };

static int three_setup(void **state)
{
	struct rig *r = mem_alloc(sizeof *r);

	rig_init(r, 3);
	rig_start(r);
	*state = r;
	return 0;
}

/* Entries before it can no longer be looked at. */
static void redeclare(struct rig *r)
{
	pair_declare(r);
	r->first_index++;
}

static struct value_buf key_of_first_row(void)
{
	const struct value v = int_value(row(0).key);
	struct value_buf key = {0};

	change_key(&key, &v, 1);
	return key;
}

static bool take(struct rig *r, Synod__Command__Repair *c)
{
	return rig_take(r, COMMAND(REPAIR, repair, c));
}

/* The id, or 0 if it is refused. */
static uint64_t start(struct rig *r, uint32_t table_id, const char *author,
		      uint64_t undo_id)
{
	Synod__Command__Repair c;

	synod__command__repair__init(&c);
	c.sync_id = table_id;
	c.table_ids = &table_id;
	c.n_table_ids = 1;
	c.author = command_text(author);
	c.undo_id = undo_id;
	c.time_us = 1000;
	return take(r, &c) ? r->index : 0;
}

static Synod__Command__Repair step(struct rig *r, uint32_t table_id,
				   Synod__Command__Repair__Step step)
{
	Synod__Command__Repair c;

	synod__command__repair__init(&c);
	c.step = step;
	c.task_id = task_capture_id(WEST);
	c.epoch = rig_epoch(r, c.task_id);
	c.id = repair_journal_table(&r->kv, table_id).repair_id;
	c.table_id = table_id;
	c.watch_index = repair_watch_read(&r->kv, table_id).index;
	return c;
}

static void watch(struct rig *r, uint32_t table_id)
{
	Synod__Command__Repair c =
		step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WATCH);
	struct value_buf key = key_of_first_row(), digests = {0};

	repair_watch_name(&digests, value_buf_view(&key));
	c.digests = codec_lend(value_buf_view(&digests));
	assert_true(take(r, &c));
	value_buf_free(&digests);
	value_buf_free(&key);
}

static void finish(struct rig *r, uint32_t table_id)
{
	Synod__Command__Repair c =
		step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__FINISH);

	assert_true(take(r, &c));
}

static bool write_row(struct rig *r, Synod__Command__Repair c,
		      Synod__Command__RepairRow *in)
{
	c.rows = &in;
	c.n_rows = 1;
	return take(r, &c);
}

static bool write_as(struct rig *r, Synod__Command__Repair c, uint32_t side,
		     struct two uids)
{
	Synod__Command__RepairRow in;
	const struct rig_row was = row(uids.uid), now = row(uids.note);
	struct value_buf before = {0}, after = {0};

	synod__command__repair_row__init(&in);
	rig_encode(&before, was.uid ? CHANGE_PUT : CHANGE_DELETE, c.table_id,
		   &was);
	rig_encode(&after, now.uid ? CHANGE_PUT : CHANGE_DELETE, c.table_id,
		   &now);
	in.connection_id = side;
	in.before = codec_lend(value_buf_view(&before));
	in.after = codec_lend(value_buf_view(&after));
	const bool is_taken = write_row(r, c, &in);

	value_buf_free(&before);
	value_buf_free(&after);
	return is_taken;
}

/* The side has the first uid and is to get the second. Gives the entry. */
static uint64_t repair(struct rig *r, uint32_t table_id, uint32_t side,
		       struct two uids)
{
	assert_true(write_as(
		r, step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WRITE), side,
		uids));
	return r->index;
}

static uint64_t undo(struct rig *r, uint32_t table_id, bool is_changed)
{
	Synod__Command__RepairRow in;

	synod__command__repair_row__init(&in);
	in.number = 1;
	in.is_changed = is_changed;
	assert_true(write_row(
		r, step(r, table_id, SYNOD__COMMAND__REPAIR__STEP__WRITE),
		&in));
	return r->index;
}

/* A whole repair of the one-way table on east. Gives its id. */
static uint64_t repair_copy(struct rig *r, struct two uids)
{
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	watch(r, RIG_COPY);
	repair(r, RIG_COPY, EAST, uids);
	finish(r, RIG_COPY);
	return id;
}

static void change_copy(struct rig *r, enum change_op op, int64_t key)
{
	struct change_writer w;

	rig_writer(&w);
	change_begin(&w, TXN_LOCAL, 1);
	rig_change(&w, op, RIG_COPY, &(struct rig_row){.key = key, .uid = 99});
	change_end(&w);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
}

static struct repair_record record_of(struct rig *r, uint64_t id)
{
	struct repair_record record;

	assert_true(repair_journal_get(&r->kv, id, &record));
	return record;
}

static struct repair_row first_row_of(struct rig *r, uint64_t id)
{
	struct repair_row first = {.repair_id = id};

	assert_true(repair_journal_next_row(&r->kv, &first));
	return first;
}

static int64_t uid_of(struct bytes image)
{
	const struct change c = image_decode(image);
	struct rig_row decoded;
	bool has_note;

	rig_decode(&c, &decoded, &has_note);
	return decoded.uid;
}

/* -- repairs --------------------------------------------------------------- */
static void test_row_is_journaled_and_sent_to_one_side(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	watch(r, RIG_COPY);
	const uint64_t index = repair(r, RIG_COPY, EAST, TWO(5, 7));
	finish(r, RIG_COPY);
	rig_reload(r);

	assert_int_equal(sent(r, index, EAST), 7);
	assert_int_equal(sent(r, index, NORTH), NOTHING);
	assert_int_equal(uid_of(first_row_of(r, id).before), 5);
	assert_int_equal(first_row_of(r, id).connection_id, EAST);
	assert_int_equal(first_row_of(r, id).index, index);
	const struct repair_record record = record_of(r, id);

	assert_string_equal(record.author, "ann");
	assert_int_equal(record.n_actions[REPAIR_UPDATE], 1);
	assert_int_equal(record.n_pending, 0);
}

static void test_delete_cannot_cascade(void **state)
{
	struct rig *r = *state;
	struct change c;

	start(r, RIG_COPY, "ann", 0);
	watch(r, RIG_COPY);
	const uint64_t index = repair(r, RIG_COPY, EAST, TWO(5, 0));

	assert_int_equal(rig_delivered(r, index, EAST, row(0).key, &c), 1);
	assert_true(change_is_removal(&c));
}

static void test_row_that_changed_under_the_watch_is_left(void **state)
{
	static const enum change_op ops[] = {CHANGE_PUT, CHANGE_DELETE,
					     CHANGE_TRUNCATE};
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++) {
		watch(r, RIG_COPY);
		change_copy(r, ops[i], row(0).key);
		assert_int_equal(
			sent(r, repair(r, RIG_COPY, EAST, TWO(5, 7)), EAST),
			NOTHING);
	}
	assert_int_equal(record_of(r, id).n_rows, 0);

	watch(r, RIG_COPY);
	change_copy(r, CHANGE_PUT, row(0).key + 1);
	assert_int_equal(sent(r, repair(r, RIG_COPY, EAST, TWO(5, 7)), EAST),
			 7);
}

static void test_stale_commands_are_refused(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	watch(r, RIG_COPY);
	const Synod__Command__Repair old =
		step(r, RIG_COPY, SYNOD__COMMAND__REPAIR__STEP__WRITE);
	Synod__Command__Repair zombie = old;

	zombie.epoch--;
	assert_false(write_as(r, zombie, EAST, TWO(5, 7)));
	assert_false(write_as(r, old, WEST, TWO(5, 7))); /* no target */
	watch(r, RIG_COPY);
	assert_false(write_as(r, old, EAST, TWO(5, 7)));
	const Synod__Command__Repair superseded =
		step(r, RIG_COPY, SYNOD__COMMAND__REPAIR__STEP__WRITE);

	assert_true(start(r, RIG_COPY, "bob", 0));
	assert_false(write_as(r, superseded, EAST, TWO(5, 7)));
	const struct repair_record record = record_of(r, id);

	assert_int_equal(record.n_rows + record.n_pending, 0);
	assert_non_null(strstr(record.problem, "superseded"));
}

static void test_two_way_row_reaches_each_side_that_differs(void **state)
{
	struct rig *r = *state;

	start(r, RIG_PAIR, "ann", 0);
	watch(r, RIG_PAIR);
	const uint64_t first = repair(r, RIG_PAIR, WEST, TWO(0, 7));
	const uint64_t second = repair(r, RIG_PAIR, NORTH, TWO(5, 7));

	assert_int_equal(sent(r, first, WEST), 7);
	assert_int_equal(sent(r, first, EAST), NOTHING);
	assert_int_equal(sent(r, second, NORTH), 7);
	assert_int_equal(sent(r, second, WEST), NOTHING);
	echo_all(r);
	assert_int_equal(figures(r).n_rows + figures(r).n_conflicts, 0);
}

/* It was made before the repair arrived, and is older by its clock. */
static void test_concurrent_write_wins_and_is_put_back(void **state)
{
	struct rig *r = *state;

	r->pair->policy =
		new_policy(r, SYNOD__DEFINITION__POLICY__RULE__PREFER);
	r->pair->policy->prefer_id = WEST;
	redeclare(r);
	start(r, RIG_PAIR, "ann", 0);
	watch(r, RIG_PAIR);
	repair(r, RIG_PAIR, EAST, TWO(5, 7));
	const uint64_t index = put(r, EAST, 9, 1);

	for (uint32_t side = WEST; side <= NORTH; side++)
		assert_int_equal(sent(r, index, side), 9);
}

static void test_row_in_flight_is_left(void **state)
{
	struct rig *r = *state;

	put(r, EAST, 9, 1);
	start(r, RIG_PAIR, "ann", 0);
	watch(r, RIG_PAIR);
	assert_int_equal(sent(r, repair(r, RIG_PAIR, EAST, TWO(9, 7)), EAST),
			 NOTHING);
}

/* -- undo ------------------------------------------------------------------ */
static void test_undo_restores_one_side_once(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_PAIR, "ann", 0);

	watch(r, RIG_PAIR);
	repair(r, RIG_PAIR, EAST, TWO(5, 7));
	finish(r, RIG_PAIR);
	echo_all(r);
	const uint64_t undo_id = start(r, RIG_PAIR, "bob", id);

	watch(r, RIG_PAIR);
	const uint64_t index = undo(r, RIG_PAIR, false);

	assert_int_equal(sent(r, index, EAST), 5);
	assert_int_equal(sent(r, index, WEST), NOTHING);
	assert_int_equal(sent(r, undo(r, RIG_PAIR, false), EAST), NOTHING);
	assert_int_equal(first_row_of(r, id).undo, REPAIR_DONE);
	assert_int_equal(record_of(r, id).undone_by, undo_id);
	assert_int_equal(uid_of(first_row_of(r, undo_id).before), 7);
	echo_all(r);
	assert_int_equal(figures(r).n_rows + figures(r).n_resent, 0);
	assert_false(start(r, RIG_PAIR, "bob", undo_id));
}

static void test_undo_skips_what_was_written_since(void **state)
{
	struct rig *r = *state;
	const uint64_t id = repair_copy(r, TWO(5, 7));

	start(r, RIG_COPY, "bob", id);
	watch(r, RIG_COPY);
	assert_int_equal(sent(r, undo(r, RIG_COPY, true), EAST), NOTHING);
	assert_int_equal(first_row_of(r, id).undo, REPAIR_CHANGED);
	change_copy(r, CHANGE_PUT, row(0).key);
	assert_int_equal(sent(r, undo(r, RIG_COPY, false), EAST), NOTHING);
}

static void undo_copy(struct rig *r, uint64_t id)
{
	assert_true(start(r, RIG_COPY, "bob", id));
	watch(r, RIG_COPY);
	assert_int_not_equal(sent(r, undo(r, RIG_COPY, false), EAST), NOTHING);
	finish(r, RIG_COPY);
}

/* The definition's last connection is north. */
static void set_connections(struct rig *r, size_t n)
{
	struct catalog *before = r->catalog;

	r->copy->n_connection_ids = r->copy->tables[0]->n_sides = n;
	r->pair->n_connection_ids = r->pair->tables[0]->n_sides = n;
	r->declare.d.n_connections = n;
	r->catalog = NULL;
	redeclare(r);
	const struct ledger_world w = rig_world(r);

	repair_follow(&w, before);
	catalog_free(before);
}

static void test_undo_spares_the_next_side_with_that_id(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	watch(r, RIG_COPY);
	repair(r, RIG_COPY, NORTH, TWO(5, 7));
	repair(r, RIG_COPY, EAST, TWO(5, 7));
	finish(r, RIG_COPY);
	set_connections(r, 2);
	set_connections(r, 3);
	start(r, RIG_COPY, "bob", id);
	watch(r, RIG_COPY);

	assert_int_equal(sent(r, undo(r, RIG_COPY, false), NORTH), NOTHING);
	struct repair_row journaled = first_row_of(r, id);

	assert_int_equal(journaled.undo, REPAIR_IMPOSSIBLE);
	assert_true(repair_journal_next_row(&r->kv, &journaled));
	assert_int_equal(journaled.connection_id, EAST);
	assert_false(journaled.is_irreversible);
}

static void test_restore_ends_a_running_repair(void **state)
{
	struct rig *r = *state;
	const uint64_t id = start(r, RIG_COPY, "ann", 0);

	watch(r, RIG_COPY);
	const Synod__Command__Repair late =
		step(r, RIG_COPY, SYNOD__COMMAND__REPAIR__STEP__WRITE);
	const struct ledger_world w = rig_world(r);

	repair_take_over(&w, 2000);

	const struct repair_record record = record_of(r, id);

	assert_int_equal(record.n_pending, 0);
	assert_non_null(strstr(record.problem, "restored"));
	assert_false(write_as(r, late, EAST, TWO(5, 7)));
}

/* -- a resynchronization after an undo ------------------------------------- */
static void report_loss(struct rig *r, uint32_t side)
{
	Synod__Command__Sights c = SYNOD__COMMAND__SIGHTS__INIT;
	Synod__Command__Sight sight;
	Synod__Command__Sight *list = &sight;

	synod__command__sight__init(&sight);
	c.task_id = task_apply_id(RIG_COPY, side);
	c.epoch = rig_epoch(r, c.task_id);
	c.list = &list;
	c.n_list = 1;
	sight.table_id = RIG_COPY;
	sight.loss = command_text("it was emptied");
	rig_tidy(r);
	const struct ledger_world w = rig_world(r);

	assert_true(resync_replica_take_observations(&w, &c));
}

static bool is_left(struct rig *r, struct repair_undone *u, uint32_t side,
		    bool is_on_replica)
{
	struct value_buf key = key_of_first_row();

	repair_undone_read(u, &r->kv,
			   (struct resync_replica){RIG_COPY, side, 0});
	const bool is =
		repair_undone_has(u, value_buf_view(&key), is_on_replica);

	value_buf_free(&key);
	return is;
}

static void test_resynchronization_leaves_undone_rows(void **state)
{
	struct rig *r = *state;
	const uint64_t insert = repair_copy(r, TWO(0, 5));
	const uint64_t update = repair_copy(r, TWO(5, 7));
	struct repair_undone east = {0}, north = {0};

	report_loss(r, EAST);
	report_loss(r, NORTH);
	assert_false(is_left(r, &east, EAST, true));
	undo_copy(r, update);
	assert_true(is_left(r, &east, EAST, true));
	assert_false(is_left(r, &east, EAST, false));
	assert_false(is_left(r, &north, NORTH, true));
	undo_copy(r, insert);
	assert_true(is_left(r, &east, EAST, false));
	assert_false(is_left(r, &east, EAST, true));
	repair_copy(r, TWO(0, 7));
	assert_false(is_left(r, &east, EAST, false));
	repair_undone_free(&east);
	repair_undone_free(&north);
}

static void test_altered_source_overwrites_undone_rows(void **state)
{
	struct rig *r = *state;
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	uint32_t table_id = RIG_COPY;
	struct repair_undone east = {0};

	undo_copy(r, repair_copy(r, TWO(5, 7)));
	batch.altered_ids = &table_id;
	batch.n_altered_ids = 1;
	const struct ledger_world w = rig_world(r);

	resync_replica_take_altered(&w, &batch);

	assert_false(is_left(r, &east, EAST, true));
	repair_undone_free(&east);
}

/* -- `repair: auto` -------------------------------------------------------- */
static void declare_repair(struct rig *r,
			   Synod__Definition__Reconcile__Repair repair)
{
	r->copy->reconcile =
		arena_alloc(&r->declare.arena, sizeof *r->copy->reconcile);
	synod__definition__reconcile__init(r->copy->reconcile);
	r->copy->reconcile->repair = repair;
	redeclare(r);
}

/* A verification that an operator asked for lists the first row, or only counts
 * extra rows. */
static enum repair_hold verify_without(struct rig *r, uint64_t n_rows,
				       uint64_t n_extra, uint32_t absent_id)
{
	Synod__Command__Verified c = SYNOD__COMMAND__VERIFIED__INIT;
	Synod__Command__Verified__Table t;
	Synod__Command__Verified__Table *list = &t;
	struct value_buf key = key_of_first_row(), items = {0};
	struct verification_news news = {0};
	struct verification_table v;

	synod__command__verified__table__init(&t);
	verification_table_read(&r->kv, RIG_COPY, &v);
	/* Without east, another row differs. */
	if (absent_id)
		key.data[key.len - 1] ^= 1;
	if (n_extra == 0)
		verification_difference_write(
			&items, &(struct verification_difference){
					.key = value_buf_view(&key),
					.present = catalog_bit(WEST),
					.digest = r->index});
	c.task_id = task_capture_id(WEST);
	c.epoch = rig_epoch(r, c.task_id);
	c.tables = &list;
	c.n_tables = 1;
	t.table_id = RIG_COPY;
	t.base_version = v.version;
	t.step = SYNOD__COMMAND__VERIFIED__STEP__COMPLETE;
	t.begun_index = r->index;
	t.left_out_ids = &absent_id;
	t.n_left_out_ids = absent_id != 0;
	if (absent_id)
		t.obstacle = SYNOD__COMMAND__VERIFIED__OBSTACLE__FAILED;
	t.n_rows = n_rows;
	t.n_extra = n_extra;
	t.n_missing = n_extra == 0;
	t.differences = codec_lend(value_buf_view(&items));
	rig_tidy(r);
	const struct ledger_world w = rig_world(r);

	assert_int_equal(verification_take_verified(&w, &c, &news, NULL), 0);
	value_buf_free(&items);
	value_buf_free(&key);
	return repair_hold(&r->kv, catalog_table(r->catalog, RIG_COPY));
}

static enum repair_hold verify(struct rig *r, uint64_t n_rows, uint64_t n_extra)
{
	return verify_without(r, n_rows, n_extra, 0);
}

static void test_auto_stops_before_large_deletes(void **state)
{
	struct rig *r = *state;

	verify(r, 100, 1);
	assert_false(start(r, RIG_COPY, "", 0)); /* `propose` */
	declare_repair(r, SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO);
	assert_int_equal(verify(r, 0, 3), REPAIR_HELD_DELETES);
	assert_int_equal(verify(r, 100, 12), REPAIR_HELD_DELETES);
	assert_false(start(r, RIG_COPY, "", 0));
	assert_int_equal(verify(r, 5, 10), REPAIR_NOT_HELD);
	assert_int_equal(verify(r, 1000, 100), REPAIR_NOT_HELD);
	assert_true(start(r, RIG_COPY, "", 0));
	assert_false(start(r, RIG_COPY, "", 0)); /* one is running */
}

static void test_auto_does_not_redo_an_undo(void **state)
{
	struct rig *r = *state;

	declare_repair(r, SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO);
	start(r, RIG_COPY, "bob", repair_copy(r, TWO(0, 7)));
	watch(r, RIG_COPY);
	assert_int_equal(sent(r, undo(r, RIG_COPY, false), EAST), 0);
	finish(r, RIG_COPY);

	assert_int_equal(verify(r, 100, 0), REPAIR_HELD_UNDONE);
	assert_false(start(r, RIG_COPY, "", 0));
	repair_copy(r, TWO(0, 7));
	assert_int_equal(verify(r, 100, 0), REPAIR_NOT_HELD);
}

static void test_undo_outlasts_the_absence_of_its_side(void **state)
{
	struct rig *r = *state;

	declare_repair(r, SYNOD__DEFINITION__RECONCILE__REPAIR__AUTO);
	undo_copy(r, repair_copy(r, TWO(0, 7)));
	assert_int_equal(verify(r, 100, 0), REPAIR_HELD_UNDONE);
	assert_int_equal(verify_without(r, 100, 0, EAST), REPAIR_NOT_HELD);
	assert_true(start(r, RIG_COPY, "", 0));
	finish(r, RIG_COPY);

	assert_int_equal(verify(r, 100, 0), REPAIR_HELD_UNDONE);
}

static void test_second_undo_does_not_hide_the_first(void **state)
{
	struct rig *r = *state;
	const uint64_t older = repair_copy(r, TWO(0, 5));
	const uint64_t newer = repair_copy(r, TWO(5, 7));
	size_t n = 0;

	undo_copy(r, newer);
	undo_copy(r, older);

	struct repair_row undone = {
		.repair_id =
			repair_journal_table(&r->kv, RIG_COPY).suspended_by,
		.table_id = RIG_COPY};

	while (repair_journal_next_undone(&r->kv, &undone))
		n++;
	assert_int_equal(n, 2);
}

static void test_never_refuses_a_repair_but_not_an_undo(void **state)
{
	struct rig *r = *state;
	const uint64_t id = repair_copy(r, TWO(5, 7));

	declare_repair(r, SYNOD__DEFINITION__RECONCILE__REPAIR__NEVER);
	assert_false(start(r, RIG_COPY, "ann", 0));
	assert_true(start(r, RIG_COPY, "ann", id));
}

/* -- retention ------------------------------------------------------------- */
static void test_oldest_repairs_make_room(void **state)
{
	struct rig *r = *state;
	const uint64_t running = start(r, RIG_PAIR, "ann", 0);
	const uint64_t oldest = repair_copy(r, TWO(5, 7));
	const uint64_t second = repair_copy(r, TWO(5, 7));
	struct repair_row gone = {.repair_id = oldest};
	struct repair_record record;

	for (int i = 0; i < LIMIT_REPAIRS - 2; i++)
		repair_copy(r, TWO(5, 7));

	assert_false(repair_journal_get(&r->kv, oldest, &record));
	assert_false(repair_journal_next_row(&r->kv, &gone));
	assert_false(record_of(r, second).is_truncated);
	assert_int_equal(record_of(r, running).n_pending, 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, three_setup, pair_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_row_is_journaled_and_sent_to_one_side),
		TEST(test_delete_cannot_cascade),
		TEST(test_row_that_changed_under_the_watch_is_left),
		TEST(test_stale_commands_are_refused),
		TEST(test_two_way_row_reaches_each_side_that_differs),
		TEST(test_concurrent_write_wins_and_is_put_back),
		TEST(test_row_in_flight_is_left),
		TEST(test_undo_restores_one_side_once),
		TEST(test_undo_skips_what_was_written_since),
		TEST(test_undo_spares_the_next_side_with_that_id),
		TEST(test_restore_ends_a_running_repair),
		TEST(test_resynchronization_leaves_undone_rows),
		TEST(test_altered_source_overwrites_undone_rows),
		TEST(test_auto_stops_before_large_deletes),
		TEST(test_auto_does_not_redo_an_undo),
		TEST(test_undo_outlasts_the_absence_of_its_side),
		TEST(test_second_undo_does_not_hide_the_first),
		TEST(test_never_refuses_a_repair_but_not_an_undo),
		TEST(test_oldest_repairs_make_room),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
