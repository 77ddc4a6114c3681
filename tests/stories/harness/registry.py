"""A real schema registry: Apicurio, through its Confluent-compatible API.

It comes from apicurio_install in tests/servers.sh, and keeps its schemas in
memory. While you write a story, keep one running and name it in SYNOD_REGISTRY:

    cd tests/stories && python3 -B -m harness.registry
"""

import http.client
import json
import os
import signal
import ssl
import urllib.parse

from . import kafka, web
from .story import BUILD, DEADLINE_S, Story, wait_until

HOME = (BUILD.parent / "apicurio").resolve()
IS_INSTALLED = kafka.IS_INSTALLED and (HOME / "complete").exists()
if IS_INSTALLED:
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.schema_registry.avro import AvroDeserializer
    from confluent_kafka.serialization import MessageField, SerializationContext

CONVERTER_JARS = sorted((HOME / "converter").glob("*.jar"))
API = "/apis/ccompat/v7"


class Registry:
    """The constructor does not wait; call wait_ready()."""

    def __init__(self, story):
        self.address = os.environ.get("SYNOD_REGISTRY")
        if not self.address:
            port = story.port()
            self.address = f"127.0.0.1:{port}"
            story.spawn("registry", [
                "java", "-Xmx384M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
                "-XX:-UsePerfData", "-Dquarkus.http.host=127.0.0.1",
                f"-Dquarkus.http.port={port}", "-Dquarkus.log.level=WARN",
                "-jar", HOME / "registry.jar"], cwd=story.dir)
        self.url = f"http://{self.address}{API}"

    def wait_ready(self):
        wait_until(lambda: self.subjects() is not None, "the registry", kafka.START_S)
        return self

    def send(self, method, path, body=None, headers=None):
        """Returns the status and the body. `path` starts at the server's root."""
        connection = http.client.HTTPConnection(self.address, timeout=DEADLINE_S)
        try:
            connection.request(method, path, body, headers or {
                "Content-Type": "application/vnd.schemaregistry.v1+json"})
            response = connection.getresponse()
            return response.status, response.read()
        except OSError as error:
            raise AssertionError(f"{path}: {error}") from None
        finally:
            connection.close()

    def ask(self, method, path, body=None):
        status, text = self.send(method, API + path, body and json.dumps(body))
        assert status == 200, f"{path}: {status} {text}"
        return json.loads(text)

    def clear(self):
        """Deletes all subjects."""
        self.send("DELETE", "/apis/registry/v2/groups/default/artifacts")
        assert not self.subjects()

    def subjects(self):
        return sorted(self.ask("GET", "/subjects"))

    def versions(self, subject):
        """Returns the subject's versions, each with its "id" and "schema"."""
        path = f"/subjects/{urllib.parse.quote(subject, safe='')}/versions"
        return [self.ask("GET", f"{path}/{n}") for n in sorted(self.ask("GET", path))]

    def register(self, subject, schema, references=()):
        """Returns the ID."""
        return self.ask("POST", f"/subjects/{subject}/versions", {
            "schema": json.dumps(schema), "references": list(references)})["id"]

    def set_compatibility(self, subject, level):
        self.ask("PUT", f"/config/{subject}", {"compatibility": level})

    def client(self):
        return SchemaRegistryClient({"url": self.url})

    def decode(self, records):
        """Returns the records with the keys and values that Confluent's
        deserializer makes of theirs."""
        read = AvroDeserializer(self.client())
        return [record._replace(
            key=read(record.key, SerializationContext(record.topic, MessageField.KEY)),
            value=read(record.value,
                       SerializationContext(record.topic, MessageField.VALUE)))
                for record in records]

    def converter(self):
        """Returns the options with which a connector writes Avro in
        Confluent's wire format. Connect needs CONVERTER_JARS."""
        options = {
            "": "io.apicurio.registry.utils.converter.AvroConverter",
            ".apicurio.registry.url": f"http://{self.address}/apis/registry/v2",
            ".apicurio.registry.auto-register": "true",
            ".apicurio.registry.as-confluent": "true",
            ".apicurio.registry.use-id": "contentId",
            ".apicurio.registry.headers.enabled": "false",
            ".apicurio.registry.dereference-schema": "true"}
        return {f"{part}.converter{name}": value for part in ("key", "value")
                for name, value in options.items()}


class Gateway(web.Server):
    """Terminates TLS in front of a registry, as is usual in production.

    It requires `authorization` as that header and, with `client_ca`, a client
    certificate. While self.outage is a status and headers, it responds with
    those. self.requests has the method and the path of each request."""

    def __init__(self, story, registry, certificate, authorization=None,
                 client_ca=None):
        self.registry, self.authorization = registry, authorization
        self.outage = None
        self.requests = []
        super().__init__(story, certificate)
        if client_ca:
            self.socket.context.load_verify_locations(client_ca)
            self.socket.context.verify_mode = ssl.CERT_REQUIRED
        self.url += API

    def respond(self, request, body):
        self.requests.append((request.command, request.path.removeprefix(API)))
        if self.outage:
            return *self.outage, b"<html>Sorry</html>"
        if request.headers["Authorization"] != self.authorization:
            return 401, [], b'{"error_code":401,"message":"Unauthorized"}'
        status, text = self.registry.send(
            request.command, request.path, body or None,
            {name: request.headers[name] for name in ("Accept", "Content-Type")
             if name in request.headers})
        return status, [("Content-Type", "application/json")], text


def _serve():
    story = Story()
    story.setUp()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        print(f"# Process {os.getpid()}, logs in {story.dir}\nexport SYNOD_REGISTRY="
              f"{Registry(story).wait_ready().address}", flush=True)
        signal.pause()
    except KeyboardInterrupt:
        pass
    finally:
        story.doCleanups()


if __name__ == "__main__":
    _serve()
