/* The rows of a table as of a time, from logs that the real ledger decided. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/phrase.h"
#include "base/rng.h"
#include "cluster/core/delivery/outcome_archive.h"
#include "history_rig.h"
#include "proto/codec.h"
#include "proto/definition_types.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

/* The numbers in "?N". */
_Static_assert(HISTORY_NO_VALUE == 1 && HISTORY_NO_CONTENT == 2 &&
		       HISTORY_UNREADABLE == 3 && HISTORY_DIFFERING == 4 &&
		       HISTORY_CONCURRENT == 5 && HISTORY_UNCAPTURED == 6 &&
		       HISTORY_GROUPED == 7,
	       "as the cases spell them");

#define assert_as_of(r, time_s, rows) \
	assert_string_equal(rig_as_of(r, time_s), rows)

static void echo_last(struct rig *r, uint32_t source, int64_t now_s)
{
	char script[40];

	(void)snprintf(script, sizeof script, "echo=%" PRIu64, rig_last(r));
	rig_batch(r, source, now_s, script);
}

/* Loaded at time 5, with the rows 1=ab and 2=cd. */
static struct rig *loaded_at(uint32_t level, bool is_two_way)
{
	struct rig *r = rig_new_at(level, is_two_way);

	rig_batch(r, A, 4, "loading load@4 read:1:ab");
	rig_batch(r, A, 5, "load@5 read:2:cd");
	if (is_two_way)
		echo_last(r, B, 5);
	return r;
}

static struct rig *loaded(bool is_two_way)
{
	return loaded_at(LEVEL_NOW, is_two_way);
}

/* Moves the floor past everything, as a busy cluster does. */
static void pass_floor(struct rig *r)
{
	Synod__Command__Assign assign;
	Synod__Command__Checkpoint checkpoint =
		SYNOD__COMMAND__CHECKPOINT__INIT;
	const Synod__Command__Append append = SYNOD__COMMAND__APPEND__INIT;

	synod__command__assign__init(&assign);
	assign.task_id = checkpoint.task_id = task_apply_id(SYNC, B);
	assign.node_id = 1;
	rig_give(r, &assign.base);
	checkpoint.epoch = rig_last(r);
	for (int i = 0; i < CONTROL_SLACK; i++)
		rig_give(r, &append.base);
	checkpoint.upto = checkpoint.applied = rig_last(r);
	checkpoint.time_us = r->now_s * 1000000;
	rig_give(r, &checkpoint.base);
	assert_int_equal(control_floor(&r->m->kv), checkpoint.epoch);
}

/* -- time ------------------------------------------------------------------ */
static void test_commit_times_count_and_not_the_log(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 90, "@10 put:1:xb @20 put:1:yb put:3:ef @30 del:2");
	assert_as_of(r, 9, "1=ab 2=cd 3=-");
	assert_as_of(r, 10, "1=xb 2=cd 3=-");
	assert_as_of(r, 25, "2=cd");
	assert_as_of(r, 30, "");
	r->wants_all = true;
	assert_as_of(r, 25, "1=yb 2=cd 3=ef");
	rig_free(r);
}

static void test_a_transaction_in_segments_counts_as_one(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 11, "@10 put:1:xb cut");
	const struct history_point middle = {.index = rig_last(r)};

	assert_contains(rig_as_of(r, 50), "still being captured");
	rig_batch(r, A, 12, "@10 put:2:yd");
	assert_string_equal(rig_rows(r, middle), "1=ab 2=cd");
	assert_string_equal(
		rig_rows(r, (struct history_point){.index = rig_last(r)}), "");
	assert_as_of(r, 9, "1=ab 2=cd");
	assert_as_of(r, 10, "");
	rig_free(r);
}

static void test_a_group_around_the_time_is_not_split(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 31, "@30 ~10 put:1:xb ~30 put:2:yd");
	assert_as_of(r, 9, "1=ab 2=cd");
	assert_as_of(r, 20, "1=?7 2=cd");
	rig_free(r);
}

