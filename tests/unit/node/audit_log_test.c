/* The audit log of a node whose clock, door and log are the test's: what waits
 * for a node that is behind, and what becomes of sums. */
#include "node/admin/audit_log.h"

#include <stdlib.h>

#include "cluster/core/control/control_internal.h"
#include "cluster/core/security/audit.h"
#include "node/admin/admin.h"
#include "proto/codec.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

#define SECOND_US INT64_C(1000000)

static struct {
	struct map *map;
	struct kv kv;
	uint64_t index, told_index;
	struct submission submissions[16]; /* by index */
	struct ground ground;
	struct admin admin;
	struct door_request requests[3];
	Synod__Admin__Request asked;
	int64_t now_us;
	int refusal;
	size_t n_done;
	struct door_request *done[3];
} node;

/* -- what the audit log calls
 * -------------------------------------------------- */
int64_t ground_now_us(const struct ground *ground)
{
	return node.now_us;
}

void ground_wake(struct ground *ground)
{
}

const char *ground_propose_hint(int code)
{
	return "";
}

void admin_refuse(struct door_request *request, int code, const char *text,
		  const char *hint)
{
	node.refusal = code;
}

void admin_decline(struct door_request *request, int code, const char *text,
		   const char *hint)
{
	admin_refuse(request, code, text, hint);
}

int admin_propose(struct admin *admin, const ProtobufCMessage *body,
		  struct submission submission, struct err *e)
{
	struct control_turn t = {.kv = &node.kv, .index = ++node.index};

	audit_take(&t, (const Synod__Command__Audit *)body);
	node.submissions[t.index] = submission;
	return 0;
}

void admin_carry_out(struct admin *admin, struct door_request *request)
{
	node.done[node.n_done++] = request;
	free(request->audit_log);
	request->audit_log = NULL;
}

void admin_request(struct admin *admin, struct door_request *request)
{
	if (audit_log_begin(admin->audit_log, request, &node.asked))
		admin_carry_out(admin, request);
}

/* -- the tests ------------------------------------------------------------- */
static int setup(void **state)
{
	memset(&node, 0, sizeof(node));
	node.map = map_new();
	node.kv = kv_mem(node.map);
	node.now_us = SECOND_US;
	node.ground.clock = clock_system();
	node.ground.phase = NODE_RUNNING;
	node.ground.members.level = LEVEL_AUDIT;
	node.ground.view.leader_id = 2;
	node.admin.ground = &node.ground;
	node.admin.audit_log = audit_log_new(&node.admin);
	return 0;
}

static int teardown(void **state)
{
	audit_log_free(node.admin.audit_log);
	map_free(node.map);
	return 0;
}

static void ask(size_t i, const ProtobufCMessageDescriptor *type)
{
	static union {
		ProtobufCMessage base;
		char room[512];
	} body;

	protobuf_c_message_init(type, &body);
	synod__admin__request__init(&node.asked);
	codec_wrap(&node.asked.base, &body.base);
	admin_request(&node.admin, &node.requests[i]);
}

static void pass(int64_t seconds)
{
	node.now_us += seconds * SECOND_US;
	audit_log_turn(node.admin.audit_log, node.now_us);
	while (node.told_index < node.index) {
		const struct submission *d =
			&node.submissions[++node.told_index];

		d->done(d->room, d->ctx, 0, node.told_index);
	}
	audit_log_turn(node.admin.audit_log, node.now_us);
}

static uint64_t count_records(void)
{
	struct audit_head head;

	audit_head(&node.kv, &head);
	return head.number;
}

static void expect_only_reading(void)
{
	const ProtobufCMessageDescriptor *traced[] = {
		&synod__admin__drain_request__descriptor,
		&synod__admin__append_request__descriptor,
		&synod__admin__transfer_request__descriptor,
		&synod__admin__backup_request__descriptor};

	for (size_t i = 0; i < sizeof(traced) / sizeof(traced[0]); i++) {
		node.refusal = 0;
		ask(0, traced[i]);
		pass(4);
		assert_int_equal(node.refusal, ERR_BUSY);
		assert_int_equal(node.n_done, 0);
	}
	ask(0, &synod__admin__status_request__descriptor);
	assert_int_equal(node.n_done, 1);
}

static void test_a_node_in_quarantine_only_reads(void **state)
{
	node.ground.members.list[0].is_quarantined = true;
	expect_only_reading();
}

static void test_a_node_below_the_level_only_reads(void **state)
{
	node.ground.members.level = LEVEL_FIRST;
	node.ground.members.heard_level = LEVEL_AUDIT;
	expect_only_reading();
}

static void test_what_waited_for_the_level_is_recorded(void **state)
{
	node.ground.members.level = LEVEL_FIRST;
	node.ground.members.heard_level = LEVEL_AUDIT;
	ask(0, &synod__admin__drain_request__descriptor);
	pass(1);
	assert_int_equal(node.n_done, 0);

	node.ground.members.level = LEVEL_AUDIT;
	pass(1);
	assert_int_equal(node.n_done, 1);
	assert_int_equal(count_records(), 1);
}

static void test_no_append_overtakes_one_that_waits(void **state)
{
	node.ground.members.list[0].is_quarantined = true;
	ask(0, &synod__admin__append_request__descriptor);
	node.ground.members.list[0].is_quarantined = false;
	ask(1, &synod__admin__append_request__descriptor);
	pass(0);

	assert_int_equal(node.n_done, 2);
	assert_ptr_equal(node.done[0], &node.requests[0]);
}

static void expect_sum(uint64_t number, const char *outcome, uint64_t n)
{
	struct bytes stored;

	assert_true(audit_next(&node.kv, &number, &stored));
	Synod__Command__Audit *record = synod__command__audit__unpack(
		NULL, stored.len - AUDIT_CHAIN_FRONT_BYTES,
		stored.data + AUDIT_CHAIN_FRONT_BYTES);

	assert_string_equal(record->outcome, outcome);
	assert_int_equal(record->n_requests, n);
	synod__command__audit__free_unpacked(record, NULL);
}

static void test_sums_enter_the_audit_log_when_their_time_ends(void **state)
{
	for (size_t i = 0; i < 2; i++)
		ask(i, &synod__admin__append_request__descriptor);
	for (int i = 0; i < LIMIT_AUDIT_REFUSALS + 3; i++)
		audit_log_refusal(node.admin.audit_log, &node.requests[2],
				  &node.asked, "so");
	pass(LIMIT_AUDIT_SUM_S - 1);
	assert_int_equal(count_records(), LIMIT_AUDIT_REFUSALS);

	pass(2);
	assert_int_equal(count_records(), LIMIT_AUDIT_REFUSALS + 2);
	expect_sum(LIMIT_AUDIT_REFUSALS + 1, "denied", 3);
	expect_sum(LIMIT_AUDIT_REFUSALS + 2, "allowed", 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_node_in_quarantine_only_reads),
		TEST(test_a_node_below_the_level_only_reads),
		TEST(test_what_waited_for_the_level_is_recorded),
		TEST(test_no_append_overtakes_one_that_waits),
		TEST(test_sums_enter_the_audit_log_when_their_time_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
