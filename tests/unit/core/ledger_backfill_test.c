/* Three databases add a label and a counter to a table, each at its own time,
 * while applications write. The databases are modeled, the ledger is real, and
 * the result is judged by what the applications wrote. */
#include "backfill_model.h"
#include "cluster/core/ledger/backfill/backfill.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void test_a_winner_is_completed_from_the_loser(void **state)
{
	for (uint32_t first = WEST; first <= EAST; first++) {
		begin_model(false);
		migrate(WEST);
		migrate(NORTH);
		settle();
		update(WEST, 0, LABEL, 7);
		update(EAST, 0, VISITS, 1);
		capture(first);
		settle();
		expect(0, LABEL, 7);
		expect(0, VISITS, 1);
		end_model();
	}
}

static void test_an_absent_value_makes_no_conflict(void **state)
{
	begin_model(false);
	migrate(WEST);
	update(WEST, 0, VISITS, 1);
	update(EAST, 0, VISITS, 1);
	settle();
	assert_int_equal(figures(&m.rig).n_conflicts, 0);
	end_model();
}

static void test_an_update_does_not_spread_the_initial_value(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		begin_model(has_before);
		migrate(WEST);
		update(WEST, 0, LABEL, 7);
		settle();
		migrate(EAST);
		update(EAST, 0, VISITS, 1);
		capture_all(EAST);
		apply(WEST, false);
		read_next(WEST);
		capture_all(WEST);
		update(EAST, 0, VISITS, 1);
		settle();
		expect(0, LABEL, 7);
		expect(0, VISITS, 2);
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end_model();
	}
}

static void test_the_migrated_side_keeps_its_initial_value(void **state)
{
	const struct value seven = int_value(7);
	struct value_buf initial = {0};

	value_write(&initial, &seven);
	for (int is_mirror = 0; is_mirror < 2; is_mirror++) {
		begin_model(true);
		m.rig.pair->mirrored_id = is_mirror ? WEST : 0;
		migrate(EAST);
		settle();
		for (int key = 0; key < N_ROWS; key++)
			m.sides[WEST].rows[key].values[LABEL] = seven.i64;
		declare_columns(WEST);
		table()->sides[WEST - 1]->altered[0]->initial =
			(ProtobufCBinaryData){initial.len, initial.data};
		revise();
		settle();
		expect(0, LABEL, is_mirror ? seven.i64 : 0);
		end_model();
	}
	value_buf_free(&initial);
}

static void test_a_backfill_loses_to_a_write_and_a_delete(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		begin_model(has_before);
		migrate(WEST);
		update(WEST, 0, LABEL, 7);
		update(WEST, 1, LABEL, 7);
		settle();
		migrate(EAST);
		update(EAST, 0, LABEL, 8);
		delete_or_insert(EAST, 1);
		apply(WEST, false);
		read_next(WEST);
		read_next(WEST);
		capture_all(WEST);
		assert_true(apply(EAST, false) && apply(EAST, false));
		assert_false(m.sides[EAST].rows[1].is_there);
		update(EAST, 0, VISITS, 1);
		settle();
		expect(0, LABEL, 8);
		assert_false(m.sides[WEST].rows[1].is_there);
		end_model();
	}
}

static void test_a_row_that_the_reader_lacks_is_filled(void **state)
{
	begin_model(true);
	delete_or_insert(EAST, 0);
	migrate(NORTH);
	settle();
	migrate(EAST);
	m.sides[EAST].default_label = 7;
	delete_or_insert(EAST, 0);
	capture_all(EAST);
	assert_true(apply(WEST, false));
	migrate(WEST);
	while (apply(NORTH, true))
		continue;
	for (int round = 0; round < 4 * N_ROWS; round++) {
		for (uint32_t id = 1; id <= N_SIDES; id++) {
			read_next(id);
			while (capture(id) || (id != NORTH && apply(id, false)))
				continue;
		}
	}
	settle();
	expect(0, LABEL, 7);
	end_model();
}

