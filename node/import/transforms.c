/* Single message transforms and their predicates.
 *
 * Synod's order is fixed: the outbox, the routes as listed, the format, then
 * the fields. A chain whose order gives another result is reported. */
#include "node/import/transforms.h"

#include <string.h>

static bool is_flattened(const struct import_translation *t)
{
	return strcmp(import_text(t->kafka, "format"), "row") == 0;
}

/* -- routing --------------------------------------------------------------- */

static json_t *add_route(struct import_translation *t,
			 const struct imported_transform *x)
{
	json_t *route = json_object();

	json_array_append_new(import_member(t->kafka, "routes", json_array()),
			      route);
	if (x->topics)
		import_put(t, NULL, route, "match", x->topics);
	import_mark(t, x->type, IMPORT_TRANSLATED, "an entry of `routes`");
	return route;
}

/* Makes unnamed groups non-capturing, so that later ones keep their numbers. */
static const char *without_groups(struct import_translation *t,
				  const char *regex)
{
	char *text = arena_zero(t->arena, 3 * strlen(regex) + 1, 1),
	     *out = text;
	bool is_in_class = false;

	for (const char *at = regex; *at; at++) {
		*out++ = *at;
		if (*at == '\\' && at[1])
			*out++ = *++at;
		else if (*at == '[' || *at == ']')
			is_in_class = *at == '[';
		else if (*at == '(' && at[1] != '?' && !is_in_class)
			out = stpcpy(out, "?:");
	}
	return text;
}

static json_t *add_rename(struct import_translation *t,
			  const struct imported_transform *x,
			  const char *regex_name, const char *replacement_name)
{
	struct import_option *regex = member(t, x, regex_name);
	struct import_option *replacement = member(t, x, replacement_name);

	if (!regex || !replacement) {
		import_mark(t, x->type, IMPORT_UNSUPPORTED,
			    "it needs %s and %s", regex_name, replacement_name);
		return NULL;
	}
	import_fields_before_rename(t, x);
	json_t *route = add_route(t, x);

	import_put(t, regex, route, "match",
		   x->topics ? import_format(t, "(?=(?:%s)$)(?:%s)",
					     without_groups(t, x->topics),
					     regex->value)
			     : regex->value);
	import_put(t, replacement, route, "topic", replacement->value);
	return route;
}

static void regex_router(struct import_translation *t,
			 const struct imported_transform *x)
{
	(void)add_rename(t, x, "regex", "replacement");
}

static void logical_router(struct import_translation *t,
			   const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{COPY("key.field.name", "key_field")},
		{COPY("key.field.regex", "key_match")},
		{COPY("key.field.replacement", "key_value")},
		{ONLY("key.enforce.uniqueness", "true", "")},
		{IGNORE("logical.*.cache.size", "Synod keeps all schemas")},
		{REJECT("schema.name.adjustment.mode",
			"the connection's `schema_names` applies to all schemas")},
		{0},
	};
	json_t *route = add_rename(t, x, "topic.regex", "topic.replacement");
	struct import_option *unique = member(t, x, "key.enforce.uniqueness");

	if (!route)
		return;
	import_fields_before_reader(t, x, true);
	import_put(t, NULL, route, "merge", "true");
	if (strstr(x->type->value, "ToLogicalTopicRouter"))
		import_put(t, NULL, route, "key_field",
			   "__dbz__sourceIdentifier");
	if (import_is(unique, "false")) {
		import_put(t, unique, route, "key_field", "none");
		import_mark_rest(t, import_format(t, "%skey.field.", x->prefix),
				 false, IMPORT_NOT_NEEDED,
				 "key.enforce.uniqueness is false");
	}
	apply(t, x, rules, route);
	if (is_flattened(t))
		import_mark(
			t, x->type, IMPORT_DIFFERS,
			"Synod routes before it flattens events, "
			"but Debezium does not route flattened ones this way");
}

static void partition_router(struct import_translation *t,
			     const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{COPY("partition.payload.fields", "partition_by")},
		{NUMBER("partition.topic.num", "partitions")},
		{ONLY("partition.hash.function", "java",
		      "rows move to other partitions")},
		{0},
	};

	import_fields_before_reader(t, x, false);
	apply(t, x, rules, add_route(t, x));
	if (is_flattened(t))
		import_mark(t, x->type, IMPORT_DIFFERS,
			    "Synod routes before it flattens events, "
			    "but Debezium does not partition flattened ones");
}

