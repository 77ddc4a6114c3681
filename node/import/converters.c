/* The key and value converters, and their schema registry. */
#include <string.h>

#include "node/import/translation.h"

/* The options of one converter. */
struct converter {
	const char *part;             /* "key" or "value" */
	const char *own;              /* What Synod's options start with. */
	struct import_option *option; /* Its class, or NULL. */
	struct import_scope scope;
};

static struct import_option *member(struct import_translation *t,
				    const struct converter *c, const char *name)
{
	struct import_option *o =
		import_find(t, import_format(t, "%s%s", c->scope.prefix, name),
			    c->scope.is_worker);

	return o && *o->value ? o : NULL;
}

static void put_own(struct import_translation *t, const struct converter *c,
		    struct import_option *o, const char *key, const char *value)
{
	import_put(t, o, t->kafka, import_format(t, "%s%s", c->own, key),
		   value);
}

static const char null_advice[] =
	"a NULL in a column with a default is sent as the default; `values: "
	"exact` sends null, but also changes other values";

static void use_json(struct import_translation *t, const struct converter *c)
{
	static const struct import_rule rules[] = {
		{ONLY("replace.null.with.default", "true", null_advice)},
		{ONLY("decimal.format", "base64",
		      "for readable numbers, set `decimal: string` or `double`")},
		{IGNORE("schemas.cache.size", "Synod keeps all schemas")},
		{IGNORE("schema.registry.* basic.auth.* apicurio.*",
			"the JSON converter uses no registry")},
		{0},
	};
	struct import_option *o = member(t, c, "schemas.enable");

	put_own(t, c, o, "schemas", import_is(o, "false") ? "false" : "true");
	if (o && !import_is(o, "true") && !import_is(o, "false"))
		import_mark(t, o, IMPORT_UNSUPPORTED,
			    "the value must be true or false");
	if (!o && c->option)
		import_note(
			t,
			import_format(t, "%sschemas.enable", c->scope.prefix),
			IMPORT_DEFAULT,
			import_format(t, "%sschemas: true, as in Connect",
				      c->own));
	import_apply(t, rules, c->scope, t->kafka);
}

static void use_plain(struct import_translation *t, const struct converter *c)
{
	static const struct import_rule rules[] = {
		{ONLY("encoding", "UTF-8 UTF8", "strings are sent in UTF-8")},
		{IGNORE("schemas.enable", "this converter writes no schemas")},
		{REJECT("delegate.*",
			"one connection has one encoding; "
			"send the other tables through a second Kafka connection")},
		{0},
	};

	import_apply(t, rules, c->scope, t->kafka);
	if (!json_object_get(t->kafka, "outbox") &&
	    !import_has_transform(t, "extract", c->part))
		import_mark(
			t, c->option, IMPORT_DIFFERS,
			"this converter suits outbox messages and single fields; "
			"for change events, use JSON or Avro");
}

static void use_cloudevents(struct import_translation *t,
			    const struct converter *c)
{
	static const struct import_rule rules[] = {
		{ONLY("serializer.type data.serializer.type", "json",
		      "CloudEvents are sent as JSON")},
		{SWITCH("json.schemas.enable", "schemas")},
		{ONLY("extension.attributes.enable", "true",
		      "the extension attributes are always sent")},
		{REJECT("metadata.source schema.* avro.* json.*",
			"CloudEvents have Debezium's default form")},
		{0},
	};

	import_put(t, c->option, t->kafka, "format", "cloudevents");
	import_put(t, NULL, t->kafka, "schemas", "true");
	import_apply(t, rules, c->scope, t->kafka);
}

/* Sets a key that the two converters share. */
static void put_shared(struct import_translation *t, struct import_option *o,
		       const char *key, const char *value)
{
	const char *old = import_text(t->kafka, key);

	if (*old && strcmp(old, value) != 0 && !import_has_variable(value))
		import_mark(t, o, IMPORT_UNSUPPORTED,
			    "keys and values share one `%s`", key);
	else
		import_put_part(t, o, t->kafka, key, value);
}

static void put_user_info(struct import_translation *t, struct import_option *o,
			  const char *info)
{
	/* A config provider has colons of its own. */
	const char *end =
		strncmp(info, "${", 2) == 0 ? strchr(info, '}') : NULL;
	const char *colon = strchr(end ? end : info, ':');

	/* Without a colon, the whole text could be the password. */
	put_shared(t, o, "registry_user",
		   colon ? arena_text(t->arena, info, (size_t)(colon - info))
			 : "${USER}");
	import_put_part_secret(t, o, colon ? colon + 1 : "",
			       "registry_password");
}

