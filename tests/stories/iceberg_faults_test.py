"""An Iceberg target under crashes, former owners and faults of its catalog."""

import base64
import contextlib
import itertools
import json
import signal

from harness import Cluster, Response, Sqlite, main, wait_until
from harness.iceberg import Lake
from harness.iceberg_story import APPLY_TASK, Gate, IcebergStory, Shop

TABLES = ("account", "journal", "stock")
COMMIT = r"POST .*/tables/\w+$"


class Ledger(IcebergStory):
    """Each transaction writes three tables. The journal has no key, so a
    change that is applied twice shows there."""

    def start_ledger(self, nodes=1, **options):
        self.src.sql("CREATE TABLE account (id int PRIMARY KEY, n int);"
                     "CREATE TABLE journal (n int); ALTER TABLE journal REPLICA IDENTITY FULL;"
                     "CREATE TABLE stock (id int PRIMARY KEY, body text);"
                     "ALTER TABLE stock ALTER body SET STORAGE EXTERNAL;"
                     "INSERT INTO account SELECT i, 0 FROM generate_series(1, 20) i;"
                     "INSERT INTO journal VALUES (0); INSERT INTO stock VALUES (0, repeat('x', 3000))")
        self.numbers = itertools.count(1)
        self.gate, self.cluster = Gate(self), Cluster(self, nodes)
        self.start(catalog=self.gate.url, **options)
        self.wait_tables(*TABLES)

    def post(self):
        n = next(self.numbers)
        self.src.sql(f"BEGIN; UPDATE account SET n = {n} WHERE id = {n % 3 + 1};"
                     f"INSERT INTO journal VALUES ({n}); UPDATE stock SET id = {n}; COMMIT")

    def post_and_wait(self):
        self.post()
        self.wait_tables(*TABLES)

    def assert_exactly_once(self):
        """Also checks the past, because a repair could have removed a repeat."""
        self.post_and_wait()
        self.assert_all_read(*TABLES)
        for snapshot in self.lake.metadata("journal")["snapshots"]:
            rows = self.lake.call("rows", "journal", None, None, snapshot["snapshot-id"])
            self.assertEqual(sorted(int(n) for n, in rows), list(range(len(rows))))
        for table in TABLES:
            self.lake.assert_files_exist(table)
        self.assert_healthy()


class Crashes(Ledger):
    def crash_at(self, table, after):
        stop = self.gate.stop(table, after)
        self.post()
        stop.wait()
        self.cluster.kill("n1")
        stop.drop()
        self.post()  # The repeated batch ends elsewhere than the first one.
        self.cluster.start("n1")
        self.wait_tables(*TABLES)

    def crash_everywhere(self):
        for table in *TABLES, "synod_checkpoints":
            for after in False, True:
                self.crash_at(table, after)
        self.assert_exactly_once()

    def test_short_kill_before_and_after_a_commit(self):
        self.start_ledger()
        self.crash_at("journal", after=False)
        self.crash_at("journal", after=True)
        self.assert_exactly_once()

    def test_kill_at_each_commit(self):
        self.start_ledger()
        self.crash_everywhere()

    def test_kill_at_each_commit_with_copy_on_write_in_a_directory(self):
        self.lake = Lake(self, directory=True)
        self.start_ledger(write_mode="copy-on-write")
        self.crash_everywhere()

    def test_kill_during_the_load(self):
        self.src.sql("CREATE TABLE journal (n int); ALTER TABLE journal REPLICA IDENTITY FULL;"
                     "INSERT INTO journal SELECT generate_series(1, 30000);"
                     "CREATE TABLE account AS SELECT n FROM journal;"
                     "ALTER TABLE account ADD PRIMARY KEY (n)")
        gate, self.cluster = Gate(self), Cluster(self)
        stop = gate.stop("journal", after=True)
        self.cluster.apply(self.definition(catalog=gate.url), wait=False)
        stop.wait()
        self.cluster.kill("n1")
        stop.drop()
        self.cluster.start("n1")
        self.cluster.wait_running()
        self.write("INSERT INTO journal VALUES (0)", "journal")
        self.assert_all_read("journal", "account")

    def test_spark_expires_the_snapshot_of_an_interrupted_commit(self):
        self.start_ledger()
        stop = self.gate.stop("journal", after=True)
        self.post()
        stop.wait()
        self.cluster.kill("n1")
        stop.drop()
        self.spark("CALL system.rewrite_data_files('{}.journal', "
                   "options => map('rewrite-all', 'true'))")
        self.spark("CALL system.expire_snapshots('{}.journal', TIMESTAMP '2999-01-01')")
        self.assertEqual(len(self.lake.metadata("journal")["snapshots"]), 1)
        self.cluster.start("n1")
        self.assert_exactly_once()

    def test_lost_responses_and_server_errors(self):
        self.start_ledger()
        for kind, table in itertools.product(("lose", "fail_after", "fail_before", "throttle"),
                                             ("journal", "stock", "synod_checkpoints")):
            before = self.gate.faults.injected[kind]
            self.gate.faults.once(kind, f"POST .*/tables/{table}$")
            self.post_and_wait()
            self.wait_equal(lambda: self.gate.faults.injected[kind], before + 1)
        self.assert_exactly_once()

    def test_shop_under_random_faults(self):
        shop, gate = Shop(self.src), Gate(self)
        self.start(catalog=gate.url)
        gate.faults.set(match=COMMIT, lose=0.08, fail_after=0.08, fail_before=0.08)
        with shop.writing():
            for _ in range(4):
                shop.wait_commits(self.random.randint(60, 160))
                self.cluster.restart("n1")
            wait_until(lambda: gate.faults.injected.total() > 3, "faults")
        gate.faults.set()
        self.assert_all_read(*shop.TABLES)
        self.assert_healthy()


