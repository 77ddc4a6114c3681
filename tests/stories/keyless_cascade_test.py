"""A foreign key's action on a table without a key takes effect once, although both the source's log
and the target's own key carry it. The judges are the rows of both databases."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main

PARENTS = """
    CREATE TABLE marker (id int PRIMARY KEY);
    CREATE TABLE product (id int PRIMARY KEY, code varchar(9) UNIQUE);"""


class KeylessCascade(Story):
    def begin(self, source, target, children):
        """`children` has the definition of the referring column for each table."""
        self.a, self.b, self.tables, self.n_marks = source, target, ["product", *children], 0
        for side in source, target:
            side.sql(PARENTS + ";".join(f"CREATE TABLE {name} (amount int, {column})"
                                        for name, column in children.items()))
        source.sql("INSERT INTO product VALUES (0, 'none'), (1, 'a'), (2, 'b'), (3, 'c')")
        for name, column in children.items():
            values = ["'a'", "'b'", "'c'"] if "(code)" in column else [1, 2, 3]
            if source.options()["type"] == "postgresql":
                source.sql(f"ALTER TABLE {name} REPLICA IDENTITY FULL")
            source.sql(f"INSERT INTO {name} VALUES (5, {values[0]}), (6, {values[0]}),"
                       + ",".join(f"(5, {value})" for value in values))
        self.cluster = Cluster(self)
        self.cluster.apply(f"synod: 1\nconnections:\n  a: {source.connection()}\n"
                           f"  b: {target.connection()}\nsyncs:\n"
                           "  s: { from: a, to: b, tables: all }\n")
        self.wait_equal(lambda: self.rows(self.b), self.rows(self.a), "the load")

    def rows(self, side):
        return {name: sorted(side.sql(f"SELECT * FROM {name}"), key=str) for name in self.tables}

    def change(self, statements):
        """The rows are equal as soon as the transaction has arrived, before any repair."""
        self.n_marks += 1
        self.a.sql(f"BEGIN; {statements}; INSERT INTO marker VALUES ({self.n_marks}); COMMIT")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM marker"), str(self.n_marks))
        self.assertEqual(self.rows(self.b), self.rows(self.a), statements)

    def run_actions(self, source, target, actions=("CASCADE", "SET NULL", "SET DEFAULT")):
        self.begin(source, target, {
            f"by_{parent}_{n}": f"ref {form}, FOREIGN KEY (ref) REFERENCES product ({parent}) "
                                f"ON UPDATE {action} ON DELETE {action}"
            for parent, form in (("id", "int DEFAULT 0"), ("code", "varchar(9) DEFAULT 'none'"))
            for n, action in enumerate(actions)})
        self.change("UPDATE product SET id = 4 WHERE id = 3; UPDATE product SET id = 3 WHERE id = 2;"
                    "UPDATE product SET id = 5 WHERE id = 4")
        self.change("UPDATE product SET code = 'z' WHERE code = 'c'")
        self.change("DELETE FROM product WHERE id = 1; INSERT INTO product VALUES (1, 'a');"
                    "INSERT INTO by_id_0 VALUES (5, 1), (7, 1); UPDATE product SET id = 2 WHERE id = 1")
        self.change("UPDATE by_id_0 SET amount = 8 WHERE ref = 2; DELETE FROM product WHERE id > 2")
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_short_postgres(self):
        server = Postgres(self)
        self.run_actions(server.database("a"), server.database("b"))

    def test_into_mariadb(self):
        self.run_actions(Postgres(self).database("a"), Mariadb(self).database("b"),
                         ("CASCADE", "SET NULL"))

    def test_into_sqlite(self):
        self.run_actions(Postgres(self).database("a"), Sqlite(self, "b"))

    def test_from_sqlite(self):
        source = Sqlite(self, "a")
        source.sql("PRAGMA foreign_keys = ON")
        self.run_actions(source, Postgres(self).database("b"))

    def test_short_sqlite_update_after_a_change_of_a_wider_table(self):
        """The capture must not read the row with the other table's number of columns."""
        columns = ", ".join(f"c{i} int" for i in range(30))
        source, target = Sqlite(self, "a"), Sqlite(self, "b")
        for side in source, target:
            side.sql(f"CREATE TABLE wide (id int PRIMARY KEY, {columns})")
        self.begin(source, target, {"sale": "ref int"})
        self.change("INSERT INTO wide (id) VALUES (1); UPDATE sale SET amount = 7")

    def test_from_mariadb(self):
        """Its cascades are not logged, so a later delete must not pass them."""
        self.begin(Mariadb(self).database("a"), Postgres(self).database("b"), {
            "sale": "ref int, FOREIGN KEY (ref) REFERENCES product (id) ON UPDATE CASCADE"})
        self.change("UPDATE product SET id = 4 WHERE id = 1; DELETE FROM sale WHERE amount = 6")

    def test_references_are_updated_by_the_application(self):
        server = Postgres(self)
        self.begin(server.database("a"), server.database("b"),
                   {"sale": "ref int REFERENCES product (id) DEFERRABLE INITIALLY DEFERRED"})
        self.change("UPDATE product SET id = 4 WHERE id = 1; UPDATE sale SET ref = 4 WHERE ref = 1")

    def test_large_transaction(self):
        server = Postgres(self)
        self.begin(server.database("a"), server.database("b"),
                   {"sale": "ref int REFERENCES product (id) ON UPDATE CASCADE"})
        self.change("INSERT INTO sale SELECT generate_series(1, 60000), 1")
        self.change("UPDATE product SET code = 'z' WHERE id = 1; UPDATE sale SET amount = -amount")
        self.assertNotIn("public.sale may differ", self.cluster.logs())
        self.a.sql("UPDATE product SET id = 4 WHERE id = 1")
        self.wait_equal(lambda: self.rows(self.b) == self.rows(self.a), True, "the reload")
        self.assertIn("public.sale may differ", self.cluster.logs())


if __name__ == "__main__":
    main()
