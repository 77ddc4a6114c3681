/* Dead letters, one rule each: west is connection 1, east 2. */
#include <string.h>

#include "cluster/core/ledger/dead_letter/last.h"
#include "cluster/core/ledger/dead_letter/recovered.h"
#include "cluster/core/ledger/internal.h"
#include "cluster/core/ledger/resync/resync.h"
#include "commands.h"
#include "ledger_pair.h"
#include "proto/level.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

static struct ledger_place place(uint32_t sync_id, uint64_t index,
				 uint32_t ordinal, struct value_buf *key)
{
	struct rig_row w = row(0);
	struct value_buf change = {0};
	struct change c;

	rig_encode(&change, CHANGE_PUT, 1, &w);
	assert_int_equal(change_decode(value_buf_view(&change), &c), 0);
	key->len = 0;
	value_buf_put(key, c.key.data, c.key.len);
	value_buf_free(&change);
	return (struct ledger_place){
		.connection_id = EAST,
		.table_id = sync_id == RIG_PAIR ? 1 : 2,
		.key = {key->data, key->len},
		.index = index,
		.ordinal = ordinal,
	};
}

static enum ledger_parking parking(struct rig *r, uint32_t sync_id,
				   uint64_t index, uint32_t ordinal)
{
	struct value_buf key = {0};
	struct ledger_place p = place(sync_id, index, ordinal, &key);
	enum ledger_parking out = ledger_parking(&r->kv, &p);

	value_buf_free(&key);
	return out;
}

/* What is written at this place, as the last of so many changes: its uid. */
static int64_t replayed(struct rig *r, uint64_t index, unsigned n)
{
	struct value_buf key = {0}, list = {0};
	struct ledger_place p = place(RIG_COPY, index, 0, &key);
	struct rig_row got = {0};
	struct change c;
	bool has_note;

	ledger_replay(&r->kv, &p, &list);
	struct value_reader in = value_reader(value_buf_view(&list));
	for (; in.at != in.end; n--) {
		assert_int_equal(change_decode(value_read_bytes(&in), &c), 0);
		rig_decode(&c, &got, &has_note);
	}
	assert_int_equal(n, 0);
	value_buf_free(&key);
	value_buf_free(&list);
	return got.uid;
}

struct told {
	uint64_t index;
	uint32_t sync_id, ordinal;
	enum change_op op;
	int32_t code; /* 0: it follows */
	uint64_t begun_index;
};

static bool tell(struct rig *r, const struct told *t, int64_t uid)
{
	uint32_t table_id = t->sync_id == RIG_PAIR ? 1 : 2;
	struct rig_row w = row(uid);
	Synod__Command__DeadLetter c;
	struct value_buf change = {0};

	rig_encode(&change, t->op ? t->op : CHANGE_PUT, table_id, &w);
	synod__command__dead_letter__init(&c);
	c.task_id = task_apply_id(t->sync_id, EAST);
	c.epoch = rig_epoch(r, c.task_id);
	c.begun_index = t->begun_index;
	c.index = t->index;
	c.ordinal = t->ordinal;
	c.change.data = change.data;
	c.change.len = change.len;
	c.code = t->code;
	bool is_taken = rig_take(r, COMMAND(DEAD_LETTER, dead_letter, &c));
	value_buf_free(&change);
	return is_taken;
}

static bool letter(struct rig *r, uint64_t index, uint32_t sync_id, int64_t uid,
		   int32_t code)
{
	return tell(r,
		    &(struct told){
			    .index = index, .sync_id = sync_id, .code = code},
		    uid);
}

static void passed(struct rig *r, uint32_t sync_id, uint64_t upto)
{
	struct ledger_world w = rig_world(r);

	ledger_checkpoint(&r->ledger, &w, task_apply_id(sync_id, EAST), upto);
	ledger_flush(&r->ledger, &r->kv);
}

/* A change of the one-way table; gives its entry. */
static uint64_t copy(struct rig *r, enum change_op op, int64_t uid)
{
	struct rig_row w = row(uid);
	struct change_writer batch;

	change_writer_init(&batch);
	change_begin(&batch, TXN_LOCAL, 100);
	rig_change(&batch, op, 2, &w);
	change_end(&batch);
	assert_true(rig_batch(r, WEST, &batch));
	change_writer_free(&batch);
	return r->index;
}

