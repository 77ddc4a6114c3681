"""schemas.py SYNODCTL SYNODD: the JSON Schemas accept and reject what the parser does."""

import copy
import json
import sys

import checker
import manual

CHECKER = checker.Checker(*sys.argv[1:])

DEFINITION = checker.load("""
synod: 1
connections:
  a: {type: postgresql, database: a, user: u, password: secret://a, port: 5432, tls: verify-full}
  b: {type: sqlite, path: /b.db}
  c: {type: mariadb, database: c, user: u}
  api: {type: http, api: github, vars: {repo: a/b}}
  own:
    type: http
    url: https://example.org
    auth: {bearer: secret://t}
    tables:
      t:
        version: updated
        key: {field: ref}
        fields: {ref: text, updated: {type: timestamp, write: never}}
        changes: {call: 'GET /t?since={since}', every: 10s}
        get: GET /t/{id}
        webhook: {secret: secret://w, header: X-Signature}
scripts: {first: return a.value}
syncs:
  both:
    between: [a, b]
    tables:
      - table: t
        key: {a: id, b: no}
        fields: [x, {column: y, lossy: allow, to_b: lower(v)}]
        where: {a: x = 1, on_leave: keep}
        holds: {b: x = 1}
        conflicts: {default: queue}
    conflicts: {default: {prefer: a}, fields: {x: {script: first}}}
    initial: {load: merge, chunk: 10}
    reconcile: {every: 1h, share: 10%, window: "22:00-06:00"}
  one:
    from: a
    to: c
    tables: [{table: u, types: {x: integer}}]
    refill: {wait: 1m}
    quality: [{name: q, check: row.x > 0}]
""")

NODE = checker.load("""
synod: 1
name: n1
cluster: c
data: /data
members: {n1: 127.0.0.1:7400}
admin: {roles: required, groups: {viewer: staff}}
http: {listen: 127.0.0.1:7420}
page: {listen: 127.0.0.1:0}
hooks: {proxied: true}
outbound: {allow: [10.0.0.0/8]}
tls: {ca: ca.crt, cert: node.crt, key: node.key}
encryption: {key: ring}
limits: {log: 1GiB}
raft: {election: 1s}
""")

# A path of the files above, values that are valid there, and values that are not. "-" removes
# the key.
DEFINITION_CASES = [
    ("synod", ["'1'"], ["2", "-"]),
    ("connections.a.type", [], ["postgres", "sqlite", "-"]),
    ("connections.a.database", ["7", "true"], ["''", "[a]", "-"]),
    ("connections.a.password", ["-"], ["plain", "secret://"]),
    ("connections.a.port", ["'5432'"], ["x", "1.5", "70000"]),
    ("connections.a.tls", ["-"], ["sure"]),
    ("connections.x", ["{type: sqlite, path: /$site.db, sites: 1..3}"], ["sqlite", "{}"]),
    (
        "connections.x",
        ["{type: mysql, database: d, user: u, port: 33$site, password: secret://$site, sites: 1}"],
        [],
    ),
    ("connections.api.api", [], ["gitub"]),
    ("connections.api.limit", ["~", "10/s", "{all: 10/s}"], ["[a]"]),
    ("connections.api.tables", ["{issues: {skip: ~, changes: {every: 1m}}}"], ["x"]),
    ("connections.own.timeout", ["1d"], ["10", "~"]),
    ("connections.own.auth", [], ["x", "{bearer: plain}"]),
    ("connections.own.tables.t.get", ["{call: 'GET /t/{id}'}"], ["{max: 1}"]),
    ("connections.own.tables.t.deleted", ["{compare: never}"], ["{every: never}"]),
    ("connections.own.tables.t.fields.n", ["int64", "{quoted: true}"], ["int", "{quoted: 1}"]),
    ("connections.own.tables.t.match", ["updated", "[updated]"], ["{a: b}"]),
    ("connections.own.tables.t.webhook.secret", ["[secret://a, secret://b]"], ["[a]", "-"]),
    ("syncs.both.between", [], ["a", "[a]", "-"]),
    ("syncs.both.from", [], ["a"]),
    ("syncs.both.mode", ["live", "shadow"], []),
    ("syncs.one.mode", ["live", "shadow"], ["dry"]),
    ("syncs.both.retry", [], ["1"]),
    ("syncs.both.conflicts.default", ["queue", "{last-write-wins: at}"], ["last", "{}"]),
    ("syncs.both.conflicts.default", [], ["{merge: max}", "{prefer: a, last-write-wins: at}"]),
    ("syncs.both.conflicts.fields.x", ["queue", "{merge: max}"], ["{merge: max, prefer: a}"]),
    ("syncs.both.initial.chunk", ["100000"], ["0", "100001"]),
    ("syncs.both.reconcile", ["off", "on"], ["false", "{every: 1d}", "{share: 5}"]),
    ("syncs.one.to", ["[c]"], ["[]", "-", "a b"]),
    ("syncs.one.tables", ["u", "all", "{table: u}", "[u, {a: v, c: w}]"], ["[]", "[[u]]", "-"]),
    ("syncs.one.tables.0.types.x", ["'decimal(12,2)'", "uuid"], ["varchar"]),
    ("syncs.one.tables.0.fields", ["x", "[all, {c: shop, value: 7}]"], ["{c: [x]}"]),
    ("syncs.one.quality", ["{name: q, check: row.x > 0, on_fail: null, fields: x}"], ["{name: q}"]),
]
NODE_CASES = [
    ("name", [], ["n 1"]),
    ("members", ["{n1: '[::1]:7400'}"], ["{}", "{n1: localhost}", "[n1]"]),
    ("join", ["true", "'false'"], ["yes", "1"]),
    ("log_level", ["warn"], ["warning"]),
    ("limits.log", ["64MiB"], ["64MB", "64"]),
    ("raft.election", ["500ms"], ["0.5s", "1"]),
    ("tls.key", [], ["-"]),
    ("outbound.allow", ["erp:8080"], ["{a: b}"]),
    ("encryption", ["{command: cat ring}"], ["{}", "{key: ring, credential: ring}"]),
]


