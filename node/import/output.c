/* Writes the translated definition as YAML. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "node/config/scalar.h"
#include "node/import/translation.h"

enum { INDENT = 2, FLOW_ITEMS_MAX = 3, SUFFIX_BYTES_MAX = 16 };

static void put_scalar(FILE *out, const char *text)
{
	const bool is_literal =
		strcmp(text, "true") == 0 || strcmp(text, "false") == 0 ||
		(*text != '0' && !text[strspn(text, "0123456789")]);

	config_scalar_put(
		out, text,
		config_scalar_is_word(text) &&
			(is_literal || !config_scalar_is_misread(text)));
}

static bool fits_one_line(const json_t *value)
{
	for (size_t i = 0; i < json_array_size(value); i++)
		if (!json_is_string(json_array_get(value, i)))
			return false;
	return json_object_size(value) == 0 &&
	       json_array_size(value) <= FLOW_ITEMS_MAX;
}

static void put_line(FILE *out, const json_t *value)
{
	if (json_is_string(value)) {
		put_scalar(out, json_string_value(value));
	} else if (json_is_object(value)) {
		(void)fputs("{}", out);
	} else {
		(void)fputc('[', out);
		for (size_t i = 0; i < json_array_size(value); i++) {
			(void)fputs(i ? ", " : "", out);
			put_scalar(out,
				   json_string_value(json_array_get(value, i)));
		}
		(void)fputc(']', out);
	}
	(void)fputc('\n', out);
}

/* The first line is already indented. */
/* NOLINTNEXTLINE(misc-no-recursion): the steps nest only a few levels. */
static void put_block(FILE *out, json_t *value, int indent)
{
	const char *key = NULL;
	json_t *member = NULL;
	int n = 0;

	if (fits_one_line(value)) {
		put_line(out, value);
		return;
	}
	for (size_t i = 0; i < json_array_size(value); i++) {
		(void)fprintf(out, "%*s- ", i ? indent : 0, "");
		put_block(out, json_array_get(value, i), indent + INDENT);
	}
	json_object_foreach(value, key, member)
	{
		(void)fprintf(out, "%*s", n++ ? indent : 0, "");
		put_scalar(out, key);
		if (fits_one_line(member))
			(void)fputs(": ", out);
		else
			(void)fprintf(out, ":\n%*s", indent + INDENT, "");
		put_block(out, member, indent + INDENT);
	}
}

/* With several databases, each has its own connections and sync. Sharing
 * the Kafka connection would make tables of the same name collide. */
static const char *sync_name(struct import_translation *t, const char *database,
			     const json_t *syncs)
{
	if (json_object_size(t->databases) == 1)
		return t->name;
	char *name = import_format(t, "%s-%.*s", t->name, SUFFIX_BYTES_MAX,
				   database);

	for (char *at = name + strlen(t->name) + 1; *at; at++)
		*at = isalnum((unsigned char)*at) ? (char)tolower(*at) : '_';
	return json_object_get(syncs, name)
		       ? import_format(t, "%s-%zu", name,
				       json_object_size(syncs))
		       : name;
}

static void name_expressions(struct import_translation *t, const json_t *tables,
			     const char *connection)
{
	for (size_t i = 0; i < json_array_size(tables); i++) {
		const json_t *fields =
			json_object_get(json_array_get(tables, i), "fields");

		for (size_t j = 0; j < json_array_size(fields); j++) {
			json_t *field = json_array_get(fields, j);
			json_t *text =
				json_object_get(field, IMPORT_EXPRESSION);

			if (!text)
				continue;
			json_object_set(field,
					import_format(t, "to_%s", connection),
					text);
			json_object_del(field, IMPORT_EXPRESSION);
		}
	}
}

/* Connections must differ, so each of several names its database in `topic`. */
static json_t *kafka_for(struct import_translation *t, const char *database)
{
	static const char schema[] = "{schema}";
	json_t *kafka = json_copy(t->kafka);
	const char *topic = import_text(kafka, "topic");

	topic = *topic ? topic : "{prefix}.{schema}.{table}";
	const char *at = strstr(topic, schema);

	if (json_object_size(t->databases) == 1 || !at)
		return kafka;
	char *name = arena_zero(t->arena, strlen(database) + 1, 1), *end = name;

	for (const char *c = database; *c; c++)
		if (isalnum((unsigned char)*c) || *c == '-')
			*end++ = *c;
		else if ((signed char)*c >= (signed char)0xc0)
			*end++ = '_'; /* Once for each UTF-8 character. */
	import_put(t, NULL, kafka, "topic",
		   import_format(t, "%.*s%s%s", (int)(at - topic), topic, name,
				 at + strlen(schema)));
	return kafka;
}

static json_t *make_definition(struct import_translation *t)
{
	json_t *connections = json_object(), *syncs = json_object();
	const char *database = NULL;
	json_t *tables = NULL;

	json_object_foreach(t->databases, database, tables)
	{
		const char *name = sync_name(t, database, syncs);
		const char *from = import_format(t, "%s-db", name);
		const char *to = import_format(t, "%s-kafka", name);
		json_t *source = json_copy(t->source);
		json_t *sync = json_pack("{s:s,s:s}", "from", from, "to", to);

		if (*database)
			json_object_set_new(source, "database",
					    json_string(database));
		/* The query runs once for the server. */
		if (json_object_size(syncs)) {
			json_object_del(source, "heartbeat_query");
			json_object_del(source, "heartbeat_interval");
		}
		name_expressions(t, json_object_get(tables, "tables"), to);
		json_object_update(sync, tables);
		json_object_update(sync, t->sync);
		json_object_set_new(connections, from, source);
		json_object_set_new(connections, to, kafka_for(t, database));
		json_object_set_new(syncs, name, sync);
	}
	return json_pack("{s:s,s:o,s:o}", "synod", "1", "connections",
			 connections, "syncs", syncs);
}

const char *import_output(struct import_translation *t,
			  const struct import_result *result)
{
	char *text = NULL;
	size_t len = 0;
	FILE *out = open_memstream(&text, &len);
	json_t *definition = make_definition(t);

	CHECK(out);
	if (result->n_not_honored)
		(void)fputs(
			"# These options of the Debezium connector are not honored:\n",
			out);
	for (size_t i = 0; i < result->n_findings; i++) {
		if (result->findings[i].status < IMPORT_DIFFERS)
			continue;
		(void)fputs("#   ", out);
		put_scalar(out, result->findings[i].option);
		(void)fprintf(out, " (%s)\n",
			      import_status_name(result->findings[i].status));
	}
	put_block(out, definition, 0);
	CHECK(fclose(out) == 0);
	const char *copy = arena_strdup(t->arena, text);

	free(text);
	json_decref(definition);
	return copy;
}
