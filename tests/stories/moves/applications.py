"""Real web applications, used over HTTP as a person would use them.

Each has install(db), which creates its tables and the user admin, and serve(db). While it serves,
log_in(password) tells whether it succeeded, write(title) adds a record, and titles() lists them.
"""

import base64
import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from http.cookiejar import CookieJar

from harness import wait_until
from harness.replicate import kind, url
from harness.story import DEADLINE_S

from .schemas import home

PASSWORD = "correct horse battery"


class Application:
    def __init__(self, story):
        self.story = story
        self.dir = story.dir / type(self).__name__.lower()
        self.dir.mkdir()
        self.port = story.port()
        self.env = dict(os.environ)
        self.cookies = CookieJar()

    def require(self, program):
        if not shutil.which(program):
            self.story.skipTest(f"{program} is not installed")

    def run(self, *command):
        done = subprocess.run(command, cwd=self.dir, env=self.env, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    @contextlib.contextmanager
    def serve(self, db):
        self.configure(db)
        self.cookies.clear()
        server = self.story.spawn(self.dir.name, self.server_command(), cwd=self.dir, env=self.env)
        wait_until(self._is_listening, f"{self.dir.name} to listen")
        yield
        server.terminate()
        server.wait(DEADLINE_S)

    def _is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def request(self, path, body=None, headers=None):
        """A dictionary as the body is sent as a form."""
        if isinstance(body, dict):
            body = urllib.parse.urlencode(body)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPCookieProcessor(self.cookies))
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}{path}",
                                         body and body.encode(), headers or {})
        with opener.open(request, timeout=DEADLINE_S) as response:
            return response.read().decode()

    def cookie(self, prefix):
        return next((cookie.value for cookie in self.cookies if cookie.name.startswith(prefix)),
                    None)


class Wordpress(Application):
    CONFIG = """<?php
        define('DB_HOST', '127.0.0.1:{port}');
        define('DB_NAME', '{database}');
        define('DB_USER', '{user}');
        define('DB_PASSWORD', '');
        define('DB_CHARSET', 'utf8mb4');
        define('DISABLE_WP_CRON', true);
        $table_prefix = 'wp_';
        // It must not look for updates or send mail.
        $wp_filter['pre_http_request'][10][] =
            ['function' => fn() => new WP_Error('offline', 'offline'), 'accepted_args' => 0];
        function wp_mail() {{ return true; }}
        require_once ABSPATH . 'wp-settings.php';
        """
    POSTS = "/?rest_route=/wp/v2/posts&context=edit"

    def install(self, db):
        self.require("php")
        shutil.copytree(home("wordpress") / "usr/share/wordpress", self.dir, symlinks=True,
                        dirs_exist_ok=True)
        with self.serve(db):
            self.request("/wp-admin/install.php?step=2", {
                "weblog_title": "Blog", "user_name": "admin", "admin_email": "admin@example.org",
                "admin_password": PASSWORD, "admin_password2": PASSWORD})

    def configure(self, db):
        (self.dir / "wp-config.php").write_text(self.CONFIG.format(**db.options()))

    def server_command(self):
        return ["php", "-d", "display_errors=0", "-S", f"127.0.0.1:{self.port}"]

    def log_in(self, password):
        self.request("/wp-login.php", {"log": "admin", "pwd": password})
        return bool(self.cookie("wordpress_logged_in"))

    def _posts(self, body=None):
        nonce = self.request("/wp-admin/admin-ajax.php?action=rest-nonce")
        return json.loads(self.request(self.POSTS, body, {"X-WP-Nonce": nonce}))

    def write(self, title):
        self._posts({"title": title, "content": title, "status": "publish"})

    def titles(self):
        return [post["title"]["raw"] for post in self._posts()]


class Wagtail(Application):
    HOME_PAGE = 3  # The ID that the project template gives it.

    def install(self, db):
        self.env.update(PYTHONPATH=str(home("wagtail")), DJANGO_SUPERUSER_PASSWORD=PASSWORD)
        self.run(sys.executable, home("wagtail") / "bin/wagtail", "start", "cms", ".")
        self.configure(db)
        self.run(sys.executable, "manage.py", "migrate")
        self.run(sys.executable, "manage.py", "createsuperuser", "--noinput",
                 "--username", "admin", "--email", "admin@example.org")

    def configure(self, db):
        o = db.options()
        if kind(db) == "sqlite":
            settings = {"ENGINE": "django.db.backends.sqlite3", "NAME": o["path"]}
        else:
            settings = {"ENGINE": "django.db.backends.postgresql", "NAME": o["database"],
                        "HOST": o["host"], "PORT": o["port"], "USER": o["user"]}
        (self.dir / "cms/settings/local.py").write_text(f"DATABASES = {dict(default=settings)}\n")

    def server_command(self):
        return [sys.executable, "manage.py", "runserver", "--noreload", f"127.0.0.1:{self.port}"]

    def _submit(self, path, form):
        self.request(path)
        self.request(path, {**form, "csrfmiddlewaretoken": self.cookie("csrftoken")})

    def log_in(self, password):
        self._submit("/admin/login/", {"username": "admin", "password": password})
        return bool(self.cookie("sessionid"))

    def write(self, title):
        self._submit(f"/admin/pages/add/home/homepage/{self.HOME_PAGE}/",
                     {"title": title, "slug": title.split()[0], "action-publish": "1"})

    def titles(self):
        pages = json.loads(self.request("/admin/api/main/pages/"))["items"]
        return [page["title"] for page in pages]


class Tryton(Application):
    def install(self, db):
        self.require("trytond")
        self.configure(db)
        (self.dir / "password").write_text(PASSWORD)
        self.env["TRYTONPASSFILE"] = "password"
        self.run("trytond-admin", "-c", "trytond.conf", "-d", db.name, "--all",
                 "--email", "admin@example.org")

    def configure(self, db):
        self.database, self.headers = db.name, {"Content-Type": "application/json"}
        server = url(db).replace("postgres:", "postgresql:").removesuffix(db.name)
        (self.dir / "trytond.conf").write_text(f"[database]\nuri = {server}\npath = {self.dir}\n"
                                               f"[web]\nlisten = 127.0.0.1:{self.port}\n")

    def server_command(self):
        return ["trytond", "-c", "trytond.conf"]

    def _call(self, method, *params):
        body = json.dumps({"id": 1, "method": method, "params": params})
        reply = json.loads(self.request(f"/{self.database}/", body, self.headers))
        assert "error" not in reply, reply
        return reply["result"]

    def log_in(self, password):
        try:
            user, session = self._call("common.db.login", "admin", {"password": password})[:2]
        except urllib.error.HTTPError as error:
            if error.code != 401:
                raise
            return False
        token = base64.b64encode(f"admin:{user}:{session}".encode()).decode()
        self.headers["Authorization"] = f"Session {token}"
        return True

    def write(self, title):
        self._call("model.res.group.create", [{"name": title}], {})

    def titles(self):
        groups = self._call("model.res.group.search_read", [], 0, None, None, ["name"], {})
        return [group["name"] for group in groups]
