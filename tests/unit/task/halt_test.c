/* A stream in front of a change that the definition does not know: it waits for
 * the other sides, and does not wait for ever. And what a capture says that
 * makes no progress. */
#include "node/task/capture/capture.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/metrics.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/connector.h"
#include "declare.h"
#include "ports.h"
#include "proto/definition.pb-c.h"
#include "tests/unit/unit.h"

enum { STEP_US = 1000 };

struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the rig */
	struct task_spec spec;
	struct task_ports ports;
	struct capture *capture;
	bool has_news; /* the source stops there */
	size_t n_opened, n_closed, n_tables, n_polled;
	bool stops_at_news;
	int64_t load_held_ms, silent_ms;
	bool has_moved; /* the source, and the log refuses to hear it */
	/* the node */
	int answer; /* of evolve */
	size_t n_asked;
	uint32_t asked_id;
	char asked[ERR_TEXT_MAX];
	char reason[TASK_TEXT_MAX]; /* of the pause that was proposed */
	uint32_t paused_id;
	size_t n_pauses;
	int reported_code;
	int64_t now_us;
};

/* -- the source ------------------------------------------------------------ */
struct capture_handle {
	struct rig *rig;
};

static int fake_open(const struct capture_setup *s, struct capture_handle **out,
		     struct err *e)
{
	struct rig *r = s->target.secrets->ctx;

	r->n_opened++;
	r->n_tables = s->n_tables;
	r->stops_at_news = s->tables[0].stops_at_news;
	*out = mem_zero(1, sizeof **out);
	(*out)->rig = r;
	return 0;
}

static int fake_start(struct capture_handle *h, struct bytes position,
		      struct err *e)
{
	return 0;
}

static int fake_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		     struct change_writer *w, struct value_buf *position,
		     struct err *e)
{
	h->rig->n_polled++;
	if (h->rig->has_moved)
		value_buf_put(position, "b", 1);
	if (h->rig->has_news)
		return err_about_news(
			e,
			err_set(e, ERR_SCHEMA,
				"table stock: column colour is new"),
			"stock", "colour");
	return 0;
}

static void fake_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){.table_loading = 1,
					.silent_ms = h->rig->silent_ms,
					.load_held_ms = h->rig->load_held_ms};
}

static void fake_close(struct capture_handle *h)
{
	h->rig->n_closed++;
	free(h);
}

static const struct connector fake = {
	.type = "fake",
	.capture.open = fake_open,
	.capture.start = fake_start,
	.capture.poll = fake_poll,
	.capture.figures = fake_figures,
	.capture.close = fake_close,
};

/* -- the node -------------------------------------------------------------- */
static int fake_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	struct rig *r = ctx;

	if (r->has_moved)
		return ERR_LIMIT;
	Synod__Command__Command *c = ports_unpack(blob_bytes(command));

	assert_int_equal(c->body_case, SYNOD__COMMAND__COMMAND__BODY_PAUSE);
	r->n_pauses++;
	r->paused_id = c->pause->table_id;
	snprintf(r->reason, sizeof r->reason, "%s", c->pause->reason);
	synod__command__command__free_unpacked(c, NULL);
	return 0;
}

static uint64_t fake_decided(void *ctx)
{
	return 5;
}

static uint64_t fake_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	value_buf_put(buf, "a", 1);
	return 5;
}

static int fake_evolve(void *ctx, uint32_t table_id, const char *column,
		       struct err *e)
{
	struct rig *r = ctx;

	r->n_asked++;
	r->asked_id = table_id;
	snprintf(r->asked, sizeof r->asked, "%s", column);
	if (r->answer < 0)
		return err_set(e, r->answer, "rome has no such type");
	return r->answer;
}

static void fake_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	((struct rig *)ctx)->reported_code = e ? e->code : 0;
}

static int64_t fake_now(void *ctx)
{
	return ((struct rig *)ctx)->now_us;
}

static struct rig *rig_new(Synod__Definition__Sync__Schema schema)
{
	struct rig *r = mem_zero(1, sizeof *r);

