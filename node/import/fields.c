/* Kafka Connect's transforms of fields. */
#include <ctype.h>
#include <string.h>

#include "connectors/common/event/date_format.h"
#include "node/import/transforms.h"

static bool has_renames(const struct import_translation *t)
{
	const json_t *routes = json_object_get(t->kafka, "routes");

	for (size_t i = 0; i < json_array_size(routes); i++)
		if (json_object_get(json_array_get(routes, i), "topic"))
			return true;
	return json_object_get(t->kafka, "outbox") != NULL;
}

static json_t *add_entry(struct import_translation *t,
			 const struct imported_transform *x,
			 struct import_option *o, const char *action,
			 const char *text)
{
	static const struct import_rule rules[] = {
		{ONLY("replace.null.with.default", "true",
		      "`values: exact` sends null, but also changes other values")},
		{0},
	};
	json_t *entry = json_object();

	json_array_append_new(
		import_member(t->kafka, "transforms", json_array()), entry);
	import_put(t, o, entry, action, text);
	if (strstr(x->type->value, "$Key"))
		import_put(t, NULL, entry, "part", "key");
	if (x->topics)
		import_put(t, NULL, entry, "match", x->topics);
	import_mark(t, x->type, IMPORT_TRANSLATED, "an entry of `transforms`");
	apply(t, x, rules, NULL);
	return entry;
}

/* NULL: the option is not set. */
static json_t *add_option(struct import_translation *t,
			  const struct imported_transform *x, const char *name,
			  const char *action)
{
	struct import_option *o = member(t, x, name);

	return o ? add_entry(t, x, o, action, o->value) : NULL;
}

static void require(struct import_translation *t,
		    const struct imported_transform *x, const char *names)
{
	if (!x->type->finding.detail)
		import_mark(t, x->type, IMPORT_UNSUPPORTED, "it needs %s",
			    names);
}

void import_extract_field(struct import_translation *t,
			  const struct imported_transform *x)
{
	struct import_option *field = member(t, x, "field");
	struct import_option *syntax = member(t, x, "field.syntax.version");
	const bool is_path = import_is(syntax, "V2");
	const struct pattern_list path =
		import_split(t, field ? field->value : "", is_path ? "." : "");

	for (size_t i = 0; i < path.n; i++)
		(void)add_entry(t, x, field, "extract", path.items[i]);
	import_mark(t, syntax, IMPORT_TRANSLATED, "an entry for each level");
	if (is_path && field && strchr(field->value, '`'))
		import_mark(
			t, field, IMPORT_UNSUPPORTED,
			"backticks are not read; correct the names in `transforms`");
	require(t, x, "field");
}

void import_insert_field(struct import_translation *t,
			 const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{REJECT("partition.field offset.field timestamp.field",
			"the field is not added, and is usually null in a source connector; "
			"for a time, use `add_fields`")},
		{0},
	};
	struct import_option *value = member(t, x, "static.value");

	(void)add_option(t, x, "topic.field", "insert_topic");
	json_t *entry =
		value ? add_option(t, x, "static.field", "insert") : NULL;

	if (entry)
		import_put(t, value, entry, "value", value->value);
	apply(t, x, rules, NULL);
	require(t, x, "topic.field, or static.field and static.value");
}

void import_replace_field(struct import_translation *t,
			  const struct imported_transform *x)
{
	static const char *const lists[][2] = {{"exclude", "blacklist"},
					       {"include", "whitelist"}};

	for (size_t i = 0; i < 2; i++) {
		const char *name = lists[i][0];
		struct import_option *old = member(t, x, lists[i][1]);

		if (add_option(t, x, name, name))
			import_mark(t, old, IMPORT_NOT_NEEDED,
				    "superseded by %s", name);
		else if (add_option(t, x, lists[i][1], name))
			import_mark(
				t, old, IMPORT_DIFFERS,
				"it is applied, but Kafka Connect 4 ignores it; "
				"remove it, or rename it to %s",
				name);
	}
	(void)add_option(t, x, "renames", "rename");
	require(t, x, "exclude, include or renames");
}

