"""`connection login`, token rotation and signed assertions."""

import contextlib
import http.cookiejar
import json
import os
import re
import signal
import sqlite3
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import trackers
from harness import Cluster, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.story import DEADLINE_S
from mocks.oauth import CLIENT, CLIENT_SECRET, Provider
from rest import PAGE, Rest

DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {db} }}
  api:
    type: http
    url: {url}
    auth: {auth}
    timeout: 5s
    tables:
      notes:
        fields: {{ id: text, title: text }}
        changes: {{ call: GET /notes, every: 200ms }}
        get: GET /notes/{{id}}
syncs:
  notes: {{ from: api, to: db, tables: [notes] }}
"""

GITEA_DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {db} }}
  api:
    type: http
    api: gitea
    url: {url}
    vars: {{ repo: synod/shop }}
    timeout: 15s
    auth: {{ login: gitea, client: {client}, secret: secret://app, redirect_url: '{redirect}' }}
    tables: {{ issues: {{ changes: {{ every: 300ms }} }} }}
syncs:
  notes:
    from: api
    to: db
    tables:
      - {{ api: issues, db: notes, key: {{ api: synod_key, db: id }}, fields: [title] }}
"""

LOGIN_COMMAND = "synodctl connection login api"


class NoRedirects(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *args):
        return None


def browser():
    """Returns a function that fetches a URL, and follows no redirect."""
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), NoRedirects,
        urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))

    def fetch(url, form=None):
        try:
            response = opener.open(
                url, form and urllib.parse.urlencode(form).encode(), DEADLINE_S)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return response.status, response.headers, response.read().decode()
    return fetch


class LoginStory(Story):
    def setUp(self):
        super().setUp()
        self.file = self.dir / "definition.yaml"
        self.redirect = f"http://127.0.0.1:{self.port()}/callback"
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE notes (id text NOT NULL PRIMARY KEY, title text)")

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            return db.execute(statement).fetchall()

    def wait_titles(self, titles):
        self.wait_equal(lambda: sorted(t for t, in self.sql("SELECT title FROM notes")),
                        sorted(titles))

    def log_in(self, consent, *flags, paste=False):
        """consent(URL) returns the redirect. Returns the exit code and the output."""
        node = next(iter(self.cluster.processes))
        with subprocess.Popen(
                [SYNODCTL, "connection", "login", "api", *flags], text=True,
                stdin=subprocess.PIPE if paste else subprocess.DEVNULL,
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                env={**os.environ, "SYNODCTL_CONTEXT": "", "XDG_CONFIG_HOME": self.dir,
                     "SYNODCTL_ENDPOINT": f"ipc://{self.dir}/{node}.sock"}) as process:
            try:
                seen = ""
                for line in process.stdout:
                    seen += line
                    if not line.startswith("http"):
                        continue
                    redirect = consent(line.strip())
                    if paste:
                        process.stdin.write(redirect)
                        process.stdin.close()
                    else:
                        self.assertEqual(browser()(redirect)[0], 200)
                return process.wait(DEADLINE_S), seen
            finally:
                process.kill()

    def must_log_in(self, *args, **options):
        code, seen = self.log_in(*args, **options)
        self.assertEqual(code, 0, seen)
        self.assertIn("logged in", seen)

    def wait_login_needed(self):
        def status_says_so():
            done = self.cluster.run("status")
            self.assertRegex(" ".join((done.stdout + done.stderr).split()),
                             f"revoked or has expired.*{LOGIN_COMMAND}")
            return True
        wait_until(status_says_so, "status to ask for a login")

    def use_from_all_nodes(self):
        """Verifies the table and tests the connection on each node at once."""
        with ThreadPoolExecutor() as pool:
            runs = [pool.submit(self.cluster.run, "connection", "test", "api", node=name)
                    for name in self.cluster.processes]
            runs.append(pool.submit(self.cluster.run, "reconcile", "run", "notes"))
        for run in runs:
            self.assertEqual(run.result().returncode, 0, run.result())


