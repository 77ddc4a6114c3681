"""Counters with `base: keep`, on PostgreSQL sides that log no before images."""

import os
import signal

from harness import Cluster, Postgres, Story, main, wait_until

INCREMENT = "UPDATE item SET visits = visits + 1"
VERSIONS = 20  # A row's record lists eight.


class KeptBase(Story):
    def test_a_side_that_lags_many_versions_loses_no_increment(self):
        server = Postgres(self)
        a, b = server.database("a"), server.database("b")
        for side in a, b:
            side.sql("CREATE TABLE item (id int PRIMARY KEY, visits int)")
        a.sql("INSERT INTO item VALUES (1, 0)")
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\nsyncs:\n"
            "  s: { between: [a, b], tables: [item], base: keep,\n"
            "       conflicts: { fields: { visits: { merge: add-deltas } } } }\n")
        self.wait_equal(lambda: b.value("SELECT visits FROM item"), "0")

        def increment_and_capture():
            a.sql(INCREMENT)
            lsn = a.value("SELECT pg_current_wal_lsn()")
            wait_until(lambda: a.sql("SELECT 1 FROM pg_replication_slots WHERE database = 'a' "
                                     f"AND confirmed_flush_lsn >= '{lsn}'"), "the capture")

        # The ledger learns which version b had only after many later ones.
        find_sender = "SELECT max(active_pid) FROM pg_replication_slots WHERE database = 'b'"
        sender = int(wait_until(lambda: b.value(find_sender), "b's capture"))
        os.kill(sender, signal.SIGSTOP)
        try:
            increment_and_capture()
            self.wait_equal(lambda: b.value("SELECT visits FROM item"), "1")
            b.sql(INCREMENT)
            for _ in range(VERSIONS - 1):
                increment_and_capture()
        finally:
            os.kill(sender, signal.SIGCONT)
        for side in a, b:
            self.wait_equal(lambda side=side: side.value("SELECT visits FROM item"),
                            str(VERSIONS + 1))


if __name__ == "__main__":
    main()
