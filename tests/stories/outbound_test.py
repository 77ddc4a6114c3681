"""Where HTTP requests and their credentials go: redirects and the proxy."""

import json
import subprocess

from harness import Cluster, Sqlite, Story, main, wait_until
from harness.cluster import SYNODD
from harness.web import PAGE, Client, Server, make_certificate, page_url, session_of
from mocks.aws import Aws
from mocks.openid import SECRET, Provider
from mocks.proxy import Proxy
from vault import Vault


class Redirector(Server):
    """Redirects each request to self.target, like a standby of Vault."""

    def __init__(self, story, certificate, target=""):
        super().__init__(story, certificate)
        self.target, self.requests = target, []

    def respond(self, request, body):
        self.requests.append(str(request.headers) + body.decode())
        return 307, [("Location", self.target + request.path)], b""


class Outbound(Story):
    def wait_reported(self, text):
        def has_text():
            done = self.cluster.run("doctor")
            self.assertIn(text, " ".join((done.stdout + done.stderr).split()))
            return True
        wait_until(has_text, "the problem")

    def definition(self, **targets):
        self.source = Sqlite(self, "source")
        self.source.sql("CREATE TABLE item (id INTEGER PRIMARY KEY)")
        return json.dumps({
            "synod": 1, "connections": {"source": self.source.options(), **targets},
            "syncs": {"items": {"from": "source", "to": list(targets), "tables": ["item"]}}})

    def test_vault_follows_redirects_only_to_configured_servers(self):
        vault = Vault(self)
        vault.put("synod/key", value="from-vault")
        certificate = vault.ca, self.dir / "vault.key"
        stranger, search = Redirector(self, certificate), Redirector(self, certificate)
        standby = Redirector(self, certificate, stranger.url)
        search.target = stranger.url
        proxy = Proxy(self, vault.url, standby.url, stranger.url, search.url)
        self.cluster = Cluster(self, 1, "vault: " + json.dumps({
            "address": standby.url, "redirects": [vault.url], "ca": str(vault.ca),
            "path": "secret/synod", "approle": vault.approle()}), env=proxy.env)
        self.wait_reported(f"redirects to {stranger.url}, which is not configured")
        standby.target = vault.url.replace("https", "http")
        self.wait_reported(f"redirects to {standby.target}, which is not configured")
        standby.target = standby.url
        self.wait_reported("is unavailable (307)")

        standby.target = vault.url
        definition = self.definition(index={
            "type": "elasticsearch", "url": search.url, "ca": str(vault.ca),
            "api_key": "secret://key"})
        wait_until(lambda: self.cluster.plan(definition) and search.requests, "the secret")
        self.assertIn("from-vault", search.requests[0])
        self.assertEqual(stranger.requests, [])
        self.assertEqual({"https://" + head.split()[1] for head in proxy.heads},
                         {vault.url, standby.url, search.url})
        self.assertNotRegex("".join(proxy.heads), "(?i)vault")

        proxy.ports.clear()
        self.cluster.restart("n1")
        self.wait_reported("the proxy refused the connection with status 403")
        self.assertNotIn("hush", self.cluster.logs())

    def test_short_single_sign_on_uses_the_proxy_and_follows_no_redirect(self):
        certificate = make_certificate(self.dir)
        provider, stranger = Provider(self, certificate), Redirector(self, certificate)
        moved = Redirector(self, certificate, stranger.url)
        provider.metadata["userinfo_endpoint"] = moved.url
        proxy = Proxy(self, provider.url, moved.url, stranger.url)
        cluster = Cluster(self, 1, PAGE + "oidc: " + json.dumps({
            "issuer": provider.url, "client_id": "synod", "client_secret": SECRET,
            "ca": "loopback.crt", "roles": {"admin": "dba"}}), env=proxy.env)
        client = Client(certificate[0])

        def sign_in():
            url = page_url(cluster, "n1") + "/auth/login"
            for _ in range(2):
                url = client.ask(url).headers["Location"]
            return client.ask(url)
        wait_until(lambda: "oidc_ready" in cluster.logs() and session_of(sign_in()), "a session")
        provider.id_token = {"groups": None}
        self.assertNotEqual(sign_in().status, 303)
        self.assertIn("Bearer opaque", moved.requests[0])
        self.assertEqual(stranger.requests, [])
        self.assertEqual({"https://" + head.split()[1] for head in proxy.heads},
                         {provider.url, moved.url})

    def test_aws_uses_the_proxy_except_for_the_credentials_of_the_host(self):
        aws = Aws(self, 3600)
        proxy = Proxy(self, aws.url)
        cluster = Cluster(self, env={**aws.env, **proxy.env})
        cluster.apply(self.definition(**{
            f"t{i}": {"type": "kinesis", "endpoint": aws.url, "stream": f"s{i}",
                      "region": "eu-west-1", "aws_role": role}
            for i, role in enumerate(("web-identity", "container", "instance"))}))
        self.source.sql("INSERT INTO item DEFAULT VALUES")
        self.wait_equal(lambda: aws.n_records, 3)
        self.assertEqual({head.split()[1] for head in proxy.heads},
                         {aws.url + "/", aws.url + "/sts/"})

    def test_settings_are_checked_and_the_password_is_withheld(self):
        for name, value, is_valid in (
                ("PROXY", "http://me:hush@127.0.0.1:3128/", True),
                ("PROXY", "https://[::1]:3128", True),
                ("PROXY", "me:hush@127.0.0.1:3128", False),
                ("PROXY", "http://me:hush/x@127.0.0.1:3128", False),
                ("PROXY", "http://127.0.0.1", False), ("PROXY", "http://", False),
                ("NO_PROXY", ".svc,erp:8080,10.0.0.0/8", True),
                ("NO_PROXY", "*.svc", False), ("NO_PROXY", ".svc:80", False)):
            done = subprocess.run(
                [SYNODD, "--print-config"], text=True, capture_output=True, check=False,
                env={"SYNOD_NAME": "n1", "SYNOD_CLUSTER": "c", "SYNOD_DATA": str(self.dir),
                     "SYNOD_MEMBERS": "n1=127.0.0.1:7400", f"SYNOD_OUTBOUND_{name}": value})
            self.assertEqual(done.returncode == 0, is_valid, (value, done.stderr))
            self.assertNotIn("hush", done.stdout + done.stderr)


if __name__ == "__main__":
    main()
