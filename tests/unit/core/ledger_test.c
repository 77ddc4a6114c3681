/* The rules of the ledger, one example each: west is connection 1, east 2. */

#include "cluster/core/ledger/position.h"
#include "cluster/core/ledger/row/row.h"
#include "ledger_pair.h"
#include "proto/definition.pb-c.h"
#include "proto/delta.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static void test_ledger_change_goes_to_the_others_only(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	assert_int_equal(sent(r, i, EAST), 7);
	assert_int_equal(sent(r, i, WEST), -1);
	assert_int_equal(ledger_read_outcome(&r->kv, i).len, 0);
}

static void test_ledger_row_goes_when_the_other_has_it(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	assert_int_equal(figures(r).n_rows, 1);
	echo(r, EAST, i - 1);
	assert_int_equal(figures(r).n_rows, 1);
	echo(r, EAST, i);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_ledger_change_of_what_was_seen_descends(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	echo(r, EAST, i);
	put(r, EAST, 8, 50); /* its clock is behind: it does not matter */
	assert_int_equal(figures(r).n_conflicts, 0);
	assert_int_equal(sent(r, r->index, WEST), 8);
}

static void test_ledger_unseen_change_is_a_conflict_later_wins(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;
	uint64_t i = put(r, WEST, 7, 100), k = put(r, EAST, 8, 200);

	assert_int_equal(figures(r).n_conflicts, 1);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_false(c.is_a_winner);
	assert_string_equal(conflict_kind_name(c.kind), "update_update");
	assert_string_equal(c.rule, "last-write-wins");
	assert_int_equal(c.a.index, i);
	assert_int_equal(c.b.index, k);
	assert_int_equal(c.b.connection_id, EAST);
	assert_int_equal(c.a.vector[0].index, i);
	assert_int_equal(c.b.vector[0].connection_id, EAST);
	assert_false(ledger_next_conflict(&r->kv, c.id + 1, &c));
	/* East is about to write 7 over it: it gets its own row back. */
	assert_int_equal(sent(r, k, WEST), 8);
	assert_int_equal(sent(r, k, EAST), 8);
}

/* A source that does not tell where a transaction ends gives hours of writes as
 * one: each counts as old as it is. */
static void test_ledger_older_change_of_a_later_transaction_loses(void **state)
{
	struct rig *r = *state;
	struct rig_row older = row(8), newer = row(9);
	struct value_buf encoded = {0};
	struct change_writer w;
	struct ledger_conflict c;
	struct change change;

	newer.key = 2;
	put(r, WEST, 7, 200);
	rig_encode(&encoded, CHANGE_PUT, 1, &older);
	assert_int_equal(change_decode(value_buf_view(&encoded), &change), 0);
	change.stamp_us = 100;
	change_writer_init(&w);
	change_begin(&w, TXN_LOCAL, 300);
	change_add_again(&w, &change);
	rig_change(&w, CHANGE_PUT, 1, &newer);
	change_end(&w);
	assert_true(rig_batch(r, EAST, &w));
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_true(c.is_a_winner);
	assert_int_equal(c.b.stamp_us, 100);
	assert_int_equal(sent(r, r->index, WEST), -1);
	change_writer_free(&w);
	value_buf_free(&encoded);
}

static void test_ledger_loser_goes_to_nobody(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 200);
	uint64_t k = put(r, EAST, 8, 100);
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(sent(r, k, WEST), -1);
	assert_int_equal(sent(r, k, EAST), -1); /* 7 is under way to it */
}

static void test_ledger_own_older_version_written_back_is_noticed(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	put(r, EAST, 8, 200); /* wins, but 7 is written over it there */
	echo(r, EAST, i);
	put(r, EAST, 9, 300); /* made from 7: it never knew 8 */
	assert_int_equal(figures(r).n_conflicts, 2);
}

static void test_ledger_own_version_written_back_is_no_conflict(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 100);
	uint64_t k = put(r, EAST, 8, 200);
	echo(r, EAST, k); /* 7 and then 8 again */
	put(r, EAST, 9, 300);
	assert_int_equal(figures(r).n_conflicts, 1);
}

