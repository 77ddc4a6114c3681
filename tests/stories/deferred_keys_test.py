"""Changes that need a deferred foreign key are written beside a row that the target rejects."""

from harness import Cluster, Postgres, Sqlite, Story, main

DEFERRED = "DEFERRABLE INITIALLY DEFERRED"


class DeferredKeys(Story):
    def start(self, dst_type=Postgres, shape="from: src, to: dst", deferral=DEFERRED):
        """Products 1 to 3 each form a cycle with an invoice. Only the target has a note on 3."""
        server = Postgres(self)
        src = server.database("src")
        dst = server.database("dst") if dst_type is Postgres else Sqlite(self, "dst")
        for side in src, dst:
            key = f"invoice int NOT NULL REFERENCES invoice (code) {DEFERRED}"
            side.sql("CREATE TABLE product (area text NOT NULL, nr int NOT NULL,"
                     " PRIMARY KEY (area, nr));"
                     "CREATE TABLE invoice (code int NOT NULL UNIQUE, id integer PRIMARY KEY,"
                     " area text NOT NULL, nr int NOT NULL,"
                     " FOREIGN KEY (area, nr) REFERENCES product (area, nr));"
                     f"ALTER TABLE product ADD {key}; CREATE TABLE done (id integer PRIMARY KEY)")
            side.sql("BEGIN; INSERT INTO product VALUES ('a', 1, 1), ('a', 2, 2), ('a', 3, 3);"
                     "INSERT INTO invoice SELECT nr, nr, area, nr FROM product; COMMIT")
        if deferral != DEFERRED:
            dst.sql(f"ALTER TABLE product ALTER CONSTRAINT product_invoice_fkey {deferral}")
        dst.sql("CREATE TABLE note (id int REFERENCES invoice (id)); INSERT INTO note VALUES (3)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection()}\n"
                      f"syncs:\n  s: {{ {shape}, tables: [product, invoice, done],"
                      " initial: { load: none } }\n")
        return src, dst

    def expect(self, dst, invoices):
        """They must be written with their transaction, and not by a replay."""
        self.wait_equal(lambda: dst.value("SELECT count(*) FROM done"), "1")
        self.assertEqual(dst.sql("SELECT id, code FROM invoice ORDER BY id"), invoices)

    def delete_cycles(self, src, dst):
        src.sql("BEGIN; DELETE FROM invoice; DELETE FROM product;"
                "INSERT INTO done VALUES (1); COMMIT")
        self.expect(dst, [("3", "3")])

    def test_short_only_the_referenced_cycle_returns(self):
        src, dst = self.start(shape="between: [src, dst]")
        self.delete_cycles(src, dst)
        self.wait_equal(lambda: src.sql("SELECT nr FROM product"), [("3",)])

    def test_cycles_in_sqlite(self):
        self.delete_cycles(*self.start(Sqlite))

    def test_cycles_in_a_target_that_cannot_defer(self):
        self.delete_cycles(*self.start(deferral="NOT DEFERRABLE"))

    def test_a_referenced_row_is_replaced(self):
        src, dst = self.start()
        dst.sql("CREATE UNIQUE INDEX ON done ((id > 0))")
        src.sql("BEGIN; DELETE FROM invoice WHERE id = 1;"
                "INSERT INTO invoice VALUES (1, 7, 'a', 1);"
                "INSERT INTO done VALUES (1), (2); COMMIT")
        self.expect(dst, [("2", "2"), ("3", "3"), ("7", "1")])


if __name__ == "__main__":
    main()