static void test_a_time_within_the_initial_load_is_refused(void **state)
{
	struct rig *r = rig_new(false);

	rig_batch(r, A, 4, "loading load@4 read:1:ab");
	assert_contains(rig_as_of(r, 4), "not complete yet");
	rig_batch(r, A, 5, "");
	assert_contains(rig_as_of(r, 4), "use a time from 1970-01-01T00:00:05");
	struct row_history *h =
		rig_scan(r, (struct history_point){.time_us = 9000000});

	assert_int_equal(history_summary(h)->earliest_us, 5000000);
	assert_true(history_summary(h)->is_complete);
	assert_true(history_summary(h)->unconfirmed == catalog_bit(A));
	history_close(h);
	rig_free(r);
}

/* -- kinds of changes ------------------------------------------------------ */
static void test_patches_and_key_changes_are_completed(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 11, "@10 patch:1:x_ @20 move:7:y_:1 @30 move:8:z_:7");
	rig_batch(r, A, 41, "@40 put:8:qq");
	assert_as_of(r, 15, "1=xb 7=- 8=-");
	assert_as_of(r, 25, "7=yb 8=-");
	assert_as_of(r, 35, "8=zb");
	rig_free(r);
}

static void test_truncate_changes_every_row(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 31, "@10 truncate put:2:xx @20 truncate @30 put:1:yy");
	assert_as_of(r, 9, "1=ab 2=cd");
	assert_as_of(r, 15, "1=- 2=xx");
	assert_as_of(r, 25, "1=-");
	rig_free(r);
}

static void test_an_unreadable_row_is_unknown(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 21, "@10 unread:1 @20 put:1:xx");
	assert_as_of(r, 9, "1=ab");
	assert_as_of(r, 15, "1=?3");
	rig_free(r);
}

static void test_outcomes_and_large_values_outlast_the_floor(void **state)
{
	struct rig *r = loaded(false);
	Synod__Command__Tidy tidy = SYNOD__COMMAND__TIDY__INIT;
	struct outcome_archive archive;

	rig_batch(r, A, 11, "@10 large put:1:xy");
	rig_batch(r, A, 12, "stale @11 put:1:zz");
	const uint64_t stale = rig_last(r);

	rig_batch(r, A, 21, "@20 put:1:qq");
	pass_floor(r);
	assert_int_equal(ledger_read_outcome(&r->m->kv, stale).len, 0);
	assert_int_equal(r->m->control.depot.n, 0);
	assert_as_of(r, 15, "1=xy");
	r->first = stale - 1;
	assert_as_of(r, 15, "1=?2");
	tidy.trims_archive = true;
	rig_give(r, &tidy.base);
	assert_true(outcome_archive_get(&r->m->kv, &archive));
	assert_int_equal(archive.floor, stale);
	assert_int_equal(archive.bytes, 0);
	rig_free(r);
}

/* -- what the log lacks ---------------------------------------------------- */
static void test_rows_of_spans_are_known_only_by_their_changes(void **state)
{
	struct rig *r = rig_new(false);

	rig_batch(r, A, 5, "load@5 span");
	rig_batch(r, A, 11, "@10 put:1:ab patch:6:a_ patch:7:a_");
	rig_batch(r, A, 21,
		  "@20 put:1:xx put:2:xx ins:3:xx upd:4:xy:ay del:5 "
		  "patch:6:x_ put:7:xx patch:8:x_");
	assert_as_of(r, 15, "1=ab 2=?0 3=- 4=ay 5=?0 6=a_ 7=?1 8=?1");
	rig_batch(r, A, 31, "@30 truncate @40 put:2:zz");
	assert_contains(rig_as_of(r, 15), "the initial load bypassed it");
	assert_as_of(r, 35, "2=-");
	rig_free(r);
}

static void test_a_reload_completes_the_log(void **state)
{
	struct rig *r = rig_new(false);

	rig_batch(r, A, 5, "load@5 span");
	r->table->sides[0]->load++;
	rig_revise(r, 10);
	rig_batch(r, A, 11, "load@11 read:1:ab read:2:cd read:4:ef");
	rig_batch(r, A, 12, "@12 put:4:xx");
	rig_batch(r, A, 21, "@20 put:1:xx put:3:xx");
	assert_as_of(r, 15, "1=ab 3=-");
	assert_as_of(r, 7, "1=ab 3=- 4=?0");
	rig_free(r);
}

