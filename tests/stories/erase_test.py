"""`synodctl erase`: the plan, the receipt, and the bytes that must be gone."""

import json
import os
import shutil
import subprocess
import tarfile

from harness import BUILD, Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.cluster import SYNODCTL, SYNODD
from harness.disk import contains
from overwrite_api_test import TABLE, People
from soak.lab.redis import Redis

MARKER = "erase-me-4711@example.com"
PERSON = "CREATE TABLE person (id integer PRIMARY KEY, email text, note text)"
PENDING = 7


def has_marker(path):
    try:
        return contains(path, MARKER)
    except (FileNotFoundError, IsADirectoryError):
        return False


def states(report):
    return {item["system"]: item["state"] for item in report["result"]}


def planned(report, kept=False):
    return {(table["sync"], table["table"]): sorted(table["keys"])
            for table in report["summary"]["kept" if kept else "tables"]}


def ids(database, table="person"):
    return [int(row[0]) for row in database.sql(f"SELECT id FROM {table} ORDER BY id")]


class EraseStory(Story):
    def databases(self, names, schema=PERSON, server=None):
        made = [server.database(name) if server else Sqlite(self, name)
                for name in names]
        for database in made:
            database.sql(schema)
        return made

    def start(self, databases, syncs, size=1, node_lines="", **others):
        self.cluster = Cluster(self, size, node_lines)
        connections = {database.name: database.options() for database in databases}
        self.cluster.apply(json.dumps(
            {"synod": 1, "connections": connections | others, "syncs": syncs}))

    def start_pair(self, schema=PERSON, server=None, size=1):
        pair = self.databases("ab", schema, server)
        self.start(pair, {"s": {"between": ["a", "b"], "tables": ["person"]}}, size)
        return pair

    def erase(self, *args, code=0):
        done = self.cluster.run("erase", *args, "-y", "-o", "json")
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return json.loads(done.stdout)

    def plan(self, *args, code=0):
        return self.erase("--table", "person", "--dry-run", *args, code=code)

    def finished(self, receipt):
        return wait_until(lambda: self.cluster.ctl(
            "erasure", "show", receipt["summary"]["id"]), "the erasure to finish")

    def leader(self):
        return wait_until(lambda: next(
            (node["name"] for node in self.cluster.ctl("node", "list")["result"]
             if node["state"] == "leader" and node["name"] in self.cluster.processes),
            None), "a leader")

    def make_conflict(self, a, b, where):
        self.cluster.ctl("sync", "pause", "s", "-y")
        self.wait_equal(lambda: {task["state"] for task in self.cluster.tasks()
                                 if task["name"].startswith("s/")}, {"paused"})
        for side in (a, b):
            side.sql(f"UPDATE person SET note = '{side.name}' WHERE {where}")
        self.cluster.ctl("sync", "resume", "s")
        wait_until(lambda: self.showing("conflict export"), "the conflict")

    def showing(self, *commands):
        runs = {command: self.cluster.run(*command.split(), "-o", "json")
                for command in commands}
        return [command for command, done in runs.items()
                if MARKER in done.stdout + done.stderr]

    def backup_has_marker(self):
        self.cluster.ctl("backup", "create", self.dir / "backup", "--force")
        return has_marker(self.dir / "backup")

    def marked_files(self, node):
        return [path for path in (self.dir / node).rglob("*") if has_marker(path)]

    def assert_no_trace(self):
        for node in self.cluster.names:
            self.assertEqual(self.marked_files(node), [])
        self.assertFalse(self.backup_has_marker())
        self.assertNotIn(MARKER, self.cluster.logs())
        self.assertEqual(self.showing(
            "audit list", "events", "status", "erasure show", "erasure export"), [])
        self.cluster.ctl("debug", "bundle", self.dir / "bundle.tar")
        with tarfile.open(self.dir / "bundle.tar") as bundle:
            self.assertEqual([m.name for m in bundle if m.isfile() and
                              MARKER.encode() in bundle.extractfile(m).read()], [])


