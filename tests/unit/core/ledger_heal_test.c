/* Behind a gap: rows that were read at the source, and rows that were looked
 * for and not found. West is connection 1 and has the gap, east 2. */
#include <stdlib.h>
#include <string.h>

#include "commands.h"
#include "ledger_pair.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static int setup(void **state)
{
	struct rig *r = calloc(1, sizeof(*r));

	rig_init(r, 2);
	rig_start(r);
	*state = r;
	return 0;
}

/* Unlike SQLite, PostgreSQL distinguishes an update from an insert. */
static int setup_postgres(void **state)
{
	static char type[] = "postgresql";
	struct rig *r = calloc(1, sizeof(*r));

	rig_init(r, 2);
	for (size_t i = 0; i < r->declare.d.n_connections; i++)
		r->declare.d.connections[i]->type = type;
	rig_start(r);
	*state = r;
	return 0;
}

/* 0: it is not there. */
static struct rig_row row_or_none(int64_t uid)
{
	return (struct rig_row){
		.is_there = uid != 0, .key = 1, .uid = uid, .note = uid};
}

static uint64_t found(struct rig *r, enum txn_kind kind, int64_t uid)
{
	struct rig_row w = row_or_none(uid);

	assert_true(rig_read(r, WEST, kind, &w));
	return r->index;
}

/* What the connection gets by the entry, as its op; 0: nothing. */
static int sent_op(struct rig *r, uint64_t index, uint32_t id)
{
	struct change c;

	return rig_delivered(r, index, id, 1, &c) ? (int)c.op : 0;
}

/* The last entry brings it the row with this uid, by this op. */
static void assert_sent(struct rig *r, uint32_t id, enum change_op op,
			int64_t uid)
{
	assert_int_equal(sent_op(r, r->index, id), op);
	assert_int_equal(sent(r, r->index, id), uid);
}

/* East tells of the entry that it has another row. */
static bool differs(struct rig *r, uint64_t index, int64_t came,
		    int64_t existing)
{
	Synod__Command__Difference d = SYNOD__COMMAND__DIFFERENCE__INIT;
	struct value_buf a = {0}, b = {0};
	struct rig_row x = row_or_none(came), y = row_or_none(existing);
	struct change_txn txn;
	struct change_reader reader;
	struct rig_entry *e = rig_entry(r, index);

	change_reader_init(&reader,
			   (struct bytes){e->changes->data, e->changes->len});
	assert_int_equal(change_next_txn(&reader, &txn), 1);
	rig_encode(&a, came ? CHANGE_READ : CHANGE_ABSENT, 1, &x);
	rig_encode(&b, CHANGE_READ, 1, &y);
	d.task_id = task_apply_id(RIG_PAIR, EAST);
	d.epoch = rig_epoch(r, d.task_id);
	d.index = index;
	d.change = (ProtobufCBinaryData){a.len, a.data};
	d.existing = (ProtobufCBinaryData){b.len, b.data};
	d.origin = txn.kind == TXN_HEAL
			   ? SYNOD__COMMAND__DIFFERENCE__ORIGIN__HEAL
		   : txn.kind == TXN_RESTORE
			   ? SYNOD__COMMAND__DIFFERENCE__ORIGIN__RESTORE
			   : SYNOD__COMMAND__DIFFERENCE__ORIGIN__LOAD;
	bool is_taken = rig_take(r, COMMAND(DIFFERENCE, difference, &d));
	value_buf_free(&a);
	value_buf_free(&b);
	return is_taken;
}

static void assert_journal(struct rig *r, const char *kind, const char *rule)
{
	struct ledger_conflict c = first_conflict(r);
	assert_string_equal(conflict_kind_name(c.kind), kind);
	assert_string_equal(c.rule, rule);
	assert_int_equal(c.state, CONFLICT_DECIDED);
}

/* -- what goes on wins ----------------------------------------------------- */
static void test_heal_goes_out_as_it_was_found(void **state)
{
	struct rig *r = *state;

	found(r, TXN_HEAL, 7);
	assert_sent(r, EAST, CHANGE_READ, 7);
	echo(r, EAST, r->index);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 0), EAST),
			 CHANGE_ABSENT);
}

