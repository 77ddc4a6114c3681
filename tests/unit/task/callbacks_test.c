/* Capture of a kind with connector state: its batches, and what it asks of the
 * task. */
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "declare.h"
#include "node/task/capture/capture.h"
#include "ports.h"
#include "proto/connector_state.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

enum { SHOP = 1, CRM = 2, DESK = 3, BATCHES = 8 };

struct capture_handle {
	int unused;
};

static struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct task_spec spec;
	struct task_ports ports;
	struct capture *capture;
	struct capture_handle handle;
	struct capture_callbacks callbacks;
	size_t n_opened, n_polled;
	char next, position;
	uint64_t confirmed[BATCHES], tickets[BATCHES];
	size_t n_confirmed, n_proposed, edit_bytes;
	uint64_t decided, beside;
	connection_set loaded;
	enum task_state state;
	int code;
	int64_t now_us, held_ms;
} rig;

/* -- the kind -------------------------------------------------------------- */
static int fake_open(const struct capture_setup *s, struct capture_handle **out,
		     struct err *e)
{
	rig.callbacks = s->callbacks;
	rig.n_opened++;
	*out = &rig.handle;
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
	const struct bytes next = {(const uint8_t *)&rig.next, 1};

	rig.n_polled++;
	if (!rig.next)
		return 0;
	value_buf_set(position, next);
	state_edit_add(&w->state_edits, next, next);
	rig.next = 0;
	return 0;
}

static int fake_confirm(struct capture_handle *h, struct bytes position,
			struct err *e)
{
	assert_int_equal(position.data[0], 'a' + rig.n_confirmed);
	rig.confirmed[rig.n_confirmed++] =
		rig.callbacks.confirmed_index(rig.callbacks.ctx);
	return 0;
}

static bool fake_has_loaded(struct bytes position, uint32_t table_id)
{
	return position.len > 0;
}

static void fake_figures(struct capture_handle *h, struct capture_figures *out)
{
	*out = (struct capture_figures){.table_loading = 1,
					.load_held_ms = rig.held_ms};
}

static void fake_close(struct capture_handle *h)
{
}

static const struct connector fake = {
	.type = "fake",
	.traits.uses_adapter = true,
	.capture = {.open = fake_open,
		    .start = fake_start,
		    .poll = fake_poll,
		    .confirm = fake_confirm,
		    .has_loaded = fake_has_loaded,
		    .figures = fake_figures,
		    .close = fake_close},
};

/* -- the node -------------------------------------------------------------- */
static int fake_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	Synod__Command__Command *c = ports_unpack(blob_bytes(command));

	rig.edit_bytes += c->batch->state_edits.len;
	rig.tickets[rig.n_proposed++] = ticket;
	synod__command__command__free_unpacked(c, NULL);
	return 0;
}

static uint64_t fake_decided(void *ctx)
{
	return rig.decided;
}

static uint64_t fake_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	if (task_id == CRM && rig.position)
		value_buf_put(buf, &rig.position, 1);
	if (rig.loaded & catalog_bit(task_id))
		value_buf_put(buf, "z", 1);
	return rig.decided;
}

static uint64_t fake_beside(void *ctx, uint32_t task_id)
{
	assert_int_equal(task_id, task_apply_id(1, CRM));
	return rig.beside;
}

static const struct connector *fake_connector(void *ctx, const char *type)
{
	return &fake;
}

static void fake_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	rig.state = state;
	rig.code = e ? e->code : 0;
}

static int64_t fake_now(void *ctx)
{
	return rig.now_us;
}

static void step(void)
{
	capture_step(rig.capture, 0);
}

static void begin(bool is_two_way)
{
	struct declare *d = &rig.declare;

	rig = (struct rig){.decided = 5, .ports = ports_quiet(NULL)};
	declare_init(d);
	declare_connection(d, SHOP, "shop");
	declare_connection(d, CRM, "crm")->has_book = true;
	declare_connection(d, DESK, "desk")->has_book = true;
	declare_table(d, declare_sync(d, 1, "one", 14, is_two_way), 1, "t");
	rig.catalog = catalog_of(&d->d);
	rig.spec = (struct task_spec){
		.id = CRM,
		.epoch = 5,
		.level = LEVEL_NOW,
		.catalog = rig.catalog,
		.connector = &fake,
		.target.connection = catalog_connection(rig.catalog, CRM)};
	rig.ports.propose = fake_propose;
	rig.ports.decided = fake_decided;
	rig.ports.position = fake_position;
	rig.ports.beside = fake_beside;
	rig.ports.connector = fake_connector;
	rig.ports.report = fake_report;
	rig.ports.now_us = rig.ports.wall_us = fake_now;
	rig.capture = capture_new(&rig.spec, &rig.ports);
	step();
}

