"""Fields that an API's records lack, mass clearings, and held writes."""

import hmac
import json
import urllib.request

from harness import Cluster, MockApi, Postgres, Response, Story, main, route, wait_until

N = 6
FIELDS = dict.fromkeys(["id", "name", "phone"], "text")
LISTED = {"fields": FIELDS, "changes": {"call": "GET /people", "every": "200ms"}}
WRITTEN = {**LISTED, "get": "GET /people/{id}", "create": "POST /people",
           "update": "PATCH /people/{id}", "delete": "DELETE /people/{id}"}


class People(MockApi):
    def __init__(self, story):
        self.records = {str(i): {"id": str(i), "name": "a", "phone": "555"} for i in range(N)}
        self.hidden, self.created = None, {}
        super().__init__(story)

    def edit_all(self, **values):
        with self.lock:
            for record in self.records.values():
                record.update(values)

    def shown(self, record):
        return {name: value for name, value in record.items() if name != self.hidden}

    @route("GET", "/people")
    def list_people(self, request):
        return [self.shown(record) for record in self.records.values()]

    @route("GET", r"/people/(\w+)")
    def get(self, request, key):
        return self.shown(self.records[key]) if key in self.records else Response(404)

    @route("GET", r"/phones/(\w+)")
    def get_phone(self, request, key):
        return {"id": key, "number": key} if key == "555" else {"id": key}

    @route("POST", "/people")
    def create(self, request):
        self.records[request.json["id"]] = {**request.json, **self.created}
        return self.get(request, request.json["id"])

    @route("PATCH", r"/people/(\w+)")
    def update(self, request, key):
        self.records[key].update(request.json)
        return self.get(request, key)

    @route("DELETE", r"/people/(\w+)")
    def delete(self, request, key):
        return Response(204 if self.records.pop(key, None) else 404)


