/* PostgreSQL is not the same everywhere: versions, systems, languages and
 * encodings. What is too new for the server at hand is skipped; what cannot be
 * installed here is played. */
#include "tests/it/connector/postgres_rig.h"
#include "tests/it/connector/sink.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/thread.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/postgres/session.h"
#include "tests/unit/applicable.h"

static struct rig *const rig = &sink.target;

static void needs_version(long major)
{
	char text[PG_SERVER_TEXT_MAX];

	sink_must(pg_server_text(postgres_rig_server(NULL), "postgres",
				 "show server_version_num", text, &sink.why));
	if (strtol(text, NULL, 10) / 10000 < major)
		not_applicable("the server is too old");
}

static void set_option(const char *name, const char *value)
{
	for (size_t i = 0; i < rig->connection.n_options; i++)
		if (strcmp(rig->options[i].name, name) == 0)
			rig->options[i].value =
				arena_strdup(&rig->arena, value);
}

/* By a check made just now; NULL: nobody says it. */
static const struct connector_finding *said(const char *part)
{
	rig_preflight(rig);
	return rig_said(rig, part);
}

static const struct connector_finding *find(const char *part)
{
	rig_preflight(rig);
	return rig_finding(rig, part);
}

static int log_in(void)
{
	char text[CONNECTOR_TEXT_MAX];

	return connector_postgres.test(&rig->target, text, sizeof text,
				       &sink.why);
}

static int put(int64_t id, const char *a)
{
	struct apply_rejects rejects = {0};
	struct change_writer w;

	sink_begin(&w);
	sink_add(&w, CHANGE_PUT, id, a);
	int error = sink_write(sink.apply, &w, true, &rejects);
	apply_rejects_clear(&rejects);
	return error;
}

static void restart(void)
{
	sink_must(pg_server_stop(rig->server, &sink.why));
	sink_must(pg_server_start(rig->server, &sink.why));
}

/* -- versions -------------------------------------------------------------- */
/* From 18 on the server looks whether all of an identity is published. */
static void test_a_stored_column_stops_no_application(void **state)
{
	sink_open("stored", ", len int generated always as (length(a)) stored");
	rig_run(rig, "alter table t replica identity full");
	rig_start(rig, 1);

	rig_run(rig, "insert into t values (1, 'x'); update t set a = "
		     "'yy'; delete from t");
	rig_expect(rig, "local put 1 1,\"x\" put 1 1,\"yy\" delete 1 1\n");
	sink_must(put(2, "abc"));
	sink_must(put(2, "abcd"));

	sink_expect("select len from t", "4");
	sink_close();
}

static void test_a_virtual_column_is_a_generated_one(void **state)
{
	needs_version(18);
	sink_open("virt", ", len int generated always as (length(a)) virtual");
	assert_int_equal(rig->tables[0].side->n_columns, 2);
	sink_must(put(1, "abc"));
	rig_run(rig, "alter table t replica identity full");

	const struct connector_finding *f = find("virtual generated column");
	assert_true(f->is_fatal);
	rig_run(rig, f->repair);

	assert_null(said("virtual generated column"));
	rig_start(rig, 1);
	rig_run(rig, "update t set a = 'z'");
	sink_expect("select len from t", "1");
	sink_close();
}

static void test_a_virtual_column_that_comes_later_pauses(void **state)
{
	struct err e = {0};
	int n = 0;

	needs_version(18);
	rig_open_with(rig, "later",
		      "create table t(id int primary key, a int); alter "
		      "table t replica identity full");
	rig_start(rig, 1);
	rig_run(rig, "alter table t add b int generated always as (a)");
	for (int i = 0; n >= 0 && i < 1200; i++)
		n = rig_poll(rig, 1 << 16, 100, &e);

	assert_int_equal(n, ERR_SCHEMA);
	assert_string_equal(e.about.table, "public.t");
	assert_non_null(strstr(e.text, "column b STORED"));
	rig_close(rig);
}

static void test_a_slot_says_what_it_waits_for(void **state)
{
	struct err e = {0};

	rig_open_with(rig, "waits", "create table t(id int primary key)");
	postgres_rig_super(rig,
			   "alter system set max_prepared_transactions = 1");
	restart();
	postgres_rig_super(
		rig, "begin; select txid_current(); prepare transaction 'p'");

	int error = rig_try_start(rig, 1, &e);
	postgres_rig_super(rig, "commit prepared 'p'");
	assert_true(error < 0);
	assert_non_null(strstr(e.text, "pg_prepared_xacts"));
	rig_close(rig);
}

