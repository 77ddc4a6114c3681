/* API tokens and console sessions in the state. */
#include "cluster/core/security/bearer.h"

#include <stdio.h>

#include "base/endian.h"
#include "cluster/core/security/leaver.h"
#include "commands.h"
#include "machine.h"
#include "tests/unit/unit.h"

#define DAY_US ((int64_t)86400 * 1000000)

static struct bearer_key key_numbered(uint64_t n)
{
	struct bearer_key key = {.index = n};

	put_u64(key.secret, n);
	return key;
}

/* The record with the secret n. It lasts for a day. */
static int create(struct machine *m, uint64_t n, const char *name,
		  bool is_session, int64_t time_us)
{
	Synod__Command__Token body;
	const struct bearer_key key = key_numbered(n);
	uint8_t hash[FINGERPRINT_BYTES];

	synod__command__token__init(&body);
	fingerprint(key.secret, sizeof key.secret, hash);
	body.is_session = is_session;
	body.name = body.author = command_text(name);
	body.hash = (ProtobufCBinaryData){sizeof hash, hash};
	body.role = ROLE_OPERATOR;
	body.time_us = time_us;
	body.expires_us = time_us + DAY_US;
	machine_command(m, COMMAND(TOKEN, token, &body));
	return control_refusal(&m->control)->code;
}

static int revoke_name(struct machine *m, const char *name, bool is_session)
{
	Synod__Command__Token body;

	synod__command__token__init(&body);
	body.is_revocation = true;
	body.is_session = is_session;
	body.name = command_text(name);
	machine_command(m, COMMAND(TOKEN, token, &body));
	return control_refusal(&m->control)->code;
}

static bool is_stored(struct machine *m, uint64_t n)
{
	const struct bearer_key key = key_numbered(n);
	struct bearer b;

	return bearer_match(&m->kv, &key, &b);
}

static void test_a_name_is_free_again_after_expiry(void **state)
{
	struct machine *m = *state;

	assert_int_equal(create(m, 1, "ci", false, 0), 0);
	assert_int_equal(create(m, 2, "old", false, 0), 0);
	assert_int_equal(create(m, 3, "ci", false, DAY_US - 1), ERR_EXISTS);
	assert_true(is_stored(m, 1));
	assert_false(is_stored(m, 3));

	assert_int_equal(create(m, 4, "ci", false, DAY_US), 0);
	assert_false(is_stored(m, 1));
	assert_true(is_stored(m, 2));
	assert_int_equal(
		create(m, 5, "new", false, (BEARER_EXPIRED_DAYS + 1) * DAY_US),
		0);
	assert_false(is_stored(m, 2));
}

static void test_tokens_and_sessions_have_separate_names(void **state)
{
	struct machine *m = *state;

	assert_int_equal(create(m, 1, "alice", true, 0), 0);
	assert_int_equal(create(m, 2, "alice", true, 0), 0);
	assert_int_equal(revoke_name(m, "alice", false), ERR_NOTFOUND);
	assert_int_equal(create(m, 3, "alice", false, 0), 0);

	assert_int_equal(revoke_name(m, "alice", true), 0);
	assert_false(is_stored(m, 1));
	assert_false(is_stored(m, 2));
	assert_true(is_stored(m, 3));
}

static void test_a_user_displaces_only_own_sessions(void **state)
{
	struct machine *m = *state;

	assert_int_equal(create(m, 100, "bob", true, 0), 0);
	for (unsigned i = 1; i <= BEARER_USER_SESSIONS_MAX + 1; i++)
		assert_int_equal(create(m, i, "alice", true, i), 0);
	assert_false(is_stored(m, 1));
	assert_true(is_stored(m, 2));
	assert_true(is_stored(m, 100));
}

static void test_the_oldest_session_ends_beyond_the_limit(void **state)
{
	struct machine *m = *state;
	char name[32];

	for (unsigned i = 1; i <= BEARER_SESSIONS_MAX; i++) {
		(void)snprintf(name, sizeof name, "user%u@example.com", i);
		assert_int_equal(create(m, i, name, true, i), 0);
	}
	assert_true(is_stored(m, 1));
	assert_int_equal(create(m, 5000, "alice", true, 5000), 0);
	assert_false(is_stored(m, 1));
	assert_true(is_stored(m, 2));
	assert_true(is_stored(m, 5000));
}

static void test_tokens_beyond_the_limit_are_rejected(void **state)
{
	struct machine *m = *state;
	char name[16];

	for (unsigned i = 0; i < BEARER_TOKENS_MAX; i++) {
		(void)snprintf(name, sizeof name, "t%u", i);
		assert_int_equal(create(m, i, name, false, 0), 0);
	}
	assert_int_equal(create(m, 5000, "more", false, 0), ERR_LIMIT);
	assert_int_equal(create(m, 5000, "alice", true, 0), 0);
}

static void test_a_restore_ends_sessions_and_keeps_tokens(void **state)
{
	struct machine *m = *state;

	assert_int_equal(create(m, 1, "expired", false, 0), 0);
	assert_int_equal(create(m, 2, "ci", false, DAY_US), 0);
	assert_int_equal(create(m, 3, "alice", true, DAY_US), 0);
	assert_int_equal(bearer_take_over(&m->kv, DAY_US), 1);
	assert_true(is_stored(m, 2));
	assert_false(is_stored(m, 3));
}