class Mock(LoginStory):
    def start(self, size, auth=None, env=None, node_lines=""):
        self.provider = Provider(self)
        self.cluster = Cluster(self, size, node_lines, env=env)
        self.cluster.secret("app", CLIENT_SECRET)
        self.define(auth or {"authorize_url": "/authorize?tenant=7", "secret": "secret://app",
                             "redirect_url": self.redirect})

    def define(self, auth):
        auth = {"token_url": "/token", "client": CLIENT, "scope": "notes", **auth}
        self.text = DEFINITION.format(
            db=self.dir / "db", url=self.provider.url, auth=json.dumps(auth))
        self.file.write_text(self.text)

    def start_sync(self, size):
        self.start(size)
        self.must_log_in(self.provider.consent, "-f", self.file)
        self.cluster.apply(self.text)
        self.check_flow()

    def check_flow(self):
        with self.provider.lock:
            number = len(self.provider.notes)
            self.provider.notes[f"k{number}"] = f"note {number}"
        self.wait_titles(self.provider.notes.values())

    def wait_refreshes(self, count):
        goal = self.provider.n_refreshes + count
        wait_until(lambda: self.provider.n_refreshes >= goal, "the token to be refreshed")

    def check_no_token_is_visible(self):
        shown = [self.cluster.run(*words.split()) for words in (
            "status", "events", "audit list", "secret list", "config export")]
        texts = [self.cluster.logs().encode(), *((d.stdout + d.stderr).encode() for d in shown)]
        texts += [path.read_bytes() for name in self.cluster.names
                  for path in (self.dir / name).rglob("*") if path.is_file()]
        pattern = re.compile(b"|".join(
            re.escape(token.split("/")[1][:20].encode()) for token in self.provider.issued))
        self.assertEqual([found[0] for found in map(pattern.search, texts) if found], [])

    def test_a_new_user_is_led_to_the_login(self):
        self.start(1)
        plan = self.cluster.plan(self.text)
        self.assertNotEqual(plan.returncode, 0)
        self.assertIn(f"{LOGIN_COMMAND}  # add -f FILE", plan.stdout)
        self.assertIn(f"{LOGIN_COMMAND} -f FILE", self.log_in(None)[1])

        def consent(url):
            self.assertIn("?tenant=7&", url)
            self.assertEqual(browser()(f"{self.redirect}?code=old&state=old")[0], 400)
            return self.provider.consent(url)
        self.provider.needs_basic = True
        self.must_log_in(consent, "-f", self.file)
        self.cluster.apply(self.text)
        self.check_flow()
        self.assertEqual(self.provider.n_refreshes, 1)
        self.assertIn("login finish", self.cluster.run("audit", "list").stdout)
        users = {s["name"]: s["used_by"] for s in self.cluster.ctl("secret", "list")["result"]}
        self.assertEqual(users["api.refresh-token"], ["connection api"])

        self.cluster.ctl("secret", "remove", "api.refresh-token", "-y")
        wait_until(lambda: "has no OAuth login" in str(self.cluster.tasks()), "the logout")

    def test_a_login_through_the_http_api(self):
        self.start(1, node_lines=PAGE)
        api, values = Rest(self.cluster), {"name": "api", "definition": self.text}
        begun, = api.rows("connection.login", **values)
        redirect = urllib.parse.urlsplit(self.provider.consent(begun["url"]))
        query = dict(urllib.parse.parse_qsl(redirect.query))
        self.assertEqual(query["state"], begun["state"])
        api.call("connection.login", **values, code=query["code"], verifier=begun["verifier"])
        self.cluster.apply(self.text)
        self.check_flow()
        self.check_no_token_is_visible()

    def test_a_failed_login_stores_nothing(self):
        self.start(1)
        consent = self.provider.consent

        def refused(answer, expected, *flags):
            code, seen = self.log_in(answer, "-f", self.file, *flags, paste=True)
            self.assertNotEqual(code, 0)
            self.assertIn(expected, seen)
            self.assertEqual(self.cluster.ctl("secret", "list")["result"], [])

        refused(lambda url: re.sub("code=[^&]*", "error=access_denied", consent(url)),
                "did not grant access: access_denied")
        refused(lambda url: consent(url) + "x\n", "not from this login", "--wait", "1s")
        refused(lambda url: consent(url).replace("code=", "code=x"), "invalid_grant")
        self.provider.gives_refresh_token = False
        refused(consent, "no refresh token")
        self.cluster.secret("app", "another secret")
        refused(consent, "invalid_client")
        (self.cluster.secrets / "app").unlink()
        refused(None, "synodctl secret set app")
        self.define({"token_url": f"{self.provider.url}/token", "secret": "secret://app"})
        refused(None, "does not use the OAuth consent flow")

    def test_an_older_cluster_refuses_the_login(self):
        self.start(1, env={"SYNOD_LEVEL": "3"})
        self.assertIn("feature version 4", self.log_in(None, "-f", self.file)[1])
        plan = self.cluster.plan(self.text)
        self.assertIn("upgraded", plan.stdout + plan.stderr)

    def test_short_all_nodes_share_one_rotating_token(self):
        self.start_sync(3)
        self.provider.life_s = 2
        for _ in range(6):
            self.provider.expire()
            self.use_from_all_nodes()
            self.check_flow()
        self.wait_refreshes(2)
        self.assertEqual(self.provider.n_refused, 0)
        self.check_no_token_is_visible()

    def test_the_token_survives_kills(self):
        self.start_sync(3)
        for names in ([None], [None], self.cluster.names):
            self.provider.expire()
            self.check_flow()
            names = [name or self.cluster.owner("api/capture") for name in names]
            for name in names:
                self.cluster.kill(name)
            self.provider.expire()
            if self.cluster.processes:
                self.check_flow()
            for name in names:
                self.cluster.start(name)
            self.cluster.wait_ready()
        self.check_flow()
        self.assertEqual(self.provider.n_refused, 0)

    def interrupt_refresh(self, action):
        """Runs action() when the provider has rotated but not yet responded."""
        self.provider.on_refresh = action
        self.provider.expire()
        wait_until(lambda: self.provider.on_refresh is None, "a refresh")
        with self.provider.lock:
            pass

    def test_a_kill_during_a_refresh(self):
        self.start_sync(3)
        for has_grace in (True, False):
            self.provider.accepts_previous = has_grace
            owner = self.cluster.owner("api/capture")
            self.interrupt_refresh(lambda name=owner: self.cluster.kill(name))
            if not has_grace:
                self.wait_login_needed()
                self.must_log_in(self.provider.consent)
            self.check_flow()
            self.cluster.start(owner)
            self.cluster.wait_ready()

    def test_a_shutdown_waits_for_the_refresh(self):
        self.start_sync(3)
        owner = self.cluster.owner("api/capture")
        process = self.cluster.processes[owner]

        def stop():
            process.terminate()
            wait_until(lambda: "event=stopping" in self.cluster.logs(), "the signal")
        self.interrupt_refresh(stop)
        self.assertEqual(self.cluster.processes.pop(owner).wait(DEADLINE_S), 0)
        self.provider.expire()
        self.check_flow()
        self.assertEqual(self.provider.n_refused, 0)

    def test_a_new_token_waits_for_a_quorum(self):
        self.start_sync(3)
        owner = self.cluster.owner("api/capture")
        others = [p for name, p in self.cluster.processes.items() if name != owner]

        def send(number):
            for process in others:
                process.send_signal(number)
        self.addCleanup(send, signal.SIGCONT)
        self.interrupt_refresh(lambda: send(signal.SIGSTOP))
        n_reads = self.provider.n_authorized
        done = self.cluster.run("connection", "test", "api", node=owner)
        self.assertNotEqual(done.returncode, 0, done)
        self.assertEqual(self.provider.n_authorized, n_reads, "the new token was used")
        send(signal.SIGCONT)
        self.provider.expire()
        self.check_flow()
        self.assertEqual(self.provider.n_refused, 0)

    def test_a_new_token_survives_the_loss_of_the_leader(self):
        self.start_sync(3)
        owner = self.cluster.owner("api/capture")

        def other_leader():
            name = next((node["name"] for node in self.cluster.ctl("node", "list")["result"]
                         if node["state"] == "leader"), None)
            if name != owner:
                return name
            self.cluster.run("node", "transfer-leader", "-y")
            return None
        leader = wait_until(other_leader, "another node to lead")
        self.check_flow()
        # The owner forwards the new token to a leader that never appends it.
        process = self.cluster.processes.pop(leader)
        self.addCleanup(process.kill)
        self.interrupt_refresh(lambda: process.send_signal(signal.SIGSTOP))
        self.provider.expire()
        self.check_flow()
        self.assertEqual(self.provider.n_refused, 0)

    def test_a_revoked_grant_resumes_after_a_login(self):
        self.start_sync(1)
        self.provider.faults.once("fail_before", "/token")
        self.provider.expire()
        self.check_flow()
        self.provider.revoke()
        self.wait_login_needed()
        self.check_no_token_is_visible()
        self.provider.rotates = False
        self.must_log_in(self.provider.consent, paste=True)
        for _ in range(2):
            self.provider.expire()
            self.check_flow()
        self.cluster.wait_running()

    def test_signed_assertions(self):
        self.start(1, {"private_key": "secret://key", "key_id": "certificate-1"})
        self.provider.public_key = self.dir / "public.pem"

        def plan_with(options, is_known=True):
            key = subprocess.check_output(
                ["openssl", "genpkey", "-quiet", "-algorithm", *options.split()], text=True)
            if is_known:
                subprocess.run(["openssl", "pkey", "-pubout", "-out", self.provider.public_key],
                               input=key, text=True, check=True)
            self.cluster.ctl("secret", "set", "key", stdin=key)
            return self.cluster.plan(self.text)

        for options, algorithm in (("RSA -pkeyopt rsa_keygen_bits:4096", "PS256"),
                                   ("EC -pkeyopt group:P-256", "ES256"),
                                   ("EC -pkeyopt group:P-384", "ES384"),
                                   ("EC -pkeyopt group:P-521", "ES512")):
            plan = plan_with(options)
            self.assertEqual(plan.returncode, 0, plan)
            self.assertEqual(self.provider.algorithms[-1], algorithm)
        self.assertIn("invalid_grant", plan_with("EC -pkeyopt group:P-521", False).stdout)
        self.assertIn("must be an RSA key", plan_with("ED25519", False).stdout)
        self.assertIn("without a passphrase",
                      plan_with("EC -pkeyopt group:P-256 -aes256 -pass pass:word", False).stdout)


