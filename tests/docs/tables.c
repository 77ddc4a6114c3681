/* Prints the product's tables of commands, keys, connection options and metrics
 * as one JSON object, for the scripts in this directory. */
#include <jansson.h>
#include <stdio.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/features.h"
#include "node/config/config.h"
#include "node/console/api/openapi.h"
#include "node/ctl/command.h"
#include "node/define/define.h"
#include "node/ground/metric_table.h"
#include "proto/role.h"

static json_t *list_words(const char *const *words)
{
	json_t *out = json_array();

	for (; words && *words; words++)
		json_array_append_new(out, json_string(*words));
	return out;
}

/* -- synodctl -------------------------------------------------------------- */

static json_t *list_flags(const struct ctl_flag *f)
{
	json_t *out = json_array();

	for (; f && f->name; f++)
		json_array_append_new(
			out,
			json_pack("{s:s, s:s, s:s?, s:s?, s:s, s:s?}", "name",
				  f->name, "letter", (char[]){f->letter, 0},
				  "value", f->value, "preset", f->preset, "doc",
				  f->doc, "former", f->former));
	return out;
}

static json_t *describe_command(const struct ctl_command *c)
{
	static const char *const risks[] = {[RISK_DISRUPTIVE] = "disruptive",
					    [RISK_DESTRUCTIVE] = "destructive"};
	const enum role role = command_role(c);
	char id[COMMAND_NAME_MAX];

	command_id(c, '.', id);
	return json_pack(
		"{s:s, s:s, s:s?, s:s?, s:s, s:s?, s:s, s:s, s:s?, s:s, s:s?, s:o, s:o}",
		"id", id, "group", help_group_title(c->group), "task", c->task,
		"when", c->when, "noun", c->noun, "verb", c->verb, "args",
		c->args, "summary", c->summary, "detail", c->detail, "role",
		role == ROLE_NONE ? "none" : role_name(role), "risk",
		risks[c->risk], "flags", list_flags(c->flags), "examples",
		list_words(c->examples));
}

static json_t *list_commands(void)
{
	json_t *out = json_array();

	for (enum ctl_group g = GROUP_SETUP; g < GROUP__END; g++)
		for (size_t i = 0; commands[i]; i++)
			if (commands[i]->group == g)
				json_array_append_new(
					out, describe_command(commands[i]));
	return out;
}

static json_t *list_exits(void)
{
	json_t *out = json_array();

	for (const struct help_exit *x = help_exits; x->text; x++)
		json_array_append_new(out, json_pack("[is]", x->code, x->text));
	return out;
}

/* -- files ----------------------------------------------------------------- */

static json_t *describe_range(const struct config_field *f)
{
	char min[CONFIG_VALUE_TEXT_MAX], max[CONFIG_VALUE_TEXT_MAX];

	if (f->max == 0)
		return json_null();
	config_field_put_limit(f, f->min, min);
	config_field_put_limit(f, f->max, max);
	return json_pack("[ss]", min, max);
}

static json_t *list_keys(const struct config_field *f)
{
	static const char *const kinds[] = {
		[FIELD_TEXT] = "string",        [FIELD_NAME] = "name",
		[FIELD_FILE] = "path",          [FIELD_ADDRESS] = "address",
		[FIELD_BOOL] = "boolean",       [FIELD_INTEGER] = "integer",
		[FIELD_SIZE] = "size",          [FIELD_DURATION] = "duration",
		[FIELD_PERCENT] = "percentage", [FIELD_WORD] = "word",
		[FIELD_BLOCK] = "mapping",      [FIELD_NAMES] = "names",
		[FIELD_LIST] = "list",          [FIELD_OTHERS] = "others",
		[FIELD_LATER] = "reserved"};
	json_t *out = json_array();

	for (; f && f->name; f++)
		json_array_append_new(
			out,
			json_pack("{s:s, s:s, s:s, s:s?, s:b, s:o, s:o, s:o}",
				  "name", f->name, "kind", kinds[f->kind],
				  "doc", f->doc, "preset", f->preset,
				  "required", f->is_required, "words",
				  list_words(f->words), "range",
				  describe_range(f), "keys",
				  list_keys(f->fields)));
	return out;
}

static json_t *list_options(const struct connector_option *o)
{
	json_t *out = json_array();

	for (; o && o->name; o++) {
		const char *kind = o->is_secret   ? "secret"
				   : o->is_number ? "integer"
				   : o->is_path   ? "path"
						  : "string";

		json_array_append_new(
			out,
			json_pack("{s:s, s:s, s:s?, s:s, s:s?, s:b, s:o, s:I, "
				  "s:o}",
				  "name", o->name, "kind", kind, "form",
				  o->form, "doc", o->doc, "preset", o->preset,
				  "required", o->is_required, "words",
				  list_words(o->words), "max",
				  (json_int_t)o->max, "keys",
				  list_options(o->below)));
	}
	return out;
}

static json_t *list_connectors(void)
{
	json_t *out = json_object();

	for (size_t i = 0; connectors_at(i); i++)
		json_object_set_new(out, connectors_at(i)->type,
				    list_options(connectors_at(i)->options));
	return out;
}

/* For each type and feature, why it is lacking, or null. */
static json_t *list_features(void)
{
	json_t *out = json_object();

	for (size_t i = 0; connectors_at(i); i++) {
		json_t *cells = json_object();

		for (enum feature f = 0; f < FEATURE__N; f++)
			json_object_set_new(
				cells, feature_name(f),
				json_pack("s?", feature_obstacle(
							connectors_at(i), f)));
		json_object_set_new(out, connectors_at(i)->type, cells);
	}
	return out;
}

/* -- metrics --------------------------------------------------------------- */

static json_t *list_metrics(void)
{
	static const char *const kinds[] = {[METRIC_COUNTER] = "counter",
					    [METRIC_GAUGE] = "gauge",
					    [METRIC_HISTOGRAM] = "histogram"};
	json_t *out = json_array();

	for (const struct metric_info *m = metric_table; m->name; m++)
		json_array_append_new(
			out, json_pack("{s:s, s:s, s:s, s:s}", "name", m->name,
				       "kind", kinds[m->kind], "labels",
				       m->labels, "help", m->help));
	return out;
}

int main(void)
{
	json_t *all = json_pack(
		"{s:o, s:o, s:o, s:s, s:o, s:o, s:o, s:o}", "commands",
		list_commands(), "flags", list_flags(options_global), "exits",
		list_exits(), "interrupted", help_interrupted, "definition",
		list_keys(define_fields()), "node",
		list_keys(node_config_fields()), "connectors",
		list_connectors(), "metrics", list_metrics());

	json_object_set_new(all, "features", list_features());
	json_object_set_new(all, "openapi", openapi_document());
	json_object_set_new(all, "api", openapi_index());
	const int rc = json_dumpf(all, stdout, 0);

	json_decref(all);
	return rc || fflush(stdout) ? 1 : 0;
}
