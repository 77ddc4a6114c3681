/* Contract: the table. Facts of PostgreSQL 15, MariaDB 10.11, SQLite 3.40. */
#include "connectors/common/types/contract.h"

#define PG NATIVE_POSTGRES
#define MY NATIVE_MARIADB
#define LITE NATIVE_SQLITE
#define FULL CONTRACT_LOSSLESS
#define SOME CONTRACT_CONDITION

/* Of the texts of SQLite, and of MariaDB's, that carry other types. */
#define NOTATION "as a source: text must parse as this type"
#define AS_NUMBER "as a source: only 0 or 1"
#define FIXED(type) "; " type ": the digits must fit"
#define NO_LABEL                               \
	"the label must exist in the column; " \
	"the empty error value cannot be a key"
#define MY_TEXT "char|varchar|tinytext|text|mediumtext|longtext"
#define MY_INT "tinyint|smallint|mediumint|int"
#define LITE_INT "integer|numeric|none"
#define LITE_TEXT "text|none"
#define LITE_DATE "text|numeric|none"

static const struct contract_row rows[] = {
	{PG, VALUE_BOOL, "boolean", FULL, FULL, NULL, NULL},
	{MY, VALUE_BOOL, MY_INT, SOME, FULL, AS_NUMBER, AS_NUMBER},
	{MY, VALUE_BOOL, "bit", FULL, SOME, "only bit(1)", NULL},
	{LITE, VALUE_BOOL, LITE_INT, SOME, FULL, AS_NUMBER, AS_NUMBER},

	{PG, VALUE_INT64, "bigint", FULL, FULL, NULL, NULL},
	{PG, VALUE_INT64, "smallint|integer", FULL, SOME,
	 "must fit in 16 or 32 bits", NULL},
	{MY, VALUE_INT64, "bigint", FULL, SOME,
	 "bigint: any value; "
	 "bigint unsigned: no negative values, and as a source at most 2^63 - 1",
	 NULL},
	{MY, VALUE_INT64, "tinyint|smallint|mediumint|int|year", FULL, SOME,
	 "must be in the column's range; year: 0 or 1901 to 2155", NULL},
	{LITE, VALUE_INT64, LITE_INT, SOME, FULL,
	 "as a source: only integers, not reals or text", NULL},

	{PG, VALUE_UINT64, "numeric", SOME, SOME,
	 "scale 0, and the digits must fit (numeric(20,0) holds any value); "
	 "as a source: only integers from 0 to 2^64 - 1",
	 NULL},
	{MY, VALUE_UINT64, "bigint", SOME, SOME,
	 "bigint unsigned: any value; bigint: at most 2^63 - 1", NULL},
	{MY, VALUE_UINT64, "decimal", SOME, SOME,
	 "scale 0, and the digits must fit (decimal(20,0) holds any value)",
	 NULL},
	{LITE, VALUE_UINT64, LITE_TEXT, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_DECIMAL, "numeric", FULL, SOME,
	 "numeric: any value; "
	 "numeric(p,s): the digits must fit and are zero-padded to the scale, no infinity",
	 NULL},
	{MY, VALUE_DECIMAL, "decimal", FULL, SOME,
	 "the digits must fit and are zero-padded to the scale; "
	 "no NaN or infinity; unsigned: no negative values",
	 NULL},
	{LITE, VALUE_DECIMAL, LITE_TEXT, SOME, FULL, NOTATION, NOTATION},
	{LITE, VALUE_DECIMAL, "numeric|real", SOME, SOME,
	 "at most 15 digits; no NaN or infinity; cannot be a key", NULL},

	{PG, VALUE_F32, "real", FULL, FULL, NULL, NULL},
	{MY, VALUE_F32, "float", FULL, SOME,
	 "no NaN, infinity or -0.0" FIXED("float(7,2)"), NULL},
	{LITE, VALUE_F32, "real", SOME, SOME,
	 "no NaN or -0.0; as a source: must be exact in 32 bits", NULL},

	{PG, VALUE_F64, "double precision", FULL, FULL, NULL, NULL},
	{PG, VALUE_F64, "real", FULL, CONTRACT_REFUSED,
	 "as a target, it would round values to 32 bits", NULL},
	{MY, VALUE_F64, "double", FULL, SOME,
	 "no NaN, infinity or -0.0" FIXED("double(16,4)"), NULL},
	{MY, VALUE_F64, "float", FULL, SOME,
	 "must be exact in 32 bits; no NaN, infinity or -0.0" FIXED(
		 "float(7,2)"),
	 NULL},
	{LITE, VALUE_F64, "real", SOME, SOME, "no NaN or -0.0", NULL},

	{PG, VALUE_TEXT, "text|character varying", FULL, SOME,
	 "must fit the column's length; no NUL characters", NULL},
	{PG, VALUE_TEXT, "character", FULL, SOME,
	 "must fit the column's length; "
	 "no trailing spaces (padding is not part of the value)",
	 NULL},
	{PG, VALUE_TEXT, "enum", FULL, SOME,
	 "the label must exist in the column", NULL},
	{MY, VALUE_TEXT, MY_TEXT, FULL, SOME,
	 "must fit the column's length and character set; "
	 "char: no trailing spaces; "
	 "keys must be distinct under the collation",
	 NULL},
	{MY, VALUE_TEXT, "enum", FULL, SOME, NO_LABEL, NULL},
	{LITE, VALUE_TEXT, LITE_TEXT, SOME, FULL,
	 "as a source: only valid UTF-8, no blobs", NULL},

	{PG, VALUE_BYTES, "bytea", FULL, FULL, NULL, NULL},
	{MY, VALUE_BYTES,
	 "binary|varbinary|tinyblob|blob|mediumblob|longblob|vector", FULL,
	 SOME, "must fit the column's length; binary: exactly that length",
	 NULL},
	{LITE, VALUE_BYTES, "numeric|none", SOME, FULL,
	 "as a source: only blobs", NULL},

	{PG, VALUE_DATE, "date", FULL, SOME,
	 "4713-11-24 BC to 5874897-12-31, or infinity", NULL},
	{MY, VALUE_DATE, "date", SOME, SOME,
	 "0001-01-01 to 9999-12-31; no infinity", NULL},
	{LITE, VALUE_DATE, LITE_DATE, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_TIME, "time without time zone", FULL, SOME,
	 "00:00 to 24:00; must fit the column's precision", NULL},
	{PG, VALUE_TIME, "interval", SOME, FULL,
	 "as a source: no days or months", NULL},
	{MY, VALUE_TIME, "time", FULL, SOME,
	 "-838:59:59 to 838:59:59; must fit the column's precision", NULL},
	{LITE, VALUE_TIME, LITE_DATE, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_DATETIME, "timestamp without time zone", FULL, SOME,
	 "4713-11-24 BC or later, or infinity; "
	 "must fit the column's precision; "
	 "as a source: up to year 294246",
	 NULL},
	{MY, VALUE_DATETIME, "datetime", SOME, SOME,
	 "0001-01-01 to 9999-12-31; no infinity; "
	 "must fit the column's precision",
	 NULL},
	{LITE, VALUE_DATETIME, LITE_DATE, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_TIMESTAMP, "timestamp with time zone", FULL, SOME,
	 "same limits as for the logical type datetime", NULL},
	{PG, VALUE_TIMESTAMP, "timestamp without time zone", FULL, SOME,
	 "stored as UTC; same limits as for the logical type datetime", NULL},
	{MY, VALUE_TIMESTAMP, "datetime", SOME, SOME,
	 "stored as UTC; same limits as for the logical type datetime", NULL},
	{MY, VALUE_TIMESTAMP, "timestamp", SOME, SOME,
	 "1970-01-01 00:00:01 to 2038-01-19 03:14:07 UTC (MariaDB 11.5 and later: "
	 "to 2106-02-07 06:28:15); "
	 "must fit the column's precision",
	 NULL},
	{LITE, VALUE_TIMESTAMP, LITE_DATE, SOME, FULL,
	 "as a source: text must parse as this type, and is UTC if it has no offset",
	 NULL},

	{PG, VALUE_INTERVAL, "interval*", FULL, SOME,
	 "must fit the column's fields and precision", NULL},
	{MY, VALUE_INTERVAL, MY_TEXT, SOME, SOME,
	 "must fit the column's length; " NOTATION, NULL},
	{LITE, VALUE_INTERVAL, LITE_TEXT, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_UUID, "uuid", FULL, FULL, NULL, NULL},
	{MY, VALUE_UUID, "uuid", FULL, SOME,
	 "the server rejects some combinations of UUID version and variant",
	 NULL},
	{MY, VALUE_UUID, MY_TEXT, SOME, SOME,
	 "36 characters, or 32 without dashes; " NOTATION, NULL},
	{LITE, VALUE_UUID, LITE_DATE, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_JSON, "json", FULL, FULL, NULL, NULL},
	{PG, VALUE_JSON, "jsonb", FULL, SOME,
	 "the meaning is preserved, "
	 "but not key order, whitespace, escapes or number notation; "
	 "no duplicate keys or \\u0000",
	 NULL},
	{MY, VALUE_JSON, "json|longtext", FULL, SOME, "must pass JSON_VALID",
	 NULL},
	{LITE, VALUE_JSON, LITE_TEXT, SOME, FULL,
	 "as a source: only valid UTF-8; the target checks that it is JSON",
	 NULL},
	{LITE, VALUE_JSON, "numeric", SOME, SOME,
	 "a document that is a bare number has at most 15 digits; as a source: "
	 "only valid UTF-8",
	 NULL},

	{PG, VALUE_ENUM, "enum", FULL, SOME,
	 "the label must exist in the column", NULL},
	{MY, VALUE_ENUM, "enum", FULL, SOME, NO_LABEL, NULL},
	{LITE, VALUE_ENUM, LITE_TEXT, SOME, FULL,
	 "as a source: the label must exist in the target", NULL},

	{PG, VALUE_BIT, "bit|bit varying", FULL, SOME,
	 "bit(n): exactly n bits; bit varying(n): at most n bits", NULL},
	{MY, VALUE_BIT, "bit", FULL, SOME,
	 "exactly the column's number of bits", NULL},
	{LITE, VALUE_BIT, LITE_TEXT, SOME, FULL, NOTATION, NOTATION},

	{PG, VALUE_NATIVE, "text|character varying", SOME, FULL,
	 "holds another system's types in text form; no NUL characters", NULL},
	{PG, VALUE_NATIVE, "*", FULL, SOME,
	 "the same PostgreSQL type, or text that parses as it", NULL},
	{MY, VALUE_NATIVE, MY_TEXT, SOME, SOME,
	 "holds another system's types in text form; "
	 "must fit the column's length and character set",
	 NULL},
	{MY, VALUE_NATIVE, "*", FULL, SOME,
	 "the same MariaDB type, or text that parses as it", NULL},
	{LITE, VALUE_NATIVE, LITE_TEXT, SOME, FULL,
	 "holds another system's types in text form; "
	 "an untyped or NUMERIC column pairs only with another such column",
	 NULL},
	{LITE, VALUE_NATIVE, "numeric", SOME, SOME,
	 "a NUMERIC column pairs only with another such column", NULL},
};

