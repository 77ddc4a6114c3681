#include "node/task/reconcile/repair/restore_advice.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/phrase.h"
#include "connectors/interface/connector.h"
#include "proto/definition.pb-c.h"

enum { ADVICE_SQL_MAX = 320, ADVICE_VALUE_MAX = 128 };

/* False here and below: it needs escaping, or does not fit. */
static bool add_advice_name(char *sql, const struct compare_side *side,
			    const char *name)
{
	const enum native_kind kind = side->connector->kind;
	const char quote =
		kind == NATIVE_POSTGRES || kind == NATIVE_SQLITE ? '"' : '`';
	/* Only a table's name has a schema, and not in SQLite. */
	const bool has_schema =
		name == side->table->side->table && kind != NATIVE_SQLITE;

	phrase_add(sql, ADVICE_SQL_MAX, "%c", quote);
	for (const char *c = name; *c; c++)
		if (*c == '.' && has_schema)
			phrase_add(sql, ADVICE_SQL_MAX, "%c.%c", quote, quote);
		else if (isalnum((unsigned char)*c) || *c == '_')
			phrase_add(sql, ADVICE_SQL_MAX, "%c", *c);
		else
			return false;
	return phrase_add(sql, ADVICE_SQL_MAX, "%c", quote);
}

static bool add_advice_value(char *sql, const struct value *v)
{
	char text[ADVICE_VALUE_MAX];

	if (v->state != VALUE_SET)
		return false;
	if (v->type == VALUE_INT64 || v->type == VALUE_UINT64)
		return phrase_add(sql, ADVICE_SQL_MAX, " = %s",
				  value_print(v, text, sizeof text));
	if (v->type != VALUE_TEXT)
		return false;
	for (size_t i = 0; i < v->bytes.len; i++)
		if (!isalnum(v->bytes.data[i]) &&
		    !(v->bytes.data[i] && strchr(" _-.@/", v->bytes.data[i])))
			return false;
	return phrase_add(sql, ADVICE_SQL_MAX, " = '%.*s'", (int)v->bytes.len,
			  (const char *)v->bytes.data);
}

static bool add_advice_key(char *sql, const struct compare_side *side,
			   struct bytes key, const char *between)
{
	const Synod__Definition__Table *t = side->table->table;
	struct value *values = mem_zero(t->n_fields + 1, sizeof *values);
	const int n = change_key_values(key, values, (uint32_t)t->n_fields);
	bool is_whole = n > 0;

	for (int i = 0; i < n && is_whole; i++)
		is_whole = phrase_add(sql, ADVICE_SQL_MAX, "%s",
				      i ? between : "") &&
			   add_advice_name(sql, side,
					   side->table->side->columns[i]) &&
			   add_advice_value(sql, &values[i]);
	free(values);
	return is_whole;
}

char *restore_advice_key_change(const struct compare_side *side,
				struct bytes now, struct bytes past)
{
	char sql[ADVICE_SQL_MAX] = ": UPDATE ", text[2 * ADVICE_SQL_MAX] = "";
	const bool has_sql =
		add_advice_name(sql, side, side->table->side->table) &&
		phrase_add(sql, sizeof sql, " SET ") &&
		add_advice_key(sql, side, past, ", ") &&
		phrase_add(sql, sizeof sql, " WHERE ") &&
		add_advice_key(sql, side, now, " AND ");

	phrase_add(
		text, sizeof text,
		"the row to delete is still referenced, "
		"and has a unique value that the row to insert needs; "
		"if its key was changed, change it back in the source before a new restore%s",
		has_sql ? sql : "");
	return mem_strdup(text);
}
