"""The HTTP API, used as a platform team would use it."""

import http.client
import io
import json
import os
import subprocess
import sys
import tarfile
import unittest
from datetime import datetime

from harness import Cluster, Postgres, Sqlite, Story, main, wait_until
from harness.story import DEADLINE_S
from rest import HAS_TOOLS, JSON_LINES, PAGE, TOOLS, Rest

ROLES = ["viewer", "operator", "admin"]
TABLE = "CREATE TABLE item (id integer NOT NULL PRIMARY KEY, name text)"
PAIR = "{ between: [berlin, paris], tables: [item], conflicts: { default: queue } }"
ONE_WAY = "{ from: berlin, to: paris, tables: [item] }"


class ApiStory(Story):
    def start(self, size=1, page=PAGE, **options):
        self.cluster = Cluster(self, size, page)
        self.api = Rest(self.cluster, **options)

    def databases(self, paris_table=TABLE, server=None):
        self.berlin, self.paris = (server.database(name) if server else Sqlite(self, name)
                                   for name in ("berlin", "paris"))
        self.berlin.sql(f"{TABLE}; INSERT INTO item VALUES (1, 'anvil'), (2, 'bolt')")
        self.paris.sql(paris_table)

    def definition(self, sync):
        return (f"synod: 1\nconnections:\n  berlin: {self.berlin.connection()}\n"
                f"  paris: {self.paris.connection()}\nsyncs:\n  stock: {sync}\n")

    def wait_name(self, database, key, name):
        self.wait_equal(lambda: database.value(f"SELECT name FROM item WHERE id = {key}"), name)

    def replicate(self, sync):
        self.api.call("config.apply", definition=self.definition(sync))
        self.cluster.wait_running()
        self.wait_name(self.paris, 2, "bolt")

    def token(self, role):
        return self.cluster.ctl("token", "create", role, "--role", role)["result"][0]["token"]

    def example(self, operation):
        """Returns a value of the right type for each required parameter."""
        def of(schema):
            if schema["type"] == "array":
                return [of(schema["items"])]
            return 1 if schema["type"] == "integer" else "stock"
        schemas, required = self.api.parameters(operation)
        return {name: of(schemas[name]) for name in required}


