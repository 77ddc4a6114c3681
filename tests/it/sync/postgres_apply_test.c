/* The PostgreSQL connector writes: what one database did, in another; all or
 * nothing; fenced; and which rows stand in the way. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <libpq-fe.h>

#include "base/clock.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/postgres/apply.h"

static void test_apply_names_rows_of_deferred_constraints(void **state)
{
	struct change_writer w;

	sink_open("deferred",
		  "); create table names(name text primary key); alter table t "
		  "add foreign key (a) references names deferrable initially "
		  "deferred; insert into names values ('known'");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "known");
	sink_add(&w, CHANGE_PUT, 2, "unknown");
	sink_add(&w, CHANGE_PUT, 3, "known");
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 1);
	assert_int_equal(sink.rejects.list[0].code, ERR_NOTFOUND);
	assert_non_null(
		strstr(sink.rejects.list[0].text, "\"unknown\" in table "));
	sink_close();
}

/* Nobody can read in a function what a function of it does. Of a trigger that
 * runs at the end no statement says whose it is. */
static void test_apply_says_what_to_grant(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("denied", "");
	postgres_rig_super(
		&sink.target,
		"create schema app; create table app.permission(n int); create "
		"table app.queue(n int); grant usage on schema app to "
		"role_denied; create function app.log() returns trigger "
		"language plpgsql as $$ begin delete from app.queue where n = "
		"1; return null; end $$; grant all on schema public to public");
	for (int i = 0; i < 2; i++) {
		postgres_rig_super(
			&sink.target,
			i ? "drop trigger log on t; create constraint trigger "
			    "log after insert on t deferrable initially "
			    "deferred for each row execute function app.log()"
			  : "create trigger log after insert on t for each row "
			    "execute function app.log()");
		sink_begin(&w);
		sink_add(&w, CHANGE_PUT, 1, "a");
		assert_int_equal(sink_write(sink.apply, &w, true, &rejects),
				 ERR_PERMISSION);
		assert_true(err_is_about(&sink.why, "public.t"));
		assert_non_null(strstr(sink.why.text,
				       "run: GRANT SELECT, INSERT, UPDATE, "
				       "DELETE ON app.queue TO role_denied"));
	}
	postgres_rig_super(&sink.target, strstr(sink.why.text, "GRANT"));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "a");
	sink_accept(&w, true);
	sink_expect("select count(*) from t", "1");
	sink_close();
}

/* Each text is to be there twice when the transaction ends. */
static void test_apply_refuses_what_breaks_a_rule_together(void **state)
{
	static const char *const texts[] = {"a", "a", "b", "c", "d", "d"};
	struct change_writer w;

	sink_open("pairs", "");
	rig_run(&sink.target,
		"create function pairs() returns trigger language plpgsql as "
		"$$ begin if (select count(*) from t where a = new.a) <> 2 "
		"then raise 'no pair of %', new.a; end if; return null; end "
		"$$; create constraint trigger pairs after insert or update on "
		"t deferrable initially deferred for each row execute function "
		"pairs()");
	/* As transactions of their source, and as rows that were read. */
	for (sink.per_txn = 2; sink.per_txn >= 0; sink.per_txn -= 2) {
		sink_begin(&w);
		for (int64_t i = 0; i < 6; i++)
			sink_add(&w, CHANGE_PUT, i, texts[i]);
		sink_refuse(&w, true, 2);
		for (size_t i = 0; i < 2; i++) {
			assert_int_equal(sink.rejects.list[i].row, 2 + i);
			assert_int_equal(sink.rejects.list[i].code, ERR_RULE);
			assert_non_null(strstr(sink.rejects.list[i].text,
					       "no pair of"));
		}
		sink_expect("select count(*) from t", "0");
	}
	sink.per_txn = 0;
	sink_close();
}

/* What cannot even be sent is refused like what the server refuses. */
static void test_apply_refuses_a_text_with_a_nul(void **state)
{
	struct value values[2] = {sink_int(5),
				  {.state = VALUE_SET,
				   .type = VALUE_TEXT,
				   .bytes = {(const uint8_t *)"a\0b", 3}}};
	struct change_writer w;

	sink_open("nul", "");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "good");
	sink_add_values(&w, 1, CHANGE_PUT, values, 2);
	sink_refuse(&w, true, 1);
	assert_int_equal(sink.rejects.list[0].row, 1);
	assert_non_null(strstr(sink.rejects.list[0].text, "NUL"));
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "good");
	sink_accept(&w, true);
	sink_close();
}

/* One that inherits has rows and keys of its own. */
static void test_apply_leaves_tables_that_inherit_alone(void **state)
{
	struct change_writer w;

	sink_open("inherited", "");
	rig_run(&sink.target, "create table part() inherits (t); "
			      "insert into part values (1, 'its')");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "ours");
	sink_add(&w, CHANGE_PUT, 2, "ours");
	sink_accept(&w, true);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "new");
	sink_add(&w, CHANGE_DELETE, 2, NULL);
	sink_accept(&w, true);
	sink_expect("select string_agg(a, ',' order by a) from t", "its,new");
	sink_close();
}

