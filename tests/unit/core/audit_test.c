/* The audit log in the state: where it is cut; and revoked certificates. */
#include "cluster/core/security/audit.h"

#include <string.h>

#include "commands.h"
#include "machine.h"
#include "tests/unit/unit.h"

static void test_audit_is_cut_where_its_head_says(void **state)
{
	Synod__Command__Audit record;
	struct machine *m = *state;
	struct audit_head second, head;
	struct audit_link link;
	struct bytes stored;
	uint64_t number = 0;

	synod__command__audit__init(&record);
	for (int i = 1; i <= LIMIT_AUDIT_RECORDS + 2; i++) {
		record.time_us = i;
		machine_command(m, COMMAND(AUDIT, audit, &record));
		if (i == 2)
			audit_head(&m->kv, &second);
	}

	audit_head(&m->kv, &head);
	assert_int_equal(head.number, LIMIT_AUDIT_RECORDS + 2);
	assert_true(audit_next(&m->kv, &number, &stored));
	assert_int_equal(number, 3);
	assert_int_equal(audit_chain_first(head.number), 3);
	assert_true(audit_chain_is_whole(stored));
	assert_true(audit_chain_read(stored, &link));
	assert_memory_equal(link.before, second.hash, FINGERPRINT_BYTES);
}

static void test_audit_refuses_a_record_that_is_too_large(void **state)
{
	Synod__Command__Audit record;
	char text[LIMIT_AUDIT_BYTES] = "";
	struct machine *m = *state;

	synod__command__audit__init(&record);
	memset(text, 'x', sizeof(text) - 1);
	record.arguments = text;
	machine_command(m, COMMAND(AUDIT, audit, &record));
	assert_int_equal(control_refusal(&m->control)->code, ERR_LIMIT);
}

static int revoke_serial(struct machine *m, const char *serial)
{
	Synod__Command__Revoke body;

	synod__command__revoke__init(&body);
	body.serial = command_text(serial);
	machine_command(m, COMMAND(REVOKE, revoke, &body));
	return control_refusal(&m->control)->code;
}

static void test_audit_revokes_a_serial_however_it_is_written(void **state)
{
	struct machine *m = *state;

	assert_int_equal(revoke_serial(m, "00:0a:1f"), 0);
	assert_int_equal(revoke_serial(m, "0x00"), 0);
	assert_int_equal(revoke_serial(m, "alice"), ERR_INVALID);
	assert_int_equal(revoke_serial(m, ""), ERR_INVALID);

	assert_true(audit_is_revoked(&m->kv, "A1F"));
	assert_true(audit_is_revoked(&m->kv, "0"));
	assert_false(audit_is_revoked(&m->kv, "A1"));
}

#define TEST(name) \
	cmocka_unit_test_setup_teardown(name, machine_setup, machine_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_audit_is_cut_where_its_head_says),
		TEST(test_audit_refuses_a_record_that_is_too_large),
		TEST(test_audit_revokes_a_serial_however_it_is_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
