"""`schema: mirror` follows migrations in which an object changes its role, or one step depends on
another. The judges are the servers' own dumps."""

from harness import Mariadb, Postgres, main
from mirror_test import ONE_WAY, SchemaStory


class Deploys(SchemaStory):
    def begin(self, schema, shape=ONE_WAY, server=Postgres):
        self.open(server(self))
        self.a.sql(schema)
        self.start(shape)
        self.expect_equal()

    def deploy(self, migration):
        self.a.sql(migration)
        self.expect_equal(migration)
        self.expect_no_person()

    def test_short_padded_column(self):
        self.begin("CREATE TABLE item (id int PRIMARY KEY)")
        self.deploy("ALTER TABLE item ADD code char(5); INSERT INTO item VALUES (1, 'abc')")

    def test_padded_column_across_products(self):
        self.open(Mariadb(self), Postgres(self))
        self.start(ONE_WAY)
        self.a.sql("ALTER TABLE author ADD code char(5); UPDATE author SET code = 'abc'")
        self.wait_equal(lambda: self.b.sql("SELECT to_jsonb(a) ->> 'code' ~ '^abc' FROM author a"),
                        [("t",), ("t",)])
        self.expect_no_person()


if __name__ == "__main__":
    main()