static void test_a_slot_says_that_none_is_free(void **state)
{
	struct err e = {0};

	rig_open_with(rig, "taken", "create table t(id int primary key)");
	postgres_rig_super(
		rig, "select pg_create_physical_replication_slot('taken' || i) "
		     "from generate_series(1, "
		     "current_setting('max_replication_slots')::int - "
		     "(select count(*) from pg_replication_slots)) i");

	const int error = rig_try_start(rig, 1, &e);

	postgres_rig_super(
		rig, "select pg_drop_replication_slot(slot_name) from "
		     "pg_replication_slots where slot_name like 'taken%'");
	assert_int_equal(error, ERR_BUSY);
	assert_non_null(strstr(e.text, "max_replication_slots"));
	assert_null(strstr(e.text, "transactions"));
	rig_start(rig, 2);
	rig_close(rig);
}

static void test_a_slot_of_another_cluster_is_named(void **state)
{
	rig_open_with(rig, "orphan", "create table t(id int primary key)");
	rig_start(rig, 1);
	rig_stop(rig);
	assert_null(said("of another Synod cluster"));
	postgres_rig_super(rig, "select pg_create_logical_replication_slot("
				"'synod_0badc0de_crm', 'pgoutput')");

	const struct connector_finding *f =
		find("slot synod_0badc0de_crm of another Synod cluster");
	assert_false(f->is_fatal);
	assert_true(f->labels & FINDING_CHOICE);
	postgres_rig_super(rig, f->repair);

	assert_null(said("of another Synod cluster"));
	rig_close(rig);
}

static void test_a_temporal_key_needs_the_whole_row(void **state)
{
	needs_version(18);
	rig_open_with(rig, "temporal",
		      "create table t(room int4range, stay daterange, "
		      "primary key (room, stay without overlaps))");
	rig->tables[0].table->fields[0]->is_key = true;
	rig->tables[0].table->fields[1]->is_key = true;

	assert_true(find("replica identity does not include")->is_fatal);

	rig_close(rig);
}

static void test_an_infinite_interval_stops_nothing(void **state)
{
	needs_version(17);
	rig_open_with(rig, "endless",
		      "create table t(id int primary key, a interval)");
	rig_start(rig, 1);

	rig_run(rig, "insert into t values (1, '-infinity')");
	rig_run(rig, "insert into t values (2, null)");

	rig_wait(rig, 2);
	assert_non_null(strstr(rig->lines, "local put 1 2,null"));
	assert_non_null(strstr(rig->lines, "local unread 1 "));
	rig_close(rig);
}

/* A stream decodes within a transaction, too. */
static void test_no_session_has_the_role_s_time_limit(void **state)
{
	struct options options;
	struct session_spec plan = {.options = &options,
				    .kind = SESSION_REPLICATION,
				    .name = "limited"};
	struct session s;

	needs_version(17);
	rig_open(rig, "limited");
	postgres_rig_super(rig, "alter role role_limited set "
				"transaction_timeout = '1h'");
	sink_must(pg_options_read(&options, &rig->target, &sink.why));

	sink_must(pg_session_open(&s, &plan, &sink.why));

	sink_must(pg_session_run(&s,
				 "select 1 / (current_setting("
				 "'transaction_timeout') = '0')::int",
				 &sink.why));
	pg_session_close(&s);
	pg_options_clear(&options);
	rig_close(rig);
}

static void test_a_slot_that_may_not_rest_is_warned_of(void **state)
{
	needs_version(18);
	rig_open_with(rig, "resting", "create table t(id int primary key)");
	assert_null(said("idle_replication_slot_timeout"));
	postgres_rig_super(rig, "alter system set "
				"idle_replication_slot_timeout = '2h'");
	restart();

	const struct connector_finding *f =
		find("idle_replication_slot_timeout is 2h");
	assert_false(f->is_fatal);
	char *first = arena_strdup(&rig->arena, f->repair);
	first[strcspn(first, "\n")] = 0;
	postgres_rig_super(rig, first);
	restart();

	assert_null(said("idle_replication_slot_timeout"));
	rig_close(rig);
}

static void test_a_publication_that_leaves_out_is_made_whole(void **state)
{
	static const char *const cuts[] = {"t where (id > 5)", "t (id)"};
	char sql[160];

	needs_version(15);
	rig_open_with(rig, "cut", "create table t(id int primary key, a int)");
	rig_start(rig, 1);
	rig_stop(rig);
	postgres_rig_super(rig, "alter publication synod_01234567_cut owner to "
				"postgres");
	for (size_t i = 0; i < sizeof cuts / sizeof *cuts; i++) {
		(void)snprintf(sql, sizeof sql,
			       "alter publication synod_01234567_cut set table "
			       "synod.checkpoint, %s",
			       cuts[i]);
		postgres_rig_super(rig, sql);

		postgres_rig_super(rig,
				   find("does not publish everything")->repair);

		assert_null(said("does not publish everything"));
	}
	rig_close(rig);
}