class Access(ApiStory):
    def test_short_each_route_needs_its_role(self):
        self.start(validates=False)
        api = self.api
        tokens = {role: self.token(role) for role in ROLES[:2]}
        for name, (_, _, operation) in api.operations.items():
            values = self.example(name)
            for token in (None, "0" * 43):
                self.assertEqual(api.call(name, expect=401, token=token, **values)["code"],
                                 "unauthenticated")
            role = operation["x-synod-role"]
            for lower in ROLES[:ROLES.index(role)]:
                problem = api.call(name, expect=403, token=tokens[lower], **values)
                self.assertIn(f"requires the role {role}", problem["detail"])

        api.call("sync.list", token=tokens["viewer"])
        api.call("log.append", token=tokens["operator"], values=["x"])
        api.call("sync.resume", expect=404, token=tokens["operator"], name="none")

        def audited():
            return {(r["who"], r["from"], r["request"], r["outcome"])
                    for r in api.rows("audit.list", count=1000)}
        wait_until(lambda: audited() >= {
            ("viewer", "api 127.0.0.1", "sync tap", "denied: needs operator"),
            ("operator", "api 127.0.0.1", "resume", "asked")}, "the audit records")

    def test_the_documented_role_is_enough(self):
        self.start()
        tokens = {role: self.token(role) for role in ROLES}
        for name, (_, _, operation) in self.api.operations.items():
            role = operation["x-synod-role"]
            if name != "overview":
                help_text = self.cluster.run("help", *name.split(".")).stdout
                self.assertRegex(help_text, f"Required role: ({role}|none)")
            status, body = self.api.send(name, token=tokens[role], **self.example(name))
            self.assertIn(status, (200, 400, 404, 409, 422, 428), (name, body))

    def test_schema_names_leave_room_for_those_of_generators(self):
        self.start(validates=False)
        self.assertEqual([name for name in self.api.document["components"]["schemas"]
                          if name.endswith(("Response", "Params", "RequestBody"))], [])

    def test_behind_a_proxy(self):
        self.start(page="page: { listen: 127.0.0.1:0, proxied: true }")
        outside = {"Host": "synod.example.com", "Origin": "https://synod.example.com"}
        self.api.call("status", headers=outside)
        self.api.call("status", expect=403, headers={**outside, "Origin": "https://shop.test"})
        self.api.call("status", expect=401, token=None, headers={"X-Synod": "1"})

    def test_an_unreachable_openid_provider_shows_in_the_metrics(self):
        oidc = {"issuer": f"http://127.0.0.1:{self.port()}", "client_id": "synod",
                "roles": {"admin": "dba"}}
        self.start(page=f"{PAGE}\noidc: {json.dumps(oidc)}")
        self.wait_equal(lambda: [m["value"] for m in self.api.rows("metrics")
                                 if m["name"] == "synod_oidc_failing"], ["1"])

    def test_no_value_becomes_a_flag_or_a_file(self):
        self.start(validates=False)
        self.databases()
        self.replicate(PAIR)
        canary, absent = self.dir / "canary.yaml", self.dir / "absent"
        canary.write_text("synod: 1\nwords_of_the_canary: 1\n")
        texts = ["-", "--", "-y", "--help", "--watch", f"--file={canary}", str(canary), str(absent),
                 f"--endpoint=ipc://{absent}", "%s%n", "a=b", "a\0b", "\u202e\n", "é" * 3000,
                 "0", "9" * 30, ""]
        odd = {"string": texts + [[]], "integer": [0, -1, 2 ** 32, 2 ** 63 - 1, "-y"],
               "boolean": [True, "-y"]}
        for name in self.api.operations:
            for parameter, schema in self.api.parameters(name)[0].items():
                values = odd[schema.get("items", schema)["type"]]
                # These would wait for changes, or change the cluster under this test.
                if parameter in ("follow", "yes") or (name, parameter) == ("sync.tap", "count"):
                    continue
                for value in values:
                    given = {**self.example(name),
                             parameter: [value] if "items" in schema else value}
                    with self.api.start(name, **given) as response:
                        body = b"" if name == "sync.tap" else response.read()
                    self.assertLess(response.status, 500, (name, given, body))
                    self.assertNotIn(b"words_of_the_canary", body, (name, given))
                    self.assertNotIn(b"unknown flag", body, (name, given))
        self.assertEqual(canary.read_text(), "synod: 1\nwords_of_the_canary: 1\n")
        self.assertFalse(absent.exists())
        self.berlin.sql("INSERT INTO item VALUES (3, 'crank')")
        self.wait_name(self.paris, 3, "crank")

    def test_short_the_console_has_its_urls_split(self):
        self.start(validates=False)
        url = "mysql://app:hunter2@db1,db2/shop"

        def split(body, method="POST", headers=None, **options):
            with self.api.open(method, "/api/url", json.dumps(body),
                               {"X-Synod": "1", **(headers or {})}, **options) as response:
                self.assertEqual(response.headers["Cache-Control"], "no-store")
                return response.status, json.loads(response.read())

        given = {"url": url, "type": "mariadb"}
        self.assertEqual(split(given), (200, {"type": "mariadb", "ignored": "", "options": {
            "host": "db1,db2", "database": "shop", "user": "app", "password": "hunter2"}}))
        self.assertEqual(split({**given, "type": "postgresql"})[1]["type"], "mysql")
        for change, text in [({"type": "postgresql", "is_type_fixed": True}, "this is a mysql URL"),
                             ({"url": url.replace("@", "%ff@")}, "invalid UTF-8"),
                             ({"url": url.replace("@", "%0a@")}, "control character"),
                             ({"url": url + "?sslcrl=x"}, "affects security")]:
            answer = split({**given, **change})[1]
            self.assertIn(text, answer["problem"])
            self.assertNotIn("hunter2", str(answer))
        for body in ([], {"url": url}, {**given, "type": "kafka"}, {**given, "url": "a\0b"}):
            self.assertEqual(split(body)[0], 400)
        self.assertEqual(split(given, "GET")[0], 405)
        self.assertEqual(split(given, headers={"X-Synod": "0"})[0], 403)
        self.assertEqual(split(given, token=self.token("operator"))[0], 403)
        self.assertNotIn("hunter2", self.cluster.logs() + str(self.api.rows("audit.list")))

    def test_requests_that_are_not_valid(self):
        self.start()
        api = self.api
        for method, target, body, status, text in [
                ("GET", "/nothing", None, 404, "has no path"),
                ("DELETE", "/syncs", None, 405, "requires GET"),
                ("POST", "/overview", None, 405, "requires GET"),
                ("GET", "/events?count=x", None, 400, "whole number"),
                ("GET", "/events?count=1001", None, 400, "from 1 to 1000"),
                ("GET", "/events?cursor=x", None, 400, "next_cursor"),
                ("GET", "/events?type=a&type=b", None, 400, "more than once"),
                ("GET", "/events?type=%ff", None, 400, "UTF-8"),
                ("GET", "/status?endpoint=x", None, 400, "unknown parameter"),
                ("POST", "/restore", '{"dryrun": true}', 400, "did you mean 'dry_run'"),
                ("POST", "/restore", "[]", 400, "not a JSON object"),
                ("POST", "/config/apply", '{"definition": "x", "yes": true}', 400, "with 'plan'"),
                ("POST", "/config/apply", '{"definition": "x"}', 422, "line 1, column 1"),
                ("PUT", "/secrets/a?value=x", None, 400, "in the request body"),
                ("PUT", "/secrets/a", '{"value": "hunter2', 400, "not a JSON object")]:
            with api.open(method, "/api/v1" + target, body) as response:
                problem = json.loads(response.read())
            self.assertEqual((response.status, problem["status"], response.headers["Content-Type"]),
                             (status, status, "application/problem+json"), problem)
            self.assertIn(text, problem["detail"])
            self.assertNotIn("hunter2", str(problem))
        with api.open("POST", "/api/v1/config/plan", None,
                      {"Content-Length": str(3 << 20)}) as response:
            self.assertEqual(json.loads(response.read())["code"], "too_large")


