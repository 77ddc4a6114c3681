/* The vault: for whom the state keeps envelopes, and which value counts. */
#include "cluster/core/security/vault.h"

#include "cluster/core/control/cluster_restore.h"
#include "cluster/core/control/command.h"
#include "machine.h"
#include "proto/codec.h"
#include "tests/unit/unit.h"

#define SET SYNOD__COMMAND__SECRET__ACTION__SET
#define SHARE SYNOD__COMMAND__SECRET__ACTION__SHARE
#define SWAP SYNOD__COMMAND__SECRET__ACTION__SWAP
#define REMOVE SYNOD__COMMAND__SECRET__ACTION__REMOVE

static int give(struct machine *m, const ProtobufCMessage *body)
{
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	codec_wrap(&c.base, body);
	machine_command(m, &c);
	return control_refusal(&m->control)->code;
}

static void record(struct machine *m, uint64_t id, uint64_t incarnation)
{
	Synod__Command__Member c;

	synod__command__member__init(&c);
	c.node_id = id;
	c.incarnation = incarnation;
	c.name = command_text("n");
	assert_int_equal(give(m, &c.base), 0);
}

/* A key is one letter; 0: the member has gone. */
static int announce(struct machine *m, uint64_t id, uint64_t incarnation,
		    char letter)
{
	Synod__Command__Recipient c = SYNOD__COMMAND__RECIPIENT__INIT;
	uint8_t key[VAULT_KEY_BYTES] = {(uint8_t)letter};

	c.node_id = id;
	c.incarnation = incarnation;
	c.public_key = (ProtobufCBinaryData){letter ? sizeof key : 0, key};
	return give(m, &c.base);
}

/* Of the secret "db", with an envelope for each letter. */
static int send_over(struct machine *m, Synod__Command__Secret__Action action,
		     uint8_t value, const char *letters, uint8_t replaces)
{
	uint8_t old_id[VAULT_VALUE_ID_BYTES] = {replaces};
	Synod__Command__Secret c;
	Synod__Command__Envelope envelopes[4], *list[4];
	uint8_t keys[4][VAULT_KEY_BYTES] = {0};
	uint8_t id[VAULT_VALUE_ID_BYTES] = {value};

	synod__command__secret__init(&c);
	for (size_t i = 0; letters[i]; i++) {
		list[c.n_envelopes++] = &envelopes[i];
		synod__command__envelope__init(list[i]);
		keys[i][0] = (uint8_t)letters[i];
		list[i]->public_key =
			(ProtobufCBinaryData){VAULT_KEY_BYTES, keys[i]};
		list[i]->sealed = (ProtobufCBinaryData){1, id};
	}
	c.action = action;
	c.name = command_text("db");
	c.value_id = (ProtobufCBinaryData){sizeof id, id};
	c.envelopes = list;
	if (action == SWAP)
		c.replaces = (ProtobufCBinaryData){sizeof old_id, old_id};
	return give(m, &c.base);
}

static int send_secret(struct machine *m, Synod__Command__Secret__Action action,
		       uint8_t value, const char *letters)
{
	return send_over(m, action, value, letters, 0);
}

/* 0: none. */
static int value_for(struct machine *m, char letter)
{
	const uint8_t key[VAULT_KEY_BYTES] = {(uint8_t)letter};
	struct vault_secret s;

	if (!vault_find(&m->kv, "db", &s) || !vault_envelope(&s, key).len)
		return 0;
	return vault_envelope(&s, key).data[0];
}

static struct machine *two_members(void **state)
{
	record(*state, 1, 11);
	record(*state, 2, 22);
	assert_int_equal(announce(*state, 1, 11, 'a'), 0);
	assert_int_equal(announce(*state, 2, 22, 'b'), 0);
	return *state;
}

static void test_a_late_sharing_brings_back_no_older_value(void **state)
{
	struct machine *m = two_members(state);

	assert_int_equal(send_secret(m, SET, 1, "a"), 0);
	assert_int_equal(send_secret(m, SET, 2, "a"), 0);
	send_secret(m, SHARE, 1, "ab");
	assert_int_equal(value_for(m, 'a'), 2);
	assert_int_equal(value_for(m, 'b'), 0);

	send_secret(m, SHARE, 2, "b");
	assert_int_equal(value_for(m, 'b'), 2);

	assert_int_equal(send_secret(m, REMOVE, 0, ""), 0);
	send_secret(m, SHARE, 2, "ab");
	assert_int_equal(send_secret(m, REMOVE, 0, ""), ERR_NOTFOUND);
}