static void test_a_cleared_value_stays_through_a_key_change(void **state)
{
	begin_model(true);
	delete_or_insert(WEST, 1);
	migrate(WEST);
	settle();
	m.sides[WEST].default_label = 7;
	migrate(EAST);
	update(EAST, 0, LABEL, 8);
	update(EAST, 0, LABEL, 0);
	change_key_of(EAST, 0, 1);
	settle();
	expect(1, LABEL, 0);
	end_model();
}

static void test_a_first_write_beats_an_update_of_another_column(void **state)
{
	begin_model(true);
	migrate(WEST);
	update(WEST, 0, LABEL, 7);
	settle();
	update(WEST, 0, VISITS, 1);
	update(NORTH, 0, VISITS, 1);
	capture_all(NORTH);
	capture_all(WEST);
	migrate(EAST);
	m.now_us -= 5000;
	update(EAST, 0, LABEL, 8);
	capture_all(EAST);
	settle();
	expect(0, LABEL, 8);
	end_model();
}

static void test_uncaptured_values_are_merged_in_any_order(void **state)
{
	static const uint32_t orders[][N_SIDES] = {{1, 2, 3}, {1, 3, 2},
						   {2, 1, 3}, {2, 3, 1},
						   {3, 1, 2}, {3, 2, 1}};

	for (size_t i = 0; i < 12; i++) {
		begin_model(true);
		for (uint32_t id = 1; id <= N_SIDES; id++) {
			m.sides[id].has_columns = true;
			m.sides[id].rows[0].values[LABEL] = 10 + id;
			m.sides[id].rows[0].values[POINTS] = 5;
			m.sides[id].rows[id].values[LABEL] = 20;
		}
		for (size_t k = 0; k < N_SIDES; k++) {
			migrate(orders[i / 2][k]);
			if (i % 2)
				settle();
		}
		settle();
		expect(0, LABEL, 10 + WEST);
		expect(0, POINTS, 15);
		for (int key = 1; key <= N_SIDES; key++)
			expect(key, LABEL, 20);
		assert_int_equal(figures(&m.rig).n_conflicts, 2);
		end_model();
	}
}

/* WEST's value is read before or after EAST's write is captured. */
static void test_a_value_that_a_write_replaces_is_journaled(void **state)
{
	for (uint32_t first = WEST; first <= EAST; first++) {
		struct value lost[N_FIELDS];
		struct ledger_conflict c;
		struct change loser;

		begin_model(true);
		m.sides[WEST].has_columns = true;
		m.sides[WEST].rows[0].values[LABEL] = 7;
		migrate_with_earlier(EAST);
		update(EAST, 0, LABEL, 8);
		update(EAST, 1, LABEL, 8);
		apply(WEST, false);
		read_next(WEST);
		capture_all(first);
		settle();
		expect(0, LABEL, 8);
		assert_int_equal(figures(&m.rig).n_conflicts, 1);
		assert_true(ledger_next_conflict(&m.rig.kv, 1, &c));
		assert_int_equal(c.b.connection_id, WEST);
		assert_int_equal(change_decode(c.b.change, &loser), 0);
		assert_int_equal(change_values(&loser, lost), 0);
		assert_int_equal(lost[LABEL].i64, 7);
		end_model();
	}
}

/* A gap hides WEST's ADD COLUMN, and with it the initial value. */
static void test_an_unknown_initial_value_does_not_win(void **state)
{
	begin_model(true);
	m.sides[EAST].has_columns = true;
	m.sides[EAST].rows[0].values[LABEL] = 7;
	declare_columns(EAST);
	declare_columns(WEST);
	table()->sides[WEST - 1]->altered[0]->initial.len = 0;
	revise();
	settle();
	expect(0, LABEL, 7);
	assert_int_equal(figures(&m.rig).n_conflicts, 0);
	end_model();
}

/* WEST seems to have only initial values, but a gap has hidden a write. EAST is
 * read before the resynchronized row reaches it. */
static void test_a_resynchronized_value_beats_the_initial_one(void **state)
{
	begin_model(true);
	m.sides[EAST].has_columns = true;
	migrate_with_earlier(WEST);
	m.sides[WEST].rows[0].values[LABEL] = 9;
	m.sides[WEST].rows[0].values[POINTS] = 5;
	apply(EAST, false);
	read_next(EAST);
	log_row(WEST, 0, TXN_HEAL, (struct change_row){.op = CHANGE_READ});
	capture_all(WEST);
	settle();
	expect(0, LABEL, 9);
	expect(0, POINTS, 5);
	end_model();
}