void import_mask_field(struct import_translation *t,
		       const struct imported_transform *x)
{
	struct import_option *value = member(t, x, "replacement");
	json_t *entry = add_option(t, x, "fields", "mask");

	if (entry && value)
		import_put(t, value, entry, "value", value->value);
	require(t, x, "fields");
}

void import_cast(struct import_translation *t,
		 const struct imported_transform *x)
{
	struct import_option *o = member(t, x, "spec");
	char *spec = arena_strdup(t->arena, o ? o->value : "");
	bool is_type = true;

	/* Connect ignores the case of the types. */
	for (size_t i = strlen(spec); i--;) {
		is_type = spec[i] == ',' || (is_type && spec[i] != ':');
		if (is_type)
			spec[i] = (char)tolower((unsigned char)spec[i]);
	}
	if (o)
		(void)add_entry(t, x, o, "cast", spec);
	require(t, x, "spec");
}

void import_value_to_key(struct import_translation *t,
			 const struct imported_transform *x)
{
	(void)add_option(t, x, "fields", "key_from");
	require(t, x, "fields");
}

void import_timestamp(struct import_translation *t,
		      const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{MAP("target.type", "timestamp",
		     "string unix date time timestamp")},
		{COPY("field", "field")},
		{COPY("format", "format")},
		{MAP("unix.precision", "unit",
		     "seconds milliseconds microseconds nanoseconds")},
		{0},
	};
	struct import_option *format = member(t, x, "format");

	if (member(t, x, "target.type"))
		apply(t, x, rules,
		      add_entry(t, x, NULL, "timestamp", "FILL_IN(timestamp)"));
	if (format && !date_format_is_valid(format->value))
		import_mark(t, format, IMPORT_UNSUPPORTED,
			    "a format can only use " DATE_FORMAT_LETTERS);
	require(t, x, "target.type");
}

/* -- the order of the chain ------------------------------------------------ */

static bool is_for_key(const json_t *entry)
{
	return json_object_get(entry, "part") != NULL;
}

void import_fields_before_reader(struct import_translation *t,
				 const struct imported_transform *x,
				 bool reads_key)
{
	const json_t *list = json_object_get(t->kafka, "transforms");

	for (size_t i = 0; i < json_array_size(list); i++)
		if (reads_key || !is_for_key(json_array_get(list, i)))
			import_mark(
				t, x->type, IMPORT_DIFFERS,
				"Synod applies it before the field transforms that precede it here; "
				"check `transforms`");
}

void import_fields_before_rename(struct import_translation *t,
				 const struct imported_transform *x)
{
	const json_t *list = json_object_get(t->kafka, "transforms");

	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *entry = json_array_get(list, i);

		if (json_object_get(entry, "before_routes") ||
		    (!json_object_get(entry, "match") &&
		     !json_object_get(entry, "insert_topic")))
			continue;
		if (has_renames(t))
			import_mark(
				t, x->type, IMPORT_DIFFERS,
				"a field transform between two routers sees the final topic; "
				"check `match` and `insert_topic` in `transforms`");
		else
			import_put(t, NULL, entry, "before_routes", "true");
	}
}

bool import_has_transform(const struct import_translation *t, const char *key,
			  const char *part)
{
	const json_t *list = json_object_get(t->kafka, "transforms");

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *entry = json_array_get(list, i);

		if ((!key || json_object_get(entry, key)) &&
		    (!part || is_for_key(entry) == (strcmp(part, "key") == 0)))
			return true;
	}
	return false;
}

void import_check_fields(struct import_translation *t)
{
	struct import_option *o = import_get(t, "transforms");
	const char *format = import_text(t->kafka, "format");

	if (t->type == SOURCE_MONGODB && strcmp(format, "row") == 0 &&
	    import_has_transform(t, NULL, NULL))
		import_mark(
			t, o, IMPORT_UNSUPPORTED,
			"field transforms need a schema, which flattened documents lack; "
			"declare the fields in each table's `types`");
	if (strcmp(format, "cloudevents") == 0 &&
	    import_has_transform(t, NULL, "value"))
		import_mark(t, o, IMPORT_UNSUPPORTED,
			    "the fields of a CloudEvent are fixed; "
			    "remove the entries for values from `transforms`");
}
