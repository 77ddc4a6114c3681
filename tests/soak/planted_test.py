"""The soak test must catch each planted defect, for the right reason."""

import unittest

from launcher import SoakCase


class Planted(SoakCase):
    def check(self, defect: str, finding: str) -> None:
        output = self.soak(f"1 --shape pg:sqlite --plant {defect}", 1)
        self.assertRegex(output, finding)
        self.assertRegex(output, f"repeat: .* 1 --shape pg:sqlite .*{defect}")
        self.assertIn("0 right, 1 wrong (seed 1)", output)
        kept, = self.dir.iterdir()
        self.assertIn(f"logs: {kept}", output)
        self.assertIn("planting a defect", (kept / "soak.log").read_text())
        self.assertTrue((kept / "n1.log").exists())

    def test_lost(self) -> None:
        self.check("lost", "sqlite.payment has 1 missing")

    def test_applied_twice(self) -> None:
        self.check("twice", "sqlite.account has 2 unexpected")

    def test_torn_transaction(self) -> None:
        self.check("torn", "a snapshot of sqlite does not match")


if __name__ == "__main__":
    unittest.main()
