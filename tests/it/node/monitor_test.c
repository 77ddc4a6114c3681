/* Checks, limits, HTTPS and the bundle, by the real synodctl and curl. */
#include "tests/it/node/operator.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <curl/curl.h>

#include "tests/unit/wire/certs.h"

enum { TEXT_MAX = 1024 };
static const char CALM[] = "raft: { election: 2s }\n";

static void expect_run(struct fleet *f, const char *words, int code,
		       const char *text)
{
	const int rc = operator_run(f, 0, words);

	if (rc != code)
		fail_msg("%s: exit %d: %s", words, rc, operator_seen());
	operator_expect(text);
}

static void expect_line(struct fleet *f, const char *words, int code,
			const char *text)
{
	expect_run(f, words, code, text);
	assert_memory_equal(operator_seen(), "SYNOD ", 6);
	assert_string_equal(strchr(operator_seen(), '\n'), "\n");
}

static void wait_log(struct fleet *f, const char *text)
{
	for (int i = 0; i < WAIT_MS / 10 && !file_says(fleet_log(f, 0), text);
	     i++)
		nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
	assert_true(file_says(fleet_log(f, 0), text));
}

/* Makes a bundle, which says so. out: a file with all that tar finds in it. */
static void unpack_bundle(struct fleet *f, const char *said, char out[TEXT_MAX])
{
	static char tar[] = "tar", flags[] = "-xvOf";
	char path[TEXT_MAX], words[TEXT_MAX];
	char *const argv[] = {tar, flags, path, NULL};
	posix_spawn_file_actions_t actions;
	int status = -1;
	pid_t pid = 0;

	join(path, sizeof path, fleet_dir(f), "/b.tar");
	join(out, TEXT_MAX, fleet_dir(f), "/b.txt");
	join(words, sizeof words, "debug bundle ", path);
	expect_run(f, words, 0, said);
	expect_run(f, words, 1, "exists");
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_addopen(&actions, 1, out, O_WRONLY | O_CREAT,
					 0600);
	posix_spawn_file_actions_adddup2(&actions, 1, 2);
	assert_int_equal(posix_spawnp(&pid, tar, &actions, NULL, argv, environ),
			 0);
	posix_spawn_file_actions_destroy(&actions);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

/* -- checks ---------------------------------------------------------------- */
static void test_checks_follow_the_loss_of_nodes(void **state)
{
	struct fleet *f = fleet_of(3, CALM);

	fleet_up(f);
	expect_line(f, "check cluster", 0, "| missing=0;0; nodes=3");
	operator_wait(f, 0, "check disk -w 100 -c 100", "DISK OK");
	operator_expect("n3_state_disk=");
	expect_line(f, "check disk -w 9000TiB", 1, "B;9895604649984000:; ");
	expect_line(f, "check disk -c 0%", 2, "log disk of n1");
	expect_line(f, "check cert", 0, "no certificate is in use");

	fleet_kill(f, 2);
	assert_int_equal(operator_wait(f, 0, "check cluster", "WARNING"), 1);
	expect_line(f, "check cluster -w 1", 0, "n3 is unreachable");
	expect_line(f, "check cluster -c 0", 2, "2 of 3");
	expect_line(f, "check cert", 3, "n3 is unreachable");
	fleet_kill(f, 1);
	assert_int_equal(operator_wait(f, 0, "check cluster", "quorum lost"),
			 2);
	assert_int_equal(operator_wait(f, 0, "check sync", "has a leader"), 2);

	char path[TEXT_MAX];
	unpack_bundle(f, "bundle does not include n2", path);
	assert_true(file_says(path, "quorum lost"));
	assert_true(file_says(path, "leader_elected"));
	fleet_kill(f, 0);
	expect_line(f, "check cluster", 2, "CLUSTER CRITICAL");
	expect_line(f, "check disk", 3, "DISK UNKNOWN");
	fleet_close(f);
}

static void test_wrong_checks_are_unknown(void **state)
{
	static const char *const lines[] = {"check",
					    "check clutser",
					    "check cluster x",
					    "check cluster --wran 1",
					    "--wran check cluster",
					    "check cluster -w 5s",
					    "check sync -w 1e3",
					    "check sync -w 5m -c 1m",
					    "check cert -w 7 -c 30",
					    "check disk -w 101",
					    "check disk -w 80% -c 1GiB",
					    "check cert --context none"};
	struct fleet *f = fleet_of(1, NULL);

	fleet_up(f);
	for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
		expect_line(f, lines[i], 3, "UNKNOWN - ");
	expect_line(f, "check sync none", 3, "none");
	fleet_close(f);
}

/* -- limits ---------------------------------------------------------------- */
static const char PAIR[] = "synod: 1\n"
			   "connections:\n"
			   "  a: { type: sqlite, path: a.db }\n"
			   "  b: { type: sqlite, path: b.db }\n"
			   "syncs:\n"
			   "  one: { from: a, to: b, tables: [t],\n"
			   "         backlog: { at_limit: hold } }\n";

static void test_a_full_log_gets_room_without_a_restart(void **state)
{
	static const char table[] =
		"CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB)";
	struct fleet *f = fleet_of(1, "limits: { log: 16MiB }\n");

	operator_sql(f, "a", table);
	operator_sql(f, "b", table);
	fleet_up(f);
	operator_apply(f, PAIR);
	operator_sql(f, "a", "INSERT INTO t VALUES(0, NULL)");
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 1);
	operator_wait(f, 0, "check sync one -w 1h", "SYNC OK - 1 sync");
	expect_run(f, "sync pause one --yes", 0, "one");
	expect_line(f, "check sync -w 1h", 1, "paused");
	/* More than the map of such a quota would hold. */
	operator_sql(f, "a",
		     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		     "FROM n WHERE i < 1000) "
		     "INSERT INTO t SELECT i, randomblob(100000) FROM n");
	operator_wait(f, 0, "metrics", "synod_store_full{store=\"log\"} 1");
	expect_line(f, "check disk", 2, "log of n1 is refusing changes");
	expect_run(f, "status", 0, "synodctl limit set log");

	expect_run(f, "limit set log 1GiB", 0, "1073741824\tcluster");

	expect_run(f, "sync resume one --yes", 0, "one");
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 1001);
	expect_run(f, "limit set log 32MiB", 1, "would be full immediately");
	expect_run(f, "limit reset", 1, "would be full immediately");
	fleet_kill(f, 0);
	fleet_up(f);
	expect_run(f, "limit list", 0, "1073741824\tcluster");
	expect_run(f, "log append x", 0, "");
	fleet_close(f);
}