/* A rule stands behind each statement, and knows ON CONFLICT no more than WITH:
 * rows are written all the same, and the rule runs once for each that is new.
 */
static void test_apply_writes_a_table_with_rules(void **state)
{
	struct change_writer w;

	sink_open("rules", "); create table seen(id int, was text); create "
			   "rule come as on insert to t do also insert into "
			   "seen values (new.id, null); create rule stay as on "
			   "update to t do also insert into seen values "
			   "(new.id, old.a); create table more(id int");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "one");
	sink_add(&w, CHANGE_READ, 2, "two");
	sink_add(&w, CHANGE_PUT, 1, "won");
	sink_add(&w, CHANGE_PATCH, 2, "too");
	sink_add(&w, CHANGE_DELETE, 1, NULL);
	sink_accept(&w, false);
	sink_expect("select string_agg(id || a, ',') from t", "2too");
	sink_expect("select string_agg(id || coalesce(was, '!'), ',' order by "
		    "id, was nulls first) from seen",
		    "1!,1one,2!,2two");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 3, "three");
	sink_add(&w, CHANGE_PATCH, 9, "not there");
	sink_add(&w, CHANGE_READ, 2, "mine");
	sink_refuse(&w, false, 2);
	assert_non_null(strstr(sink.rejects.list[0].text, "does not exist"));
	assert_int_equal(sink.rejects.list[1].verdict, APPLY_DIFFERS);
	sink_close();
}

/* ERR_SCHEMA would hold the table, and others would overtake it. */
static void test_apply_retries_a_stale_statement(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("stale", "");
	rig_run(&sink.target, "insert into t values (1, 'one')");
	sink_begin(&w);
	sink_add(&w, CHANGE_READ, 1, "other");
	sink_refuse(&w, false, 1);
	rig_run(&sink.target, "alter table t alter a type varchar(77)");
	sink_begin(&w);
	sink_add(&w, CHANGE_READ, 1, "other");
	assert_int_equal(sink_write(sink.apply, &w, false, &rejects), ERR_BUSY);
	sink_close();
}

static void test_apply_keeps_few_statements(void **state)
{
	enum { COLUMNS = 10, SETS = 1 << COLUMNS, EACH = 64 };
	struct value values[1 + COLUMNS] = {sink_int(1)};
	struct change_writer w;

	sink_open("many", ", b text, c text, d text, e text, f text, g text, "
			  "h text, i text, j text");
	rig_run(&sink.target, "insert into t values (1)");
	for (unsigned set = 1; set < SETS;) {
		sink_begin(&w);
		for (unsigned i = 0; i < EACH && set < SETS; i++, set++) {
			for (unsigned j = 0; j < COLUMNS; j++)
				values[1 + j] = (struct value){
					.state = set >> j & 1 ? VALUE_SET
							      : VALUE_UNCHANGED,
					.type = VALUE_TEXT,
					.bytes = {(const uint8_t *)"x", 1}};
			sink_add_values(&w, 1, CHANGE_PATCH, values,
					1 + COLUMNS);
		}
		sink_accept(&w, true);
		assert_true(map_count(sink.apply->statements) < 600);
	}
	sink_expect("select a || e || j from t", "xxx");
	sink_close();
}

/* A frozen owner in the middle of its transaction holds the checkpoint. */
static void test_apply_ends_an_owner_that_stands_still(void **state)
{
	struct clock clock = clock_system();
	char info[300];

	sink_open("frozen", "");
	sink_close();
	rig_open_with(&sink.target, "frozen2",
		      "create table t(id bigint primary key, a text)");
	sink_must(sink_open_apply(10, &sink.apply));
	connector_postgres.apply.close(sink.apply);
	snprintf(info, sizeof info,
		 "host=%s port=%s dbname=%s user=%s "
		 "application_name=synod:01234567:%d:10",
		 pg_server_dir(sink.target.server), sink.target.port,
		 sink.target.database, sink.target.user, SINK_TASK);
	PGconn *c = PQconnectdb(info);
	PQclear(PQexec(c, "begin"));
	PQclear(PQexec(c, "update synod.checkpoint set applied_index = 3"));
	PQclear(PQexec(c, "insert into t values (1, 'zombie')"));

	int64_t before_us = clock_mono_us(&clock);
	sink_must(sink_open_apply(11, &sink.apply));
	assert_true(clock_mono_us(&clock) - before_us < 1000000);
	assert_int_equal(sink.applied, 0);
	PGresult *r = PQexec(c, "commit");
	assert_int_equal(PQresultStatus(r), PGRES_FATAL_ERROR);
	PQclear(r);
	PQfinish(c);
	sink_expect("select count(*) from t", "0");
	sink_close();
}

/* The application changes rows in another order than we, and waits first. The
 * server ends whoever it finds waiting in a circle after a second, so we have
 * to be gone by then. */
