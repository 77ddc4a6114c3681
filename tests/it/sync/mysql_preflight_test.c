/* The MariaDB connector looks before it leaps: each thing that stands in the
 * way is named, the SQL beside it repairs it, and an account with no more than
 * what was asked for can then do everything. */
#include "tests/it/connector/mysql_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/alter.h"
#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "tests/unit/applicable.h"

static struct rig rig;
static struct err why;

static void assert_clean(void)
{
	if (rig_preflight(&rig) || rig.findings.n)
		fail_msg("still: %s", rig.findings.list[0].text);
}

static void assert_fatal(size_t n)
{
	if (rig_preflight(&rig) == n)
		return;
	for (size_t i = 0; i < rig.findings.n; i++)
		print_message("said: %s\n", rig.findings.list[i].text);
	fail_msg("these are not %zu", n);
}

static void check_server(void)
{
	rig.findings = (struct connector_findings){.arena = &rig.arena};
	if (connector_mariadb.check(&rig.target, NULL, 0, &rig.findings, &why))
		fail_msg("%s", why.text);
}

static void assert_clean_server(void)
{
	check_server();
	if (rig.findings.n)
		fail_msg("still: %s", rig.findings.list[0].text);
}

/* It is named, its repair repairs it, and then nothing is left. */
static void assert_repairs(const char *part, bool is_fatal)
{
	assert_fatal(is_fatal);
	const struct connector_finding *f = rig_finding(&rig, part);
	assert_int_equal(f->is_fatal, is_fatal);
	assert_int_equal(rig.findings.n, 1);
	assert_non_null(f->repair);
	rig_run(&rig, f->repair);
	assert_clean();
}

static void test_preflight_repairs_settings(void **state)
{
	static const struct {
		const char *sql, *text;
		bool is_fatal;
	} cases[] = {
		{"set global binlog_format = 'MIXED'", "binlog_format is not",
		 true},
		{"set global binlog_row_image = 'MINIMAL'", "binlog_row_image",
		 true},
		{"set global binlog_row_metadata = 'MINIMAL'",
		 "column names; also set it in my.cnf", true},
		{"set global binlog_checksum = 'NONE'", "binlog_checksum",
		 false},
		{"set global binlog_expire_logs_seconds = 3600",
		 "retained for only 3600 s", false},
		{"create event e on schedule every 1 year do delete from t; "
		 "set global event_scheduler = 'ON'",
		 "event scheduler", false},
	};

	rig_open_with(&rig, "settings",
		      "create table t(id int primary key, a int)");
	assert_clean();
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		rig_run(&rig, cases[i].sql);
		assert_repairs(cases[i].text, cases[i].is_fatal);
	}
	rig_run(&rig, "set global read_only = 1");
	assert_fatal(1);
	assert_false(rig_finding(&rig, "log_slave_updates")->is_fatal);
	rig_run(&rig,
		rig_finding(&rig, "read-only; connect to the primary")->repair);
	assert_clean();
	rig_run(&rig, "set global binlog_format = 'STATEMENT'");
	assert_fatal(2);
	rig_finding(&rig, "binlog_format is STATEMENT");
	rig_run(&rig, rig_finding(&rig, "binlog_format is not ROW")->repair);
	assert_clean();
	rig_close(&rig);
}

/* As Amazon RDS has it: what the server's own setting says does not count. */
static void test_preflight_sees_how_long_rds_keeps_the_binlog(void **state)
{
	rig_open_with(&rig, "managed",
		      "create table t(id int primary key, a int)");
	rig_run(&rig, "create table mysql.rds_configuration(name varchar(60), "
		      "value int); insert into mysql.rds_configuration values "
		      "('binlog retention hours', null); grant select on "
		      "mysql.rds_configuration to u_managed; create procedure "
		      "mysql.rds_set_configuration(n varchar(60), v int) "
		      "update mysql.rds_configuration set value = v");
	assert_repairs("for 0 hours", false);
	rig_run(&rig, "set global binlog_row_image = minimal");
	rig_preflight(&rig);
	rig_run(&rig, "set global binlog_row_image = full");
	assert_non_null(strstr(rig_finding(&rig, "binlog_row_image")->repair,
			       "to FULL in the parameter group of the RDS"));
	rig_run(&rig, "drop table mysql.rds_configuration; drop "
		      "procedure mysql.rds_set_configuration");
	rig_close(&rig);
}

