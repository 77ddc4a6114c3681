/* Picks the types for a SQLite source, where a column can hold any value. */
#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/declared_types.h"
#include "node/ctl/replicate/choice.h"

enum { MYSQL_DIGITS = 65, MYSQL_SCALE = 30 };

#define CELLS_MOMENTS                                                      \
	(CELLS(ZERO_DATE) | CELLS(DATE) | CELLS(DATETIME) | CELLS(ZONED) | \
	 CELLS(NANOS) | CELLS(MILLIS))

bool choice_sqlite_holds(const struct chooser *k, const struct column_choice *c,
			 enum value_type type)
{
	const struct type_survey *s = &c->values;
	const unsigned numbers = CELLS_INTEGERS | CELLS(REAL);
	/* A rule must not make two unique values equal. */
	const unsigned lossy =
		(c->is_unique ? CELLS(NANOS) : 0) |
		(choice_takes_zero_dates(k, c) ? 0 : CELLS(ZERO_DATE));
	const bool is_postgres = k->into->kind == NATIVE_POSTGRES;
	const unsigned held[VALUE__N] = {
		[VALUE_BOOL] = CELLS(FLAG) | CELLS(TRUTH),
		[VALUE_INT64] =
			CELLS_INTEGERS | (c->parent ? CELLS(DIGITS) : 0),
		[VALUE_DECIMAL] = numbers,
		[VALUE_F64] = CELLS(REAL) | (is_postgres ? CELLS(UNFIT) : 0),
		[VALUE_DATE] = CELLS(DATE) | CELLS(ZERO_DATE),
		[VALUE_TIME] = CELLS(TIME),
		[VALUE_DATETIME] = CELLS_MOMENTS,
		[VALUE_TIMESTAMP] = CELLS_MOMENTS,
		[VALUE_UUID] = CELLS(UUID) | CELLS(HEX_UUID),
		[VALUE_JSON] = s->has_non_json ? 0 : numbers | CELLS_TEXTS,
		[VALUE_TEXT] = numbers | CELLS(UNFIT) |
			       (CELLS_TEXTS & ~(is_postgres ? CELLS(NUL) : 0)),
		[VALUE_BYTES] = ~0U};
	unsigned kinds = s->kinds;

	/* Among timestamps, an integer is a Unix time. */
	if ((type == VALUE_DATETIME || type == VALUE_TIMESTAMP) &&
	    (kinds & CELLS_MOMENTS))
		kinds &= ~(CELLS(FLAG) | CELLS(SECONDS));
	if (type == VALUE_DECIMAL && !is_postgres &&
	    (s->scale_max > MYSQL_SCALE ||
	     s->whole_max > MYSQL_DIGITS - MYSQL_SCALE))
		return false;
	return !(kinds & ~held[type]) &&
	       (type == VALUE_TEXT || type == VALUE_BYTES || !(kinds & lossy));
}

static enum value_type pick_sqlite_type(const struct chooser *k,
					const struct column_choice *c)
{
	static const enum value_type general[] = {VALUE_INT64, VALUE_F64,
						  VALUE_DECIMAL, VALUE_TEXT};
	const enum value_type meant = c->meant;
	/* A decimal of SQLite cannot be a key. */
	const bool is_whole_key = meant == VALUE_DECIMAL && c->source->is_key &&
				  choice_sqlite_holds(k, c, VALUE_INT64);

	if (!meant && !c->values.kinds)
		return VALUE_TEXT;
	if (meant && !is_whole_key && choice_sqlite_holds(k, c, meant))
		return meant;
	if (meant == VALUE_DATE && choice_sqlite_holds(k, c, VALUE_DATETIME))
		return VALUE_DATETIME;
	for (size_t i = 0; i < N_OF(general); i++)
		if (choice_sqlite_holds(k, c, general[i]))
			return general[i];
	return VALUE_BYTES;
}

/* SQLite does not enforce the declared digits. */
static const char *size_decimal(struct chooser *k,
				const struct column_choice *c)
{
	const struct native n =
		native_parse(NATIVE_SQLITE, declared_type(c->source));
	const int scale = n.second < 0 ? 0 : n.second;

	if (k->into->kind == NATIVE_MARIADB && c->meant == VALUE_DECIMAL &&
	    n.first > 0 && n.first <= MYSQL_DIGITS && scale <= MYSQL_SCALE &&
	    c->values.scale_max <= scale &&
	    c->values.whole_max <= n.first - scale + (n.first == scale))
		return REPLICATE_TEXT(k->r, "decimal(%d,%d)", n.first, scale);
	return choice_home_type(k, VALUE_DECIMAL);
}

void choice_sqlite_pick(struct chooser *k, struct column_choice *c)
{
	enum value_type type = pick_sqlite_type(k, c);
	const char *declared = declared_type(c->source);
	struct column_rule *u = &c->rule;

	if (type == VALUE_DATETIME && c->values.has_offset)
		type = VALUE_TIMESTAMP;
	u->type = type == VALUE_DECIMAL                ? size_decimal(k, c)
		  : type == VALUE_JSON && k->is_django ? "jsonb"
		  : type == VALUE_UUID && k->into->kind == NATIVE_MARIADB
			  ? "char(36) character set ascii"
			  : choice_home_type(k, type);
	u->is_retyped = type != c->meant && c->meant;
	if (type == VALUE_TIMESTAMP && c->values.has_offset) {
		u->note = "offsets are converted to UTC";
		u->count = (json_int_t)c->values.counts[CELL_ZONED];
	} else if (type != c->meant && c->values.kinds) {
		u->note = REPLICATE_TEXT(
			k->r, "%s, because of the values in %s%s",
			choice_describe_type(k, u->type),
			declared[0] ? "a column declared as "
				    : "a column without a type",
			declared);
	} else if (k->is_django && c->source->type == VALUE_TEXT &&
		   type != VALUE_TEXT) {
		u->note =
			REPLICATE_TEXT(k->r, "%s, as Django expects", u->type);
	}
}
