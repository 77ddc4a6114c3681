"""A consumer of the change events in a Redis stream."""

import json

from soak.lab.redis import Redis


class Consumer:
    """Starts a Redis server, in which each table has the stream of its name."""

    def __init__(self, story):
        self.server = Redis(story.sandbox)

    def connection(self, **options):
        return json.dumps({"type": "redis", "host": "127.0.0.1", "stream": "{table}",
                           "port": self.server.port, **options})

    def events(self, table):
        """Omits the tombstones."""
        values = (json.loads(value) for _, value in self.server.read_stream(table, "0")
                  if value != "default")
        return [value.get("payload", value) for value in values]

    def rows(self, table):
        """Replays the stream, and returns the sorted pairs of `id` and `v` as text."""
        rows = {}
        for event in self.events(table):
            if event["op"] == "d":
                rows.pop(str(event["before"]["id"]), None)
            elif event["op"] == "t":
                rows.clear()
            else:
                rows[str(event["after"]["id"])] = str(event["after"]["v"])
        return sorted(rows.items())

    def deleted(self, table):
        return sorted(str(e["before"]["id"]) for e in self.events(table) if e["op"] == "d")
