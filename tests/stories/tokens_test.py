"""API tokens: their life on a cluster, and in a backup."""

import shutil
import subprocess

from harness import Cluster, Story, main, wait_until
from harness.cluster import SYNODD
from harness.web import PAGE, Client, page_url


class Tokens(Story):
    def start(self, size):
        self.cluster = Cluster(self, size, PAGE)
        self.client = Client()
        # A new cluster needs a moment to raise its feature version.
        wait_until(lambda: not self.cluster.run(
            "token", "create", "first").returncode, "the first token")

    def create(self, name, *flags):
        return self.cluster.ctl("token", "create", name, *flags)["result"][0]

    def who(self, token, node="n1"):
        return self.client.who(page_url(self.cluster, node), token)

    def test_short_a_token_works_on_every_node_until_it_is_revoked(self):
        self.start(3)
        cluster = self.cluster
        urls = [page_url(cluster, name) for name in cluster.names]
        cluster.kill("n3")
        cluster.wait_ready()
        created = wait_until(
            lambda: self.create("deploy", "--role", "operator"), "a leader")
        token = created["token"]
        self.assertEqual(self.client.who(urls[1], token), ("deploy", "operator"))
        cluster.start("n3")
        cluster.wait_ready()
        self.assertEqual(self.who(token, "n3"), ("deploy", "operator"))

        for name in cluster.names:
            cluster.kill(name)
        cluster.start("n2")
        wait_until(lambda: page_url(cluster, "n2") != "http://", "n2")
        self.assertEqual(self.who(token, "n2"), ("deploy", "operator"))
        # Without a quorum, the console and `status` say what is wrong.
        for path in "/", "/api/v1/overview", "/api/v1/status":
            done = self.client.ask(page_url(cluster, "n2") + path, token)
            self.assertEqual(done.status, 200, done.text)
        wait_until(lambda: "quorum lost" in self.client.ask(
            page_url(cluster, "n2") + "/api/v1/status", token).text, "the problem")
        self.assertIn("quorum lost", cluster.run("status", "-o", "table").stdout)
        local = cluster.ctl("page", "token")["result"][0]["link"].split("#token=")[1]
        done = self.client.ask(page_url(cluster, "n2") + "/api/v1/status", local)
        self.assertEqual(done.status, 200, done.text)
        cluster.start("n1")
        cluster.start("n3")
        cluster.wait_ready()

        url = page_url(cluster, "n2")
        done = self.client.ask(f"{url}/api/v1/nodes/n1/undrain", token, body={})
        self.assertEqual(done.status, 200, done.text)
        denied = self.client.ask(f"{url}/api/v1/tokens", token,
                                 body={"name": "mine", "role": "admin"})
        self.assertEqual(denied.status, 403, denied.text)
        cluster.ctl("token", "revoke", "deploy", "-y")
        for name in cluster.names:
            self.wait_equal(lambda: self.who(token, name), 401)

        def is_audited():
            records = cluster.ctl("audit", "list", "-n", "100")["result"]
            found = {(r["request"], r["outcome"]) for r in records}
            own = {(r["request"], r["outcome"], r["credential"])
                   for r in records if r["who"] == "deploy"}
            credential = f"token {created['id']}"
            self.assertEqual(own, {
                ("overview", "read", credential),
                ("undrain", "asked", credential),
                ("undrain", "done", credential),
                ("token create", "denied: needs admin", credential)})
            return {("token create", "done"), ("token revoke", "done")} <= found
        wait_until(is_audited, "the audit records")

        secret = token[6:54]
        for path in filter(lambda p: p.is_file(), self.dir.rglob("*")):
            with open(path, "rb") as file:
                stored = file.read(64 << 20)
            self.assertNotIn(secret.encode(), stored, path)
            self.assertNotIn(bytes.fromhex(secret), stored, path)

    def test_expiry_and_bad_input(self):
        self.start(1)
        token = self.create("brief", "--expires", "1s")["token"]
        self.wait_equal(lambda: self.who(token), 401)
        listed = self.cluster.ctl("token", "list")["result"]
        self.assertEqual([(t["name"], t["role"], t["state"]) for t in listed],
                         [("brief", "viewer", "expired"),
                          ("first", "viewer", "active")])

        token = self.create("brief")["token"]
        self.assertEqual(self.who(token), ("brief", "viewer"))
        # The console offers to sign out with any token, and expects JSON.
        self.assertIn("not a console session", self.client.ask(
            f"{page_url(self.cluster, 'n1')}/auth/logout", token, "POST").json()["err"])
        for wrong in (token[:-1], token + "0", "synod_", "a.b.c", "x"):
            self.assertEqual(self.who(wrong), 401, wrong)
        for args, text in (
                (["create", "brief"], "already exists"),
                (["create", "a b"], "not a valid token name"),
                (["create", "a", "--role", "root"], "not a role"),
                (["create", "a", "--expires", "never"], "such as 30m"),
                (["create", "a", "--expires", "3651d"], "3650 days"),
                (["revoke", "none", "-y"], "does not exist")):
            done = self.cluster.run("token", *args)
            self.assertNotEqual(done.returncode, 0, args)
            self.assertIn(text, done.stderr)

    def test_a_restore_keeps_the_tokens_of_the_backup(self):
        self.start(1)
        kept = self.create("kept", "--role", "admin")["token"]
        self.cluster.ctl("backup", "create", self.dir / "backup")
        later = self.create("later")["token"]
        self.cluster.kill("n1")
        shutil.rmtree(self.dir / "n1")

        done = subprocess.run(
            [SYNODD, "--config", self.dir / "n1.yaml", "--restore",
             self.dir / "backup"], text=True, capture_output=True, check=True)
        self.assertIn("API tokens that remain valid: 2.",
                      done.stdout + done.stderr)
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.assertEqual(self.who(kept), ("kept", "admin"))
        self.assertEqual(self.who(later), 401)


if __name__ == "__main__":
    main()
