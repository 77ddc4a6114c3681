#include "node/console/api/schemas.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/console/api/paging.h"

json_t *schemas_literal(const char *text)
{
	char *copy = mem_strdup(text);

	for (char *at = copy; (at = strchr(at, '\''));)
		*at = '"';
	json_t *value = json_loads(copy, 0, NULL);

	CHECK(value);
	free(copy);
	return value;
}

json_t *schemas_sentence(const char *text)
{
	return json_sprintf("%c%s.", toupper((unsigned char)text[0]), text + 1);
}

/* "dead_letter" is named DeadLetter. Takes the schema. */
static json_t *add_named(json_t *named, const char *words, const char *suffix,
			 json_t *schema)
{
	char name[2 * COMMAND_NAME_MAX];
	size_t len = 0;

	for (const char *at = words; *at && len < COMMAND_NAME_MAX; at++) {
		const int c = (unsigned char)*at;
		const bool is_first =
			at == words || !isalnum((unsigned char)at[-1]);

		if (isalnum(c))
			name[len++] = (char)(is_first ? toupper(c) : c);
	}
	(void)snprintf(name + len, sizeof name - len, "%s", suffix);
	json_object_set_new(named, name, schema);
	return json_pack("{s:s+}", "$ref", "#/components/schemas/", name);
}

static json_t *add_for_route(json_t *named, const struct ctl_command *c,
			     const char *suffix, json_t *schema)
{
	char name[COMMAND_NAME_MAX];

	command_id(c, ' ', name);
	return add_named(named, name, suffix, schema);
}

/* Both take their arguments. OpenAPI 3.0 forbids an empty `required`. */
static json_t *object_of(json_t *properties, json_t *required)
{
	json_t *schema = json_pack("{s:s,s:o}", "type", "object", "properties",
				   properties);

	if (json_array_size(required))
		json_object_set(schema, "required", required);
	json_decref(required);
	return schema;
}

static json_t *array_of(json_t *items)
{
	return json_pack("{s:s,s:o}", "type", "array", "items", items);
}

/* -- requests -------------------------------------------------------------- */
json_t *schemas_of_parameter(const struct params_entry *p)
{
	static const char *const types[PARAMS__N] = {
		"{'type':'string'}",
		"{'type':'integer','format':'int64','minimum':0}",
		"{'type':'boolean'}"};
	json_t *schema = schemas_literal(types[p->type]);
	const struct ctl_flag *f = p->flag;

	if (f && (f->kind == FLAG_DURATION || f->kind == FLAG_AGE ||
		  f->kind == FLAG_DELAY))
		json_object_set_new(schema, "example", json_string("30s"));
	if (f && f->words) {
		json_t *words = json_array();

		for (size_t i = 0; f->words[i]; i++)
			json_array_append_new(words, json_string(f->words[i]));
		json_object_set_new(schema, "enum", words);
	}
	return p->is_list ? array_of(schema) : schema;
}

json_t *schemas_of_request(const struct ctl_command *c, json_t *named,
			   bool *is_required)
{
	struct params all;

	if (!routes_has_body(c))
		return NULL;
	json_t *properties = json_object(), *required = json_array();

	params_list(c, &all);
	for (size_t i = 0; i < all.n; i++) {
		const struct params_entry *p = &all.list[i];

		if (p->is_in_path)
			continue;
		json_t *schema = schemas_of_parameter(p);

		if (p->doc)
			json_object_set_new(schema, "description",
					    schemas_sentence(p->doc));
		json_object_set_new(properties, p->name, schema);
		if (p->is_required)
			json_array_append_new(required, json_string(p->name));
	}
	*is_required = json_array_size(required) > 0;
	const bool is_empty = json_object_size(properties) == 0;
	json_t *schema = object_of(properties, required);

	if (is_empty) {
		json_decref(schema);
		return NULL;
	}
	json_object_set_new(schema, "additionalProperties", json_false());
	return add_for_route(named, c, "Request", schema);
}