@unittest.skipUnless(HAS_TOOLS, "the OpenAPI tools are not installed")
class OutsideTools(ApiStory):
    def run_tool(self, *args):
        done = subprocess.run([sys.executable, "-m", *map(str, args)], text=True, check=False,
                              capture_output=True, env={**os.environ, "PYTHONPATH": str(TOOLS)})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def generate_client(self):
        document, config = self.dir / "openapi.json", self.dir / "generator.yaml"
        document.write_text(json.dumps(self.api.document))
        config.write_text("post_hooks: []\n")
        self.run_tool("openapi_spec_validator", document)
        self.run_tool("openapi_python_client", "generate", "--path", document, "--meta", "none",
                      "--config", config, "--output-path", self.dir / "synod", "--fail-on-warning")
        sys.path.insert(0, str(self.dir))

    def test_a_generated_client_sets_up_a_sync_and_resolves_a_conflict(self):
        self.start()
        self.databases()
        self.generate_client()
        from synod import AuthenticatedClient, models
        from synod.api.config import config_apply, config_new, config_plan
        from synod.api.conflict import conflict_list, conflict_resolve, conflict_show
        from synod.api.sync import sync_list, sync_pause, sync_resume
        client = AuthenticatedClient(self.api.url, token=self.token("admin"), timeout=DEADLINE_S,
                                     httpx_args={"trust_env": False})

        draft = config_new.sync(client=client, body=models.ConfigNewRequest(
            from_="berlin", to="paris", both_ways=True, sync="stock", tables=["item"],
            set_=[f"{d.name}.{key}={value}" for d in (self.berlin, self.paris)
                  for key, value in (("type", "sqlite"), ("path", d.path))]))
        self.assertIn("between", draft.result[0].text)
        text = self.definition(PAIR)
        plan = config_plan.sync(client=client, body=models.ConfigPlanRequest(definition=text))
        applied = config_apply.sync(client=client, body=models.ConfigApplyRequest(
            definition=text, plan=plan.summary.plan, message="from a generated client"))
        self.assertEqual(applied.summary.revision, 1)
        wait_until(lambda: sync_list.sync(client=client).result[0].state == "running")
        self.wait_name(self.paris, 2, "bolt")

        problem = sync_pause.sync("stock", client=client, body=models.SyncPauseRequest())
        self.assertEqual((problem.status, problem.confirmation.yes), (428, True))
        sync_pause.sync("stock", client=client, body=models.SyncPauseRequest(yes=True))
        wait_until(lambda: all(t["state"] == "paused" for t in self.cluster.tasks()
                               if t["name"].endswith("/apply")), "the pause")
        self.berlin.sql("UPDATE item SET name = 'Amboss' WHERE id = 1")
        self.paris.sql("UPDATE item SET name = 'enclume' WHERE id = 1")
        sync_resume.sync("stock", client=client, body=models.SyncResumeRequest())
        conflict, = wait_until(lambda: conflict_list.sync(client=client, open_=True).result)
        self.assertIsInstance(conflict.detected, datetime)
        fields = {f.field: {f.a, f.b} for f in conflict_show.sync(conflict.id, client=client).result}
        self.assertEqual(fields["name"], {'"Amboss"', '"enclume"'})

        loser, name = ("berlin", "Amboss") if conflict.winner == "paris" else ("paris", "enclume")
        counts = conflict_resolve.sync(client=client, body=models.ConflictResolveRequest(
            ids=[conflict.id, 9999], pick=loser, yes=True)).summary
        self.assertEqual((counts.resolved, counts.failed), (1, 1))
        self.wait_name(self.berlin, 1, name)
        self.wait_name(self.paris, 1, name)
        self.assertEqual(conflict_list.sync(client=client, open_=True).result, [])


