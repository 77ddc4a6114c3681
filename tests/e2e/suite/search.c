/* The adapters of OpenSearch and Elasticsearch, which curl reads. */
#include <unistd.h>

#include "tests/e2e/acts.h"
#include "tests/e2e/suite/suite.h"

static bool is_opensearch(const struct suite *s)
{
	return strcmp(s->adapter->type, "opensearch") == 0;
}

static void prepare_server(struct suite *s)
{
	if (access(is_opensearch(s) ? BUILD_DIR "/opensearch/complete"
				    : BUILD_DIR "/elasticsearch/complete",
		   F_OK)) {
		print_message("skipped: %s is not installed\n",
			      s->adapter->type);
		skip();
	}
	peer_open(&s->peer, BUILD_DIR "/../tests/search_server.sh");
}

/* The tight limits make the server respond with 413 and 429. */
static void open_server(struct suite *s)
{
	peer_start(&s->peer, BUILD_DIR "/%s %u %s %s", s->adapter->type,
		   s->peer.port,
		   is_opensearch(s) ? "" : "xpack.security.enabled=false",
		   s->is_tight ? "http.max_content_length=64kb "
				 "indexing_pressure.memory.limit=24kb "
				 "thread_pool.write.queue_size=1"
			       : "");
	peer_run(&s->peer,
		 "curl -sSf --noproxy '*' --retry 30 --retry-delay 1 "
		 "'http://127.0.0.1:%u/_cluster/health?wait_for_status=yellow'",
		 s->peer.port);
	suite_connect(s, "{ type: %s, url: 'http://127.0.0.1:%u' }",
		      s->adapter->type, s->peer.port);
}

/* One search returns at most 10,000 documents, so each reads a half. */
static void read_index(struct suite *s)
{
	peer_run(&s->peer,
		 "get() { curl -s --noproxy '*' "
		 "\"http://127.0.0.1:%u/item/$1\"; "
		 "}; get _refresh >/dev/null; for refs in '%%3C5000' "
		 "'%%3E=5000'; do get \"_search?size=10000&q=ref:$refs\"; done "
		 "| { grep -o '{\"ref\":[^}]*}' || true; } >seen",
		 s->peer.port);
	suite_see_file(s, "seen");
}

const struct suite_adapter suite_opensearch = {
	.name = "opensearch",
	.type = "opensearch",
	.prepare = prepare_server,
	.open = open_server,
	.read = read_index,
	.set_down = suite_set_peer_down,
	.set_frozen = suite_set_peer_frozen,
};

/* Its JVM is a child of the launcher, so a signal cannot freeze it. */
const struct suite_adapter suite_elasticsearch = {
	.name = "elasticsearch",
	.type = "elasticsearch",
	.prepare = prepare_server,
	.open = open_server,
	.read = read_index,
	.set_down = suite_set_peer_down,
};
