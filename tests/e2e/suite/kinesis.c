/* The adapter of Kinesis: moto behind kinesis_proxy.py, which throttles and
 * refuses records in every case, so its limits are always tight. The proxy is
 * the server that stops and freezes, as moto keeps its records in memory. */
#include "tests/e2e/api_rig.h"
#include "tests/e2e/suite/suite.h"

static struct peer moto;

static void prepare_servers(struct suite *s)
{
	peer_open(&moto, BUILD_DIR "/moto/bin/moto_server");
	peer_open(&s->peer, BUILD_DIR "/moto/bin/python");
}

static void open_servers(struct suite *s)
{
	peer_start(&moto, "%u", moto.port);
	peer_start(&s->peer, "'%s' %u %u %llu", PROXY_PATH, s->peer.port,
		   moto.port, (unsigned long long)rig_seed());
	api_rig_give_secret(&s->rig.stage, "aws", "key");
	suite_connect(s,
		      "{ type: kinesis, endpoint: 'http://127.0.0.1:%u', "
		      "stream: '{table}', access_key: secret://aws, "
		      "secret_key: secret://aws }",
		      s->peer.port);
}

static void release_moto(struct suite *s)
{
	peer_close(&moto);
}

static void read_records(struct suite *s)
{
	suite_see_file(s, "records");
}

const struct suite_adapter suite_kinesis = {
	.name = "kinesis",
	.type = "kinesis",
	.n_usual = 200,
	.may_repeat = true,
	.prepare = prepare_servers,
	.open = open_servers,
	.release = release_moto,
	.read = read_records,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};
