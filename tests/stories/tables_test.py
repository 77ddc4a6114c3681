"""Tables that are created, swapped, re-created, renamed or given another key
while they are replicated."""

import hashlib
import itertools
import json

from harness import (Cluster, Mariadb, Postgres, Sqlite, Story, main,
                     wait_until)
from harness.consumer import Consumer
from harness.kafka import KafkaStory

FULL = "ALTER TABLE t REPLICA IDENTITY FULL"
NO_LOAD = ", initial: { load: none }"
ONE_WAY, TWO_WAY = "from: a, to: b", "between: [a, b]"


def create(name="t", key="id", more=""):
    return (f"CREATE TABLE {name} (id int NOT NULL, tenant int NOT NULL, "
            f"v varchar(20){more}, PRIMARY KEY ({key}))")


class Tables(Story):
    def open(self, kind, other=None):
        """Creates the table t in the databases a and b."""
        self.kinds, servers = {}, {}
        for name, k in (("a", kind), ("b", other or kind)):
            if k is not Sqlite and k not in servers:
                servers[k] = k(self)
            db = Sqlite(self, name) if k is Sqlite else servers[k].database(name)
            db.sql(create())
            self.kinds[db] = k
        self.a, self.b = self.kinds
        self.cluster = Cluster(self)
        return self.a, self.b

    def sync(self, text, **options):
        self.definition = (
            f"synod: 1\nconnections:\n  a: {self.a.connection(**options)}\n"
            f"  b: {self.b.connection()}\nsyncs:\n  s: {{ {text} }}\n")
        self.cluster.apply(self.definition)

    def expect(self, db, rows, table="t"):
        self.wait_equal(lambda: " ".join(
            f"{i}.{tenant}{v or ''}" for i, tenant, v in db.sql(
                f"SELECT id, tenant, v FROM {table} ORDER BY 1, 2")), rows)

    def wait_for(self, text, *command):
        wait_until(lambda: text in self.cluster.run(*command, "-o", "json").stdout,
                   f"{command} to show {text!r}")

    def assert_not_resynchronized(self):
        self.assertNotRegex(self.cluster.logs(), "gap_found|gap_healed")

    def swap(self, db, **form):
        db.sql(create("fresh", **form))
        copy = "INSERT INTO fresh (id, tenant, v) SELECT id, tenant, v FROM t"
        db.sql(f"{copy}; RENAME TABLE t TO old, fresh TO t; DROP TABLE old"
               if self.kinds[db] is Mariadb else
               f"BEGIN; {copy}; DROP TABLE t; ALTER TABLE fresh RENAME TO t; COMMIT")

    def set_key(self, db, key):
        if self.kinds[db] is Sqlite:
            self.swap(db, key=key)
            return
        old = "PRIMARY KEY" if self.kinds[db] is Mariadb else "CONSTRAINT t_pkey"
        db.sql(f"ALTER TABLE t DROP {old}, ADD PRIMARY KEY ({key})")

    # -- Scenarios that run on each database -----------------------------------
    def swap_without_load(self, kind):
        a, b = self.open(kind, Sqlite)
        b.sql("INSERT INTO t VALUES (9, 1, 'own')")
        self.sync(f"{ONE_WAY}, tables: [t]{NO_LOAD}")
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')")
        self.expect(b, "1.1a 2.1b 9.1own")
        self.swap(a, more=", extra int")
        a.sql("INSERT INTO t VALUES (3, 1, 'c', 0)")
        self.expect(b, "1.1a 2.1b 3.1c 9.1own")
        self.wait_for("deletes may have been missed", "status")
        a.sql("DELETE FROM t WHERE id = 1")
        self.expect(b, "2.1b 3.1c 9.1own")

    def empty_table_is_refilled(self, kind):
        a, b = self.open(kind)
        self.sync(f"{TWO_WAY}, tables: [t]")
        b.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 1, 'c')")
        self.expect(a, "1.1a 2.1b 3.1c")
        for count, removal in enumerate(["DROP TABLE t", "ALTER TABLE t RENAME TO old"]):
            a.sql(f"{removal}; {create()}")
            wait_until(lambda n=count: self.cluster.logs().count("gap_healed") > n)
            for db in (a, b):
                self.expect(db, "1.1a 2.1b 3.1c")

    def rename_side_by_side(self, kind):
        a, b = self.open(kind)
        self.sync(f"{TWO_WAY}, tables: [t]")
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')")
        self.expect(b, "1.1a 2.1b")
        a.sql("ALTER TABLE t RENAME TO u; DELETE FROM u WHERE id = 1")
        b.sql("INSERT INTO t VALUES (3, 1, 'c')")
        self.expect(a, "2.1b 3.1c", "u")
        self.expect(b, "2.1b 3.1c")
        self.cluster.kill("n1")
        b.sql("DELETE FROM t WHERE id = 2; ALTER TABLE t RENAME TO u; UPDATE u SET v = 'd'")
        a.sql("INSERT INTO u VALUES (4, 1, 'e')")
        self.cluster.start("n1")
        for db in (a, b):
            self.expect(db, "3.1d 4.1e", "u")
        # The old name is free for another table.
        a.sql(f"{create()}; INSERT INTO t VALUES (5, 1, 'f'); DELETE FROM u WHERE id = 3")
        self.expect(b, "4.1e", "u")
        self.assert_not_resynchronized()

    def slow_swap(self, kind):
        a, b = self.open(kind, Sqlite)
        a.sql("INSERT INTO t VALUES (1, 1, 'old'), (2, 1, 'old')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1old 2.1old")
        a.sql("ALTER TABLE t RENAME TO old")
        self.wait_for("is renamed to", "config", "history")
        a.sql(f"{create()}; INSERT INTO t VALUES (1, 1, 'new')")
        self.expect(b, "1.1new")

    def publish(self, sides):
        """Replicates t to b and, unless that is bidirectional, to Redis."""
        bus = Consumer(self)
        self.definition = (
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n"
            f"  b: {self.b.connection()}\n  r: {bus.connection()}\nsyncs:\n"
            f"  s: {{ {sides}, tables: [t] }}\n")
        if sides == ONE_WAY:
            self.definition += "  e: { from: a, to: r, tables: [t] }\n"
        self.a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.cluster.apply(self.definition)
        self.expect(self.b, "1.1a")
        wait_until(lambda: sides == TWO_WAY or bus.events("t"))
        return bus

    def swap_and_keep(self, kind, is_slow=False, schema="", sides=TWO_WAY):
        a, b = self.open(kind)
        bus = self.publish(sides)
        new, t = f"{schema}fresh", f"{schema}t"
        a.sql(create(new))
        if schema:
            a.sql(f"CREATE ROLE synod; ALTER TABLE {new} OWNER TO synod")
        a.sql(f"INSERT INTO {new} VALUES (1, 1, 'a'), (2, 1, 'b')")
        first = "ALTER TABLE t RENAME TO old"
        second = f"ALTER TABLE {new} RENAME TO t"
        if is_slow:
            a.sql(first)
            self.wait_for("is renamed to", "config", "history")
            a.sql(second)
        else:
            a.sql("RENAME TABLE t TO old, fresh TO t" if kind is Mariadb else
                  f"BEGIN; {first}; {second}; COMMIT")
        a.sql(f"INSERT INTO {t} VALUES (3, 1, 'c')")
        self.expect(b, "1.1a 2.1b 3.1c")
        wait_until(lambda: self.cluster.apply(self.definition) or True)
        a.sql("INSERT INTO old VALUES (9, 1, 'x')")
        db, name = (b, "t") if sides == TWO_WAY else (a, t)
        db.sql(f"INSERT INTO {name} VALUES (4, 1, 'd')")
        a.sql(f"DELETE FROM {t} WHERE id = 1")
        self.expect(a, "2.1b 3.1c 4.1d", t)
        self.expect(b, "2.1b 3.1c 4.1d")
        if sides == ONE_WAY:
            self.wait_equal(lambda: bus.rows("t"), list(zip("234", "bcd")))
        self.expect(a, "1.1a 9.1x", "old")

    def swap_and_keep_slowly(self, kind):
        self.swap_and_keep(kind, is_slow=True)
        self.assertNotIn("acknowledge", self.cluster.run("status").stdout)

    def paused_swap_keeps_other_writes(self, kind):
        a, b = self.open(kind, Sqlite)
        self.sync(f"{TWO_WAY}, tables: [t]")
        b.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.expect(a, "1.1a")
        self.cluster.ctl("sync", "pause", "s", "--table", "t", "--yes")
        a.sql(f"{create('fresh')}; INSERT INTO fresh SELECT * FROM t;"
              "ALTER TABLE t RENAME TO old")
        self.wait_for("t is renamed to", "config", "history")
        b.sql("UPDATE t SET v = 'b'; INSERT INTO t VALUES (2, 1, 'c')")
        a.sql("ALTER TABLE fresh RENAME TO t; INSERT INTO t VALUES (3, 1, 'd')")
        self.wait_for("healing", "gap", "list")
        self.cluster.ctl("sync", "resume", "s", "--table", "t")
        wait_until(lambda: "gap_healed" in self.cluster.logs())
        for db in (a, b):
            self.expect(db, "1.1b 2.1c 3.1d")

    def first_event_after_rename(self, kind):
        a, _ = self.open(kind, Sqlite)
        bus = self.publish(ONE_WAY)
        a.sql("ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (2, 1, 'b')")
        wait_until(lambda: ("2", "b") in bus.rows("t") + bus.rows("u"))
        self.assertEqual(bus.rows("t"), [("1", "a")])

    def rename_keeps_rules(self, kind):
        a, b = self.open(kind)
        for db in (a, b):
            db.sql("CREATE TABLE secret (code int PRIMARY KEY, word text)")
        a.sql("INSERT INTO secret VALUES (1, 'x')")
        self.sync(f"{ONE_WAY}, tables: [{{ table: t, except: [v] }}, '*'], "
                  f"except: [secret]{NO_LOAD}")
        for db in (a, b):
            db.sql("ALTER TABLE t RENAME TO u; ALTER TABLE secret RENAME TO vault")
        a.sql("INSERT INTO u VALUES (1, 1, 'hidden')")
        self.expect(b, "1.1", "u")
        a.sql(f"{create('late')}; INSERT INTO late VALUES (1, 1, 'first')")
        b.sql(create("late"))
        # It fails if Synod revises the definition at the same moment.
        wait_until(lambda: self.cluster.apply(self.definition) or True)
        self.expect(b, "1.1first", "late")
        self.wait_for("the excluded table", "status")
        a.sql("INSERT INTO vault VALUES (2, 'y'); INSERT INTO u VALUES (2, 1, 'hidden')")
        self.expect(b, "1.1 2.1", "u")
        self.assertEqual(b.sql("SELECT * FROM vault"), [])

    def archive_stays_out(self, kind):
        a, b = self.open(kind)
        a.sql("INSERT INTO t VALUES (1, 1, 'hidden')")
        b.sql(create("archive"))
        self.sync(f"{ONE_WAY}, tables: [{{ table: t, except: [v] }}, '*']")
        self.expect(b, "1.1")
        a.sql(f"ALTER TABLE t RENAME TO archive; {create()}; INSERT INTO t VALUES (2, 1, 'hidden')")
        self.wait_for("the masked or filtered table", "status")
        wait_until(lambda: self.cluster.apply(self.definition) or True)
        a.sql("INSERT INTO t VALUES (3, 1, 'hidden')")
        self.expect(b, "2.1 3.1")
        self.assertEqual(b.sql("SELECT * FROM archive"), [])

    def key_one_way(self, kind):
        a, b = self.open(kind)
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1a 2.1b")
        # The source goes first, to a wider key.
        a.sql("UPDATE t SET v = 'c' WHERE id = 1")
        self.set_key(a, "id, tenant")
        a.sql("INSERT INTO t VALUES (2, 2, 'd'), (2, 3, 'e'); DELETE FROM t WHERE tenant = 3")
        self.wait_for("replicated key (id, tenant)", "status")
        self.assertEqual(b.sql("SELECT v FROM t WHERE id = 2")[0][0], "b")
        self.set_key(b, "id, tenant")
        self.expect(b, "1.1c 2.1b 2.2d")
        a.sql("DELETE FROM t WHERE id = 1")
        self.expect(b, "2.1b 2.2d")
        # The target goes first, to a narrower key, with changes waiting.
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.set_key(b, "tenant")
        a.sql("UPDATE t SET v = 'f' WHERE tenant = 1; INSERT INTO t VALUES (3, 3, 'g')")
        self.cluster.ctl("sync", "resume", "s")
        self.set_key(a, "tenant")
        a.sql("UPDATE t SET id = 4 WHERE tenant = 3; DELETE FROM t WHERE tenant = 2")
        self.expect(b, "2.1f 4.3g")
        self.assertEqual(self.cluster.dead_letters(), [])
        if kind is not Sqlite:  # It changes a key by replacing the table.
            self.assert_not_resynchronized()

    def key_side_by_side(self, kind, setup=None):
        a, b = self.open(kind)
        for db in (a, b) if setup else ():
            db.sql(setup)
        self.sync(f"{TWO_WAY}, tables: [t]")
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b'), (3, 1, 'c')")
        self.expect(b, "1.1a 2.1b 3.1c")
        self.set_key(a, "id, tenant")
        a.sql("INSERT INTO t VALUES (1, 2, 'd')")
        self.wait_for("is now (id, tenant)", "config", "history")
        if kind is Sqlite:  # Its old triggers do not record the new key.
            wait_until(lambda: b.sql(
                "SELECT 1 FROM sqlite_schema WHERE name GLOB '_synod_*_t2_*'"))
        held = "replicated key (id, tenant)"
        # The default replica identity logs only the old key, so b's delete
        # pauses the table until b has migrated, and status shows no hold.
        pauses = kind is Postgres and setup != FULL
        if pauses:  # The tasks of b must have the new key before the delete.
            self.wait_for(held, "status")
        a.sql("INSERT INTO t VALUES (2, 2, 'e'); UPDATE t SET v = 'f' WHERE id = 3")
        b.sql("DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (4, 1, 'g');"
              "UPDATE t SET v = 'h' WHERE id = 1")
        self.wait_for("tenant is missing from the change; set REPLICA IDENTITY FULL;"
                      if pauses else held, "status")
        self.set_key(b, "id, tenant")
        b.sql("INSERT INTO t VALUES (4, 2, 'i')")
        for db in (a, b):
            self.expect(db, "1.1h 1.2d 2.2e 3.1f 4.1g 4.2i")
        self.wait_equal(self.cluster.dead_letters, [])

    def key_with_new_column(self, kind):
        a, b = self.open(kind)
        a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1a")
        add = "ALTER TABLE t ADD region int NOT NULL DEFAULT 0"
        a.sql(f"{add}; UPDATE t SET region = 7")
        self.set_key(a, "region, id")
        a.sql("INSERT INTO t VALUES (1, 2, 'b', 8)")
        self.wait_for("is now (id, region)", "config", "history")
        b.sql(add)
        self.set_key(b, "region, id")
        rows = "SELECT * FROM t ORDER BY region"
        self.wait_equal(lambda: b.sql(rows), a.sql(rows))

    def keys_in_a_backlog(self, kind):
        a, b = self.open(kind)
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'b')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1a 2.2b")
        self.cluster.kill("n1")
        a.sql("UPDATE t SET tenant = 3 WHERE id = 1")
        self.set_key(a, "id, tenant")
        a.sql("INSERT INTO t VALUES (2, 4, 'c'), (2, 5, 'd'); DELETE FROM t WHERE tenant = 2")
        for db in (a, b):
            self.set_key(db, "tenant")
        a.sql("UPDATE t SET id = 6 WHERE tenant = 5")
        self.cluster.start("n1")
        self.expect(b, "1.3a 2.4c 6.5d")
        self.wait_for("is now (tenant)", "config", "history")
        self.assertNotIn("reload", self.cluster.plan(self.definition).stdout)

    def key_in_two_steps(self, kind, drop):
        a, b = self.open(kind)
        self.sync(f"{ONE_WAY}, tables: [t]")
        a.sql(f"ALTER TABLE t DROP {drop}; INSERT INTO t VALUES (1, 1, 'a'), (1, 2, 'b')")
        wait_until(lambda: b.sql("SELECT * FROM t") or "paused" in self.cluster.run("status").stdout)
        a.sql("ALTER TABLE t ADD PRIMARY KEY (id, tenant)")
        self.set_key(b, "id, tenant")
        self.expect(b, "1.1a 1.2b")

    def key_under_writers(self, kind, setup="SELECT 1"):
        a, b = self.open(kind)
        for db in (a, b):
            db.sql(setup)
        self.sync(f"{TWO_WAY}, tables: [t]")
        rows, numbers = set(), itertools.count()

        def write():
            for db in (a, b) * 5:
                n = next(numbers)
                db.sql(f"INSERT INTO t VALUES ({n}, 1, '')")
                rows.add(n)
                if n >= 20 and self.random.random() < 0.5:
                    db.sql(f"DELETE FROM t WHERE id = {n - 20}")
                    rows.remove(n - 20)
            return self.cluster.logs()

        wait_until(lambda: write() and len(rows) > 50)
        self.set_key(a, "id, tenant")
        wait_until(lambda: write() and "replicated key" in self.cluster.run("status").stdout)
        self.set_key(b, "id, tenant")
        wait_until(lambda: write() and "replicated key" not in self.cluster.run("status").stdout)
        for db in (a, b):
            self.expect(db, " ".join(f"{n}.1" for n in sorted(rows)))
        self.assert_not_resynchronized()

    def late_return(self, kind):
        a, b = self.open(kind, Sqlite)
        self.sync(f"{ONE_WAY}, tables: [t]{NO_LOAD}")
        a.sql("DROP TABLE t")
        self.wait_for("no longer exists", "status")
        a.sql("CREATE TABLE t (extra int, id int PRIMARY KEY, tenant int NOT NULL);"
              "INSERT INTO t VALUES (0, 1, 1)")
        self.expect(b, "1.1")

    def test_short_key_with_holds(self):
        a, b = self.open(Postgres)
        a.sql("INSERT INTO t VALUES (1, 1, 'b'), (2, 1, 'b'), (3, 1, 'x'), (4, 1, 'x')")
        self.sync(f"{ONE_WAY}, tables: [{{ table: t, holds: {{ b: v = 'b' }} }}]")
        self.expect(b, "1.1b 2.1b")
        for db in (b, a):
            self.set_key(db, "id, tenant")
        a.sql("UPDATE t SET v = 'x' WHERE id = 1; UPDATE t SET v = 'b' WHERE id = 3;"
              "DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (4, 2, 'b'), (3, 2, 'x')")
        self.expect(b, "3.1b 4.2b")
        self.assert_not_resynchronized()

    def test_key_with_a_share(self):
        on, off = ([n for n in range(20) if is_on == (
            int(hashlib.sha256(str(n).encode()).hexdigest()[:8], 16) % 100 < 50)]
            for is_on in (True, False))
        a, b = self.open(Postgres)
        a.sql(f"INSERT INTO t VALUES ({on[0]}, {on[0]}, 'a')")
        self.sync(f"{ONE_WAY}, tables: [t], flags: {{ t: 50% }}")
        self.expect(b, f"{on[0]}.{on[0]}a")
        for db in (b, a):
            self.set_key(db, "id, tenant")
        a.sql(f"INSERT INTO t VALUES ({off[0]}, {on[1]}, 'b'); DELETE FROM t WHERE v = 'a'")
        self.expect(b, "")
        self.assert_not_resynchronized()
        # Another first column moves rows to other buckets.
        for db in (b, a):
            self.set_key(db, "tenant")
        a.sql(f"INSERT INTO t VALUES (98, {off[0]}, 'c'), (99, {on[0]}, 'd')")
        self.wait_for("affects a flag", "schema", "pending")
        self.expect(b, "")
        change = self.cluster.ctl("schema", "pending")["result"][0]["id"]
        self.cluster.ctl("schema", "approve", str(change), "--yes")
        self.expect(b, f"{off[0]}.{on[1]}b 99.{on[0]}d")

    def test_key_with_a_field_that_is_off(self):
        a, b = self.open(Postgres)
        b.sql("ALTER TABLE t ALTER tenant SET DEFAULT 0")
        a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.sync(f"{ONE_WAY}, tables: [t], flags: {{ t.tenant: off, t.v: off }}")
        self.expect(b, "1.0")
        for db in (b, a):
            self.set_key(db, "id, tenant")
        a.sql("INSERT INTO t VALUES (1, 2, 'b')")
        self.wait_for("affects a flag", "schema", "pending")
        self.expect(b, "1.0")
        self.cluster.apply(self.definition.replace("t.tenant: off, ", ""))
        self.expect(b, "1.1 1.2")

    def test_key_hides_a_conflict(self):
        a, b = self.open(Postgres)
        for db in (a, b):
            db.sql(FULL)
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'b')")
        self.sync(f"{TWO_WAY}, tables: [t]")
        self.expect(b, "1.1a 2.2b")

        def capture(db, statement, mark):
            db.sql(f"{statement}; INSERT INTO t VALUES ({mark}, {mark}, 'mark{mark}')")
            self.wait_for(f"mark{mark}", "log", "rows", "-n", "100")
            return "in flight when the key changed" in self.cluster.run("status").stdout
        self.cluster.ctl("sync", "pause", "s", "--table", "t", "--yes")
        capture(b, "UPDATE t SET v = 'c' WHERE id = 1", 3)
        self.set_key(a, "tenant")
        self.wait_for("is now (tenant)", "config", "history")
        self.assertFalse(capture(a, "DELETE FROM t WHERE id = 2", 4))
        a.sql("DELETE FROM t WHERE id = 1")
        self.wait_for("in flight when the key changed", "status")

    def test_keys_in_a_backlog_with_old_rows(self):
        a, b = self.open(Postgres)
        a.sql(FULL)
        self.sync(f"{ONE_WAY}, tables: [t]")
        a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.expect(b, "1.1a")
        self.cluster.kill("n1")
        a.sql("UPDATE t SET tenant = 2")
        for db in (a, b):
            self.set_key(db, "id, tenant")
        a.sql("INSERT INTO t VALUES (1, 3, 'b')")
        self.cluster.start("n1")
        self.expect(b, "1.2a 1.3b")

    def test_key_that_no_log_shows(self):
        a, b = self.open(Postgres)
        a.sql(f"{FULL}; INSERT INTO t VALUES (1, 1, 'a')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1a")
        self.cluster.kill("n1")
        self.set_key(a, "id, tenant")
        a.sql("INSERT INTO t VALUES (1, 2, 'b'), (1, 3, 'c')")
        for db in (a, b):
            self.set_key(db, "tenant")
        self.cluster.start("n1")
        self.expect(b, "1.1a 1.2b 1.3c")

    def test_key_in_two_steps_postgres(self):
        self.key_in_two_steps(Postgres, "CONSTRAINT t_pkey")

    def test_key_in_two_steps_mariadb(self):
        self.key_in_two_steps(Mariadb, "PRIMARY KEY")

    def test_key_under_writers_postgres(self):
        self.key_under_writers(Postgres, FULL)

    def test_key_under_writers_mariadb(self):
        self.key_under_writers(Mariadb)

    def test_key_with_new_column_postgres(self):
        self.key_with_new_column(Postgres)

    def test_key_with_new_column_mariadb(self):
        self.key_with_new_column(Mariadb)

    def test_short_key_side_by_side_with_old_rows(self):
        self.key_side_by_side(Postgres, FULL)

    def test_schema_pause_holds_a_new_name_and_a_new_key(self):
        a, b = self.open(Postgres)
        self.sync(f"{ONE_WAY}, tables: [t], schema: pause")

        def approve(rows):
            pending = wait_until(lambda: self.cluster.ctl("schema", "pending")["result"])
            self.cluster.ctl("schema", "approve", pending[0]["id"], "--yes")
            self.expect(b, rows)

        for db in (b, a):
            self.set_key(db, "id, tenant")
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (1, 2, 'b')")
        self.wait_for("is now (id, tenant)", "config", "history")
        self.expect(b, "")
        approve("1.1a 1.2b")
        a.sql("ALTER TABLE t RENAME TO u")
        self.wait_for("is renamed to", "config", "history")
        a.sql("DELETE FROM u WHERE tenant = 1")
        approve("1.2b")

    def test_key_changes_right_after_the_start(self):
        a, b = self.open(Postgres)
        a.sql(FULL)
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.cluster.kill("n1")
        for db in (a, b):
            self.set_key(db, "id, tenant")
        self.cluster.start("n1")
        self.wait_for("is now (id, tenant)", "config", "history")

    def test_key_column_is_dropped_first(self):
        a, b = self.open(Mariadb)
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 2, 'b')")
        self.sync(f"{ONE_WAY}, tables: [t]")
        self.expect(b, "1.1a 2.2b")
        for db in (a, b):
            db.sql("ALTER TABLE t DROP id; ALTER TABLE t ADD PRIMARY KEY (tenant)")
        a.sql("DELETE FROM t WHERE tenant = 1; INSERT INTO t VALUES (3, 'c')")
        rows = "SELECT * FROM t ORDER BY tenant"
        self.wait_equal(lambda: b.sql(rows), a.sql(rows))
        wait_until(lambda: "held for" not in self.cluster.run("status").stdout)
        self.assert_not_resynchronized()

    def test_short_copy_in_synods_schema(self):
        self.swap_and_keep(Postgres, schema="synod.")
        self.a.sql("ALTER TABLE synod.t SET SCHEMA public")
        self.a.sql("DELETE FROM t WHERE id = 2")
        self.b.sql("DELETE FROM t WHERE id = 3")
        for db in (self.a, self.b):
            self.expect(db, "4.1d")

    def test_late_copy_in_synods_schema(self):
        self.swap_and_keep(Postgres, True, "synod.", ONE_WAY)

    def test_older_table_in_synods_schema_replaces_nothing(self):
        a, b = self.open(Postgres)
        self.publish(ONE_WAY)
        a.sql(f"{create('synod.t')}; CREATE ROLE synod;"
              "ALTER TABLE synod.t OWNER TO synod")
        a.sql("ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (2, 1, 'b')")
        self.wait_for("is renamed to public.u", "config", "history")
        self.expect(b, "1.1a 2.1b")
        self.assert_not_resynchronized()

    def test_swap_without_load_deletes_only_indexed_rows(self):
        a, b = self.open(Postgres)
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')")
        b.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b'), (8, 1, 'own')")
        (self.dir / "lake").mkdir()
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
            f"  lake: {{ type: files, path: {self.dir}/lake, every: 1s }}\n"
            f"syncs:\n  s: {{ from: a, to: [b, lake], tables: [t]{NO_LOAD} }}\n")
        a.sql("INSERT INTO t VALUES (3, 1, 'c'), (9, 1, 'd'); DELETE FROM t WHERE id = 9;"
              "INSERT INTO t VALUES (4, 1, 'e')")
        self.expect(b, "1.1a 2.1b 3.1c 4.1e 8.1own")
        b.sql("INSERT INTO t VALUES (9, 1, 'own')")
        self.wait_for('"complete"', "sync", "show", "s")
        a.sql(f"BEGIN; {create('fresh')}; INSERT INTO fresh SELECT * FROM t WHERE id IN (1, 4);"
              "DROP TABLE t; ALTER TABLE fresh RENAME TO t; COMMIT")
        wait_until(lambda: "gap_healed" in self.cluster.logs())
        a.sql("INSERT INTO t VALUES (5, 1, 'f')")
        self.expect(b, "1.1a 4.1e 5.1f 8.1own 9.1own")
        self.wait_for("deletes may have been missed", "status")

    def test_status_names_only_the_table_that_is_resynchronized(self):
        a, b = self.open(Postgres)
        for db in a, b:
            db.sql(create("u"))
        self.sync(f"{ONE_WAY}, tables: [t, u]")
        a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.expect(b, "1.1a")
        # The comparison waits for the replica, which has to hold the table.
        b.sql("ALTER TABLE t ALTER v TYPE int USING 0")
        a.sql("UPDATE t SET v = 'b'")
        wait_until(lambda: "table_held" in self.cluster.run("events").stdout)
        self.swap(a)
        self.wait_for("waits for a resynchronization of this source", "status")
        self.assertNotRegex(self.cluster.run("status").stdout,
                            r"public\.u .*the table is being resynchronized")

    def test_swap_resynchronizes_no_other_table(self):
        a, b = self.open(Mariadb, Sqlite)
        for db in (a, b):
            db.sql(create("other"))
        a.sql("INSERT INTO t VALUES (1, 1, 'a')")
        self.sync(f"{ONE_WAY}, tables: [t, other]")
        self.expect(b, "1.1a")
        self.swap(a, more=", extra int")
        wait_until(lambda: "gap_healed" in self.cluster.logs())
        self.assertIn("resynchronized the 1 table", self.cluster.logs())

    def test_pattern_skips_working_copies(self):
        for db in self.open(Mariadb):
            for name in ("_t_gho", "_t_new", "_other_new"):
                db.sql(create(name))
        self.sync(f"{ONE_WAY}, tables: all")
        for name in ("_t_gho", "_t_new", "_other_new"):
            self.a.sql(f"INSERT INTO {name} VALUES (1, 1, 'a')")
        self.expect(self.b, "1.1a", "_other_new")
        self.assertEqual(self.b.sql("SELECT * FROM _t_gho UNION SELECT * FROM _t_new"), [])

    def test_swap_in_a_publication_of_all_tables(self):
        a, b = self.open(Postgres, Sqlite)
        a.sql("CREATE SCHEMA synod; CREATE TABLE synod.checkpoint (cluster text, "
              "task bigint, epoch bigint NOT NULL, applied_index bigint NOT NULL, "
              "mark bytea, PRIMARY KEY (cluster, task))")
        a.sql("CREATE PUBLICATION everything FOR ALL TABLES "
              "WITH (publish_via_partition_root)")
        self.sync(f"{ONE_WAY}, tables: [t]{NO_LOAD}", publication="everything")
        a.sql("INSERT INTO t VALUES (1, 1, 'a'), (2, 1, 'b')")
        self.expect(b, "1.1a 2.1b")
        self.swap(a)
        a.sql("DELETE FROM t WHERE id = 1")
        wait_until(lambda: "gap_healed" in self.cluster.logs())
        self.expect(b, "2.1b")
        self.assertNotIn("restored or replaced", self.cluster.logs())