	declare_init(&r->declare);
	declare_connection(&r->declare, 1, "paris");
	declare_connection(&r->declare, 2, "rome");
	Synod__Definition__Sync *sync =
		declare_sync(&r->declare, 1, "pair", 6, true);
	sync->schema = schema;
	declare_table(&r->declare, sync, 1, "stock");
	declare_table(&r->declare, sync, 2, "column"); /* as the text says */
	r->catalog = catalog_of(&r->declare.d);
	r->secrets.ctx = r;
	r->spec = (struct task_spec){
		.id = 1,
		.epoch = 5,
		.catalog = r->catalog,
		.connector = &fake,
		.target = {.secrets = &r->secrets},
	};
	r->ports = ports_quiet(r);
	r->ports.propose = fake_propose;
	r->ports.decided = fake_decided;
	r->ports.position = fake_position;
	r->ports.evolve = fake_evolve;
	r->ports.report = fake_report;
	r->ports.now_us = fake_now;
	r->ports.wall_us = fake_now;
	r->capture = capture_new(&r->spec, &r->ports);
	return r;
}

static void rig_free(struct rig *r)
{
	capture_free(r->capture);
	catalog_free(r->catalog);
	declare_free(&r->declare);
	assert_int_equal(r->n_opened, r->n_closed);
	free(r);
}

static void pass(struct rig *r, int64_t us)
{
	for (int64_t until_us = r->now_us + us; r->now_us < until_us;) {
		r->now_us += STEP_US;
		capture_step(r->capture, 0);
	}
}

/* Up to where the source stops. */
static struct rig *stopped(Synod__Definition__Sync__Schema schema)
{
	struct rig *r = rig_new(schema);

	pass(r, 3L * STEP_US);
	assert_int_equal(r->n_opened, 1);
	r->has_news = true;
	pass(r, STEP_US);
	return r;
}

/* -- tests ----------------------------------------------------------------- */
static void test_halt_waits_with_the_source_open(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);
	size_t n_polled = r->n_polled;

	pass(r, (int64_t)LIMIT_EVOLVE_MS * 1000 - 10L * STEP_US);
	assert_true(r->stops_at_news);
	assert_true(r->n_asked > 100);
	assert_int_equal(r->asked_id, 1);
	assert_string_equal(r->asked, "colour");
	assert_int_equal(r->n_polled, n_polled);
	assert_int_equal(r->n_closed, 0);
	assert_int_equal(r->n_pauses, 0);
	rig_free(r);
}

static void test_halt_opens_anew_when_nothing_is_in_the_way(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	r->answer = 1;
	r->has_news = false;
	pass(r, 5L * STEP_US);
	assert_int_equal(r->n_opened, 2);
	assert_int_equal(r->n_tables, 2);
	assert_int_equal(r->n_pauses, 0);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
	rig_free(r);
}

static void test_halt_that_is_refused_pauses_the_table_alone(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	r->answer = ERR_INVALID;
	pass(r, STEP_US);
	r->has_news = false;
	pass(r, 5L * STEP_US);
	assert_int_equal(r->n_pauses, 1);
	assert_int_equal(r->paused_id, 1);
	assert_string_equal(
		r->reason,
		"schema: paris: table stock: column colour is new; rome "
		"has no such type; synodctl schema show 1");
	assert_int_equal(r->n_tables, 1); /* the other one goes on */
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
	rig_free(r);
}

static void test_halt_ends_when_its_time_is_over(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	pass(r, (int64_t)LIMIT_EVOLVE_MS * 1000 - 10L * STEP_US);
	assert_int_equal(r->n_pauses, 0);
	pass(r, 20L * STEP_US);
	assert_int_equal(r->n_pauses, 1);
	assert_int_equal(r->paused_id, 1);
	assert_contains(r->reason, "within 5 s");
	rig_free(r);
}

/* "Done" again and again, and the source stops at the same change. */
static void test_halt_at_one_change_ends_however_often_it_opens(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	r->answer = 1;
	pass(r, (int64_t)LIMIT_EVOLVE_MS * 1000 + 20L * STEP_US);
	assert_int_equal(r->n_pauses, 1);
	assert_int_equal(r->paused_id, 1);
	assert_contains(r->reason,
			"the other sides are not missing any column");
	rig_free(r);
}

static void test_halt_is_none_where_a_person_decides(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__PAUSE);

	r->has_news = false;
	pass(r, 5L * STEP_US);
	assert_true(r->n_asked == 0);
	assert_int_equal(r->n_pauses, 1);
	assert_contains(r->reason, "colour");
	assert_contains(r->reason, "synodctl schema show 1");
	assert_int_equal(r->n_tables, 1);
	rig_free(r);
}

static void test_halt_is_none_where_news_does_not_stop(void **state)
{
	struct rig *r = stopped(SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW);

	assert_false(r->stops_at_news);
	r->has_news = false; /* a column is gone, say: as in any case */
	pass(r, 5L * STEP_US);
	assert_true(r->n_asked == 0);
	assert_int_equal(r->n_pauses, 1);
	rig_free(r);
}