class FormerOwners(Ledger):
    @contextlib.contextmanager
    def owner_frozen_in(self, table):
        """The owner's commit stays on its way to the catalog."""
        name, stop = self.cluster.owner(APPLY_TASK), self.gate.stop(table)
        self.post()
        stop.wait()
        process = self.cluster.processes.pop(name)
        process.send_signal(signal.SIGSTOP)
        try:
            yield stop
        finally:
            process.send_signal(signal.SIGCONT)
            self.cluster.processes[name] = process
        self.cluster.wait_ready()

    def refuse_late_commit(self, table):
        with self.owner_frozen_in(table) as late:
            self.post_and_wait()
            self.assertEqual(late.release(), 409)
        self.post_and_wait()

    def test_short_catalog_refuses_a_frozen_former_owner(self):
        self.start_ledger(nodes=3)
        self.refuse_late_commit("journal")
        self.assert_exactly_once()

    def test_former_owner_at_each_commit(self):
        self.start_ledger(nodes=3)
        for table in TABLES:
            self.refuse_late_commit(table)
        self.assert_exactly_once()

    def test_former_owner_overtakes_the_first_commit_of_its_successor(self):
        self.start_ledger(nodes=3)
        with self.owner_frozen_in("journal") as late:
            successor = self.gate.stop("journal")
            successor.wait()
            self.assertCountEqual([late.release(), successor.release()], [200, 409])
        self.assert_exactly_once()

    def test_former_owner_cannot_turn_back_the_checkpoint(self):
        self.start_ledger(nodes=3)
        with self.owner_frozen_in("synod_checkpoints") as late:
            self.post_and_wait()
            late.release()  # It has no precondition, and must be ignored.
        self.cluster.restart_owner(APPLY_TASK)
        self.assert_exactly_once()


class Outages(Ledger):
    def hold_only_this_target(self, begin, end):
        self.start_ledger()
        copy = Sqlite(self, "copy")
        copy.sql("CREATE TABLE account (id integer PRIMARY KEY, n integer)")
        definition = json.loads(self.definition())
        definition["connections"]["copy"] = copy.options()
        definition["syncs"]["other"] = {"from": "src", "to": "copy", "tables": [
            {"src": "account", "copy": "account"}]}
        self.cluster.apply(json.dumps(definition))
        begin()
        self.post()
        wait_until(lambda: "lake" in self.problems(), "status to name the connection")
        self.post()
        query = "SELECT * FROM account ORDER BY id"
        self.wait_equal(lambda: copy.sql(query), self.src.sql(query))
        end()
        self.assert_exactly_once()

    def test_crashed_catalog_holds_only_this_target(self):
        self.hold_only_this_target(self.lake.catalog.crash, self.lake.catalog.start)

    def test_frozen_catalog_holds_only_this_target(self):
        self.hold_only_this_target(self.lake.catalog.freeze, self.lake.catalog.thaw)

    def test_frozen_storage_holds_only_this_target(self):
        storage = self.lake.catalog.storage.process
        self.addCleanup(storage.send_signal, signal.SIGCONT)
        self.hold_only_this_target(lambda: storage.send_signal(signal.SIGSTOP),
                                   lambda: storage.send_signal(signal.SIGCONT))


