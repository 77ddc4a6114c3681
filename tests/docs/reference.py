"""reference.py TABLES [--write]: checks or rewrites the generated pages of docs/reference.

TABLES is the program built from tables.c. The text that introduces each page is in intro/.
"""

import difflib
import re
import sys

import manual

COMMAND = "cmake --build build/release --target reference"
TABLES = manual.output_of(sys.argv[1])
MISSING = manual.missing_connectors(TABLES["connectors"])

# -- Markdown ------------------------------------------------------------------------------------


def escape(text):
    """A text from the code as Markdown. Backticks keep their meaning; pages become links."""
    parts = re.split(r"(`[^`]*`)", " ".join(text.split()))
    for i in range(0, len(parts), 2):
        parts[i] = re.sub(r"([*<\\~]|\b_|_\b|\](?=\())", r"\\\1", parts[i])
        parts[i] = re.sub(r"\bdocs/([\w/-]+/)?([\w-]+)\.md", r"[\2](../\1\2.md)", parts[i])
    return "".join(parts)


def sentence(text):
    text = escape(text)
    return text[0].upper() + text[1:] + ("" if text[-1] in ".?" else ".")


def code(words, separator=", "):
    return separator.join(f"`{word}`" for word in words)


def link(title):
    return f"[{title}](#{re.sub(r'[^a-z0-9 -]', '', title.lower()).replace(' ', '-')})"


def table(head, rows):
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(c.replace("|", "\\|") for c in row) + " |" for row in lines)


# -- commands.md ---------------------------------------------------------------------------------


def spell_flag(flag):
    value = f"[={flag['value']}]" if flag["preset"] else f" {flag['value'] or ''}".rstrip()
    return code([f"-{flag['letter']}"] * bool(flag["letter"]) + [f"--{flag['name']}{value}"])


def name_of(command):
    return " ".join(filter(None, (command["noun"], command["verb"])))


def command_rows(command):
    name = name_of(command)
    text = [sentence(command["summary"])]
    text += [escape(command[part] or "") for part in ("when", "detail")]
    examples = [e for e in command["examples"] if e != f"synodctl {name}"]
    text += [f"Example: `{example}`" for example in examples[:1]]
    role = ", ".join(filter(None, (command["role"], command["risk"])))
    usage = f"{name} {command['args']}".strip()
    yield f"**`{usage}`**", role, " ".join(filter(None, text))
    for flag in command["flags"]:
        yield spell_flag(flag), "", sentence(flag["doc"])


def former_names():
    for command in TABLES["commands"]:
        if (former := command["id"].replace(".", " ")) != name_of(command):
            yield f"`{former}`", f"`{name_of(command)}`"
    yield from sorted({(f"`--{flag['former']}`", f"`--{flag['name']}`")
                       for command in TABLES["commands"]
                       for flag in command["flags"] if flag["former"]})


def commands_page():
    yield "## Common tasks"
    yield table(("Task", "Command"), [(c["task"], f"[`{name_of(c)}`](#{c['noun']})")
                                      for c in TABLES["commands"] if c["task"]])
    groups = {}
    for command in TABLES["commands"]:
        nouns = groups.setdefault(command["group"], {})
        nouns.setdefault(command["noun"], []).extend(command_rows(command))
    for title, nouns in groups.items():
        yield f"## {title}"
        for noun, rows in nouns.items():
            yield f"### {noun}"
            yield table(("Command and flags", "Role", "Description"), rows)
    yield "## Global flags"
    yield ("A global flag that takes a value can also be set in the environment, for example\n"
           "`SYNODCTL_ENDPOINT`. The command line takes precedence.")
    flags = [(spell_flag(flag), sentence(flag["doc"])) for flag in TABLES["flags"]]
    yield table(("Flag", "Description"), flags)
    yield "## Exit codes"
    yield table(("Code", "Meaning"), [(str(n), sentence(text)) for n, text in TABLES["exits"]])
    yield escape(TABLES["interrupted"])
    yield "## Former names"
    yield ("These spellings still work. JSON output and the HTTP API use them whichever spelling\n"
           "you type, as in `\"command\": \"reconcile.run\"`, and so does the audit log.")
    yield table(("Former name", "Current name"), former_names())


# -- api.md --------------------------------------------------------------------------------------


def api_parameters(operation):
    """Those outside the path. A list ends in [], and a required one is bold."""
    listed = [(p["name"], p["schema"], p["required"])
              for p in operation.get("parameters", []) if p["in"] != "path"]
    if "requestBody" in operation:
        name = operation["requestBody"]["content"]["application/json"]["schema"]["$ref"]
        body = TABLES["openapi"]["components"]["schemas"][name.rpartition("/")[2]]
        listed += [(n, s, n in body.get("required", [])) for n, s in body["properties"].items()]
    for name, schema, is_required in listed:
        text = code([name + "[]" * (schema["type"] == "array")])
        yield f"**{text}**" if is_required else text


