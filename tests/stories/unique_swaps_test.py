"""A valid history of unique values reaches an equal target without dead letters."""

import os
import signal

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

ITEMS, TRANSACTIONS, SPARE = 30, 600, 0
STATE = "SELECT id, pos, sold, (SELECT count(*) FROM sale) FROM item ORDER BY id"


class UniqueSwaps(Story):
    def rotate(self, pos, sold, is_deferred):
        """Passes positions around among a few rows, and returns the SQL."""
        ring = self.random.sample(sorted(pos), self.random.randint(2, 4))
        steps = [(row, pos[ring[i - 1]]) for i, row in enumerate(ring)]
        pos.update(steps)
        updates = [f"UPDATE item SET pos = {to} WHERE id = {row};" for row, to in steps]
        if is_deferred:
            return "".join(updates)
        row, to = steps[-1]
        release, take = self.random.choice([
            (f"UPDATE item SET pos = {SPARE} WHERE id = {row};", updates[-1]),
            (f"DELETE FROM item WHERE id = {row};",
             f"INSERT INTO item (id, pos, sold) VALUES ({row}, {to}, {sold[row]});")])
        return release + "".join(updates[:-1]) + take

    def replicate(self, src, dst, sync="from: src, to: dst", deferral="", has_notes=False,
                  **dst_options):
        # The CHECK leaves no room for a temporary value of Synod's own.
        check = "" if has_notes else f", CHECK (pos BETWEEN {SPARE} AND {ITEMS})"
        for side in src, dst:
            side.sql(f"CREATE TABLE item (id integer PRIMARY KEY, pos integer NOT NULL UNIQUE "
                     f"{deferral}, sold integer{check});"
                     "CREATE TABLE sale (id integer PRIMARY KEY)")
        if has_notes:
            dst.sql("ALTER TABLE item ADD note text")
        pos = {row: row for row in range(1, ITEMS + 1)}
        sold = dict.fromkeys(pos, 0)

        def state():
            return [tuple(map(str, (row, pos[row], sold[row], sum(sold.values())))) for row in pos]

        src.sql("INSERT INTO item VALUES " + ", ".join(f"({row}, {row}, 0)" for row in pos))
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection(**dst_options)}\n"
                      f"syncs:\n  s: {{ {sync}, tables: [item, sale] }}\n")
        self.wait_equal(lambda: dst.sql(STATE), state(), "the initial load")
        if has_notes:
            dst.sql("UPDATE item SET note = 'local'")
        cluster.ctl("sync", "pause", "s", "--yes")
        history = [state()]
        for sale in range(TRANSACTIONS):
            if sale == TRANSACTIONS - 50:
                cluster.ctl("sync", "resume", "s")
            swap = self.rotate(pos, sold, deferral) if self.random.random() < 0.2 else ""
            row = self.random.choice(sorted(pos))
            sold[row] += 1
            src.sql(f"BEGIN; {swap} UPDATE item SET sold = sold + 1 WHERE id = {row};"
                    f"INSERT INTO sale VALUES ({sale}); COMMIT")
            history.append(state())

        seen = []
        wait_until(lambda: seen.append(dst.sql(STATE)) or seen[-1] not in history[:-1],
                   "the backlog")
        self.assertEqual(seen[-1], history[-1], "a reader saw part of a transaction")
        self.assertNotIn("dead_letter", str(cluster.ctl("events", "-n", "500")["result"]))

    def pair(self, server):
        return server.database("src"), server.database("dst")

    def test_short_postgres(self):
        self.replicate(*self.pair(Postgres(self)))

    def test_several_sessions(self):
        self.replicate(Sqlite(self, "src"), Postgres(self).database("dst"), apply_sessions=4)

    def test_bidirectional(self):
        self.replicate(*self.pair(Postgres(self)), "between: [src, dst]")

    def test_net_batches(self):
        self.replicate(*self.pair(Postgres(self)), "from: src, to: dst, batch_every: 1s")

    def test_deferred_constraint(self):
        self.replicate(*self.pair(Postgres(self)), deferral="DEFERRABLE INITIALLY DEFERRED")

    def test_mariadb(self):
        self.replicate(*self.pair(Mariadb(self)))

    def test_mariadb_bidirectional(self):
        self.replicate(Sqlite(self, "src"), Mariadb(self).database("dst"), "between: [src, dst]")

    def test_a_column_of_the_replica_survives_a_delete_and_insert(self):
        dst = Sqlite(self, "dst")
        self.replicate(Sqlite(self, "src"), dst, has_notes=True)
        self.assertEqual(dst.value("SELECT count(note) FROM item"), str(ITEMS))

    def test_short_parents_are_replaced_with_their_children(self):
        src, dst = self.pair(Postgres(self))
        for side in src, dst:
            side.sql("CREATE TABLE item (id int PRIMARY KEY, pos int NOT NULL UNIQUE CHECK (pos > 0));"
                     "CREATE TABLE part (id int PRIMARY KEY REFERENCES item)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection()}\n"
                      "syncs:\n  s: { from: src, to: dst, tables: [item, part] }\n")
        for first, second in "12", "21", "12":
            src.sql("DELETE FROM part; DELETE FROM item;"
                    f"INSERT INTO item VALUES (1, {first}), (2, {second});"
                    "INSERT INTO part VALUES (1), (2)")
            self.wait_equal(lambda: dst.sql("SELECT pos FROM item NATURAL JOIN part ORDER BY id"),
                            [(first,), (second,)])
        self.assertNotIn("dead_letter", str(cluster.ctl("events")["result"]))

    def test_short_a_key_changes_and_returns(self):
        src, dst = self.pair(Postgres(self))
        for side in src, dst:
            side.sql("CREATE TABLE item (id int PRIMARY KEY, pos int NOT NULL UNIQUE, sold int)")
        src.sql("INSERT INTO item VALUES (1, 1, 0)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection()}\n"
                      "syncs:\n  s: { from: src, to: dst, tables: [item] }\n")
        self.wait_equal(lambda: dst.value("SELECT count(*) FROM item"), "1")
        src.sql("BEGIN; UPDATE item SET id = 3; UPDATE item SET id = 1, sold = 1; COMMIT")
        self.wait_equal(lambda: dst.sql("SELECT * FROM item"), [("1", "1", "1")])
        self.assertNotIn("duplicate key", (self.dir / f"{dst.server.name}.log").read_text())

    def test_short_a_value_is_reused_while_its_row_is_loaded(self):
        a, b = self.pair(Postgres(self))
        for side in a, b:
            side.sql("CREATE TABLE sale (id int PRIMARY KEY);"
                     "CREATE TABLE item (id int PRIMARY KEY, code text UNIQUE);"
                     "ALTER TABLE item REPLICA IDENTITY FULL; INSERT INTO item VALUES (1, 'x')")
        a.sql("INSERT INTO sale VALUES (1)")
        cluster = Cluster(self)
        definition = (f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
                      "syncs:\n  s: { between: [a, b], tables: [%s] }\n")
        cluster.apply(definition % "sale")
        self.wait_equal(lambda: b.value("SELECT count(*) FROM sale"), "1")
        # The lock holds back a's row until the application has replaced it on b.
        b.sql("CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS "
              "'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';"
              "CREATE TRIGGER wait BEFORE INSERT ON item EXECUTE FUNCTION wait();"
              "SELECT pg_advisory_lock(1)")
        a.sql("INSERT INTO item VALUES (3, 'y')")
        cluster.apply(definition % "sale, item")
        wait_until(lambda: b.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), "the load")
        sender = int(b.value("SELECT pid FROM pg_stat_activity "
                             "WHERE backend_type = 'walsender' AND datname = 'dst'"))
        log = self.dir / f"{b.server.name}.log"
        os.kill(sender, signal.SIGSTOP)
        try:
            b.sql("DELETE FROM item WHERE id = 1; INSERT INTO item VALUES (2, 'x')")
            b.sql("SELECT pg_advisory_unlock(1)")
            wait_until(lambda: "duplicate key" in log.read_text() or b.sql(
                "SELECT 1 FROM item WHERE id = 3"), "the write of the loaded rows")
        finally:
            os.kill(sender, signal.SIGCONT)
        for side in a, b:
            self.wait_equal(lambda db=side: db.sql("SELECT * FROM item ORDER BY id"),
                            [("2", "x"), ("3", "y")])
        self.assertNotIn("dead_letter", str(cluster.ctl("events")["result"]))

    def keep_children(self, action, statements):
        """Only the target enforces the foreign key, so the source keeps the children."""
        src, dst = Sqlite(self, "src"), Postgres(self).database("dst")
        for side, key in (src, ""), (dst, f"REFERENCES item ON DELETE {action}"):
            side.sql("CREATE TABLE item (id integer PRIMARY KEY, pos integer NOT NULL UNIQUE);"
                     f"CREATE TABLE part (id integer PRIMARY KEY {key})")
        src.sql("INSERT INTO item VALUES (1, 1), (2, 2); INSERT INTO part VALUES (1), (2)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection()}\n"
                      "syncs:\n  s: { from: src, to: dst, tables: [item, part] }\n")
        self.wait_equal(lambda: dst.value("SELECT count(*) FROM part"), "2")
        src.sql(f"BEGIN; {statements}; INSERT INTO item VALUES (3, 3); COMMIT")
        wait_until(lambda: dst.sql("SELECT 1 FROM item WHERE id = 3"), "the transaction")
        for query in "SELECT * FROM item ORDER BY id", "SELECT * FROM part ORDER BY id":
            self.assertEqual(dst.sql(query), src.sql(query))

    def test_short_replaced_parents_do_not_cascade(self):
        self.keep_children("CASCADE", "DELETE FROM item; INSERT INTO item VALUES (1, 2), (2, 1)")

    def test_replaced_parents_are_not_rejected(self):
        self.keep_children("RESTRICT", "DELETE FROM item; INSERT INTO item VALUES (1, 8), (2, 9)")

    def test_replaced_parents_in_a_large_transaction(self):
        self.keep_children("RESTRICT", """
            WITH RECURSIVE n(i) AS (SELECT 10 UNION ALL SELECT i + 1 FROM n WHERE i < 30123)
            INSERT INTO item SELECT i, i FROM n;
            DELETE FROM item WHERE id < 3; INSERT INTO item VALUES (1, 8), (2, 9)""")

    def swap_referenced_values(self, dst):
        src, rows = Postgres(self).database("src"), "SELECT pos FROM item ORDER BY id"
        src.sql("CREATE TABLE item (id integer PRIMARY KEY, pos integer UNIQUE DEFERRABLE);"
                "INSERT INTO item VALUES (1, 1), (2, 2)")
        dst.sql("CREATE TABLE item (id integer PRIMARY KEY, pos integer UNIQUE);"
                "CREATE TABLE tag (id integer, "
                "pos integer REFERENCES item (pos) ON UPDATE CASCADE)")
        Cluster(self).apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                            f"  dst: {dst.connection()}\n"
                            "syncs:\n  s: { from: src, to: dst, tables: [item] }\n")
        self.wait_equal(lambda: dst.sql(rows), [("1",), ("2",)])
        dst.sql("INSERT INTO tag SELECT * FROM item")
        src.sql("UPDATE item SET pos = 3 - pos")
        self.wait_equal(lambda: dst.sql(rows), [("2",), ("1",)])
        self.assertEqual(dst.sql("SELECT pos FROM tag ORDER BY id"), [("2",), ("1",)])

    def test_short_children_follow_a_swap_in_postgres(self):
        self.swap_referenced_values(Postgres(self).database("dst"))

    def test_short_children_follow_a_swap_in_sqlite(self):
        self.swap_referenced_values(Sqlite(self, "dst"))

    def test_sqlite(self):
        self.replicate(Sqlite(self, "src"), Sqlite(self, "dst"))


if __name__ == "__main__":
    main()
