/* The PostgreSQL connector reads, beyond the suite: large values, identities,
 * and what becomes of odd tables and of its slot. */
#include "tests/it/connector/postgres_rig.h"

#include <stdlib.h>
#include <string.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "proto/ddl.pb-c.h"
#include "proto/level.h"
#include "tests/unit/applicable.h"

static struct rig rig;

static void test_capture_fills_large_values_or_says_unchanged(void **state)
{
	rig_open_with(&rig, "toast",
		      "create table t(id int primary key, n int, big "
		      "text); alter table t alter big set storage "
		      "external; create table f(like t including all)"
		      "; alter table f replica identity full");
	rig_plan(&rig, 2, "f", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1, 1, repeat('q', 9000))"
		      "; insert into f select * from t");
	rig_wait(&rig, 1);
	rig_clear(&rig);

	rig_run(&rig, "update t set n = 2");
	rig_run(&rig, "update t set id = 2");
	rig_expect(&rig, "local patch 1 1,2,unchanged\n"
			 "local move 1 1 to 2,2,unchanged\n");
	rig_run(&rig, "update f set n = 2");
	rig_wait(&rig, 1);
	assert_non_null(strstr(rig.lines, "local put 2 1,2,\"qqq"));
	rig_clear(&rig);
	rig_run(&rig, "delete from f");
	rig_expect(&rig, "local delete 2 1\n");
	rig_close(&rig);
}

static void test_capture_sees_partitions_by_their_root(void **state)
{
	rig_open(&rig, "parts");
	rig_run(&rig, "create table t(id int, d int, primary key (id,"
		      " d), g int generated always as (id * 2) "
		      "stored) partition by list (d); create table "
		      "t1 partition of t for values in (1); create "
		      "table t2 partition of t for values in (2)");
	struct connector_table *t = rig_plan(&rig, 3, "t", true);
	assert_int_equal(t->table->n_fields, 2); /* g is generated */
	rig_run(&rig, "insert into t values (9, 1), (8, 2)");
	rig_start(&rig, 10);
	rig_expect(&rig, "load read 3 8,2 read 3 9,1\n");

	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "update t set d = 2 where id = 1");
	rig_run(&rig, "truncate t1");
	rig_expect(&rig, "local put 3 1,1\n"
			 "local delete 3 1,1 put 3 1,2\n");
	rig_close(&rig);
}

/* The server tells it as a row that goes and another that comes. What refers to
 * it went along, and must elsewhere, too. */
static void test_capture_knows_a_row_in_another_partition(void **state)
{
	rig_open(&rig, "walks");
	rig_run(&rig, "create table t(id int primary key, a text, b text) "
		      "partition by range (id); create table t1 "
		      "partition of t for values from (0) to (100); "
		      "create table t2 partition of t for values from "
		      "(100) to (200); alter table t replica identity "
		      "full; alter table t1 replica identity full; "
		      "alter table t2 replica identity full");
	rig.level = LEVEL_NOW;
	rig_plan(&rig, 3, "t", true);
	rig_run(&rig, "insert into t values (1, 'x', null), (2, 'y', "
		      "null), (3, null, null)");
	rig_start(&rig, 10);
	rig_expect(&rig, "load read 3 1,\"x\",null read 3 2,\"y\",null "
			 "read 3 3,null,null\n");
	rig_run(&rig, "update t set id = 101 where id = 1");
	/* Others, or they may be. */
	rig_run(&rig, "begin; delete from t where id = 2; insert into "
		      "t values (102, 'z', null); commit");
	rig_run(&rig, "update t set id = 103 where id = 3");
	rig_expect(&rig, "local delete 3 1 moved to 101 put 3 101,\"x\","
			 "null\n"
			 "local delete 3 2 put 3 102,\"z\",null\n"
			 "local delete 3 3 put 3 103,null,null\n");
	rig_close(&rig);
}

/* Nobody made the event trigger, and the tables are ours. */
static void test_capture_takes_care_of_new_partitions(void **state)
{
	static const char has_all[] =
		"select bool_and(relreplident = 'f') from "
		"pg_class where relname like 't_'";
	struct err e;

	rig_open(&rig, "months");
	rig_run(&rig, "create table t(id int not null, unique (id)) "
		      "partition by range (id); create table t1 partition "
		      "of t for values from (0) to (100); alter table t "
		      "replica identity full; alter table t1 replica "
		      "identity full");
	rig_plan(&rig, 3, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "create table t2 partition of t for values from "
		      "(100) to (200)");
	while (strcmp(rig_text(&rig, has_all), "t") != 0)
		if (rig_poll(&rig, 1000, 100, &e) < 0)
			fail_msg("%s", e.text);
	rig_run(&rig, "insert into t values (100); update t set id = "
		      "101");
	rig_wait(&rig, 1);
	rig_close(&rig);
}

