"""The list of steps that a seed can choose from."""

import enum
from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from ..shapes import Shape
from ..testbed import Testbed

Function = Callable[[Testbed, Random], None]


class Kind(enum.Enum):
    FAULT = "faults"
    ACTION = "actions"


@dataclass(frozen=True)
class Step:
    perform: Function
    kind: Kind
    group: str | None
    suits: Callable[[Shape], bool]

    @property
    def name(self) -> str:
        return self.perform.__name__.replace("_", "-")

    @property
    def labels(self) -> set[str]:
        """Returns the words that select this step on the command line."""
        return {self.name, self.kind.value, self.group or self.name}


STEPS: list[Step] = []


def step(kind: Kind, group: str | None = None,
         suits: Callable[[Shape], bool] = lambda shape: True
         ) -> Callable[[Function], Function]:
    """Registers a function. --list prints its docstring."""
    def register(perform: Function) -> Function:
        STEPS.append(Step(perform, kind, group, suits))
        return perform
    return register