/* Where a side knows its columns a new one is asked about, too; and it takes as
 * long as it takes, for nobody has to do anything. */
static void test_halt_waits_until_a_column_is_known(void **state)
{
	static char none[] = "";
	static char *known[] = {none};
	struct rig *r = rig_new(SYNOD__DEFINITION__SYNC__SCHEMA__FOLLOW);
	Synod__Definition__Side *side =
		r->declare.d.syncs[0]->tables[0]->sides[0];

	side->ignored = known;
	side->n_ignored = 1;
	catalog_free(r->catalog);
	r->catalog = catalog_of(&r->declare.d);
	r->spec.catalog = r->catalog;
	pass(r, 3L * STEP_US);
	assert_true(r->stops_at_news);
	r->has_news = true;
	pass(r, (int64_t)LIMIT_EVOLVE_MS * 1000 + 20L * STEP_US);
	assert_true(r->n_asked > 100);
	assert_int_equal(r->n_pauses, 0);
	rig_free(r);
}

static void test_halt_is_none_where_nobody_can_do_it(void **state)
{
	struct rig *r = rig_new(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	r->ports.evolve = NULL;
	pass(r, 3L * STEP_US);
	r->has_news = true;
	pass(r, STEP_US);
	r->has_news = false;
	pass(r, 5L * STEP_US);
	assert_int_equal(r->n_pauses, 1);
	rig_free(r);
}

static void test_a_load_says_what_it_waits_for(void **state)
{
	struct rig *r = rig_new(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);
	const int64_t held_ms[] = {500, 5000, 0};
	const int codes[] = {0, ERR_LOCKED, 0};

	for (size_t i = 0; i < 3; i++) {
		r->load_held_ms = held_ms[i];
		pass(r, 2000L * STEP_US);
		assert_int_equal(r->reported_code, codes[i]);
	}
	rig_free(r);
}

/* What it waits for when time enough has passed; "": it is not stuck. */
static const char *stuck_doing(struct rig *r)
{
	struct task_stuck stuck = {.doing = ""};

	pass(r, (LIMIT_STUCK_MS + 3000L) * 1000);
	capture_is_stuck(r->capture, &stuck);
	return stuck.doing;
}

static void test_a_source_is_stuck_unless_it_is_idle(void **state)
{
	struct rig *r = rig_new(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);
	struct metric *waiting = mem_zero(1, sizeof *waiting);
	struct meter_board board = {.of[METER_WAITING] = waiting};

	r->spec.target.meters = &board;
	assert_string_equal(stuck_doing(r), "");
	r->silent_ms = 60000;
	assert_contains(stuck_doing(r), "not even a heartbeat");
	r->silent_ms = 0;
	metric_set(waiting, 5);
	assert_contains(stuck_doing(r), "is not delivering");
	metric_set(waiting, 0);
	r->load_held_ms = 60000;
	assert_contains(stuck_doing(r), "a locked row");
	r->load_held_ms = 0;
	assert_string_equal(stuck_doing(r), "");
	rig_free(r);
	free(waiting);
}

static void test_a_batch_that_never_commits_is_a_stall(void **state)
{
	struct rig *r = rig_new(SYNOD__DEFINITION__SYNC__SCHEMA__EVOLVE);

	r->has_moved = true;
	assert_contains(stuck_doing(r), "is not accepting");
	rig_free(r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_load_says_what_it_waits_for),
		cmocka_unit_test(test_a_source_is_stuck_unless_it_is_idle),
		cmocka_unit_test(test_a_batch_that_never_commits_is_a_stall),
		cmocka_unit_test(test_halt_waits_with_the_source_open),
		cmocka_unit_test(
			test_halt_opens_anew_when_nothing_is_in_the_way),
		cmocka_unit_test(
			test_halt_that_is_refused_pauses_the_table_alone),
		cmocka_unit_test(test_halt_ends_when_its_time_is_over),
		cmocka_unit_test(
			test_halt_at_one_change_ends_however_often_it_opens),
		cmocka_unit_test(test_halt_is_none_where_a_person_decides),
		cmocka_unit_test(test_halt_is_none_where_news_does_not_stop),
		cmocka_unit_test(test_halt_waits_until_a_column_is_known),
		cmocka_unit_test(test_halt_is_none_where_nobody_can_do_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