def api_page():
    rows = []
    for name, route in TABLES["api"]["operations"].items():
        operation = TABLES["openapi"]["paths"][route["path"]][route["method"].lower()]
        request = f"`{route['method']} {route['path'].removeprefix('/api/v1')}`"
        rows.append((f"`{name}`", request, route["role"], ", ".join(api_parameters(operation))))
    yield "## Operations"
    yield table(("Operation", "Request", "Role", "Parameters"), rows)
    yield "## Commands without an operation"
    reasons = {}
    names = {command["id"]: name_of(command) for command in TABLES["commands"]}
    for name, reason in TABLES["api"]["local"].items():
        reasons.setdefault(reason, []).append(names[name])
    yield table(("Command", "Reason"), [(code(names), sentence(r)) for r, names in reasons.items()])


# -- definition.md and node-file.md --------------------------------------------------------------

KEY_HEAD = ("Key", "Value", "Default", "Description")
# The mappings of a definition that have a section of their own.
SECTIONS = {
    "Connections": "connections",
    "Syncs": "syncs",
    "Tables": "syncs.tables",
    "Fields": "syncs.tables.fields",
    "Conflicts": "syncs.conflicts",
    "Conflict rules": "syncs.conflicts.default",
    "Quality rules": "syncs.quality",
}


def keys_at(path):
    keys = TABLES["definition"]
    for name in path.split("."):
        keys = next(key for key in keys if key["name"] == name)["keys"]
    return keys


def section_of(keys):
    return next((title for title, path in SECTIONS.items() if keys_at(path) == keys), None)


def is_plain(keys):
    return len(keys) == 1 and not keys[0]["name"]


def value_of(key):
    kind, keys = key["kind"], key["keys"]
    low, high = key["range"] or (None, None)
    if key["words"]:
        return code(key["words"])
    if kind in ("list", "names", "mapping"):
        item = link(section_of(keys)) if section_of(keys) else "mapping"
        item = keys[0]["kind"] if is_plain(keys) else item
        count = f"{low} to {high} entries" if high else ""
        shape = {"list": f"list ({item})", "names": f"NAME: {item}", "mapping": item}[kind]
        return ", ".join(filter(None, (shape, count)))
    if high and kind != "address":
        return f"`{low}`" if low == high else f"{kind}, {low} to {high}"
    return "string" if kind == "others" else kind


def default_and_text(key):
    """Moves a closing "Default: ..." of the description into the column for it."""
    text, _, default = key["doc"].partition(" Default: ")
    if key["required"] or key["preset"] or ". " in default:
        text, default = key["doc"], ""
    default = "required" if key["required"] else f"`{key['preset']}`" if key["preset"] else default
    return escape(default.removesuffix(".")), escape(text)


def key_rows(keys, above=""):
    for key in keys:
        if key["kind"] == "reserved" or (above and not key["name"]):
            continue
        name = f"`{above}{key['name']}`" if key["name"] else "(a single value)"
        yield name, value_of(key), *default_and_text(key)
        if key["kind"] == "mapping" and not section_of(key["keys"]):
            yield from key_rows(key["keys"], f"{above}{key['name']}.")


def option_row(option, name):
    value = f"`{option['form']}`" if option["form"] else option["kind"]
    value = code(option["words"]) or value + (f", 1 to {option['max']}" if option["max"] else "")
    return f"`{name}`", value, *default_and_text(option)


def option_rows(options, above=""):
    """Sibling mappings that have keys in common, such as the requests of an API, share rows."""
    nested = {}
    for option in options:
        name = option["name"].replace("*", "NAME")
        yield option_row(option, above + name)
        if above and option["keys"] and option["keys"][0]["name"] == "call":
            for key in option["keys"]:
                nested.setdefault(option_row(key, f"{above}REQUEST.{key['name']}"), []).append(name)
        else:
            yield from option_rows(option["keys"], f"{above}{name}.")
    for (*cells, text), names in nested.items():
        yield *cells, f"{text} REQUEST: {code(names)}."


def connector_sections():
    """One section a type. Long runs of options that several types have are listed once."""
    rows = {name: list(option_rows(options)) for name, options in TABLES["connectors"].items()}
    owners = {row: tuple(n for n in rows if row in rows[n]) for r in rows.values() for row in r}
    shared = {}
    for row, names in owners.items():
        shared.setdefault(names, []).append(row)
    shared = {names: r for names, r in shared.items() if len(names) > 1 and len(r) >= 5}
    titles = {names: "Options of " + ", ".join(names) for names in shared}
    for name in rows:
        own = [row for row in rows[name] if owners[row] not in shared]
        yield f"### {name}"
        if name == "http":
            yield "See [HTTP connection options](http-options.md)."
            continue
        for names in (names for names in shared if name in names):
            yield f"See {'also ' * bool(own)}{link(titles[names])}."
        if own:
            yield table(KEY_HEAD, own)
    for names in shared:
        yield f"### {titles[names]}"
        yield table(KEY_HEAD, shared[names])