/* Records of that kind. */
static size_t count(struct rig *r, char kind)
{
	uint8_t from[LIMIT_KEY_BYTES] = {(uint8_t)kind};
	struct bytes at = {from, 1}, found, v;
	size_t n = 0;

	while (r->kv.seek(r->kv.ctx, at, n > 0, &found, &v) &&
	       found.data[0] == (uint8_t)kind) {
		memcpy(from, found.data, found.len);
		at.len = found.len;
		n++;
	}
	return n;
}

/* Refused at its entry and replayed, with a later change in between that the
 * target has not reached. Gives the place of the replay. */
static uint64_t replay_early(struct rig *r, uint64_t *later)
{
	uint64_t i = copy(r, CHANGE_PUT, 7);

	assert_true(letter(r, i, RIG_COPY, 7, ERR_DATA));
	*later = copy(r, CHANGE_PUT, 8);
	assert_true(release(r, 1, true));
	return r->index;
}

/* -- two-way rows ---------------------------------------------------------- */
static void test_letter_parked_row_counts_as_not_seen(void **state)
{
	struct rig *r = *state;
	struct ledger_letter l;
	uint64_t i = put(r, WEST, 7, 100);

	assert_true(letter(r, i, RIG_PAIR, 7, ERR_DATA));
	assert_false(letter(r, i, RIG_PAIR, 7, ERR_DATA)); /* once */
	echo(r, EAST, i);
	assert_int_equal(figures(r).n_rows, 1);
	assert_true(ledger_next_letter(&r->kv, 0, &l));
	assert_int_equal(l.code, ERR_DATA);
	assert_int_equal(ledger_parked(&r->kv, EAST, 1, l.key), l.id);
	put(r, EAST, 8, 200); /* it never had 7 */
	assert_int_equal(figures(r).n_conflicts, 1);

	assert_true(release(r, l.id, true));
	assert_int_equal(sent(r, r->index, EAST), 8);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(figures(r).n_parked_keys, 0);
	assert_false(release(r, l.id, true));
	echo(r, EAST, r->index - 1);
}

/* West's cascade removed the row, and east had no copy when that was checked.
 */
static void test_a_replay_is_checked_for_earlier_cascades(void **state)
{
	struct rig *r = *state;
	struct ledger_review checked = {0}, next = {0};

	erase(r, EAST, 100);
	assert_true(letter(r, put(r, WEST, 7, 200), RIG_PAIR, 7, ERR_DATA));
	echo_all(r);
	assert_true(ledger_review_is_due(&r->kv, r->pair, &next, &checked));
	assert_false(ledger_review_is_due(&r->kv, r->pair, &checked, &next));

	assert_true(release(r, 1, true));
	assert_int_equal(cascade_risk_of(&r->kv, 1).replayed, r->index);
	assert_true(ledger_review_is_due(&r->kv, r->pair, &checked, &next));
	assert_false(ledger_review_is_due(&r->kv, r->pair, &next, &checked));
}

/* East could not take the table any more: it gets what the row is by now. */
static void test_letter_of_a_paused_table_goes_when_it_goes_on(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	rig_pause(r, 1, true);
	assert_true(letter(r, i, RIG_PAIR, 7, ERR_SCHEMA));
	echo(r, EAST, i);
	assert_int_equal(sent(r, put(r, WEST, 8, 200), EAST), -1);
	rig_tidy(r);
	assert_int_equal(figures(r).n_letters, 1);
	rig_pause(r, 1, false);
	rig_tidy(r);
	assert_int_equal(sent(r, r->index, EAST), 8);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(figures(r).n_parked_keys, 0);
	echo(r, EAST, r->index);
	assert_int_equal(figures(r).n_rows, 0);
}