def changed(base, path, text):
    whole = parent = copy.deepcopy(base)
    *above, key = path.split(".")
    for name in above:
        parent = parent[int(name) if isinstance(parent, list) else name]
    if text == "-":
        del parent[key]
    else:
        parent[key] = checker.load(text)
    return whole


def mappings(value, path=""):
    """The path of every mapping, with a dot at its end."""
    if isinstance(value, dict):
        yield path
    if isinstance(value, (dict, list)):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from mappings(item, f"{path}{key}.")


def compare(kind, what, value, is_valid):
    # JSON is a subset of YAML.
    problems = {
        "schema": CHECKER.schema_problem(kind, value),
        "parser": CHECKER.parser_problem(kind, json.dumps(value)),
    }
    for judge, problem in problems.items():
        if is_valid and problem:
            yield f"the {judge} rejects {what}: {problem}"
        elif not is_valid and not problem:
            yield f"the {judge} accepts {what}"


def check_file(kind, base, cases):
    yield from compare(kind, "the sample", base, True)
    for path, valid, invalid in cases:
        for text in valid + invalid:
            yield from compare(kind, f"{path}: {text}", changed(base, path, text), text in valid)
    # In a table, a field or a filter, any key with a single value may name a connection.
    for path in mappings(base):
        if not path.endswith(".vars."):
            is_open = path.startswith("syncs.") and ".tables." in path and "conflicts" not in path
            text = "[x]" if is_open or path == "scripts." else "x"
            value = changed(base, path + "misspelt", text)
            yield from compare(kind, f"{path}misspelt: {text}", value, False)


def check_every_type():
    for name in CHECKER.types:
        value = {"connections": {"c": {"type": name, "misspelt": "x"}}}
        if not CHECKER.schema_problem("definition", value, True):
            yield f"the schema accepts a misspelt option of type {name}"


def check_built_in_apis():
    for path in sorted(manual.ROOT.glob("connectors/http/api/*.yaml")):
        value = {"synod": 1, "connections": {"c": checker.load(manual.read(path))}}
        value["connections"]["c"]["type"] = "http"
        value["connections"]["c"].pop("added", None)
        # A built-in webhook is off until the user's definition adds the secret.
        for table in value["connections"]["c"]["tables"].values():
            if "webhook" in table:
                table["webhook"]["secret"] = "secret://w"
        if problem := CHECKER.schema_problem("definition", value):
            yield f"{manual.place(path, 1)}: {problem}"


manual.finish(
    [
        *check_file("definition", DEFINITION, DEFINITION_CASES),
        *check_file("node", NODE, NODE_CASES),
        *check_every_type(),
        *check_built_in_apis(),
    ]
)