static void test_ledger_winner_keeps_its_identity(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 200);

	put(r, EAST, 8, 100); /* loses */
	put(r, WEST, 9, 300); /* made from 7, in ignorance of 8 */
	assert_int_equal(figures(r).n_conflicts, 1);
	echo(r, EAST, i);
	assert_int_equal(figures(r).n_conflicts, 1);
}

static void test_ledger_two_deletes_are_no_conflict(void **state)
{
	struct rig *r = *state;

	erase(r, WEST, 100);
	erase(r, EAST, 200);
	assert_int_equal(figures(r).n_conflicts, 0);
}

static void test_ledger_key_reuse_meets_the_tombstone(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;

	r->pair->policy->delete_vs_update =
		SYNOD__DEFINITION__POLICY__DELETE_RULE__DELETE_WINS;
	erase(r, WEST, 100);
	put(r, EAST, 8, 200);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_string_equal(conflict_kind_name(c.kind), "delete_update");
	assert_string_equal(c.rule, "delete-wins");
	assert_true(c.is_a_winner);
}

static void test_ledger_repeated_batch_counts_once(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 100);
	struct rig_entry *e = rig_entry(r, r->index);
	Synod__Command__Command *c = synod__command__command__unpack(
		NULL, e->command->len, e->command->data);
	const ProtobufCBinaryData from = c->batch->from, to = c->batch->to;
	assert_false(rig_take(r, c)); /* it stands elsewhere by now */
	assert_int_equal(sent(r, r->index, EAST), -1);
	c->batch->from = c->batch->to;
	c->batch->epoch--;
	assert_false(rig_take(r, c)); /* an earlier owner */
	c->batch->epoch++;
	assert_true(rig_take(r, c));
	c->batch->from = c->batch->to;
	c->batch->changes.len--;
	assert_false(rig_take(r, c)); /* not whole: nothing of it counts */
	c->batch->changes.len++;
	c->batch->to.len = 0;
	assert_true(rig_take(r, c)); /* a gap: it begins anew */
	assert_int_equal(ledger_position(&r->kv, WEST).len, 0);
	c->batch->from = from;
	c->batch->to = to;
	synod__command__command__free_unpacked(c, NULL);
	assert_int_equal(figures(r).n_refused, 3);
}

static void test_ledger_delta_counts_once_and_from_its_level(void **state)
{
	struct rig *r = *state;
	const struct bytes next = {(const uint8_t *)"further on", 10};
	struct value_buf delta = {0};

	put(r, WEST, 7, 100);
	struct rig_entry *e = rig_entry(r, r->index);
	Synod__Command__Command *c = synod__command__command__unpack(
		NULL, e->command->len, e->command->data);
	const Synod__Command__Batch whole = *c->batch;
	delta_make(ledger_position(&r->kv, WEST), next, &delta);
	c->batch->from.len = c->batch->to.len = 0;
	c->batch->delta = (ProtobufCBinaryData){delta.len, delta.data};

	r->level = LEVEL_DELTA - 1;
	assert_false(rig_take(r, c));
	r->level = LEVEL_DELTA;
	assert_true(rig_take(r, c));
	assert_false(rig_take(r, c));

	assert_int_equal(bytes_compare(ledger_position(&r->kv, WEST), next), 0);
	*c->batch = whole;
	synod__command__command__free_unpacked(c, NULL);
	value_buf_free(&delta);
}

static struct kv counted_kv;
static size_t bytes_put;

static void count_put(void *ctx, struct bytes key, struct bytes value)
{
	bytes_put += value.len;
	counted_kv.put(ctx, key, value);
}

