"""Keeps retired terms out of the user's manual, the help and the messages.

Identifiers and comments in older code still use these terms. Text that a user reads uses the
standard ones. Names that programs read, such as label values, are exempt in backticks.

Also keeps old releases off every page of the manual except the upgrade page.
"""

import re

import manual

RETIRED = {
    r"told again": "re-sent, re-read",
    r"tells? all changes": "captures, reports",
    r"behind a gap|lost (our|its) place": "the replication position was lost",
    r"stands? in the way": "blocks, prevents",
    r"in front of": "before",
    r"ke(pt|ep|eps) in step": "replicate, synchronize",
    r"heal(s|ed|ing)?|mend(s|ed)?": "resynchronize, repair",
    r"doors?": "admin socket, admin endpoint",
    r"clerks?": "API adapter",
    r"veil(ed)?": "hashed keys",
    r"cargo": "large value",
    r"depot": "large-value store",
    r"estate|testimony": "state inherited after a restore",
    r"errands?": "remote check",
    r"roster": "member list",
    r"shall": "must, should",
}
PATTERNS = [
    (re.compile(r"\b(%s)\b" % term.replace(" ", r"\s+"), re.I), better)
    for term, better in RETIRED.items()
]
PRODUCT = ("base", "cluster", "connectors", "node", "proto")

UPGRADE_PAGE = manual.ROOT / "docs/operations/upgrade.md"
MINOR = int(re.search(r"synod VERSION 0\.(\d+)", manual.read(manual.ROOT / "CMakeLists.txt"))[1])
OLD_RELEASE = re.compile(
    "|".join(
        (
            r"(?<![\d.])0\.(%s)\.0(?!\.?\d)" % "|".join(map(str, range(1, MINOR))),
            r"feature (version|level)",
            r"(old|older|earlier|previous) (releases?\b(?! series)|versions? of Synod)",
            r"all nodes (are|have been) upgraded",
        )
    ).replace(" ", r"\s+"),
    re.I,
)

C_STRING = r'"(?:[^"\\\n]|\\.)*"'
# Comments and character constants match too, so that quotes in them start no string.
C_TOKEN = re.compile(rf"/\*.*?\*/|'(?:[^'\\]|\\.)+'|((?:{C_STRING}[\s\\]*)+)", re.S)
JS_TOKEN = re.compile(
    rf"/\*.*?\*/|//[^\n]*|({C_STRING}|'(?:[^'\\\n]|\\.)*'|`(?:[^`\\]|\\.)*`)", re.S
)


def c_text(literals):
    parts = (part[1:-1] for part in re.findall(C_STRING, literals))
    return re.sub(r"\\[nt]", " ", "".join(parts))


def js_text(literal):
    return re.sub(r"\$\{[^}]*\}", "", literal[1:-1])


def messages(pattern, token, text_of):
    """(file, line, text) of each string literal of three or more words."""
    for path in sorted(p for top in PRODUCT for p in (manual.ROOT / top).rglob(pattern)):
        source = manual.read(path)
        for match in token.finditer(source):
            if match[1] and len((text := text_of(match[1])).split()) >= 3:
                yield path, manual.line_at(source, match.start()), text


def texts():
    for page in manual.user_pages():
        yield page, 1, re.sub(r"\]\([^)\n]*\)", "", manual.prose(manual.read(page)))
    for name in ("node/synodd.8", "node/synod.rules.yml", "node/package/grafana/synod.json"):
        yield manual.ROOT / name, 1, manual.read(manual.ROOT / name)
    yield from messages("*.[ch]", C_TOKEN, c_text)
    yield from messages("*.js", JS_TOKEN, js_text)


def retired_terms(text):
    text = manual.blank_out(manual.CODE_SPAN, text)
    text = manual.blank_out(re.compile(r'\w=\\?"\w+'), text)  # at="door"
    for pattern, better in PATTERNS:
        for match in pattern.finditer(text):
            term = " ".join(match[0].split())
            yield text.count("\n", 0, match.start()), f'retired term "{term}"; write: {better}'


def old_releases():
    for page in manual.user_pages():
        if page != UPGRADE_PAGE:
            text = manual.read(page)
            for match in OLD_RELEASE.finditer(text):
                at = manual.place(page, manual.line_at(text, match.start()))
                yield f'{at}: "{" ".join(match[0].split())}" belongs in {UPGRADE_PAGE.name}'


def retired_terms_in_use():
    for path, line, text in texts():
        for offset, problem in retired_terms(text):
            yield f"{manual.place(path, line + offset)}: {problem}"


assert list(retired_terms(c_text('"it is kept in "\n\t"step"')))
assert not list(retired_terms("a healthy `door`"))
for sentence in ("Before 0.3.0.", "needs feature\nversion 5", "Earlier releases did"):
    assert OLD_RELEASE.search(sentence), sentence
assert not OLD_RELEASE.search("10.0.1.0, 0.1.0.7, libraft 0.15.0 and older MariaDB releases")
manual.finish([*retired_terms_in_use(), *old_releases()])