static void test_retention_limits_the_reach(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 11, "@10 put:1:xb");
	r->first = rig_last(r);
	rig_batch(r, A, 21, "@20 put:1:yb put:2:yd");
	rig_batch(r, A, 30, "healing");
	rig_batch(r, A, 40, "");
	assert_contains(rig_as_of(r, 10), "does not reach back that far");
	assert_as_of(r, 15, "1=xb 2=?0");
	/* Only the positions, which are deltas, show this gap. */
	assert_contains(rig_as_of(r, 35), "may have been missed");
	r->wants_all = true;
	assert_contains(rig_as_of(r, 15), "retention has removed");
	rig_free(r);
}

static void test_a_lost_position_hides_its_period(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 11, "@10 put:3:ef");
	rig_batch(r, A, 30, "gap healing");
	assert_contains(rig_as_of(r, 9), "not complete yet");
	rig_batch(r, A, 40, "heal@40 read:1:xx absent:2 read:4:gh");
	rig_batch(r, A, 51, "@50 put:1:yy");
	assert_as_of(r, 9, "1=ab 2=cd 3=- 4=-");
	assert_contains(rig_as_of(r, 20),
			"before 1970-01-01T00:00:10.000000Z or from "
			"1970-01-01T00:00:40.000000Z on");
	assert_as_of(r, 45, "1=xx");
	rig_free(r);
}

static void test_a_gap_without_resynchronization_voids_older_rows(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 30, "gap");
	rig_batch(r, A, 51, "@50 put:1:yy put:3:yy");
	assert_as_of(r, 45, "1=?0 3=?0");
	rig_free(r);
}

static void test_a_pause_hides_its_period(void **state)
{
	struct rig *r = loaded_at(LEVEL_COMPLETE_LOG - 1, false);

	rig_batch(r, A, 11, "@10 put:3:ef");
	rig_pause(r, 20, true);
	rig_batch(r, A, 21, "healing");
	rig_pause(r, 30, false);
	rig_batch(r, A, 40, "heal@40 read:1:xx");
	assert_as_of(r, 9, "1=ab 3=-");
	assert_contains(rig_as_of(r, 25), "it was paused");
	assert_as_of(r, 40, "");
	rig_free(r);
}

static void test_a_held_table_has_no_gap(void **state)
{
	struct rig *r = loaded(false);

	rig_pause(r, 20, true);
	rig_batch(r, A, 27, "@22 put:1:xb @26 put:1:yb");
	assert_as_of(r, 25, "1=xb");
	rig_pause(r, 30, false);
	assert_as_of(r, 25, "1=xb");
	rig_free(r);
}

static void test_an_echo_does_not_cover_a_held_table(void **state)
{
	struct rig *r = loaded(true);

	rig_pause(r, 6, true);
	rig_batch(r, A, 9, "@8 upd:2:qd:cd");
	echo_last(r, B, 9);
	rig_batch(r, A, 21, "@20 upd:2:xd:qd");
	rig_batch(r, B, 25, "@10 upd:2:yd:cd");
	assert_as_of(r, 15, "2=?5");
	rig_free(r);
}

static void test_a_read_that_differs_has_no_time(void **state)
{
	struct rig *r = loaded(false);

	rig_batch(r, A, 40, "heal@40 read:1:xx read:2:cd");
	assert_as_of(r, 20, "1=?6");
	rig_free(r);
}

/* -- revisions ------------------------------------------------------------- */
static void test_fields_come_and_go(void **state)
{
	struct rig *r = loaded(false);

	declare_field(&r->d, r->table, "more");
	rig_revise(r, 10);
	rig_batch(r, A, 21, "@20 put:1:xyz");
	assert_as_of(r, 7, "1=ab.");
	assert_as_of(r, 15, "1=ab0");
	r->table->fields[2]->is_retired = true;
	for (size_t i = 0; i < r->table->n_sides; i++)
		r->table->sides[i]->columns[2] = command_text("");
	rig_revise(r, 30);
	assert_as_of(r, 15, "1=a.0");
	rig_free(r);
}

