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

    def render(self) -> str:
        """Returns JSON, which is also YAML."""
        sync = dict(self.sync_options)
        sync["tables"] = [{"table": name, "except": columns} if columns
                          else name for name, columns in self.tables.items()]
        if self.shape.is_bidirectional:
            sync["between"] = self.shape.sources
            sync["conflicts"] = {
                "fields": {"balance": {"merge": "add-deltas"}}}
        else:
            sync["from"] = self.shape.sources[0]
            sync["to"] = self.shape.targets
        return json.dumps({"synod": 1, "connections": self.connections,
                           "syncs": {SYNC: sync}}, indent=2)