/* Moves the user and password of each URL to their own keys. They may contain
 * commas, so the list is split at its schemes. */
static const char *without_user_info(struct import_translation *t,
				     struct import_option *o)
{
	struct pattern_list parts = {0};
	const char *rest = o->value;

	for (const char *start; (start = strstr(rest, "://"));) {
		const char *next = strstr(start += 3, "://");
		const char *at =
			memrchr(start, '@',
				next ? (size_t)(next - start) : strlen(start));

		pattern_list_add(
			&parts,
			arena_text(t->arena, rest, (size_t)(start - rest)),
			t->arena);
		if (at)
			put_user_info(t, o,
				      arena_text(t->arena, start,
						 (size_t)(at - start)));
		rest = at ? at + 1 : start;
	}
	pattern_list_add(&parts, rest, t->arena);
	const char *list = pattern_list_join(&parts, "", t->arena);

	return strchr(list, '@') ? "${URL}" : list;
}

/* `api` is the path of Confluent's API on an Apicurio registry, or NULL. */
static void put_registry(struct import_translation *t, struct import_option *o,
			 const char *api)
{
	const char *list = without_user_info(t, o);
	const char *path = api ? strstr(list, "/apis/registry") : NULL;

	put_shared(
		t, o, "registry",
		path ? import_format(t, "%.*s%s", (int)(path - list), list, api)
		     : list);
}

static void use_avro(struct import_translation *t, const struct converter *c)
{
	static const struct import_rule rules[] = {
		{SWITCH("auto.register.schemas", "auto_register")},
		{SECRET("bearer.auth.token", "registry_token")},
		{ONLY("bearer.auth.credentials.source", "STATIC_TOKEN",
		      "set `registry_token` or `registry_user`")},
		{ONLY("basic.auth.credentials.source", "USER_INFO URL",
		      "set `registry_user` and `registry_password`")},
		{ONLY("use.latest.version normalize.schemas "
		      "scrub.invalid.names "
		      "enhanced.avro.schema.support",
		      "false",
		      "Synod registers the schema of each table as it is")},
		{ONLY("connect.meta.data", "true",
		      "schemas always have Connect's metadata")},
		{ONLY("ignore.default.for.nullables", "false", null_advice)},
		{IGNORE("schemas.enable", "Avro always has a schema")},
		{IGNORE("schemas.cache.* max.schemas.per.subject",
			"Synod keeps all schemas")},
		{REJECT("schema.registry.ssl.*",
			"convert the key stores to PEM files, and set `registry_ca` and `registry_cert`")},
		{REJECT("use.schema.id bearer.auth.* latest.* id.*",
			"`synodctl explain connections.kafka` lists the registry's options")},
		{0},
	};
	const struct import_rule subject[] = {
		{MAP(import_format(t, "%s.subject.name.strategy", c->part),
		     import_format(t, "%ssubject", c->own),
		     "TopicNameStrategy=topic RecordNameStrategy=record "
		     "TopicRecordNameStrategy=topic-record")},
		{IGNORE("*.subject.name.strategy",
			"it applies to the other converter")},
		{0},
	};
	struct import_option *url = member(t, c, "schema.registry.url");
	struct import_option *info = member(t, c, "basic.auth.user.info");
	struct import_option *registers = member(t, c, "auto.register.schemas");
	const char *shared = import_text(t->kafka, "auto_register");

	if (*shared && !import_is(registers, shared))
		import_mark(t, registers, IMPORT_UNSUPPORTED,
			    "keys and values share one `auto_register`");
	if (url)
		put_registry(t, url, NULL);
	info = info ? info
		    : member(t, c, "schema.registry.basic.auth.user.info");
	if (info)
		put_user_info(t, info, info->value);
	import_apply(t, rules, c->scope, t->kafka);
	import_apply(t, subject, c->scope, t->kafka);
	import_require(
		t, t->kafka, "registry",
		import_format(t, "%sschema.registry.url", c->scope.prefix));
}