static void test_a_swap_replaces_only_the_value_that_it_names(void **state)
{
	struct machine *m = two_members(state);

	assert_int_equal(send_over(m, SWAP, 1, "ab", 9), ERR_CHANGED);
	assert_int_equal(send_over(m, SWAP, 1, "ab", 0), 0);
	assert_int_equal(send_over(m, SWAP, 2, "ab", 0), ERR_CHANGED);
	assert_int_equal(send_over(m, SWAP, 2, "ab", 1), 0);
	assert_int_equal(send_over(m, SWAP, 3, "ab", 1), ERR_CHANGED);
	/* A repeated proposal succeeds until a later one replaces its value. */
	assert_int_equal(send_over(m, SWAP, 2, "ab", 1), 0);
	assert_int_equal(send_secret(m, SET, 4, "ab"), 0);
	assert_int_equal(send_over(m, SWAP, 2, "ab", 1), ERR_CHANGED);
	assert_int_equal(value_for(m, 'b'), 4);
}

static void test_a_new_value_ends_the_old_one_for_all(void **state)
{
	struct machine *m = two_members(state);

	send_secret(m, SET, 1, "ab");
	send_secret(m, SET, 2, "a");
	assert_int_equal(value_for(m, 'b'), 0);
}

static void test_nothing_is_sealed_for_a_disk_that_was_lost(void **state)
{
	struct machine *m = two_members(state);

	send_secret(m, SET, 1, "ab");
	record(m, 2, 23);
	assert_int_equal(send_secret(m, SET, 2, "b"), ERR_BUSY);
	assert_int_equal(value_for(m, 'a'), 1);
	assert_int_equal(announce(m, 2, 22, 'b'), ERR_INVALID);

	assert_int_equal(announce(m, 2, 23, 'c'), 0);
	assert_int_equal(value_for(m, 'b'), 0);
	send_secret(m, SHARE, 1, "bc");
	assert_int_equal(value_for(m, 'b'), 0);
	assert_int_equal(value_for(m, 'c'), 1);
}

static void test_a_key_pair_keeps_its_secrets_in_a_new_life(void **state)
{
	struct machine *m = two_members(state);

	send_secret(m, SET, 1, "ab");
	record(m, 2, 23);
	announce(m, 2, 23, 'b');
	assert_int_equal(value_for(m, 'b'), 1);
}

static void test_the_name_stays_when_all_members_have_gone(void **state)
{
	struct machine *m = two_members(state);
	struct vault_secret s;

	send_secret(m, SET, 1, "ab");
	announce(m, 2, 21, 0);
	assert_int_equal(value_for(m, 'b'), 1);
	announce(m, 2, 22, 0);
	assert_int_equal(value_for(m, 'b'), 0);
	announce(m, 1, 11, 0);
	assert_true(vault_find(&m->kv, "db", &s));
	assert_int_equal(s.envelopes.len, 0);
}

static struct machine *refounded(void **state)
{
	struct machine *m = *state;
	struct refounding r = {.cluster_id = {2}, .index = 1000, .how = "so"};
	uint8_t id[CONTROL_ID_BYTES] = {1};
	struct refounding_report report;
	Synod__Command__Cluster c;

	synod__command__cluster__init(&c);
	c.cluster_id = (ProtobufCBinaryData){sizeof id, id};
	c.name = command_text("old");
	assert_int_equal(give(m, &c.base), 0);
	send_secret(two_members(state), SET, 1, "ab");
	refounding_apply(&m->control, &m->kv, &r, &report);
	machine_restart(m);
	m->next_index = r.index + 1;
	record(m, 1, 12);
	return m;
}

static void test_only_the_survivor_opens_behind_a_refounding(void **state)
{
	struct machine *m = refounded(state);

	assert_int_equal(announce(m, 1, 12, 'a'), 0);
	assert_int_equal(value_for(m, 'a'), 1);
	assert_int_equal(value_for(m, 'b'), 0);
}

static void test_a_quicker_newcomer_costs_the_survivor_nothing(void **state)
{
	struct machine *m = refounded(state);

	record(m, 3, 33);
	assert_int_equal(announce(m, 3, 33, 'c'), 0);
	assert_int_equal(announce(m, 1, 12, 'a'), 0);
	assert_int_equal(value_for(m, 'a'), 1);
	assert_int_equal(value_for(m, 'b'), 0);
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_late_sharing_brings_back_no_older_value),
		TEST(test_a_swap_replaces_only_the_value_that_it_names),
		TEST(test_a_new_value_ends_the_old_one_for_all),
		TEST(test_nothing_is_sealed_for_a_disk_that_was_lost),
		TEST(test_a_key_pair_keeps_its_secrets_in_a_new_life),
		TEST(test_the_name_stays_when_all_members_have_gone),
		TEST(test_only_the_survivor_opens_behind_a_refounding),
		TEST(test_a_quicker_newcomer_costs_the_survivor_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
