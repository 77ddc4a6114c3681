/* A replica takes over from its primary: what it has of it is not read again,
 * and what it lacks is a gap. */
#include "tests/it/connector/mysql_rig.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "connectors/interface/connector.h"
#include "connectors/kinds.h"
#include "connectors/mysql/session.h"

static struct rig rig;
/* The second is made here, the first is the rig's. */
static struct my_server *servers[2];

static void on(struct my_server *s, const char *sql)
{
	struct err e;

	if (my_server_run(s, NULL, sql, &e))
		fail_msg("%s", e.text);
}

static const char *text_of(struct my_server *s, const char *sql)
{
	static char text[MY_SERVER_TEXT_MAX];
	struct err e;

	if (my_server_text(s, NULL, sql, text, &e))
		fail_msg("%s", e.text);
	return text;
}

/* From now on server i copies the other one. */
static void copies(int i)
{
	char sql[256];

	snprintf(sql, sizeof sql,
		 my_server_is_mysql()
			 ? "change replication source to source_host = "
			   "'127.0.0.1', source_port = %u, source_user = 'r', "
			   "source_password = 'r', source_auto_position = 1, "
			   "source_ssl = 1; start replica"
			 : "change master to master_host = '127.0.0.1', "
			   "master_port = %u, master_user = 'r', "
			   "master_password = 'r', master_use_gtid = "
			   "current_pos; start slave",
		 my_server_port(servers[!i]));
	on(servers[i], sql);
}

static int begin(void **state)
{
	struct err e;

	if (my_server_is_mysql()) {
		servers[0] = mysql_rig_server(MYSQL_RIG_GTIDS);
		if (my_server_open(&servers[1],
				   "server-id=2\nreport-host=127.0.0."
				   "1\n" MYSQL_RIG_GTIDS,
				   &e))
			fail_msg("%s", e.text);
	} else {
		servers[0] = mysql_rig_server("log-slave-updates=ON\n");
		if (my_server_open(&servers[1],
				   "server-id=2\nlog-slave-updates=ON\n", &e))
			fail_msg("%s", e.text);
		on(servers[1], "reset master");
	}
	on(servers[0], "create user r@'%' identified by 'r'; grant "
		       "replication slave on *.* to r@'%'");
	copies(1);
	return 0;
}

/* Until server i has all that the other one has. */
static void await_copy(int i)
{
	char sql[300];

	if (my_server_is_mysql()) {
		snprintf(sql, sizeof sql,
			 "select wait_for_executed_gtid_set('%.200s', 20)",
			 text_of(servers[!i], "select @@gtid_executed"));
		assert_string_equal(text_of(servers[i], sql), "0");
		return;
	}
	/* Only what it is sent moves what it waits for. */
	on(servers[!i], "flush tables");
	snprintf(sql, sizeof sql, "select master_gtid_wait('%.200s', 20)",
		 text_of(servers[!i], "select @@gtid_binlog_pos"));
	assert_string_equal(text_of(servers[i], sql), "0");
}

/* Its primary dies. */
static void promote(int i)
{
	struct err e;

	if (my_server_crash(servers[!i], &e))
		fail_msg("%s", e.text);
	on(servers[i], my_server_is_mysql() ? "stop replica; reset replica all"
					    : "stop slave; reset slave all");
}

/* And the connection leads to the replica. */
static void promote_and_lead(int i)
{
	promote(i);
	snprintf(rig.port, sizeof rig.port, "%u", my_server_port(servers[i]));
	for (size_t j = 0; j < rig.connection.n_options; j++)
		if (strcmp(rig.options[j].name, "port") == 0)
			rig.options[j].value = rig.port;
	rig.server = servers[i];
}

static void nap(void)
{
	nanosleep(&(struct timespec){.tv_nsec = 500000}, NULL);
}

/* -- a writer -------------------------------------------------------------- */
struct writer {
	pthread_t thread;
	pthread_mutex_t lock; /* of at, held while it writes */
	struct my_server *at;
	atomic_bool is_ended;
	atomic_int n; /* confirmed: 1 to n */
};