static void test_ledger_writes_a_large_position_once_per_flush(void **state)
{
	enum { POSITION_BYTES = 80000, BATCHES = 50 };
	static uint8_t next[POSITION_BYTES];
	const struct bytes to = {next, sizeof next};
	struct rig *r = *state;
	struct kv kv = counted_kv = r->kv;
	struct value_buf delta = {0};

	put(r, WEST, 7, 100);
	const struct blob *sealed = rig_entry(r, r->index)->command;
	Synod__Command__Command *c = synod__command__command__unpack(
		NULL, sealed->len, sealed->data);
	Synod__Command__Batch batch = SYNOD__COMMAND__BATCH__INIT;
	struct ledger_world w = {.kv = &kv,
				 .catalog = r->catalog,
				 .tasks = &r->tasks,
				 .index = r->index,
				 .level = LEVEL_DELTA};

	batch.task_id = WEST;
	batch.epoch = c->batch->epoch;
	kv.put = count_put;
	bytes_put = 0;
	for (int i = 0; i < BATCHES; i++) {
		next[0]++;
		delta.len = 0;
		delta_make(ledger_position_now(&r->ledger, &kv, WEST), to,
			   &delta);
		batch.delta = (ProtobufCBinaryData){delta.len, delta.data};
		w.index++;
		assert_true(ledger_batch(&r->ledger, &w, &batch));
		assert_false(ledger_batch(&r->ledger, &w, &batch));
	}
	ledger_flush(&r->ledger, &kv);

	assert_in_range(bytes_put, POSITION_BYTES, POSITION_BYTES + 1000);
	assert_int_equal(bytes_compare(ledger_position(&kv, WEST), to), 0);
	synod__command__command__free_unpacked(c, NULL);
	value_buf_free(&delta);
}

static void test_ledger_echo_of_another_connection_is_passed_over(void **state)
{
	struct rig *r = *state;
	struct change_writer w;
	uint64_t i = put(r, WEST, 7, 100);

	change_writer_init(&w);
	change_echo(&w, task_apply_id(RIG_PAIR, EAST), i);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
	assert_int_equal(ledger_seen(&r->kv, task_apply_id(RIG_PAIR, EAST)), 0);
	echo(r, EAST, r->index + 5); /* of an entry that is not there */
	assert_int_equal(figures(r).n_rows, 1);
}

static Synod__Command__Command resolve_of(Synod__Command__Resolve *c,
					  uint64_t id, uint32_t connection_id)
{
	Synod__Command__Command out;

	synod__command__command__init(&out);
	synod__command__resolve__init(c);
	c->conflict_id = id;
	c->connection_id = connection_id;
	c->author = (char *)(uintptr_t) "ann";
	c->time_us = 900;
	out.body_case = SYNOD__COMMAND__COMMAND__BODY_RESOLVE;
	out.resolve = c;
	return out;
}

static void test_ledger_queue_waits_for_a_person(void **state)
{
	struct rig *r = *state;
	Synod__Command__Resolve resolve;
	struct ledger_conflict c;

	r->pair->policy->rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	put(r, WEST, 7, 100);
	uint64_t k = put(r, EAST, 8, 200);
	echo(r, EAST, k);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_int_equal(c.state, CONFLICT_OPEN);
	assert_true(c.is_a_winner);
	assert_int_equal(figures(r).n_conflicts_open, 1);
	assert_int_equal(figures(r).n_rows, 1); /* kept as long as it is open */

	Synod__Command__Command command = resolve_of(&resolve, c.id, EAST);
	assert_true(rig_take(r, &command));
	assert_int_equal(sent(r, r->index, WEST), 8);
	assert_int_equal(sent(r, r->index, EAST), 8);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_int_equal(c.state, CONFLICT_RESOLVED);
	assert_string_equal(c.resolved_by, "ann");
	assert_int_equal(figures(r).n_conflicts_open, 0);
	assert_false(rig_take(r, &command));
}

static void test_ledger_resolve_is_refused_when_the_row_moved_on(void **state)
{
	struct rig *r = *state;
	Synod__Command__Resolve resolve;

	r->pair->policy->rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	put(r, WEST, 7, 100);
	put(r, EAST, 8, 200);
	put(r, WEST, 9, 300);
	Synod__Command__Command command = resolve_of(&resolve, 1, EAST);
	assert_false(rig_take(r, &command));
	resolve.is_forced = true;
	assert_true(rig_take(r, &command));
	assert_int_equal(sent(r, r->index, WEST), 8);
}

