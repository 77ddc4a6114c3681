"""The topologies under test. Consecutive seeds take them in turn."""

from dataclasses import dataclass
from random import Random

from .lab.redis import Redis
from .lake import Lake
from .sides import MariadbSide, PostgresSide, Side, SqliteSide

STREAM, LAKE = "redis", "iceberg"
SIDE_TYPES: dict[str, type[Side]] = {
    "pg": PostgresSide, "pg2": PostgresSide,
    "maria": MariadbSide, "maria2": MariadbSide,
    "sqlite": SqliteSide,
}


@dataclass(frozen=True)
class Shape:
    """A sync from one source to targets, or between several sources. In a
    graph of several syncs, the sources are the sides with writers."""

    sources: tuple[str, ...]
    targets: tuple[str, ...] = ()
    chain: tuple["Shape", ...] = ()

    @classmethod
    def join(cls, chain: list["Shape"]) -> "Shape":
        """Each sync starts at a side of an earlier one, and adds new sides."""
        sources, targets = chain[0].sources, chain[0].targets
        for sync in chain[1:]:
            known = sources if sync.is_bidirectional else sources + targets
            sources += sync.sources[1:]
            targets += sync.targets
            if (sync.sources[0] not in known
                    or len({*sources, *targets}) < len(sources + targets)):
                raise ValueError(f"{sync} must start at an earlier side, and "
                                 "add only new ones; a replica has no writers")
        return cls(sources, targets, tuple(chain))

    @classmethod
    def draw_graph(cls, rng: Random) -> "Shape":
        """Connects three to five systems."""
        names = rng.sample(list(SIDE_TYPES), rng.randint(3, 5))
        n_sources = rng.randint(1, 3)
        if n_sources < len(names) and rng.random() < 0.5:
            names[-1] = STREAM
        return cls.join([
            cls.parse(rng.choice(names[:i]) + "=:"[i >= n_sources] + name)
            for i, name in enumerate(names) if i])

    @classmethod
    def parse(cls, text: str) -> "Shape":
        """Accepts SOURCE:TARGET[,TARGET...] and SIDE=SIDE[=SIDE...], or
        several of them joined by +."""
        if "+" in text:
            return cls.join([cls.parse(part) for part in text.split("+")])
        sources, colon, targets = text.partition(":")
        shape = cls(tuple(sources.split("=")),
                    tuple(targets.split(",")) if colon else ())
        names = shape.sources + shape.targets
        if (len(set(names)) < len(names)
                or not set(shape.sources) <= set(SIDE_TYPES)
                or not set(shape.databases) <= set(SIDE_TYPES)
                or bool(shape.targets) == shape.is_bidirectional):
            raise ValueError(
                "expected SOURCE:TARGET,... or SIDE=SIDE=..., with distinct "
                f"names out of {', '.join(SIDE_TYPES)} and, as a target, "
                f"{STREAM} or {LAKE}")
        return shape

    def __str__(self) -> str:
        if self.chain:
            return "+".join(map(str, self.chain))
        if self.is_bidirectional:
            return "=".join(self.sources)
        return f"{self.sources[0]}:{','.join(self.targets)}"

    @property
    def is_bidirectional(self) -> bool:
        return len(self.sources) > 1

    @property
    def allows_replica_mode(self) -> bool:
        return (SIDE_TYPES[self.sources[0]] is not MariadbSide
                and any(SIDE_TYPES[name].SERVER for name in self.targets
                        if name in SIDE_TYPES))

    @property
    def allows_cutover(self) -> bool:
        return (not self.chain and not self.has_stream
                and not self.has_lake and len(self.targets) == 1)

    @property
    def syncs(self) -> tuple["Shape", ...]:
        return self.chain or (self,)

    @property
    def has_stream(self) -> bool:
        return STREAM in self.targets

    @property
    def has_lake(self) -> bool:
        return LAKE in self.targets

    @property
    def databases(self) -> list[str]:
        return [name for name in self.sources + self.targets
                if name not in (STREAM, LAKE)]

    def check_installed(self) -> None:
        for name in self.databases:
            if server := SIDE_TYPES[name].SERVER:
                server.check_installed()
        if self.has_stream:
            Redis.check_installed()
        if self.has_lake:
            Lake.check_installed()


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