static void outbox(struct import_translation *t,
		   const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{COPY("table.field.event.id", "id")},
		{COPY("table.field.event.key", "key")},
		{COPY("table.field.event.payload", "payload")},
		{COPY("table.field.event.timestamp", "timestamp")},
		{COPY("table.field.event.schema.version", "schema_version")},
		{COPY("route.by.field", "route_by")},
		{COPY("route.topic.regex", "route_match")},
		{COPY("route.topic.replacement", "topic")},
		{COPY("table.fields.additional.placement", "fields")},
		{MAP("table.field.additional.missing", "missing_fields",
		     "error ignore")},
		{MAP("table.fields.additional.error.on.missing",
		     "missing_fields", "true=error false=ignore")},
		{SWITCH("table.expand.json.payload", "expand_json")},
		{MAP("table.json.payload.null.behavior", "json_nulls",
		     "ignore optional_bytes")},
		{MAP("table.json.payload.empty.array.behavior",
		     "json_empty_arrays", "ignore optional_string")},
		{SWITCH("route.tombstone.on.empty.payload", "tombstones")},
		{MAP("table.op.invalid.behavior debezium.op.invalid.behavior",
		     "updates", "warn=skip error=skip"),
		 .text = "`updates: reject` makes an update a dead letter, but does not stop the sync"},
		{IGNORE("table.field.event.type", "Debezium does not use it")},
		{REJECT("table.field.event.payload.id",
			"name the column of the key with `outbox.key`")},
		{REJECT("tracing.*",
			"Synod creates no spans; "
			"pass the context on as a header with `outbox.fields`")},
		{0},
	};

	if (json_object_get(t->kafka, "outbox")) {
		import_mark(
			t, x->type, IMPORT_UNSUPPORTED,
			"a connection has one `outbox`; "
			"use a second Kafka connection and sync for this one");
		return;
	}
	json_t *target = import_member(t->kafka, "outbox", json_object());

	import_put(t, NULL, target, x->topics ? "match" : "table",
		   x->topics ? x->topics : ".*");
	import_mark(t, x->type, IMPORT_TRANSLATED, "outbox");
	apply(t, x, rules, target);
	import_fields_before_reader(t, x, true);
	if (json_object_get(t->kafka, "routes") || is_flattened(t))
		import_mark(
			t, x->type, IMPORT_DIFFERS,
			"Synod applies the outbox before the transforms that precede it here; "
			"check `routes`");
}

/* -- flattening ------------------------------------------------------------ */

/* The options that delete.tombstone.handling.mode replaced in Debezium 2.5. */
static const struct {
	const char *mode, *without_tombstones, *with_tombstones;
} older_deletes[] = {
	{"drop", "drop", "tombstone"},
	{"none", "delete-to-tombstone", "tombstone"},
	{"rewrite", "rewrite", "rewrite-with-tombstone"},
};

static void choose_deletes(struct import_translation *t,
			   const struct imported_transform *x)
{
	struct import_option *mode = member(t, x, "delete.handling.mode");
	struct import_option *drop = member(t, x, "drop.tombstones");
	const bool keeps = import_is(drop, "false");

	if (member(t, x, "delete.tombstone.handling.mode"))
		return;
	if (!mode && !drop && !t->is_version_1) {
		import_note(
			t,
			import_format(t, "%sdelete.tombstone.handling.mode",
				      x->prefix),
			IMPORT_DEFAULT,
			"a delete is a tombstone, as in Debezium 3.2 and later; "
			"set `deletes: drop` for an older version");
		return;
	}
	for (size_t i = 0; i < sizeof older_deletes / sizeof *older_deletes;
	     i++) {
		const char *deletes =
			keeps ? older_deletes[i].with_tombstones
			      : older_deletes[i].without_tombstones;

		if (mode && !import_is(mode, older_deletes[i].mode))
			continue;
		import_put(t, mode, t->kafka, "deletes", deletes);
		import_put(t, drop, t->kafka, "deletes", deletes);
		if (keeps && import_is(mode, "none"))
			import_mark(t, mode, IMPORT_DIFFERS,
				    "a delete is one tombstone, not two");
		return;
	}
	import_mark(t, mode, IMPORT_UNSUPPORTED,
		    "the value must be drop, none or rewrite");
}

