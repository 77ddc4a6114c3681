/* Tail: where it is in a log, and whose version of a row wins. */
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/task/reconcile/gap/tail.h"
#include "proto/delta.h"
#include "proto/limits.h"
#include "tests/unit/core/declare.h"
#include "tests/unit/unit.h"

enum { OWN = 1, OTHER = 2, TABLE = 1, ENTRIES = 16, WRITER = 7 };

struct entry {
	uint32_t task_id;
	uint8_t to; /* its position */
	struct change_writer changes;
	struct value_buf tail;
	bool is_behind_gap;
};

struct world {
	struct declare declare;
	struct catalog *catalog;
	struct task_spec spec;
	struct task_ports ports;
	struct entry log[ENTRIES];
	uint64_t last, floor;
	int64_t now_us;
	uint8_t branch; /* the standby has positions up to this one */
	uint64_t n_changes;
	bool has_deltas; /* batches carry their positions as deltas */
};

static uint64_t port_decided(void *ctx)
{
	return ((struct world *)ctx)->last;
}

static int64_t port_wall_us(void *ctx)
{
	return ((struct world *)ctx)->now_us;
}

/* The position that the task's batches had reached before this entry. */
static uint8_t position_before(const struct world *w, uint32_t task_id,
			       uint64_t index)
{
	while (--index > 0)
		if (w->log[index].task_id == task_id)
			return w->log[index].to;
	return 0;
}

static uint64_t port_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	const struct world *w = ctx;
	const uint8_t at = position_before(w, task_id, w->last + 1);

	value_buf_put(buf, &at, 1);
	return w->last;
}

static int port_batch(void *ctx, uint64_t index,
		      void (*take)(void *arg, const Synod__Command__Batch *b),
		      void *arg)
{
	struct world *w = ctx;
	struct entry *x = &w->log[index];
	struct value_buf delta = {0};
	Synod__Command__Batch b;

	if (index <= w->floor)
		return ERR_NOTFOUND;
	synod__command__batch__init(&b);
	b.task_id = x->task_id;
	uint8_t from = position_before(w, x->task_id, index);
	if (w->has_deltas) {
		delta_make((struct bytes){&from, 1}, (struct bytes){&x->to, 1},
			   &delta);
		b.delta = (ProtobufCBinaryData){delta.len, delta.data};
	} else {
		b.from = (ProtobufCBinaryData){1, &from};
		b.to = (ProtobufCBinaryData){1, &x->to};
	}
	b.changes =
		(ProtobufCBinaryData){x->changes.buf.len, x->changes.buf.data};
	b.tail = (ProtobufCBinaryData){x->tail.len, x->tail.data};
	b.is_behind_gap = x->is_behind_gap;
	take(arg, &b);
	value_buf_free(&delta);
	return 0;
}

static bool has(void *arg, struct bytes position, struct bytes writers)
{
	return position.data[0] <= ((struct world *)arg)->branch;
}

/* The handle is the world. */
static int leave_tail(struct capture_handle *h, struct bytes position,
		      struct capture_past *past, struct value_buf *out,
		      struct err *e)
{
	past->writer = WRITER;
	return past->look_back(past->ctx, has, h);
}

static const struct connector standby = {.capture.leave_tail = leave_tail};

static struct entry *append(struct world *w, uint32_t connection_id)
{
	struct entry *x = &w->log[++w->last];

	x->task_id = task_capture_id(connection_id);
	x->to = (uint8_t)w->last;
	return x;
}

static int setup(void **state)
{
	struct world *w = mem_zero(1, sizeof *w);

	declare_init(&w->declare);
	declare_connection(&w->declare, OWN, "own");
	declare_connection(&w->declare, OTHER, "other");
	declare_table(&w->declare,
		      declare_sync(&w->declare, 1, "s",
				   catalog_bit(OWN) | catalog_bit(OTHER), true),
		      TABLE, "t");
	w->catalog = catalog_of(&w->declare.d);
	w->spec = (struct task_spec){.id = task_capture_id(OWN),
				     .catalog = w->catalog,
				     .connector = &standby};
	w->ports = (struct task_ports){.ctx = w,
				       .decided = port_decided,
				       .position = port_position,
				       .batch = port_batch,
				       .wall_us = port_wall_us};
	w->branch = append(w, OWN)->to;
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	for (size_t i = 0; i < ENTRIES; i++) {
		change_writer_free(&w->log[i].changes);
		value_buf_free(&w->log[i].tail);
	}
	catalog_free(w->catalog);
	declare_free(&w->declare);
	free(w);
	return 0;
}

