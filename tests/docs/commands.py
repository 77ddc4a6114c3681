"""commands.py TABLES: checks the commands and flags of every synodctl line in the manual."""

import re
import sys

import manual

TABLES = manual.output_of(sys.argv[1])
COMMANDS = {(c["noun"], c["verb"]): c for c in TABLES["commands"]}
# The former name of a command is its ID.
FORMER = {tuple(c["id"].split(".")): c for c in TABLES["commands"]
          if "." in c["id"] and c["id"] != f"{c['noun']}.{c['verb']}"}
COMMANDS |= FORMER
# Only these pages may use a former name of a command or flag.
HISTORICAL = {"docs/operations/upgrade.md", "docs/reference/commands.md"}
NOUNS = {noun for noun, _ in COMMANDS}

CALL = re.compile(r"(?<![\w-])synodctl +(?=-|[a-z][a-z-]*\b(?![./]))(?!synod)(?=(.*))")
# A shell operator, a comment, the end of a quotation, or an explanation in a second column.
END = re.compile(r"""\s[|&<>#]|\s\d>|[;)'"`]|\s\s""")
QUOTED = re.compile(r"""(?<=[ =])('[^']*'|"[^"]*")|\$\([^()]*\)""")
COMMENT = re.compile(r"(^|\s)# .*", re.M)


def flags_of(flags):
    """Maps each spelling of a flag to whether the next word is its value."""
    found = {}
    for flag in flags:
        found["--" + flag["name"]] = bool(flag["value"]) and not flag["preset"]
        if flag["former"]:
            found["--" + flag["former"]] = found["--" + flag["name"]]
        if flag["letter"]:
            found["-" + flag["letter"]] = found["--" + flag["name"]]
    return found


def former_flag(command, name):
    """Returns the flag of the command that was once called `name`, or None."""
    flags = command["flags"] if command else []
    return next((f for f in flags if f["former"] and name == "--" + f["former"]), None)


def problem_of(line, allows_former):
    """What is wrong with the text that follows `synodctl`, or None."""
    line = END.split(QUOTED.sub("VALUE", line))[0]
    words = (word.strip("[],.:") for word in line.split())
    flags = flags_of(TABLES["flags"])
    noun = command = None
    for word in words:
        if word == "--":
            break
        if re.match(r"--?[a-z]", word):
            name = word.partition("=")[0] if word[1] == "-" else word[:2]
            if name not in flags:
                return f"unknown flag {name}"
            if not allows_former and (flag := former_flag(command, name)):
                return f"former name of --{flag['name']}"
            if flags[name] and name == word:
                next(words, None)
        elif command:
            continue
        elif not re.fullmatch(r"[a-z][a-z-]*", word):
            break  # a placeholder, such as NOUN
        elif not noun and word not in NOUNS:
            return f"unknown command {word}"
        else:
            command = COMMANDS.get((noun, word) if noun else (word, None))
            if noun and not command:
                return f"unknown command {noun} {word}"
            if not allows_former and (noun, word) in FORMER:
                return f"former name of {command['noun']} {command['verb']}"
            noun = word
            flags.update(flags_of(command["flags"]) if command else {})
    return None


def code_of(text):
    """(line, text) of each line of code and of each code span."""
    for block in manual.blocks(text):
        joined = ""
        for n, line in enumerate(COMMENT.sub("", block.text).split("\n")):
            joined += line.lstrip() if joined else line
            if joined.endswith("\\"):
                joined = joined[:-1].rstrip() + " "
            else:
                yield block.line + n, joined
                joined = ""
    text = manual.blank_out(manual.FENCE, text)
    for match in manual.CODE_SPAN.finditer(text):
        span = " ".join(match[2].replace("\\|", "|").split())
        # The manual often leaves out the program: `dlq replay --all`.
        is_bare = tuple(span.split()[:2]) in COMMANDS
        yield manual.line_at(text, match.start()), "synodctl " * is_bare + span
    for match in re.finditer(r"^ {4,}((\$ |sudo )?synodctl .*)", manual.prose(text), re.M):
        yield manual.line_at(text, match.start()), match[1]


def problems_in(text, allows_former=False):
    for line, code in code_of(text):
        for match in CALL.finditer(code):
            if problem := problem_of(match[1], allows_former):
                yield line, f"{problem}: synodctl {match[1][:80]}"


for wrong in ("stauts", "dlq rerun 1", "-o json dlq list --al", "status \\\n  --al"):
    assert list(problems_in(f"```sh\nx | synodctl {wrong}\n```")), wrong
assert list(problems_in("Run `dlq\nreplay --every`."))
for former in ("reconcile run s", "sync compare s", "page token", "dlq list --count 5"):
    assert list(problems_in(f"Run `{former}`.")), former
    assert not list(problems_in(f"Run `{former}`.", allows_former=True)), former
manual.finish(
    f"{manual.place(page, line)}: {problem}"
    for page in manual.user_pages()
    for line, problem in problems_in(manual.read(page),
                                     str(page.relative_to(manual.ROOT)) in HISTORICAL)
)
