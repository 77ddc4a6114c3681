/* A capture that met a gap, from the event to the healed table: over a source
 * and another side that are tables in memory and do what the test wants, with
 * the comparison on its real thread. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "cluster/core/control/command.h"
#include "connectors/interface/capture.h"
#include "declare.h"
#include "heal_sides.h"
#include "node/task/capture/capture.h"
#include "ports.h"
#include "tests/unit/unit.h"
#include "tests/unit/values.h"

enum { TEXTS_MAX = 8192 };

struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct connector_secrets secrets; /* carries the sides */
	struct task_spec spec;
	struct task_ports ports;
	struct capture *capture;
	struct sides sides;
	/* the node */
	atomic_uint_fast64_t decided;
	struct value_buf ledger;
	struct value_buf proposal; /* the command; len 0: none */
	uint64_t ticket;
	size_t n_streamed, n_given;
	char texts[TEXTS_MAX]; /* events and reports, one a line */
};

static int64_t now_us(void *ctx)
{
	struct clock c = clock_system();

	return clock_mono_us(&c);
}

static void say(struct rig *r, const char *what, const char *text)
{
	size_t n = strlen(r->texts);

	snprintf(r->texts + n, sizeof r->texts - n, "%s %s\n", what, text);
}

/* -- the node -------------------------------------------------------------- */
static int node_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	struct rig *r = ctx;

	if (r->proposal.len)
		return ERR_BUSY;
	value_buf_put(&r->proposal, command->data, command->len);
	r->ticket = ticket;
	return 0;
}

static uint64_t node_decided(void *ctx)
{
	return atomic_load(&((struct rig *)ctx)->decided);
}

static uint64_t node_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	struct rig *r = ctx;

	value_buf_put(buf, r->ledger.data, r->ledger.len);
	return node_decided(ctx);
}

static void node_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	say(ctx, task_state_name(state), e ? e->text : "ok");
}

static void node_event(void *ctx, const char *type, const char *text,
		       const struct err_subject *about)
{
	say(ctx, type, text);
}

static void node_count(void *ctx, const struct task_count *c)
{
	if (c->kind == TASK_COUNT_HEALED)
		((struct rig *)ctx)->n_given += c->n;
}

static const struct connector *node_connector(void *ctx, const char *type)
{
	return &sides_connector;
}

static uint64_t node_arrived(void *ctx, uint32_t sync_id)
{
	return node_decided(ctx);
}

/* What the apply task of the other side makes of a change. */
static void apply(struct rig *r, const struct change *c)
{
	struct value v[2];

	assert_int_equal(change_key_values(c->key, v, 1), 1);
	int64_t k = v[0].i64;
	pthread_mutex_lock(&r->sides.lock);
	if (c->op == CHANGE_ABSENT) {
		r->sides.rows[1][k] = 0;
	} else {
		assert_int_equal(change_values(c, v), 0);
		r->sides.rows[1][k] = v[1].i64;
	}
	pthread_mutex_unlock(&r->sides.lock);
	r->n_streamed += c->op == CHANGE_PUT;
}

/* The log takes what was proposed, if it follows; it is applied at once. */
static void commit(struct rig *r)
{
	Synod__Command__Command *c = ports_unpack(value_buf_view(&r->proposal));
	struct change_reader in;
	struct change_txn txn;
	struct change change;

	r->proposal.len = 0;
	assert_non_null(c->batch);
	struct bytes from = {c->batch->from.data, c->batch->from.len};
	uint64_t index = atomic_fetch_add(&r->decided, 1) + 1;
	if (bytes_compare(from,
			  (struct bytes){r->ledger.data, r->ledger.len}) == 0) {
		r->ledger.len = 0;
		value_buf_put(&r->ledger, c->batch->to.data, c->batch->to.len);
		change_reader_init(&in, (struct bytes){c->batch->changes.data,
						       c->batch->changes.len});
		while (change_next_txn(&in, &txn) == 1)
			while (change_next(&in, &change) == 1)
				apply(r, &change);
	}
	synod__command__command__free_unpacked(c, NULL);
	capture_fate(r->capture,
		     &(struct task_fate){.ticket = r->ticket, .index = index});
}

static void step(struct rig *r)
{
	const struct timespec nap = {.tv_nsec = 1000000};

	(void)capture_step(r->capture, 0);
	if (r->proposal.len)
		commit(r);
	nanosleep(&nap, NULL);
}

/* -- facts ----------------------------------------------------------------- */
static bool is_healed(struct rig *r)
{
	return strstr(r->texts, "gap_healed") &&
	       r->ledger.data[0] == SIDES_WHOLE;
}

static bool has_reader(struct rig *r)
{
	pthread_mutex_lock(&r->sides.lock);
	bool has = r->sides.is_hanging;
	pthread_mutex_unlock(&r->sides.lock);
	return has;
}

static bool has_told(struct rig *r)
{
	return strstr(r->texts, "rome is not reached") != NULL;
}

static bool has_streamed(struct rig *r)
{
	return r->n_streamed >= 20;
}

static bool has_left(struct rig *r)
{
	return r->ledger.data[0] == SIDES_HEALING &&
	       capture_state(r->capture) == TASK_RUNNING;
}

static void until(struct rig *r, bool (*fact)(struct rig *r))
{
	int64_t end_us = now_us(NULL) + SIDES_WAIT_MS * 1000;

	while (!fact(r)) {
		if (now_us(NULL) > end_us)
			fail_msg("it does not become so: %s", r->texts);
		step(r);
	}
}

