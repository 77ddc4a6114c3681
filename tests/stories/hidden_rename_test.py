"""A counter is renamed or replaced while capture lags after a lost position."""

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until
from lost_position_test import StreamLink, purge_binlog
from soak.lab.link import Link


class LaggingLink(Link):
    """While `write` is set, no stream starts, and the binlog grows whenever its end is read."""

    write = None

    def intercept(self, data, source, target):
        write = self.write
        if write and b"MASTER STATUS" in data:
            write()
        return b"" if write and data[3:5] == StreamLink.COM_BINLOG_DUMP else data


class HiddenRename(Story):
    def check(self, hidden, logged, totals, name_on_b="n", notice=None):
        a, b = Mariadb(self).database("a"), Postgres(self).database("b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY, n bigint NOT NULL DEFAULT 0)")
        b.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        a.sql("CREATE TABLE other (n int); INSERT INTO t VALUES (1, 5000), (2, 5000)")
        link = LaggingLink(self.sandbox, a.server.port)
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection(port=link.port)}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t], conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }} }}
""")

        def read(side):
            return tuple(int(row[1]) for row in side.sql("SELECT * FROM t ORDER BY id"))

        def expect(*totals):
            for side in a, b:
                self.wait_equal(lambda side=side: read(side), totals, side.name)

        def wait_for(event):
            wait_until(lambda: event in cluster.run("events").stdout, event)

        expect(5000, 5000)
        b.sql("UPDATE t SET n = n + 1000")
        expect(6000, 6000)
        a.sql("UPDATE t SET n = n + 1000")
        expect(7000, 7000)

        cluster.kill("n1")
        a.sql(hidden)
        b.sql("UPDATE t SET n = n + 100")
        purge_binlog(a)
        link.write = lambda: a.sql("INSERT INTO other VALUES (1)")
        cluster.start("n1")
        wait_for("gap_left")
        self.assertNotIn("schema_evolved", cluster.run("events").stdout)

        cluster.kill("n1")
        link.write = None
        a.sql(logged)
        b.sql("UPDATE t SET n = n + 200")
        if name_on_b != "n":
            b.sql(f"ALTER TABLE t RENAME COLUMN n TO {name_on_b}")
        cluster.start("n1")
        wait_for("gap_healed")
        expect(*totals)
        if notice:
            self.assertIn(notice, cluster.run("status").stdout)
            cluster.ctl("sync", "acknowledge", "s", "--yes")
        wait_until(lambda: cluster.run("status", "--exit-code").returncode == 0, "health")
        expect(*totals)

    def check_rename(self, name):
        self.check(hidden="UPDATE t SET n = n + 1; ALTER TABLE t RENAME COLUMN n TO m",
                   logged=f"""UPDATE t SET m = m + 10 WHERE id = 1;
                              ALTER TABLE t RENAME COLUMN m TO {name};
                              UPDATE t SET {name} = {name} + 20 WHERE id = 1""",
                   totals=(7331, 7301), name_on_b=name)

    def test_the_counter_is_renamed_back(self):
        self.check_rename("n")

    def test_the_counter_gets_a_third_name(self):
        self.check_rename("k")

    def test_the_counter_is_dropped_and_added_again(self):
        self.check(hidden="INSERT INTO other VALUES (1)",
                   logged="""ALTER TABLE t DROP n; ALTER TABLE t ADD n bigint NOT NULL DEFAULT 0;
                             UPDATE t SET n = n + 20 WHERE id = 1""",
                   totals=(7320, 7300), notice="column n was dropped and added again")


if __name__ == "__main__":
    main()
