"""What the stories of docs/internals/limit-tests.md share."""

import json

from .story import Story

MIB = 1 << 20


def definition(connections, **syncs):
    """Returns a definition. A connection is a database or its options."""
    return json.dumps({
        "synod": 1, "syncs": syncs,
        "connections": {name: each if isinstance(each, dict) else each.options()
                        for name, each in connections.items()}})


def series(count, first=1):
    """Returns a FROM item for SQLite and PostgreSQL with the numbers `i`."""
    return (f"(WITH RECURSIVE s(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM s "
            f"WHERE i < {first + count - 1}) SELECT i FROM s) AS s")


class LimitStory(Story):
    """A case whose cluster is self.cluster."""

    def assert_refused(self, done, message):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertRegex(" ".join((done.stdout + done.stderr).split()), message)

    def assert_rejected(self, text, message):
        """Tries to apply a definition."""
        self.assert_refused(
            self.cluster.run("config", "apply", "-f", "-", "-y", stdin=text), message)

    def wait_count(self, db, table, count):
        self.wait_equal(lambda: int(db.value(f"SELECT count(*) FROM {table}")), count,
                        f"{count} rows in {table}")
