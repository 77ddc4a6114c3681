/* The ledger against the model: whatever happens, all sides end equal, nothing
 * stays in flight, and the journal says exactly who did not know of whom. */
#include <stdlib.h>
#include <string.h>

#include "depot_audit.h"
#include "ledger_model.h"
#include "tests/unit/unit.h"

/* -- what must hold -------------------------------------------------------- */
static void check_equal(struct model *m)
{
	for (int64_t key = 0; key < KEYS; key++) {
		const struct rig_row *a = &m->sides[1].rows[key];
		for (unsigned id = 2; id <= m->rig.n_connections; id++) {
			const struct rig_row *b = &m->sides[id].rows[key];
			if (model_belongs(m, id, a) != b->is_there ||
			    (b->is_there &&
			     (a->uid != b->uid || a->note != b->note)))
				fail_msg("seed %lu: row %ld differs on side %u",
					 (unsigned long)m->seed, (long)key, id);
		}
	}
}

static bool is_ancestor(const struct model *m, int64_t older, int64_t newer)
{
	while (newer > older)
		newer = m->writes[newer].saw;
	return newer == older;
}

static struct rig_row row_of(const struct ledger_version *v)
{
	struct change c;
	struct rig_row row;
	bool has_note;

	assert_int_equal(change_decode(v->change, &c), 0);
	rig_decode(&c, &row, &has_note);
	if (!row.is_there)
		row.uid = row.note = 0;
	if (!has_note)
		row.note = row.uid;
	return row;
}

/* A row may be made of two writes: then one of them is unknown to the other
 * side. */
static void check_concurrent(const struct model *m, const struct rig_row *a,
			     const struct rig_row *b)
{
	if (!a->uid || !b->uid)
		return;
	assert_false(is_ancestor(m, a->uid, b->uid) &&
		     is_ancestor(m, a->note, b->uid));
	assert_false(is_ancestor(m, b->uid, a->uid) &&
		     is_ancestor(m, b->note, a->uid));
}

static void check_conflict(const struct model *m,
			   const struct ledger_conflict *c, unsigned *lost)
{
	struct rig_row a_row = row_of(&c->a), b_row = row_of(&c->b);
	int64_t a = a_row.uid, b = b_row.uid;

	assert_true(a != b);
	check_concurrent(m, &a_row, &b_row);
	if (strcmp(c->rule, "last-write-wins") == 0 &&
	    c->a.stamp_us != c->b.stamp_us)
		assert_int_equal(c->is_a_winner, c->a.stamp_us > c->b.stamp_us);
	if (strcmp(c->rule, "prefer") == 0 && c->kind != CONFLICT_INITIAL)
		assert_int_equal((c->is_a_winner ? c->a : c->b).connection_id,
				 m->rig.pair->policy->prefer_id);
	lost[c->is_a_winner ? b : a]++;
}

/* What nobody wrote over is the final row, or lost once. */
static void check_journal(struct model *m)
{
	static unsigned lost[WRITES_MAX];
	struct ledger_conflict c;
	uint64_t from = 0;

	memset(lost, 0, sizeof(lost));
	while (ledger_next_conflict(&m->rig.kv, from, &c)) {
		check_conflict(m, &c, lost);
		from = c.id + 1;
	}
	for (int64_t uid = 1; uid <= m->n_writes; uid++) {
		const struct write *w = &m->writes[uid];
		if (w->is_root || w->is_delete || w->has_child)
			continue;
		bool is_final = m->sides[1].rows[w->key].uid == uid;
		if (lost[uid] == (is_final ? 0 : 1))
			continue;
		print_message("seed %lu: write %ld lost %u times\n",
			      (unsigned long)m->seed, (long)uid, lost[uid]);
		fail();
	}
}

static void check_figures(struct model *m)
{
	struct ledger_figures f;

	ledger_figures(&m->rig.kv, &f);
	assert_int_equal(f.n_rows, 0);
	assert_int_equal(f.n_conflicts_open, 0);
	assert_int_equal(f.n_letters, 0);
	assert_int_equal(f.n_parked_keys, 0);
}

/* What large values are kept of is named, and all of that as often. */
static void check_depot(struct model *m)
{
	const char *wrong = depot_audit(&m->rig.kv, &m->rig.depot);

	if (wrong)
		fail_msg("seed %lu: %s", (unsigned long)m->seed, wrong);
}

/* The same entries again, with crashes in other places. */
static void check_replay(struct model *m)
{
	static struct model again;
	uint64_t digest = rig_digest(&m->rig);

	model_init(&again, m->seed, m->flavour);
	for (size_t i = 0; i < m->rig.n_log; i++) {
		struct blob *b = m->rig.log[i].command;
		Synod__Command__Command *c =
			synod__command__command__unpack(NULL, b->len, b->data);
		if (model_draw(&again, 15))
			rig_reload(&again.rig);
		rig_take(&again.rig, c);
		synod__command__command__free_unpacked(c, NULL);
	}
	assert_int_equal(rig_digest(&again.rig), digest);
	model_free(&again);
}

/* SYNOD_MODEL_SEEDS: so many of each kind. */
static void run_seeds(uint64_t from, uint64_t n, struct flavour flavour)
{
	static struct model m;
	const char *more = getenv("SYNOD_MODEL_SEEDS");

	if (more && n > 1) {
		n = strtoull(more, NULL, 10);
		from *= 1000;
	}

	for (uint64_t seed = from; seed < from + n; seed++) {
		model_init(&m, seed, flavour);
		model_run(&m);
		check_equal(&m);
		if (!flavour.is_rough)
			check_journal(&m);
		model_resolve_all(&m);
		check_equal(&m);
		check_figures(&m);
		check_depot(&m);
		if (seed % 4 == 0)
			check_replay(&m);
		model_free(&m);
	}
}