static void flatten(struct import_translation *t,
		    const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{MAP("delete.tombstone.handling.mode", "deletes",
		     "tombstone drop rewrite rewrite-with-tombstone delete-to-tombstone")},
		{IGNORE("delete.handling.mode drop.tombstones",
			"superseded by delete.tombstone.handling.mode")},
		{COPY("add.fields", "add_fields")},
		{COPY("add.headers", "add_headers")},
		{ONLY("replace.null.with.default", "true",
		      "`values: exact` sends null, but also changes other values")},
		{REJECT("route.by.field",
			"add an entry with an `expression` to `routes`")},
		{REJECT("drop.fields.*",
			"omit columns with the table's `except`")},
		{REJECT("add.source.fields operation.header",
			"use `add_fields` and `add_headers`")},
		{0},
	};
	static const char *const prefixes[] = {"add.fields.prefix",
					       "add.headers.prefix"};

	import_put(t, x->type, t->kafka, "format", "row");
	import_fields_before_reader(t, x, false);
	choose_deletes(t, x);
	for (size_t i = 0; i < 2; i++) {
		struct import_option *o = import_find(
			t, import_format(t, "%s%s", x->prefix, prefixes[i]),
			false);

		import_mark(t, o,
			    import_is(o, "__") ? IMPORT_NOT_NEEDED
					       : IMPORT_UNSUPPORTED,
			    "added names always start with __");
	}
	apply(t, x, rules, t->kafka);
}

static void flatten_document(struct import_translation *t,
			     const struct imported_transform *x)
{
	static const struct import_rule rules[] = {
		{ONLY("array.encoding", "array", "arrays stay arrays")},
		{ONLY("flatten.struct", "false",
		      "nested documents stay nested")},
		{IGNORE("flatten.struct.delimiter",
			"it belongs to flatten.struct")},
		{ONLY("delete.tombstone.handling.mode.rewrite-with-id", "false",
		      "take the ID from the key")},
		{0},
	};

	apply(t, x, rules, NULL);
	flatten(t, x);
}

/* -- others ---------------------------------------------------------------- */

static void insert_header(struct import_translation *t,
			  const struct imported_transform *x)
{
	struct import_option *name = member(t, x, "header");
	struct import_option *value = member(t, x, "value.literal");
	const char *old = import_text(t->kafka, "headers");

	if (!name || !value || strpbrk(name->value, ",=") ||
	    strchr(value->value, ',')) {
		import_mark(
			t, x->type, IMPORT_UNSUPPORTED,
			"`headers` needs a name and a value without commas");
		return;
	}
	import_put(t, x->type, t->kafka, "headers",
		   import_format(t, "%s%s%s=%s", old, *old ? "," : "",
				 name->value, value->value));
	import_mark(t, name, IMPORT_TRANSLATED, "headers");
	import_mark(t, value, IMPORT_TRANSLATED, "headers");
}

static void filter(struct import_translation *t,
		   const struct imported_transform *x)
{
	if (!x->is_tombstone || is_flattened(t) ||
	    json_object_get(t->kafka, "outbox")) {
		import_mark(
			t, x->type, IMPORT_UNSUPPORTED,
			"these records are not filtered; "
			"use the sync's `except`, a table's `where`, or `deletes`");
		return;
	}
	import_put(t, x->type, t->kafka, "tombstones", "false");
	import_mark(t, import_get(t, "tombstones.on.delete"), IMPORT_NOT_NEEDED,
		    "a transform drops the tombstones");
}

enum { TAKES_TOPICS = 1, TAKES_TOMBSTONES = 2 };

#define KAFKA "org.apache.kafka.connect.transforms."
#define DEBEZIUM "io.debezium.transforms."

static const char use_expression[] =
	"give the field an expression (docs/reference/expressions.md)";

static const struct transform_class {
	const char *name; /* Without $Key or $Value. */
	void (*translate)(struct import_translation *t,
			  const struct imported_transform *x);
	unsigned predicates;
	const char *advice; /* If it cannot be translated. */
} classes[] = {
	{KAFKA "RegexRouter", regex_router, TAKES_TOPICS, NULL},
	{DEBEZIUM "ByLogicalTableRouter", logical_router, TAKES_TOPICS, NULL},
	{DEBEZIUM "ToLogicalTopicRouter", logical_router, TAKES_TOPICS, NULL},
	{DEBEZIUM "partitions.PartitionRouting", partition_router, TAKES_TOPICS,
	 NULL},
	{DEBEZIUM "outbox.EventRouter", outbox, TAKES_TOPICS, NULL},
	{DEBEZIUM "ExtractNewRecordState", flatten, 0, NULL},
	{DEBEZIUM "UnwrapFromEnvelope", flatten, 0, NULL},
	{"io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
	 flatten_document, 0, NULL},
	{KAFKA "ExtractField", import_extract_field, TAKES_TOPICS, NULL},
	{KAFKA "InsertField", import_insert_field, TAKES_TOPICS, NULL},
	{KAFKA "ReplaceField", import_replace_field, TAKES_TOPICS, NULL},
	{KAFKA "MaskField", import_mask_field, TAKES_TOPICS, NULL},
	{KAFKA "Cast", import_cast, TAKES_TOPICS, NULL},
	{KAFKA "ValueToKey", import_value_to_key, TAKES_TOPICS, NULL},
	{KAFKA "TimestampConverter", import_timestamp, TAKES_TOPICS, NULL},
	{KAFKA "InsertHeader", insert_header, 0, NULL},
	{KAFKA "Filter", filter, TAKES_TOPICS | TAKES_TOMBSTONES, NULL},
	{DEBEZIUM "Filter",
	 .advice =
		 "rows are not filtered until you rewrite the condition as the table's `where`"},
	{DEBEZIUM "ContentBasedRouter",
	 .advice =
		 "rewrite the script as an `expression` in `routes` (docs/guides/route-events.md)"},
	{KAFKA "HeaderFrom", .advice = "use `add_headers`"},
	{DEBEZIUM "TimezoneConverter", .advice = use_expression},
};

