/* Picks the types for a PostgreSQL, MySQL or MariaDB source. Such a server
 * enforces its types, so only a few values can rule out the best match. */
#include <float.h>
#include <stdlib.h>
#include <string.h>

#include "connectors/common/types/contract.h"
#include "connectors/interface/connector.h"
#include "node/ctl/replicate/choice.h"

/* SQLite compares numbers as such only if they have at most 15 digits. */
static void prefer_sqlite_number(struct chooser *k, struct column_choice *c,
				 const struct native *n)
{
	const bool is_postgres = n->kind == NATIVE_POSTGRES;

	if (c->source->is_key ||
	    (!is_postgres && n->first > 0 && n->first <= DBL_DIG))
		return;
	c->preferred =
		n->first > 0 ? REPLICATE_TEXT(k->r, "NUMERIC(%d,%d)", n->first,
					      n->second < 0 ? 0 : n->second)
			     : "NUMERIC";
	c->unfit = REPLICATE_TEXT(
		k->r,
		"abs(%s) >= 1e15 OR length(trim(BOTH '0' FROM replace(concat(abs(%s)), '.', ''))) > %d",
		c->name, c->name, DBL_DIG);
}

static void prefer_from_postgres(struct chooser *k, struct column_choice *c)
{
	const bool is_to_mysql = k->into->kind == NATIVE_MARIADB;
	const char *condition = NULL;

	if (c->meant == VALUE_F32 || c->meant == VALUE_F64)
		condition =
			is_to_mysql
				? "::text IN ('NaN', 'Infinity', '-Infinity', '-0')"
				: "::text IN ('NaN', '-0')";
	else if (is_to_mysql && c->meant == VALUE_DECIMAL)
		condition =
			strstr(c->rule.type, "(65,30)")
				? "::text !~ '^-?[0-9]{1,35}([.][0-9]{1,30}0*)?$'"
				: " = 'NaN'";
	else if (is_to_mysql &&
		 (c->meant == VALUE_DATE || c->meant == VALUE_DATETIME ||
		  c->meant == VALUE_TIMESTAMP))
		condition =
			" NOT BETWEEN '0001-01-01' AND '9999-12-31 23:59:59.999999'";
	if (condition)
		c->unfit = REPLICATE_TEXT(k->r, "%s%s", c->name, condition);
}

static void prefer_from_mysql(struct chooser *k, struct column_choice *c,
			      const struct native *n)
{
	const bool is_to_postgres = k->into->kind == NATIVE_POSTGRES;
	const char *name = c->name, *preset = c->source->preset;
	const int digits = n->first < 0 ? 0 : n->first;
	struct replicate *r = k->r;

	if (c->meant == VALUE_UINT64 &&
	    (!preset || strtoull(preset, NULL, 10) <= INT64_MAX)) {
		c->preferred = choice_home_type(k, VALUE_INT64);
		c->unfit = REPLICATE_TEXT(r, "%s > 9223372036854775807", name);
	} else if (is_to_postgres && c->meant == VALUE_BOOL &&
		   !c->source->is_counted &&
		   (!preset || !strpbrk(preset, "-23456789"))) {
		c->preferred = "boolean";
		c->unfit = REPLICATE_TEXT(r, "%s NOT IN (0, 1)", name);
	} else if (is_to_postgres && c->meant == VALUE_TIME) {
		c->preferred = REPLICATE_TEXT(r, "time(%d)", digits);
		c->unfit = REPLICATE_TEXT(
			r, "CAST(%s AS CHAR) LIKE '-%%' OR hour(%s) > 23", name,
			name);
	} else if (c->meant == VALUE_UUID && c->source->type == VALUE_TEXT) {
		c->preferred = "uuid";
		c->unfit = REPLICATE_TEXT(r, "%s NOT REGEXP '^[0-9a-f]{32}$'",
					  name);
	} else if (native_is(n, "date|datetime")) {
		if (c->meant == VALUE_TIMESTAMP)
			c->rule.type =
				REPLICATE_TEXT(r, "timestamptz(%d)", digits);
		c->unfit = REPLICATE_TEXT(
			r,
			"(year(%s) = 0 OR day(%s) NOT BETWEEN 1 AND coalesce(day(last_day(%s)), 0)) "
			"AND CAST(%s AS CHAR) REGEXP '[1-9]'",
			name, name, name, name);
	}
}

void choice_server_prefer(struct chooser *k, struct column_choice *c)
{
	const struct native n = native_parse(k->from->kind, c->source->native);

	if (c->meant == VALUE_DECIMAL && k->into->kind == NATIVE_SQLITE)
		prefer_sqlite_number(k, c, &n);
	else if (n.kind == NATIVE_POSTGRES)
		prefer_from_postgres(k, c);
	else if (n.kind == NATIVE_MARIADB)
		prefer_from_mysql(k, c, &n);
}

void choice_server_pick(struct chooser *k, struct column_choice *c)
{
	const struct type_survey *s = &c->values;
	struct column_rule *u = &c->rule;
	const bool is_general =
		c->meant == VALUE_UINT64 || c->meant == VALUE_BOOL ||
		c->meant == VALUE_TIME || c->meant == VALUE_UUID;

	if (s->counts[CELL_NUL]) {
		u->type = choice_home_type(k, VALUE_BYTES);
	} else if (s->counts[CELL_UNFIT] || (s->counts[CELL_ZERO_DATE] &&
					     !choice_takes_zero_dates(k, c))) {
		u->type =
			is_general ? u->type : choice_home_type(k, VALUE_TEXT);
		u->count = (json_int_t)s->counts[s->counts[CELL_UNFIT]
							 ? CELL_UNFIT
							 : CELL_ZERO_DATE];
		u->note = REPLICATE_TEXT(
			k->r, "%s, because %s cannot hold some values",
			choice_describe_type(k, u->type),
			c->preferred ? c->preferred
				     : value_type_name(c->meant));
	} else if (c->preferred) {
		u->type = c->preferred;
		u->note = REPLICATE_TEXT(k->r,
					 "%.*s, which holds all current values",
					 (int)strcspn(u->type, "("), u->type);
	}
}