/* EAST has written 7 before WEST gets the column. A gap hides WEST's 9. */
static void hide_write(int field)
{
	begin_model(true);
	migrate(EAST);
	update(EAST, 0, field, 7);
	settle();
	migrate(WEST);
	m.sides[WEST].rows[0].values[field] = 9;
}

static void read_first_row(uint32_t id)
{
	while (apply(id, false))
		continue;
	read_next(id);
	capture_all(id);
}

static void expect_hidden_write_journaled(int field)
{
	settle();
	expect(0, field, 7);
	assert_int_equal(count_journaled(0, field, 9), 1);
	end_model();
}

static void test_a_backfill_before_the_resync_journals(void **state)
{
	for (int field = LABEL; field <= POINTS; field++) {
		hide_write(field);
		leave_gap(WEST);
		expect_hidden_write_journaled(field);
	}
}

static void test_a_backfill_before_the_gap_is_known_journals(void **state)
{
	for (int field = LABEL; field <= POINTS; field++) {
		hide_write(field);
		read_first_row(EAST);
		assert_true(apply(WEST, false));
		assert_int_equal(m.sides[WEST].rows[0].values[field], 7);
		leave_gap(WEST);
		expect_hidden_write_journaled(field);
	}
}

/* The row is resynchronized before or after its cell is decided. */
static void test_a_backfill_during_the_resync_journals(void **state)
{
	for (int i = 0; i < 4; i++) {
		const int field = LABEL + i % 2;

		hide_write(field);
		leave_gap(WEST);
		apply(EAST, false);
		read_next(EAST);
		if (i < 2)
			capture_all(EAST);
		resync_row(WEST, 0);
		expect_hidden_write_journaled(field);
	}
}

/* The update is captured before or after the cell is decided. */
static void test_a_hidden_write_that_an_update_carries_journals(void **state)
{
	for (int i = 0; i < 4; i++) {
		const int field = LABEL + i % 2;

		hide_write(field);
		leave_gap(WEST);
		if (i < 2)
			read_first_row(EAST);
		update(WEST, 0, VISITS, 1);
		capture_all(WEST);
		expect_hidden_write_journaled(field);
	}
}

/* The resynchronization or a before image shows the hidden increment. */
static void test_increments_are_added_to_a_hidden_one(void **state)
{
	for (int is_resynced = 0; is_resynced < 2; is_resynced++) {
		begin_model(true);
		migrate(EAST);
		migrate(NORTH);
		settle();
		migrate(WEST);
		m.sides[WEST].rows[0].values[POINTS] = 9;
		leave_gap(WEST);
		if (is_resynced)
			resync_row(WEST, 0);
		update(WEST, 0, POINTS, 1);
		capture_all(WEST);
		update(EAST, 0, POINTS, 2);
		settle();
		expect(0, POINTS, 12);
		end_model();
	}
}

static void test_a_captured_increment_is_not_journaled_in_a_gap(void **state)
{
	for (int is_decided = 0; is_decided < 2; is_decided++) {
		hide_write(POINTS);
		m.sides[WEST].rows[0].values[POINTS] = 0;
		leave_gap(WEST);
		if (is_decided)
			read_first_row(EAST);
		update(WEST, 0, POINTS, 1);
		capture_all(WEST);
		settle();
		expect(0, POINTS, 8);
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end_model();
	}
}

/* WEST's 7 is from a change that was in flight when it got the column. */
static void test_a_resynchronized_copy_is_not_added(void **state)
{
	begin_model(true);
	migrate(EAST);
	update(EAST, 0, POINTS, 7);
	capture_all(EAST);
	migrate(WEST);
	assert_true(apply(WEST, false) && apply(NORTH, false));
	capture_all(WEST);
	capture_all(NORTH);
	leave_gap(WEST);
	resync_row(WEST, 0);
	settle();
	expect(0, POINTS, 7);
	assert_int_equal(figures(&m.rig).n_conflicts, 0);
	end_model();
}