/* The task had not heard of it yet. */
static void test_letter_of_a_table_that_went_on_goes_at_once(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	rig_pause(r, 1, true);
	rig_pause(r, 1, false);
	rig_tidy(r);
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_true(letter(r, i, RIG_PAIR, 7, ERR_SCHEMA));
	rig_tidy(r);
	assert_int_equal(sent(r, r->index, EAST), 7);
	assert_int_equal(figures(r).n_letters, 0);
	echo(r, EAST, r->index);
	rig_tidy(r);
	assert_int_equal(figures(r).n_rows, 0);
}

static void test_letter_follower_of_no_chain_is_refused(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	assert_false(letter(r, i, RIG_PAIR, 7, 0));
	assert_int_equal(figures(r).n_letters, 0);
}

/* The answer to its letter may come behind the end of the chain. */
static void test_letter_stays_taken_until_its_target_has_passed(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	assert_true(letter(r, i, RIG_PAIR, 7, ERR_DATA));
	assert_true(release(r, 1, true));
	uint64_t end = r->index;
	assert_int_equal(parking(r, RIG_PAIR, i, 0), PARKING_TAKEN);
	assert_int_equal(parking(r, RIG_PAIR, end, 0), PARKING_NONE);
	assert_false(letter(r, i, RIG_PAIR, 7, ERR_DATA));  /* late */
	assert_true(letter(r, end, RIG_PAIR, 7, ERR_DATA)); /* a new one */
	passed(r, RIG_PAIR, end - 1);
	assert_int_equal(parking(r, RIG_PAIR, i, 0), PARKING_TAKEN);
	passed(r, RIG_PAIR, end);
	assert_int_equal(parking(r, RIG_PAIR, i, 0), PARKING_WAITS);
	assert_int_equal(figures(r).n_letters, 1);
	assert_int_equal(figures(r).n_parked_keys, 1);
	assert_int_equal(figures(r).n_replays, 0);
}

/* -- one-way rows ---------------------------------------------------------- */
static void test_letter_replay_keeps_its_place_for_what_is_behind(void **state)
{
	struct rig *r = *state;
	uint64_t later, at = replay_early(r, &later);

	assert_int_equal(sent(r, at, EAST), 7);
	assert_int_equal(figures(r).n_letters, 1);
	assert_int_equal(parking(r, RIG_COPY, later, 0), PARKING_WAITS);
	assert_int_equal(parking(r, RIG_COPY, at, 0), PARKING_REPLAY);
	assert_int_equal(parking(r, RIG_COPY, at + 1, 0), PARKING_NONE);
	assert_int_equal(replayed(r, at, 1), 7);
	assert_true(letter(r, later, RIG_COPY, 8, 0));
	assert_int_equal(parking(r, RIG_COPY, later, 0), PARKING_TAKEN);
	assert_int_equal(replayed(r, at, 1), 8);
	/* Behind it nothing waits. */
	uint64_t k = copy(r, CHANGE_PUT, 9);
	assert_false(letter(r, k, RIG_COPY, 9, 0));
	passed(r, RIG_COPY, at - 1);
	assert_int_equal(figures(r).n_letters, 2);
	passed(r, RIG_COPY, at);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(figures(r).n_parked_keys, 0);
	assert_int_equal(count(r, 'k') + count(r, 'u') + count(r, 'q'), 0);
}

static void test_letter_on_its_way_is_let_alone(void **state)
{
	struct rig *r = *state;
	uint64_t later, at = replay_early(r, &later);

	assert_false(release(r, 1, true));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_false(release(r, 1, false));
	assert_int_equal(parking(r, RIG_COPY, at, 0), PARKING_REPLAY);
	assert_int_equal(figures(r).n_replays, 1);
}

static void test_letter_of_a_replay_begins_a_chain_behind_it(void **state)
{
	struct rig *r = *state;
	uint64_t later, at = replay_early(r, &later);

	assert_true(letter(r, later, RIG_COPY, 8, 0));
	assert_true(letter(r, at, RIG_COPY, 8, ERR_DATA));
	assert_int_equal(parking(r, RIG_COPY, at, 0), PARKING_TAKEN);
	uint64_t k = copy(r, CHANGE_PUT, 9);
	assert_int_equal(parking(r, RIG_COPY, k, 0), PARKING_WAITS);
	assert_true(letter(r, k, RIG_COPY, 9, 0));
	assert_int_equal(replayed(r, at, 1), 8); /* not what is behind it */
	passed(r, RIG_COPY, at);
	assert_int_equal(figures(r).n_letters, 2);
	assert_int_equal(figures(r).n_parked_keys, 1);
	assert_int_equal(parking(r, RIG_COPY, k, 0), PARKING_TAKEN);
	assert_int_equal(parking(r, RIG_COPY, k + 1, 0), PARKING_WAITS);
	assert_true(release(r, 3, true));
	assert_int_equal(replayed(r, r->index, 1), 9);
	passed(r, RIG_COPY, r->index);
	assert_int_equal(figures(r).n_letters, 0);
}

