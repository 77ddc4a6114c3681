/* `synodctl explain` for definition keys and connection options. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/parse/parse.h"
#include "proto/limits.h"

static void explain_option(const struct connector_option *o, FILE *out)
{
	fprintf(out, "  %-18s %s", o->name[0] == '*' ? "NAME" : o->name,
		o->doc);
	if (o->form && !o->is_secret)
		fprintf(out, " Format: %s.", o->form);
	for (size_t i = 0; o->words && o->words[i]; i++)
		fprintf(out, "%s%s", i > 0 ? "|" : " Allowed: ", o->words[i]);
	if (o->words)
		fputc('.', out);
	if (o->is_required)
		fputs(" Required.", out);
	if (o->preset)
		fprintf(out, " Default: %s.", o->preset);
	if (o->is_secret)
		fputs(" Must be secret://NAME.", out);
	fputc('\n', out);
}

/*
 * Finds the option at a path such as ".tables.issues.changes", or returns NULL.
 * A user-chosen name in the path may be omitted, unless it is the last part.
 */
static const struct connector_option *
word_at(const struct connector_option *words, const char *path)
{
	const struct connector_option *w = NULL;

	while (*path == '.' && words) {
		char name[LIMIT_NAME_BYTES + 1];
		size_t len = strcspn(++path, ".");
		snprintf(name, sizeof name, "%.*s", (int)len, path);
		w = define_word(words, name);
		if (!w)
			return NULL;
		if (w->name[0] == '*' && define_word(w->below, name))
			w = define_word(w->below, name);
		words = w->below;
		path += len;
	}
	return *path ? NULL : w;
}

/*
 * Explains the options of a connection type, such as "connections.sqlite", or
 * one option and the keys directly below it.
 */
static bool explain_kind(const char *path, connector_list kinds, FILE *out)
{
	static const char prefix[] = "connections.";
	char type[LIMIT_NAME_BYTES + 1];

	if (strncmp(path, prefix, sizeof prefix - 1) != 0)
		return false;
	const char *from = path + sizeof prefix - 1;
	size_t len = strcspn(from, ".");
	snprintf(type, sizeof type, "%.*s", (int)len, from);
	const struct connector *c = connector_in(kinds, type);
	const struct connector_option *w =
		c ? word_at(c->options, from + len) : NULL;
	if (!c || (from[len] && !w))
		return false;
	const struct connector_option *below = w ? w->below : c->options;
	if (w) {
		fprintf(out, "%s:\n", path);
		explain_option(w, out);
	} else {
		fprintf(out, "%s: options of a connection of type %s\n", path,
			c->type);
	}
	if (below && below->name && below->name[0] == '*')
		below = below->below;
	if (w && below)
		fputs(below == w->below ? "Keys:\n" : "Keys of each entry:\n",
		      out);
	for (const struct connector_option *o = below; o && o->name; o++)
		explain_option(o, out);
	return true;
}

/* `connections` and `connections.type` also list the connector types. */
static bool lists_types(const struct config_field *field)
{
	return field == config_schema_find(define_fields(), "connections") ||
	       field == config_schema_find(define_fields(), "connections.type");
}

bool define_explain(const char *path, connector_list kinds, FILE *out)
{
	if (explain_kind(path, kinds, out))
		return true;
	const struct config_field *field =
		config_schema_find(define_fields(), path);
	if (!field)
		return false;
	if (field->kind == FIELD_LATER)
		fprintf(out, "%s: not implemented. %s\n", path, field->doc);
	else
		config_schema_explain(field, path, out);
	if (lists_types(field)) {
		char types[CONNECTOR_TEXT_MAX];

		connector_types(kinds, ", ", types, sizeof types);
		fprintf(out, "Connector types: %s.\n", types);
	}
	return true;
}