/* EAST rejects the backfilled label 7, and perhaps an update by `writer`. */
static void reject_value(bool has_before, uint32_t writer)
{
	begin_model(has_before);
	migrate(WEST);
	update(WEST, 0, LABEL, 7);
	settle();
	migrate(EAST);
	apply(WEST, false);
	read_next(WEST);
	capture_all(WEST);
	if (writer) {
		update(writer, 0, VISITS, 1);
		capture_all(writer);
	}
	m.sides[EAST].rejects = true;
	while (apply(EAST, false))
		capture_all(EAST);
	m.sides[EAST].rejects = false;
}

static void reject_and_replay(bool has_before, uint32_t writer)
{
	reject_value(has_before, writer);
	assert_true(release(&m.rig, 1, true));
}

/* The rejected value has parked a row that has no winning version. */
static void test_a_row_with_a_rejected_value_is_resynchronized(void **state)
{
	reject_value(true, 0);
	leave_gap(EAST);
	resync_row(EAST, 0);
	assert_true(release(&m.rig, 1, true));
	settle();
	expect(0, LABEL, 7);
	end_model();
}

static void test_a_write_during_a_replay_loses_no_value(void **state)
{
	for (int has_before = 0; has_before < 2; has_before++) {
		for (int field = VISITS; field <= LABEL; field++) {
			reject_and_replay(has_before, 0);
			update(EAST, 0, field, 8);
			settle();
			expect(0, LABEL, field == LABEL ? 8 : 7);
			expect(0, field, 8);
			end_model();
		}
	}
}

static void test_a_replayed_row_without_the_column_is_filled(void **state)
{
	reject_and_replay(true, NORTH);
	settle();
	expect(0, LABEL, 7);
	expect(0, VISITS, 1);
	end_model();
}

static void test_equal_initial_values_need_no_backfill(void **state)
{
	begin_model(true);
	for (uint32_t id = 1; id <= N_SIDES; id++)
		declare_columns(id);
	revise();
	assert_false(backfill_is_running(&m.rig.kv, 1));
	end_model();
}

static void test_a_row_created_without_the_column_ends_equal(void **state)
{
	begin_model(true);
	m.sides[WEST].default_label = 1;
	m.sides[NORTH].default_label = 3;
	migrate(WEST);
	migrate(NORTH);
	delete_or_insert(EAST, 0);
	update(WEST, 1, LABEL, 7);
	settle();
	delete_or_insert(EAST, 0);
	delete_or_insert(NORTH, 1);
	update(EAST, 1, VISITS, 1);
	settle();
	expect(0, LABEL, 3);
	expect(1, LABEL, 7);
	end_model();
}

/* WEST has written the label 7, which the ledger keeps as the row's base. */
static void begin_with_base(void)
{
	begin_model(false);
	m.rig.pair->keeps_base = true;
	migrate(WEST);
	update(WEST, 0, LABEL, 7);
	settle();
}

/* EAST applies NORTH's update before or after its own delete is captured. */
static void test_a_restored_row_gets_the_values_of_its_base(void **state)
{
	for (int is_applied = 0; is_applied < 2; is_applied++) {
		begin_with_base();
		migrate(EAST);
		settle();
		m.sides[EAST].default_label = 2;
		delete_or_insert(EAST, 0);
		update(NORTH, 0, VISITS, 1);
		capture_all(NORTH);
		assert_true(!is_applied || apply(EAST, false));
		settle();
		expect(0, VISITS, 1);
		expect(0, LABEL, 7);
		end_model();
	}
}

/* All sides have changed the label unnoticed, as after a cluster's restore. */
static void test_an_outdated_base_is_not_written(void **state)
{
	begin_with_base();
	migrate(EAST);
	settle();
	m.sides[WEST].rows[0].values[LABEL] = 8;
	m.sides[EAST].rows[0].values[LABEL] = 8;
	update(NORTH, 0, VISITS, 1);
	settle();
	expect(0, LABEL, 8);
	end_model();
}

