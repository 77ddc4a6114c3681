"""Rows, files and expressions at their documented sizes, and just above them."""

import contextlib
import gzip
import hashlib
import json
import re
import sqlite3
import sys
import zipfile
from pathlib import Path

import content_test
from harness import BUILD, Cluster, Mariadb, Postgres, Sqlite, main, wait_until
from harness.limits import MIB, LimitStory, definition

sys.path.append(str(BUILD.parent / "writers"))
DUCKDB = BUILD.parent / "duckdb/lib/libduckdb.so"


class Rows(LimitStory):
    """The other columns and the encoding count too, hence the margin."""

    FITS, TOO_LARGE = 72 * MIB - 1024, 72 * MIB + 1

    def replicate(self, a, b, column, blob, sync, memory_mib=600):
        """`blob` is an SQL expression for {n} bytes."""
        def digest(db, key):
            if not isinstance(db, Sqlite):
                return db.value(f"SELECT md5(body) FROM scan WHERE id = {key}")
            with contextlib.closing(sqlite3.connect(db.path)) as session:
                body, = session.execute("SELECT body FROM scan WHERE id = ?", [key]).fetchone()
                return hashlib.md5(body).hexdigest()

        for db in a, b:
            db.sql(f"CREATE TABLE scan (id integer PRIMARY KEY, body {column})")
        a.sql(f"INSERT INTO scan VALUES (1, {blob.format(n=self.FITS)})")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b}, s={**sync, "tables": ["scan"]}))
        self.wait_count(b, "scan", 1)
        self.assertEqual(digest(b, 1), digest(a, 1))
        for key, size in (2, self.FITS), (3, self.TOO_LARGE), (4, 1):
            a.sql(f"INSERT INTO scan VALUES ({key}, {blob.format(n=size)})")
        self.wait_equal(lambda: b.sql("SELECT id FROM scan ORDER BY 1"),
                        [("1",), ("2",), ("4",)])
        self.assertEqual(digest(b, 2), digest(a, 2))
        letter, = wait_until(self.cluster.dead_letters, "the dead letter")
        self.assertRegex(json.dumps(letter), "72 MiB|75497472")
        status = Path(f"/proc/{self.cluster.processes['n1'].pid}/status").read_text()
        self.assertLessEqual(int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024, memory_mib)

    def test_row_in_sqlite(self):
        self.replicate(Sqlite(self, "a"), Sqlite(self, "b"), "blob", "randomblob({n})",
                       {"between": ["a", "b"]})

    def test_row_in_postgres(self):
        server = Postgres(self)
        self.replicate(
            server.database("a"), server.database("b"), "bytea",
            "(SELECT substr(string_agg(sha512(int4send(i)), ''), 1, {n}) "
            "FROM generate_series(0, {n} / 64) AS i)",
            {"from": "a", "to": "b", "reconcile": "off"}, 700)

    def test_row_in_mariadb(self):
        server = Mariadb(self, max_allowed_packet="256M", innodb_log_file_size="256M")
        self.replicate(
            server.database("a"), server.database("b"), "longblob",
            "LEFT(REPEAT(RANDOM_BYTES(1021), {n} DIV 1021 + 1), {n})", {"from": "a", "to": "b"})


