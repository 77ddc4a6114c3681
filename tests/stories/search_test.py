"""PostgreSQL to a real OpenSearch and a real Elasticsearch: types, keys,
mappings, dead letters, repairs, and indexes that others change."""

import datetime
import json
from decimal import Decimal

from harness import Postgres, Sqlite, main, wait_until
from harness.mongodb import Mongodb, bson
from harness.search_story import SearchStory

# A column's type, its value in SQL, and its value in the document.
TYPES = [
    ("boolean", "true", True),
    ("smallint", "-32768", -32768),
    ("integer", "7", 7),
    ("bigint", "9223372036854775807", 9223372036854775807),
    ("numeric(30,10)", "12345678901234567890.0123456789",
     Decimal("12345678901234567890.0123456789")),
    ("numeric", "'NaN'", "NaN"),
    ("numeric", "1e1200", "1" + "0" * 1200),
    ("real", "1.1", Decimal("1.1")),
    ("real", "'-Infinity'", "-Infinity"),
    ("double precision", "1e-300", Decimal("1e-300")),
    ("double precision", "'NaN'", "NaN"),
    ("money", "12.5", ...),
    ("text", r"E'a \"b\"\n\\ \U0001F600'", 'a "b"\n\\ \U0001F600'),
    ("text", "''", ""),
    ("text", "repeat('x', 40000)", "x" * 40000),
    ("varchar(5)", "'abc'", "abc"),
    ("char(5)", "'abc'", ...),
    ("bytea", r"'\x00ff10'", "AP8Q"),
    ("bytea", "''", ""),
    ("date", "'2024-02-29'", "2024-02-29"),
    ("date", "'0044-03-15 BC'", "0044-03-15 BC"),
    ("date", "'infinity'", "infinity"),
    ("time", "'24:00:00'", "24:00:00"),
    ("timetz", "'12:00:00+02'", "12:00:00+02"),
    ("timestamp", "'2024-02-29 12:00:00.000001'", "2024-02-29T12:00:00.000001"),
    ("timestamp", "'12024-01-01 00:00'", "12024-01-01 00:00:00"),
    ("timestamptz", "'2024-02-29 12:00:00.5+02'", "2024-02-29T10:00:00.5Z"),
    ("timestamptz", "'-infinity'", "-infinity"),
    ("interval", "'1 year 2 days 03:00:00'", "1 year 2 days 03:00:00"),
    ("uuid", "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'",
     "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"),
    ("json", r"""E'{"a":\n {"b": [1, null]}}'""", {"a": {"b": [1, None]}}),
    ("jsonb", """'{"n": 1.10, "e": {}, "l": [], "z": null}'""",
     {"n": Decimal("1.10"), "e": {}, "l": [], "z": None}),
    ("jsonb", "'{}'", {}),
    ("jsonb", """'[1, "a", {"k": true}]'""", {"_value": [1, "a", {"k": True}]}),
    ("jsonb", "'null'", {"_value": None}),
    ("jsonb", """'{"_value": 1}'""", {"_value": {"_value": 1}}),
    ("mood", "'glad'", "glad"),
    ("positive", "5", 5),
    ("bit(3)", "B'101'", "101"),
    ("varbit", "B'1'", "1"),
    ("inet", "'10.0.0.1/8'", "10.0.0.1/8"),
    ("cidr", "'10.0.0.0/8'", "10.0.0.0/8"),
    ("macaddr", "'08:00:2b:01:02:03'", "08:00:2b:01:02:03"),
    ("macaddr8", "'08:00:2b:01:02:03:04:05'", "08:00:2b:01:02:03:04:05"),
    ("xml", "'<a>b</a>'", "<a>b</a>"),
    ("point", "'(1,2)'", "(1,2)"),
    ("line", "'{1,2,3}'", "{1,2,3}"),
    ("lseg", "'[(0,0),(1,1)]'", "[(0,0),(1,1)]"),
    ("path", "'[(0,0),(1,1)]'", "[(0,0),(1,1)]"),
    ("polygon", "'((0,0),(1,1),(1,0))'", "((0,0),(1,1),(1,0))"),
    ("circle", "'<(0,0),1>'", "<(0,0),1>"),
    ("int4range", "'[1,5)'", "[1,5)"),
    ("int4multirange", "'{[1,5)}'", "{[1,5)}"),
    ("tsvector", "'a b'", "'a' 'b'"),
    ("tsquery", "'a & b'", "'a' & 'b'"),
    ("pg_lsn", "'1/2'", "1/2"),
    ("oid", "5", ...),
    ("pair", "ROW(1, 'a b')", '(1,"a b")'),
    ("integer[]", "'{{1,2},{3,NULL}}'", [[1, 2], [3, None]]),
    ("integer[]", "'[0:1]={1,2}'", "[0:1]={1,2}"),
    ("numeric[]", "'{1.50,NaN}'", [Decimal("1.50"), "NaN"]),
    ("boolean[]", "'{t,f}'", [True, False]),
    ("text[]", r"""ARRAY['a b', 'NULL', NULL, '', 'q"\', 'red']""",
     ["a b", "NULL", None, "", 'q"\\', "red"]),
    ("text[]", "'{}'", []),
    ("mood[]", "'{sad}'", ["sad"]),
    ("box[]", "'{(1,1),(0,0);(2,2),(1,1)}'", ...),
]
# PostgreSQL stores it out of line, and omits it from an update that keeps it.
LARGE = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 400) g)"


