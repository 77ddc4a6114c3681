/* The schema controller: states, next actions and their deadlines. */
#include <stdio.h>

#include "cluster/core/control/command.h"
#include "cluster/core/delivery/hold.h"
#include "connectors/common/table/reshape.h"
#include "node/evolution/controller/controller.h"
#include "proto/level.h"
#include "tests/unit/core/declare.h"
#include "tests/unit/unit.h"

#define POLICY(name) SYNOD__DEFINITION__SYNC__SCHEMA__##name
#define COUNT(list) (sizeof(list) / sizeof *(list))

enum { SOURCE = 1, TARGET = 2, SYNC = 1, N_TABLES = 3 };
enum { MS = 1000, START_US = 1000 * 1000 * MS, NEVER = -1 };

/* A one-way mirror of three tables. Both clocks show now_us. */
struct rig {
	struct declare a;
	Synod__Definition__Sync *sync;
	struct task apply;
	struct tasks_pause pause;
	struct hold hold;
	struct hold_step step;
	struct tasks tasks;
	Synod__Command__Migration record;
	Synod__Command__MigrationRebuild rebuild, *rebuilds[1];
	int64_t now_us;
};

static void open_rig(struct rig *r)
{
	static const char *const names[N_TABLES] = {"item", "price", "stock"};

	*r = (struct rig){.now_us = START_US};
	declare_init(&r->a);
	declare_connection(&r->a, SOURCE, "berlin");
	declare_connection(&r->a, TARGET, "paris");
	r->sync =
		declare_sync(&r->a, SYNC, "shop",
			     catalog_bit(SOURCE) | catalog_bit(TARGET), false);
	r->sync->schema = POLICY(EVOLVE);
	r->sync->mirrored_id = SOURCE;
	for (uint32_t i = 0; i < N_TABLES; i++)
		declare_table(&r->a, r->sync, i + 1, names[i]);
	r->apply = (struct task){
		.id = task_apply_id(SYNC, TARGET),
		.node_id = 1,
		.state = SYNOD__COMMAND__TASK_REPORT__STATE__RUNNING};
	r->tasks = (struct tasks){.list = &r->apply,
				  .n = 1,
				  .pauses = &r->pause,
				  .holds = &r->hold};
	synod__command__migration__init(&r->record);
	r->record.task_id = r->apply.id;
}

static const struct connector *list_no_connector(size_t i)
{
	return NULL;
}

static struct schema_facts make_facts(struct rig *r,
				      Synod__Command__Migration **record,
				      const struct catalog *catalog)
{
	*record = &r->record;
	return (struct schema_facts){.catalog = catalog,
				     .tasks = &r->tasks,
				     .records = record,
				     .n_records = 1,
				     .level = LEVEL_NOW,
				     .now_us = r->now_us,
				     .wall_us = r->now_us,
				     .connector = list_no_connector};
}

static struct schema_decision decide(struct rig *r, struct schema_subject *s)
{
	struct catalog *catalog = catalog_of(&r->a.d);
	Synod__Command__Migration *record = NULL;
	const struct schema_facts f = make_facts(r, &record, catalog);
	const struct schema_decision d = schema_decide(&f, s);

	schema_note_decision(s, &d, r->now_us);
	catalog_free(catalog);
	return d;
}

static int64_t measure_wait_ms(const struct rig *r, struct schema_decision d)
{
	if (d.due_us == INT64_MAX)
		return NEVER;
	return d.due_us > r->now_us ? (d.due_us - r->now_us) / MS : 0;
}

/* -- what can happen to a table -------------------------------------------- */
static Synod__Definition__Column *alter_column(struct rig *r, uint32_t table_id,
					       uint32_t connection_id)
{
	Synod__Definition__Side *side =
		r->sync->tables[table_id - 1]->sides[connection_id - 1];
	Synod__Definition__Column *c = arena_alloc(&r->a.arena, sizeof *c);

	synod__definition__column__init(c);
	c->name = side->columns[1];
	c->field = 2;
	side->altered = arena_alloc(&r->a.arena, sizeof(void *));
	side->altered[0] = c;
	side->n_altered = 1;
	return c;
}

