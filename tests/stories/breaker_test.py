"""Circuit breakers, alerts and their webhooks, with a real PostgreSQL target."""

import base64
import hmac
import os
import signal
import subprocess
import threading

from harness import (Cluster, MockApi, Postgres, Response, Sqlite, Story, main,
                     route, wait_until)

TABLE = "CREATE TABLE item (id bigint PRIMARY KEY, qty bigint)"
ROWS = "SELECT id, qty FROM item ORDER BY id"
TASK = "stock/copy/apply"
KEY = b"a key for the story"
STUCK_S = 18
STUCK_KEYS = ["retry: { max: 1s }",
              f"alerts: {{ lag_warn: {STUCK_S}s, failing_crit: {STUCK_S}s,",
              "  fire_after: 0s, recover_after: 0s, webhook: HOOK }"]


class Receiver(MockApi):
    """`attempts` has each request, and `accepted` those that got a 2xx."""

    def __init__(self, story):
        super().__init__(story)
        self.attempts, self.accepted = [], []
        self.status = 204

    @route("POST", "/hook.*")
    def receive(self, request):
        self.attempts.append(request)
        if self.status != 204:
            return Response(self.status, {"error": "not now"})
        self.accepted.append(request.json)
        return None

    def events(self, prefix):
        """The accepted events of these types, without repetitions."""
        with self.lock:
            events = [e for e in self.accepted if e["type"].startswith(prefix)]
        sequences = [event["sequence"] for event in events]
        assert sequences == sorted(sequences), events
        return list({event["id"]: event for event in events}.values())

    def breaker(self):
        return [event["type"] for event in self.events("breaker_")]

    def alert(self, name):
        return [event["severity"] for event in self.events("alert_")
                if event["alert"] == name]


