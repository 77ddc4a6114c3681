"""`schema: mirror` follows migrations in which an object changes its role, or one step depends on
another. The judges are the servers' own dumps."""

from harness import Mariadb, Postgres, main, wait_until
from mirror_test import ONE_WAY, TWO_WAY, SchemaStory, dump_rows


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

    def test_short_drop_expression(self):
        self.begin("CREATE VIEW total AS SELECT sum(gross) FROM book")
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION;"
                    "UPDATE book SET gross = 0 WHERE id = 1; UPDATE book SET price = 7")

    def test_drop_expression_in_an_idle_table(self):
        self.begin("SELECT 1")
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION")
        self.deploy("UPDATE book SET gross = 0")

    def test_drop_expression_two_way(self):
        self.begin("SELECT 1", TWO_WAY)
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION; UPDATE book SET gross = id")
        self.b.sql("UPDATE book SET gross = 9")
        self.wait_equal(lambda: self.a.value("SELECT sum(gross) FROM book"), "27")

    def test_drop_expression_in_mariadb(self):
        self.begin("SELECT 1", server=Mariadb)
        self.deploy("ALTER TABLE book MODIFY gross decimal(9, 2); UPDATE book SET gross = id")

    def test_generated_column_is_replaced(self):
        self.begin("SELECT 1")
        self.deploy("ALTER TABLE book DROP gross, ADD gross text; UPDATE book SET gross = 'x'")

    def test_drop_expression_with_evolve(self):
        self.open(Postgres(self))
        self.start("from: a, to: b, schema: evolve", "--create")
        self.wait_equal(lambda: self.b.value("SELECT count(gross) FROM book"), "3")
        self.a.sql("ALTER TABLE book ALTER gross DROP EXPRESSION; UPDATE book SET gross = id")
        self.wait_equal(lambda: self.b.value("SELECT sum(gross) FROM book"), "6")
        self.expect_no_person()

    def test_short_table_that_cannot_be_created(self):
        self.begin("SELECT 1")
        self.b.sql("CREATE TYPE price AS (amount int)")
        self.a.sql("""CREATE TABLE price (id int PRIMARY KEY);
            CREATE TABLE refund (id int PRIMARY KEY); INSERT INTO refund VALUES (1)""")
        self.wait_equal(lambda: dump_rows(self.b).get("refund"), [("1",)])
        wait_until(lambda: "another object there has its name" in
                   self.cluster.run("status", "-o", "table").stdout, "the reason in status")
        self.b.sql("DROP TYPE price")
        self.deploy("INSERT INTO price VALUES (1)")

    def test_column_with_the_row_type_of_a_new_table(self):
        self.begin("SELECT 1")
        self.deploy("""CREATE TABLE price (id int PRIMARY KEY); INSERT INTO price VALUES (1);
            CREATE TABLE history (id int PRIMARY KEY, was price, earlier price[]);
            INSERT INTO history SELECT 1, p, ARRAY[p] FROM price p""")

    def test_short_wider_columns_under_a_view(self):
        view = "CREATE VIEW names AS SELECT * FROM person"
        self.begin(f"CREATE TABLE person (id int PRIMARY KEY, name varchar(5), n int); {view}")
        self.deploy(f"""DROP VIEW names;
            ALTER TABLE person ALTER name TYPE varchar(255), ALTER n TYPE bigint; {view};
            INSERT INTO person VALUES (1, repeat('x', 30), 5000000000)""")


if __name__ == "__main__":
    main()
