/* Random interleavings of three databases that change one row field by field,
 * as the ledger serves them: captures and applies come in any order and late.
 * Whatever the order: all sides end equal, every number that was added counts,
 * and of each field the last write wins among those that nobody wrote over who
 * had seen them. Who deletes the row wins over all that was written before.
 *
 * SYNOD_MERGE_RUNS says how many interleavings. */
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "cluster/core/alerts/loss.h"
#include "ledger_rig.h"
#include "proto/definition_types.h"
#include "proto/omitted.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { SIDES = 3, RUNS_PER_RIG = 400, STEPS = 10, EVENTS = 128, WRITES = 256 };
enum { BUSY_STEPS = 100 };
enum { KEY, LAST_A, LAST_B, SUM, MOST, FIELDS }; /* of a row */

struct row {
	int64_t values[FIELDS];
};

struct event {
	bool is_echo, is_omitted, is_delete;
	uint64_t index;
	int64_t stamp_us;
	struct row now, was;
};

struct side {
	struct row row;
	bool is_gone;
	struct event events[EVENTS];
	size_t n_events, n_captured;
	uint64_t applied;
};

/* One write of LAST_A or LAST_B: the one that it found there. */
struct write {
	int64_t saw, stamp_us;
	bool has_child;
};

struct model {
	struct rig rig;
	struct rng rng;
	struct side sides[SIDES + 1];
	struct write writes[WRITES];
	int64_t n_writes, sum, clock_us;
	int64_t deleted_us;         /* 0: nobody did */
	bool is_silent;             /* sources do not tell old values */
	bool is_based;              /* ... but the sync keeps bases */
	bool has_pauses, is_paused; /* of the table */
	bool has_omitted;           /* targets leave the row as it is */
	bool is_busy;               /* sides lag by many versions */
	bool has_deletes;           /* and then only the last writes count */
};

static uint64_t draw(struct model *m, uint64_t n)
{
	return rng_below(&m->rng, n);
}

/* -- users ----------------------------------------------------------------- */
static int64_t write_last(struct model *m, int64_t saw)
{
	int64_t id = ++m->n_writes;

	assert_true(id < WRITES);
	m->writes[id] = (struct write){saw, m->clock_us, false};
	m->writes[saw].has_child = true;
	return id;
}

static void change_row(struct model *m, struct side *s)
{
	struct event *e = &s->events[s->n_events++];
	int64_t *v = s->row.values;
	unsigned what = 1 + (unsigned)draw(m, m->has_deletes ? 3 : 15);

	assert_true(s->n_events < EVENTS);
	*e = (struct event){.stamp_us = m->clock_us, .was = s->row};
	if (what & 1)
		v[LAST_A] = write_last(m, v[LAST_A]);
	if (what & 2)
		v[LAST_B] = write_last(m, v[LAST_B]);
	if (what & 4) {
		int64_t n = (int64_t)draw(m, 9) - 3;
		v[SUM] += n;
		m->sum += n;
	}
	if (what & 8)
		v[MOST] = (int64_t)draw(m, 1000);
	e->now = s->row;
}

/* Stamps are raised by microseconds: of a delete they must not matter. */
static void write_row(struct model *m, struct side *s)
{
	bool is_end = m->has_deletes && !m->deleted_us && draw(m, 4) == 0;

	if (s->is_gone)
		return;
	m->clock_us += (1 + (int64_t)draw(m, 3)) * (m->has_deletes ? 1000 : 1);
	for (uint64_t n = is_end ? draw(m, 4) : 1; n; n--)
		change_row(m, s);
	if (!is_end)
		return;
	m->deleted_us = m->clock_us;
	s->is_gone = true;
	s->events[s->n_events++] = (struct event){.is_delete = true,
						  .stamp_us = m->clock_us,
						  .now = s->row,
						  .was = s->row};
	assert_true(s->n_events < EVENTS);
}

/* -- Synod ----------------------------------------------------------------- */
static void values_of(const struct row *row, struct value out[FIELDS])
{
	for (int i = 0; i < FIELDS; i++)
		out[i] = int_value(row->values[i]);
}

static void tell_omitted(struct model *m, unsigned id, const struct event *e)
{
	struct value now[FIELDS];
	struct value_buf key = {0}, credit = {0};

	values_of(&m->sides[id].row, now);
	change_key(&key, now, 1);
	mark_begin(&credit, e->index);
	mark_add(&credit, 1, value_buf_view(&key));
	omitted_list_add(&m->rig.omitted, task_apply_id(RIG_PAIR, id), e->index,
			 value_buf_view(&credit));
	value_buf_free(&key);
	value_buf_free(&credit);
}