static void test_ledger_read_gives_way_to_a_change(void **state)
{
	struct rig *r = *state;
	struct rig_row old = row(3);

	assert_true(rig_write(r, WEST, CHANGE_READ, &old, 0));
	put(r, EAST, 8, 100); /* not seen the READ: no conflict */
	assert_int_equal(figures(r).n_conflicts, 0);
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_true(rig_write(r, WEST, CHANGE_READ, &old, 0));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_equal(figures(r).n_reads_dropped, 1);
}

/* East goes on from its own row while a READ of it is under way: nothing of
 * ours is written over it, so that its next change does not meet its last one.
 */
static void test_ledger_read_disturbs_nobody_who_goes_on(void **state)
{
	struct rig *r = *state;
	struct rig_row old = row(3);
	uint64_t read;

	assert_true(rig_write(r, WEST, CHANGE_READ, &old, 0));
	read = r->index;
	put(r, EAST, 8, 100);
	put(r, EAST, 9, 101);
	assert_int_equal(sent(r, r->index, EAST), -1);
	echo(r, EAST, read);
	put(r, EAST, 10, 102);
	assert_int_equal(figures(r).n_conflicts, 0);
	assert_int_equal(sent(r, r->index, WEST), 10);
	assert_int_equal(sent(r, r->index, EAST), -1);
}

/* A row that was deleted comes back with the READ that is under way. */
static void test_ledger_read_brings_no_deleted_row_back(void **state)
{
	struct rig *r = *state;
	struct rig_row old = row(3);

	assert_true(rig_write(r, WEST, CHANGE_READ, &old, 0));
	erase(r, EAST, 100);
	assert_int_equal(sent(r, r->index, EAST), 0);
}

/* The authority's READ writes over what is there. */
static void test_ledger_read_of_the_authority_is_written_over(void **state)
{
	struct rig *r = *state;
	struct rig_row old = row(3);
	Synod__Definition__Initial initial;

	synod__definition__initial__init(&initial);
	initial.authority_id = WEST;
	r->pair->initial = &initial;
	assert_true(rig_write(r, WEST, CHANGE_READ, &old, 0));
	put(r, EAST, 8, 100);
	assert_int_equal(sent(r, r->index, EAST), 8);
	r->pair->initial = NULL;
}

static void test_ledger_read_of_who_has_the_head_is_a_change(void **state)
{
	struct rig *r = *state;
	struct rig_row same = row(7), other = row(9);
	struct change got;

	put(r, WEST, 7, 100);
	assert_true(rig_write(r, WEST, CHANGE_READ, &same, 0));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_true(rig_write(r, WEST, CHANGE_READ, &other, 0));
	assert_int_equal(sent(r, r->index, EAST), 9);
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &got), 1);
	assert_int_equal(got.op, CHANGE_PUT); /* it writes over */
	assert_int_equal(figures(r).n_conflicts, 0);
}

static void test_ledger_different_initial_rows_are_journaled(void **state)
{
	struct rig *r = *state;
	struct rig_row a = row(3), b = row(4);
	struct ledger_conflict c;

	assert_true(rig_write(r, EAST, CHANGE_READ, &b, 0));
	assert_true(rig_write(r, WEST, CHANGE_READ, &a, 0));
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_string_equal(conflict_kind_name(c.kind), "initial");
	assert_false(c.is_a_winner); /* west stands first in the sync */
	struct change got;
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &got), 1);
	assert_int_equal(got.op, CHANGE_PUT); /* it writes over */
}

static void write_first(struct rig *r, uint32_t id, enum value_state state,
			enum change_op op, uint32_t n)
{
	const struct value values[] = {
		int_value(1),
		int_value(7),
		{.state = state, .type = VALUE_INT64, .i64 = 5}};
	struct change_writer w;
	struct value_buf key = {0};

