"""Passwords of a real PostgreSQL from a real Vault and from a command."""

import json
import signal
import subprocess
import threading
import urllib.request

from harness import Cluster, Postgres, Story, main, wait_until
from vault import Kubernetes, Vault, make_certificate

# Long enough not to occur in a file by chance.
FIRST, SECOND, THIRD = "first-Zq81 'x\" $y", "second-Lk27mWp", "third-Vb93rTe"


class Stores(Story):
    """The role `synod` needs a password, and replicates a.item with b.item."""

    def setUp(self):
        super().setUp()
        self.server = Postgres(self)
        self.admin = self.server.admin
        hba = self.server.home / "data/pg_hba.conf"
        hba.write_text("host all synod 127.0.0.1/32 scram-sha-256\n" + hba.read_text())
        self.admin.sql("SELECT pg_reload_conf(); CREATE ROLE synod SUPERUSER LOGIN")
        self.set_password(FIRST)
        self.sides = [self.server.database(name) for name in "ab"]
        for side in self.sides:
            side.sql("CREATE TABLE item (id int PRIMARY KEY)")
        self.writers, self.n_written = [], [0, 0]
        self.is_done = threading.Event()

    def set_password(self, password):
        self.admin.sql(f"ALTER ROLE synod PASSWORD $p${password}$p$")

    def definition(self, first="shop", second="shop"):
        a, b = (side.connection(user="synod", password=f"secret://{name}")
                for side, name in zip(self.sides, (first, second)))
        return (f"synod: 1\nconnections:\n  a: {a}\n  b: {b}\n"
                "syncs:\n  items: { between: [a, b], tables: [item] }\n")

    def start_writers(self):
        def write(i):
            while not self.is_done.wait(0.05):
                self.sides[i].sql(f"INSERT INTO item VALUES ({2 * self.n_written[i] + i})")
                self.n_written[i] += 1
        self.writers = [threading.Thread(target=write, args=(i,), daemon=True) for i in (0, 1)]
        for writer in self.writers:
            writer.start()

    def wait_flowing(self):
        """Waits for rows that are written after this call, in both directions."""
        for i, n in enumerate(list(self.n_written)):
            wait_until(lambda: self.sides[1 - i].value(
                f"SELECT 1 FROM item WHERE id = {2 * (n + 1) + i}"), "a new row")

    def reconnect(self):
        self.admin.sql("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity "
                       "WHERE usename = 'synod'")
        self.wait_flowing()

    def finish(self, *values):
        """Nothing is lost, and no value is in a log, a data directory or an output."""
        self.is_done.set()
        for writer in self.writers:
            writer.join()
        expected = sorted(2 * k + i for i in (0, 1) for k in range(self.n_written[i]))
        for side in self.sides:
            self.wait_equal(lambda: sorted(int(k) for k, in side.sql("SELECT id FROM item")),
                            expected)
        shown = "".join(self.cluster.run(*command, "-o", "json").stdout
                        for command in (["status"], ["doctor"], ["secret", "list"]))
        for process in self.cluster.processes.values():
            process.terminate()
            self.assertEqual(process.wait(60), 0)
        patterns = [word for value in values for word in ("-e", value)]
        found = subprocess.run(["grep", "-rlF", *patterns, *self.cluster.names], cwd=self.dir,
                               capture_output=True, text=True, check=False)
        self.assertEqual((found.returncode, found.stdout), (1, ""))
        for value in values:
            self.assertNotIn(value, self.cluster.logs() + shown)

    def wait_secret(self, name, **expected):
        def read():
            row, = (r for r in self.cluster.ctl("secret", "list")["result"] if r["name"] == name)
            return {key: row[key] for key in expected}
        self.wait_equal(read, expected, f"secret {name}")

    def wait_reported(self, *parts, command="status"):
        def has_parts():
            done = self.cluster.run(command)
            text = " ".join((done.stdout + done.stderr).split())
            for part in parts:
                self.assertIn(part, text)
            return True
        wait_until(has_parts, command)

    def wait_healthy(self):
        wait_until(lambda: self.cluster.run("status").returncode == 0, "a healthy cluster")

    def assert_plan_fails(self, name, *parts):
        done = self.cluster.plan(self.definition(name, name))
        self.assertNotEqual(done.returncode, 0)
        for part in parts:
            self.assertIn(part, " ".join((done.stdout + done.stderr).split()))

    def reload(self, line):
        path = self.dir / "n1.yaml"
        kept = [old for old in path.read_text().splitlines() if not old.startswith("vault:")]
        path.write_text("\n".join(kept + [line, ""]))
        before = self.cluster.logs().count("event=secret_store ")
        self.cluster.processes["n1"].send_signal(signal.SIGHUP)
        wait_until(lambda: self.cluster.logs().count("event=secret_store ") > before, "the reload")

    def add_database_engine(self, vault):
        vault.post("sys/mounts/database", type="database")
        vault.post("database/config/shop", plugin_name="postgresql-database-plugin",
                   allowed_roles="*", connection_url=f"postgresql://postgres@127.0.0.1:"
                   f"{self.server.port}/postgres?sslmode=disable")

    def test_static_role_is_rotated_and_vault_fails_under_writers(self):
        vault = Vault(self)
        self.add_database_engine(vault)
        vault.post("database/static-roles/shop", db_name="shop", username="synod",
                   rotation_period="24h")
        seen = []

        def rotate():
            vault.post("database/rotate-role/shop")
            seen.append(vault.call("GET", "database/static-creds/shop")["data"]["password"])

        rotate()
        self.cluster = Cluster(self, 3, vault.settings(
            approle=vault.approle(), secrets={"shop": "database/static-creds/shop"}))
        self.cluster.apply(self.definition())
        self.start_writers()
        for _ in range(2):
            rotate()
            self.reconnect()
        everyone = self.cluster.names
        self.wait_secret("shop", state="ok", source="vault:database/static-creds/shop",
                         nodes=everyone)
        for name in everyone:
            self.assertEqual(self.cluster.run("connection", "test", "a", node=name).returncode, 0)

        vault.post("sys/seal")
        self.wait_secret("shop", state="stale", stale=everyone)
        for command in ("status", "doctor"):
            self.wait_reported("n1, n2, n3 cannot refresh secret shop", f"{vault.url} is sealed",
                               command=command)
        self.reconnect()
        # The tasks move to nodes that have the value, and the restarted one has none.
        restarted = self.cluster.restart_owner("a/capture")
        self.wait_secret("shop", state="unavailable", lacking=[restarted])
        self.wait_reported(f"{restarted} cannot read secret shop")
        self.reconnect()
        vault.unseal()
        self.wait_secret("shop", state="ok", nodes=everyone)

        self.addCleanup(vault.process.send_signal, signal.SIGCONT)
        vault.process.send_signal(signal.SIGSTOP)
        self.reconnect()
        self.wait_reported("did not respond within 5 s")
        vault.process.send_signal(signal.SIGCONT)
        rotate()
        self.reconnect()
        self.wait_secret("shop", state="ok")

        vault.process.kill()
        self.wait_reported(f"{vault.url} is unreachable")
        self.reconnect()
        self.finish(*seen, vault.secret_id)

    def test_short_kv_engines_fields_and_mistakes(self):
        vault = Vault(self)
        vault.post("sys/mounts/old", type="kv", options={"version": "1"})
        vault.post("old/apps/my shop", user="synod", pw=FIRST)
        vault.put("synod/shop", username="synod", password=FIRST)
        vault.put("synod/vague", one=SECOND, two=THIRD)
        vault.put("synod/number", password=5)
        vault.put("synod/long", password="x" * 16385)
        vault.put("other/shop", password=FIRST)
        self.add_database_engine(vault)
        vault.post("database/roles/short", db_name="shop",
                   creation_statements='CREATE ROLE "{{name}}"')
        token = vault.token()
        settings = {
            "token_file": vault.write("token", token), "path": "/secret/synod/", "refresh": "1h",
            "secrets": {"old": "old/apps/my shop#pw", "api": "secret/data/synod/shop",
                        "denied": "secret/other/shop", "gone": "secret/synod/gone",
                        "nowhere": "typo/shop", "dynamic": "database/creds/short"}}
        self.cluster = Cluster(self, 1, vault.settings(**settings))
        for name, *parts in (
                ("missing", "secret 'missing' was not found", "no secret at secret/synod/missing"),
                ("gone", "correct vault.secrets"),
                ("vague", "has no field 'password', only: one, two"),
                ("number", "is not a string"), ("long", "1 to 16384 bytes"),
                ("denied", "denied access to secret/data/other/shop"),
                ("nowhere", "no secrets engine for typo/shop"),
                ("dynamic", "use a static role: database/static-creds/ROLE"),
                ("..", "an invalid one")):
            self.assert_plan_fails(name, *parts)
        self.assertEqual(self.admin.sql("SELECT 1 FROM pg_roles WHERE rolname LIKE 'v-%'"), [])
        self.cluster.apply(self.definition("api", "old"))
        self.cluster.apply(self.definition("shop", "old"))
        self.start_writers()
        self.wait_flowing()

        # No refresh is due for an hour, so the login itself reads the new value.
        self.set_password(SECOND)
        vault.put("synod/shop", password=SECOND + "\n")  # as `vault kv put password=-` stores it
        vault.post("sys/mounts/old/tune", options={"version": "2"})
        wait_until(lambda: vault.post("old/data/apps/my shop", data={"pw": SECOND}))
        self.reconnect()

        vault.call("DELETE", "secret/data/synod/shop")
        self.reconnect()
        self.wait_reported("cannot refresh secret shop", "no secret at secret/synod/shop")
        self.set_password(THIRD)
        for name in ("shop", "old"):
            self.cluster.ctl("secret", "set", name, stdin=THIRD)
        self.assertIn("overrides vault:old/apps/my shop#pw",
                      self.cluster.run("secret", "list").stderr)
        self.reconnect()
        self.wait_healthy()

        self.reload(vault.settings(**settings, ca=str(make_certificate(self, "other")[0])))
        self.wait_reported("could not be verified", "set vault.ca")
        self.reload(vault.settings(**settings))
        self.wait_healthy()
        self.finish(FIRST, SECOND, THIRD, token)

    def test_logins_are_renewed_and_repeated(self):
        vault = Vault(self)
        vault.put("synod/shop", value=FIRST)
        token = vault.token(period="6s")
        issued = vault.post("auth/token/lookup", token=token)["data"]["creation_time"]
        self.cluster = Cluster(self, 1, vault.settings(
            token_file=vault.write("token", token), path="secret/synod"))
        self.cluster.apply(self.definition())
        self.start_writers()
        wait_until(lambda: vault.post("auth/token/lookup", token=token)["data"].get(
            "last_renewal_time", 0) > issued + 6, "a renewal after the first period")
        vault.post("auth/token/revoke", token=token)
        self.wait_reported("rejected the token in")
        vault.write("token", vault.token())
        self.wait_healthy()

        def wait_logins(n):
            n += self.cluster.logs().count("event=vault_login")
            wait_until(lambda: self.cluster.logs().count("event=vault_login") >= n, "a login")

        failures = self.cluster.logs().count("event=secret_store_failed")
        self.reload(vault.settings(approle=vault.approle(token_ttl="2s", token_max_ttl="4s"),
                                   path="secret/synod"))
        wait_logins(2)
        vault.post("auth/approle/role/synod", token_ttl="1h", token_max_ttl="1h")
        vault.post("sys/leases/revoke-prefix/auth/approle")
        self.set_password(SECOND)
        vault.put("synod/shop", value=SECOND)
        self.reconnect()
        self.assertEqual(self.cluster.logs().count("event=secret_store_failed"), failures)

        # Each test of the connection asks Vault. Five failed logins would lock the role.
        vault.post("auth/approle/role/synod/secret-id/destroy", secret_id=vault.secret_id)
        vault.post("sys/leases/revoke-prefix/auth/approle")
        self.wait_reported("rejected the AppRole's role ID or secret ID")
        for _ in range(7):
            self.cluster.ctl("connection", "test", "a")
        vault.new_secret_id()
        self.wait_healthy()
        self.finish(FIRST, SECOND, token, vault.secret_id)

    def test_kubernetes_login_from_the_environment(self):
        kubernetes = Kubernetes(self)
        vault = Vault(self)
        vault.put("synod/shop", password=FIRST)
        vault.post("sys/auth/k8s", type="kubernetes")
        vault.post("auth/k8s/config", kubernetes_host=kubernetes.url, disable_local_ca_jwt=True,
                   kubernetes_ca_cert=kubernetes.ca.read_text(),
                   token_reviewer_jwt=kubernetes.token("vault"))
        vault.post("auth/k8s/role/synod", bound_service_account_names="synod",
                   bound_service_account_namespaces="default", token_policies="synod")
        self.cluster = Cluster(self, env={
            "SYNOD_VAULT_ADDRESS": vault.url, "SYNOD_VAULT_CA": str(vault.ca),
            "SYNOD_VAULT_SECRETS": "shop=secret/synod/shop#password",
            "SYNOD_VAULT_KUBERNETES_ROLE": "synod", "SYNOD_VAULT_KUBERNETES_MOUNT": "k8s",
            "SYNOD_VAULT_KUBERNETES_TOKEN_FILE": vault.write("jwt", kubernetes.token("other"))})
        self.wait_reported("rejected the login at auth/k8s/login", "not authorized",
                           command="doctor")
        jwt = kubernetes.token("synod")
        vault.write("jwt", jwt)
        self.wait_healthy()
        self.cluster.apply(self.definition())
        self.start_writers()
        self.wait_flowing()
        self.finish(FIRST, jwt)

    def test_namespace(self):
        vault = Vault(self)
        vault.put("synod/shop", password=SECOND)
        try:
            vault.post("sys/namespaces/team")
        except AssertionError:
            self.skipTest("not applicable: this server has no namespaces")
        vault.namespace = "team"
        vault.furnish()
        vault.put("synod/shop", password=FIRST)
        self.cluster = Cluster(self, 1, vault.settings(
            namespace="team", approle=vault.approle(), path="secret/synod"))
        self.cluster.apply(self.definition())
        self.start_writers()
        self.wait_flowing()
        self.finish(FIRST)

    def test_command_follows_vault(self):
        vault = Vault(self)
        vault.put("synod/shop", password=FIRST)
        store = self.dir / "store"
        store.mkdir()
        (store / "shop").write_text("Vault takes precedence")
        (store / "crm").write_text(FIRST + "\n")
        port = self.port()
        self.cluster = Cluster(self, 1, "\n".join((
            vault.settings(token_file=vault.write("token", vault.token()), path="secret/synod"),
            "secret_command: " + json.dumps({"run": ["cat", f"{store}/{{name}}"], "refresh": "1s"}),
            f"http: {{ listen: '127.0.0.1:{port}' }}")))
        self.cluster.apply(self.definition("shop", "crm"))
        self.start_writers()
        self.wait_secret("shop", state="ok", source="vault:secret/synod/shop")
        self.wait_secret("crm", state="ok", source="command")
        self.set_password(SECOND)
        vault.put("synod/shop", password=SECOND)
        (store / "crm").write_text(SECOND)
        self.reconnect()

        (store / "crm").unlink()
        vault.post("sys/seal")
        self.wait_reported("cannot refresh secret crm", "cat failed with exit code 1",
                           "cannot refresh secret shop")
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def metrics():
            with opener.open(f"http://127.0.0.1:{port}/metrics") as response:
                return response.read().decode()
        wait_until(lambda: 'synod_secret_store_failing{store="command"} 1' in metrics(), "the metric")
        self.reconnect()
        (store / "crm").write_text(SECOND)
        self.wait_secret("crm", state="ok")
        self.finish(FIRST, SECOND)


if __name__ == "__main__":
    main()