static void use_apicurio(struct import_translation *t,
			 const struct converter *c)
{
	static const struct import_rule rules[] = {
		{SWITCH("apicurio.registry.auto-register", "auto_register")},
		{COPY("apicurio.auth.username apicurio.registry.auth.username",
		      "registry_user")},
		{SECRET("apicurio.auth.password "
			"apicurio.registry.auth.password",
			"registry_password")},
		{IGNORE("apicurio.registry.as-confluent apicurio.*use-id "
			"apicurio.registry.headers.enabled",
			"Synod always writes Confluent's wire format")},
		{IGNORE("apicurio.registry.find-latest schemas.enable "
			"apicurio.registry.dereference-schema",
			"Synod looks up the schema of each table")},
		{REJECT("apicurio.*",
			"Synod uses only the registry's Confluent-compatible API")},
		{0},
	};
	struct import_option *url = member(t, c, "apicurio.registry.url");

	if (url)
		put_registry(t, url, "/apis/ccompat/v7");
	if (!import_is(member(t, c, "apicurio.registry.as-confluent"),
		       "true") ||
	    !import_is(member(t, c, "apicurio.registry.headers.enabled"),
		       "false") ||
	    !import_is(member(t, c, "apicurio.registry.use-id"), "contentId"))
		import_mark(
			t, c->option, IMPORT_DIFFERS,
			"Synod writes Confluent's wire format; "
			"configure the consumers with as-confluent=true and use-id=contentId");
	import_apply(t, rules, c->scope, t->kafka);
	import_require(
		t, t->kafka, "registry",
		import_format(t, "%sapicurio.registry.url", c->scope.prefix));
}

static const struct {
	const char *class, *encoding;
	void (*use)(struct import_translation *t, const struct converter *c);
} converters[] = {
	{"org.apache.kafka.connect.json.JsonConverter", "json", use_json},
	{"io.confluent.connect.avro.AvroConverter", "avro", use_avro},
	{"io.apicurio.registry.utils.converter.AvroConverter", "avro",
	 use_apicurio},
	{"org.apache.kafka.connect.storage.StringConverter", "string",
	 use_plain},
	{"org.apache.kafka.connect.converters.ByteArrayConverter", "bytes",
	 use_plain},
	{"io.debezium.converters.ByteArrayConverter", "bytes", use_plain},
	{"io.debezium.converters.BinaryDataConverter", "bytes", use_plain},
	{"io.debezium.converters.CloudEventsConverter", "json",
	 use_cloudevents},
};

/* As in Connect, the converter and all of its options come either from the
 * connector or from the worker. */
static struct converter find_converter(struct import_translation *t,
				       const char *part)
{
	const char *name = import_format(t, "%s.converter", part);
	struct converter c = {.part = part,
			      .own = strcmp(part, "key") == 0 ? "key_" : "",
			      .option = import_get(t, "%s", name),
			      .scope.prefix = import_format(t, "%s.", name)};

	c.scope.is_worker = !c.option;
	if (c.option)
		import_mark_rest(t, name, true, IMPORT_NOT_NEEDED,
				 "the connector has its own converter");
	else
		import_mark_rest(
			t, c.scope.prefix, false,
			t->has_worker ? IMPORT_NOT_NEEDED : IMPORT_DIFFERS,
			import_format(
				t,
				"Kafka Connect ignores it unless the connector also sets %s",
				name));
	if (!c.option)
		c.option = import_find(t, name, true);
	if (!c.option)
		import_note(
			t, name, IMPORT_DEFAULT,
			"JSON with schemas is assumed; "
			"pass --worker FILE if the worker has another converter");
	return c;
}

static void translate(struct import_translation *t, const char *part)
{
	const struct converter c = find_converter(t, part);
	const char *class = c.option ? c.option->value : converters[0].class;
	/* Otherwise, the key has the value's encoding if that is Avro. */
	const bool is_implied =
		!*c.own ||
		strcmp(import_text(t->kafka, "encoding"), "avro") != 0;

	for (size_t i = 0; i < sizeof converters / sizeof converters[0]; i++) {
		const char *full = converters[i].class;

		if (strcmp(class, full) != 0 &&
		    strcmp(class, strrchr(full, '.') + 1) != 0)
			continue;
		if (*c.own && converters[i].use == use_cloudevents)
			break;
		if (is_implied && strcmp(converters[i].encoding, "json") == 0)
			import_mark(t, c.option, IMPORT_TRANSLATED, "JSON");
		else
			put_own(t, &c, c.option, "encoding",
				converters[i].encoding);
		converters[i].use(t, &c);
		return;
	}
	import_mark(
		t, c.option, IMPORT_UNSUPPORTED,
		"this converter is not supported; "
		"choose json, avro, string or bytes, and configure the consumers for it");
	put_own(t, &c, NULL, "encoding", "FILL_IN(json)");
	import_mark_rest(t, c.scope.prefix, c.scope.is_worker,
			 IMPORT_UNSUPPORTED, "its converter is not supported");
}

void import_converters(struct import_translation *t)
{
	translate(t, "value");
	translate(t, "key");
}
