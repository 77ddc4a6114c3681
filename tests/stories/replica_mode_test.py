"""With `apply_mode: replica`, a target repeats no foreign key check, cascade or trigger."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Cluster, Mariadb, Postgres, SqlError, Sqlite, main, wait_until
from harness.limits import LimitStory, definition, series
from harness.replicate import ReplicateStory, kind, url

TABLES = """
    CREATE TABLE team (id integer PRIMARY KEY, name varchar(20) NOT NULL UNIQUE, lead_id integer);
    CREATE TABLE person (id integer PRIMARY KEY, team_id integer NOT NULL, boss_id integer,
        FOREIGN KEY (team_id) REFERENCES team (id) ON DELETE CASCADE ON UPDATE CASCADE,
        FOREIGN KEY (boss_id) REFERENCES person (id) ON DELETE SET NULL);
    CREATE TABLE seat (team_id integer, number integer, PRIMARY KEY (team_id, number),
        FOREIGN KEY (team_id) REFERENCES team (id) ON DELETE CASCADE ON UPDATE CASCADE);
    CREATE TABLE visit (team_id integer, page varchar(20),
        FOREIGN KEY (team_id) REFERENCES team (id) ON DELETE CASCADE ON UPDATE CASCADE)"""
CYCLE = "ALTER TABLE team ADD FOREIGN KEY (lead_id) REFERENCES person (id) ON DELETE SET NULL"
NAMES = ["team", "person", "seat", "visit"]
GRANT = "GRANT SET ON PARAMETER session_replication_role TO"


def create(db):
    db.sql(TABLES)
    if kind(db) == "sqlite":
        db.sql("PRAGMA foreign_keys = ON")
        db.session_setup = "PRAGMA foreign_keys = ON"
    else:
        db.sql(CYCLE)
    if kind(db) == "postgresql":
        db.sql("ALTER TABLE visit REPLICA IDENTITY FULL")
    return db


def add_team(db, key):
    db.sql(f"INSERT INTO team VALUES ({key}, 'team {key}', NULL);"
           f"INSERT INTO person VALUES ({key}1, {key}, NULL), ({key}2, {key}, {key}1);"
           f"INSERT INTO seat VALUES ({key}, 1), ({key}, 2);"
           f"INSERT INTO visit VALUES ({key}, 'home'), ({key}, 'home');"
           f"UPDATE team SET lead_id = {key}1 WHERE id = {key}")


def rows(db):
    return [sorted(db.sql(f"SELECT * FROM {table}"), key=repr) for table in NAMES]


def add_trigger(db, name, statement):
    db.sql(f"CREATE FUNCTION {name}() RETURNS trigger LANGUAGE plpgsql AS $$ "
           f"BEGIN {statement}; RETURN new; END $$;"
           f"CREATE TRIGGER {name} BEFORE INSERT OR UPDATE ON team "
           f"FOR EACH ROW EXECUTE FUNCTION {name}()")


def add_role(db):
    """Returns the options of a connection that has no special privileges."""
    db.sql(f"CREATE ROLE plain LOGIN; ALTER DATABASE {db.name} OWNER TO plain;"
           "GRANT ALL ON ALL TABLES IN SCHEMA public TO plain")
    return {**db.options(), "user": "plain"}


class ReplicaMode(LimitStory, ReplicateStory):
    def start_pair(self):
        server = Postgres(self)
        self.a, self.b = create(server.database("a")), create(server.database("b"))
        self.cluster = Cluster(self)

    def text(self, target=None, **sync):
        return definition({"a": self.a, "b": target or self.b}, s={
            "from": "a", "to": "b", "tables": NAMES, "apply_mode": "replica", **sync})

    def plan(self, text):
        done = self.cluster.run("config", "plan", "-f", "-", "-o", "json", stdin=text)
        return "\n".join(f"{line['class']}: {line['text']} {line.get('repair') or ''}"
                         for line in json.loads(done.stdout)["result"])

    def wait_same(self):
        self.wait_equal(lambda: rows(self.b), rows(self.a))
        self.assertEqual(self.cluster.dead_letters(), [])

    def write_at_random(self, n_steps):
        """Many of the statements cascade, or change keys that other rows reference."""
        for _ in range(n_steps):
            key, other = self.random.sample(range(1, 12), 2)
            try:
                self.random.choice([
                    lambda k=key: add_team(self.a, k),
                    lambda k=key: self.a.sql(f"DELETE FROM team WHERE id = {k}"),
                    lambda k=key: self.a.sql(f"DELETE FROM person WHERE id = {k}1"),
                    lambda k=key, o=other: self.a.sql(f"UPDATE team SET id = {o} WHERE id = {k}"),
                    lambda k=key, o=other: self.a.sql(
                        f"UPDATE person SET team_id = {o}, boss_id = {o}2 WHERE id = {k}1"),
                    lambda k=key: self.a.sql(
                        f"BEGIN; DELETE FROM team WHERE id = {k};"
                        f"INSERT INTO team VALUES ({k}, 'again {k}', NULL); COMMIT"),
                ])()
            except SqlError:
                pass  # The source has refused the statement.

    def follow_cascades(self):
        for key in 1, 2, 3:
            add_team(self.a, key)
        self.cluster.apply(self.text())
        self.write_at_random(150)
        self.wait_same()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.write_at_random(400)
        self.cluster.ctl("sync", "resume", "s")
        self.cluster.restart("n1")
        self.wait_same()
        self.cluster.ctl("sync", "compare", "s")

    def test_short_cascades_and_triggers_act_once(self):
        self.start_pair()
        for db in self.a, self.b:
            add_trigger(db, "stamp", "new.name := left(new.name, 12) || '!'")
        plan = self.plan(self.text())
        self.assertIn("replica mode: b skips its foreign key checks, cascades and triggers", plan)
        self.assertNotIn("trigger stamp", plan)
        self.follow_cascades()

    def test_cascades_into_mariadb(self):
        self.a = create(Postgres(self).database("a"))
        self.b = create(Mariadb(self).database("b"))
        self.cluster = Cluster(self)
        self.follow_cascades()

    def test_cascades_from_sqlite(self):
        self.a, self.b = create(Sqlite(self, "a")), Postgres(self).database("b")
        self.b.sql(TABLES)
        self.cluster = Cluster(self)
        self.follow_cascades()

    def test_mode_can_be_changed(self):
        def insert_and_read(key):
            self.a.sql(f"INSERT INTO team VALUES ({key}, 't{key}', NULL)")
            return wait_until(lambda: self.b.value(f"SELECT name FROM team WHERE id = {key}"), "it")

        self.start_pair()
        add_trigger(self.b, "stamp", "new.name := new.name || '!'")
        for key, mode, mark in (1, "checked", "!"), (2, "replica", ""), (3, "checked", "!"):
            self.cluster.apply(self.text(apply_mode=mode, reconcile="off"))
            self.assertEqual(insert_and_read(key), f"t{key}{mark}")

    def test_trigger_for_replicas_sees_each_change(self):
        self.start_pair()
        self.b.sql("CREATE TABLE audit (name text)")
        add_trigger(self.b, "record", "INSERT INTO audit VALUES (new.name)")
        self.assertRegex(self.plan(self.text()),
                         "trigger record writes data that is not replicated .* does not fire in "
                         "replica mode .*ENABLE ALWAYS TRIGGER")
        self.b.sql("ALTER TABLE team ENABLE REPLICA TRIGGER record")
        self.cluster.apply(self.text())
        self.a.sql("INSERT INTO team VALUES (1, '0', NULL)")
        self.wait_same()
        self.a.sql("UPDATE team SET name = name::integer + 1;" * 50)
        self.wait_equal(lambda: self.b.value("SELECT count(DISTINCT name) FROM audit"), "51")

    def test_short_plan_names_obstacles(self):
        self.start_pair()
        self.assertIn("`apply_mode: replica` would skip them, and is safe here",
                      self.plan(self.text(apply_mode="checked")))
        filtered = [{"table": "team", "where": {"a": "id > 5"}}, *NAMES[1:]]
        for tables, why in ((NAMES[:-1], "public.visit is not in this sync"),
                            (filtered, "public.team does not get all of the source's changes")):
            self.assertRegex(self.plan(self.text(tables=tables, apply_mode="checked")),
                             f"checked mode: .* does not fit, because .*{why}")
            self.assertIn(f"{why}, so replica mode can leave rows without a parent",
                          self.plan(self.text(tables=tables)))

        plain = add_role(self.b)
        self.assertRegex(self.plan(self.text(plain, apply_mode="checked")),
                         "does not fit, because role plain may not set session_replication_role")
        self.assert_rejected(self.text(plain), GRANT)
        self.assertNotIn("permission denied", Path(f"{self.b.server.home}.log").read_text())
        self.assert_rejected(
            definition({"a": self.a, "b": self.b},
                       s={"between": ["a", "b"], "tables": ["team"], "apply_mode": "replica"}),
            "only for one-way syncs")
        self.assert_rejected(self.text(create(Sqlite(self, "c"))),
                             "only PostgreSQL, MySQL and MariaDB targets have it")

    def assert_obstacle(self, why, **sync):
        self.assertRegex(self.plan(self.text(apply_mode="checked", **sync)),
                         f"does not fit, because .*{why}")
        self.assertRegex(self.plan(self.text(**sync)), f"warning: .*{why}")

    def assert_safe(self, **sync):
        self.assertIn("is safe here", self.plan(self.text(apply_mode="checked", **sync)))

    def key_must_hold_on_the_source(self, a, b):
        self.a, self.b, self.cluster = a, b, Cluster(self)
        for db in a, b:
            db.sql("CREATE TABLE p (id integer PRIMARY KEY);"
                   "CREATE TABLE c (id integer PRIMARY KEY, x integer, y integer,"
                   f" FOREIGN KEY (x) REFERENCES {'p' if db is a else 'p (id) ON DELETE CASCADE'})")
        why = r"c \({}\) references .*p, and the source does not enforce".format
        self.assert_safe(tables=["p", "c"])
        self.assert_obstacle(why("x"), tables=["p", {"table": "c", "except": ["x"]}])
        b.sql("ALTER TABLE c ADD own integer")
        for column in "y", "own":
            b.sql(f"ALTER TABLE c ADD CONSTRAINT {column}_p FOREIGN KEY ({column}) "
                  "REFERENCES p (id) ON DELETE SET NULL")
            self.assert_obstacle(why(column), tables=["p", "c"])
            b.sql(f"ALTER TABLE c DROP CONSTRAINT {column}_p")

    def test_key_must_hold_on_postgres(self):
        server = Postgres(self)
        self.key_must_hold_on_the_source(server.database("a"), server.database("b"))
        self.a.sql("ALTER TABLE c ADD FOREIGN KEY (y) REFERENCES p NOT VALID")
        self.b.sql("ALTER TABLE c ADD FOREIGN KEY (y) REFERENCES p")
        self.assert_obstacle("the source does not enforce", tables=["p", "c"])

    def test_key_must_hold_on_sqlite(self):
        self.key_must_hold_on_the_source(Sqlite(self, "a"), Mariadb(self).database("b"))

    def test_trigger_that_still_fires_is_an_obstacle(self):
        self.start_pair()
        self.b.sql("CREATE TABLE audit (name text)")
        add_trigger(self.b, "record", "DELETE FROM audit")
        self.b.sql("ALTER TABLE team ENABLE ALWAYS TRIGGER record")
        self.assert_obstacle("trigger record writes .* without foreign key checks and cascades")
        self.b = create(Mariadb(self).database("b"))
        self.b.sql("CREATE TABLE audit (name text); CREATE TRIGGER stamp BEFORE INSERT ON team "
                   "FOR EACH ROW SET NEW.name = 'x'")
        self.assert_safe()
        self.b.sql("CREATE TRIGGER record AFTER INSERT ON team FOR EACH ROW DELETE FROM audit")
        self.assert_obstacle("trigger record writes .* without foreign key checks and cascades")

    def test_trigger_that_starts_to_fire_is_an_obstacle(self):
        self.start_pair()
        add_trigger(self.b, "stamp", "new.name := 'x'")
        self.assert_safe()
        self.b.sql("ALTER TABLE team ENABLE REPLICA TRIGGER stamp")
        self.assert_obstacle("trigger stamp fires only in replica mode")
        self.b.sql("DROP TRIGGER stamp ON team;"
                   "CREATE RULE keep AS ON DELETE TO seat DO INSTEAD NOTHING;"
                   "ALTER TABLE seat ENABLE REPLICA RULE keep")
        self.assert_obstacle("rule keep fires only in replica mode")

    def test_trigger_of_a_partition_is_an_obstacle(self):
        self.start_pair()
        self.a.sql("CREATE TABLE log (id integer PRIMARY KEY)")
        self.b.sql("CREATE TABLE log (id integer PRIMARY KEY) PARTITION BY RANGE (id);"
                   "CREATE TABLE rest PARTITION OF log DEFAULT; CREATE TABLE audit (name text)")
        add_trigger(self.b, "record", "DELETE FROM audit")
        self.assert_safe(tables=["log"])
        self.b.sql("CREATE TRIGGER own AFTER INSERT ON rest FOR EACH ROW EXECUTE FUNCTION record()")
        self.assert_obstacle("trigger own of partition public.rest .* does not fire",
                             tables=["log"])
        self.assertRegex(self.plan(self.text(tables=["log"])), 'rest"? ENABLE ALWAYS TRIGGER')

    def test_deferrable_constraint_must_hold_on_the_source(self):
        self.start_pair()
        for constraint, columns in (("UNIQUE (team_id, boss_id)", "team_id, boss_id"),
                                    ("EXCLUDE (boss_id WITH =)", "boss_id WITH =")):
            self.b.sql(f"ALTER TABLE person ADD {constraint} DEFERRABLE INITIALLY DEFERRED")
            self.assert_obstacle(f"public.person: .*deferrable constraint .*{columns}")
            self.a.sql(f"ALTER TABLE person ADD {constraint} DEFERRABLE")
            self.assert_safe()
        self.assertNotIn("deferrable", self.plan(self.text()))
        for db in self.a, self.b:
            db.sql("CREATE TABLE tag (id integer PRIMARY KEY, a text UNIQUE DEFERRABLE, b text)")
        self.assert_safe(tables=[{"table": "tag", "except": ["b"]}])
        for keys in {"except": ["a"]}, {"deletes": "keep"}:
            self.assert_obstacle("deferrable constraint UNIQUE", tables=[{"table": "tag", **keys}])

    def start_with_keys(self, b, action):
        """Only the target has the table `note`."""
        self.a, self.b = Postgres(self).database("a"), b
        for db in self.a, self.b:
            db.sql("CREATE TABLE team (id integer PRIMARY KEY);"
                   "CREATE TABLE person (id integer PRIMARY KEY, team_id integer,"
                   f" FOREIGN KEY (team_id) REFERENCES team (id) ON DELETE {action})")
        self.a.sql("INSERT INTO team VALUES (1), (2)")
        self.cluster = Cluster(self)
        self.cluster.apply(self.text(tables=["team", "person"]))
        self.wait_count(self.b, "team", 2)
        self.b.sql("CREATE TABLE note (id integer PRIMARY KEY, team_id integer, CONSTRAINT "
                   f"note_team FOREIGN KEY (team_id) REFERENCES team (id) ON DELETE {action})")

    def test_repair_keeps_a_referenced_row(self):
        self.start_with_keys(Postgres(self).database("b"), "NO ACTION")
        self.b.sql("INSERT INTO team VALUES (7), (8); INSERT INTO note VALUES (1, 7);"
                   "INSERT INTO person VALUES (1, 8)")
        self.cluster.run("reconcile", "run", "s")
        with ThreadPoolExecutor() as pool:
            pool.submit(self.cluster.run, "reconcile", "repair", "s", "--yes")
            self.wait_count(self.b, "team WHERE id = 8", 0)
            self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)
            self.assertEqual(self.b.sql("SELECT id FROM team WHERE id > 2"), [("7",)])
            self.b.sql("DELETE FROM note")
            self.wait_count(self.b, "team", 2)

    def validate_other_table(self, b):
        self.start_with_keys(b, "CASCADE")
        self.b.sql("INSERT INTO note VALUES " + ", ".join(f"({i}, 1)" for i in range(12_000)) +
                   ", (12000, 2)")
        self.cluster.ctl("sync", "compare", "s")
        self.a.sql("DELETE FROM team WHERE id = 2")
        self.wait_count(self.b, "team", 1)
        message = "table public.team: on b, rows of .*note violate foreign key note_team"
        for command in ("reconcile", "run", "s"), ("sync", "cutover", "s", "--yes"):
            self.assert_refused(self.cluster.run(*command, cwd=self.dir), message)
        self.assertRegex(" ".join(self.cluster.run("status").stdout.split()), message)
        self.b.sql("DELETE FROM note WHERE team_id = 2")
        self.cluster.ctl("reconcile", "run", "s")

    def test_postgres_key_of_another_table_is_validated(self):
        self.validate_other_table(Postgres(self).database("b"))

    def test_mariadb_key_of_another_table_is_validated(self):
        self.validate_other_table(Mariadb(self).database("b"))

    def test_unreadable_key_of_another_table_is_reported(self):
        self.start_pair()
        plain = add_role(self.b)
        self.b.sql(f"{GRANT} plain")
        self.cluster.apply(self.text(plain))
        self.b.sql("CREATE TABLE note (team_id integer REFERENCES team, at point)")
        self.assert_refused(self.cluster.run("sync", "compare", "s"),
                            "the foreign key of public.note cannot be validated")
        self.b.sql("GRANT SELECT ON note TO plain")
        self.cluster.ctl("sync", "compare", "s")

    def test_erasure_names_the_rows_that_remain(self):
        self.start_with_keys(Postgres(self).database("b"), "CASCADE")
        self.b.sql("CREATE TABLE mention (team_id integer REFERENCES team ON DELETE SET NULL)")
        report = self.cluster.run("erase", "--table", "team", "--key", "id=1", "--dry-run",
                                  "-o", "json").stdout
        self.assertEqual(report.count("replica mode skips its ON DELETE action"), 2, report)

    def test_plan_and_journal_follow_no_cascades(self):
        self.start_with_keys(Postgres(self).database("b"), "CASCADE")
        self.a.sql("INSERT INTO person VALUES (1, 1)")
        self.wait_count(self.b, "person", 1)
        tables = ["team", "person"]
        self.cluster.apply(self.text(tables=tables, mode="shadow"))
        self.b.sql("INSERT INTO team VALUES (7); INSERT INTO note VALUES (1, 7)")
        self.assertIn("foreign keys in b will delete 1 row",
                      self.plan(self.text(tables=tables, apply_mode="checked")))
        self.assertNotIn("foreign keys in b", self.plan(self.text(tables=tables)))

        self.cluster.apply(self.text(tables=["team"]))
        self.wait_count(self.b, "team", 2)
        self.b.sql("CREATE TABLE t (id integer PRIMARY KEY); CREATE TABLE u (id integer PRIMARY "
                   "KEY, t_id integer REFERENCES t ON DELETE CASCADE);"
                   "INSERT INTO t VALUES (1); INSERT INTO u VALUES (55, 1)")
        self.a.sql("CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t VALUES (1), (2);"
                   "CREATE TABLE u (id integer PRIMARY KEY, t_id integer)")
        self.cluster.apply(self.text(tables=["team", "t", "u"], reconcile="off"))
        self.wait_count(self.b, "t", 2)
        self.a.sql("DELETE FROM t")
        self.wait_count(self.b, "t", 0)
        self.wait_count(self.b, "u", 1)
        for entry in self.cluster.run("reconcile", "journal", "-o", "name").stdout.split():
            self.assertNotIn("id=55", self.cluster.run("reconcile", "journal", entry).stdout)

    def test_source_that_does_not_log_cascades(self):
        self.a = create(Mariadb(self).database("a"))
        self.b = create(Postgres(self).database("b"))
        self.cluster = Cluster(self)
        self.assert_rejected(self.text(), "not possible, because a does not log cascades")

    def test_revoked_privilege_stops_the_target(self):
        self.start_pair()
        plain = add_role(self.b)
        self.b.sql(f"{GRANT} plain")
        self.cluster.apply(self.text(plain))
        self.b.sql("REVOKE SET ON PARAMETER session_replication_role FROM plain")
        self.cluster.restart("n1")
        add_team(self.a, 1)
        wait_until(lambda: GRANT in " ".join(self.cluster.run("status").stdout.split()), "advice")
        self.b.sql(f"{GRANT} plain")
        self.wait_same()

    def check_violation(self, table, row):
        """Only the target has the foreign key, and the row is in the table's last part."""
        self.a.sql(f"INSERT INTO {table} VALUES {row}")
        self.wait_count(self.b, f"{table} WHERE team_id = 7", 1)
        message = f"table public.{table}: on b, rows violate foreign key {table}_team, " \
            r"because values of \(team_id\) are missing from .*team \(id\)"
        for command in ("reconcile", "run", "s"), ("sync", "compare", "s"), \
                       ("sync", "cutover", "s", "--yes"):
            self.assert_refused(self.cluster.run(*command, cwd=self.dir), message)
        self.assertRegex(" ".join(self.cluster.run("status").stdout.split()), message)
        self.a.sql(f"DELETE FROM {table} WHERE team_id = 7")
        self.wait_count(self.b, f"{table} WHERE team_id = 7", 0)
        self.cluster.ctl("reconcile", "run", "s")
        self.assertNotIn("violate", self.cluster.run("status").stdout)

    def validate_keys(self, a, b):
        self.a, self.b = a, b
        for db in a, b:
            db.sql("CREATE TABLE team (id integer PRIMARY KEY);"
                   "CREATE TABLE person (id integer PRIMARY KEY, team_id integer);"
                   "CREATE TABLE visit (team_id integer, page varchar(900))")
        for table in "person", "visit":
            b.sql(f"ALTER TABLE {table} ADD CONSTRAINT {table}_team "
                  "FOREIGN KEY (team_id) REFERENCES team (id)")
        a.sql("ALTER TABLE visit REPLICA IDENTITY FULL; INSERT INTO team VALUES (1);"
              f"INSERT INTO person SELECT i, nullif(i % 2, 0) FROM {series(25_000)};"
              f"INSERT INTO visit SELECT 1, rpad(i::text, 900, 'x') FROM {series(12_000)}")
        self.cluster = Cluster(self)
        self.cluster.apply(self.text(tables=["team", "person", "visit"]))
        self.cluster.ctl("sync", "wait", "s")
        self.check_violation("person", "(30000, 7)")
        self.check_violation("visit", "(7, rpad('last', 900, 'x'))")
        self.cluster.ctl("sync", "cutover", "s", "--yes", cwd=self.dir)

    def test_postgres_keys_are_validated(self):
        server = Postgres(self)
        self.validate_keys(server.database("a"), server.database("b"))

    def test_mariadb_keys_are_validated(self):
        self.validate_keys(Postgres(self).database("a"), Mariadb(self).database("b"))

    def start_with_target_key(self, rows_sql, **sync):
        """Only the target has the foreign key."""
        server = Postgres(self)
        self.a, self.b = server.database("a"), server.database("b")
        for db in self.a, self.b:
            db.sql("CREATE TABLE team (id integer PRIMARY KEY);"
                   "CREATE TABLE person (id integer PRIMARY KEY, team_id integer);"
                   "CREATE TABLE visit (id integer PRIMARY KEY)")
        self.b.sql("ALTER TABLE person ADD CONSTRAINT person_team "
                   "FOREIGN KEY (team_id) REFERENCES team (id)")
        self.a.sql(rows_sql)
        self.cluster = Cluster(self)
        self.cluster.apply(self.text(tables=["team", "person", "visit"], **sync))

    def assert_cutover_is_refused(self):
        self.assert_refused(self.cluster.run("sync", "cutover", "s", "--yes", cwd=self.dir),
                            "rows violate foreign key person_team")

    def test_keys_are_validated_while_another_table_is_loaded(self):
        self.start_with_target_key(
            "INSERT INTO team VALUES (1); INSERT INTO person VALUES (1, 7);"
            f"INSERT INTO visit SELECT i FROM {series(5000)}", initial={"chunk": 10, "rate": 20})
        self.wait_count(self.b, "person", 1)
        self.cluster.ctl("verify", "run", "s", "--table", "team")
        self.assert_refused(self.cluster.run("verify", "run", "s", "--table", "person"),
                            "person was not verified: .*foreign keys .* initial load")
        self.assertNotIn("violate", self.cluster.run("status").stdout)
        self.cluster.apply(self.text(tables=["team", "person", "visit"]))
        self.cluster.ctl("sync", "wait", "s")
        self.cluster.ctl("verify", "run", "s", "--table", "visit")
        self.assert_cutover_is_refused()
        self.assert_refused(self.cluster.run("verify", "run", "s"), "violate foreign key")

    def test_parent_in_flight_is_no_violation(self):
        self.start_with_target_key("INSERT INTO person VALUES (1, 7)")
        self.cluster.ctl("sync", "wait", "s")
        self.b.sql("BEGIN; LOCK TABLE team IN SHARE MODE")
        self.a.sql("INSERT INTO team VALUES (7)")
        with ThreadPoolExecutor() as pool:
            run = pool.submit(self.cluster.run, "verify", "run", "s", "--table", "person")
            try:
                wait_until(lambda: run.done() or '"running":true' in self.cluster.run(
                    "verify", "status", "s", "-o", "json").stdout.replace(" ", ""),
                    "the report of progress")
            finally:
                self.b.sql("COMMIT")
        self.assertEqual(run.result().returncode, 0, run.result().stderr)

    def test_cutover_validates_keys_after_a_parent_changed_its_key(self):
        self.start_with_target_key("INSERT INTO team VALUES (1); INSERT INTO person VALUES (1, 1)")
        self.cluster.ctl("sync", "wait", "s")
        self.cluster.ctl("verify", "run", "s")
        self.a.sql("UPDATE team SET id = 2")
        self.assert_cutover_is_refused()

    def test_reversed_sync_is_checked(self):
        self.a = create(Postgres(self).database("a"))
        self.b = create(Mariadb(self).database("b"))
        self.cluster = Cluster(self)
        add_team(self.a, 1)
        self.cluster.apply(self.text(tables=NAMES[:-1]))
        self.cluster.ctl("sync", "cutover", "s", "--reverse", "--yes", cwd=self.dir)
        self.b.sql("DELETE FROM team")
        self.wait_count(self.a, "person", 0)

    def test_config_new_writes_it_where_it_is_safe(self):
        def has_mode(target, *args):
            done = self.cluster.run("config", "new", "--from", url(self.a) + "?sslmode=disable",
                                    "--to", target + "?sslmode=disable", *args)
            self.assertEqual(done.returncode, 0, done.stderr)
            return "apply_mode: replica" in done.stdout

        self.start_pair()
        add_role(self.b)
        self.assertTrue(has_mode(url(self.b), *NAMES))
        self.assertFalse(has_mode(url(self.b), "team", "person"))
        self.assertFalse(has_mode(url(self.b), "--both-ways", *NAMES[:-1]))
        self.assertFalse(has_mode(url(self.b, "plain"), *NAMES))

    def test_replicate_uses_it_where_it_is_safe(self):
        server = Postgres(self)
        self.a = create(server.database("a"))
        add_team(self.a, 1)
        for name, login, mode in ("b", None, "replica mode"), ("c", "plain", "checked mode"):
            self.b = server.database(name)
            if login:
                add_role(self.b)
            process = self.start(url(self.a), url(self.b, login))
            self.assertIn(f"Using {mode}", self.logs[process].read_text())
            self.write_at_random(100)
            self.wait_equal(lambda: rows(self.b), rows(self.a))
            self.stop(process)

    def test_replicate_uses_it_between_products(self):
        postgres, mariadb, sqlite = Postgres(self), Mariadb(self), create(Sqlite(self, "a"))
        for a, b in ((create(postgres.database("a")), mariadb.database("b")),
                     (sqlite, mariadb.database("c")), (sqlite, postgres.database("d"))):
            process = self.start(url(a), url(b))
            self.assertIn("Using replica mode", self.logs[process].read_text())
            self.stop(process)

    def test_index_that_the_target_cannot_have_is_not_missed(self):
        self.a, self.b = create(Postgres(self).database("a")), Mariadb(self).database("b")
        self.a.sql("CREATE UNIQUE INDEX leads ON person (team_id) WHERE boss_id IS NULL")
        self.cluster = Cluster(self)
        add_team(self.a, 1)
        self.cluster.apply(self.text(schema="mirror", apply_mode="checked"), "--create")
        wait_until(lambda: "leads" in self.cluster.run("status").stdout, "the note")
        self.wait_same()
        self.cluster.ctl("sync", "compare", "s")
        self.cluster.ctl("reconcile", "run", "s")

    def test_setup_script_grants_the_privilege(self):
        self.start_pair()
        plain = add_role(self.b)

        def script(mode):
            return self.cluster.run("connection", "setup", "b", "--sql", "-f", "-",
                                    stdin=self.text(plain, apply_mode=mode)).stdout

        self.assertNotIn(GRANT, script("checked"))
        self.b.sql(script("replica"))
        self.cluster.apply(self.text(plain))


if __name__ == "__main__":
    main()