def http_options_page():
    yield table(KEY_HEAD, list(option_rows(TABLES["connectors"]["http"])))


def definition_page():
    yield "## Top level"
    yield table(KEY_HEAD, key_rows(TABLES["definition"]))
    for title, path in SECTIONS.items():
        yield f"## {title}"
        yield table(KEY_HEAD, key_rows(keys_at(path)))
        if reserved := [key["name"] for key in keys_at(path) if key["kind"] == "reserved"]:
            yield f"These keys are reserved and are rejected:\n{code(reserved)}."
    yield "## Connection options"
    yield "Requirements and limits of each type are in [Connectors](../connectors/README.md)."
    yield from connector_sections()


def node_file_page():
    yield "## Keys"
    yield table(KEY_HEAD, key_rows(TABLES["node"]))


# -- features.md ---------------------------------------------------------------------------------


def features_page():
    types = TABLES["features"]
    reasons = list(dict.fromkeys(why for cells in types.values() for why in cells.values() if why))
    yield "## Support"
    yield table(("Type", *types["sqlite"]), [
        (f"`{name}`", *(f"no ({reasons.index(why) + 1})" if why else "yes" for why in row.values()))
        for name, row in types.items()])
    yield "\n".join(f"{i}. {sentence(why)}" for i, why in enumerate(reasons, 1))


# -- metrics.md ----------------------------------------------------------------------------------

# By the word after synod_. The last section takes all other metrics.
METRIC_SECTIONS = {
    "Replication lag": "lag pipeline replicated rows",
    "Sources": "capture load heal api hook",
    "Targets": "apply dlq quality script",
    "Conflicts, verification and definitions": "conflict conflicts reconcile schema config",
    "Tasks, Raft and storage": "task failover raft decided store queue",
    "Process and network": "",
}


def metrics_page():
    sections = {title: [] for title in METRIC_SECTIONS}
    for m in TABLES["metrics"]:
        word = m["name"].split("_")[1]
        title = next(t for t, w in METRIC_SECTIONS.items() if not w or word in w.split())
        help_text = escape(re.sub(r'\b(\w+=\w+|\w+="\w+"|synod_\w+)', r"`\1`", m["help"]))
        sections[title].append((f"`{m['name']}`", m["kind"], m["labels"], help_text))
    for title, rows in sections.items():
        yield f"## {title}"
        yield table(("Name", "Type", "Labels", "Description"), rows)


def metric_problems():
    """A node stops if it reports a metric that is not in the table."""
    listed = {m["name"] for m in TABLES["metrics"]}
    used = set()
    for path in manual.ROOT.glob("node/**/*.c"):
        source = manual.read(path)
        if "stats_series" in source:
            used.update(re.findall(r'"(synod_\w*[a-z])"', source))
    for name in sorted(used ^ listed):
        yield f"node/ground/metric_table.c: {name} is {'unused' if name in listed else 'missing'}"


# -- checking and writing ------------------------------------------------------------------------

PAGES = {
    "api.md": api_page,
    "commands.md": commands_page,
    "definition.md": definition_page,
    "features.md": features_page,
    "metrics.md": metrics_page,
    "node-file.md": node_file_page,
    "http-options.md": http_options_page,
}


def generate(name):
    intro = manual.read(manual.ROOT / "tests/docs/intro" / name.replace(".md", ".txt"))
    note = f"<!-- Generated; do not edit. To update: {COMMAND} -->"
    return "\n\n".join([note, intro.strip(), *PAGES[name]()]) + "\n"


def differences(name, path):
    old, new = manual.read(path).splitlines(), generate(name).splitlines()
    if MISSING and name == "definition.md":
        # The page has more types than this build, and therefore other shared sections.
        return ["+" + line for line in new if line not in old and "Options of" not in line]
    if MISSING and name == "features.md":
        return []  # With fewer types, the reasons have other numbers.
    return list(difflib.unified_diff(old, new, lineterm="", n=0))[2:]


def update(is_writing):
    for name in PAGES:
        path = manual.ROOT / "docs/reference" / name
        if is_writing and MISSING and name in ("definition.md", "features.md"):
            yield f"{name} was not written: this build lacks {', '.join(sorted(MISSING))}"
        elif is_writing:
            path.write_text(generate(name), encoding="utf-8")
        elif lines := differences(name, path):
            yield from lines[:10]
            yield f"docs/reference/{name} is out of date; run: {COMMAND}"


manual.finish([*metric_problems(), *update("--write" in sys.argv)])