static void put_event(struct model *m, struct change_writer *w, unsigned id,
		      const struct event *e)
{
	struct value now[FIELDS], was[FIELDS];
	struct value_buf key = {0};

	if (e->is_omitted)
		tell_omitted(m, id, e);
	if (e->is_echo) {
		change_echo(w, task_apply_id(RIG_PAIR, id), e->index);
		return;
	}
	values_of(&e->now, now);
	values_of(&e->was, was);
	change_key(&key, now, 1);
	change_begin(w, TXN_LOCAL, e->stamp_us);
	change_add(w, &(struct change_row){
			      .op = e->is_delete ? CHANGE_DELETE : CHANGE_PUT,
			      .table_id = 1,
			      .key = {key.data, key.len},
			      .values = now,
			      .n_values = e->is_delete ? 0 : FIELDS,
			      .before = m->is_silent || e->is_delete ? NULL
								     : was});
	change_end(w);
	value_buf_free(&key);
}

static void capture(struct model *m, unsigned id, size_t n)
{
	struct side *s = &m->sides[id];
	struct change_writer w;

	if (s->n_captured == s->n_events)
		return;
	change_writer_init(&w);
	for (; n && s->n_captured < s->n_events; n--)
		put_event(m, &w, id, &s->events[s->n_captured++]);
	assert_true(rig_batch(&m->rig, id, &w));
	change_writer_free(&w);
}

static unsigned apply_entry(struct model *m, unsigned id, uint64_t index,
			    bool is_omitted)
{
	struct rig_entry *e = rig_entry(&m->rig, index);
	struct delivery_source source = {id, e->source_id,
					 blob_bytes(e->changes),
					 blob_bytes(e->outcome)};
	struct value values[FIELDS];
	struct delivery_reader r;
	struct delivery d;
	unsigned n = 0;

	assert_int_equal(delivery_begin(&r, m->rig.catalog, &source), 0);
	while (delivery_next(&r, &d) > 0) {
		bool is_gone = d.change.op == CHANGE_DELETE;
		assert_true(d.change.op == CHANGE_PUT ||
			    (is_gone && m->has_deletes));
		assert_int_equal(change_values(&d.change, values), 0);
		for (int i = 0; i < FIELDS && !is_omitted && !is_gone; i++)
			m->sides[id].row.values[i] = values[i].i64;
		if (!is_omitted)
			m->sides[id].is_gone = is_gone;
		n++;
	}
	return n;
}

static void apply(struct model *m, unsigned id, uint64_t n)
{
	struct side *s = &m->sides[id];
	unsigned n_rows = 0;
	bool is_omitted = m->has_omitted && n < UINT64_MAX && draw(m, 2) == 0;

	for (; n && s->applied < m->rig.index; n--)
		n_rows += apply_entry(m, id, ++s->applied, is_omitted);
	if (n_rows) {
		assert_true(s->n_events < EVENTS);
		s->events[s->n_events++] =
			(struct event){.is_echo = true,
				       .is_omitted = is_omitted,
				       .index = s->applied};
	}
}

static void pause_table(struct model *m, bool is_paused)
{
	if (m->is_paused == is_paused)
		return;
	rig_pause(&m->rig, 1, is_paused);
	m->is_paused = is_paused;
	if (!is_paused)
		rig_tidy(&m->rig);
}

static void settle(struct model *m)
{
	pause_table(m, false);
	for (bool is_quiet = false; !is_quiet;) {
		is_quiet = true;
		for (unsigned id = 1; id <= SIDES; id++) {
			struct side *s = &m->sides[id];
			is_quiet &= s->n_captured == s->n_events &&
				    s->applied == m->rig.index;
			capture(m, id, EVENTS);
			apply(m, id, UINT64_MAX);
		}
	}
}

/* -- what must hold -------------------------------------------------------- */
/* The newest write that nobody wrote over who had seen it. */
static int64_t winner_of(const struct model *m, int64_t one)
{
	int64_t root = one, best = 0;

	while (m->writes[root].saw)
		root = m->writes[root].saw;
	for (int64_t id = 1; id <= m->n_writes; id++) {
		int64_t from = id;
		while (m->writes[from].saw)
			from = m->writes[from].saw;
		if (from == root && !m->writes[id].has_child &&
		    (!best ||
		     m->writes[id].stamp_us > m->writes[best].stamp_us))
			best = id;
	}
	return best;
}

static bool has_notice(struct model *m)
{
	return loss_index(&m->rig.kv, catalog_table(m->rig.catalog, 1), 0) != 0;
}

