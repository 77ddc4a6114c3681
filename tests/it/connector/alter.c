#include "tests/it/connector/alter.h"

#include <stdio.h>

#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"

static uint64_t epoch;
static int last_id;

void alter_start(struct rig *r)
{
	rig_start(r, ++epoch);
}

static void settle(struct rig *r)
{
	rig_await_loaded(r);
	rig_clear(r);
}

void alter_load(struct rig *r)
{
	alter_start(r);
	settle(r);
}

void alter_open(struct rig *r, const char *database)
{
	char sql[512];

	last_id = 2;
	snprintf(sql, sizeof sql,
		 "create table t(id int primary key, a int, b int, n "
		 "decimal(10,2), v varchar(20)%s); create table calm(id int "
		 "primary key); insert into t(id, a, b, n, v) values (1, 1, 2, "
		 "3.14, 'x'), (2, 3, 4, 2.72, 'y')",
		 rig_kind.altered_columns);
	rig_open(r, database);
	rig_run(r, sql);
	rig_plan(r, 1, "t", true);
	rig_plan(r, 2, "calm", true);
	alter_load(r);
}

int alter_poll_past_row(struct rig *r)
{
	char sql[64];
	int n = 0;

	snprintf(sql, sizeof sql, "insert into t(id) values (%d)", ++last_id);
	rig_run(r, sql);
	while (n >= 0 && r->n_lines == 0)
		n = rig_poll(r, RIG_BATCH, 100, NULL);
	for (int i = 0; i < 2 && n >= 0; i++)
		n = rig_poll(r, RIG_BATCH, 10, NULL);
	rig_clear(r);
	return n < 0 ? n : 0;
}

bool alter_is_healing(struct rig *r, bool is_rewound)
{
	struct capture_healing list[RIG_TABLES];
	size_t n = rig_kind.connector->capture.healing(r->capture, list,
						       RIG_TABLES);

	if (n == 0)
		return false;
	assert_int_equal(n, 1);
	assert_int_equal(list[0].table_id, 1);
	assert_int_equal(list[0].is_rewound, is_rewound);
	return true;
}

void alter_widen(struct rig *r, const char *column)
{
	const struct connector_alter wider = {
		.table = "t", .column = column, .native = "bigint"};
	struct err e;

	rig_must(rig_kind.connector->alter.column(&r->target, &wider, &e), &e);
}

static void expect_outcome(struct rig *r, const struct rig_alteration *a)
{
	if (alter_is_healing(r, false) != (a->outcome == RIG_HEALS))
		fail_msg("%s", a->sql);
	if (a->outcome != RIG_HEALS)
		return;
	rig_heal(r, 1);
	settle(r);
	assert_int_equal(rig_healing(r), 0);
}

static void read_past(struct rig *r, const struct rig_alteration *a)
{
	const int news =
		rig_kind.traits & RIG_ALTER_IS_GAP ? ERR_GAP : ERR_BUSY;
	const int error = alter_poll_past_row(r);

	if (error != (a->outcome == RIG_HEALS ? news : 0))
		fail_msg("%s: %s", a->sql, err_name(error));
	if (error == ERR_GAP)
		assert_false(rig_leave_gap(r, ++epoch));
	else if (error)
		alter_start(r);
	expect_outcome(r, a);
}

void alter_while_read(struct rig *r, const struct rig_alteration *list)
{
	for (const struct rig_alteration *a = list; a->sql; a++) {
		rig_run(r, a->sql);
		read_past(r, a);
	}
}

static void see_at_start(struct rig *r, const struct rig_alteration *a)
{
	/* Who died before the log had its first position was nobody. */
	alter_start(r);
	expect_outcome(r, a);
	settle(r);
	alter_start(r);
	assert_int_equal(rig_healing(r), 0);
}

void alter_while_stopped(struct rig *r, const struct rig_alteration *list)
{
	const bool is_gap = rig_kind.traits & RIG_ALTER_IS_GAP;

	for (const struct rig_alteration *a = list; a->sql; a++) {
		if (is_gap && a->outcome == RIG_CALM_IF_READ)
			continue;
		rig_stop(r);
		rig_run(r, a->sql);
		alter_start(r);
		if (is_gap)
			read_past(r, a);
		else
			see_at_start(r, a);
	}
}
