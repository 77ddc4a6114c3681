"""The topologies under test. Consecutive seeds take them in turn."""

from dataclasses import dataclass

from .lab.redis import Redis
from .sides import MariadbSide, PostgresSide, Side, SqliteSide

STREAM = "redis"
SIDE_TYPES: dict[str, type[Side]] = {
    "pg": PostgresSide, "pg2": PostgresSide,
    "maria": MariadbSide, "maria2": MariadbSide,
    "sqlite": SqliteSide,
}


@dataclass(frozen=True)
class Shape:
    """A sync from one source to targets, or between several sources."""

    sources: tuple[str, ...]
    targets: tuple[str, ...] = ()

    @classmethod
    def parse(cls, text: str) -> "Shape":
        """Accepts SOURCE:TARGET[,TARGET...] and SIDE=SIDE[=SIDE...]."""
        sources, colon, targets = text.partition(":")
        shape = cls(tuple(sources.split("=")),
                    tuple(targets.split(",")) if colon else ())
        names = shape.sources + shape.targets
        if (len(set(names)) < len(names) or STREAM in shape.sources
                or not set(shape.databases) <= set(SIDE_TYPES)
                or (len(shape.sources) > 1) != shape.is_bidirectional):
            raise ValueError(
                "expected SOURCE:TARGET,... or SIDE=SIDE=..., with distinct "
                f"names out of {', '.join(SIDE_TYPES)} and, as a target, "
                f"{STREAM}")
        return shape

    def __str__(self) -> str:
        if self.is_bidirectional:
            return "=".join(self.sources)
        return f"{self.sources[0]}:{','.join(self.targets)}"

    @property
    def is_bidirectional(self) -> bool:
        return not self.targets

    @property
    def has_stream(self) -> bool:
        return STREAM in self.targets

    @property
    def databases(self) -> list[str]:
        return [name for name in self.sources + self.targets if name != STREAM]

    def check_installed(self) -> None:
        for name in self.databases:
            if server := SIDE_TYPES[name].SERVER:
                server.check_installed()
        if self.has_stream:
            Redis.check_installed()


SHAPES = [Shape.parse(text) for text in (
    "pg:pg2,maria,redis",
    "pg=pg2",
    "maria:pg,sqlite",
    "pg=maria=sqlite",
    "sqlite:pg,redis",
    "maria=pg",
    "maria:maria2,redis",
    "sqlite=pg",
)]