class Gitea(trackers.Gitea):
    CONFIG = """
        [oauth2]
        ACCESS_TOKEN_EXPIRATION_TIME = 4
        INVALIDATE_REFRESH_TOKENS = true
    """
    PASSWORD = "a password for tests"

    def sign_in(self):
        self.call("PATCH", "/api/v1/admin/users/synod", {
            "login_name": "synod", "password": self.PASSWORD, "must_change_password": False})
        self.browser = browser()
        self.submit("/user/login", self.fetch("/user/login")[2],
                    user_name="synod", password=self.PASSWORD)

    def fetch(self, path, form=None):
        """Bypasses the proxy, which forwards only one cookie."""
        return self.browser(f"http://127.0.0.1:{self.port}{path}", form)

    def submit(self, path, page, **fields):
        hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page))
        return self.fetch(path, {**hidden, **fields})

    def consent(self, url):
        status, headers, page = self.fetch(url.removeprefix(self.proxy.url))
        if status == 200:
            status, headers, page = self.submit("/login/oauth/grant", page, granted="true")
        assert status == 303, (status, page)
        return headers["Location"]

    def revoke(self):
        page = self.fetch("/user/settings/applications")[2]
        path = re.search(r'/user/settings/applications/oauth2/\d+/revoke/\d+', page)[0]
        assert self.submit(path, page, id="1")[0] == 200


