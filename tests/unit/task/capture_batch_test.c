/* Capture of a source with long positions: what its batches cost, and what it
 * reports when the log does not accept them. */
#include <stdlib.h>

#include "connectors/interface/connector.h"
#include "declare.h"
#include "node/task/capture/capture.h"
#include "ports.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static struct rig {
	struct declare declare;
	struct catalog *catalog;
	struct task_spec spec;
	struct task_ports ports;
	struct capture *capture;
	size_t n_padding; /* zeroes after the first byte of each position */
	char next;        /* what the next poll finds; 0: nothing */
	char position;    /* in the ledger */
	uint64_t decided, ticket;
	size_t n_proposed, proposed_bytes, n_reported;
	int reported_code;
	int64_t now_us;
} rig;

static void put_position(char at, struct value_buf *out)
{
	static uint8_t zeroes[LIMIT_ENTRY_BYTES];

	value_buf_put(out, &at, 1);
	value_buf_put(out, zeroes, rig.n_padding);
}

/* -- the source ------------------------------------------------------------ */
static int source_open(const struct capture_setup *s,
		       struct capture_handle **out, struct err *e)
{
	*out = (struct capture_handle *)(void *)&rig;
	return 0;
}

static int source_accept(struct capture_handle *h, struct bytes position,
			 struct err *e)
{
	return 0;
}

static int source_poll(struct capture_handle *h, size_t bytes_max, int wait_ms,
		       struct change_writer *w, struct value_buf *position,
		       struct err *e)
{
	if (rig.next)
		put_position(rig.next, position);
	rig.next = 0;
	return 0;
}

static void source_close(struct capture_handle *h)
{
}

static const struct connector source = {
	.type = "fake",
	.capture.open = source_open,
	.capture.start = source_accept,
	.capture.poll = source_poll,
	.capture.confirm = source_accept,
	.capture.close = source_close,
};

/* -- the node -------------------------------------------------------------- */
static int port_propose(void *ctx, struct blob *command, uint64_t ticket)
{
	rig.n_proposed++;
	rig.proposed_bytes = command->len;
	rig.ticket = ticket;
	return 0;
}

static uint64_t port_decided(void *ctx)
{
	return rig.decided;
}

static uint64_t port_position(void *ctx, uint32_t task_id,
			      struct value_buf *buf)
{
	put_position(rig.position, buf);
	return rig.decided;
}

static void port_report(void *ctx, enum task_state state, const struct err *e,
			const char *hint)
{
	rig.n_reported++;
	rig.reported_code = e ? e->code : 0;
}

static int64_t port_now_us(void *ctx)
{
	return rig.now_us;
}

static int setup(void **state)
{
	rig = (struct rig){.decided = 5, .position = 'a'};
	declare_pair(&rig.declare);
	rig.catalog = catalog_of(&rig.declare.d);
	rig.spec = (struct task_spec){
		.id = 1,
		.epoch = 5,
		.catalog = rig.catalog,
		.connector = &source,
		.target.connection = catalog_connection(rig.catalog, 1)};
	rig.ports = ports_quiet(&rig);
	rig.ports.propose = port_propose;
	rig.ports.decided = port_decided;
	rig.ports.position = port_position;
	rig.ports.report = port_report;
	rig.ports.now_us = rig.ports.wall_us = port_now_us;
	rig.capture = capture_new(&rig.spec, &rig.ports);
	return 0;
}

static int teardown(void **state)
{
	capture_free(rig.capture);
	catalog_free(rig.catalog);
	declare_free(&rig.declare);
	return 0;
}

static void step(void)
{
	rig.now_us += 10 * 1000;
	capture_step(rig.capture, 0);
}

/* The source moves on, and the capture reads that. */
static void offer(void)
{
	rig.next = 'b';
	for (int i = 0; rig.next; i++) {
		assert_true(i < 1000);
		step();
	}
}

/* The last batch is committed, and leaves the ledger at this position. */
static void decide(char position)
{
	rig.position = position;
	capture_fate(rig.capture, &(struct task_fate){.ticket = rig.ticket,
						      .index = ++rig.decided});
	step();
}

static void test_a_long_position_is_proposed_as_a_delta(void **state)
{
	rig.spec.level = LEVEL_DELTA;
	rig.n_padding = 10000;
	offer();
	assert_in_range(rig.proposed_bytes, 1, 100);
}

static void test_an_older_cluster_gets_whole_positions(void **state)
{
	rig.spec.level = LEVEL_DELTA - 1;
	rig.n_padding = 10000;
	offer();
	assert_true(rig.proposed_bytes > 20000);
}

static void test_a_batch_that_is_too_large_is_reported(void **state)
{
	rig.n_padding = LIMIT_ENTRY_BYTES / 2;
	for (int attempt = 0; attempt < 2; attempt++) {
		offer();
		step();
		assert_int_equal(rig.reported_code, ERR_LIMIT);
	}
	assert_int_equal(rig.n_proposed, 0);
	assert_int_equal(rig.n_reported, 3); /* not "running" in between */

	rig.n_padding = 0;
	offer();
	assert_int_equal(rig.reported_code, ERR_LIMIT);
	decide('b');
	assert_int_equal(rig.reported_code, 0);
}

static void test_batches_that_are_all_rejected_are_reported(void **state)
{
	for (int i = 0; i < 5; i++) {
		assert_int_equal(rig.reported_code, 0);
		offer();
		decide('a');
	}
	assert_int_equal(rig.reported_code, ERR_REFUSED);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(test_a_long_position_is_proposed_as_a_delta),
		TEST(test_an_older_cluster_gets_whole_positions),
		TEST(test_a_batch_that_is_too_large_is_reported),
		TEST(test_batches_that_are_all_rejected_are_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
