#include "connectors/mysql/filter.h"

#include <string.h>

#include "connectors/mysql/types.h"
#include "proto/definition.pb-c.h"

static bool is_native(const struct my_schema_column *c, const char *name)
{
	return strncmp(c->native, name, strlen(name)) == 0;
}

static bool is_text(const struct sql_operand *o)
{
	return o->value->type == VALUE_TEXT || o->value->type == VALUE_ENUM;
}

static bool is_ascii(struct bytes text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.data[i] >= 0x80)
			return false;
	return true;
}

/* The server reads a small number as a recent year, compares a FLOAT as a
 * DOUBLE, and orders UUIDs by their segments. An ASCII column can hold any
 * bytes, which no conversion keeps. */
static bool is_comparable(const struct my_schema_column *c,
			  const struct sql_operand *o)
{
	if (!c || c->type != o->value->type)
		return false;
	switch (c->type) {
	case VALUE_INT64:
	case VALUE_UINT64:
		return !is_native(c, "year") && !is_native(c, "bit");
	case VALUE_DECIMAL:
	case VALUE_F64:
	case VALUE_DATE:
	case VALUE_TIME:
	case VALUE_DATETIME:
	case VALUE_TIMESTAMP:
		return true;
	case VALUE_BOOL:
	case VALUE_UUID:
	case VALUE_BYTES:
		return o->is_equality;
	case VALUE_TEXT:
	case VALUE_ENUM:
		return c->charset[0] && c->collation[0] &&
		       (strcmp(c->charset, "ascii") != 0 ||
			(o->is_equality && is_ascii(o->value->bytes)));
	default:
		return false;
	}
}

static void add_is_null(const void *ctx, uint32_t field, bool is_negated,
			struct sql *sql)
{
	const struct fetch *f = ctx;

	my_sql_add(sql, "{%s} IS %sNULL", f->table->side->columns[field],
		   is_negated ? "NOT " : "");
}

/* A collation has another order, and may take different texts for equal. */
static bool add_column(const void *ctx, const struct sql_operand *o,
		       struct sql *sql)
{
	const struct fetch *f = ctx;
	const char *name = f->table->side->columns[o->field];

	if (is_text(o) && !o->is_equality)
		my_sql_add(sql, "CAST(CONVERT({%s} USING utf8mb4) AS BINARY)",
			   name);
	else if (o->value->type == VALUE_BOOL)
		my_sql_add(sql, "({%s} <> 0)", name);
	else
		my_sql_name(sql, name);
	return is_comparable(f->columns[o->field], o);
}

/* Without the conversion, a character that the column's set lacks would fail
 * the statement. */
static bool add_literal(const void *ctx, const struct sql_operand *o,
			struct sql *sql)
{
	const struct fetch *f = ctx;
	const struct my_schema_column *c = f->columns[o->field];
	const struct value *v = o->value;

	if (!is_comparable(c, o))
		return false;
	if (!is_text(o))
		return my_types_literal(sql, c->native, v, NULL) == 0;
	const char *text = v->bytes.len ? (const char *)v->bytes.data : "";

	if (!o->is_equality) {
		my_sql_bytes(sql, text, v->bytes.len);
		return true;
	}
	sql_add(sql, "CONVERT(");
	my_sql_literal(sql, text, v->bytes.len);
	my_sql_add(sql, " USING {%s}) COLLATE {%s}", c->charset, c->collation);
	return true;
}

void my_filter_add(const struct fetch *f, bool is_key_only, struct sql *sql)
{
	const struct sql_filter filter = {.side = f->table->side,
					  .ctx = f,
					  .is_null = add_is_null,
					  .column = add_column,
					  .literal = add_literal};

	sql_filter_add(&filter, is_key_only, sql);
}