# Each scenario, with the database on which it is one of the short cases.
for scenario, short in [
        (Tables.swap_without_load, Mariadb), (Tables.empty_table_is_refilled, Mariadb),
        (Tables.rename_side_by_side, Sqlite), (Tables.slow_swap, Sqlite),
        (Tables.rename_keeps_rules, Sqlite), (Tables.key_one_way, Postgres),
        (Tables.key_side_by_side, None), (Tables.keys_in_a_backlog, None),
        (Tables.swap_and_keep, None), (Tables.swap_and_keep_slowly, None),
        (Tables.paused_swap_keeps_other_writes, None),
        (Tables.archive_stays_out, None),
        (Tables.first_event_after_rename, Postgres),
        (Tables.late_return, None)]:
    for database in (Postgres, Mariadb, Sqlite):
        setattr(Tables, f"test_{'short_' * (database is short)}{scenario.__name__}_"
                f"{database.__name__.lower()}",
                lambda self, run=scenario, kind=database: run(self, kind))


class Topics(KafkaStory):
    def test_kafka_gets_the_key_and_topic_of_each_change(self):
        db = Postgres(self).database("a")
        db.sql(create())
        cluster = Cluster(self)
        definition = (
            f"synod: 1\nconnections:\n  a: {db.connection()}\n"
            f"  b: {{ type: kafka, brokers: '{self.broker.brokers}', prefix: shop }}\n"
            f"syncs:\n  s: {{ {ONE_WAY}, tables: [{{ table: t, except: [v] }}]{NO_LOAD} }}\n")
        cluster.apply(definition)
        db.sql("INSERT INTO t VALUES (1, 1, 'a')")
        db.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, tenant)")
        db.sql("INSERT INTO t VALUES (1, 2, 'b')")
        keys = [json.loads(r.key) for r in self.broker.wait_records(2, "shop.public.t")]
        self.assertCountEqual([key.get("payload", key) for key in keys],
                              [{"id": 1}, {"id": 1, "tenant": 2}])
        db.sql("ALTER TABLE t RENAME TO u")
        wait_until(lambda: "is renamed to" in cluster.logs())
        cluster.apply(definition)
        db.sql("INSERT INTO u VALUES (2, 1, 'hidden')")
        self.assertNotIn(b"hidden", self.broker.wait_records(1, "shop.public.u")[0].value)


if __name__ == "__main__":
    main()