static void test_a_publication_of_partitions_is_repaired(void **state)
{
	rig_open_with(rig, "leaves",
		      "create table t(id int primary key) partition by "
		      "range (id); create table p partition of t default");
	rig_start(rig, 1);
	rig_stop(rig);
	postgres_rig_super(rig, "alter publication synod_01234567_leaves owner "
				"to postgres; alter publication "
				"synod_01234567_leaves set "
				"(publish_via_partition_root = false)");

	postgres_rig_super(rig, find("does not publish everything")->repair);

	assert_null(said("does not publish everything"));
	rig_close(rig);
}

/* -- played ---------------------------------------------------------------- */
/* Nothing is asked of it that it does not know. */
static void test_a_server_that_is_too_old_is_called_so(void **state)
{
	rig_open_with(rig, "twelve", "create table t(id int primary key)");
	postgres_rig_super(
		rig,
		"alter function current_setting(text) rename to true_setting; "
		"create function pg_catalog.current_setting(text) returns text "
		"language sql as $$ select case $1 when 'server_version_num' "
		"then '120020' else true_setting(replace($1, 'max_slot', "
		"'no')) end $$; revoke "
		"select on pg_publication from public");

	assert_true(find("PostgreSQL 13 or later is required")->is_fatal);

	rig_close(rig);
}

/* As Windows does, and each system that tells nobody of a closed socket. */
static void test_a_server_that_cannot_watch_us_is_used(void **state)
{
	needs_version(14);
	rig_open(rig, "blind");
	postgres_rig_super(
		rig,
		"alter function set_config rename to true_config; create "
		"function pg_catalog.set_config(text, text, boolean) returns "
		"text language plpgsql as $$ begin if $1 ~ 'check_interval' "
		"and $2 <> '0' then raise invalid_parameter_value; end if; "
		"return true_config($1, $2, $3); end $$");
	rig_run(rig, "create table t(id int primary key)");

	rig_plan(rig, 1, "t", false);
	rig_start(rig, 1);

	rig_run(rig, "insert into t values (1)");
	rig_expect(rig, "local put 1 1\n");
	rig_close(rig);
}

/* No TLS, and then no log-in. */
static void *refuse_in_french(void *ctx)
{
	static const char fields[] =
		"SFATAL\0C28P01\0Mmot de passe incorrect\0Fauth.c\0L1\0Rf\0";
	const char head[] = {'E', 0, 0, 0, 4 + sizeof fields};
	char asked[2048];
	int fd = accept(*(const int *)ctx, NULL, NULL);

	while (recv(fd, asked, sizeof asked, 0) == 8)
		(void)send(fd, "N", 1, MSG_NOSIGNAL);
	(void)send(fd, head, sizeof head, MSG_NOSIGNAL | MSG_MORE);
	(void)send(fd, fields, sizeof fields, MSG_NOSIGNAL);
	close(fd);
	return NULL;
}

static void test_a_wrong_password_is_one_in_any_language(void **state)
{
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof at;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct thread thread = {0};
	char port[8];

	rig_open(rig, "french");
	assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
	(void)snprintf(port, sizeof port, "%u", ntohs(at.sin_port));
	set_option("port", port);
	sink_must(thread_start(&thread, "french", refuse_in_french, &fd,
			       &sink.why));

	int error = log_in();
	thread_join(&thread);
	close(fd);

	assert_int_equal(error, ERR_PERMISSION);
	assert_non_null(strstr(sink.why.text, "correct the password"));
	assert_non_null(strstr(sink.why.text, "mot de passe incorrect"));
	assert_null(strstr(sink.why.text, "auth.c"));
	rig_close(rig);
}

/* -- databases ------------------------------------------------------------- */
static void test_a_byte_without_an_encoding_stops_nothing(void **state)
{
	rig_open(rig, "bytes");
	postgres_rig_super(rig, "update pg_database set encoding = 0, datctype "
				"= 'C', datcollate = 'C' where datname = "
				"'bytes'");
	rig_run(rig, "create table t(id int primary key, a text)");
	rig_plan(rig, 1, "t", false);
	rig_start(rig, 1);

	rig_run(rig, "insert into t values (1, E'gr\\xfcn')");
	rig_run(rig, "insert into t values (2, E'gr\\xc3\\xbcn')");

	rig_wait(rig, 2);
	assert_non_null(strstr(rig->lines, "local put 1 2,"));
	assert_non_null(strstr(rig->lines, "local unread 1 "));
	rig_close(rig);
}

static void test_a_function_in_an_index_finds_its_names(void **state)
{
	sink_open("indexed", "");
	rig_run(rig, "create function inner_f(text) returns text immutable "
		     "language sql as 'select upper($1)'; create function "
		     "outer_f(text) returns text immutable language plpgsql as "
		     "'begin return inner_f($1); end'; create index on t "
		     "(outer_f(a))");
	sink_reopen(11);

	sink_must(put(1, "x"));

	sink_expect("select id from t where outer_f(a) = 'X'", "1");
	sink_close();
}