class Attachments(content_test.Files):
    def transfer(self, size, size_max):
        issue = self.a.add(title="one")["id"]
        content = self.random.randbytes(size // 2) * 2
        self.a.attach(issue, "recording.mp4", content)
        self.a.attach(issue, "longer.mp4", content + b"x")
        self.create_tables()
        self.apply("{ from: a, to: b, tables: [issues, files] }", "html", size_max, size_max)
        wait_until(lambda: self.b.files() == [("recording.mp4", content)], "the file")
        wait_until(lambda: len(self.cluster.dead_letters()) == 1, "the dead letter")
        self.wait_letter("larger")

    def test_largest_attachment(self):
        self.transfer(250 * MIB, "250MiB")

    def test_attachment_by_default(self):
        for tracker in self.a, self.b:
            tracker.connection = lambda *args, text=tracker.connection: (
                text(*args).replace(", max: default", ""))
        self.transfer(20 * MIB, "default")


class Files(LimitStory):
    def setUp(self):
        super().setUp()
        self.inbox = self.dir / "inbox"
        self.inbox.mkdir()
        self.db = Sqlite(self, "db")
        self.db.sql("CREATE TABLE item (id integer PRIMARY KEY, name text)")
        self.cluster = Cluster(self)
        self.start()

    def start(self, **options):
        self.cluster.apply(definition(
            {"inbox": {"type": "files", "path": str(self.inbox), "settle": "50ms", **options},
             "db": self.db},
            s={"from": "inbox", "to": "db", "tables": [{"inbox": "*", "db": "item"}]}))

    def deliver(self, name, content=None):
        if content is not None:
            (self.dir / name).write_bytes(content)
        (self.dir / name).rename(self.inbox / name)

    def wait_letter(self, pattern):
        letter, = wait_until(self.cluster.dead_letters, "the dead letter")
        self.assertRegex(json.dumps(letter), pattern)

    def test_short_row_of_a_file(self):
        text = self.random.randbytes(MIB).hex().encode()[:2 * MIB - len("1")]
        self.deliver("a.csv", b"id,name\n1,%s\n" % text)
        self.wait_equal(lambda: self.db.value("SELECT name FROM item") == text.decode(), True)
        self.deliver("b.csv", b"id,name\n2,%sx\n" % text)
        self.wait_letter("2 MiB|2097152")
        self.wait_count(self.db, "item", 1)

    def test_members_of_an_archive(self):
        def deliver(name, keys):
            with zipfile.ZipFile(self.dir / name, "w") as archive:
                for key in keys:
                    archive.writestr(f"orders/{key}.csv", f"id,name\n{key},order {key}\n")
            self.deliver(name)
        deliver("a.zip", range(10_000))
        self.wait_count(self.db, "item", 10_000)
        deliver("b.zip", range(10_000, 20_001))
        self.wait_letter("more than 10000 members")
        self.wait_count(self.db, "item", 10_000)

    def test_unpacked_size(self):
        def deliver(name, first, excess):
            """Pads the gzip header, so that the limit is the unpacked size - excess."""
            rows = b"".join(b"%d,%s\n" % (first + i, b"-" * 100_000) for i in range(300))
            text = b"id,name\n" + rows
            size = -(-(len(text) - 16 * MIB) // 250)
            text = text[:-1] + b"-" * (16 * MIB + 250 * size + excess - len(text)) + b"\n"
            packed = gzip.compress(text)
            comment = b"x" * (size - len(packed) - 1) + b"\0"
            packed = packed[:3] + b"\x10" + packed[4:10] + comment + packed[10:]
            self.assertEqual(len(text), 16 * MIB + 250 * len(packed) + excess)
            self.deliver(name, packed)
        deliver("a.csv.gz", 0, 0)
        self.wait_count(self.db, "item", 300)
        deliver("b.csv.gz", 300, 1)
        self.wait_letter("expands")
        self.wait_count(self.db, "item", 300)

    def write_workbook(self, name, rows, strings, compression=zipfile.ZIP_STORED):
        """Each row is a key and the index of a shared string."""
        main_ns = 'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"'
        relation = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"

        def relations(**targets):
            return ('<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/'
                    'relationships">' + "".join(
                        f'<Relationship Id="{kind}" Type="{relation}/{kind}" Target="{path}"/>'
                        for kind, path in targets.items()) + "</Relationships>")
        with zipfile.ZipFile(self.dir / name, "w", compression) as book:
            book.writestr("_rels/.rels", relations(officeDocument="xl/workbook.xml"))
            book.writestr("xl/_rels/workbook.xml.rels", relations(
                worksheet="sheet.xml", sharedStrings="sharedStrings.xml"))
            book.writestr("xl/workbook.xml", (
                f'<workbook {main_ns} xmlns:r="{relation}"><sheets><sheet name="Items" '
                'sheetId="1" r:id="worksheet"/></sheets></workbook>'))
            book.writestr("xl/sheet.xml", (
                f'<worksheet {main_ns}><sheetData><row><c t="str"><v>id</v></c>'
                '<c t="str"><v>name</v></c></row>' + "".join(
                    f'<row><c><v>{key}</v></c><c t="s"><v>{index}</v></c></row>'
                    for key, index in rows) + "</sheetData></worksheet>"))
            with book.open("xl/sharedStrings.xml", "w") as part:
                part.write(f"<sst {main_ns}>".encode())
                for text in strings:
                    part.write(b"<si><t>%s</t></si>" % text)
                part.write(b"</sst>")

    def test_shared_strings_of_a_workbook(self):
        def deliver(name, key, n_strings):
            """Each string takes 16 KiB, including the 4 bytes of its offset."""
            self.write_workbook(name, [(key, n_strings - 1)],
                                (b"note %05d" % i * 1638 for i in range(n_strings)))
            self.deliver(name)
        deliver("a.xlsx", 1, 16_384)
        self.wait_equal(lambda: self.db.value("SELECT substr(name, 1, 10) FROM item"),
                        "note 16383")
        deliver("b.xlsx", 2, 16_385)
        self.wait_letter("shared strings exceed 256 MiB")

    def test_cells_of_a_workbook(self):
        n_rows, file_bytes = 600, 12_000
        terms = b"Delivery within 30 days. " * 21_000

        def deliver(name, first, excess):
            """The last row makes up the limit + excess. Each cell counts one more byte."""
            rest = (256 * MIB + 5000 * file_bytes + excess - len("id,name,")
                    - n_rows * len("1000,,") - (n_rows - 1) * len(terms))
            spread, rest = divmod(rest - len(terms), n_rows)
            text = terms + b"." * spread
            self.write_workbook(
                name, [(first + i, int(i == n_rows - 1)) for i in range(n_rows)],
                [text, text + b"." * rest], zipfile.ZIP_DEFLATED)
            path = self.dir / name
            padding = file_bytes - path.stat().st_size
            with zipfile.ZipFile(path, "a") as book:
                book.comment = b" " * padding
            self.assertEqual(path.stat().st_size, file_bytes)
            self.deliver(name)
        deliver("a.xlsx", 1000, 0)
        self.wait_count(self.db, "item", n_rows)
        deliver("b.xlsx", 2000, 1)
        self.wait_letter("expands to more than 313 MiB")
        self.wait_count(self.db, "item", n_rows)

    def test_memory_for_parquet(self):
        if not (BUILD.parent / "writers/complete").exists() or not DUCKDB.exists():
            self.skipTest("build/writers or build/duckdb is missing")
        import pyarrow as pa
        import pyarrow.parquet as pq

        def deliver(name, first, page_mib):
            """Writes the names as one page, which DuckDB unpacks into a buffer
            whose size is a power of two."""
            keys = range(first, first + page_mib * 16)
            names = pa.array(((self.random.randbytes(32).hex() * 1024)[4:] for _ in keys),
                             pa.string())
            pq.write_table(pa.table({"id": keys, "name": names}), self.dir / name,
                           compression="zstd", use_dictionary=False, write_statistics=False,
                           data_page_size=2000 * MIB)
            self.deliver(name)
            return names[-1].as_py()
        self.start(library=str(DUCKDB))
        last = deliver("a.parquet", 1, 511)
        self.wait_equal(lambda: self.db.value("SELECT name FROM item WHERE id = 8176") == last,
                        True)
        deliver("b.parquet", 20_000, 513)
        self.wait_letter("more than 1 GiB of memory")
        self.wait_count(self.db, "item", 8176)


class Expressions(LimitStory):
    def transform(self, expression, fits, too_much):
        """Returns the result for the value `fits`."""
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            db.sql("CREATE TABLE item (id integer PRIMARY KEY, body text)")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b}, s={"from": "a", "to": "b", "tables": [
            {"table": "item", "fields": ["id", {"column": "body", "to_b": expression}]}]}))
        a.sql(f"INSERT INTO item VALUES (1, '{too_much}'), (2, '{fits}')")
        self.wait_equal(lambda: b.sql("SELECT id FROM item"), [("2",)])
        self.letter, = map(json.dumps, wait_until(self.cluster.dead_letters, "the dead letter"))
        return b.value("SELECT body FROM item")

    def test_short_result_of_an_expression(self):
        text = "Lorem ipsum sit." * (512 * 1024 // 16)
        self.assertTrue(self.transform("v or ''", text, text + "x") == text)

    def test_short_memory_of_an_expression(self):
        text = "Lorem ipsum sit." * (MIB // 16)
        self.assertEqual(self.transform("v and 'present'", text[:-32768], text), "present")

    def test_short_instructions_of_an_expression(self):
        # Each turn of the loop takes two instructions, which are counted in steps.
        result = self.transform(
            "(function() local n = 0 for i = 1, #v do n = n + 1 end return concat(n) end)()",
            "x" * 4800, "x" * 5500)
        self.assertEqual(result, "4800")
        self.assertIn("instruction limit", self.letter)

    def test_short_regex_steps_of_an_expression(self):
        # The search takes two steps at each digit, and one more for the match.
        digits = "4006381333" * 10_000
        result = self.transform("re.match(v, '[0-9][a-z]')", digits[1:] + "g", digits + "g")
        self.assertEqual(result, "3g")
        self.assertIn("step limit", self.letter)


if __name__ == "__main__":
    main()