static void test_preflight_repairs_tables(void **state)
{
	static const struct {
		const char *table, *text;
		bool is_fatal;
	} cases[] = {
		{"create table t(id int primary key, a int) engine = MyISAM",
		 "engine MyISAM", true},
		{"create table t(id int primary key, a int) with system "
		 "versioning",
		 "system-versioned", true},
		{"create table p(id int primary key); create table t(id int "
		 "primary key, a int, constraint kin foreign key (a) "
		 "references p (id) on delete cascade)",
		 "foreign key kin cascades", true},
	};

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char name[16];
		if (my_server_is_mysql() &&
		    strstr(cases[i].table, "versioning"))
			continue;
		if (mysql_rig_mysql(mysql_rig_server(NULL)) >=
			    MYSQL_RIG_TELLS_CASCADES &&
		    strstr(cases[i].table, "cascade"))
			continue;
		snprintf(name, sizeof name, "tables%zu", i);
		rig_open_with(&rig, name, cases[i].table);
		assert_repairs(cases[i].text, cases[i].is_fatal);
		rig_close(&rig);
	}
}

static void test_preflight_names_what_nobody_can_repair(void **state)
{
	rig_open_with(&rig, "odd", "create table t(id int primary key, a int)");
	rig_run(&rig, "alter table t add b int not null, drop primary "
		      "key, add primary key (a)");
	rig_preflight(&rig);
	assert_true(rig_finding(&rig, "column id: the table's key")->is_fatal);
	assert_non_null(
		strstr(rig_finding(&rig, "column b is not replicated")->repair,
		       "MODIFY `b` int"));
	rig_run(&rig, "drop table t");
	assert_fatal(1);
	rig_finding(&rig, "table t does not exist");
	rig_close(&rig);
}

/* Both sides count, and no number is given twice. */
static void test_preflight_parts_the_numbers_of_sides(void **state)
{
	rig_open_with(&rig, "numbers",
		      "create table t(id int auto_increment primary "
		      "key, a int)");
	rig.tables[0].is_two_way = true;
	assert_repairs("generates its own key values", false);
	rig_close(&rig);
	/* The application asks for them, 50 at a time. */
	rig_open_with(&rig, "asked",
		      "create table t(id bigint primary key, a int); "
		      "create table t_seq(next_val bigint); insert into "
		      "t_seq values (51)");
	rig.tables[0].is_two_way = true;
	assert_repairs("generates its own key values", false);
	if (!my_server_is_mysql()) {
		rig_run(&rig, "drop table t_seq; create sequence t_seq "
			      "increment by 50; do nextval(t_seq)");
		assert_repairs("generates its own key values", false);
		rig_run(&rig, "insert into t select nextval(t_seq), 1");
		assert_string_equal(
			rig_text(&rig, "select id > 1000000 from t"), "1");
	}
	rig_close(&rig);
}

/* Who stamps what is synced passes over rows that arrive, and still runs for
 * the application; who fills a table that is not synced runs for both, and
 * nothing is said of it. */
static void test_preflight_guards_triggers_that_stamp(void **state)
{
	bool is_mysql = my_server_is_mysql();
	const char *mark = is_mysql ? "set @synod_applies = 1"
				    : "set skip_replication = 1";
	char sql[128];

	rig_open_with(&rig, "triggers",
		      "create table t(id int primary key, a int); "
		      "create table seen(id int)");
	rig_run(&rig, "create trigger x before insert on t for each row "
		      "begin if new.a = 0 then set new.a = 1; end if; "
		      "end");
	rig_run(&rig, "create trigger y after insert on t for each row "
		      "insert into seen values (-new.id)");
	rig_preflight(&rig);
	assert_int_equal(rig.findings.n, 1);
	assert_repairs("trigger x modifies replicated data (a)", false);
	snprintf(sql, sizeof sql,
		 "insert into t values (1, 0); %s; insert into t values (2, 0)",
		 mark);
	rig_run(&rig, sql);
	assert_string_equal(rig_text(&rig, "select group_concat(id) from seen"),
			    "-1,-2");
	assert_string_equal(rig_text(&rig, "select group_concat(a) from t"),
			    "1,0");
	rig_close(&rig);
}