static void test_letter_of_a_replay_survives_a_recovery(void **state)
{
	const struct recovered_spec spec = {.read_once = catalog_bit(WEST)};
	struct rig *r = *state;
	uint64_t later, at = replay_early(r, &later);

	assert_true(letter(r, later, RIG_COPY, 8, 0));
	assert_true(letter(r, at, RIG_COPY, 8, ERR_DATA));
	const struct ledger_world w = rig_world(r);

	assert_int_equal(recovered_prune_letters(&r->ledger, &w, &spec), 2);
	ledger_flush(&r->ledger, &r->kv);
	assert_int_equal(figures(r).n_letters, 1);
	assert_true(release(r, 3, true));
	assert_int_equal(replayed(r, r->index, 1), 8);
}

/* The second row of an entry is refused first, then the one in front of it. */
static void test_letter_in_front_comes_first(void **state)
{
	struct rig *r = *state;
	uint64_t i = copy(r, CHANGE_PUT, 7), k = copy(r, CHANGE_PUT, 8);

	assert_true(letter(r, k, RIG_COPY, 8, ERR_DATA));
	assert_true(letter(r, i, RIG_COPY, 7, ERR_DATA));
	assert_true(release(r, 1, true));
	assert_int_equal(replayed(r, r->index, 1), 8);
}

static void test_letter_chain_comes_to_one_row(void **state)
{
	struct rig *r = *state;
	struct told t = {.sync_id = RIG_COPY, .code = ERR_DATA};
	const enum change_op ops[] = {CHANGE_PUT, CHANGE_PUT, CHANGE_PATCH,
				      CHANGE_PATCH};

	for (size_t i = 0; i < 4; i++) {
		t.index = copy(r, ops[i], 7 + (int64_t)i);
		t.op = ops[i];
		assert_true(tell(r, &t, 7 + (int64_t)i));
		t.code = 0;
	}
	assert_true(release(r, 1, true));
	assert_int_equal(replayed(r, r->index, 1), 10);
	struct change c;
	assert_int_equal(rig_delivered(r, r->index, EAST, 1, &c), 1);
	assert_int_equal(c.op, CHANGE_PUT); /* whole again */
}

static void test_letter_in_front_of_a_truncate_is_over(void **state)
{
	struct rig *r = *state;
	uint64_t i = copy(r, CHANGE_PUT, 7);

	copy(r, CHANGE_TRUNCATE, 0);
	assert_true(letter(r, i, RIG_COPY, 7, ERR_DATA));
	assert_true(release(r, 1, true));
	assert_int_equal(sent(r, r->index, EAST), -1);
	assert_int_equal(figures(r).n_letters, 0);
	uint64_t k = copy(r, CHANGE_PUT, 8);
	assert_true(letter(r, k, RIG_COPY, 8, ERR_DATA));
	assert_true(release(r, 2, true));
	assert_int_equal(sent(r, r->index, EAST), 8);
}

static void test_letter_discarded_leaves_the_key_free(void **state)
{
	struct rig *r = *state;
	uint64_t i = copy(r, CHANGE_PUT, 7), k = copy(r, CHANGE_PUT, 8);

	assert_true(letter(r, i, RIG_COPY, 7, ERR_DATA));
	assert_true(release(r, 1, false));
	assert_int_equal(figures(r).n_parked_keys, 0);
	assert_int_equal(parking(r, RIG_COPY, i, 0), PARKING_TAKEN);
	assert_int_equal(parking(r, RIG_COPY, k, 0), PARKING_NONE);
	passed(r, RIG_COPY, r->index);
	assert_int_equal(count(r, 'k') + count(r, 'u'), 0);
}

