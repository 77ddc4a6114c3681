"""A stale child row does not bring its deleted parent back during a resynchronization."""

from harness import Cluster, Postgres, Story, main, wait_until


def letters(cluster, table):
    return [letter for letter in cluster.dead_letters() if letter["table"] == f"public.{table}"]


def pause_between_replays(cluster, target):
    """A replay that is already in the log would succeed later, with the row as it is now."""
    cluster.ctl("sync", "pause", "s", "--yes")
    wait_until(lambda: not target.sql(
        "SELECT 1 FROM pg_stat_activity WHERE datname = current_database()"
        " AND application_name ~ '^synod:[^:]+:[0-9]+:[0-9]+$'"), "the end of the apply task")
    if letters(cluster, "customer"):
        return True
    cluster.ctl("sync", "resume", "s")
    wait_until(lambda: letters(cluster, "customer"), "the rejected update")
    return False


class StaleChildren(Story):
    def check(self, replay_delete):
        server = Postgres(self)
        a, b = server.database("a"), server.database("b")
        for side in a, b:
            side.sql("CREATE TABLE customer (id int PRIMARY KEY, region int);"
                     "CREATE TABLE orders (id int PRIMARY KEY, n int,"
                     " customer int REFERENCES customer (id));"
                     "CREATE INDEX ON orders (customer);"
                     "CREATE TABLE other (id int PRIMARY KEY)")
        a.sql("INSERT INTO customer VALUES (1); INSERT INTO orders VALUES (1, 0, 1)")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection()}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [customer, orders, other], reconcile: off }}
""")
        wait_until(lambda: b.sql("SELECT id FROM orders"), "the initial load")

        def is_restored():
            return bool(a.sql("SELECT id FROM customer"))

        # The resynchronization cannot end while a table is paused.
        cluster.ctl("sync", "pause", "s", "--table", "public.other", "--yes")
        cluster.kill("n1")
        wait_until(lambda: a.sql(
            "SELECT pg_drop_replication_slot(slot_name), 1 FROM pg_replication_slots"
            " WHERE NOT active AND database = current_database()"), "the slot")
        cluster.start("n1")
        wait_until(lambda: "resynchronizing table public.other" in cluster.run("status").stdout,
                   "the resynchronization of the tables before it")

        # The order stays on b, because its delete waits after a rejected update.
        b.sql("ALTER TABLE orders ADD CHECK (n = 0)")
        a.sql("UPDATE orders SET n = 1")
        wait_until(lambda: letters(cluster, "orders"), "the rejected update")
        replay_delete(cluster, a, b)
        # The replay is rejected, or waits if the delete itself was rejected just before.
        wait_until(lambda: is_restored() or any(
            letter["code"] == "referred" or letter["behind_id"]
            for letter in letters(cluster, "customer")), "the replay")
        self.assertFalse(is_restored())

        cluster.ctl("sync", "resume", "s", "--table", "public.other")
        for side in b, a:
            self.wait_equal(lambda side=side: side.sql("SELECT id FROM customer"), [], side.name)
        self.wait_equal(cluster.dead_letters, [], "an empty dead-letter queue")

    def test_manual_replay(self):
        def replay_delete(cluster, a, _):
            a.sql("DELETE FROM orders; DELETE FROM customer")
            wait_until(lambda: letters(cluster, "customer"), "the rejected delete")
            cluster.ctl("dlq", "replay", str(letters(cluster, "customer")[0]["id"]), "--yes")
        self.check(replay_delete)

    def test_automatic_replay_of_an_update(self):
        """The target lags, so the row is already deleted when its update is replayed."""
        def replay_delete(cluster, a, b):
            b.sql("CREATE TABLE region (id int PRIMARY KEY);"
                  "GRANT SELECT ON region TO PUBLIC;"
                  "ALTER TABLE customer ADD FOREIGN KEY (region) REFERENCES region (id)")
            a.sql("UPDATE customer SET region = 1")
            wait_until(lambda: letters(cluster, "customer"), "the rejected update")
            wait_until(lambda: pause_between_replays(cluster, b), "a pause between two replays")
            b.sql("INSERT INTO region VALUES (1)")
            a.sql("DELETE FROM orders; DELETE FROM customer")
            wait_until(lambda: "customer\tdelete" in cluster.run(
                "log", "rows", "--from", "1", "-n", "1000").stdout, "the captured delete")
            cluster.ctl("sync", "resume", "s")
        self.check(replay_delete)


if __name__ == "__main__":
    main()
