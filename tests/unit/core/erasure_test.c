/* Erasures: what leaves the state, what stays away, and what is a new row. */
#include <stdio.h>
#include <string.h>

#include "base/rng.h"
#include "cluster/core/alerts/loss.h"
#include "cluster/core/control/command.h"
#include "cluster/core/delivery/key_index.h"
#include "cluster/core/ledger/resync/resync.h"
#include "cluster/core/storage/purge.h"
#include "commands.h"
#include "erasure_rig.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

#define MARKER "secret"
#define KEY MARKER "@example.com"

enum { SEEDS = 400, STEPS = 40, MANY = 6000 };

#define assert_records(w, letters) \
	assert_string_equal(world_search(w, MARKER), letters)

static void assert_everywhere(struct world *w, const char *key,
			      const char *value)
{
	world_settle(w);
	for (uint32_t id = w->options & TWO_WAY ? A : B; id <= C; id++)
		assert_string_equal(site_get(w, id, key), value);
}

static struct world *world_with_row(unsigned options)
{
	struct world *w = world_new(options);

	site_write(w, A, KEY, MARKER);
	assert_everywhere(w, KEY, MARKER);
	return w;
}

static struct ledger_figures figures_of(struct world *w)
{
	return w->m->control.ledger.figures;
}

/* B rejects a change of that entry. */
static void reject(struct world *w, uint64_t index, struct bytes change,
		   struct bytes existing)
{
	Synod__Command__DeadLetter in;

	synod__command__dead_letter__init(&in);
	in.task_id = task_apply_id(w->id, B);
	in.epoch = world_task(w, in.task_id)->epoch;
	in.index = index;
	in.code = ERR_EXISTS;
	in.text = command_text("row " KEY " already has this unique value");
	in.change = codec_lend(change);
	in.existing = codec_lend(existing);
	world_command(w, COMMAND(DEAD_LETTER, dead_letter, &in));
}

static void report_difference(struct world *w)
{
	Synod__Command__Difference in = SYNOD__COMMAND__DIFFERENCE__INIT;

	in.task_id = task_apply_id(w->id, C);
	in.epoch = world_task(w, in.task_id)->epoch;
	in.index = w->m->next_index - 1;
	in.change = codec_lend(world_image(w, CHANGE_READ, KEY, MARKER));
	in.existing = codec_lend(world_image(w, CHANGE_READ, KEY, "other"));
	world_command(w, COMMAND(DIFFERENCE, difference, &in));
}

static void report_overwrite(struct world *w)
{
	Synod__Command__RepairRow row, *rows[] = {&row};
	Synod__Command__Repair in;

	synod__command__repair__init(&in);
	synod__command__repair_row__init(&row);
	row.before = codec_lend(world_image(w, CHANGE_PUT, KEY, MARKER));
	row.after = codec_lend(world_image(w, CHANGE_PUT, KEY, "other"));
	in.step = SYNOD__COMMAND__REPAIR__STEP__RECORD;
	in.task_id = task_apply_id(w->id, B);
	in.epoch = world_task(w, in.task_id)->epoch;
	in.cause = REPAIR_CAUSE_LOAD;
	in.rows = rows;
	in.n_rows = 1;
	world_command(w, COMMAND(REPAIR, repair, &in));
}

static void report_verified(struct world *w)
{
	Synod__Command__Verified in = SYNOD__COMMAND__VERIFIED__INIT;
	Synod__Command__Verified__Table t, *tables[] = {&t};
	struct verification_table stored;
	struct value_buf items = {0};

	verification_table_read(world_kv(w), w->id, &stored);
	verification_difference_write(
		&items,
		&(struct verification_difference){.key = world_key(w, KEY),
						  .present = catalog_bit(A)});
	synod__command__verified__table__init(&t);
	t.table_id = w->id;
	t.base_version = stored.version;
	t.step = SYNOD__COMMAND__VERIFIED__STEP__COMPLETE;
	t.begun_index = w->m->next_index - 1;
	t.n_missing = 1;
	t.differences = codec_lend(value_buf_end(&items, &w->arena));
	in.task_id = task_capture_id(A);
	in.epoch = world_task(w, in.task_id)->epoch;
	in.tables = tables;
	in.n_tables = 1;
	world_command(w, COMMAND(VERIFIED, verified, &in));
}

