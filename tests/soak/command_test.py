"""The command line, and the plans that it leads to."""

import unittest

from launcher import SoakCase
from soak import cli, report
from soak.lab.sandbox import SetupError, find_program
from soak.plan import Plan
from soak.shapes import SHAPES
from soak.steps import STEPS, Step

OMITTED_IN_CI = ("migrations", "table-pauses", "lost-positions", "iceberg")


def plans(arguments: str) -> list[Plan]:
    return cli.make_plans(cli.parse(arguments.split()))


def steps(arguments: str) -> set[Step]:
    return {step for plan in plans(arguments)
            for sequence in plan.steps.values() for step in sequence}


class Command(SoakCase):
    def test_seeds_of_ci_cover_every_shape_and_ordinary_step(self) -> None:
        self.assertEqual([plan.shape for plan in plans("1-8")], SHAPES)
        self.assertEqual(steps(f"1-8 --without {','.join(OMITTED_IN_CI)}"),
                         {s for s in STEPS if s.group not in OMITTED_IN_CI})

    def test_every_step_is_on_by_default(self) -> None:
        self.assertEqual(steps("1-40") | steps("1-9 --shape pg:iceberg"),
                         set(STEPS))

    def test_only(self) -> None:
        self.assertEqual({s.name for s in steps("--only kill,table-pauses")},
                         {"kill", "pause-table"})

    def test_printed_arguments_repeat_the_plan(self) -> None:
        for plan in plans("3-5 --shape maria=pg --without kill,drain --rate 7"):
            again, = plans(" ".join(report.arguments(plan)))
            self.assertEqual(vars(again), vars(plan))

    def test_invalid_arguments(self) -> None:
        for arguments in ("9-1", "x", "--rate 0", "--without kil", "--shape pg",
                          "--shape pg=redis", "--shape pg:pg",
                          "--shape iceberg:pg",
                          "--shape pg=pg2:maria"):
            self.assertIn("error: argument", self.soak(arguments, 2))

    def test_missing_programs(self) -> None:
        self.assertIn("cannot find synodd", self.soak(f"--synod {self.dir}", 2))
        with self.assertRaisesRegex(SetupError, "install the package server"):
            find_program("no-such-program", "server")


if __name__ == "__main__":
    unittest.main()