static int teardown(void **state)
{
	capture_free(rig.capture);
	catalog_free(rig.catalog);
	declare_free(&rig.declare);
	return 0;
}

static void tell_fate(size_t i, uint64_t index)
{
	capture_fate(rig.capture, &(struct task_fate){.ticket = rig.tickets[i],
						      .index = index});
	step();
}

static void test_edits_alone_go_at_once_and_each_is_confirmed(void **state)
{
	begin(false);
	assert_int_equal(capture_state(rig.capture), TASK_RUNNING);
	for (int i = 0; i < 3; i++) {
		rig.next = (char)('a' + i);
		step();
		assert_int_equal(rig.n_proposed, i + 1);
	}
	assert_int_equal(rig.edit_bytes, 3 * 4);

	rig.decided = 20;
	rig.position = 'c';
	tell_fate(0, 11);
	assert_int_equal(rig.n_confirmed, 1);
	tell_fate(2, 15);
	tell_fate(1, 12);
	assert_int_equal(rig.n_confirmed, 3);
	assert_memory_equal(rig.confirmed, ((uint64_t[]){11, 12, 15}),
			    3 * sizeof(uint64_t));
}

static void test_a_problem_is_shown_while_it_is_polled(void **state)
{
	struct err e = {0};

	begin(false);
	err_set(&e, ERR_NETWORK, "no way there");
	rig.callbacks.report(rig.callbacks.ctx, &e, NULL);
	step();
	assert_int_equal(rig.state, TASK_RETRYING);
	err_set(&e, ERR_PERMISSION, "the token has expired");
	rig.callbacks.report(rig.callbacks.ctx, &e, "renew it");
	step();
	assert_int_equal(rig.state, TASK_BLOCKED);
	assert_int_equal(rig.code, ERR_PERMISSION);

	rig.callbacks.report(rig.callbacks.ctx, NULL, NULL);
	step();
	assert_int_equal(rig.state, TASK_RUNNING);
	assert_int_equal(rig.code, 0);
	assert_int_equal(rig.n_polled, 3);
	assert_int_equal(rig.n_opened, 1);
}

static void test_the_task_speaks_when_the_problem_is_gone(void **state)
{
	struct err e = {0};

	begin(true);
	err_set(&e, ERR_NETWORK, "no way there");
	rig.callbacks.report(rig.callbacks.ctx, &e, NULL);
	step();
	rig.held_ms = 60000;
	rig.now_us += 2000000;
	step();
	assert_int_equal(rig.code, ERR_NETWORK);

	rig.callbacks.report(rig.callbacks.ctx, NULL, NULL);
	step();
	assert_int_equal(rig.state, TASK_RUNNING);
	assert_int_equal(rig.code, ERR_LOCKED);
}

static void test_a_warning_does_not_hide_a_problem(void **state)
{
	const struct err warning = {.text = "the query failed"};

	begin(true);
	rig.callbacks.report(rig.callbacks.ctx, &warning, "fix it");
	step();
	assert_int_equal(rig.state, TASK_RUNNING);
	assert_int_equal(rig.code, 0);
	rig.held_ms = 60000;
	rig.now_us += 2000000;
	step();
	assert_int_equal(rig.code, ERR_LOCKED);
}

static void test_loads_of_the_sides_in_front_are_awaited(void **state)
{
	begin(true);
	assert_true(rig.callbacks.is_written(rig.callbacks.ctx, "t"));
	assert_false(rig.callbacks.is_written(rig.callbacks.ctx, "other"));
	rig.beside = 5;
	assert_false(rig.callbacks.have_loads_arrived(rig.callbacks.ctx, 1));

	rig.loaded = catalog_bit(SHOP);
	rig.decided = 9;
	assert_false(rig.callbacks.have_loads_arrived(rig.callbacks.ctx, 1));
	rig.decided = 30;
	rig.beside = 9;
	assert_true(rig.callbacks.have_loads_arrived(rig.callbacks.ctx, 1));
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_edits_alone_go_at_once_and_each_is_confirmed),
		TEST(test_a_problem_is_shown_while_it_is_polled),
		TEST(test_a_warning_does_not_hide_a_problem),
		TEST(test_the_task_speaks_when_the_problem_is_gone),
		TEST(test_loads_of_the_sides_in_front_are_awaited),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
