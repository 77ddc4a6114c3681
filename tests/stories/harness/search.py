"""A real OpenSearch or Elasticsearch node (tests/search_server.sh).

A JVM is slow to start, so the cases of a file share one plain server of each
type, and each case uses its own index names. While you write a story, set
SYNOD_OPENSEARCH or SYNOD_ELASTICSEARCH to the port of one that you keep running.
"""

import atexit
import base64
import decimal
import json
import os
import ssl
import unittest
import urllib.error
import urllib.parse
import urllib.request

from .story import BUILD, DEADLINE_S, SOURCE, Story, wait_until

START_S = 5 * DEADLINE_S
NO_SECURITY = {"opensearch": {},
               "elasticsearch": {"xpack.security.enabled": "false"}}


def installation(name):
    """Returns the directory of a server or plugin, or skips the case."""
    home = BUILD.parent / name
    if not (home / "complete").exists():
        raise unittest.SkipTest(f"{name} is not installed in {home}")
    return home


class SearchServer:
    """Is started by start(). Until then, files can be put into self.home."""

    _shared = {}

    def __init__(self, story, kind, port=None):
        self.story, self.kind = story, kind
        self.installation = installation(kind)
        self.port = port or story.port(2)
        self.url = f"http://127.0.0.1:{self.port}"
        self.home = story.dir / kind
        self.admin = None  # "USER:PASSWORD"
        self.context = None

    @classmethod
    def shared(cls, kind):
        """Returns the plain server of this type, which ends with the process."""
        if kind not in cls._shared:
            installation(kind)
            story = Story()
            story.setUp()
            atexit.register(story.doCleanups)
            port = int(os.environ.get(f"SYNOD_{kind.upper()}", 0))
            server = cls(story, kind, port)
            if not port:
                server.start(NO_SECURITY[kind])
            cls._shared[kind] = server
        return cls._shared[kind]

    def use_tls(self, ca, admin):
        self.url = f"https://127.0.0.1:{self.port}"
        self.context = ssl.create_default_context(cafile=ca)
        self.admin = admin

    def start(self, settings):
        self.home.mkdir(exist_ok=True)
        self.process = self.story.spawn(self.kind, [
            SOURCE / "tests/search_server.sh", self.installation, self.port,
            *(f"{name}={value}" for name, value in settings.items())],
            cwd=self.home)

        def is_ready():
            if self.process.poll() is not None:
                log = (self.story.dir / f"{self.kind}.log").read_text()
                raise RuntimeError(f"{self.kind} exited: {log[-3000:]}")
            return self.call("GET", "/_cluster/health?wait_for_status=yellow")
        wait_until(is_ready, f"{self.kind} to start", START_S)

    def call(self, method, path, body=None, allow=()):
        """Returns the JSON response. A status of 400 or more is an assertion
        error, unless it is in `allow`. Fractions are exact Decimals."""
        headers = {"Content-Type": "application/json"}
        if self.admin:
            headers["Authorization"] = "Basic " + base64.b64encode(
                self.admin.encode()).decode()
        request = urllib.request.Request(
            self.url + path, None if body is None else json.dumps(body).encode(),
            headers, method=method)
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPSHandler(context=self.context))
        try:
            with opener.open(request, timeout=DEADLINE_S) as response:
                text = response.read()
        except urllib.error.HTTPError as error:
            text = error.read()
            assert error.code in allow, f"{method} {path}: {error.code} {text}"
        except OSError as error:
            raise AssertionError(f"{method} {path}: {error}") from error
        return json.loads(text, parse_float=decimal.Decimal)

    def search(self, index, query=None):
        """Returns the _source of the matching documents, by ID."""
        self.call("POST", f"/{index}/_refresh")
        found = self.call("POST", f"/{index}/_search", {
            "size": 10000, "query": query or {"match_all": {}}})
        return {hit["_id"]: hit["_source"] for hit in found["hits"]["hits"]}

    def get(self, index, document_id):
        path = f"/{index}/_doc/{urllib.parse.quote(str(document_id), safe='')}"
        return self.call("GET", path, allow=(404,))