static void test_preflight_leaves_what_a_person_has_to_part(void **state)
{
	rig_open_with(&rig, "parted",
		      "create table t(id int primary key, a int); create "
		      "table seen(id int)");
	rig_run(&rig, "create trigger x before insert on t for each row "
		      "begin insert into seen values (new.id); set new.a "
		      "= 1; end");
	rig_preflight(&rig);
	assert_int_equal(rig.findings.n, 1);
	assert_null(
		rig_finding(
			&rig,
			"modifies replicated data (a) and writes other data "
			"(seen); make it modify replicated data only IF")
			->repair);
	rig_close(&rig);
}

/* The server takes the row, for the trigger comes first. */
static void test_preflight_sees_who_fills_a_column(void **state)
{
	rig_open_with(&rig, "filled",
		      "create table t(id int primary key, a int)");
	rig_run(&rig, "alter table t add w varchar(9) not null");
	rig_preflight(&rig);
	assert_true(rig_finding(&rig, "column w is not replicated")->is_fatal);
	rig_run(&rig, "create trigger x before insert on t for each row "
		      "set new.w = 'x'");
	assert_clean();
	rig_run(&rig, "insert into t (id, a) values (1, 1)");
	rig_close(&rig);
}

static void test_preflight_names_a_trigger_that_it_cannot_read(void **state)
{
	if (mysql_rig_mysql(mysql_rig_server(NULL)))
		not_applicable("MySQL hides such a trigger altogether");
	rig_open_with(&rig, "unread",
		      "create table t(id int primary key, a int); create "
		      "trigger stamp before insert on t for each row set new.a "
		      "= 1; revoke trigger on unread.* from u_unread");
	assert_fatal(0);
	assert_non_null(strstr(rig_finding(&rig, "trigger stamp")->text,
			       "grant the account TRIGGER"));
	rig_close(&rig);
}

static void test_preflight_sees_who_has_our_id(void **state)
{
	char other[] = "77";

	rig_open_with(&rig, "ids", "create table t(id int primary key, a int)");
	assert_clean();
	rig_option(&rig, "server_id", rig_text(&rig, "select @@server_id"));
	assert_fatal(1);
	rig_finding(&rig, "the server itself has server_id");
	rig.options[rig.connection.n_options - 1].value = other;
	assert_clean();
	rig_close(&rig);
}

static void test_preflight_tells_mysql_from_mariadb(void **state)
{
	static char types[][8] = {"mariadb", "mysql"};
	bool is_mysql = my_server_is_mysql();
	char text[64];

	rig_open_with(&rig, "told",
		      "create table t(id int primary key, a int)");
	assert_clean();
	rig.connection.type = types[!is_mysql];
	assert_fatal(1);
	snprintf(text, sizeof text, "set type: %s on the connection",
		 types[is_mysql]);
	rig_finding(&rig, text);
	rig_close(&rig);
}

static void test_preflight_adds_a_key(void **state)
{
	rig_open_with(&rig, "nokey",
		      "create table t(id int primary key, a int)");
	rig_run(&rig, "alter table t drop primary key");
	assert_repairs("no primary key", true);
	rig_close(&rig);
}

static void test_preflight_sees_prepared_transactions(void **state)
{
	rig_open_with(&rig, "xa", "create table t(id int primary key, a int)");
	if (my_server_is_mysql()) /* others are not told */
		rig_run(&rig, "grant xa_recover_admin on *.* to u_xa");
	rig_run(&rig, "xa start 'x'; insert into t values (1, 1); xa end "
		      "'x'; xa prepare 'x'");
	assert_int_equal(rig_preflight(&rig), 0);
	assert_non_null(strstr(rig_finding(&rig, "1 XA transactions")->repair,
			       "XA RECOVER"));
	rig_run(&rig, "xa rollback 'x'");
	assert_clean();
	rig_close(&rig);
}