/* -- rows that are looked up ----------------------------------------------- */
/* The next entry has the row as it was found. */
static bool is_repeated(struct rig *r, enum change_op op, int64_t uid)
{
	struct value_buf key = {0}, found = {0};
	const struct ledger_place p = place(RIG_COPY, r->index + 1, 0, &key);
	struct rig_row w = row(uid);
	struct change c;

	rig_encode(&found, op, 2, &w);
	assert_int_equal(change_decode(value_buf_view(&found), &c), 0);
	const bool is = ledger_last_is_repeated(&r->kv, &p, &c);

	value_buf_free(&key);
	value_buf_free(&found);
	return is;
}

static void follow(struct rig *r, enum change_op op, int64_t uid)
{
	const struct told t = {
		.index = copy(r, op, uid), .sync_id = RIG_COPY, .op = op};

	assert_true(tell(r, &t, uid));
}

static void test_letter_is_repeated_by_its_last_state_alone(void **state)
{
	struct rig *r = *state;

	assert_false(is_repeated(r, CHANGE_READ, 7));
	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_EXISTS));
	assert_true(is_repeated(r, CHANGE_READ, 7));
	assert_false(is_repeated(r, CHANGE_READ, 8));
	assert_false(is_repeated(r, CHANGE_ABSENT, 7));

	follow(r, CHANGE_PUT, 8);
	assert_false(is_repeated(r, CHANGE_READ, 7));
	assert_true(is_repeated(r, CHANGE_READ, 8));

	follow(r, CHANGE_DELETE, 8);
	assert_false(is_repeated(r, CHANGE_READ, 8));
	assert_true(is_repeated(r, CHANGE_ABSENT, 8));
}

static void test_letter_that_is_over_is_not_repeated(void **state)
{
	struct rig *r = *state;

	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_EXISTS));
	assert_true(release(r, 1, false));
	assert_false(is_repeated(r, CHANGE_READ, 7));

	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_EXISTS));
	copy(r, CHANGE_TRUNCATE, 0);
	assert_false(is_repeated(r, CHANGE_READ, 7));
}

/* A copy that was made anew may take what it refused. */
static void test_letter_for_a_person_is_followed_once(void **state)
{
	struct rig *r = *state;

	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_DATA));
	assert_false(is_repeated(r, CHANGE_READ, 7));

	follow(r, CHANGE_READ, 7);
	assert_true(is_repeated(r, CHANGE_READ, 7));
}

/* -- a target of events ---------------------------------------------------- */
/* It has refused 7; 8, 9 and 10 wait behind that: letters 1 to 4. */
static void refuse_event(struct rig *r)
{
	Synod__Definition__Side **sides = r->copy->tables[0]->sides;

	sides[0]->origin =
		arena_alloc(&r->declare.arena, sizeof *sides[0]->origin);
	synod__definition__origin__init(sides[0]->origin);
	sides[1]->wants_history = true;
	pair_declare(r);
	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_DATA));
	for (int64_t uid = 8; uid <= 10; uid++)
		follow(r, CHANGE_PUT, uid);
}

static void test_letter_that_is_discarded_is_not_in_the_rest(void **state)
{
	struct rig *r = *state;
	Synod__Command__Letters c;

	refuse_event(r);
	synod__command__letters__init(&c);
	c.ids = (uint64_t[]){1, 4};
	c.n_ids = 2;

	assert_true(rig_take(r, COMMAND(LETTERS, letters, &c)));

	assert_int_equal(figures(r).n_letters, 2);
	assert_int_equal(replayed(r, r->index, 1), 9);
	passed(r, RIG_COPY, r->index);
	assert_int_equal(count(r, 'k') + count(r, 'q') + count(r, 'u'), 0);
}

static void test_letter_that_is_the_last_takes_all_along(void **state)
{
	struct rig *r = *state;

	refuse_event(r);

	assert_true(release(r, 4, false));

	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(parking(r, RIG_COPY, r->index, 0), PARKING_NONE);
}