/* Pairs of letters: what (insert, update, delete, truncate, read, absent) and
 * which row. */
static void add(struct change_writer *out, enum txn_kind kind, const char *rows)
{
	static const enum change_op ops[] = {
		['i'] = CHANGE_PUT,    ['u'] = CHANGE_PUT,
		['d'] = CHANGE_DELETE, ['t'] = CHANGE_TRUNCATE,
		['r'] = CHANGE_READ,   ['a'] = CHANGE_ABSENT};

	change_begin(out, kind, 1);
	for (; *rows; rows += 2) {
		struct value id = {.state = VALUE_SET,
				   .type = VALUE_TEXT,
				   .bytes = {(const uint8_t *)rows + 1, 1}};
		struct value_buf key = {0};

		if (*rows != 't')
			change_key(&key, &id, 1);
		change_add(out,
			   &(struct change_row){
				   .op = ops[(uint8_t)*rows],
				   .table_id = TABLE,
				   .key = {key.data, key.len},
				   .values = &id,
				   .n_values = strchr("iur", *rows) != NULL,
				   .is_insert = *rows == 'i'});
		value_buf_free(&key);
	}
}

static void told(struct world *w, uint32_t connection_id, const char *rows)
{
	struct change_writer *out = &append(w, connection_id)->changes;

	add(out, TXN_LOCAL, rows);
	change_end(out);
}

static void echoed(struct world *w, uint64_t index)
{
	change_echo(&append(w, OWN)->changes, task_apply_id(1, OWN), index);
}

static int promote(struct world *w)
{
	struct value_buf tail = {0};
	const struct tail_question question = {
		.spec = &w->spec, .ports = &w->ports, .handle = (void *)w};
	const struct tail_answer answer = {.tail = &tail,
					   .n_changes = &w->n_changes};
	struct err e = {0};

	int rc = tail_find(&question, &answer, &e);
	struct entry *x = append(w, OWN);
	x->is_behind_gap = true;
	x->tail = tail;
	return rc;
}

static char letter_of(const struct change_txn *txn, const struct change *c)
{
	if (txn->kind == TXN_LOST || txn->kind == TXN_LOCAL)
		return txn->kind == TXN_LOST ? 'r' : 'c';
	return (c->op == CHANGE_ABSENT ? "SO" : "so")[txn->kind == TXN_RESTORE];
}

/* The source gives rows so. Of each change that is made of them a letter: the
 * standby wins, or the others do, in capitals where it is absent; a rival of
 * the tail; a change. */
static void expect(struct world *w, enum txn_kind kind, const char *rows,
		   const char *verdicts)
{
	const struct capture_healing table = {.table_id = TABLE,
					      .lacks_tail = true};
	struct gap_tail *t = tail_read(&w->spec, &w->ports, &table, 1);
	struct change_writer out;
	struct change_reader r;
	struct change_txn txn;
	struct change c;
	char found[16] = "";
	size_t n = 0;

	change_writer_init(&out);
	add(&out, kind, rows);
	change_end(&out);
	tail_judge(t, &out);
	change_reader_init(&r, (struct bytes){out.buf.data, out.buf.len});
	while (change_next_txn(&r, &txn) > 0)
		while (change_next(&r, &c) > 0)
			found[n++] = letter_of(&txn, &c);
	assert_string_equal(found, verdicts);
	change_writer_free(&out);
	tail_free(t);
}

static void test_only_rows_of_the_tail_are_lost(void **state)
{
	struct world *w = *state;

	told(w, OWN, "u1");
	w->branch = (uint8_t)w->last;
	told(w, OWN, "u2i3d4");
	told(w, OWN, "u3");
	assert_int_equal(promote(w), 1);
	assert_int_equal(w->n_changes, 4);
	expect(w, TXN_RESTORE, "r1r2r4", "soOo");
	expect(w, TXN_HEAL, "a1a2a3", "SSO");
}