static void test_a_base_does_not_replace_an_unread_value(void **state)
{
	begin_with_base();
	m.sides[EAST].has_columns = true;
	m.sides[EAST].rows[0].values[POINTS] = 5;
	migrate(EAST);
	update(NORTH, 0, VISITS, 1);
	capture_all(NORTH);
	assert_true(apply(EAST, false));
	settle();
	expect(0, LABEL, 7);
	expect(0, POINTS, 5);
	end_model();
}

/* EAST's write is in flight when WEST gains the column with unknown values. */
static void gain_during_write(int field)
{
	begin_model(true);
	migrate(EAST);
	migrate(NORTH);
	settle();
	update(EAST, 0, field, 7);
	capture_all(EAST);
	m.sides[WEST].has_columns = true;
	migrate(WEST);
}

/* The row comes to rest before any reader reports it. */
static void deliver_all(void)
{
	for (int round = 0; round < 2; round++)
		for (uint32_t id = 1; id <= N_SIDES; id++)
			while (capture(id) || apply(id, false))
				continue;
	assert_int_equal(figures(&m.rig).n_rows, 0);
}

static void test_a_counter_in_flight_is_not_added_twice(void **state)
{
	for (int is_increased = 0; is_increased < 2; is_increased++) {
		gain_during_write(POINTS);
		deliver_all();
		if (is_increased)
			update(WEST, 0, POINTS, 1);
		settle();
		expect(0, POINTS, 7 + is_increased);
		assert_int_equal(figures(&m.rig).n_conflicts, 0);
		end_model();
	}
}

static void test_an_outdated_copy_does_not_win(void **state)
{
	begin_model(true);
	migrate(EAST);
	migrate(NORTH);
	settle();
	update(EAST, 0, LABEL, 7);
	update(EAST, 0, LABEL, 8);
	capture_all(EAST);
	m.sides[WEST].has_columns = true;
	migrate(WEST);
	assert_true(apply(WEST, false));
	update(WEST, 0, VISITS, 1);
	deliver_all();
	settle();
	expect(0, LABEL, 8);
	end_model();
}

/* A resynchronization brings EAST's row to WEST, which lacks it. */
static void test_a_counter_in_a_read_row_is_not_added_twice(void **state)
{
	begin_model(true);
	migrate(EAST);
	migrate(NORTH);
	update(EAST, 0, POINTS, 7);
	settle();
	m.sides[WEST].rows[0].is_there = false;
	m.sides[WEST].has_columns = true;
	migrate(WEST);
	resync_row(EAST, 0);
	deliver_all();
	settle();
	expect(0, POINTS, 7);
	end_model();
}

/* WEST applies the write, and its update wins against the following delete. */
static void test_a_counter_in_a_restored_row_is_not_added_twice(void **state)
{
	gain_during_write(POINTS);
	delete_or_insert(EAST, 0);
	capture_all(EAST);
	assert_true(apply(WEST, false));
	update(WEST, 0, VISITS, 1);
	capture_all(WEST);
	assert_true(apply(NORTH, false));
	update(NORTH, 0, VISITS, 1);
	settle();
	expect(0, POINTS, 7);
	end_model();
}

/* Without a before image, the 7 could be taken for WEST's own increment. */
static void test_a_copied_counter_is_not_an_increment(void **state)
{
	begin_model(false);
	migrate(EAST);
	migrate(NORTH);
	settle();
	update(EAST, 0, POINTS, 7);
	capture_all(EAST);
	migrate(WEST);
	deliver_all();
	update(WEST, 0, VISITS, 1);
	capture_all(WEST);
	settle();
	expect(0, POINTS, 7);
	assert_int_equal(figures(&m.rig).n_conflicts, 0);
	end_model();
}

/* NORTH's first update becomes the winning version, with EAST's value in it.
 * Its second one decides the cell, before that value has reached NORTH. */
static void test_a_lagging_side_does_not_undo_a_write(void **state)
{
	for (int field = LABEL; field <= POINTS; field++) {
		gain_during_write(field);
		update(NORTH, 0, VISITS, 1);
		capture_all(NORTH);
		read_first_row(WEST);
		update(NORTH, 0, VISITS, 1);
		capture_all(NORTH);
		settle();
		expect(0, field, 7);
		end_model();
	}
}