static void test_heal_wins_over_what_nobody_changed(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_HEAL, 7);

	assert_true(differs(r, i, 7, 3));
	echo(r, EAST, i);
	assert_sent(r, EAST, CHANGE_PUT, 7);
	assert_int_equal(sent_op(r, r->index, WEST), 0);
	assert_journal(r, "gap", "heal");
}

static void test_heal_deletes_what_went_in_the_gap(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_HEAL, 0);

	assert_true(differs(r, i, 0, 3));
	echo(r, EAST, i);
	assert_int_equal(sent_op(r, r->index, EAST), CHANGE_DELETE);
	assert_journal(r, "gap", "heal");
}

/* East's change was under way when it told the difference. */
static void test_heal_gives_way_to_a_change(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_HEAL, 0);

	assert_true(differs(r, i, 0, 8));
	put(r, EAST, 8, 100);
	assert_int_equal(sent_op(r, r->index, WEST), CHANGE_PUT);
	echo(r, EAST, i);
	assert_int_equal(sent_op(r, r->index, EAST), 0);
	assert_int_equal(figures(r).n_conflicts, 0);
}

/* The update proves that the row is not new, so West may have deleted it. */
static void test_a_delete_that_a_late_update_undoes_is_journaled(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_HEAL, 0);

	assert_true(differs(r, i, 0, 8));
	put(r, EAST, 8, 100);
	echo(r, EAST, i);
	assert_int_equal(sent_op(r, r->index, EAST), 0);
	assert_journal(r, "gap", "replaced");
}

static void test_heal_does_not_delete_what_is_on_its_way_there(void **state)
{
	struct rig *r = *state;

	put(r, EAST, 8, 100);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 0), EAST), 0);
	assert_int_equal(figures(r).n_reads_dropped, 1);
}

/* West's own last change was on its way when the gap came: it had the head.
 * No other side has that version, so only the journal can keep it. */
static void test_heal_of_who_has_the_head_is_a_change(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 100);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 0), EAST),
			 CHANGE_DELETE);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_string_equal(conflict_kind_name(first_conflict(r).kind), "gap");
}

/* Row 1 with a uid, and a note that is NULL, or was no column yet. */
static void add_noteless(struct change_writer *w, enum change_op op, uint32_t n)
{
	const struct value values[] = {
		int_value(1), int_value(7), {.state = VALUE_NULL}};
	struct value_buf key = {0};

	change_key(&key, values, 1);
	change_begin(w, op == CHANGE_READ ? TXN_LOAD : TXN_LOCAL, 100);
	change_add(w, &(struct change_row){.op = op,
					   .table_id = 1,
					   .key = {key.data, key.len},
					   .values = values,
					   .n_values = n});
	change_end(w);
	value_buf_free(&key);
}

/* Else who deletes the row meanwhile would not have seen it as it is. */
static void test_a_row_that_only_got_a_column_is_no_change(void **state)
{
	struct rig *r = *state;
	struct change_writer w;

	change_writer_init(&w);
	add_noteless(&w, CHANGE_PUT, 2);
	assert_true(rig_batch(r, EAST, &w));
	change_writer_free(&w);
	change_writer_init(&w);
	change_echo(&w, task_apply_id(RIG_PAIR, WEST), r->index);
	add_noteless(&w, CHANGE_READ, 3);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
	assert_int_equal(sent_op(r, r->index, EAST), 0);
	const struct rig_row gone = row_or_none(0);
	assert_true(rig_write(r, EAST, CHANGE_DELETE, &gone, 50));
	assert_int_equal(sent_op(r, r->index, WEST), CHANGE_DELETE);
	assert_int_equal(figures(r).n_conflicts, 0);
}

