/* Contract: the table as a document. */
#include "connectors/common/types/contract.h"

static const char *const meanings[VALUE__N] = {
	[VALUE_BOOL] = "true or false",
	[VALUE_INT64] = "integer, -2^63 to 2^63 - 1",
	[VALUE_UINT64] = "integer, 0 to 2^64 - 1",
	[VALUE_DECIMAL] = "exact decimal; digits and scale are preserved",
	[VALUE_F32] = "32-bit floating point",
	[VALUE_F64] = "64-bit floating point",
	[VALUE_TEXT] = "Unicode text",
	[VALUE_BYTES] = "binary string",
	[VALUE_DATE] = "calendar date, or infinity",
	[VALUE_TIME] =
		"microseconds since midnight; can be negative or exceed a day",
	[VALUE_DATETIME] = "date and time without a time zone, or infinity",
	[VALUE_TIMESTAMP] = "point in time in UTC, or infinity",
	[VALUE_INTERVAL] = "months, days and microseconds",
	[VALUE_UUID] = "16-byte UUID",
	[VALUE_JSON] = "JSON document",
	[VALUE_ENUM] = "enum label",
	[VALUE_BIT] = "bit string",
	[VALUE_NATIVE] = "type specific to one database, in text form",
};

static const char head[] =
	"# Type mapping\n\n"
	"Synod gives each replicated column one logical type. "
	"This page lists the column types that can\n"
	"hold it in each database. "
	"MySQL uses the `mariadb` rows, with\n"
	"[a few differences](../connectors/mysql.md#types). "
	"`synodctl connection types` prints the same data.\n\n"
	"- **lossless**: every value is replicated unchanged.\n"
	"- **condition**: values that meet the condition are replicated unchanged. "
	"Any other value becomes\n"
	"  a dead letter that names the column. "
	"Synod never alters a value to make it fit.\n"
	"- **refused**, or not listed: `synodctl config plan` rejects the column.\n\n"
	"The plan also rejects a column that would round, pad or truncate values, "
	"such as `timestamp(0)`\n"
	"for a `timestamp(6)` source, "
	"unless you set `lossy: allow` on the field, table or sync.\n\n"
	"Columns with identical declarations replicate every value. "
	"That includes values outside the\n"
	"declared type: a MariaDB zero date, text in a SQLite date column, "
	"or 2 in a `tinyint(1)`. "
	"The same\n"
	"kind of database accepts such a value, and any integer column accepts an integer. "
	"Elsewhere it\n"
	"becomes a dead letter, unless an [expression](expressions.md), "
	"which receives it as text,\n"
	"converts it.\n\n"
	"Numbers are compared by value (1.5 equals 1.50), JSON by meaning, "
	"and all other types bit by bit.\n\n"
	"<!-- Generated from connectors/common/types/contract_table.c. "
	"Do not edit. -->\n";

static void print_homes(FILE *out)
{
	fputs("\n## Recommended column types\n\n| Logical type | Values |",
	      out);
	for (int k = NATIVE_NONE + 1; k < NATIVE__N; k++)
		fprintf(out, " %s |", native_kind_name((enum native_kind)k));
	fputs("\n|---|---|", out);
	for (int k = NATIVE_NONE + 1; k < NATIVE__N; k++)
		fputs("---|", out);
	fputc('\n', out);
	for (int type = VALUE_BOOL; type < VALUE__N; type++) {
		fprintf(out, "| `%s` | %s |",
			value_type_name((enum value_type)type), meanings[type]);
		for (int k = NATIVE_NONE + 1; k < NATIVE__N; k++)
			fprintf(out, " %s |",
				contract_home((enum native_kind)k,
					      (enum value_type)type));
		fputc('\n', out);
	}
}

static void print_contract_row(FILE *out, const struct contract_row *r)
{
	char natives[160];

	contract_natives(r, natives, sizeof natives);
	fprintf(out, "| `%s` | %s", value_type_name(r->type), natives);
	fprintf(out, " | %s | %s | %s |\n", contract_verdict_name(r->read),
		contract_verdict_name(r->write),
		r->condition ? r->condition : "");
}

void contract_print(FILE *out)
{
	size_t n;
	const struct contract_row *rows = contract_rows(&n);

	fputs(head, out);
	print_homes(out);
	for (int k = NATIVE_NONE + 1; k < NATIVE__N; k++) {
		fprintf(out, "\n## %s\n\n",
			native_kind_name((enum native_kind)k));
		if (k == NATIVE_SQLITE)
			fputs("Column types are given by affinity. "
			      "`none` is a BLOB or untyped column.\n\n",
			      out);
		fputs("| Logical type | Column types | As a source | As a target | Condition |\n"
		      "|---|---|---|---|---|\n",
		      out);
		for (size_t i = 0; i < n; i++)
			if (rows[i].kind == (enum native_kind)k)
				print_contract_row(out, &rows[i]);
	}
}