/* The script of the findings, and nothing else. */
static void test_preflight_grants_are_enough(void **state)
{
	struct apply_handle *apply;
	uint64_t applied;

	rig_open_with(&rig, "plain",
		      "create table t(id int primary key, a int); insert "
		      "into t values (1, 1); create table other(id int "
		      "primary key)");
	rig.tables[0].wants_load = true;
	/* A test of the connection knows no tables. */
	assert_clean_server();
	rig_run(&rig, "revoke all privileges, grant option from u_plain; "
		      "grant select on plain.other to u_plain");
	check_server();
	const char *grant =
		my_server_is_mysql()
			? "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* "
			  "TO 'u_plain'@'%';"
			: "GRANT REPLICATION SLAVE, BINLOG MONITOR ON *.* TO "
			  "'u_plain'@'%';";
	assert_non_null(
		strstr(rig_finding(&rig, "REPLICATION SLAVE")->repair, grant));
	rig_preflight(&rig);
	rig_finding(&rig, "; CREATE, SELECT, INSERT, UPDATE, DELETE on "
			  "_synod_checkpoint; "
			  "SELECT, INSERT, UPDATE, DELETE on t;");
	rig_run(&rig, rig_finding(&rig, "lacks")->repair);
	assert_clean();

	rig_start(&rig, 10);
	rig_expect(&rig, "load read 1 1,1\n");
	rig_run(&rig, "update t set a = 2; delete from t");
	rig_expect(&rig, "local put 1 1,2\nlocal delete 1 1\n");
	rig_stop(&rig);
	const struct apply_setup setup = {.target = rig.target,
					  .tables = rig.tables,
					  .n_tables = 1,
					  .task_id = 65,
					  .epoch = 3};
	if (connector_mariadb.apply.open(&setup, &apply, &applied, &why))
		fail_msg("%s", why.text);
	connector_mariadb.apply.close(apply);
	if (connector_mariadb.forget(&rig.target, 65, &why))
		fail_msg("%s", why.text);
	rig_close(&rig);
}

/* Who may do nothing in the database cannot log in to it: the first step says
 * how. */
static void check_new(const char *name)
{
	Synod__Definition__Side side;
	const struct connector_table table = {.side = &side};

	synod__definition__side__init(&side);
	side.table = arena_strdup(&rig.arena, name);
	side.is_target = true;
	rig.findings = (struct connector_findings){.arena = &rig.arena};
	if (connector_mariadb.alter.check(&rig.target, &table, 1, &rig.findings,
					  &why))
		fail_msg("%s", why.text);
}

static void test_preflight_knows_whether_a_table_may_be_made(void **state)
{
	struct connector_statement make = {
		.sql = "create table later(id int primary key)"};

	rig_open(&rig, "making");
	rig_run(&rig, "revoke all privileges, grant option from u_making; "
		      "grant select on making.* to u_making");

	check_new("later");
	rig_run(&rig,
		rig_finding(&rig, "CREATE, INSERT, UPDATE, DELETE on later")
			->repair);
	check_new("later");

	assert_int_equal(rig.findings.n, 0);
	assert_int_equal(connector_mariadb.alter.run(&rig.target, &make, 1,
						     &rig.arena, &why),
			 0);
	assert_int_equal(make.code, 0);
	rig_close(&rig);
}

static void test_preflight_opens_the_database(void **state)
{
	static const char run[] = "run: ";
	char line[512];

	rig_open(&rig, "closed");
	rig_run(&rig, "revoke all privileges, grant option from "
		      "u_closed");
	assert_int_equal(
		connector_mariadb.test(&rig.target, line, sizeof line, &why),
		ERR_PERMISSION);
	const char *grant = strstr(why.text, run);
	assert_non_null(grant);
	snprintf(line, sizeof line, "%.*s",
		 (int)strcspn(grant + strlen(run), ";"), grant + strlen(run));
	rig_run(&rig, line);
	if (connector_mariadb.test(&rig.target, line, sizeof line, &why))
		fail_msg("%s", why.text);
	/* Who makes the account as we say is spared that step. */
	rig_run(&rig, "revoke all privileges, grant option from "
		      "u_closed");
	rig_run(&rig, connector_mariadb.account(&rig.target, &rig.arena));
	if (connector_mariadb.test(&rig.target, line, sizeof line, &why))
		fail_msg("%s", why.text);
	rig_run(&rig, "alter user u_closed identified by 'another'");
	assert_int_equal(
		connector_mariadb.test(&rig.target, line, sizeof line, &why),
		ERR_PERMISSION);
	assert_non_null(strstr(why.text, "rejected the user name or password"));
	rig_close(&rig);
}

/* What makes a text JSON in MariaDB stands in a view that such an account finds
 * empty. */