static void make_conflict(struct world *w)
{
	site_write(w, B, KEY, MARKER " b");
	site_write(w, A, KEY, MARKER " a");
	site_capture(w, A);
	site_capture(w, B);
}

static void check_all_records(unsigned options)
{
	struct world *w = world_with_row(TWO_WAY | options);
	const struct bytes image = world_image(w, CHANGE_PUT, KEY, MARKER);
	Synod__Command__Letters replay;
	uint64_t id = 1;

	make_conflict(w);
	reject(w, w->m->next_index - 2, image, (struct bytes){0});
	synod__command__letters__init(&replay);
	replay.is_replay = true;
	replay.ids = &id;
	replay.n_ids = 1;
	const uint64_t index =
		world_command(w, COMMAND(LETTERS, letters, &replay));

	if (options & HASHED)
		ledger_forget(&w->m->control.ledger, world_kv(w), index);
	reject(w, index, image, (struct bytes){0});
	for (int pass = 0; pass < 2; pass++) {
		report_difference(w);
		report_overwrite(w);
		report_verified(w);
		if (pass)
			break;
		assert_records(w, options & HASHED ? "+47gjlpqy" : "47gjlpqxy");
		world_erase(w, KEY);
		world_sweep(w);
		assert_records(w, "");
		reject(w, index + 1, image, (struct bytes){0});
	}
	assert_records(w, "");
	assert_int_equal(figures_of(w).n_letters + figures_of(w).n_parked_keys +
				 figures_of(w).n_rows +
				 figures_of(w).n_conflicts_open,
			 0);
	assert_int_equal(repair_journal_bytes(world_kv(w)), 0);
	assert_everywhere(w, KEY, "");
	world_free(w);
}

static void no_record_has_the_row_before_its_delete_is_applied(void **state)
{
	check_all_records(0);
	check_all_records(HASHED | QUEUED);
}

static void the_other_row_of_a_unique_conflict_is_released(void **state)
{
	struct world *w = world_with_row(TWO_WAY);

	site_write(w, A, "other", "x");
	reject(w, site_capture(w, A), world_image(w, CHANGE_PUT, "other", "x"),
	       world_image(w, CHANGE_READ, KEY, MARKER));
	assert_int_equal(figures_of(w).n_conflicts_open, 1);
	world_erase(w, KEY);
	world_sweep(w);
	assert_records(w, "");
	assert_int_equal(figures_of(w).n_conflicts_open, 0);
	assert_int_equal(figures_of(w).n_letters, 1);
	world_free(w);
}

static void a_rejected_delete_does_not_restore_the_row(void **state)
{
	struct world *w = world_with_row(TWO_WAY);
	struct value_buf change = {0};

	change_encode(&change, &(struct change_row){.op = CHANGE_DELETE,
						    .table_id = w->id,
						    .key = world_key(w, KEY),
						    .is_erasure = true});
	reject(w, world_erase(w, KEY), value_buf_end(&change, &w->arena),
	       world_image(w, CHANGE_READ, KEY, "private"));
	world_sweep(w);
	assert_records(w, "q");
	assert_string_equal(world_search(w, "private"), "");
	site_write(w, B, KEY, NULL);
	assert_everywhere(w, KEY, "");
	assert_records(w, "");
	world_free(w);
}

