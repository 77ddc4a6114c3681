#include "connectors/common/schema/column_type.h"

#include <stdlib.h>
#include <string.h>

#include "connectors/common/schema/syntax.h"
#include "connectors/common/value/sql_token.h"

static const char *const family_names[FAMILY__N] = {
	[FAMILY_BOOLEAN] = "bool boolean",
	[FAMILY_INTEGER] = "tinyint smallint mediumint int integer bigint year",
	[FAMILY_DECIMAL] = "numeric decimal",
	[FAMILY_FLOAT] = "real float double",
	[FAMILY_TEXT] =
		"char character varchar citext string tinytext text mediumtext longtext",
	[FAMILY_ENUM] = "enum",
	[FAMILY_JSON] = "json jsonb",
	[FAMILY_UUID] = "uuid guid",
	[FAMILY_BINARY] =
		"bytea binary varbinary tinyblob blob mediumblob longblob",
	[FAMILY_BIT] = "bit",
	[FAMILY_DATE] = "date",
	[FAMILY_TIME] = "time",
	[FAMILY_TIMESTAMP] = "datetime timestamp timestamptz",
	[FAMILY_INTERVAL] = "interval",
};

bool column_type_is(const struct column_type *type, const char *names)
{
	const struct token t = token_read(type->definition);

	return token_is_one(&t, names);
}

static void read_size(struct column_type *type)
{
	const char *at = syntax_find(type->definition, "(");
	const char *generated = syntax_find(type->definition, "generated");
	char *end = NULL;

	/* Later parentheses belong to a default, a check or an expression. */
	if (!at || (generated && generated < at) ||
	    (type->dialect == NATIVE_MARIADB &&
	     memchr(type->definition, ' ', (size_t)(at - type->definition))))
		return;
	const long size = strtol(at + 1, &end, 10);

	if (end == at + 1 || size < 0 || size > INT32_MAX)
		return;
	type->size = (int)size;
	type->scale = *end == ',' ? (int)strtol(end + 1, NULL, 10) : 0;
}

/* SQLite accepts any name as a type, and enforces no length. */
static void refine_sqlite(struct column_type *type)
{
	const char *collation = syntax_after(type->definition, "collate");
	const char *affinity = native_affinity(type->definition);

	if (type->family == FAMILY_OTHER && strcmp(affinity, "integer") == 0)
		type->family = FAMILY_INTEGER;
	else if (type->family == FAMILY_OTHER && strcmp(affinity, "text") == 0)
		type->family = FAMILY_TEXT;
	else if (type->family == FAMILY_OTHER && strcmp(affinity, "real") == 0)
		type->family = FAMILY_FLOAT;
	type->is_loose = collation != NULL;
	type->is_padded = type->is_instant = false;
}

static void refine_mariadb(struct column_type *type, const char *table_options)
{
	const char *collation = syntax_after(type->definition, "collate");

	if (!collation && !syntax_find(type->definition, "character set"))
		collation = syntax_after(table_options, "collate =");
	const struct token name = token_read(collation ? collation : "");

	if (syntax_skip(type->definition, "tinyint ( 1 )"))
		type->family = FAMILY_BOOLEAN;
	if (syntax_find(type->definition, "check ( json_valid"))
		type->family = FAMILY_JSON;
	type->is_loose = type->family == FAMILY_TEXT &&
			 !memmem(name.at, name.len, "_bin", strlen("_bin"));
	type->is_instant = column_type_is(type, "timestamp");
}

static void refine_postgres(struct column_type *type)
{
	const char *generated = syntax_find(type->definition, "generated");
	const char *bracket = syntax_find(type->definition, "[");

	if (bracket && (!generated || bracket < generated))
		type->family = FAMILY_OTHER;
	else if (syntax_find(type->definition, "citext"))
		type->family = FAMILY_TEXT;
	type->is_loose = type->family == FAMILY_TEXT &&
			 syntax_find(type->definition, "citext");
	type->is_padded &= !syntax_find(type->definition, "varying");
	type->is_instant = column_type_is(type, "timestamptz") ||
			   syntax_find(type->definition, "with time zone");
	if (type->family == FAMILY_TIME && type->is_instant)
		type->family = FAMILY_OTHER;
}

static struct column_type parse_type(enum native_kind dialect,
				     const char *definition,
				     const char *table_options)
{
	struct column_type type = {.dialect = dialect,
				   .definition = definition,
				   .size = -1,
				   .scale = -1};

	for (int i = FAMILY_OTHER + 1; i < FAMILY__N; i++)
		if (column_type_is(&type, family_names[i]))
			type.family = (enum type_family)i;
	read_size(&type);
	type.is_padded = column_type_is(&type, "char character binary");
	if (dialect == NATIVE_SQLITE)
		refine_sqlite(&type);
	else if (dialect == NATIVE_MARIADB)
		refine_mariadb(&type, table_options);
	else
		refine_postgres(&type);
	type.is_large = type.size < 0 && (type.family == FAMILY_TEXT ||
					  type.family == FAMILY_BINARY ||
					  type.family == FAMILY_JSON);
	return type;
}

struct column_type column_type_of(enum native_kind dialect,
				  struct object_span table, const char *name)
{
	const struct schema_object *column = schema_find_column(table, name);
	const struct schema_object *options =
		schema_find(table, OBJECT_TABLE, NULL);

	return parse_type(
		dialect, column && column->definition ? column->definition : "",
		options && options->definition ? options->definition : "");
}

struct column_type column_type_in(const struct schema_model *m,
				  const char *table, const char *name)
{
	enum { DOMAIN_DEPTH_MAX = 8 };
	const struct object_span span = schema_span(m, table);
	const struct schema_object *o = schema_find_column(span, name);
	struct column_type type = column_type_of(m->dialect, span, name);

	for (int i = 0; i < DOMAIN_DEPTH_MAX && o && o->uses.n &&
			!syntax_find(type.definition, "[");
	     i++) {
		const struct object_span others = schema_span(m, "");

		if (schema_find(others, OBJECT_ENUM, o->uses.names[0]))
			type.family = FAMILY_ENUM;
		o = schema_find(others, OBJECT_DOMAIN, o->uses.names[0]);
		if (o)
			type = parse_type(m->dialect, o->definition, "");
	}
	return type;
}
