"""Finds the synodd and synodctl to test."""

import os
from dataclasses import dataclass
from pathlib import Path

from .lab.sandbox import SetupError

# An installation prefix, a build directory, and a plain directory.
LAYOUTS = (("sbin", "bin"), ("node", "node/ctl"), (".", "."))


@dataclass(frozen=True)
class Programs:
    synodd: Path
    synodctl: Path


def find_programs(*roots: Path) -> Programs:
    """Returns the programs below the first directory that has both."""
    for root in roots:
        for daemon, client in LAYOUTS:
            paths = root / daemon / "synodd", root / client / "synodctl"
            if all(os.access(path, os.X_OK) for path in paths):
                return Programs(*(path.absolute() for path in paths))
    raise SetupError(
        f"cannot find synodd and synodctl in {' or '.join(map(str, roots))}; "
        "name a build directory or an installation prefix with --synod")