static void check_one_way_source(unsigned options)
{
	struct world *w = world_with_row(options);
	const struct change row = {.table_id = w->id, .key = world_key(w, KEY)};
	int64_t due_us;

	site_write(w, A, KEY, NULL);
	site_write(w, A, KEY, MARKER);
	site_capture(w, A);
	assert_records(w, "<|");
	const uint64_t id = world_erase(w, KEY);

	world_sweep(w);
	site_write(w, A, KEY, MARKER " later");
	assert_everywhere(w, KEY, "");
	assert_string_equal(world_search(w, "erased_row_present"), "e");
	w->now_us += 1000000;
	site_write(w, A, KEY, NULL);
	const uint64_t deleted = site_capture(w, A);

	assert_records(w, "");
	assert_int_equal(key_index_of(world_kv(w), w->id).n_keys, 0);
	assert_true(purge_due_time(world_kv(w), deleted, &due_us));
	assert_true(due_us > w->now_us);
	site_write(w, A, KEY, "new");
	site_write(w, A, KEY, "newer");
	assert_everywhere(w, KEY, "newer");
	assert_true(erasure_hides(world_kv(w), &row, deleted));
	assert_false(erasure_hides(world_kv(w), &row, deleted + 1));
	assert_int_equal(erasure_get(world_kv(w), id, &w->arena)->n_reused, 1);
	assert_null(erasure_export(world_kv(w), 0, &(uint32_t){0}, &w->arena));
	world_free(w);
}

static void a_source_is_suppressed_until_it_inserts_a_new_row(void **state)
{
	check_one_way_source(0);
	check_one_way_source(UNMARKED | HASHED);
}

static void a_key_change_is_erased_too(void **state)
{
	for (unsigned options = 0; options <= TWO_WAY; options++) {
		struct world *w = world_with_row(options);

		world_erase(w, KEY);
		site_rekey(w, A, KEY, "moved");
		assert_everywhere(w, "moved", "");
		world_free(w);
	}
}

static void an_erasure_outlasts_its_sync(void **state)
{
	struct world *w = world_with_row(TWO_WAY);

	make_conflict(w);
	world_erase(w, KEY);
	world_settle(w);
	world_define(w, 1, TWO_WAY | RENAMED);
	world_define(w, 2, TWO_WAY | RENAMED);
	site_load(w, B, KEY, MARKER);
	site_load(w, B, "other", "stays");
	assert_everywhere(w, KEY, "");
	assert_everywhere(w, "other", "stays");
	world_define(w, 3, TWO_WAY | REKEYED);
	site_load(w, A, MARKER, KEY);
	assert_everywhere(w, MARKER, "");
	world_sweep(w);
	assert_records(w, "");
	world_free(w);
}

static void an_unknown_table_does_not_affect_a_known_one(void **state)
{
	struct world *w = world_with_row(0);

	world_erase(w, "other");
	w->id = 9;
	world_erase(w, KEY);
	assert_true(erasure_id_of(world_kv(w), 9, world_key(w, KEY)));
	w->id = 1;
	site_write(w, A, KEY, "stays");
	assert_everywhere(w, KEY, "stays");
	world_free(w);
}

static void digests_erase_the_row_in_an_older_state(void **state)
{
	struct world *newer = world_with_row(TWO_WAY);
	struct world *w = world_with_row(TWO_WAY | HASHED | QUEUED);
	const uint64_t id = world_erase(newer, KEY);
	Synod__Command__ErasureScope *scope =
		erasure_export(world_kv(newer), id, &(uint32_t){0}, &w->arena);
	Synod__Command__Erasure in = world_erasure(w);

	make_conflict(w);
	in.imports = &scope;
	in.n_imports = 1;
	scope->digests.len--;
	machine_command(w->m, COMMAND(ERASURE, erasure, &in));
	assert_int_equal(w->m->control.refusal.code, ERR_INVALID);
	scope->digests.len++;
	world_command(w, COMMAND(ERASURE, erasure, &in));
	world_sweep(w);
	assert_records(w, "");
	site_write(w, C, KEY, MARKER " later");
	assert_everywhere(w, KEY, "");
	world_free(w);
	world_free(newer);
}

static void a_skipped_delete_leaves_a_notice(void **state)
{
	Synod__Command__Backlog in = SYNOD__COMMAND__BACKLOG__INIT;
	struct world *w = world_with_row(0);
	struct loss loss = {0};

	in.step = SYNOD__COMMAND__BACKLOG__STEP__SKIP;
	in.task_id = task_apply_id(w->id, B);
	in.low_index = world_erase(w, KEY);
	world_command(w, COMMAND(BACKLOG, backlog, &in));
	assert_true(loss_next(world_kv(w), w->id, &loss));
	assert_non_null(strstr(loss.text, "erasure"));
	world_free(w);
}

