#include "connectors/common/types/contract.h"

#include <stdio.h>
#include <string.h>

#include "connectors/interface/describe.h"

const char *contract_verdict_name(enum contract_verdict verdict)
{
	static const char *const names[] = {"lossless", "condition", "lossy",
					    "refused"};

	return verdict <= CONTRACT_REFUSED ? names[verdict] : NULL;
}

void contract_natives(const struct contract_row *row, char *buf, size_t cap)
{
	size_t len = 0;

	if (row->natives[0] == '*') {
		snprintf(buf, cap, "all others");
		return;
	}
	for (const char *at = row->natives; *at && len + 3 < cap; at++) {
		if (*at == '|') {
			buf[len++] = ',';
			buf[len++] = ' ';
		} else if (*at != '*') {
			buf[len++] = *at;
		}
	}
	buf[len] = '\0';
}

const struct contract_row *contract_find(const struct native *native,
					 enum value_type type)
{
	size_t n;
	const struct contract_row *rows = contract_rows(&n);

	for (size_t i = 0; i < n; i++)
		if (rows[i].kind == native->kind && rows[i].type == type &&
		    (rows[i].natives[0] == '*' ||
		     native_is(native, rows[i].natives)))
			return &rows[i];
	return NULL;
}

bool contract_carries(enum native_kind kind, const char *native,
		      enum value_type type)
{
	struct native n = native_parse(kind, native);

	return contract_find(&n, type) != NULL;
}

bool contract_pads(enum native_kind kind, const char *native)
{
	struct native n = native_parse(kind, native);

	return kind == NATIVE_POSTGRES && native_is(&n, "character");
}

static bool is_citext(const struct native *n)
{
	static const char name[] = "citext";
	size_t len = strlen(n->base), end = sizeof name - 1;

	return n->kind == NATIVE_POSTGRES && len >= end &&
	       strcmp(n->base + len - end, name) == 0;
}

void contract_collation(enum native_kind kind, const char *native, char *buf,
			size_t cap)
{
	struct native n = native_parse(kind, native);
	const char *why;
	struct limit l;

	buf[0] = '\0';
	if (kind == NATIVE_MARIADB && n.collation[0] &&
	    native_is(&n, "char|varchar|tinytext|text|mediumtext|longtext") &&
	    limit_of(&n, VALUE_TEXT, true, &l, &why) && l.folds)
		snprintf(buf, cap, "%s", n.collation);
	if (is_citext(&n))
		snprintf(buf, cap, "citext");
}

/* Names that people give to types of SQLite, which knows none of them. The
 * first that is a part of the declaration counts. */
int contract_meant(const struct connector_column *c,
		   struct connector_column *out, struct err *e)
{
	static const struct {
		const char *part;
		enum value_type type;
	} names[] = {
		{"timestamptz", VALUE_TIMESTAMP},
		{"with time zone", VALUE_TIMESTAMP},
		{"datetime", VALUE_DATETIME},
		{"timestamp", VALUE_DATETIME},
		{"date", VALUE_DATE},
		{"time", VALUE_TIME},
		{"uuid", VALUE_UUID},
		{"guid", VALUE_UUID},
		{"json", VALUE_JSON},
		{"num", VALUE_DECIMAL},
		{"dec", VALUE_DECIMAL},
		{"money", VALUE_DECIMAL},
		{"currency", VALUE_DECIMAL},
	};

	*out = *c;
	if (!c->native || strncmp(c->native, "sqlite:", strlen("sqlite:")) != 0)
		return 0;
	for (size_t i = 0; c->declared && i < sizeof names / sizeof names[0];
	     i++) {
		if (!strcasestr(c->declared, names[i].part))
			continue;
		out->type = names[i].type;
		out->native = c->declared;
		return 0;
	}
	if (strcmp(c->native, "sqlite:numeric") != 0)
		return 0;
	return err_set(
		e, ERR_INVALID,
		"column %.64s: a SQLite column of type %.64s can hold both numbers and text; "
		"create the target table yourself with the type that matches its values",
		c->name, c->declared ? c->declared : "NUMERIC");
}

/* -- one column ------------------------------------------------------------ */
static const char *refuse_sqlite(const struct native *column,
				 enum value_type type)
{
	bool is_number = strcmp(column->base, "integer") == 0 ||
			 strcmp(column->base, "real") == 0 ||
			 strcmp(column->base, "numeric") == 0;

	switch (type) {
	case VALUE_F32:
	case VALUE_F64:
		return "only a REAL column stores floating-point numbers unchanged";
	case VALUE_BOOL:
	case VALUE_INT64:
		return "only a column with INTEGER affinity stores integers unchanged";
	case VALUE_BYTES:
		return "binary data needs a BLOB column";
	case VALUE_DECIMAL:
		return "SQLite converts decimals to binary floating point";
	default:
		return is_number
			       ? "SQLite converts text that looks like a number to a number"
			       : "no column of this type can store it";
	}
}

/* Types that one kind of system knows. Columns of texts carry those of the
 * others; columns of SQLite that hold anything know their own only. */