class Operations(ApiStory):
    def test_every_list_and_report(self):
        self.start()
        self.databases()
        self.replicate(PAIR)
        api, text = self.api, self.definition(PAIR)
        for name, values in [
                ("sync.show", {"name": "stock"}), ("sync.stats", {"name": "stock"}),
                ("sync.compare", {"name": "stock"}), ("reconcile.run", {"sync": "stock"}),
                ("history", {"table": "item", "key": 1}), ("config.export", {"all": True}),
                ("config.validate", {"definition": text, "outline": True}),
                ("config.plan", {"definition": text, "replay": "1h"}),
                ("config.new", {"choices": True}),
                ("config.new", {"from": "berlin", "to": "paris"}),
                ("conflict.policy-test", {"definition": text}),
                ("reconcile.diff", {"definition": f"synod: 1\nsyncs:\n  d: {ONE_WAY}\n"}),
                ("connection.test", {"name": "berlin"}), ("connection.setup", {"name": "berlin"}),
                ("connection.schema", {"name": "berlin"}),
                ("connection.schema", {"name": "berlin", "table": "item"}),
                ("limit.set", {"store": "log", "size": "9GiB"}), ("limit.reset", {}),
                ("limit.set", {"store": "age", "size": "30d", "yes": True}),
                ("secret.set", {"name": "a", "value": "b"}), ("explain", {"topic": "busy"})]:
            self.assertEqual(api.call(name, **values)["outcome"], "ok", name)
        api.confirmed("cert.revoke", "confirm", serial="4F2A")
        for name, (method, _, _) in api.operations.items():
            if method == "GET" and not api.parameters(name)[1] and name != "history":
                api.call(name)
        self.assertEqual(api.rows("connection.list"), self.cluster.ctl("connection", "list")["result"])

        api.call("secret.remove", expect=400, name="a", yes=True)
        api.call("secret.remove", expect=428, name="a", confirm="b")
        api.call("secret.remove", name="a", confirm="a")
        self.assertEqual(api.rows("secret.list"), [])
        api.call("cluster.recover", expect=409, confirm="recover")

    def test_a_plan_must_be_named(self):
        self.start()
        self.databases()
        self.replicate(PAIR)
        api = self.api
        renamed = self.definition(PAIR).replace("stock:", "other:")
        with api.open("POST", "/api/v1/config/apply?prune=true", renamed,
                      {"Content-Type": "application/yaml"}) as response:
            self.assertEqual(response.status, 428, response.read())
        values = {"definition": self.definition(ONE_WAY)}
        stale = api.call("config.apply", expect=428, **values)["confirmation"]
        api.call("config.apply", definition=self.definition(PAIR.replace("queue", "last-write-wins")))
        self.assertEqual(api.call("config.apply", expect=409, **values, **stale)["code"], "changed")
        self.assertEqual(api.confirmed("config.apply", "plan", **values)["summary"]["revision"], 3)
        api.confirmed("config.rollback", "plan", revision=1)
        self.assertEqual([{r["revision"] for r in page}
                          for page in api.pages("config.history", count=3)], [{2, 3, 4}, {1}])

    def test_repair_restore_and_dead_letters(self):
        self.start()
        self.databases(TABLE.replace("name text", "name text CHECK (name <> 'bad')"),
                       Postgres(self))
        self.replicate(ONE_WAY)
        api = self.api
        self.assertEqual(api.call("reconcile.run", sync="stock")["outcome"], "ok")
        self.paris.sql("UPDATE item SET name = 'drifted' WHERE id = 2")
        self.assertEqual(api.call("reconcile.run", sync="stock")["outcome"], "different")
        self.assertEqual(api.call("reconcile.report", headers={"Accept": JSON_LINES}),
                         api.rows("reconcile.report"))
        repair = api.confirmed("reconcile.repair", "plan", sync="stock")["summary"]["id"]
        self.wait_name(self.paris, 2, "bolt")
        self.assertEqual(len(api.rows("reconcile.journal", id=repair)), 1)
        api.confirmed("reconcile.undo", "yes", id=repair)
        self.wait_name(self.paris, 2, "drifted")
        api.confirmed("reconcile.repair", "plan", sync="stock")

        before = self.berlin.value("""SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC',
                                                    'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')""")
        self.berlin.sql("DELETE FROM item WHERE id = 1")
        self.wait_name(self.paris, 1, None)
        asked = api.call("restore", expect=428, table=["item"], at=before)
        api.call("restore", **asked["confirmation"])
        self.wait_name(self.paris, 1, "anvil")

        self.berlin.sql("INSERT INTO item VALUES " + ", ".join(f"({i}, 'bad')" for i in range(10, 15)))
        wait_until(lambda: len(api.rows("dlq.list")) == 5, "five dead letters")
        pages = api.pages("dlq.list", count=2)
        self.assertEqual(sum(reversed(pages), []), api.rows("dlq.list"))
        self.assertEqual(list(map(len, pages)), [2, 2, 1])
        first = pages[-1][0]["id"]
        api.call("dlq.show", id=first)
        api.confirmed("dlq.replay", "yes", ids=[first])
        api.confirmed("dlq.discard", "confirm", all=True)
        self.assertEqual(api.rows("dlq.list"), [])

        self.berlin.sql("ALTER TABLE item DROP COLUMN name")
        self.berlin.sql("INSERT INTO item VALUES (20)")
        change, = wait_until(lambda: api.rows("schema.pending"), "a schema change")
        api.call("schema.show", id=change["id"])
        api.confirmed("schema.approve", "plan", id=change["id"])

    def test_a_wait_runs_no_program(self):
        self.start(validates=False)
        self.databases()
        self.replicate(ONE_WAY)
        self.berlin.sql("INSERT INTO item VALUES (3, 'crank')")
        self.assertEqual(self.api.rows("sync.wait", name="stock")[0]["targets"], ["paris"])
        self.assertEqual(self.paris.value("SELECT name FROM item WHERE id = 3"), "crank")
        self.assertEqual(set(self.api.parameters("sync.wait")[0]), {"name", "wait"})
        self.api.call("sync.wait", expect=404, name="stock --hold -- true")

    def test_snapshots(self):
        self.start()
        self.databases()
        self.replicate(ONE_WAY)
        api = self.api
        self.paris.sql("DELETE FROM item")
        started, = api.rows("sync.snapshot", name="stock", table=["item"], where=["id = 2"])
        done, = api.rows("snapshot.wait", id=started["id"])
        self.assertEqual((done["state"], done["rows"]), ("finished", 1))
        self.assertEqual(self.paris.sql("SELECT name FROM item"), [("bolt",)])
        self.assertEqual(api.rows("snapshot.list", sync="stock"), [done])
        api.call("snapshot.cancel", expect=404, id=done["id"])

    def test_erasure(self):
        self.start()
        self.databases()
        self.replicate(ONE_WAY)
        api = self.api
        api.call("erase", expect=403, token=self.token("operator"), table="item", key=["1"])
        plan = api.call("erase", table="item", text="1\n", dry_run=True)["summary"]["plan"]
        self.assertEqual(api.send("erase", table="item", key=["1"])[0], 428)
        self.assertEqual(api.rows("erasure.show"), [])
        receipt = api.call("erase", table="item", key=["1"], plan=plan, confirm="erase")
        self.assertEqual(len(api.rows("erasure.show")), 1)
        self.assertIn("verified gone", str(api.rows("erasure.show", id=receipt["summary"]["id"])))
        self.assertIn("digests", str(api.send("erasure.export")))

    def test_migration_flags(self):
        self.start()
        self.databases()
        self.replicate(ONE_WAY)
        api = self.api
        api.call("flag.set", sync="stock", target="item", value="off", wait="60s")
        self.assertEqual(len(api.rows("flag.owner", sync="stock", target="item", keys=[1, -2])), 2)
        api.call("shadow.report", sync="stock")
        self.assertFalse(api.call("link.report", sync="stock")["summary"]["tables"][0]["can_link"])
        self.assertIn("same key", api.send("link.import", sync="stock", csv="berlin,paris\n1,2")[1]["detail"])
        api.call("link.report", expect=403, token=self.token("operator"),
                 definition=f"synod: 1\nsyncs:\n  d: {ONE_WAY}\n")
        api.confirmed("flag.set", "yes", sync="stock", target="item", value="on")
        api.call("sync.show", name="stock")

    def test_pages_neither_repeat_nor_skip_rows(self):
        self.start()
        api = self.api
        api.call("log.append", values=["-"])
        api.call("log.append", values=[str(i) for i in range(24)])
        for i in range(6):
            api.call("secret.set", name=f"s{i}", value="x")
        for name, key in (("log.tail", "index"), ("audit.list", "number")):
            back = [row[key] for page in reversed(api.pages(name, count=5)) for row in page]
            ahead = [row[key] for page in api.pages(name, count=5, **{"from": 1}) for row in page]
            self.assertGreater(len(back), 10)
            self.assertEqual(back, list(range(back[0], back[-1] + 1)))
            self.assertEqual(ahead[:len(back)], back)
        self.assertIn("-", [row["value"] for row in api.rows("log.tail", count=1000)])
        self.assertEqual(sum(reversed(api.pages("events", count=1)), []), api.rows("events"))

    def test_members_and_leadership_through_a_follower(self):
        self.start(3)

        def leader():
            return self.api.call("status")["summary"]["leader"]
        if leader() == "n1":
            self.api.confirmed("node.transfer-leader", "yes", to="n2")
        for to in ({"n2": "n3", "n3": "n2"}[wait_until(leader)], "n1"):
            self.assertEqual(wait_until(lambda: self.api.rows(
                "node.transfer-leader", to=to, yes=True))[0]["to"], to)
            self.assertEqual(leader(), to)

        api = Rest(self.cluster, "n2")
        self.databases()
        self.replicate(PAIR)
        api.call("sync.move", task="berlin/capture", to="n3", yes=True, wait="60s")
        api.confirmed("node.drain", "yes", name="n3", wait="60s")
        api.call("node.undrain", name="n3")
        api.confirmed("node.demote", "yes", name="n3")
        api.call("node.transfer-leader", expect=422, to="n3", yes=True)
        api.call("node.promote", name="n3")
        address = f"127.0.0.1:{self.port(2)}"
        # Longer than an idle connection may last.
        self.assertEqual(api.call("node.add", expect=202, name="n4", address=address,
                                  wait="11s")["outcome"], "pending")
        api.confirmed("node.remove", "yes", name="n4")
        api.call("node.replace", name="n3", new_name="n5", address=address, yes=True, no_wait=True)