class BreakerStory(Story):
    def begin(self, keys, size=1, target=None):
        self.receiver = Receiver(self)
        self.source = Sqlite(self, "shop")
        self.source.sql(TABLE)
        if not target:
            self.server = Postgres(self)
            self.copy = self.server.database("copy")
            self.copy.sql(TABLE)
        self.cluster = Cluster(self, size)
        self.cluster.secret("key", "whsec_" + base64.b64encode(KEY).decode())
        self.cluster.secret("url", self.receiver.url + "/hook/hidden-path")
        self.target = target or self.copy.connection()
        self.n_rows = 0
        self.define(keys)

    def definition(self, keys):
        return (f"synod: 1\nconnections:\n  shop: {self.source.connection()}\n"
                f"  copy: {self.target}\nsyncs:\n  stock:\n    from: shop\n"
                "    to: [copy]\n    tables: [item]\n" +
                "".join(f"    {line}\n" for line in keys
                        ).replace("HOOK", self.receiver.url + "/hook"))

    def define(self, keys, **options):
        self.cluster.apply(self.definition(keys), **options)

    def write(self, qty=1):
        self.n_rows += 1
        self.source.sql(f"INSERT INTO item VALUES ({self.n_rows}, {qty})")

    def wait_level(self):
        self.wait_equal(lambda: self.copy.sql(ROWS), self.source.sql(ROWS))

    def show(self, name):
        return self.cluster.ctl("sync", "show", "stock")["summary"][name]

    def wait_status(self, text):
        wait_until(lambda: self.assertIn(text, " ".join(self.cluster.run(
            "status", "-o", "table").stdout.split())) or True, text)

    def wait_metric(self, line):
        for node in self.cluster.processes:
            wait_until(lambda node=node: line + "\n" in self.cluster.run(
                "metrics", node=node).stdout, f"{line} on {node}")

    def event_types(self, prefix):
        return [event["type"] for event in self.cluster.ctl(
            "events", "-n", 1000)["result"] if event["type"].startswith(prefix)]

    def kill_leader(self):
        leader = wait_until(lambda: next(
            (node["name"] for node in self.cluster.ctl("node", "list")["result"]
             if node["state"] == "leader"), None), "a leader")
        self.cluster.restart(leader)

    def freeze(self):
        """Stops all processes of the server, and returns the way back."""
        pid = self.server.process.pid
        os.kill(pid, signal.SIGSTOP)
        pids = [pid, *map(int, subprocess.run(
            ["pgrep", "-P", str(pid)], text=True, capture_output=True,
            check=True).stdout.split())]

        def send(number):
            for each in pids:
                try:
                    os.kill(each, number)
                except ProcessLookupError:
                    pass

        def thaw():
            send(signal.SIGCONT)
            pids.clear()
        send(signal.SIGSTOP)
        self.addCleanup(thaw)
        return thaw

    def test_an_outage_is_announced_once_across_failovers(self):
        self.begin([
            "retry: { first: 100ms, max: 1s }",
            "breaker: { open_after: 3, probe: 500ms,",
            "  webhook: { url: secret://url, secret: secret://key } }",
            "alerts: { lag_warn: 2s, lag_crit: 8s, failing_crit: 2s,",
            "  fire_after: 0s, recover_after: 2s, webhook: HOOK }"], size=3)
        receiver = self.receiver
        self.write()
        self.wait_level()

        receiver.status = 500
        self.server.crash()
        self.write()
        self.wait_status("the circuit breaker of copy has been open")
        self.wait_status("the breaker webhook is failing (1 notification "
                         "waiting): the receiver responded with status 500")
        self.wait_metric('synod_breaker_open{sync="stock",side="copy"} 1')
        self.wait_metric(
            'synod_webhook_failing{sync="stock",webhook="breaker"} 1')
        self.kill_leader()
        self.write()
        self.cluster.restart_owner(TASK)
        failures = wait_until(lambda: self.show("breakers"))[0]["failures"]
        wait_until(lambda: self.show("breakers")[0]["failures"] > failures,
                   "a probe of the next owner")
        self.wait_metric('synod_alert_severity{sync="stock",alert="lag"} 2')
        self.assertEqual(self.cluster.run("status", "--exit-code").returncode, 5)

        # The receiver is still down, and replication does not wait for it.
        self.server.start()
        self.wait_level()
        self.wait_equal(lambda: self.show("breakers")[0]["state"], "closed")
        receiver.status = 204
        self.kill_leader()
        self.wait_equal(receiver.breaker, ["breaker_opened", "breaker_closed"])
        self.wait_equal(lambda: receiver.alert("failing"), ["critical", "ok"])
        wait_until(lambda: receiver.alert("lag")[-1:] == ["ok"], "the recovery")
        lag = receiver.alert("lag")
        self.assertEqual((lag.count("critical"), lag.count("ok")), (1, 1), lag)
        self.assertEqual(self.event_types("breaker_"), receiver.breaker())
        self.wait_equal(lambda: [w["pending"] for w in self.show("webhooks")],
                        [0, 0])

        signed = [r for r in receiver.attempts if "hidden-path" in r.path]
        self.assertEqual(len({request.body for request in signed}), 2)
        for request in signed:
            headers = request.headers
            message = "{webhook-id}.{webhook-timestamp}.".format_map(headers)
            self.assertEqual(headers["webhook-id"], request.json["id"])
            self.assertEqual(headers["webhook-signature"], "v1," + base64.b64encode(
                hmac.digest(KEY, message.encode() + request.body, "sha256")).decode())
        self.assertLessEqual(
            {"cluster": "story", "sync": "stock", "target": "copy"}.items(),
            signed[0].json.items())
        self.assertNotIn("hidden-path", self.cluster.logs())

    def test_a_frozen_server_opens_the_breaker(self):
        self.begin(["breaker: { open_after: 1, probe: 500ms, webhook: HOOK }",
                    "alerts: { lag_crit: 6s, fire_after: 0s }"])
        self.write()
        self.wait_level()
        thaw = self.freeze()
        self.write()
        self.wait_status("the lag alert fired")
        done = self.cluster.run("check", "sync")
        self.assertEqual(done.returncode, 2, done.stdout)
        self.assertIn("stock lags by", done.stdout)
        done = self.cluster.run("check", "sync", "--warn", "1h", "--crit", "2h")
        self.assertEqual(done.returncode, 1, done.stdout)
        self.wait_equal(self.receiver.breaker, ["breaker_opened"])
        thaw()
        self.wait_level()
        self.wait_equal(self.receiver.breaker,
                        ["breaker_opened", "breaker_closed"])

    def check_retries(self, block, unblock):
        """After `block`, each attempt fails long before STUCK_S."""
        def lag():
            return self.cluster.ctl("status")["summary"]["syncs"][0]["lag_s"] or 0

        def stuck():
            return max((float(line.split()[-1])
                        for node in self.cluster.processes
                        for line in self.cluster.run(
                            "metrics", node=node).stdout.splitlines()
                        if line.startswith("synod_apply_stuck_seconds{")), default=0)

        self.copy.sql(block)
        self.write()
        self.wait_equal(lambda: self.receiver.alert("failing"), ["critical"])
        wait_until(lambda: lag() > STUCK_S, "the lag of status")
        wait_until(lambda: stuck() > STUCK_S, "the metric")
        self.wait_equal(lambda: self.receiver.alert("lag"), ["warning"])
        self.copy.sql(unblock)
        self.wait_level()
        self.wait_equal(lambda: self.receiver.alert("failing"), ["critical", "ok"])
        self.wait_equal(lambda: self.receiver.alert("lag"), ["warning", "ok"])

    def test_lag_grows_across_retries_in_a_bidirectional_sync(self):
        self.receiver = Receiver(self)
        server = Postgres(self)
        self.source, self.copy = server.database("shop"), server.database("copy")
        for side in (self.source, self.copy):
            side.sql(TABLE)
        self.cluster = Cluster(self, 3)
        self.target = self.copy.connection()
        self.n_rows = 0
        self.cluster.apply(self.definition(STUCK_KEYS).replace(
            "from: shop\n    to: [copy]", "between: [shop, copy]"))
        self.write()
        self.wait_level()
        self.check_retries("BEGIN; LOCK TABLE item", "COMMIT")

    def test_lag_grows_across_retries_of_a_scheduled_batch(self):
        self.begin(["batch_every: 1s", *STUCK_KEYS])
        self.write()
        self.wait_level()
        self.check_retries("""
            CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
              RAISE disk_full;
            END $$;
            CREATE TRIGGER fail BEFORE INSERT ON item
              FOR EACH ROW EXECUTE FUNCTION fail();
            ALTER TABLE item ENABLE ALWAYS TRIGGER fail""", "DROP TRIGGER fail ON item")

    def test_a_write_that_does_not_return_opens_the_breaker(self):
        self.begin(["breaker: { open_after: 2, probe: 1s, slow: 2s,",
                    "  webhook: HOOK }"])
        self.copy.sql("""
            CREATE TABLE brake (is_on boolean); INSERT INTO brake VALUES (true);
            CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
              WHILE (SELECT is_on FROM public.brake) LOOP
                PERFORM pg_sleep(0.1);
              END LOOP;
              RETURN NEW;
            END $$;
            CREATE TRIGGER hold BEFORE INSERT ON item
              FOR EACH ROW EXECUTE FUNCTION hold();
            ALTER TABLE item ENABLE ALWAYS TRIGGER hold""")
        self.write()
        self.wait_equal(self.receiver.breaker, ["breaker_opened"])
        self.assertIn("breaker.slow", self.receiver.accepted[0]["text"])
        self.assertEqual(self.copy.sql(ROWS), [])
        self.write()
        self.copy.sql("UPDATE brake SET is_on = false")
        self.wait_level()
        self.wait_equal(self.receiver.breaker,
                        ["breaker_opened", "breaker_closed"])

    def test_queued_changes_overwrite_the_rows_of_the_old_job(self):
        self.begin(["breaker: { open_after: 1, probe: 200ms, webhook: HOOK }"])
        # Neither the initial load nor a commit that the crash takes back
        # may write row 3 again.
        self.wait_equal(lambda: self.show("tables")[0]["state"], "followed")
        self.source.sql("INSERT INTO item VALUES (1, 1), (2, 1), (3, 1)")
        self.wait_level()
        self.copy.sql("CHECKPOINT")
        self.server.crash()
        self.source.sql("UPDATE item SET qty = 2 WHERE id = 1;"
                        "DELETE FROM item WHERE id = 2;"
                        "INSERT INTO item VALUES (4, 1)")
        self.wait_equal(self.receiver.breaker, ["breaker_opened"])
        self.cluster.ctl("sync", "pause", "stock", "--yes")
        self.server.start()
        wait_until(lambda: self.copy.sql(
            "UPDATE item SET qty = 99; DELETE FROM item WHERE id = 2;"
            "INSERT INTO item VALUES (4, 99) RETURNING id"), "the job")
        self.assertEqual(self.show("breakers")[0]["state"], "open")

        self.cluster.ctl("sync", "resume", "stock")
        self.wait_equal(lambda: self.copy.sql(ROWS),
                        [("1", "2"), ("3", "99"), ("4", "1")])
        self.wait_equal(self.receiver.breaker,
                        ["breaker_opened", "breaker_closed"])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_the_fallback_is_announced(self):
        self.begin(["retry: { max: 200ms }",
                    "breaker: { open_after: 1, probe: 200ms,",
                    "  fallback: { behind: 100ms } }"])
        self.wait_equal(lambda: self.show("tables")[0]["state"], "followed")
        self.write()
        self.wait_level()
        # A target that loses its first commit is resynchronized, and has no backlog.
        self.copy.sql("CHECKPOINT")
        n_events = len(self.event_types("fallback_"))
        self.server.crash()
        self.write()
        wait_until(lambda: self.show("breakers")[0]["failures"] > 3, "probes")
        self.server.start()
        self.wait_level()
        self.wait_equal(lambda: self.event_types("fallback_")[n_events:][-2:],
                        ["fallback_started", "fallback_ended"])
        self.wait_metric('synod_breaker_fallback{sync="stock",side="copy"} 0')

    def test_waiting_for_a_scheduled_batch_is_not_lag(self):
        self.begin(["batch_every: 12s",
                    "alerts: { lag_warn: 6s, failing_warn: 6s, fire_after: 0s }"])
        for _ in range(2):
            self.write()
            self.wait_level()
        self.assertEqual(self.cluster.run("check", "sync").returncode, 0)
        self.assertEqual(self.event_types("alert_"), [])

    def test_dead_letters_fire_an_alert_and_not_the_breaker(self):
        self.begin(["breaker: { open_after: 1, webhook: HOOK }",
                    "alerts: { dlq_warn: 2, dlq_crit: 3, fire_after: 0s,",
                    "  recover_after: 0s, webhook: HOOK }"])
        self.copy.sql("ALTER TABLE item ADD CHECK (qty > 0)")
        self.write(-1)
        wait_until(self.cluster.dead_letters, "a dead letter")
        self.wait_equal(lambda: self.cluster.run("check", "sync").returncode, 0)
        self.write(-1)
        self.wait_equal(lambda: self.receiver.alert("dlq"), ["warning"])
        self.write(-1)
        self.wait_equal(lambda: self.cluster.run("check", "sync").returncode, 2)
        self.cluster.ctl("dlq", "discard", "--all", "-y")
        self.wait_equal(lambda: self.receiver.alert("dlq"),
                        ["warning", "critical", "ok"])
        self.assertEqual(self.receiver.breaker(), [])

    def test_short_an_api_that_fails_opens_the_breaker(self):
        api = Receiver(self)
        self.begin(["breaker: { open_after: 2, probe: 200ms, webhook: HOOK }"],
                   target=f"{{ type: http, url: {api.url},\n    tables: "
                   "{ item: { push: { call: POST /hook } } } }")
        api.status = 503
        self.write()
        self.wait_equal(self.receiver.breaker, ["breaker_opened"])
        api.status = 204
        self.wait_equal(self.receiver.breaker,
                        ["breaker_opened", "breaker_closed"])
        self.assertEqual(api.accepted[-1]["data"], {"id": 1, "qty": 1})

    def test_short_the_plan_warns_of_a_webhook_that_is_not_allowed(self):
        copy = Sqlite(self, "copy")
        copy.sql(TABLE)
        self.begin([], target=copy.connection())
        definition = self.definition([
            "breaker: { webhook: HOOK }",
            "alerts: { lag_warn: 30s, webhook: secret://url }"])
        self.assertNotIn("cannot send", self.cluster.plan(definition).stdout)

        node_file = self.dir / "n1.yaml"
        node_file.write_text(node_file.read_text().replace('["127.0.0.1"]', "[]"))
        self.cluster.restart("n1")
        plan = self.cluster.plan(definition).stdout
        for key in ("alerts", "breaker"):
            self.assertRegex(plan, f"cannot send to {key}.webhook: .*outbound: {{ allow")
        self.assertNotIn("hidden-path", plan)
        self.assertEqual(self.receiver.requests, [])

    def test_a_webhook_obeys_the_node_file_and_may_hang(self):
        keys = ["breaker: { open_after: 1, probe: 200ms, webhook: HOOK }"]
        self.begin(keys)
        node_file = self.dir / "n1.yaml"
        allowing = node_file.read_text()
        node_file.write_text(allowing.replace('["127.0.0.1"]', "[]"))
        self.cluster.restart("n1")
        self.server.crash()
        self.write()
        self.wait_status("outbound: { allow:")
        self.assertEqual(self.receiver.requests, [])

        release = threading.Event()
        self.addCleanup(release.set)
        self.receiver.handle = lambda request: release.wait() and None
        node_file.write_text(allowing)
        self.cluster.restart("n1")
        wait_until(lambda: self.receiver.requests, "a request that hangs")
        self.server.start()
        self.wait_level()
        process = self.cluster.processes.pop("n1")
        process.terminate()
        self.assertEqual(process.wait(), 0)

        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.wait_equal(lambda: self.show("webhooks")[0]["pending"], 2)
        self.assertIn("breaker.webhook",
                      self.cluster.plan(self.definition([])).stdout)
        self.define([])
        self.wait_equal(
            lambda: self.cluster.run("status", "--exit-code").returncode, 0)
        self.assertNotIn("synod_webhook_pending{",
                         self.cluster.run("metrics").stdout)


if __name__ == "__main__":
    main()
