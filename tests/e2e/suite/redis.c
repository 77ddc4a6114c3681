/* The adapter of Redis, which redis-cli reads. */
#include "tests/e2e/suite/suite.h"

static void prepare_server(struct suite *s)
{
	peer_open(&s->peer, "redis-server");
}

static void open_server(struct suite *s)
{
	peer_start(&s->peer, "%u --appendonly yes %s", s->peer.port,
		   s->is_tight
			   ? "--maxmemory 1500kb --maxclients 8 --timeout 1 "
			     "--client-query-buffer-limit 1mb"
			   : "");
	suite_connect(s,
		      "{ type: redis, host: 127.0.0.1, port: %u, "
		      "stream: 'shop:{table}' }",
		      s->peer.port);
}

static void read_stream(struct suite *s)
{
	peer_run(&s->peer,
		 "redis-cli -h 127.0.0.1 -p %u --raw XRANGE shop:item - + | "
		 "sed -n '/\"after\"/p' >seen",
		 s->peer.port);
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_redis = {
	.name = "redis",
	.type = "redis",
	.prepare = prepare_server,
	.open = open_server,
	.read = read_stream,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};