static void test_a_changed_or_foreign_text_is_not_read(void **state)
{
	const uint8_t ours[CONTROL_ID_BYTES] = {1};
	const uint8_t theirs[CONTROL_ID_BYTES] = {2};
	const struct bearer_key key = key_numbered(77);
	char text[BEARER_TEXT_LEN + 1];
	struct bearer_key read;

	bearer_write(&key, ours, text);
	assert_true(bearer_read(text, ours, &read));
	assert_memory_equal(&read, &key, sizeof key);
	assert_false(bearer_read(text, theirs, &read));
	for (size_t i = 0; i < BEARER_TEXT_LEN; i++) {
		const char was = text[i];

		text[i] = was == '0' ? '1' : '0';
		assert_false(bearer_read(text, ours, &read));
		text[i] = '\0';
		assert_false(bearer_read(text, ours, &read));
		text[i] = was;
	}
}

/* Creates the token "tN" as `by` says, and returns the same for its children.
 */
static Synod__Command__Token descend(struct machine *m, uint64_t n,
				     Synod__Command__Token by)
{
	static char names[64][8];
	const struct bearer_key key = key_numbered(n);
	uint8_t hash[FINGERPRINT_BYTES];

	fingerprint(key.secret, sizeof key.secret, hash);
	(void)snprintf(names[n], sizeof *names, "t%u", (uint8_t)n);
	by.name = names[n];
	by.hash = (ProtobufCBinaryData){sizeof hash, hash};
	by.role = ROLE_ADMIN;
	by.expires_us = DAY_US;
	machine_command(m, COMMAND(TOKEN, token, &by));
	synod__command__token__init(&by);
	by.author = names[n];
	by.parent_id = get_u64_be(hash);
	return by;
}

/* Without a subject, it is a command from before level 5. */
static Synod__Command__Token user(const char *name, const char *subject,
				  int64_t issued_us)
{
	Synod__Command__Token by;

	synod__command__token__init(&by);
	by.author = command_text(name);
	by.subject = command_text(subject);
	by.issued_us = issued_us;
	return by;
}

static void revoke_user(struct machine *m, const char *name, int64_t time_us)
{
	Synod__Command__Token body = user("root", "", 0);

	body.is_revocation = body.is_user = true;
	body.name = command_text(name);
	body.time_us = time_us;
	machine_command(m, COMMAND(TOKEN, token, &body));
}

static void test_a_leaver_loses_a_long_chain_with_a_gap(void **state)
{
	struct machine *m = *state;
	Synod__Command__Token by = user("alice", "u1", 0);

	for (unsigned n = 1; n <= 30; n++)
		by = descend(m, n, by);
	descend(m, 40, user("t1", "a namesake", 0));
	revoke_user(m, "t25", 1);
	assert_true(is_stored(m, 24));
	assert_false(is_stored(m, 30));

	assert_int_equal(revoke_name(m, "t2", false), 0);
	revoke_user(m, "u1", 2);
	for (unsigned n = 1; n <= 30; n++)
		assert_false(is_stored(m, n));
	assert_true(is_stored(m, 40));
}

static void test_a_leaver_loses_tokens_from_before_the_upgrade(void **state)
{
	struct machine *m = *state;

	descend(m, 1, user("alice", "", 0));
	descend(m, 3, descend(m, 2, user("t1", "", 0)));
	descend(m, 4, user("bob", "", 0));
	assert_true(is_stored(m, 3));
	revoke_user(m, "alice", 1);
	for (unsigned n = 1; n <= 4; n++)
		assert_int_equal(is_stored(m, n), n == 4);
}

static void test_a_revocation_stops_creations_in_flight(void **state)
{
	struct machine *m = *state;
	const Synod__Command__Token by = descend(m, 1, user("alice", "u1", 5));

	revoke_user(m, "alice", 10);
	revoke_user(m, "alice", 3);
	descend(m, 2, by);
	descend(m, 3, user("alice", "u1", 5));
	descend(m, 4, user("alice", "u1", 11));
	for (unsigned n = 1; n <= 4; n++)
		assert_int_equal(is_stored(m, n), n == 4);
	assert_false(leaver_has_left(&m->kv, "bob", 5));
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_a_name_is_free_again_after_expiry),
		TEST(test_tokens_and_sessions_have_separate_names),
		TEST(test_a_user_displaces_only_own_sessions),
		TEST(test_the_oldest_session_ends_beyond_the_limit),
		TEST(test_tokens_beyond_the_limit_are_rejected),
		TEST(test_a_restore_ends_sessions_and_keeps_tokens),
		TEST(test_a_leaver_loses_a_long_chain_with_a_gap),
		TEST(test_a_leaver_loses_tokens_from_before_the_upgrade),
		TEST(test_a_revocation_stops_creations_in_flight),
		TEST(test_a_changed_or_foreign_text_is_not_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