/* The connection refuses row 8 of this entry. */
static void refuse(struct rig *r, uint32_t id, uint64_t index)
{
	Synod__Command__DeadLetter d;
	struct value_buf change = {0};
	struct rig_row w = row_or_none(8);

	synod__command__dead_letter__init(&d);
	rig_encode(&change, CHANGE_PUT, 1, &w);
	d.task_id = task_apply_id(RIG_PAIR, id);
	d.epoch = rig_epoch(r, d.task_id);
	d.index = index;
	d.change = (ProtobufCBinaryData){change.len, change.data};
	d.code = ERR_NOTFOUND;
	assert_true(rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &d)));
	value_buf_free(&change);
}

/* Both sides have dropped the note, and users went on meanwhile: that west has
 * the row without it must not win over what east did to it. */
static void test_a_row_that_only_lost_a_column_is_no_change(void **state)
{
	const struct rig_row whole = row_or_none(7);
	struct change_writer w;
	struct rig r;

	rig_init(&r, 2);
	declare_field(&r.declare, r.pair->tables[0], "note")->is_retired = true;
	rig_start(&r);
	assert_true(rig_write(&r, EAST, CHANGE_PUT, &whole, 50));
	change_writer_init(&w);
	change_echo(&w, task_apply_id(RIG_PAIR, WEST), r.index);
	add_noteless(&w, CHANGE_READ, 3);
	assert_true(rig_batch(&r, WEST, &w));
	change_writer_free(&w);
	assert_int_equal(sent_op(&r, r.index, EAST), 0);
	rig_free(&r);
}

/* What west refused says nothing of what it would have. */
static void test_heal_passes_over_a_parked_key(void **state)
{
	struct rig *r = *state;

	refuse(r, WEST, put(r, EAST, 8, 100));
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 0), EAST), 0);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 3), EAST), 0);
}

/* What it refers to is gone on all sides, and it with that. */
static void test_a_row_that_every_side_refuses_and_lacks_is_gone(void **state)
{
	struct rig *r = *state;
	struct rig_row none = row_or_none(0);
	uint64_t i = put(r, EAST, 8, 100);

	refuse(r, WEST, i);
	refuse(r, EAST, i);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 0), WEST), 0);
	assert_true(rig_read(r, EAST, TXN_HEAL, &none));
	assert_int_equal(sent_op(r, r->index, WEST), CHANGE_DELETE);
	assert_int_equal(sent_op(r, r->index, EAST), CHANGE_DELETE);
}

/* -- what became older gives way ------------------------------------------- */
static void test_restore_gets_what_the_others_have(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_RESTORE, 3);

	assert_true(differs(r, i, 3, 7));
	echo(r, EAST, i);
	assert_sent(r, WEST, CHANGE_PUT, 7);
	assert_journal(r, "gap", "restore");
}

static void test_restore_gets_back_what_it_lost(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_RESTORE, 0);

	assert_true(differs(r, i, 0, 7));
	echo(r, EAST, i);
	assert_sent(r, WEST, CHANGE_PUT, 7);
}

/* Its own last change was on its way, and is not there any more. */
static void test_restore_of_who_had_the_head_gets_it_back(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 100);
	found(r, TXN_RESTORE, 3);
	assert_sent(r, WEST, CHANGE_PUT, 7);
	assert_int_equal(sent_op(r, r->index, EAST), 0);
}

/* -- two that heal --------------------------------------------------------- */
static void test_a_row_that_is_there_wins_over_none(void **state)
{
	struct rig *r = *state;
	struct rig_row w = row_or_none(7);

	found(r, TXN_HEAL, 0);
	assert_true(rig_read(r, EAST, TXN_HEAL, &w));
	assert_sent(r, WEST, CHANGE_PUT, 7);
	assert_journal(r, "gap", "there");
}

static void test_two_that_healed_are_decided_by_order(void **state)
{
	struct rig *r = *state;
	struct rig_row w = row_or_none(7);

	found(r, TXN_HEAL, 3);
	assert_true(rig_read(r, EAST, TXN_HEAL, &w));
	assert_sent(r, EAST, CHANGE_PUT, 3);
	assert_journal(r, "gap", "order");
}

/* Both load the row, and east's loses. Its users write over the winner; the gap
 * takes that and the echo. The last entry is what east reads behind it. */