static void check(struct model *m)
{
	const struct row *row = &m->sides[1].row;
	bool is_gone = m->sides[1].is_gone;
	struct ledger_figures f;

	for (unsigned id = 2; id <= SIDES; id++) {
		assert_int_equal(is_gone, m->sides[id].is_gone);
		if (!is_gone)
			assert_memory_equal(row, &m->sides[id].row,
					    sizeof *row);
	}
	ledger_figures(&m->rig.kv, &f);
	assert_int_equal(f.n_rows, 0);
	assert_int_equal(is_gone,
			 m->deleted_us && m->writes[m->n_writes].stamp_us <=
						  m->deleted_us);
	if (m->deleted_us || (m->is_silent && !m->is_based))
		return;
	assert_int_equal(row->values[SUM], m->sum);
	assert_false(has_notice(m));
	assert_int_equal(row->values[LAST_A],
			 winner_of(m, row->values[LAST_A]));
	assert_int_equal(row->values[LAST_B],
			 winner_of(m, row->values[LAST_B]));
}

/* -- runs ------------------------------------------------------------------ */
static void declare_rules(struct model *m)
{
	static Synod__Definition__Policy sum, most;
	Synod__Definition__Table *t = m->rig.pair->tables[0];

	synod__definition__policy__init(&sum);
	synod__definition__policy__init(&most);
	sum.rule = SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
	most.rule = SYNOD__DEFINITION__POLICY__RULE__MAX;
	for (int i = 2; i < FIELDS; i++)
		declare_field(&m->rig.declare, t, "more");
	t->fields[SUM]->policy = &sum;
	t->fields[MOST]->policy = &most;
	for (size_t i = 0; i < t->n_sides; i++)
		t->sides[i]->tells_before = !m->is_silent;
	m->rig.pair->keeps_base = m->is_based;
}

/* A row that all sides have, as wherever Synod has been for a while: two roots,
 * so that the fields tell their writes apart. */
static void begin_row(struct model *m, int64_t key)
{
	struct row row = {.values = {[KEY] = key}};

	m->n_writes = 0;
	m->sum = 0;
	m->deleted_us = 0;
	row.values[LAST_A] = write_last(m, 0);
	row.values[LAST_B] = write_last(m, 0);
	for (unsigned id = 1; id <= SIDES; id++) {
		m->sides[id].row = row;
		m->sides[id].is_gone = false;
		m->sides[id].n_events = m->sides[id].n_captured = 0;
	}
	if (!m->is_based)
		return;
	/* The ledger knows it since somebody changed it. */
	m->sides[1].events[m->sides[1].n_events++] =
		(struct event){.stamp_us = m->clock_us, .now = row, .was = row};
	settle(m);
	for (unsigned id = 1; id <= SIDES; id++)
		m->sides[id].n_events = m->sides[id].n_captured = 0;
}

static void run(struct model *m, int64_t key)
{
	begin_row(m, key);
	for (int i = 0; i < (m->is_busy ? BUSY_STEPS : STEPS); i++) {
		unsigned id = 1 + (unsigned)draw(m, SIDES);
		uint64_t what = draw(m, 10);
		if (m->has_pauses && draw(m, 5) == 0)
			pause_table(m, !m->is_paused);
		else if (what < 4)
			write_row(m, &m->sides[id]);
		else if (what < 7)
			capture(m, id, 1 + draw(m, 3));
		else
			apply(m, id, 1 + draw(m, 4));
	}
	settle(m);
	check(m);
}

static void start_model(struct model *m)
{
	rig_init(&m->rig, SIDES);
	declare_rules(m);
	rig_start(&m->rig);
	for (unsigned id = 1; id <= SIDES; id++)
		m->sides[id].applied = m->rig.index;
}

static void run_many(uint64_t seed, uint64_t n, const struct model *of)
{
	static struct model m;

	for (uint64_t i = 0; i < n; i += RUNS_PER_RIG) {
		m = *of;
		rng_init(&m.rng, seed + i);
		start_model(&m);
		for (int64_t k = 0; k < RUNS_PER_RIG; k++)
			run(&m, k);
		rig_free(&m.rig);
	}
}

static uint64_t n_runs(void)
{
	const char *text = getenv("SYNOD_MERGE_RUNS");

	return text ? strtoull(text, NULL, 10) : 20000;
}

static void test_merges_converge_and_lose_nothing(void **state)
{
	run_many(1, n_runs(), &(struct model){0});
}

static void test_merges_go_by_bases_that_are_kept(void **state)
{
	run_many(1000000000, n_runs() / 10,
		 &(struct model){.is_silent = true, .is_based = true});
}

static void test_rows_of_silent_sources_converge(void **state)
{
	run_many(2000000000, n_runs() / 10, &(struct model){.is_silent = true});
}

static void test_merges_wait_for_a_paused_table(void **state)
{
	run_many(3000000000, n_runs() / 2, &(struct model){.has_pauses = true});
	run_many(4000000000, n_runs() / 10,
		 &(struct model){.has_pauses = true,
				 .is_silent = true,
				 .is_based = true});
}