class Tampering(Ledger):
    def drop(self, table):
        self.lake.catalog.call("DELETE", self.lake.catalog.table_path(self.lake.name(table)))

    def roll_back(self, table):
        first = min(self.lake.metadata(table)["snapshots"], key=lambda s: s["sequence-number"])
        self.lake.catalog.call("POST", self.lake.catalog.table_path(self.lake.name(table)), {
            "requirements": [], "updates": [{
                "action": "set-snapshot-ref", "ref-name": "main", "type": "branch",
                "snapshot-id": first["snapshot-id"]}]})

    def expect_healed(self, tamper, table, while_down=False):
        # Verification would find the damage too, but only by chance.
        self.start_ledger(sync={"reconcile": "off"})
        self.post_and_wait()
        self.post_and_wait()
        if while_down:
            self.cluster.kill("n1")
        tamper(table)
        if while_down:
            self.cluster.start("n1")
        self.post()
        self.wait_tables(*TABLES)
        self.post_and_wait()
        self.assert_all_read(*TABLES)

    def test_dropped_table(self):
        self.expect_healed(self.drop, "account")

    def test_table_dropped_while_the_node_is_down(self):
        self.expect_healed(self.drop, "account", while_down=True)

    def test_dropped_table_of_an_idle_sync(self):
        self.start_ledger(sync={"reconcile": "off"})
        self.post_and_wait()
        self.drop("account")
        self.wait_tables(*TABLES)

    def test_rolled_back_table(self):
        self.expect_healed(self.roll_back, "account")

    def test_table_rolled_back_while_the_node_is_down(self):
        self.expect_healed(self.roll_back, "journal", while_down=True)

    def test_dropped_checkpoints(self):
        self.expect_healed(self.drop, "synod_checkpoints", while_down=True)


class NewSync(Ledger):
    def test_sync_is_removed_and_created_again(self):
        self.start_ledger()
        self.post_and_wait()
        self.cluster.apply("synod: 1\n", "--prune", wait=False)
        self.wait_equal(self.cluster.tasks, [], "the tasks to end")
        self.src.sql("UPDATE account SET n = -1; INSERT INTO journal VALUES (-1)")
        self.start()
        self.post_and_wait()
        self.assert_all_read(*TABLES)


class Guard(Gate):
    """Requires a bearer token, which it also issues to one OAuth client."""

    CLIENT, SECRET = "synod", "s3cret&of=the+client"

    def __init__(self, story, *tokens):
        self.tokens, self.scopes = set(tokens), []
        super().__init__(story)

    def issue(self, request):
        form = request.form
        basic = request.headers.get("Authorization", "").removeprefix("Basic ")
        client = ((form.get("client_id"), form.get("client_secret")) if "client_secret" in form
                  else tuple(base64.b64decode(basic).decode().split(":", 1)))
        if client != (self.CLIENT, self.SECRET) or form.get("grant_type") != "client_credentials":
            return Response(401, {"error": "invalid_client"})
        self.scopes.append(form.get("scope"))
        token = f"issued-token-{len(self.scopes)}"
        self.tokens.add(token)
        return {"access_token": token, "token_type": "bearer", "expires_in": 3600}

    def handle(self, request):
        if request.path in ("/v1/oauth/tokens", "/login"):
            return self.issue(request)
        if request.headers.get("Authorization", "").removeprefix("Bearer ") not in self.tokens:
            return Response(401, {"error": {
                "message": "Not authorized", "type": "NotAuthorizedException", "code": 401}})
        del request.headers["Authorization"]
        return super().handle(request)


class Login(IcebergStory):
    def setUp(self):
        super().setUp()
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        self.cluster = Cluster(self)

    def assert_refused(self, secret, **options):
        self.cluster.secret("login", secret)
        done = self.cluster.plan(self.definition(**options))
        self.assertRegex(done.stdout + done.stderr, "401|invalid_client|Not authorized")
        self.assertNotIn(secret, done.stdout + done.stderr)

    def test_token(self):
        guard = Guard(self, "the-right-token")
        options = {"catalog": guard.url, "token": "secret://login"}
        self.assert_refused("a-wrong-token", **options)
        self.cluster.secret("login", "the-right-token")
        self.start(**options)
        self.wait_tables("item")

        guard.tokens = {"the-next-token"}
        self.src.sql("INSERT INTO item VALUES (2)")
        wait_until(lambda: "lake" in self.problems(), "status to name the connection")
        self.assertNotIn("the-right-token", self.problems() + self.cluster.logs())
        self.cluster.secret("login", "the-next-token")
        self.wait_tables("item")
        self.assert_healthy()

    def log_in_with_oauth(self, guard, **options):
        options.update(catalog=guard.url, client_id=guard.CLIENT, client_secret="secret://login")
        self.assert_refused("a-wrong-secret", **options)
        self.cluster.secret("login", guard.SECRET)
        self.start(**options)
        self.wait_tables("item")
        guard.tokens.clear()
        self.write("INSERT INTO item VALUES (2)", "item")
        self.assert_healthy()
        self.assertNotRegex(self.cluster.logs(), "s3cret|issued-token")

    def test_oauth_at_the_catalog(self):
        guard = Guard(self)
        self.log_in_with_oauth(guard)
        self.assertTrue(guard.count("POST /v1/oauth/tokens"))

    def test_oauth_at_another_url(self):
        guard = Guard(self)
        self.log_in_with_oauth(guard, oauth_url=f"{guard.url}/login", scope="PRINCIPAL_ROLE:ALL")
        self.assertEqual(set(guard.scopes), {"PRINCIPAL_ROLE:ALL"})
        self.assertEqual(guard.count("oauth/tokens"), 0)


if __name__ == "__main__":
    main()