	value_write(&key, &values[0]);
	rig_writer(&w);
	change_begin(&w, op == CHANGE_READ ? TXN_LOAD : TXN_LOCAL, 100);
	change_add(&w, &(struct change_row){.op = op,
					    .table_id = 1,
					    .key = {key.data, key.len},
					    .values = values,
					    .n_values = n});
	change_end(&w);
	assert_true(rig_batch(r, id, &w));
	change_writer_free(&w);
	value_buf_free(&key);
}

static void write_empty(struct rig *r, uint32_t id, enum value_state state)
{
	write_first(r, id, state, CHANGE_READ, 3);
}

/* Only east's application had the new column by then. */
static void test_ledger_initial_row_with_values_wins(void **state)
{
	struct rig *r = *state;
	struct ledger_conflict c;
	struct change got;

	write_empty(r, EAST, VALUE_SET);
	write_empty(r, WEST, VALUE_NULL);
	assert_true(ledger_next_conflict(&r->kv, 0, &c));
	assert_string_equal(c.rule, "values");
	assert_int_equal(rig_delivered(r, r->index, WEST, 1, &got), 1);
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &got), 0);
}

/* A change of before the table had a column, refused where that takes no NULL:
 * who reads the row tells the rest of it. */
static void test_ledger_head_gets_what_a_read_row_has_more(void **state)
{
	struct rig *r = *state;
	struct change got;

	declare_field(&r->declare, r->pair->tables[0], "note");
	write_first(r, WEST, VALUE_SET, CHANGE_PUT, 2);
	write_empty(r, EAST, VALUE_SET);
	assert_int_equal(rig_delivered(r, r->index, WEST, 1, &got), 1);
	assert_int_equal(got.n_values, 3);
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &got), 1);
	assert_int_equal(got.n_values, 3);
	assert_int_equal(figures(r).n_conflicts, 0);
}

static void test_ledger_truncate_meets_a_row_in_flight(void **state)
{
	struct rig *r = *state;
	struct rig_row none = {0};

	r->pair->policy->delete_vs_update =
		SYNOD__DEFINITION__POLICY__DELETE_RULE__UPDATE_WINS;
	put(r, WEST, 7, 100);
	assert_true(rig_write(r, EAST, CHANGE_TRUNCATE, &none, 200));
	assert_int_equal(figures(r).n_conflicts, 1);
	assert_int_equal(sent(r, r->index, WEST), 7); /* behind the TRUNCATE */
	assert_int_equal(sent(r, r->index, EAST), 7);
}

static void insert_with_key(struct rig *r, const struct value *id,
			    struct bytes key)
{
	const struct value values[] = {*id, int_value(7), int_value(7)};
	struct change_writer w;

	rig_writer(&w);
	change_begin(&w, TXN_LOCAL, 100);
	change_add(&w, &(struct change_row){.op = CHANGE_PUT,
					    .table_id = 1,
					    .key = key,
					    .values = values,
					    .n_values = 3,
					    .is_insert = true});
	change_end(&w);
	assert_true(rig_batch(r, WEST, &w));
	change_writer_free(&w);
}

/* The key is longer than what precedes the earlier versions in the record. */
static void test_ledger_truncate_keeps_earlier_versions_intact(void **state)
{
	static struct ledger_row row;
	const struct value id = text_value(
		"https://example.com/catalog/garden/furniture/benches/oak/"
		"two-seats/with-armrests/oiled?variant=natural&size=120");
	struct rig *r = *state;
	struct value_buf key = {0};
	struct row_key name;

	change_key(&key, &id, 1);
	insert_with_key(r, &id, value_buf_view(&key));
	assert_true(
		rig_write(r, WEST, CHANGE_TRUNCATE, &(struct rig_row){0}, 200));
	insert_with_key(r, &id, value_buf_view(&key));
	row_key_of(&name, 1, value_buf_view(&key));
	row_init(&row);
	row_load(&row, &r->kv, &name);
	assert_true(row.n_olds > 0);
	for (size_t i = 0; i < row.n_olds; i++) {
		struct change version;

		assert_int_equal(change_decode(row.olds[i].image, &version), 0);
		assert_int_equal(
			bytes_compare(version.key, value_buf_view(&key)), 0);
	}
	row_free(&row);
	value_buf_free(&key);
}