/* EAST's earlier write is captured after WEST's, during NORTH's backfill. */
static void expect_later_write_to_win(bool is_decided, bool west_has_before)
{
	begin_model(true);
	table()->sides[WEST - 1]->tells_before = west_has_before;
	migrate(WEST);
	migrate(EAST);
	settle();
	update(EAST, 0, LABEL, 5);
	m.has_before = west_has_before;
	update(WEST, 0, LABEL, 7);
	capture_all(WEST);
	migrate(NORTH);
	if (is_decided) {
		assert_false(apply(WEST, false));
		read_next(WEST);
		assert_true(capture(WEST));
	}
	capture_all(EAST);
	settle();
	expect(0, LABEL, 7);
	assert_int_equal(count_journaled(0, LABEL, 5), 1);
	assert_int_equal(count_journaled(0, LABEL, 7), 0);
	end_model();
}

static void test_a_write_that_was_read_still_conflicts(void **state)
{
	expect_later_write_to_win(true, true);
	expect_later_write_to_win(true, false);
}

static void test_a_write_that_was_not_read_still_conflicts(void **state)
{
	expect_later_write_to_win(false, true);
	expect_later_write_to_win(false, false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_winner_is_completed_from_the_loser),
		cmocka_unit_test(test_an_absent_value_makes_no_conflict),
		cmocka_unit_test(
			test_a_row_with_a_rejected_value_is_resynchronized),
		cmocka_unit_test(
			test_the_migrated_side_keeps_its_initial_value),
		cmocka_unit_test(
			test_an_update_does_not_spread_the_initial_value),
		cmocka_unit_test(test_a_backfill_loses_to_a_write_and_a_delete),
		cmocka_unit_test(
			test_uncaptured_values_are_merged_in_any_order),
		cmocka_unit_test(
			test_a_value_that_a_write_replaces_is_journaled),
		cmocka_unit_test(test_an_unknown_initial_value_does_not_win),
		cmocka_unit_test(
			test_a_resynchronized_value_beats_the_initial_one),
		cmocka_unit_test(test_a_backfill_before_the_resync_journals),
		cmocka_unit_test(
			test_a_backfill_before_the_gap_is_known_journals),
		cmocka_unit_test(test_a_backfill_during_the_resync_journals),
		cmocka_unit_test(
			test_a_hidden_write_that_an_update_carries_journals),
		cmocka_unit_test(test_increments_are_added_to_a_hidden_one),
		cmocka_unit_test(
			test_a_captured_increment_is_not_journaled_in_a_gap),
		cmocka_unit_test(test_a_resynchronized_copy_is_not_added),
		cmocka_unit_test(test_equal_initial_values_need_no_backfill),
		cmocka_unit_test(
			test_a_row_created_without_the_column_ends_equal),
		cmocka_unit_test(
			test_a_first_write_beats_an_update_of_another_column),
		cmocka_unit_test(test_a_row_that_the_reader_lacks_is_filled),
		cmocka_unit_test(
			test_a_cleared_value_stays_through_a_key_change),
		cmocka_unit_test(test_a_write_during_a_replay_loses_no_value),
		cmocka_unit_test(
			test_a_replayed_row_without_the_column_is_filled),
		cmocka_unit_test(
			test_a_restored_row_gets_the_values_of_its_base),
		cmocka_unit_test(test_a_base_does_not_replace_an_unread_value),
		cmocka_unit_test(test_an_outdated_base_is_not_written),
		cmocka_unit_test(test_a_counter_in_flight_is_not_added_twice),
		cmocka_unit_test(test_an_outdated_copy_does_not_win),
		cmocka_unit_test(
			test_a_counter_in_a_read_row_is_not_added_twice),
		cmocka_unit_test(
			test_a_counter_in_a_restored_row_is_not_added_twice),
		cmocka_unit_test(test_a_copied_counter_is_not_an_increment),
		cmocka_unit_test(test_a_lagging_side_does_not_undo_a_write),
		cmocka_unit_test(test_a_write_that_was_read_still_conflicts),
		cmocka_unit_test(
			test_a_write_that_was_not_read_still_conflicts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