static void test_merges_reach_rows_that_were_omitted(void **state)
{
	run_many(5000000000, n_runs() / 2,
		 &(struct model){.has_omitted = true});
	run_many(6000000000, n_runs() / 10,
		 &(struct model){.has_omitted = true,
				 .is_silent = true,
				 .is_based = true});
	run_many(7000000000, n_runs() / 10,
		 &(struct model){.has_omitted = true, .is_silent = true});
}

static void test_deletes_win_over_what_was_before(void **state)
{
	run_many(8000000000, n_runs() / 2,
		 &(struct model){.has_deletes = true});
	run_many(9000000000, n_runs() / 10,
		 &(struct model){.has_deletes = true, .is_silent = true});
	run_many(10000000000, n_runs() / 10,
		 &(struct model){.has_deletes = true, .has_pauses = true});
	run_many(11000000000, n_runs() / 10,
		 &(struct model){.has_deletes = true, .has_omitted = true});
}

static void test_busy_rows_keep_their_bases(void **state)
{
	struct model of = {
		.is_silent = true, .is_based = true, .is_busy = true};

	run_many(12000000000, n_runs() / 50, &of);
	of.has_omitted = true;
	run_many(13000000000, n_runs() / 50, &of);
	of.has_pauses = true;
	run_many(14000000000, n_runs() / 50, &of);
}

static void add_and_capture(struct model *m, unsigned id, int64_t amount)
{
	struct side *s = &m->sides[id];

	capture(m, id, EVENTS);
	s->row.values[SUM] += amount;
	m->sum += amount;
	s->events[0] = (struct event){.stamp_us = ++m->clock_us, .now = s->row};
	s->n_events = 1;
	s->n_captured = 0;
	capture(m, id, 1);
}

struct lag {
	unsigned n_versions, n_applied;
	int64_t amount;
};

/* Side 1 increments the counter many times. Side 2 applies some of those
 * versions, and then adds its own amount. */
static struct model *add_while_lagging(struct lag lag)
{
	static struct model m;

	m = (struct model){.is_silent = true, .is_based = true};
	start_model(&m);
	begin_row(&m, 1);
	for (unsigned i = 0; i < lag.n_versions; i++)
		add_and_capture(&m, 1, 1);
	apply(&m, 2, lag.n_applied);
	assert_int_equal(m.sides[2].row.values[SUM], lag.n_applied);
	add_and_capture(&m, 2, lag.amount);
	settle(&m);
	return &m;
}

static void test_a_side_far_behind_loses_no_increment(void **state)
{
	static const struct lag lags[] = {
		{20, 3, 1}, {20, 3, 17}, {1000, 1, 5}, {1100, 1000, 5}};

	for (size_t i = 0; i < sizeof lags / sizeof *lags; i++) {
		struct model *m = add_while_lagging(lags[i]);

		check(m);
		rig_free(&m->rig);
	}
}

/* The second amount makes the two rows equal. */
static void test_an_unknown_base_is_reported_and_journaled(void **state)
{
	static const struct lag lags[] = {{1100, 1050, 1}, {1100, 1050, 50}};

	for (size_t i = 0; i < sizeof lags / sizeof *lags; i++) {
		struct model *m = add_while_lagging(lags[i]);
		struct ledger_figures figures;

		ledger_figures(&m->rig.kv, &figures);
		assert_int_equal(figures.n_conflicts, 1);
		assert_true(has_notice(m));
		for (unsigned id = 1; id <= SIDES; id++)
			assert_int_equal(m->sides[id].row.values[SUM],
					 lags[i].n_applied + lags[i].amount);
		rig_free(&m->rig);
	}
}

/* A restored side offers its edit of a row that is not in flight. */
static void test_a_restored_side_updates_a_row_at_rest(void **state)
{
	struct model *m = add_while_lagging((struct lag){1, 1, 1});

	rig_gap(&m->rig, 2, true);
	add_and_capture(m, 2, 1);
	assert_false(has_notice(m));
	rig_free(&m->rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_merges_converge_and_lose_nothing),
		cmocka_unit_test(test_merges_go_by_bases_that_are_kept),
		cmocka_unit_test(test_rows_of_silent_sources_converge),
		cmocka_unit_test(test_merges_wait_for_a_paused_table),
		cmocka_unit_test(test_merges_reach_rows_that_were_omitted),
		cmocka_unit_test(test_deletes_win_over_what_was_before),
		cmocka_unit_test(test_busy_rows_keep_their_bases),
		cmocka_unit_test(test_a_side_far_behind_loses_no_increment),
		cmocka_unit_test(
			test_an_unknown_base_is_reported_and_journaled),
		cmocka_unit_test(test_a_restored_side_updates_a_row_at_rest),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