class Streams(ApiStory):
    def test_downloads(self):
        self.start()
        self.databases()
        self.replicate(PAIR)
        backup = self.dir / "backup"
        backup.write_bytes(self.api.call("backup.create"))
        self.assertEqual(self.cluster.ctl("backup", "verify", backup)["result"][0]["node"], "n1")
        with tarfile.open(fileobj=io.BytesIO(self.api.call("debug.bundle"))) as bundle:
            self.assertIn("synod-bundle/node-n1/status.json", bundle.getnames())
        self.assertEqual(self.api.call("conflict.export"), [])
        self.api.call("sync.tap", expect=404, name="none")

    def test_a_live_stream_ends_with_its_client_or_its_node(self):
        self.start()
        self.databases()
        self.replicate(PAIR)
        # More than can run at once.
        for _ in range(20):
            with self.api.start("sync.tap", name="stock") as response:
                self.assertEqual(response.status, 200)
        with self.api.start("sync.tap", name="stock") as tap, \
                self.api.start("log.tail", follow=True) as log:
            self.berlin.sql("INSERT INTO item VALUES (3, 'crank')")
            change = json.loads(tap.readline())
            self.api.check("sync.tap", tap, change)
            self.assertEqual(change["results"], ["paris: applied"])
            self.api.call("log.append", values=["news"])
            while json.loads(log.readline())["value"] != "news":
                pass
            node = self.cluster.processes["n1"]
            node.terminate()
            self.assertEqual(node.wait(DEADLINE_S), 0)

    def test_a_stream_that_fails_is_cut_off(self):
        self.start()
        with self.api.start("events", follow=True, token=self.token("viewer")) as events:
            self.assertEqual(events.status, 200)
            self.cluster.ctl("token", "revoke", "viewer", "--yes")
            with self.assertRaises(http.client.IncompleteRead) as cut:
                events.read()
        problem = json.loads(cut.exception.partial.splitlines()[-1])["error"]
        self.assertEqual(problem["code"], "permission", problem)


if __name__ == "__main__":
    main()