static void test_ledger_forgets_outcomes(void **state)
{
	struct rig *r = *state;

	put(r, WEST, 7, 200);
	uint64_t k = put(r, EAST, 8, 100);
	assert_true(ledger_read_outcome(&r->kv, k).len > 0);
	ledger_forget(&r->ledger, &r->kv, k - 1);
	assert_true(ledger_read_outcome(&r->kv, k).len > 0);
	ledger_forget(&r->ledger, &r->kv, k);
	assert_int_equal(ledger_read_outcome(&r->kv, k).len, 0);
}

/* More under way than a row remembers: a conflict too much, never one less. */
static void test_ledger_long_lists_lose_no_conflict(void **state)
{
	struct rig *r = *state;
	uint64_t i = 0;

	for (int64_t n = 1; n <= 2 * LIMIT_ROW_DELIVERIES; n++)
		i = put(r, WEST, n, n);
	put(r, EAST, 5000, 5000); /* wins */
	assert_int_equal(figures(r).n_conflicts, 1);
	echo(r, EAST, i - 3); /* in the gap: written over */
	put(r, EAST, 6000, 6000);
	assert_int_equal(figures(r).n_conflicts, 2);
	echo(r, EAST, r->index); /* the last of it: 6000 again */
	assert_int_equal(figures(r).n_rows, 1);
	put(r, EAST, 7000, 7000);
	assert_int_equal(figures(r).n_conflicts, 2);
	echo(r, WEST, r->index);
	assert_int_equal(figures(r).n_rows, 0);
}

#define LEDGER_TEST(f) \
	cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		LEDGER_TEST(test_ledger_change_goes_to_the_others_only),
		LEDGER_TEST(test_ledger_row_goes_when_the_other_has_it),
		LEDGER_TEST(test_ledger_change_of_what_was_seen_descends),
		LEDGER_TEST(test_ledger_unseen_change_is_a_conflict_later_wins),
		LEDGER_TEST(
			test_ledger_older_change_of_a_later_transaction_loses),
		LEDGER_TEST(test_ledger_loser_goes_to_nobody),
		LEDGER_TEST(
			test_ledger_own_older_version_written_back_is_noticed),
		LEDGER_TEST(
			test_ledger_own_version_written_back_is_no_conflict),
		LEDGER_TEST(test_ledger_winner_keeps_its_identity),
		LEDGER_TEST(test_ledger_two_deletes_are_no_conflict),
		LEDGER_TEST(test_ledger_key_reuse_meets_the_tombstone),
		LEDGER_TEST(test_ledger_repeated_batch_counts_once),
		LEDGER_TEST(test_ledger_delta_counts_once_and_from_its_level),
		LEDGER_TEST(test_ledger_writes_a_large_position_once_per_flush),
		LEDGER_TEST(
			test_ledger_echo_of_another_connection_is_passed_over),
		LEDGER_TEST(test_ledger_queue_waits_for_a_person),
		LEDGER_TEST(
			test_ledger_resolve_is_refused_when_the_row_moved_on),
		LEDGER_TEST(test_ledger_read_gives_way_to_a_change),
		LEDGER_TEST(test_ledger_read_disturbs_nobody_who_goes_on),
		LEDGER_TEST(test_ledger_read_brings_no_deleted_row_back),
		LEDGER_TEST(test_ledger_read_of_the_authority_is_written_over),
		LEDGER_TEST(test_ledger_read_of_who_has_the_head_is_a_change),
		LEDGER_TEST(test_ledger_different_initial_rows_are_journaled),
		LEDGER_TEST(test_ledger_initial_row_with_values_wins),
		LEDGER_TEST(test_ledger_head_gets_what_a_read_row_has_more),
		LEDGER_TEST(test_ledger_truncate_meets_a_row_in_flight),
		LEDGER_TEST(test_ledger_truncate_keeps_earlier_versions_intact),
		LEDGER_TEST(test_ledger_forgets_outcomes),
		LEDGER_TEST(test_ledger_long_lists_lose_no_conflict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