class Real(LoginStory):
    def test_gitea(self):
        gitea = Gitea(self)
        gitea.sign_in()
        app = gitea.call("POST", "/api/v1/user/applications/oauth2", {
            "name": "synod", "redirect_uris": [self.redirect], "confidential_client": True})
        self.cluster = Cluster(self, 3)
        self.cluster.ctl("secret", "set", "app", stdin=app["client_secret"])
        text = GITEA_DEFINITION.format(db=self.dir / "db", url=gitea.proxy.url,
                                       client=app["client_id"], redirect=self.redirect)
        self.file.write_text(text)
        titles = []

        def refreshes():
            return gitea.proxy.count("/access_token")

        def check_flow():
            goal = refreshes() + 1
            wait_until(lambda: refreshes() >= goal, "a refresh")
            titles.append(f"issue {len(titles)}")
            gitea.repo("POST", "/issues", {"title": titles[-1]})
            self.wait_titles(titles)

        self.must_log_in(gitea.consent, "-f", self.file)
        self.cluster.apply(text)
        for _ in range(3):
            check_flow()
            self.use_from_all_nodes()
        # Gitea has no grace period, so the kill must not interrupt a rotation.
        faults = gitea.proxy.faults
        faults.set(match="/access_token", fail_before=1)
        wait_until(lambda: faults.injected, "a refresh to fail")
        self.cluster.restart_owner("api/capture")
        faults.set()
        check_flow()
        self.assertNotIn("revoked", self.cluster.logs())

        gitea.revoke()
        self.wait_login_needed()
        self.must_log_in(gitea.consent, paste=True)
        check_flow()


if __name__ == "__main__":
    main()