static void test_preflight_knows_json_by_the_least_account(void **state)
{
	struct connector_schema schema;

	if (my_server_is_mysql()) /* where it is a type */
		not_applicable("the server is not MariaDB");
	rig_open(&rig, "leastj");
	rig_run(&rig, "create table t(id int primary key, j json, `x``y` "
		      "json not null, l longtext); revoke all "
		      "privileges, grant option from u_leastj; grant "
		      "select on leastj.t to u_leastj");
	if (connector_mariadb.describe(&rig.target, "t", &rig.arena, &schema,
				       &why))
		fail_msg("%s", why.text);
	assert_string_equal(schema.columns[1].native, "json");
	assert_string_equal(schema.columns[2].native, "json");
	assert_string_not_equal(schema.columns[3].native, "json");
	rig_plan(&rig, 1, "t", false);
	/* As it was planned when that was not seen. */
	rig.tables[0].table->fields[1]->type = VALUE_TEXT;
	rig_run(&rig, "grant replication slave, binlog monitor on *.* to "
		      "u_leastj");
	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1, '[1]', '[ 2]', '[3]')");
	rig_expect(&rig, "local put 1 1,\"[1]\",\"[ 2]\",\"[3]\"\n");
	rig_close(&rig);
}

/* MariaDB's information_schema shows such an account no foreign key. */
static void test_preflight_sees_cascades_by_the_least_account(void **state)
{
	if (mysql_rig_mysql(mysql_rig_server(NULL)) >= MYSQL_RIG_TELLS_CASCADES)
		not_applicable("the server logs cascades");
	rig_open_with(
		&rig, "leastc",
		"create table p(id int primary key); create table t(id int "
		"primary key, a int, constraint kin foreign key (a) "
		"references p (id) on delete cascade); revoke all "
		"privileges, grant option from u_leastc; grant select on "
		"leastc.t to u_leastc");

	rig_preflight(&rig);

	assert_true(rig_finding(&rig, "foreign key kin cascades")->is_fatal);
	rig_close(&rig);
}

static void test_preflight_names_a_charset_that_is_not_read(void **state)
{
	rig_open_with(&rig, "kamenicky",
		      "create table t(id int primary key, a "
		      "varchar(9) character set keybcs2)");

	rig_preflight(&rig);

	assert_false(rig_finding(&rig, "changes in character set keybcs2")
			     ->is_fatal);
	rig_close(&rig);
}

static void test_preflight_lets_our_former_table_be_dropped(void **state)
{
	rig_open_with(
		&rig, "former",
		"create table t(id int primary key, a int); create table "
		"_synod_checkpoint(task int); revoke drop on former.* from "
		"u_former; grant all on apart.* to u_former");
	assert_clean();
	rig_option(&rig, "schema", "apart");
	assert_repairs("lacks the privilege to drop the old one in former",
		       false);
	rig_close(&rig);
}

static void test_preflight_counts_what_roles_may(void **state)
{
	rig_open_with(&rig, "roles",
		      "create table t(id int primary key, a int)");
	rig_run(&rig, "revoke all privileges, grant option from u_roles; "
		      "create role reader");
	rig_run(&rig, my_server_is_mysql()
			      ? "grant replication slave, replication client "
				"on *.* to reader; grant all on `ro_es`.* to "
				"reader; grant reader to u_roles; set default "
				"role reader to u_roles"
			      : "grant replication slave, binlog monitor on "
				"*.* to reader; grant all on `ro_es`.* to "
				"reader; grant reader to u_roles; set default "
				"role reader for u_roles");
	assert_clean();
	rig_close(&rig);
}

/* MariaDB's server here has no TLS, MySQL's has: encrypted, or not at all. */
static void test_login_is_encrypted_where_that_is_asked_for(void **state)
{
	char text[256];

	rig_open(&rig, "encrypted");
	/* A first try with TLS that failed leaves no trace. */
	why = (struct err){0};
	assert_int_equal(
		connector_mariadb.test(&rig.target, text, sizeof text, &why),
		0);
	assert_int_equal(why.code, 0);
	rig_option(&rig, "tls", "require");
	int error =
		connector_mariadb.test(&rig.target, text, sizeof text, &why);
	/* MariaDB makes itself a certificate from 11.4 on. */
	if (my_server_is_mysql() ||
	    strcmp(rig_text(&rig, "select @@have_ssl"), "YES") == 0) {
		assert_int_equal(error, 0);
		assert_non_null(strstr(text, ", TLS"));
	} else {
		assert_int_equal(error, ERR_TLS);
		assert_non_null(
			strstr(why.text, "the server does not support TLS"));
	}
	rig_close(&rig);
}

/* The closer host wins, whatever the name. */
static void test_preflight_sees_an_anonymous_account(void **state)
{
	rig_open_with(&rig, "shadow",
		      "create table t(id int primary key, a int)");
	rig_run(&rig, "create user ''@'127.0.0.1' identified by "
		      "'secret'; grant all on *.* to ''@'127.0.0.1'");
	assert_repairs("the anonymous account", true);
	rig_close(&rig);
}

