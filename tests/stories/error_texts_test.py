"""Error messages keep row data out of logs and events, and masked values out of everything."""

from harness import (Cluster, Mariadb, MockApi, Postgres, Response, Sqlite, Story, main, route,
                     wait_until)

MARKER = "zq7marker"
TARGET = """
CREATE TABLE t (id varchar(40) PRIMARY KEY, email varchar(40), qty bigint,
  CONSTRAINT one_email UNIQUE (email), CONSTRAINT positive CHECK (qty > 0))"""
POSTGRES_TRIGGER = """
CREATE FUNCTION guard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  IF NEW.qty = 13 THEN RAISE 'no %', NEW.email; END IF;
  IF NEW.qty = 14 THEN RAISE 'not now %', NEW.email USING ERRCODE = '55000'; END IF;
  RETURN NEW; END $$;
CREATE TRIGGER guard BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION guard();
ALTER TABLE t ENABLE ALWAYS TRIGGER guard"""
MARIADB_TRIGGER = """
CREATE TRIGGER guard BEFORE INSERT ON t FOR EACH ROW
  IF NEW.qty = 13 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = NEW.email; END IF"""
DEFINITION = """synod: 1
connections:
  a: {a}
  b: {b}
syncs:
  s:
    from: a
    to: [b]
    tables: [{{ table: t{options} }}]
    quality: [{{ name: few, check: row.qty < 100, on_fail: stop }}]
    breaker: {{ open_after: 1 }}
    alerts: {{ failing_warn: 1s, fire_after: 0s }}
"""
API_DEFINITION = """synod: 1
connections:
  db: %s
  api:
    type: http
    url: %s
    tables:
      people:
        key: { field: code }
        fields: { code: text, email: text }
        changes: { call: GET /people, every: 200ms }
        get: GET /people/{id}
syncs:
  s:
    from: api
    to: [db]
    tables: [{ table: people, sensitive: [%s] }]
"""


class People(MockApi):
    is_locked = False
    records = [{"id": f"zq7id{n}", "code": "zq7key", "email": MARKER} for n in (1, 2)]

    @route("GET", "/people")
    def list_people(self, request):
        if self.is_locked:
            return Response(401, {"error": MARKER})
        return self.records + [{"email": "no ID, so its event has no key"}]

    @route("GET", r"/people/(\w+)")
    def get_person(self, request, name):
        return next((r for r in self.records if r["id"] == name), Response(404, {}))


class ErrorTexts(Story):
    def start(self, target, trigger, options=""):
        self.a = Sqlite(self, "a")
        self.a.sql("CREATE TABLE t (id text PRIMARY KEY, email text, qty int)")
        target.sql(TARGET)
        target.sql(trigger)
        self.cluster = Cluster(self, node_lines="log_level: debug")
        self.cluster.apply(DEFINITION.format(
            a=self.a.connection(), b=target.connection(), options=options))
        self.n_rows = 0

    def insert(self, email, qty):
        self.n_rows += 1
        self.a.sql(f"INSERT INTO t VALUES ('zq7key{self.n_rows}', '{MARKER}{email}', {qty})")

    def reject_rows(self):
        for email, qty in ("a", 1), ("a", 1), ("b", -1), ("c", 13), ("d" * 50, 1):
            self.insert(email, qty)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 4)
        return str(self.cluster.dead_letters())

    def events(self):
        return str(self.cluster.ctl("events", "-n", "500"))

    def block(self, qty, summary):
        """Returns the status once a row has stopped the target."""
        self.insert("e", qty)
        wait_until(lambda: summary in self.cluster.logs(), "the log line")
        wait_until(lambda: "failing alert" in self.events(), "the alert")
        self.assertIn(summary, self.events())
        bundle = self.dir / "bundle.tar"
        self.cluster.run("debug", "bundle", bundle)
        for text in self.cluster.logs(), self.events(), bundle.read_text(errors="replace"):
            self.assertNotIn("zq7", text)
        return self.cluster.run("status", "-o", "json").stdout

    def test_short_logs_and_events_have_no_row_data(self):
        self.start(Postgres(self).database("b"), POSTGRES_TRIGGER)
        self.assertIn(MARKER, self.reject_rows())
        self.assertIn("zq7key6", self.block(100, "rule few"))

    def check_masked(self, target, trigger):
        self.start(target, trigger, ", sensitive: [email]")
        letters = self.reject_rows()
        self.assertNotIn(MARKER, letters)
        for fact in "one_email", "positive", "rejected by a trigger", "too long":
            self.assertIn(fact, letters)

    def test_postgresql_does_not_disclose_a_sensitive_value(self):
        self.check_masked(Postgres(self).database("b"), POSTGRES_TRIGGER)
        self.assertNotIn("zq7", self.block(14, "raised by a function"))

    def test_mariadb_does_not_disclose_a_sensitive_value(self):
        self.check_masked(Mariadb(self).database("b"), MARIADB_TRIGGER)
        self.assertNotIn("zq7", self.block(100, "rule few"))

    def test_only_stored_events_name_a_record(self):
        api, db, cluster = People(self), Sqlite(self, "db"), Cluster(self)
        db.sql("CREATE TABLE people (code text PRIMARY KEY, email text)")

        def event(kind):
            return wait_until(lambda: cluster.ctl("events", "--type", kind)["result"], kind)[0]

        def twin_with_sensitive(column):
            cluster.apply(API_DEFINITION % (db.connection(), api.url, column))
            return event("record_twin")

        twin = twin_with_sensitive("email")
        self.assertEqual(twin["key"], "zq7key")
        self.assertIn("zq7id2", twin["text"])
        bundle = self.dir / "bundle.tar"
        cluster.run("debug", "bundle", bundle)
        tail = cluster.run("log", "tail", "-n", "1000").stdout
        for text in cluster.logs(), tail, bundle.read_text(errors="replace"):
            self.assertIn("record_twin", text)
            self.assertNotIn("zq7", text)

        twin = twin_with_sensitive("code")
        self.assertEqual(twin["key"], "(withheld)")
        self.assertNotIn("zq7", twin["text"])

        self.assertEqual(twin_with_sensitive("email")["key"], "zq7key")
        cluster.run("erase", "--table", "people", "--key", "zq7key", "--yes")
        for kind in "record_twin", "record_unread":
            wait_until(lambda: "removed by an erasure" in event(kind)["text"], "the erasure")
        self.assertNotIn("zq7", str(cluster.ctl("events", "-n", "500")))

        api.is_locked = True
        wait_until(lambda: "status 401; check `auth` and the user's" in cluster.logs(), "advice")
        self.assertNotIn("zq7", cluster.logs())


if __name__ == "__main__":
    main()
