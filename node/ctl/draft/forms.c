/* The data from which the console builds its forms: the options of each
 * connector, the built-in APIs, the templates and the active connections. */
#include <stdlib.h>
#include <string.h>

#include "connectors/interface/connector.h"
#include "connectors/interface/features.h"
#include "connectors/interface/option_tree.h"
#include "node/config/yaml_tree.h"
#include "node/ctl/draft/draft.h"
#include "node/ctl/templates.h"

/* -- YAML as JSON ---------------------------------------------------------- */

/* A number that JSON would spell differently, such as 1.10, stays a string. */
static json_t *scalar_as_json(const struct yaml_node *n)
{
	const enum connector_tree_kind kind =
		n->is_plain ? connector_tree_plain(n->text)
			    : CONNECTOR_TREE_TEXT;

	if (kind == CONNECTOR_TREE_NULL)
		return json_null();
	json_t *word = kind == CONNECTOR_TREE_WORD
			       ? json_loads(n->text, JSON_DECODE_ANY, NULL)
			       : NULL;
	char spelled[32];

	(void)snprintf(spelled, sizeof spelled, "%.15g", json_real_value(word));
	if (word && (!json_is_real(word) || strcmp(spelled, n->text) == 0))
		return word;
	json_decref(word);
	return json_string(n->text);
}

/* NOLINTNEXTLINE(misc-no-recursion): yaml_tree_read limits the depth. */
static json_t *node_as_json(const struct yaml_node *n)
{
	if (!n)
		return json_null();
	if (n->kind == TREE_TEXT)
		return scalar_as_json(n);
	json_t *out = n->kind == TREE_LIST ? json_array() : json_object();

	for (const struct yaml_node *m = n->first; m; m = m->next)
		if (n->kind == TREE_LIST)
			json_array_append_new(out, node_as_json(m));
		else
			json_object_set_new(out, m->text,
					    node_as_json(m->value));
	return out;
}

static json_t *yaml_as_json(const char *text)
{
	struct config_problems problems;
	struct yaml_tree tree;

	config_problems_init(&problems);
	yaml_tree_read(&tree, bytes_of_text(text), &problems);
	json_t *out = node_as_json(tree.root);

	yaml_tree_clear(&tree);
	config_problems_clear(&problems);
	return out;
}

/* The comment in the first line. */
static json_t *headline_of(const char *text)
{
	text += strspn(text, "# ");
	return json_stringn(text, strcspn(text, "\n"));
}

/* -- connectors ------------------------------------------------------------ */

static json_t *true_or_omitted(bool flag)
{
	return flag ? json_true() : NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the table of options. */
static json_t *options_as_json(const struct connector_option *options)
{
	json_t *list = options ? json_array() : NULL;

	for (const struct connector_option *o = options; o && o->name; o++) {
		json_t *words = o->words ? json_array() : NULL;

		for (const char *const *w = o->words; w && *w; w++)
			json_array_append_new(words, json_string(*w));
		json_array_append_new(
			list,
			json_pack("{s:s,s:s*,s:s*,s:s*,s:o*,s:o*,s:o*,s:o*,"
				  "s:o*,s:o*}",
				  "name", o->name, "doc", o->doc, "default",
				  o->preset, "form", o->form, "values", words,
				  "required", true_or_omitted(o->is_required),
				  "secret", true_or_omitted(o->is_secret),
				  "number", true_or_omitted(o->is_number),
				  "main", true_or_omitted(o->is_main),
				  "options", options_as_json(o->below)));
	}
	return list;
}

static json_t *apis_as_json(const struct connector *kind)
{
	json_t *list = json_array();

	for (const struct connector_known *k = kind->trees.known; k && k->name;
	     k++) {
		json_t *api = yaml_as_json(k->text);

		json_array_append_new(
			list, json_pack("{s:s,s:o,s:O*,s:O*,s:O*}", "name",
					k->name, "about", headline_of(k->text),
					"url", json_object_get(api, "url"),
					"vars", json_object_get(api, "vars"),
					"auth", json_object_get(api, "auth")));
		json_decref(api);
	}
	return list;
}

static json_t *type_as_json(const struct connector *k)
{
	return json_pack(
		"{s:s,s:b,s:b,s:b,s:b,s:b,s:o,s:o}", "name", k->type, "source",
		feature_is_supported(k, FEATURE_SOURCE), "target",
		feature_is_supported(k, FEATURE_TARGET), "bidirectional",
		feature_is_supported(k, FEATURE_BIDIRECTIONAL), "schemaless",
		k->traits.gives_what_fits || k->traits.takes_what_comes,
		"database", draft_is_offered(k), "options",
		options_as_json(k->options), "apis", apis_as_json(k));
}

/* -- the summary ----------------------------------------------------------- */

/* The active connections as the newest revision that has them wrote them. */
static json_t *written_connections(const struct draft *d)
{
	json_t *out = json_object();

	for (size_t i = d->n_texts; i-- > 0;) {
		json_t *text = yaml_as_json(d->texts[i]), *options;
		const char *name;

		json_object_foreach(json_object_get(text, "connections"), name,
				    options)
		{
			if (overview_connection(&d->now, name))
				json_object_set(out, name, options);
		}
		json_decref(text);
	}
	return out;
}

void draft_forms_put(struct draft *d)
{
	struct output *out = &d->c->output;
	json_t *types = json_array(), *templates = json_array();

	for (const struct connector *const *k = connectors_all; *k; k++)
		json_array_append_new(types, type_as_json(*k));
	for (const struct ctl_template *t = ctl_templates; t->name; t++)
		json_array_append_new(
			templates,
			json_pack("{s:s,s:o,s:o}", "name", t->name, "about",
				  headline_of(t->text), "definition",
				  yaml_as_json(t->text)));
	output_summary(out, "types", types);
	output_summary(out, "templates", templates);
	output_summary(out, "connections", written_connections(d));
	output_summary_number(out, "base_revision", d->now.all->revision);
}