/* The source adds a column at time 10. initial: one letter; NULL: unknown. */
static void add_column(struct rig *r, const char *name, const char *initial)
{
	Synod__Definition__Column *c = arena_alloc(&r->d.arena, sizeof *c);
	Synod__Definition__Side *source = r->table->sides[0];
	struct value_buf buf = {0};

	declare_field(&r->d, r->table, name);
	synod__definition__column__init(c);
	c->name = command_text(name);
	c->field = (uint32_t)r->table->n_fields;
	if (initial)
		value_write(&buf,
			    &(struct value){VALUE_SET, VALUE_TEXT,
					    .bytes = bytes_of_text(initial)});
	c->initial = codec_lend(value_buf_end(&buf, &r->d.arena));
	source->altered = arena_copy(&r->d.arena, &c, sizeof(void *));
	source->n_altered = 1;
	rig_revise(r, 10);
}

static void test_older_rows_have_the_initial_value(void **state)
{
	struct rig *r = loaded(false);

	add_column(r, "more", "e");
	rig_batch(r, A, 21, "@20 put:1:xyz del:2");
	assert_as_of(r, 15, "1=abe 2=cde");
	/* The list of revisions no longer reaches back to the ALTER. */
	for (int i = 0; i <= LIMIT_REVISIONS; i++)
		rig_revise(r, 30);
	assert_as_of(r, 15, "1=abe 2=cde");
	assert_as_of(r, 7, "1=ab. 2=cd.");
	rig_free(r);
}

static void test_a_column_is_older_than_a_late_revision(void **state)
{
	struct rig *r = loaded(false);

	add_column(r, "more", "e");
	rig_batch(r, A, 11, "@6 put:1:abf @8 put:1:abz put:2:cdz");
	assert_as_of(r, 7, "1=abf 2=cde");
	rig_free(r);
}

static void test_an_unknown_initial_value_needs_the_backfill(void **state)
{
	struct rig *r = loaded(false);

	add_column(r, "more", NULL);
	rig_batch(r, A, 12, "backfill@12 patch:1:__e patch:3:__e");
	rig_batch(r, A, 21, "@20 del:1 del:2");
	assert_as_of(r, 11, "1=abe 2=?1");
	assert_as_of(r, 15, "1=abe 2=?1");
	rig_free(r);
}

static void test_a_replaced_column_inherits_no_values(void **state)
{
	struct rig *r = loaded(false);

	r->table->fields[2]->is_retired = true;
	for (size_t i = 0; i < r->table->n_sides; i++)
		r->table->sides[i]->columns[2] = command_text("");
	add_column(r, "note", "e");
	rig_batch(r, A, 21, "@20 del:1");
	assert_as_of(r, 15, "1=a.e");
	rig_free(r);
}

/* Before level 5, a default caused no reload if the only target was a broker.
 */
static void test_a_new_column_of_events_is_not_taken_for_null(void **state)
{
	struct rig *r = loaded(false);

	r->table->sides[1]->keeps_no_rows = true;
	declare_field(&r->d, r->table, "more");
	rig_revise(r, 10);
	rig_batch(r, A, 21, "@20 del:1");
	assert_as_of(r, 15, "1=?1");
	rig_free(r);
}

static void test_a_table_is_followed_to_its_new_id(void **state)
{
	struct rig *r = rig_new(false);
	Synod__Definition__Sync *sync = r->d.d.syncs[0];

	rig_batch(r, A, 5, "load@5 read:1:a7 read:2:c8");
	rig_batch(r, A, 11, "@10 put:1:x7");
	sync->n_tables = 0;
	r->table = declare_table(&r->d, sync, 2, "t");
	declare_field(&r->d, r->table, "extra");
	declare_field(&r->d, r->table, "note")->type = VALUE_INT64;
	rig_revise(r, 20);
	rig_batch(r, A, 25, "load@25 read:1:xe");
	rig_batch(r, A, 31, "@30 put:2:zz");
	assert_as_of(r, 9, "1=a.7 2=c.8");
	assert_contains(rig_as_of(r, 22), "loaded or compared again");
	assert_as_of(r, 27, "2=-");
	rig_free(r);
}

