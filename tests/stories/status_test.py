"""What `synodctl status` says is current and complete."""

import re

from harness import Cluster, Postgres, Sqlite, Story, main, wait_until


class Status(Story):
    def replicate(self, source, table, shape="from: a, to: b"):
        replica = Sqlite(self, "b")
        for side in source, replica:
            side.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY)")
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  a: {source.connection()}\n"
            f"  b: {replica.connection()}\n"
            f"syncs:\n  s: {{ {shape}, tables: [{table}] }}\n")
        return cluster

    def test_a_pause_is_no_reason_after_it_has_ended(self):
        cluster = self.replicate(Sqlite(self, "a"), "t", "between: [a, b]")
        cluster.ctl("sync", "pause", "s", "--yes")
        # After so many attempts, a back-off would outlast the deadline.
        for _ in range(6):
            done = cluster.run("reconcile", "run", "s")
            self.assertIn("paused", done.stdout + done.stderr)

        cluster.ctl("sync", "resume", "s")

        wait_until(lambda: "equal" in cluster.run("reconcile", "status").stdout,
                   "a verification")
        self.assertNotIn("paused", cluster.run("status").stdout)

    def test_the_sql_for_a_replica_identity_works_as_shown(self):
        source = Postgres(self).database("a")
        table = "customer_subscription_invoice_line_items"
        cluster = self.replicate(source, table)

        source.sql(f"ALTER TABLE {table} REPLICA IDENTITY NOTHING")
        cluster.restart("n1")
        shown = wait_until(lambda: re.search(
            r"is paused.*?run: (.*?COMMIT;) ",
            " ".join(cluster.run("status").stdout.split())), "the whole fix")
        source.sql(shown[1])

        self.assertEqual(source.value(
            f"SELECT relreplident FROM pg_class WHERE relname = '{table}'"), "f")


if __name__ == "__main__":
    main()