static void test_apply_gives_way_to_the_application(void **state)
{
	struct apply_rejects rejects;
	struct change_writer w;

	sink_open("way", "");
	rig_run(&sink.target,
		"insert into t values (1, 'a'), (2, 'a'); create function "
		"late() "
		"returns trigger language plpgsql as $$ begin perform "
		"pg_sleep(0.6); return new; end $$; create trigger late before "
		"insert on t for each row when (new.id = 2 and new.a = 'x') "
		"execute function late()");
	PGconn *c = rig_kind.dial(&sink.target);
	PQclear(PQexec(c, "begin; update t set a = 'b' where id = 2"));
	PQsendQuery(c, "do $$ begin while not exists (select from "
		       "pg_stat_activity where wait_event = 'PgSleep') loop "
		       "perform pg_stat_clear_snapshot(); end loop; update t "
		       "set a = 'b' where id = 1; end $$; commit");
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "x");
	sink_add(&w, CHANGE_PUT, 2, "x");
	int error = sink_write(sink.apply, &w, true, &rejects);
	for (PGresult *r; (r = PQgetResult(c)); PQclear(r))
		assert_string_equal(PQresultErrorMessage(r), "");
	sink_must(error);
	PQfinish(c);
	sink_expect("select string_agg(a, '') from t", "xx");
	sink_close();
}

static void write_one(int64_t id)
{
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, id, "x");
	sink_accept(&w, true);
}

/* The server is killed, and the task opens it anew. */
static void crash(uint64_t epoch)
{
	sink_must(pg_server_crash(sink.target.server, &sink.why));
	connector_postgres.apply.close(sink.apply);
	sink.apply = NULL;
	sink_must(pg_server_start(sink.target.server, &sink.why));
	sink_must(sink_open_apply(epoch, &sink.apply));
}

/* Commits of a one-way sync do not wait for the disk. */
static void test_apply_keeps_what_was_flushed(void **state)
{
	char n[24];

	sink_open("flushed", "");
	for (int64_t id = 1; id <= 20; id++)
		write_one(id);
	sink_must(connector_postgres.apply.durability.flush(sink.apply,
							    &sink.why));
	for (int64_t id = 21; id <= 40; id++)
		write_one(id);
	crash(11);
	/* The rest may be gone, and then the checkpoint says so. */
	assert_in_range(sink.applied, 20, 40);
	snprintf(n, sizeof n, "%d", (int)sink.applied);
	sink_expect("select count(*) from t", n);
	write_one(41);
	sink_must(connector_postgres.apply.durability.flush(sink.apply,
							    &sink.why));
	sink_close();
}

/* The key of the definition need not be the primary one. */
static void test_a_row_keeps_the_key_by_which_it_is_found(void **state)
{
	struct change_writer w;

	sink_open("found", " not null unique");
	rig_run(&sink.target, "alter table t drop constraint t_pkey, "
			      "add unique (id), add n serial primary key; "
			      "insert into t values (1, 'x'), (2, 'y')");
	sink_reopen(11);
	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, 1, "y");
	sink_add(&w, CHANGE_PUT, 2, "x");
	sink_accept(&w, true);
	sink_expect("select string_agg(n || ':' || id || a, ',' order by n) "
		    "from t",
		    "1:1y,2:2x");
	sink_close();
}

static uint64_t stamp_behind(const char *sql)
{
	struct apply_sight sight;

	rig_run(&sink.target, sql);
	assert_int_equal(pg_apply_look(sink.apply, 0, &sight, NULL), 0);
	return sight.stamp;
}

static void test_a_look_sees_that_a_partition_was_emptied(void **state)
{
	sink_open("emptied", ") partition by list (id); create table one "
			     "partition of t for values in (1");
	const uint64_t was = stamp_behind("insert into t values (1, 'a')");

	assert_int_equal(
		stamp_behind(
			"create table two partition of t for values in (2)"),
		was);
	assert_int_not_equal(stamp_behind("truncate one"), was);
	sink_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_row_keeps_the_key_by_which_it_is_found),
		cmocka_unit_test(test_apply_names_rows_of_deferred_constraints),
		cmocka_unit_test(test_apply_says_what_to_grant),
		cmocka_unit_test(test_a_look_sees_that_a_partition_was_emptied),
		cmocka_unit_test(
			test_apply_refuses_what_breaks_a_rule_together),
		cmocka_unit_test(test_apply_refuses_a_text_with_a_nul),
		cmocka_unit_test(test_apply_leaves_tables_that_inherit_alone),
		cmocka_unit_test(test_apply_writes_a_table_with_rules),
		cmocka_unit_test(test_apply_retries_a_stale_statement),
		cmocka_unit_test(test_apply_keeps_few_statements),
		cmocka_unit_test(test_apply_ends_an_owner_that_stands_still),
		cmocka_unit_test(test_apply_gives_way_to_the_application),
		cmocka_unit_test(test_apply_keeps_what_was_flushed),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
