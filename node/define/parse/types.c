/* `types`, which declares the columns of a side without a schema. */
#include <string.h>

#include "connectors/interface/connector.h"
#include "node/define/parse/internal.h"

enum value_type define_storage_type(const char *word)
{
	static const struct {
		const char *name;
		enum value_type type;
	} types[] = {
		{"objectid", VALUE_TEXT}, {"string", VALUE_TEXT},
		{"int", VALUE_INT64},     {"long", VALUE_INT64},
		{"double", VALUE_F64},    {"document", VALUE_JSON},
	};

	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (strcmp(types[i].name, word) == 0)
			return types[i].type;
	return 0;
}

/*
 * Arguments, as in decimal(10,2), are left to the code that reads the values.
 */
enum value_type define_type_named(const char *word)
{
	static const struct {
		const char *name;
		enum value_type type;
	} types[] = {
		{"text", VALUE_TEXT},         {"integer", VALUE_INT64},
		{"int64", VALUE_INT64},       {"uint64", VALUE_UINT64},
		{"decimal", VALUE_DECIMAL},   {"number", VALUE_F64},
		{"f64", VALUE_F64},           {"f32", VALUE_F32},
		{"bool", VALUE_BOOL},         {"boolean", VALUE_BOOL},
		{"date", VALUE_DATE},         {"time", VALUE_TIME},
		{"datetime", VALUE_DATETIME}, {"timestamp", VALUE_TIMESTAMP},
		{"interval", VALUE_INTERVAL}, {"uuid", VALUE_UUID},
		{"json", VALUE_JSON},         {"bytes", VALUE_BYTES},
	};
	size_t len = strcspn(word, "(");

	if (word[len] &&
	    strcmp(word + len + 1 + strspn(word + len + 1, "0123456789, "),
		   ")") != 0)
		return 0;
	for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
		if (strlen(types[i].name) == len &&
		    strncmp(types[i].name, word, len) == 0)
			return types[i].type;
	return define_storage_type(word);
}

bool define_is_source_schemaless(const struct define_text *d,
				 const struct define_sync *s)
{
	for (size_t i = 0; s->from && i < d->n_connections; i++) {
		const struct define_connection *k = &d->connections[i];
		if (k->connector && strcmp(k->name, s->from) == 0)
			return k->connector->traits.gives_what_fits;
	}
	return false;
}

void parse_declared_types(const struct define_table *t, bool has_documents,
			  struct config_problems *problems)
{
	for (size_t i = 0; i < t->n_types; i++) {
		const struct define_named *d = &t->types[i];
		if (!d->text ||
		    (define_type_named(d->text) &&
		     (has_documents || !define_storage_type(d->text))))
			continue;
		config_problem_add(problems, d->key->place, PROBLEM_BAD_VALUE,
				   "'%.64s' is not a valid type", d->text);
		config_problem_note(problems,
				    "write text, integer, decimal, "
				    "'decimal(12,2)', number, bool, date, "
				    "time, datetime, timestamp, interval, "
				    "uuid, json or bytes%s",
				    has_documents
					    ? "; or objectid, string, int, "
					      "long, double or document"
					    : "");
	}
}

/* A member that this file does not declare might be a document store. */
bool define_has_documents(const struct define_text *d,
			  const struct define_sync *s)
{
	size_t n_without = 0;

	for (size_t i = 0; i < d->n_connections; i++) {
		const struct define_connection *k = &d->connections[i];

		for (size_t j = 0; k->connector && j < s->n_members; j++)
			n_without += !k->connector->traits.has_documents &&
				     strcmp(k->name, s->members[j].text) == 0;
	}
	return n_without < s->n_members;
}