static void pause_table(struct rig *r, int code, connection_set blind)
{
	r->pause = (struct tasks_pause){.sync_id = SYNC,
					.table_id = 1,
					.time_us = r->now_us,
					.code = code,
					.connection_id = SOURCE,
					.blind = blind};
	r->tasks.n_pauses = 1;
}

static void keep_all(struct rig *r)
{
}

static void widen_column(struct rig *r)
{
	alter_column(r, 1, TARGET)->state = COLUMN_STATE(NARROW);
}

static void add_column(struct rig *r)
{
	alter_column(r, 1, TARGET)->state = COLUMN_STATE(EXPECTED);
}

static void drop_column(struct rig *r)
{
	alter_column(r, 1, SOURCE)->pending = COLUMN_PENDING(DROP);
}

static void drop_column_with_consent(struct rig *r)
{
	drop_column(r);
	r->sync->allows_drops = true;
}

static void hold_table(struct rig *r)
{
	r->step = (struct hold_step){.index = 7, .is_held = true};
	r->hold = (struct hold){.task_id = r->apply.id,
				.table_id = 1,
				.code = ERR_SCHEMA,
				.steps = &r->step,
				.n_steps = 1};
	r->tasks.n_holds = 1;
}

static void rename_table(struct rig *r)
{
	r->sync->tables[0]->sides[0]->former = command_text("article");
	hold_table(r);
}

static void drop_table(struct rig *r)
{
	pause_table(r, PAUSE_MISSING, catalog_bit(SOURCE));
}

static void drop_table_under_pause(struct rig *r)
{
	drop_table(r);
	r->sync->schema = POLICY(PAUSE);
}

static void revoke_privilege(struct rig *r)
{
	pause_table(r, ERR_PERMISSION, catalog_bit(SOURCE));
}

static void stop_capture(struct rig *r)
{
	pause_table(r, ERR_SCHEMA, catalog_bit(SOURCE));
}

static void stop_delivery(struct rig *r)
{
	pause_table(r, ERR_SCHEMA, 0);
}

static void await_approval(struct rig *r)
{
	stop_delivery(r);
	r->sync->schema = POLICY(PAUSE);
}

static void pause_manually(struct rig *r)
{
	pause_table(r, 0, 0);
}

static void list_rebuild(struct rig *r)
{
	synod__command__migration_rebuild__init(&r->rebuild);
	r->rebuild.table_id = 1;
	r->rebuilds[0] = &r->rebuild;
	r->record.rebuilds = r->rebuilds;
	r->record.n_rebuilds = 1;
}

static void refuse_step(struct rig *r)
{
	list_rebuild(r);
	r->rebuild.reason = command_text("its key could not be replaced");
}

static void refuse_step_while_paused(struct rig *r)
{
	refuse_step(r);
	pause_manually(r);
}

static void stop_capture_of_listed(struct rig *r)
{
	list_rebuild(r);
	stop_capture(r);
}

static void widen_listed(struct rig *r)
{
	list_rebuild(r);
	widen_column(r);
}

static void load_copy(struct rig *r)
{
	r->sync->tables[0]->sides[1]->replaces = command_text("item");
}

static void swap_copy(struct rig *r)
{
	load_copy(r);
	r->record.swapped_ids = &r->sync->tables[0]->id;
	r->record.n_swapped_ids = 1;
}

static void keep_old_table(struct rig *r)
{
	Synod__Definition__Side *side = r->sync->tables[0]->sides[1];

	side->kept_tables = arena_alloc(&r->a.arena, sizeof(char *));
	side->kept_tables[side->n_kept_tables++] = command_text("synod_old_9");
}

static void keep_old_table_with_consent(struct rig *r)
{
	keep_old_table(r);
	r->sync->allows_drops = true;
}

static void take_new_tables(struct rig *r)
{
	r->sync->takes_tables = true;
}

