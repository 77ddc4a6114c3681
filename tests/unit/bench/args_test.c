#include "bench/args.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/unit.h"

static struct args a;
static struct err e;

/* Parse one line of words. */
static int parse(const char *line)
{
	static char buf[512];
	static char program[] = "synod-bench";
	char *argv[32] = {program};
	int argc = 1;

	snprintf(buf, sizeof buf, "%s", line);
	for (char *rest = buf, *word; (word = strsep(&rest, " "));)
		if (*word)
			argv[argc++] = word;
	e = (struct err){0};
	return args_parse(&a, argc, argv, &e);
}

static void test_args_have_the_defaults_of_their_scenario(void **state)
{
	assert_int_equal(parse("log"), 0);
	assert_int_equal(a.scenario, SCENARIO_LOG);
	assert_int_equal(a.n_sizes, 4);
	assert_int_equal(a.sizes[3], 1 << 20);
	assert_int_equal(a.n_concurrency, 3);
	assert_int_equal(a.concurrency[2], 256);
	assert_true(a.seconds > 4.9 && a.seconds < 5.1);
	assert_false(a.vs_etcd);
	assert_false(a.is_json);

	assert_int_equal(parse("election"), 0);
	assert_int_equal(a.elections, (1 << ELECTION__N) - 1);

	assert_int_equal(parse("failover"), 0);
	assert_int_equal(a.fails, (1 << FAIL__N) - 1);
	assert_false(a.is_sqlite);

	assert_int_equal(parse("memory"), 0);
	assert_int_equal(a.bytes, (uint64_t)2 << 30);
	assert_int_equal(a.n_sizes, 1);
}

static void test_args_read_each_option(void **state)
{
	assert_int_equal(parse("log --sizes 128,4KiB,64KiB,1MiB,7B "
			       "--concurrency=1,256 --seconds 0.5 --runs 3 "
			       "--vs etcd -o json --synodd ./x --keep"),
			 0);
	assert_int_equal(a.n_sizes, 5);
	assert_int_equal(a.sizes[1], 4096);
	assert_int_equal(a.sizes[4], 7);
	assert_int_equal(a.n_concurrency, 2);
	assert_int_equal(a.runs, 3);
	assert_true(a.vs_etcd);
	assert_true(a.is_json);
	assert_true(a.keep_files);
	assert_string_equal(a.synodd, "./x");

	assert_int_equal(parse("log --endpoint ipc:///a,tcp://127.0.0.1:9"), 0);
	assert_int_equal(a.n_endpoints, 2);
	assert_string_equal(a.endpoints[1], "tcp://127.0.0.1:9");

	assert_int_equal(parse("election --kind term,leader-kill --runs 5"), 0);
	assert_int_equal(a.elections,
			 1 << ELECTION_TERM | 1 << ELECTION_LEADER_KILL);

	assert_int_equal(parse("failover --kind owner-cut --sqlite"), 0);
	assert_int_equal(a.fails, 1 << FAIL_OWNER_CUT);
	assert_true(a.is_sqlite);

	assert_int_equal(parse("twoway --vs pglogical"), 0);
	assert_int_equal(a.n_changes, 200000);
	assert_int_equal(parse("scale --nodes 3,5 --syncs 7"), 0);
	assert_int_equal(a.n_sizes_of_fleet, 2);
	assert_int_equal(a.sizes_of_fleet[1], 5);
	assert_int_equal(a.syncs[0], 7);
	assert_int_equal(parse("scale --tables 100,400"), 0);
	assert_int_equal(a.tables[1], 400);
	assert_int_equal(parse("soak --nodes 5 --seed 9"), 0);
	assert_int_equal(a.nodes, 5);
	assert_int_equal(a.seed, 9);
	assert_int_equal(parse("load --sync s --postgres h:1/a/u --postgres "
			       "h:1/b/u --rate 7"),
			 0);
	assert_string_equal(a.endpoints[0], "ipc:///run/synod/admin.sock");
	assert_string_equal(a.databases[1], "h:1/b/u");
	assert_int_equal(a.rates[0], 7);
	assert_int_equal(parse("load --help"), 0);
	assert_int_equal(parse("memory --bytes 512MiB --sizes 4KiB"), 0);
	assert_int_equal(a.bytes, 512 << 20);
	assert_int_equal(parse("drain --changes 5000 --per-transaction 3,1 "
			       "--vs native --runs 5"),
			 0);
	assert_int_equal(a.n_changes, 5000);
	assert_int_equal(a.n_per_transaction, 2);
	assert_int_equal(a.per_transaction[0], 3);
	assert_true(a.has_rival);
	assert_int_equal(a.rival, RELAY_NATIVE);
	assert_int_equal(parse("fleet --nodes 5"), 0);
	assert_int_equal(a.nodes, 5);
}

