"""The tables in PostgreSQL, and the transactions that change them."""

import random

from soak.lab.databases import Database

# This is the workload `shop` of synod-bench, except that each table records the
# last order that changed it, and that deleted keys are kept for Spark.
SHOP_TABLES = """
CREATE TABLE customers (id bigint, email text NOT NULL,
    spent numeric(12,2) NOT NULL, active_at timestamptz, last_order bigint);
CREATE TABLE products (id bigint, code text NOT NULL,
    on_hand integer NOT NULL, last_order bigint);
CREATE TABLE orders (id bigint, token uuid NOT NULL,
    customer_id bigint NOT NULL, state text NOT NULL, ship_to jsonb,
    created_at timestamptz NOT NULL);
CREATE TABLE order_lines (id bigint, order_id bigint NOT NULL,
    product_id bigint NOT NULL, units integer NOT NULL);
CREATE TABLE deleted_rows (name text, id bigint);

INSERT INTO customers SELECT i, 'user' || i || '@example.org', 0, now()
    FROM generate_series(1, {customers}) i;
INSERT INTO products SELECT i, 'P' || i, 1000000
    FROM generate_series(1, {products}) i;
INSERT INTO orders SELECT i, md5(i::text)::uuid,
        1 + floor(random() * {customers}), 'shipped', '{{"town": "Graz"}}',
        now()
    FROM generate_series(1, {products}) i;
INSERT INTO order_lines SELECT 3 * i + k, i, (i + k) % {products} + 1, k + 1
    FROM generate_series(1, {products}) i, generate_series(0, 2) k;

ALTER TABLE customers ADD PRIMARY KEY (id), ADD UNIQUE (email);
ALTER TABLE products ADD PRIMARY KEY (id), ADD UNIQUE (code);
ALTER TABLE orders ADD PRIMARY KEY (id), ADD UNIQUE (token),
    ADD FOREIGN KEY (customer_id) REFERENCES customers;
ALTER TABLE order_lines ADD PRIMARY KEY (id), ADD UNIQUE (order_id, product_id),
    ADD FOREIGN KEY (order_id) REFERENCES orders ON DELETE CASCADE,
    ADD FOREIGN KEY (product_id) REFERENCES products;

CREATE FUNCTION keep_key() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO deleted_rows VALUES (TG_TABLE_NAME, OLD.id);
    RETURN NULL;
END $$;
CREATE TRIGGER keep_key AFTER DELETE ON orders
    FOR EACH ROW EXECUTE FUNCTION keep_key();
CREATE TRIGGER keep_key AFTER DELETE ON order_lines
    FOR EACH ROW EXECUTE FUNCTION keep_key();

CREATE PROCEDURE place(first bigint, last bigint, INOUT n bigint = 0)
LANGUAGE plpgsql AS $$
DECLARE
    placed bigint := first; buyer bigint; product bigint; percent integer;
BEGIN WHILE placed <= last LOOP
    buyer := 1 + floor(random() * {customers});
    product := 1 + floor(random() * ({products} - 2));
    percent := floor(random() * 100);
    INSERT INTO orders VALUES (placed, md5(placed::text)::uuid, buyer, 'open',
        '{{"town": "Graz"}}', now());
    INSERT INTO order_lines VALUES (3 * placed, placed, product, 1),
        (3 * placed + 1, placed, product + 1, 2),
        (3 * placed + 2, placed, product + 2, 3);
    UPDATE products SET on_hand = on_hand - 1, last_order = placed
        WHERE id IN (product, product + 1, product + 2);
    UPDATE customers
        SET spent = spent + 24.50, active_at = now(), last_order = placed
        WHERE id = buyer;
    UPDATE orders SET state = 'shipped' WHERE id = placed - 50;
    n := n + 8 + FOUND::integer;
    IF percent < 2 THEN
        DELETE FROM orders WHERE id = placed - 20;
        n := n + 4 * FOUND::integer;
    ELSIF percent = 2 THEN
        UPDATE customers SET email = md5(placed::text) || '@example.org'
            WHERE id = buyer;
        n := n + 1;
    END IF;
    COMMIT;
    placed := placed + 1;
END LOOP; END $$
"""


class Shop:
    # The column of each table that holds the number of an order.
    TABLES = {"customers": "last_order", "order_lines": "order_id",
              "orders": "id", "products": "last_order"}
    CHANGES_PER_ORDER = 9

    def __init__(self, db: Database, n_rows: int) -> None:
        self._db = db
        self.last_order = n_rows // 9
        self.n_rows = 9 * self.last_order
        db.sql(SHOP_TABLES.format(customers=4 * self.last_order,
                                  products=self.last_order))
        db.sql("VACUUM (FREEZE, ANALYZE)")
        db.sql("CHECKPOINT")

    def place_orders(self, n: int) -> int:
        """Commits each order by itself. Returns the number of row changes."""
        first = self.last_order + 1
        self.last_order += n
        return int(
            self._db.value(f"CALL place({first}, {self.last_order})") or 0)


class Payments:
    """A single table with a bigint key."""

    TABLES = ("payments",)

    def __init__(self, db: Database, n_rows: int) -> None:
        self._db, self._last_id = db, 0
        db.sql("CREATE TABLE payments (id bigint, account_id bigint, "
               "amount numeric(12,2), state text, made_at timestamptz); "
               f"{self._insert(n_rows)}; "
               "ALTER TABLE payments ADD PRIMARY KEY (id)")
        db.sql("VACUUM (FREEZE, ANALYZE)")

    def _insert(self, n: int) -> str:
        self._last_id += n
        return ("INSERT INTO payments SELECT i, i * 7919 % 1000003, "
                "i * 104729 % 99991 * 0.01, 'open', clock_timestamp() "
                f"FROM generate_series({self._last_id - n + 1}::bigint, "
                f"{self._last_id}) i")

    def _random_rows(self, n: int) -> str:
        ids = random.sample(range(1, self._last_id + 1), min(n, self._last_id))
        return f"id = ANY ('{{{','.join(map(str, ids))}}}')"

    def change(self, n_updates: int, n_replaced: int = 0) -> None:
        """In one transaction, updates and deletes random rows, and inserts as
        many as it deletes."""
        self._db.sql(
            "UPDATE payments SET amount = amount + 1, state = 'corrected' "
            f"WHERE {self._random_rows(n_updates)}; "
            f"DELETE FROM payments WHERE {self._random_rows(n_replaced)}; "
            + self._insert(n_replaced))
