"""Each checker accepts what is right, and gives each defect its verdict."""

import json
import unittest
from unittest import mock

from soak.oracle.alarms import RACING_TABLES, false_alarms
from soak.oracle.exemptions import Exemptions
from soak.oracle.final import FinalChecker
from soak.oracle.snapshots import SnapshotChecker
from soak.oracle.stream import StreamChecker
from soak.oracle.tables import TableChecker
from soak.run import Failure, NotYet, Run, Verdict
from soak.workload.model import Change, Increment, Insert, Race, Update
from soak.workload.record import Record
from soak.workload.schema import KEY_RANGE, create_schema

SCHEMA = create_schema(2, cascades=True, keyless=True)
TABLES = list(SCHEMA.values())
SALE = [Increment("account", (0,), "balance", 5),
        Insert("payment", [{"id": 1, "amount": 5}])]

Snapshot = dict[str, list[str]]


class Oracle(unittest.TestCase):
    def setUp(self) -> None:
        self.record = Record(SCHEMA, 2)

    def commit(self, writer: int, *changes: Change) -> Snapshot:
        history = self.record.histories[writer]
        txn_id = writer * KEY_RANGE + len(history)
        history.append([*changes, Insert("txn", [{"id": txn_id}])])
        model = self.record.final_model()
        return {table.name: model.lines(table) for table in TABLES}

    def verdict(self, first: Snapshot, second: Snapshot) -> Verdict:
        try:
            FinalChecker(self.record, TABLES).check({"a": first, "b": second})
        except NotYet as reason:
            return reason.verdict
        return Verdict.RIGHT

    def test_snapshots_may_lag_but_not_tear_or_go_back(self) -> None:
        old, new = self.commit(1), self.commit(1, *SALE)
        for state, n_payments in ((old, 1), (new, 0), (new, 2)):
            wrong = state | {"payment": ["1|5"] * n_payments}
            with self.assertRaisesRegex(Failure, "a.payment"):
                SnapshotChecker("a", self.record).check(TABLES, wrong)
        checker = SnapshotChecker("a", self.record)
        checker.check(TABLES, old)
        checker.check(TABLES, new)
        with self.assertRaisesRegex(Failure, "went back"):
            checker.check(TABLES, old)
        checker.check(TABLES, old, max_rewinds=1)
        checker.check(TABLES, new, max_rewinds=1)
        with self.assertRaisesRegex(Failure, "went back"):
            checker.check(TABLES, old, max_rewinds=1)

    def test_a_table_may_lag_but_not_tear_repeat_or_go_back(self) -> None:
        def pay(writer: int, *numbers: int) -> list[str]:
            return self.commit(writer, Insert("payment", [
                {"id": writer * KEY_RANGE + n} for n in numbers]))["payment"]

        def checker() -> TableChecker:
            return TableChecker("a", self.record, SCHEMA["payment"])

        old, other, new = pay(1, 1), pay(2, 1), pay(1, 2, 3)
        for wrong in old * 2, new[:2], new[1:]:
            with self.assertRaisesRegex(Failure, "a.payment matches no commit"):
                checker().check(wrong)
        in_order = checker()
        for rows in old[:0], old, other, other, new:
            in_order.check(rows)
        with self.assertRaisesRegex(Failure, "a.payment matches no commit"):
            in_order.check(other)

    def test_final_verdicts(self) -> None:
        old, new = self.commit(1), self.commit(2, *SALE)
        lossy = new | {"account": old["account"]}
        self.assertIs(self.verdict(new, new), Verdict.RIGHT)
        self.assertIs(self.verdict(new, old), Verdict.STALLED)
        self.assertIs(self.verdict(new, lossy), Verdict.WRONG)
        self.assertIs(self.verdict(lossy, lossy), Verdict.WRONG)

    def test_a_conflict_has_one_winner_among_the_last_writes(self) -> None:
        states = [self.commit(writer, Update("banner", (0,), {"title": title}))
                  for writer, title in ((1, "stale"), (1, "one"), (2, "two"))]
        stale, one, two = (states[-1] | {"banner": s["banner"]} for s in states)
        self.assertIs(self.verdict(one, one), Verdict.RIGHT)
        self.assertIs(self.verdict(two, two), Verdict.RIGHT)
        self.assertIs(self.verdict(one, two), Verdict.WRONG)
        self.assertIs(self.verdict(stale, stale), Verdict.WRONG)

    def test_racing_rows_are_equal_and_were_written(self) -> None:
        absent = self.commit(1, Race("cart", "", {"id": 1, "name": "x"}))
        written, other = (absent | {"cart": [*absent["cart"], row]}
                          for row in ("1|x", "1|y"))
        self.assertIs(self.verdict(written, written), Verdict.RIGHT)
        self.assertIs(self.verdict(absent, written), Verdict.WRONG)
        self.assertIs(self.verdict(other, other), Verdict.WRONG)

    def test_racing_tables_are_never_empty(self) -> None:
        state = self.commit(1)
        for table in RACING_TABLES:
            emptied: Snapshot = state | {table: []}
            self.assertIs(self.verdict(emptied, emptied), Verdict.WRONG)

    def consume(self, order: str, *held: str) -> None:
        """Passes the messages with these indexes to a new checker."""
        self.setUp()
        checker = StreamChecker(self.record, TABLES,
                                Exemptions(held_tables=set(held)))
        self.commit(1, SALE[0], SALE[0])
        self.commit(1, SALE[1])
        rows = [("account", {"id": 0, "balance": 1005}),
                ("account", {"id": 0, "balance": 1010}),
                ("txn", {"id": KEY_RANGE}),
                ("payment", {"id": 1, "amount": 5}),
                ("txn", {"id": KEY_RANGE + 1})]
        for table, row in (rows[int(index)] for index in order):
            checker.consume(json.dumps(
                {"source": {"table": table}, "op": "u", "after": row}))
        checker.finish()

    def test_stream_has_each_change_once_and_in_order(self) -> None:
        self.consume("01234")
        for order in ("1234", "011234", "10234", "01324", "34", "01201234",
                      "012343"):
            with self.subTest(order), self.assertRaises(Failure):
                self.consume(order)

    def test_a_held_table_may_only_be_late(self) -> None:
        self.consume("23401", "account")
        for order in ("2341", "23410", "234011", "24301"):
            with self.subTest(order), self.assertRaises(Failure):
                self.consume(order, "account")

    def test_an_alarm_needs_a_cause(self) -> None:
        exemptions = Exemptions(damaged_tables={"region"})
        for kind, table, is_false in (
                ("copy_lost", "public.region", False),
                ("copy_lost", "public.line", True), ("clock_off", None, True),
                ("dead_letter", "customer", True), ("gap_found", None, True),
                ("gap_healed", None, True), ("copy_mended", None, True),
                ("failover", None, False)):
            event = {"type": kind, "table": table, "text": ""}
            self.assertEqual(bool(false_alarms([event], exemptions)), is_false)

    @mock.patch.object(Run, "sleep")
    def test_only_progress_extends_a_wait(self, _: object) -> None:
        run = Run(1, patience_s=2, logs=[])
        advancing = [*(NotYet("", i) for i in range(50)), "ok"]
        self.assertEqual(run.retry("", mock.Mock(side_effect=advancing)), "ok")
        circling = [NotYet("", i % 2) for i in range(50)]
        with self.assertRaises(Failure) as caught:
            run.retry("", mock.Mock(side_effect=circling))
        self.assertIs(caught.exception.verdict, Verdict.STALLED)


if __name__ == "__main__":
    unittest.main()
