"""A story with the sync `s` to OpenSearch or Elasticsearch."""

import json
import secrets
import urllib.parse

from .cluster import Cluster
from .search import SearchServer
from .story import Story, wait_until


class SearchStory(Story):
    """self.server is the shared server of type KIND. The names of this case's
    indexes begin with self.prefix, and self.index is that of the table item."""

    KIND, NODES = "opensearch", 1

    def make_server(self):
        server = SearchServer.shared(self.KIND)
        self.addCleanup(self._delete_indexes, server)
        return server

    def setUp(self):
        super().setUp()
        self.prefix = f"t{secrets.token_hex(4)}-"
        self.index = self.prefix + "item"
        self.server = self.make_server()
        self.cluster = Cluster(self, self.NODES)

    def _delete_indexes(self, server):
        for name in server.call("GET", f"/{self.prefix}*?expand_wildcards=all"):
            server.call("DELETE", "/" + urllib.parse.quote(name))

    def define(self, source, tables, sync="", **options):
        """Returns a definition. `options` are those of the connection."""
        target = {"type": self.KIND, "url": self.server.url,
                  "index": self.prefix + "{table}",
                  "state_index": self.prefix + "state", **options}
        return (f"synod: 1\nconnections:\n  shop: {source.connection()}\n"
                f"  search: {json.dumps(target)}\nsyncs:\n  s:\n    from: shop\n"
                f"    to: search\n    tables: {tables}\n    {sync}\n")

    def apply(self, source, tables, **options):
        self.definition = self.define(source, tables, **options)
        self.cluster.apply(self.definition)

    def wait_ids(self, *ids):
        self.wait_equal(lambda: set(self.server.search(self.index)), set(ids))

    def wait_status(self, text):
        wait_until(lambda: self.assertIn(text, " ".join(
            self.cluster.run("status").stdout.split())) or True, "the status")

    def wait_dead_letter(self, text):
        wait_until(lambda: self.assertIn(text, json.dumps(
            self.cluster.dead_letters())) or True, "the dead letter")

    def assert_verified(self):
        done = self.cluster.run("reconcile", "run", "s")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("all sides are equal", done.stdout + done.stderr)