static const char *refuse_native(const struct native *column,
				 const char *native)
{
	static const char own[] = "sqlite:";
	bool is_sqlite = native && strncmp(native, own, sizeof own - 1) == 0;
	bool is_same = native && strcmp(column->text, native) == 0;

	/* MariaDB and MySQL have other collations for the same labels. */
	if (native && column->kind == NATIVE_MARIADB && column->labels)
		is_same |= strncmp(column->text, native,
				   (size_t)(column->labels - column->text) +
					   column->labels_len + 1) == 0;
	if (is_same)
		return NULL;
	if (is_sqlite)
		return "a dynamically typed column can be replicated only to a column with the same affinity";
	if (column->kind == NATIVE_SQLITE
		    ? native_is(column, "text|none")
		    : native_is(column, "text|character varying|char|varchar|"
					"tinytext|mediumtext|longtext"))
		return NULL;
	return "it is a different database-specific type";
}

const char *contract_refuses(enum native_kind kind,
			     const struct connector_column *column,
			     enum value_type type, const char *native)
{
	struct native n = native_parse(kind, column->native);
	const struct contract_row *row = contract_find(&n, type);
	struct limit limit;
	const char *why = NULL;

	if (column->is_generated)
		return "the column is generated and cannot be written";
	if (type == VALUE_NATIVE)
		return refuse_native(&n, native);
	if (!row)
		return kind == NATIVE_SQLITE ? refuse_sqlite(&n, type)
					     : "it does not support this type";
	if (row->write == CONTRACT_REFUSED)
		return row->condition;
	return limit_of(&n, type, column->is_key, &limit, &why) ? NULL : why;
}

/* -- two columns ----------------------------------------------------------- */
static void set_answer(struct contract_answer *out,
		       enum contract_verdict verdict, const char *reason)
{
	out->verdict = verdict;
	snprintf(out->reason, sizeof out->reason, "%s", reason);
}

static void judge_limits(const struct contract_pair *p,
			 const struct native natives[2],
			 struct contract_answer *out)
{
	static const enum contract_verdict verdicts[] = {
		[LIMIT_FITS] = CONTRACT_LOSSLESS,
		[LIMIT_RARE] = CONTRACT_CONDITION,
		[LIMIT_SOME] = CONTRACT_CONDITION,
		[LIMIT_CHANGES] = CONTRACT_LOSSY,
		[LIMIT_NEVER] = CONTRACT_REFUSED,
	};
	struct limit from, into;
	const char *why = NULL;

	if (!limit_of(&natives[0], p->type, p->is_key, &from, &why) ||
	    !limit_of(&natives[1], p->type, p->is_key, &into, &why)) {
		set_answer(out, CONTRACT_REFUSED, why);
		return;
	}
	enum limit_fit fit =
		limit_compare(&from, &into, out->reason, sizeof out->reason);
	out->verdict = verdicts[fit];
	out->is_rare = fit == LIMIT_RARE;
}

/* A system reads texts of its own types as people write them: what another one
 * has stored as a text may be rounded, cut or sorted on its way in. */
static void judge_native(const struct native natives[2],
			 struct contract_answer *out)
{
	/* Of these, all that is read is kept. */
	static const char kept[] =
		"inet|cidr|macaddr|macaddr8|int4range|int8range|smallint[]|"
		"integer[]|bigint[]|text[]|boolean[]|uuid[]|inet4|inet6|set";
	bool is_text =
		natives[1].kind == NATIVE_SQLITE || is_citext(&natives[1]) ||
		native_is(&natives[1], "text|character varying|char|varchar|"
				       "tinytext|mediumtext|longtext");

	if (is_text || strcmp(natives[0].text, natives[1].text) == 0)
		return;
	if (native_is(&natives[1], kept))
		set_answer(out, CONTRACT_CONDITION,
			   "it accepts only text that is valid for its type");
	else
		set_answer(
			out, CONTRACT_LOSSY,
			"it may round, truncate or reorder text when it parses it as its type");
}

/* PostgreSQL writes over the row that it takes for the same. MariaDB is asked
 * to look twice, so there the second one is refused. */
static void judge_key(const struct contract_pair *p,
		      struct contract_answer *out)
{
	char from[64], into[64];

	contract_collation(p->from.kind, p->from.column->native, from,
			   sizeof from);
	contract_collation(p->into.kind, p->into.column->native, into,
			   sizeof into);
	if (p->into.kind == NATIVE_POSTGRES && into[0] &&
	    strcmp(from, into) != 0)
		set_answer(
			out, CONTRACT_REFUSED,
			"keys that differ only in case are equal there, so one of two such rows would be lost");
}

void contract_judge(const struct contract_pair *p, struct contract_answer *out)
{
	const struct connector_column *columns[] = {p->from.column,
						    p->into.column};
	struct native natives[] = {
		native_parse(p->from.kind, columns[0]->native),
		native_parse(p->into.kind, columns[1]->native)};
	const char *why =
		contract_refuses(p->into.kind, columns[1], p->type, p->native);

	*out = (struct contract_answer){.verdict = CONTRACT_LOSSLESS};
	/* What a column gives goes into any other one like it. */
	if (!why && natives[0].kind == natives[1].kind &&
	    strcmp(natives[0].text, natives[1].text) == 0)
		return;
	/* A system without a dialect has the logical types, and no limits that
	 * could be compared. */
	if (!why && p->from.kind == NATIVE_NONE && p->type != VALUE_NATIVE)
		return;
	if (!why && p->type != VALUE_NATIVE &&
	    !contract_find(&natives[0], p->type))
		why = "the other side does not support this type";
	if (why)
		set_answer(out, CONTRACT_REFUSED, why);
	else
		judge_limits(p, natives, out);
	if (p->type == VALUE_NATIVE && out->verdict < CONTRACT_LOSSY)
		judge_native(natives, out);
	if (p->is_key && out->verdict < CONTRACT_REFUSED)
		judge_key(p, out);
}