static void test_a_full_state_gets_room_as_well(void **state)
{
	struct fleet *f = fleet_of(1, "limits: { state: 256MiB }\n");

	operator_sql(f, "a", "CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB)");
	operator_sql(f, "b",
		     "CREATE TABLE t(id INTEGER PRIMARY KEY, v BLOB CHECK "
		     "(length(v) < 5))");
	fleet_up(f);
	operator_apply(f, PAIR);
	operator_sql(f, "a", "INSERT INTO t VALUES(0, NULL)");
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 1);
	/* Dead letters may take an eighth of the state, so they fill it only
	 * when its quota is lowered. */
	operator_sql(f, "a",
		     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 "
		     "FROM n WHERE i < 90) "
		     "INSERT INTO t SELECT i, randomblob(200000) FROM n");
	operator_sql(f, "a", "INSERT INTO t VALUES(999, NULL)");
	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 2);
	operator_edit(f, 0, "256MiB", "16MiB");
	assert_int_equal(kill(fleet_pid(f, 0), SIGHUP), 0);
	operator_wait(f, 0, "limit list", "\t16777216\tfile");
	operator_sql(f, "a", "INSERT INTO t VALUES(1000, NULL)");
	operator_wait(f, 0, "check disk", "state of n1 is refusing changes");

	expect_run(f, "limit set state 64MiB", 0, "67108864\tcluster");

	operator_wait_sql(f, "b", "SELECT count(*) FROM t", 3);
	fleet_close(f);
}