/* -- results --------------------------------------------------------------- */
/* Any cell can be null. */
static json_t *schema_of_kind(enum column_kind kind)
{
	static const char *const kinds[] = {
		[COLUMN_TEXT] = "{'type':'string'}",
		[COLUMN_NUMBER] = "{'type':'integer','format':'int64'}",
		[COLUMN_BYTES] = ("{'type':'integer','format':'int64',"
				  "'description':'In bytes.'}"),
		[COLUMN_SECONDS] = ("{'type':'number','format':'double',"
				    "'description':'In seconds.'}"),
		[COLUMN_TIME] = "{'type':'string','format':'date-time'}",
		[COLUMN_RATE] = ("{'type':'number','format':'double',"
				 "'description':'Per second.'}"),
		[COLUMN_BOOL] = "{'type':'boolean'}",
		[COLUMN_LIST] = ("{'type':'array','items':{'type':'string',"
				 "'nullable':true}}"),
	};

	CHECK(kind < N_OF(kinds));
	json_t *schema = schemas_literal(kinds[kind]);

	json_object_set_new(schema, "nullable", json_true());
	return schema;
}

/* A row of one of several tables has the columns of all, each optional. A name
 * that has two types has any. */
static json_t *schema_of_shapes(const struct shape *const *shapes,
				json_t *named)
{
	json_t *properties = json_object(), *required = json_array();
	const bool is_single = shapes[0] && !shapes[1];

	for (const struct shape *const *s = shapes; *s; s++) {
		for (size_t i = 0; i < (*s)->n_columns; i++) {
			const char *name = (*s)->columns[i].name;
			const json_t *other = json_object_get(properties, name);
			json_t *schema = schema_of_kind((*s)->columns[i].kind);

			if (other && !json_equal(other, schema))
				json_object_clear(schema);
			json_object_set_new(properties, name, schema);
			if (is_single)
				json_array_append_new(required,
						      json_string(name));
		}
	}
	json_t *schema = object_of(properties, required);

	return is_single ? add_named(named, shapes[0]->name, "", schema)
			 : schema;
}

json_t *schemas_of_row(const struct ctl_command *c, json_t *named)
{
	const struct result_type *result = &c->result;

	if (!result->rows[0])
		return object_of(json_object(), NULL);
	json_t *schema = schema_of_shapes(result->rows, named);

	return result->rows[1] ? add_for_route(named, c, "Row", schema)
			       : schema;
}

/* Which members a summary has depends on the flags and on the outcome. */
static json_t *schema_of_summary(const struct ctl_command *c, json_t *named)
{
	const struct result_type *result = &c->result;
	json_t *properties = json_object();

	for (const struct result_member *m = result->summary; m && m->name; m++)
		json_object_set_new(properties, m->name,
				    m->schema    ? schemas_literal(m->schema)
				    : m->rows[0] ? array_of(schema_of_shapes(
							   m->rows, named))
						 : schema_of_kind(m->kind));
	const bool is_empty = json_object_size(properties) == 0;
	json_t *schema = object_of(properties, NULL);

	return is_empty ? add_named(named, "empty", "Summary", schema)
			: add_for_route(named, c, "Summary", schema);
}

json_t *schemas_of_response(const struct ctl_command *c, json_t *named)
{
	json_t *required = schemas_literal(
		"['operation','outcome','result','summary','notes']");
	json_t *properties = json_pack(
		"{s:{s:s},s:{s:s},s:o,s:o,s:o}", "operation", "type", "string",
		"outcome", "$ref", "#/components/schemas/Outcome", "result",
		array_of(schemas_of_row(c, named)), "summary",
		schema_of_summary(c, named), "notes",
		schemas_literal("{'type':'array','items':{'type':'string'},"
				"'description':'Warnings and next steps.'}"));

	if (paging_applies(c)) {
		json_object_set_new(
			properties, "next_cursor",
			schemas_literal(
				"{'type':'string','nullable':true,"
				"'description':'The cursor of the next page, or null on the last one.'}"));
		json_array_append_new(required, json_string("next_cursor"));
	}
	/* Not "Response": oapi-codegen gives that name to a type of its own. */
	return add_for_route(named, c, "Output",
			     object_of(properties, required));
}