static void test_state_and_first_action_of_a_table(void **state)
{
	static const struct {
		void (*arrange)(struct rig *r);
		const char *state;
		enum schema_action action;
		int64_t wait_ms;
	} cases[] = {
		{keep_all, "current", ACTION_NONE, NEVER},
		{pause_manually, "current", ACTION_NONE, NEVER},
		{widen_column, "altering", ACTION_FOLLOW_SIDES, 0},
		{add_column, "altering", ACTION_FOLLOW_SIDES, 0},
		{drop_column_with_consent, "altering", ACTION_FOLLOW_SIDES, 0},
		{drop_column, "pending", ACTION_FOLLOW_SIDES, 0},
		{hold_table, "pending", ACTION_FOLLOW_SIDES, 0},
		{stop_delivery, "pending", ACTION_FOLLOW_SIDES, 0},
		{await_approval, "pending", ACTION_NONE, NEVER},
		{rename_table, "renaming", ACTION_FOLLOW_SIDES, 0},
		{drop_table, "missing", ACTION_FOLLOW_SIDES, 0},
		{drop_table_under_pause, "missing", ACTION_CHECK_SIDES, 0},
		{stop_capture, "stopped", ACTION_NONE, NEVER},
		{revoke_privilege, "denied", ACTION_FOLLOW_SIDES, 30000},
		{list_rebuild, "current", ACTION_NONE, NEVER},
		{refuse_step, "current", ACTION_REBUILD, 0},
		{refuse_step_while_paused, "current", ACTION_NONE, NEVER},
		{stop_capture_of_listed, "stopped", ACTION_REBUILD, 3000},
		{load_copy, "rebuilding", ACTION_NONE, NEVER},
		{swap_copy, "rebuilding", ACTION_REBUILD, 0},
		{keep_old_table, "pending", ACTION_NONE, NEVER},
		{keep_old_table_with_consent, "rebuilding", ACTION_REBUILD, 0},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct schema_subject s = {.kind = SUBJECT_TABLE, .id = 1};
		struct schema_subject other = {.kind = SUBJECT_TABLE, .id = 2};
		struct rig r;

		open_rig(&r);
		cases[i].arrange(&r);
		const struct schema_decision d = decide(&r, &s);

		if (strcmp(schema_state_name(d.state), cases[i].state) != 0 ||
		    d.action != cases[i].action ||
		    measure_wait_ms(&r, d) != cases[i].wait_ms)
			fail_msg("case %zu: %s, action %d after %lld ms", i,
				 schema_state_name(d.state), d.action,
				 (long long)measure_wait_ms(&r, d));
		assert_int_equal(decide(&r, &other).state, SCHEMA_CURRENT);
		assert_int_equal(decide(&r, &other).action, ACTION_NONE);
		declare_free(&r.a);
	}
}

/* -- sequences of attempts ------------------------------------------------- */
/* The decision that is expected, and the result of its action. */
struct step {
	enum schema_action action;
	int wait_ms;
	enum schema_result result;
};

static void end_attempt(struct rig *r, struct schema_subject *s,
			struct schema_decision d, enum schema_result result)
{
	r->now_us = d.due_us > r->now_us ? d.due_us : r->now_us;
	schema_note_attempt(s, (struct schema_attempt){d.action, result,
						       r->now_us, r->now_us});
}

static void expect_step(struct rig *r, struct schema_subject *s,
			struct step step)
{
	const struct schema_decision d = decide(r, s);

	if (d.action != step.action || measure_wait_ms(r, d) != step.wait_ms)
		fail_msg("at %lld ms: action %d after %lld ms, not %d after %d",
			 (long long)(r->now_us - START_US) / MS, d.action,
			 (long long)measure_wait_ms(r, d), step.action,
			 step.wait_ms);
	if (step.result != RESULT_NONE)
		end_attempt(r, s, d, step.result);
}

