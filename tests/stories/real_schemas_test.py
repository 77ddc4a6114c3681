"""`synodctl replicate --once` moves the schemas of twelve real applications, with made-up rows.

Each schema moves within its product and to another one. moves/judge.py defines success.
"""

from harness import main
from moves import schemas
from moves.catalogs import open_catalog
from moves.judge import Judge
from moves.samples import Sampler
from moves.story import MARIADB, POSTGRES, SQLITE, MoveStory


class RealSchemas(MoveStory):
    def filled(self, sql, product):
        db = self.database(product, "source")
        catalog = open_catalog(db)
        catalog.load(sql)
        sampler = Sampler(catalog)
        empty = sampler.fill()
        self.assertLess(len(empty), len(sampler.tables) / 4, f"no sample fits {empty}")
        return db

    def check(self, sql, source, target):
        judge = self.move(self.filled(sql, source), self.database(target, "target"))

        self.assert_no_faults(judge.failed_inserts())
        self.assertGreater(judge.n_inserts, len(judge.tables) / 2)

    def test_the_judge_finds_each_kind_of_damage(self):
        source = self.filled(schemas.powerdns(), POSTGRES)
        target = self.database(POSTGRES, "target")
        open_catalog(target).load(schemas.powerdns())
        Sampler(open_catalog(target)).fill()
        judge = Judge(open_catalog(source), open_catalog(target))
        self.assertEqual(judge.faults(""), [])

        target.sql("UPDATE records SET content = content || ' ';"
                   "ALTER TABLE records ALTER disabled SET DEFAULT true;"
                   "ALTER TABLE comments ADD CHECK (modified_at < 10);"
                   "ALTER SEQUENCE tsigkeys_id_seq MINVALUE -9 RESTART -9")

        self.assertRegex("\n".join(judge.faults("")),
                         r"(?s)^the copy of records: .*the schemas differ.*DEFAULT true")
        self.assertRegex("\n".join(judge.failed_inserts()),
                         r"(?s)^the copy of comments rejects.*defaults of records.*tsigkeys num")
        source.sql("ALTER TABLE records REPLICA IDENTITY FULL")
        self.assertRegex("\n".join(judge.faults("")),
                         r"(?s)^the source changed.*REPLICA IDENTITY.*table records changed")

    def test_short_calibre_within_sqlite(self):
        self.check(schemas.calibre(), SQLITE, SQLITE)

    def test_short_davical_within_postgresql(self):
        self.check(schemas.davical(), POSTGRES, POSTGRES)

    def test_short_powerdns_from_postgresql_to_mariadb(self):
        self.check(schemas.powerdns(), POSTGRES, MARIADB)

    def test_short_roundcube_from_sqlite_to_postgresql(self):
        self.check(schemas.roundcube(), SQLITE, POSTGRES)

    def test_short_wordpress_from_mariadb_to_postgresql(self):
        self.check(schemas.wordpress(), MARIADB, POSTGRES)

    def test_short_zoneminder_within_mariadb(self):
        self.check(schemas.zoneminder(), MARIADB, MARIADB)

    def test_cacti_within_mariadb(self):
        self.check(schemas.cacti(), MARIADB, MARIADB)

    def test_cacti_from_mariadb_to_postgresql(self):
        self.check(schemas.cacti(), MARIADB, POSTGRES)

    def test_calibre_from_sqlite_to_postgresql(self):
        self.check(schemas.calibre(), SQLITE, POSTGRES)

    def test_davical_from_postgresql_to_mariadb(self):
        self.check(schemas.davical(), POSTGRES, MARIADB)

    def test_icinga_within_postgresql(self):
        self.check(schemas.icinga(), POSTGRES, POSTGRES)

    def test_icinga_from_postgresql_to_sqlite(self):
        self.check(schemas.icinga(), POSTGRES, SQLITE)

    def test_mediawiki_within_mariadb(self):
        self.check(schemas.mediawiki(), MARIADB, MARIADB)

    def test_mediawiki_from_mariadb_to_postgresql(self):
        self.check(schemas.mediawiki(), MARIADB, POSTGRES)

    def test_powerdns_within_postgresql(self):
        self.check(schemas.powerdns(), POSTGRES, POSTGRES)

    def test_request_tracker_within_postgresql(self):
        self.check(schemas.request_tracker(), POSTGRES, POSTGRES)

    def test_request_tracker_from_postgresql_to_mariadb(self):
        self.check(schemas.request_tracker(), POSTGRES, MARIADB)

    def test_roundcube_within_sqlite(self):
        self.check(schemas.roundcube(), SQLITE, SQLITE)

    def test_synapse_within_sqlite(self):
        self.check(schemas.synapse(), SQLITE, SQLITE)

    def test_synapse_from_sqlite_to_postgresql(self):
        self.check(schemas.synapse(), SQLITE, POSTGRES)

    def test_wordpress_within_mariadb(self):
        self.check(schemas.wordpress(), MARIADB, MARIADB)

    def test_zabbix_within_postgresql(self):
        self.check(schemas.zabbix(), POSTGRES, POSTGRES)

    def test_zabbix_from_postgresql_to_mariadb(self):
        self.check(schemas.zabbix(), POSTGRES, MARIADB)

    def test_zoneminder_from_mariadb_to_postgresql(self):
        self.check(schemas.zoneminder(), MARIADB, POSTGRES)


if __name__ == "__main__":
    main()