static void a_large_journal_is_swept_in_steps(void **state)
{
	struct world *w = world_with_row(TWO_WAY | HASHED);
	char key[16];

	for (int i = 0; i < MANY; i++) {
		(void)snprintf(key, sizeof key, "%d", i);
		site_write(w, A, key, "a");
		site_write(w, B, key, "b");
	}
	make_conflict(w);
	const uint64_t id = world_erase(w, KEY);

	assert_true(world_sweep(w) > 2);
	assert_records(w, "");
	assert_int_equal(figures_of(w).n_rows, MANY);
	assert_int_equal(erasure_get(world_kv(w), id, &w->arena)->purge_index,
			 w->m->next_index - 1);
	world_free(w);
}

/* An update keeps the row's identity. After the erasure, an insert makes a new
 * row, which nobody deletes. Returns whether it made one. */
static bool step_at_random(struct world *w, struct rng *rng, bool is_erased,
			   bool may_reuse)
{
	const uint32_t id = A + (uint32_t)rng_below(rng, C);
	const uint64_t dice = rng_below(rng, 8);
	const char *old = site_get(w, id, KEY);
	const bool is_new = old[0] ? old[0] == 'n' : is_erased;
	char value[32];

	(void)snprintf(value, sizeof value, "%s %d", is_new ? "new" : "private",
		       (int)w->now_us);
	if (dice < 2) {
		site_capture(w, id);
	} else if (dice < 4) {
		site_apply(w, id);
	} else if (id != A && !(w->options & TWO_WAY)) {
		world_sweep(w);
	} else if (dice == 4 && !is_new) {
		site_write(w, id, KEY, NULL);
	} else if (may_reuse || !is_new) {
		site_write(w, id, KEY, value);
		return is_new;
	}
	return false;
}

static void random_interleavings_lose_only_the_erased_row(void **state)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		struct world *w =
			world_new(seed & (TWO_WAY | UNMARKED | HASHED));
		bool has_new = false;
		struct rng rng;

		rng_init(&rng, seed);
		for (int i = 0; i < STEPS; i++) {
			if (i == STEPS / 2)
				world_erase(w, KEY);
			has_new |= step_at_random(w, &rng, i >= STEPS / 2,
						  seed % 3);
		}
		world_settle(w);
		world_sweep(w);
		const char *value = site_get(w, B, KEY);

		if (value[0] != (has_new ? 'n' : '\0') ||
		    world_search(w, has_new ? "private" : MARKER)[0] ||
		    figures_of(w).n_rows)
			fail_msg("seed %u: the row is '%s'", seed, value);
		assert_everywhere(w, KEY, value);
		world_free(w);
	}
}

/* -- kept rows ------------------------------------------------------------- */
static uint64_t keep_row(struct world *w, const char *key)
{
	Synod__Command__Erasure__Row row = SYNOD__COMMAND__ERASURE__ROW__INIT;
	Synod__Command__Erasure__Row *rows[] = {&row};
	Synod__Command__Erasure in = world_erasure(w);

	row.table_id = w->id;
	row.key = codec_lend(world_key(w, key));
	in.kept = rows;
	in.n_kept = 1;
	return world_command(w, COMMAND(ERASURE, erasure, &in));
}

static void report_checkpoints(struct world *w)
{
	for (uint32_t id = A; id <= C; id++) {
		Synod__Command__Checkpoint in =
			SYNOD__COMMAND__CHECKPOINT__INIT;

		in.task_id = task_apply_id(w->id, id);
		if (!world_task(w, in.task_id))
			continue;
		in.epoch = world_task(w, in.task_id)->epoch;
		in.applied = in.upto = w->sites[id].applied;
		world_command(w, COMMAND(CHECKPOINT, checkpoint, &in));
	}
}

