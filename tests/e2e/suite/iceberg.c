/* The adapter of Iceberg: Apache's REST catalog with a warehouse in a
 * directory, which PyIceberg reads. */
#include <unistd.h>

#include "tests/e2e/suite/suite.h"

#define JARS BUILD_DIR "/iceberg/jars"
#define PYICEBERG BUILD_DIR "/pyiceberg/bin/python"

static void prepare_catalog(struct suite *s)
{
	if (access(JARS, F_OK) != 0 || access(PYICEBERG, X_OK) != 0) {
		print_message("skipped: the Iceberg catalog or PyIceberg is "
			      "not installed\n");
		skip();
	}
	peer_open(&s->peer, "sh");
}

/* The launcher accepts connections before the server answers. */
static void wait_for_catalog(struct suite *s)
{
	peer_run(&s->peer,
		 "curl -sf --retry 100 --retry-all-errors --retry-delay 1 "
		 "-o /dev/null http://127.0.0.1:%u/v1/config",
		 s->peer.port);
}

static void open_catalog(struct suite *s)
{
	struct peer *p = &s->peer;

	peer_run(p, "mkdir lake");
	peer_write(p, "read.py",
		   "from pyiceberg.catalog.rest import RestCatalog\n"
		   "lake = RestCatalog('lake', uri='http://127.0.0.1:%u')\n"
		   "rows = lake.load_table('shop.item').scan().to_arrow()\n"
		   "for row in rows.to_pylist():\n"
		   "    print('{\"ref\":%%(ref)d,\"n\":%%(n)d}' %% row)\n",
		   p->port);
	peer_start(p, ICEBERG_LAUNCHER " " JARS " %u %s/lake", p->port,
		   p->dir.path);
	wait_for_catalog(s);
	suite_connect(s,
		      "{ type: iceberg, catalog: 'http://127.0.0.1:%u', "
		      "namespace: shop, path: %s/lake, every: 200ms }",
		      p->port, p->dir.path);
}

/* PyIceberg is slow to start, so it runs only if the table has changed. */
static void read_table(struct suite *s)
{
	peer_run(
		&s->peer,
		"touch seen; curl -sf -o current "
		"http://127.0.0.1:%u/v1/namespaces/shop/tables/item || exit 0; "
		"cmp -s current read || " PYICEBERG " read.py >seen; "
		"mv current read",
		s->peer.port);
	suite_see_file(s, "seen");
}

static void set_catalog_down(struct suite *s, bool is_down)
{
	if (is_down) {
		peer_kill(&s->peer);
	} else {
		peer_restart(&s->peer);
		wait_for_catalog(s);
	}
}

const struct suite_adapter suite_iceberg = {
	.name = "iceberg",
	.type = "iceberg",
	.has_no_limits = true,
	.prepare = prepare_catalog,
	.open = open_catalog,
	.read = read_table,
	.set_down = set_catalog_down,
	.set_frozen = suite_set_peer_frozen,
};