/* -- which letters count --------------------------------------------------- */
static void test_letter_of_what_was_passed_comes_too_late(void **state)
{
	struct rig *r = *state;
	Synod__Command__Checkpoint c = SYNOD__COMMAND__CHECKPOINT__INIT;
	uint64_t i = copy(r, CHANGE_PUT, 7), k = copy(r, CHANGE_PUT, 8);

	c.task_id = task_apply_id(RIG_COPY, EAST);
	c.epoch = rig_epoch(r, c.task_id);
	c.applied = c.upto = i;
	assert_true(tasks_take_checkpoint(&r->tasks, &r->kv, k, &c));
	assert_false(letter(r, i, RIG_COPY, 7, ERR_DATA));
	assert_true(letter(r, k, RIG_COPY, 8, ERR_DATA));
}

static void test_letter_of_who_had_the_task_before_is_void(void **state)
{
	struct rig *r = *state;
	Synod__Command__Checkpoint c = SYNOD__COMMAND__CHECKPOINT__INIT;
	struct told t = {.index = copy(r, CHANGE_PUT, 7),
			 .sync_id = RIG_COPY,
			 .code = ERR_DATA};

	c.task_id = task_apply_id(RIG_COPY, EAST);
	c.epoch = rig_epoch(r, c.task_id);
	c.is_begin = true;
	assert_true(tasks_take_checkpoint(&r->tasks, &r->kv, 100, &c));
	assert_false(tell(r, &t, 7));
	t.begun_index = 100;
	assert_true(tell(r, &t, 7));
}

static void test_letter_bytes_are_bounded(void **state)
{
	struct rig *r = *state;
	uint64_t i = copy(r, CHANGE_PUT, 7);
	uint64_t *bytes = &r->ledger.memory->counts.letter_bytes;

	*bytes = LIMIT_LETTERS_BYTES - 1;
	assert_false(letter(r, i, RIG_COPY, 7, ERR_DATA));
	*bytes = 0;
	assert_true(letter(r, i, RIG_COPY, 7, ERR_DATA));
	assert_true(*bytes > 0);
	rig_reload(r);
	assert_true(release(r, 1, false));
	assert_int_equal(r->ledger.memory->counts.letter_bytes, 0);
}

/* Pretends that other dead letters take this multiple of the limit. */
static void fill_queue(struct rig *r, uint64_t factor)
{
	r->ledger.memory->counts.letter_bytes += factor * LIMIT_LETTERS_BYTES;
}

static void test_letter_joins_its_chain_in_a_full_queue(void **state)
{
	struct rig *r = *state;
	const uint64_t first = copy(r, CHANGE_PUT, 7);
	const uint64_t second = copy(r, CHANGE_PUT, 8);
	const uint64_t third = copy(r, CHANGE_PUT, 9);

	assert_true(letter(r, first, RIG_COPY, 7, ERR_DATA));
	fill_queue(r, 1);
	r->level = LEVEL_DLQ_RESERVE - 1;
	assert_false(letter(r, second, RIG_COPY, 8, 0));
	r->level = LEVEL_DLQ_RESERVE;
	assert_true(letter(r, second, RIG_COPY, 8, 0));
	fill_queue(r, LIMIT_LETTERS_RESERVE_FACTOR - 1);
	assert_false(letter(r, third, RIG_COPY, 9, 0));
}

static void test_letter_of_a_replay_always_fits(void **state)
{
	struct rig *r = *state;

	assert_true(letter(r, copy(r, CHANGE_PUT, 7), RIG_COPY, 7, ERR_DATA));
	fill_queue(r, LIMIT_LETTERS_RESERVE_FACTOR);
	assert_true(release(r, 1, true));
	assert_true(letter(r, r->index, RIG_COPY, 7, ERR_DATA));
}

static void test_letter_of_a_bidirectional_replay_always_fits(void **state)
{
	struct rig *r = *state;

	assert_true(letter(r, put(r, WEST, 7, 100), RIG_PAIR, 7, ERR_DATA));
	fill_queue(r, LIMIT_LETTERS_RESERVE_FACTOR);
	assert_true(release(r, 1, true));
	assert_true(letter(r, r->index, RIG_PAIR, 7, ERR_DATA));
}