static void test_the_cluster_wins_over_node_files(void **state)
{
	struct fleet *f = fleet_of(
		3, "raft: { election: 2s }\nlimits: { state: 16MiB }\n");
	struct err e = {0};

	fleet_up(f);
	operator_edit(f, 0, "16MiB", "32MiB");
	assert_int_equal(kill(fleet_pid(f, 0), SIGHUP), 0);
	operator_wait(f, 1, "limit list", "\t33554432\tfile");
	fleet_kill(f, 2);
	operator_wait(f, 0, "check cluster", "WARNING");

	expect_run(f, "limit set state 64M --timeout 60s", 0,
		   "67108864\tcluster");

	assert_null(strstr(operator_seen(), "16777216"));
	must(fleet_start(f, 2, &e), &e);
	operator_wait(f, 2, "metrics", "state_limit_bytes 67108864");
	expect_run(f, "limit set state 15TiB", 1, "restart");
	expect_run(f, "limit set state 1MiB", 2, "16MiB");
	expect_run(f, "limit set disk 1GiB", 2, "log or state");
	expect_run(f, "limit reset state --timeout 60s", 0, "\t33554432\tfile");
	assert_null(strstr(operator_seen(), "cluster"));
	fleet_close(f);
}

static void test_limits_wait_for_the_level(void **state)
{
	struct fleet *f = fleet_of(1, NULL);

	/* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread runs now. */
	setenv("SYNOD_LEVEL", "2", 1);
	fleet_up(f);
	/* NOLINTNEXTLINE(concurrency-mt-unsafe): one thread runs now. */
	unsetenv("SYNOD_LEVEL");
	expect_run(f, "limit set log 100GiB", 1, "feature version 2");
	fleet_close(f);
}

/* -- HTTPS ----------------------------------------------------------------- */
static unsigned unused_port(int *fd)
{
	struct sockaddr_in at = {.sin_family = AF_INET,
				 .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof at;

	*fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(*fd, (struct sockaddr *)&at, len), 0);
	assert_int_equal(getsockname(*fd, (struct sockaddr *)&at, &len), 0);
	return ntohs(at.sin_port);
}

/* Does whoever trusts only that authority get an answer? */
static bool is_believed(unsigned port, const char *ca)
{
	CURL *curl = curl_easy_init();
	char url[TEXT_MAX];

	(void)snprintf(url, sizeof url, "https://localhost:%u/metrics", port);
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_CAINFO, ca);
	curl_easy_setopt(curl, CURLOPT_NOBODY, 1L);
	const CURLcode rc = curl_easy_perform(curl);
	curl_easy_cleanup(curl);
	return rc == CURLE_OK;
}

