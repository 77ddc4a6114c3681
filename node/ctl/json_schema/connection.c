/* The JSON Schema of connections: the options that each `type` accepts. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "connectors/interface/connector.h"
#include "connectors/interface/option_tree.h"
#include "node/ctl/json_schema/json_schema.h"
#include "node/define/common/db_url.h"

#define SECRET "^secret://([A-Za-z0-9]|\\$site)([A-Za-z0-9._-]|\\$site)*$"
#define DURATION "[0-9]{1,5}(ms|s|m|h|d)"

/* How a connection's options are read. */
struct dialect {
	/* Any value may contain {NAME}, which `vars` replaces. */
	bool has_vars;
	/* The options override a built-in API description: no key is required,
	 * and null removes a key. */
	bool is_overlay;
};

static void add_options(json_t *object, const struct connector_option *options,
			struct dialect d);

/* -- values ---------------------------------------------------------------- */

static bool has_form(const struct connector_option *o, const char *form)
{
	return o->form && strcmp(o->form, form) == 0;
}

/* A form lists alternatives, as in "HEADER | {NAME: VALUE}". Returns how many
 * of them start with one of these characters, or how many there are (NULL). */
static size_t count_forms(const struct connector_option *o, const char *starts)
{
	static const char separator[] = " | ";
	size_t n = 0;

	for (const char *at = o->form; at;) {
		n += !starts || strchr(starts, *at);
		at = strstr(at, separator);
		at = at ? at + strlen(separator) : NULL;
	}
	return n;
}

static json_t *type_names(void)
{
	const char *names[VALUE__N] = {0};

	for (int type = VALUE_BOOL; type <= VALUE_JSON; type++)
		names[type - VALUE_BOOL] =
			value_type_name((enum value_type)type);
	return json_schema_enum(names);
}

/* NULL: any text is allowed. */
static json_t *restricted_scalar(const struct connector_option *o)
{
	if (o->is_secret)
		return json_schema_pattern(SECRET);
	if (o->words)
		return json_schema_enum(o->words);
	if (o->is_number || has_form(o, "NUMBER"))
		return json_schema_either(json_schema_integer(1, o->max),
					  json_schema_pattern("\\$site"));
	if (has_form(o, "true|false"))
		return json_schema_bool();
	if (has_form(o, "DURATION"))
		return json_schema_pattern("^" DURATION "$");
	if (has_form(o, "DURATION | never"))
		return json_schema_pattern("^(" DURATION "|never)$");
	return has_form(o, "TYPE") ? type_names() : NULL;
}

static json_t *scalar_schema(const struct connector_option *o, struct dialect d)
{
	if (o->below && o->below->is_main)
		o = o->below;
	json_t *out = restricted_scalar(o);

	if (!d.has_vars)
		return out ? out : json_schema_text();
	if (out)
		return json_schema_either(out, json_schema_pattern("[{].*[}]"));
	out = json_schema_text();
	json_object_del(out, "minLength");
	return out;
}

static json_t *mapping_schema(const struct connector_option *o,
			      struct dialect d)
{
	if (!o->below)
		return json_pack("{s:s}", "type", "object");
	json_t *out = json_schema_object();

	add_options(out, o->below, d);
	return out;
}

static json_t *value_schema(const struct connector_option *o, struct dialect d)
{
	const size_t n_mappings = count_forms(o, "{");

	if (has_form(o, "JSON"))
		return json_object();
	if (count_forms(o, "[") > 0) {
		json_t *item = n_mappings && o->below ? mapping_schema(o, d)
						      : scalar_schema(o, d);
		json_t *list = json_pack("{s:s, s:o}", "type", "array", "items",
					 json_deep_copy(item));

		return json_schema_either(item, list);
	}
	if (n_mappings == 0 && !o->below)
		return scalar_schema(o, d);
	if (n_mappings == count_forms(o, NULL))
		return mapping_schema(o, d);
	return json_schema_either(scalar_schema(o, d), mapping_schema(o, d));
}

static void add_options(json_t *object, const struct connector_option *options,
			struct dialect d)
{
	for (const struct connector_option *o = options; o && o->name; o++) {
		json_t *value = value_schema(o, d);

		if (d.is_overlay)
			value = json_schema_either(
				value, json_pack("{s:s}", "type", "null"));
		json_schema_describe(value, o->doc, o->preset);
		if (strcmp(o->name, "*") == 0)
			json_object_set_new(object, "additionalProperties",
					    value);
		else
			json_schema_add(object, o->name, value,
					o->is_required && !d.is_overlay);
	}
}

/* -- types ----------------------------------------------------------------- */

static json_t *options_schema(json_t *common, const struct connector *c,
			      bool is_overlay)
{
	json_t *out = json_schema_object();
	const char *key;
	json_t *value;

	/* The common keys are checked once, for all types. */
	json_object_foreach(common, key, value)
		json_schema_add(out, key, json_true(), false);
	add_options(out, c->options,
		    (struct dialect){c->trees.vars_option != NULL, is_overlay});
	return out;
}

/* A URL may supply the required keys. */
static void require_unless_url(json_t *object)
{
	json_object_set_new(object, "if",
			    json_pack("{s:[s]}", "required", "url"));
	json_object_set_new(object, "else",
			    json_pack("{s:O}", "required",
				      json_object_get(object, "required")));
	json_object_del(object, "required");
}

/* Matches the connections of this type. */
static json_t *type_condition(const struct connector *c)
{
	char scheme[32];
	json_t *has_type =
		json_pack("{s:{s:{s:s}}, s:[s]}", "properties", "type", "const",
			  c->type, "required", "type");

	if (!db_url_is_supported(c))
		return has_type;
	(void)snprintf(scheme, sizeof scheme, "^(jdbc:)?%.4s", c->type);
	return json_pack("{s:[o, {s:{s:b, s:o}, s:[s]}]}", "anyOf", has_type,
			 "properties", "type", false, "url",
			 json_schema_pattern(scheme), "required", "url");
}

static json_t *type_schema(json_t *common, const struct connector *c)
{
	const char *option = c->trees.known_option;
	json_t *plain = options_schema(common, c, false);

	if (db_url_is_supported(c))
		require_unless_url(plain);
	if (!option)
		return plain;
	json_t *names = json_array();

	for (const struct connector_known *k = c->trees.known; k && k->name;
	     k++)
		json_array_append_new(names, json_string(k->name));
	return json_pack("{s:{s:{s:o}}, s:{s:[s]}, s:o, s:o}", "properties",
			 option, "enum", names, "if", "required", option,
			 "then", options_schema(common, c, true), "else",
			 plain);
}

void json_schema_connection(json_t *connection, connector_list kinds)
{
	json_t *common = json_object_get(connection, "properties");
	json_t *types = json_array();
	json_t *cases = json_array();

	CHECK(common);
	for (size_t i = 0; kinds(i); i++) {
		const struct connector *c = kinds(i);

		json_array_append_new(types, json_string(c->type));
		json_array_append_new(
			cases, json_pack("{s:o, s:o}", "if", type_condition(c),
					 "then", type_schema(common, c)));
	}
	json_object_set_new(json_object_get(common, "type"), "enum", types);
	require_unless_url(connection);
	/* Each case rejects the keys that its type does not have. */
	json_object_del(connection, "additionalProperties");
	json_object_set_new(connection, "allOf", cases);
}