const struct contract_row *contract_rows(size_t *n)
{
	*n = sizeof rows / sizeof rows[0];
	return rows;
}

const char *contract_home(enum native_kind kind, enum value_type type)
{
	static const char *const homes[VALUE__N][NATIVE__N] = {
		[VALUE_BOOL] = {NULL, "boolean", "tinyint(1)", "BOOLEAN"},
		[VALUE_INT64] = {NULL, "bigint", "bigint", "INTEGER"},
		[VALUE_UINT64] = {NULL, "numeric(20,0)", "bigint unsigned",
				  "TEXT"},
		[VALUE_DECIMAL] = {NULL, "numeric", "decimal(65,30)", "TEXT"},
		[VALUE_F32] = {NULL, "real", "float", "REAL"},
		[VALUE_F64] = {NULL, "double precision", "double", "REAL"},
		[VALUE_TEXT] = {NULL, "text", "longtext character set utf8mb4",
				"TEXT"},
		[VALUE_BYTES] = {NULL, "bytea", "longblob", "BLOB"},
		[VALUE_DATE] = {NULL, "date", "date", "TEXT"},
		[VALUE_TIME] = {NULL, "time", "time(6)", "TEXT"},
		[VALUE_DATETIME] = {NULL, "timestamp", "datetime(6)", "TEXT"},
		[VALUE_TIMESTAMP] = {NULL, "timestamptz", "datetime(6)",
				     "TEXT"},
		[VALUE_INTERVAL] = {NULL, "interval", "varchar(255)", "TEXT"},
		[VALUE_UUID] = {NULL, "uuid", "uuid", "TEXT"},
		[VALUE_JSON] = {NULL, "json", "json", "TEXT"},
		[VALUE_ENUM] = {NULL, "an enum with the same labels",
				"enum with the same labels", "TEXT"},
		[VALUE_BIT] = {NULL, "bit varying", "bit(n)", "TEXT"},
		[VALUE_NATIVE] = {NULL, "text", "longtext", "TEXT"},
	};

	if (type < VALUE_BOOL || type >= VALUE__N || kind >= NATIVE__N)
		return NULL;
	return homes[type][kind];
}
