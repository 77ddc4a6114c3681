/* A real sync to moto, which speaks as Kinesis does; read back by boto3. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/ordeal.h"
#include "tests/e2e/peer.h"

enum { TEXT_BYTES = 1024 };

static const char READER[] =
	"import boto3, sys\n"
	"k = boto3.client('kinesis', endpoint_url=sys.argv[1],\n"
	"  region_name='us-east-1', aws_access_key_id='id',\n"
	"  aws_secret_access_key='key')\n"
	"if not k.list_streams()['StreamNames']:\n"
	"  k.create_stream(StreamName='item', ShardCount=3)\n"
	"for s in k.list_shards(StreamName='item')['Shards']:\n"
	"  at = k.get_shard_iterator(StreamName='item', ShardId=s['ShardId'],\n"
	"    ShardIteratorType='TRIM_HORIZON')['ShardIterator']\n"
	"  while (got := k.get_records(ShardIterator=at))['Records']:\n"
	"    at = got['NextShardIterator']\n"
	"    for r in got['Records']: print(r['Data'].decode())\n";

static struct peer moto;

static void fetch_records(void)
{
	peer_run(&moto,
		 "'%s/bin/python' reader.py http://127.0.0.1:%u >records",
		 MOTO_HOME, moto.port);
}

static void read_records(void *ctx, struct ordeal *o)
{
	char path[SCRATCH_PATH_MAX + 16];

	fetch_records();
	snprintf(path, sizeof path, "%s/records", moto.dir.path);
	ordeal_lines(o, path);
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

static void test_the_ordeal_loses_nothing(void **state)
{
	char connection[TEXT_BYTES];

	peer_open(&moto, MOTO_HOME "/bin/moto_server");
	peer_write(&moto, "reader.py", "%s", READER);
	peer_start(&moto, "-H 127.0.0.1 -p %u", moto.port);
	fetch_records();
	snprintf(connection, sizeof connection,
		 "  b: {type: kinesis, endpoint: 'http://127.0.0.1:%u', "
		 "stream: '{table}', access_key: secret://aws, "
		 "secret_key: secret://aws}\n",
		 moto.port);
	ordeal_run(&(struct ordeal_spec){
		.connection = connection,
		.node_lines = "outbound: {allow: [127.0.0.1]}\n",
		.promise = ORDEAL_MAY_REPEAT,
		.prepare = set_secret,
		.read = read_records});
	peer_close(&moto);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_ordeal_loses_nothing)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
