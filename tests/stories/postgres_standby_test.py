"""A PostgreSQL source whose commits wait for a synchronous standby."""

import threading

from harness import Cluster, Postgres, Sqlite, Story, main, wait_until

ITEM = "CREATE TABLE item (id int PRIMARY KEY, version int NOT NULL)"


class Standby(Story):
    def start_commit(self, row):
        """Returns the function that lets the commit become visible."""
        writer = threading.Thread(target=self.shop.sql, daemon=True, args=(
            "SET synchronous_commit = on; "
            f"UPDATE item SET version = 1 WHERE id = {row}",))
        writer.start()
        self.wait_equal(
            lambda: self.copy.sql(f"SELECT version FROM item WHERE id = {row}"),
            [("1",)])

        def finish():
            wait_until(lambda: self.shop.sql(
                "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE "
                f"wait_event = 'SyncRep' AND query LIKE '%id = {row}%'"),
                "the waiting commit")
            writer.join()
        return finish

    def test_a_lookup_does_not_wait_for_later_commits(self):
        """On a busy server, some of those are always invisible."""
        self.shop = Postgres(self, synchronous_commit="local",
                             synchronous_standby_names="absent").database("shop")
        self.copy = Sqlite(self, "copy")
        self.shop.sql(ITEM)
        self.shop.sql("INSERT INTO item VALUES (1, 0), (2, 0), (3, 0)")
        self.copy.sql(ITEM)
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  shop: {self.shop.connection()}\n"
            f"  copy: {self.copy.connection()}\nsyncs:\n"
            "  items: { from: shop, to: copy, tables: [item], "
            "initial: { load: none }, reconcile: off }\n")
        finish_earlier = self.start_commit(1)
        cluster.ctl("sync", "snapshot", "items", "--table", "item")

        def snapshot():
            return cluster.ctl("snapshot", "list")["result"][0]
        wait_until(lambda: "older transactions" in (snapshot()["problem"] or ""),
                   "the lookup to wait")
        finish_later = self.start_commit(2)
        finish_earlier()
        self.wait_equal(lambda: snapshot()["state"], "finished")
        self.assertEqual(self.copy.sql("SELECT version FROM item ORDER BY id"),
                         [("1",), ("1",), ("0",)])
        finish_later()


if __name__ == "__main__":
    main()
