"""Follows the tutorial and the pages of the jobs, and judges the results without Synod.

Only addresses and credentials are replaced. Two pages are followed elsewhere: the
warehouse in iceberg_test.py, whose catalog it shares, and the production checklist in
tests/it/package/firstday_test.sh, which has hosts.
"""

import json
import shlex
import subprocess
import threading

from harness import Postgres, Story, kafka, main
from harness.pages import Reader, addresses
from mocks.salesforce import KEY, Salesforce
from soak.lab.server import launcher

SLOTS = "SELECT slot_name FROM pg_replication_slots"
APPLICATION = """
CREATE ROLE app;
CREATE TABLE customer (id serial PRIMARY KEY, name text NOT NULL, n_orders int DEFAULT 0);
CREATE TABLE orders (id serial PRIMARY KEY, customer_id int REFERENCES customer, total numeric);
CREATE FUNCTION count_order() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN UPDATE customer SET n_orders = n_orders + 1 WHERE id = NEW.customer_id; RETURN NEW; END';
CREATE TRIGGER counted AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION count_order();
ALTER TABLE orders OWNER TO app;
GRANT SELECT, UPDATE ON customer TO app;
INSERT INTO customer (name) VALUES ('Ada'), ('Ben')"""
NEXT_IDS = "SELECT nextval('customer_id_seq'), nextval('orders_id_seq')"
ORDER = "INSERT INTO orders (customer_id, total) VALUES (1, 9.5)"


def rows(db, table):
    return db.sql(f"SELECT * FROM {table} ORDER BY 1")


def dump(server):
    """Returns the schema and the rows, without the dump's random key and the sequences."""
    text = subprocess.run(["pg_dump", f"postgres://postgres@127.0.0.1:{server.port}/shop"],
                          text=True, check=True, capture_output=True).stdout
    return sorted(line for line in text.splitlines()
                  if not line.startswith(("\\", "SELECT pg_catalog.setval")))


def next_ids(server):
    return subprocess.run([*server.client("shop"), "-c", NEXT_IDS], text=True, check=True,
                          capture_output=True).stdout