/* -- several sources ------------------------------------------------------- */
static void test_the_winner_of_a_conflict_counts(void **state)
{
	struct rig *r = loaded(true);

	rig_batch(r, A, 13, "@12 upd:1:xb:ab upd:2:xd:cd");
	rig_batch(r, B, 14, "@10 upd:1:yb:ab upd:2:cy:cd");
	echo_last(r, A, 15);
	rig_batch(r, A, 31, "@30 del:1 del:2");
	assert_as_of(r, 20, "1=xb 2=xy");
	assert_as_of(r, 9, "1=ab 2=cd");
	rig_free(r);
}

static void test_a_slower_capture_is_placed_by_its_times(void **state)
{
	struct rig *r = loaded(true);

	rig_batch(r, A, 9, "@8 upd:2:qd:cd");
	rig_batch(r, A, 21, "@20 upd:1:xb:ab upd:2:xd:qd");
	rig_batch(r, B, 25, "@10 upd:1:yb:ab upd:2:yd:cd");
	/* B had not seen A's earlier change of row 2. */
	assert_as_of(r, 15, "1=yb 2=?5");
	rig_free(r);
}

static void test_a_pause_withholds_versions_that_count(void **state)
{
	struct rig *r = loaded_at(LEVEL_COMPLETE_LOG - 1, true);

	rig_pause(r, 8, true);
	rig_batch(r, A, 11, "@10 upd:1:xb:ab upd:2:xd:cd");
	rig_batch(r, B, 13, "@12 upd:2:yd:cd");
	rig_batch(r, A, 21, "@20 upd:1:zb:xb del:2");
	assert_as_of(r, 15, "1=xb 2=?4");
	rig_free(r);
}

static void test_an_echo_shows_that_an_idle_source_missed_nothing(void **state)
{
	struct rig *r = loaded(true);

	rig_batch(r, A, 21, "@20 upd:1:xb:ab");
	echo_last(r, B, 22);
	rig_batch(r, B, 30, "gap healing");
	rig_batch(r, B, 40, "");
	assert_as_of(r, 15, "1=ab");
	assert_contains(rig_as_of(r, 25), "changes of b may have been missed");
	rig_free(r);
}

/* -- against a record ------------------------------------------------------ */
enum { KEYS = 12, TIMES = 60, FIRST_S = 10 };

struct record {
	char rows[TIMES + 1][KEYS][3]; /* "": absent */
};

static void draw_change(struct rng *rng, char (*rows)[3], char *script)
{
	const int key = (int)rng_below(rng, KEYS),
		  to = (int)rng_below(rng, KEYS);
	const char letter = (char)('a' + rng_below(rng, 26));
	const uint64_t kind = rng_below(rng, 40);

	if (kind == 0) {
		phrase_add(script, 1024, " truncate");
		memset(rows, 0, KEYS * sizeof rows[0]);
	} else if (!rows[key][0] || kind < 12) {
		rows[key][0] = letter;
		rows[key][1] = (char)('a' + rng_below(rng, 26));
		phrase_add(script, 1024, " put:%d:%s", key, rows[key]);
	} else if (kind < 20) {
		rows[key][0] = '\0';
		phrase_add(script, 1024, " del:%d", key);
	} else if (kind < 30 && !rows[to][0]) {
		rows[to][0] = letter;
		rows[to][1] = rows[key][1];
		rows[key][0] = '\0';
		phrase_add(script, 1024, " move:%d:%c_:%d", to, letter, key);
	} else {
		rows[key][0] = letter;
		phrase_add(script, 1024, " patch:%d:%c_", key, letter);
	}
}

