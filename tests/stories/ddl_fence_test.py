"""A target refuses the DDL of a node that froze and has lost its task. A proxy holds back
the statement, so that the node stops after all of its own checks."""

import signal
import threading

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until
from soak.lab.link import Link

APPLY = "s/b/apply"
CREATE_VIEW = "CREATE VIEW cheap AS SELECT id FROM item"


class HoldingLink(Link):
    """Holds back the first request that contains `text`, and records the reply."""

    def __init__(self, sandbox, port, text):
        self.text, self.server, self.reply = text, None, b""
        self.released = threading.Event()
        super().__init__(sandbox, port)
        sandbox.on_exit(self.released.set)

    def intercept(self, data, source, target):
        if source is self.server:
            self.reply += data
        elif self.server is None and self.text in data.lower():
            self.server = target
            self.released.wait()
        return data


class FormerOwner(Story):
    def start(self, server, held_text):
        self.a, self.b = server.database("a"), server.database("b")
        self.a.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        self.link = HoldingLink(self.sandbox, self.b.server.port, held_text)
        self.cluster = Cluster(self, 3)
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n"
            f"  b: {self.b.connection(port=self.link.port)}\n"
            "syncs:\n  s: {from: a, to: b, tables: all, schema: mirror, schema_drops: allow}\n")
        self.wait_equal(lambda: len(self.b.sql("SELECT id FROM item")), 1)

    def has_column(self, table, column):
        schema = "'public'" if self.b.options()["type"] == "postgresql" else "database()"
        return bool(self.b.sql(
            f"SELECT 1 FROM information_schema.columns WHERE table_schema = {schema} "
            f"AND table_name = '{table}' AND column_name = '{column}'"))

    def check_refusal(self, change, undo, is_changed):
        """The frozen node's statement for `change` arrives after others have mirrored `undo`."""
        name = self.cluster.owner(APPLY)
        self.a.sql(change)
        wait_until(lambda: self.link.server, "the statement")
        process = self.cluster.processes.pop(name)
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)
        wait_until(is_changed, "the change by another node")
        self.a.sql(undo + "; INSERT INTO item (id) VALUES (2)")
        wait_until(lambda: not is_changed(), "the second change")
        self.wait_equal(lambda: len(self.b.sql("SELECT id FROM item")), 2)

        self.link.released.set()
        wait_until(lambda: b"21000" in self.link.reply or is_changed(), "the target's reply")
        self.assertFalse(is_changed())

        process.send_signal(signal.SIGCONT)
        self.cluster.processes[name] = process
        self.a.sql("INSERT INTO item (id) VALUES (3)")
        self.wait_equal(lambda: len(self.b.sql("SELECT id FROM item")), 3)
        self.wait_equal(lambda: self.cluster.ctl("status")["summary"]["health"], "OK")
        self.assertFalse(is_changed())

    def check_view(self, server, create):
        self.start(server, b"drop view")
        self.a.sql(create)
        wait_until(lambda: self.has_column("cheap", "id"), "the view")
        self.check_refusal("DROP VIEW cheap", create, lambda: not self.has_column("cheap", "id"))

    def check_column(self, server):
        """The capture's node adds a column, so it must own both tasks."""
        self.start(server, b"add column")
        name = self.cluster.owner(APPLY)
        for task in APPLY, "a/capture":
            self.cluster.ctl("sync", "move", task, "--to", name, "-y")
        self.wait_equal(lambda: {task["node"] for task in self.cluster.tasks()}, {name})
        self.cluster.wait_running()
        self.check_refusal("ALTER TABLE item ADD note int; UPDATE item SET note = 1",
                           "ALTER TABLE item DROP note", lambda: self.has_column("item", "note"))

    def test_short_postgres_view(self):
        self.check_view(Postgres(self), CREATE_VIEW)

    def test_postgres_column(self):
        self.check_column(Postgres(self))

    def test_mariadb_view(self):
        self.check_view(Mariadb(self), CREATE_VIEW.replace("VIEW", "SQL SECURITY INVOKER VIEW"))

    def test_mariadb_column(self):
        self.check_column(Mariadb(self))


if __name__ == "__main__":
    main()