class Pages(Story):
    def assert_node_stops(self, reader):
        reader.terminal.type("kill $node; wait $node\n")
        reader.terminal.wait_success()

    def test_short_move_a_database(self):
        db1, db2 = Postgres(self), Postgres(self)
        old = db1.database("shop")
        old.sql(APPLICATION)
        reader = Reader(self, addresses(db1=db1, db2=db2))
        page = reader.open("guides/move-a-database.md")
        page.follow(until="## 2.")

        stopping = threading.Event()

        def run_application():
            while not stopping.wait(0.05):
                old.sql(ORDER)
        application = threading.Thread(target=run_application)
        application.start()
        try:
            reader.terminal.wait_lines(page.start())
        finally:
            stopping.set()
            application.join()
        page.follow()

        self.assertGreater(len(rows(old, "orders")), 0)
        self.assertEqual(dump(db2), dump(db1))
        self.assertEqual(next_ids(db2), next_ids(db1))
        self.assertEqual(old.sql(SLOTS), [])

    def test_short_getting_started_and_two_sites(self):
        """Other guides continue with the node and the syncs of these two pages."""
        db1, db2 = Postgres(self), Postgres(self)
        berlin, paris = db1.database("shop"), db2.database("shop")
        reader = Reader(self, addresses(db1=db1, db2=db2))
        tutorial = reader.open("getting-started.md")
        tutorial.follow(until="## Clean up")
        reader.open("guides/conflicts.md").follow()
        tutorial.follow()
        reader.terminal.type("wait; mkdir sites; cd sites")
        reader.terminal.wait_success()

        sites = reader.open("guides/bidirectional.md")
        sites.follow(until="## Remove the sync")
        customers = rows(berlin, "customer")
        self.assertEqual(sorted(name for _, name in customers), ["Ada", "Ben", "Chloe"])
        self.assertEqual(rows(paris, "customer"), customers)

        ending = reader.open("guides/pause-and-remove.md")
        ending.follow(until="## Remove what the setup created")
        for name in "dead-letters", "schema-changes", "one-way-replica":
            reader.open(f"guides/{name}.md").follow()
        sites.follow()
        self.assert_node_stops(reader)
        ending.follow()
        for db in berlin, paris:
            self.assertEqual(db.sql(f"{SLOTS} UNION SELECT pubname FROM pg_publication UNION "
                                    "SELECT rolname FROM pg_roles WHERE rolname = 'synod'"), [])

    def test_short_stream_to_kafka(self):
        if not kafka.IS_INSTALLED:
            self.skipTest("Kafka is not installed")
        broker, db1 = kafka.Broker(self), Postgres(self)
        shop = db1.database("shop")
        shop.sql("CREATE TABLE item (sku text PRIMARY KEY, name text, price numeric(8,2));"
                 "INSERT INTO item VALUES ('A-1', 'Anvil', 19.90)")
        reader = Reader(self, {**addresses(db1=db1), "kafka.example.com:9092": broker.brokers})
        reader.install("kafka-console-consumer", shlex.join(map(str, [
            *launcher("kafka"), "run", kafka.HOME / "jars/*", "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC", "org.apache.kafka.tools.consumer.ConsoleConsumer"])))
        page = reader.open("guides/stream-to-kafka.md")
        page.follow(until="## 4.")
        broker.wait_ready()
        page.follow(until="Read the topic, and")
        reader.terminal.wait_lines(page.start())
        reader.terminal.interrupt()
        page.follow()
        self.assert_node_stops(reader)

        events = [(json.loads(r.key)["sku"], r.value and json.loads(r.value)["op"])
                  for r in broker.read("shop.public.item")]
        self.assertEqual(events, [("A-1", "r"), *(("T-1", op) for op in ("c", "u", "d", None))])
        self.assertEqual(shop.sql(SLOTS), [])

    def test_short_sync_a_crm(self):
        crm, db1 = Salesforce(self), Postgres(self)
        app = db1.database("app")
        app.sql("CREATE TABLE contact (id bigserial PRIMARY KEY, first_name text, last_name text,"
                "email text); INSERT INTO contact (first_name, last_name, email) VALUES "
                "('A.', 'Adams', 'ann@example.com'), ('Bob', 'Brown', 'bob@example.com')")
        crm.put("Contact", FirstName="Ann", LastName="Adams", Email="ann@example.com")
        crm.put("Contact", FirstName="Cleo", LastName="Clark", Email="cleo@example.com")
        reader = Reader(self, {
            **addresses(db1=db1), "https://acme.my.salesforce.com": crm.url,
            # The page asks for this line if the address is a loopback one.
            "data: data\n": "data: data\noutbound: { allow: [127.0.0.1] }\n"})
        page = reader.open("guides/sync-a-crm.md")
        page.follow(until="Find Test Person")
        created, = crm.live("Contact", LastName="Person")
        crm.put("Contact", created["Id"], FirstName="Tess")
        page.follow()
        self.assert_node_stops(reader)

        people = [("Ann", "Adams", "ann@example.com"), ("Bob", "Brown", "bob@example.com"),
                  ("Cleo", "Clark", "cleo@example.com"), ("Tess", "Person", "test@example.com")]
        self.assertEqual(sorted(row[1:] for row in rows(app, "contact")), people)
        self.assertEqual(sorted((r["FirstName"], r["LastName"], r["Email"])
                                for r in crm.live("Contact")), people)
        self.assertEqual(str(created[KEY]), "3")
        self.assertLess(int(app.value("SELECT id FROM contact WHERE first_name = 'Cleo'")), 0)
        self.assertEqual(app.sql(SLOTS), [])


if __name__ == "__main__":
    main()