/* A row that is not listed, and an unchanged value, are as they are now. */
static void check_against(struct rig *r, struct record *record, int time)
{
	char rows[KEYS][3];
	const char *text = rig_as_of(r, FIRST_S + time);

	memcpy(rows, record->rows[TIMES], sizeof rows);
	while (*text) {
		char *end;
		const long key = strtol(text, &end, 10);

		assert_int_equal(*end, '=');
		assert_int_not_equal(end[1], '?');
		rows[key][0] = end[1];
		if (end[1] == '-')
			rows[key][0] = '\0';
		if (end[1] != '-' && end[2] != '_')
			rows[key][1] = end[2];
		text = end + strcspn(end, " ");
	}
	for (int key = 0; key < KEYS; key++)
		assert_string_equal(rows[key], record->rows[time][key]);
}

static void test_random_changes_match_a_record(void **state)
{
	const char *given = getenv("SYNOD_SEED");
	struct record record = {0};
	struct rig *r = rig_new(false);
	char script[1024] = "";
	uint32_t seed = given ? (uint32_t)strtoul(given, NULL, 10) : 0;
	struct rng rng;

	if (!given)
		rng_entropy(&seed, sizeof seed);
	print_message("SYNOD_SEED=%" PRIu32 "\n", seed);
	rng_init(&rng, seed);
	rig_batch(r, A, 5, "");
	for (int time = 1; time <= TIMES; time++) {
		memcpy(record.rows[time], record.rows[time - 1],
		       sizeof record.rows[0]);
		phrase_add(script, sizeof script, " @%d", FIRST_S + time);
		for (uint64_t n = 1 + rng_below(&rng, 3); n > 0; n--)
			draw_change(&rng, record.rows[time], script);
		if (time < TIMES && strlen(script) < 500 &&
		    rng_chance(&rng, 0.6))
			continue;
		rig_batch(r, A, FIRST_S + time + 1, script);
		script[0] = '\0';
	}
	for (int time = 0; time <= TIMES; time += 3)
		check_against(r, &record, time);
	rig_free(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_commit_times_count_and_not_the_log),
		cmocka_unit_test(test_a_transaction_in_segments_counts_as_one),
		cmocka_unit_test(test_a_group_around_the_time_is_not_split),
		cmocka_unit_test(
			test_a_time_within_the_initial_load_is_refused),
		cmocka_unit_test(test_patches_and_key_changes_are_completed),
		cmocka_unit_test(test_truncate_changes_every_row),
		cmocka_unit_test(test_an_unreadable_row_is_unknown),
		cmocka_unit_test(
			test_outcomes_and_large_values_outlast_the_floor),
		cmocka_unit_test(
			test_rows_of_spans_are_known_only_by_their_changes),
		cmocka_unit_test(test_a_reload_completes_the_log),
		cmocka_unit_test(test_retention_limits_the_reach),
		cmocka_unit_test(test_a_lost_position_hides_its_period),
		cmocka_unit_test(
			test_a_gap_without_resynchronization_voids_older_rows),
		cmocka_unit_test(test_a_pause_hides_its_period),
		cmocka_unit_test(test_a_held_table_has_no_gap),
		cmocka_unit_test(test_an_echo_does_not_cover_a_held_table),
		cmocka_unit_test(test_a_read_that_differs_has_no_time),
		cmocka_unit_test(test_fields_come_and_go),
		cmocka_unit_test(test_a_table_is_followed_to_its_new_id),
		cmocka_unit_test(test_older_rows_have_the_initial_value),
		cmocka_unit_test(test_a_column_is_older_than_a_late_revision),
		cmocka_unit_test(
			test_an_unknown_initial_value_needs_the_backfill),
		cmocka_unit_test(test_a_replaced_column_inherits_no_values),
		cmocka_unit_test(
			test_a_new_column_of_events_is_not_taken_for_null),
		cmocka_unit_test(test_the_winner_of_a_conflict_counts),
		cmocka_unit_test(test_a_slower_capture_is_placed_by_its_times),
		cmocka_unit_test(test_a_pause_withholds_versions_that_count),
		cmocka_unit_test(
			test_an_echo_shows_that_an_idle_source_missed_nothing),
		cmocka_unit_test(test_random_changes_match_a_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