static void *write_on(void *arg)
{
	struct writer *w = arg;
	char sql[64];

	while (!w->is_ended) {
		snprintf(sql, sizeof sql, "insert into t values (%d)",
			 w->n + 1);
		pthread_mutex_lock(&w->lock);
		struct err e;
		if (my_server_run(w->at, rig.database, sql, &e))
			fail_msg("%s", e.text);
		w->n++;
		pthread_mutex_unlock(&w->lock);
		/* Who waits for the lock comes first. */
		nap();
	}
	return NULL;
}

static void read_on(const struct writer *w, int n)
{
	for (int until = w->n + n; w->n < until;)
		assert_true(rig_poll(&rig, RIG_BATCH, 5, NULL) >= 0);
}

static void expect_all(int n)
{
	char line[64];

	rig_wait(&rig, (size_t)n);
	const char *at = rig.lines;
	for (int i = 1; i <= n; i++) {
		int len = snprintf(line, sizeof line, "local put 7 %d\n", i);
		if (strncmp(at, line, (size_t)len) != 0)
			fail_msg("%.40s instead of %s", at, line);
		at += len;
	}
	assert_string_equal(at, "");
}

static void begin_table(const char *database)
{
	rig_open(&rig, database);
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", true);
	rig_start(&rig, 10);
	rig_await_loaded(&rig);
}

/* The capture is behind when its server dies: the rest of the old history comes
 * from the new one, and then what is written there. */
static void test_takeover_goes_on_where_it_was(void **state)
{
	struct writer w = {.lock = PTHREAD_MUTEX_INITIALIZER};

	begin_table("lossless");
	w.at = rig.server;
	assert_int_equal(pthread_create(&w.thread, NULL, write_on, &w), 0);
	read_on(&w, 50);
	rig_stop(&rig);
	for (int until = w.n + 50; w.n < until; nap())
		;
	pthread_mutex_lock(&w.lock);
	await_copy(1);
	promote_and_lead(1);
	w.at = servers[1];
	pthread_mutex_unlock(&w.lock);
	rig_start(&rig, 11);
	read_on(&w, 50);
	/* Another node goes on: the place is one of the new server. */
	rig_start(&rig, 12);
	read_on(&w, 20);
	w.is_ended = true;
	pthread_join(w.thread, NULL);
	expect_all(w.n);
	rig_close(&rig);
}

/* The first server is the primary again, the second one copies it. */
static void turn_back(void)
{
	struct err e;

	if (my_server_start(servers[0], NULL, &e))
		fail_msg("%s", e.text);
	copies(0);
	await_copy(0);
	promote(0);
	if (my_server_start(servers[1], NULL, &e))
		fail_msg("%s", e.text);
	copies(1);
}

/* Nothing is written behind the take-over: the place becomes known all the
 * same. */
static void test_takeover_of_an_idle_server(void **state)
{
	turn_back();
	begin_table("idle");
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	rig_stop(&rig);
	await_copy(1);
	promote_and_lead(1);
	rig_start(&rig, 11);
	for (int i = 0; i < 30; i++) /* it says that it lives */
		assert_int_equal(rig_poll(&rig, RIG_BATCH, 50, NULL), 0);
	rig_start(&rig, 12);
	rig_run(&rig, "insert into t values (2)");
	rig_expect(&rig, "local put 7 2\n");
	rig_start(&rig, 13);
	rig_run(&rig, "insert into t values (3)");
	rig_expect(&rig, "local put 7 3\n");
	rig_close(&rig);
}

/* What the old primary had and the new one lacks was given already: the others
 * have it, and theirs is newer. */
static void test_takeover_without_the_tail_is_a_gap(void **state)
{
	turn_back();
	begin_table("tail");
	rig_run(&rig, "insert into t values (1)");
	await_copy(1);
	on(servers[1], my_server_is_mysql() ? "stop replica" : "stop slave");
	rig_run(&rig, "insert into t values (2)");
	rig_expect(&rig, "local put 7 1\nlocal put 7 2\n");
	rig_stop(&rig);
	promote_and_lead(1);
	rig_run(&rig, "insert into t values (3)");
	rig_expect_gap(&rig, 21, "lacks some of that server's transactions");
	assert_true(rig_leave_gap(&rig, 22));
	assert_int_equal(rig_healing(&rig), 1);
	rig_close(&rig);
}

