/* Levels: no message that an entry can hold has a field or a value without a
 * level, and a message is as new as the newest thing that it says. */
#include <stdbool.h>
#include <stdio.h>

#include "proto/command.pb-c.h"
#include "proto/definition.pb-c.h"
#include "proto/level.h"
#include "tests/unit/unit.h"

static int check_number(const void *descriptor, const char *of,
			const char *name, int64_t number)
{
	if (number <= level_highest(descriptor, LEVEL_NOW))
		return 0;
	print_error("%s.%s = %lld has no level: raise the last number of its "
		    "line in proto/level.c\n",
		    of, name, (long long)number);
	return 1;
}

static int check_enum(const ProtobufCEnumDescriptor *d)
{
	int n_bad = 0;

	for (unsigned i = 0; i < d->n_values; i++)
		n_bad += check_number(d, d->name, d->values[i].name,
				      d->values[i].value);
	return n_bad;
}

static int check_message(const ProtobufCMessageDescriptor *d)
{
	int n_bad = 0;

	for (unsigned i = 0; i < d->n_fields; i++) {
		const ProtobufCFieldDescriptor *f = &d->fields[i];
		n_bad += check_number(d, d->name, f->name, f->id);
		if (f->type == PROTOBUF_C_TYPE_MESSAGE)
			n_bad += check_message(f->descriptor);
		if (f->type == PROTOBUF_C_TYPE_ENUM)
			n_bad += check_enum(f->descriptor);
	}
	return n_bad;
}

static void test_level_of_everything_that_an_entry_can_hold(void **state)
{
	assert_int_equal(check_message(&synod__command__command__descriptor),
			 0);
	assert_int_equal(
		check_message(&synod__definition__definition__descriptor), 0);
}

static void test_level_is_that_of_the_newest_field(void **state)
{
	Synod__Command__Resolve resolve;
	synod__command__resolve__init(&resolve);
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	assert_int_equal(level_of(&c.base), 1);
	c.body_case = SYNOD__COMMAND__COMMAND__BODY_RESOLVE;
	c.resolve = &resolve;
	resolve.conflict_id = 7;
	assert_int_equal(level_of(&c.base), 1);
	resolve.is_undo = true;
	assert_int_equal(level_of(&c.base), 2);
}

static void test_level_is_that_of_the_newest_command(void **state)
{
	Synod__Command__Level level = SYNOD__COMMAND__LEVEL__INIT;
	Synod__Command__Command c = SYNOD__COMMAND__COMMAND__INIT;

	c.body_case = SYNOD__COMMAND__COMMAND__BODY_LEVEL;
	c.level = &level;
	assert_int_equal(level_of(&c.base), 2);
}

static void test_level_is_that_of_the_newest_value_deep_inside(void **state)
{
	Synod__Definition__Policy policy;
	synod__definition__policy__init(&policy);
	Synod__Definition__Sync sync;
	synod__definition__sync__init(&sync);
	Synod__Definition__Sync *syncs[] = {&sync};
	Synod__Definition__Definition d = SYNOD__DEFINITION__DEFINITION__INIT;

	d.syncs = syncs;
	d.n_syncs = 1;
	sync.policy = &policy;
	policy.rule = SYNOD__DEFINITION__POLICY__RULE__QUEUE;
	assert_int_equal(level_of(&d.base), 1);
	policy.rule = SYNOD__DEFINITION__POLICY__RULE__ADD_DELTAS;
	assert_int_equal(level_of(&d.base), 2);
	policy.rule = (Synod__Definition__Policy__Rule)1000;
	assert_true(level_of(&d.base) == LEVEL_BEYOND);
}

/* A newer program would send `12: 1` in a Drain: field 12, varint 1. */
static void test_level_of_an_unknown_field_is_beyond(void **state)
{
	static const uint8_t drain[] = {12 << 3, 1};
	Synod__Command__Drain *d =
		synod__command__drain__unpack(NULL, sizeof(drain), drain);

	assert_non_null(d);
	assert_true(level_of(&d->base) == LEVEL_BEYOND);
	synod__command__drain__free_unpacked(d, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_level_of_everything_that_an_entry_can_hold),
		cmocka_unit_test(test_level_is_that_of_the_newest_field),
		cmocka_unit_test(test_level_is_that_of_the_newest_command),
		cmocka_unit_test(
			test_level_is_that_of_the_newest_value_deep_inside),
		cmocka_unit_test(test_level_of_an_unknown_field_is_beyond),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
