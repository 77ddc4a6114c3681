"""`synodctl replicate`: from two URLs to a replica. The databases themselves are the judges."""

import json
import os
import pty
import shutil
import signal
import subprocess
import threading
import time
from pathlib import Path
from urllib.parse import quote

from harness import Mariadb, Postgres, SqlError, Sqlite, main, wait_until
from harness.cluster import SYNODCTL, SYNODD
from harness.replicate import ReplicateStory, children, kind, url
from harness.story import DEADLINE_S

PASSWORD = "tr0ub4dor@/:x"
# Teams and people refer to each other, and visits have no key.
SCHEMA = """
CREATE TABLE team (id {key}, name varchar(20) NOT NULL UNIQUE, lead_id integer {lead});
CREATE TABLE person (id {key}, team_id integer NOT NULL, mood {mood} DEFAULT 'low',
    age integer NOT NULL DEFAULT 30 CHECK (age > 0), FOREIGN KEY (team_id) REFERENCES team (id));
CREATE INDEX by_age ON person (age);
CREATE TABLE visit (page varchar(20), n integer);
CREATE VIEW adult AS SELECT id FROM person WHERE age > 17;
INSERT INTO team (name) VALUES ('red'), ('blü');
INSERT INTO person (team_id, mood) VALUES (1, 'high'), (2, NULL), (2, 'low');
UPDATE team SET lead_id = id;
INSERT INTO visit VALUES ('a', 1), ('a', 1), (NULL, 2);
"""
CYCLE = "ALTER TABLE team ADD FOREIGN KEY (lead_id) REFERENCES person (id)"
SCHEMAS = {
    "postgresql": "CREATE TYPE mood AS ENUM ('low', 'high');" + SCHEMA.format(
        key="serial PRIMARY KEY", mood="mood", lead="") + CYCLE,
    "mariadb": SCHEMA.format(
        key="integer AUTO_INCREMENT PRIMARY KEY", mood="enum('low', 'high')", lead="") + CYCLE,
    "sqlite": SCHEMA.format(
        key="integer PRIMARY KEY", mood="varchar(9)", lead="REFERENCES person (id)"),
}
OBJECTS = {
    "postgresql": """SELECT nspname::text FROM pg_namespace WHERE nspname !~ '^pg_'
        UNION SELECT concat(relname, relreplident) FROM pg_class WHERE oid > 16383
        UNION SELECT pubname FROM pg_publication UNION SELECT evtname FROM pg_event_trigger
        UNION SELECT slot_name FROM pg_replication_slots WHERE database = current_database()""",
    "mariadb": """SELECT table_name FROM information_schema.tables WHERE table_schema = database()
        UNION SELECT index_name FROM information_schema.statistics
        WHERE table_schema = database()""",
    "sqlite": "SELECT name FROM sqlite_master",
}


def fill(db):
    db.sql(SCHEMAS[kind(db)])
    return db


def objects(db):
    return sorted(name for name, in db.sql(OBJECTS[kind(db)]))


def rows(db, tables=("team", "person", "visit")):
    return [sorted(db.sql(f"SELECT * FROM {table}"), key=repr) for table in tables]


