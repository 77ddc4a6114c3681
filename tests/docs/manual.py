"""What the tests of the manual share: its pages, split into prose and code."""

import json
import re
import subprocess
import sys
import textwrap
from collections import namedtuple
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^[ \t]*(```+)(\w*)[^\n`]*\n(.*?)^[ \t]*\1[ \t]*$", re.M | re.S)
CODE_SPAN = re.compile(r"(`+)((?:(?!\1|\n\n).)+)\1", re.S)

Block = namedtuple("Block", "line language text")


def pages():
    return sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])


def user_pages():
    """The pages for users, as opposed to those for contributors."""
    return [
        page
        for page in pages()
        if page.name != "CONTRIBUTING.md" and ROOT / "docs/internals" not in page.parents
    ]


def read(path):
    return path.read_text(encoding="utf-8")


def line_at(text, offset):
    return text.count("\n", 0, offset) + 1


def place(path, line):
    return f"{path.relative_to(ROOT)}:{line}"


def blank_out(pattern, text):
    """Overwrites each match with spaces, so that offsets and lines stay valid."""
    return pattern.sub(lambda match: re.sub(r"[^\n]", " ", match[0]), text)


def blocks(text):
    """The fenced code blocks."""
    for match in FENCE.finditer(text):
        yield Block(line_at(text, match.start(3)), match[2], textwrap.dedent(match[3]))


def prose(text):
    """The text without code blocks and code spans."""
    return blank_out(CODE_SPAN, blank_out(FENCE, text))


def table_rows(text):
    """Yields the cells of each table row, without the headers."""
    for body in re.findall(r"^\|[-:|]+\n((?:\|.*\n)+)", text, re.M):
        for line in body.splitlines():
            yield [cell.strip() for cell in line.strip("|").split("|")]


def output_of(*argv):
    """The JSON that a program prints."""
    return json.loads(subprocess.run(argv, check=True, stdout=subprocess.PIPE).stdout)


def missing_connectors(built):
    """The optional connector types that this build lacks."""
    text = read(ROOT / "connectors/CMakeLists.txt")
    optional = re.findall(r"^synod_kind\(\w+ ([\w ]+) IF ", text, re.M)
    return set(" ".join(optional).split()) - set(built)


def finish(findings):
    findings = list(findings)
    for finding in findings:
        print(finding)
    sys.exit(1 if findings else 0)