class Erase(EraseStory):
    def plant_marker(self, a, b, replica):
        """Returns the commands that show it."""
        a.sql(f"INSERT INTO person VALUES (7, '{MARKER}', ''), (8, 'stays', '')")
        self.wait_equal(lambda: ids(b) + ids(replica), [7, 8, 7, 8])
        replica.sql("UPDATE person SET email = 'drift' WHERE id = 7")
        self.assertEqual(self.cluster.run("reconcile", "run", "copy").returncode, 6)
        self.cluster.ctl("reconcile", "repair", "copy", "-y")
        repair = self.cluster.ctl("reconcile", "journal")["result"][0]["id"]
        self.make_conflict(a, b, "id = 7")
        self.wait_equal(lambda: len({side.value("SELECT max(note) FROM person")
                                     for side in (a, b, replica)}), 1)
        a.sql("UPDATE person SET note = 'bad' WHERE id = 7")
        letter = wait_until(self.cluster.dead_letters, "the dead letter")[0]["id"]
        return ["history --sync s --table person --key 7", "log rows -n 1000",
                "conflict export", f"dlq show {letter}", f"reconcile journal {repair}"]

    def test_short_marker_leaves_every_disk(self):
        a, b = self.databases("ab")
        replica, = self.databases(
            ["replica"], PERSON[:-1] + " CHECK (note <> 'bad'))", Postgres(self))
        redis = Redis(self.sandbox)
        (self.dir / "lake").mkdir()
        self.start([a, b, replica], {
            "s": {"between": ["a", "b"], "tables": ["person"]},
            "copy": {"from": "b", "to": "replica", "tables": ["person"]},
            "feed": {"from": "a", "to": ["stream", "lake"], "tables": ["person"]},
        }, 3, lake={"type": "files", "path": str(self.dir / "lake"), "every": "1s"},
            stream={"type": "redis", "host": "127.0.0.1", "port": redis.port,
                    "stream": "people"})
        commands = self.plant_marker(a, b, replica)
        self.assertEqual(self.showing(*commands), commands)
        self.assertTrue(self.backup_has_marker())
        self.assertTrue(all(map(self.marked_files, self.cluster.names)))
        self.assertIn(MARKER, str(redis.read_stream("people", "0")))

        down = min(set(self.cluster.names) - {self.leader()})
        self.cluster.kill(down)
        receipt = self.erase("--table", "person", "--key", "7", "--within", "0s",
                             "--wait", "1ms", code=PENDING)
        self.assertEqual(states(receipt)[f"node {down}"], "pending")
        self.assertEqual(self.showing(*commands), [])
        self.assertFalse(self.backup_has_marker())
        self.cluster.restart(self.leader())
        self.cluster.start(down)

        receipt = self.finished(receipt)
        self.assertEqual(states(receipt), {
            "a": "verified gone", "b": "verified gone", "replica": "verified gone",
            "stream": "tombstone sent", "lake": "beyond reach", "backups": "beyond reach",
            "node n1": "purged", "node n2": "purged", "node n3": "purged"})
        self.assertIn('"op":"d"', str(redis.read_stream("people", "0")[-2:]))
        self.assert_no_trace()
        a.sql("INSERT INTO person VALUES (9, 'new', '')")
        self.wait_equal(lambda: [ids(side) for side in (a, b, replica)], [[8, 9]] * 3)

    def test_short_marker_in_a_compressed_batch(self):
        a, b = self.databases("ab")
        self.start([a, b], {"s": {"from": "a", "to": "b", "tables": ["person"]}})
        # The other rows have each part of the marker, so it is never stored in one piece.
        rows = [f"({n}, '{MARKER[:12]}{n}', '{n}{MARKER[9:]}')" for n in range(100, 400)]
        a.sql(f"INSERT INTO person VALUES {', '.join(rows)}, (7, '{MARKER}', '')")
        self.wait_equal(lambda: len(ids(b)), 301)
        marked = self.marked_files("n1")
        self.assertTrue(marked)
        self.assertFalse(any(contains(path, MARKER, decompress=False) for path in marked))
        self.erase("--table", "person", "--key", "7", "--within", "0s")
        self.assert_no_trace()

    def test_key_is_the_marker(self):
        a, b = self.start_pair(
            "CREATE TABLE person (email varchar(80) PRIMARY KEY, note text)", Mariadb(self))
        a.sql(f"INSERT INTO person VALUES ('{MARKER}', '')")
        wait_until(lambda: b.value("SELECT email FROM person"), "the row")
        self.make_conflict(a, b, "true")
        self.plan("--key", MARKER)
        receipt = self.erase("--table", "person", "--key", MARKER.title(),
                             "--key", f"x{MARKER}", "--within", "0s")
        self.assertNotIn(MARKER, str(receipt).lower())
        self.assertIn("1 requested key matched no row", receipt["summary"]["warnings"][0])
        self.assertFalse(a.sql("SELECT * FROM person") + b.sql("SELECT * FROM person"))
        self.finished(receipt)
        self.assert_no_trace()

    def test_short_receipt_counts_rows_and_not_keys(self):
        a, b, c = sides = self.databases("abc", "CREATE TABLE person (email text PRIMARY KEY)")
        self.start(sides, {"s": {"between": ["a", "b"], "tables": ["person"]},
                           "t": {"from": "b", "to": "c", "tables": ["person"]}})
        a.sql("INSERT INTO person VALUES ('ann'), ('bob'), ('cy')")
        self.wait_equal(lambda: len(c.sql("SELECT * FROM person")), 3)

        def erase(*keys):
            receipt = self.finished(self.erase(
                "--table", "person", *(f"--key={key}" for key in keys)))
            return receipt["summary"]["erasures"][0]["rows"], {
                (item["system"], item["table"]): (item["state"], item["rows"])
                for item in receipt["result"]}

        total, items = erase("ann", "Bob", "cy\u00a0")
        self.assertEqual(b.sql("SELECT * FROM person ORDER BY 1"), [("bob",), ("cy",)])
        self.assertEqual(total, 1)
        self.assertEqual([items[name, "person"] for name in "abc"], [("verified gone", 1)] * 3)
        self.assertEqual(items["requested keys", "person"], ("not found", 2))
        total, items = erase("nobody")
        self.assertEqual(total, 0)
        self.assertNotIn("verified gone", str(items))
        self.assertNotIn("already gone", str(self.plan("--key", "Bob")))

    def test_key_in_another_case(self):
        schema = """CREATE TABLE person (email varchar(80) PRIMARY KEY, id int);
            CREATE TABLE mail (id int PRIMARY KEY, email varchar(80),
                FOREIGN KEY (email) REFERENCES person (email))"""
        a, b = self.databases("a", schema, Mariadb(self)) + self.databases("b", schema)
        self.start([a, b], {"s": {"from": "a", "to": "b", "tables": ["person", "mail"]}})
        for statement in f"""INSERT INTO person VALUES ('reused', 7);
                UPDATE person SET email = '{MARKER}'; INSERT INTO person VALUES ('Reused', 8);
                INSERT INTO mail VALUES (1, '{MARKER}'), (2, 'Reused')""".split(";"):
            a.sql(statement)
        self.wait_equal(lambda: ids(b, "mail"), [1, 2])
        receipt = self.erase("--table", "person", "--key", MARKER.upper(), "--within", "0s")
        self.assertEqual((ids(b), ids(b, "mail")), ([8], [2]))
        self.assertNotIn("matched no row", str(receipt))
        self.assert_no_trace()

    def test_key_without_its_padding(self):
        schema = "CREATE TABLE person (code char(4), n {}, id int, PRIMARY KEY (code, n))"
        sides = (self.databases("ab", schema.format("numeric(4, 2)"), Postgres(self))
                 + self.databases("c", schema.format("text")))
        self.start(sides, {"s": {"between": ["a", "b"], "tables": ["person"]},
                           "t": {"from": "b", "to": "c", "tables": ["person"]}})
        sides[0].sql("INSERT INTO person VALUES ('AB', 1, 7), ('ABCD', 1, 8)")
        self.wait_equal(lambda: ids(sides[2]), [7, 8])
        self.assertIn("2 requested keys matched no row",
                      str(self.plan("--key", "ABCDE 1", "--key", "ABCD 1.001")))
        receipt = self.erase("--table", "person", "--key", "AB 1")
        self.assertEqual(receipt["summary"]["warnings"], [])
        self.assertEqual([ids(side) for side in sides], [[8]] * 3)

    def test_foreign_keys(self):
        a, b = self.databases("ab", """
            CREATE TABLE person (id int PRIMARY KEY, email text UNIQUE,
                boss int REFERENCES person);
            CREATE TABLE orders (id int PRIMARY KEY, person bigint REFERENCES person, note text);
            CREATE TABLE line (id int PRIMARY KEY, orders int REFERENCES orders ON DELETE CASCADE);
            CREATE TABLE mail (id int PRIMARY KEY, email text REFERENCES person (email));
            CREATE TABLE desk (id int PRIMARY KEY, person int REFERENCES person ON DELETE SET NULL)
            """, Postgres(self))
        b.sql("CREATE TABLE badge (person int REFERENCES person)")
        tables = ["person", "orders", "line", "mail", "desk"]
        self.start([a, b], {"s": {"between": ["a", "b"], "tables": tables}})
        for statement in f"""INSERT INTO person VALUES (5, ''); UPDATE person SET id = 6;
                UPDATE person SET email = '{MARKER}'; UPDATE person SET id = 7;
                INSERT INTO person VALUES (5, 'reuses a key', 7);
                INSERT INTO orders VALUES (1, 7, ''), (2, 7, '{MARKER}'), (3, 7, ''), (4, 7, '');
                INSERT INTO line VALUES (10, 1), (20, 2), (30, 3);
                UPDATE orders SET person = 5 WHERE id > 2;
                DELETE FROM orders WHERE id IN (2, 4);
                INSERT INTO mail VALUES (1, '{MARKER}');
                INSERT INTO desk VALUES (1, 7)""".split(";"):
            a.sql(statement)
        self.wait_equal(lambda: ids(b, "desk"), [1])
        self.assertIn("other rows of public.person", str(self.plan("--key", "7", code=1)))
        a.sql("UPDATE person SET boss = NULL")
        self.wait_equal(lambda: b.value("SELECT max(boss) FROM person"), None)

        plan = self.plan("--key", "7")
        self.assertEqual(planned(plan), {
            ("s", "public.person"): ["id=6 (earlier key)", "id=7"],
            ("s", "public.orders"): ["id=1", "id=2"],
            ("s", "public.line"): ["id=10", "id=20"], ("s", "public.mail"): ["id=1"]})
        self.assertEqual(planned(plan, kept=True), {
            ("s", "public.person"): ["id=5"], ("s", "public.orders"): ["id=3", "id=4"],
            ("s", "public.desk"): ["id=1"]})
        self.assertIn(("b", "public.badge", "beyond reach"),
                      [(i["system"], i["table"], i["state"]) for i in plan["result"]])
        self.assertIn("reused by another row", plan["summary"]["warnings"][0])
        self.assertIn("another key by now", str(self.plan("--key", "6")))
        a.sql("INSERT INTO line VALUES (11, 1)")
        self.erase("--table", "person", "--key", "7", "--plan", plan["summary"]["plan"], code=4)

        b.sql("INSERT INTO badge VALUES (7)")
        receipt = self.erase("--table", "person", "--key", "7", code=PENDING)
        self.assertIn(("b", "public.person", "still there"),
                      [(i["system"], i["table"], i["state"]) for i in receipt["result"]])
        # The dead letter does not exist while it is being replayed.
        wait_until(lambda: "the delete was rejected; see synodctl dlq list s," in self.cluster.run(
            "erasure", "show", receipt["summary"]["id"], "-o", "json").stdout, "the reason")
        self.assertEqual(self.showing("log rows -n 1000"), [])
        b.sql("DELETE FROM badge")
        self.finished(self.erase("--table", "person", "--key", "7", "--within", "0s"))
        self.finished(receipt)
        for side in (a, b):
            self.assertEqual([ids(side, t) for t in tables], [[5], [3], [30], [], [1]])
        self.assert_no_trace()

    def test_chain_with_a_source_that_keeps_the_row(self):
        a, b, c, other, _ = sides = self.databases(["a", "b", "c", "x", "z"])
        self.start(sides, {name: {"from": name[0], "to": name[1], "tables": ["person"]}
                           for name in ("ab", "bc", "xz")})
        for source in (a, other):
            source.sql("INSERT INTO person VALUES (7, 'seven', ''), (8, 'eight', '')")
        self.wait_equal(lambda: [ids(side) for side in sides], [[7, 8]] * 5)
        self.assertIn("are different tables", str(self.plan("--key", "7", code=2)))
        args = ["--table", "person", "--sync", "bc", "--key", "7"]
        self.assertEqual(states(self.erase(*args, "--dry-run")), {
            "a": "still there", "b": "delete", "c": "delete",
            "backups": "beyond reach", "all nodes": "purge"})
        self.assertNotEqual(self.cluster.run("erase", *args).returncode, 0)
        self.assertEqual(self.cluster.ctl("erasure", "show")["result"], [])

        self.cluster.ctl("sync", "pause", "bc", "-y")
        self.wait_equal(lambda: {t["state"] for t in self.cluster.tasks()
                                 if t["name"].startswith("bc/")}, {"paused"})
        receipt = self.erase(*args, code=PENDING)
        self.assertEqual(states(receipt), {
            "a": "still there", "b": "verified gone", "c": "pending",
            "backups": "beyond reach", "node n1": "purge scheduled"})
        self.cluster.ctl("sync", "resume", "bc")
        self.erase(*args)  # It takes over the first one's keys.
        self.assertEqual(states(self.finished(receipt))["a"], "still there")
        a.sql("DELETE FROM person WHERE id = 7")
        self.assertEqual(states(self.finished(receipt))["a"], "verified gone")
        self.assertEqual([ids(side) for side in sides], [[8]] * 3 + [[7, 8]] * 2)
        self.cluster.apply("synod: 1", "--prune", wait=False)
        self.assertEqual(states(self.finished(receipt))["c"], "verified gone")

    def test_shops_with_equal_keys_in_one_table(self):
        shops = self.databases(["north", "south"], """
            CREATE TABLE person (id integer PRIMARY KEY);
            CREATE TABLE sale (id integer PRIMARY KEY, person integer REFERENCES Person)""")
        hub, mart = self.databases(["hub", "mart"], """
            CREATE TABLE person (shop text NOT NULL, id integer, PRIMARY KEY (shop, id));
            CREATE TABLE sale (shop text NOT NULL, id integer, person integer,
                PRIMARY KEY (shop, id))""")
        syncs = {shop.name: {"from": shop.name, "to": "hub", "tables": [
            {"table": table, "fields": ["all", {"hub": "shop", "value": shop.name}]}
            for table in ("person", "sale")]}
            for shop in shops}
        self.start([*shops, hub, mart],
                   syncs | {"all": {"from": "hub", "to": "mart", "tables": ["person", "sale"]}})
        for shop in shops:
            shop.sql("INSERT INTO person VALUES (7); INSERT INTO sale VALUES (1, 7)")
        self.wait_equal(lambda: ids(mart, "sale"), [1, 1])
        self.plan("--key", "7", code=2)
        self.assertEqual(planned(self.plan("--sync", "all", "--key", "shop=north id=7")),
                         planned(self.plan("--sync", "north", "--key", "7")))
        self.erase("--table", "person", "--sync", "north", "--key", "7")
        for side in (hub, mart):
            self.assertEqual(side.sql("SELECT shop FROM person UNION ALL SELECT shop FROM sale"),
                             [("south",)] * 2)

    def test_unreachable_target_of_an_encrypted_cluster(self):
        subprocess.run([SYNODCTL, "encryption", "keygen", self.dir / "ring"],
                       check=True, capture_output=True)
        server = Postgres(self)
        (a,), (b,) = self.databases("a"), self.databases("b", server=server)
        self.start([a, b], {"s": {"from": "a", "to": "b", "tables": ["person"]}},
                   node_lines=f"encryption: {{key: {self.dir}/ring}}")
        a.sql("INSERT INTO person VALUES (7, '', ''), (8, '', '')")
        self.wait_equal(lambda: ids(b), [7, 8])
        server.crash()
        receipt = self.erase("--table", "person", "--key", "7", "--within", "0s",
                             "--wait", "1s", code=PENDING)
        self.assertEqual([states(receipt)[name] for name in ("b", "node n1")], ["pending"] * 2)
        self.assertIn("could not read public.person in b", receipt["summary"]["warnings"][0])
        server.start()
        self.assertEqual(states(self.finished(receipt)), {
            "a": "still there", "b": "verified gone", "backups": "beyond reach",
            "node n1": "purged"})
        self.wait_equal(lambda: ids(b), [8])

    def test_duckdb_keeps_no_flagged_row(self):
        home, path = BUILD.parent / "duckdb", self.dir / "mart.duckdb"
        if not home.exists():
            self.skipTest("build/duckdb is missing")

        def rows():
            return subprocess.run(
                [home / "bin/duckdb", "-readonly", "-csv", "-noheader", path,
                 "SELECT id, email, _synod_deleted FROM person ORDER BY id"],
                text=True, capture_output=True, check=False).stdout.split()

        a, = self.databases("a")
        a.sql("INSERT INTO person (id, email) VALUES (6, 'f'), (7, 'g'), (8, 'h')")
        self.start([a], {"s": {"from": "a", "to": "mart", "tables": ["person"]}}, mart={
            "type": "duckdb", "path": str(path), "every": "1s", "deletes": "mark",
            "library": f"{home}/lib/libduckdb.so"})
        self.wait_equal(lambda: len(rows()), 3)
        a.sql("DELETE FROM person WHERE id > 6")
        self.wait_equal(rows, ["6,f,false", "7,g,true", "8,h,true"])
        receipt = self.erase("--table", "person", "--key", "6", "--key", "7")
        self.assertEqual(states(receipt)["mart"], "verified gone")
        self.wait_equal(rows, ["8,h,true"])

    def test_deactivated_record_is_not_reported_gone(self):
        api = People(self)
        a, = self.databases("a", """
            CREATE TABLE person (id text NOT NULL PRIMARY KEY, login text, name text);
            INSERT INTO person VALUES ('7', 'ada', 'Ada')""")
        fields = {**TABLE["fields"], "active": {"type": "bool", "on_delete": False}}
        self.start([a], {"s": {"from": "a", "to": "api", "tables": [
            {"a": "person", "api": "people", "key": "id"}]}},
            api={"type": "http", "url": api.url, "tables": {"people": {**TABLE, "fields": fields}}})
        self.wait_equal(api.names, {"ada": "Ada"})
        receipt = self.erase("--table", "person", "--key", "7")
        self.assertEqual(states(receipt)["api"], "beyond reach")

    def test_key_files(self):
        a, _ = self.start_pair(
            "CREATE TABLE person (id integer, region text, PRIMARY KEY (id, region))")
        a.sql("INSERT INTO person VALUES (7, 'Köln'), (8, 'New York'), (8, 'EU')")
        path = self.dir / "keys.csv"
        for text, encoding in [
                ("7 Köln\n8 New York", "utf-8"),
                ('id=7 region="Köln"\n\nregion=New York id=8\n7 Köln\n', "utf-8"),
                ('"7","Köln"\r\n,\r\n 8 , New York \r\n', "utf-8-sig"),
                ('sep=;\r\nName;Region;ID\r\n"A; B";Köln;7\r\nC, D;New York;8\r\n', "utf-8"),
                ("id\tregion\r\n7\tKöln\r\n8\tNew York\r\n", "utf-16")]:
            path.write_bytes(text.encode(encoding))
            plan = self.plan("-f", path)
            self.assertEqual(planned(plan), {("s", "person"): [
                'id=7 region="Köln"', 'id=8 region="New York"']}, text)
            self.assertEqual(plan["summary"]["warnings"], [])
        path.write_text("Leavers, 2026\n\nid;region\n8;EU\n")
        self.assertEqual(planned(self.plan("-f", path)), {("s", "person"): ['id=8 region="EU"']})
        for data, problem in [(b"7 EU\n8\n", "line 2"), (b"1,7,EU\n", "line 1"),
                              (b'7,"EU\n', "not closed"), (b"id,region\n", "no keys"),
                              (b"7 K\xf6ln\n", "UTF-8"), (b"PK\3\4\0", "not a text")]:
            path.write_bytes(data)
            self.assertIn(problem, str(self.plan("-f", path, code=2)))
        self.assertIn('id=9 region="EU"', self.plan("--key", "9 EU")["summary"]["warnings"][0])

    def test_removed_sync(self):
        a, b = self.start_pair()
        a.sql(f"INSERT INTO person VALUES (7, '{MARKER}', '')")
        self.wait_equal(lambda: ids(b), [7])
        self.make_conflict(a, b, "id = 7")
        self.cluster.apply("synod: 1", "--prune", wait=False)
        self.assertTrue(self.marked_files("n1"))
        self.erase("--table", "persons", "--key", "7", code=1)
        receipt = self.erase("--table", "person", "--key", "7", "--within", "0s")
        self.assertEqual(states(receipt), {
            "a": "beyond reach", "b": "beyond reach", "backups": "beyond reach",
            "node n1": "purged"})
        self.assert_no_trace()

    def test_client_and_leader_die_during_many_keys(self):
        a, b = self.start_pair(size=3)
        a.sql("""WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n LIMIT 12001)
            INSERT INTO person SELECT i, '', '' FROM n""")
        self.wait_equal(lambda: len(ids(b)), 12001)
        (self.dir / "keys").write_text("\n".join(map(str, range(1, 12001))))
        leader = self.leader()
        follower = min(set(self.cluster.names) - {leader})
        client = self.spawn("client", [
            SYNODCTL, "erase", "--table", "person", "-f", self.dir / "keys", "-y"],
            env={**os.environ, "SYNODCTL_ENDPOINT": f"ipc://{self.dir}/{follower}.sock"})
        erasure, = wait_until(lambda: self.cluster.ctl("erasure", "show")["result"])
        client.kill()
        self.cluster.kill(leader)
        receipt = self.finished({"summary": erasure})
        self.assertEqual([(i["rows"], i["state"]) for i in receipt["result"] if i["sync"]],
                         [(12000, "verified gone")] * 2)
        self.assertEqual(ids(a) + ids(b), [0, 0])
        self.assertEqual(len(self.cluster.run("erasure", "export").stdout.splitlines()), 2)

    def test_reapply_after_a_restore(self):
        a, b = self.databases("ab")
        source, replica = self.databases(["source", "replica"])
        self.start([a, b, source, replica], {
            "s": {"between": ["a", "b"], "tables": ["person"]},
            "copy": {"from": "source", "to": "replica", "tables": ["person"]}})
        for side in (a, source):
            side.sql(f"INSERT INTO person VALUES (7, '{MARKER}', ''), (8, 'stays', '')")
        self.wait_equal(lambda: ids(b) + ids(replica), [7, 8] * 2)
        self.make_conflict(a, b, "id = 7")
        self.cluster.ctl("backup", "create", self.dir / "old")
        for sync in ("s", "copy"):
            self.erase("--table", "person", "--sync", sync, "--key", "7")
        export = self.dir / "erasures.jsonl"
        text = self.cluster.run("erasure", "export").stdout

        self.cluster.kill("n1")
        shutil.rmtree(self.dir / "n1")
        subprocess.run([SYNODD, "--config", self.dir / "n1.yaml", "--restore",
                        self.dir / "old"], capture_output=True, check=True)
        self.cluster.start("n1")
        self.cluster.wait_running()
        self.wait_equal(lambda: ids(replica), [7, 8])
        self.assertTrue(self.showing("conflict export"))
        export.write_text(text[:-9])
        self.erase("--reapply", "-f", export, code=2)
        export.write_text(text, encoding="utf-16", newline="\r\n")
        receipt = self.finished(self.erase("--reapply", "-f", export, "--within", "0s"))
        self.assertEqual(states(receipt)["source"], "still there")
        self.assertEqual([ids(side) for side in (a, b, replica)], [[8]] * 3)
        self.assert_no_trace()


if __name__ == "__main__":
    main()