/* What stands in a table that inherits is that table's own, in the load as in
 * the stream. It may have no key, and its writers must not fail for that. */
static void test_capture_leaves_tables_that_inherit_alone(void **state)
{
	rig_open(&rig, "inherited");
	rig_run(&rig, "create table t(id int primary key); create "
		      "table part(n int) inherits (t); insert into t "
		      "values (1); insert into part values (2, 0)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_expect(&rig, "load read 7 1\n");
	rig_run(&rig, "update part set n = 1; delete from part");
	rig_run(&rig, "insert into t values (3)");
	rig_expect(&rig, "local put 7 3\n");
	rig_close(&rig);
}

static void test_capture_says_when_there_is_a_gap(void **state)
{
	struct err e;

	rig_open(&rig, "gap");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	rig_stop(&rig);

	/* Dropped. */
	const char *drop = "do $$ begin while exists (select from "
			   "pg_replication_slots where slot_name = "
			   "'synod_01234567_gap' and active) loop end loop; "
			   "perform pg_drop_replication_slot("
			   "'synod_01234567_gap'); end $$";
	rig_run(&rig, drop);
	rig_run(&rig, "insert into t values (2)");
	assert_int_equal(rig_try_start(&rig, 11, &e), ERR_GAP);
	assert_non_null(strstr(e.text, "no longer exists"));
	/* Made anew, behind our back. */
	rig_run(&rig, "select pg_create_logical_replication_slot("
		      "'synod_01234567_gap', 'pgoutput')");
	assert_int_equal(rig_try_start(&rig, 12, &e), ERR_GAP);
	assert_non_null(strstr(e.text, "re-created"));
	/* From the beginning it goes, and the left-over is no harm. */
	value_buf_free(&rig.position);
	rig_start(&rig, 13);
	rig_run(&rig, "insert into t values (3)");
	rig_expect(&rig, "local put 7 3\n");
	rig_close(&rig);
}

static void test_capture_stops_at_a_table_that_changed(void **state)
{
	struct err e;

	rig_open_with(&rig, "alter",
		      "create table t(id int primary key, a int); "
		      "create table u(id int primary key)");
	rig_plan(&rig, 2, "u", false);
	rig_start(&rig, 10);
	rig_run(&rig, "alter table t add column extra text");
	rig_run(&rig, "insert into t values (1, 1, 'more')");
	rig_expect(&rig, "local put 1 1,1\n");

	rig_run(&rig, "alter table t drop column a");
	rig_run(&rig, "insert into t values (2, 'x')");
	rig_run(&rig, "insert into u values (5)");
	rig_await_error(&rig, ERR_SCHEMA, "public.t");
	assert_int_equal(rig_try_start(&rig, 11, &e), ERR_SCHEMA);
	/* Without it the others go on. */
	rig.tables[0] = rig.tables[1];
	rig.n_tables = 1;
	rig_start(&rig, 12);
	rig_expect(&rig, "local put 2 5\n");
	/* And it can come back, as if it were new. */
	rig_plan(&rig, 3, "t", true);
	rig_start(&rig, 13);
	rig_expect(&rig, "load read 3 1,\"more\" read 3 2,\"x\"\n");
	rig_close(&rig);
}

/* WAL of others, in another database: it must not hang on our slot. */
static void test_capture_lets_idle_databases_go(void **state)
{
	struct rig other;
	const char *held = "select pg_current_wal_lsn() - confirmed_flush_lsn "
			   "< 6000000 from pg_replication_slots where "
			   "slot_name = 'synod_01234567_idle'";

	rig_open(&rig, "idle");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	rig_start(&rig, 10);
	rig_open(&other, "busy");
	rig_run(&other, "create table b as select repeat('x', 1000) "
			"from generate_series(1, 16000) i");
	for (int i = 0; i < 200 && rig_text(&rig, held)[0] != 't'; i++) {
		assert_true(rig_poll(&rig, 1 << 18, 20, NULL) == 0);
		connector_postgres.capture.confirm(
			rig.capture,
			(struct bytes){rig.position.data, rig.position.len},
			NULL);
	}
	assert_string_equal(rig_text(&rig, held), "t");
	assert_int_equal(rig.n_lines, 0);
	rig_close(&other);
	rig_close(&rig);
}

static struct connector_table *begin_two_way(const char *database,
					     const char *sql)
{
	rig_open(&rig, database);
	rig_run(&rig, sql);
	struct connector_table *t = rig_plan(&rig, 7, "t", false);
	t->is_two_way = true;
	rig_start(&rig, 10);
	return t;
}

/* A value that is kept outside of the row is in the old row alone. */
static void test_before_knows_large_values_that_stayed(void **state)
{
	begin_two_way("large",
		      "create table t(id int primary key, n int, big text); "
		      "alter table t alter big set storage external; alter "
		      "table t replica identity full");
	rig_run(&rig, "insert into t values (1, 1, repeat('q', 9000))"
		      "; update t set n = 2; update t set big = 'q'");
	rig_wait(&rig, 1);
	assert_non_null(strstr(rig.lines, " was 1:1 put"));
	assert_non_null(strstr(rig.lines, " put 7 1,2,\"q\" was 2:\"qqqq"));
	rig_close(&rig);
}

static void test_before_is_untold_without_the_identity(void **state)
{
	begin_two_way("identity", "create table t(id int primary key, n int)");
	rig_run(&rig, "insert into t values (1, 1)");
	rig_run(&rig, "update t set n = 2");
	rig_run(&rig, "update t set id = 2");
	rig_expect(&rig, "local put 7 1,1 new\n"
			 "local put 7 1,2\n"
			 "local delete 7 1 moved "
			 "put 7 2,2 new moved\n");
	rig_close(&rig);
}

static void collect_prefixes(void *prefixes, uint32_t table_id,
			     struct bytes packed)
{
	Synod__Ddl__Changes *all =
		synod__ddl__changes__unpack(NULL, packed.len, packed.data);

	for (size_t i = 0; i < all->n_messages; i++)
		value_buf_put(prefixes, all->messages[i]->prefix.data,
			      all->messages[i]->prefix.len);
	synod__ddl__changes__free_unpacked(all, NULL);
}

#define EMIT(prefix, size)                              \
	"select pg_logical_emit_message(true, '" prefix \
	"', repeat('x', " #size "));"

/* Nothing is confirmed, so the server repeats everything after each restart. */
static void test_messages_resume_at_every_position(void **state)
{
	const int64_t end_ms = rig_now_ms() + RIG_WAIT_MS;
	struct value_buf seen = {0};
	struct err e = {0};

	rig_open_with(&rig, "messages", "create table t(id int primary key)");
	if (strcmp(rig_text(&rig, "show server_version_num"), "14") < 0) {
		rig_close(&rig);
		not_applicable("pgoutput sends messages from PostgreSQL 14");
	}
	rig_option(&rig, "logical_messages", "capture");
	rig.level = LEVEL_NOW;
	rig.callbacks = (struct capture_callbacks){
		.ctx = &seen, .schema_change = collect_prefixes};
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_run(&rig, EMIT("a", 1));
	rig_run(&rig, "select pg_logical_emit_message(false, 'b', '')");
	rig_run(&rig, EMIT("c", 1100000) EMIT("d", 1100000));
	rig_run(&rig,
		EMIT("e", 1) "insert into t values (2);" EMIT(
			"f", 1) "insert into t values (3);" EMIT("g", 1100000)
			EMIT("h", 1100000));
	rig_run(&rig, EMIT("i", 1));
	for (uint64_t epoch = 11; seen.len < 9 && rig_now_ms() < end_ms;) {
		const size_t before = seen.len;

		assert_true(rig_poll(&rig, 1, 100, &e) >= 0);
		if (seen.len > before)
			rig_start(&rig, epoch++);
	}
	value_buf_put(&seen, "", 1);
	assert_string_equal((const char *)seen.data, "abcdefghi");
	assert_string_equal(rig.lines,
			    "local put 1 1\npart put 1 2\npart put 1 3\n");
	value_buf_free(&seen);
	rig_close(&rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_before_is_untold_without_the_identity),
		cmocka_unit_test(test_before_knows_large_values_that_stayed),
		cmocka_unit_test(
			test_capture_fills_large_values_or_says_unchanged),
		cmocka_unit_test(test_capture_sees_partitions_by_their_root),
		cmocka_unit_test(test_capture_takes_care_of_new_partitions),
		cmocka_unit_test(test_capture_knows_a_row_in_another_partition),
		cmocka_unit_test(test_capture_leaves_tables_that_inherit_alone),
		cmocka_unit_test(test_capture_says_when_there_is_a_gap),
		cmocka_unit_test(test_capture_stops_at_a_table_that_changed),
		cmocka_unit_test(test_messages_resume_at_every_position),
		cmocka_unit_test(test_capture_lets_idle_databases_go),
	};

	return cmocka_run_group_tests(tests, NULL, rig_tear_down);
}