class Replicate(ReplicateStory):
    def check_ready(self, source, target):
        self.assertEqual(rows(target), rows(source))
        self.assertIn("by_age", str(objects(target)))
        self.assertNotIn("synod", str(objects(target)))
        last = int(target.value("SELECT max(id) FROM person"))
        target.sql("INSERT INTO person (team_id) VALUES (1)")
        self.assertEqual(target.sql(f"SELECT mood, age FROM person WHERE id > {last}"),
                         [("low", "30")])
        enforce = "PRAGMA foreign_keys = ON;" if kind(target) == "sqlite" else ""
        for change in ("person SET age = 0", "person SET age = NULL", "person SET team_id = 99",
                       "team SET lead_id = -1", "team SET name = 'same'"):
            with self.assertRaises(SqlError, msg=change):
                target.sql(f"{enforce} UPDATE {change}")
        if kind(source) == kind(target) != "sqlite":
            self.assertTrue(target.sql("SELECT * FROM adult"))

    def copy_once(self, source, target):
        before = objects(source)
        done = self.replicate(url(source), url(target), "--once", "-o", "json")
        self.check_ready(source, target)
        self.assertEqual(objects(source), before)
        self.assertEqual(self.data_directories(), [])
        return json.loads(done.stdout)

    def test_short_postgres_to_sqlite(self):
        result = self.copy_once(fill(Postgres(self).database("a")), Sqlite(self, "b"))
        self.assertIn({"table": "public.visit", "state": "equal", "rows": 3, "differing": 0,
                       "reason": None}, result["result"])
        self.assertEqual(result["summary"], {
            "missing": ["view public.adult"], "sql_file": "b.db-finish.sql"})

    def test_every_pairing(self):
        makers = Postgres(self).database, Mariadb(self).database, lambda n: Sqlite(self, n)
        for i, make_source in enumerate(makers):
            source = fill(make_source("a"))
            for make_target in makers:
                target = make_target(f"b{i}")
                with self.subTest(source=kind(source), target=kind(target)):
                    self.copy_once(source, target)

    def test_refusals_change_nothing(self):
        postgres = fill(Postgres(self, wal_level="replica").database("a"))
        mariadb = fill(Mariadb(self).database("a"))
        new = f"sqlite:{self.dir}/new.db"
        wrong = url(mariadb, "root:tr0ub4dor")
        before = [(objects(db), rows(db)) for db in (postgres, mariadb)]
        for code, text, *args in (
                (3, "Access denied", wrong, new, "--yes"),
                (1, "wal_level is not logical", url(postgres), new, "--yes"),
                (1, "already has rows", url(mariadb), url(postgres), "--yes"),
                (1, "already has rows", url(postgres), url(mariadb), "--yes"),
                (2, "Confirmation is required", url(mariadb), new),
                (2, "matches 'persn'", url(mariadb), new, "--tables", "persn"),
                (2, "same database", url(mariadb), wrong),
                (2, "expected SOURCE_URL", new, new, wrong),
                (1, "no replica to remove", wrong, new, "--remove")):
            with self.subTest(text):
                message = self.ctl("replicate", *args, code=code).stderr
                self.assertIn(text, message)
                self.assertEqual(message.count("error:"), 1)
                self.assertNotIn("secret", message)
                self.assertEqual(self.data_directories() + list(self.dir.glob("new.db*")), [])
        self.assertEqual([(objects(db), rows(db)) for db in (postgres, mariadb)], before)
        self.assertEqual(postgres.sql("SELECT 1 FROM pg_file_settings WHERE name = 'wal_level' "
                                      "AND sourcefile LIKE '%auto.conf'"), [])

    def test_interrupt_at_the_question(self):
        source = fill(Sqlite(self, "a"))
        master, terminal = pty.openpty()
        self.addCleanup(os.close, master)
        with subprocess.Popen([SYNODCTL, "replicate", url(source), "sqlite:new.db"], cwd=self.dir,
                              env=self.env, stdin=terminal, stderr=terminal) as process:
            os.close(terminal)
            screen = b""
            while b"[y/N]" not in screen:
                screen += os.read(master, 4096)
            self.assertEqual(self.stop(process), 1)
        self.assertEqual(self.data_directories() + list(self.dir.glob("new.db*")), [])

    def test_crashes_with_a_writer(self):
        server = Postgres(self)
        source, target = fill(server.database("a")), server.database("b")
        source.sql("INSERT INTO person (team_id) SELECT 1 FROM generate_series(1, 20000)")
        before, is_done = objects(source), threading.Event()

        def write():
            while not is_done.wait(0.05):
                source.sql("INSERT INTO person (team_id) VALUES (2); UPDATE visit SET n = n + 1")

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(is_done.set)
        command = url(source), url(target), "--once"
        for step in "", "", "Plan:", "", "", "SYNODCTL_ENDPOINT", "Resuming", "still being written":
            process = self.start(*command, until=step)
            time.sleep(self.random.uniform(0, 0.1))  # Varies the point of the crash.
            self.assertIsNone(process.poll())
            self.stop(process, self.random.choice([signal.SIGKILL, signal.SIGINT]))
        process = self.start(*command, until="still being written")
        is_done.set()
        state = self.data_directories()[0] / "replicate.json"
        source.sql("SELECT pg_advisory_lock(1937337967)")  # Delays the cleanup.
        wait_until(lambda: json.loads(state.read_text())["phase"] > 1, "the removal")
        self.stop(process, signal.SIGKILL)
        source.disconnect()
        self.replicate(*command)
        self.check_ready(source, target)
        self.assertEqual(objects(source), before)

    def test_a_cycle_is_added_after_the_load(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""SET foreign_key_checks = 0;
            CREATE TABLE x (id int PRIMARY KEY, y int NOT NULL REFERENCES y (id) ON UPDATE CASCADE);
            CREATE TABLE y (id int PRIMARY KEY, x int NOT NULL REFERENCES x (id) ON UPDATE CASCADE);
            INSERT INTO x SELECT seq, seq FROM seq_1_to_6000; INSERT INTO y SELECT * FROM x;
            SET foreign_key_checks = 1""")
        target.sql("""CREATE FUNCTION hold() RETURNS event_trigger LANGUAGE plpgsql AS
                'BEGIN PERFORM pg_advisory_xact_lock(1) WHERE current_query() ~ ''FOREIGN''; END';
            CREATE EVENT TRIGGER hold ON ddl_command_start EXECUTE FUNCTION hold();
            SELECT pg_advisory_lock(1)""")
        process = self.start(url(source), url(target), "--once", until="indexes and constraints")
        source.sql("UPDATE x SET id = -1 WHERE id = 1")  # The target cannot cascade this yet.
        self.wait_equal(lambda: target.value("SELECT min(id) FROM x"), "-1")
        target.disconnect()
        self.assertEqual(process.wait(DEADLINE_S), 0)
        self.assertEqual(rows(target, "xy"), rows(source, "xy"))
        self.assertEqual(target.value(
            "SELECT count(*) FROM pg_constraint WHERE confupdtype = 'c' AND convalidated"), "2")

    def test_set_null_on_a_required_column(self):
        server = Postgres(self)
        source, copy = server.database("a"), server.database("b")
        source.sql("""CREATE TABLE x (id int PRIMARY KEY);
            CREATE TABLE y (id int PRIMARY KEY, x int NOT NULL REFERENCES x ON DELETE SET NULL);
            INSERT INTO x VALUES (1); INSERT INTO y VALUES (1, 1)""")
        copy.sql("""CREATE TABLE dropped (name text);
            CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS
                'BEGIN INSERT INTO public.dropped SELECT object_identity
                    FROM pg_event_trigger_dropped_objects(); END';
            CREATE EVENT TRIGGER note ON sql_drop EXECUTE FUNCTION note()""")
        for target in copy, Mariadb(self).database("b"):
            self.replicate(url(source), url(target), "--once")
            with self.assertRaises(SqlError, msg=kind(target)):
                target.sql("DELETE FROM x")
        self.assertEqual(copy.sql("SELECT * FROM dropped WHERE name ~ 'public.y'"), [])

    def test_two_replicas_of_several_schemas(self):
        server = Postgres(self)
        source, copy, file = fill(server.database("a")), server.database("b"), Sqlite(self, "c")
        source.sql("""CREATE SCHEMA sales; CREATE TABLE sales.team (id serial PRIMARY KEY,
            team_id int REFERENCES public.team); INSERT INTO sales.team (team_id) VALUES (1)""")
        before = objects(source)
        first = url(source), url(file), "--tables", "sales.*,team,person"
        second = url(source), url(copy), "--tables", "!visit"
        processes = [self.start(*command, until="") for command in (first, second)]
        for process in processes:
            self.expect(process, "3 tables: equal")
            self.expect(process, "Streaming changes")
        self.assertIn("is using", self.replicate(*first, code=1).stderr)
        self.assertEqual(self.stop(processes[0]), 0)
        self.assertIn("another replica", self.replicate(*first[:2], code=2).stderr)
        self.replicate(*first, "--remove")
        self.assertEqual(file.sql("SELECT * FROM sales_team"), [("1", "1")])
        source.sql("INSERT INTO sales.team (team_id) VALUES (2)")
        self.wait_equal(lambda: copy.value("SELECT count(*) FROM sales.team"), "2")
        self.stop(processes[1])
        self.replicate(*second, "--once")
        self.assertEqual(objects(source), before)
        self.assertNotIn("visit", str(objects(copy) + objects(file)))

    def test_bidirectional(self):
        postgres, mariadb = Postgres(self), Mariadb(self)
        tables = "team", "person"
        for source, target in ((postgres.database("a"), mariadb.database("b")),
                               (mariadb.database("c"), Sqlite(self, "d")),
                               (Sqlite(self, "e"), postgres.database("f"))):
            with self.subTest(source=kind(source), target=kind(target)):
                command = url(fill(source)), url(target), "--bidirectional"
                process = self.start(*command)
                self.expect(process, "left out")
                self.assertEqual(rows(target, tables), rows(source, tables))
                self.stop(process)
                for age, db in enumerate((source, target), 1):
                    db.sql(f"INSERT INTO person (team_id, age) VALUES (1, {age})")
                process = self.start(*command)
                for db in source, target:
                    self.wait_equal(lambda db=db: db.value("SELECT count(*) FROM person"), "5")
                self.assertEqual(rows(target, tables), rows(source, tables))
                self.stop(process)
                self.replicate(*command, "--remove")
                self.assertNotIn("synod", str(objects(source) + objects(target)))

    def test_an_administrator_runs_the_sql(self):
        source, target = fill(Postgres(self).database("a")), Sqlite(self, "b")
        source.sql("CREATE ROLE reader LOGIN")
        command = url(source, "reader"), url(target)
        script = self.replicate(*command, "--sql").stdout
        self.assertEqual(self.replicate(*command, code=1).stdout, script)
        subprocess.run(source.client, input=script, text=True, check=True)
        self.assertIn("administrator must remove", self.replicate(*command, "--once").stderr)
        self.check_ready(source, target)
        self.assertEqual(source.sql("SELECT 1 FROM pg_replication_slots"), [])

    def test_removal_revokes_new_memberships(self):
        server = Postgres(self)
        source, target = server.database("a"), server.database("b")
        source.sql("""CREATE ROLE adm LOGIN CREATEROLE REPLICATION; SET ROLE adm;
            CREATE ROLE "App, Inc"; CREATE ROLE app; CREATE ROLE kept; GRANT kept TO adm;
            RESET ROLE; CREATE TABLE x (id int PRIMARY KEY); CREATE TABLE y (id int PRIMARY KEY);
            ALTER TABLE x OWNER TO "App, Inc"; ALTER TABLE y OWNER TO kept""")
        for db, owner in (source, "app"), (target, "adm"):
            db.sql(f"ALTER DATABASE {db.options()['database']} OWNER TO {owner}")
        members = "SELECT roleid, member, grantor FROM pg_auth_members ORDER BY 1, 2, 3"
        before = source.sql(members)
        command = url(source, "adm"), url(target, "adm")
        process = self.start(*command, "--bidirectional")
        self.stop(process)
        self.assertNotIn("is not a member", self.logs[process].read_text())
        self.assertEqual(len(source.sql(members)), len(before) + 2)
        self.assertNotIn("warning", self.replicate(*command, "--remove").stderr)
        self.assertEqual(source.sql(members), before)
        for db in source, target:
            self.assertEqual(db.sql("SELECT relname FROM pg_class WHERE relreplident = 'f'"), [])

        source.sql("SELECT pg_create_physical_replication_slot('synod_other')")
        self.assertIn('REVOKE "App, Inc" FROM "adm";', self.replicate(*command, "--once").stderr)
        self.assertEqual(len(source.sql(members)), len(before) + 2)

    def test_a_rejected_row_is_no_success(self):
        source, target = fill(Sqlite(self, "a")), Postgres(self).database("b")
        self.stop(self.start(url(source), url(target)))  # This chooses the types.
        source.sql("UPDATE person SET age = 'old' WHERE id = 3")
        command = url(source), url(target), "--once"
        self.assertIn("rejected row", self.replicate(*command, code=6).stderr)
        source.sql("UPDATE person SET age = 90 WHERE id = 3")
        self.replicate(*command)
        self.check_ready(source, target)

    def test_an_unreadable_row_is_no_success(self):
        source, target = Sqlite(self, "a"), Postgres(self).database("b")
        source.sql("CREATE TABLE tag (name text PRIMARY KEY); INSERT INTO tag VALUES ('a')")
        self.stop(self.start(url(source), url(target)))
        source.sql("INSERT INTO tag VALUES (NULL)")
        said = self.replicate(url(source), url(target), "--once", code=1).stderr
        self.assertIn("warning: at least one row of tag could not be read from the source: "
                      "column name: a key column is NULL", said)
        self.assertRegex(said, "hint: correct the rows.*synodctl dlq discard")

        source.sql("UPDATE tag SET name = 'b' WHERE name IS NULL")
        process = self.start(url(source), url(target))
        self.env["SYNODCTL_ENDPOINT"] = f"ipc://{self.data_directories()[0]}/admin.sock"
        self.ctl("dlq", "discard", "--all", "--yes")
        self.stop(process)
        self.replicate(url(source), url(target), "--once")
        self.assertEqual(target.sql("SELECT * FROM tag ORDER BY 1"), [("a",), ("b",)])

    def test_passwords_export_and_more_nodes(self):
        server = Mariadb(self, binlog_row_metadata="MINIMAL")
        source, target = fill(server.database("a")), server.database("b")
        source.sql(f"CREATE USER app IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON *.* TO app")
        data = self.dir / "n1"
        self.env["MYSQL_PWD"] = PASSWORD
        command = url(source, "app:" + quote(PASSWORD, safe="")), url(target, "app"), "--data", data
        process = self.start(*command)
        visible = [Path(f"/proc/{pid}/{name}") for pid in (process.pid, *children(process))
                   for name in ("cmdline", "environ")]
        for path in filter(Path.is_file, [*visible, *data.rglob("*"), self.logs[process]]):
            self.assertFalse(b"tr0ub4dor" in path.read_bytes(), path)

        self.env["SYNODCTL_ENDPOINT"] = f"ipc://{data}/admin.sock"
        (self.dir / "export.yaml").write_text(self.ctl("config", "export").stdout)
        self.ctl("config", "plan", self.dir / "export.yaml", "--exit-code")
        target.sql("UPDATE person SET age = 77 WHERE id = 1")  # A reload would undo this.
        first = json.loads(self.ctl("node", "list", "-o", "json").stdout)["result"][0]["address"]
        for name in "n2", "n3":
            address, path = f"127.0.0.1:{self.port(2)}", self.dir / f"{name}.yaml"
            path.write_text(json.dumps({
                "synod": 1, "name": name, "cluster": "replica", "data": name, "join": True,
                "members": {"n1": first, name: address}}))
            self.spawn(name, [SYNODD, "--config", path])
            self.ctl("node", "add", name, address, "--yes")
        wait_until(lambda: "spreading" not in self.ctl("secret", "list").stdout, "the secrets")
        self.stop(process, signal.SIGKILL)
        source.sql("UPDATE person SET age = 5 WHERE id = 2")
        self.wait_equal(lambda: target.sql("SELECT age FROM person ORDER BY id"),
                        [("77",), ("5",), ("30",)])
        self.expect(self.start(*command), "not verified as equal")

    def test_installed_for_another_user(self):
        for program, folder in (SYNODCTL, "bin"), (SYNODD, "sbin"):
            (self.dir / folder).mkdir()
            shutil.copy(program, self.dir / folder)
        source = fill(Postgres(self).database("a"))
        self.dir.chmod(0o777)
        self.env = {"HOME": str(self.dir), "PATH": "/nonexistent"}
        self.replicate(url(source), "sqlite:b.db", "--once", program=self.dir / "bin/synodctl",
                       cwd=self.dir, user="nobody" if os.geteuid() == 0 else None)
        self.check_ready(source, Sqlite(self, "b"))


if __name__ == "__main__":
    main()