class Cases:
    def start(self, schema, tables="[item]", **options):
        self.db = Postgres(self).database("shop")
        self.db.sql(schema)
        self.apply(self.db, tables, **options)

    def start_items(self, **options):
        self.start("CREATE TABLE item (id int PRIMARY KEY, name text);"
                   "INSERT INTO item VALUES (1, 'a'), (2, 'b'), (3, 'c')",
                   **options)
        self.wait_items()

    def wait_items(self):
        self.wait_equal(lambda: self.server.search(self.index), {
            key: {"id": int(key), "name": name}
            for key, name in self.db.sql("SELECT id, name FROM item")})

    def test_every_column_type_arrives_and_is_read_back(self):
        columns = ", ".join(f"c{i} {t[0]}" for i, t in enumerate(TYPES))
        values = ", ".join(t[1] for t in TYPES)
        self.start("CREATE TYPE mood AS ENUM ('sad', 'glad');"
                   "CREATE TYPE pair AS (a int, b text);"
                   "CREATE DOMAIN positive AS int CHECK (VALUE > 0);"
                   f"CREATE TABLE item (id int PRIMARY KEY, {columns});"
                   f"INSERT INTO item VALUES (1, {values})")
        self.db.sql(f"INSERT INTO item VALUES (2, {values});"
                    "INSERT INTO item VALUES (3)")
        self.wait_ids("1", "2", "3")

        documents = self.server.search(self.index)
        for key in "12":
            for i, (column, _, expected) in enumerate(TYPES):
                if expected is not ...:
                    self.assertEqual(documents[key][f"c{i}"], expected, column)
        self.assertEqual(set(documents["3"].values()), {3, None})
        self.assert_verified()

        def field(value):
            return f"c{[t[1] for t in TYPES].index(value)}"
        for query in (
                {"match": {field("'abc'"): "ABC"}},
                {"term": {field("'abc'") + ".keyword": "abc"}},
                {"range": {field("1.1"): {"gt": 1, "lt": 2}}},
                {"range": {field("'2024-02-29 12:00:00.5+02'"): {
                    "gte": "2024-02-29T10:00", "lt": "2024-02-29T10:01"}}},
                {"term": {field("'{{1,2},{3,NULL}}'"): 3}},
                {"term": {field("'{sad}'"): "sad"}},
                {"term": {field(TYPES[30][1]) + ".a.b": "1"}}):
            self.assertEqual(set(self.server.search(self.index, query)),
                             {"1", "2"}, query)

    def test_any_key_gives_its_own_document(self):
        self.start(r"""
            CREATE TABLE item (a text, b bytea, n int, PRIMARY KEY (a, b));
            CREATE TABLE "Odd Name" (_id text PRIMARY KEY, n int);
            INSERT INTO item VALUES ('a|b', '', 1), ('a', '|b', 2), ('', '', 3),
                (E'\\ "/?#\n', '\x00', 4), ('long', repeat('x', 300)::bytea, 5);
            INSERT INTO "Odd Name" VALUES ('a|b', 1)""", "all")
        wait_until(lambda: len(self.server.search(self.index)) == 5, "the load")
        self.assertEqual(self.server.get(self.index, r"a\|b|\\x")["_source"],
                         {"a": "a|b", "b": "", "n": 1})
        self.wait_equal(lambda: self.server.search(f"{self.prefix}odd_name"),
                        {"a|b": {"n": 1}})
        self.assert_verified()

        self.db.sql("DELETE FROM item WHERE n > 2")
        self.wait_equal(lambda: sorted(
            d["n"] for d in self.server.search(self.index).values()), [1, 2])

    def test_short_updates_keep_unchanged_large_values(self):
        self.start("CREATE TABLE item (id int PRIMARY KEY, n int, body text);"
                   "ALTER TABLE item ALTER body SET STORAGE EXTERNAL;"
                   f"INSERT INTO item SELECT g, 0, g || {LARGE} "
                   "FROM generate_series(1, 4) g")
        self.wait_ids("1", "2", "3", "4")

        self.db.sql("UPDATE item SET n = 1; UPDATE item SET n = 2 WHERE id = 1;"
                    "UPDATE item SET id = 9 WHERE id = 2;"
                    "UPDATE item SET id = 2 WHERE id = 3;"
                    "UPDATE item SET id = 3 WHERE id = 9;"
                    "DELETE FROM item WHERE id = 4")
        expected = {key: {"id": int(key), "n": int(n), "body": body}
                    for key, n, body in self.db.sql("SELECT * FROM item")}
        self.wait_equal(lambda: self.server.search(self.index), expected)
        self.assertEqual(self.cluster.dead_letters(), [])

        self.server.call("DELETE", f"/{self.index}/_doc/1")
        self.db.sql("UPDATE item SET n = 3 WHERE id = 1")
        self.wait_dead_letter("no document to take them from")

    def test_truncate_deletes_more_than_one_page(self):
        self.start("CREATE TABLE item (id int PRIMARY KEY, name text);"
                   "INSERT INTO item SELECT generate_series(1, 2500), 'a'")
        self.wait_items()
        self.assert_verified()

        self.db.sql("INSERT INTO item VALUES (0, 'before'); TRUNCATE item;"
                    "INSERT INTO item VALUES (1, 'after')")
        self.wait_items()

    def test_a_rejected_document_is_a_dead_letter(self):
        self.server.call("PUT", f"/{self.index}", {
            "mappings": {"properties": {"name": {"type": "ip"}}}})
        self.start("CREATE TABLE item (id int PRIMARY KEY, name text)")
        self.assertIn("maps it as ip", self.cluster.plan(self.definition).stdout)

        self.db.sql("INSERT INTO item VALUES (1, 'bad'), (2, '10.0.0.2'), "
                    "(3, 'bad'), (4, '10.0.0.4'), (5, 'bad');"
                    "UPDATE item SET name = 'worse' WHERE id = 4;"
                    "UPDATE item SET name = '10.0.0.5' WHERE id = 5")
        self.wait_dead_letter("rejected the document")
        self.wait_ids("2", "4", "5")
        self.assertEqual(len(self.cluster.dead_letters()), 3)

        self.db.sql("UPDATE item SET name = '10.0.0.1' WHERE id = 1")
        self.wait_ids("1", "2", "4", "5")

        self.server.call("PUT", f"/{self.index}/_mapping", {
            "properties": {"name": {"type": "ip", "ignore_malformed": True}}})
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_items()
        self.wait_equal(self.cluster.dead_letters, [])

    def test_rejected_fields_hold_up_no_other_table(self):
        limit = "index.mapping.total_fields.limit"
        self.server.call("PUT", f"/{self.index}", {"settings": {limit: 1}})
        db = Sqlite(self, "shop")
        db.sql("CREATE TABLE item (id integer PRIMARY KEY, name text);"
               "CREATE TABLE other (id integer PRIMARY KEY);"
               "INSERT INTO item VALUES (1, 'a'), (2, 'b')")
        self.apply(db, "all")
        self.wait_dead_letter("rejected the table's fields")
        db.sql("DELETE FROM item WHERE id = 2; INSERT INTO other VALUES (1)")
        self.wait_equal(lambda: set(self.server.search(f"{self.prefix}other")),
                        {"1"})

        self.server.call("PUT", f"/{self.index}/_settings", {limit: 1000})
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_ids("1")
        self.wait_equal(self.cluster.dead_letters, [])

    def test_a_blocked_index_makes_no_dead_letters(self):
        self.start_items()
        self.server.call("PUT", f"/{self.index}/_settings",
                         {"index.blocks.write": True})
        self.db.sql("UPDATE item SET name = 'new'")
        self.wait_status("cluster_block_exception")
        self.server.call("PUT", f"/{self.index}/_settings",
                         {"index.blocks.write": None})
        self.wait_items()

        self.server.call("POST", f"/{self.index}/_close")
        self.db.sql("DELETE FROM item WHERE id = 1")
        self.wait_status("closed")
        self.server.call("POST", f"/{self.index}/_open")
        self.wait_items()
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_higher_versions_of_another_writer_hide_no_write(self):
        def put(key, version):
            self.server.call(
                "PUT", f"/{self.index}/_doc/{key}?version_type=external"
                f"&version={version}", {"id": key, "name": "theirs"})
        put(1, 5)
        put(2, 3 * 10**18)
        self.start_items()

        put(1, 4 * 10**18)
        put(3, 5 * 10**18)
        self.db.sql("UPDATE item SET name = 'ours' WHERE id = 1;"
                    "DELETE FROM item WHERE id = 3")
        self.wait_items()

        put(2, 2**63 - 1)
        self.db.sql("UPDATE item SET name = 'ours' WHERE id = 2")
        self.wait_dead_letter("cannot exceed")

    def test_repair_undoes_the_changes_of_others(self):
        self.start_items()
        self.server.call("PUT", f"/{self.index}/_doc/1", {"id": 1, "name": "x"})
        self.server.call("DELETE", f"/{self.index}/_doc/2")
        self.server.call("PUT", f"/{self.index}/_doc/9", {"name": "extra"})

        done = self.cluster.run("sync", "compare", "s", "-o", "json")
        self.assertEqual(sorted(row["key"] for row in
                                json.loads(done.stdout)["result"]),
                         ["id=1", "id=2", "id=9"], done.stdout)
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_items()
        self.assert_verified()

        self.server.call("PUT", f"/{self.index}/_doc/stray", {"id": 1})
        self.server.call("PUT", f"/{self.index}/_doc/77", {"id": 77})
        for command in ("reconcile", "run"), ("sync", "compare"):
            done = self.cluster.run(*command, "s")
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("stray", done.stdout)
            self.assertIn("id=77", done.stdout)

    def test_a_deleted_index_is_reported_and_refilled(self):
        self.start_items()
        self.server.call("DELETE", f"/{self.index}")
        self.db.sql("DELETE FROM item WHERE id = 1")
        self.wait_status("was deleted")
        self.db.sql("INSERT INTO item VALUES (4, 'd')")
        self.assertEqual(self.server.call("GET", f"/{self.index}*"), {})

        self.server.call("PUT", f"/{self.index}")
        self.wait_items()

    def test_an_alias_is_followed_to_a_new_index(self):
        old, new = f"{self.index}-1", f"{self.index}-2"
        self.server.call("PUT", f"/{old}", {"aliases": {self.index: {}}})
        self.start_items()

        self.server.call("PUT", f"/{new}")
        self.server.call("POST", "/_aliases", {"actions": [
            {"remove": {"index": old, "alias": self.index}},
            {"add": {"index": new, "alias": self.index}}]})
        self.wait_items()

        self.server.call("PUT", f"/{old}/_alias/{self.index}")
        self.wait_status("alias of several indexes")

    def test_a_wiped_cluster_is_filled_again(self):
        self.start_items()
        self.server.call("DELETE", f"/{self.index},{self.prefix}state")
        self.wait_items()

    def test_schema_changes_reach_all_documents(self):
        self.start_items(sync="schema: evolve")
        self.db.sql("ALTER TABLE item ADD price numeric DEFAULT 5;"
                    "INSERT INTO item VALUES (4, 'd', 0.5)")
        self.wait_equal(lambda: set(self.server.search(
            self.index, {"range": {"price": {"gt": 0.25}}})), set("1234"))

        self.db.sql("ALTER TABLE item RENAME name TO title;"
                    "INSERT INTO item VALUES (5, 'e', 1)")
        self.wait_equal(lambda: sorted(
            d.get("title", "") for d in self.server.search(self.index).values()),
            list("abcde"))
        self.assert_verified()

    def test_renamed_and_unmapped_fields(self):
        def expect(**fields):
            self.wait_equal(lambda: self.server.search(self.index).get("1"),
                            {"id": 1, **fields})

        tables = "[{ table: item, fields: [all, { shop: name, search: %s }] }]"
        self.start("CREATE TABLE item (id int PRIMARY KEY, name text, n int);"
                   "INSERT INTO item VALUES (1, 'a', 1)", tables % "title")
        expect(title="a", n=1)
        self.server.call("POST", f"/{self.index}/_update/1", {"doc": {"own": [1]}})
        self.db.sql("UPDATE item SET name = 'b'")
        expect(title="b", n=1, own=[1])
        self.db.sql("ALTER TABLE item RENAME n TO m; UPDATE item SET m = 2")
        expect(title="b", m=2, own=[1])
        self.db.sql("ALTER TABLE item DROP m; UPDATE item SET name = 'c'")
        expect(title="c", own=[1])
        self.apply(self.db, tables % "label")
        expect(label="c", own=[1])
        self.server.call("POST", f"/{self.index}/_update/1", {"doc": {"label": "x"}})
        self.cluster.ctl("sync", "snapshot", "s", "--table", "item")
        expect(label="c", own=[1])
        self.db.sql("ALTER TABLE item RENAME name TO nm; UPDATE item SET nm = 'd'")
        expect(label="d", own=[1])
        self.apply(self.db, tables % "label")
        self.db.sql("UPDATE item SET nm = 'e'")
        expect(label="e", own=[1])

    def test_a_collection_is_searchable(self):
        db = Mongodb(self).database("shop")
        owner = bson.ObjectId()
        db["item"].insert_many([
            {"_id": "a", "title": "Green Beans", "n": 4, "tags": ["Kitchen Garden"],
             "at": datetime.datetime(1965, 3, 1), "price": bson.Decimal128("9.50")},
            {"_id": "b", "n": 4.5, "at": datetime.datetime(2020, 1, 1),
             "parts": [{"owner": owner}]},
            {"_id": "c", "title": 1984, "n": "not rated", "at": "never"}])
        self.apply(db, "[item]")
        self.wait_ids("a", "b", "c")
        for kind, field, value, key in [
                ("match", "title", "beans", "a"), ("match", "title", "1984", "c"),
                ("match", "tags", "garden", "a"), ("range", "n", {"gt": 4.2}, "b"),
                ("range", "price", {"lt": 10}, "a"), ("range", "at", {"lt": "1966-01-01"}, "a"),
                ("range", "at", {"gt": "2019-01-01||+1M"}, "b"),
                ("match", "parts.owner", str(owner), "b")]:
            self.assertEqual(set(self.server.search(
                self.index, {kind: {f"document.{field}": value}})), {key}, field)
        self.assert_verified()

        db["item"].insert_many([{"_id": "d", "title": {"en": "x"}}, {"_id": "e"}])
        self.wait_ids("a", "b", "c", "e")
        self.wait_dead_letter("document.title")

        # This file declares no connection.
        db["book"].insert_one({"_id": "a", "t": "Peas", "tags": ["Kitchen Garden"]})
        self.cluster.apply(
            "synod: 1\nsyncs:\n  t: { from: shop, to: search, tables: [{ table: book, types: "
            "{ t: string, tags: json }, fields: [tags, { shop: t, search: title }] }] }\n")
        self.wait_equal(lambda: self.server.search(
            self.prefix + "book", {"match": {"tags": "garden"}}),
            {"a": {"title": "Peas", "tags": ["Kitchen Garden"]}})

    def test_the_plan_refuses_what_would_lose_data(self):
        db = Sqlite(self, "shop")
        for name, body in {
                "fast": {"settings": {"translog.durability": "async"}},
                "routed": {"mappings": {"_routing": {"required": True}}},
                "bare": {"mappings": {"_source": {"enabled": False}}},
                "fixed": {"mappings": {"dynamic": "strict"}}}.items():
            self.server.call("PUT", f"/{self.prefix}{name}", body)
            db.sql(f"CREATE TABLE {name} (id integer PRIMARY KEY)")
        db.sql("CREATE TABLE meta (id integer PRIMARY KEY, _source text);"
               'CREATE TABLE "a b" (id integer PRIMARY KEY);'
               "CREATE TABLE a_b (id integer PRIMARY KEY);"
               'CREATE TABLE dots (id integer PRIMARY KEY, a int, "a.b" int)')

        done = self.cluster.plan(self.define(
            db, '[fast, routed, bare, fixed, meta, "a b", a_b, dots]'))
        self.assertNotEqual(done.returncode, 0)
        output = " ".join((done.stdout + done.stderr).split())
        for text in ("before they are on disk", "requires a routing value",
                     "does not store whole documents", "strict mapping",
                     "not allowed for a field", "a_b too", "cannot both be"):
            self.assertIn(text, output)
        self.assertNotIn("its events", output)
        self.assertEqual(self.server.call("GET", f"/{self.prefix}state*"), {})

        for options, text in (
                ({"index": "Upper"}, "not a valid index name"),
                ({"index": "{tabel}"}, "unknown placeholder"),
                ({"url": "https://me:secret@host"}, "option url must be"),
                ({"user": "me"}, "belong together")):
            done = self.cluster.plan(self.define(db, "[a_b]", **options))
            self.assertIn(text, " ".join((done.stdout + done.stderr).split()))

    def test_untyped_sqlite_values_keep_their_class(self):
        db = Sqlite(self, "shop")
        db.sql("CREATE TABLE item (id integer PRIMARY KEY, v);"
               "INSERT INTO item VALUES (1, 5), (2, '5'), (3, 5.5), (4, x'05'),"
               "(5, 5.0)")
        self.apply(db, "[item]")
        self.wait_ids(*"12345")
        self.assert_verified()

    def test_sqlite_numbers_and_dates_are_indexed_as_declared(self):
        db = Sqlite(self, "shop")
        db.sql("CREATE TABLE item (id integer PRIMARY KEY, total NUMERIC(10,2),"
               "at DATETIME); INSERT INTO item VALUES (1, 9.5, '2024-01-31'),"
               "(2, 10, '2024-01-31 10:00:00'), (3, 11.25, '2024-01-31T10:00Z'),"
               "(4, 100, '2024-01-31 12:00:00.123456+02:00'),"
               "(5, 'n/a', 'never'), (6, x'00', 1706695200)")
        self.apply(db, "[item]")
        self.wait_ids(*"123456")
        for query in ({"total": {"gte": 10}},
                      {"at": {"gte": "2024-01-31T09:00", "lt": "2024-01-31T11:00"}}):
            self.assertEqual(set(self.server.search(self.index, {"range": query})),
                             set("234"), query)
        self.assert_verified()

    def test_text_that_looks_like_a_date_follows_the_dynamic_template(self):
        self.server.call("PUT", f"/{self.index}", {"mappings": {
            "properties": {"id": {"type": "long"}},
            "dynamic_templates": [{"strings": {
                "match_mapping_type": "string",
                "mapping": {"type": "text", "analyzer": "keyword"}}}]}})
        db = Sqlite(self, "shop")
        db.sql("CREATE TABLE item (id integer PRIMARY KEY, name text);"
               "INSERT INTO item VALUES (1, '2024-01-31'), (2, 'running shoes')")
        self.apply(db, "[item]")
        self.wait_ids("1", "2")
        self.assertEqual(set(self.server.search(
            self.index, {"term": {"name": "running shoes"}})), {"2"})

    def test_documents_with_a_routing_value_are_reported(self):
        db = Sqlite(self, "shop")
        db.sql("CREATE TABLE item (id integer PRIMARY KEY);"
               "INSERT INTO item VALUES (1)")
        self.apply(db, "[item]")
        self.wait_ids("1")
        self.server.call(
            "PUT", f"/{self.index}/_doc/1?routing=tenant&refresh=true", {"id": 1})
        for done in (self.cluster.run("reconcile", "run", "s"),
                     self.cluster.plan(self.definition)):
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("with a routing value",
                          " ".join((done.stdout + done.stderr).split()))


class OpenSearch(Cases, SearchStory):
    KIND = "opensearch"
    test_short_updates_keep_unchanged_large_values = None
    test_updates_keep_unchanged_large_values = (
        Cases.test_short_updates_keep_unchanged_large_values)


class Elasticsearch(Cases, SearchStory):
    KIND = "elasticsearch"


if __name__ == "__main__":
    main()