static void test_listeners_take_new_certificates_by_reload(void **state)
{
	char lines[TEXT_MAX];
	struct certs c;
	int fds[2];
	const unsigned ports[] = {unused_port(&fds[0]), unused_port(&fds[1])};

	certs_make(&c);
	certs_issue(&c, "us", "localhost", "foreign", 3);
	(void)snprintf(lines, sizeof lines,
		       "http: { listen: 127.0.0.1:%u, tls: true, cert: "
		       "%s/us.pem, key: %s/us.key }\n"
		       "hooks: { listen: 127.0.0.1:%u, cert: %s/us.pem, key: "
		       "%s/us.key }\n",
		       ports[0], c.dir, c.dir, ports[1], c.dir, c.dir);
	struct fleet *f = fleet_of(1, lines);
	close(fds[0]);
	close(fds[1]);
	fleet_up(f);
	expect_line(f, "check cert", 2, "hooks certificate of n1 expires in");
	expect_line(f, "check cert -c 12h", 1, "s;2592000:;43200: n1_hooks=");
	expect_run(f, "status", 0, "http certificate of n1 expires in");

	certs_issue(&c, "new", "localhost", "ca", 90);
	assert_int_equal(
		rename(certs_path(&c, "new.pem"), certs_path(&c, "us.pem")), 0);
	assert_int_equal(kill(fleet_pid(f, 0), SIGHUP), 0);
	wait_log(f, "event=reload_failed setting=hooks");
	expect_run(f, "status", 0, "reloading n1 failed");
	for (int i = 0; i < 2; i++)
		assert_true(
			is_believed(ports[i], certs_path(&c, "foreign.pem")));
	assert_int_equal(
		rename(certs_path(&c, "new.key"), certs_path(&c, "us.key")), 0);
	assert_int_equal(kill(fleet_pid(f, 0), SIGHUP), 0);

	operator_wait(f, 0, "check cert", "CERT OK");
	assert_int_equal(operator_run(f, 0, "status"), 0);
	assert_null(strstr(operator_seen(), "reloading n1"));
	for (int i = 0; i < 2; i++) {
		assert_true(is_believed(ports[i], certs_path(&c, "ca.pem")));
		assert_false(
			is_believed(ports[i], certs_path(&c, "foreign.pem")));
	}
	expect_run(f, "metrics", 0, "{role=\"hooks\"} 1");
	fleet_close(f);
	certs_free(&c);
}

/* -- the bundle ------------------------------------------------------------ */
static void test_a_bundle_has_nothing_that_was_planted(void **state)
{
	static const char planted[] =
		"synod: 1\n"
		"# PLANTED in a comment\n"
		"connections:\n"
		"  a: { type: sqlite, path: PLANTED.db }\n"
		"  b: { type: sqlite, path: b.db }\n"
		"syncs:\n"
		"  one:\n"
		"    from: a\n"
		"    to: b\n"
		"    tables:\n"
		"      - table: t\n"
		"        where: { a: \"v != 'PLANTED constant'\" }\n";
	static const char *const wanted[] = {
		"node-n1/events.json", "\"dead_letter",     "event=ready",
		"limits.log: 64GiB",   "synod_build_info{", "\"table\": \"t\"",
		"connection b",        "dead-letter queue"};
	static const char table[] =
		"CREATE TABLE t(id TEXT PRIMARY KEY NOT NULL, v TEXT)";
	struct fleet *f = fleet_of(1, "log_level: debug\nlog_format: json\n");
	char path[TEXT_MAX];

	operator_sql(f, "PLANTED", table);
	operator_sql(f, "b",
		     "CREATE TABLE t(id TEXT PRIMARY KEY NOT NULL, v TEXT, "
		     "CONSTRAINT PLANTED CHECK (length(v) < 5))");
	fleet_up(f);
	operator_apply(f, planted);
	operator_sql(f, "PLANTED",
		     "INSERT INTO t VALUES('PLANTED key', 'PLANTED value')");
	operator_wait(f, 0, "dlq list", "PLANTED");
	expect_run(f, "sync pause one --reason PLANTED --yes", 0, "one");

	unpack_bundle(f, "b.tar\t1\t11\t0", path);

	for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++)
		if (!file_says(path, wanted[i]))
			fail_msg("the bundle lacks %s", wanted[i]);
	assert_false(file_says(path, "PLANTED"));
	assert_false(file_says(path, "_total (withheld)"));
	fleet_close(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_checks_follow_the_loss_of_nodes),
		cmocka_unit_test(test_wrong_checks_are_unknown),
		cmocka_unit_test(test_a_full_log_gets_room_without_a_restart),
		cmocka_unit_test(test_a_full_state_gets_room_as_well),
		cmocka_unit_test(test_the_cluster_wins_over_node_files),
		cmocka_unit_test(test_limits_wait_for_the_level),
		cmocka_unit_test(
			test_listeners_take_new_certificates_by_reload),
		cmocka_unit_test(test_a_bundle_has_nothing_that_was_planted),
	};

	if (getenv("SYNOD_TEST"))
		cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
