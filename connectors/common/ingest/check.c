/* What a plan says of the tables of a source without a schema. */
#include <stdio.h>

#include "connectors/common/ingest/row.h"
#include "connectors/common/value/text_scan.h"
#include "proto/definition.pb-c.h"

enum { NAMES_BYTES = 280, MORE_BYTES = 32 };

/* "a, b and 3 more" */
struct names {
	char text[NAMES_BYTES + MORE_BYTES];
	size_t len, n_more;
};

static void add_name(struct names *n, const char *name)
{
	char *end = n->text + n->len;

	if (n->n_more || n->len + strlen(name) + 2 > NAMES_BYTES) {
		snprintf(end, MORE_BYTES, " and %zu more", ++n->n_more);
		return;
	}
	snprintf(end, sizeof n->text - n->len, "%s%s", n->len ? ", " : "",
		 name);
	n->len += strlen(end);
}

static bool has_field(const struct row_table *t, struct bytes name)
{
	for (size_t i = 0; i < t->n_fields; i++)
		if (bytes_compare(name, bytes_of_text(t->fields[i].name)) == 0)
			return true;
	return false;
}

/* A broker takes a wildcard of another kind, or one within a level, for a name,
 * and then nothing comes. */
static void check_wildcards(const struct topic *t,
			    struct connector_findings *out)
{
	const bool is_mqtt = t->separator == '/';
	const char *any = is_mqtt ? "+" : "*", *rest = is_mqtt ? "#" : ">";
	struct bytes level, next;

	for (size_t i = 0;
	     t->separator && topic_level(t->pattern, t->separator, i, &level);
	     i++) {
		const char *text = (const char *)level.data;

		if (strcspn(text, is_mqtt ? "+#*" : "*>") >= level.len ||
		    text_is_word(level, any) ||
		    (text_is_word(level, rest) &&
		     !topic_level(t->pattern, t->separator, i + 1, &next)))
			continue;
		connector_find(
			out, true, t->pattern, NULL,
			"%.*s: each level must be a name, %s for any single level, "
			"or a final %s for all remaining levels",
			(int)level.len, text, any, rest);
	}
}

static void check_levels(const struct row_table *t,
			 struct connector_findings *out)
{
	const char *table = t->topic.pattern;
	struct bytes name, level;

	for (size_t i = 0; topic_field(&t->topic, i, &name); i++) {
		(void)topic_level(table, t->topic.separator, i, &level);
		if (name.len == 0 && memchr(level.data, '{', level.len))
			connector_find(
				out, true, table, NULL,
				"%.*s: a field placeholder must be a whole level of the name",
				(int)level.len, level.data);
		else if (name.len && !has_field(t, name))
			connector_find(
				out, false, table, NULL,
				"{%.*s} is not a field of the table, so rows do not record where they came from; "
				"add it to the table if you need that",
				(int)name.len, name.data);
	}
}

static void check_key(const struct row_table *t, struct connector_findings *out)
{
	for (size_t i = 0; i < t->n_keys; i++)
		if (t->fields[i].source == ROW_TIME)
			connector_find(
				out, false, t->topic.pattern, NULL,
				"$time is part of the key; "
				"a message without a timestamp gets its arrival time, "
				"so a redelivered message becomes a second row");
}

static void check_scales(const struct option_source *options,
			 const struct row_table *t,
			 struct connector_findings *out)
{
	const char *decimal = ingest_written(options, "decimal"), *first = NULL;
	struct names names = {0};

	if (decimal[0] ? strcmp(decimal, "precise") != 0
		       : strcmp(ingest_written(options, "format"),
				"debezium") != 0)
		return;
	for (size_t i = 0; i < t->n_fields; i++) {
		const struct cell_field *f = &t->fields[i].form;

		if (f->type != VALUE_DECIMAL ||
		    t->fields[i].source != ROW_MEMBER || cell_has_scale(f))
			continue;
		add_name(&names, f->name);
		first = first ? first : f->name;
	}
	if (first)
		connector_find(
			out, false, t->topic.pattern, NULL,
			"a base64 decimal without a schema becomes a dead letter (%s); " CELL_SCALE_ADVICE,
			names.text, first);
}

/* A name that is misspelt would show in no other way. */
static void note_missing(const struct row_table *t,
			 struct connector_findings *out)
{
	struct names names = {0};

	for (size_t i = t->n_keys; i < t->n_fields; i++)
		if (t->fields[i].source == ROW_MEMBER)
			add_name(&names, t->fields[i].name);
	if (!names.text[0])
		return;
	connector_find(
		out, false, t->topic.pattern, NULL,
		"messages are read for the fields %s; "
		"a missing field keeps its value, or gets the default in a new row. "
		"With missing: refuse, such a message becomes a dead letter",
		names.text);
	connector_find_label(out, FINDING_NOTE);
}

void ingest_check(const struct option_source *options, char separator,
		  const struct connector_table *tables, size_t n,
		  struct connector_findings *out)
{
	const char *missing = ingest_written(options, "missing");
	bool keeps = !missing[0] || strcmp(missing, "keep") == 0;

	for (size_t i = 0; i < n; i++) {
		struct row_table t;

		if (!tables[i].side->is_source)
			continue;
		row_table_init(&t, &tables[i], separator, out->arena);
		check_wildcards(&t.topic, out);
		check_levels(&t, out);
		check_key(&t, out);
		check_scales(options, &t, out);
		if (keeps)
			note_missing(&t, out);
	}
}
