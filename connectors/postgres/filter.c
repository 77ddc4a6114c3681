#include "connectors/postgres/filter.h"

#include <string.h>

#include "connectors/common/value/text.h"
#include "connectors/postgres/sql.h"
#include "proto/definition.pb-c.h"

/* The columns whose values the server orders as Synod does, or as bytes. */
static const struct {
	enum value_type type;
	const char *native; /* how it begins */
	const char *cast;   /* of the literal */
} comparable[] = {
	{VALUE_BOOL, "boolean", "boolean"},
	{VALUE_INT64, "smallint", "bigint"},
	{VALUE_INT64, "integer", "bigint"},
	{VALUE_INT64, "bigint", "bigint"},
	{VALUE_DECIMAL, "numeric", "numeric"},
	{VALUE_F32, "real", "real"},
	{VALUE_F64, "double precision", "double precision"},
	{VALUE_DATE, "date", "date"},
	{VALUE_TIME, "time", "time"},
	{VALUE_DATETIME, "timestamp", "timestamp"},
	{VALUE_TIMESTAMP, "timestamp", "timestamptz"},
	{VALUE_UUID, "uuid", "uuid"},
	{VALUE_BYTES, "bytea", "bytea"},
	{VALUE_ENUM, "", "text"},
	{VALUE_TEXT, "text", "text"},
	{VALUE_TEXT, "character varying", "text"},
	{VALUE_TEXT, "character", "bpchar"},
};

/* NULL: the column is not comparable. The padding of character(n) counts for
 * Synod and not for the server, so only an equality may be left to that. */
static const char *cast_of(const struct fetch *f, const struct sql_operand *o)
{
	const struct schema_column *c =
		pg_schema_find(f->schema, f->table->side->columns[o->field]);

	if (!c || c->type != o->value->type)
		return NULL;
	for (size_t i = 0; i < sizeof comparable / sizeof *comparable; i++) {
		const char *cast = comparable[i].cast;

		if (comparable[i].type == c->type &&
		    strncmp(c->native, comparable[i].native,
			    strlen(comparable[i].native)) == 0)
			return o->is_equality || strcmp(cast, "bpchar") != 0
				       ? cast
				       : NULL;
	}
	return NULL;
}

/* A collation has another order, and may take different texts for equal. */
static bool needs_bytes(const struct sql_operand *o)
{
	return !o->is_equality &&
	       (o->value->type == VALUE_TEXT || o->value->type == VALUE_ENUM);
}

/* IS NOT NULL would be false for a composite value with a NULL in it. */
static void add_is_null(const void *ctx, uint32_t field, bool is_negated,
			struct sql *sql)
{
	const struct fetch *f = ctx;

	pg_sql_add(sql, "r.{%s} is %s", f->table->side->columns[field],
		   is_negated ? "distinct from null" : "null");
}

static bool add_column(const void *ctx, const struct sql_operand *o,
		       struct sql *sql)
{
	const struct fetch *f = ctx;
	const char *name = f->table->side->columns[o->field];

	if (needs_bytes(o))
		pg_sql_add(sql, "convert_to(r.{%s}::text, 'UTF8')", name);
	else
		pg_sql_add(sql, "r.{%s}%s", name,
			   o->value->type == VALUE_ENUM ? "::text" : "");
	return cast_of(f, o) != NULL;
}

static bool add_literal(const void *ctx, const struct sql_operand *o,
			struct sql *sql)
{
	const char *cast = cast_of(ctx, o);
	struct value_buf text = {0};
	const bool is_text = cast &&
			     value_to_text(o->value, &text, NULL) == 0 &&
			     !(text.len && memchr(text.data, 0, text.len));

	value_buf_put(&text, "", 1);
	if (is_text && needs_bytes(o))
		pg_sql_add(sql, "convert_to({'%s'}, 'UTF8')",
			   (const char *)text.data);
	else if (is_text)
		pg_sql_add(sql, "{'%s'}::%s", (const char *)text.data, cast);
	value_buf_free(&text);
	return is_text;
}

void pg_filter_add(const struct fetch *f, bool is_key_only, struct sql *sql)
{
	const struct sql_filter filter = {.side = f->table->side,
					  .ctx = f,
					  .is_null = add_is_null,
					  .column = add_column,
					  .literal = add_literal};

	sql_filter_add(&filter, is_key_only, sql);
}