/* We would end its stream, and it ours. */
static void test_takeover_names_a_replica_with_our_id(void **state)
{
	static char name[] = "server_id", id[] = "2";
	struct connector_findings findings;
	struct err e;
	bool is_named = false;

	turn_back();
	begin_table("ids");
	if (!my_server_is_mysql()) /* others are not told */
		on(servers[0],
		   "grant replication master admin on *.* to u_ids@'%'");
	await_copy(1);
	Synod__Definition__Option *o = &rig.options[rig.connection.n_options];
	synod__definition__option__init(o);
	o->name = name;
	o->value = id;
	rig.option_list[rig.connection.n_options++] = o;
	findings = (struct connector_findings){.arena = &rig.arena};
	if (connector_mariadb.check(&rig.target, rig.tables, rig.n_tables,
				    &findings, &e))
		fail_msg("%s", e.text);
	for (size_t i = 0; i < findings.n; i++)
		is_named |= strstr(findings.list[i].text,
				   "127.0.0.1 has server_id 2") != NULL;
	assert_true(is_named);
	promote(1);
	rig_close(&rig);
}

/* The replica is named first. A primary that is set aside is left. */
static void test_of_several_hosts_the_primary_is_read(void **state)
{
	char hosts[64];
	struct err e = {0};
	int n = 0;

	rig_open(&rig, "hosts");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	await_copy(1);
	on(servers[1], "set global read_only = 1");
	snprintf(hosts, sizeof hosts, "127.0.0.1:%u, 127.0.0.1",
		 my_server_port(servers[1]));
	rig.options[0].value = hosts;

	rig_start(&rig, 10);
	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	on(servers[0], "set global read_only = 1");
	for (int i = 0; n >= 0 && i < RIG_WAIT_MS / 100; i++)
		n = rig_poll(&rig, RIG_BATCH, 100, &e);

	assert_int_equal(n, ERR_NETWORK);
	assert_int_equal(rig_try_start(&rig, 11, &e), ERR_NETWORK);
	assert_non_null(strstr(e.text, "none of the hosts is a primary"));
	for (int i = 0; i < 2; i++)
		on(servers[i], "set global read_only = 0");
	rig_close(&rig);
}

static void expect_given_up(uint16_t port)
{
	struct my_options options;
	const struct my_session_spec plan = {
		.options = &options, .name = "quick", .is_quick = true};
	struct my_session s;
	struct err e = {0};

	assert_int_equal(my_options_read(&options, &rig.target, &e), 0);
	options.port = port;
	assert_int_equal(my_session_open(&s, &plan, &e), ERR_TIMEOUT);
	assert_non_null(strstr(e.text, "within 2 s"));
	my_options_clear(&options);
}

/* As a frozen one: its port is open, and nobody greets. */
static void test_a_silent_host_is_passed_over(void **state)
{
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof at;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char hosts[64];

	assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(fd, 16), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
	rig_open(&rig, "silent");
	rig_run(&rig, "create table t(id int primary key)");
	rig_plan(&rig, 7, "t", false);
	expect_given_up(ntohs(at.sin_port));
	snprintf(hosts, sizeof hosts, "127.0.0.1:%u, 127.0.0.1",
		 ntohs(at.sin_port));
	rig.options[0].value = hosts;

	rig_start(&rig, 10);

	rig_run(&rig, "insert into t values (1)");
	rig_expect(&rig, "local put 7 1\n");
	rig_close(&rig);
	close(fd);
}

static int end_servers(void **state)
{
	my_server_close(servers[1]);
	mysql_rig_end();
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_of_several_hosts_the_primary_is_read),
		cmocka_unit_test(test_a_silent_host_is_passed_over),
		cmocka_unit_test(test_takeover_goes_on_where_it_was),
		cmocka_unit_test(test_takeover_of_an_idle_server),
		cmocka_unit_test(test_takeover_names_a_replica_with_our_id),
		cmocka_unit_test(test_takeover_without_the_tail_is_a_gap),
	};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, begin, end_servers);
}