static void test_args_refuse_what_they_do_not_know(void **state)
{
	static const char *const lines[] = {
		"",
		"lag",
		"log --size 1",
		"log --sizes",
		"log --sizes ,",
		"log --sizes 0",
		"log --sizes -1",
		"log --sizes 4K",
		"log --sizes 5MiB",
		"log --sizes 99999999999GiB",
		"log --sizes 1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1",
		"log --concurrency 0",
		"log --concurrency 1x",
		"log --concurrency 99999",
		"log --seconds 0",
		"log --seconds nan",
		"log --seconds 1s",
		"log --runs 0",
		"log --runs 102",
		"log --vs zookeeper",
		"log --vs etcd --endpoint ipc:///a",
		"log --endpoint a,,b",
		"log -o yaml",
		"log --keep=yes",
		"log --kind term",
		"log --bytes 1",
		"failover --kind nap",
		"failover --sizes 1",
		"memory --bytes 0",
		"fleet --nodes 10",
		"drain --vs etcd",
		"drain --changes 1",
		"twoway --vs native",
		"load",
		"load --sync s --postgres a",
		"load --sync s --postgres a --postgres b --rate 1,2",
		"scale --nodes 0",
		"scale --syncs 100000",
		"scale --tables 100000",
		"soak --seed 0",
		"drain --per-transaction 0",
		"latency --rate 0",
		"snapshot --rows 1",
		"report --synodd x",
	};

	for (unsigned i = 0; i < sizeof lines / sizeof lines[0]; i++) {
		if (parse(lines[i]) != ERR_INVALID || !e.text[0])
			fail_msg("not refused: %s", lines[i]);
	}
	assert_int_equal(parse("load --sync s --postgres a --postgres b "
			       "--rate 90000 --seconds 9999"),
			 ERR_INVALID);
}

static void test_args_help_names_every_option_of_a_scenario(void **state)
{
	char *text = NULL;
	size_t len;

	for (unsigned s = 0; s <= SCENARIO__N; s++) {
		FILE *out = open_memstream(&text, &len);
		args_help(out, (enum scenario)s);
		fclose(out);
		assert_contains(text, "Usage: synod-bench");
		assert_contains(text, "--help");
		if (s == SCENARIO_LOG)
			assert_contains(text, "--vs etcd");
		else
			assert_lacks(text, "--vs etcd");
		free(text);
	}
	assert_int_equal(parse("memory -h"), 0);
	assert_true(a.wants_help);
	assert_int_equal(parse("--version"), 0);
	assert_true(a.wants_version);
}

static void test_args_of_load_name_the_cluster_as_synodctl(void **state)
{
	char name[LIMIT_ADDRESS_BYTES + 1];

	setenv("SYNODCTL_ENDPOINT", "ipc:///a,ipc:///b", 1);
	setenv("SYNODCTL_SERVER_NAME", "n1.c.synod,n2.c.synod", 1);
	setenv("SYNODCTL_CA", "old", 1);

	assert_int_equal(
		parse("load --sync s --postgres a --postgres b --ca new"), 0);

	assert_string_equal(a.endpoints[1], "ipc:///b");
	assert_string_equal(a.tls.ca_file, "new");
	args_server_name(&a, 1, name);
	assert_string_equal(name, "n2.c.synod");
	/* What fills a log is never sent to a cluster by a variable. */
	assert_int_equal(parse("log"), 0);
	assert_int_equal(a.n_endpoints, 0);
}

static void test_args_fit_the_workload(void **state)
{
	static const char *const refused[] = {
		"drain --workload tpch",
		"drain --rtt 1001",
		"drain --rows 1000",
		"drain --reject-every 1000",
		"drain --workload tpcc --reject-every 1000",
		"drain --workload shop --reject-every 2",
		"drain --workload shop --per-transaction 1",
		"drain --workload shop --stall-every 5",
		"snapshot --workload shop --tables 2",
		"twoway --workload sysbench --vs pglogical",
		"events --rtt 10"};

	for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
		assert_int_equal(parse(refused[i]), ERR_INVALID);
	assert_int_equal(parse("drain --workload shop --rtt 10"), 0);
	assert_int_equal(a.n_rows, 45000);
	assert_int_equal(a.rtt_ms, 10);
	assert_int_equal(parse("twoway --rows 500 --workload tpcc"), 0);
	assert_int_equal(a.n_rows, 500);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_args_have_the_defaults_of_their_scenario),
		cmocka_unit_test(test_args_read_each_option),
		cmocka_unit_test(test_args_fit_the_workload),
		cmocka_unit_test(test_args_refuse_what_they_do_not_know),
		cmocka_unit_test(
			test_args_help_names_every_option_of_a_scenario),
		cmocka_unit_test(
			test_args_of_load_name_the_cluster_as_synodctl),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