static void test_positions_are_found_again_from_deltas(void **state)
{
	struct world *w = *state;

	w->has_deltas = true;
	told(w, OWN, "u1");
	w->branch = (uint8_t)w->last;
	told(w, OWN, "u2i3");
	told(w, OTHER, "u5");
	told(w, OWN, "u3");
	assert_int_equal(promote(w), 1);
	assert_int_equal(w->n_changes, 3);
	expect(w, TXN_RESTORE, "r1r2", "so");
}

static void test_a_row_that_was_written_since_is_not(void **state)
{
	struct world *w = *state;

	told(w, OWN, "u1d2d3");
	assert_int_equal(promote(w), 1);
	told(w, OWN, "u3");
	/* Row 2 comes back to the others, and they journal that. */
	expect(w, TXN_HEAL, "r1r2", "so");
	expect(w, TXN_RESTORE, "r3", "s");
}

static void test_a_change_meets_the_version_that_it_has_not_seen(void **state)
{
	struct world *w = *state;

	told(w, OWN, "u1u2d3u4");
	assert_int_equal(promote(w), 1);
	told(w, OTHER, "u4");
	expect(w, TXN_LOCAL, "u1u1", "rcc");
	expect(w, TXN_LOCAL, "d2i2i3u4u5", "ccccc");
}

/* Row 1 was there before the standby's checkpoint; 2 to 4 are written again. */
static void test_our_own_write_makes_no_row_newer(void **state)
{
	struct world *w = *state;

	told(w, OTHER, "u1");
	told(w, OTHER, "u2u3u4");
	echoed(w, 2);
	w->branch = (uint8_t)w->last;
	echoed(w, 3);
	told(w, OWN, "u1u2");
	assert_int_equal(promote(w), 1);
	told(w, OWN, "d3");
	expect(w, TXN_HEAL, "r1r2r3r4", "soOos");
}

static void test_half_a_transaction_is_not_brought_back(void **state)
{
	struct world *w = *state;
	struct change_writer *out = &append(w, OWN)->changes;

	add(out, TXN_LOCAL, "u1");
	change_segment(out);
	out = &append(w, OWN)->changes;
	add(out, TXN_LOCAL, "u3");
	change_end(out);
	add(out, TXN_LOCAL, "u2");
	change_segment(out);
	assert_int_equal(promote(w), 1);
	expect(w, TXN_RESTORE, "r1r2r3", "oso");
}

static void test_a_truncate_takes_all_rows(void **state)
{
	struct world *w = *state;

	told(w, OWN, "t.i1");
	assert_int_equal(promote(w), 1);
	told(w, OWN, "u3");
	expect(w, TXN_RESTORE, "r1r2r3", "oOos");
}

static void test_deletes_of_long_ago_are_not_repeated(void **state)
{
	struct world *w = *state;

	told(w, OWN, "d1");
	w->now_us = (LIMIT_TAIL_DELETES_S + 1) * 1000000LL;
	assert_int_equal(promote(w), 1);
	expect(w, TXN_RESTORE, "r1", "o");
}

static void test_a_tail_that_is_forgotten_is_an_older_copy(void **state)
{
	struct world *w = *state;

	told(w, OWN, "d1");
	assert_int_equal(promote(w), 1);
	w->floor = w->last - 1;
	expect(w, TXN_HEAL, "r1r2a3", "ooO");
}

static void test_no_tail_reaches_back_over_a_gap(void **state)
{
	struct world *w = *state;

	append(w, OWN)->is_behind_gap = true;
	told(w, OWN, "u1");
	assert_int_equal(promote(w), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_only_rows_of_the_tail_are_lost),
		TEST(test_positions_are_found_again_from_deltas),
		TEST(test_a_row_that_was_written_since_is_not),
		TEST(test_a_change_meets_the_version_that_it_has_not_seen),
		TEST(test_our_own_write_makes_no_row_newer),
		TEST(test_half_a_transaction_is_not_brought_back),
		TEST(test_a_truncate_takes_all_rows),
		TEST(test_deletes_of_long_ago_are_not_repeated),
		TEST(test_a_tail_that_is_forgotten_is_an_older_copy),
		TEST(test_no_tail_reaches_back_over_a_gap),
	};

	return cmocka_run_group_tests_name("task.tail", tests, NULL, NULL);
}
