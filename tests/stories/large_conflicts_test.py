"""Conflicts inside transactions that span several log entries."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

BULK = 700  # Rows of 1 kB, which fill more than two log entries.


class LargeConflicts(Story):
    def start(self, *sides):
        self.sides = sides
        for side in sides:
            side.sql("CREATE TABLE item (id integer PRIMARY KEY, price integer,"
                     "stock integer, note text)")
            if "postgresql" in side.connection():
                side.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        sides[0].sql("INSERT INTO item VALUES (1, 0, 0, '')")
        self.rows = 1
        self.cluster = Cluster(self)
        self.cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {side.name}: {side.connection()}\n" for side in sides) +
            "syncs:\n  s: { tables: [item], reconcile: off, "
            f"between: [{', '.join(side.name for side in sides)}] }}\n")
        self.expect(0)

    def expect(self, value):
        for side in self.sides:
            self.wait_equal(
                lambda: side.sql("SELECT count(*), sum(price), sum(stock) FROM item"),
                [(str(self.rows), str(value), str(value))], f"all rows in {side.name}")

    def insert(self, count):
        self.rows += count
        return "".join(
            f"INSERT INTO item VALUES ({self.rows - i}, 0, 0, '{self.random.randbytes(500).hex()}');"
            for i in range(count))

    def conflict_in_each_segment(self):
        large, other = self.sides[:2]
        for value, before in enumerate((0, BULK // 2, BULK), 1):
            self.cluster.ctl("sync", "pause", "s", "--yes")
            wait_until(lambda: all(task["state"] == "paused" for task in self.cluster.tasks()
                                   if task["name"].endswith("/apply")), "the pause")
            other.sql(f"UPDATE item SET stock = {value}, note = 'round{value}' WHERE id = 1")
            wait_until(lambda: f"round{value}" in self.cluster.run(
                "log", "rows", "-n", "50", "-o", "json").stdout, "the first update to be captured")
            large.sql(f"BEGIN; {self.insert(before)}"
                      f"UPDATE item SET price = {value} WHERE id = 1;"
                      f"{self.insert(BULK - before)} COMMIT")
            self.wait_equal(lambda: len(self.cluster.ctl("conflict", "list", "--all")["result"]),
                            value, "the conflict")
            self.cluster.ctl("sync", "resume", "s")
            other.sql(self.insert(1))
            self.expect(value)

    def test_short_two_sides(self):
        server = Postgres(self)
        self.start(server.database("a"), server.database("b"))
        self.conflict_in_each_segment()

    def test_three_sides(self):
        self.start(Mariadb(self).database("a"), Postgres(self).database("b"), Sqlite(self, "c"))
        self.conflict_in_each_segment()


if __name__ == "__main__":
    main()
