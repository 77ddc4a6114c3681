"""Single sign-on with a provider that misbehaves. keycloak_test.py has the
normal cases, with a real one."""

import http.client
import json
import subprocess
import time
import urllib.parse

from harness import Cluster, Story, main, wait_until
from harness.cluster import SYNODD
from harness.web import PAGE, Client, make_certificate, page_url, session_of
from mocks.openid import SECRET, Key, Provider, encode

ALICE = ("alice", "admin")


class SingleSignOn(Story):
    def setUp(self):
        super().setUp()
        self.certificate = make_certificate(self.dir)
        self.provider = Provider(self, self.certificate)
        self.client = Client(self.certificate[0])
        (self.dir / "client-secret").write_text(SECRET + "\n")

    def start(self, size=1, page=PAGE, **changes):
        oidc = {"issuer": self.provider.url, "client_id": "synod",
                "client_secret_file": "client-secret", "ca": "loopback.crt",
                "roles": {"admin": "dba", "viewer": ["staff", "guests"],
                          "operator": "scope:synod.ops"},
                **changes}
        oidc = {key: value for key, value in oidc.items() if value}
        self.cluster = Cluster(self, size, page + f"oidc: {json.dumps(oidc)}")
        self.url = page_url(self.cluster, "n1")
        wait_until(lambda: not self.cluster.run(
            "token", "create", "first").returncode, "the feature version")

    def who(self, token):
        return self.client.who(self.url, token)

    def expect(self, response, status, text):
        self.assertEqual(response.status, status, response.text)
        self.assertIn(text, response.text)

    def expect_refusal(self, token, status, text):
        self.expect(self.client.ask(f"{self.url}/api/v1/overview", token),
                    status, text)

    def callback_url(self):
        url = f"{self.url}/auth/login"
        for _ in range(2):
            url = self.client.ask(url).headers["Location"]
        return url

    def sign_in(self):
        return self.client.ask(self.callback_url())

    def test_short_only_a_valid_jwt_is_accepted(self):
        provider, first = self.provider, self.provider.keys[0]
        curve, weak = Key(self.dir, "curve"), Key(self.dir, "weak", 1024)
        for_encryption = Key(self.dir, "encryption")
        for_encryption.jwk["use"] = "enc"
        provider.keys += [curve, weak, for_encryption]
        self.start(algorithms=["RS256", "PS384", "ES256"], audience=["synod", "api"])
        claims = provider.claims()
        for token in (first.sign(claims), first.sign(claims, alg="PS384"),
                      curve.sign(claims), curve.sign(claims, kid=None),
                      provider.jwt(aud=["other", "api"]),
                      provider.jwt(groups=["staff", "dba", 7]),
                      provider.jwt(groups="dba", nbf=time.time() + 5)):
            self.assertEqual(self.who(token), ALICE)

        head, body, signature = first.sign(claims).split(".")
        changed = encode(provider.claims(preferred_username="bob"))
        for token, text in (
                (provider.jwt(exp=int(time.time()) - 1), "expired"),
                (provider.jwt(exp=None), "no expiry"),
                (provider.jwt(nbf=time.time() + 3000), "not valid before"),
                (provider.jwt(iss=provider.url + "/"), "issuer"),
                (provider.jwt(aud="account"), "audience (account)"),
                (provider.jwt(aud=None), "audience (none)"),
                (provider.jwt(sub=None), "no subject"),
                (first.sign(claims, alg="RS512"), "not allowed"),
                (first.sign(claims, alg="HS256"), "not allowed"),
                (f"{encode({'alg': 'none'})}.{body}.", "not allowed"),
                (first.sign(claims, crit=["b64"]), "crit"),
                (f"{head}.{changed}.{signature}", "signature is not valid"),
                (f"{head}.{body}.", "signature is not valid"),
                (first.sign(claims, alg="PS384")[:-200], "is not valid"),
                (curve.sign(claims, kid="first"), "signature is not valid"),
                (weak.sign(claims), "current key"),
                (for_encryption.sign(claims), "current key"),
                (f"{head}.{body}", "not a signed JWT")):
            self.expect_refusal(token, 401, text)
        self.assertEqual(self.who(None), 401)

    def test_claims_give_the_name_and_the_role(self):
        self.start(groups_claim="resource_access.synod.example.roles")

        def jwt(roles, **changes):
            return self.provider.jwt(
                resource_access={"synod.example": {"roles": roles}}, **changes)
        self.assertEqual(self.who(jwt(["guests"])), ("alice", "viewer"))
        for changes, name in (
                ({"preferred_username": None, "email": "a@b.c"}, "a@b.c"),
                ({"preferred_username": None}, "u1"),
                ({"preferred_username": "a\nb" + "é" * 40}, "a?b" + "é" * 30)):
            self.assertEqual(self.who(jwt(["dba"], **changes)), (name, "admin"))
        self.expect_refusal(jwt(["DBA", "sales"]), 403, "(groups: DBA, sales)")
        self.expect_refusal(self.provider.jwt(), 403, "sent no groups")
        for claim in ({"scp": ["a", "synod.ops"]}, {"scp": "a synod.ops"},
                      {"scope": "synod.ops a"}):
            self.assertEqual(self.who(self.provider.jwt(**claim)), ("alice", "operator"))
        self.expect_refusal(self.provider.jwt(scp="dba synod.ops2"), 403, "as scope:NAME")

    def test_keys_rotate_and_fetches_are_bounded(self):
        self.start()
        provider = self.provider
        old = provider.jwt()
        self.assertEqual(self.who(old), ALICE)
        provider.keys = [Key(self.dir, "second")]
        self.assertEqual(self.who(provider.jwt()), ALICE)

        before, began = provider.key_fetches, time.monotonic()
        for _ in range(40):
            self.assertEqual(self.who(old), 401)
        self.assertLessEqual(provider.key_fetches - before,
                             3 + (time.monotonic() - began) / 5)

    def test_a_silent_provider_blocks_nothing_else(self):
        provider = self.provider
        provider.responds.clear()
        self.start()
        token = self.cluster.ctl("token", "create", "ci")["result"][0]["token"]
        self.assertEqual(self.who(token), ("ci", "viewer"))
        self.expect_refusal(provider.jwt(), 503, "OpenID provider")

        provider.responds.set()
        self.wait_equal(lambda: self.who(provider.jwt()), ALICE)
        session = session_of(self.sign_in())
        provider.responds.clear()
        unknown = provider.keys[0].sign(provider.claims(), kid="next")
        self.expect_refusal(unknown, 503, "OpenID provider")
        self.assertEqual(self.who(provider.jwt()), ALICE)
        self.assertEqual(self.who(session), ALICE)
        node = self.cluster.processes.pop("n1")
        node.terminate()
        self.assertEqual(node.wait(60), 0)

    def test_an_unknown_ca_is_reported(self):
        self.start(ca=None)
        self.expect(self.client.ask(f"{self.url}/auth/login"), 503, "oidc.ca")
        self.assertIn("event=oidc_unavailable", self.cluster.logs())

    def test_another_issuer_is_reported(self):
        self.start(issuer=self.provider.url + "/")
        self.expect(self.client.ask(f"{self.url}/auth/login"), 503,
                    "make them identical")

    def test_short_a_sign_in_is_bound_to_its_browser_and_nonce(self):
        self.start()
        provider = self.provider
        first, second = self.callback_url(), self.callback_url()
        self.expect(Client().ask(first), 400, "not started in this browser")
        self.expect(self.client.ask(first[:-1]), 400, "not started")
        swapped = first.split("&")[0] + "&" + second.split("&")[1]
        self.expect(self.client.ask(swapped), 401, "invalid_grant")

        url = self.callback_url()
        self.assertEqual(self.who(session_of(self.client.ask(url))), ALICE)
        self.expect(self.client.ask(url), 400, "not started")
        self.expect(self.client.ask(self.callback_url() + "&error=<b>no"),
                    403, "refused the sign-in: &#60;b&#62;no")
        for provider.id_token, status, text in (
                ({"nonce": "other"}, 401, "nonce"),
                ({"nonce": None}, 401, "nonce"),
                ({"azp": "other"}, 401, "azp"),
                ({"aud": "other"}, 401, "audience"),
                ({"groups": ["sales"]}, 403, "alice has no role"),
                ({"groups": None, "_claim_names": {"groups": "src1"}}, 403,
                 "too many")):
            self.expect(self.sign_in(), status, text)
        self.assertEqual(len(self.cluster.ctl(
            "token", "list", "--sessions")["result"]), 1)

        provider.id_token = {}
        (self.dir / "client-secret").write_text("replaced")
        self.expect(self.sign_in(), 401, "check oidc.client_id and the client")

    def test_strangers_cannot_fill_the_log(self):
        self.start()
        for _ in range(40):
            self.expect(self.client.ask(self.callback_url() + "&error=denied"), 403, "denied")
        self.assertTrue(session_of(self.sign_in()))
        wait_until(lambda: "token sign_in" in self.cluster.logs(), "the sign-in's log line")
        self.assertEqual(self.cluster.logs().count("event=sign_in_failed"), 30)

    def test_userinfo_completes_the_id_token(self):
        provider = self.provider
        provider.metadata["token_endpoint_auth_methods_supported"] = [
            "client_secret_post"]
        self.start(client_secret_file=None, client_secret=SECRET)
        provider.id_token = {"groups": None, "preferred_username": None}
        provider.userinfo = {"sub": "u1", "email": "a@b.c", "groups": ["staff"]}
        self.assertEqual(self.who(session_of(self.sign_in())), ("a@b.c", "viewer"))
        provider.userinfo["sub"] = "u2"
        self.expect(self.sign_in(), 401, "another user")

    def test_a_fixed_address_and_a_denied_viewer(self):
        port = self.port()
        public, away = f"http://localhost:{port}", f"{self.provider.url}/logout"
        self.start(redirect_url=f"{public}/auth/callback", logout_url=away,
                   page=f"page: {{listen: '127.0.0.1:{port}'}}\n")
        self.provider.id_token = {"groups": ["staff"]}
        moved = self.client.ask(f"{self.url}/auth/login").headers["Location"]
        self.assertEqual(moved, f"{public}/auth/login?moved=1")
        self.url = public
        session = session_of(self.sign_in())

        self.expect(self.client.ask(f"{public}/api/v1/nodes/n1/undrain", session,
                                    body={}), 403, "alice has the role viewer")
        wait_until(lambda: ("alice", "node undrain", "denied: needs operator") in [
            (r["who"], r["request"], r["outcome"])
            for r in self.cluster.ctl("audit", "list")["result"]], "the record")
        self.assertEqual(self.client.ask(
            f"{public}/auth/logout", session, "POST").json(), {"logout_url": away})

    def test_sessions_end(self):
        self.start()
        one, two = (session_of(self.sign_in()) for _ in range(2))
        done = self.client.ask(f"{self.url}/auth/logout", one, "POST")
        self.assertEqual(done.status, 200, done.text)
        self.assertEqual((self.who(one), self.who(two)), (401, ALICE))
        self.cluster.ctl("token", "revoke", "alice", "--sessions", "-y")
        self.assertEqual(self.who(two), 401)

        self.cluster.env["SYNOD_OIDC_SESSION"] = "1s"
        self.cluster.restart("n1")
        self.url = page_url(self.cluster, "n1")
        session = wait_until(lambda: session_of(self.sign_in()), "a session")
        self.wait_equal(lambda: self.who(session), 401)
        self.expect_refusal(session, 401, "session has expired")

    def create_token(self, name, creator):
        done = self.client.ask(f"{self.url}/api/v1/tokens", creator,
                               body={"name": name, "role": "admin"})
        self.assertEqual(done.status, 200, done.text)
        return done.json()["result"][0]["token"]

    def open_stream(self, node, token):
        connection = http.client.HTTPConnection(
            page_url(self.cluster, node).removeprefix("http://"), timeout=30)
        self.addCleanup(connection.close)
        connection.request("GET", "/api/v1/events?follow=true",
                           headers={"Authorization": f"Bearer {token}"})
        stream = connection.getresponse()
        self.assertEqual(stream.status, 200)
        return stream

    def test_a_leaver_loses_every_token_on_every_node(self):
        self.start(3)
        cluster, provider = self.cluster, self.provider
        name = "é" * 40 + "@example.com"
        provider.id_token = {"preferred_username": name, "iat": int(time.time())}
        session = session_of(self.sign_in())
        cluster.ctl("token", "revoke", name, "--sessions", "-y")
        self.wait_equal(lambda: self.who(session), 401)

        session, jwt = session_of(self.sign_in()), provider.jwt(**provider.id_token)
        child = self.create_token("child", session)
        tokens = [session, jwt, self.create_token("grandchild", child),
                  self.create_token("direct", jwt)]
        cluster.ctl("token", "revoke", "child", "-y")
        other = self.create_token("other", provider.jwt(sub="u2"))
        streams = [self.open_stream("n2", token) for token in tokens]
        cluster.kill("n3")
        wait_until(lambda: cluster.ctl("node", "undrain", "n1"), "a leader")

        self.assertIn("2 API tokens: direct, grandchild.",
                      cluster.run("token", "revoke", name, "--user").stderr)
        done = self.client.ask(
            f"{self.url}/api/v1/tokens/{urllib.parse.quote(name)}?user=true&yes=true",
            other, "DELETE")
        self.expect(done, 200, "1 session and 2 API tokens")
        self.assertIn("Not revoked: certificates", done.text)
        for stream in streams:
            self.assertRaises(http.client.IncompleteRead, stream.read)
        cluster.start("n3")
        cluster.wait_ready()
        for url in (page_url(cluster, node) for node in cluster.names):
            self.wait_equal(lambda: [self.client.who(url, t) for t in tokens], [401] * 4)
            self.assertEqual(self.client.who(url, other), ("other", "admin"))
        # The provider decides whether the user may come back.
        provider.id_token["iat"] = int(time.time()) + 1
        self.assertEqual(self.who(session_of(self.sign_in()))[1], "admin")

    def test_a_leaver_loses_console_links(self):
        self.start()

        def new_link():
            return self.cluster.ctl("page", "token")["result"][0]["link"].split("=")[1]
        link = new_link()
        user, _ = self.who(link)
        token, stream = self.create_token("made", link), self.open_stream("n1", link)
        self.cluster.ctl("token", "revoke", user, "--user", "-y")
        self.assertEqual((self.who(link), self.who(token)), (401, 401))
        self.assertRaises(http.client.IncompleteRead, stream.read)
        self.assertRegex(self.cluster.run("events").stdout, "API tokens:.* made")
        self.assertEqual(self.who(new_link()), (user, "admin"))

    def test_without_a_leader_only_new_sessions_fail(self):
        self.start(3)
        session = session_of(self.sign_in())
        self.cluster.kill("n2")
        self.cluster.kill("n3")
        self.expect(self.sign_in(), 503, "synodctl console token")
        self.assertEqual(self.who(session), ALICE)
        self.assertEqual(self.who(self.provider.jwt()), ALICE)

    def test_settings_are_checked_and_the_secret_is_withheld(self):
        def check(**changes):
            oidc = {"issuer": "https://127.0.0.1", "client_id": "synod",
                    "client_secret": "hush", "roles": {"admin": "dba"}, **changes}
            path = self.dir / "node.yaml"
            path.write_text(
                "synod: 1\nname: n1\ncluster: c\ndata: d\n" + PAGE +
                "members: {n1: '127.0.0.1:7400'}\n"
                f"oidc: {json.dumps(oidc, indent=1)}\n")
            done = subprocess.run([SYNODD, "--config", path, "--print-config"],
                                  text=True, capture_output=True, check=False)
            return done.returncode, done.stdout + done.stderr
        code, text = check()
        self.assertEqual(code, 0, text)
        self.assertNotIn("hush", text)
        for changes, expected in (
                ({"issuer": "http://idp.invalid"}, "does not use HTTPS"),
                ({"issuer": "idp.invalid"}, "not a valid URL"),
                ({"redirect_url": "https://a.invalid/"}, "/auth/callback"),
                ({"algorithms": ["HS256"]}, "not a supported signature"),
                ({"client_secret_file": "f"}, "both set"),
                ({"client-secret": "hush"}, "client_secret"),
                ({"roles": {}}, "lists no group")):
            code, text = check(**changes)
            self.assertNotEqual(code, 0, changes)
            self.assertNotIn("hush", text)
            self.assertIn(expected, text)


if __name__ == "__main__":
    main()