static void test_deadlines_follow_the_results(void **state)
{
	static const struct {
		void (*arrange)(struct rig *r);
		enum schema_subject_kind kind;
		struct step steps[9];
	} cases[] = {
		/* It resumes only after it has fit twice in a row. */
		{drop_table,
		 SUBJECT_TABLE,
		 {{ACTION_FOLLOW_SIDES, 0, RESULT_FITS},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FAILED},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FITS},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FITS},
		  {ACTION_RESUME, 0, RESULT_NONE}}},
		/* It keeps pausing, so it is resumed less often. */
		{stop_delivery,
		 SUBJECT_TABLE,
		 {{ACTION_FOLLOW_SIDES, 0, RESULT_FITS},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FITS},
		  {ACTION_RESUME, 0, RESULT_CHANGED},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FITS},
		  {ACTION_FOLLOW_SIDES, 2000, RESULT_FITS},
		  {ACTION_RESUME, 0, RESULT_CHANGED},
		  {ACTION_FOLLOW_SIDES, 4000, RESULT_NONE}}},
		{widen_column,
		 SUBJECT_TABLE,
		 {{ACTION_FOLLOW_SIDES, 0, RESULT_UNCHANGED},
		  {ACTION_FOLLOW_SIDES, 500, RESULT_CONTINUE},
		  {ACTION_FOLLOW_SIDES, 20, RESULT_NONE}}},
		{stop_capture_of_listed,
		 SUBJECT_TABLE,
		 {{ACTION_REBUILD, 3000, RESULT_RETRY},
		  {ACTION_REBUILD, 1000, RESULT_RETRY},
		  {ACTION_REBUILD, 1000, RESULT_NONE}}},
		{take_new_tables,
		 SUBJECT_SYNC,
		 {{ACTION_UPDATE_TABLES, 0, RESULT_CONTINUE},
		  {ACTION_UPDATE_TABLES, 20, RESULT_RETRY},
		  {ACTION_UPDATE_TABLES, 1000, RESULT_FAILED},
		  {ACTION_UPDATE_TABLES, 30000, RESULT_FAILED},
		  {ACTION_UPDATE_TABLES, 60000, RESULT_CHANGED},
		  {ACTION_UPDATE_TABLES, 15000, RESULT_NONE}}},
		{keep_all, SUBJECT_SYNC, {{ACTION_NONE, NEVER, RESULT_NONE}}},
		{drop_table,
		 SUBJECT_SYNC,
		 {{ACTION_UPDATE_TABLES, 0, RESULT_NONE}}},
		{rename_table,
		 SUBJECT_SYNC,
		 {{ACTION_UPDATE_TABLES, 0, RESULT_NONE}}},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct schema_subject s = {.kind = cases[i].kind, .id = 1};
		const struct step *step = cases[i].steps;
		struct rig r;

		open_rig(&r);
		cases[i].arrange(&r);
		do
			expect_step(&r, &s, *step);
		while (step++->result != RESULT_NONE);
		declare_free(&r.a);
	}
}

static void repeat_result(struct rig *r, struct schema_subject *s,
			  enum schema_result result, unsigned n)
{
	while (n--)
		end_attempt(r, s, decide(r, s), result);
}

static void test_rest_grows_to_a_limit(void **state)
{
	static const struct {
		void (*arrange)(struct rig *r);
		int min_ms, max_ms;
	} cases[] = {{widen_column, 500, 30000},
		     {hold_table, 500, 30000},
		     {drop_column, 2000, 256000},
		     {drop_table, 2000, 2000}};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct schema_subject s = {.kind = SUBJECT_TABLE, .id = 1};
		struct rig r;

		open_rig(&r);
		cases[i].arrange(&r);
		repeat_result(&r, &s, RESULT_UNCHANGED, 100);
		expect_step(&r, &s,
			    (struct step){ACTION_FOLLOW_SIDES, cases[i].max_ms,
					  RESULT_RETRY});
		/* Its revision has lost against another one. */
		expect_step(&r, &s,
			    (struct step){ACTION_FOLLOW_SIDES, cases[i].min_ms,
					  RESULT_UNCHANGED});
		/* A change of the table's definition ends the rest. */
		declare_field(&r.a, r.sync->tables[0], "colour");
		expect_step(&r, &s,
			    (struct step){ACTION_FOLLOW_SIDES, 0, RESULT_NONE});
		declare_free(&r.a);
	}
}

