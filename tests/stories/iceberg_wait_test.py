"""`sync wait` does not succeed while an Iceberg table is dropped or rolled back.

The sync does not verify, so no repair can make a case pass.
"""

from harness import main
from harness.iceberg_story import IcebergStory


class Wait(IcebergStory):
    target_options = {}

    def setUp(self):
        super().setUp()
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, n int)")
        self.start(sync={"reconcile": "off"}, **self.target_options)
        for key in 1, 2:
            self.write(f"INSERT INTO item VALUES ({key}, 0)", "item")
        self.path = self.lake.catalog.table_path(self.lake.name("item"))

    def assert_wait_restores(self, *hold):
        done = self.cluster.run("sync", "wait", "s", *hold)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.lake.assert_equal(self.src, "item")

    def test_short_wait_notices_a_dropped_table(self):
        self.lake.catalog.call("DELETE", self.path)
        self.assert_wait_restores()

    def test_hold_notices_a_rolled_back_table(self):
        first = min(self.lake.metadata("item")["snapshots"], key=lambda s: s["sequence-number"])
        self.lake.catalog.call("POST", self.path, {"requirements": [], "updates": [{
            "action": "set-snapshot-ref", "ref-name": "main", "type": "branch",
            "snapshot-id": first["snapshot-id"]}]})
        self.assert_wait_restores("--hold", "--", "true")


class WaitWithHistory(Wait):
    """A history table puts another layer between the task and the connector."""

    target_options = {"history_tables": "all"}


if __name__ == "__main__":
    main()
