"""This version resumes and finishes a `synodctl replicate` that a release began.

It runs through tests/e2e/released.sh, which builds the release and sets SYNOD_RELEASED.
"""

import os
import signal
from pathlib import Path

from harness import main
from harness.replicate import url
from moves.catalogs import open_catalog
from moves.judge import Judge
from moves.story import MARIADB, POSTGRES, SQLITE, MoveStory

RELEASED = Path(os.environ["SYNOD_RELEASED"]) / "build/demo/node/ctl/synodctl"
KEYS = {POSTGRES: "serial PRIMARY KEY", MARIADB: "integer AUTO_INCREMENT PRIMARY KEY",
        SQLITE: "integer PRIMARY KEY"}
SCHEMA = """
CREATE TABLE team (id {key}, name varchar(20) NOT NULL UNIQUE);
CREATE TABLE person (id {key}, team_id integer NOT NULL, age integer NOT NULL DEFAULT 30,
    FOREIGN KEY (team_id) REFERENCES team (id));
CREATE INDEX by_age ON person (age);
CREATE TABLE visit (page varchar(20));
"""


def write(db, name):
    db.sql(f"""INSERT INTO team (name) VALUES ('{name}');
        INSERT INTO person (team_id) SELECT id FROM team;
        UPDATE person SET age = age + 1;
        DELETE FROM person WHERE team_id = 1 AND age = 33;
        INSERT INTO visit VALUES ('{name}'), ('{name}')""")


class ReleasedReplicate(MoveStory):
    def wait_replicated(self, source, target):
        for query in ("SELECT id, age FROM person ORDER BY id", "SELECT count(*) FROM visit"):
            self.wait_equal(lambda query=query: target.sql(query), source.sql(query))

    def check(self, source_product, target_product, stop_signal):
        source = self.database(source_product, "source")
        target = self.database(target_product, "target")
        source.sql(SCHEMA.format(key=KEYS[source_product]))
        schema = open_catalog(source).dump()
        write(source, "loaded")
        old = self.start(url(source), url(target), program=RELEASED)
        write(source, "streamed by the old")
        self.wait_replicated(source, target)
        self.stop(old, stop_signal)
        write(source, "while stopped")

        new = self.start(url(source), url(target))
        write(source, "streamed by the new")
        self.wait_replicated(source, target)
        self.stop(new)
        write(source, "before the end")
        done = self.replicate(url(source), url(target), "--once")

        self.assertEqual(open_catalog(source).dump(), schema)
        judge = Judge(open_catalog(source), open_catalog(target))
        self.assert_no_faults(judge.faults(done.stdout + done.stderr))
        self.assert_no_faults(judge.failed_inserts())
        self.assertEqual(judge.n_inserts, 3)
        self.assertEqual(self.data_directories(), [])

    def test_within_postgresql(self):
        self.check(POSTGRES, POSTGRES, signal.SIGINT)

    def test_within_mariadb(self):
        self.check(MARIADB, MARIADB, signal.SIGKILL)

    def test_from_mariadb_to_postgresql(self):
        self.check(MARIADB, POSTGRES, signal.SIGINT)

    def test_from_postgresql_to_sqlite(self):
        self.check(POSTGRES, SQLITE, signal.SIGKILL)

    def test_from_sqlite_to_mariadb(self):
        self.check(SQLITE, MARIADB, signal.SIGINT)


if __name__ == "__main__":
    main()