static void test_failing_table_delays_no_other(void **state)
{
	struct schema_subject failing = {.kind = SUBJECT_TABLE, .id = 1};
	struct schema_subject altered = {.kind = SUBJECT_TABLE, .id = 2};
	struct schema_subject polled = {.kind = SUBJECT_TABLE, .id = 3};
	struct rig r;

	open_rig(&r);
	widen_column(&r);
	alter_column(&r, polled.id, SOURCE)->pending = COLUMN_PENDING(DROP);
	const struct schema_decision overdue = decide(&r, &polled);

	repeat_result(&r, &failing, RESULT_FAILED, 100);
	alter_column(&r, altered.id, TARGET)->state = COLUMN_STATE(EXPECTED);
	const struct schema_decision d = decide(&r, &altered);
	const struct schema_decision resting = decide(&r, &failing);

	assert_int_equal(d.action, ACTION_FOLLOW_SIDES);
	assert_int_equal(measure_wait_ms(&r, d), 0);
	assert_int_equal(measure_wait_ms(&r, resting), 30000);
	assert_true(schema_goes_first(&d, &resting));
	assert_true(overdue.due_us < d.due_us);
	assert_true(schema_goes_first(&d, &overdue));
	assert_false(schema_goes_first(&overdue, &d));
	declare_free(&r.a);
}

static void test_change_during_an_attempt_is_not_missed(void **state)
{
	struct schema_subject s = {.kind = SUBJECT_TABLE, .id = 1};
	struct rig r;

	open_rig(&r);
	widen_column(&r);
	const struct schema_decision d = decide(&r, &s);

	s.running = 1U << d.action;
	hold_table(&r);
	expect_step(&r, &s, (struct step){ACTION_NONE, NEVER, RESULT_NONE});
	s.running = 0;
	end_attempt(&r, &s, d, RESULT_UNCHANGED);
	expect_step(&r, &s, (struct step){ACTION_FOLLOW_SIDES, 0, RESULT_NONE});
	declare_free(&r.a);
}

/* -- syncs ----------------------------------------------------------------- */
static void test_long_update_of_tables_comes_in_runs(void **state)
{
	struct schema_subject s = {.kind = SUBJECT_SYNC, .id = SYNC};
	struct rig r;

	open_rig(&r);
	take_new_tables(&r);
	repeat_result(&r, &s, RESULT_CONTINUE, SCHEMA_RETRIES_MAX);
	expect_step(
		&r, &s,
		(struct step){ACTION_UPDATE_TABLES, 15000, RESULT_CONTINUE});
	expect_step(&r, &s,
		    (struct step){ACTION_UPDATE_TABLES, 20, RESULT_CHANGED});
	/* A comparison has seen another set of tables. */
	r.record.tables_digest++;
	expect_step(&r, &s,
		    (struct step){ACTION_UPDATE_TABLES, 0, RESULT_NONE});
	declare_free(&r.a);
}

static void test_dropped_table_leaves_when_nothing_needs_it(void **state)
{
	static const struct {
		int gone_ms;
		bool is_recorded, leaves;
	} cases[] = {{9000, true, false},
		     {11000, false, false},
		     {11000, true, true}};

	for (size_t i = 0; i < COUNT(cases); i++) {
		Synod__Command__Migration *record = NULL;
		struct rig r;

		open_rig(&r);
		drop_table(&r);
		r.now_us += (int64_t)cases[i].gone_ms * MS;
		r.record.dropped_ids = &r.pause.table_id;
		r.record.n_dropped_ids = cases[i].is_recorded;
		struct catalog *catalog = catalog_of(&r.a.d);
		const struct schema_facts f = make_facts(&r, &record, catalog);
		const struct evolve_request ask =
			schema_request_tables(&f, r.sync);

		assert_int_equal(capture_tables_has(&ask.dropped, 1),
				 cases[i].leaves);
		assert_false(capture_tables_has(&ask.captured, 1));
		assert_true(capture_tables_has(&ask.captured, 2));
		catalog_free(catalog);
		declare_free(&r.a);
	}
}

/* -- reports and targets --------------------------------------------------- */
static void test_report_does_not_wait_long_for_a_database(void **state)
{
	struct schema_subject first = {.kind = SUBJECT_REPORT,
				       .id = 1,
				       .is_awaited = true,
				       .has_shape = true};
	struct schema_subject later = first;
	struct rig r;

	open_rig(&r);
	expect_step(&r, &first,
		    (struct step){ACTION_FOLLOW_REPORT, 0, RESULT_NONE});
	first.running = 1U << ACTION_FOLLOW_REPORT;
	expect_step(&r, &first, (struct step){ACTION_NONE, 2000, RESULT_NONE});
	r.now_us += 2000L * MS;
	expect_step(&r, &first,
		    (struct step){ACTION_RECORD_REPORT, 0, RESULT_FAILED});
	/* A refusal is final. */
	expect_step(&r, &first, (struct step){ACTION_NONE, NEVER, RESULT_NONE});
	later.blocked_us = first.since_us;
	expect_step(&r, &later,
		    (struct step){ACTION_RECORD_REPORT, 0, RESULT_NONE});
	declare_free(&r.a);
}