static void test_letter_of_a_new_row_does_not_fit_after_a_discard(void **state)
{
	struct rig *r = *state;
	const uint64_t first = copy(r, CHANGE_PUT, 7);
	const uint64_t second = copy(r, CHANGE_PUT, 8);

	assert_true(letter(r, first, RIG_COPY, 7, ERR_DATA));
	fill_queue(r, 1);
	assert_true(release(r, 1, false));
	assert_false(letter(r, second, RIG_COPY, 8, ERR_DATA));
}

/* -- what is declared ------------------------------------------------------ */
static void test_letter_goes_with_its_sync(void **state)
{
	struct rig *r = *state;
	uint64_t i = put(r, WEST, 7, 100);

	assert_true(letter(r, i, RIG_PAIR, 7, ERR_DATA));
	r->declare.d.syncs[0] = r->declare.d.syncs[1]; /* only the copy */
	r->declare.d.n_syncs = 1;
	pair_declare(r);
	assert_int_equal(figures(r).n_rows, 0);
	assert_int_equal(figures(r).n_letters, 0);
	assert_int_equal(figures(r).n_parked_keys, 0);
}

static void test_letter_on_its_way_goes_with_its_table(void **state)
{
	struct rig *r = *state;
	uint64_t later;

	replay_early(r, &later);
	copy(r, CHANGE_TRUNCATE, 0);
	assert_int_equal(count(r, 'a'), 1);
	r->declare.d.n_syncs = 1; /* only the pair */
	pair_declare(r);
	assert_int_equal(figures(r).n_replays, 0);
	assert_int_equal(figures(r).n_parked_keys, 0);
	assert_int_equal(count(r, 'k') + count(r, 'u') + count(r, 'q') +
				 count(r, 'a'),
			 0);
	passed(r, RIG_COPY, r->index);
}

#define LETTER_TEST(f) \
	cmocka_unit_test_setup_teardown(f, pair_setup, pair_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		LETTER_TEST(test_letter_parked_row_counts_as_not_seen),
		LETTER_TEST(test_a_replay_is_checked_for_earlier_cascades),
		LETTER_TEST(test_letter_of_a_paused_table_goes_when_it_goes_on),
		LETTER_TEST(test_letter_of_a_table_that_went_on_goes_at_once),
		LETTER_TEST(test_letter_follower_of_no_chain_is_refused),
		LETTER_TEST(
			test_letter_stays_taken_until_its_target_has_passed),
		LETTER_TEST(
			test_letter_replay_keeps_its_place_for_what_is_behind),
		LETTER_TEST(test_letter_on_its_way_is_let_alone),
		LETTER_TEST(test_letter_of_a_replay_begins_a_chain_behind_it),
		LETTER_TEST(test_letter_of_a_replay_survives_a_recovery),
		LETTER_TEST(test_letter_in_front_comes_first),
		LETTER_TEST(test_letter_chain_comes_to_one_row),
		LETTER_TEST(test_letter_in_front_of_a_truncate_is_over),
		LETTER_TEST(test_letter_discarded_leaves_the_key_free),
		LETTER_TEST(test_letter_is_repeated_by_its_last_state_alone),
		LETTER_TEST(test_letter_that_is_over_is_not_repeated),
		LETTER_TEST(test_letter_for_a_person_is_followed_once),
		LETTER_TEST(test_letter_that_is_discarded_is_not_in_the_rest),
		LETTER_TEST(test_letter_that_is_the_last_takes_all_along),
		LETTER_TEST(test_letter_of_what_was_passed_comes_too_late),
		LETTER_TEST(test_letter_of_who_had_the_task_before_is_void),
		LETTER_TEST(test_letter_bytes_are_bounded),
		LETTER_TEST(test_letter_joins_its_chain_in_a_full_queue),
		LETTER_TEST(test_letter_of_a_replay_always_fits),
		LETTER_TEST(test_letter_of_a_bidirectional_replay_always_fits),
		LETTER_TEST(
			test_letter_of_a_new_row_does_not_fit_after_a_discard),
		LETTER_TEST(test_letter_goes_with_its_sync),
		LETTER_TEST(test_letter_on_its_way_goes_with_its_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