static void assert_equal_sides(struct rig *r)
{
	pthread_mutex_lock(&r->sides.lock);
	assert_memory_equal(r->sides.rows[0], r->sides.rows[1],
			    sizeof r->sides.rows[0]);
	pthread_mutex_unlock(&r->sides.lock);
}

static int setup(void **state)
{
	struct rig *r = mem_zero(1, sizeof *r);

	declare_pair(&r->declare);
	r->catalog = catalog_of(&r->declare.d);
	r->secrets.ctx = &r->sides;
	sides_init(&r->sides);
	r->spec = (struct task_spec){.id = 1,
				     .epoch = 5,
				     .catalog = r->catalog,
				     .connector = &sides_connector,
				     .target = {.secrets = &r->secrets},
				     .scratch = "/tmp"};
	r->ports = ports_quiet(r);
	r->ports.propose = node_propose;
	r->ports.decided = node_decided;
	r->ports.position = node_position;
	r->ports.report = node_report;
	r->ports.event = node_event;
	r->ports.count = node_count;
	r->ports.connector = node_connector;
	r->ports.arrived = node_arrived;
	r->ports.now_us = now_us;
	r->ports.wall_us = now_us;
	atomic_store(&r->decided, 5);
	value_buf_put(&r->ledger, "a\0", 2);
	r->capture = capture_new(&r->spec, &r->ports);
	*state = r;
	return 0;
}

static int teardown(void **state)
{
	struct rig *r = *state;

	capture_free(r->capture);
	assert_int_equal(r->sides.n_open_readers, 0);
	catalog_free(r->catalog);
	declare_free(&r->declare);
	sides_clear(&r->sides);
	value_buf_free(&r->ledger);
	value_buf_free(&r->proposal);
	free(r);
	return 0;
}

/* -- tests ----------------------------------------------------------------- */
static void test_heal_gives_what_differs_and_no_more(void **state)
{
	struct rig *r = *state;

	until(r, is_healed);
	assert_equal_sides(r);
	assert_int_equal(r->n_given, 3);
	const char *found = strstr(r->texts, "gap_found");
	const char *left = strstr(r->texts, "gap_left");
	assert_non_null(found);
	assert_non_null(left);
	assert_true(found < left);
	assert_true(left < strstr(r->texts, "gap_healed"));
}

static void test_heal_waits_for_a_side_while_the_stream_flows(void **state)
{
	struct rig *r = *state;
	struct capture_figures figures;

	r->sides.is_away = true;
	until(r, has_told);
	r->sides.stream = 20;
	until(r, has_streamed);
	assert_int_equal(capture_state(r->capture), TASK_RUNNING);
	assert_lacks(r->texts, "gap_healed");
	capture_figures_of(r->capture, &figures);
	assert_int_equal(figures.n_tables_healing, 1);
	assert_int_equal(figures.table_healing, 1);
	pthread_mutex_lock(&r->sides.lock);
	r->sides.is_away = false;
	pthread_mutex_unlock(&r->sides.lock);
	until(r, is_healed);
	assert_equal_sides(r);
}

/* Nothing but the position is kept: the next owner begins the table again. */
static void test_heal_goes_on_with_a_new_owner(void **state)
{
	struct rig *r = *state;

	r->sides.hangs = true;
	until(r, has_reader);
	assert_true(has_left(r));
	capture_free(r->capture);
	r->sides.hangs = false;
	r->proposal.len = 0;
	r->texts[0] = '\0';
	r->capture = capture_new(&r->spec, &r->ports);
	until(r, is_healed);
	assert_equal_sides(r);
	/* It found no gap, only what heals. */
	assert_lacks(r->texts, "gap_found");
	assert_int_equal(r->n_given, 3);
}

static void test_heal_asks_again_when_the_source_is_busy(void **state)
{
	struct rig *r = *state;

	r->sides.n_busy = 5;
	until(r, is_healed);
	assert_int_equal(r->sides.n_busy, 0);
	assert_equal_sides(r);
	assert_int_equal(r->n_given, 3);
}

/* A stop does not wait for the side that hangs. */
static void test_heal_stops_while_a_reader_hangs(void **state)
{
	struct rig *r = *state;

	r->sides.hangs = true;
	until(r, has_reader);
	int64_t begin_us = now_us(NULL);
	capture_free(r->capture);
	r->capture = NULL;
	assert_true(now_us(NULL) - begin_us < 2000000);
	assert_int_equal(r->sides.n_open_readers, 0);
}

/* A batch that does not count tears the chain: the comparison begins anew from
 * what the ledger has. */
static void test_heal_begins_anew_behind_a_torn_chain(void **state)
{
	struct rig *r = *state;
	uint8_t moved = 77;

	until(r, has_left);
	r->ledger.data[1] = moved; /* somebody else's batch was first */
	r->sides.stream = 1;
	until(r, is_healed);
	assert_equal_sides(r);
}

/* The batch of the task's previous run is committed after this one started. */
static void test_heal_does_not_leave_a_gap_twice(void **state)
{
	struct rig *r = *state;

	step(r);
	assert_non_null(strstr(r->texts, "gap_found"));
	r->ledger.data[0] = SIDES_HEALING;

	until(r, is_healed);

	assert_null(strstr(r->texts, "gap_left"));
	assert_equal_sides(r);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_heal_gives_what_differs_and_no_more),
		TEST(test_heal_waits_for_a_side_while_the_stream_flows),
		TEST(test_heal_goes_on_with_a_new_owner),
		TEST(test_heal_asks_again_when_the_source_is_busy),
		TEST(test_heal_stops_while_a_reader_hangs),
		TEST(test_heal_begins_anew_behind_a_torn_chain),
		TEST(test_heal_does_not_leave_a_gap_twice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