static void test_next_action_of_a_target(void **state)
{
	static const struct {
		enum schema_plan plan;
		unsigned running;
		bool is_awaited, is_stopped;
		struct step step;
	} cases[] = {
		{PLAN_NONE, .step = {ACTION_COMPARE, 500, RESULT_NONE}},
		{PLAN_NONE, .is_awaited = true,
		 .step = {ACTION_COMPARE, 100, RESULT_NONE}},
		{PLAN_NONE, .is_stopped = true,
		 .step = {ACTION_NONE, NEVER, RESULT_NONE}},
		{PLAN_NEW, .step = {ACTION_REQUEST_BARRIER, 0, RESULT_NONE}},
		{PLAN_AWAITS_ROWS, .step = {ACTION_COMPARE, 500, RESULT_NONE}},
		{PLAN_HAS_ROWS, .step = {ACTION_COMPARE, 0, RESULT_NONE}},
		{PLAN_CONFIRMED, .step = {ACTION_BUILD, 0, RESULT_NONE}},
		{PLAN_NONE, 1U << ACTION_BUILD,
		 .step = {ACTION_COMPARE, 500, RESULT_NONE}},
		{PLAN_NEW, 1U << ACTION_COMPARE,
		 .step = {ACTION_NONE, NEVER, RESULT_NONE}},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct schema_subject s = {.kind = SUBJECT_TARGET,
					   .id = task_apply_id(SYNC, TARGET)};
		struct rig r;

		open_rig(&r);
		expect_step(&r, &s,
			    (struct step){ACTION_COMPARE, 0, RESULT_CHANGED});
		s.plan = cases[i].plan;
		s.running = cases[i].running;
		s.is_awaited = cases[i].is_awaited;
		r.apply.node_id = !cases[i].is_stopped;
		expect_step(&r, &s, cases[i].step);
		declare_free(&r.a);
	}
}

static void test_idle_target_is_woken_by_its_capture(void **state)
{
	static const struct {
		bool can_rest, is_announced, is_capture_failing;
		int wait_ms;
	} cases[] = {
		{.can_rest = true, .wait_ms = 30000},
		{.can_rest = true, .is_announced = true, .wait_ms = 0},
		{.can_rest = true, .is_capture_failing = true, .wait_ms = 5000},
		{.can_rest = false, .wait_ms = 5000},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		struct schema_subject s = {.kind = SUBJECT_TARGET,
					   .id = task_apply_id(SYNC, TARGET),
					   .can_rest = cases[i].can_rest};
		struct rig r;

		open_rig(&r);
		struct task tasks[] = {r.apply, r.apply};

		tasks[0].id = task_capture_id(SOURCE);
		tasks[0].code = cases[i].is_capture_failing ? ERR_NETWORK : 0;
		r.tasks.list = tasks;
		r.tasks.n = COUNT(tasks);
		expect_step(&r, &s,
			    (struct step){ACTION_COMPARE, 0, RESULT_CHANGED});
		r.now_us += 60000L * MS;
		expect_step(&r, &s,
			    (struct step){ACTION_COMPARE, 0, RESULT_UNCHANGED});
		s.is_announced = cases[i].is_announced;
		expect_step(&r, &s,
			    (struct step){ACTION_COMPARE, cases[i].wait_ms,
					  RESULT_NONE});
		/* The next owner does not know what the last one has missed. */
		tasks[0].epoch++;
		expect_step(&r, &s,
			    (struct step){ACTION_COMPARE, 0, RESULT_NONE});
		declare_free(&r.a);
	}
}