#ifndef MODEL_SEEDS
#define MODEL_SEEDS 600
#endif
enum { SEEDS = MODEL_SEEDS };

static void test_updates_converge_and_journal_is_exact(void **state)
{
	run_seeds(1, SEEDS, (struct flavour){.rule = DRAWN});
}

static void test_deletes_converge_under_every_rule(void **state)
{
	run_seeds(10000, SEEDS,
		  (struct flavour){.deletes = true,
				   .reloads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_inserts_slip_in_front_of_deletes(void **state)
{
	run_seeds(100000, SEEDS,
		  (struct flavour){.deletes = true,
				   .slips = true,
				   .reloads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_truncates_meet_rows_in_flight(void **state)
{
	run_seeds(20000, SEEDS,
		  (struct flavour){.deletes = true,
				   .truncates = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_patches_converge(void **state)
{
	run_seeds(30000, SEEDS,
		  (struct flavour){.deletes = true,
				   .patches = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_loads_meet_changes(void **state)
{
	run_seeds(40000, SEEDS,
		  (struct flavour){.deletes = true,
				   .loads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_letters_lose_nothing(void **state)
{
	run_seeds(50000, SEEDS,
		  (struct flavour){.deletes = true,
				   .letters = true,
				   .reloads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_what_a_pause_holds_back_arrives(void **state)
{
	run_seeds(70000, SEEDS,
		  (struct flavour){.deletes = true,
				   .pauses = true,
				   .slips = true,
				   .reloads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_parts_of_rows_that_a_pause_holds_back_arrive(void **state)
{
	run_seeds(80000, SEEDS,
		  (struct flavour){.deletes = true,
				   .patches = true,
				   .pauses = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_a_paused_table_is_emptied(void **state)
{
	const struct flavour flavour = {.deletes = true,
					.truncates = true,
					.pauses = true,
					.rule = DRAWN,
					.delete_rule = DRAWN};

	run_seeds(90000, SEEDS, flavour);
	/* Emptied twice, and the first time is still on its way. */
	run_seeds(92150, 1, flavour);
}

static void test_rows_that_changed_stay_as_they_are(void **state)
{
	run_seeds(200000, SEEDS,
		  (struct flavour){.keeps = true, .rule = DRAWN});
}

static void test_omitted_rows_meet_deletes(void **state)
{
	run_seeds(210000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .slips = true,
				   .reloads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_omitted_rows_meet_truncates(void **state)
{
	run_seeds(220000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .truncates = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_omitted_rows_meet_loads(void **state)
{
	run_seeds(230000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .loads = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_omitted_rows_meet_letters(void **state)
{
	run_seeds(240000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .letters = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_omitted_rows_meet_pauses(void **state)
{
	run_seeds(250000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .pauses = true,
				   .is_rough = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_omitted_rows_meet_patches(void **state)
{
	run_seeds(260000, SEEDS,
		  (struct flavour){.keeps = true,
				   .deletes = true,
				   .patches = true,
				   .is_rough = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_queues_wait_for_a_person(void **state)
{
	run_seeds(60000, SEEDS, (struct flavour){.rule = RULE_QUEUE});
}

static void test_large_values_are_merged_by_their_names(void **state)
{
	run_seeds(120000, SEEDS / 2,
		  (struct flavour){.cargo = true, .rule = DRAWN});
	run_seeds(130000, SEEDS / 2,
		  (struct flavour){.cargo = true,
				   .deletes = true,
				   .patches = true,
				   .loads = true,
				   .letters = true,
				   .reloads = true,
				   .pauses = true,
				   .is_rough = true,
				   .rule = DRAWN,
				   .delete_rule = DRAWN});
}

static void test_each_side_ends_with_its_part(void **state)
{
	struct flavour f = {.parts = true,
			    .is_rough = true,
			    .rule = DRAWN,
			    .delete_rule = DRAWN};
	bool *const more[] = {&f.reloads, &f.deletes, &f.keeps,  &f.slips,
			      &f.loads,   &f.letters, &f.pauses, &f.truncates};

	for (unsigned i = 0; i < sizeof more / sizeof more[0]; i++) {
		f.loads = f.letters = f.pauses = f.slips = false;
		*more[i] = true;
		run_seeds(300000 + 10000 * i, SEEDS / 4, f);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_updates_converge_and_journal_is_exact),
		cmocka_unit_test(test_deletes_converge_under_every_rule),
		cmocka_unit_test(test_inserts_slip_in_front_of_deletes),
		cmocka_unit_test(test_truncates_meet_rows_in_flight),
		cmocka_unit_test(test_patches_converge),
		cmocka_unit_test(test_loads_meet_changes),
		cmocka_unit_test(test_letters_lose_nothing),
		cmocka_unit_test(test_what_a_pause_holds_back_arrives),
		cmocka_unit_test(
			test_parts_of_rows_that_a_pause_holds_back_arrive),
		cmocka_unit_test(test_a_paused_table_is_emptied),
		cmocka_unit_test(test_rows_that_changed_stay_as_they_are),
		cmocka_unit_test(test_omitted_rows_meet_deletes),
		cmocka_unit_test(test_omitted_rows_meet_truncates),
		cmocka_unit_test(test_omitted_rows_meet_loads),
		cmocka_unit_test(test_omitted_rows_meet_letters),
		cmocka_unit_test(test_omitted_rows_meet_pauses),
		cmocka_unit_test(test_omitted_rows_meet_patches),
		cmocka_unit_test(test_each_side_ends_with_its_part),
		cmocka_unit_test(test_queues_wait_for_a_person),
		cmocka_unit_test(test_large_values_are_merged_by_their_names),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