static void lose_and_read_anew(struct rig *r, enum txn_kind kind)
{
	struct rig_row loser = row_or_none(7), later = row_or_none(9);

	found(r, TXN_LOAD, 3);
	assert_true(rig_read(r, EAST, TXN_LOAD, &loser));
	assert_sent(r, EAST, CHANGE_PUT, 3);
	assert_true(rig_read(r, EAST, kind, &later));
}

static void test_a_loser_that_loads_another_row_gets_the_head(void **state)
{
	struct rig *r = *state;
	struct rig_row head = row_or_none(3);

	lose_and_read_anew(r, TXN_LOAD);
	assert_sent(r, EAST, CHANGE_PUT, 3);
	assert_int_equal(sent_op(r, r->index, WEST), 0);
	assert_true(rig_read(r, EAST, TXN_LOAD, &head));
	assert_int_equal(sent_op(r, r->index, EAST), 0);
}

static void test_a_loser_that_heals_another_row_gets_the_head(void **state)
{
	struct rig *r = *state;

	lose_and_read_anew(r, TXN_HEAL);
	assert_sent(r, EAST, CHANGE_PUT, 3);
	assert_int_equal(sent_op(r, r->index, WEST), 0);
}

static void test_a_loser_of_an_older_level_is_decided_as_ever(void **state)
{
	struct rig *r = *state;

	r->level = LEVEL_REREAD - 1;
	lose_and_read_anew(r, TXN_HEAL);
	assert_int_equal(sent_op(r, r->index, EAST), 0);
	assert_int_equal(sent_op(r, r->index, WEST), 0);
}

/* -- all of it survives a restart ------------------------------------------ */
static void test_heal_is_decided_after_a_restart_alike(void **state)
{
	struct rig *r = *state;
	uint64_t i = found(r, TXN_RESTORE, 0);

	assert_true(differs(r, i, 0, 7));
	ledger_flush(&r->ledger, &r->kv);
	rig_reload(r);
	echo(r, EAST, i);
	assert_sent(r, WEST, CHANGE_PUT, 7);
}

static void test_what_a_side_has_replaces_a_head_that_all_refuse(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, EAST, 8, 100);

	refuse(r, WEST, i);
	assert_int_equal(sent_op(r, found(r, TXN_HEAL, 3), EAST), 0);
	refuse(r, EAST, i);
	found(r, TXN_HEAL, 3);
	assert_sent(r, EAST, CHANGE_PUT, 3);
	assert_journal(r, "update_update", "reference");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, pair_teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_heal_goes_out_as_it_was_found),
		TEST(test_heal_wins_over_what_nobody_changed),
		TEST(test_heal_deletes_what_went_in_the_gap),
		TEST(test_heal_gives_way_to_a_change),
		cmocka_unit_test_setup_teardown(
			test_a_delete_that_a_late_update_undoes_is_journaled,
			setup_postgres, pair_teardown),
		TEST(test_heal_does_not_delete_what_is_on_its_way_there),
		TEST(test_heal_of_who_has_the_head_is_a_change),
		TEST(test_a_row_that_only_got_a_column_is_no_change),
		TEST(test_a_row_that_only_lost_a_column_is_no_change),
		TEST(test_heal_passes_over_a_parked_key),
		TEST(test_a_row_that_every_side_refuses_and_lacks_is_gone),
		TEST(test_restore_gets_what_the_others_have),
		TEST(test_restore_gets_back_what_it_lost),
		TEST(test_restore_of_who_had_the_head_gets_it_back),
		TEST(test_a_row_that_is_there_wins_over_none),
		TEST(test_two_that_healed_are_decided_by_order),
		TEST(test_a_loser_that_loads_another_row_gets_the_head),
		TEST(test_a_loser_that_heals_another_row_gets_the_head),
		TEST(test_a_loser_of_an_older_level_is_decided_as_ever),
		TEST(test_heal_is_decided_after_a_restart_alike),
		TEST(test_what_a_side_has_replaces_a_head_that_all_refuse),
	};
#undef TEST
	return cmocka_run_group_tests(tests, NULL, NULL);
}
