"""Synod's Parquet reader and writer, compared with pyarrow in both directions.

parquet_copy prints what the reader finds in pyarrow's file, and writes those
rows to a file that pyarrow then reads."""

import math
import struct
import subprocess
import sys
from dataclasses import dataclass, replace
from decimal import Decimal, getcontext

from harness import BUILD, Story, main

sys.path.append(str(BUILD.parent / "writers"))
try:
    import pyarrow as pa
    import pyarrow.parquet as pq
except ImportError:
    pa = None

COPY = BUILD / "tests/unit/connectors/parquet_copy"
I32, I64 = 2**31 - 1, 2**63 - 1
MOMENTS = ("time", "datetime", "timestamp")
getcontext().prec = 60


@dataclass
class Column:
    """`values` are as Synod holds them: times are microseconds, dates are days."""
    name: str
    type: str
    arrow: object
    values: list
    id: int = 0
    precision: int = 0
    scale: int = 0
    max: int = 0
    flags: str = ""

    def argument(self):
        return ":".join(map(str, (self.name, self.type, self.id, self.precision, self.scale,
                                  self.max, self.flags)))

    def field(self):
        return pa.field(self.name, self.arrow, "r" not in self.flags,
                        {"PARQUET:field_id": str(self.id)} if self.id else None)

    def text(self, value):
        """As parquet_copy prints it."""
        if value is None:
            return "null"
        if self.type == "decimal":
            return format(value, "f")
        if self.type in ("f32", "f64", "text", "bytes", "uuid"):
            return "x" + self.serialize(value).hex()
        return str(int(value))

    def serialize(self, value):
        """Iceberg's binary single-value serialization."""
        if self.type == "decimal":
            n = int(value.scaleb(self.scale))
            return n.to_bytes((~n if n < 0 else n).bit_length() // 8 + 1, "big", signed=True)
        if isinstance(value, (str, bytes)):
            return value.encode() if isinstance(value, str) else value
        codes = {"bool": "?", "uint64": "Q", "f32": "f", "f64": "d", "date": "i"}
        return struct.pack("<" + codes.get(self.type, "i" if self.max else "q"), value)

    def order(self, value):
        if isinstance(value, float):
            return value, math.copysign(1, value)
        return value.encode() if isinstance(value, str) else value


def all_types(rng, n):
    """Each type with its extremes, few or many distinct values, and runs of NULLs."""
    def some(draw, *edges):
        pool = [draw() for _ in range(rng.choice((3, 200, n)))] + list(edges)
        values = list(edges)
        while len(values) < n:
            values += [rng.choice(pool) if rng.random() < 0.8 else None] * rng.choice(
                (1, 1, 1, 1, 1, 1, 1, 2, 20))
        return values[:n]

    def integers(low, high):
        return some(lambda: rng.randint(low, high) >> rng.choice((0, 0, 9, 25)), low, high, 0)

    def decimal(precision, scale):
        values = [v if v is None else Decimal(v).scaleb(-scale)
                  for v in integers(1 - 10**precision, 10**precision - 1)]
        return Column(f"d{precision}", "decimal", pa.decimal128(precision, scale), values,
                      precision=precision, scale=scale)

    def text():
        return "".join(rng.choices("aab\0é€😀", k=rng.choice((0, 2, 9, 17, 80))))

    columns = [
        Column("key", "int64", pa.int64(), list(range(n)), flags="rk"),
        Column("name", "text", pa.string(), [f"{'p' * 90}{i}" for i in range(n)], flags="rk"),
        Column("flag", "bool", pa.bool_(), some(lambda: rng.random() < 0.5)),
        Column("int", "int64", pa.int32(), integers(-I32 - 1, I32), max=I32),
        Column("long", "int64", pa.int64(), integers(-I64 - 1, I64)),
        Column("unsigned", "uint64", pa.uint64(), integers(0, 2**64 - 1)),
        decimal(9, 2), decimal(18, 0), decimal(19, 19), decimal(38, 9),
        Column("float", "f32", pa.float32(), some(lambda: rng.randint(0, 999) / 8, -0.0, 0.0)),
        Column("double", "f64", pa.float64(), some(rng.random, math.nan, -math.inf, -0.0)),
        Column("text", "text", pa.string(), some(text, "")),
        Column("bytes", "bytes", pa.binary(), some(lambda: rng.randbytes(rng.randint(0, 70)))),
        Column("date", "date", pa.date32(), integers(-700000, 2900000)),
        Column("time", "time", pa.time64("us"), integers(0, 86399999999)),
        Column("datetime", "datetime", pa.timestamp("us"), integers(-2**55, 2**57)),
        Column("timestamp", "timestamp", pa.timestamp("us", "UTC"), integers(-2**55, 2**57)),
        Column("uuid", "uuid", pa.binary(16), some(lambda: rng.randbytes(16))),
        Column("nulls", "text", pa.string(), [None] * n),
    ]
    return [replace(c, id=100 - i) for i, c in enumerate(columns)]


def values_of(column, array):
    if column.type in MOMENTS or column.type == "date":
        array = array.cast(pa.int32() if column.type == "date" else pa.int64())
    return [getattr(v, "bytes", v) for v in array.to_pylist()]


class Parquet(Story):
    def setUp(self):
        super().setUp()
        if not pa:
            self.skipTest("build/writers is missing")
        self.theirs, self.ours = self.dir / "theirs.parquet", self.dir / "ours.parquet"

    def write(self, columns, **options):
        arrays = [pa.array(c.values, c.arrow) for c in columns]
        pq.write_table(pa.table(arrays, pa.schema(c.field() for c in columns)), self.theirs,
                       store_schema=False, **options)

    def copy(self, columns, step=1, code=0):
        """Returns the words of the lines that parquet_copy prints, by their first word."""
        done = subprocess.run([COPY, self.theirs, self.ours, str(step),
                               *(c.argument() for c in columns)], capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stdout[-300:] + done.stderr)
        lines = {"row": []}
        for line in done.stdout.splitlines():
            kind, *words = line.split(" ")
            lines.setdefault(kind, []).append(words)
        return lines

    def assert_same(self, column, found, expected):
        self.assertEqual(len(found), len(expected), column.name)
        for i, pair in enumerate(zip(found, expected)):
            if pair[0] != pair[1]:
                self.fail(f"column {column.name}, row {i}: {pair[0]}, not {pair[1]}")

    def assert_read(self, columns, step=1):
        lines = self.copy(columns, step)
        for i, c in enumerate(columns):
            self.assert_same(c, [row[i] for row in lines["row"]],
                             [c.text(v) for v in c.values[::step]])
        return lines

    def assert_written(self, columns):
        table = pq.read_table(self.ours)
        for c in columns:
            self.assert_same(c, [c.text(v) for v in values_of(c, table[c.name])],
                             [c.text(v) for v in c.values])

    def assert_refused(self, column, code, *words):
        message = " ".join(self.copy([column], code=1)[code + ":"][0])
        for word in words:
            self.assertIn(word, message)

    def test_short_reads_every_encoding_and_codec(self):
        columns = all_types(self.random, 1500)
        names = {t: [c.name for c in columns if c.type in t.split()] for t in (
            "int64 uint64 date time datetime timestamp", "text bytes", "decimal uuid", "f32 f64")}
        integers, strings, fixed, reals = names.values()
        layouts = [
            {"use_dictionary": True},
            {"use_dictionary": True, "dictionary_pagesize_limit": 500, "version": "2.4"},
            {"column_encoding": "PLAIN", "store_decimal_as_integer": True},
            {"column_encoding": {**dict.fromkeys(integers, "DELTA_BINARY_PACKED"), "flag": "RLE",
                                 **dict.fromkeys(strings, "DELTA_LENGTH_BYTE_ARRAY")}},
            {"column_encoding": dict.fromkeys(strings + fixed, "DELTA_BYTE_ARRAY")},
            {"column_encoding": dict.fromkeys(integers + fixed + reals, "BYTE_STREAM_SPLIT")},
        ]
        seen = set()
        for layout in layouts:
            for version in "1.0", "2.0":
                for codec in "none", "zstd", "snappy", "gzip":
                    with self.subTest(layout=layout, version=version, codec=codec):
                        self.write(columns, **{"use_dictionary": False, **layout},
                                   data_page_version=version, compression=codec,
                                   row_group_size=900, data_page_size=700, write_batch_size=300)
                        self.assert_read(columns, 1 if codec == "zstd" else 7)
            group = pq.read_metadata(self.theirs).row_group(0)
            seen.update(*(group.column(i).encodings for i in range(len(columns))))
        self.assertLessEqual({"PLAIN", "RLE", "RLE_DICTIONARY", "DELTA_BINARY_PACKED",
                              "DELTA_LENGTH_BYTE_ARRAY", "DELTA_BYTE_ARRAY",
                              "BYTE_STREAM_SPLIT"}, seen)

    def test_short_pyarrow_reads_our_values_and_types(self):
        columns = all_types(self.random, 4000)
        self.write(columns)
        for wanted in [replace(c, id=0) for c in columns], columns:
            self.copy(wanted)
            self.assert_written(wanted)
        file = pq.ParquetFile(self.ours)
        for c, field in zip(columns, file.schema_arrow):
            self.assertEqual(int(field.metadata[b"PARQUET:field_id"]), c.id)
            self.assertEqual(field.nullable, "r" not in c.flags)
            self.assertEqual(getattr(field.type, "storage_type", field.type), c.arrow)
        self.assertEqual(
            [(c.physical_type, c.length if c.precision > 18 else None)
             for c in file.schema if c.logical_type.type == "DECIMAL"],
            [("INT32", None), ("INT64", None), ("FIXED_LEN_BYTE_ARRAY", 9),
             ("FIXED_LEN_BYTE_ARRAY", 16)])

    def test_short_statistics_match_the_values(self):
        columns = all_types(self.random, 2000)
        self.write(columns)
        stats = self.copy(columns)["stats"]
        group = pq.read_metadata(self.ours).row_group(0)
        for i, c in enumerate(columns):
            with self.subTest(column=c.name):
                nans = sum(v != v for v in c.values)
                values = sorted((v for v in c.values if v is not None and v == v), key=c.order)
                theirs = group.column(i).statistics
                self.assertEqual([int(n) for n in stats[i][:3]], [
                    c.values.count(None), nans, group.column(i).total_compressed_size])
                self.assertEqual(theirs.null_count, c.values.count(None))
                self.assertEqual(theirs.has_min_max, bool(values) and not nans)
                if not values:
                    self.assertEqual(stats[i][3:], ["null", "null"])
                    continue
                lower, upper = (bytes.fromhex(word[1:]) for word in stats[i][3:])
                low, high = values[0], values[-1]
                if c.type in ("text", "bytes") and "k" not in c.flags:
                    self.assertEqual(lower, c.serialize(low[:16]))
                    self.assertGreaterEqual(upper, c.serialize(high))
                    self.assertLessEqual(len(upper.decode() if c.type == "text" else upper), 16)
                    self.assertTrue(theirs.min <= low and high <= theirs.max)
                    continue
                self.assertEqual((lower, upper), (c.serialize(low), c.serialize(high)))
                if c.type in MOMENTS + ("date", "uuid"):
                    self.assertEqual((theirs.min_raw, theirs.max_raw), (low, high))
                elif not nans:
                    self.assertEqual((theirs.min, theirs.max), (low, high))

    def test_short_promotes_types_and_converts_time_units(self):
        def pair(name, arrow, written, kind, read, **more):
            return Column(name, kind, arrow, written), Column(name, kind, None, read, **more)

        cents = [Decimal("-0.05"), Decimal("123.40")]
        written, read = zip(
            pair("a", pa.int32(), [-1, I32], "int64", [-1, I32]),
            pair("b", pa.uint32(), [0, 2**32 - 1], "int64", [0, 2**32 - 1]),
            pair("c", pa.float32(), [0.5, -2.25], "f64", [0.5, -2.25]),
            pair("d", pa.decimal128(5, 2), cents, "decimal", cents, precision=30, scale=2),
            pair("e", pa.timestamp("ms"), [-1, 7], "datetime", [-1000, 7000]),
            pair("f", pa.timestamp("ns", "UTC"), [-1, 1999], "timestamp", [-1, 1]),
            pair("g", pa.time32("ms"), [0, 5], "time", [0, 5000]),
            pair("h", pa.time64("ns"), [1000, 2500], "time", [1, 2]))
        for options in {}, {"use_deprecated_int96_timestamps": True}:
            self.write(written, **options)
            self.assert_read(read)
        self.assertEqual(pq.ParquetFile(self.theirs).schema[4].physical_type, "INT96")

    def test_short_matches_by_id_and_skips_nested_columns(self):
        nested = pa.struct([("x", pa.list_(pa.int32())), ("y", pa.string())])
        tree = Column("tree", "int64", nested, [{"x": [1, 2], "y": "a"}, None], id=1)
        number = Column("number", "int64", pa.int64(), [5, None], id=2)
        self.write([tree, number])
        rows = self.copy([replace(number, name="renamed"), replace(number, id=3)])["row"]
        self.assertEqual(rows, [["5", "absent"], ["null", "absent"]])
        self.assert_refused(tree, "format", "column tree", "nested")
        self.assert_refused(replace(number, type="text"), "format", "column number")
        self.assert_refused(replace(number, max=I32), "format", "column number")
        self.write([replace(tree, id=0), replace(number, id=0)])
        self.assert_read([number])

    def test_short_names_an_unsupported_codec(self):
        column = Column("n", "int64", pa.int64(), [1] * 100)
        for codec, name in ("brotli", "BROTLI"), ("lz4", "LZ4_RAW"):
            self.write([column], compression=codec)
            self.assert_refused(column, "format", name)

    def test_short_reads_an_empty_file(self):
        column = Column("n", "int64", pa.int64(), [])
        self.write([column])
        self.assert_read([column])
        self.assert_written([column])

    def test_short_reads_a_large_row_group_in_windows(self):
        blobs = [self.random.randbytes(4000) for _ in range(10000)]
        columns = [Column("n", "int64", pa.int64(), list(range(len(blobs)))),
                   Column("blob", "bytes", pa.binary(), blobs)]
        self.write(columns, use_dictionary=False, write_batch_size=64)
        self.assertEqual(pq.read_metadata(self.theirs).num_row_groups, 1)
        n_reads, _, largest = map(int, self.assert_read(columns, 97)["reads"][0])
        self.assertLess(n_reads, 20)
        self.assertLessEqual(largest, 4 << 20)
        n_reads, n_bytes, _ = map(int, self.assert_read(columns[:1])["reads"][0])
        self.assertEqual(n_reads, 2)
        self.assertLess(n_bytes, 1 << 20)

    def test_short_pyarrow_reads_several_row_groups(self):
        n = 140000
        columns = [
            Column("n", "int64", pa.int64(), list(range(n)), id=1, flags="r"),
            Column("few", "text", pa.string(),
                   [None if i % 9 == 0 or i < 40000 else str(i // 300) for i in range(n)], id=2)]
        self.write(columns)
        self.copy(columns)
        self.assert_written(columns)
        metadata = pq.read_metadata(self.ours)
        bounds = [metadata.row_group(i).column(0).statistics for i in range(2)]
        self.assertEqual([(b.min, b.max) for b in bounds], [(0, 131071), (131072, n - 1)])


if __name__ == "__main__":
    main()
