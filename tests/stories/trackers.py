"""Real Redmine, Gitea and Request Tracker servers on loopback (tests/servers.sh)."""

import json
import os
import shutil
import urllib.error
import urllib.request

from harness import BUILD, Proxy, wait_until
from soak.lab.server import launcher

SERVERS = BUILD.parent


class Tracker:
    """Synod uses self.proxy.url and self.token. A test calls the server directly."""

    def __init__(self, story, name):
        self.home = SERVERS / type(self).__name__.lower()
        if not (self.home / "complete").exists():
            story.skipTest(f"no {self.home}; tests/servers.sh installs it")
        self.dir, self.port = story.dir / name, story.port()
        self.proxy = Proxy(story, self.port, f"{name}-proxy")

    def launch(self, story, *args):
        """Starts the server's script in bench/servers, and waits for its token."""
        story.spawn(self.dir.name,
                    [*launcher(self.home.name), self.home, self.dir, self.port, *args])
        secret = story.dir / f"{self.dir.name}.secret"
        wait_until(lambda: secret.exists() and secret.read_text(), f"the token in {secret}")
        self.token = secret.read_text()

    def wait_ready(self, path):
        def responds():
            try:
                return self.call("GET", path) is not None
            except OSError:
                return False
        wait_until(responds, f"{self.dir.name} to start")

    def call(self, method, path, body=None, user=None, kind="application/json"):
        """Returns JSON, or bytes for another content type. `user` is impersonated."""
        if body is not None and not isinstance(body, bytes):
            body = json.dumps(body).encode()
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}{path}", body,
            {"Content-Type": kind, **self.headers(user)}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    request, timeout=120) as response:
                data = response.read()
                is_json = data and "json" in response.headers.get("Content-Type", "")
                return json.loads(data) if is_json else data
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{method} {path}: {error.code} {error.read()[:300]}") from None

    def headers(self, user):
        raise NotImplementedError


class Redmine(Tracker):
    POLLED, CHILDREN = ["projects", "issues"], ["comments", "attachments"]
    VARS = {"user_id": 1}
    # One request at a time, because SQLite refuses a second writer.
    SERVE = """
        require "webrick"
        lock = Mutex.new
        app = ->(env) { lock.synchronize { Rails.application.call(env) } }
        Rack::Handler::WEBrick.run(app, Host: "127.0.0.1", Port: ARGV[0].to_i, AccessLog: [])
    """

    def __init__(self, story, name="redmine"):
        super().__init__(story, name)
        shutil.copytree(self.home / "data", self.dir)
        self.token = (self.dir / "token").read_text()
        story.spawn(name, [self.home / "bin/ruby", "-r", "./config/environment",
                           "-e", self.SERVE, self.port],
                    env={**os.environ, "REDMINE_HOME": str(self.dir)})
        self.wait_ready("/trackers.json")

    def headers(self, user):
        return {"X-Redmine-API-Key": self.token,
                **({"X-Redmine-Switch-User": user} if user else {})}

    def add_user(self, login):
        return self.call("POST", "/users.json", {"user": {
            "login": login, "firstname": login.title(), "lastname": "Smith", "admin": True,
            "mail": f"{login}@acme.org", "generate_password": True}})["user"]["id"]

    def add_project(self, name, members=()):
        project = self.call("POST", "/projects.json", {"project": {
            "name": name, "identifier": name.lower()}})["project"]["id"]
        for user in members:
            self.call("POST", f"/projects/{project}/memberships.json",
                      {"membership": {"user_id": user, "role_ids": [4]}})
        return project

    def create(self, **fields):
        return self.call("POST", "/issues.json", {"issue": fields})["issue"]["id"]

    def edit(self, number, user=None, **fields):
        self.call("PUT", f"/issues/{number}.json", {"issue": fields}, user)

    def attach(self, number, filename, content):
        token = self.call("POST", f"/uploads.json?filename={filename}", content,
                          kind="application/octet-stream")["upload"]["token"]
        self.edit(number, uploads=[{"token": token, "filename": filename}])

    def issues(self):
        return self.call("GET", "/issues.json?status_id=*&sort=id&limit=100")["issues"]

    def issue(self, number):
        return self.call("GET", f"/issues/{number}.json?include=journals,attachments")["issue"]

    def files(self, issue):
        return sorted((a["filename"], self.call("GET", f"/attachments/download/{a['id']}"))
                      for a in issue["attachments"])


class Gitea(Tracker):
    POLLED, CHILDREN = ["milestones", "issues"], ["comments", "attachments"]
    VARS = {"repo": "synod/shop"}
    REPO = "/api/v1/repos/synod/shop"
    CONFIG = ""  # More sections of app.ini.

    def __init__(self, story, name="gitea"):
        super().__init__(story, name)
        self.launch(story, self.proxy.url, self.CONFIG)
        self.wait_ready("/api/v1/version")
        self.call("POST", "/api/v1/user/repos", {"name": "shop", "private": True})

    def headers(self, user):
        return {"Authorization": f"token {self.token}", **({"Sudo": user} if user else {})}

    def add_user(self, login):
        self.call("POST", "/api/v1/admin/users", {
            "username": login, "email": f"{login}@acme.org",
            "password": "a password for tests", "must_change_password": False})
        self.call("PUT", f"{self.REPO}/collaborators/{login}", {"permission": "write"})

    def repo(self, method, path, body=None, user=None):
        return self.call(method, self.REPO + path, body, user)

    def attach(self, number, filename, content):
        self.call("POST", f"{self.REPO}/issues/{number}/assets",
                  b'--part\r\nContent-Disposition: form-data; name="attachment"; '
                  b'filename="%s"\r\n\r\n%s\r\n--part--\r\n' % (filename.encode(), content),
                  kind="multipart/form-data; boundary=part")

    def issues(self):
        return sorted(self.repo("GET", "/issues?state=all&limit=50"), key=lambda i: i["number"])

    def files(self, issue):
        return sorted((a["name"], self.call("GET", f"/attachments/{a['uuid']}"))
                      for a in self.repo("GET", f"/issues/{issue['number']}/assets"))


class RT(Tracker):
    POLLED, CHILDREN = ["tickets"], ["comments"]
    VARS = {"user": "root"}

    def __init__(self, story, name="rt"):
        super().__init__(story, name)
        self.launch(story)
        self.wait_ready("/REST/2.0/rt")

    def headers(self, user):
        return {"Authorization": f"token {self.token}"}

    def rest(self, method, path, body=None):
        return self.call(method, "/REST/2.0" + path, body)
