"""Rows that a load or a resynchronization replaces are journaled, and
`reconcile undo` puts them back."""

import itertools

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.mongodb import Mongodb

SCHEMA = """
CREATE TABLE customer (id integer PRIMARY KEY, email varchar(40) NOT NULL UNIQUE);
CREATE TABLE invoice (id integer PRIMARY KEY, customer_id integer NOT NULL,
  amount integer NOT NULL,
  FOREIGN KEY (customer_id) REFERENCES customer (id) ON DELETE CASCADE)
"""
# A column and tables that only the target has.
OWN_SCHEMA = """
ALTER TABLE customer ADD COLUMN remark varchar(20);
CREATE TABLE note (id integer PRIMARY KEY, invoice_id integer, body varchar(20),
  FOREIGN KEY (invoice_id) REFERENCES invoice (id) ON DELETE CASCADE);
CREATE TABLE tag (note_id integer,
  FOREIGN KEY (note_id) REFERENCES note (id) ON DELETE CASCADE);
CREATE TABLE ticket (id integer PRIMARY KEY, customer_id integer,
  FOREIGN KEY (customer_id) REFERENCES customer (id) ON DELETE SET NULL)
"""
SYNCED = ["SELECT id, email FROM customer", "SELECT * FROM invoice"]
ALL = [f"SELECT * FROM {t}" for t in ("customer", "invoice", "note", "tag", "ticket")]
TABLES = "tables: [customer, invoice]"
FORWARD = f"from: src, to: dst, {TABLES}"


def rows(db, queries=SYNCED):
    return [sorted(db.sql(query), key=str) for query in queries]


def fill(db, word, ids):
    db.sql("INSERT INTO customer (id, email) VALUES " +
           ",".join(f"({i}, '{word}{i}')" for i in ids))
    db.sql("INSERT INTO invoice VALUES " +
           ",".join(f"({i}, {i}, {len(word)})" for i in ids))


def stamp_invoices(db, kind, is_guarded):
    """Creates or replaces triggers that add 100 to each amount that is written."""
    guard = {Postgres: "current_setting('application_name') NOT LIKE 'synod:%'",
             Mariadb: "@@skip_replication = 0",
             Sqlite: "NOT EXISTS (SELECT 1 FROM _synod_state WHERE applying <> '')",
             }[kind] if is_guarded else "true"
    for event in "INSERT", "UPDATE":
        db.sql({
            Postgres: f"""CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql
                AS 'BEGIN new.amount = new.amount + 100; RETURN new; END';
                CREATE OR REPLACE TRIGGER on_{event} BEFORE {event} ON invoice FOR EACH ROW
                WHEN ({guard}) EXECUTE FUNCTION stamp()""",
            Mariadb: f"""CREATE OR REPLACE TRIGGER on_{event} BEFORE {event} ON invoice
                FOR EACH ROW SET new.amount = new.amount + IF({guard}, 100, 0)""",
            Sqlite: f"""DROP TRIGGER IF EXISTS on_{event};
                CREATE TRIGGER on_{event} AFTER {event} ON invoice WHEN {guard}
                BEGIN UPDATE invoice SET amount = amount + 100 WHERE id = new.id; END""",
        }[kind])