static void test_slow_comparison_does_not_delay_a_migration(void **state)
{
	enum { SLOW_MS = 3000, SHARE_MS = 10 * SLOW_MS, PROMPT_MS = 2000 };
	struct schema_subject s = {.kind = SUBJECT_TARGET,
				   .id = task_apply_id(SYNC, TARGET)};
	struct rig r;

	open_rig(&r);
	expect_step(&r, &s, (struct step){ACTION_COMPARE, 0, RESULT_CHANGED});
	r.now_us += 60000L * MS;
	expect_step(&r, &s, (struct step){ACTION_COMPARE, 0, RESULT_UNCHANGED});
	s.took_us = (int64_t)SLOW_MS * MS;
	expect_step(&r, &s,
		    (struct step){ACTION_COMPARE, SHARE_MS, RESULT_NONE});
	s.is_announced = true;
	expect_step(&r, &s,
		    (struct step){ACTION_COMPARE, PROMPT_MS, RESULT_NONE});
	declare_free(&r.a);
}

/* Returns how long a column is retried with this result before a rebuild. */
static int64_t measure_patience_ms(enum schema_result result)
{
	enum { ATTEMPTS_MAX = 100 };
	struct schema_subject s = {.kind = SUBJECT_TABLE, .id = 1};
	int64_t patience_ms = NEVER;
	struct rig r;

	open_rig(&r);
	widen_listed(&r);
	for (int i = 0; i < ATTEMPTS_MAX && patience_ms == NEVER; i++) {
		const struct schema_decision d = decide(&r, &s);

		end_attempt(&r, &s, d, result);
		if (d.action == ACTION_REBUILD)
			patience_ms = (r.now_us - START_US) / MS;
	}
	declare_free(&r.a);
	return patience_ms;
}

static void test_refusal_leads_to_a_rebuild_but_a_lock_does_not(void **state)
{
	assert_int_equal(measure_patience_ms(RESULT_UNCHANGED), 6000);
	assert_int_equal(measure_patience_ms(RESULT_RETRY), NEVER);
}

/* Repeats fruitless attempts until another action is due. */
static struct schema_decision skip_attempts(struct rig *r,
					    struct schema_subject *s)
{
	enum { ATTEMPTS_MAX = 100 };
	struct schema_decision d = decide(r, s);

	for (int i = 0; i < ATTEMPTS_MAX && d.action == ACTION_FOLLOW_SIDES;
	     i++) {
		end_attempt(r, s, d, RESULT_UNCHANGED);
		d = decide(r, s);
	}
	return d;
}

static void test_bidirectional_side_is_paused_before_its_rebuild(void **state)
{
	struct schema_subject s = {.kind = SUBJECT_TABLE, .id = 1};
	struct rig r;

	open_rig(&r);
	r.sync->is_two_way = true;
	for (size_t i = 0; i < N_TABLES; i++) {
		r.sync->tables[i]->sides[0]->is_target = true;
		r.sync->tables[i]->sides[1]->is_source = true;
	}
	stop_capture_of_listed(&r);
	struct schema_decision d = skip_attempts(&r, &s);

	assert_int_equal(d.action, ACTION_PAUSE);
	end_attempt(&r, &s, d, RESULT_CHANGED);
	pause_table(&r, ERR_SCHEMA, catalog_bit(SOURCE) | catalog_bit(TARGET));
	r.pause.is_for_rebuild = true;
	d = decide(&r, &s);
	assert_int_equal(d.action, ACTION_REBUILD);
	assert_string_equal(d.waits_for, "its rebuild to begin");
	declare_free(&r.a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_state_and_first_action_of_a_table),
		cmocka_unit_test(test_deadlines_follow_the_results),
		cmocka_unit_test(test_rest_grows_to_a_limit),
		cmocka_unit_test(test_failing_table_delays_no_other),
		cmocka_unit_test(test_change_during_an_attempt_is_not_missed),
		cmocka_unit_test(test_long_update_of_tables_comes_in_runs),
		cmocka_unit_test(
			test_dropped_table_leaves_when_nothing_needs_it),
		cmocka_unit_test(test_report_does_not_wait_long_for_a_database),
		cmocka_unit_test(test_next_action_of_a_target),
		cmocka_unit_test(test_idle_target_is_woken_by_its_capture),
		cmocka_unit_test(
			test_slow_comparison_does_not_delay_a_migration),
		cmocka_unit_test(
			test_refusal_leads_to_a_rebuild_but_a_lock_does_not),
		cmocka_unit_test(
			test_bidirectional_side_is_paused_before_its_rebuild),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
