"""Checks two rules of docs/internals/style.md that need the whole source tree.

A header that most source files include must be small, and a type that a header
names must be defined only once.
"""

import re
import sys
from collections import Counter, defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PRODUCT = ("base", "proto", "cluster", "connectors", "node")
WIDE_SHARE = 0.55
WIDE_MAX_LINES = 200
# Each connector completes these types of the interface for itself.
HANDLES = {"apply_handle", "capture_handle", "reader_handle"}

INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
IMPORT = re.compile(r'^import "(\w+)\.proto"', re.M)
TYPE_NAME = re.compile(r"\b(?:struct|enum|union) (\w+)")
TYPE_DEFINITION = re.compile(r"^(?:static )?(?:const )?(?:struct|enum|union) (\w+) \{", re.M)
COMMENT = re.compile(r"/\*.*?\*/", re.S)


def read_sources():
    """Maps paths to their text. A .proto file stands for its generated header."""
    sources = {str(path.relative_to(ROOT)): path.read_text()
               for top in (*PRODUCT, "bench", "tests")
               for path in (ROOT / top).rglob("*.[ch]")}
    for path in (ROOT / "proto").glob("*.proto"):
        sources[f"proto/{path.stem}.pb-c.h"] = IMPORT.sub(
            r'#include "proto/\1.pb-c.h"', path.read_text())
    return sources


def find_included(sources):
    """Maps each path to itself and all headers that it includes, at any depth."""
    direct = {path: [name for name in INCLUDE.findall(text) if name in sources]
              for path, text in sources.items()}
    included = {}
    for path in sources:
        found, waiting = {path}, [path]
        while waiting:
            new = set(direct[waiting.pop()]) - found
            found |= new
            waiting += new
        included[path] = found
    return included


def check_wide_headers(sources, included):
    units = [path for path in sources if path.endswith(".c")]
    for header, n in Counter(each for unit in units for each in included[unit]).items():
        lines = sources[header].count("\n")
        if n > WIDE_SHARE * len(units) and lines > WIDE_MAX_LINES:
            yield (f"{header}:1: {n} of {len(units)} source files include these {lines} "
                   "lines; split the header, or include it in fewer headers")


def read_older():
    lines = (ROOT / "tests/lint.older").read_text().splitlines()
    return {words[0] + name for words in map(str.split, lines)
            if words and not words[0].startswith("#") for name in words[1:]}


def check_type_names(sources, included):
    """A type keeps its name if a file of tests/lint.older uses it."""
    older = read_older()
    names = {path: set(TYPE_NAME.findall(COMMENT.sub("", text)))
             for path, text in sources.items()}
    product = [path for path in sources
               if path.startswith(PRODUCT) and not path.endswith(".pb-c.h")]
    public = set().union(*(names[path] for path in product if path.endswith(".h")))
    older_users = [path for path in sources if path[:-2] in older]
    definitions = defaultdict(list)
    for path in product:
        for name in public.intersection(TYPE_DEFINITION.findall(sources[path])) - HANDLES:
            definitions[name].append(path)

    def is_older(name, path):
        return any(name in names[user] and path in included[user] for user in older_users)

    for name, paths in sorted(definitions.items()):
        newer = [path for path in paths if len(paths) > 1 and not is_older(name, path)]
        # One newer type may share its name with private types of older files.
        if len(newer) > 1 or newer and any(path.endswith(".h") for path in paths
                                           if path not in newer):
            yield f"{newer[0]}:1: the type {name} is defined in " + " and ".join(paths)


def main():
    sources = read_sources()
    included = find_included(sources)
    findings = [*check_wide_headers(sources, included), *check_type_names(sources, included)]
    print(*findings, sep="\n", end="\n" if findings else "")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
