"""The definition of the sync under test."""

import json
from dataclasses import dataclass, field

from .shapes import Shape

SYNC = "shop"


@dataclass
class Definition:
    """Operator actions edit it and apply it again."""

    shape: Shape
    # Maps each replicated table to the columns that are left out.
    tables: dict[str, list[str]]
    connections: dict[str, dict[str, object]] = field(default_factory=dict)
    sync_options: dict[str, object] = field(default_factory=dict)
    prefers_replica_mode: bool = False

    def render(self) -> str:
        """Returns JSON, which is also YAML."""
        syncs = {f"{SYNC}{number or ''}": self._render_sync(shape)
                 for number, shape in enumerate(self.shape.syncs)}
        return json.dumps({"synod": 1, "connections": self.connections,
                           "syncs": syncs}, indent=2)

    def _render_sync(self, shape: Shape) -> dict[str, object]:
        sync = dict(self.sync_options)
        sync["tables"] = [{"table": name, "except": columns} if columns
                          else name for name, columns in self.tables.items()]
        if "schema_from" in sync:
            sync["schema_from"] = shape.sources[0]
        if shape.is_bidirectional:
            sync["between"] = shape.sources
            sync["conflicts"] = {
                "fields": {"balance": {"merge": "add-deltas"}}}
        else:
            sync["from"] = shape.sources[0]
            sync["to"] = shape.targets
            if self.prefers_replica_mode and shape.allows_replica_mode:
                sync["apply_mode"] = "replica"
        return sync