static const struct transform_class *find_class(const char *name)
{
	const size_t len = strcspn(name, "$");

	for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
		/* Connect also accepts a class without its package. */
		const char *known = strchr(name, '.')
					    ? classes[i].name
					    : strrchr(classes[i].name, '.') + 1;

		if (strlen(known) == len && strncmp(known, name, len) == 0)
			return &classes[i];
	}
	return NULL;
}

static void read_predicate(struct import_translation *t,
			   struct imported_transform *x, unsigned allowed)
{
	const char *alias = x->predicate->value;
	struct import_option *negate = member(t, x, "negate");
	struct import_option *type = import_get(t, "predicates.%s.type", alias);
	struct import_option *pattern =
		import_get(t, "predicates.%s.pattern", alias);
	const bool is_negated = import_is(negate, "true");

	if (allowed & TAKES_TOPICS && type && pattern &&
	    strstr(type->value, "TopicNameMatches"))
		x->topics = is_negated ? import_format(t, "(?!(?:%s)$).*",
						       pattern->value)
				       : pattern->value;
	x->is_tombstone = allowed & TAKES_TOMBSTONES && type && !is_negated &&
			  strstr(type->value, "RecordIsTombstone");
	struct import_option *all[] = {x->predicate, negate, type, pattern};
	const bool is_used = x->topics || x->is_tombstone;

	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		import_mark(
			t, all[i],
			is_used ? IMPORT_TRANSLATED : IMPORT_UNSUPPORTED,
			is_used ? "the condition of %stype"
				: "%stype cannot have this condition and applies to all tables; "
				  "give the others their own Kafka connection and sync",
			x->prefix);
}

static void translate(struct import_translation *t, struct import_option *chain,
		      const char *alias)
{
	struct imported_transform x = {
		.prefix = import_format(t, "transforms.%s.", alias)};

	x.type = member(t, &x, "type");
	x.predicate = member(t, &x, "predicate");
	const struct transform_class *class =
		x.type ? find_class(x.type->value) : NULL;

	if (!x.type) {
		import_mark(t, chain, IMPORT_UNSUPPORTED, "%stype is missing",
			    x.prefix);
	} else if (!class || !class->translate) {
		import_mark(
			t, x.type, IMPORT_UNSUPPORTED, "%s is not applied; %s",
			x.type->value,
			class ? class->advice
			      : "move it to the sink connector or the consumer");
	} else {
		if (x.predicate)
			read_predicate(t, &x, class->predicates);
		class->translate(t, &x);
	}
	if (x.type && x.type->finding.status < IMPORT_UNSUPPORTED) {
		import_mark(t, member(t, &x, "negate"), IMPORT_NOT_NEEDED,
			    "the transform has no predicate");
		import_mark_rest(t, x.prefix, false, IMPORT_UNKNOWN,
				 "this is not a known option of its transform; "
				 "check its spelling");
	}
	import_mark_rest(t, x.prefix, false, IMPORT_UNSUPPORTED,
			 "its transform is not applied");
}

void import_transforms(struct import_translation *t)
{
	struct import_option *o = import_get(t, "transforms");
	const struct pattern_list chain =
		import_split(t, o ? o->value : "", ",");

	import_mark(t, o, IMPORT_TRANSLATED, "see the type of each transform");
	for (size_t i = 0; i < chain.n && i < IMPORT_OPTIONS_MAX; i++)
		translate(t, o, chain.items[i]);
	import_mark_rest(
		t, "transforms.", false, IMPORT_NOT_NEEDED,
		"Kafka Connect ignores it, because `transforms` does not list its alias");
	import_mark(t, import_get(t, "predicates"), IMPORT_NOT_NEEDED,
		    "a condition is a part of its route, outbox or transform");
	import_mark_rest(t, "predicates.", false, IMPORT_NOT_NEEDED,
			 "no translated transform uses it");
}
