"""The text that the command prints."""

import dataclasses
import shlex
import textwrap
from collections import Counter
from collections.abc import Sequence

from .plan import Options, Plan
from .run import Verdict
from .runner import Result
from .shapes import SHAPES
from .steps import STEPS, Kind

FINDING_LINES_MAX = 25


def _counts(counts: Counter[str]) -> str:
    return ", ".join(f"{count} {name}" for name, count
                     in sorted(counts.items()) if count) or "nothing done"


def arguments(plan: Plan) -> list[str]:
    """Returns the command-line arguments that lead to the same plan."""
    words = [str(plan.seed)]
    for option in dataclasses.fields(Options):
        value = getattr(plan.options, option.name)
        if value is True:
            words.append(f"--{option.name}")
        elif value != option.default:
            words += [f"--{option.name}", ",".join(sorted(value))
                      if isinstance(value, frozenset) else str(value)]
    return words


def describe(result: Result, command: Sequence[str]) -> str:
    plan = result.plan
    details = []
    if result.failure:
        details = str(result.failure).splitlines()[:FINDING_LINES_MAX]
    details.append(f"repeat: {shlex.join([*command, *arguments(plan)])}")
    if result.kept_files:
        details.append(f"logs: {result.kept_files}")
    return (f"seed {plan.seed} ({plan.shape}): {result.verdict.value} after "
            f"{result.seconds:.0f} s; {_counts(result.counts)}\n"
            + textwrap.indent("\n".join(details), "  "))


def summarize(results: Sequence[Result]) -> str:
    parts = []
    for verdict in Verdict:
        seeds = sorted(r.plan.seed for r in results if r.verdict is verdict)
        parts.append(f"{len(seeds)} {verdict.value}")
        if seeds and verdict is not Verdict.RIGHT:
            parts[-1] += f" (seed {', '.join(map(str, seeds))})"
    total: Counter[str] = sum((r.counts for r in results), Counter())
    return f"total: {_counts(total)}\nseeds: {', '.join(parts)}"


def catalog() -> str:
    lines = ["shapes"]
    lines += [f"  {shape!s:20}Seeds {seed}, {seed + len(SHAPES)}, ..."
              for seed, shape in enumerate(SHAPES, 1)]
    for kind in Kind:
        lines.append(kind.value)
        lines += [f"  {step.name:20}{step.perform.__doc__}"
                  + (f" [{step.group}]" if step.group else "")
                  for step in STEPS if step.kind is kind]
    return "\n".join(lines)