/* Returns whether the sweep has left nothing. */
static bool settle_kept(struct world *w, uint64_t id, bool closes)
{
	Synod__Command__Erasure in = world_erasure(w);

	report_checkpoints(w);
	in.id = id;
	in.settles = true;
	in.closes = closes;
	world_command(w, COMMAND(ERASURE, erasure, &in));
	world_sweep(w);
	return erasure_is_settled(erasure_get(world_kv(w), id, &w->arena));
}

static bool is_version_hidden(struct world *w, uint64_t index)
{
	struct change c;

	assert_int_equal(
		change_decode(world_image(w, CHANGE_PUT, "7", "x"), &c), 0);
	return erasure_hides(world_kv(w), &c, index);
}

static void a_change_from_before_the_close_is_erased_when_captured(void **state)
{
	struct world *w = world_new(0);

	site_write(w, A, "7", "anonymous");
	world_settle(w);
	const uint64_t id = keep_row(w, "7");

	site_write(w, A, "7", MARKER);
	site_write(w, A, "7", "anonymous");
	assert_true(settle_kept(w, id, true));
	const uint64_t late = site_capture(w, A);

	world_sweep(w);
	assert_true(is_version_hidden(w, late));
	assert_true(erasure_get(world_kv(w), id, &w->arena)->purge_index >=
		    late);
	site_write(w, A, "7", "later");
	assert_false(is_version_hidden(w, site_capture(w, A)));
	assert_everywhere(w, "7", "later");
	world_free(w);
}

/* Returns the erasure, or 0 without `keeps`. The writes do not depend on it. */
static uint64_t write_at_random(struct world *w, unsigned seed, bool keeps)
{
	uint64_t erasure_id = 0;
	struct rng rng;
	char value[32];

	rng_init(&rng, seed);
	for (int i = 0; i < STEPS; i++) {
		const uint32_t id = A + (uint32_t)rng_below(&rng, C);
		const uint64_t dice = rng_below(&rng, 8);

		(void)snprintf(value, sizeof value, MARKER " %d", i);
		if (keeps && i == STEPS / 2)
			erasure_id = keep_row(w, "7");
		if (dice < 2)
			site_capture(w, id);
		else if (dice < 4)
			site_apply(w, id);
		else if (dice < 7)
			site_write(w, id, "7", value);
		else if (erasure_id && settle_kept(w, erasure_id, false))
			assert_records(w, "");
	}
	world_settle(w);
	return erasure_id;
}

static void keeping_a_row_changes_no_delivery(void **state)
{
	for (unsigned seed = 0; seed < SEEDS; seed++) {
		const unsigned options = TWO_WAY | (seed & (UNMARKED | HASHED));
		struct world *plain = world_new(options),
			     *w = world_new(options);
		const uint64_t id = write_at_random(w, seed, true);

		(void)write_at_random(plain, seed, false);
		assert_everywhere(w, "7", site_get(plain, A, "7"));
		site_write(w, A, "7", "anonymous");
		assert_everywhere(w, "7", "anonymous");
		(void)settle_kept(w, id, true);
		assert_true(settle_kept(w, id, false));
		assert_records(w, "");
		world_free(plain);
		world_free(w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			no_record_has_the_row_before_its_delete_is_applied),
		cmocka_unit_test(
			the_other_row_of_a_unique_conflict_is_released),
		cmocka_unit_test(a_rejected_delete_does_not_restore_the_row),
		cmocka_unit_test(
			a_source_is_suppressed_until_it_inserts_a_new_row),
		cmocka_unit_test(a_key_change_is_erased_too),
		cmocka_unit_test(an_erasure_outlasts_its_sync),
		cmocka_unit_test(an_unknown_table_does_not_affect_a_known_one),
		cmocka_unit_test(digests_erase_the_row_in_an_older_state),
		cmocka_unit_test(a_skipped_delete_leaves_a_notice),
		cmocka_unit_test(a_large_journal_is_swept_in_steps),
		cmocka_unit_test(random_interleavings_lose_only_the_erased_row),
		cmocka_unit_test(
			a_change_from_before_the_close_is_erased_when_captured),
		cmocka_unit_test(keeping_a_row_changes_no_delivery),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
