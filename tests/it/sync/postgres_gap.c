#include "tests/it/sync/postgres_gap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

struct rig gap_rig;

static uint64_t epoch = 10;

void gap_start(void)
{
	rig_start(&gap_rig, ++epoch);
}

void gap_open(const char *name)
{
	rig_open(&gap_rig, name);
	rig_run(&gap_rig, "create table t(id int primary key, a text); "
			  "create table u(id int primary key)");
	rig_plan(&gap_rig, 1, "t", true);
	rig_plan(&gap_rig, 2, "u", true);
	gap_start();
	rig_await_loaded(&gap_rig);
	rig_run(&gap_rig, "insert into t values (1, 'x')");
	rig_expect(&gap_rig, "local put 1 1,\"x\"\n");
}

void gap_expect_healing(size_t n, bool is_restore)
{
	struct capture_healing list[4];

	assert_int_equal(
		connector_postgres.capture.healing(gap_rig.capture, list, 4),
		n);
	for (size_t i = 0; i < n; i++)
		assert_int_equal(list[i].is_restore, is_restore);
}

void gap_expect(const char *text)
{
	rig_expect_gap(&gap_rig, ++epoch, text);
}

void gap_leave(bool is_restore)
{
	bool is = !is_restore;
	struct err e;

	rig_must(rig_try_open(&gap_rig, ++epoch, &e), &e);
	rig_must(rig_try_leave_gap(&gap_rig, &is, &e), &e);
	assert_int_equal(is, is_restore);
	gap_start();
}
