/* A real sync to moto, which speaks as Kinesis does. That refuses nothing, so
 * kinesis_proxy.py stands in front of it, and reads it back by boto3. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

enum { TEXT_BYTES = 1024, SLOWER_MS = 90 };

static struct peer moto, proxy;

static void read_records(void *ctx, struct ordeal *o)
{
	char path[SCRATCH_PATH_MAX + 16];

	snprintf(path, sizeof path, "%s/records", proxy.dir.path);
	ordeal_lines(o, path);
}

static void throttle(void *ctx, struct ordeal *o)
{
	peer_run(&proxy, "touch throttled");
	acts_wait_view(&ordeal_rig(o)->stage,
		       &(struct acts_view){"pair", "", "add shards", ""});
	acts_wait_metric_from(
		&ordeal_rig(o)->stage,
		"synod_apply_throttled_total{sync=\"pair\",side=\"b\"}", 1);
	peer_run(&proxy, "rm throttled");
}

static void set_secret(void *ctx, struct rig *r)
{
	char words[TEXT_BYTES + SCRATCH_PATH_MAX];

	peer_write(&moto, "secret", "key");
	snprintf(words, sizeof words, "secret set aws <%s/secret",
		 moto.dir.path);
	stage_wait_ready(&r->stage);
	const struct acts_said said =
		acts_synodctl(&r->stage, SYNODCTL_PATH, words);

	assert_int_equal(said.code, 0);
	free(said.text);
}

static void start_servers(void)
{
	peer_open(&moto, MOTO_HOME "/bin/moto_server");
	peer_open(&proxy, MOTO_HOME "/bin/python");
	peer_start(&moto, "%u", moto.port);
	peer_start(&proxy, "'%s' %u %u %llu", PROXY_PATH, proxy.port, moto.port,
		   (unsigned long long)rig_seed());
}

static void test_the_ordeal_loses_nothing(void **state)
{
	char connection[TEXT_BYTES];

	start_servers();
	snprintf(connection, sizeof connection,
		 "  b: {type: kinesis, endpoint: 'http://127.0.0.1:%u', "
		 "stream: '{table}', access_key: secret://aws, "
		 "secret_key: secret://aws}\n",
		 proxy.port);
	ordeal_run(&(struct ordeal_spec){
		.connection = connection,
		.node_lines = "outbound: {allow: [127.0.0.1]}\n",
		.promise = ORDEAL_MAY_REPEAT,
		.prepare = set_secret,
		.slower_ms = SLOWER_MS,
		.disturb = throttle,
		.read = read_records});
	peer_run(&proxy, "grep partial faults; grep throttled faults; grep "
			 "taken_and_failed faults");
	peer_close(&proxy);
	peer_close(&moto);
}

/* moto takes 1 MiB, whatever record_kib says. The proxy only reads here. */
static void test_record_that_its_stream_refuses_costs_its_row(void **state)
{
	struct rig r;

	start_servers();
	rig_open_with(&r, SIDE_SQLITE, SIDE_SQLITE,
		      "outbound: {allow: [127.0.0.1]}\n");
	set_secret(NULL, &r);
	link_once(&r.a, "create table item (id integer primary key, v text);"
			"insert into item values (1, 'first'), "
			"(2, hex(zeroblob(600000))), (3, 'amid'), "
			"(4, hex(zeroblob(600000))), (5, 'last')");

	stage_definef(&r.stage,
		      "synod: 1\nconnections:\n%s  b: {type: kinesis, "
		      "endpoint: 'http://127.0.0.1:%u', stream: '{table}', "
		      "access_key: secret://aws, secret_key: secret://aws, "
		      "record_kib: 4096}\n"
		      "syncs:\n  pair: {from: a, to: b, tables: [item]}\n",
		      r.a.yaml, moto.port);

	acts_wait_letters(&r.stage, 2);
	peer_run(&proxy, "for v in first amid last; do timeout 30 sh -c "
			 "\"until grep -q $v records; do sleep 0.1; done\" || "
			 "exit 1; done");
	rig_close(&r);
	peer_close(&proxy);
	peer_close(&moto);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_ordeal_loses_nothing),
		cmocka_unit_test(
			test_record_that_its_stream_refuses_costs_its_row)};

	cmocka_set_test_filter(getenv("SYNOD_TEST"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