static void test_a_frozen_database_is_not_written(void **state)
{
	sink_open("frozen", "");
	postgres_rig_super(rig, "alter database frozen set "
				"default_transaction_read_only = on");
	connector_postgres.apply.close(sink.apply);
	sink.apply = NULL;

	int error = sink_open_apply(11, &sink.apply);
	if (!error)
		error = put(1, "x");

	assert_true(error && error != ERR_DATA);
	assert_non_null(strstr(sink.why.text, "read-only"));
	sink_expect("select count(*) from t", "0");
	sink_close();
}

static void test_large_objects_are_said_to_stay(void **state)
{
	rig_open_with(rig, "objects",
		      "create table t(id int primary key, scan oid)");
	assert_null(said("large objects"));

	rig_run(rig, "insert into t values (1, lo_create(0))");

	assert_false(find("column scan may reference large objects")->is_fatal);
	rig_close(rig);
}

static void test_a_key_that_ignores_case_is_warned_of(void **state)
{
	rig_open(rig, "anycase");
	if (strcmp(rig_text(rig, "select bool_or(collname = "
				 "'und-x-icu') from pg_collation"),
		   "t") != 0) {
		rig_close(rig);
		not_applicable("the server was built without ICU");
	}
	rig_run(rig, "create collation loose (provider = icu, locale "
		     "= 'und-u-ks-level2', deterministic = false); "
		     "create table t(id text collate loose primary "
		     "key)");

	rig_plan(rig, 1, "t", false)->is_two_way = true;

	find("has a nondeterministic collation");
	rig_close(rig);
}

static void test_a_schema_that_is_shut_is_opened(void **state)
{
	rig_open(rig, "shut");
	postgres_rig_super(rig, "create schema s; create table s.t(id int "
				"primary key); grant all on s.t to role_shut");
	rig_plan(rig, 1, "s.t", false);

	postgres_rig_super(rig, find("lacks the privileges to write")->repair);

	assert_null(said("lacks the privileges to write"));
	sink_expect("select count(*) from s.t", "0");
	rig_close(rig);
}

/* The last one: the server stays a standby. */
static void test_a_standby_is_no_target_and_no_choice(void **state)
{
	rig_open_with(rig, "behind", "create table t(id int primary key)");
	Synod__Definition__Side target = *rig->tables[0].side;
	target.is_source = false;
	rig->tables[0].side = &target;
	set_option("host", "127.0.0.1,127.0.0.1");
	sink_must(log_in());
	postgres_rig_super(
		rig,
		"select lo_create(1); select lo_export(1, 'standby.signal')");
	restart();

	assert_int_equal(log_in(), ERR_NETWORK);
	set_option("host", "127.0.0.1");
	assert_true(find("the server is a standby")->is_fatal);

	rig_close(rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_stored_column_stops_no_application),
		cmocka_unit_test(test_a_virtual_column_is_a_generated_one),
		cmocka_unit_test(test_a_virtual_column_that_comes_later_pauses),
		cmocka_unit_test(test_a_slot_of_another_cluster_is_named),
		cmocka_unit_test(test_a_slot_says_what_it_waits_for),
		cmocka_unit_test(test_a_slot_says_that_none_is_free),
		cmocka_unit_test(test_a_temporal_key_needs_the_whole_row),
		cmocka_unit_test(test_an_infinite_interval_stops_nothing),
		cmocka_unit_test(test_no_session_has_the_role_s_time_limit),
		cmocka_unit_test(test_a_slot_that_may_not_rest_is_warned_of),
		cmocka_unit_test(
			test_a_publication_that_leaves_out_is_made_whole),
		cmocka_unit_test(test_a_publication_of_partitions_is_repaired),
		cmocka_unit_test(test_a_server_that_is_too_old_is_called_so),
		cmocka_unit_test(test_a_server_that_cannot_watch_us_is_used),
		cmocka_unit_test(test_a_wrong_password_is_one_in_any_language),
		cmocka_unit_test(test_a_byte_without_an_encoding_stops_nothing),
		cmocka_unit_test(test_a_function_in_an_index_finds_its_names),
		cmocka_unit_test(test_a_frozen_database_is_not_written),
		cmocka_unit_test(test_large_objects_are_said_to_stay),
		cmocka_unit_test(test_a_key_that_ignores_case_is_warned_of),
		cmocka_unit_test(test_a_schema_that_is_shut_is_opened),
		cmocka_unit_test(test_a_standby_is_no_target_and_no_choice),
	};

	postgres_rig_server("fsync = off"); /* nothing crashes here */
	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, sink_tear_down);
}