class Absent(Story):
    def setUp(self):
        super().setUp()
        self.api, self.db = People(self), Postgres(self).database("db")
        self.cluster = Cluster(self, hooks=True)
        self.db.sql("CREATE TABLE people (id text PRIMARY KEY, name text, phone text);"
                    "ALTER TABLE people REPLICA IDENTITY FULL")

    def apply(self, table, two_way=False, where=None, **options):
        sync = {"between": ["api", "db"]} if two_way else {"from": "api", "to": "db"}
        sync["tables"] = [{"table": "people", "where": {"api": where}} if where else "people"]
        phones = {"fields": {"id": "text", "number": "text"}, "get": "GET /phones/{id}",
                  "search": "GET /phones?number={key}"}
        api = {"type": "http", "url": self.api.url, "limit": "500/s",
               "tables": {"people": table, "phones": phones}, **options}
        self.cluster.apply(f"synod: 1\nconnections:\n  db: {self.db.connection()}\n"
                           f"  api: {json.dumps(api)}\nsyncs:\n  s: {json.dumps(sync)}\n",
                           wait=False)

    def start(self, *args, **options):
        self.apply(*args, **options)
        self.wait_rows("phone = '555'")
        self.cluster.wait_running()

    def wait_rows(self, condition, n=N):
        self.wait_equal(lambda: len(self.db.sql(f"SELECT 1 FROM people WHERE {condition}")), n)

    def wait_records(self, n=N, **values):
        self.wait_equal(lambda: sum(values.items() <= record.items()
                                    for record in list(self.api.records.values())), n)

    def wait_status(self, text):
        wait_until(lambda: text in " ".join(self.cluster.run("status").stdout.split()), text)

    def verify(self):
        self.cluster.ctl("sync", "compare", "s")
        self.cluster.ctl("reconcile", "run", "s")

    def wait_healthy(self):
        self.wait_equal(lambda: "table people:" in self.cluster.run("status").stdout, False)

    def hide_phones(self):
        self.api.hidden = "phone"
        self.api.edit_all(name="b")
        self.wait_rows("name = 'b' AND phone = '555'")

    def test_short_hidden_field_survives_verification_and_repair(self):
        self.start(LISTED)
        self.hide_phones()
        self.wait_status("field phone has disappeared")
        self.verify()
        self.db.sql("UPDATE people SET name = 'wrong' WHERE id = '1'")
        self.cluster.run("reconcile", "run", "s")
        self.cluster.ctl("reconcile", "repair", "s", "-y")
        self.wait_rows("name = 'b' AND phone = '555'")

        self.api.records["0"]["phone"] = None
        self.api.hidden = None
        self.wait_rows("phone IS NULL", 1)
        self.wait_healthy()

    def test_load_keeps_what_the_api_does_not_show(self):
        self.db.sql("INSERT INTO people VALUES ('0', 'old', '777')")
        self.api.hidden = "phone"
        self.apply(LISTED)
        self.wait_rows("name = 'a'")
        self.wait_rows("phone = '777'", 1)
        self.verify()

    def test_row_filter_on_a_hidden_field_deletes_nothing(self):
        self.start(LISTED, where="phone = '555'")
        self.hide_phones()
        self.verify()

    def test_hidden_field_in_a_bidirectional_sync(self):
        self.start(WRITTEN, two_way=True)
        self.hide_phones()
        self.api.edit_all(phone="secret")
        self.db.sql("UPDATE people SET name = 'c'")
        self.wait_records(name="c", phone="secret")
        self.db.sql("UPDATE people SET phone = '777' WHERE id = '0'")
        self.wait_records(1, phone="777")
        self.cluster.ctl("sync", "pause", "s", "-y")
        self.db.sql("UPDATE people SET name = 'd'")
        self.api.edit_all(name="e")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_rows("name = 'e' AND phone IS NOT NULL")
        self.verify()
        self.api.hidden = None
        self.wait_rows("phone = 'secret'", N - 1)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_unresolved_reference_changes_neither_side(self):
        phone = {"references": "phones", "by": "number"}
        self.start({**WRITTEN, "fields": {**FIELDS, "phone": phone}}, two_way=True)
        self.api.edit_all(name="b", phone="unlisted")
        self.wait_rows("name = 'b' AND phone = '555'")
        self.db.sql("UPDATE people SET name = 'c'")
        self.wait_records(name="c", phone="unlisted")
        self.verify()
        self.api.edit_all(phone=None)
        self.wait_rows("phone IS NULL")

    def test_status_asks_whether_the_api_omits_empty_fields(self):
        self.start(WRITTEN)
        del self.api.records["0"]["phone"]
        self.wait_status("omits_empty")
        self.wait_rows("phone = '555'")
        self.apply(WRITTEN, omits_empty=True)
        self.wait_rows("phone IS NULL", 1)

    def test_lost_column_is_held_until_the_limit_is_raised(self):
        self.start(LISTED, omits_empty=True)
        self.hide_phones()
        self.cluster.restart_owner("api/capture")
        self.wait_status("max_clears")
        self.wait_rows("phone = '555'")
        self.apply({**LISTED, "max_clears": N}, omits_empty=True)
        self.wait_rows("name = 'b' AND phone IS NULL")
        self.wait_healthy()

    def test_mass_clearing_in_the_api_is_held(self):
        self.start({**WRITTEN, "max_clears": 2}, two_way=True)
        self.api.edit_all(name="b", phone=None)
        self.wait_rows("name = 'b' AND phone = '555'")
        self.wait_status("cleared in too many records")
        self.apply({**WRITTEN, "max_clears": N}, two_way=True)
        self.wait_rows("phone IS NULL")

    def test_held_writes_need_a_command_that_names_them(self):
        self.start({**WRITTEN, "max_clears": 2, "max_deletes": 2}, two_way=True)
        self.db.sql("DELETE FROM people WHERE id < '3'; UPDATE people SET phone = NULL")
        self.wait_status("a mass clearing")
        self.wait_status("a mass delete")
        self.assertNotIn("rejected", self.cluster.run("status").stdout)
        self.db.sql("UPDATE people SET name = 'b' WHERE id = '3';"
                    "UPDATE people SET phone = '777' WHERE id = '4'")
        self.wait_records(1, phone="777")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 6)
        self.assertIn("skipped 6 held", self.cluster.run("dlq", "replay", "--all", "-y").stderr)
        self.wait_records(5, phone="555")
        self.cluster.ctl("dlq", "replay", "--held", "clears", "-y")
        self.wait_records(2, phone=None)
        self.wait_records(N)
        self.cluster.ctl("dlq", "replay", "--held", "deletes", "--sync", "s", "-y")
        self.wait_records(3)

    def test_partial_webhooks(self):
        def post(**record):
            body = json.dumps(record).encode()
            url, = self.cluster.hook_urls.values()
            signature = hmac.new(b"key", body, "sha256").hexdigest()
            urllib.request.urlopen(urllib.request.Request(
                f"{url}/hook/api/people", body, {"X-Sign": signature})).close()

        self.cluster.secret("hook", "key")
        self.db.sql("INSERT INTO people VALUES ('0', 'a', '555'), ('2', 'a', '555');"
                    "ALTER TABLE people ALTER name SET NOT NULL")
        self.apply({"fields": FIELDS,
                    "webhook": {"take": "payload", "secret": "secret://hook", "header": "X-Sign"}})
        self.cluster.wait_running()
        post(id="0", name="b")
        self.wait_rows("name = 'b' AND phone = '555'", 1)
        post(id="0", phone=None)
        post(id="1", name="b")
        self.wait_rows("name = 'b' AND phone IS NULL", 2)
        post(id="3", phone="777")
        post(id="2", phone="777")
        self.wait_rows("name = 'a' AND phone = '777'", 1)
        letter, = self.cluster.dead_letters()
        self.assertIn("not-null", letter["text"])

    def test_record_without_an_id_costs_only_itself(self):
        self.start(LISTED)
        self.api.records["x"] = {}
        self.api.edit_all(name="b")
        self.wait_rows("name = 'b'")
        self.wait_status("skipped 1 record without a valid ID")
        del self.api.records["x"]
        self.wait_healthy()

    def test_read_only_field_is_journaled_and_null_stays_null(self):
        self.api.created = {"name": "", "phone": "generated"}
        self.start({**WRITTEN, "fields": {**FIELDS, "phone": {"write": "never"}}}, two_way=True)
        self.db.sql("INSERT INTO people VALUES ('x', NULL, 'typed')")
        self.wait_rows("name IS NULL AND phone = 'generated'", 1)
        self.assertIn("typed", self.cluster.run("conflict", "show", "1").stdout)
        self.verify()


if __name__ == "__main__":
    main()