static void test_preflight_wants_a_binlog(void **state)
{
	rig_open_with(&rig, "dark",
		      "create table t(id int primary key, a int)");
	if (my_server_stop(rig.server, &why) ||
	    my_server_start(rig.server, "skip-log-bin", &why))
		fail_msg("%s", why.text);
	assert_fatal(1);
	assert_non_null(
		strstr(rig_finding(&rig, "binary logging is off")->repair,
		       "log_bin ="));
	/* Of a target it is not asked. */
	const Synod__Definition__Side *both = rig.tables[0].side;
	Synod__Definition__Side target = *both;
	target.is_source = false;
	rig.tables[0].side = &target;
	assert_clean();
	rig.tables[0].side = both;
	if (my_server_stop(rig.server, &why) ||
	    my_server_start(rig.server, "binlog-do-db=another", &why))
		fail_msg("%s", why.text);
	assert_fatal(1);
	rig_finding(&rig, "database dark is excluded");
	rig_close(&rig);
}

static long opened(void)
{
	char sql[160];

	snprintf(sql, sizeof sql,
		 "select variable_value from %s.global_status where "
		 "variable_name = 'OPENED_TABLE_DEFINITIONS'",
		 my_server_is_mysql() ? "performance_schema"
				      : "information_schema");
	return strtol(rig_text(&rig, sql), NULL, 10);
}

/* A server may have thousands of tables that are nobody's business. */
static void test_preflight_opens_no_other_table(void **state)
{
	enum { OTHERS = 100 };
	char sql[80];

	rig_open(&rig, "others");
	rig_run(&rig, "create table t(id int primary key, a int)");
	for (int i = 0; i < OTHERS; i++) {
		snprintf(sql, sizeof sql,
			 "create table t%d(id int primary key, a int)", i);
		rig_run(&rig, sql);
	}
	rig_run(&rig, "flush tables");
	long before = opened();
	rig_plan(&rig, 1, "t", false);
	assert_true(opened() - before < OTHERS);
	rig_preflight(&rig);
	assert_true(opened() - before < OTHERS);
	rig_close(&rig);
}

static int set_up(void **state)
{
	mysql_rig_server("binlog-expire-logs-seconds=604800\n"
			 "log-slave-updates=OFF");
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_preflight_repairs_settings),
		cmocka_unit_test(
			test_preflight_sees_how_long_rds_keeps_the_binlog),
		cmocka_unit_test(test_preflight_repairs_tables),
		cmocka_unit_test(test_preflight_names_what_nobody_can_repair),
		cmocka_unit_test(test_preflight_parts_the_numbers_of_sides),
		cmocka_unit_test(test_preflight_guards_triggers_that_stamp),
		cmocka_unit_test(
			test_preflight_leaves_what_a_person_has_to_part),
		cmocka_unit_test(test_preflight_sees_who_fills_a_column),
		cmocka_unit_test(
			test_preflight_names_a_trigger_that_it_cannot_read),
		cmocka_unit_test(test_preflight_sees_who_has_our_id),
		cmocka_unit_test(test_preflight_tells_mysql_from_mariadb),
		cmocka_unit_test(test_preflight_adds_a_key),
		cmocka_unit_test(test_preflight_sees_prepared_transactions),
		cmocka_unit_test(test_preflight_grants_are_enough),
		cmocka_unit_test(
			test_preflight_knows_whether_a_table_may_be_made),
		cmocka_unit_test(test_preflight_opens_the_database),
		cmocka_unit_test(
			test_preflight_knows_json_by_the_least_account),
		cmocka_unit_test(
			test_preflight_lets_our_former_table_be_dropped),
		cmocka_unit_test(
			test_preflight_sees_cascades_by_the_least_account),
		cmocka_unit_test(
			test_preflight_names_a_charset_that_is_not_read),
		cmocka_unit_test(test_preflight_counts_what_roles_may),
		cmocka_unit_test(
			test_login_is_encrypted_where_that_is_asked_for),
		cmocka_unit_test(test_preflight_sees_an_anonymous_account),
		cmocka_unit_test(test_preflight_opens_no_other_table),
		cmocka_unit_test(test_preflight_wants_a_binlog),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, set_up, rig_tear_down);
}