class Overwrites(Story):
    def start(self, source, target, schema=SCHEMA):
        servers = {kind: kind(self) for kind in {source, target} - {Sqlite}}
        self.src, self.dst = (
            Sqlite(self, name) if kind is Sqlite else servers[kind].database(name)
            for kind, name in ((source, "src"), (target, "dst")))
        self.src.sql(schema)
        self.dst.sql(schema)
        self.cluster = Cluster(self)

    def define(self, sync, wait=True):
        self.cluster.apply(f"""
synod: 1
connections:
  src: {self.src.connection()}
  dst: {self.dst.connection()}
""" + (f"syncs: {{ s: {{ {sync} }} }}" if sync else ""), "--prune", wait=wait and bool(sync))

    def journal(self, *args):
        return self.cluster.ctl("reconcile", "journal", *args)["result"]

    def counts(self):
        return [(e["kind"], e["inserted"], e["updated"], e["deleted"]) for e in self.journal()]

    def undo(self, *flags, code=0):
        entry = [e for e in self.journal() if e["kind"] != "undo"][-1]
        done = self.cluster.run("reconcile", "undo", str(entry["id"]), "--yes", *flags)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def wait_arrival(self, queries=SYNCED):
        wait_until(lambda: all(set(ours) <= set(theirs) for ours, theirs in zip(
            rows(self.src, queries), rows(self.dst, queries))), "the source's rows")

    def wait_same(self, queries=SYNCED):
        self.wait_equal(lambda: rows(self.dst, queries), rows(self.src, queries))

    def mix_up(self, source, target):
        """Loads test rows over real ones, and returns the real ones."""
        self.start(source, target)
        fill(self.src, "testing", [*range(1, 21), 900])
        fill(self.src, "real", range(21, 31))
        fill(self.dst, "real", range(1, 101))
        real = rows(self.dst)
        self.define(FORWARD)
        self.wait_arrival()
        self.assertEqual(self.counts(), [("load", 2, 40, 0)])
        return real

    def test_short_undo_after_removal(self):
        real = self.mix_up(Postgres, Postgres)
        fill(self.src, "streamed", [31])
        self.src.sql("UPDATE invoice SET amount = 0 WHERE id = 1")
        self.wait_arrival()
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        fill(self.src, "verified", [32])
        self.wait_arrival()
        self.define(None)
        self.cluster.restart("n1")
        self.cluster.wait_ready()
        entry, = self.journal()
        self.assertEqual(entry["sync"], "s")
        self.assertIn("real32", str(self.journal(str(entry["id"]))))
        self.undo()
        self.assertEqual(rows(self.dst), real)

    def test_undo_after_reversal(self):
        real = self.mix_up(Postgres, Mariadb)
        self.define(f"from: dst, to: src, {TABLES}")
        path = self.dir / "definition.yaml"
        path.write_text(path.read_text().replace("from: dst, to: src", "from: src, to: dst"))
        self.assertIn("src -> dst (was dst -> src)",
                      self.cluster.run("config", "plan", "-f", path).stdout)
        self.wait_equal(lambda: rows(self.src), rows(self.dst))
        self.cluster.ctl("reconcile", "undo", str(self.journal()[0]["id"]), "--yes")
        self.assertEqual(rows(self.dst), real)
        self.wait_equal(lambda: rows(self.src), real)

    def test_undo_after_the_name_moved_to_another_file(self):
        real, damaged = self.mix_up(Sqlite, Sqlite), self.dst
        self.define(None)
        self.dst = Sqlite(self, "intended")
        self.dst.sql(SCHEMA)
        self.define(FORWARD)
        self.wait_same()
        self.undo()
        self.assertEqual((rows(damaged), rows(self.dst)), (real, rows(self.src)))

    def test_short_undo_after_the_database_moved(self):
        real, old = self.mix_up(Sqlite, Sqlite), self.dst
        self.cluster.ctl("sync", "pause", "s", "--yes")
        stale = rows(old)
        old.sql(f"VACUUM INTO '{self.dir}/moved.db'")
        self.dst = Sqlite(self, "moved")
        self.define(FORWARD, wait=False)
        self.assertRegex(self.undo(code=4), "dst.db.*--to dst")
        self.assertIn("belong to connection dst", self.undo("--to", "src", code=2))
        self.assertIn("moved.db", self.undo("--to", "dst"))
        self.assertEqual((rows(self.dst), rows(old)), (real, stale))

    def test_undo_after_the_address_was_corrected(self):
        real, damaged = self.mix_up(Sqlite, Sqlite), self.dst
        self.cluster.run("reconcile", "run", "s")
        self.dst = Sqlite(self, "intended")
        self.dst.sql(SCHEMA)
        self.define(FORWARD)
        self.wait_same()
        self.cluster.ctl("reconcile", "undo", str(self.journal()[0]["id"]), "--yes")
        self.assertEqual((rows(damaged), rows(self.dst)), (real, rows(self.src)))

    def test_short_undo_keeps_later_writes(self):
        real = self.mix_up(Sqlite, Sqlite)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.dst.sql("UPDATE customer SET email = 'later' WHERE id = 3")
        self.undo(code=4)
        self.assertEqual(set(rows(self.dst)[0]) - set(real[0]), {("3", "later")})
        self.undo("--force")
        self.assertEqual(rows(self.dst), real)
        self.assertIn("later", str(self.journal(str(self.journal()[-1]["id"]))))

    def test_short_backlog_is_not_journaled(self):
        self.start(Sqlite, Sqlite)
        fill(self.src, "testing", [1])
        fill(self.dst, "real", [1])
        self.define(FORWARD + ", reconcile: off")
        self.wait_same()
        ids = itertools.count(2)

        def insert_unjournaled():
            before = self.counts()
            fill(self.src, "new", [next(ids)])
            self.wait_same()
            return self.counts() == before

        wait_until(lambda: insert_unjournaled() and insert_unjournaled(), "the end of the load")
        counts = self.counts()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.src.sql("UPDATE invoice SET amount = 77")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_same()
        self.assertEqual(self.counts(), counts)

    def cut_over(self, target):
        self.start(Sqlite, target)
        self.dst.sql(OWN_SCHEMA)
        fill(self.src, "c", range(1, 11))
        fill(self.dst, "c", range(1, 41))
        self.dst.sql("""
            UPDATE customer SET remark = 'private';
            UPDATE customer SET email = 'x' WHERE id = 1;
            UPDATE customer SET email = 'c1' WHERE id = 2;
            UPDATE customer SET email = 'c2' WHERE id = 1;
            INSERT INTO note VALUES (1, 1, 'stays'), (2, 30, 'goes');
            INSERT INTO tag VALUES (1), (2), (2);
            INSERT INTO ticket VALUES (1, 1), (2, 30)""")
        old = rows(self.dst, ALL)
        self.define(FORWARD + ", mode: shadow")
        self.define(FORWARD + ", mode: live")
        self.wait_same()
        self.assertEqual(self.dst.sql("SELECT * FROM tag"), [("1",)])
        self.assertEqual([c[1:] for c in self.counts()], [(0, 3, 63)])
        self.assertNotRegex(str(self.journal(str(self.journal()[0]["id"]))), "private|goes")
        self.define(FORWARD + ", mode: shadow")
        self.undo()
        self.assertEqual(rows(self.dst, ALL), old)

    def test_cascades_postgres(self):
        self.cut_over(Postgres)

    def test_cascades_mariadb(self):
        self.cut_over(Mariadb)

    def test_short_cascades_sqlite(self):
        self.cut_over(Sqlite)

    def refill(self, target, prepare):
        """The deletes are one transaction that is written in pieces."""
        self.start(Postgres, target)
        self.dst.sql(OWN_SCHEMA + ";CREATE INDEX i ON invoice (customer_id);"
                     "CREATE INDEX n ON note (invoice_id); CREATE INDEX t ON tag (note_id)")
        fill(self.src, "c", range(4500))
        self.dst.sql(prepare)
        self.define(FORWARD + ", refill: { wait: 0s }")
        self.wait_same()
        self.dst.sql("INSERT INTO note (id, invoice_id) VALUES (1, 7); INSERT INTO tag VALUES " +
                     ",".join(["(1)"] * 10001))
        old = rows(self.dst, ALL)
        self.src.sql("BEGIN; TRUNCATE customer, invoice;"
                     "INSERT INTO customer VALUES (1, 'c1'); COMMIT")
        self.wait_equal(lambda: self.dst.value("SELECT count(*) FROM customer"), "1")
        self.assertEqual(self.counts(), [("resync", 0, 0, 4499 + 4500 + 1 + 10001)])
        self.undo()
        self.assertTrue(rows(self.dst, ALL) == old)

    def test_refill_postgres(self):
        self.refill(Postgres, """CREATE TYPE mood AS ENUM ('good');
            ALTER TABLE note ADD mood mood DEFAULT 'good', ADD list int[] DEFAULT '{1}',
              ADD at timestamptz DEFAULT now(), ADD doc jsonb DEFAULT '[1]',
              ADD serial int GENERATED ALWAYS AS IDENTITY,
              ADD twice int GENERATED ALWAYS AS (id * 2) STORED""")

    def test_refill_sqlite(self):
        self.refill(Sqlite, "ALTER TABLE note ADD at DATETIME DEFAULT '2020-01-01'")

    def triggers(self, target):
        self.start(Sqlite, target)
        fill(self.src, "real", range(1, 601))
        fill(self.dst, "real", range(1, 601))
        self.src.sql("UPDATE invoice SET amount = 9 WHERE id IN (2, 600)")
        real = rows(self.dst)
        stamp_invoices(self.dst, target, False)
        self.define(FORWARD)
        stamped = "SELECT id FROM invoice WHERE amount > 100 ORDER BY id"
        wait_until(lambda: ("600",) in self.dst.sql(stamped), "the load")
        self.assertEqual(self.dst.sql(stamped), [("2",), ("600",)])
        self.assertRegex(self.undo(code=4), "(?s)differs in amount.*--force.*trigger")
        report = self.undo("--force", code=4)
        self.assertIn("changed by a trigger: differs in amount", report)
        stamp_invoices(self.dst, target, True)
        self.dst.sql("UPDATE invoice SET amount = 50 WHERE id = 600")
        self.undo(code=4)
        self.assertEqual(self.dst.sql(stamped), [("600",)])
        self.undo("--force")
        self.assertEqual(rows(self.dst), real)
        self.dst.sql("UPDATE invoice SET amount = 50 WHERE id = 7")
        self.assertEqual(self.dst.sql(stamped), [("7",)])

    def test_triggers_postgres(self):
        self.triggers(Postgres)

    def test_triggers_mariadb(self):
        self.triggers(Mariadb)

    def test_short_triggers_sqlite(self):
        self.triggers(Sqlite)

    def test_short_undo_reports_what_it_did(self):
        self.mix_up(Sqlite, Sqlite)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.dst.sql("UPDATE invoice SET id = 901 WHERE id = 900")
        report = self.undo(code=4)
        self.assertIn("other rows still reference it", report)
        self.assertNotIn("--force", report)
        self.assertEqual(self.counts()[-1], ("undo", 0, 40, 0))

    def test_short_force_journals_large_rows(self):
        real = self.mix_up(Sqlite, Sqlite)
        self.define(None)
        self.dst.sql("UPDATE customer SET email = 'later' || id || "
                     "hex(zeroblob(iif(id = 1, 2000000, 200000))) WHERE id <= 20")
        self.assertIn("too large to journal", self.undo("--force", code=4))
        self.assertEqual([row[0] for row in set(rows(self.dst)[0]) - set(real[0])], ["1"])
        written = self.journal(str(self.journal()[-1]["id"]))
        self.assertEqual(sum("later" in str(row["before"]) for row in written), 19)

    def test_mongodb(self):
        self.src, self.dst = Sqlite(self, "src"), Mongodb(self).database("dst")
        self.src.sql(SCHEMA)
        fill(self.src, "testing", [1, 3])
        real = [{"_id": 1, "email": "real1"}, {"_id": 2, "email": "real2"}]
        self.dst["customer"].insert_many(real)
        self.cluster = Cluster(self)
        self.define("from: src, to: dst, tables: [customer]")
        wait_until(lambda: self.dst["customer"].find_one(3), "the load")
        self.assertEqual(self.counts(), [("load", 1, 1, 0)])
        self.undo()
        self.assertEqual(list(self.dst["customer"].find().sort("_id")), real)
        self.define(None)
        done = self.cluster.run("reconcile", "undo", str(self.journal()[0]["id"]), "--yes")
        self.assertIn("that sync was removed", done.stdout + done.stderr)

    def test_kill_during_load(self):
        self.start(Postgres, Postgres)
        fill(self.src, "testing", range(6000))
        fill(self.dst, "real", range(6000))
        real = rows(self.dst)
        self.define(FORWARD, wait=False)
        for n in sorted(self.random.sample(range(1, 9000), 2)):
            wait_until(lambda: sum(c[2] for c in self.counts()) >= n, "journaled rows")
            self.cluster.restart("n1")
            self.cluster.wait_ready()
        self.wait_arrival()
        self.assertEqual(self.counts(), [("load", 0, 12000, 0)])
        self.undo()
        self.assertTrue(rows(self.dst) == real)

    def test_change_before_second_cut_over_ends(self):
        self.start(Sqlite, Sqlite)
        fill(self.src, "c", range(10))
        self.define(FORWARD)
        self.wait_same()
        self.define(FORWARD + ", mode: shadow")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.dst.sql("UPDATE invoice SET amount = 77 WHERE id = 4")
        self.define(FORWARD + ", mode: live", wait=False)
        self.src.sql("UPDATE invoice SET amount = 5 WHERE id = 4")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_same()
        self.assertEqual([c[1:] for c in self.counts()], [(0, 1, 0)])

    def test_authority(self):
        self.start(Sqlite, Postgres)
        fill(self.src, "testing", range(1, 6))
        fill(self.dst, "real", range(1, 11))
        real = rows(self.dst)
        self.define(f"between: [src, dst], {TABLES}, initial: {{ authority: src }}")
        wait_until(lambda: rows(self.src) == rows(self.dst), "equal sides")
        self.assertEqual(self.counts(), [("load", 0, 10, 0)])
        self.undo()
        self.wait_equal(lambda: (rows(self.src), rows(self.dst)), (real, real))

    def test_side_taken_for_restored(self):
        self.start(Sqlite, Sqlite)
        fill(self.src, "c", range(1, 11))
        self.define(f"between: [src, dst], {TABLES}")
        self.wait_same()
        self.cluster.ctl("reconcile", "run", "s")
        self.cluster.kill("n1")
        for kind in "trigger", "table":
            for name, in self.dst.sql(f"SELECT name FROM sqlite_master WHERE type = '{kind}' "
                                      "AND name LIKE '%synod%'"):
                self.dst.sql(f'DROP {kind} "{name}"')
        self.dst.sql("UPDATE invoice SET amount = 77 WHERE id < 4")
        newer = rows(self.dst)
        self.cluster.start("n1")
        self.wait_same()
        self.assertEqual(self.counts(), [("resync", 0, 3, 0)])
        self.cluster.run("reconcile", "run", "s")
        self.undo()
        self.wait_equal(lambda: (rows(self.src), rows(self.dst)), (newer, newer))

    def lose_position(self, statements):
        self.cluster.kill("n1")
        wait_until(lambda: self.src.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"))
        self.dst.sql(statements)
        self.cluster.start("n1")
        self.cluster.wait_ready()

    def test_table_without_key(self):
        visits = ["SELECT * FROM visit"]
        self.start(Postgres, Mariadb, "CREATE TABLE visit (page integer)")
        self.src.sql("ALTER TABLE visit REPLICA IDENTITY FULL;"
                     "INSERT INTO visit VALUES (1), (1), (2), (NULL)")
        self.define("from: src, to: dst, tables: [visit]")
        self.wait_same(visits)
        self.assertEqual(self.counts(), [])
        self.lose_position("INSERT INTO visit VALUES (1), (7), (7)")
        self.wait_same(visits)
        self.assertEqual(self.counts(), [("resync", 0, 0, 3)])
        self.undo()
        self.assertEqual(self.dst.sql("SELECT count(*), sum(page) FROM visit"), [("7", "19")])

    def test_full_journal_waits(self):
        count = "SELECT count(*) FROM file"
        self.start(Postgres, Postgres, "CREATE TABLE file (id integer PRIMARY KEY, body text)")
        self.src.sql("INSERT INTO file VALUES (0, '')")
        self.define("from: src, to: dst, tables: [file]")
        self.wait_same([count])
        self.lose_position("INSERT INTO file SELECT i, repeat('x', 2000000) "
                           "FROM generate_series(1, 140) i")
        wait_until(lambda: self.assertRegex(
            self.cluster.run("status", "-o", "table").stdout,
            "public.file.*journal.*synodctl sync resume s") or True, "the wait", 180)
        journaled = self.counts()[0][3]
        self.assertGreaterEqual(int(self.dst.value(count)), 141 - journaled)
        self.cluster.ctl("sync", "resume", "s")
        self.wait_same([count])
        self.undo(code=4)
        self.assertEqual(self.dst.value(count + " WHERE body = repeat('x', 2000000)"),
                         str(journaled))

    def test_short_propose_keeps_edits(self):
        self.start(Sqlite, Sqlite)
        fill(self.src, "c", range(1, 11))
        self.define(FORWARD)
        self.wait_same()
        self.cluster.ctl("reconcile", "run", "s")
        self.dst.sql("UPDATE invoice SET amount = 77; DELETE FROM invoice WHERE id = 10")
        edited = rows(self.dst)
        wait_until(lambda: "differences_found" in self.cluster.run("events").stdout)
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        self.assertEqual((rows(self.dst), self.counts()), (edited, []))


if __name__ == "__main__":
    main()
