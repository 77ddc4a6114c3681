#include "tests/it/sync/postgres_gap.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"

struct postgres_rig gap_rig;

static uint64_t epoch = 10;

void gap_start(void)
{
	postgres_rig_start(&gap_rig, ++epoch);
}

void gap_must(int error, const struct err *e)
{
	if (error)
		fail_msg("%s: %s", err_name(error), e->text);
}

void gap_open(const char *name)
{
	postgres_rig_open(&gap_rig, name);
	postgres_rig_run(&gap_rig,
			 "create table t(id int primary key, a text); "
			 "create table u(id int primary key)");
	postgres_rig_plan(&gap_rig, 1, "t", true);
	postgres_rig_plan(&gap_rig, 2, "u", true);
	gap_start();
	postgres_rig_await_loaded(&gap_rig);
	postgres_rig_run(&gap_rig, "insert into t values (1, 'x')");
	postgres_rig_expect(&gap_rig, "local put 1 1,\"x\"\n");
}

static void wait_until(const char *sql)
{
	struct clock clock = clock_system();
	int64_t end_us =
		clock_mono_us(&clock) + POSTGRES_RIG_WAIT_MS * INT64_C(1000);

	while (strcmp(postgres_rig_text(&gap_rig, sql), "t") != 0)
		if (clock_mono_us(&clock) > end_us)
			fail_msg("never: %s", sql);
}

/* Its name, once nobody reads it. */
static void slot_name(char name[64])
{
	char sql[512];

	snprintf(name, 64, "synod_01234567_%s", gap_rig.database);
	snprintf(sql, sizeof sql,
		 "select not exists (select from pg_replication_slots where "
		 "slot_name = '%s' and active)",
		 name);
	wait_until(sql);
}

void gap_drop_slot(void)
{
	char sql[256], name[64];

	slot_name(name);
	snprintf(sql, sizeof sql, "select pg_drop_replication_slot('%s')",
		 name);
	postgres_rig_super(&gap_rig, sql);
}

void gap_create_slot(void)
{
	char sql[256], name[64];

	slot_name(name);
	snprintf(sql, sizeof sql,
		 "select pg_create_logical_replication_slot('%s', 'pgoutput')",
		 name);
	postgres_rig_super(&gap_rig, sql);
}

void gap_expect(const char *text)
{
	struct err e;

	int error = postgres_rig_try_start(&gap_rig, ++epoch, &e);
	for (int i = 0; error == 0 && i < 100; i++) {
		error = postgres_rig_poll(&gap_rig, 1 << 18, 100, &e);
		error = error > 0 ? 0 : error;
	}
	assert_int_equal(error, ERR_GAP);
	if (!strstr(e.text, text))
		fail_msg("%s is not in: %s", text, e.text);
}

void gap_leave(bool is_restore)
{
	const struct capture_setup setup = {.target = gap_rig.target,
					    .tables = gap_rig.tables,
					    .n_tables = gap_rig.n_tables,
					    .task_id = 1,
					    .epoch = ++epoch};
	struct value_buf to = {0};
	bool is = !is_restore;
	struct err e;

	postgres_rig_stop(&gap_rig);
	gap_must(connector_postgres.capture.open(&setup, &gap_rig.capture, &e),
		 &e);
	gap_must(connector_postgres.capture.leave_gap(
			 gap_rig.capture,
			 (struct bytes){gap_rig.position.data,
					gap_rig.position.len},
			 &to, &is, &e),
		 &e);
	assert_int_equal(is, is_restore);
	value_buf_free(&gap_rig.position);
	gap_rig.position = to;
	gap_start();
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

int gap_probe(uint32_t table, const int64_t *ids, size_t n, bool is_last,
	      struct err *e)
{
	struct value_buf buf[8] = {{0}};
	struct bytes keys[8] = {{0}};

	for (size_t i = 0; i < n; i++) {
		const struct value id = {
			.state = VALUE_SET, .type = VALUE_INT64, .i64 = ids[i]};
		change_key(&buf[i], &id, 1);
		keys[i] = (struct bytes){buf[i].data, buf[i].len};
	}
	const struct capture_probe probe = {
		.table_id = table, .keys = keys, .n = n, .is_last = is_last};
	int error =
		connector_postgres.capture.probe(gap_rig.capture, &probe, e);
	for (size_t i = 0; i < n; i++)
		value_buf_free(&buf[i]);
	return error;
}

void gap_must_probe(uint32_t table, const int64_t *ids, size_t n)
{
	struct err e;

	gap_must(gap_probe(table, ids, n, false, &e), &e);
}

void gap_end_table(uint32_t table)
{
	struct clock clock = clock_system();
	int64_t end_us =
		clock_mono_us(&clock) + POSTGRES_RIG_WAIT_MS * INT64_C(1000);
	struct capture_healing list[4];
	struct err e;

	while (gap_probe(table, NULL, 0, true, &e)) {
		assert_int_equal(e.code, ERR_BUSY);
		assert_true(postgres_rig_poll(&gap_rig, 1 << 18, 20, &e) >= 0);
	}
	for (;;) {
		size_t n = connector_postgres.capture.healing(gap_rig.capture,
							      list, 4);
		bool is_there = false;
		for (size_t i = 0; i < n; i++)
			is_there |= list[i].table_id == table;
		if (!is_there)
			break;
		assert_true(clock_mono_us(&clock) < end_us);
		assert_true(postgres_rig_poll(&gap_rig, 1 << 18, 20, &e) >= 0);
	}
}
